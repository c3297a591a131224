//! Changing a table: who takes over from devices that leave, and what moves to those that came.
//!
//! Slots of leaving devices go to whoever is furthest below its share. Then slots move, one by one, from the device
//! furthest above its share to one below, as long as that brings both nearer. Where the rules let no slot go from one to
//! the other, others pass one on: the shortest augmenting path, as in the assignment problem. Nothing else moves, so that
//! adding or losing a device moves its share and hardly more.

use crate::{score, shares::shares};
use holdfast_core::{
    ids::{DeviceId, PgId},
    profile::Profile,
    topology::FailureDomain,
};
use holdfast_meta_raft_machine::{
    ask::{PoolShown, Topology},
    records::{Device, Duty, Pg},
};
use std::collections::{BTreeMap, BTreeSet};

/// What is to be done, and what cannot be.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Plan {
    /// Groups that get other devices, with why.
    pub changes: Vec<Change>,
    /// What no device can take over, in words for the operator.
    pub stuck: Vec<String>,
}

/// New devices for one group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    pub pg: PgId,
    pub devices: Vec<DeviceId>,
    pub reason: String,
}

/// Plans the next changes of all pools.
pub fn plan(topology: &Topology) -> Plan {
    let of_pool = |of: PoolShown<'_>| change(of.pool.profile, of.pool.domain, &of.devices, of.groups);
    // Retired groups are being emptied. They move only to replace devices that are gone, and not if all were removed:
    // their packs then go from the backup straight to the current groups.
    let of_retired = |of: PoolShown<'_>| {
        let is_gone = |id: &DeviceId| of.devices.get(id).is_some_and(|device| device.duty.is_gone());
        let damaged = of.groups.iter().filter(|(_, pg)| pg.devices.iter().any(is_gone));
        let damaged = damaged.filter(|(_, pg)| !is_vacant(pg, &of.devices));
        let damaged: Vec<(PgId, Pg)> = damaged.cloned().collect();
        Plan { stuck: Vec::new(), ..change(of.pool.profile, of.pool.domain, &of.devices, &damaged) }
    };
    topology.pools().map(of_pool).chain(topology.retired_pools().map(of_retired)).fold(
        Plan::default(),
        |mut all, plan| {
            all.changes.extend(plan.changes);
            all.stuck.extend(plan.stuck);
            all
        },
    )
}

/// Plans the next changes of `table`. Groups that move already are counted where they move to, and left alone unless what
/// they move to is gone.
pub fn change(
    profile: Profile,
    domain: FailureDomain,
    devices: &BTreeMap<DeviceId, Device>,
    table: &[(PgId, Pg)],
) -> Plan {
    let mut work = Work::new(profile, domain, devices, table);
    let stuck = (0..table.len()).flat_map(|at| work.replace_leaving(at)).collect();
    while let Some(path) = work.best_path() {
        path.into_iter().for_each(|step| work.take(step));
    }
    let mut changes = Vec::new();
    for (group, (pg, before)) in work.groups.iter().zip(table) {
        let after: Vec<DeviceId> = group.slots.iter().map(|at| work.devices[*at].id).collect();
        let moved = before.devices.iter().zip(&after).filter(|(old, new)| old != new);
        let moves: Vec<String> =
            moved.map(|(old, new)| format!("{old} -> {new} ({})", why(devices.get(old)))).collect();
        if !moves.is_empty() {
            changes.push(Change { pg: *pg, devices: after, reason: moves.join(", ") });
        }
    }
    Plan { changes, stuck }
}

fn is_removed(id: &DeviceId, devices: &BTreeMap<DeviceId, Device>) -> bool {
    devices.get(id).is_some_and(|device| device.duty == Duty::Removed)
}

/// Whether all of a group's devices were removed, as after a restore from the backup.
fn is_vacant(pg: &Pg, devices: &BTreeMap<DeviceId, Device>) -> bool {
    pg.devices.iter().all(|id| is_removed(id, devices))
}

/// Why a device gives a slot away.
fn why(device: Option<&Device>) -> &'static str {
    match device.map(|device| device.duty) {
        None => "it is not in the pool",
        Some(Duty::Out) => "it is out",
        Some(Duty::Removed) => "it was removed",
        Some(Duty::Draining) => "it is draining",
        Some(Duty::Serving) => "it holds more than its share",
    }
}

/// A device as the work sees it. Devices and groups are named by their places in [`Work`].
struct Candidate<'a> {
    id: DeviceId,
    /// `None` where it is not the pool's.
    record: Option<&'a Device>,
    domain: usize,
    /// Slots that it should have; `None` where it gets none.
    share: Option<f64>,
    load: usize,
}

