//! What not all trees agree about yet, and what is not synced at all, and why.

use super::{LISTED_MAX, PAGE, Store, id_of, number};
use crate::{
    error::Result,
    params,
    sql::{Params, Row},
};
use holdfast_client_sync::{Id, Place};

/// How often a node is tried that is never what it was a moment before, until it is left for a while.
const TRIES_MAX: i64 = 30;

/// How many marked nodes are remembered as the newest.
const RECENT_MAX: usize = 256;

/// What is still to be synced: nodes, and bytes of files that have to come or go, at most.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Left {
    pub nodes: u64,
    pub bytes: u64,
}

impl Left {
    /// The same after some of it was done.
    #[must_use]
    pub fn without(self, done: Self) -> Self {
        Self { nodes: self.nodes.saturating_sub(done.nodes), bytes: self.bytes.saturating_sub(done.bytes) }
    }
}

/// What of a node has to come from the server, where that has something new, or else to go there.
const TO_MOVE: &str = "SELECT CASE
        WHEN local.unread AND remote.content IS synced.content THEN local.size
        WHEN local.content IS remote.content THEN 0
        WHEN remote.content IS NOT synced.content THEN remote.bytes
        ELSE local.size
    END AS bytes FROM open LEFT JOIN local USING (id) LEFT JOIN remote USING (id) LEFT JOIN synced USING (id)
    WHERE open.why IS NULL";

impl Store {
    /// # Errors
    /// Where the database cannot be read.
    pub fn to_do(&self) -> Result<Left> {
        self.sum(&format!("SELECT count(*), CAST(total(bytes) AS INTEGER) FROM ({TO_MOVE})"), &[])
    }

    /// The same of some nodes.
    ///
    /// # Errors
    /// Where the database cannot be read.
    pub fn to_do_of(&self, ids: &[Id]) -> Result<Left> {
        let sql = format!("SELECT count(*), CAST(total(bytes) AS INTEGER) FROM ({TO_MOVE} AND open.id = ?)");
        ids.iter().try_fold(Left::default(), |sum, id| {
            let one = self.sum(&sql, params![number(*id)])?;
            Ok(Left { nodes: sum.nodes + one.nodes, bytes: sum.bytes + one.bytes })
        })
    }

    fn sum(&self, sql: &str, values: Params<'_>) -> Result<Left> {
        let read =
            |row: Row<'_>| Ok(Left { nodes: row.get::<i64>(0)? as u64, bytes: row.get::<i64>(1)? as u64 });
        self.database.one(sql, values, read)
    }

    /// Says that something has changed of a node, so that not all trees agree about it, perhaps.
    pub fn mark(&self, id: Id) -> Result<()> {
        let mut recent = self.recent.borrow_mut();
        recent.truncate(RECENT_MAX - 1);
        recent.push_front(id);
        self.reopen(id)
    }

