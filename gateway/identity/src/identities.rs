//! All identities at one moment, with the indexes that requests need. Applying a change updates only what it touches.

use crate::{
    Key, Known, OWNER, OWNER_ACCOUNT, Principal, Read, Records, SYNC_RECORD, User,
    administrators::{self, AdminRole},
    devices::{Code, Device},
    groups, iam,
    kms::KmsKey,
    logins::{Login, LoginKind},
    rate_limits::RateLimit,
    read_policy,
    records::{Map, entries},
    revocation::{PASSWORD_SESSIONS, is_cut_off},
    root_key::{self, RootKey},
    search,
    sign_on::{
        self, SignOn,
        status::{self, Status},
    },
    totp,
};
use serde::{Deserialize, de::DeserializeOwned};
use std::{collections::BTreeSet, sync::Arc};

#[derive(Clone, Default)]
pub struct Identities {
    /// Of the last change; 0 before the first.
    pub number: u64,
    pub records: Records,
    pub users: Map<Arc<Known>>,
    /// User names by account number.
    by_account: Map<String>,
    /// `ADDRESS USER`, with the address in lower case. Older users can have addresses that differ only in case.
    by_email: Map<()>,
    pub(crate) search: search::Index,
    pub(crate) keys: Map<Key>,
    /// Devices by their ids, with their users.
    pub devices: Map<(String, Device)>,
    /// Browser sessions and app passwords, by id.
    pub logins: Map<Login>,
    /// Pairing codes, by user.
    pub codes: Map<Code>,
    /// `GROUP/USER`.
    members: Map<()>,
    shared_policies: Map<Read>,
    /// Identity providers for STS, with the accounts that trust them.
    pub providers: Arc<Vec<(String, iam::Provider)>>,
    /// IAM users and roles, by account number.
    pub accounts: Map<iam::Account>,
    /// Keys that objects are encrypted with.
    pub kms: Map<Arc<KmsKey>>,
    /// The ids of the latest starts of sync listeners. A device that knows an id which is missing here has seen state
    /// that the cluster has lost.
    pub lives: Vec<String>,
    /// Changes with every recovery of the metadata. See `SignedIn` in the sync protocol.
    pub sync_epoch: String,
    /// `None` until the root key is first rotated.
    pub(crate) root_keys: Option<Vec<RootKey>>,
    pub sign_on: Arc<SignOn>,
    /// The time from which lapses are counted.
    pub(crate) lapse_start_ms: Option<u64>,
    /// Limits on requests and bandwidth, by `KIND/NAME`.
    pub rate_limits: Map<RateLimit>,
}

#[derive(Default, Deserialize)]
struct SyncRecord {
    #[serde(default)]
    epoch: String,
    #[serde(default)]
    lives: Vec<String>,
}

/// Whose access from a paired device can change with an identity record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Affected<'a> {
    Nobody,
    /// This user's, and that of guests who depend on this user.
    User(&'a str),
    Everyone,
}

