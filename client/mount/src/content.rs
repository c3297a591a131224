//! Reads one version of one file through the cache, and fetches what the cache lacks.

mod earlier;
mod manifest;
mod read_ahead;
mod source;
#[cfg(test)]
mod tests;

use self::{
    earlier::UsedVersions,
    manifest::{Page, Paginator, Span},
    read_ahead::ReadAhead,
    source::{InFlight, Source},
};
use crate::cache::{ChunkCache, Key, lock};
use bytes::Bytes;
use futures::future::try_join_all;
use holdfast_client_engine::{error::Result, server::Server};
use holdfast_core::ids::ChunkId;
use std::{
    ops::Range,
    sync::{Arc, Mutex},
};
use tokio::sync::{Semaphore, watch};

/// Fetches that readers wait for. Each holds one chunk in memory.
const READ_FETCHES_MAX: usize = 16;

/// Read-ahead fetches of all open files together. Each fills a connection's receive buffer.
const READ_AHEAD_FETCHES_MAX: usize = 4;

/// Chunks in one fetch of a pin: about 64 MiB.
const PIN_BATCH_CHUNKS: usize = 256;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FileVersion {
    pub space_id: u64,
    pub node: u64,
    pub version: u64,
    pub bytes: u64,
}

/// Returns the space's name and the file's present path, or `None` if they are unknown. The server finds and authorizes
/// a version by that path, so this is called before each request, on an async thread.
pub type Locate = Arc<dyn Fn() -> Option<(String, Vec<u8>)> + Send + Sync>;

/// The content of all files of a mount. Cheap to clone.
#[derive(Clone)]
pub struct Contents(Arc<Shared>);

struct Shared {
    server: Arc<dyn Server>,
    cache: ChunkCache,
    online: watch::Receiver<bool>,
    in_flight: InFlight,
    versions: UsedVersions,
    read_permits: Semaphore,
    read_ahead_permits: Arc<Semaphore>,
}

impl Contents {
    pub fn new(server: Arc<dyn Server>, cache: ChunkCache, online: watch::Receiver<bool>) -> Self {
        Self(Arc::new(Shared {
            server,
            cache,
            online,
            in_flight: InFlight::default(),
            versions: UsedVersions::default(),
            read_permits: Semaphore::new(READ_FETCHES_MAX),
            read_ahead_permits: Arc::new(Semaphore::new(READ_AHEAD_FETCHES_MAX)),
        }))
    }

    /// Notes that the cache may have a version, which then serves as the base for downloading the next one.
    pub fn note_version(&self, file: FileVersion) {
        self.0.versions.note(file);
    }

    /// Does no I/O.
    pub fn open(&self, file: FileVersion, locate: Locate) -> OpenContent {
        self.note_version(file);
        OpenContent { source: Source { shared: self.0.clone(), file, locate }, read_ahead: Mutex::default() }
    }

    /// Whether the disk has the whole file. Blocks to read its manifest.
    pub fn is_cached(&self, file: FileVersion) -> bool {
        let cache = &self.0.cache;
        manifest::page_numbers(&(0..file.bytes)).all(|number| {
            let key = manifest::page_key(file, number);
            cache.is_stored(key)
                && cache.peek(key).is_some_and(|data| {
                    Page(data).spans().all(|span| span.is_hole() || cache.is_stored(span.key(file)))
                })
        })
    }

    /// Fetches the whole file and exempts it from eviction. The content and the pin are durable when this returns.
    /// Pinning a file again restores entries that were found damaged.
    ///
    /// # Errors
    /// If pinned files would exceed the cache limit, or the file cannot be fetched or written.
    pub async fn pin(&self, file: FileVersion, locate: Locate) -> Result<()> {
        let (cache, contents) = (&self.0.cache, self.clone());
        if cache.is_pinned(file) && cache.blocking(move |_| Ok(contents.is_cached(file))).await? {
            return Ok(());
        }
        let source = Source { shared: self.0.clone(), file, locate };
        let mut reservation = cache.reserve(file);
        let generation = reservation.generation;
        // Reserve everything first, so that a file that does not fit is refused before it is fetched.
        for number in manifest::page_numbers(&(0..file.bytes)) {
            let (key, page) = (manifest::page_key(file, number), source.page(number).await?);
            let mut entries = vec![(key, page.0.len() as u32)];
            entries.extend(
                page.spans().filter(|span| !span.is_hole()).map(|span| (span.key(file), span.length)),
            );
            reservation.add(&entries)?;
            cache.blocking(move |cache| cache.write_if_missing(key, &page.0, generation)).await?;
        }
        for number in manifest::page_numbers(&(0..file.bytes)) {
            let page = source.page(number).await?;
            let spans: Vec<Span> = page.spans().filter(|span| !span.is_hole()).collect();
            for batch in spans.chunks(PIN_BATCH_CHUNKS) {
                source.prefetch(batch).await?;
                for &span in batch {
                    let (key, data) = (span.key(file), source.chunk(span).await?);
                    cache.blocking(move |cache| cache.write_if_missing(key, &data, generation)).await?;
                }
            }
        }
        cache.blocking(move |_| reservation.commit()).await
    }

    /// Caches a chunk of a file that is being uploaded.
    pub async fn add_chunk(&self, space_id: u64, id: ChunkId, data: Bytes) {
        let (cache, key) = (&self.0.cache, Key::chunk(space_id, id));
        if !cache.is_stored(key) {
            cache.put(key, data, cache.generation(space_id)).await;
        }
    }

