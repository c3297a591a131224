//! Browser sessions and app passwords. Only the hash of a secret is stored.

use super::{
    IdentityError, User,
    change::{Records, change, invalid, random_text, read, write},
    revocation::{PASSWORD_SESSIONS, cut_off_of, is_cut_off},
};
use holdfast_gateway_common::clock::is_from_future;
use holdfast_meta_raft_server::{Meta, audit_log::add_detail};
use serde::{Deserialize, Serialize};

/// How long a browser stays signed in.
pub const SESSION_SECONDS: u64 = 30 * 24 * 60 * 60;

/// The same for a user from a provider, which is asked about the user only at sign-in.
const EXTERNAL_SESSION_SECONDS: u64 = 12 * 60 * 60;

/// Logins of one kind that a user can have. A further browser session ends the oldest.
const LOGINS_MAX: usize = 50;

/// Bytes of a login's name.
pub const NAME_MAX: usize = 64;

/// Secrets have 160 bits, in characters that are easy to type on a phone.
const SECRET_LETTERS: &[u8] = b"abcdefghijkmnpqrstuvwxyz23456789";
const SECRET_LENGTH: usize = 32;

/// Hexadecimal digits of the secret's hash that form a login's id.
const ID_DIGITS: usize = 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LoginKind {
    Browser,
    /// Reaches files, but cannot manage the account.
    AppPassword,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Login {
    pub id: String,
    pub user: String,
    pub kind: LoginKind,
    pub name: String,
    secret_hash: String,
    pub created_ms: u64,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    external: bool,
    /// The cut-off of password sessions when it began, which does not end it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    cut_off: Option<u64>,
}

impl Login {
    pub fn is_valid(&self, now_ms: u64) -> bool {
        let seconds = if self.external { EXTERNAL_SESSION_SECONDS } else { SESSION_SECONDS };
        self.kind == LoginKind::AppPassword
            || (now_ms < self.created_ms.saturating_add(seconds * 1000)
                && !is_from_future(self.created_ms, now_ms))
    }

    /// Whether `require_totp` was in force at some time since it began.
    pub(crate) fn is_cut_off(&self, records: &Records) -> bool {
        is_cut_off(
            records,
            PASSWORD_SESSIONS,
            self.cut_off.map_or(self.created_ms, |seen| seen.saturating_add(1)),
        )
    }

    /// Compares in constant time.
    pub fn has(&self, secret: &str) -> bool {
        blake3::Hash::from_hex(&self.secret_hash).is_ok_and(|hash| hash == blake3::hash(secret.as_bytes()))
    }
}

/// The id of the login that has this secret.
pub fn id_of(secret: &str) -> String {
    blake3::hash(secret.as_bytes()).to_hex()[..ID_DIGITS].to_owned()
}

pub(super) fn new_secret() -> String {
    random_text(SECRET_LETTERS, SECRET_LENGTH)
}

fn key_of(user: &str, id: &str) -> String {
    format!("login/{user}/{id}")
}

fn logins_of(records: &Records, user: &str) -> Vec<Login> {
    records.values_below(&key_of(user, "")).collect()
}

/// Removes the logins of a user that `selected` accepts.
pub(super) fn remove_where(records: &mut Records, user: &str, selected: impl Fn(&Login) -> bool) {
    for login in logins_of(records, user).into_iter().filter(selected) {
        records.remove(&key_of(user, &login.id));
    }
}

/// # Errors
/// If a user who has `existing` app passwords cannot have another.
pub fn check_app_password_count(existing: usize) -> Result<(), IdentityError> {
    if existing >= LOGINS_MAX {
        return invalid(format!("a user can have at most {LOGINS_MAX} app passwords: revoke one"));
    }
    Ok(())
}

/// Creates a login for `user`, and returns it with its secret. `user` is the record that the caller has authenticated.
///
/// # Errors
/// If the name is invalid, the user has too many app passwords, or the password has changed meanwhile.
pub async fn create(
    meta: &Meta,
    user: &User,
    kind: LoginKind,
    name: &str,
    now_ms: u64,
) -> Result<(Login, String), IdentityError> {
    if name.is_empty() || name.len() > NAME_MAX || name.chars().any(char::is_control) {
        return invalid(format!("the name must be one line of 1 to {NAME_MAX} bytes"));
    }
    let secret = new_secret();
    let login = Login {
        id: id_of(&secret),
        user: user.name.clone(),
        kind,
        name: name.to_owned(),
        secret_hash: blake3::hash(secret.as_bytes()).to_hex().to_string(),
        created_ms: now_ms,
        external: user.external.is_some(),
        cut_off: None,
    };
    add_detail("login", &login.id);
    change(meta, |records| {
        let current: User = read(records, &format!("user/{}", user.name), "user")?;
        if current.password != user.password {
            return invalid("the password was changed a moment ago: sign in with the new one");
        }
        remove_where(records, &user.name, |login| !login.is_valid(now_ms));
        let mut same_kind = logins_of(records, &user.name);
        same_kind.retain(|login| login.kind == kind);
        if kind == LoginKind::AppPassword {
            check_app_password_count(same_kind.len())?;
        } else if same_kind.len() >= LOGINS_MAX
            && let Some(oldest) = same_kind.iter().min_by_key(|login| login.created_ms)
        {
            records.remove(&key_of(&user.name, &oldest.id));
        }
        let cut_off = cut_off_of(records, PASSWORD_SESSIONS);
        write(records, key_of(&user.name, &login.id), &Login { cut_off, ..login.clone() })
    })
    .await?;
    if kind == LoginKind::Browser {
        crate::last_sign_in::record(meta, &user.name, now_ms).await;
    }
    Ok((login, secret))
}

/// Ends a browser session, or revokes an app password.
///
/// # Errors
/// If the user has no such login.
pub async fn revoke(meta: &Meta, user: &str, id: &str) -> Result<(), IdentityError> {
    change(meta, |records| {
        // A pairing code that the login made would let its holder back in.
        records.remove(&format!("code/{user}"));
        records.remove(&key_of(user, id)).map(drop).ok_or(IdentityError::Unknown("login"))
    })
    .await
}

/// Sets a password, and ends all browser sessions of the user except `keep`.
///
/// # Errors
/// If the user does not exist.
pub async fn set_password(
    meta: &Meta,
    user: &str,
    hash: &str,
    keep: Option<&str>,
) -> Result<(), IdentityError> {
    change(meta, |records| replace_password(records, user, hash, keep)).await
}

pub(super) fn replace_password(
    records: &mut Records,
    user: &str,
    hash: &str,
    keep: Option<&str>,
) -> Result<(), IdentityError> {
    let key = format!("user/{user}");
    let record = User { password: Some(hash.to_owned()), ..read(records, &key, "user")? };
    records.remove(&format!("code/{user}"));
    records.remove(&crate::invitations::key_of(user));
    remove_where(records, user, |login| login.kind == LoginKind::Browser && Some(&*login.id) != keep);
    write(records, key, &record)
}
