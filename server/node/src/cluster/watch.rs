//! What a host keeps knowing of the others: who they are, where they are, and how they are.

use super::storage::{Seen, Shelf};
use crate::monitor::{Monitor, machine_wide_id};
use bytes::Bytes;
use holdfast_core::{
    buffer::BufferPool,
    ids::{DeviceId, HostId, Incarnation},
};
use holdfast_gateway_pipeline::Engine;
use holdfast_meta_raft_machine::{CLUSTER_VERSION, ask::Topology, records::Job};
use holdfast_meta_raft_server::{MetaHandle, RemoteMeta, START};
use holdfast_net::{Remote, Target, Tls};
use holdfast_net_timers::Ticker;
use holdfast_proto::{self as proto, Beat, DeviceBeat, DevicePath, HostFacts, JobBytes, call::Method};
use holdfast_storage_node_maintenance::Upkeep;
use holdfast_storage_node_server::{Device, DeviceSet, RemoteDevice};
use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    sync::{
        Arc, Mutex, MutexGuard, OnceLock, PoisonError,
        atomic::{AtomicBool, AtomicU32, Ordering},
    },
    time::Duration,
};
use tokio::{
    task::JoinHandle,
    time::{Instant, MissedTickBehavior, interval_at, timeout},
};

/// How often a host says that it is alive, and looks at the others.
const PACE: Duration = Duration::from_millis(500);

/// A host that is silent for this long after a probe counts as unreachable.
const PROBE: Duration = Duration::from_secs(5);

/// Pads a probe beyond the largest jumbo frame.
static PADDING: [u8; 10_000] = [0; 10_000];

/// Every so many looks, the next host gets a padded probe.
const PADDED_EVERY: usize = 4;

/// A host's view of the others.
pub struct Watch {
    pub host: HostId,
    /// Where others reach it.
    pub address: String,
    pub tls: Tls,
    pub pool: BufferPool,
    pub meta: RemoteMeta,
    pub seen: Seen,
    /// The topology against which callers are checked. Unlike `seen`, only this watch writes it.
    pub callers: Seen,
    /// The host's own devices.
    pub shelf: Arc<Shelf>,
    /// What must know where devices are, once there is a pool.
    pub engine: OnceLock<Engine>,
    /// The metadata member of the host.
    pub member: Option<MetaHandle>,
    /// What its jobs have done, once they run.
    pub upkeep: OnceLock<Upkeep>,
    pub monitor: Arc<Monitor>,
    pub started: Instant,
    /// The host was told to stop.
    pub stopping: AtomicBool,
    /// The other hosts that keep devices.
    pub hosts: Mutex<BTreeMap<HostId, Remote>>,
}

impl Watch {
    fn hosts(&self) -> MutexGuard<'_, BTreeMap<HostId, Remote>> {
        self.hosts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Tells a pipeline of the other devices from now on.
    pub fn attach(&self, engine: Engine) {
        let hosts = self.hosts();
        let _attached_before = self.engine.set(engine);
        self.take_with(hosts, self.seen.load_full());
    }

    /// Watches until the future is dropped. What cannot be read now is read later.
    pub async fn run(&self) {
        let mut ticks = Ticker::new(PACE);
        let median_slowness = AtomicU32::new(0);
        let look = async {
            let mut taken: Option<Arc<Topology>> = None;
            for turn in 0..usize::MAX {
                ticks.tick().await;
                match self.meta.refresh().await {
                    // The pipeline also reads topologies itself, and may have taken an older one last.
                    Ok(topology) if taken.as_ref().is_some_and(|taken| Arc::ptr_eq(taken, &topology)) => {
                        self.engine.get().into_iter().for_each(|engine| engine.take_topology(&topology));
                    }
                    Ok(topology) => self.take(taken.insert(topology).clone()),
                    Err(error) => tracing::warn!(%error, "cannot read the cluster topology"),
                }
                self.look_after_devices(&median_slowness).await;
                self.probe_another_zone();
                self.probe_with_large_packets(turn);
            }
        };
        // Whoever waits for an answer still is alive.
        tokio::join!(look, self.beat(&median_slowness));
    }

    async fn beat(&self, median_slowness: &AtomicU32) {
        let mut ticks = Ticker::new(PACE);
        // A disk that hangs says nothing; the others, and the host, are alive. It is not asked again before it has answered.
        let mut hanging: BTreeMap<Incarnation, JoinHandle<DeviceBeat>> = BTreeMap::new();
        loop {
            ticks.tick().await;
            let (devices, median) = (self.shelf.all(), median_slowness.load(Ordering::Relaxed));
            let asked = devices.into_iter().map(|device| {
                let incarnation = device.incarnation();
                let ask = || tokio::task::spawn_blocking(move || beat_of(&device, median));
                let mut beat = hanging.remove(&incarnation).unwrap_or_else(ask);
                async move {
                    let answer = timeout(PACE, &mut beat).await;
                    answer.map_err(|_| (incarnation, beat))
                }
            });
            let asked: Vec<_> = asked.collect();
            // Devices that are out of service.
            hanging.clear();
            let mut beats = Vec::new();
            for answer in futures::future::join_all(asked).await {
                match answer {
                    Ok(beat) => beats.extend(beat.ok()),
                    Err((incarnation, beat)) => drop(hanging.insert(incarnation, beat)),
                }
            }
            self.meta.tell_all(&self.beat_with(beats));
        }
    }

