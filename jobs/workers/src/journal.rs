//! What follows buckets' journals: every member runs this, and the one that leads does it.
//!
//! A follower reads a bucket's changes in their order, from a cursor that is kept in the metadata and moves once they were
//! taken. What was taken is read again where a member stopped in between: at least once, and in order for each key.

mod delays;

pub use delays::{Progress, Work};
pub use holdfast_gateway_bucket::events::Entry;
pub use holdfast_gateway_bucket::events::renamed::{Ahead, Moved, Part, Renamed, parts};

use crate::pause::is_paused;
use delays::{Backlog, Reporter};
use holdfast_boxed::boxed;
use holdfast_core::ids::BucketId;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_machine::{
    ask::{BucketById, CursorOf, HeaderNow, JournalHeads, JournalLines, LookAt, VersionsOf},
    changes::ChangeCursor,
    cluster_version::DELIVERY_REPORTS,
    command::{Command, ConfigChange, Request},
    records::{Bucket, BucketConfig, Extra, JournalLine, READERS, Version},
};
use holdfast_meta_raft_server::{
    BucketChange, Meta, MetaError, MetaHandle,
    delivery::{DeliveryKind, DeliveryReport},
};
use holdfast_net_timers::{Backoff, Ticker};
use prometheus::IntGaugeVec;
use std::{
    collections::{BTreeMap, BTreeSet, hash_map::DefaultHasher},
    hash::{Hash, Hasher},
    time::Duration,
};
use tokio::{
    sync::watch,
    task::JoinHandle,
    time::{Instant, timeout_at},
};

/// How often it is asked which journals have new lines, and which buckets are to be followed.
const PACE: Duration = Duration::from_millis(200);
const PACE_OF_BUCKETS: Duration = Duration::from_secs(1);

/// Keys that are worked on at the same time; the changes of each go one after another.
const LANES: u64 = 8;

/// The pauses while a destination refuses.
pub(crate) const RETRY: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(60));

/// Knows who follows a bucket's journal.
pub trait Follows: Send + Sync {
    /// The followers that the bucket asks for, as it is configured.
    fn followers(&self, bucket: &Bucket, config: &BucketConfig) -> Vec<Box<dyn Follower>>;
}

/// A reader of one bucket's journal. It is of one configuration of the bucket, and ends with it.
#[async_trait::async_trait]
pub trait Follower: Send {
    /// Its cursor's name, which no other follower of the bucket has.
    fn cursor(&self) -> &str;

    /// What operators know it by.
    fn title(&self) -> String;

    fn kind(&self) -> DeliveryKind;

    /// Where it notes its failures.
    fn progress(&self) -> &Progress;

    /// The cursor where it begins, as long as it has none of its own; the journal's beginning where that is `None`.
    fn begins_at(&self) -> Option<&str> {
        None
    }

    /// How many records are read at once.
    fn batch(&self) -> u32;

    /// Does what records ask for.
    ///
    /// # Errors
    /// Where the metadata cannot be asked. The page is read again later, as for what [`Taken`] leaves.
    async fn take(&mut self, page: &Page) -> Result<Taken, MetaError>;

    /// Takes a step of other work while the journal has no backlog. Returns when to call again; `None` if nothing is left.
    ///
    /// # Errors
    /// If the metadata cannot be read.
    async fn background(&mut self) -> Result<Option<Instant>, MetaError> {
        self.progress().succeed(Work::Background);
        Ok(None)
    }
}

/// Records of a journal that were read at once, one at least, each with its version where that is still there.
pub struct Page {
    pub from: u64,
    pub records: Vec<(u64, JournalLine)>,
    pub versions: Vec<Option<(Version, Extra)>>,
    /// The number of the change of identities when they were read.
    pub identities: u64,
}

/// What became of a page.
#[derive(Default)]
pub struct Taken {
    /// The first record that was not taken, where there is one.
    pub refused: Option<u64>,
    /// What is kept of it in the metadata before the cursor moves, and after it.
    pub before: Vec<Request>,
    pub after: Vec<Request>,
}

