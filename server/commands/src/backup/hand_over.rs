//! `holdfast backup hand-over`.

use super::{STATUS, catch_up, line, poll};
use holdfast_server_admin::{
    backup::{BackupState, BackupStatus, HandOverStage, VerifyBackup},
    client::AdminClient,
};
use holdfast_server_node::system::{SystemError, refuse};
use hyper::Method;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// A verification that ended within this time is not repeated.
const VERIFIED_WITHIN_MS: u64 = 10 * 60 * 1000;

fn stage(status: &BackupStatus) -> Option<HandOverStage> {
    status.hand_over.map(|hand_over| hand_over.stage)
}

/// Sends an order, and waits until the status is `done`. `late` says what a timeout means.
async fn order(
    client: &AdminClient,
    (route, deadline): (&str, Instant),
    done: impl Fn(&BackupStatus) -> bool,
    late: &str,
) -> Result<BackupStatus, SystemError> {
    let mut status: BackupStatus = client.send(Method::POST, route, &()).await?;
    while !done(&status) {
        if status.state == BackupState::Superseded {
            return refuse("another site has taken over, so this one stays read-only: use that site");
        }
        let Ok(next) = timeout_at(deadline, poll(client, STATUS)).await else {
            let cause = status.problem.as_ref().map_or_else(|| line(&status), |problem| problem.text.clone());
            return refuse(format!("{late}. The backup: {cause}"));
        };
        status = next?;
    }
    Ok(status)
}

/// A time far enough away stands for any later one, which an `Instant` may not hold.
fn deadline(timeout: Duration) -> Instant {
    Instant::now() + timeout.min(Duration::from_secs(u32::MAX.into()))
}

/// Has missing packs uploaded again. The backup is about to become the only copy that is in use.
async fn verify(
    client: &AdminClient,
    mut status: BackupStatus,
    deadline: Instant,
) -> Result<(), SystemError> {
    let is_recent = status
        .verification
        .as_ref()
        .is_some_and(|last| status.now_ms.abs_diff(last.ended_ms) < VERIFIED_WITHIN_MS);
    if !status.verifying && !is_recent {
        eprintln!("verifying the backup; changes are not stopped yet");
        status = client.send(Method::POST, "/v1/backup/verify", &VerifyBackup::default()).await?;
    }
    while status.verifying {
        let Ok(next) = timeout_at(deadline, poll(client, STATUS)).await else {
            return refuse(
                "the verification has not ended, and no change was stopped: run the command again with a longer --timeout",
            );
        };
        status = next?;
    }
    Ok(())
}

pub async fn begin(client: &AdminClient, timeout: Duration) -> Result<BackupStatus, SystemError> {
    let deadline = deadline(timeout);
    // Clients go on during these steps, which keeps their pause short.
    if stage(&client.get(STATUS).await?).is_none() {
        verify(client, catch_up(client, timeout).await?, deadline).await?;
        catch_up(client, deadline.saturating_duration_since(Instant::now())).await?;
    }
    let late = "this site refuses changes, but the backup lacks the last ones, so do not take over yet. Run the command again, or \
                add --cancel";
    let has_ended = |status: &BackupStatus| stage(status) != Some(HandOverStage::Uploading);
    let status = order(client, ("/v1/backup/hand-over", deadline), has_ended, late).await?;
    match stage(&status) {
        Some(HandOverStage::Ready) => Ok(status),
        Some(_) | None => refuse("the hand-over was cancelled meanwhile"),
    }
}

pub async fn cancel(client: &AdminClient, timeout: Duration) -> Result<BackupStatus, SystemError> {
    let late = "this site still refuses changes. It accepts them as soon as it reaches the backup's target, and finds that no \
                other site has taken over";
    order(client, ("/v1/backup/cancel-hand-over", deadline(timeout)), |status| stage(status).is_none(), late)
        .await
}
