//! Several metadata partitions on shared disks: crossings, outages, members, recovery and the backup.

use crate::common::{
    Client, Server,
    backup::{self, Offsite},
    eventually,
    hosts::{Host, Operator, length, operate},
    noise,
};
use serde_json::{Value, json};
use std::{fs, net::TcpStream, process::Command, time::UNIX_EPOCH};

const PARTITIONS: u64 = 3;

/// An inline object, one in a shared pack, and one with a pack of its own.
const SIZES: [usize; 3] = [100, 50_000, 1_500_000];

fn body(partition: u64, size: usize) -> Vec<u8> {
    noise(partition + size as u64, size)
}

fn json_of(order: &impl Fn(&[&str]) -> String, args: &[&str]) -> Value {
    serde_json::from_str(&order(&[args, &["--json"]].concat())).expect("JSON")
}

/// Grows to three partitions. Each has a filled bucket `in-N`, and only the last is open.
fn grow(order: &impl Fn(&[&str]) -> String, client: &Client) {
    for partition in 0..PARTITIONS {
        if partition > 0 {
            assert_eq!(json_of(order, &["partition", "add"])["state"], "open");
            order(&["partition", "close", &(partition - 1).to_string()]);
        }
        let bucket = format!("in-{partition}");
        client.create_bucket(&bucket);
        assert_eq!(json_of(order, &["partition", "list", "--bucket", &bucket])[0]["partition"], partition);
        SIZES.iter().for_each(|size| client.put(&format!("/{bucket}/{size}"), &body(partition, *size)));
    }
}

fn check_bucket(client: &Client, partition: u64) {
    for size in SIZES {
        assert!(
            client.get(&format!("/in-{partition}/{size}")) == body(partition, size),
            "{size} bytes in {partition}"
        );
    }
}

fn check(client: &Client) {
    assert_eq!(client.request("GET", "/", &[], b"").elements("Name"), ["in-0", "in-1", "in-2"]);
    for partition in 0..PARTITIONS {
        check_bucket(client, partition);
        let path = format!("/in-{partition}/new");
        eventually("a write succeeds", || {
            client.request("PUT", &path, &[], &body(partition, 9000)).status == 200
        });
    }
}

fn until_archived(order: &impl Fn(&[&str]) -> String) {
    let now_ms = UNIX_EPOCH.elapsed().expect("a time").as_millis() as u64;
    eventually("all is archived", || {
        json_of(order, &["status"])["archived_until_ms"].as_u64() > Some(now_ms)
    });
}

#[test]
fn one_host_copies_between_partitions_sweeps_only_orphans_and_recovers_from_its_disks() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (data, options) = (dir.path().join("data"), ["--gc-grace", "2s"]);
    let server = Server::start(&data, &options);
    let (order, client) = (|args: &[&str]| server.order(args), server.client());
    assert!(!order(&["status"]).contains("partition"));
    let unused_key = fs::read(data.join("recovery.key")).expect("a key");
    order(&["cluster", "recovery-key"]);
    grow(&order, &client);
    assert!(operate(&data, &["partition", "close", "2"]).1.contains("need an open partition"));

    // A copy outlives its source, whose partition then collects the chunks.
    client.put("/in-1/source", &body(7, 2_000_000));
    assert_eq!(
        client.with_headers("PUT", "/in-2/copy", &[("x-amz-copy-source", "/in-1/source")], b"").status,
        200
    );
    client.delete("/in-1/source");

    // A name moves to another partition when it is used again.
    client.create_bucket("moving");
    client.delete("/moving");
    order(&["partition", "open", "1"]);
    order(&["partition", "close", "2"]);
    client.create_bucket("moving");
    assert_eq!(json_of(&order, &["partition", "list", "--bucket", "moving"])[0]["partition"], 1);
    client.delete("/moving");

    // Dropped placement groups and a scrub make every partition look for orphans on the shared disks.
    order(&["pool", "set", "--profile", "2+2", "--groups", "4"]);
    eventually("every partition has the new profile", || {
        json_of(&order, &["pg", "list"])
            .as_array()
            .expect("a list")
            .iter()
            .all(|group| length(&group["devices"]) == 4)
    });
    let scrubbed = server.metric("holdfast_scrubbed_shards_total");
    order(&["scrub", "start"]);
    eventually("the scrub runs", || server.metric("holdfast_scrubbed_shards_total") > scrubbed);
    check(&client);
    until_archived(&order);
    server.kill();

    fs::remove_dir_all(data.join("meta")).expect("a removal");
    // One disk is elsewhere, and the kept key is not the valid one.
    let [key, disk] = ["valid.key", "disk"].map(|name| dir.path().join(name));
    fs::rename(data.join("recovery.key"), &key).expect("a rename");
    fs::write(data.join("recovery.key"), unused_key).expect("a write");
    fs::rename(data.join("devices/dev-0"), &disk).expect("a rename");
    let [at, other, device] = [&data, &key, &disk].map(|path| path.to_str().expect("UTF-8"));
    let (recovered, text) = operate(
        &data,
        &["recover", "--from-devices", "--data", at, "--other-key", other, "--device", device],
    );
    assert!(recovered && text.contains("partition 2") && text.contains("Keep both keys"), "{text}");
    fs::rename(&disk, data.join("devices/dev-0")).expect("a rename");
    let server = Server::start(&data, &options);
    check(&server.client());
    assert!(server.client().get("/in-2/copy") == body(7, 2_000_000));
}