impl Page {
    pub fn entries(&self) -> impl Iterator<Item = Entry<'_>> {
        self.records.iter().zip(&self.versions).map(Entry::new)
    }

    /// Where the cursor is then.
    pub fn position(&self, refused: Option<u64>) -> u64 {
        let behind = || self.records.last().map_or(self.from, |(last, _)| last + 1);
        refused.unwrap_or_else(behind)
    }
}

/// What may be worked on at the same time: each key's items, in order, are in one of these lanes.
pub fn lanes<'a, T>(items: impl IntoIterator<Item = (&'a [u8], T)>) -> Vec<Vec<T>> {
    let mut lanes: Vec<Vec<T>> = (0..LANES).map(|_| Vec::new()).collect();
    for (key, item) in items {
        let mut hasher = DefaultHasher::new();
        key.hash(&mut hasher);
        lanes[(hasher.finish() % LANES) as usize].push(item);
    }
    lanes
}

/// Whether the member in this process leads, as the others see it: one that slept learns here that another does.
pub async fn leads(meta: &MetaHandle) -> bool {
    meta.ask(HeaderNow {}).await.is_ok() && meta.status().leads
}

/// All followers of all buckets, while the member in this process leads.
pub struct Journals {
    meta: MetaHandle,
    /// Reaches the root's leader, which stores the delivery report. The member's partition is chosen.
    cluster: Meta,
    kinds: Vec<Box<dyn Follows>>,
    /// By bucket and reader.
    unread: IntGaugeVec,
}

/// What a bucket's followers wait for: that there is another line, or another configuration.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct News {
    /// The number of the journal's next line; `None` where the bucket is gone.
    next: Option<u64>,
    config: u64,
}

/// The followers of one bucket, by cursor. They end with what started them.
#[derive(Default)]
struct Running {
    news: watch::Sender<News>,
    followers: BTreeMap<String, JoinHandle<()>>,
    backlogs: BTreeMap<String, Backlog>,
}

impl Running {
    /// Forgets followers that have ended: what ended one may need another. Whether any had.
    fn reap(&mut self) -> bool {
        let before = self.followers.len();
        self.followers.retain(|_, follower| !follower.is_finished());
        self.followers.len() != before
    }

    fn tell(&self, news: News) {
        self.news.send_if_modified(|known| std::mem::replace(known, news) != news);
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.followers.values().for_each(JoinHandle::abort);
    }
}

/// What the leader keeps between looks.
#[derive(Default)]
struct LeaderState {
    /// The buckets that have followers.
    running: BTreeMap<BucketId, Running>,
    /// Buckets whose followers are to be started.
    pending: BTreeSet<BucketId>,
    /// How far changes of configurations, and new lines, have been noticed.
    configured: ChangeCursor,
    heard: ChangeCursor,
}

enum Step {
    Buckets,
    Lines,
}

impl Journals {
    /// `unread` shows how many lines each follower has not read, by bucket and reader.
    pub fn new(meta: MetaHandle, cluster: Meta, kinds: Vec<Box<dyn Follows>>, unread: IntGaugeVec) -> Self {
        Self { meta, cluster, kinds, unread }
    }

    /// Works until the future is dropped.
    ///
    /// # Errors
    /// Where the member stops.
    #[boxed]
    pub async fn run(self) -> Result<(), MetaError> {
        let (mut ticks, mut lines) = (Ticker::new(PACE_OF_BUCKETS), Ticker::new(PACE));
        let (mut state, mut reporter) = (LeaderState::default(), None);
        loop {
            let step = tokio::select! {
                () = ticks.tick() => Step::Buckets,
                () = lines.tick(), if !state.running.is_empty() => Step::Lines,
            };
            if !self.meta.leads() {
                (state, reporter) = (LeaderState::default(), None);
                continue;
            }
            let done = match step {
                Step::Buckets => self.tend(&mut state, &mut reporter).await,
                Step::Lines => self.hear(&mut state).await,
            };
            match done {
                Ok(()) => {}
                Err(MetaError::Stopped) => return Err(MetaError::Stopped),
                Err(error) => {
                    tracing::warn!(%error, "cannot check buckets for events and replication: will retry")
                }
            }
        }
    }

