//! What all doors share: metadata, devices, budgets.

use crate::{
    fallback::Fallback,
    latency::{HedgeBudget, Latency, Stragglers},
    md5_lanes::Md5Lanes,
    metrics::GatewayMetrics,
    packer::Packer,
    placement::{DeviceSlots, Placement},
    read_cache::{ReadCache, ReadCacheConfig},
    spool::{Spool, disk_reserve},
};
use holdfast_boxed::boxed;
use holdfast_core::{
    buffer::BufferPool,
    ids::{BucketId, DomainId, LeaseId, PackId, PartitionId, PgId, PoolId, RequestId, SegmentId, UploadId},
    kv::KvError,
};
use holdfast_gateway_common::clock::{MetaClock, Stopwatch, unix_ms};
use holdfast_meta_raft_machine::{
    ask::{HeaderNow, SegmentOf, Topology},
    command::{Command, Outcome, Rejection, Request},
    records::Content,
    scope::Scoped,
};
use holdfast_meta_raft_server::{Meta, MetaError};
use holdfast_storage_node_server::Foreground;
use std::{
    path::PathBuf,
    sync::{Arc, OnceLock},
    time::Duration,
};
use thiserror::Error;
use tokio::sync::Semaphore;

/// One MiB: the unit of the memory budgets.
pub const MIB: usize = 1 << 20;

/// Pack buffers that are kept for reuse, however large the upload budget is.
const IDLE_BUFFERS_MAX: usize = 48;

/// Packs that all uploads together write beyond their own two. Many more would fill the queue of a disk.
const EXTRA_PACKS: usize = 12;

/// The spool's memory. Beyond it, the page cache does the same job.
const SPOOL_MIB_MAX: usize = 16;

/// The default of [`EngineConfig::client_timeout`].
pub const CLIENT_TIMEOUT: Duration = Duration::from_secs(60);

/// How the pipeline behaves.
#[derive(Debug, Clone)]
pub struct EngineConfig {
    /// How long what was deleted stays.
    pub gc_grace: Duration,
    /// Objects up to this size live in the metadata commit itself.
    pub inline_max: usize,
    /// Memory for bodies on their way to the disks. Past it uploads wait.
    pub upload_budget_mib: usize,
    /// Streaming uploads that hold buffers at once; others wait for their turn.
    pub uploads_max: usize,
    /// Large uploads and downloads that one caller may run at once, however slow they are.
    pub transfers_per_caller: usize,
    /// Where slow transfers keep their bytes when memory is short.
    pub spool_dir: Option<PathBuf>,
    /// Memory for bodies on their way to clients.
    pub download_budget_mib: usize,
    pub read_cache: ReadCacheConfig,
    /// How long a pack waits for all of its shards before the write quorum is enough.
    pub write_patience: Duration,
    /// How long a pack waits for its write quorum.
    pub write_timeout: Duration,
    /// How long a shard may take, at most, before others are asked instead; less where reads usually are fast.
    pub hedge_after: Duration,
    /// How long a client may leave an upload silent or a download unread.
    pub client_timeout: Duration,
    /// Counts what is done for clients on this host.
    pub foreground: Foreground,
}

impl EngineConfig {
    /// Defaults. docs/adr/0001 has the reasons for the inline limit.
    pub fn new(gc_grace: Duration) -> Self {
        Self {
            gc_grace,
            inline_max: 1 << 10,
            upload_budget_mib: 256,
            uploads_max: 128,
            transfers_per_caller: 4096,
            spool_dir: None,
            download_budget_mib: 256,
            read_cache: ReadCacheConfig::default(),
            write_patience: Duration::from_secs(2),
            write_timeout: Duration::from_secs(30),
            hedge_after: Duration::from_millis(250),
            client_timeout: CLIENT_TIMEOUT,
            foreground: Foreground::default(),
        }
    }
}

