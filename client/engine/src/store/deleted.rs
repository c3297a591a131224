//! How much was deleted lately: who deletes much by and by is asked as whoever deletes it at once.

use super::Store;
use crate::{error::Result, params};
use holdfast_client_sync::Side;

/// How long it is remembered, in nanoseconds.
const REMEMBERED_NS: i64 = 10 * 60 * 1_000_000_000;

impl Store {
    /// Takes note of deletions that were carried out, on the server and in the directory.
    pub fn count_deleted(&self, now_ns: i64, there: i64, here: i64) -> Result<()> {
        if there + here > 0 {
            self.execute("DELETE FROM deleted WHERE at < ?", params![now_ns.saturating_sub(REMEMBERED_NS)])?;
            self.execute("INSERT INTO deleted VALUES (?, ?, ?)", params![now_ns, there, here])?;
        }
        Ok(())
    }

    /// How many there were lately on both sides.
    pub fn deleted(&self, now_ns: i64) -> Result<(i64, i64)> {
        let sql = "SELECT ifnull(sum(there), 0), ifnull(sum(here), 0) FROM deleted WHERE at > ?";
        let since = params![now_ns.saturating_sub(REMEMBERED_NS)];
        self.database.one(sql, since, |row| Ok((row.get(0)?, row.get(1)?)))
    }

    /// Has all of it be as if it were of now: as long as somebody is asked, it does not pass.
    pub fn hold_deleted(&self, now_ns: i64) -> Result<()> {
        let since = now_ns.saturating_sub(REMEMBERED_NS);
        self.execute("UPDATE deleted SET at = ? WHERE at > ?", params![now_ns, since]).map(drop)
    }

    /// How many nodes could not be deleted from a side when it was confirmed that it is to be emptied.
    pub fn leftovers(&self, side: Side) -> Result<i64> {
        let sql = "SELECT ifnull(max(stays), 0) FROM emptied WHERE there = ?";
        self.database.value(sql, params![side == Side::Remote])
    }

    pub fn set_leftovers(&self, side: Side, count: i64) -> Result<()> {
        self.execute("INSERT OR REPLACE INTO emptied VALUES (?, ?)", params![side == Side::Remote, count])
            .map(drop)
    }

    /// Has all of it be as if it had been long ago: somebody has said that it was meant.
    pub fn forget_deleted(&self) -> Result<()> {
        self.execute("DELETE FROM deleted", &[]).map(drop)
    }
}
