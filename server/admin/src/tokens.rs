//! Admin tokens and the recovery key. Changing them needs the operator identity or the admin socket.

use crate::{Admin, AdminError, Code, error::fail, submit};
use holdfast_gateway_identity::{current, revocation};
use holdfast_meta_raft_archive::{ArchiveKey, RecoveryKey};
use holdfast_meta_raft_machine::{
    ask::{AdminTokenOf, AdminTokens, HeaderNow, RecoveryKeyNow},
    cluster_version::CHECKED_RECOVERY_KEY,
    command::Command,
    records::{AdminToken, Keyring},
};
use serde::{Deserialize, Serialize};
use std::time::{Duration, UNIX_EPOCH};

/// The longest lifetime of an admin token: ten years.
pub const TOKEN_LIFE_MAX: Duration = Duration::from_secs(10 * 366 * 24 * 60 * 60);

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewAdminToken {
    pub name: String,
    pub read_only: bool,
    pub ttl_ms: u64,
}

#[derive(Serialize, Deserialize)]
pub struct AdminTokenSecret {
    pub token: String,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct AdminTokenInfo {
    pub id: String,
    pub name: String,
    /// `look` for a read-only token, and `look and order` otherwise. Scripts match on these values.
    pub may: String,
    pub read_only: bool,
    /// RFC 3339.
    pub expires: String,
}

/// A [`Keyring`] in hexadecimal. The recovery key itself stays with the operator.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewKeyring {
    pub archive: String,
    pub wrapped: String,
}

/// A copy of the recovery key. It is not stored.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KeyCopy {
    pub recovery_key: String,
}

/// How a caller of the admin API was authenticated.
#[derive(Clone)]
pub enum CallerCredential {
    /// The secret of an admin token.
    Token(String),
    /// The name of an administrator in the console.
    Administrator(String),
}

fn token_id(hash: &[u8; 32]) -> String {
    hex::encode(&hash[..8])
}

impl Admin {
    /// The record of a valid admin token.
    pub async fn authenticate(&self, secret: Option<&str>) -> Result<AdminToken, AdminError> {
        let refused = || {
            let text = "the admin token is missing, unknown, revoked or expired: create one with \"holdfast admin create\"";
            AdminError::new(Code::Unauthenticated, text)
        };
        let (member, secret) = self.member.as_ref().zip(secret).ok_or_else(refused)?;
        // The lookup is by hash, so its duration reveals nothing about a token.
        let hash = *blake3::hash(secret.trim().as_bytes()).as_bytes();
        let found = member.ask(AdminTokenOf { hash }).await?;
        let now = member.ask(HeaderNow {}).await?.map_or(0, |header| header.clock_ms);
        found.filter(|token| token.expires_ms > now).ok_or_else(refused)
    }

    /// Fails if the caller's token or role has been revoked.
    pub(crate) async fn check_caller(&self) -> Result<(), AdminError> {
        match &self.caller {
            None => Ok(()),
            Some(CallerCredential::Token(secret)) => self.authenticate(Some(secret.as_str())).await.map(drop),
            Some(CallerCredential::Administrator(user)) => {
                let identities = current(&self.metadata()).await?;
                match revocation::may_issue(&identities.records, &revocation::issuer_of(user)) {
                    true => Ok(()),
                    false => fail(Code::Forbidden, "you are no longer an administrator"),
                }
            }
        }
    }

    /// `until_ms`, or the expiry of the admin token that `issuer` names if that is earlier.
    pub(crate) async fn within_lifetime_of(&self, issuer: &str, until_ms: u64) -> Result<u64, AdminError> {
        let Some(name) = issuer.strip_prefix("token:") else { return Ok(until_ms) };
        let named = self.stored_tokens().await?.into_iter().filter(|(_, token)| token.name == name);
        match named.map(|(_, token)| token.expires_ms).max() {
            Some(expires_ms) => Ok(expires_ms.min(until_ms)),
            None => fail(Code::Unauthenticated, "the admin token has been revoked"),
        }
    }

