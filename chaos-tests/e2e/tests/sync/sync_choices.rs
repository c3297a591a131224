//! What people choose: what becomes of conflicts, which directories are kept on a device, how fast it goes.

use crate::common;
use common::{
    devices::{Device, World, agree},
    eventually,
};
use std::{fs, io::Write};

/// Two devices on the space docs that have both changed one file, and hear of it now.
fn both_edit(world: &World, strategy: &str) -> [Device; 2] {
    let mut devices = ["laptop", "desk"].map(|name| world.device(name));
    for device in &mut devices {
        let root = device.root.display().to_string();
        // Where nothing is said, it is what the space says.
        let said = ["--conflicts", strategy];
        device.run(
            &[&["sync", "add", "docs", &root], &said[..if strategy.is_empty() { 0 } else { 2 }]].concat(),
        );
        device.start();
    }
    let [a, b] = &mut devices;
    a.write("plan.txt", "base");
    agree(&[a, b]);
    b.kill();
    b.write("plan.txt", "from the desk");
    a.write("plan.txt", "from the laptop");
    a.wait();
    b.start();
    devices
}

/// The same, where neither gives way.
fn a_conflict(world: &World) -> [Device; 2] {
    world.device("first").run(&["spaces", "create", "docs"]);
    let [a, b] = both_edit(world, "manual");
    assert!(b.refused(&["sync", "wait", "--timeout", "60"]).contains("not synced"));
    assert_eq!(
        (a.read("plan.txt").as_str(), b.read("plan.txt").as_str()),
        ("from the laptop", "from the desk")
    );
    assert!(b.run(&["conflicts"]).contains("plan.txt: changed on both sides"));
    [a, b]
}

#[test]
fn whoever_writes_last_is_right_and_the_other_is_a_version() {
    let world = World::new();
    world.device("first").run(&["spaces", "create", "docs", "--conflicts", "last-writer"]);
    let [a, b] = both_edit(&world, "");
    agree(&[&a, &b]);
    assert_eq!(a.tree(), ["plan.txt=from the desk"]);
    assert_eq!(a.run(&["versions", "docs/plan.txt"]).lines().count(), 3);
}

#[test]
fn where_there_are_no_versions_whoever_wrote_first_has_a_copy() {
    let world = World::new();
    world.device("first").run(&["spaces", "create", "docs"]);
    let suspended = b"<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>";
    let mut connection = world.client().connect().expect("it answers");
    let answer = connection.request("PUT", "/docs", &[("versioning", "")], suspended).expect("an answer");
    assert_eq!(answer.status, 200, "{}", answer.text());
    let [a, b] = both_edit(&world, "last-writer");
    agree(&[&a, &b]);
    assert_eq!(a.read("plan.txt"), "from the laptop");
    let copies = a.tree().into_iter().filter(|line| line.contains("conflicted copy, alice on desk ")).count();
    assert_eq!((a.tree().len(), copies), (2, 1), "{:?}", a.tree());
}

fn resolve(device: &Device, keep: &str) {
    device.run(&[
        "conflicts",
        "resolve",
        &device.root.join("plan.txt").display().to_string(),
        "--keep",
        keep,
    ]);
}

#[test]
fn a_conflict_that_is_kept_apart_is_decided_for_mine() {
    let world = World::new();
    let [a, b] = a_conflict(&world);
    resolve(&b, "mine");
    agree(&[&a, &b]);
    assert_eq!(a.tree(), ["plan.txt=from the desk"]);
    assert_eq!(a.run(&["versions", "docs/plan.txt"]).lines().count(), 3, "the other is an older version");
    assert_eq!(b.run(&["conflicts"]), "");
    let none = b.root.join("plan.txt").display().to_string();
    assert!(b.refused(&["conflicts", "resolve", &none, "--keep", "both"]).contains("has no conflict:"));
}

#[test]
fn a_conflict_that_is_kept_apart_is_decided_for_theirs() {
    let world = World::new();
    let [a, b] = a_conflict(&world);
    resolve(&b, "theirs");
    agree(&[&a, &b]);
    assert_eq!(b.tree(), ["plan.txt=from the laptop"]);
    let trash = fs::read_dir(b.root.join(".holdfast/trash")).expect("it is read").next().expect("a day");
    let kept = fs::read_dir(trash.expect("it is read").path()).expect("it is read").next().expect("a file");
    assert_eq!(fs::read_to_string(kept.expect("it is read").path()).ok().as_deref(), Some("from the desk"));
}

