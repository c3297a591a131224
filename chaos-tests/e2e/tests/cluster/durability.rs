//! The durability estimate follows a cluster's settings, rebuilds and damage.

use crate::{
    admin::{curl, json},
    common::{cluster::Cluster, eventually, mounted::Image, noise, possible, succeeds},
};
use rustix::fs::{IFlags, ioctl_getflags};
use std::fs::{self, File};

#[test]
fn the_estimate_follows_settings_rebuilds_and_damage() {
    let dir = tempfile::tempdir().unwrap();
    let options =
        ["--meta", "1", "--storage", "3", "--gateways", "1", "--profile", "1+2", "--out-after", "7d"];
    let cluster = Cluster::up(&dir.path().join("c"), &options);
    cluster.until_healthy();
    let estimate = || json(&cluster, &["durability"]);
    let whole = estimate();
    assert!(whole["detect_hours"] == 168.0 && whole["sources"]["scrub"] == "configured", "{whole:#}");
    assert_eq!(whole["sources"]["rate"], "assumed");
    let token = cluster.order(&["admin", "create", "a dashboard", "--read-only"]);
    let (status, wide) =
        curl(&cluster, Some(token.trim()), "GET", "/v1/durability?what_if=profile=8+4,hosts=12", None);
    assert!(status == 200 && wide["shards"] == 12 && wide["sources"]["profile"] == "what_if", "{wide:#}");

    cluster.script("kill", &["storage-1"]);
    cluster.client(0).create_bucket("box");
    cluster.client(0).put("/box/object", &noise(1, 5 << 20));
    let damaged = estimate();
    assert!(damaged["object_nines"].as_f64() < whole["object_nines"].as_f64(), "{damaged:#}");
    let status = cluster.status();
    assert!(status["durability"].as_str().unwrap().contains("redundancy is down to 1 of 2"), "{status:#}");

    cluster.script("start", &["storage-1"]);
    eventually("the rebuild is measured", || {
        let now = estimate();
        now["sources"]["rate"] == "measured" && now["damage"] == serde_json::json!([])
    });
    assert!(cluster.order(&["durability"]).contains("rate      measured"));
}

#[test]
fn subvolumes_of_one_btrfs_are_one_disk_and_segments_are_not_copied_on_write() {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path().join("c");
    let Some(image) = possible("making a disk", Image::btrfs(root.clone(), 2048)) else { return };
    // Mounting loads the kernel's module, if there is one.
    let mounted = image.mount();
    if !fs::read_to_string("/proc/filesystems").unwrap().contains("btrfs") {
        return eprintln!("SKIPPED: this kernel has no btrfs");
    }
    let Some(_mounted) = possible("mounting btrfs", mounted) else { return };
    fs::write(root.join(".holdfast-local-cluster"), "").unwrap();
    let disks = ["storage-1", "storage-2", "storage-3"].map(|host| root.join(host).join("disk-1"));
    for disk in &disks {
        fs::create_dir(disk.parent().unwrap()).unwrap();
        assert!(succeeds("btrfs", &["subvolume", "create", disk.to_str().unwrap()]));
    }
    let cluster =
        Cluster::up(&root, &["--meta", "1", "--storage", "3", "--gateways", "1", "--profile", "2+1"]);
    cluster.until_healthy();
    assert_eq!(cluster.status()["capacity"]["raw_total"], 2u64 << 30);
    assert_eq!(json(&cluster, &["durability"])["sources"]["layout"], "measured");

    cluster.client(0).create_bucket("box");
    cluster.client(0).put("/box/object", &noise(1, 100_000));
    let segment = File::open(disks[0].join("segments/segment-00000000")).unwrap();
    assert!(ioctl_getflags(segment).unwrap().contains(IFlags::NOCOW));
}
