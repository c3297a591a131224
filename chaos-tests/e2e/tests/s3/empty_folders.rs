//! A person's empty folder is a marker to S3 clients.

use crate::common::{devices::World, eventually};

#[test]
fn an_empty_folder_is_found_under_its_own_prefix_and_can_be_deleted() {
    let world = World::new();
    let ([laptop], client) = (world.devices(["laptop"]), world.client());
    laptop.shell("mkdir -p empty full; echo text >full/file");
    laptop.wait();
    assert_eq!(client.list("docs", "empty/"), ["empty/"]);
    assert_eq!(client.list("docs", "full/"), ["full/file"]);
    assert_eq!(client.list("docs", ""), ["full/file"]);
    let status = |path| client.request("HEAD", path, &[], b"").status;
    assert_eq!(["/docs/empty/", "/docs/empty", "/docs/full/"].map(status), [200, 404, 404]);
    client.delete("/docs/full/");
    assert_eq!(client.with_headers("DELETE", "/docs/empty/", &[("if-match", "\"0123\"")], b"").status, 412);
    let deleted = client.request("DELETE", "/docs/empty/", &[], b"");
    assert!(deleted.status == 204 && !deleted.headers.contains_key("x-amz-version-id"));
    eventually("the folder is removed", || !laptop.has("empty"));
    assert_eq!((status("/docs/empty/"), laptop.read("full/file").as_str()), (404, "text\n"));
}

#[test]
fn a_folder_goes_with_its_marker_and_with_the_batch_that_empties_it() {
    let world = World::new();
    let ([laptop], client) = (world.devices(["laptop"]), world.client());
    // A device asks before it deletes its last file.
    laptop.shell("mkdir -p marked tree/empty tree/full; echo text >tree/full/file; echo text >kept");
    laptop.wait();
    let etag = client.request("PUT", "/docs/marked/", &[], b"content").headers["etag"].clone();
    assert_eq!(client.with_headers("DELETE", "/docs/marked/", &[("if-match", &etag)], b"").status, 204);
    let keys = ["tree/", "tree/empty/", "tree/full/", "tree/full/file"];
    let objects: String = keys.map(|key| format!("<Object><Key>{key}</Key></Object>")).concat();
    let answer =
        client.request("POST", "/docs", &[("delete", "")], format!("<Delete>{objects}</Delete>").as_bytes());
    assert_eq!(answer.elements("Deleted").len(), keys.len(), "{}", answer.text());
    assert_eq!(
        client.request("GET", "/docs", &[("delimiter", "/")], b"").elements("CommonPrefixes"),
        [""; 0]
    );
    laptop.wait();
    assert_eq!(laptop.shell("ls"), "kept\n");
}
