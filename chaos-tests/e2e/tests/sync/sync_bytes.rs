//! What travels: of a file that was changed no more than the change, and of one that was not, nothing.

use crate::common;
use common::{
    devices::{Device, World, agree},
    put_in_parts,
};
use holdfast_core::chunker::ChunkerProfile;
use std::{
    fs,
    io::{Seek, SeekFrom, Write},
    os::unix::fs::{FileExt, PermissionsExt},
    sync::atomic::Ordering,
};

const MIB: usize = 1 << 20;

/// What a change costs: bytes that the one sends, and the other receives.
fn cost(from: &Device, to: &Device, change: impl FnOnce()) -> (u64, u64) {
    agree(&[from, to]);
    let before = (from.traffic().0, to.traffic().1);
    change();
    agree(&[from, to]);
    (from.traffic().0 - before.0, to.traffic().1 - before.1)
}

fn large(device: &Device) -> std::path::PathBuf {
    device.root.join("large")
}

fn at(device: &Device, offset: usize, bytes: &[u8]) {
    let mut file = fs::OpenOptions::new().write(true).open(large(device)).expect("it is there");
    file.seek(SeekFrom::Start(offset as u64)).expect("it is a file");
    file.write_all(bytes).expect("it is written");
}

#[test]
fn of_a_large_file_what_has_changed_is_sent() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    let data = common::noise(7, 64 * MIB);
    fs::write(large(&a), &data).expect("it is written");
    agree(&[&a, &b]);
    // A page, as databases write them.
    let page = cost(&a, &b, || at(&a, 23 * MIB, &common::noise(8, 4096)));
    assert!(page.0 < 64 << 10, "{page:?}");
    // Pages here and there.
    let pages =
        cost(&a, &b, || (0..8).for_each(|n| at(&a, n * 8 * MIB + 5000, &common::noise(n as u64, 4096))));
    assert!(pages.0 < 8 * (16 << 10) + (32 << 10), "{pages:?}");
    // A byte at the front, which moves all the others.
    let mut now = fs::read(large(&a)).expect("it is read");
    now.insert(0, b'!');
    let front = cost(&a, &b, || fs::write(large(&a), &now).expect("it is written"));
    assert!(front.0 < 64 << 10, "{front:?}");
    // Some at the end.
    let end = cost(&a, &b, || at(&a, now.len(), &common::noise(9, 10_000)));
    assert!(end.0 < 64 << 10, "{end:?}");
    // A copy is made of what is there, on the server and on the other device, whoever makes it.
    let copy = |from: &Device| fs::copy(large(from), from.root.join("copy")).expect("it is copied");
    let copied = cost(&a, &b, || assert!(copy(&a) > 0));
    assert!(copied.0 < 64 << 10 && copied.1 < 64 << 10, "{copied:?}");
    let copied = cost(&b, &a, || {
        fs::create_dir(b.root.join("more")).expect("it is made");
        fs::copy(large(&b), b.root.join("more/copy")).expect("it is copied");
    });
    assert!(copied.0 < 64 << 10 && copied.1 < 64 << 10, "{copied:?}");
    let renamed = cost(&a, &b, || fs::rename(large(&a), a.root.join("renamed")).expect("it is renamed"));
    assert!(renamed.0 < 16 << 10 && renamed.1 < 16 << 10, "{renamed:?}");
}

#[test]
fn of_an_ordinary_file_what_has_changed_is_sent() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    for (seed, bytes) in [(1, 100 << 10), (2, 3 * MIB)] {
        fs::write(large(&a), common::noise(seed, bytes)).expect("it is written");
        let byte = cost(&a, &b, || at(&a, bytes / 2, b"other"));
        assert!(byte.0 < 16 << 10, "{bytes}: {byte:?}");
    }
    // No chunk is as it was.
    let all_over = cost(&a, &b, || (0..30).for_each(|n| at(&a, n * (100 << 10), b"other")));
    assert!(all_over.0 < MIB as u64, "{all_over:?}");
}

