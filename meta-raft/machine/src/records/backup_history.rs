//! What the cluster knows of the earlier times in its backup, and of its drills.

use super::{Generation, Record};
use holdfast_core::{codec, kv::KvError};
use serde::{Deserialize, Serialize};

const DAY_MS: u64 = 24 * 60 * 60 * 1000;

/// The history that a target had when the leader last looked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OfferedHistory {
    /// The target's oldest generation, which tells rotated disks apart.
    pub disk: Option<Generation>,
    /// Each snapshot's generation and log index, and the index of its last checkpoint.
    pub chains: Vec<(Generation, u64, u64)>,
}

/// The result of replaying the backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drill {
    pub ended_ms: u64,
    pub fault: Option<String>,
}

/// After the retention was shortened, the earlier one applies for a while.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetentionHold {
    pub retention_ms: u64,
    pub until_clock_ms: u64,
}

/// One partition's record. The root's `hold` and `drill_every_ms` apply to all.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct BackupHistory {
    pub offered: Option<OfferedHistory>,
    /// Why earlier times cannot be restored, until an operator acknowledges it.
    pub lost: Option<String>,
    /// The last acknowledged losses. A verification that finds one again raises no warning.
    pub acknowledged: Vec<String>,
    pub drill: Option<Drill>,
    /// The metadata's clock at the last drill, or at the first checkpoint on this target.
    pub drill_clock_ms: Option<u64>,
    /// `None` is the default, and 0 is never.
    pub drill_every_ms: Option<u64>,
    pub hold: Option<RetentionHold>,
    /// The run that begins by deleting all history from the target, and the [disk](OfferedHistory::disk) that is meant.
    pub clearing: Option<(u64, Option<Generation>)>,
    /// The backup's key may be known to others, so the next backup gets a new one.
    pub is_key_retired: bool,
    /// Retiring the key has stopped a backup that was being written.
    pub is_stopped: bool,
}
record!(BackupHistory, "the backup's history");

impl BackupHistory {
    /// 0 if drills are off.
    pub fn drill_interval_ms(&self) -> u64 {
        self.drill_every_ms.unwrap_or(7 * DAY_MS)
    }

    /// The hold, unless it has ended by the metadata's clock.
    pub fn hold_at(&self, clock_ms: u64) -> Option<RetentionHold> {
        self.hold.filter(|hold| hold.until_clock_ms > clock_ms)
    }

    /// The running time since the last drill.
    pub fn drill_age_ms(&self, clock_ms: u64) -> u64 {
        self.drill_clock_ms.map_or(0, |since_ms| clock_ms.saturating_sub(since_ms))
    }
}
