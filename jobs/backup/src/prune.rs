//! Deletes the objects that no time within the retention needs.

use crate::{BackupError, coordinator::Steps, error::unless_damaged, history::Listing, store::says_full};
use holdfast_meta_raft_archive::backup::{
    CheckpointName, Envelope, KEYS, METADATA, Name, is_piece_needed, plan_expiry,
};
use holdfast_meta_raft_machine::{
    ask::{BackupDeletions, BackupHistoryNow, BackupNow, KeyringNow},
    command::BackupStep,
    records::{Checkpoint, LogMark},
};
use holdfast_meta_raft_server::MetaHandle;

/// The retention that applies now. A shortened one waits for the end of its hold.
pub(crate) fn retention_ms(root: &MetaHandle) -> Result<u64, BackupError> {
    // In this order, because one entry sets the hold and shortens the limit.
    let limit_ms = root.glance(&BackupNow {})?.map_or(u64::MAX, |backup| backup.limits.retention_ms);
    let (history, clock_ms) = root.glance(&BackupHistoryNow {})?;
    Ok(history.hold_at(clock_ms).map_or(limit_ms, |hold| hold.retention_ms.max(limit_ms)))
}

/// Deletes expired objects, and records the earliest restorable time or the failure. `current` is the recovery point, and
/// `clock_ms` the metadata's clock.
pub(crate) async fn run(steps: Steps, current: Checkpoint, clock_ms: u64) -> Result<(), BackupError> {
    let result = match prune(&steps, &current, clock_ms).await {
        Err(error) if error.is_routine() => return Err(error),
        result => result
            .inspect_err(|error| tracing::warn!(%error, "cannot delete expired backup objects; will retry")),
    };
    steps.submit(BackupStep::Pruned(result.map_err(|error| error.to_string()))).await
}

async fn prune(steps: &Steps, current: &Checkpoint, clock_ms: u64) -> Result<u64, BackupError> {
    let repository = &steps.repository;
    // Two clusters can claim an empty target at the same time, and each would delete the other's objects.
    repository.check_not_foreign(&repository.generations().await?, current.generation.site).await?;
    let listing = Listing::read(steps).await?;
    steps.check_not_rolled_back(&listing.names).await?;
    let retention_ms = retention_ms(steps.meta.root())?;
    let expiry = plan_expiry(listing.names.clone(), CheckpointName::of(current), clock_ms, retention_ms);
    if expiry.retained.is_empty() {
        return Err(BackupError::Missing(Name::Checkpoint(CheckpointName::of(current))));
    }
    listing.offer(steps, &expiry.retained).await?;
    steps.delete(expiry.checkpoints.into_iter().map(Name::Checkpoint).collect()).await?;
    let (mut retained, mut knows_all) = (Vec::new(), true);
    for name in expiry.retained {
        match repository.checkpoint(name).await {
            Ok(checkpoint) => retained.push(checkpoint),
            // Its pieces are unknown, so none is deleted until it has expired. The verification reports it.
            Err(error) if error.is_damage() => knows_all = false,
            Err(error) => return Err(error),
        }
    }
    if knows_all {
        let mut expired = repository.names(METADATA).await?;
        expired.retain(|name| {
            matches!(*name, Name::Piece(generation, stream, number) if !is_piece_needed(&retained, generation, stream, number))
        });
        steps.delete(expired).await?;
    }
    if let Some(name) = expiry.floor {
        if let Some(floor) = unless_damaged(repository.checkpoint(name).await)? {
            expire_before(steps, floor.mark).await?;
        }
    } else if let Some(upto) = expiry.packs_upto {
        delete_packs(steps, upto).await?;
    }
    delete_old_keys(steps).await?;
    Ok(repository.catalog().await?.chains.first().map_or(current.snapshot.time_ms, |oldest| oldest.first_ms))
}

/// Stops offering the times before a mark, and deletes their packs. A full target needs the other order.
async fn expire_before(steps: &Steps, mark: LogMark) -> Result<(), BackupError> {
    let (repository, generation) = (&steps.repository, steps.backup.generation);
    if repository.floor(generation).await?.is_none_or(|known| known.index < mark.index) {
        match repository.put_floor(generation, mark).await {
            Err(error) if says_full(&error.to_string()) => {
                delete_packs(steps, mark.index).await?;
                return repository.put_floor(generation, mark).await;
            }
            result => result?,
        }
    }
    delete_packs(steps, mark.index).await
}

async fn delete_packs(steps: &Steps, upto: u64) -> Result<(), BackupError> {
    let mut after = None;
    loop {
        let (packs, next) = steps.meta.ask(BackupDeletions { after, upto }).await?;
        if !packs.is_empty() {
            steps.delete(packs.iter().copied().map(Name::Pack).collect()).await?;
            steps.submit(BackupStep::Forget(packs)).await?;
        }
        after = next;
        if after.is_none() {
            return Ok(());
        }
    }
}

/// After a rotation, only the new recovery key opens the backup.
async fn delete_old_keys(steps: &Steps) -> Result<(), BackupError> {
    let listed = steps.repository.names(KEYS).await?;
    // Read after the listing, so that the envelope of a newer keyring is never in it.
    let Some(keyring) = steps.meta.ask(KeyringNow {}).await? else { return Ok(()) };
    steps.check_run()?;
    let (current, old): (Vec<Name>, Vec<Name>) =
        listed.into_iter().partition(|name| *name == Envelope::name(&keyring));
    if current.is_empty() { Ok(()) } else { steps.delete(old).await }
}
