//! Rebuilds and rebalancing on simulated hard disks, with the production planner, scheduler, batches and rate limits.

use super::{
    DISK_BYTES, DISKS_PER_HOST, SHARD_BYTES,
    busy_disk::{Access, BusyDisk, client_p99},
    hard_disk::seconds,
};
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
    schedule::{
        GATHER_MAX, Moving, WRITE_BYTES_MAX, changes_to_start, devices_to_spare, groups_to_run,
        packs_per_batch,
    },
};
use holdfast_storage_node_store::{EXTENT_BYTES_MAX, HEADER_BYTES, PRELOAD_YIELDS};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, BinaryHeap, VecDeque},
    time::Duration,
};

/// Bytes a second that a host receives: 10 Gbit/s.
const NETWORK: f64 = 1.25e9;

/// Bytes a second that one core receives over TLS, decodes and verifies.
const PROCESSOR: f64 = 1e9;

/// Seconds for the metadata commit after each batch.
const COMMIT: f64 = 0.002;

/// A balanced cluster, its data and its clients.
#[derive(Clone, Copy)]
pub struct Cluster {
    pub hosts: usize,
    pub disks_per_host: usize,
    /// Data and parity shards.
    pub profile: (usize, usize),
    /// Placement groups, if not the default.
    pub groups: Option<u32>,
    pub disk_bytes: f64,
    pub shard_bytes: u64,
    /// Packs of one upload, which lie side by side on their disks. With 1, every shard costs a seek.
    pub run: u64,
    /// Every lookup in a disk's index misses the cache and costs a seek.
    pub has_indexes_on_disks: bool,
    /// The share of each disk's time that clients take.
    pub client_share: f64,
    /// One in so many packs is simulated, and the time is scaled up.
    pub sample: f64,
}

pub struct Outcome {
    pub seconds: f64,
    /// No schedule could be faster on these disks and this network.
    pub bound_seconds: f64,
    /// The 99th percentile of a client's read from one disk, as a multiple of the usual one.
    pub client_slowdown: f64,
}

impl Cluster {
    pub fn of_full_disks(hosts: usize) -> Self {
        Self {
            hosts,
            disks_per_host: DISKS_PER_HOST,
            profile: (8, 4),
            groups: None,
            disk_bytes: DISK_BYTES,
            shard_bytes: SHARD_BYTES as u64,
            run: 1,
            has_indexes_on_disks: false,
            client_share: 0.3,
            sample: 500.0,
        }
    }

    fn device(&self, number: usize) -> (DeviceId, Device) {
        let host = number / self.disks_per_host;
        let place = Place { zone: "z".into(), rack: "r".into(), node: format!("h{host}") };
        let spec = DeviceSpec { incarnation: Incarnation([1; 16]), place, weight: 20_000 };
        (DeviceId(number as u32), spec.on(HostId(host as u64)))
    }

    fn host_of(&self, device: DeviceId) -> usize {
        device.0 as usize / self.disks_per_host
    }

    fn simulation(self) -> Result<Simulation> {
        let profile = Profile::new(self.profile.0, self.profile.1)?;
        let domain = if self.hosts == 1 { FailureDomain::Device } else { FailureDomain::Node };
        let devices: BTreeMap<_, _> = (0..self.hosts * self.disks_per_host).map(|n| self.device(n)).collect();
        let pg_count = self.groups.unwrap_or(default_groups(profile, devices.len()));
        let pgs = first_table(profile, domain, &devices, pg_count)?;
        let shards = self.disk_bytes * devices.len() as f64 / self.shard_bytes as f64;
        let (pool, devices) = (Some(Pool { profile, pg_count, domain }), devices.into_iter().collect());
        Ok(Simulation {
            cluster: self,
            packs: (shards / (pgs.len() * profile.total()) as f64 / self.sample).round() as u64,
            batch: packs_per_batch(profile) as u64,
            topology: Topology { pool, pgs, devices, ..Topology::default() },
            lost: None,
            waiting: Vec::new(),
            moves: BTreeMap::new(),
            spared: BTreeMap::new(),
            hosts: Vec::new(),
            disks: Vec::new(),
            events: BinaryHeap::new(),
            served: 0,
        })
    }

    /// Until the shards of a lost disk are on others.
    pub fn rebuild(self) -> Result<Outcome> {
        let mut simulation = self.simulation()?;
        simulation.topology.devices[0].1.duty = Duty::Out;
        Simulation { lost: Some(DeviceId(0)), ..simulation }.run()
    }

    /// Until a new host has its share.
    pub fn add_host(self) -> Result<Outcome> {
        let mut simulation = self.simulation()?;
        let disks = simulation.topology.devices.len();
        simulation.topology.devices.extend((disks..disks + self.disks_per_host).map(|n| self.device(n)));
        simulation.run()
    }
}

