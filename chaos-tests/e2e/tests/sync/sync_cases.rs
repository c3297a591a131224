//! Hard cases of file sync, each on real daemons, directories and a real server. Which case is held by which test says
//! sync_cases.md beside this, and a test here holds that table complete.

use crate::common;
use common::devices::{Device, World, agree, hf};
use std::{
    collections::BTreeSet,
    fs,
    os::unix::{
        fs::{FileExt, MetadataExt, PermissionsExt, symlink},
        net::UnixListener,
    },
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, SystemTime},
};

#[test]
fn what_is_no_file_is_left_alone() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("file", "one inode");
    fs::hard_link(a.root.join("file"), a.root.join("same")).expect("it is linked");
    let fifo = Command::new("mkfifo").arg(a.root.join("fifo")).status().expect("it runs");
    assert!(fifo.success());
    let _socket = UnixListener::bind(a.root.join("socket")).expect("it is bound");
    symlink("/etc", a.root.join("out")).expect("it is made");
    symlink("loop", a.root.join("loop")).expect("it is made");
    symlink(".", a.root.join("here")).expect("it is made");
    let sparse = fs::File::create(a.root.join("sparse")).expect("it is made");
    sparse.set_len(40 << 20).expect("it is long");
    sparse.write_all_at(b"end", (40 << 20) - 3).expect("it is written");
    assert!(a.refused(&["sync", "wait", "--timeout", "60"]).contains("2 files are not synced"));
    b.wait();
    let status = a.run(&["sync", "status"]);
    for name in ["fifo", "socket"] {
        assert!(status.contains(&format!("{name}: not a regular file or folder")), "{status}");
        assert!(!b.has(name) && a.has(name));
    }
    for name in ["out", "loop", "here"] {
        let to = |device: &Device| fs::read_link(device.root.join(name)).expect("a link");
        assert_eq!(to(&a), to(&b), "links are kept as links");
    }
    assert_eq!(b.read("same"), "one inode");
    assert_eq!(fs::metadata(b.root.join("sparse")).expect("it is there").len(), 40 << 20);
    // Both names are one file here, and both change.
    fs::write(a.root.join("file"), "changed").expect("it is written");
    a.refused(&["sync", "wait", "--timeout", "60"]);
    b.wait();
    assert_eq!((b.read("file"), b.read("same")), ("changed".into(), "changed".into()));
}

#[test]
fn nothing_is_written_or_deleted_outside() {
    let world = World::new();
    let [a, mut b] = world.devices(["laptop", "desk"]);
    let outside = world.dir.path().join("outside");
    fs::create_dir(&outside).expect("it is made");
    fs::write(outside.join("precious"), "not yours").expect("it is written");
    a.write("dir/precious", "synced");
    a.write("dir/more", "synced");
    agree(&[&a, &b]);
    // A directory becomes a link to one that has the same names, while nobody looks.
    b.kill();
    fs::rename(b.root.join("dir"), world.dir.path().join("moved")).expect("it is moved");
    symlink(&outside, b.root.join("dir")).expect("it is made");
    a.write("dir/precious", "changed");
    fs::remove_file(a.root.join("dir/more")).expect("it is deleted");
    a.write("dir/new", "new");
    a.wait();
    b.start();
    assert!(b.refused(&["sync", "wait", "--timeout", "60"]).contains("not synced"));
    assert!(b.run(&["sync", "status"]).contains("a symbolic link has replaced this folder"));
    assert_eq!(fs::read_dir(&outside).expect("it is read").count(), 1);
    assert_eq!(fs::read_to_string(outside.join("precious")).expect("it is read"), "not yours");
}

#[test]
fn a_link_that_comes_between_looking_and_writing_leads_nowhere() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    let outside = world.dir.path().join("outside");
    fs::create_dir(&outside).expect("it is made");
    fs::write(outside.join("0"), "not yours").expect("it is written");
    a.write("dir/0", "x");
    agree(&[&a, &b]);
    let (dir, aside) = (b.root.join("dir"), world.dir.path().join("aside"));
    for n in 0..200 {
        a.write(&format!("dir/{}", n % 20), &n.to_string());
        // For a moment another directory has the name.
        if fs::rename(&dir, &aside).is_ok() {
            symlink(&outside, &dir).expect("it is made");
            fs::remove_file(&dir).expect("it is removed");
            fs::rename(&aside, &dir).expect("it is back");
        }
    }
    assert_eq!(fs::read_dir(&outside).expect("it is read").count(), 1);
    assert_eq!(fs::read_to_string(outside.join("0")).expect("it is read"), "not yours");
    agree(&[&a, &b]);
}

