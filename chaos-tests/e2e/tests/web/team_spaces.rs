//! A team space's kind and display name, who may purge its trash, and the expiry of deleted folders.

use crate::client::{Web, each, ok, refused};
use holdfast_e2e::{Client, devices::World, eventually};
use serde_json::{Value, json};

const EXPIRE_DELETED: &[u8] =
    b"<LifecycleConfiguration><Rule><ID>trash</ID><Filter></Filter><Status>Enabled</Status>\
    <Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>\
    <NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>\
    </Rule></LifecycleConfiguration>";

const VERSIONING: &[u8] = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

/// Creates the team space `drafts` with the members `admin` and bob, and returns their browsers.
fn team(world: &World) -> (Web, Web) {
    let (admin, bob) = (Web::administrator(world), Web::new_user(world, "bob"));
    ok(admin.admin("POST", "/user-groups", json!({ "name": "design" })));
    ok(admin.admin("POST", "/buckets", json!({ "name": "drafts", "owner": "group:design" })));
    for user in ["admin", "bob"] {
        ok(admin.admin("POST", "/user-groups/design/add-member", json!({ "user": user })));
    }
    assert_eq!(world.client().request("PUT", "/drafts", &[("versioning", "")], VERSIONING).status, 200);
    (admin, bob)
}

fn delete(web: &Web, space: &str, path: &str) {
    ok(web.json("POST", "/files/delete", json!({ "space": space, "paths": [path] })));
}

fn trash(web: &Web, space: &str) -> Value {
    ok(web.get("/trash/items", &[("space", space)]))
}

#[test]
fn a_team_space_is_marked_and_only_its_members_rename_it() {
    let world = World::new();
    let ((admin, bob), alice) = (team(&world), Web::sign_in(world.web(), "alice"));
    let shown = |web: &Web| {
        let spaces = ok(web.get("/spaces", &[]));
        let space = spaces.as_array().unwrap().iter().find(|space| space["id"] == "drafts").unwrap();
        json!([space["space_kind"], space["display_name"], space["visible_to_others"]])
    };
    let rename = |web: &Web, name: Value| {
        web.json("PATCH", "/spaces", json!({ "space": "drafts", "display_name": name }))
    };
    assert_eq!(each(&ok(bob.get("/spaces", &[])), "space_kind"), ["personal", "team"]);
    assert_eq!(shown(&bob), json!(["team", "drafts", true]));

    ok(rename(&bob, json!("Design Team")));
    assert_eq!(shown(&admin), json!(["team", "Design Team", true]));
    assert_eq!(ok(admin.admin("GET", "/buckets/drafts", Value::Null))["display_name"], "Design Team");
    let listed = world.device_of("bob", "laptop").run(&["spaces"]);
    assert!(listed.lines().any(|line| line.contains("team") && line.contains("Design Team")), "{listed}");

    refused(rename(&alice, json!("Mine")), 404);
    ok(bob.json(
        "PUT",
        "/shares",
        json!({ "space": "drafts", "path": "", "user": "alice", "role": "editor" }),
    ));
    refused(rename(&alice, json!("Mine")), 403);
    for name in ["two\nlines".to_owned(), "x".repeat(61)] {
        refused(rename(&bob, json!(name)), 400);
    }
    assert_eq!(shown(&alice), json!(["shared", "Design Team", true]));

    ok(admin.admin("PATCH", "/buckets/drafts", json!({ "display_name": "Studio" })));
    assert_eq!(shown(&bob), json!(["team", "Studio", true]));
    ok(rename(&bob, Value::Null));
    assert_eq!(shown(&bob), json!(["team", "drafts", true]));
}

#[test]
fn only_the_creator_of_a_team_link_sees_its_address_and_edits_it() {
    let world = World::new();
    let (admin, bob) = team(&world);
    let created =
        ok(admin.json("POST", "/links", json!({ "space": "drafts", "path": "", "kind": "download" })));
    let route = format!("/links/{}", created["id"].as_str().unwrap());
    let listed = |web: &Web| ok(web.get("/links", &[("space", "drafts")]));
    assert_eq!(listed(&admin)[0]["url_path"], created["url_path"]);
    let shown = listed(&bob);
    assert_eq!(json!([shown[0]["url_path"], shown[0]["hidden"]]), json!([null, "not_creator"]));
    refused(bob.json("PATCH", &route, json!({ "space": "drafts", "label": "Mine" })), 403);
    ok(bob.send("DELETE", &format!("{route}?space=drafts"), b""));
    assert_eq!(listed(&admin), json!([]));
}

