//! Which directories of the space are not selected: what is in them is not kept on this device.
//!
//! A directory is known by its node, so that it stays unselected where somebody renames it, and by its path, for the day on
//! which the server gives it another node.

use super::{Store, id_of, number};
use crate::{
    error::{Result, plain},
    state::{Unselected, names_in, shown},
    system::Names,
};
use holdfast_client_sync::{Id, Place, Side};
use holdfast_core::ids::NodeId;
use rusqlite::params;
use std::collections::BTreeSet;

impl Store {
    pub(super) fn count_unselected(&self) -> Result<()> {
        let sql = "SELECT count(*) FROM unselected";
        self.unselected.set(self.connection.query_row(sql, [], |row| row.get(0))?);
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
            if self.connection.prepare_cached(sql)?.query_row(params![number(at)], |row| row.get(0))? {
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
        let Some(id) = self.remote_directory(names)?.filter(|id| *id != Id::Root) else {
            // One that is gone, or never was, need not be left out any longer.
            if selected && self.execute("DELETE FROM unselected WHERE path = ?", params![path])? > 0 {
                self.count_unselected()?;
                return self.keep_durably();
            }
            return plain(format!("the space has no directory {}", shown(names)));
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

    /// Writes down what the directories are called now: another may have got the name of one.
    fn rename_unselected(&self) -> Result<()> {
        let ids = self.ids("SELECT id FROM unselected WHERE id IS NOT NULL", [])?;
        let now: Vec<(Id, Option<Names>)> =
            ids.into_iter().map(|id| Ok((id, self.remote_names(id)?))).collect::<Result<_>>()?;
        self.execute("DELETE FROM unselected WHERE id IS NOT NULL", [])?;
        for (id, names) in now {
            // One that is gone is not missed.
            let Some(names) = names else { continue };
            let values = params![names.join(&b'/'), number(id)];
            self.execute("INSERT OR REPLACE INTO unselected VALUES (?, ?)", values)?;
        }
        Ok(())
    }

    /// Has a directory not be selected that the server may not be known to have.
    pub fn unselect_unseen(&self, path: &[u8], node: Option<NodeId>) -> Result<()> {
        let node = node.map(|node| number(Id::Known(node)));
        self.execute("INSERT OR IGNORE INTO unselected VALUES (?, ?)", params![path, node])?;
        self.count_unselected()?;
        self.keep_durably()
    }

    /// What is not selected, as it is called now.
    pub fn unselected(&self) -> Result<Unselected> {
        let mut statement = self.connection.prepare_cached("SELECT path, id FROM unselected")?;
        let rows = statement
            .query_map([], |row| Ok((row.get::<_, Vec<u8>>(0)?, row.get::<_, Option<i64>>(1)?.map(id_of))))?;
        let mut found = Unselected::new();
        for row in rows {
            let (path, id) = row?;
            let now = id.map(|id| self.remote_names(id)).transpose()?.flatten();
            let node = id.and_then(|id| if let Id::Known(node) = id { Some(node) } else { None });
            found.insert(now.map_or(path, |names| names.join(&b'/')), node);
        }
        Ok(found)
    }

    /// Remembers by their paths alone what is not selected: the nodes will be others.
    pub(super) fn unselect_by_path(&self) -> Result<()> {
        let now = self.unselected()?;
        self.execute("DELETE FROM unselected", [])?;
        for path in now.into_keys() {
            self.execute("INSERT OR IGNORE INTO unselected VALUES (?, NULL)", params![path])?;
        }
        self.count_unselected()
    }

    /// Finds the nodes of what is known by its path alone. It is done when all names have been read, and before anything
    /// is made of them.
    pub fn find_unselected(&self) -> Result<()> {
        if self.unselected.get() == 0 {
            return Ok(());
        }
        let mut statement = self.connection.prepare_cached("SELECT path FROM unselected WHERE id IS NULL")?;
        let paths: Vec<Vec<u8>> =
            statement.query_map([], |row| row.get(0))?.collect::<std::result::Result<_, _>>()?;
        for path in paths {
            let Some(id) = self.remote_directory(&names_in(&path))? else { continue };
            self.execute("UPDATE unselected SET id = ? WHERE path = ?", params![number(id), path])?;
            self.mark(id)?;
            self.mark_inside(Side::Remote, id)?;
        }
        // It is kept with the list, when that is known to be of one moment.
        Ok(())
    }

    /// Open nodes about which nothing is to be done but to take them off the disk.
    pub fn hidden(&self) -> Result<Vec<Id>> {
        if self.unselected.get() == 0 {
            return Ok(Vec::new());
        }
        let mut hidden = Vec::new();
        self.each("SELECT id FROM open WHERE why IS NULL", [], |id| {
            hidden.extend(self.is_hidden(id)?.then_some(id));
            Ok(())
        })?;
        Ok(hidden)
    }

    /// As [`Store::keep`], and no power cut takes it back.
    pub fn keep_durably(&self) -> Result<()> {
        self.connection.execute_batch("COMMIT; PRAGMA synchronous = FULL; BEGIN")?;
        // A transaction that writes something, so that there is something to be made durable.
        self.execute("UPDATE life SET pass = pass", [])?;
        self.connection.execute_batch("COMMIT; PRAGMA synchronous = NORMAL; BEGIN")?;
        self.keep()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::{Remote, RemoteFile};

    fn store() -> (tempfile::TempDir, Store) {
        let dir = tempfile::tempdir().expect("a directory");
        let store = Store::open(&dir.path().join("trees.db")).expect("it opens");
        (dir, store)
    }

    fn hear(store: &Store, node: u64, parent: u64, name: &str, is_file: bool) {
        let file = RemoteFile {
            version: 1,
            bytes: 0,
            mtime_ns: 0,
            content: Some([0; 32]),
            executable: false,
            link: false,
        };
        let remote = Remote { parent, name: name.as_bytes().to_vec(), file: is_file.then_some(file) };
        store.hear(node, Some(&remote)).expect("it is written");
    }

    fn known(node: u64) -> Id {
        Id::Known(NodeId(node))
    }

    fn path(text: &str) -> Names {
        text.split('/').map(|name| name.as_bytes().to_vec()).collect()
    }

    #[test]
    fn a_directory_stays_unselected_wherever_it_is_moved_and_after_another_start() {
        let (dir, store) = store();
        hear(&store, 1, 0, "big", false);
        hear(&store, 2, 1, "film", true);
        hear(&store, 3, 0, "small", true);
        assert!(store.select(&path("none"), false).is_err());
        assert!(store.select(&path("small"), false).is_err(), "a file is no directory");
        store.select(&path("big"), false).expect("it is there");
        drop(store);
        let store = Store::open(&dir.path().join("trees.db")).expect("it opens");
        let hidden = |store: &Store| [1, 2, 3].map(|node| store.is_hidden(known(node)).expect("it reads"));
        assert_eq!(hidden(&store), [true, true, false]);
        hear(&store, 1, 0, "huge", false);
        assert_eq!(hidden(&store), [true, true, false]);
        let unselected =
            |store: &Store| -> Vec<Vec<u8>> { store.unselected().expect("it reads").into_keys().collect() };
        assert_eq!(unselected(&store), [b"huge"]);
        // What leaves it is seen again, and what comes into it is not.
        hear(&store, 2, 0, "film", true);
        hear(&store, 3, 1, "small", true);
        assert_eq!(hidden(&store), [true, false, true]);
        // Another that gets its name is another.
        hear(&store, 4, 0, "big", false);
        store.select(&path("big"), false).expect("it is there");
        assert_eq!(unselected(&store), [b"big".to_vec(), b"huge".to_vec()]);
        store.select(&path("big"), true).expect("it is there");
        store.select(&path("huge"), true).expect("it is there");
        assert_eq!(hidden(&store), [false; 3]);
    }

    #[test]
    fn another_server_with_the_same_paths_has_the_same_unselected() {
        let (_dir, store) = store();
        hear(&store, 1, 0, "a", false);
        hear(&store, 2, 1, "b", false);
        store.select(&path("a/b"), false).expect("it is there");
        store.forget().expect("it is written");
        hear(&store, 7, 0, "a", false);
        hear(&store, 8, 7, "b", false);
        hear(&store, 9, 8, "file", true);
        assert!(!store.is_hidden(known(8)).expect("it reads"), "not before the list is whole");
        store.find_unselected().expect("it is written");
        assert!(store.is_hidden(known(8)).expect("it reads") && store.is_hidden(known(9)).expect("it reads"));
        assert!(!store.is_hidden(known(7)).expect("it reads"));
    }
}
