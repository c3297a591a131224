//! Plans bucket quotas, link policies and rate limits. What a file does not mention stays as it is.

use super::{Planned, Planner, Step};
use crate::AdminError;
use bytesize::ByteSize;
use holdfast_gateway_bucket::{buckets::is_hidden, grants::ADMIN_LINK_POLICY};
use holdfast_gateway_identity::{
    link_policy::{LinkPolicy, LinkPolicyChange},
    rate_limits::{LimitKind, RateLimit},
};
use holdfast_meta_raft_machine::{
    ask::BucketNamed,
    cluster_version::{BUCKET_QUOTAS, RATE_LIMITS, SHARE_ISSUERS},
    command::ConfigChange,
    records::{BucketConfig, BucketQuota, QUOTA},
};
use holdfast_meta_raft_server::Meta;
use holdfast_server_config::state::{Bucket, Limit};

fn or_none(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "none".to_owned(), |value| value.to_string())
}

/// Describes how `wanted` differs from `stored`. `None` if it does not.
fn link_difference(wanted: LinkPolicyChange, stored: LinkPolicy) -> Option<String> {
    let enabled = wanted.enabled.filter(|enabled| *enabled == stored.disabled);
    let password = wanted.require_password.filter(|required| *required != stored.require_password);
    let lifetime =
        wanted.max_lifetime_seconds.filter(|seconds| *seconds != stored.max_lifetime_seconds.unwrap_or(0));
    let parts = [
        enabled.map(|enabled| format!("enabled {enabled}")),
        password.map(|required| format!("require password {required}")),
        lifetime.map(|seconds| {
            format!("longest lifetime {}", or_none((seconds > 0).then(|| format!("{seconds}s"))))
        }),
    ];
    Some(Vec::from_iter(parts.into_iter().flatten()).join(", ")).filter(|detail| !detail.is_empty())
}

/// The cluster version that a step needs.
fn needed_version(step: &Step) -> Option<u32> {
    if let Step::SetSetting(kind, _) = step {
        return Some(kind.since);
    }
    let is_quota = matches!(step, Step::ConfigureBucket(ConfigChange::Document(name, _)) if name == QUOTA);
    let is_link_policy = matches!(step, Step::SetClusterLinkPolicy(_) | Step::SetBucketLinkPolicy(_));
    let needs = [
        (is_quota, BUCKET_QUOTAS),
        (is_link_policy, SHARE_ISSUERS),
        (matches!(step, Step::SetLimit(..)), RATE_LIMITS),
    ];
    needs.into_iter().find_map(|(applies, version)| applies.then_some(version))
}

impl Planner<'_> {
    pub(super) fn cluster_link_policy(&mut self) {
        let wanted = self.state.links;
        if let Some(detail) = link_difference(wanted, LinkPolicy::of_cluster(&self.records)) {
            self.push("link-policy.update", "cluster", detail, Step::SetClusterLinkPolicy(wanted));
        }
    }

    pub(super) fn bucket_restrictions(&mut self, name: &str, wanted: &Bucket, config: &BucketConfig) {
        let stored = BucketQuota::of(config);
        let quota = BucketQuota {
            bytes: wanted.quota.map_or(stored.bytes, |quota| quota.0),
            objects: wanted.quota_objects.map_or(stored.objects, |quota| quota.0),
        };
        if quota != stored {
            let detail =
                format!("size {}, objects {}", or_none(quota.bytes.map(ByteSize)), or_none(quota.objects));
            let change = ConfigChange::Document(QUOTA.to_owned(), quota.document());
            self.push("bucket-quota.update", name, detail, Step::ConfigureBucket(change));
        }
        if let Some(detail) =
            link_difference(wanted.links, LinkPolicy::parse(config.documents.get(ADMIN_LINK_POLICY)))
        {
            self.push(
                "bucket.update",
                name,
                format!("links: {detail}"),
                Step::SetBucketLinkPolicy(wanted.links),
            );
        }
    }

    pub(super) async fn limits(&mut self, meta: &Meta) -> Result<(), AdminError> {
        let state = self.state;
        for Limit { kind, name, rates } in &state.limits {
            let key = kind.key(name);
            if self.identities.rate_limits.get(&key).copied().unwrap_or_default() == *rates {
                continue;
            }
            let (title, is_removal) = (format!("limit {key}"), *rates == RateLimit::default());
            let exists = match kind {
                _ if is_removal => true,
                LimitKind::User if name.contains(':') => {
                    super::members::iam_user_name(name).is_some_and(|user| state.iam.users.contains_key(user))
                        || self.identities.iam_users_named(name).iter().any(|user| user.id == *name)
                }
                LimitKind::User => {
                    self.require_user(name, &title);
                    true
                }
                LimitKind::Group | LimitKind::Members => self.has_group(name),
                LimitKind::Bucket => {
                    let stored = meta.ask(BucketNamed { name: name.clone() }).await?;
                    state.buckets.contains_key(name) || (stored.is_some() && !is_hidden(name))
                }
            };
            if !exists {
                self.conflicts.push(format!("{title}: {name:?} does not exist: create it first"));
            }
            let bandwidth = or_none(rates.bytes_per_second.map(|bytes| format!("{}/s", ByteSize(bytes))));
            let detail = format!(
                "{}, requests {}, bandwidth {bandwidth}",
                kind.as_str(),
                or_none(rates.requests_per_second)
            );
            self.push("limit.update", name, detail, Step::SetLimit(*kind, *rates));
            self.require_support(meta, &title, None).await?;
            self.end_entry("limit", &key);
        }
        Ok(())
    }

    /// Refuses the current entry if the cluster version is below `at_least`, or below what one of its steps needs.
    pub(super) async fn require_support(
        &mut self,
        meta: &Meta,
        entry: &str,
        at_least: Option<u32>,
    ) -> Result<(), AdminError> {
        let needed =
            self.changes[self.ended.0..].iter().filter_map(|Planned { step, .. }| needed_version(step)).max();
        if let Some(version) = needed.max(at_least)
            && !meta.has_version(version).await?
        {
            self.conflicts
                .push(format!("{entry}: this needs cluster version {version}: finish upgrading all hosts"));
        }
        Ok(())
    }
}
