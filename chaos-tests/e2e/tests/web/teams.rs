//! Roles in team spaces and guests from outside, through every front end. Adopted links and followed folders.

use crate::client::{Web, each, ok, refused, url};
use holdfast_e2e::{
    Client,
    devices::{Device, PASSWORD, World},
    eventually, possible,
    smtp::Smtp,
};
use serde_json::{Value, json};

/// Creates the team space `plans`, which alice manages through the group `design`. Returns an administrator and alice.
pub fn team(world: &World) -> (Web, Web) {
    let (admin, alice) = (Web::administrator(world), Web::sign_in(world.web(), "alice"));
    ok(admin.admin("POST", "/user-groups", json!({ "name": "design" })));
    ok(admin.admin("POST", "/user-groups/design/add-member", json!({ "user": "alice" })));
    ok(admin.admin("POST", "/buckets", json!({ "name": "plans", "owner": "group:design" })));
    alice.put("plans", "open/harbour.txt", b"a lighthouse");
    (admin, alice)
}

pub fn set_member(manager: &Web, user: &str, role: &str) -> holdfast_e2e::client::Response {
    manager.json("PUT", "/members", json!({ "space": "plans", "user": user, "role": role }))
}

/// Lets `owner` share with an outside address, and returns the guest's browser.
pub fn invite(owner: &Web, smtp: &Smtp, share: Value) -> Web {
    ok(owner.json("PUT", "/shares", share.clone()));
    let text = smtp.take(share["user"].as_str().expect("an address")).text;
    let token = text.split_once("/invitation#").and_then(|(_, rest)| rest.split_whitespace().next());
    let stranger = Web::stranger(&owner.address);
    ok(stranger.json(
        "POST",
        "/invitation",
        json!({ "token": token.expect("a link"), "password": PASSWORD }),
    ));
    Web::sign_in(&owner.address, &share["user"].as_str().expect("an address").to_uppercase())
}

pub fn allow_guests(admin: &Web, smtp: &Smtp) {
    ok(admin.admin("PUT", "/mail", smtp.settings("https://files.example.org")));
    ok(admin.admin("PUT", "/guest-policy", json!({ "enabled": true, "domains": ["example.net"] })));
}

/// One person's ways in.
struct FrontEnds {
    name: String,
    web: Web,
    dav: Web,
    hf: Device,
    s3: Option<Client>,
}

impl FrontEnds {
    fn new(world: &World, web: Web, name: &str) -> Self {
        let key = Some(web.send("POST", "/account/keys", b"")).filter(|key| key.status == 200).map(ok);
        let s3 = key.map(|key| {
            let text = |name: &str| key[name].as_str().expect("a key");
            Client::with_keys(
                &world.server.as_ref().expect("it runs").s3,
                text("access_key"),
                text("secret_key"),
            )
        });
        Self { name: name.to_owned(), dav: web.program(name), hf: world.device_of(name, name), s3, web }
    }

    /// Whether the space `plans` can be read and written at `folder`. All front ends must agree.
    #[track_caller]
    fn access(&self, [in_dav, in_apps]: [&str; 2], folder: &str, with_s3: bool) -> (bool, bool) {
        let (old, new) = ("open/harbour.txt", format!("{folder}/{}.txt", self.name.replace('@', "-")));
        let content =
            |path: &str| url("/content", &[("space", "plans"), ("path", path), ("on_conflict", "replace")]);
        let dav = |root: String| {
            let root = root.replace(' ', "%20");
            (
                self.dav.raw("GET", &format!("{root}/{old}"), b"").status < 300,
                self.dav.raw("PUT", &format!("{root}/{new}"), b"x").status < 300,
            )
        };
        let local = self.hf.path("note.txt");
        std::fs::create_dir_all(self.hf.path("")).expect("a directory");
        std::fs::write(&local, b"x").expect("a file");
        let works = |args: &[&str]| self.hf.output(args).status.success();
        let mut all = vec![
            (
                self.web.get("/content", &[("space", "plans"), ("path", old)]).status < 300,
                self.web.send("PUT", &content(&new), b"x").status < 300,
            ),
            dav(format!("/dav/{in_dav}")),
            dav(format!("/remote.php/dav/files/{}/{in_apps}", self.name)),
            (works(&["cat", &format!("plans/{old}")]), works(&["cp", &local, &format!("plans:{new}")])),
        ];
        all.extend(self.s3.iter().filter(|_| with_s3).map(|s3| {
            let status = |method: &str, path: &str, body: &[u8]| {
                s3.request(method, &format!("/plans/{path}"), &[], body).status
            };
            (status("GET", old, b"") < 300, status("PUT", &new, b"x") < 300)
        }));
        assert!(all.iter().all(|each| *each == all[0]), "web, WebDAV, apps, hf and S3 disagree: {all:?}");
        let finds = || self.web.get("/search/files", &[("q", "lighthouse")]).text().contains("harbour.txt");
        eventually("search agrees", || finds() == all[0].0);
        all[0]
    }
}

