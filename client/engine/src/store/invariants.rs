//! What must be true of the database when a pass has ended with nothing left to do.

use super::Store;
use crate::error::Result;

/// Each invariant, with a query for the rows that violate it. These use an index.
const CHEAP: [(&str, &str); 3] = [
    ("every local node has a place", "SELECT 1 FROM local WHERE parent = -1"),
    ("no comparison with the history is pending", "SELECT 1 FROM comparison"),
    ("no question about lost access is pending", "SELECT 1 FROM access_lost"),
];

/// These read whole tables.
const THOROUGH: [(&str, &str); 3] = [
    (
        "every local node is in a directory",
        "SELECT 1 FROM local WHERE parent != 0
            AND NOT EXISTS (SELECT 1 FROM local AS above WHERE above.id = local.parent AND above.class = 0)",
    ),
    (
        "no local node has a number that is still to be given out",
        "SELECT 1 FROM local WHERE id & 1 = 1 AND id >> 1 >= (SELECT next_fresh FROM life)",
    ),
    (
        "every local node that is not pending is on the server",
        "SELECT 1 FROM local WHERE NOT EXISTS (SELECT 1 FROM unselected)
            AND NOT EXISTS (SELECT 1 FROM open WHERE open.id = local.id)
            AND NOT EXISTS (SELECT 1 FROM remote WHERE remote.id = local.id)",
    ),
];

impl Store {
    /// The first invariant that does not hold.
    pub fn violated(&self, thorough: bool) -> Result<Option<&'static str>> {
        for (invariant, rows) in CHEAP.into_iter().chain(THOROUGH.into_iter().filter(|_| thorough)) {
            if self.database.value::<bool>(&format!("SELECT EXISTS ({rows})"), &[])? {
                return Ok(Some(invariant));
            }
        }
        let is_miscounted =
            thorough && self.database.value::<i64>("SELECT count(*) FROM local", &[])? != self.files.get();
        Ok(is_miscounted.then_some("the count of local nodes is right"))
    }
}
