//! The load of disks and hosts, from their heartbeats.

use holdfast_proto as proto;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A disk's shard reads and writes in the last 5 to 10 seconds.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct DeviceLoad {
    pub reads_per_s: f64,
    /// One write is a batch of shards with its fsync.
    pub writes_per_s: f64,
    pub read_bytes_per_s: f64,
    pub write_bytes_per_s: f64,
    /// The mean, including reads from the page cache. Null without reads.
    pub read_latency_ms: Option<f64>,
    /// The mean, including the fsync. Null without writes.
    pub write_latency_ms: Option<f64>,
    /// Shards that wait to be written, and other operations in progress.
    pub queue_depth: u32,
}

impl From<&proto::DeviceLoad> for DeviceLoad {
    fn from(load: &proto::DeviceLoad) -> Self {
        let rate = |count: u64| count as f64 * 1000.0 / load.period_ms.max(1) as f64;
        let mean_ms = |micros: u64, count: u64| (count > 0).then(|| micros as f64 / count as f64 / 1000.0);
        Self {
            reads_per_s: rate(load.reads),
            writes_per_s: rate(load.writes),
            read_bytes_per_s: rate(load.read_bytes),
            write_bytes_per_s: rate(load.write_bytes),
            read_latency_ms: mean_ms(load.read_micros, load.reads),
            write_latency_ms: mean_ms(load.write_micros, load.writes),
            queue_depth: load.queued,
        }
    }
}

/// The load of a host's machine, including other programs.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct HostLoad {
    /// Over one minute.
    pub load_average: f64,
    pub cpus: u32,
    /// In bytes.
    pub memory_total: u64,
    pub memory_available: u64,
}

impl From<&proto::HostLoad> for HostLoad {
    fn from(load: &proto::HostLoad) -> Self {
        Self {
            load_average: f64::from(load.load_hundredths) / 100.0,
            cpus: load.cpus,
            memory_total: load.memory_total,
            memory_available: load.memory_available,
        }
    }
}

/// The share of a disk or a pool that is in use, from 0 to 1. Both sizes exclude the reserve.
pub fn fill(usable_total: u64, usable_free: u64) -> f64 {
    usable_total.saturating_sub(usable_free) as f64 / usable_total.max(1) as f64
}
