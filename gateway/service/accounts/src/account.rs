//! What users manage for themselves: password, devices, sessions, app passwords and S3 keys.

use crate::{Accounts, Caller, LoginError, fail};
use holdfast_gateway_bucket::{ErrorKind, Result};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::{
    Identities, IdentityError, User,
    administrators::AdminRole,
    change::{self, Pair},
    devices,
    iam_admin::{self, IamEntry, IamKind},
    logins::{self, LoginKind},
    revocation,
};
use holdfast_meta_raft_server::audit_log::Action;
use std::sync::Arc;

/// S3 keys that users can create for themselves.
const KEYS_MAX: usize = 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CredentialKind {
    SyncDevice,
    Browser,
    AppPassword,
}

/// A sync device, a browser session or an app password.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Credential {
    pub id: String,
    pub kind: CredentialKind,
    pub name: String,
    pub created_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AccessKeyInfo {
    pub access_key: String,
    pub created_ms: u64,
    pub disabled: bool,
    /// The IAM user in the account that has the key.
    pub iam_user: Option<String>,
}

/// A user's sync devices, browser sessions and app passwords, newest first.
pub fn credentials_of(identities: &Identities, user: &str) -> Vec<Credential> {
    let devices = identities.devices_of(user).map(|device| Credential {
        id: device.id.clone(),
        kind: CredentialKind::SyncDevice,
        name: device.name.clone(),
        created_ms: device.paired_ms,
    });
    let logins = identities
        .logins_of(user)
        .filter(|login| identities.device_name(user, &login.id, unix_ms()).is_some())
        .map(|login| Credential {
            id: login.id.clone(),
            kind: match login.kind {
                LoginKind::Browser => CredentialKind::Browser,
                LoginKind::AppPassword => CredentialKind::AppPassword,
            },
            name: login.name.clone(),
            created_ms: login.created_ms,
        });
    let mut all: Vec<Credential> = devices.chain(logins).collect();
    all.sort_by_key(|credential| std::cmp::Reverse(credential.created_ms));
    all
}

impl Accounts {
    /// The current identities and the caller's record. Only a browser session can manage an account.
    ///
    /// # Errors
    /// `Denied` for any other caller.
    pub async fn account(&self, caller: &Caller) -> Result<(Arc<Identities>, User)> {
        self.identify(caller).await?;
        let identities = self.gateway().identities.directory.now();
        let login = caller.device.as_ref().and_then(|id| identities.login(id));
        let is_browser = login.is_some_and(|login| login.kind == LoginKind::Browser);
        match identities.user(&caller.user).filter(|_| is_browser).map(|known| known.user.clone()) {
            Some(user) => Ok((identities, user)),
            None => {
                fail(ErrorKind::Denied, "an app password cannot manage accounts: sign in with your password")
            }
        }
    }

    /// Changes identities for the caller, and records it in the audit log.
    ///
    /// # Errors
    /// The error of `work`, or if the metadata service does not answer.
    pub async fn audited<T>(
        &self,
        caller: &Caller,
        name: &str,
        details: &[(&str, &str)],
        work: impl Future<Output = Result<T, IdentityError>>,
    ) -> Result<T> {
        let action = Action::of_user(&caller.user, caller.peer.address, name);
        let device = caller.device.as_deref().map(|device| ("device", device));
        let action = details
            .iter()
            .copied()
            .chain(device)
            .fold(action, |action, (name, value)| action.with(name, value));
        Ok(self.gateway().meta().audited(action, work, ToString::to_string).await??)
    }

    /// Changes the caller's password, and ends the other browser sessions.
    ///
    /// # Errors
    /// If `current` is wrong, or `new` is too short or too long.
    pub async fn change_password(
        &self,
        caller: &Caller,
        current: &str,
        new: String,
    ) -> Result<(), LoginError> {
        self.confirm_password(caller, current, "web.password").await?;
        let hash = self.hash_password(new).await?;
        let set = logins::set_password(self.gateway().meta(), &caller.user, &hash, caller.device.as_deref());
        Ok(self.audited(caller, "web.password", &[], set).await?)
    }

