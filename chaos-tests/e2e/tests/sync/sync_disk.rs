//! What a daemon does to files and directories that others use: programs that have them open, people who may not all read
//! them, directories that are made anew, another daemon.

use crate::common;
use common::{
    can,
    devices::{World, agree, hf},
    eventually,
    mounted::{Image, Mounted},
    possible, succeeds,
};
use std::{
    fs,
    io::Write,
    os::unix::fs::{FileExt, MetadataExt, PermissionsExt},
    path::Path,
    process::{Command, Stdio},
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

#[test]
fn who_may_read_a_file_is_who_may_read_the_next() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("diary", "first");
    agree(&[&a, &b]);
    let path = b.root.join("diary");
    fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).expect("it is ours");
    b.wait();
    a.write("diary", "second");
    agree(&[&a, &b]);
    assert_eq!(b.read("diary"), "second");
    assert_eq!(fs::metadata(&path).expect("it is there").permissions().mode() & 0o777, 0o600);
}

#[test]
fn a_directory_that_got_the_inode_of_a_shared_one_is_not_shared() {
    let world = World::new();
    world.operate(&["user", "create", "bob", "--password-stdin"]);
    // ext4 reuses inode numbers. The file system of the temporary directory may not.
    let Some(disk) = possible("making a disk", Image::ext4(world.dir.path().join("disk"), 512)) else {
        return;
    };
    let Some(_mounted) = possible("mounting a disk", disk.mount()) else { return };
    let mut a = world.device("laptop");
    a.root = disk.path.join("docs");
    a.run(&["spaces", "create", "docs"]);
    a.run(&["sync", "add", "docs", &a.root.display().to_string()]);
    a.start();
    a.write("team/plan", "for bob");
    a.wait();
    a.run(&["share", "docs/team", "bob", "--role", "viewer"]);
    let inode = |name: &str| fs::metadata(a.root.join(name)).expect("it is there").ino();
    let shared = inode("team");
    // Nobody watches, so that all of it is seen at once.
    let mut tries = 0;
    let reused = {
        a.daemon.as_mut().expect("it runs").kill().expect("it ends");
        a.daemon.as_mut().expect("it ran").wait().expect("it ends");
        fs::remove_dir_all(a.root.join("team")).expect("it is removed");
        loop {
            fs::create_dir(a.root.join(format!("private{tries}"))).expect("it is made");
            tries += 1;
            if inode(&format!("private{}", tries - 1)) == shared {
                break true;
            }
            if tries == 100 {
                break false;
            }
        }
    };
    assert!(reused, "ext4 did not reuse inode {shared} for any of {tries} new directories");
    a.write(&format!("private{}/diary", tries - 1), "not for bob");
    a.daemon = None;
    let _gone = fs::remove_file(a.home.join("daemon.sock"));
    a.start();
    a.wait();
    let bob = world.device_of("bob", "desk");
    let seen = bob.run(&["spaces"]);
    assert!(!seen.contains("private"), "{seen}");
    assert!(
        bob.refused(&["cat", &format!("docs/private{}/diary", tries - 1)]).contains("you have no access")
    );
}

#[test]
fn a_directory_that_is_deleted_elsewhere_stays_for_what_is_not_synced() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write(".hfignore", "node_modules\n");
    a.write("app/main.js", "text");
    agree(&[&a, &b]);
    b.write("app/node_modules/left-pad/index.js", "not synced");
    b.wait();
    fs::remove_dir_all(a.root.join("app")).expect("it is removed");
    a.wait();
    b.wait();
    assert!(b.run(&["sync", "status"]).contains("kept here because of ignored files"));
    assert!(!b.has("app/main.js") && b.has("app/node_modules/left-pad/index.js"));
    fs::remove_dir_all(b.root.join("app/node_modules")).expect("it is removed");
    agree(&[&a, &b]);
    assert!(!b.has("app"));
}

