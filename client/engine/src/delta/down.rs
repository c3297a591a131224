//! Downloads chunks, and takes their unchanged blocks from an earlier version.

use super::{blocks, effort::Effort};
use crate::{download::Download, error::Result, server::Receiving};
use async_trait::async_trait;
use bytes::Bytes;
use holdfast_core::ids::ChunkId;
use holdfast_proto::{LinkError, sync::Range};
use std::{collections::VecDeque, io, ops};

/// The ranges of one request for whole chunks.
const RANGES_MAX: usize = 1024;

/// An earlier version that is on this computer.
#[async_trait]
pub trait Earlier: Send + Sync {
    /// `None` if these bytes are not there.
    async fn read(&self, range: Range) -> Option<Bytes>;
}

/// A chunk to download.
#[derive(Clone, Copy)]
pub struct Lacking {
    pub id: ChunkId,
    pub range: Range,
    /// The part of the earlier version that it may resemble.
    pub like: Option<Range>,
}

impl Lacking {
    fn bytes(&self) -> u64 {
        self.range.end - self.range.start
    }
}

/// A chunk whose missing ranges are on their way.
struct Patch {
    chunk: Lacking,
    data: Vec<u8>,
    missing: Vec<ops::Range<usize>>,
}

/// The answer to one request, which must have exactly the requested length.
struct Answer<'a> {
    receiving: Box<dyn Receiving + 'a>,
    left: u64,
    unread: Bytes,
}

impl<'a> Answer<'a> {
    async fn request(from: Download<'a>, ranges: Vec<Range>) -> Result<Self> {
        let left = ranges.iter().map(|range| range.end - range.start).sum();
        Ok(Self {
            receiving: from.api.fetch(from.space, from.key, from.of, ranges).await?,
            left,
            unread: Bytes::new(),
        })
    }

    async fn next(&mut self) -> Result<Option<Bytes>> {
        let Some(data) = self.receiving.next().await? else {
            // A stream that is dropped ends like a complete one.
            return if self.left == 0 { Ok(None) } else { Err(broke_off()) };
        };
        let rest = self.left.checked_sub(data.len() as u64);
        self.left = rest.ok_or(LinkError::Malformed("a download returned more bytes than were requested"))?;
        Ok(Some(data))
    }

    async fn read_exact(&mut self, mut buffer: &mut [u8]) -> Result<()> {
        while !buffer.is_empty() {
            if self.unread.is_empty() {
                self.unread = self.next().await?.ok_or_else(broke_off)?;
            }
            let (now, later) = buffer.split_at_mut(buffer.len().min(self.unread.len()));
            now.copy_from_slice(&self.unread.split_to(now.len()));
            buffer = later;
        }
        Ok(())
    }
}

fn broke_off() -> crate::error::Error {
    LinkError::Io(io::ErrorKind::UnexpectedEof.into()).into()
}

/// Adds a range, or extends the last one.
fn append(ranges: &mut Vec<Range>, range: Range) {
    match ranges.last_mut() {
        Some(last) if last.end == range.start => last.end = range.end,
        Some(_) | None => ranges.push(range),
    }
}

/// Yields the bytes of some chunks in order, as a plain download would. The caller verifies them.
pub struct Patching<'a> {
    from: Download<'a>,
    earlier: &'a dyn Earlier,
    chunks: VecDeque<Lacking>,
    /// The current batch. While it is empty, the answer has whole chunks.
    patches: VecDeque<Patch>,
    answer: Option<Answer<'a>>,
    effort: Effort,
    /// The bytes of the file that were requested so far.
    pub requested: u64,
}

impl<'a> Patching<'a> {
    pub fn new(
        from: Download<'a>,
        earlier: &'a dyn Earlier,
        chunks: impl IntoIterator<Item = Lacking>,
    ) -> Self {
        let chunks = chunks.into_iter().collect();
        Self {
            from,
            earlier,
            chunks,
            patches: VecDeque::new(),
            answer: None,
            effort: Effort::default(),
            requested: 0,
        }
    }

