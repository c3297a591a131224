//! Reads the inputs of the durability estimate from a cluster's state and heartbeats.

use super::{Figures, PoolFigures, Source, backup};
use crate::{Facts, Liveness, facts::is_lost_archive_piece};
use holdfast_core::{
    ids::{DeviceId, HostId, PackId},
    topology::FailureDomain,
};
use holdfast_meta_raft_machine::{
    ask::PoolShown,
    records::{Duty, Job, Pack},
};
use holdfast_meta_raft_planner::{
    durability::{
        assumed::{AFR, DETECT_HOURS, HOST_AFR, LATENT, REBUILD_RATE, REPLACE_HOURS, SCRUB_HOURS},
        stripe::Stripe,
    },
    room::{held_rebuild, missing_room},
};
use holdfast_meta_raft_server::disks_of_devices;
use holdfast_proto::{DeviceBeat, HostFacts};
use std::collections::{BTreeMap, BTreeSet};

/// A smaller rebuild says too little about the rate.
const REBUILD_SAMPLE: u64 = 4 << 20;

const HOUR_MS: u64 = 3_600_000;

fn hours(ms: u64) -> f64 {
    ms as f64 / HOUR_MS as f64
}

/// What fails as a whole: a disk, or a device of which no disk is known.
type Disk = Result<u64, DeviceId>;

impl Figures {
    /// The figures of a cluster that has a pool. `packs` are the most endangered of its degraded packs.
    pub fn of(facts: &Facts, packs: &[(PackId, Pack)]) -> Option<Self> {
        let (live, voters) = (facts.liveness(), &facts.heartbeats.voters);
        let storage: BTreeSet<HostId> = facts
            .topology
            .devices
            .iter()
            .filter(|(_, device)| device.duty != Duty::Removed)
            .map(|(_, device)| device.host)
            .collect();
        let reports: Vec<&HostFacts> = storage.iter().filter_map(|id| live.host_facts(*id)).collect();
        // Any voter may lead, and the leader's setting applies.
        let out_after =
            voters.iter().filter_map(|id| live.host_facts(HostId(*id))).map(|host| host.out_after_ms);
        let (detect_hours, detect) = longest(out_after, DETECT_HOURS);
        let (scrub_hours, scrub) = scrub_hours(facts, &live, &reports);

        let mut pools =
            facts.topology.pools().map(|pool| pool_figures(facts, &live, &pool, packs, detect_hours));
        let first = pools.next()?;
        let (rate, rate_source) = rebuild_rate(facts, &reports, first.profile.data());
        let in_use = facts.topology.devices.iter().filter(|(_, device)| !device.duty.is_gone());
        let is_unknown = |id: &DeviceId| live.beat(*id).is_some_and(|beat| beat.disks.is_empty());
        let unknown_disks: Vec<DeviceId> = in_use.map(|(id, _)| *id).filter(is_unknown).collect();
        let layout = if unknown_disks.is_empty() { Source::Measured } else { Source::Assumed };
        let measured =
            ["profile", "hosts", "groups", "voters", "live", "backup"].map(|name| (name, Source::Measured));
        let assumed = ["afr", "host_afr", "latent", "replace", "packs", "backup_nines"]
            .map(|name| (name, Source::Assumed));
        let found = [("detect", detect), ("scrub", scrub), ("rate", rate_source), ("layout", layout)];
        Some(Self {
            first,
            others: pools.collect(),
            afr: AFR,
            host_afr: HOST_AFR,
            latent: LATENT,
            rate,
            detect_hours,
            replace_hours: REPLACE_HOURS,
            scrub_hours,
            rebuild_paused: facts.settings.is_paused(Job::Rebuild),
            scrub_paused: facts.settings.is_paused(Job::Scrub),
            packs: 1,
            voters: voters.len().max(1) as u32,
            voters_down: voters.iter().filter(|id| !live.is_member_up(HostId(**id))).count() as u32,
            degraded_packs: facts.packs.degraded,
            unreadable_packs: facts.packs.lost + facts.packs.blocked,
            is_refilling: live.refill_progress().groups_left > 0,
            all_hosts: facts.topology.hosts.iter().filter(|(_, host)| !host.revoked).count(),
            survives_a_zone: backup::survives_a_zone(facts),
            unknown_disks,
            backup: None,
            backup_nines: None,
            sources: measured.into_iter().chain(assumed).chain(found).collect(),
        })
    }
}

