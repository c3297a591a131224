//! The devices' space, from their heartbeats. The leader, the health model and the admin commands all judge by it.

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
