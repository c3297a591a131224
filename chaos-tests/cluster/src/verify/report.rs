//! The report of `verify`: counters, outages, problems and the verdict.

use serde::Serialize;
use std::{collections::BTreeMap, time::Duration};

/// How every JSON report starts.
pub const JSON_PREFIX: &str = "{\n  \"tool\": \"holdfast-chaos verify\"";

/// The most errors and problems that are listed as text, and as JSON.
const SHOWN: usize = 10;
const LISTED: usize = 1000;

/// Kinds of request that fail independently. Small ones need only the metadata; the others need disks too.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    SmallRead,
    SmallWrite,
    Read,
    Write,
}

/// Finds the longest time in which every request of one kind failed, retry included.
#[derive(Default)]
pub struct Outages {
    last_success: BTreeMap<Kind, Duration>,
    failing_since: BTreeMap<Kind, Duration>,
    longest: Duration,
}

impl Outages {
    /// Records a request. Requests must be recorded in the order in which they end.
    pub fn observe(&mut self, kind: Kind, began: Duration, ended: Duration, succeeded: bool) {
        if succeeded {
            self.last_success.insert(kind, ended);
            if let Some(since) = self.failing_since.remove(&kind) {
                self.longest = self.longest.max(ended.saturating_sub(since));
            }
        } else {
            let since = began.max(self.last_success.get(&kind).copied().unwrap_or_default());
            self.failing_since.entry(kind).and_modify(|known| *known = since.min(*known)).or_insert(since);
        }
    }

