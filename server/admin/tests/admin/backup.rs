//! Turning the backup on and off, and the targets that are refused.

use crate::support::{Caller, Service};
use holdfast_gateway_backup::{Repository, restore::Browser, store::Location};
use holdfast_meta_raft_machine::records::BackupKey;
use holdfast_server_admin::{Code, backup::NewBackup};
use serde_json::{Value, json};
use tempfile::TempDir;

const ENABLE: &str = "POST /v1/backup/enable";

async fn with_keyring() -> Service {
    let (service, key) = (Service::start().await, "5a".repeat(32));
    let keyring = json!({ "archive": key, "wrapped": key });
    assert_eq!(service.call(Caller::Socket, "PUT /v1/keyring", keyring).await.0, 200);
    service
}

async fn done(service: &Service, route: &str, body: Value) -> Value {
    let (status, answer) = service.call(Caller::Socket, route, body).await;
    assert_eq!(status, 200, "{route}: {answer}");
    answer
}

async fn refused(service: &Service, route: &str, body: Value, expected: (u16, &str)) {
    let (status, answer) = service.call(Caller::Socket, route, body.clone()).await;
    assert!(status == expected.0 && answer.to_string().contains(expected.1), "{body}: {status} {answer}");
}

#[tokio::test]
async fn a_backup_is_enabled_changed_and_disabled() {
    let (service, dir) = (with_keyring().await, TempDir::new().expect("a directory"));
    assert_eq!(done(&service, "GET /v1/backup", Value::Null).await["state"], "off");
    refused(&service, "POST /v1/backup/verify", json!({}), (409, "writes no backup")).await;

    let enabled = done(&service, ENABLE, json!({ "dir": dir.path(), "retention_s": 3600 })).await;
    assert_eq!((&enabled["status"]["state"], &enabled["protection"]), (&json!("seeding"), &json!("none")));
    let url = enabled["status"]["target"].as_str().expect("a URL");
    assert!(enabled["recover_command"].as_str().expect("a command").contains(url), "{enabled}");

    let again = done(&service, ENABLE, json!({ "dir": dir.path(), "bytes_per_s": 1_000_000 })).await;
    assert_eq!(again["protection"], Value::Null);
    assert_eq!(again["notes"][0], enabled["notes"][0]);
    assert_eq!(
        (&again["status"]["retention_s"], &again["status"]["bytes_per_s"]),
        (&json!(3600), &json!(1_000_000))
    );
    assert_eq!(done(&service, "PATCH /v1/backup", json!({ "bytes_per_s": 0 })).await["bytes_per_s"], 0);
    assert_eq!(done(&service, "POST /v1/backup/verify", json!({})).await["verifying"], true);
    assert_eq!(done(&service, "POST /v1/backup/checkpoint", Value::Null).await["state"], "seeding");

    // The disk is replaced with a blank one.
    let marker = dir.path().join("holdfast-backup");
    std::fs::remove_file(&marker).expect("the marker");
    refused(&service, ENABLE, json!({ "dir": dir.path() }), (409, "--force")).await;
    assert!(!marker.exists());
    assert_eq!(
        done(&service, ENABLE, json!({ "dir": dir.path(), "force": true })).await["protection"],
        "none"
    );
    assert!(marker.exists());
    assert_eq!(done(&service, "POST /v1/backup/disable", json!({})).await["state"], "off");

    let log = service.audit_log().await;
    for action in ["backup.enable", "backup.update", "backup.verify", "backup.checkpoint", "backup.disable"] {
        assert!(log.iter().any(|entry| entry["action"] == action), "{action}");
    }
}

#[tokio::test]
async fn bad_requests_and_unsuitable_targets_change_nothing() {
    let dir = TempDir::new().expect("a directory");
    let path = dir.path();
    refused(&Service::start().await, ENABLE, json!({ "dir": path }), (409, "recovery key")).await;

    let service = with_keyring().await;
    let other = Location::Directory(path.to_owned());
    other.prepare().await.expect("a usable directory");
    Repository::new(other.open().expect("a store"), BackupKey([1; 32])).claim(7, 0).await.expect("a marker");
    for (body, expected) in [
        (json!({}), (400, "either a remote")),
        (json!({ "dir": path, "remote": "far", "bucket": "box" }), (400, "either a remote")),
        (json!({ "dir": "relative" }), (400, "absolute path")),
        (json!({ "dir": path, "retention_s": 59 }), (400, "retention")),
        (json!({ "dir": path, "retention_s": u64::MAX }), (400, "retention")),
        (json!({ "dir": path, "bytes_per_s": 1 }), (400, "64 KiB/s")),
        (json!({ "remote": "far", "bucket": "box", "prefix": "a/../b" }), (400, "prefix is not valid")),
        (json!({ "remote": "far", "bucket": "box" }), (404, "no remote")),
        (json!({ "dir": path }), (409, "another cluster or site")),
    ] {
        refused(&service, ENABLE, body, expected).await;
    }

    let inside = NewBackup { dir: Some(path.join("backup").display().to_string()), ..NewBackup::default() };
    let admin = service.admin.clone().with_data_dir(path.to_owned(), Browser::new(path.to_owned()));
    let error = admin.enable_backup(inside).await.expect_err("the directory is refused");
    assert!(error.code() == Code::InvalidRequest && error.to_string().contains("inside"), "{error}");
    assert_eq!(done(&service, "GET /v1/backup", Value::Null).await["state"], "off");
}
