//! The state of a hand-over, and of the standbys.

use super::{BEHIND_AFTER_MS, age};
use crate::{Code, Reason, checks::date, facts::unless_refused};
use holdfast_core::{codec, text::in_one_line};
use holdfast_meta_raft_machine::{
    ask::{ExpiringValue, HandOverNow},
    backup_report::{BackupReport, PartitionReport},
    records::StandbyReport,
};
use holdfast_meta_raft_server::{Meta, MetaError};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum HandOverStage {
    /// The last changes are not in the backup yet.
    Uploading,
    /// Another site can take over, and loses nothing.
    Ready,
    Cancelling,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HandOverStatus {
    pub stage: HandOverStage,
    pub since_ms: u64,
}

/// A standby, as of its last report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StandbyStatus {
    pub name: String,
    /// It has every change that was acknowledged before this time.
    pub time_ms: u64,
    /// The age of that time. Reports take up to a minute to arrive, so the standby may be nearer.
    pub lag_s: u64,
    pub problem: Option<String>,
}

pub(super) async fn read(meta: &Meta, report: &mut BackupReport) -> Result<(), MetaError> {
    for partition in &mut report.partitions {
        partition.hand_over = unless_refused(meta.ask_in(partition.id, HandOverNow {}).await)?;
    }
    let stored = unless_refused(meta.ask(ExpiringValue { key: StandbyReport::KEY.to_owned() }).await)?;
    report.standbys =
        stored.and_then(|bytes| codec::decode("the standbys' reports", &bytes).ok()).unwrap_or_default();
    Ok(())
}

pub(super) fn hand_over(report: &BackupReport) -> Option<HandOverStatus> {
    let since_ms = report.partitions.iter().find_map(|partition| partition.hand_over)?.since_ms;
    let Some(root) = report.partitions.first()?.hand_over.filter(|root| !root.is_cancelled) else {
        return Some(HandOverStatus { stage: HandOverStage::Cancelling, since_ms });
    };
    let is_saved = |partition: &PartitionReport| {
        partition
            .hand_over
            .is_some_and(|own| own.id == root.id && partition.restorable_index >= Some(own.index))
    };
    // There is no recovery point while a partition is silent.
    let is_ready = report.recovery_point_ms().is_some()
        && report.progress.requeued.is_none()
        && report.partitions.iter().all(is_saved);
    Some(HandOverStatus {
        stage: if is_ready { HandOverStage::Ready } else { HandOverStage::Uploading },
        since_ms,
    })
}

pub(super) fn standbys(report: &BackupReport, now_ms: u64) -> Vec<StandbyStatus> {
    let status = |StandbyReport { name, time_ms, problem, .. }: &StandbyReport| StandbyStatus {
        name: in_one_line(name),
        time_ms: *time_ms,
        lag_s: now_ms.saturating_sub(*time_ms) / 1000,
        problem: problem.as_deref().map(in_one_line),
    };
    report.standbys.iter().map(status).collect()
}

pub(super) fn check(report: &BackupReport, now_ms: u64) -> Vec<Reason> {
    let mut reasons = Vec::from_iter(hand_over(report).map(|HandOverStatus { since_ms, .. }| {
        Reason::new(
            Code::BackupHandOver,
            format!("this site refuses all changes since {}, so that another site can take over", date(since_ms / 1000)),
            "run `holdfast recover --from-backup` at the other site, or `holdfast backup hand-over --cancel` here",
        )
    }));
    // A standby cannot be nearer than the recovery point, whose age has its own warning.
    let point_ms = report.recovery_point_ms().unwrap_or(0);
    for StandbyStatus { name, time_ms, problem, .. } in standbys(report, now_ms) {
        if point_ms.saturating_sub(time_ms) > BEHIND_AFTER_MS {
            let cause = problem.map(|problem| format!(": {problem}")).unwrap_or_default();
            reasons.push(Reason::new(
                Code::StandbyBehind,
                format!("the standby {name} is {} behind{cause}", age(now_ms, time_ms)),
                "check that it runs, and read its log. A standby that was removed is forgotten after three days",
            ));
        }
    }
    reasons
}
