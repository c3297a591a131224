//! No rewind, restore, move or deletion shows a person or a link what was written in a place that they may not read.

mod namesakes;
mod random;
mod reader;
mod restricted;

use crate::{
    client::{Web, each, ok, refused},
    protection::{purge, reasons, to},
    teams::{set_member, team},
};
use holdfast_e2e::{backup, devices::World, hosts::operate};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

fn share(owner: &Web, space: &str, path: &str, user: &str, role: &str) {
    ok(owner.json("PUT", "/shares", json!({ "space": space, "path": path, "user": user, "role": role })));
}

fn move_to(web: &Web, (space, from): (&str, &str), (to_space, to): (&str, &str)) -> u16 {
    web.json("POST", "/files/move", json!({ "space": space, "from": from, "to_space": to_space, "to": to }))
        .status
}

fn delete(web: &Web, space: &str, path: &str) {
    ok(web.json("POST", "/files/delete", json!({ "space": space, "paths": [path] })));
}

/// The text of each file below `folder`, by path.
fn files(web: &Web, space: &str, folder: &str) -> BTreeMap<String, String> {
    let mut found = BTreeMap::new();
    for entry in
        ok(web.get("/files", &[("space", space), ("path", folder)]))["entries"].as_array().expect("a list")
    {
        let path = format!("{folder}/{}", entry["name"].as_str().expect("a name"));
        let path = path.trim_start_matches('/');
        if entry["kind"] == "folder" {
            found.extend(files(web, space, path));
        } else {
            found.insert(path.to_owned(), web.get("/content", &[("space", space), ("path", path)]).text());
        }
    }
    found
}

/// The texts of the versions that can be read, newest first.
pub fn history(web: &Web, space: &str, path: &str) -> Vec<String> {
    let listed =
        Some(web.get("/versions", &[("space", space), ("path", path)])).filter(|reply| reply.status == 200);
    let read = |version: &Value| {
        let id = version["id"].as_str().expect("an id");
        let reply = web.get("/content", &[("space", space), ("path", path), ("version", id)]);
        (reply.status == 200).then(|| reply.text())
    };
    listed.map(ok).iter().flat_map(|all| all.as_array().expect("a list")).filter_map(read).collect()
}

/// The texts of all versions of the files and of the deleted files.
fn all_history(web: &Web, space: &str) -> BTreeSet<String> {
    let deleted = each(&ok(web.get("/trash/items", &[("space", space)]))["items"], "location");
    files(web, space, "").into_keys().chain(deleted).flat_map(|path| history(web, space, &path)).collect()
}

fn link(web: &Web, space: &str, path: &str) -> String {
    let made = ok(web.json("POST", "/links", json!({ "space": space, "path": path, "kind": "download" })));
    made["url_path"].as_str().expect("an address").to_owned()
}

/// What the link to a file serves, under any of the names that files have here.
fn served(world: &World, link: &str) -> Option<String> {
    let get = |name| Web::stranger(world.web()).raw("GET", &format!("{link}/{name}"), b"");
    NAMES.into_iter().map(get).find(|reply| reply.status == 200).map(|reply| reply.text())
}

const NAMES: [&str; 3] = ["a", "b", "c"];

#[test]
fn a_link_ends_when_another_file_returns_under_its_name() {
    let world = World::new();
    let (alice, carol) = (Web::alice(&world), Web::new_user(&world, "carol"));
    share(&alice, "docs", "", "carol", "editor");
    for (name, is_rewind) in [("a", true), ("b", false)] {
        let first = alice.put("docs", name, b"for client A");
        let then = to("docs", world.moment());
        let restore = || match is_rewind {
            true => drop(reasons(&alice, "/rewind", &then)),
            false => {
                let listed = ok(alice.get("/versions", &[("space", "docs"), ("path", name)]));
                let oldest = &listed.as_array().and_then(|all| all.last()).expect("a version")["id"];
                ok(alice.json(
                    "POST",
                    "/versions/restore",
                    json!({ "space": "docs", "path": name, "version": oldest }),
                ));
            }
        };
        let own = link(&alice, "docs", name);
        alice.put("docs", name, b"spoiled");
        restore();
        assert_eq!(served(&world, &own).as_deref(), Some("for client A"), "{first}");
        delete(&alice, "docs", name);
        carol.put("docs", name, b"for client B");
        let other = link(&alice, "docs", name);
        restore();
        assert_eq!(
            (history(&alice, "docs", name).remove(0).as_str(), served(&world, &other)),
            ("for client A", None)
        );
    }
}

