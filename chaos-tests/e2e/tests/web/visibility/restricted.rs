//! Others see only the name of a restricted folder, wherever it moves. Shares and links can belong to a team.

use super::{delete, files, history, link, move_to, reader::Reader, share};
use crate::{
    client::{Web, each, ok, refused, url},
    protection::{reasons, to},
    teams::{set_member, team},
};
use holdfast_e2e::{backup, client::Response, devices::World, eventually};
use serde_json::json;

pub fn try_restrict(manager: &Web, space: &str, path: &str, members: &[(&str, &str)]) -> Response {
    let members = Vec::from_iter(members.iter().map(|(user, role)| json!({ "user": user, "role": role })));
    manager.json("PUT", "/restrictions", json!({ "space": space, "path": path, "members": members }))
}

/// The space `plans` with the folder `office/HR`, which is restricted to the group `hr`. Hana is in it, and a viewer of the space.
/// Bob is an editor of the space.
struct Company {
    world: World,
    admin: Web,
    alice: Web,
    hana: Reader,
    bob: Reader,
}

impl Company {
    fn new() -> Self {
        let world = World::new();
        let ((admin, alice), [hana, bob]) =
            (team(&world), ["hana", "bob"].map(|name| Reader::new(&world, name)));
        ok(admin.admin("POST", "/user-groups", json!({ "name": "hr" })));
        ok(admin.admin("POST", "/user-groups/hr/add-member", json!({ "user": "hana" })));
        ok(set_member(&alice, "hana", "viewer"));
        ok(set_member(&alice, "bob", "editor"));
        for path in [
            "office/HR/secret-pay",
            "office/HR/secret-cases/secret-bob",
            "office/HR/secret-draft",
            "office/menu",
        ] {
            alice.put("plans", path, if path.contains("HR") { b"secret!" } else { b"pasta.." });
        }
        delete(&alice, "plans", "office/HR/secret-draft");
        ok(try_restrict(&alice, "plans", "office/HR", &[("group:hr", "editor")]));
        Self { world, admin, alice, hana, bob }
    }

    /// Everything in the folder has "secret" in its name and its text.
    #[track_caller]
    fn assert_closed(&self) {
        let (bob, present) = (&self.bob, files(&self.alice, "plans", ""));
        for (way, seen) in bob.read("plans", None, &Vec::from_iter(present.keys())) {
            assert!(!format!("{seen:?}").contains("secret"), "{way}: {seen:?}");
        }
        let replies = [
            bob.web.get("/activity", &[("space", "plans")]),
            bob.web.get("/trash/items", &[("space", "plans")]),
            bob.web.get("/search", &[("space", "plans"), ("q", "e")]),
            bob.web.get("/search/files", &[("q", "cret")]),
            bob.web.get("/zip", &[("space", "plans"), ("path", "")]),
            bob.s3.request("GET", "/plans", &[("uploads", "")], b""),
        ];
        for reply in replies {
            assert!(reply.status == 200 && !reply.text().contains("secret"), "{}", reply.text());
        }
    }
}

