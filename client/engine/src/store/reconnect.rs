//! Queries for a folder that reconnects to the server: as an old copy, after a loss of access, or after deleted files
//! were restored.

use super::{PAGE, Store, id_of, number};
use crate::{error::Result, params};
use holdfast_client_sync::{Base, Id, Place, Side};
use holdfast_core::ids::NodeId;
use std::collections::BTreeSet;

/// The first node id that is reserved for local use. The server counts its ids up from one and never reaches it.
const UNUSED_NODES: u64 = 1 << 61;

impl Store {
    /// Records that local files with an id above `after` must still be compared with the server's history.
    pub fn compare_after(&self, after: Id) -> Result<()> {
        self.execute("INSERT OR REPLACE INTO comparison VALUES (1, ?)", params![number(after)]).map(drop)
    }

    /// The last id that was compared with the server's history; `None` if no comparison is pending.
    pub fn comparison(&self) -> Result<Option<Id>> {
        Ok(self.ids("SELECT last FROM comparison", &[])?.pop())
    }

    pub fn end_comparison(&self) -> Result<()> {
        self.execute("DELETE FROM comparison", &[]).map(drop)
    }

    /// Files and links that have never been synced, and have not changed since the folder was linked.
    pub fn brought_along(&self, after: Id, limit: usize) -> Result<Vec<Id>> {
        let sql = "SELECT id FROM local WHERE id > ? AND id & 1 = 1 AND class != 0
            AND NOT EXISTS (SELECT 1 FROM linked WHERE at < ctime) ORDER BY id LIMIT ?";
        self.ids(sql, params![number(after), limit])
    }

    /// The server's node with the id of a local node, or else with its path.
    pub fn counterpart(&self, id: Id) -> Result<Option<Id>> {
        let (mut names, mut at) = (Vec::new(), id);
        while at != Id::Root && self.remote(at)?.is_none() {
            let Some(local) = self.local(at)? else { return Ok(None) };
            names.push(local.place.name);
            at = local.place.parent;
        }
        for name in names.into_iter().rev() {
            let Some(next) = self.remote_at(&Place { parent: at, name })? else { return Ok(None) };
            at = next;
        }
        Ok(Some(at))
    }

    /// Whether the [`counterpart`](Self::counterpart) of a local node is a directory.
    pub fn has_remote_directory(&self, id: Id) -> Result<bool> {
        let Some(other) = self.counterpart(id)? else { return Ok(false) };
        Ok(self.remote(other)?.is_some_and(|remote| remote.file.is_none()))
    }

    /// Gives a local node the id of the server's `node`, and records its present state as the last synced one.
    pub fn adopt(&self, id: Id, node: Id) -> Result<()> {
        let Some(here) = self.local(id)?.and_then(|local| local.node()) else { return Ok(()) };
        self.call(id, node)?;
        self.close(id)?;
        self.set_base(node, Some(&Base::from(here)))
    }

    /// Records that a local file's content was only found in the server's history.
    pub fn add_matched(&self, id: Id) -> Result<()> {
        let sql =
            "INSERT OR IGNORE INTO matched SELECT content FROM local WHERE id = ? AND content IS NOT NULL";
        self.execute(sql, params![number(id)]).map(drop)
    }

    pub fn is_matched(&self, content: [u8; 32]) -> Result<bool> {
        self.database.value("SELECT EXISTS (SELECT 1 FROM matched WHERE content = ?)", params![content])
    }

