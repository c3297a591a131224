//! Folders that are shared with a group, and team spaces.

use crate::client::{Web, each, ok, refused, url};
use holdfast_e2e::{Client, devices::World};
use serde_json::{Value, json};

fn set_member(admin: &Web, change: &str, user: &str) {
    ok(admin.admin("POST", &format!("/user-groups/design/{change}-member"), json!({ "user": user })));
}

#[test]
fn leaving_a_group_ends_access_to_its_folders() {
    let world = World::new();
    let (admin, alice, bob) = (Web::administrator(&world), Web::alice(&world), Web::new_user(&world, "bob"));
    alice.put("docs", "team/plan.txt", b"plan");
    alice.put("docs", "private.txt", b"private");
    ok(admin.admin("POST", "/user-groups", json!({ "name": "design" })));
    ok(alice.json(
        "PUT",
        "/shares",
        json!({ "space": "docs", "path": "team", "user": "group:design", "role": "editor" }),
    ));
    // The first one is his personal space.
    let spaces = || each(&ok(bob.get("/spaces", &[])), "id").split_off(1);
    assert!(spaces().is_empty());

    set_member(&admin, "add", "bob");
    let [folder] = &spaces()[..] else { panic!("one shared folder") };
    let device = world.device_of("bob", "laptop");
    assert_eq!(bob.names(folder, ""), ["plan.txt"]);
    bob.put(folder, "reply.txt", b"reply");
    assert!(device.run(&["spaces"]).contains("docs"));
    refused(bob.get("/content", &[("space", "docs"), ("path", "private.txt")]), 404);

    set_member(&admin, "remove", "bob");
    refused(bob.get("/files", &[("space", folder), ("path", "")]), 404);
    assert!(spaces().is_empty() && !device.run(&["spaces"]).contains("docs"));
    assert_eq!(alice.names("docs", "team"), ["plan.txt", "reply.txt"]);
}

#[test]
fn a_team_space_belongs_to_its_group_and_has_its_quota() {
    let world = World::new();
    let (admin, bob) = (Web::administrator(&world), Web::new_user(&world, "bob"));
    ok(admin.admin("POST", "/user-groups", json!({ "name": "design" })));
    ok(admin.admin("POST", "/buckets", json!({ "name": "drafts", "owner": "group:design" })));
    ok(admin.admin("PATCH", "/user-groups/design", json!({ "quota": 1000 })));
    let key = ok(bob.send("POST", "/account/keys", b""));
    let address = &world.server.as_ref().unwrap().s3;
    let s3 =
        Client::with_keys(address, key["access_key"].as_str().unwrap(), key["secret_key"].as_str().unwrap());
    let read_by_s3 = || s3.request("GET", "/drafts/a.txt", &[], b"").status;

    set_member(&admin, "add", "bob");
    bob.put("drafts", "a.txt", &[1; 600]);
    refused(bob.send("PUT", &url("/content", &[("space", "drafts"), ("path", "b.txt")]), &[2; 600]), 507);
    assert_eq!(ok(admin.admin("GET", "/user-groups/design", Value::Null))["used"], 600);
    assert_eq!(read_by_s3(), 200);
    assert!(refused(admin.admin("DELETE", "/user-groups/design", Value::Null), 409).contains("drafts"));
    let device = world.device_of("bob", "laptop");
    let refusal = device.refused(&["spaces", "delete", "drafts", "--with-files"]);
    assert!(refusal.contains("only an administrator can delete a team space"), "{refusal}");
    assert_eq!(read_by_s3(), 200);

    set_member(&admin, "remove", "bob");
    refused(bob.get("/content", &[("space", "drafts"), ("path", "a.txt")]), 404);
    assert_eq!(read_by_s3(), 403);
}