#[test]
fn others_see_only_the_name_and_members_have_the_listed_role() {
    let company = Company::new();
    let Company { alice, hana, bob, .. } = &company;
    hana.web.put("plans", "office/HR/secret-new", b"secret!");
    hana.s3.put("/plans/office/HR/secret-s3", b"secret!");
    assert_eq!(hana.s3.request("POST", "/plans/office/HR/secret-part", &[("uploads", "")], b"").status, 200);
    assert_eq!(hana.s3.request("PUT", "/plans/office/other", &[], b"x").status, 403);
    company.assert_closed();

    let entry = |web: &Web, path: &str| ok(web.get("/files/entry", &[("space", "plans"), ("path", path)]));
    let closed = entry(&bob.web, "office/HR");
    assert_eq!(
        (&closed["restricted"], &closed["files"], &closed["modified_ms"]),
        (&json!("closed"), &json!(0), &json!(null))
    );
    assert_eq!([&bob.web, &hana.web].map(|web| entry(web, "office")["files"].clone()), [1, 5]);
    for (path, files) in [("office/HR/more", 1), ("office/more", 2)] {
        alice.put("plans", path, b"text");
        for _ in ["computed", "remembered"] {
            assert_eq!(entry(&bob.web, "office")["files"], files);
        }
        ok(alice.json("POST", "/files/delete", json!({ "space": "plans", "paths": [path] })));
    }
    for key in ["secret-pay", "secret-draft", "missing"] {
        assert_eq!(bob.s3.request("HEAD", &format!("/plans/office/HR/{key}"), &[], b"").status, 403);
    }
    assert_eq!(bob.s3.request("PUT", "/plans/office/HR/mine", &[], b"x").status, 403);
    assert_eq!(move_to(&bob.web, ("plans", "office"), ("plans", "moved")), 403);
    let deletion = bob.web.json("POST", "/files/delete", json!({ "space": "plans", "paths": ["office"] }));
    assert!(refused(deletion, 403).contains("contains a restricted folder"));
    assert_eq!(bob.web.names("plans", "office"), ["HR", "menu"]);
    refused(hana.web.json("POST", "/files/delete", json!({ "space": "plans", "paths": ["office/HR"] })), 403);
    refused(try_restrict(&bob.web, "plans", "office/HR", &[("bob", "editor")]), 403);

    ok(try_restrict(alice, "plans", "office/HR", &[("bob", "viewer")]));
    assert_eq!(history(&bob.web, "plans", "office/HR/secret-draft"), ["secret!"]);
    assert_eq!(bob.s3.request("DELETE", "/plans/office/HR/secret-pay", &[], b"").status, 403);
    assert!(
        refused(try_restrict(alice, "plans", "office/HR", &[("nobody", "viewer")]), 404).contains("nobody")
    );
}

#[test]
fn a_restriction_stays_through_moves_the_trash_rewinds_and_restores() {
    let company = Company::new();
    let Company { world, alice, bob, .. } = &company;
    let (server, start) = (world.server.as_ref().unwrap(), world.moment());
    backup::enable(server, &world.dir.path().join("target"), &[]);
    let backed_up = backup::now(server);
    assert_eq!(move_to(alice, ("plans", "office/HR"), ("plans", "office/People")), 200);
    assert_eq!(move_to(alice, ("plans", "office"), ("plans", "open/office")), 200);
    company.assert_closed();
    assert_eq!(
        reasons(&bob.web, "/rewind/preview", &to("plans", start)).last().map(String::as_str),
        Some("restricted")
    );
    assert!(!bob.web.json("POST", "/rewind", to("plans", start)).text().contains("secret"));

    delete(alice, "plans", "open/office/People");
    company.assert_closed();
    ok(alice.json("POST", "/files/folder", json!({ "space": "plans", "path": "open/office/People" })));
    alice.put("plans", "open/office/People/secret-again", b"secret!");
    company.assert_closed();
    delete(alice, "plans", "open/office");
    ok(bob.web.json("POST", "/files/folder", json!({ "space": "plans", "path": "open/office" })));
    company.assert_closed();
    ok(alice.json("POST", "/trash/empty", json!({ "space": "plans" })));
    assert_eq!(ok(alice.get("/restrictions", &[("space", "plans")])), json!([]));

    assert!(reasons(alice, "/rewind", &to("plans", start)).is_empty());
    assert_eq!(history(&company.hana.web, "plans", "office/HR/secret-pay")[0], "secret!");
    company.assert_closed();
    backup::order(server, &["restore", "plans/office", "--at", &backed_up]);
    assert_eq!(files(alice, "plans", "").keys().filter(|path| path.ends_with("secret-pay")).count(), 2);
    company.assert_closed();
    let copy = json!({ "space": "plans", "from": "office", "to": "copy" });
    assert!(refused(alice.json("POST", "/files/copy", copy), 400).contains("restricted folder"));
}

