//! Appends a body to a version. The result shares the version's chunks, except for a few at its end.
//!
//! Each append does a bounded amount of tidying, so that many small ones leave neither many chunks nor many segments:
//! [`plan`] chooses the last chunks to store again with the body, and short neighbouring segments are merged.

mod plan;

use super::{BoxError, Incoming, Ingested, NewSegment};
use crate::engine::{Engine, EngineError, new_segment_id};
use bytes::Bytes;
use futures::{Stream, TryStreamExt, future::BoxFuture};
use holdfast_boxed::boxed;
use holdfast_core::{
    chunker::ChunkerProfile,
    ids::{BucketId, DomainId},
    limits::SEGMENT_CHUNKS_MAX,
};
use holdfast_gateway_common::seal::{SEAL_BYTES, Seal};
use holdfast_meta_raft_machine::{
    command::{NewContent, Rejection},
    records::{ChunkRef, Content, SegmentRef, Version},
};
use plan::Plan;

/// Segments of one object. Their list must fit into a raft entry.
const SEGMENTS_MAX: usize = 30_000;

/// An object with no more segments is left as it is.
const MERGE_ABOVE: usize = 16;

/// The fewest and the most segments that one append merges. Each is a metadata read.
const MERGED_MIN: usize = 4;
const MERGED_MAX: usize = 32;

/// The bytes of a merged segment: those of a full one with chunks of the average size.
const MERGED_BYTES_MAX: u64 = 256 << 20;

/// Stored bytes that come before a body. They are read once the upload has its memory.
pub(super) struct Prefix<'a> {
    pub bytes: usize,
    pub read: BoxFuture<'a, Result<Vec<u8>, EngineError>>,
}

/// The chunks of a segment that is not registered yet.
#[derive(Default)]
struct Chunks {
    stored: Vec<ChunkRef>,
    /// See [`NewSegment::plain`]. It counts only if it names every chunk.
    plain: Vec<ChunkRef>,
    bytes: u64,
}

impl Chunks {
    fn extend(&mut self, more: Self) {
        self.stored.extend(more.stored);
        self.plain.extend(more.plain);
        self.bytes += more.bytes;
    }

    /// Makes it a segment that the commit of `ingested` registers.
    fn into_segment(self, ingested: &mut Ingested) -> SegmentRef {
        let plain = if self.plain.len() == self.stored.len() { self.plain } else { Vec::new() };
        let id = new_segment_id();
        ingested.segments.push(NewSegment { id, chunks: self.stored, plain });
        SegmentRef { id, bytes: self.bytes }
    }
}

impl Engine {
    /// Makes `base` followed by a body durable, except for the commit. `incoming` has the seal of `base`, and a length.
    ///
    /// # Errors
    /// As [`Self::ingest`]. [`EngineError::Gone`] if `base` was removed.
    pub async fn append<S>(
        &self,
        bucket: BucketId,
        base: &Version,
        mut incoming: Incoming<'_, S>,
    ) -> Result<Ingested, EngineError>
    where
        S: Stream<Item = Result<Bytes, BoxError>> + Send + Unpin,
    {
        let (seal, added) = (incoming.seal, incoming.length.unwrap_or_default());
        // Sync clients can follow only these cuts from the middle of a file.
        incoming.chunker = ChunkerProfile::V1;
        let segments = match &base.content {
            Content::Segments(segments) if !plan::is_one_chunk(base.bytes + added) => segments.as_slice(),
            Content::Segments(_) | Content::Inline => &[],
        };
        let Some((last, earlier)) = segments.split_last() else {
            return self.ingest_after(self.suffix_of(bucket, base, base.bytes, seal), incoming, true).await;
        };
        let (domain, mut kept) = self.chunks_of(*last, seal).await?;
        let overhead = if seal.is_some() { SEAL_BYTES } else { 0 };
        let lengths = kept.stored.iter().map(|chunk| u64::from(chunk.plain.saturating_sub(overhead)));
        let plan = Plan::new(&lengths.collect::<Vec<_>>(), added);
        kept.stored.truncate(plan.kept);
        kept.plain.truncate(plan.kept);
        kept.bytes -= plan.rewritten_bytes;

        // A segment has one domain. The class may have got another pool since the object was written.
        incoming.pool = domain.pool();
        let prefix = self.suffix_of(bucket, base, plan.rewritten_bytes, seal);
        let mut ingested = self.ingest_after(prefix, incoming, false).await?;
        let NewContent::Segments(mut body) = ingested.content.clone() else {
            unreachable!("the body may not go inline");
        };
        let mut all = self.merge_some(earlier, seal, &mut ingested).await?;
        if let ([only], Some(new)) = (body.as_slice(), ingested.segments.first())
            && only.id == new.id
            && plan.continues_segment(new.chunks.len())
        {
            let NewSegment { chunks, plain, .. } = ingested.segments.remove(0);
            kept.extend(Chunks { stored: chunks, plain, bytes: only.bytes });
            body = vec![kept.into_segment(&mut ingested)];
        } else if plan.rewritten_bytes == 0 {
            all.push(*last);
        } else if plan.kept > 0 {
            all.push(kept.into_segment(&mut ingested));
        }
        all.extend(body);
        if all.len() > SEGMENTS_MAX {
            return Err(Rejection::TooLarge.into());
        }
        ingested.bytes += base.bytes - plan.rewritten_bytes;
        let bytes: u64 = all.iter().map(|segment| segment.bytes).sum();
        assert_eq!(bytes, ingested.bytes, "the segments hold the object and the body");
        ingested.content = NewContent::Segments(all);
        Ok(ingested)
    }

