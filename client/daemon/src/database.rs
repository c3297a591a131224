//! Which directories are synced, how fast, and what the server has given for uploads that are not committed yet.

use crate::{home::Home, mounts};
use holdfast_client_api::{
    ReceiptStore,
    limits::{Rate, Rates},
};
use holdfast_client_engine::{
    error::{Result, plain},
    params, sql, strategy,
};
use holdfast_client_platform::{paths, sqlite};
use holdfast_core::ids::ChunkId;
use std::{
    collections::HashMap,
    path::{Path, PathBuf},
};

const SCHEMA: &str = "
    CREATE TABLE IF NOT EXISTS roots (
        id INTEGER PRIMARY KEY, space TEXT NOT NULL, directory BLOB NOT NULL UNIQUE, mark TEXT NOT NULL,
        conflicts TEXT NOT NULL, paused INTEGER NOT NULL DEFAULT 0
    ) STRICT;
    CREATE TABLE IF NOT EXISTS limits (way TEXT PRIMARY KEY, bytes_per_second INTEGER NOT NULL) STRICT;
    CREATE TABLE IF NOT EXISTS receipts (
        chunk BLOB PRIMARY KEY, receipt BLOB NOT NULL, given INTEGER NOT NULL DEFAULT (unixepoch())
    ) STRICT, WITHOUT ROWID;
";

/// Seconds after which a receipt is of no use: no gateway keeps what it stands for so long.
const RECEIPTS_KEPT: i64 = 8 * 24 * 3600;

/// A directory that is synced with a space.
#[derive(Debug, Clone)]
pub struct Root {
    pub directory: PathBuf,
    pub paused: bool,
    /// What is synced with it, and how.
    pub synced: holdfast_client_engine::Root,
    /// The database of what is known of it.
    pub trees: PathBuf,
}

impl Root {
    /// The folder's path without links. It differs if the folder was moved and a link was left.
    pub fn real_directory(&self) -> PathBuf {
        paths::canonical(&self.directory).unwrap_or_else(|_| self.directory.clone())
    }
}

/// The list of the directories.
pub struct Database {
    connection: Box<dyn sql::Database>,
    trees: PathBuf,
    home: Home,
}

impl Database {
    /// # Errors
    /// Where it cannot be opened.
    pub fn open(home: &Home) -> Result<Self> {
        let connection = sqlite::open(&home.database())?;
        connection
            .batch("PRAGMA busy_timeout = 10000; PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL")?;
        connection.batch(SCHEMA)?;
        Ok(Self { connection, trees: home.trees()?, home: home.clone() })
    }

    /// Has all databases of this process keep their temporary files beside them, and not in `/var/tmp`, which may be full or not
    /// ours to write to. No other may be in use yet.
    ///
    /// # Errors
    /// Where that directory cannot be written to.
    pub fn keep_temporary_files_at_home(&self) -> Result<()> {
        let Some(trees) = self.trees.to_str() else { return Ok(()) };
        self.connection.batch(&format!("PRAGMA temp_store_directory = '{}'", trees.replace('\'', "''")))
    }

    /// All synced directories.
    ///
    /// # Errors
    /// Where they cannot be read.
    pub fn roots(&self) -> Result<Vec<Root>> {
        let sql = "SELECT space, directory, mark, conflicts, paused FROM roots ORDER BY id";
        self.connection.all(sql, &[], |row| {
            let directory = PathBuf::from(paths::from_bytes(&row.get::<Vec<u8>>(1)?));
            let (mark, conflicts): (String, String) = (row.get(2)?, row.get(3)?);
            let trees = self.trees.join(format!("{mark}.db"));
            let conflicts = (!conflicts.is_empty()).then(|| strategy(&conflicts)).transpose()?;
            let synced = holdfast_client_engine::Root { space: row.get(0)?, mark, conflicts };
            Ok(Root { directory, paused: row.get(4)?, synced, trees })
        })
    }

    /// # Errors
    /// If a directory is synced already, is in a synced folder, or has one in it. The folder with the mark `but` is left out.
    pub fn refuse_known(&self, directory: &Path, but: &str) -> Result<()> {
        for root in self.roots()?.into_iter().filter(|root| root.synced.mark != but) {
            let (new, known) = (directory.display(), root.directory.display());
            for path in [root.real_directory(), root.directory.clone()] {
                if path == directory {
                    return plain(format!("{known} is already synced: see \"hf status\""));
                } else if directory.starts_with(&path) {
                    return plain(format!(
                        "{new} is inside {known}, which is already synced: choose a folder outside it"
                    ));
                } else if path.starts_with(directory) {
                    return plain(format!(
                        "{new} contains {known}, which is already synced: choose another folder"
                    ));
                }
            }
        }
        mounts::refuse_syncing(&self.home, directory)
    }

    /// Records the new path of a synced folder.
    ///
    /// # Errors
    /// As [`Database::refuse_known`].
    pub fn set_directory(&self, root: &Root, directory: &Path) -> Result<()> {
        self.refuse_known(directory, &root.synced.mark)?;
        let values = params![paths::to_bytes(directory), root.synced.mark];
        self.connection.execute("UPDATE roots SET directory = ? WHERE mark = ?", values).map(drop)
    }

