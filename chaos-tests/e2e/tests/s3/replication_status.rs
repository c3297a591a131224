//! `COMPLETED` is true at strict stores and after a restore, and whatever a replica lacks is listed.

use crate::{
    common::{
        Client, Server,
        backup::{self, Offsite},
        eventually, noise, put_in_parts,
    },
    replication::{configure, is_copied, keep_versions, remember, status},
};
use std::{
    io::{self, BufRead, BufReader, Read, Write},
    net::TcpListener,
};

/// A store that keeps nothing. It demands a digest, refuses tags, ignores locks, and has ETags of its own.
fn strict_store() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let mut reader = BufReader::new(&stream);
            let head = Vec::from_iter(
                reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()),
            );
            let header = |name: &str| head.iter().find_map(|line| line.strip_prefix(name));
            let length = header("content-length: ").map_or(0, |length| length.parse().expect("a number"));
            io::copy(&mut reader.take(length), &mut io::sink()).expect("a body");
            let (status, body) = match head.first().and_then(|line| line.split(' ').next()) {
                _ if header("x-amz-tagging").is_some() => (501, "<Error><Code>NotImplemented</Code></Error>"),
                Some("PUT") if header("content-md5").is_none() => {
                    (400, "<Error><Code>InvalidRequest</Code></Error>")
                }
                Some("POST") => (200, "<Result><UploadId>1</UploadId><ETag>own-1</ETag></Result>"),
                Some("HEAD") => (404, ""),
                _ => (200, ""),
            };
            let length = body.len();
            write!(stream, "HTTP/1.1 {status} X\r\netag: \"own\"\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{body}").ok();
        }
    });
    url
}

fn put_with(client: &Client, path: &str, header: (&str, &str)) {
    assert_eq!(client.with_headers("PUT", path, &[header], b"").status, 200, "{path}");
}

#[test]
fn a_strict_store_gets_the_content_and_what_it_lacks_is_a_warning() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start(&dir.path().join("data"), &[]);
    let client = server.client();
    put_with(&client, "/box", ("x-amz-bucket-object-lock-enabled", "true"));
    server.order(&[
        "remote",
        "create",
        "far",
        "--url",
        &strict_store(),
        "--access-key",
        "a",
        "--secret-key",
        "s",
    ]);
    assert_eq!(configure(&client, "box", "arn:aws:s3:far::copy", "", "").status, 200);
    put_with(&client, "/box/tagged", ("x-amz-tagging", "a=b"));
    put_in_parts(&client, "/box/parts", &[], &[noise(1, 1000)]);
    put_with(&client, "/box/under-kms", ("x-amz-server-side-encryption", "aws:kms"));
    put_with(&client, "/box/held", ("x-amz-object-lock-legal-hold", "ON"));
    eventually("all are tried", || status(&client, "/box/held").as_deref() == Some("FAILED"));
    assert!(is_copied(&client, "/box/tagged") && is_copied(&client, "/box/parts"));
    assert!(backup::until_reported(&server, "replication_incomplete").contains("1 failed, 1 skipped"));
    let listed = server.order(&["remote", "missing", "box", "--clear"]);
    assert!(listed.contains("did not keep the hold") && listed.contains("under-kms"), "{listed}");
    eventually("the warning ends", || {
        !server.order(&["status", "--json"]).contains("replication_incomplete")
    });
}

#[test]
fn a_replica_follows_a_restore_and_refills_a_new_site() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [old, far] = ["old", "far"].map(|name| Server::start(&dir.path().join(name), &[]));
    [&old, &far]
        .into_iter()
        .for_each(|server| put_with(&server.client(), "/box", ("x-amz-bucket-object-lock-enabled", "true")));
    remember(&old.data, "far", &far, &[]);
    let client = old.client();
    client.put("/box/before-the-rule", b"stays here");
    assert_eq!(configure(&client, "box", "arn:aws:s3:far::box", "", "").status, 200);
    let keys = ["deleted", "kept", "ruined"];
    keys.iter().for_each(|key| client.put(&format!("/box/{key}"), b"good"));
    eventually("the objects are copied", || is_copied(&client, "/box/ruined"));
    let hold = |status: &str| {
        let xml = format!("<LegalHold><Status>{status}</Status></LegalHold>");
        assert_eq!(client.request("PUT", "/box/kept", &[("legal-hold", "")], xml.as_bytes()).status, 200);
        eventually("the hold is copied", || is_copied(&client, "/box/kept"));
    };
    let is_held =
        || far.client().request("GET", "/box/kept", &[("legal-hold", "")], b"").elements("Status") == ["ON"];
    hold("ON");
    let tags = b"<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>";
    assert_eq!(client.request("PUT", "/box/kept", &[("tagging", "")], tags).status, 200);
    eventually("the status shows what the destination keeps", || {
        let status: serde_json::Value =
            serde_json::from_str(&old.order(&["remote", "status", "box", "--json"])).expect("JSON");
        ["versions", "tags", "locks"].iter().all(|ability| status[0][ability] == true)
    });
    backup::enable(&old, &dir.path().join("target"), &[]);
    let (offsite, then) = (Offsite::of(&old, dir.path().join("target")), backup::now(&old));
    hold("OFF");
    assert!(!is_held());
    client.delete("/box/deleted");
    client.put("/box/ruined", b"scrambled");
    eventually("the damage is copied", || is_copied(&client, "/box/ruined"));
    old.kill();

    offsite.recover(&dir.path().join("new"), &["--force", "--at", &then]);
    let new = Server::start(&dir.path().join("new"), &[]);
    backup::order(&new, &["resume-jobs"]);
    eventually("the replica has the restored content", || {
        far.client().list("box", "") == keys && far.client().get("/box/ruined") == b"good" && is_held()
    });

    keep_versions(&new.client(), "refilled");
    new.client().put("/refilled/kept", b"own");
    new.client().delete("/refilled/deleted");
    remember(&far.data, "new", &new, &[]);
    assert_eq!(configure(&far.client(), "box", "arn:aws:s3:new::refilled", "", "").status, 200);
    far.order(&["remote", "copy-existing", "box"]);
    eventually("the copy ends", || far.order(&["remote", "status", "box"]).contains("done"));
    assert_eq!(new.client().list("refilled", ""), ["kept", "ruined"]);
    assert_eq!(new.client().get("/refilled/kept"), b"own");
    assert_eq!(status(&far.client(), "/box/ruined").as_deref(), Some("REPLICA"));
}
