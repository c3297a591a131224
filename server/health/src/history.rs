//! Names the hosts whose history differs from the cluster's, and hosts that run twice.

use crate::{Code, Facts, Liveness, Reason};
use holdfast_proto::HistoryConflict;

/// A second instance of the host `name` runs at `address`.
pub fn duplicate(name: &str, address: &str) -> HistoryConflict {
    HistoryConflict {
        message: format!("host {name} runs twice, and its other instance is at {address}. One is a clone, and the later one stops"),
        action: "switch the clone off. To make it a new host, empty its data directory and its disks, give it another `name`, and \
                 let it join"
            .to_owned(),
    }
}

pub(super) fn check(facts: &Facts, live: &Liveness<'_>) -> Vec<Reason> {
    let mut reasons = Vec::new();
    for (id, host) in facts.topology.hosts.iter().filter(|(_, host)| !host.revoked) {
        let reason = |code, conflict: HistoryConflict| {
            Reason::new(code, conflict.message, conflict.action).on_host(&host.name)
        };
        let conflict = live.host_facts(*id).and_then(|facts| facts.conflict.clone());
        reasons.extend(conflict.map(|conflict| reason(Code::HistoryConflict, conflict)));
        let twin = live.host(*id).and_then(|heard| heard.duplicate.as_ref());
        reasons.extend(twin.map(|twin| reason(Code::HostDuplicated, duplicate(&host.name, &twin.address))));
    }
    reasons
}
