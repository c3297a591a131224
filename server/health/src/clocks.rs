//! Compares the hosts' wall clocks with each other. The majority is right, even if the leader is not part of it.

use super::{Code, Facts, Liveness, Reason, some_of};
use holdfast_core::ids::HostId;
use std::time::Duration;

/// A larger offset is reported. One-time codes fail from about here, and delayed heartbeats stay far below it.
const OFFSET_MAX_MS: u64 = 30_000;

const ACTION: &str = "synchronize the clock with NTP, for example with `timedatectl set-ntp true`";

/// How many milliseconds each host is ahead of the median clock. Hosts that are down or send no time are left out.
pub fn offsets(facts: &Facts, live: &Liveness<'_>) -> Vec<(HostId, i64)> {
    let up = facts.topology.hosts.iter().filter(|(id, host)| !host.revoked && live.is_host_up(*id));
    let clocks = up.filter_map(|(id, _)| Some((*id, i64::try_from(live.host(*id)?.clock_ms).ok()?)));
    let mut clocks: Vec<(HostId, i64)> = clocks.filter(|(_, clock)| *clock != 0).collect();
    clocks.sort_by_key(|(_, clock)| *clock);
    let median = clocks.get(clocks.len() / 2).map_or(0, |(_, clock)| *clock);
    clocks.into_iter().map(|(id, clock)| (id, clock - median)).collect()
}

fn span(ms: i64) -> humantime::FormattedDuration {
    humantime::format_duration(Duration::from_secs((ms.unsigned_abs() + 500) / 1000))
}

pub(super) fn check(facts: &Facts, live: &Liveness<'_>) -> Vec<Reason> {
    // A wrong clock costs no redundancy, so it must not hold up a rolling restart.
    let reason =
        |message: String| Reason { is_problem: false, ..Reason::new(Code::ClockSkew, message, ACTION) };
    let offsets = offsets(facts, live);
    let wrong: Vec<_> = offsets.iter().filter(|(_, ms)| ms.unsigned_abs() > OFFSET_MAX_MS).collect();
    if 2 * wrong.len() >= offsets.len()
        && let [(_, slowest), .., (_, fastest)] = offsets.as_slice()
    {
        let names = some_of(offsets.iter().map(|(id, _)| live.host_name(*id)));
        let spread = span(fastest - slowest);
        return vec![reason(format!(
            "the clocks of {names} differ by up to {spread}, and no majority agrees"
        ))];
    }
    let mut reasons = Vec::new();
    for (id, ms) in wrong {
        let (name, side) = (live.host_name(*id), if *ms > 0 { "ahead of" } else { "behind" });
        let message = format!("the clock of host {name} is {} {side} the other hosts", span(*ms));
        reasons.push(reason(message).on_host(&name));
    }
    reasons
}

#[cfg(test)]
mod tests {
    use crate::{Code, assess, tests::cluster};
    use holdfast_core::topology::FailureDomain;

    #[test]
    fn the_hosts_that_disagree_with_the_majority_are_named() {
        // Each host's clock in seconds, or 0 for an older host. The first host leads.
        let cases: [(&[u64], &[&str]); 8] = [
            (&[5000], &[]),
            (&[5000, 5010, 4985], &[]),
            (&[0, 0, 6200], &[]),
            (&[5000, 5000, 6200], &["the clock of host h3 is 20m ahead of the other hosts"]),
            (&[4940, 5000, 5000], &["the clock of host h1 is 1m behind the other hosts"]),
            (&[5000, 6200, 5000, 5000], &["the clock of host h2 is 20m ahead of the other hosts"]),
            (&[5000, 0, 6200], &["the clocks of h1, h3 differ by up to 20m, and no majority agrees"]),
            (&[5000, 5060, 5120], &["the clocks of h1, h2, h3 differ by up to 2m, and no majority agrees"]),
        ];
        for (clocks, expected) in cases {
            let mut facts = cluster(clocks.len() as u32, 6, "4+2", FailureDomain::Device);
            facts.heartbeats.leader = 1;
            for (host, seconds) in facts.heartbeats.hosts.iter_mut().zip(clocks) {
                host.clock_ms = seconds * 1000;
            }
            let health = assess(&facts);
            let found = health.reasons.iter().filter(|reason| reason.code == Code::ClockSkew);
            assert!(found.clone().all(|reason| !reason.is_problem && !reason.advisory));
            let messages: Vec<&str> = found.map(|reason| reason.message.as_str()).collect();
            assert_eq!(messages, expected, "{clocks:?}");
        }
    }
}
