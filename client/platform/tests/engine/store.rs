//! What is known of a directory, in SQLite.

use holdfast_client_engine::{
    error::Result,
    state::{Info, Local, Remote, RemoteFile},
    store::{PAGE, Store},
    system::Names,
};
use holdfast_client_platform::sqlite;
use holdfast_client_sync::{Base, Content, Id, Kind, Node, Place, Side};
use holdfast_core::ids::NodeId;
use std::path::Path;

fn open(path: &Path) -> Result<Store> {
    Store::open(sqlite::open(path)?)
}

#[test]
fn what_was_deleted_long_ago_does_not_count() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let store = open(&home.path().join("trees.db")).expect("it opens");
    let second = 1_000_000_000;
    store.count_deleted(0, 3, 0).expect("it is kept");
    store.count_deleted(500 * second, 2, 1).expect("it is kept");
    assert_eq!(store.deleted(550 * second).expect("it is read"), (5, 1));
    assert_eq!(store.deleted(700 * second).expect("it is read"), (2, 1));
    store.forget_deleted().expect("it is forgotten");
    assert_eq!(store.deleted(550 * second).expect("it is read"), (0, 0));
}

#[test]
fn a_directory_is_no_other_for_another_time_zone() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let store = open(&dir.path().join("trees.db")).expect("it opens");
    let (born, hour) = (1_700_000_000_000_000_000, 3600 * 1_000_000_000);
    store.know(born, 1).expect("it is written");
    store.grow(7).expect("it is written");
    let is_other = |born, age| store.is_of_another(born, age).expect("it is read");
    assert!(!is_other(born, 7) && !is_other(born + hour, 7) && !is_other(born - 11 * hour / 2, 8));
    assert!(!is_other(0, 7), "nobody knows");
    assert!(is_other(born + 1, 7) && is_other(born + 30 * hour, 7));
    assert!(is_other(born, 6), "it was older before");
}

/// As the version before left it, with things to do: what was asked of the server had no versions.
#[test]
fn a_database_of_the_version_before_goes_on_where_it_was() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("trees.db");
    let store = open(&path).expect("it opens");
    store.mark(Id::Fresh(7)).expect("it is written");
    store.keep().expect("it is kept");
    drop(store);
    let old = sqlite::open(&path).expect("a database");
    let to_before =
            "DROP TABLE asked; CREATE TABLE asked (id INTEGER PRIMARY KEY, parent INTEGER, name BLOB,
            class INTEGER, content BLOB, executable INTEGER) STRICT; DROP TABLE root; ALTER TABLE life DROP COLUMN mark;
            CREATE TABLE stands (one INTEGER PRIMARY KEY, device INTEGER NOT NULL) STRICT; INSERT INTO stands VALUES (1, 3);
            CREATE TABLE marked (one INTEGER PRIMARY KEY, born INTEGER NOT NULL) STRICT; INSERT INTO marked VALUES (1, 5);
            ALTER TABLE synced DROP COLUMN mtime_here; ALTER TABLE synced DROP COLUMN mtime_there;
            PRAGMA user_version = 1;";
    old.batch(to_before).expect("it is changed");
    drop(old);
    let store = open(&path).expect("it opens");
    assert_eq!(store.due(1, 10).expect("it is read"), [Id::Fresh(7)]);
    store.answered(Id::Fresh(7)).expect("the table is there");
    assert!(
        store.is_of_another(6, 0).expect("it is read") && !store.is_of_another(5, 0).expect("it is read")
    );
    drop(store);
    let newer = sqlite::open(&path).expect("a database");
    newer.batch("PRAGMA user_version = 99").expect("it is changed");
    assert!(open(&path).is_err_and(|error| error.to_string().contains("upgrade")));
}

