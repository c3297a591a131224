//! What a device was doing when it was stopped, what is taken away under its hands, and names that go from file to file.

use crate::common;
use common::{
    can,
    devices::{Device, World, agree, hf},
    eventually, noise,
};
use std::{
    fs,
    io::Write,
    process::{Command, Stdio},
};

/// Whether a daemon can be killed at a call to the system.
fn can_trace() -> bool {
    can("strace", || {
        Command::new("strace").args(["-qq", "true"]).status().is_ok_and(|status| status.success())
    })
}

/// Starts a device's daemon, which is killed as it renames for the second time.
fn killed_at_second_rename(device: &mut Device) {
    let mut strace = Command::new("strace");
    strace.args(["-f", "-qq", "-o", "/dev/null", "-e", "trace=renameat2"]);
    device.start_as(strace.args(["-e", "inject=renameat2:signal=SIGKILL:when=2"]).arg(hf()).arg("daemon"));
    device.daemon.take().expect("it was started").wait().expect("it ends");
    let _gone = fs::remove_file(device.home.join("daemon.sock"));
}

#[test]
fn what_was_under_way_is_not_the_users_doing() {
    if !can_trace() {
        return;
    }
    let world = World::new();
    let [a, mut b] = world.devices(["laptop", "desk"]);
    let names = ["one", "two", "three"];
    names.iter().chain(&["stays"]).for_each(|name| a.write(name, name));
    agree(&[&a, &b]);
    b.kill();
    names.iter().for_each(|name| fs::remove_file(a.root.join(name)).expect("it is there"));
    a.wait();
    // It is killed after it has taken one of them away.
    killed_at_second_rename(&mut b);
    assert!(names.iter().filter(|name| b.has(name)).count() < 3);
    names.iter().for_each(|name| drop(a.run(&["restore", &format!("docs/{name}")])));
    a.wait();
    b.start();
    agree(&[&a, &b]);
    assert_eq!(a.tree(), ["one=one", "stays=stays", "three=three", "two=two"]);
}

#[test]
fn what_is_written_to_a_file_after_a_stop_is_seen_whatever_it_looks_like() {
    if !can_trace() {
        return;
    }
    let world = World::new();
    let [a, mut b] = world.devices(["laptop", "desk"]);
    ["one", "two"].iter().for_each(|name| a.write(name, "before"));
    agree(&[&a, &b]);
    b.kill();
    ["one", "two"].iter().for_each(|name| {
        fs::rename(a.root.join(name), a.root.join(format!("{name}'s"))).expect("it is there");
    });
    a.wait();
    // It is killed after it has renamed one of them.
    killed_at_second_rename(&mut b);
    assert!(b.has("one's") || b.has("two's"));
    // As long as it was, and as old.
    for path in fs::read_dir(&b.root).expect("it is there").flatten().map(|entry| entry.path()) {
        if path.is_file() {
            let written = path.metadata().and_then(|known| known.modified()).expect("it is there");
            fs::write(&path, "afters").expect("it is written");
            let file = fs::File::options().write(true).open(&path).expect("it is there");
            file.set_modified(written).expect("it is ours");
        }
    }
    b.start();
    agree(&[&a, &b]);
    assert_eq!(a.tree(), ["one's=afters", "two's=afters"]);
}

#[test]
fn what_was_sent_before_a_stop_and_deleted_after_it_stays_deleted() {
    let mut world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    a.kill();
    for number in 0..1500 {
        a.write(&format!("many/{number}"), &format!("{number}"));
    }
    a.start();
    eventually("some have come", || b.has("many"));
    a.kill();
    let server = world.server.take().expect("it runs");
    server.kill();
    a.start();
    fs::remove_dir_all(a.root.join("many")).expect("it is there");
    eventually("it has looked", || a.run(&["sync", "status"]).contains("offline"));
    world.start();
    // So much is asked about, and on both.
    eventually("all are gone", || {
        for device in [&a, &b] {
            if device.run(&["sync", "status"]).contains("hf sync confirm") {
                device.run(&["sync", "confirm"]);
            }
        }
        !b.has("many")
    });
    agree(&[&a, &b]);
    assert_eq!(a.tree(), [] as [&str; 0]);
}

#[test]
fn a_file_keeps_its_name_until_the_one_that_gets_it_is_here() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("conf", "old");
    agree(&[&a, &b]);
    b.run(&["sync", "limit", "--down", "200K"]);
    let new = noise(3, 12_000_000);
    fs::write(a.root.join("draft"), &new).expect("it is written");
    a.wait();
    fs::rename(a.root.join("draft"), a.root.join("conf")).expect("it is replaced");
    a.wait();
    a.write("note", "short");
    eventually("what is short does not wait for it", || b.has("note"));
    assert_eq!(b.read("conf"), "old");
    b.run(&["sync", "limit", "--down", "none"]);
    eventually("the new one is here", || {
        fs::read(b.root.join("conf")).expect("the name is never free") == new
    });
    agree(&[&a, &b]);
}

#[test]
fn what_hf_keeps_for_itself_may_be_cleared_away() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("deleted", "x");
    a.write("edited", "x");
    agree(&[&a, &b]);
    for own in ["trash", "tmp", "aside"] {
        fs::remove_dir_all(b.root.join(".holdfast").join(own)).expect("it is there");
    }
    fs::remove_file(a.root.join("deleted")).expect("it is there");
    a.write("edited", "again");
    agree(&[&a, &b]);
    assert_eq!(b.tree(), ["edited=again"]);
}

