//! What is encrypted is nowhere in the clear, and opens as long as its key is there.

use crate::common;
use common::{
    ACCESS_KEY, Client, SECRET_KEY, Server,
    cluster::Cluster,
    marker::{found, marked},
    noise, put_in_parts,
    suites::order,
};
use std::path::PathBuf;

fn put(client: &Client, path: &str, headers: &[(&str, &str)], body: &[u8]) -> u16 {
    client.with_headers("PUT", path, headers, body).status
}

pub const CUSTOMER: [(&str, &str); 3] = [
    ("x-amz-server-side-encryption-customer-algorithm", "AES256"),
    ("x-amz-server-side-encryption-customer-key", "pO3upElrwuEXSoFwCfnZPdSsmt/xWeFa0N9KgDijwVs="),
    ("x-amz-server-side-encryption-customer-key-md5", "DWygnHRtgiJ77HCm+1rvHw=="),
];

pub const SYSTEM: [(&str, &str); 1] = [("x-amz-server-side-encryption", "AES256")];

fn with_key(id: &str) -> [(&'static str, &str); 2] {
    [("x-amz-server-side-encryption", "aws:kms"), ("x-amz-server-side-encryption-aws-kms-key-id", id)]
}

/// Writes marked objects of all sizes, in parts and by copies too, in all ways in which they are encrypted.
fn write_secrets(client: &Client) {
    assert_eq!(put(client, "/secret", &[], b""), 200);
    for (i, len) in [100, 1000, 5000, 500_000, 6 << 20].into_iter().enumerate() {
        let body = marked(i as u64, len);
        assert_eq!(put(client, &format!("/secret/system-{i}"), &SYSTEM, &body), 200);
        assert_eq!(put(client, &format!("/secret/kms-{i}"), &with_key("k"), &body), 200);
        assert_eq!(put(client, &format!("/secret/customer-{i}"), &CUSTOMER, &body), 200);
        assert_eq!(client.get(&format!("/secret/kms-{i}")), body);
        let source = format!("/secret/system-{i}");
        let copy = [&with_key("k")[..], &[("x-amz-copy-source", source.as_str())]].concat();
        assert_eq!(put(client, &format!("/secret/copy-{i}"), &copy, b""), 200);
    }
    let path = "/secret/parts";
    let parts = [marked(7, 5 << 20), marked(8, 3000)];
    put_in_parts(client, path, &SYSTEM, &parts);
    assert_eq!(client.get(path), parts.concat());
}

#[test]
fn a_marker_is_nowhere_on_the_disks_of_a_cluster() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().join("c");
    let options = ["--meta", "1", "--storage", "3", "--gateways", "1", "--profile", "2+1"];
    let cluster = Cluster::up(&data, &options);
    cluster.order(&["kms", "key", "create", "k"]);
    let client = cluster.client(0);
    write_secrets(&client);
    assert_eq!(found(&data), Vec::<PathBuf>::new());
    assert_eq!(put(&client, "/secret/plain", &[], &marked(9, 500_000)), 200);
    assert!(!found(&data).is_empty());
}

#[test]
fn a_marker_is_nowhere_on_the_disks() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().join("data");
    let server = Server::start(&data, &[]);
    let way = ["--data", &data.display().to_string()];
    order(&way, &["kms", "key", "create", "k"]);
    write_secrets(&server.client());
    common::eventually("the metadata is archived", || server.metric("holdfast_archived_until_seconds") > 0.0);
    assert_eq!(server.stop(), Some(0));
    assert_eq!(found(&data), Vec::<PathBuf>::new());
    // The search finds what there is: the same in the clear.
    let server = Server::start(&data, &[]);
    assert_eq!(put(&server.client(), "/secret/plain", &[], &marked(9, 500_000)), 200);
    assert_eq!(server.stop(), Some(0));
    assert!(!found(&data).is_empty());
}

