//! Write locks for WebDAV clients. All gateways share them, in one expiring record per bucket.
//!
//! A lock is on a key of the bucket, so it also holds for users who reach the file through a share.
//! Every change through the file service checks them, also those of the lock's own user in another front end. S3 does not.

use crate::{
    Operation, Placed, Space, Via, check_path, fail,
    tree::paths::{Node, quoted},
};
use holdfast_core::file_changes::makes_backup;
use holdfast_gateway_bucket::{ErrorKind, GatewayError, Result};
use holdfast_gateway_common::clock::{is_from_future, unix_ms};
use holdfast_meta_raft_machine::{
    cluster_version::{EXPIRING_RECORDS, SAVES_AND_LOCKS},
    command::{Command, TreeChange},
    expiring::VALUE_BYTES_MAX,
};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, time::Duration};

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
    pub until_ms: u64,
    /// Its file was renamed to a backup name during a save. WebDAV says that this ends a lock, so the user's client may
    /// have forgotten the token, and does not need it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    outlived_move: bool,
    /// The key with a slash at its end, also for a file. Empty for the whole bucket.
    prefix: String,
    /// The name by which the holder opened the space. Empty in the locks of older gateways.
    #[serde(default)]
    space: String,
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

    fn refusal(&self, key: &[u8]) -> GatewayError {
        // The locked folder can be outside the caller's share, so the message names what the caller asked for.
        let what = quoted(key.strip_suffix(b"/").unwrap_or(key));
        let (user, minutes) = (self.user.clone(), self.time_left().as_secs().div_ceil(60).max(1));
        let message = format!(
            "{what} is locked by {user} in another program: try again \
             after the file is closed. The lock ends in {minutes} min unless that program extends it"
        );
        GatewayError::Locked { user, until_ms: self.until_ms, message }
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

    /// The lock to show for a path. Of shared locks, it is the one that lasts longest.
    pub fn holder(&self, path: &[u8]) -> Option<&Lock> {
        if self.all.is_empty() {
            return None;
        }
        let prefix = self.space.lock_prefix(path);
        self.all.iter().filter(|lock| lock.covers(&prefix)).max_by_key(|lock| lock.until_ms)
    }

    /// The path that a lock was taken on. A lock on a folder above the space shows as one on its root.
    pub fn root_of(&self, lock: &Lock) -> Vec<u8> {
        self.space.to_path(lock.prefix.trim_end_matches('/').into())
    }

    /// Whether the caller, who presents `tokens`, may change a path, and with `deep` everything below it.
    pub fn allow(&self, path: &[u8], deep: bool, tokens: &[String]) -> bool {
        self.obstacle(&self.space.lock_prefix(path), deep, tokens).is_none()
    }

    pub(crate) fn of_users(mut self, counts: impl Fn(&str) -> bool) -> Self {
        self.all.retain(|lock| counts(&lock.user));
        self
    }

    /// Whether a caller without tokens may change a key and everything below it.
    pub(crate) fn allow_key(&self, key: &[u8]) -> bool {
        self.obstacle(&prefix_of(key), true, &[]).is_none()
    }

    /// The lock that keeps the caller from changing a prefix.
    fn obstacle(&self, prefix: &str, deep: bool, tokens: &[String]) -> Option<&Lock> {
        let caller = &self.space.caller;
        let is_held = |lock: &Lock| {
            lock.user == caller.user
                && (tokens.contains(&lock.token) || lock.outlived_move && caller.via == Via::WebDav)
        };
        // The locks that cover one path are all shared, or there is only one. Holding any of them is enough.
        let holds = |prefix: &str| self.all.iter().any(|lock| lock.covers(prefix) && is_held(lock));
        self.all.iter().find(|lock| {
            lock.covers(prefix) && !holds(prefix)
                || deep && lock.prefix.starts_with(prefix) && !holds(&lock.prefix)
        })
    }
}

/// The form in which a lock stores a key.
fn prefix_of(key: &[u8]) -> String {
    let slash = if key.is_empty() || key.ends_with(b"/") { "" } else { "/" };
    format!("{}{slash}", String::from_utf8_lossy(key))
}

