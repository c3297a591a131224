//! Opening a store: what the index may have lost is read again from the active segments.
//!
//! Recovery frees every range in which it finds no record. A failed read says nothing about the content, so it fails the
//! open before any segment is changed.

use super::{
    Allocator, Located, Place, Recovered, Room, SegmentState, SegmentVersions, ShardError, ShardId,
    ShardStore, StoreConfig, Totals, decode_located, encode_located, encode_segment, epoch_key, notes::NOTES,
    segment_key, shard_key, sync_failed, totals::segment_of,
};
use crate::{
    disk::{Disk, SegmentId},
    record::{HEADER_BYTES, Header, block_sums},
    store::{SEGMENT_BYTES, record_bytes},
};
use holdfast_core::{
    codec,
    ids::{Epoch, Incarnation, PgId},
    kv::{Batch, Durability, KvError, Store, prefix_end, scan_prefix},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    ops::ControlFlow,
    sync::Mutex,
};

/// The key that an index has from its making on.
const BUILT: &[u8] = b"built";

/// The totals are valid while the index lists this segment, which has no file, as active. Release 0.1.0 keeps no totals.
/// It seals all active segments in its first write to an index, so after a rollback and another upgrade they are recounted.
const TOTALS_MARKER: SegmentId = SegmentId(u32::MAX);

impl<D: Disk, S: Store> ShardStore<D, S> {
    /// Opens the shards of `device`. The caller knows that disk and index belong to it.
    ///
    /// # Errors
    /// Where the index is damaged or the disk fails.
    pub fn open(
        disk: D,
        index: S,
        device: Incarnation,
        config: StoreConfig,
    ) -> Result<(Self, Recovered), ShardError> {
        let allocator = Mutex::new(Allocator::default());
        let store = Self { disk, index, device, config, small_in_index: true, allocator };
        let mut known = store.load_segments()?;
        let recounted = !known.remove(&TOTALS_MARKER).is_some_and(|marker| marker.active);
        let mut totals = Totals::load(&store.index)?;
        known.iter().for_each(|(segment, state)| totals.set_generation(*segment, state.generation));
        let files = store.disk.segments()?;
        let (reindexed, sealed) = store.reindex(&known, &files, &mut totals)?;
        if recounted {
            store.recount(&mut totals)?;
        }
        let mut allocator = Allocator { totals, epochs: store.load_epochs()?, ..Allocator::default() };
        store.drop_empty(&mut allocator, &files, |segment| recounted || sealed.contains(&segment))?;
        let recovered = Recovered { shards: allocator.totals.shards, reindexed, recounted };
        Ok((Self { allocator: Mutex::new(allocator), ..store }, recovered))
    }

    /// As [`ShardStore::open`], with an empty index that is made anew from the segments. Small shards, which were in the
    /// lost index, are missing then.
    ///
    /// # Errors
    /// As [`ShardStore::open`].
    pub fn rebuild(
        disk: D,
        index: S,
        device: Incarnation,
        config: StoreConfig,
    ) -> Result<(Self, Recovered), ShardError> {
        let mut batch = Batch::default();
        // Opening reads every segment that the index does not know, so a rebuild that is interrupted resumes.
        batch.put(BUILT.to_vec(), Vec::new());
        scan_prefix(&index, b"g", usize::MAX)?.into_iter().for_each(|(key, _)| batch.delete(key));
        index.write(&batch, Durability::Synced)?;
        Self::open(disk, index, device, config)
    }

    /// Whether an index was made by [`ShardStore::rebuild`]. Any other must not be opened.
    ///
    /// # Errors
    /// Where it cannot be read.
    pub fn is_built(index: &S) -> Result<bool, KvError> {
        Ok(index.get(BUILT)?.is_some())
    }

    fn load_epochs(&self) -> Result<BTreeMap<PgId, Epoch>, ShardError> {
        let mut epochs = BTreeMap::new();
        for (key, value) in scan_prefix(&self.index, b"e", usize::MAX)? {
            let pg = key.get(1..).and_then(|pg| Some(PgId(u32::from_be_bytes(pg.try_into().ok()?))));
            let epoch = value.as_slice().try_into().ok().map(|epoch| Epoch(u64::from_be_bytes(epoch)));
            let (Some(pg), Some(epoch)) = (pg, epoch) else {
                return Err(KvError::Storage(
                    "a placement group's record in the device's index is damaged".to_owned(),
                )
                .into());
            };
            epochs.insert(pg, epoch);
        }
        Ok(epochs)
    }

