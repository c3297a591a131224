//! The thread that drives raft: the only one that touches its log and writes its state.

use crate::{
    MetaError, MetaMetrics,
    node::Known,
    progress::{Probe, Progress},
    proposals::{Proposed, Submission, pack},
    reads::{Reader, Reads},
    retention::{self, Needs},
    room::Room,
    snapshots::{Snapshots, Ticket, fetch},
    store::MetaStore,
    watermark,
};
use crossbeam_channel::{Receiver, RecvTimeoutError, Sender};
use futures::future::BoxFuture;
use holdfast_core::{
    history::LogPosition,
    ids::HostId,
    kv::{Batch, Durability, KvError, Store},
};
use holdfast_kv::{Family, durable, fail_stop};
use holdfast_meta_raft_machine::{
    CLUSTER_VERSION, apply,
    cached_view::CachedView,
    cluster_version::HISTORY,
    command::{Command, LogEntry, Outcome, Request},
    query,
    time::TrustedTime,
};
use holdfast_meta_raft_pump::{CommittedEntry, Envelope, MemberChange, MemberId, Pump, Work};
use std::{
    collections::VecDeque,
    path::PathBuf,
    sync::{
        Arc, PoisonError, RwLock,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};
use tokio::{runtime::Handle, sync::oneshot};

/// How long a tick of raft is.
pub const TICK: Duration = Duration::from_millis(50);

/// The longest sleep of a group's only member. It needs no heartbeats or elections, and wakes only to check its disk's free space.
const SOLE_MEMBER_SLEEP: Duration = Duration::from_millis(250);

/// Inputs that are looked at for one turn of the thread.
const TURN: usize = 4096;

/// How long a pack's registration waits for the next command. A small upload commits right after it, and the two then share a flush.
const COMMIT_WAIT: Duration = Duration::from_micros(500);

/// The log is compacted when so many bytes were appended since the last time: what goes soon enough is never written
/// to a table file.
const COMPACT_EVERY_BYTES: u64 = 4 << 20;

/// How often a long log is compacted.
const LONG_LOG_PACE: Duration = Duration::from_secs(1);

/// How other members are reached.
pub trait Peers: Send + Sync + 'static {
    /// Sends a message of raft, which may be lost.
    fn tell(&self, to: MemberId, message: Vec<u8>);

    /// Fetches a page of a snapshot that `from` holds, behind a key.
    fn page(
        &self,
        from: MemberId,
        snapshot: u64,
        after: Vec<u8>,
    ) -> BoxFuture<'static, Result<Vec<u8>, String>>;
}

/// A group of one has no others.
pub struct NoPeers;

impl Peers for NoPeers {
    fn tell(&self, _: MemberId, _: Vec<u8>) {}

    fn page(&self, _: MemberId, _: u64, _: Vec<u8>) -> BoxFuture<'static, Result<Vec<u8>, String>> {
        Box::pin(std::future::ready(Err("there is no other member".to_owned())))
    }
}

/// What the thread is asked.
pub enum Input {
    Submit(Submission),
    Read(Reader),
    Raft(Vec<u8>),
    Change(MemberChange, oneshot::Sender<Result<(), MetaError>>),
    TransferLeader(MemberId),
    Floor(LogPosition, oneshot::Sender<()>),
    /// The snapshot that a message brought was gathered, or could not be.
    Gathered(Vec<u8>, Result<u64, MetaError>),
    /// Makes the thread check whether it should stop.
    Wake,
}

impl Input {
    fn only_registers_packs(&self) -> bool {
        let registers = |request: &Request| matches!(request.command, Command::RegisterPack(_));
        matches!(self, Self::Submit(submission) if submission.requests.iter().all(registers))
    }
}

/// What a member knows of its group.
#[derive(Debug, Clone, Default)]
pub struct GroupStatus {
    pub leader: Option<MemberId>,
    pub leads: bool,
    pub alone: bool,
    pub term: u64,
    pub voters: Vec<u64>,
    pub learners: Vec<u64>,
    /// Members that are losing their vote. The group may need them to agree on that.
    pub leaving: Vec<u64>,
    /// Learners that have nearly all of the log.
    pub caught_up: Vec<MemberId>,
    pub applied: u64,
    pub log_end: LogPosition,
    pub progress: Progress,
    /// On the leader: the voters that do not answer it.
    pub silent: Vec<u64>,
}

