//! One id opens the same file for everybody with access, and folders have totals and tags.

use crate::support::{Service, kind, read, write};
use holdfast_core::ids::NodeId;
use holdfast_gateway_files::{ErrorKind, FolderInfo, Placement, Role, Space};
use holdfast_gateway_identity::{
    change::{NewUser, create_user},
    groups,
};
use holdfast_meta_raft_machine::cluster_version::SPACE_MOVES;

async fn folder(space: &Space, path: &str) -> FolderInfo {
    let entry = space.stat_with_totals(path.as_bytes()).await.expect("an answer");
    entry.and_then(|entry| entry.folder).expect("a folder with totals")
}

#[tokio::test]
async fn an_id_opens_the_same_file_for_the_owner_and_every_guest_after_a_rename() {
    let service = Service::start().await;
    let (docs, files) = (service.docs().await, &service.files);
    let meta = files.gateway().meta();
    for name in ["carol", "dave", "erin"] {
        create_user(meta, &NewUser { name: name.to_owned(), ..NewUser::default() }).await.expect("a user");
    }
    groups::create(meta, "staff").await.expect("a group");
    groups::add_member(meta, "staff", "carol").await.expect("a member");
    let (plan, _) = write(&docs, "team/sub/plan", "text").await.expect("a file");
    let (diary, _) = write(&docs, "diary", "private").await.expect("a file");
    let (docs, staff) = (docs.reopen().await.expect("the space"), groups::subject("staff"));
    for (path, guest) in [("team", "bob"), ("team/sub", staff.as_str()), ("team/sub/plan", "dave")] {
        docs.share_entry(path.as_bytes(), guest, Role::Viewer).await.expect("a share");
    }
    for (from, to) in [("team/sub/plan", "team/sub/final"), ("team", "crew")] {
        docs.move_to(from.as_bytes(), &docs, to.as_bytes(), Placement::default()).await.expect("a rename");
    }

    for (user, path) in
        [("alice", "crew/sub/final"), ("bob", "sub/final"), ("carol", "final"), ("dave", "final")]
    {
        let caller = Service::caller(user);
        let found = files.locate(&caller, plan).await.expect(user);
        assert_eq!((found.path.as_slice(), found.entry.node), (path.as_bytes(), plan), "{user}");
        let listed = files.space_overview(&caller).await.expect("the spaces");
        assert!(listed.iter().any(|space| space.id == found.space), "{user}");
        let space = files.open(&caller, &found.space).await.expect(user);
        assert_eq!(read(&space, path).await.expect(user), "text");
        // The root's totals cover what the user can list, and no more.
        assert_eq!(folder(&space, "").await.bytes, if user == "alice" { 11 } else { 4 }, "{user}");
    }

    let crew = docs.stat(b"crew").await.expect("an answer").expect("the folder").node;
    let found = files.locate(&Service::caller("bob"), crew).await.expect("the shared folder");
    assert_eq!((found.path, found.entry.name), (Vec::new(), b"crew".to_vec()));

    let missing = files.locate(&Service::caller("bob"), NodeId(u64::MAX)).await.expect_err("no such id");
    for (user, id) in
        [("erin", plan), ("bob", diary), ("carol", crew), ("dave", crew), ("alice", NodeId::ROOT)]
    {
        let refused = files.locate(&Service::caller(user), id).await.expect_err(user);
        assert_eq!((refused.kind(), refused.to_string()), (ErrorKind::NotFound, missing.to_string()));
    }
    docs.delete(&[b"diary".to_vec()]).await.expect("the file is deleted");
    assert_eq!(kind(files.locate(&Service::caller("alice"), diary).await), ErrorKind::NotFound);
}

#[tokio::test]
async fn listings_and_searches_show_totals_and_only_the_changed_folders_get_new_tags() {
    let service = Service::start().await;
    let docs = service.docs().await;
    for path in ["a/b/one", "a/two", "other/three"] {
        write(&docs, path, "12345").await.expect("a file");
    }
    let (a, other) = (folder(&docs, "a").await, folder(&docs, "other").await);
    assert_eq!((a.bytes, a.files, a.folders), (10, 2, 1));
    let listing = docs.list_directory(b"", Vec::new(), 10).await.expect("a listing");
    assert_eq!(listing.entries.iter().map(|entry| entry.folder).collect::<Vec<_>>(), [Some(a), Some(other)]);
    assert_eq!(docs.search("other", b"").await.expect("results").found[0].1.folder, Some(other));

    write(&docs, "a/b/one", "54321").await.expect("a version of the same size");
    let changed = folder(&docs, "a").await;
    assert_eq!((changed.bytes, changed.files), (10, 2));
    assert_ne!(changed.tag, a.tag);
    assert_eq!(folder(&docs, "other").await, other);
}

#[tokio::test]
async fn a_move_to_another_space_keeps_the_address_once_the_upgrade_is_complete() {
    for version in [SPACE_MOVES - 1, SPACE_MOVES] {
        let service = Service::start_at(version).await;
        let (docs, other) = (service.docs().await, service.space("other").await);
        let (plan, _) = write(&docs, "a/b/plan", "text").await.expect("a file");
        let moved = docs.move_to(b"a", &other, b"c", Placement::default()).await.expect("a move");
        assert_eq!(read(&other, "c/b/plan").await.expect("the copy"), "text");
        assert_eq!(docs.stat(b"a").await.expect("an answer"), None);
        assert_eq!(
            service.files.locate(&Service::caller("alice"), plan).await.is_ok(),
            version == SPACE_MOVES
        );
        docs.undo_move_to(b"a", &other, b"c", moved.entry.node).await.expect("an undo");
        assert_eq!(read(&docs, "a/b/plan").await.expect("the file"), "text");
    }
}
