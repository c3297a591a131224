//! Every host assesses the cluster in the background. Probes and metrics answer from the latest result, without waiting.

mod availability;
mod clock;
mod host_load;
mod key_service;
mod mail;
mod metrics;
mod search;
mod settings;
mod spool;

use crate::system::SystemError;
use arc_swap::{ArcSwap, ArcSwapOption};
use holdfast_core::{ids::HostId, roles::Role, text::in_one_line};
use holdfast_gateway_acme::{Acme, Validity};
use holdfast_gateway_server::{Probe, Probes};
use holdfast_gateway_sync::ConnectionLimit;
use holdfast_kv::durable;
use holdfast_meta_raft_machine::records::Duty;
use holdfast_meta_raft_planner::stuck;
use holdfast_meta_raft_server::{Meta, MetaError, MetaHandle, RemoteMeta, START};
use holdfast_net::{Tls, authority};
use holdfast_net_timers::next_tick;
use holdfast_proto::{CertificateLife, HealthNow, HistoryConflict, HostFacts, PartitionMember};
use holdfast_server_admin::http::HealthSource;
use holdfast_server_config::{
    host::HostConfig,
    host_identity::{HostIdentity, members_of},
};
use holdfast_server_health::{
    Code, Facts, Health, Level, Reason, assess,
    quorum::{self, Outage},
};
use prometheus::Registry;
use serde_json::json;
use std::{
    collections::BTreeSet,
    path::PathBuf,
    sync::{Arc, Mutex, OnceLock, PoisonError},
    time::{Duration, Instant},
};
use tokio::{sync::Notify, time::sleep};

/// The pause after an assessment that could not read the metadata.
const RETRY_PACE: Duration = Duration::from_millis(500);

/// The pause between assessments. It grows with the number of hosts, which bounds the load on the leader.
const PACE: Duration = Duration::from_secs(2);
const PACE_PER_HOST: Duration = Duration::from_millis(100);

/// After a start, hosts and devices look down until their first heartbeats arrive. That is not logged, and the host is
/// not ready while it makes the health critical.
const QUIET_START: Duration = Duration::from_secs(5);

/// A gateway is unready after so many assessments without an answer from the leader. One can be due to an election.
const LEADER_MISSES: u32 = 2;

/// Degraded packs that one assessment counts.
const PACKS_COUNTED: u32 = 10_000;

/// How often certificate files are read.
const CERTIFICATE_PACE: Duration = Duration::from_secs(30);

/// How often RocksDB lists the table files of the metadata. A large member has tens of thousands.
const METADATA_SIZE_PACE: Duration = Duration::from_secs(60);

/// Where a host is in its life.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    Starting,
    Serving,
    Stopping,
}

/// The result of one assessment.
struct Snapshot {
    health: Health,
    /// `None` while the metadata cannot be read.
    facts: Option<Facts>,
    agreed_time: Option<clock::AgreedTime>,
    /// The health is critical, but perhaps only because first heartbeats are missing.
    is_premature: bool,
    /// Assessments that read the metadata through a follower and could not reach the leader, since one last did.
    leader_misses: u32,
}

/// A host's view of the cluster's health.
pub struct Monitor {
    host: HostId,
    is_gateway: bool,
    phase: Mutex<Phase>,
    phase_changed: Notify,
    quorum_lost: Notify,
    /// Why the host has not rejoined the cluster since its start.
    rejoining: ArcSwapOption<String>,
    snapshot: ArcSwapOption<Snapshot>,
    /// What this host's heartbeats say about it.
    own: ArcSwap<HostFacts>,
    sync_connections: OnceLock<ConnectionLimit>,
    acme: OnceLock<Acme>,
    jump: clock::JumpDetector,
}