impl Candidate<'_> {
    /// How many slots it has above its share.
    fn excess(&self) -> f64 {
        self.load as f64 - self.share.unwrap_or(0.0)
    }
}

struct Group {
    id: PgId,
    /// It moves, and keeps its targets until it is settled.
    is_moving: bool,
    /// It gets a whole new set of devices, or none.
    is_vacant: bool,
    slots: Vec<usize>,
    before: Vec<usize>,
}

/// A slot goes to another device.
#[derive(Clone, Copy)]
struct Step {
    group: usize,
    slot: usize,
    to: usize,
}

struct Work<'a> {
    domain: FailureDomain,
    parity: usize,
    devices: Vec<Candidate<'a>>,
    groups: Vec<Group>,
}

impl<'a> Work<'a> {
    fn new(
        profile: Profile,
        domain: FailureDomain,
        records: &'a BTreeMap<DeviceId, Device>,
        table: &[(PgId, Pg)],
    ) -> Self {
        let share = shares(profile, domain, records, table.len());
        let named = table.iter().flat_map(|(_, pg)| &pg.devices);
        let ids: BTreeSet<DeviceId> = share.keys().chain(named).copied().collect();
        let mut domains: BTreeMap<String, usize> = BTreeMap::new();
        let candidate = |id: &DeviceId| {
            let record = records.get(id);
            let name =
                record.map_or_else(|| format!("of device {id}"), |device| domain.of(&device.place, *id));
            let next = domains.len();
            let domain = *domains.entry(name).or_insert(next);
            Candidate { id: *id, record, domain, share: share.get(id).copied(), load: 0 }
        };
        let mut devices: Vec<Candidate<'a>> = ids.iter().map(candidate).collect();
        let at: BTreeMap<DeviceId, usize> = ids.into_iter().zip(0..).collect();
        let group = |(id, pg): &(PgId, Pg)| {
            let slots: Vec<usize> = pg.devices.iter().map(|id| at[id]).collect();
            slots.iter().for_each(|at| devices[*at].load += 1);
            let is_moving = pg.previous.is_some() && !pg.may_change_targets(|id| is_removed(id, records));
            Group { id: *id, is_moving, is_vacant: is_vacant(pg, records), before: slots.clone(), slots }
        };
        let groups = table.iter().map(group).collect();
        Self { domain, parity: profile.parity(), devices, groups }
    }

    /// The devices that get slots.
    fn serving(&self) -> impl Iterator<Item = usize> {
        (0..self.devices.len()).filter(|at| self.devices[*at].share.is_some())
    }

    /// Whether the rules let the step be taken.
    fn allows(&self, Step { group, slot, to }: Step) -> bool {
        let slots = &self.groups[group].slots;
        let others =
            || slots.iter().enumerate().filter(|(other, _)| *other != slot).map(|(_, device)| *device);
        // New hosts may have the places of the removed ones, which are all replaced in this plan.
        let counts = |other: &usize| !self.groups[group].is_vacant || self.devices[*other].share.is_some();
        let together = others()
            .filter(counts)
            .filter(|other| self.devices[*other].domain == self.devices[to].domain)
            .count();
        together < self.parity && others().all(|other| other != to)
    }

    /// The most shards of one group that the serving devices can hold under the rules.
    fn room(&self) -> usize {
        let mut domains: BTreeMap<usize, usize> = BTreeMap::new();
        self.serving().for_each(|at| *domains.entry(self.devices[at].domain).or_default() += 1);
        domains.into_values().map(|devices| devices.min(self.parity)).sum()
    }

    fn take(&mut self, step: Step) {
        let Step { group, slot, to } = step;
        assert!(
            self.devices[to].share.is_some() && self.allows(step),
            "a shard moves only to a serving device that the placement rules allow"
        );
        let from = std::mem::replace(&mut self.groups[group].slots[slot], to);
        assert!(
            !self.groups[group].is_moving || self.devices[from].share.is_none(),
            "a moving group keeps its serving devices"
        );
        self.devices[from].load -= 1;
        self.devices[to].load += 1;
    }

