//! Listings, search, live changes, history and the trash.

use crate::client::{Web, each, ok, refused, url};
use holdfast_e2e::{SOON, devices::World};
use serde_json::{Value, json};
use std::{
    io::{BufRead, BufReader, Write},
    net::TcpStream,
    time::{SystemTime, UNIX_EPOCH},
};

/// The events of a space from now on.
fn follow(web: &Web, space: &str) -> impl Iterator<Item = Value> + use<> {
    let cursor = ok(web.get("/files", &[("space", space), ("path", "")]))["cursor"].to_string();
    let mut stream = TcpStream::connect(&web.address).expect("a connection");
    stream.set_read_timeout(Some(SOON)).expect("a timeout");
    let target = url("/api/v1/events", &[("space", space), ("cursor", &cursor)]);
    stream.write_all(web.head("GET", &target, 0).as_bytes()).expect("it is sent");
    let lines = BufReader::new(stream).lines().map(|line| line.expect("a line"));
    let mut events =
        lines.filter_map(|line| serde_json::from_str::<Value>(line.strip_prefix("data: ")?).ok());
    assert_eq!(events.next().expect("a first event")["changes"], json!([]));
    events.filter(|event| event["changes"] != json!([]))
}

#[test]
fn a_folder_is_listed_in_pages_and_searched() {
    let world = World::new();
    let alice = Web::alice(&world);
    for key in ["b.txt", "a/Quarterly Report.pdf", "a/report-old.pdf", "c.txt", "<b>Größe.txt"] {
        world.client().put(&format!("/docs/{key}"), b"12345");
    }
    let (mut names, mut after) = (Vec::new(), Some(String::new()));
    while let Some(token) = after {
        let page =
            ok(alice.get("/files", &[("space", "docs"), ("path", ""), ("limit", "3"), ("after", &token)]));
        names.extend(each(&page["entries"], "name"));
        after = page["next"].as_str().map(str::to_owned);
    }
    assert_eq!(names, ["<b>Größe.txt", "a", "b.txt", "c.txt"]);

    let search = |text| each(&ok(alice.get("/search", &[("space", "docs"), ("q", text)]))["results"], "path");
    assert_eq!(search("REPORT"), ["a/Quarterly Report.pdf", "a/report-old.pdf"]);
    assert_eq!(search("pdf quarter"), ["a/Quarterly Report.pdf"]);
    assert_eq!(search("GRÖ"), ["<b>Größe.txt"]);
    refused(alice.get("/search", &[("space", "docs"), ("q", " ")]), 400);
    refused(alice.get("/files", &[("space", "docs"), ("path", "missing")]), 404);
    assert!(refused(alice.get("/files", &[("space", "docs")]), 400).contains("path"));
    refused(alice.get("/files", &[("space", "docs"), ("path", ""), ("after", "*")]), 400);
}

#[test]
fn changes_are_streamed_until_the_session_or_the_server_ends() {
    let mut world = World::new();
    let alice = Web::alice(&world);
    let mut events = follow(&alice, "docs");
    world.client().put("/docs/new.txt", b"new");
    let change = events.next().expect("an event")["changes"][0].clone();
    assert_eq!((&change["entry"]["name"], &change["entry"]["bytes"]), (&json!("new.txt"), &json!(3)));
    assert_eq!(change["parent"], ok(alice.get("/files", &[("space", "docs"), ("path", "")]))["folder"]);
    world.client().delete("/docs/new.txt");
    assert_eq!(events.next().expect("an event")["changes"], json!([{ "id": change["id"] }]));

    ok(alice.send("DELETE", "/session", b""));
    world.client().put("/docs/secret.txt", b"secret");
    assert_eq!(events.next(), None);

    let mut events = follow(&Web::sign_in(world.web(), "alice"), "docs");
    assert_eq!(world.server.take().expect("it runs").stop(), Some(0));
    assert_eq!(events.next(), None);
    assert!(!holdfast_e2e::log_of(&world.data()).contains("requests were still running"));
}

#[test]
fn history_names_authors_and_restores_versions_and_folders() {
    let world = World::new();
    let alice = Web::alice(&world);
    let at = [("space", "docs"), ("path", "plans/a.txt")];
    alice.put("docs", "plans/kept.txt", b"kept");
    alice.put("docs", "plans/a.txt", b"first");
    let first = ok(alice.get("/versions", &at))[0].clone();
    assert_eq!((&first["author"], &first["device"]), (&json!("alice"), &json!("Browser")));
    let version = json!({ "space": "docs", "path": "plans/a.txt", "version": first["id"], "name": "Draft" });
    ok(alice.json("PUT", "/versions/name", version.clone()));
    alice.put("docs", "plans/a.txt", b"second");
    ok(alice.json("POST", "/versions/restore", version));
    assert_eq!(world.client().get("/docs/plans/a.txt"), b"first");
    let versions = ok(alice.get("/versions", &at));
    assert_eq!((&versions[2]["name"], &versions[0]["latest"]), (&json!("Draft"), &json!(true)));

    let now_ms = || SystemTime::now().duration_since(UNIX_EPOCH).expect("a clock").as_millis() as u64;
    let at_ms = now_ms();
    holdfast_e2e::eventually("the clock moves on", || now_ms() > at_ms + 1);
    world.client().delete("/docs/plans/a.txt");
    alice.put("docs", "plans/b.txt", b"later");
    let activity = ok(alice.get("/activity", &[("space", "docs")]));
    assert_eq!(each(&activity["items"], "kind")[..2], ["saved", "deleted"]);
    assert_eq!(each(&activity["items"], "path")[..2], ["plans/b.txt", "plans/a.txt"]);

    let rewound =
        ok(alice.json("POST", "/rewind", json!({ "space": "docs", "path": "plans", "at_ms": at_ms })));
    assert_eq!((&rewound["files"], &rewound["removed"]), (&json!(2), &json!(1)));
    assert_eq!(alice.names("docs", "plans"), ["a.txt", "kept.txt"]);
    let trash = || each(&ok(alice.get("/trash", &[("space", "docs")]))["items"], "path");
    assert_eq!(trash(), ["plans/b.txt"]);
    ok(alice.json("POST", "/trash/empty", json!({ "space": "docs" })));
    assert!(trash().is_empty());
    assert_eq!(world.client().get("/docs/plans/a.txt"), b"first");
}
