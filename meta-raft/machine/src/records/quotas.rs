//! Bucket quotas, and the caps on each owner's metadata records.

use super::{BucketConfig, Record};
use holdfast_core::{codec, kv::KvError};
use serde::{Deserialize, Serialize};

/// The document of a bucket with its [`BucketQuota`]. Only administrators set it.
pub const QUOTA: &str = "quota";

/// The document of a version with the properties that WebDAV clients attach to it.
pub const CUSTOM_PROPERTIES: &str = "custom-properties";

/// What a bucket may hold. `None` is unlimited.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct BucketQuota {
    /// Bytes of all versions, and of the parts of unfinished uploads.
    pub bytes: Option<u64>,
    /// Versions and delete markers.
    pub objects: Option<u64>,
}

impl BucketQuota {
    pub fn of(config: &BucketConfig) -> Self {
        let (bytes, objects) =
            config.documents.get(QUOTA).and_then(|text| text.split_once(' ')).unwrap_or_default();
        Self { bytes: bytes.parse().ok(), objects: objects.parse().ok() }
    }

    /// The text of [`QUOTA`]: the bytes and the objects, each a number or `-`. `None` if there is no limit.
    pub fn document(self) -> Option<String> {
        let [bytes, objects] = [self.bytes, self.objects]
            .map(|limit| limit.map_or_else(|| "-".to_owned(), |limit| limit.to_string()));
        (self != Self::default()).then(|| format!("{bytes} {objects}"))
    }
}

/// What a bucket holds besides its [`BucketUsage`](super::BucketUsage).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct BucketCounts {
    /// Parts of unfinished uploads.
    pub parts: u64,
    pub part_bytes: u64,
    /// Bytes of [`CUSTOM_PROPERTIES`]. Properties from before cluster version 23 are not included.
    pub property_bytes: u64,
}
record!(BucketCounts, "a bucket's counters");

/// An amount of each kind of record that is capped for an owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct OwnerCounts {
    pub buckets: u64,
    /// Unfinished uploads.
    pub uploads: u64,
    /// Versions, delete markers and parts of unfinished uploads.
    pub objects: u64,
    pub property_bytes: u64,
}
record!(OwnerCounts, "an owner's counters");

/// The caps that an administrator has set for an owner. `None` is the default.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Caps {
    pub buckets: Option<u64>,
    pub uploads: Option<u64>,
    pub objects: Option<u64>,
    pub property_bytes: Option<u64>,
}
record!(Caps, "an owner's caps");
