//! Decides which moves of placement groups run at the same time. The limits are per disk, so a larger cluster rebuilds and
//! rebalances faster.

use crate::Change;
use holdfast_core::{
    ids::{DeviceId, PgId},
    profile::Profile,
};
use holdfast_meta_raft_machine::{ask::Topology, records::Pg};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Moves for balance or draining that one device sends or receives at a time. Four keep a hard disk busy.
pub(crate) const MOVES_PER_DEVICE: usize = 4;

/// Groups that a host works on at a time, however few disks it has.
const GROUPS_MIN: usize = 4;

/// With this many, nearly all groups of a lost disk are rebuilt side by side, and no disk idles towards the end.
const GROUPS_PER_DISK: usize = 2;

/// The devices that send or receive a shard if a group goes from `old` to `new`.
fn involved<'a>(old: &'a [DeviceId], new: &'a [DeviceId]) -> impl Iterator<Item = DeviceId> + 'a {
    old.iter().zip(new).filter(|(old, new)| old != new).flat_map(|(old, new)| [*old, *new])
}

/// The planned changes that the leader starts now. A group that lost a device, or already moves, never waits.
pub fn changes_to_start(topology: &Topology, changes: Vec<Change>) -> Vec<(&Pg, Change)> {
    let present = topology.devices.iter().filter(|(_, device)| !device.duty.is_gone());
    let present: BTreeSet<DeviceId> = present.map(|(id, _)| *id).collect();
    let groups: BTreeMap<PgId, &Pg> = topology.pgs.iter().map(|(id, pg)| (*id, pg)).collect();
    let mut moves: BTreeMap<DeviceId, usize> = BTreeMap::new();
    for pg in groups.values() {
        let devices = pg.previous.iter().flat_map(|previous| involved(&previous.devices, &pg.devices));
        devices.for_each(|device| *moves.entry(device).or_default() += 1);
    }
    let mut started = Vec::new();
    for change in changes {
        let Some(&pg) = groups.get(&change.pg) else { continue };
        let has_room = |device| moves.get(&device).is_none_or(|count| *count < MOVES_PER_DEVICE);
        if pg.devices.iter().any(|id| !present.contains(id))
            || pg.previous.is_some()
            || involved(&pg.devices, &change.devices).all(has_room)
        {
            involved(&pg.devices, &change.devices).for_each(|device| *moves.entry(device).or_default() += 1);
            started.push((pg, change));
        }
    }
    started
}

/// A moving group that a host is responsible for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moving {
    /// How many of its previous devices cannot be read.
    pub lost: usize,
    pub group: PgId,
}

/// The groups that a host with `disks` disks works on now, one batch at a time each. Only the most endangered groups run,
/// and those that are `running` keep their turn.
pub fn groups_to_run(moving: &[Moving], running: &BTreeSet<PgId>, disks: usize) -> BTreeSet<PgId> {
    let worst = moving.iter().map(|moving| moving.lost).max();
    let mut groups: Vec<PgId> =
        moving.iter().filter(|moving| Some(moving.lost) == worst).map(|moving| moving.group).collect();
    groups.sort_by_key(|group| !running.contains(group));
    groups.into_iter().take((GROUPS_PER_DISK * disks).max(GROUPS_MIN)).collect()
}

/// A batch waits this long for the rate limit, and then goes with the packs that it has.
pub const GATHER_MAX: Duration = Duration::from_secs(2);

/// Bytes that a host's moves write at once. That is half of what a connection carries, which clients' requests share.
pub const WRITE_BYTES_MAX: u32 = 32 << 20;

/// Packs of one group that move together, and share their seeks, flushes and commit. That is up to 8 MiB for each disk.
pub fn packs_per_batch(profile: Profile) -> usize {
    (2 * profile.data()).min(16)
}

/// For each group that is being rebuilt, the devices that it should not read, so that all disks have about the same work.
/// Every host computes the same answer from the table.
///
/// Each item is a group, its devices that can be read, and how many of them it needs.
pub fn devices_to_spare(groups: Vec<(PgId, Vec<DeviceId>, usize)>) -> BTreeMap<PgId, Vec<DeviceId>> {
    let mut load: BTreeMap<DeviceId, usize> = BTreeMap::new();
    for device in groups.iter().flat_map(|(_, readable, _)| readable) {
        *load.entry(*device).or_default() += 1;
    }
    let spare = |(group, mut readable, needed): (PgId, Vec<DeviceId>, usize)| {
        // Between equal loads, it spares parity shards, which would have to be decoded.
        readable.sort_by_key(|device| load[device]);
        let spared = readable.split_off(needed.min(readable.len()));
        spared.iter().for_each(|device| *load.entry(*device).or_default() -= 1);
        (group, spared)
    };
    groups.into_iter().map(spare).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_core::{
        ids::{Epoch, HostId, Incarnation},
        topology::Place,
    };
    use holdfast_meta_raft_machine::records::{DeviceSpec, Duty, Previous};

    #[test]
    fn moves_are_limited_per_device_and_rebuilds_are_not() {
        let place = Place { zone: "z".into(), rack: "r".into(), node: "n".into() };
        let device = DeviceSpec { incarnation: Incarnation([0; 16]), place, weight: 1 }.on(HostId(1));
        let group =
            |id| Pg { epoch: Epoch(1), devices: vec![DeviceId(id)], previous: None, older: Vec::new() };
        let mut topology = Topology {
            devices: (0..40).map(|id| (DeviceId(id), device.clone())).collect(),
            pgs: (0..20).map(|id| (PgId(id), group(id))).collect(),
            ..Topology::default()
        };
        let started = |topology: &Topology, targets: u32| {
            let change = |id| Change {
                pg: PgId(id),
                devices: vec![DeviceId(20 + id % targets)],
                reason: String::new(),
            };
            changes_to_start(topology, (1..20).map(change).collect()).len()
        };
        assert_eq!([1, 2, 10].map(|targets| started(&topology, targets)), [4, 8, 19]);
        let previous = Some(Previous { since: Epoch(2), devices: vec![DeviceId(0)] });
        topology.pgs[0].1 = Pg { previous, ..group(20) };
        assert_eq!(started(&topology, 1), 3);
        topology.devices[1..20].iter_mut().for_each(|(_, device)| device.duty = Duty::Out);
        assert_eq!(started(&topology, 1), 19);
    }

    #[test]
    fn a_device_that_many_rebuilds_could_read_is_spared() {
        let group = |id: u32| (PgId(id), [0, 10 + id, 20 + id].map(DeviceId).to_vec(), 2);
        let too_few = (PgId(9), vec![DeviceId(0)], 2);
        let spared = devices_to_spare((0..3).map(group).chain([too_few]).collect());
        assert_eq!(
            spared.into_values().collect::<Vec<_>>(),
            [&[DeviceId(0)][..], &[DeviceId(0)], &[DeviceId(0)], &[]]
        );
    }

    #[test]
    fn the_most_endangered_groups_run_and_keep_their_turn() {
        let mut moving: Vec<Moving> = (0..20).map(|id| Moving { lost: 1, group: PgId(id) }).collect();
        let running = BTreeSet::from([PgId(19)]);
        assert_eq!(groups_to_run(&moving, &running, 1), [0, 1, 2, 19].map(PgId).into());
        assert_eq!(groups_to_run(&moving, &running, 6).len(), 12);
        moving[7].lost = 2;
        assert_eq!(groups_to_run(&moving, &running, 12), [PgId(7)].into());
    }
}
