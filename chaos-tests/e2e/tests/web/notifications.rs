//! Notifications in the app, and their mail through a real SMTP server.

use crate::client::{Web, each, ok, refused};
use holdfast_e2e::{devices::World, eventually, possible, smtp::Smtp};
use serde_json::{Value, json};

fn share(owner: &Web, path: &str, user: &str, role: &str) {
    ok(owner.json("PUT", "/shares", json!({ "space": "docs", "path": path, "user": user, "role": role })));
}

fn list(web: &Web) -> Value {
    ok(web.get("/notifications", &[]))["notifications"].clone()
}

#[test]
fn shares_mentions_and_quotas_are_listed() {
    let world = World::new();
    let (alice, bob) = (Web::alice(&world), Web::new_user(&world, "bob"));
    world.operate(&["user", "quota", "alice", "1000"]);
    alice.put("docs", "a.txt", b"a");
    world.client().put("/docs/plans/large", &[0; 950]);
    share(&alice, "a.txt", "bob", "viewer");
    share(&alice, "a.txt", "bob", "editor");
    ok(alice.json("POST", "/comments", json!({ "space": "docs", "path": "a.txt", "text": "@bob look" })));
    let listed = list(&bob);
    assert_eq!(each(&listed, "kind"), ["mentioned", "shared"]);
    assert_eq!(each(&listed, "by"), ["alice", "alice"]);
    assert_eq!(listed[0]["excerpt"], "@bob look");
    let file = ok(alice.get("/files/entry", &[("space", "docs"), ("path", "a.txt")]));
    assert_eq!(listed[1]["target"], json!({ "id": file["id"], "name": "a.txt", "is_folder": false }));
    ok(alice.send("DELETE", "/shares?space=docs&path=a.txt&user=bob", b""));
    assert_eq!(list(&bob)[0]["excerpt"], Value::Null);

    assert_eq!(ok(bob.json("POST", "/notifications/read", json!({ "ids": [listed[1]["id"]] })))["unread"], 1);
    assert_eq!(ok(bob.get("/notifications/unread", &[]))["unread"], 1);
    assert_eq!(ok(bob.json("POST", "/notifications/read", json!({})))["unread"], 0);

    let admin = Web::administrator(&world);
    ok(admin.admin("POST", "/user-groups", json!({ "name": "staff" })));
    for user in ["alice", "bob"] {
        ok(admin.admin("POST", "/user-groups/staff/add-member", json!({ "user": user })));
    }
    share(&alice, "plans", "group:staff", "viewer");
    assert_eq!(list(&bob)[0]["target"]["name"], "plans");

    assert!(
        refused(bob.json("PUT", "/account/preferences", json!({ "language": "xx" })), 400).contains("en, de")
    );
    let set =
        ok(bob.json("PUT", "/account/preferences", json!({ "shares": { "app": false, "mail": true } })));
    assert_eq!((&set["language"], &set["mail_available"]), (&json!("auto"), &json!(false)));
    share(&alice, "", "bob", "viewer");
    assert_eq!(each(&list(&bob), "kind").len(), 3);

    eventually("the quota warning", || list(&alice) != json!([]));
    assert_eq!(each(&list(&alice), "kind"), ["quota"], "she is not told of her own share");
    assert_eq!(list(&alice)[0]["quota_bytes"], 1000);
}

#[test]
fn mail_is_bundled_and_outlasts_an_outage_and_a_restart() {
    let Some(mut smtp) = possible("aiosmtpd", Smtp::start()) else { return };
    let mut world = World::new();
    let (alice, bob, admin) = (Web::alice(&world), Web::new_user(&world, "bob"), Web::administrator(&world));
    world.operate(&["user", "edit", "bob", "--email", "bob@example.org"]);
    world.operate(&["user", "create", "carol", "--email", "unknown@example.org"]);
    ok(admin.admin("PUT", "/mail", smtp.settings("https://files.example.org/app")));
    ok(bob.json("PUT", "/account/preferences", json!({ "language": "de" })));
    let hostile = "<img src=x> www.example.net";
    for name in [hostile, "second", "seen", "unwanted"] {
        alice.put("docs", name, b"text");
    }
    let queue = |admin: &Web| ok(admin.admin("GET", "/mail", Value::Null))["queue"].clone();

    smtp.stop();
    share(&alice, "second", "carol", "viewer");
    for name in [hostile, "second", "seen"] {
        share(&alice, name, "bob", "viewer");
    }
    ok(bob.json("POST", "/notifications/read", json!({ "ids": [list(&bob)[0]["id"]] })));
    eventually("a failed attempt", || queue(&admin)["last_error"].is_string());
    drop(world.server.take());
    smtp.resume();
    world.start();
    let [alice, bob, admin] = [alice, bob, admin].map(|web| Web { address: world.web().to_owned(), ..web });

    let mail = smtp.take("bob@example.org");
    assert_eq!(mail.subject, "2 neue Benachrichtigungen in Holdfast");
    assert!(mail.text.contains("„second“") && !mail.text.contains("„seen“"), "{}", mail.text);
    assert!(mail.text.trim_end().ends_with("https://files.example.org/app/account?tab=notifications"));
    assert!(mail.html.contains("&lt;img") && !mail.html.contains("<img") && !mail.html.contains("www."));
    for header in ["message-id", "date", "auto-submitted"] {
        assert!(mail.headers.iter().any(|name| name == header), "{header}");
    }
    eventually("the queue drains, and the refusal is counted", || {
        let queue = queue(&admin);
        queue["waiting"] == 0 && queue["failed"] == 1
    });
    assert!(queue(&admin)["last_error"].as_str().is_some_and(|error| error.contains("no such mailbox")));

    ok(bob.json("PUT", "/account/preferences", json!({ "shares": { "app": true, "mail": false } })));
    share(&alice, "unwanted", "bob", "viewer");
    assert_eq!(list(&bob)[0]["target"]["name"], "unwanted");
    assert_eq!(queue(&admin)["waiting"], 0);
    assert_eq!(smtp.waiting(), 0);
}
