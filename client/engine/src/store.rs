//! What is known of one synced directory, on the disk: three trees, and which nodes they do not agree about.
//!
//! Memory holds what is being worked on, and nothing else. All changes since the last [`Store::keep`] are one transaction.

mod deleted;
mod directory_times;
mod doing;
mod ends;
mod invariants;
mod open;
mod patterns;
mod read_only;
mod reconnect;
mod remote;
mod retired;
mod schema;
mod scratch;
mod selection;
mod sent;
mod sweep;
pub mod view;

pub use deleted::Brake;
pub use doing::{Agreed, Doing};
pub use open::Left;
pub use scratch::{Contested, Look, Scratch};
pub use sent::Unanswered;

use crate::{
    error::{Result, plain},
    params,
    sql::{Database, Params, Row},
    state::{Info, Local, aside_names, shown},
    system::{Class, Names},
};
use holdfast_client_sync::{Base, Content, Id, Kind, Place, Side, Times, are_zones_apart, is_marked};
use holdfast_core::ids::NodeId;
use schema::{CHANGES, SCHEMA};
use std::{
    cell::{Cell, RefCell},
    collections::VecDeque,
    ops::ControlFlow,
};

/// Bytes that the write-ahead log is cut to when it begins anew.
const LOG_BYTES_KEPT: i64 = 64 << 20;

/// MiB of the database that are kept in memory, beyond which it gains little.
pub const CACHE_MIB: u32 = 16;

/// Nodes, or names, of one directory that are in memory at once.
pub const PAGE: usize = 1024;

/// Files of which is known how the server cuts them.
const CUTS_MAX: i64 = 100_000;

/// Problems that are listed one by one.
pub const LISTED_MAX: i64 = 1000;

/// The tables that have some of the attributes of nodes: what both sides had alike, and what the server was asked for.
const SYNCED: &str = "synced";
const ASKED: &str = "asked";

/// Where nothing is: what is on its way from one place to another.
const NOWHERE: i64 = -1;

/// What is known of the space, and how far that goes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Life {
    /// Which bucket has the space's name.
    pub space: u64,
    /// Which life of which cluster.
    pub epoch: String,
    /// Where the space's journal was read to; `None` before its names were read.
    pub cursor: Option<u64>,
    /// What the server said of the cursor; 0 where it said nothing.
    pub mark: u64,
    pub next_fresh: u64,
    /// Which look at all open nodes this is.
    pub pass: i64,
}

/// The database of one directory.
pub struct Store {
    database: Box<dyn Database>,
    files: Cell<i64>,
    /// The number of the list of all the server's names that was begun last.
    listing: Cell<i64>,
    /// How many directories are not selected.
    unselected: Cell<i64>,
    /// These three as they were when all was kept last.
    kept: Cell<[i64; 3]>,
    /// The nodes that were marked last, newest first. They are only a hint for the order of work.
    recent: RefCell<VecDeque<Id>>,
}

/// Ids of the client's own are odd.
fn number(id: Id) -> i64 {
    match id {
        Id::Root => 0,
        Id::Known(NodeId(node)) => (node as i64) << 1,
        Id::Fresh(fresh) => (fresh as i64) << 1 | 1,
    }
}

fn id_of(number: i64) -> Id {
    match number {
        0 => Id::Root,
        even if even & 1 == 0 => Id::Known(NodeId((even >> 1) as u64)),
        odd => Id::Fresh((odd >> 1) as u64),
    }
}

fn class_number(class: Class) -> i64 {
    match class {
        Class::Directory => 0,
        Class::File => 1,
        Class::Link => 2,
        Class::Other => 3,
    }
}

fn class_of(number: i64) -> Class {
    match number {
        0 => Class::Directory,
        1 => Class::File,
        2 => Class::Link,
        _ => Class::Other,
    }
}

fn kind_number(kind: &Kind) -> (i64, Option<[u8; 32]>) {
    match kind {
        Kind::Directory => (0, None),
        Kind::File { content } => (1, Some(content.0)),
        Kind::Link { content } => (2, Some(content.0)),
    }
}

fn kind_of(class: Option<i64>, content: Option<[u8; 32]>) -> Option<Kind> {
    match (class?, content.map(Content)) {
        (0, _) => Some(Kind::Directory),
        (1, Some(content)) => Some(Kind::File { content }),
        (_, Some(content)) => Some(Kind::Link { content }),
        (_, None) => None,
    }
}

