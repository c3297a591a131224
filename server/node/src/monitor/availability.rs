//! Answers the health probes of the S3 port and the web port from the latest assessment.

use super::{Monitor, clock::AgreedTime};
use holdfast_gateway_server::{Availability, AvailabilityCheck};
use holdfast_server_health::Code;
use std::sync::Arc;

impl Monitor {
    /// Single lost objects fail no probe: load balancers use these probes, and would drop every gateway.
    pub fn availability(self: &Arc<Self>) -> AvailabilityCheck {
        let monitor = self.clone();
        Arc::new(move |condition: Availability| {
            let snapshot = monitor.snapshot.load_full();
            let blocking: &[Code] = match condition {
                Availability::RightClock => {
                    return !snapshot
                        .and_then(|last| last.agreed_time)
                        .is_some_and(AgreedTime::rejects_signatures);
                }
                Availability::Ready => &[],
                Availability::Reads => &[Code::GroupsUnreadable],
                Availability::Writes => &[Code::GroupsUnreadable, Code::WritesRefused, Code::MetadataFull],
            };
            let has = |code: &Code| snapshot.as_ref().is_some_and(|last| last.health.find(*code).is_some());
            monitor.why_unready(snapshot.as_deref()).is_none() && !blocking.iter().any(has)
        })
    }
}
