//! Searches a space by name.

use crate::{Entry, Operation, Space, fail, listing::entry};
use holdfast_gateway_bucket::{ErrorKind, Result};
use holdfast_meta_raft_machine::ask::NamesMatching;
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

/// The cluster version from which every host knows the query.
const SEARCH_SINCE: u32 = 21;

/// Results of one page.
const RESULTS: usize = 100;

/// Bytes of a search text.
const TEXT_MAX: usize = 256;

/// A page ends after this time if it has a result, and after [`EMPTY_PAGE_AFTER`] in any case.
const PAGE_AFTER: Duration = Duration::from_millis(200);
const EMPTY_PAGE_AFTER: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SearchResults {
    /// Each entry with its path.
    pub found: Vec<(Vec<u8>, Entry)>,
    /// The path after which the next page starts; `None` on the last page. A page can be empty.
    pub after: Option<Vec<u8>>,
}

impl Space {
    /// The files and directories whose names contain every word of `text`, ignoring case, accents and
    /// Unicode form. A metadata leader of an earlier release ignores only case.
    ///
    /// # Errors
    /// If the text is empty or too long.
    pub async fn search(&self, text: &str, after: &[u8]) -> Result<SearchResults> {
        let words: Vec<String> = text.split_whitespace().map(str::to_owned).collect();
        if words.is_empty() || text.len() > TEXT_MAX {
            return fail(ErrorKind::Invalid, format!("the search text must be 1 to {TEXT_MAX} bytes long"));
        }
        if self.is_file() {
            return Ok(SearchResults { found: Vec::new(), after: None });
        }
        self.require(Operation::List, None)?;
        self.files.require_cluster_version(SEARCH_SINCE).await?;
        let mut found: Vec<(Vec<u8>, Entry)> = Vec::new();
        let (started, mut after) = (Instant::now(), self.to_key(after));
        loop {
            let (bucket, base, limit) =
                (self.bucket.bucket.id, self.base.clone(), (RESULTS - found.len()) as u32);
            let page =
                self.meta().ask(NamesMatching { bucket, base, after, words: words.clone(), limit }).await?;
            let result = |(key, named)| (self.to_path(key), entry(named, None, &BTreeMap::new()));
            found.extend(page.matches.into_iter().map(result));
            let time_limit = if found.is_empty() { EMPTY_PAGE_AFTER } else { PAGE_AFTER };
            match page.after {
                Some(key) if found.len() < RESULTS && started.elapsed() < time_limit => after = key,
                next => {
                    self.add_totals(found.iter_mut().map(|(_, entry)| entry).collect()).await?;
                    return Ok(SearchResults { found, after: next.map(|key| self.to_path(key)) });
                }
            }
        }
    }
}
