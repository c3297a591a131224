//! Buckets copied to other clusters and other S3 stores.
//!
//! What was written, and says of itself that it is to be copied, is sent as the bucket's journal tells of it, to each
//! destination from a cursor of its own: one that is away holds up no other. Each says of a version what became of it there.
//! Where a member stops in between, what it sent last is sent again, but for what the other cluster has already: a copy names
//! the version that it is of. The versions of a key go one after another.

mod amend;
mod copy;
mod decide;
mod existing;

use crate::{
    journal::{
        Ahead, Entry, Follower, Follows, Moved, Page, Part, Progress, Renamed, Taken, Work, lanes, leads,
        parts,
    },
    pause::is_paused,
};
use existing::Scan;
use futures::future::join_all;
use holdfast_gateway_bucket::{
    BucketView, Gateway,
    events::renamed::lost_marker,
    remote::{Fault, RemoteBucket},
    replication::{
        COMPLETED, CURSOR, DOCUMENT, Destination, FAILED, REPLICA, SINCE, STATUS,
        abilities::{self, Abilities},
        amendments,
        gaps::{self, Gap},
    },
    versions::{name_of, version_id},
};
use holdfast_gateway_common::s3_client::Refusal;
use holdfast_gateway_identity::targets::{Remote, holds_backup};
use holdfast_meta_raft_machine::{
    ask::CursorOf,
    command::{Command, Request, VersionChange},
    records::{Bucket, BucketConfig, Change, EXPIRED, Extra, JournalRecord, Version},
};
use holdfast_meta_raft_server::{Meta, MetaError, MetaHandle, delivery::DeliveryKind};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicU16, Ordering},
    },
};
use tokio::{sync::Mutex, time::Instant};

/// Records that are read at once.
const BATCH: u32 = 64;

/// So often an object is tried that is not taken though all else is well, and all devices here are there.
const TRIES_MAX: u32 = 10;

/// Copies buckets to other clusters.
pub struct Replicator {
    meta: MetaHandle,
    gateway: Gateway,
    cluster: String,
}

/// Copies what one bucket's journal tells of to one destination.
struct Copier {
    meta: MetaHandle,
    gateway: Gateway,
    bucket: Arc<BucketView>,
    to: Destination,
    cursor: String,
    /// The destination, as the remotes were at this change of identities; `None` where there is no such remote for the
    /// bucket's owner.
    target: (u64, Option<Arc<RemoteBucket>>),
    /// Names that were changed since then.
    ahead: Ahead,
    /// Something may have been sent of which nobody knows.
    unsure: bool,
    /// How often records were tried in vain.
    tries: BTreeMap<u64, u32>,
    /// As what objects were refused lately that were given up: others are not tried as often for the same. 0 for nothing.
    given_up: AtomicU16,
    /// Where the journal was when there were rules last after there had been none; `None` before that is asked.
    since: Option<u64>,
    cluster: String,
    /// The remote's URL, while there is a `target`.
    url: String,
    /// The destination is the bucket of the cluster's backup, so nothing is sent.
    is_backup: bool,
    /// What it has added to the record of the destination's abilities.
    recorded: Mutex<Abilities>,
    scan: Option<Scan>,
    progress: Progress,
}

/// What a record of the journal asks for.
struct Task<'a> {
    number: u64,
    record: &'a JournalRecord,
    version: &'a Version,
    extra: &'a Extra,
    /// A person has taken the version out of the trash.
    is_restored: bool,
}

impl<'a> Task<'a> {
    /// With its key; `None` where the version is gone.
    fn of(entry: &Entry<'a>) -> Option<(&'a [u8], Self)> {
        let Entry { number, record, version, .. } = *entry;
        let (version, extra) = version?;
        Some((record.key.as_slice(), Self { number, record, version, extra, is_restored: entry.restores() }))
    }

    /// Whether it comes from the scan of existing objects, and not from the journal.
    fn is_existing(&self) -> bool {
        self.number == existing::NUMBER
    }

    fn is_replica(&self) -> bool {
        self.extra.documents.get(STATUS).is_some_and(|status| status == REPLICA)
    }

    /// Whether a key has nothing any more, there as here.
    fn goes_away(&self) -> bool {
        self.record.change == Change::Delete
    }

    /// Whether the version is what it was, but for its tags and locks.
    fn is_amended(&self) -> bool {
        self.record.change == Change::Describe
    }
}

