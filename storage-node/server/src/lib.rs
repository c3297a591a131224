//! A device in service: its directory, its shard store, and the thread that writes.
//!
//! Writes from all gateways meet in one queue, and what waits there shares a sync. Reads go straight to the store. A
//! failed write or sync takes the device out of service until it is reopened. A device that cannot be opened is left
//! out, and the others serve.

mod access;
mod background;
mod backing;
mod faults;
mod foreground;
mod history;
mod index;
mod linger;
mod load;
mod metrics;
mod notes;
mod remote;
mod seeks;
mod service;
mod slowness;
mod superblock;
mod writer;

pub use access::DeviceAccess;
pub use backing::Backing;
pub use remote::RemoteDevice;
pub use service::{DeviceSet, ShardService};

pub use faults::{DiskMonitor, ask_disks};
pub use foreground::Foreground;
pub use index::IndexOptions;
pub use metrics::{DeviceMetrics, DeviceSeries};
pub use notes::ScrubProgress;
pub use superblock::{Superblock, SuperblockError};
pub use writer::Flush;

use background::BackgroundSlots;
use bytes::Bytes;
use crossbeam_channel::{Sender, bounded};
use holdfast_core::{
    history::Marks,
    ids::{DeviceId, Incarnation, PartitionId},
    kv::KvError,
};
use holdfast_kv::{Family, durable::DirLock};
use holdfast_storage_node_store::{
    FsDisk, Inventory, PutShard, ReadOptions, Recovered, ScrubEntry, ShardError, ShardId, ShardStore, Space,
    Usage,
};
use seeks::SeekDetector;
use slowness::Operation;
use std::{
    io,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::{Duration, Instant},
};
use thiserror::Error;
use tokio::{
    sync::{Semaphore, oneshot},
    time::timeout,
};
use writer::{Answer, Put, write_batches};

/// Shards that wait for the writing thread; more are refused. Each keeps its pack's buffer in memory, so that a disk that
/// hangs must not gather many.
const QUEUE: usize = 64;

/// Threads that wait for one disk at once.
const WAITING_MAX: usize = 32;

/// How long a disk is waited for.
const PATIENCE: Duration = Duration::from_secs(30);

/// How long dropping a device waits for its files to be closed. A stop has five seconds for all devices.
const CLOSE_WAIT: Duration = Duration::from_secs(2);

/// A device that cannot serve.
#[derive(Debug, Error)]
pub enum DeviceError {
    #[error("{path}: {source}")]
    Io { path: PathBuf, source: io::Error },
    #[error("{0} is in use by another process")]
    InUse(PathBuf),
    #[error(transparent)]
    Superblock(#[from] SuperblockError),
    #[error("the device's index is damaged: {0}")]
    Index(#[from] KvError),
    #[error(
        "the device's index {target} is missing. Mount its disk; or, if that disk is lost, remove the link {link} to \
             rebuild the index from the device"
    )]
    IndexMissing { link: PathBuf, target: PathBuf },
    #[error("the device's shards cannot be opened: {0}")]
    Store(#[from] ShardError),
    #[error(
        "{path} is empty, but device {slot} should be there. Mount its disk or, if the disk was replaced, \
         run \"holdfast device replace {slot}\""
    )]
    Empty { path: PathBuf, slot: DeviceId },
    #[error(
        "{path} holds an earlier disk of device {slot}, and is ignored. To use this disk again, run \
         \"holdfast device replace {slot}\""
    )]
    Another { path: PathBuf, slot: DeviceId },
    #[error("{path} holds the disk of device {slot}, which belongs in host {host}. Move it back there")]
    Misplaced { path: PathBuf, slot: DeviceId, host: String },
    #[error(
        "{path} is on the system disk, but device {slot} had a disk of its own. Mount the new disk there. To store data on \
         the system disk, use \"holdfast device add\" with another directory"
    )]
    OnSystemDisk { path: PathBuf, slot: DeviceId },
}

type FsStore = ShardStore<FsDisk, Family>;

