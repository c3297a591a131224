//! Ends the credentials that a copy of a host reveals, for all users at once.

use super::{REMOVED_AT_ONCE, cut_off, revoke_key};
use crate::{
    IdentityError, Records, User,
    administrators::SETUP_TOKENS,
    change::change,
    download_keys, kms,
    logins::{Login, LoginKind},
    sign_on::scim_tokens,
};
use holdfast_boxed::boxed;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_server::Meta;

/// `cluster-secret/HASH` is empty for a secret that a member has used, and [`REVOKED`] after a rotation.
pub const CLUSTER_SECRETS: &str = "cluster-secret/";
const REVOKED: &str = "revoked";

/// The name of the record of a cluster secret, from the key that is derived from it.
pub fn cluster_secret_record(key: &[u8; 32]) -> String {
    format!("{CLUSTER_SECRETS}{}", blake3::keyed_hash(key, b"fingerprint"))
}

/// Records that a member admits hosts with this cluster secret. Returns whether the secret is revoked.
///
/// # Errors
/// As all here: if the metadata service does not answer.
#[boxed]
pub async fn register_cluster_secret(meta: &Meta, key: &[u8; 32]) -> Result<bool, IdentityError> {
    let name = cluster_secret_record(key);
    change(meta, |records| {
        let state = records.get(&name).unwrap_or_default();
        records.insert(name.clone(), state.clone());
        Ok(!state.is_empty())
    })
    .await
}

/// Repeats a change for as long as others come first. A thief could otherwise stop a rotation by keeping identities busy.
pub async fn until_committed<T, F: Future<Output = Result<T, IdentityError>>>(
    attempt: impl Fn() -> F,
) -> Result<T, IdentityError> {
    loop {
        match attempt().await {
            Err(IdentityError::Busy(_)) => {
                tracing::warn!("users and keys keep changing: if this lasts, close the S3 and web ports")
            }
            result => return result,
        }
    }
}

/// Gets the rest of a record's name, and its text.
type Edit<'a> = &'a (dyn Fn(&mut Records, &str, &str) + Sync);

/// Edits each record below `prefix`, in as many commits as that takes. Returns their number.
async fn edit_all(meta: &Meta, prefix: &str, edit: Edit<'_>) -> Result<usize, IdentityError> {
    let (mut after, mut count) = (None::<String>, 0);
    loop {
        let mut page = until_committed(|| {
            change(meta, |records| {
                let page = Vec::from_iter(records.page(prefix, after.as_deref()).take(REMOVED_AT_ONCE));
                page.iter().for_each(|(rest, text)| edit(records, rest, text));
                Ok::<_, IdentityError>(page)
            })
        })
        .await?;
        count += page.len();
        let Some((last, _)) = page.pop() else { return Ok(count) };
        after = Some(last);
    }
}

/// Ends all browser and STS sessions, pending codes and password links, and the tokens of SCIM and the setup.
#[boxed]
pub async fn end_sessions(meta: &Meta) -> Result<(), IdentityError> {
    until_committed(|| change(meta, |records| kms::replace_session_key(records, unix_ms()))).await?;
    // The mail queue holds reset links, which end with their user's cut-off.
    edit_all(meta, "user/", &|records, _, text| {
        if let Ok(User { account, password: Some(_), email: Some(_), .. }) = serde_json::from_str(text) {
            cut_off(records, &account, unix_ms());
        }
    })
    .await?;
    edit_all(meta, "login/", &|records, rest, text| {
        if serde_json::from_str::<Login>(text).is_ok_and(|login| login.kind == LoginKind::Browser) {
            records.remove(&format!("login/{rest}"));
        }
    })
    .await?;
    for prefix in ["code/", "invitation/", download_keys::PREFIX, scim_tokens::PREFIX, SETUP_TOKENS] {
        edit_all(meta, prefix, &|records, rest, _| drop(records.remove(&format!("{prefix}{rest}")))).await?;
    }
    Ok(())
}

/// Deletes the access keys of all users, and returns their number.
#[boxed]
pub async fn end_access_keys(meta: &Meta) -> Result<usize, IdentityError> {
    let mut count = 0;
    // A key can create another until it is deleted.
    while let deleted @ 1.. =
        edit_all(meta, "key/", &|records, access, _| revoke_key(records, access)).await?
    {
        count += deleted;
    }
    Ok(count)
}

/// Revokes every cluster secret that a member has used. Returns whether there is one.
#[boxed]
pub async fn end_cluster_secrets(meta: &Meta) -> Result<bool, IdentityError> {
    let revoke: Edit<'_> =
        &|records, hash, _| records.insert(format!("{CLUSTER_SECRETS}{hash}"), REVOKED.to_owned());
    Ok(edit_all(meta, CLUSTER_SECRETS, revoke).await? > 0)
}
