//! Marks against the history of the state.

use crate::{
    CLUSTER_VERSION, apply,
    command::{Command, LogEntry, Request},
    history, query,
};
use holdfast_core::{
    history::Mark,
    kv::{Durability, MemStore, Store},
};

/// Applies a command, and returns the mark of the last change.
fn run(state: &MemStore, stamp_ms: u64, command: Command) -> Mark {
    let index = query::header(state).expect("memory works").map_or(0, |header| header.applied_index) + 1;
    let entry = LogEntry { stamp_ms, elapsed_ms: 0, requests: vec![Request::idempotent(command)] };
    state
        .write(&apply(state, index, Some(entry)).expect("memory works").batch, Durability::Buffered)
        .expect("memory works");
    history::head(state).expect("memory works").unwrap_or_default().mark
}

fn copy_of(state: &MemStore) -> MemStore {
    let copy = MemStore::default();
    copy.restore(state.dump());
    copy
}

#[test]
fn a_state_contains_its_own_changes_and_none_of_a_copy() {
    let state = MemStore::default();
    run(&state, 1, Command::RaiseClusterVersion { version: CLUSTER_VERSION });
    let first = run(&state, 2, Command::BeginBranch { term: 2, branch: 7 });
    let shared = run(&state, 3, Command::ResumeCollection);
    assert_eq!(run(&state, 4, Command::Collect { grace_ms: 1, steps: 1 }), shared, "upkeep is no change");
    let (reverted, resumed) = (copy_of(&state), copy_of(&state));
    let later = run(&state, 5, Command::ResumeCollection);
    let restarted = run(&state, 6, Command::BeginBranch { term: 3, branch: 8 });

    let has = |state: &MemStore, marks: [Mark; 4]| {
        marks.map(|mark| history::contains(state, &mark).expect("memory works"))
    };
    assert_eq!(has(&state, [first, shared, later, restarted]), [true; 4]);
    // It reaches the same term, and passes the same index.
    run(&reverted, 7, Command::BeginBranch { term: 3, branch: 9 });
    let forked = [8, 9, 10, 11].map(|time| run(&reverted, time, Command::ResumeCollection))[3];
    assert_eq!(has(&reverted, [first, shared, later, restarted]), [true, true, false, false]);
    // A copy of the memory continues the same branch.
    let twin = run(&resumed, 12, Command::ResumeCollection);
    assert_eq!(twin.position, later.position);
    assert_eq!(has(&state, [forked, twin, first, later]), [false, false, true, true]);
}
