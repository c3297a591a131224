//! A state file as JSON, with the secrets and documents that the file only names.

use crate::{AdminError, links::LinkRulesChange, quotas::BucketQuotaChange};
use holdfast_gateway_identity::{
    OWNER,
    discovery::Discovery,
    link_policy::LinkPolicyChange,
    rate_limits::{LimitKind, RateLimit},
    teams::TeamRole,
};
use holdfast_server_config::{
    flags::Quota,
    state::{self, State},
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use utoipa::ToSchema;

/// The records that should exist, by name. A setting that is null or absent is left as it is.
#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct DeclaredState {
    /// Policy documents.
    policies: BTreeMap<String, String>,
    users: BTreeMap<String, DeclaredUser>,
    /// By access key.
    keys: BTreeMap<String, DeclaredKey>,
    buckets: BTreeMap<String, DeclaredBucket>,
    /// The link policy of the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    links: Option<LinkRulesChange>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    limits: Vec<DeclaredLimit>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    groups: BTreeMap<String, DeclaredGroup>,
    /// The documents of the root account's managed policies.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    iam_policies: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    iam_users: BTreeMap<String, DeclaredIamUser>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    iam_groups: BTreeMap<String, DeclaredIamGroup>,
    /// Whom users can find.
    #[serde(skip_serializing_if = "Option::is_none")]
    discovery: Option<Discovery>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct DeclaredGroup {
    /// All members, except those that a sign-on provider adds.
    members: Option<BTreeSet<String>>,
    /// In bytes.
    quota: Option<u64>,
    /// Removes the quota.
    #[serde(default)]
    no_quota: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct DeclaredIamUser {
    /// The names of all attached policies.
    policies: Option<BTreeSet<String>>,
    disabled: Option<bool>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct DeclaredIamGroup {
    /// The names of all attached policies.
    policies: Option<BTreeSet<String>>,
    members: Option<BTreeSet<String>>,
}

/// It replaces the stored limit, and removes it if it has no rate.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct DeclaredLimit {
    kind: LimitKind,
    name: String,
    requests_per_second: Option<u64>,
    bytes_per_second: Option<u64>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct DeclaredUser {
    display_name: Option<String>,
    /// Set only if the user has no password.
    password: Option<String>,
    administrator: Option<bool>,
    disabled: Option<bool>,
    /// In bytes.
    quota: Option<u64>,
    /// Removes the quota.
    #[serde(default)]
    no_quota: bool,
    policies: Option<BTreeSet<String>>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct DeclaredKey {
    /// A user, or `holdfast:NAME` for an IAM user of the root account.
    user: String,
    secret_key: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct DeclaredBucket {
    /// A user, `group:NAME` for a team space, or `holdfast` for the root key.
    owner: Option<String>,
    versioning: Option<bool>,
    object_lock: Option<bool>,
    /// `standard` or `large`.
    chunk_size: Option<String>,
    /// An empty text removes the policy.
    policy: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    quota: Option<BucketQuotaChange>,
    #[serde(skip_serializing_if = "Option::is_none")]
    links: Option<LinkRulesChange>,
    /// By their names in the reference of bucket settings. An empty text removes one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    settings: BTreeMap<String, String>,
    /// For each listed role of a team space, all users and groups that have it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = BTreeMap<String, Vec<String>>)]
    roles: BTreeMap<TeamRole, BTreeSet<String>>,
}

/// `None` if nothing is declared, so that older servers accept the request.
fn declared_links(change: LinkPolicyChange) -> Option<LinkRulesChange> {
    let LinkPolicyChange { enabled, require_password, max_lifetime_seconds } = change;
    (enabled.is_some() || require_password.is_some() || max_lifetime_seconds.is_some())
        .then_some(LinkRulesChange { enabled, require_password, max_lifetime_seconds })
}

fn link_change(declared: Option<LinkRulesChange>) -> LinkPolicyChange {
    let LinkRulesChange { enabled, require_password, max_lifetime_seconds } = declared.unwrap_or_default();
    LinkPolicyChange { enabled, require_password, max_lifetime_seconds }
}

fn wanted_quota(limit: Option<u64>, removes: bool) -> Option<Quota> {
    (limit.is_some() || removes).then_some(Quota(limit))
}

fn map_values<A, B>(map: BTreeMap<String, A>, convert: impl Fn(A) -> B) -> BTreeMap<String, B> {
    map.into_iter().map(|(name, value)| (name, convert(value))).collect()
}

impl From<State> for DeclaredState {
    fn from(state: State) -> Self {
        Self {
            policies: state.policies,
            users: map_values(state.users, |user| DeclaredUser {
                display_name: user.display_name,
                password: user.password,
                administrator: user.administrator,
                disabled: user.disabled,
                quota: user.quota.and_then(|quota| quota.0),
                no_quota: user.quota == Some(Quota(None)),
                policies: user.policies,
            }),
            keys: map_values(state.keys, |key| DeclaredKey { user: key.user, secret_key: key.secret }),
            buckets: map_values(state.buckets, |bucket| DeclaredBucket {
                owner: bucket.owner,
                versioning: bucket.versioning,
                object_lock: bucket.object_lock,
                chunk_size: bucket.chunker.map(|chunker| chunker.name().to_owned()),
                policy: bucket.policy,
                quota: bucket
                    .quota
                    .or(bucket.quota_objects)
                    .map(|_| BucketQuotaChange::new(bucket.quota, bucket.quota_objects)),
                links: declared_links(bucket.links),
                settings: bucket.settings,
                roles: bucket.roles,
            }),
            groups: map_values(state.groups, |group| DeclaredGroup {
                members: group.members,
                quota: group.quota.and_then(|quota| quota.0),
                no_quota: group.quota == Some(Quota(None)),
            }),
            iam_policies: state.iam.policies,
            iam_users: map_values(state.iam.users, |user| DeclaredIamUser {
                policies: user.policies,
                disabled: user.disabled,
            }),
            iam_groups: map_values(state.iam.groups, |group| DeclaredIamGroup {
                policies: group.policies,
                members: group.members,
            }),
            discovery: state.discovery,
            links: declared_links(state.links),
            limits: Vec::from_iter(state.limits.into_iter().map(|limit| DeclaredLimit {
                kind: limit.kind,
                name: limit.name,
                requests_per_second: limit.rates.requests_per_second,
                bytes_per_second: limit.rates.bytes_per_second,
            })),
        }
    }
}

impl TryFrom<DeclaredState> for State {
    type Error = AdminError;

    fn try_from(declared: DeclaredState) -> Result<Self, AdminError> {
        let mut buckets = BTreeMap::new();
        for (name, bucket) in declared.buckets {
            let DeclaredBucket {
                owner,
                versioning,
                object_lock,
                chunk_size,
                policy,
                quota,
                links,
                settings,
                roles,
            } = bucket;
            let BucketQuotaChange { bytes, objects, no_bytes, no_objects } = quota.unwrap_or_default();
            let (quota, quota_objects) = (wanted_quota(bytes, no_bytes), wanted_quota(objects, no_objects));
            let chunker = chunk_size.map(|text| text.parse()).transpose();
            let chunker = chunker.map_err(|error| AdminError::invalid(format!("bucket {name}: {error}")))?;
            let owner = owner.map(|owner| if owner == OWNER { String::new() } else { owner });
            buckets.insert(
                name,
                state::Bucket {
                    owner,
                    versioning,
                    object_lock,
                    chunker,
                    policy,
                    quota,
                    quota_objects,
                    links: link_change(links),
                    settings,
                    roles,
                },
            );
        }
        let state = Self {
            left_out: BTreeSet::new(),
            policies: declared.policies,
            users: map_values(declared.users, |user| state::User {
                display_name: user.display_name,
                password: user.password,
                administrator: user.administrator,
                disabled: user.disabled,
                quota: wanted_quota(user.quota, user.no_quota),
                policies: user.policies,
            }),
            keys: map_values(declared.keys, |key| state::Key { user: key.user, secret: key.secret_key }),
            buckets,
            groups: map_values(declared.groups, |group| state::Group {
                members: group.members,
                quota: wanted_quota(group.quota, group.no_quota),
            }),
            iam: state::Iam {
                policies: declared.iam_policies,
                users: map_values(declared.iam_users, |user| state::IamUser {
                    policies: user.policies,
                    disabled: user.disabled,
                }),
                groups: map_values(declared.iam_groups, |group| state::IamGroup {
                    policies: group.policies,
                    members: group.members,
                }),
            },
            discovery: declared.discovery,
            links: link_change(declared.links),
            limits: Vec::from_iter(declared.limits.into_iter().map(|limit| {
                let DeclaredLimit { kind, name, requests_per_second, bytes_per_second } = limit;
                state::Limit { kind, name, rates: RateLimit { requests_per_second, bytes_per_second } }
            })),
        };
        state.validate().map_err(AdminError::invalid)?;
        Ok(state)
    }
}
