//! Moves between buckets. The two can be in different partitions, so a gateway copies each file and then deletes it.
//!
//! The copy's [`Arrival`] and the original's [`Forward`] let it resume or undo that.
//! See docs/adr/0029-moves-between-spaces.md.

use crate::{
    keys::{self, Table},
    nodes, query,
    records::{Arrival, Forward, Record},
};
use holdfast_core::{
    ids::{BucketId, NodeId, VersionId},
    kv::{KvError, View, prefix_end},
};
use std::ops::ControlFlow;

/// Earlier versions that a moved file can have. An undo removes them in one command.
pub const EARLIER_MAX: usize = 10_000;

pub(crate) fn arrival_key(node: NodeId, version: VersionId) -> Vec<u8> {
    [&keys::table(Table::Move)[..], b"a", &node.0.to_be_bytes(), &version.0.to_be_bytes()].concat()
}

pub(crate) fn forward_key(node: NodeId) -> Vec<u8> {
    [&keys::table(Table::Move)[..], b"f", &node.0.to_be_bytes()].concat()
}

/// Where a version came from, and how many milliseconds ago.
///
/// # Errors
/// If the state cannot be read.
pub fn arrival(
    view: &dyn View,
    (node, version): (NodeId, VersionId),
) -> Result<Option<(Arrival, u64)>, KvError> {
    let Some(bytes) = view.get(&arrival_key(node, version))? else { return Ok(None) };
    let arrival = Arrival::from_bytes(&bytes)?;
    let age_ms = query::header(view)?.unwrap_or_default().clock_ms.saturating_sub(arrival.clock_ms);
    Ok(Some((arrival, age_ms)))
}

/// For each node that was moved: its id, where it went, and whether it still or again exists itself.
///
/// # Errors
/// If the state cannot be read.
pub fn forwards(view: &dyn View, wanted: &[NodeId]) -> Result<Vec<(NodeId, Forward, bool)>, KvError> {
    let mut found = Vec::new();
    for node in wanted.iter().copied() {
        if let Some(bytes) = view.get(&forward_key(node))? {
            found.push((node, Forward::from_bytes(&bytes)?, nodes::place(view, node)?.is_some()));
        }
    }
    Ok(found)
}

/// The versions before `version`, newest first, and at most one more than [`EARLIER_MAX`]. They end at a delete marker,
/// because those below it are of a deleted file that had the same name.
///
/// # Errors
/// If the state cannot be read.
pub fn earlier_versions(
    view: &dyn View,
    bucket: BucketId,
    (node, version): (NodeId, VersionId),
) -> Result<Vec<VersionId>, KvError> {
    let (start, mut ids) = ([&keys::version(bucket, node, version)[..], &[0]].concat(), Vec::new());
    view.scan(&start, &prefix_end(&keys::versions_of(bucket, node)), &mut |key, _| {
        ids.extend(keys::parse_version(key).map(|(_, id)| id));
        if ids.len() > EARLIER_MAX { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })?;
    for (count, id) in ids.iter().enumerate() {
        if query::extra(view, bucket, node, *id)?.marker {
            return Ok(ids[..count].to_vec());
        }
    }
    Ok(ids)
}
