//! Three partitions under the production router and state machine.
//!
//! Gateways create, share, hand over and delete buckets, and crash between any two steps. Partitions go down, and a recovery
//! takes a different tail from each log. After every change, the router's answers are compared with the states themselves.

mod groups;

use crate::Rng;
use futures::{FutureExt, future::LocalBoxFuture};
use groups::{Failed, Gateway, Group, World};
use holdfast_core::{
    chunker::ChunkerProfile,
    ids::{DeviceId, Epoch, HostId, Incarnation, PackId, PartitionId, PgId, PoolId},
    profile::Profile,
    roles::Roles,
    topology::Place,
};
use holdfast_meta_raft_machine::{
    CLUSTER_VERSION,
    ask::{
        BucketNamed, BucketsAfter, ConfiguredBuckets, LookAt, MirrorNow, OwnerStateOf, PartitionsNow,
        Question, SharesOf, TopologyNow,
    },
    command::{
        Command, ConfigChange, DirectoryChange, NewPack, Outcome, PartitionChange, Request, ShareChange,
    },
    records::{Bucket, BucketConfig, DeviceSpec, Host, Partition, PartitionPhase, PgSpec, PoolSpec},
};
use holdfast_meta_raft_planner::partitions::follow_pools;
use holdfast_meta_raft_router::{Groups, Repair, Router};
use std::{collections::BTreeMap, sync::Mutex};

const ROOT: PartitionId = PartitionId::ROOT;
const NAMES: [&str; 3] = ["one", "two", "three"];
const USERS: [&str; 3] = ["", "user-a", "user-b"];
const TURNS: usize = 6000;
const TASKS: usize = 6;

/// A bug for the simulator to find.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Planted {
    Nothing,
    /// A partition bars a pack of another one, because it does not know it.
    ForeignTombstone,
    /// A route without a bucket is dropped while its ticket is still valid.
    RouteDroppedUnbarred,
    /// A share is made before the root knows that its guest's listings need that partition.
    ShareBeforePresence,
    /// A request uses a read of the identities that began before it.
    ReusedIdentityRead,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Report {
    pub violation: Option<String>,
    pub finished: u64,
    pub crashes: u64,
    pub recoveries: u64,
    pub renamed: u64,
}

type Verdict = Result<(), String>;

fn require(holds: bool, violation: &str) -> Verdict {
    if holds { Ok(()) } else { Err(violation.to_owned()) }
}

fn pick<T: Copy>(rng: &mut Rng, all: &[T]) -> T {
    all[rng.below(all.len() as u64) as usize]
}

fn partitions() -> Vec<PartitionId> {
    PartitionId::all().take(3).collect()
}

fn place() -> Place {
    "z/r/n".parse().expect("a place")
}

/// The one pack that each partition has on the shared disks.
fn pack_of(partition: PartitionId) -> PackId {
    PackId::new(PoolId::FIRST.group(partition.groups().start), [1; 12])
}

fn found(seed: u64) -> World {
    let mut world =
        World { rng: Rng::new(seed), now_ms: 1_800_000_000_000, groups: BTreeMap::new(), down: None };
    let (profile, epoch, devices) =
        (Profile::new(1, 1).expect("a profile"), Epoch(1), vec![DeviceId(1), DeviceId(2)]);
    for id in partitions() {
        world.apply(id, Command::RaiseClusterVersion { version: CLUSTER_VERSION });
        if id.is_root() {
            for id in devices.clone() {
                world.apply(
                    ROOT,
                    Command::PutDevice {
                        id,
                        device: DeviceSpec { incarnation: Incarnation([1; 16]), place: place(), weight: 1 },
                    },
                );
            }
            let pgs = vec![(PgId(0), PgSpec { epoch, devices: devices.clone() })];
            world.apply(ROOT, Command::CreatePool { pool: PoolSpec { profile, pg_count: 1 }, pgs });
        } else {
            world.apply(ROOT, DirectoryChange::Add { id, nonce: 1, size: None });
            let was = world.ask(ROOT, PartitionsNow {})[&id].clone();
            world.apply(
                ROOT,
                DirectoryChange::Update {
                    id,
                    now: Partition { phase: PartitionPhase::Ready, ..was.clone() },
                    was,
                },
            );
            world.apply(id, PartitionChange::Found(id));
            world.apply(id, PartitionChange::Mirror { revision: 0, mirror: world.ask(ROOT, MirrorNow {}).1 });
            for command in follow_pools(id, &world.ask(id, TopologyNow {}), &world.ask(ROOT, TopologyNow {}))
            {
                world.apply(id, command);
            }
        }
        let pack = NewPack {
            id: pack_of(id),
            domain: id.domain(PoolId::FIRST),
            profile,
            epoch,
            shard_len: 1,
            missing: 0,
            chunks: Vec::new(),
        };
        world.apply(id, Command::RegisterPack(pack)).accepted().expect("the partition has a pool");
    }
    world
}