    fn beat_with(&self, devices: Vec<DeviceBeat>) -> Method {
        let paths = self.shelf.paths().into_iter();
        let paths = paths.map(|(id, dir)| DevicePath {
            device: id.0,
            path: dir.display().to_string(),
            hung: self.shelf.is_hung(id),
            ..self.shelf.open_error(id).unwrap_or_default()
        });
        let (rebuilt_bytes, time) =
            self.upkeep.get().map(|upkeep| upkeep.done.rebuild_timer.totals()).unwrap_or_default();
        let own =
            HostFacts { rebuilt_bytes, rebuild_ms: time.as_millis() as u64, ..self.monitor.own_facts() };
        let mut unreachable = BTreeSet::from_iter(own.unreachable.iter().copied());
        unreachable.extend(self.hosts().iter().filter(|(_, remote)| remote.is_down()).map(|(id, _)| id.0));
        Method::Beat(Beat {
            facts: Some(HostFacts {
                paths: paths.collect(),
                without_member: self.member.is_none(),
                unreachable: unreachable.into_iter().collect(),
                ..own
            }),
            devices,
            version: CLUSTER_VERSION,
            now_ms: holdfast_gateway_common::clock::unix_ms(),
            done: self.upkeep.get().map(done_by),
            stops: self.stopping.load(Ordering::Acquire),
            address: self.address.clone(),
            start: *START,
            uptime_ms: self.started.elapsed().as_millis() as u64,
            meta_room: self.member.as_ref().map_or(0, |member| member.room_of(self.host) as u32),
        })
    }

