//! File contents and operations by path: downloads, uploads, moves, copies, deletion, ZIP archives and thumbnails.

use crate::client::{Web, ok, refused, url};
use holdfast_e2e::{
    SOON,
    client::{Response, exchange},
    devices::World,
    eventually, noise, put_in_parts,
};
use serde_json::{Value, json};
use std::{
    fs,
    io::{Read, Write},
    net::{Shutdown, TcpStream},
    process::Command,
    time::{Duration, UNIX_EPOCH},
};

const MIB: usize = 1 << 20;

fn at(path: &str) -> [(&str, &str); 2] {
    [("space", "docs"), ("path", path)]
}

#[track_caller]
fn read(web: &Web, space: &str, path: &str) -> Vec<u8> {
    let response = web.get("/content", &[("space", space), ("path", path)]);
    assert_eq!(response.status, 200, "{}", response.text());
    response.body
}

fn upload(web: &Web, path: &str, more: &[(&str, &str)], bytes: &[u8]) -> Response {
    web.send("PUT", &url("/content", &[&at(path), more].concat()), bytes)
}

/// Starts a resumable upload, and returns its path.
#[track_caller]
fn start_upload(web: &Web, path: &str, bytes: usize) -> String {
    let new = json!({ "space": "docs", "path": path, "bytes": bytes, "on_conflict": "keep_both" });
    let upload = ok(web.json("POST", "/uploads", new));
    assert_eq!(upload["piece_bytes"], 8 * MIB);
    format!("/uploads/{}", upload["id"].as_str().expect("an id"))
}

/// Sends half of a body, and waits until the server has dealt with it.
fn cut_off(web: &Web, path: &str, body: &[u8]) {
    let mut stream = TcpStream::connect(&web.address).expect("a connection");
    stream.set_read_timeout(Some(SOON)).expect("a timeout");
    stream.write_all(web.head("PUT", &format!("/api/v1{path}"), body.len()).as_bytes()).expect("it is sent");
    stream.write_all(&body[..body.len() / 2]).expect("it is sent");
    stream.shutdown(Shutdown::Write).expect("it is closed");
    let mut answer = String::new();
    let _reset = stream.read_to_string(&mut answer).is_err();
    assert!(!answer.starts_with("HTTP/1.1 2"), "{answer}");
}

