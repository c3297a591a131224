//! Bodies to durable chunks.
//!
//! Three ways, by size: tiny bodies go inline into the commit, small ones share packs through the
//! [`Packer`](crate::packer::Packer), large ones fill packs of their own while they arrive. Buffers are taken from a budget,
//! and only while the client [keeps up](intake).

mod append;
mod intake;
mod lease;
mod segment;
mod stream;

use crate::{
    digest::{BodyDigest, Sum},
    engine::{Engine, EngineError, MIB, Shared, new_segment_id},
    packer::Registration,
};
use append::Prefix;
use bytes::Bytes;
use futures::{Stream, StreamExt, TryStreamExt, stream::BoxStream};
use holdfast_boxed::boxed;
use holdfast_core::{
    chunker::ChunkerProfile,
    ids::{BucketId, ChunkId, DomainId, PoolId},
    limits::SEGMENT_CHUNKS_MAX,
};
use holdfast_gateway_common::seal::Seal;
use holdfast_meta_raft_machine::{
    command::{Command, NewContent, Outcome, Rejection, Request},
    records::{CONTENT, Checksum, ChecksumAlgorithm, ChunkRef, Extra, PLAIN_CHUNK, SegmentRef, Version},
};
use intake::Intake;
pub use lease::{Lease, LeaseKeeper};
pub use segment::NewSegment;
use std::ops::Range;
use stream::StreamIngest;
use tokio::sync::OwnedSemaphorePermit;

/// Bodies of known length up to this are taken whole and share packs; larger ones stream.
const SMALL_MAX: usize = MIB;

/// With fewer MiB of upload memory left, some uploads wait.
const ROOM: usize = 16;

/// Times that a commit is tried whose chunks are not there: a small body's are written again meanwhile.
const COMMIT_RETRIES: u32 = 4;

pub type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// A body on its way in; `digest` sees each piece once, in order.
pub struct Incoming<'a, S> {
    pub body: S,
    /// The length that the client declared.
    pub length: Option<u64>,
    /// More is an error.
    pub limit: u64,
    pub digest: &'a mut BodyDigest,
    /// Its bytes are to be encrypted with this.
    pub seal: Option<&'a Seal>,
    /// Where its chunks are to be.
    pub pool: PoolId,
    /// The bucket's profile. Small bodies share packs, and are always cut with [`ChunkerProfile::V1`].
    pub chunker: ChunkerProfile,
}

/// A body whose chunks are durable, and may be committed.
pub struct Ingested {
    pub bytes: u64,
    domain: DomainId,
    content: NewContent,
    /// Segments that the commit registers.
    segments: Vec<NewSegment>,
    /// What an encrypted body is before it is sealed, where it goes inline.
    plain: Option<ChunkRef>,
    /// The chunks of a small body, to be written again if they are collected before the commit.
    small: Vec<(ChunkId, Bytes)>,
    /// That of a large body's last pack: the commit is sent after it, and may still come first.
    registration: Option<Registration>,
    lease: Option<Lease>,
    /// Memory that is held until the commit.
    _memory: Option<OwnedSemaphorePermit>,
}

impl Ingested {
    /// Has a version say what its only chunk is before it is sealed, where it goes inline.
    pub fn name_plain(&self, extra: &mut Extra) {
        // Its bytes may be cut otherwise than before.
        extra.documents.remove(CONTENT);
        match self.plain {
            Some(plain) => drop(extra.documents.insert(PLAIN_CHUNK.to_owned(), plain.id.to_string())),
            None => drop(extra.documents.remove(PLAIN_CHUNK)),
        }
    }
}

impl Shared {
    pub fn is_short_of_room(&self) -> bool {
        self.upload_memory.available_permits() < ROOM || self.upload_slots.available_permits() == 0
    }

    /// Memory for an upload, once there is some.
    async fn room(&self, mib: u32) -> Result<OwnedSemaphorePermit, EngineError> {
        self.upload_memory.clone().acquire_many_owned(mib).await.map_err(|_| EngineError::ShuttingDown)
    }
}

