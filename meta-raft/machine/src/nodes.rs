//! The node index: the place of each file and folder by its id, and each folder's totals.
//!
//! The index is derived from the live directory entries by `apply/nodes.rs`. Node ids are unique across buckets, so
//! records are keyed by the node alone. Only the roots share an id, and they are keyed by their bucket.
//!
//! Entries that are older than the index are added by a backfill in key order. A bucket's totals are unknown until
//! the backfill has passed its last entry.

use crate::{
    keys::{self, Table, Tree},
    records::{DirEntry, Record},
};
use holdfast_core::{
    codec,
    ids::{BucketId, NodeId},
    kv::{KvError, View, prefix_end},
};
use serde::{Deserialize, Serialize};

/// Directory entries in one backfill step. A step delays other writes by a few milliseconds.
pub const BACKFILL_STEP_MAX: u32 = 1000;

/// Ancestors that are followed from one node. It is far more than a key can name, and ends a loop in a damaged index.
pub(crate) const DEPTH_MAX: usize = 1 << 16;

/// Where a node's directory entry is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Place {
    pub bucket: BucketId,
    pub parent: NodeId,
    /// A folder's name ends with a slash.
    pub name: Vec<u8>,
}

impl Place {
    /// The place that a key of the live directory entries names.
    pub fn of_key(key: &[u8]) -> Option<Self> {
        let (parent, name) = key.get(keys::TABLE_LEN + 8..)?.split_first_chunk()?;
        let parent = NodeId(u64::from_be_bytes(*parent));
        Some(Self { bucket: keys::leading_bucket(key)?, parent, name: name.to_vec() })
    }

    pub fn entry(&self, view: &(impl View + ?Sized)) -> Result<Option<DirEntry>, KvError> {
        read(view, &keys::dir_entry(Tree::Live, self.bucket, self.parent, &self.name))
    }
}

/// What a folder contains at any depth. Earlier versions, deleted files and S3 directory markers do not count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Totals {
    pub bytes: u64,
    pub files: u64,
    pub folders: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct Folder {
    /// `None` for a root, and while the backfill has not reached the folder's own entry.
    pub place: Option<Place>,
    /// Of the entries that are indexed.
    pub totals: Totals,
    /// When content or names below the folder last changed; 0 if that is unknown.
    pub changed_ms: u64,
    /// The raft entry that last changed anything below the folder.
    pub changed_index: u64,
}

/// Stored by position: append new variants.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum NodeRecord {
    File(Place),
    Folder(Folder),
}

/// How far the index covers the live directory entries. Stored by position: append new variants.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Backfill {
    /// Entries with a smaller key are indexed, and no others.
    Before(Vec<u8>),
    Done,
}

impl Backfill {
    pub fn start() -> Self {
        Self::Before(keys::table(Table::DirEntry))
    }

    pub fn covers(&self, key: &[u8]) -> bool {
        match self {
            Self::Before(next) => key < next.as_slice(),
            Self::Done => true,
        }
    }

    fn covers_bucket(&self, bucket: BucketId) -> bool {
        self.covers(&prefix_end(&keys::dirs_of(bucket)))
    }
}

impl Record for NodeRecord {
    const WHAT: &'static str = "a node index record";

    fn to_bytes(&self) -> Vec<u8> {
        codec::encode(self)
    }

    fn from_bytes(bytes: &[u8]) -> Result<Self, KvError> {
        Ok(codec::decode(Self::WHAT, bytes)?)
    }
}

impl Record for Backfill {
    const WHAT: &'static str = "the node index's progress";

    fn to_bytes(&self) -> Vec<u8> {
        codec::encode(self)
    }

    fn from_bytes(bytes: &[u8]) -> Result<Self, KvError> {
        Ok(codec::decode(Self::WHAT, bytes)?)
    }
}

fn key(part: u8, number: u64) -> Vec<u8> {
    let mut key = keys::table(Table::Node);
    key.push(part);
    key.extend_from_slice(&number.to_be_bytes());
    key
}

pub(crate) fn backfill_key() -> Vec<u8> {
    keys::table(Table::Node)
}

/// The record of a node that is not a root.
pub(crate) fn node_key(node: NodeId) -> Vec<u8> {
    key(b'n', node.0)
}

pub(crate) fn folder_key(bucket: BucketId, node: NodeId) -> Vec<u8> {
    if node == NodeId::ROOT { key(b'r', bucket.0) } else { node_key(node) }
}

