//! Recognizes moves between spaces. The mount sees them as a new file and a deletion.

use super::{DELETED, Entry, Store, change};
use holdfast_client_engine::{error::Result, params};

impl Store {
    /// An unsent file in another space that has the size of a deleted one, and its name or its time.
    pub(super) fn unsent_copy(&self, deleted: &Entry) -> Result<Option<Entry>> {
        let Some(space) = deleted.space.filter(|_| deleted.kind.has_content() && deleted.bytes > 0) else {
            return Ok(None);
        };
        let (bytes, space) = (deleted.bytes as i64, space as i64);
        let by_time =
            "INDEXED BY unsent_by_time WHERE changes & 2 AND mtime_ns = ? AND bytes = ? AND space <> ?";
        let by_name = "INDEXED BY unsent_by_name WHERE changes & 2 AND name = ? AND bytes = ? AND space <> ?";
        match self.first(by_time, params![deleted.mtime_ns, bytes, space])? {
            None => self.first(by_name, params![deleted.name, bytes, space]),
            copy => Ok(copy),
        }
    }

    /// Whether the server has something else under the name of the entry, or of a folder above it.
    pub(super) fn is_path_taken(&self, entry: &Entry) -> Result<bool> {
        for shown in self.ancestry(entry.id)?.iter().filter(|shown| !shown.is_root()) {
            if self.on_server_at(shown.parent, &shown.name)?.iter().any(|other| other.id != shown.id) {
                return Ok(true);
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
