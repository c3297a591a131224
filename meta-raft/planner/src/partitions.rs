//! Decisions about partitions: their members, their leaders, their share of new owners, and their pools.

use crate::{default_groups, first_table_in};
use holdfast_core::{
    ids::{DeviceId, HostId, PartitionId},
    topology::{FailureDomain, Place},
};
use holdfast_meta_raft_machine::{
    ask::{PoolShown, Topology},
    command::{BackupChange, BackupStep, Command, PoolChange},
    partitions::Partitions,
    records::{Backup, BackupPhase, ClassPool, Duty, HandOver, Layout, Pool, PoolSpec},
};
use std::collections::{BTreeMap, BTreeSet};

/// A partition of this size takes no new buckets, which leaves its buckets room to grow to four times as much.
pub const FULL_BYTES: u64 = 500_000_000_000;

/// A leader that spends this share of its time applying commands is saturated. The rest goes to its log and its followers.
pub const SATURATED_PERCENT: u32 = 60;

/// The weight of an empty partition. Weights are coarse, so that they seldom change.
const WEIGHT_MAX: u64 = 10;

/// A partition gets a quarter of the root's placement groups for each disk, because the groups of all partitions add up.
const GROUPS_DIVISOR: u32 = 4;

/// The share of new owners for a partition that has a leader.
pub fn weight(bytes: u64, busy_percent: u32) -> u32 {
    let room = FULL_BYTES.saturating_sub(bytes).div_ceil(FULL_BYTES / WEIGHT_MAX) as u32;
    if busy_percent < SATURATED_PERCENT { room } else { 0 }
}

/// The metadata hosts, as candidates for the members of one partition.
pub struct Candidates<'a> {
    pub places: &'a BTreeMap<HostId, Place>,
    /// Those that can take a new member now.
    pub usable: BTreeSet<HostId>,
    /// The members of other partitions on each host.
    pub load: BTreeMap<HostId, usize>,
}

impl Candidates<'_> {
    /// Lower is better: the members that share the host's zone, its rack and its node, and then the host's load.
    fn cost(&self, host: HostId, members: &BTreeSet<HostId>) -> ([usize; 3], usize) {
        let shared = [FailureDomain::Zone, FailureDomain::Rack, FailureDomain::Node].map(|domain| {
            let name = |host: &HostId| self.places.get(host).map(|place| domain.of(place, DeviceId(0)));
            members.iter().filter(|other| name(other) == name(&host)).count()
        });
        (shared, self.load.get(&host).copied().unwrap_or(0))
    }

    /// The best usable host to add to `members`.
    pub fn best(&self, members: &BTreeSet<HostId>) -> Option<HostId> {
        self.usable.difference(members).copied().min_by_key(|host| self.cost(*host, members))
    }

    /// `members`, brought to their number: `size`, or five if there are five hosts and otherwise three.
    pub fn filled(&self, mut members: BTreeSet<HostId>, size: Option<u8>) -> BTreeSet<HostId> {
        let size = size.map_or(if self.places.len() >= 5 { 5 } else { 3 }, usize::from);
        while members.len() < size
            && let Some(host) = self.best(&members)
        {
            members.insert(host);
        }
        members
    }

    /// At most `size` of `members`, without those that share the most with others.
    pub fn trimmed(&self, mut members: BTreeSet<HostId>, size: usize) -> BTreeSet<HostId> {
        while members.len() > size
            && let Some(host) = members.iter().copied().max_by_key(|host| self.cost(*host, &members))
        {
            members.remove(&host);
        }
        members
    }

    /// `members` with one of them on a better host, if there is one.
    pub fn improved(&self, members: &BTreeSet<HostId>) -> Option<BTreeSet<HostId>> {
        members.iter().find_map(|leaving| {
            let mut rest: BTreeSet<HostId> = members.iter().copied().filter(|host| host != leaving).collect();
            let better =
                self.best(&rest).filter(|host| self.cost(*host, &rest) < self.cost(*leaving, &rest))?;
            rest.insert(better);
            Some(rest)
        })
    }
}

/// The member that should lead each partition, so that hosts lead equally many.
pub fn preferred_leaders(all: &Partitions) -> BTreeMap<PartitionId, HostId> {
    let mut leaders = BTreeMap::new();
    for (id, partition) in all {
        // The first host usually leads the root, so ties go to the last.
        let led = |host: &&HostId| leaders.values().filter(|leader| leader == host).count();
        let leader = partition.members.iter().rev().min_by_key(led).copied();
        leaders.extend(leader.map(|leader| (*id, leader)));
    }
    leaders
}

/// The commands that give a partition, whose topology is `own`, the pools of the root.
pub fn follow_pools(id: PartitionId, own: &Topology, root: &Topology) -> Vec<Command> {
    root.pools().filter_map(|wanted| follow_pool(id, own, &wanted)).collect()
}

