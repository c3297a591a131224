//! Tests of the estimate on real placement tables: for the default layout, and against simulated failures.

use super::Figures;
use crate::{Facts, tests::cluster, tolerance};
use holdfast_core::{
    ids::{DeviceId, HostId, Incarnation},
    topology::FailureDomain,
};
use holdfast_meta_raft_machine::records::{DeviceSpec, Pool};
use holdfast_meta_raft_planner::{
    durability::{YEAR_HOURS, nines, stripe::Hazard},
    first_table,
    layouts::Hardware,
};
use holdfast_proto::{DeviceBeat, DeviceHealth};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap},
};

const DISKS: u32 = 12;
const DISK_BYTES: u64 = 16_000_000_000_000;

/// Hosts with twelve full disks each and no pool yet. Five of them vote.
fn servers(hosts: u32) -> Facts {
    let mut facts = cluster(hosts, 1, "1+1", FailureDomain::Node);
    facts.heartbeats.voters.truncate(5);
    (facts.topology.devices, facts.heartbeats.devices) = Default::default();
    for device in 0..hosts * DISKS {
        let (host, record) = &facts.topology.hosts[(device / DISKS) as usize];
        let spec = DeviceSpec {
            incarnation: Incarnation([1; 16]),
            place: record.place.clone(),
            weight: DISK_BYTES >> 30,
        };
        facts.topology.devices.push((DeviceId(device), spec.on(*host)));
        let beat = DeviceBeat { device, total: DISK_BYTES, live: DISK_BYTES, ..DeviceBeat::default() };
        facts.heartbeats.devices.push(DeviceHealth { beat: Some(beat), ..DeviceHealth::default() });
    }
    facts
}

fn create_pool(facts: &mut Facts, pool: Pool) {
    let table = first_table(pool.profile, pool.domain, &facts.topology.devices_of(None), pool.pg_count);
    (facts.topology.pgs, facts.topology.pool) = (table.unwrap(), Some(pool));
}

#[test]
fn the_default_layout_reaches_eleven_nines_from_six_hosts_on() {
    let (manual, mut rows) = (include_str!("../../../../docs/operations/pools.md"), String::new());
    for hosts in (3..=18).chain([24, 50, 100, 300]) {
        let mut facts = servers(hosts);
        let layout = Hardware::new(&facts.topology.devices_of(None)).default_layout(None, None).unwrap();
        create_pool(&mut facts, Pool { profile: layout.profile, pg_count: 128, domain: layout.domain });
        let report = Figures::of(&facts, &[]).unwrap().report();
        assert_eq!(report.nines >= 11.0, hosts >= 6, "{hosts} hosts: {report:?}");
        // `pool create` promises what `durability` and `pool list` find afterwards, without counting on parallel rebuilds.
        let alone = Figures::of(&facts, &[]).unwrap().supposing("rate=50").unwrap().report();
        assert!((alone.object_nines - layout.nines).abs() < 0.01, "{layout:?}: {alone:?}");
        assert!(report.object_nines >= alone.object_nines, "{layout:?}: {report:?}");
        let down = tolerance::of_pool(&facts.topology, &facts.topology.pools().next().unwrap());
        assert_eq!(down, layout.hosts_may_be_down, "{hosts} hosts");
        if [3, 4, 6, 8, 10, 12, 16, 50].contains(&hosts) {
            let (profile, space, nines) =
                (layout.profile, layout.space(), (layout.nines * 10.0).floor() / 10.0);
            rows += &format!("| {hosts} | {profile} | {space:.2} | {down} | {nines:.1} |\n");
        }
    }
    assert!(manual.contains(&rows), "the manual lacks:\n{rows}");
}

/// Splitmix64, as waiting times.
struct Waits(u64);

impl Waits {
    /// The seconds until an event that takes `hours` on average.
    fn next(&mut self, hours: f64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let z = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        let uniform = ((z ^ (z >> 31)) >> 11) as f64 / (1u64 << 53) as f64;
        (-(1.0 - uniform).ln() * hours * 3600.0) as u64
    }
}