#[test]
fn a_conflict_that_is_kept_apart_is_decided_for_both() {
    let world = World::new();
    let [a, b] = a_conflict(&world);
    // A file that is held may be edited on.
    b.write("plan.txt", "from the desk, later");
    assert!(b.refused(&["sync", "wait", "--timeout", "60"]).contains("not synced"));
    resolve(&b, "both");
    agree(&[&a, &b]);
    assert_eq!(a.read("plan.txt"), "from the laptop");
    let copies = a.run(&["conflicts"]);
    assert!(
        copies.contains("plan (conflicted copy, alice on desk ") && copies.contains(": conflicted copy"),
        "{copies}"
    );
    assert!(a.tree()[0].ends_with("=from the desk, later"), "{:?}", a.tree());
    assert_eq!(a.tree().len(), 2);
}

fn select(device: &Device, command: &str, folder: &str) {
    device.run(&["sync", command, &device.root.join(folder).display().to_string()]);
}

#[test]
fn what_is_not_selected_leaves_the_device_and_nothing_else() {
    let world = World::new();
    let [a, mut b] = world.devices(["laptop", "desk"]);
    for n in 0..60 {
        a.write(&format!("films/{}/{n}", n % 7), &format!("film {n}"));
    }
    a.write("letters/one", "dear");
    agree(&[&a, &b]);
    select(&b, "unselect", "films");
    b.wait();
    assert_eq!(b.tree(), ["letters/", "letters/one=dear"]);
    assert!(b.run(&["sync", "status"]).contains("films/: not selected"));
    // What others do there does not come, wherever the directory goes, and nor after another start.
    a.write("films/new", "a new one");
    fs::rename(a.root.join("films"), a.root.join("cinema")).expect("it is moved");
    a.wait();
    b.kill();
    b.start();
    b.wait();
    assert_eq!(b.tree(), ["letters/", "letters/one=dear"]);
    assert_eq!(fs::read_dir(a.root.join("cinema")).expect("it is read").count(), 8, "nothing was deleted");
    // What leaves it comes, and what goes into it goes.
    fs::rename(a.root.join("cinema/0/0"), a.root.join("letters/film")).expect("it is moved");
    fs::rename(a.root.join("letters/one"), a.root.join("cinema/one")).expect("it is moved");
    a.wait();
    b.wait();
    assert_eq!(b.tree(), ["letters/", "letters/film=film 0"]);
    select(&b, "select", "cinema");
    agree(&[&a, &b]);
    assert!(b.has("cinema/new") && b.has("cinema/one") && b.has("cinema/6/6"));
    assert!(
        b.refused(&["sync", "unselect", &b.root.join("nothing").display().to_string()])
            .contains("has no folder")
    );
}

#[test]
fn what_was_changed_stays_where_nothing_is_selected() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("films/one", "synced");
    a.write("films/two", "synced too");
    agree(&[&a, &b]);
    // The server takes nothing any more.
    world.operate(&["user", "quota", "alice", "1"]);
    fs::write(b.root.join("films/one"), "the only copy").expect("it is written");
    b.write("films/three", "another only copy");
    assert!(b.refused(&["sync", "wait", "--timeout", "60"]).contains("not synced"));
    select(&b, "unselect", "films");
    assert!(b.refused(&["sync", "wait", "--timeout", "60"]).contains("not synced"));
    let status = b.run(&["sync", "status"]);
    let listed = |file: &str| status.contains(&format!("films/{file}: changed inside an unselected folder"));
    assert!(listed("one") && listed("three") && !listed("two"), "{status}");
    assert_eq!(b.tree(), ["films/", "films/one=the only copy", "films/three=another only copy"]);
    // It is synced as soon as it may be.
    world.operate(&["user", "quota", "alice", "none"]);
    select(&b, "select", "films");
    agree(&[&a, &b]);
    let all = ["films/", "films/one=the only copy", "films/three=another only copy", "films/two=synced too"];
    assert_eq!(a.tree(), all);
}

