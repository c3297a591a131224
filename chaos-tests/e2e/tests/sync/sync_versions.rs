//! What was before: which versions are kept, how they are named, and going back to a moment.

use crate::common;
use common::{
    Client,
    devices::{Device, World, agree},
    eventually,
};
use std::{
    fs,
    path::Path,
    time::{SystemTime, UNIX_EPOCH},
};

/// A device that syncs a space with some policy, on a server whose days are seconds.
fn a_space(policy: &[&str]) -> (World, Device) {
    a_space_in(World::with(&["--lifecycle-day", "1"]), policy)
}

fn a_space_in(world: World, policy: &[&str]) -> (World, Device) {
    let mut device = world.device("laptop");
    device.run(&[&["spaces", "create", "docs"], policy].concat());
    device.run(&["sync", "add", "docs", &device.root.display().to_string()]);
    device.start();
    (world, device)
}

/// Makes restores use only the versions and the trash.
fn end_protection(world: &World) {
    world.operate(&["protection", "set", "docs", "--days", "0"]);
}

fn save(device: &Device, texts: &[&str]) {
    for text in texts {
        device.write("file", text);
        device.wait();
    }
}

/// The numbers of the versions that there are, from the newest to the oldest.
fn versions(device: &Device) -> Vec<String> {
    numbers(&device.run(&["versions", "docs/file", "--all"]))
}

fn numbers(listed: &str) -> Vec<String> {
    listed.lines().filter_map(|line| line.split_whitespace().next().map(str::to_owned)).collect()
}

fn text_of(device: &Device, version: &str) -> String {
    device.run(&["restore", "docs/file", "--version", version]);
    device.wait();
    device.read("file")
}

#[test]
fn so_many_versions_are_kept_as_the_space_wants() {
    let (_world, a) = a_space(&["--versions", "3", "--spacing", "0"]);
    save(&a, &["1", "2", "3", "4", "5", "6"]);
    eventually("three are left", || versions(&a).len() == 3);
    let oldest = versions(&a).pop().expect("a version");
    assert_eq!(text_of(&a, &oldest), "4");
}

#[test]
fn thirty_versions_are_listed_however_young_the_others_are() {
    let (_world, a) = a_space_in(World::new(), &["--spacing", "0"]);
    let listed = || numbers(&a.run(&["versions", "docs/file"]));
    for count in 1..=33 {
        save(&a, &[&count.to_string()]);
        assert_eq!(listed().len(), count.min(30));
    }
    assert_eq!(listed(), versions(&a)[..30]);
    assert_eq!(versions(&a).len(), 33, "the others stay for a day");
    let oldest = listed().pop().expect("a version");
    assert_eq!(text_of(&a, &oldest), "4");
}

#[test]
fn nothing_is_taken_away_where_nobody_knows_what_there_was() {
    let (world, a) = a_space(&[]);
    end_protection(&world);
    let keys = ["--access-key", "ALICEALICEALICE1", "--secret-key", "alices-secret-key"];
    world.operate(&[&["key", "create", "--user", "alice"][..], &keys].concat());
    let server = &world.server.as_ref().expect("it runs").s3;
    let client = Client::with_keys(server, keys[1], keys[3]);
    let keep_versions = |status: &str| {
        let xml = format!("<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>");
        assert_eq!(client.request("PUT", "/docs", &[("versioning", "")], xml.as_bytes()).status, 200);
    };
    keep_versions("Suspended");
    save(&a, &["before"]);
    let moment = a_moment_between();
    save(&a, &["replaces it"]);
    let refused = a.refused(&["restore", "docs", "--at", &moment]);
    assert!(refused.contains("keeps no versions"), "{refused}");
    keep_versions("Enabled");
    let said = a.refused(&["restore", "docs", "--at", &moment]);
    assert!(said.contains("1 file could not be restored"), "{said}");
    a.wait();
    assert_eq!(a.read("file"), "replaces it");
    assert!(a.refused(&["restore", "docs/file"]).contains("choose the version"));
}

