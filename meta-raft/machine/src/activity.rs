//! Recent changes in a directory, read backwards from the bucket's journal.

use crate::{
    query,
    records::{AUTHOR, Acted, Change, JournalLine},
};
use holdfast_core::{
    ids::{BucketId, NodeId},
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

/// An event with what the journal knows of it from cluster version 24 on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DetailedEvent {
    pub event: Event,
    pub node: NodeId,
    /// The raft entry that made the change.
    pub index: u64,
    /// The earlier key, of a move.
    pub from: Option<Vec<u8>>,
    pub action: Option<u64>,
    pub restores: bool,
}

/// Events, newest first, and the record before which the next page continues.
pub type DetailedPage = (Vec<DetailedEvent>, Option<u64>);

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
    let (events, before) = detailed(view, bucket, base, before, limit)?;
    Ok(EventPage { events: events.into_iter().map(|detailed| detailed.event).collect(), before })
}

/// [`recent`] with details.
///
/// # Errors
/// If the state cannot be read.
pub fn detailed<V: View + ?Sized>(
    view: &V,
    bucket: BucketId,
    base: &[u8],
    before: Option<u64>,
    limit: usize,
) -> Result<DetailedPage, KvError> {
    let head = query::usage(view, bucket)?.unwrap_or_default().journal_next;
    let end = before.unwrap_or(head).min(head);
    let start = end.saturating_sub(RECORDS);
    // One more record is read, because a move is a deletion followed by a move.
    let lines = query::lines::<JournalLine>(view, bucket, start, (end - start) as usize + 1)?;
    let has_older = start > 0 && lines.first().is_some_and(|(number, _)| *number == start);
    let (mut events, mut before) = (Vec::new(), has_older.then_some(start));
    let mut moved_next = None;
    for (number, JournalLine { record, dated, acted, .. }) in lines.into_iter().rev() {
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
            before = None;
            break;
        }
        if !record.key.starts_with(base) {
            continue;
        }
        let at_ms = dated.as_ref().map(|dated| dated.at_ms);
        let mut event = Event { number, kind, key: record.key, at_ms, author: None };
        let (action, restores) =
            (acted.as_ref().map(|acted| acted.action), acted.as_ref().is_some_and(|acted| acted.restores));
        if let Some(Acted { author, at_ms, .. }) = acted {
            (event.at_ms, event.author) = (Some(at_ms), Some(author));
        } else if matches!(kind, EventKind::Saved | EventKind::Deleted)
            && let Some((version, mut extra)) = query::version(view, bucket, record.node, record.version)?
            && extra.marker == (kind == EventKind::Deleted)
        {
            event.at_ms = Some(version.modified_ms);
            event.author = extra.documents.remove(AUTHOR);
        }
        let from = dated.and_then(|dated| dated.from);
        events.push(DetailedEvent { event, node: record.node, index: record.index, from, action, restores });
        if events.len() >= limit {
            before = Some(number);
            break;
        }
    }
    Ok((events, before))
}
