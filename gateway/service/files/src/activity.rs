//! The activity feed of a space.

pub(crate) mod action;
pub(crate) mod activity_rows;
pub(crate) mod file_events;
pub(crate) mod file_log;
pub(crate) mod new_files;

use crate::{Author, Operation, Space, activity::activity_rows::rows};
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::Result;
pub use holdfast_meta_raft_machine::activity::EventKind;
use holdfast_meta_raft_machine::ask::RecentEvents;

/// The cluster version from which every host knows the query.
pub(crate) const ACTIVITY_SINCE: u32 = 21;

/// Events of one page.
const EVENTS: usize = 100;

/// Queries for one page. In a shared directory, most of the journal can be about other directories.
const QUERIES: usize = 20;

/// Events of one query while those of earlier pages are skipped.
const SKIPPED_EVENTS: usize = 1000;

/// Journal records above a page that are read again, so that a folder's row on an earlier page still covers its files.
const OVERLAP: u64 = 8192;

/// Queries for one page of grouped events. An action with more records than they read can take several rows.
const GROUPED_QUERIES: usize = 32;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Activity {
    /// The position in the journal.
    pub number: u64,
    pub kind: EventKind,
    /// The path at that time.
    pub path: Vec<u8>,
    pub at_ms: Option<u64>,
    /// Before cluster version 24, it is known only for saved files.
    pub author: Option<Author>,
    /// The file or folder. Unknown before cluster version 24.
    pub node: Option<NodeId>,
    /// The earlier path of a move, if that is in the space.
    pub from: Option<Vec<u8>>,
    /// The file or folder came back from the trash.
    pub restored: bool,
    /// The files that a folder's row stands for.
    pub files: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ActivityPage {
    pub events: Vec<Activity>,
    /// Where the next page starts; `None` on the last page. A page can be empty.
    pub before: Option<u64>,
}

impl Space {
    /// Recent changes, newest first. One action on a folder is one row.
    ///
    /// # Errors
    /// If a policy denies listing versions.
    pub async fn activity(&self, before: Option<u64>) -> Result<ActivityPage> {
        if !self.has_restorable_deletes() || self.is_file() {
            return self.ungrouped_activity(before).await;
        }
        self.require(Operation::ListHistory, None)?;
        let end = before.unwrap_or(u64::MAX);
        // A directory's feed is always read from the newest event on, for the reason given below.
        let mut position =
            before.filter(|_| self.base.is_empty()).map(|before| before.saturating_add(OVERLAP));
        let (mut events, mut found) = (Vec::new(), Vec::new());
        for _ in 0..GROUPED_QUERIES {
            let (page, next) = self.events(self.base.clone(), position).await?;
            events.extend(page);
            position = next;
            found = rows(&events);
            found.retain(|row| row.of.event.number < end);
            // The oldest action may go on in records that are not read yet.
            let open = events.last().and_then(|last| last.action);
            let is_open = open.is_some() && found.iter().take(EVENTS).any(|row| row.of.action == open);
            if position.is_none() || found.len() > EVENTS && !is_open {
                break;
            }
        }
        if found.len() > EVENTS {
            found.truncate(EVENTS);
            position = found.last().map(|row| row.of.event.number);
        }
        let events = found.into_iter().map(|row| Activity {
            number: row.of.event.number,
            kind: row.of.event.kind,
            path: self.to_path(row.of.event.key),
            at_ms: row.of.event.at_ms,
            author: row.of.event.author.as_deref().and_then(|author| self.author(author)),
            node: Some(row.of.node),
            from: row.of.from.filter(|from| from.starts_with(&self.base)).map(|from| self.to_path(from)),
            restored: row.of.restores,
            files: row.files,
        });
        Ok(ActivityPage { events: events.collect(), before: position.filter(|position| *position < end) })
    }

    /// One row for each change, as hosts before cluster version 24 can answer.
    pub(crate) async fn ungrouped_activity(&self, before: Option<u64>) -> Result<ActivityPage> {
        let mut events = Vec::new();
        if self.is_file() {
            return Ok(ActivityPage { events, before: None });
        }
        self.require(Operation::ListHistory, None)?;
        self.files.require_cluster_version(ACTIVITY_SINCE).await?;
        // A directory's feed ends where it got its name, and older events can be about a private directory. So that no
        // `before` leads past that point, every page of it is read from the newest event on.
        let end = before.unwrap_or(u64::MAX);
        let mut position = before.filter(|_| self.base.is_empty());
        for _ in 0..QUERIES {
            let is_skipping = position.unwrap_or(u64::MAX) > end;
            let limit = if is_skipping { SKIPPED_EVENTS } else { EVENTS - events.len() } as u32;
            let (bucket, base) = (self.bucket.bucket.id, self.base.clone());
            let page = self.meta().ask(RecentEvents { bucket, base, before: position, limit }).await?;
            events.extend(page.events.into_iter().filter(|event| event.number < end).map(|event| Activity {
                number: event.number,
                kind: event.kind,
                path: self.to_path(event.key),
                at_ms: event.at_ms,
                author: event.author.as_deref().and_then(|author| self.author(author)),
                node: None,
                from: None,
                restored: false,
                files: 0,
            }));
            position = page.before;
            if position.is_none() || events.len() >= EVENTS {
                break;
            }
        }
        Ok(ActivityPage { events, before: position.filter(|position| *position < end) })
    }
}
