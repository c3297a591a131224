//! Maintains the [node index](crate::nodes) from a raft entry's writes, so that no command has to know about it.
//!
//! A folder's totals are the sum over its indexed entries, and a folder's entry contributes the totals of that folder.
//! This holds for any subset of the entries, so the backfill can add them in key order while the tree changes.
//!
//! A new file costs one write, and one read that repeats a read of its command. Its ancestors are read and written once
//! for each raft entry, however many files below them the entry changes.

use super::Tx;
use crate::{
    cluster_version,
    command::Outcome,
    keys::{self, Table},
    nodes::{self, BACKFILL_STEP_MAX, Backfill, DEPTH_MAX, Folder, NodeRecord, Place, Totals},
    records::{DirEntry, Record},
};
use holdfast_core::{
    ids::{BucketId, NodeId},
    kv::{KvError, Overlay, View, prefix_end},
};
use std::{
    collections::{BTreeMap, BTreeSet, btree_map::Entry},
    ops::ControlFlow,
};

/// Ancestors that a backfill step updates before it ends early. This bounds a step in a very deep tree.
const BACKFILL_VISITS_MAX: usize = 20_000;

impl<V: View + ?Sized> Tx<'_, V> {
    /// Asks for a backfill step after the entry's commands. An entry makes one step at most.
    pub(super) fn request_backfill(&mut self, limit: u32) -> Outcome {
        self.backfill_limit = limit.min(BACKFILL_STEP_MAX);
        Outcome::Done
    }

    /// Follows the entry's writes. `before` is the state without them, in which `first_new_node` was the next node id.
    pub(super) fn index_nodes(&mut self, before: &V, first_new_node: u64) -> Result<(), KvError> {
        if self.header.cluster_version < cluster_version::NODE_INDEX {
            return Ok(());
        }
        // The entry that raises the version makes the first step, which is the only one in a small cluster.
        let (backfill, limit) = match self.read::<Backfill>(&nodes::backfill_key())? {
            Some(backfill) => (backfill, self.backfill_limit),
            None => (Backfill::start(), BACKFILL_STEP_MAX),
        };
        let changes = Changes::of(&self.kv, before, &backfill, first_new_node)?;
        let mut index = Index {
            kv: &mut self.kv,
            folders: BTreeMap::new(),
            first_new_node,
            raft_index: self.index,
            now_ms: self.wall_ms,
            visits: 0,
        };
        index.follow(&changes)?;
        if let Backfill::Before(next) = backfill
            && limit > 0
        {
            index.backfill(&next, limit as usize)?;
        }
        index.finish(&changes.deleted_buckets);
        Ok(())
    }
}

/// What a raft entry did to the directory entries that are indexed.
#[derive(Default)]
struct Changes {
    removed: Vec<(Place, DirEntry)>,
    added: Vec<(Place, DirEntry)>,
    /// Files with another current version, and their sizes before and after.
    replaced: Vec<(Place, u64, u64)>,
    /// Folders whose own entry changed in place, and the parents of files whose attributes changed.
    touched: Vec<(BucketId, NodeId)>,
    deleted_buckets: Vec<BucketId>,
}

impl Changes {
    fn of<V: View + ?Sized>(
        after: &Overlay<'_, V>,
        before: &V,
        backfill: &Backfill,
        first_new_node: u64,
    ) -> Result<Self, KvError> {
        let (mut changes, mut written, mut described) = (Self::default(), BTreeSet::new(), Vec::new());
        for (key, value) in after.writes() {
            if keys::is_in(Table::DirEntry, key) && backfill.covers(key) {
                let Some(place) = Place::of_key(key) else { continue };
                let old = if place.parent.0 < first_new_node { before.get(key)? } else { None };
                let old = old.as_deref().map(DirEntry::from_bytes).transpose()?;
                let new = value.map(DirEntry::from_bytes).transpose()?;
                if old != new {
                    written.extend(old.iter().chain(&new).map(DirEntry::node));
                    changes.add(place, old, new);
                }
            } else if keys::is_in(Table::Extra, key) && value.is_some() {
                described.extend(keys::parse_version(key).filter(|(node, _)| node.0 < first_new_node));
            } else if keys::is_in(Table::Bucket, key) && value.is_none() {
                changes.deleted_buckets.extend(keys::leading_bucket(key));
            }
        }
        for (node, version) in described.into_iter().filter(|(node, _)| !written.contains(node)) {
            if let Some(place) = nodes::place(before, node)?
                && let Some(DirEntry::File { current, .. }) = place.entry(after)?
                && current.version == version
            {
                changes.touched.push((place.bucket, place.parent));
            }
        }
        Ok(changes)
    }

