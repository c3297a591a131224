//! Verified chunks and manifest pages, in memory and on a disk of limited size.
//!
//! `entries/SPACE/xx/HASH` holds one entry, and `pins/` has one file for each pinned version. Entries are verified
//! whenever they are read from the disk, so only pinned ones need fsync. Spaces share no entries, so that a space can
//! be removed whole.

pub(crate) mod disk;
mod index;
mod pins;

use self::index::{Index, Slot};
use bytes::Bytes;
use holdfast_client_engine::error::{Error, Result};
use holdfast_core::ids::ChunkId;
use lru::LruCache;
use std::{
    collections::HashMap,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
};
use tokio::sync::Semaphore;

/// The kernel reads a chunk in many small pieces. Memory serves all but the first.
const MEMORY_BYTES_MAX: u64 = 48 << 20;

/// Entries that wait for the disk. Beyond this, fetches slow down to the disk's speed.
const WRITES_MAX: usize = 12;

/// Sizes in bytes, with each entry rounded up to whole disk blocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CacheUsage {
    pub bytes: u64,
    /// Includes what pins in progress have reserved.
    pub pinned_bytes: u64,
    pub limit: u64,
}

/// The name of an entry, which also says how to verify it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Key {
    space_id: u64,
    id: ChunkId,
    is_record: bool,
}

impl Key {
    pub fn chunk(space_id: u64, id: ChunkId) -> Self {
        Self { space_id, id, is_record: false }
    }

    /// An entry that is found by name and ends with a checksum.
    pub fn record(space_id: u64, name: &str) -> Self {
        // Inverted, so that a file whose content is `name` has another key.
        let id = ChunkId(ChunkId::of(name.as_bytes()).0.map(|byte| !byte));
        Self { space_id, id, is_record: true }
    }

    /// Appends the checksum of a record. It covers the key, so a record under the wrong name is rejected.
    pub fn with_checksum(&self, mut body: Vec<u8>) -> Bytes {
        let checksum = self.checksum(&body);
        body.extend_from_slice(checksum.as_bytes());
        body.into_boxed_slice().into()
    }

    pub fn verifies(&self, data: &[u8]) -> bool {
        if !self.is_record {
            return ChunkId::of(data) == self.id;
        }
        data.split_last_chunk::<{ ChunkId::LEN }>().is_some_and(|(body, sum)| self.checksum(body).0 == *sum)
    }

    fn checksum(&self, body: &[u8]) -> ChunkId {
        ChunkId::of(&[self.id.0, ChunkId::of(body).0].concat())
    }

    fn slot(&self) -> Slot {
        Slot { space_id: self.space_id, hash: std::array::from_fn(|at| self.id.0[at]) }
    }
}

/// A cache directory, for one process at a time. Cheap to clone.
#[derive(Clone)]
pub struct ChunkCache(Arc<Shared>);

struct Shared {
    directory: PathBuf,
    limit: u64,
    /// Held while files change, and only by threads that may block. Taken before `state`.
    disk: Mutex<()>,
    /// Never held during I/O.
    state: Mutex<State>,
    write_permits: Arc<Semaphore>,
    is_disk_failing: AtomicBool,
}

struct State {
    index: Index,
    memory: LruCache<Key, Bytes>,
    memory_bytes: u64,
    unwritten: HashMap<Key, Bytes>,
    /// How often each space was removed. Work that began before a removal must not store its results.
    generations: HashMap<u64, u64>,
}

impl State {
    fn generation(&self, space_id: u64) -> u64 {
        self.generations.get(&space_id).copied().unwrap_or(0)
    }

    fn keep_in_memory(&mut self, key: Key, data: Bytes) {
        self.memory_bytes += index::cost(data.len() as u32);
        if let Some(old) = self.memory.put(key, data) {
            self.memory_bytes -= index::cost(old.len() as u32);
        }
        while self.memory_bytes > MEMORY_BYTES_MAX
            && let Some((_, old)) = self.memory.pop_lru()
        {
            self.memory_bytes -= index::cost(old.len() as u32);
        }
    }

    fn in_memory(&self, key: Key) -> Option<&Bytes> {
        self.memory.peek(&key).or_else(|| self.unwritten.get(&key))
    }
}

