//! The server's names, as far as they were heard of, and which of them a directory can hold.

use super::{Store, id_of, number, until};
use crate::{
    error::Result,
    params,
    sql::Row,
    state::{Remote, RemoteFile},
    system::Names,
};
use holdfast_client_sync::{Id, Node, Place, Side};
use holdfast_core::ids::NodeId;
use std::collections::BTreeSet;

const REMOTE: &str = "id, parent, name, version, bytes, mtime, content, executable, link";

fn remote_of(row: Row<'_>) -> Result<(Id, Remote)> {
    let file = match row.get::<Option<i64>>(3)? {
        Some(version) => Some(RemoteFile {
            version: version as u64,
            bytes: row.get::<i64>(4)? as u64,
            mtime_ns: row.get(5)?,
            content: row.get(6)?,
            executable: row.get(7)?,
            link: row.get(8)?,
        }),
        None => None,
    };
    let parent = row.get::<i64>(1)? >> 1;
    Ok((id_of(row.get(0)?), Remote { parent: parent as u64, name: row.get(2)?, file }))
}

fn known(node: u64) -> Id {
    Id::Known(NodeId(node))
}

impl Store {
    /// What the server has of a node, whether a directory can hold it or not.
    pub fn remote(&self, id: Id) -> Result<Option<Remote>> {
        let sql = format!("SELECT {REMOTE} FROM remote WHERE id = ?");
        Ok(self.database.first(&sql, params![number(id)], remote_of)?.map(|(_, remote)| remote))
    }

    /// The names down to a node of the server's; `None` where not all of them are known.
    pub fn remote_names(&self, id: Id) -> Result<Option<Names>> {
        let (mut names, mut at, mut above) = (Names::new(), id, BTreeSet::new());
        while at != Id::Root {
            let Some(remote) = self.remote(at)?.filter(|_| above.insert(at)) else { return Ok(None) };
            at = remote.place().parent;
            names.push(remote.name);
        }
        names.reverse();
        Ok(Some(names))
    }

    /// Takes note of what the server has of a node by now.
    pub fn hear(&self, node: u64, now: Option<&Remote>) -> Result<()> {
        let id = known(node);
        let before = self.remote(id)?;
        if before.as_ref() == now {
            let sql = "UPDATE remote SET listing = ?1 WHERE id = ?2 AND listing <> ?1";
            return self.execute(sql, params![self.listing.get(), number(id)]).map(drop);
        }
        self.others_at(id, before.as_ref())?;
        let was_hidden = self.unselected_above(id)?.0;
        let directory_goes = now.is_none() && before.as_ref().is_some_and(|before| before.file.is_none());
        if directory_goes && was_hidden {
            self.note_last_name(id)?;
        }
        match now {
            Some(remote) => self.put_remote(id, remote)?,
            None => drop(self.execute("DELETE FROM remote WHERE id = ?", params![number(id)])?),
        }
        if directory_goes {
            self.forget_directory_time(id)?;
        }
        self.mark(id)?;
        if let Some(Ok(node)) = now.map(Remote::node) {
            self.recognise(id, &node)?;
        }
        self.others_at(id, now)?;
        // What is in a directory is to be seen or not as the directory is.
        let held = |remote: Option<&Remote>| remote.is_some_and(|remote| remote.node().is_ok());
        if held(before.as_ref()) != held(now) || was_hidden != self.unselected_above(id)?.0 {
            self.mark_inside(Side::Remote, id)?;
        }
        Ok(())
    }

    fn put_remote(&self, id: Id, remote: &Remote) -> Result<()> {
        let file = remote.file;
        let values = params![
            number(id),
            number(known(remote.parent)),
            remote.name,
            file.map(|file| file.version as i64),
            file.map_or(0, |file| file.bytes as i64),
            file.map_or(0, |file| file.mtime_ns),
            file.and_then(|file| file.content),
            file.is_some_and(|file| file.executable),
            file.is_some_and(|file| file.link),
            self.listing.get()
        ];
        self.execute("INSERT OR REPLACE INTO remote VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)", values).map(drop)
    }

    /// Marks other nodes of a name: one of them is seen, and which that is may have changed.
    fn others_at(&self, id: Id, remote: Option<&Remote>) -> Result<()> {
        let Some(remote) = remote else { return Ok(()) };
        let others: Vec<Id> =
            self.ids_at(&remote.place())?.into_iter().filter(|other| *other != id).collect();
        if others.is_empty() {
            return Ok(());
        }
        for other in others.into_iter().chain([id]) {
            self.mark(other)?;
            self.mark_inside(Side::Remote, other)?;
        }
        Ok(())
    }

