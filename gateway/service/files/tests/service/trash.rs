//! Deleting, restoring and purging, and what the trash and the activity say about them.

use crate::support::{Service, kind, names, read, write};
use holdfast_core::ids::NodeId;
use holdfast_gateway_files::{Change, ErrorKind, EventKind, NewLink, Role, Space, TrashItem, Via};
use holdfast_meta_raft_machine::{
    cluster_version::RESTORE_EVENTS,
    command::{Actor, Command, Condition, ConfigChange, Precondition, TreeChange},
    records::{NOTIFICATION, REPLICATION},
    trash::PURGE_RESERVED,
};

async fn items(space: &Space) -> Vec<TrashItem> {
    space.list_trash_items(b"").await.expect("the trash").items
}

/// The path, the files and the bytes of each item.
async fn listed(space: &Space) -> Vec<String> {
    let line =
        |item: TrashItem| format!("{} {} {}", String::from_utf8_lossy(&item.path), item.files, item.bytes);
    items(space).await.into_iter().map(line).collect()
}

async fn delete(space: &Space, path: &str) {
    space.delete(&[path.into()]).await.expect("it is deleted");
}

async fn id(space: &Space, path: &str) -> NodeId {
    space.stat(path.as_bytes()).await.expect("a lookup").expect("it exists").node
}

/// The numbers of working shares and links.
async fn sharing(space: &Space) -> (usize, usize) {
    let shares = space.list_shares().await.expect("the shares");
    let links = space.list_links().await.expect("the links");
    (shares.iter().filter(|share| !share.suspended).count(), links.iter().filter(|link| link.active).count())
}

/// A space whose folder `team` has two files and an empty folder, a share with bob, and a link.
async fn with_team(service: &Service) -> Space {
    let docs = service.docs().await;
    write(&docs, "team/a", "one").await.expect("a write");
    write(&docs, "team/sub/b", "three").await.expect("a write");
    docs.create_folder(b"team/empty", true).await.expect("a folder");
    docs.share(b"team", "bob", Role::Editor).await.expect("a share");
    docs.create_link(NewLink { path: "team".into(), ..NewLink::default() }).await.expect("a link");
    docs
}

#[tokio::test]
async fn a_restore_brings_back_the_same_folder_and_only_what_was_deleted_with_it() {
    let service = Service::start().await;
    let (docs, bob) = (with_team(&service).await, Service::caller("bob"));
    write(&docs, "team/old", "x").await.expect("a write");
    delete(&service.files.open(&bob, "docs/team").await.expect("bob's share"), "old").await;
    let paths = ["team", "team/a", "team/empty", "team/sub"];
    let before = futures::future::join_all(paths.map(|path| id(&docs, path))).await;

    delete(&docs, "team").await;
    assert_eq!(kind(service.files.open(&bob, "docs/team").await), ErrorKind::NotFound);
    assert_eq!(sharing(&docs).await, (0, 0));
    assert_eq!(listed(&docs).await, ["team 2 8", "team/old 1 1"]);
    let authors: Vec<_> =
        items(&docs).await.into_iter().filter_map(|item| item.author).map(|author| author.user).collect();
    assert_eq!(authors, ["alice", "bob"]);

    assert_eq!(docs.undelete(&["team".into()], None).await.expect("a restore"), 2);
    assert_eq!(futures::future::join_all(paths.map(|path| id(&docs, path))).await, before);
    assert_eq!(docs.list_versions(b"team/a").await.expect("its versions").len(), 1);
    assert_eq!((sharing(&docs).await, listed(&docs).await), ((1, 1), vec!["team/old 1 1".to_owned()]));
    let shared = service.files.open(&bob, "docs/team").await.expect("bob's share");
    assert_eq!(read(&shared, "sub/b").await.expect("its content"), "three");

    let rows = docs.activity(None).await.expect("the activity").events;
    let shown: Vec<_> =
        rows.iter().take(3).map(|row| (row.kind, &row.path[..], row.restored, row.files)).collect();
    let wanted = [
        (EventKind::DirectoryCreated, &b"team/"[..], true, 2),
        (EventKind::DirectoryRemoved, &b"team/"[..], false, 2),
        (EventKind::Deleted, &b"team/old"[..], false, 0),
    ];
    assert_eq!(shown, wanted);
    assert!(rows.iter().all(|row| row.author.is_some()), "{rows:?}");
}