/// The longest of the hosts' settings, in hours.
fn longest(settings_ms: impl Iterator<Item = u64>, default: f64) -> (f64, Source) {
    settings_ms
        .max()
        .filter(|ms| *ms > 0)
        .map_or((default, Source::Assumed), |ms| (hours(ms), Source::Configured))
}

/// The scrub period, or the length of the slowest device's current round if that is clearly longer.
fn scrub_hours(facts: &Facts, live: &Liveness<'_>, reports: &[&HostFacts]) -> (f64, Source) {
    let (period, source) = longest(reports.iter().map(|host| host.scrub_period_ms), SCRUB_HOURS);
    let round = |beat: &DeviceBeat| {
        let elapsed = facts.now_ms.saturating_sub(beat.scrub_began_ms);
        let whole = (beat.scrub_total as f64 / beat.scrub_done.max(1) as f64).max(1.0);
        (beat.scrub_began_ms > 0 && beat.scrub_total > 0 && elapsed >= HOUR_MS)
            .then(|| hours(elapsed) * whole)
    };
    let usable = facts.topology.devices.iter().filter(|(id, _)| live.is_usable(*id));
    let slowest = usable.filter_map(|(id, _)| round(live.beat(*id)?)).fold(0.0, f64::max);
    if slowest > period * 1.1 { (slowest, Source::Measured) } else { (period, source) }
}

/// The rate of one host while it rebuilds.
fn rebuild_rate(facts: &Facts, reports: &[&HostFacts], data_shards: usize) -> (f64, Source) {
    let bytes: u64 = reports.iter().map(|host| host.rebuilt_bytes).sum();
    let ms: u64 = reports.iter().map(|host| host.rebuild_ms).sum();
    let found = match bytes >= REBUILD_SAMPLE && ms > 0 {
        true => (bytes as f64 * 1000.0 / ms as f64, Source::Measured),
        false => (REBUILD_RATE, Source::Assumed),
    };
    // The limit counts the shards that are read as well as the one that is written.
    let limit = facts.settings.upkeep_bytes_per_s as f64 / (data_shards + 1) as f64;
    if limit > 0.0 && limit < found.0 { (limit, Source::Configured) } else { found }
}

/// Whether the serving devices that `keep` selects can hold a whole stripe within the pool's failure domains.
fn has_room(pool: &PoolShown<'_>, keep: impl Fn(DeviceId, HostId) -> bool) -> bool {
    let mut domains: BTreeMap<String, usize> = BTreeMap::new();
    let kept =
        pool.devices.iter().filter(|(id, device)| device.duty == Duty::Serving && keep(**id, device.host));
    let fits = kept.filter(|(id, device)| {
        let shards = domains.entry(pool.pool.domain.of(&device.place, **id)).or_default();
        *shards += 1;
        *shards <= pool.pool.profile.parity()
    });
    fits.take(pool.pool.profile.total()).count() == pool.pool.profile.total()
}

