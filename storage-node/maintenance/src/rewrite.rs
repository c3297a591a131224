//! Empties the retired placement groups of a pool that changed: compaction writes their live chunks to the new groups.
//!
//! The only state is the packs that are left, so the work resumes after any restart.

use super::Maintenance;
use holdfast_core::ids::PgId;
use holdfast_gateway_pipeline::engine::EngineError;
use holdfast_meta_raft_machine::ask::Packs;

/// Packs that are rewritten together. They exist twice until the step ends.
const STEP: usize = 32;

impl Maintenance {
    pub(super) async fn rewrite_some(self) -> Result<(), EngineError> {
        let placement = &self.engine.shared.placement;
        let mut batch = Vec::new();
        for group in placement.groups_to_rewrite().into_iter().filter(|group| placement.is_mine(*group)) {
            let mut after = None;
            loop {
                if !self.may_rewrite(group).await? {
                    return Ok(());
                }
                let page =
                    self.engine.meta().ask(Packs { pg: Some(group), after, limit: STEP as u32 }).await?;
                let is_last = page.len() < STEP;
                after = page.last().map(|(id, _)| *id);
                batch.extend(page);
                if batch.len() >= STEP {
                    self.empty(std::mem::take(&mut batch)).await?;
                }
                if is_last {
                    break;
                }
            }
        }
        if batch.is_empty() { Ok(()) } else { self.empty(batch).await }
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
