//! Scans that remember long runs of tombstones as [`EmptyRanges`], and skip them from then on.

use super::{Family, Snapshot, failed};
use holdfast_core::kv::{Batch, EmptyRanges, KvError, View, Visit};
use rocksdb::{PerfContext, PerfMetric};
use std::{
    ops::{ControlFlow, Range},
    sync::{Mutex, MutexGuard, PoisonError},
};

/// Tombstones in a row that are worth remembering. Skipping a range costs a new iterator.
const RUN_MIN: u64 = 128;

/// What a new iterator counts as, in tombstones. This makes scans merge ranges that no record separates any more.
const SEEK_COST: u64 = 32;

/// What all handles of one family share.
#[derive(Default)]
pub(super) struct Tombstones {
    empty: Mutex<EmptyRanges>,
    /// The range that is being checked for records; puts shorten it. Locked during each write, and before `empty`.
    candidate: Mutex<Option<Range<Vec<u8>>>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Tombstones {
    /// Takes the batch's puts out of the empty ranges, and then calls `write`.
    pub(super) fn writing<T>(&self, batch: &Batch, write: impl FnOnce() -> T) -> T {
        let mut candidate = lock(&self.candidate);
        let mut empty = lock(&self.empty);
        for (key, _) in batch.iter().filter(|(_, value)| value.is_some()) {
            empty.note_put(key);
            if let Some(range) = candidate.as_mut().filter(|range| *range.start <= *key && *key < *range.end)
            {
                range.end = key.to_vec();
            }
        }
        drop(empty);
        write()
    }
}

impl Family {
    /// Remembers `start..end` as empty, up to its first record in the newest state. Writes go on meanwhile.
    fn remember_empty(&self, start: &[u8], end: &[u8]) -> Result<(), KvError> {
        match &mut *lock(&self.tombstones.candidate) {
            Some(_) => return Ok(()),
            unused => *unused = Some(start.to_vec()..end.to_vec()),
        }
        let mut first = end.to_vec();
        let scanned = self.uncached_snapshot().scan(start, end, &mut |key, _| {
            first = key.to_vec();
            ControlFlow::Break(())
        });
        let mut candidate = lock(&self.tombstones.candidate);
        if let Some(range) = candidate.take().filter(|_| scanned.is_ok()) {
            lock(&self.tombstones.empty)
                .insert(range.start..range.end.min(first), self.database.db.latest_sequence_number());
        }
        scanned
    }
}

impl Snapshot<'_> {
    pub(super) fn scan_records(&self, start: &[u8], end: &[u8], visit: Visit<'_>) -> Result<(), KvError> {
        let (family, sequence, counters) =
            (self.family, self.snapshot.sequence_number(), PerfContext::default());
        let skipped = || counters.metric(PerfMetric::InternalDeleteSkippedCount);
        let part_from = |from: &[u8]| lock(&family.tombstones.empty).next_to_scan(from, end, sequence);
        let end_run = |start: &[u8], end: &[u8], cost: u64| match cost >= RUN_MIN && self.fills_cache {
            true => family.remember_empty(start, end),
            false => Ok(()),
        };
        // A run begins after the last record that was visited.
        let (mut run_start, mut skipped_before, mut seeks) = (start.to_vec(), skipped(), 0);
        let mut next = part_from(start);
        while let Some(part) = next {
            next = part_from(&part.end);
            let mut options = self.options();
            options.set_iterate_upper_bound(part.end);
            let mut iterator = family.database.db.raw_iterator_cf_opt(family.handle(), options);
            iterator.seek(part.start);
            while let Some((key, value)) = iterator.item() {
                end_run(&run_start, key, skipped() - skipped_before + seeks * SEEK_COST)?;
                if visit(key, value).is_break() {
                    return Ok(());
                }
                key.clone_into(&mut run_start);
                run_start.push(0);
                (skipped_before, seeks) = (skipped(), 0);
                iterator.next();
            }
            iterator.status().map_err(failed("scanning"))?;
            seeks += 1;
        }
        end_run(&run_start, end, skipped() - skipped_before + seeks * SEEK_COST)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rocks::{Database, tests::TUNING};
    use holdfast_core::kv::{Durability, Store, scan_prefix};

    fn write(family: &Family, numbers: Range<u32>, is_put: bool) {
        let mut batch = Batch::default();
        for key in numbers.map(|number| number.to_be_bytes().to_vec()) {
            if is_put { batch.put(key, Vec::new()) } else { batch.delete(key) }
        }
        family.write(&batch, Durability::Buffered).expect("a write");
    }

    /// The records that a scan finds, and the tombstones that it steps over.
    fn scan(view: &impl View) -> (usize, u64) {
        let mut counters = PerfContext::default();
        counters.reset();
        let records = scan_prefix(view, &[0], usize::MAX).expect("a scan").len();
        (records, counters.metric(PerfMetric::InternalDeleteSkippedCount))
    }

    #[test]
    fn scans_step_only_over_new_tombstones_in_either_order_of_deletion() {
        for ascending in [true, false] {
            let dir = tempfile::tempdir().expect("a temporary directory");
            let database = Database::open(dir.path(), &TUNING, &["a"]).expect("a database");
            let family = database.family("a");
            write(&family, 0..4000, true);
            let before = family.snapshot();
            for step in 0..20 {
                let from = 200 * if ascending { step } else { 19 - step };
                write(&family, from..from + 200, false);
                let left = 3800 - 200 * step as usize;
                assert_eq!([scan(&family), scan(&family.snapshot())], [(left, 400), (left, 0)]);
            }
            write(&database.family("a"), 2000..2010, true);
            assert_eq!([scan(&family), scan(&before)], [(10, 0), (4000, 0)]);
        }
    }

    #[test]
    fn a_put_is_found_while_another_thread_remembers_its_range() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let family = Database::open(dir.path(), &TUNING, &["a"]).expect("a database").family("a");
        write(&family, 0..1000, false);
        std::thread::scope(|scope| {
            let writer = scope.spawn(|| {
                for number in (0..3000).map(|round| round * 377 % 1000) {
                    write(&family, number..number + 1, true);
                    assert_eq!(scan(&family.uncached_snapshot()).0, 1);
                    write(&family, number..number + 1, false);
                }
            });
            while !writer.is_finished() {
                family.remember_empty(&[0], &[1]).expect("a scan");
            }
        });
    }
}
