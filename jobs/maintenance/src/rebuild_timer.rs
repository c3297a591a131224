//! Measures how long a host spends rebuilding shards, for the rebuild rate in the durability estimate.

use std::{
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

#[derive(Debug, Default)]
struct State {
    /// When the last successful rebuild ended.
    counted_until: Option<Instant>,
    bytes: u64,
    time: Duration,
}

/// The bytes of successful rebuilds since the process started, and the time in which at least one of them ran.
#[derive(Debug, Default)]
pub struct RebuildTimer(Mutex<State>);

impl RebuildTimer {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records a rebuild that has just ended. It began before it waited for the rate limit.
    pub(crate) fn record(&self, bytes: u64, began: Instant, ended: Instant) {
        if bytes == 0 {
            return;
        }
        let mut state = self.state();
        let from = state.counted_until.map_or(began, |counted| counted.max(began));
        state.time += ended.saturating_duration_since(from);
        state.counted_until = Some(ended.max(from));
        state.bytes += bytes;
    }

    pub fn totals(&self) -> (u64, Duration) {
        let state = self.state();
        (state.bytes, state.time)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlaps_count_once_and_idle_time_not_at_all() {
        let (timer, start) = (RebuildTimer::default(), Instant::now());
        for (bytes, began, ended) in [(10, 0, 2), (10, 1, 3), (0, 3, 50), (10, 100, 101)] {
            timer.record(bytes, start + Duration::from_secs(began), start + Duration::from_secs(ended));
        }
        assert_eq!(timer.totals(), (30, Duration::from_secs(4)));
    }
}
