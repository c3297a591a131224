//! The report of a rehearsal, and whether it passed.

use crate::load::Record;
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    time::Duration,
};

pub const TITLE: &str = "# Rehearsal, seed ";

/// Outside the outages, at most one of so many requests may fail.
const REQUESTS_PER_FAILURE: u64 = 1000;

/// Requests after their retries.
#[derive(Default)]
pub struct Requests {
    total: u64,
    /// How many failed for each reason.
    failures: BTreeMap<String, u64>,
}

impl Requests {
    pub fn count(&mut self, result: Result<(), String>) {
        self.total += 1;
        if let Err(reason) = result {
            *self.failures.entry(reason).or_default() += 1;
        }
    }

    pub fn add(&mut self, other: Self) {
        self.total += other.total;
        other
            .failures
            .into_iter()
            .for_each(|(reason, count)| *self.failures.entry(reason).or_default() += count);
    }

    pub fn failed(&self) -> u64 {
        self.failures.values().sum()
    }
}

/// One event, with the checks after it.
pub struct Entry {
    pub name: &'static str,
    pub began: Duration,
    pub ended: Duration,
    pub steps: Vec<String>,
    pub requests: Requests,
    pub is_outage: bool,
}

#[derive(Default)]
pub struct Report {
    pub seed: u64,
    pub timeline: Vec<Entry>,
    pub registers: usize,
    pub objects: usize,
    pub locked: usize,
    pub files: usize,
    /// The most of any server.
    pub memory_mib: u64,
    pub open_files: usize,
    pub violations: Vec<String>,
}

impl Report {
    pub fn count_checked(&mut self, record: &Record) {
        self.registers += record.histories.len();
        (self.objects, self.locked) = (record.objects.len(), record.locked.len());
    }

    fn outside_outages(&self) -> impl Iterator<Item = &Entry> {
        self.timeline.iter().filter(|entry| !entry.is_outage)
    }

    /// All requests outside the outages, and those of them that failed.
    fn requests(&self) -> (u64, u64) {
        let requests = || self.outside_outages().map(|entry| &entry.requests);
        (requests().map(|it| it.total).sum(), requests().map(Requests::failed).sum())
    }

    pub fn has_passed(&self) -> bool {
        let (total, failed) = self.requests();
        self.violations.is_empty() && total > 0 && failed * REQUESTS_PER_FAILURE <= total
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{TITLE}{}: {}\n", self.seed, if self.has_passed() { "passed" } else { "FAILED" })?;
        writeln!(f, "| Began | Ended | Event | Requests | Failed | Steps |\n|---|---|---|---|---|---|")?;
        for Entry { name, began, ended, steps, requests, is_outage } in &self.timeline {
            let (began, ended, steps) =
                (began.as_secs(), ended.as_secs(), steps.join("; ").replace('|', "\\|"));
            let (total, failed) = (requests.total, requests.failed());
            let note = if *is_outage { " (not counted)" } else { "" };
            writeln!(f, "| {began} s | {ended} s | {name} | {total}{note} | {failed} | {steps} |")?;
        }
        let (total, failed) = self.requests();
        let share = 100.0 * (total - failed) as f64 / total.max(1) as f64;
        writeln!(f, "\n{share:.3} % of {total} requests succeeded; 99.9 % must.\n")?;
        for entry in &self.timeline {
            for (reason, count) in &entry.requests.failures {
                writeln!(f, "- {}: {count} x {reason}", entry.name)?;
            }
        }
        let Self { registers, objects, locked, files, memory_mib, open_files, .. } = self;
        writeln!(
            f,
            "\nChecked: {registers} registers for linearizability, {objects} objects, {locked} locked versions, and \
             {files} files on every computer. A server took at most {memory_mib} MiB and {open_files} open files.\n"
        )?;
        let mut shown = BTreeSet::new();
        self.violations
            .iter()
            .filter(|it| shown.insert(*it))
            .try_for_each(|it| writeln!(f, "VIOLATION: {it}\n"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(succeeded: u64, failed: u64, is_outage: bool) -> Entry {
        let requests = Requests { total: succeeded + failed, failures: [("503".to_owned(), failed)].into() };
        Entry {
            name: "event",
            began: Duration::ZERO,
            ended: Duration::ZERO,
            steps: vec![],
            requests,
            is_outage,
        }
    }

    #[test]
    fn one_request_in_a_thousand_may_fail_and_outages_do_not_count() {
        let passes = |timeline, violations| Report { timeline, violations, ..Report::default() }.has_passed();
        assert!(passes(vec![entry(999, 1, false), entry(0, 50, true)], vec![]));
        assert!(!passes(vec![entry(998, 1, false), entry(5000, 0, true)], vec![]));
        assert!(!passes(vec![entry(1000, 0, false)], vec!["lost".to_owned()]));
        assert!(!passes(vec![], vec![]));
    }
}
