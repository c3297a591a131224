//! A replica follows purges and restores that leave no new version.

use crate::replication::{configure, keep_versions, remember, versions};
use holdfast_e2e::{Server, backup, devices::World, eventually};
use std::time::{Duration, UNIX_EPOCH};

#[test]
fn a_replica_that_is_behind_follows_what_was_purged_or_restored_since() {
    let world = World::new();
    let (laptop, far) = (world.device("laptop"), Server::start(&world.dir.path().join("there"), &[]));
    laptop.run(&["spaces", "create", "docs"]);
    let (client, other) = (world.client(), far.client());
    keep_versions(&other, "copy");
    remember(&world.data(), "far", &far, &["--user", "alice"]);
    assert_eq!(configure(&client, "docs", "arn:aws:s3:far::copy", "", "").status, 200);
    for key in ["deleted", "folder/renamed"] {
        client.put(&format!("/docs/{key}"), b"text");
    }
    eventually("all are copied", || other.list("copy", "").len() == 2);
    world.operate(&["quota", "bucket", "docs", "--size", "6000"]);

    world.operate(&["remote", "delete", "far"]);
    // The quota has no room for a second version.
    client.put("/docs/restored", &[7; 5000]);
    laptop.run(&["rm", "docs/restored"]);
    laptop.run(&["restore", "docs/restored"]);
    laptop.run(&["mv", "docs/folder", "docs/moved"]);
    laptop.run(&["rm", "-r", "docs/moved"]);
    laptop.run(&["rm", "docs/deleted"]);
    laptop.run(&["trash", "docs", "--empty"]);
    remember(&world.data(), "far", &far, &["--user", "alice"]);
    eventually("only the restored file is left there", || other.list("copy", "") == ["restored"]);
}

#[test]
fn a_restore_without_a_new_version_waits_for_a_replica_that_refuses_it() {
    let world = World::new();
    let (laptop, far) = (world.device("laptop"), Server::start(&world.dir.path().join("there"), &[]));
    laptop.run(&["spaces", "create", "docs"]);
    let (client, other) = (world.client(), far.client());
    keep_versions(&other, "copy");
    remember(&world.data(), "far", &far, &["--user", "alice"]);
    assert_eq!(configure(&client, "docs", "arn:aws:s3:far::copy", "", "").status, 200);
    // The restore then works from the versions, and the quota has no room for a second one.
    world.operate(&["protection", "set", "docs", "--days", "0"]);
    world.operate(&["quota", "bucket", "docs", "--size", "6000"]);
    client.put("/docs/folder/a", &[7; 5000]);
    eventually("it is copied", || other.list("copy", "") == ["folder/a"]);
    let then =
        humantime::format_rfc3339_millis(UNIX_EPOCH + Duration::from_millis(world.moment())).to_string();
    laptop.run(&["rm", "-r", "docs/folder"]);
    eventually("the deletion is copied", || other.list("copy", "").is_empty());

    let deny = br#"{"Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::copy/*"}]}"#;
    assert_eq!(other.request("PUT", "/copy", &[("policy", "")], deny).status, 204);
    laptop.run(&["restore", "docs", "--at", &then]);
    assert_eq!(versions(&client, "docs"), (1, 0));
    let reason = backup::until_reported(world.server.as_ref().expect("it runs"), "replication_failing");
    assert!(reason.contains("answered 403"), "{reason}");
    assert_eq!(other.request("DELETE", "/copy", &[("policy", "")], b"").status, 204);
    eventually("the restore is copied", || other.list("copy", "") == ["folder/a"]);
}
