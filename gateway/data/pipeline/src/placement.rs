//! Which devices hold a placement group, and which of them can be used.

use arc_swap::{ArcSwap, ArcSwapOption};
use holdfast_core::{
    ids::{DeviceId, Epoch, PackId, PgId, PoolId},
    profile::Profile,
    topology::FailureDomain,
};
use holdfast_erasure::ErasureCode;
use holdfast_meta_raft_machine::{
    ask::Topology,
    records::{Duty, Layout, Pg},
};
use holdfast_meta_raft_server::{Meta, MetaError};
use holdfast_storage_node_server::{Device, DeviceAccess, RemoteDevice};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

/// Every upload asks whether a device is missing. Heartbeats are older than this anyway.
const LACKING_KEPT: Duration = Duration::from_millis(20);

/// Reads wait for a device that has been away for less than this. It covers the restart of a host.
const RECENTLY_AWAY: Duration = Duration::from_secs(30);

type Slot = Arc<ArcSwapOption<Device>>;

/// The devices that a process can reach. Its own have slots, which are empty while a device is out of service.
#[derive(Clone)]
pub struct DeviceSlots {
    slots: Arc<ArcSwap<BTreeMap<DeviceId, Slot>>>,
    remote: Arc<ArcSwap<BTreeMap<DeviceId, RemoteDevice>>>,
    avoided: Arc<ArcSwap<BTreeSet<DeviceId>>>,
    away_since: Arc<ArcSwap<BTreeMap<DeviceId, Instant>>>,
}

impl DeviceSlots {
    pub fn new(slots: impl IntoIterator<Item = (DeviceId, Option<Device>)>) -> Self {
        let slot = |(id, device): (DeviceId, Option<Device>)| {
            (id, Arc::new(ArcSwapOption::from(device.map(Arc::new))))
        };
        let slots: BTreeMap<_, _> = slots.into_iter().map(slot).collect();
        Self {
            slots: Arc::new(ArcSwap::from_pointee(slots)),
            remote: Arc::default(),
            avoided: Arc::default(),
            away_since: Arc::default(),
        }
    }

    /// The device in a slot, if it is worth asking.
    pub fn get(&self, slot: DeviceId) -> Option<DeviceAccess> {
        if self.slots.load().contains_key(&slot) {
            return self.local(slot).filter(|device| !device.hangs()).map(DeviceAccess::Local);
        }
        self.remote.load().get(&slot).filter(|device| device.is_up()).cloned().map(DeviceAccess::Remote)
    }

    /// The device in a slot of this process, if it is in service.
    pub fn local(&self, slot: DeviceId) -> Option<Arc<Device>> {
        self.slots.load().get(&slot)?.load_full().filter(|device| !device.has_failed())
    }

    /// Puts a device of this process into service, or takes it out. A device that was not there before is a new one.
    pub fn set(&self, slot: DeviceId, device: Option<Device>) {
        let device = device.map(Arc::new);
        match self.slots.load().get(&slot) {
            Some(place) => place.store(device),
            None => drop(self.slots.rcu(|slots| {
                let mut slots = BTreeMap::clone(slots);
                slots.insert(slot, Arc::new(ArcSwapOption::from(device.clone())));
                slots
            })),
        }
    }

    /// The devices of other processes.
    pub fn remote(&self) -> Arc<BTreeMap<DeviceId, RemoteDevice>> {
        self.remote.load_full()
    }

    /// Reaches these devices of other processes from now on.
    pub fn set_remote(&self, devices: BTreeMap<DeviceId, RemoteDevice>) {
        self.remote.store(Arc::new(devices));
    }

    /// New packs prefer groups without these devices from now on.
    pub fn set_avoided(&self, devices: BTreeSet<DeviceId>) {
        self.avoided.store(Arc::new(devices));
    }

    /// Records which of the cluster's `devices` cannot be reached at `now`.
    pub fn note_absences(&self, devices: impl Iterator<Item = DeviceId>, now: Instant) {
        let before = self.away_since.load();
        let away = devices.filter(|id| self.get(*id).is_none());
        self.away_since.store(Arc::new(away.map(|id| (id, *before.get(&id).unwrap_or(&now))).collect()));
    }

    /// The slots of this process.
    pub fn ids(&self) -> Vec<DeviceId> {
        self.slots.load().keys().copied().collect()
    }

    /// All devices of this process that are in service.
    pub fn in_service(&self) -> Vec<Arc<Device>> {
        self.ids().into_iter().filter_map(|slot| self.local(slot)).collect()
    }
}

