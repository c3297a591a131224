//! Tests of the even spread, of returning devices and of full ones, on clusters of real sizes.

use crate::{
    Plan, change, default_groups, first_table, first_table_in,
    layouts::Hardware,
    lint, plan,
    room::{Conditions, Space, Spaces, missing_room, usable},
    schedule::changes_to_start,
    tests::{apply, load, slots},
};
use holdfast_core::{
    ids::{DeviceId, Epoch, HostId, Incarnation, PartitionId, PgId},
    profile::Profile,
    topology::FailureDomain::{self, Node, Rack, Zone},
};
use holdfast_meta_raft_machine::{
    ask::Topology,
    records::{Device, DeviceSpec, Duty, Pg, Pool, Previous},
};
use proptest::{prelude::*, test_runner::RngSeed};
use std::collections::{BTreeMap, BTreeSet};

type Devices = BTreeMap<DeviceId, Device>;

/// A disk of 16 TB, in GiB.
const DISK: u64 = 14_901;

/// The devices `100 * host` and up. Hosts take turns in the zones, and then in the racks of each zone.
fn host(
    host: u32,
    disks: u32,
    weight: u64,
    (zones, racks): (u32, u32),
) -> impl Iterator<Item = (DeviceId, Device)> {
    let place = format!("z{}/r{}/h{host}", host % zones, host / zones % racks).parse().expect("a place");
    let device = DeviceSpec { incarnation: Incarnation([0; 16]), place, weight }.on(HostId(host.into()));
    (0..disks).map(move |disk| (DeviceId(host * 100 + disk), device.clone()))
}

fn hosts(count: u32, disks: u32) -> Devices {
    (0..count).flat_map(|number| host(number, disks, DISK, (1, 1))).collect()
}

fn profile(text: &str) -> Profile {
    text.parse().expect("a profile")
}

fn cluster(devices: Devices, profile: Profile, domain: FailureDomain, pg_count: u32) -> Topology {
    let pgs = first_table(profile, domain, &devices, pg_count).expect("a table");
    let (pool, devices) = (Some(Pool { profile, pg_count, domain }), devices.into_iter().collect());
    Topology { pool, pgs, devices, ..Topology::default() }
}

fn set_duty(topology: &mut Topology, host: u64, duty: Duty) {
    topology.devices.iter_mut().filter(|(_, of)| of.host.0 == host).for_each(|(_, of)| of.duty = duty);
}

/// Starts what the leader would start, as the metadata records it. Returns the number of slots that change.
fn start(topology: &mut Topology, conditions: &Conditions) -> usize {
    let changes = changes_to_start(topology, plan(topology, conditions).changes);
    let (changes, mut slots) = (Vec::from_iter(changes.into_iter().map(|(_, change)| change)), 0);
    for change in changes {
        let pg = &mut topology.pgs[change.pg.0 as usize].1;
        slots += pg.devices.iter().zip(&change.devices).filter(|(old, new)| old != new).count();
        pg.epoch = Epoch(pg.epoch.0 + 1);
        let previous =
            Previous { since: pg.epoch, devices: std::mem::replace(&mut pg.devices, change.devices) };
        pg.older.extend(pg.previous.replace(previous));
    }
    slots
}

fn settle(topology: &mut Topology) {
    topology.pgs.iter_mut().for_each(|(_, pg)| (pg.previous, pg.older) = (None, Vec::new()));
}

/// The most shards of one group in each domain.
fn most_shards(devices: &Devices, table: &[(PgId, Pg)], level: FailureDomain) -> BTreeMap<String, usize> {
    let mut most = BTreeMap::new();
    for (_, pg) in table {
        let names: Vec<String> = pg.devices.iter().map(|id| level.of(&devices[id].place, *id)).collect();
        for name in &names {
            let known = most.entry(name.clone()).or_default();
            *known = names.iter().filter(|other| *other == name).count().max(*known);
        }
    }
    most
}

