//! Ends credentials: all of one user, or those that an administrator issued.
//!
//! Stored credentials are removed. STS sessions are not stored, so raising the record `cutoff/ID` ends those that began
//! before. `ID` is an account number, the id of an IAM user, or `key:ACCESS_KEY`.
//! A presigned URL ends with the key or session that signed it.

pub mod compromise;
pub mod later;

use crate::{
    Identities, IdentityError, Key, OWNER_ACCOUNT, Records, User,
    administrators::{self, AdminRole},
    change::{change, read, write},
    download_keys, invitations,
    sign_on::{self, SignOn},
};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_machine::cluster_version::CREDENTIAL_REVOCATION;
use holdfast_meta_raft_server::Meta;
use serde::Deserialize;

/// Records of one kind that one commit removes, so that it stays below the size limit of a change.
pub(crate) const REMOVED_AT_ONCE: usize = 1000;

/// The cut-off for browser sessions of local users without two-step verification.
pub(crate) const PASSWORD_SESSIONS: &str = "password-sessions";

/// Whether a session that began at `began_ms` was ended by the cut-off of `id`. A damaged record ends all.
pub(crate) fn is_cut_off(records: &Records, id: &str, began_ms: u64) -> bool {
    cut_off_of(records, id).is_some_and(|cut_off_ms| began_ms <= cut_off_ms)
}

pub(crate) fn cut_off_of(records: &Records, id: &str) -> Option<u64> {
    records.get(&format!("cutoff/{id}")).map(|text| text.parse().unwrap_or(u64::MAX))
}

/// Ends the sessions of `id` that began up to `now_ms`. A cut-off always rises, even if the clock was set back.
pub(crate) fn cut_off(records: &mut Records, id: &str, now_ms: u64) {
    let name = format!("cutoff/{id}");
    let time_ms = records.parse::<u64>(&name).map_or(now_ms, |earlier| earlier.saturating_add(1).max(now_ms));
    records.insert(name, time_ms.to_string());
}

/// Ends the STS sessions that were obtained with an access key, so that they do not return when it is enabled again.
pub fn end_sessions_of_key(records: &mut Records, access: &str, now_ms: u64) {
    cut_off(records, &format!("key:{access}"), now_ms);
}

fn revoked_key_record(access: &str, secret: &str) -> String {
    format!("revoked/{}", &blake3::hash(format!("{access}/{secret}").as_bytes()).to_hex()[..32])
}

/// Deletes an access key whose secret may be stolen, and remembers that.
pub fn revoke_key(records: &mut Records, access: &str) {
    if let Some(key) = records.access_key(access) {
        records.insert(revoked_key_record(access, &key.secret), String::new());
    }
    records.remove(&format!("key/{access}"));
}

/// The value of a record in `revoked/` for a secret that was only replaced.
const REPLACED: &str = "replaced";

/// Gives a key another secret, and ends the STS sessions of the old one. A disabled key stays disabled. The old secret can
/// return, but not after the key was deleted.
///
/// # Errors
/// If the key does not exist.
pub fn replace_secret(
    records: &mut Records,
    access: &str,
    secret: &str,
    issuer: &str,
) -> Result<(), IdentityError> {
    let name = format!("key/{access}");
    let key: Key = read(records, &name, "access key")?;
    records.insert(revoked_key_record(access, &key.secret), REPLACED.to_owned());
    // A session knows its key by this time, so it must change even if the clock was set back.
    let created_ms = unix_ms().max(key.created_ms.saturating_add(1));
    write(
        records,
        name,
        &Key { secret: secret.to_owned(), created_ms, issuer: Some(issuer.to_owned()), ..key },
    )
}

/// Deletes an access key at its account's request. A key that the account did not make itself may be in a state file, so it
/// is remembered. The others are not, because a user could fill the metadata by creating and deleting keys.
pub fn delete_own_key(records: &mut Records, access: &str) {
    let is_self_made = |key: Key| {
        let is_of_other_account =
            key.user.split_once(':').is_some_and(|(account, _)| account != OWNER_ACCOUNT);
        is_of_other_account
            || key.issuer.is_some_and(|by| {
                by.starts_with("iam:")
                    || by.starts_with("arn:")
                    || by == issuer_of(&key.user) && !may_issue(records, &by)
            })
    };
    match records.access_key(access).is_some_and(is_self_made) {
        true => drop(records.remove(&format!("key/{access}"))),
        false => revoke_key(records, access),
    }
}

