//! Open nodes that one side has deleted, and the other has as both had them.

use super::{Store, number};
use crate::{error::Result, params};
use holdfast_client_sync::{Id, Side};

/// Whether the server, or the directory, has a node as both had it.
const THERE_AS_SYNCED: &str = "remote.parent = synced.parent AND remote.name = synced.name
    AND remote.content IS synced.content AND remote.executable = synced.executable
    AND CASE WHEN remote.version IS NULL THEN 0 WHEN remote.link THEN 2 ELSE 1 END = synced.class";
const HERE_AS_SYNCED: &str = "local.parent = synced.parent AND local.name = synced.name
    AND local.content IS synced.content AND local.executable = synced.executable
    AND local.class = synced.class AND local.unread = 0";

/// The table of a side, that of the other, and whether the first has a node as both had it.
fn tables_of(side: Side) -> (&'static str, &'static str, &'static str) {
    match side {
        Side::Remote => ("remote", "local", THERE_AS_SYNCED),
        Side::Local => ("local", "remote", HERE_AS_SYNCED),
    }
}

/// The open nodes that are more than deleted on one side.
fn beside_deletions() -> String {
    format!(
        "SELECT open.id FROM open LEFT JOIN local USING (id) LEFT JOIN remote USING (id)
            LEFT JOIN synced USING (id) WHERE open.why IS NULL AND NOT coalesce(
                local.id IS NULL AND (remote.id IS NULL OR {THERE_AS_SYNCED})
                OR remote.id IS NULL AND {HERE_AS_SYNCED}, 0)"
    )
}

impl Store {
    /// Whether nothing is open but what was deleted on one side, and is on the other as both had it.
    pub fn has_deletions_alone(&self) -> Result<bool> {
        Ok(self.ids(&format!("{} LIMIT 1", beside_deletions()), &[])?.is_empty())
    }

    /// Some of the other open nodes, in order and behind one, which were not looked at in this pass.
    pub fn due_beside_deletions(&self, pass: i64, after: Id, limit: usize) -> Result<Vec<Id>> {
        // The plus has SQLite go by ids: by passes it would sort all that is open each time.
        let sql =
            format!("{} AND +open.pass < ? AND open.id > ? ORDER BY open.id LIMIT ?", beside_deletions());
        self.ids(&sql, params![pass, number(after), limit])
    }

    /// Whether names that both sides had are in the root of one, and nothing at all is in that of the other.
    pub fn is_emptied(&self, side: Side) -> Result<bool> {
        let (has, lacks, _) = tables_of(side);
        let sql = format!(
            "SELECT NOT EXISTS (SELECT 1 FROM {lacks} WHERE parent = 0)
                AND EXISTS (SELECT 1 FROM synced CROSS JOIN {has} USING (id) WHERE synced.parent = 0)"
        );
        self.database.value(&sql, &[])
    }

    /// The first directory behind one that a side has moved, and the other has deleted.
    pub fn moved_and_deleted(&self, moved: Side, after: Id) -> Result<Option<Id>> {
        let (has, lacks, _) = tables_of(moved);
        let sql = format!(
            "SELECT id FROM open CROSS JOIN synced USING (id) CROSS JOIN {has} USING (id)
            WHERE open.id > ? AND synced.class = 0 AND {has}.name >= x'01'
                AND ({has}.parent, {has}.name) != (synced.parent, synced.name)
                AND NOT EXISTS (SELECT 1 FROM {lacks} WHERE {lacks}.id = open.id)
            ORDER BY open.id LIMIT 1"
        );
        Ok(self.ids(&sql, params![number(after)])?.first().copied())
    }

    /// Goes through a directory and all that is in it on a side, as far as the other side lacks it. `then` may change anything.
    pub fn each_lacking(&self, side: Side, directory: Id, then: impl FnMut(Id) -> Result<()>) -> Result<()> {
        let (has, lacks, _) = tables_of(side);
        // It is the sorting that has all be read before the first is given.
        let sql = format!(
            "WITH RECURSIVE inside (id) AS (SELECT ? UNION
                SELECT {has}.id FROM inside CROSS JOIN {has} ON {has}.parent = inside.id
                WHERE NOT EXISTS (SELECT 1 FROM {lacks} WHERE {lacks}.id = {has}.id))
            SELECT id FROM inside ORDER BY id"
        );
        self.each(&sql, params![number(directory)], then)
    }

    /// Some of those that a side still has, and in which it has nothing, which were not looked at in this pass.
    pub fn deleted_beyond(&self, side: Side, pass: i64, limit: usize) -> Result<Vec<Id>> {
        let (has, lacks, as_synced) = tables_of(side);
        let sql = format!(
            "SELECT id FROM open CROSS JOIN {has} USING (id) CROSS JOIN synced USING (id)
            WHERE open.why IS NULL AND open.pass < ? AND {as_synced}
                AND NOT EXISTS (SELECT 1 FROM {lacks} WHERE {lacks}.id = open.id)
                AND NOT EXISTS (SELECT 1 FROM {has} AS inside WHERE inside.parent = open.id)
            LIMIT ?"
        );
        self.ids(&sql, params![pass, limit as i64])
    }
}
