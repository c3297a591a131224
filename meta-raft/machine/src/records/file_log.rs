//! The records of the file log: who read or changed which file, when, and from where.

use super::Record;
use holdfast_core::{codec, kv::KvError};
use serde::{Deserialize, Serialize};

/// The way by which a request came in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Via {
    Web,
    WebDav,
    Sync,
    Link,
}

impl Via {
    pub fn name(self) -> &'static str {
        match self {
            Self::Web => "web",
            Self::WebDav => "webdav",
            Self::Sync => "sync",
            Self::Link => "link",
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum FileAction {
    Read,
    /// The file was the source of a copy. The copy itself is a write.
    Copy,
    Write,
    Move,
    Delete,
    Restore,
    /// Versions were removed permanently.
    Purge,
}

impl FileAction {
    pub fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Copy => "copy",
            Self::Write => "write",
            Self::Move => "move",
            Self::Delete => "delete",
            Self::Restore => "restore",
            Self::Purge => "purge",
        }
    }
}

/// What the events of a batch have in common.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct FileOrigin {
    /// For a link, its creator.
    pub user: String,
    pub via: Via,
    /// The public id of the session, app password, device or link.
    pub credential: String,
    pub credential_name: String,
    /// The client's address.
    pub source: String,
    pub bucket: String,
}

impl FileOrigin {
    /// Whose share of the log the events use. Visitors of links do not use the share of the links' creator.
    pub fn account(&self) -> String {
        format!("{}:{}", if self.via == Via::Link { "links" } else { "user" }, self.user)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileEvent {
    /// The gateway's wall clock, in milliseconds since 1970.
    pub time_ms: u64,
    pub action: FileAction,
    /// A folder's key ends with a slash.
    pub key: Vec<u8>,
    /// The destination of a move.
    pub to: Option<Vec<u8>>,
    /// False if the request ended before the gateway learned whether the change was applied.
    pub confirmed: bool,
}

/// Events of one origin, oldest first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileBatch {
    pub origin: FileOrigin,
    pub events: Vec<FileEvent>,
}

impl FileBatch {
    /// Keeps a batch below about 500 kB, even with the longest keys.
    pub const EVENTS_MAX: usize = 250;
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredFileBatch {
    /// The metadata's clock. Retention uses it, so a wrong wall clock removes nothing.
    pub clock_ms: u64,
    pub batch: FileBatch,
}
record!(StoredFileBatch, "a batch of the file log");

/// One account's part of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct FileLogAccount {
    pub bytes: u64,
    /// None of its batches has a lower number.
    pub first: u64,
}
record!(FileLogAccount, "an account of the file log");

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileLogState {
    pub enabled: bool,
    /// 0 keeps entries of any age.
    pub max_age_ms: u64,
    pub max_bytes: u64,
    pub bytes: u64,
    pub entries: u64,
    /// No batch has a lower number.
    pub first: u64,
    /// The number of the next batch.
    pub next: u64,
}
record!(FileLogState, "the state of the file log");

impl FileLogState {
    /// The lowest limits, so that a mistyped unit does not erase the log.
    pub const AGE_MIN_MS: u64 = 24 * 60 * 60 * 1000;
    pub const BYTES_MIN: u64 = 1 << 20;
}

impl Default for FileLogState {
    fn default() -> Self {
        let (max_age_ms, max_bytes) = (90 * Self::AGE_MIN_MS, 256 << 20);
        Self { enabled: true, max_age_ms, max_bytes, bytes: 0, entries: 0, first: 0, next: 0 }
    }
}