impl Monitor {
    /// Creates the monitor and registers its metrics.
    ///
    /// # Errors
    /// If the metrics are already registered.
    pub fn new(host: HostId, config: &HostConfig, registry: &Registry) -> Result<Arc<Self>, SystemError> {
        let own = HostFacts {
            name: config.name.clone(),
            address: config.advertise.clone(),
            release: env!("CARGO_PKG_VERSION").to_owned(),
            out_after_ms: config.out_after.as_millis() as u64,
            scrub_period_ms: config.scrub_period.as_millis() as u64,
            without_gateway: !config.roles.has(Role::Gateway),
            has_key_service: config.vault.is_some(),
            meta_path: config.data.join("meta").display().to_string(),
            ..HostFacts::default()
        };
        let monitor = Arc::new(Self {
            host,
            is_gateway: config.roles.has(Role::Gateway),
            phase: Mutex::new(Phase::Starting),
            phase_changed: Notify::new(),
            quorum_lost: Notify::new(),
            rejoining: ArcSwapOption::empty(),
            snapshot: ArcSwapOption::empty(),
            own: ArcSwap::from_pointee(own),
            sync_connections: OnceLock::new(),
            acme: OnceLock::new(),
            jump: clock::JumpDetector::new(&config.data),
        });
        metrics::register(monitor.clone(), registry)?;
        Ok(monitor)
    }

    pub fn set_phase(&self, phase: Phase) {
        *self.phase.lock().unwrap_or_else(PoisonError::into_inner) = phase;
        self.phase_changed.notify_one();
    }

    /// Keeps the host unready for a reason, or ends that with `None`.
    pub fn set_rejoining(&self, reason: Option<String>) {
        self.rejoining.store(reason.map(Arc::new));
    }

