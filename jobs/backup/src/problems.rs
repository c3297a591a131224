//! Reports failures in the log and in the metadata, where the status and the health checks find them.

use crate::BackupError;
use holdfast_meta_raft_machine::command::{BackupChange, Request};
use holdfast_meta_raft_server::Meta;
use std::time::{Duration, Instant};

/// A failure that lasts is reported this often.
const REPORT_EVERY: Duration = Duration::from_secs(20);

/// The longest pause between attempts.
const PAUSE_MAX: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(crate) struct Problems {
    reported: Option<Instant>,
    pause: Duration,
}

impl Problems {
    pub fn succeeded(&mut self) {
        *self = Self::default();
    }

    /// Reports a failed attempt, and returns the pause before the next.
    pub async fn failed(&mut self, meta: &Meta, error: &BackupError) -> Duration {
        if error.is_routine() {
            tracing::debug!(%error, "backup step failed; will retry");
        } else if self.reported.is_none_or(|at| at.elapsed() > REPORT_EVERY) {
            self.reported = Some(Instant::now());
            tracing::warn!(%error, "cannot back up; will retry");
            let report = Request::idempotent(BackupChange::Problem(error.to_string()).into());
            if let Err(error) = meta.request(report).await {
                tracing::debug!(%error, "cannot report the backup's problem");
            }
        }
        self.pause = (self.pause + Duration::from_secs(1)).min(PAUSE_MAX);
        self.pause
    }
}
