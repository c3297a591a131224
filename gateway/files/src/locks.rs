//! Write locks for WebDAV clients. All gateways share them, in one expiring record per bucket.
//!
//! A lock is on a key of the bucket, so it also holds for users who reach the file through a share.
//! Locks are advisory: S3, sync and the web app do not check them.

use crate::{Operation, Space, fail, paths::Node};
use holdfast_gateway_bucket::{ErrorKind, GatewayError, Result};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_machine::{cluster_version::EXPIRING_RECORDS, expiring::VALUE_BYTES_MAX};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The longest time that a lock lasts without a refresh.
const LIFETIME_MAX: Duration = Duration::from_secs(600);

const LOCKS_PER_BUCKET: usize = 500;
const LOCKS_PER_USER: usize = 100;
const NOTE_BYTES_MAX: usize = 1024;

/// Attempts to change the record while other requests change it too.
const ATTEMPTS: u64 = 32;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lock {
    pub token: String,
    pub user: String,
    /// The client's description of the holder.
    pub note: Option<String>,
    pub shared: bool,
    /// It covers everything in a folder.
    pub deep: bool,
    until_ms: u64,
    /// The key with a slash at its end, also for a file. Empty for the whole bucket.
    prefix: String,
}

pub struct NewLock {
    pub note: Option<String>,
    pub shared: bool,
    pub deep: bool,
    /// `None` for as long as possible.
    pub lifetime: Option<Duration>,
}

/// The locks of a space at one moment.
pub struct Locks {
    space: Space,
    all: Vec<Lock>,
}

impl Lock {
    pub fn time_left(&self) -> Duration {
        Duration::from_secs(self.until_ms.saturating_sub(unix_ms()).div_ceil(1000))
    }

    fn covers(&self, prefix: &str) -> bool {
        self.prefix == prefix || self.deep && prefix.starts_with(&self.prefix)
    }

    fn conflicts_with(&self, other: &Self) -> bool {
        !(self.shared && other.shared) && (self.covers(&other.prefix) || other.covers(&self.prefix))
    }
}

impl Locks {
    /// The locks that cover a path.
    pub fn covering(&self, path: &[u8]) -> impl Iterator<Item = &Lock> {
        let prefix = self.space.lock_prefix(path);
        self.all.iter().filter(move |lock| lock.covers(&prefix))
    }

    /// The path that a lock was taken on. A lock on a folder above the space shows as one on its root.
    pub fn root_of(&self, lock: &Lock) -> Vec<u8> {
        self.space.to_path(lock.prefix.trim_end_matches('/').into())
    }

    /// Whether the caller, who presents `tokens`, may change a path, and with `deep` everything below it.
    pub fn allow(&self, path: &[u8], deep: bool, tokens: &[String]) -> bool {
        let is_held = |lock: &&Lock| lock.user == self.space.caller.user && tokens.contains(&lock.token);
        // The locks that cover one path are all shared, or there is only one. Holding any of them is enough.
        let is_free = |prefix: &str| {
            let mut covering = self.all.iter().filter(|lock| lock.covers(prefix)).peekable();
            covering.peek().is_none() || covering.any(|lock| is_held(&lock))
        };
        let prefix = self.space.lock_prefix(path);
        let mut below = self.all.iter().filter(|lock| deep && lock.prefix.starts_with(&prefix));
        is_free(&prefix) && below.all(|lock| is_free(&lock.prefix))
    }
}

fn parse(record: Option<&[u8]>) -> Vec<Lock> {
    let mut locks: Vec<Lock> = record.and_then(|json| serde_json::from_slice(json).ok()).unwrap_or_default();
    let now = unix_ms();
    locks.retain(|lock| lock.until_ms > now);
    locks
}

fn end_of(lifetime: Option<Duration>) -> u64 {
    unix_ms()
        + lifetime.unwrap_or(LIFETIME_MAX).clamp(Duration::from_secs(1), LIFETIME_MAX).as_millis() as u64
}

/// A random UUID as a URN.
fn new_token() -> String {
    let id = hex::encode(rand::random::<[u8; 16]>());
    format!("urn:uuid:{}-{}-4{}-8{}-{}", &id[..8], &id[8..12], &id[13..16], &id[17..20], &id[20..])
}

fn too_many() -> GatewayError {
    GatewayError::new(ErrorKind::Quota, "too many files are locked in this space: close some, and try again")
}

impl Space {
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn locks(&self) -> Result<Locks> {
        let record = match self.gateway().is_before(EXPIRING_RECORDS).await? {
            true => None,
            false => self.files.get_expiring(&self.lock_record()).await?,
        };
        Ok(Locks { space: self.clone(), all: parse(record.as_deref()) })
    }