    /// The last `bytes` of a version, unless that is nothing.
    fn suffix_of<'a>(
        &'a self,
        bucket: BucketId,
        version: &'a Version,
        bytes: u64,
        seal: Option<&'a Seal>,
    ) -> Option<Prefix<'a>> {
        let read = async move {
            let content =
                self.content(bucket, version, version.bytes - bytes..version.bytes, seal.cloned()).await?;
            let read = content.try_collect::<Vec<Bytes>>().await?.concat();
            if read.len() as u64 == bytes { Ok(read) } else { Err(EngineError::Gone) }
        };
        (bytes > 0).then(|| Prefix { bytes: bytes as usize, read: Box::pin(read) })
    }

    #[boxed]
    async fn chunks_of(
        &self,
        segment: SegmentRef,
        seal: Option<&Seal>,
    ) -> Result<(DomainId, Chunks), EngineError> {
        let record = self.shared.segment(segment).await?;
        let plain = if seal.is_some() { self.shared.plain_chunks(segment.id).await? } else { None };
        let chunks =
            Chunks { stored: record.chunks.clone(), plain: plain.unwrap_or_default(), bytes: segment.bytes };
        Ok((record.domain, chunks))
    }

    /// `segments`, with at most one run of short ones merged. Only their chunk lists are joined.
    ///
    /// The run starts at a random place, because its size in bytes only suggests that its chunks fit into one segment.
    #[boxed]
    async fn merge_some(
        &self,
        segments: &[SegmentRef],
        seal: Option<&Seal>,
        ingested: &mut Ingested,
    ) -> Result<Vec<SegmentRef>, EngineError> {
        let mut all = segments.to_vec();
        if all.len() <= MERGE_ABOVE {
            return Ok(all);
        }
        let (start, mut bytes) = (rand::random_range(0..all.len()), 0);
        let fits = |segment: &&SegmentRef| {
            bytes += segment.bytes;
            bytes <= MERGED_BYTES_MAX
        };
        let run: Vec<&SegmentRef> = segments[start..].iter().take(MERGED_MAX).take_while(fits).collect();
        if run.len() < MERGED_MIN {
            return Ok(all);
        }
        let (mut merged, mut end) = (Chunks::default(), start);
        for segment in run {
            let (domain, chunks) = self.chunks_of(*segment, seal).await?;
            if domain != ingested.domain || merged.stored.len() + chunks.stored.len() > SEGMENT_CHUNKS_MAX {
                break;
            }
            merged.extend(chunks);
            end += 1;
        }
        if end - start > 1 {
            all.splice(start..end, [merged.into_segment(ingested)]);
        }
        Ok(all)
    }
}
