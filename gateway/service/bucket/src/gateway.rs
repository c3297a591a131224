//! The context that all front ends of one gateway process share.

use crate::{
    BucketView, GatewayError, Result, admission::Budgets, buckets::is_hidden, encryption,
    minio_defaults::MinioDefaults, rates::Rates, requests::Requests, restricted::RestrictedFolders,
    settings::Buckets,
};
use holdfast_boxed::boxed;
use holdfast_gateway_common::priority::Callers;
use holdfast_gateway_identity::{Authenticator, Credentials, OWNER_ACCOUNT};
use holdfast_gateway_pipeline::Engine;
use holdfast_meta_raft_machine::{
    ask::{HeaderNow, LookAt, LookToRead, LookedUp},
    cluster_version::READ_PREFETCH,
    command::{Command, ConfigChange},
    prefetch::Prefetched,
    records::{Bucket, BucketConfig, VersionName},
};
use holdfast_meta_raft_server::Meta;
use std::{
    ops::Deref,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
};

/// Bytes of one document of a bucket, and of all: they are one record, which is read with the bucket.
const DOCUMENT_BYTES_MAX: usize = 512 << 10;
const DOCUMENTS_BYTES_MAX: usize = 2 << 20;

/// Attempts to read a bucket together with its restricted folders.
const LOOKUPS_MAX: usize = 16;

/// The chunk pipeline, the identities and the bucket cache of one gateway. Cheap to clone.
#[derive(Clone)]
pub struct Gateway(Arc<GatewayState>);

impl Deref for Gateway {
    type Target = GatewayState;

    fn deref(&self) -> &GatewayState {
        &self.0
    }
}

/// What the clones of a [`Gateway`] share.
#[derive(Clone)]
pub struct GatewayState {
    pub engine: Engine,
    pub identities: Authenticator,
    buckets: Arc<Buckets>,
    pub(crate) budgets: Arc<Budgets>,
    pub(crate) rates: Arc<Rates>,
    pub callers: Arc<Callers>,
    pub requests: Arc<Requests>,
    /// For the buckets that S3 clients create, on a server that was started in MinIO's way.
    pub minio_defaults: Option<MinioDefaults>,
    /// Whether buckets without an encryption setting encrypt with the system's key.
    encrypts_by_default: bool,
    /// The highest cluster version seen so far. The version never falls.
    cluster_version: Arc<AtomicU32>,
}

impl Gateway {
    /// A gateway over `engine`. `owner` is the key pair of the system's owner.
    pub fn new(engine: Engine, owner: Credentials) -> Self {
        Self(Arc::new(GatewayState {
            identities: Authenticator::new(engine.meta(), owner),
            budgets: Arc::new(Budgets::new(engine.config())),
            rates: Arc::default(),
            callers: Arc::default(),
            requests: Arc::new(Requests::new(engine.metrics())),
            minio_defaults: None,
            engine,
            buckets: Arc::default(),
            encrypts_by_default: false,
            cluster_version: Arc::default(),
        }))
    }

    /// Encrypts every bucket that has no encryption setting with the system's key, as AWS does.
    #[must_use]
    pub fn encrypting(self, encrypts_by_default: bool) -> Self {
        Self(Arc::new(GatewayState { encrypts_by_default, ..Arc::unwrap_or_clone(self.0) }))
    }

    #[must_use]
    pub fn with_minio_defaults(self, minio_defaults: Option<MinioDefaults>) -> Self {
        Self(Arc::new(GatewayState { minio_defaults, ..Arc::unwrap_or_clone(self.0) }))
    }

    pub fn meta(&self) -> &Meta {
        self.engine.meta()
    }

