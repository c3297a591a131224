//! The steps of a pool's change. See [`Layout`](crate::records::Layout).

use crate::records::{PgSpec, Pool};
use serde::{Deserialize, Serialize};

/// What [`Command::ChangePool`](super::Command::ChangePool) does.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PoolChange {
    /// Gives the pool new settings. `groups` are the groups to create: all of them if the old ones are retired, otherwise
    /// the additional ones.
    Set {
        /// The layout's `changed_at` when the change was planned.
        after: u64,
        pool: Pool,
        groups: Vec<PgSpec>,
        /// How many devices serve the pool.
        devices: u32,
    },
    /// The metadata archive contains the change of this raft index.
    Archived { changed_at: u64 },
    /// Removes the retired groups that start at this number, if they hold no packs.
    DropRetired { first: u32 },
    /// Moves the pool of a storage class to the devices of this class, or to those without one.
    SetDevices { class: Option<String> },
}
