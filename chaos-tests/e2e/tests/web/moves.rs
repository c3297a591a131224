//! Moves between spaces: what they keep, and how they are resumed and undone.

use crate::client::{Web, each, ok, refused, url};
use holdfast_e2e::{client::Response, devices::World};
use serde_json::{Value, json};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

/// alice has `docs`, and shares the team space `sales` with bob.
struct Office {
    world: World,
    alice: Web,
    bob: Web,
}

impl Office {
    fn new() -> Self {
        let world = World::new();
        let (alice, bob, admin) =
            (Web::alice(&world), Web::new_user(&world, "bob"), Web::administrator(&world));
        ok(admin.admin("POST", "/user-groups", json!({ "name": "sales" })));
        for user in ["alice", "bob"] {
            ok(admin.admin("POST", "/user-groups/sales/add-member", json!({ "user": user })));
        }
        ok(admin.admin("POST", "/buckets", json!({ "name": "sales", "owner": "group:sales" })));
        Self { world, alice, bob }
    }

    fn try_move(&self, space: &str, path: &str, target: &str) -> Response {
        self.alice.json(
            "POST",
            "/files/move",
            json!({ "space": space, "from": path, "to_space": target, "to": path }),
        )
    }

    /// Returns the request that undoes the move.
    #[track_caller]
    fn move_to(&self, space: &str, path: &str, target: &str) -> Value {
        let id = &ok(self.try_move(space, path, target))["entry"]["id"];
        json!({ "space": space, "from": path, "to_space": target, "to": path, "id": id })
    }

    fn undo(&self, request: &Value) -> Response {
        self.alice.json("POST", "/files/move/undo", request.clone())
    }

    fn set_quota(&self, space: &str, objects: u32) {
        self.world.operate(&["quota", "bucket", space, "--objects", &objects.to_string()]);
    }
}

#[track_caller]
fn at(web: &Web, route: &str, space: &str, path: &str) -> Value {
    ok(web.get(route, &[("space", space), ("path", path)]))
}

/// A file's versions, with a hash of the content in place of the id.
fn history(web: &Web, space: &str, path: &str) -> Vec<Value> {
    let mut versions = at(web, "/versions", space, path).as_array().expect("a list").clone();
    for version in &mut versions {
        let content = web.get(
            "/content",
            &[("space", space), ("path", path), ("version", version["id"].as_str().expect("an id"))],
        );
        assert_eq!(content.status, 200);
        version["id"] = json!(BuildHasherDefault::<DefaultHasher>::new().hash_one(&content.body));
    }
    versions
}

fn comment(web: &Web, space: &str, path: &str, text: &str) {
    ok(web.json("POST", "/comments", json!({ "space": space, "path": path, "text": text })));
}

/// Creates `plain`, a bucket without versions that everybody may use.
pub fn plain_bucket(world: &World) {
    world.client().create_bucket("plain");
    set_policy(world, "plain", "Allow", "s3:*");
}

fn set_policy(world: &World, bucket: &str, effect: &str, action: &str) {
    let resources = ["", "/*"].map(|keys| format!("arn:aws:s3:::{bucket}{keys}"));
    let statement = json!({ "Effect": effect, "Principal": "*", "Action": action, "Resource": resources });
    let policy = json!({ "Version": "2012-10-17", "Statement": [statement] }).to_string();
    assert_eq!(
        world.client().request("PUT", &format!("/{bucket}"), &[("policy", "")], policy.as_bytes()).status,
        204
    );
}

fn trash(web: &Web, space: &str) -> Vec<String> {
    each(&ok(web.get("/trash/items", &[("space", space)]))["items"], "path")
}

