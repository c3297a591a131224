//! The default number of placement groups, and whether a table takes writes while a failure domain is down.

use holdfast_core::{
    ids::{DeviceId, PgId},
    profile::Profile,
    topology::FailureDomain,
};
use holdfast_meta_raft_machine::records::{Device, Pg};
use std::collections::{BTreeMap, BTreeSet};

/// Slots of placement groups that a device should have: enough to share its load evenly, few enough that few sets of
/// devices can lose data together.
const SLOTS_PER_DEVICE: usize = 64;

/// The most groups that a pool gets by default or by a change. The table must fit one raft entry.
pub const GROUPS_MAX: u32 = 4096;

/// The default number of placement groups for this many devices.
pub fn default_groups(profile: Profile, devices: usize) -> u32 {
    (devices * SLOTS_PER_DEVICE / profile.total()).next_power_of_two().min(GROUPS_MAX as usize) as u32
}

/// The failure domains whose outage stops writes: without the domain, no group has the `k+1` devices that a write needs.
pub fn domains_that_stop_writes(
    profile: Profile,
    domain: FailureDomain,
    devices: &BTreeMap<DeviceId, Device>,
    groups: &[(PgId, Pg)],
) -> Vec<String> {
    let names: BTreeMap<DeviceId, String> =
        devices.iter().map(|(id, device)| (*id, domain.of(&device.place, *id))).collect();
    let stops_writes = |down: &&String| {
        let left = |pg: &Pg| pg.devices.iter().filter(|id| names.get(id) != Some(down)).count();
        groups.iter().all(|(_, pg)| left(pg) < profile.write_quorum())
    };
    names.values().collect::<BTreeSet<_>>().into_iter().filter(stops_writes).cloned().collect()
}

/// The number of groups that a pool should grow to, once it has twice the devices that its `groups` were chosen for.
pub fn grown_groups(profile: Profile, groups: u32, sized_for: u32, devices: u32) -> Option<u32> {
    let wanted = default_groups(profile, devices as usize);
    (devices >= sized_for.saturating_mul(2) && wanted > groups).then_some(wanted)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{first_table, layouts::Hardware};
    use holdfast_core::ids::{HostId, Incarnation};
    use holdfast_meta_raft_machine::records::DeviceSpec;

    fn cluster(racks: u32, hosts: u32, disks: u32) -> BTreeMap<DeviceId, Device> {
        let device = |id: u32| {
            let host = id / disks;
            let place = format!("z/r{}/h{host}", host % racks).parse().expect("a place");
            let spec = DeviceSpec { incarnation: Incarnation([0; 16]), place, weight: 16_000 };
            (DeviceId(id), spec.on(HostId(host.into())))
        };
        (0..hosts * disks).map(device).collect()
    }

    #[test]
    fn the_default_layout_takes_writes_with_one_domain_down() {
        for (racks, hosts, disks, expected) in [
            (1, 1, 6, "4+2 device"),
            (1, 2, 3, "4+2 device"),
            (1, 3, 1, "1+2 node"),
            (1, 3, 2, "3+3 node"),
            (1, 3, 6, "3+3 node"),
            (1, 4, 3, "8+4 node"),
            (2, 6, 1, "3+3 node"),
            (1, 8, 12, "8+6 node"),
            (1, 50, 12, "12+4 node"),
            (3, 6, 2, "3+3 rack"),
        ] {
            let devices = cluster(racks, hosts, disks);
            let layout = Hardware::new(&devices).default_layout(None, None).expect("a layout");
            let (profile, domain) = (layout.profile, layout.domain);
            assert_eq!(format!("{profile} {domain}"), expected, "{racks} racks, {hosts} x {disks}");
            let groups = default_groups(profile, devices.len());
            let table = first_table(profile, domain, &devices, groups).expect("a table");
            assert_eq!(domains_that_stop_writes(profile, domain, &devices, &table), Vec::<String>::new());
        }
    }

    #[test]
    fn a_chosen_profile_is_kept_and_its_weak_domains_are_named() {
        let (devices, profile) = (cluster(1, 3, 2), Profile::new(4, 2).expect("a profile"));
        let layout = Hardware::new(&devices).default_layout(Some(profile), None).expect("a layout");
        assert_eq!((layout.profile, layout.domain), (profile, FailureDomain::Node));
        let table = first_table(profile, FailureDomain::Node, &devices, 8).expect("a table");
        let weak = domains_that_stop_writes(profile, FailureDomain::Node, &devices, &table);
        assert_eq!(weak, ["z/r0/h0", "z/r0/h1", "z/r0/h2"]);
    }

    #[test]
    fn groups_are_added_when_the_devices_have_doubled() {
        let profile = Profile::new(4, 2).expect("a profile");
        assert_eq!(grown_groups(profile, 8, 6, 11), None);
        assert_eq!(grown_groups(profile, 32, 6, 12), Some(128));
        assert_eq!(grown_groups(profile, 512, 6, 12), None);
    }
}
