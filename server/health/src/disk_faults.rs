//! Disks that hang, are slow or have read errors, as their hosts report them, and the step that helps.

use super::{Code, Facts, Liveness, Reason};
use holdfast_core::ids::DeviceId;
use holdfast_meta_raft_machine::records::{Device, Duty};
use holdfast_meta_raft_planner::{first_table, room::missing_room};

pub(super) fn is_hung(live: &Liveness<'_>, id: DeviceId, device: &Device) -> bool {
    live.host_facts(device.host)
        .is_some_and(|host| host.paths.iter().any(|path| path.device == id.0 && path.hung))
}

/// The faults of a device, each with its description.
pub fn of(live: &Liveness<'_>, id: DeviceId, device: &Device) -> Vec<(Code, String)> {
    let mut faults = Vec::new();
    if device.duty == Duty::Removed || !live.is_host_up(device.host) {
        return faults;
    }
    if is_hung(live, id, device) {
        faults.push((Code::DeviceHung, "does not answer".to_owned()));
    }
    let Some(beat) = live.beat(id).filter(|_| live.is_up(id)) else { return faults };
    if beat.slow {
        faults.push((Code::DeviceSlow, "is much slower than the other disks".to_owned()));
    }
    if beat.read_errors > 0 {
        faults.push((Code::DeviceReadErrors, format!("has read errors: {}", beat.read_errors)));
    }
    faults
}

pub(super) fn check(facts: &Facts, live: &Liveness<'_>) -> Vec<Reason> {
    let mut reasons = Vec::new();
    for (id, device) in &facts.topology.devices {
        for (code, state) in of(live, *id, device) {
            let (host, path) = (live.host_name(device.host), live.path(device.host, *id));
            let message = format!("device {id} ({host}:{}) {state}", path.unwrap_or_default());
            let is_in_use = facts.topology.pgs.iter().any(|(_, pg)| pg.uses(*id));
            let step = match (is_in_use, can_drain(facts, live, *id)) {
                (false, _) => format!("run `holdfast device remove {id}`"),
                (true, true) if device.duty != Duty::Serving => "wait until its data has moved".to_owned(),
                (true, true) => format!("run `holdfast device drain {id}`"),
                (true, false) => format!(
                    "run `holdfast device add {host} DIR` with a new disk and then `holdfast device drain {id}`, \
                     because the other disks cannot take its data"
                ),
            };
            let mut action =
                format!("check the kernel log, the cable and the SMART data. To retire the disk, {step}");
            if code == Code::DeviceReadErrors {
                action += &format!(". To keep it, run `holdfast device acknowledge {id}`");
            }
            reasons.push(Reason {
                device: Some(id.0),
                path: path.map(str::to_owned),
                // The other faults cost no redundancy, so a rolling restart need not wait for them.
                is_problem: code == Code::DeviceHung && is_in_use,
                ..Reason::new(code, message, action).on_host(&host)
            });
        }
    }
    reasons
}

/// Whether the other devices of its pools have the failure domains and the space for a device's shards.
fn can_drain(facts: &Facts, live: &Liveness<'_>, id: DeviceId) -> bool {
    let leaving = live.unreachable().into_iter().chain([id]).collect();
    missing_room(&facts.topology, &facts.spaces(), &leaving) == 0
        && facts.topology.pools().filter(|pool| pool.devices.contains_key(&id)).all(|mut pool| {
            pool.devices.retain(|other, device| {
                *other != id && device.duty == Duty::Serving && live.is_usable(*other)
            });
            first_table(pool.pool.profile, pool.pool.domain, &pool.devices, 1).is_ok()
        })
}

#[cfg(test)]
mod tests {
    use crate::{Code, assess, tests::cluster};
    use holdfast_core::topology::FailureDomain::{Device, Node};

    #[test]
    fn a_drain_alone_is_advised_only_if_the_shards_fit_elsewhere() {
        for (hosts, disks, domain, stored, needs_disk) in [
            (1, 3, Device, 0, true),
            (1, 4, Device, 0, false),
            (1, 4, Device, 5000, true),
            (3, 1, Node, 0, true),
            (3, 2, Node, 0, false),
        ] {
            let mut facts = cluster(hosts, disks, "2+1", domain);
            let beat = facts.heartbeats.devices[0].beat.as_mut().unwrap();
            (beat.slow, beat.live) = (true, stored);
            let health = assess(&facts);
            let reason = health.find(Code::DeviceSlow).unwrap();
            assert!(reason.action.contains("device drain 10") && !reason.is_problem);
            assert_eq!(reason.action.contains("device add h1"), needs_disk, "{hosts} hosts, {disks} disks");
        }
    }
}
