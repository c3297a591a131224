//! Plans the changes of a placement table, in five steps:
//!
//! 1. A device that has come back takes its slots back from moves that have not ended.
//! 2. The slots of leaving devices go to those that are furthest below their share.
//! 3. Moves to a full or absent device go elsewhere.
//! 4. Each group is spread evenly over zones, racks and hosts.
//! 5. Slots move from devices above their share to those below.
//!
//! Nothing else moves, so adding or losing a device moves its share and hardly more.

mod balance;
mod table;

use crate::room::Conditions;
use holdfast_core::{
    ids::{DeviceId, PgId},
    profile::Profile,
    topology::FailureDomain,
};
use holdfast_meta_raft_machine::{
    ask::{PoolShown, Topology},
    records::{Device, Duty, GENERATIONS_MAX, Pg},
};
use std::{cmp::Reverse, collections::BTreeMap};
use table::{SLOT, Step, Table, is_vacant};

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
pub fn plan(topology: &Topology, conditions: &Conditions) -> Plan {
    let mut all = Plan::default();
    for of in topology.pools() {
        let plan = Table::new(of.pool.profile, of.pool.domain, &of.devices, of.groups, conditions).plan();
        all.changes.extend(plan.changes);
        all.stuck.extend(plan.stuck);
    }
    // Retired groups are being emptied. They move only to replace devices that are gone, and not if all were removed:
    // their packs then go from the backup straight to the current groups.
    for of in topology.retired_pools() {
        let is_gone = |id: &DeviceId| of.devices.get(id).is_some_and(|device| device.duty.is_gone());
        let damaged = of.groups.iter().filter(|(_, pg)| pg.devices.iter().any(is_gone));
        let damaged: Vec<_> = damaged.filter(|(_, pg)| !is_vacant(pg, &of.devices)).cloned().collect();
        let mut table = Table::new(of.pool.profile, of.pool.domain, &of.devices, &damaged, conditions);
        table.replace_all_leaving();
        all.changes.extend(table.changes());
    }
    all
}

/// Only [`Plan::stuck`]. This is much quicker than a whole plan.
pub fn stuck(topology: &Topology, conditions: &Conditions) -> Vec<String> {
    let of_pool = |of: PoolShown<'_>| {
        Table::new(of.pool.profile, of.pool.domain, &of.devices, of.groups, conditions).replace_all_leaving()
    };
    topology.pools().flat_map(of_pool).collect()
}

/// Plans the next changes of one table, as if every device had room.
pub fn change(
    profile: Profile,
    domain: FailureDomain,
    devices: &BTreeMap<DeviceId, Device>,
    table: &[(PgId, Pg)],
) -> Plan {
    Table::new(profile, domain, devices, table, &Conditions::default()).plan()
}

/// Why a device that does not serve gives a slot away.
fn why_leaving(device: Option<&Device>) -> &'static str {
    match device.map(|device| device.duty) {
        None | Some(Duty::Serving) => "it is not in the pool",
        Some(Duty::Out) => "it is out",
        Some(Duty::Removed) => "it was removed",
        Some(Duty::Draining) => "it is draining",
    }
}

