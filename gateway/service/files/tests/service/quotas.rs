//! A space's quota, and the owner's control over unfinished uploads.

use crate::support::{Service, kind, write};
use holdfast_gateway_files::{ErrorKind, NewUpload, OnConflict};
use holdfast_meta_raft_machine::{
    command::{Command, ConfigChange},
    records::{BucketQuota, QUOTA},
};

#[tokio::test]
async fn a_spaces_quota_is_enforced_explained_and_shown() {
    let service = Service::start().await;
    let quota = BucketQuota { bytes: Some(10), objects: Some(2) };
    let change = ConfigChange::Document(QUOTA.to_owned(), quota.document());
    let command = Command::ConfigureBucket { bucket: service.docs().await.bucket().bucket.id, change };
    service.files.gateway().engine.run(command).await.expect("the quota is set");
    let alice = Service::caller("alice");
    let docs = service.files.open(&alice, "docs").await.expect("the space");
    for (path, text, refusal) in [
        ("a", "123456", None),
        ("b", "12345", Some("10 bytes")),
        ("b", "1", None),
        ("c", "", Some("2 objects")),
    ] {
        let error = write(&docs, path, text).await.err();
        assert_eq!(error.as_ref().map(|error| error.kind()), refusal.map(|_| ErrorKind::Quota), "{path}");
        assert!(error.zip(refusal).is_none_or(|(error, words)| error.to_string().contains(words)), "{path}");
    }
    assert_eq!(docs.shown_quota().await.expect("the quota"), Some((7, Some(10))));
    let spaces = service.files.space_overview(&alice).await.expect("the spaces");
    assert_eq!(spaces.iter().find(|space| space.id == "docs").map(|space| space.quota), Some(quota));
}

#[tokio::test]
async fn only_the_owner_sees_and_cancels_a_former_guests_upload() {
    let service = Service::start().await;
    let (docs, alice, bob) = (service.docs().await, Service::caller("alice"), Service::caller("bob"));
    let share = async |writes| {
        let command = Command::Share {
            bucket: docs.bucket().bucket.id,
            path: Vec::new(),
            user: "bob".to_owned(),
            writes,
        };
        service.files.gateway().engine.run(command).await.expect("the share is changed");
    };
    share(Some(true)).await;
    let shared = service.files.open(&bob, "docs").await.expect("the share");
    let file = NewUpload { bytes: 5, mtime_ns: None, on_conflict: OnConflict::KeepBoth };
    shared.start_upload(b"big", file).await.expect("an upload");
    let own = docs.start_upload(b"own", file).await.expect("an upload").id();
    assert_eq!(kind(shared.unfinished_uploads(None).await), ErrorKind::Denied);
    assert_eq!(kind(service.files.cancel_upload(&bob, &own).await), ErrorKind::NotFound);
    share(None).await;
    let listed = docs.unfinished_uploads(None).await.expect("the uploads");
    assert_eq!(
        Vec::from_iter(listed.iter().map(|upload| upload.user.as_deref())),
        [Some("bob"), Some("alice")]
    );
    service.files.cancel_upload(&alice, &listed[0].id).await.expect("it is cancelled");
    assert_eq!(docs.unfinished_uploads(None).await.expect("the uploads"), listed[1..]);
}

#[tokio::test]
async fn an_upload_stays_open_when_only_its_commit_finds_no_room() {
    let service = Service::start().await;
    let (bucket, alice) = (service.docs().await.bucket().bucket.id, Service::caller("alice"));
    let engine = &service.files.gateway().engine;
    let limit_objects = |objects: u64| {
        let quota = BucketQuota { bytes: None, objects: Some(objects) };
        Command::ConfigureBucket {
            bucket,
            change: ConfigChange::Document(QUOTA.to_owned(), quota.document()),
        }
    };
    // The file fits only in place of its pieces.
    engine.run(Command::SetQuota { owner: "alice".to_owned(), bytes: Some(10) }).await.expect("a quota");
    let docs = service.files.open(&alice, "docs").await.expect("the space");
    let file = NewUpload { bytes: 6, mtime_ns: None, on_conflict: OnConflict::KeepBoth };
    let upload = docs.start_upload(b"big", file).await.expect("an upload");
    let body = futures::stream::iter([Ok(bytes::Bytes::from_static(b"123456"))]);
    upload.write_piece(1, Some(6), body).await.expect("the piece is stored");
    write(&docs, "other", "1").await.expect("the only object");

    // The open handle does not know this limit, so no check before the commit can see it.
    engine.run(limit_objects(1)).await.expect("a limit");
    assert_eq!(kind(upload.complete().await), ErrorKind::Quota);
    let upload = service.files.open_upload(&alice, &upload.id()).await.expect("it is still open");
    assert_eq!(upload.received().await.expect("the pieces"), [1]);

    engine.run(limit_objects(2)).await.expect("a limit");
    upload.complete().await.expect("it fits now");
    assert_eq!(docs.version(b"big", None).await.expect("the file").0.bytes, 6);
    assert_eq!(kind(service.files.open_upload(&alice, &upload.id()).await), ErrorKind::NotFound);
}

#[tokio::test]
async fn an_upload_that_two_quotas_refuse_can_be_completed_later() {
    let service = Service::start().await;
    let (bucket, alice) = (service.docs().await.bucket().bucket.id, Service::caller("alice"));
    let engine = &service.files.gateway().engine;
    let limit_objects = |objects: u64| {
        let quota = BucketQuota { bytes: None, objects: Some(objects) };
        Command::ConfigureBucket {
            bucket,
            change: ConfigChange::Document(QUOTA.to_owned(), quota.document()),
        }
    };
    engine.run(Command::SetQuota { owner: "alice".to_owned(), bytes: Some(10) }).await.expect("a quota");
    engine.run(limit_objects(1)).await.expect("a limit");
    let docs = service.files.open(&alice, "docs").await.expect("the space");
    let file = NewUpload { bytes: 6, mtime_ns: None, on_conflict: OnConflict::KeepBoth };
    let upload = docs.start_upload(b"big", file).await.expect("an upload");
    let body = futures::stream::iter([Ok(bytes::Bytes::from_static(b"123456"))]);
    upload.write_piece(1, Some(6), body).await.expect("the piece is stored");
    write(&docs, "other", "1").await.expect("the only object");
    assert_eq!(kind(upload.complete().await), ErrorKind::Quota);
    assert_eq!(upload.received().await.expect("the pieces"), [1]);
    engine.run(limit_objects(2)).await.expect("a limit");
    let upload = service.files.open_upload(&alice, &upload.id()).await.expect("it is still open");
    upload.complete().await.expect("it fits now");
    assert_eq!(docs.version(b"big", None).await.expect("the file").0.bytes, 6);
}
