//! Decides whether a disk is slow. Pure: the caller measures the times.
//!
//! A disk's *slowness* is the time for which it was busy, in percent of the time that a hard disk needs for the same work.
//! Latency would not do: it also rises with the queue of a healthy disk, and differs between an SSD and a hard disk.

use std::time::Duration;

/// A disk is judged once in each period.
pub const PERIOD: Duration = Duration::from_secs(5);

/// The hard disk that sets the standard. Healthy ones are faster.
const SEEK: Duration = Duration::from_millis(15);
const BYTES_PER_MICROSECOND: u64 = 30;

/// A faster read may come from a cache, and says nothing about the disk.
const CACHED_READ: Duration = Duration::from_millis(2);

/// The slowness of a disk that meets the standard.
const NORMAL: u32 = 100;

/// A slow disk reaches this slowness, and this multiple of the cluster's median. The second condition excludes causes that
/// all disks share, such as a lack of CPU time.
const SLOW: u32 = 400;
const MEDIANS: u32 = 3;

/// Periods in a row that set the mark, and that clear it. Each relapse doubles the second number, up to 32 minutes.
const PERIODS_TO_MARK: u32 = 3;
const PERIODS_TO_CLEAR: u32 = 6;
const DOUBLINGS_MAX: u32 = 6;

/// So many idle periods end a row. A disk that spins up for each rare request is not slow.
const IDLE_PERIODS_MAX: u32 = 12;

#[derive(Debug, Clone, Copy)]
pub enum Operation {
    Read,
    /// A batch with its fsync.
    Write {
        shards: u32,
    },
    /// A new file, with an fsync of it and of its directory.
    Probe,
}

/// The operations that ended in one period.
#[derive(Debug, Default)]
struct Work {
    taken: Duration,
    allowed: Duration,
    has_writes: bool,
}

#[derive(Debug, Default)]
pub struct SlowDetector {
    work: Work,
    slowness: u32,
    is_slow: bool,
    /// Periods in a row that contradict `is_slow`.
    streak: u32,
    idle_periods: u32,
    recoveries: u32,
    probe_due: bool,
}

impl SlowDetector {
    pub fn record(&mut self, operation: Operation, bytes: usize, taken: Duration) {
        let seeks = match operation {
            Operation::Read if taken < CACHED_READ => return,
            Operation::Read => 2,
            Operation::Write { shards } => 2 + shards,
            Operation::Probe => 6,
        };
        let standard = SEEK * seeks + Duration::from_micros(bytes as u64 / BYTES_PER_MICROSECOND);
        self.work.taken += taken;
        // A fast operation earns no credit for a slow one.
        self.work.allowed += standard.min(taken);
        self.work.has_writes |= matches!(operation, Operation::Write { .. });
    }

    /// Ends a period. `median` is the slowness of the cluster's disks, or 0 if that is unknown.
    pub fn end_period(&mut self, median: u32) {
        let Work { taken, allowed, has_writes } = std::mem::take(&mut self.work);
        self.probe_due = !has_writes;
        // Operations overlap, and a disk is busy for the whole period at most.
        let Some(slowness) = (taken.min(PERIOD) * NORMAL).as_micros().checked_div(allowed.as_micros()) else {
            self.idle_periods = self.idle_periods.saturating_add(1);
            return;
        };
        self.slowness = slowness as u32;
        if std::mem::take(&mut self.idle_periods) >= IDLE_PERIODS_MAX {
            self.streak = 0;
        }
        let limit = SLOW.max(median.saturating_mul(MEDIANS));
        let (contradicts, needed) = match self.is_slow {
            true => (self.slowness < limit / 2, PERIODS_TO_CLEAR << self.recoveries.min(DOUBLINGS_MAX)),
            false => (self.slowness >= limit && median > 0, PERIODS_TO_MARK),
        };
        self.streak = if contradicts { self.streak + 1 } else { 0 };
        if self.streak >= needed {
            self.recoveries += u32::from(self.is_slow);
            (self.is_slow, self.streak) = (!self.is_slow, 0);
        }
    }

    /// The slowness in the last period that had work.
    pub fn slowness(&self) -> u32 {
        self.slowness.max(NORMAL)
    }

    pub fn is_slow(&self) -> bool {
        self.is_slow
    }

    /// Whether to write a probe now. Writes avoid a slow disk, so it has no other way to show that it has recovered.
    pub fn take_probe(&mut self) -> bool {
        std::mem::take(&mut self.probe_due) && self.is_slow
    }
}

#[cfg(test)]
mod tests {
    use super::{Operation::*, *};

    /// How many operations of a kind end in each period, with the KiB and the milliseconds of each.
    type Load = (u32, Operation, usize, u64);

    const WRITE: Operation = Write { shards: 1 };
    const SICK: Load = (10, WRITE, 64, 300);
    const WELL: Load = (10, WRITE, 64, 30);

    fn is_slow_after(disk: &mut SlowDetector, periods: u32, loads: &[Load], median: u32) -> bool {
        for _ in 0..periods {
            for &(count, operation, kib, ms) in loads {
                (0..count).for_each(|_| disk.record(operation, kib << 10, Duration::from_millis(ms)));
            }
            disk.end_period(median);
        }
        disk.is_slow()
    }

    #[test]
    fn a_disk_is_judged_by_its_work_and_its_peers() {
        for (what, loads, median, expected) in [
            ("a hard disk among SSDs", &[WELL][..], NORMAL, false),
            ("a long queue", &[(400, Read, 64, 400), (5, WRITE, 64, 1000)], NORMAL, false),
            ("large batches", &[(5, Write { shards: 32 }, 32 << 10, 1000)], NORMAL, false),
            ("a starved machine", &[SICK], 300, false),
            ("unknown peers", &[SICK], 0, false),
            ("slow writes", &[SICK], NORMAL, true),
            ("slow writes and cached reads", &[SICK, (5000, Read, 64, 1)], NORMAL, true),
            ("slow reads", &[(12, Read, 64, 4000)], NORMAL, true),
        ] {
            assert_eq!(is_slow_after(&mut SlowDetector::default(), 20, loads, median), expected, "{what}");
        }
    }

    #[test]
    fn short_stalls_cause_no_mark_and_no_probe() {
        let disk = &mut SlowDetector::default();
        for (periods, loads) in [(2, &[SICK][..]), (1, &[WELL]), (2, &[SICK]), (12, &[]), (2, &[SICK])] {
            assert!(!is_slow_after(disk, periods, loads, NORMAL) && !disk.take_probe());
        }
    }

    #[test]
    fn the_mark_lasts_until_the_disk_is_fast_and_longer_after_a_relapse() {
        let disk = &mut SlowDetector::default();
        for periods_to_clear in [6, 12] {
            assert!(is_slow_after(disk, 3, &[SICK], NORMAL) && !disk.take_probe());
            assert!(is_slow_after(disk, 100, &[(10, WRITE, 64, 150)], NORMAL), "just below the limit");
            assert!(is_slow_after(disk, 100, &[], NORMAL), "idle");
            assert_eq!([disk.take_probe(), disk.take_probe()], [true, false]);
            let probe = [(1, Probe, 1024, 100)];
            assert!(is_slow_after(disk, periods_to_clear - 1, &probe, NORMAL));
            assert!(!is_slow_after(disk, 1, &probe, NORMAL));
        }
    }
}