#[test]
fn names_are_sorted_however_many_they_are() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let store = open(&dir.path().join("trees")).expect("it is made");
    let scratch = store.scratch().expect("it is made");
    for count in [0, 1, PAGE - 1, PAGE, PAGE + 1, 3 * PAGE] {
        let mut names: Vec<Vec<u8>> = (0..count as u32).map(|n| n.to_le_bytes().to_vec()).collect();
        let (mut pages, mut ends) = (Vec::new(), Vec::new());
        let take = |page, is_last| {
            pages.push(page);
            ends.push(is_last);
            Ok(Ok(()))
        };
        assert_eq!(scratch.sort(names.iter().cloned().map(Ok::<_, ()>), take).expect("it reads"), Ok(()));
        names.sort();
        assert_eq!(pages.concat(), names);
        assert!(pages.iter().all(|page| page.len() <= PAGE));
        assert_eq!(ends.iter().position(|is_last| *is_last), Some(ends.len() - 1));
        // Of a listing that breaks nothing is given: what is not in it would count as deleted.
        let broken = names.into_iter().map(Ok).chain([Err("it broke")]);
        assert_eq!(scratch.sort(broken, |_, _| Ok(Err("it was given"))).expect("it reads"), Err("it broke"));
    }
}

#[test]
fn directories_that_were_synced_without_their_times_give_theirs_to_nobody() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    agreed(dir.path()).keep().expect("it is kept");
    let path = dir.path().join("trees");
    let to_before = "DROP TABLE directory_times; DROP TABLE brake; PRAGMA user_version = 4";
    sqlite::open(&path).and_then(|old| old.batch(to_before)).expect("it is changed");
    let due = open(&path).and_then(|store| store.directory_times_due(Id::Root, 10)).expect("it is read");
    let outdated: Vec<_> = due.iter().map(|(id, time)| (*id, time.outdated(7, false))).collect();
    assert_eq!(outdated, [(known(1), None)]);
}

fn store() -> (tempfile::TempDir, Store) {
    let dir = tempfile::tempdir().expect("a directory");
    let store = open(&dir.path().join("trees.db")).expect("it opens");
    (dir, store)
}

fn hear(store: &Store, node: u64, parent: u64, name: &str, is_file: bool) {
    let file = RemoteFile {
        version: 1,
        bytes: 0,
        mtime_ns: 0,
        content: Some([0; 32]),
        executable: false,
        link: false,
    };
    let remote = Remote { parent, name: name.as_bytes().to_vec(), file: is_file.then_some(file) };
    store.hear(node, Some(&remote)).expect("it is written");
}

fn known(node: u64) -> Id {
    Id::Known(NodeId(node))
}

fn path(text: &str) -> Names {
    text.split('/').map(|name| name.as_bytes().to_vec()).collect()
}

#[test]
fn a_directory_stays_unselected_wherever_it_is_moved_and_after_another_start() {
    let (dir, store) = store();
    hear(&store, 1, 0, "big", false);
    hear(&store, 2, 1, "film", true);
    hear(&store, 3, 0, "small", true);
    assert!(store.select(&path("none"), false).is_err());
    assert!(store.select(&path("small"), false).is_err(), "a file is no directory");
    store.select(&path("big"), false).expect("it is there");
    drop(store);
    let store = open(&dir.path().join("trees.db")).expect("it opens");
    let hidden = |store: &Store| [1, 2, 3].map(|node| store.is_hidden(known(node)).expect("it reads"));
    assert_eq!(hidden(&store), [true, true, false]);
    hear(&store, 1, 0, "huge", false);
    assert_eq!(hidden(&store), [true, true, false]);
    let unselected =
        |store: &Store| -> Vec<Vec<u8>> { store.unselected().expect("it reads").into_keys().collect() };
    assert_eq!(unselected(&store), [b"huge"]);
    // What leaves it is seen again, and what comes into it is not.
    hear(&store, 2, 0, "film", true);
    hear(&store, 3, 1, "small", true);
    assert_eq!(hidden(&store), [true, false, true]);
    // Another that gets its name is another.
    hear(&store, 4, 0, "big", false);
    store.select(&path("big"), false).expect("it is there");
    assert_eq!(unselected(&store), [b"big".to_vec(), b"huge".to_vec()]);
    store.select(&path("big"), true).expect("it is there");
    store.select(&path("huge"), true).expect("it is there");
    assert_eq!(hidden(&store), [false; 3]);
}

