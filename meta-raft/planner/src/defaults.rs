//! The default layout of a pool, and whether a layout takes writes while a failure domain is down.

use crate::{PlanError, first_table};
use holdfast_core::{
    ids::{DeviceId, PgId},
    profile::Profile,
    topology::FailureDomain,
};
use holdfast_meta_raft_machine::records::{Device, Duty, Pg};
use std::collections::{BTreeMap, BTreeSet};

/// Slots of placement groups that a device should have: enough to share its load evenly, few enough that few sets of
/// devices can lose data together.
const SLOTS_PER_DEVICE: usize = 64;

/// The most groups that a pool gets by default or by a change. The table must fit one raft entry.
pub const GROUPS_MAX: u32 = 4096;

/// The default profiles, in order of preference.
const PROFILES: [(usize, usize); 8] = [(8, 4), (6, 3), (4, 2), (3, 3), (2, 2), (2, 1), (1, 2), (1, 1)];

/// The size of the table on which a candidate layout is tried.
const SAMPLE_GROUPS: u32 = 64;

/// A metadata quorum survives the loss of a domain only if there are this many.
const DOMAINS_MIN: usize = 3;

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

/// Fills in the profile and the failure domain that the operator left open.
///
/// Without a profile, the result is the widest domain in which writes go on while one domain is down. If there is none, or
/// the profile is given, it is the first layout that fits the devices.
///
/// # Errors
/// If no candidate fits the devices.
pub fn default_layout(
    devices: &BTreeMap<DeviceId, Device>,
    profile: Option<Profile>,
    domain: Option<FailureDomain>,
) -> Result<(Profile, FailureDomain), PlanError> {
    use FailureDomain::{Device, Node, Rack, Zone};
    let defaults = || PROFILES.iter().filter_map(|(k, m)| Profile::new(*k, *m).ok()).collect();
    let profiles: Vec<Profile> = profile.map_or_else(defaults, |profile| vec![profile]);
    let count = |domain: FailureDomain| {
        let serving = devices.iter().filter(|(_, device)| device.duty == Duty::Serving);
        serving.map(|(id, device)| domain.of(&device.place, *id)).collect::<BTreeSet<_>>().len()
    };
    let widest_first = domain.map_or(vec![Zone, Rack, Node, Device], |domain| vec![domain]);
    for domain in widest_first.into_iter().filter(|domain| profile.is_none() && count(*domain) >= DOMAINS_MIN)
    {
        let keeps_writing = |profile: &&Profile| {
            first_table(**profile, domain, devices, SAMPLE_GROUPS)
                .is_ok_and(|table| domains_that_stop_writes(**profile, domain, devices, &table).is_empty())
        };
        if let Some(profile) = profiles.iter().find(keeps_writing) {
            return Ok((*profile, domain));
        }
    }
    let mut refused = PlanError::TooFewDevices { have: devices.len(), need: 2 };
    for profile in profiles {
        for domain in domain.map_or(vec![Rack, Node, Device], |domain| vec![domain]) {
            match first_table(profile, domain, devices, 1) {
                Ok(_) => return Ok((profile, domain)),
                Err(error) => refused = error,
            }
        }
    }
    Err(refused)
}

/// The number of groups that a pool should grow to, once it has twice the devices that its `groups` were chosen for.
pub fn grown_groups(profile: Profile, groups: u32, sized_for: u32, devices: u32) -> Option<u32> {
    let wanted = default_groups(profile, devices as usize);
    (devices >= sized_for.saturating_mul(2) && wanted > groups).then_some(wanted)
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_core::ids::{HostId, Incarnation};
    use holdfast_meta_raft_machine::records::DeviceSpec;

    fn cluster(racks: u32, hosts: u32, disks: u32) -> BTreeMap<DeviceId, Device> {
        let device = |id: u32| {
            let host = id / disks;
            let place = format!("z/r{}/h{host}", host % racks).parse().expect("a place");
            let spec = DeviceSpec { incarnation: Incarnation([0; 16]), place, weight: 1 };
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
            (2, 6, 1, "4+2 node"),
            (3, 6, 2, "3+3 rack"),
        ] {
            let devices = cluster(racks, hosts, disks);
            let (profile, domain) = default_layout(&devices, None, None).expect("a layout");
            assert_eq!(format!("{profile} {domain}"), expected, "{racks} racks, {hosts} x {disks}");
            let groups = default_groups(profile, devices.len());
            let table = first_table(profile, domain, &devices, groups).expect("a table");
            assert_eq!(domains_that_stop_writes(profile, domain, &devices, &table), Vec::<String>::new());
        }
    }

    #[test]
    fn a_chosen_profile_is_kept_and_its_weak_domains_are_named() {
        let (devices, profile) = (cluster(1, 3, 2), Profile::new(4, 2).expect("a profile"));
        assert_eq!(default_layout(&devices, Some(profile), None), Ok((profile, FailureDomain::Node)));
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
