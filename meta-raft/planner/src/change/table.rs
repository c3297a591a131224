//! A placement table while a plan is made, and the rules for each step. Devices, groups and domains are named by index.

use super::Change;
use crate::{
    room::Conditions,
    score,
    spread::{LEVELS, Spread},
};
use holdfast_core::{
    ids::{DeviceId, PartitionId, PgId},
    profile::Profile,
    topology::FailureDomain,
};
use holdfast_meta_raft_machine::records::{Device, Duty, GENERATIONS_MAX, Pg};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
};

/// One slot, in the fixed-point unit of shares.
pub(super) const SLOT: i64 = 1 << 20;

/// The last generations of a group's record are kept for replacing devices that are gone.
const GENERATIONS_FOR_FAILURES: usize = 2;

fn is_removed(id: &DeviceId, devices: &BTreeMap<DeviceId, Device>) -> bool {
    devices.get(id).is_some_and(|device| device.duty == Duty::Removed)
}

/// Whether all of a group's devices were removed, as after a restore from the backup.
pub(super) fn is_vacant(pg: &Pg, devices: &BTreeMap<DeviceId, Device>) -> bool {
    pg.devices.iter().all(|id| is_removed(id, devices))
}

/// Less than half a slot that a partition adds to a device's share, so that each partition rounds up other devices.
///
/// Multiples of the golden ratio are evenly distributed, so the errors of all partitions nearly cancel.
fn rounding_offset(partition: PartitionId, device: DeviceId) -> f64 {
    let phase = (-1.0 / score(PgId(0), device, 1)).exp()
        + f64::from(partition.number()) * std::f64::consts::GOLDEN_RATIO;
    if partition.is_root() { 0.0 } else { (phase.fract() - 0.5) * 0.98 }
}

pub(super) struct Candidate<'a> {
    pub id: DeviceId,
    /// `None` if it is not the pool's.
    pub record: Option<&'a Device>,
    /// Its zone, rack and host.
    pub place: Option<[usize; 3]>,
    /// The slots that it should have; `None` if it does not serve.
    pub share: Option<i64>,
    pub free_slots: usize,
    pub is_absent: bool,
    is_full: bool,
    load: i64,
    /// Orders devices with the same excess. It changes with each step, which varies who shares groups with whom.
    tie: u64,
}

impl Candidate<'_> {
    /// How far it is above its share.
    pub fn excess(&self) -> i64 {
        self.load * SLOT - self.share.unwrap_or(0)
    }

    pub fn is_gone(&self) -> bool {
        self.record.is_some_and(|device| device.duty.is_gone())
    }

    /// Whether a move to it cannot end.
    pub fn is_blocked(&self) -> bool {
        self.is_full || self.is_absent
    }
}

pub(super) struct Group<'a> {
    pub id: PgId,
    pub pg: &'a Pg,
    /// Any slot may change: the group does not move, or it is being refilled.
    pub is_open: bool,
    /// It gets a whole new set of devices, or none.
    pub is_vacant: bool,
    pub slots: Vec<usize>,
    pub before: Vec<usize>,
    /// Its shards in each domain.
    counts: Vec<u8>,
    /// Why each slot first changed.
    reasons: BTreeMap<usize, &'static str>,
}

/// A slot goes to another device.
#[derive(Clone, Copy)]
pub(super) struct Step {
    pub group: usize,
    pub slot: usize,
    pub to: usize,
}

pub(super) struct Table<'a> {
    pub domain: FailureDomain,
    pub parity: usize,
    pub shards_that_fit: usize,
    /// Sorted by id.
    pub devices: Vec<Candidate<'a>>,
    pub groups: Vec<Group<'a>>,
    /// The shards of one group that each domain should hold.
    bounds: Vec<RangeInclusive<usize>>,
    /// The serving devices, by excess.
    order: BTreeSet<(i64, u64, usize)>,
    has_old_hosts: bool,
}