const LOCAL: &str =
    "id, parent, name, class, content, executable, inode, device, size, mtime, ctime, racy, unread";

fn local_of(row: Row<'_>) -> Result<(Id, Local)> {
    let info = Info {
        inode: row.get::<i64>(6)? as u64,
        device: row.get::<i64>(7)? as u64,
        size: row.get::<i64>(8)? as u64,
        mtime_ns: row.get(9)?,
        ctime_ns: row.get(10)?,
        racy: row.get(11)?,
    };
    let local = Local {
        place: Place { parent: id_of(row.get(1)?), name: row.get(2)? },
        class: class_of(row.get(3)?),
        content: row.get(4)?,
        executable: row.get(5)?,
        info,
        unread: row.get(12)?,
    };
    Ok((id_of(row.get(0)?), local))
}

impl Store {
    /// # Errors
    /// Where it cannot be opened.
    pub fn open(database: Box<dyn Database>) -> Result<Self> {
        database.batch("PRAGMA journal_mode = WAL")?;
        // The first look at ten million files is one transaction, whose log would keep its gigabyte.
        database.batch(&format!("PRAGMA journal_size_limit = {LOG_BYTES_KEPT}"))?;
        // What a power cut takes of the end is as if it had not been known yet, which is never a reason to delete anything.
        database.batch("PRAGMA synchronous = NORMAL")?;
        let version: usize = database.value("PRAGMA user_version", &[])?;
        // 0 is a new one.
        let Some(changes) = CHANGES.get(if version == 0 { CHANGES.len() } else { version - 1 }..) else {
            return plain("this folder's sync database was written by a newer version of hf: upgrade hf");
        };
        changes.iter().try_for_each(|change| database.batch(change))?;
        database.batch(SCHEMA)?;
        database.batch(scratch::TABLES)?;
        let files = database.value("SELECT count(*) FROM local", &[])?;
        let listing = database.value("SELECT listing FROM life", &[])?;
        database.batch("BEGIN")?;
        let (files, listing) = (Cell::new(files), Cell::new(listing));
        let (unselected, kept) = (Cell::default(), Cell::default());
        let store = Self { database, files, listing, unselected, kept, recent: RefCell::default() };
        store.limit_cache(CACHE_MIB)?;
        store.count_unselected()?;
        store.keep()?;
        Ok(store)
    }

    /// Has so many MiB of it be kept in memory, at most.
    ///
    /// # Errors
    /// Where the database fails.
    pub fn limit_cache(&self, mib: u32) -> Result<()> {
        self.database.batch(&format!("PRAGMA cache_size = -{}", i64::from(mib) << 10))
    }

    /// When the folder's `.holdfast` was made, and on which device. They tell the folder from a copy or a snapshot.
    ///
    /// # Errors
    /// If the database cannot be read, or the folder was never synced.
    pub fn folder_origin(database: Box<dyn Database>) -> Result<(i64, u64)> {
        database.one("SELECT born, device FROM root", &[], |row| {
            Ok((row.get(0)?, row.get::<i64>(1)?.cast_unsigned()))
        })
    }

    /// What of a damaged database is known nowhere else: the paths of what is not selected. Whoever begins without the rest
    /// deletes nothing.
    ///
    /// # Errors
    /// Where that is damaged, too.
    pub fn salvage(damaged: Box<dyn Database>) -> Result<Vec<Vec<u8>>> {
        damaged.all("SELECT path FROM unselected", &[], |row| row.get(0))
    }

    /// Keeps what was written since the last time.
    ///
    /// # Errors
    /// Where it cannot be written.
    pub fn keep(&self) -> Result<()> {
        self.database.batch("COMMIT; BEGIN")?;
        self.kept.set([self.files.get(), self.listing.get(), self.unselected.get()]);
        Ok(())
    }

    /// Takes back what was written since the last [`Store::keep`], as if the process had been stopped.
    ///
    /// # Errors
    /// Where the database fails.
    pub fn undo(&self) -> Result<()> {
        self.database.batch("ROLLBACK; BEGIN")?;
        let [files, listing, unselected] = self.kept.get();
        self.files.set(files);
        self.listing.set(listing);
        self.unselected.set(unselected);
        Ok(())
    }

