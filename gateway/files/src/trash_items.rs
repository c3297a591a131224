//! The trash as people see it: one item for each file or folder that somebody deleted.

use crate::{
    Author, Operation, Space,
    delete::BATCH,
    fail,
    paths::{explain, kept_changing, labelled, lost_race, split, with_slash},
    trash::EmptyTrashReport,
    undo::Selection,
};
use holdfast_core::{
    file_names::is_program_litter,
    ids::{NodeId, VersionId},
};
use holdfast_gateway_bucket::{
    ErrorKind, Result,
    lifecycle::aside::{MARK, numbered},
};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_machine::{
    ask::TrashBelow,
    cluster_version::RESTORABLE_DELETES,
    command::TreeChange,
    records::ENDED_IN,
    trash::{TrashEntries, TrashEntry},
};
use std::collections::BTreeMap;

/// Items after which a page ends.
const ITEMS: usize = 200;

/// Queries for one page. The content of a large deleted folder yields no items.
const QUERIES: usize = 20;

/// Names that are tried for an item whose own is taken.
const NAMES_MAX: u32 = 100;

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
    /// Unknown for deletions through S3, by lifecycle rules, and before cluster version 24.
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

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestoredItem {
    /// Where it is now, without a slash at its end.
    pub path: Vec<u8>,
    pub files: u64,
}

/// How many shares and links a deletion would suspend.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SharingCounts {
    pub shares: u64,
    pub links: u64,
}

/// A name without the " (deleted N)" that it got when something else took its place.
fn original_name(name: &[u8]) -> &[u8] {
    let is_mark = |at: &usize| {
        name[*at..].strip_prefix(MARK).and_then(numbered).is_some_and(|(_, rest)| rest.is_empty())
    };
    (1..name.len()).find(is_mark).map_or(name, |at| &name[..at])
}

/// The name that the `attempt`th try of a restore uses: `a.txt`, `a (restored).txt`, `a (restored 2).txt`.
fn restored_name(name: &[u8], attempt: u32, is_folder: bool) -> Vec<u8> {
    match attempt {
        0 => name.to_vec(),
        1 => labelled(name, "restored", is_folder),
        _ => labelled(name, format!("restored {attempt}"), is_folder),
    }
}

fn without_slash(path: &[u8]) -> &[u8] {
    path.strip_suffix(b"/").unwrap_or(path)
}

/// Splits a path after the first name that has given way: its folder with a slash, that name, and the rest.
fn split_aside(path: &[u8]) -> Option<(&[u8], &[u8], &[u8])> {
    let mut start = 0;
    for name in path.split(|byte| *byte == b'/') {
        if original_name(name) != name {
            return Some((&path[..start], name, &path[start + name.len()..]));
        }
        start += name.len() + 1;
    }
    None
}

fn original_path(path: &[u8]) -> Vec<u8> {
    without_slash(path).split(|byte| *byte == b'/').map(original_name).collect::<Vec<_>>().join(&b'/')
}

impl Space {
    /// One query's worth of the entries at and below the key `root` that the caller may see.
    pub(crate) async fn trash_entries(&self, root: &[u8], after: Vec<u8>) -> Result<TrashEntries> {
        // A shared file cannot be opened while it is deleted.
        if self.is_file() {
            return Ok(TrashEntries::default());
        }
        let question = TrashBelow { bucket: self.bucket.bucket.id, root: root.to_vec(), after };
        let mut page = self.meta().ask(question).await?;
        page.entries.retain(|entry| entry.key != self.base);
        if let Some(shared) = self.shared_in().await? {
            page.entries.retain(|entry| {
                !shared.hides(self, &entry.key, &entry.extra, entry.extra.documents.get(ENDED_IN))
            });
        }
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
        if self.action.is_some() && !key.ends_with(b"/") { self.trash_entry(key).await } else { Ok(None) }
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
        let location = self.to_path(entry.key);
        let path = original_path(&location);
        (!entry.is_part && !is_program_litter(split(&path).1)).then(|| TrashItem {
            node: entry.node,
            location,
            path,
            is_folder: entry.marker.is_none(),
            deleted_ms: entry.deleted_ms,
            author: entry.author.as_deref().and_then(Author::parse),
            files: entry.files,
            bytes: entry.bytes,
        })
    }

