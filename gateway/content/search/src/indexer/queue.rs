//! Schedules extractions. The queue itself is the index: the documents whose text is waiting.

use super::{
    Result, damaged,
    extract::{self, Outcome, Work},
    matching,
    pace::Pace,
};
use crate::{
    Search,
    mode::Mode,
    record::{Record, Stage, TextState, keyword},
};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_convert::{Capabilities, Format, Job, Program, TEXT_BYTES_MAX};
use holdfast_gateway_index::{Engine, NumberField, Order, Query};
use holdfast_net_timers::Backoff;
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::{task::JoinSet, time::Instant};

/// A file is fresh for this long after it was saved. Fresh files go first, and have an extra task in each lane.
const FRESH_MS: u64 = 60_000;

/// Files in one group, and in a fresh one on a busy gateway.
const GROUP_FILES_MAX: usize = 512;
const BUSY_GROUP_FILES_MAX: usize = 8;

/// The cost of one group, in bytes. It bounds the group's memory and the time until its results are stored.
const GROUP_COST_MAX: u64 = 4 << 20;

/// Starting a child process costs about as much as this many bytes.
const CHILD_COST: u64 = 1 << 20;

/// Reading a date costs about as much as the terms of this many bytes.
const DATE_COST: u64 = 16 << 10;

/// Buckets that take turns before the one with the newest file is served again.
const TURNS_MAX: usize = 64;

/// The pause before postponed files are retried. It doubles while failures repeat.
const RETRY_PAUSE: Duration = Duration::from_secs(5);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(600);

#[derive(Default)]
struct Lane {
    tasks: usize,
    /// The keywords of the buckets that have had their turn.
    served: BTreeSet<String>,
    /// Nothing waited at the last look, and nothing has changed since.
    is_empty: bool,
}

/// The results of one task.
pub(super) struct Finished {
    is_slow: bool,
    /// How long it took, if it was bulk work.
    pub bulk_time: Option<Duration>,
    pub outcomes: Vec<Outcome>,
}

pub(super) struct Queue {
    search: Search,
    engine: Arc<dyn Engine>,
    tasks: JoinSet<Result<Finished>>,
    /// The quick lane and the slow one.
    lanes: [Lane; 2],
    /// The content keys of tasks whose results are not committed yet.
    keys: BTreeSet<String>,
    capabilities: Capabilities,
    can_scan: bool,
    /// A postponed file is tried once in each round.
    round: u64,
    round_started: Instant,
    next_round: Option<Instant>,
    backoff: Backoff,
    /// Why a file was postponed in this round.
    error: Option<String>,
}

fn cost(record: &Record, stage: Stage) -> u64 {
    let bytes = record.file.as_ref().map_or(0, |file| file.bytes);
    match stage {
        Stage::Quick if extract::is_plain(record) => bytes.min(TEXT_BYTES_MAX as u64),
        Stage::Quick => CHILD_COST.saturating_add(bytes),
        Stage::Date => DATE_COST,
        Stage::Conversion | Stage::Scan => GROUP_COST_MAX,
    }
}

/// The first of `records` that fit into one group, at least one. Equal contents become one work.
fn group_of(records: Vec<Record>, mode_of: &dyn Fn(&Record) -> Mode) -> Vec<Work> {
    let (mut works, mut total) = (Vec::<Work>::new(), 0u64);
    for record in records {
        let Some(text) = record.text.clone() else { continue };
        total = total.saturating_add(cost(&record, text.stage));
        if total > GROUP_COST_MAX && !works.is_empty() {
            break;
        }
        if let Some(work) = works.iter_mut().find(|work| work.key == text.key) {
            work.nodes.push(record.node);
            continue;
        }
        let is_encrypted = record.file.as_ref().is_some_and(|file| file.is_encrypted);
        let is_covered = mode_of(&record).covers_encryption(is_encrypted);
        works.push(Work { key: text.key, stage: text.stage, nodes: vec![record.node], record, is_covered });
    }
    works
}

/// The keywords of a stage's files that wait, or that were refused for the lack of something that the host has now.
fn ready_keywords(stage: Stage, capabilities: &Capabilities) -> Vec<String> {
    let installed = Program::ALL.into_iter().filter(|program| !capabilities.missing.contains(program));
    let mut keywords: Vec<String> = installed.map(|program| keyword::needs(stage, Some(program))).collect();
    keywords.extend(capabilities.sandbox_problem.is_none().then(|| keyword::needs(stage, None)));
    keywords.push(keyword::waiting(stage));
    keywords
}

