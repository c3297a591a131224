//! Replication destroys no foreign object, exports nothing unreadable, and stays out of the backup's bucket.

use crate::{
    common::{Client, Server, backup, eventually, suites::make_user},
    replication::{configure, is_copied, keep_versions, remember},
};
use serde_json::json;
use std::{
    io::{BufRead, BufReader, Write},
    net::TcpListener,
    sync::{Arc, Mutex},
};

const EXISTING: &str = "<ExistingObjectReplication><Status>Enabled</Status></ExistingObjectReplication>";

/// A store without versioning in which every object has `etag`. Returns its URL and the request lines that it got.
fn unversioned_store(etag: String) -> (String, Arc<Mutex<Vec<String>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    let requests = Arc::<Mutex<Vec<String>>>::default();
    let seen = requests.clone();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            seen.lock().expect("a lock").extend(head.into_iter().next());
            write!(
                stream,
                "HTTP/1.1 200 OK\r\netag: {etag}\r\nconnection: close\r\ncontent-length: 0\r\n\r\n"
            )
            .expect("a response");
        }
    });
    (url, requests)
}

#[test]
fn without_versioning_only_copies_are_deleted_and_only_on_request() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start(&dir.path().join("data"), &[]);
    let client = server.client();
    keep_versions(&client, "box");
    for key in ["implicit/same", "explicit/same", "explicit/last"] {
        client.put(&format!("/box/{key}"), b"same");
    }
    client.put("/box/explicit/other", b"other");
    let etag = client.request("HEAD", "/box/explicit/same", &[], b"").headers["etag"].clone();
    let (url, requests) = unversioned_store(etag);
    server.order(&["remote", "create", "far", "--url", &url, "--access-key", "a", "--secret-key", "s"]);
    let to = "<Status>Enabled</Status><Destination><Bucket>arn:aws:s3:far::copy</Bucket></Destination>";
    let rules = format!(
        "<ReplicationConfiguration><Role>any</Role><Rule><Prefix>implicit/</Prefix>{to}</Rule>\
         <Rule><Priority>1</Priority><Filter><Prefix>explicit/</Prefix></Filter>{to}\
         <DeleteMarkerReplication><Status>Enabled</Status></DeleteMarkerReplication></Rule>\
         </ReplicationConfiguration>"
    );
    let saved = client.request("PUT", "/box", &[("replication", "")], rules.as_bytes());
    assert_eq!(saved.status, 200, "{}", saved.text());
    let paths = |method: &str| -> Vec<String> {
        let requests = requests.lock().expect("a lock");
        let path = |line: &String| Some(line.strip_prefix(method)?.split_whitespace().next()?.to_owned());
        requests.iter().filter_map(path).collect()
    };

    let keys = ["implicit/same", "explicit/other", "explicit/never-here", "explicit/same"];
    for key in keys {
        client.delete(&format!("/box/{key}"));
    }
    eventually("each key is examined", || {
        let examined = paths("HEAD");
        keys.iter().all(|key| examined.contains(&format!("/copy/{key}")))
    });
    // This one is in a later batch, so the others are finished when it arrives.
    client.delete("/box/explicit/last");
    let last = "/copy/explicit/last".to_owned();
    eventually("the last deletion arrives", || paths("DELETE").contains(&last));
    let mut deleted = paths("DELETE");
    deleted.sort();
    deleted.dedup();
    assert_eq!(deleted, ["/copy/explicit/last", "/copy/explicit/same"]);
    let status = server.order(&["remote", "status", "box", "--json"]);
    let status: serde_json::Value = serde_json::from_str(&status).expect("JSON");
    assert_eq!([&status[0]["versions"], &status[0]["locks"]], [&json!(false), &json!(null)]);
}

