//! Pausing and limiting a mount's transfers, and pinned files whose next version is not downloaded yet.

use super::harness::{MIB, Mount, has_fuse, proxied_device};
use crate::common::{devices::World, eventually, noise};
use std::{fs, time::Instant};

#[test]
fn a_pinned_file_stays_whole_until_its_next_version_is() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    let (laptop, proxy) = proxied_device(&world, "alice", "laptop");
    laptop.run(&["spaces", "create", "docs"]);
    let (s3, mut mount) = (world.client(), Mount::at(&laptop, "cloud"));
    let shows =
        |mount: &Mount<'_>, bytes: &[u8]| fs::read(mount.path("slides")).is_ok_and(|now| now == bytes);
    let [first, second, third, last] =
        [(1, 1), (2, 9), (3, 9), (4, 1)].map(|(seed, mib)| noise(seed, mib * MIB));
    s3.put("/docs/slides", &first);
    mount.start_in_foreground(&["docs", "--cache-size", "16MiB"]);
    mount.hf("pin", "slides");
    mount.wait_until_pinned();

    laptop.run(&["sync", "pause"]);
    s3.put("/docs/slides", &second);
    eventually("the mount learns of the version", || mount.status()["pending_pins"] == 1);
    proxy.disconnect();
    laptop.run(&["sync", "resume"]);
    assert!(shows(&mount, &first));
    mount.kill();
    assert_eq!(mount.status()["state"], "stopped");
    mount.start(&["docs"]);
    assert!(shows(&mount, &first));
    proxy.restore();
    eventually("the second version appears", || shows(&mount, &second));
    assert_eq!(mount.state("slides"), "pinned");

    s3.put("/docs/slides", &third);
    eventually("a version appears that fits only in place of the old one", || shows(&mount, &third));
    mount.wait_until_pinned();

    laptop.run(&["sync", "pause"]);
    s3.put("/docs/slides", &last);
    eventually("the mount learns of the version", || mount.status()["pending_pins"] == 1);
    mount.hf("unpin", "slides");
    eventually("an unpinned file follows the server", || shows(&mount, &last));
}

#[test]
fn a_running_mount_obeys_the_pause_and_the_limit() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    let laptop = world.device("laptop");
    laptop.run(&["spaces", "create", "docs"]);
    let (s3, mount) = (world.client(), Mount::at(&laptop, "cloud"));
    mount.start(&["docs"]);
    laptop.run(&["sync", "limit", "--up", "50K"]);
    laptop.run(&["sync", "pause"]);
    fs::write(mount.path("film"), noise(1, 250_000)).expect("the file is written");
    mount.shell("printf text > note; sleep 3");
    assert!(s3.list("docs", "").is_empty());
    assert_eq!(mount.status()["paused"], true);

    let resumed = Instant::now();
    laptop.run(&["sync", "resume"]);
    mount.wait_until_uploaded();
    assert!(resumed.elapsed().as_secs() >= 3, "250 kB went faster than the limit allows");

    laptop.run(&["sync", "pause"]);
    mount.write("last", "text");
    laptop.run(&["unmount", &mount.top]);
    assert_eq!(s3.list("docs", ""), ["film", "last", "note"]);
}

#[test]
fn an_ejected_mount_finishes_its_uploads_and_says_so_until_then() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    let laptop = world.device("laptop");
    laptop.run(&["spaces", "create", "docs"]);
    let (s3, mount) = (world.client(), Mount::at(&laptop, "cloud"));
    laptop.run(&["sync", "pause"]);
    // The second mount takes over from the first, which still has a file to upload.
    for name in ["first", "second"] {
        mount.start(&["docs"]);
        mount.write(name, "text");
        assert!(crate::common::succeeds("fusermount3", &["-u", &mount.top]));
        eventually("the status tells", || laptop.run(&["mount"]).contains("finishing its uploads"));
    }
    assert!(laptop.refused(&["sync", "wait"]).contains("2 changes not uploaded"));
    laptop.run(&["sync", "resume"]);
    laptop.wait();
    assert_eq!(s3.list("docs", ""), ["first", "second"]);
}