#[test]
fn a_small_directory_that_was_emptied_is_asked_about() {
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    for file in 0..12 {
        a.write(&format!("file{file}"), "text");
    }
    agree(&[&a, &b]);
    // All at once, as the daemon sees it.
    a.kill();
    for file in 0..12 {
        fs::remove_file(a.root.join(format!("file{file}"))).expect("it is deleted");
    }
    a.start();
    eventually("it asks", || a.run(&["sync", "status"]).contains("hf sync confirm"));
    assert!(a.refused(&["sync", "wait"]).contains("hf sync confirm"), "nobody waits for an answer");
    assert_eq!(b.tree().len(), 12);
    assert!(b.refused(&["sync", "confirm"]).contains("no folder is waiting for confirmation"));
    // It was not meant.
    a.run(&["sync", "confirm", "--undo"]);
    agree(&[&a, &b]);
    assert_eq!(b.tree().len(), 12);
    assert!(a.has("file7"));
}

#[test]
fn the_last_directory_is_asked_about_and_a_file_that_is_made_meanwhile_is_no_answer() {
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    a.write("work/thesis", "years");
    agree(&[&a, &b]);
    fs::rename(a.root.join("work"), world.dir.path().join("elsewhere")).expect("it is moved");
    assert!(a.refused(&["sync", "wait"]).contains("hf sync confirm"));
    a.kill();
    a.write("left by a file manager", "x");
    a.start();
    assert!(a.refused(&["sync", "wait"]).contains("hf sync confirm"));
    assert_eq!(b.read("work/thesis"), "years");
    a.run(&["sync", "confirm", "--undo"]);
    agree(&[&a, &b]);
    assert_eq!(a.read("work/thesis"), "years");
    // That question is answered: what is deleted from now on is judged by itself.
    fs::remove_dir_all(a.root.join("work")).expect("it is deleted");
    agree(&[&a, &b]);
    assert_eq!(b.tree(), ["left by a file manager=x"]);
}

#[test]
fn to_empty_a_directory_of_two_files_is_asked_about_on_both_sides_and_to_delete_one_file_is_not() {
    let world = World::new();
    let [mut a, mut b] = world.devices(["laptop", "desk"]);
    a.write("only", "text");
    agree(&[&a, &b]);
    fs::remove_file(a.root.join("only")).expect("it is deleted");
    agree(&[&a, &b]);
    assert!(b.tree().is_empty());
    let both = ["one", "other"];
    both.iter().for_each(|name| a.write(name, "text"));
    agree(&[&a, &b]);
    // All at once, as the daemons see it.
    a.kill();
    b.kill();
    both.iter().for_each(|name| fs::remove_file(a.root.join(name)).expect("it is deleted"));
    a.start();
    assert!(a.refused(&["sync", "wait"]).contains("hf sync confirm"));
    assert_eq!(world.client().list("docs", ""), both);
    a.run(&["sync", "confirm"]);
    a.wait();
    b.start();
    assert!(b.refused(&["sync", "wait"]).contains("hf sync confirm"));
    assert_eq!(b.tree().len(), 2);
    b.run(&["sync", "confirm"]);
    agree(&[&a, &b]);
    assert!(b.tree().is_empty());
}

#[test]
fn what_stays_of_an_emptied_directory_is_not_asked_about_again() {
    let world = World::new();
    let [mut a, mut b] = world.devices(["laptop", "desk"]);
    for directory in ["one", "other"] {
        a.write(&format!("{directory}/file"), "text");
        agree(&[&a, &b]);
    }
    a.kill();
    b.kill();
    for directory in ["one", "other"] {
        b.write(&format!("{directory}/.DS_Store"), "it is not synced");
        fs::remove_dir_all(a.root.join(directory)).expect("it is deleted");
    }
    for device in [&mut a, &mut b] {
        device.start();
        assert!(device.refused(&["sync", "wait"]).contains("hf sync confirm"));
        device.run(&["sync", "confirm"]);
        eventually("they are gone", || world.client().list("docs", "").is_empty() && !device.has("one/file"));
    }
    b.write("new", "text");
    eventually("it goes on", || a.has("new"));
}

#[test]
fn two_daemons_on_one_directory_are_refused() {
    let world = World::new();
    let [a] = world.devices(["laptop"]);
    a.write("file", "text");
    a.wait();
    let other = world.device("desk");
    let root = a.root.display().to_string();
    assert!(other.refused(&["sync", "add", "docs", &root]).contains("another account already syncs"));
    // The first goes on as if nothing had been.
    a.write("file", "more");
    a.wait();
    assert_eq!(other.run(&["cat", "docs/file"]), "more");
}

