//! The records for moving between sites.

use super::{Generation, Record};
use holdfast_core::{codec, ids::DeviceId, kv::KvError};
use serde::{Deserialize, Serialize};

/// While a partition has this record, it refuses every change that another site would have to know. So a checkpoint that
/// includes the record has all such changes that the partition has acknowledged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HandOver {
    /// Random, and the same in all partitions.
    pub id: u64,
    /// The log entry and the wall clock at which it began in this partition.
    pub index: u64,
    pub since_ms: u64,
    /// The number of the backup's generation then. Another site's marker with a higher one means that it was taken.
    pub generation: u32,
    /// The root's leader must withdraw it on the target. The other partitions follow the root.
    pub is_cancelled: bool,
}
record!(HandOver, "the hand-over to another site");

impl HandOver {
    /// For this long after a checkpoint, a restore trusts that the site is still in the hand-over. So a site that cannot
    /// withdraw it on the target stays read-only for as long. A running site writes a checkpoint at least every 75 seconds.
    pub const TRUSTED_MS: u64 = 120_000;

    /// Whether a generation's marker shows that a site other than `sites` has taken over.
    pub fn is_taken_by(self, marker: Generation, sites: &[u64]) -> bool {
        marker.number > self.generation && !sites.contains(&marker.site)
    }
}

/// The site whose state the last restore took, as far as one partition knows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerSite {
    /// See [`super::Generation::site`].
    pub site: u64,
    /// The last restored log entry. That site's later changes are in no other site.
    pub index: u64,
    /// The site had handed over, so it acknowledged no later change.
    pub had_handed_over: bool,
    /// Its devices, except the removed ones.
    pub devices: Vec<DeviceId>,
}
record!(FormerSite, "the record of the former site");

/// The devices of a placement group at the [`FormerSite`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerGroup(pub Vec<DeviceId>);
record!(FormerGroup, "a placement group of the former site");

/// A standby's last report. This is a stored format, on the target and in the metadata.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StandbyReport {
    pub name: String,
    /// The site whose state it has.
    pub site: u64,
    /// It has every change that was acknowledged before this time, by the main site's clock.
    pub time_ms: u64,
    /// By the standby's clock.
    pub reported_ms: u64,
    pub problem: Option<String>,
}

impl StandbyReport {
    /// The key of the [expiring record](crate::expiring) that holds a list of all reports.
    pub const KEY: &str = "standbys";
}
