//! The names that a mount knows, in SQLite, with their pins, their unsent changes and each space's place in its journal.
//!
//! Every folder and file is a row whose id lasts through renames. A row has two sides: what the mount shows, and what
//! the server has. `local` changes the first side, and `apply` the second. The shown side follows the server's except
//! where [`Entry::changes`] says otherwise. `plan` turns the difference into a commit, and `record` stores its result.

mod apply;
mod conflicts;
mod entry;
mod layers;
mod local;
mod moves;
mod plan;
mod queue;
mod record;
mod saves;
mod spaces;
mod sweep;
#[cfg(test)]
mod tests;

pub use entry::{ContentHash, Entry, Kind, Listed, Posix, ROOT, change};
pub use layers::SavedLayer;
pub use local::Attributes;
pub use plan::{Action, Plan, Planning, Snapshot, Step};
pub use queue::{PARKED, clock_ms};
pub use spaces::{Space, Target};

use crate::cache::ChunkCache;
use entry::{COLUMNS, DELETED, Detached, Remote};
use holdfast_client_engine::{
    error::{Result, plain},
    params,
    sql::{AsValue, Database, Params},
};
use holdfast_client_platform::sqlite;
use std::{
    collections::{HashMap, HashSet},
    path::Path,
    sync::LazyLock,
    time::{SystemTime, UNIX_EPOCH},
};

pub const NAME_BYTES_MAX: usize = 255;

/// Deeper than any path can be. It keeps a damaged database from causing an endless loop.
const DEPTH_MAX: usize = 4096;

/// Commits are written to the log without an fsync: see [`SharedStore::sync`](crate::shared_store::SharedStore::sync).
const SCHEMA: &str = "
    PRAGMA page_size = 2048;
    PRAGMA locking_mode = EXCLUSIVE;
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = NORMAL;
    PRAGMA wal_autocheckpoint = 8000;
    PRAGMA cache_size = -8192;
    CREATE TABLE IF NOT EXISTS settings (key TEXT PRIMARY KEY, value NOT NULL);
    CREATE TABLE IF NOT EXISTS spaces (
        id INTEGER PRIMARY KEY, remote TEXT NOT NULL, label TEXT NOT NULL, root INTEGER NOT NULL,
        generation INTEGER NOT NULL, followed INTEGER NOT NULL DEFAULT 0, cursor INTEGER, mark INTEGER NOT NULL DEFAULT 0,
        read_only INTEGER NOT NULL DEFAULT 0, last_writer INTEGER NOT NULL DEFAULT 0
    );
    CREATE TABLE IF NOT EXISTS entries (
        id INTEGER PRIMARY KEY AUTOINCREMENT, space INTEGER, parent INTEGER NOT NULL, name BLOB NOT NULL,
        kind INTEGER NOT NULL, bytes INTEGER NOT NULL, mtime_ns INTEGER NOT NULL,
        mode INTEGER, uid INTEGER, gid INTEGER, atime_ns INTEGER, ctime_ns INTEGER,
        revision INTEGER NOT NULL, listed INTEGER NOT NULL, pinned INTEGER NOT NULL, seen INTEGER NOT NULL,
        node INTEGER, server_parent INTEGER, server_name BLOB, server_kind INTEGER, version INTEGER,
        server_bytes INTEGER, server_mtime_ns INTEGER, content BLOB, detached INTEGER,
        source_node INTEGER, source_version INTEGER, source_bytes INTEGER, source_path BLOB, base_version INTEGER NOT NULL,
        sent_parent INTEGER, sent_name BLOB, sent_content BLOB,
        changes INTEGER NOT NULL, since_ms INTEGER NOT NULL, due_ms INTEGER NOT NULL
    );
    CREATE UNIQUE INDEX IF NOT EXISTS by_node ON entries (space, node);
    CREATE INDEX IF NOT EXISTS by_name ON entries (parent, name);
    CREATE INDEX IF NOT EXISTS by_parent ON entries (parent);
    CREATE INDEX IF NOT EXISTS by_server_name ON entries (server_parent, server_name) WHERE server_parent IS NOT NULL;
    CREATE INDEX IF NOT EXISTS by_sent_name ON entries (sent_parent, sent_name) WHERE sent_parent IS NOT NULL;
    CREATE INDEX IF NOT EXISTS local ON entries (space) WHERE node IS NULL AND changes = 0;
    CREATE INDEX IF NOT EXISTS pins ON entries (id) WHERE pinned;
    CREATE INDEX IF NOT EXISTS outdated ON entries (server_bytes) WHERE source_version <> version;
    CREATE INDEX IF NOT EXISTS detached ON entries (space) WHERE detached;
    CREATE INDEX IF NOT EXISTS changed ON entries (changes & 2, due_ms) WHERE changes;
    CREATE INDEX IF NOT EXISTS by_source ON entries (source_node) WHERE changes & 2 AND source_node IS NOT NULL;
    CREATE INDEX IF NOT EXISTS unsent_by_name ON entries (name, bytes) WHERE changes & 2;
    CREATE INDEX IF NOT EXISTS unsent_by_time ON entries (mtime_ns, bytes) WHERE changes & 2;
    CREATE INDEX IF NOT EXISTS copies ON entries (id) WHERE instr(name, CAST(' (conflicted copy, ' AS BLOB));
    CREATE TABLE IF NOT EXISTS layers (
        number INTEGER PRIMARY KEY, entry INTEGER NOT NULL, size INTEGER NOT NULL, kept INTEGER NOT NULL,
        written INTEGER NOT NULL, extents BLOB NOT NULL, data BLOB
    );
    CREATE INDEX IF NOT EXISTS by_entry ON layers (entry);
    CREATE TABLE IF NOT EXISTS moves (
        source INTEGER PRIMARY KEY, copy INTEGER NOT NULL, parent INTEGER NOT NULL, name BLOB NOT NULL
    );
    CREATE INDEX IF NOT EXISTS moves_by_copy ON moves (copy);
    INSERT OR IGNORE INTO settings VALUES ('clock', 0);";

