//! Reads a range of a shard, with or without verifying its blocks.

use super::{Located, Place, ShardError, ShardId, ShardStore};
use crate::{
    disk::Disk,
    record::{HEADER_BYTES, crc32c},
};
use bytes::Bytes;
use holdfast_core::{buffer::BufferPool, kv::Store, limits::BLOCK_BYTES};
use std::{ops::Range, sync::LazyLock};

/// Buffers for shard reads. All stores share them, because a burst of reads is never spread evenly.
static READ_BUFFERS: LazyLock<BufferPool> = LazyLock::new(|| BufferPool::new(64));

/// Whether a read verifies the checksums of its blocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Checksums {
    Verify,
    /// The bytes may be damaged, or another shard's if this one was just deleted. The caller must check them against a
    /// hash, and read again with [`Checksums::Verify`] if that fails.
    Skip,
}

/// How far a read looks ahead and back in its shard.
const PREFETCH_BYTES: u32 = 1 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReadOptions {
    pub checksums: Checksums,
    /// The caller will probably want the rest of the shard too, so one seek should bring it into the page cache.
    pub prefetch: bool,
}

impl ReadOptions {
    pub const VERIFIED: Self = Self { checksums: Checksums::Verify, prefetch: false };
}

impl<D: Disk, S: Store> ShardStore<D, S> {
    /// Reads `len` bytes from `offset` of a shard, and verifies every byte.
    ///
    /// # Errors
    /// [`ShardError::Damaged`] if a block does not match its checksum, and the device's own errors.
    pub fn read(&self, id: ShardId, offset: u32, len: u32) -> Result<Bytes, ShardError> {
        self.read_with(id, offset, len, ReadOptions::VERIFIED)
    }

    /// As [`ShardStore::read`], but the caller chooses whether the bytes are verified.
    ///
    /// # Errors
    /// As [`ShardStore::read`].
    pub fn read_with(
        &self,
        id: ShardId,
        offset: u32,
        len: u32,
        options: ReadOptions,
    ) -> Result<Bytes, ShardError> {
        let located = self.locate(id)?.ok_or(ShardError::NotFound)?;
        if options.prefetch
            && let Place::Segment { segment, offset: record, .. } = located.place
        {
            let to = offset.saturating_add(len).saturating_add(PREFETCH_BYTES).min(located.len);
            let from = offset.saturating_sub(PREFETCH_BYTES).min(to);
            self.disk.prefetch(segment, record + HEADER_BYTES as u64 + u64::from(from), u64::from(to - from));
        }
        let read = match options.checksums {
            Checksums::Verify => self.read_located(&located, offset, len, false),
            Checksums::Skip => self.load(&located, range_within(&located, offset, len)?, false),
        };
        match read {
            // It may have been deleted, and its segment reused, since it was located.
            Err(ShardError::Damaged) if self.locate(id)?.as_ref() != Some(&located) => {
                Err(ShardError::NotFound)
            }
            other => other,
        }
    }

    /// Reads and verifies the whole blocks that a range touches, and returns the range.
    pub(super) fn read_located(
        &self,
        located: &Located,
        offset: u32,
        len: u32,
        medium: bool,
    ) -> Result<Bytes, ShardError> {
        let wanted = range_within(located, offset, len)?;
        let first = wanted.start / BLOCK_BYTES;
        let from = first * BLOCK_BYTES;
        let to = wanted.end.next_multiple_of(BLOCK_BYTES).min(located.len as usize);
        let bytes = self.load(located, from..to, medium)?;
        let sums = located.blocks.get(first..).ok_or(ShardError::Damaged)?;
        let blocks = bytes.chunks(BLOCK_BYTES);
        if blocks.len() > sums.len() || !blocks.zip(sums).all(|(block, sum)| crc32c(block) == *sum) {
            return Err(ShardError::Damaged);
        }
        Ok(bytes.slice(wanted.start - from..wanted.end - from))
    }

    /// A range of a shard, unverified. `medium` bypasses the page cache.
    fn load(&self, located: &Located, range: Range<usize>, medium: bool) -> Result<Bytes, ShardError> {
        match &located.place {
            Place::Small(payload) => {
                Ok(Bytes::copy_from_slice(payload.get(range).ok_or(ShardError::Damaged)?))
            }
            Place::Segment { segment, offset, .. } => {
                let mut buffer = READ_BUFFERS.take();
                buffer.grow(range.len());
                let bytes = &mut buffer.as_mut_slice()[..range.len()];
                let start = offset + (HEADER_BYTES + range.start) as u64;
                if medium {
                    self.disk.read_medium(*segment, start, bytes)?;
                } else {
                    self.disk.read(*segment, start, bytes)?;
                }
                Ok(Bytes::from_owner(buffer).slice(..range.len()))
            }
        }
    }
}

fn range_within(located: &Located, offset: u32, len: u32) -> Result<Range<usize>, ShardError> {
    let end = offset.checked_add(len).filter(|&end| end <= located.len).ok_or(ShardError::Range)?;
    Ok(offset as usize..end as usize)
}
