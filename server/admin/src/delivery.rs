//! The backlogs of replication and events, and copies of existing objects.

use crate::{Admin, AdminError, Code, submit_all};
use holdfast_gateway_bucket::{
    notification,
    replication::{
        self, Destination, Rule, abilities, existing,
        gaps::{self, Gap},
    },
};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_machine::{
    ask::{ConfiguredBuckets, CursorOf, JournalLines, LookAt, UsageOf},
    cluster_version::EXISTING_OBJECT_REPLICATION,
    command::{Command, ConfigChange, Request},
    records::{Bucket, BucketConfig, Change},
};
use holdfast_meta_raft_server::{
    Meta,
    delivery::{DeliveryKind, DeliveryReport},
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use utoipa::ToSchema;

/// The targets that fail, or whose oldest change has waited for 15 minutes.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct DeliveryBacklogs {
    /// The oldest first, 100 at most.
    pub backlogs: Vec<DeliveryBacklog>,
    /// Further backlogs, which are not listed.
    pub omitted: u64,
}

/// The changes of one bucket that wait for one target.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct DeliveryBacklog {
    /// `replication` or `events`.
    pub kind: String,
    pub bucket: String,
    pub target: String,
    /// Journal records that the target has not received.
    pub waiting: u64,
    /// How long the oldest of them has waited, in seconds.
    pub oldest_s: u64,
    /// Why delivery fails; absent if it is only slow.
    pub cause: Option<String>,
}

/// The backlog of one replication destination or event rule.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct BucketBacklog {
    /// `replication` or `events`.
    pub kind: String,
    /// `REMOTE/BUCKET`, a webhook's name, or the host of a URL.
    pub target: String,
    /// The ID of an event rule.
    pub rule: Option<String>,
    /// Journal records that the target has not received.
    pub waiting: u64,
    /// How long the oldest has waited, in seconds. Null if none waits, or if its time is unknown.
    pub oldest_s: Option<u64>,
    /// The target fails, or its oldest change has waited for 15 minutes.
    pub delayed: bool,
    /// Why delivery fails.
    pub cause: Option<String>,
}

/// Only uploads have a time in the journal. This many waiting records are searched for one.
const TIMED_RECORDS: u32 = 16;

/// The replication of a bucket to one destination.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct DestinationStatus {
    /// `REMOTE/BUCKET`
    pub destination: String,
    /// Journal records that the destination has not received.
    pub waiting: u64,
    /// The copy of existing objects: `none`, `running` or `done`.
    pub existing: String,
    /// Existing objects that were examined. It is updated once a minute.
    pub scanned: u64,
    /// Objects that could not be copied, by the last `copy-existing` or since.
    pub failed: u64,
    /// Objects that a rule covers, but that cannot be replicated.
    #[serde(default)]
    pub skipped: u64,
    /// Whether the destination keeps versions. Null until a copy has shown it, as with the next two.
    pub versions: Option<bool>,
    /// Whether it kept the tags of a copy.
    pub tags: Option<bool>,
    /// Whether it kept the hold or retention of a copy.
    pub locks: Option<bool>,
}

/// An object that a destination lacks, or whose lock or deletion it lacks.
#[derive(Debug, Serialize, ToSchema)]
pub struct MissingReplica {
    pub destination: String,
    pub key: String,
    /// It was not tried.
    pub skipped: bool,
    pub cause: String,
}

fn configure(bucket: &Bucket, changes: Vec<existing::DocumentChange>) -> Vec<Request> {
    let command = |(name, text)| Command::ConfigureBucket {
        bucket: bucket.id,
        change: ConfigChange::Document(name, text),
    };
    changes.into_iter().map(command).map(Request::idempotent).collect()
}

async fn bucket_with_rules(
    meta: &Meta,
    name: String,
) -> Result<(Bucket, BucketConfig, Vec<Rule>), AdminError> {
    let look = meta.ask(LookAt { bucket: name, seen: None, key: None }).await?;
    let missing = || AdminError::new(Code::BucketNotFound, "the bucket does not exist");
    let (bucket, config) = look.bucket.zip(look.config).ok_or_else(missing)?;
    let rules = config.documents.get(replication::DOCUMENT).map(|text| replication::rules(text));
    Ok((bucket, config, rules.unwrap_or_default()))
}

async fn waiting(meta: &Meta, cursor: CursorOf) -> Result<u64, AdminError> {
    let end = meta.ask(UsageOf { bucket: cursor.bucket }).await?.unwrap_or_default().journal_next;
    Ok(end.saturating_sub(meta.ask(cursor).await?.unwrap_or(0)))
}

impl Admin {
    /// The replication destinations, webhooks and brokers that fail or lag.
    pub async fn delivery_backlogs(&self) -> Result<DeliveryBacklogs, AdminError> {
        let meta = self.metadata();
        let DeliveryReport { delays, omitted } = DeliveryReport::read(&meta).await?;
        let mut backlogs = Vec::new();
        for delay in delays {
            backlogs.push(DeliveryBacklog {
                kind: delay.kind.name().to_owned(),
                bucket: delay.bucket,
                target: delay.target,
                waiting: waiting(&meta, CursorOf { bucket: delay.bucket_id, name: delay.cursor }).await?,
                oldest_s: unix_ms().saturating_sub(delay.since_ms) / 1000,
                cause: delay.cause,
            });
        }
        Ok(DeliveryBacklogs { backlogs, omitted })
    }

