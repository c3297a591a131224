//! Measures how long changes wait for each follower, and reports the followers that fail or lag.
//!
//! Journal records have no times. The leader notes when it first sees each end of the journal instead.

use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_machine::records::Bucket;
use holdfast_meta_raft_server::{
    Meta, MetaError,
    delivery::{Delay, DeliveryKind, DeliveryReport},
};
use std::{
    collections::{BTreeSet, VecDeque},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

/// A target is reported after it has failed for this long, so that a short interruption raises no warning.
const FAILING_AFTER_MS: u64 = 10_000;

/// A target that works is reported when its oldest change has waited for this long, as long as S3's replication time.
const BEHIND_AFTER_MS: u64 = 15 * 60 * 1000;

/// Journal ends that are kept for one follower. Beyond that, ages get less precise.
const MARKS_MAX: usize = 256;

/// These keep the report small enough for every host to read it with each health assessment.
const DELAYS_MAX: usize = 100;
const CAUSE_CHARS_MAX: usize = 300;
const TARGET_CHARS_MAX: usize = 200;

/// Every gateway follows changes of the report, so new ages and causes of the same targets wait for this long.
const REWRITE_PACE: Duration = Duration::from_secs(60);

/// The work that a follower does.
#[derive(Clone, Copy)]
pub enum Work {
    Journal,
    /// See [`Follower::background`](super::Follower::background).
    Background,
}

#[derive(Clone)]
struct Failure {
    since_ms: u64,
    cause: String,
}

#[derive(Clone, Default)]
struct State {
    /// The follower's cursor, once it has been read.
    position: Option<u64>,
    /// By [`Work`].
    failures: [Option<Failure>; 2],
}

/// How a follower is doing. Clones share the state.
#[derive(Clone, Default)]
pub struct Progress(Arc<Mutex<State>>);

impl Progress {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes why work has to be retried. Operators see `cause`, so it must hold no secret.
    pub fn fail(&self, work: Work, cause: &str) {
        let mut state = self.state();
        let failure = &mut state.failures[work as usize];
        let since_ms = failure.as_ref().map_or_else(unix_ms, |known| known.since_ms);
        *failure = Some(Failure { since_ms, cause: cause.chars().take(CAUSE_CHARS_MAX).collect() });
    }

    pub fn succeed(&self, work: Work) {
        self.state().failures[work as usize] = None;
    }

    pub(super) fn reach(&self, position: u64) {
        self.state().position = Some(position);
    }
}

/// The backlog of one follower. It outlives the follower's restarts.
pub(super) struct Backlog {
    /// Names the follower; the other fields are filled in for each report.
    template: Delay,
    progress: Progress,
    /// Ends of the journal that the follower has not reached, and when each was first seen.
    marks: VecDeque<(u64, u64)>,
}

impl Backlog {
    /// Continues the entry in `stored`, which an earlier leader may have written.
    pub fn new(bucket: &Bucket, cursor: &str, kind: DeliveryKind, stored: &DeliveryReport) -> Self {
        let known = stored.delays.iter().find(|delay| delay.bucket_id == bucket.id && delay.cursor == cursor);
        let progress = Progress::default();
        progress.state().failures[Work::Journal as usize] =
            known.and_then(|delay| Some(Failure { since_ms: delay.since_ms, cause: delay.cause.clone()? }));
        let template = Delay {
            kind,
            bucket_id: bucket.id,
            bucket: String::new(),
            cursor: cursor.to_owned(),
            target: String::new(),
            since_ms: 0,
            journal_end: 0,
            cause: None,
        };
        let marks = known.map(|delay| (delay.journal_end, delay.since_ms)).into_iter().collect();
        Self { template, progress, marks }
    }

    /// Watches a follower that has just started.
    pub fn attach(&mut self, bucket: &Bucket, title: &str, progress: Progress) {
        let before = self.progress.state().clone();
        *progress.state() = before;
        self.progress = progress;
        self.template.bucket.clone_from(&bucket.name);
        self.template.target = title.chars().take(TARGET_CHARS_MAX).collect();
    }

    /// Notes the journal's end, and returns the follower's entry if it must be reported.
    pub fn sample(&mut self, end: u64, now_ms: u64) -> Option<Delay> {
        let State { position, failures } = self.progress.state().clone();
        if let Some(position) = position {
            note_end(&mut self.marks, position, end, now_ms);
        }
        let is_lasting = |failure: &Failure| now_ms.saturating_sub(failure.since_ms) >= FAILING_AFTER_MS;
        let failure = failures.into_iter().flatten().find(is_lasting);
        let oldest = self.marks.front().copied();
        let (journal_end, since_ms) = oldest.or(failure.as_ref().map(|failure| (0, failure.since_ms)))?;
        let cause = failure.map(|failure| failure.cause);
        (cause.is_some() || now_ms.saturating_sub(since_ms) >= BEHIND_AFTER_MS).then(|| Delay {
            since_ms,
            journal_end,
            cause,
            ..self.template.clone()
        })
    }
}

fn note_end(marks: &mut VecDeque<(u64, u64)>, position: u64, end: u64, now_ms: u64) {
    marks.retain(|(end, _)| *end > position);
    if end > marks.back().map_or(position, |(last, _)| *last) {
        marks.push_back((end, now_ms));
    }
    if marks.len() > MARKS_MAX {
        *marks = marks.iter().copied().step_by(2).collect();
    }
}

/// Keeps the stored report current.
pub(super) struct Reporter {
    pub stored: DeliveryReport,
    written: Instant,
}

impl Reporter {
    pub async fn load(meta: &Meta) -> Result<Self, MetaError> {
        Ok(Self { stored: DeliveryReport::read_own(meta).await?, written: Instant::now() })
    }

    pub async fn publish(&mut self, meta: &Meta, mut delays: Vec<Delay>) -> Result<(), MetaError> {
        delays.sort_by_key(|delay| delay.since_ms);
        let omitted = delays.len().saturating_sub(DELAYS_MAX) as u64;
        delays.truncate(DELAYS_MAX);
        let report = DeliveryReport { delays, omitted };
        let is_due = outline(&report) != outline(&self.stored) || self.written.elapsed() >= REWRITE_PACE;
        if is_due && report != self.stored && report.write(meta).await? {
            *self = Self { stored: report, written: Instant::now() };
        }
        Ok(())
    }
}

/// The followers in a report, and whether each fails.
fn outline(report: &DeliveryReport) -> BTreeSet<(&str, &str, bool)> {
    let delays = report.delays.iter();
    delays.map(|delay| (delay.bucket.as_str(), delay.cursor.as_str(), delay.cause.is_some())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_mark_follows_the_cursor() {
        let mut marks = VecDeque::new();
        // The cursor, the journal's end, the time, and since when the oldest change has waited.
        for (position, end, now_ms, since_ms) in
            [(5, 5, 1, None), (5, 6, 2, Some(2)), (5, 9, 3, Some(2)), (6, 9, 4, Some(3)), (9, 9, 5, None)]
        {
            note_end(&mut marks, position, end, now_ms);
            assert_eq!(marks.front().map(|(_, since_ms)| *since_ms), since_ms, "at {now_ms}");
        }
    }

    #[test]
    fn a_long_outage_keeps_its_start_in_bounded_memory() {
        let mut marks = VecDeque::new();
        (1..5000).for_each(|end| note_end(&mut marks, 0, end, end));
        assert!(marks.len() <= MARKS_MAX);
        assert_eq!(marks.front(), Some(&(1, 1)));
    }
}