/// A group that moves.
struct Move {
    host: usize,
    /// The old devices of the shards that are copied.
    copies: Vec<DeviceId>,
    /// For a rebuild, the devices that it can read.
    survivors: Vec<DeviceId>,
    writes: Vec<DeviceId>,
    packs_left: u64,
    /// The packs of the current batch, when it began, and the disks that it waits for.
    batch: u64,
    began: f64,
    disks_left: usize,
}

impl Move {
    fn is_rebuild(&self) -> bool {
        !self.survivors.is_empty()
    }

    fn write_bytes(&self, shard_bytes: u64) -> u64 {
        self.batch * shard_bytes * self.writes.len() as u64
    }
}

/// A disk serves one background read and one background write at a time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Lane {
    Read,
    Write,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    Gather(PgId),
    Write(PgId),
    AccessEnded(DeviceId, Lane),
    /// A read has waited for clients.
    TryRead(DeviceId),
}

#[derive(Default)]
struct HostState {
    budget: Budget,
    running: BTreeSet<PgId>,
    /// Groups that have a batch under way.
    active: BTreeSet<PgId>,
    network_free_at: f64,
    /// The bytes that are being written, and the groups that wait for their turn to write.
    writing: u64,
    unwritten: VecDeque<PgId>,
}

impl HostState {
    fn receive(&mut self, now: f64, bytes: u64) -> f64 {
        self.network_free_at = now.max(self.network_free_at) + bytes as f64 / NETWORK;
        self.network_free_at
    }
}

struct DiskState {
    disk: BusyDisk,
    /// What each lane has yet to do for each group. The first group's access is under way.
    lanes: [VecDeque<(PgId, VecDeque<Access>)>; 2],
    /// How long the last background read took, and until when the next one lets clients go first.
    last_read: f64,
    yields_until: f64,
}

struct Simulation {
    cluster: Cluster,
    topology: Topology,
    /// Of each group, and of a full batch.
    packs: u64,
    batch: u64,
    lost: Option<DeviceId>,
    waiting: Vec<Change>,
    moves: BTreeMap<PgId, Move>,
    spared: BTreeMap<PgId, Vec<DeviceId>>,
    hosts: Vec<HostState>,
    disks: Vec<DiskState>,
    events: BinaryHeap<Reverse<(Duration, Event)>>,
    served: u64,
}

impl Simulation {
    fn run(mut self) -> Result<Outcome> {
        let Cluster { client_share, sample, disks_per_host, .. } = self.cluster;
        let count = self.topology.devices.len();
        let new_disks = || (0..count as u64).map(|seed| BusyDisk::new(seed, client_share));
        self.disks = new_disks()
            .map(|disk| DiskState { disk, lanes: Default::default(), last_read: 0.0, yields_until: 0.0 })
            .collect();
        self.hosts = (0..count / disks_per_host).map(|_| HostState::default()).collect();
        self.waiting = plan(&self.topology, &Conditions::default()).changes;
        let bound = self.bound();

        let mut now = 0.0;
        self.start_moves(now);
        // Rebalancing that follows a rebuild does not count.
        while self.lost.is_none() || self.moves.values().any(Move::is_rebuild) {
            let Some(Reverse((at, event))) = self.events.pop() else { break };
            now = at.as_secs_f64();
            match event {
                Event::Gather(group) => self.gather(now, group),
                Event::Write(group) => self.write(now, group),
                Event::TryRead(device) => self.try_access(now, device, Lane::Read),
                Event::AccessEnded(device, lane) => self.access_ended(now, device, lane),
            }
        }
        let is_stuck = self.events.is_empty() && !(self.waiting.is_empty() && self.moves.is_empty());
        if now == 0.0 || is_stuck {
            return Err("the moves did not end".into());
        }
        let p99 = client_p99(self.disks.into_iter().map(|state| state.disk), now);
        Ok(Outcome {
            seconds: now * sample,
            bound_seconds: bound * sample,
            client_slowdown: p99 / client_p99(new_disks(), now),
        })
    }

