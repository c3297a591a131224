//! The first step of a shutdown: clients and the metadata leadership move to other hosts while all roles still run.

use super::Host;
use crate::{monitor::Phase, system::told_to_stop};
use futures::future::join_all;
use holdfast_core::ids::HostId;
use holdfast_meta_raft_server::{MemberId, MetaHandle};
use std::{sync::atomic::Ordering, time::Duration};
use tokio::time::{sleep, timeout};

/// How long one member gets to take over. Raft abandons a transfer after 0.6 seconds.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(1);
const TRANSFER_POLL: Duration = Duration::from_millis(10);

/// A member that has missed three heartbeats is not asked to take over.
const SILENT_MS: u64 = 1500;

/// Reports the host as not ready, and keeps serving for `delay` or until another signal arrives.
pub(super) async fn step_aside(host: &Host, delay: Duration) {
    host.watch.monitor.set_phase(Phase::Stopping);
    host.closing.store(true, Ordering::Relaxed);
    if delay.is_zero() {
        return hand_over_leadership(host).await;
    }
    let again = told_to_stop();
    tracing::info!(?delay, "serving until the shutdown delay ends; a second signal skips it");
    hand_over_leadership(host).await;
    tokio::select! {
        () = sleep(delay) => {}
        () = again => {}
    }
}

/// Spares the cluster an election timeout. If no member takes over, the others hold an election after the stop.
async fn hand_over_leadership(host: &Host) {
    let members = host.remote.local_members().all();
    join_all(members.iter().map(|member| hand_over(host, member)).collect::<Vec<_>>()).await;
}

async fn hand_over(host: &Host, member: &MetaHandle) {
    let Some(beats) = &host.beats else { return };
    let (voters, (others, _)) = (member.status().voters, beats.report());
    for other in others {
        let is_up = !other.stopped && other.silent_ms.is_some_and(|ms| ms < SILENT_MS);
        let may_lead = voters.contains(&other.host) && !member.has_wrong_clock(HostId(other.host));
        if other.host == host.id.0 || !is_up || !may_lead {
            continue;
        }
        if !member.leads() || member.transfer_leader(MemberId(other.host)).is_err() {
            return;
        }
        let taken_over = async {
            while member.status().leader.is_none_or(|leader| leader.0 == host.id.0) {
                sleep(TRANSFER_POLL).await;
            }
        };
        if timeout(TRANSFER_TIMEOUT, taken_over).await.is_ok() {
            tracing::info!(successor = other.host, "handed over the metadata leadership");
            return;
        }
    }
}