/// Whether this key pair was deleted or ended by a sign-out. Nothing may then create it again automatically.
pub fn is_key_revoked(records: &Records, access: &str, secret: &str) -> bool {
    let record = records.get(&revoked_key_record(access, secret));
    record.is_some_and(|value| value != REPLACED || records.access_key(access).is_none())
}

/// Fails while a host runs that would ignore a record of cluster version `version`.
///
/// # Errors
/// Also if the metadata cannot be read.
pub async fn require_version(meta: &Meta, version: u32) -> Result<(), IdentityError> {
    match meta.has_version(version).await? {
        true => Ok(()),
        false => {
            Err(IdentityError::Busy("the cluster is being upgraded: try again after all hosts are upgraded"))
        }
    }
}

/// Ends all credentials of a user: browser sessions, devices, app passwords, access keys, the keys of the account's IAM
/// users, STS sessions, pending codes and links, and what the user issued as an administrator. The password stays.
///
/// # Errors
/// If the user does not exist, or a host is not upgraded yet.
pub async fn sign_out_everywhere(meta: &Meta, user: &str) -> Result<(), IdentityError> {
    require_version(meta, CREDENTIAL_REVOCATION).await?;
    while !change(meta, |records| end_credentials(records, user, unix_ms())).await? {}
    Ok(())
}

/// One commit of [`sign_out_everywhere`]. Returns false if the account has more keys than one commit can remove.
///
/// # Errors
/// If the user does not exist.
pub fn end_credentials(records: &mut Records, user: &str, now_ms: u64) -> Result<bool, IdentityError> {
    let User { account, .. } = read(records, &format!("user/{user}"), "user")?;
    records.remove_below(&format!("device/{user}/"));
    records.remove_below(&format!("login/{user}/"));
    records.remove(&invitations::key_of(user));
    end_temporary(records, user, &account, now_ms);
    let keys = records.access_keys_of(user).chain(records.iam_access_keys(&account));
    let keys: Vec<String> = keys.take(REMOVED_AT_ONCE).collect();
    keys.iter().for_each(|access| revoke_key(records, access));
    Ok(keys.len() < REMOVED_AT_ONCE)
}

/// Ends what must not return when a disabled user is enabled: STS sessions, the pairing code, and what the user issued.
pub(crate) fn end_temporary(records: &mut Records, user: &str, account: &str, now_ms: u64) {
    cut_off(records, account, now_ms);
    records.remove(&format!("code/{user}"));
    remove_issued(records, &issuer_of(user));
}

/// A user as the issuer of a credential. Issuers are named as actors are in the audit log.
pub fn issuer_of(user: &str) -> String {
    format!("user:{user}")
}

/// Whether `issuer` may issue credentials for others. A user must be an enabled administrator.
pub fn may_issue(records: &Records, issuer: &str) -> bool {
    issuer.strip_prefix("user:").is_none_or(|name| {
        administrators::role_of(records, name) == Some(AdminRole::Administrator)
            && records.parse::<User>(&format!("user/{name}")).is_some_and(|user| !user.disabled)
    })
}

pub(crate) fn check_issuer(records: &Records, issuer: &str) -> Result<(), IdentityError> {
    match may_issue(records, issuer) {
        true => Ok(()),
        false => Err(IdentityError::Invalid("only an enabled administrator can do this".to_owned())),
    }
}

#[derive(Deserialize)]
struct Issued {
    issuer: Option<String>,
}

/// Removes the unused password links, the pairing codes and the download links of an issuer. Access keys that were made
/// for other users belong to those users, and stay.
pub(crate) fn remove_issued(records: &mut Records, issuer: &str) {
    for prefix in [download_keys::PREFIX, sign_on::scim_tokens::PREFIX, "code/", "invitation/"] {
        let is_issued = |text: &str| {
            serde_json::from_str::<Issued>(text).is_ok_and(|record| record.issuer.as_deref() == Some(issuer))
        };
        let issued = records.below(prefix).filter(|(_, text)| is_issued(text)).take(REMOVED_AT_ONCE);
        for name in issued.map(|(rest, _)| format!("{prefix}{rest}")).collect::<Vec<_>>() {
            records.remove(&name);
        }
    }
}

