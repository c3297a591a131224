//! The ways in which programs save a file, and the locks that they hold meanwhile.

use crate::support::{Service, kind, names, read, write, write_with};
use bytes::Bytes;
use futures::stream;
use holdfast_gateway_files::{
    Caller, ErrorKind, GatewayError, NewLink, NewLock, NewUpload, OnConflict, Placed, Placement, Result,
    Role, Space, Via, WriteOptions,
};
use holdfast_gateway_pipeline::upload::BoxError;
use holdfast_meta_raft_machine::{
    command::{Command, ConfigChange},
    records::{BucketQuota, Extra, IMPORT, QUOTA},
};

const REPLACE: Placement =
    Placement { on_conflict: OnConflict::Replace, create_parents: true, expected: None };

async fn upload(space: &Space, path: &str, text: &str) -> Result<Placed> {
    let body = stream::iter([Ok::<_, BoxError>(Bytes::from(text.to_owned()))]);
    let options =
        WriteOptions { length: Some(text.len() as u64), placement: REPLACE, ..WriteOptions::default() };
    space.write_file(path.as_bytes(), options, body).await
}

/// Runs steps such as `put a text; mv a b; rm b`, with paths below `folder`.
async fn run(space: &Space, folder: &str, steps: &str) -> Result<()> {
    let path = |name: &str| format!("{folder}/{name}");
    for step in steps.split("; ") {
        match step.split(' ').collect::<Vec<_>>()[..] {
            ["put", name, text] => drop(upload(space, &path(name), text).await?),
            ["mv", from, to] => {
                let placed =
                    space.move_to(path(from).as_bytes(), space, path(to).as_bytes(), REPLACE).await?;
                space.update_locks_after_move(path(from).as_bytes(), &placed).await?;
            }
            ["cp", from, to] => {
                drop(space.copy_to(path(from).as_bytes(), space, path(to).as_bytes(), REPLACE).await?)
            }
            ["rm", name] => {
                space.delete(&[path(name).into_bytes()]).await?;
            }
            _ => panic!("unknown step {step}"),
        }
    }
    Ok(())
}

async fn id_of(space: &Space, path: &str) -> u64 {
    space.stat(path.as_bytes()).await.expect("an answer").expect("the file exists").node.0
}

async fn over_webdav(service: &Service, user: &str) -> Space {
    let caller = Caller { via: Via::WebDav, ..Service::caller(user) };
    service.files.open(&caller, "docs").await.expect("the space opens")
}

/// Takes a lock, and returns the space with its token.
async fn lock(space: &Space, path: &str) -> Space {
    let new = NewLock { note: None, shared: false, deep: false, lifetime: None };
    let lock = space.lock(path.as_bytes(), new).await.expect("an answer").expect("the path is free");
    space.clone().with_lock_tokens(vec![lock.token])
}

