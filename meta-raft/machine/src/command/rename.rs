//! S3's rename of one object.

use super::Condition;
use crate::records::Extra;
use holdfast_core::ids::BucketId;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rename {
    pub bucket: BucketId,
    pub from: Vec<u8>,
    pub to: Vec<u8>,
    /// The [`fingerprint`](Extra::fingerprint) of the version at `from` that was authorized.
    pub source: [u8; 16],
    /// The condition on `to`.
    pub condition: Condition,
    /// With `None`, the file moves with its history, and `to` must have no versions. Otherwise the content becomes the next
    /// version of `to` with these attributes, and `from` is deleted.
    pub new_version: Option<Extra>,
    /// The owner of a delete marker.
    pub owner: String,
    /// An [`AUTHOR`](crate::records::AUTHOR) document.
    pub author: String,
    pub receipt: Option<Receipt>,
}

/// Lets a retry with the same client token find out that the rename is done.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// A hash of the caller and the token.
    pub token: [u8; 16],
    /// A hash of the request's parameters.
    pub request: [u8; 16],
}

impl Receipt {
    /// How long a receipt is kept at least. SDKs give up within minutes.
    pub const LIFETIME_MS: u64 = 60 * 60 * 1000;

    /// The key of its [expiring record](crate::expiring), which is in the bucket's partition.
    pub(crate) fn key(bucket: BucketId, token: [u8; 16]) -> String {
        format!("renames/{}/{:032x}", bucket.0, u128::from_be_bytes(token))
    }
}
