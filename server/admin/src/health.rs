//! Operations around health: simulated losses, maintenance mode, confirming the time, damaged objects and usage by bucket.

use crate::contents::{self, Totals};
use crate::{AdminError, Cluster, Code, error::fail, view::COUNTED};
use holdfast_core::codec;
use holdfast_gateway_bucket::versions;
use holdfast_gateway_common::clock::rfc3339_s;
use holdfast_meta_raft_machine::{
    ask::{BucketNamed, BucketUsageAfter, DamagedObjects},
    cluster_version,
    command::{Command, Outcome, Rejection, Request},
    health::{DamageCursor, DamagedVersion},
    records::{ARCHIVE_BUCKET, Maintenance},
};
use holdfast_server_health::{
    Facts, clocks,
    impact::{Impact, Loss},
};
use serde::{Deserialize, Serialize};
use std::time::{Duration, Instant, UNIX_EPOCH};
use utoipa::ToSchema;

/// The most damaged objects in one page.
pub const DAMAGED_MAX: u32 = 1000;

/// A page of damaged objects ends after this time, even if it is empty.
const SEARCH_TIME: Duration = Duration::from_secs(10);

/// A host in maintenance mode.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct MaintenanceWindow {
    pub host: String,
    /// When it ends by itself, in RFC 3339.
    pub until: String,
    pub up: bool,
    pub reason: String,
}

/// An object version that cannot be read in full.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct DamagedObject {
    pub bucket: String,
    pub key: String,
    pub version_id: String,
    pub latest: bool,
    /// `lost` if too few shards are intact, `unavailable` if the shards are on devices that are down.
    pub state: String,
    pub size: u64,
    pub unreadable_bytes: u64,
}

impl From<DamagedVersion> for DamagedObject {
    fn from(found: DamagedVersion) -> Self {
        Self {
            bucket: found.bucket,
            key: String::from_utf8_lossy(&found.key).into_owned(),
            version_id: versions::show(found.version),
            latest: found.latest,
            state: if found.damage.lost > 0 { "lost" } else { "unavailable" }.to_owned(),
            size: found.bytes,
            unreadable_bytes: (found.damage.lost + found.damage.blocked).min(found.bytes),
        }
    }
}

