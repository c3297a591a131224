//! Lifecycle rules, carried out: every member runs this, and the one that leads does it.
//!
//! Each pass walks the buckets that changed, or in which a rule has come due.
//!
//! What it removes or moves, the metadata checks again: a current version goes
//! only if it is still the one that was looked at, and what is locked stays.

use crate::{
    lifecycle_schedule::{Outlook, Schedule},
    pause::is_paused,
};
use futures::future::join_all;
use holdfast_boxed::boxed;
use holdfast_core::ids::{PoolId, VersionId};
use holdfast_gateway_bucket::{
    classes::STORAGE_CLASS,
    lifecycle::{
        KEPT_MAX, RESUMABLE_UPLOAD, RESUMABLE_UPLOAD_DAYS, VERSION_NAME,
        aside::Aside,
        lifecycle_of,
        rules::{Action, Day, Keeping, Rule, actions, given_up, moves},
        spacing_ms,
    },
    minio_defaults::MinioDefaults,
    replication,
};
use holdfast_gateway_pipeline::engine::{Engine, EngineError};
use holdfast_meta_raft_machine::{
    ask::{
        BucketById, DocumentsOf, HeaderNow, LookAt, LookedUp, TrashBelow, UploadWith, UploadsAfter,
        VersionListing,
    },
    changes::ChangeCursor,
    cluster_version::RESTORABLE_DELETES,
    command::{Command, Condition, Demand, Precondition, Rejection, Request, TreeChange, VersionChange},
    list::{ListRequest, VersionItem, VersionShown},
    records::{Bucket, BucketConfig, Content, VersionName},
};
use holdfast_meta_raft_server::{BucketChange, Meta, MetaError, MetaHandle};
use std::{
    collections::{BTreeMap, BTreeSet, btree_map::Entry},
    time::Duration,
};
use tokio::time::{Instant, MissedTickBehavior, interval_at};

/// Versions and uploads that are looked at together.
const PAGE: usize = 1000;

/// Versions of one key that are examined together.
const HISTORY_MAX: usize = 3 * KEPT_MAX;

/// The longest and the shortest time between two passes.
const PACE_MAX: Duration = Duration::from_secs(60 * 60);
const PACE_MIN: Duration = Duration::from_millis(500);

/// How long after its start a process looks for the first time.
const SETTLE: Duration = Duration::from_secs(10 * 60);

/// Versions that are moved to another storage class at the same time.
const MOVING_MAX: usize = 4;

/// What is done with versions that are due.
#[derive(Clone, Copy)]
enum Task {
    Remove,
    Move,
}

/// The numbers of names that were given away, by what is before the number, of directories and of others.
type Beside = BTreeMap<(Vec<u8>, bool), Vec<u64>>;

/// What the leader keeps between passes.
struct LeaderState {
    term: u64,
    cursor: ChangeCursor,
    schedule: Schedule,
}

/// Carries out the lifecycle rules of all buckets, while the member in this process leads.
pub struct Lifecycle {
    meta: MetaHandle,
    engine: Engine,
    day: Day,
    pace: Duration,
}

impl Lifecycle {
    /// With days of this length; `engine` moves bytes.
    pub fn new(meta: MetaHandle, engine: Engine, day: Duration) -> Self {
        Self { meta, engine, day: Day(day.as_millis() as u64), pace: (day / 10).clamp(PACE_MIN, PACE_MAX) }
    }

    /// Works until the future is dropped.
    ///
    /// # Errors
    /// Where the member stops.
    #[boxed]
    pub async fn run(self) -> Result<(), MetaError> {
        // A host that was just started may not have been told the time yet.
        let mut ticks = interval_at(Instant::now() + self.pace.min(SETTLE), self.pace);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut known: Option<LeaderState> = None;
        loop {
            ticks.tick().await;
            let status = self.meta.status();
            known = known.filter(|state| status.leads && state.term == status.term);
            if !status.leads || is_paused(&self.meta) {
                continue;
            }
            let state = known.get_or_insert_with(|| LeaderState {
                term: status.term,
                cursor: ChangeCursor::default(),
                schedule: Schedule::new(self.day, self.pace.as_millis() as u64),
            });
            match self.pass(state).await {
                Ok(0) => {}
                Ok(done) => tracing::info!(done, "lifecycle rules applied"),
                Err(MetaError::Stopped) => return Err(MetaError::Stopped),
                Err(error) => tracing::warn!(%error, "lifecycle pass failed: will retry"),
            }
        }
    }