/// A placement group as a gateway uses it.
#[derive(Debug, Clone)]
pub struct Group {
    pub id: PgId,
    pub epoch: Epoch,
    pub devices: Vec<DeviceId>,
    pub pool: Arc<PoolInUse>,
}

impl Group {
    /// Whether a write can succeed without the devices in the mask.
    pub fn has_quorum_without(&self, unavailable: u32) -> bool {
        self.devices.len() - unavailable.count_ones() as usize >= self.pool.profile().write_quorum()
    }
}

/// What the current groups of a pool, or one set of its retired groups, have in common.
#[derive(Debug)]
pub struct PoolInUse {
    pub code: ErasureCode,
    /// The storage class whose objects it is for; the first one takes all others.
    class: Option<String>,
}

impl PoolInUse {
    pub fn profile(&self) -> Profile {
        self.code.profile()
    }
}

/// The groups and their erasure codes, from one topology.
#[derive(Default)]
struct Table {
    groups: Arc<Vec<(PgId, Pg)>>,
    /// By the first group that each applies to.
    pools: BTreeMap<PgId, Arc<PoolInUse>>,
    layouts: BTreeMap<PoolId, Layout>,
    /// For each pool over zones, the zone of each device.
    zones: BTreeMap<PoolId, BTreeMap<DeviceId, String>>,
}

impl Table {
    fn pg(&self, id: PgId) -> Option<&Pg> {
        let at = self.groups.binary_search_by_key(&id, |(id, _)| *id).ok()?;
        self.groups.get(at).map(|(_, pg)| pg)
    }

    fn pool_of(&self, id: PgId) -> Option<Arc<PoolInUse>> {
        self.pg(id)?;
        self.pools.range(..=id).next_back().map(|(_, pool)| pool.clone())
    }

    fn group(&self, id: PgId) -> Option<Group> {
        let (pg, pool) = (self.pg(id)?, self.pool_of(id)?);
        Some(Group { id, epoch: pg.epoch, devices: pg.devices.clone(), pool })
    }

    /// The first group of a pool that takes new packs.
    fn first(&self, pool: PoolId) -> PgId {
        pool.group(self.layouts.get(&pool).map_or(0, |layout| layout.first))
    }

    /// The groups of a pool that take new packs.
    fn writable(&self, pool: PoolId) -> &[(PgId, Pg)] {
        let first = self.first(pool);
        let rest = &self.groups[self.groups.partition_point(|(id, _)| *id < first)..];
        &rest[..rest.partition_point(|(id, _)| id.pool() == pool)]
    }
}

/// The placement table, as it was last read, and the devices.
pub struct Placement {
    meta: Meta,
    pub devices: DeviceSlots,
    table: ArcSwap<Table>,
    /// Devices of which nothing is expected.
    given_up: ArcSwap<BTreeMap<DeviceId, Duty>>,
    /// Devices that have shards of a group, or may have them yet.
    holders: ArcSwap<BTreeSet<DeviceId>>,
    /// Held while a topology is taken over: two that are taken at once lose none of each other's pools. It holds the last
    /// one.
    taking: Mutex<Option<Arc<Topology>>>,
    /// When [`Placement::lacks_devices`] last looked at the devices, and what it found.
    lacking: ArcSwapOption<(Instant, bool)>,
}

impl Placement {
    /// The table is empty until it is refreshed.
    pub fn new(meta: Meta, devices: DeviceSlots) -> Self {
        let table = ArcSwap::default();
        let (given_up, holders) = (ArcSwap::default(), ArcSwap::default());
        let taking = Mutex::default();
        Self { meta, devices, table, given_up, holders, taking, lacking: ArcSwapOption::empty() }
    }

    /// Reads the table again: an epoch was refused.
    ///
    /// # Errors
    /// Where it cannot be read.
    pub async fn refresh(&self) -> Result<(), MetaError> {
        self.take(&self.meta.shared_topology().await?);
        Ok(())
    }

