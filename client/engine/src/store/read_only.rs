//! Records whether the files are kept read-only for a viewer, and which ones the user had made read-only before.

use super::{PAGE, Store, number};
use crate::{error::Result, params};
use holdfast_client_sync::Id;

impl Store {
    /// Whether the files are to be read-only, and whether existing ones have yet to be changed. `None` if their permissions
    /// are all the user's.
    pub fn read_only_state(&self) -> Result<Option<(bool, bool)>> {
        self.database.first("SELECT read_only, due FROM viewer", &[], |row| Ok((row.get(0)?, row.get(1)?)))
    }

    pub fn set_read_only_state(&self, is_read_only: bool, is_due: bool) -> Result<()> {
        if !is_read_only && !is_due {
            return self.database.batch("DELETE FROM viewer; DELETE FROM own_read_only;");
        }
        self.execute("INSERT OR REPLACE INTO viewer VALUES (1, ?, ?)", params![is_read_only, is_due])
            .map(drop)
    }

    /// Records that the server has refused a change because the user is a viewer.
    pub fn set_viewer_refused(&self) -> Result<()> {
        self.execute("INSERT OR IGNORE INTO viewer_refused VALUES (1)", &[]).map(drop)
    }

    /// Whether that was recorded. Clears the record.
    pub fn take_viewer_refused(&self) -> Result<bool> {
        let was_refused = self.database.value("SELECT EXISTS (SELECT 1 FROM viewer_refused)", &[])?;
        self.execute("DELETE FROM viewer_refused", &[]).map(|_| was_refused)
    }

    /// Records that the user has made a file read-only.
    pub fn add_own_read_only(&self, id: Id) -> Result<()> {
        self.execute("INSERT OR IGNORE INTO own_read_only VALUES (?)", params![number(id)]).map(drop)
    }

    /// A page of the local files and links that came from or went to the server, without those recorded above.
    pub fn files_following_role(&self, after: Id) -> Result<Vec<Id>> {
        let sql = "SELECT id FROM local WHERE id > ? AND id & 1 = 0 AND class != 0
            AND id NOT IN (SELECT id FROM own_read_only) ORDER BY id LIMIT ?";
        self.ids(sql, params![number(after), PAGE])
    }
}
