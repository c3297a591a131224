//! Begins and cancels the hand-over to another site.

use super::{BackupState, BackupStatus};
use crate::{Admin, AdminError, Code, error::fail};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_machine::{
    ask::{BackupStateNow, HandOverNow},
    cluster_version::HAND_OVER,
    command::BackupChange,
    records::HandOver,
};
use std::time::{Duration, Instant};
use tokio::time::sleep;

const WITHDRAWAL_WAIT: Duration = Duration::from_secs(10);
const WITHDRAWAL_POLL: Duration = Duration::from_millis(200);

impl Admin {
    async fn hand_over_now(&self) -> Result<Option<HandOver>, AdminError> {
        self.look().await?.require_version(HAND_OVER, "a hand-over").await?;
        Ok(self.metadata().ask(HandOverNow {}).await?)
    }

    /// Stops all changes. The status tells when the backup has the last ones.
    ///
    /// # Errors
    /// If the backup has no recovery point, or a cancellation has not ended.
    pub async fn hand_over_site(&self) -> Result<BackupStatus, AdminError> {
        let running = self.hand_over_now().await?;
        self.shipping_backup().await?;
        if running.is_some_and(|running| running.is_cancelled) {
            return fail(
                Code::Conflict,
                "the last hand-over is still being cancelled, which needs the backup's target: see \"holdfast backup status\"",
            );
        }
        if running.is_none() && self.backup_status().await?.recovery_point_ms.is_none() {
            return fail(
                Code::Conflict,
                "the backup has no recovery point yet, or a partition is down: run \"holdfast backup wait\" first",
            );
        }
        self.change_backup(BackupChange::HandOver {
            id: running.map_or_else(rand::random, |running| running.id),
        })
        .await
    }

    /// Comes before a forced end of a hand-over. Afterwards, no restore reports that the hand-over lost nothing.
    pub(super) async fn try_to_withdraw(&self, status: &BackupStatus) -> Result<(), AdminError> {
        if status.hand_over.is_none() || !status.state.ships() {
            return Ok(());
        }
        let (mut status, began) = (self.cancel_hand_over().await?, Instant::now());
        while status.hand_over.is_some() && status.state.ships() && began.elapsed() < WITHDRAWAL_WAIT {
            sleep(WITHDRAWAL_POLL).await;
            status = self.backup_status().await?;
        }
        if status.state == BackupState::Superseded {
            return fail(
                Code::Conflict,
                "another site has taken over. To make this one writable too, run the command again",
            );
        }
        if status.hand_over.is_none() {
            return Ok(());
        }
        let state = self.metadata().ask(BackupStateNow { queued_from: u64::MAX }).await?;
        let written_ms = state.and_then(|state| state.progress.checkpoint).map_or(0, |last| last.written_ms);
        match HandOver::TRUSTED_MS.checked_sub(unix_ms().abs_diff(written_ms)) {
            Some(left_ms) => fail(
                Code::Conflict,
                format!(
                    "the hand-over cannot be withdrawn on the target, and another site may be taking it now. Run the command again \
                     in {} s",
                    left_ms / 1000 + 1
                ),
            ),
            None => Ok(()),
        }
    }

    /// Asks the metadata leader to withdraw the hand-over. Changes resume when the status no longer shows it.
    ///
    /// # Errors
    /// If another site has taken over, or this one no longer writes to the target.
    pub async fn cancel_hand_over(&self) -> Result<BackupStatus, AdminError> {
        let (running, status) = (self.hand_over_now().await?, self.backup_status().await?);
        if status.state == BackupState::Superseded {
            return fail(
                Code::Conflict,
                "another site has taken over, so this one stays read-only: use that site",
            );
        }
        let Some(HandOver { id, .. }) = running else { return Ok(status) };
        self.shipping_backup().await?;
        self.change_backup(BackupChange::CancelHandOver { id }).await
    }
}
