//! The two kinds of backup target behave alike, and explain their faults.

mod mock;

use bytes::Bytes;
use futures::{TryStreamExt, future::join_all};
use holdfast_core::ids::PackId;
use holdfast_gateway_backup::store::{Listed, Location, MARKER, Protection, RolledBack, Store, StoreError};
use holdfast_meta_raft_archive::backup::Name;
use mock::{Answer, Mock};
use std::{
    fs::{self, File},
    os::unix::fs::PermissionsExt,
    time::SystemTime,
};

async fn names(store: &dyn Store, prefix: &str) -> Result<Vec<String>, StoreError> {
    store.list(prefix).map_ok(|Listed { name, .. }| name).try_collect().await
}

async fn put(store: &dyn Store, name: &str, text: &'static str) {
    store.put(name, Bytes::from(text)).await.expect("a write");
}

#[track_caller]
fn assert_fails<T>(result: Result<T, StoreError>, expected: &str) {
    let Err(StoreError(text)) = result else { panic!("no error with {expected:?}") };
    assert!(text.contains(expected) && !text.contains("hunter2"), "{expected:?} in {text:?}");
}

async fn assert_every_call_fails(store: &dyn Store, expected: &str) {
    assert_fails(store.put("a/b", Bytes::new()).await, expected);
    assert_fails(store.get("a/b").await, expected);
    assert_fails(store.size("a/b").await, expected);
    assert_fails(store.delete("a/b").await, expected);
    assert_fails(names(store, "a/").await, expected);
}

#[tokio::test]
async fn both_stores_conform() {
    let (mock, disk) = (Mock::start().await, tempfile::tempdir().unwrap());
    for location in [mock.location("box"), Location::Directory(disk.path().join("backup"))] {
        assert_eq!(location.prepare().await.unwrap(), Protection::None);
        let store = location.open().unwrap();
        let store = &*store;
        assert!(store.get(MARKER).await.unwrap().is_some());
        assert_eq!((store.get("a/b").await.unwrap(), store.size("a/b").await.unwrap()), (None, None));
        assert!(names(store, "a/").await.unwrap().is_empty());
        store.delete("a/b").await.unwrap();

        // `-` and `.` sort before `/`, and `0` after it.
        let sorted = ["a/b-1/x", "a/b.1", "a/b/c/x", "a/b/x", "a/b0"];
        join_all(sorted.into_iter().rev().chain(["a0/x"]).map(|name| put(store, name, "old"))).await;
        assert_eq!(names(store, "a/").await.unwrap(), sorted);

        for size in [0, 100, (1 << 20) + 1] {
            let bytes: Bytes = (0..size).map(|index| (index % 251) as u8).collect();
            store.put("a0/x", bytes.clone()).await.unwrap();
            assert_eq!(store.get("a0/x").await.unwrap(), Some(bytes));
            assert_eq!(store.size("a0/x").await.unwrap(), Some(size));
            let listed: Vec<Listed> = store.list("a0/").try_collect().await.unwrap();
            assert_eq!(listed, [Listed { name: "a0/x".to_owned(), bytes: size }]);
        }
        for name in sorted {
            store.delete(name).await.unwrap();
        }
        assert!(names(store, "a/").await.unwrap().is_empty());
        assert_fails(store.put("a/../../x", Bytes::new()).await, "cannot hold the name");
    }
    let mode = |name: &str| fs::metadata(disk.path().join(name)).unwrap().permissions().mode() & 0o777;
    assert_eq!((mode("backup"), mode("backup/a0"), mode("backup/a0/x")), (0o700, 0o700, 0o600));
    assert!(!disk.path().join("backup/a").exists());
}

#[tokio::test]
async fn an_unmounted_disk_is_not_written_to_and_is_not_an_empty_backup() {
    let disk = tempfile::tempdir().unwrap();
    assert_fails(Location::Directory(disk.path().join("no/parent")).prepare().await, "is the disk mounted?");
    let root = disk.path().join("mount");
    let location = Location::Directory(root.clone());
    let store = location.open().unwrap();
    assert_every_call_fails(&*store, "no Holdfast backup in").await;

    location.prepare().await.unwrap();
    put(&*store, "a/1/x", "x").await;
    put(&*store, "a/2/x", "x").await;
    let mut listing = store.list("a/");
    assert!(listing.try_next().await.unwrap().is_some());
    fs::rename(&root, disk.path().join("away")).unwrap();
    fs::create_dir(&root).unwrap();
    assert_fails(listing.try_next().await, "is the disk mounted?");
    assert_every_call_fails(&*store, "is the disk mounted?").await;
    assert_eq!(fs::read_dir(&root).unwrap().count(), 0);
    assert_fails(location.roll_back(0, false).await, "keeps no versions");
}

