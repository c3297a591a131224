//! Tests of the health model on made-up clusters.

use super::{
    Code, Facts, Level, Liveness, assess,
    capacity::Capacity,
    impact::{Impact, Loss},
    limits::{check_new_device, check_new_host},
    tolerance,
};
use holdfast_core::{
    ids::{DeviceId, HostId, Incarnation},
    limits::{DEVICES_MAX, HOSTS_MAX},
    roles::Role,
    topology::{FailureDomain, Place},
};
use holdfast_meta_raft_machine::records::{DeviceSpec, Duty, Host, Job, Pool};
use holdfast_meta_raft_planner::first_table;
use holdfast_proto::{CertificateLife, DeviceBeat, DeviceHealth, HostFacts, HostHealth};

const DAY_S: u64 = 24 * 60 * 60;

/// Hosts h1, h2, ... with all roles. Host N has the devices N0, N1, ... of 1000 bytes each.
pub(crate) fn cluster(hosts: u32, disks: u32, profile: &str, domain: FailureDomain) -> Facts {
    let mut facts = Facts { now_ms: 1000 * DAY_S * 1000, ..Facts::default() };
    for n in 1..=hosts {
        let (id, name) = (HostId(n.into()), format!("h{n}"));
        let place: Place = format!("z/r/{name}").parse().unwrap();
        for device in n * 10..n * 10 + disks {
            let spec = DeviceSpec { incarnation: Incarnation([1; 16]), place: place.clone(), weight: 1 };
            facts.topology.devices.push((DeviceId(device), spec.on(id)));
            let disks = vec![device.into()];
            let beat = DeviceBeat { device, disks, total: 1000, free: 1000, ..DeviceBeat::default() };
            facts.heartbeats.devices.push(DeviceHealth { beat: Some(beat), ..DeviceHealth::default() });
        }
        let roles = [Role::Meta, Role::Storage, Role::Gateway].into_iter().collect();
        facts.topology.hosts.push((id, Host { name, roles, address: String::new(), place, revoked: false }));
        let own = Some(HostFacts::default());
        facts.heartbeats.hosts.push(HostHealth {
            host: id.0,
            silent_ms: Some(0),
            facts: own,
            ..HostHealth::default()
        });
        facts.heartbeats.voters.push(id.0);
    }
    let profile = profile.parse().unwrap();
    facts.topology.pgs = first_table(profile, domain, &facts.topology.devices_of(None), 32).unwrap();
    facts.topology.pool = Some(Pool { profile, pg_count: 32, domain });
    facts
}

fn codes(facts: &Facts) -> Vec<Code> {
    assess(facts).reasons.iter().map(|reason| reason.code).collect()
}

fn lose(facts: &Facts, names: &[&str]) -> Impact {
    let (mut facts, mut loss) = (facts.clone(), Loss::default());
    names.iter().for_each(|name| loss.add_named(&facts.topology, name).unwrap());
    loss.apply(&mut facts);
    Impact::of(&facts, &loss)
}

#[test]
fn a_host_cannot_stop_if_writes_would_need_a_slow_disk() {
    let mut facts = cluster(3, 2, "3+3", FailureDomain::Node);
    let hosts = Vec::from_iter(facts.topology.hosts.iter().map(|(id, _)| *id));
    let stop = |facts: &Facts, host| {
        let (mut facts, mut loss) = (facts.clone(), Loss::default());
        loss.add_host(&facts.topology, host);
        loss.add_slow_devices(&facts);
        loss.apply(&mut facts);
        Impact::of(&facts, &loss)
    };
    assert!(hosts.iter().all(|host| stop(&facts, *host).ok));
    facts.heartbeats.devices[0].beat.as_mut().unwrap().slow = true;
    assert_eq!(Vec::from_iter(hosts.iter().map(|host| stop(&facts, *host).ok)), [true, false, false]);
    let last_reason = stop(&facts, hosts[1]).reasons.pop().unwrap();
    assert_eq!((last_reason.code, last_reason.device), (Code::DeviceSlow, Some(10)));
}

