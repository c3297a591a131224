//! One member of a raft group.

use crate::log::{LogError, RaftLog};
use holdfast_core::{history::LogPosition, kv::Store};
use prost::Message as _;
use raft::{
    RawNode, ReadOnlyOption, Ready, SnapshotStatus, StateRole,
    eraftpb::{
        ConfChangeSingle, ConfChangeTransition, ConfChangeType, ConfChangeV2, Entry, EntryType, Message,
        MessageType,
    },
};
use thiserror::Error;

/// A member of the group; a member that lost its log comes back under a new id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MemberId(pub u64);

/// A change of who belongs to the group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MemberChange {
    /// Follows the log without a vote. A voter loses its vote.
    AddLearner(MemberId),
    /// Gives a learner its vote.
    Promote(MemberId),
    Remove(MemberId),
}

/// A message of another member, before it is taken.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Envelope {
    pub from: MemberId,
    /// The snapshot that it brings.
    pub snapshot: Option<TakenSnapshot>,
}

impl Envelope {
    /// Reads what a message is about.
    ///
    /// # Errors
    /// Where the bytes are no message.
    pub fn open(bytes: &[u8]) -> Result<Self, PumpError> {
        let message = Message::decode(bytes).map_err(|_| PumpError::Message)?;
        let from = MemberId(message.from);
        let snapshot = (message.msg_type == MessageType::MsgSnapshot as i32)
            .then(|| message.snapshot.unwrap_or_default())
            .map(|snapshot| TakenSnapshot { index: snapshot.get_metadata().index, data: snapshot.data });
        Ok(Self { from, snapshot })
    }
}

/// How a member behaves in time. A tick is whatever the driver makes it.
#[derive(Debug, Clone, Copy)]
pub struct PumpConfig {
    pub id: MemberId,
    /// Ticks without a leader before an election, at least. Each timeout is drawn at random, below twice this number.
    pub election_ticks: usize,
    pub heartbeat_ticks: usize,
    /// Seeds the election timeouts. Members need different seeds.
    pub seed: u64,
    /// The last entry whose effects are in the state.
    pub applied: u64,
    /// See [`Pump::set_floor`].
    pub floor: LogPosition,
}

/// Makes snapshots of the state for members that are behind the log.
pub trait SnapshotSource {
    /// The state and the entry that it is at, which is `from` or later; `None` where none can be made now.
    fn take(&self, from: u64) -> Option<TakenSnapshot>;
}

/// What a [`SnapshotSource`] gives: opaque to raft.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TakenSnapshot {
    pub index: u64,
    pub data: Vec<u8>,
}

#[derive(Debug, Error)]
pub enum PumpError {
    #[error(transparent)]
    Log(#[from] LogError),
    #[error("raft: {0}")]
    Raft(#[from] raft::Error),
    #[error("a message from another member cannot be decoded")]
    Message,
}

/// A read that may be answered once the state is at `index`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadReady {
    pub context: Vec<u8>,
    pub index: u64,
}

/// What the driver must do next, in the order of the fields. All of it is already durable where it has to be.
#[derive(Debug, Default)]
pub struct Work {
    /// Replace the state durably by this one.
    pub install: Option<TakenSnapshot>,
    /// Messages for other members: (receiver, bytes).
    pub send: Vec<(MemberId, Vec<u8>)>,
    /// Apply these entries, then tell [`Pump::applied`]. Those without data only move the index.
    pub apply: Vec<CommittedEntry>,
    pub reads: Vec<ReadReady>,
}

/// An entry on which the group has agreed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommittedEntry {
    pub index: u64,
    /// What its proposer marked it with.
    pub context: Vec<u8>,
    pub data: Vec<u8>,
}

/// A raft member over a log in `S`.
pub struct Pump<S: Store, N: SnapshotSource> {
    node: RawNode<RaftLog<S, N>>,
    /// Its early messages are sent; the rest of it is not yet durable.
    half: Option<Ready>,
    snapshots_sent: Vec<u64>,
    /// The state of the random number generator.
    random: u64,
    /// The current election timeout, in ticks.
    election_timeout: usize,
    floor: LogPosition,
}

