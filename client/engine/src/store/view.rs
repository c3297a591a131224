//! Reads a folder's database from another process, without waking or waiting for its engine.

use super::{Store, id_of};
use crate::{
    disk::Disk,
    engine::HOLDS_IGNORED,
    error::{Result, at},
    ignored::Ignored,
    params,
    sql::Database,
    state::{Local, shown},
    system::{Class, Stat},
};
use holdfast_client_sync::{Id, Place};
use std::{cell::Cell, collections::BTreeSet};

/// With more unsynced files than this, every folder counts as unsynced, because following them all upwards takes too long.
const TRACED_MAX: usize = 20_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Status {
    /// The server has a file's present content. For a folder, no change below it is known.
    Synced,
    Unsynced,
    Ignored,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Direction {
    Upload,
    Download,
    DeleteHere,
    DeleteThere,
}

/// A file that is still to be synced.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct Transfer {
    pub path: String,
    pub direction: Direction,
    pub bytes: Option<u64>,
}

/// A file or folder as the server last reported it.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Known {
    /// The number in the space's `Changes`.
    pub space_id: u64,
    /// Below the top of the synced or mounted space.
    pub path: Vec<u8>,
    /// `None` for that top.
    pub node: Option<u64>,
    /// `None` for a folder.
    pub version: Option<u64>,
}

/// One snapshot of the database. Drop it soon, because the engine's log grows meanwhile.
pub struct View(Store);

impl View {
    /// # Errors
    /// If the database cannot be read.
    pub fn open(database: Box<dyn Database>) -> Result<Self> {
        database.batch("BEGIN")?;
        let (files, listing, unselected, kept) = (Cell::new(0), Cell::new(0), Cell::new(0), Cell::default());
        Ok(Self(Store { database, files, listing, unselected, kept, recent: Default::default() }))
    }

    /// The status of `entries`, which are in `folder` now.
    ///
    /// # Errors
    /// If the database cannot be read.
    pub fn statuses(&self, folder: &[Vec<u8>], entries: &[(Vec<u8>, Stat)]) -> Result<Vec<Status>> {
        let (ignored, parent) = (Ignored::new(self.0.rules()?), self.0.local_named(folder)?);
        let unsynced = self.unsynced()?;
        let status = |(name, stat): &(Vec<u8>, Stat)| {
            let is_folder = stat.class == Class::Directory;
            if ignored.has(&[folder, std::slice::from_ref(name)].concat(), is_folder) {
                return Ok(Status::Ignored);
            }
            let known = parent.map(|parent| self.0.local_at(&Place { parent, name: name.clone() }));
            let Some((id, local)) = known.transpose()?.flatten() else { return Ok(Status::Unsynced) };
            let is_settled = match is_folder {
                true => unsynced.as_ref().is_some_and(|unsynced| !unsynced.contains(&id)),
                false => is_unchanged(&local, stat) && !local.unread && !self.0.is_unsettled(id)?,
            };
            let content = self.0.remote(id)?.map(|remote| remote.file.and_then(|file| file.content));
            let is_synced = is_settled && local.class == stat.class && content == Some(local.content);
            Ok(if is_synced { Status::Synced } else { Status::Unsynced })
        };
        entries.iter().map(status).collect()
    }

