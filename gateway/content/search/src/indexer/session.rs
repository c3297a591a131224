//! The one task that writes the index. Each round gives buckets a turn, stores finished extractions and commits. After a
//! failure the session ends, and the next one continues from what was committed.

use super::{
    Result, Status,
    batch::Batch,
    damaged,
    follow::Turn,
    has, matching, meta,
    pace::{Pace, Traffic},
    queue::{Finished, Queue},
};
use crate::{
    EngineSettings, Search,
    mode::Mode,
    record::{BucketState, Record, Stage, TextState, keyword},
    status::{self, IndexState},
};
use holdfast_core::ids::BucketId;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_convert::check_free_space;
use holdfast_gateway_index::{Change, Document, Engine, IndexError, NumberField, Order, Query};
use holdfast_meta_raft_machine::ask::JournalHeads;
use holdfast_meta_raft_server::ChangeCursors;
use serde::{Deserialize, Serialize};
use std::{
    collections::{HashMap, HashSet, VecDeque},
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::{task::JoinSet, time::Instant};

/// Raise this when records, keywords or terms change: an index of another format is rebuilt.
const FORMAT: u32 = 2;

const HEADER_ID: &str = "header";

/// How often the metadata is asked which buckets changed, and how often on a busy gateway.
const TICK: Duration = Duration::from_millis(500);
const BUSY_TICK: Duration = Duration::from_secs(2);

/// How often the status, requests to rebuild and maintenance are looked after, and how often on a busy gateway.
const REVIEW_EVERY: Duration = Duration::from_secs(2);
const BUSY_REVIEW_EVERY: Duration = Duration::from_secs(10);

/// No turn starts after a round has taken this long, so that a saved file waits little for the next round.
const ROUND_TIME: Duration = Duration::from_millis(500);

/// Damage that is reported this early in a session may have been met before the index was reset.
const STALE_REPORTS: Duration = Duration::from_secs(3);

const FIRST_VERIFY: Duration = Duration::from_secs(600);
const VERIFY_EVERY: Duration = Duration::from_secs(24 * 3600);

/// Removed text stays on the disk this long. Compaction rewrites the index, so a larger one waits this long for each
/// started `COMPACT_UNIT_BYTES`, up to `COMPACT_UNITS_MAX` times.
const COMPACT_AFTER_MS: u64 = 50 * 60_000;
const COMPACT_UNIT_BYTES: u64 = 1 << 30;
const COMPACT_UNITS_MAX: u64 = 24;

/// Buckets in one query.
const PAGE: usize = 1000;

/// Unreadable files that the status lists.
const UNREADABLE_LISTED: usize = 50;

/// The state of the whole index.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Header {
    format: u32,
    /// The latest request to rebuild when the index was created.
    rebuild: u64,
    /// When text was first removed since the last compaction.
    removed_ms: Option<u64>,
}

impl Header {
    async fn read(engine: &dyn Engine) -> Result<Option<Self>> {
        let record = match engine.records(&[HEADER_ID.to_owned()]).await {
            Ok(mut records) => records.pop().flatten(),
            Err(IndexError::Damaged(_)) => None,
            Err(error @ IndexError::Unavailable(_)) => return Err(error.into()),
        };
        Ok(record.and_then(|record| serde_json::from_str(&record).ok()))
    }

    fn change(self) -> Change {
        let record = serde_json::to_string(&self).unwrap_or_default();
        Change::Put(Box::new(Document { id: HEADER_ID.to_owned(), record, ..Document::default() }))
    }

    fn needs_compaction(self, now_ms: u64, index_bytes: u64) -> bool {
        let delay_ms =
            COMPACT_AFTER_MS * index_bytes.div_ceil(COMPACT_UNIT_BYTES).clamp(1, COMPACT_UNITS_MAX);
        self.removed_ms.is_some_and(|removed_ms| now_ms.abs_diff(removed_ms) >= delay_ms)
    }
}

/// Buckets that wait for a turn, each once.
#[derive(Default)]
struct Turns {
    order: VecDeque<BucketId>,
    members: HashSet<BucketId>,
}

impl Turns {
    fn push(&mut self, bucket: BucketId) {
        if self.members.insert(bucket) {
            self.order.push_back(bucket);
        }
    }

    fn pop(&mut self) -> Option<BucketId> {
        let bucket = self.order.pop_front()?;
        self.members.remove(&bucket);
        Some(bucket)
    }
}

