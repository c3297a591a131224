//! Rebuilds and rebalancing on simulated hard disks, with the production planner, scheduler and rate limits.
//!
//! Every host serves clients all the time. Before, the leader started four moves at a time, and a host moved one pack at a
//! time within one limit.

use super::{Build, DISK_BYTES, DISKS_PER_HOST, EARLIER_LIMIT, SHARD_BYTES, hard_disk::seconds};
use crate::Result;
use holdfast_core::{
    ids::{DeviceId, HostId, Incarnation, PgId},
    profile::Profile,
    topology::{FailureDomain, Place},
};
use holdfast_meta_raft_machine::{
    ask::Topology,
    records::{Device, DeviceSpec, Duty, Pg, Pool, Previous},
};
use holdfast_meta_raft_planner::{
    Change,
    budget::{Budget, Host, Work},
    default_groups, first_table, plan,
    room::Conditions,
    schedule::{Moving, changes_to_start, groups_to_run},
};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, BinaryHeap},
    time::Duration,
};

/// One in so many packs is simulated, and the time is scaled up.
const SAMPLE: f64 = 500.0;

/// The share of each disk's time that clients take.
const CLIENT_SHARE: f64 = 0.3;

/// Bytes a second that a host receives: 10 Gbit/s.
const NETWORK: f64 = 1.25e9;

/// The metadata commit after each pack.
const COMMIT: Duration = Duration::from_millis(2);

const DATA_SHARDS: usize = 8;
const EARLIER_MOVES: usize = 4;

/// A balanced cluster with the profile 8+4, whose disks hold 16 TB each.
pub struct Cluster(std::result::Result<Topology, String>);

fn device(number: usize) -> (DeviceId, Device) {
    let host = number / DISKS_PER_HOST;
    let place = Place { zone: "z".into(), rack: "r".into(), node: format!("h{host}") };
    let spec = DeviceSpec { incarnation: Incarnation([1; 16]), place, weight: 20_000 };
    (DeviceId(number as u32), spec.on(HostId(host as u64)))
}

fn host_of(device: DeviceId) -> usize {
    device.0 as usize / DISKS_PER_HOST
}

impl Cluster {
    pub fn new(hosts: usize) -> Self {
        let build = || -> Result<Topology> {
            let (profile, domain) = (Profile::new(DATA_SHARDS, 4)?, FailureDomain::Node);
            let devices: BTreeMap<_, _> = (0..hosts * DISKS_PER_HOST).map(device).collect();
            let pg_count = default_groups(profile, devices.len());
            let pgs = first_table(profile, domain, &devices, pg_count)?;
            let (pool, devices) = (Some(Pool { profile, pg_count, domain }), devices.into_iter().collect());
            Ok(Topology { pool, pgs, devices, ..Topology::default() })
        };
        Self(build().map_err(|error| error.to_string()))
    }
}

/// Where the disks' indexes are. The earlier build had them on the disks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Indexes {
    OnSsd,
    /// Every lookup misses the cache and costs a seek.
    OnDisk,
}

pub fn rebuild_hours(build: Build, cluster: &Cluster, indexes: Indexes) -> Result<f64> {
    let mut topology = cluster.0.clone()?;
    let packs = packs_per_group(&topology);
    topology.devices[0].1.duty = Duty::Out;
    Simulation::new(build, topology, packs, Some(DeviceId(0)), indexes).run()
}

pub fn rebalance_hours(build: Build, cluster: &Cluster) -> Result<f64> {
    let mut topology = cluster.0.clone()?;
    let (packs, disks) = (packs_per_group(&topology), topology.devices.len());
    topology.devices.extend((disks..disks + DISKS_PER_HOST).map(device));
    Simulation::new(build, topology, packs, None, Indexes::OnSsd).run()
}

fn packs_per_group(topology: &Topology) -> u64 {
    let slots: usize = topology.pgs.iter().map(|(_, pg)| pg.devices.len()).sum();
    (DISK_BYTES * topology.devices.len() as f64 / slots as f64 / SHARD_BYTES as f64 / SAMPLE).ceil() as u64
}

/// A group that moves.
struct Move {
    host: usize,
    work: Work,
    /// For each pack.
    reads: Vec<DeviceId>,
    writes: Vec<DeviceId>,
    packs_left: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    Read,
    Write,
}

#[derive(Default)]
struct HostState {
    budget: Budget,
    running: BTreeSet<PgId>,
    /// Groups whose next step is in the queue.
    active: BTreeSet<PgId>,
    network_free_at: Duration,
}

struct Simulation {
    build: Build,
    topology: Topology,
    packs: u64,
    lost: Option<DeviceId>,
    seeks_per_read: u64,
    waiting: Vec<Change>,
    moves: BTreeMap<PgId, Move>,
    hosts: Vec<HostState>,
    disk_free_at: Vec<Duration>,
    steps: BinaryHeap<Reverse<(Duration, PgId, Step)>>,
    served: u64,
}

impl Simulation {
    fn new(build: Build, topology: Topology, packs: u64, lost: Option<DeviceId>, indexes: Indexes) -> Self {
        let disks = topology.devices.len();
        Self {
            build,
            packs,
            lost,
            seeks_per_read: if build == Build::After && indexes == Indexes::OnSsd { 1 } else { 2 },
            waiting: plan(&topology, &Conditions::default()).changes,
            topology,
            moves: BTreeMap::new(),
            hosts: (0..disks / DISKS_PER_HOST).map(|_| HostState::default()).collect(),
            disk_free_at: vec![Duration::ZERO; disks],
            steps: BinaryHeap::new(),
            served: 0,
        }
    }

