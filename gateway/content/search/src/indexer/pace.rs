//! Limits bulk work to a small share of the time while clients keep the gateway busy.

use holdfast_gateway_bucket::Gateway;
use prometheus::core::Collector;
use std::time::Duration;
use tokio::time::Instant;

/// A gateway is busy from either of these rates. A few people who browse stay below them.
const BUSY_REQUESTS_PER_SECOND: f64 = 50.0;
const BUSY_BYTES_PER_SECOND: f64 = 8e6;

/// Rates are measured over at least this long.
const WINDOW: Duration = Duration::from_secs(1);

/// A busy gateway rests this many times as long as it worked: a duty cycle of 5 %.
const REST_FACTOR: u32 = 19;

/// Long jobs run in a child process of the lowest priority, and must not stop all other work for long.
const REST_MAX: Duration = Duration::from_secs(30);

/// Totals of the clients' traffic. The indexer's own reads are not in them.
#[derive(Clone, Copy)]
pub(super) struct Traffic {
    requests: u64,
    bytes: u64,
}

impl Traffic {
    pub fn of(gateway: &Gateway) -> Self {
        let metrics = gateway.engine.metrics();
        let families = metrics.requests.collect();
        let series = families.iter().flat_map(|family| family.get_metric());
        Self {
            requests: series.map(|series| series.get_counter().get_value() as u64).sum(),
            bytes: metrics.chunk_bytes.get() + metrics.body_bytes_out.get(),
        }
    }
}

pub(super) struct Pace {
    sampled: (Instant, Traffic),
    is_busy: bool,
    rests_until: Instant,
}

impl Pace {
    pub fn new(now: Instant, traffic: Traffic) -> Self {
        Self { sampled: (now, traffic), is_busy: false, rests_until: now }
    }

    pub fn sample(&mut self, now: Instant, traffic: Traffic) {
        let (then, before) = self.sampled;
        if now - then < WINDOW {
            return;
        }
        let rate =
            |total: u64, earlier: u64| total.saturating_sub(earlier) as f64 / (now - then).as_secs_f64();
        self.is_busy = rate(traffic.requests, before.requests) >= BUSY_REQUESTS_PER_SECOND
            || rate(traffic.bytes, before.bytes) >= BUSY_BYTES_PER_SECOND;
        self.sampled = (now, traffic);
    }

    pub fn is_busy(&self) -> bool {
        self.is_busy
    }

    pub fn allows_bulk(&self, now: Instant) -> bool {
        !self.is_busy || now >= self.rests_until
    }

    /// Accounts for bulk work that has just ended.
    pub fn charge(&mut self, now: Instant, worked: Duration) {
        if self.is_busy {
            self.rests_until = (self.rests_until.max(now) + worked * REST_FACTOR).min(now + REST_MAX);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bulk_work_rests_only_while_clients_are_busy() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        for (requests, bytes, is_busy) in [(5, 1000, false), (500, 0, true), (1, 100_000_000, true)] {
            let mut pace = Pace::new(start, Traffic { requests: 0, bytes: 0 });
            pace.sample(at(1), Traffic { requests, bytes });
            assert!(pace.allows_bulk(at(1)));
            pace.charge(at(2), Duration::from_secs(1));
            assert_eq!(pace.allows_bulk(at(20)), !is_busy);
            assert!(pace.allows_bulk(at(21)));
            pace.sample(at(3), Traffic { requests, bytes });
            assert!(pace.allows_bulk(at(3)), "the clients have stopped");
        }
    }
}
