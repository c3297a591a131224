//! Carries later revocations over to the identities of a restored time.
//!
//! The later changes may be an intruder's, so they only ever take access away. A change that could also grant some is
//! reported for review.

use crate::{
    User,
    change::{ID_LETTERS, Pair, random_text},
    discovery::Discovery,
    iam,
    kinds::{self, Restore},
    link_policy::LinkPolicy,
    record::Record,
    root_key::RootKey,
    teams::TeamRole,
};
use holdfast_gateway_common::clock::unix_ms;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// All identity records of one time, by name.
pub type Snapshot = BTreeMap<String, String>;

/// Sentences for the operator. They contain no secret.
#[derive(Debug, Default)]
pub struct Report {
    pub revoked: BTreeSet<String>,
    pub to_review: BTreeSet<String>,
}

fn parse(text: Option<&String>) -> Value {
    text.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

fn statements(policy: Option<&str>) -> Option<Vec<Value>> {
    let Some(text) = policy else { return Some(Vec::new()) };
    let statement = serde_json::from_str::<Value>(text).ok()?.get("Statement")?.clone();
    Some(statement.as_array().cloned().unwrap_or_else(|| vec![statement]))
}

/// Whether a change of a policy document only drops `Allow` statements or adds `Deny` statements.
pub fn only_restricts(before: Option<&str>, after: Option<&str>) -> bool {
    let Some((before, after)) = statements(before).zip(statements(after)) else { return false };
    before.iter().all(|old| old["Effect"] == "Allow" || after.contains(old))
        && after.iter().all(|new| new["Effect"] == "Deny" || before.contains(new))
}

/// The link rules that allow only what both allow; `None` if those are the `restored` ones.
pub fn stricter_link_rules(restored: Option<&String>, later: Option<&String>) -> Option<String> {
    let restored = LinkPolicy::parse(restored);
    Some(restored.and(LinkPolicy::parse(later)))
        .filter(|both| *both != restored)
        .map(|both| json!(both).to_string())
}

/// Applies to `restored` what was revoked between `before` and `after`.
pub fn carry_over(restored: &mut Snapshot, before: &Snapshot, after: &Snapshot, report: &mut Report) {
    for name in before.keys().chain(after.keys().filter(|name| !before.contains_key(*name))) {
        let (before, after) = (before.get(name), after.get(name));
        if before != after && restored.get(name) != after {
            Change { name, id: "", before, after, old: parse(before), new: parse(after), restored, report }
                .apply();
        }
    }
}

/// A later change of one record, as text and as JSON.
pub(crate) struct Change<'a> {
    name: &'a str,
    /// The part of the name after the kind's prefix.
    id: &'a str,
    before: Option<&'a String>,
    after: Option<&'a String>,
    old: Value,
    new: Value,
    restored: &'a mut Snapshot,
    report: &'a mut Report,
}

impl<'a> Change<'a> {
    fn own(&self) -> Value {
        parse(self.restored.get(self.name))
    }

    fn has_changed(&self, field: &str) -> bool {
        self.old[field] != self.new[field]
    }

    fn is_disabled(&self) -> bool {
        self.has_changed("disabled") && self.new["disabled"] == true
    }

    /// Replaces or removes the restored record. An empty sentence is not reported.
    fn set(&mut self, text: Option<String>, sentence: &str) {
        let previous = match text.clone() {
            Some(text) => self.restored.insert(self.name.to_owned(), text),
            None => self.restored.remove(self.name),
        };
        self.report.revoked.extend((previous != text && !sentence.is_empty()).then(|| sentence.to_owned()));
    }

    fn set_field(&mut self, field: &str, value: Value, sentence: &str) {
        let mut own = self.own();
        if own.is_object() && own[field] != value {
            own[field] = value;
            self.set(Some(own.to_string()), sentence);
        }
    }

    fn review(&mut self, sentence: String) {
        self.report.to_review.insert(sentence);
    }

    fn apply(mut self) {
        let (rule, id) = match kinds::of_record(self.name) {
            Some((kind, id)) => (&kind.restore, id),
            None => (&Restore::List("the record"), self.name),
        };
        self.id = id;
        match rule {
            Restore::Undo => {}
            Restore::List(noun) if id.is_empty() => self.review(format!("{noun} changed")),
            Restore::List(noun) if self.before.is_none() => self.review(format!("{noun} {id} was created")),
            Restore::List(noun) => self.review(format!("{noun} {id} was changed or deleted")),
            Restore::Rule(rule) => rule(&mut self),
        }
    }

    /// Whether the restored time has the record. A credential that came later is simply not restored.
    fn is_restored(&self) -> bool {
        self.before.is_some() && self.restored.contains_key(self.name)
    }

