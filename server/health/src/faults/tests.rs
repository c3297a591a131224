//! Each fault gives one message, and none hides another.

use crate::{Code, Facts, Level, assess, tests::cluster};
use holdfast_core::{
    roles::Role,
    topology::FailureDomain::{Device, Node},
};
use holdfast_meta_raft_machine::records::{Duty, Job, Maintenance};
use holdfast_proto::{DeviceBeat, DevicePath};

fn with_paths(mut facts: Facts) -> Facts {
    for (id, device) in &facts.topology.devices {
        let own = facts.heartbeats.hosts[device.host.0 as usize - 1].facts.get_or_insert_default();
        own.paths.push(DevicePath { device: id.0, path: format!("/mnt/d{id}"), ..DevicePath::default() });
    }
    facts
}

fn one_host() -> Facts {
    with_paths(cluster(1, 6, "4+2", Device))
}

fn three_hosts() -> Facts {
    with_paths(cluster(3, 2, "3+3", Node))
}

fn beat(facts: &mut Facts, at: usize) -> &mut DeviceBeat {
    facts.heartbeats.devices[at].beat.as_mut().unwrap()
}

fn lose_disks(facts: &mut Facts, disks: std::ops::Range<usize>) {
    facts.heartbeats.devices[disks].iter_mut().for_each(|device| device.silent_ms = 60_000);
    (facts.packs.degraded, facts.packs.worst_spare) = (40, Some(1));
}

fn lose_host(facts: &mut Facts, at: usize) {
    facts.heartbeats.hosts[at].silent_ms = Some(60_000);
    lose_disks(facts, 2 * at..2 * at + 2);
}

fn fill(facts: &mut Facts, disks: std::ops::Range<usize>) {
    for at in disks {
        let beat = beat(facts, at);
        (beat.nearly_full, beat.free, beat.live) = (true, 0, 1000);
    }
}

type Change = fn(&mut Facts);

/// Checks the start of each message, that no reason is left out, and that no message needs the internal terms.
#[track_caller]
fn check(mut facts: Facts, change: Change, expected: &[&str]) {
    change(&mut facts);
    let health = assess(&facts);
    let texts = Vec::from_iter(health.faults.iter().map(super::Fault::text));
    assert_eq!(texts.len(), expected.len(), "{texts:#?}");
    for (text, start) in texts.iter().zip(expected) {
        assert!(text.starts_with(start), "{text}");
        assert!(!["packs", "shard", "placement", "nines"].iter().any(|term| text.contains(term)), "{text}");
    }
    for (at, reason) in health.reasons.iter().enumerate() {
        assert_eq!(
            health.faults.iter().any(|fault| fault.reasons.contains(&at)),
            !reason.advisory,
            "{reason:?}"
        );
    }
    assert_eq!(health.faults.first().map_or(Level::Ok, |fault| fault.level), health.level);
}

#[test]
fn a_fault_of_disks_gives_one_message() {
    let table: [(Change, &str); 10] = [
        (
            |facts| lose_disks(facts, 0..1),
            "Disk /mnt/d10 on host h1 has failed or is missing. All files can still be read, and uploads work. Until",
        ),
        (
            |facts| lose_disks(facts, 0..2),
            "2 disks on host h1 have failed or are missing: /mnt/d10, /mnt/d11. Uploads fail. All stored files can still be \
             read. One more failed disk could lose files.",
        ),
        (
            |facts| {
                lose_disks(facts, 0..1);
                (facts.topology.devices[0].1.duty, facts.stuck) = (Duty::Out, Some("too few devices".into()));
            },
            "Disk /mnt/d10 on host h1 has failed or is missing.",
        ),
        (
            |facts| {
                lose_disks(facts, 0..1);
                facts.heartbeats.hosts[0].facts.as_mut().unwrap().paths[0].hung = true;
            },
            "Disk /mnt/d10 on host h1 does not answer.",
        ),
        (
            |facts| {
                facts.heartbeats.devices[0].silent_ms = 1000;
                facts.heartbeats.hosts[0].facts.as_mut().unwrap().paths[0].error = "it is empty".into();
            },
            "Disk /mnt/d10 on host h1 has failed or is missing.",
        ),
        (
            |facts| (beat(facts, 0).slow, beat(facts, 0).read_errors, facts.packs.degraded) = (true, 3, 3),
            "Disk /mnt/d10 on host h1 is very slow, has read errors",
        ),
        (
            |facts| fill(facts, 0..1),
            "Disk /mnt/d10 on host h1 is full. All files can still be read, and uploads work.",
        ),
        (|facts| fill(facts, 0..6), "The storage is full. 6 disks on host h1 have no room left: /mnt/d10,"),
        (|facts| (0..6).for_each(|at| beat(facts, at).free = 50), "6 disks on host h1 are nearly full"),
        (|facts| facts.packs.degraded = 5, "Some stored data is waiting for its automatic repair."),
    ];
    for (change, expected) in table {
        check(one_host(), change, &[expected]);
    }
}

