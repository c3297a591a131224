//! Hosts that cannot use the external key service.

use super::{Code, Liveness, Reason};

pub(super) fn check(live: &Liveness<'_>) -> Vec<Reason> {
    let mut reasons = Vec::new();
    for (id, host) in live.hosts_up() {
        if let Some(own) = live.host_facts(*id).filter(|own| !own.key_service_error.is_empty()) {
            let message = format!("on host {}, {}", host.name, own.key_service_error);
            let action = "check Vault and the host's vault_ settings; keys that the host has opened keep working \
                          during an outage, until vault_max_outage ends or the host restarts";
            reasons.push(Reason::new(Code::KeyServiceFailing, message, action).on_host(&host.name));
        }
    }
    reasons
}
