//! Buckets that are copied to another cluster, whatever fails in between.

use crate::common;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use common::{
    ACCESS_KEY, Client, SECRET_KEY, Server,
    client::Response,
    cluster::Cluster,
    devices::World,
    eventually, noise, succeeds,
    suites::{make_user, order},
};
use sha2::{Digest, Sha512};
use std::{
    io::{BufRead, BufReader, Write},
    net::TcpListener,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

pub fn keep_versions(client: &Client, bucket: &str) {
    let xml = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    client.create_bucket(bucket);
    assert_eq!(client.request("PUT", &format!("/{bucket}"), &[("versioning", "")], xml).status, 200);
}

pub fn remember(data: &Path, name: &str, remote: &Server, more: &[&str]) {
    let (way, url) = (data.display().to_string(), format!("http://{}", remote.s3));
    let order_of =
        ["remote", "create", name, "--url", &url, "--access-key", ACCESS_KEY, "--secret-key", SECRET_KEY];
    let told = order(&["--data", &way], &[&order_of, more].concat());
    assert!(!told.contains(SECRET_KEY), "{told}");
}

/// Two clusters, each with a bucket that keeps versions. The one here knows the other.
struct Pair {
    here: PathBuf,
    there: PathBuf,
    near: Server,
    far: Server,
    /// Last, so that it is removed after the processes that write to it have ended.
    dir: tempfile::TempDir,
}

impl Pair {
    fn up(mine: &str, theirs: &str, options: &[&str]) -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let (here, there) = (dir.path().join("here"), dir.path().join("there"));
        let (near, far) = (Server::start(&here, options), Server::start(&there, &[]));
        keep_versions(&near.client(), mine);
        keep_versions(&far.client(), theirs);
        remember(&here, "far", &far, &[]);
        Self { dir, here, there, near, far }
    }

    /// Two clusters whose buckets `box` copy each other.
    fn both_ways() -> Self {
        let pair = Self::up("box", "box", &[]);
        remember(&pair.there, "near", &pair.near, &[]);
        for (client, target) in [(pair.near.client(), "far"), (pair.far.client(), "near")] {
            let answer = configure(&client, "box", &format!("arn:aws:s3:{target}::box"), "", "");
            assert_eq!(answer.status, 200);
        }
        pair
    }
}

/// One rule, for all keys that begin with a prefix.
pub fn configure(client: &Client, bucket: &str, target: &str, prefix: &str, more: &str) -> Response {
    let xml = format!(
        "<ReplicationConfiguration><Role>arn:aws:iam::000000000000:role/any</Role><Rule><ID>one</ID><Priority>1</Priority>\
         <Status>Enabled</Status><Filter><Prefix>{prefix}</Prefix></Filter>\
         <DeleteMarkerReplication><Status>Enabled</Status></DeleteMarkerReplication>{more}\
         <Destination><Bucket>{target}</Bucket></Destination></Rule></ReplicationConfiguration>"
    );
    client.request("PUT", &format!("/{bucket}"), &[("replication", "")], xml.as_bytes())
}

pub fn status(client: &Client, path: &str) -> Option<String> {
    client.request("HEAD", path, &[], b"").headers.get("x-amz-replication-status").cloned()
}

pub fn is_copied(client: &Client, path: &str) -> bool {
    status(client, path).as_deref() == Some("COMPLETED")
}

/// How many versions and delete markers a bucket has.
pub fn versions(client: &Client, bucket: &str) -> (usize, usize) {
    let page = client.request("GET", &format!("/{bucket}"), &[("versions", "")], b"");
    (
        page.elements("VersionId").len() - page.text().matches("<DeleteMarker>").count(),
        page.text().matches("<DeleteMarker>").count(),
    )
}

