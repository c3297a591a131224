//! Writes zeros ahead of small batches.
//!
//! The first write to a reserved block changes the file's metadata, so its sync also writes the file system's journal. That
//! is a second seek and a second flush. Overwriting needs neither.

use crate::record::HEADER_BYTES;
use aligned_vec::{AVec, ConstAlign};
use std::sync::LazyLock;

/// Up to this size, writing a batch's blocks twice costs less than the journal does.
const SMALL_BATCH_BYTES: u64 = 128 << 10;

/// A hard disk writes this much in less time than it needs for a seek.
const ZEROS_MAX: usize = 1 << 20;

/// The zeros grow with the run of small batches, so that a mixed load wastes few.
const GROWTH: u64 = 4;

static ZEROS: LazyLock<AVec<u8, ConstAlign<HEADER_BYTES>>> =
    LazyLock::new(|| AVec::from_slice(HEADER_BYTES, &vec![0; ZEROS_MAX]));

#[derive(Debug, Default)]
pub(super) struct Prezero {
    batch_bytes: u64,
    /// Bytes in the small batches since the last large one.
    run_bytes: u64,
}

impl Prezero {
    /// Counts a record, and returns at most `room` zeros to write behind it. All sizes are whole pages.
    pub fn after_record(&mut self, bytes: u64, room: u64) -> &'static [u8] {
        self.batch_bytes += bytes;
        if self.batch_bytes > SMALL_BATCH_BYTES {
            self.run_bytes = 0;
        }
        &ZEROS[..(self.run_bytes * GROWTH).min(room).min(ZEROS_MAX as u64) as usize]
    }

    pub fn end_batch(&mut self) {
        let bytes = std::mem::take(&mut self.batch_bytes);
        if bytes <= SMALL_BATCH_BYTES {
            self.run_bytes += bytes;
        }
    }
}
