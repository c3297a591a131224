//! The scenario `restart`: a storage host with 12 disks of sparse segments starts twice.
//!
//! The disks have hard links to the same segment files and index tables. No pool uses these disks, so nothing writes to
//! their segments. The files are mostly in the page cache: the rows show the CPU time of a start, not its seeks.

use crate::{
    Result,
    fill::random_bytes,
    host::{Host, pause},
    row::{Target, Value},
    scenario::{Cells, Measure, Run, SHARED_DIR, Scenario, copy_state},
};
use holdfast_core::{
    codec,
    ids::{PackId, PoolId},
    kv::{Batch, Durability, Store},
    limits::BLOCK_BYTES,
};
use holdfast_e2e::random::Rng;
use holdfast_kv::{Database, Tuning};
use serde::Serialize;
use std::{
    fs::{self, File},
    os::unix::fs::symlink,
    path::Path,
    time::{Duration, Instant, UNIX_EPOCH},
};

pub const SCENARIO: Scenario = Scenario {
    name: "restart",
    sizes: [20_000, 200_000],
    counts: "segments a disk",
    measures: &[FIRST_HEARTBEAT, FIRST_SERVING, SECOND_HEARTBEAT, SECOND_SERVING],
    prepare,
    measure,
};

const FIRST_HEARTBEAT: Measure =
    Measure("First start with 12 disks, until a heartbeat", "s", Target::AtMost(10.0));
const FIRST_SERVING: Measure =
    Measure("First start with 12 disks, until all serve", "s", Target::AtMost(60.0));
const SECOND_HEARTBEAT: Measure =
    Measure("Second start with 12 disks, until a heartbeat", "s", Target::AtMost(10.0));
const SECOND_SERVING: Measure =
    Measure("Second start with 12 disks, until all serve", "s", Target::AtMost(60.0));

const MEMBER: &str = "member";
const MEMBER_DISKS: u64 = 3;
const STORAGE: &str = "storage";
const STORAGE_DISKS: u64 = 12;

/// A full segment has 127 such shards. Fewer keep the index small enough to create in seconds.
const SEGMENT_SHARDS: u64 = 16;
const SHARD_BYTES: u32 = 512 << 10;
const RECORD_BYTES: u64 = 4096 + SHARD_BYTES as u64;

/// The placement groups of a disk's shards. Their pool does not exist.
const POOL: PoolId = PoolId(1);
const GROUPS: u64 = 64;

/// A prime that scatters neighbouring shard names over the segments.
const SCATTER: u64 = 2_147_483_647;

/// Each look at the cluster starts a process, which competes with the host for the cores.
const WATCH_INTERVAL: Duration = Duration::from_millis(200);

/// The released records of a disk's index, as in `storage-node/store/src/store.rs`.
#[derive(Serialize)]
enum SegmentRecord {
    V1 { generation: u64, active: bool },
}

#[derive(Serialize)]
enum ShardRecord {
    V1 { place: Place, len: u32, written_ms: u64, blocks: Vec<u32> },
}

#[derive(Serialize)]
enum Place {
    Segment { segment: u32, generation: u64, offset: u64 },
}

fn prepare(run: &Run) -> Result {
    let mut member = run.create_host(MEMBER, "meta,storage", MEMBER_DISKS, "out_after = '365d'")?;
    member.init_cluster()?;
    // The synthetic shards belong to no pack, and must not be removed as orphans.
    let mut storage = run.create_host(STORAGE, "storage", STORAGE_DISKS, "gc_grace = '365d'")?;
    storage.join(&member, "storage")?;
    member.wait_for_disks(MEMBER_DISKS + STORAGE_DISKS)?;
    let disks = member.json(&["device", "list"])?;
    for disk in disks.as_array().into_iter().flatten().filter(|disk| disk["host"] == STORAGE) {
        member.operate(&["device", "class", &disk["device"].to_string(), "synthetic"])?;
    }
    // A sparse shard does not match its checksums.
    member.operate(&["job", "pause", "scrub"])?;
    member.operate(&["pool", "create", "--profile", "2+1", "--domain", "device"])?;
    storage.wait_until_ready()?;
    storage.stop()?;
    member.stop()?;

    let shared = run.dir.join(SHARED_DIR);
    fs::create_dir(&shared)?;
    let first_index = storage.path("disk-0/index");
    fill_index(&first_index, run.size)?;
    for disk in 0..STORAGE_DISKS {
        let name = format!("disk-{disk}");
        let dir = storage.path(&name);
        fs::rename(dir.join("segments"), shared.join(&name))?;
        symlink(Path::new("../..").join(SHARED_DIR).join(&name), dir.join("segments"))?;
        create_segments(&shared.join(&name), &shared.join("disk-0"), run.size)?;
        if disk > 0 {
            fs::remove_dir_all(dir.join("index"))?;
            copy_state(&first_index, &dir.join("index"))?;
        }
    }
    Ok(())
}

