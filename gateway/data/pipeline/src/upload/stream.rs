//! Large bodies, while they arrive.
//!
//! Bytes gather until chunks can be cut from them; chunks that are new fill a pack; a full pack is written while the next
//! one fills. A slow body gives its memory back: its pack is written, and the rest goes to the spool.

use super::{Ingested, NewSegment, append::Prefix, intake::Intake, lease::LeaseKeeper};
use crate::{
    digest::BodyDigest,
    engine::{EngineError, MIB, Shared, new_segment_id},
    md5_lanes::BACKLOG_MIB,
    pack_run::PackRun,
    packer::Registration,
    spool::Spooled,
};
use holdfast_core::{
    chunker::{BodyChunker, ChunkerProfile},
    ids::{ChunkId, DomainId},
    limits::{CHUNK_BYTES_MAX, SEGMENT_CHUNKS_MAX},
};
use holdfast_gateway_common::seal::Seal;
use holdfast_gateway_object::PackBuilder;
use holdfast_meta_raft_machine::{
    command::{NewContent, Outcome},
    records::{ChunkRef, SegmentRef},
};
use holdfast_net::trace::Span;
use holdfast_storage_node_server::Flush;
use std::{
    borrow::Cow,
    collections::{HashSet, VecDeque},
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{sync::OwnedSemaphorePermit, task::JoinHandle};

/// Bytes that gather before chunks are cut: several chunks are looked up at once.
pub(super) const WINDOW: usize = 2 << 20;
const _: () = assert!(WINDOW >= CHUNK_BYTES_MAX, "a full window holds a whole chunk");

/// MiB that an upload holds while it has bytes in memory: window, pack, parity, and what waits for its MD5.
const ACTIVE_MIB: u32 = 9 + BACKLOG_MIB;

/// MiB more where chunks are sealed: those of a window.
const SEALED_MIB: u32 = 3;

/// MiB of a pack that is being written while the next one fills.
const PACK_MIB: u32 = 6;

/// Packs of one upload that are written at once, if the memory budget allows it. More need a permit from `extra_packs`.
const WRITING_PACKS: usize = 2;

/// Packs in a [`PackRun`] at most.
const RUN_PACKS: usize = 8;

/// How long an upload keeps its buffers while others wait.
const TURN: Duration = Duration::from_secs(5);

/// A chunk: its id, what is stored of it, and what it was before that.
type Chunk<'a> = (ChunkId, Cow<'a, [u8]>, &'a [u8]);

pub struct StreamIngest<'a> {
    shared: &'a Arc<Shared>,
    seal: Option<&'a Seal>,
    domain: DomainId,
    chunker: BodyChunker,
    memory: Option<OwnedSemaphorePermit>,
    window: Vec<u8>,
    bytes: u64,
    builder: Option<PackBuilder>,
    writing: VecDeque<JoinHandle<Result<Registration, EngineError>>>,
    pack_run: PackRun,
    run_packs: usize,
    /// Lets the next pack start while the earlier ones wait for their flush.
    extra: Option<OwnedSemaphorePermit>,
    /// That of the pack that was written last.
    registration: Option<Registration>,
    /// Chunks since the last segment was registered.
    pending: Vec<ChunkRef>,
    /// What they are before they are sealed, where the system has the key.
    plain: Vec<ChunkRef>,
    /// Bytes of the body in them.
    pending_bytes: u64,
    /// Those of them that this upload has written.
    written: HashSet<ChunkId>,
    segments: Vec<SegmentRef>,
    lease: LeaseKeeper,
}

impl<'a> StreamIngest<'a> {
    pub async fn start(
        shared: &'a Arc<Shared>,
        seal: Option<&'a Seal>,
        domain: DomainId,
        chunker: ChunkerProfile,
    ) -> Result<Self, EngineError> {
        Ok(Self {
            shared,
            seal,
            domain,
            chunker: BodyChunker::new(chunker),
            memory: None,
            window: Vec::new(),
            bytes: 0,
            builder: None,
            writing: VecDeque::new(),
            pack_run: PackRun::start(),
            run_packs: 0,
            extra: None,
            registration: None,
            pending: Vec::new(),
            plain: Vec::new(),
            pending_bytes: 0,
            written: HashSet::new(),
            segments: Vec::new(),
            lease: LeaseKeeper::start(shared).await?,
        })
    }