#[test]
fn times_may_be_odd() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    let set = |name: &str, at: SystemTime| {
        a.write(name, name);
        stamp(&a.root.join(name), at);
    };
    let second = Duration::from_secs(1);
    set("zero", SystemTime::UNIX_EPOCH);
    set("before", SystemTime::UNIX_EPOCH - 3600 * second - Duration::from_nanos(7));
    set("after", SystemTime::UNIX_EPOCH + Duration::from_secs(4_500_000_000));
    set("nanos", SystemTime::UNIX_EPOCH + 1_000_000_000 * second + Duration::from_nanos(123_456_789));
    std::os::unix::fs::symlink("zero", a.root.join("link")).expect("it is made");
    agree(&[&a, &b]);
    for name in ["zero", "before", "after", "nanos", "link"] {
        let at = |device: &Device| {
            let found = fs::symlink_metadata(device.root.join(name)).expect("it is there");
            (found.mtime(), found.mtime_nsec())
        };
        assert_eq!(at(&a), at(&b), "{name}");
    }
    // What is written anew with the same length and the time that it had is another file all the same.
    let path = a.root.join("nanos");
    let before = fs::metadata(&path).expect("it is there").modified().expect("a time");
    fs::write(&path, "sonan").expect("it is written");
    stamp(&path, before);
    agree(&[&a, &b]);
    assert_eq!(b.read("nanos"), "sonan");
}

#[test]
fn a_time_that_changes_alone_travels_and_makes_no_version() {
    let world = World::new();
    let [a, mut b] = world.devices(["laptop", "desk"]);
    let day = |number: u64| SystemTime::UNIX_EPOCH + Duration::from_secs(number * 86_400);
    let time = |device: &Device, name| fs::metadata(device.root.join(name)).and_then(|it| it.modified()).ok();
    let names = ["touched", "both", "marked"];
    names.iter().for_each(|name| a.write(name, name));
    agree(&[&a, &b]);
    stamp(&b.root.join("touched"), day(30_000));
    common::eventually("it is noticed", || time(&a, "touched") == Some(day(30_000)));
    b.wait();
    b.kill();
    stamp(&a.root.join("both"), day(2));
    stamp(&b.root.join("both"), day(3));
    stamp(&a.root.join("marked"), day(4));
    fs::set_permissions(b.root.join("marked"), PermissionsExt::from_mode(0o755)).expect("it is ours");
    a.wait();
    b.start();
    agree(&[&a, &b]);
    assert_eq!(a.tree(), ["both=both", "marked=marked*", "touched=touched"]);
    for (name, number) in names.into_iter().zip([30_000, 2, 4]) {
        assert_eq!([time(&a, name), time(&b, name)], [Some(day(number)); 2], "{name}");
        assert_eq!(a.run(&["versions", &format!("docs/{name}")]).lines().count(), 1);
    }
}

#[test]
fn what_was_moved_and_looks_as_before_may_hold_something_else() {
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    a.write("moved", "one thing");
    a.write("reused", "one thing");
    let time = SystemTime::now() - Duration::from_secs(1000);
    for name in ["moved", "reused"] {
        stamp(&a.root.join(name), time);
    }
    agree(&[&a, &b]);
    a.kill();
    // Time and length are as before, the inode too: by being the same file, or by being given out again.
    fs::rename(a.root.join("moved"), a.root.join("goal")).expect("it is moved");
    fs::write(a.root.join("goal"), "a new one").expect("it is written");
    let inode = a.root.join("reused").metadata().expect("it is there").ino();
    fs::remove_file(a.root.join("reused")).expect("it is deleted");
    a.write("another", "a new one");
    let again = a.root.join("another").metadata().expect("it is there").ino();
    println!("inode {inode}, and then {again}");
    for name in ["goal", "another"] {
        stamp(&a.root.join(name), time);
    }
    a.start();
    agree(&[&a, &b]);
    for name in ["goal", "another"] {
        assert_eq!((a.read(name), b.read(name)), ("a new one".to_owned(), "a new one".to_owned()), "{name}");
    }
}

