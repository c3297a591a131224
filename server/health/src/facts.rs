//! The inputs of the health model, and the states of hosts, devices and placement groups that follow from them.

use crate::{
    backup::{self, RefillProgress},
    model::Groups,
};
use holdfast_core::{
    ids::{DeviceId, HostId, PartitionId, PgId},
    roles::Role,
};
use holdfast_gateway_acme::{Report, read_reports};
use holdfast_gateway_bucket::replication::gaps::{self, GapCounts};
use holdfast_meta_raft_machine::{
    ask::{
        DegradedPacks, HeaderNow, IsRotatingKeys, MaintenanceNow, PackDamageNow, PackOf, PoolShown,
        RecoveryKeyNow, SettingsNow, TimeNow, Topology,
    },
    backup_report::BackupReport,
    cluster_version,
    health::PackDamage,
    records::{ARCHIVE_DOMAIN, Duty, Header, Host, Maintenance, Pack, Pg, Settings},
    time::TrustedTime,
};
use holdfast_meta_raft_planner::room::{Conditions, Spaces};
use holdfast_meta_raft_server::{Meta, MetaError, Survey, delivery::DeliveryReport, disk_spaces};
use holdfast_proto::{DeviceBeat, HealthNow, HostFacts, HostHealth, PartitionMember};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::UNIX_EPOCH,
};

/// A host or device that has been silent for this long is down.
const DOWN_MS: u64 = 5000;

/// A device whose host says that it cannot be opened is down after this silence, which is two heartbeats.
const FAILED_MS: u64 = 1000;

/// Packs that are read one by one if the metadata member is too old to count lost packs.
const PACKS_READ_SINGLY: usize = 32;

/// The most packs without a spare shard that are read to tell lost pieces of the metadata archive from lost data, and how
/// many are read at a time. Pieces beyond the limit count as data until garbage collection removes them.
const LOST_PACKS_READ: u32 = 512;
const PACKS_READ_AT_ONCE: usize = 64;

/// The leader replaces a lost piece of the metadata archive, so it is no loss of data.
pub(super) fn is_lost_archive_piece(pack: &Pack) -> bool {
    pack.domain == ARCHIVE_DOMAIN && pack.is_lost()
}

/// Takes the lost pieces of the metadata archive out of the counts, and returns their number too.
async fn without_archive(meta: &Meta, mut damage: PackDamage) -> Result<(PackDamage, u64), MetaError> {
    if damage.lost == 0 {
        return Ok((damage, 0));
    }
    let limit = damage.degraded.min(LOST_PACKS_READ.into()) as u32;
    let mut worst = meta.ask(DegradedPacks { after: None, limit }).await?;
    worst.retain(|(spare, _)| *spare == 0);
    let mut pieces = 0;
    for some in worst.chunks(PACKS_READ_AT_ONCE) {
        let reads: Vec<_> = some.iter().map(|(_, id)| meta.ask(PackOf { id: *id })).collect();
        let packs = futures::future::try_join_all(reads).await?;
        pieces +=
            packs.iter().flatten().filter(|pack| pack.entries > 0 && is_lost_archive_piece(pack)).count()
                as u64;
    }
    damage.lost = damage.lost.saturating_sub(pieces);
    damage.degraded = damage.degraded.saturating_sub(pieces);
    damage.worst_spare = damage.worst_spare.filter(|_| damage.degraded > 0);
    Ok((damage, pieces))
}

/// What is known about a cluster at one moment.
#[derive(Debug, Clone, Default)]
pub struct Facts {
    /// With the placement groups of all partitions.
    pub topology: Topology,
    pub partitions: Survey,
    pub heartbeats: HealthNow,
    pub header: Header,
    /// Of each partition that answers.
    pub times: Vec<TrustedTime>,
    pub settings: Settings,
    pub packs: PackDamage,
    /// They remain for a while after the archive has been written again.
    pub lost_archive_pieces: u64,
    pub delivery: DeliveryReport,
    pub is_rotating_keys: bool,
    /// The operator has not shown a copy of the current recovery key.
    pub is_key_unchecked: bool,
    pub replication_gaps: Vec<GapCounts>,
    /// From the gateways that use ACME.
    pub acme: Vec<(HostId, Report)>,
    /// `None` if the cluster has never had a backup.
    pub backup: Option<BackupReport>,
    /// Maintenance windows that have not ended.
    pub maintenance: Vec<(HostId, Maintenance)>,
    /// Why the planner cannot place a group. [`Facts::gather`] leaves it empty, because planning is costly.
    pub stuck: Option<String>,
    /// Milliseconds since 1970.
    pub now_ms: u64,
}

