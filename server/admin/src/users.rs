//! Users, access keys and policies.

use crate::key_use;
use crate::{Admin, AdminError, access::ambiguity_warnings, audit::Origin, people::refuse_lockout, submit};
use futures::{StreamExt, TryStreamExt, stream};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::{
    Identities, Key, OWNER, User, address,
    administrators::{self, AdminRole},
    change::{self, IdentityError, NewUser, Pair},
    current, devices,
    guests::Guest,
    iam_admin::IamEntry,
    last_sign_in,
    root_key::{self, RootKey},
    sign_on::{
        scim,
        status::{self, ProviderStatus},
    },
};
use holdfast_gateway_inbox::mail::{self, check_address};
use holdfast_meta_raft_machine::{
    ask::{AccountOf, UsedByOwners},
    command::Command,
};
use holdfast_meta_raft_server::{Meta, MetaError, audit_log::outside_action};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    time::{Duration, UNIX_EPOCH},
};
use utoipa::{IntoParams, ToSchema};

const QUOTAS_AT_ONCE: usize = 100;

fn checked_display_name(text: &str) -> Result<String, AdminError> {
    let name = holdfast_gateway_files::checked_display_name(text);
    name.map_err(|error| AdminError::invalid(error.to_string()))?
        .ok_or_else(|| AdminError::invalid("a display name cannot be blank"))
}

/// A user.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct UserShown {
    /// Its name, which is also its canonical id.
    pub name: String,
    pub id: String,
    /// The account's twelve digits.
    pub account: String,
    pub arn: String,
    pub display_name: String,
    pub email: Option<String>,
    pub disabled: bool,
    /// The names of its own policies.
    pub policies: Vec<String>,
    /// The names of policies that it shares with others.
    pub attached: Vec<String>,
    /// Milliseconds since 1970.
    pub created_ms: u64,
    /// Bytes that all versions in its buckets may have, where that is limited, and have.
    pub quota: Option<u64>,
    /// In a page of users, it is 0 for those without a quota, unless the request has `usage=true`.
    pub used: u64,
    /// The last sign-in with a browser, or pairing of a device. Null if none is recorded.
    #[serde(default)]
    pub last_sign_in_ms: Option<u64>,
    pub role: Option<AdminRole>,
    pub groups: Vec<String>,
    /// The issuer of the provider that the user signs in through, or `ldap`.
    pub issuer: Option<String>,
    /// Set while a user from a provider is suspended, removed or lapsed.
    pub provider_status: Option<ProviderStatus>,
    /// Set for a guest from outside.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub guest: Option<Guest>,
    pub has_password: bool,
    /// The user has two-step verification.
    pub totp: bool,
    /// Only in the response to a change.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

impl UserShown {
    pub(super) async fn of(meta: &Meta, user: User) -> Result<Self, IdentityError> {
        let identities = current(meta).await?;
        let signed_in = last_sign_in::of_users(meta, &identities, &[&user.name]).await?.pop().flatten();
        Self::with(meta, &identities, user, &used(meta).await?, signed_in).await
    }

    /// The same of one of many, with what all of them use.
    async fn with(
        meta: &Meta,
        identities: &Identities,
        user: User,
        used: &BTreeMap<String, u64>,
        last_sign_in_ms: Option<u64>,
    ) -> Result<Self, IdentityError> {
        let stored = used.get(&user.name).copied().unwrap_or_default();
        let account = meta.ask(AccountOf { owner: user.name.clone() }).await?;
        Ok(Self {
            role: identities.role_of(&user.name),
            groups: identities.groups_of(&user.name).collect(),
            issuer: user.external.map(|external| external.issuer),
            provider_status: status::provider_status(identities, &user.name, unix_ms()),
            guest: user.guest,
            has_password: user.password.is_some(),
            totp: identities.has_totp(&user.name),
            warnings: Vec::new(),
            arn: format!("arn:aws:iam::{}:root", user.account),
            id: user.name.clone(),
            policies: user.policies.into_keys().collect(),
            attached: user.attached.into_iter().collect(),
            name: user.name,
            account: user.account,
            display_name: user.display_name,
            email: user.email,
            disabled: user.disabled,
            created_ms: user.created_ms,
            quota: account.map(|account| account.quota),
            used: account.map_or(stored, |account| account.used),
            last_sign_in_ms,
        })
    }
}

