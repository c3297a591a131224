//! The current state of files and folders by id, for the search index and for authorizing its results.

use crate::{
    names::{self, Named},
    nodes::{self, DEPTH_MAX, Place},
    query,
    records::Extra,
};
use holdfast_core::{
    ids::{BucketId, NodeId},
    kv::{KvError, View},
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Nodes that one query answers for.
pub const NODES_MAX: usize = 256;

/// An answer ends after this many segments were read to name the files' contents.
const SEGMENTS_MAX: usize = 4096;

/// A file or folder that exists.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeState {
    pub bucket: BucketId,
    /// A folder's key ends with a slash.
    pub key: Vec<u8>,
    /// The folders above it, outermost first, without the bucket's root.
    pub ancestors: Vec<NodeId>,
    pub named: Named,
    /// Of a file's current version. Empty for a folder.
    pub extra: Extra,
}

/// The states of `wanted` in order, with `None` for a node that is deleted or not in the node index yet. The answer can
/// end early, but covers at least one node: ask again for the rest.
///
/// # Errors
/// If the state cannot be read.
pub fn states(view: &(impl View + ?Sized), wanted: &[NodeId]) -> Result<Vec<Option<NodeState>>, KvError> {
    let (mut found, mut folders, mut segments) = (Vec::new(), BTreeMap::new(), 0);
    for node in wanted.iter().take(NODES_MAX) {
        found.push(state(view, *node, &mut folders, &mut segments)?);
        if segments > SEGMENTS_MAX {
            break;
        }
    }
    Ok(found)
}

/// `folders` remembers the places of ancestors, which the nodes of one query mostly share.
fn state(
    view: &(impl View + ?Sized),
    node: NodeId,
    folders: &mut BTreeMap<NodeId, Option<Place>>,
    segments: &mut usize,
) -> Result<Option<NodeState>, KvError> {
    let Some(place) = nodes::place(view, node)? else { return Ok(None) };
    let Some(entry) = place.entry(view)?.filter(|entry| entry.node() == node) else { return Ok(None) };
    let (mut names, mut ancestors, mut at) = (vec![place.name.clone()], Vec::new(), place.parent);
    while at != NodeId::ROOT {
        let above = match folders.get(&at) {
            Some(known) => known.clone(),
            None => nodes::place(view, at)?,
        };
        folders.entry(at).or_insert_with(|| above.clone());
        let Some(above) = above.filter(|_| ancestors.len() < DEPTH_MAX) else { return Ok(None) };
        ancestors.push(at);
        names.push(above.name);
        at = above.parent;
    }
    names.reverse();
    ancestors.reverse();
    let named = names::show(view, place.bucket, place.parent, &place.name, &entry, segments)?;
    let extra = match &named.file {
        Some(file) => query::extra(view, place.bucket, node, file.version)?,
        None => Extra::default(),
    };
    Ok(Some(NodeState { bucket: place.bucket, key: names.concat(), ancestors, named, extra }))
}