    /// Gives a group's slots of leaving devices to others; of a group that moves, only those of devices that are gone.
    /// Answers what no device may take over, in words for the operator.
    fn replace_leaving(&mut self, group: usize) -> Vec<String> {
        let (id, shards) = (self.groups[group].id, self.groups[group].slots.len());
        if self.groups[group].is_vacant && self.room() < shards {
            return vec![format!(
                "group {id}: all its devices were removed, and the others can hold {} of its {shards} shards with at most \
                 {} in one {}: add hosts or devices, or choose another layout with \"holdfast pool set\"",
                self.room(),
                self.parity,
                self.domain
            )];
        }
        let mut stuck = Vec::new();
        for slot in 0..self.groups[group].slots.len() {
            let old = &self.devices[self.groups[group].slots[slot]];
            // Also what is of another pool now still serves what it has.
            let waits = old.record.is_none_or(|device| device.duty == Duty::Draining);
            if old.share.is_some() || (self.groups[group].is_moving && waits) {
                continue;
            }
            let step = |to| Step { group, slot, to };
            // Among equals the one that the group hashes to: spreads who shares groups with whom.
            let hash = |at: usize| score(self.groups[group].id, self.devices[at].id, 1);
            let best = self.serving().filter(|to| self.allows(step(*to))).min_by(|a, b| {
                let excess = |at: usize| self.devices[at].excess();
                excess(*a).total_cmp(&excess(*b)).then_with(|| hash(*b).total_cmp(&hash(*a)))
            });
            match best {
                Some(to) => self.take(step(to)),
                None => stuck.push(format!(
                    "group {}: no device can replace device {} ({}): add one in another {}",
                    self.groups[group].id,
                    old.id,
                    why(old.record),
                    self.domain
                )),
            }
        }
        stuck
    }

    /// The steps that bring a device above its share and one below nearer to theirs; `None` where nothing does.
    fn best_path(&self) -> Option<Vec<Step>> {
        let mut above: Vec<usize> = self.serving().filter(|at| self.devices[*at].excess() > 0.0).collect();
        above.sort_by(|a, b| self.devices[*b].excess().total_cmp(&self.devices[*a].excess()));
        above.into_iter().find_map(|from| self.path_from(from))
    }

    /// The shortest path on which `from` can get rid of a slot to a device that is more than one slot nearer to having too
    /// few; of those equally near, to the one furthest below its share.
    fn path_from(&self, from: usize) -> Option<Vec<Step>> {
        // Both come nearer only where they are more than one slot apart.
        let most = self.devices[from].excess() - 1.0 - 1e-9;
        if self.serving().all(|at| self.devices[at].excess() >= most) {
            return None;
        }
        // From whom, and by which step, each device was reached.
        let mut reached: Vec<Option<(usize, Step)>> = vec![None; self.devices.len()];
        let mut edge = vec![from];
        while !edge.is_empty() {
            let mut next = Vec::new();
            for at in edge {
                let path = path_to(at, &reached);
                for step in self.steps_from(at).filter(|step| step.to != from) {
                    // One group's steps might forbid each other.
                    let is_apart = || path.iter().all(|earlier| earlier.group != step.group);
                    if reached[step.to].is_none() && self.allows(step) && is_apart() {
                        reached[step.to] = Some((at, step));
                        next.push(step.to);
                    }
                }
            }
            let excess = |at: usize| self.devices[at].excess();
            let best = next.iter().copied().min_by(|a, b| excess(*a).total_cmp(&excess(*b)));
            if let Some(to) = best.filter(|to| excess(*to) < most) {
                return Some(path_to(to, &reached));
            }
            edge = next;
        }
        None
    }

    /// What a device could give to others, the rules aside. Slots that it was given now come first: they move anyway. Each
    /// device begins at another group, so that what is new does not fill a few groups alone.
    fn steps_from(&self, device: usize) -> impl Iterator<Item = Step> {
        let (before, after) = self.groups.split_at(device * self.groups.len() / self.devices.len());
        let all = (before.len()..).zip(after).chain((0..).zip(before));
        let resting = all.filter(|(_, group)| !group.is_moving);
        let slots = resting.flat_map(|(at, group)| {
            let of_device = group.slots.iter().enumerate().filter(move |(_, holder)| **holder == device);
            of_device.map(move |(slot, _)| (at, slot, group.before[slot] == device))
        });
        let (kept, given): (Vec<_>, Vec<_>) = slots.partition(|(_, _, is_kept)| *is_kept);
        let all = given.into_iter().chain(kept);
        all.flat_map(|(group, slot, _)| self.serving().map(move |to| Step { group, slot, to }))
    }
}

/// The steps by which `device` was reached; none for the first.
fn path_to(mut device: usize, reached: &[Option<(usize, Step)>]) -> Vec<Step> {
    let mut path = Vec::new();
    while let Some((from, step)) = reached[device] {
        path.push(step);
        device = from;
    }
    path
}
