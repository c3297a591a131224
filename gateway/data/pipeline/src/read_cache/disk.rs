//! The read cache's tier on a local disk: one file for each chunk, named by the chunk's hash.
//!
//! Files are not synced, and each read checks the hash, so a torn or damaged file is a miss. One thread writes and
//! removes files. Reads never wait for it: when it falls behind, chunks are not cached.

use super::{Admission, ReadCacheMetrics, estimated_entries};
use bytes::Bytes;
use crossbeam_channel::{Receiver, Sender, bounded};
use holdfast_core::ids::ChunkId;
use holdfast_meta_raft_machine::records::ChunkRef;
use quick_cache::{Lifecycle, Weighter, sync::Cache};
use std::{
    fs,
    hash::RandomState,
    io::{self, Read},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
    thread,
    time::{Duration, Instant},
};
use tokio::{sync::Semaphore, time::timeout};

/// The cache touches nothing in the configured directory outside this subdirectory.
const SUBDIRECTORY: &str = "holdfast-read-cache";

/// Chunks that wait to be written. Each is a copy of at most 1 MiB, or 2 MiB in a bucket with large chunks.
const WRITE_QUEUE: usize = 32;

/// A file counts as at least this many bytes, which bounds the number of files and the index's memory.
const FILE_BYTES_MIN: u64 = 32 << 10;

/// In a large directory a file counts as more, so that there are at most this many.
const FILES_MAX: u64 = 1 << 21;

/// Concurrent reads. A disk that hangs blocks no more threads than this.
const READS_MAX: usize = 32;

/// A slower read is a miss.
const READ_TIMEOUT: Duration = Duration::from_millis(500);

/// How long the tier is skipped after a read timed out.
const PAUSE: Duration = Duration::from_secs(10);

#[derive(Clone)]
struct Files {
    dir: PathBuf,
    weight_min: u64,
}

impl Files {
    fn path(&self, id: ChunkId) -> PathBuf {
        let name = hex::encode(id.as_bytes());
        self.dir.join(&name[..2]).join(name)
    }
}

impl Weighter<ChunkId, u64> for Files {
    fn weight(&self, _: &ChunkId, bytes: &u64) -> u64 {
        bytes.next_multiple_of(4096).max(self.weight_min)
    }
}

/// Files of evicted entries. They are removed after the index's lock is released.
#[derive(Default)]
struct Evicted(Vec<PathBuf>);

impl Drop for Evicted {
    fn drop(&mut self) {
        for path in &self.0 {
            let _already_gone = fs::remove_file(path);
        }
    }
}

impl Lifecycle<ChunkId, u64> for Files {
    type RequestState = Evicted;

    fn on_evict(&self, evicted: &mut Evicted, id: ChunkId, _: u64) {
        evicted.0.push(self.path(id));
    }
}

/// The files and their index, which readers share with the writer thread.
struct Store {
    files: Files,
    /// The size of each file.
    index: Cache<ChunkId, u64, Files, RandomState, Files>,
    metrics: ReadCacheMetrics,
}

pub struct DiskCache {
    store: Arc<Store>,
    admission: Admission,
    writes: Sender<(ChunkId, Bytes)>,
    reads: Arc<Semaphore>,
    paused_until: Mutex<Instant>,
}

impl DiskCache {
    /// Opens the cache in `dir`. Files of earlier runs are indexed in the background.
    pub fn open(dir: &Path, capacity: u64, metrics: ReadCacheMetrics) -> io::Result<Self> {
        let files =
            Files { dir: dir.join(SUBDIRECTORY), weight_min: FILE_BYTES_MIN.max(capacity / FILES_MAX) };
        fs::create_dir_all(&files.dir)?;
        let probe = files.dir.join("write-test");
        fs::write(&probe, [])?;
        fs::remove_file(&probe)?;
        let entries = estimated_entries(capacity);
        let index = Cache::with(entries, capacity, files.clone(), RandomState::new(), files.clone());
        let (store, (writes, queue)) = (Arc::new(Store { files, index, metrics }), bounded(WRITE_QUEUE));
        let writer = store.clone();
        thread::Builder::new().name("read-cache".to_owned()).spawn(move || {
            writer.index_existing_files();
            writer.write_queued(&queue);
        })?;
        let reads = Arc::new(Semaphore::new(READS_MAX));
        Ok(Self {
            store,
            admission: Admission::new(capacity),
            writes,
            reads,
            paused_until: Mutex::new(Instant::now()),
        })
    }