#[test]
fn a_copy_from_a_space_goes_on_where_it_was_killed_and_starts_from_the_file_that_it_replaces() {
    let world = World::new();
    let network = common::network::Network::to(&world.sync);
    let (a, mut data) = (world.device("laptop"), common::noise(3, 24 * MIB));
    a.login(&network.address, "alice", "laptop on the road");
    a.run(&["spaces", "create", "docs"]);
    a.write("beside", "");
    world.client().put("/docs/large", &data);
    let copy = || a.command(&["cp", "docs:large", &large(&a).display().to_string()]);
    let carried = || network.habits.carried_bytes.load(Ordering::Relaxed) as usize;
    let sizes =
        || fs::read_dir(&a.root).expect("it is there").flatten().filter_map(|file| file.metadata().ok());
    network.habits.bytes_per_second.store(4 * MIB as u64, Ordering::Relaxed);
    let mut first = copy().spawn().expect("it starts");
    common::eventually("a third has come", || sizes().any(|file| file.len() > 8 * MIB as u64));
    first.kill().and_then(|()| first.wait()).expect("it ends");
    network.habits.bytes_per_second.store(0, Ordering::Relaxed);
    for most in [18 * MIB, 3 * MIB] {
        let before = carried();
        assert!(copy().status().expect("it ends").success());
        assert!(carried() - before < most, "{} bytes", carried() - before);
        assert!(fs::read(large(&a)).expect("it is there") == data);
        assert_eq!(sizes().count(), 2, "nothing is left beside it");
        data.insert(5 * MIB, b'!');
        world.client().put("/docs/large", &data);
    }
}

#[test]
fn what_was_not_changed_is_not_sent() {
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    for n in 0..200 {
        a.write(&format!("files/{n}"), &format!("number {n}"));
    }
    fs::write(large(&a), common::noise(7, 5 * MIB)).expect("it is written");
    agree(&[&a, &b]);
    // Looking at it all again.
    let again = cost(&a, &b, || a.wait());
    assert!(again.0 < 2 << 10 && again.1 < 2 << 10, "{again:?}");
    let touched = cost(&a, &b, || {
        let file = fs::File::options().write(true).open(large(&a)).expect("it is there");
        file.set_modified(std::time::SystemTime::UNIX_EPOCH).expect("it is ours");
    });
    assert!(touched.0 < 4 << 10 && touched.1 < 4 << 10, "{touched:?}");
    let marked = cost(&a, &b, || {
        fs::set_permissions(large(&a), fs::Permissions::from_mode(0o755)).expect("it is ours");
    });
    assert!(marked.0 < 4 << 10 && marked.1 < 4 << 10, "{marked:?}");
    let renamed =
        cost(&a, &b, || fs::rename(a.root.join("files"), a.root.join("moved")).expect("it is moved"));
    assert!(renamed.0 < 4 << 10 && renamed.1 < 4 << 10, "{renamed:?}");
    // A daemon that is started again knows what it knew.
    a.kill();
    a.start();
    a.wait();
    let begun = a.traffic();
    assert!(begun.0 < 4 << 10 && begun.1 < 4 << 10, "{begun:?}");
}

/// What a device has received of files that are on their way, and how many bytes that is.
fn on_the_way(device: &Device) -> (Vec<std::path::PathBuf>, u64) {
    let files = fs::read_dir(device.root.join(".holdfast/tmp")).expect("it is there").flatten();
    let partial = files.filter(|file| file.file_name().to_string_lossy().starts_with("partial-"));
    let mut paths: Vec<_> = partial.map(|file| file.path()).collect();
    paths.sort();
    let bytes = paths.iter().filter_map(|path| path.metadata().ok()).map(|file| file.len()).sum();
    (paths, bytes)
}

