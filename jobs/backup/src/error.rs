//! The failures of the backup.

use crate::store::StoreError;
use holdfast_core::kv::KvError;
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
    #[error(transparent)]
    Seal(#[from] SealError),
    #[error(transparent)]
    Rejected(#[from] Rejection),
    #[error(transparent)]
    Meta(#[from] MetaError),
    #[error(transparent)]
    Engine(#[from] EngineError),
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

impl BackupError {
    /// Whether the target answered, and the object is missing or damaged there.
    pub fn is_damage(&self) -> bool {
        matches!(self, Self::Missing(_) | Self::Damaged(_))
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