#[test]
fn what_was_saved_so_often_that_nobody_knows_what_it_was_is_not_taken_away() {
    let (world, a) = a_space(&["--versions", "2", "--spacing", "0"]);
    end_protection(&world);
    save(&a, &["1"]);
    let moment = a_moment_between();
    save(&a, &["2", "3", "4"]);
    eventually("two are left", || versions(&a).len() == 2);
    let said = a.refused(&["restore", "docs", "--at", &moment]);
    assert!(
        said.contains("file is not as it was") && said.contains("1 file could not be restored"),
        "{said}"
    );
    a.wait();
    assert_eq!(a.read("file"), "4");
}

#[test]
fn versions_that_crowd_each_other_are_thinned_and_named_ones_stay() {
    // An hour has two seconds.
    let policy = ["--versions", "3", "--spacing", "3600"];
    let (_world, a) = a_space_in(World::with(&["--lifecycle-day", "48"]), &policy);
    save(&a, &["1", "2", "3"]);
    let named = versions(&a).remove(1);
    a.run(&["versions", "docs/file", "--version", &named, "--name", "as sent to Bob"]);
    assert!(a.run(&["versions", "docs/file"]).contains("\"as sent to Bob\""));
    let all = versions(&a);
    save(&a, &["4", "5"]);
    let newest = versions(&a).remove(0);
    eventually("the first, the named and the newest are left", || versions(&a).len() == 3);
    assert_eq!(versions(&a), [&newest[..], &named, &all[2]]);
    // As any other again.
    a.run(&["versions", "docs/file", "--version", &named, "--name", ""]);
    save(&a, &["6"]);
    eventually("three are left", || versions(&a).len() == 3);
    assert_eq!(versions(&a)[1..], [&newest[..], &all[2]]);
    assert!(a.refused(&["versions", "docs/file", "--version", &all[1], "--name", "x"]).contains("no such"));
}

#[test]
fn what_was_deleted_comes_back_where_there_is_no_room_for_more() {
    let (world, a) = a_space_in(World::new(), &[]);
    let text = "x".repeat(2_000_000);
    a.write("thesis", &text);
    a.write("notes", "short");
    a.wait();
    world.operate(&["user", "quota", "alice", "3000000"]);
    let moment = a_moment_between();
    for restore in [&["restore", "docs/thesis"][..], &["restore", "docs", "--at", &moment]] {
        fs::remove_file(a.root.join("thesis")).expect("it is there");
        a.wait();
        a.run(restore);
        a.wait();
        assert!(a.read("thesis") == text, "{restore:?}");
    }
    assert_eq!(a.read("notes"), "short");
}

#[test]
fn a_name_that_something_else_has_keeps_no_others_from_coming_back() {
    let (world, a) = a_space_in(World::new(), &[]);
    end_protection(&world);
    a.write("notes", "a file");
    a.write("other", "as it was");
    a.wait();
    let moment = a_moment_between();
    fs::remove_file(a.root.join("notes")).expect("it is there");
    a.wait();
    // For a directory that S3's keys imply, nothing gives way.
    assert_eq!(world.client().request("PUT", "/docs/notes/new", &[], b"in a directory").status, 200);
    a.write("other", "as it is");
    a.wait();
    let said = a.refused(&["restore", "docs", "--at", &moment]);
    assert!(said.contains("notes is not as it was"), "{said}");
    a.wait();
    assert_eq!(a.read("other"), "as it was");
}

#[test]
fn a_directory_that_is_made_again_and_again_has_no_more_lives_than_a_file_has_versions() {
    let (_world, a) = a_space(&["--versions", "3", "--spacing", "0"]);
    a.write("source", "what it is made of");
    for life in ["1", "2", "3", "4", "5"] {
        a.write("dist/app", life);
        a.wait();
        fs::remove_dir_all(a.root.join("dist")).expect("it is deleted");
        a.wait();
    }
    a.write("dist/app", "6");
    a.wait();
    let trash = || a.run(&["trash", "docs"]);
    eventually("two are left", || {
        trash().lines().filter(|line| line.contains("dist (deleted ")).count() == 2
    });
    let shown = trash();
    let last = shown.lines().filter_map(|line| line.find("dist (deleted ").map(|at| line[at..].to_owned()));
    let mut lives: Vec<String> = last
        .map(|name: String| {
            a.run(&["restore", &format!("docs/{name}")]);
            a.wait();
            a.read(&name)
        })
        .collect();
    lives.sort();
    assert_eq!(lives, ["4", "5"]);
}

