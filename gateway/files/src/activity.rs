//! The activity feed of a space.

use crate::{Author, Operation, Space};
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

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Activity {
    /// The position in the journal.
    pub number: u64,
    pub kind: EventKind,
    /// The path at that time.
    pub path: Vec<u8>,
    pub at_ms: Option<u64>,
    /// Known for saved files.
    pub author: Option<Author>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ActivityPage {
    pub events: Vec<Activity>,
    /// Where the next page starts; `None` on the last page. A page can be empty.
    pub before: Option<u64>,
}

impl Space {
    /// Recent changes, newest first.
    ///
    /// # Errors
    /// If a policy denies listing versions.
    pub async fn activity(&self, before: Option<u64>) -> Result<ActivityPage> {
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
                author: event.author.as_deref().and_then(Author::parse),
            }));
            position = page.before;
            if position.is_none() || events.len() >= EVENTS {
                break;
            }
        }
        Ok(ActivityPage { events, before: position.filter(|position| *position < end) })
    }
}
