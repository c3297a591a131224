//! What sync clients do to a bucket's names.

use super::NewObject;
use crate::records::{Extra, Forward, Original};
use holdfast_core::ids::{NodeId, VersionId};
use serde::{Deserialize, Serialize};

/// A change of one name. Paths are keys; a directory's ends in `/`. Each is as the changes before it in the same command
/// have left it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TreeChange {
    /// Makes a directory that stays when nothing is in it, where no name is.
    MakeDirectory { path: Vec<u8> },
    /// Makes a file where no name is, or writes a new version of the one that is there.
    Put {
        path: Vec<u8>,
        /// What it builds on: the file, and its newest version.
        on: Option<(NodeId, VersionId)>,
        object: Box<NewObject>,
        extra: Extra,
    },
    /// Takes a file or a directory, with all that is in it and all its history, to a place where no name is.
    Move { node: NodeId, from: Vec<u8>, to: Vec<u8> },
    /// Changes a document of a file's newest version.
    Describe { path: Vec<u8>, on: (NodeId, VersionId), name: String, text: Option<String> },
    /// Deletes a file, as bucket's versions are kept.
    RemoveFile { path: Vec<u8>, on: (NodeId, VersionId) },
    /// Removes a directory that has nothing in it.
    RemoveDirectory { node: NodeId, path: Vec<u8> },
    /// Changes the document [`FILE`](crate::records::FILE) of a file's newest version, if it is still what it `was`.
    Redescribe { path: Vec<u8>, on: (NodeId, VersionId), was: Option<String>, text: Option<String> },
    /// Says when a directory was modified, in nanoseconds since 1970.
    TouchDirectory { node: NodeId, path: Vec<u8>, mtime_ns: i64 },
    /// Removes the delete markers above the newest real version of the deleted file `node`, so that the same file is back
    /// with its links and shares. The deleted folders that it was in come back too.
    Undelete { path: Vec<u8>, node: NodeId },
    /// Removes a temporary file without a trace in the trash, if nothing is lost: each non-empty version of it has the
    /// content of one of the two newest non-empty versions of the file `kept`. Otherwise it acts as `RemoveFile`. It also
    /// does if the bucket is replicated, a version is under Object Lock, or the file has more than 32 versions.
    Discard { path: Vec<u8>, on: (NodeId, VersionId), kept: Vec<u8> },
    /// Brings back the deleted folder `node`, still empty, with its shares and links. If another folder is at its path,
    /// that one takes its place and the shares and links end.
    RestoreDirectory { path: Vec<u8>, node: NodeId },
    /// Removes the deleted folder `node` from the trash, and ends its shares and links. Deleted files in it stay.
    PurgeDirectory { path: Vec<u8>, node: NodeId },
    /// Moves the deleted folder `node`, and all that was deleted below `path`, to the free name `to` in the trash. The
    /// folder that a write has created at `path` since stays as it is.
    SetAsideDirectory { path: Vec<u8>, node: NodeId, to: Vec<u8> },
    /// A step of a [move between buckets](crate::moves).
    Transfer { path: Vec<u8>, step: MoveStep },
}

/// Sent by position: append new variants.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum MoveStep {
    /// Adds a version of a moved file.
    Copy(Box<MovedVersion>),
    /// Records where a node goes. For a file, it follows the removal.
    Forward {
        node: NodeId,
        forward: Forward,
        /// The command's deletions raise no alert.
        is_routine: bool,
        /// No policy depends on the original's name, so it can be renamed in the trash.
        may_give_way: bool,
    },
    /// Erases the versions that a move has added, also from the protection period. The file must still have the
    /// version with which it arrived, and this number of attached records.
    Withdraw { on: (NodeId, VersionId), attached: u64 },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MovedVersion {
    pub original: Original,
    /// Its place in the history. 0 is the current version, which creates the file and must come first.
    pub depth: u32,
    /// `None` for the present time.
    pub saved_ms: Option<u64>,
    pub object: NewObject,
    pub extra: Extra,
}

/// Who makes a tree change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Actor {
    /// An [`AUTHOR`](crate::records::AUTHOR) document.
    pub author: String,
    /// The same for all commands of one action. Without it, an author's commands in close succession are one action.
    pub action: Option<u64>,
}

/// A change, and which directory the name that it makes must come to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Guarded {
    pub change: TreeChange,
    /// Where nothing is said, directories are made that lead there.
    pub within: Option<Within>,
}

/// What a directory must be, as the changes before have left it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Within {
    /// One that is there, whichever it is.
    There,
    /// This one.
    Node(NodeId),
}

impl From<TreeChange> for Guarded {
    fn from(change: TreeChange) -> Self {
        Self { change, within: None }
    }
}

impl TreeChange {
    /// Whether it needs [`RESTORABLE_DELETES`](crate::cluster_version::RESTORABLE_DELETES).
    pub(super) fn uses_trash_records(&self) -> bool {
        matches!(
            self,
            Self::Undelete { .. }
                | Self::Discard { .. }
                | Self::RestoreDirectory { .. }
                | Self::PurgeDirectory { .. }
                | Self::SetAsideDirectory { .. }
        )
    }

    /// The path that it is about; of a move, the one that it leads to.
    pub fn path(&self) -> &[u8] {
        match self {
            Self::MakeDirectory { path }
            | Self::Put { path, .. }
            | Self::Move { to: path, .. }
            | Self::Describe { path, .. }
            | Self::Redescribe { path, .. }
            | Self::RemoveFile { path, .. }
            | Self::TouchDirectory { path, .. }
            | Self::Undelete { path, .. }
            | Self::Discard { path, .. }
            | Self::RestoreDirectory { path, .. }
            | Self::PurgeDirectory { path, .. }
            | Self::SetAsideDirectory { path, .. }
            | Self::Transfer { path, .. }
            | Self::RemoveDirectory { path, .. } => path,
        }
    }
}

/// What a change of a name came to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Changed {
    pub node: NodeId,
    /// The newest version of a file that is there.
    pub version: Option<VersionId>,
}
