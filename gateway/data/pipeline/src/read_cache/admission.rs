//! Decides which fetched chunks enter a cache tier.
//!
//! A tier with free space takes every chunk. A full one takes a chunk at its second recent miss, so that a scan costs
//! no copies, no SSD writes and no evictions.

use super::estimated_entries;
use holdfast_core::ids::ChunkId;
use holdfast_meta_raft_machine::records::ChunkRef;
use quick_cache::sync::Cache;

/// Small caches remember this many misses.
const REMEMBERED_MIN: usize = 256;

pub struct Admission {
    capacity: u64,
    missed_once: Cache<ChunkId, ()>,
}

impl Admission {
    pub fn new(capacity: u64) -> Self {
        Self { capacity, missed_once: Cache::new(estimated_entries(capacity).max(REMEMBERED_MIN)) }
    }

    /// Whether a tier that holds `used` bytes takes a chunk. `shared` says that several reads missed it at once.
    pub fn admits(&self, chunk: ChunkRef, used: u64, shared: bool) -> bool {
        if self.capacity == 0 {
            return false;
        }
        // The tier's shards fill unevenly, so it counts as full a little early.
        let has_room = used + u64::from(chunk.plain) <= self.capacity - self.capacity / 10;
        if has_room || shared || self.missed_once.remove(&chunk.id).is_some() {
            return true;
        }
        self.missed_once.insert(chunk.id, ());
        false
    }
}