#[test]
fn a_server_may_encrypt_all_that_buckets_say_nothing_of() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().join("data");
    let server = Server::start(&data, &[]);
    let client = server.client();
    assert_eq!(put(&client, "/old", &[], b""), 200);
    assert_eq!(client.request("GET", "/old", &[("encryption", "")], b"").status, 404);
    assert_eq!(server.stop(), Some(0));
    let server = Server::start(&data, &["--encrypt"]);
    let client = server.client();
    assert_eq!(put(&client, "/new", &[], b""), 200);
    for path in ["/old/secret", "/new/secret"] {
        let body = marked(1, 500_000);
        let written = client.with_headers("PUT", path, &[], &body);
        assert_eq!(written.headers["x-amz-server-side-encryption"], "AES256");
        assert_eq!(client.get(path), body);
    }
    // As on AWS, that is where a bucket is again whose own encryption is deleted.
    assert_eq!(client.request("DELETE", "/old", &[("encryption", "")], b"").status, 204);
    let kept = client.request("GET", "/old", &[("encryption", "")], b"");
    assert_eq!(kept.elements("SSEAlgorithm"), ["AES256"]);
    assert_eq!(server.stop(), Some(0));
    assert_eq!(found(&data), Vec::<PathBuf>::new());
}

#[test]
fn keys_rotate_are_disabled_and_outlive_the_process() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().join("data");
    let server = Server::start(&data, &[]);
    let way = ["--data", &data.display().to_string()];
    let order = |args: &[&str]| order(&way, args);
    let made: serde_json::Value =
        serde_json::from_str(&order(&["kms", "key", "create", "k", "--json"])).expect("JSON");
    assert_eq!((&made["id"], &made["versions"]), (&"k".into(), &1.into()));
    let client = server.client();
    assert_eq!(put(&client, "/box", &[], b""), 200);
    let (old, new) = (marked(1, 700_000), marked(2, 800));
    assert_eq!(put(&client, "/box/old", &with_key("k"), &old), 200);
    assert_eq!(put(&client, "/box/old-system", &SYSTEM, &old), 200);
    for key in ["k", "holdfast/s3"] {
        order(&["kms", "key", "rotate", key]);
    }
    assert_eq!(put(&client, "/box/new", &with_key("k"), &new), 200);
    assert_eq!(put(&client, "/box/new-system", &SYSTEM, &new), 200);
    server.kill();
    let server = Server::start(&data, &[]);
    let client = server.client();
    for (path, body) in [("old", &old), ("old-system", &old), ("new", &new), ("new-system", &new)] {
        assert_eq!(&client.get(&format!("/box/{path}")), body, "{path}");
    }
    order(&["kms", "key", "disable", "k"]);
    let refused = client.request("GET", "/box/old", &[], b"");
    assert_eq!(refused.status, 400);
    assert!(String::from_utf8_lossy(&refused.body).contains("KMS.DisabledException"));
    assert_eq!(put(&client, "/box/more", &with_key("k"), b"x"), 400);
    assert_eq!(client.get("/box/old-system"), old);
    order(&["kms", "key", "enable", "k"]);
    assert_eq!(client.get("/box/old"), old);
    // Their material is shown to nobody, and is in no log.
    let listed = order(&["kms", "key", "list", "--json"]);
    assert!(listed.contains("holdfast/s3") && !listed.contains("\"wrapped\""));
}

#[test]
fn chunks_are_shared_within_a_key_and_not_beyond() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().join("data");
    let server = Server::start(&data, &[]);
    let way = ["--data", &data.display().to_string()];
    for key in ["one", "other"] {
        order(&way, &["kms", "key", "create", key]);
    }
    let client = Client::with_keys(&server.s3, ACCESS_KEY, SECRET_KEY);
    assert_eq!(put(&client, "/box", &[], b""), 200);
    let body = noise(1, 5 << 20);
    let mut shared = Vec::new();
    for (path, key) in [("a", "one"), ("b", "one"), ("c", "other"), ("d", "one")] {
        if path == "d" {
            order(&way, &["kms", "key", "rotate", "one"]);
        }
        let before = server.metric("holdfast_dedup_bytes_total");
        assert_eq!(put(&client, &format!("/box/{path}"), &with_key(key), &body), 200);
        shared.push((server.metric("holdfast_dedup_bytes_total") - before) as usize);
    }
    assert_eq!(shared, [0, body.len(), 0, 0]);
    for path in ["a", "b", "c", "d"] {
        assert_eq!(client.get(&format!("/box/{path}")), body);
    }
}
