//! The rules for public links. The cluster's are an identity record, and a bucket's are among its settings.

use crate::{
    IdentityError, Records,
    change::{change, invalid},
    revocation::require_version,
};
use holdfast_meta_raft_machine::{cluster_version::SHARE_ISSUERS, records::Link};
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};

/// The identity record of the cluster's policy.
pub const RECORD: &str = "link-policy";

/// The longest lifetime that can be set: 100 years. A larger number is a mistake in the unit.
const LIFETIME_SECONDS_MAX: u64 = 100 * 365 * 24 * 3600;

/// The default allows every link.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LinkPolicy {
    pub disabled: bool,
    pub require_password: bool,
    pub max_lifetime_seconds: Option<u64>,
    /// An earlier policy ended the links that were created before this time.
    ended_before_ms: u64,
    /// The same for links without a password.
    unprotected_ended_before_ms: u64,
}

/// A change of a [`LinkPolicy`]. A field of `None` keeps its value.
#[derive(Debug, Clone, Copy, Default)]
pub struct LinkPolicyChange {
    pub enabled: Option<bool>,
    pub require_password: Option<bool>,
    /// 0 removes the limit.
    pub max_lifetime_seconds: Option<u64>,
}

impl LinkPolicy {
    /// Reads a stored policy. A damaged one allows no link.
    pub fn parse(text: Option<&String>) -> Self {
        let Some(text) = text else { return Self::default() };
        serde_json::from_str(text).unwrap_or(Self { disabled: true, ..Self::default() })
    }

    pub fn of_cluster(records: &Records) -> Self {
        Self::parse(records.get(RECORD).as_ref())
    }

    /// The policy that allows only what both allow.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self {
            disabled: self.disabled || other.disabled,
            require_password: self.require_password || other.require_password,
            max_lifetime_seconds: self
                .max_lifetime_seconds
                .into_iter()
                .chain(other.max_lifetime_seconds)
                .min(),
            ended_before_ms: self.ended_before_ms.max(other.ended_before_ms),
            unprotected_ended_before_ms: self
                .unprotected_ended_before_ms
                .max(other.unprotected_ended_before_ms),
        }
    }

    fn lifetime_ms(&self) -> Option<u64> {
        self.max_lifetime_seconds.map(|seconds| seconds.saturating_mul(1000))
    }

    /// The creation time to record for a new link. The host that changed the policy may have a faster clock.
    pub fn creation_ms(&self, now_ms: u64) -> u64 {
        now_ms.max(self.ended_before_ms).max(self.unprotected_ended_before_ms)
    }

    /// When a link expires at the latest.
    pub fn latest_expiry_ms(&self, created_ms: u64) -> Option<u64> {
        self.lifetime_ms().map(|lifetime| created_ms.saturating_add(lifetime))
    }

    /// When a link expires, by its own time or by the longest lifetime.
    pub fn expiry_ms(&self, link: &Link) -> Option<u64> {
        link.until_ms.into_iter().chain(self.latest_expiry_ms(link.created_ms)).min()
    }

    /// Whether the policy allows a link, apart from its expiry.
    pub fn allows(&self, link: &Link) -> bool {
        let may_be_unprotected =
            !self.require_password && link.created_ms >= self.unprotected_ended_before_ms;
        !self.disabled
            && link.created_ms >= self.ended_before_ms
            && (link.password.is_some() || may_be_unprotected)
    }

    /// The document of the policy after a change. The links that this policy has ended stay ended.
    ///
    /// # Errors
    /// If the lifetime is too long.
    pub fn changed(self, change: LinkPolicyChange, now_ms: u64) -> Result<String, IdentityError> {
        if change.max_lifetime_seconds.is_some_and(|seconds| seconds > LIFETIME_SECONDS_MAX) {
            return invalid("the longest lifetime of links must be at most 100 years: give 0 for no limit");
        }
        let expired_before_ms = self.lifetime_ms().map_or(0, |lifetime| now_ms.saturating_sub(lifetime));
        let next = Self {
            disabled: change.enabled.map_or(self.disabled, |enabled| !enabled),
            require_password: change.require_password.unwrap_or(self.require_password),
            max_lifetime_seconds: change
                .max_lifetime_seconds
                .or(self.max_lifetime_seconds)
                .filter(|seconds| *seconds > 0),
            ended_before_ms: self.ended_before_ms.max(if self.disabled { now_ms } else { expired_before_ms }),
            unprotected_ended_before_ms: self.unprotected_ended_before_ms.max(if self.require_password {
                now_ms
            } else {
                0
            }),
        };
        serde_json::to_string(&next).map_err(|error| IdentityError::Invalid(error.to_string()))
    }
}

/// Refuses a policy while older gateways, which would ignore it, are running.
///
/// # Errors
/// During a rolling upgrade.
pub async fn require_support(meta: &Meta) -> Result<(), IdentityError> {
    require_version(meta, SHARE_ISSUERS).await
}

/// Changes the cluster's policy.
///
/// # Errors
/// If the change is not valid, or during a rolling upgrade.
pub async fn change_cluster(meta: &Meta, wanted: LinkPolicyChange, now_ms: u64) -> Result<(), IdentityError> {
    require_support(meta).await?;
    change(meta, |records| {
        let text = LinkPolicy::of_cluster(records).changed(wanted, now_ms)?;
        records.insert(RECORD.to_owned(), text);
        Ok(())
    })
    .await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_that_a_policy_ended_do_not_return() {
        let link = |created_ms| Link {
            path: Vec::new(),
            creator: "ann".to_owned(),
            created_ms,
            password: None,
            until_ms: None,
            downloads: None,
        };
        let works = |policy: LinkPolicy, link: Link| {
            policy.allows(&link) && policy.expiry_ms(&link).is_none_or(|until| 9000 < until)
        };
        let after = |policy: LinkPolicy, change, now_ms| {
            LinkPolicy::parse(Some(&policy.changed(change, now_ms).expect("a valid change")))
        };
        let keep = LinkPolicyChange::default();
        let lift = LinkPolicyChange {
            enabled: Some(true),
            require_password: Some(false),
            max_lifetime_seconds: Some(0),
        };
        assert!(works(LinkPolicy::default(), link(1000)));
        for change in [
            LinkPolicyChange { enabled: Some(false), ..keep },
            LinkPolicyChange { require_password: Some(true), ..keep },
            LinkPolicyChange { max_lifetime_seconds: Some(2), ..keep },
        ] {
            let strict = after(LinkPolicy::default(), change, 2000);
            assert!(!works(LinkPolicy::default().and(strict), link(1000)), "{change:?}");
            let lifted = after(strict, lift, 8000);
            assert!(!works(lifted, link(1000)), "{change:?}");
            assert!(works(lifted, link(lifted.creation_ms(7000))), "{change:?}");
        }
    }
}