#[test]
fn after_a_restart_only_a_new_key_version_waits_for_the_archive() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().join("data");
    let put = |server: &Server| {
        let encrypted = [("x-amz-server-side-encryption", "AES256")];
        server.client().with_headers("PUT", "/box/empty", &encrypted, b"").status
    };
    let server = Server::start(&data, &[]);
    server.order(&["partition", "add"]);
    server.client().create_bucket("box");
    assert_eq!(put(&server), 200);
    server.kill();

    // Without these devices the archive stalls. An empty object needs no device.
    for device in ["dev-0", "dev-1"] {
        fs::rename(data.join("devices").join(device), dir.path().join(device)).expect("a rename");
    }
    let server = Server::start(&data, &[]);
    server.client().create_bucket("not-archived");
    assert_eq!(put(&server), 200);
    server.order(&["kms", "key", "rotate", "holdfast/s3"]);
    eventually("the new version is refused", || put(&server) == 503);
}

#[test]
fn a_quota_counts_an_owners_buckets_in_all_partitions() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start(&dir.path().join("data"), &[]);
    let order = |args: &[&str]| server.order(args);
    order(&["user", "create", "owner"]);
    let key = json_of(&order, &["key", "create", "--user", "owner"]);
    let text = |name: &str| key[name].as_str().expect("a key");
    let client = Client::with_keys(&server.s3, text("access_key"), text("secret_key"));
    order(&["user", "quota", "owner", "5MB"]);
    grow(&order, &client);
    assert_eq!(client.request("PUT", "/in-2/more", &[], &body(0, 500_000)).status, 403);
    order(&["user", "quota", "owner", "6MB"]);
    client.put("/in-2/more", &body(0, 500_000));
    order(&["user", "disable", "owner"]);
    assert_eq!(client.request("GET", "/in-2/more", &[], b"").status, 403);
}

#[test]
fn a_lost_site_restores_every_partition_from_the_backup() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [old, new, target] = ["old", "new", "target"].map(|name| dir.path().join(name));
    fs::create_dir(&target).expect("a directory");
    let server = Server::start(&old, &[]);
    backup::enable(&server, &target, &[]);
    grow(&|args| server.order(args), &server.client());
    backup::wait(&server);
    let before = backup::now(&server);
    server.client().put("/in-2/later", &body(8, 20_000));
    backup::wait(&server);
    backup::order(&server, &["verify", "--all"]);
    let offsite = Offsite::of(&server, &target);
    server.kill();
    assert!(offsite.recover(&dir.path().join("drill"), &["--drill"]).contains("Partition 2"));

    let copy = dir.path().join("copy");
    offsite.recover(&copy, &["--copy", "--at", &before]);
    let server = Server::start(&copy, &[]);
    assert_eq!(server.client().list("in-2", "").len(), SIZES.len());
    server.kill();

    offsite.recover(&new, &["--force"]);
    let server = Server::start(&new, &[]);
    check(&server.client());
    backup::until_refilled(&server);
    backup::wait(&server);
    backup::order(&server, &["disable"]);
    fs::rename(&target, dir.path().join("unplugged")).expect("a rename");
    check(&server.client());
    assert!(server.client().get("/in-2/later") == body(8, 20_000));
}

