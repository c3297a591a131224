//! Permanently removes one item of the trash, and the records of deleted folders.

use crate::{
    Space,
    trash::{EmptyTrashReport, delete::BATCH},
};
use holdfast_boxed::boxed;
use holdfast_core::ids::{NodeId, VersionId};
use holdfast_gateway_bucket::Result;
use holdfast_meta_raft_machine::command::TreeChange;
use std::collections::BTreeMap;

impl Space {
    /// Permanently removes an item with what was deleted together with it, and ends its shares and links.
    ///
    /// # Errors
    /// If the item is gone, or the caller may not delete permanently.
    #[boxed]
    pub async fn purge_item(&self, node: NodeId, location: &[u8]) -> Result<EmptyTrashReport> {
        let item = self.find_item(node, location).await?;
        self.require_purge(&item.key)?;
        let (mut total, mut after) = (EmptyTrashReport::default(), Vec::new());
        loop {
            let space = self.reopen_in_place().await?;
            space.require_purge(&item.key)?;
            let page = space.trash_entries(&item.key, after.clone()).await?;
            let parts = page.entries.into_iter().filter(|entry| entry.action == item.action);
            let files: BTreeMap<Vec<u8>, VersionId> =
                parts.filter_map(|entry| Some((entry.key, entry.marker?))).collect();
            let mut next = (!files.is_empty()).then_some(after);
            while let Some(from) = next {
                let report = space.purge_files(&item.key, from, Some(&files)).await?;
                total.removed = total.removed.saturating_add(report.removed);
                total.kept = total.kept.saturating_add(report.kept);
                next = report.after;
            }
            let Some(next) = page.after else { break };
            after = next;
        }
        if item.marker.is_none() && total.kept == 0 {
            self.purge_folders(&item.key, item.action).await?;
        }
        Ok(total)
    }

    /// Purges the deleted folders at and below the key `root`: those of an action, or else all empty ones.
    pub(crate) async fn purge_folders(&self, root: &[u8], action: Option<u64>) -> Result<()> {
        let mut after = Vec::new();
        loop {
            let page = self.trash_entries(root, after).await?;
            let mut changes = Vec::new();
            for entry in page.entries {
                if entry.marker.is_none()
                    && action.map_or(entry.is_empty, |action| entry.action == Some(action))
                {
                    self.require_purge(&entry.key)?;
                    changes.push(TreeChange::PurgeDirectory { path: entry.key, node: entry.node });
                }
            }
            for batch in changes.chunks(BATCH) {
                self.change_all(batch.to_vec()).await?;
            }
            let Some(next) = page.after else { return Ok(()) };
            after = next;
        }
    }
}