fn most_on_a_host(topology: &Topology) -> usize {
    most_shards(&topology.devices_of(None), &topology.pgs, Node).into_values().max().expect("a host")
}

/// No domain holds more than its share of a group, rounded up, and each device is within a slot of its share.
fn check_at_rest(profile: Profile, domain: FailureDomain, devices: &Devices, table: &[(PgId, Pg)]) {
    assert_eq!(lint(profile, domain, devices, table), Vec::<String>::new());
    let (shares, load) = (slots(profile, domain, devices, table.len()), load(table));
    let by_weight = crate::shares::shares(profile, domain, devices);
    for (id, share) in &shares {
        let load = load.get(id).copied().unwrap_or(0);
        assert!((load as f64 - share).abs() <= 1.0 + 1e-4, "device {id} has {load} slots for {share}");
        assert!(*share <= by_weight[id] * table.len() as f64 * 1.1f64.powi(3) + 1e-4, "device {id}");
    }
    for level in [Zone, Rack, Node] {
        let mut sums: BTreeMap<String, f64> = BTreeMap::new();
        for (id, share) in &shares {
            *sums.entry(level.of(&devices[id].place, *id)).or_default() += share / table.len() as f64;
        }
        for (name, most) in most_shards(devices, table, level) {
            assert!((most as f64) < sums[&name] + 1.0 - 1e-9, "{name} has {most} shards for {}", sums[&name]);
        }
    }
}

/// A host's disks and their size. Most hosts of a cluster are alike.
fn hardware() -> impl Strategy<Value = Vec<(u32, u64)>> {
    let count = prop_oneof![6 => 4usize..20, 2 => 20usize..80, 1 => 80usize..=300];
    let kind = || (1u32..=24, prop_oneof![Just(DISK), 4_000u64..24_000]);
    (count, kind(), 0u32..4).prop_flat_map(move |(count, usual, odd)| {
        proptest::collection::vec(prop_oneof![4 => Just(usual), odd => kind()], count)
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, rng_seed: RngSeed::Fixed(14), ..ProptestConfig::default() })]
    #[test]
    fn no_domain_holds_more_than_its_share_through_additions_and_losses(
        hardware in hardware(),
        tree in (1u32..4, 1u32..5),
        profile in prop::sample::select(vec!["2+2", "4+2", "8+4", "4+6", "9+7", "12+4"]).prop_map(profile),
        domain in prop::sample::select(vec![FailureDomain::Device, Node, Node, Rack, Zone]),
        events in proptest::collection::vec((0u8..5, any::<prop::sample::Index>(), 1u32..=24), 1..4),
    ) {
        let all = hardware.iter().zip(0..).flat_map(|((disks, weight), number)| host(number, *disks, *weight, tree));
        let mut devices: Devices = all.collect();
        let table = first_table(profile, domain, &devices, default_groups(profile, devices.len()).min(256));
        prop_assume!(table.is_ok());
        let mut table = table.expect("a table");
        check_at_rest(profile, domain, &devices, &table);
        for ((event, which, disks), new_host) in events.into_iter().zip(hardware.len() as u32..) {
            let (id, picked) = devices.iter().nth(which.index(devices.len())).expect("a device");
            let (id, picked) = (*id, picked.clone());
            let of_host = devices.values_mut().filter(|device| device.host == picked.host);
            match event {
                0 => of_host.for_each(|device| device.duty = Duty::Out),
                1 => of_host.for_each(|device| device.duty = Duty::Draining),
                2 => devices.extend([(id, Device { duty: Duty::Out, ..picked })]),
                3 => devices.extend([(DeviceId(id.0 / 100 * 100 + 50 + disks), Device { duty: Duty::Serving, ..picked })]),
                _ => devices.extend(host(new_host, disks, picked.weight, tree)),
            }
            if first_table(profile, domain, &devices, 1).is_err() {
                prop_assert!(!change(profile, domain, &devices, &table).stuck.is_empty());
                break;
            }
            // A group that is being rebuilt makes its other moves afterwards.
            for _ in 0..if matches!(event, 0 | 2) { 2 } else { 1 } {
                let plan = change(profile, domain, &devices, &table);
                apply(&mut table, &plan);
            }
            check_at_rest(profile, domain, &devices, &table);
            prop_assert_eq!(change(profile, domain, &devices, &table), Plan::default());
        }
    }
}

