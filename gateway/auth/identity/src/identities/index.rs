//! Applies changed records to the indexes. A change updates only what it touches.

use super::Identities;
use crate::{
    Key, OWNER_ACCOUNT, Records, SYNC_RECORD, User,
    devices::{Code, Device},
    groups,
    guests::GuestPolicy,
    iam,
    logins::Login,
    paged::PagedMap,
    read_policy,
    record::Record,
    records::Map,
    root_key, search,
    sign_on::{self, SignOn, status},
};
use serde::{Deserialize, de::DeserializeOwned};
use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::Ordering},
};

#[derive(Default, Deserialize)]
struct SyncRecord {
    #[serde(default)]
    epoch: String,
    #[serde(default)]
    lives: Vec<String>,
}

fn set<V>(map: &mut Map<V>, name: &str, value: Option<V>) {
    match value {
        Some(value) => map.insert_mut(name.to_owned(), value),
        None => drop(map.remove_mut(name)),
    }
}

impl Identities {
    /// Writes and removes records. A damaged record is logged, and grants nothing.
    pub(crate) fn apply(&mut self, changes: Vec<(String, Option<String>)>) {
        let before = self.records.clone();
        for (name, text) in changes {
            match text {
                Some(text) => self.records.insert(name, text),
                None => drop(self.records.remove(&name)),
            }
        }
        let mut outdated_users = BTreeSet::new();
        let touched = self.records.take_touched();
        for name in &touched {
            self.index(name, &mut outdated_users);
        }
        let mut outdated_accounts = BTreeSet::new();
        for name in outdated_users {
            outdated_accounts.extend(self.index_user(&name, &before));
        }
        self.index_iam(&touched, outdated_accounts);
    }

    /// The maps that grow with the number of users.
    pub(crate) fn maps(&mut self) -> impl Iterator<Item = &mut PagedMap> {
        let Self {
            records,
            users,
            by_account,
            by_email,
            by_policy,
            by_credential,
            search,
            members,
            team_members,
            suspended,
            ..
        } = self;
        [users, by_account, by_email, by_policy, by_credential, search, members, team_members, suspended]
            .into_iter()
            .chain(records.maps())
    }

    fn parsed<T: DeserializeOwned>(&self, name: &str) -> Option<T> {
        let parsed = self.records.parse(name);
        if parsed.is_none() && self.records.contains_key(name) {
            tracing::error!(name, "damaged identity record ignored, it grants no access");
        }
        parsed
    }

    fn index(&mut self, name: &str, outdated_users: &mut BTreeSet<String>) {
        let (kind, rest) = name.split_once('/').unwrap_or_default();
        let (user, id) = rest.split_once('/').unwrap_or_default();
        match kind {
            "user" => drop(outdated_users.insert(rest.to_owned())),
            "member" => {
                self.members.set(&format!("{id}/{user}"), self.records.contains_key(name).then_some(""));
                outdated_users.insert(user.to_owned());
            }
            "team" => {
                self.team_members.set(&format!("{id}/{user}"), self.records.contains_key(name).then_some(""));
                match groups::name_of(user) {
                    Some(_) => self.policy_revision = self.new_revision(),
                    None => drop(outdated_users.insert(user.to_owned())),
                }
            }
            "policy" => {
                set(&mut self.shared_policies, rest, self.records.get(name).as_deref().map(read_policy));
                self.policy_revision = self.new_revision();
                // An IAM account holds its owner's policies.
                let owners = self.accounts.values().map(|account| account.canonical.clone());
                outdated_users
                    .extend(owners.filter(|owner| self.by_policy.contains_key(&format!("{rest}/{owner}"))));
            }
            // These need no index. They are parsed here, so that damage is logged once.
            "key" => drop(self.parsed::<Key>(name)),
            "code" => drop(self.parsed::<Code>(name)),
            "device" => {
                self.by_credential.set(&format!("{kind}/{id}"), self.parsed::<Device>(name).map(|_| user))
            }
            "login" => {
                self.by_credential.set(&format!("{kind}/{id}"), self.parsed::<Login>(name).map(|_| user))
            }
            "limit" => {
                let limit = self.parsed(name);
                set(&mut self.rate_limits, rest, limit);
            }
            "kms" => {
                let key = self.parsed(name).map(Arc::new);
                set(&mut self.kms, rest, key);
            }
            _ if name == SYNC_RECORD => {
                let SyncRecord { epoch, lives } = self.parsed(name).unwrap_or_default();
                (self.sync_epoch, self.lives) = (epoch, lives);
            }
            _ if name == root_key::RECORD => self.root_keys = root_key::parse(&self.records),
            _ if name == sign_on::RECORD => {
                let settings: Option<SignOn> = self.parsed(name);
                self.is_sign_on_damaged = settings.is_none() && self.records.contains_key(name);
                let strictest = || SignOn { require_totp: self.is_sign_on_damaged, ..SignOn::default() };
                self.sign_on = Arc::new(settings.unwrap_or_else(strictest));
            }
            _ if name == status::LAPSE_START => {
                self.lapse_start_ms = self.parsed(name).or(self.records.contains_key(name).then_some(0));
            }
            _ if name == GuestPolicy::PREFIX => {
                self.guest_policy = Arc::new(self.parsed(name).unwrap_or_default())
            }
            _ => outdated_users.extend(name.strip_prefix(status::PREFIX).map(str::to_owned)),
        }
    }

