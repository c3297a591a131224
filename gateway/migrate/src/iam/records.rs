//! Turns a MinIO export into identity records, and compares them with the stored ones.
//!
//! A user whose policies cannot all be carried over gets no rights at all, because the missing policy may be a denial.

use super::{
    Export,
    export::{Mapping, ServiceAccount},
    policy::{Translated, has_statements, translate},
};
use crate::{Report, listing::parse_time};
use holdfast_gateway_common::clock::rfc3339_s;
use holdfast_gateway_identity::{
    Key, Records,
    change::check_name,
    iam::{Entity, Kind, Managed, arn, new_id, record_key},
};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Marks the entities that a later run may change or remove.
const TAG: (&str, &str) = ("migrated-from", "minio");

const FULL_ACCESS: &str = "arn:aws:iam::aws:policy/AmazonS3FullAccess";

pub struct Context<'a> {
    pub account: &'a str,
    pub stored: &'a Records,
    pub root_keys: &'a [String],
    /// Taken for MinIO's root user, unless the export lists it as a user.
    pub source_key: &'a str,
    pub now_ms: u64,
}

struct Planner<'a> {
    export: &'a Export,
    context: &'a Context<'a>,
    report: &'a Report,
    /// In the order of writing, so that no key works before its user's policies do.
    records: Vec<(String, String)>,
    taken: BTreeSet<String>,
    /// The policies that are carried over, by name.
    policies: BTreeMap<&'a str, Translated>,
    /// The IAM users that stand for each MinIO user: itself, and its service accounts that have limits.
    users: BTreeMap<&'a str, Vec<String>>,
}

/// The records to write, and with `None` those that an earlier run wrote and the export no longer has.
pub fn plan(export: &Export, context: &Context<'_>, report: &Report) -> Vec<(String, Option<String>)> {
    let (records, taken, policies, users) = Default::default();
    let mut planner = Planner { export, context, report, records, taken, policies, users };
    planner.add_policies();
    let mut keys = planner.add_users();
    keys.extend(
        export
            .service_accounts
            .iter()
            .filter_map(|(access, account)| planner.add_service_account(access, account)),
    );
    planner.add_groups();
    keys.into_iter().for_each(|(access, key)| planner.add_key(access, key));
    let external = export.user_policies.keys().chain(export.external_policies.keys());
    for name in external.filter(|name| !export.users.contains_key(*name)) {
        planner.problem("user", name, "it is not carried over: it signs in through LDAP or OpenID Connect");
    }
    // Keys are removed before their users, and users before their policies.
    let stored = [
        "key/".to_owned(),
        format!("iam/{}/user/", context.account),
        format!("iam/{}/group/", context.account),
        format!("iam/{}/policy/", context.account),
    ];
    let stored = stored
        .iter()
        .flat_map(|prefix| context.stored.below(prefix).map(move |(name, _)| format!("{prefix}{name}")));
    let removed: Vec<_> = stored
        .filter(|key| !planner.taken.contains(key) && planner.is_imported(key))
        .map(|key| (key, None))
        .collect();
    let changed = planner.records.into_iter().filter(|(key, text)| context.stored.get(key) != Some(text));
    removed.into_iter().chain(changed.map(|(key, text)| (key, Some(text)))).collect()
}

/// A record's key as users know it, such as `user alice`.
pub fn title(key: &str) -> String {
    let mut parts = key.rsplit('/');
    let (name, kind) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
    format!("{kind} {name}")
}

impl<'a> Planner<'a> {
    fn problem(&self, kind: &str, name: &str, text: impl Into<String>) {
        self.report.problem(&format!("{kind} {name}"), None, text.into());
    }

    fn stored<T: DeserializeOwned>(&self, key: &str) -> Option<T> {
        self.context.stored.parse(key)
    }

    fn is_imported(&self, key: &str) -> bool {
        let account = self.context.account;
        let is_in_account = |record: &Value| {
            key.starts_with(&format!("iam/{account}/"))
                || record["user"].as_str().is_some_and(|user| user.starts_with(&format!("{account}:")))
        };
        ["iam/", "key/"].iter().any(|kind| key.starts_with(kind))
            && self
                .stored::<Value>(key)
                .is_some_and(|record| record["tags"][TAG.0] == TAG.1 && is_in_account(&record))
    }

    /// Reserves the record of an entity or a key, or reports why its name cannot be used.
    fn claim(&mut self, kind: &str, name: &str, key: &str) -> bool {
        let obstacle = match check_name(name) {
            Err(error) => error.to_string(),
            Ok(()) if self.context.stored.contains_key(key) && !self.is_imported(key) => {
                "the name is already in use in Holdfast".to_owned()
            }
            Ok(()) if self.taken.insert(key.to_owned()) => return true,
            Ok(()) => "its name differs from another name only in case".to_owned(),
        };
        self.problem(kind, name, format!("it is not carried over: {obstacle}"));
        false
    }

    fn push(&mut self, key: String, record: &impl Serialize) {
        self.records.extend(serde_json::to_string(record).ok().map(|text| (key, text)));
    }