pub struct Driver {
    pub me: MemberId,
    pub pump: Pump<Family, Snapshots>,
    pub store: MetaStore,
    pub inputs: Receiver<Input>,
    pub back: Sender<Input>,
    pub peers: Arc<dyn Peers>,
    pub runtime: Option<Handle>,
    pub status: Arc<RwLock<GroupStatus>>,
    pub snapshots: Snapshots,
    pub keeper: watermark::Keeper,
    pub stop: Arc<AtomicBool>,
    pub metrics: MetaMetrics,
    /// Names this life of the process in read questions, which are never asked twice under one name.
    pub boot: [u8; 16],
    /// What was proposed and is not applied yet, in log order.
    pub pending: VecDeque<Proposed>,
    pub marks: u64,
    pub reads: Reads,
    pub probe: Probe,
    /// Since the log was compacted, or that was tried.
    pub appended_bytes: u64,
    pub compacted_at: Instant,
    /// See [`crate::MetaConfig::log_bytes`].
    pub log_bytes: u64,
    pub applied: u64,
    /// When an entry was last proposed here, or seen from another leader.
    pub last_entry: Instant,
    pub gathering: bool,
    /// The term in which this member last began a branch of the history.
    pub branch_term: u64,
    pub known: Arc<Known>,
    /// In which the pending entries were proposed.
    pub term: u64,
    /// Where all of it is.
    pub dir: PathBuf,
}