/// Ends the password links, pairing codes and download links of an issuer, such as `token:NAME`.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn end_issued(meta: &Meta, issuer: &str) -> Result<(), IdentityError> {
    change(meta, |records| {
        remove_issued(records, issuer);
        Ok(())
    })
    .await
}

/// If a change lifts `require_totp`, keeps the sessions that the setting ended from returning.
pub(crate) fn keep_sessions_ended(before: &Identities, after: &mut Records) {
    if before.sign_on.require_totp
        && before.records.get(sign_on::RECORD) != after.get(sign_on::RECORD)
        && !after.parse::<SignOn>(sign_on::RECORD).is_some_and(|settings| settings.require_totp)
    {
        cut_off(after, PASSWORD_SESSIONS, unix_ms());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn user(name: &str, account: &str) -> Value {
        json!({"name": name, "account": account, "display_name": "", "created_ms": 0})
    }

    fn key(holder: &str) -> Value {
        json!({"user": holder, "secret": "s", "created_ms": 0, "issuer": "user:ann"})
    }

    #[test]
    fn signing_out_ends_the_credentials_of_one_user() {
        let table = [
            ("user/ann", user("ann", "1"), true),
            ("device/ann/D", json!({}), false),
            ("device/anna/E", json!({}), true),
            ("login/ann/L", json!({}), false),
            ("code/ann", json!({}), false),
            ("invitation/ann", json!({}), false),
            ("key/OWN", key("ann"), false),
            ("key/IAM", key("1:backup"), false),
            ("key/OTHER", key("anna"), true),
            ("key/OTHER-IAM", key("12:backup"), true),
            ("invitation/bob", json!({"issuer": "user:ann"}), false),
            ("invitation/eve", json!({"issuer": "user:anna"}), true),
            ("code/bob", json!({"issuer": "user:ann"}), false),
            ("download-key/HF0A", json!({"issuer": "user:ann"}), false),
        ];
        let mut records = Records::default();
        for (name, record, _) in &table {
            records.insert((*name).to_owned(), record.to_string());
        }
        assert!(end_credentials(&mut records, "ann", 50).expect("the user exists"));
        for (name, _, stays) in table {
            assert_eq!(records.contains_key(name), stays, "{name}");
        }
        cut_off(&mut records, "1", 10);
        let sessions = [("1", 51), ("1", 52), ("12", 0)];
        assert_eq!(sessions.map(|(id, began_ms)| is_cut_off(&records, id, began_ms)), [true, false, false]);
    }

    #[test]
    fn after_a_clock_is_corrected_only_the_new_browser_sessions_work() {
        const FUTURE_MS: u64 = 86_400_000;
        let mut identities = Identities::default();
        identities.apply(vec![("user/ann".to_owned(), Some(user("ann", "1").to_string()))]);
        cut_off(&mut identities.records, PASSWORD_SESSIONS, FUTURE_MS);
        for (created_ms, works) in [(FUTURE_MS + 1, false), (5, true)] {
            let login = json!({"id": "L", "user": "ann", "kind": "browser", "name": "", "secret_hash": "",
                "created_ms": created_ms, "cut_off": FUTURE_MS});
            identities.apply(vec![("login/ann/L".to_owned(), Some(login.to_string()))]);
            assert_eq!(identities.device_name("ann", "L", 10).is_some(), works);
        }
    }

    #[test]
    fn lifting_require_totp_does_not_revive_sessions() {
        let login = |id: &str, created_ms: u64| {
            let login = json!({"id": id, "user": "ann", "kind": "browser", "name": id, "secret_hash": "", "created_ms": created_ms});
            (format!("login/ann/{id}"), Some(login.to_string()))
        };
        let (now_ms, mut identities) = (unix_ms(), Identities::default());
        let settings = json!({"require_totp": true});
        identities.apply(vec![
            ("user/ann".to_owned(), Some(user("ann", "1").to_string())),
            (sign_on::RECORD.to_owned(), Some(settings.to_string())),
            login("old", now_ms - 1000),
        ]);
        let mut after = identities.records.clone();
        after.remove(sign_on::RECORD);
        keep_sessions_ended(&identities, &mut after);
        identities.records = after;
        identities.apply(vec![login("new", now_ms + 600_000)]);
        assert!(!identities.sign_on.require_totp);
        assert_eq!(
            ["old", "new"].map(|id| identities.device_name("ann", id, now_ms)),
            [None, Some("new".to_owned())]
        );
    }
}
