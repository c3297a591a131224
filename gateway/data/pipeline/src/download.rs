//! Versions back to bytes.
//!
//! A version's segments are resolved one at a time, and their chunks are grouped into runs. Runs are read ahead, within
//! a memory budget, from the read cache or from the disks. Every chunk is verified before a byte of it is sent.

mod relay;

use crate::{
    ReadFuture,
    ahead::ahead,
    engine::{Engine, EngineError, MIB, Shared},
    location_batch::{BATCH_RUNS, LocationBatch},
    pack_io::Located,
};
use bytes::Bytes;
use futures::{Stream, StreamExt, TryStreamExt, stream};
use holdfast_boxed::boxed;
use holdfast_core::{
    ids::{BucketId, ChunkId, DomainId, NodeId, SegmentId, VersionId},
    pack::Entry,
};
use holdfast_gateway_common::{
    budget::{Reservation, Share},
    meter::Meter,
    seal::{SEAL_BYTES, Seal},
};
use holdfast_meta_raft_machine::{
    ask::{Found, InlineBytes, Locate, SegmentOf, VersionsOf},
    prefetch::Prefetched,
    records::{ChunkRef, Content, Segment, SegmentRef, Version},
};
use relay::Relay;
use std::{ops::Range, pin::Pin, sync::Arc, time::Duration};
use tokio::{
    sync::{Mutex, OwnedSemaphorePermit},
    time::{Instant, sleep},
};

/// Runs that are read at once for one client.
const READ_AHEAD: usize = 4;

/// The only large download reads further ahead, because hard disks would idle between its runs.
const QUIET_READ_AHEAD: usize = 16;

/// A download under a bandwidth limit holds each run for long, so it reads fewer ahead.
const PACED_READ_AHEAD: usize = 2;

/// Plain bytes of one run at most: a shard's, so that a client's buffers are bounded and its runs are read from
/// several devices at once. A larger chunk is a run by itself.
const RUN_BYTES: u32 = MIB as u32;

/// A download of this size probably needs the rest of each shard that it touches.
const SEQUENTIAL_FROM: u64 = 2 * MIB as u64;

/// With fewer MiB of download memory left, some downloads wait.
const ROOM_MIB: usize = 16;

/// Times that a chunk is looked for again which was moved while it was read.
const MOVED_RETRIES: usize = 4;

/// How long a read waits for disks that have just gone away. A gateway learns of their return from a heartbeat and a new
/// connection, which together take up to three seconds.
const DISK_WAIT: Duration = Duration::from_secs(4);

/// The pause between its attempts, each of which reads the metadata.
const DISK_RETRY_PAUSE: Duration = Duration::from_millis(200);

/// A segment of a version, by where it stands in it: the version may be moved to another pool, and has other segments then.
#[derive(Clone, Copy)]
struct Origin {
    bucket: BucketId,
    node: NodeId,
    version: VersionId,
    at: usize,
}

/// Chunks to be read together, and the part of their plain bytes that is wanted.
struct Run {
    origin: Origin,
    domain: DomainId,
    chunks: Vec<ChunkRef>,
    wanted: Range<u64>,
    /// Locations that came with the version. They may be out of date.
    prefetched: Vec<Located>,
    /// Locations that are shared with the neighbouring runs. They may be out of date too.
    batch: Option<Arc<LocationBatch>>,
    /// The disks should read whole shards.
    is_sequential: bool,
}

/// How chunks become an object's bytes.
#[derive(Clone)]
struct Opener(Option<Seal>);

impl Opener {
    /// The object's bytes in a chunk.
    fn bytes(&self, chunk: ChunkRef) -> u64 {
        u64::from(chunk.plain.saturating_sub(if self.0.is_some() { SEAL_BYTES } else { 0 }))
    }

    fn open(&self, chunk: Bytes) -> Result<Bytes, EngineError> {
        match &self.0 {
            Some(seal) => seal.open(chunk).map_err(|_| EngineError::OtherKey),
            None => Ok(chunk),
        }
    }
}

