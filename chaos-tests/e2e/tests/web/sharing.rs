//! Shares with users, and links for people without an account.

use crate::client::{Web, each, ok, refused, url};
use holdfast_e2e::devices::World;
use serde_json::{Value, json};
use std::{fs, process::Command};

fn share(owner: &Web, path: &str, role: &str) {
    ok(owner.json("PUT", "/shares", json!({ "space": "docs", "path": path, "user": "bob", "role": role })));
}

/// The URL path of a new link in `docs`.
fn link(owner: &Web, mut new: Value) -> String {
    new["space"] = json!("docs");
    ok(owner.json("POST", "/links", new))["url_path"].as_str().expect("a path").to_owned()
}

fn rename(owner: &Web, from: &str, to: &str) {
    ok(owner.json("POST", "/files/move", json!({ "space": "docs", "from": from, "to": to })));
}

fn content(web: &Web, space: &str, path: &str) -> String {
    let response = web.get("/content", &[("space", space), ("path", path)]);
    assert_eq!(response.status, 200, "{}", response.text());
    response.text()
}

/// The status and the body.
fn curl(args: &[&str]) -> (u16, String) {
    let output = Command::new("curl").args(["--silent", "--write-out", "%{http_code}"]).args(args).output();
    let text = String::from_utf8_lossy(&output.expect("curl is installed").stdout).into_owned();
    let (body, status) = text.split_at(text.len() - 3);
    (status.parse().expect("a status"), body.to_owned())
}

#[test]
fn shares_and_links_stop_while_their_owner_is_disabled() {
    let world = World::new();
    let (alice, bob) = (Web::alice(&world), Web::new_user(&world, "bob"));
    let (stranger, laptop) = (Web::stranger(world.web()), world.device_of("bob", "laptop"));
    alice.put("docs", "team/plan.txt", b"the plan");
    alice.put("docs", "a.txt", b"alone");
    share(&alice, "team", "editor");
    share(&alice, "a.txt", "viewer");
    let links = ["download", "upload"].map(|kind| link(&alice, json!({ "path": "team", "kind": kind })));
    // The first one is his personal space.
    let ids = each(&ok(bob.get("/spaces", &[])), "id").split_off(1);
    let statuses = || {
        let spaces = ids.iter().map(|id| bob.get("/files", &[("space", id), ("path", "")]).status);
        spaces.chain(links.iter().map(|link| stranger.raw("GET", link, b"").status)).collect::<Vec<_>>()
    };
    assert_eq!(statuses(), [200; 4]);
    assert!(laptop.run(&["ls", "docs/team"]).contains("plan.txt"));
    assert!(!laptop.run(&["spaces"]).contains("a.txt"), "hf knows only shared folders");

    world.operate(&["user", "disable", "alice"]);
    assert_eq!(statuses(), [404; 4]);
    assert_eq!(each(&ok(bob.get("/spaces", &[])), "id"), ["bob"]);
    assert!(laptop.refused(&["ls", "docs/team"]).contains("docs/team was not found"));
    assert!(!laptop.run(&["spaces"]).contains("docs"));

    world.operate(&["user", "enable", "alice"]);
    assert_eq!(statuses(), [200; 4]);
}

