//! The audit log: atomic entries, retention, filters and pages.

use super::*;
use crate::{
    audit_log::{self, AuditFilter},
    cluster_version,
    records::{AuditClass, AuditEvent, AuditRetention},
};
use holdfast_core::limits::CLOCK_STEP_MAX_MS;

fn event(id: u64, class: AuditClass) -> AuditEvent {
    let (actor, action) = match class {
        AuditClass::Admin => ("operator:olga", "user.create"),
        AuditClass::User | AuditClass::Anonymous => ("user:alice", "device.login"),
    };
    let (actor, action) = (actor.to_owned(), action.to_owned());
    AuditEvent { id, class, actor, source: "192.0.2.1".to_owned(), action, details: Vec::new(), error: None }
}

fn upgraded() -> Machine {
    let mut machine = Machine::new();
    machine.run(0, Command::RaiseClusterVersion { version: cluster_version::AUDIT_LOG });
    machine
}

fn append(machine: &mut Machine, ids: std::ops::Range<u64>, class: AuditClass) {
    for id in ids {
        assert_eq!(machine.run(0, Command::audited(event(id, class), None)), Outcome::Done);
    }
}

/// The ids of all matching events, oldest first, read in small pages.
fn ids(machine: &Machine, filter: &AuditFilter) -> Vec<u64> {
    let (mut ids, mut before) = (Vec::new(), None);
    loop {
        let page = audit_log::page(&machine.store, filter, before, 7).expect("memory reads");
        ids.extend(page.entries.iter().map(|entry| entry.event.id));
        before = page.next;
        if before.is_none() {
            ids.reverse();
            return ids;
        }
    }
}

fn all(machine: &Machine) -> Vec<u64> {
    ids(machine, &AuditFilter::default())
}

fn collect(machine: &mut Machine) {
    machine.run(0, Command::Collect { grace_ms: GRACE_MS, steps: 1000 });
}

#[test]
fn a_command_and_its_entry_take_effect_together_and_once() {
    let audited = |id, command: &Command| Command::audited(event(id, AuditClass::Admin), Some(command));
    let quota = Command::SetQuota { owner: "alice".to_owned(), bytes: Some(5) };
    let has_quota =
        |machine: &Machine| crate::people::account(&machine.store, "alice").expect("reads").is_some();
    let mut machine = Machine::new();
    machine.run(0, Command::RaiseClusterVersion { version: cluster_version::AUDIT_LOG - 1 });
    let too_new = Outcome::Rejected(Rejection::NeedsClusterVersion(cluster_version::AUDIT_LOG));
    assert_eq!(machine.run(0, audited(1, &quota)), too_new);
    collect(&mut machine);
    assert_eq!(machine.store.get(&crate::keys::audit_state()), Ok(None));

    let mut machine = upgraded();
    let nested = audited(1, &audited(2, &quota));
    assert_eq!(machine.run(0, nested), Outcome::Rejected(Rejection::Malformed));
    let rejected = audited(3, &Command::DeleteBucket { name: "missing".to_owned() });
    assert_eq!(machine.run(0, rejected), Outcome::Rejected(Rejection::NoSuchBucket));
    assert!(all(&machine).is_empty() && !has_quota(&machine));
    for _retry in 0..2 {
        assert_eq!(machine.run(0, audited(4, &quota)), Outcome::Done);
    }
    assert!(all(&machine) == [4] && has_quota(&machine));
}

#[test]
fn the_cap_removes_the_oldest_entries_of_the_flooded_class_only() {
    let mut machine = upgraded();
    append(&mut machine, 0..3, AuditClass::Admin);
    append(&mut machine, 100..250, AuditClass::User);
    let cap = |entries| Command::SetAuditRetention { max_age_ms: None, max_entries: Some(entries) };
    assert_eq!(machine.run(0, cap(0)), Outcome::Rejected(Rejection::Malformed));
    assert_eq!(machine.run(0, cap(100)), Outcome::Done);
    collect(&mut machine);
    append(&mut machine, 300..400, AuditClass::Anonymous);
    assert_eq!(all(&machine), (0..3).chain(150..250).chain(390..400).collect::<Vec<_>>());
}

#[test]
fn entries_expire_by_the_metadata_clock() {
    let mut machine = upgraded();
    let day_ms = AuditRetention::MIN.max_age_ms;
    machine.run(0, Command::SetAuditRetention { max_age_ms: Some(day_ms), max_entries: None });
    append(&mut machine, 0..10, AuditClass::Admin);
    for _ in 0..day_ms / CLOCK_STEP_MAX_MS {
        machine.entry(CLOCK_STEP_MAX_MS, Vec::new());
    }
    append(&mut machine, 10..12, AuditClass::User);
    collect(&mut machine);
    assert_eq!(all(&machine).len(), 12);
    machine.entry(CLOCK_STEP_MAX_MS, Vec::new());
    collect(&mut machine);
    assert_eq!(all(&machine), [10, 11]);
}

#[test]
fn filters_select_by_time_actor_and_action() {
    let mut machine = upgraded();
    let start_ms = 5_000_001 + machine.index;
    for id in 0..20 {
        append(&mut machine, id..id + 1, AuditClass::ALL[id as usize % 2]);
    }
    let find = |actor: Option<&str>, action: Option<&str>| {
        let (actor, action) = (actor.map(str::to_owned), action.map(str::to_owned));
        ids(
            &machine,
            &AuditFilter { since_ms: Some(start_ms + 4), until_ms: Some(start_ms + 8), actor, action },
        )
    };
    assert_eq!(find(None, None), [4, 5, 6, 7]);
    assert_eq!(find(Some("alice"), Some("device")), [5, 7]);
    assert_eq!(find(Some("operator:olga"), Some("user.create")), [4, 6]);
    assert!(find(Some("ali"), None).is_empty() && find(None, Some("use")).is_empty());
}

#[test]
fn an_entry_has_a_bounded_size() {
    let long = "ü".repeat(5000);
    let details = vec![(long.clone(), long.clone()); 100];
    let mut event =
        AuditEvent { actor: long.clone(), error: Some(long), details, ..event(1, AuditClass::User) };
    event.truncate();
    assert!(holdfast_core::codec::encoded_len(&event) < 3000 && event.actor.ends_with("ü..."));
}
