//! Reads of damaged packs, reads from the backup, and the refill after a restore, with one metadata member and a backup in memory.

use bytes::Bytes;
use futures::future::{BoxFuture, join_all};
use holdfast_core::{
    ids::{ChunkId, DeviceId, HostId, Incarnation, PackId, PartitionId, PoolId},
    profile::Profile,
    topology::{FailureDomain, Place},
};
use holdfast_gateway_object::PackBuilder;
use holdfast_gateway_pipeline::{
    BackupCopy, BackupMode, BackupSource, DeviceSlots, Engine, EngineConfig, EngineError, GatewayMetrics,
    ReadFuture,
};
use holdfast_meta_raft_machine::{
    CLUSTER_VERSION,
    ask::Packs,
    command::{Command, PoolChange, Request},
    records::{ChunkRef, DeviceSpec, Duty, Pack, Pg, Pool, PoolSpec},
};
use holdfast_meta_raft_planner::{first_table, plan, room::Conditions};
use holdfast_meta_raft_server::{MemberId, Meta, MetaConfig, MetaError, MetaMetrics, MetaNode, NoPeers};
use holdfast_storage_node_maintenance::{Maintenance, MaintenanceConfig};
use holdfast_storage_node_server::{Device, DeviceSeries};
use holdfast_storage_node_store::WriteClass;
use prometheus::Registry;
use std::{
    collections::BTreeMap,
    ops::Range,
    os::unix::fs::FileExt,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst},
    },
    time::{Duration, Instant},
};
use tempfile::TempDir;
use tokio::{task::JoinHandle, time::sleep};

/// Each pack has one chunk. The backup lacks the first pack, and has a damaged copy of the second.
const PACKS: u8 = 8;
const LOST: u8 = 2;

#[derive(Default)]
struct Target {
    copies: BTreeMap<PackId, Bytes>,
    is_down: AtomicBool,
    requests: AtomicUsize,
}

struct Source(Arc<Target>);

impl BackupSource for Source {
    fn mode(&self, _: PartitionId) -> ReadFuture<'_, Result<BackupMode, MetaError>> {
        Box::pin(async { Ok(BackupMode::Refilling) })
    }

    fn get(&self, id: PackId) -> BoxFuture<'_, BackupCopy> {
        self.0.requests.fetch_add(1, SeqCst);
        let copy = match self.0.is_down.load(SeqCst) {
            true => BackupCopy::Unavailable,
            false => self.0.copies.get(&id).cloned().map_or(BackupCopy::Lost, BackupCopy::Found),
        };
        Box::pin(async move { copy })
    }
}

/// A cluster whose devices were all removed.
struct Restored {
    engine: Engine,
    target: Arc<Target>,
    _member: MetaNode,
    dir: TempDir,
}

fn chunk(number: u8) -> Vec<u8> {
    vec![number; 20_000]
}

async fn read(engine: &Engine, number: u8) -> Result<(), EngineError> {
    let data = chunk(number);
    let wanted = [ChunkRef { id: ChunkId::of(&data), plain: data.len() as u32 }];
    assert_eq!(engine.shared.read_wherever(PoolId::FIRST.domain(), &wanted).await?.concat(), data);
    Ok(())
}

async fn new_engine(meta: Meta) -> Engine {
    let metrics = GatewayMetrics::new(&Registry::new()).expect("metrics");
    let config = EngineConfig::new(Duration::from_secs(3600));
    Engine::new(config, meta, DeviceSlots::new([]), metrics).await.expect("an engine")
}

async fn run(engine: &Engine, command: Command) {
    let outcome = engine.meta().request(Request::idempotent(command)).await.expect("an answer");
    outcome.accepted().expect("the command is accepted");
    engine.refresh_placement().await.expect("the placement");
}

async fn add_disks(engine: &Engine, dir: &Path, ids: Range<u32>) {
    let series = DeviceSeries::new(&Registry::new()).expect("metrics");
    for id in ids.map(DeviceId) {
        let path = dir.join(format!("disk-{id}"));
        let (disk, _) = Device::open(&path, "test", id, Incarnation([1; 16]), series.of(id)).expect("a disk");
        let place = Place { zone: "z".to_owned(), rack: "r".to_owned(), node: "n".to_owned() };
        let device = DeviceSpec { incarnation: disk.incarnation(), place, weight: 1 };
        engine.devices().set(id, Some(disk));
        run(engine, Command::PutDevice { id, device }).await;
    }
}

async fn new_table(engine: &Engine, profile: Profile) -> Vec<Pg> {
    let devices = engine.meta().topology().await.expect("the topology").devices.into_iter().collect();
    let table = first_table(profile, FailureDomain::Device, &devices, 4).expect("a table");
    table.into_iter().map(|(_, pg)| pg).collect()
}

