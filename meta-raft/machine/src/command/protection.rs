//! The commands of the [protection period](crate::protection).

use super::{Actor, Command, Precondition};
use crate::records::{Authors, Extra, NodeImage, VersionName};
use holdfast_core::ids::{BucketId, NodeId, VersionId};
use serde::{Deserialize, Serialize};

/// Sent by position: append new variants.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProtectionChange {
    Rewind {
        actor: Actor,
        step: Box<RewindStep>,
        /// The rewind undoes only their changes.
        undoes: Option<Authors>,
        /// An administrator's rewind passes the size limit, and undoes moves from before Object Lock was turned on.
        is_privileged: bool,
    },
    /// Removes held versions before their time.
    Erase(Vec<(NodeId, VersionId)>),
    /// [`Command::DeleteVersion`] with an author, because removing the newest version changes the file.
    DeleteVersion {
        key: Vec<u8>,
        version: VersionName,
        precondition: Precondition,
        bypass: bool,
        author: String,
    },
}

impl ProtectionChange {
    pub fn of(self, bucket: BucketId) -> Command {
        Command::Protection { bucket, change: Box::new(self) }
    }
}

/// One change of a rewind. It is rejected unless the tree is as the plan expected, so it can safely be sent twice.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RewindStep {
    pub node: NodeId,
    /// The node before the step.
    pub expected: Option<NodeImage>,
    /// The end of the undo log when the step was planned.
    pub planned_at: u64,
    /// The key that the node gets or loses, and the folder that the key is in.
    pub key: Vec<u8>,
    pub parent: NodeId,
    pub action: RewindAction,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RewindAction {
    /// Moves a file or an empty folder to the trash.
    Remove,
    Move {
        from: Vec<u8>,
    },
    /// Brings a deleted folder back, still empty.
    RestoreFolder,
    /// Makes `version` current again, whether the file exists, is in the trash or was purged.
    RestoreFile {
        version: VersionId,
        /// For the new version, if one is needed.
        extra: Extra,
        /// If the new version exceeds a quota, it replaces `version` in the history.
        may_replace_original: bool,
    },
}
