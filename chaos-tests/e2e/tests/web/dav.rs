//! WebDAV: litmus, rclone, locks across gateways, permissions, and uploads that fail.

use crate::client::{Web, ok};
use holdfast_e2e::{
    can,
    client::{Response, exchange},
    devices::{PASSWORD, World},
    eventually,
    hosts::{Host, Operator},
    noise, succeeds,
};
use serde_json::json;
use std::{
    fs,
    io::{Read, Write},
    net::{Shutdown, TcpStream},
    process::Command,
    time::{Duration, UNIX_EPOCH},
};

const LOCK: &[u8] =
    b"<lockinfo xmlns='DAV:'><lockscope><exclusive/></lockscope><locktype><write/></locktype>\
    <owner>a test</owner></lockinfo>";

const SET_COLOR: &[u8] =
    b"<propertyupdate xmlns='DAV:'><set><prop><color xmlns='urn:test'>green</color></prop></set></propertyupdate>";

#[track_caller]
fn expect(status: u16, web: &Web, method: &str, path: &str, body: &[u8]) -> Response {
    let response = web.raw(method, &format!("/dav/{path}"), body);
    assert_eq!(response.status, status, "{method} {path}: {}", response.text());
    response
}

#[track_caller]
fn listing(web: &Web, path: &str) -> String {
    expect(207, &web.with("depth", "1"), "PROPFIND", path, b"").text()
}

fn to(web: &Web, path: &str) -> Web {
    web.with("destination", &format!("http://{}/dav/{path}", web.address))
}

fn app_password(browser: &Web) -> String {
    let created = ok(browser.json("POST", "/account/app-passwords", json!({ "name": "dav" })));
    created["password"].as_str().expect("a password").to_owned()
}

fn share(owner: &Web, path: &str, user: &str, role: &str) {
    ok(owner.json("PUT", "/shares", json!({ "space": "docs", "path": path, "user": user, "role": role })));
}

#[track_caller]
fn output_of(command: &mut Command) -> String {
    let output = command.output().expect("the program starts");
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{text}\n{}", String::from_utf8_lossy(&output.stderr));
    text
}

#[test]
fn all_litmus_suites_pass() {
    if !can("litmus", || succeeds("litmus", &["--version"])) {
        return;
    }
    let world = World::new();
    let password = app_password(&Web::alice(&world));
    let url = format!("http://{}/dav/docs/", world.web());
    let mut litmus = Command::new("litmus");
    let report = output_of(litmus.args(["-k", &url, "alice", &password]).current_dir(world.dir.path()));
    println!("{report}");
    for (suite, tests) in [("basic", 16), ("copymove", 13), ("props", 30), ("locks", 41), ("http", 4)] {
        let summary = format!("summary for `{suite}': of {tests} tests run: {tests} passed, 0 failed");
        assert!(report.contains(&summary), "{suite} did not pass");
    }
}

