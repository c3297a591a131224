//! Which directories of the space are not selected: what is in them is not kept on this device.
//!
//! A directory is known by its node, so that it stays unselected where somebody renames it, and by its path, for the day on
//! which the server gives it another node.

use super::{Store, id_of, number};
use crate::{
    error::{Result, plain},
    params,
    sql::Row,
    state::{Unselected, names_in, shown},
    system::{Class, Names},
};
use holdfast_client_sync::{Id, Place, Side};
use holdfast_core::ids::NodeId;
use std::collections::BTreeSet;

impl Store {
    pub(super) fn count_unselected(&self) -> Result<()> {
        let sql = "SELECT count(*) FROM unselected";
        self.unselected.set(self.database.value(sql, &[])?);
        Ok(())
    }

    /// Whether a node is in a directory that is not selected, or is one: on the server, in the synced directory.
    pub fn unselected_above(&self, id: Id) -> Result<(bool, bool)> {
        if self.unselected.get() == 0 {
            return Ok((false, false));
        }
        Ok((self.is_below_unselected(Side::Remote, id)?, self.is_below_unselected(Side::Local, id)?))
    }

    /// Whether nothing is to be done about a node: on one side or the other it is in a directory that is not selected.
    pub fn is_hidden(&self, id: Id) -> Result<bool> {
        let (there, here) = self.unselected_above(id)?;
        Ok(there || here)
    }

    fn is_below_unselected(&self, side: Side, id: Id) -> Result<bool> {
        let (mut at, mut above) = (id, BTreeSet::new());
        while at != Id::Root && above.insert(at) {
            // Into a directory that others have moved to where nothing is kept here, somebody may have put something here.
            if side == Side::Local && at != id && self.is_below_unselected(Side::Remote, at)? {
                return Ok(true);
            }
            let parent = match side {
                Side::Remote => self.remote(at)?.map(|remote| remote.place().parent),
                Side::Local => self.local(at)?.map(|local| local.place.parent),
            };
            let Some(parent) = parent else { return Ok(false) };
            let sql = "SELECT EXISTS (SELECT 1 FROM unselected WHERE id = ?)";
            if self.database.value(sql, params![number(at)])? {
                return Ok(true);
            }
            at = parent;
        }
        Ok(false)
    }

    /// The server's node at a place whose directory is not kept here.
    pub fn hidden_at(&self, place: &Place) -> Result<Option<Id>> {
        if self.unselected.get() == 0 {
            return Ok(None);
        }
        for id in self.ids_at(place)? {
            if self.unselected_above(id)?.0 {
                return Ok(Some(id));
            }
        }
        Ok(None)
    }

    /// Whether a local node has a place that is not selected, and stays for what the server does not have of it.
    pub fn is_left_behind(&self, place: &Place) -> Result<bool> {
        if self.unselected.get() == 0 {
            return Ok(false);
        }
        self.local_at(place)?.map_or(Ok(false), |(id, _)| self.is_hidden(id))
    }

    /// The server's directory of a path.
    fn remote_directory(&self, names: &[Vec<u8>]) -> Result<Option<Id>> {
        let mut at = Id::Root;
        for name in names {
            let ids = self.ids_at(&Place { parent: at, name: name.clone() })?;
            let mut directory = None;
            for id in ids {
                let is_one = self.remote(id)?.is_some_and(|remote| remote.file.is_none());
                directory = directory.or(is_one.then_some(id));
            }
            let Some(directory) = directory else { return Ok(None) };
            at = directory;
        }
        Ok(Some(at))
    }

    /// Has a directory be selected, or not. It is durable when this returns: what is missing on the disk must not be taken
    /// for deleted.
    ///
    /// # Errors
    /// Where the server has no such directory.
    pub fn select(&self, names: &[Vec<u8>], selected: bool) -> Result<()> {
        let path = names.join(&b'/');
        self.mark_left_of_gone()?;
        let Some(id) = self.remote_directory(names)?.filter(|id| *id != Id::Root) else {
            // One that is gone, or never was, need not be left out any longer.
            if selected && self.execute("DELETE FROM unselected WHERE path = ?", params![path])? > 0 {
                self.count_unselected()?;
                return self.keep_durably();
            }
            return plain(format!("the space has no folder {}", shown(names)));
        };
        self.rename_unselected()?;
        match selected {
            true => {
                self.execute("DELETE FROM unselected WHERE id = ? OR path = ?", params![number(id), path])?
            }
            false => {
                self.execute("INSERT OR REPLACE INTO unselected VALUES (?, ?)", params![path, number(id)])?
            }
        };
        self.count_unselected()?;
        self.mark(id)?;
        self.mark_inside(Side::Remote, id)?;
        self.mark_inside(Side::Local, id)?;
        self.keep_durably()
    }

    /// Has what stayed here be looked at again, of directories that were not selected and that the server no longer has: they
    /// are about to be forgotten, and then it is synced as anything else.
    fn mark_left_of_gone(&self) -> Result<()> {
        let sql = "SELECT id FROM unselected CROSS JOIN local USING (id)
            WHERE NOT EXISTS (SELECT 1 FROM remote WHERE remote.id = unselected.id)";
        for id in self.ids(sql, &[])? {
            self.mark(id)?;
            self.mark_inside(Side::Local, id)?;
        }
        Ok(())
    }