impl ChunkCache {
    /// Opens or creates a cache, and shrinks it to `limit` bytes. Pinned content stays. Blocks.
    ///
    /// # Errors
    /// If the directory cannot be created or listed.
    pub fn open(directory: &Path, limit: u64) -> Result<Self> {
        let state = State {
            index: Index::default(),
            memory: LruCache::unbounded(),
            memory_bytes: 0,
            unwritten: HashMap::new(),
            generations: HashMap::new(),
        };
        let cache = Self(Arc::new(Shared {
            directory: directory.to_owned(),
            limit,
            disk: Mutex::new(()),
            state: Mutex::new(state),
            write_permits: Arc::new(Semaphore::new(WRITES_MAX)),
            is_disk_failing: AtomicBool::new(false),
        }));
        cache.load_entries()?;
        cache.load_pins()?;
        cache.evict_to(limit);
        Ok(cache)
    }

    pub fn usage(&self) -> CacheUsage {
        let state = self.state();
        CacheUsage {
            bytes: state.index.stored_bytes,
            pinned_bytes: state.index.pinned_bytes,
            limit: self.0.limit,
        }
    }

    /// Disk space that read-ahead can count on.
    pub(crate) fn unpinned_capacity(&self) -> u64 {
        if self.0.is_disk_failing.load(Ordering::Relaxed) {
            return 0;
        }
        self.0.limit.saturating_sub(self.state().index.pinned_bytes)
    }

    /// Read this before a fetch, and pass it along when storing the result.
    pub(crate) fn generation(&self, space_id: u64) -> u64 {
        self.state().generation(space_id)
    }

    /// Whether `get` is expected to find the entry.
    pub(crate) fn contains(&self, key: Key) -> bool {
        let state = self.state();
        state.in_memory(key).is_some() || state.index.is_stored(key.slot())
    }

    /// Whether the entry is on the disk, or is about to be.
    pub(crate) fn is_stored(&self, key: Key) -> bool {
        let state = self.state();
        state.unwritten.contains_key(&key) || state.index.is_stored(key.slot())
    }

    /// Returns a verified entry. A damaged one is removed and reported as missing.
    pub(crate) async fn get(&self, key: Key) -> Result<Option<Bytes>> {
        let generation = {
            let mut state = self.state();
            state.index.touch(key.slot());
            state.memory.promote(&key);
            if let Some(data) = state.in_memory(key) {
                return Ok(Some(data.clone()));
            }
            if !state.index.is_stored(key.slot()) {
                return Ok(None);
            }
            state.generation(key.space_id)
        };
        let found = self.blocking(move |cache| cache.read_entry(key, true)).await?;
        let mut state = self.state();
        if let Some(data) = &found
            && state.generation(key.space_id) == generation
        {
            state.keep_in_memory(key, data.clone());
        }
        Ok(found)
    }

    /// Like `get`, but blocks and does not count as a use.
    pub(crate) fn peek(&self, key: Key) -> Option<Bytes> {
        let in_memory = self.state().in_memory(key).cloned();
        in_memory.or_else(|| self.read_entry(key, false).ok().flatten())
    }

    /// Adds a verified entry. It is written in the background, and a failure to write it is only logged.
    pub(crate) async fn put(&self, key: Key, data: Bytes, generation: u64) {
        let Ok(permit) = self.0.write_permits.clone().acquire_owned().await else { return };
        {
            let mut state = self.state();
            if state.generation(key.space_id) != generation {
                return;
            }
            state.keep_in_memory(key, data.clone());
            state.unwritten.insert(key, data.clone());
        }
        let cache = self.clone();
        tokio::task::spawn_blocking(move || {
            let written = cache.write_entry(key, &data, generation);
            cache.state().unwritten.remove(&key);
            let was_failing = cache.0.is_disk_failing.swap(written.is_err(), Ordering::Relaxed);
            if !was_failing && let Err(error) = written {
                tracing::warn!(%error, "cannot write to the cache: files are read without caching");
            }
            drop(permit);
        });
    }

    /// Waits for the background writes.
    #[cfg(test)]
    pub(crate) async fn flush(&self) {
        drop(self.0.write_permits.acquire_many(WRITES_MAX as u32).await);
    }

    /// Runs disk work outside the async threads.
    pub(crate) async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let cache = self.clone();
        let done = tokio::task::spawn_blocking(move || work(&cache)).await;
        done.map_err(|error| Error::Plain(format!("a cache operation did not finish: {error}")))?
    }

    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.0.state)
    }
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