#[test]
fn what_was_only_touched_or_is_outdated_leaves_and_what_was_changed_keeps_its_deleted_directory() {
    let mut world = World::new();
    let [a, mut b] = world.devices(["laptop", "desk"]);
    ["old/big/touched", "old/big/changed", "new/outdated", "archive/old", "stays"]
        .iter()
        .for_each(|path| a.write(path, "text"));
    agree(&[&a, &b]);
    world.server.take().expect("it runs").kill();
    b.write("old/big/touched", "text");
    b.write("old/big/changed", "the only copy");
    select(&b, "unselect", "old/big");
    select(&b, "unselect", "archive");
    b.kill();
    fs::remove_dir_all(a.root.join("old")).expect("it is there");
    a.write("new/outdated", "newer");
    fs::rename(a.root.join("new"), a.root.join("archive/new")).expect("it is moved");
    world.start();
    a.wait();
    b.start();
    assert!(b.refused(&["sync", "wait", "--timeout", "60"]).contains("not synced"));
    assert!(b.run(&["sync", "status"]).contains("deleted on the server, but kept here"));
    assert_eq!(b.tree(), ["old/", "old/big/", "old/big/changed=the only copy", "stays=text"]);
}

#[test]
fn what_was_moved_out_of_a_directory_before_that_was_unselected_is_new_where_it_is() {
    let mut world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("films/x/one", "film");
    a.write("films/two", "another");
    a.write("report", "text");
    agree(&[&a, &b]);
    world.server.take().expect("it runs").kill();
    fs::rename(b.root.join("films/x"), b.root.join("x")).expect("it is moved");
    fs::rename(b.root.join("report"), b.root.join("x/report")).expect("it is moved");
    select(&b, "unselect", "films");
    world.start();
    b.wait();
    assert_eq!(b.tree(), ["x/", "x/one=film", "x/report=text"]);
    a.wait();
    let films = ["films/", "films/two=another", "films/x/", "films/x/one=film"];
    assert_eq!(a.tree(), [&films[..], &["x/", "x/one=film", "x/report=text"]].concat());
}

/// `desk` keeps no `archive`, and is away while `project` is taken apart and the rest of it goes there.
fn archive_a_project(world: &World, meanwhile: impl Fn(&Device)) -> [Device; 2] {
    let [a, mut b] = world.devices(["laptop", "desk"]);
    for path in [
        "project/docs/manual",
        "project/docs/deep/index",
        "project/readme",
        "project/code",
        "loose/note",
        "archive/old",
        "done/other",
    ] {
        a.write(path, "text");
    }
    agree(&[&a, &b]);
    select(&b, "unselect", "archive");
    b.wait();
    b.kill();
    let moves = [
        ("project/docs", "docs"),
        ("project/readme", "readme"),
        ("loose", "docs/loose"),
        ("project", "done/project"),
        ("done", "archive/done"),
    ];
    for (from, to) in moves {
        fs::rename(a.root.join(from), a.root.join(to)).expect("it is moved");
    }
    a.wait();
    meanwhile(&b);
    b.start();
    [a, b]
}

#[test]
fn what_others_take_out_of_a_directory_before_they_move_it_to_where_nothing_is_selected_is_kept() {
    let world = World::new();
    let [a, b] = archive_a_project(&world, |_| {});
    let all = a.tree();
    b.wait();
    assert_eq!(b.tree(), all[6..]);
    select(&b, "select", "archive");
    agree(&[&a, &b]);
    assert_eq!(a.tree(), all);
}

#[test]
fn what_was_changed_here_and_taken_out_by_others_waits_for_its_old_directory_to_be_selected() {
    let world = World::new();
    let [a, b] = archive_a_project(&world, |b| b.write("project/docs/manual", "the only copy"));
    assert!(b.refused(&["sync", "wait", "--timeout", "60"]).contains("not synced"));
    assert!(b.run(&["sync", "status"]).contains("project/docs/manual: changed inside an unselected folder"));
    assert_eq!([b.read("docs/deep/index"), b.read("docs/loose/note")], ["text", "text"]);
    select(&b, "select", "archive");
    agree(&[&a, &b]);
    assert_eq!(a.read("docs/manual"), "the only copy");
    assert!(!a.has("archive/done/project/docs/manual"));
}