impl Engine {
    /// The bytes `range` of a version, verified, as they are read; of one that is encrypted, opened with `seal`.
    ///
    /// # Errors
    /// Where the first of them cannot be read: whoever asked can be told in words. Later errors end the stream.
    pub async fn content(
        &self,
        bucket: BucketId,
        version: &Version,
        range: Range<u64>,
        seal: Option<Seal>,
    ) -> Result<impl Stream<Item = Result<Bytes, EngineError>> + Send + use<>, EngineError> {
        self.content_with(bucket, version, range, seal, None).await
    }

    /// [`Self::content`], with the content records that were read together with `version`.
    ///
    /// # Errors
    /// As [`Self::content`].
    pub async fn content_with(
        &self,
        bucket: BucketId,
        version: &Version,
        range: Range<u64>,
        seal: Option<Seal>,
        prefetched: Option<Prefetched>,
    ) -> Result<impl Stream<Item = Result<Bytes, EngineError>> + Send + use<>, EngineError> {
        let opener = Opener(seal);
        let segments = match &version.content {
            Content::Inline => {
                let question = InlineBytes { bucket, node: version.node, version: version.id };
                let bytes = match prefetched {
                    Some(Prefetched::Inline(bytes)) => bytes,
                    Some(Prefetched::Segment(..)) | None => {
                        self.shared.meta.ask(question).await?.ok_or(EngineError::Gone)?
                    }
                };
                let bytes = match bytes.is_empty() {
                    true => Bytes::new(),
                    false => opener.open(Bytes::from(bytes))?,
                };
                let wanted = bytes.slice(range.start as usize..range.end as usize);
                return Ok(stream::once(std::future::ready(Ok(wanted))).left_stream());
            }
            Content::Segments(segments) => segments.clone(),
        };
        let meter = Meter::current();
        let used_mib = self.config().download_budget_mib - self.shared.download_memory.available_permits();
        let read_ahead = if used_mib < READ_AHEAD { QUIET_READ_AHEAD } else { READ_AHEAD };
        let source = Source {
            shared: self.of(bucket).shared,
            origin: Origin { bucket, node: version.node, version: version.id, at: 0 },
            segments,
            last_segment: Arc::default(),
            opener,
            prefetched,
            share: meter.download_share(),
            read_ahead: if meter.is_paced() { PACED_READ_AHEAD } else { read_ahead },
        };
        Ok(Relay::start(source, range).await?.right_stream())
    }
}

/// A run's part of its caller's share, and of the gateway's download memory.
type RunMemory = (Reservation, OwnedSemaphorePermit);

type ReadStream<T> = Pin<Box<dyn Stream<Item = Result<T, EngineError>> + Send + Sync>>;
type Runs = ReadStream<(Vec<Bytes>, RunMemory)>;

/// The chunk list that a download used last. That of a replaced version is removed sooner than its chunks.
type LastSegment = Mutex<Option<(SegmentId, Arc<Segment>)>>;

/// The version that a download reads. It can be opened again at any offset.
struct Source {
    shared: Arc<Shared>,
    origin: Origin,
    segments: Vec<SegmentRef>,
    last_segment: Arc<LastSegment>,
    opener: Opener,
    prefetched: Option<Prefetched>,
    share: Option<Share>,
    read_ahead: usize,
}

impl Source {
    fn others_wait(&self) -> bool {
        self.shared.download_memory.available_permits() < ROOM_MIB
            || self.share.as_ref().is_some_and(Share::is_used_up)
    }