impl<S: Store, N: SnapshotSource> Pump<S, N> {
    /// Starts a member on its log. The only voter of a group leads at once, if its log reaches the floor.
    ///
    /// # Errors
    /// Where the log's own facts contradict each other.
    pub fn new(config: &PumpConfig, mut log: RaftLog<S, N>) -> Result<Self, PumpError> {
        let (first, last) = (log.compacted(), log.last());
        if config.applied > last || config.applied < first {
            let text = format!(
                "the metadata database has applied log entry {}, but the log only covers entries {first} to {last}",
                config.applied
            );
            return Err(LogError::Damaged(text).into());
        }
        // What was applied was committed, even where the log was not told before a crash.
        log.raise_commit(config.applied);
        let raft_config = raft::Config {
            id: config.id.0,
            election_tick: config.election_ticks,
            heartbeat_tick: config.heartbeat_ticks,
            min_election_tick: config.election_ticks,
            max_election_tick: 2 * config.election_ticks,
            applied: config.applied,
            max_size_per_msg: 1 << 20,
            max_inflight_msgs: 64,
            check_quorum: true,
            pre_vote: true,
            read_only_option: ReadOnlyOption::Safe,
            ..raft::Config::default()
        };
        let node = RawNode::new(&raft_config, log, &slog::Logger::root(slog::Discard, slog::o!()))?;
        let mut pump = Self {
            node,
            half: None,
            snapshots_sent: Vec::new(),
            random: config.seed,
            election_timeout: config.election_ticks,
            floor: config.floor,
        };
        pump.set_floor(config.floor)?;
        Ok(pump)
    }

    /// Sets a position that the group is known to have committed. This member then neither leads with a shorter log, nor
    /// votes for one. Raft guarantees that by itself, but only if no member was reverted to a snapshot of its disk.
    ///
    /// # Errors
    /// If the only voter cannot begin its election.
    pub fn set_floor(&mut self, floor: LogPosition) -> Result<(), PumpError> {
        self.floor = floor;
        if self.is_below_floor() {
            if self.node.raft.state != StateRole::Follower {
                self.node.raft.become_follower(self.term(), raft::INVALID_ID);
            }
        } else if !self.leads() && self.node.store().is_only_voter(MemberId(self.node.raft.id)) {
            self.node.campaign()?;
        }
        Ok(())
    }

    /// The last entry of the log, committed or not.
    pub fn log_end(&self) -> LogPosition {
        let log = &self.node.raft.raft_log;
        LogPosition { term: log.last_term(), index: log.last_index() }
    }

    fn is_below_floor(&self) -> bool {
        self.log_end() < self.floor
    }

    /// Lets time pass.
    pub fn tick(&mut self) {
        let is_below_floor = self.is_below_floor();
        let raft = &mut self.node.raft;
        if is_below_floor {
            // It starts no election, but must forget a silent leader to vote for another.
            raft.election_elapsed += 1;
            if raft.election_elapsed >= raft.election_timeout() {
                raft.become_follower(raft.term, raft::INVALID_ID);
            }
            return;
        }
        if raft.election_elapsed == 0 {
            let minimum = raft.election_timeout();
            self.election_timeout = minimum + (split_mix(&mut self.random) % minimum as u64) as usize;
        }
        // raft-rs draws its own timeout from the thread's generator, and reads it only during a tick. Replacing it
        // before every tick keeps the pump deterministic for a seed.
        raft.set_randomized_election_timeout(self.election_timeout);
        self.node.tick();
    }

    /// Takes a message of another member.
    ///
    /// # Errors
    /// Where it is no message that raft knows; it is ignored then.
    pub fn step(&mut self, bytes: &[u8]) -> Result<(), PumpError> {
        let message = Message::decode(bytes).map_err(|_| PumpError::Message)?;
        // raft-rs panics on the types that it does not know, and on local ones that come from outside.
        let known = MessageType::from_i32(message.msg_type).is_some();
        if !known || raft::raw_node::is_local_msg(message.get_msg_type()) {
            return Err(PumpError::Message);
        }
        match self.step_with_reverts(message) {
            // From a member that was removed, or for a leader that is no more: the sender tries again.
            Err(PumpError::Raft(raft::Error::StepPeerNotFound | raft::Error::ProposalDropped)) => Ok(()),
            result => result,
        }
    }

