//! The protection period: who may rewind, what is reported, and the operator's commands.

use crate::client::{Web, each, ok, refused};
use holdfast_e2e::{devices::World, eventually, workspace_root};
use serde_json::{Value, json};

pub fn to(space: &str, at_ms: u64) -> Value {
    json!({ "space": space, "path": "", "at_ms": at_ms })
}

/// Why files were not restored.
#[track_caller]
pub fn reasons(web: &Web, route: &str, request: &Value) -> Vec<String> {
    let result = ok(web.json("POST", route, request.clone()));
    assert_eq!(result["complete"], result["failed"] == 0);
    each(&result["failures"], "reason")
}

pub fn purge(web: &Web, space: &str, path: &str) {
    ok(web.json("POST", "/files/delete", json!({ "space": space, "paths": [path] })));
    ok(web.json("POST", "/trash/empty", json!({ "space": space })));
}

fn alerts(web: &Web) -> Vec<Value> {
    let all = ok(web.get("/notifications", &[]))["notifications"].as_array().expect("a list").clone();
    all.into_iter().filter(|item| item["kind"] == "unusual_changes").collect()
}

#[test]
fn emptying_a_space_by_a_rewind_a_move_or_its_deletion_raises_an_alert() {
    let world = World::new();
    let (alice, laptop, s3) = (Web::alice(&world), world.device("laptop"), world.client());
    crate::moves::plain_bucket(&world);
    for space in ["tidied", "rewound", "taken", "deleted"] {
        laptop.run(&["spaces", "create", space]);
        let empty = to(space, world.moment());
        (0..60).for_each(|number| s3.put(&format!("/{space}/all/{number}"), b"work"));
        let target = if space == "tidied" { "docs" } else { "plain" };
        match space {
            "rewound" => assert!(reasons(&alice, "/rewind", &empty).is_empty()),
            "deleted" => drop(laptop.run(&["spaces", "delete", space, "--with-files"])),
            _ => drop(ok(alice.json(
                "POST",
                "/files/move",
                json!({ "space": space, "from": "all", "to_space": target, "to": "all" }),
            ))),
        }
    }
    eventually("the alerts arrive", || alerts(&alice).len() >= 3);
    let mut spaces = Vec::from_iter(alerts(&alice).iter().map(|alert| alert["target"]["name"].to_string()));
    spaces.sort();
    assert_eq!(spaces.join(" "), r#""deleted" "rewound" "taken""#);
}

#[test]
fn a_mass_deletion_in_a_mount_raises_an_alert_that_undoes_it() {
    if !holdfast_e2e::mounted::has_fuse() {
        return;
    }
    let world = World::new();
    let (alice, laptop, s3) = (Web::alice(&world), world.device("laptop"), world.client());
    (0..120).for_each(|number| s3.put(&format!("/docs/{}/{number}", number % 6), b"work"));
    laptop.run(&["mount", &laptop.path(""), "docs"]);
    laptop.shell("rm -r ./*");
    laptop.run(&["unmount", &laptop.path("")]);
    assert!(alice.names("docs", "").is_empty());
    eventually("the alert arrives", || !alerts(&alice).is_empty());
    let alert = alerts(&alice).remove(0);
    let undo = json!({ "space": "docs", "path": "", "at_ms": alert["since_ms"], "user": "alice", "device": alert["device"] });
    assert_eq!(ok(alice.json("POST", "/rewind", undo))["files"], 120);
    assert_eq!(s3.get("/docs/5/119"), b"work");
}

#[test]
fn an_administrator_is_alerted_signs_the_device_out_and_undoes_its_changes() {
    let world = World::new();
    let (alice, admin, bob) = (Web::alice(&world), Web::administrator(&world), Web::new_user(&world, "bob"));
    ok(alice.json("PUT", "/shares", json!({ "space": "docs", "path": "", "user": "bob", "role": "editor" })));
    let script = alice.program("alice");
    for (web, text) in [(&alice, "good"), (&script, "spoiled")] {
        (0..60).for_each(|number| drop(web.put("docs", &number.to_string(), text.as_bytes())));
    }
    bob.put("docs", "minutes", b"later work");
    eventually("the alerts arrive", || !alerts(&admin).is_empty() && !alerts(&alice).is_empty());
    let alert = alerts(&admin).remove(0);
    let undo = json!({ "space": "docs", "path": "", "at_ms": alert["since_ms"], "user": "alice", "device": alert["device"] });

    refused(bob.json("POST", "/account/sign-out-device", undo.clone()), 403);
    assert!(refused(bob.json("POST", "/rewind", undo.clone()), 400).contains("the owner or the team"));
    refused(admin.program("admin").json("POST", "/rewind", undo.clone()), 404);
    ok(admin.json("POST", "/account/sign-out-device", undo.clone()));
    refused(script.get("/spaces", &[]), 401);
    assert_eq!(ok(admin.json("POST", "/rewind", undo))["files"], 60);
    assert_eq!(
        ["/docs/59", "/docs/minutes"].map(|key| world.client().get(key)),
        [&b"good"[..], b"later work"]
    );
    assert_eq!([&admin, &alice, &bob].map(|web| alerts(web).len()), [1, 1, 0]);
    world.server.as_ref().unwrap().until_audited("space.rewind");
}

#[test]
fn a_lock_stops_a_rewind_unless_its_holders_changes_are_undone() {
    let world = World::new();
    let alice = Web::alice(&world);
    alice.put("docs", "plan", b"good");
    let mut request = to("docs", world.moment());
    alice.put("docs", "plan", b"bad");
    let lock =
        b"<lockinfo xmlns='DAV:'><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>";
    assert_eq!(alice.program("alice").raw("LOCK", "/dav/docs/plan", lock).status, 200);
    for route in ["/rewind/preview", "/rewind"] {
        assert_eq!(reasons(&alice, route, &request), ["refused"]);
    }
    request["user"] = json!("alice");
    let saved_ms =
        ok(alice.get("/versions", &[("space", "docs"), ("path", "plan")]))[0]["modified_ms"].clone();
    let result = ok(alice.json("POST", "/rewind", request));
    // The time for an undo comes from the log, whatever the gateway's clock says.
    assert_eq!([&result["complete"], &result["started_ms"]], [&json!(true), &saved_ms]);
    assert_eq!(world.client().get("/docs/plan"), b"good");
}

#[test]
fn only_an_administrator_takes_a_history_out_of_a_denied_folder() {
    let world = World::new();
    let alice = Web::alice(&world);
    alice.put("docs", "secret/other", b"other");
    alice.put("docs", "plan", b"public");
    let request = to("docs", world.moment());
    ok(alice.json("POST", "/files/move", json!({ "space": "docs", "from": "plan", "to": "secret/plan" })));
    alice.put("docs", "secret/plan", b"secret");
    world.client().delete("/docs/secret/plan");
    let policy = json!({ "Version": "2012-10-17", "Statement": [
        { "Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": "arn:aws:s3:::docs/secret/*" },
    ] });
    assert_eq!(
        world.client().request("PUT", "/docs", &[("policy", "")], policy.to_string().as_bytes()).status,
        204
    );
    for route in ["/rewind/preview", "/rewind"] {
        assert_eq!(reasons(&alice, route, &request), ["refused"]);
    }
    world.server.as_ref().unwrap().until_audited("some files were not restored");
    assert_eq!(alice.names("docs", ""), ["secret"]);
    world.operate(&["user", "role", "alice", "administrator"]);
    assert!(reasons(&Web::sign_in(world.web(), "alice"), "/rewind", &request).is_empty());
}

#[test]
fn a_rewind_names_files_that_need_a_later_time_or_stay_unencrypted() {
    let world = World::new();
    let (alice, admin) = (Web::alice(&world), Web::administrator(&world));
    world.operate(&["protection", "set", "docs", "--days", "0"]);
    alice.put("docs", "plan", b"good");
    let before = to("docs", world.moment());
    world.operate(&["protection", "set", "docs", "--days", "30"]);
    let within = to("docs", world.moment());
    purge(&alice, "docs", "plan");
    assert_eq!(reasons(&alice, "/rewind", &before), ["before_period"]);

    let encryption = b"<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>\
        <SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>";
    assert_eq!(world.client().request("PUT", "/docs", &[("encryption", "")], encryption).status, 200);
    assert_eq!(reasons(&admin, "/rewind", &within), ["unencrypted"]);
    assert_eq!(world.client().get("/docs/plan"), b"good");
}

#[test]
fn the_manuals_commands_erase_a_file_and_bring_back_a_deleted_space() {
    let world = World::new();
    let (alice, laptop, server) =
        (Web::alice(&world), world.device("laptop"), world.server.as_ref().unwrap());
    laptop.run(&["spaces", "create", "marketing"]);
    let paths = ["applicants/cv.pdf", "plan"];
    paths.iter().for_each(|path| drop(alice.put("marketing", path, path.as_bytes())));
    let request = to("marketing", world.moment());
    paths.iter().for_each(|path| purge(&alice, "marketing", path));
    let manual = std::fs::read_to_string(workspace_root().join("docs/operations/protection.md")).unwrap();
    for mut line in manual.lines().filter_map(|line| line.strip_prefix("holdfast ")).map(str::to_owned) {
        if line.contains("undelete") {
            laptop.run(&["spaces", "delete", "marketing", "--with-files"]);
            let listed = server.order(&["protection", "list"]);
            line = line
                .replace("marketing@17", listed.split_whitespace().find(|word| word.contains('@')).unwrap());
        }
        server.order(&Vec::from_iter(line.split(' ')));
    }
    assert_eq!(reasons(&alice, "/rewind", &request), ["erased"]);
    assert_eq!(world.client().list("marketing", ""), ["plan"]);
}
