//! A device's recent throughput and latency, for heartbeats.

use holdfast_proto::DeviceLoad;
use std::{
    sync::{
        Mutex, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

/// Figures are averaged over one to two periods of this length, which is about how often the console asks.
const PERIOD: Duration = Duration::from_secs(5);

/// Totals of one kind of operation. Recording takes no lock.
#[derive(Debug, Default)]
pub(crate) struct Counters {
    operations: AtomicU64,
    bytes: AtomicU64,
    micros: AtomicU64,
}

impl Counters {
    pub fn record(&self, bytes: usize, time: Duration) {
        self.operations.fetch_add(1, Ordering::Relaxed);
        self.bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        self.micros.fetch_add(time.as_micros() as u64, Ordering::Relaxed);
    }

    fn totals(&self) -> [u64; 3] {
        [&self.operations, &self.bytes, &self.micros].map(|total| total.load(Ordering::Relaxed))
    }
}

#[derive(Debug, Clone, Copy)]
struct Sample {
    at: Instant,
    reads: [u64; 3],
    writes: [u64; 3],
}

#[derive(Debug, Default)]
pub(crate) struct LoadMeter {
    pub reads: Counters,
    /// One operation is a batch of shards with its fsync.
    pub writes: Counters,
    /// The starts of the previous and the current period. Only heartbeats lock it.
    periods: Mutex<Option<[Sample; 2]>>,
}

impl LoadMeter {
    /// The operations that ended in the previous and the current period.
    pub fn recent(&self, now: Instant) -> DeviceLoad {
        let mut periods = self.periods.lock().unwrap_or_else(PoisonError::into_inner);
        let sample = Sample { at: now, reads: self.reads.totals(), writes: self.writes.totals() };
        let [mut start, mut current] = periods.unwrap_or([sample; 2]);
        if now.saturating_duration_since(current.at) >= PERIOD {
            (start, current) = (current, sample);
        }
        *periods = Some([start, current]);
        let since = |new: [u64; 3], old: [u64; 3]| [0, 1, 2].map(|i| new[i].saturating_sub(old[i]));
        let [reads, read_bytes, read_micros] = since(sample.reads, start.reads);
        let [writes, write_bytes, write_micros] = since(sample.writes, start.writes);
        let period_ms = now.saturating_duration_since(start.at).as_millis() as u64;
        DeviceLoad { period_ms, reads, read_bytes, read_micros, writes, write_bytes, write_micros, queued: 0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_operation_counts_for_two_periods_at_most() {
        let (meter, start) = (LoadMeter::default(), Instant::now());
        assert_eq!(meter.recent(start), DeviceLoad::default());
        meter.reads.record(4096, Duration::from_millis(3));
        for (second, expected) in [(1, (1000, 4096, 3000)), (5, (5000, 4096, 3000)), (10, (5000, 0, 0))] {
            let load = meter.recent(start + Duration::from_secs(second));
            assert_eq!((load.period_ms, load.read_bytes, load.read_micros), expected, "at {second} s");
            assert_eq!(load.writes, 0);
        }
    }
}