    /// Hours until all planned changes are done, or for a rebuild those that replace the lost device.
    fn run(mut self) -> Result<f64> {
        let (mut now, mut rebuilt) = (Duration::ZERO, None);
        self.start_moves(now);
        while let Some(Reverse((at, group, step))) = self.steps.pop() {
            now = at;
            if self.moves[&group].work == Work::Rebuild {
                rebuilt = Some(now);
            }
            match step {
                Step::Read => self.read(now, group),
                Step::Write => self.write(now, group),
            }
        }
        if now.is_zero() || !self.waiting.is_empty() || !self.moves.is_empty() {
            return Err("the moves did not end".into());
        }
        Ok(rebuilt.unwrap_or(now).as_secs_f64() * SAMPLE / 3600.0)
    }

    /// What the leader does, and then each host.
    fn start_moves(&mut self, now: Duration) {
        let mut starting: Vec<(Pg, Change)> = changes_to_start(&self.topology, self.waiting.clone())
            .into_iter()
            .map(|(pg, change)| (pg.clone(), change))
            .collect();
        if self.build == Build::Before && self.lost.is_none() {
            starting.truncate(EARLIER_MOVES - self.moves.len());
        }
        for (pg, change) in starting {
            self.waiting.retain(|other| other.pg != change.pg);
            self.moves.insert(change.pg, self.plan_move(&pg.devices, &change.devices));
            let previous = Some(Previous { since: pg.epoch, devices: pg.devices.clone() });
            self.topology.pgs[change.pg.0 as usize].1 = Pg { devices: change.devices, previous, ..pg };
        }
        let mut moving = vec![Vec::new(); self.hosts.len()];
        for (group, planned) in &self.moves {
            moving[planned.host]
                .push(Moving { lost: usize::from(planned.work == Work::Rebuild), group: *group });
        }
        for (host, moving) in self.hosts.iter_mut().zip(moving) {
            let mut running = groups_to_run(&moving, &host.running, DISKS_PER_HOST);
            if self.build == Build::Before {
                running = running.intersection(&host.running).chain(&running).take(1).copied().collect();
            }
            for group in running.iter().filter(|group| host.active.insert(**group)) {
                self.steps.push(Reverse((now, *group, Step::Read)));
            }
            host.running = running;
        }
    }

    fn plan_move(&self, old: &[DeviceId], new: &[DeviceId]) -> Move {
        let is_there = |device: &DeviceId| Some(*device) != self.lost;
        let changed = || old.iter().zip(new).filter(|(old, new)| old != new);
        let mut reads: Vec<DeviceId> = changed().map(|(old, _)| *old).filter(is_there).collect();
        let is_rebuild = !old.iter().all(is_there);
        if is_rebuild {
            reads.extend(old.iter().copied().filter(is_there).take(DATA_SHARDS));
        }
        let (writes, work) =
            (changed().map(|(_, new)| *new).collect(), if is_rebuild { Work::Rebuild } else { Work::Other });
        Move { host: host_of(new[0]), work, reads, writes, packs_left: self.packs }
    }

    /// When a disk has read or written a shard that it is asked for now.
    fn use_disk(free_at: &mut Duration, now: Duration, seeks: u64) -> Duration {
        let took = seconds(seeks, SHARD_BYTES as u64) / (1.0 - CLIENT_SHARE);
        *free_at = now.max(*free_at) + Duration::from_secs_f64(took);
        *free_at
    }

    fn read(&mut self, now: Duration, group: PgId) {
        let planned = &self.moves[&group];
        let host = &mut self.hosts[planned.host];
        if planned.packs_left == 0 || !host.running.contains(&group) {
            host.active.remove(&group);
            if planned.packs_left == 0 {
                self.moves.remove(&group);
                self.topology.pgs[group.0 as usize].1.previous = None;
                self.start_moves(now);
            }
            return;
        }
        self.served += 1;
        let limit = if self.build == Build::Before { EARLIER_LIMIT } else { 0 };
        let shards = planned.reads.len() + usize::from(planned.work == Work::Rebuild);
        let facts = Host { limit, disks: DISKS_PER_HOST, served: self.served };
        let wait = host.budget.take(now, facts, planned.work, (shards * SHARD_BYTES) as u64);
        if !wait.is_zero() {
            return self.steps.push(Reverse((now + wait, group, Step::Read)));
        }
        let seeks = self.seeks_per_read;
        let reads = planned
            .reads
            .iter()
            .map(|disk| Self::use_disk(&mut self.disk_free_at[disk.0 as usize], now, seeks));
        let read = reads.max().unwrap_or(now);
        let transfer = Duration::from_secs_f64((planned.reads.len() * SHARD_BYTES) as f64 / NETWORK);
        host.network_free_at = now.max(host.network_free_at) + transfer;
        self.steps.push(Reverse(((read + transfer).max(host.network_free_at), group, Step::Write)));
    }

    fn write(&mut self, now: Duration, group: PgId) {
        let Some(planned) = self.moves.get_mut(&group) else { return };
        planned.packs_left -= 1;
        // One seek to the segment, and one for its flush.
        let writes =
            planned.writes.iter().map(|disk| Self::use_disk(&mut self.disk_free_at[disk.0 as usize], now, 2));
        self.steps.push(Reverse((writes.max().unwrap_or(now) + COMMIT, group, Step::Read)));
    }
}