#[test]
fn a_listener_hears_no_names_of_a_restricted_folder_that_enters_a_renamed_one() {
    let Company { world, alice, .. } = &Company::new();
    let server = world.server.as_ref().expect("it runs");
    let key: serde_json::Value =
        serde_json::from_str(&server.order(&["key", "create", "--user", "bob", "--json"])).expect("JSON");
    let key = ["access_key", "secret_key"].map(|name| key[name].as_str().expect("a key"));
    let Some(mc) = holdfast_e2e::minio::Mc::new(&server.s3, key.into()) else { return };
    let log = world.dir.path().join("mc.log");
    let output = std::fs::File::create(&log).expect("a file");
    let mut watch = mc.shell("exec mc watch s/plans").stdout(output).spawn().expect("mc starts");
    let heard_with = |path: &str| {
        eventually("the event arrives", || {
            alice.put("plans", path, b"text");
            std::fs::read_to_string(&log).expect("a log").contains(path)
        });
        std::fs::read_to_string(&log).expect("a log")
    };
    heard_with("before/first");
    for (from, to) in [("before", "after"), ("office/HR", "after/HR")] {
        ok(alice.json("POST", "/files/move", json!({ "space": "plans", "from": from, "to": to })));
    }
    let heard = heard_with("last");
    drop(watch.kill().and_then(|()| watch.wait()));
    assert!(heard.contains("after/first") && !heard.contains("secret"), "{heard}");
}

#[test]
fn a_folder_that_takes_the_name_of_a_restricted_one_is_restricted() {
    let company = Company::new();
    let Company { alice, hana, bob, .. } = &company;
    let create =
        |web: &Web, path: &str| web.json("POST", "/files/folder", json!({ "space": "plans", "path": path }));
    let write = || {
        hana.web.put("plans", "office/HR/secret-late", b"secret!");
        company.assert_closed();
    };
    delete(alice, "plans", "office");
    assert_eq!(
        [alice, &bob.web]
            .map(|web| ok(web.get("/trash/items", &[("space", "plans")]))["items"][0]["files"].clone()),
        [3, 0]
    );
    ok(create(&bob.web, "office"));
    refused(create(&bob.web, "office/HR"), 403);
    assert_eq!(bob.s3.request("PUT", "/plans/office/HR", &[], b"x").status, 403);
    ok(create(&hana.web, "office/HR"));
    write();

    delete(alice, "plans", "office/HR");
    ok(create(alice, "office/New folder"));
    assert_eq!(move_to(alice, ("plans", "office/New folder"), ("plans", "office/HR")), 200);
    write();
    delete(alice, "plans", "office/HR");
    ok(alice.json("POST", "/trash/empty", json!({ "space": "plans" })));
    write();
    // An upload that is running keeps its key.
    assert_eq!(hana.s3.request("POST", "/plans/office/HR/secret-part", &[("uploads", "")], b"").status, 200);
    assert_eq!(move_to(alice, ("plans", "office"), ("plans", "moved")), 200);
    write();

    let lock =
        b"<lockinfo xmlns='DAV:'><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>";
    assert!(bob.dav.with("depth", "infinity").raw("LOCK", "/dav/plans/office/", lock).status >= 400);
    write();
    ok(alice.send("DELETE", "/restrictions?space=plans&path=office/HR", b""));
    assert_eq!(bob.web.names("plans", "office/HR"), ["secret-late"]);

    // The trash gives such names too.
    alice.put("plans", "staff (deleted 2020)/secret-list", b"secret!");
    ok(try_restrict(alice, "plans", "staff (deleted 2020)", &[("group:hr", "editor")]));
    assert_eq!(move_to(alice, ("plans", "staff (deleted 2020)"), ("plans", "staff")), 200);
    refused(create(&bob.web, "staff (deleted 2020)"), 403);
}

