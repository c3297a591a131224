//! The leader's housekeeping: who votes, which devices count, where placement groups go.
//!
//! Each round looks at the state and at who was heard of, and takes the next step towards what should be. A round that
//! is lost with its leader is done again by the next one.

mod leadership;
mod partition;
mod pools;

pub use partition::PartitionSteward;

use crate::{Beats, MetaError, MetaHandle, NetPeers, disk_spaces};
use holdfast_boxed::boxed;
use holdfast_core::ids::{DeviceId, HostId};
use holdfast_meta_raft_machine::{
    CLUSTER_VERSION,
    ask::{HeaderNow, MaintenanceNow, PartitionsNow, Topology},
    cluster_version,
    command::{Command, Request},
    records::Duty,
};
use holdfast_meta_raft_planner::{
    Plan,
    leadership::{VOTERS_MAX, root_voters},
    plan,
    room::{Conditions, held_rebuild},
    schedule::changes_to_start,
};
use holdfast_meta_raft_pump::{MemberChange, MemberId};
use holdfast_net_timers::Ticker;
use leadership::Leadership;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc, Mutex, OnceLock, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

/// How often the leader looks.
const PACE: Duration = Duration::from_millis(500);

/// The log is kept for a member that was silent, for this long after it is heard again.
const CATCH_UP: Duration = Duration::from_secs(120);

/// Groups that are reassigned with one entry of the log. After a restore all groups are reassigned at once.
const REASSIGNED_AT_ONCE: usize = 256;

/// How often the devices' space is looked at while the topology stays the same.
const SPACE_PACE: Duration = Duration::from_secs(2);

/// A host that was heard of within this time is up.
pub(crate) const UP: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, Copy)]
pub struct StewardConfig {
    /// A device that is silent for so long is out: what it held is made anew elsewhere.
    pub out_after: Duration,
}

/// What was last planned for. Planning is costly, and its result depends on nothing else.
struct Planned {
    topology: Arc<Topology>,
    conditions: Conditions,
    checked_at: Instant,
}

/// Runs on every member, and works on the leader.
pub struct Steward {
    meta: MetaHandle,
    beats: Beats,
    peers: Arc<NetPeers>,
    config: StewardConfig,
    leadership: Leadership,
    /// A command of this round was rejected, so the round must be repeated.
    was_rejected: AtomicBool,
    /// When each device without a heartbeat was first noticed. One that was just added has had no time to send any.
    unheard_since: Mutex<BTreeMap<DeviceId, Instant>>,
}

impl Steward {
    pub fn new(meta: MetaHandle, beats: Beats, peers: Arc<NetPeers>, config: StewardConfig) -> Self {
        let leadership = Leadership { meta: meta.clone(), beats: beats.clone() };
        Self {
            meta,
            beats,
            peers,
            config,
            leadership,
            was_rejected: AtomicBool::new(false),
            unheard_since: Mutex::default(),
        }
    }

    /// Works until the future is dropped.
    ///
    /// # Errors
    /// Where the metadata store is damaged or the member stops.
    #[boxed]
    pub async fn run(self) -> Result<(), MetaError> {
        tokio::select! {
            result = self.rounds() => result,
            never = self.leadership.clone().run() => match never {},
        }
    }

