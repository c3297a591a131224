//! What a device has sent of a file, and has stopped sending: it waits for as long as staged segments do, so that an upload
//! goes on after a night without a network.
//!
//! A lease cannot do that, for it keeps all that anybody deletes meanwhile.

use super::{SyncDoor, stage::KEPT};
use holdfast_core::{
    ids::{PartitionId, SegmentId},
    limits::SEGMENTS_ASKED_MAX,
};
use holdfast_gateway_pipeline::engine::{EngineError, Shared};
use holdfast_meta_raft_machine::{
    command::{Command, Request},
    records::Partition,
};
use std::{collections::BTreeSet, time::Duration};
use tokio::task::JoinSet;

/// Segments that refer to a device's uncommitted chunks, and that the collector leaves alone for some days.
#[derive(Default)]
pub(super) struct Parked(Vec<SegmentId>);

impl Parked {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// # Errors
    /// Where the metadata does not answer.
    pub async fn keep(&mut self, shared: &Shared, segments: Vec<SegmentId>) -> Result<(), EngineError> {
        keep_for(shared, &segments, KEPT).await?;
        self.0.extend(segments);
        Ok(())
    }

    /// Has them be collected as any others.
    ///
    /// # Errors
    /// Where the metadata does not answer.
    pub async fn release(&mut self, shared: &Shared) -> Result<(), EngineError> {
        keep_for(shared, &self.0, Duration::ZERO).await?;
        self.0.clear();
        Ok(())
    }
}

/// Has segments that nothing refers to wait for so long from now on.
pub(super) async fn keep_for(shared: &Shared, ids: &[SegmentId], time: Duration) -> Result<(), EngineError> {
    for some in ids.chunks(SEGMENTS_ASKED_MAX) {
        let keep = Command::KeepSegments { ids: some.to_vec(), for_ms: time.as_millis() as u64 };
        shared.meta.request(Request::idempotent(keep)).await?.accepted()?;
    }
    Ok(())
}

impl SyncDoor {
    /// Parks what quiet devices have sent, well before their leases end.
    pub(super) async fn park_uploads(self) {
        // Each partition has a loop of its own, so that one that is down delays no other.
        let (mut loops, mut known) = (JoinSet::new(), BTreeSet::new());
        let pause = (self.gateway().engine.config().gc_grace / 16).max(Duration::from_millis(50));
        loop {
            for id in self
                .meta()
                .other_partitions(Partition::is_running)
                .into_iter()
                .chain([PartitionId::ROOT])
                .filter(|id| known.insert(*id))
            {
                loops.spawn(self.clone().park_in(id, pause));
            }
            tokio::time::sleep(pause).await;
        }
    }

    async fn park_in(self, partition: PartitionId, pause: Duration) {
        let shared = &self.gateway().engine.in_partition(partition).shared;
        loop {
            tokio::time::sleep(pause).await;
            let all = self.sent.all_in(partition);
            if all.is_empty() {
                continue;
            }
            for sent in all {
                if let Err(error) = sent.park(shared, pause).await {
                    tracing::debug!(%error, "cannot extend the protection of unfinished uploads from garbage collection, will retry");
                }
            }
        }
    }
}