#[tokio::test]
async fn a_directory_is_cleaned_up_without_harming_writers() {
    let disk = tempfile::tempdir().unwrap();
    let temporary = disk.path().join(".tmp");
    fs::create_dir(&temporary).unwrap();
    File::create(temporary.join("stale")).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
    File::create(temporary.join("fresh")).unwrap();
    let location = Location::Directory(disk.path().to_owned());
    location.prepare().await.unwrap();
    assert!(!temporary.join("stale").exists() && temporary.join("fresh").exists());

    let store = location.open().unwrap();
    let store = &*store;
    join_all(["a/b/1", "a/b/2", "a/c/3"].map(|name| async move {
        for _ in 0..10 {
            put(store, name, "x").await;
            assert_eq!(store.size(name).await.unwrap(), Some(1));
            store.delete(name).await.unwrap();
        }
    }))
    .await;
    assert!(!disk.path().join("a").exists());

    File::create(disk.path().join("huge")).unwrap().set_len(129 << 20).unwrap();
    assert_fails(store.get("huge").await, "too large");
}

#[tokio::test]
async fn a_missing_bucket_is_not_an_empty_backup() {
    let mock = Mock::start().await;
    assert_every_call_fails(&*mock.location("other").open().unwrap(), "no such bucket").await;
}

#[tokio::test]
async fn refusals_are_explained_and_only_temporary_ones_are_retried() {
    let cases = [
        (Answer::error(503, "SlowDown"), 4, "throttling"),
        (Answer::new(429, ""), 4, "throttling"),
        (Answer::error(500, "InternalError"), 4, "has failed"),
        (Answer::new(200, "half").announcing(8), 4, "broke the connection"),
        (Answer::new(200, "x").announcing(129 << 20), 1, "too large"),
        (Answer::error(403, "QuotaExceeded"), 1, "denies access"),
        (Answer::error(403, "InvalidAccessKeyId"), 1, "access key"),
        (Answer::error(403, "SignatureDoesNotMatch"), 1, "secret key"),
        (Answer::error(403, "AccessDenied"), 1, "denies access"),
        (Answer::error(403, "RequestTimeTooSkewed"), 1, "clocks"),
        (Answer::error(403, "InvalidObjectState"), 1, "archive storage class"),
        (Answer::error(400, "AuthorizationHeaderMalformed"), 1, "another region"),
        (Answer::new(307, ""), 1, "redirects"),
        (Answer::new(404, "Not Found"), 1, "S3 API"),
    ];
    join_all(cases.map(|(answer, requests, expected)| async move {
        let mock = Mock::start().await;
        mock.bucket().faults.extend(vec![Some(answer); 9]);
        assert_fails(mock.location("box").open().unwrap().get("a/b").await, expected);
        assert_eq!(mock.bucket().requests, requests, "{expected}");
    }))
    .await;

    let mock = Mock::start().await;
    let store = mock.location("box").open().unwrap();
    mock.bucket()
        .faults
        .extend([Some(Answer::error(503, "SlowDown")), Some(Answer::error(200, "InternalError"))]);
    put(&*store, "a/b", "whole").await;
    assert_eq!(store.get("a/b").await.unwrap(), Some(Bytes::from("whole")));
}

#[tokio::test]
async fn a_refused_write_can_mean_that_the_target_is_full() {
    for answer in [Answer::error(507, "XMinioStorageFull"), Answer::error(403, "QuotaExceeded")] {
        let mock = Mock::start().await;
        mock.bucket().faults.extend(vec![Some(answer); 9]);
        assert_fails(mock.location("box").open().unwrap().put("a/b", "whole".into()).await, "is full");
        assert_eq!(mock.bucket().requests, 1);
    }
}

