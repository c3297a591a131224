//! The store itself: where shards go, how they are found, and how their space comes back.

mod notes;
mod preload;
mod prezero;
mod read;
mod recovery;
mod scrub;
mod small_shards;
mod space;
#[cfg(test)]
mod tests;
mod totals;

pub use preload::{EXTENT_BYTES_MAX, Extent, PRELOAD_YIELDS};
pub use read::{Checksums, ReadOptions};
pub use scrub::{ScrubEntry, ScrubWindow};

use crate::{
    disk::{Disk, SegmentId, Space},
    record::{HEADER_BYTES, Header, block_sums, record_bytes},
};
use bytes::Bytes;
use holdfast_core::{
    codec,
    ids::{Epoch, Incarnation, PackId, PgId},
    kv::{Batch, Durability, KvError, Store},
    limits::{SHARD_ALIGN, SMALL_SHARD_BYTES},
};
use prezero::Prezero;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    ops::ControlFlow,
    sync::{Mutex, MutexGuard, PoisonError},
};
use thiserror::Error;
use totals::{Room, Totals};

/// A segment's length. Large enough that opening one is rare, small enough that reading the active one again after a
/// crash takes well under a second.
pub const SEGMENT_BYTES: u64 = 64 << 20;

/// Room is taken from the file system in steps of this, so that a little data does not hold a whole segment's space.
const RESERVE_STEP: u64 = 4 << 20;

/// Empty segments that are kept for reuse; more are removed.
const SPARE_SEGMENTS: usize = 1;

/// Names a shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ShardId {
    pub pack: PackId,
    pub index: u8,
}

/// What a write is for: the last room of a device is kept for what frees room.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriteClass {
    /// New data.
    User,
    /// Background work that takes space: rebuilds, moves and the metadata archive.
    Maintenance,
    /// Compaction that frees more than it writes.
    Reclaim,
}

/// A shard to be stored.
#[derive(Debug, Clone)]
pub struct PutShard {
    pub id: ShardId,
    pub epoch: Epoch,
    pub class: WriteClass,
    /// The caller's wall clock, in milliseconds since 1970.
    pub now_ms: u64,
    /// Zero-copy where aligned to 4 KiB in memory and length.
    pub payload: Bytes,
}

/// Why a shard was not written or read.
#[derive(Debug, Error)]
pub enum ShardError {
    #[error("the device does not have the shard")]
    NotFound,
    #[error("the shard is damaged on the device")]
    Damaged,
    #[error(
        "the placement group's devices changed while the shard was being written (placement version {given}, now {seen})"
    )]
    StaleEpoch { given: Epoch, seen: Epoch },
    #[error(
        "the device is full: {free} bytes are free, and {reserved} are reserved; add devices or delete data"
    )]
    Full { free: u64, reserved: u64 },
    #[error("the device already has a different shard with this ID")]
    Another,
    #[error("the range is outside the shard")]
    Range,
    #[error("the device failed: {0}")]
    Disk(io::Error),
    #[error("the device's index failed: {0}")]
    Index(#[from] KvError),
    #[error("the device cannot be reached: {0}")]
    Unreachable(String),
}

impl From<io::Error> for ShardError {
    fn from(error: io::Error) -> Self {
        let full = matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded);
        if full { Self::Full { free: 0, reserved: 0 } } else { Self::Disk(error) }
    }
}

/// How much room is kept.
#[derive(Debug, Clone, Copy)]
pub struct StoreConfig {
    /// Free bytes below which new data is refused.
    pub reserve_user: u64,
}

impl StoreConfig {
    /// Keeps 5 % of what the store can have, its own bytes and the free ones, between 64 MiB and 64 GiB. On a disk that
    /// is shared with others, what they hold does not count: a twentieth of it could be more than what is left.
    pub fn for_capacity(bytes: u64) -> Self {
        Self { reserve_user: (bytes / 20).clamp(64 << 20, 64 << 30) }
    }

    /// The bytes that a write of this class must leave free.
    fn reserve(self, class: WriteClass) -> u64 {
        match class {
            WriteClass::User => self.reserve_user,
            WriteClass::Maintenance => self.reserve_user / 2,
            // This must be less than a quarter, down to which release 0.2.0 filled disks. The rest is for the index.
            WriteClass::Reclaim => self.reserve_user / 8,
        }
    }
}

