//! The files in the local trash that a program may still write to.

use super::{PAGE, Store};
use crate::{
    disk::Retired,
    error::Result,
    params,
    state::{key_of, names_in},
};

impl Store {
    pub fn retire(&self, file: &Retired) -> Result<()> {
        let values =
            params![key_of(&file.held, false), key_of(&file.origin, false), file.size as i64, file.mtime_ns];
        self.execute("INSERT OR REPLACE INTO retired VALUES (?, ?, ?, ?)", values).map(drop)
    }

    /// A [`PAGE`] of them, after the one at a path in the trash.
    pub fn retired_after(&self, held: &[Vec<u8>]) -> Result<Vec<Retired>> {
        let sql = "SELECT held, origin, size, mtime FROM retired WHERE held > ? ORDER BY held LIMIT ?";
        self.database.all(sql, params![key_of(held, false), PAGE], |row| {
            Ok(Retired {
                held: names_in(&row.get::<Vec<u8>>(0)?),
                origin: names_in(&row.get::<Vec<u8>>(1)?),
                size: row.get::<i64>(2)? as u64,
                mtime_ns: row.get(3)?,
            })
        })
    }

    pub fn forget_retired(&self, file: &Retired) -> Result<()> {
        self.execute("DELETE FROM retired WHERE held = ?", params![key_of(&file.held, false)]).map(drop)
    }
}