impl Queue {
    pub fn new(search: Search, engine: Arc<dyn Engine>) -> Self {
        Self {
            capabilities: search.0.converter.capabilities(),
            search,
            engine,
            tasks: JoinSet::new(),
            lanes: Default::default(),
            keys: BTreeSet::new(),
            can_scan: false,
            round: unix_ms(),
            round_started: Instant::now(),
            next_round: None,
            backoff: Backoff::new(RETRY_PAUSE, RETRY_PAUSE_MAX),
            error: None,
        }
    }

    pub fn can_scan(&self) -> bool {
        self.can_scan
    }

    pub fn error(&self) -> Option<String> {
        self.error.as_ref().map(|error| format!("some files could not be read and will be retried: {error}"))
    }

    /// Makes the next [`fill`](Self::fill) look for waiting files.
    pub fn wake(&mut self) {
        self.lanes.iter_mut().for_each(|lane| lane.is_empty = false);
    }

    /// Notices new capabilities and starts a round of retries when it is due. Returns whether either happened.
    pub fn review(&mut self, now: Instant) -> bool {
        let converter = &self.search.0.converter;
        let (capabilities, can_scan) =
            (converter.capabilities(), converter.supports(Format::Image, Job::Ocr, 1).is_ok());
        let is_due = self.next_round.take_if(|due| now >= *due).is_some();
        if is_due {
            (self.round, self.round_started, self.error) = (self.round + 1, now, None);
        }
        let has_changed = is_due || capabilities != self.capabilities || can_scan != self.can_scan;
        (self.capabilities, self.can_scan) = (capabilities, can_scan);
        if has_changed {
            self.wake();
        }
        has_changed
    }

    /// The newest waiting files of buckets that have not had their turn.
    async fn pick(&mut self, is_slow: bool, is_fresh: bool, limit: usize) -> Result<Vec<Record>> {
        let stages: &[Stage] = match is_slow {
            false => &[Stage::Quick, Stage::Date],
            // Scans do not take the extra task, so that they never delay a conversion of a saved file.
            true if is_fresh || !self.can_scan => &[Stage::Conversion],
            true => &[Stage::Conversion, Stage::Scan],
        };
        let ready = stages.iter().flat_map(|stage| ready_keywords(*stage, &self.capabilities)).collect();
        let mut filter = vec![Query::Keywords(ready)];
        if is_fresh {
            filter
                .push(Query::Range(NumberField::Saved, unix_ms().saturating_sub(FRESH_MS) as i64..=i64::MAX));
        }
        let mut excluded: Vec<String> = self.keys.iter().map(|key| keyword::content(key)).collect();
        excluded.push(keyword::postponed_in(self.round));
        let (served, order) =
            (&mut self.lanes[usize::from(is_slow)].served, Order::Descending(NumberField::Saved));
        let mut hits = Vec::new();
        if (1..=TURNS_MAX).contains(&served.len()) {
            let query = matching(filter.clone(), excluded.iter().chain(served.iter()).cloned().collect());
            hits = self.engine.search(&query, order, 0, limit).await?;
        }
        if hits.is_empty() {
            hits = self.engine.search(&matching(filter, excluded), order, 0, limit).await?;
            if !hits.is_empty() {
                served.clear();
            }
        }
        hits.iter().map(|hit| Record::parse(&hit.record).ok_or_else(|| damaged("a record"))).collect()
    }

