//! Devices where something has come to its end: disks that are full, a kernel that watches no more, a right that goes while
//! something is sent; and very many versions.

use crate::common;
use common::{
    can,
    devices::{Device, World, agree, hf},
    eventually,
    mounted::Mounted,
    noise, possible, succeeds,
};
use std::{fs, path::Path, process::Command, time::SystemTime};

/// Fills a disk to its last byte.
fn fill(directory: &Path) {
    let mut filler = fs::File::create(directory.join("filler")).expect("it is made");
    while std::io::Write::write_all(&mut filler, &[1; 4096]).is_ok() {}
    // What is left has room for less than a page.
    while std::io::Write::write_all(&mut filler, &[1]).is_ok() {}
}

#[test]
fn a_device_without_room_for_its_own_records_loses_nothing_and_goes_on_when_there_is_some() {
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    a.write("before", "text");
    agree(&[&a, &b]);
    // What it knows of itself gets a small disk.
    a.kill();
    let aside = world.dir.path().join("aside");
    fs::rename(&a.home, &aside).expect("it is moved");
    fs::create_dir(&a.home).expect("it is made");
    let Some(mounted) = possible("mounting", Mounted::small(a.home.clone(), 16)) else { return };
    let copy = format!("cp -a '{}/.' '{}'", aside.display(), a.home.display());
    assert!(succeeds("sh", &["-c", &copy]));
    a.start();
    a.write("before", "more text");
    agree(&[&a, &b]);
    fill(&a.home);
    fs::remove_file(b.root.join("before")).expect("it is deleted");
    for n in 0..400 {
        a.write(&format!("made here {n}"), "here");
        b.write(&format!("made there {n}"), "there");
    }
    eventually("it says so", || {
        let said = a.output(&["sync", "status"]);
        let said = [said.stdout, said.stderr].concat();
        String::from_utf8_lossy(&said).contains("full")
    });
    fs::remove_file(a.home.join("filler")).expect("it is there");
    agree(&[&a, &b]);
    assert_eq!(b.tree().len(), 800);
    a.kill();
    drop(mounted);
}

#[test]
fn where_the_kernel_watches_no_more_directories_all_is_found_all_the_same() {
    let limited = |then: &str| format!("echo 6 > /proc/sys/user/max_inotify_watches && {then}");
    let inside = ["--user", "--map-root-user", "sh", "-c"];
    if !can("a limit for watches", || succeeds("unshare", &[&inside[..], &[&limited("true")]].concat())) {
        return;
    }
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    a.kill();
    for n in 0..20 {
        a.write(&format!("{n}/deep/file"), "text");
    }
    let daemon = limited(&format!("exec '{}' daemon", hf().display()));
    a.start_as(Command::new("unshare").args(inside).arg(daemon));
    agree(&[&a, &b]);
    for n in 0..20 {
        a.write(&format!("{n}/deep/file"), "changed where nobody listens");
    }
    eventually("it is found", || (0..20).all(|n| b.read(&format!("{n}/deep/file")).starts_with("changed")));
    b.write("7/deep/file", "and back");
    eventually("it comes", || a.read("7/deep/file") == "and back");
    assert!(a.log().contains("cannot watch the whole folder"), "{}", a.log());
}

#[test]
fn what_others_write_to_a_shared_file_system_is_found_without_being_told() {
    let world = World::new();
    let [b] = world.devices(["desk"]);
    let [behind, root] = ["file server", "laptop"].map(|name| world.dir.path().join(name));
    [&behind, &root].into_iter().for_each(|path| fs::create_dir(path).expect("it is made"));
    let Some(_mounted) = possible("mounting with bindfs", Mounted::from_afar(&behind, root.clone())) else {
        return;
    };
    let mut a = Device { home: world.dir.path().join("home-laptop"), root, daemon: None, transport: None };
    a.login(&world.sync, "alice", "laptop");
    a.run(&["sync", "add", "docs", &a.root.display().to_string()]);
    a.start();
    a.write("through the mount", "heard");
    agree(&[&a, &b]);
    eventually("it says so", || a.run(&["sync", "status"]).contains("synced: as of the last scan"));
    fs::write(behind.join("by another host"), "unheard").expect("it is written");
    eventually("it is found", || b.has("by another host"));
}

