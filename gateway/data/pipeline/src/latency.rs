//! How long reads of shards usually take, so that one that takes much longer is noticed soon.
//!
//! The median is followed by a stochastic approximation: each reading moves the estimate a little towards itself. Slow
//! devices, while they are fewer than half, do not move it: they are what is to be noticed.

use holdfast_core::ids::DeviceId;
use std::{
    collections::BTreeMap,
    sync::{
        Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, AtomicUsize, Ordering},
    },
    time::Duration,
};

/// Reads up to this many bytes are told from larger ones.
const SMALL: u32 = 64 << 10;

/// A read is late after so many medians.
const MEDIANS: u32 = 4;

/// No read is late before this: less is noise.
const LEAST: Duration = Duration::from_millis(1);

/// The median of what was recorded, in microseconds.
#[derive(Debug)]
struct Median(AtomicU64);

impl Median {
    fn record(&self, taken: Duration) {
        let micros = taken.as_micros().min(u128::from(u64::MAX)) as u64;
        let step = |estimate: u64| {
            let step = (estimate / 16).max(20);
            Some(if micros > estimate { estimate + step } else { estimate.saturating_sub(step) })
        };
        // Where another thread was faster, its reading counts.
        let _newest = self.0.try_update(Ordering::Relaxed, Ordering::Relaxed, step);
    }

    fn get(&self) -> Duration {
        Duration::from_micros(self.0.load(Ordering::Relaxed))
    }
}

/// Medians of small and large reads.
#[derive(Debug)]
pub struct Latency {
    small: Median,
    large: Median,
}

impl Default for Latency {
    fn default() -> Self {
        let unknown = || Median(AtomicU64::new(50_000));
        Self { small: unknown(), large: unknown() }
    }
}

impl Latency {
    fn of(&self, bytes: u32) -> &Median {
        if bytes <= SMALL { &self.small } else { &self.large }
    }

    /// A read of so many bytes took so long.
    pub fn record(&self, bytes: u32, taken: Duration) {
        self.of(bytes).record(taken);
    }

    /// After this a read of so many bytes is late; `most` at most.
    pub fn late_after(&self, bytes: u32, most: Duration) -> Duration {
        (self.of(bytes).get() * MEDIANS).clamp(LEAST.min(most), most)
    }
}

/// One read in so many may be hedged.
const READS_PER_HEDGE: u64 = 20;

/// Hedges that can be saved up, and the time in which one more is allowed without any reads.
const HEDGE_BURST: u64 = 64;
const HEDGE_EVERY: Duration = Duration::from_millis(250);

/// Limits hedged reads. A hedge asks k more disks, so without a limit an overload of the disks would feed itself.
#[derive(Debug, Default)]
pub struct HedgeBudget {
    reads: AtomicU64,
    /// Hedges that were taken or lapsed.
    spent: AtomicU64,
}

impl HedgeBudget {
    pub fn count_read(&self) {
        self.reads.fetch_add(1, Ordering::Relaxed);
    }

    /// Takes a hedge, if there is one left at `now`.
    pub fn take(&self, now: Duration) -> bool {
        let by_time = (now.as_millis() / HEDGE_EVERY.as_millis()) as u64;
        let earned = HEDGE_BURST + by_time + self.reads.load(Ordering::Relaxed) / READS_PER_HEDGE;
        let take = |spent: u64| (spent < earned).then(|| spent.max(earned - HEDGE_BURST) + 1);
        self.spent.try_update(Ordering::Relaxed, Ordering::Relaxed, take).is_ok()
    }
}

/// A device that was late so often, without being in time once, is a straggler.
const LATE_MAX: u32 = 3;

/// A straggler is probed after this time. The interval doubles with each late probe, up to the maximum.
const PROBE_FIRST: Duration = Duration::from_millis(250);
const PROBE_MAX: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
struct Lateness {
    in_a_row: u32,
    /// On the caller's clock.
    asked_again_at: Duration,
    counted_at: Duration,
}

impl Lateness {
    fn probe_interval(&self) -> Duration {
        PROBE_FIRST.saturating_mul(2u32.saturating_pow(self.in_a_row.saturating_sub(LATE_MAX))).min(PROBE_MAX)
    }
}

/// Devices that are late time and again: what they have is computed from others at once, instead of after waiting.
#[derive(Debug, Default)]
pub struct Stragglers {
    late: Mutex<BTreeMap<DeviceId, Lateness>>,
    /// Devices in `late`: nearly always none, and then nothing is locked.
    count: AtomicUsize,
}