    /// The runs of `range`. Unless it `reads_ahead`, the stream holds no memory between them.
    fn open(&mut self, range: &Range<u64>, reads_ahead: bool) -> Runs {
        let (shared, opener, origin) = (self.shared.clone(), self.opener.clone(), self.origin);
        let (segments, mut prefetched) = (wanted_segments(&self.segments, range), self.prefetched.take());
        let last = self.last_segment.clone();
        let runs = stream::iter(segments).enumerate().then(move |(nth, (at, segment, wanted))| {
            let (shared, opener, last, prefetched) =
                (shared.clone(), opener.clone(), last.clone(), prefetched.take());
            ahead(nth, async move {
                let origin = Origin { at, ..origin };
                let mut runs =
                    runs_of(&shared, origin, segment, wanted.clone(), &opener, &last, prefetched).await;
                if matches!(runs, Err(EngineError::Gone))
                    && let Some(moved) = segment_now(&shared, origin).await
                {
                    runs = runs_of(&shared, origin, moved, wanted, &opener, &last, None).await;
                }
                match runs {
                    Ok(runs) => stream::iter(runs.into_iter().map(Ok).collect::<Vec<_>>()),
                    Err(error) => stream::iter(vec![Err(error)]),
                }
            })
        });
        let (shared, opener, share) = (self.shared.clone(), self.opener.clone(), self.share.clone());
        let read = runs.flatten().enumerate().map(move |(nth, run)| {
            let (shared, opener, share) = (shared.clone(), opener.clone(), share.clone());
            async move {
                let run = run?;
                // Here, and so in order: a run that had memory before an earlier one could wait for that for ever.
                let memory = shared.memory_for(&run, share).await?;
                let pieces = ahead(nth, async move { shared.read_run(run, &opener).await });
                Ok((pieces.await?, memory))
            }
        });
        Box::pin(read.buffered(if reads_ahead { self.read_ahead } else { 1 }))
    }
}

/// A segment of a version as it is now: the version was moved to another pool, if it is still there.
async fn segment_now(shared: &Shared, origin: Origin) -> Option<SegmentRef> {
    let Origin { bucket, node, version, at } = origin;
    let found = shared.meta.ask(VersionsOf { bucket, wanted: vec![(node, version)] }).await.ok()?;
    let (version, _) = found.into_iter().next()??;
    match version.content {
        Content::Segments(segments) => segments.get(at).copied(),
        Content::Inline => None,
    }
}

/// The segments that a range touches, each with its number and the part of it.
fn wanted_segments(segments: &[SegmentRef], range: &Range<u64>) -> Vec<(usize, SegmentRef, Range<u64>)> {
    let mut start = 0;
    let mut wanted = Vec::new();
    for (at, segment) in segments.iter().enumerate() {
        let end = start + segment.bytes;
        let (from, to) = (range.start.max(start), range.end.min(end));
        if from < to {
            wanted.push((at, *segment, from - start..to - start));
        }
        start = end;
    }
    wanted
}

/// Groups the chunks that hold the `wanted` bytes of a segment into runs.
#[boxed(Sync)]
async fn runs_of(
    shared: &Shared,
    origin: Origin,
    segment: SegmentRef,
    wanted: Range<u64>,
    opener: &Opener,
    last: &LastSegment,
    prefetched: Option<Prefetched>,
) -> Result<Vec<Run>, EngineError> {
    let mut last = last.lock().await;
    let (record, found) = match prefetched {
        Some(Prefetched::Segment(record, found)) => (Arc::new(record), found),
        Some(Prefetched::Inline(_)) | None => match last.clone().filter(|(id, _)| *id == segment.id) {
            Some((_, record)) => (record, Vec::new()),
            None => (shared.segment(segment).await?, Vec::new()),
        },
    };
    *last = Some((segment.id, record.clone()));
    let mut found = found.into_iter();
    let mut runs: Vec<Run> = Vec::new();
    let (mut end, mut run_start, mut run_bytes) = (0, 0, 0u32);
    for &chunk in &record.chunks {
        let (start, location) = (end, found.next().flatten());
        end += opener.bytes(chunk);
        if end <= wanted.start || wanted.end <= start {
            continue;
        }
        run_bytes = run_bytes.saturating_add(chunk.plain);
        if runs.is_empty() || run_bytes > RUN_BYTES {
            (run_start, run_bytes) = (start, chunk.plain);
            let from = wanted.start.saturating_sub(start);
            let (chunks, prefetched) = (Vec::new(), Vec::new());
            runs.push(Run {
                origin,
                domain: record.domain,
                chunks,
                wanted: from..from,
                prefetched,
                batch: None,
                is_sequential: wanted.end - wanted.start >= SEQUENTIAL_FROM,
            });
        }
        let run = runs.last_mut().expect("a run was started");
        run.wanted.end = wanted.end.min(end) - run_start;
        run.chunks.push(chunk);
        run.prefetched.extend(location.map(|found| located(chunk.id, found)));
    }
    for neighbours in runs.chunks_mut(BATCH_RUNS).filter(|neighbours| neighbours.len() > 1) {
        let ids = neighbours.iter().flat_map(|run| &run.chunks).map(|chunk| chunk.id).collect();
        let batch = Arc::new(LocationBatch::new(ids));
        for run in neighbours {
            run.batch = Some(batch.clone());
        }
    }
    Ok(runs)
}