impl<'a> Affected<'a> {
    pub fn by_record(name: &'a str) -> Self {
        let (kind, rest) = name.split_once('/').unwrap_or_default();
        match kind {
            "user" => Self::User(rest),
            "device" | "member" => Self::User(rest.split_once('/').map_or(rest, |(user, _)| user)),
            "group" | "policy" => Self::Everyone,
            _ if [SYNC_RECORD, sign_on::RECORD, status::LAPSE_START].contains(&name) => Self::Everyone,
            _ => name.strip_prefix(status::PREFIX).map_or(Self::Nobody, Self::User),
        }
    }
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
            outdated_accounts.extend(self.index_user(&name));
        }
        self.index_iam(&touched, outdated_accounts);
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
                set(&mut self.members, &format!("{id}/{user}"), self.records.get(name).map(drop));
                outdated_users.insert(user.to_owned());
            }
            "policy" => {
                set(&mut self.shared_policies, rest, self.records.get(name).map(|text| read_policy(text)));
                let attached = self.users.iter().filter(|(_, known)| known.user.attached.contains(rest));
                outdated_users.extend(attached.map(|(name, _)| name.clone()));
            }
            "key" => {
                let key = self.parsed::<Key>(name);
                set(&mut self.keys, rest, key);
            }
            "device" => {
                let device = self.parsed(name).map(|device| (user.to_owned(), device));
                set(&mut self.devices, id, device);
            }
            "login" => {
                let login = self.parsed(name);
                set(&mut self.logins, id, login);
            }
            "code" => {
                let code = self.parsed(name);
                set(&mut self.codes, rest, code);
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
            _ if name == sign_on::RECORD => self.sign_on = Arc::new(self.parsed(name).unwrap_or_default()),
            _ if name == status::LAPSE_START => self.lapse_start_ms = self.parsed(name),
            _ => outdated_users.extend(name.strip_prefix(status::PREFIX).map(str::to_owned)),
        }
    }

    /// Returns the user's account numbers before and after.
    fn index_user(&mut self, name: &str) -> Vec<String> {
        let (old, new) = (
            self.users.get(name).map(|known| known.user.clone()),
            self.parsed::<User>(&format!("user/{name}")),
        );
        for (user, value) in [(&old, None), (&new, Some(name.to_owned()))] {
            let Some(user) = user else { continue };
            set(&mut self.by_account, &user.account, value.clone());
            if let Some(email) = &user.email {
                set(&mut self.by_email, &format!("{} {name}", email.to_lowercase()), value.map(drop));
            }
        }
        let line = new.as_ref().map(|user| search::Index::line(user, self.groups_of(name)));
        self.search.set(name, &line.unwrap_or_default(), old.is_none());
        let accounts = old.iter().chain(&new).map(|user| user.account.clone()).collect();
        let known = new.map(|user| {
            let own = user.policies.values().map(|text| read_policy(text));
            let attached = user.attached.iter().map(|name| self.shared_policies.get(name).cloned().flatten());
            let mut principal = Principal::account(name, &user.account, own.chain(attached).collect());
            principal.groups = self.groups_of(name).map(groups::subject).collect();
            let status =
                if user.external.is_some() { Status::of(&self.records, name) } else { Status::default() };
            Arc::new(Known { user, principal: Arc::new(principal), status })
        });
        set(&mut self.users, name, known);
        accounts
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
            let owner = self.by_account.get(&number).and_then(|name| self.users.get(name));
            let exists = (owner.is_some() || number == OWNER_ACCOUNT) && self.records.iam_bytes(&number) > 0;
            let owner = owner.map(|known| &*known.principal);
            let account = exists.then(|| iam::Account::read(&self.records, &number, owner));
            set(&mut self.accounts, &number, account);
        }
    }

    /// A managed policy that an account has; `None` where there is none of that name.
    pub fn managed(&self, account: &str, arn: &str) -> Option<Read> {
        let own = self.accounts.get(account).and_then(|account| account.managed.get(arn));
        own.or_else(|| iam::BUILT_IN_POLICIES.get(arn)).cloned()
    }

    /// A principal by the name that keys have of it: an account's, or `ACCOUNT:NAME` of a user in one.
    pub fn principal(&self, holder: &str) -> Option<Arc<Principal>> {
        let Some((account, name)) = holder.split_once(':') else {
            return self
                .users
                .get(holder)
                .filter(|known| !known.user.disabled && !status::is_suspended(self, known))
                .map(|known| known.principal.clone());
        };
        let account = self.accounts.get(account).filter(|account| self.is_enabled(&account.canonical))?;
        account.user(name).cloned()
    }

    /// Users in the order of their names.
    pub fn users_after(&self, after: Option<&str>) -> impl Iterator<Item = &User> + use<'_> {
        entries(&self.users, "", after).map(|(_, known)| &known.user)
    }

    pub fn role_of(&self, user: &str) -> Option<AdminRole> {
        administrators::role_of(&self.records, user)
    }

    /// Whether any enabled user is an administrator.
    pub fn has_administrator(&self) -> bool {
        administrators::exists(&self.records)
    }

    /// Whether `token` can create the first administrator.
    pub fn is_setup_token(&self, token: &str) -> bool {
        administrators::is_setup_token(&self.records, token)
    }

    pub fn groups_of(&self, user: &str) -> impl Iterator<Item = &str> + use<'_> {
        self.records.below(&format!("member/{user}/")).map(|(group, _)| group)
    }

    pub fn members_of(&self, group: &str, after: Option<&str>) -> impl Iterator<Item = &str> + use<'_> {
        entries(&self.members, &format!("{group}/"), after).map(|(user, ())| user)
    }

    /// The names under which something can be shared with a user: the user's own, and those of the user's groups.
    pub fn subjects_of(&self, user: &str) -> Vec<String> {
        std::iter::once(user.to_owned()).chain(self.groups_of(user).map(groups::subject)).collect()
    }

    /// Whether a user or a `group:NAME` of this name exists.
    pub fn is_subject(&self, subject: &str) -> bool {
        self.users.contains_key(subject)
            || groups::name_of(subject).is_some_and(|name| groups::exists(&self.records, name))
    }

    pub fn has_totp(&self, user: &str) -> bool {
        totp::is_enabled(&self.records, user)
    }

    /// Whether a local user's password is not enough to sign in.
    pub fn needs_second_factor(&self, user: &str) -> bool {
        self.has_totp(user)
            || (self.sign_on.require_totp
                && self.users.get(user).is_some_and(|known| known.user.external.is_none()))
    }

    /// The name of a user's sync device, browser session or app password, if it is still valid.
    pub fn device_name(&self, user: &str, id: &str, now_ms: u64) -> Option<&str> {
        let device = self.devices.get(id).filter(|(owner, _)| owner == user).map(|(_, device)| &*device.name);
        let lacks_totp = |login: &Login| {
            (self.sign_on.require_totp || is_cut_off(&self.records, PASSWORD_SESSIONS, login.created_ms))
                && self.users.get(user).is_some_and(|known| known.user.external.is_none())
                && !self.has_totp(user)
        };
        let is_valid = |login: &&Login| {
            login.user == user
                && login.is_valid(now_ms)
                && !(login.kind == LoginKind::Browser && lacks_totp(login))
        };
        device.or_else(|| self.logins.get(id).filter(is_valid).map(|login| &*login.name))
    }

    pub fn devices_of(&self, user: &str) -> impl Iterator<Item = &Device> + use<'_> {
        self.records.below(&format!("device/{user}/")).filter_map(|(id, _)| Some(&self.devices.get(id)?.1))
    }

    pub fn logins_of(&self, user: &str) -> impl Iterator<Item = &Login> + use<'_> {
        self.records.below(&format!("login/{user}/")).filter_map(|(id, _)| self.logins.get(id))
    }

    /// Whether the owner with this canonical id is the system's owner, an enabled user, or a group.
    pub fn is_enabled(&self, canonical: &str) -> bool {
        match self.users.get(canonical) {
            Some(known) => !known.user.disabled && !status::is_suspended(self, known),
            None => canonical.is_empty() || self.is_subject(canonical),
        }
    }

    /// The name that an access key's record stores for its holder.
    pub fn holder_of(&self, access: &str) -> Option<String> {
        self.keys.get(access).map(|key| key.user.clone())
    }

    /// The access keys of a user, oldest first.
    pub fn keys_of(&self, user: &str) -> Vec<(&str, &Key)> {
        let own = self.records.access_keys_of(user);
        let mut keys: Vec<_> = own.filter_map(|access| Some((access, self.keys.get(access)?))).collect();
        keys.sort_unstable_by_key(|(access, key)| (key.created_ms, *access));
        keys
    }

    /// The access keys of the IAM users in a user's account, or in the root account for `holdfast`.
    pub fn iam_keys_of(&self, owner: &str) -> Vec<(&str, &Key)> {
        let keys =
            self.account_number(owner).into_iter().flat_map(|account| self.records.iam_access_keys(account));
        keys.filter_map(|access| Some((access, self.keys.get(access)?))).collect()
    }

    /// The access keys that `issuer` created.
    pub fn keys_issued_by(&self, issuer: &str) -> Vec<(&str, &Key)> {
        let issued = self.keys.iter().filter(|(_, key)| key.issuer.as_deref() == Some(issuer));
        issued.map(|(access, key)| (access.as_str(), key)).collect()
    }

    /// Whether a canonical id is anybody's.
    pub fn is_user(&self, canonical: &str) -> bool {
        canonical == OWNER || self.users.contains_key(canonical)
    }

    /// The users with this address, in any case.
    pub fn users_with_email(&self, email: &str) -> impl Iterator<Item = &Arc<Known>> + use<'_> {
        let names = entries(&self.by_email, &format!("{} ", email.to_lowercase()), None);
        names.filter_map(|(name, ())| self.users.get(name))
    }

    /// The user with this address. Case matters only between users whose addresses differ in nothing else.
    pub fn by_email(&self, email: &str) -> Option<&Arc<Known>> {
        let found: Vec<&Arc<Known>> = self.users_with_email(email).collect();
        let is_meant = |known: &&Arc<Known>| found.len() == 1 || known.user.email.as_deref() == Some(email);
        found.iter().copied().find(is_meant)
    }

    /// The login for a login or an address. Any other text, such as `group:NAME`, is returned as it is.
    pub fn resolve_login(&self, text: &str) -> String {
        let known = self.by_email(text).filter(|_| !self.is_subject(text));
        known.map_or(text, |known| known.user.name.as_str()).to_owned()
    }

    /// [`resolve_login`](Self::resolve_login) for shares. They outlast their user, so a deleted login also wins over an
    /// equal address.
    pub fn resolve_subject(&self, text: &str) -> String {
        if self.records.was_deleted(text) { text.to_owned() } else { self.resolve_login(text) }
    }

    /// The name that people see for a user or a `group:NAME`. A deleted user has only the login.
    pub fn display_name(&self, subject: &str) -> String {
        let name = self.users.get(subject).map(|known| known.user.display_name.as_str());
        name.filter(|name| !name.is_empty()).or(groups::name_of(subject)).unwrap_or(subject).to_owned()
    }

    pub(crate) fn has_account(&self, account: &str) -> bool {
        account == OWNER_ACCOUNT || self.by_account.contains_key(account)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn change(name: &str, text: impl ToString) -> (String, Option<String>) {
        (name.to_owned(), Some(text.to_string()))
    }

    #[test]
    fn a_share_of_a_deleted_login_does_not_pass_to_an_equal_address() {
        let user = json!({"name": "ann2", "account": "1", "display_name": "", "created_ms": 0, "email": "ann@x.org"});
        let mut identities = Identities::default();
        identities.apply(vec![change("user/ann2", user)]);
        assert_eq!(identities.resolve_subject("ann@x.org"), "ann2");
        identities.apply(vec![change("gone/ann@x.org", "")]);
        assert_eq!(identities.resolve_subject("ann@x.org"), "ann@x.org");
        assert_eq!(identities.resolve_login("ann@x.org"), "ann2");
    }

    #[test]
    fn a_change_reaches_everything_that_depends_on_it() {
        let user = json!({"name": "ada", "account": "1", "display_name": "", "created_ms": 0, "attached": ["p"], "email": "a@b"});
        let iam_user = json!({"name": "bot", "path": "/", "id": "A", "created_ms": 0});
        let key = json!({"user": "ada", "secret": "s", "created_ms": 0});
        let mut identities = Identities::default();
        identities.apply(vec![
            change("iam/1/user/bot", iam_user),
            change("key/K", key),
            change("member/ada/g", ""),
        ]);
        assert!(identities.principal("1:bot").is_none());
        identities.apply(vec![change("user/ada", user)]);
        let before = identities.clone();
        identities.apply(vec![change(
            "policy/p",
            r#"{"Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}"#,
        )]);
        let limit = |identities: &Identities| {
            identities.principal("1:bot").expect("it exists").limits[0][0].is_some()
        };
        assert_eq!([limit(&before), limit(&identities)], [false, true]);
        assert_eq!(identities.principal("ada").expect("it exists").groups, ["group:g".to_owned()].into());
        assert_eq!(identities.keys_of("ada").len(), 1);

        identities.apply(["user/ada", "key/K", "member/ada/g"].map(|name| (name.to_owned(), None)).into());
        assert!(identities.principal("1:bot").is_none() && identities.by_email("a@b").is_none());
        assert!(identities.keys_of("ada").is_empty() && identities.members_of("g", None).next().is_none());
        assert!(before.by_email("a@b").is_some(), "an earlier state does not change");
    }
}
