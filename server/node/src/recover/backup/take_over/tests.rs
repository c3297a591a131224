//! The take-over on a real metadata member.

use super::*;
use crate::{
    cluster::found::make_authority,
    recover::{single_host_id, single_host_record, start},
};
use holdfast_core::{
    chunker::ChunkerProfile,
    ids::{ChunkId, DeviceId, DomainId, Epoch, Incarnation, PgId, SegmentId},
    pack::{Codec, Entry},
};
use holdfast_meta_raft_machine::{
    CLUSTER_VERSION,
    ask::{BackupStateNow, Packs},
    command::{NewContent, NewObject, NewPack, PackChunk},
    records::{
        ARCHIVE_DOMAIN, AccessKey, Attributes, BackupKey, BackupLimits, BackupPhase, ChunkRef, DeviceSpec,
        Etag, Keyring, PgSpec, PoolSpec, SegmentRef,
    },
};
use holdfast_meta_raft_server::{MemberId, MetaConfig};

const KEY: BackupKey = BackupKey([1; 32]);

fn access(url: &str, secret: &str) -> RemoteAccess {
    RemoteAccess { url: url.into(), region: "r".into(), access_key: "a".into(), secret_key: secret.into() }
}

/// Creates a bucket with one object in a pack of its own.
async fn store(meta: &Meta, name: &str, domain: DomainId, number: u8) -> PackId {
    let create = Command::CreateBucket { name: name.into(), domain, chunker: ChunkerProfile::V1 };
    submit(meta, create).await.unwrap();
    let bucket = meta.ask(BucketNamed { name: name.into() }).await.unwrap().unwrap().id;
    let (id, chunk, segment) =
        (PackId::new(PgId(0), [number; 12]), ChunkId::of(&[number]), SegmentId([number; 16]));
    let entry = Entry { chunk, offset: 0, stored: 10, plain: 10, codec: Codec::Raw };
    let pack = NewPack {
        id,
        domain,
        profile: "1+1".parse().unwrap(),
        epoch: Epoch(1),
        shard_len: 64,
        missing: 0,
        chunks: vec![PackChunk { entry, moved_from: None }],
    };
    let object = NewObject {
        bytes: 10,
        etag: Etag::Md5([0; 16]),
        content: NewContent::Segments(vec![SegmentRef { id: segment, bytes: 10 }]),
        attributes: Attributes::default(),
        checksum: None,
        parts: Vec::new(),
    };
    let commands = vec![
        Command::RegisterPack(pack),
        Command::RegisterSegment { id: segment, domain, chunks: vec![ChunkRef { id: chunk, plain: 10 }] },
        Command::PutObject { bucket, key: b"key".to_vec(), condition: Condition::Always, object },
    ];
    submit_batches(meta, commands).await.unwrap();
    id
}

/// A single host in maintenance, which backs up to the remote `offsite`.
async fn old_site(meta: &Meta) {
    submit(meta, Command::RaiseClusterVersion { version: CLUSTER_VERSION }).await.unwrap();
    let host = single_host_record().unwrap();
    let device = DeviceSpec { incarnation: Incarnation([0; 16]), place: host.place.clone(), weight: 1 };
    let key = AccessKey { access: "a".into(), secret: "s".into() };
    let group = PgSpec { epoch: Epoch(1), devices: vec![DeviceId(0), DeviceId(1)] };
    let pool = PoolSpec { profile: "1+1".parse().unwrap(), pg_count: 1 };
    let target = BackupTarget::S3 { remote: "offsite".into(), bucket: "b".into(), prefix: String::new() };
    let access = Some(access("http://store.invalid", "old"));
    let commands = vec![
        Command::FoundCluster { authority: make_authority("c").unwrap(), host, key },
        Command::PutDevice { id: DeviceId(0), device: device.clone() },
        Command::PutDevice { id: DeviceId(1), device },
        Command::CreatePool { pool, pgs: vec![(PgId(0), group)] },
        Command::SetMaintenance { host: HostId::LOCAL, for_ms: 60_000, reason: String::new() },
        BackupChange::Enable { target, access, limits: BackupLimits::default(), key: KEY, site: 1 }.into(),
    ];
    submit_batches(meta, commands).await.unwrap();
}

#[tokio::test]
async fn only_the_data_of_the_old_site_remains() {
    let dir = tempfile::tempdir().unwrap();
    let node = start(&MetaConfig::new(dir.path().join("meta"), MemberId(1), true, [0; 16])).unwrap();
    let meta = Meta::Local(node.handle());
    old_site(&meta).await;
    store(&meta, ARCHIVE_BUCKET, ARCHIVE_DOMAIN, 1).await;
    let data = store(&meta, "files", DomainId(1), 2).await;

    let new = access("http://store.invalid", "new");
    let location = Location::S3 { access: new.clone(), bucket: "b".into(), prefix: String::new() };
    let keys =
        OpenedKeys { key: KEY, cluster: "c".into(), keyring: Keyring { archive: [2; 32], wrapped: vec![3] } };
    let (id, host, generation) =
        (HostId(1001), single_host_record().unwrap(), Generation { number: 2, site: 9 });
    let (location, keys, returning) = (&location, &keys, &Return::default());
    let history = history_id::current(&meta).await.unwrap();
    TakeOver {
        id,
        host: host.clone(),
        location,
        keys,
        generation,
        time_ms: 0,
        read_only: false,
        is_handed_over: false,
        returning,
    }
    .run(&node)
    .await
    .unwrap();

    let topology = meta.topology().await.unwrap();
    assert_eq!(single_host_id(&topology.hosts), Some(id));
    assert!(topology.devices.iter().all(|(_, device)| device.duty == Duty::Removed));
    assert!(meta.ask(MaintenanceNow {}).await.unwrap().is_empty());
    let packs = meta.ask(Packs { pg: None, after: None, limit: 10 }).await.unwrap();
    assert_eq!(packs.iter().map(|(id, pack)| (*id, pack.entries)).collect::<Vec<_>>(), [(data, 1)]);
    let state = meta.ask(BackupStateNow { queued_from: 0 }).await.unwrap().unwrap();
    assert!(matches!(state.backup.phase, BackupPhase::Following { .. }));
    assert_eq!((state.totals.queued_packs, state.backup.generation), (0, generation));
    assert_eq!(state.backup.access.as_ref(), Some(&new));

    assert_eq!(save_remote(&meta, &new).await.unwrap(), "offsite");
    assert_eq!(save_remote(&meta, &access("http://other.invalid", "new")).await.unwrap(), "backup");

    // Clients learn of a restore that may have lost changes, and of no other.
    let restored = history_id::current(&meta).await.unwrap();
    assert_ne!(restored, history);
    let (id, generation) = (HostId(2001), Generation { number: 3, site: 10 });
    let (time_ms, read_only, is_handed_over) = (0, false, true);
    let hand_over =
        TakeOver { id, host, location, keys, generation, time_ms, read_only, is_handed_over, returning };
    hand_over.run(&node).await.unwrap();
    assert_eq!(history_id::current(&meta).await.unwrap(), restored);
}