#[tokio::test]
async fn a_new_folder_of_the_same_name_gets_no_shares_and_the_old_one_returns_beside_it() {
    let service = Service::start().await;
    let (docs, bob) = (with_team(&service).await, Service::caller("bob"));
    delete(&docs, "team").await;
    docs.create_folder(b"team", true).await.expect("a folder");
    assert_eq!(kind(service.files.open(&bob, "docs/team").await), ErrorKind::NotFound);
    assert_eq!(listed(&docs).await, ["team 2 8"]);

    let item = items(&docs).await.remove(0);
    let restored = docs.restore_item(item.node, &item.location).await.expect("a restore");
    assert_eq!((&restored.path[..], restored.files), (&b"team (restored)"[..], 2));
    assert_eq!(names(&docs, "team (restored)").await, ["a", "empty", "sub"]);
    assert_eq!(docs.list_shares().await.expect("the shares")[0].path, b"team (restored)/");
    assert!(items(&docs).await.is_empty());
}

#[tokio::test]
async fn a_share_that_was_revoked_in_the_trash_stays_revoked() {
    let service = Service::start().await;
    let docs = with_team(&service).await;
    delete(&docs, "team").await;
    docs.unshare(b"team", "bob").await.expect("the suspended share is removed");
    docs.restore_version(b"team/sub/b", None).await.expect("one file returns with its folders");
    assert_eq!(sharing(&docs).await, (0, 1));
    assert_eq!(listed(&docs).await, ["team/a 1 3", "team/empty 0 0"]);
}

#[tokio::test]
async fn a_sync_clients_commits_are_one_deletion() {
    let service = Service::start().await;
    let docs = service.docs().await;
    let (a, b) =
        (write(&docs, "d/a", "1").await.expect("a write"), write(&docs, "d/b", "22").await.expect("a write"));
    let changes = [
        Change::RemoveFile { path: "d/a".into(), on: a },
        Change::RemoveFile { path: "d/b".into(), on: b },
        Change::RemoveDirectory { node: id(&docs, "d").await, path: "d/".into() },
    ];
    let mut device = Service::caller("alice");
    device.via = Via::Sync;
    for change in changes {
        let space = service.files.open(&device, "docs").await.expect("the space opens");
        space.apply(vec![change]).await.expect("a commit");
    }
    assert_eq!(listed(&docs).await, ["d 2 3"]);
}

#[tokio::test]
async fn one_item_is_purged_unless_that_is_reserved_for_administrators() {
    let service = Service::start().await;
    let docs = with_team(&service).await;
    delete(&docs, "team/a").await;
    delete(&docs, "team").await;
    let item = items(&docs).await.remove(0);
    docs.purge_item(item.node, &item.location).await.expect("a purge");
    assert_eq!(listed(&docs).await, ["team/a 1 3"]);
    assert_eq!(kind(docs.unshare(b"team", "bob").await), ErrorKind::NotFound);

    let change = ConfigChange::Document(PURGE_RESERVED.to_owned(), Some(String::new()));
    let reserve = Command::ConfigureBucket { bucket: docs.bucket().bucket.id, change };
    service.files.gateway().engine.run(reserve).await.expect("the setting is stored");
    let docs = docs.reopen().await.expect("the space opens");
    let item = items(&docs).await.remove(0);
    assert!(!docs.may_purge());
    assert_eq!(kind(docs.purge_item(item.node, &item.location).await), ErrorKind::Denied);
    assert_eq!(kind(docs.empty_trash(Vec::new()).await), ErrorKind::Denied);
}