    async fn rounds(&self) -> Result<(), MetaError> {
        let mut ticks = Ticker::new(PACE);
        let (mut leading_since, mut planned, mut all_heard_since) = (None, None, Instant::now());
        loop {
            ticks.tick().await;
            let topology = self.meta.local_topology()?;
            self.introduce(&topology);
            if topology.members().any(|(id, _)| self.beats.host(id) > UP / 2) {
                all_heard_since = Instant::now();
            }
            self.meta.set_member_away(all_heard_since.elapsed() < CATCH_UP);
            if !self.meta.leads() {
                (leading_since, planned) = (None, None);
                continue;
            }
            let since = *leading_since.get_or_insert_with(Instant::now);
            match self.round(&topology, since, &mut planned).await {
                Ok(()) => {}
                Err(error) if error.is_passing() => {
                    tracing::debug!(%error, "cluster housekeeping failed; will retry")
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Members speak with all members, and with hosts that are about to become some.
    fn introduce(&self, topology: &Topology) {
        // A member that just joined knows nobody by itself: it was told from outside.
        if !topology.hosts.is_empty() {
            let status = self.meta.status();
            let members = [status.voters, status.learners, status.leaving].concat();
            self.peers.set_from(topology, &members, |id| self.beats.address(id));
        }
    }

    async fn round(
        &self,
        topology: &Arc<Topology>,
        leading_since: Instant,
        planned: &mut Option<Planned>,
    ) -> Result<(), MetaError> {
        // A state without hosts is not this cluster's.
        if topology.hosts.is_empty() {
            return Ok(());
        }
        self.raise_version(topology).await?;
        self.members(&topology.members().map(|(id, _)| id.0).collect(), &self.wanted_voters(topology))
            .await?;
        self.devices(topology, leading_since).await?;
        self.plan(topology, planned).await
    }

    /// The members that should vote in the root. One that is silent for `out_after` gives its vote to a learner.
    fn wanted_voters(&self, topology: &Topology) -> BTreeSet<u64> {
        let places: BTreeMap<_, _> = topology.members().map(|(id, host)| (id, host.place.clone())).collect();
        // An older leader would promote every learner again.
        if self.meta.cluster_version() < cluster_version::BOUNDED_VOTERS {
            return places.keys().map(|id| id.0).collect();
        }
        let voters: BTreeSet<HostId> = self.meta.status().voters.into_iter().map(HostId).collect();
        let is_usable = |id: &HostId| match voters.contains(id) {
            true => self.beats.host(*id) < self.config.out_after,
            false => self.leadership.works(*id),
        };
        let usable = places.keys().copied().filter(is_usable).collect();
        root_voters(&places, &voters, usable).into_iter().map(|id| id.0).collect()
    }

    fn conditions(&self, topology: &Topology) -> Result<Conditions, MetaError> {
        let partitions =
            self.meta.root().glance(&PartitionsNow {})?.values().filter(|of| of.is_ready()).count();
        let ids = topology.devices.iter().map(|(id, _)| *id);
        Ok(Conditions {
            has_old_hosts: self.meta.cluster_version() < cluster_version::EVEN_SPREAD,
            absent: ids.filter(|id| self.beats.device(*id).0 > self.config.out_after.max(UP)).collect(),
            ..Conditions::of(topology, &disk_spaces(topology, &self.beats.report().1), partitions)
        })
    }

    async fn plan(&self, topology: &Arc<Topology>, planned: &mut Option<Planned>) -> Result<(), MetaError> {
        let same = planned.take().filter(|known| Arc::ptr_eq(&known.topology, topology));
        let (conditions, checked_at) =
            match same.as_ref().filter(|known| known.checked_at.elapsed() < SPACE_PACE) {
                Some(known) => (known.conditions.clone(), known.checked_at),
                None => (self.conditions(topology)?, Instant::now()),
            };
        let is_new = same.is_none_or(|known| known.conditions != conditions);
        if is_new {
            self.placement(topology, conditions.clone()).await?;
        }
        if is_new || topology.layouts.iter().any(|(_, layout)| !layout.retired.is_empty()) {
            self.pools(topology).await?;
        }
        if !self.was_rejected.swap(false, Ordering::Relaxed) {
            *planned = Some(Planned { topology: topology.clone(), conditions, checked_at });
        }
        Ok(())
    }

    async fn command(&self, command: Command) -> Result<(), MetaError> {
        self.commands(vec![command]).await
    }

    async fn commands(&self, commands: Vec<Command>) -> Result<(), MetaError> {
        let outcomes = self.meta.submit(commands.into_iter().map(Request::idempotent).collect()).await?;
        for rejection in outcomes.into_iter().filter_map(|outcome| outcome.accepted().err()) {
            tracing::debug!(%rejection, "cluster housekeeping command rejected");
            self.was_rejected.store(true, Ordering::Relaxed);
        }
        Ok(())
    }

    /// When every host understands it: members that do not could not apply what follows, gateways would misread what others
    /// write, and storage nodes look after packs.
    async fn raise_version(&self, topology: &Topology) -> Result<(), MetaError> {
        let version = self.meta.glance(&HeaderNow {})?.map_or(0, |header| header.cluster_version);
        let ready = |id: &HostId| self.beats.version(*id).is_some_and(|known| known >= CLUSTER_VERSION);
        let mut concerned = topology.hosts.iter().filter(|(_, host)| !host.revoked);
        if version < CLUSTER_VERSION && concerned.all(|(id, _)| ready(id)) {
            self.command(Command::RaiseClusterVersion { version: CLUSTER_VERSION }).await?;
        }
        Ok(())
    }

    /// The `wanted` hosts become learners, and those of them in `voting` then voters. All others leave.
    async fn members(&self, wanted: &BTreeSet<u64>, voting: &BTreeSet<u64>) -> Result<(), MetaError> {
        let status = self.meta.status();
        let partition = self.meta.partition();
        let up = |id: u64| {
            if partition.is_root() {
                self.beats.host(HostId(id)) < UP
            } else {
                self.beats.runs(HostId(id), partition)
            }
        };
        let known = |id: &u64| status.voters.contains(id) || status.learners.contains(id);
        // Whoever does not know the cluster's version would apply what it decides as something else.
        let version = self.meta.cluster_version();
        let able = |id: u64| up(id) && self.beats.version(HostId(id)).is_some_and(|known| known >= version);
        if let Some(ready) =
            status.caught_up.iter().find(|member| voting.contains(&member.0) && able(member.0))
        {
            tracing::info!(member = ready.0, "metadata member caught up: promoting it to voter");
            return self.meta.change(MemberChange::Promote(*ready)).await;
        }
        // A voter gives up its vote only after its successor has one.
        let is_surplus = |id: &u64| status.voters.len() > VOTERS_MAX && !voting.contains(id);
        let heir = status.voters.iter().find(|id| wanted.contains(id) && !is_surplus(id) && up(**id));
        // Whoever is no member any more hears less and less: it leads no longer than it must.
        let must_leave = |leader: MemberId| !wanted.contains(&leader.0) || is_surplus(&leader.0);
        if let Some(heir) = heir.filter(|_| status.leader.is_some_and(must_leave)) {
            return self.meta.transfer_leader(MemberId(*heir));
        }
        // Without most of those who would be left, nothing could be agreed on any more.
        let is_spare = |id: &&u64| {
            let left = || status.voters.iter().filter(|other| other != id);
            !status.voters.contains(id)
                || 2 * left().filter(|other| self.leadership.works(HostId(**other))).count() > left().count()
        };
        let unwanted = status.voters.iter().chain(&status.learners).filter(|id| !wanted.contains(id));
        match (unwanted.clone().filter(is_spare).min_by_key(|id| up(**id)), heir) {
            (Some(gone), Some(_)) => {
                tracing::info!(member = gone, "removing metadata member");
                return self.meta.change(MemberChange::Remove(MemberId(*gone))).await;
            }
            (None, _) if unwanted.clone().next().is_none() => {}
            // The group needs somebody who votes, and somebody else who leads.
            _ => tracing::warn!("cannot remove a metadata member until enough other members are up"),
        }
        if let Some(surplus) = heir.and(status.voters.iter().filter(|id| is_surplus(id)).find(is_spare)) {
            tracing::info!(member = surplus, "enough other members vote: making this one a learner");
            return self.meta.change(MemberChange::AddLearner(MemberId(*surplus))).await;
        }
        if let Some(fresh) = wanted.iter().find(|id| !known(id) && able(**id)) {
            tracing::info!(member = fresh, "adding metadata member as a learner");
            return self.meta.change(MemberChange::AddLearner(MemberId(*fresh))).await;
        }
        Ok(())
    }

    /// Devices that are silent for long are out, unless their rebuild is held. Those that are heard of again serve.
    async fn devices(&self, topology: &Topology, leading_since: Instant) -> Result<(), MetaError> {
        let now_ms = self.meta.time()?.latest_ms;
        let windows = self.meta.glance(&MaintenanceNow {})?;
        let in_maintenance = |host| windows.iter().any(|(id, window)| *id == host && window.is_open(now_ms));
        let is_up = |id| self.beats.device(id).0 < UP.min(self.config.out_after);
        let held = OnceLock::new();
        let is_held = |id| {
            let find = || held_rebuild(topology, &disk_spaces(topology, &self.beats.report().1), is_up);
            held.get_or_init(find).as_ref().is_some_and(|(devices, _)| devices.contains(id))
        };
        for (id, device) in &topology.devices {
            let (silent, beat) = self.beats.device(*id);
            // What was said to members before this one led, it may not have heard.
            let mut silent = silent.min(leading_since.elapsed());
            if beat.is_none() {
                let mut unheard = self.unheard_since.lock().unwrap_or_else(PoisonError::into_inner);
                silent = silent.min(unheard.entry(*id).or_insert_with(Instant::now).elapsed());
            }
            let alive = beat.is_some_and(|beat| beat.incarnation == device.incarnation.as_bytes());
            match device.duty {
                Duty::Serving | Duty::Draining
                    if silent > self.config.out_after && !in_maintenance(device.host) && !is_held(id) =>
                {
                    tracing::warn!(device = %id, ?silent, "marking device out: its shards will be rebuilt on other devices");
                    self.set_duty(*id, device.duty, Duty::Out).await?;
                }
                // Clearly: what is on the edge would come and go.
                Duty::Out if alive && silent < UP.min(self.config.out_after) / 2 => {
                    tracing::info!(device = %id, "device that was marked out is up again");
                    match self.meta.cluster_version() {
                        0..cluster_version::RESUMED_DRAINS => {
                            self.set_duty(*id, Duty::Out, Duty::Serving).await?
                        }
                        _ => self.command(Command::RestoreDevice { id: *id }).await?,
                    }
                }
                Duty::Serving | Duty::Draining | Duty::Out | Duty::Removed => {}
            }
        }
        Ok(())
    }

    async fn set_duty(&self, id: DeviceId, was: Duty, duty: Duty) -> Result<(), MetaError> {
        self.command(match self.meta.cluster_version() {
            0..cluster_version::CONDITIONAL_DEVICE_STATE => Command::SetDuty { id, duty },
            _ => Command::ChangeDuty { id, was, duty },
        })
        .await
    }

    async fn placement(&self, topology: &Arc<Topology>, conditions: Conditions) -> Result<(), MetaError> {
        let planned = topology.clone();
        let planning = tokio::task::spawn_blocking(move || plan(&planned, &conditions));
        let Plan { changes, stuck } = planning.await.map_err(|_| MetaError::Stopped)?;
        if let Some(text) = stuck.first() {
            tracing::debug!(%text, "cannot find enough devices for a placement group");
        }
        let mut commands = Vec::new();
        for (pg, change) in changes_to_start(topology, changes) {
            tracing::info!(pg = %change.pg, moves = change.reason, "moving placement group");
            commands.push(Command::ReassignPg { pg: change.pg, epoch: pg.epoch, devices: change.devices });
        }
        for some in commands.chunks(REASSIGNED_AT_ONCE) {
            self.commands(some.to_vec()).await?;
        }
        Ok(())
    }
}
