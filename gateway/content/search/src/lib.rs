//! Search over the names and contents of files.
//!
//! The indexer follows the buckets' journals and keeps one document for each file and folder. The index only proposes
//! results: [`Search::find`] authorizes each of them on the current metadata.

mod date_taken;
mod find;
mod indexer;
mod kind;
mod metrics;
pub mod mode;
mod node_states;
mod passage;
mod record;
mod request;
pub mod status;
mod syntax;
mod terms;

pub use find::photos::{Photo, PhotoIndex, PhotoPage, PhotoRequest, is_photo};
pub use holdfast_gateway_index::{OpenSearchSettings, remove_local_index};
pub use kind::Kind;
pub use node_states::node_states;
pub use request::{PassagePart, SearchPage, SearchRequest, SearchResult, SortOrder};

use holdfast_core::ids::{BucketId, HostId};
use holdfast_gateway_common::outbound;
use holdfast_gateway_convert::Converter;
use holdfast_gateway_files::Files;
use holdfast_gateway_index::{Engine, IndexError, LocalEngine, OpenSearchEngine};
use metrics::Metrics;
use prometheus::Registry;
use record::BucketState;
use std::{
    path::PathBuf,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

/// The longest wait for an answer of OpenSearch, unless the request sets its own limit.
const OPENSEARCH_TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Clone)]
pub enum EngineSettings {
    /// No index. Search scans names.
    Off,
    /// An index of this gateway's own, on its disk.
    Local { directory: PathBuf },
    /// An index that all gateways share.
    OpenSearch(OpenSearchSettings),
}

/// The search service of one gateway. Cheap to clone.
#[derive(Clone)]
pub struct Search(Arc<Inner>);

struct Inner {
    files: Files,
    converter: Converter,
    settings: EngineSettings,
    /// Set by the indexer when it starts.
    engine: OnceLock<Arc<dyn Engine>>,
    host: HostId,
    host_name: String,
    metrics: Metrics,
    /// A query met damage that the indexer has not handled yet.
    is_damaged: AtomicBool,
    /// The indexer cannot update the index, so even a small backlog stays.
    is_failing: AtomicBool,
    /// The indexer's last failure, if the index caused it and retries did not help.
    lasting_failure: tokio::sync::watch::Sender<Option<String>>,
}

impl EngineSettings {
    fn name(&self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Local { .. } => "tantivy",
            Self::OpenSearch(_) => "opensearch",
        }
    }

    /// May read the host's CA certificates.
    fn open(&self) -> Result<Option<Arc<dyn Engine>>, String> {
        match self {
            Self::Off => Ok(None),
            Self::Local { directory } => Ok(Some(Arc::new(LocalEngine::new(directory.clone())))),
            Self::OpenSearch(settings) => {
                let client = match &settings.ca_pem {
                    Some(ca) => outbound::client_with_only_ca(OPENSEARCH_TIMEOUT, ca),
                    None => outbound::client(OPENSEARCH_TIMEOUT).map_err(outbound::explain),
                };
                let client = client.map_err(|error| format!("cannot set up TLS for OpenSearch: {error}"))?;
                Ok(Some(Arc::new(OpenSearchEngine::new(settings.clone(), client))))
            }
        }
    }
}

impl Search {
    /// Does no I/O. The index is used once [`Search::run`] runs.
    ///
    /// # Errors
    /// If the metrics are registered already.
    pub fn new(
        files: Files,
        converter: Converter,
        engine: EngineSettings,
        host: HostId,
        host_name: String,
        registry: &Registry,
    ) -> Result<Self, prometheus::Error> {
        Ok(Self(Arc::new(Inner {
            files,
            converter,
            settings: engine,
            engine: OnceLock::new(),
            host,
            host_name,
            metrics: Metrics::new(registry)?,
            is_damaged: AtomicBool::new(false),
            is_failing: AtomicBool::new(false),
            lasting_failure: tokio::sync::watch::Sender::default(),
        })))
    }

    /// Keeps the index up to date until `stop`. Failures are retried and shown in the [`status`].
    pub async fn run(self, stop: impl Future<Output = ()> + Send) {
        indexer::run(self, Box::pin(stop)).await;
    }

    /// Why the index cannot be updated, once that has lasted some seconds. Outages of the metadata do not count.
    pub fn lasting_failure(&self) -> Option<String> {
        self.0.lasting_failure.borrow().clone().filter(|_| self.is_failing())
    }

    pub(crate) fn files(&self) -> &Files {
        &self.0.files
    }

    /// `None` if the index is off, or cannot be opened.
    pub(crate) fn engine(&self) -> Option<&Arc<dyn Engine>> {
        self.0.engine.get()
    }

    /// The states of `buckets`, in order. A bucket that is not in the index has none. Errors are reported already.
    pub(crate) async fn bucket_states(
        &self,
        buckets: &[BucketId],
    ) -> Result<Vec<Option<BucketState>>, IndexError> {
        let Some(engine) = self.engine() else { return Ok(vec![None; buckets.len()]) };
        let ids: Vec<String> = buckets.iter().map(|bucket| BucketState::id(*bucket)).collect();
        let records = engine.records(&ids).await.inspect_err(|error| self.report(error))?;
        Ok(records.iter().map(|record| record.as_deref().and_then(BucketState::parse)).collect())
    }

    pub(crate) fn is_failing(&self) -> bool {
        self.0.is_failing.load(Ordering::Relaxed)
    }

    /// Tells the indexer about an error that a query met. Damage leads to a rebuild.
    pub(crate) fn report(&self, error: &IndexError) {
        tracing::debug!(%error, "a query cannot use the search index");
        if matches!(error, IndexError::Damaged(_)) {
            self.0.is_damaged.store(true, Ordering::Relaxed);
        }
    }
}