#[tokio::test]
async fn a_move_is_undone_only_for_the_file_that_moved() {
    let service = Service::start().await;
    let docs = service.docs().await;
    let (node, _) = write(&docs, "a", "text").await.expect("a write");
    let (other, _) = write(&docs, "other", "text").await.expect("a write");
    docs.apply(vec![Change::Move { node, from: "a".into(), to: "b".into() }]).await.expect("a move");
    let row = docs.activity(None).await.expect("the activity").events.remove(0);
    assert_eq!((row.node, row.from), (Some(node), Some(b"a".to_vec())));
    assert_eq!(kind(docs.undo_move(other, b"a", b"b").await), ErrorKind::Conflict);
    docs.undo_move(node, b"a", b"b").await.expect("the move is undone");
    assert_eq!(names(&docs, "").await, ["a", "other"]);
}

#[tokio::test]
async fn removing_a_folder_by_the_path_of_a_deleted_file_is_refused() {
    let service = Service::start().await;
    let docs = service.docs().await;
    write(&docs, "report", "text").await.expect("a write");
    delete(&docs, "report").await;
    let change = Change::RemoveDirectory { node: NodeId::ROOT, path: "report".into() };
    assert_eq!(kind(docs.apply(vec![change]).await), ErrorKind::Malformed);
    let command = Command::ChangeTreeAs {
        bucket: docs.bucket().bucket.id,
        owner: String::new(),
        changes: vec![TreeChange::RemoveDirectory { node: NodeId::ROOT, path: "report".into() }.into()],
        actor: Actor { author: "alice".to_owned(), action: Some(1) },
    };
    assert!(service.files.gateway().engine.run(command).await.is_err());
    assert_eq!(docs.undelete(&["report".into()], None).await.expect("a restore"), 1);
    assert_eq!(read(&docs, "report").await.expect("its content"), "text");
}

#[tokio::test]
async fn an_s3_delete_names_its_author_in_the_trash_and_the_activity() {
    let service = Service::start().await;
    let docs = service.docs().await;
    write(&docs, "report", "text").await.expect("a write");
    let author = holdfast_gateway_files::Author { user: "alice".to_owned(), device: "S3".to_owned() };
    let command = Command::DeleteObjectAs {
        bucket: docs.bucket().bucket.id,
        key: "report".into(),
        precondition: Precondition::default(),
        owner: String::new(),
        author: author.to_document(),
    };
    service.files.gateway().engine.run(command).await.expect("it is deleted");
    assert_eq!(items(&docs).await[0].author.as_ref(), Some(&author));
    let event = docs.activity(None).await.expect("the activity").events.remove(0);
    assert_eq!((event.kind, event.author), (EventKind::Deleted, Some(author)));
}

#[tokio::test]
async fn a_later_folders_file_returns_without_the_shares_of_the_deleted_folder() {
    let service = Service::start().await;
    let docs = with_team(&service).await;
    delete(&docs, "team").await;
    // As through S3, the folder comes and goes with its only file.
    write(&docs, "team/payroll", "secret").await.expect("a write");
    let command = Command::DeleteObject {
        bucket: docs.bucket().bucket.id,
        key: "team/payroll".into(),
        condition: Condition::Always,
    };
    service.files.gateway().engine.run(command).await.expect("it is deleted");
    assert!(names(&docs, "").await.is_empty());

    docs.restore_version(b"team/payroll", None).await.expect("a restore");
    assert_eq!(read(&docs, "team/payroll").await.expect("its content"), "secret");
    assert_eq!(sharing(&docs).await, (0, 0));
    assert_eq!(docs.undelete(&["team/a".into()], None).await.expect("the older files are kept"), 1);
}

#[tokio::test]
async fn the_owner_sees_and_revokes_the_shares_and_links_of_a_deleted_folder() {
    let service = Service::start().await;
    let docs = with_team(&service).await;
    delete(&docs, "team").await;
    let share = docs.list_shares().await.expect("the shares").remove(0);
    let link = docs.list_links().await.expect("the links").remove(0);
    assert!(share.in_trash && share.suspended && link.in_trash && !link.active);
    assert_eq!([&share.path[..], &link.path[..]], [&b"[in trash] team/"[..]; 2]);

    docs.unshare(&share.path, "bob").await.expect("the share is removed");
    docs.remove_link(&link.name).await.expect("the link is removed");
    docs.undelete(&["team".into()], None).await.expect("a restore");
    assert_eq!(sharing(&docs).await, (0, 0));
}

