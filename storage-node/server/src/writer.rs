//! The thread that writes to a device. The shards of a batch share one flush, and none is acknowledged before it.

use crate::{DeviceMetrics, FsStore, Health, linger::Linger, publish_usage, slowness::Operation};
use crossbeam_channel::Receiver;
use holdfast_storage_node_store::{PutShard, ShardError};
use std::{
    collections::VecDeque,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};
use tokio::sync::{OwnedSemaphorePermit, oneshot};

/// Shards, and bytes of them, that share a sync at most: a bound on how long the first one waits.
const BATCH_SHARDS: usize = 64;
const BATCH_BYTES: usize = 32 << 20;

/// When a shard is made durable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Flush {
    Now,
    /// Another shard follows soon. The disk writes this one at once, and waits briefly to flush both.
    Deferred,
}

pub struct Answer {
    pub sender: oneshot::Sender<Result<(), ShardError>>,
    /// A background write keeps its slot until it is done, also if its caller has gone.
    pub _slot: Option<OwnedSemaphorePermit>,
}

pub struct Put {
    pub shard: PutShard,
    pub flush: Flush,
    pub answer: Answer,
}

/// The shards for one flush. A batch stays open while all of them are deferred.
struct Batch<'a> {
    queue: &'a Receiver<Put>,
    unwritten: VecDeque<Put>,
    /// In the order in which the shards were written.
    answers: Vec<Answer>,
    bytes: usize,
    is_urgent: bool,
    /// The time that it may wait for more shards, and the time that it has waited.
    linger: Duration,
    idle: Duration,
}

impl<'a> Batch<'a> {
    fn new(first: Put, queue: &'a Receiver<Put>, linger: Duration) -> Self {
        let mut batch = Self {
            queue,
            unwritten: VecDeque::new(),
            answers: Vec::new(),
            bytes: 0,
            is_urgent: false,
            linger,
            idle: Duration::ZERO,
        };
        batch.add_with_queued(Some(first));
        batch
    }

    fn has_room(&self) -> bool {
        self.answers.len() + self.unwritten.len() < BATCH_SHARDS && self.bytes < BATCH_BYTES
    }

    fn add_with_queued(&mut self, mut next: Option<Put>) {
        while let Some(put) = next {
            self.bytes += put.shard.payload.len();
            self.is_urgent |= put.flush == Flush::Now;
            self.unwritten.push_back(put);
            next = if self.has_room() { self.queue.try_recv().ok() } else { None };
        }
        // An upload's packs share a placement group. Side by side, they are read with one seek.
        self.unwritten.make_contiguous().sort_by_key(|put| put.shard.id.pack.pg());
    }
}

impl Iterator for Batch<'_> {
    type Item = PutShard;

    fn next(&mut self) -> Option<PutShard> {
        if self.unwritten.is_empty() && !self.is_urgent && self.has_room() {
            let start = Instant::now();
            self.add_with_queued(self.queue.recv_timeout(self.linger.saturating_sub(self.idle)).ok());
            self.idle += start.elapsed();
        }
        let put = self.unwritten.pop_front()?;
        self.answers.push(put.answer);
        Some(put.shard)
    }
}

/// Marks a device as failed where the thread that writes to it panics.
struct FailsOnPanic<'a>(&'a AtomicBool);

impl Drop for FailsOnPanic<'_> {
    fn drop(&mut self) {
        if thread::panicking() {
            self.0.store(true, Ordering::Release);
        }
    }
}

/// Writes what waits, a batch a sync, until all senders are gone.
pub(crate) fn write_batches(
    store: &FsStore,
    queue: &Receiver<Put>,
    metrics: &DeviceMetrics,
    health: &Health,
) {
    // However this ends while others may still want to write, the device must be opened anew.
    let _failed = FailsOnPanic(&health.failed);
    let mut linger = Linger::default();
    while let Ok(first) = queue.recv() {
        let probe_failed = |error: std::io::Error| {
            if let error @ ShardError::Disk(_) = error.into() {
                health.take_out_of_service(&error);
            }
        };
        let wait = match first.flush {
            Flush::Deferred => metrics.monitor.track(|| linger.of(&health.dir, probe_failed)),
            Flush::Now => Duration::ZERO,
        };
        let (start, mut batch) = (Instant::now(), Batch::new(first, queue, wait));
        let stored = metrics.monitor.track(|| store.put_each(&mut batch));
        let Batch { unwritten, answers, bytes, idle, .. } = batch;
        match stored {
            Ok(results) => {
                let busy = start.elapsed().saturating_sub(idle);
                metrics.put_seconds.observe(busy.as_secs_f64());
                metrics.put_bytes.inc_by(bytes as u64);
                metrics.put_batches.inc();
                metrics.load.writes.record(bytes, busy);
                metrics.monitor.record(Operation::Write { shards: answers.len() as u32 }, bytes, busy);
                publish_usage(store, metrics, health);
                // Whoever opens it anew begins behind the place that cannot be written.
                let broken = results.iter().find_map(|result| match result {
                    Err(error @ ShardError::Disk(_)) => Some(error),
                    Ok(()) | Err(_) => None,
                });
                let is_broken = broken.inspect(|error| health.take_out_of_service(error)).is_some();
                for (answer, result) in answers.into_iter().zip(results) {
                    if result.is_err() {
                        metrics.put_errors.inc();
                    }
                    // Nobody may be waiting any more: the pack was acknowledged without this shard.
                    let _unheard = answer.sender.send(result);
                }
                if is_broken {
                    return;
                }
            }
            // A sync or the index failed. Dropping the answers fails every shard of the batch.
            Err(error) => {
                metrics.put_errors.inc_by((answers.len() + unwritten.len()) as u64);
                health.take_out_of_service(&error);
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Flush::*, *};
    use holdfast_core::ids::{Epoch, PackId};
    use holdfast_storage_node_store::{ShardId, WriteClass};

    fn put(flush: Flush) -> Put {
        let id = ShardId { pack: PackId([1; 16]), index: 0 };
        let shard = PutShard { id, epoch: Epoch(1), class: WriteClass::User, now_ms: 1, payload: "x".into() };
        Put { shard, flush, answer: Answer { sender: oneshot::channel().0, _slot: None } }
    }

    #[test]
    fn a_batch_ends_with_an_urgent_shard_a_pause_or_its_limit() {
        let cases: [(&[Flush], usize); 4] = [
            (&[Now, Deferred], 1),
            (&[Deferred, Deferred, Now, Deferred], 3),
            (&[Deferred, Deferred], 2),
            (&[Deferred; 100], BATCH_SHARDS),
        ];
        for (flushes, expected) in cases {
            let (sender, queue) = crossbeam_channel::unbounded();
            let mut puts = flushes.iter().copied().map(put);
            let batch = Batch::new(puts.next().expect("a shard"), &queue, Duration::from_millis(1));
            // Each shard arrives while the one before it is written.
            let arrive = |_: &PutShard| puts.next().into_iter().for_each(|put| drop(sender.send(put)));
            assert_eq!(batch.inspect(arrive).count(), expected, "{flushes:?}");
        }
    }
}
