//! What happens to the names and shares of people who leave, and of guests who are hired.

use crate::{
    client::{Web, each, ok},
    teams::{allow_guests, invite, set_member, team},
};
use holdfast_e2e::{devices::World, possible, smtp::Smtp};
use serde_json::{Value, json};

/// Saves, comments and deletes in the folder `open`.
fn work(web: &Web, space: &str) {
    web.put(space, "harbour.txt", b"edited");
    ok(web.json("POST", "/comments", json!({ "space": space, "path": "harbour.txt", "text": "done" })));
    web.put(space, "note", b"text");
    ok(web.json("POST", "/files/delete", json!({ "space": space, "paths": ["note"] })));
}

/// The pages of the space `plans` that show `name`.
fn pages_with(web: &Web, name: &str) -> Vec<&'static str> {
    let (space, file) = ([("space", "plans")], [("space", "plans"), ("path", "open/harbour.txt")]);
    let pages = [
        ("/activity", &space[..]),
        ("/trash/items", &space),
        ("/versions", &file),
        ("/comments", &file),
        ("/shares", &space),
    ];
    let shows = |(page, query): &(&str, &[(&str, &str)])| ok(web.get(page, query)).to_string().contains(name);
    pages.into_iter().filter(shows).map(|(page, _)| page).collect()
}

fn open_to(user: &str) -> Value {
    json!({ "space": "plans", "path": "open", "user": user, "role": "editor" })
}

#[test]
fn a_deleted_persons_name_can_be_hidden() {
    let world = World::new();
    let ((_, alice), server) = (team(&world), world.server.as_ref().unwrap());
    let zebedee = Web::new_user(&world, "zebedee");
    ok(alice.json("PUT", "/shares", open_to("zebedee")));
    let at_ms = world.moment();
    work(&zebedee, "plans/open");
    server.order(&["user", "disable", "zebedee"]);
    assert_eq!(ok(alice.get("/shares", &[("space", "plans")]))[0]["recipient_disabled"], true);
    assert_eq!(pages_with(&alice, "zebedee").len(), 5);
    server.order(&["user", "delete", "zebedee"]);
    assert_eq!(pages_with(&alice, "zebedee").len(), 4);
    let alias = server.order(&["user", "anonymize", "zebedee", "--json"]);
    let alias = serde_json::from_str::<Value>(&alias).unwrap()["shown_as"].clone();
    let undo = json!({ "space": "plans", "path": "", "at_ms": at_ms, "user": alias, "device": "" });
    assert_eq!(ok(alice.json("POST", "/rewind/preview", undo))["files"], 1);
    assert_eq!((pages_with(&alice, "zebedee"), pages_with(&alice, "deleted user").len()), (vec![], 4));
}

#[test]
fn a_hired_guest_keeps_the_shares_and_a_deleted_one_leaves_no_address() {
    let Some(smtp) = possible("aiosmtpd", Smtp::start()) else { return };
    let world = World::new();
    let ((admin, alice), server) = (team(&world), world.server.as_ref().unwrap());
    allow_guests(&admin, &smtp);
    let [stays, _moves, _leaves] = ["stays", "moves", "leaves"].map(|name| {
        let guest = invite(&alice, &smtp, open_to(&format!("{name}@example.net")));
        work(&guest, "plans/open");
        guest
    });
    let colleague = Web::new_user(&world, "colleague");
    server.order(&["guest", "hire", "stays@example.net"]);
    server.order(&["guest", "hire", "moves@example.net", "--as", "colleague"]);
    server.order(&["user", "delete", "leaves@example.net"]);
    server.order(&["guest", "deny"]);

    assert_eq!(
        each(&ok(alice.get("/shares", &[("space", "plans")])), "user"),
        ["colleague", "stays@example.net"]
    );
    for web in [&stays, &colleague] {
        web.put("plans/open", "harbour.txt", b"as staff");
    }
    ok(set_member(&alice, "stays@example.net", "editor"));
    assert_eq!([pages_with(&alice, "moves@"), pages_with(&alice, "leaves@")], [[""; 0]; 2]);
}
