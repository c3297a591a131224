//! A state file as JSON, with the secrets and documents that the file only names.

use crate::AdminError;
use holdfast_gateway_identity::OWNER;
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
    user: String,
    secret_key: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct DeclaredBucket {
    /// A user, or `holdfast` for the root key.
    owner: Option<String>,
    versioning: Option<bool>,
    object_lock: Option<bool>,
    /// `standard` or `large`.
    chunk_size: Option<String>,
    /// An empty text removes the policy.
    policy: Option<String>,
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
            }),
        }
    }
}

impl TryFrom<DeclaredState> for State {
    type Error = AdminError;

    fn try_from(declared: DeclaredState) -> Result<Self, AdminError> {
        let mut buckets = BTreeMap::new();
        for (name, DeclaredBucket { owner, versioning, object_lock, chunk_size, policy }) in declared.buckets
        {
            let chunker = chunk_size.map(|text| text.parse()).transpose();
            let chunker = chunker.map_err(|error| AdminError::invalid(format!("bucket {name}: {error}")))?;
            let owner = owner.map(|owner| if owner == OWNER { String::new() } else { owner });
            buckets.insert(name, state::Bucket { owner, versioning, object_lock, chunker, policy });
        }
        let state = Self {
            policies: declared.policies,
            users: map_values(declared.users, |user| state::User {
                display_name: user.display_name,
                password: user.password,
                administrator: user.administrator,
                disabled: user.disabled,
                quota: (user.quota.is_some() || user.no_quota).then_some(Quota(user.quota)),
                policies: user.policies,
            }),
            keys: map_values(declared.keys, |key| state::Key { user: key.user, secret: key.secret_key }),
            buckets,
        };
        state.validate().map_err(AdminError::invalid)?;
        Ok(state)
    }
}
