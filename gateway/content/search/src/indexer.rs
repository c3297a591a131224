//! Runs the indexer: waits until this gateway may write the index, restarts after failures, and publishes the status.

mod batch;
mod extract;
mod follow;
mod lease;
mod pace;
mod queue;
mod session;

use crate::{
    EngineSettings, Search,
    status::{self, IndexState, IndexStatus},
};
use futures::future::BoxFuture;
use holdfast_gateway_common::{clock::unix_ms, priority::spawn_background};
use holdfast_gateway_identity::IdentityError;
use holdfast_gateway_index::{Engine, IndexError, Query};
use holdfast_meta_raft_machine::{ask::NodesIndexed, cluster_version::SEARCH_INDEX};
use holdfast_meta_raft_server::{Meta, MetaError};
use holdfast_net_timers::{Backoff, next_tick};
use lease::Lease;
use session::Session;
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use thiserror::Error;
use tokio::{
    runtime::Handle,
    sync::watch,
    task::{JoinError, JoinSet},
    time::{Instant, sleep},
};

/// The first pause after a failure. It doubles while failures repeat.
const PAUSE: Duration = Duration::from_secs(1);

/// The longest pause while a service does not answer.
const PAUSE_MAX: Duration = Duration::from_secs(15);

/// The longest pause before a rebuild, which a bad disk could otherwise cause without end.
const REBUILD_PAUSE_MAX: Duration = Duration::from_secs(600);

/// A rebuild after damage, or a restart of OpenSearch, is no health warning at once.
const RETRIES_BEFORE_WARNING: u32 = 2;

/// The shortest time between two writes of the status.
const PUBLISH_EVERY: Duration = Duration::from_secs(2);

#[derive(Debug, Error)]
enum Failure {
    #[error(transparent)]
    Index(#[from] IndexError),
    #[error(transparent)]
    Meta(#[from] MetaError),
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error("a task of the search indexer failed: {0}")]
    Task(#[from] JoinError),
}

type Result<T> = std::result::Result<T, Failure>;

/// The status that is published next.
type Status = watch::Sender<IndexStatus>;

fn damaged(what: &str) -> Failure {
    IndexError::Damaged(format!("{what} cannot be read")).into()
}

/// Matches the documents that match all of `filter` and have none of the keywords in `not`.
fn matching(filter: Vec<Query>, not: Vec<String>) -> Query {
    Query::All { must: Vec::new(), should: Vec::new(), filter, not: vec![Query::Keywords(not)] }
}

fn has(keyword: impl Into<String>) -> Query {
    Query::Keywords(vec![keyword.into()])
}

fn meta(search: &Search) -> &Meta {
    search.files().gateway().meta()
}

pub(crate) fn run<'a>(search: Search, stop: BoxFuture<'a, ()>) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        let runtime = spawn_background(Handle::current).await.unwrap_or_else(|_| Handle::current());
        let is_off = matches!(search.0.settings, EngineSettings::Off);
        let (status, published) = watch::channel(IndexStatus {
            host: search.0.host_name.clone(),
            engine: search.0.settings.name().to_owned(),
            state: if is_off { IndexState::Off } else { IndexState::Building },
            ..IndexStatus::default()
        });
        let mut tasks = JoinSet::new();
        tasks.spawn_on(publish(search.clone(), published), &runtime);
        tasks.spawn_on(supervise(search, status), &runtime);
        stop.await;
        tasks.shutdown().await;
    })
}

async fn publish(search: Search, status: watch::Receiver<IndexStatus>) {
    let mut published = None;
    loop {
        let capabilities = search.0.converter.capabilities();
        let current = IndexStatus { capabilities, ..IndexStatus::clone(&status.borrow()) };
        search.0.metrics.show(&current);
        search.0.is_failing.store(current.state == IndexState::Failing, Ordering::Relaxed);
        if published.as_ref() != Some(&current) {
            let dated = IndexStatus { updated_ms: unix_ms(), ..current.clone() };
            match status::publish(meta(&search), search.0.host, &dated).await {
                Ok(()) => published = Some(current),
                Err(error) => tracing::debug!(%error, "cannot publish the search status: will retry"),
            }
        }
        next_tick(PUBLISH_EVERY).await;
    }
}

fn show_failure(search: &Search, status: &Status, error: String, is_lasting: bool) {
    search.0.lasting_failure.send_replace(is_lasting.then(|| error.clone()));
    tracing::warn!(error, "cannot update the search index: will retry");
    status.send_modify(|status| (status.state, status.error) = (IndexState::Failing, Some(error)));
}

/// `None` if the index is off.
async fn open_engine(search: &Search, status: &Status) -> Option<Arc<dyn Engine>> {
    loop {
        let settings = search.0.settings.clone();
        match spawn_background(move || settings.open()).await.unwrap_or_else(|error| Err(error.to_string())) {
            Ok(engine) => return engine,
            Err(error) => show_failure(search, status, error, true),
        }
        sleep(REBUILD_PAUSE_MAX).await;
    }
}

async fn supervise(search: Search, status: Status) {
    let Some(engine) = open_engine(&search, &status).await else { return };
    search.0.engine.get_or_init(|| engine.clone());
    let (mut retries, mut must_reset) = (0, false);
    loop {
        let started = Instant::now();
        let Err(failure) = attempt(&search, &engine, &status, &mut must_reset).await else { continue };
        let is_damaged = matches!(failure, Failure::Index(IndexError::Damaged(_)));
        must_reset |= is_damaged;
        let longest = if is_damaged { REBUILD_PAUSE_MAX } else { PAUSE_MAX };
        if started.elapsed() > longest * 4 {
            retries = 0;
        }
        let is_lasting = retries >= RETRIES_BEFORE_WARNING && matches!(failure, Failure::Index(_));
        show_failure(&search, &status, failure.to_string(), is_lasting);
        sleep(Backoff::new(PAUSE, longest).pause(retries)).await;
        retries += 1;
    }
}

/// Indexes until a failure, a request to rebuild, or the loss of the lease.
async fn attempt(
    search: &Search,
    engine: &Arc<dyn Engine>,
    status: &Status,
    must_reset: &mut bool,
) -> Result<()> {
    let meta = meta(search);
    let wait_as = |state: IndexState| {
        status.send_modify(|status| {
            let (host, engine) = (status.host.clone(), status.engine.clone());
            *status = IndexStatus { host, engine, state, ..IndexStatus::default() };
        });
    };
    while !meta.has_version(SEARCH_INDEX).await? || !meta.ask(NodesIndexed {}).await? {
        wait_as(IndexState::WaitingForUpgrade);
        sleep(PAUSE).await;
    }
    if !matches!(search.0.settings, EngineSettings::OpenSearch(_)) {
        return Session::run(search, engine, status, must_reset).await;
    }
    let mut lease = Lease::new(meta, search.0.host);
    while !lease.claim().await? {
        // The holder repairs the index.
        *must_reset = false;
        wait_as(IndexState::Standby);
        sleep(lease::CHECK_EVERY).await;
    }
    tokio::select! {
        ended = lease.keep() => ended,
        ended = Session::run(search, engine, status, must_reset) => ended,
    }
}