    /// Takes the table of a topology that was just read, unless a newer one came first.
    pub fn take(&self, topology: &Arc<Topology>) {
        let mut taken = self.taking.lock().unwrap_or_else(PoisonError::into_inner);
        if taken.as_ref().is_some_and(|taken| Arc::ptr_eq(taken, topology)) {
            return;
        }
        let is_passed = |(id, pg): &(PgId, Pg)| self.pg(*id).is_some_and(|known| known.epoch > pg.epoch);
        let is_fresh = |(id, pg): &(PgId, Pg)| self.pg(*id).is_some_and(|known| known.epoch < pg.epoch);
        let known = self.table.load();
        let revision = topology.layouts.iter().map(|(_, layout)| layout.revision).max().unwrap_or(0);
        let known_revision = known.layouts.values().map(|layout| layout.revision).max().unwrap_or(0);
        // A cluster that was recovered may have gone back to earlier groups. Its epochs are newer.
        let is_older = (revision, topology.pgs.len()) < (known_revision, known.groups.len())
            && !topology.pgs.iter().any(is_fresh);
        if topology.pgs.iter().any(is_passed) || is_older {
            return;
        }
        *taken = Some(topology.clone());
        let given_up = topology.devices.iter().filter(|(_, device)| device.duty.is_gone());
        self.given_up.store(Arc::new(given_up.map(|(id, device)| (*id, device.duty)).collect()));
        let holders = topology.pgs.iter().flat_map(|(_, pg)| {
            let before = pg.older.iter().chain(&pg.previous).flat_map(|generation| &generation.devices);
            pg.devices.iter().chain(before).copied()
        });
        self.holders.store(Arc::new(holders.collect()));
        let mut pools = BTreeMap::new();
        for shown in topology.pools().chain(topology.retired_pools()) {
            let Some((first, _)) = shown.groups.first() else { continue };
            // A code is costly to make.
            let is_same = |pool: &&Arc<PoolInUse>| {
                pool.profile() == shown.pool.profile && pool.class.as_deref() == shown.class
            };
            let pool = known.pools.get(first).filter(is_same).cloned().unwrap_or_else(|| {
                let (code, class) = (ErasureCode::new(shown.pool.profile), shown.class.map(str::to_owned));
                Arc::new(PoolInUse { code, class })
            });
            pools.insert(*first, pool);
        }
        let (groups, layouts) = (Arc::new(topology.pgs.clone()), topology.layouts.iter().cloned().collect());
        let over_zones = topology.pools().filter(|shown| shown.pool.domain == FailureDomain::Zone);
        let zones = over_zones.map(|shown| {
            (shown.id, shown.devices.into_iter().map(|(id, device)| (id, device.place.zone)).collect())
        });
        self.table.store(Arc::new(Table { groups, pools, layouts, zones: zones.collect() }));
    }

    /// The erasure code of a group in the table.
    pub fn pool_of(&self, id: PgId) -> Option<Arc<PoolInUse>> {
        self.table.load().pool_of(id)
    }

    /// Whether there are pools beside the first one.
    pub fn has_class_pools(&self) -> bool {
        self.table.load().pools.values().any(|pool| pool.class.is_some())
    }

    /// Where objects of a storage class are written.
    pub fn pool_for(&self, class: &str) -> PoolId {
        let table = self.table.load();
        let found = table.pools.iter().find(|(_, pool)| pool.class.as_deref() == Some(class));
        found.map_or(PoolId::FIRST, |(id, _)| id.pool())
    }

    /// See [`Layout::awaits_archive`].
    pub fn awaits_archive(&self, pool: PoolId) -> bool {
        self.table.load().layouts.get(&pool).is_some_and(|layout| layout.awaits_archive)
    }

    /// The retired groups whose packs may be rewritten now.
    pub fn groups_to_rewrite(&self) -> Vec<PgId> {
        let table = self.table.load();
        let is_ready = |id: &PgId| table.layouts.get(&id.pool()).is_some_and(|layout| !layout.awaits_archive);
        let ids = table.groups.iter().map(|(id, _)| *id);
        ids.filter(|id| *id < table.first(id.pool()) && is_ready(id)).collect()
    }

    /// This partition's groups that were retired and dropped. They have no packs, but a device may still have shards of them.
    pub fn dropped_groups(&self) -> Vec<PgId> {
        let table = self.table.load();
        let earlier = table.layouts.iter().flat_map(|(pool, layout)| {
            (self.meta.chosen().groups().start..layout.first).map(|number| pool.group(number))
        });
        earlier.filter(|id| table.pg(*id).is_none()).collect()
    }

    /// Whether nothing is expected of a device any more.
    pub fn is_given_up(&self, id: DeviceId) -> bool {
        self.given_up.load().contains_key(&id)
    }

    /// The record of the group `id`.
    pub fn pg(&self, id: PgId) -> Option<Pg> {
        self.table.load().pg(id).cloned()
    }

