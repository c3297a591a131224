//! Plans groups, and the IAM users, groups and policies of the root account. None of them is pruned.

use super::{Planned, Planner, Step, is_same_json};
use crate::{
    AdminError,
    apply::iam::{self, IamStep},
    minio,
};
use bytesize::ByteSize;
use holdfast_gateway_identity::{OWNER, groups, iam::Kind};
use holdfast_meta_raft_machine::ask::AccountOf;
use holdfast_meta_raft_server::Meta;
use holdfast_server_config::{flags::Quota, state};
use std::collections::BTreeSet;

/// Names that the warning about users without a policy lists.
const NAMES_SHOWN: usize = 20;

pub(super) const ALL_OF_IAM: &str = "the IAM entries";

/// The IAM user of the root account that `holdfast:NAME` means.
pub(super) fn iam_user_name(user: &str) -> Option<&str> {
    user.strip_prefix(OWNER)?.strip_prefix(':')
}

/// In lower case, the names that differ from another only by case.
fn declared_twice<'n>(names: impl Iterator<Item = &'n String>) -> BTreeSet<String> {
    let mut seen = BTreeSet::new();
    names.map(|name| name.to_ascii_lowercase()).filter(|name| !seen.insert(name.clone())).collect()
}

impl Planner<'_> {
    pub(super) fn has_group(&self, name: &str) -> bool {
        groups::exists(&self.records, name)
            || self.state.groups.contains_key(name) && !self.skipped.contains(&format!("group {name}"))
    }

    pub(super) async fn groups(&mut self, meta: &Meta) -> Result<(), AdminError> {
        let state = self.state;
        for (name, wanted) in &state.groups {
            let subject = groups::subject(name);
            if self.records.was_deleted(&subject) {
                self.conflicts
                    .push(format!("group {name}: a group of this name was deleted: choose another name"));
            } else if !groups::exists(&self.records, name) {
                self.push("group.create", name, "", Step::CreateGroup);
            }
            let quota = meta.ask(AccountOf { owner: subject }).await?.map(|account| account.quota);
            if let Some(Quota(bytes)) = wanted.quota.filter(|Quota(bytes)| *bytes != quota) {
                let shown = bytes.map_or_else(|| "none".to_owned(), |bytes| ByteSize(bytes).to_string());
                self.push("group.update", name, format!("quota {shown}"), Step::SetGroupQuota(bytes));
            }
            self.end_entry("group", name);
            if let Some(members) = wanted.members.as_ref().filter(|_| self.has_group(name)) {
                self.members(name, members);
            }
        }
        Ok(())
    }

    /// Each member is an entry of its own, so that one unknown name keeps nobody in the group.
    fn members(&mut self, group: &str, wanted: &BTreeSet<String>) {
        let stored: BTreeSet<String> = self.identities.members_of(group, None).collect();
        for user in stored.difference(wanted) {
            if !groups::is_mapped(&self.records, group, user) {
                self.push("group.update", group, format!("remove {user}"), Step::RemoveMember(user.clone()));
                self.end_entry("member", &format!("{user} of {group}"));
            }
        }
        for user in wanted.difference(&stored) {
            self.require_member(user, &format!("group {group}"));
            self.push("group.update", group, format!("add {user}"), Step::AddMember(user.clone()));
            self.end_entry("member", &format!("{user} of {group}"));
        }
    }

    /// No file can list the users who come from a provider, and they are never pruned.
    pub(super) fn require_member(&mut self, user: &str, needed_by: &str) {
        if self.identities.user(user).is_none_or(|known| known.user.external.is_none()) {
            self.require_user(user, needed_by);
        }
    }

    pub(super) fn iam(&mut self) {
        let (state, first) = (self.state, self.changes.len());
        let twice = declared_twice(state.iam.policies.keys());
        for (name, document) in &state.iam.policies {
            self.require_distinct("policy", name, &twice);
            let stored = iam::policy(&self.records, name);
            if stored.as_ref().is_none_or(|stored| !is_same_json(stored.document(), document)) {
                let action = if stored.is_some() { "iam-policy.update" } else { "iam-policy.create" };
                self.push(action, name, "", Step::Iam(IamStep::Policy(document.clone())));
            }
            self.end_entry("IAM policy", name);
        }
        let twice = declared_twice(state.iam.users.keys());
        for (name, wanted) in &state.iam.users {
            self.require_distinct("user", name, &twice);
            let was_disabled = iam::entity(&self.records, Kind::User, name).is_some_and(|user| user.disabled);
            self.iam_entity(Kind::User, name, wanted.policies.as_ref(), None);
            if let Some(disabled) = wanted.disabled.filter(|disabled| *disabled != was_disabled) {
                let detail = if disabled { "disabled" } else { "enabled" };
                self.push("iam-user.update", name, detail, Step::SetIamUserDisabled(disabled));
            }
            self.end_entry("IAM user", name);
        }
        let twice = declared_twice(state.iam.groups.keys());
        for (name, wanted) in &state.iam.groups {
            self.require_distinct("group", name, &twice);
            self.iam_entity(Kind::Group, name, wanted.policies.as_ref(), wanted.members.as_ref());
            self.end_entry("IAM group", name);
        }
        // Any policy or group may deny what another entry allows. So they apply together, and only disabling never waits.
        if let Some(cause) =
            self.skipped.iter().find(|entry| entry.starts_with("IAM ") || *entry == state::UNKNOWN_ENTRY)
        {
            let is_kept = |planned: &Planned| {
                matches!(planned.step, Step::SetIamUserDisabled(true))
                    && iam::entity(&self.records, Kind::User, &planned.change.target).is_some()
            };
            let (kept, dropped): (Vec<_>, Vec<_>) = self.changes.drain(first..).partition(is_kept);
            self.changes.extend(kept);
            self.conflicts.extend(dropped.iter().map(|planned| {
                format!("{}: correct {cause} first, because the IAM entries apply together", planned.change)
            }));
            self.skipped.insert(ALL_OF_IAM.to_owned());
            self.ended = (self.changes.len(), self.conflicts.len());
        }
    }

    fn require_distinct(&mut self, kind: &str, name: &str, twice: &BTreeSet<String>) {
        if twice.contains(&name.to_ascii_lowercase()) {
            self.conflicts
                .push(format!("IAM {kind} {name}: it is declared twice, because IAM names ignore case"));
        }
    }

    pub(super) fn require_iam_user(&mut self, user: &str, needed_by: &str) {
        if self.require_entry(&format!("IAM user {user}"), needed_by)
            && !self.state.iam.users.contains_key(user)
            && iam::entity(&self.records, Kind::User, user).is_none()
        {
            self.conflicts
                .push(format!("{needed_by}: the IAM user {user:?} is unknown: add an [[iam_user]]"));
        }
    }

    fn iam_entity(
        &mut self,
        kind: Kind,
        name: &str,
        policies: Option<&BTreeSet<String>>,
        members: Option<&BTreeSet<String>>,
    ) {
        let (title, stored) = (format!("IAM {kind} {name}"), iam::entity(&self.records, kind, name));
        // `None` stands for a policy that this run creates.
        let mut arns = BTreeSet::new();
        for policy in policies.into_iter().flatten() {
            let is_defined =
                self.state.iam.policies.contains_key(policy) || minio::policies::built_in(policy).is_some();
            let is_new = is_defined && iam::policy(&self.records, policy).is_none();
            let arn = iam::policy_arn(&self.records, policy).filter(|_| !is_new);
            if arn.is_none() && self.require_entry(&format!("IAM policy {policy}"), &title) && !is_new {
                self.conflicts
                    .push(format!("{title}: the policy {policy:?} is unknown: add an [[iam_policy]]"));
            }
            arns.insert(arn);
        }
        members.into_iter().flatten().for_each(|user| self.require_iam_user(user, &title));
        let (attached, stored_members) = stored
            .as_ref()
            .map(|stored| (stored.attached.clone(), stored.members.clone()))
            .unwrap_or_default();
        let attached: BTreeSet<Option<String>> = attached.into_iter().map(Some).collect();
        let lower = |names: &BTreeSet<String>| {
            BTreeSet::from_iter(names.iter().map(|name| name.to_ascii_lowercase()))
        };
        let policies = policies.filter(|_| arns != attached).cloned();
        let members = members.filter(|members| lower(members) != lower(&stored_members)).cloned();
        let parts = [
            policies.as_ref().map(|names| format!("policies {:?}", Vec::from_iter(names))),
            members.as_ref().map(|names| format!("members {:?}", Vec::from_iter(names))),
        ];
        let detail = Vec::from_iter(parts.into_iter().flatten()).join(", ");
        let action = match (kind == Kind::User, stored.is_some()) {
            (_, true) if detail.is_empty() => return,
            (true, true) => "iam-user.update",
            (true, false) => "iam-user.create",
            (false, true) => "iam-group.update",
            (false, false) => "iam-group.create",
        };
        self.push(action, name, detail, Step::Iam(IamStep::Entity { kind, policies, members }));
    }

    /// In other stores, a user without a policy may do nothing.
    pub(super) fn unrestricted_users_warning(&self) -> Option<String> {
        let unrestricted = self.state.users.iter().filter(|(name, wanted)| {
            let known = self.identities.user(name);
            let stored = known.as_ref().map(|known| &known.user);
            let attached = wanted.policies.as_ref().or(stored.map(|user| &user.attached));
            attached.is_none_or(BTreeSet::is_empty) && stored.is_none_or(|user| user.policies.is_empty())
        });
        let names: Vec<&str> = unrestricted.map(|(name, _)| name.as_str()).collect();
        let more = if names.len() > NAMES_SHOWN { " and others" } else { "" };
        (!names.is_empty()).then(|| {
            format!(
                "users without a policy have full access to their own accounts, and can create buckets and keys: {}{more}. \
                 Set `policies` to limit them",
                names[..names.len().min(NAMES_SHOWN)].join(", ")
            )
        })
    }
}