    /// The time of the planned changes, if the reads of rebuilds were spread evenly and no write needed a seek.
    fn bound(&self) -> f64 {
        let Cluster { shard_bytes, run, has_indexes_on_disks, client_share, profile, .. } = self.cluster;
        let read = seconds(1, run * shard_bytes) / run as f64 + seconds(has_indexes_on_disks.into(), 0);
        let (mut disks, mut hosts) = (vec![0.0; self.disks.len()], vec![0; self.hosts.len()]);
        let mut sources = 0;
        for change in &self.waiting {
            let planned = self.plan_move(&self.topology.pgs[change.pg.0 as usize].1.devices, &change.devices);
            if self.lost.is_none() || planned.is_rebuild() {
                sources += planned.survivors.len().min(profile.0);
                planned.copies.iter().for_each(|device| disks[device.0 as usize] += read);
                for device in planned.writes {
                    disks[device.0 as usize] += seconds(0, shard_bytes);
                    hosts[self.cluster.host_of(device)] += 1;
                }
            }
        }
        let working = (disks.len() - usize::from(self.lost.is_some())) as f64;
        let mean = (disks.iter().sum::<f64>() + sources as f64 * read) / working;
        let disk = disks.into_iter().fold(mean, f64::max) / (1.0 - client_share);
        let received = hosts.iter().copied().fold(sources / hosts.len(), usize::max);
        let network = if hosts.len() == 1 { 0.0 } else { received as f64 * shard_bytes as f64 / NETWORK };
        self.packs as f64 * disk.max(network)
    }

    fn at(&mut self, time: f64, event: Event) {
        self.events.push(Reverse((Duration::from_secs_f64(time), event)));
    }

    /// What the leader does, and then each host.
    fn start_moves(&mut self, now: f64) {
        let starting: Vec<(Pg, Change)> = changes_to_start(&self.topology, self.waiting.clone())
            .into_iter()
            .map(|(pg, change)| (pg.clone(), change))
            .collect();
        for (pg, change) in starting {
            self.waiting.retain(|other| other.pg != change.pg);
            self.moves.insert(change.pg, self.plan_move(&pg.devices, &change.devices));
            let previous = Some(Previous { since: pg.epoch, devices: pg.devices.clone() });
            self.topology.pgs[change.pg.0 as usize].1 = Pg { devices: change.devices, previous, ..pg };
        }
        let (mut moving, mut rebuilds) = (vec![Vec::new(); self.hosts.len()], Vec::new());
        for (group, planned) in &self.moves {
            moving[planned.host].push(Moving { lost: usize::from(planned.is_rebuild()), group: *group });
            rebuilds.push((*group, planned.survivors.clone(), self.cluster.profile.0));
        }
        self.spared = devices_to_spare(rebuilds);
        for (host, moving) in self.hosts.iter_mut().zip(moving) {
            host.running = groups_to_run(&moving, &host.running, self.cluster.disks_per_host);
            for group in host.running.iter().filter(|group| host.active.insert(**group)) {
                self.events.push(Reverse((Duration::from_secs_f64(now), Event::Gather(*group))));
            }
        }
    }

    fn plan_move(&self, old: &[DeviceId], new: &[DeviceId]) -> Move {
        let is_there = |device: &DeviceId| Some(*device) != self.lost;
        let changed = || old.iter().zip(new).filter(|(old, new)| old != new);
        let is_rebuild = !old.iter().all(is_there);
        Move {
            host: self.cluster.host_of(new[0]),
            copies: changed().map(|(old, _)| *old).filter(is_there).collect(),
            survivors: old.iter().copied().filter(|device| is_rebuild && is_there(device)).collect(),
            writes: changed().map(|(_, new)| *new).collect(),
            packs_left: self.packs,
            batch: 0,
            began: 0.0,
            disks_left: 0,
        }
    }

    fn reads_of(&self, group: PgId) -> Vec<DeviceId> {
        let (planned, spared) = (&self.moves[&group], &self.spared[&group]);
        let sources = planned.survivors.iter().filter(|device| !spared.contains(device));
        planned.copies.iter().chain(sources).copied().collect()
    }

    /// Adds packs to a group's batch as the rate limit allows, and then has the disks preload them.
    fn gather(&mut self, now: f64, group: PgId) {
        let reads = self.reads_of(group);
        let Cluster { shard_bytes, disks_per_host, client_share, run, has_indexes_on_disks, .. } =
            self.cluster;
        let Some(planned) = self.moves.get_mut(&group) else { return };
        let host = &mut self.hosts[planned.host];
        if planned.batch == 0 && (planned.packs_left == 0 || !host.running.contains(&group)) {
            host.active.remove(&group);
            if planned.packs_left == 0 {
                self.moves.remove(&group);
                self.topology.pgs[group.0 as usize].1.previous = None;
                self.start_moves(now);
            }
            return;
        }
        let work = if planned.is_rebuild() { Work::Rebuild } else { Work::Other };
        let bytes = (reads.len() as u64 + u64::from(planned.is_rebuild())) * shard_bytes;
        if planned.batch == 0 {
            planned.began = now;
        }
        while planned.batch < self.batch.min(planned.packs_left)
            && now - planned.began <= GATHER_MAX.as_secs_f64()
        {
            self.served += u64::from(client_share > 0.0);
            let facts = Host { limit: 0, disks: disks_per_host, served: self.served };
            let wait = host.budget.take(Duration::from_secs_f64(now), facts, work, bytes);
            if !wait.is_zero() {
                return self.at(now + wait.as_secs_f64(), Event::Gather(group));
            }
            planned.batch += 1;
        }

        let record = shard_bytes + HEADER_BYTES as u64;
        let lookup = Access { bytes: 0, is_append: false };
        let mut accesses =
            VecDeque::from(vec![lookup; planned.batch as usize * usize::from(has_indexes_on_disks)]);
        for pack in 0..planned.batch {
            // Runs do not begin where batches do.
            let follows = pack > 0 && !(planned.packs_left - pack + u64::from(group.0)).is_multiple_of(run);
            match accesses.back_mut().filter(|last| follows && last.bytes + record <= EXTENT_BYTES_MAX) {
                Some(last) => last.bytes += record,
                None => accesses.push_back(Access { bytes: record, is_append: false }),
            }
        }
        self.submit(now, group, &reads, Lane::Read, &accesses);
    }