#[test]
fn a_shared_file_shows_nothing_beside_it() {
    let world = World::new();
    let (alice, bob) = (Web::alice(&world), Web::new_user(&world, "bob"));
    let draft = alice.put("docs", "private/a.txt", b"draft")["entry"]["version"].clone();
    for path in ["private/a.txt", "private/a.txt.bak", "private/a.txt.old"] {
        alice.put("docs", path, b"final");
    }
    ok(alice.json("POST", "/files/delete", json!({ "space": "docs", "paths": ["private/a.txt.old"] })));
    share(&alice, "private/a.txt", "viewer");
    let shares = ok(alice.get("/shares", &[("space", "docs")]));
    assert_eq!(
        shares,
        json!([{ "path": "private/a.txt", "kind": "file", "user": "bob", "role": "viewer", "issuer": "alice", "suspended": false,
            "display_name": "bob", "issuer_display_name": "alice" }])
    );
    let spaces = ok(bob.get("/spaces", &[]));
    assert_eq!(
        [each(&spaces, "name"), each(&spaces, "kind"), each(&spaces, "owner")].concat(),
        ["bob", "a.txt", "folder", "file", "bob", "alice"]
    );
    let id = each(&spaces, "id").remove(1);
    let at = |path| [("space", id.as_str()), ("path", path)];
    assert_eq!(bob.names(&id, ""), ["a.txt"]);
    assert_eq!(content(&bob, &id, "a.txt"), "final");

    for path in ["a.txt.bak", "a.txt/", "../a.txt.bak", "private/a.txt.bak"] {
        for route in ["/content", "/files/entry", "/versions", "/files", "/zip"] {
            assert!((400..500).contains(&bob.get(route, &at(path)).status), "{route} {path}");
        }
    }
    for route in ["/search", "/activity", "/trash", "/zip", "/shares", "/links"] {
        let text = bob.get(route, &[("space", &id), ("path", ""), ("q", "a")]).text();
        assert!(!["private", ".bak", ".old"].iter().any(|name| text.contains(name)), "{route}: {text}");
    }
    for space in ["docs", "docs/private", "docs/private/a.txt"] {
        refused(bob.get("/files", &[("space", space), ("path", "")]), 404);
    }
    refused(Web::new_user(&world, "carol").get("/files", &at("")), 404);
    // Versions from before the share stay private.
    assert_eq!(each(&ok(bob.get("/versions", &at("a.txt"))), "id").len(), 1);
    let old = [("space", id.as_str()), ("path", "a.txt"), ("version", draft.as_str().expect("a version"))];
    refused(bob.get("/content", &old), 404);

    let write = |path| {
        bob.send(
            "PUT",
            &url("/content", &[("space", &id), ("path", path), ("on_conflict", "replace")]),
            b"bob's",
        )
    };
    refused(write("a.txt"), 403);
    share(&alice, "private/a.txt", "editor");
    ok(write("a.txt"));
    assert_eq!(content(&alice, "docs", "private/a.txt"), "bob's");
    refused(write("a.txt.bak"), 403);
    refused(bob.json("POST", "/files/delete", json!({ "space": id, "paths": ["a.txt"] })), 403);
    refused(
        bob.json("POST", "/versions/restore", json!({ "space": id, "path": "a.txt", "version": draft })),
        404,
    );

    // The share follows the file, and not its name.
    rename(&alice, "private/a.txt", "private/b.txt");
    rename(&alice, "private/a.txt.bak", "private/a.txt");
    rename(&alice, "private", "moved");
    assert_eq!(bob.names(&id, ""), ["b.txt"]);
    assert_eq!(content(&bob, &id, "b.txt"), "bob's");
    ok(alice.send(
        "DELETE",
        &url("/shares", &[("space", "docs"), ("path", "moved/b.txt"), ("user", "bob")]),
        b"",
    ));
    refused(bob.get("/files", &at("")), 404);
}

#[test]
fn previews_and_archives_respect_a_download_limit() {
    let world = World::new();
    let (alice, stranger) = (Web::alice(&world), Web::stranger(world.web()));
    let get = |link: &str, rest: &str| stranger.raw("GET", &format!("{link}{rest}"), b"");
    alice.put("docs", "team/page.html", b"<script>one</script>");
    alice.put("docs", "team/more/logo.svg", b"<svg/>");
    alice.put("docs", "team.txt", b"private");
    let open = link(&alice, json!({ "path": "team", "kind": "download" }));
    let page = get(&open, "/page.html?view").text();
    assert!(
        page.contains("&lt;script&gt;one") && !page.contains("<script>") && page.contains("alice"),
        "{page}"
    );
    assert_eq!(get(&open, "/page.html?preview").headers["content-type"], "application/octet-stream");
    let image = get(&open, "/more/logo.svg?preview").headers;
    assert_eq!(image["content-type"], "image/svg+xml");
    assert!(
        image["content-security-policy"].starts_with("sandbox")
            && image["content-disposition"].starts_with("attachment")
    );

    let limited = link(&alice, json!({ "path": "team", "kind": "download", "downloads": 2 }));
    assert!(!get(&limited, "/page.html?view").text().replace("&gt;", ">").contains("script>one"));
    let (status, archive) = curl(&[&format!("http://{}{limited}?zip", world.web())]);
    assert!(status == 200 && archive.starts_with("PK") && archive.contains("more/logo.svg"), "{archive}");
    assert!(archive.contains("<script>one") && !archive.contains("private"));
    assert_eq!(get(&limited, "/more/logo.svg?preview").status, 200);
    for rest in ["?zip", "/page.html", "/more/logo.svg?preview"] {
        assert_eq!(get(&limited, rest).status, 410, "{rest}");
    }
    assert!(get(&limited, "").text().contains("no downloads left"));
}

