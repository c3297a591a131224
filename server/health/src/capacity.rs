//! Raw and usable capacity. Devices that are out or removed do not count, and a file system counts once.

use super::{Facts, Liveness};
use holdfast_core::ids::DeviceId;
use holdfast_meta_raft_machine::ask::PoolShown;
use holdfast_proto::DeviceBeat;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// Capacity in bytes.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct Capacity {
    /// The size of the devices' file systems.
    pub raw_total: u64,
    pub raw_free: u64,
    /// Shards, including parity.
    pub raw_stored: u64,
    /// Pools on the same devices share this space.
    pub pools: Vec<PoolCapacity>,
}

/// Object data that a pool can hold, after parity, reserves and the limits of its failure domain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PoolCapacity {
    pub pool: u8,
    pub usable_total: u64,
    pub usable_free: u64,
}

/// A device's part of its file system.
struct Share {
    total: u64,
    free: u64,
    reserve: u64,
}

impl Capacity {
    pub fn of(facts: &Facts, live: &Liveness<'_>) -> Self {
        let mut file_systems: BTreeMap<(u64, u64), Vec<&DeviceBeat>> = BTreeMap::new();
        for (id, _) in facts.topology.devices.iter().filter(|(_, device)| !device.duty.is_gone()) {
            let Some(beat) = live.beat(*id) else { continue };
            // Older hosts do not name their file systems.
            let key =
                if beat.file_system == 0 { (0, u64::from(id.0)) } else { (beat.file_system, beat.total) };
            file_systems.entry(key).or_default().push(beat);
        }
        let (mut capacity, mut shares) = (Self::default(), BTreeMap::new());
        for beats in file_systems.values() {
            // The device that reported last has the best figure, but any of them is close.
            let Some(first) = beats.iter().max_by_key(|beat| live.is_up(DeviceId(beat.device))) else {
                continue;
            };
            capacity.raw_total += first.total;
            capacity.raw_free += first.free;
            let n = beats.len() as u64;
            for beat in beats {
                capacity.raw_stored += beat.live;
                let share =
                    Share { total: first.total / n, free: first.free / n, reserve: first.reserve / n };
                shares.insert(DeviceId(beat.device), share);
            }
        }
        for pool in facts.topology.pools() {
            let room = |bytes: fn(&Share) -> u64| {
                usable(&pool, |id| {
                    shares.get(&id).map_or(0, |share| bytes(share).saturating_sub(share.reserve))
                })
            };
            let (usable_total, usable_free) = (room(|share| share.total), room(|share| share.free));
            capacity.pools.push(PoolCapacity { pool: pool.id.0, usable_total, usable_free });
        }
        capacity
    }
}

/// The most data that fits if a device takes one shard of a pack, and a failure domain at most m.
fn usable(pool: &PoolShown<'_>, room: impl Fn(DeviceId) -> u64) -> u64 {
    let profile = pool.pool.profile;
    let mut domains: BTreeMap<String, Vec<u64>> = BTreeMap::new();
    for (id, device) in &pool.devices {
        domains.entry(pool.pool.domain.of(&device.place, *id)).or_default().push(room(*id));
    }
    let (parity, total) = (profile.parity() as u64, profile.total() as u64);
    // `stripe` is the number of bytes at each of the k+m shard positions.
    let fits = |stripe: u64| {
        let held =
            |rooms: &Vec<u64>| rooms.iter().map(|room| stripe.min(*room)).sum::<u64>().min(parity * stripe);
        domains.values().map(held).sum::<u64>() >= total * stripe
    };
    let (mut low, mut high) = (0, domains.values().flatten().sum::<u64>() / total);
    while low < high {
        let middle = low + (high - low).div_ceil(2);
        if fits(middle) { low = middle } else { high = middle - 1 }
    }
    low * profile.data() as u64
}
