//! The queue of a simulated hard disk, which serves clients' reads and background work in the order of their arrival.

use super::{SHARD_BYTES, hard_disk::seconds};
use holdfast_e2e::random::Rng;

/// One read, write or flush.
#[derive(Clone, Copy)]
pub struct Access {
    pub bytes: u64,
    /// It needs no seek if the disk has done nothing else since the previous write.
    pub is_append: bool,
}

/// Times are in seconds.
pub struct BusyDisk {
    rng: Rng,
    /// The mean time between two clients' reads, which arrive at random.
    client_interval: f64,
    next_client: f64,
    free_at: f64,
    clients_served_at: f64,
    has_just_appended: bool,
    /// How long each client's read took.
    latencies: Vec<f64>,
}

impl BusyDisk {
    /// Clients read whole shards, for `client_share` of the time.
    pub fn new(seed: u64, client_share: f64) -> Self {
        let mut disk = Self {
            rng: Rng::new(seed),
            client_interval: seconds(1, SHARD_BYTES as u64) / client_share,
            next_client: 0.0,
            free_at: 0.0,
            clients_served_at: 0.0,
            has_just_appended: false,
            latencies: Vec::new(),
        };
        disk.await_client();
        disk
    }

    fn await_client(&mut self) {
        let uniform = (self.rng.below(1 << 30) as f64 + 0.5) / f64::from(1 << 30);
        self.next_client -= uniform.ln() * self.client_interval;
    }

    /// Queues the clients that have come by `now`, and returns when the last of them is served.
    pub fn serve_clients_until(&mut self, now: f64) -> f64 {
        while self.next_client <= now {
            self.free_at = self.free_at.max(self.next_client) + seconds(1, SHARD_BYTES as u64);
            self.latencies.push(self.free_at - self.next_client);
            (self.clients_served_at, self.has_just_appended) = (self.free_at, false);
            self.await_client();
        }
        self.clients_served_at
    }

    /// When an access that arrives `now` ends.
    pub fn access(&mut self, now: f64, Access { bytes, is_append }: Access) -> f64 {
        self.serve_clients_until(now);
        let seeks = u64::from(!(is_append && self.has_just_appended));
        self.has_just_appended = is_append;
        self.free_at = self.free_at.max(now) + seconds(seeks, bytes);
        self.free_at
    }
}

/// The 99th percentile of the clients' reads from all `disks` until `end`.
pub fn client_p99(disks: impl Iterator<Item = BusyDisk>, end: f64) -> f64 {
    let mut latencies = Vec::new();
    for mut disk in disks {
        disk.serve_clients_until(end);
        latencies.append(&mut disk.latencies);
    }
    latencies.sort_by(f64::total_cmp);
    latencies.get(latencies.len() * 99 / 100).copied().unwrap_or_default()
}
