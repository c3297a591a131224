//! The layout of the file log, and lookups in it.
//!
//! The log consists of numbered batches. Indexes name the batches, not each event, so an event costs little more than
//! its key. A lookup of a path reads the batches of its bucket.

use crate::{
    keys::{self, Table},
    records::{FileAction, FileBatch, FileEvent, FileLogState, FileOrigin, Record, StoredFileBatch},
};
use holdfast_core::kv::{KvError, View, prefix_end};
use serde::{Deserialize, Serialize};
use std::ops::ControlFlow;

/// Entries in one page.
pub const PAGE_MAX: u32 = 1000;

/// Batches and events that one query examines, so that it holds up no other.
const BATCHES_EXAMINED: usize = 1000;
const EVENTS_EXAMINED: usize = 20_000;

/// An entry's position is its batch's number times this, plus its index in the batch.
const POSITIONS: u64 = FileBatch::EVENTS_MAX as u64;

/// The parts of [`Table::FileLog`]. A key is the part, a name, a zero byte and, in most parts, a number.
#[derive(Clone, Copy)]
pub(crate) enum Section {
    State = 0,
    Batch = 1,
    /// The three indexes for lookups have inverted numbers, so that a scan finds the newest batch first.
    All = 2,
    ByUser = 3,
    ByBucket = 4,
    /// An account's batches, oldest first.
    ByAccount = 5,
    Account = 6,
    /// Accounts, largest first. The inverted size is followed by the account, which is also the value.
    BySize = 7,
}

impl Section {
    pub(crate) fn prefix(self, name: &str) -> Vec<u8> {
        let mut key = keys::table(Table::FileLog);
        key.push(self as u8);
        key.extend_from_slice(name.as_bytes());
        key.push(0);
        key
    }

    pub(crate) fn key(self, name: &str, number: u64) -> Vec<u8> {
        let mut key = self.prefix(name);
        key.extend_from_slice(&number.to_be_bytes());
        key
    }

    /// Up to `limit` of the numbers under `name`, ascending from `from`.
    pub(crate) fn numbers<V: View + ?Sized>(
        self,
        view: &V,
        name: &str,
        from: u64,
        limit: usize,
    ) -> Result<Vec<u64>, KvError> {
        let mut numbers = Vec::new();
        view.scan(&self.key(name, from), &prefix_end(&self.prefix(name)), &mut |key, _| {
            numbers.extend(key.last_chunk::<8>().map(|number| u64::from_be_bytes(*number)));
            if numbers.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        Ok(numbers)
    }
}

/// Selects entries. All conditions must hold.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct FileLogFilter {
    pub user: Option<String>,
    pub bucket: Option<String>,
    /// A file, or a folder with everything in it. Moves of the folders above it match too.
    pub path: Option<Vec<u8>>,
    /// Inclusive.
    pub since_ms: Option<u64>,
    /// Exclusive.
    pub until_ms: Option<u64>,
}

/// Whether `key` is `path` or lies below it.
fn is_within(key: &[u8], path: &[u8]) -> bool {
    key.strip_prefix(path).is_some_and(|rest| {
        path.is_empty() || path.ends_with(b"/") || rest.is_empty() || rest.starts_with(b"/")
    })
}

impl FileLogFilter {
    fn matches(&self, origin: &FileOrigin, event: &FileEvent) -> bool {
        let moves_folder = event.action == FileAction::Move && event.key.ends_with(b"/");
        let touches = |path: &Vec<u8>| {
            std::iter::once(&event.key)
                .chain(&event.to)
                .any(|key| is_within(key, path) || (moves_folder && path.starts_with(key)))
        };
        self.user.as_ref().is_none_or(|user| *user == origin.user)
            && self.bucket.as_ref().is_none_or(|bucket| *bucket == origin.bucket)
            && self.since_ms.is_none_or(|since| event.time_ms >= since)
            && self.until_ms.is_none_or(|until| event.time_ms < until)
            && self.path.as_ref().is_none_or(touches)
    }
}

/// Entries, the last stored one first. A page can be short or empty although more follow.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct FileLogPage {
    pub entries: Vec<(FileOrigin, FileEvent)>,
    /// The `before` of the next page; `None` at the end of the log.
    pub next: Option<u64>,
}

/// # Errors
/// If the state cannot be read.
pub fn state<V: View + ?Sized>(view: &V) -> Result<FileLogState, KvError> {
    view.get(&Section::State.prefix(""))?
        .map_or_else(|| Ok(FileLogState::default()), |bytes| FileLogState::from_bytes(&bytes))
}

pub(crate) fn batch<V: View + ?Sized>(view: &V, number: u64) -> Result<StoredFileBatch, KvError> {
    let missing = || KvError::Damaged(format!("batch {number} of the file log is missing"));
    StoredFileBatch::from_bytes(&view.get(&Section::Batch.key("", number))?.ok_or_else(missing)?)
}

/// Up to `limit` matching entries whose positions are below `before`.
///
/// # Errors
/// If the state cannot be read.
pub fn page<V: View + ?Sized>(
    view: &V,
    filter: &FileLogFilter,
    before: Option<u64>,
    limit: u32,
) -> Result<FileLogPage, KvError> {
    let (index, name) = match (&filter.user, &filter.bucket) {
        (Some(user), _) => (Section::ByUser, user.as_str()),
        (None, Some(bucket)) => (Section::ByBucket, bucket.as_str()),
        (None, None) => (Section::All, ""),
    };
    let before = before.unwrap_or(u64::MAX);
    let numbers = index.numbers(view, name, !(before / POSITIONS), BATCHES_EXAMINED)?;
    let (mut page, mut examined) = (FileLogPage::default(), 0);
    for number in numbers.iter().map(|inverted| !*inverted) {
        let FileBatch { origin, events } = batch(view, number)?.batch;
        for (at, event) in events.into_iter().enumerate().rev() {
            let position = number * POSITIONS + at as u64;
            if position >= before {
                continue;
            }
            if page.entries.len() >= limit.clamp(1, PAGE_MAX) as usize || examined >= EVENTS_EXAMINED {
                return Ok(page);
            }
            (page.next, examined) = (Some(position), examined + 1);
            if filter.matches(&origin, &event) {
                page.entries.push((origin.clone(), event));
            }
        }
    }
    if numbers.len() < BATCHES_EXAMINED {
        page.next = None;
    }
    Ok(page)
}