impl Stragglers {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<DeviceId, Lateness>> {
        self.late.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A read of the device that began at `began` was late at `now`. Reads that overlap count once, because one stall
    /// delays them all.
    pub fn late(&self, device: DeviceId, began: Duration, now: Duration) {
        let mut late = self.lock();
        let lateness = late.entry(device).or_default();
        if began >= lateness.counted_at {
            lateness.in_a_row = lateness.in_a_row.saturating_add(1);
            lateness.counted_at = now;
            lateness.asked_again_at = now + lateness.probe_interval();
        }
        self.count.store(late.len(), Ordering::Relaxed);
    }

    /// The device answered in time.
    pub fn prompt(&self, device: DeviceId) {
        if self.count.load(Ordering::Relaxed) > 0 {
            let mut late = self.lock();
            late.remove(&device);
            self.count.store(late.len(), Ordering::Relaxed);
        }
    }

    /// As [`Stragglers::is_one`], for a caller that will not find out whether the device has recovered.
    pub fn contains(&self, device: DeviceId) -> bool {
        self.lock().get(&device).is_some_and(|lateness| lateness.in_a_row >= LATE_MAX)
    }

    /// Whether the device should not be asked at `now`. Whoever is told that it may be is the one who finds out.
    pub fn is_one(&self, device: DeviceId, now: Duration) -> bool {
        if self.count.load(Ordering::Relaxed) == 0 {
            return false;
        }
        let mut late = self.lock();
        let Some(lateness) = late.get_mut(&device).filter(|lateness| lateness.in_a_row >= LATE_MAX) else {
            return false;
        };
        if now < lateness.asked_again_at {
            return true;
        }
        lateness.asked_again_at = now + lateness.probe_interval();
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stragglers_are_asked_now_and_then() {
        let (stragglers, device, ms) = (Stragglers::default(), DeviceId(3), Duration::from_millis);
        let late = |at| stragglers.late(device, ms(at), ms(at + 10));
        for at in [0, 10, 20] {
            assert!(!stragglers.is_one(device, ms(at)));
            late(at);
        }
        assert!(stragglers.is_one(device, ms(270)));
        assert!(!stragglers.is_one(DeviceId(4), ms(270)));
        assert!(!stragglers.is_one(device, ms(280)), "one read probes it");
        assert!(stragglers.is_one(device, ms(280)), "and only one");
        late(280);
        assert!(stragglers.is_one(device, ms(780)), "the interval doubles");
        (1..100).for_each(|n| late(1000 * n));
        assert!(stragglers.is_one(device, ms(104_000)));
        assert!(!stragglers.is_one(device, ms(104_010)), "up to five seconds");
        stragglers.prompt(device);
        late(105_000);
        assert!(!stragglers.is_one(device, ms(105_010)), "a prompt answer resets the count");
    }

    #[test]
    fn a_twentieth_of_the_reads_is_hedged_when_all_are_late() {
        let (budget, now) = (HedgeBudget::default(), Duration::from_secs(3600));
        let hedged = |reads: usize| (0..reads).filter(|_| (budget.count_read(), budget.take(now)).1).count();
        assert_eq!(hedged(10), 10);
        assert!((100..=100 + HEDGE_BURST as usize).contains(&hedged(2000)));
        assert_eq!(hedged(2000), 100);
        assert!(budget.take(now + HEDGE_EVERY) && !budget.take(now + HEDGE_EVERY));
    }

    #[test]
    fn one_stall_makes_no_straggler() {
        let (stragglers, device, ms) = (Stragglers::default(), DeviceId(3), Duration::from_millis);
        (0..10).for_each(|n| stragglers.late(device, ms(n), ms(100 + n)));
        assert!(!stragglers.is_one(device, ms(110)));
    }

    #[test]
    fn slow_devices_do_not_move_what_is_usual() {
        let (latency, most) = (Latency::default(), Duration::from_millis(250));
        assert_eq!(latency.late_after(4096, most), Duration::from_millis(200));
        for n in 0..5000u32 {
            let taken = if n % 3 == 0 { Duration::from_millis(100) } else { Duration::from_millis(2) };
            latency.record(4096, taken);
        }
        let late = latency.late_after(4096, most);
        assert!(late < Duration::from_millis(20), "{late:?}");
        assert_eq!(
            latency.late_after(1 << 20, most),
            Duration::from_millis(200),
            "large reads are another matter"
        );
        for _ in 0..5000 {
            latency.record(4096, Duration::from_secs(9));
        }
        assert_eq!(latency.late_after(4096, most), most);
    }
}
