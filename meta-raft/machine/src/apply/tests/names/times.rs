//! When directories were modified.

use super::*;
use crate::names::{changes, time_of};

fn at_version(version: u32) -> Machine {
    let mut machine = Machine::new();
    machine.run(0, Command::RaiseClusterVersion { version });
    machine
}

/// The first name that there is.
fn first(machine: &Machine) -> Named {
    names(&machine.store, BUCKET, b"", b"", 1).expect("memory reads").names.remove(0)
}

fn touch(node: NodeId, path: &[u8], mtime_ns: i64) -> TreeChange {
    TreeChange::TouchDirectory { node, path: path.to_vec(), mtime_ns }
}

#[test]
fn a_directory_has_its_time_until_its_names_change_and_the_journal_tells_of_both() {
    let mut machine = at_version(CLUSTER_VERSION);
    machine.change(make(b"d/"));
    let node = first(&machine).node;
    let (key, condition) = (b"e/file".to_vec(), Condition::Always);
    let write = || Command::PutObject { bucket: BUCKET, key: key.clone(), condition, object: object(b"x") };
    let alone = |change| all_of(BUCKET, vec![change]);
    let steps = [
        (alone(touch(node, b"d/", -7)), Some(-7), true),
        (alone(touch(node, b"d/", -7)), Some(-7), false),
        (alone(TreeChange::Move { node, from: b"d/".into(), to: b"e/".into() }), Some(-7), true),
        (write(), None, true),
        (alone(touch(node, b"e/", 8)), Some(8), true),
        // The name is there already.
        (write(), Some(8), false),
        (Command::DeleteObject { bucket: BUCKET, key: key.clone(), condition }, None, true),
    ];
    for (number, (command, time, is_told)) in steps.into_iter().enumerate() {
        let from = names(&machine.store, BUCKET, b"", b"", 1).expect("memory reads").journal;
        assert!(machine.run(1, command).accepted().is_ok(), "{number}");
        assert_eq!(
            time_of(&machine.store, BUCKET, &first(&machine)).expect("memory reads"),
            time,
            "{number}"
        );
        let told = changes(&machine.store, BUCKET, b"", from, 10).expect("memory reads").changes;
        let is_of_it = |change: &NameChange| matches!(change, NameChange::Is(it) | NameChange::Moved(it) if it.node == node);
        assert_eq!(told.iter().any(is_of_it), is_told, "{number}: {told:?}");
    }
}

#[test]
fn a_time_goes_to_the_directory_that_was_meant_and_keeps_none_that_keys_imply() {
    let mut machine = at_version(CLUSTER_VERSION);
    machine.change(put(b"d/file"));
    let node = first(&machine).node;
    for (node, path) in [
        (NodeId(999), &b"d/"[..]),
        (node, b"d"),
        (node, b"d/file"),
        (node, b"d/none/"),
        (NodeId::ROOT, b"x/"),
    ] {
        assert_eq!(machine.change(touch(node, path, 1)).accepted(), Err(Rejection::Overtaken { at: 0 }));
    }
    assert!(machine.change(touch(node, b"d/", 1)).accepted().is_ok());
    machine.run(
        1,
        Command::DeleteObject { bucket: BUCKET, key: b"d/file".into(), condition: Condition::Always },
    );
    assert_eq!(names(&machine.store, BUCKET, b"", b"", 1).expect("memory reads").names, []);
}

#[test]
fn no_directory_has_a_time_before_all_members_know_of_that() {
    let mut machine = at_version(crate::cluster_version::DIRECTORY_MTIMES - 1);
    machine.change(make(b"d/"));
    let node = first(&machine).node;
    assert!(machine.change(touch(node, b"d/", 1)).accepted().is_err());
}
