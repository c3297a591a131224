//! How much the engines of a run do at a time: trees are small here, so limits are, too.

use holdfast_client_engine::{Pace, staging::StagedFrom};

/// Whether merges and commits hold few nodes, and people rearrange whole directories: one deed then takes several of both.
pub fn is_cramped(seed: u64) -> bool {
    seed % 11 >= 5
}

pub fn pace_of(seed: u64) -> Pace {
    let mut pace = Pace::default();
    if seed.is_multiple_of(2) {
        let from = |every: u64| if seed.is_multiple_of(every) { u64::MAX } else { 4 };
        pace = Pace {
            window: 4,
            deletions: 1,
            beside_deletions: 6,
            pass_ns: 0,
            slice_ns: 0,
            large_bytes: 2,
            slow_bytes: 3,
            staged: StagedFrom { new: from(8), edited: from(4) },
            ..pace
        };
    }
    if seed % 6 == 3 {
        pace.first_turn_bytes = 8;
    }
    if is_cramped(seed) {
        let of = |sizes: [usize; 3], every: u64| sizes[(seed / every % 3) as usize];
        pace.part = of([2, 5, pace.part], 11);
        pace.commit = of([1, 2, 3], 13);
        pace.commit_max = pace.commit + of([1, 2, 4], 17);
    }
    pace
}