    /// Changes the password of a sync device's user, and ends all browser sessions.
    ///
    /// # Errors
    /// As [`change_password`](Self::change_password), and if the caller is no sync device.
    pub async fn change_password_from_device(
        &self,
        caller: &Caller,
        current: &str,
        new: String,
    ) -> Result<(), LoginError> {
        self.identify(caller).await?;
        let identities = self.gateway().identities.directory.now();
        let is_device = caller.device.as_ref().is_some_and(|id| identities.device(id).is_some());
        let Some(known) = identities.user(&caller.user).filter(|_| is_device) else {
            return Ok(fail(
                ErrorKind::Denied,
                "only a device that is signed in with hf can change the password this way",
            )?);
        };
        self.confirm_password_of(&known.user, caller, current, "sync.password").await?;
        let hash = self.hash_password(new).await?;
        let set = logins::set_password(self.gateway().meta(), &caller.user, &hash, None);
        Ok(self.audited(caller, "sync.password", &[], set).await?)
    }

    /// The caller's sync devices, browser sessions and app passwords, newest first.
    ///
    /// # Errors
    /// Here and below: `Denied` unless the caller has a browser session.
    pub async fn list_credentials(&self, caller: &Caller) -> Result<Vec<Credential>> {
        let (identities, user) = self.account(caller).await?;
        Ok(credentials_of(&identities, &user.name))
    }

    /// # Errors
    /// If the caller has no credential with this id.
    pub async fn revoke_credential(&self, caller: &Caller, id: &str) -> Result<()> {
        let (identities, user) = self.account(caller).await?;
        if identities.device_name(&user.name, id, unix_ms()).is_none() {
            return fail(ErrorKind::NotFound, "you have no such device, session or app password");
        }
        let (meta, target) = (self.gateway().meta(), [("target", id)]);
        if identities.device(id).is_some() {
            return self.audited(caller, "sync.revoke", &target, devices::revoke(meta, &user.name, id)).await;
        }
        let name = if caller.device.as_deref() == Some(id) { "web.logout" } else { "web.revoke" };
        self.audited(caller, name, &target, logins::revoke(meta, &user.name, id)).await
    }

    /// A user's credentials with this name, other than the caller's own session.
    ///
    /// # Errors
    /// If there is none, or the caller is neither that user nor an administrator.
    pub fn devices_named(&self, caller: &Caller, user: &str, name: &str) -> Result<Vec<Credential>> {
        let identities = self.gateway().identities.directory.now();
        if user != caller.user && identities.role_of(&caller.user) != Some(AdminRole::Administrator) {
            return fail(ErrorKind::Denied, "only its user or an administrator can sign a device out");
        }
        let mut found = credentials_of(&identities, user);
        found.retain(|credential| credential.name == name && Some(&credential.id) != caller.device.as_ref());
        if found.is_empty() {
            fail(ErrorKind::NotFound, "no device with this name is signed in")
        } else {
            Ok(found)
        }
    }

    /// Revokes the credentials that [`devices_named`](Self::devices_named) finds.
    ///
    /// # Errors
    /// The same.
    pub async fn sign_out_device(&self, caller: &Caller, user: &str, name: &str) -> Result<()> {
        self.account(caller).await?;
        for Credential { id, kind, .. } in self.devices_named(caller, user, name)? {
            let (meta, details) = (self.gateway().meta(), [("user", user), ("target", id.as_str())]);
            if kind == CredentialKind::SyncDevice {
                self.audited(caller, "sync.revoke", &details, devices::revoke(meta, user, &id)).await?;
            } else {
                self.audited(caller, "web.revoke", &details, logins::revoke(meta, user, &id)).await?;
            }
        }
        Ok(())
    }

    /// Creates an app password, and returns its id and the password.
    ///
    /// # Errors
    /// If the name is invalid, or the caller has too many.
    pub async fn create_app_password(&self, caller: &Caller, name: &str) -> Result<(String, String)> {
        let (_, user) = self.account(caller).await?;
        let create = logins::create(self.gateway().meta(), &user, LoginKind::AppPassword, name, unix_ms());
        let (login, secret) = self.audited(caller, "app_password.create", &[("name", name)], create).await?;
        Ok((login.id, secret))
    }

