//! How a pool has changed since it was created.
//!
//! A placement group keeps its erasure profile for life. A change of profile or failure domain therefore retires the pool's
//! groups and creates new ones with higher numbers. Compaction empties the retired groups, and the leader then drops them.

use super::{Pool, Record};
use holdfast_core::{codec, kv::KvError};
use serde::{Deserialize, Serialize};

/// The state of a pool's changes. The default describes a pool that never changed.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Layout {
    /// The number of the first group that takes new packs. Numbers are never reused.
    pub first: u32,
    /// Earlier groups that may still hold packs, oldest first.
    pub retired: Vec<Retired>,
    /// The raft index at which groups were last added; 0 if never.
    pub changed_at: u64,
    /// The raft index at which groups were last added, dropped or given another device class.
    pub revision: u64,
    /// The metadata archive does not know the new groups yet. Recovery could not find what moves there, so no pack of the
    /// pool is deleted.
    pub awaits_archive: bool,
    /// How many devices served the pool when its number of groups was chosen; 0 if unknown.
    pub sized_for: u32,
}
record!(Layout, "a pool's layout");

/// The `pool.pg_count` groups from number `first` on, and the settings that they were made with.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retired {
    pub first: u32,
    pub pool: Pool,
}

impl Layout {
    /// How many sets of retired groups a pool can have at once.
    pub const RETIRED_MAX: usize = 4;
}

impl Pool {
    /// Whether a change to `next` retires the current groups. Otherwise it only adds groups.
    pub fn is_rewritten_by(&self, next: &Self) -> bool {
        self.profile != next.profile || self.domain != next.domain || next.pg_count < self.pg_count
    }
}
