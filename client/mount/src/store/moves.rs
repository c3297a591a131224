//! Recognizes moves between spaces. The mount sees them as a new file and a deletion.
//!
//! The table `moves` links the deleted file to its copy, and to the copy's name, because a save can replace the copy.

use super::{DELETED, Entry, Store, change};
use holdfast_client_engine::{error::Result, params};

impl Store {
    /// An unsent file in another space that has the size of a deleted one, and its name or its time. Of several,
    /// it is the best match that no other deletion waits for.
    fn find_copy(&self, deleted: &Entry) -> Result<Option<Entry>> {
        let Some(space) = deleted.space.filter(|_| deleted.kind.has_content() && deleted.bytes > 0) else {
            return Ok(None);
        };
        let (bytes, space) = (deleted.bytes as i64, space as i64);
        let matches = [
            ("name", "name = ?3 AND mtime_ns = ?4"),
            ("time", "mtime_ns = ?4"),
            ("name", "name = ?3 AND ?4 = ?4"),
        ];
        for unclaimed in ["AND id NOT IN (SELECT copy FROM moves)", ""] {
            for (index, same) in matches {
                let find = format!(
                    "INDEXED BY unsent_by_{index} WHERE changes & 2 AND bytes = ?1 AND space <> ?2 AND {same} {unclaimed}"
                );
                if let Some(copy) =
                    self.first(&find, params![bytes, space, deleted.name, deleted.mtime_ns])?
                {
                    return Ok(Some(copy));
                }
            }
        }
        Ok(None)
    }

    /// Call it when a program has deleted a file.
    pub(super) fn record_move(&self, deleted: &Entry) -> Result<()> {
        let Some(copy) = self.find_copy(deleted)? else { return Ok(()) };
        let values = params![deleted.id, copy.id, copy.parent, copy.name];
        // The deleted file may itself be the copy of an earlier move.
        self.db.execute("UPDATE moves SET copy = ?2, parent = ?3, name = ?4 WHERE copy = ?1", values)?;
        if deleted.server.is_some() {
            self.db.execute("INSERT OR REPLACE INTO moves VALUES (?, ?, ?, ?)", values)?;
        }
        Ok(())
    }

    pub(super) fn forget_move(&self, source: &Entry) -> Result<()> {
        if source.is_deleted() {
            self.db.execute("DELETE FROM moves WHERE source = ?", params![source.id])?;
        }
        Ok(())
    }

    /// Call it when the server has stored a file.
    pub(super) fn finish_moves_to(&self, copy: &Entry) -> Result<()> {
        self.db.execute("DELETE FROM moves WHERE copy = ?", params![copy.id]).map(drop)
    }

    /// The unsent file that a deleted one was moved to.
    pub(super) fn unsent_copy(&self, deleted: &Entry) -> Result<Option<Entry>> {
        let find = "SELECT copy, parent, name FROM moves WHERE source = ?";
        let row: Option<(i64, i64, Vec<u8>)> =
            self.db.first(find, params![deleted.id], |row| Ok((row.get(0)?, row.get(1)?, row.get(2)?)))?;
        let Some((copy, parent, name)) = row else { return Ok(None) };
        let copy = match self.entry(copy)?.filter(|copy| !copy.is_deleted()) {
            None => self.child(parent, &name)?,
            copy => copy,
        };
        Ok(copy.filter(|copy| copy.has(change::CONTENT)))
    }

    /// Whether the copy's path is taken on the server by something that may itself wait for a copy.
    pub(super) fn is_path_blocked(&self, copy: &Entry) -> Result<bool> {
        for shown in self.ancestry(copy.id)?.iter().filter(|shown| !shown.is_root()) {
            for other in self.on_server_at(shown.parent, &shown.name)? {
                let is_free =
                    other.is_deleted() && other.kind.has_content() && self.unsent_copy(&other)?.is_none();
                if other.id != shown.id && !is_free {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Shows the files again whose copies in `space` will never be uploaded.
    pub fn undo_moves_to(&mut self, space: u64) -> Result<()> {
        for deleted in self.all("WHERE parent = ? AND node IS NOT NULL", params![DELETED])? {
            if self.unsent_copy(&deleted)?.is_some_and(|copy| copy.space == Some(space)) {
                self.revert(&deleted, change::PLACE)?;
            }
        }
        Ok(())
    }
}