    fn add_policies(&mut self) {
        let export = self.export;
        let mappings = export.user_policies.values().chain(export.group_policies.values());
        let used: BTreeSet<&str> = mappings.flat_map(names).collect();
        for (name, policy) in &export.policies {
            let is_built_in =
                ["consoleAdmin", "diagnostics", "readonly", "readwrite", "writeonly"].contains(&&**name);
            if (used.contains(&**name) || !is_built_in)
                && let Some(translated) = self.add_policy(name, policy)
            {
                self.policies.insert(name, translated);
            }
        }
    }

    fn add_policy(&mut self, name: &str, policy: &Value) -> Option<Translated> {
        let refused = |error| self.problem("policy", name, format!("it is not carried over: {error}"));
        let translated = translate(policy).map_err(refused).ok()?;
        let key = record_key(self.context.account, "policy", name);
        if !self.claim("policy", name, &key) {
            return None;
        }
        if !translated.dropped.is_empty() {
            self.problem(
                "policy",
                name,
                format!("Holdfast does not have these actions: {}", translated.dropped.join(", ")),
            );
        }
        let (old, now_ms) = (self.stored::<Managed>(&key), self.context.now_ms);
        let managed =
            old.clone().filter(|old| old.document() == translated.document).unwrap_or_else(|| Managed {
                name: name.to_owned(),
                path: "/".to_owned(),
                id: old.map_or_else(|| new_id("ANPA"), |old| old.id),
                description: String::new(),
                created_ms: now_ms,
                updated_ms: now_ms,
                versions: [(1, (translated.document.clone(), now_ms))].into(),
                default: 1,
                tags: [(TAG.0.to_owned(), TAG.1.to_owned())].into(),
            });
        self.push(key, &managed);
        Some(translated)
    }

    fn policy_arn(&self, name: &str) -> String {
        arn(self.context.account, "policy", "/", name)
    }

