//! The targets of a backup: an S3 store or a directory.

mod client;
mod directory;
mod location;
mod partition;
mod prepare;
mod roll_back;
mod s3;

pub use location::normalize_prefix;
pub(crate) use partition::{copies_of, part_of};

use bytes::Bytes;
use directory::Directory;
use futures::stream::BoxStream;
use holdfast_boxed::boxed;
use holdfast_meta_raft_machine::records::RemoteAccess;
use s3::S3;
use std::{ops::Range, path::PathBuf, sync::Arc, time::Duration};
use thiserror::Error;

/// The object that marks a backup's root. A directory without it counts as not mounted. Buckets have it too, so that
/// a copy of one in a directory opens.
pub const MARKER: &str = "holdfast-backup";

pub(crate) const MARKER_TEXT: &[u8] = b"This is a Holdfast backup. Do not change or delete its files.\n";

/// The largest object that is read into memory. A backup's objects have about 8 MiB at most.
const OBJECT_BYTES_MAX: u64 = 128 << 20;

/// A failure of the target. The text names the target, the cause and the fix, and has no secret.
#[derive(Debug, Clone, Error)]
#[error("{0}")]
pub struct StoreError(pub String);

/// Part of every error that a full target causes.
const FULL_ADVICE: &str = "add space, or delete history with \"holdfast backup set --retention DURATION --now\". If that \
                           frees too little, run \"holdfast backup clear-history\"";

/// Whether an error's text says that the target is full.
pub fn says_full(text: &str) -> bool {
    text.contains(FULL_ADVICE)
}

/// An object in a listing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listed {
    /// Relative to the backup's root, as in the other calls.
    pub name: String,
    pub bytes: u64,
}

/// The operations that a backup needs of its target. Each ends within a bounded time, after a few retries.
#[async_trait::async_trait]
pub trait Store: Send + Sync {
    /// Creates or replaces an object. It is whole and durable when this returns, and never visible in part.
    async fn put(&self, name: &str, bytes: Bytes) -> Result<(), StoreError>;

    /// `None` only if the target is there and does not have the object.
    async fn get(&self, name: &str) -> Result<Option<Bytes>, StoreError>;

    /// A part of an object. It fails or has another length if the object lacks the range.
    async fn get_range(&self, name: &str, range: Range<u64>) -> Result<Bytes, StoreError>;

    /// The object's size, with `None` as in [`Store::get`].
    async fn size(&self, name: &str) -> Result<Option<u64>, StoreError>;

    /// The time since the object was written, by the target's own clock. `None` if the target does not tell.
    async fn age(&self, name: &str) -> Option<Duration>;

    /// All objects below `prefix`, which ends in `/`, in the byte order of their names.
    fn list<'a>(&'a self, prefix: &str) -> BoxStream<'a, Result<Listed, StoreError>>;

    /// Deleting an object that does not exist succeeds.
    async fn delete(&self, name: &str) -> Result<(), StoreError>;
}

/// The address of a backup, with its credentials.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Location {
    /// `prefix` is empty or ends in `/`.
    S3 {
        access: RemoteAccess,
        bucket: String,
        prefix: String,
    },
    Directory(PathBuf),
}

/// How well a target resists an attacker who has the cluster's credentials.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protection {
    /// The credentials can destroy the backup.
    None,
    /// The bucket keeps versions, but the credentials can delete them.
    VersionsDeletable,
    /// The bucket keeps versions, and the credentials cannot delete them. Whether they can suspend versioning or add
    /// a lifecycle rule is not known, because a test would change the bucket's configuration.
    Versioned,
    /// New objects are under Object Lock, which the credentials cannot bypass. Whether they can change the bucket's
    /// default retention for later objects is not known.
    Locked,
    /// The target did not say.
    Unknown,
}

/// Numbers of objects after [`Location::roll_back`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RolledBack {
    /// An older version became the current one.
    pub restored: u64,
    /// The object did not exist at the time, and got a delete marker.
    pub hidden: u64,
    pub unchanged: u64,
}

impl Location {
    /// Does not contact the target.
    ///
    /// # Errors
    /// If the address is not valid, or TLS cannot be set up.
    pub fn open(&self) -> Result<Arc<dyn Store>, StoreError> {
        match self {
            Self::S3 { access, bucket, prefix } => Ok(Arc::new(S3::new(self, access, bucket, prefix)?)),
            Self::Directory(root) => Ok(Arc::new(Directory::new(root))),
        }
    }

    /// Makes the target ready for a backup: writes the [`MARKER`], and writes, reads, lists and deletes a test object.
    ///
    /// # Errors
    /// If one of these steps fails.
    #[boxed]
    pub async fn prepare(&self) -> Result<Protection, StoreError> {
        match self {
            Self::S3 { access, bucket, prefix } => {
                prepare::bucket(self, &S3::new(self, access, bucket, prefix)?).await
            }
            Self::Directory(root) => prepare::directory(self, &Directory::new(root)).await,
        }
    }

    /// Makes the backup's objects in a versioned bucket those of the time `to_ms`, by the store's clock. It only adds
    /// versions, so another roll-back undoes it. Newer packs and objects that are not the backup's stay.
    ///
    /// # Errors
    /// If the target keeps no versions, or fails. Running it again continues the work.
    #[boxed]
    pub async fn roll_back(&self, to_ms: u64, dry_run: bool) -> Result<RolledBack, StoreError> {
        match self {
            Self::S3 { access, bucket, prefix } => {
                roll_back::run(&S3::new(self, access, bucket, prefix)?, to_ms, dry_run).await
            }
            Self::Directory(root) => Err(StoreError(format!(
                "{} is a directory, which keeps no versions to roll back to. Use a snapshot of its file system instead",
                root.display()
            ))),
        }
    }
}
