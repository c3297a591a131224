//! A short run of what "make chaos" does for longer.

use crate::common;
use holdfast_chaos_tests_cluster::{Plan, can_run, run};
use std::time::Duration;

#[test]
fn a_tormented_cluster_keeps_its_promises() {
    if !common::can("a cluster in network namespaces", || {
        can_run().inspect_err(|missing| eprintln!("{missing}")).is_ok()
    }) {
        return;
    }
    let dir = tempfile::tempdir().expect("a temporary directory");
    let program = common::holdfast();
    // Every kind of brief fault once.
    let plan = Plan { partitions: 3, seed: 7, faults: Vec::new(), at_least: 12, duration: Duration::ZERO };
    let report = run(&dir.path().join("lab"), &program, None, &plan);
    let report = report.unwrap_or_else(|error| panic!("{error}"));
    println!("{}", report.text(7));
    assert_eq!(report.violations, Vec::<String>::new(), "{}", report.text(7));
    assert!(report.registers > 10 && report.objects > 50 && report.faults.len() >= 12, "{}", report.text(7));
}