    /// MinIO ignores the name of a policy that does not exist.
    fn attached(&self, mapping: Option<&'a Mapping>) -> Vec<&'a str> {
        mapping.into_iter().flat_map(names).filter(|name| self.export.policies.contains_key(*name)).collect()
    }

    fn entity(&self, kind: Kind, name: &str, mapping: Option<&'a Mapping>) -> Entity {
        let old = self.stored::<Entity>(&record_key(self.context.account, kind, name));
        let id = old.as_ref().map_or_else(|| new_id(kind.id_prefix()), |old| old.id.clone());
        let created_ms = old.as_ref().map_or(self.context.now_ms, |old| old.created_ms);
        // A user who was disabled in Holdfast stays disabled.
        let disabled = old.as_ref().is_some_and(|old| old.disabled);
        let (carried, lost): (Vec<&str>, Vec<&str>) =
            self.attached(mapping).into_iter().partition(|name| self.policies.contains_key(name));
        // Inline policies and a boundary that were added in Holdfast stay, because they may restrict the user.
        let (mut policies, mut boundary) = old.map(|old| (old.policies, old.boundary)).unwrap_or_default();
        policies.retain(|name, _| !["expiration", "incomplete-migration"].contains(&&**name));
        boundary.take_if(|arn| *arn == self.policy_arn(&format!("limit-{name}")));
        if !lost.is_empty() {
            self.problem(
                &kind.to_string(),
                name,
                format!("all access is denied, because the policy {} is missing", lost.join(", ")),
            );
            policies.insert("incomplete-migration".to_owned(), deny_all(None));
        }
        Entity {
            name: name.to_owned(),
            path: "/".to_owned(),
            id,
            created_ms,
            policies,
            attached: carried.into_iter().map(|name| self.policy_arn(name)).collect(),
            tags: [(TAG.0.to_owned(), TAG.1.to_owned())].into(),
            members: BTreeSet::new(),
            trust: None,
            description: String::new(),
            session_max_s: 0,
            boundary,
            disabled,
        }
    }

    fn key(&self, user: &str, secret: &str, is_enabled: bool) -> Key {
        let user = format!("{}:{user}", self.context.account);
        Key {
            user,
            secret: secret.to_owned(),
            created_ms: self.context.now_ms,
            disabled: !is_enabled,
            issuer: None,
        }
    }

    /// A MinIO user's name is also its access key.
    fn add_users(&mut self) -> Vec<(&'a str, Key)> {
        let mut keys = Vec::new();
        for (name, user) in &self.export.users {
            let key = record_key(self.context.account, Kind::User, name);
            if self.claim("user", name, &key) {
                self.push(key, &self.entity(Kind::User, name, self.export.user_policies.get(name)));
                self.users.insert(name, vec![name.clone()]);
                keys.push((&**name, self.key(name, &user.secret_key, user.status == "enabled")));
            }
        }
        keys
    }

    /// A service account becomes another key of its parent. With limits of its own, or under root, it becomes a user.
    fn add_service_account(
        &mut self,
        access: &'a str,
        account: &'a ServiceAccount,
    ) -> Option<(&'a str, Key)> {
        let parent = self.export.users.get(&account.parent);
        let is_under_root = parent.is_none() && account.parent == self.context.source_key;
        if !is_under_root && !self.users.contains_key(&*account.parent) {
            self.problem(
                "key",
                access,
                format!("it is not carried over, because its user {} was not carried over", account.parent),
            );
            return None;
        }
        let is_enabled = ["on", "enabled"].contains(&&*account.status)
            && parent.is_none_or(|user| user.status == "enabled");
        let limit = account.session_policy.as_ref().filter(|policy| has_statements(policy));
        let expires_ms = account.expiration.as_deref().and_then(parse_time).filter(|ms| *ms > 0);
        if !is_under_root && limit.is_none() && expires_ms.is_none() {
            return Some((access, self.key(&account.parent, &account.secret_key, is_enabled)));
        }
        let key = record_key(self.context.account, Kind::User, access);
        if !self.claim("user", access, &key) {
            return None;
        }
        let mut user = self.entity(Kind::User, access, self.export.user_policies.get(&account.parent));
        user.attached.extend(is_under_root.then(|| FULL_ACCESS.to_owned()));
        user.policies.extend(expires_ms.map(|ms| ("expiration".to_owned(), deny_all(Some(ms)))));
        if let Some(limit) = limit {
            let name = format!("limit-{access}");
            match self.add_policy(&name, limit) {
                Some(_) => user.boundary = Some(self.policy_arn(&name)),
                None => drop(user.policies.insert("incomplete-migration".to_owned(), deny_all(None))),
            }
        }
        if self.names_the_user(&account.parent, limit) {
            self.problem(
                "key",
                access,
                "all access is denied, because its policies use ${aws:username}, which has a different value in Holdfast",
            );
            user.policies.insert("incomplete-migration".to_owned(), deny_all(None));
        }
        self.push(key, &user);
        self.users.entry(&account.parent).or_default().push(access.to_owned());
        Some((access, self.key(access, &account.secret_key, is_enabled)))
    }

    /// Whether a policy of a service account depends on its parent's name.
    fn names_the_user(&self, parent: &str, limit: Option<&Value>) -> bool {
        let export = self.export;
        let groups = export
            .groups
            .iter()
            .filter(|(_, group)| group.members.iter().flatten().any(|member| member == parent));
        let mappings =
            groups.map(|(name, _)| export.group_policies.get(name)).chain([export.user_policies.get(parent)]);
        let policies =
            mappings.flat_map(|mapping| self.attached(mapping)).filter_map(|name| export.policies.get(name));
        policies.chain(limit).any(|policy| policy.to_string().contains("aws:username"))
    }

    fn add_groups(&mut self) {
        for (name, group) in &self.export.groups {
            let members = group.members.iter().flatten().filter_map(|member| self.users.get(&**member));
            let members: BTreeSet<String> = members.flatten().cloned().collect();
            let mapping = self.export.group_policies.get(name).filter(|_| group.status == "enabled");
            // MinIO allows any group name. Leaving a group out could drop a denial.
            let is_usable = |name: &str| {
                let key = record_key(self.context.account, Kind::Group, name);
                check_name(name).is_ok()
                    && !self.taken.contains(&key)
                    && (!self.context.stored.contains_key(&key) || self.is_imported(&key))
            };
            let new_name = match is_usable(name) {
                true => name.clone(),
                false => format!("minio-{}", &blake3::hash(name.as_bytes()).to_hex()[..12]),
            };
            if new_name != *name {
                self.problem(
                    "group",
                    name,
                    format!("its name is taken or not valid, so it is renamed to {new_name}"),
                );
            }
            let key = record_key(self.context.account, Kind::Group, &new_name);
            self.taken.insert(key.clone());
            self.push(key, &Entity { members, ..self.entity(Kind::Group, &new_name, mapping) });
        }
    }

    fn add_key(&mut self, access: &str, mut key: Key) {
        let record = format!("key/{access}");
        if self.context.root_keys.iter().any(|root| root == access) {
            return self.problem("key", access, "it is not carried over: it is Holdfast's root key");
        }
        if self.claim("key", access, &record) {
            key.created_ms = self.stored::<Key>(&record).map_or(key.created_ms, |old| old.created_ms);
            // The IAM API drops this mark when it changes the key, which then is no longer the import's.
            let mut marked = json!(key);
            marked["tags"] = json!({ TAG.0: TAG.1 });
            self.push(record, &marked);
        }
    }
}

fn names(mapping: &Mapping) -> impl Iterator<Item = &str> {
    mapping.policy.split(',').map(str::trim).filter(|name| !name.is_empty())
}

/// A policy that denies everything, from a time on if one is given.
fn deny_all(from_ms: Option<u64>) -> String {
    let mut statement = json!({"Effect": "Deny", "Action": "*", "Resource": "*"});
    if let Some(from_ms) = from_ms {
        statement["Condition"] = json!({"DateGreaterThanEquals": {"aws:CurrentTime": rfc3339_s(from_ms)}});
    }
    json!({"Version": "2012-10-17", "Statement": [statement]}).to_string()
}
