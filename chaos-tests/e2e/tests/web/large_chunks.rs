//! Buckets with large chunks, through the admin API, S3, the web API and `hf`.

use crate::client::{Web, ok, refused};
use holdfast_e2e::{
    devices::{World, agree},
    noise, put_in_parts,
};
use serde_json::{Value, json};
use std::fs;

const MIB: usize = 1 << 20;
const HEADER: &str = "x-holdfast-chunk-size";

#[test]
fn s3_creates_a_bucket_with_large_chunks_and_reads_back_what_it_writes() {
    let world = World::new();
    let (s3, server) = (world.client(), world.server.as_ref().unwrap());
    let create = |size| s3.with_headers("PUT", "/videos", &[(HEADER, size)], b"");
    let wrong = create("huge");
    assert!(wrong.status == 400 && wrong.text().contains("is not a chunk size"), "{}", wrong.text());
    assert_eq!([create("large").status, create("large").status, create("standard").status], [200, 200, 409]);
    assert_eq!(s3.request("HEAD", "/videos", &[], b"").headers[HEADER], "large");

    // The buckets share a pool, so data is deduplicated only if it is cut in the same way.
    let data = noise(1, 12 * MIB);
    let deduplicated = || server.metric("holdfast_dedup_bytes_total") as usize;
    s3.create_bucket("plain");
    s3.put("/plain/whole", &data);
    s3.put("/videos/whole", &data);
    let before = deduplicated();
    assert!(before < 2 * MIB, "{before}");
    s3.put("/videos/again", &data);
    assert_eq!(deduplicated() - before, data.len());

    put_in_parts(&s3, "/videos/parts", &[], &[&data[..7 * MIB], &data[7 * MIB..]]);
    let (source, encrypt) =
        (("x-amz-copy-source", "/videos/whole"), ("x-amz-server-side-encryption", "AES256"));
    assert_eq!(s3.with_headers("PUT", "/videos/encrypted", &[source, encrypt], b"").status, 200);
    assert_eq!(s3.with_headers("PUT", "/plain/copy", &[source], b"").status, 200);
    for path in ["/videos/whole", "/videos/parts", "/videos/encrypted", "/plain/copy"] {
        assert!(s3.get(path) == data, "{path}");
        let range = s3.with_headers("GET", path, &[("range", "bytes=2097000-4999999")], b"");
        assert!(range.body == data[2_097_000..5_000_000], "{path}");
    }
}

#[test]
fn devices_sync_a_space_with_large_chunks() {
    let world = World::new();
    let (admin, alice) = (Web::administrator(&world), Web::sign_in(world.web(), "alice"));
    let space = |size| json!({ "name": "videos", "owner": "alice", "space": true, "chunk_size": size });
    assert!(refused(admin.admin("POST", "/buckets", space("huge")), 400).contains("is not a chunk size"));
    ok(admin.admin("POST", "/buckets", space("large")));
    assert_eq!(ok(admin.admin("GET", "/buckets/videos", Value::Null))["chunk_size"], "large");
    let mut data = noise(2, 7 * MIB);
    alice.put("videos", "edited", &data);
    alice.put("videos", "touched", &data);
    let mut laptop = world.device("laptop");
    laptop.run(&["sync", "add", "videos", &laptop.root.display().to_string()]);
    laptop.start();
    agree(&[&laptop]);
    assert!(fs::read(laptop.root.join("edited")).unwrap() == data);

    laptop.kill();
    // The device sends standard chunks, as deltas against large ones.
    data[3 * MIB] ^= 1;
    fs::write(laptop.root.join("edited"), &data).unwrap();
    // A file that is only written again with the same bytes does not conflict with a change on the server.
    fs::write(laptop.root.join("touched"), noise(2, 7 * MIB)).unwrap();
    alice.put("videos", "touched", b"replaced");
    laptop.start();
    agree(&[&laptop]);
    assert!(alice.get("/content", &[("space", "videos"), ("path", "edited")]).body == data);
    assert_eq!(laptop.read("touched"), "replaced");
    assert_eq!(alice.names("videos", ""), ["edited", "touched"]);
}
