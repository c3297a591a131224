//! Changing identities: each change reads them, and counts only if nobody changed them meanwhile.

pub(super) use super::Records;
use super::{Identities, Key, OWNER, User, cache::Cache};
use crate::{
    groups,
    logins::{self, LoginKind},
    revocation, root_key,
    targets::{BrokerAddress, BrokerKind, Remote, Webhook, backup_bucket, is_same_store},
};
use holdfast_boxed::boxed;
use holdfast_gateway_common::{clock::unix_ms, s3_client::store_address};
use holdfast_gateway_policy::check_identity_document;
use holdfast_meta_raft_machine::{
    ask::AccessKeys,
    cluster_version::{IDENTITY_LOG, ORGANIZATIONS, VIRTUAL_HOSTED_REMOTES},
    command::{Command, Rejection, Request},
};
use holdfast_meta_raft_server::{Meta, MetaError, audit_log::add_detail};
use std::{collections::BTreeMap, time::Duration};
use thiserror::Error;
use tokio::time::Instant;

/// Times that a change is tried which raced with others.
const TRIES: usize = 200;

/// After so many changes a process pauses, so that a stream of them cannot starve those of other processes.
const CHANGES_PER_PAUSE: u32 = 32;

/// Records of all kinds together, from which on no user is created. Each gateway reads all of them when it starts.
const IDENTITIES_MAX: usize = 5_000_000;

/// Bytes of all identities before [`IDENTITY_LOG`], when gateways read them as one answer.
const OLD_BYTES_MAX: usize = 8 << 20;

/// Bytes of one change, which is one commit.
const CHANGE_BYTES_MAX: usize = 256 << 10;

#[derive(Default)]
pub(crate) struct Turn {
    changes: u32,
    pause_until: Option<Instant>,
}

