//! The records of [moves between buckets](crate::moves).

use super::Record;
use holdfast_core::{
    codec,
    ids::{BucketId, NodeId, VersionId},
    kv::KvError,
};
use serde::{Deserialize, Serialize};

/// The version that a move has copied.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Original {
    pub bucket: BucketId,
    pub node: NodeId,
    pub version: VersionId,
    /// The number of versions before it. As many ids below that of the copy are reserved for them.
    pub earlier: u32,
}

/// Says that a version is the copy that a move has made. It is removed with the version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Arrival {
    pub original: Original,
    pub user: String,
    /// On the metadata's monotonic clock.
    pub clock_ms: u64,
}
record!(Arrival, "the origin of a moved file");

/// Says where a file or folder was last moved. It outlives the node, so that old addresses keep working.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Forward {
    pub to: NodeId,
    /// The action under which the move puts the originals into the trash.
    pub action: u64,
    /// False while a folder's content is being moved.
    pub is_complete: bool,
}
record!(Forward, "the destination of a moved file");