impl Engine {
    /// Makes a body durable, except for its commit.
    ///
    /// # Errors
    /// Where the body ends early or is too large, or its chunks cannot be made durable.
    pub async fn ingest<S>(&self, incoming: Incoming<'_, S>, inline: bool) -> Result<Ingested, EngineError>
    where
        S: Stream<Item = Result<Bytes, BoxError>> + Send + Unpin,
    {
        self.ingest_after(None, incoming, inline).await
    }

    /// [`Self::ingest`] for a body that is cut into chunks together with a `prefix`. The digest sees only the body.
    async fn ingest_after<S>(
        &self,
        prefix: Option<Prefix<'_>>,
        incoming: Incoming<'_, S>,
        inline: bool,
    ) -> Result<Ingested, EngineError>
    where
        S: Stream<Item = Result<Bytes, BoxError>> + Send + Unpin,
    {
        let Incoming { mut body, length, limit, digest, seal, pool, chunker } = incoming;
        let small = length.filter(|length| *length <= SMALL_MAX as u64);
        let limit = small.map_or(limit, |length| length.min(limit));
        let (mut intake, domain) = (Intake::start(&self.shared, &mut body, limit).await?, self.domain(pool));
        match small {
            Some(length) => {
                self.ingest_small((prefix, &mut intake), digest, length as usize, inline, seal, domain).await
            }
            None => {
                let ingest = StreamIngest::start(&self.shared, seal, domain, chunker).await?;
                Box::pin(ingest.run(prefix, &mut intake, digest)).await
            }
        }
    }

    async fn ingest_small(
        &self,
        (prefix, intake): (Option<Prefix<'_>>, &mut Intake<'_>),
        digest: &mut BodyDigest,
        length: usize,
        inline: bool,
        seal: Option<&Seal>,
        domain: DomainId,
    ) -> Result<Ingested, EngineError> {
        // The body, perhaps its sealed form, and its copy in a pack, at least a piece of what the network gives.
        let copies = if seal.is_some() { 3 } else { 2 };
        let length = length + prefix.as_ref().map_or(0, |prefix| prefix.bytes);
        let permits = (copies * length).div_ceil(MIB).max(1) as u32;
        let memory = loop {
            let memory = intake.wait_for_memory(permits).await?;
            if intake.keeps_up(usize::MAX).await? {
                break memory;
            }
            drop(memory);
            intake.spool(0).await?;
        };
        let mut pieces = Vec::new();
        while let Some(piece) = intake.take().await? {
            pieces.push(piece);
        }
        let mut whole =
            <[Bytes; 1]>::try_from(pieces).map_or_else(|pieces| pieces.concat().into(), |[only]| only);
        digest.update(&whole).await;
        digest.body_ended();
        if let Some(prefix) = prefix {
            let mut joined = prefix.read.await?;
            joined.extend_from_slice(&whole);
            whole = joined.into();
        }
        let mut ingested = self.ingest_bytes(whole, inline, seal, domain).await?;
        ingested._memory = Some(memory);
        Ok(ingested)
    }

    /// Makes a small body durable that is in memory.
    #[boxed]
    async fn ingest_bytes(
        &self,
        whole: Bytes,
        inline: bool,
        seal: Option<&Seal>,
        domain: DomainId,
    ) -> Result<Ingested, EngineError> {
        let bytes = whole.len() as u64;
        let ready = |content| Ingested {
            bytes,
            domain,
            content,
            segments: Vec::new(),
            plain: None,
            small: Vec::new(),
            registration: None,
            lease: None,
            _memory: None,
        };
        if whole.is_empty() || (inline && whole.len() <= self.shared.config.inline_max) {
            let ingested = ready(match (inline, seal) {
                (false, _) => NewContent::Segments(Vec::new()),
                (true, Some(seal)) => NewContent::Inline(seal.seal(&whole)),
                (true, None) => NewContent::Inline(whole.to_vec()),
            });
            let plain = seal.filter(|_| inline && !whole.is_empty()).and_then(|seal| seal.name(&whole));
            return Ok(Ingested { plain, ..ingested });
        }
        let (mut chunks, mut plain) = (Vec::new(), Vec::new());
        let mut rest = whole;
        while !rest.is_empty() {
            let cut = ChunkerProfile::V1.cut(&rest, true).unwrap_or(rest.len());
            let chunk = rest.split_to(cut);
            plain.extend(seal.and_then(|seal| seal.name(&chunk)));
            let chunk = seal.map_or(chunk.clone(), |seal| seal.seal(&chunk).into());
            chunks.push((ChunkId::of(&chunk), chunk));
        }
        self.shared.metrics.chunk_bytes.inc_by(bytes);
        let ids = chunks.iter().map(|(id, _)| *id).collect();
        let known = self.shared.know_or_store(domain, ids).await?;
        let mut fresh = Vec::new();
        for ((id, plain), known) in chunks.iter().zip(known) {
            if known {
                self.shared.metrics.dedup_bytes.inc_by(plain.len() as u64);
            } else {
                fresh.push((*id, plain.clone()));
            }
        }
        if !fresh.is_empty() {
            self.packer.store(domain, fresh).await.map_err(unshare)?;
        }
        let id = new_segment_id();
        let refs: Vec<_> =
            chunks.iter().map(|(id, plain)| ChunkRef { id: *id, plain: plain.len() as u32 }).collect();
        assert!(refs.len() <= SEGMENT_CHUNKS_MAX, "a small body has few chunks");
        let mut ingested = ready(NewContent::Segments(vec![SegmentRef { id, bytes }]));
        ingested.segments = vec![NewSegment { id, chunks: refs, plain }];
        ingested.small = chunks;
        Ok(ingested)
    }

    /// Reads a version's bytes for a checksum that is not kept of them.
    ///
    /// # Errors
    /// Where they cannot be read.
    #[boxed]
    pub async fn checksum(
        &self,
        bucket: BucketId,
        version: &Version,
        from: Option<Seal>,
        algorithm: ChecksumAlgorithm,
    ) -> Result<Checksum, EngineError> {
        let mut content = std::pin::pin!(self.content(bucket, version, 0..version.bytes, from).await?);
        let mut sum = Sum::new(algorithm);
        while let Some(piece) = content.next().await {
            sum.update(&piece?);
        }
        Ok(Checksum { algorithm, value: sum.finish(), composite_parts: None })
    }

    /// A version's bytes as the body of an upload. See [`EngineError::of_body`] for its errors.
    pub fn copy_source<'a>(
        &'a self,
        bucket: BucketId,
        version: &'a Version,
        range: Range<u64>,
        seal: Option<Seal>,
    ) -> BoxStream<'a, Result<Bytes, BoxError>> {
        futures::stream::once(self.content(bucket, version, range, seal)).try_flatten().err_into().boxed()
    }

    /// Writes a version's bytes again, opened with one key and sealed with another, or in another pool. The copy is in this
    /// pipeline's partition, wherever `bucket` is.
    ///
    /// # Errors
    /// Where they cannot be read or made durable.
    #[boxed]
    pub async fn rewritten(
        &self,
        bucket: BucketId,
        version: &Version,
        from: Option<Seal>,
        to: Option<&Seal>,
        pool: PoolId,
        chunker: ChunkerProfile,
    ) -> Result<Ingested, EngineError> {
        let body = self.copy_source(bucket, version, 0..version.bytes, from);
        let mut digest = BodyDigest::new(&self.shared.md5, Some(version.bytes), [None, None]);
        let length = Some(version.bytes);
        let incoming =
            Incoming { body, length, limit: version.bytes, digest: &mut digest, seal: to, pool, chunker };
        let ingested = self.ingest(incoming, true).await.map_err(EngineError::of_body)?;
        if ingested.bytes == version.bytes { Ok(ingested) } else { Err(EngineError::Gone) }
    }

    /// Has the metadata know a body, so that a commit may name it within the grace period, or as long as its lease lasts.
    ///
    /// # Errors
    /// Where the metadata does not take it.
    pub async fn register(&self, mut ingested: Ingested) -> Result<NewContent, EngineError> {
        if let Some(registration) = ingested.registration.take() {
            registration.ended().await?;
        }
        self.register_segments(&ingested.segments, ingested.domain).await?;
        Ok(ingested.content)
    }

    /// The same of segments whose chunks are there.
    ///
    /// # Errors
    /// Where the metadata does not take them.
    #[boxed]
    pub async fn register_segments(
        &self,
        segments: &[NewSegment],
        domain: DomainId,
    ) -> Result<(), EngineError> {
        let register = |segment: &NewSegment| segment.register(domain);
        let requests = segments.iter().flat_map(register).collect();
        for outcome in self.meta().partition(domain.partition()).submit(requests).await? {
            match outcome.accepted() {
                // See [`NewSegment::register`].
                Err(Rejection::NeedsClusterVersion(_)) => {}
                other => drop(other?),
            }
        }
        Ok(())
    }

    /// Commits a body as `command` says, and answers its outcome.
    ///
    /// # Errors
    /// The command's rejection, and what keeps it from being applied.
    pub async fn commit(
        &self,
        mut ingested: Ingested,
        command: impl Fn(NewContent) -> Command,
    ) -> Result<Outcome, EngineError> {
        let engine = self.in_partition(ingested.domain.partition());
        for _ in 0..COMMIT_RETRIES {
            let register = |segment: &NewSegment| segment.register(ingested.domain);
            let mut requests: Vec<Request> = ingested.segments.iter().flat_map(register).collect();
            // A name of its own for each attempt: the rejection of the one before is remembered under its name.
            let command = command(ingested.content.clone());
            requests.push(Request { id: Some(engine.new_request_id().await?), command });
            let mut outcomes = engine.meta().submit(requests).await?;
            let outcome = outcomes.pop().unwrap_or(Outcome::Done);
            let lost =
                outcomes.iter().any(|outcome| matches!(outcome, Outcome::Rejected(Rejection::ChunkGone(_))));
            if !lost {
                // Not before: what a commit that is tried again leans on must stay.
                if let Some(lease) = ingested.lease.take() {
                    tokio::spawn(engine.meta().submit(vec![lease.release()]));
                }
                return Ok(outcome.accepted()?);
            }
            // Chunks that this upload leaned on were collected, or a pack is written again, or a change of leaders let the
            // commit pass its registration.
            if let Some(registration) = ingested.registration.take() {
                registration.ended().await?;
            } else if ingested.small.is_empty() {
                return Err(EngineError::Gone);
            } else {
                engine.packer.store(ingested.domain, ingested.small.clone()).await.map_err(unshare)?;
            }
        }
        Err(EngineError::Gone)
    }
}

/// An error that several uploads share, as one of them tells it.
pub fn unshare(error: std::sync::Arc<EngineError>) -> EngineError {
    if let EngineError::BelowQuorum { durable, quorum } = &*error {
        EngineError::BelowQuorum { durable: *durable, quorum: *quorum }
    } else if matches!(&*error, EngineError::Full) {
        EngineError::Full
    } else {
        EngineError::ShuttingDown
    }
}
