//! The gateway's cache of verified chunks, in memory and optionally on a local disk.
//!
//! A chunk is named by the hash of its bytes, so an entry is never stale. Encrypted chunks are cached as ciphertext.
//! Authorization and the current version are not cached. Concurrent misses of one chunk share one fetch.

mod admission;
mod disk;
mod metrics;
#[cfg(test)]
mod tests;

use crate::{ReadFuture, engine::EngineError};
use admission::Admission;
use bytes::Bytes;
use disk::DiskCache;
use holdfast_core::ids::{ChunkId, SegmentId};
use holdfast_meta_raft_machine::records::{ChunkRef, Segment};
pub use metrics::ReadCacheMetrics;
use quick_cache::{Weighter, sync::Cache};
use std::{
    collections::{HashMap, hash_map},
    path::PathBuf,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};
use tokio::{
    sync::watch,
    time::{Instant, timeout_at},
};

/// The memory that an entry takes beside its bytes.
const ENTRY_OVERHEAD: u64 = 256;

/// The chunk size from which the number of entries is estimated. It sizes the indexes and is no limit.
const TYPICAL_CHUNK: u64 = 128 << 10;

/// One part in this many of the memory budget holds segments' chunk lists.
const SEGMENT_SHARE: u64 = 64;

/// How long a read waits for another read's fetch before it fetches the chunk itself. A download is only polled while
/// its client reads, so a stalled client must not block others.
const SHARED_FETCH_TIMEOUT: Duration = Duration::from_secs(2);

/// Sizes of the read cache. The default is no cache.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReadCacheConfig {
    pub memory_bytes: u64,
    /// A directory, and the bytes that the cache may use in it.
    pub disk: Option<(PathBuf, u64)>,
}

/// Reads chunks from the cluster's disks, verified and in order.
type Fetch<'a> = dyn Fn(Vec<ChunkRef>) -> ReadFuture<'a, Result<Vec<Bytes>, EngineError>> + Send + Sync + 'a;

/// A chunk in memory. The checksum detects bit flips at a fraction of the cost of the chunk's hash.
#[derive(Clone)]
struct Entry {
    bytes: Bytes,
    checksum: u64,
}

fn checksum(bytes: &[u8]) -> u64 {
    crc_fast::checksum(crc_fast::CrcAlgorithm::Crc32Iscsi, bytes)
}

#[derive(Clone)]
struct ByBytes;

impl Weighter<ChunkId, Entry> for ByBytes {
    fn weight(&self, _: &ChunkId, entry: &Entry) -> u64 {
        entry.bytes.len() as u64 + ENTRY_OVERHEAD
    }
}

impl Weighter<SegmentId, Arc<Segment>> for ByBytes {
    fn weight(&self, _: &SegmentId, segment: &Arc<Segment>) -> u64 {
        size_of_val(segment.chunks.as_slice()) as u64 + ENTRY_OVERHEAD
    }
}

type InFlight = HashMap<ChunkId, watch::Receiver<Option<Bytes>>>;

pub struct ReadCache {
    memory: Cache<ChunkId, Entry, ByBytes>,
    admission: Admission,
    segments: Cache<SegmentId, Arc<Segment>, ByBytes>,
    disk: Option<DiskCache>,
    in_flight: Mutex<InFlight>,
    metrics: ReadCacheMetrics,
}

/// The duty to fetch a chunk for all reads that miss it. If it is dropped unfulfilled, they fetch it themselves.
struct Claim<'a> {
    cache: &'a ReadCache,
    chunk: ChunkRef,
    waiters: watch::Sender<Option<Bytes>>,
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        self.cache.in_flight().remove(&self.chunk.id);
    }
}

impl Claim<'_> {
    /// Whether another read waits for the chunk. The table of fetches holds one receiver itself.
    fn is_shared(&self) -> bool {
        self.waiters.receiver_count() > 1
    }

    fn fulfil(self, bytes: &Bytes) {
        let cache = self.cache;
        if cache.admission.admits(self.chunk, cache.memory.weight(), self.is_shared()) {
            // A copy, because `bytes` is a slice of a larger pooled buffer.
            let entry = Entry { checksum: checksum(bytes), bytes: Bytes::copy_from_slice(bytes) };
            cache.memory.insert(self.chunk.id, entry);
            cache.metrics.memory.bytes.set(cache.memory.weight() as i64);
        }
        self.waiters.send_replace(Some(bytes.clone()));
    }
}

impl ReadCache {
    /// Opens the cache, or returns `None` if it is turned off.
    ///
    /// # Errors
    /// If the cache directory cannot be created or written.
    pub fn open(config: &ReadCacheConfig, metrics: ReadCacheMetrics) -> Result<Option<Self>, EngineError> {
        if config.memory_bytes == 0 && config.disk.is_none() {
            return Ok(None);
        }
        let open_disk = |(dir, bytes): &(PathBuf, u64)| {
            let opened = DiskCache::open(dir, *bytes, metrics.clone());
            opened.map_err(|source| EngineError::CacheDir { dir: dir.clone(), source })
        };
        let segment_bytes = config.memory_bytes / SEGMENT_SHARE;
        let chunk_bytes = config.memory_bytes - segment_bytes;
        let entries = estimated_entries(chunk_bytes);
        Ok(Some(Self {
            disk: config.disk.as_ref().map(open_disk).transpose()?,
            memory: Cache::with_weighter(entries, chunk_bytes, ByBytes),
            admission: Admission::new(chunk_bytes),
            segments: Cache::with_weighter(entries, segment_bytes, ByBytes),
            in_flight: Mutex::default(),
            metrics,
        }))
    }

