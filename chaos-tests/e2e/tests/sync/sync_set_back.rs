//! Clients, directories and servers that are set back to what they were, and what was sent before a server was started again.

use crate::common;
use common::{
    devices::{Device, World, agree},
    eventually, noise,
};
use std::{collections::BTreeSet, fs, path::Path, process::Command};

fn copy_all(from: &Path, to: &Path) {
    let done = std::process::Command::new("cp").arg("-a").arg(from).arg(to).status().expect("it runs");
    assert!(done.success());
}

#[test]
fn a_client_that_is_set_back_resurrects_nothing() {
    let world = World::new();
    let [a, mut b] = world.devices(["laptop", "desk"]);
    a.write("deleted", "x");
    a.write("kept", "x");
    agree(&[&a, &b]);
    b.kill();
    let backup = world.dir.path().join("backup");
    copy_all(&b.home, &backup);
    b.start();
    fs::remove_file(a.root.join("deleted")).expect("it is deleted");
    a.write("later", "x");
    agree(&[&a, &b]);
    // What the device knew is as it was before; its directory is not.
    b.kill();
    fs::remove_dir_all(&b.home).expect("it is deleted");
    copy_all(&backup, &b.home);
    b.start();
    agree(&[&a, &b]);
    assert_eq!(a.tree(), ["kept=x", "later=x"]);
    // And both as they were, as of a machine that is set back: what was deleted by then is deleted again.
    b.kill();
    fs::remove_dir_all(&b.home).expect("it is deleted");
    copy_all(&backup, &b.home);
    b.write("deleted", "x");
    fs::remove_file(b.root.join("later")).expect("it is deleted");
    b.start();
    agree(&[&a, &b]);
    assert_eq!(a.tree(), ["kept=x", "later=x"]);
}

#[test]
fn a_cloned_device_harms_nobody() {
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    a.write("file", "x");
    agree(&[&a, &b]);
    a.kill();
    let mut clone = Device {
        home: world.dir.path().join("clone-home"),
        root: a.root.clone(),
        daemon: None,
        transport: None,
    };
    copy_all(&a.home, &clone.home);
    // Both have the same secret, mark and trees; on its own machine the clone's directory would have the same path, too.
    clone.root = world.dir.path().join("clone");
    copy_all(&a.root, &clone.root);
    let list = rusqlite::Connection::open(clone.home.join("sync.db")).expect("a database");
    let moved = list.execute("UPDATE roots SET directory = ?", [clone.root.as_os_str().as_encoded_bytes()]);
    assert_eq!(moved, Ok(1));
    a.start();
    clone.start();
    agree(&[&a, &b, &clone]);
    a.write("from a", "x");
    clone.write("from the clone", "x");
    agree(&[&a, &b, &clone]);
    assert!(b.has("from a") && b.has("from the clone"));
}

#[test]
fn a_server_that_is_set_back_loses_what_devices_have_to_nobody() {
    let mut world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("old", "x");
    agree(&[&a, &b]);
    drop(world.server.take());
    let backup = world.dir.path().join("backup");
    copy_all(&world.data(), &backup);
    world.start();
    a.write("new", "x");
    a.write("old", "changed");
    agree(&[&a, &b]);
    drop(world.server.take());
    fs::remove_dir_all(world.data()).expect("it is deleted");
    copy_all(&backup, &world.data());
    world.start();
    agree(&[&a, &b]);
    assert!(a.has("new") && b.has("new"), "{:?}", a.tree());
    let all: BTreeSet<String> =
        a.tree().into_iter().map(|line| line.split_once('=').unwrap_or_default().1.to_owned()).collect();
    assert!(all.contains("changed"), "{all:?}");
}

