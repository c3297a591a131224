//! Tracks roughly how many bytes follow each entry of the log, so that the log can be bounded by size.

use std::collections::VecDeque;

/// Bytes between two marks.
const STEP: u64 = 256 << 10;

/// What an entry takes beside its data.
const OVERHEAD: u64 = 64;

#[derive(Debug, Default)]
pub(crate) struct Sizes {
    /// Bytes of all entries that were ever added.
    total: u64,
    /// An entry, and the total after it.
    marks: VecDeque<(u64, u64)>,
}

impl Sizes {
    /// Adds an entry, which replaces those from its index on.
    pub fn add(&mut self, index: u64, data_bytes: usize) {
        while self.marks.pop_back_if(|(marked, _)| *marked >= index).is_some() {}
        self.total += data_bytes as u64 + OVERHEAD;
        if self.marks.back().is_none_or(|(_, total)| self.total >= total + STEP) {
            self.marks.push_back((index, self.total));
        }
    }

    pub fn compacted(&mut self, index: u64) {
        while self.marks.pop_front_if(|(marked, _)| *marked < index).is_some() {}
    }

    /// The last marked entry after which more than `bytes` follow, or 0.
    pub fn older_than(&self, bytes: u64) -> u64 {
        let older = self.marks.partition_point(|(_, total)| self.total - total > bytes);
        older.checked_sub(1).map_or(0, |at| self.marks[at].0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_bytes_are_kept_also_after_the_tail_was_replaced() {
        let (mut sizes, entry) = (Sizes::default(), (STEP - OVERHEAD) as usize);
        (1..=100).for_each(|index| sizes.add(index, entry));
        assert_eq!([sizes.older_than(10 * STEP), sizes.older_than(100 * STEP)], [89, 0]);
        sizes.add(51, entry);
        assert!(sizes.older_than(0) <= 50);
        sizes.compacted(60);
        assert_eq!(sizes.older_than(0), 0);
    }
}
