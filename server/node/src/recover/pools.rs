//! Changes restored pools that the new disks cannot hold.

use crate::system::SystemError;
use holdfast_core::{ids::DeviceId, profile::Profile};
use holdfast_meta_raft_machine::{
    ask::{PoolShown, Topology},
    command::{Command, PoolChange},
    records::{Duty, Pool},
};
use holdfast_meta_raft_planner::{
    default_groups, first_table,
    layouts::{Hardware, Layout},
};
use holdfast_meta_raft_server::Meta;
use holdfast_server_admin::{pools::groups_of, submit};

/// The pools whose groups are all on removed devices, and do not fit the devices that serve.
pub fn unplaced(topology: &Topology) -> Vec<PoolShown<'_>> {
    let is_unplaced = |shown: &PoolShown<'_>| {
        let is_removed = |id: &DeviceId| {
            let at = topology.devices.binary_search_by_key(id, |(id, _)| *id);
            at.is_ok_and(|at| topology.devices[at].1.duty == Duty::Removed)
        };
        shown.groups.iter().flat_map(|(_, group)| &group.devices).all(is_removed)
            && first_table(shown.pool.profile, shown.pool.domain, &shown.devices, 1).is_err()
    };
    topology.pools().filter(is_unplaced).collect()
}

/// The change to the `configured` profile if that fits, and otherwise to the best one for the devices.
fn change(
    topology: &Topology,
    shown: &PoolShown<'_>,
    configured: Option<Profile>,
) -> Result<(Pool, PoolChange), SystemError> {
    let hardware = Hardware::new(&shown.devices);
    let Layout { profile, domain, .. } = hardware
        .default_layout(configured, None)
        .or_else(|_| hardware.default_layout(None, None))
        .map_err(|error| SystemError::Plan(error.to_string()))?;
    let serving = shown.devices.values().filter(|device| device.duty == Duty::Serving).count();
    let pool = Pool { profile, domain, pg_count: default_groups(profile, serving) };
    let groups = groups_of(shown.id, &pool, &shown.devices)?.into_iter().map(|(_, group)| group).collect();
    let after = topology.layout(shown.id).changed_at;
    Ok((pool.clone(), PoolChange::Set { after, pool, groups, devices: serving as u32 }))
}

/// Changes each [`unplaced`] pool, as `holdfast pool set` does. `profile` and `classes` are the configured profiles.
///
/// # Errors
/// If the metadata service fails, or no profile fits some pool. The other pools are changed all the same.
pub async fn fit(
    meta: &Meta,
    profile: Option<Profile>,
    classes: &[(String, Profile)],
) -> Result<(), SystemError> {
    let topology = meta.topology().await?;
    let mut result = Ok(());
    for shown in unplaced(&topology) {
        let own = classes.iter().find(|(class, _)| shown.class == Some(class.as_str()));
        match change(&topology, &shown, own.map(|(_, profile)| *profile).or(profile)) {
            Ok((pool, change)) => {
                submit(meta, Command::ChangePool { id: shown.id, change }).await?;
                tracing::warn!(
                    class = shown.class,
                    "the disks cannot hold the restored pool's {} over {}s, so it now uses {} over {}s. Its data is \
                     rewritten, and uploaded to the backup again",
                    shown.pool.profile,
                    shown.pool.domain,
                    pool.profile,
                    pool.domain
                );
            }
            Err(error) => result = Err(error),
        }
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_core::{
        ids::{HostId, Incarnation},
        topology::FailureDomain,
    };
    use holdfast_meta_raft_machine::records::{Device, DeviceSpec};

    /// A 4+2 pool on six disks with the duty `old`, and `new` more disks.
    fn topology(old: Duty, new: u32) -> Topology {
        let device = |id| {
            let place = "z/r/h".parse().unwrap();
            (DeviceId(id), DeviceSpec { incarnation: Incarnation([0; 16]), place, weight: 1 }.on(HostId(1)))
        };
        let pool = Pool { profile: "4+2".parse().unwrap(), pg_count: 4, domain: FailureDomain::Device };
        let pgs = first_table(pool.profile, pool.domain, &(0..6).map(device).collect(), 4).unwrap();
        let old = (0..6).map(device).map(|(id, device)| (id, Device { duty: old, ..device }));
        let devices = old.chain((6..6 + new).map(device)).collect();
        Topology { pool: Some(pool), pgs, devices, ..Topology::default() }
    }

    #[test]
    fn only_a_restored_pool_that_does_not_fit_is_changed() {
        for (old, new, configured, expected) in [
            (Duty::Removed, 6, "2+1", None),
            (Duty::Out, 3, "2+1", None),
            (Duty::Removed, 4, "2+1", Some("2+1")),
            (Duty::Removed, 4, "4+2", Some("2+2")),
        ] {
            let topology = topology(old, new);
            let changed = unplaced(&topology).first().map(|shown| {
                change(&topology, shown, configured.parse().ok()).unwrap().0.profile.to_string()
            });
            assert_eq!(changed.as_deref(), expected, "{old:?}, {new} disks, {configured}");
        }
    }
}
