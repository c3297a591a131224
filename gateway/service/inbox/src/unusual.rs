//! Tells a space's owner and the administrators when one device changes an unusual part of it.

use crate::{DAY_MS, Event, Target, notify};
use holdfast_boxed::boxed;
use holdfast_core::ids::BucketId;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::{
    IdentityError,
    administrators::{self, AdminRole},
    attached::{Attached, Holder},
    current, teams,
};
use holdfast_meta_raft_machine::{
    ask::{BucketById, ProtectedBuckets, ProtectionOf, UnusualChanges},
    cluster_version::PROTECTION_PERIOD,
    protection::unusual::{Burst, PAUSE_MS},
};
use holdfast_meta_raft_server::{ChangeCursors, Meta};
use holdfast_net_timers::next_tick;
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

const PACE: Duration = Duration::from_secs(1);

/// A round is followed by a pause of this many times its length, so that many busy spaces cause little load.
const PAUSE_FACTOR: u32 = 10;

/// Authors whose last alert is remembered for one space.
const AUTHORS_MAX: usize = 32;

/// For this long after an alert, a rewind counts as the recovery and raises no second one.
const RECOVERY_MS: u64 = 7 * DAY_MS;

/// The end of each author's last reported burst.
type Reported = BTreeMap<String, u64>;

/// Records a burst, and returns whether it is a new one.
fn claim(reported: &mut Reported, burst: &Burst) -> bool {
    if burst.is_rewind && reported.values().any(|last_ms| last_ms.abs_diff(burst.last_ms) < RECOVERY_MS) {
        return false;
    }
    let known_ms =
        reported.remove(&burst.author).filter(|last_ms| last_ms.abs_diff(burst.last_ms) < 2 * DAY_MS);
    let oldest_ms = reported.values().min().copied().filter(|_| reported.len() >= AUTHORS_MAX);
    reported.retain(|_, last_ms| Some(*last_ms) != oldest_ms);
    reported.insert(burst.author.clone(), burst.last_ms.max(known_ms.unwrap_or(0)));
    known_ms.is_none_or(|last_ms| burst.since_ms + 1 >= last_ms + PAUSE_MS)
}

async fn report(meta: &Meta, id: BucketId, burst: Burst) -> Result<(), IdentityError> {
    let mut space = meta.ask(BucketById { id }).await?;
    if space.is_none() {
        let status = meta.ask(ProtectionOf { bucket: id, now_ms: unix_ms() }).await?;
        space =
            status.and_then(|status| status.state.deleted).map(|deleted| (deleted.bucket, deleted.config));
    }
    let (Some((bucket, config)), identities) = (space, current(meta).await?) else { return Ok(()) };
    // Compare-and-swap lets only one gateway alert.
    let change = |reported: &mut Option<Reported>| {
        Ok::<_, IdentityError>(claim(reported.get_or_insert_default(), &burst))
    };
    if !Attached::new(meta, Holder::Cluster).update(&format!("unusual/{}", id.0), change).await? {
        return Ok(());
    }
    let (user, device) = burst.author.split_once('\n').unwrap_or_default();
    tracing::warn!(
        space = bucket.name,
        ?user,
        ?device,
        files = burst.files,
        "one device changed an unusual part of a space"
    );
    let event = Event::UnusualChanges {
        user: user.to_owned(),
        device: device.to_owned(),
        target: Target::of_space(&bucket, &config),
        files: burst.files,
        since_ms: burst.since_ms,
    };
    let can_act = |name: &String| identities.role_of(name) == Some(AdminRole::Administrator);
    let to: Vec<String> = administrators::names(&identities.records)
        .filter(can_act)
        .chain(teams::managers(&identities, bucket.id, &config.owner))
        .collect();
    notify(meta, &identities, &to, event).await;
    Ok(())
}

#[derive(Default)]
struct Watcher {
    cursors: ChangeCursors,
    /// How far each undo log has been examined.
    examined: BTreeMap<BucketId, u64>,
}

impl Watcher {
    async fn examine(&mut self, meta: &Meta, bucket: BucketId) -> Result<(), IdentityError> {
        loop {
            let examined = self.examined.get(&bucket).copied();
            let findings = meta.ask(UnusualChanges { bucket, examined, now_ms: unix_ms() }).await?;
            for burst in findings.bursts {
                report(meta, bucket, burst).await?;
            }
            self.examined.remove(&bucket);
            self.examined.extend(findings.examined.map(|position| (bucket, position)));
            if !findings.has_more {
                return Ok(());
            }
        }
    }

    #[boxed]
    async fn round(&mut self, meta: &Meta) -> Result<(), IdentityError> {
        if !meta.has_version(PROTECTION_PERIOD).await? {
            return Ok(());
        }
        let (cursors, changed) = meta.changed_anywhere(&self.cursors).await?;
        let unknown = if changed.is_none() { cursors.up.clone() } else { Vec::new() };
        for bucket in changed.unwrap_or_default() {
            self.examine(meta, bucket).await?;
        }
        for partition in unknown {
            let mut next = Some(BucketId(0));
            while let Some(from) = next.take() {
                for (bucket, status) in
                    meta.ask_in(partition, ProtectedBuckets { from, now_ms: unix_ms() }).await?
                {
                    next = Some(BucketId(bucket.0 + 1));
                    if status.state.last_wall_ms + DAY_MS > unix_ms() {
                        self.examine(meta, bucket).await?;
                    }
                }
            }
        }
        self.cursors = cursors;
        Ok(())
    }
}

/// Never returns.
pub(crate) async fn watch(meta: &Meta) {
    let mut watcher = Watcher::default();
    loop {
        next_tick(PACE).await;
        let start = Instant::now();
        if let Err(error) = watcher.round(meta).await {
            tracing::debug!(%error, "cannot check for unusual changes");
        }
        if let Some(pause) = (start.elapsed() * PAUSE_FACTOR).checked_sub(PACE) {
            tokio::time::sleep(pause.min(Duration::from_secs(60))).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_burst_is_reported_once() {
        let mut reported = Reported::new();
        for (author, since, last, is_new) in [
            ("a", 0, 1, true),
            ("a", 0, 3, false),
            ("a", 2, 5, false),
            ("b", 2, 5, true),
            ("a", 7, 8, true),
            ("a", 0, 1, false),
        ] {
            let burst = Burst {
                author: author.to_owned(),
                since_ms: since * PAUSE_MS,
                last_ms: last * PAUSE_MS,
                files: 50,
                is_rewind: false,
            };
            assert_eq!(claim(&mut reported, &burst), is_new, "{burst:?}");
        }
        for (at_ms, is_new) in [(DAY_MS, false), (DAY_MS + RECOVERY_MS, true)] {
            let rewind =
                Burst { author: "c".to_owned(), since_ms: at_ms, last_ms: at_ms, files: 50, is_rewind: true };
            assert_eq!(claim(&mut reported, &rewind), is_new);
        }
    }
}