    /// Handles what raft-rs assumes cannot happen: that this member or the sender has lost entries that it had confirmed.
    fn step_with_reverts(&mut self, mut message: Message) -> Result<(), PumpError> {
        let kind = message.get_msg_type();
        let is_vote = matches!(kind, MessageType::MsgRequestPreVote | MessageType::MsgRequestVote);
        if is_vote && (LogPosition { term: message.log_term, index: message.index }) < self.floor
            || kind == MessageType::MsgTimeoutNow && self.is_below_floor()
        {
            return Ok(());
        }
        let log = &self.node.raft.raft_log;
        if kind == MessageType::MsgReadIndex && self.confirms_leadership(&message) {
            let (from, term, index) = (self.node.raft.id, self.term(), log.committed);
            let mut answer = Message {
                from,
                to: message.from,
                term,
                index,
                entries: message.entries,
                ..Message::default()
            };
            answer.set_msg_type(MessageType::MsgReadIndexResp);
            self.node.raft.msgs.push(answer);
            return Ok(());
        }
        // Only an entry of the leader's own term proves that the log is the leader's up to there.
        if kind == MessageType::MsgHeartbeat
            && message.commit > log.committed
            && !log.match_term(message.commit, message.term)
        {
            // Rejecting an empty append tells the leader where the log ends.
            let Message { from, to, term, commit: index, .. } = message;
            let mut append = Message { from, to, term, index, log_term: term, ..Message::default() };
            append.set_msg_type(MessageType::MsgAppend);
            message.commit = log.committed;
            self.node.step(append)?;
        } else if kind == MessageType::MsgAppendResponse && self.leads() && message.term == self.term() {
            if !message.reject && message.index > log.last_index() {
                return self.set_floor(LogPosition { term: message.term, index: message.index });
            }
            if let Some(progress) = self.node.raft.mut_prs().get_mut(message.from)
                && message.reject
                && message.index <= progress.matched
            {
                // If the rejection is merely late, this costs one probe.
                progress.matched = 0;
                progress.become_probe();
                progress.next_idx = message.index + 1;
            }
        }
        Ok(self.node.step(message)?)
    }

    /// Takes a message whose snapshot was fetched meanwhile. What a snapshot holds was agreed on, whoever leads by now: raft would
    /// not take it from a leader of before, and it would be fetched again.
    ///
    /// # Errors
    /// As [`Pump::step`].
    pub fn take_snapshot(&mut self, bytes: &[u8]) -> Result<(), PumpError> {
        let mut message = Message::decode(bytes).map_err(|_| PumpError::Message)?;
        match self.leader() {
            Some(MemberId(leader)) if message.term < self.term() => {
                (message.term, message.from) = (self.term(), leader);
                self.step(&message.encode_to_vec())
            }
            _ => self.step(bytes),
        }
    }

    /// Asks the group to agree on an entry. `context` comes back with it.
    ///
    /// # Errors
    /// Where this member does not lead; nothing was proposed then.
    pub fn propose(&mut self, context: Vec<u8>, data: Vec<u8>) -> Result<(), PumpError> {
        if !self.leads() {
            return Err(raft::Error::ProposalDropped.into());
        }
        Ok(self.node.propose(context, data)?)
    }

    /// Asks until where the state must be for a linearizable read. `context` is used once, ever.
    pub fn read_index(&mut self, context: Vec<u8>) {
        self.node.read_index(context);
        let raft = &mut self.node.raft;
        let (id, term) = (raft.id, raft.term);
        let is_own = |request: &&mut Message| {
            request.get_msg_type() == MessageType::MsgReadIndex && request.from == id
        };
        // raft-rs sends this request without a term, and does not use this field of it.
        if let Some(request) = raft.msgs.last_mut().filter(is_own) {
            request.log_term = term;
        }
    }