fn until_whole(operator: &Operator, members: usize) {
    operator.until_shown("all members vote", &["partition", "list"], |all| {
        all.as_array().is_some_and(|all| {
            all.iter().all(|one| length(&one["members"]) == members && one["down"] == json!([]))
        })
    });
    operator.until_healthy();
}

/// Starts hosts without their metadata, so that a recovery can read their disks.
fn serve_disks(hosts: [&mut Host; 2]) {
    for host in hosts {
        fs::remove_dir_all(host.data().join("meta")).expect("a removal");
        host.spawn(&[]);
        host.until_logged("so it does not vote");
        eventually("it listens", || TcpStream::connect(&host.listen).is_ok());
    }
}

#[test]
fn a_cluster_replaces_a_lost_copy_and_recovers_from_the_loss_of_all_members() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (operator, [mut h1, mut h2, mut h3]) = Operator::of_three_hosts(dir.path(), "");
    let order = |args: &[&str]| operator.order(args);
    grow(&order, &operator.client(&h1));
    h3.kill();
    fs::remove_dir_all(h3.data().join("meta/partitions/1")).expect("a removal");
    h3.start(&[]);
    h3.until_logged("the copy of a partition is missing");
    h3.until_logged("installed the metadata copied from another member");
    until_whole(&operator, 3);
    check(&operator.client(&h3));
    until_archived(&order);

    [&mut h1, &mut h2, &mut h3].into_iter().for_each(|host| host.kill());
    fs::remove_dir_all(h1.data().join("meta")).expect("a removal");
    serve_disks([&mut h2, &mut h3]);
    order(&["recover", "--from-devices", "--config", &h1.config()]);
    h1.start(&[]);
    h2.until_logged("ready ");
    check(&operator.client(&h2));
    h2.stop();
    crate::hosts::rejoin(&operator, &mut h2);
    until_whole(&operator, 2);
}

#[test]
fn a_survivor_gets_what_it_has_missed_and_does_not_start_half_recovered() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (operator, [mut h1, mut h2, mut h3]) = Operator::of_three_hosts(dir.path(), "");
    let (order, client) = (|args: &[&str]| operator.order(args), operator.client(&h1));
    order(&["kms", "key", "create", "rotated"]);
    order(&["user", "create", "leaver"]);
    client.create_bucket("first");
    order(&["partition", "add"]);
    order(&["partition", "close", "0"]);
    client.create_bucket("box");
    // The survivor misses what follows: its metadata is set back to this copy.
    let (meta, stale) = (h3.data().join("meta"), dir.path().join("stale"));
    h3.kill();
    assert!(Command::new("cp").arg("-a").args([&meta, &stale]).status().expect("cp runs").success());
    h3.start(&[]);
    until_whole(&operator, 3);
    order(&["user", "delete", "leaver"]);
    eventually("a write succeeds", || {
        client.request("PUT", "/first/late", &[], &body(0, 9000)).status == 200
    });
    order(&["kms", "key", "rotate", "rotated"]);
    order(&["kms", "key", "create", "new"]);
    for key in ["new", "rotated"] {
        let headers = [
            ("x-amz-server-side-encryption", "aws:kms"),
            ("x-amz-server-side-encryption-aws-kms-key-id", key),
        ];
        eventually("a write succeeds", || {
            client.with_headers("PUT", &format!("/box/{key}"), &headers, &body(1, 9000)).status == 200
        });
    }
    until_archived(&order);

    [&mut h1, &mut h2, &mut h3].into_iter().for_each(|host| host.kill());
    fs::remove_dir_all(&meta).and_then(|()| fs::rename(&stale, &meta)).expect("a rename");
    let recover = ["recover", "--force-survivor", "--config", &h3.config()];
    assert!(operator.refused(&recover).contains("--accept-missing"), "the archive needs the other disks");
    serve_disks([&mut h1, &mut h2]);
    // A file in the place of partition 1 stops the command after it has changed partition 0.
    let obstacle = meta.join("partitions/1");
    fs::remove_dir_all(&obstacle).and_then(|()| fs::write(&obstacle, "")).expect("a file");
    assert!(operator.refused(&recover).contains("partitions/1"));
    h3.spawn(&[]);
    eventually("the server refuses to start", || h3.log().contains("has not finished"));
    h3.kill();
    fs::remove_file(&obstacle).expect("a removal");
    // This is what a crash leaves in the middle of replacing a database.
    fs::rename(meta.join("db"), meta.join("db.replaced")).expect("a rename");
    order(&recover);
    h3.start(&[]);
    until_whole(&operator, 1);
    assert!(!order(&["user", "list"]).contains("leaver"));
    assert!(operator.client(&h3).get("/first/late") == body(0, 9000));
    for key in ["new", "rotated"] {
        assert!(operator.client(&h3).get(&format!("/box/{key}")) == body(1, 9000), "{key}");
    }
}