/// An object of two parts, which have SHA-512s.
fn put_parts(client: &Client, path: &str, parts: [&[u8]; 2]) {
    let summed = [("x-amz-checksum-algorithm", "SHA512")];
    let begun = client.try_request("POST", path, &[("uploads", "")], &summed, b"").expect("it answers");
    let id = begun.elements("UploadId").remove(0);
    let mut list = String::new();
    for (number, part) in ["1", "2"].into_iter().zip(parts) {
        let (query, sum) =
            ([("partNumber", number), ("uploadId", &id)], BASE64_STANDARD.encode(Sha512::digest(part)));
        let summed = [("x-amz-checksum-sha512", sum.as_str())];
        let sent = client.try_request("PUT", path, &query, &summed, part).expect("it answers");
        let tag = &sent.headers["etag"];
        list += &format!(
            "<Part><PartNumber>{number}</PartNumber><ETag>{tag}</ETag><ChecksumSHA512>{sum}</ChecksumSHA512></Part>"
        );
    }
    let list = format!("<CompleteMultipartUpload>{list}</CompleteMultipartUpload>");
    let done = client.request("POST", path, &[("uploadId", &id)], list.as_bytes());
    assert_eq!(done.status, 200, "{}", done.text());
}

#[test]
fn objects_are_copied_with_all_that_belongs_to_them() {
    let Pair { dir: _dir, near, far, .. } = Pair::up("box", "copy", &[]);
    let (client, other) = (near.client(), far.client());
    client.put("/box/in/before", b"not copied");
    assert_eq!(configure(&client, "box", "arn:aws:s3:far::copy", "in/", "").status, 200);

    let headers = [
        ("content-type", "text/plain"),
        ("cache-control", "no-cache"),
        ("x-amz-meta-colour", "blue"),
        ("x-amz-tagging", "a=1&b%20c=2%2F3"),
        ("x-amz-storage-class", "STANDARD_IA"),
    ];
    assert_eq!(client.with_headers("PUT", "/box/in/a b+ü", &headers, b"first").status, 200);
    let sealed = [("x-amz-server-side-encryption", "AES256")];
    assert_eq!(client.with_headers("PUT", "/box/in/sealed", &sealed, &noise(1, 300_000)).status, 200);
    let summed = [("x-amz-checksum-md5", "1B2M2Y8AsgTpgAmY7PhCfg==")];
    assert_eq!(client.with_headers("PUT", "/box/in/empty", &summed, b"").status, 200);
    client.put("/box/in/large", &noise(2, 20 << 20));
    let parts = [noise(3, 5 << 20), noise(4, 100)];
    put_parts(&client, "/box/in/parts", [&parts[0], &parts[1]]);
    client.put("/box/out/elsewhere", b"not copied");
    for key in ["a b+ü", "sealed", "empty", "large", "parts"] {
        let path = format!("/box/in/{key}");
        eventually("an object is copied", || is_copied(&client, &path));
        let (mine, copy) = (
            client.request("GET", &path, &[], b""),
            other.request("GET", &format!("/copy/in/{key}"), &[], b""),
        );
        assert_eq!(copy.status, 200, "{key}");
        assert!(mine.body == copy.body, "{key}");
        for name in [
            "etag",
            "content-type",
            "cache-control",
            "x-amz-meta-colour",
            "x-amz-storage-class",
            "x-amz-tagging-count",
            "x-amz-server-side-encryption",
        ] {
            assert_eq!(mine.headers.get(name), copy.headers.get(name), "{name} of {key}");
        }
        assert_eq!(copy.headers["x-amz-replication-status"], "REPLICA", "{key}");
    }
    let told = [("x-amz-checksum-mode", "ENABLED")];
    let copy = other.with_headers("HEAD", "/copy/in/empty", &told, b"");
    assert_eq!(copy.headers["x-amz-checksum-md5"], summed[0].1);
    let copy = other.with_headers("HEAD", "/copy/in/parts", &told, b"");
    assert!(copy.headers["x-amz-checksum-sha512"].ends_with("-2"), "{:?}", copy.headers);
    let tags = other.request("GET", "/copy/in/a b+ü", &[("tagging", "")], b"").text();
    assert!(tags.contains("<Key>b c</Key><Value>2/3</Value>"), "{tags}");
    assert_eq!(status(&client, "/box/out/elsewhere"), None);
    assert_eq!(status(&client, "/box/in/before"), None);

    client.put("/box/in/empty", b"second");
    client.delete("/box/in/large");
    eventually("a deletion is copied", || other.request("HEAD", "/copy/in/large", &[], b"").status == 404);
    eventually("a new version is copied", || other.get("/copy/in/empty") == b"second");
    assert_eq!(other.list("copy", "").len(), 4);
    // What is deleted for good stays there.
    assert_eq!(versions(&other, "copy"), (6, 1));

    let suspended = b"<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>";
    assert_eq!(client.request("PUT", "/box", &[("versioning", "")], suspended).status, 409);
    assert!(
        client.request("GET", "/box", &[("replication", "")], b"").text().contains("arn:aws:s3:far::copy")
    );
    assert_eq!(client.request("DELETE", "/box", &[("replication", "")], b"").status, 204);
    assert_eq!(client.request("GET", "/box", &[("replication", "")], b"").status, 404);
    client.put("/box/in/after", b"not copied");
    assert_eq!(status(&client, "/box/in/after"), None);
}

