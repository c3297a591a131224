//! The protection period of spaces: its setting, its size, and what only administrators can do inside it.

use crate::{
    Admin, AdminError, Code,
    buckets::{check_owner, find},
    submit,
};
use holdfast_core::ids::{BucketId, PartitionId};
use holdfast_gateway_bucket::{
    create::{NewBucket, Sender, create_bucket},
    policy,
};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_files::is_space;
use holdfast_gateway_identity::shown;
use holdfast_meta_raft_machine::{
    ask::{ProtectedBuckets, ProtectionOf},
    cluster_version::PROTECTION_PERIOD,
    command::{Command, ConfigChange, Rejection},
    protection::Status,
    records::{BucketConfig, DeletedBucket, PROTECTION, Partition, Period, UNDELETES},
};
use holdfast_meta_raft_server::Meta;
use holdfast_server_health::{self as health, Reason, some_of};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, time::Duration};
use utoipa::ToSchema;

/// The status leaves out its advice if listing the spaces takes longer.
const ADVICE_TIME: Duration = Duration::from_secs(1);

#[derive(Serialize, ToSchema)]
pub struct ProtectionShown {
    /// `NAME@ID` for a deleted space.
    pub bucket: String,
    pub owner: String,
    /// 0 without protection.
    pub days: u32,
    /// The earliest time that a rewind can reach.
    pub oldest_ms: Option<u64>,
    /// What the period keeps beyond the quota, before deduplication and compression.
    pub held_bytes: u64,
    /// Above this, the space accepts only deletions and rewinds.
    pub limit_bytes: Option<u64>,
    pub deleted: bool,
    /// Nothing expires, whatever `days` says, and nothing can be erased.
    pub legal_hold: bool,
    /// Somebody has chosen a period, or chosen to have none.
    #[serde(skip)]
    is_chosen: bool,
}

impl ProtectionShown {
    fn new(bucket: String, config: &BucketConfig, status: Option<&Status>) -> Self {
        let active = status.filter(|status| status.state.period.days > 0);
        Self {
            bucket,
            owner: shown(&config.owner).to_owned(),
            days: active.and(Period::of(config)).map_or(0, |period| period.days),
            oldest_ms: active.map(|status| status.oldest_ms),
            held_bytes: status.map_or(0, |status| status.state.bytes),
            limit_bytes: active.and_then(|status| status.limit_bytes),
            deleted: status.is_some_and(|status| status.state.deleted.is_some()),
            legal_hold: config.is_on_hold(),
            is_chosen: Period::of(config).is_some(),
        }
    }
}

/// A field that is left out keeps its value.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PeriodChange {
    /// Up to 3650. A shorter period erases what is older, and 0 all.
    pub days: Option<u32>,
    /// 0 returns to the limit that follows from the quota.
    pub max_bytes: Option<u64>,
}

/// Names one bucket, or a user for all that the user owns.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct HoldChange {
    pub bucket: Option<String>,
    pub user: Option<String>,
    /// False releases the hold. What is older than the protection period is erased one period later.
    pub on: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Undeletion {
    /// Needed if its old name is taken.
    pub name: Option<String>,
    /// Needed if its old owner is gone.
    pub owner: Option<String>,
}

pub(crate) async fn require_version(meta: &Meta) -> Result<(), AdminError> {
    if meta.has_version(PROTECTION_PERIOD).await? {
        Ok(())
    } else {
        Err(Rejection::NeedsClusterVersion(PROTECTION_PERIOD).into())
    }
}

async fn list(meta: &Meta) -> Result<Vec<ProtectionShown>, AdminError> {
    require_version(meta).await?;
    let mut statuses = BTreeMap::new();
    for partition in [vec![PartitionId::ROOT], meta.other_partitions(Partition::is_ready)].concat() {
        let mut next = Some(BucketId(0));
        while let Some(from) = next {
            let page = meta.ask_in(partition, ProtectedBuckets { from, now_ms: unix_ms() }).await?;
            next = page.last().map(|(last, _)| BucketId(last.0 + 1));
            statuses.extend(page);
        }
    }
    let live = meta.buckets(None).await?.into_iter();
    let live = live.filter(|(bucket, config)| is_space(config) || statuses.contains_key(&bucket.id));
    let deleted = statuses.values().filter_map(|status| {
        let DeletedBucket { bucket, config, .. } = status.state.deleted.as_deref()?;
        Some(ProtectionShown::new(format!("{}@{}", bucket.name, bucket.id.0), config, Some(status)))
    });
    Ok(live
        .map(|(bucket, config)| ProtectionShown::new(bucket.name, &config, statuses.get(&bucket.id)))
        .chain(deleted)
        .collect())
}