#[test]
fn a_directory_that_is_moved_to_where_nothing_is_selected_is_a_copy_there() {
    let world = World::new();
    let into =
        |b: &Device| fs::rename(b.root.join("loose"), b.root.join("project/loose")).expect("it is moved");
    let [a, b] = archive_a_project(&world, into);
    assert!(b.refused(&["sync", "wait", "--timeout", "60"]).contains("not synced"));
    assert_eq!([b.read("project/loose/note"), b.read("docs/loose/note")], ["text", "text"]);
    select(&b, "select", "archive");
    agree(&[&a, &b]);
    assert_eq!([a.read("archive/done/project/loose/note"), a.read("docs/loose/note")], ["text", "text"]);
}

#[test]
fn what_takes_the_name_of_what_has_stayed_where_nothing_is_selected_gets_another() {
    let world = World::new();
    let [a, mut b] = archive_a_project(&world, |_| {});
    b.wait();
    b.write("docs/deep/litter.swp", "keeps its directory");
    select(&b, "unselect", "docs/deep");
    b.wait();
    b.kill();
    for (from, to) in [("docs/deep", "elsewhere"), ("docs/loose", "docs/deep")] {
        fs::rename(b.root.join(from), b.root.join(to)).expect("it is moved");
    }
    b.start();
    b.wait();
    a.wait();
    assert!(a.has("docs/deep/index"));
    assert_eq!(a.tree().iter().filter(|line| line.ends_with("/note=text")).count(), 1);
    assert!(!a.has("docs/loose"), "{:?}", a.tree());
}

#[test]
fn what_somebody_encrypts_for_himself_later_is_not_taken_off_devices() {
    let world = World::new();
    let devices = world.devices(["laptop", "desk"]);
    let [a, b] = &devices;
    a.write("file", "text");
    a.write("beside", "first");
    agree(&[a, b]);
    let sealed = [
        ("x-amz-server-side-encryption-customer-algorithm", "AES256"),
        ("x-amz-server-side-encryption-customer-key", "pO3upElrwuEXSoFwCfnZPdSsmt/xWeFa0N9KgDijwVs="),
        ("x-amz-server-side-encryption-customer-key-md5", "DWygnHRtgiJ77HCm+1rvHw=="),
    ];
    assert_eq!(world.client().with_headers("PUT", "/docs/file", &sealed, b"sealed").status, 200);
    a.write("beside", "second");
    for device in &devices {
        eventually("what is beside it comes", || device.read("beside") == "second");
        eventually("it says why", || device.run(&["sync", "status"]).contains("(SSE-C): read it over S3"));
        assert_eq!(device.read("file"), "text");
    }
}

#[test]
fn a_directory_that_is_deleted_stays_for_what_is_not_selected_in_it() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("old/big/film", "film");
    a.write("old/letter", "dear");
    a.write("stays", "x");
    agree(&[&a, &b]);
    select(&b, "unselect", "old/big");
    b.wait();
    fs::remove_dir_all(b.root.join("old")).expect("it is there");
    b.wait();
    a.wait();
    assert_eq!(a.tree(), ["old/", "old/big/", "old/big/film=film", "stays=x"]);
    assert_eq!(b.tree(), ["old/", "stays=x"]);
}

#[test]
fn what_is_made_where_nothing_is_selected_gets_another_name() {
    let world = World::new();
    let a = world.device("laptop");
    a.run(&["spaces", "create", "docs"]);
    let mut a = a;
    a.run(&["sync", "add", "docs", &a.root.display().to_string()]);
    a.start();
    a.write("films/one", "film");
    a.wait();
    let mut b = world.device("desk");
    // What hf keeps for itself, with the device's key, is no file for others.
    let above = world.dir.path().display().to_string();
    assert!(b.refused(&["sync", "add", "docs", &above]).contains("this device's secret"));
    fs::create_dir_all(b.root.join("films")).expect("it is made");
    let root = b.root.display().to_string();
    assert!(b.refused(&["sync", "add", "docs", &root, "--without", "films"]).contains("already"));
    fs::remove_dir(b.root.join("films")).expect("it is there");
    // Chosen before anything was there.
    b.run(&["sync", "add", "docs", &b.root.display().to_string(), "--without", "films"]);
    b.start();
    b.wait();
    assert_eq!(b.tree(), [""; 0]);
    b.write("films/mine", "made here");
    agree_but_for_films(&a, &b);
    select(&b, "select", "films");
    agree(&[&a, &b]);
}