#[test]
fn a_history_that_a_guest_moves_in_stays_hidden_from_other_guests() {
    let world = World::new();
    let (alice, [bob, kim]) = (Web::alice(&world), ["bob", "kim"].map(|name| Web::new_user(&world, name)));
    alice.put("docs", "project/readme", b"text");
    share(&alice, "docs", "project", "bob", "editor");
    share(&alice, "docs", "project", "kim", "viewer");
    ok(bob.json("POST", "/spaces", json!({ "name": "own" })));
    bob.put("own", "offer", b"draft");
    ok(bob.json(
        "POST",
        "/comments",
        json!({ "space": "own", "path": "offer", "text": "they will pay more" }),
    ));
    bob.put("own", "offer", b"final");
    assert_eq!(move_to(&bob, ("own", "offer"), ("docs/project", "offer")), 200);
    for (web, texts, comments) in
        [(&alice, &["final", "draft"][..], 1), (&bob, &["final", "draft"], 1), (&kim, &["final"], 0)]
    {
        assert_eq!(history(web, "docs/project", "offer"), texts);
        let listed = ok(web.get("/comments", &[("space", "docs/project"), ("path", "offer")]));
        assert_eq!(each(&listed, "text").len(), comments);
    }
}

#[test]
fn an_editor_rewinds_exactly_and_a_guest_is_told_what_is_missing() {
    let world = World::new();
    let ((_, alice), [eddy, kim]) = (team(&world), ["eddy", "kim"].map(|name| Web::new_user(&world, name)));
    ok(set_member(&alice, "eddy", "editor"));
    for name in ["a", "b", "c", "sub/d"] {
        alice.put("plans", &format!("deals/{name}"), b"good");
    }
    share(&alice, "plans", "deals", "kim", "editor");
    let (at_ms, then) = (world.moment(), files(&alice, "plans", ""));
    eddy.put("plans", "deals/a", b"spoiled");
    assert!(reasons(&kim, "/rewind", &to("plans/deals", at_ms)).is_empty());
    assert_eq!(move_to(&alice, ("plans", "deals/sub"), ("plans", "sub")), 200);
    assert_eq!(reasons(&kim, "/rewind", &to("plans/deals", at_ms)), ["out_of_reach"]);
    assert_eq!(move_to(&alice, ("plans", "sub"), ("plans", "deals/sub")), 200);
    assert_eq!(move_to(&eddy, ("plans", "deals/b"), ("plans", "open/b")), 200);
    assert_eq!(reasons(&kim, "/rewind", &to("plans/deals", at_ms)), ["out_of_reach"]);
    purge(&alice, "plans", "deals/c");

    let undo = |user: &str| json!({ "space": "plans", "path": "", "at_ms": at_ms, "user": user });
    assert!(refused(eddy.json("POST", "/rewind", undo("alice")), 403).contains("only your own"));
    assert_eq!(each(&ok(eddy.json("POST", "/rewind/preview", undo("eddy")))["changes"], "path"), ["deals/b"]);
    assert!(reasons(&eddy, "/rewind", &to("plans", at_ms)).is_empty());
    assert_eq!(files(&alice, "plans", ""), then);
}

#[test]
fn undoing_a_person_does_not_fetch_a_colleagues_version_from_a_denied_folder() {
    let world = World::new();
    let (alice, [bob, hr]) = (Web::alice(&world), ["bob", "hr"].map(|name| Web::new_user(&world, name)));
    ["bob", "hr"].iter().for_each(|user| share(&alice, "docs", "", user, "editor"));
    alice.put("docs", "form", b"empty");
    alice.put("docs", "secret/other", b"other");
    let undo = json!({ "space": "docs", "path": "", "at_ms": world.moment(), "user": "bob" });
    assert_eq!(move_to(&bob, ("docs", "form"), ("docs", "secret/form")), 200);
    hr.put("docs", "secret/form", b"salary");
    delete(&bob, "docs", "secret/form");
    ok(alice.json("POST", "/trash/empty", json!({ "space": "docs" })));
    let deny = json!({ "Statement": { "Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": "arn:aws:s3:::docs/secret/*" } });
    assert_eq!(
        world.client().request("PUT", "/docs", &[("policy", "")], deny.to_string().as_bytes()).status,
        204
    );
    assert_eq!(reasons(&alice, "/rewind", &undo), ["refused"]);
    assert!(history(&alice, "docs", "form").is_empty());
}

