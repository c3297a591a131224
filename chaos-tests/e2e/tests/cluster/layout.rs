//! Absent hosts, drains and removals that would do harm, two sites with a witness, and the limit on voters.

use crate::common::{
    self, Client, eventually,
    hosts::{ALL_ROLES, Host, Operator, length},
    mounted::Mounted,
    noise,
};
use serde_json::Value;
use std::{fs, path::Path};

const OBJECT_BYTES: usize = 500_000;

/// The free space below which a small disk refuses clients' data.
const RESERVE: u64 = 64 << 20;

/// Starts the hosts `h1`, `h2` and so on, each with its roles, its `ZONE/RACK` and its number of disks. Creates no pool.
fn start(root: &Path, hosts: &[(&str, &str, usize)]) -> (Operator, Vec<Host>) {
    let mut started: Vec<Host> = Vec::new();
    for (&(roles, rack, disks), number) in hosts.iter().zip(1..) {
        let mut host = Host::new(root, &format!("h{number}"), "");
        let mut settings = host.membership(roles, rack, &host.listen);
        settings += &format!("metrics = '{}'\nout_after = '3s'\n", common::free_address());
        if roles.contains("gateway") {
            settings += &format!("s3 = '{}'\nsync = '127.0.0.1:0'\nread_cache = '0'\n", host.s3);
        }
        common::harness::Host::configure(&host, &settings, &host.dir, disks).expect("a configuration");
        match started.first() {
            None => host.init_cluster(),
            Some(first) => host.join(first, roles),
        }
        .expect("the host starts");
        started.push(host);
    }
    let (access_key, secret_key) = started[0].root_key().expect("the root key");
    let operator = Operator { dir: root.join("operator"), access_key, secret_key };
    let disks: usize = hosts.iter().map(|(.., disks)| disks).sum();
    started[0].wait_for_disks(disks as u64).expect("all disks");
    (operator, started)
}

/// Creates the pool and a bucket, and stores `count` objects through the first host.
fn fill(operator: &Operator, hosts: &mut [Host], pool: &[&str], count: u64) -> Client {
    operator.order(&[&["pool", "create"], pool].concat());
    hosts.iter_mut().for_each(|host| host.until_logged("ready "));
    operator.until_healthy();
    let client = operator.client(&hosts[0]);
    client.create_bucket("box");
    (0..count).for_each(|number| client.put(&format!("/box/{number}"), &noise(number, OBJECT_BYTES)));
    client
}

fn assert_intact(client: &Client, count: u64) {
    for number in 0..count {
        assert!(client.get(&format!("/box/{number}")) == noise(number, OBJECT_BYTES), "object {number}");
    }
}

fn has_code(status: &Value, code: &str) -> bool {
    status["health"]["reasons"].as_array().into_iter().flatten().any(|reason| reason["code"] == code)
}

fn device_of<'a>(status: &'a Value, host: &str) -> &'a Value {
    status["devices"]
        .as_array()
        .into_iter()
        .flatten()
        .find(|device| device["host"] == host)
        .expect("a device")
}

const FOUR_HOSTS: [(&str, &str, usize); 4] =
    [(ALL_ROLES, "z/r", 1), ("storage", "z/r", 1), ("storage", "z/r", 1), ("storage", "z/r", 1)];