    /// Whether a follower's request for a read index needs no round of heartbeats. Those would show that a quorum was still in
    /// this term after the read began. The request shows that for its sender, so it is enough if the two are a quorum.
    fn confirms_leadership(&self, request: &Message) -> bool {
        let raft = &self.node.raft;
        self.leads()
            && request.log_term == raft.term
            && request.from != raft.id
            && raft.commit_to_current_term()
            && raft.prs().has_quorum(&[raft.id, request.from].into_iter().collect())
    }

    /// Asks the group to change its members, through a joint configuration. `context` comes back with the entry.
    ///
    /// # Errors
    /// Where this member does not lead, or another change is under way.
    pub fn propose_change(&mut self, context: Vec<u8>, change: MemberChange) -> Result<(), PumpError> {
        if !self.leads() {
            return Err(raft::Error::ProposalDropped.into());
        }
        let (kind, MemberId(id)) = match change {
            MemberChange::AddLearner(id) => (ConfChangeType::AddLearnerNode, id),
            MemberChange::Promote(id) => (ConfChangeType::AddNode, id),
            MemberChange::Remove(id) => (ConfChangeType::RemoveNode, id),
        };
        let single = ConfChangeSingle { change_type: kind as i32, node_id: id };
        let change = ConfChangeV2 {
            transition: ConfChangeTransition::Implicit as i32,
            changes: vec![single],
            ..ConfChangeV2::default()
        };
        Ok(self.node.propose_conf_change(context, change)?)
    }

    /// Hands leadership to another voter, if it keeps up.
    pub fn transfer_leader(&mut self, to: MemberId) {
        self.node.transfer_leader(to.0);
    }

    /// Who leads, as far as this member knows.
    pub fn leader(&self) -> Option<MemberId> {
        Some(self.node.raft.leader_id).filter(|id| *id != raft::INVALID_ID).map(MemberId)
    }

    /// Learners whose log is within `lag` entries of this leader's.
    pub fn learners_within(&self, lag: u64) -> Vec<MemberId> {
        let last = self.node.store().last();
        let learners = self.node.store().learners();
        let matched = |id: &u64| self.node.raft.prs().get(*id).map_or(0, |progress| progress.matched);
        // Who has nothing is not near, however short the log is.
        let near = |id: &&u64| matched(id) > 0 && matched(id) + lag >= last;
        learners.iter().filter(|id| self.leads() && near(id)).map(|id| MemberId(*id)).collect()
    }

    /// The last entry that all members are known to have. Only the leader knows.
    pub fn replicated_to_all(&self) -> Option<u64> {
        self.node.raft.prs().iter().map(|(_, progress)| progress.matched).min().filter(|_| self.leads())
    }

    /// Whether this member leads, as far as it knows.
    pub fn leads(&self) -> bool {
        self.node.raft.state == StateRole::Leader
    }

    /// Whether it is the only voter: then nobody else can have led since, and what it applied is the newest state.
    pub fn leads_alone(&self) -> bool {
        self.leads() && self.node.store().is_only_voter(MemberId(self.node.raft.id))
    }

    pub fn term(&self) -> u64 {
        self.node.raft.term
    }

    pub fn log(&self) -> &RaftLog<S, N> {
        self.node.store()
    }

    /// The next work, once everything that it relies on is durable. One fsync covers all that was handled since the last.
    ///
    /// # Errors
    /// Where the log cannot be written; the process must stop.
    pub fn poll(&mut self) -> Result<Option<Work>, PumpError> {
        if let Some(ready) = self.half.take() {
            return self.finish(ready).map(Some);
        }
        if !self.node.has_ready() {
            return Ok(None);
        }
        let mut ready = self.node.ready();
        // A leader's messages leave before its own log is durable: its fsync runs beside its followers'.
        let early = ready.take_messages();
        if early.is_empty() {
            return self.finish(ready).map(Some);
        }
        self.note_snapshots(&early);
        self.half = Some(ready);
        Ok(Some(Work { send: envelopes(early), ..Work::default() }))
    }

