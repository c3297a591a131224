//! Which entries are on the disk, which are pinned, and which to evict next. No I/O.

use crate::content::FileVersion;
use std::collections::{BinaryHeap, HashMap, HashSet};

/// Unpinned entries. This bounds the index to about 40 MiB, and is enough for 200 GB of average chunks.
const UNPINNED_MAX: usize = 800_000;

/// One pass over the index selects this many entries for eviction. A linked list would double the index's memory.
const CANDIDATES: usize = 8192;

const BLOCK_BYTES: u64 = 4096;

/// The space that an entry of this length takes.
pub(super) fn cost(length: u32) -> u64 {
    u64::from(length).max(1).next_multiple_of(BLOCK_BYTES)
}

/// An entry's place on the disk. Half of the hash is enough here, because reads verify all of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Slot {
    pub space_id: u64,
    pub hash: [u8; 16],
}

struct Unpinned {
    length: u32,
    last_used: u64,
}

struct Pinned {
    length: u32,
    references: u32,
    is_stored: bool,
}

#[derive(Default)]
pub(super) struct Index {
    unpinned: HashMap<Slot, Unpinned>,
    pinned: HashMap<Slot, Pinned>,
    /// The least recently used entries, oldest last. One that was used since it was selected is skipped.
    candidates: Vec<(u64, Slot)>,
    clock: u64,
    pub pinned_files: HashSet<FileVersion>,
    pub stored_bytes: u64,
    pub unpinned_bytes: u64,
    /// Counts pinned entries whether or not they are stored yet.
    pub pinned_bytes: u64,
}

impl Index {
    pub fn is_stored(&self, slot: Slot) -> bool {
        self.unpinned.contains_key(&slot) || self.pinned.get(&slot).is_some_and(|entry| entry.is_stored)
    }

    pub fn is_pinned(&self, slot: Slot) -> bool {
        self.pinned.contains_key(&slot)
    }

    pub fn touch(&mut self, slot: Slot) {
        if let Some(entry) = self.unpinned.get_mut(&slot) {
            self.clock += 1;
            entry.last_used = self.clock;
        }
    }

    pub fn insert(&mut self, slot: Slot, length: u32) {
        self.insert_used_at(slot, length, self.clock + 1);
    }

    pub fn insert_used_at(&mut self, slot: Slot, length: u32, last_used: u64) {
        self.remove(slot);
        self.clock = self.clock.max(last_used);
        if let Some(entry) = self.pinned.get_mut(&slot) {
            entry.is_stored = true;
            self.stored_bytes += cost(entry.length);
        } else {
            self.unpinned.insert(slot, Unpinned { length, last_used });
            self.stored_bytes += cost(length);
            self.unpinned_bytes += cost(length);
        }
    }

    /// Records that an entry is not on the disk, and returns the length that it had. Its pins stay.
    pub fn remove(&mut self, slot: Slot) -> Option<u32> {
        let length = if let Some(entry) = self.unpinned.remove(&slot) {
            self.unpinned_bytes -= cost(entry.length);
            entry.length
        } else {
            let entry = self.pinned.get_mut(&slot).filter(|entry| entry.is_stored)?;
            entry.is_stored = false;
            entry.length
        };
        self.stored_bytes -= cost(length);
        Some(length)
    }

    pub fn pin(&mut self, slot: Slot, length: u32) {
        if let Some(entry) = self.pinned.get_mut(&slot) {
            entry.references += 1;
            return;
        }
        // An entry of another length is torn.
        let is_stored = self.remove(slot) == Some(length);
        self.pinned.insert(slot, Pinned { length, references: 1, is_stored });
        self.pinned_bytes += cost(length);
        if is_stored {
            self.stored_bytes += cost(length);
        }
    }

    pub fn unpin(&mut self, slot: Slot) {
        let Some(entry) = self.pinned.get_mut(&slot) else { return };
        entry.references -= 1;
        if entry.references > 0 {
            return;
        }
        self.pinned_bytes -= cost(entry.length);
        let stored = self.remove(slot);
        self.pinned.remove(&slot);
        if let Some(length) = stored {
            self.insert(slot, length);
        }
    }

    /// Removes and returns the least recently used entry, if the cache takes more than `bytes` or has too many entries.
    pub fn evict_above(&mut self, bytes: u64) -> Option<Slot> {
        let is_over = self.unpinned_bytes + self.pinned_bytes > bytes || self.unpinned.len() > UNPINNED_MAX;
        if !is_over || self.unpinned.is_empty() {
            return None;
        }
        loop {
            let Some((last_used, slot)) = self.candidates.pop() else {
                self.select_candidates();
                continue;
            };
            if self.unpinned.get(&slot).is_some_and(|entry| entry.last_used == last_used) {
                assert!(!self.is_pinned(slot), "a pinned entry is never evicted");
                self.remove(slot);
                return Some(slot);
            }
        }
    }

    pub fn remove_space(&mut self, space_id: u64) {
        let slots = self.unpinned.keys().chain(self.pinned.keys());
        let slots: Vec<Slot> = slots.filter(|slot| slot.space_id == space_id).copied().collect();
        for slot in slots {
            self.remove(slot);
            if let Some(entry) = self.pinned.remove(&slot) {
                self.pinned_bytes -= cost(entry.length);
            }
        }
        self.pinned_files.retain(|file| file.space_id != space_id);
    }

    fn select_candidates(&mut self) {
        let mut oldest: BinaryHeap<(u64, Slot)> = BinaryHeap::new();
        for (slot, entry) in &self.unpinned {
            if oldest.len() < CANDIDATES {
                oldest.push((entry.last_used, *slot));
            } else if let Some(mut newest) = oldest.peek_mut()
                && entry.last_used < newest.0
            {
                *newest = (entry.last_used, *slot);
            }
        }
        self.candidates = oldest.into_sorted_vec();
        self.candidates.reverse();
    }
}
