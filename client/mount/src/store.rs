//! The names that a mount knows, in SQLite, with their pins and each space's place in its journal.
//!
//! Every folder and file is a row whose id lasts through renames. A row can be detached from the tree for a while,
//! because a rename may arrive as a removal and an addition. [`Store::sweep`] deletes the rows that stay detached.

mod apply;
mod spaces;
#[cfg(test)]
mod tests;

pub use spaces::{Space, Target};

use crate::content::FileVersion;
use holdfast_client_engine::{
    error::{Result, at},
    params,
    sql::{Database, Params, Row},
};
use holdfast_client_platform::sqlite;
use std::{
    path::Path,
    time::{SystemTime, UNIX_EPOCH},
};

/// The id and inode of the mount's top folder.
pub const ROOT: i64 = 1;

/// The parent of the top folder.
const NO_PARENT: i64 = 0;

/// The parent of an entry that the server reported as removed.
const REMOVED: i64 = -1;

/// The parent of an entry that left its folder for an unknown place.
const MISPLACED: i64 = -2;

/// An inode number has the entry's id in these low bits, and its revision above them.
const ID_BITS: u32 = 40;

pub const NAME_BYTES_MAX: usize = 255;

const SCHEMA: &str = "
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = NORMAL;
    CREATE TABLE IF NOT EXISTS settings (key TEXT PRIMARY KEY, value NOT NULL);
    CREATE TABLE IF NOT EXISTS spaces (
        id INTEGER PRIMARY KEY, remote TEXT NOT NULL, label TEXT NOT NULL, root INTEGER NOT NULL,
        generation INTEGER NOT NULL, followed INTEGER NOT NULL DEFAULT 0, cursor INTEGER, mark INTEGER NOT NULL DEFAULT 0
    );
    CREATE TABLE IF NOT EXISTS entries (
        id INTEGER PRIMARY KEY AUTOINCREMENT, space INTEGER, node INTEGER NOT NULL DEFAULT 0,
        parent INTEGER NOT NULL, name BLOB NOT NULL, kind INTEGER NOT NULL DEFAULT 0,
        version INTEGER NOT NULL DEFAULT 0, bytes INTEGER NOT NULL DEFAULT 0, mtime_ns INTEGER NOT NULL,
        revision INTEGER NOT NULL DEFAULT 0, listed INTEGER NOT NULL DEFAULT 0, pinned INTEGER NOT NULL DEFAULT 0,
        seen INTEGER NOT NULL DEFAULT 0
    );
    CREATE UNIQUE INDEX IF NOT EXISTS by_node ON entries (space, node);
    CREATE INDEX IF NOT EXISTS by_name ON entries (parent, name);
    CREATE INDEX IF NOT EXISTS by_parent ON entries (parent);
    CREATE INDEX IF NOT EXISTS pins ON entries (id) WHERE pinned;
    INSERT OR IGNORE INTO settings VALUES ('clock', 0);";

const COLUMNS: &str =
    "id, space, node, parent, name, kind, version, bytes, mtime_ns, revision, listed, pinned";

/// The discriminants are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Folder = 0,
    File = 1,
    Executable = 2,
    Link = 3,
}

/// How well a folder's children are known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Listed {
    Never,
    Current,
    /// Changes were missed. The old listing still serves while the server is unreachable.
    Stale,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    pub id: i64,
    /// `None` for a top folder that is no space.
    pub space: Option<u64>,
    /// The server's id; 0 for the root of a space.
    pub node: u64,
    pub parent: i64,
    pub name: Vec<u8>,
    pub kind: Kind,
    pub version: u64,
    pub bytes: u64,
    pub mtime_ns: i64,
    /// Counts the versions seen. The page cache is per inode, so each version needs an inode of its own.
    revision: u64,
    pub listed: Listed,
    pub pinned: bool,
}

impl Entry {
    pub fn inode(&self) -> u64 {
        self.id as u64 | (self.revision << ID_BITS)
    }

