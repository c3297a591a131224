//! What a scan has to remember while it lasts, which grows with the tree: directories to be listed, names to be sorted, nodes
//! that are missed. These are temporary tables, which SQLite moves to a file of its own when they outgrow a small cache.

use super::{PAGE, Store, class_number, class_of, id_of, number, until};
use crate::{error::Result, params, sql::Row, system::Stat};
use holdfast_client_sync::{Id, Place};
use std::cell::Cell;

pub(super) const TABLES: &str = "
    PRAGMA temp.auto_vacuum = FULL;
    CREATE TEMP TABLE looks (
        turn INTEGER PRIMARY KEY, directory INTEGER NOT NULL, name BLOB NOT NULL, deep INTEGER NOT NULL,
        UNIQUE (directory, name, deep)
    ) STRICT;
    CREATE TEMP TABLE unsorted (name BLOB NOT NULL) STRICT;
    CREATE TEMP TABLE contested (
        parent INTEGER NOT NULL, name BLOB NOT NULL, class INTEGER NOT NULL, inode INTEGER NOT NULL,
        device INTEGER NOT NULL, size INTEGER NOT NULL, mtime INTEGER NOT NULL, ctime INTEGER NOT NULL,
        executable INTEGER NOT NULL, owner INTEGER UNIQUE, UNIQUE (parent, name)
    ) STRICT;
    CREATE TEMP TABLE missing (id INTEGER PRIMARY KEY, listed_in INTEGER) STRICT;
    CREATE INDEX temp.missing_listed ON missing (listed_in);
";

/// What has to be looked at.
pub enum Look {
    /// What has a name in a directory.
    Name(Place),
    /// All that is in a directory; where it is deep, in all directories below, too.
    Directory { id: Id, deep: bool },
}

/// Something on the disk whose name another node had.
pub struct Contested {
    pub place: Place,
    pub stat: Stat,
    /// The node that was moved there, once that is known.
    pub owner: Option<Id>,
    row: i64,
}

fn contested_of(row: Row<'_>) -> Result<Contested> {
    let stat = Stat {
        class: class_of(row.get(2)?),
        inode: row.get::<i64>(3)? as u64,
        device: row.get::<i64>(4)? as u64,
        size: row.get::<i64>(5)? as u64,
        // Only the one of them is asked for by which it is known.
        mtime_ns: row.get(6)?,
        born_ns: row.get(6)?,
        ctime_ns: row.get(7)?,
        executable: row.get(8)?,
    };
    let place = Place { parent: id_of(row.get(0)?), name: row.get(1)? };
    Ok(Contested { place, stat, owner: row.get::<Option<i64>>(9)?.map(id_of), row: row.get(10)? })
}

/// The memory of one scan. All errors are the database's.
pub struct Scratch<'a> {
    store: &'a Store,
    /// The turns of the last look that was asked for, and of the last one that was taken.
    asked: Cell<i64>,
    taken: Cell<i64>,
}

impl Store {
    /// Begins a scan. One that has failed before is forgotten.
    pub fn scratch(&self) -> Result<Scratch<'_>> {
        let scratch = Scratch { store: self, asked: Cell::new(0), taken: Cell::new(0) };
        scratch.clear().map(|()| scratch)
    }
}

