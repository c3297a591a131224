//! Lists a bucket as it was at an earlier time, without changing it.
//!
//! The present entries come first, and then the nodes that the undo log has changed since that time. A node that changes
//! between two pages is therefore listed twice, and never missed.

use super::{Log, path_of, scan};
use crate::{
    keys::{self, Tree},
    nodes,
    records::{DirEntry, NodeImage},
};
use holdfast_core::{
    ids::{BucketId, NodeId, VersionId},
    kv::{KvError, View, prefix_end},
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Entries or records that one page reads.
const PAGE: usize = 1000;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    pub at_ms: u64,
    pub now_ms: u64,
    /// A folder, or a file, which is then the only item.
    pub node: NodeId,
    /// Includes the content of subfolders.
    pub is_deep: bool,
    /// `None` for the first page.
    pub cursor: Option<Cursor>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cursor {
    /// The first record after the chosen time.
    from: u64,
    next: Next,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
enum Next {
    Entry(Vec<u8>),
    Record(u64),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Item {
    pub node: NodeId,
    /// A folder's ends with a slash.
    pub key: Vec<u8>,
    /// `None` for a folder, and for a file whose content is no longer kept.
    pub version: Option<VersionId>,
    pub bytes: u64,
    pub modified_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page {
    /// The key of the requested node; `None` if it did not exist.
    pub root: Option<Vec<u8>>,
    pub items: Vec<Item>,
    pub next: Option<Cursor>,
}

/// `None` if the undo log does not reach back to the time.
///
/// # Errors
/// If the state cannot be read.
pub fn page(view: &dyn View, bucket: BucketId, request: &Request) -> Result<Option<Page>, KvError> {
    let log = Log { view, bucket };
    let (Some(state), now) = (log.active()?, log.now(request.now_ms)?) else { return Ok(None) };
    if request.at_ms < state.time_of(state.since, now) || !nodes::is_complete(view)? {
        return Ok(None);
    }
    let entries =
        if request.is_deep { keys::dirs_of(bucket) } else { keys::dir(Tree::Live, bucket, request.node) };
    let Cursor { from, next } = match request.cursor.clone() {
        Some(cursor) => cursor,
        None => Cursor {
            from: log.position_after(&state, request.at_ms, now)?,
            next: Next::Entry(entries.clone()),
        },
    };
    let mut page = Page { root: log.path_at(request.node, from)?, items: Vec::new(), next: None };
    let Some(root) = &page.root else { return Ok(Some(page)) };
    let (mut nodes, is_file) = (Vec::new(), !root.is_empty() && !root.ends_with(b"/"));
    let next = match next {
        _ if is_file => {
            nodes.push(request.node);
            None
        }
        Next::Entry(start) => {
            let found =
                scan::<DirEntry>(view, &start.max(entries.clone())[..]..&prefix_end(&entries)[..], PAGE)?;
            nodes.extend(found.iter().map(|(_, entry)| entry.node()));
            Some(
                found
                    .get(PAGE - 1)
                    .map_or(Next::Record(from), |(key, _)| Next::Entry([key.as_slice(), &[0]].concat())),
            )
        }
        Next::Record(start) => {
            let found = log.records(start..state.next, PAGE)?;
            nodes.extend(found.iter().map(|(_, record)| record.node));
            nodes.sort_unstable();
            nodes.dedup();
            found.get(PAGE - 1).map(|(position, _)| Next::Record(position + 1))
        }
    };
    let mut folders = BTreeMap::new();
    for node in nodes {
        let Some(NodeImage { location, file }) = log.image_at(node, from)? else { continue };
        if !(is_file || request.is_deep || location.parent == request.node) {
            continue;
        }
        let above = path_of(location.parent, |folder| {
            if let Some(known) = folders.get(&folder) {
                return Ok(Option::clone(known));
            }
            let location = log.image_at(folder, from)?.map(|image| image.location);
            Ok(folders.entry(folder).or_insert(location).clone())
        })?;
        let key = above.map(|above| [above, location.name].concat());
        let Some(key) = key.filter(|key| is_file || (key.starts_with(root) && key != root)) else { continue };
        let kept =
            file.map(|file| log.content(node, file.version)).transpose()?.flatten().map(|kept| kept.version);
        let (bytes, modified_ms) = kept.as_ref().map_or((0, 0), |kept| (kept.bytes, kept.modified_ms));
        page.items.push(Item { node, key, version: kept.map(|kept| kept.id), bytes, modified_ms });
    }
    Ok(Some(Page { next: next.map(|next| Cursor { from, next }), ..page }))
}