#[test]
fn a_host_is_rebuilt_or_drained_only_if_its_data_fits() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let disks = [1, 2, 3, 4].map(|number| root.path().join(format!("h{number}/disk-0")));
    let mount = |disk: &std::path::PathBuf| {
        fs::create_dir_all(disk).expect("a directory");
        common::possible("a small file system", Mounted::small(disk.clone(), 160))
    };
    let Some(_mounts) = disks.iter().map(mount).collect::<Option<Vec<_>>>() else { return };
    let (operator, mut hosts) = start(root.path(), &FOUR_HOSTS);
    let client =
        fill(&operator, &mut hosts, &["--profile", "2+1", "--domain", "node", "--groups", "16"], 160);
    // Each disk has 30 MB of shards, and would need 10 more. Other files leave it 6.
    let ballast = disks.each_ref().map(|disk| {
        let stat = rustix::fs::statvfs(disk).expect("a file system");
        let (path, bytes) = (disk.join("ballast"), stat.f_bavail * stat.f_frsize - RESERVE - (6 << 20));
        let file = fs::File::create(&path).expect("a file");
        rustix::fs::fallocate(file, rustix::fs::FallocateFlags::empty(), 0, bytes).expect("space");
        path
    });
    operator.until_shown("too little room", &["what-if", "--lose", "h4"], |impact| {
        impact["missing_room"].as_u64() > Some(8_000_000)
    });
    for command in [&["node", "drain", "h4"][..], &["node", "remove", "h4", "--force"]] {
        assert!(operator.refused(command).contains("the other devices lack"), "{command:?}");
    }

    hosts[3].stop();
    operator
        .until("a held rebuild", |status| has_code(status, "rebuild_held") && has_code(status, "host_down"));
    client.put("/box/meanwhile", &noise(0, 100_000));
    let status = operator.json(&["status"]);
    assert_eq!(
        (&device_of(&status, "h4")["duty"], &status["groups"]["moving"]),
        (&"serving".into(), &0.into())
    );

    ballast.iter().for_each(|path| fs::remove_file(path).expect("the file is removed"));
    operator.until("the rebuild", |status| {
        device_of(status, "h4")["empty"] == true && status["groups"]["clean"] == 16
    });
    assert_intact(&client, 160);
}

#[test]
fn a_returning_host_keeps_its_slots_and_its_last_copies_are_not_removed() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let (operator, mut hosts) = start(root.path(), &FOUR_HOSTS);
    let client = fill(&operator, &mut hosts, &["--profile", "2+1", "--domain", "node", "--groups", "4"], 24);
    let table = || {
        let groups = operator.json(&["pg", "list"]);
        Vec::from_iter(groups.as_array().into_iter().flatten().map(|group| group["devices"].clone()))
    };
    let before = table();
    // No pack can move, so the groups keep moving until the host is back.
    for job in ["rebuild", "rebalance"] {
        operator.order(&["job", "pause", job]);
    }
    hosts[3].stop();
    eventually("the groups get other devices", || table() != before);

    hosts[2].stop();
    operator.within(holdfast_e2e::promised(5), "unreadable groups", |status| {
        has_code(status, "groups_unreadable")
    });
    let device = device_of(&operator.json(&["status"]), "h4")["device"].to_string();
    for command in [
        &["node", "remove", "h4", "--force"][..],
        &["device", "remove", &device, "--force"],
        &["device", "replace", &device],
    ] {
        assert!(operator.refused(command).contains("the last copies"), "{command:?}");
    }

    hosts[2..].iter_mut().for_each(|host| host.start(&[]));
    eventually("the groups go back", || table() == before);
    // The metadata archive may have written packs meanwhile.
    for job in ["rebuild", "rebalance"] {
        operator.order(&["job", "resume", job]);
    }
    operator.until("clean groups", |status| status["groups"]["clean"] == 4);
    assert_eq!(table(), before);
    assert_intact(&client, 24);

    operator.order(&["device", "replace", &device]);
    let second = device_of(&operator.json(&["status"]), "h3")["device"].to_string();
    assert!(operator.refused(&["device", "replace", &second]).contains("the last copies"));
}

#[test]
fn last_copies_are_not_removed_one_disk_at_a_time() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let (operator, mut hosts) =
        start(root.path(), &[("meta,gateway", "z/r", 0), ("storage", "z/r", 2), ("storage", "z/r", 3)]);
    let client = fill(&operator, &mut hosts, &["--profile", "2+3", "--domain", "device", "--groups", "1"], 0);
    operator.order(&["job", "pause", "rebuild"]);
    hosts[1].stop();
    client.put("/box/0", &noise(0, OBJECT_BYTES));
    hosts[2].stop();
    hosts[1].start(&[]);
    operator.until("unreadable packs", |status| has_code(status, "packs_unreadable"));
    let device = device_of(&operator.json(&["status"]), "h3")["device"].to_string();
    assert!(operator.refused(&["device", "remove", &device, "--force"]).contains("the last copies"));
}