    /// `None` for a folder.
    pub fn file(&self) -> Option<FileVersion> {
        let space_id = self.space.filter(|_| self.kind != Kind::Folder)?;
        Some(FileVersion { space_id, node: self.node, version: self.version, bytes: self.bytes })
    }

    fn read(row: Row<'_>) -> Result<Self> {
        let number = |column| row.get::<i64>(column).map(|number| number as u64);
        Ok(Self {
            id: row.get(0)?,
            space: row.get::<Option<i64>>(1)?.map(|space| space as u64),
            node: number(2)?,
            parent: row.get(3)?,
            name: row.get(4)?,
            kind: match number(5)? {
                0 => Kind::Folder,
                2 => Kind::Executable,
                3 => Kind::Link,
                _ => Kind::File,
            },
            version: number(6)?,
            bytes: number(7)?,
            mtime_ns: row.get(8)?,
            revision: number(9)?,
            listed: match number(10)? {
                0 => Listed::Never,
                1 => Listed::Current,
                _ => Listed::Stale,
            },
            pinned: row.get(11)?,
        })
    }
}

/// Something that the kernel may have cached and that is no longer true.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Invalidation {
    Name { parent: u64, name: Vec<u8> },
    Attributes(u64),
}

/// The invalidations that one transaction reports at most. The kernel's entries expire soon in any case.
pub const INVALIDATIONS_MAX: usize = 4096;

pub struct Store {
    db: Box<dyn Database>,
    invalidations: Vec<Invalidation>,
}

impl Store {
    /// Opens or creates the database. A damaged one is set aside.
    pub fn open(path: &Path) -> Result<Self> {
        match Self::try_open(path) {
            Err(error) if error.is_of_damaged_database() => {
                tracing::warn!(%error, "the mount's database is damaged; starting again without pins");
                sqlite::set_aside(path).map_err(at(path))?;
                Self::try_open(path)
            }
            opened => opened,
        }
    }

    fn try_open(path: &Path) -> Result<Self> {
        let db = sqlite::open(path)?;
        db.batch(SCHEMA)?;
        db.execute(
            "INSERT OR IGNORE INTO entries (id, parent, name, mtime_ns) VALUES (?, ?, x'', ?)",
            params![ROOT, NO_PARENT, now_ns()],
        )?;
        Ok(Self { db, invalidations: Vec::new() })
    }