#[test]
fn a_directory_that_is_mounted_from_elsewhere_on_the_same_disk_is_not_synced_either() {
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    a.write("beside", "synced");
    agree(&[&a, &b]);
    a.kill();
    let elsewhere = world.dir.path().join("elsewhere");
    fs::create_dir_all(&elsewhere).expect("it is made");
    fs::write(elsewhere.join("photo"), "not here").expect("it is written");
    fs::create_dir(a.root.join("data")).expect("it is made");
    let Some(mounted) = possible("mounting", Mounted::as_well(&elsewhere, a.root.join("data"))) else {
        return;
    };
    a.start();
    eventually("it says why", || a.run(&["sync", "status"]).contains("another disk is mounted here"));
    a.write("beside", "still synced");
    eventually("what is beside it is synced", || b.read("beside") == "still synced");
    // After a start of the system without it, nothing was deleted.
    a.kill();
    drop(mounted);
    a.start();
    a.write("beside", "more");
    agree(&[&a, &b]);
    assert!(!b.has("data/photo") && elsewhere.join("photo").exists());
}

#[test]
fn another_disk_in_a_directory_is_not_synced_and_covers_nothing_up() {
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    a.write("usb/under", "what the disk covers");
    a.write("usb/deep/under", "what the disk covers");
    agree(&[&a, &b]);
    a.kill();
    let Some(mounted) = possible("mounting", Mounted::at(a.root.join("usb"))) else { return };
    a.write("usb/photo", "on the disk");
    a.write("usb/deep/under", "a backup");
    a.write("beside", "synced");
    a.start();
    eventually("what is beside it is synced", || b.has("beside"));
    eventually("it says why", || a.run(&["sync", "status"]).contains("another disk is mounted here"));
    // Whoever waits has all looked at again that is not synced.
    assert!(a.refused(&["sync", "wait", "--timeout", "5"]).contains("not synced"));
    a.write("beside", "still synced");
    eventually("what is beside it is synced", || b.read("beside") == "still synced");
    // What is done on it is nobody else's matter, and what others do is not done there.
    fs::remove_dir_all(a.root.join("usb/deep")).expect("it is there");
    b.write("usb/new", "for where the disk is not");
    fs::remove_file(b.root.join("usb/under")).expect("it is there");
    b.write("beside", "changed there");
    eventually("what is beside it comes", || a.read("beside") == "changed there");
    a.write("beside", "and here");
    eventually("and goes", || b.read("beside") == "and here");
    assert!(b.has("usb/deep/under") && !b.has("usb/photo") && !a.has("usb/new"));
    drop(mounted);
    a.write("beside", "more");
    agree(&[&a, &b]);
    assert!(a.has("usb/deep/under") && a.has("usb/new") && !a.has("usb/under") && !b.has("usb/photo"));
}

#[test]
fn what_changes_all_the_time_keeps_nothing_else_from_being_synced() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    let bytes = common::noise(1, 2 << 20);
    fs::write(a.root.join("disk.img"), &bytes).expect("it is written");
    agree(&[&a, &b]);
    a.run(&["sync", "limit", "--up", "1M"]);
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let image =
                fs::OpenOptions::new().write(true).open(a.root.join("disk.img")).expect("it is there");
            let mut seed = 2;
            while !stop.load(Ordering::Relaxed) {
                image.write_all_at(&common::noise(seed, 2 << 20), 0).expect("it is written");
                seed += 1;
                std::thread::park_timeout(Duration::from_millis(500));
            }
        });
        for file in 0..20 {
            a.write(&format!("other{file}"), "text");
        }
        let there =
            std::panic::catch_unwind(|| eventually("they come", || b.has("other0") && b.has("other19")));
        stop.store(true, Ordering::Relaxed);
        assert!(there.is_ok(), "{}", a.log());
    });
    a.run(&["sync", "limit", "--up", "none"]);
    agree(&[&a, &b]);
}