/// Whether a task was carried out.
#[derive(Debug, PartialEq, Eq)]
enum Copied {
    /// It is not about anything that is copied.
    Never,
    /// No rule asks for it any more.
    NoMore,
    /// A rule covers it, but it cannot be copied.
    Skipped(&'static str),
    /// With the copy's version ID, if it is known.
    Done(Option<String>),
}

/// Whether what was not taken may be yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Hope {
    All,
    /// It was tried once more in vain.
    Less,
    None,
}

/// What became of tasks.
#[derive(Default)]
struct Done {
    /// What is told of versions from now on.
    told: Vec<Request>,
    /// Records that have to wait.
    refused: Vec<u64>,
    /// Those of them that were not taken though all is well where they go.
    tried: Vec<u64>,
    /// Versions that were given up or skipped.
    gaps: Vec<Gap>,
}

impl Done {
    fn add(&mut self, more: Self) {
        self.told.extend(more.told);
        self.refused.extend(more.refused);
        self.tried.extend(more.tried);
        self.gaps.extend(more.gaps);
    }
}

impl Replicator {
    /// `gateway` reads what is copied; copies say that they are of this `cluster`.
    pub fn new(meta: MetaHandle, gateway: Gateway, cluster: String) -> Self {
        Self { meta, gateway, cluster }
    }
}

impl Follows for Replicator {
    fn followers(&self, bucket: &Bucket, config: &BucketConfig) -> Vec<Box<dyn Follower>> {
        if !config.documents.contains_key(DOCUMENT) {
            return Vec::new();
        }
        let bucket = Arc::new(BucketView::new(bucket.clone(), config.clone()));
        let destinations: BTreeSet<&Destination> = bucket.replication.iter().map(|rule| &rule.to).collect();
        let copier = |to: &Destination| Copier {
            meta: self.meta.clone(),
            gateway: self.gateway.clone(),
            bucket: bucket.clone(),
            to: to.clone(),
            cursor: to.cursor(),
            target: (0, None),
            ahead: Ahead::default(),
            unsure: true,
            tries: BTreeMap::new(),
            given_up: AtomicU16::new(0),
            since: None,
            cluster: self.cluster.clone(),
            url: String::new(),
            is_backup: false,
            recorded: Mutex::default(),
            scan: Scan::resume(config, to),
            progress: Progress::default(),
        };
        destinations.into_iter().map(|to| Box::new(copier(to)) as Box<dyn Follower>).collect()
    }
}

#[async_trait::async_trait]
impl Follower for Copier {
    fn cursor(&self) -> &str {
        &self.cursor
    }

    fn title(&self) -> String {
        format!("remote {}", self.to)
    }

    fn kind(&self) -> DeliveryKind {
        DeliveryKind::Replication
    }

    fn progress(&self) -> &Progress {
        &self.progress
    }

    async fn background(&mut self) -> Result<Option<Instant>, MetaError> {
        if self.scan.is_none() {
            self.progress.succeed(Work::Background);
        }
        self.scan_step().await
    }

    /// All destinations of a bucket had one cursor, before cluster version 12.
    fn begins_at(&self) -> Option<&str> {
        Some(CURSOR)
    }

    fn batch(&self) -> u32 {
        BATCH
    }

    /// Copies what a few records tell of.
    async fn take(&mut self, page: &Page) -> Result<Taken, MetaError> {
        self.refresh_target(page.identities).await?;
        self.check_backup().await?;
        let since = match self.since {
            Some(since) => since,
            None => {
                let bucket = self.bucket.bucket.id;
                let mut since = self.meta.ask(CursorOf { bucket, name: self.to.since() }).await?;
                if since.is_none() {
                    since = self.meta.ask(CursorOf { bucket, name: SINCE.to_owned() }).await?;
                }
                *self.since.insert(since.unwrap_or_default())
            }
        };
        // What was deleted and renamed while there were no rules stays as it is there.
        let counts = |entry: &Entry<'_>| {
            let takes_away = matches!(entry.record.change, Change::Delete | Change::Leave | Change::Move);
            entry.number >= since || !takes_away
        };
        // A person's deletion counts even if its marker is gone by now. An S3 client's removal of a version does not.
        let lost = |Entry { record, version, acted, .. }: Entry<'_>| {
            (record.change == Change::Delete && version.is_none() && acted.is_some())
                .then(|| lost_marker(record.node, record.version))
        };
        let markers = Vec::from_iter(page.entries().map(lost));
        let entries = page
            .entries()
            .zip(&markers)
            .map(|(entry, marker)| Entry { version: entry.version.or(marker.as_ref()), ..entry });
        let entries: Vec<Entry<'_>> = entries.filter(counts).collect();
        let (mut done, mut ahead) = (Done::default(), std::mem::take(&mut self.ahead));
        for part in parts(&entries) {
            done.add(match part {
                Part::Renamed(old, line) => self.follow(&mut ahead, old, line).await?,
                Part::Left(old) => Done { refused: vec![old.number], ..Done::default() },
                Part::Others(part) => self.work_all(&lanes(part.iter().filter_map(Task::of))).await?,
            });
            if !done.refused.is_empty() {
                break;
            }
        }
        self.ahead = ahead;
        let refused = done.refused.iter().min().copied();
        // What is in a directory has its line's number.
        for number in done.tried.into_iter().collect::<BTreeSet<u64>>() {
            *self.tries.entry(number).or_default() += 1;
        }
        self.tries = self.tries.split_off(&page.position(refused));
        self.unsure = refused.is_some();
        Ok(Taken { refused, before: done.told, ..Taken::default() })
    }
}