/// What users store, by name.
pub(super) async fn used(meta: &Meta) -> Result<BTreeMap<String, u64>, IdentityError> {
    match meta.ask(UsedByOwners {}).await {
        // A member of the version before does not say it.
        Err(MetaError::Refused(_)) => Ok(BTreeMap::new()),
        other => Ok(other?),
    }
}

/// A user to be made.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct UserOrder {
    pub name: String,
    pub display_name: Option<String>,
    pub email: Option<String>,
    /// With which its devices are paired.
    #[serde(default)]
    pub password: Option<String>,
    /// Creates the personal space now. Otherwise the user gets it with the first use of the web app, hf or WebDAV.
    #[serde(default)]
    pub space: bool,
}

/// What of a user is changed.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct UserChange {
    /// None of its keys opens anything.
    pub disabled: Option<bool>,
    /// Gives it a policy of its own, or another one of that name: name and document.
    pub put_policy: Option<(String, String)>,
    pub delete_policy: Option<String>,
    pub attach: Option<String>,
    pub detach: Option<String>,
    #[serde(default)]
    pub password: Option<String>,
    /// Bytes that all versions in its buckets may have.
    #[serde(default)]
    pub quota: Option<u64>,
    /// It may store as much as there is room for.
    #[serde(default)]
    pub no_quota: bool,
    /// Opens the console to the user.
    #[serde(default)]
    pub role: Option<AdminRole>,
    /// Takes the role away.
    #[serde(default)]
    pub no_role: bool,
    /// Lets a user whom SCIM has deactivated or deleted sign in again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub readmit: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub display_name: Option<String>,
    /// An empty text removes the address. A change ends the user's unused invitation and reset links.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email: Option<String>,
}

/// An access key. Its secret is shown when it is made, and never again.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct KeyShown {
    pub user: String,
    pub access_key: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_key: Option<String>,
    /// Milliseconds since 1970; 0 for the root key that the cluster was created with.
    pub created_ms: u64,
    /// Whether it is a root key.
    pub root: bool,
    /// When a replaced root key stops working, as RFC 3339.
    pub expires: Option<String>,
    /// The IAM user that has the key, in the account of `user`.
    #[serde(default)]
    pub iam_user: Option<String>,
    #[serde(default)]
    pub disabled: bool,
    /// Who created it, named as in the audit log. Older and imported keys have none.
    #[serde(default)]
    pub issuer: Option<String>,
    /// Only in the list of keys. It can be 15 minutes behind.
    #[serde(default)]
    pub last_used_ms: Option<u64>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct KeyChange {
    pub disabled: bool,
}

impl KeyShown {
    pub(crate) fn of(identities: &Identities, access: &str, key: &Key) -> Self {
        let (user, iam_user) = match key.user.split_once(':') {
            Some((number, name)) => {
                let owner = identities
                    .accounts
                    .get(number)
                    .map_or(number, |account| holdfast_gateway_identity::shown(&account.canonical));
                (owner, Some(name.to_owned()))
            }
            None => (key.user.as_str(), None),
        };
        Self {
            user: user.to_owned(),
            access_key: access.to_owned(),
            secret_key: None,
            created_ms: key.created_ms,
            root: false,
            expires: None,
            iam_user,
            disabled: key.disabled,
            issuer: key.issuer.clone(),
            last_used_ms: None,
        }
    }

    fn of_root(key: &RootKey) -> Self {
        let time = |ms| humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(ms)).to_string();
        Self {
            user: OWNER.to_owned(),
            access_key: key.access.clone(),
            secret_key: None,
            created_ms: key.created_ms,
            root: true,
            expires: key.expires_ms.map(time),
            iam_user: None,
            disabled: false,
            issuer: None,
            last_used_ms: None,
        }
    }
}

/// How the root key is replaced.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RootKeyRotation {
    /// How long earlier root keys still work; 90 days at most.
    #[serde(default)]
    pub overlap_seconds: u64,
}

/// A key to be made: a random one, or the one that is given.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct KeyOrder {
    pub user: String,
    pub access_key: Option<String>,
    pub secret_key: Option<String>,
}

impl UserChange {
    /// Whether it changes nothing but how much there may be.
    fn is_of_quota(&self) -> bool {
        let Self {
            disabled,
            put_policy,
            delete_policy,
            attach,
            detach,
            password,
            role,
            no_role,
            readmit,
            display_name,
            email,
            quota: _,
            no_quota: _,
        } = self;
        disabled.is_none()
            && role.is_none()
            && !no_role
            && !readmit
            && password.is_none()
            && [attach, detach, delete_policy, display_name, email].into_iter().all(Option::is_none)
            && put_policy.is_none()
    }
}