#[test]
fn versions_go_by_their_age_where_the_space_says_so() {
    let (_world, a) = a_space(&["--spacing", "0", "--days", "1"]);
    save(&a, &["1", "2", "3"]);
    eventually("the newest is left", || versions(&a).len() == 1);
    assert_eq!(a.read("file"), "3");
}

/// Now, as people write moments.
fn now() -> String {
    humantime::format_rfc3339_millis(SystemTime::now()).to_string()
}

/// A moment that is after all that was done, and before all that will be.
fn a_moment_between() -> String {
    tick();
    let moment = now();
    tick();
    moment
}

/// Until the next millisecond: moments are no finer.
fn tick() {
    let ms = || SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_millis();
    let begun = ms();
    while ms() <= begun + 1 {
        std::hint::spin_loop();
    }
}

#[test]
fn a_directory_and_a_space_become_what_they_were() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    end_protection(&world);
    a.write("team/plan", "good");
    a.write("team/gone", "to be deleted");
    a.write("team/deep/er", "deep");
    a.write("team/moved", "moved");
    a.write("other", "good");
    for n in 0..250 {
        a.write(&format!("many/{n}"), "good");
    }
    agree(&[&a, &b]);
    let then = a.tree();
    let moment = a_moment_between();
    a.write("team/plan", "bad");
    fs::remove_file(a.root.join("team/gone")).expect("it is deleted");
    a.write("team/new", "was not there");
    a.write("other", "bad");
    for n in 0..250 {
        a.write(&format!("many/{n}"), "bad");
    }
    agree(&[&a, &b]);
    // A directory alone.
    assert!(a.run(&["restore", "docs/team", "--at", &moment]).starts_with("Restored 3 files to their state"));
    agree(&[&a, &b]);
    assert_eq!((b.read("team/plan"), b.read("other")), ("good".into(), "bad".into()));
    assert!(b.has("team/gone") && !b.has("team/new"));
    // What was there meanwhile is a version, and can be had again.
    assert!(a.run(&["trash", "docs"]).contains("team/new"));
    assert!(a.run(&["restore", "docs", "--at", &moment]).starts_with("Restored 251 files"));
    agree(&[&a, &b]);
    assert_eq!(b.tree(), then);
    assert!(a.run(&["restore", "docs", "--at", &moment]).starts_with("Nothing to restore"), "they are");
    assert!(a.refused(&["restore", "docs", "--at", "1d"]).contains("did not exist at that time"));
    assert!(a.refused(&["restore", "docs/taem", "--at", &moment]).contains("no files or earlier versions"));
    assert!(a.refused(&["restore", "docs", "--at", "soon"]).contains("not a time"));
    // A directory that was deleted and made again is another one.
    let moment = a_moment_between();
    fs::remove_dir_all(a.root.join("team")).expect("it is deleted");
    agree(&[&a, &b]);
    a.write("team/of-late", "new");
    agree(&[&a, &b]);
    let said = a.refused(&["restore", "docs/team", "--at", &moment]);
    let (_, other) = said.split_once("restore \"").expect("it says where");
    let other = format!("docs/{}", other.split('"').next().unwrap_or_default());
    a.run(&["restore", &other, "--at", &moment]);
    agree(&[&a, &b]);
    assert!(
        b.has("team/of-late")
            && b.tree().iter().any(|line| line.contains("(deleted ") && line.contains("plan"))
    );
}

#[test]
fn what_was_deleted_is_restored_to_where_its_directory_is_now() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("team/plan", "the plan");
    a.write("team/other", "x");
    agree(&[&a, &b]);
    fs::remove_file(a.root.join("team/plan")).expect("it is deleted");
    agree(&[&a, &b]);
    fs::rename(a.root.join("team"), a.root.join("club")).expect("it is renamed");
    agree(&[&a, &b]);
    assert!(a.run(&["trash", "docs"]).contains("club/plan"));
    a.run(&["restore", "docs/club/plan"]);
    agree(&[&a, &b]);
    assert_eq!(b.read("club/plan"), "the plan");
}