    /// Tells the schedule of the buckets that changed since the last pass.
    async fn follow_changes(&self, state: &mut LeaderState) -> Result<(), MetaError> {
        let any = self.meta.changed_buckets(BucketChange::Any, state.cursor).await?;
        let configured = self.meta.changed_buckets(BucketChange::Configuration, state.cursor).await?;
        match any.buckets.zip(configured.buckets) {
            Some((changed, configured)) => {
                changed.into_iter().for_each(|bucket| state.schedule.changed(bucket));
                configured.into_iter().for_each(|bucket| state.schedule.configured(bucket));
            }
            None => {
                let all = Meta::Local(self.meta.clone()).bucket_ids().await?;
                all.into_iter().for_each(|bucket| state.schedule.configured(bucket));
            }
        }
        state.cursor = any.cursor;
        Ok(())
    }

    async fn pass(&self, state: &mut LeaderState) -> Result<u64, MetaError> {
        self.follow_changes(state).await?;
        let mut done = 0;
        for id in state.schedule.due(self.meta.time()?.earliest_ms) {
            tokio::task::yield_now().await;
            let Some((bucket, config)) = self.meta.ask(BucketById { id }).await? else {
                state.schedule.remove(id);
                continue;
            };
            let mut outlook = state.schedule.outlook(self.meta.time()?.earliest_ms);
            match self.apply_rules(&bucket, &config, &mut outlook).await {
                Ok(removed) => done += removed,
                Err(MetaError::Stopped) => return Err(MetaError::Stopped),
                Err(error) => {
                    tracing::warn!(bucket = bucket.name, %error, "cannot apply the bucket's lifecycle rules: will retry");
                    continue;
                }
            }
            if !self.meta.leads() || is_paused(&self.meta) {
                break;
            }
            state.schedule.looked(id, outlook);
        }
        Ok(done)
    }

    async fn apply_rules(
        &self,
        bucket: &Bucket,
        config: &BucketConfig,
        outlook: &mut Outlook,
    ) -> Result<u64, MetaError> {
        let (rules, mut done) = (lifecycle_of(config), 0);
        if !rules.is_empty() {
            done += self.versions(bucket, config, &rules, Task::Remove, outlook).await?;
            done += self.deleted_folders(bucket, config, &rules, outlook).await?;
        }
        // Apart, for moving takes long: meanwhile, tags may change by which rules are judged.
        if rules.iter().any(Rule::moves) {
            // A pool that was made a moment ago is where its class goes: a label alone would stay one.
            self.engine.refresh_placement().await?;
            done += self.versions(bucket, config, &rules, Task::Move, outlook).await?;
        }
        Ok(done + self.uploads(bucket, config, &rules, outlook).await?)
    }

