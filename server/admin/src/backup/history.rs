//! Changes that shorten the backup's history, and the acknowledgement of a loss.

use super::{BackupStatus, DAY_MS, target::unusable};
use crate::{Admin, AdminError, Code, error::fail, partitions::submit_to_others, submit};
use holdfast_core::ids::PartitionId;
use holdfast_gateway_backup::{Repository, store::says_full};
use holdfast_meta_raft_machine::{
    cluster_version::BACKUP_HISTORY,
    command::{BackupChange, Command, HistoryChange},
    records::{Backup, BackupLimits},
};

/// How long a shorter retention waits: as long as the history that it deletes, between a minute and a day.
fn hold_ms(status: &BackupStatus, retention_ms: u64) -> u64 {
    let history_ms = status.earliest_ms.and_then(|earliest_ms| status.now_ms.checked_sub(earliest_ms));
    history_ms
        .map_or(DAY_MS, |ms| ms.saturating_sub(retention_ms).clamp(BackupLimits::RETENTION_MIN_MS, DAY_MS))
}

impl Admin {
    pub(super) async fn require_backup_history(&self) -> Result<(), AdminError> {
        if self.metadata().has_version(BACKUP_HISTORY).await? {
            return Ok(());
        }
        fail(
            Code::UpgradeRequired,
            format!("this needs cluster version {BACKUP_HISTORY}: upgrade every host first"),
        )
    }

    /// The hold that leaves time to take `new` back, if it shortens the retention.
    pub(super) async fn hold_for(
        &self,
        old: Option<&Backup>,
        new: BackupLimits,
        status: &BackupStatus,
    ) -> Result<Option<HistoryChange>, AdminError> {
        let old_ms = old.map_or(0, |old| old.limits.retention_ms);
        if new.retention_ms >= old_ms || !self.metadata().has_version(BACKUP_HISTORY).await? {
            return Ok(None);
        }
        let retention_ms = status.retention_hold.map_or(old_ms, |hold| hold.retention_s * 1000);
        Ok(Some(HistoryChange::Hold { retention_ms, for_ms: hold_ms(status, new.retention_ms) }))
    }

    /// Ends the warning that history is lost.
    ///
    /// # Errors
    /// If the cluster writes no backup.
    pub async fn acknowledge_lost_history(&self) -> Result<BackupStatus, AdminError> {
        self.shipping_backup().await?;
        self.require_backup_history().await?;
        self.change_backup(BackupChange::History(HistoryChange::AcknowledgeLoss)).await
    }

    /// Deletes everything from a full target except the packs that the cluster has, and starts the backup again.
    ///
    /// # Errors
    /// Without `force`, during a refill, or if the target is not full.
    pub async fn clear_backup_history(&self, force: bool) -> Result<BackupStatus, AdminError> {
        self.require_backup_history().await?;
        let backup = self.shipping_backup().await?;
        let refusal = if backup.refilling {
            "some data is only in the backup: wait until \"holdfast backup status\" shows no refill"
        } else if !self.backup_status().await?.problem.is_some_and(|problem| says_full(&problem.text)) {
            "the target is not reported as full. To delete history, use \"holdfast backup set --retention\""
        } else if !force {
            "this permanently deletes every recovery point on the target, and nothing can be restored from it until the backup has \
             caught up. It helps only if the cluster's present data fits there. To go ahead, pass --force"
        } else {
            let disk = Repository::of(&backup, PartitionId::ROOT)
                .map_err(unusable)?
                .disk()
                .await
                .map_err(unusable)?;
            let clear = Command::from(BackupChange::History(HistoryChange::Clear { disk }));
            submit(&self.metadata(), clear.clone()).await?;
            for outcome in submit_to_others(&self.metadata(), &clear).await? {
                outcome.accepted()?;
            }
            return self.backup_status().await;
        };
        fail(Code::Conflict, refusal)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn days_of_history_or_an_unknown_amount_are_held_for_a_day() {
        let now_ms = 100 * DAY_MS;
        for (earliest_ms, expected) in [
            (Some(now_ms - 14 * DAY_MS), DAY_MS),
            (Some(now_ms - 600_000), 420_000),
            (Some(now_ms), 60_000),
            (Some(now_ms + 1), DAY_MS),
            (None, DAY_MS),
        ] {
            assert_eq!(
                hold_ms(&BackupStatus { now_ms, earliest_ms, ..BackupStatus::default() }, 180_000),
                expected
            );
        }
    }
}
