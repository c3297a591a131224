//! The records that a restore onto other hardware rewrites, after the replay and before the first member starts.
//!
//! No command can make these changes on a running cluster. They are safe here because no disk holds a shard yet.

use crate::{
    backup,
    command::Command,
    keys::{self, Table},
    layout, query,
    records::{Duty, FormerGroup, FormerSite, Lease, Record, Token},
};
use holdfast_core::{
    ids::{DeviceId, Epoch, PgId},
    kv::{KvError, View, scan_prefix},
    roles::Roles,
    topology::FailureDomain,
};

/// How the new hardware differs from the old.
#[derive(Debug, Clone, Copy)]
pub struct NewSite {
    /// The failure domain of all pools. `None` keeps each pool's own.
    pub domain: Option<FailureDomain>,
    /// Otherwise all pools use the devices that have no class.
    pub has_device_classes: bool,
}

/// Keys and their new values.
pub type Records = Vec<(Vec<u8>, Vec<u8>)>;

/// Ends the old site's join tokens and upload leases, and adapts the pools to `site`. Every pack keeps its placement group, so
/// nothing is uploaded to the backup again.
///
/// # Errors
/// If the state cannot be read.
pub fn records(view: &(impl View + ?Sized), site: NewSite) -> Result<Records, KvError> {
    let mut records = Records::new();
    let token = Token { roles: Roles::NONE, expires_ms: 0 }.to_bytes();
    let lease = Lease { since_ms: 0, expires_ms: 0 }.to_bytes();
    for (table, expired) in [(Table::Token, token), (Table::Lease, lease)] {
        let found = scan_prefix(view, &keys::table(table), usize::MAX)?;
        records.extend(found.into_iter().map(|(key, _)| (key, expired.clone())));
    }
    if let Some(mut pool) = query::pool(view)? {
        pool.domain = site.domain.unwrap_or(pool.domain);
        records.push((keys::pool(), pool.to_bytes()));
    }
    for (id, mut class) in query::class_pools(view)? {
        class.pool.domain = site.domain.unwrap_or(class.pool.domain);
        class.devices = class.devices.filter(|_| site.has_device_classes);
        records.push((keys::class_pool(id), class.to_bytes()));
    }
    for (id, mut layout) in layout::all(view)? {
        for retired in &mut layout.retired {
            retired.pool.domain = site.domain.unwrap_or(retired.pool.domain);
        }
        // The archive that it waited for is gone, and the next one begins with a snapshot.
        layout.awaits_archive = false;
        records.push((keys::layout(id), layout.to_bytes()));
    }
    Ok(records)
}

/// The records that let the state's own site come back with its disks. They replace those of the site before it.
///
/// # Errors
/// If the state cannot be read.
pub fn remember_site(view: &(impl View + ?Sized), had_handed_over: bool) -> Result<Records, KvError> {
    let Some(state) = backup::state(view, u64::MAX)? else { return Ok(Records::new()) };
    let devices = query::devices(view)?.into_iter().filter(|(_, device)| device.duty != Duty::Removed);
    let site = FormerSite {
        site: state.backup.generation.site,
        index: state.header.applied_index,
        had_handed_over,
        devices: devices.map(|(id, _)| id).collect(),
    };
    let groups = query::pgs(view)?
        .into_iter()
        .map(|(id, pg)| (backup::former_group_key(id), FormerGroup(pg.devices).to_bytes()));
    Ok(groups.chain([(backup::former_site_key(), site.to_bytes())]).collect())
}

/// A partition's former site, with the devices that its groups had there.
pub struct Former {
    pub site: FormerSite,
    groups: Vec<(PgId, Vec<DeviceId>)>,
}

impl Former {
    /// Read it before [`remember_site`] replaces it.
    ///
    /// # Errors
    /// If the state cannot be read.
    pub fn read(view: &(impl View + ?Sized)) -> Result<Option<Self>, KvError> {
        let Some(site) = query::read::<FormerSite>(view, &backup::former_site_key())? else {
            return Ok(None);
        };
        let mut groups = Vec::new();
        for (id, pg) in query::pgs(view)? {
            let Some(FormerGroup(devices)) = query::read(view, &backup::former_group_key(id))? else {
                continue;
            };
            // The record of a group that the former site did not have is from a site before it.
            let is_its_own = devices.iter().any(|device| site.devices.binary_search(device).is_ok());
            if is_its_own && devices.len() == pg.devices.len() && devices != pg.devices {
                groups.push((id, devices));
            }
        }
        Ok(Some(Self { site, groups }))
    }

    /// The commands that put the groups back on those devices. `epoch_of` gives a group's present epoch.
    pub fn reassignments(&self, epoch_of: impl Fn(PgId) -> Option<Epoch>) -> Vec<Command> {
        let reassign = |(pg, devices): &(PgId, Vec<DeviceId>)| {
            Some(Command::ReassignPg { pg: *pg, epoch: epoch_of(*pg)?, devices: devices.clone() })
        };
        self.groups.iter().filter_map(reassign).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::{ClassPool, Layout, Pool, Retired};
    use holdfast_core::{
        ids::PoolId,
        kv::{Batch, Durability, MemStore, Store},
        profile::Profile,
        roles::Role,
    };

    fn write(store: &MemStore, records: Records) {
        let mut batch = Batch::default();
        records.into_iter().for_each(|(key, value)| batch.put(key, value));
        store.write(&batch, Durability::Buffered).expect("memory works");
    }

    #[test]
    fn pools_follow_the_new_site_and_tokens_end() {
        let pool = |domain| Pool { profile: Profile::new(3, 3).expect("memory works"), pg_count: 8, domain };
        let class = |domain, devices: Option<&str>| ClassPool {
            class: "GLACIER".to_owned(),
            pool: pool(domain),
            devices: devices.map(str::to_owned),
        };
        let layout = |domain, awaits_archive| Layout {
            retired: vec![Retired { first: 0, pool: pool(domain) }],
            awaits_archive,
            ..Layout::default()
        };
        let old = FailureDomain::Rack;
        for (domain, has_device_classes, devices) in
            [(None, true, Some("hdd")), (Some(FailureDomain::Device), false, None)]
        {
            let store = MemStore::default();
            let token = Token { roles: Roles::NONE.with(Role::Meta), expires_ms: u64::MAX };
            write(
                &store,
                vec![
                    (keys::token(&[1; 32]), token.to_bytes()),
                    (keys::pool(), pool(old).to_bytes()),
                    (keys::class_pool(PoolId(1)), class(old, Some("hdd")).to_bytes()),
                    (keys::layout(PoolId::FIRST), layout(old, true).to_bytes()),
                ],
            );
            write(&store, records(&store, NewSite { domain, has_device_classes }).expect("memory works"));
            let new = domain.unwrap_or(old);
            assert_eq!(query::pool(&store).expect("memory works"), Some(pool(new)));
            assert_eq!(query::class_pools(&store).expect("memory works"), [(PoolId(1), class(new, devices))]);
            assert_eq!(layout::of(&store, PoolId::FIRST).expect("memory works"), layout(new, false));
            assert_eq!(
                query::token(&store, &[1; 32]).expect("memory works").map(|token| token.expires_ms),
                Some(0)
            );
        }
    }
}
