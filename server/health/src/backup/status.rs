//! The backup's status, as the admin API, the commands and the metrics show it.

use super::{BackupDrill, BackupHold, BackupPosition, HandOverStatus, StandbyStatus, history, sites};
use crate::Facts;
use holdfast_core::text::in_one_line;
use holdfast_meta_raft_machine::{
    backup_report::BackupReport,
    records::{BackupPhase, Verification},
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum BackupState {
    #[default]
    Off,
    /// Existing data is being uploaded, and the recovery point does not advance.
    Seeding,
    /// Changes are uploaded as they are made.
    Following,
    /// A restored copy that reads from the backup and never writes to it.
    ReadOnly,
    /// Another site has taken the backup over, and this one refuses changes of objects.
    Superseded,
    /// The keys were replaced. The target is only read, and a new backup needs an empty one.
    Stopped,
    /// The backup has changes that this site lacks. It is only read, until it is disabled and enabled again.
    Diverged,
}

impl BackupState {
    pub const ALL: [Self; 7] = [
        Self::Off,
        Self::Seeding,
        Self::Following,
        Self::ReadOnly,
        Self::Superseded,
        Self::Stopped,
        Self::Diverged,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Seeding => "seeding",
            Self::Following => "following",
            Self::ReadOnly => "read_only",
            Self::Superseded => "superseded",
            Self::Stopped => "stopped",
            Self::Diverged => "diverged",
        }
    }

    /// Whether the cluster writes to the target.
    pub fn ships(self) -> bool {
        matches!(self, Self::Seeding | Self::Following)
    }
}

impl From<BackupPhase> for BackupState {
    fn from(phase: BackupPhase) -> Self {
        match phase {
            BackupPhase::Off => Self::Off,
            BackupPhase::Scanning { .. } | BackupPhase::Seeding => Self::Seeding,
            BackupPhase::Following { .. } => Self::Following,
            BackupPhase::ReadOnly => Self::ReadOnly,
            BackupPhase::Superseded => Self::Superseded,
            BackupPhase::Diverged => Self::Diverged,
        }
    }
}

/// The backup to a second site. Times are milliseconds since 1970.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct BackupStatus {
    pub state: BackupState,
    /// The URL that `holdfast recover --from-backup` takes.
    pub target: Option<String>,
    /// When this status was read, and the last entry of the metadata log at that time.
    pub now_ms: u64,
    pub log_index: u64,
    /// Every change that was acknowledged before this time can be restored.
    pub recovery_point_ms: Option<u64>,
    pub recovery_point_age_s: Option<u64>,
    /// A verification found packs missing or damaged, and they are not uploaded again yet. A restore would lack their files.
    #[serde(default)]
    pub recovery_point_incomplete: bool,
    /// The last log entry that can be restored.
    pub recovery_point_index: Option<u64>,
    /// The earliest time that a restore can go to.
    pub earliest_ms: Option<u64>,
    pub retention_s: u64,
    /// The bandwidth limit of the whole cluster; 0 if there is none.
    pub bytes_per_s: u64,
    /// Packs that wait for their upload.
    pub queued_packs: u64,
    pub queued_bytes: u64,
    /// Packs that were uploaded, to any target.
    pub shipped_packs: u64,
    pub shipped_bytes: u64,
    /// Packs with no good copy on the disks or the target, since the last verification.
    pub lost_packs: u64,
    /// A requested verification has not ended yet.
    pub verifying: bool,
    pub verification: Option<BackupVerification>,
    pub problem: Option<BackupFailure>,
    /// Why expired objects could not be deleted.
    pub prune_problem: Option<String>,
    /// Present while the disks are refilled after a restore.
    pub refill: Option<RefillProgress>,
    /// Lifecycle rules, events, replication and mail are paused after a restore.
    pub jobs_paused: bool,
    /// The partitions that answer.
    #[serde(default)]
    pub partitions: Vec<BackupPosition>,
    /// Why earlier times cannot be restored, until it is acknowledged.
    pub history_lost: Option<String>,
    pub retention_hold: Option<BackupHold>,
    pub drill: Option<BackupDrill>,
    /// 0 if drills are off.
    #[serde(default)]
    pub drill_every_s: u64,
    /// Present while the site refuses changes so that another can take over.
    pub hand_over: Option<HandOverStatus>,
    /// The standbys that report to this site.
    #[serde(default)]
    pub standbys: Vec<StandbyStatus>,
}

