//! Reading on demand, the cache and pins.

use super::harness::{MIB, Mount, has_fuse, read_at};
use crate::common::{self, devices::World, eventually, network::Network, noise};
use std::{
    fs::{self, File},
    os::unix::fs::MetadataExt,
    path::Path,
    process::Command,
    sync::atomic::Ordering,
    time::{Duration, Instant},
};

#[test]
fn a_mount_shows_spaces_and_shares_and_follows_their_changes() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    world.operate(&["user", "create", "bob", "--password-stdin"]);
    let [laptop] = world.devices(["laptop"]);
    laptop.write("team/plan", "from a device");
    laptop.age("team/plan");
    laptop.write("private", "not shared");
    laptop.shell("ln -s plan team/link; cp /bin/echo team/echo");
    laptop.wait();
    let (s3, old, new) = (world.client(), noise(1, 3 * MIB), noise(2, 2 * MIB));
    s3.put("/docs/team/object", &old);
    laptop.run(&["spaces", "create", "music"]);
    let mount = Mount::at(&laptop, "cloud");
    mount.start(&[]);

    assert_eq!(mount.names(""), ["docs", "music"]);
    assert_eq!(mount.names("docs/team"), ["echo", "link", "object", "plan"]);
    assert_eq!(mount.text("docs/team/link").as_deref(), Some("from a device"));
    assert_eq!(fs::read_link(mount.path("docs/team/link")).expect("a link"), Path::new("plan"));
    let plan = fs::metadata(mount.path("docs/team/plan")).expect("the file exists");
    assert_eq!((plan.len(), plan.mtime(), plan.mode() & 0o111), (13, 1_000_000_000, 0));
    // Running a program maps it into memory.
    let echoed = Command::new(mount.path("docs/team/echo")).arg("mapped").output().expect("it is executable");
    assert_eq!(echoed.stdout, b"mapped\n");

    let open = File::open(mount.path("docs/team/object")).expect("the file opens");
    assert!(read_at(&open, 0, 4096) == old[..4096]);
    s3.put("/docs/team/object", &new);
    eventually("the new version appears", || {
        fs::read(mount.path("docs/team/object")).is_ok_and(|now| now == new)
    });
    assert!(read_at(&open, 0, old.len()) == old, "an open file keeps its version");
    drop(open);
    laptop.run(&["mv", "docs/private", "docs/renamed"]);
    eventually("the rename appears", || mount.names("docs") == ["renamed", "team"]);
    assert_eq!(mount.text("docs/renamed").as_deref(), Some("not shared"));
    s3.delete("/docs/renamed");
    eventually("the deletion appears", || !mount.path("docs/renamed").exists());

    laptop.run(&["share", "docs/team", "bob", "--role", "viewer"]);
    let bob = world.device_of("bob", "bobs");
    let guest = Mount::at(&bob, "guest");
    guest.start(&[]);
    assert_eq!(guest.names(""), ["bob", "team"]);
    assert_eq!(guest.text("team/plan").as_deref(), Some("from a device"));
    laptop.run(&["unshare", "docs/team", "bob"]);
    eventually("the share disappears", || guest.names("") == ["bob"] && guest.text("team/plan").is_none());

    bob.run(&["logout"]);
    guest.assert_removed();
    laptop.run(&["unmount", &mount.top]);
    mount.assert_removed();
}

#[test]
fn reads_fetch_only_the_needed_chunks_into_a_bounded_cache() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    let (device, network) = (world.device("laptop"), Network::to(&world.sync));
    device.login(&network.address, "alice", "laptop");
    device.run(&["spaces", "create", "docs"]);
    let large = noise(3, 32 * MIB);
    world.client().put("/docs/large", &large);
    let carried = || network.habits.carried_bytes.load(Ordering::Relaxed);
    let before = carried();
    let mount = Mount::at(&device, "cloud");
    mount.start(&["docs", "--cache-size", "16MiB"]);
    assert_eq!((mount.names(""), mount.state("large")), (vec!["large".to_owned()], "online".to_owned()));
    assert!(carried() - before < 256 << 10, "a listing fetches no content");

    let file = File::open(mount.path("large")).expect("the file opens");
    assert!(read_at(&file, 21 * MIB, 4096) == large[21 * MIB..][..4096]);
    let fetched = carried() - before;
    assert!((4096..5 << 20).contains(&fetched), "{fetched} bytes for a read of 4 KiB");

    assert!(mount.bytes("large") == large);
    let cached = mount.status()["cached_bytes"].as_u64().expect("a number");
    assert!((1..=16 << 20).contains(&cached), "{cached} bytes are cached");
    assert!(common::disk_usage(&device.home.join("mounts")) < 24 << 20);

    device.refused(&["unmount", &mount.top]);
    assert!(mount.is_mounted(), "a busy mount stays");
    device.run(&["unmount", "--force", &mount.top]);
    mount.assert_removed();
}

#[test]
fn pinned_and_cached_files_open_offline_also_after_a_kill() {
    if !has_fuse() {
        return;
    }
    let mut world = World::new();
    let mut device = world.device("laptop");
    // A TCP connection ends at once when the server is killed.
    device.transport = Some("tcp");
    device.run(&["spaces", "create", "docs"]);
    let files = [("trip/day/map", noise(4, MIB)), ("read", noise(5, MIB)), ("unread", noise(6, MIB))];
    files.iter().for_each(|(path, bytes)| world.client().put(&format!("/docs/{path}"), bytes));
    let mut mount = Mount::at(&device, "cloud");
    mount.start_in_foreground(&["docs"]);
    assert_eq!(mount.names(""), ["read", "trip", "unread"]);
    assert!(mount.bytes("read") == files[1].1);
    mount.hf("pin", "trip");
    eventually("the pinned folder is downloaded", || {
        let status = mount.status();
        status["pending_pins"] == 0 && status["pinned_bytes"].as_u64() >= Some(1 << 20)
    });
    for ((path, _), state) in files.iter().zip(["pinned", "cached", "online"]) {
        assert_eq!([mount.state(path), mount.attribute(path)], [state; 2], "{path}");
    }

    let check_offline = |mount: &Mount<'_>| {
        eventually("the mount is offline", || mount.status()["state"] == "offline");
        assert!(files[..2].iter().all(|(path, bytes)| mount.bytes(path) == *bytes));
        let start = Instant::now();
        assert!(fs::read(mount.path("unread")).is_err());
        assert!(start.elapsed() < Duration::from_secs(15), "an offline read fails quickly");
    };
    world.server.take().expect("the server runs").kill();
    check_offline(&mount);
    mount.kill();
    assert_eq!(mount.status()["state"], "stopped");
    mount.start(&["docs"]);
    check_offline(&mount);
    assert_eq!(mount.state("trip/day/map"), "pinned");

    world.start();
    eventually("the mount reconnects", || fs::read(mount.path("unread")).is_ok_and(|now| now == files[2].1));
    mount.hf("unpin", "trip");
    eventually("the pin is released", || mount.state("trip/day/map") == "cached");
}
