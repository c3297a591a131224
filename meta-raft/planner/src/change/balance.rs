//! Moves slots from the device furthest above its share to one below, as long as that brings both nearer.
//!
//! If the rules let no slot go directly, other devices pass one on: the shortest augmenting path, as in the assignment
//! problem.

use super::table::{SLOT, Step, Table};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Two devices both come nearer to their shares only if they are further apart than this. The extra absorbs rounding.
const GAP: i64 = SLOT + 16;

/// The groups and slots that each device can give away, in the order in which it does.
type Held = Vec<VecDeque<(usize, usize)>>;

/// From which device, and by which step, each device was reached.
type Reached = BTreeMap<usize, (usize, Step)>;

impl Table<'_> {
    pub(super) fn balance(&mut self) {
        let mut held = self.held();
        // A later move can open a path that a search did not find.
        while self.balance_once(&mut held) {}
    }

    /// Slots that a device was given in this plan come first, because they move anyway. Each device begins the others at
    /// another group, so that a new device does not fill a few groups alone.
    fn held(&self) -> Held {
        let mut held: Held = vec![VecDeque::new(); self.devices.len()];
        for (at, group) in self.groups.iter().enumerate().filter(|(_, group)| group.is_open) {
            group.slots.iter().enumerate().for_each(|(slot, device)| held[*device].push_back((at, slot)));
        }
        for (device, slots) in held.iter_mut().enumerate() {
            let first = device * self.groups.len() / self.devices.len();
            slots
                .make_contiguous()
                .sort_by_key(|(at, slot)| (self.groups[*at].before[*slot] == device, *at < first));
        }
        held
    }

    /// Returns whether anything moved.
    fn balance_once(&mut self, held: &mut Held) -> bool {
        let (mut exhausted, mut has_moved) = (BTreeSet::new(), false);
        loop {
            let lowest = self.takers().next().map_or(i64::MAX - GAP, |at| self.devices[at].excess());
            let mut above =
                self.by_excess().rev().take_while(|at| self.devices[*at].excess() > 0.max(lowest + GAP));
            let Some(from) = above.find(|at| !exhausted.contains(at)) else { return has_moved };
            drop(above);
            let mut reached = Reached::new();
            let Some(to) = self.search(from, held, &mut reached) else {
                // These devices have less excess, and reach no device that `from` does not.
                exhausted.extend(reached.into_keys().chain([from]));
                continue;
            };
            for (giver, step) in path_to(to, &reached).collect::<Vec<_>>() {
                held[giver].retain(|slot| *slot != (step.group, step.slot));
                held[step.to].push_front((step.group, step.slot));
                self.take(step, "it holds more than its share");
            }
            has_moved = true;
        }
    }

    /// The devices that have room for a slot, the emptiest first.
    fn takers(&self) -> impl Iterator<Item = usize> {
        self.by_excess().filter(|at| self.devices[*at].free_slots > 0)
    }

    /// The nearest device that should have one of the slots of `from`; of those equally near, the emptiest.
    fn search(&self, from: usize, held: &Held, reached: &mut Reached) -> Option<usize> {
        let mut edge = vec![from];
        while !edge.is_empty() {
            // The rules treat all disks of a host alike, so a host that takes no slot is tried once.
            let (mut next, mut closed_hosts) = (Vec::new(), BTreeSet::new());
            for to in self.takers().filter(|to| *to != from) {
                let host = self.devices[to].place;
                if reached.contains_key(&to) || closed_hosts.contains(&host) {
                    continue;
                }
                let steps = edge.iter().flat_map(|at| {
                    held[*at].iter().map(move |&(group, slot)| (*at, Step { group, slot, to }))
                });
                let mut steps = steps
                    .filter(|(_, step)| self.keeps_failure_domain(*step) && self.cost(*step) <= 0)
                    .peekable();
                if steps.peek().is_none() {
                    closed_hosts.insert(host);
                }
                // Two steps in one group might forbid each other.
                let is_apart =
                    |at, step: &Step| path_to(at, reached).all(|(_, earlier)| earlier.group != step.group);
                let Some(found) = steps.find(|(at, step)| self.allows(*step) && is_apart(*at, step)) else {
                    continue;
                };
                reached.insert(to, found);
                if self.devices[from].excess() - self.devices[to].excess() > GAP {
                    return Some(to);
                }
                next.push(to);
            }
            edge = next;
        }
        None
    }
}

/// The steps by which `device` was reached, each with the device that gives the slot.
fn path_to(device: usize, reached: &Reached) -> impl Iterator<Item = (usize, Step)> {
    std::iter::successors(reached.get(&device), |(giver, _)| reached.get(giver)).copied()
}