    /// All groups.
    pub fn table(&self) -> Arc<Vec<(PgId, Pg)>> {
        self.table.load().groups.clone()
    }

    /// The group `id`, for writing.
    pub fn group(&self, id: PgId) -> Option<Group> {
        self.table.load().group(id)
    }

    /// Where the shards of a pack of `epoch` are. A table that is older than the pack is read again first.
    ///
    /// # Errors
    /// Where the table cannot be read.
    pub async fn devices_of(&self, pack: PackId, epoch: Epoch) -> Result<Option<Vec<DeviceId>>, MetaError> {
        if self.pg(pack.pg()).is_none_or(|pg| pg.epoch < epoch) {
            self.refresh().await?;
        }
        Ok(self.pg(pack.pg()).map(|pg| pg.devices_at(epoch).to_vec()))
    }

    /// Whether this process looks after a group: its first device that is in service is here.
    pub fn is_mine(&self, id: PgId) -> bool {
        let table = self.table.load();
        let Some(mut pg) = table.pg(id) else { return false };
        // A retired group that lost all its devices gets no others. The host of a current group empties it.
        if id < table.first(id.pool()) && self.are_removed(&pg.devices) {
            let current = table.writable(id.pool());
            pg = current.get(id.0 as usize % current.len().max(1)).map_or(pg, |(_, other)| other);
        }
        // A device that was given up has no host that would look after the group.
        let serves = |device: &&DeviceId| !self.is_given_up(**device) && self.devices.get(**device).is_some();
        let first = pg.devices.iter().find(serves);
        first.is_some_and(|device| self.devices.local(*device).is_some())
    }

    /// The groups that this process looks after.
    pub fn my_groups(&self) -> BTreeSet<PgId> {
        self.table().iter().map(|(id, _)| *id).filter(|id| self.is_mine(*id)).collect()
    }

    /// The group of a pool with the fewest devices that are out of service or full, by chance among equals; and the mask
    /// of those. Sick devices only break ties and are not in the mask, so they cost no shard and no write quorum.
    pub fn choose(&self, pool: PoolId, for_user: bool) -> Option<(Group, u32)> {
        self.choose_with(rand::random(), pool, for_user)
    }

    /// As [`Self::choose`]. The same seed gives the same group, while its devices stay as they are.
    pub(crate) fn choose_with(&self, seed: u64, pool: PoolId, for_user: bool) -> Option<(Group, u32)> {
        let all = self.table.load();
        let table = all.writable(pool);
        let start = seed as usize % table.len().max(1);
        let avoided = self.devices.avoided.load();
        let mut best = None;
        for step in 0..table.len() {
            let at = (start + step) % table.len();
            let devices = &table[at].1.devices;
            let unavailable = self.unavailable(devices, for_user);
            let cost = (unavailable.count_ones(), devices.iter().filter(|id| avoided.contains(*id)).count());
            if best.is_none_or(|(least, _, _)| cost < least) {
                best = Some((cost, at, unavailable));
            }
            if cost == (0, 0) {
                break;
            }
        }
        let (_, at, unavailable) = best?;
        Some((all.group(table[at].0)?, unavailable))
    }

    /// Whether a device will never come back, by an operator's word.
    pub fn is_removed(&self, id: DeviceId) -> bool {
        self.given_up.load().get(&id) == Some(&Duty::Removed)
    }

    /// Bit `i`: `devices[i]` was removed.
    pub fn removed(&self, devices: &[DeviceId]) -> u32 {
        devices.iter().enumerate().fold(0, |mask, (i, id)| mask | u32::from(self.is_removed(*id)) << i)
    }

    /// Bit `i`: `devices[i]` is not expected back within seconds.
    pub(crate) fn long_away(&self, devices: &[DeviceId]) -> u32 {
        let since = self.devices.away_since.load();
        let is_long_away =
            |id| self.is_given_up(id) || since.get(&id).is_some_and(|at| at.elapsed() >= RECENTLY_AWAY);
        devices.iter().enumerate().fold(0, |mask, (i, id)| mask | u32::from(is_long_away(*id)) << i)
    }

    /// Whether all these devices were removed.
    pub fn are_removed(&self, devices: &[DeviceId]) -> bool {
        devices.iter().all(|id| self.is_removed(*id))
    }