    fn add(&mut self, place: Place, old: Option<DirEntry>, new: Option<DirEntry>) {
        match (old, new) {
            (Some(old), Some(new)) if old.node() == new.node() => match (&old, &new) {
                (DirEntry::File { current: old, .. }, DirEntry::File { current: new, .. }) => {
                    self.replaced.push((place, old.bytes, new.bytes));
                }
                _ => self.touched.push((place.bucket, new.node())),
            },
            (old, new) => {
                self.removed.extend(old.map(|old| (place.clone(), old)));
                self.added.extend(new.map(|new| (place, new)));
            }
        }
    }
}

/// What a file contributes. An S3 directory marker is a file without a name, which listings do not show.
fn file_totals(place: &Place, bytes: u64) -> Totals {
    if place.name.is_empty() { Totals::default() } else { Totals { bytes, files: 1, folders: 0 } }
}

/// What a folder contributes.
fn folder_totals(folder: &Folder) -> Totals {
    Totals { folders: folder.totals.folders.wrapping_add(1), ..folder.totals }
}

/// The arithmetic wraps, so it cannot panic and every addition can be undone exactly.
fn adjust(totals: &mut Totals, minus: Totals, plus: Totals) {
    totals.bytes = totals.bytes.wrapping_sub(minus.bytes).wrapping_add(plus.bytes);
    totals.files = totals.files.wrapping_sub(minus.files).wrapping_add(plus.files);
    totals.folders = totals.folders.wrapping_sub(minus.folders).wrapping_add(plus.folders);
}

/// The index while one raft entry changes it.
struct Index<'t, 'a, V: ?Sized> {
    kv: &'t mut Overlay<'a, V>,
    /// The folders that changed. [`Index::finish`] writes them.
    folders: BTreeMap<(BucketId, NodeId), Folder>,
    first_new_node: u64,
    raft_index: u64,
    now_ms: u64,
    visits: usize,
}

impl<V: View + ?Sized> Index<'_, '_, V> {
    /// Removals come first, so that moves never form a cycle. Parents mostly sort before their children, so these orders
    /// detach a chain of folders from the top and attach one from the bottom, which takes one step for each folder.
    fn follow(&mut self, changes: &Changes) -> Result<(), KvError> {
        let none = Totals::default();
        for (place, entry) in &changes.removed {
            let totals = self.unlink(place, entry)?;
            self.record_change(place, totals, none)?;
        }
        for (place, entry) in changes.added.iter().rev() {
            let (totals, _) = self.link(place, entry, self.now_ms)?;
            self.record_change(place, none, totals)?;
        }
        for (place, old, new) in &changes.replaced {
            self.record_change(place, file_totals(place, *old), file_totals(place, *new))?;
        }
        changes.touched.iter().try_for_each(|(bucket, node)| self.update_upwards(*bucket, *node, |_| {}))
    }

