//! A file's list of chunks, split into pages so that an open file keeps none of it in memory.
//!
//! Page `n` lists the chunks that overlap the `n`th 256 MiB of the file. Each has a record of its offset (8 bytes),
//! length (4 bytes) and id, with little-endian numbers. The cache's checksum follows the records.

use super::FileVersion;
use crate::cache::Key;
use bytes::Bytes;
use holdfast_client_engine::{
    chunks::{self, ZEROS},
    error::Result,
    server::Listed,
};
use holdfast_core::{ids::ChunkId, limits::CHUNK_BYTES_MAX};
use holdfast_proto::LinkError;
use std::ops::Range;

/// About a thousand chunks, or 44 KiB of records.
const FILE_BYTES_PER_PAGE: u64 = 256 << 20;

const RECORD_BYTES: usize = 12 + ChunkId::LEN;

/// A chunk and its place in a file.
#[derive(Debug, Clone, Copy)]
pub(super) struct Span {
    pub offset: u64,
    pub length: u32,
    pub id: ChunkId,
}

impl Span {
    pub fn end(&self) -> u64 {
        self.offset + u64::from(self.length)
    }

    pub fn is_hole(&self) -> bool {
        (self.id, self.length) == *ZEROS
    }

    pub fn key(&self, file: FileVersion) -> Key {
        Key::chunk(file.space_id, self.id)
    }

    fn decode(record: &[u8; RECORD_BYTES]) -> Self {
        Self {
            offset: u64::from_le_bytes(std::array::from_fn(|at| record[at])),
            length: u32::from_le_bytes(std::array::from_fn(|at| record[8 + at])),
            id: ChunkId(std::array::from_fn(|at| record[12 + at])),
        }
    }
}

/// A verified page, with its checksum.
pub(super) struct Page(pub Bytes);

impl Page {
    pub fn spans(&self) -> impl Iterator<Item = Span> {
        self.records().iter().map(Span::decode)
    }

    /// Appends the chunks that overlap `range`, except one that the previous page has appended.
    pub fn append_spans(&self, range: &Range<u64>, spans: &mut Vec<Span>) {
        let (records, start) = (self.records(), spans.last().map_or(range.start, Span::end));
        let first = records.partition_point(|record| Span::decode(record).end() <= start);
        spans.extend(records[first..].iter().map(Span::decode).take_while(|span| span.offset < range.end));
    }

    fn records(&self) -> &[[u8; RECORD_BYTES]] {
        self.0[..self.0.len().saturating_sub(ChunkId::LEN)].as_chunks::<RECORD_BYTES>().0
    }
}

pub(super) fn page_numbers(range: &Range<u64>) -> Range<u64> {
    if range.is_empty() {
        return 0..0;
    }
    range.start / FILE_BYTES_PER_PAGE..range.end.div_ceil(FILE_BYTES_PER_PAGE)
}

pub(super) fn page_key(file: FileVersion, number: u64) -> Key {
    Key::record(file.space_id, &format!("manifest 1 {} {} {} {number}", file.node, file.version, file.bytes))
}

/// Encodes the pages of a manifest one at a time.
pub(super) struct Paginator {
    file: FileVersion,
    chunks: Vec<(ChunkId, u32)>,
    number: u64,
    /// The index and the offset of the next page's first chunk.
    first: (usize, u64),
}

impl Paginator {
    /// Fails unless the server's answer describes `file`.
    pub fn new(file: FileVersion, listed: Listed) -> Result<Self> {
        let is_valid = (listed.node, listed.file.version) == (file.node, file.version)
            && listed.chunks.iter().all(|(_, length)| (1..=CHUNK_BYTES_MAX).contains(&(*length as usize)))
            && chunks::size(&listed.chunks) == file.bytes;
        if !is_valid {
            return Err(LinkError::Malformed("the list of chunks does not match the file").into());
        }
        Ok(Self::of_chunks(file, listed.chunks))
    }

    pub fn of_chunks(file: FileVersion, chunks: Vec<(ChunkId, u32)>) -> Self {
        Self { file, chunks, number: 0, first: (0, 0) }
    }
}

impl Iterator for Paginator {
    type Item = (Key, Bytes);

    fn next(&mut self) -> Option<Self::Item> {
        let (index, mut offset) = self.first;
        if index == self.chunks.len() {
            return None;
        }
        let key = page_key(self.file, self.number);
        self.number += 1;
        let (end, mut body) = (self.number * FILE_BYTES_PER_PAGE, Vec::new());
        for (id, length) in &self.chunks[index..] {
            if offset >= end {
                break;
            }
            body.extend_from_slice(&offset.to_le_bytes());
            body.extend_from_slice(&length.to_le_bytes());
            body.extend_from_slice(id.as_bytes());
            offset += u64::from(*length);
            if offset <= end {
                self.first = (self.first.0 + 1, offset);
            }
        }
        Some((key, key.with_checksum(body)))
    }
}
