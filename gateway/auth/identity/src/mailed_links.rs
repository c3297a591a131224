//! Links that are mailed to a user: one resets a forgotten password, and one confirms a new address.
//!
//! They are attached records, so a stranger's request changes no identity. A link is bound to the user's password, address
//! and last revocation. Using it changes one of these, so it works once.

use crate::{
    IdentityError, Records, User,
    attached::Attached,
    change::{change, change_indexed, check_name, invalid},
    logins::{new_secret, replace_password},
};
use holdfast_boxed::boxed;
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};

const RESET: &str = "reset";
const ADDRESS: &str = "address";

/// A reset link opens the account, so it should not stay valid in a mailbox.
pub const RESET_LIFETIME_MS: u64 = 60 * 60 * 1000;

/// Long enough for a mailbox that is read once a day.
pub const CONFIRMATION_LIFETIME_MS: u64 = 24 * 60 * 60 * 1000;

/// Valid reset links of one user, and so the mails in an hour. A new link leaves the earlier ones valid.
const RESETS_MAX: usize = 3;

const LINK_ENDED: &str = "this link has been used or has expired: ask for a new one";

#[derive(Serialize, Deserialize)]
struct Link {
    hash: String,
    /// See [`state_of`].
    state: String,
    until_ms: u64,
}

/// A digest of everything whose change ends a link. `None` for a user who is missing, disabled, external or without a
/// password.
fn state_of(records: &Records, name: &str) -> Option<String> {
    let user: User = records.parse(&format!("user/{name}"))?;
    // A guest who has lost the invitation gets the first password this way.
    let password = user
        .password
        .or(user.guest.map(|_| String::new()))
        .filter(|_| !user.disabled && user.external.is_none())?;
    let state = serde_json::json!([password, user.email, records.get(&format!("cutoff/{}", user.account))]);
    Some(digest(&state.to_string()))
}

fn digest(text: &str) -> String {
    blake3::hash(text.as_bytes()).to_string()
}

/// The user that a token `USER.SECRET` names.
fn named_user(token: &str) -> Option<&str> {
    token.rsplit_once('.').map(|(user, _)| user).filter(|user| check_name(user).is_ok())
}

impl Link {
    fn is_live(&self, records: &Records, user: &str, now_ms: u64) -> bool {
        now_ms < self.until_ms && state_of(records, user).is_some_and(|state| state == self.state)
    }
}

/// A link whose token has been checked.
pub struct Verified {
    pub user: String,
    link: Link,
}

impl Verified {
    fn new(link: Link, records: &Records, token: &str, now_ms: u64) -> Option<Self> {
        let user = named_user(token)?.to_owned();
        (link.hash == digest(token) && link.is_live(records, &user, now_ms)).then_some(Self { user, link })
    }

    fn require_live(&self, records: &Records, now_ms: u64) -> Result<(), IdentityError> {
        if self.link.is_live(records, &self.user, now_ms) { Ok(()) } else { invalid(LINK_ENDED) }
    }
}

/// Returns the token of a new reset link, or `None` if the user cannot have one or has too many.
///
/// # Errors
/// If the metadata service does not answer.
#[boxed]
pub async fn create_reset(
    meta: &Meta,
    records: &Records,
    user: &str,
    now_ms: u64,
) -> Result<Option<String>, IdentityError> {
    let Some(state) = state_of(records, user) else { return Ok(None) };
    let token = format!("{user}.{}", new_secret());
    let add = |record: &mut Option<Vec<Link>>| {
        let links = record.get_or_insert_default();
        links.retain(|link| link.is_live(records, user, now_ms));
        let has_room = links.len() < RESETS_MAX;
        if has_room {
            links.push(Link {
                hash: digest(&token),
                state: state.clone(),
                until_ms: now_ms + RESET_LIFETIME_MS,
            });
        }
        Ok::<bool, IdentityError>(has_room)
    };
    let is_added = Attached::of_user(meta, user).update(RESET, add).await?;
    Ok(is_added.then_some(token))
}

/// The valid reset link with this token.
///
/// # Errors
/// If the metadata service does not answer.
#[boxed]
pub async fn find_reset(
    meta: &Meta,
    records: &Records,
    token: &str,
    now_ms: u64,
) -> Result<Option<Verified>, IdentityError> {
    let Some(user) = named_user(token) else { return Ok(None) };
    let links: Vec<Link> = Attached::of_user(meta, user).get(RESET).await?.unwrap_or_default();
    Ok(links.into_iter().find_map(|link| Verified::new(link, records, token, now_ms)))
}

/// Sets the password, which ends the user's links and browser sessions.
///
/// # Errors
/// If the link has ended since it was found.
#[boxed]
pub async fn reset_password(
    meta: &Meta,
    link: &Verified,
    hash: &str,
    now_ms: u64,
) -> Result<(), IdentityError> {
    change(meta, |records| {
        link.require_live(records, now_ms)?;
        replace_password(records, &link.user, hash, None)
    })
    .await
}

