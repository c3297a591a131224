mod simulation;

use super::*;
use holdfast_proto::sync::{self, Name, change::Change};

const SPACE: u64 = 7;

fn target(id: u64, label: &str) -> Target {
    Target { id, remote: format!("s{id}"), label: label.to_owned(), owner: "ann".to_owned() }
}

fn folder(node: u64, parent: u64, name: &str) -> Name {
    Name { node, parent, name: name.into(), ..Name::default() }
}

fn file(node: u64, parent: u64, name: &str, version: u64) -> Name {
    Name { file: Some(sync::File { version, ..sync::File::default() }), ..folder(node, parent, name) }
}

fn listed(names: &[Name]) -> Store {
    let mut store = Store::open(Path::new(":memory:")).unwrap();
    store.set_top_space(&target(SPACE, "docs")).unwrap();
    list(&mut store, names);
    store
}

fn list(store: &mut Store, names: &[Name]) {
    let started = store.tick().unwrap();
    store.add_page(SPACE, ROOT, names).unwrap();
    store.finish_listing(ROOT, started).unwrap();
}

fn apply(store: &mut Store, changes: Vec<Change>) {
    let changes: Vec<_> = changes.into_iter().map(|change| sync::Change { change: Some(change) }).collect();
    store.apply_changes(SPACE, &changes).unwrap();
}

fn top(store: &Store) -> Vec<String> {
    store.children(ROOT, 0).unwrap().into_iter().map(|entry| String::from_utf8(entry.name).unwrap()).collect()
}

fn get(store: &Store, name: &str) -> Entry {
    store.child(ROOT, name.as_bytes()).unwrap().unwrap()
}

#[test]
fn invalid_names_are_left_out_and_a_folder_hides_a_file() {
    let long = "x".repeat(256);
    let store = listed(&[file(1, 0, "a", 1), folder(2, 0, "a"), file(3, 0, "..", 1), file(4, 0, &long, 1)]);
    assert_eq!(top(&store), ["a"]);
    assert_eq!(get(&store, "a").kind, Kind::Folder);
}

#[test]
fn a_rename_keeps_the_inode_and_a_new_version_keeps_only_the_pin() {
    let mut store = listed(&[file(1, 0, "a", 1)]);
    let before = get(&store, "a");
    store.set_pinned(before.id, true).unwrap();
    apply(&mut store, vec![Change::Gone(1), Change::Is(file(1, 0, "b", 1))]);
    assert!(!store.sweep(SPACE).unwrap());
    assert_eq!(get(&store, "b").inode(), before.inode());
    apply(&mut store, vec![Change::Is(file(1, 0, "b", 2))]);
    assert_eq!(store.by_inode(before.inode()).unwrap(), None);
    assert!(get(&store, "b").pinned);
}

#[test]
fn a_listing_drops_missing_names_and_keeps_those_added_meanwhile() {
    let mut store = listed(&[file(1, 0, "old", 1), file(2, 0, "kept", 1)]);
    let started = store.tick().unwrap();
    apply(&mut store, vec![Change::Is(file(3, 0, "new", 1))]);
    store.add_page(SPACE, ROOT, &[file(2, 0, "kept", 1)]).unwrap();
    assert!(store.finish_listing(ROOT, started).unwrap());
    store.sweep(SPACE).unwrap();
    assert_eq!(top(&store), ["kept", "new"]);
}

#[test]
fn folders_that_swap_places_form_no_cycle() {
    let mut store = listed(&[folder(1, 0, "a")]);
    let a = get(&store, "a").id;
    apply(&mut store, vec![Change::Is(folder(2, 1, "b")), Change::Moved(folder(1, 2, "a"))]);
    assert_eq!(store.locate(a).unwrap(), None);
    apply(&mut store, vec![Change::Moved(folder(2, 0, "b"))]);
    assert_eq!(store.locate(a).unwrap().unwrap().1, b"b/a");
}

#[test]
fn a_pin_that_moved_to_an_unknown_folder_is_found_in_the_tree() {
    let mut store = listed(&[folder(1, 0, "a"), file(3, 0, "f", 1)]);
    let pin = get(&store, "f").id;
    store.set_pinned(pin, true).unwrap();
    apply(&mut store, vec![Change::Is(file(3, 2, "f", 1))]);
    assert!(store.has_misplaced_work(SPACE).unwrap());
    store.add_tree_page(SPACE, &[folder(1, 0, "a"), folder(2, 1, "b"), file(3, 2, "f", 1)]).unwrap();
    assert_eq!(store.locate(pin).unwrap().unwrap().1, b"a/b/f");
}

#[test]
fn a_removed_folder_is_swept_with_its_pins() {
    let mut store = listed(&[folder(1, 0, "a")]);
    apply(&mut store, vec![Change::Is(file(2, 1, "f", 1))]);
    let inside = store.child(get(&store, "a").id, b"f").unwrap().unwrap();
    store.set_pinned(inside.id, true).unwrap();
    apply(&mut store, vec![Change::Gone(1)]);
    assert!(store.sweep(SPACE).unwrap());
    assert!(store.pins().unwrap().is_empty());
}

#[test]
fn top_level_names_are_unique_and_stable() {
    let mut store = Store::open(Path::new(":memory:")).unwrap();
    store.add_spaces(&[target(2, "docs")]).unwrap();
    store.add_spaces(&[target(1, "docs"), target(2, "docs"), target(3, "a/b")]).unwrap();
    assert_eq!(top(&store), ["docs", "docs (ann)", "a_b"]);
    store.remove_space(2).unwrap();
    store.add_spaces(&[target(1, "docs"), target(3, "c")]).unwrap();
    assert_eq!(top(&store), ["docs (ann)", "c"]);
}