#[test]
fn rclone_copies_a_tree_and_gets_it_back() {
    if !can("rclone", || succeeds("rclone", &["version"])) {
        return;
    }
    let world = World::new();
    let alice = Web::alice(&world);
    let (source, back) = (world.dir.path().join("source"), world.dir.path().join("back"));
    for folder in ["empty folder", "a/b/ü #1", "many"] {
        fs::create_dir_all(source.join(folder)).unwrap();
    }
    let odd =
        ["100% + more?.txt", "a&b <c> \"d\" 'e'", " spaces ", "日本語 😀", "%2F;x=1", "back\\slash", ".dot."];
    for name in odd {
        fs::write(source.join("a/b/ü #1").join(name), name).unwrap();
    }
    // More than one page of a listing.
    for number in 0..130 {
        fs::write(source.join(format!("many/{number}")), "").unwrap();
    }
    let modified = UNIX_EPOCH + Duration::from_secs(1_600_000_000);
    fs::write(source.join("large"), noise(1, 20 << 20)).unwrap();
    fs::File::open(source.join("large")).unwrap().set_modified(modified).unwrap();

    let password = output_of(Command::new("rclone").args(["obscure", "--", &app_password(&alice)]));
    let rclone = |args: &[&str]| {
        let mut command = Command::new("rclone");
        command.args(args).args(["--config", "", "--retries", "1", "--low-level-retries", "1"]);
        command.args(["--webdav-url", &format!("http://{}/dav/", world.web()), "--webdav-user", "alice"]);
        command.args(["--webdav-vendor", "owncloud", &format!("--webdav-pass={}", password.trim())]);
        output_of(command.current_dir(world.dir.path()))
    };
    rclone(&["copy", "--create-empty-src-dirs", "source", ":webdav:docs/first"]);
    rclone(&["moveto", ":webdav:docs/first", ":webdav:docs/tree"]);
    assert_eq!(alice.names("docs", ""), ["tree"]);
    // The large file comes back in ranges.
    rclone(&["copy", "--create-empty-src-dirs", "--multi-thread-cutoff", "5M", ":webdav:docs/tree", "back"]);
    output_of(Command::new("diff").arg("-r").args([&source, &back]));
    assert_eq!(fs::metadata(back.join("large")).unwrap().modified().unwrap(), modified);
    rclone(&["purge", ":webdav:docs/tree"]);
    assert!(alice.names("docs", "").is_empty());
}

#[test]
fn a_lock_holds_on_another_gateway_and_through_a_share() {
    let dir = tempfile::tempdir().unwrap();
    let (_operator, hosts) = Operator::of_three_hosts(dir.path(), "web = \"127.0.0.1:0\"");
    let printed = |host: &Host, before: &str| {
        let after = || Some(host.log().rsplit_once(before)?.1.split_whitespace().next()?.to_owned());
        eventually("the gateway is ready", || after().is_some());
        after().unwrap()
    };
    let [first, second] = [0, 1].map(|at| printed(&hosts[at], " web=http://"));
    let setup = json!({ "token": printed(&hosts[0], "/setup#"), "user": "alice", "password": PASSWORD });
    let browser = Web::stranger(&first).with_cookie_of(Web::stranger(&first).json("POST", "/setup", setup));
    ok(browser.json("POST", "/spaces", json!({ "name": "docs" })));
    ok(browser.admin("POST", "/users", json!({ "name": "bob", "password": PASSWORD })));
    let one = browser.program("alice");
    let two = Web { address: second.clone(), ..one.clone() };
    let bob = Web::sign_in(&second, "bob").program("bob");
    expect(201, &one, "MKCOL", "docs/team", b"");
    share(&browser, "team", "bob", "editor");

    let locked = expect(201, &one.with("timeout", "Infinite"), "LOCK", "docs/team/plan", LOCK);
    assert!(locked.text().contains("Second-600"), "{}", locked.text());
    let token = &locked.headers["lock-token"];
    let condition = format!("({token})");
    assert!(listing(&two, "docs/team/").contains("a test"));
    expect(423, &two, "PUT", "docs/team/plan", b"no token");
    expect(423, &two, "LOCK", "docs/team", LOCK);
    expect(423, &two, "DELETE", "docs/team", b"");
    expect(423, &to(&two, "docs/other"), "MOVE", "docs/team", b"");
    // The token is of no use to another user.
    expect(423, &bob.with("if", &condition), "PUT", "team%20(alice)/plan", b"bob's");
    expect(409, &bob.with("lock-token", token), "UNLOCK", "team%20(alice)/plan", b"");
    expect(204, &two.with("if", &condition), "PUT", "docs/team/plan", b"alice's");
    expect(204, &two.with("lock-token", token), "UNLOCK", "docs/team/plan", b"");
    expect(204, &one, "PUT", "docs/team/plan", b"free");

    expect(200, &bob.with("timeout", "Second-1"), "LOCK", "team%20(alice)/plan", LOCK);
    eventually("the lock expires", || one.raw("PUT", "/dav/docs/team/plan", b"later").status == 204);
}