#[tokio::test]
async fn every_way_of_saving_adds_a_version() {
    let service = Service::start().await;
    let docs = service.docs().await;
    let ways = [
        ("word", "put ~WRD1.tmp new; mv a ~WRL2.tmp; mv ~WRD1.tmp a; rm ~WRL2.tmp"),
        ("excel", "put 1A2B3C4D new; mv a 5E6F7A8B.tmp; mv 1A2B3C4D a; rm 5E6F7A8B.tmp"),
        ("vim", "mv a a~; put a new; rm a~"),
        ("copied-backup", "cp a a.bak; put a new; rm a.bak"),
        ("delete-and-rename", "put x.tmp new; rm a; mv x.tmp a"),
        ("delete-and-write", "rm a; put a new"),
        ("rename-over", "put .goutputstream-X1 new; mv .goutputstream-X1 a"),
        ("random-ending", "put a.Xy12Zq new; mv a.Xy12Zq a"),
        ("given-up", "mv a a~; mv a~ a; put a new"),
    ];
    for (folder, steps) in ways {
        let path = format!("{folder}/a");
        let (node, _) = write(&docs, &path, "old").await.expect("the file is written");
        docs.create_link(NewLink { path: path.clone().into(), ..NewLink::default() }).await.expect("a link");
        docs.share_entry(path.as_bytes(), "bob", Role::Viewer).await.expect("a share");
        let color = vec![("color".to_owned(), Some("red".to_owned()))];
        docs.change_custom_properties(path.as_bytes(), color).await.expect("a property");

        run(&docs, folder, steps).await.expect(folder);

        assert_eq!(names(&docs, folder).await, ["a"], "{folder}");
        assert_eq!(read(&docs, &path).await.expect(folder), "new");
        assert_eq!(id_of(&docs, &path).await, node.0, "{folder}");
        let versions = docs.list_versions(path.as_bytes()).await.expect(folder);
        assert_eq!(Vec::from_iter(versions.iter().map(|version| version.deleted)), [false; 2], "{folder}");
        let (version, _) = docs.version(path.as_bytes(), None).await.expect(folder);
        let properties = docs.custom_properties(&[(path.clone().into(), (node, version.id))]).await;
        assert_eq!(properties.expect(folder)[0].len(), 1, "{folder}");
        assert!(
            docs.list_links().await.expect(folder).iter().any(|link| link.path == path.as_bytes()),
            "{folder}"
        );
        assert!(
            docs.list_shares().await.expect(folder).iter().any(|share| share.path == path.as_bytes()),
            "{folder}"
        );
        assert!(docs.list_trash(Vec::new()).await.expect(folder).deleted.is_empty(), "{folder}");
    }
}

#[tokio::test]
async fn a_kept_backup_is_a_file_of_its_own() {
    let service = Service::start().await;
    let docs = service.docs().await;
    let (node, _) = write(&docs, "f/a", "one").await.expect("the file is written");
    for (steps, backup) in [("mv a a~; put a two", "one"), ("mv a a~; put a three", "two")] {
        run(&docs, "f", steps).await.expect(steps);
        assert_eq!(id_of(&docs, "f/a").await, node.0, "{steps}");
        assert_eq!(read(&docs, "f/a~").await.expect(steps), backup);
    }
    // Content that the original never had goes to the trash.
    run(&docs, "f", "put a~ edited; rm a~").await.expect("the backup is deleted");
    assert_eq!(docs.list_trash(Vec::new()).await.expect("the trash").deleted.len(), 1);
}

#[tokio::test]
async fn other_renames_leave_two_files() {
    let service = Service::start().await;
    let docs = service.docs().await;
    let cases = [
        ("ordinary-name", "mv a a-old", "alice", "put a new", "a-old"),
        ("another-person", "mv a a~", "bob", "put a new", "a~"),
        ("another-document", "put b new; mv a a.bak", "alice", "mv b a", "a.bak"),
    ];
    for (folder, first, user, second, renamed) in cases {
        let (node, _) = write(&docs, &format!("{folder}/a"), "old").await.expect("the file is written");
        docs.share(b"", "bob", Role::Editor).await.expect("a share");
        run(&docs, folder, first).await.expect(folder);
        run(&over_webdav(&service, user).await, folder, second).await.expect(folder);
        assert_eq!(id_of(&docs, &format!("{folder}/{renamed}")).await, node.0, "{folder}");
        assert_ne!(id_of(&docs, &format!("{folder}/a")).await, node.0, "{folder}");
    }
}

#[tokio::test]
async fn a_new_file_does_not_inherit_the_links_of_a_deleted_one() {
    let service = Service::start().await;
    let docs = service.docs().await;
    docs.share(b"", "bob", Role::Editor).await.expect("a share");
    for (folder, deletion, user) in [("another-person", "rm f/a", "bob"), ("another-folder", "rm f", "alice")]
    {
        let path = format!("{folder}/f/a");
        write(&docs, &path, "old").await.expect("the file is written");
        docs.create_link(NewLink { path: path.clone().into(), ..NewLink::default() }).await.expect("a link");
        run(&docs, folder, deletion).await.expect(folder);
        run(&over_webdav(&service, user).await, folder, "put f/a new").await.expect(folder);
        let links = docs.list_links().await.expect(folder);
        assert!(!links.iter().any(|link| link.path == path.as_bytes()), "{folder}");
    }
}

