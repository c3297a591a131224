//! Turns a MinIO export into identity records, and compares them with the stored ones.
//!
//! A user whose policies cannot all be carried over gets no rights at all, because the missing policy may be a denial.

use super::{
    Export,
    entities::{Parent, make_service_account, managed_policy, new_entity, set_service_policy},
    export::{Mapping, ServiceAccount},
    renamed,
};
use crate::{Report, listing::parse_time};
use holdfast_gateway_identity::{
    Key, Records,
    change::check_name,
    iam::{Entity, Kind, Managed, arn, record_key},
    minio::Service,
};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Marks the entities that a later run may change or remove.
const TAG: (&str, &str) = ("migrated-from", "minio");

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
    policies: BTreeSet<&'a str>,
    /// The users that are carried over, by name.
    users: BTreeMap<&'a str, Entity>,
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
        let advice = "its sign-in through LDAP or OpenID Connect is not carried over: connect Holdfast to the provider, and give the user its policies there";
        planner.problem("user", name, advice);
    }
    for (name, mapping) in export.group_policies.iter().filter(|(name, _)| !export.groups.contains_key(*name))
    {
        let advice = format!(
            "it is a directory group, and only its members' access keys keep its policies: map it to {} in Holdfast's LDAP settings",
            mapping.policy
        );
        planner.problem("group", name, advice);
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
    let changed =
        planner.records.into_iter().filter(|(key, text)| context.stored.get(key).as_ref() != Some(text));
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
        let used: BTreeSet<&str> =
            mappings.chain(export.external_policies.values()).flat_map(names).collect();
        for (name, policy) in &export.policies {
            let is_built_in =
                ["consoleAdmin", "diagnostics", "readonly", "readwrite", "writeonly"].contains(&&**name);
            if (used.contains(&**name) || !is_built_in) && self.add_policy(name, policy).is_some() {
                self.policies.insert(name);
            }
        }
    }

    fn renamed(&self, kind: &str, name: &str, policy: &Value) -> Result<Value, String> {
        let (policy, warnings) = renamed::follow(policy, &self.export.renames)?;
        warnings.into_iter().for_each(|warning| self.problem(kind, name, warning));
        Ok(policy)
    }

    fn report_dropped(&self, kind: &str, name: &str, dropped: &[String]) {
        // The admin API reads these from the original policy.
        let dropped =
            Vec::from_iter(dropped.iter().map(String::as_str).filter(|action| !action.starts_with("admin:")));
        if !dropped.is_empty() {
            let actions = dropped.join(", ");
            self.problem(kind, name, format!("Holdfast does not have these actions: {actions}"));
        }
    }

    fn add_policy(&mut self, name: &str, policy: &Value) -> Option<()> {
        let key = record_key(self.context.account, "policy", name);
        let built = self.renamed("policy", name, policy).and_then(|policy| {
            managed_policy(name, &policy, self.stored::<Managed>(&key), self.context.now_ms)
        });
        let refused = |error| self.problem("policy", name, format!("it is not carried over: {error}"));
        let (mut managed, dropped) = built.map_err(refused).ok()?;
        // A provisioning script has made the same policy with `mc`. It is used, and stays the script's.
        let is_same =
            |stored: Managed| stored.name == name && have_same_meaning(stored.document(), managed.document());
        if !self.is_imported(&key) && self.stored::<Managed>(&key).is_some_and(is_same) {
            self.report_dropped("policy", name, &dropped);
            return Some(());
        }
        if !self.claim("policy", name, &key) {
            return None;
        }
        self.report_dropped("policy", name, &dropped);
        managed.tags.insert(TAG.0.to_owned(), TAG.1.to_owned());
        self.push(key, &managed);
        Some(())
    }

    fn policy_arn(&self, name: &str) -> String {
        arn(self.context.account, "policy", "/", name)
    }

    /// MinIO ignores the name of a policy that does not exist.
    fn attached(&self, mappings: &[Option<&'a Mapping>]) -> Vec<&'a str> {
        let named = mappings.iter().copied().flatten().flat_map(names);
        named.filter(|name| self.export.policies.contains_key(*name)).collect()
    }

    fn entity(&self, kind: Kind, name: &str, mappings: &[Option<&'a Mapping>]) -> Entity {
        let old = self.stored::<Entity>(&record_key(self.context.account, kind, name));
        let new = new_entity(kind, name, self.context.now_ms);
        let id = old.as_ref().map_or(&new.id, |old| &old.id).clone();
        let created_ms = old.as_ref().map_or(new.created_ms, |old| old.created_ms);
        // A user who was disabled in Holdfast stays disabled.
        let disabled = old.as_ref().is_some_and(|old| old.disabled);
        let (carried, lost): (Vec<&str>, Vec<&str>) =
            self.attached(mappings).into_iter().partition(|name| self.policies.contains(name));
        // Inline policies and a boundary that were added in Holdfast stay, because they may restrict the user.
        let (mut policies, mut boundary) = old.map(|old| (old.policies, old.boundary)).unwrap_or_default();
        policies.retain(|name, _| !["expiration", "incomplete-migration"].contains(&&**name));
        boundary.take_if(|arn| *arn == self.policy_arn(&format!("limit-{name}")));
        if !lost.is_empty() {
            self.problem(
                &kind.to_string(),
                name,
                format!("all access is denied, because the policy {} is missing: attach a replacement, and delete the inline policy incomplete-migration", lost.join(", ")),
            );
            policies.insert("incomplete-migration".to_owned(), deny_all());
        }
        Entity {
            id,
            created_ms,
            policies,
            attached: carried.into_iter().map(|name| self.policy_arn(name)).collect(),
            tags: [(TAG.0.to_owned(), TAG.1.to_owned())].into(),
            boundary,
            disabled,
            ..new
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
                let entity = self.entity(Kind::User, name, &[self.export.user_policies.get(name)]);
                self.push(key, &entity);
                self.users.insert(name, entity);
                keys.push((&**name, self.key(name, &user.secret_key, user.status == "enabled")));
            }
        }
        keys
    }

    /// Whether `name` is MinIO's root user. The source key may be that user, or one of its service accounts.
    fn is_root(&self, name: &str) -> bool {
        let source = self.context.source_key;
        name == self.export.service_accounts.get(source).map_or(source, |account| account.parent.as_str())
    }

    /// A service account becomes an IAM user that is named like its access key.
    fn add_service_account(
        &mut self,
        access: &'a str,
        account: &'a ServiceAccount,
    ) -> Option<(&'a str, Key)> {
        let (export, name) = (self.export, account.parent.as_str());
        let key = record_key(self.context.account, Kind::User, access);
        let has_claim = |claim: &str| !account.claims[claim].is_null();
        let (listed, carried) = (export.users.get(name), self.users.get(name).cloned());
        let mut mappings = Vec::new();
        let parent = if has_claim("ldapUser") {
            mappings.push(export.external_policies.get(name).or(export.user_policies.get(name)));
            mappings.extend(account.groups.iter().flatten().map(|group| export.group_policies.get(group)));
            let advice =
                format!("it no longer follows the directory: delete it when {name} leaves or loses a group");
            self.report.note(&format!("key {access}"), advice);
            Parent::External(name)
        } else if let Some(parent) = &carried {
            Parent::User(parent)
        } else if listed.is_some() || ["sub", "roleArn"].into_iter().any(has_claim) {
            self.problem(
                "key",
                access,
                format!(
                    "it is not carried over, because its user {name} was not carried over: create a new key"
                ),
            );
            return None;
        } else if self.is_root(name) {
            Parent::Root(name)
        } else {
            self.problem("key", access, format!("it is not carried over, because its user {name} is unknown: if that is MinIO's root user, pass --source-root {name}"));
            // An earlier run with the root key may have imported it.
            self.taken.extend([key, format!("key/{access}")]);
            return None;
        };
        if !self.claim("user", access, &key) {
            return None;
        }
        let mut user = self.entity(Kind::User, access, &mappings);
        let mut service = Service {
            expires_ms: account.expiration.as_deref().and_then(parse_time).filter(|ms| *ms > 0),
            name: account.name.clone().unwrap_or_default(),
            description: account.description.clone().unwrap_or_default(),
            ..Service::default()
        };
        if let Some(policy) = &account.session_policy {
            match self
                .renamed("key", access, policy)
                .and_then(|policy| set_service_policy(&mut service, &policy))
            {
                Ok(dropped) => self.report_dropped("key", access, &dropped),
                Err(error) => {
                    self.problem(
                        "key",
                        access,
                        format!("all access is denied, because its policy is not carried over: {error}"),
                    );
                    service.limit = Some(deny_all());
                }
            }
        }
        make_service_account(&mut user, parent, service);
        self.push(key, &user);
        let is_enabled = ["on", "enabled"].contains(&&*account.status)
            && listed.is_none_or(|user| user.status == "enabled");
        Some((access, self.key(access, &account.secret_key, is_enabled)))
    }

    fn add_groups(&mut self) {
        for (name, group) in &self.export.groups {
            let members =
                group.members.iter().flatten().filter(|member| self.users.contains_key(member.as_str()));
            let members: BTreeSet<String> = members.cloned().collect();
            let mapping = self.export.group_policies.get(name);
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
            let mut entity = Entity { members, ..self.entity(Kind::Group, &new_name, &[mapping]) };
            super::entities::set_group_disabled(&mut entity, group.status != "enabled");
            self.push(key, &entity);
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

fn deny_all() -> String {
    let statement = json!({"Effect": "Deny", "Action": "*", "Resource": "*"});
    json!({"Version": "2012-10-17", "Statement": [statement]}).to_string()
}

/// Whether two policies differ only in the order of their lists.
fn have_same_meaning(first: &str, second: &str) -> bool {
    fn sorted(value: Value) -> Value {
        match value {
            Value::Array(items) => {
                let mut items: Vec<Value> = items.into_iter().map(sorted).collect();
                items.sort_by_cached_key(Value::to_string);
                items.into()
            }
            Value::Object(fields) => fields.into_iter().map(|(name, field)| (name, sorted(field))).collect(),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => value,
        }
    }
    let parse = |text: &str| serde_json::from_str(text).ok().map(sorted);
    parse(first).is_some_and(|first| Some(first) == parse(second))
}