async fn packs(engine: &Engine) -> Vec<(PackId, Pack)> {
    engine.meta().ask(Packs { pg: None, after: None, limit: 100 }).await.expect("the packs")
}

/// A metadata member, and an engine with a pool of 2+1 on three disks.
async fn new_cluster(dir: &Path) -> (MetaNode, Engine) {
    let config = MetaConfig::new(dir.join("meta"), MemberId(HostId::LOCAL.0), true, [1; 16]);
    let metrics = MetaMetrics::new(&Registry::new()).expect("metrics");
    let member = MetaNode::start(&config, Arc::new(NoPeers), metrics).expect("the member starts");
    let engine = new_engine(Meta::Local(member.handle())).await;
    run(&engine, Command::RaiseClusterVersion { version: CLUSTER_VERSION }).await;
    add_disks(&engine, dir, 0..3).await;
    let pool = PoolSpec { profile: Profile::new(2, 1).expect("a profile"), pg_count: 4 };
    let table = (0..).zip(new_table(&engine, pool.profile).await);
    let pgs = table.map(|(number, pg)| (PoolId::FIRST.group(number), pg.spec())).collect();
    run(&engine, Command::CreatePool { pool, pgs }).await;
    (member, engine)
}

impl Restored {
    async fn new() -> Self {
        let dir = TempDir::new().expect("a directory");
        let (member, old) = new_cluster(dir.path()).await;
        let mut ids = Vec::new();
        for data in (0..PACKS).map(chunk) {
            let mut builder = PackBuilder::new(old.shared.buffers.take());
            builder.add(ChunkId::of(&data), &data);
            let written = old.shared.write_pack(builder, PoolId::FIRST.domain(), WriteClass::User).await;
            let written = written.expect("the pack is written");
            ids.push(written.id());
            run(&old, Command::RegisterPack(written.registration())).await;
        }
        let mut target = Target::default();
        for (id, pack) in packs(&old).await.into_iter().filter(|(id, _)| *id != ids[0]) {
            let mut copy = old.shared.read_pack(id, &pack).await.expect("the pack is read").0.to_vec();
            if id == ids[1] {
                *copy.last_mut().expect("a byte") ^= 1;
            }
            target.copies.insert(id, copy.into());
        }
        for id in (0..3).map(DeviceId) {
            run(&old, Command::SetDuty { id, duty: Duty::Removed }).await;
        }
        let (engine, target) = (new_engine(Meta::Local(member.handle())).await, Arc::new(target));
        engine.set_backup_source(Box::new(Source(target.clone())));
        Self { engine, target, _member: member, dir }
    }

    async fn read(&self, number: u8) -> Result<(), EngineError> {
        read(&self.engine, number).await
    }

    fn maintain(&self) -> JoinHandle<Result<(), EngineError>> {
        let config = MaintenanceConfig {
            open_device: Arc::new(|id: DeviceId| panic!("device {id} stays in service")),
            scrub_period: Duration::from_secs(3600),
            reconcile_every: Duration::from_secs(3600),
            replacement_period: Duration::from_millis(200),
        };
        tokio::spawn(Maintenance::new(self.engine.clone(), config).run())
    }

    /// The packs that are lost, and the other packs on removed devices.
    async fn lost_and_left(&self) -> (usize, usize) {
        let (packs, placement) = (packs(&self.engine).await, &self.engine.shared.placement);
        let is_left = |(id, pack): &&(PackId, Pack)| {
            let pg = placement.pg(id.pg()).expect("the group exists");
            !pack.is_lost() && placement.are_removed(pg.devices_at(pack.epoch))
        };
        (packs.iter().filter(|(_, pack)| pack.is_lost()).count(), packs.iter().filter(is_left).count())
    }

