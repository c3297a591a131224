//! A member's record of what changed recently, in memory. With it, an idle follower of the topology or of buckets costs the
//! same however large these are.

use holdfast_core::{
    ids::BucketId,
    kv::{Batch, KvError},
};
use holdfast_meta_raft_machine::{
    ask::Topology,
    changes::{self, BucketChanges, ChangeCursor, TopologyDigest, Touched},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};
use tokio::sync::Notify;

/// Buckets whose last change is remembered: some tens of megabytes. A reader that is behind the oldest reads everything.
const BUCKETS_MAX: usize = 500_000;

/// Which changes of a bucket count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BucketChange {
    /// It was created, configured or deleted.
    Configuration,
    /// That, or its versions, uploads, journal or shares changed.
    Any,
}

/// The entry that changed each bucket last.
#[derive(Default)]
struct BucketLog {
    by_bucket: BTreeMap<BucketId, u64>,
    by_index: BTreeSet<(u64, BucketId)>,
    /// Changes up to this entry may be forgotten.
    forgotten: u64,
}

impl BucketLog {
    fn note(&mut self, index: u64, buckets: BTreeSet<BucketId>) {
        for bucket in buckets {
            if let Some(before) = self.by_bucket.insert(bucket, index) {
                self.by_index.remove(&(before, bucket));
            }
            self.by_index.insert((index, bucket));
        }
        while self.by_index.len() > BUCKETS_MAX
            && let Some((index, bucket)) = self.by_index.pop_first()
        {
            self.by_bucket.remove(&bucket);
            self.forgotten = index;
        }
    }

    fn after(&self, index: u64) -> Option<Vec<BucketId>> {
        let later = self.by_index.range((index.saturating_add(1), BucketId(0))..);
        (index >= self.forgotten).then(|| later.map(|(_, bucket)| *bucket).collect())
    }
}

/// A topology that many readers share.
#[derive(Debug, Clone)]
pub struct SharedTopology {
    pub digest: TopologyDigest,
    pub topology: Arc<Topology>,
}

#[derive(Default)]
struct Record {
    cursor: ChangeCursor,
    configured: BucketLog,
    changed: BucketLog,
    /// Counts changes of the topology.
    topology_changes: u64,
    topology: Option<SharedTopology>,
}

/// The metadata thread writes it after each entry is in the state, and before the entry is acknowledged.
pub struct Changes {
    record: Mutex<Record>,
    advanced: Notify,
}

impl Changes {
    pub fn new(applied: u64) -> Self {
        let changes = Self { record: Mutex::default(), advanced: Notify::new() };
        changes.restart(applied);
        changes
    }

    fn record(&self) -> MutexGuard<'_, Record> {
        self.record.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The whole state was replaced by that of entry `index`.
    pub fn restart(&self, index: u64) {
        let mut record = self.record();
        let cursor = ChangeCursor { run: rand::random::<u64>().max(1), index };
        *record = Record { cursor, topology_changes: record.topology_changes + 1, ..Record::default() };
        drop(record);
        self.advanced.notify_waiters();
    }

    pub fn applied(&self, index: u64, batch: &Batch) {
        let Touched { topology, configured, changed } = Touched::by(batch);
        let mut record = self.record();
        record.cursor.index = index;
        record.configured.note(index, configured);
        record.changed.note(index, changed);
        if topology {
            record.topology_changes += 1;
            record.topology = None;
        }
        drop(record);
        self.advanced.notify_waiters();
    }

    /// Waits until an entry after `index` is applied.
    pub async fn applied_after(&self, index: u64) {
        loop {
            let advanced = self.advanced.notified();
            if self.record().cursor.index > index {
                return;
            }
            advanced.await;
        }
    }

    pub fn buckets(&self, kind: BucketChange, after: ChangeCursor) -> BucketChanges {
        let record = self.record();
        let log = match kind {
            BucketChange::Configuration => &record.configured,
            BucketChange::Any => &record.changed,
        };
        let buckets = (after.run == record.cursor.run).then(|| log.after(after.index)).flatten();
        BucketChanges { cursor: record.cursor, buckets }
    }

    /// The current topology. `read` is called only if it changed since the last call.
    pub fn topology(
        &self,
        read: impl FnOnce() -> Result<Topology, KvError>,
    ) -> Result<SharedTopology, KvError> {
        let changes_before = {
            let record = self.record();
            match &record.topology {
                Some(known) => return Ok(known.clone()),
                None => record.topology_changes,
            }
        };
        let topology = read()?;
        let shared = SharedTopology { digest: changes::digest(&topology), topology: Arc::new(topology) };
        let mut record = self.record();
        if record.topology_changes == changes_before {
            record.topology = Some(shared.clone());
        }
        Ok(shared)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[test]
    fn a_waiter_wakes_for_a_later_entry_or_snapshot() {
        let changes = Changes::new(5);
        assert!(changes.applied_after(4).now_or_never().is_some());
        let (mut near, mut far) = (changes.applied_after(5).boxed(), changes.applied_after(6).boxed());
        assert!((&mut near).now_or_never().is_none() && (&mut far).now_or_never().is_none());
        changes.applied(6, &Batch::default());
        assert!(near.now_or_never().is_some() && (&mut far).now_or_never().is_none());
        changes.restart(9);
        assert!(far.now_or_never().is_some());
    }

    #[test]
    fn a_reader_learns_each_changed_bucket_once_or_that_it_must_read_all() {
        let changes = Changes::new(5);
        let start = changes.buckets(BucketChange::Any, ChangeCursor::default());
        assert_eq!(start.buckets, None);
        let note = |index, buckets: &[u64]| {
            let mut record = changes.record();
            record.cursor.index = index;
            record.changed.note(index, buckets.iter().copied().map(BucketId).collect());
        };
        note(6, &[1, 2]);
        note(7, &[1]);
        let later = changes.buckets(BucketChange::Any, start.cursor);
        assert_eq!(later.buckets, Some(vec![BucketId(2), BucketId(1)]));
        assert_eq!(changes.buckets(BucketChange::Any, later.cursor).buckets, Some(Vec::new()));
        assert_eq!(changes.buckets(BucketChange::Configuration, start.cursor).buckets, Some(Vec::new()));
        note(8, &Vec::from_iter(10..9 + BUCKETS_MAX as u64));
        assert_eq!(changes.buckets(BucketChange::Any, start.cursor).buckets, None);
        assert!(changes.buckets(BucketChange::Any, later.cursor).buckets.is_some());
        changes.restart(8);
        assert_eq!(changes.buckets(BucketChange::Any, later.cursor).buckets, None);
    }

    #[test]
    fn a_topology_that_changed_while_it_was_read_is_not_kept() {
        let changes = Changes::new(1);
        let overtaken = changes.topology(|| {
            changes.restart(2);
            Ok(Topology::default())
        });
        let read = || changes.topology(|| Ok(Topology::default())).expect("a topology").topology;
        let current = read();
        assert!(
            !Arc::ptr_eq(&overtaken.expect("a topology").topology, &current)
                && Arc::ptr_eq(&current, &read())
        );
    }
}
