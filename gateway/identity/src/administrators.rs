//! Administrators, who manage users in the web app, and the one-time token that creates the first.

use super::{
    IdentityError, User,
    change::{NewUser, Records, change, insert_user, invalid, read, write},
    logins::new_secret,
};
use holdfast_meta_raft_server::Meta;

/// The record `administrator/NAME` marks a user.
pub(super) const PREFIX: &str = "administrator/";

/// The record with the hashes of the valid setup tokens, oldest first.
const SETUP_TOKENS: &str = "setup/tokens";

/// Each start of a gateway makes a token, and the latest ones stay valid.
const SETUP_TOKENS_MAX: usize = 16;

/// Whether any enabled user is an administrator.
fn exists(records: &Records) -> bool {
    let mut names = records.keys().filter_map(|key| key.strip_prefix(PREFIX));
    names.any(|name| read::<User>(records, &format!("user/{name}"), "user").is_ok_and(|user| !user.disabled))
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
        let mut hashes: Vec<String> = read(records, SETUP_TOKENS, "setup token").unwrap_or_default();
        hashes.push(hash_of(&token));
        hashes.drain(..hashes.len().saturating_sub(SETUP_TOKENS_MAX));
        write(records, SETUP_TOKENS.to_owned(), &hashes)?;
        Ok(Some(token.clone()))
    })
    .await
}

/// The hashes of the setup tokens among the identity records.
pub(super) fn setup_tokens(records: &[(String, String)]) -> Vec<String> {
    let text = records.iter().find(|(key, _)| key == SETUP_TOKENS);
    text.and_then(|(_, text)| serde_json::from_str(text).ok()).unwrap_or_default()
}

/// Whether `token` has one of these hashes. Comparing hashes reveals nothing about a token.
pub(super) fn is_setup_token(hashes: &[String], token: &str) -> bool {
    hashes.contains(&hash_of(token))
}

/// Creates the first administrator, and ends all setup tokens.
///
/// # Errors
/// If the token is not valid, or the user cannot be created.
pub async fn create_first(meta: &Meta, token: &str, new: &NewUser) -> Result<User, IdentityError> {
    change(meta, |records| {
        let hashes: Vec<String> = read(records, SETUP_TOKENS, "setup token").unwrap_or_default();
        if exists(records) || !is_setup_token(&hashes, token) {
            return invalid("this setup link has been used: sign in instead");
        }
        let user = insert_user(records, new)?;
        mark(records, &new.name, true);
        Ok(user)
    })
    .await
}

fn mark(records: &mut Records, user: &str, is_administrator: bool) {
    let key = format!("{PREFIX}{user}");
    if is_administrator {
        records.insert(key, String::new());
        records.remove(SETUP_TOKENS);
    } else {
        records.remove(&key);
    }
}

/// Makes a user an administrator, or an ordinary user.
///
/// # Errors
/// If the user does not exist.
pub async fn set(meta: &Meta, user: &str, is_administrator: bool) -> Result<(), IdentityError> {
    change(meta, |records| {
        let _exists: User = read(records, &format!("user/{user}"), "user")?;
        mark(records, user, is_administrator);
        Ok(())
    })
    .await
}
