//! A short run of what "make chaos" does for longer.

use crate::common;
use holdfast_chaos_tests_cluster::{Plan, can_run, run};
use std::time::Duration;

#[test]
fn a_tormented_cluster_keeps_its_promises() {
    // Every kind of brief fault once.
    check(
        &Plan { partitions: 3, seed: 7, faults: Vec::new(), at_least: 14, duration: Duration::ZERO },
        10,
        50,
    );
}

#[test]
fn operations_stay_linearizable_and_nothing_acknowledged_is_lost() {
    let faults = ["kill-meta", "kill-two", "isolate", "power-cut"].map(String::from).into();
    check(&Plan { partitions: 1, seed: 7, faults, at_least: 4, duration: Duration::ZERO }, 2, 10);
}

/// The run must check more than so many registers and objects.
fn check(plan: &Plan, registers: usize, objects: usize) {
    if !common::can("a cluster in network namespaces", || {
        can_run().inspect_err(|missing| eprintln!("{missing}")).is_ok()
    }) {
        return;
    }
    let dir = tempfile::tempdir().expect("a temporary directory");
    let program = common::holdfast();
    let report = run(&dir.path().join("lab"), &program, None, plan);
    let report = report.unwrap_or_else(|error| panic!("{error}"));
    println!("{}", report.text(plan.seed));
    assert_eq!(report.violations, Vec::<String>::new(), "{}", report.text(plan.seed));
    assert!(report.appends > objects && report.renames > 0, "{}", report.text(plan.seed));
    assert!(
        report.registers > registers && report.objects > objects && report.faults.len() >= plan.at_least,
        "{}",
        report.text(plan.seed)
    );
}