#[test]
fn the_list_of_a_new_folder_does_not_open_a_deleted_one_of_its_name() {
    for is_created_by_s3 in [false, true] {
        let company = Company::new();
        let Company { alice, hana, bob, .. } = &company;
        alice.put("plans", "office/HR/notes", b"secret!");
        delete(alice, "plans", "office/HR");
        if is_created_by_s3 {
            hana.s3.put("/plans/office/HR/notes", b"new");
        } else {
            hana.web.put("plans", "office/HR/notes", b"new");
        }
        assert_ne!(bob.web.get("/content", &[("space", "plans"), ("path", "office/HR/notes")]).status, 200);
        ok(alice.send("DELETE", "/restrictions?space=plans&path=office/HR", b""));
        assert_eq!(history(&bob.web, "plans", "office/HR/notes"), ["new"]);
        for web in [&bob.web, &hana.web, alice] {
            web.json(
                "POST",
                "/files/undelete",
                json!({ "space": "plans", "paths": ["office/HR/secret-pay"] }),
            );
        }
        company.assert_closed();
    }
}

#[test]
fn under_object_lock_a_deleted_file_returns_only_to_a_folder_with_its_list() {
    let Company { admin, alice, .. } = &Company::new();
    ok(admin.admin(
        "POST",
        "/buckets",
        json!({ "name": "locked", "owner": "group:design", "object_lock": true }),
    ));
    alice.put("locked", "HR/pay", b"secret!");
    let restrict = |role| ok(try_restrict(alice, "locked", "HR", &[("group:design", role)]));
    restrict("editor");
    delete(alice, "locked", "HR");
    alice.put("locked", "HR/new", b"new");
    restrict("viewer");
    let restore = || alice.json("POST", "/files/undelete", json!({ "space": "locked", "paths": ["HR/pay"] }));
    assert!(refused(restore(), 409).contains("the list that it had"));
    restrict("editor");
    ok(restore());
    assert_eq!(alice.names("locked", "HR"), ["new", "pay"]);
}

#[test]
fn a_file_leaves_a_restricted_folder_without_its_past() {
    let company = Company::new();
    let Company { alice, bob, .. } = &company;
    ok(alice.json(
        "POST",
        "/comments",
        json!({ "space": "plans", "path": "office/HR/secret-pay", "text": "secret" }),
    ));
    alice.put("plans", "office/HR/secret-pay", b"public.");
    let planned = json!({ "space": "plans", "paths": ["office/HR/secret-pay"], "to": "open" });
    link(alice, "plans", "open");
    let preview = ok(alice.json("POST", "/files/access/preview", planned));
    assert_eq!(
        (&preview["gains"]["count"], &preview["gains"]["link"], &preview["loses"]["count"]),
        (&json!(1), &json!(true), &json!(0))
    );
    assert_eq!(move_to(alice, ("plans", "office/HR/secret-pay"), ("plans", "open/pay")), 200);
    company.assert_closed();
    assert_eq!(history(&bob.web, "plans", "open/pay"), ["public."]);
    assert_eq!(ok(bob.web.get("/comments", &[("space", "plans"), ("path", "open/pay")])), json!([]));
    let all =
        company.world.client().request("GET", "/plans", &[("prefix", "open/pay"), ("versions", "")], b"");
    assert_eq!(
        bob.s3.request("GET", "/plans/open/pay", &[("versionId", &all.elements("VersionId")[1])], b"").status,
        403
    );
}