#[test]
fn another_server_with_the_same_paths_has_the_same_unselected() {
    let (_dir, store) = store();
    hear(&store, 1, 0, "a", false);
    hear(&store, 2, 1, "b", false);
    store.select(&path("a/b"), false).expect("it is there");
    store.forget().expect("it is written");
    hear(&store, 7, 0, "a", false);
    hear(&store, 8, 7, "b", false);
    hear(&store, 9, 8, "file", true);
    assert!(!store.is_hidden(known(8)).expect("it reads"), "not before the list is whole");
    store.find_unselected().expect("it is written");
    assert!(store.is_hidden(known(8)).expect("it reads") && store.is_hidden(known(9)).expect("it reads"));
    assert!(!store.is_hidden(known(7)).expect("it reads"));
}

/// A directory 1 with the files 2 and 3, which both sides had.
fn agreed(dir: &Path) -> Store {
    let store = open(&dir.join("trees")).expect("it is made");
    for (id, parent, name) in [(1, 0, "d"), (2, 1, "a"), (3, 1, "b")] {
        let place = Place { parent: if parent == 0 { Id::Root } else { known(parent) }, name: name.into() };
        let content = (id != 1).then_some([id as u8; 32]);
        let kind = content.map_or(Kind::Directory, |content| Kind::File { content: Content(content) });
        let node = Node { place, kind, executable: false };
        let file = content.map(|content| RemoteFile {
            version: id,
            bytes: 1,
            mtime_ns: 0,
            content: Some(content),
            executable: false,
            link: false,
        });
        store.hear(id, Some(&Remote { parent, name: name.into(), file })).expect("it is kept");
        store.put_local(known(id), &Local::of(&node, Info::default(), false)).expect("it is kept");
        store.set_base(known(id), Some(&Base::from(node))).expect("it is kept");
    }
    store
}

#[test]
fn what_was_deleted_goes_from_the_innermost_on() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let store = agreed(dir.path());
    assert!(!store.has_deletions_alone().expect("it reads"), "nothing was deleted");
    (1..4).for_each(|id| store.remove_local(known(id)).expect("it is kept"));
    assert!(store.has_deletions_alone().expect("it reads"));
    let due = |side| store.deleted_beyond(side, 9, 10).expect("it reads");
    assert_eq!((due(Side::Remote), due(Side::Local)), (vec![known(2), known(3)], vec![]));
    for id in [2, 3] {
        store.hear(id, None).expect("it is kept");
    }
    assert_eq!(due(Side::Remote), [known(1)]);
    // Something else is to be done as well.
    let name = Remote { parent: 0, name: b"new".to_vec(), file: None };
    store.hear(4, Some(&name)).expect("it is kept");
    assert!(!store.has_deletions_alone().expect("it reads"));
    assert_eq!(store.due_beside_deletions(9, Id::Root, 10).expect("it reads"), [known(4)]);
    assert_eq!(store.due_beside_deletions(9, known(4), 10).expect("it reads"), []);
    let moved = |side, after| store.moved_and_deleted(side, after).expect("it reads");
    assert_eq!(moved(Side::Remote, Id::Root), None);
    store.hear(1, Some(&Remote { name: b"moved".to_vec(), ..name })).expect("it is kept");
    assert_eq!(moved(Side::Remote, Id::Root), Some(known(1)));
    assert_eq!((moved(Side::Remote, known(1)), moved(Side::Local, Id::Root)), (None, None));
}

#[test]
fn with_a_directory_all_that_is_in_it_is_missed() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let store = agreed(dir.path());
    store.miss(known(1)).expect("it is kept");
    for id in [1, 2, 3].map(known) {
        assert_eq!((store.local(id).expect("it reads"), store.base(id).expect("it reads")), (None, None));
        assert!(store.is_marked(id).expect("it reads"));
    }
}