#[test]
fn strangers_viewers_and_revoked_passwords_are_refused() {
    let world = World::new();
    let (browser, bobs_browser) = (Web::alice(&world), Web::new_user(&world, "bob"));
    let (alice, bob) = (browser.program("alice"), bobs_browser.program("bob"));
    ok(bobs_browser.json("POST", "/spaces", json!({ "name": "own" })));
    expect(201, &bob, "PUT", "own/mine", b"bob's");
    expect(201, &alice, "MKCOL", "docs/team", b"");
    expect(201, &alice, "PUT", "docs/team/plan", b"the plan");
    expect(201, &alice, "PUT", "docs/secret", b"a secret");

    let writes_fail = |status: u16, web: &Web, folder: &str| {
        let (plan, new) = (format!("{folder}/plan"), format!("{folder}/new"));
        for (method, path, body) in [
            ("PUT", &plan, &b"changed"[..]),
            ("PUT", &new, b"new"),
            ("MKCOL", &new, b""),
            ("DELETE", &plan, b""),
            ("COPY", &plan, b""),
            ("MOVE", &plan, b""),
            ("PROPPATCH", &plan, SET_COLOR),
            ("LOCK", &plan, LOCK),
            ("LOCK", &new, LOCK),
        ] {
            expect(status, &to(web, &new), method, path, body);
        }
        expect(status, &to(web, "own/taken"), "MOVE", &plan, b"");
        expect(status, &to(web, &plan), "COPY", "own/mine", b"");
    };
    let all_fail = |status: u16, web: &Web, folder: &str| {
        writes_fail(status, web, folder);
        expect(status, web, "GET", &format!("{folder}/plan"), b"");
        expect(status, web, "PROPFIND", folder, b"");
    };
    // Neither a cookie nor the account's password is accepted.
    for web in [&Web::stranger(world.web()), &browser, &Web::basic(world.web(), "alice", PASSWORD)] {
        all_fail(401, web, "docs/team");
    }
    assert!(expect(401, &browser, "PROPFIND", "", b"").headers["www-authenticate"].starts_with("Basic "));
    all_fail(404, &bob, "docs/team");
    assert!(!listing(&bob, "").contains("docs"));

    share(&browser, "team", "bob", "viewer");
    assert!(listing(&bob, "").contains("/dav/team%20%28alice%29/"));
    assert_eq!(expect(200, &bob, "GET", "team%20(alice)/plan", b"").body, b"the plan");
    writes_fail(403, &bob, "team%20(alice)");
    expect(404, &bob, "GET", "team%20(alice)/../docs/secret", b"");
    expect(400, &bob, "GET", "team%20(alice)/..%2Fsecret", b"");
    assert_eq!(browser.names("docs", "team"), ["plan"]);
    assert_eq!(bobs_browser.names("own", ""), ["mine"]);
    assert_eq!(expect(200, &alice, "GET", "docs/team/plan", b"").body, b"the plan");

    share(&browser, "secret", "bob", "editor");
    assert!(listing(&bob, "secret%20(alice)/").contains("/dav/secret%20%28alice%29/secret<"));
    expect(204, &bob, "PUT", "secret%20(alice)/secret", b"edited");
    expect(403, &bob, "PUT", "secret%20(alice)/other", b"new");

    let credentials = ok(browser.get("/account/credentials", &[]));
    let created = credentials.as_array().unwrap().iter().find(|one| one["kind"] == "app_password").unwrap();
    ok(browser.send("DELETE", &format!("/account/credentials/{}", created["id"].as_str().unwrap()), b""));
    all_fail(401, &alice, "docs/team");
}

#[test]
fn an_address_never_leads_to_another_share() {
    let world = World::new();
    let (browser, bobs_browser) = (Web::alice(&world), Web::new_user(&world, "bob"));
    let (alice, bob) = (browser.program("alice"), bobs_browser.program("bob"));
    for folder in ["first", "second"] {
        expect(201, &alice, "MKCOL", &format!("docs/{folder}"), b"");
        expect(201, &alice, "MKCOL", &format!("docs/{folder}/team"), b"");
        expect(201, &alice, "PUT", &format!("docs/{folder}/team/plan"), folder.as_bytes());
        share(&browser, &format!("{folder}/team"), "bob", "editor");
        assert_eq!(expect(200, &bob, "GET", "team%20(alice)/plan", b"").body, b"first");
    }
    expect(204, &alice, "DELETE", "docs/first", b"");
    expect(404, &bob, "GET", "team%20(alice)/plan", b"");
    assert!(listing(&bob, "").contains("/dav/team%20%28alice%2C%20"));
}