#[test]
fn a_move_keeps_versions_authors_comments_favourites_and_addresses() {
    let office = Office::new();
    let Office { world, alice, bob } = &office;
    world.device("laptop").run(&["spaces", "create", "vault", "--encrypted"]);
    let path = "tender/parts/offer";
    for (web, bytes) in [(alice, 5), (bob, 300_000), (alice, 0), (bob, 70_000)] {
        web.put("sales", path, &vec![7; bytes]);
    }
    let version = &at(alice, "/versions", "sales", path)[2]["id"];
    ok(bob.json(
        "PUT",
        "/versions/name",
        json!({ "space": "sales", "path": path, "version": version, "name": "Sent" }),
    ));
    comment(bob, "sales", path, "Too cheap");
    let ids = ["tender", path]
        .map(|path| (path, at(alice, "/files/entry", "sales", path)["id"].as_str().unwrap().to_owned()));
    ok(alice.json("PUT", "/favourites", json!({ "id": ids[1].1 })));
    let before = history(alice, "sales", path);

    for (from, to) in [("sales", "vault"), ("vault", "docs"), ("docs", "sales")] {
        office.move_to(from, "tender", to);
        ok(alice.json("POST", "/trash/empty", json!({ "space": from })));
        assert_eq!(history(alice, to, path), before, "{to}");
        assert_eq!(each(&at(alice, "/comments", to, path), "text"), ["Too cheap"]);
        assert_eq!(each(&ok(alice.get("/favourites", &[]))["items"], "space"), [to]);
        for (path, id) in &ids {
            let found = ok(alice.get("/files/by-id", &[("id", id)]));
            assert_eq!([&found["space"], &found["path"]], [to, path]);
            assert_eq!(bob.get("/files/by-id", &[("id", id)]).status, if to == "sales" { 200 } else { 404 });
        }
    }
    // On its way back, a file does not continue its own original in the trash.
    for (from, to) in [("sales", "docs"), ("docs", "sales")] {
        office.move_to(from, path, to);
    }
    assert_eq!(history(alice, "sales", path), before);
    let id = at(alice, "/files/entry", "sales", path)["id"].clone();
    ok(alice.send("DELETE", &url("/favourites", &[("id", id.as_str().unwrap())]), b""));
    assert_eq!(ok(alice.get("/favourites", &[])), json!({ "items": [], "unavailable": [] }));
}

#[test]
fn an_undo_restores_everything_and_leaves_no_copy() {
    let office = Office::new();
    let Office { world, alice, bob } = &office;
    let path = "tender/offer";
    (0..3).for_each(|draft| drop(alice.put("docs", path, &[draft])));
    ok(alice.json("POST", "/files/folder", json!({ "space": "docs", "path": "tender/empty" })));
    ok(alice.json(
        "PUT",
        "/shares",
        json!({ "space": "docs", "path": "tender", "user": "bob", "role": "viewer" }),
    ));
    ok(alice.json("POST", "/links", json!({ "space": "docs", "path": path, "kind": "download" })));
    comment(alice, "docs", path, "Private");
    let state = || {
        let own = ["/files/entry", "/versions", "/comments"].map(|route| at(alice, route, "docs", path));
        (own, ["/shares", "/links", "/trash/items"].map(|route| ok(alice.get(route, &[("space", "docs")]))))
    };
    let before = state();
    for moved in ["tender", path] {
        let request = office.move_to("docs", moved, "sales");
        let rewind = json!({ "space": "sales", "path": "", "at_ms": world.moment() });
        ok(office.undo(&request));
        refused(office.undo(&request), 409);
        assert_eq!(state(), before);
        assert_eq!(bob.names("docs/tender", ""), ["empty", "offer"]);
        assert!(trash(bob, "sales").is_empty());
        assert_eq!(each(&ok(bob.json("POST", "/rewind", rewind))["failures"], "reason"), ["erased"]);
        refused(bob.get("/versions", &[("space", "sales"), ("path", path)]), 404);
    }
    world.server.as_ref().unwrap().until_audited("space.undo-move");

    plain_bucket(world);
    alice.put("plain", "logs/one", b"no trash");
    comment(alice, "plain", "logs/one", "Kept");
    ok(office.undo(&office.move_to("plain", "logs", "sales")));
    assert_eq!(world.client().get("/plain/logs/one"), b"no trash");
    assert_eq!(each(&at(alice, "/comments", "plain", "logs/one"), "text"), ["Kept"]);
    refused(bob.get("/versions", &[("space", "sales"), ("path", "logs/one")]), 404);
    let request = office.move_to("plain", "logs", "sales");
    ok(bob.json("POST", "/files/delete", json!({ "space": "sales", "paths": ["logs/one"] })));
    refused(office.undo(&request), 409);
}

