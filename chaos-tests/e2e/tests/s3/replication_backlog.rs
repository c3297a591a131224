//! Copies of existing objects, and the health warnings about targets that fail.

use crate::{
    common::{Server, eventually, suites::order},
    replication::{configure, is_copied, keep_versions, remember, status, versions},
};
use serde_json::Value;
use std::path::Path;

const EXISTING: &str = "<ExistingObjectReplication><Status>Enabled</Status></ExistingObjectReplication>";

fn ask(data: &Path, args: &[&str]) -> Value {
    let answer = order(&["--data", data.to_str().expect("a path"), "--json"], args);
    serde_json::from_str(&answer).expect("JSON")
}

#[test]
fn existing_objects_are_copied_once_and_never_over_newer_ones() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().join("data");
    let server = Server::start(&data, &[]);
    let client = server.client();
    remember(&data, "far", &server, &[]);
    // These are null versions, and more than one step of the scan.
    client.create_bucket("box");
    for number in 0..70 {
        client.put(&format!("/box/in/{number}"), b"old");
    }
    client.put("/box/out", b"old");
    let enable = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    assert_eq!(client.request("PUT", "/box", &[("versioning", "")], enable).status, 200);
    keep_versions(&client, "copy");
    client.put("/copy/in/1", b"newer");
    let is_done = || ask(&data, &["remote", "status", "box"])[0]["existing"] == "done";

    assert_eq!(configure(&client, "box", "arn:aws:s3:far::copy", "in/", EXISTING).status, 200);
    eventually("the copy ends", is_done);
    assert_eq!(versions(&client, "copy"), (70, 0));
    assert!(is_copied(&client, "/box/in/69"));
    assert_eq!(client.get("/copy/in/1"), b"newer");
    assert_eq!(status(&client, "/box/out"), None);

    client.put("/box/in/2", b"changed");
    client.delete("/box/in/3");
    eventually("changes follow the copies of null versions", || versions(&client, "copy") == (71, 1));
    assert_eq!(client.get("/copy/in/2"), b"changed");

    // A repeated copy sends only what the destination has lost.
    let lost = client.request("HEAD", "/copy/in/4", &[], b"").headers["x-amz-version-id"].clone();
    assert_eq!(client.request("DELETE", "/copy/in/4", &[("versionId", lost.as_str())], b"").status, 204);
    ask(&data, &["remote", "copy-existing", "box"]);
    eventually("the second copy ends", is_done);
    assert_eq!(client.get("/copy/in/4"), b"old");
    assert_eq!(versions(&client, "copy"), (71, 1));
}

#[test]
fn failing_targets_are_health_warnings_until_they_work() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (here, there) = (dir.path().join("here"), dir.path().join("there"));
    let (near, far) = (Server::start(&here, &[]), Server::start(&there, &[]));
    let client = near.client();
    keep_versions(&client, "box");
    keep_versions(&client, "copy");
    keep_versions(&far.client(), "copy");
    remember(&here, "far", &far, &[]);
    assert_eq!(configure(&client, "box", "arn:aws:s3:far::copy", "", "").status, 200);
    // The webhook has the address of the second server, so it goes down with it.
    ask(&here, &["webhook", "create", "hook", &format!("http://{}/copy/x?token=hidden", far.s3)]);
    let subscribe = |queues: &str| {
        let xml = format!("<NotificationConfiguration>{queues}</NotificationConfiguration>");
        assert_eq!(client.request("PUT", "/box", &[("notification", "")], xml.as_bytes()).status, 200);
    };
    subscribe(
        "<QueueConfiguration><Queue>arn:aws:sqs:us-east-1:000000000000:hook</Queue>\
         <Event>s3:ObjectCreated:*</Event></QueueConfiguration>",
    );
    far.kill();
    client.put("/box/new", b"x");

    let health = || ask(&here, &["status"])["health"].to_string();
    let codes = ["replication_failing", "events_failing"];
    eventually("both are reported", || codes.iter().all(|code| health().contains(code)));
    let (said, backlogs) = (health(), ask(&here, &["remote", "backlog"]));
    assert!(said.contains("remote far/copy") && said.contains("cannot be reached"), "{said}");
    assert_eq!(backlogs["backlogs"].as_array().map(Vec::len), Some(2), "{backlogs}");
    assert!(backlogs["backlogs"][0]["waiting"].as_u64() >= Some(1), "{backlogs}");
    assert!(!format!("{said}{backlogs}").contains("hidden"), "{said}{backlogs}");

    remember(&here, "far", &near, &[]);
    subscribe("");
    eventually("the warnings clear", || !codes.iter().any(|code| health().contains(code)));
    assert_eq!(client.get("/copy/new"), b"x");
}
