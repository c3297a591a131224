//! Raw and usable capacity. A file system counts once. Devices that are out or removed do not count, except that the
//! usable capacity includes a missing disk until others have taken its place.

use super::{Code, Facts, Liveness, Reason, faults::Part, layout::pool_name, some_of};
use bytesize::ByteSize;
use holdfast_core::{
    ids::{DeviceId, HostId},
    topology::FailureDomain,
};
use holdfast_meta_raft_machine::{
    ask::{PoolShown, Topology},
    records::Duty,
};
use holdfast_meta_raft_planner::room::{Space, Spaces, held_rebuild, missing_room, most_that_fits, usable};
use holdfast_meta_raft_server::disk_spaces;
use holdfast_proto::{DeviceBeat, DeviceHealth};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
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
    /// `raw_stored` with an estimate for the missing disks.
    #[serde(skip)]
    pub whole_stored: u64,
}

/// Object data that a pool can hold, after parity, reserves and the limits of its failure domain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PoolCapacity {
    pub pool: u8,
    pub usable_total: u64,
    pub usable_free: u64,
}

impl Capacity {
    pub fn of(facts: &Facts) -> Self {
        let spaces = facts.spaces();
        let sum = |bytes: fn(&Space) -> u64| spaces.values().map(bytes).sum();
        let (topology, whole) = with_missing_disks(facts);
        let of_pool = |pool: PoolShown<'_>| {
            let room = |bytes: fn(&Space) -> u64| {
                usable(&pool, |id| {
                    whole.get(&id).map_or(0, |space| bytes(space).saturating_sub(space.reserve))
                })
            };
            PoolCapacity {
                pool: pool.id.0,
                usable_total: room(|of| of.total),
                usable_free: room(|of| of.free),
            }
        };
        Self {
            raw_total: sum(|of| of.total),
            raw_free: sum(|of| of.free),
            raw_stored: sum(|of| of.stored),
            pools: topology.pools().map(of_pool).collect(),
            whole_stored: whole.values().map(|space| space.stored).sum(),
        }
    }
}

/// The topology and the spaces as if the missing disks that placement groups still need were back. Without them, a pool
/// that has no spare disk would seem to hold nothing, although it takes writes.
///
/// A disk of unknown size counts like the most similar one that reports its size.
fn with_missing_disks(facts: &Facts) -> (Topology, Spaces) {
    let needed: BTreeSet<DeviceId> =
        facts.topology.pgs.iter().flat_map(|(_, pg)| pg.devices.iter().copied()).collect();
    let beats = facts.heartbeats.devices.iter().filter_map(|health| Some((health, health.beat.as_ref()?)));
    let known: BTreeMap<DeviceId, _> =
        beats.filter(|(_, beat)| beat.total > 0).map(|heard| (DeviceId(heard.1.device), heard)).collect();
    let mut healths: Vec<DeviceHealth> = known.values().map(|(health, _)| (*health).clone()).collect();
    let mut topology = facts.topology.clone();
    for (id, device) in topology.devices.iter_mut().filter(|(id, _)| needed.contains(id)) {
        if device.duty == Duty::Out {
            device.duty = Duty::Serving;
        }
        if known.contains_key(id) {
            continue;
        }
        let others = facts
            .topology
            .devices
            .iter()
            .filter(|(id, other)| known.contains_key(id) && !other.duty.is_gone());
        let similar =
            others.min_by_key(|(_, other)| (other.weight.abs_diff(device.weight), other.host != device.host));
        let Some(&(health, beat)) = similar.and_then(|(id, _)| known.get(id)) else { continue };
        // If that one shares its file system, the missing one probably did too, and adds no space.
        let is_shared = known.values().filter(|(_, other)| other.file_system == beat.file_system).count() > 1;
        let file_system = if is_shared { beat.file_system } else { 0 };
        healths.push(DeviceHealth {
            beat: Some(DeviceBeat { device: id.0, file_system, ..beat.clone() }),
            ..*health
        });
    }
    let spaces = disk_spaces(&topology, &healths);
    (topology, spaces)
}

const GROW: &str = "delete data, or add a disk with `holdfast device add HOST DIR`";

/// Warns of a rebuild that does not fit: now, or after the loss of a pool's largest disk or failure domain.
pub(super) fn check(facts: &Facts, live: &Liveness<'_>) -> Vec<Reason> {
    let spaces = facts.spaces();
    let of_pool = |pool| largest_disk(&pool, &spaces).or_else(|| largest_domain(facts, &pool, &spaces));
    let reasons =
        facts.topology.pools().filter_map(of_pool).map(|text| Reason::new(Code::NoRebuildRoom, text, GROW));
    reasons.chain(held(facts, live, &spaces)).collect()
}

fn largest_disk(pool: &PoolShown<'_>, spaces: &Spaces) -> Option<String> {
    let size = |id| spaces.get(&id).map_or(0, Space::size);
    let largest = pool.devices.keys().copied().max_by_key(|id| size(*id))?;
    let room = most_that_fits(pool, |id| if id == largest { 0 } else { size(id) });
    let raw: u64 = pool.devices.keys().filter_map(|id| Some(spaces.get(id)?.stored)).sum();
    let data = raw / pool.pool.profile.total() as u64 * pool.pool.profile.data() as u64;
    // A layout without a spare disk has no room at any fill. It rebuilds only onto a replacement.
    (room > 0 && data > room).then(|| {
        let (name, data, room) = (pool_name(pool), ByteSize(data), ByteSize(room));
        format!(
            "{name} could not absorb the loss of its largest disk: it holds {data}, and {room} fit without device {largest}"
        )
    })
}