/// The first disk gets sparse files, and the others get links to them.
fn create_segments(dir: &Path, first_disk: &Path, count: u64) -> Result {
    for name in (0..count).map(|segment| format!("segment-{segment:08x}")) {
        if dir == first_disk {
            File::create(dir.join(name))?.set_len(SEGMENT_SHARDS * RECORD_BYTES)?;
        } else {
            fs::hard_link(first_disk.join(&name), dir.join(&name))?;
        }
    }
    Ok(())
}

/// Writes the records in key order, which spares RocksDB most compactions.
fn fill_index(dir: &Path, segments: u64) -> Result {
    let tuning =
        Tuning { block_cache_bytes: 8 << 20, memtable_bytes: 64 << 20, open_files: 64, background_jobs: 1 };
    let database = Database::open(dir, &tuning, &["index"])?;
    let index = database.family("index");
    let mut batch = Batch::default();
    for segment in 0..segments as u32 {
        let key = [b"g".as_slice(), &segment.to_be_bytes()].concat();
        batch.put(key, codec::encode(&SegmentRecord::V1 { generation: 1, active: false }));
    }
    index.write(&batch, Durability::Buffered)?;
    let (mut rng, written_ms) = (Rng::new(segments), UNIX_EPOCH.elapsed()?.as_millis() as u64);
    let shards = segments * SEGMENT_SHARDS;
    for slot in 0..SEGMENT_SHARDS {
        let mut batch = Batch::default();
        for shard in slot * segments..(slot + 1) * segments {
            let mut name: [u8; 12] = random_bytes(&mut rng);
            name[..4].copy_from_slice(&(shard as u32).to_be_bytes());
            let pack = PackId::new(POOL.group((shard * GROUPS / shards) as u32), name);
            let segment = (shard * SCATTER % segments) as u32;
            let record = ShardRecord::V1 {
                place: Place::Segment { segment, generation: 1, offset: slot * RECORD_BYTES },
                len: SHARD_BYTES,
                written_ms,
                blocks: (0..SHARD_BYTES as usize / BLOCK_BYTES).map(|_| rng.bits() as u32).collect(),
            };
            batch.put([b"s".as_slice(), pack.as_bytes(), &[0]].concat(), codec::encode(&record));
        }
        index.write(&batch, Durability::Buffered)?;
    }
    database.sync()?;
    drop((index, database));
    // Opening the database again moves its write-ahead log into tables, which the copies share.
    Database::open(dir, &tuning, &["index"])?;
    Ok(())
}

fn measure(run: &Run, cells: &mut Cells) -> Result {
    let (mut member, mut storage) = (run.host(MEMBER), run.host(STORAGE));
    member.start()?;
    for (heartbeat_row, serving_row) in
        [(&FIRST_HEARTBEAT, &FIRST_SERVING), (&SECOND_HEARTBEAT, &SECOND_SERVING)]
    {
        member.wait_for("the stopped host to be down", |member| {
            storage_state(member).is_some_and(|state| state == "down") && member.disks_up() == MEMBER_DISKS
        })?;
        let (start, mut heartbeat) = (Instant::now(), None);
        storage.spawn(&[])?;
        let serves = storage.poll(start + run.wait, |storage| {
            pause(WATCH_INTERVAL);
            if heartbeat.is_none() && storage_state(&member).is_some_and(|state| state == "up") {
                heartbeat = Some(start.elapsed().as_secs_f64());
            }
            heartbeat.is_some() && storage.is_ready() && member.disks_up() == MEMBER_DISKS + STORAGE_DISKS
        })?;
        let waited = start.elapsed().as_secs_f64();
        cells.set(heartbeat_row, heartbeat.map_or(Value::Over(waited), Value::Number));
        if !serves {
            // Without a complete first start there is no second one.
            cells.set(serving_row, Value::Over(waited));
            return Ok(());
        }
        check_shards(run, &storage)?;
        cells.set(serving_row, waited);
        storage.stop()?;
    }
    Ok(())
}

fn storage_state(member: &Host) -> Option<serde_json::Value> {
    let hosts = member.json(&["node", "list"]).ok()?;
    Some(hosts.as_array()?.iter().find(|host| host["name"] == STORAGE)?["state"].clone())
}

/// A host that has thrown its indexes away would start quickly too.
fn check_shards(run: &Run, storage: &Host) -> Result {
    let (found, expected) =
        (storage.metric("holdfast_device_shards")? as u64, STORAGE_DISKS * run.size * SEGMENT_SHARDS);
    if found != expected {
        return Err(format!("the host has {found} shards, not {expected}").into());
    }
    Ok(())
}
