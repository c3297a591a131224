//! Warns of quotas that are nearly full. It follows the buckets that change, so writes do no work for it.

use crate::{Event, Target, notify};
use holdfast_boxed::boxed;
use holdfast_core::ids::{BucketId, PartitionId};
use holdfast_gateway_identity::{
    IdentityError,
    attached::{Attached, Holder, is_available},
    current,
};
use holdfast_meta_raft_machine::{
    ask::{AccountOf, BucketById, BucketsAfter, StoredIn},
    records::{Bucket, BucketConfig, BucketQuota},
};
use holdfast_meta_raft_server::{ChangeCursors, Meta};
use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

const WARN_PERCENT: u128 = 90;

/// Usage must fall below this before the next warning.
const RESET_PERCENT: u128 = 80;

const PAUSE: Duration = Duration::from_secs(5);

/// The pause is at least this many times as long as the round before it, so that many busy buckets cause little load.
const PAUSE_FACTOR: u32 = 10;

/// Updates the usage at the last warning, and returns whether to warn now. A raised quota also resets the warning.
fn step(warned: &mut Option<u64>, used: u64, quota: u64) -> bool {
    let reaches =
        |bytes: u64, percent: u128| bytes > 0 && u128::from(bytes) * 100 >= u128::from(quota) * percent;
    *warned = warned.filter(|then| reaches(used.min(*then), RESET_PERCENT));
    let warns = warned.is_none() && reaches(used, WARN_PERCENT);
    if warns {
        *warned = Some(used);
    }
    warns
}

fn bucket_record(id: BucketId) -> String {
    format!("quota/bucket/{}", id.0)
}

async fn check(
    meta: &Meta,
    record: &str,
    owner: &str,
    space: Option<(BucketId, Target)>,
    used: u64,
    quota: u64,
) -> Result<(), IdentityError> {
    let change = |warned: &mut Option<u64>| Ok::<_, IdentityError>(step(warned, used, quota));
    // Compare-and-swap lets only one gateway warn.
    if Attached::new(meta, Holder::Cluster).update(record, change).await? {
        let identities = current(meta).await?;
        let (bucket, target) = space.unzip();
        let to = bucket.map_or_else(
            || vec![owner.to_owned()],
            |id| holdfast_gateway_identity::teams::managers(&identities, id, owner),
        );
        let event = Event::QuotaNearlyFull { owner: owner.to_owned(), target, used, quota };
        notify(meta, &identities, &to, event).await;
    }
    Ok(())
}

/// Checks a bucket's quota, and its owner's unless that is in `seen`.
async fn check_bucket(
    meta: &Meta,
    bucket: Bucket,
    config: BucketConfig,
    seen: &mut BTreeSet<String>,
) -> Result<(), IdentityError> {
    let owner = config.owner.as_str();
    if owner.is_empty() {
        return Ok(());
    }
    if let Some(quota) = BucketQuota::of(&config).bytes {
        let (usage, counts) = meta.ask(StoredIn { bucket: bucket.id }).await?;
        let target = Target::of_space(&bucket, &config);
        check(
            meta,
            &bucket_record(bucket.id),
            owner,
            Some((bucket.id, target)),
            usage.bytes + counts.part_bytes,
            quota,
        )
        .await?;
    }
    if seen.insert(owner.to_owned())
        && let Some(account) = meta.ask(AccountOf { owner: owner.to_owned() }).await?
    {
        let record = format!("quota/owner/{owner}");
        check(meta, &record, owner, None, account.used, account.quota).await?;
    }
    Ok(())
}

async fn check_partition(meta: &Meta, partition: PartitionId) -> Result<(), IdentityError> {
    let mut after = String::new();
    loop {
        let (page, more) = meta.ask_in(partition, BucketsAfter { owner: None, after: after.clone() }).await?;
        let mut seen = BTreeSet::new();
        for (bucket, config) in page {
            after.clone_from(&bucket.name);
            check_bucket(meta, bucket, config, &mut seen).await?;
        }
        if !more {
            return Ok(());
        }
    }
}

#[boxed]
async fn round(meta: &Meta, cursor: &ChangeCursors) -> Result<ChangeCursors, IdentityError> {
    if !is_available(meta).await? {
        return Ok(cursor.clone());
    }
    let (next, changed) = meta.changed_anywhere(cursor).await?;
    let Some(changed) = changed else {
        for partition in &next.up {
            check_partition(meta, *partition).await?;
        }
        return Ok(next);
    };
    let mut seen = BTreeSet::new();
    for id in changed {
        match meta.ask(BucketById { id }).await? {
            Some((bucket, config)) => check_bucket(meta, bucket, config, &mut seen).await?,
            None => {
                let forget = |warned: &mut Option<u64>| Ok::<_, IdentityError>(warned.take());
                Attached::new(meta, Holder::Cluster).update(&bucket_record(id), forget).await?;
            }
        }
    }
    Ok(next)
}

/// Never returns.
pub(crate) async fn watch(meta: &Meta) {
    let (mut cursor, mut pause) = (ChangeCursors::default(), PAUSE);
    loop {
        tokio::time::sleep(pause).await;
        let start = Instant::now();
        match round(meta, &cursor).await {
            Ok(next) => cursor = next,
            Err(error) => tracing::debug!(%error, "cannot check quotas"),
        }
        pause = PAUSE.max(start.elapsed() * PAUSE_FACTOR);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_warning_repeats_only_after_there_was_room() {
        let mut warned = None;
        for (used, quota, warns) in [
            (0, 0, false),
            (89, 100, false),
            (90, 100, true),
            (100, 100, false),
            (80, 100, false),
            (95, 100, false),
            (79, 100, false),
            (95, 100, true),
            (190, 200, true),
            (u64::MAX, u64::MAX, true),
        ] {
            assert_eq!(step(&mut warned, used, quota), warns, "{used} of {quota}");
        }
    }
}
