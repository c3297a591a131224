//! Warnings about replication destinations, webhooks and brokers that fail or lag.

use super::{Code, Facts, Reason};
use holdfast_core::text::in_one_line;
use holdfast_gateway_bucket::replication::gaps::GapCounts;
use holdfast_meta_raft_server::delivery::{Delay, DeliveryKind};
use std::time::Duration;

fn code_of(delay: &Delay) -> Code {
    match (&delay.cause, delay.kind) {
        (None, _) => Code::DeliveryBehind,
        (Some(_), DeliveryKind::Replication) => Code::ReplicationFailing,
        (Some(_), DeliveryKind::Events) => Code::EventsFailing,
    }
}

pub(super) fn gaps(facts: &Facts) -> Option<Reason> {
    let show = |GapCounts { bucket, destination, failed, skipped }: &GapCounts| {
        format!("{bucket} to {} ({failed} failed, {skipped} skipped)", in_one_line(destination))
    };
    let all = facts.replication_gaps.iter().map(show).reduce(|all, next| format!("{all}, {next}"))?;
    Some(Reason::new(
        Code::ReplicationIncomplete,
        format!("replicas lack objects: {all}"),
        "list them with `holdfast remote missing BUCKET`. Remove the cause and run `holdfast remote copy-existing BUCKET`, or \
         accept the gaps with `holdfast remote missing BUCKET --clear`",
    ))
}

/// One reason for each code. It names the oldest delay and counts the others.
pub(super) fn check(facts: &Facts) -> Vec<Reason> {
    let actions = [
        (
            Code::ReplicationFailing,
            "check the remote's address, access key and bucket. Replication retries by itself, and \
             `holdfast remote backlog` lists what waits",
        ),
        (
            Code::EventsFailing,
            "check that the metadata leader can reach the webhook or broker. Delivery retries by itself, and \
             `holdfast remote backlog` lists what waits",
        ),
        (
            Code::DeliveryBehind,
            "check the target's load and the metadata leader's bandwidth to it. `holdfast remote backlog` \
             lists what waits",
        ),
    ];
    let reason = |(code, action): (Code, &str)| {
        let mut delays = facts.delivery.delays.iter().filter(|delay| code_of(delay) == code);
        let Delay { kind, bucket, target, since_ms, cause, .. } = delays.next()?;
        let age = Duration::from_secs(facts.now_ms.saturating_sub(*since_ms) / 1000);
        let age = humantime::format_duration(age);
        let subject = match kind {
            DeliveryKind::Replication => "replication",
            DeliveryKind::Events => "event delivery",
        };
        let state = match cause {
            Some(cause) => format!("is failing and {age} behind: {cause}"),
            None => format!("is {age} behind"),
        };
        let others = match delays.count() {
            0 => String::new(),
            more => format!(" (and {more} more)"),
        };
        let message = format!("{subject} from bucket {bucket} to {target} {state}{others}");
        Some(Reason::new(code, in_one_line(&message), action))
    };
    actions.into_iter().filter_map(reason).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_core::ids::BucketId;

    #[test]
    fn a_delay_is_a_warning_with_its_cause_that_blocks_no_restart() {
        let mut facts = Facts { now_ms: 91_000, ..Facts::default() };
        assert!(check(&facts).is_empty());
        for (kind, cause, code, ending) in [
            (DeliveryKind::Replication, Some("refused"), Code::ReplicationFailing, "behind: refused"),
            (DeliveryKind::Events, Some("refused"), Code::EventsFailing, "behind: refused"),
            (DeliveryKind::Events, None, Code::DeliveryBehind, "is 1m 30s behind"),
        ] {
            let delay = Delay {
                kind,
                bucket_id: BucketId(1),
                bucket: "box".to_owned(),
                cursor: String::new(),
                target: "far".to_owned(),
                since_ms: 1000,
                journal_end: 1,
                cause: cause.map(str::to_owned),
            };
            facts.delivery.delays = vec![delay.clone(), delay];
            let reasons = check(&facts);
            assert_eq!((reasons.len(), reasons[0].code, reasons[0].is_problem), (1, code, false));
            assert!(reasons[0].message.ends_with(&format!("{ending} (and 1 more)")), "{reasons:?}");
        }
    }
}
