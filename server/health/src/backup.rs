//! The health of the backup to a second site. Having no backup is no warning.

mod history;
mod sites;
mod status;
#[cfg(test)]
mod tests;

pub use history::{BackupDrill, BackupHold, BackupPosition};
pub use sites::{HandOverStage, HandOverStatus, StandbyStatus};
pub use status::{BackupFailure, BackupState, BackupStatus, BackupVerification, RefillProgress};

use super::{Code, Facts, Liveness, Reason, checks::date};
use bytesize::ByteSize;
use holdfast_core::{ids::PartitionId, text::in_one_line};
use holdfast_meta_raft_machine::{
    ask::BackupReportNow,
    backup_report::BackupReport,
    records::{BackupPhase, BackupProblem},
};
use holdfast_meta_raft_server::{Meta, MetaError};
use std::time::Duration;

/// A problem is a warning once the backup has made no progress for this long, which is three checkpoints.
const FAILING_AFTER_MS: u64 = 30 * 1000;

/// Five times the age that the recovery point should have at most.
pub(crate) const BEHIND_AFTER_MS: u64 = 5 * 60 * 1000;

/// The leader verifies daily, so two runs have been missed by then.
pub(crate) const UNVERIFIED_AFTER_MS: u64 = 3 * 24 * 60 * 60 * 1000;

/// The backup's state; `None` if the cluster has never had one.
///
/// # Errors
/// If the metadata does not answer.
pub async fn read(meta: &Meta) -> Result<Option<BackupReport>, MetaError> {
    let Some(mut report) = super::facts::unless_refused(meta.ask(BackupReportNow {}).await)? else {
        return Ok(None);
    };
    if report.phase != BackupPhase::Off {
        report.partitions.push(history::partition(PartitionId::ROOT, &report));
        for (id, other) in meta.ask_others(BackupReportNow {}).await? {
            let other = other.flatten();
            report.merge(other.as_ref());
            report.partitions.extend(other.map(|other| history::partition(id, &other)));
        }
        history::read(meta, &mut report.partitions).await?;
        sites::read(meta, &mut report).await?;
    }
    Ok(Some(report))
}

/// When the backup last advanced. Before the first recovery point, an upload counts.
fn progressed_ms(report: &BackupReport) -> u64 {
    report.recovery_point_ms().unwrap_or(report.totals.shipped_ms).max(report.changed_ms)
}

/// The problem that hosts still report.
fn failure(report: &BackupReport, now_ms: u64) -> Option<BackupFailure> {
    let problem = report.progress.problem.as_ref()?;
    (now_ms.saturating_sub(problem.at_ms) < BackupProblem::STALE_AFTER_MS).then(|| BackupFailure {
        reported_ms: problem.at_ms,
        text: in_one_line(&problem.text),
        lasting: now_ms.saturating_sub(progressed_ms(report)) >= FAILING_AFTER_MS,
    })
}

pub(crate) fn age(now_ms: u64, since_ms: u64) -> String {
    humantime::format_duration(Duration::from_secs(now_ms.saturating_sub(since_ms) / 1000)).to_string()
}

pub(super) fn check(facts: &Facts, live: &Liveness<'_>) -> Vec<Reason> {
    let Some(report) = &facts.backup else { return Vec::new() };
    let mut reasons = Vec::new();
    if report.phase == BackupPhase::Superseded {
        let at = date(report.changed_ms / 1000);
        reasons.push(Reason::new(
            Code::BackupSuperseded,
            format!(
                "another site was restored from the backup and has taken it over: this site is read-only since {at}. \
                 Changes of users, keys, shares and links here do not reach the other site"
            ),
            "send clients to the other site and stop this one. If this site must continue, run \
             `holdfast backup disable --force` and enable a backup to another target",
        ));
    } else if report.phase == BackupPhase::Diverged {
        reasons.push(Reason::new(
            Code::BackupDiverged,
            format!(
                "nothing is backed up since {}: the backup has changes that this site lacks. This site was reverted to a \
                 snapshot, or it or a clone of it runs a second time",
                date(report.changed_ms / 1000)
            ),
            "to get those changes, use `holdfast backup restore` or `holdfast recover --from-backup`. To back up this site's \
             state instead, stop any clone, and run `holdfast backup disable` and `holdfast backup enable`. Restores then \
             lack those changes, unless they name an earlier time within the retention",
        ));
    } else if let Some(failure) = failure(report, facts.now_ms).filter(|failure| failure.lasting) {
        reasons.push(Reason::new(
            Code::BackupFailing,
            format!("the backup is failing: {}", failure.text),
            "check the target, its free space and its credentials. The backup retries by itself",
        ));
    }
    if report.phase.ships() {
        reasons.extend(lag(report, facts.now_ms));
        reasons.extend(verification(report, facts.now_ms));
        reasons.extend(upkeep(report));
        reasons.extend(sites::check(report, facts.now_ms));
        reasons.extend(history::check(&report.partitions));
    }
    let is_stopped = history::is_stopped(&report.partitions);
    if is_stopped {
        reasons.push(Reason::new(
            Code::BackupStopped,
            format!("nothing is backed up since the keys were replaced at {}", date(report.changed_ms / 1000)),
            "start a backup in an empty bucket, prefix or directory with `holdfast backup enable`. After a restore, wait for the \
             refill first",
        ));
    }
    // These sites must leave the jobs to the one that writes the backup.
    if report.jobs_paused
        && (is_stopped || !matches!(report.phase, BackupPhase::ReadOnly | BackupPhase::Superseded))
    {
        reasons.push(Reason::new(
            Code::BackupJobsPaused,
            "lifecycle rules, events, replication and mail are paused since the restore",
            "check that they should run at this site, then run `holdfast backup resume-jobs`",
        ));
    }
    if report.refilling {
        let RefillProgress { groups_left, groups } = live.refill_progress();
        reasons.push(Reason::new(
            Code::BackupRefilling,
            format!(
                "the disks are being refilled after a restore, and reads use the backup meanwhile: {groups_left} of \
                 {groups} placement groups are left"
            ),
            "keep the backup's target reachable; `holdfast backup status` shows the progress",
        ));
    }
    reasons
}