#[test]
fn every_front_end_obeys_a_members_role() {
    let world = World::new();
    let (admin, alice) = team(&world);
    let bob = FrontEnds::new(&world, Web::new_user(&world, "bob"), "bob");
    let access = |folder: &str| bob.access(["plans", "plans (team)"], folder, true);
    let link = json!({ "space": "plans", "path": "open", "kind": "download" });
    let manages = || {
        let s3 =
            bob.s3.as_ref().expect("a key").request("DELETE", "/plans/none", &[("versionId", "null")], b"");
        let share = json!({ "space": "plans", "path": "open", "user": "admin", "role": "viewer" });
        let all = [
            s3,
            bob.web.json("POST", "/links", link.clone()),
            bob.web.json("PUT", "/shares", share),
            set_member(&bob.web, "admin", "viewer"),
            bob.web.json("PATCH", "/spaces", json!({ "space": "plans", "display_name": null })),
        ];
        all.map(|response| response.status < 300)
    };
    assert_eq!((access("open"), manages()), ((false, false), [false; 5]));
    ok(admin.admin("POST", "/user-groups", json!({ "name": "sales" })));
    ok(admin.admin("POST", "/user-groups/sales/add-member", json!({ "user": "bob" })));
    for member in ["bob", "group:sales"] {
        for (role, writes, is_manager) in
            [("manager", true, true), ("editor", true, false), ("viewer", false, false)]
        {
            ok(set_member(&alice, member, role));
            assert_eq!((access("open"), manages()), ((true, writes), [is_manager; 5]), "{member} as {role}");
        }
        ok(alice.send("DELETE", &url("/members", &[("space", "plans"), ("user", member)]), b""));
        assert_eq!(access("open"), (false, false), "{member}");
    }

    // A folder gives more than the space. Shares do not apply to S3.
    ok(set_member(&alice, "bob", "viewer"));
    alice.put("plans", "drafts/readme", b"text");
    ok(alice.json(
        "PUT",
        "/shares",
        json!({ "space": "plans", "path": "drafts", "user": "bob", "role": "editor" }),
    ));
    let access = |folder: &str| bob.access(["plans", "plans (team)"], folder, false);
    assert_eq!([access("drafts"), access("open")], [(true, true), (true, false)]);
    ok(bob.web.send("DELETE", "/members?space=plans&user=bob", b""));
    refused(bob.web.get("/files", &[("space", "plans"), ("path", "")]), 404);
}