/// The keys that a command changes. A folder's key ends with a slash.
fn changed_keys(command: &Command) -> Vec<&[u8]> {
    let mut keys = Vec::new();
    if let Command::DeleteVersion { key, .. } = command {
        keys.push(key.as_slice());
    }
    if let Command::ChangeTree { changes, .. } | Command::ChangeTreeAs { changes, .. } = command {
        for change in changes.iter().map(|guarded| &guarded.change) {
            if let TreeChange::Move { from, .. } = change {
                keys.push(from.as_slice());
            }
            // A folder's time and the trash are not part of any file.
            if !matches!(
                change,
                TreeChange::TouchDirectory { .. }
                    | TreeChange::PurgeDirectory { .. }
                    | TreeChange::SetAsideDirectory { .. }
            ) {
                keys.push(change.path());
            }
        }
    }
    keys
}

fn parse(record: Option<&[u8]>) -> Vec<Lock> {
    let mut locks: Vec<Lock> = record.and_then(|json| serde_json::from_slice(json).ok()).unwrap_or_default();
    let now = unix_ms();
    locks.retain(|lock| {
        lock.until_ms > now && !is_from_future(lock.until_ms, now + LIFETIME_MAX.as_millis() as u64)
    });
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
    /// The locks that bind: one whose holder may no longer write there is left out, and so is one in a closed folder.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn locks(&self) -> Result<Locks> {
        let mut stored = self.stored_locks().await?;
        stored.all.retain(|lock| !self.auth.is_closed(lock.prefix.as_bytes()));
        Ok(self.without_lapsed(stored).await)
    }

    async fn without_lapsed(&self, mut locks: Locks) -> Locks {
        let lapsed = self.lapsed_locks(&locks.all).await;
        locks.all.retain(|lock| !lapsed.contains(&lock.token));
        locks
    }

    /// The tokens of other users' locks whose holders may no longer write what they locked. In doubt, a lock stands.
    #[holdfast_boxed::boxed]
    async fn lapsed_locks(&self, locks: &[Lock]) -> Vec<String> {
        let (mut holders, mut checks) = (BTreeSet::new(), Vec::new());
        for lock in locks {
            if lock.user != self.caller.user
                && !lock.space.is_empty()
                && holders.insert((&lock.user, &lock.space))
            {
                checks.push(self.lapsed_locks_of(&lock.user, &lock.space, locks));
            }
        }
        futures::future::join_all(checks).await.concat()
    }

    async fn lapsed_locks_of(&self, user: &str, name: &str, locks: &[Lock]) -> Vec<String> {
        let allows = self.write_access_of(user, name).await;
        let may_write = |lock: &Lock| {
            allows(lock.prefix.as_bytes()) || allows(lock.prefix.trim_end_matches('/').as_bytes())
        };
        let held = locks.iter().filter(|lock| lock.user == user && lock.space == name);
        held.filter(|lock| !may_write(lock)).map(|lock| lock.token.clone()).collect()
    }

    async fn stored_locks(&self) -> Result<Locks> {
        let record = match self.gateway().is_before(EXPIRING_RECORDS).await? {
            true => None,
            false => self.gateway().get_expiring(&self.lock_record()).await?,
        };
        Ok(Locks { space: self.clone(), all: parse(record.as_deref()) })
    }

    /// The space for a WebDAV request that presents these tokens.
    #[must_use]
    pub fn with_lock_tokens(self, lock_tokens: Vec<String>) -> Self {
        Self { lock_tokens, ..self }
    }

    /// Refuses a command that changes what is locked. It takes one read of the metadata if no lock is in the way.
    ///
    /// # Errors
    /// `Locked`, unless the caller holds the lock and presents its token.
    pub async fn check_locks(&self, command: &Command) -> Result<()> {
        self.require_all_unlocked(&changed_keys(command)).await
    }

    /// Refuses a change at or below `key` before work on it begins.
    pub(crate) async fn require_unlocked(&self, key: &[u8]) -> Result<()> {
        self.require_all_unlocked(&[key]).await
    }

    async fn require_all_unlocked(&self, keys: &[&[u8]]) -> Result<()> {
        if keys.is_empty() || self.gateway().is_before(SAVES_AND_LOCKS).await? {
            return Ok(());
        }
        // The holders' permissions are read only if a lock is in the way.
        let stored = self.stored_locks().await?;
        if keys.iter().all(|key| stored.obstacle(&prefix_of(key), true, &self.lock_tokens).is_none()) {
            return Ok(());
        }
        let locks = self.without_lapsed(stored).await;
        for key in keys {
            if let Some(lock) = locks.obstacle(&prefix_of(key), true, &self.lock_tokens) {
                return Err(lock.refusal(key));
            }
        }
        Ok(())
    }

    /// Removes the locks that cover a path, without their tokens.
    ///
    /// # Errors
    /// `Denied` unless the caller may write, and owns the space or all of these locks.
    pub async fn break_locks(&self, path: &[u8]) -> Result<()> {
        let path: &[u8] = &self.resolve(path).await?;
        check_path(path)?;
        self.require_write_access()?;
        let (prefix, is_owner) = (self.lock_prefix(path), self.require_owner().is_ok());
        let holders: Vec<String> = self.locks().await?.covering(path).map(|lock| lock.user.clone()).collect();
        if holders.is_empty() {
            return Ok(());
        }
        let remove = self.change_locks(|locks| {
            let is_others = |lock: &Lock| lock.user != self.caller.user && holders.contains(&lock.user);
            if !is_owner && locks.iter().any(|lock| lock.covers(&prefix) && is_others(lock)) {
                let message = "only the user who holds a lock, or the owner of the space, can break it";
                return fail(ErrorKind::Denied, message);
            }
            locks.retain(|lock| !(lock.covers(&prefix) && holders.contains(&lock.user)));
            Ok(())
        });
        let details =
            vec![("path", String::from_utf8_lossy(path).into_owned()), ("holder", holders.join(", "))];
        self.audited("lock.break", details, remove).await
    }

    /// Locks a path, which need not exist. Returns `None` if another lock is in the way.
    ///
    /// # Errors
    /// If the caller may not write the path, or there are too many locks.
    pub async fn lock(&self, path: &[u8], new: NewLock) -> Result<Option<Lock>> {
        let NewLock { note, shared, deep, lifetime } = new;
        self.require_writer(path).await?;
        if deep {
            self.require_lockable(&self.resolve(path).await?)?;
        }
        if note.as_ref().is_some_and(|note| note.len() > NOTE_BYTES_MAX) {
            return fail(
                ErrorKind::Invalid,
                format!("the owner field of a lock must be at most {NOTE_BYTES_MAX} bytes long"),
            );
        }
        let (user, prefix) = (self.caller.user.clone(), self.lock_prefix(path));
        let (token, until_ms) = (new_token(), end_of(lifetime));
        let lock = Lock {
            token,
            user,
            note,
            shared,
            deep,
            until_ms,
            outlived_move: false,
            prefix,
            space: self.name.clone(),
        };
        let lapsed = self.lapsed_locks(&self.stored_locks().await?.all).await;
        let is_replaced =
            |old: &Lock| old.outlived_move && old.user == lock.user && old.prefix == lock.prefix;
        self.change_locks(|locks| {
            locks.retain(|other| !lapsed.contains(&other.token));
            if locks.iter().any(|other| !is_replaced(other) && other.conflicts_with(&lock)) {
                return Ok(None);
            }
            locks.retain(|other| !is_replaced(other));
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
                locks[at].outlived_move = false;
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
        if !self.stored_locks().await?.all.iter().any(is_gone) || self.node_at(path).await?.is_some() {
            return Ok(());
        }
        self.change_locks(|locks| {
            locks.retain(|lock| !is_gone(lock));
            Ok(())
        })
        .await
    }

    /// Releases the locks of a path that the caller has just moved away. During a save, the lock stays on the name.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn update_locks_after_move(&self, from: &[u8], to: &Placed) -> Result<()> {
        if to.entry.file.is_none() || !makes_backup(from, &to.path) || !self.recognizes_saves().await? {
            return self.release_locks(from).await;
        }
        let prefix = self.lock_prefix(from);
        self.change_locks(|locks| {
            for lock in locks.iter_mut().filter(|lock| lock.prefix == prefix) {
                lock.outlived_move = true;
            }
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
        // After a move, a client can take the lock to be on the backup.
        let is_here = |lock: &Lock| lock.outlived_move || lock.covers(&prefix);
        locks.iter().position(|lock| lock.token == token && lock.user == self.caller.user && is_here(lock))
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
            let record = self.gateway().get_expiring(&key).await?;
            let before = parse(record.as_deref());
            let mut locks = before.clone();
            let result = change(&mut locks)?;
            if locks == before {
                return Ok(result);
            }
            let json = serde_json::to_vec(&locks).ok().filter(|json| json.len() <= VALUE_BYTES_MAX);
            let value = (!locks.is_empty()).then_some(json.ok_or_else(too_many)?);
            if self.gateway().swap_expiring(&key, record, value, LIFETIME_MAX).await? {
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