#[test]
fn a_file_system_that_takes_no_flags_is_synced_all_the_same() {
    if !can("injecting errors with strace", || succeeds("strace", &["-qq", "true"])) {
        return;
    }
    let world = World::new();
    let [a, mut b] = world.devices(["laptop", "desk"]);
    for name in ["edited", "deleted", "moved"] {
        a.write(name, "first");
    }
    agree(&[&a, &b]);
    b.kill();
    let mut traced = Command::new("strace");
    let inject =
        ["-f", "-qq", "-o", "/dev/null", "-e", "trace=renameat2", "-e", "inject=renameat2:error=EINVAL"];
    traced.args(inject).arg(hf()).arg("daemon").env("HF_HOME", &b.home).stdout(Stdio::null());
    let log = fs::OpenOptions::new().append(true).open(b.home.join("log")).expect("a log");
    let mut tracer = traced.stderr(log).spawn().expect("it starts");
    eventually("the daemon answers", || b.home.join("daemon.sock").exists());
    a.write("edited", "second");
    a.write("made/here", "text");
    fs::remove_file(a.root.join("deleted")).expect("it is there");
    fs::rename(a.root.join("moved"), a.root.join("made/moved")).expect("it is there");
    let agreed = std::panic::catch_unwind(|| agree(&[&a, &b]));
    // The daemon would outlive who traces it.
    let children = format!("/proc/{0}/task/{0}/children", tracer.id());
    let children = fs::read_to_string(children).expect("it runs");
    for child in children.split_whitespace() {
        assert!(succeeds("kill", &["-KILL", child]));
    }
    tracer.wait().expect("it ends with it");
    let _gone = fs::remove_file(b.home.join("daemon.sock"));
    assert!(agreed.is_ok(), "{}", b.log());
}

#[test]
fn a_directory_that_was_put_back_from_a_copy_deletes_nothing() {
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    a.write("plan", "old");
    a.write("stays", "text");
    agree(&[&a, &b]);
    a.kill();
    let (root, copy) = (a.root.display().to_string(), world.dir.path().join("copy").display().to_string());
    assert!(succeeds("cp", &["-a", &root, &copy]));
    a.start();
    b.write("plan", "new");
    b.write("made since", "text");
    agree(&[&a, &b]);
    a.kill();
    fs::remove_dir_all(&a.root).expect("it is ours");
    assert!(succeeds("cp", &["-a", &copy, &root]));
    a.start();
    agree(&[&a, &b]);
    assert_eq!((b.read("plan").as_str(), b.read("made since").as_str()), ("new", "text"));
    let copies: Vec<String> = b.tree().into_iter().filter(|line| line.contains("conflicted copy")).collect();
    assert!(copies.is_empty(), "the old text is a version on the server: {copies:?}");
}

#[test]
fn what_is_ignored_and_removed_stays_for_others() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("build/output", "text");
    a.write("keep", "text");
    agree(&[&a, &b]);
    a.write(".hfignore", "build/\n");
    agree(&[&a, &b]);
    fs::remove_dir_all(a.root.join("build")).expect("it is there");
    a.write("keep", "more");
    a.wait();
    b.wait();
    assert_eq!((b.read("keep").as_str(), b.read("build/output").as_str()), ("more", "text"));
    // Nor does it go when nobody ignores it any more.
    fs::remove_file(b.root.join(".hfignore")).expect("it is there");
    b.write("keep", "most");
    b.wait();
    a.wait();
    b.wait();
    assert_eq!((a.read("keep").as_str(), b.read("build/output").as_str()), ("most", "text"));
    agree(&[&a, &b]);
    assert_eq!(a.read("build/output"), "text", "what was removed while it was ignored is back");
}

#[test]
fn one_odd_letter_among_patterns_takes_no_other_with_it() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    fs::write(a.root.join(".hfignore"), b"# f\xfcr mich\n*.key\n").expect("it is written");
    a.write("id.key", "secret");
    a.write("letter", "text");
    a.wait();
    b.wait();
    assert!(b.has("letter") && !b.has("id.key"));
}