#[test]
fn the_largest_cluster_has_one_shard_on_each_host() {
    let (mut devices, profile) = (hosts(300, 24), profile("12+4"));
    let mut table = first_table(profile, Node, &devices, 512).expect("a table");
    devices.values_mut().take(24).for_each(|device| device.duty = Duty::Out);
    devices.extend(host(300, 12, 20_000, (1, 1)));
    let plan = change(profile, Node, &devices, &table);
    apply(&mut table, &plan);
    check_at_rest(profile, Node, &devices, &table);
    assert_eq!(most_shards(&devices, &table, Node).into_values().max(), Some(1));
}

#[test]
fn a_dead_or_smaller_disk_does_not_put_two_shards_on_one_of_twelve_hosts() {
    let mut devices = hosts(12, 12);
    devices.values_mut().take(12).for_each(|device| device.weight -= 30);
    let mut topology = cluster(devices, profile("8+4"), Node, 256);
    topology.devices[20].1.duty = Duty::Out;
    start(&mut topology, &Conditions::default());
    assert_eq!(most_on_a_host(&topology), 1);
    // The smallest host then limits the capacity.
    let pool = topology.pools().next().expect("a pool");
    assert_eq!(usable(&pool, |id| if id == topology.devices[20].0 { 0 } else { 100 }), 11 * 100 * 8);
}

#[test]
fn adding_a_disk_or_a_host_moves_little_more_than_its_share() {
    for (count, disks) in [(8, 1), (8, 12), (11, 12), (12, 12), (20, 1), (20, 12)] {
        let (mut devices, profile) = (hosts(count, 12), profile("8+4"));
        let mut table = first_table(profile, Node, &devices, 512).expect("a table");
        let added: Devices =
            host(if disks == 1 { 0 } else { count }, 12 + disks, DISK, (1, 1)).skip(12).collect();
        devices.extend(added.clone());
        let share: f64 = slots(profile, Node, &devices, 512)
            .iter()
            .filter(|(id, _)| added.contains_key(id))
            .map(|(_, n)| n)
            .sum();
        let plan = change(profile, Node, &devices, &table);
        let moved = apply(&mut table, &plan);
        assert!(
            moved as f64 <= share * 1.5,
            "{count} hosts and {disks} disks: {moved} slots moved for {share}"
        );
    }
}

/// A balanced table as releases before the even spread made it: with any hosts, and at most m shards on one.
fn uneven_cluster(count: u32) -> Topology {
    let (profile, devices) = (profile("8+4"), hosts(count, 12));
    let mut topology = cluster(devices.clone(), profile, Node, default_groups(profile, devices.len()));
    for (pg, record) in &mut topology.pgs {
        let mut ranked = Vec::from_iter(devices.keys().copied());
        ranked.sort_by_cached_key(|id| crate::score(*pg, *id, 1).to_bits());
        record.devices.clear();
        while record.devices.len() < 12
            && let Some(id) = ranked.pop()
        {
            let on_host = record.devices.iter().filter(|other| other.0 / 100 == id.0 / 100).count();
            record.devices.extend((on_host < 4).then_some(id));
        }
    }
    let plan = plan(&topology, &Conditions { has_old_hosts: true, ..Conditions::default() });
    apply(&mut topology.pgs, &plan);
    topology
}

