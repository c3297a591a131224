//! A change of a link that keeps its address.

use holdfast_core::ids::BucketId;
use serde::{Deserialize, Serialize};

/// Each field that is `None` keeps the [link's](crate::records::Link) value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkEdit {
    pub bucket: BucketId,
    pub id: [u8; 32],
    pub password: Option<Option<String>>,
    pub until_ms: Option<Option<u64>>,
    /// The downloads that are left. An upload link has no such limit.
    pub downloads: Option<Option<u64>>,
}
