//! The bearer tokens with which a provider calls the SCIM service. The record `scim/token/NAME` holds a token's hash.

use crate::{
    Identities, IdentityError, Records,
    change::{change, change_indexed, check_name, invalid, write},
    logins::new_secret,
    revocation::{check_issuer, may_issue, require_version},
};
use holdfast_meta_raft_machine::cluster_version::CREDENTIAL_REVOCATION;
use holdfast_meta_raft_server::Meta;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub(crate) const PREFIX: &str = "scim/token/";

/// Enough to replace a token without a gap. Each request compares all of them.
const TOKENS_MAX: usize = 10;

#[derive(Serialize, Deserialize)]
pub(crate) struct Stored {
    hash: String,
    created_ms: u64,
    issuer: String,
}

#[derive(Serialize, ToSchema)]
pub struct ScimToken {
    pub name: String,
    pub created_ms: u64,
    /// Who created it, named as in the audit log.
    pub issuer: String,
    /// False while its issuer is not an enabled administrator.
    pub valid: bool,
}

fn stored(records: &Records) -> Vec<(String, Stored)> {
    records.parse_below(PREFIX, None).collect()
}

pub fn list(identities: &Identities) -> Vec<ScimToken> {
    let shown = |(name, token): (String, Stored)| ScimToken {
        name,
        created_ms: token.created_ms,
        valid: may_issue(&identities.records, &token.issuer),
        issuer: token.issuer,
    };
    stored(&identities.records).into_iter().map(shown).collect()
}

/// The name of the valid token with this secret. Hashes are compared in constant time.
pub fn authenticate(identities: &Identities, secret: &str) -> Option<String> {
    let given = blake3::hash(secret.as_bytes());
    let matches = |token: &Stored| blake3::Hash::from_hex(&token.hash).is_ok_and(|hash| hash == given);
    let found = stored(&identities.records)
        .into_iter()
        .find(|(_, token)| matches(token) && may_issue(&identities.records, &token.issuer));
    found.map(|(name, _)| name.to_owned())
}

/// Creates a token, and returns its secret. A user's token works only while that user is an enabled administrator.
///
/// # Errors
/// If the name is invalid or taken, there are too many tokens, or OpenID Connect is not set up.
pub async fn create(meta: &Meta, name: &str, issuer: &str, now_ms: u64) -> Result<String, IdentityError> {
    check_name(name)?;
    require_version(meta, CREDENTIAL_REVOCATION).await?;
    let secret = format!("hfscim1.{}", new_secret());
    let hash = blake3::hash(secret.as_bytes()).to_hex().to_string();
    let token = Stored { hash, created_ms: now_ms, issuer: issuer.to_owned() };
    change_indexed(meta, |records, before| {
        check_issuer(records, issuer)?;
        if before.sign_on.oidc.is_none() {
            return invalid("SCIM provisions the users of the OpenID Connect provider: set that up first");
        }
        if records.contains_key(&format!("{PREFIX}{name}")) {
            return Err(IdentityError::Exists("SCIM token"));
        }
        if records.below(PREFIX).count() >= TOKENS_MAX {
            return invalid(format!("there can be at most {TOKENS_MAX} SCIM tokens: revoke one"));
        }
        write(records, format!("{PREFIX}{name}"), &token)
    })
    .await?;
    Ok(secret)
}

/// # Errors
/// If there is no such token.
pub async fn revoke(meta: &Meta, name: &str) -> Result<(), IdentityError> {
    change(meta, |records| {
        records.remove(&format!("{PREFIX}{name}")).map(drop).ok_or(IdentityError::Unknown("SCIM token"))
    })
    .await
}
