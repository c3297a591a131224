//! The roles that open the admin console, and the one-time token that creates the first administrator.

use super::{
    IdentityError, Records, User,
    change::{NewUser, change, change_indexed, insert_user, invalid, write},
    logins::new_secret,
    revocation,
};
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The record `administrator/NAME` gives a user a role. It is empty for a full administrator.
const PREFIX: &str = "administrator/";

/// The record with the hashes of the valid setup tokens, oldest first.
pub(crate) const SETUP_TOKENS: &str = "setup/tokens";

/// Each start of a gateway makes a token, and the latest ones stay valid.
const SETUP_TOKENS_MAX: usize = 16;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum AdminRole {
    /// Sees the console, but changes nothing and opens no files.
    ReadOnly,
    Administrator,
}

pub(super) fn role_of(records: &Records, user: &str) -> Option<AdminRole> {
    let text = records.get(&format!("{PREFIX}{user}"))?;
    Some(if text.is_empty() { AdminRole::Administrator } else { AdminRole::ReadOnly })
}

/// The users who have either role, including disabled ones.
pub fn names(records: &Records) -> impl Iterator<Item = String> {
    records.below(PREFIX).map(|(name, _)| name)
}

/// Whether any enabled user is an administrator.
pub(super) fn exists(records: &Records) -> bool {
    let is_enabled = |name| records.parse::<User>(&format!("user/{name}")).is_some_and(|user| !user.disabled);
    records.below(PREFIX).any(|(name, text)| text.is_empty() && is_enabled(name))
}

fn hash_of(token: &str) -> String {
    blake3::hash(token.as_bytes()).to_hex().to_string()
}

/// Makes a setup token, unless there is an administrator.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn new_setup_token(meta: &Meta) -> Result<Option<String>, IdentityError> {
    let token = new_secret();
    change(meta, |records| {
        if exists(records) {
            return Ok(None);
        }
        let mut hashes: Vec<String> = records.parse(SETUP_TOKENS).unwrap_or_default();
        hashes.push(hash_of(&token));
        hashes.drain(..hashes.len().saturating_sub(SETUP_TOKENS_MAX));
        write(records, SETUP_TOKENS.to_owned(), &hashes)?;
        Ok(Some(token.clone()))
    })
    .await
}

/// Whether `token` can create the first administrator. Comparing hashes reveals nothing about a token.
pub(super) fn is_setup_token(records: &Records, token: &str) -> bool {
    !exists(records)
        && records.parse::<Vec<String>>(SETUP_TOKENS).is_some_and(|hashes| hashes.contains(&hash_of(token)))
}

/// Creates the first administrator, and ends all setup tokens.
///
/// # Errors
/// If the token is not valid, or the user cannot be created.
pub async fn create_first(meta: &Meta, token: &str, new: &NewUser) -> Result<User, IdentityError> {
    change_indexed(meta, |records, before| {
        if !is_setup_token(records, token) {
            return invalid("this setup link has been used: sign in instead");
        }
        let user = insert_user(records, before, new)?;
        mark(records, &new.name, Some(AdminRole::Administrator));
        Ok(user)
    })
    .await
}

pub(super) fn mark(records: &mut Records, user: &str, role: Option<AdminRole>) {
    let key = format!("{PREFIX}{user}");
    if role != Some(AdminRole::Administrator) && role_of(records, user) == Some(AdminRole::Administrator) {
        revocation::remove_issued(records, &revocation::issuer_of(user));
    }
    match role {
        Some(AdminRole::Administrator) => {
            records.insert(key, String::new());
            records.remove(SETUP_TOKENS);
        }
        Some(AdminRole::ReadOnly) => records.insert(key, "read-only".to_owned()),
        None => drop(records.remove(&key)),
    }
}

/// Gives a user a role, or with `None` makes the user an ordinary one.
///
/// # Errors
/// If the user does not exist.
pub async fn set(meta: &Meta, user: &str, role: Option<AdminRole>) -> Result<(), IdentityError> {
    change(meta, |records| {
        match role {
            Some(_) => crate::guests::require_full_user(records, user, "be an administrator")?,
            None => drop(records.require::<User>(user)?),
        }
        mark(records, user, role);
        Ok(())
    })
    .await
}
