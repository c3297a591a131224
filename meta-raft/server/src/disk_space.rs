//! The devices' space and disks, from their heartbeats. The leader, the health model and the admin commands all judge by them.

use holdfast_core::ids::DeviceId;
use holdfast_meta_raft_machine::ask::Topology;
use holdfast_meta_raft_planner::room::{Space, Spaces};
use holdfast_proto::{DeviceBeat, DeviceHealth};
use std::collections::BTreeMap;

/// The space of the devices that have reported it, and are neither out nor removed. Devices on one file system divide it.
pub fn disk_spaces(topology: &Topology, devices: &[DeviceHealth]) -> Spaces {
    let heard =
        devices.iter().filter_map(|health| health.beat.as_ref().map(|beat| (beat.device, (health, beat))));
    let heard: BTreeMap<u32, _> = heard.collect();
    let mut file_systems: BTreeMap<(u64, u64), Vec<(&DeviceHealth, &DeviceBeat)>> = BTreeMap::new();
    for (id, _) in topology.devices.iter().filter(|(_, device)| !device.duty.is_gone()) {
        let Some(&(health, beat)) = heard.get(&id.0) else { continue };
        // A ZFS dataset's size is its own use plus the free space of its pool, so it differs between datasets.
        let size = if beat.is_dataset { 0 } else { beat.total };
        // Older hosts do not name their file systems.
        let key = if beat.file_system == 0 { (0, u64::from(id.0)) } else { (beat.file_system, size) };
        file_systems.entry(key).or_default().push((health, beat));
    }
    let mut spaces = Spaces::new();
    for sharing in file_systems.values() {
        let Some((_, newest)) = sharing.iter().min_by_key(|(health, _)| health.silent_ms) else { continue };
        let in_datasets = sharing.iter().filter(|(_, beat)| beat.is_dataset).map(|(_, beat)| beat.live);
        let total = newest.total.max(in_datasets.fold(newest.free, u64::saturating_add));
        for ((_, beat), at) in sharing.iter().zip(0..) {
            // The parts add up to the whole.
            let part = |bytes: u64| bytes.saturating_add(at) / sharing.len() as u64;
            let [total, free, reserve] = [total, newest.free, newest.reserve].map(part);
            let space = Space { total, free, reserve, stored: beat.live, is_full: beat.nearly_full };
            spaces.insert(DeviceId(beat.device), space);
        }
    }
    spaces
}

/// The disk below each device, or else its file system, where either is known. The disks of a file system that spans
/// several count as one.
pub fn disks_of_devices(devices: &[DeviceHealth]) -> BTreeMap<DeviceId, u64> {
    let root = |joined: &BTreeMap<u64, u64>, mut disk| {
        while let Some(lower) = joined.get(&disk) {
            disk = *lower;
        }
        disk
    };
    let beats = devices.iter().filter_map(|health| health.beat.as_ref());
    let mut joined = BTreeMap::new();
    for pair in beats.clone().flat_map(|beat| beat.disks.windows(2)) {
        let (a, b) = (root(&joined, pair[0]), root(&joined, pair[1]));
        joined.extend((a != b).then_some((a.max(b), a.min(b))));
    }
    let disk = |beat: &DeviceBeat| match beat.disks.first() {
        Some(disk) => Some(root(&joined, *disk)),
        None => Some(beat.file_system).filter(|file_system| *file_system != 0),
    };
    beats.filter_map(|beat| Some((DeviceId(beat.device), disk(beat)?))).collect()
}