/// Members of an older version refuse queries that they do not know.
pub(super) fn unless_refused<T: Default>(answer: Result<T, MetaError>) -> Result<T, MetaError> {
    match answer {
        Err(MetaError::Refused(_)) => Ok(T::default()),
        other => other,
    }
}

impl Facts {
    /// Reads the remaining facts from the metadata. It counts at most `limit` degraded packs.
    ///
    /// # Errors
    /// If the metadata does not answer.
    pub async fn gather(
        meta: &Meta,
        (topology, partitions): (Topology, Survey),
        mut heartbeats: HealthNow,
        limit: u32,
    ) -> Result<Self, MetaError> {
        heartbeats.archived_until_ms = crate::partitions::archived_until_ms(&partitions, &heartbeats);
        let backup = backup::read(meta).await?;
        let unreachable = Liveness::new(&topology, &heartbeats).with_backup(backup.as_ref()).unreachable();
        let (headers, times, settings, maintenance, packs) = tokio::join!(
            meta.ask_each(HeaderNow {}),
            meta.ask_each(TimeNow {}),
            meta.ask(SettingsNow {}),
            meta.ask(MaintenanceNow {}),
            Self::count_damage(meta, unreachable, limit)
        );
        let now_ms = UNIX_EPOCH.elapsed().map_or(0, |since| since.as_millis() as u64);
        let times = unless_refused(times)?;
        let latest_ms = times.first().map_or(now_ms, |time| time.range(now_ms).latest_ms);
        let delivery = unless_refused(DeliveryReport::read(meta).await)?;
        let replication_gaps = unless_refused(
            gaps::reported(meta, &|bucket| !partitions.silent.contains(&bucket.partition())).await,
        )?;
        let is_rotating_keys = unless_refused(meta.ask(IsRotatingKeys {}).await)?;
        let recovery_key = unless_refused(meta.ask(RecoveryKeyNow {}).await)?;
        let acme = unless_refused(read_reports(meta).await)?;
        let mut maintenance = unless_refused(maintenance)?;
        maintenance.retain(|(id, window)| {
            window.is_open(latest_ms) && topology.host(*id).is_some_and(|host| !host.revoked)
        });
        let merge = |root: Header, other: Header| Header {
            collection_stopped: root.collection_stopped.or(other.collection_stopped),
            ..root
        };
        let (header, settings) =
            (headers?.into_iter().flatten().reduce(merge).unwrap_or_default(), unless_refused(settings)?);
        let (packs, lost_archive_pieces) = packs?;
        let is_key_unchecked = recovery_key.is_some_and(|(_, is_checked)| !is_checked)
            && header.cluster_version >= cluster_version::CHECKED_RECOVERY_KEY;
        Ok(Self {
            topology,
            partitions,
            heartbeats,
            header,
            times,
            settings,
            packs,
            lost_archive_pieces,
            delivery,
            is_rotating_keys,
            is_key_unchecked,
            replication_gaps,
            acme,
            backup,
            maintenance,
            stuck: None,
            now_ms,
        })
    }

    /// Counts damaged packs, given the devices that cannot be read.
    ///
    /// # Errors
    /// If the metadata does not answer.
    pub async fn count_packs(
        meta: &Meta,
        unreachable: Vec<DeviceId>,
        limit: u32,
    ) -> Result<PackDamage, MetaError> {
        Ok(Self::count_damage(meta, unreachable, limit).await?.0)
    }

    /// [`Self::count_packs`], and the lost pieces of the metadata archive.
    async fn count_damage(
        meta: &Meta,
        unreachable: Vec<DeviceId>,
        limit: u32,
    ) -> Result<(PackDamage, u64), MetaError> {
        let query = PackDamageNow { unreachable: unreachable.clone(), limit };
        let (mut sum, mut pieces) = Self::count_root_damage(meta, unreachable, limit).await?;
        for (id, damage) in meta.ask_others(query).await? {
            let (damage, more) = without_archive(&meta.partition(id), damage.unwrap_or_default()).await?;
            sum.degraded += damage.degraded;
            sum.lost += damage.lost;
            sum.blocked += damage.blocked;
            sum.worst_spare = sum.worst_spare.into_iter().chain(damage.worst_spare).min();
            pieces += more;
        }
        Ok((sum, pieces))
    }

