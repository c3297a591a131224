//! Ids after a recovery.

use super::*;
use crate::{
    audit_log::state as audit_state, cluster_version::UNIQUE_IDS_AFTER_RECOVERY, command::ConfigChange,
    identities::changes,
};

const NOW_MS: u64 = 1_800_000_000_000;

fn at_version(version: u32) -> Machine {
    let mut machine = Machine::new();
    machine.run(0, Command::RaiseClusterVersion { version });
    machine
}

fn take_over(machine: &mut Machine, stamp_ms: u64) {
    let place = "z/r/h".parse().expect("a place");
    let host = Host { name: "h".into(), roles: Roles::NONE, address: String::new(), place, revoked: false };
    let requests = vec![Request::idempotent(Command::TakeOver { id: HostId::LOCAL, host, skip_epochs: 1 })];
    machine.index += 1;
    let entry = LogEntry { stamp_ms, elapsed_ms: 0, requests };
    let applied = apply(&machine.store, machine.index, Some(entry)).expect("memory reads");
    machine.store.write(&applied.batch, Durability::Buffered).expect("memory writes");
}

/// Changes an identity and a bucket's settings. Returns the counters that others see.
fn change_and_count(machine: &mut Machine) -> [u64; 6] {
    let number = query::identity_number(&machine.store).expect("memory reads");
    machine.run(0, Command::ChangeIdentities { number, changes: vec![("a".into(), Some("1".into()))] });
    let change = ConfigChange::Document("policy".into(), Some("{}".into()));
    assert_eq!(machine.run(0, Command::ConfigureBucket { bucket: BUCKET, change }), Outcome::Done);
    let header = query::header(&machine.store).expect("memory reads").expect("a header");
    [
        header.next_bucket,
        header.next_node,
        header.next_version,
        query::identity_number(&machine.store).expect("memory reads"),
        query::bucket_config(&machine.store, BUCKET).expect("memory reads").number,
        audit_state(&machine.store).expect("memory reads").last_number,
    ]
}

fn assert_far_ahead(before: [u64; 6], after: [u64; 6]) {
    for (old, new) in before.into_iter().zip(after) {
        assert!(old + 1_000_000 < new && new < 1 << 53, "{before:?} {after:?}");
    }
}

#[test]
fn each_restore_of_one_state_issues_other_ids() {
    let mut before = change_and_count(&mut at_version(UNIQUE_IDS_AFTER_RECOVERY));
    for stamp_ms in [NOW_MS, NOW_MS + 10_000, NOW_MS + 1_000_000_000] {
        let mut machine = at_version(UNIQUE_IDS_AFTER_RECOVERY);
        take_over(&mut machine, stamp_ms);
        let after = change_and_count(&mut machine);
        assert_far_ahead(before, after);
        before = after;
    }
}

#[test]
fn ids_advance_and_stay_small_if_the_clock_is_wrong() {
    let mut machine = at_version(UNIQUE_IDS_AFTER_RECOVERY);
    for stamp_ms in [0, NOW_MS, NOW_MS, NOW_MS - 1_000_000, u64::MAX] {
        let before = change_and_count(&mut machine);
        take_over(&mut machine, stamp_ms);
        assert_far_ahead(before, change_and_count(&mut machine));
    }
}

#[test]
fn a_gateway_cannot_follow_the_identity_log_across_a_recovery() {
    let mut machine = at_version(UNIQUE_IDS_AFTER_RECOVERY);
    change_and_count(&mut machine);
    take_over(&mut machine, NOW_MS);
    for _ in 0..5 {
        change_and_count(&mut machine);
    }
    for seen in 0..=machine.index {
        assert_eq!(changes(&machine.store, seen).expect("memory reads"), None, "{seen}");
    }
}

#[test]
fn an_older_log_replays_without_the_skip() {
    let mut machine = at_version(UNIQUE_IDS_AFTER_RECOVERY - 1);
    take_over(&mut machine, NOW_MS);
    let counters = change_and_count(&mut machine);
    assert!(counters.iter().all(|counter| *counter <= machine.index), "{counters:?}");
}
