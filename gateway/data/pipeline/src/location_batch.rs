//! Locates the chunks of several runs with one metadata read.
//!
//! In a cluster that read is a call to the leader and a round of heartbeats. A batch is looked up by the first of its runs
//! that misses the read cache, so a cached download makes no call.

use crate::{engine::EngineError, pack_io::Located};
use holdfast_core::ids::ChunkId;
use std::{collections::HashMap, time::Duration};
use tokio::{sync::OnceCell, time::Instant};

/// Runs of one batch at most. This covers an object of 16 MiB, and bounds the lookups that one cache miss causes.
pub const BATCH_RUNS: usize = 24;

/// How long a batch's locations are used. Chunks move, and a read at an old location tries every shard before it fails.
/// A slower download locates each run when it reads it.
const MAX_AGE: Duration = Duration::from_secs(2);

/// Chunks that are located together.
pub struct LocationBatch {
    ids: Vec<ChunkId>,
    found: OnceCell<(Instant, HashMap<ChunkId, Located>)>,
}

impl LocationBatch {
    pub fn new(ids: Vec<ChunkId>) -> Self {
        Self { ids, found: OnceCell::new() }
    }

    /// The locations of the batch's chunks, or `None` if they are too old. Only the first caller runs `locate`.
    ///
    /// # Errors
    /// Those of `locate`. The next caller tries again.
    pub async fn get<F>(
        &self,
        locate: impl FnOnce(Vec<ChunkId>) -> F,
    ) -> Result<Option<&HashMap<ChunkId, Located>>, EngineError>
    where
        F: Future<Output = Result<Vec<Option<Located>>, EngineError>>,
    {
        let look_up = async {
            let found = locate(self.ids.clone()).await?.into_iter().flatten();
            let by_id: HashMap<_, _> = found.map(|located| (located.entry.chunk, located)).collect();
            Ok::<_, EngineError>((Instant::now(), by_id))
        };
        let (since, by_id) = self.found.get_or_try_init(|| look_up).await?;
        Ok((since.elapsed() < MAX_AGE).then_some(by_id))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use holdfast_core::{
        ids::{Epoch, PackId},
        pack::{Codec, Entry},
    };
    use std::cell::Cell;

    const STORED: ChunkId = ChunkId([1; 32]);
    const COLLECTED: ChunkId = ChunkId([2; 32]);

    fn location(chunk: ChunkId) -> Option<Located> {
        let entry = Entry { chunk, offset: 0, stored: 1, plain: 1, codec: Codec::Raw };
        let located = Located { entry, pack: PackId([3; 16]), epoch: Epoch(1), shard_len: 64, missing: 0 };
        (chunk == STORED).then_some(located)
    }

    /// The chunks that the batch has a location for. `calls` counts the lookups.
    async fn known(batch: &LocationBatch, calls: &Cell<u32>) -> Option<Vec<ChunkId>> {
        let locate = |ids: Vec<ChunkId>| async move {
            calls.set(calls.get() + 1);
            tokio::task::yield_now().await;
            Ok(ids.into_iter().map(location).collect::<Vec<_>>())
        };
        batch.get(locate).await.expect("the lookup succeeds").map(|by_id| by_id.keys().copied().collect())
    }

    #[tokio::test]
    async fn runs_share_one_lookup_and_a_failed_one_is_repeated() {
        let (batch, calls) = (LocationBatch::new(vec![STORED, COLLECTED]), Cell::new(0));
        assert!(batch.get(|_| std::future::ready(Err(EngineError::ShuttingDown))).await.is_err());
        let both = tokio::join!(known(&batch, &calls), known(&batch, &calls));
        assert_eq!(both, (Some(vec![STORED]), Some(vec![STORED])));
        assert_eq!(calls.get(), 1);
    }

    #[tokio::test]
    async fn old_locations_are_not_used() {
        let (batch, calls) = (LocationBatch::new(vec![STORED]), Cell::new(0));
        batch.found.set((Instant::now() - MAX_AGE, HashMap::new())).expect("the batch is empty");
        assert_eq!((known(&batch, &calls).await, calls.get()), (None, 0));
    }
}
