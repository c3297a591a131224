//! How much of the raft log a member keeps.
//!
//! Normally it is a short tail. While another member is away or behind, the log grows up to a limit in bytes, so that the
//! member catches up from the log instead of copying the whole state.

/// Entries that stay for followers in any case. They also cover the seconds until an absence is noticed.
const KEEP_FOR_FOLLOWERS: u64 = 20_000;

/// A log with more entries than this holds some for a reason that may have passed.
pub const LONG_LOG: u64 = 2 * KEEP_FOR_FOLLOWERS;

/// Entries that one compaction removes. The metadata thread does nothing else meanwhile.
const STEP_MAX: u64 = 50_000;

/// Bytes that are kept for the archive, however small the limit is. Beyond them the archive begins anew.
const UNARCHIVED_BYTES_MIN: u64 = 256 << 20;

/// The default limit: a share of the metadata disk, and at most ten minutes of log at 14 MB/s.
pub fn default_limit(disk_bytes: u64) -> u64 {
    (disk_bytes / 32).min(8 << 30)
}

/// The readers of the log. Each reader's number is the last entry that it no longer needs.
#[derive(Debug, Clone, Copy)]
pub struct Needs {
    pub compacted: u64,
    pub applied: u64,
    /// There is no other member.
    pub is_alone: bool,
    /// Of the member that is furthest behind: 0 if that is unknown, `u64::MAX` if none is.
    pub members: u64,
    pub snapshots: u64,
    pub archive: u64,
}

/// The entry up to which the log is compacted now. `older_than` gives the last entry before the newest so many bytes.
pub fn compact_to(needs: Needs, limit: u64, older_than: impl Fn(u64) -> u64) -> u64 {
    let members = match needs.is_alone {
        true => needs.applied,
        false => needs.applied.saturating_sub(KEEP_FOR_FOLLOWERS).min(needs.members.max(older_than(limit))),
    };
    let archive = needs.archive.max(older_than(limit.max(UNARCHIVED_BYTES_MIN)));
    members.min(archive).min(needs.snapshots).min(needs.compacted + STEP_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_log_is_kept_for_those_who_need_it_up_to_the_limit() {
        let (applied, none) = (1_000_000, u64::MAX);
        let usual = Needs {
            compacted: 950_000,
            applied,
            is_alone: false,
            members: none,
            snapshots: none,
            archive: none,
        };
        // Each entry has 1 KiB.
        let upto =
            |needs, limit: u64| compact_to(needs, limit << 20, |bytes| applied.saturating_sub(bytes >> 10));
        assert_eq!(upto(usual, 1000), 980_000);
        assert_eq!(upto(Needs { is_alone: true, ..usual }, 1000), applied);
        assert_eq!(upto(Needs { members: 0, ..usual }, 1000), 0);
        assert_eq!(upto(Needs { members: 960_000, ..usual }, 1000), 960_000);
        assert_eq!(upto(Needs { members: 0, ..usual }, 30), applied - 30 * 1024);
        assert_eq!(upto(Needs { archive: 5, ..usual }, 30), applied - 256 * 1024);
        assert_eq!(upto(Needs { snapshots: 5, ..usual }, 30), 5);
        assert_eq!(upto(Needs { compacted: 0, ..usual }, 30), STEP_MAX);
    }
}
