//! Whose modification time a directory gets, and a file whose bytes are the same on both sides. A time is never worth a conflict.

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

/// Whether a disk that had the time `before` has it still, though it says `now`.
fn is_still(now: i64, before: i64, coarse: bool) -> bool {
    is_rounded(now, before, false) || coarse && are_zones_apart(now, before)
}

impl Times {
    /// The side that is to take the other's time, given what both were when they were `synced` last, and whether the disk may
    /// be as `coarse` as FAT. Where both have changed the server's stands; where they never were synced the earlier one, for the
    /// later is that of a copy.
    pub fn outdated(self, synced: Option<Self>, coarse: bool) -> Option<Side> {
        let may_be = |time| is_rounded(self.here, time, coarse);
        match synced {
            _ if is_rounded(self.here, self.there, false) => None,
            Some(synced) if synced.there != self.there => Some(Side::Local),
            Some(synced) if is_still(self.here, synced.here, coarse) => None,
            // Whether it cannot come nearer, only the disk knows.
            _ if may_be(self.there) || synced.is_some_and(|synced| may_be(synced.here)) => Some(Side::Local),
            Some(_) => Some(Side::Remote),
            None if self.here < self.there => Some(Side::Remote),
            None => Some(Side::Local),
        }
    }
}

/// What is known of a directory's time. Syncing itself changes that: on the disk each name that comes or goes makes it now, and
/// the server forgets it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct DirectoryTime {
    /// The server's, in nanoseconds since 1970.
    pub there: Option<i64>,
    /// Both as they were when they were synced last.
    pub synced: Option<Times>,
    /// The side on which this device has changed names in it since; the server's, where that was on both.
    pub stirred: Option<Side>,
}

impl DirectoryTime {
    /// What stands for the server's time where it has none.
    const NONE: i64 = i64::MIN;

    /// Both times, given the disk's.
    pub fn with(self, here: i64) -> Times {
        Times { here, there: self.there.unwrap_or(Self::NONE) }
    }

    /// As [`Times::outdated`], given the disk's time. Who has changed the names says when that was; where nobody does, as after a
    /// change by S3, the directory stays as new as its disk has made it.
    pub fn outdated(self, here: i64, coarse: bool) -> Option<Side> {
        match (self.stirred, self.there) {
            (Some(Side::Remote), _) => Some(Side::Remote),
            (Some(Side::Local), there) => there.filter(|there| *there != here).map(|_| Side::Local),
            (None, Some(_)) => self.with(here).outdated(self.synced, coarse),
            (None, None) => {
                let is_as =
                    |then: Times| is_still(here, then.here, coarse) || is_rounded(here, then.here, coarse);
                (!self.synced.is_some_and(is_as)).then_some(Side::Remote)
            }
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
    fn what_syncing_does_to_a_directorys_time_is_nobodys_doing() {
        let known = DirectoryTime { there: Some(NOON), synced: Some(times(NOON, NOON)), stirred: None };
        let (later, fetched) = (NOON + HOUR, DirectoryTime { stirred: Some(Side::Local), ..known });
        assert_eq!(known.outdated(later, false), Some(Side::Remote), "somebody has touched it");
        assert_eq!(fetched.outdated(later, false), Some(Side::Local));
        assert_eq!(
            DirectoryTime { stirred: Some(Side::Remote), ..known }.outdated(NOON, false),
            Some(Side::Remote)
        );
        assert_eq!(DirectoryTime::default().outdated(NOON, false), Some(Side::Remote), "it is new");
        // Names come before their time does, or without any.
        let untold = DirectoryTime { there: None, ..fetched };
        assert_eq!(untold.outdated(later, false), None);
        let waiting = DirectoryTime { there: None, synced: Some(untold.with(later)), stirred: None };
        assert_eq!(waiting.outdated(later, false), None);
        assert_eq!(waiting.outdated(later + 1_000_000, false), Some(Side::Remote));
        for told in [NOON, later + HOUR] {
            assert_eq!(
                DirectoryTime { there: Some(told), ..waiting }.outdated(later, false),
                Some(Side::Local)
            );
        }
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