/// Every bucket of every state.
fn buckets(world: &World) -> Vec<(Bucket, BucketConfig)> {
    partitions().into_iter().flat_map(|id| world.ask(id, ConfiguredBuckets {})).collect()
}

async fn ask<Q: Question>(gateway: &Gateway<'_>, query: Q) -> Result<Q::Answer, Failed> {
    let answer = Router(gateway).answer(query.into()).expect("a routed query").await?;
    Ok(*answer.downcast().expect("the query's answer"))
}

fn at_once<T>(work: impl Future<Output = Result<T, Failed>>) -> T {
    work.now_or_never().expect("the checker never waits").expect("the checker's calls succeed")
}

/// A request of a user, or a background job. It looks its bucket up first, as every request does.
async fn operate(gateway: &Gateway<'_>, mut rng: Rng) -> Result<Verdict, Failed> {
    let (name, user, partition) =
        (pick(&mut rng, &NAMES).to_owned(), pick(&mut rng, &USERS).to_owned(), pick(&mut rng, &partitions()));
    let current = || {
        buckets(&gateway.world())
            .into_iter()
            .find(|(bucket, _)| bucket.name == name)
            .map(|(bucket, _)| bucket.id)
    };
    let before = current();
    let number = gateway.world().ask(ROOT, LookAt::identities()).identities;
    let look = ask(gateway, LookAt { bucket: name.clone(), seen: None, key: None }).await?;
    let found = look.bucket.map(|bucket| bucket.id);
    let verdict = require(look.identities >= number, "a request missed a revocation")
        .and(require(before.is_none() || before != current() || found == before, "a lookup missed a bucket"));
    let command = match (rng.below(12), found) {
        _ if verdict.is_err() => return Ok(verdict),
        (0, _) => Command::ChangeIdentities { number, changes: vec![(user, Some(rng.bits().to_string()))] },
        (1, _) => Command::SetQuota { owner: user, bytes: rng.chance(80).then(|| rng.bits()) },
        (2, _) => DirectoryChange::Close { id: partition, closed: rng.chance(50) }.into(),
        (3, _) => {
            let sweep = Command::TombstonePacks { packs: vec![pack_of(pick(&mut rng, &partitions()))] };
            return Ok(require(
                gateway.step(partition, sweep).await? != Outcome::Done,
                "the shards of a live pack were deleted",
            ));
        }
        (4, _) => return Router(gateway).refresh_unsettled().await.map(Ok),
        (5..=6, Some(bucket)) => {
            let change =
                ShareChange::Issue { path: Vec::new(), guest: user, writes: true, issuer: String::new() };
            Command::ChangeShares { bucket, change }
        }
        (7, Some(bucket)) => Command::ConfigureBucket { bucket, change: ConfigChange::Owner(user) },
        (8, Some(_)) => Command::DeleteBucket { name },
        (9..=10, Some(bucket)) => Command::RemoveBucket { bucket },
        _ => {
            let config = BucketConfig { owner: user, ..BucketConfig::default() };
            Command::MakeBucket { name, domain: PoolId::FIRST.domain(), chunker: ChunkerProfile::V1, config }
        }
    };
    Router(gateway).run(ROOT, Request::idempotent(command)).await.map(|_| Ok(()))
}