/// Lets hosts and disks fail at random, each for the fixed time of its rebuild. Returns how often a year each group
/// comes to lack more than m shards.
fn simulate(facts: &Facts, host: Hazard, disk: Hazard, years: u64) -> Vec<f64> {
    let (topology, mut waits) = (&facts.topology, Waits(7));
    let parity = topology.pool.as_ref().unwrap().profile.parity();
    let mut parts: Vec<(Hazard, Vec<DeviceId>)> =
        topology.devices.iter().map(|(id, _)| (disk, vec![*id])).collect();
    let of_host =
        |id: HostId| topology.devices.iter().filter(move |(_, of)| of.host == id).map(|(id, _)| *id);
    parts.extend(topology.hosts.iter().map(|(id, _)| (host, of_host(*id).collect())));
    let mut groups_of: BTreeMap<DeviceId, Vec<usize>> = BTreeMap::new();
    for (at, (_, pg)) in topology.pgs.iter().enumerate() {
        pg.devices.iter().for_each(|id| groups_of.entry(*id).or_default().push(at));
    }
    let first = parts
        .iter()
        .enumerate()
        .map(|(at, (hazard, _))| Reverse((waits.next(YEAR_HOURS / hazard.rate), at, true)));
    let mut events: BinaryHeap<_> = first.collect();
    let (mut faults, mut missing) = (vec![0; topology.devices.len()], vec![0; topology.pgs.len()]);
    let mut losses = vec![0.0; topology.pgs.len()];
    while let Some(Reverse((now, part, fails))) = events.pop().filter(|next| next.0.0 < years * 365 * 86_400)
    {
        let (hazard, devices) = &parts[part];
        for id in devices {
            let count = &mut faults[id.0 as usize];
            *count += if fails { 1 } else { -1 };
            for group in groups_of.get(id).into_iter().flatten().filter(|_| *count == i32::from(fails)) {
                missing[*group] = if fails { missing[*group] + 1 } else { missing[*group] - 1 };
                losses[*group] += f64::from(fails && missing[*group] == parity + 1) / years as f64;
            }
        }
        let wait = if fails { (hazard.hours * 3600.0) as u64 } else { waits.next(YEAR_HOURS / hazard.rate) };
        events.push(Reverse((now + wait, part, !fails)));
    }
    losses
}

#[test]
fn simulated_failures_agree_with_the_estimate_within_half_a_nine() {
    // An uneven table has up to four shards on a host, as releases before the even spread allowed.
    for (hosts, is_even, rates) in [
        (8, true, "afr=1.5,host_afr=0.12"),
        (12, true, "afr=2.5,host_afr=0.2"),
        (8, false, "afr=0.5,host_afr=0.04"),
        (12, false, "afr=0.5,host_afr=0.04"),
    ] {
        let mut facts = servers(hosts);
        let pool = Pool { profile: "8+4".parse().unwrap(), pg_count: 32, domain: FailureDomain::Node };
        create_pool(&mut facts, pool);
        let mut waits = Waits(3);
        for (_, pg) in facts.topology.pgs.iter_mut().filter(|_| !is_even) {
            pg.devices.clear();
            while pg.devices.len() < 12 {
                let id = DeviceId((waits.next(1000.0) % u64::from(hosts * DISKS)) as u32);
                let on_host = pg.devices.iter().filter(|other| other.0 / DISKS == id.0 / DISKS).count();
                pg.devices.extend((on_host < 4 && !pg.devices.contains(&id)).then_some(id));
            }
        }
        let figures = Figures::of(&facts, &[]).unwrap().supposing(&format!("{rates},latent=0")).unwrap();
        let (report, hazards) = (figures.report(), figures.hazards(&figures.first));
        assert_eq!(report.most_shards_on_a_host, if is_even { 12usize.div_ceil(hosts as usize) } else { 4 });
        let worst = simulate(&facts, hazards.host, hazards.disk, 10_000).into_iter().fold(0.0, f64::max);
        println!(
            "{hosts} hosts, even: {is_even}: estimated {:.2}, simulated {:.2}",
            report.object_nines,
            nines(worst)
        );
        assert!(worst * 10_000.0 >= 50.0, "too few losses to compare");
        assert!(
            (nines(worst) - report.object_nines).abs() < 0.5,
            "{} nines simulated: {report:?}",
            nines(worst)
        );
    }
}