fn follow_pool(id: PartitionId, own: &Topology, wanted: &PoolShown<'_>) -> Option<Command> {
    let (Pool { profile, domain, .. }, devices) = (wanted.pool.clone(), own.devices_of(wanted.on));
    let serving = devices.values().filter(|device| device.duty == Duty::Serving).count();
    let pg_count = default_groups(profile, serving).div_ceil(GROUPS_DIVISOR).min(wanted.pool.pg_count);
    let pool = Pool { profile, domain, pg_count };
    let table = || {
        Some(
            first_table_in(id, profile, domain, &devices, pg_count)
                .ok()?
                .into_iter()
                .map(|(_, pg)| pg.spec()),
        )
    };
    let Some(current) = own.pools().find(|current| current.id == wanted.id) else {
        let pgs = id.groups().map(|number| wanted.id.group(number)).zip(table()?).collect();
        return Some(match wanted.class {
            None => Command::FoundPool { pool: PoolSpec { profile, pg_count }, domain, pgs },
            Some(class) => {
                let pool = ClassPool { class: class.to_owned(), pool, devices: wanted.on.map(str::to_owned) };
                Command::FoundClassPool { id: wanted.id, pool, pgs }
            }
        });
    };
    if current.on != wanted.on {
        let change = PoolChange::SetDevices { class: wanted.on.map(str::to_owned) };
        return Some(Command::ChangePool { id: wanted.id, change });
    }
    let (layout, rewrites) =
        (own.layout(wanted.id), (current.pool.profile, current.pool.domain) != (profile, domain));
    // As in the root, the full groups spread over new devices before empty ones are added.
    let is_due = match rewrites {
        true => layout.retired.len() < Layout::RETIRED_MAX,
        false => {
            pg_count > current.pool.pg_count
                && current.groups.iter().all(|(_, pg)| pg.previous.is_none())
                && crate::change(profile, domain, &devices, current.groups).changes.is_empty()
        }
    };
    let groups =
        is_due.then(table)??.skip(if rewrites { 0 } else { current.pool.pg_count as usize }).collect();
    let change = PoolChange::Set { after: layout.changed_at, pool, groups, devices: serving as u32 };
    Some(Command::ChangePool { id: wanted.id, change })
}

/// The change that makes a partition's hand-over follow the root's. Read `own` first, or a new one could be ended.
pub fn follow_hand_over(root: Option<HandOver>, own: Option<HandOver>) -> Option<BackupChange> {
    match (root, own) {
        (root, Some(own)) => {
            root.is_none_or(|root| root.id != own.id).then_some(BackupChange::EndHandOver { id: own.id })
        }
        (root, None) => root.map(|root| BackupChange::HandOver { id: root.id }),
    }
}

/// The next change that makes a partition's backup, `own`, follow the root's settings. `is_key_retired` is the partition's.
pub fn follow_backup(
    root: &Backup,
    own: Option<&Backup>,
    is_key_retired: bool,
    nonce: u64,
) -> Option<BackupChange> {
    let Backup { target, access, limits, .. } = root.clone();
    let has_old_key =
        own.is_some_and(|own| root.phase.ships() && own.generation.site != root.generation.site);
    if has_old_key && !is_key_retired
        || root.phase == BackupPhase::ReadOnly && own.is_some_and(|own| own.phase.ships())
    {
        return Some(BackupChange::RetireKey);
    }
    let Some(own) = own.filter(|own| own.phase != BackupPhase::Off) else {
        let (key, site) = (root.key.for_partition(nonce), root.generation.site);
        return root.phase.ships().then_some(BackupChange::Enable { target, access, limits, key, site });
    };
    let step = |step| BackupChange::Step { run: own.run, step };
    let must_resume = root.phase.ships()
        && matches!(own.phase, BackupPhase::ReadOnly | BackupPhase::Diverged)
        && !own.refilling;
    if root.phase == BackupPhase::Off || own.target != target || has_old_key || must_resume {
        Some(BackupChange::Disable)
    } else if root.phase == BackupPhase::Superseded && own.phase.ships() {
        Some(step(BackupStep::Superseded))
    } else if root.phase == BackupPhase::Diverged && own.phase.ships() {
        Some(BackupChange::Diverged)
    } else if own.limits != limits {
        Some(BackupChange::SetLimits(limits))
    } else {
        access
            .filter(|access| own.access.as_ref() != Some(access))
            .map(|access| step(BackupStep::SetAccess(access)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_meta_raft_machine::records::Partition;

    #[test]
    fn members_and_leaders_spread_over_racks_and_hosts() {
        let place = |host: u64| (HostId(host), format!("z/r{}/n{host}", host / 2).parse().expect("a place"));
        let places: BTreeMap<HostId, Place> = (0..6).map(place).collect();
        let crowded = Partition { members: [0, 1, 2].map(HostId).into(), ..Partition::default() };
        let mut all: Partitions =
            PartitionId::all().skip(1).take(6).map(|id| (id, crowded.clone())).collect();
        let count =
            |all: &Partitions, host| all.values().filter(|other| other.members.contains(&host)).count();
        for (round, id) in Vec::from_iter(all.keys().copied()).repeat(10).into_iter().enumerate() {
            let mut partition = all.remove(&id).expect("a partition");
            let load = places.keys().map(|host| (*host, count(&all, *host))).collect();
            let candidates = Candidates { places: &places, usable: places.keys().copied().collect(), load };
            if let Some(members) = candidates.improved(&partition.members) {
                assert!(round < 50, "the moves end");
                partition.members = members;
            }
            all.insert(id, partition);
        }
        for partition in all.values() {
            assert_eq!(partition.members.iter().map(|host| host.0 / 2).collect::<Vec<_>>(), [0, 1, 2]);
        }
        assert!(places.keys().all(|host| count(&all, *host) == 3));
        assert!(preferred_leaders(&all).values().collect::<BTreeSet<_>>().len() >= 5);
    }

    #[test]
    fn full_and_saturated_partitions_get_no_new_owners() {
        let weights =
            [(0, 0), (FULL_BYTES - 1, 59), (FULL_BYTES, 0), (0, 60)].map(|(bytes, busy)| weight(bytes, busy));
        assert_eq!(weights, [10, 1, 0, 0]);
    }
}
