//! Showing and editing links, and the limits, folders and resumable uploads of upload links.

use crate::client::{Web, ok, refused};
use holdfast_e2e::{client::Response, devices::World};
use serde_json::{Value, json};
use std::{
    io::{Read, Write},
    net::TcpStream,
};

/// The URL path and the API path of a new link to `docs/inbox`.
fn link(owner: &Web, mut new: Value) -> (String, String) {
    (new["space"], new["path"]) = (json!("docs"), json!("inbox"));
    let created = ok(owner.json("POST", "/links", new));
    (text(&created["url_path"]), format!("/links/{}", text(&created["id"])))
}

fn text(value: &Value) -> String {
    value.as_str().expect("a text").to_owned()
}

fn listed(owner: &Web) -> Value {
    ok(owner.get("/links", &[("space", "docs")]))[0].clone()
}

fn edit(owner: &Web, route: &str, mut change: Value) -> Response {
    change["space"] = json!("docs");
    owner.json("PATCH", route, change)
}

#[track_caller]
fn assert_code(response: Response, status: u16, code: &str) {
    let problem: Value = serde_json::from_slice(&response.body).expect("a JSON error");
    assert_eq!((response.status, text(&problem["code"]).as_str()), (status, code));
}

fn setup(world: &World) -> (Web, Web) {
    let alice = Web::alice(world);
    ok(alice.json("POST", "/files/folder", json!({ "space": "docs", "path": "inbox" })));
    (alice, Web::stranger(world.web()))
}

#[test]
fn a_link_is_shown_again_counted_and_edited_within_the_policy() {
    let world = World::new();
    let (alice, visitor) = setup(&world);
    alice.put("docs", "inbox/a.txt", b"text");
    let (url, route) = link(&alice, json!({ "kind": "download", "label": " Press " }));
    assert_eq!(visitor.raw("GET", &url, b"").status, 200);
    assert_eq!(visitor.raw("GET", &format!("{url}/a.txt"), b"").text(), "text");
    let shown = listed(&alice);
    assert_eq!((text(&shown["url_path"]), text(&shown["label"])), (url.clone(), "Press".to_owned()));
    assert_eq!((shown["views"].as_u64(), shown["downloads"].as_u64()), (Some(1), Some(1)));

    ok(alice.json("PUT", "/link-policy", json!({ "space": "docs", "max_lifetime_seconds": 3600 })));
    let latest = shown["created_ms"].as_u64().expect("a time") + 3_600_000;
    for change in [
        json!({ "expires_ms": latest + 600_000 }),
        json!({ "expires_ms": 1 }),
        json!({ "downloads": 0 }),
        json!({ "password": "" }),
        json!({ "max_file_bytes": 5 }),
        json!({ "label": "two\nlines" }),
    ] {
        assert_eq!(edit(&alice, &route, change.clone()).status, 400, "{change}");
    }
    ok(edit(
        &alice,
        &route,
        json!({ "expires_ms": null, "label": null, "downloads": 3, "password": "a long secret" }),
    ));
    let shown = listed(&alice);
    assert_eq!((shown["expires_ms"].as_u64(), shown["downloads_left"].as_u64()), (Some(latest), Some(3)));
    assert!(shown["label"].is_null());
    assert_eq!(visitor.raw("GET", &url, b"").status, 403);

    let (ended, ended_route) = link(&alice, json!({ "kind": "download" }));
    ok(alice.json("PUT", "/link-policy", json!({ "space": "docs", "require_password": true })));
    refused(edit(&alice, &route, json!({ "password": null })), 400);
    refused(edit(&alice, &ended_route, json!({ "password": "a long secret" })), 403);
    assert_eq!(visitor.raw("GET", &ended, b"").status, 404);
}