#[test]
fn reserved_purging_holds_for_the_web_api_and_s3() {
    let world = World::new();
    let (admin, bob) = team(&world);
    let key = ok(bob.send("POST", "/account/keys", b""));
    let address = &world.server.as_ref().unwrap().s3;
    let s3 =
        Client::with_keys(address, key["access_key"].as_str().unwrap(), key["secret_key"].as_str().unwrap());
    for path in ["a", "b", "c", "d"] {
        bob.put("drafts", path, b"text");
        delete(&bob, "drafts", path);
    }
    let reserve = |web: &Web, is_reserved: bool| {
        web.admin("PUT", "/purge-policies/drafts", json!({ "administrators_only": is_reserved }))
    };
    let policy =
        || ok(admin.admin("GET", "/purge-policies/drafts", Value::Null))["administrators_only"].clone();
    let flags = |web: &Web| {
        let page = trash(web, "drafts");
        json!([page["team"], page["purge_reserved"], page["may_purge"]])
    };
    let purge_first = |web: &Web| {
        let item = &trash(web, "drafts")["items"][0];
        web.json(
            "POST",
            "/trash/purge",
            json!({ "space": "drafts", "id": item["id"], "location": item["location"] }),
        )
    };
    let delete_version = |client: &Client, key: &str| {
        let listing = client.request("GET", "/drafts", &[("prefix", key), ("versions", "")], b"");
        let oldest = listing.elements("VersionId").pop().unwrap();
        client.request("DELETE", &format!("/drafts/{key}"), &[("versionId", &oldest)], b"").status
    };
    assert_eq!((policy(), flags(&bob)), (json!(false), json!([true, false, true])));

    assert_eq!(reserve(&bob, true).status, 403);
    ok(reserve(&admin, true));
    assert_eq!((policy(), flags(&bob)), (json!(true), json!([true, true, false])));
    assert!(refused(purge_first(&bob), 403).contains("administrator"));
    refused(bob.json("POST", "/trash/empty", json!({ "space": "drafts" })), 403);
    assert_eq!(delete_version(&s3, "d"), 403);
    let stored = s3.request("GET", "/drafts", &[("versions", "")], b"");
    assert_eq!(stored.elements("Size"), ["4"; 4]);

    assert_eq!(flags(&admin), json!([true, true, true]));
    ok(purge_first(&admin));
    assert_eq!(each(&trash(&bob, "drafts")["items"], "path"), ["b", "c", "d"]);
    assert_eq!(delete_version(&world.client(), "d"), 204);

    ok(reserve(&admin, false));
    ok(purge_first(&bob));
    assert_eq!(delete_version(&s3, "c"), 204);
    assert_eq!(admin.admin("GET", "/purge-policies/missing", Value::Null).status, 404);
}

#[test]
fn shares_and_links_end_when_their_deleted_folder_expires() {
    let world = World::with(&["--lifecycle-day", "1"]);
    let (admin, alice) = (Web::administrator(&world), Web::alice(&world));
    alice.put("docs", "full/sub/plan.txt", b"plan");
    alice.put("docs", "kept/plan.txt", b"plan");
    ok(alice.json("POST", "/files/folder", json!({ "space": "docs", "path": "empty" })));
    for path in ["empty", "full", "kept"] {
        ok(alice.json(
            "PUT",
            "/shares",
            json!({ "space": "docs", "path": path, "user": "admin", "role": "viewer" }),
        ));
        ok(alice.json("POST", "/links", json!({ "space": "docs", "path": path, "kind": "download" })));
    }
    // Only administrators see what is suspended.
    let listed = || {
        ["/shares", "/links"].map(|route| {
            let mut paths = each(&ok(admin.admin("GET", route, Value::Null)), "path");
            paths.sort();
            paths
        })
    };
    delete(&alice, "docs", "empty");
    delete(&alice, "docs", "full");
    assert_eq!(listed(), [["[in trash] empty/", "[in trash] full/", "kept/"]; 2]);

    let rule = world.client().request("PUT", "/docs", &[("lifecycle", "")], EXPIRE_DELETED);
    assert_eq!(rule.status, 200, "{}", rule.text());
    eventually("the trash expires", || trash(&alice, "docs")["items"] == json!([]));
    eventually("the suspended shares and links end", || listed() == [["kept/"]; 2]);
}

#[test]
fn the_end_of_a_share_cancels_the_uploads_that_needed_it() {
    let world = World::new();
    let (alice, bob) = (Web::alice(&world), Web::new_user(&world, "bob"));
    let share = |path: &str, role: &str| {
        ok(alice.json(
            "PUT",
            "/shares",
            json!({ "space": "docs", "path": path, "user": "bob", "role": role }),
        ))
    };
    for folder in ["ended", "kept", "viewed"] {
        ok(alice.json("POST", "/files/folder", json!({ "space": "docs", "path": folder })));
        share(folder, "editor");
        ok(bob.json(
            "POST",
            "/uploads",
            json!({ "space": format!("docs/{folder}"), "path": "big", "bytes": 5 }),
        ));
    }
    ok(alice.send("DELETE", "/shares?space=docs&path=ended&user=bob", b""));
    share("viewed", "viewer");
    assert_eq!(world.client().request("GET", "/docs", &[("uploads", "")], b"").elements("Key"), ["kept/big"]);
}