    /// Starts tasks for waiting files. A busy gateway starts at most one for fresh files in each lane and tick.
    pub async fn fill(
        &mut self,
        pace: &Pace,
        is_tick: bool,
        mode_of: &(dyn Fn(&Record) -> Mode + Sync),
    ) -> Result<()> {
        let is_busy = pace.is_busy();
        for is_slow in [false, true] {
            let (lane, slots) = (usize::from(is_slow), if is_slow || is_busy { 1 } else { 2 });
            let (limit, fresh_limit) = match (is_slow, is_busy) {
                (true, _) => (1, 1),
                (false, true) => (GROUP_FILES_MAX, BUSY_GROUP_FILES_MAX),
                (false, false) => (GROUP_FILES_MAX, GROUP_FILES_MAX),
            };
            let mut takes_fresh = is_tick || !is_busy;
            while !self.lanes[lane].is_empty && self.lanes[lane].tasks <= slots {
                let mut records = Vec::new();
                if takes_fresh {
                    records = self.pick(is_slow, true, fresh_limit).await?;
                }
                let is_bulk = records.is_empty();
                takes_fresh = !is_bulk && !is_busy;
                if is_bulk && self.lanes[lane].tasks < slots && pace.allows_bulk(Instant::now()) {
                    records = self.pick(is_slow, false, limit).await?;
                    self.lanes[lane].is_empty = records.is_empty();
                }
                let works = group_of(records, mode_of);
                if works.is_empty() {
                    break;
                }
                self.start(works, is_slow, is_bulk);
            }
        }
        Ok(())
    }

    fn start(&mut self, works: Vec<Work>, is_slow: bool, is_bulk: bool) {
        let lane = &mut self.lanes[usize::from(is_slow)];
        lane.tasks += 1;
        lane.served.extend(works.iter().map(|work| keyword::bucket(work.record.bucket)));
        self.keys.extend(works.iter().map(|work| work.key.clone()));
        let (search, engine, round) = (self.search.clone(), self.engine.clone(), self.round);
        self.tasks.spawn(async move {
            let started = Instant::now();
            let outcomes = extract::group(&search, engine.as_ref(), works, round).await?;
            Ok(Finished { is_slow, bulk_time: is_bulk.then(|| started.elapsed()), outcomes })
        });
    }

    /// The results of all tasks that have ended. If there are none, waits for one until `deadline`.
    pub async fn finished(&mut self, deadline: Instant) -> Result<Vec<Finished>> {
        let mut finished = Vec::new();
        tokio::select! {
            Some(ended) = self.tasks.join_next() => finished.push(ended??),
            () = tokio::time::sleep_until(deadline) => {}
        }
        while let Some(ended) = self.tasks.try_join_next() {
            finished.push(ended??);
        }
        Ok(finished)
    }

    /// Frees the place of a task whose results are committed.
    pub fn release(&mut self, finished: Finished) {
        self.lanes[usize::from(finished.is_slow)].tasks -= 1;
        self.wake();
        for outcome in finished.outcomes {
            self.keys.remove(&outcome.key);
            if matches!(outcome.state, TextState::Postponed(_)) && self.next_round.is_none() {
                if self.round_started.elapsed() > RETRY_PAUSE_MAX {
                    self.backoff.reset();
                }
                self.next_round = Some(Instant::now() + self.backoff.next_pause());
            }
            if let Some(error) = outcome.error {
                self.search.0.metrics.postponed.inc();
                if self.error.is_none() {
                    tracing::warn!(error, "cannot read a file for the search index: will retry");
                    self.error = Some(error);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::tests::file_state;

    fn sizes(name: &str, contents: &[u8]) -> Vec<usize> {
        let record =
            |(node, content): (u64, &u8)| Record::of(&file_state(node, name, *content), Mode::Contents, 1);
        let records = (20..).zip(contents).map(record).collect();
        group_of(records, &|_| Mode::Contents).iter().map(|work| work.nodes.len()).collect()
    }

    #[test]
    fn a_group_has_many_plain_files_or_few_others_and_reads_equal_contents_once() {
        assert_eq!(sizes("a.txt", &[1, 2, 1, 3, 4, 5]), [2, 1, 1, 1, 1]);
        assert_eq!(sizes("a.docx", &[1, 2, 3, 4, 5]), [1, 1, 1]);
        assert_eq!(sizes("a.doc", &[1, 2]), [1]);
    }

    #[test]
    fn a_refused_file_is_ready_again_when_its_program_is_installed() {
        let needs = keyword::needs(Stage::Quick, Some(Program::Poppler));
        let lacking = Capabilities { missing: vec![Program::Poppler], sandbox_problem: None };
        assert!(!ready_keywords(Stage::Quick, &lacking).contains(&needs));
        assert!(ready_keywords(Stage::Quick, &Capabilities::default()).contains(&needs));
    }
}
