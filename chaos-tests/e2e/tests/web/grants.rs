//! Declined shares, tags in copies, and S3 transfers whose access ends.

use crate::client::{Web, ok};
use holdfast_e2e::{devices::World, noise};
use serde_json::json;
use std::{
    io::{Read, Write, copy, sink},
    net::TcpStream,
};

const MIB: usize = 1 << 20;

fn set_policy(world: &World, effect: &str, actions: &[&str]) {
    let statement =
        json!({ "Effect": effect, "Principal": "*", "Action": actions, "Resource": "arn:aws:s3:::docs/*" });
    let policy = json!({ "Version": "2012-10-17", "Statement": [statement] }).to_string();
    let response = world.client().request("PUT", "/docs", &[("policy", "")], policy.as_bytes());
    assert!(response.status < 300, "{}", response.text());
}

#[test]
fn a_copy_has_no_denied_tags_and_a_share_can_be_declined() {
    let world = World::new();
    let (alice, bob) = (Web::alice(&world), Web::new_user(&world, "bob"));
    alice.put("docs", "d/first", b"text");
    let s3 = world.client();
    assert_eq!(
        s3.with_headers("PUT", "/docs/tagged", &[("x-amz-tagging", "case=secret")], b"text").status,
        200
    );
    ok(alice.json("POST", "/files/copy", json!({ "space": "docs", "from": "tagged", "to": "with" })));
    set_policy(&world, "Deny", &["s3:GetObjectTagging"]);
    ok(alice.json("POST", "/files/copy", json!({ "space": "docs", "from": "tagged", "to": "without" })));
    set_policy(&world, "Deny", &["s3:PutObjectAcl"]);
    let has_tags = |key: &str| {
        s3.request("GET", &format!("/docs/{key}"), &[("tagging", "")], b"").text().contains("secret")
    };
    assert_eq!([has_tags("with"), has_tags("without")], [true, false]);

    let share = json!({ "space": "docs", "path": "d", "user": "bob", "role": "viewer" });
    ok(alice.json("PUT", "/shares", share.clone()));
    ok(bob.json("POST", "/shares/decline", json!({ "space": "docs/d" })));
    assert_eq!(ok(alice.get("/shares", &[("space", "docs")])), json!([]));
    ok(alice.json("PUT", "/shares", share));
    world.device_of("bob", "laptop").run(&["decline", "docs/d"]);
    assert_eq!(ok(alice.get("/shares", &[("space", "docs")])), json!([]));
}

#[test]
fn s3_transfers_end_when_a_policy_takes_access_away() {
    let world = World::new();
    Web::alice(&world).put("docs", "large", &noise(1, MIB).repeat(48));
    set_policy(&world, "Allow", &["s3:GetObject", "s3:PutObject"]);
    let address = &world.server.as_ref().unwrap().s3;
    let begin = |line: &str, headers: &str| {
        let mut stream = TcpStream::connect(address).unwrap();
        write!(stream, "{line} HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n{headers}\r\n").unwrap();
        let mut status = [0; 12];
        stream.read_exact(&mut status).unwrap();
        (stream, String::from_utf8_lossy(&status[9..]).into_owned())
    };
    let (mut download, status) = begin("GET /docs/large", "");
    assert_eq!(status, "200");
    let (mut upload, status) =
        begin("PUT /docs/new", &format!("expect: 100-continue\r\ncontent-length: {}\r\n", 18 * MIB));
    assert_eq!(status, "100");

    set_policy(&world, "Allow", &["s3:GetObjectTagging"]);
    // The server may reset either connection.
    let mut received = Vec::new();
    let _ended = download.read_to_end(&mut received);
    assert!(received.len() < 48 * MIB, "the download was completed");
    let _ended = upload.write_all(&vec![7; 18 * MIB]).and_then(|()| copy(&mut upload, &mut sink()));
    assert_eq!(world.client().request("HEAD", "/docs/new", &[], b"").status, 404);
}

#[test]
fn an_administrator_finds_and_ends_a_users_grants_by_command() {
    let world = World::new();
    let (alice, _bob) = (Web::alice(&world), Web::new_user(&world, "bob"));
    alice.put("docs", "plans/first", b"text");
    ok(alice.json(
        "PUT",
        "/shares",
        json!({ "space": "docs", "path": "plans", "user": "bob", "role": "viewer" }),
    ));
    let link = ok(alice.json(
        "POST",
        "/links",
        json!({ "space": "docs", "path": "plans/first", "kind": "download" }),
    ));
    let [id, path] = ["id", "url_path"].map(|field| link[field].as_str().expect("text"));
    let visit = || Web::stranger(world.web()).raw("HEAD", path, b"").status;
    let access = |user: &str| {
        let mut command = std::process::Command::new(holdfast_e2e::holdfast());
        let output =
            command.args(["user", "access", user, "--data"]).arg(world.data()).output().expect("it runs");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).expect("text")
    };
    assert!(access("alice").contains(id) && access("alice").contains("Shares given"));
    assert!(access("bob").contains("plans/"));

    world.operate(&["link", "policy", "--max-lifetime", "0"]);
    assert_eq!(ok(alice.get("/links", &[("space", "docs")]))[0]["expires_ms"], json!(null));
    assert_eq!(visit(), 200);
    world.operate(&["link", "remove", "docs", id]);
    assert_eq!(visit(), 404);
    world.operate(&["share", "remove", "docs", "bob", "plans/"]);
    assert!(!access("bob").contains("plans/"));
}

#[test]
fn a_move_takes_no_history_out_of_a_policys_protection() {
    let world = World::new();
    let alice = Web::alice(&world);
    alice.put("docs", "audit/a", b"text");
    let move_to =
        |to: &str| alice.json("POST", "/files/move", json!({ "space": "docs", "from": "audit/a", "to": to }));
    for action in ["s3:GetObjectVersion", "s3:DeleteObjectVersion"] {
        let statement = json!({ "Effect": "Deny", "Principal": "*", "Action": action, "Resource": "arn:aws:s3:::docs/audit/*" });
        let policy = json!({ "Version": "2012-10-17", "Statement": [statement] }).to_string();
        assert_eq!(world.client().request("PUT", "/docs", &[("policy", "")], policy.as_bytes()).status, 204);
        assert_eq!(move_to("a").status, 403, "{action}");
    }
    ok(move_to("audit/b"));
}
