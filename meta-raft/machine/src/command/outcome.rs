//! What commands come to.

use super::Changed;
use crate::{
    quotas::Limit,
    records::{BucketRoute, VersionName},
};
use holdfast_core::ids::{BucketId, ChunkId, Epoch, HostId, NodeId, PackId, PgId, SegmentId, VersionId};
use serde::{Deserialize, Serialize};

/// What a command came to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    Done,
    Bucket(BucketId),
    Committed(Committed),
    Deleted {
        existed: bool,
    },
    /// How many of the pack's chunks were new, or moved.
    Registered {
        adopted: u32,
    },
    Collected(Collected),
    Rejected(Rejection),
    Host(HostId),
    /// How far the group was looked at; `None` where it is settled.
    Settling {
        after: Option<PackId>,
    },
    Removed(Removed),
    /// Of each change, in order.
    Changed(Vec<Changed>),
    /// The segments that are there and that nothing names.
    Kept(Vec<SegmentId>),
    /// Where a bucket is to be created. `None` is the root.
    Reserved(Option<BucketRoute>),
}

/// What a delete did.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Removed {
    /// There was something to delete.
    pub existed: bool,
    /// The version that was removed, or the marker that was made.
    pub version: Option<VersionName>,
    /// It is a delete marker.
    pub marker: bool,
}

impl Outcome {
    /// What the command did, or why it did nothing.
    ///
    /// # Errors
    /// Its rejection.
    pub fn accepted(self) -> Result<Self, Rejection> {
        if let Self::Rejected(rejection) = self { Err(rejection) } else { Ok(self) }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Committed {
    pub version: VersionId,
    pub node: NodeId,
    pub modified_ms: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Default)]
pub struct Collected {
    /// Steps done; fewer than asked for means that nothing is left that is old enough.
    pub steps: u32,
    pub chunks_condemned: u32,
    pub bytes_condemned: u64,
}

/// Why a command changed nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Rejection {
    #[error("the bucket does not exist")]
    NoSuchBucket,
    #[error("the bucket already exists")]
    BucketExists,
    #[error("the bucket is not empty")]
    BucketNotEmpty,
    #[error("the key does not exist")]
    NoSuchKey,
    #[error("the object's key is empty or longer than {} bytes", holdfast_core::limits::KEY_BYTES_MAX)]
    BadKey,
    #[error("the object does not meet the request's precondition")]
    PreconditionFailed,
    #[error("the upload does not exist: it was completed or aborted")]
    NoSuchUpload,
    #[error("part {0} was not uploaded, or has another ETag")]
    InvalidPart(u16),
    #[error("parts must be listed in ascending order")]
    InvalidPartOrder,
    #[error("part {0} is smaller than the minimum part size, which only the last part may be")]
    PartTooSmall(u16),
    #[error("the object would be larger than the maximum object size")]
    TooLarge,
    #[error("chunk {0} is no longer stored")]
    ChunkGone(ChunkId),
    #[error("a manifest segment no longer exists")]
    SegmentGone,
    #[error(
        "the placement group's devices changed while the pack was being written (placement version {given}, now {current})"
    )]
    StaleEpoch { given: Epoch, current: Epoch },
    #[error("the placement group does not exist")]
    NoSuchPg,
    #[error("the pack has fewer durable shards than its write quorum")]
    BelowQuorum,
    #[error("the pack was deleted, and its ID cannot be used again")]
    Tombstoned,
    #[error("the pack does not exist")]
    NoSuchPack,
    #[error("the pack still holds live chunks")]
    PackInUse,
    #[error("the device does not exist")]
    NoSuchDevice,
    #[error("the pool already exists with a different profile")]
    PoolExists,
    #[error("the request is too old to be retried safely: check the hosts' clocks")]
    RequestExpired,
    #[error("garbage collection is stopped: {0}")]
    CollectionStopped(String),
    #[error("the command needs cluster version {0}: finish upgrading all hosts")]
    NeedsClusterVersion(u32),
    #[error("the metadata service rejected the request because it contains invalid values")]
    Malformed,
    #[error("the cluster already exists")]
    ClusterExists,
    #[error("the token is not known: it was already used, or this cluster did not issue it")]
    BadToken,
    #[error("the token has expired: create a new one with \"holdfast cluster token create\"")]
    TokenExpired,
    #[error("the token does not allow these roles")]
    RolesNotAllowed,
    #[error(
        "another host has that name. If this is the same host after a reinstallation, run \"holdfast node rejoin NAME\""
    )]
    NameTaken,
    #[error("the host does not exist")]
    NoSuchHost,
    #[error("placement group {0} is already moving")]
    PgMoving(PgId),
    #[error("the device belongs to another host")]
    NotYourDevice,
    #[error(
        "the disk is not the one that the cluster has registered for this device: if you replaced it, run \"holdfast device replace\""
    )]
    NotReplaceable,
    #[error("the version does not exist")]
    NoSuchVersion,
    #[error("the version is a delete marker")]
    IsMarker,
    #[error("the version is locked")]
    Locked,
    #[error("the change conflicts with the bucket's other settings")]
    BucketState,
    #[error("users, keys or policies were changed at the same time: try again")]
    IdentitiesChanged,
    #[error("a file or folder was changed by another client first (change {at} of the request)")]
    Overtaken { at: u32 },
    #[error(
        "the owner of the bucket may not store more: ask an administrator to raise the quota, or delete \
         files permanently (the trash counts: \"hf trash SPACE --empty\")"
    )]
    OverQuota,
    #[error("the metadata disk is nearly full: free space on it, or delete data")]
    Full,
    #[error("{0}")]
    OverLimit(Limit),
    #[error(
        "this cluster is read-only, because it is handing over to another site, or another site has replaced it: try \
         again soon, or use that site"
    )]
    Superseded,
    #[error("the request reached a metadata partition that is not responsible for it: try again")]
    WrongPartition,
}
