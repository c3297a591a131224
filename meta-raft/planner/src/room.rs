//! Whether data fits: a pool's usable capacity, the room for a rebuild or a drain, and the devices that can take a move.

use crate::{schedule::MOVES_PER_DEVICE, spread::Spread};
use holdfast_core::ids::DeviceId;
use holdfast_meta_raft_machine::{
    ask::{PoolShown, Topology},
    records::{Duty, Pg},
};
use std::collections::{BTreeMap, BTreeSet};

/// The cluster's own work leaves this share of a device to clients, unless waiting would endanger data.
const MARGIN_PERCENT: u64 = 5;

/// A device's part of its file system, in bytes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Space {
    pub total: u64,
    pub free: u64,
    /// The part of `free` that clients cannot use.
    pub reserve: u64,
    /// Shards.
    pub stored: u64,
    /// The device refuses clients' data.
    pub is_full: bool,
}

/// The devices whose space is known.
pub type Spaces = BTreeMap<DeviceId, Space>;

impl Space {
    /// The bytes of shards with which the device is full.
    pub fn size(&self) -> u64 {
        (self.stored + self.free).saturating_sub(self.reserve)
    }

    /// The bytes that moves may add.
    fn spare(&self) -> u64 {
        (self.size() - self.size() / 100 * MARGIN_PERCENT).saturating_sub(self.stored)
    }
}

/// The room of each device, by failure domain.
struct Rooms {
    domains: Vec<Vec<u64>>,
    parity: u64,
}

impl Rooms {
    fn new(pool: &PoolShown<'_>, room: impl Fn(DeviceId) -> Option<u64>) -> Self {
        let mut domains: BTreeMap<String, Vec<u64>> = BTreeMap::new();
        for (id, device) in &pool.devices {
            domains.entry(pool.pool.domain.of(&device.place, *id)).or_default().extend(room(*id));
        }
        Self { domains: domains.into_values().collect(), parity: pool.pool.profile.parity() as u64 }
    }

    /// The bytes that fit if each shard position has `stripe` bytes. A device takes one position, and a domain m.
    fn hold(&self, stripe: u64) -> u64 {
        let held = |rooms: &Vec<u64>| rooms.iter().map(|room| stripe.min(*room)).sum::<u64>();
        self.domains.iter().map(|rooms| held(rooms).min(self.parity * stripe)).sum()
    }

    fn positions(&self) -> u64 {
        self.domains.iter().map(|rooms| self.parity.min(rooms.len() as u64)).sum()
    }
}

/// The most data that fits the devices if the pool's failure domain is the only rule.
pub fn most_that_fits(pool: &PoolShown<'_>, room: impl Fn(DeviceId) -> u64) -> u64 {
    let (rooms, total) = (Rooms::new(pool, |id| Some(room(id))), pool.pool.profile.total() as u64);
    let (mut low, mut high) = (0, rooms.domains.iter().flatten().sum::<u64>() / total);
    while low < high {
        let middle = low + (high - low).div_ceil(2);
        if rooms.hold(middle) >= total * middle { low = middle } else { high = middle - 1 }
    }
    low * pool.pool.profile.data() as u64
}

/// The data that the pool can hold. A domain that has shards of every group can fill before the others.
pub fn usable(pool: &PoolShown<'_>, room: impl Fn(DeviceId) -> u64) -> u64 {
    let spread = Spread::new(pool.pool.profile, pool.pool.domain, &pool.devices);
    let limits = spread.domains.iter().filter_map(|domain| {
        let bytes: u64 = domain.devices.iter().map(|id| room(*id)).sum();
        Some(bytes.checked_div(*domain.bounds().start() as u64)? * pool.pool.profile.data() as u64)
    });
    limits.fold(most_that_fits(pool, &room), u64::min)
}

/// The slots of each device, where `devices_of` gives those of a group.
fn slots(topology: &Topology, devices_of: fn(&Pg) -> &[DeviceId]) -> BTreeMap<DeviceId, u64> {
    let mut slots = BTreeMap::new();
    topology.pgs.iter().flat_map(|(_, pg)| devices_of(pg)).for_each(|id| *slots.entry(*id).or_default() += 1);
    slots
}