#[tokio::test]
async fn a_space_with_many_deleted_folders_is_deleted_only_after_a_purge() {
    let service = Service::start().await;
    let docs = service.docs().await;
    let paths: Vec<Vec<u8>> = (0..1001).map(|number| format!("{number}/").into_bytes()).collect();
    for batch in paths.chunks(250) {
        let make = |path: &Vec<u8>| TreeChange::MakeDirectory { path: path.clone() };
        let made = docs.commit(batch.iter().map(make).collect()).await.expect("the folders are made");
        let removals = batch
            .iter()
            .zip(made)
            .map(|(path, made)| Change::RemoveDirectory { node: made.node, path: path.clone() });
        docs.apply(removals.collect()).await.expect("they are deleted");
    }
    let (engine, bucket) = (&service.files.gateway().engine, docs.bucket().bucket.id);
    assert!(engine.run(Command::RemoveBucket { bucket }).await.is_err());
    let item = items(&docs).await.remove(0);
    docs.purge_item(item.node, &item.location).await.expect("a purge");
    engine.run(Command::RemoveBucket { bucket }).await.expect("the space is deleted");
}

#[tokio::test]
async fn followers_get_a_version_for_a_restore_where_they_need_one_and_replicas_a_marker_for_a_backup() {
    for (document, cluster_version, versions, trashed) in [
        (REPLICATION, RESTORE_EVENTS, 2, 1),
        (NOTIFICATION, RESTORE_EVENTS - 1, 2, 0),
        (NOTIFICATION, RESTORE_EVENTS, 1, 0),
    ] {
        let service = Service::start_at(cluster_version).await;
        let docs = service.docs().await;
        let change = ConfigChange::Document(document.to_owned(), Some(String::new()));
        let command = Command::ConfigureBucket { bucket: docs.bucket().bucket.id, change };
        service.files.gateway().engine.run(command).await.expect("the setting is stored");
        let docs = docs.reopen().await.expect("the space opens");
        write(&docs, "a", "text").await.expect("a write");
        delete(&docs, "a").await;
        docs.undelete(&["a".into()], None).await.expect("a restore");
        assert_eq!(docs.list_versions(b"a").await.expect("its versions").len(), versions, "{document}");

        write(&docs, "a.bak", "text").await.expect("a write");
        delete(&docs, "a.bak").await;
        assert_eq!(
            docs.list_trash(Vec::new()).await.expect("the trash").deleted.len(),
            trashed,
            "{document}"
        );
    }
}

#[tokio::test]
async fn a_folder_that_an_upload_creates_is_purged_without_an_earlier_one_of_its_name() {
    let service = Service::start().await;
    let docs = with_team(&service).await;
    delete(&docs, "team").await;
    let placement = holdfast_gateway_files::Placement { create_parents: true, ..Default::default() };
    let options = holdfast_gateway_files::WriteOptions { placement, ..Default::default() };
    let body = futures::stream::iter([Ok("junk".into())]);
    docs.write_file(b"team/sub/b", options, body).await.expect("an upload");
    delete(&docs, "team").await;
    assert_eq!(listed(&docs).await, ["team 2 8", "team 1 4"]);

    let [first, second] = items(&docs).await.try_into().expect("two items");
    docs.purge_item(second.node, &second.location).await.expect("a purge");
    docs.restore_item(first.node, &first.location).await.expect("a restore");
    assert_eq!(read(&docs, "team/sub/b").await.expect("its content"), "three");
    assert_eq!(sharing(&docs).await, (1, 1));
}

#[tokio::test]
async fn a_deletion_is_undone_beside_a_new_folder_of_the_same_name() {
    for has_time in [true, false] {
        let service = Service::start().await;
        let docs = with_team(&service).await;
        let deleted = docs.delete(&["team".into()]).await.expect("it is deleted");
        docs.create_folder(b"team/new", true).await.expect("a folder");
        assert_eq!(
            docs.undelete(&["team".into()], has_time.then_some(deleted.deleted_ms)).await.expect("an undo"),
            2
        );
        assert_eq!(names(&docs, "team (restored)").await, ["a", "empty", "sub"]);
        assert_eq!(names(&docs, "team").await, ["new"]);
    }
}

