//! One site: its metadata, its log, its packs, and the work of clients and maintenance.

use super::{Env, Planted};
use crate::coverage::apply;
use holdfast_core::{
    chunker::ChunkerProfile,
    ids::{BucketId, ChunkId, DeviceId, DomainId, Epoch, HostId, PackId, PgId, SegmentId},
    kv::{Batch, Durability, MemStore, Store},
    pack::{Codec, Entry},
    profile::Profile,
    roles::Roles,
};
use holdfast_meta_raft_machine::{
    CLUSTER_VERSION,
    backup::{self, BackupState, PACKS_MAX, PackState},
    command::{
        BackupChange, Command, Condition, LogEntry, NewContent, NewObject, NewPack, Outcome, PackChunk,
        Request, Shipment,
    },
    query,
    records::{Attributes, BackupPhase, ChunkRef, Etag, HandOver, Host, Pack, PgSpec, PoolSpec, SegmentRef},
};
use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    rc::Rc,
};

pub(super) const BUCKET: BucketId = BucketId(1);
pub(super) const TENANT: DomainId = DomainId(1);
pub(super) const GROUPS: u32 = 3;

/// Few keys, so that most writes replace an object.
pub(super) const KEYS: u8 = 8;

const GRACE_MS: u64 = 2000;

/// Every chunk has this size, which the data shards divide.
const CHUNK_BYTES: u32 = 32;

pub(super) type Records = Vec<(Vec<u8>, Vec<u8>)>;

/// The content of each key.
pub(super) type Objects = BTreeMap<u8, Vec<u8>>;

/// A log entry, and the truth after it.
#[derive(Clone)]
pub(super) struct Logged {
    pub data: Rc<[u8]>,
    pub term: u64,
    pub stamp_ms: u64,
    pub state_hash: [u8; 32],
    pub objects: Rc<Objects>,
    /// The packs that have live chunks.
    pub packs: Rc<[PackId]>,
}

/// A log from its first entry, which has the index 1.
pub(super) type History = Rc<RefCell<Vec<Logged>>>;

pub(super) struct Site {
    pub state: MemStore,
    pub log: History,
    /// Entries up to this one can no longer be shipped.
    pub compacted: u64,
    pub term: u64,
    /// Packs without their parity.
    pub disks: BTreeMap<PackId, Vec<u8>>,
    /// Another site has taken its hand-over.
    pub is_replaced: bool,
    last_ms: u64,
}

pub(super) fn load(records: Records) -> MemStore {
    let (state, mut batch) = (MemStore::default(), Batch::default());
    records.into_iter().for_each(|(key, value)| batch.put(key, value));
    state.write(&batch, Durability::Synced).expect("memory writes");
    state
}

pub(super) fn object_key(key: u8) -> Vec<u8> {
    vec![b'a' + key]
}

fn profile() -> Profile {
    Profile::new(4, 2).expect("a profile")
}

impl Site {
    pub fn found(now_ms: u64) -> Self {
        let mut site = Self::resume(MemStore::default(), &[], BTreeMap::new(), now_ms);
        let spec = || PgSpec { epoch: Epoch(1), devices: (0..6).map(DeviceId).collect() };
        let pgs = (0..GROUPS).map(|group| (PgId(group), spec())).collect();
        for command in [
            Command::RaiseClusterVersion { version: CLUSTER_VERSION },
            Command::CreatePool { pool: PoolSpec { profile: profile(), pg_count: GROUPS }, pgs },
            Command::CreateBucket { name: "sim".into(), domain: TENANT, chunker: ChunkerProfile::V1 },
        ] {
            let outcome = site.command(now_ms, command);
            assert!(!matches!(outcome, Outcome::Rejected(_)), "{outcome:?}");
        }
        site
    }

    /// A site whose log leaves `history` after the last entry in `state`.
    pub fn resume(
        state: MemStore,
        history: &[Logged],
        disks: BTreeMap<PackId, Vec<u8>>,
        now_ms: u64,
    ) -> Self {
        let applied = query::header(&state).expect("memory reads").map_or(0, |header| header.applied_index);
        let term = history.last().map_or(0, |last| last.term) + 1;
        let log = Rc::new(RefCell::new(history[..applied as usize].to_vec()));
        Self { state, log, compacted: applied, term, disks, is_replaced: false, last_ms: now_ms }
    }

    /// Loses the log's tail, and continues from the local archive.
    pub fn recover(&mut self, records: Records, env: &Env) {
        let (history, disks) = (self.log.clone(), std::mem::take(&mut self.disks));
        *self = Self::resume(load(records), &history.borrow(), disks, env.now_ms);
        self.take_over(env.now_ms);
    }