fn python(script: &str, argument: &str) -> Vec<u8> {
    let output = Command::new("python3").args(["-c", script, argument]).output().expect("python3 runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}

#[test]
fn files_are_the_same_through_the_web_s3_and_sync() {
    let world = World::with(&["--encrypt"]);
    let [device] = world.devices(["laptop"]);
    let (alice, bytes) = (Web::sign_in(world.web(), "alice"), noise(1, 2 * MIB));
    let found = ok(upload(&alice, "a/b/web.bin", &[("modified_ms", "1500000000123")], &bytes));
    assert_eq!(found["entry"]["modified_ms"], 1_500_000_000_123_u64);
    assert_eq!(ok(alice.get("/files/entry", &at("a/b/web.bin"))), found["entry"]);
    assert!(world.client().request("GET", "/docs/a/b/web.bin", &[], b"").body == bytes);
    device.write("device.txt", "from the device");
    eventually("both files sync", || {
        device.has("a/b/web.bin") && alice.get("/content", &at("device.txt")).body == b"from the device"
    });
    let synced = device.root.join("a/b/web.bin");
    assert!(fs::read(&synced).expect("the file") == bytes);
    let modified = fs::metadata(&synced).and_then(|file| file.modified()).expect("a time");
    assert_eq!(modified, UNIX_EPOCH + Duration::from_millis(1_500_000_000_123));

    let parts = [noise(2, 5 * MIB), noise(3, 100)];
    put_in_parts(&world.client(), "/docs/parts.mp4", &[], &parts);
    let ranged = |range: &str| alice.with("range", range);
    let across = ranged("bytes=5242870-5242889").get("/content", &at("parts.mp4"));
    assert_eq!(
        (across.status, across.headers["content-range"].as_str()),
        (206, "bytes 5242870-5242889/5242980")
    );
    assert_eq!(across.body, parts.concat()[5_242_870..5_242_890]);
    assert_eq!(ranged("bytes=-100").get("/content", &at("parts.mp4")).body, parts[1]);
    refused(ranged("bytes=5242980-").get("/content", &at("parts.mp4")), 416);
    let stale = ranged("bytes=0-1").with("if-range", "\"other\"").get("/content", &at("device.txt"));
    assert_eq!((stale.status, stale.body.len()), (200, 15));
    let head = alice.send("HEAD", &url("/content", &at("parts.mp4")), b"");
    assert_eq!([&head.headers["content-length"], &head.headers["content-type"]], ["5242980", "video/mp4"]);
    assert_eq!(
        alice.with("if-none-match", &head.headers["etag"]).get("/content", &at("parts.mp4")).status,
        304
    );

    let first = alice.put("docs", "note.txt", b"one");
    refused(upload(&alice, "note.txt", &[], b"two"), 409);
    assert_eq!(ok(upload(&alice, "note.txt", &[("on_conflict", "keep_both")], b""))["path"], "note (2).txt");
    alice.put("docs", "note.txt", b"three");
    let version = [("version", first["entry"]["version"].as_str().expect("a version"))];
    assert_eq!(alice.get("/content", &[&at("note.txt")[..], &version].concat()).body, b"one");
    assert_eq!(read(&alice, "docs", "note (2).txt"), b"");

    // Simultaneous uploads of one name each keep their own bytes.
    std::thread::scope(|scope| {
        for seed in 10..16 {
            let alice = &alice;
            scope.spawn(move || {
                let bytes = noise(seed, 50_000);
                let found = ok(upload(alice, "race/same", &[("on_conflict", "keep_both")], &bytes));
                assert!(read(alice, "docs", found["path"].as_str().expect("a path")) == bytes);
            });
        }
    });
    assert_eq!(alice.names("docs", "race").len(), 6);

    let head = alice.head("PUT", &url("/api/v1/content", &at("chunked.txt")), 0);
    let head = head.replace("content-length: 0", "transfer-encoding: chunked");
    ok(exchange(&alice.address, head.as_bytes(), b"2\r\nab\r\n1\r\nc\r\n0\r\n\r\n", false)
        .expect("an answer"));
    assert_eq!(read(&alice, "docs", "chunked.txt"), b"abc");

    let customer_key = [
        ("x-amz-server-side-encryption-customer-algorithm", "AES256"),
        ("x-amz-server-side-encryption-customer-key", "pO3upElrwuEXSoFwCfnZPdSsmt/xWeFa0N9KgDijwVs="),
        ("x-amz-server-side-encryption-customer-key-md5", "DWygnHRtgiJ77HCm+1rvHw=="),
    ];
    assert_eq!(world.client().with_headers("PUT", "/docs/own/key", &customer_key, b"secret").status, 200);
    assert!(refused(alice.get("/content", &at("own/key")), 400).contains("SSE-C"));
    assert!(refused(alice.get("/zip", &at("own")), 400).contains("SSE-C"));
}

#[test]
fn an_upload_resumes_after_a_cut_and_a_restart_and_fits_the_quota_once() {
    let mut world = World::new();
    let (alice, bob, bytes) = (Web::alice(&world), Web::new_user(&world, "bob"), noise(4, 9 * MIB));
    ok(alice.json("PUT", "/shares", json!({ "space": "docs", "path": "", "user": "bob", "role": "editor" })));
    world.operate(&["user", "quota", "alice", &(10 * MIB).to_string()]);
    cut_off(&alice, &url("/content", &at("cut.bin")), &bytes[..3 * MIB]);
    cut_off(&alice, &url("/content", &at("cut.txt")), b"a short file");

    let id = start_upload(&alice, "big.bin", bytes.len());
    let (piece, complete) = (|number: u32| format!("{id}/pieces/{number}"), format!("{id}/complete"));
    cut_off(&alice, &piece(1), &bytes[..8 * MIB]);
    ok(alice.send("PUT", &piece(2), &bytes[8 * MIB..]));
    for number in [0, 1, 3] {
        refused(alice.send("PUT", &piece(number), b"wrong"), 400);
    }
    refused(alice.send("POST", &complete, b""), 409);
    for (method, path) in [("GET", &id), ("DELETE", &id), ("PUT", &piece(1)), ("POST", &complete)] {
        refused(bob.send(method, path, b""), 404);
    }
    assert!(alice.names("docs", "").is_empty());

    world.server.take().expect("it runs").kill();
    world.start();
    let alice = Web { address: world.web().to_owned(), ..alice };
    assert_eq!(ok(alice.send("GET", &id, b""))["received"], json!([2]));
    ok(alice.send("PUT", &piece(1), &bytes[..8 * MIB]));
    alice.put("docs", "big.bin", b"came first");
    assert_eq!(ok(alice.send("POST", &complete, b""))["path"], "big (2).bin");
    assert!(read(&alice, "docs", "big (2).bin") == bytes);
    refused(alice.send("GET", &id, b""), 404);
    assert_eq!(ok(alice.get("/account", &[]))["used_bytes"], bytes.len() + 10);

    let too_much = json!({ "space": "docs", "path": "more.bin", "bytes": 2 * MIB });
    assert!(refused(alice.json("POST", "/uploads", too_much), 507).contains("quota"));
    refused(
        alice.json("POST", "/files/copy", json!({ "space": "docs", "from": "big (2).bin", "to": "c" })),
        507,
    );
    world.operate(&["user", "quota", "alice", &(bytes.len() + 20).to_string()]);
    refused(upload(&alice, "more.txt", &[], &[0; 11]), 507);
    assert_eq!(alice.names("docs", ""), ["big (2).bin", "big.bin"]);
}

#[test]
fn an_abandoned_upload_expires_and_frees_its_quota() {
    let world = World::with(&["--lifecycle-day", "1"]);
    let alice = Web::alice(&world);
    world.operate(&["user", "quota", "alice", "100"]);
    let id = start_upload(&alice, "left.txt", 5);
    ok(alice.send("PUT", &format!("{id}/pieces/1"), b"12345"));
    assert_eq!(ok(alice.get("/account", &[]))["used_bytes"], 5);
    let finished = start_upload(&alice, "finished.txt", 3);
    ok(alice.send("PUT", &format!("{finished}/pieces/1"), b"abc"));
    ok(alice.send("POST", &format!("{finished}/complete"), b""));
    refused(alice.send("GET", &finished, b""), 404);
    eventually("the upload expires", || alice.send("GET", &id, b"").status == 404);
    assert_eq!(ok(alice.get("/account", &[]))["used_bytes"], 3);
    assert_eq!(read(&alice, "docs", "finished.txt"), b"abc");
}

#[test]
fn folders_are_moved_copied_deleted_and_restored() {
    let world = World::new();
    let (alice, bytes) = (Web::alice(&world), noise(5, 100_000));
    world.device("laptop").run(&["spaces", "create", "vault", "--encrypted"]);
    let post = |action: &str, mut body: Value| {
        body["space"] = json!("docs");
        alice.json("POST", &format!("/files/{action}"), body)
    };
    alice.put("docs", "a/data.bin", &bytes);
    alice.put("docs", "a/sub/note.txt", b"note");
    // More names than one page of a walk.
    for (from, to) in [("a/sub", "a/many/0"), ("a/many/0", "a/many/1")] {
        ok(post("copy", json!({ "from": from, "to": to })));
    }
    for number in 0..5 {
        ok(post("copy", json!({ "from": "a/many", "to": "twin" })));
        ok(post("move", json!({ "from": "twin", "to": format!("a/many/twin{number}") })));
    }
    ok(post("folder", json!({ "path": "a/empty/inner" })));
    refused(post("folder", json!({ "path": "a/empty" })), 409);
    assert!(refused(post("folder", json!({ "path": "a/data.bin/x/y" })), 409).contains("is a file"));
    for action in ["move", "copy"] {
        assert!(refused(post(action, json!({ "from": "a", "to": "a/sub/a" })), 400).contains("into itself"));
        refused(post(action, json!({ "from": "a/sub", "to": "a", "on_conflict": "replace" })), 400);
        refused(post(action, json!({ "from": "a/sub", "to": "a/empty" })), 409);
        refused(post(action, json!({ "from": "missing", "to": "b" })), 404);
    }
    let id = ok(alice.get("/files/entry", &at("a")))["id"].clone();
    assert_eq!(ok(post("move", json!({ "from": "a", "to": "b" })))["entry"]["id"], id);

    alice.put("docs", "b/old.txt", b"old");
    ok(post("delete", json!({ "paths": ["b/old.txt"] })));
    let target = alice.put("docs", "b/target.txt", b"before");
    alice.put("docs", "draft.txt", b"after");
    let moved =
        ok(post("move", json!({ "from": "draft.txt", "to": "b/target.txt", "on_conflict": "replace" })));
    assert_eq!(moved["entry"]["id"], target["entry"]["id"]);
    let deleted = ok(post("delete", json!({ "paths": ["b", "missing"] })));
    assert_eq!((&deleted["files"], alice.names("docs", "").len()), (&json!(67), 0));
    assert_eq!(
        ok(post("undelete", json!({ "paths": ["b"], "since_ms": deleted["deleted_ms"] })))["files"],
        67
    );

    ok(post("move", json!({ "from": "b", "to": "c", "to_space": "vault" })));
    assert!(alice.names("docs", "").is_empty());
    assert_eq!(alice.names("vault", "c"), ["data.bin", "empty", "many", "sub", "target.txt"]);
    assert_eq!(alice.names("vault", "c/empty"), ["inner"]);
    assert!(read(&alice, "vault", "c/data.bin") == bytes);
    assert_eq!(read(&alice, "vault", "c/target.txt"), b"after");
    assert_eq!(read(&alice, "vault", "c/many/twin4/twin3/1/note.txt"), b"note");
}

#[test]
fn a_viewer_changes_nothing_and_names_do_no_harm() {
    let world = World::new();
    let (alice, bob) = (Web::alice(&world), Web::new_user(&world, "bob"));
    alice.put("docs", "team/plan.txt", b"plan");
    alice.put("docs", "private.txt", b"private");
    ok(alice.json(
        "PUT",
        "/shares",
        json!({ "space": "docs", "path": "team", "user": "bob", "role": "viewer" }),
    ));
    let space = "docs/team";
    assert_eq!(read(&bob, space, "plan.txt"), b"plan");
    refused(bob.get("/content", &at("private.txt")), 404);
    refused(bob.get("/content", &[("space", space), ("path", "../private.txt")]), 400);
    refused(bob.get("/zip", &[("space", space), ("path", ""), ("name", "..")]), 400);
    refused(bob.send("PUT", &url("/content", &[("space", space), ("path", "new")]), b"x"), 403);
    let all = json!({ "space": space, "path": "new", "bytes": 1, "from": "plan.txt", "to": "new", "paths": ["plan.txt"] });
    for route in ["/uploads", "/files/folder", "/files/move", "/files/copy", "/files/delete"] {
        refused(bob.json("POST", route, all.clone()), 403);
    }
    ok(alice.json("POST", "/files/delete", json!({ "space": "docs", "paths": ["team/plan.txt"] })));
    refused(bob.json("POST", "/files/undelete", all), 403);

    for path in ["", ".", "a/../b", "a//b", "/a", "a/", "a\0b", &"x".repeat(256), &["x"; 600].join("/")] {
        refused(upload(&alice, path, &[], b"x"), 400);
        refused(alice.json("POST", "/files/folder", json!({ "space": "docs", "path": path })), 400);
    }
    refused(upload(&alice, "a", &[("modified_ms", &i64::MAX.to_string())], b"x"), 400);
    let name = "é\"\r\nx: y.html";
    alice.put("docs", name, b"<script>alert(1)</script>");
    let headers = alice.get("/content", &at(name)).headers;
    let disposition = "attachment; filename=\"____x: y.html\"; filename*=UTF-8''%C3%A9%22__x%3A%20y.html";
    assert_eq!(headers["content-disposition"], disposition);
    assert_eq!(headers["content-type"], "application/octet-stream");
    assert_eq!(headers["content-security-policy"], "sandbox; default-src 'none'");
    assert_eq!(headers["x-content-type-options"], "nosniff");
}

#[test]
fn archives_unzip_and_thumbnails_are_upright_and_bounded() {
    let world = World::new();
    let alice = Web::alice(&world);
    alice.put("docs", "top/sub/Größe.bin", &noise(6, 2 * MIB));
    alice.put("docs", "top/zero", b"");
    ok(alice.json("POST", "/files/folder", json!({ "space": "docs", "path": "top/empty" })));
    world.client().put("/docs/top/../..\\evil", b"evil");
    let unzip = |more: &[(&str, &str)]| {
        let (response, file) =
            (alice.get("/zip", &[&at("top"), more].concat()), world.dir.path().join("a.zip"));
        assert_eq!(response.status, 200, "{}", response.text());
        fs::write(&file, response.body).expect("it is written");
        let list = "import json, sys, zipfile; z = zipfile.ZipFile(sys.argv[1]); \
            print(json.dumps({name: len(z.read(name)) for name in z.namelist()}))";
        serde_json::from_slice::<Value>(&python(list, &file.display().to_string())).expect("JSON")
    };
    let all =
        json!({ "___/": 0, "___/.._evil": 4, "empty/": 0, "sub/": 0, "sub/Größe.bin": 2 * MIB, "zero": 0 });
    assert_eq!(unzip(&[]), all);
    assert_eq!(unzip(&[("name", "zero"), ("name", "empty")]), json!({ "empty/": 0, "zero": 0 }));
    refused(alice.get("/zip", &[("space", "docs"), ("path", "top"), ("name", "missing")]), 404);

    // 600 x 300 pixels, whatever the header claims, and an EXIF tag that turns them by 90 degrees.
    let png = r"
import struct, sys, zlib
width, height, color = map(int, sys.argv[1].split())
chunk = lambda data: struct.pack('>I', len(data) - 4) + data + struct.pack('>I', zlib.crc32(data))
chunks = [b'IHDR' + struct.pack('>IIBBBBB', width, height, 8, color, 0, 0, 0),
    b'eXIfMM' + struct.pack('>HIHHHIHHI', 42, 8, 1, 274, 3, 1, 6, 0, 0),
    b'IDAT' + zlib.compress(bytes(300 * (1 + 600 * (4 if color == 6 else 3)))), b'IEND']
sys.stdout.buffer.write(b'\x89PNG\r\n\x1a\n' + b''.join(map(chunk, chunks)))";
    for (name, header) in
        [("clear.png", "600 300 6"), ("opaque.png", "600 300 2"), ("bomb.png", "30000 30000 6")]
    {
        alice.put("docs", name, &python(png, header));
    }
    let thumbnail = alice.get("/thumbnail", &at("clear.png"));
    assert_eq!(thumbnail.headers["content-type"], "image/png", "{}", thumbnail.text());
    assert_eq!(thumbnail.body[16..24], [128_u32.to_be_bytes(), 256_u32.to_be_bytes()].concat());
    let cached = alice.with("if-none-match", &thumbnail.headers["etag"]);
    assert_eq!(cached.get("/thumbnail", &at("clear.png")).status, 304);
    let jpeg = alice.get("/thumbnail", &at("opaque.png"));
    alice.put("docs", "again.jpg", &jpeg.body);
    assert_eq!(alice.get("/thumbnail", &at("again.jpg")).headers["content-type"], "image/jpeg");
    assert!(refused(alice.get("/thumbnail", &at("bomb.png")), 400).contains("too large"));
    assert!(refused(alice.get("/thumbnail", &at("top/zero")), 400).contains("damaged"));
    refused(alice.get("/thumbnail", &[("space", "docs"), ("path", "clear.png"), ("size", "9")]), 400);
}

#[test]
fn a_digest_is_made_from_the_hashes_of_blocks() {
    use sha2::{Digest, Sha256};
    const BLOCK: usize = 4 << 20;
    let world = World::new();
    let alice = Web::alice(&world);
    for length in [0, 5, BLOCK, BLOCK + 1] {
        let (path, content) = (length.to_string(), holdfast_e2e::noise(1, length));
        let version = alice.put("docs", &path, &content)["entry"]["version"].take();
        let digest =
            hex::encode(Sha256::digest(Vec::from_iter(content.chunks(BLOCK).flat_map(Sha256::digest))));
        let answer = ok(alice.get("/content/digest", &[("space", "docs"), ("path", &path)]));
        assert_eq!(answer, json!({ "digest": digest, "version": version }), "{length} bytes");
    }
}
