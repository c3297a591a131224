//! A metadata host asks the other hosts what they have seen, and tells its members whom they may follow and elect.

use super::{History, advice, ask, ask_at};
use crate::system::{SystemError, panicked};
use holdfast_core::{
    history::{Conflict, LogPosition, Mark, Marks, Member, Report, Witness, is_same_site},
    ids::{HostId, PartitionId},
    roles::Role,
};
use holdfast_meta_raft_machine::{
    ask::{CompareMarks, Topology},
    records::Duty,
};
use holdfast_meta_raft_server::{MetaHandle, MetaService, NetPeers};
use holdfast_net::{NetError, Remote, Tls};
use holdfast_net_timers::Ticker;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::task::JoinSet;

/// The pause between verdicts, and between the calls of a voter without a leader.
const PACE: Duration = Duration::from_millis(500);

/// The pause between calls while there is a leader.
const CALM_PACE: Duration = Duration::from_secs(2);

/// Both pauses are at least this long for each host, which bounds the calls in a large cluster.
const PACE_PER_HOST: Duration = Duration::from_millis(20);

/// The least pause between calls to a host whose Raft messages wait.
const URGENT_PACE: Duration = Duration::from_millis(100);

/// Reports from before an election can look as if changes were lost, so that must last for this long.
const LOST_AFTER: Duration = Duration::from_secs(4);

/// Old members that can reach a witness of the recovery have stopped by then.
const RIVAL_AFTER: Duration = Duration::from_secs(10);

/// A voter is unreachable after so many failed calls in a row.
const FAILURES: u32 = 2;

/// An address that is called.
#[derive(Default)]
struct Peer {
    /// The connection to the host that answered last, if it is called regularly.
    remote: Option<(HostId, Remote)>,
    is_regular: bool,
    is_busy: bool,
    called: Option<Instant>,
    failures: u32,
}

/// What a member was last told.
struct Seat {
    floor: Option<LogPosition>,
    /// When it last had a leader.
    led: Option<Instant>,
    lost_since: Option<Instant>,
}

type Called = (String, Marks, Result<(Remote, Report), NetError>);

pub struct Survey {
    history: Arc<History>,
    service: MetaService,
    root: MetaHandle,
    members: Arc<NetPeers>,
    tls: Tls,
    seeds: Vec<String>,
    peers: BTreeMap<String, Peer>,
    calls: JoinSet<Called>,
    reports: BTreeMap<HostId, (Report, Instant)>,
    seats: BTreeMap<PartitionId, Seat>,
    is_starting: bool,
}

fn contains(member: &MetaHandle, mark: &Mark) -> bool {
    let marks = vec![(member.partition(), *mark)];
    member.glance(&CompareMarks { marks }).is_ok_and(|compared| compared.missing.is_empty())
}

impl Survey {
    /// `seeds` are the members' addresses from the host's files.
    pub fn new(
        history: Arc<History>,
        (service, root): (MetaService, MetaHandle),
        members: Arc<NetPeers>,
        tls: Tls,
        seeds: Vec<String>,
    ) -> Self {
        let (peers, calls, reports, seats) = Default::default();
        Self { history, service, root, members, tls, seeds, peers, calls, reports, seats, is_starting: true }
    }

    /// Asks every known host once, and then sets the floor of the root's member. Returns the newest marks, with which the
    /// members of the other partitions open.
    ///
    /// # Errors
    /// If the host must not start: it runs already, or its metadata is outdated for good.
    pub async fn start(&mut self) -> Result<Marks, SystemError> {
        self.call_due()?;
        while let Some(called) = self.calls.join_next().await {
            self.take(called.map_err(panicked)?)?;
        }
        self.is_starting = false;
        self.judge().await?;
        let own = self.history.report(&Marks::default())?;
        let mut seen = vec![Marks { epoch: own.epoch, ..Marks::default() }];
        for report in self.reports.values().map(|(report, _)| report).chain([&own]).filter(|of| !of.is_halted)
        {
            let partitions =
                report.members.iter().filter_map(|(id, member)| Some((*id, member.mark?))).collect();
            seen.extend([Marks { epoch: report.epoch, partitions }, report.disks.clone()]);
        }
        Ok(Marks::newest(&seen))
    }