    /// Marks all that a side has in a directory, however deep.
    pub fn mark_inside(&self, side: Side, id: Id) -> Result<()> {
        if !self.has_inside(side, id)? {
            return Ok(());
        }
        // In the middle of what is heard directories may seem to be in each other: a union ends all the same.
        let sql = format!(
            "WITH RECURSIVE inside (id) AS (SELECT id FROM {0} WHERE parent = ?
                UNION SELECT {0}.id FROM inside CROSS JOIN {0} ON {0}.parent = inside.id)
            INSERT OR REPLACE INTO open SELECT id, 0, 0, NULL FROM inside",
            table_of(side)
        );
        self.execute(&sql, params![number(id)]).map(drop)
    }

    /// Whether a side has anything in a directory.
    pub fn has_inside(&self, side: Side, id: Id) -> Result<bool> {
        let sql = format!("SELECT EXISTS (SELECT 1 FROM {} WHERE parent = ?)", table_of(side));
        self.database.value(&sql, params![number(id)])
    }

    /// Begins a list of all names.
    pub fn begin_listing(&self) -> Result<()> {
        self.listing.set(self.listing.get() + 1);
        self.execute("UPDATE life SET listing = ?", params![self.listing.get()]).map(drop)
    }

    /// Forgets what is not in the list that was begun.
    pub fn end_listing(&self) -> Result<()> {
        self.each("SELECT id FROM remote WHERE listing <> ?", params![self.listing.get()], |id| match id {
            Id::Known(NodeId(node)) => self.hear(node, None),
            Id::Root | Id::Fresh(_) => Ok(()),
        })
    }

    /// All nodes that the server has of a name, whether a directory can hold them or not.
    pub fn ids_at(&self, place: &Place) -> Result<Vec<Id>> {
        let sql = "SELECT id FROM remote WHERE parent = ? AND name = ? ORDER BY id";
        self.ids(sql, params![number(place.parent), place.name])
    }

    /// The node that has a name: of several, a directory can hold the eldest.
    pub fn remote_at(&self, place: &Place) -> Result<Option<Id>> {
        for id in self.ids_at(place)? {
            if self.remote(id)?.is_some_and(|remote| remote.node().is_ok()) {
                return Ok(Some(id));
            }
        }
        Ok(None)
    }

    /// What the server has of a node, if a directory can hold it.
    ///
    /// # Errors
    /// In it: why none can.
    pub fn seen(&self, id: Id) -> Result<std::result::Result<Option<Node>, &'static str>> {
        let node = match self.seen_by_itself(id)? {
            Ok(Some(node)) => node,
            other => return Ok(other),
        };
        let (mut at, mut above) = (node.place.parent, BTreeSet::new());
        while at != Id::Root {
            at = match self.seen_by_itself(at)? {
                // Until all is heard, directories may seem to be in each other.
                Ok(Some(directory)) if directory.kind.is_directory() && above.insert(at) => {
                    directory.place.parent
                }
                Ok(_) => return Ok(Err("its parent folder has not been received from the server yet")),
                Err(_) => return Ok(Err("its parent folder is not synced")),
            };
        }
        Ok(Ok(Some(node)))
    }

    /// As [`Store::seen`], whatever becomes of the directory that it is in.
    fn seen_by_itself(&self, id: Id) -> Result<std::result::Result<Option<Node>, &'static str>> {
        let Some(remote) = self.remote(id)? else { return Ok(Ok(None)) };
        match remote.node() {
            Ok(node) if self.remote_at(&node.place)? == Some(id) => Ok(Ok(Some(node))),
            Ok(_) => Ok(Err("another file or folder on the server has the same name: rename one of them")),
            Err(why) => Ok(Err(why)),
        }
    }

    /// The nodes in a directory of a side whose names begin so.
    pub fn inside(&self, side: Side, parent: Id, prefix: &[u8]) -> Result<Vec<Id>> {
        let table = table_of(side);
        let sql = format!("SELECT id, name FROM {table} WHERE parent = ? AND name >= ? ORDER BY name, id");
        let mut found = Vec::new();
        self.database.query(&sql, params![number(parent), prefix], &mut |row| {
            let begins = row.get::<Vec<u8>>(1)?.starts_with(prefix);
            found.extend(begins.then_some(id_of(row.get(0)?)));
            Ok(until(!begins))
        })?;
        Ok(found)
    }
}

fn table_of(side: Side) -> &'static str {
    match side {
        Side::Local => "local",
        Side::Remote => "remote",
    }
}
