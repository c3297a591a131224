//! The activity log: the files that this computer has synced lately, and the failures in between.

use crate::home::Home;
use holdfast_client_engine::{
    driver::{Activity, ActivityKind},
    error::{Error, Result},
    params, sql,
    state::shown,
};
use holdfast_client_platform::sqlite;
use serde::Serialize;
use std::{
    collections::VecDeque,
    path::Path,
    sync::{Mutex, MutexGuard, PoisonError},
    time::UNIX_EPOCH,
};

/// Entries that the log keeps, and that one pass adds to it.
const KEPT: i64 = 10_000;
const PER_PASS_MAX: usize = 1000;

pub const UPLOADED: &str = "uploaded";
pub const DOWNLOADED: &str = "downloaded";
pub const CONFLICT: &str = "conflict";

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Entry {
    #[serde(skip)]
    pub id: i64,
    pub time_ms: i64,
    pub action: String,
    /// The synced folder.
    pub directory: String,
    /// The file's path in the folder. Empty if the entry is about the whole folder.
    pub path: String,
    /// The reason of a failure, or who holds the lock that caused a conflict.
    pub detail: String,
}

pub struct Log(Box<dyn sql::Database>);

impl Log {
    /// # Errors
    /// If the database cannot be opened.
    pub fn open(home: &Home) -> Result<Self> {
        let database = sqlite::open(&home.path().join("activity.db"))?;
        database.batch(
            "PRAGMA busy_timeout = 2000; PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;
            CREATE TABLE IF NOT EXISTS activity (
                id INTEGER PRIMARY KEY, time_ms INTEGER NOT NULL, action TEXT NOT NULL, directory TEXT NOT NULL,
                path TEXT NOT NULL, detail TEXT NOT NULL
            ) STRICT",
        )?;
        Ok(Self(database))
    }

    /// The newest entries, newest first.
    ///
    /// # Errors
    /// If the database cannot be read.
    pub fn newest(&self, count: usize) -> Result<Vec<Entry>> {
        self.0.all("SELECT * FROM activity ORDER BY id DESC LIMIT ?", params![count], |row| {
            let (action, directory, path, detail) = (row.get(2)?, row.get(3)?, row.get(4)?, row.get(5)?);
            Ok(Entry { id: row.get(0)?, time_ms: row.get(1)?, action, directory, path, detail })
        })
    }

    fn append(&self, entries: &VecDeque<Entry>) -> Result<()> {
        let insert = |Entry { time_ms, action, directory, path, detail, .. }: &Entry| {
            let values = params![*time_ms, action, directory, path, detail];
            self.0.execute("INSERT INTO activity VALUES (NULL, ?, ?, ?, ?, ?)", values).map(drop)
        };
        let trim = "DELETE FROM activity WHERE id <= (SELECT max(id) FROM activity) - ?";
        self.0.batch("BEGIN IMMEDIATE")?;
        let written = entries.iter().try_for_each(insert).and_then(|()| self.0.execute(trim, params![KEPT]));
        written.and_then(|_| self.0.batch("COMMIT")).inspect_err(|_| drop(self.0.batch("ROLLBACK")))
    }
}

/// The entries of one folder that are not written yet. A log that fails does not stop syncing.
pub(crate) struct Pending {
    directory: String,
    state: Mutex<PendingState>,
}

struct PendingState {
    log: Option<Log>,
    entries: VecDeque<Entry>,
    /// The kind of the failure that lasts. It is logged once.
    failure: Option<&'static str>,
}

impl Pending {
    pub fn new(log: Option<Log>, directory: &Path) -> Self {
        let state = Mutex::new(PendingState { log, entries: VecDeque::new(), failure: None });
        Self { directory: directory.display().to_string(), state }
    }

    fn state(&self) -> MutexGuard<'_, PendingState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn push(&self, action: &str, path: String, detail: String) {
        let time_ms = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as i64;
        let entries = &mut self.state().entries;
        if entries.len() == PER_PASS_MAX {
            entries.remove(entries.iter().position(|entry| entry.action != CONFLICT).unwrap_or_default());
        }
        let (action, directory) = (action.to_owned(), self.directory.clone());
        entries.push_back(Entry { id: 0, time_ms, action, directory, path, detail });
    }

    pub fn add(&self, activity: &Activity) {
        let action = match activity.kind {
            ActivityKind::Uploaded => UPLOADED,
            ActivityKind::Downloaded => DOWNLOADED,
            ActivityKind::MovedOnServer => "moved-on-server",
            ActivityKind::MovedHere => "moved-here",
            ActivityKind::DeletedOnServer => "deleted-on-server",
            ActivityKind::DeletedHere => "deleted-here",
            ActivityKind::Conflict => CONFLICT,
            ActivityKind::Locked => "locked",
        };
        let detail = activity.locked_by.as_ref().map(|user| format!("the file is locked by {user}"));
        self.push(action, shown(&activity.path), detail.unwrap_or_default());
    }

    pub fn add_failure(&self, error: &Error) {
        let action = match (matches!(error, Error::Unconfirmed(_)), error.is_passing()) {
            (true, _) => "question",
            (false, true) => "offline",
            (false, false) => "stopped",
        };
        if self.state().failure.replace(action) != Some(action) {
            self.push(action, String::new(), error.to_string());
            self.write();
        }
    }

    /// Notes a pass without a failure. A question lasts while `is_asking`.
    pub fn clear_failure(&self, is_asking: bool) {
        self.state().failure.take_if(|_| !is_asking);
    }

    pub fn write(&self) {
        let mut state = self.state();
        let entries = std::mem::take(&mut state.entries);
        for entry in entries.iter().filter(|entry| !entry.path.is_empty()) {
            tracing::info!(target: "activity", path = ?entry.path, "{}", entry.action);
        }
        if let Some(Err(error)) =
            state.log.as_ref().filter(|_| !entries.is_empty()).map(|log| log.append(&entries))
        {
            tracing::debug!(%error, "cannot write the activity log");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_names_the_holder_of_a_lock() {
        let pending = Pending::new(None, Path::new("/folder"));
        for locked_by in [Some("bob".to_owned()), None] {
            pending.add(&Activity { kind: ActivityKind::Conflict, path: vec![b"plan".to_vec()], locked_by });
        }
        let details: Vec<String> = pending.state().entries.iter().map(|entry| entry.detail.clone()).collect();
        assert_eq!(details, ["the file is locked by bob", ""]);
    }
}
