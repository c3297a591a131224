//! Files as chunks.

use crate::system::{File, Reading, read_exact_at};
use bytes::Bytes;
use holdfast_client_sync::Content;
use holdfast_core::{chunker::ChunkerProfile, ids::ChunkId, manifest::ContentHasher};
use std::{
    io::{self, Read},
    ops::Deref,
    sync::LazyLock,
};

/// Bytes that are read at once.
const BUFFER: usize = 4 << 20;

/// Chunks of a hole that are passed at once: that takes as long as to read a buffer.
const HOLE_STEP: u64 = 1 << 16;

/// What a large hole is cut into: the longest chunk, of zeros. It is neither read nor fetched.
pub static ZEROS: LazyLock<(ChunkId, u32)> = LazyLock::new(|| {
    let zeros = vec![0; ChunkerProfile::V1.max()];
    (ChunkId::of(&zeros), zeros.len() as u32)
});

/// A file's chunks in order, and the name of all its bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cut {
    pub chunks: Vec<(ChunkId, u32)>,
    pub content: Content,
    pub bytes: u64,
}

/// Bytes of chunks.
pub fn size(chunks: &[(ChunkId, u32)]) -> u64 {
    chunks.iter().map(|(_, bytes)| u64::from(*bytes)).sum()
}

/// The complete chunks at the start of `bytes`. `is_last` says that the file ends there.
pub(crate) fn split(mut bytes: &[u8], is_last: bool) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let length = ChunkerProfile::V1.cut_early(bytes, is_last).filter(|length| *length > 0)?;
        bytes.split_off(..length)
    })
}

/// A file, as it is cut.
pub struct Cutter<F> {
    file: F,
    /// What was read behind the last cut.
    buffer: Vec<u8>,
    chunks: Vec<(ChunkId, u32)>,
    hasher: ContentHasher,
    bytes: u64,
}

impl<'a, F: Deref<Target = dyn File + 'a>> Cutter<F> {
    pub fn new(file: F, expected: u64) -> Self {
        let buffer = Vec::with_capacity((expected as usize + 1).min(BUFFER));
        Self { file, buffer, chunks: Vec::new(), hasher: ContentHasher::default(), bytes: 0 }
    }

    /// Reads and cuts a few MiB more. All of it, once that was the last.
    ///
    /// # Errors
    /// Where it cannot be read.
    pub fn step(&mut self) -> io::Result<Option<Cut>> {
        if self.pass_hole() {
            return Ok(None);
        }
        let room = BUFFER - self.buffer.len();
        let rest = Reading::from(&*self.file, self.bytes + self.buffer.len() as u64);
        let last = rest.take(room as u64).read_to_end(&mut self.buffer)? < room;
        let mut start = 0;
        for chunk in split(&self.buffer, last) {
            let (id, length) = (ChunkId::of(chunk), chunk.len());
            self.hasher.update(id, length as u32);
            self.chunks.push((id, length as u32));
            start += length;
        }
        self.bytes += start as u64;
        self.buffer.drain(..start);
        let hasher = &mut self.hasher;
        Ok(last.then(|| Cut {
            chunks: std::mem::take(&mut self.chunks),
            content: Content(std::mem::take(hasher).finish()),
            bytes: self.bytes,
        }))
    }

    /// Cuts zeros without reading them. Whether there were any: the system is asked only where some have just been seen.
    fn pass_hole(&mut self) -> bool {
        let Some(&(id, length)) = self.chunks.last().filter(|last| **last == *ZEROS) else { return false };
        let count = (self.file.hole_at(self.bytes) / u64::from(length)).min(HOLE_STEP);
        for _ in 0..count {
            self.buffer.clear();
            self.hasher.update(id, length);
            self.chunks.push((id, length));
            self.bytes += u64::from(length);
        }
        count > 0
    }
}

/// Cuts a file.
///
/// # Errors
/// Where it cannot be read.
pub fn cut(file: &dyn File, expected: u64) -> io::Result<Cut> {
    let mut cutter = Cutter::new(file, expected);
    loop {
        if let Some(cut) = cutter.step()? {
            return Ok(cut);
        }
    }
}

/// A chunk of a file that was cut before.
///
/// # Errors
/// Where the file does not hold it any more.
pub fn read(file: &dyn File, offset: u64, (id, length): (ChunkId, u32)) -> io::Result<Bytes> {
    let mut bytes = vec![0; length as usize];
    read_exact_at(file, &mut bytes, offset)?;
    match ChunkId::of(&bytes) == id {
        true => Ok(bytes.into()),
        false => Err(io::Error::new(io::ErrorKind::InvalidData, "the file changed while it was being read")),
    }
}

/// How many of these chunks a file begins with, and how many bytes they are.
pub fn begun(file: &dyn File, chunks: &[(ChunkId, u32)]) -> (usize, u64) {
    let mut bytes = 0;
    for (count, chunk) in chunks.iter().enumerate() {
        let is_hole = *chunk == *ZEROS && file.hole_at(bytes) >= u64::from(chunk.1);
        if !is_hole && read(file, bytes, *chunk).is_err() {
            return (count, bytes);
        }
        bytes += u64::from(chunk.1);
    }
    (chunks.len(), bytes)
}

/// S3's clients send large files in parts of so many bytes, or a multiple.
const PART: u64 = 1 << 20;

/// How long a file's chunks are, if it was cut otherwise than [`cut`] does: what comes by S3 in parts is cut at their ends, too.
/// A body with large chunks looks the same: see `holdfast_core::chunker::BodyChunker`.
pub fn odd_lengths(chunks: &[(ChunkId, u32)]) -> Option<Vec<u32>> {
    let (_last, others) = chunks.split_last()?;
    let mut end = 0;
    let is_odd = others.iter().any(|(_, length)| {
        end += u64::from(*length);
        // A long hole is cut so, too.
        let is_longest = *length as usize == ChunkerProfile::V1.max();
        end.is_multiple_of(PART) && !is_longest || *length < ChunkerProfile::V1.min() as u32
    });
    is_odd.then(|| chunks.iter().map(|(_, length)| *length).collect())
}

/// The name of a file's bytes as somebody else calls it, whose chunks are so long.
///
/// # Errors
/// Where it cannot be read, or is shorter.
pub fn called(file: &dyn File, lengths: &[u32]) -> io::Result<Content> {
    let (mut hasher, mut offset, mut bytes) = (ContentHasher::default(), 0, Vec::new());
    for length in lengths {
        bytes.resize(*length as usize, 0);
        read_exact_at(file, &mut bytes, offset)?;
        hasher.update(ChunkId::of(&bytes), *length);
        offset += u64::from(*length);
    }
    Ok(Content(hasher.finish()))
}
