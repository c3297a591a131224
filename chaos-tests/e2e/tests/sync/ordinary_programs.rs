//! Programs that know nothing of syncing: editors, git, loggers and file managers.

use crate::common::{
    self,
    devices::{World, agree},
    eventually,
};
use std::{
    fs,
    io::Write,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::Duration,
};

const NEW_REPOSITORY: &str = "git init -q -b main repo; cd repo; git config user.name t; \
    git config user.email t@example.invalid; git config commit.gpgsign false";

#[test]
fn saving_by_write_delete_and_rename_keeps_history_and_links() {
    let world = World::new();
    let [a] = world.devices(["laptop"]);
    a.write("vault", "first");
    a.wait();
    a.run(&["link", "create", "docs/vault"]);
    a.write("vault.new", "second");
    a.wait();
    a.shell("rm vault");
    a.wait();
    a.shell("mv vault.new vault");
    a.wait();
    let versions = a.json(&["versions", "docs/vault", "--all"]);
    let sizes = versions.as_array().into_iter().flatten().filter(|version| version["deleted"] == false);
    assert_eq!(sizes.map(|version| version["bytes"].clone()).collect::<Vec<_>>(), [6, 5]);
    assert_eq!(a.json(&["link", "list", "docs"])[0]["path"], "vault");
}

#[test]
fn git_gc_asks_no_question_but_deleting_the_only_objects_does() {
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    a.shell(&format!(
        "{NEW_REPOSITORY}; for n in $(seq 40); do echo $n >> f; git add -A; git commit -qm $n; done"
    ));
    agree(&[&a, &b]);
    a.kill();
    a.shell("cp -a repo ../unpacked; git -C repo gc -q");
    a.start();
    agree(&[&a, &b]);
    b.shell("git -C repo fsck --no-dangling");
    a.shell("cp -a ../unpacked .");
    agree(&[&a, &b]);
    a.kill();
    a.shell("rm -rf unpacked/.git/objects/*");
    a.start();
    assert!(a.refused(&["sync", "wait"]).contains("hf sync confirm"));
}

#[test]
fn commits_on_two_devices_leave_a_working_repository_with_both() {
    let world = World::new();
    let [a, mut b] = world.devices(["laptop", "desk"]);
    a.shell(&format!("{NEW_REPOSITORY}; echo 1 > one; git add -A; git commit -qm one"));
    agree(&[&a, &b]);
    b.kill();
    for (device, name) in [(&a, "laptop"), (&b, "desk")] {
        device.shell(&format!("cd repo; echo 2 > {name}; git add -A; git commit -qm {name}"));
    }
    a.wait();
    b.start();
    agree(&[&b, &a]);
    let log = a.shell("cd repo; git fsck --no-dangling; git gc -q; git log --all --format=%s");
    assert!(log.contains("laptop") && log.contains("desk"), "{log}");
}

#[test]
fn a_question_holds_only_the_deletions() {
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    (0..80).for_each(|number| a.write(&format!("old/{number}"), "text"));
    a.write("plan", "first");
    agree(&[&a, &b]);
    a.kill();
    a.shell("rm -r old");
    a.start();
    assert!(a.refused(&["sync", "wait"]).contains("hf sync confirm"));
    a.write("plan", "second");
    fs::write(a.root.join("large"), common::noise(3, 10 << 20)).expect("it is written");
    b.write("incoming", "text");
    b.write("old/new", "in the folder in question");
    eventually("other changes are synced", || {
        b.has("large") && b.read("plan") == "second" && a.has("incoming")
    });
    assert!(a.refused(&["sync", "wait"]).contains("hf sync confirm"));
    assert_eq!(a.run(&["trash", "docs"]), "");
    a.run(&["sync", "confirm", "--undo"]);
    agree(&[&a, &b]);
    assert!(a.has("old/79") && a.has("old/new"));
}

#[test]
fn a_large_log_that_grows_while_it_is_read_is_sent() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    let start = common::noise(4, 20 << 20);
    fs::write(a.root.join("log"), &start).expect("it is written");
    agree(&[&a, &b]);
    let (mut log, is_done) = (
        fs::File::options().append(true).open(a.root.join("log")).expect("it opens"),
        AtomicBool::new(false),
    );
    thread::scope(|scope| {
        scope.spawn(|| {
            let deadline = std::time::Instant::now() + common::SOON;
            while !is_done.load(Ordering::Relaxed) && std::time::Instant::now() < deadline {
                log.write_all(b"line\n").expect("it is written");
                thread::park_timeout(Duration::from_millis(2));
            }
        });
        let size = || fs::metadata(b.root.join("log")).map_or(0, |found| found.len());
        eventually("new lines arrive", || size() > start.len() as u64);
        is_done.store(true, Ordering::Relaxed);
    });
    let arrived = fs::read(b.root.join("log")).expect("it is there");
    assert!(fs::read(a.root.join("log")).expect("it is there").starts_with(&arrived));
    agree(&[&a, &b]);
}

#[test]
fn extended_attributes_survive_an_incoming_edit() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("plan", "first");
    let tagged = rustix::fs::setxattr(
        a.root.join("plan"),
        "user.xdg.tags",
        b"urgent",
        rustix::fs::XattrFlags::empty(),
    );
    if !common::can("extended attributes", || tagged.is_ok()) {
        return;
    }
    agree(&[&a, &b]);
    b.write("plan", "second");
    agree(&[&b, &a]);
    let mut tag = [0; 6];
    rustix::fs::getxattr(a.root.join("plan"), "user.xdg.tags", &mut tag).expect("the tag stays");
    assert_eq!((&tag, a.read("plan").as_str()), (b"urgent", "second"));
}
