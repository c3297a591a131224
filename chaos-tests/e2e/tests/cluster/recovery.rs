//! Metadata that is lost, and what brings it back.

use crate::common;
use common::{
    Client, Server,
    cluster::Cluster,
    devices::{PASSWORD, feed},
    door, eventually, free_address,
    hosts::{Host, Operator, operate},
    noise,
};
use holdfast_client_link::Connection;
use holdfast_proto::sync::{ListDevices, SignIn, call::Call as Asked, reply::Reply};
use std::{
    path::Path,
    process::{Command, Output},
    time::{SystemTime, UNIX_EPOCH},
};

fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("a clock after 1970").as_millis() as u64
}

fn holdfast(args: &[&str]) -> (bool, String) {
    let Output { status, stdout, stderr } =
        Command::new(common::holdfast()).args(args).output().expect("the program runs");
    (status.success(), String::from_utf8_lossy(&stdout).into_owned() + &String::from_utf8_lossy(&stderr))
}

fn recover(args: &[&str]) -> String {
    let (good, text) = holdfast(&[&["recover"], args].concat());
    assert!(good, "{args:?}: {text}");
    text
}

fn put_all(client: &Client, range: std::ops::Range<u64>) {
    for seed in range {
        let body = noise(seed, [300, 9_000, 700_000][seed as usize % 3]);
        client.put(&format!("/kept/{seed}"), &body);
    }
}

fn check_all(client: &Client, range: std::ops::Range<u64>) {
    for seed in range {
        let body = noise(seed, [300, 9_000, 700_000][seed as usize % 3]);
        let found = client.request("GET", &format!("/kept/{seed}"), &[], b"");
        assert_eq!((found.status, found.body == body), (200, true), "object {seed}");
    }
}

/// Waits until what was written before is in the archive.
fn until_archived(server: &Server) {
    let now = (now_ms() / 1000) as f64;
    eventually("the metadata is archived", || server.metric("holdfast_archived_until_seconds") > now);
}

fn wipe(dir: &Path) {
    std::fs::remove_dir_all(dir).expect("it is there");
}

#[test]
fn a_system_whose_metadata_disk_is_lost_comes_back_from_its_devices() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().join("d");
    let shown = data.display().to_string();
    let server = Server::start(&data, &[]);
    server.client().create_bucket("kept");
    put_all(&server.client(), 0..12);
    server.client().delete("/kept/3");
    until_archived(&server);
    server.kill();
    wipe(&data.join("meta"));
    // Two devices are lost too, as many as the profile allows.
    wipe(&data.join("devices/dev-1"));
    wipe(&data.join("devices/dev-4"));
    let other = dir.path().join("other.key");
    std::fs::write(&other, "hfr1.00").expect("a file");
    let (good, text) =
        holdfast(&["recover", "--from-devices", "--data", &shown, "--key", &other.display().to_string()]);
    assert!(!good && text.contains("the recovery key must be"), "{text}");
    let text = recover(&["--from-devices", "--data", &shown]);
    assert!(text.contains("Restored the metadata up to log entry"), "{text}");
    assert!(text.contains("systemctl start holdfast"), "{text}");
    let (good, text) = holdfast(&["recover", "--from-devices", "--data", &shown]);
    assert!(!good && text.contains("already holds metadata"), "{text}");

    let server = Server::start(&data, &["--accept-lost"]);
    let client = server.client();
    check_all(&client, 0..3);
    check_all(&client, 4..12);
    assert_eq!(client.request("GET", "/kept/3", &[], b"").status, 404);
    put_all(&client, 12..16);
    check_all(&client, 12..16);
    // What has come back archives itself again, and is recovered again.
    until_archived(&server);
    server.kill();
    wipe(&data.join("meta"));
    recover(&["--from-devices", "--data", &shown]);
    let server = Server::start(&data, &[]);
    check_all(&server.client(), 4..16);
}

