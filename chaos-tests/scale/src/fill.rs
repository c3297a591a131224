//! Writes synthetic files into the metadata of a stopped host, through raft and the production `apply`.
//!
//! The files have no bytes anywhere. Their packs are in a second pool, on disks that belong to no host. So no host
//! finds their shards missing, and none has to be upgraded before the cluster version can rise.

use crate::{
    Result,
    host::{Host, pause},
};
use holdfast_core::{
    ids::{BucketId, ChunkId, DeviceId, Epoch, HostId, Incarnation, PackId, PartitionId, PoolId, SegmentId},
    pack::{Codec, Entry},
    profile::Profile,
    topology::{FailureDomain, Place},
};
use holdfast_e2e::{cpu_s, random::Rng};
use holdfast_meta_raft_machine::{
    ask::{BucketNamed, LookAt},
    command::{Command, Condition, NewContent, NewObject, NewPack, PackChunk, Request},
    records::{Attributes, ChunkRef, ClassPool, DeviceSpec, Etag, Extra, PgSpec, Pool, SegmentRef},
};
use holdfast_meta_raft_server::{MemberId, MetaConfig, MetaMetrics, MetaNode, NoPeers};
use std::{
    ops::Range,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

/// A directory fills one page of a listing.
pub const DIRECTORY_FILES: u64 = 1000;

/// The mean chunk size. Twelve such chunks fill a pack.
const CHUNK_BYTES: u32 = 320 << 10;
const PACK_CHUNKS: u64 = 12;

/// Chunks in one raft entry.
const BATCH_CHUNKS: u64 = 100 * PACK_CHUNKS;

const POOL: PoolId = PoolId(1);
const POOL_GROUPS: u32 = 64;
const DEVICE_CLASS: &str = "synthetic";

/// The metadata archive needs a majority of all disks, so the real host must have more than these.
const ABSENT_DISKS: u32 = 3;
const ABSENT_HOST: HostId = HostId(1000);

/// The metadata of a cluster's first host and only member, opened in this process.
pub struct Metadata {
    node: MetaNode,
}

impl Metadata {
    fn default_config(dir: PathBuf) -> MetaConfig {
        MetaConfig::new(dir, MemberId(HostId::LOCAL.0), false, [1; 16])
    }

    fn config(dir: PathBuf) -> MetaConfig {
        let mut config = Self::default_config(dir);
        // Only to fill faster.
        config.tuning.block_cache_bytes = 1 << 30;
        config.tuning.memtable_bytes = 128 << 20;
        config
    }

    pub fn open(host: &Host) -> Result<Self> {
        Self::open_in(&host.path("data"))
    }

    pub fn open_in(data: &Path) -> Result<Self> {
        Self::start(&Self::config(data.join("meta")))
    }

    /// With the caches of a small server.
    pub fn open_with_defaults(data: &Path) -> Result<Self> {
        Self::start(&Self::default_config(data.join("meta")))
    }

    fn start(config: &MetaConfig) -> Result<Self> {
        let metrics = MetaMetrics::new(&prometheus::Registry::new())?;
        Ok(Self { node: MetaNode::start(config, Arc::new(NoPeers), metrics)? })
    }

    /// The member of a partition other than the root, in the same directory of the stopped host.
    pub fn open_partition(&self, data: &Path, id: PartitionId) -> Result<Self> {
        let config = Self::config(holdfast_meta_raft_server::partition_dir(&data.join("meta"), id));
        Ok(Self { node: MetaNode::start_partition(&config, Arc::new(NoPeers), id, &self.node.handle())? })
    }

    /// Adds files of one chunk to the first pool, as a gateway would. The host must not be started again, because no disk has their shards.
    pub fn add_unstored_files(&self, bucket: BucketId, files: Range<u64>) -> Result {
        let topology = self.node.handle().local_topology()?;
        let (mut rng, profile) =
            (Rng::new(files.start), topology.profile_of(PoolId::FIRST).ok_or("there is no pool")?);
        for first in files.step_by(BATCH_CHUNKS as usize) {
            let packs = (first..first + BATCH_CHUNKS).step_by(PACK_CHUNKS as usize).flat_map(|at| {
                let (group, pg) = &topology.pgs[rng.below(topology.pgs.len())];
                let (id, domain) =
                    (PackId::new(*group, random_bytes(&mut rng)), bucket.partition().domain(PoolId::FIRST));
                let pack =
                    NewPack { id, domain, profile, epoch: pg.epoch, ..new_pack(&mut rng, PACK_CHUNKS) };
                files_in(&mut rng, pack, bucket, (at..at + PACK_CHUNKS).map(key), 1)
            });
            self.submit(packs.collect())?;
        }
        Ok(())
    }

    /// Commits commands, all of which must be accepted.
    pub fn submit(&self, commands: Vec<Command>) -> Result {
        let requests = commands.into_iter().map(Request::idempotent).collect();
        for outcome in futures::executor::block_on(self.node.handle().submit(requests))? {
            outcome
                .accepted()
                .map_err(|rejection| format!("a synthetic command was rejected: {rejection}"))?;
        }
        Ok(())
    }

    /// Writes identity records in one change.
    pub fn add_identities(&self, records: impl Iterator<Item = (String, serde_json::Value)>) -> Result {
        let number = self.node.handle().glance(&LookAt::identities())?.identities;
        let changes = records.map(|(name, record)| (name, Some(record.to_string()))).collect();
        self.submit(vec![Command::ChangeIdentities { number, changes }])
    }

    pub fn bucket(&self, name: &str) -> Result<BucketId> {
        let bucket = self.node.handle().glance(&BucketNamed { name: name.to_owned() })?;
        Ok(bucket.ok_or_else(|| format!("the bucket {name} is missing"))?.id)
    }

    /// Adds `count` files, and one pack of chunks that nothing references.
    pub fn add_files(&self, bucket: BucketId, count: u64, file_chunks: u64) -> Result {
        let mut rng = Rng::new(count);
        let (batch_files, pack_files) = (BATCH_CHUNKS / file_chunks, PACK_CHUNKS / file_chunks);
        self.submit(absent_pool())?;
        self.submit(vec![Command::RegisterPack(new_pack(&mut rng, PACK_CHUNKS))])?;
        for first in (0..count).step_by(batch_files as usize) {
            let end = (first + batch_files).min(count);
            let packs = (first..end).step_by(pack_files as usize).flat_map(|at| {
                let files = at..(at + pack_files).min(end);
                let pack = new_pack(&mut rng, (files.end - files.start) * file_chunks);
                files_in(&mut rng, pack, bucket, files.map(key), file_chunks)
            });
            self.submit(packs.collect())?;
            if first * 10 / count != end * 10 / count {
                eprintln!("  {end} files");
            }
        }
        Ok(())
    }

    /// Commits one file with a pack of its own.
    pub fn add_file(&self, rng: &mut Rng, bucket: BucketId, key: String, file_chunks: u64) -> Result {
        let pack = new_pack(rng, file_chunks);
        self.submit(files_in(rng, pack, bucket, [key], file_chunks))
    }

    /// Waits until RocksDB has finished its compactions, so that a measurement does not pay for them.
    pub fn wait_until_idle(&self) {
        loop {
            let before = cpu_s(std::process::id());
            pause(Duration::from_secs(2));
            if cpu_s(std::process::id()) - before < 0.1 {
                return;
            }
        }
    }
}

/// The directory of a synthetic file.
pub fn directory(file: u64) -> String {
    let directory = file / DIRECTORY_FILES;
    format!("team-{:03}/project-{:02}/", directory / 100, directory % 100)
}

pub fn key(file: u64) -> String {
    format!("{}IMG_{file:08}.jpg", directory(file))
}

fn profile() -> Profile {
    Profile::new(ABSENT_DISKS as usize - 1, 1).expect("a valid profile")
}

fn absent_pool() -> Vec<Command> {
    let devices: Vec<DeviceId> = (0..ABSENT_DISKS).map(|disk| DeviceId(1_000_000 + disk)).collect();
    let mut commands = Vec::new();
    for &id in &devices {
        let place = Place { zone: "z".into(), rack: "r".into(), node: "absent".into() };
        let device = DeviceSpec { incarnation: Incarnation([id.0 as u8; 16]), place, weight: 16_000 };
        commands.push(Command::AddDevice { id, host: ABSENT_HOST, device });
        commands.push(Command::SetDeviceClass { id, class: Some(DEVICE_CLASS.to_owned()) });
    }
    let pool = Pool { profile: profile(), pg_count: POOL_GROUPS, domain: FailureDomain::Device };
    let pool = ClassPool { class: "STANDARD_IA".to_owned(), pool, devices: Some(DEVICE_CLASS.to_owned()) };
    let group = |number| (POOL.group(number), PgSpec { epoch: Epoch(1), devices: devices.clone() });
    commands.push(Command::FoundClassPool { id: POOL, pool, pgs: (0..POOL_GROUPS).map(group).collect() });
    commands
}

fn new_pack(rng: &mut Rng, chunks: u64) -> NewPack {
    let group = POOL.group(rng.bits() as u32 % POOL_GROUPS);
    let id = PackId::new(group, random_bytes(rng));
    let chunk = |index| {
        let (chunk, offset) = (ChunkId(random_bytes(rng)), index * CHUNK_BYTES);
        let entry = Entry { chunk, offset, stored: CHUNK_BYTES, plain: CHUNK_BYTES, codec: Codec::Raw };
        PackChunk { entry, moved_from: None }
    };
    NewPack {
        id,
        domain: POOL.domain(),
        profile: profile(),
        epoch: Epoch(1),
        shard_len: chunks as u32 * CHUNK_BYTES / profile().data() as u32,
        missing: 0,
        chunks: (0..chunks as u32).map(chunk).collect(),
    }
}

/// The commands that a gateway sends for files that share a pack.
fn files_in(
    rng: &mut Rng,
    pack: NewPack,
    bucket: BucketId,
    keys: impl IntoIterator<Item = String>,
    file_chunks: u64,
) -> Vec<Command> {
    let mut commands = vec![Command::RegisterPack(pack.clone())];
    for (key, chunks) in keys.into_iter().zip(pack.chunks.chunks(file_chunks as usize)) {
        let (id, bytes) = (SegmentId(random_bytes(rng)), file_chunks * u64::from(CHUNK_BYTES));
        let chunks =
            chunks.iter().map(|chunk| ChunkRef { id: chunk.entry.chunk, plain: CHUNK_BYTES }).collect();
        commands.push(Command::RegisterSegment { id, domain: pack.domain, chunks });
        let object = NewObject {
            bytes,
            etag: Etag::Md5(random_bytes(rng)),
            content: NewContent::Segments(vec![SegmentRef { id, bytes }]),
            attributes: Attributes { content_type: Some("image/jpeg".to_owned()), ..Attributes::default() },
            checksum: None,
            parts: Vec::new(),
        };
        let (key, condition) = (key.into_bytes(), Condition::Always);
        commands.push(Command::PutVersion { bucket, key, condition, object, extra: Extra::default() });
    }
    commands
}

pub fn random_bytes<const N: usize>(rng: &mut Rng) -> [u8; N] {
    let mut bytes = [0; N];
    for part in bytes.chunks_mut(8) {
        part.copy_from_slice(&rng.bits().to_le_bytes()[..part.len()]);
    }
    bytes
}