#[test]
fn removed_disks_that_still_answer_do_not_count_for_a_write() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let (operator, mut hosts) = start(root.path(), &[(ALL_ROLES, "z/r", 4)]);
    let client = fill(&operator, &mut hosts, &["--profile", "2+2", "--groups", "1"], 1);
    let status = operator.json(&["status"]);
    let [first, second] = [0, 1].map(|at| status["devices"][at]["device"].to_string());
    operator.order(&["device", "remove", &first, "--force"]);
    client.put("/box/1", &noise(1, OBJECT_BYTES));
    assert!(operator.refused(&["device", "remove", &second, "--force"]).contains("writes would stop"));
    operator.order(&["device", "remove", &second, "--force", "--skip-checks"]);
    let mut seeds = 2..;
    eventually("writes are refused", || {
        let body = noise(seeds.next().unwrap_or_default(), 100_000);
        client.request("PUT", "/box/late", &[], &body).status == 503
    });
    assert_intact(&client, 2);
}

#[test]
fn either_of_two_sites_can_be_lost_and_the_witness_does_not_lead() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let (operator, mut hosts) =
        start(root.path(), &[(ALL_ROLES, "a/r", 3), (ALL_ROLES, "b/r", 3), ("meta", "w/r", 0)]);
    fill(&operator, &mut hosts, &["--domain", "zone", "--groups", "4"], 4);
    let status = operator.json(&["status"]);
    assert_eq!((&status["profile"], &status["hosts_may_be_down"]), (&"2+4".into(), &1.into()));
    assert!(!has_code(&status, "quorum_in_one_zone"), "{status}");
    assert_eq!(operator.json(&["durability"])["hosts_may_be_down"], 1);
    operator.order(&["meta", "transfer-leader", "h3"]);
    hosts[2].until_logged("this host's zone has no disks");

    let mut count = 4;
    for (lost, left) in [(0, 1), (1, 0)] {
        hosts[lost].kill();
        let client = operator.client(&hosts[left]);
        client.put(&format!("/box/{count}"), &noise(count, OBJECT_BYTES));
        count += 1;
        assert_intact(&client, count);
        hosts[lost].start(&[]);
        operator.until_healthy();
    }
}

#[test]
fn every_zone_reads_the_latest_write_also_while_its_member_hangs() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let zones = [(ALL_ROLES, "a/r", 2), (ALL_ROLES, "b/r", 2), (ALL_ROLES, "c/r", 2), ("gateway", "b/r", 0)];
    let (operator, mut hosts) = start(root.path(), &zones);
    let writer = fill(&operator, &mut hosts, &["--profile", "2+4", "--domain", "zone", "--groups", "4"], 0);
    // It forgets that its member could not answer while that joined.
    hosts[3].stop();
    hosts[3].start(&[]);
    let reader = operator.client(&hosts[3]);
    let check = |round: u64| {
        writer.put("/box/note", &noise(round, 100));
        assert!(reader.get("/box/note") == noise(round, 100), "round {round}");
        writer.delete("/box/note");
        assert!(reader.list("box", "note").is_empty(), "round {round}");
    };
    (0..20).for_each(check);
    writer.put("/box/first", &noise(1, 5000));
    reader.put("/box/second", &noise(1, 5000));
    assert_eq!(hosts[3].metric("holdfast_dedup_bytes_total").expect("a metric"), 5000.0);
    hosts[1].process().expect("it runs").signal("STOP").expect("a signal");
    (20..25).for_each(check);
}

#[test]
fn seven_members_vote_and_a_learner_takes_over_from_a_dead_one() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let members = [vec![(ALL_ROLES, "z/r", 2)], vec![("meta", "z/r", 0); 7]].concat();
    let (operator, mut hosts) = start(root.path(), &members);
    let client = fill(&operator, &mut hosts, &["--profile", "1+1"], 1);
    let is_settled = |status: &Value| (length(&status["voters"]), length(&status["learners"])) == (7, 1);
    operator.until("seven voters", |status| is_settled(status) && status["healthy"] == true);
    let members = operator.json(&["meta", "members"]);
    let is_follower = |of: &&Value| of["member"] == "voter" && of["name"] != "h1";
    let dead = members.as_array().into_iter().flatten().find(is_follower).expect("a voter");
    hosts.iter_mut().find(|host| dead["name"] == host.name).expect("a host").kill();
    operator.until("another voter", |status| is_settled(status) && status["learners"][0] == dead["host"]);
    assert_intact(&client, 1);
}