    fn execute(&self, sql: &str, values: Params<'_>) -> Result<usize> {
        let done = self.database.execute(sql, values);
        done.inspect_err(|error| tracing::error!(sql, %error, "sync database statement failed"))
    }

    fn ids(&self, sql: &str, values: Params<'_>) -> Result<Vec<Id>> {
        self.database.all(sql, values, |row| row.get(0).map(id_of))
    }

    /// Goes through nodes as they are read: `then` may change other tables, and the row that it is given.
    fn each(&self, sql: &str, values: Params<'_>, mut then: impl FnMut(Id) -> Result<()>) -> Result<()> {
        self.database.query(sql, values, &mut |row| then(id_of(row.get(0)?)).map(ControlFlow::Continue))
    }

    /// The local nodes of which a condition holds.
    fn locals(&self, condition: &str, values: Params<'_>) -> Result<Vec<(Id, Local)>> {
        self.database.all(&format!("SELECT {LOCAL} FROM local WHERE {condition}"), values, local_of)
    }

    pub fn life(&self) -> Result<Life> {
        let sql = "SELECT space, epoch, cursor, next_fresh, pass, mark FROM life";
        self.database.one(sql, &[], |row| {
            Ok(Life {
                space: row.get::<i64>(0)? as u64,
                epoch: row.get(1)?,
                cursor: row.get::<Option<i64>>(2)?.map(|cursor| cursor as u64),
                next_fresh: row.get::<i64>(3)? as u64,
                pass: row.get(4)?,
                mark: row.get::<i64>(5)? as u64,
            })
        })
    }

    pub fn set_life(&self, life: &Life) -> Result<()> {
        let values = params![
            life.space as i64,
            life.epoch,
            life.cursor.map(|cursor| cursor as i64),
            life.next_fresh as i64,
            life.pass,
            life.mark as i64
        ];
        let sql = "UPDATE life SET space = ?, epoch = ?, cursor = ?, next_fresh = ?, pass = ?, mark = ?";
        self.execute(sql, values).map(drop)
    }

    /// A number for a node that is the client's own.
    pub fn fresh(&self) -> Result<Id> {
        let sql = "UPDATE life SET next_fresh = next_fresh + 1 RETURNING next_fresh - 1";
        let next: i64 = self.database.value(sql, &[])?;
        Ok(Id::Fresh(next as u64))
    }

    /// How many local nodes there are.
    pub fn files(&self) -> usize {
        usize::try_from(self.files.get()).unwrap_or_default()
    }

    pub fn local(&self, id: Id) -> Result<Option<Local>> {
        Ok(self.locals("id = ?", params![number(id)])?.pop().map(|(_, local)| local))
    }

    pub fn local_at(&self, place: &Place) -> Result<Option<(Id, Local)>> {
        Ok(self.locals("parent = ? AND name = ?", params![number(place.parent), place.name])?.pop())
    }

    /// The local node of a path.
    pub fn local_named(&self, names: &[Vec<u8>]) -> Result<Option<Id>> {
        let mut at = Id::Root;
        for name in names {
            let Some((id, _)) = self.local_at(&Place { parent: at, name: name.clone() })? else {
                return Ok(None);
            };
            at = id;
        }
        Ok(Some(at))
    }

    /// A file of a side that holds this, if it is one for which it is worth to ask: a copy need not travel.
    pub fn holder(&self, side: Side, content: [u8; 32]) -> Result<Option<Id>> {
        let sql = match side {
            Side::Local => "SELECT id FROM local WHERE content = ? AND size >= 65536 AND unread = 0 LIMIT 1",
            Side::Remote => "SELECT id FROM remote WHERE content = ? AND bytes >= 65536 LIMIT 1",
        };
        Ok(self.ids(sql, params![content])?.first().copied())
    }

    /// A [`PAGE`] of the nodes of a local directory, behind a name and by name.
    pub fn local_behind(&self, parent: Id, after: &[u8]) -> Result<Vec<(Id, Local)>> {
        self.locals(
            &format!("parent = ? AND name > ? ORDER BY name LIMIT {PAGE}"),
            params![number(parent), after],
        )
    }

    /// Local nodes that are aside.
    pub fn aside(&self) -> Result<Vec<(Id, Local)>> {
        self.locals("parent = 0 AND name >= x'00' AND name < x'01'", &[])
    }

