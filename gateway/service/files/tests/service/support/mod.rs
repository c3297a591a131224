//! A file service in this process: one metadata member, three disks, and the users alice and bob.

use holdfast_core::{
    ids::{DeviceId, HostId, Incarnation, PoolId},
    profile::Profile,
    topology::{FailureDomain, Place},
};
use holdfast_gateway_bucket::Gateway;
use holdfast_gateway_common::{Peer, clock::unix_ms};
use holdfast_gateway_files::{
    Caller, ErrorKind, Files, NewFile, NewSpace, Properties, Result, Space, VersionRef,
};
use holdfast_gateway_identity::{
    Credentials,
    change::{NewUser, create_user},
};
use holdfast_gateway_pipeline::{DeviceSlots, Engine, EngineConfig, GatewayMetrics};
use holdfast_meta_raft_machine::{
    CLUSTER_VERSION,
    command::{Command, NewContent, NewObject, Outcome, Request},
    records::{Attributes, DeviceSpec, Etag, Extra, PoolSpec},
};
use holdfast_meta_raft_planner::first_table;
use holdfast_meta_raft_server::{MemberId, Meta, MetaConfig, MetaMetrics, MetaNode, NoPeers};
use holdfast_storage_node_server::{Device, DeviceSeries};
use prometheus::Registry;
use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::Path,
    sync::Arc,
    time::Duration,
};
use tempfile::TempDir;

/// Policies can test the caller's address. Nothing connects to it.
pub const PEER: Peer = Peer { address: SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 1), tls: None };

pub struct Service {
    pub files: Files,
    _member: MetaNode,
    _dir: TempDir,
}

impl Service {
    pub async fn start() -> Self {
        Self::start_at(CLUSTER_VERSION).await
    }

    /// A service at this cluster version.
    pub async fn start_at(version: u32) -> Self {
        let (dir, registry) = (TempDir::new().expect("a directory"), Registry::new());
        let config = MetaConfig::new(dir.path().join("meta"), MemberId(HostId::LOCAL.0), true, [1; 16]);
        let metrics = MetaMetrics::new(&registry).expect("metrics");
        let member = MetaNode::start(&config, Arc::new(NoPeers), metrics).expect("the member starts");
        let meta = Meta::Local(member.handle());
        run(&meta, Command::RaiseClusterVersion { version }).await;
        let disks = create_pool(&meta, dir.path(), &registry).await;
        for name in ["alice", "bob"] {
            let user = NewUser { name: name.to_owned(), ..NewUser::default() };
            create_user(&meta, &user).await.expect("the user is created");
        }
        let (config, metrics) =
            (EngineConfig::new(Duration::from_secs(3600)), GatewayMetrics::new(&registry));
        let engine = Engine::new(config, meta, disks, metrics.expect("metrics")).await.expect("an engine");
        let gateway = Gateway::new(engine, Credentials::new("owner".to_owned(), "secret".to_owned()));
        Self {
            files: Files::new(gateway, "https://files.example".to_owned(), true),
            _member: member,
            _dir: dir,
        }
    }

    pub fn caller(user: &str) -> Caller {
        Caller { user: user.to_owned(), device: None, peer: PEER, via: holdfast_gateway_files::Via::Web }
    }

    /// Creates alice's space `docs` and opens it.
    pub async fn docs(&self) -> Space {
        self.space("docs").await
    }

    pub async fn space(&self, name: &str) -> Space {
        let new = NewSpace {
            name: name.to_owned(),
            versions: 30,
            days: None,
            spacing_seconds: 0,
            encrypted: false,
            conflicts: String::new(),
        };
        let alice = Self::caller("alice");
        self.files.create_named_space(&alice, new, "").await.expect("the space is created");
        self.files.open(&alice, name).await.expect("the space opens")
    }

