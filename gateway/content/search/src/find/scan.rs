//! Searches the buckets that the index does not serve, by name and in the order of their keys.

use super::{Cursor, Finder, cursor::Position, scope::id_of};
use crate::syntax::Name;
use holdfast_core::ids::BucketId;
use holdfast_gateway_bucket::Result;
use holdfast_gateway_files::SearchRoot;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

/// A page ends after this time of scanning if it has a result, and after [`EMPTY_PAGE_AFTER`] otherwise.
const PAGE_AFTER: Duration = Duration::from_millis(100);
const EMPTY_PAGE_AFTER: Duration = Duration::from_secs(1);

/// A page can end only at a name that the caller may read. If none comes within this time, the rest of the root is skipped.
const GIVE_UP_AFTER: Duration = Duration::from_secs(5);

impl Finder {
    /// Fills the rest of the page from the roots outside the `indexed` buckets.
    pub(super) async fn scan(&mut self, indexed: &BTreeSet<BucketId>, from: Option<Position>) -> Result<()> {
        if self.criteria.is_impossible() {
            return Ok(());
        }
        let (from, mut roots) = (from.unwrap_or_default(), BTreeMap::new());
        for (number, root) in self.scope.roots.iter().enumerate() {
            let can_match = !root.is_file || self.criteria.is_satisfied_by(&Name::new(&root.space_name));
            if can_match && !indexed.contains(&root.bucket.bucket.id) && id_of(root) >= from.root {
                roots.entry(id_of(root)).or_insert(number);
            }
        }
        let (started, mut has_advanced) = (Instant::now(), false);
        for (id, number) in roots {
            if self.scope.space(number).await?.is_none() {
                continue;
            }
            let position =
                if id == from.root { from.clone() } else { Position { root: id, after: Vec::new() } };
            if has_advanced && self.is_late(started) {
                self.continue_at(position);
            } else {
                self.scan_root(number, position, started).await?;
                has_advanced = true;
            }
            if self.next.is_some() {
                break;
            }
        }
        Ok(())
    }

    fn is_late(&self, started: Instant) -> bool {
        started.elapsed() >= if self.results.is_empty() { EMPTY_PAGE_AFTER } else { PAGE_AFTER }
    }

    fn continue_at(&mut self, position: Position) {
        self.next = Some(Cursor {
            shown: self.shown + self.results.len(),
            scan: Some(position),
            exact_results: None,
        });
    }

    /// Scans one root from `position`, until its end or the end of the page.
    async fn scan_root(&mut self, number: usize, mut position: Position, started: Instant) -> Result<()> {
        let root: SearchRoot = self.scope.roots[number].clone();
        let Some(space) = self.scope.space(number).await?.cloned() else { return Ok(()) };
        let words: Vec<String> =
            self.criteria.parsed.words.iter().flat_map(|word| word.literals()).map(str::to_owned).collect();
        // The root's own key has no path. A zero byte sorts after it and before all names below it.
        let path_of = |key: &[u8]| match key.strip_prefix(root.key.as_slice()) {
            Some([]) | None => vec![0],
            Some(path) => path.to_vec(),
        };
        let mut after = [root.key.as_slice(), position.after.as_slice()].concat();
        loop {
            let (candidates, stop) = space.scan_names(&root, words.clone(), after).await?;
            for candidate in candidates {
                let name = Name::new(&String::from_utf8_lossy(&candidate.entry.name));
                if !self.criteria.is_satisfied_by(&name) || !self.criteria.passes_filters(&candidate) {
                    continue;
                }
                // Roots can overlap. A result belongs to the scan of the one under which it is shown.
                let found = self.scope.authorize(&candidate).await?;
                let Some((_, result)) =
                    found.filter(|(shown_in, _)| id_of(&self.scope.roots[*shown_in]) == position.root)
                else {
                    continue;
                };
                if self.results.len() >= self.limit {
                    self.continue_at(position);
                    return Ok(());
                }
                self.results.push(result);
                position.after = path_of(&candidate.key);
            }
            let Some(stop) = stop else { return Ok(()) };
            if self.is_late(started) && space.may_read_key(&stop).await {
                position.after = path_of(&stop);
                self.continue_at(position);
                return Ok(());
            }
            if started.elapsed() >= GIVE_UP_AFTER {
                self.incomplete = true;
                return Ok(());
            }
            after = stop;
        }
    }
}
