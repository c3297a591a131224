//! Queries about pools that change. See [`Layout`].

use crate::{
    ask::{PoolShown, Topology},
    keys, query,
    records::{ClassPool, Layout, Pg, Pool, Record, Retired},
};
use holdfast_core::{
    ids::{PackId, PgId, PoolId},
    kv::{KvError, View},
    profile::Profile,
};
use serde::{Deserialize, Serialize};

/// What is left to rewrite in a pool's retired groups.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Rewrite {
    pub groups: u32,
    /// The groups that still hold packs.
    pub groups_left: u32,
    pub packs_left: u64,
    pub bytes_left: u64,
    /// Not all packs were counted.
    pub truncated: bool,
}

impl std::iter::Sum for Rewrite {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), |a, b| Self {
            groups: a.groups + b.groups,
            groups_left: a.groups_left + b.groups_left,
            packs_left: a.packs_left + b.packs_left,
            bytes_left: a.bytes_left + b.bytes_left,
            truncated: a.truncated || b.truncated,
        })
    }
}

fn read<R: Record>(view: &(impl View + ?Sized), key: &[u8]) -> Result<Option<R>, KvError> {
    view.get(key)?.map(|bytes| R::from_bytes(&bytes)).transpose()
}

/// The current settings of a pool.
pub fn pool(view: &(impl View + ?Sized), id: PoolId) -> Result<Option<Pool>, KvError> {
    if id == PoolId::FIRST {
        return query::pool(view);
    }
    Ok(read::<ClassPool>(view, &keys::class_pool(id))?.map(|class| class.pool))
}

pub fn of(view: &(impl View + ?Sized), id: PoolId) -> Result<Layout, KvError> {
    Ok(read(view, &keys::layout(id))?.unwrap_or_default())
}

/// The layouts of all pools.
pub fn all(view: &(impl View + ?Sized)) -> Result<Vec<(PoolId, Layout)>, KvError> {
    let others = query::class_pools(view)?.into_iter().map(|(id, _)| id);
    [PoolId::FIRST].into_iter().chain(others).map(|id| Ok((id, of(view, id)?))).collect()
}

fn retired_with(layout: &Layout, group: PgId) -> Option<&Retired> {
    layout.retired.iter().find(|retired| {
        let first = group.pool().group(retired.first).0;
        (first..first + retired.pool.pg_count).contains(&group.0)
    })
}

/// The erasure profile of the packs of an existing group.
pub fn profile_of_group(view: &(impl View + ?Sized), group: PgId) -> Result<Option<Profile>, KvError> {
    match retired_with(&of(view, group.pool())?, group) {
        Some(retired) => Ok(Some(retired.pool.profile)),
        None => query::profile_of(view, group.pool()),
    }
}

/// Whether any of the retired groups holds a pack.
pub fn holds_packs(view: &(impl View + ?Sized), id: PoolId, retired: &Retired) -> Result<bool, KvError> {
    let before = PackId::new(id.group(retired.first), [0; 12]).before();
    let end = id.group(retired.first + retired.pool.pg_count);
    Ok(query::packs(view, None, before, 1)?.first().is_some_and(|(pack, _)| pack.pg() < end))
}

/// Counts about `limit` packs at most, but looks at every group.
pub fn rewrite(view: &(impl View + ?Sized), id: PoolId, limit: usize) -> Result<Rewrite, KvError> {
    let mut left = Rewrite::default();
    for Retired { first, pool } in of(view, id)?.retired {
        for number in first..first + pool.pg_count {
            let budget = limit.saturating_sub(left.packs_left as usize).max(1);
            let packs = query::packs(view, Some(id.group(number)), None, budget)?;
            left.groups += 1;
            left.groups_left += u32::from(!packs.is_empty());
            left.packs_left += packs.len() as u64;
            left.bytes_left += packs.iter().map(|(_, pack)| pack.live).sum::<u64>();
            left.truncated |= packs.len() == budget;
        }
    }
    Ok(left)
}

impl Topology {
    pub fn layout(&self, id: PoolId) -> &Layout {
        static UNCHANGED: Layout = Layout {
            first: 0,
            retired: Vec::new(),
            changed_at: 0,
            revision: 0,
            awaits_archive: false,
            sized_for: 0,
        };
        self.layouts.iter().find(|(known, _)| *known == id).map_or(&UNCHANGED, |(_, layout)| layout)
    }

    /// The erasure profile of the packs of an existing group. A retired group's differs from its pool's.
    pub fn profile_of_group(&self, group: PgId) -> Option<Profile> {
        let retired = retired_with(self.layout(group.pool()), group);
        retired.map(|retired| retired.pool.profile).or_else(|| self.profile_of(group.pool()))
    }

    /// Each set of retired groups, as a pool with the settings that it was made with.
    pub fn retired_pools(&self) -> impl Iterator<Item = PoolShown<'_>> {
        self.pools().flat_map(move |shown| {
            self.layout(shown.id).retired.iter().map(move |Retired { first, pool }| PoolShown {
                pool,
                devices: shown.devices.clone(),
                groups: self.groups_from(shown.id, *first, pool.pg_count),
                ..shown
            })
        })
    }

    pub(crate) fn groups_from(&self, id: PoolId, first: u32, count: u32) -> &[(PgId, Pg)] {
        let rest = &self.pgs[self.pgs.partition_point(|(pg, _)| *pg < id.group(first))..];
        &rest[..rest.partition_point(|(pg, _)| pg.pool() == id && pg.0 - id.group(first).0 < count)]
    }
}
