//! Finding people, changing the own name and address, and forgotten passwords.

use crate::client::{Web, each, ok, refused};
use holdfast_e2e::{
    client::Response,
    devices::{PASSWORD, World},
    possible,
    smtp::{Mail, Smtp},
};
use serde_json::{Value, json};

fn set_address(web: &Web, address: &str) -> Response {
    web.json("PUT", "/account/address", json!({ "address": address, "current": PASSWORD }))
}

fn token_in(mail: &Mail, page: &str) -> String {
    let (_, rest) = mail.text.split_once(&format!("/{page}#")).expect("a link");
    rest.split_whitespace().next().expect("a token").to_owned()
}

#[test]
fn people_are_found_as_the_setting_allows_and_only_by_confirmed_addresses() {
    let world = World::new();
    let (alice, admin) = (Web::alice(&world), Web::administrator(&world));
    let bob = json!({ "name": "bm", "display_name": "Bob Müller", "email": "Bob@example.org" });
    ok(admin.admin("POST", "/users", bob));
    ok(admin.admin("POST", "/user-groups", json!({ "name": "sales" })));
    let found = |web: &Web, text: &str| each(&ok(web.get("/people", &[("q", text)]))["matches"], "user");
    let share = |web: &Web, space: &str, user: &str| {
        web.json("PUT", "/shares", json!({ "space": space, "path": "", "user": user, "role": "viewer" }))
    };
    assert_eq!(found(&alice, "bob mü"), ["bm"]);
    assert_eq!(found(&alice, "sal"), ["group:sales"]);
    refused(alice.get("/people", &[("q", &"a".repeat(300))]), 400);

    for bad in [" ", "a\nb", "a\u{202e}b", &"x".repeat(129)] {
        refused(alice.json("PUT", "/account/display-name", json!({ "name": bad })), 400);
    }
    ok(alice.json("PUT", "/account/display-name", json!({ "name": "Alice Øster" })));
    assert_eq!(found(&admin, "oster"), ["alice"]);

    // Without mail, an address that a user enters reaches nothing.
    refused(set_address(&admin, "BOB@example.org"), 400);
    ok(set_address(&admin, "boss@example.org"));
    let account = ok(admin.get("/account", &[]));
    assert_eq!(
        json!([account["address"], account["pending_address"], account["mail_available"]]),
        json!([null, "boss@example.org", false])
    );
    assert!(found(&alice, "boss@example.org").is_empty());
    refused(share(&alice, "docs", "boss@example.org"), 404);
    assert!(ok(Web::stranger(world.web()).get("/session", &[]))["password_reset"].is_null());

    for mode in ["groups", "exact"] {
        ok(admin.admin("PUT", "/discovery", json!({ "mode": mode })));
        assert!(found(&alice, "mul").is_empty(), "{mode}");
        assert_eq!(ok(alice.get("/groups", &[("search", "sal")])), json!([]), "{mode}");
        ok(share(&alice, "docs", "bob@EXAMPLE.org"));
    }
    assert_eq!(found(&alice, "bob@example.org"), ["bm"]);
    let shares = ok(alice.get("/shares", &[("space", "docs")]));
    assert_eq!([each(&shares, "user"), each(&shares, "display_name")], [["bm"], ["Bob Müller"]]);
}

#[test]
fn mailed_links_confirm_an_address_and_reset_a_password_once() {
    let Some(smtp) = possible("aiosmtpd", Smtp::start()) else { return };
    let world = World::new();
    let (alice, admin) = (Web::sign_in(world.web(), "alice"), Web::administrator(&world));
    let stranger = Web::stranger(world.web());
    ok(admin.admin("PUT", "/mail", smtp.settings("https://files.example.org")));
    ok(admin.admin("PATCH", "/users/alice", json!({ "email": "old@example.org" })));
    assert_eq!(ok(stranger.get("/session", &[]))["password_reset"], true);
    let ask = |user: &str| stranger.json("POST", "/password-reset", json!({ "user": user }));
    let reset = |token: &str| {
        stranger.json("POST", "/invitation", json!({ "token": token, "password": "another long password" }))
    };
    ok(ask("alice"));
    let outdated = token_in(&smtp.take("old@example.org"), "invitation");

    refused(
        alice.json("PUT", "/account/address", json!({ "address": "new@example.org", "current": "wrong" })),
        403,
    );
    ok(set_address(&alice, "new@example.org"));
    assert_eq!(ok(alice.get("/account", &[]))["address"], "old@example.org");
    let token = token_in(&smtp.take("new@example.org"), "confirm-address");
    refused(reset(&token), 403);
    ok(stranger.json("POST", "/confirm-address", json!({ "token": token })));
    refused(stranger.json("POST", "/confirm-address", json!({ "token": token })), 403);
    assert!(smtp.take("old@example.org").text.contains("new@example.org"));
    refused(reset(&outdated), 403);

    // A request ends no session, no invitation and no earlier link.
    let invitation = ok(admin.admin("POST", "/users/alice/invite", Value::Null));
    let (_, invitation) = invitation["path"].as_str().and_then(|path| path.split_once('#')).expect("a token");
    assert_eq!(["nobody", "NEW@example.org", "alice"].map(|user| ask(user).status), [204; 3]);
    let [first, second] = [(); 2].map(|()| token_in(&smtp.take("new@example.org"), "invitation"));
    assert_eq!(ok(alice.get("/account", &[]))["address"], "new@example.org");
    // A valid link gets as far as the check of the password.
    refused(stranger.json("POST", "/invitation", json!({ "token": invitation, "password": "x" })), 400);

    assert_eq!(ok(reset(&first))["user"], "alice");
    refused(reset(&first), 403);
    refused(reset(&second), 403);
    refused(alice.get("/account", &[]), 401);
    ok(stranger.json("POST", "/session", json!({ "user": "alice", "password": "another long password" })));

    let statuses = std::thread::scope(|scope| {
        let requests = [(); 24].map(|()| scope.spawn(|| ask("nobody").status));
        requests.map(|request| request.join().expect("a status"))
    });
    assert!(statuses.contains(&204) && statuses.contains(&429), "{statuses:?}");
}

#[test]
fn the_last_sign_in_outlasts_a_sign_out_and_a_restart() {
    let mut world = World::new();
    let admin = Web::administrator(&world);
    let listed = |admin: &Web| {
        let page = ok(admin.admin("GET", "/users?search=alice&limit=1&usage=true", Value::Null));
        (page[0]["last_sign_in_ms"].as_u64(), page[0]["used"].as_u64())
    };
    assert_eq!(listed(&admin), (None, Some(0)));
    let alice = Web::alice(&world);
    alice.put("docs", "note.txt", b"12345");
    let signed_in = listed(&admin).0.expect("a time");
    ok(alice.send("DELETE", "/session", b""));
    refused(
        Web::stranger(world.web()).json("POST", "/session", json!({ "user": "alice", "password": "wrong" })),
        401,
    );

    world.server.take().expect("it runs").kill();
    world.start();
    let admin = Web { address: world.web().to_owned(), ..admin };
    assert_eq!(listed(&admin), (Some(signed_in), Some(5)));

    world.device("laptop");
    world.operate(&["user", "sign-out", "alice"]);
    assert!(listed(&admin).0 > Some(signed_in), "a pairing is a sign-in");
    let table = String::from_utf8(world.try_operate(&["user", "list"]).stdout).expect("text");
    let row = table.lines().find(|row| row.contains("alice")).expect("a row");
    assert!(table.contains("LAST_SIGN_IN") && row.trim_end().ends_with('Z'), "{table}");
}
