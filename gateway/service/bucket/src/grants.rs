//! When shares and public links are in force. Gateways and the admin API use the same rules.

use crate::BucketView;
use holdfast_core::ids::BucketId;
use holdfast_gateway_identity::{Identities, link_policy::LinkPolicy, teams::TeamRole};
use holdfast_meta_raft_machine::records::Link;

/// The bucket's document with the link policy that administrators set.
pub const ADMIN_LINK_POLICY: &str = "link-policy";

/// The bucket's document with the link policy that its owner sets. It is separate, so that it can only add restrictions.
pub const OWNER_LINK_POLICY: &str = "owner-link-policy";

/// The document of a team space with its [`Sharing`].
pub const SHARING: &str = "sharing";

/// Who issues the new shares and links of a team space.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sharing {
    /// Each manager, in the manager's own name.
    #[default]
    Personal,
    /// The managers, in the team's name.
    Team,
    /// The managers and the editors, in the team's name.
    Editors,
}

impl Sharing {
    pub fn name(self) -> &'static str {
        match self {
            Self::Personal => "personal",
            Self::Team => "team",
            Self::Editors => "editors",
        }
    }

    pub fn parse(text: &str) -> Option<Self> {
        [Self::Personal, Self::Team, Self::Editors].into_iter().find(|sharing| sharing.name() == text)
    }

    /// The meaning of a stored document.
    pub fn of(text: Option<&String>) -> Self {
        text.and_then(|text| Self::parse(text)).unwrap_or_default()
    }
}

/// Whether `issuer` can give access to a bucket of `owner` now: it is that owner or a manager of that team space, and is
/// enabled. The shares and links of any other issuer are suspended.
pub fn may_issue(identities: &Identities, bucket: BucketId, owner: &str, issuer: &str) -> bool {
    let acts_for_owner = || {
        identities.principal(issuer).is_some_and(|user| {
            user.canonical == owner || user.team_role(bucket, owner) == Some(TeamRole::Manager)
        })
    };
    identities.is_enabled(owner) && (issuer == owner || acts_for_owner())
}

/// Whether a user owns the bucket or manages it for its team, and so needs no share of it.
pub fn manages(identities: &Identities, user: &str, bucket: BucketId, owner: &str) -> bool {
    user == owner
        || identities.principal(user).and_then(|user| user.team_role(bucket, owner))
            == Some(TeamRole::Manager)
}

/// One of the bucket's own link policies.
pub fn stored_link_policy(bucket: &BucketView, document: &str) -> LinkPolicy {
    LinkPolicy::parse(bucket.config.documents.get(document))
}

/// What the cluster, the administrators and the owner all allow for the links of a bucket.
pub fn link_policy(identities: &Identities, bucket: &BucketView) -> LinkPolicy {
    LinkPolicy::of_cluster(&identities.records)
        .and(stored_link_policy(bucket, ADMIN_LINK_POLICY))
        .and(stored_link_policy(bucket, OWNER_LINK_POLICY))
}

/// Whether a link is in force at `at_ms`. Each file is still authorized as the link's creator.
pub fn link_is_active(identities: &Identities, bucket: &BucketView, link: &Link, at_ms: u64) -> bool {
    let policy = link_policy(identities, bucket);
    may_issue(identities, bucket.bucket.id, &bucket.config.owner, &link.creator)
        && !holdfast_meta_raft_machine::trash::is_suspended(&link.path)
        && policy.allows(link)
        && policy.expiry_ms(link).is_none_or(|until| at_ms < until)
}