/// The advice for `holdfast status`.
pub(crate) async fn advice(meta: &Meta) -> Vec<Reason> {
    let Ok(Ok(all)) = tokio::time::timeout(ADVICE_TIME, list(meta)).await else { return Vec::new() };
    let reason = |code, applies: fn(&ProtectionShown) -> bool, message: &str, action: &str| {
        let names = some_of(
            all.iter().filter(|space| !space.deleted && applies(space)).map(|space| space.bucket.clone()),
        );
        (!names.is_empty()).then(|| Reason::new(code, format!("{message}: {names}"), action))
    };
    let unprotected = reason(
        health::Code::SpacesUnprotected,
        |space| !space.is_chosen,
        "one infected device could destroy the files of these spaces, which have no protection period",
        "run `holdfast protection enable`",
    );
    let full = reason(
        health::Code::ProtectionFull,
        |space| space.limit_bytes.is_some_and(|limit| space.held_bytes > limit / 10 * 8),
        "the protection period of these spaces holds over 80 % of its limit, beyond which they refuse new files",
        "run `holdfast protection set SPACE --max-size SIZE`, or `holdfast protection erase`",
    );
    unprotected.into_iter().chain(full).collect()
}

pub(crate) async fn find_deleted(meta: &Meta, name: &str) -> Result<DeletedBucket, AdminError> {
    if let Some((stem, Ok(id))) = name.split_once('@').map(|(stem, id)| (stem, id.parse()))
        && let Some(status) = meta.ask(ProtectionOf { bucket: BucketId(id), now_ms: unix_ms() }).await?
        && let Some(deleted) = status.state.deleted.filter(|deleted| deleted.bucket.name == stem)
    {
        return Ok(*deleted);
    }
    let text =
        format!("there is no deleted space {name}: \"holdfast protection list\" shows them as NAME@ID");
    Err(AdminError::new(Code::BucketNotFound, text))
}

/// A bucket's policy names the bucket. Under another name it would deny everything.
fn renamed_in_policy(text: &str, from: &str, to: &str) -> String {
    // A slash can be escaped in JSON.
    ['"', '/', '\\', '*'].iter().fold(text.to_owned(), |text, end| {
        text.replace(&format!("\"arn:aws:s3:::{from}{end}"), &format!("\"arn:aws:s3:::{to}{end}"))
    })
}

async fn store(meta: &Meta, bucket: BucketId, period: Period) -> Result<(), AdminError> {
    let change = ConfigChange::Document(PROTECTION.to_owned(), Some(period.to_document()));
    submit(meta, Command::ConfigureBucket { bucket, change }).await
}

impl Admin {
    /// All spaces, other protected buckets, and the deleted spaces that can still return.
    pub async fn list_protection(&self) -> Result<Vec<ProtectionShown>, AdminError> {
        list(&self.metadata()).await
    }

    /// One bucket's protection period.
    pub async fn protection(&self, name: String) -> Result<ProtectionShown, AdminError> {
        let meta = self.metadata();
        require_version(&meta).await?;
        let view = find(&meta, &name).await?;
        let status = meta.ask(ProtectionOf { bucket: view.bucket.id, now_ms: unix_ms() }).await?;
        Ok(ProtectionShown::new(name, &view.config, status.as_ref()))
    }

    /// Changes a bucket's protection period.
    pub async fn set_protection(
        &self,
        name: String,
        change: PeriodChange,
    ) -> Result<ProtectionShown, AdminError> {
        let old = Period::of(&find(&self.metadata(), &name).await?.config).unwrap_or(Period::OF_NEW_SPACES);
        let limit = change.max_bytes.map(|bytes| format!(", {bytes}")).unwrap_or_default();
        self.set_value(&name, "protection", &format!("{}{limit}", change.days.unwrap_or(old.days))).await?;
        self.protection(name).await
    }