    /// Caches the manifest of a version that was just uploaded.
    pub async fn add_manifest(&self, file: FileVersion, chunks: Vec<(ChunkId, u32)>) {
        self.note_version(file);
        let generation = self.0.cache.generation(file.space_id);
        for (key, data) in Paginator::of_chunks(file, chunks) {
            self.0.cache.put(key, data, generation).await;
        }
    }

    /// Makes a file evictable again. Blocks.
    ///
    /// # Errors
    /// If the pin cannot be removed from the disk.
    pub fn unpin(&self, file: FileVersion) -> Result<()> {
        self.0.cache.unpin(file)
    }

    /// Removes a file's chunks from the disk, except those that a pinned file has too. Blocks.
    pub fn evict(&self, file: FileVersion) {
        let cache = &self.0.cache;
        for number in manifest::page_numbers(&(0..file.bytes)) {
            if let Some(data) = cache.peek(manifest::page_key(file, number)) {
                Page(data).spans().for_each(|span| cache.remove_unpinned(span.key(file)));
            }
        }
    }

    /// The versions whose `pin` has finished, in no order.
    pub fn pinned(&self) -> Result<Vec<FileVersion>> {
        Ok(self.0.cache.pinned())
    }

    /// Removes a space's manifests, pins and chunks, after a share was lost or the server was reset. Blocks.
    ///
    /// # Errors
    /// If its files cannot be removed.
    pub fn forget_space(&self, space_id: u64) -> Result<()> {
        self.0.cache.remove_space(space_id)
    }
}

/// An open version of a file. Reads may be concurrent. Dropping it cancels its read-ahead.
pub struct OpenContent {
    source: Source,
    read_ahead: Mutex<ReadAhead>,
}

impl OpenContent {
    /// Returns verified bytes, and fewer than `length` only at the end of the file.
    ///
    /// # Errors
    /// If bytes are not cached and cannot be fetched.
    pub async fn read(&self, offset: u64, length: u32) -> Result<Bytes> {
        let range = clamp(self.source.file, offset, length);
        let spans = self.source.spans(&range).await?;
        lock(&self.read_ahead).on_read(&self.source, &range);
        self.read_spans(&range, &spans).await
    }

    /// Like `read`, but it is no sign of sequential reading.
    ///
    /// # Errors
    /// As for `read`.
    pub async fn read_alone(&self, offset: u64, length: u32) -> Result<Bytes> {
        let range = clamp(self.source.file, offset, length);
        let spans = self.source.spans(&range).await?;
        self.read_spans(&range, &spans).await
    }

    /// The version's chunks, in order.
    ///
    /// # Errors
    /// If its manifest is not cached and cannot be fetched.
    pub async fn chunks(&self) -> Result<Vec<(ChunkId, u32)>> {
        let spans = self.source.spans(&(0..self.source.file.bytes)).await?;
        Ok(spans.into_iter().map(|span| (span.id, span.length)).collect())
    }

    pub fn file(&self) -> FileVersion {
        self.source.file
    }

    async fn read_spans(&self, range: &Range<u64>, spans: &[Span]) -> Result<Bytes> {
        let mut chunks = Vec::with_capacity(spans.len());
        for &span in spans {
            chunks.push(self.source.chunk(span));
        }
        Ok(assemble(range, spans, &try_join_all(chunks).await?))
    }
}

/// Like [`OpenContent::read`], but returns `None` instead of fetching.
///
/// # Errors
/// If the process is out of file descriptors or memory.
pub async fn read_cached(
    cache: &ChunkCache,
    file: FileVersion,
    offset: u64,
    length: u32,
) -> Result<Option<Bytes>> {
    let range = clamp(file, offset, length);
    let mut spans = Vec::new();
    for number in manifest::page_numbers(&range) {
        let Some(data) = cache.get(manifest::page_key(file, number)).await? else { return Ok(None) };
        Page(data).append_spans(&range, &mut spans);
    }
    let mut chunks = Vec::with_capacity(spans.len());
    for &span in &spans {
        let Some(data) = source::cached_chunk(cache, file, span).await? else { return Ok(None) };
        chunks.push(data);
    }
    Ok(Some(assemble(&range, &spans, &chunks)))
}

fn clamp(file: FileVersion, offset: u64, length: u32) -> Range<u64> {
    offset.min(file.bytes)..offset.saturating_add(u64::from(length)).min(file.bytes)
}

/// Cuts `range` out of the chunks that cover it. A read within one chunk is not copied.
fn assemble(range: &Range<u64>, spans: &[Span], chunks: &[Bytes]) -> Bytes {
    let part = |(span, data): (&Span, &Bytes)| {
        let start = range.start.saturating_sub(span.offset);
        data.slice(start as usize..(range.end.min(span.end()) - span.offset) as usize)
    };
    let parts: Vec<Bytes> = spans.iter().zip(chunks).map(part).collect();
    match parts.as_slice() {
        [only] => only.clone(),
        all => Bytes::from(all.concat()),
    }
}

/// Whether the disk has any of the file's data. Blocks to read its manifest.
pub fn has_cached_part(cache: &ChunkCache, file: FileVersion) -> bool {
    manifest::page_numbers(&(0..file.bytes)).any(|number| {
        let page = cache.peek(manifest::page_key(file, number));
        page.is_some_and(|data| {
            Page(data).spans().any(|span| span.is_hole() || cache.is_stored(span.key(file)))
        })
    })
}
