//! What an administrator keeps in a protection period, and takes out of it.

use crate::{
    client::{Web, each, ok, refused},
    protection::{purge, reasons, to},
    visibility::history,
};
use holdfast_e2e::devices::World;
use serde_json::json;

#[test]
fn a_legal_hold_keeps_everything_while_work_goes_on() {
    let world = World::new();
    let (alice, admin, server) =
        (Web::alice(&world), Web::administrator(&world), world.server.as_ref().unwrap());
    server.order(&["protection", "set", "docs", "--days", "0"]);
    alice.put("docs", "old", b"from before the hold");
    alice.put("docs", "old", b"replaced");
    alice.put("docs", "mail", b"evidence");
    assert!(server.order(&["protection", "hold", "--user", "alice"]).contains("docs"));
    assert!(server.order(&["audit", "list"]).contains("protection.hold"));
    let then = to("docs", world.moment());

    ok(alice.json("POST", "/files/move", json!({ "space": "docs", "from": "mail", "to": "renamed" })));
    purge(&alice, "docs", "renamed");
    purge(&alice, "docs", "old");
    assert_eq!(history(&alice, "docs", "old"), ["from before the hold"], "the log could not hold this one");
    server.order(&["protection", "set", "docs", "--days", "0", "--max-size", "1"]);
    alice.put("docs", "more", b"work");
    let erase = || admin.admin("POST", "/protection/docs/erase", json!({ "path": "" }));
    assert!(refused(erase(), 409).contains("legal hold"));
    assert!(reasons(&admin, "/rewind", &then).is_empty());
    assert_eq!(world.client().get("/docs/mail"), b"evidence");

    let release = admin.admin("PUT", "/legal-holds", json!({ "bucket": "docs", "on": false }));
    assert!(refused(release, 400).contains("erase its history at once"));
    server.order(&["protection", "set", "docs", "--days", "1"]);
    server.order(&["protection", "release", "docs"]);
    server.order(&["protection", "set", "docs", "--days", "0"]);
    refused(alice.json("POST", "/rewind/preview", then), 400);
}

#[test]
fn an_administrator_browses_and_exports_an_earlier_time_of_a_held_space() {
    let world = World::new();
    let (alice, admin, server) =
        (Web::alice(&world), Web::administrator(&world), world.server.as_ref().unwrap());
    let large = "large evidence ".repeat(20_000);
    for (path, text) in [("case/mail", "evidence"), ("case/deep/report", &large), ("case/same", "unchanged")]
    {
        alice.put("docs", path, text.as_bytes());
    }
    let at_ms = world.moment().to_string();
    let get = |web: &Web, route: &str, id: &str| {
        web.get(route, &[("space", "docs"), ("at_ms", &at_ms), ("id", id)])
    };
    assert!(refused(get(&admin, "/holds/files", "0"), 403).contains("legal hold"));
    server.order(&["protection", "hold", "docs"]);
    refused(get(&alice, "/holds/files", "0"), 403);
    ok(alice.json("POST", "/files/move", json!({ "space": "docs", "from": "case", "to": "renamed" })));
    alice.put("docs", "renamed/later", b"later");
    ["renamed/mail", "renamed/deep/report"].iter().for_each(|path| purge(&alice, "docs", path));

    let case = each(&ok(get(&admin, "/holds/files", "0"))["entries"], "id").remove(0);
    let listed = ok(get(&admin, "/holds/files", &case));
    assert_eq!(each(&listed["entries"], "name"), ["deep", "mail", "same"]);
    assert_eq!(get(&admin, "/holds/content", &each(&listed["entries"], "id")[1]).text(), "evidence");
    let archive = get(&admin, "/holds/zip", "0").text();
    assert!(["case/deep/report", &large, "evidence", "unchanged"].iter().all(|text| archive.contains(text)));
    assert!(!archive.contains("later"));
    assert_eq!(alice.names("docs", "renamed"), ["deep", "later", "same"]);
    let log = server.order(&["audit", "list"]);
    assert_eq!([log.matches("hold.browse").count(), log.matches("hold.export").count()], [2, 2]);
}

#[test]
fn an_erasure_takes_the_copies_of_a_content_and_names_those_that_stay() {
    let world = World::new();
    let (alice, admin, server) =
        (Web::alice(&world), Web::administrator(&world), world.server.as_ref().unwrap());
    for path in ["cv", "~WRD0001.tmp", "in-trash", "replaced", "current"] {
        alice.put("docs", path, b"a life");
    }
    alice.put("docs", "unrelated", b"a plan");
    let then = to("docs", world.moment());
    ["cv", "~WRD0001.tmp", "unrelated"].iter().for_each(|path| purge(&alice, "docs", path));
    ok(alice.json("POST", "/files/delete", json!({ "space": "docs", "paths": ["in-trash"] })));
    alice.put("docs", "replaced", b"other text");

    let counted = ok(admin.admin("POST", "/protection/docs/erase", json!({ "path": "cv", "dry_run": true })));
    assert_eq!((&counted["versions"], &counted["copies"]), (&json!(1), &json!(["~WRD0001.tmp"])));
    assert_eq!(counted["remaining"], json!(["current", "in-trash", "replaced"]));
    assert_eq!(history(&alice, "docs", "replaced").len(), 2);
    server.order(&["protection", "erase", "docs", "cv", "--all-copies"]);
    assert_eq!(reasons(&alice, "/rewind", &then), ["erased"; 4]);
    assert_eq!(alice.names("docs", ""), ["current", "replaced", "unrelated"]);
    assert_eq!(history(&alice, "docs", "replaced"), ["other text"]);
}

#[test]
fn a_space_that_returns_under_another_name_keeps_its_policy() {
    let world = World::new();
    let (alice, admin) = (Web::alice(&world), Web::administrator(&world));
    let deny = json!({ "Statement": { "Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::docs/closed/*" } });
    ok(admin.admin("PUT", "/buckets/docs/settings/policy", json!({ "document": deny.to_string() })));
    alice.put("docs", "plan", b"text");
    let at_ms = world.moment();
    world.device("laptop").run(&["spaces", "delete", "docs", "--with-files"]);
    let hold = admin.admin("PUT", "/legal-holds", json!({ "user": "alice", "on": true }));
    assert!(hold.status == 400 && hold.text().contains("protection undelete"), "{}", hold.text());
    let listed = ok(admin.raw("GET", "/api/admin/v1/protection", b""));
    let deleted = listed.as_array().unwrap().iter().find(|space| space["deleted"] == true).unwrap();
    let route = format!("/protection/{}/undelete", deleted["bucket"].as_str().unwrap());
    ok(admin.admin("POST", &route, json!({ "name": "docs-old" })));
    assert!(reasons(&alice, "/rewind", &to("docs-old", at_ms)).is_empty());
    assert_eq!(alice.names("docs-old", ""), ["plan"]);
    refused(alice.send("PUT", "/content?space=docs-old&path=closed/new", b"text"), 403);

    // A release does not pass over a held space that is deleted, either.
    ok(admin.admin("PUT", "/legal-holds", json!({ "user": "alice", "on": true })));
    world.device("desktop").run(&["spaces", "delete", "docs-old", "--with-files"]);
    let release = admin.admin("PUT", "/legal-holds", json!({ "user": "alice", "on": false }));
    assert!(release.status == 400 && release.text().contains("protection undelete"), "{}", release.text());
}