fn agree_but_for_films(a: &Device, b: &Device) {
    b.wait();
    a.wait();
    let name = "films (made here, not the one that is not selected)";
    assert_eq!(b.tree(), [format!("{name}/"), format!("{name}/mine=made here")]);
    assert_eq!(a.read(&format!("{name}/mine")), "made here");
    assert_eq!(a.read("films/one"), "film");
    assert!(!a.has("films/mine"));
}

#[test]
fn a_limit_is_kept_and_changed_while_it_goes() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.run(&["sync", "limit", "--up", "2K"]);
    assert_eq!(a.run(&["sync", "limit"]), "up 2.0 kB/s, down none\n");
    fs::write(a.root.join("large"), common::noise(4, 3_000_000)).expect("it is written");
    // Some twenty minutes, as it is.
    assert!(a.refused(&["sync", "wait", "--timeout", "2"]).contains("not synced in time"));
    assert!(!b.has("large"));
    a.run(&["sync", "limit", "--up", "none"]);
    agree(&[&a, &b]);
    assert!(b.has("large"));
}

#[test]
fn what_goes_from_one_space_to_another_is_there_and_not_here() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.run(&["spaces", "create", "other"]);
    let other = |device: &Device| device.root.with_extension("other");
    for device in [&a, &b] {
        device.run(&["sync", "add", "other", &other(device).display().to_string()]);
    }
    a.write("dir/file", "it moves");
    a.write("stays", "it stays");
    agree(&[&a, &b]);
    fs::rename(a.root.join("dir"), other(&a).join("dir")).expect("both are on one disk");
    fs::write(other(&a).join("dir/file"), "it moves, and changes").expect("it is written");
    agree(&[&a, &b]);
    for device in [&a, &b] {
        assert_eq!(device.tree(), ["stays=it stays"]);
        let moved = fs::read_to_string(other(device).join("dir/file")).expect("it is there");
        assert_eq!(moved, "it moves, and changes");
    }
    // The space that it left has it in its history.
    b.run(&["restore", "docs/dir/file"]);
    agree(&[&a, &b]);
    assert_eq!(a.read("dir/file"), "it moves");
}

#[test]
fn a_folder_of_ones_own_is_synced_alone() {
    let world = World::new();
    let [mut a, mut b] = ["laptop", "desk"].map(|name| world.device(name));
    a.start();
    b.start();
    a.run(&["spaces", "create", "docs"]);
    a.run(&["sync", "add", "docs", &a.root.display().to_string()]);
    a.write("My Work/plan", "one");
    a.write("films/one", "x");
    a.wait();
    let root = b.root.display().to_string();
    assert!(b.refused(&["sync", "add", "docs/My Plays", &root]).contains("folder does not exist"));
    b.run(&["sync", "add", "docs/My Work/", &root]);
    agree_on(&b, "plan", "one");
    b.write("plan", "two");
    b.write("more/notes", "three");
    b.wait();
    agree_on(&a, "My Work/plan", "two");
    agree_on(&a, "My Work/more/notes", "three");
    assert_eq!(b.tree(), ["more/", "more/notes=three", "plan=two"]);
    // The synced folder follows a rename.
    fs::rename(a.root.join("My Work"), a.root.join("Work")).expect("it is renamed");
    a.wait();
    a.write("Work/plan", "four");
    agree_on(&b, "plan", "four");
    assert!(b.has("more/notes") && !a.has("My Work"));
}

fn agree_on(device: &Device, name: &str, text: &str) {
    eventually("it comes", || device.has(name) && device.read(name) == text);
}