type States = HashMap<BucketId, BucketState>;

fn mode_in(states: &States, record: &Record) -> Mode {
    states.get(&record.bucket).map_or(Mode::Unindexed, |state| state.mode)
}

async fn read_states(engine: &dyn Engine) -> Result<States> {
    let (mut states, mut highest) = (States::new(), i64::MAX);
    loop {
        let filter = vec![has(keyword::BUCKET_STATE), Query::Range(NumberField::Saved, i64::MIN..=highest)];
        let order = Order::Descending(NumberField::Saved);
        let hits = engine.search(&matching(filter, Vec::new()), order, 0, PAGE).await?;
        for hit in &hits {
            let state = BucketState::parse(&hit.record).ok_or_else(|| damaged("the state of a bucket"))?;
            highest = (state.bucket.0 as i64).saturating_sub(1);
            states.insert(state.bucket, state);
        }
        if hits.len() < PAGE {
            return Ok(states);
        }
    }
}

pub(super) struct Session {
    search: Search,
    engine: Arc<dyn Engine>,
    header: Header,
    states: States,
    seen: ChangeCursors,
    /// Buckets that have just changed. They get a small turn however busy the gateway is.
    fresh: Turns,
    /// Buckets with more work.
    bulk: Turns,
    /// Unread journal records, of the buckets that have some.
    backlog: HashMap<BucketId, u64>,
    queue: Queue,
    pace: Pace,
    started: Instant,
    verify_at: Instant,
    verifying: JoinSet<holdfast_gateway_index::Result<()>>,
    /// The status is out of date.
    has_changed: bool,
}

impl Session {
    /// Indexes until a failure or a request to rebuild. Clears `must_reset` once the index is reset.
    pub async fn run(
        search: &Search,
        engine: &Arc<dyn Engine>,
        status: &Status,
        must_reset: &mut bool,
    ) -> Result<()> {
        let rebuild = status::rebuild_number(meta(search)).await?;
        let is_usable =
            |header: &Header| !*must_reset && (header.format, header.rebuild) == (FORMAT, rebuild);
        let header = match Header::read(engine.as_ref()).await?.filter(is_usable) {
            Some(header) => header,
            None => {
                tracing::info!("building a new search index");
                let header = Header { format: FORMAT, rebuild, removed_ms: None };
                engine.reset().await?;
                engine.commit(Vec::new(), vec![header.change()]).await?;
                search.0.metrics.rebuilds.inc();
                *must_reset = false;
                header
            }
        };
        let states = read_states(engine.as_ref()).await?;
        let now = Instant::now();
        let mut session = Self {
            search: search.clone(),
            engine: engine.clone(),
            header,
            states,
            seen: ChangeCursors::default(),
            fresh: Turns::default(),
            bulk: Turns::default(),
            backlog: HashMap::new(),
            queue: Queue::new(search.clone(), engine.clone()),
            pace: Pace::new(now, Traffic::of(search.files().gateway())),
            started: now,
            verify_at: now + FIRST_VERIFY,
            verifying: JoinSet::new(),
            has_changed: true,
        };
        session.work(status).await
    }

    async fn work(&mut self, status: &Status) -> Result<()> {
        let (mut tick_at, mut review_at, mut finished) = (self.started, self.started, Vec::new());
        loop {
            let now = Instant::now();
            let is_tick = now >= tick_at;
            if is_tick {
                self.pace.sample(now, Traffic::of(self.search.files().gateway()));
                tick_at =
                    holdfast_net_timers::deadline(now, if self.pace.is_busy() { BUSY_TICK } else { TICK });
                self.has_changed |= self.queue.review(now);
                self.notice_changes().await?;
            }
            self.round(finished, is_tick).await?;
            let states = &self.states;
            self.queue.fill(&self.pace, is_tick, &|record| mode_in(states, record)).await?;
            if now >= review_at {
                review_at = now + if self.pace.is_busy() { BUSY_REVIEW_EVERY } else { REVIEW_EVERY };
                if status::rebuild_number(meta(&self.search)).await? != self.header.rebuild {
                    return Ok(());
                }
                self.maintain().await?;
                self.show(status).await?;
            }
            let now = Instant::now();
            let has_work = (!self.fresh.order.is_empty() && !self.pace.is_busy())
                || (!self.bulk.order.is_empty() && self.pace.allows_bulk(now));
            finished = self.queue.finished(if has_work { now } else { tick_at }).await?;
        }
    }

