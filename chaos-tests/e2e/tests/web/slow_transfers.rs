//! More slow uploads and downloads than the memory could hold, through each front end.

use crate::{
    client::{Web, ok, url},
    moves::plain_bucket,
};
use holdfast_e2e::{
    SOON,
    devices::{Device, World},
    eventually, noise,
};
use serde_json::json;
use std::{
    fs,
    io::{self, Read, Write},
    net::{Shutdown, TcpListener, TcpStream},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed},
    },
    thread,
    time::Duration,
};

/// Sends the first `bursts` at once, each followed by a pause, then trickles for 12 s, and then sends the rest.
fn upload_slowly(web: &Web, target: &str, mut body: &[u8], bursts: &[usize]) {
    let mut stream = TcpStream::connect(&web.address).expect("it listens");
    stream.set_read_timeout(Some(SOON)).expect("a socket");
    stream.write_all(web.head("PUT", target, body.len()).as_bytes()).expect("it is open");
    for bytes in bursts.iter().copied().chain([2000; 6]) {
        stream.write_all(body.split_off(..bytes).expect("a longer body")).expect(target);
        thread::park_timeout(Duration::from_secs(2));
    }
    stream.write_all(body).expect(target);
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect(target);
    assert!(answer.starts_with("HTTP/1.1 20"), "{target}: {answer}");
}

/// Sends a GET and reads only its status. Returns the open connection if that is 200.
fn unread_response(web: &Web, target: &str) -> Option<TcpStream> {
    let (mut stream, mut status) = (TcpStream::connect(&web.address).expect("it listens"), [0; 12]);
    stream.write_all(web.head("GET", target, 0).as_bytes()).expect("it is open");
    stream.read_exact(&mut status).expect("an answer");
    (&status == b"HTTP/1.1 200").then_some(stream)
}

#[test]
fn all_slow_uploads_finish_with_the_content_and_etag_of_fast_ones() {
    let world = World::with(&["--upload-memory", "64MiB"]);
    let (alice, s3, server) = (Web::alice(&world), world.client(), world.server.as_ref().unwrap());
    plain_bucket(&world);
    world.device("laptop").run(&["spaces", "create", "vault", "--encrypted"]);
    let (dav, stranger, content) = (alice.program("alice"), Web::stranger(&server.s3), noise(1, 12 << 20));
    let shapes: [(usize, usize, &[usize]); 5] = [
        (3, 30_000, &[1]),
        (51, 700_000, &[600_000]),
        (60, 1_100_000, &[50_000, 550_000]),
        (3, 11 << 20, &[3 << 20, 5 << 20]),
        (3, 6 << 20, &[1, 4 << 20]),
    ];
    let uploads = shapes.into_iter().flat_map(|(count, bytes, bursts)| vec![(bytes, bursts); count]);
    let mut stored = Vec::new();
    thread::scope(|scope| {
        for (number, (bytes, bursts)) in uploads.enumerate() {
            let (name, body) = (number.to_string(), &content[number..][..bytes]);
            let (web, bucket, target) = match number % 3 {
                0 => (&stranger, "plain", format!("/plain/{name}")),
                1 => (&alice, "vault", url("/api/v1/content", &[("space", "vault"), ("path", &name)])),
                _ => (&dav, "docs", format!("/dav/docs/{name}")),
            };
            stored.push((format!("/{bucket}/{name}"), body));
            scope.spawn(move || upload_slowly(web, &target, body, bursts));
        }
    });
    // The counters of packs would include those that compaction writes meanwhile.
    let new_bytes =
        || server.metric("holdfast_chunk_bytes_total") - server.metric("holdfast_dedup_bytes_total");
    let written = new_bytes();
    for (key, body) in stored {
        let found = s3.request("GET", &key, &[], b"");
        assert!(found.body == body, "{key}");
        if key.starts_with("/plain") {
            assert_eq!(
                s3.request("PUT", "/plain/fast", &[], body).headers["etag"],
                found.headers["etag"],
                "{key}"
            );
        }
    }
    let again = new_bytes() - written;
    assert!(again < 100_000.0, "pauses do not change the chunks, but {again} bytes were stored again");
}

/// After their first bytes, the connections of a slow line move at 20 kB/s until it is released.
#[derive(Default)]
struct SlowLine {
    slowed: AtomicUsize,
    is_released: AtomicBool,
}

impl SlowLine {
    /// An address that leads to `server`.
    fn to(self: &Arc<Self>, server: &str) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("an address").to_string();
        let (line, server) = (self.clone(), server.to_owned());
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let ends = Arc::new([client, TcpStream::connect(&server).expect("it listens")]);
                for from in 0..2 {
                    let (line, ends) = (line.clone(), ends.clone());
                    thread::spawn(move || {
                        let _ended = line.carry(&ends[from], &ends[1 - from]);
                        ends[1 - from].shutdown(Shutdown::Write)
                    });
                }
            }
        });
        address
    }

    fn carry(&self, mut from: &TcpStream, mut to: &TcpStream) -> io::Result<u64> {
        if io::copy(&mut from.take(600_000), &mut to)? == 600_000 {
            self.slowed.fetch_add(1, Relaxed);
        }
        while !self.is_released.load(Relaxed) && io::copy(&mut from.take(10_000), &mut to)? > 0 {
            thread::park_timeout(Duration::from_millis(500));
        }
        io::copy(&mut from, &mut to)
    }
}

