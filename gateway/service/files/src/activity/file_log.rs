//! Collects the entries of the file log in memory, and stores them in batches. No request waits for the metadata.

use crate::Files;
use holdfast_gateway_bucket::{BucketView, Result};
use holdfast_meta_raft_machine::{
    ask::FileLogStateNow,
    cluster_version::FILE_LOG,
    command::{Command, FileLogChange},
    records::{FileBatch, FileEvent, FileOrigin},
};
use std::{
    collections::{BTreeMap, HashSet, VecDeque},
    hash::{BuildHasher, Hash, RandomState},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

/// Bytes of waiting entries. One account gets at most half of the room that the others leave.
const QUEUE_BYTES_MAX: usize = 32 << 20;

/// The memory of an event and of an origin, without the event's keys.
const EVENT_BYTES: usize = 80;
const ORIGIN_BYTES: usize = 512;

/// A metadata command takes no further batch once it has this size, so that it delays no other for long.
const COMMAND_BYTES: usize = 256 << 10;

/// Repeated reads of a version make one entry for at least this long, and at most twice as long.
const READ_WINDOW_MS: u64 = 5 * 60 * 1000;

/// Reads that one window remembers. More start the next window early.
const READS_MAX: usize = 100_000;

#[derive(Default)]
pub(crate) struct FileLog {
    queue: Mutex<Queue>,
    reads: Mutex<RecentReads>,
    hasher: RandomState,
    /// Batches that were taken from the queue and are not stored yet.
    unsent: tokio::sync::Mutex<VecDeque<FileBatch>>,
}

#[derive(Default)]
struct Queue {
    events: BTreeMap<FileOrigin, (Arc<BucketView>, Vec<FileEvent>)>,
    room: Room,
    dropped: u64,
}

/// Shares the queue's memory between accounts.
#[derive(Default)]
struct Room {
    bytes: usize,
    of_account: BTreeMap<String, usize>,
}

impl Room {
    fn take(&mut self, account: String, bytes: usize) -> bool {
        let own = self.of_account.entry(account).or_default();
        let fits = self.bytes + *own + 2 * bytes <= QUEUE_BYTES_MAX;
        if fits {
            *own += bytes;
            self.bytes += bytes;
        }
        fits
    }
}

/// Hashes of the reads in this window and in the one before.
#[derive(Default)]
struct RecentReads {
    window: u64,
    current: HashSet<u64>,
    previous: HashSet<u64>,
}

impl RecentReads {
    fn contains(&mut self, read: u64, now_ms: u64) -> bool {
        let window = now_ms / READ_WINDOW_MS;
        if window != self.window || self.current.len() >= READS_MAX {
            self.previous = std::mem::take(&mut self.current);
            if window.abs_diff(self.window) > 1 {
                self.previous = HashSet::new();
            }
            self.window = window;
        }
        self.current.contains(&read) || self.previous.contains(&read)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn bytes_of(events: &[FileEvent]) -> usize {
    events.iter().map(|event| EVENT_BYTES + event.key.len() + event.to.as_ref().map_or(0, Vec::len)).sum()
}

impl FileLog {
    /// Queues events. Returns false if they were dropped.
    pub(crate) fn push(&self, bucket: &Arc<BucketView>, origin: &FileOrigin, events: Vec<FileEvent>) -> bool {
        let (account, bytes) = (origin.account(), bytes_of(&events));
        let mut queue = lock(&self.queue);
        let bytes = if queue.events.contains_key(origin) { bytes } else { bytes + ORIGIN_BYTES };
        if !queue.room.take(account, bytes) {
            queue.dropped += events.len() as u64;
            return false;
        }
        queue.events.entry(origin.clone()).or_insert_with(|| (bucket.clone(), Vec::new())).1.extend(events);
        true
    }

    /// Queues a read, unless the same origin has recently read the same version.
    pub(crate) fn push_read(
        &self,
        bucket: &Arc<BucketView>,
        origin: &FileOrigin,
        event: FileEvent,
        version: impl Hash,
    ) {
        let read = self.hasher.hash_one((origin, event.action, &event.key, version));
        let mut reads = lock(&self.reads);
        if !reads.contains(read, event.time_ms) && self.push(bucket, origin, vec![event]) {
            reads.current.insert(read);
        }
    }
}

impl Files {
    /// Stores the waiting entries of the file log, and shows each batch to `forward` once. Call it every few seconds,
    /// and before stopping. What cannot be stored now waits for the next call.
    pub async fn flush_log(&self, forward: impl Fn(&BucketView, &FileBatch) + Send + Sync) {
        let log = &self.0.log;
        let mut unsent = log.unsent.lock().await;
        let is_behind = self.store_batches(&mut unsent).await.is_err();
        let Queue { events, dropped, .. } = std::mem::take(&mut *lock(&log.queue));
        let mut dropped = dropped;
        let mut waiting: usize = unsent.iter().map(|batch| ORIGIN_BYTES + bytes_of(&batch.events)).sum();
        for (origin, (bucket, events)) in events {
            for events in events.chunks(FileBatch::EVENTS_MAX) {
                let batch = FileBatch { origin: origin.clone(), events: events.to_vec() };
                forward(&bucket, &batch);
                waiting += ORIGIN_BYTES + bytes_of(events);
                if is_behind && waiting > QUEUE_BYTES_MAX {
                    dropped += events.len() as u64;
                } else {
                    unsent.push_back(batch);
                }
            }
            tokio::task::yield_now().await;
        }
        if dropped > 0 {
            self.gateway().engine.metrics().file_log_dropped.inc_by(dropped);
            tracing::warn!(dropped, "file log entries dropped: the queue is full");
        }
        if !is_behind && let Err(error) = self.store_batches(&mut unsent).await {
            tracing::warn!(%error, "cannot store file log entries: they wait in memory");
        }
        drop(unsent);
        self.flush_link_use(None).await;
    }

    async fn store_batches(&self, batches: &mut VecDeque<FileBatch>) -> Result<()> {
        let gateway = self.gateway();
        if batches.is_empty() {
            return Ok(());
        }
        if gateway.is_before(FILE_LOG).await? || !gateway.meta().ask(FileLogStateNow {}).await?.enabled {
            batches.clear();
        }
        while !batches.is_empty() {
            let (mut some, mut bytes) = (Vec::new(), 0);
            while let Some(batch) = batches.get(some.len()).filter(|_| bytes < COMMAND_BYTES) {
                bytes += ORIGIN_BYTES + bytes_of(&batch.events);
                some.push(batch.clone());
            }
            let count = some.len();
            gateway.engine.run(Command::FileLog(FileLogChange::Append(some))).await?;
            batches.drain(..count);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_busy_account_leaves_room_for_others() {
        let mut room = Room::default();
        let taken = (0..64).filter(|_| room.take("user:bob".to_owned(), 1 << 20)).count();
        assert_eq!(taken, 16);
        assert!(room.take("user:ann".to_owned(), 1 << 20));
    }

    #[test]
    fn a_read_is_remembered_for_two_windows() {
        for (later_ms, expected) in [(0, true), (READ_WINDOW_MS, true), (2 * READ_WINDOW_MS, false)] {
            let mut reads = RecentReads::default();
            reads.current.insert(7);
            assert_eq!(reads.contains(7, later_ms), expected);
        }
    }
}
