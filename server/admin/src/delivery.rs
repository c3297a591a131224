//! The backlogs of replication and events, and copies of existing objects.

use crate::{Admin, AdminError, Code, submit_all};
use holdfast_gateway_bucket::replication::{self, Destination, Rule, existing};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_machine::{
    ask::{CursorOf, LookAt, UsageOf},
    cluster_version::EXISTING_OBJECT_REPLICATION,
    command::{Command, ConfigChange, Request},
    records::{Bucket, BucketConfig},
};
use holdfast_meta_raft_server::{Meta, delivery::DeliveryReport};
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
    /// Existing objects that could not be copied.
    pub failed: u64,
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

    /// The state of each replication destination of a bucket.
    pub async fn replication_status(&self, name: String) -> Result<Vec<DestinationStatus>, AdminError> {
        let meta = self.metadata();
        let (bucket, config, rules) = bucket_with_rules(&meta, name).await?;
        let destinations: BTreeSet<Destination> = rules.into_iter().map(|rule| rule.to).collect();
        let mut shown = Vec::new();
        for to in destinations {
            let progress = existing::state(&config, &to).map(|(_, progress)| progress);
            let state = progress.as_ref().map_or("none", |copy| if copy.done { "done" } else { "running" });
            let progress = progress.unwrap_or_default();
            shown.push(DestinationStatus {
                destination: to.to_string(),
                waiting: waiting(&meta, CursorOf { bucket: bucket.id, name: to.cursor() }).await?,
                existing: state.to_owned(),
                scanned: progress.scanned,
                failed: progress.failed,
            });
        }
        Ok(shown)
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
        let request = |(name, text): existing::DocumentChange| {
            let change = ConfigChange::Document(name, text);
            Request::idempotent(Command::ConfigureBucket { bucket: bucket.id, change })
        };
        let requests: Vec<Request> = existing::restart(&rules).into_iter().map(request).collect();
        submit_all(&meta, requests).await?;
        self.replication_status(name).await
    }
}