    /// The unsynced nodes and the folders above them, on either side. `None` if there are too many.
    fn unsynced(&self) -> Result<Option<BTreeSet<Id>>> {
        let count = "SELECT count(*) FROM (SELECT 1 FROM open LIMIT ?)";
        if self.0.database.value::<usize>(count, params![TRACED_MAX])? == TRACED_MAX {
            return Ok(None);
        }
        let sql = "WITH RECURSIVE above (id) AS (
                SELECT id FROM open WHERE why IS NULL OR NOT instr(why, ?) UNION SELECT parent FROM skipped
                UNION SELECT parent FROM above CROSS JOIN local USING (id)
                UNION SELECT parent FROM above CROSS JOIN remote USING (id)
            ) SELECT id FROM above";
        Ok(Some(self.0.ids(sql, params![HOLDS_IGNORED])?.into_iter().collect()))
    }

    /// What the server last had for the file or folder that is at `path` now.
    ///
    /// # Errors
    /// If the database or the disk cannot be read.
    pub fn on_server(&self, disk: &Disk, path: &[Vec<u8>]) -> Result<Option<Known>> {
        let space_id = self.0.life()?.space;
        if path.is_empty() {
            return Ok(Some(Known { space_id, path: Vec::new(), node: None, version: None }));
        }
        let Some(id @ Id::Known(node)) = self.0.local_named(path)? else { return Ok(None) };
        let known = self.0.local(id)?.zip(disk.stat(path).map_err(at(shown(path)))?);
        // Another file may have taken the name since the last scan.
        let is_same = known.is_some_and(|(local, stat)| match stat.class {
            Class::Directory if disk.has_lasting_inodes() => {
                (local.info.inode, local.info.mtime_ns) == (stat.inode, stat.dated_ns())
            }
            Class::Directory => local.class == Class::Directory,
            Class::File | Class::Link | Class::Other => is_unchanged(&local, &stat),
        });
        let version = self.0.remote(id)?.and_then(|remote| remote.file).map(|file| file.version);
        let names = self.0.remote_names(id)?.filter(|_| is_same);
        Ok(names.map(|names| Known { space_id, path: names.join(&b'/'), node: Some(node.0), version }))
    }

    /// Some of the files that are still to be synced.
    ///
    /// # Errors
    /// If the database cannot be read.
    pub fn transfers(&self, limit: usize) -> Result<Vec<Transfer>> {
        let sql = "SELECT open.id, local.size, remote.bytes, synced.id IS NOT NULL, remote.content IS NOT synced.content
            FROM open LEFT JOIN local USING (id) LEFT JOIN remote USING (id) LEFT JOIN synced USING (id)
            WHERE (why IS NULL OR synced.id IS NOT NULL AND (local.id IS NULL OR remote.id IS NULL))
                AND (local.class != 0 OR remote.version IS NOT NULL) AND (local.unread OR local.content IS NOT remote.content)
            LIMIT ?";
        let rows = self.0.database.all(sql, params![limit], |row| {
            let (here, there): (Option<i64>, Option<i64>) = (row.get(1)?, row.get(2)?);
            let (direction, bytes) = match (here, there, row.get(3)?, row.get(4)?) {
                (Some(_), None, true, _) => (Direction::DeleteHere, None),
                (None, _, true, false) => (Direction::DeleteThere, None),
                (_, Some(_), _, true) => (Direction::Download, there),
                _ => (Direction::Upload, here),
            };
            Ok((id_of(row.get(0)?), direction, bytes.map(i64::cast_unsigned)))
        })?;
        let name = |(id, direction, bytes)| Ok(Transfer { path: self.0.shown_path(id)?, direction, bytes });
        rows.into_iter().map(name).collect()
    }

    /// The conflicted copies, as far as lists go. It reads the name of every file.
    ///
    /// # Errors
    /// If the database cannot be read.
    pub fn copies(&self) -> Result<Vec<String>> {
        self.0.copies()
    }

    /// Whether the user may only view the space.
    ///
    /// # Errors
    /// If the database cannot be read.
    pub fn is_read_only(&self) -> Result<bool> {
        Ok(self.0.read_only_state()?.is_some_and(|(is_read_only, _)| is_read_only))
    }

    /// # Errors
    /// If the database cannot be read.
    pub fn unselected(&self) -> Result<Vec<String>> {
        Ok(self.0.unselected()?.into_keys().map(|path| shown(&[path])).collect())
    }
}

/// Inodes are not compared, because some file systems make them up at each mount.
fn is_unchanged(local: &Local, stat: &Stat) -> bool {
    let info = &local.info;
    (info.size, info.mtime_ns, info.ctime_ns) == (stat.size, stat.mtime_ns, stat.ctime_ns)
}
