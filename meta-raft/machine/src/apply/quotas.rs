//! Enforces bucket quotas and owners' caps. A change is refused only if it grows an amount that is then above its limit.
//!
//! Update a counter before changing the records that it counts: a missing counter is computed from those records.

use super::{Step, Tx};
use crate::{
    cluster_version,
    command::{Outcome, Rejection},
    partitions, query,
    quotas::{self, CapStatus, Limit},
    records::{BucketCounts, BucketQuota, BucketUsage, CUSTOM_PROPERTIES, Caps, Extra, OwnerCounts},
};
use holdfast_core::{ids::BucketId, kv::View};
use std::collections::BTreeMap;

/// The limits that apply to a bucket, and the amounts before a change.
#[derive(Default)]
pub(super) struct Baseline {
    /// The quota, the bytes and the objects.
    bucket: Option<(BucketQuota, u64, u64)>,
    owner: Option<(String, CapStatus)>,
}

pub(super) fn property_bytes(extra: &Extra) -> u64 {
    extra.documents.get(CUSTOM_PROPERTIES).map_or(0, |text| text.len() as u64)
}

fn check(before: u64, now: u64, limit: u64, name: fn(u64) -> Limit) -> Step<()> {
    if now > before && now > limit { Err(Rejection::OverLimit(name(limit)).into()) } else { Ok(()) }
}