/// Which of several entries with one name is shown: a local one first, and a folder before a file.
const PRECEDENCE: &str = "(changes & 1 OR node IS NULL) DESC, changes <> 0 DESC, detached IS NOT NULL, kind";

static SELECT: LazyLock<String> = LazyLock::new(|| format!("SELECT id, {} FROM entries", COLUMNS.join(", ")));

static INSERT: LazyLock<String> = LazyLock::new(|| {
    format!("INSERT INTO entries ({}) VALUES ({})", COLUMNS.join(", "), ["?"; COLUMNS.len()].join(", "))
});

/// Something that the kernel may have cached and that is no longer true.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Invalidation {
    Name { parent: u64, name: Vec<u8> },
    Attributes(u64),
}

/// The invalidations that one transaction reports at most. The kernel's entries expire soon in any case.
pub const INVALIDATIONS_MAX: usize = 4096;

/// What remains to be done after a transaction.
#[derive(Default)]
pub struct Effects {
    pub invalidations: Vec<Invalidation>,
    /// Layers whose files can be removed once the transaction is durable.
    pub dropped_layers: Vec<u64>,
}

pub struct Store {
    db: Box<dyn Database>,
    effects: Effects,
    /// How often each file is open for writing. Such a file keeps its version, and outlasts a deletion on the server.
    writers: HashMap<i64, usize>,
    read_only: HashSet<u64>,
    /// Tells which versions are pinned.
    cache: Option<ChunkCache>,
    /// Backups that the server refused as copies. They are sent as renames.
    refused_backups: HashSet<i64>,
}

impl Store {
    /// Opens or creates the database.
    pub fn open(path: &Path) -> Result<Self> {
        let db = sqlite::open(path)?;
        db.batch(SCHEMA)?;
        let mut store = Self {
            db,
            effects: Effects::default(),
            writers: HashMap::new(),
            read_only: HashSet::new(),
            cache: None,
            refused_backups: HashSet::new(),
        };
        store.transaction(|store| {
            if store.entry(ROOT)?.is_none() {
                store.insert(Entry { mtime_ns: now_ns(), ..Entry::default() })?;
            }
            store.read_only =
                store.spaces()?.iter().filter(|space| space.read_only).map(|space| space.id).collect();
            store.recover()
        })?;
        Ok(store)
    }

    /// Runs `work` atomically.
    pub fn transaction<T>(&mut self, work: impl FnOnce(&mut Self) -> Result<T>) -> Result<(T, Effects)> {
        self.db.execute("BEGIN", params![])?;
        let result = work(self).and_then(|value| self.db.execute("COMMIT", params![]).map(|_| value));
        if result.is_err() {
            // SQLite may have rolled back already.
            self.db.batch("ROLLBACK").ok();
        }
        let effects = std::mem::take(&mut self.effects);
        Ok((result?, effects))
    }

