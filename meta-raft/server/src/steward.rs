//! The leader's housekeeping: who votes, which devices count, where placement groups go.
//!
//! Each round looks at the state and at who was heard of, and takes the next step towards what should be. A round that
//! is lost with its leader is done again by the next one.

mod partition;
mod pools;

pub use partition::PartitionSteward;

use crate::{Beats, MetaError, MetaHandle, NetPeers};
use holdfast_boxed::boxed;
use holdfast_core::ids::{DeviceId, HostId};
use holdfast_meta_raft_machine::{
    CLUSTER_VERSION,
    ask::{HeaderNow, MaintenanceNow, Topology},
    cluster_version,
    command::{Command, Request},
    records::Duty,
};
use holdfast_meta_raft_planner::{Plan, plan, schedule::changes_to_start};
use holdfast_meta_raft_pump::{MemberChange, MemberId};
use holdfast_net_timers::Ticker;
use std::{
    collections::BTreeSet,
    sync::{
        Arc,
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

/// A host that was heard of within this time is up.
pub(crate) const UP: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, Copy)]
pub struct StewardConfig {
    /// A device that is silent for so long is out: what it held is made anew elsewhere.
    pub out_after: Duration,
}

/// Runs on every member, and works on the leader.
pub struct Steward {
    meta: MetaHandle,
    beats: Beats,
    peers: Arc<NetPeers>,
    config: StewardConfig,
    /// A command of this round was rejected, so the round must be repeated.
    was_rejected: AtomicBool,
}

impl Steward {
    pub fn new(meta: MetaHandle, beats: Beats, peers: Arc<NetPeers>, config: StewardConfig) -> Self {
        Self { meta, beats, peers, config, was_rejected: AtomicBool::new(false) }
    }

    /// Works until the future is dropped.
    ///
    /// # Errors
    /// Where the metadata store is damaged or the member stops.
    #[boxed]
    pub async fn run(self) -> Result<(), MetaError> {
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
            let members = [status.voters, status.learners].concat();
            self.peers.set_from(topology, &members, |id| self.beats.address(id));
        }
    }

    /// `planned` is the topology and the cluster version that were last planned for. Planning is costly, and its result
    /// depends on nothing else.
    async fn round(
        &self,
        topology: &Arc<Topology>,
        leading_since: Instant,
        planned: &mut Option<(Arc<Topology>, u32)>,
    ) -> Result<(), MetaError> {
        // A state without hosts is not this cluster's.
        if topology.hosts.is_empty() {
            return Ok(());
        }
        self.hand_over_if_unfit()?;
        self.raise_version(topology).await?;
        self.members(topology.members().map(|(id, _)| id.0).collect()).await?;
        self.devices(topology, leading_since).await?;
        self.plan(topology, planned).await
    }

    /// Whether a member is up and keeps up with the log. Older hosts report only the former.
    fn works(&self, host: HostId) -> bool {
        let partition = self.meta.partition();
        match self.beats.member(host, partition) {
            Some(member) => !member.lost && !member.behind,
            None => partition.is_root() && self.beats.is_up(host),
        }
    }

    fn is_unfit_to_lead(&self, host: HostId) -> bool {
        self.meta.has_wrong_clock(host)
            || self.beats.member(host, self.meta.partition()).is_some_and(|member| member.slow_disk)
    }

    fn may_lead(&self, host: HostId) -> bool {
        self.works(host) && !self.is_unfit_to_lead(host)
    }

    /// A leader with a wrong clock or a slow disk hands over, if another voter would do better.
    fn hand_over_if_unfit(&self) -> Result<(), MetaError> {
        let status = self.meta.status();
        if status.leader.is_some_and(|leader| self.is_unfit_to_lead(HostId(leader.0)))
            && let Some(successor) = status.voters.iter().find(|id| self.may_lead(HostId(**id)))
        {
            tracing::warn!(partition = %self.meta.partition(), successor, "this host has a wrong clock or a slow metadata disk: transferring leadership");
            self.meta.transfer_leader(MemberId(*successor))?;
        }
        Ok(())
    }

    async fn plan(
        &self,
        topology: &Arc<Topology>,
        planned: &mut Option<(Arc<Topology>, u32)>,
    ) -> Result<(), MetaError> {
        let version = self.meta.cluster_version();
        let is_new =
            planned.as_ref().is_none_or(|(known, at)| !Arc::ptr_eq(known, topology) || *at != version);
        if is_new {
            self.placement(topology).await?;
        }
        if is_new || topology.layouts.iter().any(|(_, layout)| !layout.retired.is_empty()) {
            self.pools(topology).await?;
        }
        *planned = (!self.was_rejected.swap(false, Ordering::Relaxed)).then(|| (topology.clone(), version));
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

    /// Hosts that should vote and do not become learners, then voters; those that were revoked go.
    async fn members(&self, wanted: BTreeSet<u64>) -> Result<(), MetaError> {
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
            status.caught_up.iter().find(|member| wanted.contains(&member.0) && able(member.0))
        {
            tracing::info!(member = ready.0, "metadata member caught up: promoting it to voter");
            return self.meta.change(MemberChange::Promote(*ready)).await;
        }
        let heir = status.voters.iter().find(|id| wanted.contains(id) && up(**id));
        // Whoever is no member any more hears less and less: it leads no longer than it must.
        if let Some(heir) = heir.filter(|_| status.leader.is_some_and(|leader| !wanted.contains(&leader.0))) {
            return self.meta.transfer_leader(MemberId(*heir));
        }
        // Without most of those who would be left, nothing could be agreed on any more.
        let is_spare = |id: &&u64| {
            let left = || status.voters.iter().filter(|other| other != id);
            !status.voters.contains(id)
                || 2 * left().filter(|other| self.works(HostId(**other))).count() > left().count()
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
        if let Some(fresh) = wanted.iter().find(|id| !known(id) && able(**id)) {
            tracing::info!(member = fresh, "adding metadata member as a learner");
            return self.meta.change(MemberChange::AddLearner(MemberId(*fresh))).await;
        }
        Ok(())
    }

    /// Devices that are silent for long are out; those that are heard of again serve.
    async fn devices(&self, topology: &Topology, leading_since: Instant) -> Result<(), MetaError> {
        let now_ms = self.meta.time()?.latest_ms;
        let windows = self.meta.glance(&MaintenanceNow {})?;
        let in_maintenance = |host| windows.iter().any(|(id, window)| *id == host && window.is_open(now_ms));
        for (id, device) in &topology.devices {
            let (silent, beat) = self.beats.device(*id);
            // What was said to members before this one led, it may not have heard.
            let silent = silent.min(leading_since.elapsed());
            let alive = beat.is_some_and(|beat| beat.incarnation == device.incarnation.as_bytes());
            match device.duty {
                Duty::Serving | Duty::Draining
                    if silent > self.config.out_after && !in_maintenance(device.host) =>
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

    async fn placement(&self, topology: &Arc<Topology>) -> Result<(), MetaError> {
        let planned = topology.clone();
        let planning = tokio::task::spawn_blocking(move || plan(&planned));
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