#[test]
fn a_team_keeps_a_manager_and_adopts_a_leavers_link() {
    let world = World::new();
    let ((_, alice), bob) = (team(&world), Web::new_user(&world, "bob"));
    assert!(refused(set_member(&alice, "group:design", "editor"), 400).contains("needs a manager"));
    refused(set_member(&alice, "nobody", "viewer"), 404);
    assert!(refused(set_member(&alice, "alice", "manager"), 400).contains("yourself"));
    let link =
        ok(alice.json("POST", "/links", json!({ "space": "plans", "path": "open", "kind": "upload" })));
    let visit =
        || Web::stranger(world.web()).raw("GET", link["url_path"].as_str().expect("a path"), b"").status;
    let adopt = |web: &Web| {
        web.json(
            "POST",
            &format!("/links/{}/adopt", link["id"].as_str().unwrap()),
            json!({ "space": "plans" }),
        )
    };
    ok(set_member(&alice, "bob", "manager"));
    refused(adopt(&bob), 400);

    ok(set_member(&bob, "group:design", "editor"));
    assert_eq!(each(&ok(alice.get("/members", &[("space", "plans")])), "role"), ["editor", "manager"]);
    assert_eq!((visit(), &ok(bob.get("/links", &[("space", "plans")]))[0]["adoptable"]), (404, &json!(true)));
    refused(adopt(&alice), 403);
    ok(adopt(&bob));
    assert_eq!(visit(), 200);
    // An upload link gives no access to what is below it.
    ok(bob.json("POST", "/links", json!({ "space": "plans", "path": "", "kind": "upload" })));
    ok(bob.json("POST", "/links", json!({ "space": "plans", "path": "open", "kind": "download" })));
    let access = ok(bob.get("/files/access", &[("space", "plans"), ("path", "open/harbour.txt")]));
    assert_eq!(
        (&access["linked_folders"], each(&access["grants"], "role")),
        (&json!(["open"]), vec!["editor".into(), "owner".into()])
    );

    world.operate(&["team", "remove", "plans", "bob"]);
    world.operate(&["team", "set", "plans", "alice", "manager"]);
    assert_eq!((visit(), set_member(&alice, "bob", "viewer").status), (404, 204));
}

#[test]
fn members_bypass_no_denial_and_do_not_return_with_a_hand_over() {
    let world = World::new();
    let ((admin, alice), bob) = (team(&world), Web::new_user(&world, "bob"));
    ok(set_member(&alice, "bob", "viewer"));
    let roles = || ok(admin.admin("GET", "/users/bob/access", Value::Null))["team_roles"].clone();
    assert_eq!(roles(), json!([{ "bucket": "plans", "role": "viewer" }]));
    for resource in ["arn:aws:s3:::plans/secret/*", "arn:aws:s3:::plans/*"] {
        let denial = json!({ "Effect": "Deny", "Principal": { "AWS": "*" }, "Action": "s3:PutObject", "Resource": resource,
            "Condition": { "StringNotEquals": { "aws:username": "bob" } } });
        let policy = json!({ "Version": "2012-10-17", "Statement": [denial] }).to_string();
        assert!(world.client().request("PUT", "/plans", &[("policy", "")], policy.as_bytes()).status < 300);
        eventually("the denial applies", || set_member(&alice, "bob", "editor").status == 403);
    }

    let away = ok(admin.admin("POST", "/buckets/plans/hand-over", json!({ "to": "admin" })));
    assert!(
        away["effects"]["affected"].as_array().expect("a list").iter().any(|keys| keys["owner"] == "bob")
    );
    ok(admin.admin("POST", "/buckets/plans/hand-over", json!({ "to": "group:design" })));
    refused(bob.get("/files", &[("space", "plans"), ("path", "")]), 404);
    assert_eq!(roles(), json!([]));
}

