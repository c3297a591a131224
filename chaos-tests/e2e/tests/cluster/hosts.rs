//! Hosts with several roles that lose a disk, their metadata or their whole data directory.

use crate::common::{
    Client, eventually, free_address,
    hosts::{Host, Operator, length, operate},
    noise,
};
use serde_json::Value;
use std::{
    fs,
    net::TcpStream,
    path::Path,
    time::{SystemTime, UNIX_EPOCH},
};

pub fn fill(client: &Client) {
    client.create_bucket("box");
    (0..5).for_each(|n| client.put(&format!("/box/{n}"), &noise(n, 50_000)));
}

pub fn check(client: &Client) {
    (0..5).for_each(|n| assert!(client.get(&format!("/box/{n}")) == noise(n, 50_000), "object {n}"));
}

fn until_archived(operator: &Operator) {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("a clock").as_millis() as u64;
    operator.until("archived metadata", |status| status["archived_until_ms"].as_u64() > Some(now));
}

/// The ID of the device in `dir`.
pub fn device_in(dir: &Path) -> String {
    let text = fs::read_to_string(dir.join("device.toml")).expect("a device");
    text.lines().find_map(|line| line.strip_prefix("slot = ")).expect("its ID").to_owned()
}

fn device<'a>(status: &'a Value, id: &str) -> &'a Value {
    let mut all = status["devices"].as_array().into_iter().flatten();
    all.find(|device| device["device"].as_u64() == id.parse().ok()).unwrap_or(&Value::Null)
}

pub fn rejoin(operator: &Operator, host: &mut Host) {
    operator.until_shown("the host is down", &["node", "list"], |nodes| {
        nodes.as_array().into_iter().flatten().all(|node| node["name"] != host.name || node["state"] != "up")
    });
    let order = operator.json(&["node", "rejoin", "--meta", &host.name]);
    host.start(&[
        "--join",
        order["join"].as_str().expect("a member"),
        "--token",
        order["token"].as_str().expect("a token"),
    ]);
}

/// A single host with two disks and the profile 1+1.
pub fn single(root: &Path) -> (Operator, Host) {
    let mut host = Host::new(root, "one", "");
    host.configure_single("ec = '1+1'", 2);
    host.start(&[]);
    (Operator::new(host.data(), &host.log()), host)
}

#[test]
fn no_disk_enters_service_without_an_order_and_a_dead_one_fails_alone() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (operator, mut host) = single(dir.path());
    fill(&operator.client(&host));
    let added = host.dir.join("added");
    let add = || {
        fs::create_dir(&added).expect("a directory");
        operator.order(&["device", "add", "local", &added.display().to_string()]);
        device_in(&added)
    };
    let removed = add();
    operator.order(&["device", "drain", &removed]);
    operator.until("the disk is empty", |status| device(status, &removed)["empty"] == true);
    operator.order(&["device", "remove", &removed]);
    host.stop();

    // One disk is unplugged after its removal, and another one is unreadable.
    fs::remove_dir_all(&added).expect("a removal");
    for file in ["device.toml", "segments/device.toml"] {
        fs::write(host.disk(1).join(file), "garbage").expect("a write");
    }
    host.start(&[]);
    check(&operator.client(&host));
    assert!(!added.exists(), "the removed disk's directory was created again");
    operator.until("the dead disk is shown", |status| {
        device(status, "0")["up"] == true && device(status, "1")["up"] == false && status["healthy"] == false
    });
    host.stop();

    // An empty directory may be a disk that is not mounted.
    fs::remove_dir_all(host.disk(1)).expect("a removal");
    host.start(&[]);
    assert!(!host.disk(1).exists() && host.log().contains("holdfast device replace 1"), "{}", host.log());
    operator.until("the other disk is up, and the status says why this one is not", |status| {
        device(status, "0")["up"] == true && status["problems"].to_string().contains("is empty, but device 1")
    });
    let status = operator.order(&["status"]);
    assert!(
        !status.contains("unknown while devices are missing") && status.contains("\nmanual "),
        "{status}"
    );
    assert_eq!(host.log().matches("is empty, but device 1").count(), 1, "{}", host.log());
    assert!(operator.refused(&["device", "replace", "0"]).contains("last copies"));
    assert!(operator.order(&["device", "replace", "0", "--skip-checks"]).contains("was in service"));
    assert!(!operator.order(&["device", "replace", "1"]).contains("was in service"));
    operator.until_healthy();
    assert_ne!(add(), removed);
    check(&operator.client(&host));
}