    fn load_segments(&self) -> Result<BTreeMap<SegmentId, SegmentState>, ShardError> {
        let mut segments = BTreeMap::new();
        for (key, value) in scan_prefix(&self.index, b"g", usize::MAX)? {
            let SegmentVersions::V1(state) =
                codec::decode("a segment's record", &value).map_err(KvError::from)?;
            segments.insert(segment_of(&key)?, state);
        }
        Ok(segments)
    }

    /// Indexes and seals the active segments, and those that the index does not know. Returns the number of records that
    /// were added, and the segments.
    fn reindex(
        &self,
        known: &BTreeMap<SegmentId, SegmentState>,
        files: &[SegmentId],
        totals: &mut Totals,
    ) -> Result<(u64, BTreeSet<SegmentId>), ShardError> {
        let active = known.iter().filter(|(_, state)| state.active).map(|(segment, _)| *segment);
        let unknown = files.iter().copied().filter(|segment| !known.contains_key(segment));
        let segments: BTreeSet<SegmentId> = active.chain(unknown).collect();
        let mut reindexed = 0;
        // The newest first: of two records of one shard, the later one counts.
        for &segment in segments.iter().rev() {
            let generation = match known.get(&segment) {
                Some(state) => Some(state.generation),
                None => newest_generation(&self.disk, self.device, segment)?,
            };
            let Some(generation) = generation else { continue };
            totals.set_generation(segment, generation);
            let mut batch = Batch::default();
            if files.binary_search(&segment).is_ok() {
                reindexed += self.reindex_segment(segment, generation, &mut batch, totals)?;
            }
            batch.put(segment_key(segment), encode_segment(SegmentState { generation, active: false }));
            totals.save(&mut batch);
            self.index.write(&batch, Durability::Buffered)?;
        }
        if !segments.is_empty() {
            self.index.write(&Batch::default(), Durability::Synced)?;
        }
        Ok((reindexed, segments))
    }

    fn reindex_segment(
        &self,
        segment: SegmentId,
        generation: u64,
        batch: &mut Batch,
        totals: &mut Totals,
    ) -> Result<u64, ShardError> {
        let mut found: BTreeMap<ShardId, Header> = BTreeMap::new();
        let mut page = vec![0; HEADER_BYTES];
        let mut offset = 0;
        while offset + HEADER_BYTES as u64 <= SEGMENT_BYTES {
            self.disk.read(segment, offset, &mut page).map_err(read_failed(segment, offset))?;
            let header = Header::from_page(&page, self.device, segment, generation, offset);
            let Ok(header) = header else {
                // Torn, damaged, or never written: what follows may still be whole, and says itself that it belongs here.
                offset += HEADER_BYTES as u64;
                continue;
            };
            offset += header.record_bytes();
            let id = ShardId { pack: header.pack, index: header.shard };
            self.raise_epoch(&header, batch)?;
            if self.locate(id)?.is_none() && self.is_on_medium(&header, &page)? {
                found.insert(id, header);
            }
        }
        let reindexed = found.len() as u64;
        if reindexed > 0 {
            // The process may have died between a write and its sync. The index must name only durable records.
            self.disk.sync(segment).map_err(|error| sync_failed(segment, &error))?;
        }
        for (id, header) in found {
            let (offset, bytes) = (header.offset, header.record_bytes());
            totals.shards += 1;
            totals.update(segment, |room| {
                // A deleted record comes back if its hole was not punched yet.
                room.holes.retain(|(start, len)| start + len <= offset || offset + bytes <= *start);
                room.live += bytes;
                room.end = room.end.max(offset + bytes);
            });
            let place = Place::Segment { segment, generation, offset };
            let located =
                Located { place, len: header.len, written_ms: header.written_ms, blocks: header.blocks };
            batch.put(shard_key(id), encode_located(located));
        }
        Ok(reindexed)
    }

    /// Checks a record without the page cache, which can hold bytes that a failed sync never wrote.
    fn is_on_medium(&self, header: &Header, header_page: &[u8]) -> Result<bool, ShardError> {
        let (segment, offset) = (header.segment, header.offset);
        let mut record = vec![0; HEADER_BYTES + header.len as usize];
        self.disk.read_medium(segment, offset, &mut record).map_err(read_failed(segment, offset))?;
        let (page, payload) = record.split_at(HEADER_BYTES);
        Ok(page == header_page && block_sums(payload) == header.blocks)
    }

