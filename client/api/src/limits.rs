//! How fast bytes of files go to the server and come from it.

use bytesize::ByteSize;
use governor::{DefaultDirectRateLimiter, Quota, RateLimiter};
use std::{
    fmt,
    num::NonZeroU32,
    str::FromStr,
    sync::{Arc, PoisonError, RwLock},
};

/// What may go at once, at most: pauses are short, and a chunk passes in some steps.
const BURST: u32 = 64 << 10;

/// A download that is limited is asked for so many times in a second.
const PORTIONS_A_SECOND: u32 = 4;

/// Bytes of a portion at least: to ask for it takes some hundred.
const PORTION_MIN: u32 = 16 << 10;

/// Bytes in a second, at most; or as many as there are.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Rate(pub Option<NonZeroU32>);

impl FromStr for Rate {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text == "none" {
            return Ok(Self(None));
        }
        let bytes = holdfast_core::size::parse_rate(text, 1)?;
        let rate = u32::try_from(bytes).ok().filter(|rate| *rate >= 1000).and_then(NonZeroU32::new);
        rate.map(|rate| Self(Some(rate)))
            .ok_or_else(|| "the rate must be between 1K and 4G bytes per second, or none".to_owned())
    }
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(rate) => write!(f, "{}/s", ByteSize(u64::from(rate.get())).display().si()),
            None => f.write_str("none"),
        }
    }
}

/// Both ways' rates.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Rates {
    pub up: Rate,
    pub down: Rate,
}

/// Has bytes wait for their turn, each way by itself.
#[derive(Default)]
pub struct Limits {
    up: Limit,
    down: Limit,
}

#[derive(Default)]
struct Limit(RwLock<(Rate, Option<Arc<DefaultDirectRateLimiter>>)>);

impl Limit {
    fn set(&self, rate: Rate) {
        let mut now = self.0.write().unwrap_or_else(PoisonError::into_inner);
        if now.0 != rate {
            let burst = |rate: NonZeroU32| NonZeroU32::new(rate.get().min(BURST)).unwrap_or(NonZeroU32::MIN);
            let limiter = rate
                .0
                .map(|rate| Arc::new(RateLimiter::direct(Quota::per_second(rate).allow_burst(burst(rate)))));
            *now = (rate, limiter);
        }
    }

    fn rate(&self) -> Option<NonZeroU32> {
        self.0.read().unwrap_or_else(PoisonError::into_inner).0.0
    }

    async fn pass(&self, mut bytes: usize) {
        while bytes > 0 {
            let now = self.0.read().unwrap_or_else(PoisonError::into_inner).clone();
            let (Some(rate), Some(limiter)) = (now.0.0, now.1) else { return };
            let some = bytes.min(rate.get().min(BURST) as usize);
            if let Some(some) = NonZeroU32::new(some as u32) {
                // It is never more than may go at once.
                let _passed = limiter.until_n_ready(some).await;
            }
            bytes -= some;
        }
    }
}

impl Limits {
    pub fn set(&self, rates: &Rates) {
        self.up.set(rates.up);
        self.down.set(rates.down);
    }

    /// Waits until so many bytes may go to the server.
    pub async fn up(&self, bytes: usize) {
        self.up.pass(bytes).await;
    }

    pub fn is_down_limited(&self) -> bool {
        self.down.rate().is_some()
    }

    /// Waits until some of so many bytes may be asked of the server. How many; `None` where there is no limit.
    pub async fn down(&self, most: u64) -> Option<u64> {
        let mut allowed = 0;
        // In steps, for the limit may change.
        loop {
            let portion = u64::from((self.down.rate()?.get() / PORTIONS_A_SECOND).max(PORTION_MIN));
            let step = portion.min(most).saturating_sub(allowed).min(BURST.into());
            if step == 0 {
                return Some(allowed);
            }
            self.down.pass(step as usize).await;
            allowed += step;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_are_read_as_people_write_them() {
        let rate = |text: &str| text.parse::<Rate>().map(|rate| rate.0.map(NonZeroU32::get));
        assert_eq!(rate("none"), Ok(None));
        assert_eq!(rate("500K"), Ok(Some(500_000)));
        assert_eq!(rate("1.5 MiB"), Ok(Some(3 << 19)));
        assert_eq!(rate("2000"), Ok(Some(2000)));
        for bad in ["", "0", "-5", "fast", "10", "100G"] {
            assert!(rate(bad).is_err(), "{bad}");
        }
        assert_eq!("2M".parse::<Rate>().map(|rate| rate.to_string()), Ok("2.0 MB/s".to_owned()));
    }

    #[tokio::test]
    async fn what_is_bounded_takes_its_time_and_what_is_not_takes_none() {
        let limits = Limits::default();
        limits.up(usize::MAX).await;
        limits.set(&Rates { up: "1M".parse().expect("a rate"), down: Rate(None) });
        let begun = std::time::Instant::now();
        assert_eq!(limits.down(u64::MAX).await, None);
        limits.up(BURST as usize + 200_000).await;
        // The lower bound is what a limit is; how long it takes beyond that depends on the machine.
        assert!(begun.elapsed().as_millis() >= 190, "{:?}", begun.elapsed());
    }

    #[tokio::test]
    async fn a_limited_download_is_allowed_in_portions() {
        let limits = Limits::default();
        limits.set(&Rates { up: Rate(None), down: "1M".parse().expect("a rate") });
        assert_eq!(limits.down(100).await, Some(100));
        assert_eq!(limits.down(u64::MAX).await, Some(250_000));
    }
}
