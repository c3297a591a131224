//! Loads shards into the page cache in the order in which they lie on the disk, so that neighbours share a seek.

use super::{Place, ShardError, ShardId, ShardStore};
use crate::{
    disk::{Disk, SegmentId},
    record::record_bytes,
};
use holdfast_core::kv::Store;

/// The longest single read, for which a client's read may have to wait. A hard disk takes as long for it as for one seek.
pub const EXTENT_BYTES_MAX: u64 = 2200 << 10;

/// A preload waits for clients' reads this many times as long as its last read took. So clients cannot stop a rebuild.
pub const PRELOAD_YIELDS: u32 = 3;

/// Linux cuts a longer prefetch short on some disks.
const PREFETCH_STEP: u64 = 128 << 10;

/// Adjacent records in one segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Extent {
    segment: SegmentId,
    offset: u64,
    pub len: u64,
}

impl<D: Disk, S: Store> ShardStore<D, S> {
    /// The ranges of the disk that hold these shards, in order. Shards that are absent or in the index have none.
    ///
    /// # Errors
    /// If the index fails.
    pub fn extents(&self, ids: &[ShardId]) -> Result<Vec<Extent>, ShardError> {
        let mut extents = Vec::new();
        for id in ids {
            if let Some(located) = self.locate(*id)?
                && let Place::Segment { segment, offset, .. } = located.place
            {
                extents.push(Extent { segment, offset, len: record_bytes(located.len as usize) });
            }
        }
        extents.sort_unstable();
        extents.dedup_by(|next, last| {
            let joins = (next.segment, next.offset) == (last.segment, last.offset + last.len)
                && last.len + next.len <= EXTENT_BYTES_MAX;
            last.len += if joins { next.len } else { 0 };
            joins
        });
        Ok(extents)
    }

    /// Returns when the extent is in the cache. The read that follows finds and reports any damage.
    pub fn preload(&self, Extent { segment, offset, len }: Extent) {
        for start in (0..len).step_by(PREFETCH_STEP as usize) {
            self.disk.prefetch(segment, offset + start, PREFETCH_STEP.min(len - start));
        }
        let _only_waits = self.disk.read(segment, offset + len - 1, &mut [0]);
    }
}
