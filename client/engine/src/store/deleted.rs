//! How much was deleted lately: who deletes much by and by is asked as whoever deletes it at once.

use super::Store;
use crate::{error::Result, params};
use holdfast_client_sync::Side;

/// How long it is remembered, in nanoseconds.
const REMEMBERED_NS: i64 = 10 * 60 * 1_000_000_000;

/// What is remembered of questions about deletions from a side.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Brake {
    /// Nodes that could not be deleted when it was confirmed that the side is to be emptied.
    pub leftovers: i64,
    /// Somebody was asked, and has not answered. Neither time is an answer, nor what else happens in the directory.
    pub holds: bool,
}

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

    pub fn brake(&self, side: Side) -> Result<Brake> {
        let sql = "SELECT ifnull(max(leftovers), 0), ifnull(max(holds), 0) FROM brake WHERE there = ?";
        self.database.one(sql, params![side == Side::Remote], |row| {
            Ok(Brake { leftovers: row.get(0)?, holds: row.get(1)? })
        })
    }

    pub fn set_brake(&self, side: Side, Brake { leftovers, holds }: Brake) -> Result<()> {
        let sql = "INSERT OR REPLACE INTO brake VALUES (?, ?, ?)";
        self.execute(sql, params![side == Side::Remote, leftovers, holds]).map(drop)
    }

    /// Has all of it be as if it had been long ago: somebody has said that it was meant.
    pub fn forget_deleted(&self) -> Result<()> {
        self.execute("DELETE FROM deleted", &[]).map(drop)
    }
}