fn located(chunk: ChunkId, Found { chunk: place, pack }: Found) -> Located {
    let entry =
        Entry { chunk, offset: place.offset, stored: place.stored, plain: place.plain, codec: place.codec };
    Located { entry, pack: place.pack, epoch: pack.epoch, shard_len: pack.shard_len, missing: pack.missing }
}

impl Shared {
    async fn memory_for(&self, run: &Run, share: Option<Share>) -> Result<RunMemory, EngineError> {
        let plain: u64 = run.chunks.iter().map(|chunk| u64::from(chunk.plain)).sum();
        let permits = (plain as usize).div_ceil(MIB).max(1).min(self.config.download_budget_mib) as u32;
        let own = match share {
            Some(share) => share.reserve(u64::from(permits)).await,
            None => Reservation::default(),
        };
        let memory = self.download_memory.clone().acquire_many_owned(permits).await;
        memory.map(|memory| (own, memory)).map_err(|_| EngineError::ShuttingDown)
    }

    fn read_run<'a>(
        self: &'a Arc<Self>,
        run: Run,
        opener: &'a Opener,
    ) -> ReadFuture<'a, Result<Vec<Bytes>, EngineError>> {
        Box::pin(async move {
            let fetch = |chunks| self.fetch(&run, chunks);
            let chunks = match &self.read_cache {
                Some(cache) => cache.read(&run.chunks, &fetch).await?,
                None => fetch(run.chunks.clone()).await?,
            };
            let opened = chunks.into_iter().map(|chunk| opener.open(chunk)).collect::<Result<_, _>>()?;
            Ok(clip(opened, &run.wanted))
        })
    }

    /// A segment's chunk list, which never changes.
    pub(crate) async fn segment(
        &self,
        SegmentRef { id, .. }: SegmentRef,
    ) -> Result<Arc<Segment>, EngineError> {
        if let Some(cached) = self.read_cache.as_ref().and_then(|cache| cache.segment(id)) {
            return Ok(cached);
        }
        let record = Arc::new(self.meta.ask(SegmentOf { id }).await?.ok_or(EngineError::Gone)?);
        if let Some(cache) = &self.read_cache {
            cache.insert_segment(id, record.clone());
        }
        Ok(record)
    }

    /// Reads some chunks of a run from the disks.
    fn fetch<'a>(
        self: &'a Arc<Self>,
        run: &'a Run,
        chunks: Vec<ChunkRef>,
    ) -> ReadFuture<'a, Result<Vec<Bytes>, EngineError>> {
        Box::pin(async move {
            let batched = match &run.batch {
                Some(batch) => batch.get(|ids| self.locate(run.domain, ids)).await?,
                None => None,
            };
            let known = |chunk: &ChunkRef| match batched {
                Some(by_id) => by_id.get(&chunk.id).cloned(),
                None => run.prefetched.iter().find(|at| at.entry.chunk == chunk.id).cloned(),
            };
            if let Some(located) = chunks.iter().map(known).collect::<Option<Vec<_>>>() {
                match self.read_located(&located, run.is_sequential).await {
                    Err(error) if error.is_failed_read() => {}
                    other => return other,
                }
            }
            let read = self.follow_chunks(run.domain, &chunks, run.is_sequential).await;
            // Read so slowly that the version was moved meanwhile, and what was there collected.
            if matches!(read, Err(EngineError::Gone | EngineError::Unreadable(_)))
                && let Some(domain) = self.domain_now(run.origin).await
                && domain != run.domain
            {
                return self.follow_chunks(domain, &chunks, run.is_sequential).await;
            }
            read
        })
    }

    /// The domain that a segment of a version is in by now.
    async fn domain_now(&self, origin: Origin) -> Option<DomainId> {
        let segment = segment_now(self, origin).await?;
        Some(self.meta.ask(SegmentOf { id: segment.id }).await.ok()??.domain)
    }

    /// Reads chunks, wherever they are moved meanwhile.
    pub fn read_wherever<'a>(
        self: &'a Arc<Self>,
        domain: DomainId,
        chunks: &'a [ChunkRef],
    ) -> ReadFuture<'a, Result<Vec<Bytes>, EngineError>> {
        self.follow_chunks(domain, chunks, false)
    }

    fn follow_chunks<'a>(
        self: &'a Arc<Self>,
        domain: DomainId,
        chunks: &'a [ChunkRef],
        prefetch: bool,
    ) -> ReadFuture<'a, Result<Vec<Bytes>, EngineError>> {
        Box::pin(async move {
            let (mut attempt, deadline) = (0, Instant::now() + DISK_WAIT);
            loop {
                match self.read_where_it_is(domain, chunks, prefetch).await {
                    Err(EngineError::Gone | EngineError::Unreadable(_)) if attempt < MOVED_RETRIES => {
                        attempt += 1
                    }
                    Err(EngineError::DisksUnreachable { is_recent: true, .. })
                        if Instant::now() < deadline =>
                    {
                        sleep(DISK_RETRY_PAUSE).await;
                    }
                    other => return other,
                }
            }
        })
    }

    /// Reads chunks from where the index finds them now.
    async fn read_where_it_is(
        self: &Arc<Self>,
        domain: DomainId,
        chunks: &[ChunkRef],
        prefetch: bool,
    ) -> Result<Vec<Bytes>, EngineError> {
        let ids = chunks.iter().map(|chunk| chunk.id).collect();
        let found = self.locate(domain, ids).await?;
        let located: Vec<Located> = found.into_iter().collect::<Option<_>>().ok_or(EngineError::Gone)?;
        self.read_located(&located, prefetch).await
    }

    /// The current location of each chunk, or `None` for one that is not stored.
    fn locate(
        &self,
        domain: DomainId,
        ids: Vec<ChunkId>,
    ) -> ReadFuture<'_, Result<Vec<Option<Located>>, EngineError>> {
        Box::pin(async move {
            let found = self.meta.ask(Locate { domain, ids: ids.clone() }).await?;
            Ok(ids.into_iter().zip(found).map(|(id, found)| Some(located(id, found?))).collect())
        })
    }

    /// Reads chunks with one request for each range that is contiguous in a pack.
    fn read_located<'a>(
        self: &'a Arc<Self>,
        located: &'a [Located],
        prefetch: bool,
    ) -> ReadFuture<'a, Result<Vec<Bytes>, EngineError>> {
        let ranges =
            located.chunk_by(|a, b| a.pack == b.pack && a.entry.offset + a.entry.stored == b.entry.offset);
        // Each range pins a pooled buffer of about 1 MiB. Scattered chunks are copied out, to stay within the budget.
        let scattered = ranges.clone().count() > 2;
        let read = |range: &'a [Located]| -> ReadFuture<'a, Result<Vec<Bytes>, EngineError>> {
            Box::pin(async move {
                let chunks = self.read_chunks(range, prefetch).await?;
                Ok(if scattered {
                    chunks.iter().map(|chunk| Bytes::copy_from_slice(chunk)).collect()
                } else {
                    chunks
                })
            })
        };
        let reads: Vec<_> = ranges.map(read).collect();
        Box::pin(stream::iter(reads).buffered(READ_AHEAD).try_concat())
    }
}

/// The wanted part of chunks, as a run's plain bytes.
fn clip(chunks: Vec<Bytes>, wanted: &Range<u64>) -> Vec<Bytes> {
    let mut start = 0;
    let mut clipped = Vec::with_capacity(chunks.len());
    for chunk in chunks {
        let end = start + chunk.len() as u64;
        let (from, to) = (wanted.start.max(start), wanted.end.min(end));
        if from < to {
            clipped.push(chunk.slice((from - start) as usize..(to - start) as usize));
        }
        start = end;
    }
    clipped
}
