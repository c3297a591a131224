//! Writes the IAM users, groups, policies and keys of the root account for `holdfast apply`.

use crate::{AdminError, minio};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::{
    IdentityError, Key, OWNER_ACCOUNT, Records,
    change::change,
    iam::{Entity, Kind, Managed, arn, built_in, new_id, record_key},
    root_key,
};
use holdfast_gateway_migrate::iam::entities::managed_policy;
use holdfast_meta_raft_machine::ask::AccessKeys;
use holdfast_meta_raft_server::Meta;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// The versions that the IAM API allows a policy.
const VERSIONS_MAX: usize = 5;

pub(super) enum IamStep {
    Policy(String),
    /// Creates the user or the group if it is missing. The policies are names.
    Entity {
        kind: Kind,
        policies: Option<BTreeSet<String>>,
        members: Option<BTreeSet<String>>,
    },
    Key {
        user: String,
        secret: String,
    },
}

pub(super) fn entity(records: &Records, kind: Kind, name: &str) -> Option<Entity> {
    records.parse(&record_key(OWNER_ACCOUNT, kind, name))
}

pub(super) fn policy(records: &Records, name: &str) -> Option<Managed> {
    records.parse(&record_key(OWNER_ACCOUNT, "policy", name))
}

/// The ARN of the root account's policy of this name, or else of the built-in one.
pub(super) fn policy_arn(records: &Records, name: &str) -> Option<String> {
    let own = policy(records, name).map(|policy| arn(OWNER_ACCOUNT, "policy", &policy.path, &policy.name));
    own.or_else(|| built_in().map(|(arn, _)| arn).find(|arn| arn.rsplit('/').next() == Some(name)))
}

/// The name that a key's record stores for an IAM user.
pub(super) fn holder(user: &str) -> String {
    format!("{OWNER_ACCOUNT}:{user}")
}

fn write(records: &mut Records, key: String, value: &impl Serialize) -> Result<(), IdentityError> {
    let text = serde_json::to_string(value).map_err(|error| IdentityError::Invalid(error.to_string()))?;
    records.insert(key, text);
    Ok(())
}

fn put_policy(records: &mut Records, name: &str, document: &str) -> Result<(), IdentityError> {
    let now = unix_ms();
    let mut stored = policy(records, name).unwrap_or_else(|| Managed {
        name: name.to_owned(),
        path: "/".to_owned(),
        id: new_id("ANPA"),
        description: String::new(),
        created_ms: now,
        updated_ms: now,
        versions: BTreeMap::new(),
        default: 0,
        tags: BTreeMap::new(),
        original: None,
    });
    stored.default = stored.versions.keys().next_back().map_or(1, |last| last.saturating_add(1));
    stored.versions.insert(stored.default, (document.to_owned(), now));
    stored.updated_ms = now;
    stored.original = None;
    if stored.versions.len() > VERSIONS_MAX {
        stored.versions.pop_first();
    }
    write(records, record_key(OWNER_ACCOUNT, "policy", name), &stored)
}

/// Stores MinIO's built-in policy of this name as `mc admin` does, unless the root account has a policy of the name.
fn store_minio_policy(records: &mut Records, name: &str) -> Result<(), IdentityError> {
    let Some(document) = minio::policies::built_in(name).filter(|_| policy(records, name).is_none()) else {
        return Ok(());
    };
    let (managed, _) = managed_policy(name, &document, None, unix_ms()).map_err(IdentityError::Invalid)?;
    write(records, record_key(OWNER_ACCOUNT, "policy", name), &managed)
}

/// A user or a group without policies. The fields that are left out have their defaults.
fn new_entity(kind: Kind, name: &str) -> Result<Entity, IdentityError> {
    let fields = serde_json::json!({ "name": name, "path": "/", "id": new_id(kind.id_prefix()), "created_ms": unix_ms() });
    serde_json::from_value(fields).map_err(|error| IdentityError::Invalid(error.to_string()))
}

impl IamStep {
    pub(super) async fn make(&self, meta: &Meta, name: &str, issuer: &str) -> Result<(), AdminError> {
        if matches!(self, Self::Key { .. }) {
            let (first, rotated) = (meta.ask(AccessKeys {}).await?, root_key::list(meta).await?);
            if first.iter().any(|key| key.access == name) || rotated.iter().any(|key| key.access == name) {
                return Err(IdentityError::Exists("access key").into());
            }
        }
        change(meta, |records| self.edit(records, name, issuer)).await?;
        Ok(())
    }

    fn edit(&self, records: &mut Records, name: &str, issuer: &str) -> Result<(), IdentityError> {
        match self {
            Self::Policy(document) => put_policy(records, name, document),
            Self::Entity { kind, policies, members } => {
                let mut stored = entity(records, *kind, name).map_or_else(|| new_entity(*kind, name), Ok)?;
                if let Some(policies) = policies {
                    policies.iter().try_for_each(|name| store_minio_policy(records, name))?;
                    let arns: Option<_> = policies.iter().map(|name| policy_arn(records, name)).collect();
                    stored.attached = arns.ok_or(IdentityError::Unknown("policy"))?;
                }
                if let Some(members) = members {
                    let users: Option<_> =
                        members.iter().map(|name| Some(entity(records, Kind::User, name)?.name)).collect();
                    stored.members = users.ok_or(IdentityError::Unknown("user"))?;
                }
                write(records, record_key(OWNER_ACCOUNT, *kind, name), &stored)
            }
            Self::Key { user, secret } => {
                let user =
                    holder(&entity(records, Kind::User, user).ok_or(IdentityError::Unknown("user"))?.name);
                if records.contains_key(&format!("key/{name}")) {
                    return Err(IdentityError::Exists("access key"));
                }
                let key = Key {
                    user,
                    secret: secret.clone(),
                    created_ms: unix_ms(),
                    disabled: false,
                    issuer: Some(issuer.to_owned()),
                };
                write(records, format!("key/{name}"), &key)
            }
        }
    }
}