#[test]
fn the_layout_is_a_problem_only_if_a_safer_one_fits() {
    assert_eq!(codes(&cluster(1, 6, "4+2", FailureDomain::Device)), []);
    let tight = cluster(3, 2, "4+2", FailureDomain::Node);
    assert_eq!((codes(&tight), assess(&tight).level), (vec![Code::LayoutBlocksWrites], Level::Ok));
    let mut grown = cluster(3, 6, "4+2", FailureDomain::Device);
    grown.topology.pgs[0].1.devices = (10..16).map(DeviceId).collect();
    let health = assess(&grown);
    assert!(health.find(Code::LayoutUnsafe).unwrap().action.contains("holdfast pool set --domain node"));
    assert_eq!(health.problems().len(), 1);
}

#[test]
fn a_host_that_moves_into_the_rack_of_another_ends_the_promise_for_racks() {
    let mut facts = cluster(3, 2, "3+3", FailureDomain::Node);
    facts.topology.pool.as_mut().unwrap().domain = FailureDomain::Rack;
    for (racks, is_unsafe) in [(["a", "b", "c"], false), (["a", "b", "b"], true)] {
        for (_, device) in &mut facts.topology.devices {
            racks[device.host.0 as usize - 1].clone_into(&mut device.place.rack);
        }
        let action = assess(&facts).find(Code::LayoutUnsafe).map(|reason| reason.action.clone());
        assert_eq!(action.is_some_and(|action| action.contains("add a rack")), is_unsafe);
    }
}

#[test]
fn only_hosts_that_run_a_gateway_count_as_one() {
    let mut facts = cluster(3, 2, "3+3", FailureDomain::Node);
    for host in &mut facts.heartbeats.hosts[1..] {
        host.facts = Some(HostFacts { without_gateway: true, ..HostFacts::default() });
    }
    assert_eq!(["h1", "h2"].map(|host| lose(&facts, &[host]).ok), [false, true]);
    assert_eq!(tolerance::of_cluster(&facts, &Liveness::new(&facts.topology, &facts.heartbeats)), 0);
}

#[test]
fn a_loss_is_judged_by_quorum_reads_and_writes() {
    let verdict = |impact: Impact| (impact.quorum, impact.reads, impact.writes);
    let tight = cluster(3, 2, "4+2", FailureDomain::Node);
    assert_eq!(verdict(lose(&tight, &["10"])), (true, true, true));
    assert_eq!(verdict(lose(&tight, &["h1"])), (true, true, false));
    assert_eq!(verdict(lose(&tight, &["h1", "20"])), (true, false, false));
    assert_eq!(verdict(lose(&tight, &["z/r"])), (false, false, false));
    assert!(lose(&cluster(3, 2, "3+3", FailureDomain::Node), &["h2"]).ok);
    assert!(Loss::default().add_named(&tight.topology, "h9").is_err());
}

#[test]
fn a_device_that_cannot_report_its_size_is_not_called_full() {
    let mut facts = cluster(3, 2, "4+2", FailureDomain::Node);
    for (total, expected, wrong) in
        [(1000, Code::DeviceFull, Code::DeviceDown), (0, Code::DeviceDown, Code::DeviceFull)]
    {
        let beat = facts.heartbeats.devices[0].beat.as_mut().unwrap();
        (beat.nearly_full, beat.total, beat.free) = (true, total, 0);
        let codes = codes(&facts);
        assert!(codes.contains(&expected) && !codes.contains(&wrong), "{codes:?}");
        let device = facts.topology.devices[0].0;
        assert_eq!(facts.liveness().is_full(device), expected == Code::DeviceFull);
    }
}