    /// Starts followers, or stops all of them during a pause, and reports those that fail or lag.
    async fn tend(&self, state: &mut LeaderState, reporter: &mut Option<Reporter>) -> Result<(), MetaError> {
        let meta = self.cluster.clone();
        let reporter = match reporter {
            Some(reporter) => reporter,
            None => reporter.insert(Reporter::load(&meta).await?),
        };
        if is_paused(&self.meta) {
            *state = LeaderState::default();
        } else {
            self.look(state, &reporter.stored).await?;
        }
        let (now_ms, mut delays) = (unix_ms(), Vec::new());
        for running in state.running.values_mut() {
            let Some(end) = running.news.borrow().next else { continue };
            delays.extend(running.backlogs.values_mut().filter_map(|backlog| backlog.sample(end, now_ms)));
        }
        // A leader of an older release would never clear the report.
        if self.meta.cluster_version() >= DELIVERY_REPORTS {
            reporter.publish(&meta, delays).await?;
        }
        Ok(())
    }

    /// Wakes the followers of journals that have new lines.
    async fn hear(&self, LeaderState { running, heard, .. }: &mut LeaderState) -> Result<(), MetaError> {
        let changes = self.meta.changed_buckets(BucketChange::Any, *heard).await?;
        let mut buckets = changes.buckets.unwrap_or_else(|| running.keys().copied().collect());
        buckets.retain(|id| running.contains_key(id));
        if !buckets.is_empty() {
            let heads = self.meta.ask(JournalHeads { buckets: buckets.clone() }).await?;
            for (of_bucket, next) in buckets.iter().filter_map(|id| running.get(id)).zip(heads) {
                let config = of_bucket.news.borrow().config;
                of_bucket.tell(News { next, config });
            }
        }
        *heard = changes.cursor;
        Ok(())
    }

    /// Starts the followers of buckets whose configuration changed, and those that have ended.
    async fn look(
        &self,
        LeaderState { running, pending, configured, .. }: &mut LeaderState,
        stored: &DeliveryReport,
    ) -> Result<(), MetaError> {
        pending.extend(running.iter_mut().filter_map(|(id, of_bucket)| of_bucket.reap().then_some(*id)));
        let changes = self.meta.changed_buckets(BucketChange::Configuration, *configured).await?;
        match changes.buckets {
            Some(buckets) => pending.extend(buckets),
            None => pending
                .extend(running.keys().copied().chain(Meta::Local(self.meta.clone()).bucket_ids().await?)),
        }
        *configured = changes.cursor;
        for id in pending.clone() {
            match self.meta.glance(&BucketById { id })? {
                Some((bucket, config))
                    if !self.start_followers(&bucket, &config, running, stored).await? =>
                {
                    continue;
                }
                Some(_) => {}
                // Its followers end when they look.
                None => running.get(&id).into_iter().for_each(|of_bucket| of_bucket.tell(News::default())),
            }
            if running.get(&id).is_some_and(|of_bucket| of_bucket.followers.is_empty()) {
                running.remove(&id);
            }
            pending.remove(&id);
            tokio::task::coop::consume_budget().await;
        }
        Ok(())
    }