    /// Whether shards may be on devices that are not there.
    pub fn lacks_devices(&self) -> bool {
        if let Some((_, lacks)) = self.lacking.load().as_deref().filter(|(at, _)| at.elapsed() < LACKING_KEPT)
        {
            return *lacks;
        }
        let lacks = self.holders.load().iter().any(|id| self.devices.get(*id).is_none());
        self.lacking.store(Some(Arc::new((Instant::now(), lacks))));
        lacks
    }

    /// Whether devices are away that may come back.
    pub fn awaits_devices(&self) -> bool {
        let is_away = |id: &&DeviceId| self.devices.get(**id).is_none() && !self.is_given_up(**id);
        let is_in_a_group = |id: &DeviceId| self.table().iter().any(|(_, pg)| pg.devices.contains(id));
        self.holders.load().iter().filter(is_away).any(is_in_a_group)
    }

    pub(crate) fn is_sick(&self, device: DeviceId) -> bool {
        self.devices.avoided.load().contains(&device)
    }

    /// Whether one of `devices` is sick, and the pool has a group whose devices are all healthy and take new data.
    pub fn has_healthier_group(&self, pool: PoolId, devices: &[DeviceId]) -> bool {
        let avoided = self.devices.avoided.load();
        let has_sick = |devices: &[DeviceId]| devices.iter().any(|id| avoided.contains(id));
        has_sick(devices)
            && self
                .choose(pool, true)
                .is_some_and(|(group, unavailable)| unavailable == 0 && !has_sick(&group.devices))
    }

    /// Whether a pack without the shards in `missing` leaves out a whole zone that the leader has in service, and would
    /// be unreadable without one other zone.
    ///
    /// Such a pack is not acknowledged yet. The zone may only be cut off from this host, and could then not read it.
    pub(crate) fn skips_live_zone(&self, group: &Group, missing: u32) -> bool {
        let table = self.table.load();
        let Some(zones) = table.zones.get(&group.id.pool()).filter(|_| missing != 0) else { return false };
        let (avoided, remote) = (self.devices.avoided.load(), self.devices.remote.load());
        let is_full = |id: &DeviceId| match self.devices.local(*id) {
            Some(device) => device.nearly_full(),
            None => remote.get(id).is_some_and(RemoteDevice::nearly_full),
        };
        // The written shards of each zone, and whether the leader expects any.
        let mut shards: BTreeMap<Option<&String>, (usize, bool)> = BTreeMap::new();
        for (index, id) in group.devices.iter().enumerate() {
            let (written, is_live) = shards.entry(zones.get(id)).or_default();
            *written += usize::from(missing >> index & 1 == 0);
            *is_live |= !avoided.contains(id) && !self.is_given_up(*id) && !is_full(id);
        }
        let written = || shards.values().map(|(written, _)| *written);
        shards.values().any(|zone| *zone == (0, true))
            && written().sum::<usize>() - written().max().unwrap_or(0) < group.pool.profile().data()
    }

    /// Whether a pool has devices that take no new data.
    pub fn is_full(&self, pool: PoolId) -> bool {
        let table = self.table.load();
        let mut devices = table.writable(pool).iter().flat_map(|(_, pg)| &pg.devices);
        devices.any(|id| self.devices.get(*id).is_some_and(|device| device.nearly_full()))
    }

    /// Whether a group of a pool has a write quorum of devices that are in service, be they busy.
    pub fn has_able_group(&self, pool: PoolId, for_user: bool) -> bool {
        let table = self.table.load();
        let Some(code) = table.pool_of(table.first(pool)) else { return false };
        let quorum = code.profile().write_quorum();
        let takes = |slot: &&DeviceId| self.writable(**slot, for_user).is_some();
        table.writable(pool).iter().any(|(_, pg)| pg.devices.iter().filter(takes).count() >= quorum)
    }

    /// A device that may get shards. One that was removed may still answer, but can be unplugged at any moment.
    fn writable(&self, id: DeviceId, for_user: bool) -> Option<DeviceAccess> {
        self.devices.get(id).filter(|device| !self.is_removed(id) && (!for_user || !device.nearly_full()))
    }

    /// Bit `i`: the group's device `i` takes no writes now.
    pub fn unavailable(&self, devices: &[DeviceId], for_user: bool) -> u32 {
        let usable =
            |slot: &DeviceId| self.writable(*slot, for_user).is_some_and(|device| !device.is_backed_up());
        devices.iter().enumerate().fold(0, |mask, (i, slot)| mask | u32::from(!usable(slot)) << i)
    }
}
