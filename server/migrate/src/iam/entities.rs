//! Builds the records of MinIO's users, groups, policies and service accounts, for the import and for `mc admin`.

use super::policy::{has_statements, translate};
use holdfast_gateway_identity::{
    iam::{Entity, Kind, Managed, new_id},
    minio::{MinioUser, Service},
};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The policy of root's service accounts.
pub const FULL_ACCESS: &str = "arn:aws:iam::aws:policy/AmazonS3FullAccess";

/// The name of the inline policy of a disabled group.
const GROUP_DISABLED: &str = "group-disabled";

/// In MinIO, the members of a disabled group lose all rights, including those of their own policies.
pub fn set_group_disabled(group: &mut Entity, disabled: bool) {
    let denial = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Action":"*","Resource":"*"}]}"#;
    group.policies.remove(GROUP_DISABLED);
    group.policies.extend(disabled.then(|| (GROUP_DISABLED.to_owned(), denial.to_owned())));
}

pub fn is_group_disabled(group: &Entity) -> bool {
    group.policies.contains_key(GROUP_DISABLED)
}

/// The owner of a service account.
#[derive(Clone, Copy)]
pub enum Parent<'a> {
    /// An IAM user of the same account, which is no service account itself.
    User(&'a Entity),
    /// The root user, by its name. The service account has all S3 rights.
    Root(&'a str),
    /// A directory user. The caller attaches its policies to the service account.
    External(&'a str),
}

/// A user or a group without policies. The access key of a user is its name.
pub fn new_entity(kind: Kind, name: &str, now_ms: u64) -> Entity {
    Entity {
        name: name.to_owned(),
        path: "/".to_owned(),
        id: new_id(kind.id_prefix()),
        created_ms: now_ms,
        policies: BTreeMap::new(),
        attached: BTreeSet::new(),
        tags: BTreeMap::new(),
        members: BTreeSet::new(),
        trust: None,
        description: String::new(),
        session_max_s: 0,
        boundary: None,
        disabled: false,
        minio: (kind == Kind::User).then(|| MinioUser { username: name.to_owned(), service: None }),
    }
}

/// Turns `user`, whose name is the access key, into a service account. Sets `service.parent_id`.
pub fn make_service_account(user: &mut Entity, parent: Parent<'_>, service: Service) {
    let (username, parent_id) = match parent {
        Parent::User(parent) => (parent.name.clone(), Some(parent.id.clone())),
        Parent::Root(name) | Parent::External(name) => (name.to_owned(), None),
    };
    user.attached.extend(matches!(parent, Parent::Root(_)).then(|| FULL_ACCESS.to_owned()));
    user.minio = Some(MinioUser { username, service: Some(Service { parent_id, ..service }) });
}

/// Sets the own policy of a service account; one without statements removes it. Returns the dropped actions.
///
/// # Errors
/// As [`translate`].
pub fn set_service_policy(service: &mut Service, policy: &Value) -> Result<Vec<String>, String> {
    let translated = has_statements(policy).then(|| translate(policy)).transpose()?;
    service.original = translated.as_ref().map(|translated| translated.original.clone());
    service.limit = translated.as_ref().map(|translated| translated.document.clone());
    Ok(translated.map(|translated| translated.dropped).unwrap_or_default())
}

/// The record of a policy that replaces `old`, and the dropped actions.
///
/// # Errors
/// As [`translate`].
pub fn managed_policy(
    name: &str,
    policy: &Value,
    old: Option<Managed>,
    now_ms: u64,
) -> Result<(Managed, Vec<String>), String> {
    let translated = translate(policy)?;
    let mut managed = old.unwrap_or_else(|| Managed {
        name: name.to_owned(),
        path: "/".to_owned(),
        id: new_id("ANPA"),
        description: String::new(),
        created_ms: now_ms,
        updated_ms: now_ms,
        versions: BTreeMap::new(),
        default: 1,
        tags: BTreeMap::new(),
        original: None,
    });
    if managed.document() != translated.document {
        managed.versions = [(1, (translated.document, now_ms))].into();
        (managed.default, managed.updated_ms) = (1, now_ms);
    }
    managed.original = Some(translated.original);
    Ok((managed, translated.dropped))
}

/// The document as it was given, or the current one if the policy was changed through the IAM API since.
pub fn original_document(managed: &Managed) -> &str {
    let is_current = |text: &&str| {
        let translated = serde_json::from_str::<Value>(text).ok().and_then(|policy| translate(&policy).ok());
        translated.is_some_and(|translated| translated.document == managed.document())
    };
    managed.original.as_deref().filter(is_current).unwrap_or(managed.document())
}