    /// Indexes up to `limit` entries from the key `next` on. A folder's time becomes that of its newest file.
    fn backfill(&mut self, next: &[u8], limit: usize) -> Result<(), KvError> {
        let mut found = Vec::new();
        self.kv.scan(next, &prefix_end(&keys::table(Table::DirEntry)), &mut |key, value| {
            found.push((key.to_vec(), DirEntry::from_bytes(value)));
            if found.len() > limit { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        let mut progress = Backfill::Done;
        self.visits = 0;
        for (count, (key, entry)) in found.into_iter().enumerate() {
            if count == limit || self.visits >= BACKFILL_VISITS_MAX {
                progress = Backfill::Before(key);
                break;
            }
            let Some(place) = Place::of_key(&key) else { continue };
            let (totals, modified_ms) = self.link(&place, &entry?, 0)?;
            self.update_upwards(place.bucket, place.parent, |folder| {
                adjust(&mut folder.totals, Totals::default(), totals);
                folder.changed_ms = folder.changed_ms.max(modified_ms);
            })?;
        }
        self.kv.put(nodes::backfill_key(), progress.to_bytes());
        Ok(())
    }

    /// Records an entry's place, and returns its totals and its time. A folder without a time gets `created_ms`.
    fn link(&mut self, place: &Place, entry: &DirEntry, created_ms: u64) -> Result<(Totals, u64), KvError> {
        if let DirEntry::File { node, current } = entry {
            if !place.name.is_empty() {
                self.kv.put(nodes::node_key(*node), NodeRecord::File(place.clone()).to_bytes());
            }
            return Ok((file_totals(place, current.bytes), current.modified_ms));
        }
        let raft_index = self.raft_index;
        let folder = self.folder(place.bucket, entry.node())?;
        folder.place = Some(place.clone());
        if folder.changed_index == 0 {
            (folder.changed_index, folder.changed_ms) = (raft_index, created_ms);
        }
        Ok((folder_totals(folder), folder.changed_ms))
    }

    /// Forgets an entry's place, and returns its totals.
    fn unlink(&mut self, place: &Place, entry: &DirEntry) -> Result<Totals, KvError> {
        if let DirEntry::File { node, current } = entry {
            self.kv.delete(nodes::node_key(*node));
            return Ok(file_totals(place, current.bytes));
        }
        let folder = self.folder(place.bucket, entry.node())?;
        folder.place = None;
        Ok(folder_totals(folder))
    }

    /// Gives the folders above `place` new totals and the current time.
    fn record_change(&mut self, place: &Place, minus: Totals, plus: Totals) -> Result<(), KvError> {
        let now_ms = self.now_ms;
        self.update_upwards(place.bucket, place.parent, |folder| {
            adjust(&mut folder.totals, minus, plus);
            folder.changed_ms = now_ms;
        })
    }

    /// Updates a folder and the ancestors that it is linked to, and marks them as changed by this raft entry.
    fn update_upwards(
        &mut self,
        bucket: BucketId,
        mut node: NodeId,
        update: impl Fn(&mut Folder),
    ) -> Result<(), KvError> {
        let raft_index = self.raft_index;
        for _ in 0..DEPTH_MAX {
            self.visits += 1;
            let folder = self.folder(bucket, node)?;
            update(folder);
            folder.changed_index = raft_index;
            let Some(place) = &folder.place else { break };
            node = place.parent;
        }
        Ok(())
    }

    fn folder(&mut self, bucket: BucketId, node: NodeId) -> Result<&mut Folder, KvError> {
        Ok(match self.folders.entry((bucket, node)) {
            Entry::Occupied(known) => known.into_mut(),
            // A node that this entry created has no record yet, so the store is not asked.
            Entry::Vacant(vacant) if node.0 >= self.first_new_node => vacant.insert(Folder::default()),
            Entry::Vacant(vacant) => {
                vacant.insert(nodes::folder(&*self.kv, bucket, node)?.unwrap_or_default())
            }
        })
    }

    /// Writes the folders. One without a place and without content is gone, or is still ahead of the backfill.
    fn finish(self, deleted_buckets: &[BucketId]) {
        let Self { kv, folders, .. } = self;
        for ((bucket, node), folder) in folders {
            let key = nodes::folder_key(bucket, node);
            if node != NodeId::ROOT && folder.place.is_none() && folder.totals == Totals::default() {
                kv.delete(key);
            } else {
                kv.put(key, NodeRecord::Folder(folder).to_bytes());
            }
        }
        for bucket in deleted_buckets {
            kv.delete(nodes::folder_key(*bucket, NodeId::ROOT));
        }
    }
}
