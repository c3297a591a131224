//! After a start, a host is ready only once it has caught up and the other hosts reach it.
//!
//! A rolling update stops the next host as soon as this one is ready. The check passes once and is not repeated, so an
//! election or a failure elsewhere cannot take all gateways out of a load balancer.

use super::{Duties, Host};
use futures::future::join_all;
use holdfast_core::ids::HostId;
use holdfast_meta_raft_machine::ask::Topology;
use holdfast_meta_raft_server::{Beats, MetaHandle};
use holdfast_proto::HealthNow;
use holdfast_server_health::Liveness;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// The pause between checks, which is that between heartbeats.
const PACE: Duration = Duration::from_millis(500);

/// Checks that must pass in a row. Meanwhile the other hosts learn that this host's devices are up, and report failures.
const PASSES: u32 = 3;

/// After this time, half of the other hosts are enough. One host with a broken network then cannot keep all others unready.
/// It is well above the 30 seconds for which Kubernetes caches a pod's old address.
const WAIT_FOR_ALL: Duration = Duration::from_secs(120);

/// How long a partition's leader may take to contact this host.
const LEADER_WAIT: Duration = Duration::from_secs(10);

/// Hosts that the reason lists by name.
const NAMES_SHOWN: usize = 5;

/// Keeps the host unready until it has rejoined. A host without others has nothing to wait for.
pub(super) fn start(host: &Host, duties: &mut Duties) {
    if host.watch.seen.load().hosts.iter().all(|(id, other)| *id == host.id || other.revoked) {
        return;
    }
    host.watch.monitor.set_rejoining(Some("this host waits for the other hosts to reach it".to_owned()));
    let host = host.clone();
    duties.spawn(async move {
        catch_up(&host).await;
        until_reached(&host).await;
        host.watch.monitor.set_rejoining(None);
        // The host stops when a duty ends.
        std::future::pending().await
    });
}

/// Waits for a linearizable read on the host's own member. A follower gets the commit index over a connection that the
/// leader opened, and must apply the log up to it. A leader needs answers from a quorum.
async fn catch_up(host: &Host) {
    let Some(member) = &host.watch.member else { return };
    host.watch.monitor.set_rejoining(Some(format!(
        "this metadata member has not caught up: the leader must reach it at {}",
        host.config.advertise
    )));
    while member.topology().await.is_err() {
        sleep(PACE).await;
    }
    let members = host.remote.local_members().all();
    join_all(members.iter().skip(1).map(|member| catch_up_if_led(member)).collect::<Vec<_>>()).await;
}

/// A partition without a leader must not keep the host unready, because the other partitions can be served.
async fn catch_up_if_led(member: &MetaHandle) {
    while timeout(LEADER_WAIT, member.topology()).await.is_err() && member.status().leader.is_some() {}
}

async fn until_reached(host: &Host) {
    let (began, mut passes) = (Instant::now(), 0);
    loop {
        let obstacle = match host.remote.health().await {
            Ok(health) => {
                let needs_all = began.elapsed() < WAIT_FOR_ALL;
                find_obstacle(host.id, &host.watch.seen.load(), &health, host.beats.as_ref(), needs_all)
            }
            Err(error) => Some(error.to_string()),
        };
        passes = if obstacle.is_none() { passes + 1 } else { 0 };
        if passes == PASSES {
            return;
        }
        let reason = obstacle.unwrap_or_else(|| "this host is about to be ready".to_owned());
        host.watch.monitor.set_rejoining(Some(reason));
        sleep(PACE).await;
    }
}

/// Why the host has not rejoined, by the leader's view. `heard` holds the heartbeats that the host's own member has received.
fn find_obstacle(
    me: HostId,
    topology: &Topology,
    health: &HealthNow,
    heard: Option<&Beats>,
    needs_all: bool,
) -> Option<String> {
    let live = Liveness::new(topology, health);
    if !live.is_host_up(me) {
        return Some("the metadata leader has no heartbeat from this host".to_owned());
    }
    let has_devices = topology.devices.iter().any(|(_, device)| device.host == me);
    let others =
        topology.hosts.iter().filter(|(id, host)| *id != me && !host.revoked && live.is_host_up(*id));
    let others: Vec<HostId> = others.map(|(id, _)| *id).collect();
    let fails = |other: &HostId| {
        // Every host sends its heartbeats to every member.
        heard.is_some_and(|heard| heard.version(*other).is_none())
            || (has_devices && live.cannot_reach(*other, me))
    };
    let failing: Vec<HostId> = others.iter().copied().filter(fails).collect();
    let tolerated = if needs_all { 0 } else { others.len() / 2 };
    (failing.len() > tolerated).then(|| {
        let names: Vec<String> = failing.iter().take(NAMES_SHOWN).map(|id| live.host_name(*id)).collect();
        format!(
            "{} of {} other hosts cannot reach this host ({}): check `advertise`, DNS and the firewall",
            failing.len(),
            others.len(),
            names.join(", ")
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_core::{
        ids::{DeviceId, Incarnation},
        roles::Roles,
        topology::Place,
    };
    use holdfast_meta_raft_machine::records::{self, DeviceSpec};
    use holdfast_proto::{Beat, HostFacts, HostHealth};

    /// Three hosts, of which host 1 has a device.
    fn topology() -> Topology {
        let place = Place { zone: "z".into(), rack: "r".into(), node: "n".into() };
        let host = |id: u64| records::Host {
            name: format!("h{id}"),
            roles: Roles::NONE,
            address: String::new(),
            place: place.clone(),
            revoked: false,
        };
        let hosts = (1..=3).map(|id| (HostId(id), host(id))).collect();
        let spec = DeviceSpec { incarnation: Incarnation([0; 16]), place, weight: 1 };
        Topology { hosts, devices: vec![(DeviceId(1), spec.on(HostId(1)))], ..Topology::default() }
    }

    #[test]
    fn a_host_waits_for_the_hosts_that_are_up() {
        // The hosts that are up, those that report host 1 as unreachable, and those that its member has heard.
        for (up, failing, heard, needs_all, is_ready) in [
            (vec![1, 2, 3], vec![], None, true, true),
            (vec![2, 3], vec![], None, true, false),
            (vec![1, 2, 3], vec![3], None, true, false),
            (vec![1, 2, 3], vec![3], None, false, true),
            (vec![1, 2, 3], vec![2, 3], None, false, false),
            (vec![1, 2], vec![3], None, true, true),
            (vec![1, 2, 3], vec![], Some(vec![2]), true, false),
            (vec![1, 2], vec![], Some(vec![2]), true, true),
            (vec![1, 2, 3], vec![], Some(vec![2, 3]), true, true),
        ] {
            let report = |host: u64| HostHealth {
                host,
                silent_ms: Some(0),
                stopped: !up.contains(&host),
                facts: Some(HostFacts {
                    unreachable: if failing.contains(&host) { vec![1] } else { Vec::new() },
                    ..HostFacts::default()
                }),
                ..HostHealth::default()
            };
            let health = HealthNow { hosts: (1..=3).map(report).collect(), ..HealthNow::default() };
            let beats = heard.as_ref().map(|hosts: &Vec<u64>| {
                let beats = Beats::default();
                hosts.iter().for_each(|host| beats.heard(HostId(*host), Beat::default()));
                beats
            });
            let obstacle = find_obstacle(HostId(1), &topology(), &health, beats.as_ref(), needs_all);
            assert_eq!(obstacle.is_none(), is_ready, "{up:?} {failing:?} {heard:?}: {obstacle:?}");
        }
    }
}
