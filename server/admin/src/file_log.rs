//! Lookups in the file log, and its settings.

use crate::{Admin, AdminError, Code, client::AdminClient};
use holdfast_meta_raft_machine::{
    ask::{FileLogEntries, FileLogStateNow},
    cluster_version::FILE_LOG,
    command::{Command, FileLogChange, Request},
    file_log::{FileLogFilter, PAGE_MAX},
    records::{FileEvent, FileOrigin},
};
use holdfast_meta_raft_server::Meta;
use hyper::Method;
use serde::{Deserialize, Serialize};
use std::{
    cmp::Reverse,
    time::{Duration, Instant, UNIX_EPOCH},
};
use utoipa::ToSchema;

/// How long one request searches before it returns what it has.
const SEARCH_TIME: Duration = Duration::from_secs(5);

/// All conditions must hold.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FileLogQuery {
    /// What this user did, and the visitors of the user's links.
    pub user: Option<String>,
    pub bucket: Option<String>,
    /// A file, or a folder with everything in it. Moves of the folders above it match too.
    pub path: Option<String>,
    /// Only entries from this time on, in milliseconds since 1970.
    pub since_ms: Option<u64>,
    /// Only entries before this time.
    pub until_ms: Option<u64>,
    /// The `next` of the previous page.
    pub before: Option<u64>,
    /// Entries in the page: 100 by default, 1000 at most.
    pub limit: Option<u32>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct FileLogEntry {
    /// RFC 3339, in UTC.
    pub time: String,
    /// Milliseconds since 1970.
    pub time_ms: u64,
    /// For a link, its creator.
    pub user: String,
    /// `web`, `webdav`, `sync` or `link`.
    pub via: String,
    /// The ID of the session, app password, device or link.
    pub credential: String,
    pub credential_name: String,
    /// The client's IP address.
    pub source: String,
    /// `read`, `copy`, `write`, `move`, `delete`, `restore` or `purge`.
    pub action: String,
    pub bucket: String,
    /// A folder's path ends with a slash.
    pub path: String,
    /// The destination of a move.
    pub to: Option<String>,
    /// False if the request ended before the gateway learned whether the change was applied.
    pub confirmed: bool,
}

impl From<(FileOrigin, FileEvent)> for FileLogEntry {
    fn from((origin, event): (FileOrigin, FileEvent)) -> Self {
        let text = |key: Vec<u8>| String::from_utf8_lossy(&key).into_owned();
        Self {
            time: humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_millis(event.time_ms))
                .to_string(),
            time_ms: event.time_ms,
            user: origin.user,
            via: origin.via.name().to_owned(),
            credential: origin.credential,
            credential_name: origin.credential_name,
            source: origin.source,
            action: event.action.name().to_owned(),
            bucket: origin.bucket,
            path: text(event.key),
            to: event.to.map(text),
            confirmed: event.confirmed,
        }
    }
}

/// Entries, newest first. A page can be short or empty although more follow.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct FileLogResults {
    pub entries: Vec<FileLogEntry>,
    /// Pass it as `before` to continue. Null at the end of the log.
    pub next: Option<u64>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct FileLogSettings {
    pub enabled: bool,
    /// 0 keeps entries of any age.
    pub max_age_seconds: u64,
    pub max_bytes: u64,
    /// What is stored now.
    pub bytes: u64,
    pub entries: u64,
}

/// The settings to change.
#[derive(Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FileLogSettingsChange {
    pub enabled: Option<bool>,
    pub max_age_seconds: Option<u64>,
    pub max_bytes: Option<u64>,
}

async fn require_file_log(meta: &Meta) -> Result<(), AdminError> {
    if meta.has_version(FILE_LOG).await? {
        return Ok(());
    }
    Err(AdminError::new(Code::UpgradeRequired, "the file log starts when all hosts are upgraded"))
}

