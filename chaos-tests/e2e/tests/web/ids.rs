//! Ids, folder totals and folder tags in the web API and in WebDAV, while S3 changes the files.

use crate::client::{Web, ok, refused};
use holdfast_e2e::devices::World;
use serde_json::json;

const PROPERTIES: &[u8] = b"<propfind xmlns='DAV:' xmlns:H='urn:holdfast:dav'>\
    <prop><getetag/><getlastmodified/><H:fileid/><H:size/></prop></propfind>";

const SET_ID: &[u8] = b"<propertyupdate xmlns='DAV:'><set><prop>\
    <fileid xmlns='urn:holdfast:dav'>1</fileid></prop></set></propertyupdate>";

#[test]
fn ids_totals_and_tags_agree_between_the_api_and_webdav() {
    let world = World::new();
    let (alice, bob) = (Web::alice(&world), Web::new_user(&world, "bob"));
    let created = ok(alice.json("POST", "/account/app-passwords", json!({ "name": "dav" })));
    let dav = Web::basic(world.web(), "alice", created["password"].as_str().expect("a password"));
    let propfind = |path: &str, depth: &str| {
        let response = dav.with("depth", depth).raw("PROPFIND", &format!("/dav/{path}"), PROPERTIES);
        assert_eq!(response.status, 207, "{}", response.text());
        response.text()
    };
    let entry = |path: &str| ok(alice.get("/files/entry", &[("space", "docs"), ("path", path)]));
    let tag = |path: &str| entry(path)["tag"].as_str().expect("a tag").to_owned();
    world.client().put("/docs/team/sub/plan.txt", b"12345");

    let team = entry("team");
    assert_eq!([&team["bytes"], &team["files"], &team["folders"]], [&json!(5), &json!(1), &json!(1)]);
    assert_eq!(ok(alice.get("/files", &[("space", "docs"), ("path", "")]))["entries"][0], team);
    let id = entry("team/sub/plan.txt")["id"].as_str().expect("an id").to_owned();
    assert!(propfind("docs/team/sub/", "1").contains(&format!(">{id}</H:fileid>")));
    assert!(propfind("docs/team/", "0").contains(">5</H:size>"));
    let patched = dav.raw("PROPPATCH", "/dav/docs/team/sub/plan.txt", SET_ID).text();
    assert!(patched.contains("HTTP/1.1 403"), "{patched}");

    // Each folder shows the same tag by itself and in its parent's listing.
    for (path, url, parent) in [("", "docs/", ""), ("team", "docs/team/", "docs/")] {
        let (before, shown) = (tag(path), propfind(url, "0"));
        assert!(shown.contains(&before) && propfind(parent, "1").contains(&before), "{shown}");
        world.client().put("/docs/team/sub/plan.txt", b"54321");
        assert_ne!(tag(path), before);
        assert!(propfind(url, "0").contains(&tag(path)));
    }

    refused(bob.get("/files/by-id", &[("id", id.as_str())]), 404);
    refused(bob.get("/files/by-id", &[("id", "plan.txt")]), 400);
    ok(alice.json(
        "PUT",
        "/shares",
        json!({ "space": "docs", "path": "team", "user": "bob", "role": "viewer" }),
    ));
    for (web, path) in [(&alice, "team/sub/plan.txt"), (&bob, "sub/plan.txt")] {
        let found = ok(web.get("/files/by-id", &[("id", id.as_str())]));
        assert_eq!(found["path"], path);
        let space = found["space"].as_str().expect("a space");
        assert_eq!(web.get("/content", &[("space", space), ("path", path)]).body, b"54321");
    }
}
