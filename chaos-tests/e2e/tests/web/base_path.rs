//! The web port under a path, as a proxy offers it.

use crate::client::{Web, ok};
use holdfast_e2e::devices::{Device, PASSWORD, World};
use serde_json::{Value, json};
use std::fs;

const LOCK: &[u8] =
    b"<lockinfo xmlns='DAV:'><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>";

/// The base is also the name of a page of the app.
#[test]
fn every_front_end_works_under_a_path() {
    let world = World::with(&["--web-path", "/files/"]);
    let stranger = Web::stranger(world.web());
    let location = |path: &str| stranger.raw("GET", path, b"").headers["location"].clone();
    assert_eq!(location("/files"), "/files/");
    assert!(location("/files/api/v1/sso/start").starts_with("/files/?sso_error="));
    for path in ["/files/", "/files/files?id=1", "/files?id=1", "/"] {
        let page = stranger.raw("GET", path, b"");
        // 501 is the answer of a build without the web app.
        assert!(page.status == 501 || page.text().contains("<base href=\"/files/\">"), "{path}");
    }
    for path in ["/files/api/v1/openapi.json", "/api/v1/openapi.json"] {
        assert_eq!(ok(stranger.raw("GET", path, b""))["servers"], json!([{ "url": "/files" }]));
    }

    let login = json!({ "user": "alice", "password": PASSWORD }).to_string();
    let signed_in = stranger.raw("POST", "/files/api/v1/session", login.as_bytes());
    assert!(signed_in.headers["set-cookie"].contains("; Path=/files/api/;"));
    let alice = stranger.with_cookie_of(signed_in);
    ok(alice.json("POST", "/spaces", json!({ "name": "docs" })));
    alice.put("docs", "a.txt", b"text");

    let link =
        ok(alice.json("POST", "/links", json!({ "space": "docs", "path": "a.txt", "kind": "download" })));
    let link = link["url_path"].as_str().expect("a path");
    assert!(link.starts_with("/files/-/links/docs/"), "{link}");
    assert_eq!(stranger.raw("GET", link, b"").status, 200);

    check_webdav(&alice.program("alice"));
    check_tunnel(&world);
}

fn check_webdav(dav: &Web) {
    let through_proxy = dav.with("x-forwarded-proto", "http");
    for (client, path, href) in [
        (dav, "/files/dav/docs/", "/files/dav/docs/a.txt"),
        (&through_proxy, "/dav/docs/", "/files/dav/docs/a.txt"),
        (dav, "/dav/docs/", "/dav/docs/a.txt"),
    ] {
        let listing = client.with("depth", "1").raw("PROPFIND", path, b"").text();
        assert!(listing.contains(&format!("<D:href>{href}</D:href>")), "{path}: {listing}");
    }
    let url = format!("http://{}/files/dav/docs/b.txt", dav.address);
    assert_eq!(through_proxy.with("destination", &url).raw("MOVE", "/dav/docs/a.txt", b"").status, 201);
    let locked = dav.raw("LOCK", "/files/dav/docs/b.txt", LOCK);
    assert!(locked.text().contains(">/files/dav/docs/b.txt<"), "{}", locked.text());
    let token = locked.headers["lock-token"].trim_matches(['<', '>']);
    let holder = dav.with("if", &format!("<{url}> (<{token}>)"));
    assert_eq!(dav.raw("PUT", "/files/dav/docs/b.txt", b"new").status, 423);
    assert_eq!(holder.raw("PUT", "/files/dav/docs/b.txt", b"new").status, 204);
}

fn check_tunnel(world: &World) {
    let (home, root) = (world.dir.path().join("home"), world.dir.path().join("laptop"));
    let laptop = Device { home, root, daemon: None, transport: Some("web") };
    let web = format!("http://{}/files", world.web());
    laptop.login(&format!("{web}/files?space=docs"), "alice", "laptop");
    let account = fs::read(laptop.home.join("account.json")).expect("the account");
    assert_eq!(serde_json::from_slice::<Value>(&account).expect("JSON")["web"], web);
    assert!(laptop.run(&["spaces", "list"]).contains("docs"));
}