/// What opening found.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Recovered {
    pub shards: u64,
    /// Records of active segments that the index had lost.
    pub reindexed: u64,
    /// The index had no valid totals, so all of it was read.
    pub recounted: bool,
}

/// A device's occupancy in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Usage {
    /// In records that the index names.
    pub live: u64,
    /// In segment files, holes not counted.
    pub allocated: u64,
    pub shards: u64,
}

/// A line of a device's inventory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Inventory {
    pub id: ShardId,
    /// Bytes.
    pub len: u32,
    pub written_ms: u64,
}

/// Where a shard is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
enum Place {
    Segment {
        segment: SegmentId,
        generation: u64,
        offset: u64,
    },
    /// In the index itself.
    Small(Vec<u8>),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Located {
    place: Place,
    len: u32,
    written_ms: u64,
    blocks: Vec<u32>,
}

#[derive(Serialize, Deserialize)]
enum LocatedVersions {
    V1(Located),
}

/// What the index knows of a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct SegmentState {
    generation: u64,
    /// Its tail may hold records that the index lost.
    active: bool,
}

#[derive(Serialize, Deserialize)]
enum SegmentVersions {
    V1(SegmentState),
}

fn shard_key(id: ShardId) -> Vec<u8> {
    [b"s".as_slice(), id.pack.as_bytes(), &[id.index]].concat()
}

fn segment_key(segment: SegmentId) -> Vec<u8> {
    [b"g".as_slice(), &segment.0.to_be_bytes()].concat()
}

fn epoch_key(pg: PgId) -> Vec<u8> {
    [b"e".as_slice(), &pg.0.to_be_bytes()].concat()
}

fn decode_located(bytes: &[u8]) -> Result<Located, KvError> {
    let LocatedVersions::V1(located) = codec::decode("a shard's index record", bytes)?;
    Ok(located)
}

fn encode_located(located: Located) -> Vec<u8> {
    codec::encode(&LocatedVersions::V1(located))
}

fn encode_segment(state: SegmentState) -> Vec<u8> {
    codec::encode(&SegmentVersions::V1(state))
}

/// The segment that is being appended to.
#[derive(Debug, Clone, Copy)]
struct Active {
    segment: SegmentId,
    generation: u64,
    end: u64,
    /// Records or zeros were written up to here.
    written: u64,
    reserved: u64,
}

#[derive(Debug, Default)]
struct Allocator {
    active: Option<Active>,
    totals: Totals,
    prezero: Prezero,
    spare: BTreeSet<SegmentId>,
    /// Segments that were left while records of the batch at hand were not yet indexed.
    left: Vec<(SegmentId, u64)>,
    /// Segments all of whose records are indexed; the next sync of the index seals them.
    indexed: Vec<(SegmentId, u64)>,
    epochs: BTreeMap<PgId, Epoch>,
    /// Deletions that a crash may still undo.
    deleted: bool,
    /// Written since the last [`ShardStore::maintain`].
    busy: bool,
    /// A batch failed, so this state no longer matches the index. Only recovery can correct it.
    failed: bool,
}

impl Allocator {
    fn check_in_service(&self) -> Result<(), ShardError> {
        if self.failed {
            return Err(ShardError::Disk(io::Error::other("a write failed and the device must be reopened")));
        }
        Ok(())
    }
}

/// A failed sync is a disk failure even if its cause is a full disk: the written bytes may be lost.
fn sync_failed(segment: SegmentId, error: &io::Error) -> ShardError {
    ShardError::Disk(io::Error::other(format!("fsync of segment-{segment} failed: {error}")))
}

/// The shards of one device.
pub struct ShardStore<D, S> {
    disk: D,
    index: S,
    device: Incarnation,
    config: StoreConfig,
    small_in_index: bool,
    allocator: Mutex<Allocator>,
}

/// Where each shard of a batch goes.
struct Planned {
    len: usize,
    written_ms: u64,
    blocks: Vec<u32>,
    place: Place,
    /// The index must forget the damaged shard before this one is acknowledged.
    replaces: bool,
}

impl<D: Disk, S: Store> ShardStore<D, S> {
    fn allocator(&self) -> MutexGuard<'_, Allocator> {
        self.allocator.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn locate(&self, id: ShardId) -> Result<Option<Located>, ShardError> {
        Ok(self.index.get(&shard_key(id))?.map(|bytes| decode_located(&bytes)).transpose()?)
    }

