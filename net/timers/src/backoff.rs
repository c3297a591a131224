//! Pauses between the attempts at something that fails.

use std::time::Duration;

/// Exponential backoff. Each pause is up to a quarter shorter at random, so that callers who failed together do not retry together.
#[derive(Debug, Clone)]
pub struct Backoff {
    first: Duration,
    longest: Duration,
    retries: u32,
}

impl Backoff {
    /// The pauses double from `first` up to `longest`.
    pub const fn new(first: Duration, longest: Duration) -> Self {
        Self { first, longest, retries: 0 }
    }

    /// The pause after so many earlier retries, for callers who count them.
    pub fn pause(&self, retries: u32) -> Duration {
        let full = self.first.saturating_mul(2_u32.saturating_pow(retries)).min(self.longest);
        full - rand::random_range(Duration::ZERO..=full / 4)
    }

    /// Counts a retry, and returns the pause before it.
    pub fn next_pause(&mut self) -> Duration {
        let pause = self.pause(self.retries);
        self.retries = self.retries.saturating_add(1);
        pause
    }

    /// Starts again with the first pause.
    pub fn reset(&mut self) {
        self.retries = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn pauses_double_up_to_the_limit_and_differ() {
        let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_millis(600));
        for _ in 0..100 {
            for full_ms in [100, 200, 400, 600, 600] {
                assert!((full_ms * 3 / 4..=full_ms).contains(&backoff.next_pause().as_millis()));
            }
            backoff.reset();
        }
        let late: BTreeSet<_> = (0..100).map(|_| backoff.pause(u32::MAX)).collect();
        assert!(late.len() > 50 && late.iter().all(|pause| (450..=600).contains(&pause.as_millis())));
    }
}