#[test]
fn existing_objects_are_copied_only_for_a_caller_who_may_read_them() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().join("data");
    let server = Server::start(&data, &[]);
    let root = server.client();
    keep_versions(&root, "box");
    keep_versions(&root, "copy");
    root.put("/box/shared/open/a", b"a");
    remember(&data, "far", &server, &[]);
    let (access, secret) = make_user(&["--data", data.to_str().expect("a path")], "bob", &[]);
    let bob = Client::with_keys(&server.s3, &access, &secret);
    let statement = |effect: &str, action: &str, path: &str| {
        let resource = format!("arn:aws:s3:::box{path}");
        json!({ "Effect": effect, "Principal": { "AWS": "*" }, "Action": action, "Resource": resource })
    };
    let statements = [
        statement("Allow", "s3:PutReplicationConfiguration", ""),
        statement("Allow", "s3:GetObject", "/shared/*"),
        statement("Deny", "s3:GetObject", "/shared/secret/*"),
    ];
    let policy = json!({ "Version": "2012-10-17", "Statement": statements }).to_string();
    assert_eq!(root.request("PUT", "/box", &[("policy", "")], policy.as_bytes()).status, 204);
    // Otherwise objects can have other owners, whose grants the bucket's policy does not replace.
    let owners = "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule></OwnershipControls>";
    assert_eq!(root.request("PUT", "/box", &[("ownershipControls", "")], owners.as_bytes()).status, 200);

    for (client, prefix, more, status) in [
        (&bob, "", "", 200),
        (&bob, "", EXISTING, 403),
        (&bob, "private/", EXISTING, 403),
        (&bob, "shared/", EXISTING, 403),
        (&root, "shared/", EXISTING, 200),
        (&bob, "shared/open/", EXISTING, 200),
    ] {
        let answer = configure(client, "box", "arn:aws:s3:far::copy", prefix, more);
        assert_eq!(answer.status, status, "{prefix} {more}: {}", answer.text());
    }
    eventually("the readable object is copied", || is_copied(&root, "/box/shared/open/a"));
}

#[test]
fn a_later_rule_cannot_write_into_the_bucket_of_the_backup() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [here, there, elsewhere] = ["here", "there", "elsewhere"].map(|name| dir.path().join(name));
    let [near, far, other] = [&here, &there, &elsewhere].map(|data| Server::start(data, &[]));
    let client = near.client();
    keep_versions(&client, "box");
    keep_versions(&far.client(), "offsite");
    keep_versions(&other.client(), "offsite");
    remember(&here, "far", &far, &[]);
    backup::order(&near, &["enable", "--remote", "far", "--bucket", "offsite"]);

    remember(&here, "second", &far, &[]);
    for remote in ["far", "second"] {
        let answer = configure(&client, "box", &format!("arn:aws:s3:{remote}::offsite"), "", "");
        assert!(answer.status == 400 && answer.text().contains("backup. Replicate to"), "{}", answer.text());
    }

    // A rule for another store, whose remote then gets the URL of the backup's store.
    remember(&here, "second", &other, &[]);
    assert_eq!(configure(&client, "box", "arn:aws:s3:second::offsite", "", "").status, 200);
    remember(&here, "second", &far, &[]);
    client.put("/box/stray", b"x");
    let warning = backup::reported_within(holdfast_e2e::promised(10), &near, "replication_failing");
    assert!(warning.contains("backup. Replicate to"), "{warning}");
    assert!(far.client().list("offsite", "stray").is_empty());
}

#[test]
fn a_store_that_would_take_tags_for_the_content_gets_none() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start(&dir.path().join("data"), &[]);
    let client = server.client();
    keep_versions(&client, "box");
    let (url, requests) = unversioned_store("\"d41d8cd98f00b204e9800998ecf8427e\"".to_owned());
    server.order(&["remote", "create", "far", "--url", &url, "--access-key", "a", "--secret-key", "s"]);
    let rule = "<ReplicationConfiguration><Role>any</Role><Rule><Prefix></Prefix><Status>Enabled</Status>\
        <Destination><Bucket>arn:aws:s3:far::copy</Bucket></Destination></Rule></ReplicationConfiguration>";
    assert_eq!(client.request("PUT", "/box", &[("replication", "")], rule.as_bytes()).status, 200);
    let has_got = |start: &str| requests.lock().expect("a lock").iter().any(|line| line.starts_with(start));
    let is_complete =
        || client.request("HEAD", "/box/file", &[], b"").headers["x-amz-replication-status"] == "COMPLETED";
    client.put("/box/file", b"");
    eventually("the copy is made", is_complete);
    let tags = b"<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>";
    assert_eq!(client.request("PUT", "/box/file", &[("tagging", "")], tags).status, 200);
    eventually("the tags are dealt with", || has_got("GET /copy/file?tagging") && is_complete());
    assert!(!has_got("PUT /copy/file?tagging"));
}
