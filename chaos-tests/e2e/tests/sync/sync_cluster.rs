//! Devices against a cluster of several hosts, some of which are killed in the middle of what they do.

use crate::common;
use common::{
    cluster::Cluster,
    devices::{Device, PASSWORD, agree, feed},
    eventually,
    network::{Fate, Network, relay, relay_in_turn},
    noise,
};
use std::{fs, path::Path, process::Command, sync::atomic::Ordering};

fn cluster_with_alice(dir: &Path) -> Cluster {
    let cluster = Cluster::up(&dir.join("cluster"), &["--storage", "4", "--profile", "2+2"]);
    let mut create = Command::new(common::holdfast());
    create.args(["user", "create", "alice", "--password-stdin", "--operator"]).arg(cluster.operator());
    let created = feed(create, PASSWORD);
    assert!(created.status.success(), "{}", String::from_utf8_lossy(&created.stderr));
    cluster
}

fn pair(dir: &Path, name: &str, address: &str) -> Device {
    let device = Device {
        home: dir.join(format!("home-{name}")),
        root: dir.join(name),
        daemon: None,
        transport: None,
    };
    device.login(address, "alice", name);
    device
}

/// What a device has sent since its daemon was started.
fn sent(device: &Device) -> u64 {
    let shown: serde_json::Value =
        serde_json::from_str(&device.run(&["sync", "status", "--json"])).expect("status is JSON");
    shown[0]["sent"].as_u64().expect("a number")
}

#[test]
fn where_tcp_leads_to_another_gateway_than_udp_it_is_not_taken() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let cluster = cluster_with_alice(dir.path());
    let balancer = Network::to(&cluster.sync("gateway-1"));
    relay(&balancer.address, &cluster.sync("gateway-2"), u64::MAX, Fate::Breaks);
    let laptop = pair(dir.path(), "laptop", &balancer.address);
    laptop.run(&["spaces", "create", "docs"]);
    let (film, data) = (dir.path().join("film"), noise(1, 64 << 20));
    fs::write(&film, &data).expect("it is written");
    laptop.run(&["cp", &film.display().to_string(), "docs:film"]);
    assert!(cluster.client(1).request("GET", "/docs/film", &[], b"").body == data);
    assert!(balancer.habits.carried_bytes.load(Ordering::Relaxed) > 64 << 20);
}

#[test]
fn behind_a_load_balancer_a_commit_reaches_the_gateway_that_took_the_upload() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (cluster, balancer) = (cluster_with_alice(dir.path()), common::free_address());
    let gateways = ["gateway-1", "gateway-2"].map(|gateway| cluster.sync(gateway));
    relay_in_turn(&balancer, gateways.into(), u64::MAX, Fate::Breaks);
    let mut laptop = pair(dir.path(), "laptop", &balancer);
    laptop.transport = Some("tcp");
    laptop.run(&["spaces", "create", "docs"]);
    laptop.run(&["sync", "add", "docs", &laptop.root.display().to_string()]);
    const BYTES: usize = 1 << 20;
    // Downloads run side by side, which leaves several idle connections for the later calls.
    (100..108).for_each(|seed| cluster.client(0).put(&format!("/docs/{seed}"), &noise(seed, 2 * BYTES)));
    laptop.start();
    laptop.wait();
    for round in 0..8 {
        let before = sent(&laptop);
        fs::write(laptop.root.join(round.to_string()), noise(round, BYTES)).expect("it is written");
        laptop.wait();
        assert!(sent(&laptop) - before < 2 * BYTES as u64, "file {round} was uploaded more than once");
        assert!(cluster.client(0).get(&format!("/docs/{round}")) == noise(round, BYTES));
    }
}

#[test]
fn whichever_host_dies_in_the_middle_of_an_upload_all_of_it_arrives() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let mut cluster = cluster_with_alice(dir.path());
    let mut laptop = pair(dir.path(), "laptop", &cluster.sync("gateway-1"));
    let mut desk = pair(dir.path(), "desk", &cluster.sync("gateway-2"));
    laptop.run(&["spaces", "create", "docs"]);
    for device in [&mut laptop, &mut desk] {
        device.run(&["sync", "add", "docs", &device.root.display().to_string()]);
        device.start();
    }
    let leader = cluster.leader();
    for (number, node) in [leader.as_str(), "storage-1", "gateway-1"].into_iter().enumerate() {
        // So that there is a middle.
        laptop.run(&["sync", "limit", "--up", "2MiB"]);
        let before = sent(&laptop);
        fs::write(laptop.root.join(format!("large-{number}")), noise(number as u64, 24 << 20))
            .expect("it is written");
        for small in 0..50 {
            laptop.write(&format!("{node}/{small}"), &format!("{small} while {node} dies"));
        }
        eventually("a part is sent", || sent(&laptop) > before + (4 << 20));
        cluster.script("kill", &[node]);
        assert!(sent(&laptop) < before + (22 << 20), "{node} died too late");
        laptop.run(&["sync", "limit", "--up", "none"]);
        if node == "gateway-1" {
            // Nobody else is where the device looks for it.
            cluster.script("start", &[node]);
        }
        agree(&[&laptop, &desk]);
        cluster.restart(&[]);
        cluster.until_healthy();
    }
    // Whichever gateway a device goes on with knows what was agreed with the other.
    let (first, second) = (cluster.sync("gateway-1"), cluster.sync("gateway-2"));
    for (device, from, to, gone) in
        [(&mut laptop, &first, &second, "storage-1/0"), (&mut desk, &second, &first, "storage-1/1")]
    {
        device.kill();
        fs::remove_file(device.root.join(gone)).expect("it is deleted");
        let account = device.home.join("account.json");
        let text = fs::read_to_string(&account).expect("it is read");
        assert!(text.contains(from), "{text}");
        fs::write(&account, text.replace(from, to)).expect("it is written");
        device.start();
    }
    agree(&[&laptop, &desk]);
    assert!(!laptop.has("storage-1/0") && !desk.has("storage-1/1"), "{:?}", laptop.tree());
    let client = cluster.client(1);
    for number in 0..3 {
        let name = format!("large-{number}");
        let expected = noise(number, 24 << 20);
        assert!(fs::read(desk.root.join(&name)).is_ok_and(|bytes| bytes == expected), "{name}");
        let response = client.request("GET", &format!("/docs/{name}"), &[], b"");
        assert!(response.status == 200 && response.body == expected, "{name} by S3: {}", response.status);
    }
}
