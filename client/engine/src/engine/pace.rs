//! How much is done at a time. The simulator sets all of it low, so that small trees meet every limit.

use crate::staging::StagedFrom;

/// The limits of one engine.
#[derive(Debug, Clone, Copy)]
pub struct Pace {
    /// Open nodes that are merged together.
    pub part: usize,
    /// Changes in one commit.
    pub commit: usize,
    /// The same while something is aside: the server takes no more.
    pub commit_max: usize,
    /// Changes of the directory that are prepared together: who is stopped before they have their places begins with them again.
    pub window: usize,
    /// Where there are more deletions, they go some at a time.
    pub deletions: u64,
    /// What takes more nodes to be merged waits until they have gone.
    pub beside_deletions: usize,
    /// How long a pass goes on while there may be something new on either side.
    pub pass_ns: u64,
    /// The same where it is known that there is, at least.
    pub slice_ns: u64,
    /// The bytes of a turn until the speed of the line is known.
    pub first_turn_bytes: u64,
    /// Files of so many bytes go their way beside all others, however fast the line is.
    pub large_bytes: u64,
    /// Files of so many bytes are read beside all others.
    pub slow_bytes: u64,
    /// Which files go segment by segment.
    pub staged: StagedFrom,
}

impl Default for Pace {
    fn default() -> Self {
        Self {
            part: 2000,
            commit: 400,
            commit_max: 512,
            window: 512,
            deletions: 512,
            beside_deletions: 16_000,
            pass_ns: 60 * 1_000_000_000,
            slice_ns: 500_000_000,
            first_turn_bytes: 512 << 10,
            large_bytes: 8 << 20,
            slow_bytes: 256 << 20,
            staged: StagedFrom::default(),
        }
    }
}