#[test]
fn an_uneven_table_is_spread_by_paced_moves_once_all_hosts_are_upgraded() {
    let mut rows = String::new();
    for (count, most) in [(4, 3), (8, 2), (12, 1), (20, 1), (50, 1)] {
        let mut topology = uneven_cluster(count);
        assert_eq!(most_on_a_host(&topology), 4);
        assert_eq!(start(&mut topology, &Conditions { has_old_hosts: true, ..Conditions::default() }), 0);
        let mut moved = 0;
        while let slots @ 1.. = start(&mut topology, &Conditions::default()) {
            moved += slots;
            settle(&mut topology);
        }
        check_at_rest(profile("8+4"), Node, &topology.devices_of(None), &topology.pgs);
        assert_eq!(most_on_a_host(&topology), most);
        rows += &format!("| {count} | {:.0} % |\n", moved as f64 * 100.0 / (topology.pgs.len() * 12) as f64);
    }
    assert!(
        include_str!("../../../docs/reference/upgrade-notes.md").contains(&rows),
        "the notes lack:\n{rows}"
    );
}

#[test]
fn a_host_that_returns_takes_its_slots_back() {
    for (count, disks, text) in
        [(7, 2, "4+2"), (8, 12, "8+4"), (12, 12, "8+4"), (13, 12, "8+4"), (50, 12, "12+4")]
    {
        for duty in [Duty::Out, Duty::Draining] {
            let (devices, profile) = (hosts(count, disks), profile(text));
            let mut topology =
                cluster(devices, profile, Node, default_groups(profile, (count * disks) as usize).min(1024));
            let (before, all) = (topology.pgs.clone(), Conditions::default());
            set_duty(&mut topology, 3, duty);
            let left = start(&mut topology, &all);
            set_duty(&mut topology, 3, Duty::Serving);
            start(&mut topology, &all);
            let pairs = before
                .iter()
                .zip(&topology.pgs)
                .flat_map(|((_, old), (_, new))| old.devices.iter().zip(&new.devices));
            let moved = pairs.filter(|(old, new)| old != new).count();
            let held = before.len() * profile.total() / count as usize;
            assert!(left > 0 && moved <= held / 20, "{count} hosts, {duty:?}: {moved} of {held} slots move");
        }
    }
}

#[test]
fn a_slot_does_not_return_to_a_replaced_disk() {
    let mut topology = cluster(hosts(8, 1), profile("4+2"), Node, 32);
    set_duty(&mut topology, 3, Duty::Out);
    start(&mut topology, &Conditions::default());
    topology.pgs.iter_mut().filter(|(_, pg)| pg.uses(DeviceId(300))).for_each(|(_, pg)| pg.epoch.0 += 1);
    set_duty(&mut topology, 3, Duty::Serving);
    let changes = plan(&topology, &Conditions::default()).changes;
    assert!(changes.iter().all(|change| topology.pgs[change.pg.0 as usize].1.previous.is_none()));
}

/// Each device is filled to this percentage.
fn spaces(topology: &Topology, percent: u64) -> Spaces {
    let space =
        Space { total: 100_000, free: (100 - percent) * 1000, stored: percent * 1000, ..Space::default() };
    topology.devices.iter().map(|(id, _)| (*id, space)).collect()
}

#[test]
fn a_lost_host_fits_only_while_the_others_keep_room_for_clients() {
    let lacks = |count, text, percent| {
        let topology = cluster(hosts(count, 4), profile(text), Node, 64);
        let lost: BTreeSet<DeviceId> = (0..4).map(DeviceId).collect();
        // A new leader has no figures of a silent host.
        let mut known = spaces(&topology, percent);
        known.retain(|id, _| !lost.contains(id));
        missing_room(&topology, &known, &lost) > 0
    };
    assert_eq!([70, 72].map(|percent| lacks(4, "4+2", percent)), [false, true]);
    assert_eq!([82, 84].map(|percent| lacks(8, "8+4", percent)), [false, true]);
    assert!(!lacks(3, "4+2", 99), "no device may take these shards");
}

