//! What is known of the times of directories that the server has, and of which something may have to be done about that.

use super::{Store, id_of, number};
use crate::{error::Result, params};
use holdfast_client_sync::{DirectoryTime, Id, Side, Times};

impl Store {
    /// Takes note of the time that the server has of a directory by now.
    pub fn hear_directory_time(&self, id: Id, there: Option<i64>) -> Result<()> {
        let sql = "INSERT INTO directory_times (id, there) VALUES (?1, ?2)
            ON CONFLICT DO UPDATE SET there = ?2, due = 1 WHERE there IS NOT ?2";
        self.execute(sql, params![number(id), there]).map(drop)
    }

    /// The same of the disk's; `None` where it is to be looked at.
    pub fn notice_directory_time(&self, id: Id, here: Option<i64>) -> Result<()> {
        let Id::Known(_) = id else { return Ok(()) };
        let sql = "INSERT INTO directory_times (id) VALUES (?1)
            ON CONFLICT DO UPDATE SET due = 1 WHERE ?2 IS NULL OR synced_here IS NOT ?2";
        self.execute(sql, params![number(id), here]).map(drop)
    }

    /// Names are about to be changed in these directories on a side.
    pub fn stir(&self, side: Side, directories: impl IntoIterator<Item = Id>) -> Result<()> {
        let sql = "INSERT INTO directory_times (id, stirred_there) VALUES (?1, ?2)
            ON CONFLICT DO UPDATE SET stirred_there = max(ifnull(stirred_there, 0), ?2), due = 1";
        let mut known = directories.into_iter().filter(|id| matches!(id, Id::Known(_)));
        known.try_for_each(|id| self.execute(sql, params![number(id), side == Side::Remote]).map(drop))
    }

    /// Some directories whose times may differ, in order and behind one.
    pub fn directory_times_due(&self, after: Id, limit: usize) -> Result<Vec<(Id, DirectoryTime)>> {
        let sql = "SELECT id, there, synced_here, synced_there, stirred_there FROM directory_times
            INDEXED BY directory_times_due WHERE due AND id > ? ORDER BY id LIMIT ?";
        self.database.all(sql, params![number(after), limit], |row| {
            let synced = Option::zip(row.get(2)?, row.get(3)?).map(|(here, there)| Times { here, there });
            let stirred =
                row.get::<Option<bool>>(4)?.map(|there| if there { Side::Remote } else { Side::Local });
            Ok((id_of(row.get(0)?), DirectoryTime { there: row.get(1)?, synced, stirred }))
        })
    }

    /// Says that nothing more is to be done about a directory's time, and what it is on both sides; `None` where it is not here.
    pub fn settle_directory_time(&self, id: Id, there: Option<i64>, synced: Option<Times>) -> Result<()> {
        let values =
            params![number(id), there, synced.map(|times| times.here), synced.map(|times| times.there)];
        self.execute("INSERT OR REPLACE INTO directory_times VALUES (?, ?, ?, ?, NULL, 0)", values).map(drop)
    }

    pub fn forget_directory_time(&self, id: Id) -> Result<()> {
        self.execute("DELETE FROM directory_times WHERE id = ?", params![number(id)]).map(drop)
    }
}
