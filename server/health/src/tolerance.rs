//! How many hosts may be down at once, whichever they are. It is judged from the real placement table.

use crate::{Facts, Liveness, partitions};
use holdfast_core::ids::{DeviceId, HostId};
use holdfast_meta_raft_machine::{
    ask::{PoolShown, Topology},
    records::Pg,
};
use std::{cmp::Reverse, collections::BTreeMap};

/// The hosts that may be down while a pool with all its shards serves reads and writes.
pub fn of_pool(topology: &Topology, pool: &PoolShown<'_>) -> usize {
    let hosts = topology.devices.iter().map(|(id, device)| (*id, device.host)).collect();
    of_data(topology, pool, &hosts, |_| true, usize::MAX)
}

/// The hosts that may go down now, beyond those that are, while all reads and writes go on.
pub fn of_cluster(facts: &Facts, live: &Liveness<'_>) -> usize {
    let topology = &facts.topology;
    let usable = topology.devices.iter().filter(|(id, _)| live.is_usable(*id));
    let usable = usable.map(|(id, device)| (*id, device.host)).collect();
    let spare = facts.packs.worst_spare.map_or(usize::MAX, usize::from);
    let data =
        topology.pools().map(|pool| of_data(topology, &pool, &usable, |id| !live.refuses_writes(id), spare));
    let quorums = partitions::list(&facts.partitions, &facts.heartbeats, live).into_iter();
    let quorums = quorums.filter(|of| !["starting", "abandoned"].contains(&of.state.as_str())).map(|of| {
        let up = if of.is_unavailable() { 0 } else { of.members.len() - of.down.len() };
        up.saturating_sub(of.members.len() / 2 + 1)
    });
    let gateways = live.hosts_up().filter(|(id, host)| live.is_gateway(*id, host)).count();
    quorums.chain([gateways.saturating_sub(1)]).fold(data.min().unwrap_or(0), usize::min)
}

/// The shards on each host, the most first.
fn by_host<'a>(
    devices: impl IntoIterator<Item = &'a DeviceId>,
    hosts: &BTreeMap<DeviceId, HostId>,
) -> Vec<(HostId, usize)> {
    let mut counts: BTreeMap<HostId, usize> = BTreeMap::new();
    devices
        .into_iter()
        .filter_map(|id| hosts.get(id))
        .for_each(|host| *counts.entry(*host).or_default() += 1);
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, shards)| Reverse(*shards));
    counts
}

/// `hosts` has the devices that can be read, and `worst_spare` is what the most damaged pack can lose.
fn of_data(
    topology: &Topology,
    pool: &PoolShown<'_>,
    hosts: &BTreeMap<DeviceId, HostId>,
    takes_writes: impl Fn(DeviceId) -> bool,
    worst_spare: usize,
) -> usize {
    // How many of the hosts with the most shards can go until fewer than `needed` are left.
    let losable = |counts: Vec<(HostId, usize)>, needed: usize, spare: usize| {
        let spare = counts.iter().map(|(_, shards)| shards).sum::<usize>().saturating_sub(needed).min(spare);
        let lost = |hosts: &usize| counts[..*hosts].iter().map(|(_, shards)| shards).sum::<usize>();
        (1..=counts.len()).take_while(|hosts| lost(hosts) <= spare).count()
    };
    let reads = topology.pgs.iter().filter(|(id, _)| id.pool() == pool.id).flat_map(|(id, pg)| {
        let needed = topology.profile_of_group(*id).unwrap_or(pool.pool.profile).data();
        let generations =
            pg.older.iter().chain(&pg.previous).map(|earlier| &earlier.devices).chain([&pg.devices]);
        generations.map(move |devices| {
            // The shards that a pack lacks need not be those on the devices that are down.
            let down = devices.iter().filter(|id| !hosts.contains_key(id)).count();
            losable(by_host(devices, hosts), needed, worst_spare.saturating_sub(down))
        })
    });
    let reads = reads.min().unwrap_or(0);

    let quorum = pool.pool.profile.write_quorum();
    let writable = |pg: &'_ Pg| Vec::from_iter(pg.devices.iter().copied().filter(|id| takes_writes(*id)));
    let groups: Vec<Vec<DeviceId>> = pool.groups.iter().map(|(_, pg)| writable(pg)).collect();
    let in_one_group =
        groups.iter().map(|devices| losable(by_host(devices, hosts), quorum, usize::MAX)).max();
    // If every group keeps k shards, writes stop only if the same hosts leave exactly k of each. No other hosts then have
    // more shards in all, so one try tells.
    let largest = by_host(groups.iter().flatten(), hosts);
    let is_left = |id: &&DeviceId| {
        hosts.get(id).is_some_and(|of| largest.iter().take(reads).all(|(host, _)| host != of))
    };
    let has_no_full_device = groups.iter().all(|devices| devices.len() == pool.pool.profile.total());
    match has_no_full_device && groups.iter().any(|devices| devices.iter().filter(is_left).count() >= quorum)
    {
        true => reads,
        false => reads.min(in_one_group.unwrap_or(0)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        impact::{Impact, Loss},
        tests::cluster,
    };
    use holdfast_core::topology::FailureDomain;

    #[test]
    fn missing_shards_and_devices_that_are_down_add_up() {
        let mut facts = cluster(7, 1, "3+3", FailureDomain::Node);
        facts.packs.worst_spare = Some(1);
        assert_eq!(of_cluster(&facts, &facts.liveness()), 1);
        facts.heartbeats.devices[0].stopped = true;
        assert_eq!(of_cluster(&facts, &facts.liveness()), 0);
    }

    #[test]
    fn what_if_agrees_for_every_set_of_hosts() {
        for (hosts, disks, profile, down, expected) in [
            (3, 2, "4+2", 0, 0),
            (3, 2, "3+3", 0, 1),
            (6, 3, "8+4", 0, 1),
            (8, 3, "8+4", 0, 2),
            (8, 3, "8+4", 1, 1),
            (6, 1, "3+3", 0, 2),
            (7, 1, "3+3", 0, 3),
            (4, 1, "1+3", 0, 1),
        ] {
            let mut facts = cluster(hosts, disks, profile, FailureDomain::Node);
            facts.heartbeats.devices[..down].iter_mut().for_each(|device| device.stopped = true);
            let survives = |set: u32| {
                let (mut facts, mut loss) = (facts.clone(), Loss::default());
                let lost = (0..hosts).filter(|host| set >> host & 1 == 1);
                lost.for_each(|host| loss.add_host(&facts.topology, HostId(u64::from(host) + 1)));
                loss.apply(&mut facts);
                Impact::of(&facts, &loss).ok
            };
            let fatal =
                (0..1 << hosts).filter(|set: &u32| set.count_ones() <= expected + 1 && !survives(*set));
            let found = (of_cluster(&facts, &facts.liveness()) as u32, fatal.map(u32::count_ones).min());
            assert_eq!(found, (expected, Some(expected + 1)), "{hosts} x {disks}, {profile}");
        }
    }
}