#[test]
fn copies_get_the_tags_and_locks_that_come_later() {
    let Pair { dir: _dir, near, far, .. } = Pair::up("plain", "other", &[]);
    let (client, other) = (near.client(), far.client());
    for (client, bucket) in [(&client, "box"), (&other, "copy")] {
        let locked = [("x-amz-bucket-object-lock-enabled", "true")];
        assert_eq!(client.with_headers("PUT", &format!("/{bucket}"), &locked, b"").status, 200);
    }
    assert_eq!(configure(&client, "box", "arn:aws:s3:far::copy", "", "").status, 200);
    client.put("/box/key", b"bytes");
    eventually("it is copied", || is_copied(&client, "/box/key"));
    let set = |what: &str, xml: &str| {
        assert_eq!(client.request("PUT", "/box/key", &[(what, "")], xml.as_bytes()).status, 200);
    };
    let there = |what: &str| other.request("GET", "/copy/key", &[(what, "")], b"").text();
    set("tagging", "<Tagging><TagSet><Tag><Key>a</Key><Value>1</Value></Tag></TagSet></Tagging>");
    eventually("it is tagged there", || there("tagging").contains("<Key>a</Key><Value>1</Value>"));
    set(
        "retention",
        "<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>2099-01-01T00:00:00Z</RetainUntilDate></Retention>",
    );
    eventually("it is retained there", || there("retention").contains("2099-01-01"));
    set("legal-hold", "<LegalHold><Status>ON</Status></LegalHold>");
    eventually("it is held there", || there("legal-hold").contains("ON"));
    set("legal-hold", "<LegalHold><Status>OFF</Status></LegalHold>");
    eventually("it is not held there", || there("legal-hold").contains("OFF"));
    // What is held there alone stays held, whatever else changes here.
    let held = b"<LegalHold><Status>ON</Status></LegalHold>";
    assert_eq!(other.request("PUT", "/copy/key", &[("legal-hold", "")], held).status, 200);
    set("tagging", "<Tagging><TagSet><Tag><Key>c</Key><Value>3</Value></Tag></TagSet></Tagging>");
    eventually("it is tagged anew", || there("tagging").contains("<Key>c</Key><Value>3</Value>"));
    client.put("/box/next", b"");
    eventually("all of that has gone there", || is_copied(&client, "/box/next"));
    assert!(there("legal-hold").contains("ON"));
    assert_eq!(versions(&other, "copy"), (2, 0));
    // What was written there since is none of ours.
    other.put("/copy/key", b"of there");
    set("tagging", "<Tagging><TagSet><Tag><Key>b</Key><Value>2</Value></Tag></TagSet></Tagging>");
    client.put("/box/last", b"");
    eventually("all has gone there", || is_copied(&client, "/box/last"));
    assert!(!there("tagging").contains("<Key>b</Key>"));
}

#[test]
fn copying_goes_on_where_it_stopped() {
    let Pair { dir: _dir, here, there, near, far } = Pair::up("box", "copy", &[]);
    let client = near.client();
    assert_eq!(configure(&client, "box", "arn:aws:s3:far::copy", "", "").status, 200);
    for number in 0..20 {
        client.put(&format!("/box/{number}"), &noise(number, 1000));
    }
    eventually("some are copied", || is_copied(&client, "/box/3"));
    // In the middle of it all.
    far.kill();
    for number in 20..40 {
        client.put(&format!("/box/{number}"), &noise(number, 1000));
    }
    assert_eq!(status(&client, "/box/39").as_deref(), Some("PENDING"));
    near.kill();
    let (near, far) = (Server::start(&here, &[]), Server::start(&there, &[]));
    remember(&here, "far", &far, &[]);
    let (client, other) = (near.client(), far.client());
    for number in 0..40 {
        let path = format!("/box/{number}");
        eventually("an object is copied", || is_copied(&client, &path));
        assert_eq!(other.get(&format!("/copy/{number}")), noise(number, 1000));
    }
    assert_eq!(versions(&other, "copy"), (40, 0), "each was copied once");
}