/// The last comparison of the target with the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BackupVerification {
    /// It found no new fault in the recovery point. Packs that wait for their upload are not checked.
    pub ok: bool,
    pub began_ms: u64,
    pub ended_ms: u64,
    /// Packs that were found with the right size.
    pub packs: u64,
    /// Packs that were also read and decrypted.
    pub packs_read: u64,
    pub packs_missing: u64,
    pub packs_damaged: u64,
    /// Missing or damaged metadata that the recovery point needs.
    pub metadata_damaged: u64,
    /// Missing or damaged objects that only earlier times need.
    pub history_damaged: u64,
    pub first_fault: Option<String>,
}

impl From<&Verification> for BackupVerification {
    fn from(result: &Verification) -> Self {
        Self {
            ok: result.is_clean(),
            began_ms: result.began_ms,
            ended_ms: result.ended_ms,
            packs: result.packs,
            packs_read: result.packs_read,
            packs_missing: result.packs_missing,
            packs_damaged: result.packs_damaged,
            metadata_damaged: result.metadata_damaged,
            history_damaged: result.history_damaged,
            first_fault: result.first_fault.as_deref().map(in_one_line),
        }
    }
}

/// A failure that a host has reported recently.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BackupFailure {
    pub reported_ms: u64,
    pub text: String,
    /// The backup has made no progress for 30 seconds.
    pub lasting: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RefillProgress {
    /// Placement groups that still have packs only in the backup.
    pub groups_left: usize,
    pub groups: usize,
}

impl BackupStatus {
    /// The status without the target, which not every host may read.
    pub fn of(facts: &Facts) -> Self {
        let now_ms = facts.now_ms;
        let Some(report) = &facts.backup else { return Self { now_ms, ..Self::default() } };
        let BackupReport { limits, totals, progress, .. } = report;
        let off = Self {
            now_ms,
            log_index: report.applied_index,
            retention_s: limits.retention_ms / 1000,
            bytes_per_s: limits.bytes_per_s,
            shipped_packs: totals.shipped_packs,
            shipped_bytes: totals.shipped_bytes,
            jobs_paused: report.jobs_paused,
            ..Self::default()
        };
        if report.phase == BackupPhase::Off {
            return off;
        }
        let point = report.recovery_point_ms();
        Self {
            state: if history::is_stopped(&report.partitions) {
                BackupState::Stopped
            } else {
                report.phase.into()
            },
            recovery_point_ms: point,
            recovery_point_age_s: point.map(|point| now_ms.saturating_sub(point) / 1000),
            recovery_point_index: progress.checkpoint.as_ref().map(|checkpoint| checkpoint.mark.index),
            recovery_point_incomplete: progress.requeued.is_some(),
            earliest_ms: progress.oldest_ms,
            queued_packs: totals.queued_packs,
            queued_bytes: totals.queued_bytes,
            lost_packs: totals.lost_packs,
            verifying: progress.verify_request.is_some(),
            verification: progress.verification.as_ref().map(BackupVerification::from),
            problem: super::failure(report, now_ms),
            prune_problem: progress.prune_problem.as_deref().map(in_one_line),
            refill: report.refilling.then(|| facts.liveness().refill_progress()),
            partitions: report.partitions.iter().map(history::position).collect(),
            history_lost: history::lost(&report.partitions),
            retention_hold: history::hold(report),
            drill: history::drill(&report.partitions),
            drill_every_s: history::drill_interval_ms(&report.partitions) / 1000,
            hand_over: sites::hand_over(report),
            standbys: sites::standbys(report, now_ms),
            ..off
        }
    }
}
