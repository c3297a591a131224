//! More slow uploads than the memory could hold, through each HTTP front end.

use crate::{
    client::{Web, url},
    moves::plain_bucket,
};
use holdfast_e2e::{SOON, devices::World, noise};
use std::{
    io::{Read, Write},
    net::TcpStream,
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
    let written = server.metric("holdfast_pack_plain_bytes_total");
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
    let again = server.metric("holdfast_pack_plain_bytes_total") - written;
    assert!(again < 100_000.0, "pauses do not change the chunks, but {again} bytes were stored again");
}