#[test]
fn a_destination_that_is_away_holds_up_no_other() {
    let Pair { dir, here, there, near, far } = Pair::up("box", "copy", &[]);
    let third = Server::start(&dir.path().join("third"), &[]);
    keep_versions(&third.client(), "copy");
    remember(&here, "third", &third, &[]);
    let client = near.client();
    let rule = |number: u32, remote: &str| {
        format!(
            "<Rule><ID>{remote}</ID><Priority>{number}</Priority><Status>Enabled</Status><Filter></Filter>\
             <DeleteMarkerReplication><Status>Enabled</Status></DeleteMarkerReplication>\
             <Destination><Bucket>arn:aws:s3:{remote}::copy</Bucket></Destination></Rule>"
        )
    };
    let both = rule(1, "far") + &rule(2, "third");
    let xml = format!("<ReplicationConfiguration><Role>any</Role>{both}</ReplicationConfiguration>");
    assert_eq!(client.request("PUT", "/box", &[("replication", "")], xml.as_bytes()).status, 200);
    client.put("/box/first", b"everywhere");
    eventually("it is everywhere", || is_copied(&client, "/box/first"));
    far.kill();
    for number in 0..100 {
        client.put(&format!("/box/{number}"), b"new");
    }
    client.delete("/box/first");
    eventually("all goes to the other one", || third.client().list("copy", "").len() == 100);
    assert_eq!(status(&client, "/box/99").as_deref(), Some("PENDING"), "it is not everywhere");
    let far = Server::start(&there, &[]);
    remember(&here, "far", &far, &[]);
    eventually("all goes to the one that is back", || is_copied(&client, "/box/99"));
    assert_eq!(far.client().list("copy", "").len(), 100);
    assert_eq!(versions(&third.client(), "copy"), (101, 1), "nothing went there twice");
}

#[test]
fn rules_touch_nothing_that_is_still_to_be_copied() {
    let Pair { dir: _dir, here, there, near, far } = Pair::up("box", "copy", &["--lifecycle-day", "1"]);
    let client = near.client();
    assert_eq!(configure(&client, "box", "arn:aws:s3:far::copy", "in/", "").status, 200);
    far.kill();
    client.put("/box/in/waits", b"");
    client.put("/box/out/goes", b"");
    let rule = b"<LifecycleConfiguration><Rule><ID>a</ID><Status>Enabled</Status><Filter></Filter>\
                 <Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>";
    assert_eq!(client.request("PUT", "/box", &[("lifecycle", "")], rule).status, 200);
    // It is the younger one: by then the other is due too.
    eventually("one expires", || client.request("HEAD", "/box/out/goes", &[], b"").status == 404);
    assert_eq!(status(&client, "/box/in/waits").as_deref(), Some("PENDING"));
    let far = Server::start(&there, &[]);
    remember(&here, "far", &far, &[]);
    eventually("the other is copied, and expires", || {
        client.request("HEAD", "/box/in/waits", &[], b"").status == 404
    });
    let copied = far.client().request("GET", "/copy", &[("versions", "")], b"").text();
    assert!(copied.contains("<Key>in/waits</Key>"), "{copied}");
}

#[test]
fn two_clusters_copy_each_other_and_come_to_rest() {
    let Pair { dir: _dir, near, far, .. } = Pair::both_ways();
    let (client, other) = (near.client(), far.client());
    client.put("/box/one", b"of here");
    other.put("/box/two", b"of there");
    eventually("both have both", || is_copied(&client, "/box/one") && is_copied(&other, "/box/two"));
    client.delete("/box/two");
    eventually("it is deleted there", || other.request("HEAD", "/box/two", &[], b"").status == 404);
    // What comes last has gone both ways by the time that all before it has.
    client.put("/box/last", b"of here");
    eventually("the last is copied", || is_copied(&client, "/box/last"));
    other.put("/box/very-last", b"of there");
    eventually("the very last is copied", || is_copied(&other, "/box/very-last"));
    assert_eq!(versions(&client, "box"), (4, 1));
    assert_eq!(versions(&other, "box"), (4, 1));
}