impl Scratch<'_> {
    /// Gives its room back.
    pub fn clear(&self) -> Result<()> {
        let all =
            ["DELETE FROM looks", "DELETE FROM unsorted", "DELETE FROM contested", "DELETE FROM missing"];
        all.into_iter().try_for_each(|sql| self.store.execute(sql, &[]).map(drop))
    }

    /// Has something be looked at behind all else, unless that was asked for before.
    pub fn ask(&self, look: Look) -> Result<()> {
        self.queue("INSERT OR IGNORE INTO looks VALUES (?, ?, ?, ?)", look)
    }

    /// The same of a name, though it was looked at.
    pub fn ask_again(&self, place: Place) -> Result<()> {
        self.queue("INSERT OR REPLACE INTO looks VALUES (?, ?, ?, ?)", Look::Name(place))
    }

    fn queue(&self, sql: &str, look: Look) -> Result<()> {
        let (directory, name, deep) = match look {
            Look::Name(Place { parent, name }) => (parent, name, false),
            // Nothing has an empty name.
            Look::Directory { id, deep } => (id, Vec::new(), deep),
        };
        let turn = self.asked.get() + 1;
        if self.store.execute(sql, params![turn, number(directory), name, deep])? > 0 {
            self.asked.set(turn);
        }
        Ok(())
    }

    pub fn has_looks(&self) -> bool {
        self.taken.get() < self.asked.get()
    }

    /// What is to be looked at next.
    pub fn take_look(&self) -> Result<Option<Look>> {
        let sql = "SELECT turn, directory, name, deep FROM looks WHERE turn > ? ORDER BY turn LIMIT 1";
        let read = |row: Row<'_>| {
            self.taken.set(row.get(0)?);
            let (id, name): (Id, Vec<u8>) = (id_of(row.get(1)?), row.get(2)?);
            Ok(match name.is_empty() {
                true => Look::Directory { id, deep: row.get(3)? },
                false => Look::Name(Place { parent: id, name }),
            })
        };
        self.store.database.first(sql, params![self.taken.get()], read)
    }

    /// Reads all `names`, and then gives them to `take` in order, some at a time. The last time it is told so, and may get none.
    /// The first error of either ends it.
    pub fn sort<E>(
        &self,
        mut names: impl Iterator<Item = std::result::Result<Vec<u8>, E>>,
        mut take: impl FnMut(Vec<Vec<u8>>, bool) -> Result<std::result::Result<(), E>>,
    ) -> Result<std::result::Result<(), E>> {
        let mut page = match names.by_ref().take(PAGE).collect::<std::result::Result<Vec<_>, E>>() {
            Ok(page) => page,
            Err(error) => return Ok(Err(error)),
        };
        if page.len() < PAGE {
            page.sort_unstable();
            return take(page, true);
        }
        self.store.execute("DELETE FROM unsorted", &[])?;
        for name in page.drain(..).map(Ok).chain(names) {
            match name {
                Ok(name) => self.store.execute("INSERT INTO unsorted VALUES (?)", params![name])?,
                Err(error) => return Ok(Err(error)),
            };
        }
        let mut taken = Ok(());
        self.store.database.query("SELECT name FROM unsorted ORDER BY name", &[], &mut |row| {
            page.push(row.get(0)?);
            if page.len() == PAGE {
                taken = take(std::mem::take(&mut page), false)?;
            }
            Ok(until(taken.is_err()))
        })?;
        if taken.is_ok() { take(page, true) } else { Ok(taken) }
    }

    /// Takes note of something whose name another node had. What was there at an earlier look is no longer.
    pub fn contest(&self, place: &Place, stat: &Stat) -> Result<()> {
        let values = params![
            number(place.parent),
            place.name,
            class_number(stat.class),
            stat.inode as i64,
            stat.device as i64,
            stat.size as i64,
            stat.dated_ns(),
            stat.ctime_ns,
            stat.executable
        ];
        self.store
            .execute("INSERT OR REPLACE INTO contested VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, NULL)", values)
            .map(drop)
    }

    /// Goes through all that is contested, in the order in which it was found.
    pub fn each_contested(&self, mut then: impl FnMut(Contested) -> Result<()>) -> Result<()> {
        let sql = "SELECT *, rowid FROM contested WHERE rowid > ? ORDER BY rowid LIMIT 1";
        let mut after = 0;
        while let Some(next) = self.store.database.first(sql, params![after], contested_of)? {
            after = next.row;
            then(next)?;
        }
        Ok(())
    }

    /// Says which node was moved to a contested place. Of several places of one node, all but the first are let be.
    pub fn award(&self, contested: &Contested, owner: Id) -> Result<()> {
        let sql = "UPDATE OR IGNORE contested SET owner = ? WHERE rowid = ?";
        match self.store.execute(sql, params![number(owner), contested.row])? {
            0 => self.let_be(contested),
            _ => Ok(()),
        }
    }

    /// Whether a node was moved to a contested place.
    pub fn is_awarded(&self, id: Id) -> Result<bool> {
        self.store
            .database
            .value("SELECT EXISTS (SELECT 1 FROM contested WHERE owner = ?)", params![number(id)])
    }

    /// Says that no node was moved to a contested place after all.
    pub fn disown(&self, contested: &Contested) -> Result<()> {
        self.store
            .execute("UPDATE contested SET owner = NULL WHERE rowid = ?", params![contested.row])
            .map(drop)
    }

    /// Has nothing become of a contested place.
    pub fn let_be(&self, contested: &Contested) -> Result<()> {
        self.store.execute("DELETE FROM contested WHERE rowid = ?", params![contested.row]).map(drop)
    }

    /// Forgets the contested places that nodes were moved to. Whether there were any.
    pub fn end_awarded(&self) -> Result<bool> {
        Ok(self.store.execute("DELETE FROM contested WHERE owner IS NOT NULL", &[])? > 0)
    }

    /// Forgets all that is contested. Whether anything was.
    pub fn end_contests(&self) -> Result<bool> {
        Ok(self.store.execute("DELETE FROM contested", &[])? > 0)
    }

    /// Takes note of a node that is not where it was: by its name, or in the listing of a directory.
    pub fn note_missing(&self, id: Id, listed_in: Option<Id>) -> Result<()> {
        let values = params![number(id), listed_in.map(number)];
        self.store.execute("INSERT OR IGNORE INTO missing VALUES (?, ?)", values).map(drop)
    }

    /// Takes back what was missed in a listing that broke: it may be in the rest, by another name.
    pub fn distrust(&self, listed_in: Id) -> Result<()> {
        self.store.execute("DELETE FROM missing WHERE listed_in = ?", params![number(listed_in)]).map(drop)
    }

    /// Goes through all that is missed, and forgets it.
    pub fn take_missing(&self, then: impl FnMut(Id) -> Result<()>) -> Result<()> {
        self.store.each("SELECT id FROM missing", &[], then)?;
        self.store.execute("DELETE FROM missing", &[]).map(drop)
    }
}
