//! How much memory an engine takes, however many files there are: a cache of its database, and one part of its trees.

use super::Engine;
use crate::{
    error::{Result, plain},
    store::CACHE_MIB,
};

/// MiB that go to what is on its way, and to the program itself.
const FIXED_MIB: u32 = 96;

/// MiB that an engine needs at least: deletions that are too few to be asked about are merged in whole.
pub const LEAST_MIB: u32 = 192;

/// The share that the database's cache gets at most.
const CACHE_SHARE: u32 = 32;

/// Bytes that a node takes while it is merged and its steps are carried out (docs/performance.md).
const NODE_BYTES: usize = 5000;

impl Engine {
    /// Has it keep within so many MiB. What would take more is not begun: the pass fails with
    /// [`OutOfMemory`](crate::error::Error::OutOfMemory).
    ///
    /// # Errors
    /// Where that is too little, or the database fails.
    pub fn limit_memory(&mut self, mib: u32) -> Result<()> {
        if mib < LEAST_MIB {
            return plain(format!("HF_MEMORY_MIB must be at least {LEAST_MIB}"));
        }
        let cache_mib = CACHE_MIB.min(mib / CACHE_SHARE);
        self.merged_max = (mib - FIXED_MIB - cache_mib) as usize * ((1 << 20) / NODE_BYTES);
        self.store.limit_cache(cache_mib)
    }
}