    /// The time of a file's current version. Every later change gets a later time.
    pub async fn moment(&self, space: &Space, path: &str) -> u64 {
        let (version, _) = space.version(path.as_bytes(), None).await.expect("the file exists");
        // Versions are stamped with the wall clock.
        while unix_ms() <= version.modified_ms {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        version.modified_ms
    }
}

async fn run(meta: &Meta, command: Command) {
    assert_eq!(meta.request(Request::idempotent(command)).await.expect("an answer"), Outcome::Done);
}

async fn create_pool(meta: &Meta, dir: &Path, registry: &Registry) -> DeviceSlots {
    let series = DeviceSeries::new(registry).expect("metrics");
    let (mut slots, mut records) = (Vec::new(), BTreeMap::new());
    for id in (0..3).map(DeviceId) {
        let opened =
            Device::open(&dir.join(format!("disk-{id}")), "test", id, Incarnation([1; 16]), series.of(id));
        let (disk, _) = opened.expect("the disk opens");
        let place = Place { zone: "z".to_owned(), rack: "r".to_owned(), node: "n".to_owned() };
        let device = DeviceSpec { incarnation: disk.incarnation(), place, weight: 1 };
        records.insert(id, device.clone().on(HostId::LOCAL));
        run(meta, Command::PutDevice { id, device }).await;
        slots.push((id, Some(disk)));
    }
    let pool = PoolSpec { profile: Profile::new(2, 1).expect("a profile"), pg_count: 4 };
    let table = first_table(pool.profile, FailureDomain::Device, &records, pool.pg_count).expect("a table");
    let pgs = table.into_iter().map(|(pg, record)| (PoolId::FIRST.group(pg.0), record.spec())).collect();
    run(meta, Command::CreatePool { pool, pgs }).await;
    DeviceSlots::new(slots)
}

/// Creates or replaces a small file.
pub async fn write(space: &Space, path: &str, text: &str) -> Result<VersionRef> {
    write_with(space, path, text, Extra::default()).await
}

/// [`write`] for a version with these attributes.
pub async fn write_with(space: &Space, path: &str, text: &str, extra: Extra) -> Result<VersionRef> {
    let current = space.version(path.as_bytes(), None).await.ok();
    let hash = blake3::hash(text.as_bytes());
    let object = NewObject {
        bytes: text.len() as u64,
        etag: Etag::Md5(*hash.as_bytes().first_chunk().expect("32 bytes")),
        content: NewContent::Inline(text.into()),
        attributes: Attributes::default(),
        checksum: None,
        parts: Vec::new(),
    };
    let file = NewFile {
        path: path.as_bytes(),
        replaces: current.map(|(version, _)| (version.node, version.id)),
        object,
        properties: Properties::default(),
        encryption: None,
        extra,
    };
    let changed = space.commit(vec![space.authorize_file(file).await?]).await?;
    Ok((changed[0].node, changed[0].version.expect("a file has a version")))
}

pub async fn read(space: &Space, path: &str) -> Result<String> {
    let (version, _) = space.version(path.as_bytes(), None).await?;
    Ok(String::from_utf8_lossy(&space.inline(&version).await?).into_owned())
}

pub async fn names(space: &Space, directory: &str) -> Vec<String> {
    let listing = space.list_directory(directory.as_bytes(), Vec::new(), 100).await.expect("a listing");
    listing.entries.iter().map(|entry| String::from_utf8_lossy(&entry.name).into_owned()).collect()
}

/// The kind of an error that is expected.
#[track_caller]
pub fn kind<T>(result: Result<T>) -> ErrorKind {
    result.err().expect("the operation fails").kind()
}

/// Rewinds a folder. Returns the numbers of changed files, of removed ones, and of changed names.
pub async fn rewind(space: &Space, path: &str, at_ms: u64) -> [u32; 3] {
    let request = holdfast_gateway_files::RewindRequest { at_ms, path: path.into(), ..Default::default() };
    let (mut next, mut sums) = (Some(Vec::new()), [0; 3]);
    while let Some(after) = next {
        let report = space.clone().rewinder().step(&request, after).await.expect("a step of the rewind");
        assert!(report.is_exact && report.failures.is_empty(), "{report:?}");
        (next, sums) =
            (report.after, [sums[0] + report.files, sums[1] + report.removed, sums[2] + report.names]);
    }
    sums
}