#[tokio::test]
async fn a_save_needs_no_room_for_a_programs_backup() {
    let service = Service::start().await;
    let docs = with_ten_bytes(&service).await;
    let (node, _) = write(&docs, "f/a", "first").await.expect("the file is written");
    run(&docs, "f", "mv a ~WRL1.tmp; put a later; rm ~WRL1.tmp").await.expect("the save fits");
    assert_eq!(id_of(&docs, "f/a").await, node.0);
    assert_eq!(read(&docs, "f/a").await.expect("its content"), "later");
}

#[tokio::test]
async fn a_backup_that_a_person_may_have_named_is_kept_near_the_quota() {
    for backup in ["a.bak", "a~"] {
        let service = Service::start().await;
        let docs = with_ten_bytes(&service).await;
        run(&docs, "f", &format!("put a first; mv a {backup}; put a later")).await.expect(backup);
        assert_eq!(read(&docs, &format!("f/{backup}")).await.expect(backup), "first");
        assert_eq!(read(&docs, "f/a").await.expect(backup), "later");
    }
}

#[tokio::test]
async fn a_backup_of_an_older_version_goes_to_the_trash() {
    let service = Service::start().await;
    let docs = service.docs().await;
    run(&docs, "f", "put a one; cp a a.bak; put a two; put a three; rm a.bak").await.expect("the steps");
    assert_eq!(docs.undelete(&["f/a.bak".into()], None).await.expect("a restore"), 1);
    assert_eq!(read(&docs, "f/a.bak").await.expect("its content"), "one");
}

async fn with_ten_bytes(service: &Service) -> Space {
    let quota = BucketQuota { bytes: Some(10), objects: None };
    let change = ConfigChange::Document(QUOTA.to_owned(), quota.document());
    let command = Command::ConfigureBucket { bucket: service.docs().await.bucket().bucket.id, change };
    service.files.gateway().engine.run(command).await.expect("the quota is set");
    over_webdav(service, "alice").await
}

#[tokio::test]
async fn a_lock_refuses_every_change_without_its_token() {
    let service = Service::start().await;
    let docs = service.docs().await;
    let (_, first) = write(&docs, "top/f/a", "first").await.expect("the file is written");
    run(&docs, "top", "put f/a old; put f/0 sibling; put b other").await.expect("the files are written");
    docs.share(b"", "bob", Role::Editor).await.expect("a share");
    let holder = lock(&over_webdav(&service, "bob").await, "top/f/a").await;
    let bobs_browser = service.files.open(&Service::caller("bob"), "docs").await.expect("the share");

    for space in [&docs, &bobs_browser] {
        for step in ["put f/a x", "rm f/a", "rm f", "mv f/a c", "mv f g", "mv b f/a", "cp b f/a"] {
            assert_eq!(kind(run(space, "top", step).await), ErrorKind::Locked, "{step}");
        }
        assert_eq!(kind(space.restore_version(b"top/f/a", Some(first)).await), ErrorKind::Locked);
        let file = NewUpload { bytes: 5, mtime_ns: None, on_conflict: OnConflict::Replace };
        assert_eq!(kind(space.start_upload(b"top/f/a", file).await), ErrorKind::Locked);
        let refused = write(space, "top/f/a", "synced").await;
        assert!(matches!(refused, Err(GatewayError::Locked { user, .. }) if user == "bob"));
    }
    assert_eq!(names(&docs, "top/f").await, ["0", "a"]);
    run(&docs, "top", "put f/0 free; cp f/a copy").await.expect("other files are free");
    run(&holder, "top", "put f/a new").await.expect("the holder writes");

    docs.break_locks(b"top/f/a").await.expect("the owner breaks the lock");
    run(&docs, "top", "put f/a mine").await.expect("the file is free");
    lock(&docs, "top/b").await;
    assert_eq!(kind(bobs_browser.break_locks(b"top/b").await), ErrorKind::Denied);
}