    /// Gives the default period to every space for which none was chosen. Returns those spaces.
    pub async fn enable_protection(&self) -> Result<Vec<ProtectionShown>, AdminError> {
        let (meta, mut changed) = (self.metadata(), Vec::new());
        require_version(&meta).await?;
        for (bucket, config) in meta.buckets(None).await? {
            if is_space(&config) && Period::of(&config).is_none() {
                store(&meta, bucket.id, Period::OF_NEW_SPACES).await?;
                changed.push(self.protection(bucket.name).await?);
            }
        }
        Ok(changed)
    }

    async fn set_hold_of(&self, name: &str, on: bool) -> Result<(), AdminError> {
        let shown = self.protection(name.to_owned()).await?;
        if !on && shown.legal_hold && shown.days == 0 {
            return Err(AdminError::invalid(format!(
                "it has no protection period, so a release would erase its history at once: \
                 run `holdfast protection set {name} --days 1` first"
            )));
        }
        self.set_value(name, "legal_hold", &on.to_string()).await
    }

    /// Places or releases legal holds. Returns the buckets.
    pub async fn set_legal_hold(&self, change: HoldChange) -> Result<Vec<ProtectionShown>, AdminError> {
        let mut names = match (change.bucket, &change.user) {
            (Some(bucket), None) => vec![bucket],
            // A deleted user still owns the buckets that were not handed over.
            (None, Some(user)) => {
                let owned = self.metadata().buckets(Some(user)).await?;
                Vec::from_iter(owned.into_iter().map(|(bucket, _)| bucket.name))
            }
            (None, None) | (Some(_), Some(_)) => {
                return Err(AdminError::invalid("name either a bucket or a user"));
            }
        };
        if change.user.is_some() {
            let all = list(&self.metadata()).await?.into_iter();
            let deleted = all.filter(|space| {
                space.deleted && space.legal_hold != change.on && change.user.as_ref() == Some(&space.owner)
            });
            names.extend(deleted.map(|space| space.bucket));
        }
        if names.is_empty() {
            return Err(AdminError::new(Code::NotFound, "that user owns no space: check the name"));
        }
        let (mut changed, mut failures, mut code) = (Vec::new(), Vec::new(), Code::InvalidRequest);
        // One bucket that cannot be held must not leave the others open.
        for name in names {
            if name.contains('@') {
                failures.push(format!("{name} is deleted: run `holdfast protection undelete {name}` first"));
                continue;
            }
            match self.set_hold_of(&name, change.on).await {
                Ok(()) => changed.push(self.protection(name).await?),
                Err(error) => {
                    code = error.code();
                    failures.push(format!("{name}: {error}"));
                }
            }
        }
        match changed.len() {
            _ if failures.is_empty() => Ok(changed),
            0 => Err(AdminError::new(code, failures.join("; "))),
            _ => {
                Err(AdminError::new(code, format!("{}. The other spaces were changed", failures.join("; "))))
            }
        }
    }

    /// Creates a deleted space again. It is empty until it is rewound.
    pub async fn undelete_space(
        &self,
        name: String,
        wanted: Undeletion,
    ) -> Result<ProtectionShown, AdminError> {
        let meta = self.metadata();
        require_version(&meta).await?;
        let DeletedBucket { bucket, mut config, .. } = find_deleted(&meta, &name).await?;
        config.owner = wanted.owner.unwrap_or(config.owner);
        if !config.owner.is_empty() {
            check_owner(&meta, &config.owner).await?;
        }
        config.documents.insert(UNDELETES.to_owned(), bucket.id.0.to_string());
        let name = wanted.name.unwrap_or(bucket.name.clone());
        if let Some(text) = config.documents.get_mut(policy::DOCUMENT) {
            *text = renamed_in_policy(text, &bucket.name, &name);
        }
        create_bucket(
            &meta,
            NewBucket { name: name.clone(), chunker: bucket.chunker, config },
            Sender::Administrator,
        )
        .await?;
        self.protection(name).await
    }
}