    /// Creates a code that pairs one sync device, and returns it with its lifetime in seconds.
    ///
    /// # Errors
    /// If a code was made a moment ago.
    pub async fn create_pairing_code(&self, caller: &Caller) -> Result<(String, u32)> {
        self.account(caller).await?;
        let _permit = self.password_hashes().acquire().await;
        let make = devices::make_code(self.gateway().meta(), &caller.user, unix_ms());
        Ok((self.audited(caller, "sync.code", &[], make).await?, devices::CODE_SECONDS))
    }

    /// # Errors
    /// See [`list_credentials`](Self::list_credentials).
    pub async fn list_access_keys(&self, caller: &Caller) -> Result<Vec<AccessKeyInfo>> {
        let (identities, user) = self.account(caller).await?;
        let keys = identities.keys_of(&user.name).into_iter().chain(identities.iam_keys_of(&user.name)).map(
            |(access, key)| AccessKeyInfo {
                access_key: access,
                created_ms: key.created_ms,
                disabled: key.disabled,
                iam_user: key.user.split_once(':').map(|(_, name)| name.to_owned()),
            },
        );
        Ok(keys.collect())
    }

    /// Creates an S3 key, which has the caller's permissions.
    ///
    /// # Errors
    /// If the caller has too many.
    pub async fn create_access_key(&self, caller: &Caller) -> Result<Pair> {
        if self.list_access_keys(caller).await?.iter().filter(|key| key.iam_user.is_none()).count()
            >= KEYS_MAX
        {
            return fail(ErrorKind::Invalid, format!("you can have at most {KEYS_MAX} S3 keys: delete one"));
        }
        let issuer = revocation::issuer_of(&caller.user);
        let create = change::create_key(self.gateway().meta(), &caller.user, None, &issuer, unix_ms());
        self.audited(caller, "key.create", &[], create).await
    }

    /// The IAM users, groups, roles or policies in the caller's account.
    ///
    /// # Errors
    /// See [`list_credentials`](Self::list_credentials).
    pub async fn list_iam(&self, caller: &Caller, kind: IamKind) -> Result<Vec<IamEntry>> {
        let (identities, user) = self.account(caller).await?;
        Ok(identities.iam_entries(kind, Some(user.name.as_str()), None, usize::MAX, |_| true))
    }

    /// Disables an IAM user in the caller's account, or enables it.
    ///
    /// # Errors
    /// If the account has no such IAM user.
    pub async fn set_iam_user_disabled(&self, caller: &Caller, name: &str, disabled: bool) -> Result<()> {
        let (identities, user) = self.account(caller).await?;
        if identities.iam_users_named(&format!("{}:{name}", user.name)).is_empty() {
            return fail(ErrorKind::NotFound, "you have no such IAM user");
        }
        let set = iam_admin::set_disabled(self.gateway().meta(), &user.account, name, disabled);
        let action = if disabled { "iam_user.disable" } else { "iam_user.enable" };
        self.audited(caller, action, &[("target", name)], set).await
    }

    /// Ends all of the caller's credentials except the password, including the current session.
    ///
    /// # Errors
    /// If a host is not upgraded yet.
    pub async fn sign_out_everywhere(&self, caller: &Caller) -> Result<()> {
        self.account(caller).await?;
        let end = revocation::sign_out_everywhere(self.gateway().meta(), &caller.user);
        self.audited(caller, "user.sign-out", &[("target", caller.user.as_str())], end).await
    }

    /// # Errors
    /// If the key is not the caller's.
    pub async fn delete_access_key(&self, caller: &Caller, access_key: &str) -> Result<()> {
        if !self.list_access_keys(caller).await?.iter().any(|key| key.access_key == access_key) {
            return fail(ErrorKind::NotFound, "you have no such S3 key");
        }
        let delete = change::delete_key(
            self.gateway().meta(),
            access_key,
            holdfast_gateway_identity::revocation::delete_own_key,
        );
        self.audited(caller, "key.delete", &[("access_key", access_key)], delete).await
    }
}
