//! What a daemon does when the disk or the kernel fails it.

use crate::common;
use common::{
    can,
    devices::{Device, World, agree, hf},
    eventually, succeeds,
};
use std::{
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt,
    process::Command,
};

/// Starts a device's daemon on a disk that cannot read one of its files.
fn start_with_a_bad_sector(device: &mut Device, path: &str) {
    let mut daemon = Command::new("strace");
    // The daemon is the child, and the tracer the child's: what is killed is the daemon.
    daemon.args(["-D", "-f", "-qq", "-o", "/dev/null", "-P"]).arg(device.root.join(path));
    daemon.args(["-e", "inject=read,pread64,readv,preadv,mmap,copy_file_range:error=EIO"]);
    device.start_as(daemon.arg(hf()).arg("daemon"));
}

#[test]
fn what_the_disk_cannot_read_is_listed_and_deletes_nothing() {
    if !can("failing reads with strace", || {
        succeeds("strace", &["-qq", "-o", "/dev/null", "-e", "inject=getppid:error=EIO", "true"])
    }) {
        return;
    }
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    a.write("photos/bad", "as it was");
    agree(&[&a, &b]);
    a.kill();
    a.write("photos/bad", "changed, and the sector is gone");
    a.write("photos/new", "and this one never came");
    start_with_a_bad_sector(&mut a, "photos/bad");
    a.write("beside", "text");
    eventually("the others are synced", || b.has("beside") && b.has("photos/new"));
    assert!(a.refused(&["sync", "wait", "--timeout", "60"]).contains("not synced"));
    let status = a.run(&["sync", "status"]);
    assert!(status.contains("photos/bad") && status.contains("Input/output error"), "{status}");
    assert_eq!(b.read("photos/bad"), "as it was");
    // What others write does not take the place of what nobody could read.
    b.write("photos/bad", "from the desk");
    b.wait();
    a.write("beside", "more");
    eventually("the others are synced", || b.read("beside") == "more");
    assert_eq!(a.read("photos/bad"), "changed, and the sector is gone");
    a.kill();
    a.start();
    agree(&[&a, &b]);
    let tree = b.tree();
    for text in ["changed, and the sector is gone", "from the desk"] {
        let has = |line: &&String| line.starts_with("photos/bad") && line.ends_with(&format!("={text}"));
        assert_eq!(tree.iter().filter(has).count(), 1, "{text}: {tree:?}");
    }
}

#[test]
fn a_long_listing_that_breaks_at_its_end_deletes_nothing() {
    if !can("failing calls with strace", || succeeds("strace", &["-qq", "true"])) {
        return;
    }
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    // More than are looked at at once.
    (0..1100).for_each(|number| a.write(&format!("photos/{number}"), "text"));
    agree(&[&a, &b]);
    a.kill();
    fs::rename(a.root.join("photos/0"), a.root.join("photos/last")).expect("it is there");
    a.write("beside", "text");
    let mut daemon = Command::new("strace");
    daemon.args(["-D", "-f", "-qq", "-o", "/dev/null", "-P", "last", "-e", "inject=%%stat:error=EIO"]);
    a.start_as(daemon.arg(hf()).arg("daemon"));
    assert!(a.refused(&["sync", "wait", "--timeout", "60"]).contains("not synced"));
    b.wait();
    assert!(b.has("beside") && b.has("photos/0"), "{}", a.run(&["sync", "status"]));
    a.kill();
    a.start();
    agree(&[&a, &b]);
    assert!(b.has("photos/last"));
}

#[test]
fn where_the_disk_keeps_no_modes_nobody_elses_are_changed() {
    if !can("answering for the kernel with strace", || {
        succeeds("strace", &["-qq", "-o", "/dev/null", "-e", "inject=getppid:retval=0", "true"])
    }) {
        return;
    }
    let world = World::new();
    let [a, mut b] = world.devices(["laptop", "desk"]);
    let write = |name: &str, mode: u32| {
        a.write(name, &format!("#!/bin/sh {name}"));
        fs::set_permissions(a.root.join(name), Permissions::from_mode(mode)).expect("it is there");
    };
    write("run", 0o755);
    write("read", 0o644);
    agree(&[&a, &b]);
    b.kill();
    // Whatever mode is asked for, the file has the one that all have.
    let mut daemon = Command::new("strace");
    daemon.args(["-D", "-f", "-qq", "-o", "/dev/null", "-e", "inject=fchmod:retval=0"]);
    b.start_as(daemon.arg(hf()).arg("daemon"));
    write("new", 0o755);
    a.write("run", "#!/bin/sh changed");
    eventually("they come", || b.has("new") && b.read("run").ends_with("changed"));
    for name in ["new", "run", "read"] {
        b.write(name, "#!/bin/sh from there");
    }
    eventually("they go back", || ["new", "run", "read"].iter().all(|name| a.read(name).ends_with("there")));
    a.wait();
    b.wait();
    for (name, mode) in [("new", 0o100), ("run", 0o100), ("read", 0)] {
        let found = fs::metadata(a.root.join(name)).expect("it is there").permissions().mode();
        assert_eq!(found & 0o100, mode, "{name}");
    }
}

#[test]
fn what_the_kernel_forgot_to_tell_is_found_and_watched() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("file", "text");
    agree(&[&a, &b]);
    let events =
        fs::read_to_string("/proc/sys/fs/inotify/max_queued_events").expect("the kernel has inotify");
    let events: usize = events.trim().parse().expect("a number");
    let daemon = a.daemon.as_ref().expect("it runs").id().to_string();
    assert!(succeeds("kill", &["-STOP", &daemon]));
    for _ in 0..events {
        fs::write(a.root.join("noise"), "").expect("it is written");
        fs::remove_file(a.root.join("noise")).expect("it is there");
    }
    a.write("made/in/silence", "nobody heard of it");
    assert!(succeeds("kill", &["-CONT", &daemon]));
    eventually("it is found", || b.has("made/in/silence"));
    a.write("made/in/silence", "and now everybody");
    eventually("its directory is watched", || b.read("made/in/silence") == "and now everybody");
    assert!(!a.log().contains("scanning it periodically"), "{}", a.log());
}