#[test]
fn a_restore_from_the_backup_keeps_hidden_what_was_hidden() {
    let world = World::new();
    let (alice, kim, server) =
        (Web::alice(&world), Web::new_user(&world, "kim"), world.server.as_ref().unwrap());
    alice.put("docs", "client/readme", b"text");
    share(&alice, "docs", "client", "kim", "viewer");
    for (name, text) in [("offer", "draft"), ("offer", "first"), ("notes", "remarks")] {
        alice.put("docs", &format!("work/{name}"), text.as_bytes());
    }
    delete(&alice, "docs", "work/notes");
    assert_eq!(move_to(&alice, ("docs", "work"), ("docs", "client/work")), 200);
    alice.put("docs", "client/work/offer", b"second");
    let (of_alice, of_kim) = (all_history(&alice, "docs"), all_history(&kim, "docs/client"));
    assert_eq!(Vec::from_iter(&of_kim), ["first", "second", "text"]);
    backup::enable(server, &world.dir.path().join("target"), &[]);
    let then = backup::now(server);
    purge(&alice, "docs", "client/work/offer");
    backup::order(server, &["restore", "docs/client", "--at", &then, "--overwrite"]);
    let versions = ok(alice.get("/versions", &[("space", "docs"), ("path", "client/work/offer")]));
    assert_eq!(versions.as_array().map(Vec::len), Some(3), "no interim marker stays: {versions}");
    assert_eq!((all_history(&alice, "docs"), all_history(&kim, "docs/client")), (of_alice, of_kim));
    assert_eq!(ok(kim.get("/trash/items", &[("space", "docs/client")]))["items"], json!([]));
}

#[test]
fn a_partial_rewind_leaves_alone_what_it_would_reveal() {
    let world = World::new();
    let (alice, [eve, kim]) = (Web::alice(&world), ["eve", "kim"].map(|name| Web::new_user(&world, name)));
    share(&alice, "docs", "", "eve", "editor");
    for (path, text) in [
        ("pub/out", "open"),
        ("pub/d/a", "open"),
        ("pub/e/a", "open"),
        ("pub/back", "open"),
        ("priv/in", "secret"),
        ("priv/own", "secret"),
    ] {
        alice.put("docs", path, text.as_bytes());
    }
    share(&alice, "docs", "pub", "kim", "viewer");
    let at_ms = world.moment();
    alice.put("docs", "pub/back", b"newer");
    for name in ["out", "d", "e", "back"] {
        assert_eq!(move_to(&eve, ("docs", &format!("pub/{name}")), ("docs", &format!("priv/{name}"))), 200);
    }
    ["priv/out", "priv/d/new"].iter().for_each(|path| drop(alice.put("docs", path, b"secret")));
    eve.put("docs", "priv/e/a", b"secret");
    eve.put("docs", "priv/in", b"clean");
    alice.put("docs", "priv/own", b"clean");
    assert_eq!(move_to(&alice, ("docs", "priv/in"), ("docs", "pub/in")), 200);
    let later = link(&alice, "docs", "priv/own");

    let undo = json!({ "space": "docs", "path": "", "at_ms": at_ms, "user": "eve" });
    for route in ["/rewind/preview", "/rewind"] {
        assert_eq!(reasons(&alice, route, &undo), ["would_reveal"; 3]);
    }
    assert_eq!(
        reasons(&alice, "/rewind", &json!({ "space": "docs", "path": "pub/in", "at_ms": at_ms })),
        ["would_reveal"]
    );
    assert_eq!(Vec::from_iter(files(&kim, "docs/pub", "").into_keys()), ["back", "e/a", "in"]);
    assert!(reasons(&alice, "/rewind", &to("docs", at_ms)).is_empty());
    assert!(!all_history(&kim, "docs/pub").contains("secret"));
    assert_eq!(Web::stranger(world.web()).raw("GET", &format!("{later}/own"), b"").status, 404);
}

#[test]
fn a_file_does_not_stay_in_the_trash_if_its_folder_cannot_move_back() {
    let world = World::new();
    let alice = Web::alice(&world);
    ["one/d/file", "one/d/locked", "two/other"]
        .iter()
        .for_each(|path| drop(alice.put("docs", path, b"first")));
    let then = to("docs", world.moment());
    alice.put("docs", "one/d/file", b"second");
    assert_eq!(move_to(&alice, ("docs", "one/d"), ("docs", "two/d")), 200);
    let lock =
        b"<lockinfo xmlns='DAV:'><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>";
    assert_eq!(alice.program("alice").raw("LOCK", "/dav/docs/two/d/locked", lock).status, 200);
    let before = files(&alice, "docs", "");
    assert_eq!(reasons(&alice, "/rewind", &then), ["refused"; 2]);
    assert_eq!(files(&alice, "docs", ""), before);
}

#[test]
fn a_restore_from_the_backup_does_not_enter_a_new_shared_folder_below_its_path() {
    let world = World::new();
    let (alice, server) = (Web::alice(&world), world.server.as_ref().unwrap());
    alice.put("docs", "top/f/a", b"secret");
    backup::enable(server, &world.dir.path().join("target"), &[]);
    let then = backup::now(server);
    assert_eq!(move_to(&alice, ("docs", "top/f"), ("docs", "kept")), 200);
    alice.put("docs", "top/f/b", b"open");
    link(&alice, "docs", "top/f");
    for path in ["docs", "docs/top"] {
        let (succeeded, said) =
            operate(&server.data, &["backup", "restore", "--at", &then, path, "--overwrite"]);
        assert!(!succeeded && said.contains("is now another folder"), "{said}");
    }
}