    /// Local nodes that had an inode when they were looked at last.
    pub fn by_inode(&self, inode: u64, device: u64) -> Result<Vec<(Id, Local)>> {
        self.locals("inode = ? AND device = ?", params![inode as i64, device as i64])
    }

    /// A few of the synced files that had this size and time. Only disks without lasting inodes pay for the index.
    pub fn by_size_and_time(&self, size: u64, mtime_ns: i64) -> Result<Vec<(Id, Local)>> {
        self.execute("CREATE INDEX IF NOT EXISTS local_likeness ON local (size, mtime)", &[])?;
        self.locals(
            "size = ? AND mtime = ? AND id & 1 = 0 AND class = 1 LIMIT 8",
            params![size as i64, mtime_ns],
        )
    }

    pub fn put_local(&self, id: Id, local: &Local) -> Result<()> {
        let Local { place, class, content, executable, info, unread } = local;
        let values = params![
            number(place.parent),
            place.name,
            class_number(*class),
            content,
            executable,
            info.inode as i64,
            info.device as i64,
            info.size as i64,
            info.mtime_ns,
            info.ctime_ns,
            info.racy,
            unread,
            number(id)
        ];
        let update =
            "UPDATE local SET parent = ?, name = ?, class = ?, content = ?, executable = ?, inode = ?,
            device = ?, size = ?, mtime = ?, ctime = ?, racy = ?, unread = ? WHERE id = ?";
        if self.execute(update, values)? == 0 {
            let insert =
                "INSERT INTO local (parent, name, class, content, executable, inode, device, size, mtime,
                ctime, racy, unread, id) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)";
            self.execute(insert, values)?;
            self.files.set(self.files.get() + 1);
        }
        Ok(())
    }

    /// The paths of the conflicted copies, as far as lists go. This reads the name of every file.
    pub fn copies(&self) -> Result<Vec<String>> {
        let mut copies = Vec::new();
        self.database.query("SELECT id, name FROM local", &[], &mut |row| {
            if is_marked(&row.get::<Vec<u8>>(1)?) {
                copies.push(id_of(row.get(0)?));
            }
            Ok(until(copies.len() == LISTED_MAX as usize))
        })?;
        copies.into_iter().map(|id| self.shown_path(id)).collect()
    }

    /// Takes a local node away from its place, until it is put to another.
    pub fn detach(&self, id: Id) -> Result<()> {
        let name = format!("{}", number(id)).into_bytes();
        let sql = "UPDATE local SET parent = ?, name = ? WHERE id = ?";
        self.execute(sql, params![NOWHERE, name, number(id)]).map(drop)
    }

    /// Goes through what was detached and has no place again.
    pub fn each_detached(&self, then: impl FnMut(Id) -> Result<()>) -> Result<()> {
        self.each("SELECT id FROM local WHERE parent = ?", params![NOWHERE], then)
    }

    pub fn remove_local(&self, id: Id) -> Result<()> {
        let gone = self.execute("DELETE FROM local WHERE id = ?", params![number(id)])?;
        self.files.set(self.files.get() - gone as i64);
        self.execute("DELETE FROM skipped WHERE parent = ?", params![number(id)]).map(drop)
    }

    /// Forgets a local node and all that is in it. `first` sees each while it is still known.
    pub fn prune(&self, id: Id, mut first: impl FnMut(Id) -> Result<()>) -> Result<()> {
        let mut open = vec![id];
        while let Some(&id) = open.last() {
            let sql = "SELECT id FROM local WHERE parent = ? LIMIT ?";
            let inside = self.ids(sql, params![number(id), PAGE])?;
            if inside.is_empty() {
                open.pop();
                first(id)?;
                self.remove_local(id)?;
            }
            open.extend(inside);
        }
        Ok(())
    }

    /// Forgets a local node and all that is in it, and says of each that it is open.
    pub fn prune_local(&self, id: Id) -> Result<()> {
        self.prune(id, |id| self.mark(id))
    }

    /// Forgets a local node and all that is in it, which is not here, and that is nobody's doing.
    pub fn miss(&self, id: Id) -> Result<()> {
        self.prune(id, |id| {
            self.set_base(id, None)?;
            self.mark(id)
        })
    }

    /// Forgets a local node and all that is in it, as if it had never been synced here: nobody is told, and what the server has
    /// stays.
    pub fn let_go(&self, id: Id) -> Result<()> {
        self.prune(id, |id| {
            self.set_base(id, None)?;
            self.answered(id)?;
            self.close(id)
        })
    }

    /// Calls a local node by another name, as the place of what is in it too.
    pub fn call(&self, from: Id, to: Id) -> Result<()> {
        let values = params![number(to), number(from)];
        self.execute("UPDATE local SET id = ? WHERE id = ?", values)?;
        self.execute("UPDATE local SET parent = ? WHERE parent = ?", values)?;
        self.execute("UPDATE skipped SET parent = ? WHERE parent = ?", values)?;
        self.execute("UPDATE synced SET parent = ? WHERE parent = ?", values)?;
        self.execute("UPDATE OR REPLACE asked SET id = ? WHERE id = ?", values)?;
        self.execute("UPDATE asked SET parent = ? WHERE parent = ?", values)?;
        self.reopen(from)?;
        self.reopen(to)
    }

    /// Where a local node is on the disk, which may be aside.
    pub fn disk_names(&self, id: Id) -> Result<Names> {
        let (mut names, mut at) = (Names::new(), id);
        while let Some(local) = self.local(at)? {
            if local.place.is_aside() {
                names.extend(aside_names(&local.place).into_iter().rev());
                break;
            }
            names.push(local.place.name);
            at = local.place.parent;
        }
        names.reverse();
        Ok(names)
    }

    /// A node's path for messages: the local one, or else the server's.
    pub fn shown_path(&self, id: Id) -> Result<String> {
        if self.local(id)?.is_some() {
            return Ok(shown(&self.disk_names(id)?));
        }
        let own = || Result::<Names>::Ok(self.remote(id)?.map(|remote| remote.name).into_iter().collect());
        Ok(shown(&self.remote_names(id)?.map_or_else(own, Ok)?))
    }

    /// Where a place in a local directory is on the disk.
    pub fn path(&self, place: &Place) -> Result<Names> {
        if place.is_aside() {
            return Ok(aside_names(place));
        }
        let mut names = self.disk_names(place.parent)?;
        names.push(place.name.clone());
        Ok(names)
    }

    /// Whether a node is, or is in, a directory.
    pub fn is_in(&self, id: Id, directory: Id) -> Result<bool> {
        let mut at = id;
        while at != directory {
            let Some(local) = self.local(at)? else { return Ok(false) };
            at = local.place.parent;
        }
        Ok(true)
    }

    pub fn base(&self, id: Id) -> Result<Option<Base>> {
        self.part(SYNCED, id)
    }

    pub fn set_base(&self, id: Id, base: Option<&Base>) -> Result<()> {
        match base {
            Some(base) => self.put_part(SYNCED, id, base),
            None => self.execute("DELETE FROM synced WHERE id = ?", params![number(id)]).map(drop),
        }
    }

    /// The times that a file had on both sides when they agreed about it last.
    pub fn times(&self, id: Id) -> Result<Option<Times>> {
        let sql = "SELECT mtime_here, mtime_there FROM synced
            WHERE id = ? AND mtime_here IS NOT NULL AND mtime_there IS NOT NULL";
        let read = |row: Row<'_>| Ok(Times { here: row.get(0)?, there: row.get(1)? });
        self.database.first(sql, params![number(id)], read)
    }

    pub fn set_times(&self, id: Id, times: Times) -> Result<()> {
        let sql = "UPDATE synced SET mtime_here = ?, mtime_there = ? WHERE id = ?";
        self.execute(sql, params![times.here, times.there, number(id)]).map(drop)
    }

    /// What a table has of some of a node's attributes.
    fn part(&self, table: &str, id: Id) -> Result<Option<Base>> {
        let sql = format!("SELECT parent, name, class, content, executable FROM {table} WHERE id = ?");
        self.database.first(&sql, params![number(id)], |row| {
            let parent: Option<i64> = row.get(0)?;
            let place = parent.zip(row.get(1)?).map(|(parent, name)| Place { parent: id_of(parent), name });
            Ok(Base { place, kind: kind_of(row.get(2)?, row.get(3)?), executable: row.get(4)? })
        })
    }

    fn put_part(&self, table: &str, id: Id, base: &Base) -> Result<()> {
        let (place, kind) = (base.place.as_ref(), base.kind.as_ref().map(kind_number));
        let values = params![
            number(id),
            place.map(|place| number(place.parent)),
            place.map(|place| &place.name),
            kind.map(|(class, _)| class),
            kind.and_then(|(_, content)| content),
            base.executable
        ];
        let sql = format!(
            "INSERT INTO {table} (id, parent, name, class, content, executable) VALUES (?1, ?2, ?3, ?4, ?5, ?6)
            ON CONFLICT (id) DO UPDATE SET parent = ?2, name = ?3, class = ?4, content = ?5, executable = ?6"
        );
        self.execute(&sql, values).map(drop)
    }

    /// Forgets what was agreed and what was on the disk, which is looked at anew: what is there is joined to what is on the
    /// server, and nothing is deleted.
    pub fn forget(&self) -> Result<()> {
        self.unselect_by_path()?;
        self.database.batch(
            "DELETE FROM synced; DELETE FROM local; DELETE FROM remote; DELETE FROM open; DELETE FROM skipped;
            DELETE FROM asked; DELETE FROM doing; DELETE FROM linked; DELETE FROM directory_times; DELETE FROM brake;
            DELETE FROM comparison;",
        )?;
        self.files.set(0);
        let life = self.life()?;
        self.set_life(&Life { cursor: None, mark: 0, ..life })
    }

    /// Whether the directory is another than the one that is known, as it was made at another time, or is not as old as that was:
    /// a copy, which was put back in its place.
    pub fn is_of_another(&self, born_ns: i64, age: u64) -> Result<bool> {
        let read = |row: Row<'_>| Ok((row.get::<i64>(0)?, row.get::<i64>(1)? as u64));
        let known = self.database.first("SELECT born, age FROM root", &[], read)?;
        let is_same = |born: i64| [born, born_ns].contains(&0) || are_zones_apart(born, born_ns);
        Ok(known.is_some_and(|(born, known)| !is_same(born) || age < known))
    }

    /// Takes note of how old the directory is.
    pub fn grow(&self, age: u64) -> Result<()> {
        self.execute("UPDATE root SET age = ?", params![age as i64]).map(drop)
    }

    /// Takes note of how long the chunks of a file are that is cut otherwise on the server than here.
    pub fn put_cuts(&self, content: [u8; 32], lengths: &[u32]) -> Result<()> {
        let lengths: Vec<u8> = lengths.iter().flat_map(|length| length.to_le_bytes()).collect();
        self.execute("INSERT OR REPLACE INTO cuts VALUES (?, ?)", params![content, lengths])?;
        let sql = "DELETE FROM cuts WHERE rowid <= (SELECT max(rowid) FROM cuts) - ?";
        self.execute(sql, params![CUTS_MAX]).map(drop)
    }

    /// What is known of that.
    pub fn cuts(&self, content: [u8; 32]) -> Result<Option<Vec<u32>>> {
        let sql = "SELECT lengths FROM cuts WHERE content = ?";
        let lengths: Option<Vec<u8>> = self.database.first(sql, params![content], |row| row.get(0))?;
        let length = |bytes: &[u8]| bytes.try_into().map(u32::from_le_bytes).unwrap_or_default();
        Ok(lengths.map(|lengths| lengths.chunks(4).map(length).collect()))
    }

    /// Takes note of when the directory was made, and of the number of its file system: files are what they were where that is
    /// another, as after a restart.
    pub fn know(&self, born_ns: i64, device: u64) -> Result<()> {
        let device = device as i64;
        let read = |row: Row<'_>| Ok((row.get::<i64>(0)?, row.get::<i64>(1)?));
        let known = self.database.first("SELECT born, device FROM root", &[], read)?;
        // It is asked about in every pass.
        if known == Some((born_ns, device)) {
            return Ok(());
        }
        if let Some((_, before)) = known.filter(|(_, before)| *before != device) {
            self.execute("UPDATE local SET device = ? WHERE device = ?", params![device, before])?;
        }
        let sql = "INSERT INTO root (one, born, device) VALUES (1, ?, ?)
            ON CONFLICT DO UPDATE SET born = excluded.born, device = excluded.device";
        self.execute(sql, params![born_ns, device]).map(drop)
    }

    /// How many nodes a side has.
    pub fn count(&self, side: Side) -> Result<i64> {
        match side {
            Side::Local => Ok(self.files.get()),
            Side::Remote => self.database.value("SELECT count(*) FROM remote", &[]),
        }
    }
}

/// Has rows be read until there are enough.
fn until(is_enough: bool) -> ControlFlow<()> {
    if is_enough { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
}
