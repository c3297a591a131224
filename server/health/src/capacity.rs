//! Raw and usable capacity. Devices that are out or removed do not count, and a file system counts once.

use super::{Code, Facts, Liveness, Reason, layout::pool_name};
use bytesize::ByteSize;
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
    stored: u64,
}

impl Capacity {
    pub fn of(facts: &Facts, live: &Liveness<'_>) -> Self {
        Self::with_shares(facts, live).0
    }

    fn with_shares(facts: &Facts, live: &Liveness<'_>) -> (Self, BTreeMap<DeviceId, Share>) {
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
                let share = Share {
                    total: first.total / n,
                    free: first.free / n,
                    reserve: first.reserve / n,
                    stored: beat.live,
                };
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
        (capacity, shares)
    }
}

/// Warns of each pool that would be full after rebuilding its largest disk on the others.
pub(super) fn check(facts: &Facts, live: &Liveness<'_>) -> Vec<Reason> {
    let (_, shares) = Capacity::with_shares(facts, live);
    let size =
        |id| shares.get(&id).map_or(0, |share| (share.stored + share.free).saturating_sub(share.reserve));
    let reason = |pool: PoolShown<'_>| {
        let largest = pool.devices.keys().copied().max_by_key(|id| size(*id))?;
        let room = usable(&pool, |id| if id == largest { 0 } else { size(id) });
        let raw: u64 = pool.devices.keys().filter_map(|id| Some(shares.get(id)?.stored)).sum();
        let data = raw / pool.pool.profile.total() as u64 * pool.pool.profile.data() as u64;
        // A layout without a spare disk has no room at any fill. It rebuilds only onto a replacement.
        (room > 0 && data > room).then(|| {
            let (name, data, room) = (pool_name(&pool), ByteSize(data), ByteSize(room));
            let message = format!(
                "{name} could not absorb the loss of its largest disk: it holds {data}, and {room} fit without device {largest}"
            );
            Reason::new(Code::NoRebuildRoom, message, "delete data, or add a disk with `holdfast device add HOST DIR`")
        })
    };
    facts.topology.pools().filter_map(reason).collect()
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

#[cfg(test)]
mod tests {
    use crate::{Code, Facts, assess, tests::cluster};
    use holdfast_core::topology::FailureDomain;

    /// Whether the health warns when each disk is filled to this percentage.
    fn warns(facts: &Facts, percent: u64) -> bool {
        let mut facts = facts.clone();
        for beat in facts.heartbeats.devices.iter_mut().filter_map(|device| device.beat.as_mut()) {
            beat.live = beat.total * percent / 100;
            beat.free = beat.total - beat.live;
        }
        let health = assess(&facts);
        assert_eq!(health.problems().len(), 0, "the warning must not hold up a rolling restart");
        health.find(Code::NoRebuildRoom).is_some()
    }

    #[test]
    fn a_pool_warns_once_its_largest_disk_would_not_fit_on_the_others() {
        let mut four = cluster(1, 4, "2+1", FailureDomain::Device);
        assert!(!warns(&four, 75) && warns(&four, 76));
        four.heartbeats.devices[1].beat.as_mut().unwrap().total = 2000;
        assert!(!warns(&four, 60) && warns(&four, 61));
        // Only the host's other disk can take the shards.
        let hosts = cluster(3, 2, "2+1", FailureDomain::Node);
        assert!(!warns(&hosts, 50) && warns(&hosts, 51));
        assert!(!warns(&cluster(1, 6, "4+2", FailureDomain::Device), 85));
    }
}
