//! Which directories are synced, how fast, and what the server has given for uploads that are not committed yet.

use crate::{
    home::Home,
    limits::{Rate, Rates},
};
use holdfast_client_engine::{
    error::{Result, plain},
    strategy,
};
use holdfast_core::ids::ChunkId;
use rusqlite::{Connection, OptionalExtension, params};
use std::{
    collections::HashMap,
    os::unix::ffi::{OsStrExt, OsStringExt},
    path::{Path, PathBuf},
    time::Duration,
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
}

/// The list of the directories.
pub struct Database {
    connection: Connection,
    trees: PathBuf,
}

impl Database {
    /// # Errors
    /// Where it cannot be opened.
    pub fn open(home: &Home) -> Result<Self> {
        let connection = Connection::open(home.database())?;
        connection.busy_timeout(Duration::from_secs(10))?;
        connection.pragma_update(None, "journal_mode", "WAL")?;
        connection.pragma_update(None, "synchronous", "FULL")?;
        connection.execute_batch(SCHEMA)?;
        Ok(Self { connection, trees: home.trees()? })
    }

    /// Has all databases of this process keep their temporary files beside them, and not in `/var/tmp`, which may be full or not
    /// ours to write to. No other may be in use yet.
    ///
    /// # Errors
    /// Where that directory cannot be written to.
    pub fn keep_temporary_files_at_home(&self) -> Result<()> {
        let Some(trees) = self.trees.to_str() else { return Ok(()) };
        Ok(self.connection.pragma_update(None, "temp_store_directory", trees)?)
    }

    /// All synced directories.
    ///
    /// # Errors
    /// Where they cannot be read.
    pub fn roots(&self) -> Result<Vec<Root>> {
        let mut statement = self
            .connection
            .prepare("SELECT space, directory, mark, conflicts, paused FROM roots ORDER BY id")?;
        let rows = statement.query_map([], |row| {
            let (directory, conflicts): (Vec<u8>, String) = (row.get(1)?, row.get(3)?);
            Ok((row.get(0)?, directory, row.get::<_, String>(2)?, conflicts, row.get(4)?))
        })?;
        let mut roots = Vec::new();
        for row in rows {
            let (space, directory, mark, conflicts, paused) = row?;
            let directory = PathBuf::from(std::ffi::OsString::from_vec(directory));
            let trees = self.trees.join(format!("{mark}.db"));
            let conflicts = (!conflicts.is_empty()).then(|| strategy(&conflicts)).transpose()?;
            let synced = holdfast_client_engine::Root { space, mark, conflicts, trees };
            roots.push(Root { directory, paused, synced });
        }
        Ok(roots)
    }

    /// # Errors
    /// Where a directory is synced already, is in one that is, or has one in it.
    pub fn refuse_known(&self, directory: &Path) -> Result<()> {
        for root in self.roots()? {
            if root.directory.starts_with(directory) || directory.starts_with(&root.directory) {
                return plain(format!("{} is synced already", root.directory.display()));
            }
        }
        Ok(())
    }

    /// Takes a directory in, with its own strategy for conflicts, or an empty one for the space's. Where what is known of it is
    /// kept.
    ///
    /// # Errors
    /// As [`Database::refuse_known`].
    pub fn add(&self, space: &str, directory: &Path, mark: &str, conflicts: &str) -> Result<PathBuf> {
        self.refuse_known(directory)?;
        self.connection.execute(
            "INSERT INTO roots (space, directory, mark, conflicts) VALUES (?, ?, ?, ?)",
            params![space, directory.as_os_str().as_bytes(), mark, conflicts],
        )?;
        Ok(self.trees.join(format!("{mark}.db")))
    }

    /// Forgets a directory; its files stay.
    ///
    /// # Errors
    /// Where it is not synced.
    pub fn remove(&self, directory: &Path) -> Result<()> {
        let mark: Option<String> = self
            .connection
            .query_row(
                "DELETE FROM roots WHERE directory = ? RETURNING mark",
                params![directory.as_os_str().as_bytes()],
                |row| row.get(0),
            )
            .optional()?;
        let Some(mark) = mark else { return plain(format!("{} is not synced", directory.display())) };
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
            let bytes =
                self.connection.query_row(sql, params![way], |row| row.get::<_, i64>(0)).optional()?;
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
            Some(bytes) => self
                .connection
                .execute("INSERT OR REPLACE INTO limits VALUES (?, ?)", params![way, bytes.get()])?,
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

    /// The receipts that were written down, but for those that are too old. From now on this connection does not wait for the
    /// disk: a receipt that is lost costs a chunk.
    ///
    /// # Errors
    /// Where they cannot be read.
    pub fn receipts(&self) -> Result<HashMap<ChunkId, Box<[u8]>>> {
        self.connection.pragma_update(None, "synchronous", "NORMAL")?;
        self.connection
            .execute("DELETE FROM receipts WHERE abs(unixepoch() - given) > ?", [RECEIPTS_KEPT])?;
        let mut statement = self.connection.prepare("SELECT chunk, receipt FROM receipts")?;
        let rows =
            statement.query_map([], |row| Ok((ChunkId(row.get(0)?), row.get::<_, Vec<u8>>(1)?.into())))?;
        Ok(rows.collect::<rusqlite::Result<_>>()?)
    }

    /// Writes down the receipts of chunks, or that they have none any more.
    ///
    /// # Errors
    /// Where they cannot be written.
    pub fn keep_receipts(&mut self, changes: &[(ChunkId, Option<&[u8]>)]) -> Result<()> {
        let all = self.connection.transaction()?;
        for (chunk, receipt) in changes {
            match receipt {
                Some(receipt) => all
                    .prepare_cached("INSERT OR REPLACE INTO receipts (chunk, receipt) VALUES (?, ?)")?
                    .execute(params![chunk.0, receipt])?,
                None => all.prepare_cached("DELETE FROM receipts WHERE chunk = ?")?.execute([chunk.0])?,
            };
        }
        Ok(all.commit()?)
    }
}