#[test]
fn a_history_stays_restricted_after_its_folder_moves_out_or_is_restored_elsewhere() {
    let Company { world, admin, alice, bob, .. } = &Company::new();
    let server = world.server.as_ref().unwrap();
    for (path, text) in [("file", b"secret!"), ("file", b"public."), ("secret-old/a", b"secret!")] {
        alice.put("plans", &format!("office/HR/out/{path}"), text);
    }
    delete(alice, "plans", "office/HR/out/secret-old");
    assert_eq!(move_to(alice, ("plans", "office/HR/out"), ("plans", "open/out")), 200);
    let listed = bob
        .s3
        .request("GET", "/plans", &[("delimiter", "/"), ("prefix", "open/out/"), ("versions", "")], b"")
        .text();
    assert!(listed.contains("open/out/file") && !listed.contains("secret"), "{listed}");

    backup::enable(server, &world.dir.path().join("target"), &[]);
    ok(admin.admin("POST", "/buckets", json!({ "name": "other", "owner": "group:design" })));
    ok(alice.json("PUT", "/members", json!({ "space": "other", "user": "bob", "role": "viewer" })));
    backup::order(server, &["restore", "plans/open", "--at", &backup::now(server), "--to", "other/copy"]);
    assert_eq!(history(alice, "other", "copy/out/file"), ["public.", "secret!"]);
    assert_eq!(history(&bob.web, "other", "copy/out/file"), ["public."]);
}

#[test]
fn shares_and_links_stop_at_a_restricted_folder() {
    let Company { world, alice, .. } = &Company::new();
    let (kim, stranger) = (Web::new_user(world, "kim"), Web::stranger(world.web()));
    let (public, new_link) = (
        link(alice, "plans", "office"),
        |kind| json!({ "space": "plans", "path": "office/HR", "kind": kind }),
    );
    assert_eq!(
        ["menu", "HR/secret-pay"].map(|path| stranger.raw("GET", &format!("{public}/{path}"), b"").status),
        [200, 404]
    );
    refused(alice.json("POST", "/links", new_link("download")), 400);
    let inbox = ok(alice.json("POST", "/links", new_link("upload")))["url_path"].clone();
    assert!(
        stranger.raw("PUT", &format!("{}/application", inbox.as_str().expect("a path")), b"text").status
            < 300
    );

    share(alice, "plans", "office", "kim", "editor");
    assert_eq!(Vec::from_iter(files(&kim, "plans/office", "").into_keys()), ["menu"]);
    let inner =
        json!({ "space": "plans", "path": "office/HR/secret-cases", "user": "kim", "role": "viewer" });
    assert!(refused(alice.json("PUT", "/shares", inner.clone()), 400).contains("first add kim"));
    ok(try_restrict(alice, "plans", "office/HR", &[("kim", "viewer")]));
    ok(alice.send("DELETE", "/shares?space=plans&path=office&user=kim", b""));
    ok(alice.json("PUT", "/shares", inner));
    assert_eq!(kim.names("plans/office/HR/secret-cases", ""), ["secret-bob"]);
    ok(try_restrict(alice, "plans", "office/HR", &[]));
    refused(kim.get("/files", &[("space", "plans/office/HR/secret-cases"), ("path", "")]), 404);
    assert!(!kim.get("/spaces", &[]).text().contains("secret"));
    assert_eq!(ok(alice.get("/shares", &[("space", "plans")]))[0]["restricted"], true);
}

#[test]
fn a_device_follows_its_access_and_keeps_unsent_work() {
    let Company { world, admin, alice, .. } = &Company::new();
    let mut device = world.device_of("bob", "laptop");
    device.run(&["sync", "add", "plans", &device.root.display().to_string()]);
    device.start();
    device.wait();
    assert!(device.has("office/HR") && !device.has("office/HR/secret-pay"));
    ok(admin.admin("POST", "/user-groups/hr/add-member", json!({ "user": "bob" })));
    eventually("the files arrive", || device.has("office/HR/secret-cases/secret-bob"));
    device.wait();

    device.kill();
    device.write("office/HR/secret-pay", "unsent");
    ok(admin.admin("POST", "/user-groups/hr/remove-member", json!({ "user": "bob" })));
    device.start();
    eventually("the files leave", || !device.has("office/HR/secret-cases"));
    assert_eq!(device.read("office/HR/secret-pay"), "unsent");
    assert_eq!(move_to(alice, ("plans", "office/HR/secret-cases"), ("plans", "open/cases")), 200);
    eventually("a folder that was moved out arrives whole", || device.has("open/cases/secret-bob"));
    assert_eq!(history(alice, "plans", "office/HR/secret-pay"), ["secret!"]);
}

