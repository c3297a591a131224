//! Compares the hosts' wall clocks with each other, and with the trusted time.

use super::{Code, Facts, Liveness, Reason, checks::date, some_of};
use holdfast_core::ids::HostId;
use holdfast_meta_raft_machine::time::{AGREEMENT_MS, TOLERANCE_MS, USUAL_STOP_MS, majority, median};
use std::time::Duration;

const ACTION: &str = "synchronize the clock with NTP, for example with `timedatectl set-ntp true`";

/// The clock of each host, the slowest first. Hosts that are down or send no time are left out.
fn readings(live: &Liveness<'_>) -> (Vec<HostId>, Vec<u64>) {
    let clocks = live.hosts_up().filter_map(|(id, _)| Some((*id, live.host(*id)?.clock_ms)));
    let mut clocks: Vec<(HostId, u64)> = clocks.filter(|(_, clock)| *clock != 0).collect();
    clocks.sort_by_key(|(_, clock)| *clock);
    clocks.into_iter().unzip()
}

/// How many milliseconds each host is ahead of the median clock.
pub fn offsets(live: &Liveness<'_>) -> Vec<(HostId, i64)> {
    let (hosts, clocks) = readings(live);
    let median = median(&clocks).unwrap_or(0);
    hosts.into_iter().zip(clocks).map(|(id, clock)| (id, clock.wrapping_sub(median).cast_signed())).collect()
}

/// The time on which most of the hosts that are up agree.
pub fn agreed_ms(live: &Liveness<'_>) -> Option<u64> {
    let (hosts, clocks) = readings(live);
    majority(&clocks, hosts.len())
}

/// A duration in its largest unit.
fn roughly(ms: u64) -> String {
    match (ms + 30_000) / 60_000 {
        minutes @ ..120 => format!("{minutes} minutes"),
        minutes @ 120..2880 => format!("{} hours", (minutes + 30) / 60),
        minutes => format!("{} days", (minutes + 720) / 1440),
    }
}

/// Reports the largest jump that a partition has not accepted.
pub(super) fn check_jump(facts: &Facts, live: &Liveness<'_>) -> Option<Reason> {
    let now_ms = agreed_ms(live)?;
    let jumps = facts.times.iter().filter_map(|time| Some((time.range(now_ms), time.settles_in_ms(now_ms)?)));
    let (range, settles_in_ms) = jumps.max_by_key(|(range, _)| range.latest_ms - range.earliest_ms)?;
    let is_ahead = range.latest_ms == now_ms;
    let gap_ms = if is_ahead {
        now_ms - range.earliest_ms
    } else {
        (range.latest_ms - now_ms).saturating_sub(TOLERANCE_MS)
    };
    let was_seen = live.host_facts(HostId(facts.heartbeats.leader)).is_some_and(|host| host.clock_jumped);
    let gap = roughly(gap_ms);
    let cause = match (is_ahead, was_seen) {
        (true, true) => format!("the clock jumped {gap} ahead"),
        (true, false) => format!("Holdfast was stopped for {gap} in all, or the clock jumped ahead"),
        (false, _) => format!("the clock jumped {gap} back"),
    };
    let message = format!(
        "{cause}; it now reads {}. Lifecycle rules, version pruning and the ends of locks are delayed",
        date(now_ms / 1000)
    );
    let action = format!(
        "if that time is wrong, correct the clock, because it is accepted in {}. If it is right, wait, or run \
         `holdfast time confirm`",
        roughly(settles_in_ms)
    );
    let is_usual = is_ahead && !was_seen && gap_ms <= USUAL_STOP_MS;
    Some(Reason::new(if is_usual { Code::ClockGap } else { Code::ClockJump }, message, action))
}

fn span(ms: i64) -> humantime::FormattedDuration {
    humantime::format_duration(Duration::from_secs((ms.unsigned_abs() + 500) / 1000))
}

pub(super) fn check(live: &Liveness<'_>) -> Vec<Reason> {
    // A wrong clock costs no redundancy, so it must not hold up a rolling restart.
    let reason = |message: String| Reason::new(Code::ClockSkew, message, ACTION);
    let offsets = offsets(live);
    let wrong: Vec<_> = offsets.iter().filter(|(_, ms)| ms.unsigned_abs() > AGREEMENT_MS).collect();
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