    async fn count_root_damage(
        meta: &Meta,
        unreachable: Vec<DeviceId>,
        limit: u32,
    ) -> Result<(PackDamage, u64), MetaError> {
        match meta.ask(PackDamageNow { unreachable, limit }).await {
            Err(MetaError::Refused(_)) => {}
            other => return without_archive(meta, other?).await,
        }
        let degraded = meta.ask(DegradedPacks { after: None, limit }).await?;
        let worst = degraded.iter().take_while(|(spare, _)| *spare == 0).take(PACKS_READ_SINGLY);
        let reads: Vec<_> = worst.map(|(_, id)| meta.ask(PackOf { id: *id })).collect();
        let worst = futures::future::try_join_all(reads).await?;
        let damage = PackDamage {
            degraded: degraded.len() as u64,
            lost: worst.iter().flatten().filter(|pack| pack.is_lost()).count() as u64,
            blocked: 0,
            worst_spare: degraded.first().map(|(spare, _)| *spare),
        };
        Ok((damage, 0))
    }

    pub fn spaces(&self) -> Spaces {
        disk_spaces(&self.topology, &self.heartbeats.devices)
    }

    /// What the leader's plan depends on besides the topology. A device that is only down does not count as absent here.
    pub fn conditions(&self) -> Conditions {
        let has_old_hosts = self.header.cluster_version < cluster_version::EVEN_SPREAD;
        Conditions { has_old_hosts, ..Conditions::of(&self.topology, &self.spaces(), 1) }
    }

    pub fn liveness(&self) -> Liveness<'_> {
        Liveness::new(&self.topology, &self.heartbeats).with_backup(self.backup.as_ref())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GroupState {
    Clean,
    Moving,
    Degraded,
    AtRisk,
    Unreadable,
}

impl GroupState {
    pub fn name(self) -> &'static str {
        match self {
            Self::Clean => "clean",
            Self::Moving => "moving",
            Self::Degraded => "degraded",
            Self::AtRisk => "at risk",
            Self::Unreadable => "unreadable",
        }
    }
}

/// The heartbeats of a topology's hosts and devices, indexed.
pub struct Liveness<'a> {
    topology: &'a Topology,
    hosts: BTreeMap<HostId, &'a HostHealth>,
    beats: BTreeMap<DeviceId, &'a DeviceBeat>,
    up: BTreeSet<DeviceId>,
    /// Up, and neither out nor removed.
    usable: BTreeSet<DeviceId>,
    /// During a refill, the removed devices. Their packs are read from the backup.
    in_backup: BTreeSet<DeviceId>,
}

impl<'a> Liveness<'a> {
    pub fn new(topology: &'a Topology, heartbeats: &'a HealthNow) -> Self {
        let hosts = heartbeats.hosts.iter().map(|host| (HostId(host.host), host)).collect();
        let paths = heartbeats.hosts.iter().flat_map(|host| &host.facts).flat_map(|facts| &facts.paths);
        let failed: BTreeSet<u32> =
            paths.filter(|path| !path.error.is_empty()).map(|path| path.device).collect();
        let (mut beats, mut up) = (BTreeMap::new(), BTreeSet::new());
        for device in &heartbeats.devices {
            let Some(beat) = &device.beat else { continue };
            beats.insert(DeviceId(beat.device), beat);
            let down_ms = if failed.contains(&beat.device) { FAILED_MS } else { DOWN_MS };
            if !device.stopped && device.silent_ms < down_ms {
                up.insert(DeviceId(beat.device));
            }
        }
        let usable = topology.devices.iter().filter(|(id, device)| up.contains(id) && !device.duty.is_gone());
        let usable = usable.map(|(id, _)| *id).collect();
        let mut live = Self { topology, hosts, beats, up, usable, in_backup: BTreeSet::new() };
        // Heartbeats only show that a host can call others. Its devices are of no use if no gateway can call it.
        let gateways =
            topology.hosts.iter().filter(|(id, host)| live.is_gateway(*id, host) && live.is_host_up(*id));
        let gateways: Vec<HostId> = gateways.map(|(id, _)| *id).collect();
        let is_cut_off = |host: &HostId| {
            let mut others = gateways.iter().filter(|gateway| *gateway != host).peekable();
            others.peek().is_some() && others.all(|gateway| live.cannot_reach(*gateway, *host))
        };
        let cut_off: BTreeSet<HostId> = topology.hosts.iter().map(|(id, _)| *id).filter(is_cut_off).collect();
        for (id, _) in topology.devices.iter().filter(|(_, device)| cut_off.contains(&device.host)) {
            live.usable.remove(id);
        }
        live
    }