    pub fn take_over(&mut self, now_ms: u64) {
        let place = "z/r/h".parse().expect("a place");
        let host =
            Host { name: "h".into(), roles: Roles::NONE, address: String::new(), place, revoked: false };
        self.command(now_ms, Command::TakeOver { id: HostId::LOCAL, host, skip_epochs: 1 });
    }

    pub fn elect(&mut self, now_ms: u64) {
        self.term += 1;
        self.entry(now_ms, Vec::new());
    }

    pub fn applied(&self) -> u64 {
        self.log.borrow().len() as u64
    }

    pub fn records(&self) -> Records {
        self.state.dump().into_iter().collect()
    }

    pub fn backup(&self) -> Option<BackupState> {
        backup::state(&self.state, 0).expect("memory reads")
    }

    pub fn hand_over(&self) -> Option<HandOver> {
        backup::hand_over(&self.state).expect("memory reads")
    }

    /// The objects as they were last acknowledged.
    pub fn objects(&self) -> Rc<Objects> {
        self.log.borrow().last().map(|last| last.objects.clone()).unwrap_or_default()
    }

    pub fn phase(&self) -> BackupPhase {
        backup::settings(&self.state).expect("memory reads").map_or(BackupPhase::Off, |backup| backup.phase)
    }

    pub fn packs(&self) -> Vec<(PackId, Pack)> {
        query::packs(&self.state, None, None, PACKS_MAX).expect("memory reads")
    }

    pub fn packs_in_state(&self, ids: &[PackId], wanted: PackState) -> Vec<PackId> {
        let states = backup::pack_states(&self.state, ids).expect("memory reads");
        ids.iter().zip(states).filter(|(_, state)| *state == wanted).map(|(id, _)| *id).collect()
    }

    /// Applies one entry, and returns the outcome of its last command.
    fn entry(&mut self, now_ms: u64, commands: Vec<Command>) -> Option<Outcome> {
        let keeps_packs = commands.iter().all(|command| matches!(command, Command::Backup(_)));
        let requests = commands.into_iter().map(Request::idempotent).collect();
        let entry = LogEntry { stamp_ms: now_ms, elapsed_ms: now_ms - self.last_ms, requests };
        let data: Rc<[u8]> = Rc::from(entry.clone().to_bytes());
        let mut applied = apply(&self.state, self.applied() + 1, Some(entry)).expect("memory reads");
        self.state.write(&applied.batch, Durability::Synced).expect("memory writes");
        self.last_ms = now_ms;
        let mut log = self.log.borrow_mut();
        let objects = log.last().map(|last| last.objects.clone()).unwrap_or_default();
        let packs: Rc<[PackId]> = match log.last() {
            Some(last) if keeps_packs => last.packs.clone(),
            _ => self.packs().into_iter().filter(|(_, pack)| pack.entries > 0).map(|(id, _)| id).collect(),
        };
        let state_hash = applied.header.state_hash;
        log.push(Logged { data, term: self.term, stamp_ms: now_ms, state_hash, objects, packs });
        applied.outcomes.pop()
    }

    pub fn command(&mut self, now_ms: u64, command: Command) -> Outcome {
        self.entry(now_ms, vec![command]).expect("an outcome")
    }

    /// Records that the last entry changed an object.
    fn acknowledge(&self, key: u8, content: Option<Vec<u8>>) {
        let mut log = self.log.borrow_mut();
        let objects = Rc::make_mut(&mut log.last_mut().expect("an entry").objects);
        objects.remove(&key);
        objects.extend(content.map(|content| (key, content)));
    }

    /// Writes a pack of the chunks in `bytes`, and returns its registration.
    fn write_pack(&mut self, bytes: Vec<u8>, moved_from: Option<PackId>, env: &mut Env) -> Command {
        let group = PgId(env.rng.below(u64::from(GROUPS)) as u32);
        let id = PackId::new(group, env.rng.bytes());
        let epoch = query::pg(&self.state, group).expect("memory reads").expect("a group").epoch;
        let mut chunks = Vec::new();
        for (at, plain) in bytes.chunks(CHUNK_BYTES as usize).enumerate() {
            let (chunk, offset) = (ChunkId::of(plain), at as u32 * CHUNK_BYTES);
            let entry = Entry { chunk, offset, stored: CHUNK_BYTES, plain: CHUNK_BYTES, codec: Codec::Raw };
            chunks.push(PackChunk { entry, moved_from });
        }
        let shard_len = (bytes.len() / profile().data()) as u32;
        self.disks.insert(id, bytes);
        Command::RegisterPack(NewPack {
            id,
            domain: TENANT,
            profile: profile(),
            epoch,
            shard_len,
            missing: 0,
            chunks,
        })
    }

