//! The admin API as the console reaches it: who may call it, and its routes for buckets, people and the audit log.

use crate::client::{Web, each, ok, refused};
use holdfast_e2e::{devices::World, workspace_root};
use serde_json::{Value, json};

#[test]
fn every_admin_route_refuses_strangers_and_users_and_changes_nothing_for_a_read_only_administrator() {
    let world = World::new();
    let (admin, alice, auditor) =
        (Web::administrator(&world), Web::alice(&world), Web::new_user(&world, "auditor"));
    ok(admin.admin("PATCH", "/users/auditor", json!({ "role": "read_only" })));
    ok(admin.admin("POST", "/user-groups", json!({ "name": "design" })));
    let key = ok(admin.admin("POST", "/keys", json!({ "user": "alice" })));
    ok(admin.admin("POST", "/webhooks", json!({ "name": "hidden-hook", "url": "http://127.0.0.1:1/" })));
    let events = "<NotificationConfiguration><QueueConfiguration><Queue>arn:aws:sqs:us-east-1:000000000000:hidden-hook</Queue>\
                  <Event>s3:ObjectCreated:*</Event></QueueConfiguration></NotificationConfiguration>";
    ok(admin.admin("PUT", "/buckets/docs/settings/notification", json!({ "document": events })));
    for setting in ["notification", "root_access"] {
        assert_eq!(
            auditor.admin("GET", &format!("/buckets/docs/settings/{setting}"), Value::Null).status,
            403
        );
    }
    let (stranger, script) = (Web::stranger(world.web()), admin.program("admin"));
    let mut other_site = admin.clone();
    other_site.headers.retain(|(name, _)| name == "cookie");

    let document = ok(admin.admin("GET", "/openapi.json", Value::Null));
    let mut called = 0;
    for (route, methods) in document["paths"].as_object().unwrap() {
        let samples = [
            ("{user}", "alice"),
            ("{bucket}", "docs"),
            ("{setting}", "versioning"),
            ("groups/{group}/", "groups/design/"),
        ];
        let path = samples
            .iter()
            .fold(route["/v1".len()..].to_owned(), |path, (name, value)| path.replace(name, value));
        let parts: Vec<&str> =
            path.split('/').map(|part| if part.starts_with('{') { "1" } else { part }).collect();
        for method in methods.as_object().unwrap().keys().map(|method| method.to_uppercase()) {
            let call = |web: &Web| web.admin(&method, &parts.join("/"), json!({}));
            let statuses = [&stranger, &script, &alice].map(|web| call(web).status);
            assert_eq!(statuses, [401, 401, 403], "{method} {route}");
            let answer = call(&auditor);
            if ["/v1/buckets/{bucket}/changes", "/v1/restores", "/v1/trace", "/v1/webhooks"]
                .contains(&&**route)
            {
                assert_eq!(answer.status, 403, "{method} {route}");
            } else if method == "GET" || route == "/v1/policy-check" {
                assert!(![401, 403, 500].contains(&answer.status), "{method} {route}: {}", answer.text());
                assert!(!answer.text().contains(key["secret_key"].as_str().unwrap()), "{route}");
                assert!(!answer.text().contains(":hidden-hook"), "{route}");
            } else {
                assert_eq!([answer.status, call(&other_site).status], [403, 403], "{method} {route}");
            }
            called += 1;
        }
    }
    assert!(called > 70, "{called}");

    ok(admin.admin("PATCH", "/users/auditor", json!({ "no_role": true })));
    refused(auditor.admin("GET", "/health", Value::Null), 403);
    let documented = std::fs::read(workspace_root().join("docs/reference/admin-api.json")).unwrap();
    assert!(
        serde_json::from_slice::<Value>(&documented).unwrap() == document,
        "the API changed: run `make reference`"
    );
}