    /// Purges empty folders that have been in the trash for long enough. Other folders go with their last file.
    async fn deleted_folders(
        &self,
        bucket: &Bucket,
        config: &BucketConfig,
        rules: &[Rule],
        outlook: &mut Outlook,
    ) -> Result<u64, MetaError> {
        let version = self.meta.ask(HeaderNow {}).await?.map_or(0, |header| header.cluster_version);
        let (mut done, mut next) = (0, (version >= RESTORABLE_DELETES).then(Vec::new));
        while let Some(after) = next {
            let page = self.meta.ask(TrashBelow { bucket: bucket.id, root: Vec::new(), after }).await?;
            let mut purges = Vec::new();
            for folder in page.entries.into_iter().filter(|entry| entry.is_empty) {
                let times = rules
                    .iter()
                    .filter_map(|rule| rule.purges_folder_at(&folder.key, folder.deleted_ms, self.day));
                let Some(due_ms) = times.min() else { continue };
                outlook.add(1, |at_ms| due_ms <= at_ms);
                if due_ms <= outlook.now_ms {
                    let changes =
                        vec![TreeChange::PurgeDirectory { path: folder.key, node: folder.node }.into()];
                    purges.push(Request::idempotent(Command::ChangeTree {
                        bucket: bucket.id,
                        owner: String::new(),
                        changes,
                    }));
                }
            }
            if !purges.is_empty() {
                if !self.goes_on(bucket, config).await? {
                    break;
                }
                let outcomes = self.meta.submit(purges).await?;
                done += outcomes.into_iter().filter_map(|outcome| outcome.accepted().ok()).count() as u64;
            }
            next = page.after;
        }
        Ok(done)
    }

    /// Whether a bucket's rules are still those that were read, and this member still leads.
    async fn goes_on(&self, bucket: &Bucket, config: &BucketConfig) -> Result<bool, MetaError> {
        let seen = Some((bucket.id, config.number));
        let look = self.meta.ask(LookAt { bucket: bucket.name.clone(), seen, key: None }).await?;
        Ok(self.meta.status().leads && look.bucket.is_some() && look.config.is_none())
    }

    async fn versions(
        &self,
        bucket: &Bucket,
        config: &BucketConfig,
        rules: &[Rule],
        task: Task,
        outlook: &mut Outlook,
    ) -> Result<u64, MetaError> {
        let (mut done, mut after, mut marker) = (0, Vec::new(), None);
        // A key's history may go on on the next page.
        let mut history: Vec<VersionShown> = Vec::new();
        let mut judged = BTreeSet::new();
        let mut beside = BTreeMap::new();
        loop {
            let wanted = ListRequest { after: after.clone(), max: PAGE, ..ListRequest::default() };
            let question = VersionListing { bucket: bucket.id, wanted, after: marker };
            let began = Instant::now();
            let page = self.meta.ask(question).await?;
            let listing_took = began.elapsed();
            let mut whole = Vec::new();
            for item in page.items {
                let VersionItem::Version(shown) = item else { continue };
                (after, marker) = (shown.key.clone(), Some(shown.name));
                // Where the page before ended with a version that is gone or renewed meanwhile, its key begins anew.
                let is_known = |last: &VersionShown| last.key == shown.key && last.id <= shown.id;
                if history.last().is_some_and(is_known) {
                    continue;
                }
                if history.first().is_some_and(|first| first.key != shown.key) {
                    whole.push(std::mem::take(&mut history));
                }
                history.push(shown);
            }
            let is_part = page.truncated && history.len() >= HISTORY_MAX;
            if is_part {
                // The rest is judged by the newest version, and by as many before it as rules may keep.
                let rest = [&history[..1], &history[history.len() - KEPT_MAX..]].concat();
                whole.push(std::mem::replace(&mut history, rest));
            } else if !page.truncated {
                whole.push(std::mem::take(&mut history));
            }
            let mut held = self.held(bucket, config, &whole).await?;
            held.extend(&judged);
            if !self.goes_on(bucket, config).await? {
                return Ok(done);
            }
            done += match task {
                Task::Move => self.move_versions((bucket, config), rules, whole, &held, outlook).await?,
                Task::Remove => {
                    let keeping = self.keeping(bucket, config, &whole, &mut beside).await?;
                    for history in &whole {
                        outlook.add(history.len(), |at| {
                            !actions(rules, &keeping, history, at, self.day).is_empty()
                        });
                    }
                    let decide = |history: &Vec<VersionShown>| {
                        self.decide(bucket, (rules, &keeping), history, &held, outlook.now_ms)
                    };
                    self.order(whole.iter().flat_map(decide).collect()).await?
                }
            };
            if !page.truncated {
                return Ok(done);
            }
            // Leaves time to requests.
            tokio::time::sleep(listing_took).await;
            if is_part {
                judged = history.iter().map(|shown| shown.id).collect();
            }
        }
    }

