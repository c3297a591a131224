//! Which devices other hosts should not use as usual, judged from heartbeats.

use holdfast_meta_raft_machine::ask::Topology;
use holdfast_proto::{DeviceCondition, DeviceExceptions, DeviceHealth, HostHealth};
use std::collections::{BTreeMap, BTreeSet};

/// A device that was silent for so many milliseconds is not asked.
const SUSPECT_MS: u64 = 3000;

/// The devices of `topology` that are down, nearly full, backed up or sick.
pub fn exceptions(topology: &Topology, hosts: &[HostHealth], devices: &[DeviceHealth]) -> DeviceExceptions {
    let awake = hosts.iter().filter(|host| !host.stopped && host.silent_ms.is_some_and(|ms| ms < SUSPECT_MS));
    let awake: BTreeSet<u64> = awake.map(|host| host.host).collect();
    let heard =
        devices.iter().filter_map(|health| health.beat.as_ref().map(|beat| (beat.device, (health, beat))));
    let heard: BTreeMap<u32, _> = heard.collect();
    let is_up = |health: &DeviceHealth| !health.stopped && health.silent_ms < SUSPECT_MS;
    let conditions = topology.devices.iter().map(|(id, record)| match heard.get(&id.0) {
        Some((health, beat)) => DeviceCondition {
            device: id.0,
            up: is_up(health),
            nearly_full: beat.nearly_full,
            backed_up: beat.backed_up,
            avoid: beat.avoid,
        },
        // The member may have started a moment ago, and not have heard of the host yet. A host that says nothing of a device
        // does not have it in service.
        None => DeviceCondition {
            device: id.0,
            up: !awake.contains(&record.host.0),
            ..DeviceCondition::default()
        },
    });
    let up = heard.values().filter(|(health, _)| is_up(health));
    let mut slowness: Vec<u32> = up.map(|(_, beat)| beat.slowness).filter(|value| *value > 0).collect();
    slowness.sort_unstable();
    DeviceExceptions {
        devices: conditions
            .filter(|device| !device.up || device.nearly_full || device.backed_up || device.avoid)
            .collect(),
        // The lower median, so that one of two disks can stand out.
        median_slowness: slowness.get(slowness.len().saturating_sub(1) / 2).copied().unwrap_or(0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_core::{
        ids::{DeviceId, HostId, Incarnation},
        topology::Place,
    };
    use holdfast_meta_raft_machine::records::DeviceSpec;
    use holdfast_proto::DeviceBeat;

    #[test]
    fn the_median_slowness_leaves_out_silent_devices_and_older_hosts() {
        let heard = [(1, 0, 900), (2, 0, 150), (3, 0, 0), (4, 0, 0), (5, SUSPECT_MS, 900)].map(
            |(device, silent_ms, slowness)| {
                let beat = Some(DeviceBeat { device, slowness, ..DeviceBeat::default() });
                DeviceHealth { beat, silent_ms, stopped: false }
            },
        );
        assert_eq!(exceptions(&Topology::default(), &[], &heard).median_slowness, 150);
    }

    #[test]
    fn only_devices_that_are_down_or_full_are_listed() {
        let place = Place { zone: "z".into(), rack: "r".into(), node: "n".into() };
        let spec = DeviceSpec { incarnation: Incarnation([0; 16]), place, weight: 1 };
        let devices = [(1, 1), (2, 1), (3, 1), (4, 1), (5, 2)]
            .map(|(id, host)| (DeviceId(id), spec.clone().on(HostId(host))));
        let topology = Topology { devices: devices.to_vec(), ..Topology::default() };
        let heard =
            [(1, 0, false), (2, SUSPECT_MS, false), (3, 0, true)].map(|(device, silent_ms, nearly_full)| {
                DeviceHealth {
                    beat: Some(DeviceBeat { device, nearly_full, ..DeviceBeat::default() }),
                    silent_ms,
                    stopped: false,
                }
            });
        let hosts = [HostHealth { host: 1, silent_ms: Some(0), ..HostHealth::default() }];
        let found = exceptions(&topology, &hosts, &heard).devices;
        assert_eq!(
            Vec::from_iter(found.iter().map(|device| (device.device, device.up))),
            [(2, false), (3, true), (4, false)]
        );
    }
}