    /// Whether the cluster version is still below `version`.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn is_before(&self, version: u32) -> Result<bool> {
        if self.cluster_version.load(Ordering::Relaxed) >= version {
            return Ok(false);
        }
        let Some(header) = self.meta().ask(HeaderNow {}).await? else { return Ok(false) };
        self.cluster_version.fetch_max(header.cluster_version, Ordering::Relaxed);
        Ok(header.cluster_version < version)
    }

    /// The account number of an owner; empty if the owner no longer exists.
    pub fn account_of(&self, canonical: &str) -> String {
        if canonical.is_empty() {
            return OWNER_ACCOUNT.to_owned();
        }
        let identities = self.identities.directory.now();
        identities.user(canonical).map_or(String::new(), |known| known.user.account.clone())
    }

    /// A bucket as the last lookup saw it. It may be stale, so never authorize with it.
    pub fn cached_bucket(&self, name: &str) -> Option<Arc<BucketView>> {
        self.buckets.get(name)
    }

    /// Parses a bucket's settings. Only [`lookup`](Self::lookup) adds its restricted folders.
    pub fn view(&self, bucket: Bucket, config: BucketConfig) -> BucketView {
        let account = self.account_of(&config.owner);
        let view = BucketView::new(bucket, config);
        let by_default = self.encrypts_by_default.then_some(Ok(encryption::Default::System));
        BucketView { account, encryption: view.encryption.or(by_default), ..view }
    }

    /// Brings the identity cache up to date.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn refresh_identities(&self) -> Result<()> {
        // No bucket has an empty name, and every lookup checks the identities.
        self.lookup("", None).await.map(drop)
    }

    /// Reads a bucket and optionally one object version in one linearizable read, and refreshes the identity cache.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn lookup(
        &self,
        bucket: &str,
        key: Option<(Vec<u8>, Option<VersionName>)>,
    ) -> Result<(Option<Arc<BucketView>>, LookedUp)> {
        let (view, object, _) = self.lookup_with(bucket, key, false).await?;
        Ok((view, object))
    }

    /// [`Self::lookup`]. With `prefetch`, the same call also reads the content records of a small object.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    #[boxed]
    pub async fn lookup_with(
        &self,
        bucket: &str,
        key: Option<(Vec<u8>, Option<VersionName>)>,
        prefetch: bool,
    ) -> Result<(Option<Arc<BucketView>>, LookedUp, Option<Prefetched>)> {
        if is_hidden(bucket) {
            return Ok((None, LookedUp::NotAsked, None));
        }
        for _ in 0..LOOKUPS_MAX {
            let cached = self.buckets.get(bucket);
            let seen = cached.as_ref().map(|view| (view.bucket.id, view.config.number));
            let query = LookAt { bucket: bucket.to_owned(), seen, key: key.clone() };
            let (look, prefetched) = match prefetch && !self.is_before(READ_PREFETCH).await? {
                true => self.meta().ask(LookToRead { at: query }).await?,
                false => (self.meta().ask(query).await?, None),
            };
            self.identities.directory.refresh(look.identities).await?;
            let Some(found) = look.bucket else {
                self.buckets.forget(bucket);
                return Ok((None, look.object, None));
            };
            if !found.id.partition().is_root() {
                self.engine.of(found.id).load_placement().await?;
            }
            // An answer that is older than the cached view comes from recovered metadata, and must replace that view.
            if look.config.as_ref().is_some_and(|config| seen > Some((found.id, config.number))) {
                self.buckets.forget(bucket);
            }
            let view = match (look.config, cached) {
                (None, Some(view)) => Some(view),
                (config, _) => self.load(found, config.unwrap_or_default()).await?,
            };
            if view.is_some() {
                return Ok((view, look.object, prefetched));
            }
        }
        Err(GatewayError::new(
            crate::ErrorKind::Busy,
            "the bucket's restricted folders keep changing: try again",
        ))
    }

    /// Completes and caches a view. `None` if its restrictions have changed since `config` was read.
    #[boxed]
    async fn load(&self, bucket: Bucket, config: BucketConfig) -> Result<Option<Arc<BucketView>>> {
        let mut view = self.view(bucket, config);
        if view.restricted.is_some() {
            view.restricted =
                RestrictedFolders::load(self.meta(), view.bucket.id, view.config.number).await?;
            if view.restricted.is_none() {
                return Ok(None);
            }
        }
        Ok(Some(self.buckets.keep(view)))
    }

    /// Sets a marker document on a bucket, unless the bucket has it already.
    pub(crate) async fn set_marker(&self, bucket: &BucketView, name: &str) -> Result<()> {
        let has = |view: &BucketView| {
            view.bucket.id == bucket.bucket.id && view.config.documents.contains_key(name)
        };
        if has(bucket) || self.cached_bucket(&bucket.bucket.name).is_some_and(|view| has(&view)) {
            return Ok(());
        }
        self.engine.run(bucket.set_document(name, Some("some".to_owned()))?).await?;
        // Markers are never removed, so the refreshed cache spares the other writes of a batch this command.
        self.lookup(&bucket.bucket.name, None).await.map(drop)
    }
}

impl BucketView {
    /// The command that stores a settings document with the bucket, or removes it.
    ///
    /// # Errors
    /// If the setting is not declared, or the bucket's documents would be too large.
    pub fn set_document(&self, name: &str, text: Option<String>) -> Result<Command> {
        if crate::kinds::of_key(name).is_none() {
            return Err(GatewayError::new(
                crate::ErrorKind::Invalid,
                format!("this release has no setting {name:?}"),
            ));
        }
        let others = self.config.documents.iter().filter(|(other, _)| *other != name);
        let size = text.as_ref().map_or(0, String::len);
        let whole = others.map(|(_, text)| text.len()).sum::<usize>() + size;
        if text.is_some() && (size > DOCUMENT_BYTES_MAX || whole > DOCUMENTS_BYTES_MAX) {
            return Err(GatewayError::ConfigurationTooLarge);
        }
        let change = ConfigChange::Document(name.to_owned(), text);
        Ok(Command::ConfigureBucket { bucket: self.bucket.id, change })
    }
}