    /// Takes a refill after a restore into account.
    #[must_use]
    pub fn with_backup(mut self, backup: Option<&BackupReport>) -> Self {
        if backup.is_some_and(|backup| backup.refilling) {
            let removed = self.topology.devices.iter().filter(|(_, device)| device.duty == Duty::Removed);
            self.in_backup = removed.map(|(id, _)| *id).collect();
        }
        self
    }

    /// Whether the backup stands in for the device.
    pub fn is_in_backup(&self, id: DeviceId) -> bool {
        self.in_backup.contains(&id)
    }

    /// Whether a group's old or new devices are those of the site before a restore.
    fn awaits_refill(&self, pg: &Pg) -> bool {
        let before = pg.older.iter().chain(&pg.previous).map(|generation| &generation.devices);
        before.chain([&pg.devices]).any(|devices| self.are_in_backup(devices))
    }

    pub(super) fn are_in_backup(&self, devices: &[DeviceId]) -> bool {
        !devices.is_empty() && devices.iter().all(|id| self.is_in_backup(*id))
    }

    pub fn refill_progress(&self) -> RefillProgress {
        let groups = &self.topology.pgs;
        let groups_left = groups.iter().filter(|(_, pg)| self.awaits_refill(pg)).count();
        RefillProgress { groups_left, groups: groups.len() }
    }

    /// Whether `from` is up and reports that it cannot connect to `to`.
    pub fn cannot_reach(&self, from: HostId, to: HostId) -> bool {
        self.is_host_up(from) && self.host_facts(from).is_some_and(|facts| facts.unreachable.contains(&to.0))
    }

    /// Whether one of the voters that are `up` has links in both directions to a majority of `all` voters.
    pub fn can_elect(&self, up: &[HostId], all: usize) -> bool {
        let is_linked = |a: HostId, b: HostId| !self.cannot_reach(a, b) && !self.cannot_reach(b, a);
        up.iter().any(|leader| 2 * up.iter().filter(|other| is_linked(*leader, **other)).count() > all)
    }

