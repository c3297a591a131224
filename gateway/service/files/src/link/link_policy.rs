//! The link policy of a space, as its users read it and its owner sets it.

use crate::{LinkPolicy, LinkPolicyChange, Space, fail};
use holdfast_gateway_bucket::{
    ErrorKind, GatewayError, Result,
    grants::{ADMIN_LINK_POLICY, OWNER_LINK_POLICY, link_policy, stored_link_policy},
};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::link_policy::require_support;

/// A client that asks for the longest lifetime computes the expiry time with its own clock.
const CLOCK_SKEW_MS: u64 = 5 * 60 * 1000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LinkPolicies {
    /// What links must obey: both of the others.
    pub effective: LinkPolicy,
    /// What administrators have set for the cluster and for this space.
    pub administrators: LinkPolicy,
    pub owner: LinkPolicy,
    /// Whether the caller may change the owner's policy.
    pub may_change: bool,
}

impl Space {
    /// # Errors
    /// If the caller may not make links here.
    pub fn link_policies(&self) -> Result<LinkPolicies> {
        self.require_sharer()?;
        let identities = self.gateway().identities.directory.now();
        let cluster = LinkPolicy::of_cluster(&identities.records);
        Ok(LinkPolicies {
            effective: link_policy(&identities, &self.bucket),
            administrators: cluster.and(stored_link_policy(&self.bucket, ADMIN_LINK_POLICY)),
            owner: stored_link_policy(&self.bucket, OWNER_LINK_POLICY),
            // Team members cannot change the settings of their space.
            may_change: !self.auth.is_cross_account(),
        })
    }

    /// Changes the owner's link policy of the whole bucket. It cannot allow what administrators forbid.
    ///
    /// # Errors
    /// If the caller is not the owner, the change is not valid, or the cluster is being upgraded.
    pub async fn change_link_policy(&self, change: LinkPolicyChange) -> Result<()> {
        let mut details = Vec::new();
        details.extend(change.enabled.map(|value| ("enabled", value.to_string())));
        details.extend(change.require_password.map(|value| ("require_password", value.to_string())));
        details.extend(change.max_lifetime_seconds.map(|value| ("max_lifetime_seconds", value.to_string())));
        let work = async {
            let policies = self.link_policies()?;
            if !policies.may_change {
                return fail(
                    ErrorKind::Denied,
                    "only the owner of a space or an administrator can change its link policy",
                );
            }
            require_support(self.gateway().meta()).await?;
            let text = policies.owner.changed(change, unix_ms())?;
            let command = self.bucket.set_document(OWNER_LINK_POLICY, Some(text))?;
            self.gateway().engine.run(command).await.map(drop).map_err(GatewayError::from)
        };
        self.audited("link.policy", details, work).await
    }

    /// The creation time and the expiry time of a link; `created_ms` is `None` for a new one. Without an expiry time of
    /// its own, it gets the longest lifetime.
    pub(crate) fn apply_link_policy(
        &self,
        password: Option<&str>,
        until_ms: Option<u64>,
        created_ms: Option<u64>,
    ) -> Result<(u64, Option<u64>)> {
        let policy = self.link_policies()?.effective;
        if policy.disabled {
            let text =
                "public links are turned off for this space: share with a user, or ask an administrator";
            return fail(ErrorKind::Denied, text);
        }
        if policy.require_password && password.is_none_or(str::is_empty) {
            return fail(ErrorKind::Invalid, "links in this space must have a password: set one");
        }
        let created_ms = created_ms.unwrap_or_else(|| policy.creation_ms(unix_ms()));
        let latest = policy.latest_expiry_ms(created_ms);
        if until_ms.zip(latest).is_some_and(|(until, latest)| until > latest.saturating_add(CLOCK_SKEW_MS)) {
            let longest = match policy.max_lifetime_seconds.unwrap_or_default() {
                seconds @ 172_800.. => format!("{} days", seconds / 86_400),
                seconds @ 7200.. => format!("{} hours", seconds / 3600),
                seconds @ 120.. => format!("{} minutes", seconds / 60),
                seconds => format!("{seconds} seconds"),
            };
            let text =
                format!("links in this space can last at most {longest}: choose an earlier expiry time");
            return fail(ErrorKind::Invalid, text);
        }
        Ok((created_ms, until_ms.into_iter().chain(latest).min()))
    }
}