impl Admin {
    /// Finds entries of the file log, newest first.
    pub async fn search_file_log(&self, query: FileLogQuery) -> Result<FileLogResults, AdminError> {
        let meta = self.metadata();
        require_file_log(&meta).await?;
        let FileLogQuery { user, bucket, path, since_ms, until_ms, before, limit } = query;
        let path = path.map(|path| path.trim_start_matches('/').as_bytes().to_vec());
        let filter = FileLogFilter { user, bucket, path, since_ms, until_ms };
        let (limit, started) = (limit.unwrap_or(100).clamp(1, PAGE_MAX), Instant::now());
        let mut found = FileLogResults { entries: Vec::new(), next: before };
        loop {
            let limit = limit.saturating_sub(found.entries.len() as u32);
            let page = meta.ask(FileLogEntries { filter: filter.clone(), before: found.next, limit }).await?;
            let is_full = page.entries.len() >= limit as usize;
            found.entries.extend(page.entries.into_iter().map(FileLogEntry::from));
            found.next = page.next;
            if is_full || found.next.is_none() || started.elapsed() >= SEARCH_TIME {
                found.entries.sort_by_key(|entry| Reverse(entry.time_ms));
                return Ok(found);
            }
            tokio::task::yield_now().await;
        }
    }

    /// Shows whether the file log is on, and how much it keeps.
    pub async fn file_log_settings(&self) -> Result<FileLogSettings, AdminError> {
        let meta = self.metadata();
        require_file_log(&meta).await?;
        let state = meta.ask(FileLogStateNow {}).await?;
        Ok(FileLogSettings {
            enabled: state.enabled,
            max_age_seconds: state.max_age_ms / 1000,
            max_bytes: state.max_bytes,
            bytes: state.bytes,
            entries: state.entries,
        })
    }

    /// Turns the file log on or off, or changes how much it keeps.
    pub async fn change_file_log_settings(
        &self,
        change: FileLogSettingsChange,
    ) -> Result<FileLogSettings, AdminError> {
        let meta = self.metadata();
        require_file_log(&meta).await?;
        let FileLogSettingsChange { enabled, max_age_seconds, max_bytes } = change;
        let max_age_ms = max_age_seconds.map(|seconds| seconds.saturating_mul(1000));
        let command = Command::FileLog(FileLogChange::Configure { enabled, max_age_ms, max_bytes });
        if meta.request(Request::idempotent(command)).await?.accepted().is_err() {
            return Err(AdminError::invalid("the file log must keep at least one day and 1 MiB"));
        }
        self.file_log_settings().await
    }
}

impl AdminClient {
    /// Searches the file log until there are `query.limit` entries or the log ends.
    ///
    /// # Errors
    /// As [`Self::send`].
    pub async fn search_file_log(&self, mut query: FileLogQuery) -> Result<FileLogResults, AdminError> {
        let (mut entries, limit) = (Vec::new(), query.limit.unwrap_or(100));
        loop {
            let page: FileLogResults = self.send(Method::POST, "/v1/file-log/search", &query).await?;
            entries.extend(page.entries);
            let left = limit.saturating_sub(entries.len() as u32);
            if left == 0 || page.next.is_none() {
                return Ok(FileLogResults { entries, next: page.next });
            }
            (query.before, query.limit) = (page.next, Some(left));
        }
    }

    /// Applies `change`, unless it is empty, and returns the file log's settings.
    ///
    /// # Errors
    /// As [`Self::send`].
    pub async fn file_log_settings(
        &self,
        change: FileLogSettingsChange,
    ) -> Result<FileLogSettings, AdminError> {
        if change == FileLogSettingsChange::default() {
            return self.get("/v1/file-log").await;
        }
        self.send(Method::PATCH, "/v1/file-log", &change).await
    }
}

/// Parses a size such as `1GiB`.
///
/// # Errors
/// If the text is no size.
pub fn parse_size(text: &str) -> Result<u64, String> {
    holdfast_core::size::parse(text, 1)
}