    /// Removes the matched content hashes that no pending node refers to.
    pub fn forget_settled_matches(&self) -> Result<()> {
        if !self.database.value::<bool>("SELECT EXISTS (SELECT 1 FROM matched)", &[])? {
            return Ok(());
        }
        let sql = "DELETE FROM matched WHERE content NOT IN (
            SELECT content FROM open CROSS JOIN local ON local.id = open.id WHERE content IS NOT NULL
            UNION ALL SELECT content FROM open CROSS JOIN synced ON synced.id = open.id WHERE content IS NOT NULL)";
        self.execute(sql, &[]).map(drop)
    }

    /// Marks the parent directories of adopted files as deleted on the server if the server lacks them, with their
    /// subdirectories. The merge keeps any of them that is not empty.
    pub fn adopt_deleted_directories(&self) -> Result<()> {
        let adopt = |id: Id| match id {
            Id::Fresh(fresh) => self.adopt(id, Id::Known(NodeId(UNUSED_NODES + fresh))),
            Id::Root | Id::Known(_) => Ok(()),
        };
        let around = format!(
            "SELECT id FROM local WHERE id > ? AND id & 1 = 1 AND class = 0
            AND EXISTS (SELECT 1 FROM local AS inside WHERE inside.parent = local.id AND inside.id & 1 = 0)
            ORDER BY id LIMIT {PAGE}"
        );
        let mut after = Id::Root;
        loop {
            let page = self.ids(&around, params![number(after)])?;
            let Some(last) = page.last() else { break };
            after = *last;
            for mut at in page {
                while matches!(at, Id::Fresh(_)) && !self.has_remote_directory(at)? && !self.is_hidden(at)? {
                    let Some(local) = self.local(at)? else { break };
                    adopt(at)?;
                    at = local.place.parent;
                }
            }
        }
        let inside =
            format!("SELECT id FROM local WHERE parent >= ? AND id & 1 = 1 AND class = 0 LIMIT {PAGE}");
        loop {
            let page = self.ids(&inside, params![number(Id::Known(NodeId(UNUSED_NODES)))])?;
            if page.is_empty() {
                return Ok(());
            }
            page.into_iter().try_for_each(adopt)?;
        }
    }

    /// Whether access was interrupted since the folder was last synced.
    pub fn was_access_lost(&self) -> Result<bool> {
        self.database.value("SELECT EXISTS (SELECT 1 FROM access_lost)", &[])
    }

    pub fn set_access_lost(&self, is_lost: bool) -> Result<()> {
        let sql =
            if is_lost { "INSERT OR IGNORE INTO access_lost VALUES (1)" } else { "DELETE FROM access_lost" };
        self.execute(sql, &[]).map(drop)
    }

    /// The numbers of the user's shares, as the server last reported them.
    pub fn grants(&self) -> Result<BTreeSet<u64>> {
        let numbers = self.database.all("SELECT number FROM grants", &[], |row| row.get::<i64>(0))?;
        Ok(numbers.into_iter().map(i64::cast_unsigned).collect())
    }

    pub fn set_grants(&self, grants: &BTreeSet<u64>) -> Result<()> {
        self.execute("DELETE FROM grants", &[])?;
        grants.iter().try_for_each(|grant| {
            self.execute("INSERT INTO grants VALUES (?)", params![grant.cast_signed()]).map(drop)
        })
    }

    /// A page of the pending nodes with an id above `after`, in ascending order.
    pub fn open_after(&self, after: Id) -> Result<Vec<Id>> {
        self.ids("SELECT id FROM open WHERE id > ? ORDER BY id LIMIT ?", params![number(after), PAGE])
    }

    /// Finds nodes that the server deleted and created again with the same path and content, and gives the local nodes
    /// the new ids.
    pub fn relink_recreated(&self) -> Result<()> {
        let sql = format!(
            "SELECT local.id, remote.id FROM open CROSS JOIN local ON local.id = open.id
            CROSS JOIN synced ON synced.id = open.id
            CROSS JOIN remote ON remote.parent = synced.parent AND remote.name = synced.name
            WHERE open.id > ? AND open.id & 1 = 0 AND local.parent = synced.parent AND local.name = synced.name
                AND remote.content IS synced.content
                AND CASE WHEN remote.version IS NULL THEN 0 WHEN remote.link THEN 2 ELSE 1 END = synced.class
                AND NOT EXISTS (SELECT 1 FROM remote AS old WHERE old.id = open.id)
                AND NOT EXISTS (SELECT 1 FROM local AS taken WHERE taken.id = remote.id)
                AND NOT EXISTS (SELECT 1 FROM synced AS known WHERE known.id = remote.id)
            ORDER BY open.id LIMIT {PAGE}"
        );
        let (mut after, mut has_linked) = (Id::Root, false);
        loop {
            let pairs: Vec<(Id, Id)> = self
                .database
                .all(&sql, params![number(after)], |row| Ok((id_of(row.get(0)?), id_of(row.get(1)?))))?;
            after = match pairs.last() {
                Some((last, _)) => *last,
                // The contents of a directory match only after the directory is linked.
                None if std::mem::take(&mut has_linked) => Id::Root,
                None => return Ok(()),
            };
            for (old, new) in pairs {
                let is_seen = matches!(self.seen(new)?, Ok(Some(_))) && !self.is_hidden(new)?;
                let Some(base) = self.base(old)?.filter(|_| is_seen) else { continue };
                self.call(old, new)?;
                self.set_base(old, None)?;
                self.set_base(new, Some(&base))?;
                self.close(old)?;
                has_linked = true;
            }
        }
    }

    /// Up to two of the outermost directories that are about to be deleted from `side`.
    pub fn deleted_directories(&self, side: Side) -> Result<Vec<Id>> {
        let (has, lacks) = if side == Side::Local { ("local", "remote") } else { ("remote", "local") };
        let sql = format!(
            "SELECT open.id FROM open CROSS JOIN synced ON synced.id = open.id CROSS JOIN {has} ON {has}.id = open.id
            WHERE synced.class = 0 AND NOT EXISTS (SELECT 1 FROM {lacks} WHERE {lacks}.id = open.id)
                AND ({has}.parent = 0 OR EXISTS (SELECT 1 FROM {lacks} WHERE {lacks}.id = {has}.parent))
            ORDER BY open.id LIMIT 2"
        );
        self.ids(&sql, &[])
    }
}