#[test]
fn a_renamed_directory_is_renamed_there() {
    let world = World::new();
    let [laptop] = world.devices(["laptop"]);
    let far = Server::start(&world.dir.path().join("there"), &[]);
    let (client, other) = (world.client(), far.client());
    keep_versions(&other, "copy");
    remember(&world.data(), "far", &far, &["--user", "alice"]);
    let set = configure(&client, "docs", "arn:aws:s3:far::copy", "", "");
    assert_eq!(set.status, 200, "{}", set.text());
    for name in ["one", "two", "deep/three"] {
        laptop.write(&format!("old/{name}"), name);
    }
    laptop.wait();
    eventually("all are copied", || other.list("copy", "").len() == 3);
    other.put("/copy/old/theirs", b"of there");
    std::fs::rename(laptop.root.join("old"), laptop.root.join("new")).expect("it is moved");
    laptop.wait();
    eventually("the copies have other names", || {
        other.list("copy", "") == ["new/deep/three", "new/one", "new/two", "old/theirs"]
    });
    assert_eq!(other.get("/copy/new/deep/three"), b"deep/three");

    // The way there is cut while it is renamed twice more, the second time with one that it is in.
    order(&["--data", &world.data().display().to_string()], &["remote", "delete", "far"]);
    for (from, to) in [("new", "in/newer"), ("in", "at")] {
        std::fs::create_dir_all(laptop.root.join("in")).expect("a directory");
        std::fs::rename(laptop.root.join(from), laptop.root.join(to)).expect("it is moved");
        laptop.wait();
    }
    remember(&world.data(), "far", &far, &["--user", "alice"]);
    eventually("no copy is left under a name in between", || {
        other.list("copy", "") == ["at/newer/deep/three", "at/newer/one", "at/newer/two", "old/theirs"]
    });
}

#[test]
fn a_deletion_does_not_hide_what_was_written_after_it() {
    let Pair { dir: _dir, there, near, far, .. } = Pair::both_ways();
    let (client, other) = (near.client(), far.client());
    client.put("/box/key", b"first");
    eventually("it is copied", || is_copied(&client, "/box/key"));
    // The way here is cut while it is deleted and written again.
    let way = ["--data", &there.display().to_string()];
    order(&way, &["remote", "delete", "near"]);
    client.delete("/box/key");
    client.put("/box/key", b"second");
    eventually("the new one is copied", || is_copied(&client, "/box/key"));
    other.put("/box/last", b"of there");
    remember(&there, "near", &near, &[]);
    eventually("all has come", || is_copied(&other, "/box/last"));
    client.put("/box/end", b"of here");
    eventually("the end is copied", || is_copied(&client, "/box/end"));
    assert_eq!(client.get("/box/key"), b"second");
    assert_eq!(other.get("/box/key"), b"second");
}

#[test]
fn a_copy_that_comes_late_hides_no_later_one() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start(&dir.path().join("data"), &[]);
    let client = server.client();
    keep_versions(&client, "copy");
    let send = |version: &str, more: &[(&str, &str)], body: &[u8]| {
        let source = format!("near/box/{version}");
        let said = [("x-amz-replication-status", "REPLICA"), ("x-holdfast-replica-of", &source)];
        let sent = client.with_headers("PUT", "/copy/k", &[&said, more].concat(), body);
        (sent.status, sent.elements("Code"))
    };
    let in_order = [("x-holdfast-replica-in-order", "true")];
    let outdated = (412, vec!["ReplicaOutdated".to_owned()]);
    assert_eq!(send("0000000000000005", &in_order, b"five").0, 200);
    assert_eq!(send("0000000000000004", &in_order, b"four"), outdated);
    assert_eq!(send("0000000000000005", &in_order, b"five"), outdated);
    assert_eq!((client.get("/copy/k"), versions(&client, "copy")), (b"five".to_vec(), (1, 0)));
    assert_eq!(send("0000000000000006", &in_order, b"six").0, 200);
    // Nor does it bring back what was deleted since.
    for _ in 0..2 {
        assert_eq!(client.request("DELETE", "/copy/k", &[], b"").status, 204);
    }
    assert_eq!(send("0000000000000006", &in_order, b"six"), outdated);
    assert_eq!(client.request("GET", "/copy/k", &[], b"").status, 404);
    assert_eq!(send("0000000000000007", &in_order, b"seven").0, 200);
    // What had another name there replaces what it replaced there, however old it is.
    assert_eq!(send("0000000000000002", &[], b"renamed").0, 200);
    assert_eq!(client.get("/copy/k"), b"renamed");
}

