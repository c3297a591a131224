//! The backup's drills, its lost history, and each partition's position.

use crate::{Code, Reason, checks::date, facts::unless_refused};
use holdfast_core::{ids::PartitionId, text::in_one_line};
use holdfast_meta_raft_machine::{
    ask::BackupHistoryNow,
    backup_report::{BackupReport, PartitionReport},
    records::BackupHistory,
};
use holdfast_meta_raft_server::{Meta, MetaError};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The time that a drill may take once it is due.
const DRILL_TIME_MS: u64 = 24 * 60 * 60 * 1000;

/// How far one partition's backup is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BackupPosition {
    pub partition: u8,
    pub log_index: u64,
    /// The last log entry that can be restored.
    pub recovery_point_index: Option<u64>,
}

/// The cluster's last replay of its backup. With several partitions, it is a failed one or else the oldest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BackupDrill {
    pub ended_ms: u64,
    /// Null if it passed.
    pub fault: Option<String>,
}

/// The retention was shortened, and the earlier one still applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BackupHold {
    pub retention_s: u64,
    pub ends_in_s: u64,
}

/// A partition's report, still without its history.
pub(super) fn partition(id: PartitionId, report: &BackupReport) -> PartitionReport {
    let restorable_index = report.progress.checkpoint.as_ref().map(|checkpoint| checkpoint.mark.index);
    PartitionReport {
        id,
        applied_index: report.applied_index,
        restorable_index,
        history: BackupHistory::default(),
        clock_ms: 0,
        hand_over: None,
    }
}

pub(super) async fn read(meta: &Meta, partitions: &mut [PartitionReport]) -> Result<(), MetaError> {
    for report in partitions {
        (report.history, report.clock_ms) =
            unless_refused(meta.ask_in(report.id, BackupHistoryNow {}).await)?;
    }
    Ok(())
}

pub(super) fn position(report: &PartitionReport) -> BackupPosition {
    BackupPosition {
        partition: report.id.into(),
        log_index: report.applied_index,
        recovery_point_index: report.restorable_index,
    }
}

fn in_partition(report: &PartitionReport, text: &str) -> String {
    if report.id.is_root() {
        in_one_line(text)
    } else {
        format!("partition {}: {}", report.id, in_one_line(text))
    }
}

pub(super) fn lost(partitions: &[PartitionReport]) -> Option<String> {
    let causes =
        partitions.iter().filter_map(|report| Some(in_partition(report, report.history.lost.as_ref()?)));
    causes.reduce(|all, cause| format!("{all}; {cause}"))
}

pub(super) fn drill(partitions: &[PartitionReport]) -> Option<BackupDrill> {
    let drills = partitions.iter().filter_map(|report| {
        let last = report.history.drill.as_ref()?;
        Some(BackupDrill {
            ended_ms: last.ended_ms,
            fault: last.fault.as_ref().map(|fault| in_partition(report, fault)),
        })
    });
    let has_all = partitions.iter().all(|report| report.history.drill.is_some());
    drills
        .min_by_key(|drill| (drill.fault.is_none(), drill.ended_ms))
        .filter(|drill| has_all || drill.fault.is_some())
}

pub(super) fn drill_interval_ms(partitions: &[PartitionReport]) -> u64 {
    partitions.first().map_or(0, |root| root.history.drill_interval_ms())
}

pub(super) fn is_stopped(partitions: &[PartitionReport]) -> bool {
    partitions.first().is_some_and(|root| root.history.is_stopped)
}

pub(super) fn hold(report: &BackupReport) -> Option<BackupHold> {
    let root = report.partitions.first()?;
    let hold =
        root.history.hold_at(root.clock_ms).filter(|hold| hold.retention_ms > report.limits.retention_ms)?;
    Some(BackupHold {
        retention_s: hold.retention_ms / 1000,
        ends_in_s: (hold.until_clock_ms - root.clock_ms).div_ceil(1000),
    })
}

pub(super) fn check(partitions: &[PartitionReport]) -> Vec<Reason> {
    let mut reasons = Vec::from_iter(lost(partitions).map(|cause| {
        Reason::new(
            Code::BackupHistoryLost,
            format!("earlier times in the backup cannot be restored: {cause}"),
            "find out what changes objects on the target. If you need those times, get the objects back from its versions or \
             snapshots before these expire. Then run `holdfast backup acknowledge`",
        )
    }));
    let every_ms = drill_interval_ms(partitions);
    let is_overdue = |report: &PartitionReport| {
        report.history.drill_age_ms(report.clock_ms) > every_ms.saturating_add(DRILL_TIME_MS)
    };
    if every_ms == 0 {
        return reasons;
    }
    if let Some(BackupDrill { ended_ms, fault: Some(fault) }) = drill(partitions) {
        let message = format!("the backup's drill at {} failed: {fault}", date(ended_ms / 1000));
        reasons.push(Reason::new(
            Code::BackupDrillFailed,
            message,
            "remove the cause, then run `holdfast backup verify --all`",
        ));
    } else if partitions.iter().any(is_overdue) {
        let message = "the backup's drill is more than a day overdue";
        reasons.push(Reason::new(Code::BackupDrillOverdue, message, "run `holdfast backup verify --all`"));
    }
    reasons
}