#[test]
fn upgrades_pauses_and_expiring_certificates_warn_but_stay_healthy() {
    let mut facts = cluster(3, 2, "3+3", FailureDomain::Node);
    let certificate =
        |from, to| CertificateLife { kind: "s3".into(), not_before: from * DAY_S, not_after: to * DAY_S };
    let with = |certificates| Some(HostFacts { certificates, ..HostFacts::default() });
    facts.heartbeats.hosts[0].facts = with(vec![certificate(920, 1010), certificate(998, 1004)]);
    facts.heartbeats.hosts[1].facts = None;
    facts.settings.set_paused(Job::Scrub, true);
    assert_eq!(codes(&facts), [Code::JobPaused, Code::CertificateExpiring, Code::MixedVersions]);
    assert_eq!((assess(&facts).level, assess(&facts).problems().len()), (Level::Warning, 0));
    facts.heartbeats.hosts[0].facts = with(vec![certificate(900, 990)]);
    facts.heartbeats.hosts[..2].iter_mut().for_each(|host| host.meta_room = 1);
    assert_eq!(codes(&facts)[..2], [Code::MetadataFull, Code::CertificateExpired]);
}

#[test]
fn capacity_counts_a_file_system_once_and_respects_the_failure_domain() {
    let sizes = |facts: &Facts| {
        let capacity = Capacity::of(facts);
        (capacity.raw_total, capacity.pools[0].usable_total)
    };
    let mut facts = cluster(3, 3, "4+2", FailureDomain::Node);
    assert_eq!(sizes(&facts), (9000, 6000));
    facts.topology.devices[0].1.duty = Duty::Removed;
    assert_eq!(sizes(&facts), (8000, 4000));
    let mut shared = cluster(1, 5, "4+1", FailureDomain::Device);
    shared
        .heartbeats
        .devices
        .iter_mut()
        .flat_map(|device| &mut device.beat)
        .for_each(|beat| beat.file_system = 7);
    assert_eq!(sizes(&shared), (1000, 800));
    let datasets = shared.heartbeats.devices.iter_mut().flat_map(|device| &mut device.beat);
    for (beat, live) in datasets.zip([0, 50, 100, 150, 200]) {
        (beat.is_dataset, beat.live, beat.free, beat.total) = (true, live, 500, 500 + live);
    }
    assert_eq!(sizes(&shared), (1000, 800));
}

#[test]
fn sync_connections_and_metadata_are_reported_before_their_limits() {
    const GB: u64 = 1_000_000_000;
    let with = |sync_connections, free_gb: u64, metadata_gb: u64| {
        let mut facts = cluster(3, 2, "3+3", FailureDomain::Node);
        facts.heartbeats.hosts[0].facts = Some(HostFacts {
            sync_connections,
            sync_connections_max: 100,
            meta_disk_total: 4000 * GB,
            meta_disk_free: free_gb * GB,
            meta_bytes: metadata_gb * GB,
            ..HostFacts::default()
        });
        facts
    };
    assert_eq!(codes(&with(79, 410, 1599)), []);
    assert_eq!(codes(&with(0, 10, 1)), [], "small metadata needs little room");
    let mut near = with(80, 400, 1600);
    assert_eq!(
        codes(&near),
        [Code::MetadataDiskNearlyFull, Code::SyncConnectionsNearLimit, Code::MetadataNearLimit]
    );
    assert_eq!((assess(&near).level, assess(&near).problems().len()), (Level::Warning, 0));
    assert_eq!(assess(&with(0, 410, 1600)).level, Level::Ok);
    near.heartbeats.hosts[0].meta_room = 1;
    assert_eq!(codes(&near)[..2], [Code::MetadataDiskFull, Code::SyncConnectionsNearLimit]);
}

#[test]
fn a_cluster_is_not_healthy_until_a_drain_has_ended() {
    let mut facts = cluster(1, 5, "2+1", FailureDomain::Device);
    facts.topology.devices[4].1.duty = Duty::Draining;
    assert_eq!(codes(&facts), [Code::GroupsMoving]);
    facts.topology.pgs = cluster(1, 4, "2+1", FailureDomain::Device).topology.pgs;
    assert_eq!(codes(&facts), []);
}

