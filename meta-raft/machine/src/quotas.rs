//! Queries for bucket quotas and owners' caps, and the default caps.
//!
//! The counters are stored when the cluster reaches their version. Where one is missing, a query counts the records
//! themselves. The root account has no counters and no caps.

use crate::{
    keys::{self, Table},
    people, query,
    records::{BucketCounts, BucketUsage, Caps, OwnerCounts, Part, Record},
};
use holdfast_core::{
    ids::BucketId,
    kv::{KvError, View, scan_prefix},
    limits::PARTS_MAX,
};
use serde::{Deserialize, Serialize};

/// The default caps of an owner without a quota. Such an owner may store any number of objects.
const WITHOUT_QUOTA: OwnerCounts =
    OwnerCounts { buckets: 10_000, uploads: 100_000, objects: u64::MAX, property_bytes: 4 << 30 };

/// The default caps of an owner with the smallest quota: enough for any ordinary use of so little storage.
const BASE: OwnerCounts =
    OwnerCounts { buckets: 1000, uploads: 1000, objects: 1000, property_bytes: 1 << 20 };

/// The bytes of quota that add one to each default cap, so that an owner's metadata stays in proportion to the quota.
const QUOTA_BYTES_EACH: OwnerCounts =
    OwnerCounts { buckets: 1 << 30, uploads: 1 << 20, objects: 1 << 10, property_bytes: 16 };

/// The limit that a change would exceed, with its value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Limit {
    #[error(
        "the quota of {0} bytes for this bucket or space would be exceeded: delete files permanently (versions, the \
         trash and unfinished uploads count), or ask an administrator to raise it"
    )]
    BucketBytes(u64),
    #[error(
        "the quota of {0} objects for this bucket or space is used up: delete files permanently (versions and the \
         trash count), or ask an administrator to raise it"
    )]
    BucketObjects(u64),
    #[error(
        "the owner has reached the cap of {0} buckets and spaces: delete one, or ask an administrator to raise the cap"
    )]
    Buckets(u64),
    #[error(
        "the owner has reached the cap of {0} unfinished uploads: complete or cancel some, or ask an administrator to \
         raise the cap"
    )]
    Uploads(u64),
    #[error(
        "the owner has reached the cap of {0} files and versions: delete files permanently (the trash counts), or ask \
         an administrator to raise the quota or the cap"
    )]
    Objects(u64),
    #[error(
        "the owner has reached the cap of {0} bytes of custom properties: delete files with properties permanently, \
         or ask an administrator to raise the cap"
    )]
    PropertyBytes(u64),
    #[error(
        "the deleted and replaced files that this space keeps for its protection period exceed their limit of {0} \
         bytes: ask an administrator to raise it or to erase some (\"holdfast protection\")"
    )]
    ProtectedBytes(u64),
}

/// An owner's counts and caps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CapStatus {
    pub used: OwnerCounts,
    /// The caps in force. `u64::MAX` is unlimited.
    pub caps: OwnerCounts,
    pub configured: Caps,
}

impl OwnerCounts {
    /// What one bucket adds to its owner's counts.
    pub(crate) fn of_bucket(usage: &BucketUsage, counts: &BucketCounts) -> Self {
        Self {
            buckets: 1,
            uploads: usage.uploads,
            objects: usage.objects + counts.parts,
            property_bytes: counts.property_bytes,
        }
    }

    pub(crate) fn combine(self, other: Self, each: impl Fn(u64, u64) -> u64) -> Self {
        Self {
            buckets: each(self.buckets, other.buckets),
            uploads: each(self.uploads, other.uploads),
            objects: each(self.objects, other.objects),
            property_bytes: each(self.property_bytes, other.property_bytes),
        }
    }
}

fn key(kind: u8, name: &[u8]) -> Vec<u8> {
    let mut key = keys::table(Table::Quota);
    key.push(kind);
    key.extend_from_slice(name);
    key
}

pub(crate) fn bucket_counts_key(bucket: BucketId) -> Vec<u8> {
    key(b'b', &bucket.0.to_be_bytes())
}

pub(crate) fn owner_counts_key(owner: &str) -> Vec<u8> {
    key(b'o', owner.as_bytes())
}

pub(crate) fn caps_key(owner: &str) -> Vec<u8> {
    key(b'c', owner.as_bytes())
}

fn read<R: Record>(view: &(impl View + ?Sized), key: &[u8]) -> Result<Option<R>, KvError> {
    view.get(key)?.map(|bytes| R::from_bytes(&bytes)).transpose()
}

/// The parts and the properties of a bucket.
///
/// # Errors
/// If the state cannot be read.
pub fn bucket_counts(view: &(impl View + ?Sized), bucket: BucketId) -> Result<BucketCounts, KvError> {
    if let Some(counts) = read(view, &bucket_counts_key(bucket))? {
        return Ok(counts);
    }
    let mut counts = BucketCounts::default();
    for (key, _) in scan_prefix(view, &keys::uploads_of(bucket), usize::MAX)? {
        let Some((_, id)) = keys::parse_upload(&key) else { continue };
        for (_, part) in scan_prefix(view, &keys::parts_of(id), usize::from(PARTS_MAX))? {
            counts.parts += 1;
            counts.part_bytes += Part::from_bytes(&part)?.bytes;
        }
    }
    Ok(counts)
}

pub(crate) fn owner_counts(view: &(impl View + ?Sized), owner: &str) -> Result<OwnerCounts, KvError> {
    if let Some(counts) = read(view, &owner_counts_key(owner))? {
        return Ok(counts);
    }
    let (prefix, mut counts) = (keys::owned_bucket(owner, ""), OwnerCounts::default());
    for (key, _) in scan_prefix(view, &prefix, usize::MAX)? {
        let Some(bucket) = query::bucket(view, &String::from_utf8_lossy(&key[prefix.len()..]))? else {
            continue;
        };
        let usage: BucketUsage = read(view, &keys::bucket_usage(bucket.id))?.unwrap_or_default();
        counts = counts
            .combine(OwnerCounts::of_bucket(&usage, &bucket_counts(view, bucket.id)?), u64::saturating_add);
    }
    Ok(counts)
}

/// The counts and the caps of a user or a group.
///
/// # Errors
/// If the state cannot be read.
pub fn cap_status(view: &(impl View + ?Sized), owner: &str) -> Result<CapStatus, KvError> {
    let configured: Caps = read(view, &caps_key(owner))?.unwrap_or_default();
    let default = people::account(view, owner)?.map_or(WITHOUT_QUOTA, |account| {
        BASE.combine(QUOTA_BYTES_EACH, |base, each| base + account.quota / each)
            .combine(WITHOUT_QUOTA, u64::min)
    });
    let caps = OwnerCounts {
        buckets: configured.buckets.unwrap_or(default.buckets),
        uploads: configured.uploads.unwrap_or(default.uploads),
        objects: configured.objects.unwrap_or(default.objects),
        property_bytes: configured.property_bytes.unwrap_or(default.property_bytes),
    };
    Ok(CapStatus { used: owner_counts(view, owner)?, caps, configured })
}