#[test]
fn only_a_rebuild_goes_to_devices_without_room() {
    let mut topology = cluster(hosts(5, 1), profile("2+1"), Node, 40);
    let conditions = Conditions::of(&topology, &spaces(&topology, 94), 1);
    set_duty(&mut topology, 0, Duty::Draining);
    let drain = plan(&topology, &conditions);
    assert!(drain.changes.is_empty() && drain.stuck[0].contains("no device has room"), "{drain:?}");
    set_duty(&mut topology, 0, Duty::Out);
    assert_eq!(plan(&topology, &conditions).changes.len(), 24);
}

#[test]
fn a_move_to_a_full_or_absent_device_goes_elsewhere() {
    for (duty, is_full) in [(Duty::Out, true), (Duty::Draining, true), (Duty::Out, false)] {
        let mut topology = cluster(hosts(8, 1), profile("4+2"), Node, 32);
        set_duty(&mut topology, 0, duty);
        start(&mut topology, &Conditions::default());
        let arriving = |topology: &Topology| {
            let all = topology.pgs.iter().flat_map(|(_, pg)| pg.first_devices().iter().zip(&pg.devices));
            Vec::from_iter(all.filter(|(old, new)| old != new).map(|(_, new)| *new))
        };
        let (target, mut conditions) = (arriving(&topology)[0], Conditions::default());
        if is_full { &mut conditions.full } else { &mut conditions.absent }.insert(target);
        start(&mut topology, &conditions);
        assert!(!arriving(&topology).contains(&target));
    }
}

#[test]
fn a_device_that_returns_full_gets_no_slots_and_the_plan_comes_to_rest() {
    for fills_later in [false, true] {
        let (mut topology, mut conditions) =
            (cluster(hosts(8, 1), profile("4+2"), Node, 32), Conditions::default());
        set_duty(&mut topology, 3, Duty::Out);
        start(&mut topology, &conditions);
        set_duty(&mut topology, 3, Duty::Serving);
        if fills_later {
            assert!(start(&mut topology, &conditions) > 0);
        }
        conditions.full.insert(DeviceId(300));
        start(&mut topology, &conditions);
        assert_eq!(start(&mut topology, &conditions), 0);
        assert!(topology.pgs.iter().all(|(_, pg)| !pg.devices.contains(&DeviceId(300))));
    }
}

#[test]
fn targets_that_keep_filling_leave_generations_for_devices_that_fail() {
    let mut topology = cluster(hosts(12, 1), profile("4+2"), Node, 1);
    let host = u64::from(topology.pgs[0].1.devices[0].0 / 100);
    set_duty(&mut topology, host, Duty::Out);
    let mut conditions = Conditions::default();
    for _ in 0..20 {
        start(&mut topology, &conditions);
        conditions.full = [topology.pgs[0].1.devices[0]].into();
    }
    assert_eq!(topology.pgs[0].1.older.len(), 6);
}

#[test]
fn partitions_together_fill_the_disks_evenly() {
    // As in the largest clusters, a disk has three or four slots in each partition.
    let (devices, profile) = (hosts(20, 12), profile("8+4"));
    let tables =
        PartitionId::all().skip(1).take(16).map(|id| first_table_in(id, profile, Node, &devices, 68));
    let all: Vec<(PgId, Pg)> = tables.flat_map(|table| table.expect("a table")).collect();
    let fullest = load(&all).into_values().max().expect("a device") as f64 / (16.0 * 3.4);
    assert!(fullest < 1.05, "the fullest disk has {fullest} times the mean");
}

#[test]
fn two_sites_get_half_of_each_group() {
    for (disks, expected) in [(12, "6+8"), (3, "4+6"), (2, "2+4"), (1, "1+3")] {
        let devices: Devices =
            (0..4).flat_map(|number| host(number, disks, DISK - u64::from(number), (2, 1))).collect();
        let layout = Hardware::new(&devices).default_layout(None, Some(Zone)).expect("a layout");
        let table = first_table(layout.profile, Zone, &devices, 64).expect("a table");
        let halves = Vec::from_iter(most_shards(&devices, &table, Zone).into_values());
        assert_eq!((layout.profile, halves), (profile(expected), vec![layout.profile.data() + 1; 2]));
    }
}