    /// The next bytes, or `None` at the end.
    ///
    /// # Errors
    /// The network's and the server's.
    pub async fn next(&mut self) -> Result<Option<Bytes>> {
        loop {
            if let Some(patch) = self.patches.pop_front() {
                return self.complete(patch).await.map(Some);
            }
            if let Some(answer) = &mut self.answer
                && let Some(data) = answer.next().await?
            {
                return Ok(Some(data));
            }
            self.answer = None;
            if self.chunks.is_empty() {
                return Ok(None);
            }
            let mut ranges = self.take_whole_chunks();
            if ranges.is_empty() {
                ranges = self.take_batch().await?;
            }
            if !ranges.is_empty() {
                self.answer = Some(self.request(ranges).await?);
            }
        }
    }

    async fn request(&mut self, ranges: Vec<Range>) -> Result<Answer<'a>> {
        let answer = Answer::request(self.from, ranges).await?;
        self.requested += answer.left;
        Ok(answer)
    }

    /// Takes the chunks before the next one that is worth comparing.
    fn take_whole_chunks(&mut self) -> Vec<Range> {
        let mut ranges = Vec::new();
        while let Some(chunk) = self.chunks.front().filter(|_| ranges.len() < RANGES_MAX) {
            if chunk.like.is_some() && self.effort.next_batch().is_some() {
                break;
            }
            self.effort.skip(chunk.bytes());
            append(&mut ranges, chunk.range);
            self.chunks.pop_front();
        }
        ranges
    }

    /// Compares the next chunks with the earlier version. Returns the ranges that they lack.
    async fn take_batch(&mut self) -> Result<Vec<Range>> {
        let (most, mut batch, mut total) = (self.effort.next_batch().unwrap_or_default(), Vec::new(), 0);
        while let Some(chunk) = self.chunks.pop_front_if(|_| total <= most) {
            let old = match chunk.like {
                Some(like) => self.earlier.read(like).await,
                None => None,
            };
            total += chunk.bytes();
            batch.push((chunk, old));
        }
        let compared: Vec<Range> =
            batch.iter().filter(|(_, old)| old.is_some()).map(|(chunk, _)| chunk.range).collect();
        let mut signatures = self.signatures(compared).await?.into_iter();
        let mut ranges = Vec::new();
        for (chunk, old) in batch {
            let length = chunk.bytes() as usize;
            let filled = old.and_then(|old| blocks::fill(&signatures.next()?, length, &old));
            let (data, missing) =
                filled.unwrap_or_else(|| (vec![0; length], Vec::from_iter(Some(0..length))));
            let lacking: usize = missing.iter().map(ops::Range::len).sum();
            self.effort.count(chunk.bytes(), (length - lacking) as u64);
            for range in &missing {
                let [start, end] = [range.start, range.end].map(|at| chunk.range.start + at as u64);
                append(&mut ranges, Range { start, end });
            }
            self.patches.push_back(Patch { chunk, data, missing });
        }
        Ok(ranges)
    }

    async fn signatures(&mut self, ranges: Vec<Range>) -> Result<Vec<Bytes>> {
        if ranges.is_empty() {
            return Ok(Vec::new());
        }
        let Download { api, space, key, of } = self.from;
        match api.signatures(space, key, of, ranges).await {
            // The chunks are fetched whole, which fails in turn if the file may not be read.
            Err(error) if error.code().is_some() => Ok(Vec::new()),
            answer => answer,
        }
    }

    async fn complete(&mut self, Patch { chunk, mut data, missing }: Patch) -> Result<Bytes> {
        let is_patched = missing.iter().map(ops::Range::len).sum::<usize>() < data.len();
        for range in missing {
            self.answer.as_mut().ok_or_else(broke_off)?.read_exact(&mut data[range]).await?;
        }
        // Two different blocks can have the same signature.
        if is_patched && ChunkId::of(&data) != chunk.id {
            self.request(vec![chunk.range]).await?.read_exact(&mut data).await?;
        }
        Ok(data.into())
    }
}