impl<'a> Table<'a> {
    pub fn new(
        profile: Profile,
        domain: FailureDomain,
        records: &'a BTreeMap<DeviceId, Device>,
        table: &'a [(PgId, Pg)],
        conditions: &Conditions,
    ) -> Self {
        let Conditions { has_old_hosts, free_slots, full, absent } = conditions;
        let spread = if *has_old_hosts { Spread::by_weight } else { Spread::new }(profile, domain, records);
        let partition =
            table.first().filter(|_| !has_old_hosts).map_or(PartitionId::ROOT, |(id, _)| id.partition());
        let named = table.iter().flat_map(|(_, pg)| &pg.devices);
        let ids = Vec::from_iter(BTreeSet::from_iter(spread.shares.keys().chain(named).copied()));
        let candidate = |id: &DeviceId| {
            let (is_full, is_absent) = (full.contains(id), absent.contains(id));
            let slots = spread
                .shares
                .get(id)
                .map(|share| share * table.len() as f64 + rounding_offset(partition, *id));
            Candidate {
                id: *id,
                record: records.get(id),
                place: spread.places.get(id).copied(),
                share: slots.map(|slots| (slots * SLOT as f64).round() as i64),
                free_slots: if is_full || is_absent {
                    0
                } else {
                    free_slots.get(id).map_or(usize::MAX, |n| *n)
                },
                is_absent,
                is_full,
                load: 0,
                tie: score(PgId(0), *id, 1).to_bits(),
            }
        };
        let mut devices: Vec<Candidate<'a>> = ids.iter().map(candidate).collect();
        let group = |(id, pg): &'a (PgId, Pg)| {
            let slots: Vec<usize> =
                pg.devices.iter().map(|id| ids.partition_point(|other| other < id)).collect();
            let mut counts = vec![0; spread.domains.len()];
            for at in &slots {
                devices[*at].load += 1;
                devices[*at].place.into_iter().flatten().for_each(|domain| counts[domain] += 1);
            }
            let is_open = pg.previous.is_none() || pg.may_change_targets(|id| is_removed(id, records));
            let (is_vacant, before, reasons) = (is_vacant(pg, records), slots.clone(), BTreeMap::new());
            Group { id: *id, pg, is_open, is_vacant, slots, before, counts, reasons }
        };
        let groups = table.iter().map(group).collect();
        let serving = devices.iter().zip(0..).filter(|(device, _)| device.share.is_some());
        let bounds =
            spread.domains.iter().map(|of| if *has_old_hosts { 0..=profile.total() } else { of.bounds() });
        Self {
            domain,
            parity: profile.parity(),
            shards_that_fit: spread.shards_that_fit(),
            order: serving.map(|(device, at)| (device.excess(), device.tie, at)).collect(),
            bounds: bounds.collect(),
            devices,
            groups,
            has_old_hosts: *has_old_hosts,
        }
    }

    /// The serving devices, starting with the one furthest below its share.
    pub fn by_excess(&self) -> impl DoubleEndedIterator<Item = usize> {
        self.order.iter().map(|(.., at)| *at)
    }

    /// Whether a slot is moving to another device, and the group's record can take a change of that.
    pub fn may_retarget(&self, group: usize, slot: usize) -> bool {
        let Group { pg, before, .. } = &self.groups[group];
        let differs = |devices: &[DeviceId]| devices.get(slot).is_some_and(|id| *id != pg.devices[slot]);
        // A slot that went back to its first device waits only for the few packs that had left it.
        let is_stuck_on_the_way_back = || {
            self.devices[before[slot]].is_full
                && pg.older.iter().chain(&pg.previous).any(|earlier| differs(&earlier.devices))
        };
        !self.has_old_hosts
            && pg.older.len() < GENERATIONS_MAX - GENERATIONS_FOR_FAILURES
            && (differs(pg.first_devices()) || is_stuck_on_the_way_back())
    }

    /// The groups and slots for which [`Self::may_retarget`] holds.
    pub fn slots_on_the_move(&self) -> Vec<(usize, usize)> {
        let all = self
            .groups
            .iter()
            .enumerate()
            .flat_map(|(at, of)| (0..of.slots.len()).map(move |slot| (at, slot)));
        all.filter(|(group, slot)| self.may_retarget(*group, *slot)).collect()
    }

    /// The serving device that had a slot when its group began to move, if it takes data and no disk was replaced since.
    pub fn origin(&self, group: usize, slot: usize) -> Option<usize> {
        let pg = Some(self.groups[group].pg).filter(|pg| pg.has_same_disks())?;
        let at = self.devices.binary_search_by_key(pg.first_devices().get(slot)?, |device| device.id).ok()?;
        self.devices[at].share.filter(|_| !self.devices[at].is_blocked()).map(|_| at)
    }

    /// For each level at which a step changes the domain: the level, and the domains that the shard leaves and enters.
    fn crossings(
        &self,
        Step { group, slot, to }: Step,
    ) -> impl Iterator<Item = (FailureDomain, Option<usize>, usize)> {
        let from = self.devices[self.groups[group].slots[slot]].place;
        let entered = self.devices[to].place.into_iter().flatten().enumerate();
        entered
            .map(move |(depth, to)| (LEVELS[depth], from.map(|place| place[depth]), to))
            .filter(|(_, from, to)| *from != Some(*to))
    }

    /// Whether the step leaves at most m shards in each unit of the pool's failure domain.
    pub fn keeps_failure_domain(&self, step: Step) -> bool {
        let count = |domain: usize| usize::from(self.groups[step.group].counts[domain]);
        self.crossings(step).all(|(level, _, to)| level != self.domain || count(to) < self.parity)
    }

    /// Whether the step keeps the rules that are never broken.
    pub fn allows(&self, step: Step) -> bool {
        self.keeps_failure_domain(step) && !self.groups[step.group].slots.contains(&step.to)
    }

    pub fn keeps_spread(&self, step: Step) -> bool {
        self.allows(step) && self.cost(step) <= 0
    }

    /// By how much a group's distance from an even spread grows if a domain gains a shard of it, or loses one.
    fn cost_in(&self, group: usize, domain: usize, gains: bool) -> i32 {
        let (count, bounds) = (usize::from(self.groups[group].counts[domain]), &self.bounds[domain]);
        match gains {
            true => i32::from(count >= *bounds.end()) - i32::from(count < *bounds.start()),
            false => i32::from(count <= *bounds.start()) - i32::from(count > *bounds.end()),
        }
    }

    /// By how much the step changes its group's distance from an even spread.
    pub fn cost(&self, step: Step) -> i32 {
        let cost = |(_, from, to): (_, Option<usize>, usize)| {
            from.map_or(0, |from| self.cost_in(step.group, from, false)) + self.cost_in(step.group, to, true)
        };
        self.crossings(step).map(cost).sum()
    }

    /// The part of [`Self::cost`] that comes from the domains of a slot's present device.
    pub fn cost_of_leaving(&self, group: usize, slot: usize) -> i32 {
        let place = self.devices[self.groups[group].slots[slot]].place;
        place.into_iter().flatten().map(|domain| self.cost_in(group, domain, false)).sum()
    }

    pub fn is_uneven(&self, group: usize) -> bool {
        let mut counts = self.groups[group].counts.iter().zip(&self.bounds);
        counts.any(|(count, bounds)| !bounds.contains(&usize::from(*count)))
    }

    /// The allowed step to a `wanted` device that spreads the group best, and among those to the emptiest device.
    pub fn best_step(
        &self,
        group: usize,
        slot: usize,
        wanted: impl Fn(&Candidate<'_>) -> bool,
    ) -> Option<Step> {
        let steps =
            self.by_excess().filter(|to| wanted(&self.devices[*to])).map(|to| Step { group, slot, to });
        steps.filter(|step| self.allows(*step)).min_by_key(|step| self.cost(*step))
    }

    pub fn take(&mut self, step: Step, reason: &'static str) {
        let Step { group, slot, to } = step;
        assert!(
            self.devices[to].share.is_some() && self.allows(step),
            "a shard moves only to a serving device that the placement rules allow"
        );
        let group = &mut self.groups[group];
        let from = std::mem::replace(&mut group.slots[slot], to);
        group.reasons.entry(slot).or_insert(reason);
        for (at, more) in [(from, -1), (to, 1)] {
            let device = &mut self.devices[at];
            self.order.remove(&(device.excess(), device.tie, at));
            device.load += i64::from(more);
            device.tie = score(group.id, device.id, 1).to_bits();
            self.order.extend(device.share.map(|_| (device.excess(), device.tie, at)));
            for domain in device.place.into_iter().flatten() {
                group.counts[domain] = group.counts[domain].saturating_add_signed(more);
            }
            // The slot that a device began with frees its room only when the move has ended.
            if at != group.before[slot] && !device.is_blocked() {
                device.free_slots = device.free_slots.saturating_add_signed((-more).into());
            }
        }
    }

    pub fn changes(&self) -> Vec<Change> {
        let change = |group: &Group<'_>| {
            let id = |at: &usize| self.devices[*at].id;
            let moved = group.reasons.iter().filter(|(slot, _)| group.slots[**slot] != group.before[**slot]);
            let moves: Vec<String> = moved
                .map(|(slot, why)| {
                    format!("{} -> {} ({why})", id(&group.before[*slot]), id(&group.slots[*slot]))
                })
                .collect();
            (!moves.is_empty()).then(|| Change {
                pg: group.id,
                devices: group.slots.iter().map(id).collect(),
                reason: moves.join(", "),
            })
        };
        self.groups.iter().filter_map(change).collect()
    }
}
