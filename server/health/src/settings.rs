//! Stored settings that are damaged or malformed, and state files that were not applied.

use super::{Code, Liveness, Reason};
use holdfast_core::text::in_one_line;

pub(super) fn check(live: &Liveness<'_>) -> Vec<Reason> {
    let mut reasons = Vec::new();
    for (id, host) in live.hosts_up() {
        let Some(own) = live.host_facts(*id) else { continue };
        if !own.damaged_settings.is_empty() {
            let action = "list them with `holdfast cluster check-settings`, then set each again or delete it";
            reasons.push(Reason::new(Code::SettingsDamaged, in_one_line(&own.damaged_settings), action));
        }
        if !own.malformed_policies.is_empty() {
            let message = format!("a policy may not do what it seems to: {}", own.malformed_policies);
            let action =
                "list them with `holdfast cluster check-settings`, then correct each and store it again";
            reasons.push(Reason::new(Code::PolicyMalformed, in_one_line(&message), action));
        }
        if !own.state_file_error.is_empty() {
            let message = in_one_line(&format!("on host {}, {}", host.name, own.state_file_error));
            let action =
                "correct the file, test it with `holdfast apply -f FILE --dry-run`, and restart the host";
            reasons.push(Reason::new(Code::StateFileNotApplied, message, action).on_host(&host.name));
        }
    }
    reasons
}
