//! Where a mount can be, and how it starts and ends.

use super::harness::{Mount, has_fuse, proxied_device, unsent};
use crate::common::{
    devices::{Device, World},
    eventually,
};
use serde_json::{Value, json};
use std::fs;

#[test]
fn mounts_stay_apart_from_synced_folders_and_end_with_the_account() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    world.operate(&["user", "create", "bob", "--password-stdin"]);
    let mut device = world.device("laptop");
    device.run(&["spaces", "create", "docs"]);
    device.run(&["sync", "add", "docs", &device.path("")]);
    world.client().put("/docs/plan", b"text");
    fs::create_dir_all(world.dir.path().join("full/folder")).expect("the folder is made");
    for (place, space, reason) in [
        ("laptop/inside", "docs", "is inside the synced folder"),
        ("laptop", "docs", "is the synced folder"),
        ("home-laptop", "docs", "HF_HOME"),
        ("home-laptop/inside", "docs", "HF_HOME"),
        ("full", "docs", "not empty"),
        ("empty", "missing", "missing"),
    ] {
        let mount = Mount::at(&device, place);
        let message = device.refused(&["mount", &mount.top, space]);
        assert!(message.contains(reason), "{place}: {message}");
        mount.assert_removed();
    }
    assert!(device.refused(&["mount", &device.path("x"), "--cache-size", "1MiB"]).contains("at least 16MiB"));
    assert!(device.refused(&["unmount", &device.path("")]).contains("is not a mount"));
    device.refused(&["pin", &device.path("")]);

    // A second handle on the same state directory, because starting the daemon borrows the device.
    let same = Device { home: device.home.clone(), root: device.root.clone(), daemon: None, transport: None };
    let mut mount = Mount::at(&same, "outer/cloud");
    mount.start_in_foreground(&["docs"]);
    let status: Value = serde_json::from_slice(&device.output(&["status", "--json"]).stdout).expect("JSON");
    assert_eq!((&status["daemon"], &status["mounts"][0]["directory"]), (&json!(false), &json!(mount.top)));
    assert!(String::from_utf8_lossy(&device.output(&["status"]).stdout).contains("cloud -> docs mount"));
    mount.kill();
    let (inside, outer) = (format!("{}/new", mount.top), mount.top.trim_end_matches("/cloud"));
    assert!(device.refused(&["sync", "add", "docs", outer]).contains("contains the mount"));
    assert!(device.refused(&["sync", "move", &device.path(""), &inside]).contains("is inside the mount"));

    device.start();
    eventually("the daemon restores the mount", || mount.text("plan").as_deref() == Some("text"));
    assert!(device.refused(&["sync", "add", "docs", &inside]).contains("is inside the mount"));
    assert!(device.refused(&["mount", &mount.top]).contains("is the mount of docs"));
    mount.start(&["docs"]);

    device.kill();
    device.login(&world.sync, "bob", "laptop");
    mount.assert_removed();
}

#[test]
fn unmounting_uploads_edits_or_refuses_and_force_saves_them() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    let (device, proxy) = proxied_device(&world, "alice", "laptop");
    device.run(&["spaces", "create", "docs"]);
    let mut mount = Mount::at(&device, "cloud");
    mount.start(&["docs"]);
    mount.write("plan", "uploaded");
    device.run(&["unmount", &mount.top]);
    mount.assert_removed();
    assert_eq!(world.client().get("/docs/plan"), b"uploaded");

    mount.start_in_foreground(&["docs"]);
    assert_eq!(mount.names(""), ["plan"]);
    assert_eq!(mount.text("plan").as_deref(), Some("uploaded"));
    proxy.disconnect();
    mount.shell("printf ', edited' >> plan; mkdir folder; printf new > folder/new");
    let message = device.refused(&["unmount", &mount.top]);
    assert!(message.contains("--force"), "{message}");
    assert_eq!(mount.text("folder/new").as_deref(), Some("new"), "the mount stays");
    mount.kill();
    let message = device.refused(&["unmount", &mount.top]);
    assert!(message.contains("--force"), "a stopped mount keeps its edits too: {message}");

    let output = device.output(&["unmount", "--force", &mount.top]);
    let message = String::from_utf8_lossy(&output.stderr);
    let folder = device.home.join("unsent").display().to_string();
    assert!(output.status.success() && message.contains(&folder), "{message}");
    mount.assert_removed();
    assert_eq!(unsent(&device, "plan").as_deref(), Some("uploaded, edited"));
    assert_eq!(unsent(&device, "folder/new").as_deref(), Some("new"));
    assert_eq!(world.client().list("docs", ""), ["plan"]);
}