#[test]
fn slow_downloads_and_devices_all_run_at_once_and_finish() {
    let world = World::with(&["--upload-memory", "64MiB", "--download-memory", "64MiB"]);
    let (alice, s3, line) = (Web::alice(&world), world.client(), Arc::new(SlowLine::default()));
    let (sync, content) = (line.to(&world.sync), noise(1, 8 << 20));
    let devices = ["a", "b", "c"].map(|name| {
        let [home, root] = ["home", "root"].map(|kind| world.dir.path().join(format!("{kind}-{name}")));
        let device = Device { home, root, daemon: None, transport: Some("tcp") };
        device.login(&sync, "alice", name);
        fs::create_dir(&device.root).expect("a folder");
        device
    });
    plain_bucket(&world);
    devices[0].run(&["spaces", "create", "vault", "--encrypted"]);
    ["/plain/film", "/vault/film", "/docs/film"].iter().for_each(|key| s3.put(key, &content));
    let slowly = |web: Web| Web { address: line.to(&web.address), ..web };
    let front_ends = [
        (slowly(Web::stranger(&world.server.as_ref().unwrap().s3)), "/plain/film".to_owned()),
        (slowly(alice.program("alice")), "/dav/docs/film".to_owned()),
        (slowly(alice), url("/api/v1/content", &[("space", "vault"), ("path", "film")])),
    ];
    let (content, s3) = (&content, &s3);
    thread::scope(|scope| {
        for (web, target) in front_ends.iter().cycle().take(90) {
            scope.spawn(move || assert!(web.raw("GET", target, b"").body == *content, "{target}"));
        }
        for (number, device) in (10..22).zip(devices.iter().cycle()) {
            let [up, down] = ["up", "down"].map(|kind| device.path(&format!("{kind}-{number}")));
            scope.spawn(move || {
                fs::write(&up, noise(number, 3 << 20)).expect("a file");
                device.run(&["cp", &up, "docs:"]);
                assert!(s3.get(&format!("/docs/up-{number}")) == noise(number, 3 << 20));
            });
            scope.spawn(move || {
                device.run(&["cp", "docs:film", &down]);
                assert!(fs::read(down).expect("a file") == *content);
            });
        }
        let beside = scope.spawn(|| {
            eventually("all transfers have begun", || line.slowed.load(Relaxed) >= 90 + 2 * 12);
            thread::park_timeout(Duration::from_secs(3));
            assert!(s3.get("/docs/film") == *content);
        });
        let outcome = beside.join();
        line.is_released.store(true, Relaxed);
        outcome.expect("slow transfers block no others");
    });
}

#[test]
fn one_user_cannot_take_all_connections_through_a_proxy() {
    let world = World::with(&["--http-connections", "64", "--trusted-proxy", "127.0.0.1"]);
    let (alice, s3) = (Web::alice(&world), world.client());
    plain_bucket(&world);
    ["/plain/film", "/docs/film"].iter().for_each(|key| s3.put(key, &noise(1, 8 << 20)));
    let target = url("/api/v1/content", &[("space", "docs"), ("path", "film")]);
    let begin = || unread_response(&alice, &target);
    let mut unread: Vec<_> = (0..64).map_while(|_| begin()).collect();
    assert_eq!(unread.len(), 45);
    let refused = alice.raw("GET", &target, b"");
    assert_eq!((refused.status, refused.headers["retry-after"].as_str()), (429, "1"));
    assert_eq!(Web::stranger(&world.server.as_ref().unwrap().s3).raw("GET", "/plain/film", b"").status, 200);
    unread.clear();
    eventually("the user has room again", || begin().is_some());
}

#[test]
fn requests_beyond_the_limit_on_connections_are_asked_to_try_again() {
    let world = World::with(&["--http-connections", "64"]);
    let request = format!("HEAD /dav HTTP/1.1\r\nhost: {}\r\n\r\n", world.web());
    let is_refused = |mut stream: &TcpStream| {
        stream.write_all(request.as_bytes()).expect("it is open");
        let mut head = [0; 4096];
        let read = stream.read(&mut head).expect("an answer");
        assert_ne!(read, 0, "the connection was closed without an answer");
        head.starts_with(b"HTTP/1.1 503") && String::from_utf8_lossy(&head).contains("retry-after: 1")
    };
    let connect = || TcpStream::connect(world.web()).expect("it listens");
    let mut served: Vec<_> = (0..64).map(|_| connect()).take_while(|stream| !is_refused(stream)).collect();
    assert_eq!(served.len(), 45);
    assert!(!served.iter().any(is_refused));
    assert_eq!(
        Web::stranger(&world.server.as_ref().unwrap().s3).raw("GET", "/minio/health/live", b"").status,
        200
    );
    assert_eq!(Web::stranger(world.web()).raw("GET", "/health/ready", b"").status, 200);
    served.clear();
    eventually("there is room again", || !is_refused(&connect()));
}

#[test]
fn unread_responses_take_only_their_users_share_of_memory() {
    let world = World::with(&["--download-memory", "64MiB"]);
    let (alice, bob) = (Web::alice(&world), Web::new_user(&world, "bob"));
    alice.put("docs", "a.txt", b"text");
    ok(alice.json("PUT", "/shares", json!({ "space": "docs", "path": "", "user": "bob", "role": "viewer" })));
    for _ in 0..100 {
        ok(alice.json(
            "POST",
            "/comments",
            json!({ "space": "docs", "path": "a.txt", "text": "\u{1F600}".repeat(4000) }),
        ));
    }
    let target = url("/api/v1/comments", &[("space", "docs"), ("path", "a.txt")]);
    let begin = || unread_response(&bob, &target);
    // Each takes 1.6 MB of a share of 16 MiB.
    let mut unread: Vec<_> = (0..30).map_while(|_| begin()).collect();
    assert_eq!(unread.len(), 10);
    assert_eq!([&bob, &alice].map(|web| web.raw("GET", &target, b"").status), [429, 200]);
    unread.clear();
    eventually("the user has room again", || begin().is_some());
}