#[test]
fn a_server_that_is_set_back_to_while_it_ran_is_known_by_its_journal() {
    let mut world = World::new();
    let [mut a, mut b] = world.devices(["laptop", "desk"]);
    a.write("old", "x");
    agree(&[&a, &b]);
    // As a snapshot of its disk: no start of it is forgotten with what came later.
    let pid = world.server.as_ref().expect("it runs").pid().to_string();
    let signal =
        |what: &str| assert!(Command::new("kill").args([what, &pid]).status().expect("it runs").success());
    let backup = world.dir.path().join("backup");
    signal("-STOP");
    copy_all(&world.data(), &backup);
    signal("-CONT");
    for number in 0..10 {
        a.write(&format!("mine {number}"), &format!("mine {number}"));
    }
    agree(&[&a, &b]);
    a.kill();
    b.kill();
    drop(world.server.take());
    fs::remove_dir_all(world.data()).expect("it is deleted");
    copy_all(&backup, &world.data());
    world.start();
    // It goes on, and is soon as far as it had been, with the same numbers for other files.
    for number in 0..20 {
        world.client().put(&format!("/docs/other {number}"), format!("other {number}").as_bytes());
    }
    a.start();
    b.start();
    agree(&[&a, &b]);
    for (whose, count) in [("mine", 10), ("other", 20)] {
        for number in 0..count {
            let name = format!("{whose} {number}");
            assert!(a.has(&name) && a.read(&name) == name, "{name}: {:?}", a.tree());
        }
    }
}

#[test]
fn a_directory_that_is_set_back_where_it_is_deletes_nothing() {
    let world = World::new();
    let [a, mut b] = world.devices(["laptop", "desk"]);
    a.write("old", "first");
    agree(&[&a, &b]);
    b.kill();
    let age = b.root.join(".holdfast/age");
    let before = fs::read(&age).expect("it is counted");
    b.start();
    a.write("later", "x");
    a.write("old", "second");
    agree(&[&a, &b]);
    b.kill();
    // As a snapshot of its file system: what it says of the directory is what it said.
    fs::write(&age, before).expect("it is written");
    fs::remove_file(b.root.join("later")).expect("it is deleted");
    b.write("old", "first");
    b.start();
    agree(&[&a, &b]);
    assert!(a.has("later"), "{:?}", a.tree());
    assert_eq!(a.read("old"), "second");
}

/// Bytes that a server's devices were given since it was started.
fn stored(world: &World) -> f64 {
    let server = world.server.as_ref().expect("it runs");
    (0..3)
        .map(|device| server.metric(&format!("holdfast_shard_put_bytes_total{{device=\"{device}\"}}")))
        .sum()
}

#[test]
fn what_was_sent_before_a_server_was_started_again_is_not_sent_again() {
    check_upload_goes_on(false);
}

#[test]
fn what_was_sent_before_server_and_daemon_were_killed_is_not_sent_again() {
    check_upload_goes_on(true);
}

/// The server is killed in the middle of an upload, and the daemon with it or not.
fn check_upload_goes_on(with_daemon: bool) {
    const MIB: usize = 1 << 20;
    let mut world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    a.write("small", "x");
    agree(&[&a, &b]);
    let data = noise(5, 260 * MIB);
    fs::write(a.root.join("large"), &data).expect("it is written");
    // Each byte is stored one and a half times. Of four packs at most the device has no receipts yet.
    eventually("most of it is there", || stored(&world) > (210 * MIB) as f64 * 1.5);
    world.server.take().expect("it runs").kill();
    if with_daemon {
        a.kill();
        a.start();
    }
    world.start();
    agree(&[&a, &b]);
    let again = stored(&world) / 1.5;
    assert!(again < ((260 - 210 + 4 * 5) * MIB) as f64, "{again} bytes were stored again");
    assert!(fs::read(b.root.join("large")).expect("it is read") == data);
}

#[test]
fn a_file_that_is_too_large_is_listed_and_keeps_no_other() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    let huge = fs::File::create(a.root.join("huge")).expect("it is made");
    huge.set_len((5 << 40) + 1).expect("it has holes");
    a.write("small", "x");
    let refused = a.refused(&["sync", "wait", "--timeout", "60"]);
    assert!(refused.contains("1 file is not synced"), "{refused}");
    assert!(a.run(&["sync", "status"]).contains("huge: the file is larger than the limit of 5 TiB"));
    b.wait();
    assert_eq!(b.tree(), ["small=x"]);
}