#[test]
fn a_device_asks_before_it_uploads_what_may_be_a_renamed_restricted_folder() {
    let company = Company::new();
    // Someone who may only view the folder can rename it on the disk too.
    ok(set_member(&company.alice, "hana", "editor"));
    ok(try_restrict(&company.alice, "plans", "office/HR", &[("group:hr", "viewer")]));
    let mut device = company.world.device_of("hana", "laptop");
    device.run(&["sync", "add", "plans", &device.root.display().to_string()]);
    device.start();
    device.wait();
    let mut change = |script: &str| {
        device.kill();
        device.shell(script);
        device.start();
        String::from_utf8_lossy(&device.output(&["sync", "wait"]).stderr).into_owned()
    };
    // A copy and a deletion are what hf sees of a rename for which it has no evidence.
    let rename = "cp -r office/HR office/people; rm -r office/HR";
    assert!(change(rename).contains("the restricted folder \"office/HR\" is gone"));
    assert!(change("true").contains("is gone"), "the question outlasts a restart");
    company.assert_closed();
    device.run(&["sync", "confirm", "--undo"]);
    device.wait();
    assert_eq!(
        device.shell("cat office/HR/secret-pay .holdfast/unsent/*/office/people/secret-pay"),
        "secret!secret!"
    );
    company.assert_closed();

    ok(try_restrict(&company.alice, "plans", "office/HR", &[("group:hr", "editor")]));
    device.kill();
    device.shell(rename);
    device.start();
    device.refused(&["sync", "wait"]);
    device.run(&["sync", "confirm"]);
    device.wait();
    let present = files(&company.alice, "plans", "");
    assert!(
        present.contains_key("office/people/secret-pay") && !present.contains_key("office/HR/secret-pay")
    );
}

#[test]
fn a_device_asks_before_its_rename_brings_a_restricted_folder_back_open() {
    let company = Company::new();
    let Company { world, alice, .. } = &company;
    ok(set_member(alice, "hana", "editor"));
    alice.put("plans", "vault/secret-key", b"secret!");
    for folder in ["office/legal", "board", "audit"] {
        alice.put("plans", &format!("{folder}/secret-case"), b"secret!");
        ok(try_restrict(alice, "plans", folder, &[("hana", "editor")]));
    }
    ok(try_restrict(alice, "plans", "vault", &[]));
    let mut device = world.device_of("hana", "laptop");
    device.run(&["sync", "add", "plans", &device.root.display().to_string()]);
    device.start();
    device.wait();
    let cases: [(&str, &str, &dyn Fn()); 4] = [
        ("board", "mv board council", &|| {
            ok(try_restrict(alice, "plans", "board", &[]));
            delete(alice, "plans", "board");
        }),
        ("audit", "cp -r audit review; rm -r audit", &|| delete(alice, "plans", "audit")),
        ("office/legal", "mv office/legal office/law", &|| {
            assert_eq!(move_to(alice, ("plans", "office/legal"), ("plans", "vault/legal")), 200);
        }),
        ("office/HR", "mv office bureau; echo secret edit >bureau/HR/secret-pay", &|| {
            delete(alice, "plans", "office");
        }),
    ];
    for (folder, here, there) in cases {
        device.kill();
        device.shell(here);
        there();
        device.start();
        let question = String::from_utf8_lossy(&device.output(&["sync", "wait"]).stderr).into_owned();
        assert!(question.contains(&format!("{folder:?} is gone from")), "{question}");
        device.run(&["sync", "confirm", "--undo"]);
        device.wait();
        company.assert_closed();
    }
    assert_eq!(device.shell("cat .holdfast/unsent/*/bureau/HR/secret-pay").trim(), "secret edit");
}