impl<V: View + ?Sized> Tx<'_, V> {
    pub(super) fn has_quotas(&self) -> bool {
        self.header.cluster_version >= cluster_version::BUCKET_QUOTAS
    }

    fn is_capped(&self, owner: &str) -> bool {
        self.has_quotas() && !owner.is_empty()
    }

    /// Stores the counters when the cluster reaches their version, so that no write has to compute them.
    pub(super) fn build_counters(&mut self) -> Step<()> {
        let mut owners = BTreeMap::<String, OwnerCounts>::new();
        for bucket in query::buckets(&self.kv)? {
            let (usage, counts) = (self.usage(bucket.id)?, quotas::bucket_counts(&self.kv, bucket.id)?);
            if usage.uploads > 0 {
                self.write(quotas::bucket_counts_key(bucket.id), &counts);
            }
            let sum = owners.entry(self.config(bucket.id)?.owner).or_default();
            *sum = sum.combine(OwnerCounts::of_bucket(&usage, &counts), u64::saturating_add);
        }
        for (owner, counts) in owners {
            if self.is_capped(&owner) {
                self.write(quotas::owner_counts_key(&owner), &counts);
            }
        }
        Ok(())
    }

    pub(super) fn set_caps(&mut self, owner: &str, caps: Caps) -> Step<Outcome> {
        if owner.is_empty() {
            return Err(Rejection::Malformed.into());
        }
        match caps == Caps::default() {
            true => self.remove(quotas::caps_key(owner))?,
            false => self.write(quotas::caps_key(owner), &caps),
        }
        Ok(Outcome::Done)
    }

    /// Replaces `before` with `now` in an owner's counts.
    fn count_for(&mut self, owner: &str, before: OwnerCounts, now: OwnerCounts) -> Step<()> {
        if before != now && self.is_capped(owner) {
            let counts = quotas::owner_counts(&self.kv, owner)?.combine(now, u64::saturating_add);
            self.write(quotas::owner_counts_key(owner), &counts.combine(before, u64::saturating_sub));
        }
        Ok(())
    }

    fn with_other_partitions(&self, owner: &str, own: OwnerCounts) -> Step<OwnerCounts> {
        Ok(own.combine(partitions::elsewhere(&self.kv, owner)?.counts, u64::saturating_add))
    }

    /// The owner's caps, and its counts in all partitions.
    fn cap_status(&self, owner: &str) -> Step<CapStatus> {
        let status = quotas::cap_status(&self.kv, owner)?;
        Ok(CapStatus { used: self.with_other_partitions(owner, status.used)?, ..status })
    }

    /// Counts a new bucket, or refuses it.
    pub(super) fn count_new_bucket(&mut self, owner: &str) -> Step<()> {
        if self.is_capped(owner) {
            let CapStatus { used, caps, .. } = self.cap_status(owner)?;
            check(used.buckets, used.buckets + 1, caps.buckets, Limit::Buckets)?;
        }
        self.count_for(owner, OwnerCounts::default(), OwnerCounts { buckets: 1, ..OwnerCounts::default() })
    }

    /// Moves a bucket's counts to another owner, even above that owner's caps. With `None`, the bucket is being deleted.
    pub(super) fn move_counts(&mut self, bucket: BucketId, to: Option<&str>) -> Step<()> {
        if !self.has_quotas() {
            return Ok(());
        }
        let counts = OwnerCounts::of_bucket(&self.usage(bucket)?, &quotas::bucket_counts(&self.kv, bucket)?);
        let from = self.config(bucket)?.owner;
        self.count_for(&from, counts, OwnerCounts::default())?;
        match to {
            Some(to) => self.count_for(to, OwnerCounts::default(), counts),
            None => Ok(self.remove(quotas::bucket_counts_key(bucket))?),
        }
    }

    pub(super) fn count_usage(
        &mut self,
        bucket: BucketId,
        before: &BucketUsage,
        now: &BucketUsage,
    ) -> Step<()> {
        if self.has_quotas() && before.uploads == 0 && now.uploads > 0 {
            // Without this record, each check of the bucket's quota would scan its uploads.
            let counts = quotas::bucket_counts(&self.kv, bucket)?;
            self.write(quotas::bucket_counts_key(bucket), &counts);
        }
        let [before, now] =
            [before, now].map(|usage| OwnerCounts::of_bucket(usage, &BucketCounts::default()));
        if before == now || !self.has_quotas() {
            return Ok(());
        }
        let owner = self.config(bucket)?.owner;
        self.count_for(&owner, before, now)
    }

    fn change_counts(&mut self, bucket: BucketId, change: impl FnOnce(&mut BucketCounts)) -> Step<()> {
        if !self.has_quotas() {
            return Ok(());
        }
        let before = quotas::bucket_counts(&self.kv, bucket)?;
        let mut now = before;
        change(&mut now);
        let [old, new] = [before, now].map(|counts| OwnerCounts::of_bucket(&BucketUsage::default(), &counts));
        let owner = self.config(bucket)?.owner;
        self.count_for(&owner, old, new)?;
        self.write(quotas::bucket_counts_key(bucket), &now);
        Ok(())
    }

    /// Counts parts that replace others. Each pair is a number of parts and their bytes.
    pub(super) fn count_parts(&mut self, bucket: BucketId, before: (u64, u64), now: (u64, u64)) -> Step<()> {
        self.change_counts(bucket, |counts| {
            counts.parts = (counts.parts + now.0).saturating_sub(before.0);
            counts.part_bytes = (counts.part_bytes + now.1).saturating_sub(before.1);
        })
    }

    pub(super) fn count_properties(&mut self, bucket: BucketId, before: u64, now: u64) -> Step<()> {
        if before == now {
            return Ok(());
        }
        self.change_counts(bucket, |counts| {
            counts.property_bytes = (counts.property_bytes + now).saturating_sub(before)
        })
    }

    /// The bytes and the objects that count towards a bucket's quota.
    fn stored(&self, bucket: BucketId) -> Step<(u64, u64)> {
        let usage = self.usage(bucket)?;
        let part_bytes =
            if usage.uploads == 0 { 0 } else { quotas::bucket_counts(&self.kv, bucket)?.part_bytes };
        Ok((usage.bytes + part_bytes, usage.objects))
    }

    /// Call this before a change, and [`Self::check_growth`] after it.
    pub(super) fn baseline(&self, bucket: BucketId) -> Step<Baseline> {
        let mut baseline = Baseline::default();
        if !self.has_quotas() {
            return Ok(baseline);
        }
        let config = self.config(bucket)?;
        let quota = BucketQuota::of(&config);
        if quota != BucketQuota::default() {
            let (bytes, objects) = self.stored(bucket)?;
            baseline.bucket = Some((quota, bytes, objects));
        }
        if self.is_capped(&config.owner) {
            let status = self.cap_status(&config.owner)?;
            baseline.owner = Some((config.owner, status));
        }
        Ok(baseline)
    }

    pub(super) fn check_growth(&self, bucket: BucketId, baseline: Baseline) -> Step<()> {
        if let Some((owner, CapStatus { used, caps, .. })) = baseline.owner {
            let now = self.with_other_partitions(&owner, quotas::owner_counts(&self.kv, &owner)?)?;
            check(used.uploads, now.uploads, caps.uploads, Limit::Uploads)?;
            check(used.objects, now.objects, caps.objects, Limit::Objects)?;
            check(used.property_bytes, now.property_bytes, caps.property_bytes, Limit::PropertyBytes)?;
        }
        if let Some((quota, bytes, objects)) = baseline.bucket {
            let now = self.stored(bucket)?;
            check(objects, now.1, quota.objects.unwrap_or(u64::MAX), Limit::BucketObjects)?;
            check(bytes, now.0, quota.bytes.unwrap_or(u64::MAX), Limit::BucketBytes)?;
        }
        Ok(())
    }

    /// The limit that one more version or delete marker would exceed.
    pub(super) fn object_limit_reached(&self, bucket: BucketId) -> Step<Option<Limit>> {
        let Baseline { bucket, owner } = self.baseline(bucket)?;
        let quota = bucket.and_then(|(quota, _, objects)| quota.objects.filter(|limit| objects >= *limit));
        let cap =
            owner.and_then(|(_, status)| Some(status.caps.objects).filter(|cap| status.used.objects >= *cap));
        Ok(quota.map(Limit::BucketObjects).or(cap.map(Limit::Objects)))
    }
}
