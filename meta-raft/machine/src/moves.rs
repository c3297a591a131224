//! Moves between buckets. The two can be in different partitions, so a gateway copies each file and then deletes it.
//!
//! The copy's [`Arrival`] and the original's [`Forward`] let it resume or undo that.
//! See docs/adr/0029-moves-between-spaces.md.

use crate::{
    keys::{self, Table},
    nodes, query,
    records::{Arrival, Forward, Record, Version},
};
use holdfast_core::{
    ids::{BucketId, NodeId, VersionId},
    kv::{KvError, View, prefix_end},
};
use std::{collections::BTreeSet, ops::ControlFlow};

/// Earlier versions that a moved file can have. An undo removes them in one command.
pub const EARLIER_MAX: usize = 10_000;

/// The document of a moved version with the time of the move, in milliseconds since 1970.
pub const ARRIVED: &str = "arrived";

/// The document of the delete marker that a move has left. A new file with that name is another file.
pub const MOVED_AWAY: &str = "moved-away";

/// With this text in [`MOVED_AWAY`], the original is renamed in the trash when a new file takes its name.
pub(crate) const GIVES_WAY: &str = "gives way";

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

/// The versions before `version`, newest first, and at most one more than [`EARLIER_MAX`]. Those below a delete marker are
/// of a deleted file that had the same name, and are left out unless one of them was restored.
///
/// # Errors
/// If the state cannot be read.
pub fn earlier_versions(
    view: &dyn View,
    bucket: BucketId,
    (node, version): (NodeId, VersionId),
) -> Result<Vec<VersionId>, KvError> {
    let (start, mut found) = (keys::version(bucket, node, version), Vec::new());
    view.scan(&start, &prefix_end(&keys::versions_of(bucket, node)), &mut |_, value| {
        found.push(Version::from_bytes(value).map(|version| (version.id, version.etag, version.bytes)));
        if found.len() > EARLIER_MAX + 1 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })?;
    let found = found.into_iter().collect::<Result<Vec<_>, _>>()?;
    // The first `count` belong to the file, and have these contents.
    let (mut count, mut contents) = (0, BTreeSet::new());
    for (at, (id, etag, bytes)) in found.iter().enumerate() {
        let is_restored = *bytes > 0 && contents.contains(&etag.to_string());
        if is_restored || (at == count && !query::extra(view, bucket, node, *id)?.marker) {
            contents.extend(found[count..=at].iter().map(|(_, etag, _)| etag.to_string()));
            count = at + 1;
        }
    }
    Ok(found[..count].iter().skip(1).map(|(id, ..)| *id).collect())
}