    /// Sends heartbeats without devices from `start` on, until the future is dropped.
    pub async fn beat_from(&self, start: Instant) -> Infallible {
        let mut ticks = interval_at(start, PACE);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            self.say_hello();
        }
    }

    /// Says where the host is, before its devices are in service.
    pub fn say_hello(&self) {
        self.meta.tell_all(&self.beat_with(Vec::new()));
    }

    /// Says that the host stops: whoever goes on to the next host when all is well must not take this one for alive until
    /// it has come back.
    pub async fn say_goodbye(&self) {
        self.stopping.store(true, Ordering::Release);
        self.meta.say_to_all(&self.beat_with(Vec::new()), PACE).await;
    }

    /// Takes note of a topology.
    pub fn take(&self, topology: Arc<Topology>) {
        self.take_with(self.hosts(), topology);
    }

    /// The lock on `hosts` orders the callers, so an older topology never replaces a newer one.
    fn take_with(&self, mut hosts: MutexGuard<'_, BTreeMap<HostId, Remote>>, topology: Arc<Topology>) {
        self.callers.store(topology.clone());
        if let Some(engine) = self.engine.get() {
            engine.take_topology(&topology);
            let slots = engine.devices();
            let known = slots.remote();
            hosts.retain(|id, _| topology.host(*id).is_some_and(|host| !host.revoked));
            // A host that rejoins keeps its devices and its address, but has a new ID and certificate.
            let before: BTreeMap<_, _> =
                self.seen.load().devices.iter().map(|(id, old)| (*id, old.host)).collect();
            let mut remote = BTreeMap::new();
            for (id, device) in topology.devices.iter().filter(|(_, device)| device.host != self.host) {
                let Some(host) = topology.host(device.host).filter(|host| !host.revoked) else { continue };
                let same_host = before.get(id) == Some(&device.host);
                let entry = match known.get(id).filter(|device| same_host && device.is_at(&host.address)) {
                    Some(known) => known.clone(),
                    None => RemoteDevice::new(*id, self.remote(&mut hosts, device.host, &host.address)),
                };
                remote.insert(*id, entry);
            }
            slots.set_remote(remote);
        }
        self.seen.store(topology);
    }

    /// The way to another host.
    fn remote(&self, hosts: &mut BTreeMap<HostId, Remote>, id: HostId, address: &str) -> Remote {
        let fresh = || Remote::new(self.tls.clone(), Target::Host(id), address.to_owned(), self.pool.clone());
        let remote = hosts.entry(id).or_insert_with(fresh);
        if remote.address() != address {
            *remote = fresh();
        }
        remote.clone()
    }

    /// Calls one host of another zone, so that both ends notice a broken link also while they are idle.
    fn probe_another_zone(&self) {
        let topology = self.seen.load();
        let zone = |id: HostId| topology.host(id).map(|host| &host.place.zone);
        let (hosts, own) = (self.hosts(), zone(self.host));
        let others: Vec<&Remote> =
            hosts.iter().filter(|(id, _)| zone(**id) != own).map(|(_, remote)| remote).collect();
        if let Some(remote) = others.get(rand::random::<u32>() as usize % others.len().max(1)) {
            probe(Remote::clone(remote));
        }
    }

    /// A link with a wrong MTU passes heartbeats and small calls, and stalls at the first shard.
    fn probe_with_large_packets(&self, turn: usize) {
        let hosts = self.hosts();
        let next = hosts.values().nth((turn / PADDED_EVERY + self.host.0 as usize) % hosts.len().max(1));
        if let Some(remote) = next.filter(|_| turn.is_multiple_of(PADDED_EVERY)) {
            probe_with(remote.clone(), Bytes::from_static(&PADDING));
        }
    }

    /// Learns how the other devices are, and finds out whether hosts that could not be reached are back.
    async fn look_after_devices(&self, median_slowness: &AtomicU32) {
        let Some(engine) = self.engine.get() else { return };
        let down: Vec<Remote> = self.hosts().values().filter(|remote| remote.is_down()).cloned().collect();
        down.into_iter().for_each(probe);
        let topology = self.seen.load_full();
        let Ok(exceptions) = self.meta.device_exceptions(&topology).await else { return };
        median_slowness.store(exceptions.median_slowness, Ordering::Relaxed);
        let avoided = exceptions.devices.iter().filter(|device| device.avoid || !device.up);
        engine.devices().set_avoided(avoided.map(|device| DeviceId(device.device)).collect());
        let exceptions: BTreeMap<u32, _> =
            exceptions.devices.iter().map(|device| (device.device, device)).collect();
        // No request goes to a device that is down. Without a probe, heartbeats would not list its host as unreachable.
        let is_down = |id: u32| exceptions.get(&id).is_some_and(|condition| !condition.up);
        let with_device_up: BTreeSet<HostId> =
            topology.devices.iter().filter(|(id, _)| !is_down(id.0)).map(|(_, device)| device.host).collect();
        for (id, remote) in self.hosts().iter() {
            if !with_device_up.contains(id) && !remote.is_down() {
                probe(remote.clone());
            }
        }
        for (id, device) in &*engine.devices().remote() {
            match exceptions.get(&id.0) {
                Some(condition) => {
                    device.set_condition(condition.up, condition.nearly_full, condition.backed_up)
                }
                None => device.set_condition(true, false, false),
            }
        }
        engine.devices().note_absences(topology.devices.iter().map(|(id, _)| *id), Instant::now().into_std());
    }
}

/// Calls a host in the background, which updates [`Remote::is_down`].
fn probe(remote: Remote) {
    probe_with(remote, Bytes::new());
}

fn probe_with(remote: Remote, padding: Bytes) {
    tokio::spawn(
        async move { remote.probe(Method::ListDevices(proto::ListDevices {}), padding, PROBE).await },
    );
}

fn done_by(upkeep: &Upkeep) -> JobBytes {
    let done = |job| upkeep.done.of(job).load(Ordering::Relaxed);
    JobBytes {
        rebuild: done(Job::Rebuild),
        rebalance: done(Job::Rebalance),
        scrub: done(Job::Scrub),
        compaction: done(Job::Compaction),
    }
}

/// Waits for no write, or a slow disk would look like one that is down.
fn beat_of(device: &Device, median_slowness: u32) -> DeviceBeat {
    let space = device.space().ok();
    let (scrub, backing) = (device.scrub(), device.backing());
    DeviceBeat {
        device: device.slot().0,
        incarnation: device.incarnation().as_bytes().to_vec(),
        total: space.map_or(0, |space| space.total),
        free: space.map_or(0, |space| space.free),
        file_system: backing.file_system.map_or(0, machine_wide_id),
        disks: backing.disks.iter().copied().map(machine_wide_id).collect(),
        is_dataset: backing.is_dataset,
        reserve: space.map_or(0, |space| Device::reserve_of(space.total)),
        live: device.live_bytes(),
        shards: device.shards(),
        nearly_full: device.nearly_full(),
        backed_up: device.is_backed_up(),
        scrub_done: scrub.done,
        scrub_total: scrub.total,
        scrub_began_ms: scrub.began_ms,
        scrub_finished_ms: scrub.finished_ms,
        scrub_asked_ms: scrub.asked_ms,
        load: Some(device.recent_load()),
        ..device.judge(median_slowness)
    }
}