fn read<R: Record>(view: &(impl View + ?Sized), key: &[u8]) -> Result<Option<R>, KvError> {
    view.get(key)?.map(|bytes| R::from_bytes(&bytes)).transpose()
}

pub(crate) fn folder(
    view: &(impl View + ?Sized),
    bucket: BucketId,
    node: NodeId,
) -> Result<Option<Folder>, KvError> {
    Ok(match read(view, &folder_key(bucket, node))? {
        Some(NodeRecord::Folder(folder)) => Some(folder),
        Some(NodeRecord::File(_)) | None => None,
    })
}

pub(crate) fn place(view: &(impl View + ?Sized), node: NodeId) -> Result<Option<Place>, KvError> {
    Ok(match read(view, &node_key(node))? {
        Some(NodeRecord::File(place)) => Some(place),
        Some(NodeRecord::Folder(folder)) => folder.place,
        None => None,
    })
}

/// Whether the index covers every bucket.
///
/// # Errors
/// If the state cannot be read.
pub fn is_complete(view: &(impl View + ?Sized)) -> Result<bool, KvError> {
    Ok(read::<Backfill>(view, &backfill_key())? == Some(Backfill::Done))
}

/// The bucket and the key of a file or folder that exists and is indexed. A folder's key ends with a slash.
///
/// # Errors
/// If the state cannot be read.
pub fn key_of(view: &(impl View + ?Sized), node: NodeId) -> Result<Option<(BucketId, Vec<u8>)>, KvError> {
    let (mut names, mut at) = (Vec::new(), node);
    while names.len() < DEPTH_MAX {
        let Some(Place { bucket, parent, name }) = place(view, at)? else { break };
        names.push(name);
        if parent == NodeId::ROOT {
            names.reverse();
            return Ok(Some((bucket, names.concat())));
        }
        at = parent;
    }
    Ok(None)
}

/// What the index knows about a folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FolderStats {
    pub totals: Totals,
    /// When content or names below the folder last changed; 0 if that is unknown.
    pub changed_ms: u64,
    /// Grows whenever anything below the folder changes, attributes included.
    pub changed_index: u64,
    /// See [`crate::names::time_of`].
    pub mtime_ns: Option<i64>,
}

/// The statistics of folders in the order asked, with `None` for one that is gone. `None` until the bucket is indexed.
///
/// # Errors
/// If the state cannot be read.
pub fn stats(
    view: &(impl View + ?Sized),
    bucket: BucketId,
    nodes: &[NodeId],
) -> Result<Option<Vec<Option<FolderStats>>>, KvError> {
    if !read::<Backfill>(view, &backfill_key())?.is_some_and(|backfill| backfill.covers_bucket(bucket)) {
        return Ok(None);
    }
    let of = |node: &NodeId| -> Result<Option<FolderStats>, KvError> {
        let Folder { place, totals, changed_ms, changed_index } =
            folder(view, bucket, *node)?.unwrap_or_default();
        let entry = match place {
            Some(place) if place.bucket == bucket => place.entry(view)?,
            // A bucket that has always been empty has no record.
            None if *node == NodeId::ROOT => None,
            Some(_) | None => return Ok(None),
        };
        let mtime_ns =
            if let Some(DirEntry::Touched { mtime_ns, .. }) = entry { Some(mtime_ns) } else { None };
        Ok(Some(FolderStats { totals, changed_ms, changed_index, mtime_ns }))
    };
    nodes.iter().map(of).collect::<Result<Vec<_>, _>>().map(Some)
}

/// The [`stats`] of a folder, with totals that leave out the content of the folders `closed` below it.
///
/// # Errors
/// If the state cannot be read.
pub fn stats_without(
    view: &(impl View + ?Sized),
    bucket: BucketId,
    node: NodeId,
    closed: &[NodeId],
) -> Result<Option<FolderStats>, KvError> {
    let Some(mut stats) = stats(view, bucket, &[node])?.into_iter().flatten().flatten().next() else {
        return Ok(None);
    };
    for node in closed {
        let hidden = folder(view, bucket, *node)?.unwrap_or_default().totals;
        stats.totals = Totals {
            bytes: stats.totals.bytes.saturating_sub(hidden.bytes),
            files: stats.totals.files.saturating_sub(hidden.files),
            folders: stats.totals.folders.saturating_sub(hidden.folders),
        };
    }
    Ok(Some(stats))
}