    pub(crate) async fn create_admin_token(
        &self,
        new: NewAdminToken,
    ) -> Result<AdminTokenSecret, AdminError> {
        let NewAdminToken { name, read_only, ttl_ms } = new;
        if Duration::from_millis(ttl_ms) > TOKEN_LIFE_MAX {
            return fail(Code::InvalidRequest, "the lifetime of a token must be ten years at most");
        }
        let token = format!("hfa1.{}", hex::encode(rand::random::<[u8; 32]>()));
        let hash = *blake3::hash(token.as_bytes()).as_bytes();
        submit(&self.metadata(), Command::MakeAdminToken { hash, name, read_only, ttl_ms }).await?;
        Ok(AdminTokenSecret { token })
    }

    async fn stored_tokens(&self) -> Result<Vec<([u8; 32], AdminToken)>, AdminError> {
        // Over the network, only the operator identity may list them.
        Ok(match &self.member {
            Some(member) => member.ask(AdminTokens {}).await?,
            None => self.meta.ask(AdminTokens {}).await?,
        })
    }

    pub(crate) async fn admin_tokens(&self) -> Result<Vec<AdminTokenInfo>, AdminError> {
        let info = |(hash, token): ([u8; 32], AdminToken)| AdminTokenInfo {
            id: token_id(&hash),
            name: token.name,
            may: if token.read_only { "look" } else { "look and order" }.to_owned(),
            read_only: token.read_only,
            expires: humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(token.expires_ms))
                .to_string(),
        };
        Ok(self.stored_tokens().await?.into_iter().map(info).collect())
    }

    pub(crate) async fn revoke_admin_token(&self, id: &str) -> Result<String, AdminError> {
        let Some((hash, token)) =
            self.stored_tokens().await?.into_iter().find(|(hash, _)| token_id(hash) == id)
        else {
            return fail(
                Code::NotFound,
                format!("there is no admin token {id}: see \"holdfast admin list\""),
            );
        };
        submit(&self.metadata(), Command::DropAdminToken { hash }).await?;
        revocation::end_issued(&self.metadata(), &format!("token:{}", token.name)).await?;
        Ok(format!("the admin token {id} was revoked"))
    }

    /// Checks that a copy of the recovery key opens the archive and the backup, and ends the advice to do so.
    pub(crate) async fn check_recovery_key(&self, copy: KeyCopy) -> Result<String, AdminError> {
        let key = copy
            .recovery_key
            .parse::<RecoveryKey>()
            .map_err(|error| AdminError::invalid(error.to_string()))?;
        if !self.metadata().has_version(CHECKED_RECOVERY_KEY).await? {
            return fail(
                Code::UpgradeRequired,
                format!("this needs cluster version {CHECKED_RECOVERY_KEY}: upgrade every host first"),
            );
        }
        let current = self.meta.ask(RecoveryKeyNow {}).await?;
        let Some((wrapped, _)) = current.filter(|(wrapped, _)| ArchiveKey::unwrap(&key, wrapped).is_ok())
        else {
            return fail(
                Code::Conflict,
                "this is not the cluster's current recovery key. Copy recovery.key again from where it was made, or create a new \
                 one with \"holdfast cluster recovery-key\"",
            );
        };
        submit(&self.metadata(), Command::ConfirmRecoveryKey { wrapped }).await?;
        Ok("this is the cluster's current recovery key".to_owned())
    }

    /// Replaces the key of the metadata archive, which is then rewritten.
    pub(crate) async fn set_keyring(&self, new: NewKeyring) -> Result<(), AdminError> {
        let archive = hex::decode(new.archive).ok().and_then(|key| key.try_into().ok());
        let Some((archive, wrapped)) = archive.zip(hex::decode(new.wrapped).ok()) else {
            return fail(
                Code::InvalidRequest,
                "the request does not contain valid encrypted keys for the metadata archive: set the recovery key with \"holdfast cluster recovery-key\"",
            );
        };
        submit(&self.metadata(), Command::SetKeyring { keyring: Keyring { archive, wrapped } }).await
    }
}
