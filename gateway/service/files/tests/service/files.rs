//! The file service, called directly on a real metadata member and real disks, with no socket.

use crate::support::{PEER, Service, kind, names, read, write};
use holdfast_core::ids::BucketId;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_files::{Change, EntryChange, ErrorKind, NewLink, Role};
use holdfast_gateway_identity::{User, change::change_user, devices};
use holdfast_meta_raft_machine::command::{Command, ConfigChange};

#[tokio::test]
async fn files_are_listed_and_moved() {
    let service = Service::start().await;
    let docs = service.docs().await;
    let report = write(&docs, "drafts/report", "first").await.expect("the file is written");
    assert_eq!(names(&docs, "").await, ["drafts"]);
    let listing = docs.list_directory(b"drafts", Vec::new(), 10).await.expect("a listing");
    assert_eq!(listing.entries[0].file.as_ref().map(|file| file.bytes), Some(5));

    let moved = Change::Move { node: report.0, from: "drafts/report".into(), to: "final/report".into() };
    let changes = vec![Change::MakeDirectory { path: "final/".into() }, moved.clone()];
    docs.apply(changes).await.expect("the file moves");
    assert_eq!(names(&docs, "final").await, ["report"]);
    assert_eq!(read(&docs, "final/report").await.expect("its content"), "first");
    assert_eq!(kind(read(&docs, "drafts/report").await), ErrorKind::NotFound);

    let page = docs.changes(listing.cursor, 100).await.expect("the journal");
    let is_report =
        |change: &EntryChange| matches!(change, EntryChange::Updated(entry) if entry.node == report.0);
    assert!(page.changes.iter().any(is_report), "{page:?}");

    // The same move again conflicts, and takes the rest of its batch with it.
    let changes = vec![Change::MakeDirectory { path: "other/".into() }, moved];
    assert_eq!(kind(docs.apply(changes).await), ErrorKind::Conflict);
    assert!(!names(&docs, "").await.contains(&"other".to_owned()));
}

#[tokio::test]
async fn a_share_gives_its_role_on_its_directory_only() {
    let service = Service::start().await;
    let (docs, bob) = (service.docs().await, Service::caller("bob"));
    write(&docs, "team/plan", "shared").await.expect("the file is written");
    write(&docs, "diary", "private").await.expect("the file is written");
    assert_eq!(kind(service.files.open(&bob, "docs/team").await), ErrorKind::NotFound);

    docs.share(b"team", "bob", Role::Viewer).await.expect("the directory is shared");
    let spaces = service.files.list_spaces(&bob).await.expect("bob's spaces").spaces;
    assert_eq!(
        spaces.iter().map(|space| (&*space.name, space.role)).collect::<Vec<_>>(),
        [("bob", Role::Owner), ("docs/team", Role::Viewer)]
    );
    let team = service.files.open(&bob, "docs/team").await.expect("bob opens the share");
    assert_eq!(names(&team, "").await, ["plan"]);
    assert_eq!(read(&team, "plan").await.expect("its content"), "shared");
    assert_eq!(kind(write(&team, "new", "bob's").await), ErrorKind::Denied);
    assert_eq!(kind(service.files.open(&bob, "docs").await), ErrorKind::NotFound);

    docs.share(b"team", "bob", Role::Editor).await.expect("the role changes");
    let team = team.reopen().await.expect("bob opens the share again");
    write(&team, "new", "bob's").await.expect("an editor writes");
    assert_eq!(read(&docs, "team/new").await.expect("its content"), "bob's");
    assert_eq!(kind(team.share(b"", "bob", Role::Editor).await), ErrorKind::Denied);
    assert_eq!(kind(team.create_link(NewLink::default()).await), ErrorKind::Denied);
    assert_eq!(docs.list_shares().await.expect("the shares").len(), 1);

    docs.unshare(b"team", "bob").await.expect("the share ends");
    assert_eq!(kind(team.reopen().await), ErrorKind::NotFound);
}

#[tokio::test]
async fn a_space_is_listed_for_whoever_its_policy_lets_in() {
    let service = Service::start().await;
    service.docs().await;
    let spaces_of =
        async |user| service.files.list_spaces(&Service::caller(user)).await.expect("a list").spaces;
    let bucket = BucketId(spaces_of("alice").await[0].id);
    let policy = r#"{"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Principal": "*", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::docs"}]}"#;
    for policy in [Some(policy.to_owned()), None] {
        let expected = usize::from(policy.is_some());
        let change = ConfigChange::Document(holdfast_gateway_bucket::policy::DOCUMENT.to_owned(), policy);
        service
            .files
            .gateway()
            .engine
            .run(Command::ConfigureBucket { bucket, change })
            .await
            .expect("it is set");
        assert_eq!((spaces_of("alice").await.len(), spaces_of("bob").await.len()), (1, 1 + expected));
    }
}

