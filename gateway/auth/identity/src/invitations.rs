//! Links with which a user sets a password: the first one, or a new one. A user has one such link at a time.

use crate::{
    IdentityError, Records, User,
    change::{change, invalid, write},
    logins::{new_secret, replace_password},
    revocation::{check_issuer, may_issue},
};
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};

pub const LIFETIME_MS: u64 = 7 * 24 * 60 * 60 * 1000;

#[derive(Serialize, Deserialize)]
pub struct Invitation {
    hash: String,
    pub until_ms: u64,
    /// Who created it, named as in the audit log. Older links and those of guests have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub issuer: Option<String>,
}

impl Invitation {
    fn is_valid(&self, records: &Records, now_ms: u64) -> bool {
        now_ms < self.until_ms && self.issuer.as_deref().is_none_or(|issuer| may_issue(records, issuer))
    }
}

/// The valid links, with the users whose passwords they set.
pub fn pending(records: &Records, now_ms: u64) -> impl Iterator<Item = (String, Invitation)> {
    records
        .parse_below::<Invitation>("invitation/", None)
        .filter(move |(_, invitation)| invitation.is_valid(records, now_ms))
}

pub(crate) fn key_of(user: &str) -> String {
    format!("invitation/{user}")
}

/// Returns the token, `USER.SECRET`. It works until `until_ms`, or until `issuer` is no longer an administrator.
///
/// # Errors
/// If the user does not exist, is disabled, or signs in through a provider.
pub async fn create(meta: &Meta, name: &str, issuer: &str, until_ms: u64) -> Result<String, IdentityError> {
    change(meta, |records| match records.require::<User>(name)? {
        User { external: Some(_), .. } => {
            invalid("this user signs in through a provider, and has no password here")
        }
        User { disabled: true, .. } => invalid("this user is disabled: enable the user first"),
        _ => {
            check_issuer(records, issuer)?;
            insert(records, name, Some(issuer), until_ms)
        }
    })
    .await
}

/// Ends a link that its user never received, so that the next invitation has one.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn withdraw(meta: &Meta, token: &str, now_ms: u64) -> Result<(), IdentityError> {
    change(meta, |records| {
        if let Some(name) = user_of(records, token, now_ms) {
            records.remove(&key_of(name));
        }
        Ok(())
    })
    .await
}

pub(crate) fn insert(
    records: &mut Records,
    name: &str,
    issuer: Option<&str>,
    until_ms: u64,
) -> Result<String, IdentityError> {
    let token = format!("{name}.{}", new_secret());
    let (hash, issuer) = (blake3::hash(token.as_bytes()).to_string(), issuer.map(str::to_owned));
    write(records, key_of(name), &Invitation { hash, until_ms, issuer }).map(|()| token)
}

pub(crate) fn is_pending(records: &Records, name: &str, now_ms: u64) -> bool {
    records.parse::<Invitation>(&key_of(name)).is_some_and(|invitation| invitation.is_valid(records, now_ms))
}

/// The user whose valid token this is.
pub fn user_of<'a>(records: &Records, token: &'a str, now_ms: u64) -> Option<&'a str> {
    let (user, _) = token.rsplit_once('.')?;
    let invitation: Invitation = records.parse(&key_of(user))?;
    (invitation.is_valid(records, now_ms) && invitation.hash == blake3::hash(token.as_bytes()).to_string())
        .then_some(user)
}

/// Sets the password, which ends the link and the user's browser sessions.
///
/// # Errors
/// If the token is not valid.
pub async fn accept(meta: &Meta, token: &str, password_hash: &str, now_ms: u64) -> Result<(), IdentityError> {
    change(meta, |records| match user_of(records, token, now_ms) {
        Some(user) => replace_password(records, user, password_hash, None),
        None => invalid("this link has been used: sign in instead"),
    })
    .await
}
