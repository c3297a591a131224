//! A guest finds what is shared, and nothing from the moment that access ends.

use super::{Engine, names, page, results, until_complete, until_found};
use crate::client::{Web, ok, refused, url};
use serde_json::json;

pub fn run(engine: &Engine) {
    let world = engine.world("permissions");
    let (alice, guest) = (Web::alice(&world), Web::administrator(&world));
    ok(guest.admin("POST", "/user-groups", json!({ "name": "design" })));
    ok(guest.admin("POST", "/user-groups/design/add-member", json!({ "user": "admin" })));
    ok(guest.admin("POST", "/buckets", json!({ "name": "studio", "owner": "group:design" })));
    guest.put("studio", "team.txt", b"merger");
    for (path, word) in [
        ("private/hidden.txt", "albatross"),
        ("private/single.txt", "bittern"),
        ("revoked/inner.txt", "cormorant"),
        ("plans/moved.txt", "dunlin"),
        ("plans/denied.txt", "egret"),
        ("plans/replaced.txt", "fulmar"),
        ("plans/kept.txt", "gannet"),
    ] {
        alice.put("docs", path, format!("merger {word}").as_bytes());
    }
    for (path, role) in [("plans", "viewer"), ("revoked", "editor"), ("private/single.txt", "viewer")] {
        ok(alice.json(
            "PUT",
            "/shares",
            json!({ "space": "docs", "path": path, "user": "admin", "role": role }),
        ));
    }
    let shared = ["denied.txt", "inner.txt", "kept.txt", "moved.txt", "replaced.txt", "single.txt"];
    until_found(&alice, "merger", &[&shared[..], &["hidden.txt"][..]].concat());
    until_found(&guest, "merger", &[&shared[..], &["team.txt"][..]].concat());
    until_complete(&guest);

    for result in results(&guest, &[("q", "merger")]) {
        let [space, path] = ["space", "path"].map(|field| result[field].as_str().expect("a text"));
        assert_eq!(result["entry"]["name"], path, "the path is relative to the share");
        assert_eq!(result["can_edit"], ["inner.txt", "team.txt"].contains(&path), "{result}");
        assert!(guest.get("/content", &[("space", space), ("path", path)]).text().starts_with("merger"));
        assert!(!result.to_string().contains("private"), "{result}");
    }
    refused(guest.get("/search/files", &[("q", "merger"), ("space", "docs")]), 404);
    let printed = world.device_of("admin", "laptop").run(&["search", "gannet"]);
    assert_eq!(printed, "docs/plans/kept.txt\tmerger gannet\n");

    // One request for each query, without waiting for the index.
    let is_unseen = |queries: &[&str]| {
        for &query in queries {
            let answer = page(&guest, &[("q", query), ("limit", "1")]);
            assert_eq!(json!([answer["results"], answer["next"]]), json!([[], null]), "{query}");
        }
    };
    is_unseen(&["albatross", "hidden", "private", "albatros", "batross", "hiden", "merger albatross hidden"]);
    // The folder above a shared file is not shared.
    is_unseen(&["private bittern"]);
    let earlier = page(&guest, &[("q", "merger"), ("limit", "1")]);
    let unshare = |path: &str| {
        ok(alice.send(
            "DELETE",
            &url("/shares", &[("space", "docs"), ("path", path), ("user", "admin")]),
            b"",
        ));
    };
    unshare("revoked");
    is_unseen(&["cormorant", "inner", "revoked"]);
    unshare("private/single.txt");
    is_unseen(&["bittern", "single"]);
    ok(alice.json(
        "POST",
        "/files/move",
        json!({ "space": "docs", "from": "plans/moved.txt", "to": "private/moved.txt" }),
    ));
    is_unseen(&["dunlin", "moved"]);
    let resource = "arn:aws:s3:::docs/plans/denied.txt";
    let deny = json!({ "Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": resource });
    let policy = json!({ "Version": "2012-10-17", "Statement": [deny] }).to_string();
    assert!(world.client().request("PUT", "/docs", &[("policy", "")], policy.as_bytes()).status < 300);
    is_unseen(&["egret", "denied", "egrets", "denied egret nowhere"]);
    alice.put("docs", "plans/replaced.txt", b"heron");
    is_unseen(&["fulmar", "merger fulmar nowhere"]);
    ok(guest.admin("POST", "/user-groups/design/remove-member", json!({ "user": "admin" })));
    is_unseen(&["team"]);

    // After an unquoted word, a page for near matches always follows.
    let last = page(&guest, &[("q", "\"merger\""), ("limit", "1")]);
    assert_eq!(names(last["results"].as_array().expect("an array")), ["kept.txt"]);
    assert!(last["next"].is_null(), "a further page would reveal the other files: {last}");
    let exact = page(&guest, &[("q", "merger"), ("limit", "1")]);
    let near = page(&guest, &[("q", "merger"), ("after", exact["next"].as_str().expect("a text"))]);
    assert_eq!(json!([near["results"], near["next"]]), json!([[], null]));
    let after = earlier["next"].as_str().expect("a text");
    let continued = page(&guest, &[("q", "merger"), ("limit", "1"), ("after", after)]);
    assert!(
        names(continued["results"].as_array().expect("an array")).iter().all(|name| name == "kept.txt"),
        "{continued}"
    );
    until_found(&guest, "heron", &["replaced.txt"]);
    until_found(&alice, "dunlin", &["moved.txt"]);
}