    /// Stores shards, all durable when this returns. Each has an answer of its own; a shard that is there already is
    /// acknowledged as it is.
    ///
    /// # Errors
    /// The outer error is a failed sync or index operation. No shard of the batch is acknowledged, and the store
    /// refuses all changes until it is opened again.
    pub fn put(&self, puts: &[PutShard]) -> Result<Vec<Result<(), ShardError>>, ShardError> {
        self.put_each(&mut puts.iter().cloned())
    }

    /// As [`ShardStore::put`], for shards that are still arriving. Each is written when it comes, and one sync follows the last.
    ///
    /// # Errors
    /// As [`ShardStore::put`].
    pub fn put_each(
        &self,
        puts: &mut dyn Iterator<Item = PutShard>,
    ) -> Result<Vec<Result<(), ShardError>>, ShardError> {
        let mut allocator = self.allocator();
        allocator.check_in_service()?;
        let answers = self.put_batch(&mut allocator, puts);
        allocator.failed = answers.is_err();
        answers
    }

    /// Syncs the segments of a batch, given with the offset of the batch's first record in each. Never retries: a
    /// second fsync can succeed without the pages that the first one lost.
    fn sync_batch(&self, starts: &BTreeMap<SegmentId, u64>) -> Result<(), ShardError> {
        for &segment in starts.keys() {
            if let Err(error) = self.disk.sync(segment) {
                for (&written, &start) in starts {
                    // Drops the unacknowledged records from all caches. If this fails too, recovery checks the medium.
                    let _best_effort = self.disk.truncate(written, start);
                }
                return Err(sync_failed(segment, &error));
            }
        }
        Ok(())
    }

    fn put_batch(
        &self,
        allocator: &mut Allocator,
        puts: &mut dyn Iterator<Item = PutShard>,
    ) -> Result<Vec<Result<(), ShardError>>, ShardError> {
        allocator.busy = true;
        let mut answers = Vec::new();
        let mut batch = Batch::default();
        let mut planned: BTreeMap<ShardId, Planned> = BTreeMap::new();
        let mut touched = BTreeMap::new();
        for put in puts {
            let answer = match self.plan(allocator, &put, &mut batch, &planned) {
                // Opening a segment syncs the index, and the next shard must not retry that.
                Err(error @ ShardError::Index(_)) => return Err(error),
                answer => answer,
            };
            answers.push(answer.map(|plan| {
                if let Some(plan) = plan {
                    if let Place::Segment { segment, offset, .. } = plan.place {
                        touched.entry(segment).or_insert(offset);
                    }
                    planned.insert(put.id, plan);
                }
            }));
        }
        self.sync_batch(&touched)?;
        allocator.prezero.end_batch();
        let mut synced = false;
        for (id, plan) in planned {
            synced |= plan.replaces;
            if let Place::Segment { segment, .. } = plan.place {
                allocator.totals.update(segment, |room| room.live += record_bytes(plan.len));
            } else {
                synced = true;
            }
            allocator.totals.shards += 1;
            let located = Located {
                len: plan.len as u32,
                written_ms: plan.written_ms,
                blocks: plan.blocks,
                place: plan.place,
            };
            batch.put(shard_key(id), encode_located(located));
        }
        if !batch.is_empty() {
            allocator.totals.save(&mut batch);
            let durability = if synced { Durability::Synced } else { Durability::Buffered };
            self.index.write(&batch, durability)?;
        }
        let left = std::mem::take(&mut allocator.left);
        allocator.indexed.extend(left);
        Ok(answers)
    }

    /// Checks one shard and writes its record, not yet durable. `None` where the device has it.
    fn plan(
        &self,
        allocator: &mut Allocator,
        put: &PutShard,
        batch: &mut Batch,
        planned: &BTreeMap<ShardId, Planned>,
    ) -> Result<Option<Planned>, ShardError> {
        self.fence(allocator, put.id.pack.pg(), put.epoch, batch)?;
        let blocks = block_sums(&put.payload);
        if let Some(other) = planned.get(&put.id) {
            let same = other.len == put.payload.len() && other.blocks == blocks;
            return if same { Ok(None) } else { Err(ShardError::Another) };
        }
        let present = self.locate(put.id)?;
        // A repeated write, unless what is there is damaged: then this one replaces it.
        if let Some(located) = &present
            && self.verify_located(put.id, located).is_ok()
        {
            let same = located.len as usize == put.payload.len() && located.blocks == blocks;
            let leaves_index = !self.small_in_index && matches!(located.place, Place::Small(_));
            match (same, put.class) {
                (true, _) if leaves_index => {}
                (true, _) => return Ok(None),
                // What was made anew from a whole pack is right, and what has right checksums and differs is not.
                (false, WriteClass::Maintenance) => {}
                (false, WriteClass::User | WriteClass::Reclaim) => return Err(ShardError::Another),
            }
        }
        self.check_room(put)?;
        let place = if self.small_in_index && put.payload.len() <= SMALL_SHARD_BYTES {
            Place::Small(put.payload.to_vec())
        } else {
            self.append(allocator, put, &blocks)?
        };
        let replaces = present.is_some();
        if let Some(located) = present {
            // Where the batch cannot be written, the device is opened anew, and counts again.
            batch.delete(shard_key(put.id));
            allocator.release(&located);
        }
        Ok(Some(Planned { len: put.payload.len(), written_ms: put.now_ms, blocks, place, replaces }))
    }