/// A device in service. Cheap to clone; the thread ends when the last clone is dropped.
#[derive(Clone)]
pub struct Device {
    dir: PathBuf,
    slot: DeviceId,
    incarnation: Incarnation,
    backing: Backing,
    store: Arc<FsStore>,
    metrics: DeviceMetrics,
    /// Dropped after `store`, so that its thread has the last reference.
    writer: Arc<Writer>,
    health: Arc<Health>,
    /// Held while a root, the marks or the count of read errors are replaced.
    rooting: Arc<Mutex<()>>,
    scrub: Arc<Mutex<ScrubProgress>>,
    /// As they are on the disk.
    marks: Arc<Mutex<Marks>>,
    waiting: Arc<Semaphore>,
    background: BackgroundSlots,
    seeks: Arc<SeekDetector>,
    /// Something takes longer than anybody waits.
    hangs: Arc<AtomicBool>,
    /// Held while space is given back.
    maintaining: Arc<Mutex<()>>,
}

/// Whether a device has failed, and what identifies it in the log.
struct Health {
    slot: DeviceId,
    dir: PathBuf,
    failed: AtomicBool,
    /// Kept here, so that choosing a placement group never waits for a disk.
    nearly_full: AtomicBool,
}

impl Health {
    /// Marks the device as failed. It returns to service only by being reopened.
    fn take_out_of_service(&self, error: &ShardError) {
        tracing::error!(device = %self.slot, path = %self.dir.display(), %error, "disk out of service");
        let had_failed = self.failed.swap(true, Ordering::AcqRel);
        if !had_failed && let ShardError::Index(error) = error {
            index::count_error(&self.dir, error, Instant::now());
        }
    }
}

/// The writing thread. It also closes the store, which can hang.
struct Writer {
    queue: Option<Sender<Put>>,
    /// Passes the thread a sender, which it drops when the store is closed.
    close: Sender<Sender<()>>,
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.queue = None;
        let (closing, closed) = bounded(0);
        if self.close.send(closing).is_ok() {
            let _closed_or_hung = closed.recv_timeout(CLOSE_WAIT);
        }
    }
}

impl Device {
    /// Opens the device in `dir` for `slot` of `cluster`, formatting an empty directory with the incarnation `fresh`.
    ///
    /// # Errors
    /// Where it belongs elsewhere, is damaged, or its disk fails.
    pub fn open(
        dir: &Path,
        cluster: &str,
        slot: DeviceId,
        fresh: Incarnation,
        metrics: DeviceMetrics,
    ) -> Result<(Self, Recovered), DeviceError> {
        Self::open_with(dir, cluster, slot, fresh, metrics, &IndexOptions::default())
    }

    /// As [`Device::open`], with options for the index.
    ///
    /// # Errors
    /// As [`Device::open`].
    pub fn open_with(
        dir: &Path,
        cluster: &str,
        slot: DeviceId,
        fresh: Incarnation,
        metrics: DeviceMetrics,
        index: &IndexOptions,
    ) -> Result<(Self, Recovered), DeviceError> {
        let io = |source| DeviceError::Io { path: dir.to_owned(), source };
        let (lock, incarnation) = metrics.monitor.track(|| {
            if !Self::is_there(dir) {
                holdfast_kv::mounts::require_mounted(dir).map_err(io)?;
            }
            holdfast_kv::durable::create_dir(dir).map_err(io)?;
            // A device that was taken out of service may still be in use by what began before.
            let lock =
                DirLock::acquire(dir).map_err(io)?.ok_or_else(|| DeviceError::InUse(dir.to_owned()))?;
            Ok::<_, DeviceError>((lock, Superblock::open_or_format(dir, cluster, slot, fresh)?.incarnation))
        })?;
        metrics.monitor.attach(dir, incarnation);
        let (store, recovered) = index::open_store(dir, incarnation, index)?;
        let store = Arc::new(store);
        let (sender, receiver) = bounded(QUEUE);
        let health =
            Arc::new(Health { slot, dir: dir.to_owned(), failed: false.into(), nearly_full: false.into() });
        let (writing, written, failing) = (store.clone(), metrics.clone(), health.clone());
        let (close, told_to_close) = bounded(1);
        thread::Builder::new()
            .name(format!("device-{slot}"))
            .spawn(move || {
                write_batches(&writing, &receiver, &written, &failing);
                drop(receiver);
                let _closing = told_to_close.recv();
                drop((writing, lock));
            })
            .map_err(io)?;
        let writer = Arc::new(Writer { queue: Some(sender), close });
        let device = Self {
            dir: dir.to_owned(),
            slot,
            incarnation,
            backing: Backing::of(dir),
            store,
            metrics,
            writer,
            health,
            rooting: Arc::default(),
            scrub: Arc::default(),
            marks: Arc::new(Mutex::new(Self::marks_in(dir))),
            waiting: Arc::new(Semaphore::new(WAITING_MAX)),
            background: BackgroundSlots::new(),
            seeks: Arc::default(),
            hangs: Arc::default(),
            maintaining: Arc::default(),
        };
        device.show_usage();
        Ok((device, recovered))
    }