    /// Runs until the future is dropped.
    ///
    /// # Errors
    /// If the host must stop, because its metadata is outdated for good.
    pub async fn run(mut self) -> Result<(), SystemError> {
        let (mut ticks, service) = (Ticker::new(PACE), self.service.clone());
        loop {
            tokio::select! {
                Some(called) = self.calls.join_next() => {
                    self.take(called.map_err(panicked)?)?;
                    if self.calls.is_empty() {
                        self.judge().await?;
                    }
                }
                () = service.trust().wanted.notified() => self.call_due()?,
                () = ticks.tick() => {
                    self.call_due()?;
                    self.judge().await?;
                }
            }
        }
    }

    /// The hosts that have members or disks, by address, with a role that their certificates name.
    fn targets(&self, topology: &Topology) -> BTreeMap<String, (Option<HostId>, Role)> {
        let mut targets: BTreeMap<_, _> =
            self.seeds.iter().map(|seed| (seed.clone(), (None, Role::Meta))).collect();
        targets.extend(
            self.members.addresses().into_iter().map(|(id, address)| (address, (Some(id), Role::Meta))),
        );
        for (id, host) in topology.hosts.iter().filter(|(_, host)| !host.revoked) {
            let role = [Role::Storage, Role::Meta].into_iter().find(|role| host.roles.has(*role));
            if let Some(role) = role {
                targets.entry(host.address.clone()).or_insert((None, role));
                targets
                    .entry(host.address.clone())
                    .and_modify(|(known, wanted)| (*known, *wanted) = (known.or(Some(*id)), role));
            }
        }
        // A copy of a single host has disks of its own, and harms nobody.
        let may_be_copy = self.is_starting && !self.is_alone(topology);
        targets.retain(|address, (id, _)| {
            *address != self.history.config.advertise && (may_be_copy || *id != Some(self.history.host))
        });
        targets
    }

    fn is_alone(&self, topology: &Topology) -> bool {
        !topology.hosts.is_empty()
            && topology.hosts.iter().all(|(id, host)| *id == self.history.host || host.revoked)
    }

    /// Voters call each other. A leader, and a voter without one, call every host.
    fn call_due(&mut self) -> Result<(), SystemError> {
        let (targets, marks) = (self.targets(&*self.root.local_topology()?), self.history.member_marks()?);
        let mut groups = Vec::from_iter(self.service.members().all().iter().map(|member| member.status()));
        groups.retain(|group| group.voters.contains(&self.history.host.0));
        let (leads, lacks_leader) =
            (groups.iter().any(|of| of.leads), groups.iter().any(|of| of.leader.is_none()));
        let pace = if lacks_leader { PACE } else { CALM_PACE }.max(PACE_PER_HOST * targets.len() as u32);
        self.peers.retain(|address, _| targets.contains_key(address));
        let mut unreachable = BTreeSet::new();
        for (address, (id, role)) in targets {
            let peer = self.peers.entry(address.clone()).or_default();
            let votes = id.is_some_and(|id| groups.iter().any(|group| group.voters.contains(&id.0)));
            unreachable.extend(id.filter(|_| votes && peer.failures >= FAILURES));
            let is_regular = votes || lacks_leader || leads && id.is_some();
            let has_rested = |pause| peer.called.is_none_or(|at| at.elapsed() >= pause);
            let is_requested =
                || has_rested(URGENT_PACE) && id.is_some_and(|id| self.service.trust().take_request(id));
            if peer.is_busy
                || !(self.is_starting || is_requested() || is_regular && has_rested(pace - URGENT_PACE))
            {
                continue;
            }
            let (known, tls, marks) = (peer.remote.take(), self.tls.clone(), marks.clone());
            (peer.is_regular, peer.is_busy, peer.called) = (is_regular, true, Some(Instant::now()));
            self.calls.spawn(async move {
                let answer = match known {
                    Some((host, remote)) => match ask(&remote, &marks).await {
                        Ok(report) if report.host != host => Err(NetError::Protocol(address.clone())),
                        answer => answer.map(|report| (remote, report)),
                    },
                    None => ask_at(&tls, role, &address, &marks).await,
                };
                (address, marks, answer)
            });
        }
        // Both addresses of a host that has moved are called for a while.
        unreachable.retain(|id| self.reports.get(id).is_none_or(|(_, at)| at.elapsed() > pace + PACE));
        self.history.monitor.report_unreachable_voters(unreachable);
        Ok(())
    }