#[test]
fn neither_a_copy_with_hf_nor_a_hand_over_opens_a_restricted_folder() {
    let company = Company::new();
    let Company { world, admin, alice, hana, .. } = &company;
    ok(set_member(alice, "hana", "editor"));
    let (device, copy) = (world.device_of("hana", "laptop"), ["cp", "-r", "plans:office", "plans:copy"]);
    let refusal = String::from_utf8_lossy(&device.output(&copy).stderr).into_owned();
    assert!(refusal.contains("first create and restrict plans:copy/HR"), "{refusal}");
    company.assert_closed();
    alice.put("plans", "copy/HR/secret-first", b"secret!");
    ok(try_restrict(alice, "plans", "copy/HR", &[("hana", "editor")]));
    device.run(&copy);
    assert_eq!(history(&hana.web, "plans", "copy/HR/secret-pay"), ["secret!"]);

    ok(admin.admin("POST", "/user-groups", json!({ "name": "merged" })));
    for group in ["design", "merged"] {
        ok(admin.admin("POST", &format!("/user-groups/{group}/add-member"), json!({ "user": "bob" })));
    }
    world.operate(&["team", "set", "plans", "alice", "manager"]);
    for to in ["group:merged", "group:design", "alice", "group:merged"] {
        ok(admin.admin("POST", "/buckets/plans/hand-over", json!({ "to": to })));
        if to != "alice" {
            assert_eq!(company.bob.s3.request("GET", "/plans/office/menu", &[], b"").status, 200);
            assert_eq!(company.bob.s3.request("GET", "/plans/office/HR/secret-pay", &[], b"").status, 403);
        }
        if to == "group:design" {
            assert_eq!(history(alice, "plans", "office/HR/secret-pay"), ["secret!"], "a manager stays");
        }
    }
}

#[test]
fn the_shares_and_links_of_a_team_outlast_who_made_them() {
    let Company { world, admin, alice, bob, .. } = &Company::new();
    let (kim, stranger, bob) = (Web::new_user(world, "kim"), Web::stranger(world.web()), &bob.web);
    let give = |path: &str| {
        bob.json("PUT", "/shares", json!({ "space": "plans", "path": path, "user": "kim", "role": "viewer" }))
    };
    share(alice, "plans", "office/menu", "kim", "editor");
    refused(give("open"), 403);
    ok(alice.json("PUT", "/sharing-rule", json!({ "space": "plans", "sharing": "editors" })));
    ok(give("open"));
    ok(admin.admin("POST", "/user-groups", json!({ "name": "friends" })));
    ok(admin.admin("POST", "/user-groups/friends/add-member", json!({ "user": "bob" })));
    refused(
        bob.json(
            "PUT",
            "/shares",
            json!({ "space": "plans", "path": "open", "user": "group:friends", "role": "editor" }),
        ),
        403,
    );
    for path in ["", "office/HR", "office/menu"] {
        refused(give(path), 403);
    }
    refused(
        bob.send(
            "DELETE",
            &url("/shares", &[("space", "plans"), ("path", "office/menu"), ("user", "kim")]),
            b"",
        ),
        403,
    );
    assert_eq!(each(&ok(bob.get("/shares", &[("space", "plans")])), "issuer"), ["group:design"]);
    let public = link(bob, "plans", "open");
    let inbox = ok(bob.json("POST", "/links", json!({ "space": "plans", "path": "open", "kind": "upload" })))
        ["url_path"]
        .clone();

    world.operate(&["user", "disable", "bob"]);
    assert_eq!(kim.names("plans/open", ""), ["harbour.txt"]);
    assert_eq!(stranger.raw("GET", &format!("{public}/harbour.txt"), b"").text(), "a lighthouse");
    assert!(stranger.raw("PUT", &format!("{}/offer", inbox.as_str().expect("a path")), b"text").status < 300);
    assert_eq!(alice.names("plans", "open"), ["harbour.txt", "offer"]);
}