#[test]
fn an_undo_changes_nothing_once_either_side_has_changed() {
    let office = Office::new();
    let Office { alice, bob, .. } = &office;
    ok(alice.json("PUT", "/shares", json!({ "space": "docs", "path": "", "user": "bob", "role": "editor" })));
    for case in
        ["edit", "add", "folder", "comment", "delete", "purge", "taken", "link", "colleague", "policy"]
    {
        let [first, last, new] = ["a", "y", "z"].map(|name| format!("{case}/{name}"));
        [&first, &last].iter().for_each(|path| drop(alice.put("docs", path, b"text")));
        let request = office.move_to("docs", case, "sales");
        match case {
            "edit" => drop(bob.put("sales", &last, b"work")),
            "add" => drop(bob.put("sales", &new, b"work")),
            "folder" => drop(ok(bob.json("POST", "/files/folder", json!({ "space": "sales", "path": new })))),
            "comment" => comment(bob, "sales", &last, "Work"),
            "delete" => {
                drop(ok(bob.json("POST", "/files/delete", json!({ "space": "sales", "paths": [last] }))))
            }
            "purge" => drop(ok(alice.json("POST", "/trash/empty", json!({ "space": "docs" })))),
            "taken" => drop(alice.put("docs", &last, b"another")),
            "link" => drop(ok(bob.json(
                "POST",
                "/links",
                json!({ "space": "sales", "path": last, "kind": "download" }),
            ))),
            "policy" => set_policy(&office.world, "sales", "Deny", "s3:DeleteObjectVersion"),
            _ => {}
        }
        let state = || (office.world.client().list("docs", ""), bob.names("sales", case));
        let (before, caller) = (state(), if case == "colleague" { bob } else { alice });
        assert!(
            refused(caller.json("POST", "/files/move/undo", request), 409).contains("move it back"),
            "{case}"
        );
        assert_eq!(state(), before, "{case}");
    }
}

#[test]
fn an_interrupted_move_continues_through_any_front_end() {
    let mut office = Office::new();
    let paths = Vec::from_iter((100..230).map(|number| format!("big/{}/{number}", number / 100)));
    paths.iter().for_each(|path| drop(office.alice.put("docs", path, path.as_bytes())));
    (0..50).for_each(|draft| drop(office.alice.put("docs", "big/2/205", &[draft])));
    // The first page moves, and the second stops within the long history.
    office.set_quota("sales", 150);
    assert!(refused(office.try_move("docs", "big", "sales"), 507).contains("unfinished"));
    assert_eq!(office.bob.get("/content", &[("space", "sales"), ("path", "big/2/205")]).body, [49]);
    office.alice.put("docs", "big/2/201", b"edited meanwhile");
    let edited = ["big/2/201", "big/2/205"];
    let before = edited.map(|path| history(&office.alice, "docs", path));
    office.set_quota("sales", 1000);
    office.world.server = None;
    office.world.start();
    office.alice = Web::sign_in(office.world.web(), "alice");

    // WebDAV would otherwise replace the half that has arrived.
    let Office { world, alice, .. } = &office;
    let dav = alice.program("alice").with("destination", "/dav/sales/big");
    assert_eq!(dav.raw("MOVE", "/dav/docs/big", b"").status, 201);
    assert_eq!(["big/1", "big/2"].map(|folder| alice.names("sales", folder).len()), [100, 30]);
    assert_eq!(edited.map(|path| history(alice, "sales", path)), before);
    assert_eq!([trash(alice, "docs"), trash(alice, "sales")], [vec!["big"], vec![]]);
    let id = &at(alice, "/files/entry", "sales", "big")["id"];
    ok(office.undo(&json!({ "space": "docs", "from": "big", "to_space": "sales", "to": "big", "id": id })));
    assert_eq!(world.client().list("docs", ""), paths);
    assert!(
        !each(&ok(alice.get("/notifications", &[]))["notifications"], "kind")
            .contains(&"unusual_changes".to_owned())
    );
}

#[test]
fn an_unfinished_move_never_replaces_a_file_that_has_moved_and_can_be_undone() {
    let office = Office::new();
    let Office { world, alice, .. } = &office;
    (100..240).for_each(|number| drop(alice.put("docs", &format!("big/all/{number}"), b"moved")));
    office.set_quota("sales", 137);
    refused(office.try_move("docs", "big", "sales"), 507);
    office.set_quota("sales", 1000);
    ok(alice.json("POST", "/files/undelete", json!({ "space": "docs", "paths": ["big/all/100"] })));
    alice.put("docs", "big/all/100", b"restored and edited");
    assert!(refused(office.try_move("docs", "big", "sales"), 409).contains("has another \"100\""));
    assert_eq!(world.client().get("/sales/big/all/100"), b"moved");

    // This one is copied, but was not removed yet.
    ok(alice.json("POST", "/files/delete", json!({ "space": "docs", "paths": ["big/all/210"] })));
    let id = &at(alice, "/files/entry", "sales", "big")["id"];
    ok(office.undo(&json!({ "space": "docs", "from": "big", "to_space": "sales", "to": "big", "id": id })));
    assert_eq!(["docs", "sales"].map(|space| world.client().list(space, "").len()), [139, 0]);
}