    /// Runs `work` atomically. Returns its result and what the kernel must forget.
    pub fn transaction<T>(
        &mut self,
        work: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<(T, Vec<Invalidation>)> {
        self.db.batch("BEGIN")?;
        let result = work(self).and_then(|value| self.db.batch("COMMIT").map(|()| value));
        if result.is_err() {
            // SQLite may have rolled back already.
            self.db.batch("ROLLBACK").ok();
        }
        let invalidations = std::mem::take(&mut self.invalidations);
        Ok((result?, invalidations))
    }

    /// Makes the committed transactions survive a power failure. Only pins need this: the server has the rest.
    pub fn flush(&self) -> Result<()> {
        self.db.batch("PRAGMA wal_checkpoint(FULL)")
    }

    pub fn setting(&self, key: &str) -> Result<Option<String>> {
        self.db.first("SELECT value FROM settings WHERE key = ?", params![key], |row| row.get(0))
    }

    pub fn set_setting(&self, key: &str, value: &str) -> Result<()> {
        self.db.execute("INSERT OR REPLACE INTO settings VALUES (?, ?)", params![key, value]).map(drop)
    }

    pub fn entry(&self, id: i64) -> Result<Option<Entry>> {
        self.first("id = ?", params![id])
    }

    /// `None` if the entry was deleted or has a newer version.
    pub fn by_inode(&self, inode: u64) -> Result<Option<Entry>> {
        let id = (inode & ((1 << ID_BITS) - 1)) as i64;
        Ok(self.entry(id)?.filter(|entry| entry.inode() == inode))
    }

    /// A folder hides a file of the same name.
    pub fn child(&self, parent: i64, name: &[u8]) -> Result<Option<Entry>> {
        self.first("parent = ? AND name = ? ORDER BY kind", params![parent, name])
    }

    /// A page of the visible children, in the order of their ids, which renames do not change.
    pub fn children(&self, parent: i64, after: i64) -> Result<Vec<Entry>> {
        self.all(
            "parent = ? AND id > ? AND (kind = 0 OR NOT EXISTS (
                SELECT 1 FROM entries other INDEXED BY by_name
                WHERE other.parent = entries.parent AND other.name = entries.name AND other.kind = 0
            )) ORDER BY id LIMIT 256",
            params![parent, after],
        )
    }

    /// The entry and the folders above it, nearest first.
    pub fn ancestry(&self, mut id: i64) -> Result<Vec<Entry>> {
        let mut chain = Vec::new();
        while let Some(entry) = self.entry(id)? {
            id = entry.parent;
            chain.push(entry);
        }
        Ok(chain)
    }

    /// The entry's space and its path there. `None` while it is detached.
    pub fn locate(&self, id: i64) -> Result<Option<(Space, Vec<u8>)>> {
        let chain = self.ancestry(id)?;
        let Some(depth) = chain.iter().position(|entry| entry.node == 0) else { return Ok(None) };
        let Some(space) = chain[depth].space else { return Ok(None) };
        let names: Vec<&[u8]> = chain[..depth].iter().rev().map(|entry| entry.name.as_slice()).collect();
        Ok(self.space(space)?.map(|space| (space, names.join(&b'/'))))
    }

    /// The entries that were pinned themselves.
    pub fn pins(&self) -> Result<Vec<Entry>> {
        self.all("pinned", params![])
    }

    /// Whether the entry or a folder above it is pinned.
    pub fn is_pinned(&self, id: i64) -> Result<bool> {
        Ok(self.ancestry(id)?.iter().any(|entry| entry.pinned))
    }

    /// Unpinning a folder also unpins everything in it.
    pub fn set_pinned(&self, id: i64, pinned: bool) -> Result<()> {
        if pinned {
            return self.db.execute("UPDATE entries SET pinned = 1 WHERE id = ?", params![id]).map(drop);
        }
        for pin in self.pins()? {
            if self.ancestry(pin.id)?.iter().any(|above| above.id == id) {
                self.db.execute("UPDATE entries SET pinned = 0 WHERE id = ?", params![pin.id])?;
            }
        }
        Ok(())
    }

    fn first(&self, condition: &str, values: Params<'_>) -> Result<Option<Entry>> {
        self.db.first(&format!("SELECT {COLUMNS} FROM entries WHERE {condition}"), values, Entry::read)
    }

    fn all(&self, condition: &str, values: Params<'_>) -> Result<Vec<Entry>> {
        self.db.all(&format!("SELECT {COLUMNS} FROM entries WHERE {condition}"), values, Entry::read)
    }

    fn invalidate(&mut self, invalidation: Invalidation) {
        if self.invalidations.len() < INVALIDATIONS_MAX && self.invalidations.last() != Some(&invalidation) {
            self.invalidations.push(invalidation);
        }
    }

    fn invalidate_name(&mut self, entry: &Entry) {
        if entry.parent >= ROOT {
            self.invalidate(Invalidation::Name { parent: entry.parent as u64, name: entry.name.clone() });
        }
    }

    /// Increases the clock, and returns a number that it never had.
    pub fn tick(&self) -> Result<i64> {
        self.db.execute("UPDATE settings SET value = value + 1 WHERE key = 'clock'", params![])?;
        self.clock()
    }

    fn clock(&self) -> Result<i64> {
        self.db.value("SELECT value FROM settings WHERE key = 'clock'", params![])
    }
}

fn is_valid_name(name: &[u8]) -> bool {
    !matches!(name, b"" | b"." | b"..")
        && name.len() <= NAME_BYTES_MAX
        && !name.iter().any(|byte| matches!(byte, b'/' | 0))
}

fn now_ns() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_nanos() as i64)
}
