//! The backup to a second site: its settings, its queue's totals and how far it is.

use super::{ARCHIVE_DOMAIN, Pack, Record};
use holdfast_core::{codec, ids::PackId, kv::KvError};
use serde::{Deserialize, Serialize};
use std::fmt;

const PACK_KEY: &str = "holdfast 2026 packs in a backup";

const PARTITION_KEY: &str = "holdfast 2026 a partition in a backup";

/// Where a backup is stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum BackupTarget {
    /// `prefix` is empty or ends in `/`.
    S3 { remote: String, bucket: String, prefix: String },
    /// An absolute path, which every host has mounted.
    Directory { path: String },
}

/// A copy of a remote's address and key. Storage hosts need it, and may not read identities.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemoteAccess {
    pub url: String,
    pub region: String,
    pub access_key: String,
    pub secret_key: String,
}

impl fmt::Debug for RemoteAccess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("RemoteAccess")
    }
}

/// Encrypts everything in a backup.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupKey(pub [u8; 32]);

impl BackupKey {
    /// The key of a partition's part of the backup, from the root's key and the partition's nonce.
    pub fn for_partition(&self, nonce: u64) -> Self {
        Self(blake3::derive_key(PARTITION_KEY, &[&self.0[..], &nonce.to_le_bytes()].concat()))
    }

    /// The key of packs. It does not open the metadata.
    pub fn for_packs(&self) -> Self {
        Self(blake3::derive_key(PACK_KEY, &self.0))
    }
}

impl fmt::Debug for BackupKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BackupKey")
    }
}

/// One history of the metadata log. A restore or a recovery starts the next, because log indexes are used again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Generation {
    pub number: u32,
    /// Random. Only a restore from the backup or a new key changes it.
    pub site: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum BackupPhase {
    Off,
    /// Existing packs are being queued, and have been up to `after`.
    Scanning {
        after: Option<PackId>,
    },
    /// Every pack is shipped or queued, but a queued pack may be deleted. No checkpoint is written.
    Seeding,
    /// From the log entry `since` on, a pack is shipped before it is deleted.
    Following {
        since: u64,
    },
    /// A restored copy, or a site that has retired the key, reads from the backup and never writes to it.
    ReadOnly,
    /// Another site has taken the backup over. This one refuses changes of objects.
    Superseded,
    /// The target has changes that this site lacks. The site serves, and only reads the backup until the operator decides.
    Diverged,
}

impl BackupPhase {
    /// Whether this cluster writes to the target.
    pub fn ships(self) -> bool {
        matches!(self, Self::Scanning { .. } | Self::Seeding | Self::Following { .. })
    }
}

/// The settings that an operator can change while the backup runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupLimits {
    /// How far back a restore can go.
    pub retention_ms: u64,
    /// For the whole cluster; 0 is unlimited.
    pub bytes_per_s: u64,
}

impl BackupLimits {
    pub const RETENTION_MIN_MS: u64 = 60 * 1000;
    pub const RETENTION_MAX_MS: u64 = 3650 * 24 * 60 * 60 * 1000;
    /// At this rate a full pack takes about a minute.
    pub const BYTES_PER_S_MIN: u64 = 64 << 10;

    pub fn is_valid(&self) -> bool {
        (Self::RETENTION_MIN_MS..=Self::RETENTION_MAX_MS).contains(&self.retention_ms)
            && (self.bytes_per_s == 0 || self.bytes_per_s >= Self::BYTES_PER_S_MIN)
    }
}

impl Default for BackupLimits {
    fn default() -> Self {
        Self { retention_ms: 14 * 24 * 60 * 60 * 1000, bytes_per_s: 0 }
    }
}

/// The backup's settings. The record stays when the backup is turned off, so that its target can be used again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backup {
    pub target: BackupTarget,
    /// `None` for a directory.
    pub access: Option<RemoteAccess>,
    pub key: BackupKey,
    pub limits: BackupLimits,
    pub phase: BackupPhase,
    /// The wall clock at which the backup was turned on, restored, started again or superseded.
    pub changed_ms: u64,
    /// The log entry of that change. The leader's commands name it, so that late ones are rejected.
    pub run: u64,
    pub generation: Generation,
    /// The generation's marker is on the target. Otherwise the leader starts the next generation.
    pub is_claimed: bool,
    /// After a restore, some packs are only in the backup.
    pub refilling: bool,
    /// After a restore, lifecycle rules, events and replication wait for the operator.
    pub jobs_paused: bool,
}
record!(Backup, "the backup's settings");

impl Backup {
    /// Whether later checkpoints can build on this one's snapshot.
    pub fn continues(&self, checkpoint: &Checkpoint) -> bool {
        self.is_claimed
            && checkpoint.generation == self.generation
            && matches!(self.phase, BackupPhase::Following { since } if checkpoint.snapshot.index >= since)
    }
}

impl Pack {
    pub fn needs_backup(&self) -> bool {
        self.entries > 0 && self.domain != ARCHIVE_DOMAIN
    }