#[tokio::test]
async fn a_broken_listing_is_an_error() {
    let entry = |key: &str| format!("<Contents><Key>site/{key}</Key><Size>1</Size></Contents>");
    let end = "<IsTruncated>false</IsTruncated></ListBucketResult>";
    let more = "<IsTruncated>true</IsTruncated>";
    let cases = [
        (entry("a/1"), "complete ListBucketResult"),
        (format!("{}{}{end}", entry("a/2"), entry("a/1")), "ascending"),
        (format!("{}{end}", entry("b/1")), "outside the prefix"),
        (format!("<Contents><Key>site/a/1</Key></Contents>{end}"), "without a size"),
        ("</ListBucketResult>".to_owned(), "next page"),
        (format!("{more}</ListBucketResult>"), "next page"),
        (
            format!("{more}<NextContinuationToken>same</NextContinuationToken></ListBucketResult>"),
            "next page",
        ),
    ];
    for (rest, expected) in cases {
        let mock = Mock::start().await;
        mock.bucket().faults.extend(vec![Some(Answer::new(200, format!("<ListBucketResult>{rest}"))); 4]);
        assert_fails(names(&*mock.location("box").open().unwrap(), "a/").await, expected);
    }
}

#[tokio::test]
async fn the_probe_finds_the_protection() {
    for (denies, is_locked, allows_bypass, expected) in [
        (false, false, false, Protection::VersionsDeletable),
        (true, false, false, Protection::Versioned),
        (false, true, false, Protection::Locked),
        (false, true, true, Protection::VersionsDeletable),
    ] {
        let mock = Mock::start().await;
        mock.bucket().is_versioned = true;
        mock.bucket().denies_version_deletion = denies;
        mock.bucket().is_locked = is_locked;
        mock.bucket().allows_bypass = allows_bypass;
        assert_eq!(mock.location("box").prepare().await.unwrap(), expected);
    }
}

#[tokio::test]
async fn a_roll_back_can_be_repeated_and_undone() {
    let mock = Mock::start().await;
    let location = mock.location("box");
    assert_fails(location.roll_back(0, false).await, "versioning");
    mock.bucket().is_versioned = true;
    let store = location.open().unwrap();
    let store = &*store;
    let [overwritten, deleted, forged, kept, revived] = [1, 2, 3, 4, 5].map(|id| Name::Keys(id).to_string());
    let pack = Name::Pack(PackId(std::array::from_fn(|_| 7))).to_string();
    let all: [&str; 7] = [&overwritten, &deleted, &forged, &kept, &revived, &pack, "keys/foreign"];
    let contents = || async move {
        let read = join_all(all.map(|name| store.get(name))).await;
        read.into_iter().map(|bytes| bytes.unwrap().unwrap_or_default()).collect::<Vec<Bytes>>()
    };

    // These versions have equal times.
    mock.bucket().now_ms = 1000;
    put(store, &overwritten, "older").await;
    for name in [&overwritten, &deleted, &kept, &revived] {
        put(store, name, "good").await;
    }
    store.delete(&revived).await.unwrap();
    // The versions of the overwritten key span three pages.
    mock.bucket().now_ms = 2000;
    for name in [all[0], all[0], all[0], all[2], all[4], all[5], all[6]] {
        put(store, name, "evil").await;
    }
    store.delete(&deleted).await.unwrap();
    let attacked = contents().await;

    mock.bucket().now_ms = 3000;
    let expected = RolledBack { restored: 2, hidden: 2, unchanged: 2 };
    assert_eq!(location.roll_back(1500, true).await.unwrap(), expected);
    assert_eq!(contents().await, attacked);
    // The first copy follows the versioning state, the marker's page and three pages of keys. It fails with status 200.
    mock.bucket()
        .faults
        .extend(std::iter::repeat_n(None, 5).chain([Some(Answer::error(200, "InternalError"))]));
    assert_eq!(location.roll_back(1500, false).await.unwrap(), expected);
    assert_eq!(contents().await, ["good", "good", "", "good", "", "evil", "evil"]);
    assert_eq!(
        location.roll_back(1500, false).await.unwrap(),
        RolledBack { unchanged: 6, ..RolledBack::default() }
    );

    mock.bucket().now_ms = 4000;
    location.roll_back(2500, false).await.unwrap();
    assert_eq!(contents().await, attacked);
}
