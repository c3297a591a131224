//! A sync client learns only of versions that its user may read.

use crate::support::{Service, write};
use holdfast_gateway_files::{LocalFile, Placement, Role, Space};
use holdfast_meta_raft_machine::command::{Command, ConfigChange};
use serde_json::json;

/// Whether the history has a version of this size for the path.
async fn finds(space: &Space, path: &str, bytes: u64) -> bool {
    let file = LocalFile { path: path.into(), bytes, content: None };
    !space.find_versions(&[file]).await.expect("an answer").is_empty()
}

#[tokio::test]
async fn a_guest_finds_only_readable_versions() {
    let service = Service::start().await;
    let docs = service.docs().await;
    for path in ["team/plan", "team/denied", "team/leaving", "private/joining"] {
        for text in ["1", "22"] {
            write(&docs, path, text).await.expect("a version");
        }
    }
    docs.share(b"team", "bob", Role::Editor).await.expect("a share");
    let docs = docs.reopen().await.expect("the space");
    for (from, to) in [("private/joining", "team/joining"), ("team/leaving", "private/leaving")] {
        docs.move_to(from.as_bytes(), &docs, to.as_bytes(), Placement::default()).await.expect("a move");
    }
    write(&docs, "team/plan", "333").await.expect("a version");
    write(&docs, "team/plan", "4444").await.expect("a version");
    assert!(finds(&docs, "team/denied", 1).await);

    let resource = "arn:aws:s3:::docs/team/denied";
    let statement = json!({ "Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": resource });
    let policy = json!({ "Version": "2012-10-17", "Statement": [statement] }).to_string();
    let change = ConfigChange::Document("policy".to_owned(), Some(policy));
    let deny = Command::ConfigureBucket { bucket: docs.bucket().bucket.id, change };
    service.files.gateway().engine.run(deny).await.expect("the policy is stored");
    let guest = service.files.open(&Service::caller("bob"), "docs/team").await.expect("the share");

    // The path in the share, the version's size, and whether the guest finds it.
    let cases = [
        ("plan", 4, true),
        ("plan", 3, true),
        ("plan", 5, false),
        ("joining", 2, true),
        // This version was replaced while the file was private.
        ("joining", 1, false),
        ("leaving", 2, false),
        ("denied", 2, false),
        ("denied", 1, false),
        ("../private/leaving", 2, false),
    ];
    for (path, bytes, expected) in cases {
        assert_eq!(finds(&guest, path, bytes).await, expected, "{path}, {bytes} bytes");
    }
    assert!(finds(&docs, "team/joining", 1).await && finds(&docs, "team/leaving", 2).await);
}

#[tokio::test]
async fn a_deleted_file_is_read_by_its_old_path_only_where_its_history_is_readable() {
    let service = Service::start().await;
    let docs = service.docs().await;
    let paths = ["team/staying/file", "team/leaving/file"];
    let mut versions = Vec::new();
    for path in paths {
        write(&docs, path, "text").await.expect("a version");
        write(&docs, &format!("{path}2"), "other").await.expect("a version");
        let (version, _) = docs.version(path.as_bytes(), None).await.expect("the version");
        versions.push(Some((version.node, version.id)));
    }
    docs.share(b"team", "bob", Role::Editor).await.expect("a share");
    let docs = docs.reopen().await.expect("the space");
    docs.delete(&paths.map(Vec::from)).await.expect("a deletion");
    for (from, to) in [("team/staying", "team/renamed"), ("team/leaving", "private")] {
        docs.move_to(from.as_bytes(), &docs, to.as_bytes(), Placement::default()).await.expect("a move");
    }
    let guest = service.files.open(&Service::caller("bob"), "docs/team").await.expect("the share");

    assert!(docs.version(paths[1].as_bytes(), versions[1]).await.is_ok());
    assert!(guest.version(b"staying/file", versions[0]).await.is_ok());
    for path in ["leaving/file", "staying/file"] {
        assert!(guest.version(path.as_bytes(), versions[1]).await.is_err(), "{path}");
    }
}
