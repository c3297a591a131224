//! Makes several partitions look like one metadata service.
//!
//! Most commands and queries name their partition by an id, and never come here. This crate has the rest: finding a bucket
//! by name, merging listings, and the changes that take steps in several partitions. A caller may stop after any step.
//! The partitions are reached through [`Groups`], so the simulator runs this code unchanged.

mod allowance;
mod audit;
mod commands;
mod lookup;
mod merge;
mod rebuild;

pub use commands::needs_router;
pub use rebuild::Repair;

use futures::future::try_join_all;
use holdfast_core::ids::PartitionId;
use holdfast_meta_raft_machine::{
    ask::{PartitionsNow, PresenceOf, Question},
    command::{Command, Outcome, Request},
    records::Presence,
};
use std::{collections::BTreeSet, pin::Pin};

/// A call to a partition. It is `Sync` because the body of an S3 response must be.
pub type Call<'a, T, E> = Pin<Box<dyn Future<Output = Result<T, E>> + Send + Sync + 'a>>;

/// The raft groups of a cluster. Every read is linearizable.
pub trait Groups: Sync {
    type Error: Send + Sync + From<Contended>;

    /// Asks one partition, whatever the query's scope.
    fn ask<Q: Question>(&self, partition: PartitionId, query: Q) -> Call<'_, Q::Answer, Self::Error>;

    /// Asks a partition that the caller can do without. The answer is `None` if it is down. The root must answer.
    fn ask_if_up<Q: Question>(
        &self,
        partition: PartitionId,
        query: Q,
    ) -> Call<'_, Option<Q::Answer>, Self::Error>;

    /// Asks the root's directory. The answer is the default if the cluster is too old to have one.
    fn ask_directory<Q: Question<Answer: Default>>(&self, query: Q) -> Call<'_, Q::Answer, Self::Error> {
        self.ask(PartitionId::ROOT, query)
    }

    /// Submits the change that the caller asked for. If it has an id, it gets a new one from the partition's clock.
    fn submit(&self, partition: PartitionId, request: Request) -> Call<'_, Outcome, Self::Error>;

    /// Submits an idempotent step before or after that change. It makes no entry in the audit log.
    fn step(&self, partition: PartitionId, command: Command) -> Call<'_, Outcome, Self::Error> {
        self.submit(partition, Request::idempotent(command))
    }

    /// The partition in which a bucket was last found. It is only a hint.
    fn cached_route(&self, name: &str) -> PartitionId;

    fn cache_route(&self, name: &str, partition: PartitionId);

    /// Whether the cluster had several partitions a moment ago.
    fn seems_partitioned(&self) -> bool;

    fn random(&self) -> u64;
}

/// Concurrent changes defeated every attempt. The caller may try again.
#[derive(Debug)]
pub struct Contended;

const ATTEMPTS: usize = 16;

const ROOT: PartitionId = PartitionId::ROOT;

/// The routing logic over some groups. It keeps no state.
pub struct Router<'a, G>(pub &'a G);

impl<G: Groups> Router<'_, G> {
    /// The partitions that can have buckets, the root first.
    ///
    /// # Errors
    /// Like every method of the router: if a partition that it needs does not answer.
    pub async fn ready(&self) -> Result<Vec<PartitionId>, G::Error> {
        let all = self.0.ask_directory(PartitionsNow {}).await?;
        Ok(with_root(
            all.into_iter().filter(|(_, partition)| partition.is_ready()).map(|(id, _)| id).collect(),
        ))
    }

    async fn presence(&self, subject: &str) -> Result<Presence, G::Error> {
        self.0.ask_directory(PresenceOf { subject: subject.to_owned() }).await
    }

    async fn ask_all<Q: Question>(
        &self,
        partitions: &[PartitionId],
        query: Q,
    ) -> Result<Vec<Q::Answer>, G::Error> {
        let calls: Vec<_> = partitions.iter().map(|id| self.0.ask(*id, query.clone())).collect();
        try_join_all(calls).await
    }

    async fn ask_those_up<Q: Question>(
        &self,
        partitions: &[PartitionId],
        query: Q,
    ) -> Result<Vec<Option<Q::Answer>>, G::Error> {
        let calls: Vec<_> = partitions.iter().map(|id| self.0.ask_if_up(*id, query.clone())).collect();
        try_join_all(calls).await
    }
}

fn with_root(mut partitions: BTreeSet<PartitionId>) -> Vec<PartitionId> {
    partitions.insert(ROOT);
    assert_eq!(partitions.first(), Some(&ROOT), "the root is the first partition");
    partitions.into_iter().collect()
}
