//! Notices history that has vanished from the target, and deletes it all when an operator asks.

use crate::{BackupError, coordinator::Steps};
use futures::{StreamExt, TryStreamExt, future::ready};
use holdfast_boxed::boxed;
use holdfast_meta_raft_archive::backup::{CHECKPOINTS, CheckpointName, METADATA, Name, PACKS};
use holdfast_meta_raft_machine::{
    ask::{BackupHistoryNow, BackupPackStates},
    backup::{PACKS_MAX, PackState},
    command::Finding,
    records::{BackupTarget, Generation, OfferedHistory},
};

/// The checkpoints that a target lists.
pub(crate) struct Listing {
    /// See [`OfferedHistory::disk`].
    disk: Option<Generation>,
    pub names: Vec<CheckpointName>,
}

impl Listing {
    /// Lists the checkpoints, and reports those that were offered and are gone.
    #[boxed]
    pub async fn read(steps: &Steps) -> Result<Self, BackupError> {
        // Read first: a later leader records less before it deletes anything.
        let offered = steps.meta.ask(BackupHistoryNow {}).await?.0.offered;
        let disk = steps.whole.disk().await?;
        let listing = Self { disk, names: steps.repository.checkpoint_names().await? };
        let Some(offered) = offered else { return Ok(listing) };
        // The root reports an emptied directory for all partitions.
        let is_other_disk = matches!(steps.backup.target, BackupTarget::Directory { .. })
            && disk != offered.disk
            && (disk.is_some() || !steps.meta.partition().is_root());
        let is_listed = |(generation, snapshot, index): (Generation, u64, u64)| {
            listing.names.iter().any(|name| {
                (name.generation, name.snapshot_index) == (generation, snapshot) && name.index >= index
            })
        };
        let gone = Vec::from_iter(offered.chains.iter().filter(|chain| !is_listed(**chain)));
        if let Some((generation, _, index)) = gone.last().filter(|_| !is_other_disk)
            && steps.whole.disk().await? == disk
            && steps.meta.ask(BackupHistoryNow {}).await?.0.offered.as_ref() == Some(&offered)
        {
            let (gone, all, number) = (gone.len(), offered.chains.len(), generation.number);
            let text = format!(
                "the checkpoints of {gone} of {all} snapshots were deleted from the target, up to position {number}:{index}"
            );
            steps.report(Finding::Lost(text)).await?;
        }
        Ok(listing)
    }

    /// Records that the target must keep these checkpoints.
    pub async fn offer(&self, steps: &Steps, retained: &[CheckpointName]) -> Result<(), BackupError> {
        let chains = retained.iter().map(|name| (name.generation, name.snapshot_index, name.index)).collect();
        steps.check_generation().await?;
        steps.report(Finding::Offered(OfferedHistory { disk: self.disk, chains })).await
    }
}

/// Deletes all metadata from the target, and the packs that the cluster no longer has.
#[boxed]
pub(crate) async fn clear(steps: &Steps) -> Result<(), BackupError> {
    for prefix in [CHECKPOINTS, METADATA] {
        steps.delete(steps.repository.names(prefix).await?).await?;
    }
    let pack = |(name, _)| ready(Ok(if let Name::Pack(id) = name { Some(id) } else { None }));
    let mut pages = steps.repository.list(PACKS).try_filter_map(pack).boxed().try_chunks(PACKS_MAX);
    while let Some(ids) = pages.try_next().await.map_err(|failed| failed.1)? {
        let states = steps.meta.ask(BackupPackStates { ids: ids.clone() }).await?;
        let gone = ids
            .into_iter()
            .zip(states)
            .filter(|(_, state)| matches!(state, PackState::Deleted | PackState::Unknown));
        steps.delete(gone.map(|(id, _)| Name::Pack(id)).collect()).await?;
    }
    Ok(())
}