    /// Refills through an outage of the target, and then reads without the backup.
    async fn refill(&self) {
        let deadline = Instant::now() + Duration::from_secs(60);
        self.target.is_down.store(true, SeqCst);
        let jobs = self.maintain();
        while self.target.requests.load(SeqCst) < usize::from(PACKS) {
            assert!(Instant::now() < deadline, "the refill does not request every pack");
            sleep(Duration::from_millis(20)).await;
        }
        sleep(Duration::from_millis(1200)).await;
        assert_eq!(self.lost_and_left().await, (0, usize::from(PACKS)));
        jobs.abort();
        self.target.is_down.store(false, SeqCst);
        let jobs = self.maintain();
        let is_moving = || self.engine.shared.placement.table().iter().any(|(_, pg)| pg.previous.is_some());
        while self.lost_and_left().await != (usize::from(LOST), 0) || is_moving() {
            assert!(Instant::now() < deadline, "{:?}", self.lost_and_left().await);
            sleep(Duration::from_millis(20)).await;
        }
        jobs.abort();
        self.target.is_down.store(true, SeqCst);
        for number in LOST..PACKS {
            self.read(number).await.expect("the new disks have the chunk");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn reads_share_a_download_and_tell_an_outage_from_a_loss() {
    let cluster = Restored::new().await;
    for read in join_all((0..10).map(|_| cluster.read(LOST))).await {
        read.expect("the backup has the chunk");
    }
    cluster.read(LOST).await.expect("the pack is cached");
    assert_eq!(cluster.target.requests.load(SeqCst), 1);
    assert_eq!(cluster.engine.metrics().backup_fetched_packs.get(), 1);
    for number in 0..LOST {
        assert!(matches!(cluster.read(number).await, Err(EngineError::Unreadable(_))));
    }
    assert_eq!(cluster.target.requests.load(SeqCst), 3);
    cluster.target.is_down.store(true, SeqCst);
    assert!(matches!(cluster.read(LOST + 1).await, Err(EngineError::BackupUnavailable)));
    cluster.target.is_down.store(false, SeqCst);
    cluster.read(LOST + 1).await.expect("a failure is not cached");
}

#[tokio::test(flavor = "multi_thread")]
async fn groups_are_refilled_and_follow_disks_that_come_later() {
    let cluster = Restored::new().await;
    for (ids, is_enough) in [(3..5, false), (5..6, true), (6..9, true)] {
        add_disks(&cluster.engine, cluster.dir.path(), ids).await;
        let changes =
            plan(&cluster.engine.meta().topology().await.expect("the topology"), &Conditions::default())
                .changes;
        assert_eq!(changes.is_empty(), !is_enough);
        for change in changes {
            let epoch = cluster.engine.shared.placement.pg(change.pg).expect("the group exists").epoch;
            run(&cluster.engine, Command::ReassignPg { pg: change.pg, epoch, devices: change.devices }).await;
        }
    }
    cluster.refill().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn retired_groups_without_devices_are_rewritten_from_the_backup() {
    let cluster = Restored::new().await;
    add_disks(&cluster.engine, cluster.dir.path(), 3..5).await;
    let profile = Profile::new(1, 1).expect("a profile");
    let groups = new_table(&cluster.engine, profile).await.into_iter().map(Pg::spec).collect();
    let pool = Pool { profile, pg_count: 4, domain: FailureDomain::Device };
    let change = PoolChange::Set { after: 0, pool, groups, devices: 2 };
    run(&cluster.engine, Command::ChangePool { id: PoolId::FIRST, change }).await;
    cluster.refill().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_survives_a_damaged_block_and_reports_only_its_shard() {
    let dir = TempDir::new().expect("a directory");
    let (_member, engine) = new_cluster(dir.path()).await;
    // Hashes do not compress, so the disks hold these very bytes. The end of them is in the second shard.
    let data: Vec<u8> = (0..4000u32).flat_map(|n| *ChunkId::of(&n.to_le_bytes()).as_bytes()).collect();
    let (domain, mut builder) = (PoolId::FIRST.domain(), PackBuilder::new(engine.shared.buffers.take()));
    builder.add(ChunkId::of(&data), &data);
    let written = engine.shared.write_pack(builder, domain, WriteClass::User).await.expect("a pack");
    run(&engine, Command::RegisterPack(written.registration())).await;
    let marker = &data[100_000..100_032];
    let damaged = (0..3).map(DeviceId).any(|id| {
        let path = dir.path().join(format!("disk-{id}/segments/segment-00000000"));
        let bytes = std::fs::read(&path).expect("a segment");
        let Some(at) = bytes.windows(marker.len()).position(|window| window == marker) else { return false };
        let file = std::fs::OpenOptions::new().write(true).open(path).expect("a segment");
        file.write_all_at(&[!marker[0]], at as u64).expect("a byte is overwritten");
        true
    });
    assert!(damaged);
    let wanted = [ChunkRef { id: ChunkId::of(&data), plain: data.len() as u32 }];
    let deadline = Instant::now() + Duration::from_secs(60);
    while packs(&engine).await[0].1.missing == 0 {
        assert!(Instant::now() < deadline, "the damage is not reported");
        // Repeated, because a hedged read may finish without the damaged shard.
        assert_eq!(engine.shared.read_wherever(domain, &wanted).await.expect("the chunk").concat(), data);
        sleep(Duration::from_millis(5)).await;
    }
    assert_eq!(packs(&engine).await[0].1.missing, 0b010);
}

/// A cluster with one pack, whose disks are then taken out of their slots.
async fn with_disks_away(dir: &Path) -> (MetaNode, Engine, Vec<Arc<Device>>) {
    let (member, engine) = new_cluster(dir).await;
    let mut builder = PackBuilder::new(engine.shared.buffers.take());
    builder.add(ChunkId::of(&chunk(0)), &chunk(0));
    let written = engine.shared.write_pack(builder, PoolId::FIRST.domain(), WriteClass::User).await;
    run(&engine, Command::RegisterPack(written.expect("a pack").registration())).await;
    let disks = engine.devices().in_service();
    disks.iter().for_each(|disk| engine.devices().set(disk.slot(), None));
    (member, engine, disks)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_waits_for_disks_that_have_just_gone_away() {
    let dir = TempDir::new().expect("a directory");
    let (_member, engine, disks) = with_disks_away(dir.path()).await;
    let bring_back = async {
        for disk in disks {
            sleep(Duration::from_millis(300)).await;
            engine.devices().set(disk.slot(), Some(Device::clone(&disk)));
        }
    };
    tokio::join!(read(&engine, 0), bring_back).0.expect("the read outlasts the absence");
}

#[tokio::test(flavor = "multi_thread")]
async fn unreachable_shards_are_not_lost_until_their_disks_are_removed() {
    let dir = TempDir::new().expect("a directory");
    let (_member, engine, disks) = with_disks_away(dir.path()).await;
    engine.devices().set(DeviceId(0), Some(Device::clone(&disks[0])));
    // A backup that lacks the pack says nothing about the disks.
    engine.set_backup_source(Box::new(Source(Arc::default())));
    assert!(matches!(read(&engine, 0).await, Err(EngineError::DisksUnreachable { is_recent: true, .. })));

    engine.devices().note_absences((0..3).map(DeviceId), Instant::now() - Duration::from_secs(30));
    assert!(matches!(read(&engine, 0).await, Err(EngineError::DisksUnreachable { is_recent: false, .. })));
    let (id, pack) = packs(&engine).await.remove(0);
    assert!(matches!(engine.shared.read_pack(id, &pack).await, Err(EngineError::DisksUnreachable { .. })));
    assert_eq!((pack.missing, engine.metrics().bad_shards.get()), (0, 0));

    for id in (1..3).map(DeviceId) {
        run(&engine, Command::SetDuty { id, duty: Duty::Removed }).await;
    }
    assert!(matches!(read(&engine, 0).await, Err(EngineError::Unreadable(_))));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_of_the_same_bytes_does_not_record_an_unreachable_pack_as_lost() {
    let dir = TempDir::new().expect("a directory");
    let (_member, engine, _disks) = with_disks_away(dir.path()).await;
    // Another group takes writes, so this gateway is not the one that is cut off.
    add_disks(&engine, dir.path(), 3..6).await;
    let (unreachable, table) = (packs(&engine).await[0].0.pg(), engine.shared.placement.table());
    let (pg, other) = table.iter().find(|(id, _)| *id != unreachable).expect("another group");
    let devices = (3..6).map(DeviceId).collect();
    run(&engine, Command::ReassignPg { pg: *pg, epoch: other.epoch, devices }).await;

    let known = engine.shared.know(PoolId::FIRST.domain(), vec![ChunkId::of(&chunk(0))]).await;
    assert_eq!(known.expect("an answer"), [false]);
    let (_, pack) = packs(&engine).await.remove(0);
    assert!(pack.is_weak() && !pack.is_lost(), "{pack:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_device_stays_replaceable_only_while_its_old_disk_is_gone() {
    let cluster = Restored::new().await;
    let (gone, working) = (DeviceId(0), DeviceId(3));
    add_disks(&cluster.engine, cluster.dir.path(), 3..4).await;
    for id in [gone, working] {
        run(&cluster.engine, Command::AllowReplacement { id }).await;
    }
    let replaceable = async || {
        let devices = cluster.engine.meta().topology().await.expect("the topology").devices.into_iter();
        Vec::from_iter(devices.filter(|(_, device)| device.replaceable).map(|(id, _)| id))
    };
    assert_eq!(replaceable().await, [gone, working]);
    let (_jobs, deadline) = (cluster.maintain(), Instant::now() + Duration::from_secs(60));
    while replaceable().await != [gone] {
        assert!(Instant::now() < deadline, "{:?}", replaceable().await);
        sleep(Duration::from_millis(20)).await;
    }
}
