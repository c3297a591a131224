//! Three state machines, and a gateway's unreliable calls to them. Consensus has its own simulator, so each log is reliable here.

use super::Planted;
use crate::{Rng, coverage::apply};
use holdfast_core::{
    codec,
    ids::PartitionId,
    kv::{Durability, MemStore, Store},
};
use holdfast_meta_raft_machine::{
    ask::{BucketNamed, LookAt, Question},
    command::{Command, DirectoryChange, LogEntry, Outcome, PartitionChange, Rejection, Request},
};
use holdfast_meta_raft_router::{Call, Contended, Groups};
use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard},
    task::Poll,
};

/// A state and the log that made it.
#[derive(Default)]
pub struct Group {
    pub state: MemStore,
    pub log: Vec<LogEntry>,
}

impl Group {
    pub fn append(&mut self, entry: LogEntry) -> Outcome {
        self.log.push(entry.clone());
        let mut applied = apply(&self.state, self.log.len() as u64, Some(entry)).expect("memory reads");
        self.state.write(&applied.batch, Durability::Synced).expect("memory writes");
        applied.outcomes.remove(0)
    }
}

pub struct World {
    pub rng: Rng,
    pub now_ms: u64,
    pub groups: BTreeMap<PartitionId, Group>,
    /// The partition that has no quorum.
    pub down: Option<PartitionId>,
}

impl World {
    pub fn ask<Q: Question>(&self, partition: PartitionId, query: Q) -> Q::Answer {
        query.answer(&self.groups[&partition].state).expect("memory reads")
    }

    pub fn entry(&mut self, command: Command) -> LogEntry {
        self.now_ms += 1;
        LogEntry { stamp_ms: self.now_ms, elapsed_ms: 1, requests: vec![Request::idempotent(command)] }
    }

    pub fn apply(&mut self, partition: PartitionId, command: impl Into<Command>) -> Outcome {
        let entry = self.entry(command.into());
        self.groups.entry(partition).or_default().append(entry)
    }
}

/// A call had no answer. It may have taken effect.
#[derive(Debug)]
pub struct Failed;

impl From<Contended> for Failed {
    fn from(_: Contended) -> Self {
        Self
    }
}

#[derive(Default)]
struct Memory {
    routes: BTreeMap<String, PartitionId>,
    /// Only planted bugs use these two.
    identities: Option<Vec<u8>>,
    postponed: Vec<Command>,
}

pub struct Gateway<'a> {
    world: &'a Mutex<World>,
    /// `None` for the checker, whose calls answer at once and never fail.
    faults: Option<Planted>,
    memory: Mutex<Memory>,
}

impl<'a> Gateway<'a> {
    pub fn new(world: &'a Mutex<World>, faults: Option<Planted>) -> Self {
        Self { world, faults, memory: Mutex::default() }
    }

    pub fn world(&self) -> MutexGuard<'_, World> {
        self.world.lock().expect("no panic")
    }

    fn memory(&self) -> MutexGuard<'_, Memory> {
        self.memory.lock().expect("no panic")
    }

    /// One way over the network. Other tasks run meanwhile, and sometimes for long.
    async fn travel(&self, to: PartitionId) -> Result<(), Failed> {
        if self.faults.is_none() {
            return Ok(());
        }
        let mut turns = if self.world().rng.chance(4) { 40 } else { 1 };
        std::future::poll_fn(|context| {
            context.waker().wake_by_ref();
            turns -= 1;
            if turns < 0 { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
        let mut world = self.world();
        if world.down == Some(to) || world.rng.chance(1) { Err(Failed) } else { Ok(()) }
    }

    /// The outcome that a planted bug gives instead of the partition.
    fn planted_outcome(&self, command: &Command) -> Option<Outcome> {
        match (self.faults?, command) {
            (Planted::RouteDroppedUnbarred, Command::Partition(change)) => {
                let PartitionChange::Bar { name, .. } = &**change else { return None };
                let world = self.world();
                world
                    .groups
                    .keys()
                    .all(|id| world.ask(*id, BucketNamed { name: name.clone() }).is_none())
                    .then_some(Outcome::Done)
            }
            (Planted::ShareBeforePresence, Command::Directory(change))
                if matches!(**change, DirectoryChange::NoteGuest { .. }) =>
            {
                self.memory().postponed.push(command.clone());
                Some(Outcome::Done)
            }
            (_, _) => None,
        }
    }
}

impl Groups for Gateway<'_> {
    type Error = Failed;

    fn ask<Q: Question>(&self, partition: PartitionId, query: Q) -> Call<'_, Q::Answer, Failed> {
        Box::pin(async move {
            self.travel(partition).await?;
            let mut answer = self.world().ask(partition, query.clone());
            // The planted bug joins a read that is already on its way back.
            let is_shared = self.faults == Some(Planted::ReusedIdentityRead)
                && query.into() == LookAt::identities().into();
            if is_shared {
                answer = codec::decode(
                    "an answer",
                    self.memory().identities.get_or_insert(codec::encode(&answer)),
                )
                .expect("it decodes");
            }
            let arrived = self.travel(partition).await;
            self.memory().identities.take_if(|_| is_shared);
            arrived.map(|()| answer)
        })
    }

    fn ask_if_up<Q: Question>(
        &self,
        partition: PartitionId,
        query: Q,
    ) -> Call<'_, Option<Q::Answer>, Failed> {
        Box::pin(async move {
            let answer = self.ask(partition, query).await;
            if partition.is_root() { answer.map(Some) } else { Ok(answer.ok()) }
        })
    }

    fn submit(&self, partition: PartitionId, Request { command, .. }: Request) -> Call<'_, Outcome, Failed> {
        Box::pin(async move {
            self.travel(partition).await?;
            if let Some(outcome) = self.planted_outcome(&command) {
                return Ok(outcome);
            }
            let mut outcome = self.world().apply(partition, command.clone());
            if self.faults == Some(Planted::ForeignTombstone)
                && matches!(command, Command::TombstonePacks { .. })
                && outcome == Outcome::Rejected(Rejection::WrongPartition)
            {
                // An empty state has a cluster version without the guard, and does not know the pack either.
                outcome = Group::default().append(self.world().entry(command));
            }
            self.travel(partition).await?;
            for command in std::mem::take(&mut self.memory().postponed) {
                self.world().apply(PartitionId::ROOT, command);
            }
            Ok(outcome)
        })
    }

    fn cached_route(&self, name: &str) -> PartitionId {
        self.memory().routes.get(name).copied().unwrap_or_default()
    }

    fn cache_route(&self, name: &str, partition: PartitionId) {
        self.memory().routes.insert(name.to_owned(), partition);
    }

    fn seems_partitioned(&self) -> bool {
        true
    }

    fn random(&self) -> u64 {
        self.world().rng.bits()
    }
}
