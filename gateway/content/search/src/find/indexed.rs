//! The results that the index proposes. Each is checked against the current state before it counts.

use super::{Criteria, Cursor, Finder, engine_query};
use crate::{
    SearchResult, SortOrder, mode, node_states, passage,
    record::{Record, content_key, keyword},
    syntax::{Name, Word},
};
use holdfast_core::ids::{BucketId, NodeId};
use holdfast_gateway_bucket::Result;
use holdfast_gateway_files::Candidate;
use holdfast_gateway_index::{Engine, NumberField, Order, Query, WINDOW_MAX};
use holdfast_meta_raft_machine::node_state::{NODES_MAX, NodeState};
use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

/// Hits that one page checks in vain before it gives up.
const REJECTED_MAX: usize = 2000;

/// The limits on hits vary at random by up to this many. A caller could fill an exact limit with their own files, and
/// learn from one search whether a file that they may not read matches.
const LIMIT_JITTER: usize = 2000;

/// Hits beyond the page that the first query asks for, so that a few rejected ones need no second query.
const SPARE_HITS: usize = 10;

/// Texts that are in memory at once. Each has up to 2 MiB.
const TEXTS_AT_ONCE: usize = 8;

/// After this time, the passages of a page no longer look for other spellings far into a text.
const PASSAGE_TIME: Duration = Duration::from_millis(100);

/// A hit that the caller may see.
pub struct Visible {
    pub result: SearchResult,
    /// The key of the indexed text, if that is current and the caller may read it.
    pub text: Option<String>,
}

impl Visible {
    fn has_text_of(&self, record: &Record) -> bool {
        record.node == self.result.entry.node
            && self.text.is_some()
            && record.content_key() == self.text.as_deref()
    }
}

impl Finder {
    /// Fills the page from the index of `buckets`. Returns false, with no results, if the engine fails.
    pub(super) async fn search_index(&mut self, buckets: &BTreeSet<BucketId>) -> Result<bool> {
        let Some(engine) = self.search.engine().cloned() else { return Ok(false) };
        if buckets.is_empty() || self.criteria.is_impossible() {
            return Ok(true);
        }
        let scope = self.indexed_scope(buckets);
        let mut filters = engine_query::filters(&self.criteria, scope.clone());
        let words = self.criteria.content_words();
        if !words.is_empty() {
            // Counted first, so that a text that is indexed between the two queries is in one of them.
            filters.push(Query::Keywords(vec![keyword::PENDING.to_owned()]));
            let pending = self.search.answer(engine.count(&engine_query::filtered(filters))).await;
            self.incomplete |= pending != Some(0);
            if pending.is_none() {
                return Ok(false);
            }
        }
        let (end, exact) = (self.shown + self.limit, self.criteria.clone());
        let Some(visible) = self.visible_hits(&*engine, &exact, &scope, end + 1, BTreeSet::new()).await?
        else {
            self.incomplete = true;
            return Ok(false);
        };
        self.next = (visible.len() > end).then_some(Cursor { shown: end, ..Cursor::default() });
        let mut page: Vec<Visible> = visible.into_iter().take(end).skip(self.shown).collect();
        // If the engine fails, results stay without a passage.
        let matching = self.with_any(&*engine, &page, &words).await.unwrap_or_default();
        let hits = page.iter_mut().filter(|hit| matching.contains(&hit.result.entry.node));
        self.add_passages(&*engine, hits.collect(), &words).await;
        self.results = page.into_iter().map(|hit| hit.result).collect();
        Ok(true)
    }

    pub(super) fn indexed_scope(&self, buckets: &BTreeSet<BucketId>) -> Query {
        engine_query::within(self.scope.roots.iter().filter(|root| buckets.contains(&root.bucket.bucket.id)))
    }

    /// The visible hits from the first one on that are not `seen`, until there are `wanted`. `None` if the engine fails.
    pub(super) async fn visible_hits(
        &mut self,
        engine: &dyn Engine,
        criteria: &Criteria,
        scope: &Query,
        wanted: usize,
        mut seen: BTreeSet<NodeId>,
    ) -> Result<Option<Vec<Visible>>> {
        let query = &engine_query::of(criteria, engine_query::filters(criteria, scope.clone()));
        let order = match criteria.order {
            SortOrder::Relevance => Order::Relevance,
            SortOrder::Newest => Order::Descending(NumberField::Modified),
        };
        let mut visible = Vec::<Visible>::new();
        let jitter = usize::from(rand::random::<u16>()) % LIMIT_JITTER;
        let (rejected_max, window) = (REJECTED_MAX + jitter, WINDOW_MAX - jitter);
        let (mut skip, mut checked, mut batch) = (0, 0, seen.len() + wanted + SPARE_HITS);
        loop {
            let Some(hits) = self.search.answer(engine.search(query, order, skip, batch)).await else {
                return Ok(None);
            };
            let mut records: Vec<Record> = hits.iter().filter_map(|hit| Record::parse(&hit.record)).collect();
            // The index can change between two queries, and its answer to a glob is too wide.
            records
                .retain(|record| seen.insert(record.node) && criteria.allows_name(&Name::new(&record.name)));
            for some in records.chunks(NODES_MAX) {
                let Some(found) = self.check_all(engine, criteria, some).await? else { return Ok(None) };
                visible.extend(found);
                checked += some.len();
                if visible.len() >= wanted {
                    return Ok(Some(visible));
                }
                if checked - visible.len() >= rejected_max {
                    self.incomplete = true;
                    return Ok(Some(visible));
                }
            }
            skip += batch;
            if hits.len() < batch || skip >= window {
                self.incomplete |= hits.len() >= batch;
                return Ok(Some(visible));
            }
            batch = (batch * 4).min(window - skip);
        }
    }