    /// Whether a directory is a device's already.
    pub fn is_there(dir: &Path) -> bool {
        Superblock::read(dir).is_ok_and(|found| found.is_some())
    }

    pub fn slot(&self) -> DeviceId {
        self.slot
    }

    pub fn incarnation(&self) -> Incarnation {
        self.incarnation
    }

    /// Stores a shard; durable when this returns.
    ///
    /// # Errors
    /// As [`ShardStore::put`]'s inner ones.
    pub async fn put(&self, shard: PutShard, flush: Flush) -> Result<(), ShardError> {
        let stopped = || ShardError::Disk(io::Error::other("the device has stopped"));
        let slot = self.background.for_write(shard.class).await?;
        // The shard that was to end the wait for a shared flush may get no slot before that flush.
        let is_last = slot.as_ref().is_some_and(|slot| slot.semaphore().available_permits() == 0);
        let flush = if is_last { Flush::Now } else { flush };
        let (answer, outcome) = oneshot::channel();
        let queue = self.writer.queue.as_ref().ok_or_else(stopped)?;
        queue
            .try_send(Put { shard, flush, answer: Answer { sender: answer, _slot: slot } })
            .map_err(|_| stopped())?;
        outcome.await.map_err(|_| stopped())?
    }

    /// Whether the directory still is the device that was opened: it may have been emptied, or another disk mounted.
    pub fn is_in_place(&self) -> bool {
        match self.metrics.monitor.track(|| Superblock::read(&self.dir)) {
            Ok(found) => found.is_some_and(|found| found.incarnation == self.incarnation),
            // Damaged or unreadable: the shards may be whole, and say themselves where they are not.
            Err(_) => true,
        }
    }

    /// Whether the device must be opened again before it can be used.
    pub fn has_failed(&self) -> bool {
        self.health.failed.load(Ordering::Acquire)
    }

    /// The recent reads and writes, and the current queue depth.
    pub fn recent_load(&self) -> holdfast_proto::DeviceLoad {
        let writes = self.writer.queue.as_ref().map_or(0, Sender::len);
        let queued = (writes + WAITING_MAX.saturating_sub(self.waiting.available_permits())) as u32;
        holdfast_proto::DeviceLoad { queued, ..self.metrics.load.recent(Instant::now()) }
    }

    /// Whether the disk does not answer: it may, later.
    pub fn hangs(&self) -> bool {
        self.hangs.load(Ordering::Acquire) || self.metrics.monitor.stalled_for() >= PATIENCE
    }