#[test]
fn a_survivor_can_do_without_the_archive_if_the_operator_accepts_that() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    // With replicas, the survivor's own disks hold a readable archive. It cannot tell whether that goes on elsewhere.
    let hosts = ["h1", "h2", "h3"].map(|name| Host::new(dir.path(), name, ""));
    let (operator, mut hosts) = Operator::with_profile(dir.path(), hosts, "1+5");
    operator.order(&["partition", "add"]);
    until_whole(&operator, 3);
    until_archived(&|args: &[&str]| operator.order(args));
    hosts.iter_mut().for_each(|host| host.kill());
    let recover = ["recover", "--force-survivor", "--config", &hosts[0].config()];
    let refusal = operator.refused(&recover);
    assert!(refusal.contains("cannot take all changes from the archive"), "{refusal}");
    let said = operator.order(&[&recover[..], &["--accept-missing"]].concat());
    assert!(said.contains("has missed is lost") && said.contains("the only metadata member"), "{said}");
}

/// Restarts two of three members without their copies of partition 1.
fn lose_partition_1(operator: &Operator, mut hosts: [&mut Host; 2]) {
    for host in &mut hosts {
        host.kill();
        fs::remove_dir_all(host.data().join("meta/partitions/1")).expect("a removal");
    }
    hosts.into_iter().for_each(|host| host.spawn(&[]));
    operator.until("the outage is reported", |status| {
        status["members_down"] == 0 && status["problems"].to_string().contains("partition 1 has no quorum")
    });
}

#[test]
fn a_drained_device_is_not_removed_while_a_partition_does_not_answer() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (operator, [mut h1, mut h2, h3]) = Operator::of_three_hosts(dir.path(), "");
    grow(&|args: &[&str]| operator.order(args), &operator.client(&h3));
    let device = operator.json(&["status"])["devices"][0]["device"].to_string();
    assert!(operator.refused(&["device", "remove", &device]).contains("drain it first"));
    operator.order(&["device", "drain", &device]);
    operator.until("the device is empty", |status| status["devices"][0]["empty"] == true);

    lose_partition_1(&operator, [&mut h1, &mut h2]);
    let refusal = operator.refused(&["device", "remove", &device]);
    assert!(refusal.contains("not yet known to be empty in every partition"), "{refusal}");
}

#[test]
fn a_partition_without_a_quorum_affects_only_its_buckets_and_a_survivor_recovers_it() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (operator, [mut h1, mut h2, mut h3]) = Operator::of_three_hosts(dir.path(), "");
    let (order, client) = (|args: &[&str]| operator.order(args), operator.client(&h3));
    grow(&order, &client);
    until_archived(&order);
    lose_partition_1(&operator, [&mut h1, &mut h2]);
    std::thread::scope(|scope| {
        let refused = ["/", "/in-1/100"].map(|path| {
            let client = &client;
            scope.spawn(move || client.request("GET", path, &[], b"").status)
        });
        eventually("a write elsewhere succeeds", || {
            client.request("PUT", "/in-2/new", &[], &body(2, 9000)).status == 200
        });
        [0, 2].into_iter().for_each(|partition| check_bucket(&client, partition));
        order(&["user", "create", "leaver"]);
        order(&["user", "disable", "leaver"]);
        assert!(order(&["user", "list"]).contains("leaver"));
        order(&["link", "list", "--bucket", "in-2"]);
        assert_eq!(refused.map(|request| request.join().expect("an answer")), [503, 503]);
    });

    [&mut h1, &mut h2, &mut h3].into_iter().for_each(|host| host.kill());
    serve_disks([&mut h2, &mut h3]);
    order(&["recover", "--force-survivor", "--config", &h1.config()]);
    h1.start(&[]);
    [&mut h2, &mut h3].into_iter().for_each(|host| host.until_logged("ready "));
    until_whole(&operator, 1);
    check(&operator.client(&h1));
}