    fn longest(&self, end: Duration) -> Duration {
        self.failing_since.values().map(|since| end.saturating_sub(*since)).fold(self.longest, Duration::max)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Problem {
    Lost,
    Wrong,
    NotLinearizable,
    Unreadable,
}

#[derive(Serialize)]
struct ProblemReport {
    key: String,
    kind: Problem,
    detail: String,
}

/// Attempts at one endpoint while the load ran.
#[derive(Serialize)]
pub struct EndpointReport {
    pub url: String,
    pub answered: u64,
    pub failed: u64,
    pub passed_over: u64,
}

#[derive(Default, Serialize)]
pub struct Report {
    tool: &'static str,
    verdict: &'static str,
    pub exit_code: u8,
    summary: &'static str,
    seconds: f64,
    requests: u64,
    failed_first_try: u64,
    failed_after_retry: u64,
    passed_over: u64,
    longest_outage_seconds: f64,
    slowest_request_seconds: f64,
    pub bytes_written: u64,
    objects_checked: usize,
    registers_checked: usize,
    lost: usize,
    wrong: usize,
    not_linearizable: usize,
    unreadable: usize,
    bucket: String,
    pub bucket_removed: bool,
    endpoints: Vec<EndpointReport>,
    /// Failed attempts, by cause.
    errors: BTreeMap<String, u64>,
    problems: Vec<ProblemReport>,
}

impl Report {
    /// Counts a request, with the errors of its first attempt and its retry.
    pub fn count(&mut self, took: Duration, first: Option<String>, retry: Option<String>) {
        self.requests += 1;
        self.failed_first_try += u64::from(first.is_some());
        self.failed_after_retry += u64::from(retry.is_some());
        self.slowest_request_seconds = self.slowest_request_seconds.max(took.as_secs_f64());
        for error in first.into_iter().chain(retry) {
            let listed = self.errors.len() < LISTED || self.errors.contains_key(&error);
            *self.errors.entry(if listed { error } else { "other errors".to_owned() }).or_default() += 1;
        }
    }

    pub fn progress(&self, elapsed: Duration, problems: usize) -> String {
        format!(
            "{:5} s  {} requests, {} failed on the first try, {} after the retry, {problems} lost or wrong",
            elapsed.as_secs(),
            self.requests,
            self.failed_first_try,
            self.failed_after_retry
        )
    }

    pub fn end_load(
        &mut self,
        bucket: &str,
        took: Duration,
        outages: Outages,
        endpoints: Vec<EndpointReport>,
    ) {
        self.tool = "holdfast-chaos verify";
        self.bucket = bucket.to_owned();
        self.seconds = took.as_secs_f64();
        self.longest_outage_seconds = outages.longest(took).as_secs_f64();
        self.passed_over = endpoints.iter().map(|endpoint| endpoint.passed_over).sum();
        self.endpoints = endpoints;
    }

    /// Adds the result of the final check, and decides the verdict.
    pub fn conclude(
        &mut self,
        objects: usize,
        registers: usize,
        problems: BTreeMap<String, (Problem, String)>,
    ) {
        (self.objects_checked, self.registers_checked) = (objects, registers);
        [self.lost, self.wrong, self.not_linearizable, self.unreadable] =
            [Problem::Lost, Problem::Wrong, Problem::NotLinearizable, Problem::Unreadable]
                .map(|kind| problems.values().filter(|(found, _)| *found == kind).count());
        self.problems =
            problems.into_iter().map(|(key, (kind, detail))| ProblemReport { key, kind, detail }).collect();
        self.problems.sort_by_key(|problem| problem.kind == Problem::Unreadable);
        self.problems.truncate(LISTED);
        (self.verdict, self.exit_code, self.summary) = if self.lost + self.wrong + self.not_linearizable > 0 {
            ("data_error", 1, "data was lost, or a read returned wrong or stale data")
        } else if self.unreadable > 0 {
            ("unreadable", 1, "some data could not be read back, so it may be lost")
        } else if self.failed_after_retry > 0 {
            ("outage", 3, "no data was lost or wrong, but requests failed after their retry")
        } else if objects == 0 {
            ("inconclusive", super::CANNOT_RUN, "the run ended before an object was written")
        } else {
            ("pass", 0, "no data was lost or wrong, and no request failed after its retry")
        };
    }

    pub fn text(&self) -> String {
        let mut rows = vec![
            ("requests", format!("{} in {:.1} s", self.requests, self.seconds)),
            ("failed on first try", self.failed_first_try.to_string()),
            ("failed after retry", self.failed_after_retry.to_string()),
            ("passed over", format!("{} connection attempts", self.passed_over)),
            ("longest outage", format!("{:.1} s", self.longest_outage_seconds)),
            ("slowest request", format!("{:.1} s", self.slowest_request_seconds)),
            (
                "checked",
                format!("{} objects, {} register histories", self.objects_checked, self.registers_checked),
            ),
            (
                "data",
                format!(
                    "{} lost, {} wrong, {} not linearizable, {} unreadable",
                    self.lost, self.wrong, self.not_linearizable, self.unreadable
                ),
            ),
        ];
        for EndpointReport { url, answered, failed, passed_over } in &self.endpoints {
            rows.push((
                "endpoint",
                format!("{url}: {answered} answered, {failed} failed, {passed_over} passed over"),
            ));
        }
        let mut errors: Vec<_> = self.errors.iter().collect();
        errors.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
        rows.extend(errors.iter().take(SHOWN).map(|(error, count)| ("error", format!("{count} x {error}"))));
        for ProblemReport { key, detail, .. } in self.problems.iter().take(SHOWN) {
            let detail: String = detail.chars().filter(|c| !c.is_control()).take(160).collect();
            rows.push(("problem", format!("{key}: {detail}")));
        }
        rows.push(("verdict", format!("{}: {}", self.verdict, self.summary)));
        rows.iter().map(|(name, value)| format!("{name:<21}{value}\n")).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_lasts_until_a_request_of_the_same_kind_succeeds() {
        let (mut outages, s) = (Outages::default(), Duration::from_secs);
        outages.observe(Kind::Write, s(1), s(2), true);
        outages.observe(Kind::Write, s(0), s(3), false);
        outages.observe(Kind::SmallWrite, s(3), s(4), true);
        assert_eq!(outages.longest(s(5)), s(3));
        outages.observe(Kind::Write, s(6), s(7), true);
        assert_eq!(outages.longest(s(60)), s(5));
    }
}
