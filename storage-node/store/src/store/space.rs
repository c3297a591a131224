//! How space comes back: deleted shards leave holes, and empty segments are used again or removed.

use super::{
    Allocator, Located, Place, Prezero, Room, SPARE_SEGMENTS, ShardError, ShardId, ShardStore, Totals,
    segment_key, shard_key,
};
use crate::{
    disk::{Disk, SegmentId},
    record::record_bytes,
};
use holdfast_core::kv::{Batch, Durability, Store};
use std::collections::{BTreeMap, BTreeSet};

/// Holes that one call of [`ShardStore::maintain`] punches. Writes wait meanwhile, and a long call looks like a hung disk.
pub(super) const HOLES_PER_CALL: usize = 1024;

/// What freeing a whole segment counts as, in holes. It syncs the index.
const SEGMENT_COST: usize = 32;

impl Allocator {
    /// The index names this record no more.
    pub(super) fn release(&mut self, located: &Located) {
        self.deleted = true;
        self.totals.shards = self.totals.shards.saturating_sub(1);
        if let Place::Segment { segment, generation, offset } = located.place {
            let len = record_bytes(located.len as usize);
            self.totals.update(segment, |room| {
                room.live = room.live.saturating_sub(len);
                if room.generation == generation {
                    room.holes.push((offset, len));
                }
            });
        }
    }
}

impl<D: Disk, S: Store> ShardStore<D, S> {
    /// Forgets shards. A crash may bring them back until [`ShardStore::maintain`], which also gives their space back.
    ///
    /// # Errors
    /// Where the index fails.
    pub fn delete(&self, ids: &[ShardId]) -> Result<(), ShardError> {
        let mut allocator = self.allocator();
        allocator.check_in_service()?;
        let mut gone: BTreeMap<ShardId, Located> = BTreeMap::new();
        let mut batch = Batch::default();
        for &id in ids {
            if let Some(located) = self.locate(id)? {
                batch.delete(shard_key(id));
                gone.insert(id, located);
            }
        }
        if gone.is_empty() {
            return Ok(());
        }
        let segment_of = |located: &Located| match located.place {
            Place::Segment { segment, .. } => Some(segment),
            Place::Small(_) => None,
        };
        let segments: BTreeSet<SegmentId> = gone.values().filter_map(segment_of).collect();
        let room_of = |segment| (segment, allocator.totals.get(segment).cloned().unwrap_or_default());
        let before: Vec<(SegmentId, Room)> = segments.into_iter().map(room_of).collect();
        let shards = allocator.totals.shards;
        gone.values().for_each(|located| allocator.release(located));
        allocator.totals.save(&mut batch);
        let written = self.index.write(&batch, Durability::Buffered);
        if written.is_err() {
            // What the index still names is alive, and its space must not be given away.
            allocator.totals.shards = shards;
            before
                .into_iter()
                .for_each(|(segment, old)| allocator.totals.update(segment, |room| *room = old));
        }
        Ok(written?)
    }

    /// Gives the space of deleted shards back to the file system: empty segments are kept for reuse or removed, others
    /// get holes. An idle active segment that is partly dead is sealed first. After many deletions this takes several calls.
    ///
    /// # Errors
    /// Where the device fails.
    pub fn maintain(&self) -> Result<(), ShardError> {
        let mut allocator = self.allocator();
        allocator.check_in_service()?;
        let idle = !std::mem::replace(&mut allocator.busy, false);
        if idle {
            allocator.prezero = Prezero::default();
            self.settle_active(&mut allocator)?;
            while let Some(spare) = allocator.spare.pop_first() {
                self.remove_segment(&mut allocator, spare)?;
            }
        }
        if !std::mem::replace(&mut allocator.deleted, false) && allocator.totals.next_with_holes().is_none() {
            return Ok(());
        }
        // From here on a crash cannot bring back what is about to be overwritten by holes.
        self.index.write(&Batch::default(), Durability::Synced)?;
        let active = allocator.active.map(|active| active.segment);
        let mut budget = HOLES_PER_CALL;
        while budget > 0
            && let Some(segment) = allocator.totals.next_with_holes()
        {
            self.give_back(&mut allocator, segment, active, idle, &mut budget)?;
        }
        let mut batch = Batch::default();
        allocator.totals.save(&mut batch);
        Ok(self.index.write(&batch, Durability::Buffered)?)
    }

    fn give_back(
        &self,
        allocator: &mut Allocator,
        segment: SegmentId,
        active: Option<SegmentId>,
        idle: bool,
        budget: &mut usize,
    ) -> Result<(), ShardError> {
        let room = allocator.totals.get(segment).cloned().unwrap_or_default();
        if room.live == 0 && Some(segment) != active {
            let reusable = room.punched == 0 && !idle && allocator.spare.len() < SPARE_SEGMENTS;
            *budget = budget.saturating_sub(SEGMENT_COST);
            return self.free_segment(allocator, segment, reusable);
        }
        let (now, later) = room.holes.split_at(room.holes.len().min(*budget));
        *budget -= now.len();
        // Holes that cannot be punched are not tried again, or they would hold up all other segments.
        allocator.totals.update(segment, |room| {
            room.punched += now.iter().map(|(_, len)| len).sum::<u64>();
            room.holes = later.to_vec();
        });
        Ok(now.iter().try_for_each(|(offset, len)| self.disk.punch(segment, *offset, *len))?)
    }

    /// Cuts the idle active segment off behind its records; where a quarter of it is dead, ends its life.
    fn settle_active(&self, allocator: &mut Allocator) -> Result<(), ShardError> {
        let Some(mut active) = allocator.active else { return Ok(()) };
        let room = allocator.totals.get(active.segment).cloned().unwrap_or_default();
        if active.reserved > active.end {
            self.disk.truncate(active.segment, active.end)?;
            (active.reserved, active.written) = (active.end, active.end);
            allocator.active = Some(active);
        }
        if room.live < active.end - active.end / 4 {
            allocator.active = None;
            allocator.indexed.push((active.segment, active.generation));
            if room.live == 0 {
                self.remove_segment(allocator, active.segment)?;
            }
        }
        Ok(())
    }

    /// An empty segment becomes a spare one, or goes.
    fn free_segment(
        &self,
        allocator: &mut Allocator,
        segment: SegmentId,
        reusable: bool,
    ) -> Result<(), ShardError> {
        if !reusable {
            return self.remove_segment(allocator, segment);
        }
        allocator
            .totals
            .update(segment, |room| *room = Room { generation: room.generation, ..Room::default() });
        allocator.spare.insert(segment);
        Ok(())
    }

    pub(super) fn remove_segment(
        &self,
        allocator: &mut Allocator,
        segment: SegmentId,
    ) -> Result<(), ShardError> {
        allocator.totals.remove(segment);
        let mut batch = Batch::default();
        batch.delete(segment_key(segment));
        Totals::erase(segment, &mut batch);
        // Synced: after a crash the file's number may be used again, in a generation that must not be known yet.
        self.index.write(&batch, Durability::Synced)?;
        Ok(self.disk.remove(segment)?)
    }
}