    /// Records the new name of the space of the folder with this mark.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn set_space(&self, mark: &str, space: &str) -> Result<()> {
        self.connection.execute("UPDATE roots SET space = ? WHERE mark = ?", params![space, mark]).map(drop)
    }

    /// Pauses or resumes one folder.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn pause_one(&self, root: &Root, paused: bool) -> Result<()> {
        let values = params![paused, root.synced.mark];
        self.connection.execute("UPDATE roots SET paused = ? WHERE mark = ?", values).map(drop)
    }

    /// Takes a directory in, with its own strategy for conflicts, or an empty one for the space's. Where what is known of it is
    /// kept.
    ///
    /// # Errors
    /// As [`Database::refuse_known`].
    pub fn add(&self, space: &str, directory: &Path, mark: &str, conflicts: &str) -> Result<PathBuf> {
        self.refuse_known(directory, mark)?;
        self.connection.execute(
            "INSERT INTO roots (space, directory, mark, conflicts) VALUES (?, ?, ?, ?)",
            params![space, paths::to_bytes(directory), mark, conflicts],
        )?;
        Ok(self.trees.join(format!("{mark}.db")))
    }

    /// Forgets a directory; its files stay.
    ///
    /// # Errors
    /// Where it is not synced.
    pub fn remove(&self, directory: &Path) -> Result<()> {
        let sql = "DELETE FROM roots WHERE directory = ? RETURNING mark";
        // Who stops at the first row does not hear whether it was committed.
        let marks =
            self.connection.all(sql, params![paths::to_bytes(directory)], |row| row.get::<String>(0))?;
        let Some(mark) = marks.first() else {
            return plain(format!("{} is not synced: see \"hf status\"", directory.display()));
        };
        for ending in ["db", "db-wal", "db-shm"] {
            let _absent = std::fs::remove_file(self.trees.join(format!("{mark}.{ending}")));
        }
        Ok(())
    }

    /// How many bytes may go in a second.
    ///
    /// # Errors
    /// Where that cannot be read.
    pub fn limits(&self) -> Result<Rates> {
        let rate = |way: &str| {
            let sql = "SELECT bytes_per_second FROM limits WHERE way = ?";
            let bytes = self.connection.first(sql, params![way], |row| row.get::<i64>(0))?;
            Ok::<_, holdfast_client_engine::error::Error>(Rate(
                bytes.and_then(|bytes| u32::try_from(bytes).ok()?.try_into().ok()),
            ))
        };
        Ok(Rates { up: rate("up")?, down: rate("down")? })
    }

    /// # Errors
    /// Where it cannot be written.
    pub fn limit(&self, way: &str, rate: Rate) -> Result<()> {
        match rate.0 {
            Some(bytes) => self.connection.execute(
                "INSERT OR REPLACE INTO limits VALUES (?, ?)",
                params![way, i64::from(bytes.get())],
            )?,
            None => self.connection.execute("DELETE FROM limits WHERE way = ?", params![way])?,
        };
        Ok(())
    }

    /// # Errors
    /// Where it cannot be written.
    pub fn pause(&self, paused: bool) -> Result<()> {
        self.connection.execute("UPDATE roots SET paused = ?", params![paused])?;
        Ok(())
    }
}

impl ReceiptStore for Database {
    /// The receipts that were written down, but for those that are too old. From now on this connection does not wait for the
    /// disk: a receipt that is lost costs a chunk.
    ///
    /// # Errors
    /// Where they cannot be read.
    fn receipts(&self) -> Result<HashMap<ChunkId, Box<[u8]>>> {
        self.connection.batch("PRAGMA synchronous = NORMAL")?;
        self.connection
            .execute("DELETE FROM receipts WHERE abs(unixepoch() - given) > ?", params![RECEIPTS_KEPT])?;
        let read = |row: sql::Row<'_>| Ok((ChunkId(row.get(0)?), row.get::<Vec<u8>>(1)?.into()));
        Ok(self.connection.all("SELECT chunk, receipt FROM receipts", &[], read)?.into_iter().collect())
    }

    /// Writes down the receipts of chunks, or that they have none any more.
    ///
    /// # Errors
    /// Where they cannot be written.
    fn keep_receipts(&self, changes: &[(ChunkId, Option<&[u8]>)]) -> Result<()> {
        let write = |(chunk, receipt): &(ChunkId, Option<&[u8]>)| match receipt {
            Some(receipt) => self.connection.execute(
                "INSERT OR REPLACE INTO receipts (chunk, receipt) VALUES (?, ?)",
                params![chunk.0, receipt],
            ),
            None => self.connection.execute("DELETE FROM receipts WHERE chunk = ?", params![chunk.0]),
        };
        self.connection.batch("BEGIN")?;
        let written = changes.iter().try_for_each(|change| write(change).map(drop));
        // SQLite may have done that itself.
        written
            .and_then(|()| self.connection.batch("COMMIT"))
            .inspect_err(|_| drop(self.connection.batch("ROLLBACK")))
    }
}