#[test]
fn a_download_that_broke_goes_on_from_there() {
    let chunk = ChunkerProfile::V1.max() as u64;
    let mut world = World::new();
    let [a, mut b] = world.devices(["laptop", "desk"]);
    agree(&[&a, &b]);
    b.run(&["sync", "limit", "--down", "16M"]);
    let data = common::noise(7, 96 * MIB);
    fs::write(large(&a), &data).expect("it is written");
    a.wait();
    let comes = |bytes: u64| common::eventually("it comes", || on_the_way(&b).1 >= bytes);
    // The server is killed while it comes.
    comes(24 << 20);
    world.server = None;
    world.start();
    comes(48 << 20);
    let received = b.traffic().1;
    let (_, there) = on_the_way(&b);
    assert!(received < there + 2 * chunk, "{received} were received for {there}");
    // The device is killed, and its disk flips a bit.
    b.kill();
    b.run(&["sync", "limit", "--down", "none"]);
    let (paths, there) = on_the_way(&b);
    assert_eq!(paths.len(), 1, "what came before the server died is gone on with");
    let mut file = fs::OpenOptions::new().write(true).open(&paths[0]).expect("it is there");
    let damaged = paths[0].metadata().expect("it is there").len() - (5 << 20);
    file.seek(SeekFrom::Start(damaged)).expect("it is a file");
    file.write_all(&common::noise(9, 64)).expect("it is written");
    b.start();
    agree(&[&a, &b]);
    assert!(fs::read(large(&b)).expect("it is read") == data);
    let received = b.traffic().1;
    assert!(
        received < data.len() as u64 - there + (5 << 20) + chunk,
        "{received} were received, {there} were there"
    );
    assert_eq!(on_the_way(&b).0, Vec::<std::path::PathBuf>::new(), "nothing is left");
}

#[test]
fn large_files_on_their_way_hold_up_no_others() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    agree(&[&a, &b]);
    b.run(&["sync", "limit", "--down", "4M", "--up", "4M"]);
    let make = |device: &Device, kind: &str| {
        for n in 0..5 {
            let path = device.root.join(format!("{kind} {n}"));
            fs::write(path, common::noise(8 + n, 40 * MIB)).expect("it is written");
        }
    };
    let exchange = |name: &str| {
        for n in 0..3 {
            a.write(&format!("{name} {n} of a"), "short");
            b.write(&format!("{name} {n} of b"), "short");
            let both = || b.has(&format!("{name} {n} of a")) && a.has(&format!("{name} {n} of b"));
            common::eventually("what is short comes in between", both);
        }
    };
    // They take most of a minute.
    make(&a, "film");
    common::eventually("they come", || on_the_way(&b).1 >= 4 << 20);
    exchange("first");
    assert!(!on_the_way(&b).0.is_empty(), "films are still on their way");
    for n in 0..5 {
        fs::remove_file(a.root.join(format!("film {n}"))).expect("it is there");
    }
    common::eventually("nobody waits for them any more", || on_the_way(&b).0.is_empty());
    // The same for what is sent.
    let before = b.traffic().0;
    make(&b, "song");
    common::eventually("they go", || b.traffic().0 > before + (4 << 20));
    exchange("second");
    assert!(!a.has("song 4"), "songs are still on their way: {}", b.log());
    b.run(&["sync", "limit", "--up", "none", "--down", "none"]);
    agree(&[&a, &b]);
    assert!((0..5).all(|n| a.has(&format!("song {n}"))));
    let sent = b.traffic().0 - before;
    assert!(sent < 240 * MIB as u64, "{sent} were sent of 200 MiB: what was sent is known");
}

/// A file that takes seconds to read and none to send: zeros, with no hole so long that it would be passed over.
fn make_zeros(path: &std::path::Path, gib: u64) {
    let file = fs::File::create(path).expect("it is made");
    file.set_len(gib << 30).expect("it has holes");
    (0..gib << 10).for_each(|mib| file.write_all_at(&[0], mib << 20).expect("it is written"));
}