    /// Locks a path, which need not exist. Returns `None` if another lock is in the way.
    ///
    /// # Errors
    /// If the caller may not write the path, or there are too many locks.
    pub async fn lock(&self, path: &[u8], new: NewLock) -> Result<Option<Lock>> {
        let NewLock { note, shared, deep, lifetime } = new;
        self.require_writer(path).await?;
        if note.as_ref().is_some_and(|note| note.len() > NOTE_BYTES_MAX) {
            return fail(
                ErrorKind::Invalid,
                format!("the owner field of a lock must be at most {NOTE_BYTES_MAX} bytes long"),
            );
        }
        let (user, prefix) = (self.caller.user.clone(), self.lock_prefix(path));
        let lock = Lock { token: new_token(), user, note, shared, deep, until_ms: end_of(lifetime), prefix };
        self.change_locks(|locks| {
            if locks.iter().any(|other| other.conflicts_with(&lock)) {
                return Ok(None);
            }
            let held = locks.iter().filter(|other| other.user == lock.user).count();
            if locks.len() >= LOCKS_PER_BUCKET || held >= LOCKS_PER_USER {
                return Err(too_many());
            }
            locks.push(lock.clone());
            Ok(Some(lock.clone()))
        })
        .await
    }

    /// Extends a lock of the caller that covers `path`. Returns `None` if there is no such lock.
    ///
    /// # Errors
    /// If the caller may no longer write the path.
    pub async fn refresh_lock(
        &self,
        path: &[u8],
        token: &str,
        lifetime: Option<Duration>,
    ) -> Result<Option<Lock>> {
        self.require_writer(path).await?;
        self.change_locks(|locks| {
            Ok(self.own_lock(locks, path, token).map(|at| {
                locks[at].until_ms = end_of(lifetime);
                locks[at].clone()
            }))
        })
        .await
    }

    /// Releases a lock of the caller that covers `path`. Returns false if there is no such lock.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn unlock(&self, path: &[u8], token: &str) -> Result<bool> {
        self.change_locks(|locks| Ok(self.own_lock(locks, path, token).map(|at| locks.remove(at)).is_some()))
            .await
    }

    /// Releases the locks at and below a path that the caller has just deleted or moved away.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn release_locks(&self, path: &[u8]) -> Result<()> {
        let prefix = self.lock_prefix(path);
        let is_gone = |lock: &Lock| lock.prefix.starts_with(&prefix);
        if !self.locks().await?.all.iter().any(is_gone) || self.node_at(path).await?.is_some() {
            return Ok(());
        }
        self.change_locks(|locks| {
            locks.retain(|lock| !is_gone(lock));
            Ok(())
        })
        .await
    }

    async fn require_writer(&self, path: &[u8]) -> Result<()> {
        let key = match self.node_at(path).await? {
            Some(Node::Folder(_)) => self.lock_prefix(path).into_bytes(),
            Some(Node::File(_)) | None => self.entry_key(path)?,
        };
        self.require(Operation::Write, Some(&key))
    }

    fn own_lock(&self, locks: &[Lock], path: &[u8], token: &str) -> Option<usize> {
        let prefix = self.lock_prefix(path);
        locks
            .iter()
            .position(|lock| lock.token == token && lock.user == self.caller.user && lock.covers(&prefix))
    }

    fn lock_prefix(&self, path: &[u8]) -> String {
        let slash = if path.is_empty() { "" } else { "/" };
        format!("{}{slash}", String::from_utf8_lossy(&self.to_key(path)))
    }

    fn lock_record(&self) -> String {
        format!("locks/{}", self.bucket.bucket.id.0)
    }

    /// Applies `change` to the current locks atomically. It can be called more than once.
    async fn change_locks<T>(&self, change: impl Fn(&mut Vec<Lock>) -> Result<T>) -> Result<T> {
        let key = self.lock_record();
        for attempt in 1..=ATTEMPTS {
            let record = self.files.get_expiring(&key).await?;
            let before = parse(record.as_deref());
            let mut locks = before.clone();
            let result = change(&mut locks)?;
            if locks == before {
                return Ok(result);
            }
            let json = serde_json::to_vec(&locks).ok().filter(|json| json.len() <= VALUE_BYTES_MAX);
            let value = Some(json.ok_or_else(too_many)?).filter(|_| !locks.is_empty());
            if self.files.swap_expiring(&key, record, value, LIFETIME_MAX).await? {
                return Ok(result);
            }
            tokio::time::sleep(Duration::from_millis(rand::random_range(0..=4 * attempt))).await;
        }
        fail(
            ErrorKind::Busy,
            "cannot update the file lock because other clients are changing locks in this space at the same time: try again",
        )
    }
}
