//! Comments, the list of who has access, and marks.

use crate::client::{Web, each, ok, refused, url};
use holdfast_e2e::devices::World;
use serde_json::{Value, json};

fn comment(web: &Web, space: &str, path: &str, text: &str) -> Value {
    ok(web.json("POST", "/comments", json!({ "space": space, "path": path, "text": text })))
}

fn texts(web: &Web, space: &str, path: &str) -> Vec<String> {
    each(&ok(web.get("/comments", &[("space", space), ("path", path)])), "text")
}

#[test]
fn comments_follow_the_file_and_obey_its_access() {
    let world = World::new();
    let (alice, bob) = (Web::alice(&world), Web::new_user(&world, "bob"));
    alice.put("docs", "plans/a.txt", b"one");
    let first = comment(&alice, "docs", "plans/a.txt", "Hello @bob.");
    assert_eq!(first["comment"]["mentions"], json!([]));
    assert_eq!(each(&first["not_notified"], "user"), ["bob"]);
    ok(alice.json(
        "PUT",
        "/shares",
        json!({ "space": "docs", "path": "plans", "user": "bob", "role": "viewer" }),
    ));

    let reply = json!({ "space": "docs/plans", "path": "a.txt", "text": "Yes, @alice, fine", "id": "r1" });
    for _ in 0..2 {
        let saved = ok(bob.json("POST", "/comments", reply.clone()));
        assert_eq!(each(&saved["comment"]["mentions"], "user"), ["alice"]);
    }
    assert_eq!(texts(&bob, "docs/plans", "a.txt"), ["Hello @bob.", "Yes, @alice, fine"]);
    let edit = |id: &Value, text: &str| {
        bob.json(
            "PUT",
            "/comments",
            json!({ "space": "docs/plans", "path": "a.txt", "id": id, "text": text }),
        )
    };
    refused(edit(&first["comment"]["id"], "forged"), 403);
    let many: String = (0..21).map(|number| format!("@user{number} ")).collect();
    for text in [" ", "a\0b", "x".repeat(4001).as_str(), many.as_str()] {
        refused(edit(&json!("r1"), text), 400);
    }
    ok(edit(&json!("r1"), "Fine"));
    let at = [("space", "docs/plans"), ("path", "a.txt")];
    let target = url("/comments", &[at[0], at[1], ("id", first["comment"]["id"].as_str().expect("an id"))]);
    refused(bob.send("DELETE", &target, b""), 403);
    assert_eq!(each(&ok(bob.get("/comments/people", &at)), "user"), ["alice"]);
    let access = ok(bob.get("/files/access", &at));
    assert_eq!(each(&access["grants"], "reason"), ["owner", "folder_share"]);
    assert!(access.get("links").is_none());
    let marks = |path: &str| {
        ok(alice.json("POST", "/files/marks", json!({ "space": "docs", "path": path, "names": ["a.txt"] })))
    };
    assert_eq!(marks("")["shared"], json!(["plans"]));
    assert_eq!(marks("plans")["comments"], json!([{ "name": "a.txt", "count": 2 }]));

    // Saves, the trash and moves keep the comments, and a copy gets none.
    let both = ["Hello @bob.", "Fine"];
    world.client().put("/docs/plans/a.txt", b"two");
    world.client().delete("/docs/plans/a.txt");
    ok(alice.json("POST", "/files/undelete", json!({ "space": "docs", "paths": ["plans/a.txt"] })));
    assert_eq!(texts(&alice, "docs", "plans/a.txt"), both);
    ok(alice.json(
        "POST",
        "/files/copy",
        json!({ "space": "docs", "from": "plans/a.txt", "to": "copy.txt" }),
    ));
    assert!(texts(&alice, "docs", "copy.txt").is_empty());
    alice.put("docs", "new.txt", b"three");
    comment(&alice, "docs", "new.txt", "New");
    ok(alice.json(
        "POST",
        "/files/move",
        json!({ "space": "docs", "from": "new.txt", "to": "copy.txt", "on_conflict": "replace" }),
    ));
    assert_eq!(texts(&alice, "docs", "copy.txt"), ["New"]);
    let other = ok(alice.json("POST", "/spaces", json!({ "name": "other" })));
    let other = other["id"].as_str().expect("an id");
    ok(alice.json(
        "POST",
        "/files/move",
        json!({ "space": "docs", "from": "plans/a.txt", "to_space": other, "to": "b.txt" }),
    ));
    assert_eq!(texts(&alice, other, "b.txt"), both);

    // Another file with the deleted file's name does not show its comments to other people.
    world.client().put("/docs/plans/a.txt", b"another file");
    assert!(!texts(&bob, "docs/plans", "a.txt").contains(&"Hello @bob.".to_owned()));
    ok(alice.send("DELETE", &url("/comments", &[("space", other), ("path", "b.txt"), ("id", "r1")]), b""));
    assert_eq!(texts(&alice, other, "b.txt"), ["Hello @bob."]);

    // A guest does not read or count the comments from before a move into the shared folder.
    alice.put("docs", "private/offer.txt", b"one");
    comment(&alice, "docs", "private/offer.txt", "Internal");
    ok(alice.json(
        "POST",
        "/files/move",
        json!({ "space": "docs", "from": "private/offer.txt", "to": "plans/offer.txt" }),
    ));
    comment(&alice, "docs", "plans/offer.txt", "Open");
    assert_eq!(texts(&alice, "docs", "plans/offer.txt"), ["Internal", "Open"]);
    assert_eq!(texts(&bob, "docs/plans", "offer.txt"), ["Open"]);
    let asked = json!({ "space": "docs/plans", "path": "", "names": ["offer.txt"] });
    assert_eq!(ok(bob.json("POST", "/files/marks", asked))["comments"][0]["count"], 1);

    // The guest of a single file reads only the comments since it was shared.
    ok(alice.json(
        "PUT",
        "/shares",
        json!({ "space": "docs", "path": "copy.txt", "user": "bob", "role": "viewer" }),
    ));
    comment(&alice, "docs", "copy.txt", "Later");
    let id = ok(alice.get("/files/entry", &[("space", "docs"), ("path", "copy.txt")]))["id"].clone();
    let found = ok(bob.get("/files/by-id", &[("id", id.as_str().expect("an id"))]));
    assert_eq!(texts(&bob, found["space"].as_str().expect("a space"), "copy.txt"), ["Later"]);
}

#[test]
fn a_file_that_is_moved_over_another_neither_replaces_nor_repeats_comments() {
    let world = World::new();
    let alice = Web::alice(&world);
    for path in ["invoice", "lunch"] {
        alice.put("docs", path, path.as_bytes());
        ok(alice.json(
            "POST",
            "/comments",
            json!({ "space": "docs", "path": path, "text": path, "id": "same" }),
        ));
    }
    for _twice in 0..2 {
        let replace = json!({ "space": "docs", "from": "lunch", "to": "invoice", "on_conflict": "replace" });
        ok(alice.json("POST", "/files/move", replace));
        assert_eq!(texts(&alice, "docs", "invoice"), ["invoice", "lunch"]);
        ok(alice.json("POST", "/files/undelete", json!({ "space": "docs", "paths": ["lunch"] })));
    }
}