    /// A record's epoch was seen, even where the index lost that it was.
    fn raise_epoch(&self, header: &Header, batch: &mut Batch) -> Result<(), ShardError> {
        let key = epoch_key(header.pack.pg());
        let newest = batch
            .iter()
            .find(|(other, _)| *other == key.as_slice())
            .and_then(|(_, value)| value.map(<[u8]>::to_vec));
        let known = match newest {
            Some(value) => Some(value),
            None => self.index.get(&key)?,
        };
        let value = header.epoch.0.to_be_bytes();
        if known.is_none_or(|known| known.as_slice() < value.as_slice()) {
            batch.put(key, value.to_vec());
        }
        Ok(())
    }

    /// Computes the totals from all index records. What lies between the records of a segment is given back.
    fn recount(&self, totals: &mut Totals) -> Result<(), ShardError> {
        let mut extents: BTreeMap<SegmentId, Vec<(u32, u32)>> =
            totals.iter().map(|(segment, _)| (segment, Vec::new())).collect();
        let (mut shards, mut failure) = (0, None);
        self.index.scan(b"s", &prefix_end(b"s"), &mut |_, value| match decode_located(value) {
            Ok(located) => {
                shards += 1;
                if let Place::Segment { segment, offset, .. } = located.place {
                    let len = record_bytes(located.len as usize);
                    extents.entry(segment).or_default().push((offset as u32, len as u32));
                }
                ControlFlow::Continue(())
            }
            Err(error) => {
                failure = Some(error);
                ControlFlow::Break(())
            }
        })?;
        if let Some(error) = failure {
            return Err(error.into());
        }
        totals.shards = shards;
        for (segment, mut records) in extents {
            records.sort_unstable();
            totals.update(segment, |room| {
                *room = Room { generation: room.generation, ..Room::default() };
                for (offset, len) in
                    records.into_iter().map(|(offset, len)| (u64::from(offset), u64::from(len)))
                {
                    if offset > room.end {
                        room.holes.push((room.end, offset - room.end));
                    }
                    room.live += len;
                    room.end = room.end.max(offset + len);
                }
            });
        }
        let mut batch = Batch::default();
        totals.save(&mut batch);
        scan_prefix(&self.index, NOTES, usize::MAX)?.into_iter().for_each(|(key, _)| batch.delete(key));
        batch.put(segment_key(TOTALS_MARKER), encode_segment(SegmentState { generation: 0, active: true }));
        Ok(self.index.write(&batch, Durability::Synced)?)
    }

    /// Removes segments that hold nothing, and cuts those that `may_have_tail` off behind their last record.
    fn drop_empty(
        &self,
        allocator: &mut Allocator,
        files: &[SegmentId],
        may_have_tail: impl Fn(SegmentId) -> bool,
    ) -> Result<(), ShardError> {
        let empty = allocator.totals.iter().filter(|(_, room)| room.live == 0).map(|(segment, _)| segment);
        for segment in empty.collect::<Vec<_>>() {
            self.remove_segment(allocator, segment)?;
        }
        for &segment in files {
            match allocator.totals.get(segment) {
                Some(room) if may_have_tail(segment) => self.disk.truncate(segment, room.end)?,
                Some(_) => {}
                None => self.disk.remove(segment)?,
            }
        }
        Ok(())
    }
}

/// Adds the segment and the offset to a read error.
fn read_failed(segment: SegmentId, offset: u64) -> impl FnOnce(io::Error) -> ShardError {
    move |error| {
        let message = format!("cannot read segment-{segment} at offset {offset}: {error}");
        ShardError::Disk(io::Error::new(error.kind(), message))
    }
}

/// The newest generation of which a segment has a whole header. What an older one left behind it is not live.
fn newest_generation<D: Disk>(
    disk: &D,
    device: Incarnation,
    segment: SegmentId,
) -> Result<Option<u64>, ShardError> {
    let mut newest = None;
    let mut page = vec![0; HEADER_BYTES];
    for offset in (0..SEGMENT_BYTES).step_by(HEADER_BYTES) {
        disk.read(segment, offset, &mut page).map_err(read_failed(segment, offset))?;
        newest = newest.max(Header::generation_of(&page, device, segment, offset));
    }
    Ok(newest)
}