    fn write(&mut self, now: f64, group: PgId) {
        let planned = &self.moves[&group];
        let (host, bytes) = (&mut self.hosts[planned.host], planned.write_bytes(self.cluster.shard_bytes));
        if host.writing > 0 && host.writing + bytes > u64::from(WRITE_BYTES_MAX) {
            return host.unwritten.push_back(group);
        }
        host.writing += bytes;
        let shard = Access { bytes: self.cluster.shard_bytes + HEADER_BYTES as u64, is_append: true };
        let mut accesses = VecDeque::from(vec![shard; planned.batch as usize]);
        // The flush.
        accesses.push_back(Access { bytes: 0, is_append: false });
        self.submit(now, group, &planned.writes.clone(), Lane::Write, &accesses);
    }

    fn submit(
        &mut self,
        now: f64,
        group: PgId,
        devices: &[DeviceId],
        lane: Lane,
        accesses: &VecDeque<Access>,
    ) {
        self.moves.entry(group).and_modify(|planned| planned.disks_left = devices.len());
        for device in devices {
            let queue = &mut self.disks[device.0 as usize].lanes[lane as usize];
            queue.push_back((group, accesses.clone()));
            if queue.len() == 1 {
                self.next_access(now, *device, lane);
            }
        }
    }

    fn next_access(&mut self, now: f64, device: DeviceId, lane: Lane) {
        let state = &mut self.disks[device.0 as usize];
        if lane == Lane::Read {
            state.yields_until = now + state.last_read * f64::from(PRELOAD_YIELDS);
        }
        self.try_access(now, device, lane);
    }

    fn try_access(&mut self, now: f64, device: DeviceId, lane: Lane) {
        let DiskState { disk, lanes, last_read, yields_until } = &mut self.disks[device.0 as usize];
        let Some((_, accesses)) = lanes[lane as usize].front_mut() else { return };
        let turn = disk.serve_clients_until(now).min(*yields_until);
        // The times of events are rounded.
        if lane == Lane::Read && turn > now + 1e-6 {
            return self.at(turn, Event::TryRead(device));
        }
        let Some(access) = accesses.pop_front() else { return };
        let end = disk.access(now, access);
        if lane == Lane::Read {
            *last_read = end - now;
        }
        self.at(end, Event::AccessEnded(device, lane));
    }

    fn access_ended(&mut self, now: f64, device: DeviceId, lane: Lane) {
        let queue = &mut self.disks[device.0 as usize].lanes[lane as usize];
        let ended = queue.pop_front_if(|(_, accesses)| accesses.is_empty());
        self.next_access(now, device, lane);
        let Some((group, _)) = ended else { return };
        let reads = self.reads_of(group).len() as u64;
        let Some(planned) = self.moves.get_mut(&group) else { return };
        planned.disks_left -= 1;
        if planned.disks_left > 0 {
            return;
        }
        if lane == Lane::Write {
            let host = &mut self.hosts[planned.host];
            host.writing -= planned.write_bytes(self.cluster.shard_bytes);
            planned.packs_left -= std::mem::take(&mut planned.batch);
            std::mem::take(&mut host.unwritten).into_iter().for_each(|next| self.write(now, next));
            return self.at(now + COMMIT, Event::Gather(group));
        }
        let (bytes, is_networked) = (planned.batch * self.cluster.shard_bytes, self.hosts.len() > 1);
        let mut receive =
            |host: usize, bytes| self.hosts[host].receive(now, if is_networked { bytes } else { 0 });
        let read = receive(planned.host, reads * bytes) + (reads * bytes) as f64 / PROCESSOR;
        let sent = planned.writes.iter().map(|device| receive(self.cluster.host_of(*device), bytes));
        let ready = sent.fold(read, f64::max);
        self.at(ready, Event::Write(group));
    }
}
