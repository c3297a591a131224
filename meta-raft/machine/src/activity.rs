//! Recent changes in a directory, read backwards from the bucket's journal.

use crate::{
    query,
    records::{AUTHOR, Change, JournalLine},
};
use holdfast_core::{
    ids::BucketId,
    kv::{KvError, View},
};
use serde::{Deserialize, Serialize};

/// Journal records that one query reads.
const RECORDS: u64 = 2048;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum EventKind {
    Saved,
    Deleted,
    Moved,
    DirectoryCreated,
    DirectoryRemoved,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// The number of its journal record.
    pub number: u64,
    pub kind: EventKind,
    /// The key at that time; the new one, of a move.
    pub key: Vec<u8>,
    /// Unknown once the version has been pruned.
    pub at_ms: Option<u64>,
    /// The [`AUTHOR`] document of a saved version.
    pub author: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct EventPage {
    /// Newest first.
    pub events: Vec<Event>,
    /// The record before which the next page continues; `None` at the end.
    pub before: Option<u64>,
}

/// Up to `limit` events below the directory `base`, from the records before `before`.
///
/// The events end where the directory got its present key. Older records with that key are about another directory.
///
/// # Errors
/// If the state cannot be read.
pub fn recent<V: View + ?Sized>(
    view: &V,
    bucket: BucketId,
    base: &[u8],
    before: Option<u64>,
    limit: usize,
) -> Result<EventPage, KvError> {
    let head = query::usage(view, bucket)?.unwrap_or_default().journal_next;
    let end = before.unwrap_or(head).min(head);
    let start = end.saturating_sub(RECORDS);
    // One more record is read, because a move is a deletion followed by a move.
    let lines = query::lines::<JournalLine>(view, bucket, start, (end - start) as usize + 1)?;
    let has_older = start > 0 && lines.first().is_some_and(|(number, _)| *number == start);
    let mut page = EventPage { events: Vec::new(), before: has_older.then_some(start) };
    let mut moved_next = None;
    for (number, JournalLine { record, dated, .. }) in lines.into_iter().rev() {
        let moved = (record.change == Change::Move).then_some(record.node);
        let is_move_source = std::mem::replace(&mut moved_next, moved) == Some(record.node);
        let is_directory = record.key.ends_with(b"/");
        let kind = match record.change {
            _ if number >= end => continue,
            Change::Put if !is_directory => EventKind::Saved,
            Change::Delete | Change::Expire if !is_directory && !is_move_source => EventKind::Deleted,
            Change::Move => EventKind::Moved,
            Change::Make => EventKind::DirectoryCreated,
            Change::Vanish => EventKind::DirectoryRemoved,
            Change::Put | Change::Delete | Change::Expire | Change::Describe | Change::TouchDirectory => {
                continue;
            }
            Change::Remove | Change::Prune | Change::Tag | Change::Untag | Change::Grant => continue,
            Change::Transition | Change::Uncopied | Change::Leave | Change::GiveWay => continue,
        };
        if is_directory && base.starts_with(&record.key) {
            page.before = None;
            break;
        }
        if !record.key.starts_with(base) {
            continue;
        }
        let mut event =
            Event { number, kind, key: record.key, at_ms: dated.map(|dated| dated.at_ms), author: None };
        if matches!(kind, EventKind::Saved | EventKind::Deleted)
            && let Some((version, mut extra)) = query::version(view, bucket, record.node, record.version)?
            && extra.marker == (kind == EventKind::Deleted)
        {
            event.at_ms = Some(version.modified_ms);
            event.author = extra.documents.remove(AUTHOR);
        }
        page.events.push(event);
        if page.events.len() >= limit {
            page.before = Some(number);
            break;
        }
    }
    Ok(page)
}