/// Has a file be of some time.
fn stamp(path: &Path, time: SystemTime) {
    fs::File::options().append(true).open(path).expect("it is there").set_modified(time).expect("it is set");
}

#[test]
fn directories_may_be_deep_and_files_empty() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    let deep: PathBuf = std::iter::repeat_n("d", 300).collect();
    fs::create_dir_all(a.root.join(&deep)).expect("it is made");
    fs::write(a.root.join(&deep).join("f"), "").expect("it is written");
    for n in 0..100 {
        a.write(&format!("empty/{n}"), "");
    }
    agree(&[&a, &b]);
    assert!(b.has(&deep.join("f").display().to_string()));
    // Deeper than a key is long: that alone is not synced.
    let deeper: PathBuf = std::iter::repeat_n("longer", 200).collect();
    fs::create_dir_all(a.root.join(&deeper)).expect("it is made");
    a.write("after", "it goes on");
    assert!(a.refused(&["sync", "wait", "--timeout", "60"]).contains("not synced"));
    b.wait();
    assert_eq!(b.read("after"), "it goes on");
}

#[test]
fn what_may_not_be_read_is_not_deleted() {
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    a.write("dir/file", "kept");
    a.write("other", "kept");
    agree(&[&a, &b]);
    // Root may read everything, where that is not taken from it.
    let bounds = "--bounding-set=-dac_override,-dac_read_search";
    if common::succeeds("setpriv", &[bounds, "true"]) {
        a.kill();
        a.start_as(Command::new("setpriv").args([bounds, "--"]).arg(hf()).arg("daemon"));
    }
    for (name, mode) in [("dir", 0o700), ("other", 0o600)] {
        let path = a.root.join(name);
        fs::set_permissions(&path, fs::Permissions::from_mode(0o000)).expect("it is ours");
        assert!(a.refused(&["sync", "wait", "--timeout", "60"]).contains("not synced"), "{name}");
        b.wait();
        assert!(b.has("dir/file") && b.has("other"));
        fs::set_permissions(&path, fs::Permissions::from_mode(mode)).expect("it is ours");
    }
    agree(&[&a, &b]);
    assert!(b.has("dir/file") && b.has("other"));
}

#[test]
fn a_root_that_is_renamed_or_gone_deletes_nothing() {
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    a.write("file", "kept");
    agree(&[&a, &b]);
    let moved = world.dir.path().join("renamed");
    fs::rename(&a.root, &moved).expect("it is renamed");
    let answer = a.refused(&["sync", "wait", "--timeout", "60"]);
    assert!(answer.contains("its disk is mounted") || answer.contains("the folder is missing"), "{answer}");
    // An empty one stands where it was, as under a disk that is not mounted.
    fs::create_dir(&a.root).expect("it is made");
    assert!(a.refused(&["sync", "wait", "--timeout", "60"]).contains("its disk is mounted"));
    b.wait();
    assert_eq!(b.read("file"), "kept");
    a.kill();
    fs::remove_dir(&a.root).expect("it is empty");
    fs::rename(&moved, &a.root).expect("it is renamed");
    a.start();
    agree(&[&a, &b]);
    assert_eq!(a.read("file"), "kept");
}

#[test]
fn patterns_come_and_go() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("keep.txt", "x");
    a.write("build/out.o", "x");
    a.write("notes.tmp", "x");
    agree(&[&a, &b]);
    // What was synced before it is ignored stays where it is, on both sides.
    a.write(".hfignore", "build/\n*.tmp\n!keep.tmp\n");
    a.wait();
    b.wait();
    a.write("build/new.o", "x");
    a.write("later.tmp", "x");
    a.write("keep.tmp", "x");
    a.wait();
    b.wait();
    assert!(b.has("build/out.o") && b.has("notes.tmp") && b.has("keep.tmp"));
    assert!(!b.has("build/new.o") && !b.has("later.tmp"));
    // What has a name that is ignored from now on is gone for the others; under another it comes back.
    fs::rename(a.root.join("later.tmp"), a.root.join("later.txt")).expect("it is renamed");
    a.wait();
    b.wait();
    assert!(b.has("later.txt"));
    fs::remove_file(a.root.join(".hfignore")).expect("it is deleted");
    agree(&[&a, &b]);
    assert!(b.has("build/new.o"));
}