    /// The visible ones among `records`, in order. `None` if the engine fails.
    async fn check_all(
        &mut self,
        engine: &dyn Engine,
        criteria: &Criteria,
        records: &[Record],
    ) -> Result<Option<Vec<Visible>>> {
        let nodes: Vec<NodeId> = records.iter().map(|record| record.node).collect();
        let states = node_states(self.search.files().gateway().meta(), &nodes).await?;
        let mut visible = Vec::new();
        for (record, state) in records.iter().zip(states) {
            if let Some(state) = state {
                visible.extend(self.check(criteria, record, state).await?);
            }
        }
        let Some(excluded) = self.with_any(engine, &visible, &criteria.parsed.excluded).await else {
            return Ok(None);
        };
        visible.retain(|hit| !excluded.contains(&hit.result.entry.node));
        Ok(Some(visible))
    }

    async fn check(
        &mut self,
        criteria: &Criteria,
        record: &Record,
        state: NodeState,
    ) -> Result<Option<Visible>> {
        let text = content_key(&state).filter(|key| record.content_key() == Some(key.as_str()));
        let ancestors = state.ancestors.clone();
        let candidate = Candidate::from(state);
        let name = Name::new(&String::from_utf8_lossy(&candidate.entry.name));
        if !criteria.passes_filters(&candidate) || !criteria.allows_name(&name) {
            return Ok(None);
        }
        let Some((root, result)) = self.scope.authorize(&candidate).await? else { return Ok(None) };
        let Some(space) = self.scope.space(root).await? else { return Ok(None) };
        let may_use_text = text.is_some()
            && mode::of(space.bucket()).covers(&candidate.extra)
            && space.cipher_of(&candidate.extra).await.is_ok();
        // The engine found a word in the content only if the indexed name lacks it.
        let indexed_name = Name::new(&record.name);
        let is_met = |word: &Word| {
            word.matches_path(&ancestors, &name)
                || may_use_text && !word.matches_path(&record.ancestors, &indexed_name)
        };
        // A name that lacks only one optional word needs no text. The engine relied on the indexed name.
        let is_named = |word: &&Word| {
            word.matches_path(&ancestors, &name) && word.matches_path(&record.ancestors, &indexed_name)
        };
        let words = &criteria.parsed.words;
        let is_match = words.iter().all(is_met)
            || matches!(Vec::from_iter(words.iter().filter(|word| !is_named(word)))[..], [word] if word.is_optional);
        Ok(is_match.then(|| Visible { result, text: text.filter(|_| may_use_text) }))
    }

    /// The hits whose readable text has one of the words. `None` if the engine fails.
    async fn with_any(
        &self,
        engine: &dyn Engine,
        hits: &[Visible],
        words: &[Word],
    ) -> Option<BTreeSet<NodeId>> {
        let nodes: Vec<NodeId> =
            hits.iter().filter(|hit| hit.text.is_some()).map(|hit| hit.result.entry.node).collect();
        if nodes.is_empty() || !words.iter().any(|word| word.in_content) {
            return Some(BTreeSet::new());
        }
        let query = engine_query::contents_with_any(&nodes, words);
        let found = self.search.answer(engine.search(&query, Order::Relevance, 0, nodes.len())).await?;
        let records = found.iter().filter_map(|hit| Record::parse(&hit.record));
        Some(
            records
                .filter(|record| hits.iter().any(|hit| hit.has_text_of(record)))
                .map(|record| record.node)
                .collect(),
        )
    }

    pub(super) async fn add_passages(
        &self,
        engine: &dyn Engine,
        mut hits: Vec<&mut Visible>,
        words: &[Word],
    ) {
        let deadline = Instant::now() + PASSAGE_TIME;
        for some in hits.chunks_mut(TEXTS_AT_ONCE) {
            let ids: Vec<String> = some.iter().map(|hit| Record::id(hit.result.entry.node)).collect();
            let Some(stored) = self.search.answer(engine.texts(&ids)).await else { return };
            let mut texts = Vec::new();
            for (hit, stored) in some.iter().zip(stored) {
                // The document may have been replaced since it was authorized.
                let stored = stored.filter(|(record, _)| {
                    Record::parse(record).is_some_and(|record| hit.has_text_of(&record))
                });
                texts.push(stored.map(|(_, text)| text).unwrap_or_default());
            }
            let words = words.to_vec();
            let cut =
                move || texts.iter().map(|text| passage::of(text, &words, deadline)).collect::<Vec<_>>();
            let Ok(passages) = tokio::task::spawn_blocking(cut).await else { return };
            for (hit, passage) in some.iter_mut().zip(passages) {
                hit.result.passage = passage;
            }
        }
    }
}