    fn is_removed(&self) -> bool {
        self.is_restored() && self.after.is_none()
    }

    /// Whether the restored time has the user whom the record is about.
    fn has_user(&self) -> bool {
        self.restored.contains_key(&User::key(self.id))
    }

    /// The first two parts of the record's id.
    fn id_parts(&self) -> [&'a str; 2] {
        let mut parts = self.id.split('/');
        [(); 2].map(|()| parts.next().unwrap_or_default())
    }

    fn repeat_if(&mut self, is_stricter: bool, sentence: &str) {
        if is_stricter {
            self.set(self.after.cloned(), sentence);
        }
    }

    pub(crate) fn keep_later(&mut self) {
        self.repeat_if(self.after.is_some(), "");
    }

    pub(crate) fn repeat_removal(&mut self) {
        self.repeat_if(self.is_removed(), "");
    }

    /// It was used or replaced.
    pub(crate) fn single_use(&mut self) {
        if self.is_restored() {
            self.set(None, "");
        }
    }

    pub(crate) fn cut_off(&mut self) {
        self.repeat_if(self.new.as_u64() > self.own().as_u64(), "");
    }

    pub(crate) fn provider_status(&mut self) {
        let sentence = format!("user {} was removed at the provider", self.id);
        self.repeat_if(self.has_user() && !self.new["removed"].is_null(), &sentence);
    }

    pub(crate) fn link_rules(&mut self) {
        if let Some(rules) = stricter_link_rules(self.restored.get(self.name), self.after) {
            self.set(Some(rules), "the link rules were tightened");
        }
    }

    pub(crate) fn team_role(&mut self) {
        let [subject, owner] = self.id_parts();
        let role = |record: &Value| serde_json::from_value::<TeamRole>(record.clone()).ok();
        let implied = (subject == owner).then_some(TeamRole::Manager);
        let sentence = format!("the role of {subject} in a space of {owner} was lowered or removed");
        self.repeat_if(role(&self.new).or(implied) < role(&self.own()).or(implied), &sentence);
    }

    pub(crate) fn guest_policy(&mut self) {
        match [self.own()["enabled"] == true, self.new["enabled"] == true] {
            [false, _] => {}
            [true, false] => self.set(self.after.cloned(), "guests were turned off"),
            [true, true] => self.review("the domains of guests were changed".to_owned()),
        }
    }

    pub(crate) fn discovery(&mut self) {
        let [own, new] = [self.own(), self.new.clone()]
            .map(|mode| serde_json::from_value::<Discovery>(mode).unwrap_or_default());
        self.repeat_if(new > own, "users may find fewer people");
    }

    pub(crate) fn device(&mut self) {
        let [user, _] = self.id_parts();
        self.repeat_if(self.is_removed(), &format!("device {} of {user} was removed", self.old["name"]));
    }

    pub(crate) fn login(&mut self) {
        let [user, _] = self.id_parts();
        let sentence = match self.old["kind"] == "browser" {
            true => format!("a browser session of {user} ended"),
            false => format!("app password {} of {user} was removed", self.old["name"]),
        };
        self.repeat_if(self.is_removed(), &sentence);
    }

    pub(crate) fn administrator(&mut self) {
        let is_lower = self.is_restored() && self.after.is_none_or(|role| !role.is_empty());
        self.repeat_if(is_lower, &format!("the role of {} was lowered", self.id));
    }

    pub(crate) fn membership(&mut self) {
        let [user, group] = self.id_parts();
        self.repeat_if(self.is_removed(), &format!("user {user} left the group {group}"));
    }

    pub(crate) fn scim_token(&mut self) {
        if self.is_restored() {
            self.set(None, &format!("SCIM token {} was revoked", self.id));
        }
    }

    pub(crate) fn scim_user(&mut self) {
        if self.is_restored()
            && self.new["fields"]["active"] != true
            && let Value::Object(mut fields) = self.own()["fields"].clone()
        {
            fields.insert("active".to_owned(), json!(false));
            self.set_field("fields", fields.into(), "");
        }
    }

    pub(crate) fn encryption_key(&mut self) {
        if self.is_restored() && self.is_disabled() {
            self.set_field(
                "disabled",
                json!(true),
                &format!("encryption key {} was disabled", self.old["id"]),
            );
        }
    }

    pub(crate) fn policy(&mut self) {
        let Some(own) = self.restored.get(self.name).filter(|_| self.before.is_some()) else { return };
        match self.after.filter(|later| only_restricts(Some(own), Some(later))) {
            Some(later) => self.set(Some(later.clone()), &format!("policy {} was tightened", self.id)),
            None => self.review(format!("policy {} was changed or deleted", self.id)),
        }
    }