#[test]
fn a_file_with_two_names_is_written_by_one_of_them() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("one", "text");
    fs::hard_link(a.root.join("one"), a.root.join("two")).expect("it is linked");
    agree(&[&a, &b]);
    let mut file = fs::OpenOptions::new().append(true).open(a.root.join("one")).expect("it is there");
    file.write_all(b", and more").expect("it is written");
    drop(file);
    eventually("both have it", || ["one", "two"].iter().all(|name| b.read(name) == "text, and more"));
}

#[test]
fn what_is_left_out_by_its_path_is_left_out_wherever_others_move_it() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write(".hfignore", "web/private/\n");
    a.write("web/page", "for all");
    agree(&[&a, &b]);
    b.write("web/private/key", "secret");
    b.wait();
    fs::rename(a.root.join("web"), a.root.join("www")).expect("it is renamed");
    a.wait();
    eventually("it says why", || b.run(&["sync", "status"]).contains(".hfignore"));
    assert!(!a.tree().iter().any(|line| line.contains("secret")) && b.has("web/private/key"));
    a.write(".hfignore", "web/private/\nwww/private/\n");
    eventually("it follows", || b.has("www/private/key") && b.has("www/page"));
    a.wait();
    assert!(!a.tree().iter().any(|line| line.contains("secret")));
}

#[test]
fn what_is_not_selected_stays_so_though_the_database_is_set_back() {
    let world = World::new();
    let [a, mut b] = world.devices(["laptop", "desk"]);
    for name in ["films/one", "films/two", "letters/one", "letters/two", "letters/three"] {
        a.write(name, name);
    }
    agree(&[&a, &b]);
    b.kill();
    let backup = world.dir.path().join("backup");
    let copy = |from: &std::path::Path, to: &std::path::Path| {
        assert!(
            Command::new("cp")
                .arg("-a")
                .arg(from)
                .arg(to)
                .stdout(Stdio::null())
                .status()
                .expect("it runs")
                .success()
        );
    };
    copy(&b.home, &backup);
    b.start();
    b.run(&["sync", "unselect", &b.root.join("films").display().to_string()]);
    b.wait();
    assert!(!b.has("films"));
    b.kill();
    fs::remove_dir_all(&b.home).expect("it is there");
    copy(&backup, &b.home);
    b.start();
    b.wait();
    a.wait();
    assert!(a.has("films/one") && a.has("films/two"), "{:?}", a.tree());
    assert!(!b.has("films") && b.run(&["sync", "status"]).contains("films/: not selected"));
}

#[test]
fn what_was_deleted_before_a_directory_was_unselected_stays_deleted() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    a.write("films/bad", "x");
    a.write("films/good", "x");
    agree(&[&a, &b]);
    let films = b.root.join("films").display().to_string();
    fs::remove_file(b.root.join("films/bad")).expect("it is there");
    eventually("it is told, and then unselected", || {
        b.output(&["sync", "unselect", &films]).status.success()
    });
    b.wait();
    b.run(&["sync", "select", &films]);
    agree(&[&a, &b]);
    assert_eq!(a.tree(), ["films/", "films/good=x"]);
}

/// What makes a directory's database one of the first version.
const FIRST_VERSION: &str = "
    DROP TABLE asked;
    CREATE TABLE asked (id INTEGER PRIMARY KEY, parent INTEGER, name BLOB, class INTEGER, content BLOB, executable INTEGER);
    CREATE TABLE marked AS SELECT one, born FROM root;
    CREATE TABLE stands AS SELECT one, device FROM root;
    DROP TABLE root;
    ALTER TABLE life DROP COLUMN mark;
    ALTER TABLE synced DROP COLUMN mtime_here;
    ALTER TABLE synced DROP COLUMN mtime_there;
    PRAGMA user_version = 1;
";

#[test]
fn what_waited_in_a_database_of_the_first_version_is_sent_after_an_upgrade() {
    let mut world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    for path in ["edited", "deleted", "moved", "theirs"] {
        a.write(path, "first");
    }
    agree(&[&a, &b]);
    a.kill();
    world.server.take().expect("it runs").kill();
    a.write("edited", "second");
    a.write("made/offline", "new");
    fs::remove_file(a.root.join("deleted")).expect("it is there");
    fs::rename(a.root.join("moved"), a.root.join("made/moved")).expect("it is there");
    a.start();
    let mut files =
        fs::read_dir(a.home.join("trees")).expect("it is there").map(|file| file.expect("it is read").path());
    let path = files.find(|path| path.extension().is_some_and(|end| end == "db")).expect("a database");
    let database = rusqlite::Connection::open(path).expect("it opens");
    let waiting = || database.query_row("SELECT count(*) FROM open", [], |row| row.get::<_, i64>(0));
    eventually("the changes wait in the database", || waiting().is_ok_and(|count| count >= 5));
    a.kill();
    database.execute_batch(FIRST_VERSION).expect("it is changed");
    drop(database);
    world.start();
    b.write("theirs", "second");
    a.start();
    agree(&[&a, &b]);
    assert_eq!(b.tree(), ["edited=second", "made/", "made/moved=first", "made/offline=new", "theirs=second"]);
    assert_eq!(b.run(&["trash", "docs"]).lines().count(), 1, "what was moved is the same file");
}