#[test]
fn a_deletion_counts_though_somebody_has_the_file_open() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("file", "read by somebody");
    agree(&[&a, &b]);
    let open = fs::File::open(b.root.join("file")).expect("it is there");
    fs::remove_file(a.root.join("file")).expect("it is deleted");
    agree(&[&a, &b]);
    assert!(!b.has("file"));
    let mut text = [0; 16];
    open.read_exact_at(&mut text, 0).expect("it is read");
    assert_eq!(&text, b"read by somebody");
}

#[test]
fn whoever_comes_back_after_long_brings_nothing_back() {
    let world = World::new();
    let [a, mut b] = world.devices(["laptop", "desk"]);
    for n in 0..30 {
        a.write(&format!("old/{n}"), "x");
    }
    agree(&[&a, &b]);
    b.kill();
    fs::remove_dir_all(a.root.join("old")).expect("it is deleted");
    a.write("old/5", "made anew");
    a.wait();
    // What it changed meanwhile is kept.
    fs::write(b.root.join("old/7"), "changed offline").expect("it is written");
    b.start();
    agree(&[&a, &b]);
    assert_eq!(a.tree(), ["old/", "old/5=made anew", "old/7=changed offline"]);
}

#[test]
fn a_directory_is_renamed_while_a_large_file_in_it_is_on_its_way() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("dir/small", "x");
    agree(&[&a, &b]);
    a.run(&["sync", "limit", "--up", "100K"]);
    fs::write(a.root.join("dir/large"), common::noise(1, 6_000_000)).expect("it is written");
    assert!(a.refused(&["sync", "wait", "--timeout", "1"]).contains("not synced in time"));
    fs::rename(b.root.join("dir"), b.root.join("there")).expect("it is renamed");
    b.wait();
    common::eventually("the rename passes the upload", || a.has("there"));
    fs::rename(a.root.join("there"), a.root.join("here")).expect("it is renamed");
    a.run(&["sync", "limit", "--up", "none"]);
    agree(&[&a, &b]);
    let found: Vec<String> = a.tree().into_iter().filter(|line| line.contains("large=")).collect();
    assert_eq!(found.len(), 1, "{found:?}");
}

#[test]
fn a_file_is_edited_here_and_made_a_program_there() {
    let world = World::new();
    let [a, mut b] = world.devices(["laptop", "desk"]);
    let run = |device: &Device, mode: u32| {
        let mode = fs::Permissions::from_mode(mode);
        fs::set_permissions(device.root.join("run"), mode).expect("it is ours");
    };
    let runs = |device: &Device| {
        fs::metadata(device.root.join("run")).expect("it is there").permissions().mode() & 0o111 != 0
    };
    a.write("run", "first");
    agree(&[&a, &b]);
    b.kill();
    a.write("run", "second");
    run(&b, 0o755);
    a.wait();
    b.start();
    agree(&[&a, &b]);
    assert_eq!((a.read("run").as_str(), runs(&a)), ("second", true));
    // The other way round: what is heard of later is what was marked.
    b.kill();
    run(&a, 0o644);
    b.write("run", "third");
    a.wait();
    b.start();
    agree(&[&a, &b]);
    assert_eq!((b.read("run").as_str(), runs(&a), runs(&b)), ("third", false, false));
    // Both at once.
    a.write("run", "fourth");
    run(&a, 0o755);
    agree(&[&a, &b]);
    assert_eq!((b.read("run").as_str(), runs(&b)), ("fourth", true));
    assert_eq!(a.run(&["conflicts"]), "");
}

#[test]
fn pausing_and_resuming_loses_nothing() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("file", "0");
    agree(&[&a, &b]);
    for n in 1..8 {
        a.run(&["sync", "pause"]);
        a.write("file", &n.to_string());
        a.write(&format!("new {n}"), "x");
        a.run(&["sync", "resume"]);
    }
    agree(&[&a, &b]);
    assert_eq!((b.read("file").as_str(), b.tree().len()), ("7", 8));
}

