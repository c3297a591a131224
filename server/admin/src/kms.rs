//! Encryption keys. Their material is never shown.

use crate::{Admin, AdminError, Code};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_identity::{
    keyring::LocalKeys,
    kms::{self, KmsKey},
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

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
}

impl From<KmsKey> for KmsKeyShown {
    fn from(key: KmsKey) -> Self {
        Self {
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

impl Admin {
    /// Encryption keys.
    pub async fn kms_keys(&self) -> Result<Vec<KmsKeyShown>, AdminError> {
        let meta = self.metadata();
        Ok(kms::keys(&meta).await?.into_iter().map(KmsKeyShown::from).collect())
    }

    /// Makes an encryption key.
    pub async fn create_kms_key(&self, order: KmsKeyOrder) -> Result<KmsKeyShown, AdminError> {
        let meta = self.metadata();
        let made = kms::create(&meta, &LocalKeys, &order.id, &order.description, unix_ms()).await?;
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
            key = Some(kms::rotate(&meta, &LocalKeys, &id, unix_ms()).await?);
        }
        let key = key.ok_or_else(|| {
            AdminError::new(Code::InvalidRequest, "nothing to change: set `rotate` or `enabled`")
        })?;
        Ok(key.into())
    }
}