fn largest_domain(facts: &Facts, pool: &PoolShown<'_>, spaces: &Spaces) -> Option<String> {
    let domain = Some(pool.pool.domain).filter(|domain| *domain != FailureDomain::Device)?;
    let mut units: BTreeMap<String, BTreeSet<DeviceId>> = BTreeMap::new();
    for (id, device) in pool.devices.iter().filter(|(id, _)| spaces.contains_key(id)) {
        units.entry(domain.of(&device.place, *id)).or_default().insert(*id);
    }
    let size = |devices: &BTreeSet<DeviceId>| devices.iter().map(|id| spaces[id].size()).sum::<u64>();
    let (unit, devices) = units.into_iter().max_by_key(|(_, devices)| size(devices))?;
    // Without a spare domain, more space would not help.
    let has_spare =
        most_that_fits(pool, |id| u64::from(spaces.contains_key(&id) && !devices.contains(&id)) << 20) > 0;
    let missing = ByteSize(if has_spare { missing_room(&facts.topology, spaces, &devices) } else { 0 });
    (missing.0 > 0).then(|| {
        format!(
            "{} could not absorb the loss of the {domain} {unit}: the other devices lack {missing}",
            pool_name(pool)
        )
    })
}

/// Names the hosts that the leader would have marked out if their data fitted on the others.
fn held(facts: &Facts, live: &Liveness<'_>, spaces: &Spaces) -> Option<Reason> {
    let (devices, missing) = held_rebuild(&facts.topology, spaces, |id| live.is_up(id))?;
    let out_after_ms =
        live.host_facts(HostId(facts.heartbeats.leader)).map_or(0, |leader| leader.out_after_ms);
    let heard = facts.heartbeats.devices.iter().filter(|health| health.silent_ms <= out_after_ms);
    let recent: BTreeSet<u32> = heard.filter_map(|health| Some(health.beat.as_ref()?.device)).collect();
    let overdue =
        facts.topology.devices.iter().filter(|(id, _)| devices.contains(id) && !recent.contains(&id.0));
    let mut hosts: BTreeSet<HostId> = overdue.map(|(_, device)| device.host).collect();
    hosts.retain(|host| facts.maintenance.iter().all(|(other, _)| other != host));
    let first = live.host_name(*hosts.first()?);
    let message = format!(
        "the data of {} is not being rebuilt elsewhere, because the other devices lack {}",
        some_of(hosts.iter().map(|id| live.host_name(*id))),
        ByteSize(missing)
    );
    let action = format!(
        "bring the host and its disks back, or {GROW}. `holdfast node remove {first} --force --skip-checks` rebuilds \
         regardless, until the disks are full"
    );
    let due_to = devices.into_iter().map(Part::Disk);
    Some(Reason::new(Code::RebuildHeld, message, action).on_host(&first).due_to(due_to))
}

#[cfg(test)]
mod tests {
    use super::{Capacity, Duty};
    use crate::{Code, Facts, assess, tests::cluster};
    use holdfast_core::topology::FailureDomain;

    /// Each disk is filled to this percentage.
    fn filled(facts: &Facts, percent: u64) -> Facts {
        let mut facts = facts.clone();
        for beat in facts.heartbeats.devices.iter_mut().filter_map(|device| device.beat.as_mut()) {
            beat.live = beat.total * percent / 100;
            beat.free = beat.total - beat.live;
        }
        facts
    }

    fn warns(facts: &Facts, percent: u64) -> bool {
        let health = assess(&filled(facts, percent));
        assert_eq!(health.problems().len(), 0, "the warning must not hold up a rolling restart");
        health.find(Code::NoRebuildRoom).is_some()
    }

    #[test]
    fn a_missing_disk_changes_the_usable_capacity_only_when_others_have_taken_its_place() {
        let losses: [fn(&mut Facts); 3] = [
            |facts| drop(facts.heartbeats.devices.remove(0)),
            |facts| facts.heartbeats.devices[0].beat.as_mut().unwrap().total = 0,
            |facts| facts.topology.devices[0].1.duty = Duty::Out,
        ];
        for (lose, file_system) in losses.into_iter().flat_map(|lose| [(lose, 0), (lose, 7)]) {
            let mut facts = filled(&cluster(1, 6, "4+2", FailureDomain::Device), 40);
            facts
                .heartbeats
                .devices
                .iter_mut()
                .flat_map(|device| &mut device.beat)
                .for_each(|beat| beat.file_system = file_system);
            let before = Capacity::of(&facts);
            lose(&mut facts);
            let after = Capacity::of(&facts);
            assert!(before.pools[0].usable_free > 0);
            assert_eq!((after.pools, after.whole_stored), (before.pools, before.raw_stored));
        }
        let mut facts = cluster(1, 7, "4+2", FailureDomain::Device);
        facts.topology.pgs = cluster(1, 6, "4+2", FailureDomain::Device).topology.pgs;
        facts.topology.devices[6].1.duty = Duty::Out;
        assert_eq!(Capacity::of(&facts).pools[0].usable_total, 4000);
    }

    #[test]
    fn a_pool_warns_before_and_while_a_hosts_rebuild_is_held() {
        let mut facts = cluster(4, 4, "4+2", FailureDomain::Node);
        assert!(!warns(&facts, 70) && warns(&facts, 73));
        facts.heartbeats.leader = 2;
        facts.heartbeats.hosts[1].facts.as_mut().unwrap().out_after_ms = 600_000;
        for (percent, silent_ms, is_held) in [(73, 700_000, true), (73, 60_000, false), (70, 700_000, false)]
        {
            facts.heartbeats.devices[..4].iter_mut().for_each(|device| device.silent_ms = silent_ms);
            let health = assess(&filled(&facts, percent));
            assert_eq!(
                health.find(Code::RebuildHeld).and_then(|held| held.host.as_deref()),
                is_held.then_some("h1")
            );
        }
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
