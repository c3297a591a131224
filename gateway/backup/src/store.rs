//! The targets of a backup: an S3 store or a directory.

use bytes::Bytes;
use futures::stream::BoxStream;
use holdfast_meta_raft_machine::records::{BackupTarget, RemoteAccess};
use std::{path::PathBuf, sync::Arc};
use thiserror::Error;

/// A failure of the target. The text names the target, the cause and the fix, and has no secret.
#[derive(Debug, Clone, Error)]
#[error("{0}")]
pub struct StoreError(pub String);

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

    /// The object's size, with `None` as in [`Store::get`].
    async fn size(&self, name: &str) -> Result<Option<u64>, StoreError>;

    /// All objects below `prefix`, which ends in `/`, in the byte order of their names.
    fn list<'a>(&'a self, prefix: &'a str) -> BoxStream<'a, Result<Listed, StoreError>>;

    /// Deleting an object that does not exist succeeds.
    async fn delete(&self, name: &str) -> Result<(), StoreError>;
}

/// The address of a backup, with its credentials.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Location {
    /// `prefix` is empty or ends in `/`.
    S3 { access: RemoteAccess, bucket: String, prefix: String },
    Directory(PathBuf),
}

/// How well a target resists an attacker who has the cluster's credentials.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protection {
    /// The credentials can destroy the backup.
    None,
    /// The bucket keeps versions, but the credentials can delete them.
    VersionsDeletable,
    /// The bucket keeps versions, and the credentials cannot delete them or turn versioning off.
    Versioned,
    /// New objects are under Object Lock.
    Locked,
    /// The target did not say.
    Unknown,
}

// The helper `store` implements these on `Location`:
//   pub fn of(target: &BackupTarget, access: Option<&RemoteAccess>) -> Result<Self, StoreError>
//   pub fn parse(url: &str, region: Option<&str>) -> Result<Self, StoreError>    credentials from the AWS_* variables
//   pub fn open(&self) -> Result<Arc<dyn Store>, StoreError>                     no I/O
//   pub async fn prepare(&self) -> Result<Protection, StoreError>                before `backup enable`: a write, read, list and delete test
//   pub async fn roll_back(&self, to_ms: u64, dry_run: bool) -> Result<RolledBack, StoreError>
//   impl Display                                                                 the URL that `parse` takes
// pub struct RolledBack { pub restored: u64, pub hidden: u64, pub unchanged: u64 }