/// The metadata that is recovered is older than the devices: chunks have moved to packs that it does not know, and the packs
/// that it names are deleted.
#[test]
fn what_compaction_moved_after_the_archives_end_is_found_again() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().join("d");
    let shown = data.display().to_string();
    let server = Server::start(&data, &["--gc-grace", "1s"]);
    let client = server.client();
    client.create_bucket("kept");
    // Small objects that arrive together share packs.
    let writers: Vec<_> = (0..8u64)
        .map(|writer| {
            let client = server.client();
            std::thread::spawn(move || {
                for number in 0..40 {
                    let seed = writer * 100 + number;
                    client.put(&format!("/kept/{seed}"), &noise(seed, 30_000));
                }
            })
        })
        .collect();
    writers.into_iter().for_each(|writer| writer.join().expect("a writer"));
    until_archived(&server);
    server.kill();
    // The archive as it is now.
    let saved = dir.path().join("roots");
    std::fs::create_dir(&saved).expect("a directory");
    for device in 0..6 {
        let root = data.join(format!("devices/dev-{device}/root"));
        std::fs::copy(root, saved.join(device.to_string())).expect("a copy");
    }
    // From here on nothing is archived: another key seals what is written.
    let server = Server::start(&data, &["--gc-grace", "1s"]);
    let client = server.client();
    let (kept, gone): (Vec<u64>, Vec<u64>) = (0..8)
        .flat_map(|writer| (0..40).map(move |number| writer * 100 + number))
        .partition(|seed| seed % 8 == 0);
    for seed in &gone {
        client.delete(&format!("/kept/{seed}"));
    }
    eventually("packs are compacted and deleted", || server.metric("holdfast_compacted_packs_total") >= 3.0);
    server.kill();
    wipe(&data.join("meta"));
    for device in 0..6 {
        let root = data.join(format!("devices/dev-{device}/root"));
        std::fs::copy(saved.join(device.to_string()), root).expect("a copy");
    }
    let text = recover(&["--from-devices", "--data", &shown]);
    let server = Server::start(&data, &[]);
    let client = server.client();
    for seed in kept {
        let found = client.request("GET", &format!("/kept/{seed}"), &[], b"");
        assert_eq!((found.status, found.body == noise(seed, 30_000)), (200, true), "object {seed}: {text}");
    }
}

fn until_cluster_archived(cluster: &Cluster) {
    let now = now_ms();
    cluster.until("archived metadata", |status| status["archived_until_ms"].as_u64() > Some(now));
}

/// A gateway that has outlived the quorum refuses requests until it has reconnected, which takes up to two seconds.
fn until_serving(cluster: &Cluster) {
    cluster.until_healthy();
    for gateway in 0..cluster.gateways.len() {
        common::eventually("it serves", || {
            cluster.client(gateway).request("HEAD", "/kept", &[], b"").status == 200
        });
    }
}

fn address(cluster: &Cluster, node: &str) -> String {
    let text = std::fs::read_to_string(cluster.dir(node).join("config.toml")).expect("a configuration");
    let line = text.lines().find_map(|line| line.strip_prefix("listen = \"")).expect("an address");
    line.trim_end_matches('"').to_owned()
}

#[test]
fn a_cluster_whose_members_are_all_wiped_comes_back_from_its_devices() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let cluster = Cluster::up(&dir.path().join("c"), &[]);
    cluster.client(0).create_bucket("kept");
    put_all(&cluster.client(0), 0..12);
    until_cluster_archived(&cluster);
    for member in ["meta-1", "meta-2", "meta-3"] {
        cluster.script("kill", &[member]);
        wipe(&cluster.dir(member).join("data"));
    }
    // One storage node is down, one has just been started and knows no metadata.
    cluster.script("kill", &["storage-2"]);
    cluster.script("kill", &["storage-5"]);
    cluster.script("start", &["storage-5", "--no-wait"]);
    common::eventually("a storage node listens", || {
        std::net::TcpStream::connect(address(&cluster, "storage-5")).is_ok()
    });
    let config = cluster.dir("meta-1").join("config.toml").display().to_string();
    let operator = cluster.operator().display().to_string();
    let (first, last) = (address(&cluster, "storage-1"), address(&cluster, "storage-5"));
    let text = recover(&[
        "--from-devices",
        "--config",
        &config,
        "--operator",
        &operator,
        "--storage",
        &first,
        "--storage",
        &last,
    ]);
    assert!(text.contains("Recovered as host"), "{text}");
    cluster.script("start", &["meta-1"]);
    cluster.script("start", &["storage-2"]);
    cluster.until("the recovered member leads", |status| {
        status["voters"].as_array().is_some_and(|all| all.len() == 1)
    });
    until_serving(&cluster);
    check_all(&cluster.client(0), 0..12);
    put_all(&cluster.client(1), 12..15);
    check_all(&cluster.client(0), 12..15);
    until_cluster_archived(&cluster);
}