/// How a copy names its version. Destinations order copies by it, so a null version is named by its ID too.
fn source_name(version: &Version) -> String {
    version_id(version.id)
}

impl Copier {
    /// Reads the remotes again, where identities have changed.
    async fn refresh_target(&mut self, identities: u64) -> Result<(), MetaError> {
        if self.target.0 == identities {
            return Ok(());
        }
        let Destination { remote: name, bucket } = &self.to;
        let (number, remote) =
            crate::journal::identity_record::<Remote>(&self.meta, Remote::path(name)).await?;
        let is_kept = holdfast_gateway_bucket::root_access::keeps_destination(&self.bucket.config, &self.to);
        let remote = remote.filter(|remote| is_kept || remote.serves(&self.bucket.config.owner));
        self.url = remote.as_ref().map(|remote| remote.url.clone()).unwrap_or_default();
        let target = remote.map(|remote| RemoteBucket::new(&remote, bucket));
        let warn = |fault: &Fault| tracing::warn!(remote = name, %fault, "cannot use the replication remote");
        self.target = (number, target.and_then(|target| target.inspect_err(warn).ok()).map(Arc::new));
        Ok(())
    }

    /// The backup may have been enabled after the rule was saved.
    async fn check_backup(&mut self) -> Result<(), MetaError> {
        let meta = Meta::Local(self.meta.root().clone());
        self.is_backup = holds_backup(&meta, &self.url, &self.to.bucket).await?;
        Ok(())
    }

    /// Copies what is in a directory under its new name, and deletes the copies under the `old` one. Both lines are done, or
    /// neither is.
    async fn follow(
        &self,
        ahead: &mut Ahead,
        old: Option<Entry<'_>>,
        line: Entry<'_>,
    ) -> Result<Done, MetaError> {
        let number = old.map_or(line.number, |old| old.number);
        let mut inside = Renamed::find(
            (holdfast_meta_raft_server::Meta::Local(self.meta.clone()), &self.bucket.bucket),
            ahead,
            old,
            line,
        )
        .await?;
        let mut done = Done::default();
        while let Some(moved) = inside.next().await? {
            // A directory may have more than fits into one command.
            let _outcomes = self.meta.submit(std::mem::take(&mut done.told)).await?;
            // What rules delete stays where it was copied to.
            let moved = moved.iter().filter(|moved| !moved.object.extra.documents.contains_key(EXPIRED));
            let tasks = moved.flat_map(|Moved { records, object, .. }| {
                let (version, extra) = (&object.version, &object.extra);
                let key = records.last().map(|record| record.key.as_slice()).unwrap_or_default();
                records
                    .iter()
                    .map(move |record| (key, Task { number, record, version, extra, is_restored: false }))
            });
            done = self.work_all(&lanes(tasks)).await?;
            if !done.refused.is_empty() {
                return Ok(done);
            }
        }
        if inside.is_overtaken(ahead).await? {
            done.refused.push(number);
        }
        Ok(done)
    }