    async fn find_item(&self, node: NodeId, location: &[u8]) -> Result<TrashEntry> {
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

    /// Restores an item with what was deleted together with it. If its name has been taken, it gets "(restored)" in its name.
    ///
    /// # Errors
    /// If the item is gone, or the caller may not write it.
    pub async fn restore_item(&self, node: NodeId, location: &[u8]) -> Result<RestoredItem> {
        let (space, mut entry) = (self.new_action(), self.find_item(node, location).await?);
        if space.is_displaced(&entry).await? {
            entry.key = space.set_aside(&entry).await?;
        }
        let location = space.to_path(entry.key.clone());
        let (mut files, mut key) = (0, entry.key.clone());
        if let Some(path) = space.restore_aside(&entry, &location).await? {
            (files, key) = (u64::from(entry.marker.is_some()), space.to_key(&path));
            space.renew_restored(&key, &entry).await?;
        }
        let selection = entry.action.map_or(Selection::Since(entry.deleted_ms), Selection::Action);
        files += space.undelete_below(&key, selection).await?;
        Ok(RestoredItem { path: without_slash(&space.to_path(key)).to_vec(), files })
    }

    /// Whether a write has created another folder at a deleted folder's path. Under Object Lock, nothing can be renamed.
    pub(crate) async fn is_displaced(&self, entry: &TrashEntry) -> Result<bool> {
        Ok(entry.marker.is_none()
            && !self.bucket.config.object_lock
            && split_aside(&self.to_path(entry.key.clone())).is_none()
            && self.directory_at(&entry.key).await?.is_some())
    }

    /// Lets a deleted folder give way to the one that has its path now. Returns its new key.
    async fn set_aside(&self, entry: &TrashEntry) -> Result<Vec<u8>> {
        let mark = [MARK, format!("{})/", unix_ms()).as_bytes()].concat();
        let to = [without_slash(&entry.key), mark.as_slice()].concat();
        self.may_move(&entry.key, &to).await?;
        let change =
            TreeChange::SetAsideDirectory { path: entry.key.clone(), node: entry.node, to: to.clone() };
        match self.change_all(vec![change]).await {
            Ok(_) => Ok(to),
            Err(error) if lost_race(&error) => Err(kept_changing()),
            Err(error) => Err(explain(error)),
        }
    }

    /// If a name in the entry's `location` has given way, restores the entry and renames that in one commit. Returns the
    /// entry's new location.
    async fn restore_aside(&self, entry: &TrashEntry, location: &[u8]) -> Result<Option<Vec<u8>>> {
        let Some((folder, name, rest)) = split_aside(location) else { return Ok(None) };
        let is_folder = !rest.is_empty();
        let spelled = |path: Vec<u8>| if is_folder { with_slash(&path) } else { path };
        let from = self.to_key(&spelled([folder, name].concat()));
        // A folder that was deleted through S3 has no record, so it has no id to be moved by.
        let node = if from == entry.key {
            Some(entry.node)
        } else {
            self.trash_entry(&from).await?.map(|above| above.node)
        };
        let Some(node) = node else { return Ok(None) };
        for attempt in 0..NAMES_MAX {
            let path = [folder, restored_name(original_name(name), attempt, is_folder).as_slice()].concat();
            if self.node_at(&path).await?.is_some() {
                continue;
            }
            let (location, to) = ([path.as_slice(), rest].concat(), self.checked_key(&spelled(path))?);
            self.may_move(&from, &to).await?;
            let changes =
                vec![self.authorize_undelete(entry)?, TreeChange::Move { node, from: from.clone(), to }];
            return match self.commit(changes).await {
                Ok(_) => Ok(Some(location)),
                Err(error) if lost_race(&error) => Err(kept_changing()),
                Err(error) => Err(explain(error)),
            };
        }
        fail(
            ErrorKind::Conflict,
            "the name is taken, and so are its alternatives: rename what has taken its place",
        )
    }

    /// Permanently removes an item with what was deleted together with it, and ends its shares and links.
    ///
    /// # Errors
    /// If the item is gone, or the caller may not delete permanently.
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
            let mut next = Some(after).filter(|_| !files.is_empty());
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

    /// The shares and links at and below the paths. They are zero for callers who may not list them.
    ///
    /// # Errors
    /// If a path is invalid.
    pub async fn count_sharing(&self, paths: &[Vec<u8>]) -> Result<SharingCounts> {
        self.check_selection(paths)?;
        if self.require_owner().is_err() {
            return Ok(SharingCounts::default());
        }
        let mut resolved = Vec::with_capacity(paths.len());
        for path in paths {
            resolved.push(self.resolve(path).await?);
        }
        let is_selected = |known: &[u8]| {
            resolved.iter().any(|path| matches!(known.strip_prefix(path.as_slice()), Some([] | [b'/', ..])))
        };
        let shares = self
            .list_shares()
            .await?
            .iter()
            .filter(|share| !share.in_trash && is_selected(&share.path))
            .count() as u64;
        let links =
            self.list_links().await?.iter().filter(|link| link.active && is_selected(&link.path)).count()
                as u64;
        Ok(SharingCounts { shares, links })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_gave_way_are_shown_and_restored_without_their_mark() {
        assert_eq!(original_path(b"a (deleted 7)/b.txt (deleted 12)"), b"a/b.txt");
        assert_eq!(original_path(b"a (deleted x)/"), b"a (deleted x)");
        assert_eq!(split_aside(b"a/b (deleted 7)/c"), Some((&b"a/"[..], &b"b (deleted 7)"[..], &b"/c"[..])));
        assert_eq!(restored_name(b"b.txt", 1, false), b"b (restored).txt");
        assert_eq!(restored_name(b"v1.2", 2, true), b"v1.2 (restored 2)");
        assert!(restored_name(&[b'x'; 255], NAMES_MAX, false).len() <= 255);
    }
}
