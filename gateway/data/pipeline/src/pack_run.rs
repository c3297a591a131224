//! Consecutive packs of an upload go to the same disks, which write them side by side and flush once.
//!
//! This only affects speed. A disk acknowledges each shard after its flush, and the commit waits for every pack.

use holdfast_storage_node_server::Flush;
use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering::Relaxed},
};

/// Clones are the same run.
#[derive(Clone)]
pub(crate) struct PackRun {
    /// A random number that selects the placement group.
    pub seed: u64,
    has_ended: Arc<AtomicBool>,
}

impl PackRun {
    pub fn start() -> Self {
        Self { seed: rand::random(), has_ended: Arc::default() }
    }

    /// A run of one pack.
    pub fn single() -> Self {
        let run = Self::start();
        run.end();
        run
    }

    /// Call this before the last pack is written. A pack that it overtakes is then flushed at once too.
    pub fn end(&self) {
        self.has_ended.store(true, Relaxed);
    }

    pub fn flush(&self) -> Flush {
        if self.has_ended.load(Relaxed) { Flush::Now } else { Flush::Deferred }
    }
}