    /// The due nodes among those that were marked last, newest first, each with the bytes that it has to move. Deletions are
    /// left out: a file with the same content may be on its way, and needs the server to keep it.
    pub fn recently_marked(&self, pass: i64) -> Result<Vec<(Id, u64)>> {
        let sql = format!(
            "SELECT coalesce(bytes, 0) FROM ({TO_MOVE} AND open.id = ? AND open.pass < ?
                AND (synced.id IS NULL OR local.id IS NOT NULL AND remote.id IS NOT NULL))"
        );
        let mut due: Vec<(Id, u64)> = Vec::new();
        for &id in self.recent.borrow().iter() {
            let bytes = self.database.first(&sql, params![number(id), pass], |row| row.get::<i64>(0))?;
            let is_new = due.iter().all(|(other, _)| *other != id);
            due.extend(bytes.filter(|_| is_new).map(|bytes| (id, bytes as u64)));
        }
        Ok(due)
    }

    /// [`Store::mark`] for a node that nobody has changed.
    pub(super) fn reopen(&self, id: Id) -> Result<()> {
        let sql = "INSERT INTO open VALUES (?, 0, 0, NULL)
            ON CONFLICT (id) DO UPDATE SET pass = 0, tries = 0, why = NULL";
        self.execute(sql, params![number(id)]).map(drop)
    }

    /// Whether a node is open, and nothing is known that keeps it from being synced.
    pub fn is_marked(&self, id: Id) -> Result<bool> {
        let sql = "SELECT EXISTS (SELECT 1 FROM open WHERE id = ? AND why IS NULL)";
        self.database.value(sql, params![number(id)])
    }

    /// Has a node be worked on that another waits for, though it was given up: its transfer would be given up, too, each time.
    pub fn call_for(&self, id: Id) -> Result<()> {
        if self.is_marked(id)? { Ok(()) } else { self.mark(id) }
    }

    /// Whether it is open, whatever may be wrong with it.
    pub fn is_unsettled(&self, id: Id) -> Result<bool> {
        let sql = "SELECT EXISTS (SELECT 1 FROM open WHERE id = ?)";
        self.database.value(sql, params![number(id)])
    }

    /// Goes through what the server has and the directory had once: see [`Store::let_go`].
    pub fn each_let_gone(&self, then: impl FnMut(Id) -> Result<()>) -> Result<()> {
        let sql = "SELECT id FROM remote WHERE id <> 0
            AND NOT EXISTS (SELECT 1 FROM local WHERE local.id = remote.id)
            AND NOT EXISTS (SELECT 1 FROM synced WHERE synced.id = remote.id)
            AND NOT EXISTS (SELECT 1 FROM open WHERE open.id = remote.id)";
        self.each(sql, &[], then)
    }

    /// Some open nodes that were not looked at in this pass.
    pub fn due(&self, pass: i64, limit: usize) -> Result<Vec<Id>> {
        let sql = "SELECT id FROM open WHERE why IS NULL AND pass < ? LIMIT ?";
        self.ids(sql, params![pass, limit as i64])
    }

    /// The same of what the directory has, or had: changes that wait to be sent. First come those that no pass has looked at, of what
    /// the server knows and then of what is new, the newest of each first: whoever saves a file does not wait for all that was put
    /// there before.
    pub fn due_here(&self, pass: i64, limit: usize) -> Result<Vec<Id>> {
        const IS_HERE: &str = "(EXISTS (SELECT 1 FROM local WHERE local.id = open.id)
            OR EXISTS (SELECT 1 FROM synced WHERE synced.id = open.id))";
        let fresh = format!(
            "SELECT id FROM open WHERE why IS NULL AND pass = 0 AND id & 1 = ? AND {IS_HERE} ORDER BY id DESC LIMIT ?"
        );
        let left = format!(
            "SELECT id FROM open WHERE why IS NULL AND pass > 0 AND pass < ? AND {IS_HERE} ORDER BY pass LIMIT ?"
        );
        let mut due = self.ids(&fresh, params![0i64, limit as i64])?;
        due.extend(self.ids(&fresh, params![1i64, (limit - due.len()) as i64])?);
        due.extend(self.ids(&left, params![pass, (limit - due.len()) as i64])?);
        Ok(due)
    }

    /// Says of a node that all trees agree.
    pub fn close(&self, id: Id) -> Result<()> {
        self.execute("DELETE FROM open WHERE id = ?", params![number(id)]).map(drop)
    }

    /// Says of a node that it was looked at, whether it was tried in vain, and why it is not synced, if that is known.
    pub fn leave(&self, id: Id, pass: i64, tried: bool, why: Option<&str>) -> Result<()> {
        let sql = "INSERT INTO open VALUES (?1, ?2, ?3, ?4) ON CONFLICT (id) DO UPDATE SET pass = ?2,
            tries = tries + ?3, why = coalesce(?4, iif(tries >= ?5, 'the file keeps changing: it will be retried later', NULL))";
        self.execute(sql, params![number(id), pass, tried, why, TRIES_MAX]).map(drop)
    }

    /// Has what could not be synced be tried again.
    pub fn retry(&self) -> Result<()> {
        self.execute("UPDATE open SET pass = 0, tries = 0, why = NULL WHERE why IS NOT NULL", &[]).map(drop)
    }

    /// The same of what could not for one reason.
    pub fn retry_for(&self, why: &str) -> Result<()> {
        self.execute("UPDATE open SET pass = 0, why = NULL WHERE instr(why, ?)", params![why]).map(drop)
    }

    /// Whether there are open nodes without a reason why.
    pub fn is_open(&self) -> Result<bool> {
        let sql = "SELECT EXISTS (SELECT 1 FROM open WHERE why IS NULL)";
        self.database.value(sql, &[])
    }

    /// Takes note of when both sides were linked, if that is not known since all was forgotten last.
    pub fn link(&self, now_ns: i64) -> Result<()> {
        self.execute("INSERT OR IGNORE INTO linked VALUES (1, ?)", params![now_ns]).map(drop)
    }

    /// Whether a local file has not changed since then.
    pub fn is_brought_along(&self, id: Id) -> Result<bool> {
        let sql = "SELECT EXISTS (SELECT 1 FROM local WHERE id = ? AND class != 0
            AND NOT EXISTS (SELECT 1 FROM linked WHERE at < ctime))";
        self.database.value(sql, params![number(id)])
    }

    /// How many nodes are open that one side has and the other has deleted: on the server, in the directory.
    /// Loose objects of a git repository that has a pack are not counted: `git gc` deletes them after it has packed them.
    pub fn deletions(&self) -> Result<(i64, i64)> {
        // Few are open, which SQLite does not know: a cross join is taken in the order that it has here.
        let count = |has: &str, lacks: &str| {
            let sql = format!(
                "SELECT count(*) FROM open CROSS JOIN synced USING (id) CROSS JOIN {has} USING (id)
                LEFT JOIN {lacks} ON {lacks}.id = open.id WHERE {lacks}.id IS NULL AND NOT EXISTS (
                    SELECT 1 FROM {lacks} AS objects CROSS JOIN {lacks} AS git ON git.id = objects.parent
                    CROSS JOIN {lacks} AS packs ON packs.parent = objects.id AND packs.name = CAST('pack' AS BLOB)
                    CROSS JOIN {lacks} AS pack ON pack.parent = packs.id AND substr(pack.name, -5) = CAST('.pack' AS BLOB)
                    WHERE objects.id IN (synced.parent, (SELECT up.parent FROM synced AS up WHERE up.id = synced.parent))
                        AND objects.name = CAST('objects' AS BLOB) AND substr(git.name, -4) = CAST('.git' AS BLOB)
                        AND packs.id != synced.parent)"
            );
            self.database.value(&sql, &[])
        };
        Ok((count("remote", "local")?, count("local", "remote")?))
    }

    /// A [`PAGE`] of the synced directories that the server has, and that are gone here.
    pub fn directories_deleted_here(&self, after: Id) -> Result<Vec<Id>> {
        let sql = "SELECT open.id FROM open CROSS JOIN synced USING (id) CROSS JOIN remote USING (id)
            WHERE open.id > ? AND synced.class = 0 AND NOT EXISTS (SELECT 1 FROM local WHERE local.id = open.id)
            ORDER BY open.id LIMIT ?";
        self.ids(sql, params![number(after), PAGE])
    }

    /// A page of the synced directories that the server no longer shows.
    pub fn directories_deleted_there(&self, after: Id) -> Result<Vec<Id>> {
        let sql = "SELECT open.id FROM open CROSS JOIN synced USING (id)
            WHERE open.id > ? AND synced.class = 0 AND NOT EXISTS (SELECT 1 FROM remote WHERE remote.id = open.id)
            ORDER BY open.id LIMIT ?";
        self.ids(sql, params![number(after), PAGE])
    }

    /// Whether a local node waits that the server does not know yet.
    pub fn has_new_nodes(&self) -> Result<bool> {
        let sql = "SELECT EXISTS (SELECT 1 FROM open CROSS JOIN local USING (id) WHERE open.id & 1 = 1)";
        self.database.value(sql, &[])
    }

    /// Open directories that are here, and that the server has moved.
    pub fn moved_there(&self) -> Result<Vec<Id>> {
        let sql = "SELECT id FROM open CROSS JOIN synced USING (id) CROSS JOIN remote USING (id) CROSS JOIN local USING (id)
            WHERE synced.class = 0 AND (remote.parent, remote.name) != (synced.parent, synced.name)";
        self.ids(sql, &[])
    }

    /// Says that something in a directory is not synced, and why.
    pub fn skip(&self, place: &Place, why: &str) -> Result<()> {
        let values = params![number(place.parent), place.name, why];
        self.execute("INSERT OR REPLACE INTO skipped VALUES (?, ?, ?)", values).map(drop)
    }

    /// Forgets what was skipped at a place.
    pub fn unskip(&self, place: &Place) -> Result<()> {
        let values = params![number(place.parent), place.name];
        self.execute("DELETE FROM skipped WHERE parent = ? AND name = ?", values).map(drop)
    }

    /// Forgets what was skipped in a directory.
    pub fn unskip_all(&self, parent: Id) -> Result<()> {
        self.execute("DELETE FROM skipped WHERE parent = ?", params![number(parent)]).map(drop)
    }

    /// The places of what was skipped.
    pub fn skipped(&self) -> Result<Vec<(Place, String)>> {
        let sql = "SELECT parent, name, why FROM skipped LIMIT ?";
        self.database.all(sql, params![LISTED_MAX], |row| {
            Ok((Place { parent: id_of(row.get(0)?), name: row.get(1)? }, row.get(2)?))
        })
    }

    /// Open nodes of which it is known why.
    pub fn left(&self) -> Result<Vec<(Id, String)>> {
        let sql = "SELECT id, why FROM open WHERE why IS NOT NULL LIMIT ?";
        self.database.all(sql, params![LISTED_MAX], |row| Ok((id_of(row.get(0)?), row.get(1)?)))
    }

    /// Why a node is not synced, where that is known.
    pub fn why(&self, id: Id) -> Result<Option<String>> {
        let sql = "SELECT why FROM open WHERE id = ? AND why IS NOT NULL";
        self.database.first(sql, params![number(id)], |row| row.get(0))
    }

    /// Counts the open nodes whose reason contains a text.
    pub fn problems_with(&self, text: &str) -> Result<usize> {
        self.database.value("SELECT count(*) FROM open WHERE instr(why, ?)", params![text])
    }

    /// How many things are not synced, of which it is known why.
    pub fn problems(&self) -> Result<usize> {
        let sql = "SELECT (SELECT count(*) FROM open WHERE why IS NOT NULL) + (SELECT count(*) FROM skipped)";
        self.database.value(sql, &[])
    }
}