    pub fn setting(&self, key: &str) -> Result<Option<String>> {
        self.db.first("SELECT value FROM settings WHERE key = ?", params![key], |row| row.get(0))
    }

    pub fn set_setting(&self, key: &str, value: &str) -> Result<()> {
        self.db.execute("INSERT OR REPLACE INTO settings VALUES (?, ?)", params![key, value]).map(drop)
    }

    pub fn entry(&self, id: i64) -> Result<Option<Entry>> {
        self.first("WHERE id = ?", params![id])
    }

    /// `None` if the entry is gone or has a newer version.
    pub fn by_inode(&self, inode: u64) -> Result<Option<Entry>> {
        Ok(self.entry(Entry::id_of(inode))?.filter(|entry| entry.inode() == inode))
    }

    pub fn child(&self, parent: i64, name: &[u8]) -> Result<Option<Entry>> {
        self.first(&format!("WHERE parent = ? AND name = ? ORDER BY {PRECEDENCE}"), params![parent, name])
    }

    /// A page of the visible children, in the order of their ids, which renames do not change.
    pub fn children(&self, parent: i64, after: i64) -> Result<Vec<Entry>> {
        let condition = format!(
            "WHERE parent = ? AND id > ? AND id = (
                SELECT id FROM entries other INDEXED BY by_name
                WHERE other.parent = entries.parent AND other.name = entries.name ORDER BY {PRECEDENCE}
            ) ORDER BY id LIMIT 256"
        );
        self.all(&condition, params![parent, after])
    }

    /// The entry and the folders that it is shown in, nearest first.
    pub fn ancestry(&self, id: i64) -> Result<Vec<Entry>> {
        self.chain(id, |entry| Some(entry.parent))
    }

    /// The entry and the folders that the server last had it in, nearest first.
    pub fn server_ancestry(&self, id: i64) -> Result<Vec<Entry>> {
        self.chain(id, |entry| entry.server.as_ref().map(|server| server.parent))
    }

    fn chain(&self, id: i64, parent: impl Fn(&Entry) -> Option<i64>) -> Result<Vec<Entry>> {
        let (mut chain, mut next) = (Vec::new(), Some(id));
        while let Some(id) = next.filter(|id| *id >= ROOT)
            && let Some(entry) = self.entry(id)?
        {
            if chain.len() == DEPTH_MAX {
                return plain("the mount's folders form a loop: unmount it, and mount it again");
            }
            next = parent(&entry);
            chain.push(entry);
        }
        Ok(chain)
    }

    /// The names from the mount's top folder down to the entry. A deleted entry has its place on the server.
    pub fn shown_names(&self, id: i64) -> Result<Vec<Vec<u8>>> {
        let chain = self.chain(id, |entry| match &entry.server {
            Some(server) if entry.is_deleted() => Some(server.parent),
            Some(_) | None => Some(entry.parent),
        })?;
        Ok(chain.into_iter().rev().filter(|entry| entry.id != ROOT).map(|entry| entry.name).collect())
    }

    /// The entry's space and its path on the server. `None` if the server does not have it there.
    pub fn locate(&self, id: i64) -> Result<Option<(Space, Vec<u8>)>> {
        let chain = self.server_ancestry(id)?;
        if chain.iter().any(|entry| entry.server.as_ref().is_some_and(|server| server.detached.is_some())) {
            return Ok(None);
        }
        let Some((space, path)) = chain.first().and_then(|entry| entry.space).zip(server_path(&chain)) else {
            return Ok(None);
        };
        Ok(self.space(space)?.map(|space| (space, path)))
    }

    /// The last known path of a node, also if it was deleted since.
    pub fn path_of_node(&self, space: u64, node: u64) -> Result<Option<Vec<u8>>> {
        let Some(entry) = self.by_node(space, node)? else { return Ok(None) };
        Ok(server_path(&self.server_ancestry(entry.id)?))
    }

    /// A page of the files whose content came from the server or went there, in the order of their ids. None is empty.
    pub fn unedited_files(&self, space: u64, after: i64, limit: usize) -> Result<Vec<Entry>> {
        let page = "WHERE id > ? AND +space = ? AND source_bytes > 0 AND NOT changes & 2 ORDER BY id LIMIT ?";
        self.all(page, params![after, space as i64, limit])
    }

    /// The entries that were pinned themselves.
    pub fn pins(&self) -> Result<Vec<Entry>> {
        self.all("WHERE pinned AND parent <> ?", params![DELETED])
    }

    /// The smallest files that show another version than the server's.
    pub fn outdated(&self, limit: usize) -> Result<Vec<Entry>> {
        self.all(
            "INDEXED BY outdated WHERE source_version <> version ORDER BY server_bytes LIMIT ?",
            params![limit],
        )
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

    pub fn by_node(&self, space: u64, node: u64) -> Result<Option<Entry>> {
        self.first("WHERE space = ?1 AND node = ?2 AND ?2 <> 0", params![space as i64, node as i64])
    }

    /// What the server has under a name. S3 can make both a file and a folder.
    fn on_server_at(&self, parent: i64, name: &[u8]) -> Result<Vec<Entry>> {
        self.all("WHERE server_parent = ? AND server_name = ? AND detached IS NULL", params![parent, name])
    }

    fn first(&self, condition: &str, values: Params<'_>) -> Result<Option<Entry>> {
        self.db.first(&format!("{} {condition}", *SELECT), values, Entry::read)
    }

    fn all(&self, condition: &str, values: Params<'_>) -> Result<Vec<Entry>> {
        self.db.all(&format!("{} {condition}", *SELECT), values, Entry::read)
    }

    /// Stores a new entry, and returns it with its id.
    fn insert(&self, entry: Entry) -> Result<Entry> {
        let values = entry.values();
        self.db.execute(&INSERT, &values.iter().map(|value| value as &dyn AsValue).collect::<Vec<_>>())?;
        Ok(Entry { id: self.db.value("SELECT last_insert_rowid()", params![])?, ..entry })
    }

    /// Changes an entry, and returns it. Only the changed columns are written, which spares the other indexes.
    fn update(&mut self, old: &Entry, change: impl FnOnce(&mut Entry)) -> Result<Entry> {
        let mut new = old.clone();
        change(&mut new);
        let (before, after) = (old.values(), new.values());
        let changed: Vec<usize> = (0..COLUMNS.len()).filter(|at| before[*at] != after[*at]).collect();
        if !changed.is_empty() {
            let columns: Vec<&str> = changed.iter().map(|at| COLUMNS[*at]).collect();
            let mut values: Vec<&dyn AsValue> =
                changed.iter().map(|at| &after[*at] as &dyn AsValue).collect();
            values.push(&old.id);
            self.db.execute(
                &format!("UPDATE entries SET {} = ? WHERE id = ?", columns.join(" = ?, ")),
                &values,
            )?;
        }
        if (old.parent, &old.name, old.revision) != (new.parent, &new.name, new.revision) {
            self.invalidate_name(old);
        } else if (old.kind, old.mtime_ns) != (new.kind, new.mtime_ns) {
            self.invalidate(Invalidation::Attributes(old.inode()));
        }
        Ok(new)
    }

    fn delete(&mut self, entry: &Entry) -> Result<()> {
        self.invalidate_name(entry);
        self.drop_layers(entry.id, |_| true)?;
        self.forget_move(entry)?;
        self.db.execute("DELETE FROM entries WHERE id = ?", params![entry.id]).map(drop)
    }

    /// Programs notice new and removed names by the folder's modification time.
    fn touch(&mut self, folder: i64) -> Result<()> {
        if folder >= ROOT {
            let touch = "UPDATE entries SET mtime_ns = ?, ctime_ns = NULL WHERE id = ? AND NOT changes & 8";
            self.db.execute(touch, params![now_ns(), folder])?;
            self.invalidate(Invalidation::Attributes(folder as u64));
        }
        Ok(())
    }

    fn invalidate(&mut self, invalidation: Invalidation) {
        let queued = &mut self.effects.invalidations;
        if queued.len() < INVALIDATIONS_MAX && queued.last() != Some(&invalidation) {
            queued.push(invalidation);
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

/// The path that a [`Store::server_ancestry`] spells.
fn server_path(chain: &[Entry]) -> Option<Vec<u8>> {
    let sides: Vec<&Remote> = chain.iter().map(|entry| entry.server.as_ref()).collect::<Option<_>>()?;
    let (root, below) = sides.split_last()?;
    let names: Vec<&[u8]> = below.iter().rev().map(|server| server.name.as_slice()).collect();
    (root.node == 0).then(|| names.join(&b'/'))
}

fn is_valid_name(name: &[u8]) -> bool {
    !matches!(name, b"" | b"." | b"..")
        && name.len() <= NAME_BYTES_MAX
        && !name.iter().any(|byte| matches!(byte, b'/' | 0))
}

pub fn now_ns() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_nanos() as i64)
}