impl Table<'_> {
    fn plan(mut self) -> Plan {
        let groups = 0..self.groups.len();
        self.give_back();
        let stuck = self.replace_all_leaving();
        groups.clone().for_each(|group| self.redirect(group));
        groups.for_each(|group| self.even_out(group));
        self.balance();
        Plan { changes: self.changes(), stuck }
    }

    /// Returns slots to the devices that still have most of their shards, after an absence or a cancelled drain.
    fn give_back(&mut self) {
        let before: Vec<i64> = self.devices.iter().map(|device| device.excess()).collect();
        for (group, slot) in self.slots_on_the_move() {
            let (pg, now) = (self.groups[group].pg, self.groups[group].slots[slot]);
            // A host that flaps must leave generations for devices that fail.
            let Some(to) = self.origin(group, slot).filter(|_| pg.older.len() < GENERATIONS_MAX / 2) else {
                continue;
            };
            // A move for balance leaves its devices closer together than this, so the two do not alternate.
            let has_returned = before[to] <= -SLOT && before[now] - before[to] >= SLOT;
            let step = Step { group, slot, to };
            if has_returned && self.devices[to].excess() < 0 && self.keeps_spread(step) {
                self.take(step, "the earlier device is back");
            }
        }
    }

    fn replace_all_leaving(&mut self) -> Vec<String> {
        (0..self.groups.len()).flat_map(|group| self.replace_leaving(group)).collect()
    }

    /// Gives a group's slots of leaving devices to others; of a group that moves, only those of devices that are gone.
    /// Returns what no device can take over, in words for the operator.
    fn replace_leaving(&mut self, group: usize) -> Vec<String> {
        let (id, shards, domain) = (self.groups[group].id, self.groups[group].slots.len(), self.domain);
        if self.groups[group].is_vacant && self.shards_that_fit < shards {
            return vec![format!(
                "group {id}: all its devices were removed, and the others can hold {} of its {shards} shards with at most \
                 {} in one {domain}: add hosts or devices, or choose another layout with \"holdfast pool set\"",
                self.shards_that_fit, self.parity,
            )];
        }
        let mut stuck = Vec::new();
        for slot in 0..shards {
            let old = &self.devices[self.groups[group].slots[slot]];
            // A draining device, or one of another pool, still serves what it has. So its slot can wait.
            let (is_gone, old_id, why) = (old.is_gone(), old.id, why_leaving(old.record));
            if old.share.is_some() || !(is_gone || self.groups[group].is_open) {
                continue;
            }
            let with_room = self.best_step(group, slot, |to| to.free_slots > 0);
            let any = || self.best_step(group, slot, |to| !to.is_absent);
            let not_full = || self.best_step(group, slot, |to| !to.is_blocked());
            match with_room.or_else(|| is_gone.then(|| not_full().or_else(any)).flatten()) {
                Some(step) => self.take(step, why),
                None if any().is_some() => stuck.push(format!(
                    "group {id}: no device has room to replace device {old_id} ({why}): add disks, or delete data"
                )),
                None => stuck.push(format!(
                    "group {id}: no device can replace device {old_id} ({why}): add one in another {domain}"
                )),
            }
        }
        stuck
    }

    /// Gives a group's moves that cannot end another target. A move that was only for balance is cancelled.
    fn redirect(&mut self, group: usize) {
        for slot in 0..self.groups[group].slots.len() {
            if !self.may_retarget(group, slot) || !self.devices[self.groups[group].slots[slot]].is_blocked() {
                continue;
            }
            let back = self.origin(group, slot).map(|to| Step { group, slot, to });
            let back = back.filter(|step| self.allows(*step));
            if let Some(step) = back.or_else(|| self.best_step(group, slot, |to| to.free_slots > 0)) {
                self.take(step, "it takes no data");
            }
        }
    }

    /// Moves shards of a group until each domain has its share of them, as far as there is room.
    fn even_out(&mut self, group: usize) {
        let of = &self.groups[group];
        if !of.is_open || of.slots.iter().any(|at| self.devices[*at].share.is_none()) {
            return;
        }
        // Other moves would slow the rebuild, so they wait until it has ended.
        let is_rebuilding = of.before.iter().any(|at| self.devices[*at].is_gone());
        while self.is_uneven(group) {
            let of = &self.groups[group];
            let is_kept = |slot: &usize| of.slots[*slot] == of.before[*slot];
            let mut slots: Vec<usize> =
                (0..of.slots.len()).filter(|at| !is_rebuilding || !is_kept(at)).collect();
            slots.sort_by_key(|slot| {
                (
                    self.cost_of_leaving(group, *slot),
                    is_kept(slot),
                    Reverse(self.devices[of.slots[*slot]].excess()),
                )
            });
            let mut steps =
                slots.into_iter().filter_map(|slot| self.best_step(group, slot, |to| to.free_slots > 0));
            let Some(step) = steps.find(|step| self.cost(*step) < 0) else { return };
            self.take(step, "the group is not spread evenly");
        }
    }
}