#[test]
fn a_guest_takes_only_the_versions_of_the_share_and_the_quota_must_hold_them() {
    let office = Office::new();
    let Office { world, alice, bob } = &office;
    ok(bob.json("POST", "/spaces", json!({ "name": "own" })));
    ["secret", "public"].iter().for_each(|text| drop(bob.put("own", "plan", text.as_bytes())));
    ok(bob.json("POST", "/files/move", json!({ "space": "own", "from": "plan", "to": "out/plan" })));
    bob.put("own", "out/plan", b"edited");
    ok(bob.json(
        "PUT",
        "/shares",
        json!({ "space": "own", "path": "out", "user": "alice", "role": "editor" }),
    ));
    let before = history(bob, "own", "out/plan");

    world.operate(&["user", "quota", "alice", "11"]);
    assert!(refused(office.try_move("own/out", "plan", "docs"), 507).contains("earlier versions"));
    assert!(alice.names("docs", "").is_empty());
    world.operate(&["user", "quota", "alice", "12"]);
    let request = office.move_to("own/out", "plan", "docs");
    assert_eq!(history(alice, "docs", "plan"), before[..2]);
    ok(office.undo(&request));
    assert_eq!(history(bob, "own", "out/plan"), before);

    // The guest still sees the history that she brings.
    (0..2).for_each(|draft| drop(alice.put("sales", "notes", &[draft])));
    comment(bob, "sales", "notes", "Good");
    office.move_to("sales", "notes", "own/out");
    assert_eq!(history(alice, "own/out", "notes").len(), 2);
    assert_eq!(each(&at(alice, "/comments", "own/out", "notes"), "text"), ["Good"]);
}

#[test]
fn repeated_moves_cannot_fill_a_space_with_comments() {
    let office = Office::new();
    office.alice.put("docs", "note", b"");
    (0..90).for_each(|_| comment(&office.alice, "docs", "note", &"😀".repeat(4000)));
    let trips = [("docs", "sales"), ("sales", "docs")].into_iter().cycle().take(14);
    let refusal =
        trips.map(|(from, to)| office.try_move(from, "note", to)).find(|response| response.status != 200);
    assert!(refused(refusal.expect("the limit applies"), 507).contains("too many comments"));
}

#[test]
fn a_new_file_with_the_name_of_a_moved_one_is_another_file() {
    let office = Office::new();
    let Office { world, alice, .. } = &office;
    let mut moved = Vec::new();
    for text in ["web 1", "web 2", "S3 3", "S3 4"] {
        match text.starts_with("web") {
            true => drop(alice.put("docs", "scan", text.as_bytes())),
            false => world.client().put("/docs/scan", text.as_bytes()),
        }
        let id = at(alice, "/files/entry", "docs", "scan")["id"].clone();
        let request = json!({ "space": "docs", "from": "scan", "to_space": "sales", "to": "scan", "on_conflict": "keep_both" });
        moved.push((id, ok(alice.json("POST", "/files/move", request))["path"].clone(), text));
    }
    for (id, path, text) in moved {
        assert_eq!(ok(alice.get("/files/by-id", &[("id", id.as_str().unwrap())]))["path"], path);
        let path = path.as_str().unwrap();
        assert_eq!(alice.get("/content", &[("space", "sales"), ("path", path)]).text(), text);
        assert_eq!(history(alice, "sales", path).len(), 1);
    }
}

#[test]
fn versions_from_before_a_deletion_move_only_if_one_was_restored_and_count_from_the_move() {
    let office = Office::new();
    let Office { world, alice, .. } = &office;
    world.operate(&["protection", "set", "sales", "--days", "0"]);
    let (s3, mut at_ms) = (world.client(), 0);
    for (name, last, versions) in [("reused", "other", 1), ("restored", "one", 3)] {
        let key = format!("/docs/{name}");
        ["one", "two"].iter().for_each(|text| s3.put(&key, text.as_bytes()));
        at_ms = world.moment();
        s3.delete(&key);
        s3.put(&key, last.as_bytes());
        office.move_to("docs", name, "sales");
        assert_eq!(history(alice, "sales", name).len(), versions, "{name}");
    }
    ok(alice.json("POST", "/rewind", json!({ "space": "sales", "path": "", "at_ms": at_ms })));
    assert_eq!(alice.names("sales", ""), ["reused"]);
}

#[test]
fn concurrent_moves_to_one_name_keep_every_file() {
    let office = Office::new();
    let (alice, names) = (&office.alice, ["a", "b", "c", "d", "e", "f"]);
    names.iter().for_each(|name| drop(alice.put("docs", name, b"text")));
    std::thread::scope(|scope| {
        for name in names {
            let request = json!({ "space": "docs", "from": name, "to_space": "sales", "to": "x", "on_conflict": "keep_both" });
            scope.spawn(|| ok(alice.json("POST", "/files/move", request)));
        }
    });
    assert_eq!(alice.names("sales", "").len(), names.len());
}