#[test]
fn names_and_empty_directories_become_what_they_were() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    end_protection(&world);
    let mut files = ["one", "two", "team/plan", "team/deep/er", "gone/file"].map(str::to_owned).to_vec();
    files.extend((0..600).map(|n| format!("many/{n}")));
    files.iter().for_each(|name| a.write(name, name));
    fs::create_dir_all(a.root.join("empty/inside")).expect("it is made");
    agree(&[&a, &b]);
    let then = a.tree();
    let moment = a_moment_between();
    let rename = |from: &str, to: &str| fs::rename(a.root.join(from), a.root.join(to)).expect("it is there");
    // As ransomware does.
    files[5..].iter().for_each(|name| rename(name, &format!("{name}.locked")));
    for (from, to) in [("one", "aside"), ("two", "one"), ("aside", "two"), ("team/plan", "team/deep/plan")] {
        rename(from, to);
    }
    fs::remove_dir_all(a.root.join("empty")).expect("it is deleted");
    a.wait();
    rename("team", "club");
    rename("gone", "going");
    a.wait();
    files[5..].iter().for_each(|name| a.write(&format!("{name}.locked"), "pay"));
    a.write("team/usurper", "new");
    fs::remove_dir_all(a.root.join("going")).expect("it is deleted");
    agree(&[&a, &b]);
    // What was deleted gives its name to another.
    a.run(&["rm", "docs/two"]);
    a.run(&["mv", "docs/one", "docs/two"]);
    // A directory alone keeps its own name.
    a.run(&["restore", "docs/club", "--at", &moment]);
    agree(&[&a, &b]);
    assert_eq!((b.read("club/plan"), b.read("two")), ("team/plan".into(), "two".into()));
    for _twice in 0..2 {
        let said = a.run(&["restore", "docs", "--at", &moment]);
        agree(&[&a, &b]);
        assert_eq!(b.tree(), then, "{said}");
    }
}

#[test]
fn a_directory_alone_gets_back_what_changed_places_in_it_and_shares_none_of_it() {
    let world = World::new();
    world.operate(&["user", "create", "bob", "--password-stdin"]);
    let [mut a] = world.devices(["laptop"]);
    ["p/one", "p/two", "p/file", "p/private/plan"].iter().for_each(|name| a.write(name, name));
    a.wait();
    let then = a.tree();
    let moment = a_moment_between();
    a.kill();
    for (from, to) in [("one", "x"), ("two", "one"), ("x", "two"), ("private/plan", "plan")] {
        fs::rename(a.root.join("p").join(from), a.root.join("p").join(to)).expect("it is there");
    }
    fs::remove_dir(a.root.join("p/private")).expect("it is empty");
    fs::remove_file(a.root.join("p/file")).expect("it is there");
    a.write("p/file/inside", "new");
    a.start();
    a.wait();
    fs::create_dir(a.root.join("p/private")).expect("it is made");
    a.wait();
    a.run(&["share", "docs/p/private", "bob", "--role", "viewer"]);
    let said = a.run(&["restore", "docs/p", "--at", &moment]);
    a.wait();
    assert_eq!(a.tree(), then, "{said}");
    let shares = a.run(&["shares", "docs"]);
    assert!(shares.lines().all(|line| !line.contains("bob") || line.contains("[in trash]")), "{shares}");
}

#[test]
fn what_another_takes_the_place_of_is_found_by_its_name() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    end_protection(&world);
    for name in ["conf", "next", "dir/file", "page"] {
        a.write(name, name);
    }
    a.age("next");
    agree(&[&a, &b]);
    let moment = a_moment_between();
    a.run(&["sync", "pause"]);
    fs::rename(a.root.join("next"), a.root.join("conf")).expect("it is there");
    fs::remove_dir_all(a.root.join("dir")).expect("it is there");
    a.write("dir", "a file now");
    fs::remove_file(a.root.join("page")).expect("it is there");
    std::os::unix::fs::symlink("conf", a.root.join("page")).expect("it is made");
    a.run(&["sync", "resume"]);
    agree(&[&a, &b]);
    let trash = a.run(&["trash", "docs"]);
    for name in ["conf (replaced 1)", "dir (replaced 1)/file", "page (replaced 1)"] {
        assert!(trash.contains(name), "{trash}");
    }
    assert_eq!(b.tree(), ["conf=next", "dir=a file now", "page>conf"]);
    assert!(a.refused(&["restore", "docs/conf", "--at", &moment]).contains("restore \"conf (replaced 1)\""));
    // What was restored by that name is in nobody's way.
    let old =
        trash.lines().find_map(|line| line.split_once("  ").filter(|(_, name)| name.starts_with("conf")));
    let old = old.expect("it is listed").1;
    a.run(&["restore", &format!("docs/{old}")]);
    a.write("next", "again");
    a.age("next");
    agree(&[&a, &b]);
    fs::rename(a.root.join("next"), a.root.join("conf")).expect("it is there");
    agree(&[&a, &b]);
    assert_eq!((b.read("conf"), b.read(old)), ("again".to_owned(), "conf".to_owned()));
}

