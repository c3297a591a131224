//! What the server was asked to have, until it is known whether it does: an answer may be lost, or whoever waits for it.

use super::{ASKED, Store, id_of, kind_number, kind_of, number};
use crate::{error::Result, params, state::Remote};
use holdfast_client_sync::{Base, Id, Kind, Node};
use holdfast_core::ids::NodeId;

/// A content that the server was asked to have, and that it may have had before it got the one that it has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unanswered {
    /// What the client calls the file.
    pub id: Id,
    /// What the server calls it.
    pub node: NodeId,
    pub kind: Kind,
    /// The version that it builds on; `None` where the file was to be made.
    pub on: Option<u64>,
}

impl Store {
    /// The server is about to be asked to have this of a node, which is what the disk has; its content above a version.
    /// What else it was asked for and has not answered yet stands.
    pub fn send(&self, id: Id, asked: &Base, on: Option<u64>) -> Result<()> {
        let before = self.part(ASKED, id)?.unwrap_or_default();
        let all = Base {
            place: asked.place.clone().or(before.place),
            kind: asked.kind.clone().or(before.kind),
            executable: asked.executable.or(before.executable),
        };
        self.put_part(ASKED, id, &all)?;
        if asked.kind.is_none() {
            return Ok(());
        }
        let values = params![on.map(|version| version as i64), number(id)];
        self.execute("UPDATE asked SET version = ? WHERE id = ?", values).map(drop)
    }

    /// It has answered.
    pub fn answered(&self, id: Id) -> Result<()> {
        self.execute("DELETE FROM asked WHERE id = ?", params![number(id)]).map(drop)
    }

    /// What of a node the server was asked for and has: both sides had it alike then, whatever happened on the disk since.
    pub(super) fn recognise(&self, id: Id, node: &Node) -> Result<()> {
        if self.local(id)?.is_none() && self.base(id)?.is_none() {
            self.recognise_fresh(id, node)?;
        }
        let Some(mut asked) = self.part(ASKED, id)? else { return Ok(()) };
        let base = self.base(id)?.unwrap_or_default();
        let base = Base {
            place: asked.place.take_if(|place| *place == node.place).or(base.place),
            kind: asked.kind.take_if(|kind| *kind == node.kind).or(base.kind),
            executable: asked.executable.take_if(|is| *is == node.executable).or(base.executable),
        };
        self.set_base(id, Some(&base))?;
        // The rest may be of a later commit, or in a new directory that is heard of later, or was so before somebody else's came.
        if asked == Base::default() { self.answered(id) } else { self.put_part(ASKED, id, &asked) }
    }

    /// Forgets what the server was to have that is gone here, and that it does not have: all that it has was heard of.
    pub fn forget_unheard(&self) -> Result<()> {
        let sql = "DELETE FROM asked WHERE id & 1 = 1 AND NOT EXISTS (SELECT 1 FROM local WHERE local.id = asked.id)";
        self.execute(sql, &[]).map(drop)
    }

    /// A node that the client made has a name of the server's by now, though it may be gone here.
    fn recognise_fresh(&self, id: Id, node: &Node) -> Result<()> {
        let (class, content) = kind_number(&node.kind);
        let sql = "SELECT id FROM asked WHERE parent = ? AND name = ? AND class = ? AND content IS ?
            AND id & 1 = 1 LIMIT 1";
        let values = params![number(node.place.parent), node.place.name, class, content];
        let found: Option<i64> = self.database.first(sql, values, |row| row.get(0))?;
        let Some(fresh) = found else { return Ok(()) };
        self.call(id_of(fresh), id)?;
        self.set_base(id, Some(&Base::from(node.clone())))?;
        let sql = "SELECT id FROM asked CROSS JOIN remote USING (id, parent, name) WHERE parent = ?";
        for early in self.ids(sql, params![number(id)])? {
            if let Some(Ok(node)) = self.remote(early)?.as_ref().map(Remote::node) {
                self.recognise(early, &node)?;
            }
        }
        Ok(())
    }

    /// Contents that the server was asked for and does not have, in files that have other versions by now than those that they
    /// build on.
    pub fn unanswered(&self) -> Result<Vec<Unanswered>> {
        let sql = "SELECT asked.id, remote.id, asked.class, asked.content, asked.version FROM asked
            CROSS JOIN remote ON remote.id = asked.id
            WHERE asked.content <> remote.content AND asked.version <> remote.version
            UNION ALL
            SELECT asked.id, remote.id, asked.class, asked.content, NULL FROM asked
            CROSS JOIN local ON local.id = asked.id
            CROSS JOIN remote ON remote.parent = asked.parent AND remote.name = asked.name
            WHERE asked.id & 1 = 1 AND asked.content <> remote.content
            AND NOT EXISTS (SELECT 1 FROM local AS other WHERE other.id = remote.id)
            AND NOT EXISTS (SELECT 1 FROM synced WHERE synced.id = remote.id)";
        let rows = self.database.all(sql, &[], |row| {
            let (id, node) = (id_of(row.get(0)?), id_of(row.get(1)?));
            let version: Option<i64> = row.get(4)?;
            Ok((id, node, kind_of(row.get(2)?, row.get(3)?), version.map(|version| version as u64)))
        })?;
        let mut found = Vec::new();
        for row in rows {
            if let (id, Id::Known(node), Some(kind), on) = row {
                found.push(Unanswered { id, node, kind, on });
            }
        }
        Ok(found)
    }

    /// The server had it: what it has now was made of it.
    pub fn was_made(&self, unanswered: &Unanswered) -> Result<()> {
        let (id, node) = (unanswered.id, Id::Known(unanswered.node));
        let mut base = self.base(node)?.unwrap_or_default();
        base.kind = Some(unanswered.kind.clone());
        if id != node {
            let asked = self.part(ASKED, id)?.unwrap_or_default();
            (base.place, base.executable) = (asked.place, asked.executable);
            self.call(id, node)?;
        }
        self.set_base(node, Some(&base))?;
        self.mark(node)?;
        self.answered(node)
    }
}