#[test]
fn a_data_directory_is_not_taken_over_by_another_cluster() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (operator, mut host) = single(dir.path());
    fill(&operator.client(&host));
    until_archived(&operator);
    host.stop();
    let key = fs::read(host.data().join("recovery.key")).expect("a recovery key");
    let other_operator = dir.path().join("operator");
    let init = |host: &Host| operate(&other_operator, &["cluster", "init", "--config", &host.config()]);
    host.configure("", 2);
    let (succeeded, text) = init(&host);
    assert!(!succeeded && text.contains("belongs to a single host"), "{text}");

    // A token of another cluster is refused, and so is a single host in that cluster's directory.
    let mut other = Host::new(dir.path(), "other", "");
    assert!(init(&other).0);
    other.spawn(&[]);
    let token = operate(&other_operator, &["cluster", "token", "create", "--role", "meta"]).1;
    let text = operator.refused(&[
        "server",
        "--config",
        &host.config(),
        "--join",
        &other.listen,
        "--token",
        token.trim(),
    ]);
    assert!(text.contains("another cluster"), "{text}");
    other.kill();
    other.configure_single("ec = '1+1'", 2);
    assert!(operator.refused(&["server", "--config", &other.config()]).contains("of a cluster host"));

    // Only the disks and the recovery key are left.
    fs::remove_dir_all(host.data()).expect("a removal");
    fs::remove_dir_all(&other_operator).expect("a removal");
    let (succeeded, text) = init(&host);
    assert!(!succeeded && text.contains("is a device of another cluster"), "{text}");
    let kept = dir.path().join("kept.key");
    fs::write(&kept, &key).expect("a write");
    host.configure_single("ec = '1+1'", 2);
    operator.order(&[
        "recover",
        "--from-devices",
        "--config",
        &host.config(),
        "--key",
        &kept.display().to_string(),
    ]);
    host.start(&[]);
    check(&operator.client(&host));
    assert_eq!(fs::read(host.data().join("recovery.key")).expect("a recovery key"), key);
    operator.until_healthy();

    // A restart does not bring back a key that was rotated away.
    let new_key = operator.json(&["key", "rotate-root"]);
    host.stop();
    host.start(&[]);
    assert_eq!(operator.client(&host).request("GET", "/box/0", &[], b"").status, 403);
    let kept = fs::read_to_string(host.data().join("credentials.toml")).expect("kept keys");
    assert!(kept.contains(new_key["access_key"].as_str().expect("a key")), "{new_key}");
}

#[test]
fn a_reinstalled_host_rejoins_with_its_disks_and_a_drain_outlasts_an_outage() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (operator, [h1, _h2, mut h3]) = Operator::of_three_hosts(dir.path(), "out_after = '4s'");
    fill(&operator.client(&h1));
    assert!(operator.refused(&["node", "rejoin", "h3"]).contains("is running"));
    let (kept, drained) = (device_in(&h3.disk(0)), device_in(&h3.disk(1)));
    operator.order(&["device", "drain", &drained]);
    h3.kill();
    operator.until("the disks are out", |status| {
        [&kept, &drained].iter().all(|id| device(status, id)["duty"] == "out")
    });
    fs::remove_dir_all(h3.data().join("meta")).expect("a removal");
    h3.start(&[]);
    operator.until("the host serves and does not vote", |status| {
        status["members_down"] == 1 && status.to_string().contains("member_stopped")
    });
    check(&operator.client(&h3));
    h3.kill();
    fs::remove_dir_all(h3.data()).expect("a removal");
    rejoin(&operator, &mut h3);
    operator.until("both disks are back as they were", |status| {
        device(status, &kept)["duty"] == "serving" && device(status, &drained)["duty"] == "draining"
    });
    operator.until("three voters", |status| length(&status["voters"]) == 3 && status["healthy"] == true);
    assert_eq!(length(&operator.json(&["device", "list"])), 6);
    check(&operator.client(&h3));
}

#[test]
fn hosts_with_all_roles_recover_from_the_loss_of_all_metadata() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (operator, mut hosts) = Operator::of_three_hosts(dir.path(), "");
    fill(&operator.client(&hosts[0]));
    until_archived(&operator);
    for host in &mut hosts {
        let members = || {
            fs::read_to_string(host.data().join("identity.toml"))
                .expect("an identity")
                .matches("127.0.0.1")
                .count()
        };
        eventually("the host knows all members", || members() == 3);
    }
    hosts.iter_mut().for_each(|host| host.kill());
    let [h1, h2, h3] = &mut hosts;
    for lost in [h1.data().join("meta"), h2.data().join("meta"), h3.data()] {
        fs::remove_dir_all(lost).expect("a removal");
    }
    operator.order(&["recover", "--from-devices", "--identity-only", "--config", &h3.config()]);
    for host in [&mut *h2, &mut *h3] {
        host.spawn(&[]);
        host.until_logged("so it does not vote");
        eventually("it listens", || TcpStream::connect(&host.listen).is_ok());
    }
    let text = operator.order(&["recover", "--from-devices", "--config", &h1.config()]);
    assert!(!text.contains("could not be reached"), "{text}");
    h1.start(&[]);
    for host in [h2, h3] {
        host.until_logged("ready ");
        check(&operator.client(host));
        host.stop();
        rejoin(&operator, host);
        operator.until_healthy();
    }
    operator.until("three voters", |status| length(&status["voters"]) == 3);
    check(&operator.client(h1));
}

#[test]
fn a_host_that_others_cannot_reach_is_reported() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let mut first = Host::new(dir.path(), "first", "");
    first.configure_single(&format!("ec = '1+1'\nlisten = '{}'", first.listen), 2);
    first.start(&[]);
    let operator = Operator::new(first.data(), &first.log());
    let mut hidden = Host::new(dir.path(), "hidden", &format!("advertise = '{}'", free_address()));
    let text = fs::read_to_string(hidden.config())
        .expect("its file")
        .replace("'meta', 'storage', 'gateway'", "'storage'");
    fs::write(hidden.config(), text).expect("a write");
    operator.join(&mut hidden, &first.listen);
    operator.until("the wrong address is shown", |status| {
        status["healthy"] == false && status.to_string().contains("host_unreachable")
    });
}
