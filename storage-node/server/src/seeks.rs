//! Tells whether a disk's reads wait for seeks. Prefetching pays only then: otherwise it just costs processor time.
//!
//! The kernel's flag for rotating disks is often wrong in virtual machines, and says nothing about the page cache.

use std::{
    sync::atomic::{AtomicU32, Ordering::Relaxed},
    time::Duration,
};

const SEEK_MIN: Duration = Duration::from_millis(5);

/// A slow read outweighs this many fast ones, which its prefetch may have served.
const WEIGHT: u32 = 8;
const SCORE_MAX: u32 = 8 * WEIGHT;

#[derive(Debug)]
pub struct SeekDetector(AtomicU32);

impl Default for SeekDetector {
    /// A disk counts as seeking until its reads show otherwise, because a download issues many before the first returns.
    fn default() -> Self {
        Self(AtomicU32::new(SCORE_MAX))
    }
}

impl SeekDetector {
    pub fn record(&self, read: Duration) {
        let next = |score: u32| match read >= SEEK_MIN {
            true => Some((score + WEIGHT).min(SCORE_MAX)),
            false => score.checked_sub(1),
        };
        let _already_zero = self.0.try_update(Relaxed, Relaxed, next);
    }

    pub fn is_seeking(&self) -> bool {
        self.0.load(Relaxed) > WEIGHT
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frequent_slow_reads_count_as_seeks_and_rare_ones_do_not() {
        let detector = SeekDetector::default();
        assert!(detector.is_seeking());
        for (slow_every, expected) in [(20, false), (4, true), (20, false)] {
            (0..=200).for_each(|read| detector.record(SEEK_MIN * u32::from(read % slow_every == 0)));
            assert_eq!(detector.is_seeking(), expected, "one in {slow_every}");
        }
    }
}