    /// Refuses epochs older than the newest seen, and remembers a newer one with the batch.
    fn fence(
        &self,
        allocator: &mut Allocator,
        pg: PgId,
        given: Epoch,
        batch: &mut Batch,
    ) -> Result<(), ShardError> {
        let seen = allocator.epochs.get(&pg).copied().unwrap_or(Epoch(0));
        if given < seen {
            return Err(ShardError::StaleEpoch { given, seen });
        }
        if given > seen {
            allocator.epochs.insert(pg, given);
            batch.put(epoch_key(pg), given.0.to_be_bytes().to_vec());
        }
        Ok(())
    }

    fn check_room(&self, put: &PutShard) -> Result<(), ShardError> {
        let reserved = self.config.reserve(put.class);
        let free = self.disk.space()?.free;
        if free < reserved + record_bytes(put.payload.len()) {
            return Err(ShardError::Full { free, reserved });
        }
        Ok(())
    }

    /// Whether new data would be refused for want of room.
    ///
    /// # Errors
    /// Where the file system cannot tell.
    pub fn nearly_full(&self) -> io::Result<bool> {
        Ok(self.disk.space()?.free < self.config.reserve_user + RESERVE_STEP)
    }

    /// Writes a record to the active segment.
    fn append(&self, allocator: &mut Allocator, put: &PutShard, blocks: &[u32]) -> Result<Place, ShardError> {
        let bytes = record_bytes(put.payload.len());
        if bytes > SEGMENT_BYTES {
            return Err(ShardError::Range);
        }
        let mut active = match allocator.active {
            Some(active) if active.end + bytes <= SEGMENT_BYTES => active,
            Some(_) | None => self.open_segment(allocator)?,
        };
        if active.end + bytes > active.reserved {
            let until = (active.end + bytes).next_multiple_of(RESERVE_STEP).min(SEGMENT_BYTES);
            self.disk.reserve(active.segment, active.reserved, until)?;
            active.reserved = until;
        }
        let header = Header {
            device: self.device,
            segment: active.segment,
            generation: active.generation,
            offset: active.end,
            pack: put.id.pack,
            shard: put.id.index,
            epoch: put.epoch,
            written_ms: put.now_ms,
            len: put.payload.len() as u32,
            blocks: blocks.to_vec(),
        };
        let offset = active.end;
        allocator.active = Some(active);
        active.end += bytes;
        let room = if active.end > active.written { active.reserved - active.end } else { 0 };
        let zeros = allocator.prezero.after_record(bytes, room);
        self.disk.write(active.segment, offset, &[&header.to_page().0, &put.payload, zeros])?;
        active.written = active.written.max(active.end + zeros.len() as u64);
        allocator.active = Some(active);
        allocator.totals.update(active.segment, |room| room.end = active.end);
        Ok(Place::Segment { segment: active.segment, generation: active.generation, offset })
    }