#[test]
fn an_upload_link_adds_files_and_reveals_nothing() {
    let world = World::new();
    let (alice, laptop) = (Web::alice(&world), world.device("laptop"));
    alice.put("docs", "inbox/report.txt", b"alice's");
    let path = link(&alice, json!({ "path": "inbox", "kind": "upload", "password": "open sesame" }));
    let link = format!("http://{}{path}", world.web());
    let file = |name: &str, bytes: &[u8]| {
        let path = world.dir.path().join(name);
        fs::write(&path, bytes).expect("it is written");
        path.display().to_string()
    };
    let (report, large) = (file("report.txt", b"a stranger's"), file("large.bin", &vec![b'x'; 6_000_000]));
    let with_password = |args: &[&str]| curl(&[&["--user", ":open sesame"], args].concat());
    let folder = format!("{link}/");
    assert_eq!(curl(&["--upload-file", &report, &folder]).0, 403);
    assert_eq!(curl(&["--user", ":wrong", "--form", &format!("file=@{report}"), &link]).0, 403);

    // A name that is taken gets the same answer as a free one.
    let taken = with_password(&["--upload-file", &report, &folder]);
    assert_eq!(
        (taken.0, &taken),
        (201, &with_password(&["--upload-file", &report, &format!("{link}/new.txt")]))
    );
    let (status, page) =
        with_password(&["--form", &format!("file=@{large}"), "--form", &format!("file=@{report}"), &link]);
    assert!(status == 200 && page.contains("2 files were received") && !page.contains("(3)"), "{page}");
    assert_eq!(with_password(&["--upload-file", &report, &format!("{link}/..%2Fout.txt")]).0, 400);
    let cut = "--b\r\ncontent-disposition: form-data; name=\"file\"; filename=\"cut.txt\"\r\n\r\nhalf";
    assert_eq!(
        with_password(&[
            "--header",
            "content-type: multipart/form-data; boundary=b",
            "--data-binary",
            cut,
            &link
        ])
        .0,
        400
    );
    let names = ["large.bin", "new.txt", "report (2).txt", "report (3).txt", "report.txt"];
    assert_eq!(alice.names("docs", "inbox"), names);
    assert_eq!(content(&alice, "docs", "inbox/report.txt"), "alice's");
    assert_eq!(content(&alice, "docs", "inbox/large.bin").len(), 6_000_000);
    for rest in ["", "/", "?zip", "/report.txt", "/report.txt?view"] {
        let (_, page) = with_password(&[&format!("{link}{rest}")]);
        assert!(page.contains("<html") && !page.contains("report"), "{rest}: {page}");
    }

    world.operate(&["user", "quota", "alice", "7000000"]);
    for args in [["--upload-file", &large, &folder], ["--form", &format!("file=@{large}"), &link]] {
        let (status, text) = with_password(&args);
        assert!(status == 507 && text.contains("not have enough storage"), "{status}: {text}");
    }
    assert_eq!(alice.names("docs", "inbox"), names);

    assert_eq!(laptop.run(&["link", "list", "docs"]), "", "hf would show it as a download link");
    let links = ok(alice.get("/links", &[("space", "docs")]));
    assert_eq!(each(&links, "kind"), ["upload"]);
    ok(alice.send("DELETE", &url(&format!("/links/{}", each(&links, "id")[0]), &[("space", "docs")]), b""));
    assert_eq!(with_password(&["--upload-file", &report, &folder]).0, 404);
}