#[test]
fn a_huge_file_that_is_read_holds_up_no_others() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    agree(&[&a, &b]);
    make_zeros(&large(&a), 20);
    let is_there = || world.client().request("HEAD", "/docs/large", &[], b"").status == 200;
    for n in 0..3 {
        a.write(&format!("{n}"), "short");
        common::eventually("what is short comes in between", || b.has(&n.to_string()));
    }
    assert!(!is_there(), "it is still being read");
    fs::OpenOptions::new()
        .write(true)
        .open(large(&a))
        .expect("it is there")
        .set_len(1 << 30)
        .expect("it is cut");
    common::eventually("it is read to its end", is_there);
    agree(&[&a, &b]);
    assert_eq!(large(&b).metadata().expect("it is there").len(), 1 << 30);
}

#[test]
fn a_huge_file_is_there_until_its_successor_is() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    make_zeros(&large(&a), 1);
    agree(&[&a, &b]);
    // It is known, and being read, when it takes the other's place.
    make_zeros(&a.root.join("next"), 8);
    a.write("short", "x");
    common::eventually("what is short comes in between", || b.has("short"));
    fs::rename(a.root.join("next"), large(&a)).expect("it is there");
    let is_there = || world.client().request("HEAD", "/docs/large", &[], b"");
    common::eventually("the successor is there", || {
        let now = is_there();
        assert!(now.status == 200 && b.has("large"), "the file is gone meanwhile");
        now.headers["content-length"] == (8u64 << 30).to_string()
    });
    fs::remove_file(large(&a)).expect("it is there");
    agree(&[&a, &b]);
    assert_eq!(b.tree(), ["short=x"]);
}

#[test]
fn a_delta_of_something_else_is_refused_and_all_is_sent() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    let data = common::noise(7, 20 * MIB);
    fs::write(large(&a), &data).expect("it is written");
    agree(&[&a, &b]);
    // Nothing of it is what it was: neither runs nor deltas are of use.
    let other = common::noise(17, 20 * MIB);
    fs::write(large(&a), &other).expect("it is written");
    agree(&[&a, &b]);
    assert!(fs::read(large(&b)).expect("it is read") == other);
    // What was put together of runs and deltas is what it is by S3, too.
    at(&a, 10 * MIB, b"changed");
    agree(&[&a, &b]);
    let by_s3 = world.client().request("GET", "/docs/large", &[], b"").body;
    assert!(by_s3 == fs::read(large(&a)).expect("it is read"));
}

#[test]
fn what_came_by_s3_in_parts_is_the_same_file_here() {
    let world = World::new();
    let mut a = world.device("laptop");
    a.run(&["spaces", "create", "docs"]);
    let (client, data) = (world.client(), common::noise(7, 11 * MIB + 5));
    put_in_parts(&client, "/docs/large", &[], &data.chunks(5 * MIB).collect::<Vec<_>>());
    // It is cut at the ends of its parts there, and not here.
    fs::create_dir_all(&a.root).expect("it is made");
    fs::write(large(&a), &data).expect("it is written");
    a.run(&["sync", "add", "docs", &a.root.display().to_string()]);
    a.start();
    a.wait();
    let root = a.root.clone();
    let names = || {
        let all = fs::read_dir(&root).expect("it is there").flatten();
        all.map(|entry| entry.file_name()).filter(|name| name != ".holdfast").collect::<Vec<_>>()
    };
    assert_eq!(names(), ["large"], "nothing was in conflict");
    fs::rename(large(&a), a.root.join("renamed")).expect("it is renamed");
    a.wait();
    assert_eq!(names(), ["renamed"]);
    assert_eq!(a.run(&["versions", "docs/renamed"]).lines().count(), 1);
    assert!(a.traffic().0 < 64 << 10, "{:?}", a.traffic());
    // Nor is it another one for having been touched, whoever brought it here.
    let mut b = world.device("desk");
    b.run(&["sync", "add", "docs", &b.root.display().to_string()]);
    b.start();
    agree(&[&a, &b]);
    a.kill();
    b.kill();
    let now = std::time::SystemTime::now();
    for device in [&a, &b] {
        let file = fs::File::options().write(true).open(device.root.join("renamed")).expect("it is there");
        file.set_modified(now).expect("it is touched");
    }
    client.delete("/docs/renamed");
    a.start();
    b.start();
    agree(&[&a, &b]);
    assert!(names().is_empty(), "{:?}", names());
}
