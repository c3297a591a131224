//! After a restore from a backup, lifecycle rules, events, replication and mail wait until the operator resumes them.
//! They also stop during a hand-over and at a superseded site, whose backlog would undo the new site's changes.

use holdfast_meta_raft_machine::{
    ask::{BackupReportNow, HandOverNow},
    cluster_version::HAND_OVER,
    records::BackupPhase,
};
use holdfast_meta_raft_server::{Meta, MetaError};

/// The rule, for the fields of the backup's settings.
pub fn pauses_jobs(phase: &BackupPhase, jobs_paused: bool) -> bool {
    jobs_paused || *phase == BackupPhase::Superseded
}

/// Asks for the backup's report, because a gateway may not read the settings, which hold its key.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn are_jobs_paused(meta: &Meta) -> Result<bool, MetaError> {
    let report = meta.ask(BackupReportNow {}).await?;
    let Some(report) = report else { return Ok(false) };
    Ok(pauses_jobs(&report.phase, report.jobs_paused)
        || meta.has_version(HAND_OVER).await? && meta.ask(HandOverNow {}).await?.is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jobs_wait_after_a_restore_and_at_a_superseded_site() {
        for (phase, jobs_paused, expected) in [
            (BackupPhase::Following { since: 1 }, false, false),
            (BackupPhase::Following { since: 1 }, true, true),
            (BackupPhase::Superseded, false, true),
            (BackupPhase::Off, false, false),
        ] {
            assert_eq!(pauses_jobs(&phase, jobs_paused), expected, "{phase:?}");
        }
    }
}