#[test]
fn a_cluster_is_recovered_at_new_addresses_without_the_operator_identity() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (operator, mut hosts) = Operator::of_three_hosts(dir.path(), "");
    operator.client(&hosts[0]).create_bucket("kept");
    put_all(&operator.client(&hosts[0]), 0..3);
    let now = now_ms();
    operator.until("archived metadata", |status| status["archived_until_ms"].as_u64() > Some(now));
    hosts.iter_mut().for_each(|host| host.kill());
    for host in &mut hosts {
        wipe(&host.data());
        host.listen = free_address();
    }
    let [h1, h2, h3] = &mut hosts;
    let key = dir.path().join("operator/recovery.key").display().to_string();
    let run = |host: &Host, more: &[&str]| {
        let config = host.config();
        let args = ["recover", "--from-devices", "--config", &config, "--key", &key];
        operate(&dir.path().join("new-operator"), &[&args[..], more].concat())
    };
    for host in [&mut *h2, &mut *h3] {
        host.configure(&format!("members = ['{}']", h1.listen), 2);
        let (good, text) = run(host, &["--identity-only"]);
        assert!(good, "{text}");
        host.spawn(&[]);
        host.until_logged("so it does not vote");
        eventually("it listens", || std::net::TcpStream::connect(&host.listen).is_ok());
    }
    let storage = ["--storage", h2.listen.as_str(), "--storage", h3.listen.as_str()];
    let diskless = Host::new(dir.path(), "diskless", "");
    let (good, text) = run(&diskless, &storage);
    assert!(!good && text.contains("the operator identity or one disk"), "{text}");
    h1.configure("", 2);
    let (good, text) = run(h1, &storage);
    assert!(good && !text.contains("could not be reached"), "{text}");
    h1.start(&[]);
    h2.until_logged("ready ");
    h3.until_logged("ready ");
    let client = operator.client(h1);
    eventually("the moved hosts serve", || client.request("GET", "/kept/2", &[], b"").status == 200);
    check_all(&client, 0..3);
}

/// Signs in, and returns the sync epoch; `None` if the device is refused.
async fn epoch(connection: &Connection, device: &SignIn) -> Option<String> {
    let asked = Asked::SignIn(device.clone());
    let Ok(Some(Reply::SignedIn(signed))) = door::call(connection, asked.clone()).await else { return None };
    connection.greet(holdfast_proto::sync::Call { call: Some(asked) }, None);
    Some(signed.epoch)
}

#[test]
fn one_member_that_is_left_goes_on_alone() {
    recover_a_stale_survivor(false);
}

#[test]
fn a_survivor_takes_the_newer_archive() {
    recover_a_stale_survivor(true);
}

#[test]
fn a_survivor_with_a_readable_replica_of_the_archive_needs_no_further_flag() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let hosts = ["h1", "h2", "h3"].map(|name| Host::new(dir.path(), name, ""));
    // Every disk has a replica.
    let (operator, mut hosts) = Operator::with_profile(dir.path(), hosts, "1+5");
    let now = now_ms();
    operator.until("archived metadata", |status| status["archived_until_ms"].as_u64() > Some(now));
    operator.until_healthy();
    hosts.iter_mut().for_each(|host| host.kill());
    let said = operator.order(&["recover", "--force-survivor", "--config", &hosts[0].config()]);
    assert!(said.contains("on unreachable devices") && said.contains("the only metadata member"), "{said}");
}