/// Two devices have made one name, each without knowing of the other: the desk comes second.
fn both_make(world: &World, strategy: &str, is_linked: bool) -> [Device; 2] {
    let (mut a, mut b) = (world.device("laptop"), world.device("desk"));
    a.run(&["spaces", "create", "docs", "--conflicts", strategy]);
    for device in [&a, &b] {
        device.run(&["sync", "add", "docs", &device.root.display().to_string()]);
    }
    if is_linked {
        b.start();
        b.wait();
        b.kill();
    }
    a.write("new/plan.txt", "from the laptop");
    b.write("new/plan.txt", "from the desk");
    if is_linked && strategy == "last-writer" {
        // One that is sent beside all else takes more than one merge.
        a.write("large", "small");
        std::fs::write(b.root.join("large"), common::noise(1, 9 << 20)).expect("it is written");
    }
    a.start();
    a.wait();
    b.start();
    [a, b]
}

#[test]
fn of_two_who_make_one_name_the_last_is_right_unless_it_was_brought_along() {
    let world = World::new();
    let [a, b] = both_make(&world, "last-writer", true);
    agree(&[&a, &b]);
    assert_eq!(a.tree()[1..], ["new/", "new/plan.txt=from the desk"]);
    assert_ne!(a.tree()[0], "large=small");
    assert_eq!(a.run(&["versions", "docs/new/plan.txt"]).lines().count(), 2);
    let world = World::new();
    let [a, b] = both_make(&world, "last-writer", false);
    agree(&[&a, &b]);
    assert_eq!((a.tree().len(), a.read("new/plan.txt").as_str()), (3, "from the laptop"));
}

#[test]
fn what_two_make_of_one_name_is_kept_apart_until_somebody_decides() {
    let world = World::new();
    let [a, b] = both_make(&world, "manual", true);
    assert!(b.refused(&["sync", "wait", "--timeout", "60"]).contains("not synced"));
    a.wait();
    assert_eq!(a.tree(), ["new/", "new/plan.txt=from the laptop"]);
    assert_eq!(b.tree(), ["new/", "new/plan.txt=from the desk"]);
    b.run(&["conflicts", "resolve", &b.root.join("new/plan.txt").display().to_string(), "--keep", "both"]);
    agree(&[&a, &b]);
    assert_eq!(a.tree().len(), 3);
}

#[test]
fn a_directory_that_is_not_selected_is_not_kept_whenever_it_comes_unless_it_is_made_here() {
    let world = World::new();
    let ([a], mut b) = (world.devices(["laptop"]), world.device("desk"));
    a.write("stays", "x");
    a.write("old/one", "x");
    a.wait();
    b.run(&["sync", "add", "docs", &b.root.display().to_string(), "--without", "films", "--without", "mine"]);
    b.start();
    b.wait();
    select(&b, "unselect", "old");
    // What it was called last is what is left out.
    fs::rename(a.root.join("old"), a.root.join("music")).expect("it is moved");
    a.wait();
    b.wait();
    fs::remove_dir_all(a.root.join("music")).expect("it is there");
    a.wait();
    b.wait();
    ["films/new/one", "music/two", "old/three"].into_iter().for_each(|path| a.write(path, "x"));
    b.write("mine/four", "x");
    [&a, &b, &b, &a].into_iter().for_each(Device::wait);
    assert_eq!(b.tree(), ["mine/", "mine/four=x", "old/", "old/three=x", "stays=x"]);
    assert!(a.has("mine/four") && a.has("films/new/one") && a.has("music/two"));
    let status = b.run(&["sync", "status"]);
    assert_eq!(
        status.lines().skip(1).collect::<Vec<_>>(),
        ["    films/: not selected", "    music/: not selected"]
    );
    let said = b.refused(&["sync", "select", &b.root.join("films/new").display().to_string()]);
    assert!(said.contains("the parent folder films is not selected"), "{said}");
}

#[test]
fn what_is_ignored_stays_so_while_its_patterns_are_being_saved() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write(".hfignore", "secret\n");
    a.write("films/one", "text");
    agree(&[&a, &b]);
    a.write("secret", "text");
    a.wait();
    let mut emptied = fs::File::create(a.root.join(".hfignore")).expect("it is opened");
    // To unselect, the daemon looks at everything.
    let refusal = a.refused(&["sync", "unselect", &a.root.join("films").display().to_string()]);
    assert!(refusal.contains(".hfignore is being changed"), "{refusal}");
    emptied.write_all(b"secret\n").expect("it is written");
    drop(emptied);
    a.wait();
    b.wait();
    assert!(!b.has("secret"));
}