#[test]
fn who_deletes_by_and_by_is_asked_as_well() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    for file in 0..60 {
        a.write(&format!("file{file}"), "text");
    }
    agree(&[&a, &b]);
    let mut asked = false;
    for file in 0..60 {
        fs::remove_file(a.root.join(format!("file{file}"))).expect("it is there");
        if file % 6 == 5 && !asked {
            eventually("they go, or it asks", || {
                asked = a.run(&["sync", "status"]).contains("hf sync confirm");
                asked || !b.has(&format!("file{file}"))
            });
        }
    }
    assert!(asked);
    assert!(b.tree().len() >= 5, "{:?}", b.tree());
    let (said, left) = (a.refused(&["sync", "wait"]), b.tree().len());
    assert!(said.contains(" more were already deleted in the last ten minutes"), "{left} are left: {said}");
    a.run(&["sync", "confirm"]);
    a.wait();
    // Whoever has them deleted here is asked, too.
    eventually("it asks", || b.run(&["sync", "status"]).contains("hf sync confirm"));
    b.run(&["sync", "confirm"]);
    agree(&[&a, &b]);
    assert!(b.tree().is_empty());
}

#[test]
fn a_damaged_database_is_begun_anew() {
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    a.write("file", "text");
    agree(&[&a, &b]);
    a.kill();
    for entry in fs::read_dir(a.home.join("trees")).expect("it is there") {
        let path = entry.expect("it is read").path();
        match path.extension().is_some_and(|end| end == "db") {
            true => {
                let file = fs::OpenOptions::new().write(true).open(&path).expect("it is ours");
                file.write_all_at(&[0; 4096], 0).expect("it is written");
            }
            false => fs::remove_file(&path).expect("it is ours"),
        }
    }
    a.write("other", "made meanwhile");
    a.start();
    agree(&[&a, &b]);
    assert_eq!(b.tree(), ["file=text", "other=made meanwhile"]);
}

#[test]
fn what_either_side_hid_stays_hidden_when_both_sides_hide() {
    let world = World::new();
    let [mut a, mut b] = world.devices(["laptop", "desk"]);
    a.write("letter", "text");
    agree(&[&a, &b]);
    a.kill();
    b.kill();
    a.write(".hfignore", "*.key\n");
    a.write("id.key", "secret");
    b.write(".hfignore", "*.private\n");
    b.write("diary.private", "secret");
    a.start();
    a.wait();
    b.start();
    for _ in 0..2 {
        b.wait();
        a.wait();
    }
    let listed = world.client().list("docs", "");
    assert!(listed.len() == 3 && listed.iter().all(|key| !key.contains("key") && !key.contains("private")));
    assert!(a.has("id.key") && b.has("diary.private") && !a.has("diary.private") && !b.has("id.key"));
}

#[test]
fn holes_in_files_take_no_room_anywhere() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    let sparse = fs::File::create(a.root.join("disk.img")).expect("it is made");
    sparse.set_len(64 << 20).expect("it is long");
    sparse.write_all_at(b"in the middle", 30 << 20).expect("it is written");
    drop(sparse);
    agree(&[&a, &b]);
    let copy = fs::metadata(b.root.join("disk.img")).expect("it is there");
    assert!(copy.len() == 64 << 20 && copy.blocks() * 512 < 8 << 20, "{} blocks", copy.blocks());
}

/// A directory in which nothing can be made, not even by root, until this is dropped.
struct Sealed(String);

impl Sealed {
    fn new(path: &Path) -> Option<Self> {
        let path = path.display().to_string();
        succeeds("chattr", &["+i", &path]).then_some(Self(path))
    }
}

impl Drop for Sealed {
    fn drop(&mut self) {
        let _open = succeeds("chattr", &["-i", &self.0]);
    }
}

#[test]
fn what_has_no_directory_here_is_put_nowhere_else() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("sealed/file", "text");
    agree(&[&a, &b]);
    let Some(sealed) = possible("sealing a directory", Sealed::new(&b.root.join("sealed"))) else { return };
    a.write("sealed/new/deep/file", "text");
    a.write("beside", "text");
    a.wait();
    eventually("what is beside it comes", || b.has("beside"));
    assert!(b.refused(&["sync", "wait", "--timeout", "60"]).contains("not synced"));
    assert_eq!(b.tree(), ["beside=text", "sealed/", "sealed/file=text"]);
    drop(sealed);
    agree(&[&a, &b]);
}

