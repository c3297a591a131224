//! Limits on requests and bandwidth, and authorization after a request's body.

use crate::client::{Web, ok, refused};
use holdfast_e2e::{Client, client::Response, devices::World};
use serde_json::{Value, json};
use std::{
    io::{Read, Write},
    net::TcpStream,
    time::{Duration, Instant},
};

fn s3_of(world: &World, user: &Web) -> Client {
    let key = ok(user.send("POST", "/account/keys", b""));
    let text = |name: &str| key[name].as_str().expect("a key");
    Client::with_keys(&world.server.as_ref().expect("it runs").s3, text("access_key"), text("secret_key"))
}

/// The first of many requests that is refused.
fn first_refusal(send: impl Fn() -> Response) -> Option<Response> {
    (0..20).map(|_| send()).find(|response| response.status >= 400)
}

#[test]
fn limits_hold_in_each_front_end_until_they_are_removed() {
    let world = World::new();
    let (alice, admin) = (Web::alice(&world), Web::administrator(&world));
    let content = holdfast_e2e::noise(1, 300_000);
    alice.put("docs", "file", &content);
    let (s3, dav) = (s3_of(&world, &alice), alice.program("alice"));
    ok(admin.admin("POST", "/user-groups", json!({ "name": "staff" })));
    for user in ["alice", "admin"] {
        ok(admin.admin("POST", "/user-groups/staff/add-member", json!({ "user": user })));
    }
    let list = || alice.get("/files", &[("space", "docs"), ("path", "")]);
    let link =
        ok(alice.json("POST", "/links", json!({ "space": "docs", "path": "file", "kind": "download" })));
    let (link, visitor) = (link["url_path"].as_str().expect("a path"), Web::stranger(world.web()));
    for (kind, name) in [("user", "alice"), ("bucket", "docs")] {
        world.operate(&["limit", "set", kind, name, "--requests", "2"]);
        let refusal = first_refusal(|| visitor.raw("HEAD", link, b"")).expect("the limit is reached");
        assert_eq!(refusal.status, 429, "{kind}");
        // The visitor has used none of the creator's allowance.
        assert_eq!([list().status, list().status], [200, 200], "{kind}");
        world.operate(&["limit", "remove", kind, name]);
    }

    for (kind, name) in [("user", "alice"), ("group", "staff"), ("members", "staff"), ("bucket", "docs")] {
        world.operate(&["limit", "set", kind, name, "--requests", "1"]);
        let refusals = [
            (first_refusal(list), 429),
            (first_refusal(|| dav.with("depth", "0").raw("PROPFIND", "/dav/docs/", b"")), 429),
            (first_refusal(|| s3.request("GET", "/docs", &[], b"")), 503),
        ];
        for (refusal, status) in refusals {
            let refusal = refusal.expect("the limit is reached");
            assert_eq!((refusal.status, refusal.headers["retry-after"].as_str()), (status, "1"), "{kind}");
            assert!(refusal.text().contains("request limit"), "{}", refusal.text());
        }
        assert_eq!(ok(admin.admin("GET", "/limits", Value::Null))[0]["kind"], kind);
        ok(admin.admin("DELETE", &format!("/limits/{kind}/{name}"), Value::Null));
        assert!(first_refusal(list).is_none(), "{kind}");
    }

    let data = world.data().display().to_string();
    let command = |args: &[&str]| holdfast_e2e::suites::order(&["--data", &data], args);
    let shown = command(&["limit", "set", "group", "group:staff", "--bandwidth", "2MiB/s"]);
    assert!(shown.contains(" staff ") && shown.contains("2.0 MiB/s"), "{shown}");
    world.operate(&["limit", "remove", "group", "staff"]);
    let shown = command(&["quota", "caps", "alice", "--property-bytes", "3MiB"]);
    assert!(shown.contains("3.0 MiB"), "{shown}");

    // Sync calls wait for the limit instead of failing.
    let laptop = world.device("laptop");
    world.operate(&["limit", "set", "user", "alice", "--requests", "1"]);
    let start = Instant::now();
    for _ in 0..3 {
        assert!(laptop.run(&["ls", "docs"]).contains("file"));
    }
    assert!(start.elapsed() >= Duration::from_millis(1900), "three calls, less one of burst");
    world.operate(&["limit", "remove", "user", "alice"]);

    world.operate(&["quota", "bucket", "docs", "--size", "400kB"]);
    let refusal = s3.request("PUT", "/docs/more", &[], &content[..120_000]);
    assert!(refusal.status == 403 && refusal.text().contains("QuotaExceeded"), "{}", refusal.text());
    assert_eq!(dav.raw("PUT", "/dav/docs/small", &content[..1000]).status, 201);
    world.operate(&["quota", "bucket", "docs", "--size", "300kB"]);
    assert_eq!(dav.raw("PUT", "/dav/docs/more", b"more").status, 507);
    world.operate(&["quota", "bucket", "docs", "--size", "none"]);
    assert_eq!(dav.raw("PUT", "/dav/docs/more", b"more").status, 201);

    refused(admin.admin("PUT", "/limits/user/nobody", json!({ "requests_per_second": 1 })), 404);
    refused(admin.admin("PUT", "/limits/user/alice", json!({ "bytes_per_second": 1 })), 400);
    world.operate(&["limit", "set", "user", "alice", "--bandwidth", "200kB/s"]);
    let start = Instant::now();
    s3.put("/docs/copy", &content);
    assert!(alice.get("/content", &[("space", "docs"), ("path", "copy")]).body == content);
    assert!(start.elapsed() >= Duration::from_millis(1900), "three seconds' bytes, less one of burst");
}

#[test]
fn a_request_is_refused_if_its_credential_ends_while_its_body_arrives() {
    let world = World::new();
    let alice = Web::alice(&world);
    let requests = [
        (alice.clone(), "POST", "/api/v1/account/app-passwords", r#"{"name":"late"}"#),
        (alice.program("alice"), "PROPFIND", "/dav/docs/", r#"<propfind xmlns="DAV:"><allprop/></propfind>"#),
    ];
    let begun = requests.map(|(client, method, target, body)| {
        let mut socket = TcpStream::connect(world.web()).expect("a connection");
        let head = client.with("expect", "100-continue").head(method, target, body.len());
        socket.write_all(head.as_bytes()).expect("the head is sent");
        let mut interim = [0; 25];
        socket.read_exact(&mut interim).expect("the server asks for the body");
        assert_eq!(&interim, b"HTTP/1.1 100 Continue\r\n\r\n");
        (socket, body)
    });
    world.operate(&["user", "sign-out", "alice"]);
    for (mut socket, body) in begun {
        socket.write_all(body.as_bytes()).expect("the body is sent");
        let mut status = [0; 12];
        socket.read_exact(&mut status).expect("an answer");
        assert_eq!(String::from_utf8_lossy(&status), "HTTP/1.1 401", "{body}");
    }
}