/// The archive is readable if the storage nodes run during the recovery.
fn recover_a_stale_survivor(has_archive: bool) {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let cluster = Cluster::up(&dir.path().join("c"), &[]);
    cluster.client(0).create_bucket("kept");
    let mut create = Command::new(common::holdfast());
    create.args(["user", "create", "alice", "--password-stdin", "--operator"]).arg(cluster.operator());
    assert!(feed(create, PASSWORD).status.success());
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let sync = cluster.sync("gateway-1");
    let connect = || runtime.block_on(Connection::open(&sync, None, None)).expect("a connection");
    let old_connection = connect();
    let device = runtime.block_on(door::pair(&old_connection, "alice"));
    let old_epoch = runtime.block_on(epoch(&old_connection, &device)).expect("a sign-in");
    put_all(&cluster.client(0), 0..9);
    // The gateways keep running, and see changes that the survivor lacks.
    cluster.script("kill", &["meta-2"]);
    (0..50).for_each(|number| cluster.client(0).put(&format!("/kept/lost-{number}"), b"lost"));
    cluster.order(&["user", "create", "bob"]);
    check_all(&cluster.client(0), 0..1);
    let now_ms = std::time::UNIX_EPOCH.elapsed().expect("a time").as_millis() as u64;
    cluster.until("all is archived", |status| status["archived_until_ms"].as_u64() > Some(now_ms));
    for member in ["meta-1", "meta-3"] {
        cluster.script("kill", &[member]);
        wipe(&cluster.dir(member).join("data"));
    }
    let config = cluster.dir("meta-2").join("config.toml").display().to_string();
    let stopped: Vec<String> =
        (1..=6).filter(|_| !has_archive).map(|number| format!("storage-{number}")).collect();
    for node in &stopped {
        cluster.script("kill", &[node]);
    }
    let mut args = vec!["--force-survivor", "--config", &config];
    if !has_archive {
        let (good, text) = operate(&cluster.operator(), &[&["recover"], &args[..]].concat());
        assert!(!good && text.contains("Check that all other hosts with disks are running"), "{text}");
        assert!(text.contains("--identity-only"), "{text}");
        args.push("--accept-missing");
    }
    let text = recover(&args);
    assert_eq!(text.contains("has missed is lost"), !has_archive, "{text}");
    assert_eq!(text.contains("do not start this host"), !has_archive, "{text}");
    for node in &stopped {
        cluster.script("start", &[node, "--no-wait"]);
        common::eventually("it listens", || std::net::TcpStream::connect(address(&cluster, node)).is_ok());
    }
    assert!(
        text.contains("meta-2 is now the only metadata member. Removed members: meta-1, meta-3"),
        "{text}"
    );
    // A second run keeps the recovered copy, and says again whether that lacks changes.
    let text = recover(&["--force-survivor", "--config", &config]);
    assert!(text.contains("Using this copy"), "{text}");
    assert_eq!(text.contains("an earlier recovery of this host has left them out"), !has_archive, "{text}");
    assert_eq!(text.contains("drops all that was written since that recovery"), !has_archive, "{text}");
    cluster.script("start", &["meta-2"]);
    until_serving(&cluster);
    check_all(&cluster.client(1), 0..9);
    assert_eq!(cluster.order(&["user", "list"]).contains("bob"), has_archive);
    assert_eq!(cluster.client(1).request("GET", "/kept/lost-49", &[], b"").status == 200, has_archive);
    put_all(&cluster.client(0), 9..12);
    check_all(&cluster.client(1), 9..12);
    let answer = runtime.block_on(door::call(&old_connection, Asked::ListDevices(ListDevices {})));
    assert!(!matches!(answer, Ok(Some(_))), "a connection of the old epoch is served: {answer:?}");
    assert_ne!(runtime.block_on(epoch(&connect(), &device)).expect("a sign-in"), old_epoch);
    cluster.order(&["user", "disable", "alice"]);
    assert_eq!(runtime.block_on(epoch(&connect(), &device)), None, "the gateway missed a revocation");
    let status = cluster.status();
    assert_eq!(status["voters"].as_array().map(Vec::len), Some(1), "{status}");
}