#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct DamagedPage {
    pub objects: Vec<DamagedObject>,
    /// Pass it as `after` to continue. The search is complete only when it is null.
    pub next: Option<String>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct BucketUse {
    pub bucket: String,
    pub objects: u64,
    /// The sum of the objects' sizes, before compression and deduplication.
    pub size: u64,
    /// Multipart uploads in progress.
    pub uploads: u64,
    #[serde(flatten)]
    pub totals: Totals,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct UsagePage {
    pub buckets: Vec<BucketUse>,
    /// Pass it as `after` to continue.
    pub next: Option<String>,
}

impl Cluster {
    /// The inputs of the health model, without the planner's.
    pub async fn facts(&self) -> Result<Facts, AdminError> {
        Ok(Facts::gather(
            &self.metadata(),
            (self.topology.clone(), self.partitions.clone()),
            self.health().await?,
            COUNTED,
        )
        .await?)
    }

    /// Applies the loss to `facts`, and judges them.
    pub(crate) async fn impact(&self, facts: &mut Facts, loss: &Loss) -> Result<Impact, AdminError> {
        loss.apply(facts);
        let unreachable = facts.liveness().unreachable();
        facts.packs = Facts::count_packs(&self.metadata(), unreachable, COUNTED).await?;
        Ok(Impact::of(facts, loss))
    }

    /// The effect of losing hosts, devices, racks or zones.
    pub async fn what_if(&self, names: &[String]) -> Result<Impact, AdminError> {
        let mut loss = Loss::default();
        for name in names {
            loss.add_named(&self.topology, name).map_err(AdminError::invalid)?;
        }
        self.impact(&mut self.facts().await?, &loss).await
    }

    /// The effect of stopping a host. Hosts in maintenance count as stopped, because they may stop at any moment.
    pub async fn ok_to_stop(&self, name: &str) -> Result<Impact, AdminError> {
        let mut loss = Loss::default();
        loss.add_host(&self.topology, self.host_named(name)?.0);
        let mut facts = self.facts().await?;
        facts.maintenance.iter().for_each(|(id, _)| loss.add_host(&self.topology, *id));
        loss.add_slow_devices(&facts);
        self.impact(&mut facts, &loss).await
    }

    pub(crate) async fn require_version(&self, version: u32, what: &str) -> Result<(), AdminError> {
        if self.metadata().has_version(version).await? {
            return Ok(());
        }
        fail(
            Code::UpgradeRequired,
            format!("{what} needs cluster version {version}: upgrade every host first"),
        )
    }

    /// Accepts the hosts' time in every partition.
    pub async fn confirm_time(&self) -> Result<String, AdminError> {
        self.require_version(cluster_version::TRUSTED_TIME, "confirming the time").await?;
        let facts = self.facts().await?;
        let Some(time_ms) = clocks::agreed_ms(&facts.liveness()) else {
            return fail(
                Code::Conflict,
                "no majority of hosts agrees on the time: synchronize their clocks first",
            );
        };
        let (meta, command) = (self.metadata(), Command::ConfirmTime { time_ms });
        let outcome = meta.request(Request::idempotent(command.clone())).await?;
        if outcome == Outcome::Rejected(Rejection::PreconditionFailed) {
            return fail(
                Code::Conflict,
                "the clocks have just changed: check them, and try again in 20 seconds",
            );
        }
        outcome.accepted()?;
        for outcome in crate::partitions::submit_to_others(&meta, &command).await? {
            outcome.accepted()?;
        }
        Ok(format!("the time {} is confirmed: expiry and locks follow it", rfc3339_s(time_ms)))
    }

    pub async fn start_maintenance(
        &self,
        name: &str,
        duration: Duration,
        reason: String,
    ) -> Result<String, AdminError> {
        let (host, _) = self.host_named(name)?;
        if !(Duration::from_secs(1)..=Duration::from_millis(Maintenance::MAX_MS)).contains(&duration) {
            return fail(Code::InvalidRequest, "the duration of maintenance must be between 1s and 7d");
        }
        if reason.len() > Maintenance::REASON_MAX {
            return fail(
                Code::InvalidRequest,
                format!("the reason must not be longer than {} bytes", Maintenance::REASON_MAX),
            );
        }
        self.require_version(cluster_version::MAINTENANCE_MODE, "maintenance mode").await?;
        let impact = self.ok_to_stop(name).await?;
        self.order(Command::SetMaintenance { host, for_ms: duration.as_millis() as u64, reason }).await?;
        let duration = humantime::format_duration(duration);
        let mut message = format!("{name} is in maintenance for {duration}: its devices are not marked out");
        if !impact.ok {
            message +=
                &format!(". Warning: stopping it now makes requests fail; see `holdfast ok-to-stop {name}`");
        }
        Ok(message)
    }

    pub async fn stop_maintenance(&self, name: &str) -> Result<String, AdminError> {
        let (host, _) = self.host_named(name)?;
        self.require_version(cluster_version::MAINTENANCE_MODE, "maintenance mode").await?;
        self.order(Command::SetMaintenance { host, for_ms: 0, reason: String::new() }).await?;
        Ok(format!("{name} is not in maintenance"))
    }

    pub async fn maintenance(&self) -> Result<Vec<MaintenanceWindow>, AdminError> {
        let facts = self.facts().await?;
        let live = facts.liveness();
        let row = |(id, window): &(_, Maintenance)| MaintenanceWindow {
            host: live.host_name(*id),
            until: humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(window.until_ms))
                .to_string(),
            up: live.is_host_up(*id),
            reason: window.reason.clone(),
        };
        Ok(facts.maintenance.iter().map(row).collect())
    }

    /// One page of the object versions that cannot be read, by bucket and key.
    pub async fn damaged_objects(
        &self,
        bucket: Option<&str>,
        after: Option<&str>,
        limit: u32,
    ) -> Result<DamagedPage, AdminError> {
        let start = match after {
            None => Some(DamageCursor::start_of(bucket.unwrap_or_default().to_owned())),
            Some(text) => hex::decode(text).ok().and_then(|bytes| codec::decode("a cursor", &bytes).ok()),
        };
        if start.is_none() {
            return fail(Code::InvalidRequest, "`after` must be the value of `next` from the previous page");
        }
        if let Some(name) = bucket
            && self.meta.ask(BucketNamed { name: name.to_owned() }).await?.is_none()
        {
            return fail(Code::BucketNotFound, format!("there is no bucket {name:?}"));
        }
        let facts = self.facts().await?;
        let (unreadable_groups, unreachable) = {
            let live = facts.liveness();
            (live.groups().unreadable, live.unreachable())
        };
        if facts.packs.lost + facts.packs.blocked == 0
            && unreadable_groups == 0
            && self.partitions.silent.is_empty()
        {
            return Ok(DamagedPage::default());
        }
        let (limit, began) = (limit.clamp(1, DAMAGED_MAX), Instant::now());
        let is_wanted = |name: &str| bucket.is_none_or(|bucket| bucket == name);
        let (mut objects, mut next) = (Vec::new(), start);
        while objects.len() < limit as usize
            && began.elapsed() < SEARCH_TIME
            && let Some(from) = next.take()
        {
            let limit = limit - objects.len() as u32;
            let page =
                self.meta.ask(DamagedObjects { unreachable: unreachable.clone(), from, limit }).await?;
            // The metadata archive is rewritten when it is damaged, and holds no object of a user.
            let found = page
                .versions
                .into_iter()
                .filter(|found| found.bucket != ARCHIVE_BUCKET && is_wanted(&found.bucket));
            objects.extend(found.map(DamagedObject::from));
            next = page.next.filter(|next| is_wanted(&next.bucket));
        }
        Ok(DamagedPage { objects, next: next.map(|next| hex::encode(codec::encode(&next))) })
    }

    /// One page of buckets with their usage, by name.
    pub async fn bucket_usage(&self, after: Option<String>, limit: u32) -> Result<UsagePage, AdminError> {
        // Internal buckets start with a dot, which sorts before the slash and before all other names.
        let after = after.unwrap_or_default().max("/".to_owned());
        let (found, more) = self.meta.ask(BucketUsageAfter { after, limit }).await?;
        let next = found.last().filter(|_| more).map(|(name, _)| name.clone());
        let mut buckets = Vec::new();
        for (bucket, usage) in found {
            let mut totals = Totals { total: usage.bytes, ..Totals::default() };
            if usage.uploads > 0
                && let Some(named) = self.meta.ask(BucketNamed { name: bucket.clone() }).await?
            {
                totals = contents::totals(&self.metadata(), named.id).await?;
            }
            buckets.push(BucketUse {
                bucket,
                objects: usage.objects,
                size: usage.bytes,
                uploads: usage.uploads,
                totals,
            });
        }
        Ok(UsagePage { buckets, next })
    }
}
