//! The daemon recovers from corrected permissions, freed quota and moved folders. These tests do not ask it with `sync wait`.

use crate::common::{
    self, can,
    devices::{Device, World, agree, hf},
    eventually,
    mounted::Mounted,
    possible, succeeds,
};
use std::{fs, os::unix::fs::MetadataExt, process::Command};

fn status(device: &Device) -> String {
    device.run(&["sync", "status"])
}

#[test]
fn a_corrected_permission_and_a_raised_quota_are_noticed() {
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    a.write("archive/one", "text");
    agree(&[&a, &b]);
    // Root ignores permissions.
    let bounds = "--bounding-set=-dac_override,-dac_read_search";
    if succeeds("setpriv", &[bounds, "true"]) {
        a.kill();
        a.start_as(Command::new("setpriv").args([bounds, "--"]).arg(hf()).arg("daemon"));
    }
    a.shell("chmod a-w archive");
    b.write("archive/two", "text");
    b.wait();
    world.operate(&["user", "quota", "alice", "100000"]);
    fs::write(a.root.join("large"), common::noise(1, 200_000)).expect("it is written");
    eventually("both are listed", || ["archive/two:", "large:"].iter().all(|path| status(&a).contains(path)));
    a.shell("chmod u+w archive");
    world.operate(&["user", "quota", "alice", "none"]);
    eventually("both are synced", || a.has("archive/two") && b.has("large"));
}

#[test]
fn a_renamed_folder_is_followed_and_a_copy_of_it_is_not() {
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    a.write("plan", "text");
    agree(&[&a, &b]);
    a.shell("cp -a ../laptop ../a-backup; mkdir ../work; mv ../laptop ../work/renamed");
    a.root = world.dir.path().join("work/renamed");
    a.write("later", "text");
    eventually("the folder is synced at its new place", || b.has("later"));
    assert!(status(&a).contains("work/renamed -> docs"));
}

#[test]
fn a_folder_is_moved_by_command_or_behind_a_link_without_a_download() {
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    a.write("d/plan", "text");
    agree(&[&a, &b]);
    let inode = |device: &Device| fs::metadata(device.root.join("d/plan")).expect("it is there").ino();
    let (before, place) = (inode(&a), |name: &str| world.dir.path().join(name).display().to_string());
    assert!(
        a.refused(&["sync", "move", &place("laptop"), &place("desk")]).contains("is not the synced folder")
    );
    assert!(a.refused(&["sync", "move", &place("laptop"), &place("laptop/d/x")]).contains("into itself"));
    a.run(&["sync", "move", &place("laptop"), &place("new/place")]);
    a.root = place("new/place").into();
    a.write("after the command", "text");
    agree(&[&a, &b]);
    a.kill();
    a.shell("cd ..; mv place other; ln -s other place");
    a.start();
    a.write("behind the link", "text");
    eventually("changes behind the link are noticed", || b.has("behind the link"));
    assert_eq!(inode(&a), before);
    a.run(&["versions", &place("new/other/d/plan")]);
    a.run(&["sync", "remove", &place("new/place")]);
}

#[test]
fn a_link_in_place_of_a_folder_is_reported_and_not_synced() {
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    for path in ["photos/one", "films/one", "plan"] {
        a.write(path, "text");
    }
    agree(&[&a, &b]);
    a.kill();
    a.shell("mv photos ../photos; ln -s ../photos photos");
    a.start();
    a.shell("mv films ../films");
    eventually("the deletion is synced", || !b.has("films"));
    a.shell("ln -s $(realpath ../films) films");
    assert!(a.refused(&["sync", "wait"]).contains("2 files are not synced"));
    assert_eq!(status(&a).matches("a symbolic link has replaced this folder").count(), 2);
    b.wait();
    assert_eq!(b.tree(), ["photos/", "photos/one=text", "plan=text"]);
    a.shell("rm photos films; mv ../photos ../films .");
    agree(&[&a, &b]);
    assert!(b.has("films/one") && b.has("photos/one"));
}

#[test]
fn on_fuse_every_download_is_synced_by_itself() {
    let world = World::new();
    let [a] = world.devices(["laptop"]);
    (0..30).for_each(|number| a.write(&number.to_string(), "text"));
    a.wait();
    let (mut b, behind, trace) =
        (world.device("desk"), world.dir.path().join("behind"), world.dir.path().join("trace"));
    [&behind, &b.root].into_iter().for_each(|path| fs::create_dir(path).expect("it is made"));
    let mounted = possible("mounting with bindfs", Mounted::from_afar(&behind, b.root.clone()));
    if mounted.is_none() || !can("strace", || succeeds("strace", &["-qq", "true"])) {
        return;
    }
    b.run(&["sync", "add", "docs", &b.path("")]);
    let options = ["-f", "-qq", "-y", "-e", "trace=fsync,syncfs", "-o"];
    b.start_as(Command::new("strace").args(options).arg(&trace).arg(hf()).arg("daemon"));
    let waited = b.output(&["sync", "wait", "--timeout", "60"]);
    b.run(&["daemon", "stop"]);
    b.daemon.take().expect("it was started").wait().expect("it ends");
    let calls = fs::read_to_string(trace).expect("it is there");
    assert!(waited.status.success() && !calls.contains("syncfs"), "{calls}");
    assert!(calls.matches("/.holdfast/tmp/").count() >= 30, "{calls}");
}
