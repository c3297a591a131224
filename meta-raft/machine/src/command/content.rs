//! The objects, packs and parts that commands carry.

use crate::records::{Attributes, Checksum, Etag, PartSummary, SegmentRef};
use holdfast_core::{
    ids::{DomainId, Epoch, PackId},
    pack::Entry as PackEntry,
    profile::Profile,
};
use serde::{Deserialize, Serialize};

/// An object to be committed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewObject {
    pub bytes: u64,
    pub etag: Etag,
    pub content: NewContent,
    pub attributes: Attributes,
    pub checksum: Option<Checksum>,
    /// Where it is a copy of an object that was made of parts.
    pub parts: Vec<PartSummary>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum NewContent {
    Inline(Vec<u8>),
    Segments(Vec<SegmentRef>),
}

/// A pack whose shards are durable.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewPack {
    pub id: PackId,
    pub domain: DomainId,
    pub profile: Profile,
    /// Of the placement group, as the devices that took the shards knew it.
    pub epoch: Epoch,
    pub shard_len: u32,
    /// Bit `i`: shard `i` is not durable.
    pub missing: u32,
    pub chunks: Vec<PackChunk>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PackChunk {
    pub entry: PackEntry,
    /// Compaction: the chunk is moved only if it is still there.
    pub moved_from: Option<PackId>,
}

/// A part that a client names when it completes an upload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedPart {
    pub number: u16,
    pub md5: [u8; 16],
}
