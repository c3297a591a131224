//! Lists the trash as people see it: one item for each deleted file or folder.

use crate::{
    Author, Operation, Space, fail, history::Past, trash::trash_names::original_path, tree::paths::split,
};
use holdfast_core::{file_names::is_program_litter, ids::NodeId};
use holdfast_gateway_bucket::{ErrorKind, Result};
use holdfast_meta_raft_machine::{
    ask::TrashBelow,
    cluster_version::RESTORABLE_DELETES,
    trash::{TrashEntries, TrashEntry},
};

/// Items after which a page ends.
const ITEMS: usize = 200;

/// Queries for one page. The content of a large deleted folder yields no items.
const QUERIES: usize = 20;

/// A file or folder that somebody deleted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TrashItem {
    pub node: NodeId,
    /// Where it is kept. A folder's ends with a slash. Together with `node`, it names the item in requests.
    pub location: Vec<u8>,
    /// The path to show, without a slash at its end.
    pub path: Vec<u8>,
    pub is_folder: bool,
    pub deleted_ms: u64,
    /// Unknown for deletions by lifecycle rules, and before cluster version 24.
    pub author: Option<Author>,
    pub files: u64,
    pub bytes: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TrashItems {
    pub items: Vec<TrashItem>,
    /// The path after which the next page starts; `None` on the last page. A page can be empty.
    pub after: Option<Vec<u8>>,
}

impl Space {
    /// One query's worth of the entries at and below the key `root` that the caller may see.
    pub(crate) async fn trash_entries(&self, root: &[u8], after: Vec<u8>) -> Result<TrashEntries> {
        // A shared file cannot be opened while it is deleted.
        if self.is_file() {
            return Ok(TrashEntries::default());
        }
        let question = TrashBelow { bucket: self.bucket.bucket.id, root: root.to_vec(), after };
        let (mut page, reader) = (self.ask(question).await?, self.history_reader().await?);
        page.entries.retain(|entry| {
            entry.key != self.base && reader.may_read(&entry.key, Past::Deleted(&entry.extra))
        });
        Ok(page)
    }

    /// The deleted file or folder with this key.
    pub(crate) async fn trash_entry(&self, key: &[u8]) -> Result<Option<TrashEntry>> {
        Ok(self
            .trash_entries(key, Vec::new())
            .await?
            .entries
            .into_iter()
            .next()
            .filter(|entry| entry.key == key))
    }

    /// [`trash_entry`](Self::trash_entry), or `None` before cluster version 24.
    pub(crate) async fn deleted_file(&self, key: &[u8]) -> Result<Option<TrashEntry>> {
        if self.has_restorable_deletes() && !key.ends_with(b"/") {
            self.trash_entry(key).await
        } else {
            Ok(None)
        }
    }

    /// One page of the trash in path order, after the path `after`.
    ///
    /// # Errors
    /// If a policy denies listing versions, or the cluster is being upgraded.
    pub async fn list_trash_items(&self, after: &[u8]) -> Result<TrashItems> {
        self.require(Operation::ListHistory, None)?;
        self.files.require_cluster_version(RESTORABLE_DELETES).await?;
        let (mut items, mut queries) = (Vec::new(), 0);
        let mut after = if after.is_empty() { Vec::new() } else { self.to_key(after) };
        loop {
            let page = self.trash_entries(&self.base, after).await?;
            // The caller is told where the next page starts, so that must be a name which it may see.
            let last_seen = page.entries.last().map(|entry| entry.key.clone());
            items.extend(page.entries.into_iter().filter_map(|entry| self.trash_item(entry)));
            queries += 1;
            let Some(next) = page.after else { return Ok(TrashItems { items, after: None }) };
            if let Some(key) = last_seen.filter(|_| items.len() >= ITEMS || queries >= QUERIES) {
                return Ok(TrashItems { items, after: Some(self.to_path(key)) });
            }
            after = next;
        }
    }

    fn trash_item(&self, entry: TrashEntry) -> Option<TrashItem> {
        // The totals of a deleted folder cannot be split.
        let is_counted = entry.marker.is_some()
            || self.auth.clearance().is_none_or(|clearance| !clearance.closes_below(&entry.key));
        let (files, bytes) = if is_counted { (entry.files, entry.bytes) } else { (0, 0) };
        let location = self.to_path(entry.key);
        let path = original_path(&location);
        (!entry.is_part && !is_program_litter(split(&path).1)).then(|| TrashItem {
            node: entry.node,
            location,
            path,
            is_folder: entry.marker.is_none(),
            deleted_ms: entry.deleted_ms,
            author: entry.author.as_deref().and_then(|author| self.author(author)),
            files,
            bytes,
        })
    }

    pub(crate) async fn find_item(&self, node: NodeId, location: &[u8]) -> Result<TrashEntry> {
        self.require(Operation::ListHistory, None)?;
        self.files.require_cluster_version(RESTORABLE_DELETES).await?;
        match self.trash_entry(&self.checked_key(location)?).await? {
            Some(entry) if entry.node == node => Ok(entry),
            Some(_) | None => fail(
                ErrorKind::NotFound,
                "this item is no longer in the trash at that place: list the trash again",
            ),
        }
    }
}
