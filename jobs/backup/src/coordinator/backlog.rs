//! Tells how long the oldest queued pack has waited. The queue has log indexes, and no times.

use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};

/// With full disks, queued packs may be deleted once one has waited this long.
const RELEASE_AFTER: Duration = Duration::from_secs(5 * 60);

const SAMPLE_EVERY: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct Backlog {
    /// Applied indexes with their times, oldest first. A pack is still queued at or below each.
    samples: VecDeque<(Instant, u64)>,
    /// No pack is queued below this index.
    pub queued_from: u64,
}

impl Backlog {
    /// Takes a read of the state, and returns whether a queued pack has waited for too long.
    pub fn observe(&mut self, now: Instant, applied_index: u64, oldest_queued: Option<u64>) -> bool {
        self.queued_from = oldest_queued.unwrap_or(applied_index);
        self.samples.retain(|(_, index)| oldest_queued.is_some_and(|oldest| oldest <= *index));
        if oldest_queued.is_some() && self.samples.back().is_none_or(|(at, _)| now - *at >= SAMPLE_EVERY) {
            self.samples.push_back((now, applied_index));
        }
        let is_old = |(at, _): &(Instant, u64)| now - *at >= RELEASE_AFTER;
        while self.samples.get(1).is_some_and(is_old) {
            self.samples.pop_front();
        }
        self.samples.front().is_some_and(is_old)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_backup_is_behind_only_while_an_old_pack_is_queued() {
        // One pack is queued each second. The target is away for an hour, and then the queue is drained in two steps.
        let (mut backlog, start) = (Backlog::default(), Instant::now());
        for second in 0..4500u64 {
            let oldest = match second {
                0..3600 => 0,
                3600..3700 => second - 400,
                _ => second - 2,
            };
            let is_behind = backlog.observe(start + Duration::from_secs(second), second, Some(oldest));
            assert_eq!(is_behind, (300..3700).contains(&second), "{second}");
            assert!(backlog.samples.len() <= 32);
        }
        assert!(!backlog.observe(start + Duration::from_secs(9000), 5000, None));
    }
}
