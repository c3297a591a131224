//! Changes that must be refused, because they would lose data or show a guest too much.

use crate::client::{Web, each, ok, refused};
use holdfast_e2e::devices::World;
use serde_json::json;

#[test]
fn a_transfer_that_would_lose_data_changes_nothing() {
    let world = World::new();
    let (alice, s3) = (Web::alice(&world), world.client());
    ok(alice.json("POST", "/spaces", json!({ "name": "other" })));
    let deep = format!("/docs/from/{}", vec!["n".repeat(200); 5].join("/"));
    let to = "t".repeat(100);
    for key in
        [deep.as_str(), &format!("/docs/{to}/kept"), "/docs/odd/inner/", "/docs/both", "/docs/both/file"]
    {
        s3.put(key, b"content");
    }
    let before = s3.list("docs", "");
    let transfer = json!({ "space": "docs", "from": "from", "to": to, "on_conflict": "replace" });
    refused(alice.json("POST", "/files/copy", transfer), 400);
    let dav = alice.program("alice").with("destination", &format!("/dav/docs/{to}"));
    for method in ["COPY", "MOVE"] {
        assert_eq!(dav.raw(method, "/dav/docs/from", b"").status, 400);
    }
    let across = |name| json!({ "space": "docs", "from": name, "to_space": "other", "to": name });
    assert!(refused(alice.json("POST", "/files/move", across("odd")), 400).contains("S3 object"));
    refused(alice.json("POST", "/files/move", across("both")), 409);
    refused(alice.json("POST", "/files/delete", json!({ "space": "docs", "paths": ["both"] })), 409);
    refused(
        alice.json("POST", "/links", json!({ "space": "docs", "path": "both", "kind": "download" })),
        409,
    );
    assert_eq!(s3.list("docs", ""), before);

    ["/docs/inner/e", "/docs/inner/e/f"].iter().for_each(|key| s3.put(key, b"content"));
    assert!(
        refused(alice.json("POST", "/files/move", across("inner")), 409).contains("both a file and a folder")
    );
    assert_eq!(s3.with_headers("PUT", "/docs/tagged", &[("x-amz-tagging", "k=v")], b"x").status, 200);
    ok(alice.json("POST", "/files/move", across("tagged")));
    assert_eq!(s3.request("GET", "/other/tagged", &[("tagging", "")], b"").elements("Key"), ["k"]);

    let xml = format!("<propfind xmlns='DAV:'><prop xmlns:a='urn:{}'/></propfind>", "x".repeat(300));
    assert_eq!(dav.with("depth", "0").raw("PROPFIND", "/dav/docs/", xml.as_bytes()).status, 413);
}

#[test]
fn guests_neither_see_nor_change_what_came_before() {
    let world = World::new();
    let (alice, bob) = (Web::alice(&world), Web::new_user(&world, "bob"));
    alice.put("docs", "project/private.txt", b"private");
    ok(alice.json("POST", "/files/move", json!({ "space": "docs", "from": "project", "to": "hidden" })));
    alice.put("docs", "project/open.txt", b"open");
    ok(alice.json(
        "PUT",
        "/shares",
        json!({ "space": "docs", "path": "project", "user": "bob", "role": "viewer" }),
    ));
    let mut seen = std::collections::BTreeSet::new();
    for before in 0..10 {
        let page = ok(bob.get("/activity", &[("space", "docs/project"), ("before", &before.to_string())]));
        seen.extend(each(&page["items"], "path"));
    }
    assert_eq!(Vec::from_iter(seen), ["open.txt"]);

    ok(alice.json("POST", "/files/delete", json!({ "space": "docs", "paths": ["project/open.txt"] })));
    let link =
        ok(alice.json("POST", "/links", json!({ "space": "docs", "path": "project", "kind": "upload" })));
    let target = format!("{}/open.txt", link["url_path"].as_str().unwrap());
    assert_eq!(Web::stranger(world.web()).raw("PUT", &target, b"from a stranger").status, 201);
    assert_eq!(alice.names("docs", "project"), ["open (2).txt"]);
    assert_eq!(each(&ok(alice.get("/trash", &[("space", "docs")]))["items"], "path"), ["project/open.txt"]);
}
