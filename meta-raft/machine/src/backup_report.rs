//! The backup's state without its secrets, for the health checks that every host runs.

use crate::{
    backup::{self, BackupState},
    records::{BackupLimits, BackupPhase, BackupProgress, BackupTotals},
};
use holdfast_core::kv::{KvError, View};
use serde::{Deserialize, Serialize};

/// The fields are those of [`crate::records::Backup`] and [`BackupState`]. This is a wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupReport {
    pub phase: BackupPhase,
    pub limits: BackupLimits,
    pub changed_ms: u64,
    pub refilling: bool,
    pub jobs_paused: bool,
    pub totals: BackupTotals,
    pub progress: BackupProgress,
    /// The last applied log entry.
    pub applied_index: u64,
}

impl BackupReport {
    /// Every change that was acknowledged before this time can be restored.
    pub fn recovery_point_ms(&self) -> Option<u64> {
        self.progress.checkpoint.as_ref().map(|checkpoint| checkpoint.mark.time_ms)
    }
}

/// `None` if the cluster has never had a backup.
///
/// # Errors
/// If the state cannot be read.
pub fn read(view: &(impl View + ?Sized)) -> Result<Option<BackupReport>, KvError> {
    Ok(backup::state(view, u64::MAX)?.map(|BackupState { backup, totals, progress, header, .. }| {
        BackupReport {
            phase: backup.phase,
            limits: backup.limits,
            changed_ms: backup.changed_ms,
            refilling: backup.refilling,
            jobs_paused: backup.jobs_paused,
            totals,
            progress,
            applied_index: header.applied_index,
        }
    }))
}
