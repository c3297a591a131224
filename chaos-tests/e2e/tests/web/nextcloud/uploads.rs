//! Chunked uploads, as each app sends them.

use super::{App, android, expect, personal_space};
use crate::client::Web;
use holdfast_e2e::{client::Response, devices::World, noise};
use std::{
    io::{Read, Write},
    net::TcpStream,
};

const SHA1: &str = "SHA1:2aae6c35c94fcfb415dbe95f408b9ce91ee846ed";

/// The MD5 of `clip.mp4`, `1700000000123` and `11`: a name, a time in milliseconds and a length.
const ANDROID_ID: &str = "2ea672ffb313fe591f45c47bea003992";

/// The browser and an app of bob, who has only a personal space.
fn bob(world: &World) -> (Web, App) {
    let browser = Web::new_user(world, "bob");
    personal_space(&browser);
    let app = App::new(&browser, "bob");
    (browser, app)
}

fn send(app: &App, method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]) -> Response {
    app.request(method, &app.target("uploads", path), headers, body)
}

#[track_caller]
fn put_chunk(app: &App, id: &str, name: &str, bytes: &[u8]) {
    expect(201, send(app, "PUT", &format!("{id}/{name}"), &[], bytes));
}

fn finish(app: &App, id: &str, path: &str, headers: &[(&str, &str)]) -> Response {
    let destination = app.target("files", path);
    let mut all = vec![("destination", destination.as_str())];
    all.extend_from_slice(headers);
    send(app, "MOVE", &format!("{id}/.file"), &all, b"")
}

/// Each chunk as `NAME SIZE`.
#[track_caller]
fn chunks(app: &App, id: &str) -> Vec<String> {
    let entries = app.propfind(&app.target("uploads", id), 1, &["d:resourcetype", "d:getcontentlength"]);
    assert!(entries[0].is_folder());
    entries[1..]
        .iter()
        .map(|chunk| format!("{} {}", chunk.name(), chunk.text("d:getcontentlength")))
        .collect()
}

#[test]
fn every_dialect_of_chunk_names_is_listed_and_assembled() {
    let world = World::new();
    let (_, app) = bob(&world);
    for (id, sends_destination, first, second) in [
        ("desktop", true, "00001", "00002"),
        ("old-desktop", false, "0000000000000000", "0000000000000001"),
        ("offsets", false, "0000000000000000", "0000000000000005"),
        ("ios", true, "1", "2"),
        ("rclone", false, "000000000000000-000000000000004", "000000000000005-000000000000010"),
        ("nc-py-api", false, "000000000000000-000000000000005", "000000000000005-000000000000011"),
    ] {
        let url = format!("http://{}{}", world.web(), app.target("files", id));
        let headers = Vec::from_iter(sends_destination.then_some(("destination", url.as_str())));
        expect(404, send(&app, "PROPFIND", id, &[("depth", "0")], b""));
        expect(201, send(&app, "MKCOL", id, &headers, b""));
        put_chunk(&app, id, second, b" world");
        // A chunk with the number 1 can be the first, so only the total length shows that one is missing.
        let total = Vec::from_iter((second.parse() == Ok(1)).then_some(("oc-total-length", "11")));
        expect(409, finish(&app, id, id, &total));
        put_chunk(&app, id, first, b"hello");
        expect(405, send(&app, "MKCOL", id, &headers, b""));
        assert_eq!(chunks(&app, id), [format!("{first} 5"), format!("{second} 6")]);

        let headers = [("x-oc-mtime", "1700000000"), ("oc-checksum", SHA1)];
        let answer = expect(201, finish(&app, id, id, &headers));
        let file = app.stat(id);
        assert_eq!(answer.headers["oc-fileid"], file.text("oc:id"));
        assert_eq!(answer.headers["etag"], file.text("d:getetag"));
        assert_eq!(file.text("d:getlastmodified"), "Tue, 14 Nov 2023 22:13:20 GMT");
        assert_eq!(file.text("oc:checksums"), SHA1);
        expect(404, finish(&app, id, id, &headers));
        assert_eq!(app.read(id), b"hello world");
    }

    expect(201, send(&app, "MKCOL", "empty", &[], b""));
    // The iOS app creates an expired folder again, and sends only the chunks that it has not sent before.
    expect(409, finish(&app, "empty", "ios", &[("oc-total-length", "11")]));
    expect(201, finish(&app, "empty", "empty", &[]));
    assert_eq!(app.read("empty"), b"");
}

#[test]
fn the_desktop_app_resumes_after_a_restart_and_cannot_overwrite_a_newer_version() {
    let mut world = World::new();
    let ((_, app), bytes) = (bob(&world), noise(1, 3 << 20));
    let (first, second) = bytes.split_at(2 << 20);
    app.put("big", b"old");
    let condition =
        |app: &App| format!("<{}> ([{}])", app.target("files", "big"), app.stat("big").text("d:getetag"));
    let outdated = condition(&app);
    expect(201, send(&app, "MKCOL", "7", &[], b""));
    put_chunk(&app, "7", "00001", first);
    put_chunk(&app, "7", "00003", b"stale");
    world.operate(&["quota", "bucket", "bob", "--size", "2500kB"]);
    expect(507, send(&app, "PUT", "7/00002", &[], second));
    world.operate(&["quota", "bucket", "bob", "--size", "none"]);

    world.server.take().expect("it runs").kill();
    world.start();
    let app = App::with_password(world.web(), "bob", &app.password);
    assert_eq!(chunks(&app, "7"), ["00001 2097152", "00003 5"]);
    expect(204, send(&app, "DELETE", "7/00003", &[], b""));
    put_chunk(&app, "7", "00002", second);
    app.put("big", b"newer");
    expect(412, finish(&app, "7", "big", &[("if", outdated.as_str())]));
    expect(
        204,
        finish(&app, "7", "big", &[("if", condition(&app).as_str()), ("oc-total-length", "3145728")]),
    );
    assert!(app.read("big") == bytes);
    expect(404, send(&app, "DELETE", "7", &[], b""));
}

