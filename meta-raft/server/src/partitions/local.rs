//! The members of partitions in this process.

use crate::{MetaConfig, MetaError, MetaHandle, Restore};
use arc_swap::ArcSwapOption;
use holdfast_boxed::boxed;
use holdfast_core::ids::PartitionId;
use holdfast_meta_raft_machine::{
    ask::Question,
    command::{Command, LogEntry, Outcome, PartitionChange, Request},
};
use holdfast_meta_raft_router::{Call, Groups, Repair, Router};
use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

/// Where a partition is stored. It is inside the root's directory, so that a host loses or replaces all its members together.
pub fn partition_dir(root: &Path, id: PartitionId) -> PathBuf {
    root.join("partitions").join(id.to_string())
}

/// Creates the state of a new partition, with `config.member` as its only voter.
///
/// # Errors
/// If the directory holds metadata, or the disk fails.
pub fn found_partition(
    config: &MetaConfig,
    id: PartitionId,
    version: u32,
    now_ms: u64,
) -> Result<(), MetaError> {
    let commands = [Command::RaiseClusterVersion { version }, PartitionChange::Found(id).into()];
    let entry =
        LogEntry { stamp_ms: now_ms, elapsed_ms: 0, requests: commands.map(Request::idempotent).into() };
    let mut state = Restore::begin(config)?;
    // A log that begins after entry 1 would let a member without any state pass for a new one.
    state.entry(1, 1, &[])?;
    state.entry(2, 1, &entry.to_bytes())?;
    state.finish(config.member)
}

/// The running members, by partition. Cheap to clone.
#[derive(Clone, Default)]
pub struct PartitionMembers(Arc<[ArcSwapOption<MetaHandle>; PartitionId::COUNT]>);

impl PartitionMembers {
    pub fn get(&self, id: PartitionId) -> Option<Arc<MetaHandle>> {
        self.0[id.number() as usize].load_full()
    }

    pub fn set(&self, id: PartitionId, member: Option<MetaHandle>) {
        self.0[id.number() as usize].store(member.map(Arc::new));
    }

    pub fn all(&self) -> Vec<Arc<MetaHandle>> {
        PartitionId::all().filter_map(|id| self.get(id)).collect()
    }

    /// See [`Router::rebuild_directory`]. Each of these members must be its partition's only voter.
    ///
    /// # Errors
    /// If a partition is missing or fails.
    #[boxed]
    pub async fn rebuild_directory(
        &self,
        exists: &(dyn Fn(&str) -> bool + Sync),
    ) -> Result<Vec<Repair>, MetaError> {
        Router(self).rebuild_directory(exists).await
    }
}

impl Groups for PartitionMembers {
    type Error = MetaError;

    fn ask<Q: Question>(&self, partition: PartitionId, query: Q) -> Call<'_, Q::Answer, MetaError> {
        Box::pin(async move { self.get(partition).ok_or(MetaError::Stopped)?.ask(query).await })
    }

    fn ask_if_up<Q: Question>(
        &self,
        partition: PartitionId,
        query: Q,
    ) -> Call<'_, Option<Q::Answer>, MetaError> {
        Box::pin(async move { self.ask(partition, query).await.map(Some) })
    }

    fn submit(&self, partition: PartitionId, request: Request) -> Call<'_, Outcome, MetaError> {
        Box::pin(async move {
            self.get(partition).ok_or(MetaError::Stopped)?.request(Request::idempotent(request.command)).await
        })
    }

    fn cached_route(&self, _: &str) -> PartitionId {
        PartitionId::ROOT
    }

    fn cache_route(&self, _: &str, _: PartitionId) {}

    fn seems_partitioned(&self) -> bool {
        true
    }

    fn random(&self) -> u64 {
        rand::random()
    }
}
