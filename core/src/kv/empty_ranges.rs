//! Remembers key ranges without records, so that scans skip the tombstones in them.
//!
//! An LSM tree keeps a tombstone for each deleted key until a compaction drops it, and a scan steps over each one.

use std::{
    collections::BTreeMap,
    ops::{Bound, Range},
};

/// Bounds the memory. The oldest range is forgotten first.
const RANGES_MAX: usize = 4096;

/// Disjoint ranges. Each is empty in every state of a store from its sequence number on.
#[derive(Debug, Default)]
pub struct EmptyRanges {
    by_end: BTreeMap<Vec<u8>, Empty>,
}

#[derive(Debug)]
struct Empty {
    start: Vec<u8>,
    since: u64,
    /// Whether a put has moved this bound. A piece between two puts is forgotten, so refilling a range leaves only two.
    start_moved: bool,
    end_moved: bool,
}

impl EmptyRanges {
    fn ending_after(&self, key: &[u8]) -> impl Iterator<Item = (&Vec<u8>, &Empty)> {
        self.by_end.range::<[u8], _>((Bound::Excluded(key), Bound::Unbounded))
    }

    /// Removes the first range that has keys from `first` to `last`, both included.
    fn take(&mut self, first: &[u8], last: &[u8]) -> Option<(Vec<u8>, Empty)> {
        let end = self.ending_after(first).next().filter(|(_, empty)| *empty.start <= *last)?.0.clone();
        self.by_end.remove_entry(&end)
    }

    /// Adds a range that is empty in the newest state, whose sequence number is `since`.
    pub fn insert(&mut self, Range { mut start, mut end }: Range<Vec<u8>>, since: u64) {
        if self.next_to_scan(&start, &end, since).is_none() {
            return;
        }
        while let Some((other_end, other)) = self.take(&start, &end) {
            (start, end) = (start.min(other.start), end.max(other_end));
        }
        while self.by_end.len() >= RANGES_MAX
            && let Some((oldest, _)) = self.by_end.iter().min_by_key(|(_, empty)| empty.since)
        {
            let oldest = oldest.clone();
            self.by_end.remove(&oldest);
        }
        self.by_end.insert(end, Empty { start, since, start_moved: false, end_moved: false });
    }

    /// Must be called before a put of `key` becomes visible.
    pub fn note_put(&mut self, key: &[u8]) {
        let Some((end, empty)) = self.take(key, key) else { return };
        let next = [key, &[0]].concat();
        if !empty.end_moved && next < end {
            self.by_end.insert(end, Empty { start: next, start_moved: true, ..empty });
        }
        if !empty.start_moved && *empty.start < *key {
            self.by_end.insert(key.to_vec(), Empty { end_moved: true, ..empty });
        }
    }

    /// The first part of `start..end` that may have records in the state with this sequence number.
    pub fn next_to_scan(&self, start: &[u8], end: &[u8], sequence: u64) -> Option<Range<Vec<u8>>> {
        let mut from = start;
        let overlapping = self.ending_after(start).take_while(|(_, empty)| *empty.start < *end);
        for (empty_end, empty) in overlapping.filter(|(_, empty)| empty.since <= sequence) {
            if *from < *empty.start {
                return Some(from.to_vec()..empty.start.clone());
            }
            from = empty_end;
        }
        (from < end).then(|| from.to_vec()..end.to_vec())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{collection::vec, prelude::*};
    use std::collections::BTreeSet;

    #[test]
    fn the_number_of_ranges_is_bounded() {
        let mut ranges = EmptyRanges::default();
        ranges.insert(vec![0]..vec![99], 0);
        (10..50).for_each(|key| ranges.note_put(&[key]));
        assert_eq!(ranges.next_to_scan(&[0], &[99], 0), Some(vec![10]..vec![49, 0]));
        for [high, low] in (0..RANGES_MAX as u16).map(u16::to_be_bytes) {
            ranges.insert(vec![100, high, low, 1]..vec![100, high, low, 2], 1);
        }
        assert_eq!(ranges.by_end.len(), RANGES_MAX);
    }

    proptest! {
        #[test]
        fn no_state_ever_misses_a_record(steps in vec((0..4, vec(0u8..4, 0..3), vec(0u8..5, 0..3)), 0..60)) {
            let (mut ranges, mut keys, mut states) = (EmptyRanges::default(), BTreeSet::new(), Vec::new());
            for (now, (step, key, end)) in (0..).zip(steps) {
                match step {
                    0 | 1 => {
                        ranges.note_put(&key);
                        keys.insert(key);
                    }
                    2 => keys.retain(|other| *other < key || *other >= end),
                    _ => {
                        let end = keys.range(key.clone()..).next().unwrap_or(&end).min(&end);
                        ranges.insert(key.clone()..end.clone(), now);
                        prop_assert_eq!(ranges.next_to_scan(&key, end, now), None);
                    }
                }
                states.push(keys.clone());
                for (sequence, state) in (0..).zip(&states) {
                    let (mut from, mut found) = (Vec::new(), 0);
                    while let Some(part) = ranges.next_to_scan(&from, &[9], sequence) {
                        found += state.range(part.clone()).count();
                        from = part.end;
                    }
                    prop_assert_eq!(found, state.len());
                }
            }
        }
    }
}