#[test]
fn a_leader_that_slept_hides_no_later_copy() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let cluster = Cluster::up(&dir.path().join("c"), &["--gateways", "1"]);
    let ((access, secret), client) = (cluster.keys(), cluster.client(0));
    let url = format!("http://{}", cluster.gateways[0]);
    cluster.order(&[
        "remote",
        "create",
        "far",
        "--url",
        &url,
        "--access-key",
        access,
        "--secret-key",
        secret,
    ]);
    for bucket in ["box", "copy"] {
        keep_versions(&client, bucket);
    }
    assert_eq!(configure(&client, "box", "arn:aws:s3:far::copy", "", "").status, 200);
    let bodies: Vec<Vec<u8>> =
        (0..50_u8).map(|number| [vec![number; 2000], noise(1, 100)].concat()).collect();
    bodies.iter().for_each(|body| client.put("/box/k", body));
    let pid = cluster.pid(&cluster.leader());
    let signal = |signal: &str| assert!(succeeds("kill", &[signal, &pid]));
    // While nobody leads, a request may fail.
    let is_there =
        || client.try_request("GET", "/copy/k", &[], &[], b"").is_ok_and(|answer| answer.body == bodies[49]);
    signal("-STOP");
    eventually("another leader copies on", is_there);
    signal("-CONT");
    client.put("/box/after", b"x");
    eventually("what comes after is copied", || is_copied(&client, "/box/after"));
    assert!(client.get("/copy/k") == bodies[49], "an older version hides the newest");
    assert_eq!(versions(&client, "copy").1, 0);
}

#[test]
fn one_bucket_that_is_not_there_keeps_no_other_from_its_copies() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (here, there) = (dir.path().join("here"), dir.path().join("there"));
    let (near, far) = (Server::start(&here, &[]), Server::start(&there, &[]));
    let (client, other) = (near.client(), far.client());
    keep_versions(&client, "box");
    keep_versions(&other, "one");
    keep_versions(&other, "two");
    // Somebody who may write copies, and not much more.
    let way = ["--data", &there.display().to_string()];
    let (access, secret) = make_user(&way, "copier", &[]);
    let url = format!("http://{}", far.s3);
    let way = ["--data", &here.display().to_string()];
    order(
        &way,
        &["remote", "create", "far", "--url", &url, "--access-key", &access, "--secret-key", &secret],
    );
    for bucket in ["one", "two"] {
        let policy = format!(
            r#"{{"Version":"2012-10-17","Statement":[{{"Effect":"Allow","Principal":{{"AWS":"*"}},
            "Action":["s3:PutObject","s3:GetObject","s3:DeleteObject","s3:ReplicateObject","s3:PutObjectTagging","s3:GetBucketVersioning"],
            "Resource":["arn:aws:s3:::{bucket}","arn:aws:s3:::{bucket}/*"]}}]}}"#
        );
        let set = other.request("PUT", &format!("/{bucket}"), &[("policy", "")], policy.as_bytes());
        assert_eq!(set.status, 204, "{}", set.text());
    }
    let rule = |number: u32, bucket: &str| {
        format!(
            "<Rule><ID>{bucket}</ID><Priority>{number}</Priority><Status>Enabled</Status><Filter></Filter>\
             <DeleteMarkerReplication><Status>Disabled</Status></DeleteMarkerReplication>\
             <Destination><Bucket>arn:aws:s3:far::{bucket}</Bucket></Destination></Rule>"
        )
    };
    let rules = rule(1, "one") + &rule(2, "two");
    let xml = format!("<ReplicationConfiguration><Role>any</Role>{rules}</ReplicationConfiguration>");
    let set = client.request("PUT", "/box", &[("replication", "")], xml.as_bytes());
    assert_eq!(set.status, 200, "{}", set.text());
    assert_eq!(other.request("DELETE", "/one", &[], b"").status, 204);
    // Metadata that is no plain text must not stop anything either.
    let strange = [("x-amz-meta-words", "=?UTF-8?B?w7wgIGEKYg==?="), ("x-amz-tagging", "a=b")];
    assert_eq!(client.with_headers("PUT", "/box/key", &strange, b"bytes").status, 200);
    eventually("the other has it", || other.request("HEAD", "/two/key", &[], b"").status == 200);
    assert_eq!(status(&client, "/box/key").as_deref(), Some("PENDING"));
    let (mine, copy) = (
        client.request("HEAD", "/box/key", &[], b"").headers.get("x-amz-meta-words").cloned(),
        other.request("HEAD", "/two/key", &[], b"").headers.get("x-amz-meta-words").cloned(),
    );
    assert_eq!(mine, copy);
    keep_versions(&other, "one");
    let policy = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"*"},"Action":"s3:*","Resource":["arn:aws:s3:::one","arn:aws:s3:::one/*"]}]}"#;
    assert_eq!(other.request("PUT", "/one", &[("policy", "")], policy.as_bytes()).status, 204);
    eventually("both have it", || is_copied(&client, "/box/key"));
    assert_eq!(other.get("/one/key"), b"bytes");
    assert_eq!(versions(&other, "two"), (1, 0));
}