fn pool_figures(
    facts: &Facts,
    live: &Liveness<'_>,
    pool: &PoolShown<'_>,
    packs: &[(PackId, Pack)],
    detect_hours: f64,
) -> PoolFigures {
    let topology = &facts.topology;
    let known_disks = disks_of_devices(&facts.heartbeats.devices);
    let disk = |id: DeviceId| known_disks.get(&id).copied().ok_or(id);
    let places: BTreeMap<_, _> =
        topology.devices.iter().map(|(id, device)| (*id, (device.host, disk(*id)))).collect();
    let intact = |devices: &[DeviceId], missing: u32, needed| {
        let left =
            devices.iter().enumerate().filter(|(at, id)| missing >> at & 1 == 0 && live.is_usable(**id));
        Stripe::new(left.filter_map(|(_, id)| places.get(id).copied()), needed)
    };

    let (mut whole, mut damaged, mut down) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    for (id, pg) in topology.pgs.iter().filter(|(id, _)| id.pool() == pool.id) {
        let needed = topology.profile_of_group(*id).unwrap_or(pool.pool.profile).data();
        whole.insert(Stripe::new(pg.devices.iter().filter_map(|id| places.get(id).copied()), needed));
        // While a group moves, some of its packs are still on the earlier devices.
        for devices in
            pg.older.iter().chain(&pg.previous).map(|earlier| &earlier.devices).chain([&pg.devices])
        {
            if !live.are_in_backup(devices) && devices.iter().any(|id| !live.is_usable(*id)) {
                down.extend(devices.iter().copied().filter(|id| !live.is_usable(*id)));
                damaged.insert(intact(devices, 0, needed));
            }
        }
        for (_, pack) in packs.iter().filter(|(of, pack)| of.pg() == *id && pack.entries > 0) {
            let devices = pg.devices_at(pack.epoch);
            let counts =
                if pack.is_lost() { !is_lost_archive_piece(pack) } else { !live.are_in_backup(devices) };
            if counts {
                damaged.insert(intact(devices, pack.missing, pack.profile.data()));
            }
        }
    }

    // A device that is down is rebuilt once it is out, which a maintenance window delays.
    let held = |id: &DeviceId| {
        let device = pool.devices.get(id).filter(|device| !device.duty.is_gone())?;
        let window = facts.maintenance.iter().find(|(host, _)| *host == device.host);
        Some(
            detect_hours
                + window.map_or(0.0, |(_, window)| hours(window.until_ms.saturating_sub(facts.now_ms))),
        )
    };
    // The bytes on each disk, and its size.
    let mut disks: BTreeMap<(HostId, Disk), (u64, u64)> = BTreeMap::new();
    for (id, device) in
        pool.devices.iter().filter(|(id, device)| !device.duty.is_gone() || down.contains(*id))
    {
        let (stored, size) = disks.entry((device.host, disk(*id))).or_default();
        *stored += live.beat(*id).map_or(0, |beat| beat.live);
        *size = live.beat(*id).map_or(device.weight, |beat| beat.total);
    }
    let mut hosts: BTreeMap<HostId, usize> = BTreeMap::new();
    disks.keys().for_each(|(host, _)| *hosts.entry(*host).or_default() += 1);
    let (profile, domain) = (pool.pool.profile, pool.pool.domain);
    let mut wide_domains: BTreeMap<String, usize> = BTreeMap::new();
    for (id, device) in pool.devices.iter() {
        if domain > FailureDomain::Node && device.duty == Duty::Serving {
            *wide_domains.entry(domain.of(&device.place, *id)).or_default() += 1;
        }
    }
    let stored: f64 = disks.values().map(|(stored, _)| *stored as f64).sum();
    // A host's rebuild that does not fit waits for new hardware.
    let spaces = facts.spaces();
    let largest = hosts.iter().max_by_key(|(_, disks)| **disks).map(|(host, _)| *host);
    let largest = pool.devices.iter().filter(|(_, device)| Some(device.host) == largest).map(|(id, _)| *id);
    let host_fits = missing_room(topology, &spaces, &largest.collect()) == 0;
    let is_held = held_rebuild(topology, &spaces, |id| live.is_up(id)).is_some();
    PoolFigures {
        class: pool.class.map(str::to_owned),
        profile,
        groups: pool.pool.pg_count
            + topology.pgs.iter().filter(|(id, _)| id.pool() == pool.id && !id.partition().is_root()).count()
                as u32,
        hosts: hosts.len(),
        disks_per_host: hosts.values().copied().max().unwrap_or(1),
        fewest_disks: hosts.values().copied().min().unwrap_or(1),
        disks: disks.len(),
        domain,
        wide_domains: wide_domains.into_values().collect(),
        data_bytes: stored * profile.data() as f64 / profile.total() as f64,
        live: disks.values().map(|(stored, _)| *stored).max().unwrap_or(0),
        disk_size: disks.values().map(|(_, size)| *size).max().unwrap_or(0),
        spare_disk: disks.keys().all(|lost| has_room(pool, |id, _| places.get(&id) != Some(lost))),
        spare_host: host_fits && hosts.keys().all(|lost| has_room(pool, |_, host| host != *lost)),
        whole,
        damaged,
        held_hours: down.iter().filter_map(held).fold(0.0, f64::max),
        needs_hardware: !down.is_empty() && (is_held || !has_room(pool, |id, _| live.is_usable(id))),
        devices_down: down.len(),
    }
}