#[test]
fn a_failed_upload_leaves_the_old_file() {
    let world = World::new();
    world.operate(&["user", "quota", "alice", "100000"]);
    let browser = Web::alice(&world);
    let alice = browser.program("alice");
    let chunked = |web: &Web, path: &str, bytes: &[u8]| {
        let head = web.head("PUT", path, 0).replace("content-length: 0", "transfer-encoding: chunked");
        let body = [format!("{:x}\r\n", bytes.len()).as_bytes(), bytes, b"\r\n0\r\n\r\n"].concat();
        exchange(&web.address, head.as_bytes(), &body, false).unwrap().status
    };
    let finder = alice.with("x-expected-entity-length", "3");
    assert_eq!(chunked(&alice, "/dav/docs/file", b"unknown length"), 201);
    assert_eq!(chunked(&finder, "/dav/docs/file", b"old"), 204);

    for path in ["/dav/docs/file", "/dav/docs/new"] {
        assert_eq!(chunked(&finder, path, b"1"), 400);
        assert_eq!(chunked(&finder, path, b"1234"), 400);
        assert_eq!(chunked(&alice, path, &noise(1, 100_001)), 507);
        assert_eq!(alice.raw("PUT", path, &noise(1, 100_001)).status, 507);
        let mut cut = TcpStream::connect(world.web()).unwrap();
        cut.write_all(format!("{}half", alice.head("PUT", path, 8)).as_bytes()).unwrap();
        cut.shutdown(Shutdown::Write).unwrap();
        let mut answer = String::new();
        let _closed = cut.read_to_string(&mut answer);
        assert!(!answer.starts_with("HTTP/1.1 2"), "{answer}");
    }
    expect(412, &alice.with("if-match", "\"other\""), "PUT", "docs/file", b"new");
    expect(412, &alice.with("if-none-match", "*"), "PUT", "docs/file", b"new");
    expect(400, &alice.with("content-range", "bytes 0-0/3"), "PUT", "docs/file", b"n");
    assert_eq!(browser.names("docs", ""), ["file"]);
    assert_eq!(expect(200, &alice, "GET", "docs/file", b"").body, b"old");

    let ask = b"<propfind xmlns='DAV:'><prop><quota-used-bytes/><quota-available-bytes/></prop></propfind>";
    let quota = expect(207, &alice.with("depth", "0"), "PROPFIND", "docs/", ask);
    let number = |name: &str| quota.elements(name)[0].parse::<u64>().unwrap();
    assert!(number("D:quota-used-bytes") >= 3);
    assert_eq!(number("D:quota-used-bytes") + number("D:quota-available-bytes"), 100_000);
}

