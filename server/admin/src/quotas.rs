//! Bucket quotas, and the caps on each owner's buckets, unfinished uploads, objects and custom properties.

use crate::{
    Admin, AdminError,
    buckets::{check_owner, find},
    submit,
};
use holdfast_meta_raft_machine::{
    ask::{CapsOf, StoredIn},
    cluster_version::BUCKET_QUOTAS,
    command::{Command, ConfigChange, Rejection},
    quotas::CapStatus,
    records::{BucketQuota, Caps, QUOTA},
};
use holdfast_meta_raft_server::Meta;
use holdfast_server_config::flags::Quota;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// An amount and its limit.
#[derive(Serialize, ToSchema)]
pub struct Allowance {
    pub used: u64,
    /// Null if there is no limit.
    pub limit: Option<u64>,
}

#[derive(Serialize, ToSchema)]
pub struct BucketQuotaShown {
    /// All versions, and the parts of unfinished uploads.
    pub bytes: Allowance,
    /// Versions and delete markers.
    pub objects: Allowance,
}

/// Omitted fields keep their values.
#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct BucketQuotaChange {
    pub bytes: Option<u64>,
    pub objects: Option<u64>,
    /// Removes the quota in bytes.
    pub no_bytes: bool,
    /// Removes the quota in objects.
    pub no_objects: bool,
}

impl BucketQuotaChange {
    /// A quota of `None` keeps its value.
    pub fn new(bytes: Option<Quota>, objects: Option<Quota>) -> Self {
        Self {
            bytes: bytes.and_then(|quota| quota.0),
            objects: objects.and_then(|quota| quota.0),
            no_bytes: bytes == Some(Quota(None)),
            no_objects: objects == Some(Quota(None)),
        }
    }
}

#[derive(Serialize, ToSchema)]
pub struct CapsShown {
    pub buckets: Allowance,
    /// Unfinished uploads.
    pub uploads: Allowance,
    /// Versions, delete markers and parts of unfinished uploads.
    pub objects: Allowance,
    /// Bytes of WebDAV properties.
    pub property_bytes: Allowance,
}

/// Omitted fields keep their values.
#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct CapsChange {
    pub buckets: Option<u64>,
    pub uploads: Option<u64>,
    pub objects: Option<u64>,
    pub property_bytes: Option<u64>,
    /// Returns the omitted caps to their defaults.
    pub reset: bool,
}

async fn require_support(meta: &Meta) -> Result<(), AdminError> {
    match meta.has_version(BUCKET_QUOTAS).await? {
        true => Ok(()),
        false => Err(Rejection::NeedsClusterVersion(BUCKET_QUOTAS).into()),
    }
}

async fn cap_status(meta: &Meta, owner: &str) -> Result<CapStatus, AdminError> {
    require_support(meta).await?;
    check_owner(meta, owner).await?;
    Ok(meta.ask(CapsOf { owner: owner.to_owned() }).await?)
}

pub(crate) async fn set_bucket_quota(
    meta: &Meta,
    name: &str,
    change: BucketQuotaChange,
) -> Result<(), AdminError> {
    require_support(meta).await?;
    let view = find(meta, name).await?;
    let stored = BucketQuota::of(&view.config);
    let quota = BucketQuota {
        bytes: change.bytes.or(stored.bytes).filter(|_| !change.no_bytes),
        objects: change.objects.or(stored.objects).filter(|_| !change.no_objects),
    };
    // Not through `set_document`: an owner who has filled the bucket's settings must not prevent a quota.
    let change = ConfigChange::Document(QUOTA.to_owned(), quota.document());
    submit(meta, Command::ConfigureBucket { bucket: view.bucket.id, change }).await
}

impl Admin {
    /// A bucket's quota, and what counts towards it.
    pub async fn bucket_quota(&self, name: String) -> Result<BucketQuotaShown, AdminError> {
        let meta = self.metadata();
        require_support(&meta).await?;
        let view = find(&meta, &name).await?;
        let (usage, counts) = meta.ask(StoredIn { bucket: view.bucket.id }).await?;
        let quota = BucketQuota::of(&view.config);
        Ok(BucketQuotaShown {
            bytes: Allowance { used: usage.bytes + counts.part_bytes, limit: quota.bytes },
            objects: Allowance { used: usage.objects, limit: quota.objects },
        })
    }

    /// Changes a bucket's quota. What the bucket holds above it stays readable and can be deleted.
    pub async fn change_bucket_quota(
        &self,
        name: String,
        change: BucketQuotaChange,
    ) -> Result<BucketQuotaShown, AdminError> {
        if (change.no_bytes && change.bytes.is_some()) || (change.no_objects && change.objects.is_some()) {
            return Err(AdminError::invalid(
                "a quota cannot be both set and removed: give only one of the two fields",
            ));
        }
        set_bucket_quota(&self.metadata(), &name, change).await?;
        self.bucket_quota(name).await
    }

    /// The caps of a user or `group:NAME`, and what counts towards them.
    pub async fn caps(&self, owner: String) -> Result<CapsShown, AdminError> {
        let meta = self.metadata();
        let CapStatus { used, caps, .. } = cap_status(&meta, &owner).await?;
        let shown = |used: u64, cap: u64| Allowance { used, limit: (cap != u64::MAX).then_some(cap) };
        Ok(CapsShown {
            buckets: shown(used.buckets, caps.buckets),
            uploads: shown(used.uploads, caps.uploads),
            objects: shown(used.objects, caps.objects),
            property_bytes: shown(used.property_bytes, caps.property_bytes),
        })
    }

    /// Changes the caps of a user or `group:NAME`.
    pub async fn change_caps(&self, owner: String, change: CapsChange) -> Result<CapsShown, AdminError> {
        let meta = self.metadata();
        let stored = cap_status(&meta, &owner).await?.configured;
        let kept = if change.reset { Caps::default() } else { stored };
        let caps = Caps {
            buckets: change.buckets.or(kept.buckets),
            uploads: change.uploads.or(kept.uploads),
            objects: change.objects.or(kept.objects),
            property_bytes: change.property_bytes.or(kept.property_bytes),
        };
        submit(&meta, Command::SetCaps { owner: owner.clone(), caps }).await?;
        self.caps(owner).await
    }
}