#[tokio::test]
async fn a_lock_stays_on_the_name_through_a_save() {
    let service = Service::start().await;
    let docs = service.docs().await;
    write(&docs, "f/a", "old").await.expect("the file is written");
    let program = over_webdav(&service, "alice").await;
    let holder = lock(&program, "f/a").await;
    run(&holder, "f", "put x.tmp new; mv a y.tmp").await.expect("the original is renamed");
    assert_eq!(kind(run(&docs, "f", "put a browser").await), ErrorKind::Locked);
    run(&program, "f", "mv x.tmp a; rm y.tmp").await.expect("the program needs no token after the move");
    let locks = docs.locks().await.expect("the locks");
    assert_eq!(locks.holder(b"f/a").map(|lock| lock.user.as_str()), Some("alice"));

    // A program that takes the lock to be gone locks the file again. An ordinary rename ends that lock.
    run(&lock(&program, "f/a").await, "f", "mv a b").await.expect("the file is renamed");
    assert!(docs.locks().await.expect("the locks").holder(b"f/a").is_none());
}

#[tokio::test]
async fn a_save_by_a_move_cannot_be_undone_as_a_move() {
    let service = Service::start().await;
    let docs = service.docs().await;
    let (node, _) = write(&docs, "f/public", "old").await.expect("the file is written");
    run(&docs, "f", "put private new; mv private public").await.expect("the steps");
    assert_eq!(kind(docs.undo_move(node, b"f/private", b"f/public").await), ErrorKind::Conflict);
    assert_eq!(id_of(&docs, "f/public").await, node.0);
}

#[tokio::test]
async fn the_folder_of_a_save_is_left_out_of_the_trash() {
    let service = Service::start().await;
    let docs = service.docs().await;
    let folder = "a.sb-0123abcd-Xy12Zq";
    let steps = format!("put a old; put {folder}/a new; mv {folder}/a a; rm {folder}");
    run(&docs, "f", &steps).await.expect("the steps");
    assert!(docs.list_trash_items(b"").await.expect("the trash").items.is_empty());
}

#[tokio::test]
async fn a_lock_binds_nobody_once_its_holder_may_not_write() {
    let service = Service::start().await;
    let docs = service.docs().await;
    write(&docs, "f/a", "old").await.expect("the file is written");
    docs.share(b"", "bob", Role::Editor).await.expect("a share");
    lock(&over_webdav(&service, "bob").await, "f/a").await;
    let refusal = run(&docs, "f", "put a new").await.expect_err("a refusal").to_string();
    assert!(refusal.contains("is locked by bob"), "{refusal}");

    docs.share(b"", "bob", Role::Viewer).await.expect("a new role");
    run(&docs, "f", "put a new").await.expect("a viewer's lock does not bind");
    docs.unshare(b"", "bob").await.expect("the share ends");
    assert!(docs.locks().await.expect("the locks").holder(b"f/a").is_none());
    lock(&docs, "f/a").await;
}

#[tokio::test]
async fn an_old_file_that_is_moved_over_another_stays_itself() {
    let service = Service::start().await;
    let docs = service.docs().await;
    // An imported version keeps its time.
    let documents = [(IMPORT.to_owned(), "1000 named old".to_owned())].into();
    let old = Extra { documents, ..Extra::default() };
    let (node, _) = write_with(&docs, "f/private", "secret", old).await.expect("the file is written");
    let (replaced, _) = write(&docs, "f/public", "prices").await.expect("the file is written");
    docs.create_link(NewLink { path: "f/public".into(), ..NewLink::default() }).await.expect("a link");

    run(&docs, "f", "mv private public").await.expect("the move");
    assert_eq!(id_of(&docs, "f/public").await, node.0);
    let links = docs.list_links().await.expect("the links");
    assert!(!links.iter().any(|link| link.path == b"f/public"));

    docs.undo_move(node, b"f/private", b"f/public").await.expect("the move is undone");
    let item = docs.list_trash_items(b"").await.expect("the trash").items.remove(0);
    docs.restore_item(item.node, &item.location).await.expect("a restore");
    assert_eq!((id_of(&docs, "f/private").await, id_of(&docs, "f/public").await), (node.0, replaced.0));
}
