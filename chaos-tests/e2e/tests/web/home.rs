//! The home page, and the conditional save of the text editor.

use crate::client::{Web, each, ok, refused, url};
use holdfast_e2e::devices::World;
use serde_json::{Value, json};

#[test]
fn a_shared_file_is_edited_and_listed_until_its_share_ends() {
    let world = World::new();
    let (alice, bob) = (Web::alice(&world), Web::new_user(&world, "bob"));
    let entry = alice.put("docs", "a.txt", b"one")["entry"].clone();
    let id = json!({ "id": entry["id"] });
    refused(bob.json("PUT", "/favourites", id.clone()), 404);
    ok(alice.json(
        "PUT",
        "/shares",
        json!({ "space": "docs", "path": "a.txt", "user": "bob", "role": "editor" }),
    ));
    ok(bob.json("PUT", "/favourites", id.clone()));
    ok(bob.json("POST", "/recent", id));
    let lists = || {
        let favourites = ok(bob.get("/favourites", &[]))["items"].clone();
        [favourites, ok(bob.get("/recent", &[])), ok(bob.get("/recent/shares", &[]))]
    };
    for list in lists() {
        assert_eq!(each(&list, "path"), ["a.txt"]);
    }
    assert_eq!(each(&ok(alice.get("/recent", &[])), "path"), ["a.txt"]);

    let space = each(&lists()[0], "space").remove(0);
    let save = |version: &Value, text: &str| {
        let query = [
            ("space", space.as_str()),
            ("path", "a.txt"),
            ("if_version", version.as_str().expect("a version")),
        ];
        bob.send("PUT", &url("/content", &query), text.as_bytes())
    };
    let saved = ok(save(&entry["version"], "two"));
    refused(save(&entry["version"], "stale"), 409);
    ok(save(&saved["entry"]["version"], "three"));
    refused(alice.send("PUT", "/content?space=docs&path=a.txt", b"new"), 409);
    assert_eq!(world.client().get("/docs/a.txt"), b"three");

    ok(alice.send("DELETE", "/shares?space=docs&path=a.txt&user=bob", b""));
    assert_eq!(lists(), [json!([]), json!([]), json!([])]);
    let unavailable = || ok(bob.get("/favourites", &[]))["unavailable"].clone();
    assert_eq!(unavailable(), json!([entry["id"]]));
    ok(bob.send("DELETE", &url("/favourites", &[("id", entry["id"].as_str().expect("an id"))]), b""));
    assert_eq!(unavailable(), json!([]));
}
