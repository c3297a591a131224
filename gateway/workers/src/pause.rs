//! After a restore from a backup, lifecycle rules, events and replication wait until the operator resumes them.
//! They also stop at a superseded site, whose backlog would undo the new site's changes.

use holdfast_meta_raft_machine::{
    ask::BackupNow,
    records::{Backup, BackupPhase},
};
use holdfast_meta_raft_server::MetaHandle;

/// Whether the workers must do nothing. They also wait while the state cannot be read.
pub(crate) fn is_paused(meta: &MetaHandle) -> bool {
    match meta.glance(&BackupNow {}) {
        Ok(backup) => backup.as_ref().is_some_and(pauses_jobs),
        Err(_) => true,
    }
}

fn pauses_jobs(backup: &Backup) -> bool {
    backup.jobs_paused || backup.phase == BackupPhase::Superseded
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_meta_raft_machine::records::{BackupKey, BackupLimits, BackupTarget, Generation};

    #[test]
    fn jobs_wait_after_a_restore_and_at_a_superseded_site() {
        for (phase, jobs_paused, expected) in [
            (BackupPhase::Following { since: 1 }, false, false),
            (BackupPhase::Following { since: 1 }, true, true),
            (BackupPhase::Superseded, false, true),
            (BackupPhase::Off, false, false),
        ] {
            let backup = Backup {
                target: BackupTarget::Directory { path: "/backup".to_owned() },
                access: None,
                key: BackupKey([0; 32]),
                limits: BackupLimits::default(),
                phase,
                changed_ms: 0,
                run: 1,
                generation: Generation { number: 1, site: 1 },
                is_claimed: true,
                refilling: false,
                jobs_paused,
            };
            assert_eq!(pauses_jobs(&backup), expected, "{phase:?}");
        }
    }
}
