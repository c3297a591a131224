//! The activity feed of a space.

use crate::{Author, Space};
use holdfast_gateway_bucket::Result;
pub use holdfast_meta_raft_machine::activity::EventKind;
use holdfast_meta_raft_machine::ask::RecentEvents;

/// Events of one page.
const EVENTS: usize = 100;

/// Queries for one page. In a shared directory, most of the journal can be about other directories.
const QUERIES: usize = 20;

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
    /// If the metadata service does not answer.
    pub async fn activity(&self, mut before: Option<u64>) -> Result<ActivityPage> {
        let mut events = Vec::new();
        if self.is_file() {
            return Ok(ActivityPage { events, before: None });
        }
        for _ in 0..QUERIES {
            let (bucket, base, limit) =
                (self.bucket.bucket.id, self.base.clone(), (EVENTS - events.len()) as u32);
            let page = self.meta().ask(RecentEvents { bucket, base, before, limit }).await?;
            events.extend(page.events.into_iter().map(|event| Activity {
                number: event.number,
                kind: event.kind,
                path: self.to_path(event.key),
                at_ms: event.at_ms,
                author: event.author.as_deref().and_then(Author::parse),
            }));
            before = page.before;
            if before.is_none() || events.len() >= EVENTS {
                break;
            }
        }
        Ok(ActivityPage { events, before })
    }
}
