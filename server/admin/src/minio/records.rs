//! Reads and writes the root account's IAM records. MinIO's names differ by case, and the keys of records do not.

use super::{Call, error::Error};
use holdfast_gateway_identity::{
    Key, OWNER_ACCOUNT, Records,
    change::check_name,
    iam::{Entity, Kind, record_key},
    minio::Service,
    revocation::end_sessions_of_key,
    session,
};
use serde::{Serialize, de::DeserializeOwned};
use std::{fmt::Display, ops::RangeInclusive};

/// Entries of one listing. MinIO's calls have no pages, so a response is built in memory.
const LISTED_MAX: usize = 10_000;

/// The minimums are MinIO's. The maximum keeps the records small.
const ACCESS_KEY_BYTES_MIN: usize = 3;
const SECRET_BYTES: RangeInclusive<usize> = 8..=256;

pub(super) fn path(kind: impl Display, name: &str) -> String {
    record_key(OWNER_ACCOUNT, kind, name)
}

/// All records of a kind. Damaged ones are left out.
pub(super) fn all<'a, T: DeserializeOwned + 'a>(
    records: &'a Records,
    kind: &str,
) -> impl Iterator<Item = T> + use<'a, T> {
    records.values_below(&path(kind, ""))
}

pub(super) fn listed<T>(entries: impl Iterator<Item = T>) -> Result<Vec<T>, Error> {
    let entries: Vec<T> = entries.take(LISTED_MAX + 1).collect();
    match entries.len() <= LISTED_MAX {
        true => Ok(entries),
        false => Err(Error::invalid(format!(
            "there are more than {LISTED_MAX} entries: list them in the console or with the IAM API"
        ))),
    }
}

pub(super) fn write(records: &mut Records, path: String, record: &impl Serialize) -> Result<(), Error> {
    let text = serde_json::to_string(record).map_err(|error| Error::internal(error.to_string()))?;
    records.insert(path, text);
    Ok(())
}

pub(super) fn save(records: &mut Records, kind: Kind, entity: &Entity) -> Result<(), Error> {
    write(records, path(kind, &entity.name), entity)
}

pub(super) fn find(records: &Records, kind: Kind, name: &str) -> Option<Entity> {
    records.parse::<Entity>(&path(kind, name)).filter(|entity| entity.name == name)
}

pub(super) fn service_of(user: &Entity) -> Option<&Service> {
    user.minio.as_ref()?.service.as_ref()
}

/// A user that is no service account.
pub(super) fn user(records: &Records, name: &str) -> Result<Entity, Error> {
    let found = find(records, Kind::User, name).filter(|user| service_of(user).is_none());
    found.ok_or_else(|| Error::missing("XMinioAdminNoSuchUser", "user", name))
}

/// The users without the service accounts.
pub(super) fn users(records: &Records) -> impl Iterator<Item = Entity> + '_ {
    all::<Entity>(records, "user").filter(|user| service_of(user).is_none())
}

pub(super) fn group(records: &Records, name: &str) -> Result<Entity, Error> {
    find(records, Kind::Group, name).ok_or_else(|| Error::missing("XMinioAdminNoSuchGroup", "group", name))
}

/// The name in a policy's ARN.
pub(super) fn policy_name(arn: &str) -> &str {
    arn.rsplit('/').next().unwrap_or(arn)
}

pub(super) fn policy_names(entity: &Entity) -> Vec<&str> {
    entity.attached.iter().map(|arn| policy_name(arn)).collect()
}

/// Checks the name of a record that is about to be created.
pub(super) fn check_new(records: &Records, kind: impl Display, name: &str) -> Result<(), Error> {
    check_name(name)?;
    match records.contains_key(&path(&kind, name)) {
        true => Err(Error::invalid(format!(
            "another {kind} has the name {name} in a different case: choose another name"
        ))),
        false => Ok(()),
    }
}

pub(super) fn check_access_key(access: &str) -> Result<(), Error> {
    let is_reserved = access.contains(['=', ',']) || access.starts_with(session::PREFIX);
    if check_name(access).is_ok() && access.len() >= ACCESS_KEY_BYTES_MIN && !is_reserved {
        return Ok(());
    }
    let text = format!(
        "an access key must have 3 to 64 letters, digits or characters from +.@_-, and must not begin with {}",
        session::PREFIX
    );
    Err(Error::refused("XMinioAdminInvalidAccessKey", text))
}