#[test]
fn what_cannot_be_copied_is_refused_at_once() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (here, there) = (dir.path().join("here"), dir.path().join("there"));
    let (near, far) = (Server::start(&here, &[]), Server::start(&there, &[]));
    let (client, other) = (near.client(), far.client());
    let way = ["--data", &here.display().to_string()];
    client.create_bucket("plain");
    keep_versions(&client, "box");
    other.create_bucket("forgetful");
    keep_versions(&other, "copy");
    remember(&here, "far", &far, &[]);
    let refused = |bucket: &str, target: &str, more: &str, status: u16, why: &str| {
        let response = configure(&client, bucket, target, "", more);
        assert_eq!(response.status, status, "{target}: {}", response.text());
        assert!(response.text().contains(why), "{target}: {}", response.text());
    };
    refused("plain", "arn:aws:s3:far::copy", "", 400, "Versioning must be");
    refused("box", "arn:aws:s3:::copy", "", 400, "arn:aws:s3:REMOTE::BUCKET");
    refused("box", "arn:aws:s3:nowhere::copy", "", 400, "The remote nowhere does not exist");
    refused("box", "arn:aws:s3:far::forgetful", "", 400, "must have versioning enabled");
    refused("box", "arn:aws:s3:far::missing", "", 400, "must exist");
    let replicas = "<SourceSelectionCriteria><ReplicaModifications><Status>Enabled</Status>\
                    </ReplicaModifications></SourceSelectionCriteria>";
    refused("box", "arn:aws:s3:far::copy", replicas, 501, "NotImplemented");

    // A remote is for those whom the operator names.
    let (access, secret) = make_user(&way, "alice", &[]);
    let alice = Client::with_keys(&near.s3, &access, &secret);
    keep_versions(&alice, "hers");
    assert_eq!(configure(&alice, "hers", "arn:aws:s3:far::copy", "", "").status, 400);
    remember(&here, "far", &far, &["--user", "alice"]);
    assert_eq!(configure(&alice, "hers", "arn:aws:s3:far::copy", "", "").status, 200);
    alice.put("/hers/one", b"hers");
    eventually("it is copied", || is_copied(&alice, "/hers/one"));

    // Who may write an object may not pretend that it is a copy.
    let policy = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"*"},
        "Action":"s3:PutObject","Resource":"arn:aws:s3:::hers/*"}]}"#;
    assert_eq!(alice.request("PUT", "/hers", &[("policy", "")], policy.as_bytes()).status, 204);
    let (access, secret) = make_user(&way, "bob", &[]);
    let bob = Client::with_keys(&near.s3, &access, &secret);
    let pretends = [("x-amz-replication-status", "REPLICA")];
    assert_eq!(bob.with_headers("PUT", "/hers/two", &pretends, b"x").status, 403);
    assert_eq!(bob.with_headers("PUT", "/hers/two", &[], b"x").status, 200);

    // An object under a key that only its owner has is never said to be copied.
    let (key, md5) = ("MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=", "hRasmdxgYDKV3nvbahU1MA==");
    let own = [
        ("x-amz-server-side-encryption-customer-algorithm", "AES256"),
        ("x-amz-server-side-encryption-customer-key", key),
        ("x-amz-server-side-encryption-customer-key-md5", md5),
    ];
    let put = alice.with_headers("PUT", "/hers/own", &own, b"x");
    assert_eq!(put.status, 200, "{}", put.text());
    let head = alice.with_headers("HEAD", "/hers/own", &own, b"");
    assert_eq!((head.status, head.headers.get("x-amz-replication-status")), (200, None));
}

