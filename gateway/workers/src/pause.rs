//! After a restore from a backup, lifecycle rules, events and replication wait until the operator resumes them.

use holdfast_meta_raft_machine::ask::BackupNow;
use holdfast_meta_raft_server::MetaHandle;

/// Whether the workers must do nothing. They also wait while the state cannot be read.
pub(crate) fn is_paused(meta: &MetaHandle) -> bool {
    match meta.glance(&BackupNow {}) {
        Ok(backup) => backup.is_some_and(|backup| backup.jobs_paused),
        Err(_) => true,
    }
}
