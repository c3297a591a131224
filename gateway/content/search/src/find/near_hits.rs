//! The near matches, which follow all exact ones: those of the index, and those of the scan.

use super::{Criteria, Cursor, Finder, RESULTS_MAX, indexed::Visible};
use crate::syntax::{Form, Parsed, Word, near};
use holdfast_core::ids::{BucketId, NodeId};
use holdfast_gateway_bucket::Result;
use holdfast_gateway_index::{Engine, Query};
use std::collections::BTreeSet;

/// Folders whose name can stand in for one word, and the most words for which they are looked up.
const FOLDERS_MAX: usize = 200;
const PATH_WORDS_MAX: usize = 6;

fn nodes(hits: &[Visible]) -> BTreeSet<NodeId> {
    hits.iter().map(|hit| hit.result.entry.node).collect()
}

impl Finder {
    /// Fills an empty page. `exact_results` is their number, if they ended on an earlier page.
    pub(super) async fn search_near(
        &mut self,
        buckets: &BTreeSet<BucketId>,
        exact_results: Option<usize>,
    ) -> Result<()> {
        let Some(engine) = self.search.engine().cloned() else { return Ok(()) };
        if buckets.is_empty() || self.criteria.is_impossible() {
            return Ok(());
        }
        if !self.criteria.parsed.words.iter().flat_map(Word::forms).any(|word| word.form == Form::Plain) {
            return Ok(());
        }
        // They take passes over the engine's dictionary, for which the exact results do not wait.
        if !self.results.is_empty() {
            let shown = self.shown + self.results.len();
            self.next = Some(Cursor { shown, scan: None, exact_results: Some(shown) });
            return Ok(());
        }
        let (scope, exact) = (self.indexed_scope(buckets), self.criteria.clone());
        let (shown, end) = (self.shown, self.shown + self.limit);
        let before = exact_results.unwrap_or(shown);
        let Some(wide) = self.widened(&*engine, &scope).await? else {
            self.incomplete = true;
            return Ok(());
        };
        // Files that have all words in some form come before those that lack one.
        let mut steps = Vec::from_iter((wide.parsed != exact.parsed).then(|| wide.clone()));
        if let Some(words) = near::relax(&exact.parsed.words, &wide.parsed.words) {
            steps.push(Criteria { parsed: Parsed { words, ..wide.parsed.clone() }, ..wide.clone() });
        }
        if steps.is_empty() {
            return Ok(());
        }
        // Not excluded in the engine: a file's absence would tell that a content matches which the caller may not read.
        let seen = match before {
            0 => Some(Vec::new()),
            _ => self.visible_hits(&*engine, &exact, &scope, RESULTS_MAX, BTreeSet::new()).await?,
        };
        let Some(mut seen) = seen.as_deref().map(nodes) else {
            self.incomplete = true;
            return Ok(());
        };
        let (mut found, wanted) = (Vec::new(), end - before + 1);
        for criteria in &steps {
            let missing = wanted - found.len();
            let Some(more) = self.visible_hits(&*engine, criteria, &scope, missing, seen.clone()).await?
            else {
                self.incomplete = true;
                break;
            };
            seen.extend(nodes(&more));
            found.extend(more);
            if found.len() >= wanted {
                break;
            }
        }
        self.next = (found.len() > end - before).then_some(Cursor {
            shown: end,
            scan: None,
            exact_results: Some(before),
        });
        let mut page: Vec<Visible> = found.into_iter().take(end - before).skip(shown - before).collect();
        let words = wide.content_words();
        let with_text = page.iter_mut().filter(|hit| hit.text.is_some() && !words.is_empty());
        self.add_passages(&*engine, with_text.collect(), &words).await;
        self.results.extend(page.into_iter().map(|hit| crate::SearchResult { is_near: true, ..hit.result }));
        Ok(())
    }

    /// The criteria with each word's near forms, and with the folders that the caller can see and that have it in their name.
    /// `None` if the engine fails, so that a slow one is not asked again for each word.
    async fn widened(&mut self, engine: &dyn Engine, scope: &Query) -> Result<Option<Criteria>> {
        let mut wide = self.criteria.clone();
        let words = std::mem::take(&mut wide.parsed.words);
        wide.parsed.words = near::widen(&words);
        // With one word, the folder itself is the result.
        if (2..=PATH_WORDS_MAX).contains(&words.len()) {
            let pairs = words.iter().zip(&mut wide.parsed.words);
            for (word, wide) in pairs.filter(|(word, _)| word.form == Form::Plain && word.in_content) {
                let folders = self
                    .visible_hits(engine, &Criteria::of_folders(word), scope, FOLDERS_MAX, BTreeSet::new())
                    .await?;
                let Some(folders) = folders else { return Ok(None) };
                wide.folders = folders.iter().take(FOLDERS_MAX).map(|hit| hit.result.entry.node).collect();
            }
        }
        Ok(Some(wide))
    }
}