#[test]
fn an_android_upload_without_its_last_byte_is_refused() {
    let world = World::new();
    let ((_, app), time) = (bob(&world), [("x-oc-mtime", "1700000000")]);
    expect(201, send(&app, "MKCOL", ANDROID_ID, &[], b""));
    put_chunk(&app, ANDROID_ID, "000001", b"hello worl");
    for name in ["clip.mp4", "clip (2).mp4"] {
        assert!(expect(422, finish(&app, ANDROID_ID, name, &time)).text().contains("last byte"));
    }
    assert!(app.names("").is_empty());
    put_chunk(&app, ANDROID_ID, "000002", b"d");
    expect(201, finish(&app, ANDROID_ID, "clip.mp4", &time));
    assert_eq!(app.read("clip.mp4"), b"hello world");
}

/// The Android app while it uploads to `path`. It names the destination in every request but the listing.
struct Phone {
    app: App,
    path: &'static str,
}

impl Phone {
    fn new(app: &App, path: &'static str) -> Self {
        Self { app: App { web: app.web.with("user-agent", android::AGENT), ..app.clone() }, path }
    }

    fn send(&self, method: &str, name: &str, body: &[u8]) -> Response {
        let destination = self.app.target("files", self.path);
        let headers = [("destination", destination.as_str()), ("x-oc-mtime", "1700000000")];
        send(&self.app, method, &format!("{ANDROID_ID}/{name}"), &headers, body)
    }
}

#[test]
fn android_uploads_of_one_file_with_different_chunk_sizes_are_not_mixed() {
    let world = World::new();
    let (_, app) = bob(&world);
    let (first, second) = (Phone::new(&app, "a.mp4"), Phone::new(&app, "b.mp4"));
    expect(201, first.send("MKCOL", "", b""));
    expect(405, second.send("MKCOL", "", b""));
    expect(201, first.send("PUT", "000001", b"hel"));
    expect(409, second.send("PUT", "000001", b"hello "));
    expect(409, second.send("PUT", "000003", b"d"));
    assert_eq!(chunks(&second.app, ANDROID_ID), ["000001 3"]);
    expect(201, first.send("PUT", "000002", b"lo world"));
    expect(201, first.send("MOVE", ".file", b""));
    assert_eq!(app.read("a.mp4"), b"hello world");

    // The second upload must not continue in a later folder of the same name.
    let third = Phone::new(&app, "c.mp4");
    expect(201, third.send("MKCOL", "", b""));
    expect(201, third.send("PUT", "000001", b"hello "));
    expect(409, second.send("PUT", "000002", b"lo world"));
    expect(409, second.send("MOVE", ".file", b""));
    assert_eq!(app.names(""), ["a.mp4"]);
}

#[test]
fn an_android_chunk_that_arrives_after_its_smaller_replacement_cancels_the_upload() {
    let world = World::new();
    let (_, app) = bob(&world);
    let phone = Phone::new(&app, "clip.mp4");
    expect(201, phone.send("MKCOL", "", b""));
    let web =
        phone.app.web.with("destination", &app.target("files", phone.path)).with("expect", "100-continue");
    let head = web.head("PUT", &app.target("uploads", &format!("{ANDROID_ID}/000001")), 6);
    let (mut late, mut interim) = (TcpStream::connect(&web.address).expect("a connection"), [0; 25]);
    late.write_all(head.as_bytes()).expect("it is sent");
    late.read_exact(&mut interim).expect("the server asks for the body");
    assert!(interim.starts_with(b"HTTP/1.1 100"));
    expect(201, phone.send("PUT", "000001", b"hel"));
    expect(201, phone.send("PUT", "000002", b"lo world"));
    late.write_all(b"hello ").expect("it is sent");
    late.read_to_end(&mut Vec::new()).expect("a response");
    expect(409, phone.send("MOVE", ".file", b""));
    assert!(app.names("").is_empty());

    expect(201, phone.send("MKCOL", "", b""));
    expect(201, phone.send("PUT", "000001", b"hello world"));
    expect(201, phone.send("MOVE", ".file", b""));
    assert_eq!(app.read("clip.mp4"), b"hello world");
}

#[test]
fn an_android_upload_that_ends_with_a_full_chunk_must_prove_its_length() {
    let world = World::new();
    let (_, app) = bob(&world);
    let phone = Phone::new(&app, "clip.mp4");
    expect(201, phone.send("MKCOL", "", b""));
    expect(422, phone.send("MOVE", ".file", b""));
    expect(201, phone.send("PUT", "000001", &noise(1, 10_240_000)));
    assert!(expect(422, phone.send("MOVE", ".file", b"")).text().contains("may be incomplete"));
    assert!(app.names("").is_empty());
}