    /// Leaves the active segment and opens another: a spare one in a new life, or a new one.
    ///
    /// The index is synced with the new generation before the segment's first record is written: whatever the index
    /// still said of an earlier life is gone from then on. The same sync makes durable what the index says of segments
    /// that were left before, which need not be read again after a crash.
    fn open_segment(&self, allocator: &mut Allocator) -> Result<Active, ShardError> {
        let mut batch = Batch::default();
        if let Some(active) = allocator.active.take() {
            self.disk.truncate(active.segment, active.end)?;
            allocator.left.push((active.segment, active.generation));
        }
        for (segment, generation) in std::mem::take(&mut allocator.indexed) {
            let same_life = allocator.totals.get(segment).is_some_and(|room| room.generation == generation);
            if same_life {
                batch.put(segment_key(segment), encode_segment(SegmentState { generation, active: false }));
            }
        }
        let (segment, generation) = match allocator.spare.pop_first() {
            Some(segment) => (segment, allocator.totals.get(segment).map_or(1, |room| room.generation + 1)),
            None => (SegmentId(allocator.totals.iter().next_back().map_or(0, |(last, _)| last.0 + 1)), 1),
        };
        batch.put(segment_key(segment), encode_segment(SegmentState { generation, active: true }));
        Totals::erase(segment, &mut batch);
        self.index.write(&batch, Durability::Synced)?;
        allocator.totals.update(segment, |room| *room = Room { generation, ..Room::default() });
        let active = Active { segment, generation, end: 0, written: 0, reserved: 0 };
        allocator.active = Some(active);
        Ok(active)
    }

    /// Reads a whole shard from the medium, header included, and checks it.
    ///
    /// # Errors
    /// As [`ShardStore::read`].
    pub fn verify(&self, id: ShardId) -> Result<(), ShardError> {
        let located = self.locate(id)?.ok_or(ShardError::NotFound)?;
        match self.verify_located(id, &located) {
            Err(ShardError::Damaged) if self.locate(id)?.as_ref() != Some(&located) => {
                Err(ShardError::NotFound)
            }
            other => other,
        }
    }

    fn verify_located(&self, id: ShardId, located: &Located) -> Result<(), ShardError> {
        self.read_located(located, 0, located.len, true)?;
        if let Place::Segment { segment, generation, offset } = located.place {
            let mut page = vec![0; HEADER_BYTES];
            self.disk.read_medium(segment, offset, &mut page)?;
            let header = Header::from_page(&page, self.device, segment, generation, offset)
                .map_err(|_| ShardError::Damaged)?;
            if (header.pack, header.shard, header.len) != (id.pack, id.index, located.len) {
                return Err(ShardError::Damaged);
            }
        }
        Ok(())
    }

    /// Up to `limit` shards above `after`, in the order of packs.
    ///
    /// # Errors
    /// Where the index fails.
    pub fn inventory(&self, after: Option<ShardId>, limit: usize) -> Result<Vec<Inventory>, ShardError> {
        self.scan_shards(after, limit, |id, Located { len, written_ms, .. }| Inventory {
            id,
            len,
            written_ms,
        })
    }

    fn scan_shards<T>(
        &self,
        after: Option<ShardId>,
        limit: usize,
        convert: impl Fn(ShardId, Located) -> T,
    ) -> Result<Vec<T>, ShardError> {
        let start = after.map_or(b"s".to_vec(), |id| [shard_key(id), vec![0]].concat());
        let mut found = Vec::new();
        let mut failure = None;
        self.index.scan(&start, b"t", &mut |key, value| {
            match (parse_shard_key(key), decode_located(value)) {
                (Some(id), Ok(located)) => found.push(convert(id, located)),
                (_, Err(error)) => failure = Some(error),
                (None, Ok(_)) => failure = Some(KvError::Storage("a shard's key is too short".to_owned())),
            }
            if found.len() < limit && failure.is_none() {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        })?;
        failure.map_or(Ok(found), |error| Err(error.into()))
    }

    pub fn usage(&self) -> Usage {
        let totals = &self.allocator().totals;
        Usage { live: totals.live(), allocated: totals.allocated(), shards: totals.shards }
    }

    /// Changes how much room is kept.
    pub fn set_config(&mut self, config: StoreConfig) {
        self.config = config;
    }

    /// The disk's room.
    ///
    /// # Errors
    /// Where the file system cannot tell.
    pub fn space(&self) -> io::Result<Space> {
        self.disk.space()
    }

    /// The disk below, for tests that harm it.
    pub fn disk(&self) -> &D {
        &self.disk
    }
}

fn parse_shard_key(key: &[u8]) -> Option<ShardId> {
    let (pack, index) = key.get(1..)?.split_at_checked(PackId::LEN)?;
    let [index] = index else { return None };
    Some(ShardId { pack: PackId::from_slice(pack)?, index: *index })
}

const _: () = assert!(SHARD_ALIGN == HEADER_BYTES && SEGMENT_BYTES.is_multiple_of(RESERVE_STEP));
