//! Tells whether the old site still writes to the backup. Its clock, and this host's, may be wrong.

use super::{failed, summary::show_duration};
use crate::system::{SystemError, refuse};
use holdfast_gateway_backup::{Repository, show_time};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_machine::records::Checkpoint;
use std::time::{Duration, Instant};

/// A running site writes a checkpoint, or its last one again, at least every 75 seconds.
const RUNNING: Duration = Duration::from_secs(120);

const WATCH_PACE: Duration = Duration::from_secs(2);

async fn newest(repository: &Repository) -> Result<Option<Checkpoint>, SystemError> {
    Ok(repository.catalog().await.map_err(failed)?.chains.pop().map(|chain| chain.checkpoint))
}

/// # Errors
/// If a site has written to the backup a moment ago.
pub async fn check_stopped(repository: &Repository) -> Result<(), SystemError> {
    let Some(last) = newest(repository).await? else { return Ok(()) };
    let by_hosts = Duration::from_millis(unix_ms().saturating_sub(last.written_ms));
    let left = RUNNING.saturating_sub(repository.age(&last).await.unwrap_or(by_hosts));
    if left.is_zero() {
        return Ok(());
    }
    let wait = show_duration(left.as_millis() as u64 + 999);
    // Either a host's clock is wrong, or the backup was just copied or rolled back.
    if by_hosts >= RUNNING {
        println!(
            "The backup was written a moment ago. Watching for {wait} whether the old site runs; --force skips this."
        );
        let began = Instant::now();
        while newest(repository).await?.as_ref() == Some(&last) {
            if began.elapsed() >= left {
                return Ok(());
            }
            tokio::time::sleep(WATCH_PACE).await;
        }
    }
    refuse(format!(
        "the old site seems to be running: it wrote to the backup at {}, and a restore would make it read-only. If it is \
         down, wait {wait} or pass --force. To get old files back, use \"holdfast backup restore\" there, or pass --copy. To \
         test the backup, pass --drill",
        show_time(last.written_ms)
    ))
}