    /// Writes down what the directories are called now: another may have got the name of one.
    fn rename_unselected(&self) -> Result<()> {
        // Of one that is gone the path is left out still.
        self.execute("UPDATE unselected SET id = NULL WHERE id NOT IN (SELECT id FROM remote)", &[])?;
        let ids = self.ids("SELECT id FROM unselected WHERE id IS NOT NULL", &[])?;
        let now: Vec<(Id, Option<Names>)> =
            ids.into_iter().map(|id| Ok((id, self.remote_names(id)?))).collect::<Result<_>>()?;
        self.execute("DELETE FROM unselected WHERE id IS NOT NULL", &[])?;
        for (id, names) in now {
            let Some(names) = names else { continue };
            let values = params![names.join(&b'/'), number(id)];
            self.execute("INSERT OR REPLACE INTO unselected VALUES (?, ?)", values)?;
        }
        Ok(())
    }

    /// Has a directory not be selected that the server may not be known to have.
    pub fn unselect_unseen(&self, path: &[u8], node: Option<NodeId>) -> Result<()> {
        let id = match node {
            Some(node) => Some(Id::Known(node)),
            None => self.remote_directory(&names_in(path))?,
        };
        self.unselect(path, id)?;
        self.count_unselected()?;
        self.keep_durably()
    }

    /// What is not selected, as it is called now.
    pub fn unselected(&self) -> Result<Unselected> {
        let read = |row: Row<'_>| Ok((row.get::<Vec<u8>>(0)?, row.get::<Option<i64>>(1)?.map(id_of)));
        let mut found = Unselected::new();
        for (path, id) in self.database.all("SELECT path, id FROM unselected", &[], read)? {
            let now = id.map(|id| self.remote_names(id)).transpose()?.flatten();
            let node = id.and_then(|id| if let Id::Known(node) = id { Some(node) } else { None });
            found.insert(now.map_or(path, |names| names.join(&b'/')), node);
        }
        Ok(found)
    }

    /// Remembers by their paths alone what is not selected: the nodes will be others.
    pub(super) fn unselect_by_path(&self) -> Result<()> {
        let now = self.unselected()?;
        self.execute("DELETE FROM unselected", &[])?;
        for path in now.into_keys() {
            self.execute("INSERT OR IGNORE INTO unselected VALUES (?, NULL)", params![path])?;
        }
        self.count_unselected()
    }

    /// Writes down what a directory is called that is about to go from the server, if it is not selected: another may get the name.
    pub(super) fn note_last_name(&self, id: Id) -> Result<()> {
        let Some(names) = self.remote_names(id)? else { return Ok(()) };
        let sql = "UPDATE OR IGNORE unselected SET path = ? WHERE id = ?";
        self.execute(sql, params![names.join(&b'/'), number(id)]).map(drop)
    }

    /// Finds the nodes of what is known by its path alone, or whose node has gone; what somebody has made here is wanted here, and
    /// selected from now on. Whether there were any. It is done when the server was heard to the end, before anything is made of
    /// that, and is kept with that.
    pub fn find_unselected(&self) -> Result<bool> {
        if self.unselected.get() == 0 {
            return Ok(false);
        }
        let sql = "SELECT path FROM unselected WHERE NOT EXISTS (SELECT 1 FROM remote WHERE remote.id = unselected.id)
            AND NOT EXISTS (SELECT 1 FROM local WHERE local.id = unselected.id)";
        let mut is_any = false;
        for path in self.database.all(sql, &[], |row| row.get::<Vec<u8>>(0))? {
            let names = names_in(&path);
            let Some(id) = self.remote_directory(&names)? else { continue };
            let here = self.local_named(&names)?.map_or(Ok(None), |here| self.local(here))?;
            match here.is_some_and(|here| here.class == Class::Directory) {
                true => drop(self.execute("DELETE FROM unselected WHERE path = ?", params![path])?),
                false => self.unselect(&path, Some(id))?,
            }
            is_any = true;
        }
        self.count_unselected()?;
        Ok(is_any)
    }

    fn unselect(&self, path: &[u8], id: Option<Id>) -> Result<()> {
        self.execute("INSERT OR REPLACE INTO unselected VALUES (?, ?)", params![path, id.map(number)])?;
        let Some(id) = id else { return Ok(()) };
        self.mark(id)?;
        self.mark_inside(Side::Remote, id)
    }

    /// Open nodes about which nothing is to be done but to take them off the disk.
    pub fn hidden(&self) -> Result<Vec<Id>> {
        if self.unselected.get() == 0 {
            return Ok(Vec::new());
        }
        let mut hidden = Vec::new();
        self.each("SELECT id FROM open WHERE why IS NULL", &[], |id| {
            hidden.extend(self.is_hidden(id)?.then_some(id));
            Ok(())
        })?;
        Ok(hidden)
    }

    /// As [`Store::keep`], and no power cut takes it back.
    pub fn keep_durably(&self) -> Result<()> {
        self.database.batch("COMMIT; PRAGMA synchronous = FULL; BEGIN")?;
        // A transaction that writes something, so that there is something to be made durable.
        self.execute("UPDATE life SET pass = pass", &[])?;
        self.database.batch("COMMIT; PRAGMA synchronous = NORMAL; BEGIN")?;
        self.keep()
    }
}
