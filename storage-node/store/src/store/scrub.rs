//! Reading a device's shards in the order in which they lie on the disk.
//!
//! The index is sorted by shard name, which is random on the disk. A scrub therefore scans the index, keeps the next
//! [`ScrubWindow`] of shards by position, and reads those without further lookups.

use super::{Place, ShardError, ShardId, ShardStore};
use crate::{
    disk::{Disk, SegmentId},
    record::{HEADER_BYTES, Header, block_sums},
};
use holdfast_core::{ids::PackId, kv::Store};
use serde::{Deserialize, Serialize};
use std::collections::BinaryHeap;

/// The smallest window: 20 MiB of memory.
const WINDOW_MIN: usize = 1 << 19;

/// A round scans the index at most this often. Windows grow to keep to it.
const SCANS_MAX: u64 = 64;

/// Where a shard is, in scrub order: shards in the index first, then segments from the newest to the oldest. What is
/// written during a round is thus read at the start of the next one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ScrubEntry {
    /// The complement of the segment's number, or 0 for a shard in the index.
    rank: u32,
    offset: u32,
    pack: PackId,
    index: u8,
    generation: u64,
    /// Bytes of the shard.
    pub len: u32,
}

impl ScrubEntry {
    pub fn id(&self) -> ShardId {
        ShardId { pack: self.pack, index: self.index }
    }
}

/// The first shards after a position, collected from pages of [`ShardStore::scrub_entries`].
#[derive(Debug)]
pub struct ScrubWindow {
    after: Option<ScrubEntry>,
    limit: usize,
    entries: BinaryHeap<ScrubEntry>,
    is_last: bool,
}

impl ScrubWindow {
    /// A window for a device that has about `shards` shards.
    pub fn new(after: Option<ScrubEntry>, shards: u64) -> Self {
        Self::with_limit(after, WINDOW_MIN.max(shards.div_ceil(SCANS_MAX) as usize))
    }

    pub(super) fn with_limit(after: Option<ScrubEntry>, limit: usize) -> Self {
        Self { after, limit, entries: BinaryHeap::new(), is_last: true }
    }

    pub fn add(&mut self, page: &[ScrubEntry]) {
        for entry in page.iter().filter(|entry| Some(**entry) > self.after) {
            if self.entries.len() < self.limit {
                self.entries.push(*entry);
                continue;
            }
            self.is_last = false;
            if let Some(mut last) = self.entries.peek_mut().filter(|last| *entry < **last) {
                *last = *entry;
            }
        }
    }

    /// The shards in scrub order, and whether the round ends with them.
    pub fn finish(self) -> (Vec<ScrubEntry>, bool) {
        (self.entries.into_sorted_vec(), self.is_last)
    }
}

impl<D: Disk, S: Store> ShardStore<D, S> {
    /// The positions of up to `limit` shards after `after`, in the order of their names.
    ///
    /// # Errors
    /// If the index fails.
    pub fn scrub_entries(&self, after: Option<ShardId>, limit: usize) -> Result<Vec<ScrubEntry>, ShardError> {
        self.scan_shards(after, limit, |ShardId { pack, index }, located| {
            let (rank, offset, generation) = match located.place {
                Place::Segment { segment, generation, offset } => (!segment.0, offset as u32, generation),
                Place::Small(_) => (0, 0, 0),
            };
            ScrubEntry { rank, offset, pack, index, generation, len: located.len }
        })
    }

    /// As [`ShardStore::verify`], but an intact record costs one read and no lookup.
    ///
    /// # Errors
    /// As [`ShardStore::verify`]. A shard that was deleted meanwhile is not found.
    pub fn scrub(&self, entry: &ScrubEntry) -> Result<(), ShardError> {
        if entry.rank != 0 && self.is_intact(entry) { Ok(()) } else { self.verify(entry.id()) }
    }

    fn is_intact(&self, entry: &ScrubEntry) -> bool {
        let (segment, offset) = (SegmentId(!entry.rank), u64::from(entry.offset));
        let mut record = vec![0; HEADER_BYTES + entry.len as usize];
        if self.disk.read_medium(segment, offset, &mut record).is_err() {
            return false;
        }
        let (page, payload) = record.split_at(HEADER_BYTES);
        Header::from_page(page, self.device, segment, entry.generation, offset).is_ok_and(|header| {
            (header.pack, header.shard, header.len) == (entry.pack, entry.index, entry.len)
                && header.blocks == block_sums(payload)
        })
    }
}