/// Files and directories of a few names are made, edited, deleted and moved over each other, some at a time.
#[test]
fn whatever_was_done_since_a_space_becomes_what_it_was() {
    let number = |name: &str| std::env::var(name).ok().and_then(|value| value.parse::<u64>().ok());
    let start = number("HOLDFAST_RESTORE_START").unwrap_or(0);
    for seed in start..start + number("HOLDFAST_RESTORE_SEEDS").unwrap_or(6) {
        let world = World::new();
        let [a] = world.devices(["laptop"]);
        if seed % 2 == 1 {
            end_protection(&world);
        }
        a.write("stays", "to empty a space is asked about");
        let mut chance = common::noise(seed + 1, 4096).into_iter().map(usize::from);
        let mut log = Vec::new();
        let mut work = |rounds: usize| {
            for _ in 0..rounds {
                a.run(&["sync", "pause"]);
                log.push((0..3).filter_map(|_| do_something(&a.root, &mut chance)).collect::<Vec<_>>());
                a.run(&["sync", "resume"]);
                a.wait();
            }
        };
        work(4);
        let then = a.tree();
        let moment = a_moment_between();
        work(5);
        let said = a.run(&["restore", "docs", "--at", &moment]);
        a.wait();
        assert_eq!(a.tree(), then, "seed {seed}: {log:#?} {said}");
    }
}

/// What was done; `None` where that could not be.
fn do_something(root: &Path, chance: &mut impl Iterator<Item = usize>) -> Option<String> {
    const PATHS: [&str; 6] = ["a", "b", "c", "a/a", "a/b", "b/a"];
    let (what, text) = (chance.next()? % 8, chance.next()?.to_string());
    let (one, other) = (PATHS[chance.next()? % PATHS.len()], PATHS[chance.next()? % PATHS.len()]);
    let (path, goal) = (root.join(one), root.join(other));
    let remove = |path: &Path| fs::remove_file(path).or_else(|_| fs::remove_dir_all(path));
    let (done, told) = match what {
        0..3 => (fs::write(&path, &text), format!("write {one}")),
        3 => (fs::create_dir(&path), format!("mkdir {one}")),
        4 => (remove(&path), format!("rm {one}")),
        5 => (remove(&path).and_then(|()| fs::create_dir(&path)), format!("rm {one}; mkdir {one}")),
        _ => (fs::rename(&path, &goal), format!("mv {one} {other}")),
    };
    done.ok().map(|()| told)
}

#[test]
fn who_restores_a_file_whose_name_a_directory_has_is_told_where_it_is() {
    let (world, a) = a_space_in(World::new(), &[]);
    end_protection(&world);
    a.write("notes", "a file");
    a.wait();
    let moment = a_moment_between();
    fs::remove_file(a.root.join("notes")).expect("it is there");
    a.wait();
    a.write("notes/new", "in a directory");
    a.wait();
    assert!(a.refused(&["restore", "docs/notes", "--at", &moment]).contains("notes (deleted "));
    a.run(&["restore", "docs", "--at", &moment]);
    a.wait();
    assert_eq!(a.tree(), ["notes=a file"]);
}

#[test]
fn directories_that_a_restore_brought_back_go_with_one_to_a_moment_before_them() {
    let (_world, a) = a_space_in(World::new(), &[]);
    save(&a, &["stays"]);
    let before = a_moment_between();
    a.write("d/e/f", "comes and goes");
    a.write("g/h/i", "so does this, and not its outer directory");
    a.wait();
    let meanwhile = a_moment_between();
    for directory in ["g/h", "d"] {
        fs::remove_dir_all(a.root.join(directory)).expect("it is there");
        a.wait();
    }
    a.run(&["restore", "docs", "--at", &meanwhile]);
    a.wait();
    assert!(a.has("d/e/f"));
    a.run(&["restore", "docs", "--at", &before]);
    a.wait();
    assert_eq!(a.tree(), ["file=stays"]);
}