#[test]
fn a_file_that_is_still_being_written_is_not_read_by_halves() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("film", "the old one");
    agree(&[&a, &b]);
    // As vim does it: what was there goes out of the way, and goes when all is written.
    fs::rename(a.root.join("film"), a.root.join("film~")).expect("it is there");
    let mut film = fs::File::create(a.root.join("film")).expect("it is made");
    std::thread::scope(|scope| {
        let looks = scope.spawn(|| {
            for file in ["0", "1"] {
                a.write("beside", file);
                eventually("what is beside it comes", || b.has("beside") && b.read("beside") == file);
            }
            assert_eq!(b.read("film"), "the old one");
        });
        while !looks.is_finished() {
            film.write_all(b"a frame").expect("it is written");
            std::thread::park_timeout(Duration::from_millis(20));
        }
    });
    drop(film);
    fs::remove_file(a.root.join("film~")).expect("it is there");
    agree(&[&a, &b]);
    // The one before, and this one: no half, and the history goes on.
    assert_eq!(a.run(&["versions", "docs/film"]).lines().count(), 2);
}

#[test]
fn what_was_waited_for_comes_when_nothing_more_is_written() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    let mut film = fs::File::create(a.root.join("film")).expect("it is made");
    film.write_all(b"all of it").expect("it is written");
    a.write("beside", "text");
    eventually("what is beside it comes", || b.has("beside"));
    drop(film);
    agree(&[&a, &b]);
    assert_eq!(b.read("film"), "all of it");
}

#[test]
fn a_directory_becomes_a_link_and_a_directory_again() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("current/file", "text");
    a.write("next/file", "more");
    agree(&[&a, &b]);
    fs::remove_dir_all(a.root.join("current")).expect("it is there");
    std::os::unix::fs::symlink("next", a.root.join("current")).expect("it is made");
    agree(&[&a, &b]);
    assert_eq!(fs::read_link(b.root.join("current")).expect("a link"), Path::new("next"));
    fs::remove_file(b.root.join("current")).expect("it is there");
    b.write("current/file", "most");
    agree(&[&a, &b]);
    assert_eq!((a.read("current/file").as_str(), a.read("next/file").as_str()), ("most", "more"));
    // So does a file.
    fs::remove_file(a.root.join("current/file")).expect("it is there");
    std::os::unix::fs::symlink("../next/file", a.root.join("current/file")).expect("it is made");
    agree(&[&a, &b]);
    assert_eq!(fs::read_link(b.root.join("current/file")).expect("a link"), Path::new("../next/file"));
    fs::remove_file(b.root.join("current/file")).expect("it is there");
    b.write("current/file", "all");
    agree(&[&a, &b]);
    assert_eq!((a.read("current/file").as_str(), a.read("next/file").as_str()), ("all", "more"));
}

#[test]
fn what_gets_a_name_that_is_ignored_is_gone_for_others_and_stays_here() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write(".hfignore", "*.old\n");
    a.write("plan", "text");
    agree(&[&a, &b]);
    fs::rename(a.root.join("plan"), a.root.join("plan.old")).expect("it is there");
    a.wait();
    b.wait();
    assert!(a.read("plan.old") == "text" && !b.has("plan") && !b.has("plan.old"));
    fs::rename(a.root.join("plan.old"), a.root.join("plan")).expect("it is there");
    agree(&[&a, &b]);
    assert_eq!(b.read("plan"), "text");
}

#[test]
fn a_directory_in_a_synced_one_is_not_synced_by_itself() {
    let world = World::new();
    let [a] = world.devices(["laptop"]);
    a.write("inside/file", "text");
    a.wait();
    a.run(&["spaces", "create", "other"]);
    for path in [a.root.join("inside"), a.root.parent().expect("it is in one").to_owned()] {
        let refused = a.refused(&["sync", "add", "other", &path.display().to_string()]);
        assert!(refused.contains("synced"), "{refused}");
    }
    a.wait();
}
