//! How fast a host's background jobs may read and write. Clients go first, and the default grows with the host's disks.

use std::{collections::BTreeMap, time::Duration};

/// The default rate of a host, in bytes a second: so much for each disk, and at least what one disk gives.
const RATE_PER_DISK: u64 = 80 << 20;
const RATE_MIN: u64 = 200 << 20;

/// The share of its rate that a job keeps while clients are served.
const BUSY_SHARE: f64 = 1.0 / 8.0;
const BUSY_SHARE_OF_MOVES: f64 = 1.0 / 6.0;
const BUSY_SHARE_OF_REBUILD: f64 = 2.0 / 3.0;

/// A client was served within this time: the host is busy.
const BUSY: Duration = Duration::from_millis(250);

/// What accumulates while nothing is done.
const BURST: Duration = Duration::from_millis(500);

/// Kinds of work. Without an operator's limit, none takes what another was given.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Work {
    /// The rebuild of a pack that can lose no more shards. It gets the full rate even while clients are served.
    Urgent,
    Rebuild,
    /// The scrub of one disk, named by any number. An eighth of its rate reads 16 TB in a week.
    Scrub(u64),
    /// Rebalancing and compaction.
    Other,
}

/// What a host's rates depend on.
#[derive(Debug, Clone, Copy)]
pub struct Host {
    /// The operator's limit in bytes a second, which all work but the urgent shares. 0 for the default.
    pub limit: u64,
    pub disks: usize,
    /// A count that changes whenever a client is served.
    pub served: u64,
}

#[derive(Debug, Default)]
struct Bucket {
    /// Bytes that may be moved now; negative if more was taken than there was.
    tokens: f64,
    filled: Duration,
}

/// The token buckets of one host.
#[derive(Debug, Default)]
pub struct Budget {
    buckets: BTreeMap<Work, Bucket>,
    served: u64,
    busy_until: Duration,
}

impl Budget {
    /// Takes `bytes` and returns zero, or returns how long to wait before asking again.
    pub fn take(&mut self, now: Duration, host: Host, work: Work, bytes: u64) -> Duration {
        // Urgent work slows the rest as clients do.
        if std::mem::replace(&mut self.served, host.served) != host.served || work == Work::Urgent {
            self.busy_until = now + BUSY;
        }
        let default = RATE_MIN.max(RATE_PER_DISK * host.disks as u64);
        let (work, rate, busy_share) = match (work, host.limit) {
            (Work::Urgent, 0) => (work, default, 1.0),
            (Work::Rebuild, 0) => (work, default, BUSY_SHARE_OF_REBUILD),
            (Work::Scrub(_), 0) => (work, RATE_MIN, BUSY_SHARE),
            (Work::Other, 0) => (work, default, BUSY_SHARE_OF_MOVES),
            (Work::Urgent, limit) => (work, limit, 1.0),
            (Work::Rebuild | Work::Scrub(_) | Work::Other, limit) => (Work::Other, limit, BUSY_SHARE),
        };
        let rate = if now < self.busy_until { rate as f64 * busy_share } else { rate as f64 };
        let bucket = self.buckets.entry(work).or_default();
        let passed = now.saturating_sub(std::mem::replace(&mut bucket.filled, now));
        bucket.tokens = (bucket.tokens + passed.as_secs_f64() * rate).min(BURST.as_secs_f64() * rate);
        if bucket.tokens >= 0.0 {
            bucket.tokens -= bytes as f64;
            return Duration::ZERO;
        }
        // Not long: the host may be idle by then.
        Duration::from_secs_f64((-bucket.tokens / rate).clamp(0.005, 0.1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The MiB a second that each kind of work gets when all of them want as much as they can have.
    fn rates<const N: usize>(limit: u64, disks: usize, is_busy: bool, works: [Work; N]) -> [u64; N] {
        let (mut budget, mut taken) = (Budget::default(), [0; N]);
        for ms in 0..100_000 {
            let host = Host { limit: limit << 20, disks, served: if is_busy { ms + 1 } else { 0 } };
            for (work, taken) in works.iter().zip(&mut taken) {
                while budget.take(Duration::from_millis(ms), host, *work, 1 << 20).is_zero() {
                    *taken += 1;
                }
            }
        }
        taken.map(|taken: u64| (taken + 50) / 100)
    }

    #[test]
    fn defaults_grow_with_the_disks_and_yield_to_clients() {
        let all = [Work::Rebuild, Work::Other, Work::Scrub(1), Work::Scrub(2)];
        assert_eq!(rates(0, 1, false, all), [200; 4]);
        assert_eq!(rates(0, 12, false, all), [960, 960, 200, 200]);
        assert_eq!(rates(0, 12, true, all), [640, 160, 25, 25]);
    }

    #[test]
    fn all_jobs_share_an_operators_limit() {
        let all = [Work::Rebuild, Work::Other, Work::Scrub(1)];
        assert_eq!(rates(64, 12, false, all).iter().sum::<u64>(), 64);
        assert_eq!(rates(64, 12, true, all).iter().sum::<u64>(), 8);
    }

    #[test]
    fn urgent_work_has_the_whole_rate_and_slows_the_rest() {
        assert_eq!(rates(64, 1, true, [Work::Urgent]), [64]);
        assert_eq!(rates(64, 1, false, [Work::Urgent, Work::Other]), [64, 8]);
    }
}