    /// Does the tasks of all lanes, and records the gaps and what the destination has shown.
    async fn work_all(&self, lanes: &[Vec<Task<'_>>]) -> Result<Done, MetaError> {
        let mut all = Done::default();
        join_all(lanes.iter().map(|lane| self.work(lane))).await.into_iter().for_each(|done| all.add(done));
        gaps::add(self.gateway.meta(), &self.bucket.bucket, &self.to, all.gaps.clone()).await?;
        let seen = self.target.1.as_ref().map(|target| *target.seen()).unwrap_or_default();
        let mut recorded = self.recorded.lock().await;
        if seen != *recorded {
            abilities::record(self.gateway.meta(), &self.to, seen).await?;
            *recorded = seen;
        }
        Ok(all)
    }

    /// Does tasks in order, up to the first that has to wait.
    async fn work(&self, lane: &[Task<'_>]) -> Done {
        let mut done = Done::default();
        for task in lane {
            if !leads(&self.meta).await || is_paused(&self.meta) {
                done.refused.push(task.number);
                return done;
            }
            let mut copy_id = None;
            let status = match self.copy(task).await {
                Ok(Copied::Never) => continue,
                Ok(Copied::NoMore) => None,
                Ok(Copied::Skipped(cause)) => {
                    done.gaps.push(Gap::new(&task.record.key, cause, true));
                    if !task.extra.documents.contains_key(&self.to.document()) {
                        continue;
                    }
                    None
                }
                Ok(Copied::Done(id)) => {
                    copy_id = id.filter(|_| self.bucket.config.object_lock);
                    self.given_up.store(0, Ordering::Relaxed);
                    Some(COMPLETED)
                }
                Err(fault) => {
                    let (bucket, key) = (&self.bucket.bucket.name, String::from_utf8_lossy(&task.record.key));
                    tracing::warn!(bucket, %key, to = %self.to, %fault, "object replication failed");
                    // A copy that may not be changed must not hold up the others.
                    let is_denied =
                        task.is_amended() && matches!(fault, Fault::Refused(Refusal { status: 403, .. }));
                    if !fault.is_final() && !is_denied {
                        let work = if task.is_existing() { Work::Background } else { Work::Journal };
                        self.progress.fail(work, &fault.to_string());
                        let hope = self.hope(task, &fault).await;
                        if hope != Hope::None {
                            done.refused.push(task.number);
                            done.tried.extend((hope == Hope::Less).then_some(task.number));
                            return done;
                        }
                    }
                    if task.is_amended() && !self.to.lacks_lock(task.extra) {
                        continue;
                    }
                    done.gaps.push(Gap::new(&task.record.key, &fault.to_string(), false));
                    Some(FAILED)
                }
            };
            done.told.extend(self.tell(task, status, copy_id));
        }
        done
    }

    /// Whether what was not taken may be later. While something else is wrong with where it goes, that says nothing of it.
    async fn hope(&self, task: &Task<'_>, fault: &Fault) -> Hope {
        let shared = self.gateway.engine.of(self.bucket.bucket.id).shared;
        let is_away = || shared.placement.awaits_devices() || shared.awaits_backup();
        // What cannot be read while a device is away can be when it is back.
        if fault.is_of_all() || matches!(fault, Fault::Source(_)) && is_away() {
            return Hope::All;
        }
        let is_well = match &self.target.1 {
            Some(target) if !self.is_backup => target.probe().await.is_ok_and(|found| found.takes_replicas()),
            Some(_) | None => false,
        };
        if !is_well {
            return Hope::All;
        }
        // What is said of one object, and not of whoever sends it or of the whole remote.
        let refused = if let Fault::Refused(Refusal { status: status @ (400 | 411..=417 | 501), .. }) = fault
        {
            *status
        } else {
            0
        };
        let again = refused != 0 && self.given_up.load(Ordering::Relaxed) == refused;
        let enough = again || self.tries.get(&task.number).is_some_and(|tries| *tries >= TRIES_MAX);
        if !enough {
            return Hope::Less;
        }
        self.given_up.store(refused, Ordering::Relaxed);
        Hope::None
    }

    /// What is told of a version from now on; of what goes away there is nothing.
    fn tell(&self, task: &Task<'_>, status: Option<&str>, copy_id: Option<String>) -> Vec<Request> {
        if task.goes_away() || task.is_replica() {
            return Vec::new();
        }
        let change = |document: String, text: Option<&str>| {
            Request::idempotent(Command::ChangeVersion {
                bucket: self.bucket.bucket.id,
                key: task.record.key.clone(),
                version: Some(name_of(task.version.id, task.extra)),
                judged: task.version.id,
                change: VersionChange::Document(document, text.map(str::to_owned)),
            })
        };
        // Whoever wants to hear of failures hears of this document.
        let event = (status == Some(FAILED)).then(|| change(STATUS.to_owned(), status));
        let copy_id = copy_id.map(|id| change(self.to.copy_id(), Some(&id)));
        let amended = (status == Some(COMPLETED) && !self.to.lacks(task.extra).is_empty()).then(|| {
            let all: Vec<String> = amendments(task.extra).map(|(_, change)| change).collect();
            change(self.to.amended(), Some(&all.join(" ")))
        });
        [change(self.to.document(), status)].into_iter().chain(event).chain(amended).chain(copy_id).collect()
    }
}