    pub(super) async fn run(
        mut self,
        mut prefix: Option<Prefix<'_>>,
        intake: &mut Intake<'_>,
        digest: &mut BodyDigest,
    ) -> Result<Ingested, EngineError> {
        let mut parked = Spooled::default();
        loop {
            let turn = intake.wait_for_turn(self.active_mib());
            self.memory = Some(self.lease.keep_during(self.shared, turn).await?);
            let since = Instant::now();
            if let Some(prefix) = prefix.take() {
                self.bytes += prefix.bytes as u64;
                self.take(&prefix.read.await?).await?;
            }
            while let Some(piece) = parked.pop().await? {
                self.take(&piece).await?;
            }
            let is_slow = loop {
                while let Some(piece) = intake.take().await? {
                    self.bytes += piece.len() as u64;
                    digest.update(&piece).await;
                    // A copy's pieces are whole chunks. Large ones would grow the window beyond its share of the budget.
                    for part in piece.chunks(MIB) {
                        self.take(part).await?;
                    }
                }
                if intake.has_ended() {
                    digest.body_ended();
                    return self.finish().await;
                }
                if since.elapsed() > TURN && intake.others_wait() {
                    break false;
                }
                if !intake.keeps_up(1).await? {
                    break true;
                }
            };
            self.park(&mut parked, digest).await?;
            intake.end_turn(&parked);
            if is_slow {
                self.lease.keep_during(self.shared, intake.spool(parked.bytes())).await?;
            }
        }
    }

    fn active_mib(&self) -> u32 {
        ACTIVE_MIB + if self.seal.is_some() { SEALED_MIB } else { 0 }
    }

    /// Memory for bytes that are about to be kept.
    async fn activate(&mut self) -> Result<(), EngineError> {
        if self.memory.is_none() {
            let mib = self.active_mib();
            self.memory = Some(self.lease.keep_during(self.shared, self.shared.room(mib)).await?);
        }
        Ok(())
    }

    async fn take(&mut self, piece: &[u8]) -> Result<(), EngineError> {
        self.window.reserve_exact((WINDOW + piece.len()).saturating_sub(self.window.len()));
        self.window.extend_from_slice(piece);
        if self.window.len() >= WINDOW { self.cut(false).await } else { Ok(()) }
    }

    /// Gives up all buffers. A pack that was begun is written, and the other bytes go to `parked`.
    async fn park(&mut self, parked: &mut Spooled, digest: &BodyDigest) -> Result<(), EngineError> {
        if self.builder.is_some() {
            self.cut(false).await?;
            self.write_pack(Flush::Now).await?;
        }
        self.settle().await?;
        digest.pause();
        parked.push(&self.shared.spool, &std::mem::take(&mut self.window)).await?;
        self.memory = None;
        Ok(())
    }

    /// Cuts what can be cut off the window; all of it where it is the `last`.
    async fn cut(&mut self, last: bool) -> Result<(), EngineError> {
        self.lease.keep(self.shared).await?;
        let window = std::mem::take(&mut self.window);
        let mut chunks: Vec<Chunk<'_>> = Vec::new();
        let mut at = 0;
        while at < window.len()
            && let Some(len) = self.chunker.cut(&window[at..], last)
        {
            let plain = &window[at..at + len];
            let bytes = self.seal.map_or(Cow::Borrowed(plain), |seal| Cow::Owned(seal.seal(plain)));
            chunks.push((ChunkId::of(&bytes), bytes, plain));
            at += len;
        }
        self.shared.metrics.chunk_bytes.inc_by(at as u64);
        let ids = chunks.iter().map(|(id, ..)| *id).collect();
        let known = self.shared.know(self.domain, ids).await?;
        for ((id, bytes, plain), known) in chunks.into_iter().zip(known) {
            if known || self.written.contains(&id) {
                self.shared.metrics.dedup_bytes.inc_by(plain.len() as u64);
            } else {
                self.add(id, &bytes).await?;
            }
            self.pending.push(ChunkRef { id, plain: bytes.len() as u32 });
            self.plain.extend(self.seal.and_then(|seal| seal.name(plain)));
            self.pending_bytes += plain.len() as u64;
            if self.pending.len() == SEGMENT_CHUNKS_MAX {
                self.register_segment().await?;
            }
        }
        self.window = window;
        self.window.drain(..at);
        Ok(())
    }

