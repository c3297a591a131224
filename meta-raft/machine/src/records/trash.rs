//! Who made a change, and what is kept of deleted folders.

use super::Record;
use holdfast_core::{
    codec,
    ids::{NodeId, VersionId},
    kv::KvError,
};
use serde::{Deserialize, Serialize};

/// Who made a change, as the journal records it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Acted {
    /// An [`AUTHOR`](super::AUTHOR) document.
    pub author: String,
    pub action: u64,
    pub at_ms: u64,
    /// The change takes something out of the trash.
    pub restores: bool,
}

/// The latest action of a device that does not number its actions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastAction {
    pub action: u64,
    pub at_ms: u64,
}
record!(LastAction, "a device's latest action");

/// What the latest action has deleted in and below a folder so far.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletedTotals {
    pub action: u64,
    pub files: u64,
    pub bytes: u64,
}
record!(DeletedTotals, "the totals of a deletion");

/// A folder in the trash.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletedFolder {
    /// The id that it had, and gets again.
    pub node: NodeId,
    pub author: String,
    pub at_ms: u64,
    pub totals: DeletedTotals,
    /// An [`ENDED_IN`](super::ENDED_IN) document.
    pub ended_in: String,
    /// The first version after the deletion.
    pub next_version: VersionId,
}
record!(DeletedFolder, "a deleted folder");
