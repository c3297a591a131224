//! Keeps rebuilds and moves from crowding out a disk's clients. However many hosts ask, the disk gets one background read
//! at a time, which lets clients' reads go first, and few background writes.

use crate::{Device, Operation, PATIENCE, QUEUE, WAITING_MAX};
use holdfast_storage_node_store::{PRELOAD_YIELDS, ShardError, ShardId, WriteClass};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{
    sync::{Mutex, OwnedSemaphorePermit, Semaphore},
    time::timeout,
};

/// How long a preload is waited for. A busy disk needs a few seconds for those that are before it.
pub const PRELOAD_PATIENCE: Duration = Duration::from_secs(10);

/// A read that hung must not make the next one wait as long.
const READ_COUNTED_MAX: Duration = Duration::from_millis(50);

/// Background shards in the queue of the writing thread. They alone never make a disk count as backed up.
const WRITES_MAX: usize = QUEUE / 4;

/// Compaction that frees room has slots of its own, because a rebuild may be waiting for that room.
const RECLAIMS_MAX: usize = QUEUE / 8;

#[derive(Clone)]
pub(crate) struct BackgroundSlots {
    /// Held by the preload that runs. It has the time that the last background read took.
    reads: Arc<Mutex<Duration>>,
    writes: Arc<Semaphore>,
    reclaims: Arc<Semaphore>,
}

impl BackgroundSlots {
    pub fn new() -> Self {
        let [writes, reclaims] = [WRITES_MAX, RECLAIMS_MAX].map(|slots| Arc::new(Semaphore::new(slots)));
        Self { reads: Arc::default(), writes, reclaims }
    }

    /// Clients' writes need no slot.
    pub async fn for_write(&self, class: WriteClass) -> Result<Option<OwnedSemaphorePermit>, ShardError> {
        let slots = match class {
            WriteClass::User => return Ok(None),
            WriteClass::Maintenance => &self.writes,
            WriteClass::Reclaim => &self.reclaims,
        };
        let slot = timeout(PATIENCE, slots.clone().acquire_owned()).await;
        slot.ok().and_then(Result::ok).map(Some).ok_or_else(busy)
    }
}

fn busy() -> ShardError {
    ShardError::Unreachable("its disk is busy with other background work".to_owned())
}

impl Device {
    /// Loads shards into the page cache, with as few seeks as their places allow.
    ///
    /// # Errors
    /// If the index fails, or the disk takes too long.
    pub async fn preload(self: &Arc<Self>, ids: Vec<ShardId>) -> Result<(), ShardError> {
        let slot = self.background.reads.clone().lock_owned();
        let mut last_read = timeout(PRELOAD_PATIENCE, slot).await.map_err(|_| busy())?;
        let load = move |device: &Self| {
            let monitor = &device.metrics.monitor;
            for extent in device.noticed(monitor.track(|| device.store.extents(&ids)))? {
                device.wait_for_other_reads(*last_read * PRELOAD_YIELDS);
                let start = Instant::now();
                monitor.track(|| device.store.preload(extent));
                *last_read = start.elapsed().min(READ_COUNTED_MAX);
                // The reads that follow come from the cache, and say nothing about the disk.
                monitor.record(Operation::Read, extent.len as usize, start.elapsed());
                device.metrics.load.reads.record(0, start.elapsed());
                device.seeks.record(start.elapsed());
            }
            Ok(())
        };
        self.blocking(load).await
    }

    /// Blocks while any thread but the caller's waits for the disk, for `patience` at most.
    fn wait_for_other_reads(&self, patience: Duration) {
        let start = Instant::now();
        while self.waiting.available_permits() < WAITING_MAX - 1 && start.elapsed() < patience {
            std::thread::sleep(Duration::from_micros(250));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn compaction_that_frees_room_does_not_wait_for_a_rebuild() {
        let (slots, mut held) = (BackgroundSlots::new(), Vec::new());
        for _ in 0..WRITES_MAX {
            held.push(slots.for_write(WriteClass::Maintenance).await.expect("a slot"));
        }
        let is_granted = async |class| timeout(Duration::ZERO, slots.for_write(class)).await.is_ok();
        assert!(!is_granted(WriteClass::Maintenance).await);
        assert!(is_granted(WriteClass::Reclaim).await);
    }
}
