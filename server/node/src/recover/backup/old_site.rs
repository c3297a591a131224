//! Tells whether the old site still runs. Its clock, and this host's, may be wrong.

use super::{failed, summary::show_duration};
use crate::{
    recover::archive::temporary_tls,
    system::{SystemError, refuse},
};
use holdfast_core::{buffer::BufferPool, ids::HostId, roles::Role};
use holdfast_gateway_backup::{Part, Recovery, Repository, show_time};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_archive::backup::Chain;
use holdfast_meta_raft_machine::{
    ask::{BackupNow, HandOverNow},
    records::{Authority, Backup, Checkpoint, HandOver, Host},
};
use holdfast_meta_raft_server::RemoteMeta;
use holdfast_server_health::quorum;
use std::time::{Duration, Instant};

/// A running site writes a checkpoint, or its last one again, at least every 75 seconds.
const RUNNING: Duration = Duration::from_secs(120);

const WATCH_PACE: Duration = Duration::from_secs(2);

async fn newest(repository: &Repository) -> Result<Option<Checkpoint>, SystemError> {
    Ok(repository.catalog().await.map_err(failed)?.chains.pop().map(|chain| chain.checkpoint))
}

/// Whether a checkpoint's hand-over can be trusted, by both hosts' clocks.
pub fn is_recent(checkpoint: &Checkpoint) -> bool {
    unix_ms().abs_diff(checkpoint.written_ms) < HandOver::TRUSTED_MS
}

/// Whether a site has written to the backup a moment ago, and may have handed over. Only the replay can show that.
///
/// # Errors
/// If it is running and offers no hand-over, unless the replay has another use for the caller.
pub async fn seems_running(repository: &Repository, replays_anyway: bool) -> Result<bool, SystemError> {
    match check_stopped(repository).await {
        Err(_) if replays_anyway || repository.has_offer().await.map_err(failed)? => Ok(true),
        checked => checked.map(|()| false),
    }
}

/// # Errors
/// If the old site still runs, or has written a checkpoint since the replay began.
pub async fn check_ended_at(recovery: &Recovery) -> Result<(), SystemError> {
    check_stopped(&recovery.root.origin.repository).await?;
    for Part { origin, .. } in recovery.parts() {
        let now = origin.repository.catalog().await.map_err(failed)?;
        if now.chains.last().map(Chain::end) != origin.catalog.chains.last().map(Chain::end) {
            return refuse(
                "the old site wrote to the backup during the restore: run the command again. Nothing was restored",
            );
        }
    }
    Ok(())
}

/// # Errors
/// If a site has written to the backup a moment ago.
async fn check_stopped(repository: &Repository) -> Result<(), SystemError> {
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
         down, wait {wait} or pass --force. For a planned move, run \"holdfast backup hand-over\" there first. To get old files back, use \"holdfast backup restore\" there, or pass --copy. To \
         test the backup, pass --drill",
        show_time(last.written_ms)
    ))
}

/// Asks the members that the backup names. A site that cannot reach its backup has not written to it for a while.
///
/// # Errors
/// If they have a leader, and the newest of `chains` is theirs, unless they are still in the `offered` hand-over.
pub async fn check_silent(
    signer: &Authority,
    hosts: &[(HostId, Host)],
    chains: &[Chain],
    offered: Option<HandOver>,
) -> Result<(), SystemError> {
    let site = chains.last().map(|chain| chain.checkpoint.generation.site);
    let members = hosts.iter().filter(|(_, host)| host.roles.has(Role::Meta) && !host.revoked);
    let addresses = Vec::from_iter(members.map(|(_, host)| host.address.clone()));
    // The backup does not record which of them the site uses.
    for transport in ["tcp", "quic"] {
        let tls = temporary_tls(signer, transport)?;
        let Some(address) = quorum::find_working(&tls, &addresses).await else { continue };
        let members = RemoteMeta::start(tls, &addresses, BufferPool::new(0));
        let is_harmless = |own: &Option<Backup>| {
            own.as_ref().is_none_or(|own| {
                !own.phase.ships() && offered.is_none() || Some(own.generation.site) != site
            })
        };
        if members.ask(BackupNow {}).await.is_ok_and(|own| is_harmless(&own))
            || offered.is_some() && members.ask(HandOverNow {}).await.is_ok_and(|own| own == offered)
        {
            return Ok(());
        }
        return refuse(format!(
            "the old site is running: its member at {address} has a leader, and a restore would make the site read-only. Nothing \
             was restored. Stop that site, or pass --force. To get old files back, use \"holdfast backup restore\" there, or pass \
             --copy"
        ));
    }
    Ok(())
}