/// An address that a user has entered and not confirmed. No lookup and no mail but the confirmation uses it.
#[derive(Serialize, Deserialize)]
struct Pending {
    address: String,
    /// The confirmed address at that time. If an administrator changes it, this record no longer counts.
    replaces: Option<String>,
    link: Link,
}

/// Stores an unconfirmed address in place of an earlier one. Returns the token that confirms it.
///
/// # Errors
/// If another user has the address, or during a rolling upgrade.
#[boxed]
pub async fn propose_address(
    meta: &Meta,
    user: &User,
    address: &str,
    now_ms: u64,
) -> Result<String, IdentityError> {
    let identities = crate::current(meta).await?;
    crate::address::require_free(&identities, &user.name, address)?;
    let state = state_of(&identities.records, &user.name).ok_or(IdentityError::Unknown("user"))?;
    let token = format!("{}.{}", user.name, new_secret());
    let link = Link { hash: digest(&token), state, until_ms: now_ms + CONFIRMATION_LIFETIME_MS };
    let pending = Pending { address: address.to_owned(), replaces: user.email.clone(), link };
    Attached::of_user(meta, &user.name).put(ADDRESS, &pending).await?;
    Ok(token)
}

/// The user's unconfirmed address.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn pending_address(meta: &Meta, user: &User) -> Result<Option<String>, IdentityError> {
    let pending: Option<Pending> = Attached::of_user(meta, &user.name).get(ADDRESS).await?;
    Ok(pending.filter(|pending| pending.replaces == user.email).map(|pending| pending.address))
}

/// Forgets the user's unconfirmed address and its link.
///
/// # Errors
/// If the metadata service does not answer, or during a rolling upgrade.
pub async fn cancel_address(meta: &Meta, user: &str) -> Result<(), IdentityError> {
    Attached::of_user(meta, user).remove(ADDRESS).await
}

/// The valid confirmation link with this token, and its address.
///
/// # Errors
/// If the metadata service does not answer.
#[boxed]
pub async fn find_confirmation(
    meta: &Meta,
    records: &Records,
    token: &str,
    now_ms: u64,
) -> Result<Option<(Verified, String)>, IdentityError> {
    let Some(user) = named_user(token) else { return Ok(None) };
    let pending: Option<Pending> = Attached::of_user(meta, user).get(ADDRESS).await?;
    Ok(pending
        .and_then(|pending| Some((Verified::new(pending.link, records, token, now_ms)?, pending.address))))
}

/// Makes `address` the user's address. Returns the earlier one.
///
/// # Errors
/// If the link has ended since it was found, or another user has the address now.
#[boxed]
pub async fn confirm_address(
    meta: &Meta,
    link: &Verified,
    address: &str,
    now_ms: u64,
) -> Result<Option<String>, IdentityError> {
    change_indexed(meta, |records, before| {
        link.require_live(records, now_ms)?;
        crate::address::replace(records, before, &link.user, Some(address))
    })
    .await
}

/// Removes the user's links after a change of address, so that they do not return with the earlier address.
///
/// # Errors
/// As [`cancel_address`].
pub async fn end_links(meta: &Meta, user: &str) -> Result<(), IdentityError> {
    cancel_address(meta, user).await?;
    Attached::of_user(meta, user).remove(RESET).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    #[test]
    fn a_link_ends_with_its_time_and_with_changes_of_the_account() {
        let with = |field: &str, value: Value| {
            let mut user = json!({"name": "a.b", "account": "1", "display_name": "", "created_ms": 0,
                "email": "a@example.org", "password": "hash"});
            user[field] = value;
            let mut records = Records::default();
            records.insert("user/a.b".to_owned(), user.to_string());
            records
        };
        let mut records = with("display_name", json!("A"));
        let state = state_of(&records, "a.b").expect("a local user");
        let works = |records: &Records, token: &str, now_ms| {
            let link = Link { hash: digest("a.b.secret"), state: state.clone(), until_ms: 10 };
            Verified::new(link, records, token, now_ms).is_some()
        };
        assert!(works(&with("display_name", json!("B")), "a.b.secret", 9));
        assert!(!works(&records, "a.b.secret", 10) && !works(&records, "a.b.guess", 9));
        for (field, value) in [
            ("password", json!("another")),
            ("password", Value::Null),
            ("email", json!("b@example.org")),
            ("disabled", json!(true)),
            ("external", json!({"issuer": "ldap", "subject": "1"})),
        ] {
            assert!(!works(&with(field, value), "a.b.secret", 9), "{field}");
        }
        crate::revocation::end_temporary(&mut records, "a.b", "1", 5);
        assert!(!works(&records, "a.b.secret", 9), "the user was disabled and enabled again");
    }
}
