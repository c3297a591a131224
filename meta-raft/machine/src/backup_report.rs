//! The backup's state without its secrets, for the health checks that every host runs.

use crate::{
    backup::{self, BackupState},
    records::{
        BackupHistory, BackupLimits, BackupPhase, BackupProgress, BackupTotals, HandOver, StandbyReport,
        Verification,
    },
};
use holdfast_core::{
    ids::PartitionId,
    kv::{KvError, View},
};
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
    /// Filled in by the caller that merges the reports. The root is first.
    #[serde(skip)]
    pub partitions: Vec<PartitionReport>,
    /// Filled in by the same caller.
    #[serde(skip)]
    pub standbys: Vec<StandbyReport>,
}

/// What cannot be merged of one partition's backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionReport {
    pub id: PartitionId,
    pub applied_index: u64,
    /// The last log entry that can be restored.
    pub restorable_index: Option<u64>,
    pub history: BackupHistory,
    pub clock_ms: u64,
    pub hand_over: Option<HandOver>,
}

impl BackupReport {
    /// Adds another partition's report to the root's, so that the worse of the two shows. `None` is a partition that is silent,
    /// or has not begun its backup. Log indexes remain the root's.
    pub fn merge(&mut self, other: Option<&Self>) {
        self.refilling |= other.is_some_and(|other| other.refilling);
        let Some(other) = other.filter(|other| other.phase.ships()) else {
            self.progress.checkpoint = None;
            return;
        };
        if matches!(self.phase, BackupPhase::Following { .. })
            && !matches!(other.phase, BackupPhase::Following { .. })
        {
            self.phase = other.phase;
        }
        self.totals.queued_packs += other.totals.queued_packs;
        self.totals.queued_bytes += other.totals.queued_bytes;
        self.totals.shipped_packs += other.totals.shipped_packs;
        self.totals.shipped_bytes += other.totals.shipped_bytes;
        self.totals.lost_packs += other.totals.lost_packs;
        self.totals.shipped_ms = self.totals.shipped_ms.max(other.totals.shipped_ms);
        let (own, point_ms, other) = (&mut self.progress, other.recovery_point_ms(), other.progress.clone());
        own.checkpoint = own.checkpoint.take().zip(point_ms).map(|(mut checkpoint, point_ms)| {
            checkpoint.mark.time_ms = checkpoint.mark.time_ms.min(point_ms);
            checkpoint
        });
        own.verification = match (own.verification.take(), other.verification) {
            (Some(own), Some(other)) => Some(merged_verification(own, other)),
            (own, other) => own.or(other),
        };
        own.oldest_ms = own.oldest_ms.zip(other.oldest_ms).map(|(own, other)| own.max(other));
        own.verify_request = own.verify_request.or(other.verify_request);
        own.checkpoint_request = own.checkpoint_request.or(other.checkpoint_request);
        own.requeued = own.requeued.or(other.requeued);
        own.problem = own.problem.take().into_iter().chain(other.problem).max_by_key(|problem| problem.at_ms);
        own.prune_problem = own.prune_problem.take().or(other.prune_problem);
    }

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
            partitions: Vec::new(),
            standbys: Vec::new(),
        }
    }))
}

fn merged_verification(a: Verification, b: Verification) -> Verification {
    Verification {
        began_ms: a.began_ms.min(b.began_ms),
        ended_ms: a.ended_ms.min(b.ended_ms),
        packs: a.packs + b.packs,
        packs_read: a.packs_read + b.packs_read,
        packs_missing: a.packs_missing + b.packs_missing,
        packs_damaged: a.packs_damaged + b.packs_damaged,
        metadata_damaged: a.metadata_damaged + b.metadata_damaged,
        history_damaged: a.history_damaged + b.history_damaged,
        first_fault: a.first_fault.or(b.first_fault),
    }
}
