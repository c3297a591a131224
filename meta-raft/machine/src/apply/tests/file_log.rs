//! The file log: lookups, pages, retention and fair shares.

use super::*;
use crate::{
    cluster_version::FILE_LOG,
    command::FileLogChange,
    file_log::{self, FileLogFilter},
    records::{FileAction, FileBatch, FileEvent, FileLogState, FileOrigin, Via},
};
use holdfast_core::limits::CLOCK_STEP_MAX_MS;

fn append(user: &str, via: Via, keys: &[&str]) -> Command {
    let origin = FileOrigin {
        user: user.to_owned(),
        via,
        credential: String::new(),
        credential_name: String::new(),
        source: "192.0.2.1".to_owned(),
        bucket: "docs".to_owned(),
    };
    let event = |key: &&str| FileEvent {
        time_ms: 1,
        action: FileAction::Read,
        key: key.as_bytes().to_vec(),
        to: None,
        confirmed: true,
    };
    Command::FileLog(FileLogChange::Append(vec![FileBatch {
        origin,
        events: keys.iter().map(event).collect(),
    }]))
}

fn upgraded(max_age_ms: Option<u64>, max_bytes: Option<u64>) -> Machine {
    let mut machine = Machine::new();
    let early = machine.run(0, append("ann", Via::Web, &["early"]));
    assert!(matches!(early, Outcome::Rejected(_)));
    machine.run(0, Command::RaiseClusterVersion { version: FILE_LOG });
    let configure = FileLogChange::Configure { enabled: None, max_age_ms, max_bytes };
    assert_eq!(machine.run(0, Command::FileLog(configure)), Outcome::Done);
    machine
}

/// The keys of the matching entries, read in small pages.
fn found(machine: &Machine, user: Option<&str>, path: &str) -> Vec<String> {
    let filter = FileLogFilter {
        user: user.map(str::to_owned),
        path: Some(path.as_bytes().to_vec()),
        ..FileLogFilter::default()
    };
    let (mut names, mut before) = (Vec::new(), None);
    loop {
        let page = file_log::page(&machine.store, &filter, before, 2).expect("memory reads");
        names.extend(page.entries.iter().map(|(_, event)| String::from_utf8_lossy(&event.key).into_owned()));
        before = page.next;
        if before.is_none() {
            return names;
        }
    }
}

#[test]
fn entries_are_found_by_user_file_and_folder_until_the_log_is_turned_off() {
    let mut machine = upgraded(None, None);
    machine.run(0, append("ann", Via::Web, &["a/1", "a/2", "ab"]));
    machine.run(0, append("anna", Via::Sync, &["a/1"]));
    let off = FileLogChange::Configure { enabled: Some(false), max_age_ms: None, max_bytes: None };
    machine.run(0, Command::FileLog(off));
    machine.run(0, append("ann", Via::Web, &["a/late"]));
    assert_eq!(found(&machine, None, "a"), ["a/1", "a/2", "a/1"]);
    assert_eq!(found(&machine, None, "a/2"), ["a/2"]);
    assert_eq!(found(&machine, Some("ann"), ""), ["ab", "a/2", "a/1"]);
}

#[test]
fn a_flood_removes_only_its_own_entries() {
    let mut machine = upgraded(None, Some(FileLogState::BYTES_MIN));
    machine.run(0, append("ann", Via::Web, &["kept"]));
    let long = "x".repeat(1000);
    for (user, via) in [("bob", Via::Sync), ("ann", Via::Link)].repeat(15) {
        machine.run(0, append(user, via, &[long.as_str(); 100]));
    }
    let state = file_log::state(&machine.store).expect("memory reads");
    assert!(state.bytes <= FileLogState::BYTES_MIN && state.entries > 500, "{state:?}");
    assert_eq!(found(&machine, Some("ann"), "kept"), ["kept"]);
}

#[test]
fn old_entries_are_removed() {
    let mut machine = upgraded(Some(FileLogState::AGE_MIN_MS), None);
    machine.run(0, append("ann", Via::Web, &["old"]));
    for _ in 0..=FileLogState::AGE_MIN_MS / CLOCK_STEP_MAX_MS {
        machine.entry(CLOCK_STEP_MAX_MS, Vec::new());
    }
    machine.run(0, append("bob", Via::Web, &["new"]));
    assert_eq!(found(&machine, None, ""), ["new"]);
}