#[test]
fn a_full_spool_is_a_warning() {
    let mut facts = cluster(3, 2, "3+3", FailureDomain::Node);
    facts.heartbeats.hosts[0].facts = Some(HostFacts { spool_full: true, ..HostFacts::default() });
    assert_eq!((codes(&facts), assess(&facts).level), (vec![Code::SpoolFull], Level::Warning));
}

#[test]
fn hosts_and_devices_are_reported_before_their_limits_and_refused_at_them() {
    let judge = |hosts: usize, devices: usize| {
        let mut facts = cluster(3, 2, "3+3", FailureDomain::Node);
        let topology = &mut facts.topology;
        let (host, device) = (topology.hosts[0].1.clone(), topology.devices[0].1.clone());
        topology.hosts.extend((3..hosts).map(|n| (HostId(100 + n as u64), host.clone())));
        topology.devices.extend((6..devices).map(|n| (DeviceId(100 + n as u32), device.clone())));
        let reasons = super::limits::check(&facts, &facts.liveness());
        assert!(reasons.iter().all(|reason| reason.advisory));
        let codes: Vec<Code> = reasons.iter().map(|reason| reason.code).collect();
        (codes, check_new_host(&facts.topology).is_ok(), check_new_device(&facts.topology).is_ok())
    };
    assert_eq!(judge(50, 600), (vec![], true, true));
    let both = vec![Code::HostsNearLimit, Code::DevicesNearLimit];
    assert_eq!(judge(HOSTS_MAX / 5 * 4, DEVICES_MAX - 1), (both.clone(), true, true));
    assert_eq!(judge(HOSTS_MAX, DEVICES_MAX), (both, false, false));
}

#[test]
fn a_lost_metadata_archive_is_a_warning_until_it_is_written_again() {
    let mut facts = Facts { lost_archive_pieces: 1, ..cluster(1, 6, "4+2", FailureDomain::Device) };
    for (archived_until_ms, warns) in [(0, true), (facts.now_ms, false)] {
        facts.heartbeats.archived_until_ms = archived_until_ms;
        assert_eq!(assess(&facts).find(Code::ArchiveBehind).is_some(), warns);
    }
}

#[test]
fn the_reference_lists_the_codes() {
    let mut table = "| Code | Level | Meaning | `healthy` |\n|---|---|---|---|\n".to_owned();
    for code in Code::ALL {
        let severity = format!("{:?}", code.severity()).to_lowercase();
        table +=
            &format!("| `{}` | {severity} | {} | {} |\n", code.name(), code.meaning(), code.stays_healthy());
    }
    xtask::check_table("reference/health.md", &table);
}

#[test]
fn a_stopped_single_host_gets_no_advice_for_a_cluster() {
    let action = |members| {
        let (addresses, answers) = (vec![String::new(); members], vec![Err("refused".to_owned()); members]);
        super::quorum::explain(&addresses, &answers).unwrap().0.reason.action
    };
    assert!(action(1).starts_with("start the server") && action(3).starts_with("start the members"));
}

#[test]
fn a_code_of_a_later_release_is_accepted() {
    use serde::de::{Deserialize, value};
    let parse = |name| Code::deserialize(value::StrDeserializer::<value::Error>::new(name)).unwrap();
    assert_eq!(["no_pool", "later"].map(parse), [Code::NoPool, Code::UNKNOWN]);
}

#[test]
fn a_voter_cannot_stop_if_the_others_cannot_reach_each_other() {
    let mut facts = cluster(3, 2, "3+3", FailureDomain::Node);
    facts.heartbeats.hosts[1].facts = Some(HostFacts { unreachable: vec![3], ..HostFacts::default() });
    assert_eq!(["h1", "h2", "h3"].map(|name| lose(&facts, &[name]).quorum), [false, true, true]);
    assert!(lose(&facts, &["h1"]).reasons[0].message.contains("cannot reach each other: h2, h3"));
}

#[test]
fn two_voters_are_a_warning() {
    let has_warning =
        |hosts| codes(&cluster(hosts, 4, "2+2", FailureDomain::Device)).contains(&Code::TwoVoters);
    assert_eq!([1, 2, 3].map(has_warning), [false, true, false]);
}