    /// What is kept whatever rules say, and which versions are too many.
    async fn keeping(
        &self,
        bucket: &Bucket,
        config: &BucketConfig,
        histories: &[Vec<VersionShown>],
        beside: &mut Beside,
    ) -> Result<Keeping, MetaError> {
        let mut followed = BTreeMap::new();
        let deleted = histories.iter().filter_map(|history| history.first().filter(|newest| newest.marker));
        for (key, aside) in deleted.filter_map(|newest| Some((&newest.key, Aside::of(&newest.key)?))) {
            let Aside { start, number, is_directory } = aside;
            let numbers = match beside.entry((start.clone(), is_directory)) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => new.insert(self.numbers(bucket, &start, is_directory).await?),
            };
            followed.insert(key.clone(), numbers.iter().filter(|other| **other > number).count());
        }
        let names = self.documents(bucket, histories, VERSION_NAME).await?;
        let all = histories.iter().flatten().zip(names);
        Ok(Keeping {
            spacing_ms: spacing_ms(config),
            pinned: all.filter_map(|(shown, name)| name.map(|_| shown.id)).collect(),
            followed,
        })
    }

    /// The numbers of all names that were given away as one was, by what is before the number; also of those that were brought
    /// back.
    async fn numbers(
        &self,
        bucket: &Bucket,
        prefix: &[u8],
        is_directory: bool,
    ) -> Result<Vec<u64>, MetaError> {
        let (mut numbers, mut after) = (BTreeSet::new(), Vec::new());
        loop {
            let (prefix, delimiter) = (prefix.to_vec(), b"/".to_vec());
            let marker = (!after.is_empty()).then_some(VersionName::BEHIND_ALL);
            let wanted = ListRequest { prefix: prefix.clone(), delimiter, after, max: PAGE };
            let question = VersionListing { bucket: bucket.id, wanted, after: marker };
            let page = self.meta.ask(question).await?;
            after = Vec::new();
            for item in page.items {
                after = match item {
                    VersionItem::Version(shown) => shown.key,
                    VersionItem::CommonPrefix(directory) => directory,
                };
                let other = Aside::of(&after)
                    .filter(|other| other.start == prefix && other.is_directory == is_directory);
                numbers.extend(other.map(|other| other.number));
            }
            if !page.truncated || after.is_empty() {
                return Ok(numbers.into_iter().collect());
            }
        }
    }

    /// Versions that are still to be copied to another cluster: no rule touches them before.
    async fn held(
        &self,
        bucket: &Bucket,
        config: &BucketConfig,
        histories: &[Vec<VersionShown>],
    ) -> Result<BTreeSet<VersionId>, MetaError> {
        if !config.documents.contains_key(replication::DOCUMENT) {
            return Ok(BTreeSet::new());
        }
        let mut held = BTreeSet::new();
        let mut told = vec![false; histories.iter().map(Vec::len).sum()];
        let own = replication::documents_of(config).into_iter();
        // What says nothing of any destination is from when all had one status.
        for name in own.chain([replication::STATUS.to_owned()]) {
            let mut statuses = self.documents(bucket, histories, &name).await?;
            for (status, told) in statuses.iter_mut().zip(&mut told) {
                if name == replication::STATUS && *told {
                    *status = None;
                }
                *told |= status.is_some();
            }
            let waits =
                |status: &String| [replication::PENDING, replication::FAILED].contains(&status.as_str());
            let all = histories.iter().flatten().zip(statuses);
            held.extend(
                all.filter(|(_, status)| status.as_ref().is_some_and(waits)).map(|(shown, _)| shown.id),
            );
        }
        Ok(held)
    }

    async fn documents(
        &self,
        bucket: &Bucket,
        histories: &[Vec<VersionShown>],
        name: &str,
    ) -> Result<Vec<Option<String>>, MetaError> {
        let of = |shown: &VersionShown| (shown.key.clone(), Some(shown.name));
        let wanted = histories.iter().flatten().map(of).collect();
        self.meta.ask(DocumentsOf { bucket: bucket.id, wanted, name: name.to_owned() }).await
    }

    /// Moves what is due of the histories of keys to other storage classes.
    async fn move_versions(
        &self,
        (bucket, config): (&Bucket, &BucketConfig),
        rules: &[Rule],
        histories: Vec<Vec<VersionShown>>,
        held: &BTreeSet<VersionId>,
        outlook: &mut Outlook,
    ) -> Result<u64, MetaError> {
        let mut classes = self.documents(bucket, &histories, STORAGE_CLASS).await?.into_iter();
        let mut due = Vec::new();
        for history in &histories {
            let classes: Vec<_> = classes.by_ref().take(history.len()).collect();
            outlook.add(history.len(), |at| !moves(rules, history, &classes, at, self.day).is_empty());
            let moves = moves(rules, history, &classes, outlook.now_ms, self.day);
            let moves = moves.into_iter().filter(|to| !held.contains(&history[to.at].id));
            due.extend(moves.map(|to| (&history[to.at], classes[to.at].clone(), to.class)));
        }
        let mut done = 0;
        for some in due.chunks(MOVING_MAX) {
            if !self.goes_on(bucket, config).await? {
                return Ok(done);
            }
            let mut moving = Vec::new();
            for (shown, from, class) in some {
                moving.push(self.move_version(bucket, shown, from.as_ref(), class));
            }
            for ((shown, _, class), moved) in some.iter().zip(join_all(moving).await) {
                match moved {
                    Ok(moved) => done += u64::from(moved),
                    Err(EngineError::Meta(error)) => return Err(error),
                    Err(error) => {
                        let key = String::from_utf8_lossy(&shown.key);
                        tracing::warn!(bucket = bucket.name, %key, class, %error, "lifecycle transition failed: will retry");
                    }
                }
            }
        }
        Ok(done)
    }

    /// Whether the version was moved: another change may have been faster.
    async fn move_version(
        &self,
        bucket: &Bucket,
        shown: &VersionShown,
        from: Option<&String>,
        class: &str,
    ) -> Result<bool, EngineError> {
        let (id, key, name) = (bucket.id, shown.key.clone(), shown.name);
        let question =
            LookAt { bucket: bucket.name.clone(), seen: None, key: Some((key.clone(), Some(name))) };
        let LookedUp::Found(object) = self.meta.ask(question).await?.object else { return Ok(false) };
        let expired = object.latest != shown.latest;
        if object.version.id != shown.id || expired || object.extra.documents.get(STORAGE_CLASS) != from {
            return Ok(false);
        }
        let pool = self.engine.pool_for(Some(class));
        let moved = match &object.version.content {
            // A class without a pool of its own is a name alone: the bytes stay where they are.
            Content::Segments(segments)
                if pool != PoolId::FIRST
                    && !self.engine.is_in(bucket.id, &object.version.content, pool).await? =>
            {
                let command = |segments| Command::MoveContent {
                    bucket: id,
                    key,
                    version: name,
                    judged: shown.id,
                    segments,
                    document: STORAGE_CLASS.to_owned(),
                    from: from.cloned(),
                    to: Some(class.to_owned()),
                };
                self.engine.transfer(segments, pool, command).await
            }
            Content::Segments(_) | Content::Inline => {
                let change = VersionChange::Document(STORAGE_CLASS.to_owned(), Some(class.to_owned()));
                let (version, judged) = (Some(name), shown.id);
                self.engine.run(Command::ChangeVersion { bucket: id, key, version, judged, change }).await
            }
        };
        match moved {
            Ok(_) => Ok(true),
            Err(
                EngineError::Gone
                | EngineError::Rejected(
                    Rejection::PreconditionFailed | Rejection::NoSuchKey | Rejection::NoSuchVersion,
                ),
            ) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// What is to be removed of a key's history.
    fn decide(
        &self,
        bucket: &Bucket,
        (rules, keeping): (&[Rule], &Keeping),
        history: &[VersionShown],
        held: &BTreeSet<VersionId>,
        now_ms: u64,
    ) -> Vec<Command> {
        let Some(newest) = history.first() else { return Vec::new() };
        let mut commands = Vec::new();
        for action in actions(rules, keeping, history, now_ms, self.day) {
            let (version, demand, precondition) = match action {
                Action::Expire if held.contains(&newest.id) => continue,
                Action::Remove(_, id) if held.contains(&id) => continue,
                // Only the one that was looked at.
                Action::Expire => {
                    let precondition = Precondition {
                        condition: Condition::Matches(newest.etag),
                        size: Some(newest.bytes),
                        modified_s: Some(newest.modified_ms / 1000),
                    };
                    (None, Demand::Current, precondition)
                }
                Action::Remove(name, id) => (Some(name), Demand::Noncurrent(id), Precondition::default()),
                Action::Uncover(name, id) => (Some(name), Demand::LastMarker(id), Precondition::default()),
            };
            commands.push(Command::DeleteVersion {
                bucket: bucket.id,
                key: newest.key.clone(),
                version,
                precondition,
                bypass: false,
                owner: String::new(),
                demand,
            });
        }
        commands
    }

    async fn uploads(
        &self,
        bucket: &Bucket,
        config: &BucketConfig,
        rules: &[Rule],
        outlook: &mut Outlook,
    ) -> Result<u64, MetaError> {
        let (mut done, mut after) = (0, None);
        let default_days = MinioDefaults::of(config).map(|defaults| defaults.upload_days);
        loop {
            let question = UploadsAfter { bucket: bucket.id, after: after.take(), limit: PAGE as u32 };
            let page = self.meta.ask(question).await?;
            let Some((key, id, _)) = page.last() else { return Ok(done) };
            if !self.goes_on(bucket, config).await? {
                return Ok(done);
            }
            after = Some((key.clone(), *id));
            let mut aborts = Vec::new();
            for (key, id, upload) in page {
                let by_rule = given_up(rules, &key, upload.created_ms, self.day).map(|(at, _)| at);
                let (now, if_resumable) =
                    (outlook.now_ms, self.day.after(upload.created_ms, RESUMABLE_UPLOAD_DAYS));
                let by_default = default_days
                    .filter(|_| by_rule.is_none())
                    .map(|days| self.day.after(upload.created_ms, days));
                let by_kind = || by_default.into_iter().chain([if_resumable]);
                outlook.add(1, |at| {
                    by_rule.is_some_and(|due| due <= at) || by_kind().any(|due| now < due && due <= at)
                });
                let mut is_due = by_rule.is_some_and(|at| at <= now);
                if !is_due && by_kind().any(|due| due <= now) {
                    let found = self.meta.ask(UploadWith { bucket: bucket.id, key: key.clone(), id }).await?;
                    let is_resumable =
                        found.is_some_and(|(_, extra)| extra.documents.contains_key(RESUMABLE_UPLOAD));
                    is_due = if is_resumable { Some(if_resumable) } else { by_default }
                        .is_some_and(|due| due <= now);
                }
                aborts.extend(is_due.then_some(Command::AbortUpload { bucket: bucket.id, key, id }));
            }
            done += self.order(aborts).await?;
        }
    }

    /// How many of the commands did something.
    async fn order(&self, commands: Vec<Command>) -> Result<u64, MetaError> {
        let (mut requests, mut done) = (commands.into_iter().map(Request::idempotent), 0);
        loop {
            let some: Vec<Request> = requests.by_ref().take(PAGE).collect();
            if some.is_empty() {
                return Ok(done);
            }
            for outcome in self.meta.submit(some).await? {
                match outcome.accepted() {
                    Ok(_) => done += 1,
                    // Somebody was faster, or holds it.
                    Err(
                        Rejection::PreconditionFailed
                        | Rejection::NoSuchKey
                        | Rejection::NoSuchUpload
                        | Rejection::Locked,
                    ) => {}
                    Err(rejection) => tracing::warn!(%rejection, "lifecycle action failed"),
                }
            }
        }
    }
}
