//! Attached records: small named texts that belong to a file, a link, a user or the cluster.
//!
//! They hold comments, the settings of links, notifications and the mail queue. The state machine does not read them.
//! A file's records last through renames, saves and the trash, and end with its last version. A link's records end
//! with the link.

use crate::keys::{self, Table};
use holdfast_core::{
    ids::{BucketId, NodeId},
    kv::{KvError, View, prefix_end},
};
use serde::{Deserialize, Serialize};
use std::ops::ControlFlow;

pub const NAME_BYTES_MAX: usize = 256;
pub const VALUE_BYTES_MAX: usize = 64 << 10;

/// Edits in one command, and records in one answer.
pub const BATCH_MAX: usize = 1000;

/// Bytes of values in one command, and at which an answer ends early.
pub const BATCH_BYTES_MAX: usize = 1 << 20;

/// Bytes of the records of all files and links in one bucket. They count towards no quota.
pub const BUCKET_BYTES_MAX: u64 = 256 << 20;

/// The part of that for files, so that comments leave room for links.
pub const FILES_BYTES_MAX: u64 = BUCKET_BYTES_MAX / 4 * 3;

/// A file that takes the name of a deleted one continues its node. When the delete marker between the two is pruned, the
/// state machine keeps the marker's version id in this record, as a decimal number.
pub const REPLACED_AT: &str = "replaced-at";

/// What a record belongs to. Sent by position: append new variants.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Holder {
    Cluster,
    User(String),
    File { bucket: BucketId, node: NodeId },
    Link { bucket: BucketId, id: [u8; 32] },
}

impl Holder {
    /// Records of one holder. All but the cluster's are removed in one step when their holder ends.
    pub fn records_max(&self) -> u64 {
        match self {
            Self::Cluster => 1_000_000,
            Self::User(_) | Self::File { .. } | Self::Link { .. } => 2000,
        }
    }

    pub(crate) fn bucket(&self) -> Option<BucketId> {
        match self {
            Self::Cluster | Self::User(_) => None,
            Self::File { bucket, .. } | Self::Link { bucket, .. } => Some(*bucket),
        }
    }

    /// The key of the number of records. It also begins the key of each record.
    pub(crate) fn count_key(&self) -> Vec<u8> {
        let table = keys::table(Table::Attached);
        match self {
            Self::Cluster => [&table[..], b"c"].concat(),
            Self::User(name) => {
                [&table[..], b"u", &(name.len() as u32).to_be_bytes(), name.as_bytes()].concat()
            }
            Self::File { bucket, node } => [&bytes_key(*bucket)[..], b"f", &node.0.to_be_bytes()].concat(),
            Self::Link { bucket, id } => [&bytes_key(*bucket)[..], b"l", id].concat(),
        }
    }

    pub(crate) fn record_key(&self, name: &str) -> Vec<u8> {
        [&self.count_key()[..], b"/", name.as_bytes()].concat()
    }
}

/// The key of the bytes that a bucket's records take. It is absent while the bucket has none.
pub(crate) fn bytes_key(bucket: BucketId) -> Vec<u8> {
    [&keys::table(Table::Attached)[..], b"b", &bucket.0.to_be_bytes()].concat()
}

/// The condition of an edit. Sent by position: append new variants.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Expect {
    Any,
    /// The record has this value, or does not exist.
    Value(Option<String>),
}

/// Writes a record, or removes it if `value` is `None`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Edit {
    pub name: String,
    pub expect: Expect,
    pub value: Option<String>,
}

/// Sent by position: append new variants.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AttachedChange {
    /// Applies all edits or none.
    Edit { holder: Holder, edits: Vec<Edit> },
    /// Removes all records of a user.
    RemoveUser(String),
}

impl AttachedChange {
    pub(crate) fn concerns_file(&self) -> bool {
        matches!(self, Self::Edit { holder: Holder::File { .. }, .. })
    }

    pub(crate) fn writes(&self) -> bool {
        matches!(self, Self::Edit { edits, .. } if edits.iter().any(|edit| edit.value.is_some()))
    }
}

/// Records in the order of their names.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttachedPage {
    pub records: Vec<(String, String)>,
    pub has_more: bool,
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

pub(crate) fn counter(view: &(impl View + ?Sized), key: &[u8]) -> Result<u64, KvError> {
    Ok(view.get(key)?.and_then(|bytes| bytes.try_into().ok()).map_or(0, u64::from_be_bytes))
}

/// The values of up to [`BATCH_MAX`] records, in the order asked.
///
/// # Errors
/// If the state cannot be read.
pub fn values(
    view: &(impl View + ?Sized),
    wanted: &[(Holder, String)],
) -> Result<Vec<Option<String>>, KvError> {
    let keys: Vec<_> = wanted.iter().take(BATCH_MAX).map(|(holder, name)| holder.record_key(name)).collect();
    Ok(view.get_many(&keys)?.iter().map(|value| value.as_deref().map(text)).collect())
}

/// The number of records of up to [`BATCH_MAX`] holders, in the order asked.
///
/// # Errors
/// If the state cannot be read.
pub fn counts(view: &(impl View + ?Sized), holders: &[Holder]) -> Result<Vec<u64>, KvError> {
    holders.iter().take(BATCH_MAX).map(|holder| counter(view, &holder.count_key())).collect()
}

/// The records whose names begin with `prefix` and sort after the whole name `after`.
///
/// # Errors
/// If the state cannot be read.
pub fn page(
    view: &(impl View + ?Sized),
    holder: &Holder,
    (prefix, after): (&str, Option<&str>),
    limit: usize,
) -> Result<AttachedPage, KvError> {
    let (first, name_at) = (holder.record_key(prefix), holder.record_key("").len());
    let end = prefix_end(&first);
    let start =
        after.map(|after| [&holder.record_key(after)[..], b"\0"].concat()).unwrap_or_default().max(first);
    let (mut page, mut bytes) = (AttachedPage::default(), 0);
    if start >= end {
        return Ok(page);
    }
    view.scan(&start, &end, &mut |key, value| {
        page.has_more = page.records.len() >= limit.min(BATCH_MAX) || bytes >= BATCH_BYTES_MAX;
        if page.has_more {
            return ControlFlow::Break(());
        }
        bytes += value.len();
        page.records.push((text(&key[name_at..]), text(value)));
        ControlFlow::Continue(())
    })?;
    Ok(page)
}
