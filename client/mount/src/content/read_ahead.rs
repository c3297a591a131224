//! Detects sequential reading and fetches ahead of it, in batches that grow with the bytes read so far.

use super::source::Source;
use holdfast_client_engine::error::Result;
use std::ops::Range;
use tokio::{sync::oneshot, task::JoinSet};

/// Sequential bytes before read-ahead starts. The kernel's own read-ahead of a random read stays below this.
const SEQUENTIAL_BYTES_MIN: u64 = 384 << 10;

/// The kernel's concurrent reads arrive out of order. A read this near to the last one still counts as sequential.
const REORDER_BYTES_MAX: u64 = 2 << 20;

const BATCH_BYTES_MIN: u64 = 1 << 20;

/// A fetch of 32 MiB or more uses TCP, which takes less CPU than QUIC. A batch's first chunk may be cached already.
const BATCH_BYTES_MAX: u64 = 34 << 20;

/// Batches ahead of the reader. A slow reader finds them on the disk.
const BATCHES_AHEAD: u64 = 3;

#[derive(Default)]
pub(super) struct ReadAhead {
    /// The end of the sequential run.
    position: u64,
    sequential_bytes: u64,
    requested_to: u64,
    tasks: JoinSet<()>,
    /// Closes when the last batch has ended.
    last_batch: Option<oneshot::Receiver<()>>,
}

impl ReadAhead {
    pub fn on_read(&mut self, source: &Source, range: &Range<u64>) {
        if range.is_empty() {
            return;
        }
        while self.tasks.try_join_next().is_some() {}
        if range.start.abs_diff(self.position) > REORDER_BYTES_MAX {
            self.tasks.abort_all();
            (self.position, self.sequential_bytes, self.requested_to) = (range.start, 0, 0);
        }
        // Only progress counts, so repeated reads of one region start nothing.
        self.sequential_bytes += range.end.saturating_sub(self.position.max(range.start));
        self.position = self.position.max(range.end);
        self.requested_to = self.requested_to.max(self.position);
        if self.sequential_bytes < SEQUENTIAL_BYTES_MIN || !*source.shared.online.borrow() {
            return;
        }
        // A small or full cache would evict a large batch before it is read.
        let fitting = source.shared.cache.unpinned_capacity() / (4 * BATCHES_AHEAD);
        let batch = self.sequential_bytes.min(fitting).clamp(BATCH_BYTES_MIN, BATCH_BYTES_MAX);
        while self.requested_to < source.file.bytes
            && self.requested_to - self.position <= (BATCHES_AHEAD - 1) * batch
        {
            let Ok(permit) = source.shared.read_ahead_permits.clone().try_acquire_owned() else { return };
            let ahead = self.requested_to..self.requested_to.saturating_add(batch).min(source.file.bytes);
            self.requested_to = ahead.end;
            let (source, (running, ended)) = (source.clone(), oneshot::channel());
            // Large batches take turns, so that chunks arrive in order and are still in memory when they are read.
            let before = self.last_batch.replace(ended).filter(|_| batch == BATCH_BYTES_MAX);
            self.tasks.spawn(async move {
                if let Some(before) = before {
                    before.await.ok();
                }
                // The reader fetches what is missing, and reports the error if it lasts.
                if let Err(error) = fetch_range(&source, ahead).await {
                    tracing::debug!(%error, "read-ahead failed");
                }
                drop((permit, running));
            });
        }
    }
}

async fn fetch_range(source: &Source, range: Range<u64>) -> Result<()> {
    let spans = source.spans(&range).await?;
    source.prefetch(&spans).await
}
