//! Encryption keys. Their material is never shown.

use crate::{Admin, AdminError, Code};
use holdfast_core::roles::Role;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::{
    keyring::KeyringError,
    kms::{self, KmsKey},
};
use holdfast_meta_raft_machine::cluster_version::EXTERNAL_KEYS;
use holdfast_server_health::Liveness;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub use holdfast_gateway_identity::kms::Wrapper;

/// A key that objects are encrypted with.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct KmsKeyShown {
    pub id: String,
    pub arn: String,
    pub description: String,
    pub enabled: bool,
    /// What is written takes the newest of them.
    pub versions: usize,
    /// Milliseconds since 1970.
    pub created_ms: u64,
    /// When it was given its newest version, in milliseconds since 1970.
    pub rotated_ms: u64,
    /// `vault` if Vault wraps all of its versions, `local` if it wraps none, and else `mixed`.
    #[serde(default)]
    pub wrapped_by: String,
}

impl From<KmsKey> for KmsKeyShown {
    fn from(key: KmsKey) -> Self {
        let has = |wrapper: Wrapper| key.versions.iter().any(|version| version.wrapper == wrapper);
        let wrapped_by = match (has(Wrapper::Vault), has(Wrapper::Local)) {
            (true, true) => "mixed",
            (true, false) => "vault",
            (false, _) => "local",
        };
        Self {
            wrapped_by: wrapped_by.to_owned(),
            arn: format!("arn:aws:kms:us-east-1:000000000000:key/{}", key.id),
            description: key.description,
            enabled: !key.disabled,
            versions: key.versions.len(),
            created_ms: key.created_ms,
            rotated_ms: key.versions.last().map_or(key.created_ms, |version| version.created_ms),
            id: key.id,
        }
    }
}

/// A key to be made.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct KmsKeyOrder {
    pub id: String,
    #[serde(default)]
    pub description: String,
}

/// What of a key is changed.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct KmsKeyChange {
    /// It gets a new version.
    #[serde(default)]
    pub rotate: bool,
    pub enabled: Option<bool>,
}

/// The service that wraps all keys from now on.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct KmsWrapping {
    pub wrapped_by: Wrapper,
}

impl Admin {
    fn key_error(&self, error: KeyringError) -> AdminError {
        let code = match error {
            KeyringError::Meta(error) => return error.into(),
            KeyringError::Unavailable(_) if self.member.is_none() => {
                let text = "this needs Vault, and the operator identity has no login for it: run the command on a \
                            metadata member with --data DIR, or through the admin API";
                return AdminError::new(Code::InvalidRequest, text);
            }
            KeyringError::Unavailable(_) | KeyringError::Refused(_) => Code::Unavailable,
            KeyringError::Unknown(_) => Code::NotFound,
            KeyringError::Disabled(_) | KeyringError::Service(_) => Code::Conflict,
        };
        AdminError::new(code, error.to_string())
    }

    /// Refuses a move to Vault that would leave a running host without its keys.
    async fn check_hosts_use_vault(&self) -> Result<(), AdminError> {
        if !self.metadata().has_version(EXTERNAL_KEYS).await? {
            return Err(AdminError::new(
                Code::UpgradeRequired,
                "Vault can be used once all hosts are upgraded",
            ));
        }
        let (cluster, heartbeats) = (self.look().await?, self.meta.health().await?);
        let live = Liveness::new(&cluster.topology, &heartbeats);
        for (id, host) in &cluster.topology.hosts {
            let uses_keys = !host.revoked && (host.roles.has(Role::Gateway) || host.roles.has(Role::Meta));
            let Some(facts) = live.host_facts(*id).filter(|_| uses_keys && live.is_host_up(*id)) else {
                continue;
            };
            let problem = match facts.has_key_service {
                true => facts.key_service_error.as_str(),
                false => "set `vault_address` and a login in its configuration, and restart it",
            };
            if !problem.is_empty() {
                let text = format!("host {} cannot use Vault: {problem}. No key was moved", host.name);
                return Err(AdminError::new(Code::Conflict, text));
            }
        }
        Ok(())
    }

    /// Wraps all existing and future keys with a service, and returns the keys.
    ///
    /// # Errors
    /// If a host cannot use the service, or a key cannot be moved.
    pub async fn wrap_kms_keys(&self, wanted: KmsWrapping) -> Result<Vec<KmsKeyShown>, AdminError> {
        if wanted.wrapped_by == Wrapper::Vault {
            self.check_hosts_use_vault().await?;
        }
        let meta = self.metadata();
        kms::wrap_all(&meta, wanted.wrapped_by).await.map_err(|error| self.key_error(error))?;
        self.kms_keys().await
    }

    /// Encryption keys.
    pub async fn kms_keys(&self) -> Result<Vec<KmsKeyShown>, AdminError> {
        let meta = self.metadata();
        Ok(kms::keys(&meta).await?.into_iter().map(KmsKeyShown::from).collect())
    }

    /// Makes an encryption key.
    pub async fn create_kms_key(&self, order: KmsKeyOrder) -> Result<KmsKeyShown, AdminError> {
        let meta = self.metadata();
        let version =
            kms::new_version(&meta, &order.id, unix_ms()).await.map_err(|error| self.key_error(error))?;
        let made = kms::create(&meta, &order.id, &order.description, version).await?;
        Ok(made.into())
    }

    /// Gives an encryption key a new version, disables it, or enables it again.
    pub async fn change_kms_key(&self, id: String, wanted: KmsKeyChange) -> Result<KmsKeyShown, AdminError> {
        let meta = self.metadata();
        let mut key = match wanted.enabled {
            Some(enabled) => Some(kms::disable(&meta, &id, !enabled).await?),
            None => None,
        };
        if wanted.rotate {
            let version =
                kms::new_version(&meta, &id, unix_ms()).await.map_err(|error| self.key_error(error))?;
            key = Some(kms::rotate(&meta, &id, version).await?);
        }
        let key = key.ok_or_else(|| {
            AdminError::new(Code::InvalidRequest, "nothing to change: set `rotate` or `enabled`")
        })?;
        Ok(key.into())
    }
}
