//! The leader's care for pools: it drops retired placement groups that are empty, and adds groups as the cluster grows.

use super::Steward;
use crate::MetaError;
use holdfast_core::ids::PackId;
use holdfast_meta_raft_machine::{
    ask::{Packs, PoolShown, Topology},
    cluster_version,
    command::{Command, PoolChange},
    records::{Duty, Pool},
};
use holdfast_meta_raft_planner::{change, first_table, grown_groups};

impl Steward {
    pub(super) async fn pools(&self, topology: &Topology) -> Result<(), MetaError> {
        if self.meta.cluster_version() < cluster_version::POOL_CHANGES {
            return Ok(());
        }
        for shown in topology.pools() {
            let change = match topology.layout(shown.id).retired.first() {
                Some(oldest) => {
                    let after = PackId::new(shown.id.group(oldest.first), [0; 12]).before();
                    let end = shown.id.group(oldest.first + oldest.pool.pg_count);
                    let next = self.meta.glance(&Packs { pg: None, after, limit: 1 })?;
                    next.first().is_none_or(|(pack, _)| pack.pg() >= end).then(|| {
                        tracing::info!(pool = %shown.id, profile = %oldest.pool.profile, "all packs have left the pool's previous placement groups: removing those groups");
                        PoolChange::DropRetired { first: oldest.first }
                    })
                }
                None if self.meta.partition().is_root() => growth(topology, &shown),
                // Its pools follow the root's.
                None => None,
            };
            if let Some(change) = change {
                self.command(Command::ChangePool { id: shown.id, change }).await?;
            }
        }
        Ok(())
    }
}

fn growth(topology: &Topology, shown: &PoolShown<'_>) -> Option<PoolChange> {
    let (layout, Pool { profile, pg_count, domain }) = (topology.layout(shown.id), shown.pool.clone());
    let devices = shown.devices.values().filter(|device| device.duty == Duty::Serving).count() as u32;
    let set = |pool, groups| PoolChange::Set { after: layout.changed_at, pool, groups, devices };
    if layout.sized_for == 0 {
        return (devices > 0).then(|| set(shown.pool.clone(), Vec::new()));
    }
    let wanted = grown_groups(profile, pg_count, layout.sized_for, devices)?;
    // The planner counts slots, not bytes. The full groups spread over the new devices first, or empty ones would take
    // those slots.
    let is_moving = shown.groups.iter().any(|(_, pg)| pg.previous.is_some());
    if is_moving || !change(profile, domain, &shown.devices, shown.groups).changes.is_empty() {
        return None;
    }
    let table = first_table(profile, domain, &shown.devices, wanted).ok()?;
    tracing::info!(pool = %shown.id, from = pg_count, to = wanted, "adding placement groups");
    let added = table.into_iter().skip(pg_count as usize).map(|(_, pg)| pg.spec());
    Some(set(Pool { profile, pg_count: wanted, domain }, added.collect()))
}
