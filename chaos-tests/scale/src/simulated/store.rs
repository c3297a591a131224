//! The shard store on a simulated hard disk: opening, scrubbing and reading.

use super::{
    Build, DISKS_PER_HOST, EARLIER_LIMIT, SHARD_BYTES,
    hard_disk::{HardDisk, Index, seconds},
};
use crate::Result;
use bytes::Bytes;
use holdfast_core::{
    buffer::BufferPool,
    chunker::ChunkerProfile,
    ids::{ChunkId, Epoch, Incarnation, PackId, PgId, PoolId},
    kv::{Batch, Durability, Store},
    profile::Profile,
};
use holdfast_e2e::noise;
use holdfast_erasure::ErasureCode;
use holdfast_gateway_object::{PackBuilder, ReadSession};
use holdfast_meta_raft_planner::budget::{Budget, Host, Work};
use holdfast_storage_node_store::{PutShard, ScrubWindow, ShardId, ShardStore, StoreConfig, WriteClass};
use std::time::Duration;

/// Shards that a scrub is simulated on. Its time is scaled up to the row's size.
const SCRUBBED_SHARDS: u64 = 4096;

/// Shards that the scrub reads in a row before a client's request moves the head.
const SCRUB_RUN: usize = 8;

/// The key whose absence makes a store recount its index.
const TOTALS_MARKER: &[u8] = b"g\xff\xff\xff\xff";

struct Device {
    disk: HardDisk,
    index: Index,
    store: ShardStore<HardDisk, Index>,
}

impl Device {
    fn new() -> Result<Self> {
        let disk = HardDisk::default();
        Self::open(Index::on(&disk), disk)
    }

    fn open(index: Index, disk: HardDisk) -> Result<Self> {
        let config = StoreConfig::for_capacity(0);
        let (store, _) = ShardStore::open(disk.clone(), index.clone(), Incarnation([1; 16]), config)?;
        Ok(Self { disk, index, store })
    }

    fn put(&self, id: ShardId, payload: Bytes) -> Result {
        let put = PutShard { id, epoch: Epoch(1), class: WriteClass::User, now_ms: 1, payload };
        Ok(self.store.put(&[put])?.into_iter().collect::<std::result::Result<(), _>>()?)
    }
}

/// Names that are in no order, as real ones are.
fn shard(number: u64) -> ShardId {
    let mut name = [0; 12];
    name[..8].copy_from_slice(&number.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_be_bytes());
    ShardId { pack: PackId::new(PgId(0), name), index: 0 }
}

/// Opens a disk with one shard in each segment after a reboot. Before is the recount, which every start used to do. The
/// earlier build also did it twice, and for one disk after another.
pub fn open_seconds(build: Build, segments: u64) -> Result<f64> {
    let (device, payload) = (Device::new()?, Bytes::from(vec![0; 8192]));
    for segment in 0..segments {
        // An idle segment that is half dead is sealed.
        device.put(shard(2 * segment), payload.clone())?;
        device.put(shard(2 * segment + 1), payload.clone())?;
        device.store.delete(&[shard(2 * segment + 1)])?;
        device.store.maintain()?;
        device.store.maintain()?;
    }
    // Seals the last segments, as an earlier start would have.
    let Device { disk, index, .. } = Device::open(device.index, device.disk)?;
    if build == Build::Before {
        let mut batch = Batch::default();
        batch.delete(TOTALS_MARKER.to_vec());
        index.write(&batch, Durability::Synced)?;
    }
    disk.reboot();
    let opened = Device::open(index, disk)?;
    if opened.store.usage().shards != segments {
        return Err("the store lost shards".into());
    }
    let (seeks, bytes) = opened.disk.take_counts();
    Ok(seconds(seeks, bytes))
}

/// The shortest round on a host that serves clients all the time. Before, one loop read the shards of all disks in the order
/// of their names, within one limit.
pub fn scrub_days(build: Build, disk_bytes: f64) -> Result<f64> {
    let (device, payload) = (Device::new()?, Bytes::from(vec![0; SHARD_BYTES]));
    (0..SCRUBBED_SHARDS).try_for_each(|number| device.put(shard(number), payload.clone()))?;
    device.disk.reboot();
    let (limit, in_turn) = if build == Build::Before { (EARLIER_LIMIT, DISKS_PER_HOST) } else { (0, 1) };
    let (mut budget, mut now, mut served) = (Budget::default(), Duration::ZERO, 0);
    let mut pay = |shards: usize| {
        loop {
            served += 1;
            let host = Host { limit, disks: DISKS_PER_HOST, served };
            match budget.take(now, host, Work::Scrub(0), (shards * SHARD_BYTES) as u64) {
                Duration::ZERO => break,
                wait => now += wait,
            }
        }
        let (seeks, bytes) = device.disk.take_counts();
        now += Duration::from_secs_f64(seconds(seeks, bytes));
    };
    if build == Build::Before {
        for entry in device.store.inventory(None, usize::MAX)? {
            device.store.verify(entry.id)?;
            pay(1);
        }
    } else {
        let mut window = ScrubWindow::new(None, SCRUBBED_SHARDS);
        window.add(&device.store.scrub_entries(None, usize::MAX)?);
        for run in window.finish().0.chunks(SCRUB_RUN) {
            run.iter().try_for_each(|entry| device.store.scrub(entry))?;
            pay(run.len());
        }
    }
    let scale = disk_bytes / (SCRUBBED_SHARDS as f64 * SHARD_BYTES as f64);
    Ok(now.as_secs_f64() * scale * in_turn as f64 / 86_400.0)
}

/// The most seeks that any of the `files` files of 1 MB in one 8+4 pack takes, with inodes cached. Before, the index was on
/// the hard disk.
pub fn get_seeks(build: Build, files: u64) -> Result<f64> {
    let code = ErasureCode::new(Profile::new(8, 4)?);
    let (mut builder, mut ranges) = (PackBuilder::new(BufferPool::new(0).take()), Vec::new());
    for file in 0..files {
        let (bytes, start) = (noise(file, 1_000_000), builder.stored());
        let mut rest = &bytes[..];
        while let Some(len @ 1..) = ChunkerProfile::V1.cut(rest, true) {
            builder.add(ChunkId::of(&rest[..len]), &rest[..len]);
            rest = &rest[len..];
        }
        ranges.push((start as u32, (builder.stored() - start) as u32));
    }
    let pack = builder.seal(shard(0).pack, PoolId::FIRST.domain(), &code);
    let id = |index: usize| ShardId { pack: pack.id, index: index as u8 };
    let mut devices = Vec::new();
    for (index, payload) in pack.shards.iter().enumerate() {
        let device = Device::new()?;
        device.put(id(index), payload.clone())?;
        device.index.is_on_ssd.set(build == Build::After);
        device.disk.take_counts();
        devices.push(device);
    }
    let mut most = 0;
    for (offset, len) in ranges {
        let mut session = ReadSession::new(&code, pack.shard_len, offset, len, 0);
        while let Some(fetch) = session.poll_fetch() {
            let bytes = devices[fetch.shard].store.read(id(fetch.shard), fetch.offset, fetch.len)?;
            session.handle_fetched(fetch, Some(bytes));
        }
        session.poll_result().ok_or("the read did not end")??;
        most = most.max(devices.iter().map(|device| device.disk.take_counts().0).sum());
    }
    Ok(most as f64)
}
