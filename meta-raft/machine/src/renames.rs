//! What was renamed, and which directories were made and removed, since a moment. Versions do not tell that: the journal does,
//! as far as it goes back.

use crate::{
    query,
    records::{Change, JournalLine},
};
use holdfast_core::{
    ids::{BucketId, NodeId},
    kv::{KvError, View},
};
use serde::{Deserialize, Serialize};

/// Lines of the journal that are read for one page.
pub const LINES: u64 = 4096;

/// A change of a name that made no version. Paths are as they were then; those of directories end with `/`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rename {
    Moved { node: NodeId, from: Vec<u8>, to: Vec<u8> },
    Made(Vec<u8>),
    Removed(Vec<u8>),
}

/// A part of what was renamed since a moment.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct RenamesPage {
    /// From the newest to the oldest.
    pub renames: Vec<Rename>,
    /// The line before which the next page is; `None` where that is before the moment, or kept no more.
    pub before: Option<u64>,
    /// Older lines are kept no more, and may have been after the moment.
    pub is_cut: bool,
}

/// What was renamed after `since_ms`, in milliseconds since 1970, and `before` a line or the journal's end.
///
/// # Errors
/// Where the state cannot be read.
pub fn renames<V: View + ?Sized>(
    view: &V,
    bucket: BucketId,
    since_ms: u64,
    before: Option<u64>,
) -> Result<RenamesPage, KvError> {
    let head = query::usage(view, bucket)?.unwrap_or_default().journal_next;
    let end = before.unwrap_or(head).min(head);
    let start = end.saturating_sub(LINES);
    let lines = query::lines::<JournalLine>(view, bucket, start, (end - start) as usize)?;
    let is_cut = end > 0 && lines.first().is_none_or(|(number, _)| *number != start);
    let mut page =
        RenamesPage { renames: Vec::new(), before: (start > 0 && !is_cut).then_some(start), is_cut };
    for (number, JournalLine { record, dated, acted, .. }) in lines.into_iter().rev() {
        let Some(dated) = dated.filter(|_| number < end) else { continue };
        if dated.at_ms <= since_ms {
            return Ok(RenamesPage { before: None, is_cut: false, ..page });
        }
        // A restored folder is the one that was there before, so earlier renames in it can still be undone. The cost
        // is that a folder which was in the trash at `since_ms` is emptied by a restore to that time, but not removed.
        if acted.is_some_and(|acted| acted.restores) {
            continue;
        }
        let rename = match dated.from {
            Some(from) => Rename::Moved { node: record.node, from, to: record.key },
            None if record.change == Change::Make => Rename::Made(record.key),
            None => Rename::Removed(record.key),
        };
        page.renames.push(rename);
    }
    Ok(page)
}