    fn take(&mut self, (address, sent, answer): Called) -> Result<(), SystemError> {
        let peer = self.peers.entry(address.clone()).or_default();
        peer.is_busy = false;
        // An older release refuses the call.
        let has_answered = matches!(answer, Ok(_) | Err(NetError::Failed(_)));
        peer.failures = if has_answered { 0 } else { peer.failures.saturating_add(1) };
        // After a failure, a new connection is not held back by the pause of the old one.
        let Ok((remote, report)) = answer else { return Ok(()) };
        peer.remote = peer.is_regular.then_some((report.host, remote));
        if self.is_starting {
            self.history.check_not_duplicate(&report, &address)?;
        }
        for member in self.service.members().all() {
            let id = member.partition();
            // The member may have opened after the call began.
            let was_compared = sent.partitions.contains_key(&id)
                || !self.history.member_marks()?.partitions.contains_key(&id);
            if let Some(other) = report.members.get(&id).filter(|_| was_compared) {
                let is_trusted = other.shares_history(|mark| contains(&member, mark));
                self.service.trust().set(id, report.host, report.start, is_trusted);
            }
        }
        let is_revoked = self.root.local_topology()?.host(report.host).is_some_and(|host| host.revoked);
        if report.host != self.history.host && !is_revoked && is_same_site(report.newest_epoch(), sent.epoch)
        {
            self.reports.insert(report.host, (report, Instant::now()));
        }
        Ok(())
    }

    async fn judge(&mut self) -> Result<(), SystemError> {
        // A new member has no state yet, and so no epoch. Its first state can arrive at any moment.
        let has_state = self.root.cluster_version() > 0;
        let (own, topology) = (self.history.report(&Marks::default())?, self.root.local_topology()?);
        self.reports.retain(|id, _| topology.host(*id).is_none_or(|host| !host.revoked));
        let mut devices = BTreeMap::<HostId, usize>::new();
        for (_, device) in topology.devices.iter().filter(|(_, device)| device.duty != Duty::Removed) {
            *devices.entry(device.host).or_default() += 1;
        }
        let (config, is_alone, now) = (self.history.config.clone(), self.is_alone(&topology), Instant::now());
        let mut lost = None;
        for member in self.service.members().all() {
            let (partition, voters) = (member.partition(), member.status().voters);
            let Some(seen) = own.members.get(&partition) else { continue };
            let seat =
                self.seats.entry(partition).or_insert(Seat { floor: None, led: None, lost_since: None });
            seat.led = if seen.has_leader { Some(now) } else { seat.led };
            let is_current = |at: Instant| {
                seat.led
                    .is_none_or(|led| at + 2 * CALM_PACE.max(PACE_PER_HOST * self.reports.len() as u32) > led)
            };
            let reports =
                self.reports.values().map(|(report, at)| (report, is_current(*at))).chain([(&own, true)]);
            let witnesses = Vec::from_iter(reports.map(|(report, is_current)| Witness {
                report,
                is_current,
                devices: devices.get(&report.host).copied().unwrap_or(0),
            }));
            let verdict = has_state.then(|| {
                let (mark, log_end, devices) = (seen.mark, seen.log_end, devices.values().sum());
                Member { partition, epoch: own.epoch, mark, log_end, voters: &voters, devices }
                    .judge(&witnesses, |mark| contains(&member, mark))
            });
            let (floor, conflict) =
                verdict.map(|verdict| (verdict.floor, verdict.conflict)).unwrap_or_default();
            // Raft's own rule covers a floor that this log has reached.
            let floor = if floor > seen.log_end { floor } else { LogPosition::default() };
            // A hung disk must not hold up the other members.
            if seat.floor != Some(floor)
                && tokio::time::timeout(CALM_PACE, member.set_floor(floor)).await.is_ok_and(|set| set.is_ok())
            {
                seat.floor = Some(floor);
            }
            let since = *seat.lost_since.get_or_insert(now);
            match conflict {
                Some(Conflict::Superseded { witness }) => {
                    return Err(advice::refusal(&advice::superseded(&config, &witness, is_alone)));
                }
                Some(Conflict::Behind { witness, mark }) => {
                    let conflict = advice::behind(&config, partition, (&witness, mark), is_alone);
                    if is_alone {
                        return Err(advice::refusal(&conflict));
                    }
                    lost = lost.or((now - since >= LOST_AFTER).then_some(conflict));
                }
                Some(Conflict::Rivalled { witness }) => {
                    lost = lost.or((now - since >= RIVAL_AFTER).then(|| advice::rivalled(&config, &witness)));
                }
                None => seat.lost_since = None,
            }
        }
        self.history.publish(|state| state.lost = lost);
        Ok(())
    }
}
