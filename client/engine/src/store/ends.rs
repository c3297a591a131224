//! Hashes of the first and the last bytes of each content. They are kept only for disks that make inode numbers up.

use super::Store;
use crate::{error::Result, params};

impl Store {
    pub fn ends(&self, content: [u8; 32]) -> Result<Option<[u8; 32]>> {
        self.database.first("SELECT hash FROM ends WHERE content = ?", params![content], |row| row.get(0))
    }

    pub fn put_ends(&self, content: [u8; 32], hash: [u8; 32]) -> Result<()> {
        self.execute("INSERT OR REPLACE INTO ends VALUES (?, ?)", params![content, hash]).map(drop)
    }

    /// Forgets those of contents that no local file has any more.
    pub fn prune_ends(&self) -> Result<()> {
        let sql =
            "DELETE FROM ends WHERE content NOT IN (SELECT content FROM local WHERE content IS NOT NULL)";
        self.execute(sql, &[]).map(drop)
    }
}
