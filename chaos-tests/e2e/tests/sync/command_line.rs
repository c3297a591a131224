//! The everyday commands of `hf`.

use crate::common::devices::{Device, PASSWORD, World, agree, feed};
use serde_json::{Value, json};

fn column(listing: &Value, field: &str) -> Vec<Value> {
    listing.as_array().into_iter().flatten().map(|row| row[field].clone()).collect()
}

/// Runs a command in the synced folder, in Tokyo's time zone. Every command must say something.
fn in_folder(device: &Device, args: &[&str]) -> String {
    let output = device.command(args).current_dir(&device.root).env("TZ", "JST-9").output().expect("it ends");
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success() && !said.is_empty(), "hf {args:?}: {said}");
    said
}

#[test]
fn local_paths_stand_for_paths_on_the_server() {
    let world = World::new();
    world.operate(&["user", "create", "bob", "--password-stdin"]);
    let [a] = world.devices(["laptop"]);
    a.write("team/plan", "first");
    a.wait();
    a.write("team/plan", "second");
    a.wait();
    let versions = a.json(&["versions", &a.path("team/plan")]);
    assert_eq!((&versions[0]["author"], &versions[0]["device"]), (&json!("alice"), &json!("laptop")));
    assert_eq!(
        in_folder(&a, &["cat", "team/plan", "--version", &versions[1]["version"].to_string()]),
        "first"
    );
    in_folder(&a, &["mkdir", "./team/new/deep"]);
    assert!(in_folder(&a, &["ls", "team/new"]).contains("deep/") && in_folder(&a, &["ls"]).contains("team/"));
    in_folder(&a, &["share", "team", "bob", "--role", "editor"]);
    assert_eq!(
        a.json(&["shares"]),
        json!([{ "space": "docs", "path": "team/", "user": "bob", "role": "editor" }])
    );
    assert!(a.refused(&["share", &a.path("team/plan"), "bob", "--role", "viewer"]).contains("is a file"));
    assert!(a.refused(&["versions", "/nowhere/file"]).contains("/nowhere/file is not in a synced folder"));
    a.write("docs/notes:old", "text");
    a.wait();
    let ambiguous = a.command(&["link", "create", "docs"]).current_dir(&a.root).output().expect("it ends");
    assert!(String::from_utf8_lossy(&ambiguous.stderr).contains("write ./docs or docs:"));
    assert_eq!(in_folder(&a, &["cat", "./docs/notes:old"]), "text");
    let link = in_folder(&a, &["link", "create", "team/plan"]);
    assert_eq!(column(&a.json(&["link", "list"]), "path"), ["team/plan"]);
    in_folder(&a, &["link", "remove", link.lines().next().expect("a URL")]);
    assert_eq!(a.json(&["link", "list", "docs"]), json!([]));

    let mut bob = world.device_of("bob", "bobs");
    assert!(bob.refused(&["sync", "add", "docs", &bob.path("")]).contains("sync docs/team"));
    bob.run(&["sync", "add", "docs/team", &bob.path("")]);
    bob.start();
    bob.wait();
    assert_eq!(in_folder(&bob, &["cat", "plan"]), "second");
    in_folder(&bob, &["mv", "plan", "new/"]);
    assert!(in_folder(&bob, &["ls", "./new"]).contains("plan") && in_folder(&bob, &["ls"]).contains("new/"));
}

#[test]
fn a_deleted_folder_is_restored_without_a_time_and_times_are_local() {
    let world = World::new();
    let [a] = world.devices(["laptop"]);
    // One file stays, because the daemon would ask before it empties the folder.
    for path in ["trip/one", "trip/day/two", "trips", "visa"] {
        a.write(path, "text");
    }
    a.age("trips");
    a.wait();
    assert!(in_folder(&a, &["ls", "trips"]).contains("4 B  2001-09-09 10:46:40  trips"));
    in_folder(&a, &["rm", "-r", "trip"]);
    in_folder(&a, &["rm", "trips"]);
    assert_eq!(column(&a.json(&["trash", "docs"]), "path"), ["trip/day/two", "trip/one", "trips"]);
    assert!(in_folder(&a, &["restore", "trip"]).contains("Restored 2 files of docs/trip"));
    a.wait();
    assert_eq!(a.tree(), ["trip/", "trip/day/", "trip/day/two=text", "trip/one=text", "visa=text"]);
    assert!(in_folder(&a, &["restore", "docs", "--at", "0s"]).contains("+09:00"));
    assert!(a.refused(&["restore", "docs/never"]).contains("docs/never was not found"));
}

#[test]
fn conflicted_copies_are_resolved_and_logged() {
    let world = World::new();
    let [a, mut b] = world.devices(["laptop", "desk"]);
    let cases = [
        ("mine", "desk"),
        ("theirs", "laptop"),
        ("copy", "desk"),
        ("original", "laptop"),
        ("both", "laptop"),
    ];
    cases.iter().for_each(|(name, _)| a.write(name, "first"));
    agree(&[&a, &b]);
    b.kill();
    for (name, _) in cases {
        a.write(name, "laptop");
        b.write(name, "desk");
    }
    a.wait();
    b.start();
    agree(&[&b, &a]);
    assert_eq!(column(&b.json(&["conflicts", "list"]), "kind"), ["copy"; 5]);
    assert!(b.run(&["status"]).contains("5 conflicts"));
    assert_eq!(column(&b.json(&["log"]), "action").iter().filter(|action| *action == "conflict").count(), 5);
    for (keep, kept) in cases {
        in_folder(&b, &["conflicts", "resolve", keep, "--keep", keep]);
        assert_eq!(b.read(keep), kept);
    }
    agree(&[&b, &a]);
    assert_eq!((a.json(&["conflicts"]), a.tree().len()), (json!([]), 6));
    assert_eq!(column(&a.json(&["versions", "docs/mine", "--all"]), "device"), ["desk", "laptop", "laptop"]);
}

#[test]
fn a_user_logs_in_by_url_changes_the_password_and_logs_out() {
    let world = World::new();
    let [other] = world.devices(["desk"]);
    let a = Device {
        home: world.dir.path().join("home"),
        root: world.dir.path().join("a"),
        daemon: None,
        transport: None,
    };
    assert_eq!(a.output(&["status"]).status.code(), Some(3));
    let url = format!("http://{}/files?space=docs", world.web());
    let log_in =
        |password| feed(a.command(&["login", &url, "--user", "alice", "--password-stdin"]), password);
    assert!(log_in(PASSWORD).status.success());
    let me = a.json(&["whoami"]);
    assert_eq!((&me["user"], &me["server"]), (&json!("alice"), &json!(world.sync)));
    assert_eq!(column(&a.json(&["spaces", "list"]), "name"), ["docs"]);

    let change = |current: &str| feed(a.command(&["passwd"]), &format!("{current}\na new long password"));
    assert!(
        String::from_utf8_lossy(&change("not the password").stderr).contains("current password is wrong")
    );
    assert!(change(PASSWORD).status.success());
    a.run(&["sync", "add", "docs", &a.path("")]);
    a.run(&["logout"]);
    assert!(a.refused(&["whoami"]).contains("not logged in"));
    assert_eq!(column(&other.json(&["devices"]), "name"), ["desk"]);
    assert!(!log_in(PASSWORD).status.success());
    let again = log_in("a new long password");
    assert!(again.status.success() && !String::from_utf8_lossy(&again.stdout).contains("paused"));
}
