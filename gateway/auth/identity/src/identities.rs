//! All identities at one moment, with the indexes that requests need.

mod index;

use crate::{
    IdentityError, Key, Known, OWNER, OWNER_ACCOUNT, Principal, Read, Records, SYNC_RECORD, User,
    administrators::{self, AdminRole},
    bounded::BoundedCache,
    change::invalid,
    devices::{Code, Device},
    groups,
    guests::GuestPolicy,
    iam,
    kms::KmsKey,
    logins::{Login, LoginKind},
    paged::PagedMap,
    rate_limits::RateLimit,
    record::Record,
    records::Map,
    root_key::RootKey,
    sign_on::{
        self, SignOn,
        status::{self, Status},
    },
    teams, totp,
};
use serde::de::DeserializeOwned;
use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::AtomicU64},
};

const PARSED_USERS_BYTES: u64 = 16 << 20;
/// The memory of a parsed user, without groups and inline policies.
const PARSED_USER_BYTES: usize = 1200;
/// The memory of parsed policies and groups, as a multiple of their text.
const PARSED_FACTOR: usize = 4;
/// The text of a role in a team space.
const MEMBERSHIP_BYTES: usize = 64;

type ParsedUsers = BoundedCache<(String, u64), Option<Arc<Known>>, PARSED_USERS_BYTES>;

#[derive(Clone, Default)]
pub struct Identities {
    /// Of the last change; 0 before the first.
    pub number: u64,
    pub records: Records,
    /// The revision of each user. It changes with the user's record, groups and status.
    users: PagedMap,
    /// Changes with any shared policy and with any group's role in a team space, so that such a change costs the same with any number of users.
    policy_revision: u64,
    /// Users by both revisions. All copies of the identities share it.
    parsed_users: Arc<ParsedUsers>,
    last_revision: Arc<AtomicU64>,
    /// User names by account number.
    by_account: PagedMap,
    /// `ADDRESS USER`, with the address in lower case. Older users can have addresses that differ only in case.
    by_email: PagedMap,
    /// `POLICY/USER`.
    by_policy: PagedMap,
    /// User names by `device/ID` and `login/ID`. Names with capitals are also under `name/LOWER_CASE/NAME`.
    by_credential: PagedMap,
    /// The [line](search::line) of each enabled user.
    pub(crate) search: PagedMap,
    /// `GROUP/USER`.
    members: PagedMap,
    /// `OWNER/BUCKET_ID/SUBJECT`.
    pub(crate) team_members: PagedMap,
    /// The users whose credentials are to be deleted at some time.
    pub(crate) suspended: PagedMap,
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
    /// The settings cannot be read. Users from a provider have no access, and the others need one-time codes.
    pub(crate) is_sign_on_damaged: bool,
    pub guest_policy: Arc<GuestPolicy>,
    /// The time from which lapses are counted.
    pub(crate) lapse_start_ms: Option<u64>,
    /// Limits on requests and bandwidth, by `KIND/NAME`.
    pub rate_limits: Map<RateLimit>,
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
        let (kind, rest) = name.split_once('/').unwrap_or((name, ""));
        match kind {
            "user" => Self::User(rest),
            "device" | "member" => Self::User(rest.split_once('/').map_or(rest, |(user, _)| user)),
            "group" | "policy" | GuestPolicy::PREFIX => Self::Everyone,
            "team" if groups::name_of(rest).is_some() => Self::Everyone,
            "team" => Self::User(rest.split_once('/').map_or(rest, |(user, _)| user)),
            _ if [SYNC_RECORD, sign_on::RECORD, status::LAPSE_START].contains(&name) => Self::Everyone,
            _ => name.strip_prefix(status::PREFIX).map_or(Self::Nobody, Self::User),
        }
    }
}

impl Identities {
    fn status_of(&self, user: &User) -> Status {
        if user.external.is_some() { Status::of(&self.records, &user.name) } else { Status::default() }
    }

    /// A user with parsed policies, and the memory that it takes.
    fn parse_user(&self, name: &str) -> (Option<Arc<Known>>, usize) {
        let Some(user) = self.records.parse::<User>(&format!("user/{name}")) else {
            return (None, PARSED_USER_BYTES);
        };
        let own = user.policies.iter().map(Read::inline);
        let attached = user.attached.iter().map(|name| Read::managed(name, self.shared_policies.get(name)));
        let mut principal = Principal::account(name, &user.account, own.chain(attached).collect());
        principal.groups = self.stored_groups(name).map(|group| groups::subject(&group)).collect();
        principal.teams = teams::memberships(&self.records, principal.groups.iter().chain([&user.name]));
        principal.is_guest = user.guest.is_some();
        let text: usize = user.policies.values().chain(&principal.groups).map(String::len).sum();
        let text = text + principal.teams.len() * MEMBERSHIP_BYTES;
        let known = Known { status: self.status_of(&user), user, principal: Arc::new(principal) };
        (Some(Arc::new(known)), PARSED_USER_BYTES + PARSED_FACTOR * text)
    }

