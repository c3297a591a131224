//! The failures of the backup.

use crate::store::StoreError;
use holdfast_core::kv::KvError;
use holdfast_gateway_bucket::GatewayError;
use holdfast_gateway_pipeline::engine::EngineError;
use holdfast_meta_raft_archive::{SealError, backup::Name};
use holdfast_meta_raft_machine::command::Rejection;
use holdfast_meta_raft_server::MetaError;
use thiserror::Error;

#[derive(Debug, Error)]
pub enum BackupError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("the backup object {0} is missing")]
    Missing(Name),
    #[error("the backup object {0} is damaged, or was written by a newer release")]
    Damaged(Name),
    #[error("there is no backup at this location: check the URL, including the bucket and the prefix")]
    NoBackup,
    #[error(
        "the recovery key does not open this backup: it belongs to another cluster or was replaced, or the objects \
         below keys/ are damaged"
    )]
    WrongKey,
    #[error(
        "the target holds the backup of another cluster or site: this cluster's key does not open {0}. Check the mount \
         or the bucket, or enable the backup to another target. If no other cluster uses this one, delete that object"
    )]
    Foreign(Name),
    #[error(
        "the target holds a later backup of this cluster that another site wrote: check the mount or the bucket, or \
         enable the backup to an empty target"
    )]
    OtherSite,
    #[error("the backup's metadata is inconsistent: {0}")]
    Inconsistent(String),
    /// The backup does not have the wanted time or point.
    #[error("{0}")]
    NotOffered(String),
    #[error("{0}")]
    Scratch(String),
    /// A request that cannot be carried out as it is.
    #[error("{0}")]
    Refused(String),
    #[error(transparent)]
    Seal(#[from] SealError),
    #[error(transparent)]
    Rejected(#[from] Rejection),
    #[error(transparent)]
    Meta(#[from] MetaError),
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error(transparent)]
    Gateway(#[from] GatewayError),
}

impl From<KvError> for BackupError {
    fn from(error: KvError) -> Self {
        Self::Meta(error.into())
    }
}

impl From<tokio::task::JoinError> for BackupError {
    fn from(_: tokio::task::JoinError) -> Self {
        Self::Engine(EngineError::ShuttingDown)
    }
}

/// `None` if the object is missing or damaged.
pub(crate) fn unless_damaged<T>(result: Result<T, BackupError>) -> Result<Option<T>, BackupError> {
    match result {
        Err(error) if error.is_damage() => Ok(None),
        result => result.map(Some),
    }
}

impl BackupError {
    /// Whether the target answered, and the object is missing or damaged there.
    pub fn is_damage(&self) -> bool {
        matches!(self, Self::Missing(_) | Self::Damaged(_) | Self::Inconsistent(_))
    }

    /// The error of an object whose two copies have failed. It is damage only if the target answered for both.
    pub(crate) fn or(self, other: Self) -> Self {
        if !self.is_damage() || matches!(other, Self::Missing(_)) { self } else { other }
    }

    /// Whether a change of the leader or of the settings explains it, so that the operator need not hear of it.
    pub(crate) fn is_routine(&self) -> bool {
        matches!(
            self,
            Self::Rejected(_)
                | Self::Meta(_)
                | Self::Engine(EngineError::Meta(_) | EngineError::ShuttingDown)
        )
    }
}