    pub fn segment(&self, id: SegmentId) -> Option<Arc<Segment>> {
        self.segments.get(&id)
    }

    pub fn insert_segment(&self, id: SegmentId, segment: Arc<Segment>) {
        self.segments.insert(id, segment);
    }

    /// Returns the bytes of `chunks` in order, and calls `fetch` for those that are not cached.
    ///
    /// # Errors
    /// Those of `fetch`.
    pub async fn read(&self, chunks: &[ChunkRef], fetch: &Fetch<'_>) -> Result<Vec<Bytes>, EngineError> {
        let mut found: Vec<Option<Bytes>> = chunks.iter().map(|chunk| self.get(chunk.id)).collect();
        let (mut claims, mut waits) = (Vec::new(), Vec::new());
        for (at, &chunk) in chunks.iter().enumerate() {
            if found[at].is_some() {
                continue;
            }
            match self.in_flight().entry(chunk.id) {
                hash_map::Entry::Occupied(other) => waits.push((at, other.get().clone())),
                hash_map::Entry::Vacant(vacant) => {
                    let (waiters, receiver) = watch::channel(None);
                    vacant.insert(receiver);
                    claims.push((at, Claim { cache: self, chunk, waiters }));
                }
            }
        }
        // Claims are fulfilled before any wait, so two reads never wait for each other.
        self.load(claims, &mut found, fetch).await?;
        let deadline = Instant::now() + SHARED_FETCH_TIMEOUT;
        let mut abandoned = Vec::new();
        for (at, mut receiver) in waits {
            let shared =
                async { receiver.wait_for(Option::is_some).await.ok().and_then(|bytes| bytes.clone()) };
            found[at] = timeout_at(deadline, shared).await.ok().flatten();
            match found[at] {
                Some(_) => self.metrics.shared_hits.inc(),
                None => abandoned.push(at),
            }
        }
        let fetched = self.fetch(abandoned.iter().map(|at| chunks[*at]).collect(), fetch).await?;
        for (at, bytes) in abandoned.into_iter().zip(fetched) {
            found[at] = Some(bytes);
        }
        found.into_iter().collect::<Option<_>>().ok_or(EngineError::Gone)
    }

    /// Fulfils claims from the cache directory, and the rest from the cluster.
    async fn load(
        &self,
        claims: Vec<(usize, Claim<'_>)>,
        found: &mut [Option<Bytes>],
        fetch: &Fetch<'_>,
    ) -> Result<(), EngineError> {
        let mut on_disk = match &self.disk {
            Some(disk) => disk.get(claims.iter().map(|(_, claim)| claim.chunk).collect()).await.into_iter(),
            None => Vec::new().into_iter(),
        };
        let mut missing = Vec::new();
        for (at, claim) in claims {
            found[at] = on_disk.next().flatten();
            match &found[at] {
                Some(bytes) => claim.fulfil(bytes),
                None => missing.push((at, claim)),
            }
        }
        let fetched = self.fetch(missing.iter().map(|(_, claim)| claim.chunk).collect(), fetch).await?;
        for ((at, claim), bytes) in missing.into_iter().zip(fetched) {
            if let Some(disk) = &self.disk {
                disk.offer(claim.chunk, &bytes, claim.is_shared());
            }
            claim.fulfil(&bytes);
            found[at] = Some(bytes);
        }
        Ok(())
    }

    async fn fetch(&self, chunks: Vec<ChunkRef>, fetch: &Fetch<'_>) -> Result<Vec<Bytes>, EngineError> {
        if chunks.is_empty() {
            return Ok(Vec::new());
        }
        self.metrics.misses.inc_by(chunks.len() as u64);
        fetch(chunks).await
    }

    /// A chunk from memory. A damaged entry is removed and counts as a miss.
    fn get(&self, id: ChunkId) -> Option<Bytes> {
        let entry = self.memory.get(&id)?;
        if checksum(&entry.bytes) != entry.checksum {
            tracing::warn!(chunk = %id, "damaged read cache entry in memory: check this host's RAM");
            self.metrics.memory.damaged.inc();
            self.memory.remove(&id);
            return None;
        }
        self.metrics.memory.hits.inc();
        Some(entry.bytes)
    }

    fn in_flight(&self) -> MutexGuard<'_, InFlight> {
        self.in_flight.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn estimated_entries(capacity: u64) -> usize {
    (capacity / TYPICAL_CHUNK).clamp(1, 1 << 20) as usize
}
