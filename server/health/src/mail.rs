//! The warning about mail that does not leave the queue.

use super::{Code, Liveness, Reason};
use holdfast_core::text::in_one_line;
use holdfast_proto::MailQueue;
use std::time::Duration;

/// A mail server that refuses for less than this may only be restarting.
const FAILING_MS: u64 = 60_000;

/// Without an error, mail may wait this long beyond the time for which it is bundled.
const BEHIND_MS: u64 = 15 * 60_000;

/// The cluster's mail queue, as a running gateway reports it. `None` without mail settings.
pub fn queue<'a>(live: &Liveness<'a>) -> Option<&'a MailQueue> {
    live.hosts_up().find_map(|(id, _)| live.host_facts(*id)?.mail.as_ref())
}

pub(super) fn check(live: &Liveness<'_>) -> Option<Reason> {
    let queue = queue(live).filter(|queue| queue.waiting > 0)?;
    let age = humantime::format_duration(Duration::from_secs(queue.oldest_age_ms / 1000));
    let message = if !queue.error.is_empty() && queue.oldest_age_ms >= FAILING_MS {
        format!("mail has waited {age} and cannot be sent: {}", queue.error)
    } else if queue.oldest_age_ms.saturating_sub(queue.bundle_ms) >= BEHIND_MS {
        format!("mail has waited {age}")
    } else {
        return None;
    };
    let action = "check the settings with `holdfast mail show`, and that the gateways can reach the mail server. \
                  Sending retries by itself";
    Some(Reason::new(Code::MailFailing, in_one_line(&message), action))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::cluster;
    use holdfast_core::topology::FailureDomain;
    use holdfast_proto::HostFacts;

    #[test]
    fn waiting_mail_is_a_warning_that_blocks_no_restart() {
        let mut facts = cluster(1, 6, "4+2", FailureDomain::Device);
        for (waiting, oldest_age_ms, error, expected) in [
            (0, FAILING_MS, "refused", None),
            (1, FAILING_MS - 1, "refused", None),
            (1, FAILING_MS, "refused", Some("mail has waited 1m and cannot be sent: refused")),
            (1, BEHIND_MS, "", None),
            (1, BEHIND_MS + 60_000, "", Some("mail has waited 16m")),
        ] {
            let mail = Some(MailQueue { waiting, oldest_age_ms, bundle_ms: 60_000, error: error.to_owned() });
            facts.heartbeats.hosts[0].facts = Some(HostFacts { mail, ..HostFacts::default() });
            let reason = check(&facts.liveness());
            assert_eq!(reason.as_ref().map(|reason| reason.message.as_str()), expected);
            assert!(reason.is_none_or(|reason| !reason.is_problem));
        }
    }
}
