//! The log of identity changes.

use super::*;
use crate::{cluster_version::IDENTITY_LOG, identities::changes};

fn set(machine: &mut Machine, name: &str, text: Option<&str>) -> u64 {
    let number = query::identity_number(&machine.store).expect("memory reads");
    machine.run(
        0,
        Command::ChangeIdentities { number, changes: vec![(name.to_owned(), text.map(str::to_owned))] },
    );
    query::identity_number(&machine.store).expect("memory reads")
}

#[test]
fn a_reader_follows_changes_or_learns_that_it_must_read_all() {
    let mut machine = Machine::new();
    machine.run(0, Command::RaiseClusterVersion { version: IDENTITY_LOG - 1 });
    let unlogged = set(&mut machine, "a", Some("1"));
    machine.run(0, Command::RaiseClusterVersion { version: IDENTITY_LOG });
    set(&mut machine, "b", Some("2"));
    let newest = set(&mut machine, "a", None);
    let after = |machine: &Machine, number| changes(&machine.store, number).expect("memory reads");
    let page = after(&machine, unlogged).expect("the log covers it");
    assert_eq!(page.records, [("b".to_owned(), Some("2".to_owned())), ("a".to_owned(), None)]);
    assert_eq!((page.number, page.more), (newest, false));
    assert_eq!([after(&machine, 0), after(&machine, newest + 1)], [None, None]);

    machine.index += 2_000_000;
    set(&mut machine, "c", Some("3"));
    assert_eq!(after(&machine, unlogged), None, "old entries are removed");
    assert!(after(&machine, newest).is_some());
}