#[tokio::test]
async fn a_folder_returns_without_a_log_that_its_database_has_taken_in() {
    let service = Service::start().await;
    let docs = service.docs().await;
    for (name, mtime_ns) in
        [("closed", 2), ("closed-wal", 1), ("crashed-wal", 2), ("crashed", 1), ("hot-journal", 1), ("hot", 2)]
    {
        let path = format!("app/{name}");
        let on = write(&docs, &path, name).await.expect("a write");
        docs.apply(vec![Change::SetFileTime { path: path.into(), on, mtime_ns }]).await.expect("a time");
    }
    let journals = ["app/closed-wal", "app/crashed-wal", "app/hot-journal"].map(Vec::from);
    let since_ms = docs.delete(&journals).await.expect("a deletion").deleted_ms;
    write(&docs, "clock", "").await.expect("a write");
    service.moment(&docs, "clock").await;
    delete(&docs, "app").await;
    for _ in ["first", "repeated"] {
        docs.undelete(&["app".into()], Some(since_ms)).await.expect("a restore");
        assert_eq!(names(&docs, "app").await, ["closed", "crashed", "crashed-wal", "hot", "hot-journal"]);
    }
    assert_eq!(docs.undelete(&["app/closed-wal".into()], None).await.expect("it is asked for"), 1);
}

#[tokio::test]
async fn a_folder_returns_beside_one_that_a_write_created() {
    let service = Service::start().await;
    let docs = with_team(&service).await;
    let team = id(&docs, "team").await;
    docs.create_link(NewLink { path: "team/a".into(), ..NewLink::default() }).await.expect("a link");
    delete(&docs, "team").await;
    write(&docs, "team/new", "x").await.expect("a write");
    docs.create_link(NewLink { path: "team/new".into(), ..NewLink::default() }).await.expect("a link");

    let item = items(&docs).await.remove(0);
    let restored = docs.restore_item(item.node, &item.location).await.expect("a restore");
    assert_eq!((&restored.path[..], restored.files), (&b"team (restored)"[..], 2));
    assert_eq!((id(&docs, "team (restored)").await, sharing(&docs).await), (team, (1, 3)));
    assert_eq!(names(&docs, "team").await, ["new"]);
    let links = docs.list_links().await.expect("the links");
    for path in ["team (restored)/a", "team/new"] {
        assert!(links.iter().any(|link| link.path == path.as_bytes()), "{path}");
    }
}

#[tokio::test]
async fn a_restore_to_a_point_in_time_brings_back_the_same_folder() {
    let service = Service::start().await;
    let docs = with_team(&service).await;
    write(&docs, "team/a", "two").await.expect("a write");
    let then = service.moment(&docs, "team/a").await;
    let paths = ["team", "team/a", "team/empty", "team/sub"];
    let before = futures::future::join_all(paths.map(|path| id(&docs, path))).await;
    write(&docs, "team/a", "later").await.expect("a write");
    delete(&docs, "team").await;

    assert_eq!(crate::support::rewind(&docs, "", then).await[0], 2);
    assert_eq!(futures::future::join_all(paths.map(|path| id(&docs, path))).await, before);
    assert_eq!(sharing(&docs).await, (1, 1));
    assert_eq!(read(&docs, "team/a").await.expect("its content"), "two");
    assert_eq!(docs.list_versions(b"team/sub/b").await.expect("its versions").len(), 1);
}

#[tokio::test]
async fn an_editor_is_told_that_only_the_owner_purges() {
    let service = Service::start().await;
    with_team(&service).await;
    let shared = service.files.open(&Service::caller("bob"), "docs/team").await.expect("bob's share");
    let refusal = shared.empty_trash(Vec::new()).await.expect_err("a refusal").to_string();
    assert!(refusal.contains("only the owner"), "{refusal}");
}