    async fn notice_changes(&mut self) -> Result<()> {
        let meta = meta(&self.search);
        let (seen, changed) = meta.changed_anywhere(&self.seen).await?;
        self.seen = seen;
        if let Some(buckets) = changed {
            buckets.into_iter().for_each(|bucket| self.fresh.push(bucket));
            return Ok(());
        }
        // Any bucket may have changed. All are checked, and first those that are gone or whose journal has grown.
        let indexed: Vec<BucketId> =
            self.states.keys().copied().filter(|id| self.seen.up.contains(&id.partition())).collect();
        for buckets in indexed.chunks(PAGE) {
            let heads = meta.ask(JournalHeads { buckets: buckets.to_vec() }).await?;
            for (bucket, head) in buckets.iter().zip(heads) {
                if head != self.states.get(bucket).map(|state| state.cursor) {
                    self.fresh.push(*bucket);
                }
            }
        }
        for partition in &self.seen.up {
            meta.partition(*partition)
                .bucket_ids()
                .await?
                .into_iter()
                .for_each(|bucket| self.bulk.push(bucket));
        }
        Ok(())
    }

    /// Returns whether the bucket has more work.
    async fn turn(&mut self, batch: &mut Batch, bucket: BucketId, is_bulk: bool) -> Result<bool> {
        let (gateway, old) = (self.search.files().gateway(), self.states.get(&bucket));
        let mut turn = Turn { gateway, engine: self.engine.as_ref(), batch: &mut *batch, is_bulk };
        let (new, unread) = turn.take(bucket, old).await?;
        let has_more =
            new.as_ref().is_some_and(|new| unread > 0 || !new.is_complete || !new.moved.is_empty());
        // A new state, and a newly moved folder, are followed up at once.
        let is_urgent = new.as_ref().is_some_and(|new| {
            old.is_none_or(|old| old.generation != new.generation || old.moved.len() < new.moved.len())
        });
        if new.as_ref() != old {
            match new {
                Some(new) => {
                    batch.last.push(Change::Put(Box::new(new.document())));
                    self.states.insert(bucket, new);
                }
                None => {
                    batch.last.push(Change::Delete(BucketState::id(bucket)));
                    self.states.remove(&bucket);
                }
            }
        }
        match unread {
            0 => self.backlog.remove(&bucket),
            _ => self.backlog.insert(bucket, unread),
        };
        if is_urgent && !is_bulk {
            self.fresh.push(bucket);
        }
        Ok(has_more)
    }

    async fn round(&mut self, finished: Vec<Finished>, is_tick: bool) -> Result<()> {
        let (mut batch, started) = (Batch::new(self.engine.clone()), Instant::now());
        let (mut served, mut has_bulk) = (HashSet::new(), false);
        let fresh_turns = if is_tick || !self.pace.is_busy() { self.fresh.order.len() } else { 0 };
        let bulk_turns = if self.pace.allows_bulk(started) { self.bulk.order.len() } else { 0 };
        for (is_bulk, turns) in [(false, fresh_turns), (true, bulk_turns)] {
            let deadline = Instant::now() + ROUND_TIME;
            for _ in 0..turns {
                if batch.is_full() || Instant::now() >= deadline {
                    break;
                }
                let Some(bucket) = (if is_bulk { self.bulk.pop() } else { self.fresh.pop() }) else { break };
                // A bucket that waits for both gets the larger turn, or steady changes would starve its bulk work.
                let is_large = is_bulk || (bulk_turns > 0 && self.bulk.members.contains(&bucket));
                if !served.insert(bucket) || self.turn(&mut batch, bucket, is_large).await? {
                    self.bulk.push(bucket);
                }
                has_bulk |= is_large;
            }
        }
        let states = &self.states;
        for task in &finished {
            batch.store(&task.outcomes, &|record| mode_in(states, record)).await?;
        }
        if batch.removes_text && self.header.removed_ms.is_none() {
            self.header.removed_ms = Some(unix_ms());
            batch.last.push(self.header.change());
        }
        self.has_changed |= has_bulk || !finished.is_empty();
        if !batch.is_empty() {
            if let EngineSettings::Local { directory } = &self.search.0.settings {
                check_free_space(directory, 0)
                    .map_err(|error| IndexError::Unavailable(format!("{}: {error}", directory.display())))?;
            }
            batch.commit().await?;
            self.has_changed = true;
            self.queue.wake();
        }
        let extracting: Duration = finished.iter().filter_map(|task| task.bulk_time).sum();
        if has_bulk || !extracting.is_zero() {
            self.pace.charge(Instant::now(), started.elapsed() + extracting);
        }
        finished.into_iter().for_each(|task| self.queue.release(task));
        Ok(())
    }