    fn phase(&self) -> Phase {
        *self.phase.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds the gateway's sync connections to the host's heartbeats.
    pub fn report_sync_connections(&self, limit: ConnectionLimit) {
        self.sync_connections.get_or_init(|| limit);
    }

    /// Sets what the host's heartbeats say about its members of partitions.
    pub fn report_partitions(&self, partitions: &[PartitionMember]) {
        self.own.rcu(|own| HostFacts { partitions: partitions.to_vec(), ..HostFacts::clone(own) });
    }

    /// Sets what the host's heartbeats say about its history.
    pub fn report_conflict(&self, conflict: Option<HistoryConflict>) {
        self.own.rcu(|own| HostFacts { conflict: conflict.clone(), ..HostFacts::clone(own) });
    }

    /// Sets the voters that the host's heartbeats name as unreachable.
    pub fn report_unreachable_voters(&self, voters: BTreeSet<HostId>) {
        let unreachable = Vec::from_iter(voters.into_iter().map(|id| id.0));
        if self.own.load().unreachable != unreachable {
            self.own.rcu(|own| HostFacts { unreachable: unreachable.clone(), ..HostFacts::clone(own) });
        }
    }

    /// Adds the gateway's ACME certificate to the host's heartbeats and metrics.
    pub fn report_acme(&self, acme: Acme) {
        self.acme.get_or_init(|| acme);
    }

    /// The host's name, release, certificates and use of limits, for its heartbeats.
    pub fn own_facts(&self) -> HostFacts {
        let (sync_connections, sync_connections_max) =
            self.sync_connections.get().map_or((0, 0), |limit| (limit.used(), limit.max()));
        let load = host_load::read();
        let mut facts = HostFacts::clone(&self.own.load());
        if let Some(Validity { not_before, not_after }) = self.acme.get().and_then(Acme::validity) {
            facts.certificates.push(CertificateLife { kind: "acme".to_owned(), not_before, not_after });
        }
        HostFacts {
            sync_connections,
            sync_connections_max,
            load,
            clock_jumped: self.jump.has_jumped(),
            ..facts
        }
    }

    /// The last assessment.
    pub fn health(&self) -> Health {
        let starting = || Health::of(vec![Outage::other(&"this host has just started").reason]);
        self.snapshot.load().as_ref().map_or_else(starting, |snapshot| snapshot.health.clone())
    }

    /// [`Self::health`], for the admin API.
    pub fn health_source(self: &Arc<Self>) -> HealthSource {
        let monitor = self.clone();
        Arc::new(move || monitor.health())
    }

    /// The bytes of all shards, if every disk that should report them does.
    pub fn raw_stored(&self) -> Option<u64> {
        let snapshot = self.snapshot.load_full()?;
        let facts = snapshot.facts.as_ref().filter(|_| {
            snapshot.health.find(Code::DeviceDown).or(snapshot.health.find(Code::HostDown)).is_none()
        })?;
        Some(holdfast_server_health::capacity::Capacity::of(facts).raw_stored)
    }

    /// Why this host cannot serve: a code and a message. Damaged data and lost disks are no such reason,
    /// because another host would do no better. A superseded site is one, because the other site would.
    fn why_unready(&self, snapshot: Option<&Snapshot>) -> Option<(&'static str, String)> {
        let phase = self.phase();
        if phase == Phase::Stopping {
            return Some(("shutting_down", "this host is shutting down".to_owned()));
        }
        if let Some(conflict) = self.own.load().conflict.as_ref().filter(|_| phase == Phase::Starting) {
            return Some((Code::HistoryConflict.name(), conflict.message.clone()));
        }
        let blocking = [Code::NoQuorum, Code::MetadataUnavailable, Code::NoPool, Code::BackupSuperseded];
        if let Some(reason) = blocking.into_iter().find_map(|code| snapshot?.health.find(code)) {
            return Some((reason.code.name(), reason.message.clone()));
        }
        // A rolling update counts the ready hosts, so a stalled voter must not be one.
        let is_own_stall = |reason: &&Reason| {
            reason.code == Code::MemberStalled && reason.host.as_ref() == Some(&self.own.load().name)
        };
        if let Some(reason) = snapshot.and_then(|snapshot| snapshot.health.reasons.iter().find(is_own_stall))
        {
            return Some((reason.code.name(), reason.message.clone()));
        }
        if self.is_gateway && snapshot.is_some_and(|snapshot| snapshot.leader_misses >= LEADER_MISSES) {
            let message = "this host cannot reach the metadata leader, so it cannot write: check the network";
            return Some(("leader_unreachable", message.to_owned()));
        }
        let agreed_time = snapshot.and_then(|snapshot| snapshot.agreed_time);
        if self.is_gateway
            && agreed_time.is_some_and(|agreed| agreed.is_outvoted && agreed.rejects_signatures())
        {
            let message = "this host's clock is over 15 minutes from the cluster's: synchronize it with NTP";
            return Some((Code::ClockSkew.name(), message.to_owned()));
        }
        if let Some(reason) = self.rejoining.load_full() {
            return Some(("rejoining", String::clone(&reason)));
        }
        (phase == Phase::Starting || snapshot.is_none_or(|snapshot| snapshot.is_premature))
            .then(|| ("starting", "this host is starting".to_owned()))
    }

    /// Answers `/health/ready` and `/health/cluster`.
    pub fn probes(self: &Arc<Self>) -> Probes {
        let monitor = self.clone();
        Arc::new(move |probe: Probe| {
            let snapshot = monitor.snapshot.load_full();
            let health = snapshot.as_ref().map(|snapshot| &snapshot.health);
            let unready = monitor.why_unready(snapshot.as_deref());
            let is_critical = health.is_some_and(|health| health.level == Level::Critical);
            let passes = unready.is_none() && (probe == Probe::Ready || !is_critical);
            let reason = unready.map(|(code, message)| json!({ "code": code, "message": message }));
            (
                passes,
                format!("{:#}\n", json!({ "ready": reason.is_none(), "reason": reason, "health": health })),
            )
        })
    }

    /// Assesses the cluster until the future is dropped. `members` are the addresses to ask at first.
    pub async fn run<F: Future<Output = Result<HealthNow, MetaError>>>(
        self: Arc<Self>,
        meta: Meta,
        heartbeats: impl Fn() -> F,
        tls: Tls,
        mut members: Vec<String>,
    ) -> Result<(), SystemError> {
        members.sort();
        members.dedup();
        let (started, mut logged) = (Instant::now(), None::<Arc<Snapshot>>);
        // A host that has been ready stays so when the health becomes critical.
        let mut has_settled = false;
        loop {
            let before = self.snapshot.load_full();
            let leader_misses = before.as_ref().map_or(0, |before| before.leader_misses);
            let gather = async {
                let mut topology = meta.topology().await?;
                let partitions = meta.survey(&mut topology).await?;
                Facts::gather(&meta, (topology, partitions), heartbeats().await?, PACKS_COUNTED).await
            };
            let outage = |outage: Outage| Snapshot {
                health: Health::of(vec![outage.reason]),
                facts: None,
                agreed_time: None,
                is_premature: false,
                leader_misses,
            };
            let is_early = !has_settled && started.elapsed() < QUIET_START;
            let snapshot = match quorum::unless_lost(&tls, &members, gather).await {
                Ok(Ok(facts)) => {
                    members = members_of(&facts.topology);
                    let host = self.host;
                    let has_leader = facts.heartbeats.leads || quorum::reaches_leader(&tls, &members).await;
                    let assessed = tokio::task::spawn_blocking(move || {
                        assess_after(host, before.as_deref(), facts, is_early)
                    });
                    let leader_misses = if has_leader { 0 } else { leader_misses.saturating_add(1) };
                    Snapshot { leader_misses, ..assessed.await.map_err(crate::system::panicked)? }
                }
                Ok(Err(error)) => outage(Outage::other(&error)),
                Err(lost) => {
                    self.quorum_lost.notify_waiters();
                    outage(*lost)
                }
            };
            if let Some(facts) = &snapshot.facts {
                let heard = facts.heartbeats.hosts.iter().find(|heard| heard.host == self.host.0);
                if heard.and_then(|heard| heard.duplicate.as_ref()).is_some_and(|later| later.start == *START)
                {
                    return crate::system::refuse(
                        "an earlier instance of this host still runs, so this one is a clone and stops. To make it a new host, \
                         empty its data directory and its disks, give it another `name`, and let it join",
                    );
                }
                has_settled |= !snapshot.is_premature;
                self.jump.follow(facts, &snapshot.health);
            }
            // One host logs for the cluster. Without metadata, each logs for itself.
            let snapshot = Arc::new(snapshot);
            // A host that is stopping would report its own disks as lost.
            if started.elapsed() > QUIET_START && self.phase() != Phase::Stopping {
                if snapshot.facts.as_ref().is_none_or(|facts| facts.heartbeats.leader == self.host.0) {
                    log_changes(logged.as_ref().map(|logged| &logged.health), &snapshot.health);
                }
                let before = logged.as_ref().map(|logged| &logged.health);
                clock::log_if_wrong(&self.own.load(), before, &snapshot.health);
                logged = Some(snapshot.clone());
            }
            let hosts = snapshot.facts.as_ref().map_or(0, |facts| facts.heartbeats.hosts.len() as u32);
            let least = if snapshot.is_premature { PACE_PER_HOST } else { PACE };
            let pace = if snapshot.facts.is_some() { least.max(PACE_PER_HOST * hosts) } else { RETRY_PACE };
            self.snapshot.store(Some(snapshot));
            tokio::select! {
                () = next_tick(pace) => {}
                () = self.phase_changed.notified() => {}
            }
        }
    }

    /// Makes requests fail at once whenever an assessment finds no quorum, until the future is dropped.
    pub async fn fail_requests_without_quorum(self: Arc<Self>, meta: RemoteMeta) -> Result<(), SystemError> {
        loop {
            self.quorum_lost.notified().await;
            meta.fail_calls_until_quorum().await;
        }
    }

    /// Keeps the expiry dates of the host's certificates current, until the future is dropped.
    pub async fn watch_certificates(self: Arc<Self>, config: Arc<HostConfig>) -> Result<(), SystemError> {
        loop {
            let config = config.clone();
            if let Ok(certificates) = tokio::task::spawn_blocking(move || read_certificates(&config)).await {
                self.own.rcu(|own| HostFacts { certificates: certificates.clone(), ..HostFacts::clone(own) });
            }
            sleep(CERTIFICATE_PACE).await;
        }
    }

    /// Keeps the size of the metadata in `dir` and the space on its disk current, until the future is dropped.
    pub async fn watch_metadata_disk(
        self: Arc<Self>,
        member: MetaHandle,
        dir: PathBuf,
    ) -> Result<(), SystemError> {
        let mut next_size = Instant::now();
        loop {
            let (member, dir, with_size) = (member.clone(), dir.clone(), Instant::now() >= next_size);
            let measure = move || (durable::space(&dir), with_size.then(|| member.stored_bytes()));
            if let Ok((Ok((meta_disk_total, meta_disk_free)), size)) =
                tokio::task::spawn_blocking(measure).await
            {
                self.own.rcu(|own| {
                    let meta_bytes = size.unwrap_or(own.meta_bytes);
                    HostFacts { meta_bytes, meta_disk_total, meta_disk_free, ..HostFacts::clone(own) }
                });
            }
            if with_size {
                next_size = Instant::now() + METADATA_SIZE_PACE;
            }
            next_tick(PACE).await;
        }
    }
}

/// Assesses the facts. The planner runs only if the topology has changed, or the room for the shards of leaving devices.
fn assess_after(host: HostId, before: Option<&Snapshot>, mut facts: Facts, is_early: bool) -> Snapshot {
    let is_leaving = facts.topology.devices.iter().any(|(_, device)| device.duty != Duty::Serving);
    let old = before.and_then(|before| before.facts.as_ref()).filter(|old| old.topology == facts.topology);
    facts.stuck = match old.filter(|old| !is_leaving || old.conditions() == facts.conditions()) {
        Some(old) => old.stuck.clone(),
        None => stuck(&facts.topology, &facts.conditions()).into_iter().next(),
    };
    let health = assess(&facts);
    let agreed_time =
        clock::AgreedTime::of(host, &facts, &health, before.and_then(|before| before.agreed_time));
    let is_premature = is_early && health.level == Level::Critical;
    Snapshot { health, agreed_time, facts: Some(facts), is_premature, leader_misses: 0 }
}

fn log_changes(before: Option<&Health>, now: &Health) {
    let old = before.map_or(&[][..], |before| &before.reasons);
    for reason in now.reasons.iter().filter(|reason| !reason.advisory) {
        if !old
            .iter()
            .any(|old| (old.code, &old.host, old.device) == (reason.code, &reason.host, reason.device))
        {
            let (level, code) = (reason.level.name(), reason.code.name());
            tracing::warn!(level, code, "health: {}", in_one_line(&reason.message));
        }
    }
    if before.is_some_and(|before| before.level > now.level) {
        tracing::info!(level = now.level.name(), "health has improved");
    }
}

/// A file that cannot be read is left out. The code that uses it reports that.
fn read_certificates(config: &HostConfig) -> Vec<CertificateLife> {
    let identity = HostIdentity::read(&config.data).ok().flatten();
    let host = identity.as_ref().and_then(|identity| authority::validity(&identity.certificate().ok()?));
    let issuer = identity.as_ref().and_then(|identity| authority::validity(&identity.authority().ok()?));
    let s3 = config.door.tls.as_ref().filter(|_| config.roles.has(Role::Gateway));
    let s3 = s3.and_then(|files| authority::pem_validity(&std::fs::read(&files.certificate).ok()?));
    let life = |(kind, validity): (&str, Option<(u64, u64)>)| {
        validity.map(|(not_before, not_after)| CertificateLife {
            kind: kind.to_owned(),
            not_before,
            not_after,
        })
    };
    [("host", host), ("authority", issuer), ("s3", s3)].into_iter().filter_map(life).collect()
}

/// An id for the file system or disk with the kernel's number `device`. It is the same for all hosts on this machine.
pub fn machine_wide_id(device: u64) -> u64 {
    static MACHINE: OnceLock<u64> = OnceLock::new();
    let machine = MACHINE.get_or_init(|| {
        let boot = std::fs::read("/proc/sys/kernel/random/boot_id").ok();
        let id = boot.and_then(|boot| blake3::hash(&boot).as_bytes().first_chunk().copied());
        id.map_or_else(rand::random, u64::from_le_bytes)
    });
    machine ^ device
}
