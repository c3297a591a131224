//! Answers a search: first from the index, then by scanning the names that the index does not have, then with near matches.

mod criteria;
mod cursor;
mod engine_query;
mod indexed;
mod near_hits;
pub(crate) mod photos;
mod scan;
mod scope;

use crate::{EngineSettings, Search, SearchPage, SearchRequest, SearchResult, mode, mode::Mode};
use criteria::Criteria;
use cursor::Cursor;
use holdfast_boxed::boxed;
use holdfast_core::ids::BucketId;
use holdfast_gateway_bucket::{
    BucketView, ErrorKind, GatewayError, Result,
    admission::{Party, Work},
};
use holdfast_gateway_files::{Caller, SearchRoot};
use holdfast_meta_raft_machine::{ask::JournalHeads, cluster_version::SEARCH_INDEX};
use scope::Scope;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::time::timeout;

/// Results of one page, unless the request says otherwise, and at most.
const LIMIT_DEFAULT: u32 = 30;
const LIMIT_MAX: u32 = 100;

/// Results that can be paged through. Each page authorizes the indexed results before it again.
const RESULTS_MAX: usize = 1000;

/// A bucket whose index lacks more journal records than this makes results incomplete. Fewer are read within seconds.
const BEHIND_MAX: u64 = 1000;

/// The longest wait for one answer of the engine. After it, names are scanned.
const ENGINE_TIMEOUT: Duration = Duration::from_secs(5);

fn invalid(message: impl Into<String>) -> GatewayError {
    GatewayError::new(ErrorKind::Invalid, message.into())
}

/// The work on one page.
struct Finder {
    search: Search,
    criteria: Criteria,
    scope: Scope,
    /// Results of earlier pages.
    shown: usize,
    limit: usize,
    results: Vec<SearchResult>,
    next: Option<Cursor>,
    incomplete: bool,
}

impl Search {
    /// One page of the files and folders that match `request` and that the caller may read now.
    ///
    /// # Errors
    /// `Invalid` for a bad filter or page token, `NotFound` for a space or folder that the caller cannot open, and `Busy`
    /// if the caller runs too many searches. A failure of the index is no error.
    #[boxed]
    pub async fn find(&self, caller: &Caller, request: SearchRequest) -> Result<SearchPage> {
        let files = self.files();
        let _turn = self.reserve_turn(caller).await?;
        let cursor = Cursor::parse(request.after.as_deref().unwrap_or_default())
            .ok_or_else(|| invalid("the page token is not valid: start the search again"))?;
        let mut scope = Scope::new(files, caller, &request).await?;
        let criteria = Criteria::new(files, caller, &request).await?;
        scope.narrow(&criteria.parsed.places).await?;
        let limit = request.limit.unwrap_or(LIMIT_DEFAULT).clamp(1, LIMIT_MAX) as usize;
        let mut finder = Finder {
            search: self.clone(),
            incomplete: scope.is_cut,
            criteria,
            scope,
            shown: cursor.shown,
            limit: limit.min(RESULTS_MAX - cursor.shown),
            results: Vec::new(),
            next: None,
        };
        let (mut indexed, is_behind) = self.indexed_buckets(&finder.scope.roots, BEHIND_MAX).await?;
        finder.incomplete |= is_behind;
        let is_exact = cursor.exact_results.is_none();
        if is_exact && cursor.scan.is_none() && !finder.search_index(&indexed).await? {
            indexed.clear();
        }
        if is_exact && finder.next.is_none() {
            finder.scan(&indexed, cursor.scan).await?;
        }
        if request.adds_near && finder.next.is_none() {
            finder.search_near(&indexed, cursor.exact_results).await?;
        }
        finder.scope.add_totals(&mut finder.results).await?;
        let next = finder.next.filter(|next| next.shown < RESULTS_MAX).map(|next| next.to_string());
        Ok(SearchPage { results: finder.results, next, incomplete: finder.incomplete })
    }

    async fn reserve_turn(&self, caller: &Caller) -> Result<impl Send + use<>> {
        let turn = self.files().gateway().reserve(&Party::User(caller.user.clone()), Work::Search).await;
        turn.map_err(|throttled| GatewayError::new(ErrorKind::Busy, throttled.to_string()))
    }

    /// The engine's answer, or `None` if it fails or takes too long.
    async fn answer<T>(&self, call: impl Future<Output = holdfast_gateway_index::Result<T>>) -> Option<T> {
        timeout(ENGINE_TIMEOUT, call).await.ok()?.inspect_err(|error| self.report(error)).ok()
    }

    /// The buckets of `roots` that the index serves, and whether it lacks more than `behind_max` changes of one, or
    /// anything else that it should have.
    async fn indexed_buckets(
        &self,
        roots: &[SearchRoot],
        behind_max: u64,
    ) -> Result<(BTreeSet<BucketId>, bool)> {
        let views: BTreeMap<BucketId, Arc<BucketView>> = (roots.iter())
            .filter(|root| mode::of(&root.bucket) != Mode::Unindexed)
            .map(|root| (root.bucket.bucket.id, root.bucket.clone()))
            .collect();
        let (gateway, mut indexed, mut is_behind) = (self.files().gateway(), BTreeSet::new(), false);
        if views.is_empty() || matches!(self.0.settings, EngineSettings::Off) {
            return Ok((indexed, is_behind));
        }
        let buckets: Vec<BucketId> = views.keys().copied().collect();
        let states = match gateway.is_before(SEARCH_INDEX).await? {
            true => None,
            false => self.answer(self.bucket_states(&buckets)).await,
        };
        let heads = gateway.meta().ask(JournalHeads { buckets }).await?;
        let mut states = states.unwrap_or_default().into_iter();
        for (view, head) in views.values().zip(heads) {
            let state = states.next().flatten();
            match state.filter(|state| state.is_complete && state.created_ms == view.bucket.created_ms) {
                Some(state) => {
                    indexed.insert(state.bucket);
                    is_behind |= state.mode != mode::of(view)
                        || !state.walks.is_empty()
                        || !state.moved.is_empty()
                        || (self.is_failing() && head != Some(state.cursor))
                        || head.unwrap_or(0).saturating_sub(state.cursor) > behind_max;
                }
                // A bucket that never had a file lacks nothing.
                None => is_behind |= head.is_some_and(|head| head > 0),
            }
        }
        Ok((indexed, is_behind))
    }
}