    /// Looks for damage, and compacts the index when that is due.
    async fn maintain(&mut self) -> Result<()> {
        let is_reported = self.search.0.is_damaged.swap(false, Ordering::Relaxed);
        if is_reported && self.started.elapsed() > STALE_REPORTS {
            return Err(damaged("a part that a query needed"));
        }
        Header::read(self.engine.as_ref()).await?.ok_or_else(|| damaged("its header"))?;
        if let Some(verified) = self.verifying.try_join_next() {
            verified??;
        }
        if Instant::now() >= self.verify_at && !self.pace.is_busy() && self.verifying.is_empty() {
            self.verify_at = Instant::now() + VERIFY_EVERY;
            let engine = self.engine.clone();
            self.verifying.spawn(async move { engine.verify().await });
        }
        if self.header.needs_compaction(unix_ms(), 0)
            && self.verifying.is_empty()
            && self.header.needs_compaction(unix_ms(), self.engine.bytes().await?)
        {
            self.engine.compact().await?;
            self.header.removed_ms = None;
            self.engine.commit(Vec::new(), vec![self.header.change()]).await?;
            self.has_changed = true;
        }
        Ok(())
    }

    async fn show(&mut self, status: &Status) -> Result<()> {
        if !std::mem::take(&mut self.has_changed) {
            return Ok(());
        }
        let mut new = status.borrow().clone();
        let is_building = self.states.values().any(|state| !state.is_complete)
            || self.bulk.order.iter().any(|bucket| !self.states.contains_key(bucket));
        new.state = if is_building { IndexState::Building } else { IndexState::UpToDate };
        new.error = self.queue.error();
        let can_scan = self.queue.can_scan();
        new.waiting_changes = self.backlog.values().sum();
        let engine = self.engine.clone();
        new.files = engine.count(&has(keyword::FILE)).await?;
        new.files_with_text = engine.count(&has(keyword::HAS_TEXT)).await?;
        new.waiting_texts = engine.count(&has(keyword::PENDING)).await?;
        new.waiting_scans =
            if can_scan { engine.count(&has(keyword::waiting(Stage::Scan))).await? } else { 0 };
        let (unreadable, order) = (has(keyword::UNREADABLE), Order::Descending(NumberField::Saved));
        new.unreadable_count = engine.count(&unreadable).await?;
        new.unreadable.clear();
        for hit in engine.search(&unreadable, order, 0, UNREADABLE_LISTED).await? {
            if let Some(Record { node, text: Some(text), .. }) = Record::parse(&hit.record)
                && let TextState::Refused(refusal) = text.state
            {
                new.unreadable.push((node, refusal));
            }
        }
        new.index_bytes = engine.bytes().await?;
        status.send_replace(new);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removed_text_is_compacted_within_an_hour_and_later_in_a_huge_index() {
        const HOUR_MS: u64 = 3_600_000;
        for (removed_ms, now_ms, bytes, is_due) in [
            (None, 100 * HOUR_MS, 0, false),
            (Some(0), 60_000, 1 << 20, false),
            (Some(0), HOUR_MS, 1 << 20, true),
            (Some(0), HOUR_MS, 10 << 30, false),
            (Some(0), 24 * HOUR_MS, u64::MAX, true),
        ] {
            let header = Header { format: FORMAT, rebuild: 0, removed_ms };
            assert_eq!(header.needs_compaction(now_ms, bytes), is_due, "{now_ms} {bytes}");
        }
    }

    #[test]
    fn buckets_take_turns_and_wait_once() {
        let mut turns = Turns::default();
        [1, 2, 1].into_iter().for_each(|id| turns.push(BucketId(id)));
        assert_eq!(turns.pop(), Some(BucketId(1)));
        turns.push(BucketId(1));
        assert_eq!([turns.pop(), turns.pop(), turns.pop()], [Some(BucketId(2)), Some(BucketId(1)), None]);
    }
}
