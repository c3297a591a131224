//! The quota of a space, for early refusals and for display. The state machine enforces it at each commit.

use crate::{Space, tree::paths::explain};
use holdfast_gateway_bucket::Result;
use holdfast_meta_raft_machine::{
    ask::{CapsOf, Object, StoredIn},
    cluster_version::BUCKET_QUOTAS,
    command::Rejection,
    quotas::Limit,
    records::{BucketQuota, Versioning},
};

impl Space {
    /// The bytes that count towards the space's quota, and that quota. It asks the metadata only if there is one.
    async fn byte_quota(&self) -> Result<Option<(u64, u64)>> {
        let Some(quota) = BucketQuota::of(&self.bucket.config).bytes else { return Ok(None) };
        let (usage, counts) = self.meta().ask(StoredIn { bucket: self.bucket.bucket.id }).await?;
        Ok(Some((usage.bytes + counts.part_bytes, quota)))
    }

    /// Refuses a file of `bytes` before it is received, if the commit would refuse it now.
    pub(crate) async fn require_bucket_room(&self, bytes: u64, replaced: Option<&Object>) -> Result<()> {
        let freed = replaced.filter(|_| self.bucket.config.versioning != Versioning::Enabled);
        let growth = bytes.saturating_sub(freed.map_or(0, |freed| freed.version.bytes));
        if growth == 0 { Ok(()) } else { self.require_bucket_growth(growth).await }
    }

    /// Fails if the space would be above its quota with `growth` more bytes.
    ///
    /// # Errors
    /// `Quota` in that case, or if the metadata service does not answer.
    pub async fn require_bucket_growth(&self, growth: u64) -> Result<()> {
        if let Some((used, quota)) = self.byte_quota().await?
            && used.saturating_add(growth) > quota
        {
            return Err(explain(Rejection::OverLimit(Limit::BucketBytes(quota)).into()));
        }
        Ok(())
    }

    /// Fails if an object limit would refuse one more version after `released` parts have been removed.
    pub(crate) async fn require_object_room(&self, released: u64) -> Result<()> {
        let refuse = |limit: Limit| -> Result<()> { Err(explain(Rejection::OverLimit(limit).into())) };
        if let Some(quota) = BucketQuota::of(&self.bucket.config).objects {
            let (usage, _) = self.meta().ask(StoredIn { bucket: self.bucket.bucket.id }).await?;
            if usage.objects >= quota {
                return refuse(Limit::BucketObjects(quota));
            }
        }
        let owner = self.bucket.config.owner.clone();
        if !owner.is_empty() && self.meta().has_version(BUCKET_QUOTAS).await? {
            let status = self.meta().ask(CapsOf { owner }).await?;
            if status.used.objects.saturating_sub(released) >= status.caps.objects {
                return refuse(Limit::Objects(status.caps.objects));
            }
        }
        Ok(())
    }

    /// The bytes used and the quota to show for this space: its own or its owner's, whichever leaves less room.
    /// A guest sees neither.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn shown_quota(&self) -> Result<Option<(u64, Option<u64>)>> {
        let mut quotas = Vec::new();
        if !self.auth.is_cross_account() || self.auth.is_team_member() {
            quotas.extend(self.byte_quota().await?.map(|(used, quota)| (used, Some(quota))));
        }
        if !self.auth.is_cross_account() {
            let account = self.files.list_spaces(&self.caller).await?;
            quotas.push((account.used, account.quota));
        }
        Ok(quotas
            .into_iter()
            .min_by_key(|(used, quota)| quota.map_or(u64::MAX, |quota| quota.saturating_sub(*used))))
    }
}