#[test]
fn an_upload_link_takes_new_folders_and_pieces_up_to_its_limits() {
    let world = World::new();
    let (alice, visitor) = setup(&world);
    let visitor = visitor.with("accept", "application/json");
    ok(alice.json("POST", "/files/folder", json!({ "space": "docs", "path": "inbox/scans" })));
    let (url, route) = link(&alice, json!({ "kind": "upload", "max_file_bytes": 6, "max_total_bytes": 12 }));
    let (other, _) = link(&alice, json!({ "kind": "upload" }));
    let put = |rest: &str, body: &[u8]| visitor.raw("PUT", &format!("{url}{rest}"), body);
    let post =
        |rest: &str, body: Value| visitor.raw("POST", &format!("{url}{rest}"), body.to_string().as_bytes());

    let folder = text(&ok(post("?folders", json!({ "path": "scans" })))["folder"]);
    ok(put(&format!("/.git/config?folder={folder}&sender=Zo%C3%AB"), b"1234"));
    ok(put(&format!("/.DS_Store?folder={folder}"), b"x"));
    assert!(alice.names("docs", "inbox/scans").is_empty());
    assert_eq!(alice.names("docs", "inbox/scans (2)"), ["_.git"]);
    let versions = alice.get("/versions", &[("space", "docs"), ("path", "inbox/scans (2)/_.git/config")]);
    assert!(ok(versions).to_string().contains("Upload link (Zoë)"));
    for bad in ["/scans/a".to_owned(), format!("/%2E%2E%2Fa?folder={folder}"), "/a?folder=0-00".to_owned()] {
        assert_code(put(&bad, b"x"), 400, "invalid");
    }
    assert_code(visitor.raw("PUT", &format!("{other}/a?folder={folder}"), b"x"), 400, "invalid");
    assert_code(put("/large", b"1234567"), 413, "file_too_large");

    let start = |bytes: u64| post("?uploads", json!({ "path": "big", "bytes": bytes }));
    let upload = format!("?upload={}", text(&ok(start(6))["id"]));
    assert_code(start(3), 413, "link_full");
    assert_code(put("/late", b"123"), 413, "link_full");
    assert_code(visitor.raw("GET", &format!("{other}{upload}"), b""), 404, "not_found");
    assert_code(post(&upload, json!({})), 409, "incomplete");
    ok(put(&format!("{upload}&piece=1"), b"123456"));
    assert_eq!(ok(visitor.raw("GET", &format!("{url}{upload}"), b""))["received"], json!([1]));
    ok(post(&upload, json!({})));
    assert_eq!(ok(post(&upload, json!({})))["done"], true);
    assert_eq!(ok(visitor.raw("GET", &format!("{url}{upload}"), b""))["done"], true);
    assert_eq!(alice.names("docs", "inbox").iter().filter(|name| name.starts_with("big")).count(), 1);
    assert_eq!(alice.get("/content", &[("space", "docs"), ("path", "inbox/big")]).text(), "123456");
    let shown = listed(&alice);
    assert_eq!((shown["received_files"].as_u64(), shown["received_bytes"].as_u64()), (Some(2), Some(10)));

    let statuses: Vec<u16> = std::thread::scope(|scope| {
        let senders = [(); 4].map(|()| scope.spawn(|| put("/race", b"12").status));
        senders.into_iter().map(|sender| sender.join().expect("an answer")).collect()
    });
    assert_eq!(statuses.iter().filter(|status| **status == 201).count(), 1, "{statuses:?}");
    assert_code(put("/empty", b""), 413, "link_full");

    ok(edit(&alice, &route, json!({ "max_total_bytes": null })));
    ok(start(6));
    ok(alice.send("DELETE", &format!("{route}?space=docs"), b""));
    assert_code(start(6), 404, "link_ended");
    assert_eq!(ok(alice.get("/uploads", &[("space", "docs")])), json!([]));
}

#[test]
fn running_uploads_end_when_their_folder_moves_or_the_link_changes() {
    let world = World::new();
    let (alice, visitor) = setup(&world);
    let visitor = visitor.with("accept", "application/json");
    let (url, route) = link(&alice, json!({ "kind": "upload", "max_total_bytes": 10 }));
    let post =
        |rest: &str, body: Value| visitor.raw("POST", &format!("{url}{rest}"), body.to_string().as_bytes());
    let rename = |from: &str, to: &str| {
        ok(alice.json("POST", "/files/move", json!({ "space": "docs", "from": from, "to": to })));
    };
    let folder = text(&ok(post("?folders", json!({ "path": "scans" })))["folder"]);
    let start = || {
        let started = ok(post("?uploads", json!({ "path": "big", "bytes": 6, "folder": folder })));
        format!("?upload={}", text(&started["id"]))
    };

    let first = start();
    ok(visitor.raw("PUT", &format!("{url}{first}&piece=1"), b"123456"));
    rename("inbox/scans", "inbox/sorted");
    assert_code(post(&first, json!({})), 404, "not_found");
    assert_eq!(alice.names("docs", "inbox"), ["sorted"]);

    // Each start needs the room of the one before.
    start();
    rename("inbox", "received");
    start();

    for (change, status) in [
        (json!({ "max_file_bytes": 1 }), b"413"),
        (json!({ "max_file_bytes": null, "password": "a long secret" }), b"403"),
    ] {
        ok(edit(&alice, &route, json!({ "max_file_bytes": null })));
        let head = visitor.with("expect", "100-continue").head("PUT", &format!("{url}/late"), 2);
        let mut stream = TcpStream::connect(world.web()).expect("a connection");
        stream.write_all(head.as_bytes()).expect("a sent head");
        // The server asks for the body after it has admitted the request.
        let mut interim = [0; 25];
        stream.read_exact(&mut interim).expect("an interim answer");
        assert_eq!(&interim, b"HTTP/1.1 100 Continue\r\n\r\n");
        ok(edit(&alice, &route, change));
        stream.write_all(b"12").expect("a sent body");
        let mut answer = [0; 12];
        stream.read_exact(&mut answer).expect("an answer");
        assert_eq!(&answer[9..], status);
    }
    assert_eq!(alice.names("docs", "received"), ["sorted"]);
}