    /// Starts the followers that a bucket asks for and that do not run. Returns `false` if the bucket must be looked at again.
    async fn start_followers(
        &self,
        bucket: &Bucket,
        config: &BucketConfig,
        running: &mut BTreeMap<BucketId, Running>,
        stored: &DeliveryReport,
    ) -> Result<bool, MetaError> {
        let followers: Vec<_> = self.kinds.iter().flat_map(|kind| kind.followers(bucket, config)).collect();
        // The configuration names the cursors, so that the journal keeps what they have not read.
        let cursors: Vec<&str> = followers.iter().map(|follower| follower.cursor()).collect();
        let readers = (!cursors.is_empty()).then(|| cursors.join("\n"));
        if config.documents.get(READERS) != readers.as_ref() {
            let change = ConfigChange::Document(READERS.to_owned(), readers.clone());
            let request = Request::idempotent(Command::ConfigureBucket { bucket: bucket.id, change });
            // It is rejected if the bucket is gone meanwhile.
            let _outcome = self.meta.request(request).await?;
            return Ok(false);
        }
        let next = self.meta.glance(&JournalHeads { buckets: vec![bucket.id] })?.pop().flatten();
        let of_bucket = running.entry(bucket.id).or_default();
        of_bucket.tell(News { next, config: config.number });
        of_bucket.backlogs.retain(|cursor, _| cursors.contains(&cursor.as_str()));
        for follower in followers {
            of_bucket.followers.entry(follower.cursor().to_owned()).or_insert_with(|| {
                of_bucket
                    .backlogs
                    .entry(follower.cursor().to_owned())
                    .or_insert_with(|| Backlog::new(bucket, follower.cursor(), follower.kind(), stored))
                    .attach(bucket, &follower.title(), follower.progress().clone());
                let (meta, bucket, news) = (self.meta.clone(), bucket.clone(), of_bucket.news.subscribe());
                let unread =
                    Unread { all: self.unread.clone(), labels: [bucket.name.clone(), follower.title()] };
                tokio::spawn(Reader { meta, bucket, news, config: config.number, follower, unread }.run())
            });
        }
        Ok(true)
    }
}

/// Shows how many lines a follower has not read, as long as there is one.
struct Unread {
    all: IntGaugeVec,
    labels: [String; 2],
}

impl Unread {
    fn show(&self, lines: u64) {
        self.all.with_label_values(&self.labels).set(lines as i64);
    }
}

impl Drop for Unread {
    fn drop(&mut self) {
        // One that never looked has shown nothing.
        let _removed = self.all.remove_label_values(&self.labels);
    }
}

/// Reads a journal for a follower.
struct Reader {
    meta: MetaHandle,
    bucket: Bucket,
    news: watch::Receiver<News>,
    /// The number of the bucket's configuration that the follower is of.
    config: u64,
    follower: Box<dyn Follower>,
    unread: Unread,
}

/// What became of a look at the journal.
enum Look {
    /// A full page was taken, or a part of one, so more may wait.
    Taken,
    /// The journal was read to its end.
    CaughtUp { is_empty: bool },
    /// Something was not taken.
    Refused,
    /// The bucket's configuration is another one now.
    Outdated,
}

impl Reader {
    /// Has all taken that is new, and tries again what is not, until the bucket wants otherwise.
    async fn run(mut self) {
        let mut backoff = RETRY;
        while self.meta.status().leads && !is_paused(&self.meta) {
            // What comes while it looks is looked at again.
            self.news.borrow_and_update();
            match self.look().await {
                Ok(Look::Taken) => backoff.reset(),
                Ok(Look::CaughtUp { is_empty }) => {
                    backoff.reset();
                    if !self.rest(is_empty).await {
                        return;
                    }
                }
                Ok(Look::Outdated) => return,
                // Whoever does not take it is given time.
                Ok(Look::Refused) => tokio::time::sleep(backoff.next_pause()).await,
                Err(error) => {
                    let (bucket, cursor) = (&self.bucket.name, self.follower.cursor());
                    tracing::warn!(bucket, cursor, %error, "cannot process the bucket's change journal: will retry");
                    return;
                }
            }
        }
    }