fn lag(report: &BackupReport, now_ms: u64) -> Option<Reason> {
    let since_ms = report.recovery_point_ms().unwrap_or_else(|| progressed_ms(report));
    if now_ms.saturating_sub(since_ms) <= BEHIND_AFTER_MS {
        return None;
    }
    let age = age(now_ms, since_ms);
    let state = match report.recovery_point_ms() {
        Some(_) => format!("the backup's recovery point is {age} old"),
        None => format!("the backup has no recovery point, and has uploaded no pack for {age}"),
    };
    let (packs, bytes) = (report.totals.queued_packs, ByteSize(report.totals.queued_bytes));
    Some(Reason::new(
        Code::BackupBehind,
        format!("{state}; {packs} packs ({bytes}) wait"),
        "see `holdfast backup status`. Check the target and the link, or raise the limit with `holdfast backup set --limit`",
    ))
}

fn verification(report: &BackupReport, now_ms: u64) -> Vec<Reason> {
    let (last, mut reasons) = (report.progress.verification.as_ref(), Vec::new());
    if let Some(last) = last.filter(|last| !last.is_clean()) {
        let mut message = format!(
            "the backup's verification at {} found {} missing packs, {} damaged packs and {} damaged metadata objects",
            date(last.ended_ms / 1000),
            last.packs_missing,
            last.packs_damaged,
            last.metadata_damaged
        );
        if let Some(fault) = &last.first_fault {
            message += &format!(": {}", in_one_line(fault));
        }
        let action = "find out what changes objects on the target. The cluster uploads a pack again if its disks have it. \
                      If they do not, as during a refill, put a good copy back on the target. Then run \
                      `holdfast backup verify --all`";
        reasons.push(Reason::new(Code::BackupDamaged, message, action));
    } else if report.progress.requeued.is_some() {
        reasons.push(Reason::new(
            Code::BackupDamaged,
            "the backup's recovery point is incomplete: packs that were missing or damaged are not uploaded again yet",
            "wait for their upload with `holdfast backup wait`, and find out what changes objects on the target. If the \
             disks lack a pack too, as during a refill, put a good copy back on the target",
        ));
    }
    let since_ms = last.map_or(report.changed_ms, |last| last.ended_ms);
    if report.progress.checkpoint.is_some() && now_ms.saturating_sub(since_ms) > UNVERIFIED_AFTER_MS {
        let message = format!("the backup has not been verified since {}", date(since_ms / 1000));
        reasons.push(Reason::new(Code::BackupUnverified, message, "run `holdfast backup verify`"));
    }
    reasons
}

fn upkeep(report: &BackupReport) -> Vec<Reason> {
    let mut reasons = Vec::new();
    if report.phase == BackupPhase::Seeding && report.progress.checkpoint.is_some() {
        reasons.push(Reason::new(
            Code::BackupReseeding,
            "the backup is seeding again, because disks ran short while packs waited for their upload: the recovery \
             point does not advance until it has caught up",
            "restore the link to the target or raise the limit, and free space or add disks",
        ));
    }
    if report.totals.lost_packs > 0 {
        reasons.push(Reason::new(
            Code::BackupPacksLost,
            format!(
                "{} packs have no good copy on the disks or in the backup",
                report.totals.lost_packs
            ),
            "if they were deleted or damaged on the target, put them back from its versions or snapshots, and they heal. \
             Otherwise list the objects with `holdfast object damaged`, and upload them again or delete them. Then run \
             `holdfast backup verify`",
        ));
    }
    if let Some(cause) = &report.progress.prune_problem {
        reasons.push(Reason::new(
            Code::BackupNotPruned,
            format!("expired backup objects cannot be deleted, so the target grows: {}", in_one_line(cause)),
            "allow the backup's credentials to delete objects; they need not delete versions",
        ));
    }
    reasons
}
