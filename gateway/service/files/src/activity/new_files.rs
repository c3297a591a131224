//! Counts the files that others have added to a folder since a point in its history.

use crate::{Author, EventKind, Operation, Space};
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::Result;
use holdfast_meta_raft_machine::ask::{HeaderNow, UsageOf};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Queries for one count. Older changes are left out.
const QUERIES: usize = 32;

/// Begins the device in the author of a file that came through an upload link.
pub const UPLOAD_LINK_DEVICE: &str = "Upload link";

/// A point in a space's history: the next journal record, and the id of the next new file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryPoint {
    journal: u64,
    node: u64,
}

impl HistoryPoint {
    /// Whether so much has changed since `earlier` that reading it again costs more than storing this point.
    pub fn is_far_from(self, earlier: Self) -> bool {
        self.journal.abs_diff(earlier.journal) > 100
    }
}

impl Space {
    /// # Errors
    /// If the metadata service does not answer.
    #[boxed]
    pub async fn history_point(&self) -> Result<HistoryPoint> {
        // In this order, a file that is created in between is not missed.
        let node = self.meta().ask(HeaderNow {}).await?.map_or(0, |header| header.next_node);
        let usage = self.meta().ask(UsageOf { bucket: self.bucket.bucket.id }).await?;
        Ok(HistoryPoint { journal: usage.unwrap_or_default().journal_next, node })
    }

    /// The files that were created in the folder at `path`, at any depth, or moved into it. Those that the caller has added, or
    /// that are deleted again, do not count.
    ///
    /// # Errors
    /// If the caller may not see the space's activity.
    #[boxed]
    pub async fn new_files(&self, path: &[u8], from: HistoryPoint, to: HistoryPoint) -> Result<u64> {
        self.require(Operation::ListHistory, None)?;
        let base = if path.is_empty() { self.base.clone() } else { self.to_key(&[path, b"/"].concat()) };
        let (mut added, mut gone, mut before) = (BTreeSet::new(), BTreeSet::new(), Some(to.journal));
        for _ in 0..QUERIES {
            if before.is_none_or(|before| before <= from.journal) {
                break;
            }
            let (page, next) = self.events(base.clone(), before).await?;
            before = next;
            // Newest first, so the oldest event of a file decides who has added it.
            for change in page.into_iter().filter(|change| change.event.number >= from.journal) {
                let is_new = match change.event.kind {
                    EventKind::Saved => change.node.0 >= from.node,
                    EventKind::Moved => change.from.is_none_or(|from| !from.starts_with(&base)),
                    EventKind::Deleted => {
                        gone.insert(change.node);
                        false
                    }
                    EventKind::DirectoryCreated | EventKind::DirectoryRemoved => false,
                };
                let author = change.event.author.as_deref().and_then(Author::parse);
                let is_own = author.is_some_and(|author| {
                    author.user == self.caller.user && !author.device.starts_with(UPLOAD_LINK_DEVICE)
                });
                if is_new && is_own {
                    added.remove(&change.node);
                } else if is_new && change.event.key.starts_with(&base) {
                    added.insert(change.node);
                }
            }
        }
        Ok(added.difference(&gone).count() as u64)
    }
}
