//! Empties the retired placement groups of a pool that changed: compaction writes their live chunks to the new groups.
//!
//! The only state is the packs that are left, so the work resumes after any restart.

use super::Maintenance;
use futures::future::join_all;
use holdfast_core::ids::{PackId, PgId};
use holdfast_gateway_pipeline::{BackupMode, engine::EngineError};
use holdfast_meta_raft_machine::{ask::Packs, records::Pack};
use holdfast_storage_node_store::WriteClass;

/// Packs that are rewritten together. They exist twice until the step ends.
const STEP: usize = 32;

/// During a refill a step is larger, and is split into this many parts that download and write at the same time.
const REFILL_STEP: usize = 256;
const REFILL_PARTS: usize = 16;

impl Maintenance {
    pub(super) async fn rewrite_some(self) -> Result<(), EngineError> {
        let placement = &self.engine.shared.placement;
        let mut groups = placement.groups_to_rewrite();
        groups.retain(|group| placement.is_mine(*group));
        if groups.is_empty() {
            return Ok(());
        }
        let (step, parts) = match self.engine.shared.backup_mode().await? {
            BackupMode::Refilling => (REFILL_STEP, REFILL_PARTS),
            BackupMode::Off | BackupMode::On => (STEP, 1),
        };
        let mut batch = Vec::new();
        for group in groups {
            let mut after = None;
            loop {
                if !self.may_rewrite(group).await? {
                    return Ok(());
                }
                let page =
                    self.engine.meta().ask(Packs { pg: Some(group), after, limit: step as u32 }).await?;
                let is_last = page.len() < step;
                after = page.last().map(|(id, _)| *id);
                batch.extend(self.without_held(page).await?);
                if batch.len() >= step {
                    self.rewrite(std::mem::take(&mut batch), parts).await?;
                }
                if is_last {
                    break;
                }
            }
        }
        self.rewrite(batch, parts).await
    }

    async fn rewrite(&self, packs: Vec<(PackId, Pack)>, parts: usize) -> Result<(), EngineError> {
        let size = packs.len().div_ceil(parts).max(1);
        let running: Vec<_> =
            packs.chunks(size).map(|part| self.empty(part.to_vec(), WriteClass::Maintenance)).collect();
        join_all(running).await.into_iter().collect()
    }

    /// After another change of the pool, old packs cannot be deleted for a while, and copies would only fill the disks.
    /// Nor is a pack replaced by one that would lack shards from the start.
    async fn may_rewrite(&self, group: PgId) -> Result<bool, EngineError> {
        let placement = &self.engine.shared.placement;
        let has_whole_group =
            placement.choose(group.pool(), false).is_some_and(|(_, unavailable)| unavailable == 0);
        Ok(has_whole_group && !placement.awaits_archive(group.pool()) && self.may_replace_packs().await?)
    }
}
