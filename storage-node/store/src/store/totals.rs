//! The bytes in use in each segment. They are saved in the index together with each change of its shards, so opening a
//! store reads one record for each segment, and none for each shard.

use crate::disk::SegmentId;
use holdfast_core::{
    codec,
    kv::{Batch, KvError, View, scan_prefix},
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

const TOTALS: &[u8] = b"t";
const SHARD_COUNT: &[u8] = b"c";

/// The use of one segment.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Room {
    /// Saved in the segment's own record.
    #[serde(skip)]
    pub generation: u64,
    /// Bytes of records that the index names.
    pub live: u64,
    /// Bytes up to its last record.
    pub end: u64,
    /// Bytes given back as holes.
    pub punched: u64,
    /// Offset and length of deleted records whose bytes are still allocated.
    pub holes: Vec<(u64, u64)>,
}

impl Room {
    fn allocated(&self) -> u64 {
        self.end.saturating_sub(self.punched)
    }
}

#[derive(Serialize, Deserialize)]
enum RoomVersions {
    V1(Room),
}

/// The use of all segments of a store.
#[derive(Debug, Default)]
pub(super) struct Totals {
    rooms: BTreeMap<SegmentId, Room>,
    live: u64,
    allocated: u64,
    pub shards: u64,
    with_holes: BTreeSet<SegmentId>,
    /// Segments that changed since the last [`Totals::save`].
    unsaved: BTreeSet<SegmentId>,
}

fn key(segment: SegmentId) -> Vec<u8> {
    [TOTALS, &segment.0.to_be_bytes()].concat()
}

/// The segment that a key of one letter and a number names.
pub(super) fn segment_of(key: &[u8]) -> Result<SegmentId, KvError> {
    let number = key.get(1..).and_then(|number| number.try_into().ok()).map(u32::from_be_bytes);
    number.map(SegmentId).ok_or_else(|| KvError::Storage("a segment's key is damaged".to_owned()))
}

impl Totals {
    pub fn load(index: &impl View) -> Result<Self, KvError> {
        let count = index.get(SHARD_COUNT)?.map(|bytes| codec::decode("the number of shards", &bytes));
        let mut totals = Self { shards: count.transpose()?.unwrap_or(0), ..Self::default() };
        for (key, value) in scan_prefix(index, TOTALS, usize::MAX)? {
            let RoomVersions::V1(saved) = codec::decode("a segment's totals", &value)?;
            totals.update(segment_of(&key)?, |room| *room = saved);
        }
        totals.unsaved.clear();
        Ok(totals)
    }

    /// Adds the changes since the last call to `batch`.
    pub fn save(&mut self, batch: &mut Batch) {
        for segment in std::mem::take(&mut self.unsaved) {
            if let Some(room) = self.rooms.get(&segment) {
                batch.put(key(segment), codec::encode(&RoomVersions::V1(room.clone())));
            }
        }
        batch.put(SHARD_COUNT.to_vec(), codec::encode(&self.shards));
    }

    /// Adds the removal of a segment's saved totals to `batch`. A segment without totals is empty.
    pub fn erase(segment: SegmentId, batch: &mut Batch) {
        batch.delete(key(segment));
    }

    pub fn get(&self, segment: SegmentId) -> Option<&Room> {
        self.rooms.get(&segment)
    }

    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (SegmentId, &Room)> {
        self.rooms.iter().map(|(segment, room)| (*segment, room))
    }

    /// Changes a segment, and adds it if it is unknown.
    pub fn update(&mut self, segment: SegmentId, change: impl FnOnce(&mut Room)) {
        let room = self.rooms.entry(segment).or_default();
        let (live, allocated) = (room.live, room.allocated());
        change(room);
        self.live = self.live - live + room.live;
        self.allocated = self.allocated - allocated + room.allocated();
        match room.holes.is_empty() {
            true => self.with_holes.remove(&segment),
            false => self.with_holes.insert(segment),
        };
        self.unsaved.insert(segment);
    }

    /// Sets the generation of a segment that was loaded, and adds the segment if it has no totals.
    pub fn set_generation(&mut self, segment: SegmentId, generation: u64) {
        self.rooms.entry(segment).or_default().generation = generation;
    }

    pub fn remove(&mut self, segment: SegmentId) {
        self.update(segment, |room| *room = Room::default());
        self.rooms.remove(&segment);
    }

    /// A segment with deleted records whose bytes are still allocated.
    pub fn next_with_holes(&self) -> Option<SegmentId> {
        self.with_holes.first().copied()
    }

    pub fn live(&self) -> u64 {
        self.live
    }

    pub fn allocated(&self) -> u64 {
        self.allocated
    }
}