#[test]
fn users_are_paged_and_searched() {
    let world = World::new();
    let admin = Web::administrator(&world);
    for name in ["bob", "carol", "dave"] {
        ok(admin.admin("POST", "/users", json!({ "name": name, "email": format!("{name}@example.org") })));
    }
    let names = |query: &str| each(&ok(admin.admin("GET", &format!("/users?{query}"), Value::Null)), "name");
    assert_eq!(names("limit=2"), ["admin", "alice"]);
    assert_eq!(names("limit=2&after=alice"), ["bob", "carol"]);
    assert_eq!(names("limit=2&search=EXAMPLE&after=bob"), ["carol", "dave"]);
}

#[test]
fn a_leavers_space_is_handed_over_and_every_look_at_its_files_is_audited() {
    let world = World::new();
    let (admin, alice, bob) = (Web::administrator(&world), Web::alice(&world), Web::new_user(&world, "bob"));
    alice.put("docs", "=plans/a.txt", b"text");
    refused(admin.get("/files", &[("space", "docs"), ("path", "")]), 404);
    let listed = ok(admin.admin(
        "POST",
        "/buckets/docs/list-objects",
        json!({ "prefix": "=plans/", "versions": true }),
    ));
    assert_eq!(each(&listed["objects"], "key"), ["=plans/a.txt"]);
    let endpoint = ok(alice.get("/account", &[]))["s3_url"].as_str().unwrap().to_owned();
    let order = json!({ "endpoint": endpoint, "key": "=plans/a.txt", "seconds": 60 });
    let link = ok(admin.admin("POST", "/buckets/docs/presign", order));
    let s3 = Web { address: endpoint["http://".len()..].to_owned(), headers: Vec::new() };
    assert_eq!(s3.raw("GET", &link["url"].as_str().unwrap()[endpoint.len()..], b"").text(), "text");
    refused(admin.admin("POST", "/buckets/docs/list-objects", json!(["=plans/", false, null])), 400);
    let log = ok(admin.admin("GET", "/audit?actor=admin&action=bucket", Value::Null));
    assert_eq!(each(&log["entries"], "action"), ["bucket.presign", "bucket.list-objects"]);

    ok(alice.json(
        "PUT",
        "/shares",
        json!({ "space": "docs", "path": "=plans", "user": "bob", "role": "viewer" }),
    ));
    ok(admin.admin("DELETE", "/users/alice", Value::Null));
    assert!(refused(admin.admin("DELETE", "/buckets/docs", Value::Null), 409).contains("still holds"));
    // The empty name is the root account's in the metadata.
    for (from, to) in [("alice", "group:unknown"), ("", "bob"), ("holdfast", "bob"), ("Alice", "bob")] {
        assert!(!world.try_operate(&["user", "hand-over", from, "--to", to]).status.success(), "{from:?}");
    }
    let handed = world.try_operate(&["user", "hand-over", "alice", "--to", "bob", "--json"]);
    assert_eq!(String::from_utf8_lossy(&handed.stdout).trim(), r#"["docs"]"#, "{handed:?}");
    assert_eq!(bob.get("/content", &[("space", "docs"), ("path", "=plans/a.txt")]).text(), "text");
    bob.put("docs", "=plans/a.txt", b"changed");
    assert_eq!(ok(admin.admin("GET", "/shares", Value::Null)), json!([]), "an owner needs no share");
}

#[test]
fn public_links_are_listed_and_revoked() {
    let world = World::new();
    let (admin, alice) = (Web::administrator(&world), Web::alice(&world));
    alice.put("docs", "plans/a.txt", b"text");
    for kind in ["download", "upload"] {
        ok(alice.json("POST", "/links", json!({ "space": "docs", "path": "plans", "kind": kind })));
    }
    let links = ok(admin.admin("GET", "/links?search=alice", Value::Null));
    assert_eq!(each(&links, "bucket"), ["docs", "docs"]);
    let rest = ok(admin.admin("GET", &format!("/links?after={}", each(&links, "position")[0]), Value::Null));
    assert_eq!(rest, json!([links[1]]));
    for id in each(&links, "id") {
        ok(admin.admin("DELETE", &format!("/links/docs/{id}"), Value::Null));
    }
    assert_eq!(ok(alice.get("/links", &[("space", "docs")])), json!([]));
}