    /// Takes a step of background work. If the journal `is_empty`, it then waits for news or the next step.
    /// Returns false if the reader must end.
    async fn rest(&mut self, is_empty: bool) -> bool {
        match self.follower.background().await {
            Ok(_) if !is_empty => true,
            Ok(Some(due)) => !matches!(timeout_at(due, self.news.changed()).await, Ok(Err(_))),
            Ok(None) => self.news.changed().await.is_ok(),
            Err(error) => {
                tracing::warn!(bucket = self.bucket.name, %error, "cannot copy existing objects: will retry");
                false
            }
        }
    }

    /// Has a few records taken.
    async fn look(&mut self) -> Result<Look, MetaError> {
        let (bucket, name) = (self.bucket.id, self.follower.cursor().to_owned());
        let mut from = self.meta.ask(CursorOf { bucket, name: name.clone() }).await?;
        if let (None, Some(name)) = (from, self.follower.begins_at().map(str::to_owned)) {
            from = self.meta.ask(CursorOf { bucket, name }).await?;
        }
        let from = from.unwrap_or(0);
        self.follower.progress().reach(from);
        if let Some(next) = self.news.borrow().next {
            self.unread.show(next.saturating_sub(from));
        }
        let records = self.meta.ask(JournalLines { bucket, from, limit: self.follower.batch() }).await?;
        // The bucket may have been configured otherwise meanwhile.
        let seen = Some((bucket, self.config));
        let look = self.meta.ask(LookAt { bucket: self.bucket.name.clone(), seen, key: None }).await?;
        if look.bucket.is_none_or(|found| found.id != bucket) || look.config.is_some() {
            return Ok(Look::Outdated);
        }
        let Some(&(first, _)) = records.first() else {
            self.follower.progress().succeed(Work::Journal);
            return Ok(Look::CaughtUp { is_empty: true });
        };
        if first > from {
            let (bucket, lost) = (&self.bucket.name, first - from);
            tracing::error!(
                bucket,
                cursor = name,
                lost,
                "a webhook or replication rule missed changes: its backlog exceeded the journal's limit"
            );
        }
        let wanted = records.iter().map(|(_, line)| (line.record.node, line.record.version)).collect();
        let versions = self.meta.ask(VersionsOf { bucket, wanted }).await?;
        let page = Page { from, records, versions, identities: identity_number(&self.meta).await? };
        let taken = self.follower.take(&page).await?;
        let (position, mut requests) = (page.position(taken.refused), taken.before);
        if position > from {
            requests.push(Request::idempotent(Command::NoteCursor { bucket, name, position }));
        }
        requests.extend(taken.after);
        if !requests.is_empty() {
            // What is kept of versions that are gone meanwhile is refused, and that is well.
            let _outcomes = self.meta.submit(requests).await?;
        }
        if taken.refused.is_some() && position == from {
            return Ok(Look::Refused);
        }
        // Some were taken: the next is not to wait as long as those before.
        self.follower.progress().succeed(Work::Journal);
        let is_last = taken.refused.is_none() && page.records.len() < self.follower.batch() as usize;
        Ok(if is_last { Look::CaughtUp { is_empty: false } } else { Look::Taken })
    }
}

/// One identity record, such as a webhook, and the number of the last change of identities.
pub(crate) async fn identity_record<T: serde::de::DeserializeOwned>(
    meta: &MetaHandle,
    name: String,
) -> Result<(u64, Option<T>), MetaError> {
    let page = meta
        .ask(holdfast_meta_raft_machine::ask::IdentitiesAfter { prefix: name.clone(), after: String::new() })
        .await?;
    let text = page.records.into_iter().find(|(found, _)| *found == name).and_then(|(_, text)| text);
    Ok((page.number, text.and_then(|text| serde_json::from_str(&text).ok())))
}

/// The number of the last change of identities, which only the root knows.
pub(crate) async fn identity_number(meta: &MetaHandle) -> Result<u64, MetaError> {
    Ok(meta.root().ask(LookAt::identities()).await?.identities)
}