    /// Reads chunks, verified and in order. The answer is empty if none of them can be read in time.
    pub async fn get(&self, chunks: Vec<ChunkRef>) -> Vec<Option<Bytes>> {
        let paused_until = || self.paused_until.lock().unwrap_or_else(PoisonError::into_inner);
        if Instant::now() < *paused_until()
            || !chunks.iter().any(|chunk| self.store.index.contains_key(&chunk.id))
        {
            return Vec::new();
        }
        let store = self.store.clone();
        let reading = async {
            let permit = self.reads.clone().acquire_owned().await.ok()?;
            let read = move || {
                let _permit = permit;
                chunks.into_iter().map(|chunk| store.read(chunk)).collect::<Vec<_>>()
            };
            tokio::task::spawn_blocking(read).await.ok()
        };
        let Ok(found) = timeout(READ_TIMEOUT, reading).await else {
            let now = Instant::now();
            if std::mem::replace(&mut *paused_until(), now + PAUSE) <= now {
                tracing::warn!(dir = %self.store.files.dir.display(), "the read cache directory is slow: skipping it for {PAUSE:?}");
            }
            return Vec::new();
        };
        let found = found.unwrap_or_default();
        self.store.metrics.disk.hits.inc_by(found.iter().flatten().count() as u64);
        found
    }

    /// Queues a fetched chunk for writing, if it is admitted and the queue has room.
    pub fn offer(&self, chunk: ChunkRef, bytes: &[u8], shared: bool) {
        if !self.writes.is_full() && self.admission.admits(chunk, self.store.index.weight(), shared) {
            let _queue_is_full = self.writes.try_send((chunk.id, Bytes::copy_from_slice(bytes)));
        }
    }
}

impl Store {
    fn read(&self, chunk: ChunkRef) -> Option<Bytes> {
        self.index.get(&chunk.id)?;
        let path = self.files.path(chunk.id);
        let mut bytes = Vec::with_capacity(chunk.plain as usize);
        let read =
            fs::File::open(&path).and_then(|file| file.take(chunk.plain.into()).read_to_end(&mut bytes));
        if read.is_ok() && ChunkId::of(&bytes) == chunk.id {
            return Some(bytes.into());
        }
        // A missing file was evicted just now, or removed by an operator.
        if !read.is_err_and(|error| error.kind() == io::ErrorKind::NotFound) {
            tracing::warn!(path = %path.display(), "damaged read cache file removed");
            self.metrics.disk.damaged.inc();
        }
        self.index.remove(&chunk.id);
        self.metrics.disk.bytes.set(self.index.weight() as i64);
        let _already_gone = fs::remove_file(path);
        None
    }

    fn insert(&self, id: ChunkId, bytes: u64) {
        self.index.insert(id, bytes);
        self.metrics.disk.bytes.set(self.index.weight() as i64);
    }

    fn index_existing_files(&self) {
        let list = |dir: PathBuf| fs::read_dir(dir).into_iter().flatten().flatten();
        for file in list(self.files.dir.clone()).flat_map(|dir| list(dir.path())) {
            let name = hex::decode(file.file_name().as_encoded_bytes()).unwrap_or_default();
            if let Some(id) = ChunkId::from_slice(&name).filter(|id| self.files.path(*id) == file.path())
                && let Ok(metadata) = file.metadata()
            {
                self.insert(id, metadata.len());
            }
        }
    }

    fn write_queued(&self, queue: &Receiver<(ChunkId, Bytes)>) {
        let mut failing = false;
        for (id, bytes) in queue.iter().filter(|(id, _)| !self.index.contains_key(id)) {
            let path = self.files.path(id);
            let created = path.parent().map_or(Ok(()), fs::create_dir_all);
            match created.and_then(|()| fs::write(&path, &bytes)) {
                Ok(()) => {
                    failing = false;
                    self.insert(id, bytes.len() as u64);
                }
                Err(error) => {
                    if !std::mem::replace(&mut failing, true) {
                        tracing::warn!(path = %path.display(), %error, "cannot write to the read cache directory");
                    }
                    let _never_created = fs::remove_file(path);
                }
            }
        }
    }
}