    pub(crate) fn one_time_codes(&mut self) {
        let (own, user) = (self.own(), self.id);
        if !self.has_user() || self.new["enabled"] != true {
            return;
        }
        if own["enabled"] != true {
            return self.set(self.after.cloned(), &format!("user {user} set up two-step verification"));
        }
        self.drop_removed("recovery_hashes", |_, _| true, "");
        if own["secret"] != self.new["secret"] {
            let sentence =
                format!("the one-time codes of {user} were replaced: run \"holdfast user reset-totp\"");
            self.set_field("secret", json!(random_text(ID_LETTERS, 32)), &sentence);
        }
    }

    /// Takes the items that were removed later out of a list, where `may_go` allows. Returns whether that is the whole change.
    fn drop_removed(&mut self, field: &str, may_go: impl Fn(&Self, &Value) -> bool, sentence: &str) -> bool {
        let [mut own, old, new] =
            [&self.own(), &self.old, &self.new].map(|record| items(&record[field]).to_vec());
        let count = own.len();
        own.retain(|item| new.contains(item) || !old.contains(item) || !may_go(self, item));
        if own.len() < count {
            self.set_field(field, json!(own), sentence);
        }
        own == new
    }

    /// Whether a managed policy has only `Allow` statements.
    fn only_allows(&self, arn: &Value) -> bool {
        let (arn, account) =
            (arn.as_str().unwrap_or_default(), self.name.split('/').nth(1).unwrap_or_default());
        if let Some((_, document)) = iam::built_in().find(|(known, _)| known == arn) {
            return only_restricts(Some(document), None);
        }
        let record = self.restored.get(&iam::record_key(
            account,
            "policy",
            arn.rsplit('/').next().unwrap_or_default(),
        ));
        serde_json::from_value::<iam::Managed>(parse(record))
            .is_ok_and(|policy| only_restricts(Some(policy.document()), None))
    }

    pub(crate) fn root_keys(&mut self) {
        let Pair { access, secret } = Pair::random();
        let keys = json!([RootKey { access, secret, created_ms: unix_ms(), expires_ms: None }]);
        let current = |keys: &Value| keys.as_array().and_then(|keys| keys.last().cloned());
        match current(&self.new).filter(|key| current(&self.own()).as_ref() == Some(key)) {
            Some(kept) => self.set(Some(json!([kept]).to_string()), "a replaced root key was deleted"),
            None => self.set(
                Some(keys.to_string()),
                "the root key was replaced: get a new one with \"holdfast key rotate-root\"",
            ),
        }
    }

    pub(crate) fn access_key(&mut self) {
        if !self.is_restored() {
            return;
        }
        let key = format!("access key {} of {}", self.id, self.old["user"].as_str().unwrap_or_default());
        if self.has_changed("secret") {
            self.set(None, &format!("{key} was deleted or replaced"));
        } else if self.is_disabled() {
            self.set_field("disabled", json!(true), &format!("{key} was disabled"));
        }
    }

    pub(crate) fn user(&mut self) {
        let user = self.id;
        if !self.is_restored() {
            return;
        }
        if self.after.is_none() {
            return self.set_field(
                "disabled",
                json!(true),
                &format!("user {user} was deleted, and returns disabled"),
            );
        }
        if self.is_disabled() {
            self.set_field("disabled", json!(true), &format!("user {user} was disabled"));
        }
        let end = |user: &Value| user["guest"]["until_ms"].as_u64().unwrap_or(u64::MAX);
        if end(&self.new) < end(&self.own()) {
            self.set_field(
                "guest",
                self.new["guest"].clone(),
                &format!("guest {user} got an earlier end date"),
            );
        }
        // Either the old or the new value may be a thief's. An address can reset the password.
        for (field, what) in [("password", "password"), ("email", "email address")] {
            if self.has_changed(field) && self.old["external"].is_null() {
                self.set_field(
                    field,
                    Value::Null,
                    &format!("the {what} of {user} was changed, and must be set again"),
                );
            }
        }
        // A user without policies may do everything in the account, so even a removal can grant access.
        if self.has_changed("policies") || self.has_changed("attached") {
            self.review(format!("the policies of user {user} were changed"));
        }
    }

