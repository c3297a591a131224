//! Coalesced timers for periodic work, and the [`Backoff`] for retries.
//!
//! Waking an idle process costs more than most periodic checks do. These timers fire at common instants, so that many share one
//! wake-up. They can fire early, so they suit neither timeouts nor back-offs.

mod backoff;

pub use backoff::Backoff;

use std::{sync::LazyLock, time::Duration};
use tokio::time::{Instant, Sleep, sleep_until};

/// The grids that timers are aligned to. A period takes the first one that divides it, which preserves its rate.
const STEPS: [Duration; 3] = [Duration::from_secs(1), Duration::from_millis(500), Duration::from_millis(250)];

/// Differs between processes, so that the hosts of a cluster do not all wake at once.
static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);

/// The end of a `period` that begins at `start`, rounded down to its grid. It is less than one step early.
pub fn deadline(start: Instant, period: Duration) -> Instant {
    let exact = start + period;
    let step =
        STEPS.iter().find(|step| **step <= period && period.as_nanos().is_multiple_of(step.as_nanos()));
    let excess_ns = step.map_or(0, |step| exact.duration_since(*ORIGIN).as_nanos() % step.as_nanos());
    exact - Duration::from_nanos(excess_ns as u64)
}

/// The first instant on the grid of `step` that is not before `instant`.
pub fn round_up(instant: Instant, step: Duration) -> Instant {
    let since_ns = instant.duration_since(*ORIGIN).as_nanos();
    *ORIGIN + Duration::from_nanos(since_ns.next_multiple_of(step.as_nanos()) as u64)
}

/// Sleeps until the [`deadline`] of a period that begins now.
pub fn next_tick(period: Duration) -> Sleep {
    sleep_until(deadline(Instant::now(), period))
}

/// Ticks at once, and then once in each period. Missed ticks are not made up for.
pub struct Ticker {
    period: Duration,
    due: Instant,
}

impl Ticker {
    pub fn new(period: Duration) -> Self {
        Self { period, due: Instant::now() }
    }

    /// Waits for the next tick. Cancelling the wait loses none.
    pub async fn tick(&mut self) {
        sleep_until(self.due).await;
        self.due = deadline(Instant::now(), self.period);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    fn ms(count: u64) -> Duration {
        Duration::from_millis(count)
    }

    #[test]
    fn deadlines_are_shared_and_never_late() {
        let mut deadlines = BTreeSet::new();
        for period in [250, 500, 1000, 2000].map(ms) {
            for start in (0..1000).map(|offset| *ORIGIN + ms(offset)) {
                let due = deadline(start, period);
                assert!(start < due && due <= start + period);
                deadlines.insert(due);
            }
        }
        assert_eq!(deadlines, [250, 500, 750, 1000, 2000].map(|offset| *ORIGIN + ms(offset)).into());
    }

    #[test]
    fn a_period_that_fits_no_grid_is_exact() {
        let start = *ORIGIN + ms(7);
        for period in [0, 40, 625].map(ms) {
            assert_eq!(deadline(start, period), start + period);
        }
    }

    #[test]
    fn rounding_up_keeps_an_instant_that_is_on_the_grid() {
        for (offset, rounded) in [(1, 500), (500, 500), (501, 1000)] {
            assert_eq!(round_up(*ORIGIN + ms(offset), ms(500)), *ORIGIN + ms(rounded));
        }
    }

    #[tokio::test]
    async fn a_ticker_ticks_at_once_and_then_once_in_each_period() {
        let mut hourly = Ticker::new(Duration::from_secs(3600));
        assert!(tokio::time::timeout(ms(60_000), hourly.tick()).await.is_ok());
        assert!(tokio::time::timeout(ms(20), hourly.tick()).await.is_err());
    }
}