#[test]
fn access_logs_follow_the_replication_rules_of_their_bucket() {
    let Pair { dir: _dir, near, far, .. } = Pair::up("logs", "copy", &[]);
    let client = near.client();
    assert_eq!(configure(&client, "logs", "arn:aws:s3:far::copy", "", "").status, 200);
    client.create_bucket("box");
    let xml = b"<BucketLoggingStatus><LoggingEnabled><TargetBucket>logs</TargetBucket>\
        <TargetPrefix>box/</TargetPrefix></LoggingEnabled></BucketLoggingStatus>";
    assert_eq!(client.request("PUT", "/box", &[("logging", "")], xml).status, 200);
    client.put("/box/logged", b"content");
    eventually("the log of the PUT reaches the other cluster", || {
        let keys = far.client().request("GET", "/copy", &[], b"").elements("Key");
        let text =
            |key: &String| String::from_utf8_lossy(&far.client().get(&format!("/copy/{key}"))).into_owned();
        keys.iter().any(|key| text(key).contains("REST.PUT.OBJECT logged"))
    });
}

/// A store with versioning that has every object and takes every request. It returns its URL and the request lines that it got.
fn other_store(headers: &'static str) -> (String, Arc<Mutex<Vec<String>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    let requests = Arc::<Mutex<Vec<String>>>::default();
    let seen = requests.clone();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            let versioning = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
            let body = if head[0].starts_with("GET") { versioning } else { "" };
            seen.lock().expect("a lock").push(head[0].clone());
            let length = body.len();
            write!(
                stream,
                "HTTP/1.1 200 OK\r\n{headers}connection: close\r\ncontent-length: {length}\r\n\r\n{body}"
            )
            .expect("a response");
        }
    });
    (url, requests)
}

#[test]
fn another_store_is_accepted_and_gets_deletions() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().join("data");
    let server = Server::start(&data, &[]);
    let (client, way) = (server.client(), ["--data", data.to_str().expect("a path")]);
    let create = |url: &str| {
        order(&way, &["remote", "create", "far", "--url", url, "--access-key", "a", "--secret-key", "s"])
    };
    keep_versions(&client, "box");
    client.put("/box/old", b"x");
    // Holdfast behind a proxy that replaces `Server`.
    let own = client.request("GET", "/box", &[("versioning", "")], b"").headers;
    let (request, host) = (&own["x-amz-request-id"], &own["x-amz-id-2"]);
    let proxied = format!("server: nginx\r\nx-amz-request-id: {request}\r\nx-amz-id-2: {host}\r\n");
    create(&other_store(proxied.leak()).0);
    assert_eq!(configure(&client, "box", "arn:aws:s3:far::copy", "", "").status, 200);

    let (url, requests) = other_store("server: Other\r\nx-amz-request-id: 17A2B3C4D5E6F708\r\n");
    order(&way, &["remote", "delete", "far"]);
    create(&url);
    assert_eq!(configure(&client, "box", "arn:aws:s3:far::copy", "", "").status, 200);
    client.delete("/box/old");
    eventually("the deletion reaches the other store", || {
        requests.lock().expect("a lock").iter().any(|line| line.starts_with("DELETE /copy/old "))
    });
}