    /// The host's last heartbeat.
    pub fn host(&self, id: HostId) -> Option<&'a HostHealth> {
        self.hosts.get(&id).copied()
    }

    pub fn host_facts(&self, id: HostId) -> Option<&'a HostFacts> {
        self.host(id)?.facts.as_ref()
    }

    pub fn host_name(&self, id: HostId) -> String {
        self.topology.host(id).map_or_else(|| format!("host {id}"), |host| host.name.clone())
    }

    pub fn is_host_up(&self, id: HostId) -> bool {
        self.host(id).is_some_and(|host| !host.stopped && host.silent_ms.is_some_and(|ms| ms < DOWN_MS))
    }

    /// The hosts that are up and not revoked.
    pub(super) fn hosts_up(&self) -> impl Iterator<Item = &(HostId, Host)> {
        self.topology.hosts.iter().filter(|(id, host)| !host.revoked && self.is_host_up(*id))
    }

    /// Whether the host serves clients while it is up.
    pub fn is_gateway(&self, id: HostId, host: &Host) -> bool {
        host.roles.has(Role::Gateway) && !self.host_facts(id).is_some_and(|facts| facts.without_gateway)
    }

    /// Whether the host is up and runs its metadata member.
    pub fn runs_member(&self, id: HostId) -> bool {
        self.is_host_up(id) && !self.host_facts(id).is_some_and(|facts| facts.without_member)
    }

    /// What a host that is up says about its member of a partition.
    pub fn member(&self, id: HostId, partition: PartitionId) -> Option<&'a PartitionMember> {
        let mut members = self.host_facts(id).filter(|_| self.is_host_up(id))?.partitions.iter();
        members.find(|member| member.partition == partition.number() && !member.lost)
    }

    /// Whether a member runs, but its log does not advance. If no log advances, the fault is not this member's.
    pub fn is_stalled(&self, id: HostId, partition: PartitionId) -> bool {
        // A host that is only assumed to be stopped still shows that the log advances.
        let heard = self.hosts.values().filter(|host| host.silent_ms.is_some_and(|ms| ms < DOWN_MS));
        let mut members = heard.filter_map(|host| host.facts.as_ref()).flat_map(|facts| &facts.partitions);
        self.member(id, partition).is_some_and(|own| {
            own.hung
                || own.behind
                    && members.any(|other| other.partition == own.partition && other.leads && !other.behind)
        })
    }

    /// Whether the host's member counts towards a partition's quorum. Older hosts do not report on the root's member.
    pub fn counts_in(&self, id: HostId, partition: PartitionId) -> bool {
        self.runs_member(id)
            && (partition.is_root() || self.member(id, partition).is_some())
            && !self.is_stalled(id, partition)
    }

    /// [`Self::counts_in`] for the root.
    pub fn is_member_up(&self, id: HostId) -> bool {
        self.counts_in(id, PartitionId::ROOT)
    }

    /// The device's last heartbeat.
    pub fn beat(&self, id: DeviceId) -> Option<&'a DeviceBeat> {
        self.beats.get(&id).copied()
    }

    pub fn is_up(&self, id: DeviceId) -> bool {
        self.up.contains(&id)
    }

    pub fn is_usable(&self, id: DeviceId) -> bool {
        self.usable.contains(&id)
    }

    /// Whether the device takes no new data, because it is full or its size is unknown.
    pub fn refuses_writes(&self, id: DeviceId) -> bool {
        self.beat(id).is_some_and(|beat| beat.nearly_full)
    }

    /// A host reports a size of 0 if it cannot read the size, and the device then takes no data.
    pub fn has_unknown_size(&self, id: DeviceId) -> bool {
        self.refuses_writes(id) && self.beat(id).is_some_and(|beat| beat.total == 0)
    }

    pub fn is_full(&self, id: DeviceId) -> bool {
        self.refuses_writes(id) && !self.has_unknown_size(id)
    }

    /// The directory of a device, if its host has reported it.
    pub fn path(&self, host: HostId, id: DeviceId) -> Option<&'a str> {
        let found = self.host_facts(host)?.paths.iter().find(|path| path.device == id.0);
        found.map(|path| path.path.as_str())
    }

    /// The other host that has found a device's disk, and where.
    pub fn misplaced(&self, id: DeviceId) -> Option<(HostId, &'a str)> {
        self.hosts_up().find_map(|(host, _)| {
            let found = self.host_facts(*host)?.paths.iter().find(|path| path.misplaced == Some(id.0))?;
            Some((*host, found.path.as_str()))
        })
    }

    /// Why its host cannot open a device.
    pub fn open_error(&self, host: HostId, id: DeviceId) -> Option<&'a str> {
        let found = self.host_facts(host)?.paths.iter().find(|path| path.device == id.0)?;
        Some(found.error.as_str()).filter(|error| !error.is_empty())
    }

    /// The devices that cannot be read, except those for which the backup stands in.
    pub fn unreachable(&self) -> Vec<DeviceId> {
        self.topology
            .devices
            .iter()
            .map(|(id, _)| *id)
            .filter(|id| !self.is_usable(*id) && !self.is_in_backup(*id))
            .collect()
    }

    /// The state of a group. While it moves, the worst of its old and new device sets counts.
    pub fn group_state(&self, id: PgId, pg: &Pg) -> GroupState {
        let lost = |devices: &[DeviceId]| match self.are_in_backup(devices) {
            true => 0,
            false => devices.iter().filter(|id| !self.is_usable(**id)).count(),
        };
        let before = pg.older.iter().chain(&pg.previous).map(|generation| lost(&generation.devices)).max();
        let lost = lost(&pg.devices).max(before.unwrap_or(0));
        let spare = self.topology.profile_of_group(id).map_or(0, |profile| profile.parity());
        match lost {
            0 if pg.previous.is_none() && !self.awaits_refill(pg) => GroupState::Clean,
            0 => GroupState::Moving,
            lost if lost > spare => GroupState::Unreadable,
            lost if lost == spare => GroupState::AtRisk,
            _ => GroupState::Degraded,
        }
    }

    pub fn groups(&self) -> Groups {
        let mut groups = Groups::default();
        for (id, pg) in &self.topology.pgs {
            match self.group_state(*id, pg) {
                GroupState::Clean => groups.clean += 1,
                GroupState::Moving => groups.moving += 1,
                GroupState::Degraded => groups.degraded += 1,
                GroupState::AtRisk => groups.at_risk += 1,
                GroupState::Unreadable => groups.unreadable += 1,
            }
        }
        groups
    }

    /// Whether some group of the pool has k+1 devices that accept new data.
    pub fn takes_writes(&self, pool: &PoolShown<'_>) -> bool {
        let accepts = |id: &&DeviceId| self.is_usable(**id) && !self.refuses_writes(**id);
        let needed = pool.pool.profile.write_quorum();
        pool.groups.iter().any(|(_, pg)| pg.devices.iter().filter(accepts).count() >= needed)
    }
}
