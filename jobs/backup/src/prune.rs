//! Deletes the objects that no time within the retention needs.

use crate::{BackupError, coordinator::Steps};
use futures::{StreamExt, TryStreamExt, future::ready};
use holdfast_meta_raft_archive::backup::{
    CheckpointName, Envelope, KEYS, METADATA, Name, is_piece_needed, plan_expiry,
};
use holdfast_meta_raft_machine::{
    ask::{BackupDeletions, KeyringNow},
    command::BackupStep,
    records::Checkpoint,
};

const DELETIONS_AT_ONCE: usize = 16;

/// Deletes expired objects, and records the earliest restorable time or the failure. `current` is the recovery point.
pub(crate) async fn run(steps: Steps, current: Checkpoint, retention_ms: u64) -> Result<(), BackupError> {
    let result = match prune(&steps, &current, retention_ms).await {
        Err(error) if error.is_routine() => return Err(error),
        result => result
            .inspect_err(|error| tracing::warn!(%error, "cannot delete expired backup objects; will retry")),
    };
    steps.submit(BackupStep::Pruned(result.map_err(|error| error.to_string()))).await
}

async fn prune(steps: &Steps, current: &Checkpoint, retention_ms: u64) -> Result<u64, BackupError> {
    let repository = &steps.repository;
    // Two clusters can claim an empty target at the same time, and each would delete the other's objects.
    repository.check_not_foreign(&repository.generations().await?, current.generation.site).await?;
    let names = repository.checkpoint_names().await?;
    steps.check_not_rolled_back(&names).await?;
    let expiry = plan_expiry(names, CheckpointName::of(current), retention_ms);
    if expiry.retained.is_empty() {
        return Err(BackupError::Missing(Name::Checkpoint(CheckpointName::of(current))));
    }
    delete(steps, expiry.checkpoints.into_iter().map(Name::Checkpoint).collect()).await?;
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
        let is_expired = |name| matches!(name, Name::Piece(generation, stream, number) if !is_piece_needed(&retained, generation, stream, number));
        let expired =
            repository.list(METADATA).try_filter_map(|(name, _)| ready(Ok(is_expired(name).then_some(name))));
        let mut batches = expired.boxed().try_chunks(1000);
        while let Some(names) = batches.try_next().await.map_err(|failed| failed.1)? {
            delete(steps, names).await?;
        }
    }
    if let Some(upto) = expiry.packs_upto {
        delete_packs(steps, upto).await?;
    }
    delete_old_keys(steps).await?;
    Ok(retained
        .iter()
        .map(|checkpoint| checkpoint.snapshot.time_ms)
        .min()
        .unwrap_or(current.snapshot.time_ms))
}

async fn delete_packs(steps: &Steps, upto: u64) -> Result<(), BackupError> {
    let mut after = None;
    loop {
        let (packs, next) = steps.meta.ask(BackupDeletions { after, upto }).await?;
        if !packs.is_empty() {
            delete(steps, packs.iter().copied().map(Name::Pack).collect()).await?;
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
    let listed: Vec<(Name, u64)> = steps.repository.list(KEYS).try_collect().await?;
    // Read after the listing, so that the envelope of a newer keyring is never in it.
    let Some(keyring) = steps.meta.ask(KeyringNow {}).await? else { return Ok(()) };
    let (current, old): (Vec<Name>, Vec<Name>) =
        listed.into_iter().map(|(name, _)| name).partition(|name| *name == Envelope::name(&keyring));
    if current.is_empty() { Ok(()) } else { delete(steps, old).await }
}

/// Checks before each batch that no other site has taken the backup over.
async fn delete(steps: &Steps, names: Vec<Name>) -> Result<(), BackupError> {
    for batch in Vec::from_iter(names.chunks(1000).map(<[Name]>::to_vec)) {
        steps.check_generation().await?;
        let deletions = futures::stream::iter(batch).map(|name| steps.repository.delete(name));
        deletions.buffer_unordered(DELETIONS_AT_ONCE).try_collect::<()>().await?;
    }
    Ok(())
}
