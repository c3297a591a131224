//! Checks of the layout: what the loss of one node, rack or zone would do, and whether the hardware allows better.

use super::{Code, Facts, Reason};
use holdfast_core::{
    ids::{DeviceId, HostId},
    topology::FailureDomain,
};
use holdfast_meta_raft_machine::{ask::PoolShown, records::Duty};
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn pool_name(pool: &PoolShown<'_>) -> String {
    pool.class.map_or_else(|| "the pool".to_owned(), |class| format!("the pool {class}"))
}

fn set_command(pool: &PoolShown<'_>, option: &str) -> String {
    let class = pool.class.map(|class| format!(" --class {class}")).unwrap_or_default();
    format!("`holdfast pool set{class} {option}`")
}

/// How a pool's shards are spread over the domains of one kind.
struct Spread {
    /// The serving devices could hold every group with at most m shards in a domain.
    fits: bool,
    /// Groups that have more than m shards in one domain.
    exposed_groups: usize,
    /// A domain without which no group could write k+1 shards.
    stops_writes: Option<String>,
}

impl Spread {
    fn of(pool: &PoolShown<'_>, domain: FailureDomain) -> Self {
        let profile = pool.pool.profile;
        let names: BTreeMap<DeviceId, String> =
            pool.devices.iter().map(|(id, device)| (*id, domain.of(&device.place, *id))).collect();
        let count = |devices: &[DeviceId]| {
            let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
            for name in devices.iter().filter_map(|id| names.get(id)) {
                *counts.entry(name).or_default() += 1;
            }
            counts
        };
        let serving = pool.devices.iter().filter(|(_, device)| device.duty == Duty::Serving);
        let serving: Vec<DeviceId> = serving.map(|(id, _)| *id).collect();
        let room: usize = count(&serving).values().map(|devices| profile.parity().min(*devices)).sum();
        let mut exposed_groups = 0;
        let mut needed_by_all: Option<BTreeSet<&str>> = None;
        for (_, pg) in pool.groups {
            let counts = count(&pg.devices);
            exposed_groups += usize::from(counts.values().any(|shards| *shards > profile.parity()));
            let is_needed = |name: &&str| counts.get(name).is_some_and(|shards| *shards >= profile.parity());
            needed_by_all.get_or_insert_with(|| counts.keys().copied().collect()).retain(is_needed);
        }
        let stops_writes = needed_by_all.and_then(|names| names.first().map(|name| (*name).to_owned()));
        Self { fits: room >= profile.total(), exposed_groups, stops_writes }
    }
}

pub(super) fn check(facts: &Facts) -> Vec<Reason> {
    let topology = &facts.topology;
    let current = topology
        .pools()
        .flat_map(|pool| [broken_domain(&pool).or_else(|| wider_domain(&pool)), blocked_writes(&pool)])
        .flatten();
    current
        .chain(topology.retired_pools().map(|old| changing(&old)))
        .chain(quorum_in_one_zone(facts))
        .collect()
}

/// A pool over zones serves after the loss of one only if most voters are elsewhere.
fn quorum_in_one_zone(facts: &Facts) -> Option<Reason> {
    facts.topology.pools().find(|pool| pool.pool.domain == FailureDomain::Zone)?;
    let voters = &facts.heartbeats.voters;
    let mut zones: BTreeMap<&str, usize> = BTreeMap::new();
    for host in voters.iter().filter_map(|id| facts.topology.host(HostId(*id))) {
        *zones.entry(&host.place.zone).or_default() += 1;
    }
    let (zone, count) = zones.into_iter().find(|(_, count)| 2 * count >= voters.len())?;
    let message = format!(
        "the zone {zone} has {count} of {} metadata voters: nothing is served while it is down",
        voters.len()
    );
    let action = "give each site as many members, and add one in a third zone with `holdfast meta add`; it needs no disks";
    Some(Reason::new(Code::QuorumInOneZone, message, action))
}

/// Until a change is complete, old data is only as safe as its old layout.
fn changing(old: &PoolShown<'_>) -> Reason {
    let (name, profile, domain) = (pool_name(old), old.pool.profile, old.pool.domain);
    let message = format!("{name} is changing: some data is still stored as {profile} over {domain}s");
    Reason::new(Code::PoolChanging, message, "wait; `holdfast pool list` shows the progress")
}

/// The groups that would not survive the loss of one unit of the pool's own failure domain, as after a host has moved.
pub fn exposed_groups(pool: &PoolShown<'_>) -> usize {
    // A restore leaves the old site's devices in the table until the refill has replaced them.
    let is_present = |id| pool.devices.get(id).is_some_and(|device| device.duty != Duty::Removed);
    let is_settled = pool.groups.iter().all(|(_, pg)| pg.devices.iter().all(is_present));
    if is_settled { Spread::of(pool, pool.pool.domain).exposed_groups } else { 0 }
}

fn broken_domain(pool: &PoolShown<'_>) -> Option<Reason> {
    let (groups, domain) = (Some(exposed_groups(pool)).filter(|groups| *groups > 0)?, pool.pool.domain);
    let message = format!(
        "{} has the failure domain {domain}, but {groups} placement groups do not survive the loss of one {domain}",
        pool_name(pool)
    );
    let action = match Spread::of(pool, domain).fits {
        true => "wait until they have moved; `holdfast job list` shows the progress".to_owned(),
        false => format!(
            "check each host's `place`, add a {domain}, or choose a smaller domain: {}",
            set_command(pool, "--domain DOMAIN")
        ),
    };
    Some(Reason::new(Code::LayoutUnsafe, message, action))
}

/// Reports the next larger failure domain that the devices could carry.
fn wider_domain(pool: &PoolShown<'_>) -> Option<Reason> {
    let domain = match pool.pool.domain {
        FailureDomain::Device => FailureDomain::Node,
        FailureDomain::Node => FailureDomain::Rack,
        FailureDomain::Rack => FailureDomain::Zone,
        FailureDomain::Zone => return None,
    };
    let spread = Some(Spread::of(pool, domain)).filter(|spread| spread.fits)?;
    let (name, current) = (pool_name(pool), pool.pool.domain);
    let action = format!("run {}", set_command(pool, &format!("--domain {domain}")));
    let mut message = format!("{name} has the failure domain {current}, but the devices allow {domain}");
    if spread.exposed_groups > 0 {
        let groups = spread.exposed_groups;
        message += &format!(": {groups} placement groups do not survive the loss of one {domain}");
    }
    // Hosts restart routinely, so depending on one is more than a matter of taste.
    let is_unsafe = domain == FailureDomain::Node && spread.exposed_groups > 0;
    Some(Reason::new(if is_unsafe { Code::LayoutUnsafe } else { Code::LayoutImprovable }, message, action))
}

fn blocked_writes(pool: &PoolShown<'_>) -> Option<Reason> {
    let (domain, profile) = (pool.pool.domain, pool.pool.profile);
    // During an outage, the table shows where the shards could be rebuilt, and says nothing about the layout.
    if pool.devices.values().any(|device| device.duty == Duty::Out) {
        return None;
    }
    let example = Spread::of(pool, domain).stops_writes?;
    let message = format!(
        "{} takes no writes while the {domain} {example} is down: {profile} must write {} shards",
        pool_name(pool),
        profile.write_quorum()
    );
    let command = set_command(pool, "--profile K+M");
    let action = format!("add {domain}s, or choose a profile with more parity shards: {command}");
    Some(Reason::new(Code::LayoutBlocksWrites, message, action))
}
