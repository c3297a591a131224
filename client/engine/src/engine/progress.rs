//! The files and bytes left to sync, without the parts of large files that are already transferred.

use crate::store::Left;
use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

/// Progress within files is reported in steps of at least this many bytes.
const STEP_BYTES: u64 = 256 << 10;

/// The progress of one file's transfer. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct FileProgress {
    size: u64,
    /// The bytes that are expected to travel. Smaller transfers start first.
    pub weight: u64,
    done: Arc<AtomicU64>,
}

impl FileProgress {
    pub fn new(size: u64, weight: u64) -> Self {
        Self { size, weight, done: Arc::default() }
    }

    /// Bytes that need no transfer, such as those of an earlier attempt, count as done.
    pub fn set_remaining(&self, bytes: u64) {
        self.done.store(self.size.saturating_sub(bytes), Ordering::Relaxed);
    }

    pub fn advance(&self, bytes: u64) {
        self.done.fetch_add(bytes, Ordering::Relaxed);
    }

    pub fn done(&self) -> u64 {
        self.done.load(Ordering::Relaxed).min(self.size)
    }
}

/// The progress of a folder.
#[derive(Default)]
pub(crate) struct Progress {
    pub whole_files: Left,
    /// The transferred bytes at the last report.
    transferred: u64,
}

impl Progress {
    /// Takes a new count of the files that are left, of which `transferred` bytes are done. Returns what to report.
    pub fn recount(&mut self, whole_files: Left, transferred: u64) -> Left {
        *self = Self { whole_files, transferred };
        whole_files.without(Left { nodes: 0, bytes: transferred })
    }

    /// Returns what to report, if transfers have advanced. A finished file stays deducted until the next count.
    pub fn advance(&mut self, transferred: u64) -> Option<Left> {
        (transferred >= self.transferred + STEP_BYTES).then(|| self.recount(self.whole_files, transferred))
    }
}