/// Why nothing was changed.
#[derive(Debug, Error)]
pub enum IdentityError {
    #[error("this {0} already exists")]
    Exists(&'static str),
    #[error("there is no {0} of this name")]
    Unknown(&'static str),
    #[error("{0}")]
    Invalid(String),
    #[error("{0}")]
    Busy(&'static str),
    #[error(transparent)]
    Meta(#[from] MetaError),
}

pub(super) fn invalid<T>(text: impl Into<String>) -> Result<T, IdentityError> {
    Err(IdentityError::Invalid(text.into()))
}

pub(super) fn read<T: serde::de::DeserializeOwned>(
    records: &Records,
    key: &str,
    what: &'static str,
) -> Result<T, IdentityError> {
    let text = records.get(key).ok_or(IdentityError::Unknown(what))?;
    serde_json::from_str(&text)
        .map_err(|error| IdentityError::Invalid(format!("the stored {what} record is damaged: {error}")))
}

pub(super) fn write<T: serde::Serialize>(
    records: &mut Records,
    key: String,
    value: &T,
) -> Result<(), IdentityError> {
    let text = serde_json::to_string(value).map_err(|error| IdentityError::Invalid(error.to_string()))?;
    records.insert(key, text);
    Ok(())
}

/// Checks the name of a user, a policy, a webhook or a remote.
///
/// # Errors
/// With the rule that it breaks.
pub fn check_name(name: &str) -> Result<(), IdentityError> {
    let known = |byte: u8| byte.is_ascii_alphanumeric() || b"+=,.@_-".contains(&byte);
    match (1..=64).contains(&name.len()) && name.bytes().all(known) {
        true => Ok(()),
        false => invalid("a name must have 1 to 64 letters, digits or characters from +=,.@_-"),
    }
}

/// Reads identities, has `edit` change them, and writes what it changed.
pub async fn change<T, E: From<IdentityError>>(
    meta: &Meta,
    mut edit: impl FnMut(&mut Records) -> Result<T, E>,
) -> Result<T, E> {
    change_indexed(meta, |records, _| edit(records)).await
}

/// [`change`] for an edit that needs the indexes of the state before it.
pub(super) async fn change_indexed<T, E: From<IdentityError>>(
    meta: &Meta,
    mut edit: impl FnMut(&mut Records, &Identities) -> Result<T, E>,
) -> Result<T, E> {
    let cache = meta.shared::<Cache>();
    let mut turn = cache.changing.lock().await;
    if let Some(end) = turn.pause_until {
        tokio::time::sleep_until(end).await;
    }
    for _ in 0..TRIES {
        let started = Instant::now();
        let before = cache.at_least(meta, u64::MAX).await.map_err(IdentityError::from)?;
        let mut after = before.records.clone();
        let result = edit(&mut after, &before)?;
        revocation::keep_sessions_ended(&before, &mut after);
        let is_changed = after.is_touched_below("key/");
        if commit(meta, &before, after).await? {
            turn.changes = (turn.changes + 1) % CHANGES_PER_PAUSE;
            let pause = (started.elapsed() * 3).clamp(Duration::from_millis(30), Duration::from_secs(1));
            turn.pause_until = (turn.changes == 0).then(|| Instant::now() + pause);
            if is_changed {
                // A signature is checked against the cache, so a new secret must be there before the answer.
                let _read_again_later = cache.at_least(meta, before.number + 1).await;
            }
            return Ok(result);
        }
    }
    Err(IdentityError::Busy("too many changes to users and policies are running at once: try again").into())
}

/// Returns false, after a pause, if another process has changed identities since `before`.
#[holdfast_boxed::boxed]
async fn commit(meta: &Meta, before: &Identities, mut after: Records) -> Result<bool, IdentityError> {
    let changed = after.take_touched().into_iter().filter(|name| before.records.get(name) != after.get(name));
    let changes: Vec<_> = changed.map(|name| (name.clone(), after.get(&name))).collect();
    if changes.is_empty() {
        return Ok(true);
    }
    let is_undeclared =
        |(name, text): &&(String, Option<String>)| text.is_some() && crate::kinds::of_record(name).is_none();
    if let Some((name, _)) = changes.iter().find(is_undeclared) {
        return invalid(format!("this release does not know records like {name:?}"));
    }
    let size = |(key, text): &(String, Option<String>)| key.len() + text.as_ref().map_or(0, String::len);
    if changes.iter().map(size).sum::<usize>() > CHANGE_BYTES_MAX
        || (after.bytes() > OLD_BYTES_MAX && !meta.has_version(IDENTITY_LOG).await?)
    {
        return invalid("this change would exceed the size limit for users, keys and policies");
    }
    let command = Command::ChangeIdentities { number: before.number, changes };
    match meta.request(Request::idempotent(command)).await?.accepted() {
        Ok(_) => Ok(true),
        Err(Rejection::IdentitiesChanged) => {
            tokio::time::sleep(Duration::from_millis(rand::random_range(0..20))).await;
            Ok(false)
        }
        Err(rejection) => refused(&rejection),
    }
}

/// The error for a change that the metadata has rejected.
pub(super) fn refused<T>(rejection: &Rejection) -> Result<T, IdentityError> {
    match *rejection == Rejection::Superseded {
        true => {
            Err(IdentityError::Busy("this site is handing over to another, and is read-only: try again soon"))
        }
        false => invalid(rejection.to_string()),
    }
}

/// Refuses groups, one-time codes and single sign-on while a gateway that would ignore them is running.
pub(super) async fn require_upgrade(meta: &Meta) -> Result<(), IdentityError> {
    match meta.has_version(ORGANIZATIONS).await? {
        true => Ok(()),
        false => {
            Err(IdentityError::Busy("the cluster is being upgraded: try again after all hosts are upgraded"))
        }
    }
}

/// A new user's particulars.
#[derive(Debug, Clone, Default)]
pub struct NewUser {
    pub name: String,
    pub display_name: Option<String>,
    pub email: Option<String>,
    pub created_ms: u64,
    /// The hash of its password.
    pub password: Option<String>,
}

/// Makes a user, which is an account of its own.
///
/// # Errors
/// As all here: where it is refused, or the metadata does not answer.
pub async fn create_user(meta: &Meta, new: &NewUser) -> Result<User, IdentityError> {
    change_indexed(meta, |records, before| insert_user(records, before, new)).await
}

pub(super) fn insert_user(
    records: &mut Records,
    before: &Identities,
    new: &NewUser,
) -> Result<User, IdentityError> {
    check_name(&new.name)?;
    if new.name == OWNER {
        return Err(IdentityError::Exists("user"));
    }
    let key = format!("user/{}", new.name);
    if records.contains_key(&key) {
        return Err(IdentityError::Exists("user"));
    }
    // Buckets and grants name users: who has the name of one that is gone would have what was that one's.
    if records.contains_key(&format!("gone/{}", new.name)) {
        return invalid("the name of a deleted user cannot be reused: choose another name");
    }
    if new.email.as_ref().is_some_and(|email| before.by_email(email).is_some()) {
        return invalid("another user has this e-mail address");
    }
    if records.count() >= IDENTITIES_MAX {
        return invalid(format!(
            "the limit of {IDENTITIES_MAX} identity records is reached: delete unused users, keys \
             or devices"
        ));
    }
    let account = loop {
        let account = format!("{:012}", rand::random_range(0..1_000_000_000_000u64));
        if !before.has_account(&account) {
            break account;
        }
    };
    let user = User {
        name: new.name.clone(),
        account,
        display_name: new.display_name.clone().unwrap_or_else(|| new.name.clone()),
        email: new.email.clone(),
        created_ms: new.created_ms,
        disabled: false,
        policies: BTreeMap::new(),
        attached: Default::default(),
        password: new.password.clone(),
        external: None,
        guest: None,
    };
    write(records, key, &user)?;
    Ok(user)
}

/// Changes a user.
///
/// # Errors
/// See [`create_user`].
pub async fn change_user(
    meta: &Meta,
    name: &str,
    mut edit: impl FnMut(&mut User) -> Result<(), IdentityError>,
) -> Result<User, IdentityError> {
    change(meta, |records| {
        let key = format!("user/{name}");
        let mut user: User = read(records, &key, "user")?;
        let (password, was_disabled) = (user.password.clone(), user.disabled);
        edit(&mut user)?;
        if user.disabled && !was_disabled {
            revocation::end_temporary(records, name, &user.account, unix_ms());
        }
        if user.password != password && user.external.is_some() {
            return invalid("this user signs in through a provider, and has no password here");
        }
        if user.password != password || user.disabled {
            records.remove(&crate::invitations::key_of(name));
        }
        if user.password != password {
            // Whoever knew the old one may have made a code with it.
            records.remove(&format!("code/{name}"));
        }
        if user.password != password || user.disabled {
            logins::remove_where(records, name, |login| login.kind == LoginKind::Browser);
        }
        write(records, key, &user)?;
        Ok(user)
    })
    .await
}

/// Removes a user with its keys. What it owns stays, and is the system's owner's to deal with.
///
/// # Errors
/// See [`create_user`].
pub async fn delete_user(meta: &Meta, name: &str) -> Result<(), IdentityError> {
    change_indexed(meta, |records, before| {
        records.remove(&format!("user/{name}")).ok_or(IdentityError::Unknown("user"))?;
        crate::aliases::mark_deleted(records, name, before.is_guest(name));
        if let Some(known) = before.user(name) {
            revocation::end_temporary(records, name, &known.user.account, unix_ms());
        }
        for kind in ["administrator", "code", "invitation", "totp"] {
            records.remove(&format!("{kind}/{name}"));
        }
        for kind in ["device", "login", "member"] {
            records.remove_below(&format!("{kind}/{name}/"));
        }
        crate::teams::remove_subject(records, name);
        for (access, _) in before.keys_of(name) {
            records.remove(&format!("key/{access}"));
        }
        Ok::<(), IdentityError>(())
    })
    .await?;
    crate::attached::remove_user(meta, name).await
}

/// An access key and its secret.
#[derive(Clone)]
pub struct Pair {
    pub access: String,
    pub secret: String,
}

/// Letters of ids, as AWS has them.
pub const ID_LETTERS: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

/// Random characters of an alphabet of which no part is left out for a reason but that shells and URLs take it as it is.
pub fn random_text(alphabet: &[u8], len: usize) -> String {
    (0..len).map(|_| char::from(alphabet[rand::random_range(0..alphabet.len())])).collect()
}

impl Pair {
    pub fn random() -> Self {
        const ALL: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
        Self { access: format!("HF{}", random_text(ID_LETTERS, 18)), secret: random_text(ALL, 40) }
    }

    /// Checks a key that was made elsewhere.
    ///
    /// # Errors
    /// With the rule that it breaks.
    pub fn check(&self) -> Result<(), IdentityError> {
        let Self { access, secret } = self;
        if !(3..=128).contains(&access.len())
            || !access.bytes().all(|b| b.is_ascii_alphanumeric() || b"._-".contains(&b))
        {
            return invalid("an access key must have 3 to 128 letters, digits or characters from ._-");
        }
        if !(8..=128).contains(&secret.len()) || !secret.bytes().all(|byte| byte.is_ascii_graphic()) {
            return invalid("a secret key must have 8 to 128 printable ASCII characters, without spaces");
        }
        Ok(())
    }
}

/// Makes an access key for a user: the one that is given, or a random one.
///
/// # Errors
/// See [`create_user`].
pub async fn create_key(
    meta: &Meta,
    user: &str,
    given: Option<Pair>,
    issuer: &str,
    created_ms: u64,
) -> Result<Pair, IdentityError> {
    given.as_ref().map_or(Ok(()), Pair::check)?;
    let pair = given.unwrap_or_else(Pair::random);
    add_detail("access_key", &pair.access);
    let owners = meta.ask(AccessKeys {}).await?;
    let rotated = root_key::list(meta).await?;
    if owners.iter().any(|key| key.access == pair.access)
        || rotated.iter().any(|key| key.access == pair.access)
    {
        return Err(IdentityError::Exists("access key"));
    }
    change(meta, |records| {
        crate::guests::require_full_user(records, user, "have S3 keys")?;
        let key = format!("key/{}", pair.access);
        if records.contains_key(&key) {
            return Err(IdentityError::Exists("access key"));
        }
        let record = Key {
            user: user.to_owned(),
            secret: pair.secret.clone(),
            created_ms,
            disabled: false,
            issuer: Some(issuer.to_owned()),
        };
        write(records, key, &record)
    })
    .await?;
    Ok(pair)
}

/// Disables or enables the access key of a user or an IAM user.
///
/// # Errors
/// See [`create_user`].
pub async fn set_key_disabled(meta: &Meta, access: &str, disabled: bool) -> Result<Key, IdentityError> {
    change(meta, |records| {
        let name = format!("key/{access}");
        let key = Key { disabled, ..read(records, &name, "access key")? };
        if disabled {
            revocation::end_sessions_of_key(records, access, unix_ms());
        }
        write(records, name, &key).map(|()| key)
    })
    .await
}

/// Removes a user's access key with `remove`, or a root key that was replaced.
///
/// # Errors
/// See [`create_user`].
pub async fn delete_key(
    meta: &Meta,
    access: &str,
    remove: fn(&mut Records, &str),
) -> Result<(), IdentityError> {
    let edit = |records: &mut Records| {
        let existed = records.contains_key(&format!("key/{access}"));
        remove(records, access);
        Ok::<_, IdentityError>(existed)
    };
    match change(meta, edit).await? {
        true => Ok(()),
        false => root_key::delete(meta, access).await,
    }
}

/// Keeps a policy that users can share.
///
/// # Errors
/// See [`create_user`]; and where the policy is none.
pub async fn put_policy(meta: &Meta, name: &str, text: &str) -> Result<(), IdentityError> {
    check_name(name)?;
    check_policy(text)?;
    change(meta, |records| {
        records.insert(format!("policy/{name}"), text.to_owned());
        Ok(())
    })
    .await
}

/// Checks a new policy of an identity.
///
/// # Errors
/// What is wrong with it.
pub fn check_policy(text: &str) -> Result<(), IdentityError> {
    check_identity_document(text).map_err(IdentityError::Invalid)
}

/// Removes a policy that nobody has attached.
///
/// # Errors
/// See [`create_user`].
pub async fn delete_policy(meta: &Meta, name: &str) -> Result<(), IdentityError> {
    change_indexed(meta, |records, before| {
        if before.users_with_policy(name).next().is_some() {
            return invalid("the policy is still attached to users: detach it first");
        }
        records.remove(&format!("policy/{name}")).map(drop).ok_or(IdentityError::Unknown("policy"))
    })
    .await
}

/// Attaches a policy to a user, or detaches it.
///
/// # Errors
/// See [`create_user`].
pub async fn attach_policy(
    meta: &Meta,
    user: &str,
    policy: &str,
    attach: bool,
) -> Result<User, IdentityError> {
    change(meta, |records| {
        if attach && !records.contains_key(&format!("policy/{policy}")) {
            return Err(IdentityError::Unknown("policy"));
        }
        let key = format!("user/{user}");
        let mut known: User = read(records, &key, "user")?;
        match attach {
            true => drop(known.attached.insert(policy.to_owned())),
            false if !known.attached.remove(policy) => return Err(IdentityError::Unknown("policy")),
            false => {}
        }
        write(records, key, &known)?;
        Ok(known)
    })
    .await
}

/// Keeps a webhook, or gives one another address.
///
/// # Errors
/// See [`create_user`]; and where its address is none.
pub async fn put_webhook(meta: &Meta, webhook: &Webhook) -> Result<(), IdentityError> {
    check_name(&webhook.name)?;
    let address = reqwest::Url::parse(&webhook.url).ok();
    let is_http = address.is_some_and(|url| ["http", "https"].contains(&url.scheme()) && url.has_host());
    match BrokerAddress::parse(&webhook.url).map_err(IdentityError::Invalid)? {
        None if !is_http => {
            return invalid(
                "a webhook's URL must begin with http://, https://, amqp://, kafka://, mqtt://, nats:// or redis:// and name a host",
            );
        }
        Some(broker) if broker.user.is_some() && webhook.token.is_none() => {
            return invalid("the URL names a user: pass the password with --secret");
        }
        Some(BrokerAddress {
            kind: BrokerKind::Kafka(_) | BrokerKind::Amqp(_) | BrokerKind::Mqtt,
            user: None,
            ..
        }) if webhook.token.is_some() => {
            return invalid("this broker needs a user for the password: write USER@HOST in the URL");
        }
        Some(_) | None => {}
    }
    if webhook.format != crate::targets::EventFormat::S3 {
        let version = holdfast_meta_raft_machine::cluster_version::MINIO_COMPATIBILITY;
        crate::revocation::require_version(meta, version).await?;
    }
    change(meta, |records| write(records, Webhook::path(&webhook.name), webhook)).await
}

/// Makes another cluster known, or changes how it is reached.
///
/// # Errors
/// See [`create_user`]; and where its address is none, or a user or group is not known, or the URL would move the backup.
#[boxed]
pub async fn put_remote(meta: &Meta, remote: &Remote) -> Result<(), IdentityError> {
    check_name(&remote.name)?;
    let address = reqwest::Url::parse(&remote.url).ok();
    let is_plain = |url: &reqwest::Url| {
        ["http", "https"].contains(&url.scheme())
            && url.has_host()
            && url.path() == "/"
            && url.query().is_none()
    };
    let Some(address) = address.filter(is_plain) else {
        return invalid("a remote's URL must be http:// or https:// and a host, without a path");
    };
    if store_address(&address) != address && !meta.has_version(VIRTUAL_HOSTED_REMOTES).await? {
        return invalid("a URL with {bucket} can be used once all hosts are upgraded");
    }
    let used = backup_bucket(meta).await?.filter(|used| used.remote == remote.name);
    if let Some(used) = used.filter(|used| !is_same_store(&used.url, &remote.url)) {
        return invalid(format!(
            "the backup uses the remote {} at {}, so its URL cannot change. Create a remote with another name, and move \
             the backup to it with `holdfast backup enable`",
            used.remote, used.url
        ));
    }
    change(meta, |records| {
        for user in &remote.users {
            match groups::name_of(user) {
                Some(group) if !groups::exists(records, group) => {
                    return invalid(format!("there is no group {group}"));
                }
                None if !records.contains_key(&format!("user/{user}")) => {
                    return invalid(format!("there is no user {user}"));
                }
                Some(_) | None => {}
            }
        }
        write(records, Remote::path(&remote.name), remote)
    })
    .await
}

/// Forgets another cluster. What is to be copied there waits.
///
/// # Errors
/// See [`create_user`]; and if the backup uses the remote.
pub async fn delete_remote(meta: &Meta, name: &str) -> Result<(), IdentityError> {
    if backup_bucket(meta).await?.is_some_and(|used| used.remote == name) {
        return invalid(format!(
            "the backup uses the remote {name}. Run `holdfast backup disable` first, or change the remote's \
             key with `holdfast remote create`"
        ));
    }
    change(meta, |records| {
        records.remove(&Remote::path(name)).map(drop).ok_or(IdentityError::Unknown("remote"))
    })
    .await
}

/// Removes a webhook.
///
/// # Errors
/// See [`create_user`].
pub async fn delete_webhook(meta: &Meta, name: &str) -> Result<(), IdentityError> {
    change(meta, |records| {
        records.remove(&Webhook::path(name)).map(drop).ok_or(IdentityError::Unknown("webhook"))
    })
    .await
}
