//! Restricted folders: only their members, and the managers of the bucket, may see what is or was in them.
//!
//! A [`Restriction`] is stored under its folder's node and outlives the folder, because versions name the folders in which
//! they ended. An index finds it by the folder's key, which also covers the folder's trash. Gateways authorize single keys
//! with a copy of these records, and run listings [as a reader](AsReader). See docs/adr/0033-restricted-folders.md.

mod mask;
mod queries;

pub(crate) use mask::Mask;
pub use queries::{Limited, LimitedAnswer, LimitedAsk};

#[cfg(doc)]
use crate::ask::AsReader;
use crate::{
    keys::{self, Table},
    nodes::{self, DEPTH_MAX},
    query,
    records::{Record, Restriction},
};
use holdfast_core::{
    ids::{BucketId, NodeId},
    kv::{KvError, View, prefix_end},
};
use serde::{Deserialize, Serialize};
use std::ops::ControlFlow;

/// The document of a bucket that has restrictions. It counts by being there, and changes with their members.
pub const RESTRICTED: &str = "restricted-folders";

/// Restricted folders of one bucket, with those in the trash. Every gateway keeps them in memory.
pub const FOLDERS_MAX: usize = 5000;

/// Users and groups that one folder lists.
pub const MEMBERS_MAX: usize = 100;

/// How long the key that a restricted folder has left stays restricted. Running uploads, programs and devices that were
/// offline still write there, and people replace a folder by creating another.
pub const RESERVED_MS: u64 = 30 * 24 * 3_600_000;

/// Records in one answer.
const PAGE: usize = 250;

pub(crate) fn records_of(bucket: BucketId) -> Vec<u8> {
    [keys::table(Table::Restriction).as_slice(), &bucket.0.to_be_bytes()].concat()
}

pub(crate) fn nodes_of(bucket: BucketId) -> Vec<u8> {
    [records_of(bucket).as_slice(), b"n"].concat()
}

pub(crate) fn node_key(bucket: BucketId, node: NodeId) -> Vec<u8> {
    [nodes_of(bucket).as_slice(), &node.0.to_be_bytes()].concat()
}

/// Its value is the folder's node.
pub(crate) fn path_key(bucket: BucketId, path: &[u8]) -> Vec<u8> {
    [records_of(bucket).as_slice(), b"p", path].concat()
}

/// Its value is the number of the journal record with which a folder last left a restricted one.
pub(crate) fn opened_key(bucket: BucketId) -> Vec<u8> {
    [records_of(bucket).as_slice(), b"o"].concat()
}

pub(crate) fn number(bytes: &[u8]) -> Result<u64, KvError> {
    let damaged = |_| KvError::Damaged("the index of restricted folders has an invalid number".to_owned());
    bytes.try_into().map(u64::from_be_bytes).map_err(damaged)
}

pub(crate) fn of_node(
    view: &(impl View + ?Sized),
    bucket: BucketId,
    node: NodeId,
) -> Result<Option<Restriction>, KvError> {
    view.get(&node_key(bucket, node))?.map(|bytes| Restriction::from_bytes(&bytes)).transpose()
}

pub(crate) fn at_path(
    view: &(impl View + ?Sized),
    bucket: BucketId,
    path: &[u8],
) -> Result<Option<Restriction>, KvError> {
    let Some(node) = view.get(&path_key(bucket, path))? else { return Ok(None) };
    of_node(view, bucket, NodeId(number(&node)?))
}

/// The keys of the folders on the way to `key`, from the outermost on. A folder's own key is the last.
pub fn folders_of(key: &[u8]) -> impl Iterator<Item = &[u8]> {
    key.iter().enumerate().filter(|(_, byte)| **byte == b'/').map(|(end, _)| &key[..=end])
}

/// The folders whose restrictions apply to a version or a comment with this [`ENDED_IN`](crate::records::ENDED_IN) document.
pub fn origins(ended_in: &str) -> impl Iterator<Item = NodeId> {
    ended_in.split(' ').filter_map(|word| word.trim_start_matches('!').parse().ok().map(NodeId))
}

/// The folders above a live one, from the innermost to the root.
fn ancestors(view: &dyn View, mut node: NodeId) -> Result<Vec<NodeId>, KvError> {
    let mut above = Vec::new();
    while node != NodeId::ROOT
        && above.len() < DEPTH_MAX
        && let Some(place) = nodes::place(view, node)?
    {
        node = place.parent;
        above.push(node);
    }
    Ok(above)
}

/// Which existing restricted folders one reader can open. It saves a query two reads for each folder that it meets.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verdicts {
    /// The number of the bucket's configuration that they hold for. A query ignores them under any other.
    pub number: u64,
    /// Sorted, with those inside a closed one.
    pub closed: Vec<NodeId>,
    /// Sorted. Empty if none is closed.
    pub open: Vec<NodeId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestrictionPage {
    /// The number of the bucket's configuration, which changes with every record.
    pub number: u64,
    /// Each with the folders above it, unless it is deleted.
    pub folders: Vec<(Restriction, Vec<NodeId>)>,
    pub has_more: bool,
}

/// The restrictions of a bucket in the order of their nodes.
///
/// # Errors
/// If the state cannot be read.
pub fn page(view: &dyn View, bucket: BucketId, after: NodeId) -> Result<RestrictionPage, KvError> {
    let (start, mut found) = ([node_key(bucket, after), vec![0]].concat(), Vec::new());
    view.scan(&start, &prefix_end(&nodes_of(bucket)), &mut |_, value| {
        found.push(Restriction::from_bytes(value));
        if found.len() < PAGE { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    let mut folders = Vec::with_capacity(found.len());
    for record in found {
        let record = record?;
        let above = ancestors(view, record.node)?;
        folders.push((record, above));
    }
    let number = query::bucket_config(view, bucket)?.number;
    Ok(RestrictionPage { number, has_more: folders.len() == PAGE, folders })
}
