//! A disk is slow, hangs or has read errors. The health names it, and the advised step helps.

use crate::{
    common::{Server, eventually, succeeds},
    disk_errors::{can_inject, check, prepared, put, segments, start_failing},
};
use serde_json::Value;
use std::path::Path;

/// Whether the metrics name the first disk with this code.
fn is_named(server: &Server, code: &str) -> bool {
    let series = format!("holdfast_device_fault{{code=\"{code}\",device=\"0\",host=\"local\"");
    server.metrics_page().lines().any(|line| line.starts_with(&series) && line.contains("devices/dev-0"))
}

fn devices(server: &Server) -> Vec<Value> {
    serde_json::from_str(&server.order(&["device", "list", "--json"])).expect("a list")
}

fn bytes_written_to_first_disk(server: &Server) -> u64 {
    let series = "holdfast_shard_put_bytes_total{device=\"0\"} ";
    server.metrics_page().lines().find_map(|line| line.strip_prefix(series)?.parse().ok()).expect("a series")
}

fn add_disk(server: &Server, dir: &Path) {
    std::fs::create_dir(dir).expect("a directory");
    server.order(&["device", "add", "local", &dir.to_string_lossy()]);
}

/// Sends the request of that release's `holdfast status`, which fails on a health code that it does not know.
fn health_for_release_0_2(data: &Path) -> String {
    let mut curl = std::process::Command::new("curl");
    curl.args(["--silent", "--noproxy", "*", "--header", "User-Agent:", "http://holdfast/v1/overview"]);
    let output = curl.arg("--unix-socket").arg(data.join("admin.sock")).output().expect("curl runs");
    serde_json::from_slice::<Value>(&output.stdout).expect("JSON")["status"]["health"].to_string()
}

#[test]
fn read_errors_outlast_a_restart_until_they_are_acknowledged() {
    let (_dir, data) = prepared();
    let server = Server::start(&data, &[]);
    for segment in segments(&data).filter(|segment| segment.exists()) {
        std::fs::write(segment, [7; 4096]).expect("a write");
    }
    server.order(&["scrub", "start"]);
    eventually("the disk is named", || is_named(&server, "device_read_errors"));
    eventually("the shard is repaired", || server.metric("holdfast_repaired_shards_total") > 0.0);
    eventually("the count is saved", || data.join("devices/dev-0/read-errors").exists());
    assert!(server.log().lines().any(|line| line.contains("read error on") && line.contains("dev-0")));
    server.order(&["job", "pause", "scrub"]);
    server.kill();

    let server = Server::start(&data, &[]);
    eventually("the disk is named again", || is_named(&server, "device_read_errors"));
    let current = server.order(&["status", "--json", "--data", data.to_str().expect("UTF-8")]);
    assert!(current.contains(r#""code": "device_read_errors""#), "{current}");
    let older = health_for_release_0_2(&data);
    assert!(older.contains("mixed_versions") && older.contains("device acknowledge 0"), "{older}");
    assert!(!older.contains("device_read_errors"), "{older}");
    // The sick disk is needed for the write quorum.
    std::fs::rename(data.join("devices/dev-1"), data.join("unplugged")).expect("a rename");
    eventually("another disk is out", || server.metric("holdfast_devices_out") == 1.0);
    put(&server, 1);
    server.order(&["device", "acknowledge", "0"]);
    server.kill();

    let server = Server::start(&data, &[]);
    eventually("the count is reset", || devices(&server)[0]["read_errors"] == 0);
    check(&server, 0..2);
}

#[test]
fn a_slow_disk_is_named_then_avoided_and_cleared_by_probes() {
    if !can_inject() {
        return;
    }
    let (dir, data) = prepared();
    // Probes do not write to the segments, so they find the disk fast.
    let server = start_failing(&data, "fdatasync", "delay_enter=1s", segments(&data));
    add_disk(&server, &dir.path().join("new"));
    let mut objects = 1..;
    eventually("the disk is named", || {
        objects.by_ref().take(1).for_each(|n| put(&server, n));
        is_named(&server, "device_slow")
    });
    eventually("writes avoid the disk", || {
        let before = bytes_written_to_first_disk(&server);
        objects.by_ref().take(10).for_each(|n| put(&server, n));
        // Less than one shard of these objects. The metadata archive still uses every group.
        bytes_written_to_first_disk(&server) - before < 70_000 / 4
    });
    assert!(devices(&server)[1..].iter().all(|device| device["faults"][0].is_null()));
    check(&server, 0..objects.start);
    eventually("the mark is cleared", || !is_named(&server, "device_slow"));
}

#[test]
fn a_hung_disk_blocks_no_start_no_drain_and_no_stop() {
    let (dir, data) = prepared();
    // Opening a named pipe blocks until it has a writer.
    let superblock = data.join("devices/dev-0/device.toml");
    std::fs::remove_file(&superblock).expect("a superblock");
    assert!(succeeds("mkfifo", &[&superblock.to_string_lossy()]));
    let server = Server::start(&data, &[]);
    eventually("the disk is named", || is_named(&server, "device_hung"));
    put(&server, 1);
    assert!(server.order(&["status"]).contains("holdfast device add local DIR"));
    add_disk(&server, &dir.path().join("new"));
    server.order(&["device", "drain", "0"]);
    eventually("the disk is drained", || devices(&server)[0]["empty"] == true);
    check(&server, 0..2);
    assert_eq!(server.stop(), Some(0));
}

#[test]
fn a_hung_disk_holds_up_no_write_that_another_group_can_take() {
    if !can_inject() {
        return;
    }
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().canonicalize().expect("a path").join("data");
    // With 2+1, a write needs every disk of its group.
    let server = Server::start(&data, &["--ec", "2+1"]);
    server.client().create_bucket("box");
    assert_eq!(server.stop(), Some(0));
    let server = start_failing(&data, "fdatasync", "delay_enter=28s", segments(&data));
    (0..10).for_each(|n| put(&server, n));
    // Less than one shard of these objects. The small shards of the metadata archive need no sync of a segment.
    assert!(bytes_written_to_first_disk(&server) < 70_000 / 2, "a write waited for the disk");
    check(&server, 0..10);
}