#[test]
fn a_fault_of_hosts_gives_one_message() {
    let table: [(Change, &str); 4] = [
        (|facts| lose_host(facts, 1), "Host h2 is down. All files can still be read, and uploads work."),
        (
            |facts| {
                lose_host(facts, 1);
                let window = Maintenance { until_ms: u64::MAX, reason: String::new() };
                facts.maintenance.push((facts.topology.hosts[1].0, window));
            },
            "Host h2 is down for maintenance.",
        ),
        (
            |facts| {
                lose_host(facts, 0);
                for (_, host) in &mut facts.topology.hosts[1..] {
                    host.roles = [Role::Meta, Role::Storage].into_iter().collect();
                }
            },
            "Host h1 is down. Nobody can reach the files",
        ),
        (
            |facts| {
                [0, 2]
                    .into_iter()
                    .for_each(|at| facts.heartbeats.hosts[at].facts.as_mut().unwrap().unreachable = vec![2])
            },
            "Host h2 cannot be reached over the network.",
        ),
    ];
    for (change, expected) in table {
        check(three_hosts(), change, &[expected]);
    }
    check(cluster(3, 2, "4+2", Node), |facts| lose_host(facts, 1), &["Host h2 is down. Uploads fail."]);
    check(
        cluster(8, 2, "3+3", Node),
        |facts| (0..2).for_each(|at| lose_host(facts, at)),
        &["2 hosts are down: h1, h2."],
    );
}

#[test]
fn unrelated_faults_and_graver_consequences_have_their_own_messages() {
    let table: [(Change, [&str; 2]); 4] = [
        (
            |facts| lose_disks(facts, 0..3),
            [
                "Some files cannot be read",
                "3 disks on host h1 have failed or are missing: /mnt/d10, /mnt/d11, /mnt/d12. Uploads fail. Files that need \
                 the missing disks cannot be read. What to do: Check that each disk is connected and mounted. Do not replace",
            ],
        ),
        (
            |facts| {
                lose_disks(facts, 0..1);
                facts.packs.lost = 1;
            },
            ["Some files are damaged", "Disk /mnt/d10 on host h1 has failed or is missing. Until"],
        ),
        (
            |facts| {
                lose_disks(facts, 0..1);
                facts.settings.set_paused(Job::Rebuild, true);
            },
            ["Disk /mnt/d10", "The background job rebuild is paused."],
        ),
        (
            |facts| {
                lose_disks(facts, 0..1);
                beat(facts, 1).free = 50;
            },
            ["Disk /mnt/d10 on host h1 has failed", "Disk /mnt/d11 on host h1 is nearly full."],
        ),
    ];
    for (change, expected) in table {
        check(one_host(), change, &expected);
    }
    let host_and_disk: Change = |facts| {
        lose_host(facts, 1);
        lose_disks(facts, 0..1);
    };
    check(three_hosts(), host_and_disk, &["Host h2 is down. Uploads fail.", "Disk /mnt/d10 on host h1"]);
    // A host without disks explains no damage.
    let host_and_damage: Change = |facts| {
        let (_, host) = facts.topology.hosts[0].clone();
        let gateway = holdfast_meta_raft_machine::records::Host { name: "g".into(), ..host };
        facts.topology.hosts.push((holdfast_core::ids::HostId(9), gateway));
        facts.packs.degraded = 5;
    };
    check(one_host(), host_and_damage, &["Host g is down.", "Some stored data is waiting"]);
}

#[test]
fn a_disk_that_other_programs_have_filled_gets_other_advice() {
    let mut facts = one_host();
    fill(&mut facts, 0..1);
    let blames_others = |facts: &Facts| assess(facts).faults[0].action.contains("other programs");
    assert!(!blames_others(&facts));
    beat(&mut facts, 0).live = 10;
    assert!(blames_others(&facts));
}

#[test]
fn no_message_reassures_while_another_reason_makes_requests_fail() {
    let mut facts = one_host();
    lose_disks(&mut facts, 0..1);
    for code in [Code::BackupHandOver, Code::KeyServiceFailing, Code::BackupPacksLost, Code::SettingsDamaged]
    {
        let mut reasons = assess(&facts).reasons;
        reasons.push(crate::Reason::new(code, "", ""));
        let faults = super::group(&reasons, &facts);
        assert!(!faults.iter().any(|fault| fault.effect.contains("can still be read")), "{faults:?}");
    }
}

#[test]
fn a_later_consequence_of_a_fault_is_not_mailed_again() {
    let mut facts = one_host();
    facts.heartbeats.devices[0].silent_ms = 60_000;
    let mut history = crate::changes::History::new(0);
    history.observe(&assess(&facts), 0);
    let announced = history.settle(&[].into(), 0).codes;
    lose_disks(&mut facts, 0..1);
    assert!(assess(&facts).find(Code::PacksDegraded).is_some());
    history.observe(&assess(&facts), 1);
    let settled = history.settle(&announced, 0);
    assert!(!settled.is_news && settled.codes.contains("packs_degraded"));
    facts.packs.lost = 1;
    history.observe(&assess(&facts), 2);
    assert!(history.settle(&announced, 0).is_news);
}