#[test]
fn a_server_that_is_no_server_is_waited_for() {
    let mut world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("file", "x");
    agree(&[&a, &b]);
    drop(world.server.take());
    // Something else answers there, as in a hotel, and the daemon asks it.
    let portal = std::net::TcpListener::bind(&world.sync).expect("it is free");
    let answering = std::thread::spawn(move || {
        let mut asked = [0; 1];
        let mut all = portal.incoming().flatten();
        let mut guest = all.find(|guest| matches!(guest.peek(&mut asked), Ok(1))).expect("somebody asks");
        let page = b"HTTP/1.1 200 OK\r\ncontent-length: 19\r\n\r\n<html>Pay!</html>\r\n";
        std::io::Write::write_all(&mut guest, page).expect("it is said");
    });
    a.write("offline", "x");
    answering.join().expect("it is asked");
    assert!(a.refused(&["sync", "wait", "--timeout", "2"]).contains("not synced in time"));
    world.start();
    agree(&[&a, &b]);
    assert!(b.has("offline") && b.has("file"));
}

/// The table is complete: each case has tests that there are, or says why it has none here.
#[test]
fn every_case_has_a_test_or_a_reason() {
    let root = common::workspace_root();
    let mut names = BTreeSet::new();
    let mut open = vec![
        root.join("client"),
        root.join("net"),
        root.join("jobs"),
        root.join("meta-raft"),
        root.join("gateway"),
        root.join("chaos-tests"),
    ];
    while let Some(path) = open.pop() {
        if path.is_dir() {
            open.extend(
                fs::read_dir(path).expect("it is read").map(|entry| entry.expect("it is read").path()),
            );
        } else if path.extension().is_some_and(|kind| kind == "rs") {
            let text = fs::read_to_string(path).expect("text");
            let is_test =
                |line: &str| ["#[test]", "#[tokio::test"].iter().any(|mark| line.trim().starts_with(mark));
            let tests = text.split('\n').scan(false, |marked, line| {
                let name =
                    line.trim_start_matches([' ', '\t']).trim_start_matches("async ").strip_prefix("fn ");
                let found = name.filter(|_| *marked).and_then(|name| name.split(['(', '<']).next());
                *marked = is_test(line) || *marked && name.is_none();
                Some(found.map(str::to_owned))
            });
            names.extend(tests.flatten());
        }
    }
    let table = fs::read_to_string(root.join("chaos-tests/e2e/tests/sync/sync_cases.md")).expect("the table");
    let mut keys = BTreeSet::new();
    for line in table
        .lines()
        .filter(|line| line.starts_with("| ") && !line.starts_with("| Case") && !line.starts_with("| ---"))
    {
        let cells: Vec<&str> = line.trim_matches('|').split('|').map(str::trim).collect();
        let [case, tests] = cells.as_slice() else { panic!("two cells: {line}") };
        assert!(keys.insert((*case).to_owned()), "{case} stands there twice");
        let named: Vec<&str> = tests.split('`').skip(1).step_by(2).collect();
        named.iter().for_each(|name| assert!(names.contains(*name), "{case}: there is no test {name}"));
        assert!(!named.is_empty(), "{case} has no test");
    }
    let invariants = (1..=17)
        .map(|n| format!("S{n}"))
        .chain((1..=15).map(|n| format!("L{n}")))
        .chain((1..=5).map(|n| format!("F{n}")));
    for invariant in invariants {
        let has = |key: &String| key.split(' ').next() == Some(&invariant);
        assert!(keys.iter().any(has), "{invariant} is missing");
    }
    for (kind, count) in HARD_CASES {
        let rows = keys.iter().filter(|key| key.split(':').next() == Some(kind));
        assert_eq!(rows.count(), count, "hard cases of {kind}");
    }
}

/// How many there are of each kind: none leaves the table unseen.
const HARD_CASES: [(&str, usize); 13] = [
    ("Moves", 16),
    ("Types", 9),
    ("Identity", 6),
    ("Time", 6),
    ("Editors", 14),
    ("Names", 13),
    ("Filesystem", 15),
    ("Scale", 6),
    ("Process", 13),
    ("Delete", 6),
    ("Ignore", 5),
    ("Sharing", 11),
    ("Net", 9),
];
