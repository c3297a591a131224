//! Changing a pool while it serves.

use crate::common;
use common::{cluster::Cluster, eventually, noise};
use serde_json::Value;
use std::{
    process::Command,
    sync::atomic::{AtomicBool, Ordering},
};

fn body(seed: u64) -> Vec<u8> {
    noise(seed, [9_000, 40_000, 300_000][seed as usize % 3])
}

fn check_all(cluster: &Cluster, count: u64) {
    let client = cluster.client(0);
    for seed in 0..count {
        let found = client.request("GET", &format!("/kept/{seed}"), &[], b"");
        assert_eq!(
            (found.status, found.body == body(seed)),
            (200, true),
            "object {seed}\n{}",
            cluster.logs()
        );
    }
}

fn pool(cluster: &Cluster) -> Value {
    serde_json::from_str::<Value>(&cluster.order(&["pool", "list", "--json"])).expect("JSON")[0].take()
}

/// Recovers the only metadata member from the archive in the pool.
fn lose_and_recover_metadata(cluster: &Cluster) {
    let now = std::time::UNIX_EPOCH.elapsed().expect("a clock after 1970").as_millis() as u64;
    cluster.until("archived metadata", |status| status["archived_until_ms"].as_u64() > Some(now));
    cluster.script("kill", &["meta-1"]);
    std::fs::remove_dir_all(cluster.dir("meta-1").join("data")).expect("it is there");
    let config = std::fs::read_to_string(cluster.dir("storage-1").join("config.toml")).expect("a file");
    let listen = config.lines().find_map(|line| line.strip_prefix("listen = ")).expect("an address");
    let mut recover = Command::new(common::holdfast());
    recover.args(["recover", "--from-devices", "--storage", listen.trim_matches('"')]);
    recover.arg("--config").arg(cluster.dir("meta-1").join("config.toml"));
    let output = recover.arg("--operator").arg(cluster.operator()).output().expect("the program runs");
    assert!(output.status.success(), "{output:?}");
    cluster.script("start", &["meta-1"]);
    cluster.until_healthy();
}

#[test]
fn a_pool_changes_domain_and_profile_across_a_restart_and_then_survives_a_rack() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let options = "--meta 1 --gateways 1 --storage 6 --racks 3 --profile 2+1 --domain device --out-after 1h";
    let mut cluster = Cluster::up(&dir.path().join("c"), &options.split(' ').collect::<Vec<_>>());
    let client = cluster.client(0);
    client.create_bucket("kept");
    (0..24).for_each(|seed| client.put(&format!("/kept/{seed}"), &body(seed)));
    cluster.until_healthy();
    assert!(cluster.refused(&["pool", "set", "--profile", "8+4"]).contains("needs 12 devices"));
    assert!(cluster.refused(&["pool", "set", "--domain", "zone"]).contains("there are 1"));
    assert!(cluster.refused(&["pool", "set", "--groups", "0"]).contains("between 1 and"));

    // Two changes in a row, with writes to each layout. Nothing is rewritten yet.
    cluster.order(&["job", "pause", "compaction"]);
    let said = cluster.order(&["pool", "set", "--profile", "4+2", "--domain", "rack", "--groups", "8"]);
    assert!(said.contains("writes stop while one rack is down"), "{said}");
    (24..36).for_each(|seed| client.put(&format!("/kept/{seed}"), &body(seed)));
    let said = cluster.order(&["pool", "set", "--profile", "3+3"]);
    assert!(!said.contains("warning"), "{said}");
    cluster.nodes().iter().for_each(|node| drop(cluster.script("kill", &[node])));
    cluster.restart(&[]);
    cluster.until("no problem but the paused change", |status| {
        let is_expected = |reason: &Value| {
            reason["advisory"] == true || reason["code"] == "pool_changing" || reason["code"] == "job_paused"
        };
        let reasons = status["health"]["reasons"].as_array();
        status["healthy"] == false && reasons.is_some_and(|reasons| reasons.iter().all(is_expected))
    });
    let change = pool(&cluster)["change"].take();
    assert_eq!(change["from"], serde_json::json!(["2+1 over devices", "4+2 over racks"]));
    assert!(change["packs_left"].as_u64() >= Some(36), "{change}");
    assert!(cluster.order(&["pool", "list"]).contains("is being rewritten from 2+1 over devices"));

    // No request fails while the data is rewritten.
    let (done, client) = (AtomicBool::new(false), cluster.client(0));
    let count = std::thread::scope(|scope| {
        let load = scope.spawn(|| {
            let mut next = 36;
            while !done.load(Ordering::Relaxed) && next < 400 {
                client.put(&format!("/kept/{next}"), &body(next));
                let found = client.request("GET", &format!("/kept/{}", next % 36), &[], b"");
                assert_eq!((found.status, found.body == body(next % 36)), (200, true));
                next += 1;
            }
            next
        });
        cluster.order(&["job", "resume", "compaction"]);
        eventually("the change is done", || pool(&cluster)["change"].is_null());
        done.store(true, Ordering::Relaxed);
        load.join().expect("every request succeeds")
    });
    let groups: Value = serde_json::from_str(&cluster.order(&["pg", "list", "--json"])).expect("JSON");
    assert_eq!(groups.as_array().map(|all| all.len() as u64), pool(&cluster)["groups"].as_u64());

    lose_and_recover_metadata(&cluster);
    for node in ["storage-2", "storage-5"] {
        cluster.script("kill", &[node]);
    }
    cluster.client(0).put(&format!("/kept/{count}"), &body(count));
    check_all(&cluster, count + 1);
}

#[test]
fn placement_groups_are_added_when_the_devices_double() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let options =
        ["--meta", "1", "--gateways", "1", "--storage", "2", "--profile", "1+1", "--domain", "node"];
    let cluster = Cluster::up(&dir.path().join("c"), &options);
    let client = cluster.client(0);
    client.create_bucket("kept");
    cluster.until_healthy();
    cluster.order(&["pool", "set", "--groups", "4"]);
    (0..6).for_each(|seed| client.put(&format!("/kept/{seed}"), &body(seed)));
    eventually("the change is done", || pool(&cluster)["change"].is_null());
    assert_eq!(pool(&cluster)["groups"], 4);
    cluster.script("add-storage", &[]);
    cluster.script("add-storage", &[]);
    eventually("groups are added", || pool(&cluster)["groups"] == 128);
    (6..12).for_each(|seed| client.put(&format!("/kept/{seed}"), &body(seed)));
    check_all(&cluster, 12);
}