    pub(crate) fn iam(&mut self) {
        let Some((account, kind, name)) = iam::parts(self.name).filter(|_| self.is_restored()) else {
            return;
        };
        let what = format!("IAM {kind} {name} of account {account}");
        if self.after.is_none() && ["role", "oidc-provider"].contains(&kind) {
            return self.set(None, &format!("{what} was deleted"));
        }
        if self.is_disabled() {
            self.set_field("disabled", json!(true), &format!("{what} was disabled"));
        }
        let (own, mut carried) = (self.own(), vec!["disabled", "description"]);
        let mut inline = own["policies"].as_object().into_iter().flat_map(|all| all.values());
        let only_allows = inline.all(|policy| only_restricts(policy.as_str(), None))
            && items(&own["attached"]).iter().all(|arn| self.only_allows(arn));
        carried.extend(
            self.drop_removed("members", |_, _| only_allows, &format!("{what} lost members"))
                .then_some("members"),
        );
        carried.extend(
            self.drop_removed("attached", Self::only_allows, &format!("{what} lost policies"))
                .then_some("attached"),
        );
        let fields = self.old.as_object().into_iter().chain(self.new.as_object()).flat_map(|all| all.keys());
        if fields.filter(|field| !carried.contains(&field.as_str())).any(|field| self.has_changed(field)) {
            self.review(format!("{what} was changed or deleted"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The record after the change, and the numbers of revocations and of changes to review.
    fn carried(name: &str, before: &Value, after: &Value) -> (Value, usize, usize) {
        let snapshot = |value: &Value| {
            let record = (!value.is_null()).then(|| (name.to_owned(), value.to_string()));
            Snapshot::from_iter([("user/bob".to_owned(), "{}".to_owned())].into_iter().chain(record))
        };
        let (mut restored, mut report) = (snapshot(before), Report::default());
        carry_over(&mut restored, &snapshot(before), &snapshot(after), &mut report);
        (parse(restored.get(name)), report.revoked.len(), report.to_review.len())
    }

    #[test]
    fn a_revocation_is_carried_over_and_its_reverse_is_not() {
        let (on, off) = (json!({"secret": "s", "disabled": false}), json!({"secret": "s", "disabled": true}));
        let (allow, deny) = (json!({"Effect": "Allow"}), json!({"Effect": "Deny"}));
        let mut table = vec![
            ("iam/1/group/g", json!({"members": ["u"]}), json!({"members": []})),
            (
                "iam/1/user/u",
                json!({"attached": ["arn:aws:iam::aws:policy/AmazonS3FullAccess"]}),
                json!({"attached": []}),
            ),
            ("policy/p", json!({"Statement": allow}), json!({"Statement": [allow, deny]})),
            ("discovery", json!("groups"), json!("exact")),
            ("totp/bob", Value::Null, json!({"enabled": true})),
            ("signon/user/bob", json!({}), json!({"removed": "gone"})),
        ];
        table.extend(
            ["user/a", "key/K", "kms/aws/s3", "iam/1/user/u"].map(|name| (name, on.clone(), off.clone())),
        );
        let removed = [
            "key/K",
            "device/a/D",
            "login/a/L",
            "member/a/g",
            "administrator/a",
            "scim/token/t",
            "iam/1/oidc-provider/a/b",
        ];
        table.extend(removed.map(|name| (name, on.clone(), Value::Null)));
        for (name, wide, narrow) in table {
            assert_eq!(carried(name, &wide, &narrow), (narrow.clone(), 1, 0), "{name}");
            assert_eq!(carried(name, &narrow, &wide).0, narrow, "{name}");
        }
    }

    #[test]
    fn neither_the_old_nor_the_new_secret_works() {
        for (name, field) in [("user/a", "password"), ("user/a", "email"), ("key/K", "secret")] {
            assert_eq!(carried(name, &json!({field: "old"}), &json!({field: "new"})).0[field], Value::Null);
        }
        let [old, new] = ["old", "new"]
            .map(|secret| json!({"enabled": true, "secret": secret, "recovery_hashes": [secret]}));
        let codes = carried("totp/bob", &old, &new).0;
        assert!(codes["enabled"] == true && codes["secret"] != "old" && codes["secret"] != "new");
        assert_eq!(codes["recovery_hashes"], json!([]));
        let keys = carried(crate::root_key::RECORD, &Value::Null, &json!([{"access": "new"}])).0;
        assert!(keys[0]["access"].is_string() && keys[0]["access"] != "new" && keys[1].is_null());
    }

    #[test]
    fn a_change_that_may_grant_access_is_only_reported() {
        for name in
            ["user/a", "iam/1/group/g", "signon/settings", "remote/r", "mail", "limit/user/a", "undeclared"]
        {
            let before = json!({"attached": ["p"]});
            assert_eq!(carried(name, &before, &json!({"attached": []})), (before, 0, 1), "{name}");
        }
    }
}