/// A policy that users can share.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct PolicyShown {
    pub name: String,
    /// In AWS's language, as JSON.
    pub document: String,
}

/// A page of a list that is sorted by name.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct Search {
    /// The last name of the previous page.
    pub after: Option<String>,
    /// Entries in the page, 1000 at most. A shorter page is the last.
    pub limit: Option<usize>,
    /// Only entries that contain this text, in any case.
    pub search: Option<String>,
}

impl Search {
    pub fn limit(&self) -> usize {
        self.limit.unwrap_or(100).clamp(1, 1000)
    }

    pub fn matcher(&self) -> impl Fn(&str) -> bool + use<> {
        let wanted = self.search.as_deref().unwrap_or_default().trim().to_lowercase();
        move |text| wanted.is_empty() || text.to_lowercase().contains(&wanted)
    }
}

/// The hash of a password, which takes a while.
async fn hashed(password: Option<String>) -> Result<Option<String>, IdentityError> {
    let Some(password) = password else { return Ok(None) };
    let hashed = tokio::task::spawn_blocking(move || devices::hash(&password)).await;
    hashed.unwrap_or_else(|error| Err(IdentityError::Invalid(error.to_string()))).map(Some)
}

/// Whether there was such a user. What it owns is still there, and others may write to it.
async fn is_gone(meta: &Meta, name: &str) -> Result<bool, IdentityError> {
    Ok(current(meta).await?.records.was_deleted(name))
}