fn holder(user: &Entity) -> String {
    format!("{OWNER_ACCOUNT}:{}", user.name)
}

/// The access key that is named like its user or service account.
pub(super) fn own_key(records: &Records, user: &Entity) -> Option<Key> {
    records.access_key(&user.name).filter(|key| key.user == holder(user))
}

/// Whether `user` cannot have a key of its name, because root or another user has it.
pub(super) fn is_key_taken(call: &Call, records: &Records, user: &Entity) -> bool {
    call.is_root(&user.name)
        || (records.contains_key(&format!("key/{}", user.name)) && own_key(records, user).is_none())
}

/// Creates the user's own key or replaces its secret. Check [`is_key_taken`] first.
pub(super) fn set_secret(
    call: &Call,
    records: &mut Records,
    user: &Entity,
    secret: &str,
) -> Result<(), Error> {
    if !SECRET_BYTES.contains(&secret.len()) {
        let text =
            format!("a secret key must have {} to {} characters", SECRET_BYTES.start(), SECRET_BYTES.end());
        return Err(Error::refused("XMinioAdminInvalidSecretKey", text));
    }
    let old = own_key(records, user);
    match &old {
        Some(old) if old.secret == secret => return Ok(()),
        Some(_) => end_sessions_of_key(records, &user.name, call.now_ms),
        None => {}
    }
    let key = Key {
        user: holder(user),
        secret: secret.to_owned(),
        created_ms: call.now_ms,
        disabled: old.is_some_and(|old| old.disabled),
        issuer: Some(call.actor().to_owned()),
    };
    write(records, format!("key/{}", user.name), &key)
}

pub(super) fn is_enabled(records: &Records, user: &Entity) -> bool {
    !user.disabled && own_key(records, user).is_none_or(|key| !key.disabled)
}

/// Ends the STS sessions that were obtained with the user's keys.
pub(super) fn end_sessions(records: &mut Records, user: &Entity, now_ms: u64) {
    for access in keys_of(records, user) {
        end_sessions_of_key(records, &access, now_ms);
    }
}

/// Saves a user or a service account as enabled or disabled. An import disables the key instead, so enabling covers both.
pub(super) fn save_user(
    call: &Call,
    records: &mut Records,
    mut user: Entity,
    enabled: bool,
) -> Result<(), Error> {
    if !enabled {
        end_sessions(records, &user, call.now_ms);
    } else if let Some(key) = own_key(records, &user).filter(|key| key.disabled) {
        write(records, format!("key/{}", user.name), &Key { disabled: false, ..key })?;
    }
    user.disabled = !enabled;
    save(records, Kind::User, &user)
}

fn keys_of(records: &Records, user: &Entity) -> Vec<String> {
    records.access_keys_of(&holder(user)).collect()
}

/// Removes users or service accounts with their keys and memberships, which a later user of the same name must not inherit.
pub(super) fn remove_users(records: &mut Records, users: &[Entity]) -> Result<(), Error> {
    for user in users {
        for access in keys_of(records, user) {
            holdfast_gateway_identity::revocation::delete_own_key(records, &access);
        }
        records.remove(&path(Kind::User, &user.name));
    }
    let has_one = |group: &Entity| users.iter().any(|user| group.members.contains(&user.name));
    let groups: Vec<Entity> = all::<Entity>(records, "group").filter(has_one).collect();
    for mut group in groups {
        group.members.retain(|member| users.iter().all(|user| user.name != *member));
        save(records, Kind::Group, &group)?;
    }
    Ok(())
}

/// Reads a status as users, groups or service accounts spell it.
pub(super) fn parse_status(status: &str) -> Result<bool, Error> {
    match status {
        "enabled" | "on" => Ok(true),
        "disabled" | "off" => Ok(false),
        _ => Err(Error::invalid("the status must be enabled or disabled")),
    }
}

pub(super) fn status(enabled: bool) -> &'static str {
    if enabled { "enabled" } else { "disabled" }
}