    pub fn user(&self, name: &str) -> Option<Arc<Known>> {
        self.parsed_users.get_or_load((self.users.get(name)?, self.policy_revision), || self.parse_user(name))
    }

    pub fn has_user(&self, name: &str) -> bool {
        self.users.contains_key(name)
    }

    pub fn is_guest(&self, name: &str) -> bool {
        self.user(name).is_some_and(|known| known.user.guest.is_some())
    }

    /// The users who have a shared policy attached.
    pub fn users_with_policy(&self, policy: &str) -> impl Iterator<Item = String> + use<'_> {
        self.by_policy.names(&format!("{policy}/"), None)
    }

    /// A sync device, with the name of its user.
    pub fn device(&self, id: &str) -> Option<(String, Device)> {
        self.credential("device", id)
    }

    /// A browser session or an app password.
    pub fn login(&self, id: &str) -> Option<Login> {
        self.credential("login", id).map(|(_, login)| login)
    }

    fn credential<T: DeserializeOwned>(&self, kind: &str, id: &str) -> Option<(String, T)> {
        let user = self.by_credential.get(&format!("{kind}/{id}"))?;
        self.records.parse(&format!("{kind}/{user}/{id}")).map(|credential| (user, credential))
    }

    pub fn pairing_code(&self, user: &str) -> Option<Code> {
        self.records.parse(&format!("code/{user}"))
    }

    /// All pairing codes, with the names of their users.
    pub fn pairing_codes(&self) -> impl Iterator<Item = (String, Code)> {
        self.records.parse_below("code/", None)
    }

    /// A managed policy that an account has; `None` where there is none of that name.
    pub fn managed(&self, account: &str, arn: &str) -> Option<Read> {
        let own = self.accounts.get(account).and_then(|account| account.managed.get(arn));
        own.or_else(|| iam::BUILT_IN_POLICIES.get(arn)).cloned()
    }

    /// A principal by the name that keys have of it: an account's, or `ACCOUNT:NAME` of a user in one.
    pub fn principal(&self, holder: &str) -> Option<Arc<Principal>> {
        let Some((account, name)) = holder.split_once(':') else {
            return self.active_user(holder).map(|known| known.principal.clone());
        };
        let account = self.accounts.get(account).filter(|account| self.is_enabled(&account.canonical))?;
        account.user(name).cloned()
    }

    /// Whose permissions a link has: those of its creator, which can be the group that owns the space.
    pub fn link_principal(&self, creator: &str) -> Option<Arc<Principal>> {
        match groups::name_of(creator) {
            Some(_) => {
                self.is_subject(creator).then(|| Arc::new(Principal::account(creator, "", Vec::new())))
            }
            None => self.principal(creator),
        }
    }

    /// A user who is neither disabled nor suspended.
    fn active_user(&self, name: &str) -> Option<Arc<Known>> {
        self.user(name).filter(|known| !known.user.disabled && !status::is_suspended(self, known))
    }

    /// Users in the order of their names.
    pub fn users_after(&self, after: Option<&str>) -> impl Iterator<Item = User> + use<'_> {
        self.records.parse_below("user/", after).map(|(_, user)| user)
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

    /// The names of a user's groups, in order.
    pub fn groups_of(&self, user: &str) -> impl Iterator<Item = String> + use<> {
        let subjects = self.user(user).into_iter().flat_map(|known| known.principal.groups.clone());
        subjects.filter_map(|subject| groups::name_of(&subject).map(str::to_owned))
    }

    fn stored_groups(&self, user: &str) -> impl Iterator<Item = String> + use<'_> {
        self.records.below(&format!("member/{user}/")).map(|(group, _)| group)
    }

    pub fn members_of(&self, group: &str, after: Option<&str>) -> impl Iterator<Item = String> + use<'_> {
        self.members.names(&format!("{group}/"), after)
    }

    /// The names under which something can be shared with a user: the user's own, and those of the user's groups.
    pub fn subjects_of(&self, user: &str) -> Vec<String> {
        std::iter::once(user.to_owned())
            .chain(self.groups_of(user).map(|group| groups::subject(&group)))
            .collect()
    }

    /// Whether a user or a `group:NAME` of this name exists.
    pub fn is_subject(&self, subject: &str) -> bool {
        self.has_user(subject)
            || groups::name_of(subject).is_some_and(|name| groups::exists(&self.records, name))
    }

    pub fn has_totp(&self, user: &str) -> bool {
        totp::is_enabled(&self.records, user)
    }

    /// Whether a local user's password is not enough to sign in.
    pub fn needs_second_factor(&self, user: &str) -> bool {
        self.has_totp(user)
            || (self.sign_on.require_totp
                && self.user(user).is_some_and(|known| known.user.external.is_none()))
    }

    /// The name of a user's sync device, browser session or app password, if it is still valid.
    pub fn device_name(&self, user: &str, id: &str, now_ms: u64) -> Option<String> {
        let device = self.device(id).filter(|(owner, _)| owner == user).map(|(_, device)| device.name);
        let lacks_totp = |login: &Login| {
            (self.sign_on.require_totp || login.is_cut_off(&self.records))
                && self.user(user).is_some_and(|known| known.user.external.is_none())
                && !self.has_totp(user)
        };
        let is_valid = |login: &Login| {
            login.user == user
                && login.is_valid(now_ms)
                && !(login.kind == LoginKind::Browser && lacks_totp(login))
        };
        device.or_else(|| self.login(id).filter(is_valid).map(|login| login.name))
    }

    pub fn devices_of(&self, user: &str) -> impl Iterator<Item = Device> + use<'_> {
        self.records.parse_below(&format!("device/{user}/"), None).map(|(_, device)| device)
    }

    pub fn logins_of(&self, user: &str) -> impl Iterator<Item = Login> + use<'_> {
        self.records.parse_below(&format!("login/{user}/"), None).map(|(_, login)| login)
    }

    /// Whether the owner with this canonical id is the system's owner, an enabled user, or a group.
    pub fn is_enabled(&self, canonical: &str) -> bool {
        match self.user(canonical) {
            Some(known) => !known.user.disabled && !status::is_suspended(self, &known),
            None => canonical.is_empty() || self.is_subject(canonical),
        }
    }

    /// The name that an access key's record stores for its holder.
    pub fn holder_of(&self, access: &str) -> Option<String> {
        self.records.access_key(access).map(|key| key.user)
    }

    /// The access keys of a user, oldest first.
    pub fn keys_of(&self, user: &str) -> Vec<(String, Key)> {
        let own = self.records.access_keys_of(user);
        let mut keys: Vec<_> =
            own.filter_map(|access| self.records.access_key(&access).map(|key| (access, key))).collect();
        keys.sort_by_key(|(_, key)| key.created_ms);
        keys
    }

    /// The access keys of the IAM users in a user's account, or in the root account for `holdfast`.
    pub fn iam_keys_of(&self, owner: &str) -> Vec<(String, Key)> {
        let keys =
            self.account_number(owner).into_iter().flat_map(|account| self.records.iam_access_keys(&account));
        keys.filter_map(|access| self.records.access_key(&access).map(|key| (access, key))).collect()
    }

    /// The access keys that `issuer` created.
    pub fn keys_issued_by(&self, issuer: &str) -> Vec<(String, Key)> {
        self.records
            .parse_below::<Key>("key/", None)
            .filter(|(_, key)| key.issuer.as_deref() == Some(issuer))
            .collect()
    }

    /// Whether a canonical id is anybody's.
    pub fn is_user(&self, canonical: &str) -> bool {
        canonical == OWNER || self.has_user(canonical)
    }

    /// The users with this address, in any case.
    pub fn users_with_email(&self, email: &str) -> impl Iterator<Item = Arc<Known>> + use<'_> {
        let names = self.by_email.names(&format!("{} ", email.to_lowercase()), None);
        names.filter_map(|name| self.user(&name))
    }

    /// The user with this address. Case matters only between users whose addresses differ in nothing else.
    pub fn by_email(&self, email: &str) -> Option<Arc<Known>> {
        let found: Vec<Arc<Known>> = self.users_with_email(email).collect();
        let is_meant = |known: &&Arc<Known>| found.len() == 1 || known.user.email.as_deref() == Some(email);
        found.iter().find(is_meant).cloned()
    }

    /// The login for a login or an address. Any other text, such as `group:NAME`, is returned as it is.
    pub fn resolve_login(&self, text: &str) -> String {
        let known = self.by_email(text).filter(|_| !self.is_subject(text));
        known.as_ref().map_or(text, |known| known.user.name.as_str()).to_owned()
    }

    /// The user whom a person means at a sign-in: by login or address, and in any case if only one user fits. Any other text
    /// is returned as it is.
    pub fn resolve_sign_in(&self, text: &str) -> String {
        let (trimmed, lower) = (text.trim(), text.trim().to_lowercase());
        if self.has_user(trimmed) {
            return trimmed.to_owned();
        }
        let mut names: BTreeSet<String> = self.by_credential.names(&format!("name/{lower}/"), None).collect();
        names.extend(Some(lower).filter(|name| self.has_user(name)));
        names.extend(self.by_email(trimmed).map(|known| known.user.name.clone()));
        names.pop_first().filter(|_| names.is_empty()).unwrap_or_else(|| text.to_owned())
    }

    /// [`resolve_login`](Self::resolve_login) for shares. They outlast their user, so a deleted login also wins over an
    /// equal address.
    pub fn resolve_subject(&self, text: &str) -> String {
        if self.records.was_deleted(text) { text.to_owned() } else { self.resolve_login(text) }
    }

    /// [`resolve_sign_in`](Self::resolve_sign_in) where a password is given or reset. A login that has no use for one
    /// yields to an equal address.
    pub fn resolve_password_holder(&self, text: &str) -> String {
        let login = self.resolve_sign_in(text);
        let has_password = self.active_user(&login).is_some_and(|known| {
            known.user.password.is_some()
                || known.user.external.as_ref().is_some_and(|id| id.issuer == sign_on::LDAP)
        });
        self.by_email(text.trim()).filter(|_| !has_password).map_or(login, |known| known.user.name.clone())
    }

    /// Whether `text` can mean `user`, whom a credential has already identified.
    pub fn is_name_of(&self, text: &str, user: &str) -> bool {
        self.resolve_sign_in(text) == user
            || self.by_email(text.trim()).is_some_and(|known| known.user.name == user)
    }

    /// The user who now has `login` as an address, if the user with that login has no access or has another address.
    pub fn successor(&self, login: &str) -> Option<String> {
        let holder = self.by_email(login).filter(|known| known.user.name != login)?;
        let user = self.active_user(login);
        user.is_none_or(|known| known.user.email.is_some()).then(|| holder.user.name.clone())
    }

    /// [`resolve_subject`](Self::resolve_subject) for giving access.
    ///
    /// # Errors
    /// If the text can mean a user or that user's [successor](Self::successor), or a provider has given the address to two users.
    pub fn resolve_recipient(&self, text: &str) -> Result<String, IdentityError> {
        let subject = self.resolve_subject(text);
        if subject != text
            && let Some(other) = crate::address::claimant(self, text)
        {
            return invalid(format!(
                "two users have had the address {text}: enter {subject} for {}, or {other} for {}",
                self.display_name(&subject),
                self.display_name(&other)
            ));
        }
        let Some(holder) = self.successor(&subject).filter(|_| subject == text) else { return Ok(subject) };
        let address = self.active_user(&subject).and_then(|known| known.user.email.clone());
        // A guest is known only by the address.
        if address.is_none() && self.is_guest(&holder) {
            return Ok(holder);
        }
        let other = address.map(|address| format!(", or {address} for {}", self.display_name(&subject)));
        invalid(format!(
            "{subject} is one user's login and another's address: enter {holder} for {}{}",
            self.display_name(&holder),
            other.unwrap_or_default()
        ))
    }

    /// The name that people see for a user or a `group:NAME`. A deleted user has only the login, or an alias.
    pub fn display_name(&self, subject: &str) -> String {
        if let Some(alias) = self.alias_of(subject) {
            return alias;
        }
        let known = self.user(subject);
        let name = known.as_ref().map(|known| known.user.display_name.as_str());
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

    /// Applies changes and moves everything to disk. The other tests of this crate keep the identities in memory.
    fn apply(identities: &mut Identities, changes: Vec<(String, Option<String>)>) {
        let file = crate::paged::PageFile::create_in(&std::env::temp_dir()).expect("a temporary file");
        identities.apply(changes);
        identities.maps().for_each(|map| map.spill(&file).expect("written"));
    }

    #[test]
    fn a_cached_user_follows_each_change_and_earlier_states_do_not() {
        let user = |disabled: bool| json!({"name": "ann", "account": "1", "display_name": "", "created_ms": 0, "attached": ["p"], "disabled": disabled});
        let policy = r#"{"Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}"#;
        let steps = [
            (change("user/ann", user(false)), Some((0, false))),
            (change("member/ann/g", ""), Some((1, false))),
            (change("policy/p", policy), Some((1, true))),
            (("member/ann/g".to_owned(), None), Some((0, true))),
            (change("user/ann", user(true)), None),
            (change("user/ann", user(false)), Some((0, true))),
            (change("user/ann", "damaged"), None),
        ];
        let (mut identities, mut states) = (Identities::default(), Vec::new());
        for (change, expected) in steps {
            apply(&mut identities, vec![change]);
            states.push((identities.clone(), expected));
            for (state, expected) in &states {
                assert_eq!(
                    state.principal("ann").map(|ann| (ann.groups.len(), ann.policies[0].policy.is_some())),
                    *expected
                );
            }
        }
    }

    #[test]
    fn a_share_of_a_deleted_login_does_not_pass_to_an_equal_address() {
        let user = json!({"name": "ann2", "account": "1", "display_name": "", "created_ms": 0, "email": "ann@x.org"});
        let mut identities = Identities::default();
        apply(&mut identities, vec![change("user/ann2", user)]);
        assert_eq!(identities.resolve_subject("ann@x.org"), "ann2");
        apply(&mut identities, vec![change("gone/ann@x.org", "")]);
        assert_eq!(identities.resolve_subject("ann@x.org"), "ann@x.org");
        assert_eq!(identities.resolve_login("ann@x.org"), "ann2");
        let refusal = identities.resolve_recipient("ann@x.org").expect_err("it is ambiguous");
        assert!(refusal.to_string().contains("enter ann2"), "{refusal}");
    }

    #[test]
    fn a_login_that_is_another_users_address_gets_no_access_by_mistake() {
        let user = |name: &str, email: Option<&str>| {
            let user =
                json!({"name": name, "account": name, "display_name": "", "created_ms": 0, "email": email});
            change(&format!("user/{name}"), user)
        };
        let mut identities = Identities::default();
        apply(&mut identities, vec![user("sam@x.org", Some("old@x.org")), user("sam2", Some("sam@x.org"))]);
        let recipient = |text: &str| identities.resolve_recipient(text).map_err(|error| error.to_string());
        assert!(
            recipient("sam@x.org").is_err_and(|text| text.contains("sam2") && text.contains("old@x.org"))
        );
        assert_eq!([recipient("sam2"), recipient("old@x.org")], [Ok("sam2".into()), Ok("sam@x.org".into())]);
        assert_eq!(identities.resolve_password_holder("sam@x.org"), "sam2");
        assert_eq!(identities.resolve_password_holder("old@x.org"), "sam@x.org");
        assert!(
            identities.is_name_of("sam@x.org", "sam2") && identities.is_name_of("sam@x.org", "sam@x.org")
        );
        // Otherwise, nothing would name a user without an address.
        apply(&mut identities, vec![user("sam@x.org", None)]);
        assert_eq!(identities.resolve_recipient("sam@x.org").expect("the login"), "sam@x.org");
    }

    #[test]
    fn a_change_reaches_everything_that_depends_on_it() {
        let user = json!({"name": "ada", "account": "1", "display_name": "", "created_ms": 0, "attached": ["p"], "email": "a@b"});
        let iam_user = json!({"name": "bot", "path": "/", "id": "A", "created_ms": 0});
        let key = json!({"user": "ada", "secret": "s", "created_ms": 0});
        let mut identities = Identities::default();
        apply(
            &mut identities,
            vec![change("iam/1/user/bot", iam_user), change("key/K", key), change("member/ada/g", "")],
        );
        assert!(identities.principal("1:bot").is_none());
        apply(&mut identities, vec![change("user/ada", user)]);
        let before = identities.clone();
        apply(
            &mut identities,
            vec![change("policy/p", r#"{"Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}"#)],
        );
        let limit = |identities: &Identities| {
            identities.principal("1:bot").expect("it exists").limits[0][0].policy.is_some()
        };
        assert_eq!([limit(&before), limit(&identities)], [false, true]);
        assert_eq!(identities.principal("ada").expect("it exists").groups, ["group:g".to_owned()].into());
        assert_eq!(identities.keys_of("ada").len(), 1);

        apply(
            &mut identities,
            ["user/ada", "key/K", "member/ada/g"].map(|name| (name.to_owned(), None)).into(),
        );
        assert!(identities.principal("1:bot").is_none() && identities.by_email("a@b").is_none());
        assert!(identities.keys_of("ada").is_empty() && identities.members_of("g", None).next().is_none());
        assert!(before.by_email("a@b").is_some(), "an earlier state does not change");
    }
}
