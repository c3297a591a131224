//! Cuts a frozen file into chunks. The source's chunks are reused where nothing was written, without being read.

use super::{Frozen, Part};
use bytes::{Buf, Bytes, BytesMut};
use holdfast_client_engine::{
    chunks::ZEROS,
    error::{Result, at},
};
use holdfast_core::{chunker::ChunkerProfile, ids::ChunkId};
use std::ops::Range;

pub type Chunk = (ChunkId, u32);

/// The chunker reads this far beyond a cut to decide on it.
const LOOKAHEAD: u64 = 2;

/// Written data is read in large steps. The source is read in small ones, because it may have to be downloaded.
const WRITTEN_STEP: u64 = 4 << 20;
const SOURCE_STEP: u64 = 64 << 10;

/// Reads the version below a frozen layer.
pub trait Below {
    fn read(&self, offset: u64, length: u32) -> impl Future<Output = Result<Bytes>> + Send;
}

impl Frozen {
    /// How much of the source can show.
    pub fn kept(&self) -> u64 {
        self.layer.as_ref().map_or(self.size(), |layer| layer.kept)
    }

    pub async fn read(&self, below: &impl Below, offset: u64, length: u32) -> Result<Vec<u8>> {
        let mut part = Part::read(self.layer.as_deref().into_iter(), self.source, offset, length)
            .map_err(at("a draft"))?;
        for gap in std::mem::take(&mut part.gaps) {
            part.fill(gap.start, &below.read(gap.start, (gap.end - gap.start) as u32).await?);
        }
        Ok(part.data)
    }

    fn first_written(&self, range: Range<u64>) -> Option<Range<u64>> {
        self.layer.as_ref()?.written(range).next()
    }
}

/// Yields the chunks of a frozen file in order.
///
/// They are the chunks that a sync client would cut, if the source's are. So deduplication works across both.
pub struct Cutter<'a, B> {
    frozen: &'a Frozen,
    below: &'a B,
    /// The source's chunks with their offsets.
    old: Vec<(u64, Chunk)>,
    /// The source was cut with larger chunks, so cutting it again would never meet its boundaries.
    has_large_chunks: bool,
    position: u64,
    /// The bytes from `position` on that were read already.
    buffer: BytesMut,
}

impl<'a, B: Below> Cutter<'a, B> {
    pub fn new(frozen: &'a Frozen, below: &'a B, source_chunks: Vec<Chunk>) -> Self {
        let has_large_chunks =
            source_chunks.iter().any(|(_, length)| *length as usize > ChunkerProfile::V1.max());
        let mut end = 0;
        let place = |chunk: Chunk| {
            end += u64::from(chunk.1);
            (end - u64::from(chunk.1), chunk)
        };
        let old = source_chunks.into_iter().map(place).collect();
        Self { frozen, below, old, has_large_chunks, position: 0, buffer: BytesMut::new() }
    }

    /// The next chunk, with its bytes if they had to be read.
    pub async fn next(&mut self) -> Result<Option<(Chunk, Option<Bytes>)>> {
        let (start, size, profile) = (self.position, self.frozen.size(), ChunkerProfile::V1);
        if start == size {
            return Ok(None);
        }
        let next = self.old.partition_point(|(offset, _)| *offset < start);
        let reused =
            self.old.get(next).filter(|old| old.0 == start && self.is_unchanged(old)).map(|old| old.1);
        if let Some(chunk) =
            reused.or_else(|| self.is_zero(start..start + u64::from(ZEROS.1)).then_some(*ZEROS))
        {
            self.buffer.advance(self.buffer.len().min(chunk.1 as usize));
            self.position += u64::from(chunk.1);
            return Ok(Some((chunk, None)));
        }
        let near = self.old[next..]
            .iter()
            .take_while(|old| self.has_large_chunks && old.0 <= start + profile.max() as u64);
        let end =
            near.filter(|old| old.0 > start).find(|old| self.is_unchanged(old)).map_or(size, |old| old.0);
        let length = loop {
            let filled = end.min(start + self.buffer.len() as u64);
            let window = &self.buffer[..(filled - start) as usize];
            if let Some(length) = profile.cut_early(window, filled == end).filter(|length| *length > 0) {
                break length;
            }
            let written =
                self.frozen.first_written(filled..filled + WRITTEN_STEP).filter(|part| part.start == filled);
            let step = written.map_or(0, |part| part.end - part.start).max(SOURCE_STEP);
            self.buffer.extend_from_slice(&self.frozen.read(self.below, filled, step as u32).await?);
            tokio::task::yield_now().await;
        };
        // A copy, so that a cached chunk does not keep the whole buffer in memory.
        let data = Bytes::copy_from_slice(&self.buffer[..length]);
        self.buffer.advance(length);
        self.position += length as u64;
        Ok(Some(((ChunkId::of(&data), length as u32), Some(data))))
    }

    /// Whether the chunker would cut this chunk of the source again.
    fn is_unchanged(&self, &(start, (_, length)): &(u64, Chunk)) -> bool {
        let (end, kept) = (start + u64::from(length), self.frozen.kept());
        let is_last =
            self.frozen.source.is_some_and(|source| source.bytes == end) && self.frozen.size() == end;
        let seen = if is_last { end } else { end + LOOKAHEAD };
        seen <= kept && self.frozen.first_written(start..seen).is_none()
    }

    /// Whether a range within the file is known to hold only zeros.
    fn is_zero(&self, range: Range<u64>) -> bool {
        if range.end > self.frozen.size() || self.frozen.first_written(range.clone()).is_some() {
            return false;
        }
        let shown = range.start..range.end.min(self.frozen.kept());
        let first =
            self.old.partition_point(|(offset, (_, length))| offset + u64::from(*length) <= shown.start);
        shown.is_empty()
            || self.old[first..].iter().take_while(|old| old.0 < shown.end).all(|old| old.1 == *ZEROS)
    }
}
