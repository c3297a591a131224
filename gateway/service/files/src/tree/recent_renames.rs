//! Searches the journal's recent renames.

use crate::Space;
use holdfast_gateway_bucket::Result;
use holdfast_meta_raft_machine::{ask::RenamesSince, renames::Rename};

/// Pages of the journal that one search reads: 131,072 records.
const JOURNAL_PAGES_MAX: usize = 32;

impl Space {
    /// Passes the bucket's recent renames to `is_found`, newest first, until it returns true. Returns whether it did.
    pub(crate) async fn search_renames(
        &self,
        mut is_found: impl FnMut(Rename) -> bool + Send,
    ) -> Result<bool> {
        let mut before = None;
        for _ in 0..JOURNAL_PAGES_MAX {
            let page =
                self.meta().ask(RenamesSince { bucket: self.bucket.bucket.id, since_ms: 0, before }).await?;
            before = page.before;
            if page.renames.into_iter().any(&mut is_found) {
                return Ok(true);
            }
            if before.is_none() {
                break;
            }
        }
        Ok(false)
    }
}
