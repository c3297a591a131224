//! A gateway reports a full spool in its heartbeats.

use super::{Monitor, PACE};
use crate::system::SystemError;
use holdfast_gateway_pipeline::Engine;
use holdfast_net_timers::next_tick;
use holdfast_proto::HostFacts;
use std::{sync::Arc, time::Duration};

/// The spool empties between bursts, so the warning outlasts one.
const REPORTED_FOR: Duration = Duration::from_secs(15 * 60);

impl Monitor {
    /// Runs until the future is dropped.
    pub async fn watch_spool(self: Arc<Self>, engine: Engine) -> Result<(), SystemError> {
        loop {
            next_tick(PACE).await;
            let spool_full = engine.spool().was_full_within(REPORTED_FOR);
            if self.own.load().spool_full != spool_full {
                self.own.rcu(|own| HostFacts { spool_full, ..HostFacts::clone(own) });
            }
        }
    }
}