    pub fn put(&mut self, env: &mut Env) {
        let key = env.rng.below(u64::from(KEYS)) as u8;
        let numbers: BTreeSet<u64> = (0..=env.rng.below(3))
            .map(|_| if env.rng.chance(35) { env.rng.below(6) } else { env.rng.bits() })
            .collect();
        let chunks: Vec<Vec<u8>> =
            numbers.iter().map(|number| number.to_le_bytes().repeat(CHUNK_BYTES as usize / 8)).collect();
        let refs: Vec<ChunkRef> =
            chunks.iter().map(|plain| ChunkRef { id: ChunkId::of(plain), plain: CHUNK_BYTES }).collect();
        let known = query::deduplicates(&self.state, TENANT, refs.iter().map(|chunk| chunk.id))
            .expect("memory reads");
        let fresh: Vec<u8> = chunks
            .iter()
            .zip(known)
            .filter(|(_, known)| !known)
            .flat_map(|(plain, _)| plain.clone())
            .collect();
        let mut commands = Vec::new();
        if !fresh.is_empty() {
            commands.push(self.write_pack(fresh, None, env));
        }
        let (id, content) = (SegmentId(env.rng.bytes()), chunks.concat());
        let bytes = content.len() as u64;
        let object = NewObject {
            bytes,
            etag: Etag::Md5([0; 16]),
            content: NewContent::Segments(vec![SegmentRef { id, bytes }]),
            attributes: Attributes::default(),
            checksum: None,
            parts: Vec::new(),
        };
        commands.push(Command::RegisterSegment { id, domain: TENANT, chunks: refs });
        commands.push(Command::PutObject {
            bucket: BUCKET,
            key: object_key(key),
            condition: Condition::Always,
            object,
        });
        let is_committed = matches!(self.entry(env.now_ms, commands), Some(Outcome::Committed(_)));
        if is_committed {
            self.acknowledge(key, Some(content));
            env.count("object written");
        }
        if is_committed && self.is_replaced {
            env.violate("both sites accept writes after a hand-over".to_owned());
        } else if is_committed == (self.phase() == BackupPhase::Superseded || self.hand_over().is_some()) {
            env.violate(
                "a site must refuse a write if it is superseded or hands over, and only then".to_owned(),
            );
        }
    }

    pub fn delete(&mut self, env: &mut Env) {
        let key = env.rng.below(u64::from(KEYS)) as u8;
        let delete =
            Command::DeleteObject { bucket: BUCKET, key: object_key(key), condition: Condition::Always };
        if matches!(self.command(env.now_ms, delete), Outcome::Deleted { .. }) {
            self.acknowledge(key, None);
        }
    }

    pub fn collect(&mut self, env: &Env) {
        self.command(env.now_ms, Command::Collect { grace_ms: GRACE_MS, steps: 100 });
    }

    /// Moves the live chunks of one pack to a new one.
    pub fn compact(&mut self, env: &mut Env) {
        let live: Vec<PackId> =
            self.packs().iter().filter(|(_, pack)| pack.entries > 0).map(|(id, _)| *id).collect();
        let Some(&old) = live.get(env.rng.below(live.len().max(1) as u64) as usize) else { return };
        let chunks: Vec<&[u8]> = self.disks[&old].chunks(CHUNK_BYTES as usize).collect();
        let ids = chunks.iter().map(|plain| ChunkId::of(plain));
        let places = query::chunks(&self.state, TENANT, ids).expect("memory reads");
        let kept =
            chunks.iter().zip(places).filter(|(_, place)| place.is_some_and(|place| place.pack == old));
        let bytes: Vec<u8> = kept.flat_map(|(plain, _)| plain.to_vec()).collect();
        let register = self.write_pack(bytes, Some(old), env);
        self.command(env.now_ms, register);
        env.count("pack compacted");
    }

    /// Deletes the empty packs. The metadata must refuse those that the backup holds.
    pub fn delete_packs(&mut self, env: &mut Env) {
        let mut empty: Vec<PackId> =
            self.packs().iter().filter(|(_, pack)| pack.entries == 0).map(|(id, _)| *id).collect();
        if env.planted == Planted::DeletedQueuedPack {
            let queue =
                backup::queue(&self.state, None, (0, PackId([0; 16])), PACKS_MAX).expect("memory reads");
            let queued = queue.packs.iter().filter(|pack| empty.contains(&pack.id));
            let reports = queued.map(|pack| (pack.id, pack.index, Shipment::AlreadyThere)).collect();
            let run = self.backup().map_or(0, |state| state.backup.run);
            self.command(env.now_ms, BackupChange::Shipped { run, packs: reports }.into());
        }
        if env.rng.chance(70) {
            let held = self.packs_in_state(&empty, PackState::Held);
            empty.retain(|id| !held.contains(id));
        }
        if empty.is_empty() {
            return;
        }
        if self.command(env.now_ms, Command::DeletePacks { packs: empty.clone() }) == Outcome::Done {
            self.disks.retain(|id, _| !empty.contains(id));
        } else {
            env.count("pack held");
        }
    }
}
