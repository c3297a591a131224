//! In which directories versions stopped being their file: whom one of those is shared with may see them, and nobody to whom the
//! file is moved later. See docs/adr/0014.

use super::{Step, Tx, tree::Walk};
use crate::{cluster_version, keys, query, records::ENDED_IN};
use holdfast_core::{
    ids::{BucketId, NodeId, VersionId},
    kv::View,
};
use std::collections::{BTreeMap, BTreeSet};

/// What one command has moved so far, each with the directories that it was in before.
///
/// A device that was offline does not know whether a file was edited before it was moved, or after. So what ends in the command
/// that moves it ends in the directories that it was in both times.
#[derive(Default)]
pub(super) struct Moved {
    common: BTreeMap<NodeId, Vec<NodeId>>,
    /// All directories that it has been in.
    visited: BTreeMap<NodeId, BTreeSet<NodeId>>,
}

impl Moved {
    /// Takes note of a node that is about to leave the directory at the end of a walk.
    pub fn note(&mut self, node: NodeId, from: &Walk) {
        let before = self.all_along(node, from);
        self.common.insert(node, before);
        self.visited.insert(node, self.at_any_time(node, from));
    }

    /// The directories that a node has been in at some time since the command began.
    fn at_any_time(&self, node: NodeId, walk: &Walk) -> BTreeSet<NodeId> {
        let earlier = walk.nodes().chain([node]).filter_map(|moved| self.visited.get(&moved)).flatten();
        earlier.copied().chain(walk.nodes()).collect()
    }

    /// Those of the directories on the way to a node that it has been in since the command began.
    fn all_along(&self, node: NodeId, walk: &Walk) -> Vec<NodeId> {
        let mut directories = Vec::new();
        for next in walk.nodes().chain([node]) {
            if let Some(before) = self.common.get(&next) {
                directories.retain(|directory| before.contains(directory));
            }
            directories.push(next);
        }
        directories.pop();
        directories
    }
}

impl<V: View + ?Sized> Tx<'_, V> {
    /// Has a version say that it ends where a walk does.
    pub(super) fn end_version(
        &mut self,
        bucket: BucketId,
        (node, id): (NodeId, VersionId),
        live: &Walk,
    ) -> Step<()> {
        if self.header.cluster_version < cluster_version::SHARE_HISTORY_VISIBILITY || self.cause.keeps_end {
            return Ok(());
        }
        let common = self.moved.all_along(node, live);
        let mut numbers: Vec<String> = common.iter().map(|node| node.0.to_string()).collect();
        if self.header.cluster_version >= cluster_version::RESTRICTED_FOLDERS {
            let others =
                self.moved.at_any_time(node, live).into_iter().filter(|other| !common.contains(other));
            numbers.extend(others.map(|other| format!("!{}", other.0)));
        }
        let (numbers, mut extra) = (numbers.join(" "), query::extra(&self.kv, bucket, node, id)?);
        if extra.documents.get(ENDED_IN).map_or("", String::as_str) != numbers {
            extra.documents.insert(ENDED_IN.to_owned(), numbers);
            self.write(keys::extra(bucket, node, id), &extra);
        }
        Ok(())
    }
}