#[test]
fn downloads_properties_and_bad_requests() {
    let world = World::new();
    let alice = Web::alice(&world).program("alice");
    let etag = expect(201, &alice, "PUT", "docs/page.html", b"<script>1</script>").headers["etag"].clone();
    let page = expect(200, &alice, "GET", "docs/page.html", b"");
    assert_eq!(page.headers["content-type"], "application/octet-stream");
    assert_eq!(page.headers["content-disposition"], "attachment");
    assert_eq!(page.headers["x-content-type-options"], "nosniff");
    assert!(page.headers["content-security-policy"].starts_with("sandbox"));
    expect(405, &alice, "GET", "docs/", b"");
    expect(304, &alice.with("if-none-match", &etag), "HEAD", "docs/page.html", b"");
    let range = |range: &str| alice.with("range", range);
    assert_eq!(expect(206, &range("bytes=1-6"), "GET", "docs/page.html", b"").body, b"script");
    assert_eq!(
        expect(206, &range(&format!("bytes=0-{}", u64::MAX)), "GET", "docs/page.html", b"").body,
        page.body
    );
    let stale = range("bytes=1-6").with("if-range", "\"other\"");
    assert_eq!(expect(200, &stale, "GET", "docs/page.html", b"").body, page.body);
    expect(416, &range("bytes=99-"), "GET", "docs/page.html", b"");

    // Properties survive a new version and a copy.
    expect(207, &alice, "PROPPATCH", "docs/page.html", SET_COLOR);
    expect(204, &alice.with("if-match", &etag), "PUT", "docs/page.html", b"second");
    expect(201, &to(&alice, "docs/copy"), "COPY", "docs/page.html", b"");
    assert_eq!(listing(&alice, "docs/").matches(">green<").count(), 2);
    let set = |property: &str| {
        format!("<propertyupdate xmlns='DAV:'><set><prop>{property}</prop></set></propertyupdate>")
    };
    let time = "Sun, 13 Sep 2020 12:26:40 GMT";
    let windows =
        format!("<Win32LastModifiedTime xmlns='urn:schemas-microsoft-com:'>{time}</Win32LastModifiedTime>");
    expect(207, &alice, "PROPPATCH", "docs/copy", set(&windows).as_bytes());
    assert_eq!(expect(200, &alice, "HEAD", "docs/copy", b"").headers["last-modified"], time);
    let large = set(&format!("<large xmlns='urn:test'>{}</large>", "x".repeat(17_000)));
    expect(507, &alice, "PROPPATCH", "docs/copy", large.as_bytes());

    expect(403, &alice.with("depth", "infinity"), "PROPFIND", "docs/", b"");
    expect(413, &alice, "PROPFIND", "docs/", " ".repeat(66_000).as_bytes());
    expect(413, &alice, "PROPFIND", "docs/", "<a>".repeat(10_000).as_bytes());
    expect(400, &alice, "PROPFIND", "docs/", b"<!DOCTYPE a [<!ENTITY b 'c'>]><a>&b;</a>");
    expect(400, &alice.with("if", "(<urn:open"), "PUT", "docs/copy", b"");
    expect(400, &alice.with("if-match", "\""), "PUT", "docs/copy", b"");
    expect(403, &alice, "DELETE", "docs/", b"");
    expect(403, &to(&alice, ""), "MOVE", "docs/copy", b"");
    // A move over its own folder must not delete that folder.
    expect(201, &alice, "MKCOL", "docs/folder", b"");
    expect(201, &to(&alice, "docs/folder/copy"), "MOVE", "docs/copy", b"");
    expect(400, &to(&alice, "docs/folder"), "MOVE", "docs/folder/copy", b"");
    assert_eq!(expect(200, &alice, "GET", "docs/folder/copy", b"").body, b"second");
}

#[test]
fn a_user_holds_a_bounded_number_of_locks() {
    let world = World::new();
    let alice = Web::alice(&world).program("alice");
    expect(201, &alice, "MKCOL", "docs/folder", b"");
    // At the same time, so that they compete for the space's one record.
    std::thread::scope(|scope| {
        for client in 0..4 {
            let alice = &alice;
            scope.spawn(move || {
                for file in 0..25 {
                    expect(201, alice, "LOCK", &format!("docs/folder/{client}-{file}"), LOCK);
                }
            });
        }
    });
    expect(507, &alice, "LOCK", "docs/more", LOCK);
    expect(404, &alice, "GET", "docs/more", b"");
    // Deleting a file releases its lock.
    let found = expect(207, &alice.with("depth", "0"), "PROPFIND", "docs/folder/0-0", b"").elements("D:href");
    let token = found.iter().find(|href| href.starts_with("urn:uuid:")).unwrap();
    expect(204, &alice.with("if", &format!("(<{token}>)")), "DELETE", "docs/folder/0-0", b"");
    expect(201, &alice, "LOCK", "docs/more", LOCK);
}