/// The average bytes of a slot. It needs no figures of a silent device, which a restarted leader does not have.
fn slot_bytes(pool: &PoolShown<'_>, spaces: &Spaces, slots: &BTreeMap<DeviceId, u64>) -> f64 {
    let present = pool.devices.iter().filter(|(_, device)| !device.duty.is_gone());
    let known = present.filter_map(|(id, _)| Some((spaces.get(id)?.stored, slots.get(id).map_or(0, |n| *n))));
    let (stored, count) = known.fold((0, 0), |sum, one| (sum.0 + one.0, sum.1 + one.1));
    if count == 0 { 0.0 } else { stored as f64 / count as f64 }
}

/// The bytes that the other devices lack to take over from `leaving`, or 0.
///
/// Shards that the failure domain lets no device take need no room. All data on a pool's devices counts as the pool's.
pub fn missing_room(topology: &Topology, spaces: &Spaces, leaving: &BTreeSet<DeviceId>) -> u64 {
    let slots = slots(topology, Pg::first_devices);
    let missing = |pool: PoolShown<'_>| {
        let total = pool.pool.profile.total() as u64;
        let count: u64 = pool.devices.keys().filter_map(|id| slots.get(id)).sum();
        let stripe = (slot_bytes(&pool, spaces, &slots) * count as f64) as u64 / total;
        let rooms = Rooms::new(&pool, |id| {
            let stays = pool.devices[&id].duty == Duty::Serving && !leaving.contains(&id);
            stays.then(|| spaces.get(&id).map_or(stripe, |space| space.stored + space.spare()))
        });
        (rooms.positions().min(total) * stripe).saturating_sub(rooms.hold(stripe))
    };
    let is_affected = |pool: &PoolShown<'_>| {
        leaving.iter().any(|id| pool.devices.contains_key(id) && slots.contains_key(id))
    };
    topology.pools().filter(is_affected).map(missing).max().unwrap_or(0)
}

/// The devices of absent hosts that are not rebuilt elsewhere, with the bytes that the others lack for that.
///
/// A host is absent if none of its devices is up. A rebuild that does not fit would stop all writes, and still not end.
pub fn held_rebuild(
    topology: &Topology,
    spaces: &Spaces,
    is_up: impl Fn(DeviceId) -> bool,
) -> Option<(BTreeSet<DeviceId>, u64)> {
    let devices = || topology.devices.iter().filter(|(_, device)| !device.duty.is_gone());
    let present: BTreeSet<_> =
        devices().filter(|(id, _)| is_up(*id)).map(|(_, device)| device.host).collect();
    let absent = devices().filter(|(_, device)| !present.contains(&device.host)).map(|(id, _)| *id);
    let absent = Some(absent.collect::<BTreeSet<_>>()).filter(|absent| !absent.is_empty())?;
    let missing = missing_room(topology, spaces, &absent);
    (missing > 0).then_some((absent, missing))
}

/// What a plan depends on besides the topology. It is coarse, so that it seldom changes. The default limits nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Conditions {
    /// Some hosts run a release whose planner would undo an even spread, and whose members reject a redirected move.
    pub has_old_hosts: bool,
    /// The slots that each device has room for, if they are fewer than the moves that it may receive at once.
    pub free_slots: BTreeMap<DeviceId, usize>,
    /// A move to one of these cannot end.
    pub full: BTreeSet<DeviceId>,
    /// Silent for longer than `out_after`, but not marked out.
    pub absent: BTreeSet<DeviceId>,
}

impl Conditions {
    /// The conditions that follow from the devices' space. `topology` has the groups of one in `parts` partitions.
    pub fn of(topology: &Topology, spaces: &Spaces, parts: usize) -> Self {
        let mut incoming: BTreeMap<DeviceId, usize> = BTreeMap::new();
        for (_, pg) in &topology.pgs {
            let moved = pg.first_devices().iter().zip(&pg.devices).filter(|(old, new)| old != new);
            moved.for_each(|(_, new)| *incoming.entry(*new).or_default() += 1);
        }
        let (slots, mut free_slots) = (slots(topology, |pg| &pg.devices), BTreeMap::new());
        for pool in topology.pools() {
            let bytes = (slot_bytes(&pool, spaces, &slots) / parts.max(1) as f64).max(1.0);
            let known = spaces.iter().filter(|(id, _)| pool.devices.contains_key(id));
            let free = known.map(|(id, space)| {
                let fit = (space.spare() as f64 / bytes) as usize;
                (*id, fit.saturating_sub(incoming.get(id).copied().unwrap_or(0)))
            });
            free_slots.extend(free.filter(|(_, free)| *free < MOVES_PER_DEVICE));
        }
        let full = spaces.iter().filter(|(_, space)| space.is_full).map(|(id, _)| *id).collect();
        Self { free_slots, full, ..Self::default() }
    }
}