    /// Adds a new chunk to the pack; a full one is written first.
    async fn add(&mut self, id: ChunkId, plain: &[u8]) -> Result<(), EngineError> {
        if self.builder.as_ref().is_some_and(|builder| !builder.fits(plain.len())) {
            self.write_pack(Flush::Deferred).await?;
        }
        let buffers = &self.shared.buffers;
        self.builder.get_or_insert_with(|| PackBuilder::new(buffers.take())).add(id, plain);
        self.written.insert(id);
        Ok(())
    }

    /// Starts writing the pack. Waits for an earlier one if too many are in flight, and for all if memory is short.
    async fn write_pack(&mut self, flush: Flush) -> Result<(), EngineError> {
        let Some(builder) = self.builder.take() else { return Ok(()) };
        let extra = self.extra.take();
        let unfinished = self.writing.iter().skip_while(|pack| pack.is_finished()).count();
        self.settle_down_to(if extra.is_some() { unfinished } else { unfinished.min(WRITING_PACKS - 1) })
            .await?;
        let (shared, domain) = (self.shared.clone(), self.domain);
        let try_memory = || shared.upload_memory.clone().try_acquire_many_owned(PACK_MIB).ok();
        let mut memory = try_memory();
        if memory.is_none() {
            self.settle().await?;
            memory = try_memory();
        }
        let is_short = memory.is_none();
        let memory = memory.or_else(|| self.memory.take());
        let run = self.join_run(flush == Flush::Deferred && !is_short);
        let store = async move {
            let _extra = extra;
            shared.store_pack(run, builder, domain, memory).await
        };
        self.writing.push_back(tokio::spawn(Span::current().wrap(store)));
        if is_short {
            self.settle().await?;
            // Others have waited in order; this upload now waits behind them.
            self.activate().await?;
        }
        Ok(())
    }

    /// The run of the pack that is about to be written. It goes on only if the next pack will not wait for this one.
    fn join_run(&mut self, more_follow: bool) -> PackRun {
        let may_go_on = more_follow && !self.shared.is_short_of_room();
        let needs_permit = self.writing.len() + 1 >= WRITING_PACKS;
        if may_go_on && needs_permit {
            self.extra = self.shared.extra_packs.clone().try_acquire_owned().ok();
        }
        self.run_packs += 1;
        if may_go_on && (!needs_permit || self.extra.is_some()) && self.run_packs < RUN_PACKS {
            return self.pack_run.clone();
        }
        self.pack_run.end();
        self.run_packs = 0;
        std::mem::replace(&mut self.pack_run, PackRun::start())
    }

    /// Waits until all packs are durable, and all but the last are registered.
    async fn settle(&mut self) -> Result<(), EngineError> {
        self.settle_down_to(0).await
    }

    async fn settle_down_to(&mut self, in_flight: usize) -> Result<(), EngineError> {
        while self.writing.len() > in_flight
            && let Some(writing) = self.writing.pop_front()
        {
            let next = writing.await.map_err(|_| EngineError::ShuttingDown)??;
            if let Some(before) = self.registration.replace(next) {
                before.ended().await?;
            }
        }
        Ok(())
    }

    /// Registers the pending chunks as a segment, whose references keep them from then on.
    async fn register_segment(&mut self) -> Result<(), EngineError> {
        self.write_pack(Flush::Now).await?;
        self.settle().await?;
        if let Some(registration) = self.registration.take() {
            registration.ended().await?;
        }
        let register = self.next_segment().register(self.domain).collect();
        let outcomes = self.shared.meta.submit(register).await?;
        outcomes.into_iter().next().unwrap_or(Outcome::Done).accepted()?;
        Ok(())
    }

    fn next_segment(&mut self) -> NewSegment {
        let id = new_segment_id();
        self.segments.push(SegmentRef { id, bytes: std::mem::take(&mut self.pending_bytes) });
        self.written.clear();
        let (chunks, plain) = (std::mem::take(&mut self.pending), std::mem::take(&mut self.plain));
        NewSegment { id, chunks, plain }
    }

    async fn finish(mut self) -> Result<Ingested, EngineError> {
        self.cut(true).await?;
        self.write_pack(Flush::Now).await?;
        self.settle().await?;
        let segments = if self.pending.is_empty() { Vec::new() } else { vec![self.next_segment()] };
        Ok(Ingested {
            bytes: self.bytes,
            domain: self.domain,
            content: NewContent::Segments(self.segments),
            segments,
            plain: None,
            small: Vec::new(),
            registration: self.registration,
            lease: self.lease.finish(),
            _memory: None,
        })
    }
}