/// A gateway without any cache must find everything that the states hold.
fn check(world: &Mutex<World>) -> Verdict {
    let checker = Gateway::new(world, None);
    let all = buckets(&checker.world());
    for (bucket, config) in all {
        let found = at_once(ask(&checker, BucketNamed { name: bucket.name.clone() }));
        require(found.as_ref() == Some(&bucket), "a bucket cannot be found by its name")?;
        let (listed, _) =
            at_once(ask(&checker, BucketsAfter { owner: Some(config.owner), after: String::new() }));
        require(listed.iter().any(|(other, _)| *other == bucket), "an owner's listing is short")?;
        let shares =
            checker.world().ask(bucket.id.partition(), SharesOf { bucket: Some(bucket.id), user: None });
        for share in shares {
            let listed = at_once(ask(&checker, SharesOf { bucket: None, user: Some(share.1.clone()) }));
            require(listed.contains(&share), "a guest's listing is short")?;
        }
    }
    Ok(())
}

/// Once the faults have ended, one round of the leader gives every bucket's partition its owner's quota.
fn check_quotas(checker: &Gateway<'_>) -> Verdict {
    at_once(Router(checker).refresh_unsettled());
    let world = checker.world();
    buckets(&world).into_iter().filter(|(_, config)| !config.owner.is_empty()).try_for_each(
        |(bucket, config)| {
            let quota_in = |id| world.ask(id, OwnerStateOf { owner: config.owner.clone() }).allowance.quota;
            require(quota_in(bucket.id.partition()) == quota_in(ROOT), "a partition keeps an old quota")
        },
    )
}

fn log_lengths(world: &World) -> Vec<usize> {
    world.groups.values().map(|group| group.log.len()).collect()
}

/// Each log loses some of its entries after the `archived` ones. Returns the number of renamed buckets.
fn recover(checker: &Gateway<'_>, archived: &[usize]) -> usize {
    for (id, archived) in partitions().into_iter().zip(archived) {
        let mut world = checker.world();
        let (log, mut group) = (world.groups.remove(&id).unwrap_or_default().log, Group::default());
        let kept = log.len().saturating_sub(world.rng.below(12) as usize).max(*archived);
        log.into_iter().take(kept).for_each(|entry| drop(group.append(entry)));
        world.groups.insert(id, group);
        let host = Host {
            name: "new".to_owned(),
            roles: Roles::NONE,
            address: String::new(),
            place: place(),
            revoked: false,
        };
        world.apply(id, Command::TakeOver { id: HostId::LOCAL, host, skip_epochs: 1 });
    }
    let repairs = at_once(Router(checker).rebuild_directory(&|_| true));
    repairs.iter().filter(|repair| matches!(repair, Repair::Renamed { .. })).count()
}

pub fn run(seed: u64, planted: Planted) -> Report {
    let (world, mut report) = (Mutex::new(found(seed)), Report::default());
    let (checker, gateways) =
        (Gateway::new(&world, None), [(); 2].map(|()| Gateway::new(&world, Some(planted))));
    let mut rng = checker.world().rng.fork();
    let mut archived = log_lengths(&checker.world());
    let mut tasks: [Option<LocalBoxFuture<'_, _>>; TASKS] = Default::default();
    let verdict = (0..TURNS).try_for_each(|_| {
        let (slot, before_ms) = (rng.below(TASKS as u64) as usize, checker.world().now_ms);
        match rng.below(2000) {
            0 => {
                tasks = Default::default();
                report.renamed += recover(&checker, &archived) as u64;
                report.recoveries += 1;
                archived = log_lengths(&checker.world());
            }
            1..=20 => checker.world().down = rng.chance(15).then(|| pick(&mut rng, &partitions())),
            21..=30 => report.crashes += u64::from(tasks[slot].take().is_some()),
            _ => {
                let task =
                    tasks[slot].get_or_insert_with(|| operate(&gateways[slot % 2], rng.fork()).boxed_local());
                if let Some(ended) = task.now_or_never() {
                    tasks[slot] = None;
                    report.finished += u64::from(ended.is_ok());
                    ended.unwrap_or(Ok(()))?;
                }
            }
        }
        if checker.world().now_ms == before_ms { Ok(()) } else { check(&world) }
    });
    report.violation = verdict.and_then(|()| check_quotas(&checker)).err();
    report
}