#[test]
fn a_guest_has_only_what_was_shared_and_finds_nobody() {
    let Some(smtp) = possible("aiosmtpd", Smtp::start()) else { return };
    let world = World::new();
    let ((admin, alice), bob) = (team(&world), Web::new_user(&world, "bob"));
    let share = |user: &str| json!({ "space": "plans", "path": "", "user": user, "role": "editor" });
    assert!(refused(alice.json("PUT", "/shares", share("kim@example.net")), 404).contains("turned off"));
    allow_guests(&admin, &smtp);
    refused(alice.json("PUT", "/shares", share("kim@example.com")), 400);
    refused(bob.json("PUT", "/shares", share("kim@example.net")), 404);
    assert_eq!(ok(admin.admin("GET", "/guests", Value::Null)), json!([]));
    ok(alice.json("PUT", "/shares", share("bob")));
    // A share that fails uses up no link, so the next invitation still has one.
    let missing = json!({ "space": "plans", "path": "gone", "user": "kim@example.net", "role": "editor" });
    refused(alice.json("PUT", "/shares", missing), 404);

    let guest = FrontEnds::new(&world, invite(&alice, &smtp, share("kim@example.net")), "kim@example.net");
    let access = || guest.access(["plans", "plans (design)"], "open", true);
    assert_eq!((access(), guest.s3.is_none()), ((true, true), true));
    crate::moves::plain_bucket(&world);
    assert_eq!(each(&ok(guest.web.get("/spaces", &[])), "id"), ["plans"]);
    refused(guest.web.get("/files", &[("space", "plain"), ("path", "")]), 404);
    refused(guest.web.json("POST", "/spaces", json!({ "name": "mine" })), 403);
    refused(
        guest.web.json("PUT", "/account/address", json!({ "address": "a@example.com", "current": PASSWORD })),
        403,
    );
    refused(set_member(&alice, "kim@example.net", "viewer"), 400);
    refused(admin.admin("POST", "/user-groups/design/add-member", json!({ "user": "kim@example.net" })), 400);
    refused(admin.admin("POST", "/buckets/plans/hand-over", json!({ "to": "kim@example.net" })), 400);
    for address in ["o'neil@example.net", "oneil@example.net"] {
        ok(alice.json("PUT", "/shares", share(address)));
        assert!(smtp.take(address).text.contains("/invitation#"));
    }
    let file = [("space", "plans"), ("path", "open/harbour.txt"), ("q", "")];
    for (route, query) in [
        ("/people", &[("q", "bob")][..]),
        ("/groups", &[]),
        ("/files/access", &file),
        ("/comments/people", &file),
    ] {
        let answer = ok(guest.web.get(route, query)).to_string().replace(r#""invited_by":"alice""#, "");
        assert!(!answer.contains("bob") && !answer.contains("alice"), "{route}: {answer}");
    }
    assert_eq!(ok(bob.get("/people", &[("q", "kim")]))["matches"], json!([]));

    // Only the inviter and administrators change the end date.
    ok(bob.json("POST", "/spaces", json!({ "name": "notes" })));
    let longer = json!({ "space": "notes", "path": "", "user": "kim@example.net", "role": "viewer", "until_ms": 1_u64 << 50 });
    assert!(refused(bob.json("PUT", "/shares", longer), 400).contains("end date"));
    for (end, resume) in [
        (
            &["guest", "end", "kim@example.net", "--at", "2020-01-01"][..],
            &["guest", "end", "kim@example.net", "--at", "30d"][..],
        ),
        (&["guest", "deny"], &["guest", "allow"]),
        (&["guest", "allow", "example.org"], &["guest", "allow", "example.org,example.net"]),
    ] {
        world.operate(end);
        assert_eq!(access(), (false, false), "{end:?}");
        let again =
            guest.web.json("POST", "/session", json!({ "user": "kim@example.net", "password": PASSWORD }));
        assert!(refused(again, 403).contains("invited you"));
        world.operate(resume);
        assert_eq!(access(), (true, true), "{resume:?}");
    }
    let mut longer = share("kim@example.net");
    longer["until_ms"] = json!(1_u64 << 50);
    let refusal = refused(alice.json("PUT", "/shares", longer), 400);
    assert!(refusal.contains("administrator has set"), "{refusal}");

    // After a second invitation, the address means both the deleted login and the new guest.
    ok(admin.admin("DELETE", "/users/kim@example.net", Value::Null));
    let again = invite(&alice, &smtp, share("kim@example.net"));
    ok(again.get("/files", &[("space", "plans"), ("path", "")]));
    ok(alice.send(
        "DELETE",
        &url("/shares", &[("space", "plans"), ("path", ""), ("user", "kim@example.net")]),
        b"",
    ));
    refused(again.get("/files", &[("space", "plans"), ("path", "")]), 404);
}

#[test]
fn a_follower_hears_of_new_files_that_others_add() {
    let world = World::new();
    let ((_, alice), bob) = (team(&world), Web::new_user(&world, "bob"));
    ok(set_member(&alice, "bob", "editor"));
    ok(bob.json("PUT", "/files/follow", json!({ "space": "plans", "path": "open", "following": true })));
    assert_eq!(ok(bob.get("/files/follow", &[("space", "plans"), ("path", "open")]))["following"], true);
    let heard = || {
        let all = ok(bob.get("/notifications", &[]))["notifications"].as_array().expect("a list").clone();
        all.iter().filter(|it| it["kind"] == "new_files").map(|it| it["files"].as_u64().unwrap()).sum::<u64>()
    };
    alice.put("plans", "open/harbour.txt", b"edited");
    alice.put("plans", "elsewhere.txt", b"x");
    bob.put("plans", "open/own.txt", b"x");
    alice.put("plans", "open/deep/new.txt", b"x");
    eventually("the new file is reported", || heard() > 0);
    world.client().put("/plans/open/from-s3.txt", b"x");
    ok(alice.json(
        "POST",
        "/files/move",
        json!({ "space": "plans", "from": "elsewhere.txt", "to": "open/moved.txt" }),
    ));
    eventually("the others are reported", || heard() >= 3);
    assert_eq!(heard(), 3);
}

#[test]
fn a_listed_manager_gets_the_alerts_and_a_restore_does_not_promote_the_lowered_group() {
    let world = World::new();
    let ((_, alice), bob, s3) = (team(&world), Web::new_user(&world, "bob"), world.client());
    ok(set_member(&alice, "bob", "manager"));
    ok(set_member(&bob, "group:design", "viewer"));
    let server = world.server.as_ref().expect("it runs");
    holdfast_e2e::backup::enable(server, &world.dir.path().join("target"), &[]);
    let then = holdfast_e2e::backup::now(server);
    holdfast_e2e::backup::order(server, &["restore", "plans", "--at", &then, "--to", "copy"]);
    assert!(
        server
            .order(&["bucket", "list", "--owner", "group:design"])
            .lines()
            .all(|line| !line.contains("copy"))
    );
    refused(alice.get("/files", &[("space", "copy"), ("path", "")]), 404);
    assert_eq!(s3.get("/copy/open/harbour.txt"), b"a lighthouse");

    world.operate(&["quota", "bucket", "plans", "--size", "1000"]);
    s3.put("/plans/large", &[0; 900]);
    (0..60).for_each(|number| s3.put(&format!("/plans/all/{number}"), b"w"));
    ok(bob.json("POST", "/files/delete", json!({ "space": "plans", "paths": ["all"] })));
    let kinds = |web: &Web| each(&ok(web.get("/notifications", &[]))["notifications"], "kind");
    let alerts = |web: &Web| ["quota", "unusual_changes"].map(|kind| kinds(web).contains(&kind.to_owned()));
    eventually("the manager has both alerts", || alerts(&bob) == [true; 2]);
    assert_eq!(alerts(&alice), [false; 2]);
}

#[test]
fn an_app_can_name_its_user_by_address_or_in_another_case() {
    let world = World::new();
    let (alice, _) = (Web::alice(&world), Web::new_user(&world, "bob"));
    world.operate(&["user", "edit", "alice", "--email", "alice@example.org"]);
    let program = alice.program("alice");
    assert_eq!(program.raw("PUT", "/remote.php/webdav/a.txt", b"text").status, 201);
    for (name, is_hers) in [("alice", true), ("Alice", true), ("ALICE@example.org", true), ("bob", false)] {
        let status = program.raw("GET", &format!("/remote.php/dav/files/{name}/a.txt"), b"").status;
        assert_eq!(status == 200, is_hers, "{name}: {status}");
    }
}