#[test]
fn a_device_that_is_revoked_in_the_middle_of_an_upload_leaves_nothing_half_done() {
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    a.write("file", "text");
    agree(&[&a, &b]);
    a.run(&["sync", "limit", "--up", "2M"]);
    let (large, before) = (noise(1, 40 << 20), a.traffic().0);
    fs::write(a.root.join("large"), &large).expect("it is written");
    a.write("small", "made meanwhile");
    eventually("some of it is sent", || a.traffic().0 > before + (4 << 20));
    b.run(&["devices", "revoke", "laptop"]);
    eventually("it is told", || a.run(&["sync", "status"]).contains("stopped"));
    assert!(!b.has("large"));
    assert_eq!(world.client().request("GET", "/docs/large", &[], b"").status, 404);
    assert!(fs::read(a.root.join("large")).expect("it is there") == large, "it stays where it is");
    // Who pairs it again goes on.
    a.kill();
    a.login(&world.sync, "alice", "laptop again");
    a.start();
    a.run(&["sync", "limit", "--up", "none"]);
    agree(&[&a, &b]);
    assert!(fs::read(b.root.join("large")).expect("it came") == large);
}

#[test]
fn what_a_full_server_has_no_room_for_waits_on_its_device() {
    let mut mounted = None;
    let mut world =
        World::prepared(&["--gc-grace", "1s"], |data| mounted = Mounted::small(data.to_owned(), 600));
    let Some(mounted) = possible("mounting", mounted) else { return };
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("before", "text");
    agree(&[&a, &b]);
    let large: Vec<String> = (0..60).map(|n| format!("large {n}")).collect();
    for (n, name) in large.iter().enumerate() {
        fs::write(a.root.join(name), noise(n as u64, 16 << 20)).expect("it is written");
    }
    eventually("it says so", || a.run(&["sync", "status"]).contains("full"));
    let came = large.iter().filter(|name| b.has(name)).count();
    assert!(came < large.len(), "all of it found room");
    // What makes room is done all the same.
    for name in &large[..50] {
        fs::remove_file(a.root.join(name)).expect("it is there");
    }
    eventually("they are gone", || large[..50].iter().all(|name| !b.has(name)));
    a.run(&["trash", "docs", "--empty"]);
    world.operate(&["protection", "erase", "docs", "/"]);
    eventually("the others follow", || large[50..].iter().all(|name| b.has(name)));
    agree(&[&a, &b]);
    assert_eq!(b.tree().len(), 11);
    drop((a, b));
    world.server = None;
    drop(mounted);
}

#[test]
fn thirty_versions_of_everything_are_there_and_in_nobodys_way() {
    const FILES: usize = 300;
    let world = World::new();
    let [a] = world.devices(["laptop"]);
    let client = world.client();
    let mut moments = Vec::new();
    for version in 0..30 {
        for n in 0..FILES {
            client.put(&format!("/docs/{}/{n}", n % 7), format!("{n} of {version}").as_bytes());
        }
        moments.push(humantime::format_rfc3339_millis(SystemTime::now()).to_string());
    }
    a.wait();
    assert_eq!(a.read("3/10"), "10 of 29");
    assert_eq!(a.run(&["versions", "docs/3/10"]).lines().count(), 30);
    // S3 keeps as many as there are, until rules say something else.
    (0..1100).for_each(|n| client.put("/docs/often", format!("{n}").as_bytes()));
    assert_eq!(a.run(&["versions", "docs/often", "--all"]).lines().count(), 1100);
    client.delete("/docs/often");
    // A device that comes later gets what is there now, and no more.
    let mut b = world.device("desk");
    b.run(&["sync", "add", "docs", &b.root.display().to_string()]);
    b.start();
    agree(&[&a, &b]);
    assert_eq!(b.tree().len(), FILES + 7);
    assert!(b.traffic().1 < 2 << 20, "{:?}", b.traffic());
    let said = a.run(&["restore", "docs", "--at", &moments[15]]);
    assert!(said.contains(&format!("{FILES} files")), "{said}");
    agree(&[&a, &b]);
    assert_eq!(b.read("3/10"), "10 of 15");
}

#[test]
fn files_that_all_get_other_inodes_are_the_same_files() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    for n in 0..50 {
        a.write(&format!("dir{}/{n}", n % 3), &format!("text {n}"));
    }
    agree(&[&a, &b]);
    let versions = |device: &Device| device.run(&["versions", "docs/dir1/1"]).lines().count();
    let (sent, before) = (a.traffic().0, versions(&a));
    // As where a file system has none that last, or a backup was put back.
    a.run(&["sync", "pause"]);
    for n in 0..50 {
        let path = a.root.join(format!("dir{}/{n}", n % 3)).display().to_string();
        assert!(succeeds(
            "sh",
            &["-c", &format!("cp -p '{path}' '{path}.copy' && mv '{path}.copy' '{path}'")]
        ));
    }
    a.run(&["sync", "resume"]);
    agree(&[&a, &b]);
    assert_eq!(versions(&a), before);
    assert!(a.traffic().0 < sent + 50_000, "{sent} {:?}", a.traffic());
    assert_eq!(b.tree().len(), 53);
}
