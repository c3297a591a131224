//! Deleting, restoring and purging, and what the trash and the activity say about them.

#[expect(dead_code, reason = "the other test binaries use the rest")]
mod support;

use holdfast_gateway_files::{Change, ErrorKind, EventKind, NewLink, Role, Space, TrashItem, Via};
use holdfast_meta_raft_machine::{
    command::{Command, ConfigChange},
    trash::PURGE_RESERVED,
};
use support::{Service, kind, names, read, write};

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

async fn id(space: &Space, path: &str) -> holdfast_core::ids::NodeId {
    space.stat(path.as_bytes()).await.expect("a lookup").expect("it exists").node
}

/// The numbers of shares and of links.
async fn sharing(space: &Space) -> (usize, usize) {
    (space.list_shares().await.expect("the shares").len(), space.list_links().await.expect("the links").len())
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
