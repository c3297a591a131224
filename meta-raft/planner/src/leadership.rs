//! Which members vote in the root partition, and in which zones a leader should be.

use crate::partitions::Candidates;
use holdfast_core::{ids::HostId, topology::Place};
use holdfast_meta_raft_machine::{ask::Topology, records::Duty};
use std::collections::{BTreeMap, BTreeSet};

/// The most voters of the root partition. Each one slows commits and elections, and seven survive the loss of three.
pub const VOTERS_MAX: usize = 7;

/// The members that should vote, spread over zones and racks. The others follow the log as learners.
///
/// `usable` members are kept or chosen. If they are too few, the result is smaller than [`VOTERS_MAX`].
pub fn root_voters(
    places: &BTreeMap<HostId, Place>,
    voters: &BTreeSet<HostId>,
    usable: BTreeSet<HostId>,
) -> BTreeSet<HostId> {
    if places.len() <= VOTERS_MAX {
        return places.keys().copied().collect();
    }
    let kept = voters & &usable;
    let candidates = Candidates { places, usable, load: BTreeMap::new() };
    let chosen = candidates.trimmed(candidates.filled(kept, Some(VOTERS_MAX as u8)), VOTERS_MAX);
    // One change at a time.
    candidates.improved(&chosen).filter(|_| chosen == *voters).unwrap_or(chosen)
}

/// The zones in which a leader should be, the best first. `unreachable` has the hosts that each host cannot connect to.
///
/// If two zones cannot reach each other, a leader in a third one would keep both serving, although neither can read what
/// the other writes. With the leader at one end, the other end stops. Otherwise a leader belongs near the disks.
pub fn leading_zones<'a>(topology: &'a Topology, unreachable: &[(HostId, HostId)]) -> Vec<&'a str> {
    let zone = |id: &HostId| topology.host(*id).map(|host| host.place.zone.as_str());
    let failures = unreachable.iter().filter_map(|(from, to)| zone(from).zip(zone(to)));
    let failures: BTreeSet<(&str, &str)> = failures.collect();
    if let Some((a, b)) = failures.iter().find(|(a, b)| a < b && failures.contains(&(b, a))) {
        return vec![a, b];
    }
    let devices = topology.devices.iter().filter(|(_, device)| device.duty != Duty::Removed);
    let hosts: BTreeSet<HostId> = devices.map(|(_, device)| device.host).collect();
    Vec::from_iter(hosts.iter().filter_map(zone).collect::<BTreeSet<_>>())
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_core::{
        ids::{DeviceId, Incarnation},
        roles::Roles,
    };
    use holdfast_meta_raft_machine::records::{DeviceSpec, Host};

    fn place(zone: char, host: u64) -> Place {
        format!("{zone}/r/h{host}").parse().expect("a place")
    }

    #[test]
    fn seven_members_vote_and_no_site_has_most_of_them() {
        let places =
            |zones: &str| zones.chars().zip(0..).map(|(zone, id)| (HostId(id), place(zone, id))).collect();
        // The leader promotes a member before it demotes another.
        let settle = |places: &BTreeMap<HostId, Place>, mut voters: BTreeSet<HostId>, down: &[u64]| {
            for _ in 0..30 {
                let usable = places.keys().copied().filter(|id| !down.contains(&id.0)).collect();
                let wanted = root_voters(places, &voters, usable);
                if let Some(new) = wanted.difference(&voters).next().copied() {
                    voters.insert(new);
                } else if let Some(old) = voters.difference(&wanted).next().copied() {
                    voters.remove(&old);
                } else {
                    return voters;
                }
            }
            panic!("the voters keep changing");
        };
        let all: BTreeMap<HostId, Place> = places("aaaaaaaabbbbbbbbw");
        let zones =
            |voters: &BTreeSet<HostId>| String::from_iter(voters.iter().map(|id| all[id].zone.as_str()));
        for first in [0..1, 0..7, 0..17] {
            let voters = settle(&all, first.map(HostId).collect(), &[]);
            assert_eq!(zones(&voters), "aaabbbw");
            let dead = voters.first().expect("a voter").0;
            let after = settle(&all, voters, &[dead]);
            assert_eq!((zones(&after).as_str(), after.contains(&HostId(dead))), ("aaabbbw", false));
        }
        assert_eq!(settle(&places("aaaab"), [HostId(0)].into(), &[4]).len(), 5);
    }

    #[test]
    fn a_leader_belongs_near_the_disks_or_at_one_end_of_a_broken_link() {
        let mut topology = Topology::default();
        for (zone, id) in "abcw".chars().zip(1..) {
            let (place, name, address) = (place(zone, id), String::new(), String::new());
            let device = DeviceSpec { incarnation: Incarnation([0; 16]), place: place.clone(), weight: 1 };
            topology.devices.extend((zone != 'w').then(|| (DeviceId(id as u32), device.on(HostId(id)))));
            topology
                .hosts
                .push((HostId(id), Host { name, roles: Roles::NONE, address, place, revoked: false }));
        }
        let zones = |failures: &[(u64, u64)]| {
            let failures: Vec<_> = failures.iter().map(|(from, to)| (HostId(*from), HostId(*to))).collect();
            leading_zones(&topology, &failures).concat()
        };
        assert_eq!([zones(&[]), zones(&[(1, 2), (3, 2)]), zones(&[(3, 2), (2, 3)])], ["abc", "abc", "bc"]);
    }
}