    /// Makes what is ready durable, and says what may be done then.
    fn finish(&mut self, mut ready: Ready) -> Result<Work, PumpError> {
        let reads = ready.take_read_states();
        let mut work = Work {
            reads: reads
                .into_iter()
                .map(|read| ReadReady { context: read.request_ctx, index: read.index })
                .collect(),
            ..Work::default()
        };
        let hard_state = ready.hs().cloned();
        if !ready.snapshot().is_empty() {
            let snapshot = ready.snapshot().clone();
            self.node.mut_store().restart_at(&snapshot, hard_state.as_ref())?;
            work.install = Some(TakenSnapshot { index: snapshot.get_metadata().index, data: snapshot.data });
        }
        let (entries, sync) = (ready.take_entries(), ready.must_sync());
        self.node.mut_store().append(entries, hard_state.as_ref(), sync)?;
        let mut committed = ready.take_committed_entries();
        let mut late = ready.take_persisted_messages();
        let mut light = self.node.advance_append(ready);
        if let Some(commit) = light.commit_index() {
            self.node.mut_store().raise_commit(commit);
        }
        late.extend(light.take_messages());
        committed.extend(light.take_committed_entries());
        self.note_snapshots(&late);
        // raft-rs waits for ever to hear of a snapshot that it sent. Whether it arrived shows with the next append: a
        // member that did not get it refuses, and is sent another.
        for to in std::mem::take(&mut self.snapshots_sent) {
            self.node.report_snapshot(to, SnapshotStatus::Finish);
        }
        work.send = envelopes(late);
        for entry in committed {
            work.apply.push(self.commit(entry)?);
        }
        Ok(work)
    }

    /// Takes an entry on which the group has agreed. Changes of members take effect here.
    fn commit(&mut self, entry: Entry) -> Result<CommittedEntry, PumpError> {
        let kind = entry.entry_type();
        let Entry { index, context, data, .. } = entry;
        match kind {
            EntryType::EntryNormal => return Ok(CommittedEntry { index, context, data }),
            EntryType::EntryConfChange => {
                return Err(LogError::Damaged("unknown kind of membership change".into()).into());
            }
            EntryType::EntryConfChangeV2 => {}
        }
        // After a restart, changes come again that are in force already.
        if index > self.node.store().members_since() {
            let change = ConfChangeV2::decode(&data[..])
                .map_err(|error| LogError::Damaged(format!("cannot decode a membership change: {error}")))?;
            match self.node.apply_conf_change(&change) {
                Ok(members) => self.node.mut_store().set_members(members, index)?,
                // It makes no sense for these members, to any of them: nothing changes.
                Err(raft::Error::ConfChangeError(_)) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(CommittedEntry { index, context, data: Vec::new() })
    }

    fn note_snapshots(&mut self, messages: &[Message]) {
        let snapshots = messages.iter().filter(|message| message.get_msg_type() == MessageType::MsgSnapshot);
        self.snapshots_sent.extend(snapshots.map(|message| message.to));
    }

    /// Everything up to `index` is in the state.
    pub fn applied(&mut self, index: u64) {
        self.node.advance_apply_to(index);
    }

    /// Forgets log entries up to `index`, which must be applied, and durable in the state whenever this is.
    ///
    /// # Errors
    /// As [`Pump::poll`].
    pub fn compact(&mut self, index: u64) -> Result<(), PumpError> {
        assert!(index <= self.node.raft.raft_log.applied, "only applied entries are compacted");
        Ok(self.node.mut_store().compact(index)?)
    }
}

/// The next number of the `SplitMix64` generator.
fn split_mix(state: &mut u64) -> u64 {
    *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mixed = (*state ^ (*state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

fn envelopes(messages: Vec<Message>) -> Vec<(MemberId, Vec<u8>)> {
    messages.into_iter().map(|message| (MemberId(message.to), message.encode_to_vec())).collect()
}