    /// Returns the user's account numbers before and after.
    fn index_user(&mut self, name: &str, before: &Records) -> Vec<String> {
        let record = format!("user/{name}");
        let (old, new) = (before.parse::<User>(&record), self.parsed::<User>(&record));
        for (user, exists) in old.iter().map(|user| (user, false)).chain(new.iter().map(|user| (user, true)))
        {
            let revision = exists.then(|| self.new_revision().to_string());
            self.users.set(name, revision.as_deref());
            self.by_account.set(&user.account, exists.then_some(name));
            if let Some(email) = &user.email {
                self.by_email.set(&format!("{} {name}", email.to_lowercase()), exists.then_some(""));
            }
            for policy in &user.attached {
                self.by_policy.set(&format!("{policy}/{name}"), exists.then_some(""));
            }
            if name.contains(char::is_uppercase) {
                self.by_credential.set(&format!("name/{}/{name}", name.to_lowercase()), exists.then_some(""));
            }
            let line = (exists && !user.disabled && user.guest.is_none())
                .then(|| search::line(user, self.stored_groups(name)));
            self.search.set(name, line.as_deref());
            self.suspended.set(name, (exists && self.status_of(user).delete_at_ms.is_some()).then_some(""));
        }
        old.into_iter().chain(new).map(|user| user.account).collect()
    }

    fn new_revision(&self) -> u64 {
        self.last_revision.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Follows the changed IAM records. The accounts in `outdated` are read again as a whole.
    fn index_iam(&mut self, touched: &BTreeSet<String>, mut outdated: BTreeSet<String>) {
        let changed: Vec<_> = touched.iter().filter_map(|name| iam::parts(name)).collect();
        for &(number, kind, _) in &changed {
            if kind == "policy" || !self.accounts.contains_key(number) {
                outdated.insert(number.to_owned());
            }
        }
        for (number, kind, name) in changed {
            if kind == "oidc-provider" {
                let others = self.providers.iter().filter(|(account, _)| account != number).cloned();
                self.providers = Arc::new(others.chain(iam::providers(&self.records, number)).collect());
            } else if !outdated.contains(number)
                && let Some(mut account) = self.accounts.get(number).cloned()
            {
                account.update(&self.records, kind, name);
                self.accounts.insert_mut(number.to_owned(), account);
            }
        }
        for number in outdated {
            let has_records = self.records.iam_bytes(&number) > 0;
            let owner = has_records.then(|| self.user(&self.by_account.get(&number)?)).flatten();
            let exists = has_records && (owner.is_some() || number == OWNER_ACCOUNT);
            let owner = owner.as_ref().map(|known| &*known.principal);
            let account = exists.then(|| iam::Account::read(&self.records, &number, owner));
            set(&mut self.accounts, &number, account);
        }
    }
}
