//! The topology, and the forms in which older versions send it.

use crate::records::{ClassPool, Device, Host, Layout, Pg, PgBefore3, Pool};
use holdfast_core::{
    ids::{DeviceId, HostId, PgId, PoolId},
    profile::Profile,
    roles::Role,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What gateways and devices need to know of each other.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Topology {
    pub pool: Option<Pool>,
    pub pgs: Vec<(PgId, Pg)>,
    pub devices: Vec<(DeviceId, Device)>,
    pub hosts: Vec<(HostId, Host)>,
    /// Pools beside the first one.
    pub class_pools: Vec<(PoolId, ClassPool)>,
    /// The classes of devices that have one.
    pub device_classes: Vec<(DeviceId, String)>,
    /// How the pools have changed.
    pub layouts: Vec<(PoolId, Layout)>,
}

/// A [`Topology`] as versions 6 to 20 sent it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TopologyV20 {
    pub pool: Option<Pool>,
    pub pgs: Vec<(PgId, Pg)>,
    pub devices: Vec<(DeviceId, Device)>,
    pub hosts: Vec<(HostId, Host)>,
    pub class_pools: Vec<(PoolId, ClassPool)>,
    pub device_classes: Vec<(DeviceId, String)>,
}

impl From<TopologyV20> for Topology {
    fn from(TopologyV20 { pool, pgs, devices, hosts, class_pools, device_classes }: TopologyV20) -> Self {
        Self { pool, pgs, devices, hosts, class_pools, device_classes, layouts: Vec::new() }
    }
}

/// A [`Topology`] as version 5 sent it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TopologyV5 {
    pub pool: Option<Pool>,
    pub pgs: Vec<(PgId, Pg)>,
    pub devices: Vec<(DeviceId, Device)>,
    pub hosts: Vec<(HostId, Host)>,
}

impl From<TopologyV5> for Topology {
    fn from(TopologyV5 { pool, pgs, devices, hosts }: TopologyV5) -> Self {
        Self { pool, pgs, devices, hosts, ..Self::default() }
    }
}

/// A [`Topology`] as version 2 sent it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TopologyV2 {
    pub pool: Option<Pool>,
    pub pgs: Vec<(PgId, PgBefore3)>,
    pub devices: Vec<(DeviceId, Device)>,
    pub hosts: Vec<(HostId, Host)>,
}

impl From<TopologyV2> for Topology {
    fn from(TopologyV2 { pool, pgs, devices, hosts }: TopologyV2) -> Self {
        let pgs = pgs.into_iter().map(|(id, pg)| (id, pg.into())).collect();
        Self { pool, pgs, devices, hosts, ..Self::default() }
    }
}

/// A pool, and what belongs to it.
#[derive(Debug)]
pub struct PoolShown<'a> {
    pub id: PoolId,
    pub pool: &'a Pool,
    /// The storage class that it is for, but for the first one.
    pub class: Option<&'a str>,
    /// The class of devices that it is on; `None` for those that have none.
    pub on: Option<&'a str>,
    pub devices: BTreeMap<DeviceId, Device>,
    /// The groups with these settings. [`Topology::retired_pools`] has the others.
    pub groups: &'a [(PgId, Pg)],
}

impl Topology {
    /// All pools. Devices of a class serve the pools that name it, and the others those that name none.
    pub fn pools(&self) -> impl Iterator<Item = PoolShown<'_>> {
        let first = self.pool.iter().map(|pool| (PoolId::FIRST, pool, None, None));
        let others = self.class_pools.iter();
        let others = others.map(|(id, of)| (*id, &of.pool, Some(of.class.as_str()), of.devices.as_deref()));
        first.chain(others).map(|(id, pool, class, on)| {
            let groups = self.groups_from(id, self.layout(id).first, pool.pg_count);
            PoolShown { id, pool, class, on, devices: self.devices_of(on), groups }
        })
    }

    /// The number that the next pool beside the first one has; `None` where there are as many as there can be.
    pub fn next_pool(&self) -> Option<PoolId> {
        let last = self.class_pools.iter().map(|(id, _)| id.0).max().unwrap_or(PoolId::FIRST.0);
        last.checked_add(1).map(PoolId)
    }

    /// The erasure profile of a pool's new packs. For stored packs, see [`Topology::profile_of_group`].
    pub fn profile_of(&self, id: PoolId) -> Option<Profile> {
        if id == PoolId::FIRST {
            return self.pool.as_ref().map(|pool| pool.profile);
        }
        self.class_pools.iter().find(|(known, _)| *known == id).map(|(_, of)| of.pool.profile)
    }

    /// The devices of a class, or those that have none.
    pub fn devices_of(&self, class: Option<&str>) -> BTreeMap<DeviceId, Device> {
        let class_of = |id: &DeviceId| {
            let found = self.device_classes.iter().find(|(device, _)| device == id);
            found.map(|(_, class)| class.as_str())
        };
        self.devices.iter().filter(|(id, _)| class_of(id) == class).cloned().collect()
    }

    /// The hosts that keep the metadata, or are about to.
    pub fn members(&self) -> impl Iterator<Item = (HostId, &Host)> {
        let meant = |host: &Host| host.roles.has(Role::Meta) && !host.revoked;
        self.hosts.iter().filter(move |(_, host)| meant(host)).map(|(id, host)| (*id, host))
    }

    pub fn host(&self, id: HostId) -> Option<&Host> {
        self.hosts.iter().find(|(known, _)| *known == id).map(|(_, host)| host)
    }
}