/// A pairing code.
#[derive(Serialize, ToSchema)]
pub struct CodeShown {
    pub code: String,
    /// How long it is good for.
    pub seconds: u32,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct KeyFilter {
    /// Only the keys of this user and of the account's IAM users, or of the IAM user `NAME` or `OWNER:NAME`.
    pub user: Option<String>,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct UserDetail {
    /// Gives a page the usage of users without a quota too. This adds up all buckets.
    pub usage: Option<bool>,
}

impl Admin {
    /// Users, by name. Without `limit`, all of them.
    pub async fn users(&self, page: Search, detail: UserDetail) -> Result<Vec<UserShown>, AdminError> {
        let meta = self.metadata();
        let (identities, matches) = (current(&meta).await?, page.matcher());
        // Adding up every bucket is too slow for the pages that suggest names while somebody types.
        let has_usage = page.limit.is_none() || detail.usage == Some(true);
        let used = if has_usage { used(&meta).await? } else { BTreeMap::new() };
        let limit = if page.limit.is_some() { page.limit() } else { usize::MAX };
        let is_wanted = |user: &User| {
            matches(&user.name) || matches(&user.display_name) || user.email.as_deref().is_some_and(&matches)
        };
        let found: Vec<User> =
            identities.users_after(page.after.as_deref()).filter(is_wanted).take(limit).collect();
        let mut shown = Vec::new();
        for batch in found.chunks(QUOTAS_AT_ONCE) {
            let names = Vec::from_iter(batch.iter().map(|user| user.name.as_str()));
            let users = batch.iter().zip(last_sign_in::of_users(&meta, &identities, &names).await?);
            let reads: Vec<_> = users
                .map(|(user, ms)| UserShown::with(&meta, &identities, user.clone(), &used, ms))
                .collect();
            shown.extend(futures::future::try_join_all(reads).await?);
        }
        Ok(shown)
    }

    /// Makes a user.
    pub async fn create_user(&self, order: UserOrder) -> Result<UserShown, AdminError> {
        let meta = self.metadata();
        let UserOrder { name, display_name, email, password, space } = order;
        let password = hashed(password).await?;
        // Earlier releases accepted any text as an address for S3 grants, so this is not an error.
        let problem = email.as_deref().and_then(|email| check_address(email).err());
        let warnings = problem.iter().map(|problem| format!("{name} cannot get mail: {problem}")).collect();
        let new = NewUser { name, display_name, email, created_ms: unix_ms(), password };
        let user = change::create_user(&meta, &new).await?;
        if space {
            holdfast_gateway_files::create_first_space(&meta, &user).await;
        }
        let shown = UserShown::with(&meta, &*current(&meta).await?, user, &BTreeMap::new(), None).await?;
        Ok(UserShown { warnings, ..shown })
    }

    /// Changes a user.
    pub async fn change_user(
        &self,
        origin: Origin,
        name: String,
        wanted: UserChange,
    ) -> Result<UserShown, AdminError> {
        let meta = self.metadata();
        let identities = current(&meta).await?;
        let rest = UserChange { disabled: None, ..wanted.clone() };
        if let Some(disabled) = wanted.disabled
            && rest.is_of_quota()
            && rest.quota.is_none()
            && !rest.no_quota
            && !identities.has_user(&name)
        {
            return self.set_iam_user_disabled(&name, disabled).await;
        }
        if wanted.disabled == Some(true)
            || wanted.no_role
            || wanted.role == Some(AdminRole::ReadOnly)
            || wanted.password.is_some()
        {
            refuse_lockout(&origin, &name)?;
        }
        if let Some((_, document)) = &wanted.put_policy {
            change::check_policy(document)?;
        }
        let display_name = wanted.display_name.as_deref().map(checked_display_name).transpose()?;
        if let Some(email) = wanted.email.as_deref() {
            let email = if email.is_empty() { None } else { Some(check_address(email)?) };
            let old = address::set(&meta, &name, email.clone()).await?;
            outside_action(mail::report_address_change(&meta, &name, old, &email.unwrap_or_default())).await;
        }
        if wanted.readmit {
            scim::readmit(&meta, &name, unix_ms()).await?;
        }
        let password = hashed(wanted.password.clone()).await?;
        let changed = change::change_user(&meta, &name, |user| {
            user.password = password.clone().or(user.password.take());
            user.disabled = wanted.disabled.unwrap_or(user.disabled);
            if let Some(display_name) = &display_name {
                user.display_name.clone_from(display_name);
            }
            if let Some((name, document)) = &wanted.put_policy {
                user.policies.insert(name.clone(), document.clone());
            }
            match &wanted.delete_policy {
                Some(name) => user.policies.remove(name).map(drop).ok_or(IdentityError::Unknown("policy")),
                None => Ok(()),
            }
        })
        .await;
        let mut user = match changed {
            Err(IdentityError::Unknown("user")) if wanted.is_of_quota() && is_gone(&meta, &name).await? => {
                User { name: name.clone(), disabled: true, ..User::default() }
            }
            changed => changed?,
        };
        if wanted.quota.is_some() || wanted.no_quota {
            let order = Command::SetQuota { owner: user.name.clone(), bytes: wanted.quota };
            submit(&meta, order).await?;
        }
        if wanted.role.is_some() || wanted.no_role {
            administrators::set(&meta, &name, wanted.role).await?;
        }
        for (policy, attach) in [(&wanted.attach, true), (&wanted.detach, false)] {
            if let Some(policy) = policy {
                user = change::attach_policy(&meta, &name, policy, attach).await?;
            }
        }
        let mut warnings =
            if wanted.disabled.is_some() { ambiguity_warnings(&identities, &name) } else { Vec::new() };
        let shown = UserShown::of(&meta, user).await?;
        if let Some(status) = shown.provider_status.as_ref().filter(|_| wanted.disabled == Some(false)) {
            warnings.push(format!("{name} still has no access: {}", status.reason));
        }
        Ok(UserShown { warnings, ..shown })
    }

    /// Makes a code by which one device of a user's can be paired.
    pub async fn make_code(&self, origin: &Origin, name: String) -> Result<CodeShown, AdminError> {
        let meta = self.metadata();
        let code = devices::issue_code(&meta, &name, Some(origin.actor.as_str()), unix_ms()).await?;
        Ok(CodeShown { code, seconds: devices::CODE_SECONDS })
    }

    /// Removes a user with its keys.
    pub async fn delete_user(&self, origin: Origin, name: String) -> Result<(), AdminError> {
        let meta = self.metadata();
        refuse_lockout(&origin, &name)?;
        change::delete_user(&meta, &name).await?;
        holdfast_gateway_files::remove_empty_personal_space(&meta, &name).await;
        crate::shares::pass_on(&meta, &name, None).await.map(drop)
    }

    /// Access keys, without their secrets.
    pub async fn keys(&self, of: KeyFilter) -> Result<Vec<KeyShown>, AdminError> {
        let meta = self.metadata();
        let identities = current(&meta).await?;
        let root = root_key::list(&meta).await?;
        let has_root = of.user.as_deref().is_none_or(|user| user == OWNER);
        let root = root.iter().filter(|_| has_root).map(KeyShown::of_root);
        let of_account = |user: &str| [identities.keys_of(user), identities.iam_keys_of(user)].concat();
        let keys: Vec<(String, Key)> = match of.user.as_deref() {
            None => identities
                .users_after(None)
                .flat_map(|user| of_account(&user.name))
                .chain(of_account(OWNER))
                .collect(),
            Some(user) if identities.is_user(user) => of_account(user),
            Some(name) => {
                let holder = |user: IamEntry| {
                    Some(format!("{}:{}", identities.account_number(&user.owner)?, user.name))
                };
                let holders = identities.iam_users_named(name).into_iter().filter_map(holder);
                holders.flat_map(|holder| identities.keys_of(&holder)).collect()
            }
        };
        let shown = keys.iter().map(|(access, key)| KeyShown::of(&identities, access, key)).chain(root);
        let meta = &meta;
        let with_use = stream::iter(Vec::from_iter(shown)).map(|key: KeyShown| async move {
            Ok(KeyShown {
                last_used_ms: key_use::last_use(meta, &key.access_key, key.created_ms).await?,
                ..key
            })
        });
        with_use.buffered(64).try_collect().await
    }

    /// Disables or enables the access key of a user or an IAM user.
    pub async fn change_key(&self, access: String, wanted: KeyChange) -> Result<KeyShown, AdminError> {
        let meta = self.metadata();
        if root_key::list(&meta).await?.iter().any(|key| key.access == access) {
            return Err(AdminError::invalid(
                "a root key cannot be disabled: replace it with \"holdfast key rotate-root\"",
            ));
        }
        let key = change::set_key_disabled(&meta, &access, wanted.disabled).await?;
        let identities = current(&meta).await?;
        Ok(KeyShown::of(&identities, &access, &key))
    }

    /// Replaces the root key, and returns the new one with its secret.
    pub async fn rotate_root_key(&self, rotation: RootKeyRotation) -> Result<KeyShown, AdminError> {
        let meta = self.metadata();
        let key = root_key::rotate(&meta, rotation.overlap_seconds.saturating_mul(1000)).await?;
        Ok(KeyShown { secret_key: Some(key.secret.clone()), ..KeyShown::of_root(&key) })
    }

    /// Makes an access key.
    pub async fn create_key(&self, origin: &Origin, order: KeyOrder) -> Result<KeyShown, AdminError> {
        let meta = self.metadata();
        let given = match (order.access_key, order.secret_key) {
            (Some(access), Some(secret)) => Some(Pair { access, secret }),
            (None, None) => None,
            _ => {
                let text = "`access_key` and `secret_key` must be given together";
                return Err(IdentityError::Invalid(text.to_owned()).into());
            }
        };
        let created_ms = unix_ms();
        let pair = change::create_key(&meta, &order.user, given, &origin.actor, created_ms).await?;
        let (access_key, secret_key) = (pair.access, Some(pair.secret));
        Ok(KeyShown {
            user: order.user,
            access_key,
            secret_key,
            created_ms,
            root: false,
            expires: None,
            iam_user: None,
            disabled: false,
            issuer: Some(origin.actor.clone()),
            last_used_ms: None,
        })
    }

    /// Removes an access key.
    pub async fn delete_key(&self, access: String) -> Result<(), AdminError> {
        let meta = self.metadata();
        change::delete_key(&meta, &access, holdfast_gateway_identity::revocation::revoke_key).await?;
        Ok(())
    }

    /// Policies that users can share.
    pub async fn policies(&self, page: Search) -> Result<Vec<PolicyShown>, AdminError> {
        let meta = self.metadata();
        let (identities, matches) = (current(&meta).await?, page.matcher());
        let found =
            identities.records.policies_after(page.after.as_deref()).filter(|(name, _)| matches(name));
        let found = found.take(if page.limit.is_some() { page.limit() } else { usize::MAX });
        Ok(found.map(|(name, document)| PolicyShown { name, document }).collect())
    }

    /// Keeps a policy that users can share.
    pub async fn put_policy(&self, policy: PolicyShown) -> Result<PolicyShown, AdminError> {
        let meta = self.metadata();
        change::put_policy(&meta, &policy.name, &policy.document).await?;
        Ok(policy)
    }

    /// Removes a policy that nobody has attached.
    pub async fn delete_policy(&self, name: String) -> Result<(), AdminError> {
        let meta = self.metadata();
        change::delete_policy(&meta, &name).await?;
        Ok(())
    }
}
