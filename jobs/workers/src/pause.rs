//! Applies the [pause of jobs](holdfast_gateway_identity::pause) to the workers.

use holdfast_gateway_identity::pause::pauses_jobs;
use holdfast_meta_raft_machine::ask::{BackupNow, HandOverNow};
use holdfast_meta_raft_server::MetaHandle;

/// Whether the workers must do nothing. They also wait while the state cannot be read.
pub(crate) fn is_paused(meta: &MetaHandle) -> bool {
    match (meta.root().glance(&BackupNow {}), meta.root().glance(&HandOverNow {})) {
        (Ok(backup), Ok(None)) => backup.is_some_and(|backup| pauses_jobs(&backup.phase, backup.jobs_paused)),
        (Err(_), _) | (_, Err(_) | Ok(Some(_))) => true,
    }
}