    /// Does what waits for the disk on a thread of its own, and not on many at once: a disk that hangs must not take all the
    /// threads that others need, nor their time.
    ///
    /// # Errors
    /// The work's own, and [`ShardError::Unreachable`] where it takes too long; it goes on then.
    pub async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> Result<T, ShardError> + Send + 'static,
    ) -> Result<T, ShardError> {
        let done = async {
            let permit = self.waiting.clone().acquire_owned().await;
            let device = self.clone();
            let result = tokio::task::spawn_blocking(move || {
                // Kept by the thread: whoever asked may have gone.
                let _permit = permit;
                let result = work(&device);
                device.hangs.store(false, Ordering::Release);
                result
            });
            result.await.unwrap_or_else(|error| Err(ShardError::Disk(io::Error::other(error))))
        };
        timeout(PATIENCE, done).await.unwrap_or_else(|_| {
            // Whatever is still under way says when it is done.
            self.hangs.store(self.waiting.available_permits() < WAITING_MAX, Ordering::Release);
            Err(ShardError::Unreachable("its disk does not answer".to_owned()))
        })
    }

    /// Reads a range of a shard. Blocks on the disk.
    ///
    /// # Errors
    /// As [`ShardStore::read`].
    pub fn read(
        &self,
        id: ShardId,
        offset: u32,
        len: u32,
        options: ReadOptions,
    ) -> Result<Bytes, ShardError> {
        let start = Instant::now();
        let options = ReadOptions { prefetch: options.prefetch && self.seeks.is_seeking(), ..options };
        let result = self.observe_read(len, || self.store.read_with(id, offset, len, options));
        self.seeks.record(start.elapsed());
        self.metrics.load.reads.record(result.as_ref().map_or(0, Bytes::len), start.elapsed());
        result.inspect(|bytes| self.metrics.read_bytes.inc_by(bytes.len() as u64))
    }

    /// Runs a read of `len` bytes, and records its time or its error.
    fn observe_read<T>(
        &self,
        len: u32,
        read: impl FnOnce() -> Result<T, ShardError>,
    ) -> Result<T, ShardError> {
        let start = Instant::now();
        let result = self.noticed(self.metrics.monitor.track(read));
        match &result {
            Ok(_) => self.metrics.monitor.record(Operation::Read, len as usize, start.elapsed()),
            Err(ShardError::NotFound) => {}
            Err(_) => self.metrics.read_errors.inc(),
        }
        result
    }

    /// Counts read errors, and takes the device out of service where its index fails. Reopening rebuilds a damaged index.
    fn noticed<T>(&self, read: Result<T, ShardError>) -> Result<T, ShardError> {
        let read = read.inspect_err(|error| self.metrics.monitor.count_read_error(&self.dir, error));
        if let Err(error @ ShardError::Index(_)) = &read {
            self.health.take_out_of_service(error);
        }
        read
    }

    /// As [`ShardStore::delete`].
    ///
    /// # Errors
    /// Where the index fails.
    pub fn delete(&self, ids: &[ShardId]) -> Result<(), ShardError> {
        self.noticed(self.store.delete(ids))
    }

    /// As [`ShardStore::inventory`].
    ///
    /// # Errors
    /// Where the index fails.
    pub fn inventory(&self, after: Option<ShardId>, limit: usize) -> Result<Vec<Inventory>, ShardError> {
        self.noticed(self.store.inventory(after, limit))
    }

    /// Keeps a root of the metadata's archive; durable when this returns.
    ///
    /// # Errors
    /// [`ShardError::Another`] where a newer one is there, and where it cannot be written.
    pub fn write_root(
        &self,
        partition: PartitionId,
        version: notes::Version,
        bytes: &[u8],
    ) -> Result<(), ShardError> {
        let _alone = self.rooting.lock().unwrap_or_else(PoisonError::into_inner);
        if self.root(partition).is_some_and(|(known, _)| known > version) {
            return Err(ShardError::Another);
        }
        self.write_note(&notes::root_of(partition), version, bytes)
    }

    /// Replaces a note durably. Any failure but a full disk takes the device out of service, and is not retried.
    fn write_note(&self, name: &str, version: notes::Version, bytes: &[u8]) -> Result<(), ShardError> {
        if self.has_failed() {
            return Err(ShardError::Disk(io::Error::other("the device is out of service")));
        }
        let written = self.metrics.monitor.track(|| notes::write(&self.dir, name, version, bytes));
        let written = written.map_err(|error| {
            ShardError::from(io::Error::new(error.kind(), format!("cannot write the file {name}: {error}")))
        });
        if let Err(error @ ShardError::Disk(_)) = &written {
            self.health.take_out_of_service(error);
        }
        written
    }

    /// The root of the metadata's archive, if there is one that is whole.
    pub fn root(&self, partition: PartitionId) -> Option<(notes::Version, Bytes)> {
        notes::read(&self.dir, &notes::root_of(partition))
    }

    /// Keeps where the scrub is, for after a restart.
    ///
    /// # Errors
    /// Where it cannot be written.
    pub fn keep_scrub(&self, progress: &[u8]) -> Result<(), ShardError> {
        self.write_note(notes::SCRUB, (0, 0), progress)
    }

    /// What was last [kept](Self::keep_scrub).
    pub fn kept_scrub(&self) -> Option<Bytes> {
        notes::read(&self.dir, notes::SCRUB).map(|(_, bytes)| bytes)
    }

    /// Lets others see where the scrub is.
    pub fn show_scrub(&self, progress: ScrubProgress) {
        *self.scrub.lock().unwrap_or_else(PoisonError::into_inner) = progress;
    }

    /// Where the scrub is.
    pub fn scrub(&self) -> ScrubProgress {
        self.scrub.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// As [`ShardStore::scrub_entries`].
    ///
    /// # Errors
    /// If the index fails.
    pub fn scrub_entries(&self, after: Option<ShardId>, limit: usize) -> Result<Vec<ScrubEntry>, ShardError> {
        self.noticed(self.store.scrub_entries(after, limit))
    }

    /// As [`ShardStore::scrub`].
    ///
    /// # Errors
    /// As [`ShardStore::read`].
    pub fn verify(&self, entry: &ScrubEntry) -> Result<(), ShardError> {
        self.observe_read(entry.len, || self.store.scrub(entry))
    }

    /// As [`ShardStore::note`].
    ///
    /// # Errors
    /// If the index fails.
    pub fn index_note(&self, name: &str) -> Result<Option<Vec<u8>>, ShardError> {
        self.noticed(self.store.note(name))
    }

    /// As [`ShardStore::set_note`].
    ///
    /// # Errors
    /// If the index fails.
    pub fn set_index_note(&self, name: &str, value: Vec<u8>) -> Result<(), ShardError> {
        self.noticed(self.store.set_note(name, Some(value)))
    }

    /// As [`ShardStore::maintain`]; also brings the device's figures up to date.
    ///
    /// # Errors
    /// Where the device fails.
    pub fn maintain(&self) -> Result<(), ShardError> {
        // The one before may not have ended.
        let Ok(_alone) = self.maintaining.try_lock() else { return Ok(()) };
        // Maintenance syncs the index, and a failed sync must not be retried.
        if self.has_failed() {
            return Ok(());
        }
        self.noticed(self.metrics.monitor.track(|| self.store.maintain()))?;
        self.show_usage();
        self.metrics.free_bytes.set(self.store.space()?.free as i64);
        Ok(())
    }

    fn show_usage(&self) {
        publish_usage(&self.store, &self.metrics, &self.health);
    }

    /// Bytes of shards, as last counted.
    pub fn live_bytes(&self) -> u64 {
        self.metrics.live_bytes.get() as u64
    }

    /// How many shards it has, as was last counted: unlike [`Device::usage`], this waits for nobody who writes.
    pub fn shards(&self) -> u64 {
        self.metrics.shards.get() as u64
    }

    /// Whether so much waits for the disk that more would be refused.
    pub fn is_backed_up(&self) -> bool {
        self.writer.queue.as_ref().is_none_or(|queue| queue.len() >= QUEUE / 2)
    }

    /// Whether new data would be refused for want of room.
    pub fn nearly_full(&self) -> bool {
        self.health.nearly_full.load(Ordering::Relaxed)
    }

    pub fn usage(&self) -> Usage {
        self.store.usage()
    }

    /// The file system and the disks that held the device when it was opened.
    pub fn backing(&self) -> &Backing {
        &self.backing
    }

    /// Bytes that new data must leave free on a file system of `total` bytes.
    pub fn reserve_of(total: u64) -> u64 {
        holdfast_storage_node_store::StoreConfig::for_capacity(total).reserve_user
    }

    /// The file system's room.
    ///
    /// # Errors
    /// Where the disk does not tell.
    pub fn space(&self) -> io::Result<Space> {
        self.metrics.monitor.track(|| self.store.space())
    }
}

/// Updates the figures that others read without waiting for the disk.
fn publish_usage(store: &FsStore, metrics: &DeviceMetrics, health: &Health) {
    let usage = store.usage();
    metrics.live_bytes.set(usage.live as i64);
    metrics.shards.set(usage.shards as i64);
    health.nearly_full.store(store.nearly_full().unwrap_or(true), Ordering::Relaxed);
}