    /// The backlog of each replication destination and event rule of a bucket.
    ///
    /// # Errors
    /// If the bucket does not exist.
    pub async fn bucket_backlogs(&self, name: String) -> Result<Vec<BucketBacklog>, AdminError> {
        let meta = self.metadata();
        let (bucket, config, rules) = bucket_with_rules(&meta, name).await?;
        let destinations: BTreeSet<Destination> = rules.into_iter().map(|rule| rule.to).collect();
        let mut targets = Vec::new();
        for to in destinations {
            targets.push((DeliveryKind::Replication, to.to_string(), None, to.cursor()));
        }
        for rule in notification::subscriptions(&config) {
            // The rest of a URL can hold credentials.
            let target = match rule.target.contains("://") {
                true => {
                    reqwest::Url::parse(&rule.target).ok().and_then(|url| url.host_str().map(str::to_owned))
                }
                false => Some(rule.target),
            };
            let (cursor, _) = notification::cursors(&rule.id);
            targets.push((DeliveryKind::Events, target.unwrap_or_default(), Some(rule.id), cursor));
        }
        let (report, bucket) = (DeliveryReport::read(&meta).await?, bucket.id);
        let end = meta.ask(UsageOf { bucket }).await?.unwrap_or_default().journal_next;
        let mut backlogs = Vec::new();
        for (kind, target, rule, cursor) in targets {
            let delay =
                report.delays.iter().find(|delay| delay.bucket_id == bucket && delay.cursor == cursor);
            let from = meta.ask(CursorOf { bucket, name: cursor }).await?.unwrap_or(0);
            let since_ms = match delay {
                _ if from >= end => None,
                Some(delay) => Some(delay.since_ms),
                None => {
                    let lines = meta.ask(JournalLines { bucket, from, limit: TIMED_RECORDS }).await?;
                    let mut uploads = lines.into_iter().filter(|(_, line)| line.record.change == Change::Put);
                    uploads.find_map(|(_, line)| line.made).map(|made| made.modified_ms)
                }
            };
            backlogs.push(BucketBacklog {
                kind: kind.name().to_owned(),
                target,
                rule,
                waiting: end.saturating_sub(from),
                oldest_s: since_ms.map(|since_ms| unix_ms().saturating_sub(since_ms) / 1000),
                delayed: delay.is_some(),
                cause: delay.and_then(|delay| delay.cause.clone()),
            });
        }
        Ok(backlogs)
    }

    /// The state of each replication destination of a bucket.
    pub async fn replication_status(&self, name: String) -> Result<Vec<DestinationStatus>, AdminError> {
        let meta = self.metadata();
        let (bucket, config, rules) = bucket_with_rules(&meta, name).await?;
        let destinations: BTreeSet<Destination> = rules.into_iter().map(|rule| rule.to).collect();
        let mut shown = Vec::new();
        for to in destinations {
            let progress = existing::state(&config, &to).map(|(_, progress)| progress);
            let state = progress.as_ref().map_or("none", |copy| if copy.done { "done" } else { "running" });
            let (progress, (counts, _)) =
                (progress.unwrap_or_default(), gaps::read(&meta, bucket.id, &to).await?);
            let abilities::Abilities { versions, tags, locks } = abilities::read(&meta, &to).await?;
            shown.push(DestinationStatus {
                versions,
                tags,
                locks,
                destination: to.to_string(),
                waiting: waiting(&meta, CursorOf { bucket: bucket.id, name: to.cursor() }).await?,
                existing: state.to_owned(),
                scanned: progress.scanned,
                // Older releases counted only the copy of existing objects.
                failed: counts.failed.max(progress.failed),
                skipped: counts.skipped,
            });
        }
        Ok(shown)
    }

    /// The first objects that each destination of a bucket lacks. `clear` then empties the list and its counts.
    pub async fn missing_replicas(
        &self,
        name: String,
        clear: bool,
    ) -> Result<Vec<MissingReplica>, AdminError> {
        let (meta, mut shown) = (self.metadata(), Vec::new());
        let (bucket, _, rules) = bucket_with_rules(&meta, name).await?;
        for to in BTreeSet::from_iter(rules.into_iter().map(|rule| rule.to)) {
            let show = |Gap { key, cause, skipped }| MissingReplica {
                destination: to.to_string(),
                key,
                skipped,
                cause,
            };
            let (_, listed) = gaps::read(&meta, bucket.id, &to).await?;
            if clear && !listed.is_empty() {
                gaps::clear(&meta, bucket.id, &to).await?;
            }
            shown.extend(listed.into_iter().map(show));
        }
        Ok(shown)
    }

    /// After a restore, the destinations can have versions that this site no longer has.
    pub(crate) async fn recheck_replicas(&self) -> Result<(), AdminError> {
        for (bucket, config) in self.meta.ask(ConfiguredBuckets {}).await? {
            let rules = config.documents.get(replication::DOCUMENT).map(|text| replication::rules(text));
            if let Some(rules) = rules.filter(|rules| !rules.is_empty()) {
                submit_all(&self.metadata(), configure(&bucket, existing::recheck(&config, &rules))).await?;
            }
        }
        Ok(())
    }

    /// Starts or repeats the copy of a bucket's existing objects, under all of its replication rules.
    pub async fn copy_existing(&self, name: String) -> Result<Vec<DestinationStatus>, AdminError> {
        let meta = self.metadata();
        let (bucket, _, rules) = bucket_with_rules(&meta, name.clone()).await?;
        if rules.is_empty() {
            let message = "the bucket has no enabled replication rule: add one first";
            return Err(AdminError::new(Code::InvalidRequest, message));
        }
        if !meta.has_version(EXISTING_OBJECT_REPLICATION).await? {
            return Err(AdminError::new(Code::Conflict, existing::NEEDS_UPGRADE));
        }
        self.missing_replicas(name.clone(), true).await?;
        submit_all(&meta, configure(&bucket, existing::restart(&rules))).await?;
        self.replication_status(name).await
    }
}
