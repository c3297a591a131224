//! Whose modification time a file gets whose bytes are the same on both sides. A time is never worth a conflict.

use crate::Side;

const SECOND_NS: i64 = 1_000_000_000;

/// The steps in which file systems keep times: NTFS, UFS, exFAT, HFS+ and SFTP, FAT.
const TICKS_NS: [i64; 5] = [100, 1000, 10_000_000, SECOND_NS, 2 * SECOND_NS];

/// How far time zones are apart, at least and at most.
const ZONE_NS: u64 = 900 * SECOND_NS as u64;
const ZONES_NS: u64 = 27 * 3600 * SECOND_NS as u64;

/// When a file was modified as each side has it, in nanoseconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Times {
    pub here: i64,
    pub there: i64,
}

/// Whether two times may be one in two zones: FAT writes that of the zone, which may have changed since.
pub fn are_zones_apart(one_ns: i64, other_ns: i64) -> bool {
    let apart = one_ns.abs_diff(other_ns);
    apart <= ZONES_NS && apart.is_multiple_of(ZONE_NS)
}

/// Whether `kept` is what some file system makes of `given`; only a `coarse` one is off by more than a microsecond.
fn is_rounded(kept: i64, given: i64, coarse: bool) -> bool {
    let mut ticks = TICKS_NS.into_iter().filter(|tick| coarse || *tick <= 1000);
    kept == given || ticks.any(|tick| kept % tick == 0 && kept.abs_diff(given) < tick.unsigned_abs())
}

impl Times {
    /// The side that is to take the other's time, given what both were when they were `synced` last, and whether the disk may
    /// be as `coarse` as FAT. Where both have changed the server's stands; where they never were synced the earlier one, for the
    /// later is that of a copy.
    pub fn outdated(self, synced: Option<Self>, coarse: bool) -> Option<Side> {
        let may_be = |time| is_rounded(self.here, time, coarse);
        let is_still =
            |time| is_rounded(self.here, time, false) || coarse && are_zones_apart(self.here, time);
        match synced {
            _ if is_rounded(self.here, self.there, false) => None,
            Some(synced) if synced.there != self.there => Some(Side::Local),
            Some(synced) if is_still(synced.here) => None,
            // Whether it cannot come nearer, only the disk knows.
            _ if may_be(self.there) || synced.is_some_and(|synced| may_be(synced.here)) => Some(Side::Local),
            Some(_) => Some(Side::Remote),
            None if self.here < self.there => Some(Side::Remote),
            None => Some(Side::Local),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOON: i64 = 1_800_000_000 * SECOND_NS;
    const HOUR: i64 = 3600 * SECOND_NS;

    fn times(here: i64, there: i64) -> Times {
        Times { here, there }
    }

    #[test]
    fn the_side_that_has_not_changed_follows_and_the_disk_where_both_have() {
        let synced = Some(times(NOON, NOON));
        assert_eq!(times(NOON + HOUR, NOON).outdated(synced, false), Some(Side::Remote));
        assert_eq!(times(NOON, NOON - SECOND_NS).outdated(synced, false), Some(Side::Local));
        assert_eq!(times(NOON + HOUR, NOON - HOUR).outdated(synced, false), Some(Side::Local));
    }

    #[test]
    fn a_disk_of_whole_seconds_is_not_left_one_behind() {
        for synced in [None, Some(times(NOON, NOON))] {
            assert_eq!(times(NOON, NOON + SECOND_NS).outdated(synced, true), Some(Side::Local));
        }
    }

    #[test]
    fn copies_that_meet_keep_the_earlier_time() {
        assert_eq!(times(NOON, NOON + HOUR).outdated(None, false), Some(Side::Remote));
        assert_eq!(times(NOON + HOUR, NOON).outdated(None, false), Some(Side::Local));
    }

    #[test]
    fn what_a_disk_makes_of_a_time_is_nobodys_doing() {
        let exact = NOON + 1_234_567_891;
        for tick in TICKS_NS {
            let kept = times(exact - exact % tick, exact);
            assert_ne!(kept.outdated(None, true), Some(Side::Remote), "{tick}");
            assert_eq!(kept.outdated(Some(kept), true), None, "{tick}");
        }
        assert_eq!(times(NOON + HOUR, exact).outdated(Some(times(NOON, exact)), true), None, "summer time");
        let clamped = times(NOON, i64::MAX);
        assert_eq!(clamped.outdated(Some(clamped), false), None);
    }
}
