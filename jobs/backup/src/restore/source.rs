//! Reads the chunks of a recovery point from the backup's packs.

use super::Opened;
use crate::BackupError;
use bytes::Bytes;
use futures::{StreamExt, TryFutureExt, TryStreamExt, future::BoxFuture};
use holdfast_core::ids::{DomainId, PackId, SegmentId};
use holdfast_gateway_object::open_chunk;
use holdfast_gateway_pipeline::{EngineError, SegmentSource};
use holdfast_meta_raft_archive::backup::Name;
use holdfast_meta_raft_machine::{
    query,
    records::{Chunk, ChunkRef, Segment},
};
use std::{
    collections::VecDeque,
    sync::{
        Arc, Mutex, OnceLock, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
};
use tokio::sync::OnceCell;

/// Packs that stay in memory, because neighbouring chunks and small files share them.
const CACHED_PACKS: usize = 16;

const CHUNKS_AT_ONCE: usize = 2;

/// Chunks are fetched singly until this much of their pack is needed, and then all of it is. A folder's small files can each
/// be in another pack.
const SINGLY_BYTES_MAX: u64 = 512 << 10;

/// What fetching a single chunk costs besides its bytes.
const REQUEST_BYTES: u64 = 32 << 10;

#[derive(Default)]
struct CachedPack {
    needed_bytes: AtomicU64,
    whole: OnceCell<Bytes>,
}

pub(super) struct Source {
    pub opened: Arc<Opened>,
    pub fetched_bytes: AtomicU64,
    /// The fault of the first pack that was missing or damaged.
    pub damage: OnceLock<String>,
    /// The one that was used last is at the front.
    cache: Mutex<VecDeque<(PackId, Arc<CachedPack>)>>,
}

fn unknown(what: &str) -> BackupError {
    BackupError::Inconsistent(format!("a {what} of the file is unknown"))
}

impl Source {
    pub fn new(opened: Arc<Opened>) -> Self {
        Self { opened, fetched_bytes: AtomicU64::new(0), damage: OnceLock::new(), cache: Mutex::default() }
    }

    fn cached(&self, id: PackId) -> Arc<CachedPack> {
        let mut cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        let known = cache.iter().position(|(cached, _)| *cached == id).and_then(|at| cache.remove(at));
        let cell = known.map(|(_, cell)| cell).unwrap_or_default();
        cache.push_front((id, cell.clone()));
        cache.truncate(CACHED_PACKS);
        cell
    }

    async fn pack(&self, id: PackId, cell: &OnceCell<Bytes>) -> Result<Bytes, BackupError> {
        let fetch = async {
            let pack = self.opened.part.origin.repository.packs().get(id).await.inspect_err(|error| {
                if error.is_damage() {
                    self.damage.get_or_init(|| error.to_string());
                }
            })?;
            self.fetched_bytes.fetch_add(pack.len() as u64, Ordering::Relaxed);
            Ok(pack)
        };
        cell.get_or_try_init(|| fetch).await.cloned()
    }

    /// Finds a chunk, and counts it towards the need for its pack.
    fn locate(&self, domain: DomainId, chunk: ChunkRef) -> Result<(ChunkRef, Chunk), BackupError> {
        let place = query::chunks(self.opened.state(), domain, [chunk.id])?
            .pop()
            .flatten()
            .ok_or_else(|| unknown("chunk"))?;
        self.cached(place.pack)
            .needed_bytes
            .fetch_add(u64::from(place.stored) + REQUEST_BYTES, Ordering::Relaxed);
        Ok((chunk, place))
    }

    pub async fn chunk(&self, domain: DomainId, chunk: ChunkRef) -> Result<Bytes, BackupError> {
        self.read(self.locate(domain, chunk)?).await
    }

    async fn read(&self, (chunk, place): (ChunkRef, Chunk)) -> Result<Bytes, BackupError> {
        // This checks the bytes against the chunk's hash in the metadata.
        let open = |stored| open_chunk(chunk.id, place.codec, stored, place.plain as usize).ok();
        let (cached, packs) = (self.cached(place.pack), self.opened.part.origin.repository.packs());
        if cached.needed_bytes.load(Ordering::Relaxed) < SINGLY_BYTES_MAX
            && let Some(bytes) = packs.get_part(place.pack, place.offset, place.stored).await.and_then(open)
        {
            self.fetched_bytes.fetch_add(place.stored.into(), Ordering::Relaxed);
            return Ok(bytes);
        }
        let (pack, start) = (self.pack(place.pack, &cached.whole).await?, place.offset as usize);
        // A copy, so that the chunk does not keep its whole pack in memory.
        let stored = pack.get(start..start + place.stored as usize).map(Bytes::copy_from_slice);
        stored.and_then(open).ok_or(BackupError::Damaged(Name::Pack(place.pack)))
    }

    pub fn read_segment(&self, id: SegmentId) -> Result<(Segment, Vec<ChunkRef>), BackupError> {
        let state = self.opened.state();
        let plain = query::plain_chunks(state, id)?.map(|plain| plain.0).unwrap_or_default();
        Ok((query::segment(state, id)?.ok_or_else(|| unknown("segment"))?, plain))
    }
}

fn wrap(error: BackupError) -> EngineError {
    EngineError::Body(Box::new(error))
}

/// The source's own error, if it is why a transfer failed.
pub(super) fn unwrap(error: EngineError) -> BackupError {
    let EngineError::Body(inner) = error else { return error.into() };
    inner.downcast().map_or_else(|other| EngineError::Body(other).into(), |own| *own)
}

impl SegmentSource for Source {
    fn segment(&self, id: SegmentId) -> BoxFuture<'_, Result<(Segment, Vec<ChunkRef>), EngineError>> {
        Box::pin(async move { self.read_segment(id).map_err(wrap) })
    }

    fn chunks<'a>(
        &'a self,
        domain: DomainId,
        chunks: &'a [ChunkRef],
    ) -> BoxFuture<'a, Result<Vec<Bytes>, EngineError>> {
        let located = Vec::from_iter(chunks.iter().map(|chunk| self.locate(domain, *chunk)));
        let reads = futures::stream::iter(located).map(move |found| async move { self.read(found?).await });
        Box::pin(reads.buffered(CHUNKS_AT_ONCE).try_collect().map_err(wrap))
    }
}