    pub fn bytes_without_parity(&self) -> u64 {
        u64::from(self.shard_len) * self.profile.data() as u64
    }
}

/// A pack that waits for its upload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueuedPack {
    pub id: PackId,
    /// The log entry that queued it.
    pub index: u64,
    /// Its size without parity.
    pub bytes: u64,
    /// It is older than the backup's run, so the target may have it already.
    pub may_exist: bool,
}
record!(QueuedPack, "a pack in the backup's queue");

/// The totals of the queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct BackupTotals {
    pub queued_packs: u64,
    pub queued_bytes: u64,
    /// Uploads only: a pack that the target already had does not count.
    pub shipped_packs: u64,
    pub shipped_bytes: u64,
    /// Packs that were lost before their upload, since the last verification.
    pub lost_packs: u64,
    /// The wall clock at which a host last reported a pack.
    pub shipped_ms: u64,
}
record!(BackupTotals, "the totals of the backup's queue");

/// Names a run of numbered pieces that one leader writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct BackupStream {
    /// The last applied log entry when the stream was started.
    pub began: u64,
    pub random: u64,
}

/// A snapshot of the metadata in the backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupSnapshot {
    pub stream: BackupStream,
    pub pieces: u64,
    pub bytes: u64,
    /// The last log entry in it.
    pub index: u64,
    /// It has no change that was made after this wall clock time. It is 0 for a partition that has not opened yet.
    pub time_ms: u64,
    /// The metadata's clock when it was started.
    pub clock_ms: u64,
}

/// Consecutive log entries in one stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogRun {
    pub stream: BackupStream,
    pub first_piece: u64,
    /// One past the last piece.
    pub end_piece: u64,
    /// Entries after this one belong to the next run, or are not restorable yet.
    pub last_index: u64,
}

/// A position in the log, and a time before which every acknowledged change is at or below it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogMark {
    pub index: u64,
    pub time_ms: u64,
    /// The metadata's clock, which retention uses.
    pub clock_ms: u64,
    /// A restore compares its result with this.
    pub state_hash: [u8; 32],
}

/// States that every entry from a snapshot to a mark is restorable, with all its packs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkpoint {
    pub generation: Generation,
    pub snapshot: BackupSnapshot,
    pub logs: Vec<LogRun>,
    /// Bytes of log entries after the snapshot.
    pub log_bytes: u64,
    pub mark: LogMark,
    /// The raft term of its writer.
    pub term: u64,
    /// Its writer's wall clock. A site that cannot advance its recovery point writes the checkpoint again with a new time.
    pub written_ms: u64,
}
record!(Checkpoint, "a checkpoint of the backup");

/// The result of comparing the target with the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Verification {
    pub began_ms: u64,
    pub ended_ms: u64,
    /// Packs that were found with the right size, and how many were also read and decrypted.
    pub packs: u64,
    pub packs_read: u64,
    /// These two kinds are queued again.
    pub packs_missing: u64,
    pub packs_damaged: u64,
    /// Missing or damaged metadata that the recovery point needs. A new snapshot replaces it.
    pub metadata_damaged: u64,
    /// Missing or damaged objects that only earlier times need.
    pub history_damaged: u64,
    /// The first fault, for people.
    pub first_fault: Option<String>,
}

impl Verification {
    /// Whether the recovery point could be restored whole.
    pub fn is_clean(&self) -> bool {
        self.packs_missing == 0 && self.packs_damaged == 0 && self.metadata_damaged == 0
    }
}

/// An operator's request for a verification.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerifyRequest {
    /// The log entry of the request.
    pub index: u64,
    /// Read every pack, and not only a sample.
    pub read_all: bool,
}

/// A failure that a host has met. The host reports it again while it lasts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupProblem {
    pub at_ms: u64,
    pub text: String,
}

impl BackupProblem {
    pub const TEXT_MAX: usize = 1000;
    /// A problem that was not reported again for this long has ended.
    pub const STALE_AFTER_MS: u64 = 120 * 1000;
}

/// How far the backup is.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct BackupProgress {
    /// The newest one. Its mark's time is the recovery point.
    pub checkpoint: Option<Checkpoint>,
    /// The earliest time that a restore can go to.
    pub oldest_ms: Option<u64>,
    pub verification: Option<Verification>,
    pub verify_request: Option<VerifyRequest>,
    /// The log entry of a request for a checkpoint, until a checkpoint includes it.
    pub checkpoint_request: Option<u64>,
    /// The log entry that queued missing or damaged packs again, until a checkpoint includes it. Until then, the recovery
    /// point lacks them.
    pub requeued: Option<u64>,
    /// A checkpoint ends it.
    pub problem: Option<BackupProblem>,
    /// Why expired objects could not be deleted at the last attempt.
    pub prune_problem: Option<String>,
}
record!(BackupProgress, "the backup's progress");