/// Why the pipeline could not do its work.
#[derive(Debug, Error)]
pub enum EngineError {
    #[error("the body could not be read: {0}")]
    Body(#[source] Box<dyn std::error::Error + Send + Sync>),
    #[error("the client stopped sending")]
    Stalled,
    #[error("the server is busy with other uploads: try again in a moment")]
    Busy,
    #[error("the object exceeds the size limit")]
    TooLarge,
    #[error(
        "only {durable} shards of a pack were written, and {quorum} are needed: too many disks are \
         unavailable"
    )]
    BelowQuorum { durable: usize, quorum: usize },
    #[error("the server's disks are full: delete data or add disks")]
    Full,
    #[error("pack {0} cannot be read: too many of its shards are missing or damaged")]
    Unreadable(PackId),
    /// Enough shards may be intact. `is_recent`: enough of their disks went away only a moment ago.
    #[error("the data is on disks that cannot be reached now: try again later")]
    DisksUnreachable { pack: PackId, is_recent: bool },
    #[error("the data was deleted or replaced while it was being read")]
    Gone,
    #[error("the object cannot be decrypted: the key is wrong or the data is damaged")]
    OtherKey,
    #[error("cannot write the metadata archive: {0}")]
    Archive(&'static str),
    #[error(transparent)]
    Rejected(#[from] Rejection),
    #[error(transparent)]
    Meta(#[from] MetaError),
    #[error(transparent)]
    Kv(#[from] KvError),
    #[error("cannot read a transfer back from the temporary file in the gateway's data directory: {0}")]
    Spool(#[source] std::io::Error),
    #[error("cannot start a thread: {0}")]
    Thread(#[source] std::io::Error),
    #[error("cannot use {dir} for the read cache: {source}. Make it writable, or change `read_cache_dir`")]
    CacheDir { dir: PathBuf, source: std::io::Error },
    #[error("the process is shutting down")]
    ShuttingDown,
    #[error("the data must be read from the backup, which is unavailable: try again later")]
    BackupUnavailable,
}

impl EngineError {
    /// Whether the disks did not supply a pack. It may have moved, or be in the backup.
    pub fn is_failed_read(&self) -> bool {
        matches!(self, Self::Unreadable(_) | Self::DisksUnreachable { .. })
    }

    /// The error itself, where it is one of a body that comes from here.
    pub fn of_body(self) -> Self {
        let Self::Body(source) = self else { return self };
        source.downcast::<Self>().map_or_else(Self::Body, |ours| *ours)
    }
}

type PartitionState = OnceLock<(Arc<Shared>, Packer)>;

/// The pipeline of one gateway for one partition. [`Engine::of`] gives a bucket's. Cheap to clone.
#[derive(Clone)]
pub struct Engine {
    pub shared: Arc<Shared>,
    pub packer: Packer,
    /// The pipelines of all partitions, each made when it is first needed.
    all: Arc<[PartitionState; PartitionId::COUNT]>,
}

/// The state of one partition's pipeline.
pub struct Shared {
    pub meta: Meta,
    pub placement: Placement,
    pub clock: MetaClock,
    resources: Arc<Resources>,
}

impl std::ops::Deref for Shared {
    type Target = Resources;

    fn deref(&self) -> &Resources {
        &self.resources
    }
}

/// The budgets and caches that the pipelines of all partitions share.
pub struct Resources {
    pub config: EngineConfig,
    pub latency: Latency,
    pub stragglers: Stragglers,
    pub hedges: HedgeBudget,
    pub started: Stopwatch,
    pub buffers: BufferPool,
    pub md5: Md5Lanes,
    pub(crate) read_cache: Option<ReadCache>,
    pub(crate) fallback: OnceLock<Arc<Fallback>>,
    pub metrics: GatewayMetrics,
    /// One permit a MiB of upload buffers.
    pub upload_memory: Arc<Semaphore>,
    /// One permit a streaming upload.
    pub upload_slots: Arc<Semaphore>,
    pub(crate) extra_packs: Arc<Semaphore>,
    pub(crate) spool: Spool,
    /// One permit a MiB of download buffers.
    pub download_memory: Arc<Semaphore>,
    /// One permit a MiB of download buffers that connections send from without a copy.
    pub(crate) lent_memory: Arc<Semaphore>,
}

impl Engine {
    /// The pipeline over `meta` and `devices`. The pool exists already.
    ///
    /// # Errors
    /// Where the placement cannot be read.
    pub async fn new(
        config: EngineConfig,
        meta: Meta,
        devices: DeviceSlots,
        metrics: GatewayMetrics,
    ) -> Result<Self, EngineError> {
        let resources = Arc::new(Resources {
            spool: Spool::new(
                (config.upload_budget_mib / 4).min(SPOOL_MIB_MAX) * MIB,
                config.spool_dir.as_deref(),
                disk_reserve,
            ),
            md5: Md5Lanes::start().map_err(EngineError::Thread)?,
            buffers: BufferPool::for_packs((config.upload_budget_mib / 8).min(IDLE_BUFFERS_MAX)),
            read_cache: ReadCache::open(&config.read_cache, metrics.read_cache.clone())?,
            upload_memory: Arc::new(Semaphore::new(config.upload_budget_mib)),
            upload_slots: Arc::new(Semaphore::new(config.uploads_max)),
            download_memory: Arc::new(Semaphore::new(config.download_budget_mib)),
            extra_packs: Arc::new(Semaphore::new(EXTRA_PACKS)),
            lent_memory: Arc::new(Semaphore::new(config.download_budget_mib / 4)),
            config,
            fallback: OnceLock::new(),
            latency: Latency::default(),
            stragglers: Stragglers::default(),
            hedges: HedgeBudget::default(),
            started: Stopwatch::start(),
            metrics,
        });
        let (shared, packer) = Shared::start(meta, devices, resources);
        shared.placement.refresh().await?;
        let engine = Self { shared: shared.clone(), packer: packer.clone(), all: Arc::default() };
        engine.all[engine.partition().number() as usize].get_or_init(|| (shared, packer));
        Ok(engine)
    }

    pub fn partition(&self) -> PartitionId {
        self.shared.meta.chosen()
    }

    /// The pipeline of a partition. Before its first write it needs [`Self::load_placement`], which every lookup of a bucket calls.
    #[must_use]
    pub fn in_partition(&self, id: PartitionId) -> Self {
        let start = || {
            Shared::start(self.meta().partition(id), self.devices().clone(), self.shared.resources.clone())
        };
        let (shared, packer) = self.all[id.number() as usize].get_or_init(start).clone();
        Self { shared, packer, all: self.all.clone() }
    }

    /// The pipeline that stores a bucket's content.
    #[must_use]
    pub fn of(&self, bucket: BucketId) -> Self {
        self.in_partition(bucket.partition())
    }

    /// The deduplication domain of this partition in a pool.
    pub fn domain(&self, pool: PoolId) -> DomainId {
        self.partition().domain(pool)
    }

    /// Reads the placement table, unless there is one.
    ///
    /// # Errors
    /// If the metadata cannot be read.
    pub async fn load_placement(&self) -> Result<(), MetaError> {
        if self.shared.placement.table().is_empty() { self.refresh_placement().await } else { Ok(()) }
    }

    pub fn spool(&self) -> &Spool {
        &self.shared.spool
    }

    pub fn meta(&self) -> &Meta {
        &self.shared.meta
    }

    /// Has the metadata carry out a command once, and answers what it did.
    ///
    /// # Errors
    /// Its rejection, and what keeps it from being applied.
    pub async fn run(&self, command: Command) -> Result<Outcome, EngineError> {
        self.run_with(command, Vec::new()).await
    }

    /// Runs a command, and in the same entry of the log another whose outcome nobody waits for.
    ///
    /// # Errors
    /// Where the metadata refuses the first.
    #[boxed]
    pub async fn run_with(&self, command: Command, others: Vec<Request>) -> Result<Outcome, EngineError> {
        let engine = self.in_partition(command.scope().partition_or(self.partition()));
        let request = Request { id: Some(engine.new_request_id().await?), command };
        let requests = [request].into_iter().chain(others).collect();
        let first = engine.shared.meta.submit(requests).await?.into_iter().next();
        Ok(first.ok_or(MetaError::Stopped)?.accepted()?)
    }

    /// A name for a request of now, by the metadata's own clock: this host's may jump.
    pub async fn new_request_id(&self) -> Result<RequestId, EngineError> {
        let clock_ms = self.shared.clock_ms().await?;
        Ok(RequestId::new(clock_ms, rand::random()))
    }

    /// The devices that the engine reaches.
    pub fn devices(&self) -> &DeviceSlots {
        &self.shared.placement.devices
    }

    /// Reads the pools and the devices of their groups again.
    ///
    /// # Errors
    /// Where the metadata cannot be read.
    pub async fn refresh_placement(&self) -> Result<(), MetaError> {
        self.shared.placement.refresh().await
    }

    /// Takes note of a topology that was just read.
    pub fn take_topology(&self, topology: &Arc<Topology>) {
        self.shared.placement.take(topology);
    }

    pub fn config(&self) -> &EngineConfig {
        &self.shared.config
    }

    /// Counts what the pipeline does for clients.
    pub fn foreground(&self) -> &Foreground {
        &self.shared.config.foreground
    }

    /// Whether a version of `bucket` has its bytes in this partition's part of a pool, or in no pool at all.
    ///
    /// # Errors
    /// Where the metadata cannot be read.
    pub async fn is_in(
        &self,
        bucket: BucketId,
        content: &Content,
        pool: PoolId,
    ) -> Result<bool, EngineError> {
        let Content::Segments(segments) = content else { return Ok(true) };
        if bucket.partition() != self.partition() {
            return Ok(false);
        }
        if !self.shared.placement.has_class_pools() {
            return Ok(true);
        }
        // Parts of a multipart upload may be of different pools, where one was made meanwhile.
        for segment in segments {
            let record = self.shared.meta.ask(SegmentOf { id: segment.id }).await?;
            if record.ok_or(EngineError::Gone)?.domain.pool() != pool {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Where objects of a storage class are written.
    pub fn pool_for(&self, class: Option<&str>) -> PoolId {
        class.map_or(PoolId::FIRST, |class| self.shared.placement.pool_for(class))
    }

    pub fn metrics(&self) -> &GatewayMetrics {
        &self.shared.metrics
    }
}

impl Shared {
    fn start(meta: Meta, devices: DeviceSlots, resources: Arc<Resources>) -> (Arc<Self>, Packer) {
        let placement = Placement::new(meta.clone(), devices);
        let shared = Arc::new(Self { meta, placement, clock: MetaClock::default(), resources });
        (shared.clone(), Packer::new(shared))
    }

    /// The metadata's own clock, in milliseconds, as of a moment ago.
    pub async fn clock_ms(&self) -> Result<u64, EngineError> {
        if let Some(clock_ms) = self.clock.now() {
            return Ok(clock_ms);
        }
        let clock_ms = self.meta.ask(HeaderNow {}).await?.map_or(0, |header| header.clock_ms);
        self.clock.set(clock_ms);
        Ok(clock_ms)
    }
}

pub fn new_pack_id(pg: PgId) -> PackId {
    PackId::new(pg, rand::random())
}

pub fn new_segment_id() -> SegmentId {
    SegmentId(rand::random())
}

pub fn new_lease_id() -> LeaseId {
    LeaseId(rand::random())
}

pub fn new_upload_id() -> UploadId {
    let mut id: [u8; 16] = rand::random();
    // Of one key, S3 lists uploads in the order in which they were begun.
    id[..6].copy_from_slice(&unix_ms().to_be_bytes()[2..]);
    UploadId(id)
}