#[tokio::test]
async fn versions_and_deleted_files_are_restored() {
    let service = Service::start().await;
    let docs = service.docs().await;
    let (_, first) = write(&docs, "report", "first").await.expect("the file is written");
    let second = write(&docs, "report", "second").await.expect("the file is replaced");
    docs.name_version(b"report", first, "draft").await.expect("the version is named");
    let versions = docs.list_versions(b"report").await.expect("its versions");
    let shown: Vec<_> = versions.iter().map(|info| (info.version, info.name.as_deref())).collect();
    assert_eq!(shown, [(second.1, None), (first, Some("draft"))]);

    docs.apply(vec![Change::RemoveFile { path: "report".into(), on: second }]).await.expect("it is deleted");
    let trash = docs.list_trash(Vec::new()).await.expect("the trash");
    assert_eq!(trash.deleted.iter().map(|file| &file.path).collect::<Vec<_>>(), [b"report"]);
    docs.restore_version(b"report", None).await.expect("it comes back");
    assert_eq!(read(&docs, "report").await.expect("its content"), "second");
    for suffix in ["-journal", "-wal"] {
        let path = format!("report{suffix}");
        let log = write(&docs, &path, "changes").await.expect("a database's log");
        assert!(
            docs.restore_version(b"report", Some(first))
                .await
                .is_err_and(|error| error.to_string().contains(suffix))
        );
        docs.apply(vec![Change::RemoveFile { path: path.into(), on: log }]).await.expect("it is deleted");
    }
    docs.restore_version(b"report", Some(first)).await.expect("the first version comes back");
    assert_eq!(read(&docs, "report").await.expect("its content"), "first");
    let trash = docs.list_trash(Vec::new()).await.expect("the trash");
    assert_eq!(
        trash.deleted.iter().map(|file| &file.path).collect::<Vec<_>>(),
        [&b"report-journal"[..], b"report-wal"]
    );
}

#[tokio::test]
async fn a_directory_is_restored_to_a_point_in_time() {
    let service = Service::start().await;
    let docs = service.docs().await;
    write(&docs, "work/a", "old").await.expect("the file is written");
    let then = service.moment(&docs, "work/a").await;
    let (node, _) = write(&docs, "work/a", "new").await.expect("the file is replaced");
    write(&docs, "work/later", "later").await.expect("another file is written");
    docs.apply(vec![Change::Move { node, from: "work/a".into(), to: "work/b".into() }])
        .await
        .expect("it moves");

    assert_eq!(crate::support::rewind(&docs, "work", then).await, [2, 1, 1]);
    assert_eq!(names(&docs, "work").await, ["a"]);
    assert_eq!(read(&docs, "work/a").await.expect("its content"), "old");
}

#[tokio::test]
async fn a_link_reads_its_directory_until_it_is_removed() {
    use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
    let service = Service::start().await;
    let docs = service.docs().await;
    write(&docs, "public/flyer", "flyer").await.expect("the file is written");
    write(&docs, "diary", "private").await.expect("the file is written");
    let link =
        docs.create_link(NewLink { path: "public".into(), ..NewLink::default() }).await.expect("a link");
    let secret = link.url.strip_prefix("https://files.example/-/links/docs/").expect("the public URL");
    let secret = BASE64_URL_SAFE_NO_PAD.decode(secret).expect("base64").try_into().expect("16 bytes");

    let visit = || service.files.visit_link("docs", &secret, PEER, unix_ms());
    let open = visit().await.expect("an answer").expect("the link is valid");
    assert!(open.file(b"flyer").await.expect("an answer").is_some());
    for outside in ["diary", "../diary"] {
        assert!(open.file(outside.as_bytes()).await.expect("an answer").is_none(), "{outside}");
    }
    docs.remove_link(&link.name).await.expect("the link is removed");
    assert!(visit().await.expect("an answer").is_none());
}

#[tokio::test]
async fn revoked_devices_and_disabled_users_lose_access() {
    let service = Service::start().await;
    let (docs, meta) = (service.docs().await, service.files.gateway().meta());
    let (device, _) = devices::pair(meta, "alice", "laptop", None, unix_ms()).await.expect("it is paired");
    let mut laptop = Service::caller("alice");
    laptop.device = Some(device.id.clone());
    let on_laptop = service.files.open(&laptop, "docs").await.expect("the device opens the space");

    devices::revoke(meta, "alice", &device.id).await.expect("it is revoked");
    assert_eq!(kind(on_laptop.reopen().await), ErrorKind::Unauthenticated);
    docs.reopen().await.expect("the user still has access");
    let disable = |user: &mut User| {
        user.disabled = true;
        Ok(())
    };
    change_user(meta, "alice", disable).await.expect("the user is disabled");
    assert_eq!(kind(docs.reopen().await), ErrorKind::Unauthenticated);
}