impl Driver {
    pub fn run(mut self) {
        let mut next_tick = Instant::now() + TICK;
        while !self.stop.load(Ordering::Acquire) {
            let wake_at =
                if self.is_sole_member() { next_tick - TICK + SOLE_MEMBER_SLEEP } else { next_tick };
            match self.inputs.recv_deadline(wake_at) {
                Ok(first) => self.take(first),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
            let now = Instant::now();
            if now >= next_tick {
                self.pump.tick();
                self.look_at_room();
                next_tick = now + TICK;
            }
            if let Err(error) = self.drain().and_then(|()| self.probe_disk()) {
                fail_stop("the metadata log or state", &error);
            }
            self.probe.turn(Instant::now(), &mut self.reads);
            self.publish();
        }
    }

    /// A healthy sole member leaves its disk alone: no quorum depends on it, and it may be a data disk too.
    fn probe_disk(&mut self) -> Result<(), MetaError> {
        if self.probe.is_sync_due() && (!self.is_sole_member() || self.probe.progress.has_slow_disk()) {
            let began = Instant::now();
            self.store.log.write(&Batch::default(), Durability::Synced)?;
            self.probe.synced(began);
        }
        Ok(())
    }

    fn is_sole_member(&self) -> bool {
        self.pump.leads_alone() && self.pump.log().learners().is_empty()
    }

    fn look_at_room(&self) {
        let Ok((total, free)) = durable::space(&self.dir) else { return };
        let room = Room::on(total, free);
        if self.known.rooms.note(HostId(self.me.0), room) && room != Room::All {
            tracing::error!(dir = %self.dir.display(), free, "metadata disk nearly full: free space on its file system");
        }
        // Who leads refuses for all: others send everything on.
        let voters = if self.pump.leads() { self.pump.log().voters() } else { &[] };
        self.known.rooms.judge(voters);
    }

    /// Takes `first` and what waits behind it; submissions among them share entries.
    fn take(&mut self, first: Input) {
        let mut submissions = Vec::new();
        let mut waiting: Vec<Input> =
            std::iter::once(first).chain(self.inputs.try_iter().take(TURN)).collect();
        if waiting.iter().all(Input::only_registers_packs) {
            waiting.extend(self.inputs.recv_timeout(COMMIT_WAIT));
        }
        for input in waiting {
            match input {
                Input::Submit(submission) => submissions.push(submission),
                Input::Read(reader) => self.reads.add(reader),
                Input::Raft(message) => self.receive(message),
                Input::Change(change, answer) => {
                    let result = self.pump.propose_change(Vec::new(), change);
                    let _unheard = answer.send(result.map_err(|_| self.not_leader()));
                }
                Input::TransferLeader(to) => self.pump.transfer_leader(to),
                Input::Floor(floor, answer) => {
                    if let Err(error) =
                        self.pump.set_floor(floor).map_err(MetaError::from).and_then(|()| self.drain())
                    {
                        fail_stop("the metadata log or state", &error);
                    }
                    self.publish();
                    let _unheard = answer.send(());
                }
                Input::Gathered(message, result) => self.gathered(message, result),
                Input::Wake => {}
            }
        }
        if submissions.is_empty() {
            return;
        }
        self.begin_branch();
        self.propose_all(submissions);
    }

    /// A leader's first change names its term uniquely. Returns whether that was proposed now.
    fn begin_branch(&mut self) -> bool {
        let term = self.pump.term();
        let is_due = self.pump.leads()
            && self.branch_term != term
            && self.known.cluster_version.load(Ordering::Acquire) >= HISTORY;
        if is_due {
            self.branch_term = term;
            let requests = vec![Request::idempotent(Command::BeginBranch { term, branch: rand::random() })];
            self.propose_all(vec![Submission { requests, answer: oneshot::channel().0 }]);
        }
        is_due
    }

    fn propose_all(&mut self, submissions: Vec<Submission>) {
        for mut entry in pack(submissions) {
            self.marks += 1;
            let requests = std::mem::take(&mut entry.requests);
            self.propose(entry.proposed(self.marks), requests);
        }
    }

    fn not_leader(&self) -> MetaError {
        MetaError::NotLeader(self.pump.leader().filter(|leader| *leader != self.me))
    }

    fn propose(&mut self, entry: Proposed, requests: Vec<Request>) {
        let time = TrustedTime::read(&*self.store.state.read().unwrap_or_else(PoisonError::into_inner));
        let time = time.unwrap_or_else(|error| fail_stop("the metadata log or state", &error));
        let stamp_ms = self.known.clocks.read(self.pump.log().voters()).stamp(time);
        let elapsed_ms = self.last_entry.elapsed().as_millis() as u64;
        let data = LogEntry { stamp_ms, elapsed_ms, requests }.to_bytes();
        let bytes = data.len() as u64;
        let mark = [self.boot.as_slice(), &entry.mark.to_be_bytes()].concat();
        match self.pump.propose(mark, data) {
            Ok(()) => {
                // What is less than a millisecond is counted with the next entry.
                self.last_entry += Duration::from_millis(elapsed_ms);
                self.appended_bytes += bytes;
                self.term = self.pump.term();
                self.pending.push_back(entry);
            }
            Err(_) => entry.fail(|| self.not_leader()),
        }
    }

    fn receive(&mut self, message: Vec<u8>) {
        match Envelope::open(&message) {
            Ok(Envelope { snapshot: Some(snapshot), .. }) => {
                self.gather(message, &snapshot.data, snapshot.index)
            }
            Ok(Envelope { snapshot: None, from }) => {
                self.probe.heard(from.0);
                self.step(&message);
            }
            Err(error) => tracing::warn!(%error, "ignoring an invalid message from another metadata member"),
        }
    }

    fn step(&mut self, message: &[u8]) {
        if let Err(error) = self.pump.step(message) {
            tracing::warn!(%error, "ignoring an invalid message from another metadata member");
        }
    }

    /// Fetches a snapshot in the background. Raft hears of it when it is whole.
    fn gather(&mut self, message: Vec<u8>, ticket: &[u8], index: u64) {
        let Some(runtime) = self.runtime.clone().filter(|_| !self.gathering && index > self.applied) else {
            return;
        };
        let begun =
            Ticket::from_bytes(ticket).and_then(|ticket| Ok((ticket, self.store.begin_gathering(ticket)?)));
        let (ticket, gathering) = match begun {
            Ok(begun) => begun,
            Err(error) => fail_stop("preparing the metadata store for a snapshot", &error),
        };
        self.gathering = true;
        tracing::info!(
            index,
            from = ticket.member,
            resumed = gathering.is_resumed(),
            "copying the metadata from another member"
        );
        let (peers, back) = (self.peers.clone(), self.back.clone());
        runtime.spawn(async move {
            let result = fetch(&*peers, gathering, index).await.map(|()| index);
            // The thread may have stopped.
            let _stopped = back.send(Input::Gathered(message, result));
        });
    }

    fn gathered(&mut self, message: Vec<u8>, result: Result<u64, MetaError>) {
        match result.and_then(|index| self.store.gathered(index)) {
            Ok(()) => {
                if let Err(error) = self.pump.take_snapshot(&message) {
                    tracing::warn!(%error, "cannot install the metadata copied from another member");
                }
                // Installed before another message can begin to gather anew.
                if let Err(error) = self.drain() {
                    fail_stop("the metadata log or state", &error);
                }
            }
            // The leader sends it again.
            Err(error) => tracing::warn!(%error, "cannot copy the metadata from another member; will retry"),
        }
        self.gathering = false;
    }

    pub fn drain(&mut self) -> Result<(), MetaError> {
        self.ask_for_reads();
        loop {
            while let Some(work) = self.poll()? {
                self.carry_out(work)?;
                self.ask_for_reads();
            }
            if !self.begin_branch() {
                break;
            }
        }
        if self.pump.leads_alone() {
            self.reads.release_all();
        }
        // What was proposed by a leader that is none any more may or may not be agreed on, by others.
        if !self.pump.leads() || self.pump.term() != self.term {
            for entry in std::mem::take(&mut self.pending) {
                entry.fail(|| MetaError::LostLeadership);
            }
        }
        let log = self.pump.log();
        self.metrics.log_entries.set((log.last() - log.compacted()) as i64);
        // A long log also shrinks while little is written, such as when the disk is full.
        let is_long = log.last() - log.compacted() > retention::LONG_LOG;
        if self.appended_bytes >= COMPACT_EVERY_BYTES
            || (is_long && self.compacted_at.elapsed() >= LONG_LOG_PACE)
        {
            self.compacted_at = Instant::now();
            self.appended_bytes = 0;
            self.compact()?;
        }
        Ok(())
    }

    fn poll(&mut self) -> Result<Option<Work>, MetaError> {
        let (began, last) = (Instant::now(), self.pump.log().last());
        let work = self.pump.poll()?;
        if self.pump.log().last() != last {
            self.probe.synced(began);
        }
        Ok(work)
    }

    fn compact(&mut self) -> Result<(), MetaError> {
        let has_room = self.known.rooms.of(HostId(self.me.0)) == Room::All;
        if !has_room && self.pump.log().older_than(self.log_bytes) > self.pump.log().compacted() {
            self.snapshots.release_all();
        }
        let log = self.pump.log();
        // A follower keeps entries too, because it may lead when the other member returns.
        let unknown = || if self.known.member_away.load(Ordering::Acquire) { 0 } else { u64::MAX };
        let needs = Needs {
            compacted: log.compacted(),
            applied: self.applied,
            is_alone: self.is_sole_member(),
            members: self.pump.replicated_to_all().unwrap_or_else(unknown),
            snapshots: self.snapshots.needed().unwrap_or(u64::MAX),
            archive: self
                .known
                .archived
                .load(Ordering::Acquire)
                .min(self.known.backed_up.load(Ordering::Acquire)),
        };
        let limit = if has_room { self.log_bytes } else { 0 };
        let upto = retention::compact_to(needs, limit, |bytes| log.older_than(bytes));
        if upto > needs.compacted {
            self.pump.compact(upto)?;
        }
        Ok(())
    }

    fn ask_for_reads(&mut self) {
        if !self.pump.leads_alone()
            && let Some(context) = self.reads.poll_question(&self.boot, Instant::now())
        {
            self.pump.read_index(context);
        }
    }

    fn carry_out(&mut self, work: Work) -> Result<(), MetaError> {
        if let Some(snapshot) = work.install {
            let installed = self.store.install(self.pump.log().compacted())?;
            assert!(installed, "raft hears only of snapshots that were gathered");
            let state = self.store.state.read().unwrap_or_else(PoisonError::into_inner);
            let version = query::header(&*state)?.map_or(0, |header| header.cluster_version);
            drop(state);
            if version > CLUSTER_VERSION {
                return Err(MetaError::Version(version));
            }
            self.known.cluster_version.store(version, Ordering::Release);
            self.known.changes.restart(snapshot.index);
            self.applied = snapshot.index;
            self.pump.applied(snapshot.index);
            self.last_entry = Instant::now();
        }
        self.keeper.raise(self.pump.log().last());
        for (to, message) in work.send {
            self.peers.tell(to, message);
        }
        for read in work.reads {
            self.reads.answered(&read.context, read.index);
        }
        for entry in work.apply {
            let index = entry.index;
            self.apply(entry)?;
            self.pump.applied(index);
        }
        self.reads.applied(self.applied);
        Ok(())
    }

    fn apply(&mut self, committed: CommittedEntry) -> Result<(), MetaError> {
        let entry = match committed.data.as_slice() {
            // A new leader's first entry, or a change of members.
            [] => None,
            data => Some(LogEntry::from_bytes(data).map_err(KvError::from)?),
        };
        let proposed = self.proposed(&committed.context);
        // An entry without data does not advance the clock, so the next one counts its time.
        if proposed.is_none() && entry.is_some() {
            self.last_entry = Instant::now();
            self.appended_bytes += committed.data.len() as u64;
        }
        if let Some(proposed) = &proposed {
            self.metrics.commit_seconds.observe(proposed.at.elapsed().as_secs_f64());
        }
        let start = Instant::now();
        let applied = {
            let state = self.store.state.read().unwrap_or_else(PoisonError::into_inner);
            let applied = apply(&CachedView::new(&*state), committed.index, entry)?;
            state.write(&applied.batch, Durability::Buffered)?;
            self.known.changes.applied(committed.index, &applied.batch);
            applied
        };
        self.metrics.apply_seconds.observe(start.elapsed().as_secs_f64());
        self.metrics.entries.inc();
        self.metrics.requests.inc_by(applied.outcomes.len() as u64);
        let rejected =
            applied.outcomes.iter().filter(|outcome| matches!(outcome, Outcome::Rejected(_))).count();
        self.metrics.rejections.inc_by(rejected as u64);
        self.applied = committed.index;
        self.known.cluster_version.store(applied.header.cluster_version, Ordering::Release);
        self.metrics.applied_index.set(committed.index as i64);
        self.metrics.collection_stopped.set(i64::from(applied.header.collection_stopped.is_some()));
        if proposed.is_some() || self.pump.leads() {
            for entry in applied.audit_entries {
                crate::audit_log::log(Some(entry.number), entry.event);
            }
        }
        if let Some(proposed) = proposed {
            proposed.answer(applied.outcomes);
        }
        Ok(())
    }

    /// The pending proposal that an entry was marked with, if it was made here, in this life.
    fn proposed(&mut self, context: &[u8]) -> Option<Proposed> {
        let mark = context.strip_prefix(self.boot.as_slice())?;
        let mark = u64::from_be_bytes(mark.try_into().ok()?);
        // Those before it were dropped with an earlier term.
        while self.pending.front().is_some_and(|entry| entry.mark < mark) {
            if let Some(lost) = self.pending.pop_front() {
                lost.fail(|| MetaError::LostLeadership);
            }
        }
        self.pending.pop_front_if(|entry| entry.mark == mark)
    }

    pub fn publish(&mut self) {
        let log = self.pump.log();
        let mut status = self.status.write().unwrap_or_else(PoisonError::into_inner);
        status.leader = self.pump.leader();
        status.leads = self.pump.leads();
        status.alone = self.pump.leads_alone();
        status.term = self.pump.term();
        status.applied = self.applied;
        status.log_end = self.pump.log_end();
        status.progress = self.probe.progress;
        let followers =
            Vec::from_iter(log.voters().iter().copied().filter(|id| status.leads && *id != self.me.0));
        status.silent = self.probe.silent(&followers, Instant::now());
        if status.voters != log.voters() || status.learners != log.learners() {
            status.voters = log.voters().to_vec();
            status.learners = log.learners().to_vec();
        }
        status.leaving =
            log.outgoing_voters().iter().copied().filter(|id| !log.voters().contains(id)).collect();
        status.caught_up.clear();
        if !status.learners.is_empty() {
            status.caught_up = self.pump.learners_within(100);
        }
    }
}
