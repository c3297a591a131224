mod totals;

use super::*;
use crate::{FsDisk, SimDisk};
use holdfast_core::kv::{MemStore, View, Visit};
use proptest::prelude::*;
use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

const DEVICE: Incarnation = Incarnation([7; 16]);
const CONFIG: StoreConfig = StoreConfig { reserve_user: 0 };

/// A store whose disk and index can lose power together.
struct Rig {
    disk: SimDisk,
    index: MemStore,
    store: ShardStore<SimDisk, MemStore>,
}

impl Rig {
    fn new(seed: u64) -> Self {
        let (disk, index) = (SimDisk::new(1 << 40, seed), MemStore::default());
        let (store, _) =
            ShardStore::open(disk.clone(), index.clone(), DEVICE, CONFIG).expect("a fresh device");
        Self { disk, index, store }
    }

    fn power_cut(&mut self, keep: usize) {
        self.disk.crash();
        self.index.crash(keep);
        let opened = ShardStore::open(self.disk.clone(), self.index.clone(), DEVICE, CONFIG);
        self.store = opened.expect("a device recovers from a power cut by itself").0;
    }
}

fn id(number: u8) -> ShardId {
    ShardId { pack: PackId([number; 16]), index: number % 3 }
}

fn payload(number: u8, len: usize) -> Bytes {
    (0..len).map(|i| (i as u8).wrapping_mul(31) ^ number).collect::<Vec<u8>>().into()
}

fn put(number: u8, len: usize, epoch: u64) -> PutShard {
    let payload = payload(number, len);
    PutShard { id: id(number), epoch: Epoch(epoch), class: WriteClass::User, now_ms: 5, payload }
}

fn put_one<D: Disk, S: Store>(store: &ShardStore<D, S>, shard: PutShard) -> Result<(), ShardError> {
    store.put(&[shard]).expect("the device works").pop().expect("an answer")
}

#[derive(Debug, Clone)]
enum Event {
    Put(Vec<(u8, usize)>),
    Delete(u8),
    Maintain,
    PowerCut(usize),
}

fn event() -> impl Strategy<Value = Event> {
    // Small shards, segment shards, and some so large that segments fill up.
    let len = prop_oneof![1usize..5000, 4097usize..100_000, Just(7 << 20)];
    prop_oneof![
        4 => proptest::collection::vec((0u8..12, len), 1..5).prop_map(Event::Put),
        2 => (0u8..12).prop_map(Event::Delete),
        2 => Just(Event::Maintain),
        2 => (0usize..6).prop_map(Event::PowerCut),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]
    #[test]
    fn what_was_acknowledged_is_there_whatever_happens(events in proptest::collection::vec(event(), 1..24), seed: u64) {
        let mut rig = Rig::new(seed);
        // A number's shard once acknowledged; `None` after a delete, which a power cut may undo.
        let mut model: BTreeMap<u8, Option<usize>> = BTreeMap::new();
        let mut maybe: BTreeMap<u8, usize> = BTreeMap::new();
        for event in events {
            match event {
                Event::Put(puts) => {
                    let puts: Vec<(u8, usize)> = puts.into_iter().filter(|(n, _)| !maybe.contains_key(n)).collect();
                    let shards: Vec<_> = puts.iter().map(|&(n, len)| put(n, len, 1)).collect();
                    let answers = rig.store.put(&shards).expect("the device works");
                    for ((n, len), answer) in puts.into_iter().zip(answers) {
                        let known = *model.entry(n).or_insert(None).get_or_insert(len);
                        match answer {
                            Ok(()) => prop_assert_eq!(known, len),
                            // A name stands for one content.
                            Err(error) => prop_assert!(known != len && matches!(error, ShardError::Another)),
                        }
                    }
                }
                Event::Delete(n) => {
                    rig.store.delete(&[id(n)]).expect("the device works");
                    if let Some(Some(len)) = model.insert(n, None) {
                        maybe.insert(n, len);
                    }
                }
                Event::Maintain => rig.store.maintain().expect("the device works"),
                Event::PowerCut(keep) => {
                    rig.power_cut(keep);
                    // Deleted shards may be back; delete them for good.
                    for n in std::mem::take(&mut maybe).into_keys() {
                        rig.store.delete(&[id(n)]).expect("the device works");
                    }
                    rig.store.maintain().expect("the device works");
                }
            }
            for (&n, expected) in &model {
                match expected {
                    Some(len) => {
                        let read = rig.store.read(id(n), 0, *len as u32);
                        prop_assert_eq!(read.expect("an acknowledged shard is read"), payload(n, *len));
                    }
                    None => prop_assert!(matches!(rig.store.read(id(n), 0, 1), Err(ShardError::NotFound))),
                }
            }
            let listed = rig.store.inventory(None, usize::MAX).expect("the index works").len();
            prop_assert_eq!(listed, model.values().flatten().count());
            prop_assert_eq!(rig.store.usage().shards, listed as u64);
            totals::assert_match_index(&rig.store);
        }
    }

    #[test]
    fn rot_is_an_error_and_never_data(seed: u64, flips in 1usize..20) {
        let rig = Rig::new(seed);
        for n in 0..6 {
            put_one(&rig.store, put(n, 40_000 + usize::from(n), 1)).expect("room");
        }
        for _ in 0..flips {
            rig.disk.rot();
        }
        for n in 0..6 {
            let len = 40_000 + usize::from(n);
            match rig.store.read(id(n), 100, 20_000) {
                Ok(bytes) => prop_assert_eq!(bytes, payload(n, len).slice(100..20_100)),
                Err(error) => prop_assert!(matches!(error, ShardError::Damaged), "{}", error),
            }
        }
    }
}

#[test]
fn neighbours_on_the_disk_are_preloaded_together() {
    let (rig, len) = (Rig::new(3), 512 << 10);
    for number in [9, 1, 8, 2, 7, 3, 6, 4, 5] {
        put_one(&rig.store, put(number, len, 1)).expect("it is stored");
    }
    // Shard 4 is left out, and shard 10 does not exist.
    let extents = rig.store.extents(&[1, 2, 3, 5, 6, 7, 8, 9, 10].map(id)).expect("the index works");
    let shards: Vec<u64> = extents.iter().map(|extent| extent.len / record_bytes(len)).collect();
    assert_eq!(shards, [4, 3, 1]);
}

#[test]
fn a_read_that_skips_checksums_returns_the_stored_range() {
    let rig = Rig::new(3);
    let unverified = ReadOptions { checksums: Checksums::Skip, prefetch: true };
    let read = |number, offset, len| rig.store.read_with(id(number), offset, len, unverified);
    for (number, len) in [(1, 1000), (2, 50_000)] {
        put_one(&rig.store, put(number, len as usize, 1)).expect("room");
        assert_eq!(read(number, 7, len - 7).expect("a range"), payload(number, len as usize).slice(7..));
        assert!(matches!(read(number, 7, len), Err(ShardError::Range)));
        assert!(matches!(read(number, 7, u32::MAX), Err(ShardError::Range)));
    }
    while rig.store.read(id(2), 0, 50_000).is_ok() {
        assert!(rig.disk.rot());
    }
    assert_ne!(read(2, 0, 50_000).expect("the damaged bytes"), payload(2, 50_000));
}

#[test]
fn a_damaged_shard_can_be_written_again() {
    let rig = Rig::new(3);
    put_one(&rig.store, put(1, 50_000, 1)).expect("room");
    while rig.store.verify(id(1)).is_ok() {
        assert!(rig.disk.rot());
    }
    put_one(&rig.store, put(1, 50_000, 1)).expect("room");
    assert_eq!(rig.store.read(id(1), 0, 50_000).expect("it is whole again"), payload(1, 50_000));
}

#[test]
fn a_lost_index_is_made_again_from_the_segments() {
    let rig = Rig::new(3);
    for n in 0..9 {
        put_one(&rig.store, put(n, 30_000 + usize::from(n), 1)).expect("room");
    }
    put_one(&rig.store, put(100, 10, 1)).expect("room");
    let opened = ShardStore::rebuild(rig.disk.clone(), MemStore::default(), DEVICE, CONFIG);
    let (store, recovered) = opened.expect("segments describe themselves");
    assert_eq!(recovered.shards, 9);
    for n in 0..9 {
        let len = 30_000 + usize::from(n);
        assert_eq!(store.read(id(n), 0, len as u32).expect("it is read"), payload(n, len));
    }
    assert!(matches!(store.read(id(100), 0, 1), Err(ShardError::NotFound)));
}

#[test]
fn an_older_epoch_is_fenced_across_restarts() {
    let mut rig = Rig::new(1);
    put_one(&rig.store, put(1, 10, 5)).expect("room");
    let mut late = put(2, 10, 4);
    late.id.pack = PackId(id(1).pack.0);
    late.id.index = 9;
    assert!(matches!(put_one(&rig.store, late.clone()), Err(ShardError::StaleEpoch { .. })));
    rig.power_cut(0);
    assert!(matches!(put_one(&rig.store, late), Err(ShardError::StaleEpoch { .. })));
}

#[test]
fn clients_stop_first_then_rebuilds_and_compaction_last() {
    let (disk, config) = (SimDisk::new(40 << 20, 1), StoreConfig { reserve_user: 32 << 20 });
    let (store, _) = ShardStore::open(disk, MemStore::default(), DEVICE, config).expect("a fresh device");
    let mut number = 0;
    let free_mib = [WriteClass::User, WriteClass::Maintenance, WriteClass::Reclaim].map(|class| {
        while put_one(&store, PutShard { class, ..put(number, 1 << 20, 1) }).is_ok() {
            number += 1;
        }
        store.space().expect("space is known").free >> 20
    });
    assert_eq!(free_mib, [32, 16, 4]);
}

#[test]
fn a_full_disk_refuses_and_serves() {
    let disk = SimDisk::new(12 << 20, 1);
    let config = StoreConfig { reserve_user: 4 << 20 };
    let (store, _) = ShardStore::open(disk, MemStore::default(), DEVICE, config).expect("a fresh device");
    let mut stored = 0;
    while put_one(&store, put(stored, 1 << 20, 1)).is_ok() {
        stored += 1;
    }
    assert!((3..12).contains(&stored), "{stored} shards");
    assert!(matches!(put_one(&store, put(200, 1 << 20, 1)), Err(ShardError::Full { .. })));
    assert!(store.nearly_full().expect("space is known"));
    for n in 0..stored {
        assert_eq!(store.read(id(n), 0, 1 << 20).expect("it is read"), payload(n, 1 << 20));
        store.delete(&[id(n)]).expect("deleting needs no room");
    }
    store.maintain().expect("maintenance needs no room");
    store.maintain().expect("maintenance needs no room");
    put_one(&store, put(250, 1 << 20, 1)).expect("there is room again");
}

#[test]
fn deleted_space_comes_back_on_a_real_file_system() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let disk = FsDisk::open(dir.path()).expect("a directory");
    let (store, _) = ShardStore::open(disk, MemStore::default(), DEVICE, CONFIG).expect("a fresh device");
    let puts: Vec<PutShard> = (0..40).map(|n| put(n, 1 << 20, 1)).collect();
    assert!(store.put(&puts).expect("the device works").iter().all(Result::is_ok));
    let deleted: Vec<ShardId> = (0..40).filter(|n| n % 10 != 0).map(id).collect();
    store.delete(&deleted).expect("the index works");
    // The first pass sees a device in use, the next ones an idle one.
    for _ in 0..3 {
        store.maintain().expect("the device works");
    }
    let allocated: u64 = std::fs::read_dir(dir.path())
        .expect("a listing")
        .map(|entry| {
            std::os::unix::fs::MetadataExt::blocks(&entry.expect("an entry").metadata().expect("a file"))
                * 512
        })
        .sum();
    let live = 4 * record_bytes(1 << 20);
    assert!(allocated <= live + live / 5, "{allocated} bytes are allocated for {live}");
    for n in (0..40).filter(|n| n % 10 == 0) {
        assert_eq!(store.read(id(n), 0, 1 << 20).expect("it is read"), payload(n, 1 << 20));
        store.verify(id(n)).expect("the medium has it");
    }
}

#[test]
fn small_batches_overwrite_zeros_and_large_ones_write_none() {
    let mut rig = Rig::new(1);
    let written = |rig: &Rig| rig.store.allocator().active.map_or(0, |active| active.written);
    let len = |number: u8| if number < 3 { 300_000 } else { 20_000 };
    let mut extensions = 0;
    for number in 0..100 {
        let before = written(&rig);
        put_one(&rig.store, put(number, len(number), 1)).expect("room");
        extensions += u32::from(written(&rig) > before);
        assert!(number > 3 || written(&rig) == rig.store.usage().live);
    }
    assert!(extensions < 10, "{extensions} batches wrote new blocks");
    rig.power_cut(0);
    for number in 0..100 {
        let read = rig.store.read(id(number), 0, len(number) as u32);
        assert!(read.expect("it is durable") == payload(number, len(number)));
    }
}

/// The planted bug that this suite must see: a disk that acknowledges syncs it did not do.
#[test]
fn a_lying_disk_is_caught_by_the_power_cut() {
    let lost = (0..20).any(|seed| {
        let mut rig = Rig::new(seed);
        rig.disk.lie_about_syncs();
        put_one(&rig.store, put(1, 50_000, 1)).expect("room");
        rig.power_cut(0);
        rig.store.read(id(1), 0, 50_000).is_err()
    });
    assert!(lost, "no power cut lost what was not synced: the simulation proves nothing");
}

#[test]
fn an_interrupted_rebuild_loses_no_segment() {
    let rig = Rig::new(5);
    for n in 0..5 {
        put_one(&rig.store, put(n, 30_000, 1)).expect("room");
    }
    // An index that was made and not filled: all that a kill in the middle of a rebuild leaves.
    let empty = MemStore::default();
    assert!(!ShardStore::<SimDisk, MemStore>::is_built(&empty).expect("a read"));
    let (store, _) =
        ShardStore::open(rig.disk.clone(), empty.clone(), DEVICE, CONFIG).expect("segments are kept");
    for n in 0..5 {
        assert_eq!(store.read(id(n), 0, 30_000).expect("it is read"), payload(n, 30_000));
    }
    ShardStore::rebuild(rig.disk.clone(), empty.clone(), DEVICE, CONFIG).expect("a rebuild");
    assert!(ShardStore::<SimDisk, MemStore>::is_built(&empty).expect("a read"));
}

#[test]
fn a_replaced_shard_survives_a_power_cut() {
    for seed in 0..10 {
        let mut rig = Rig::new(seed);
        put_one(&rig.store, put(1, 50_000, 1)).expect("room");
        while rig.store.verify(id(1)).is_ok() {
            assert!(rig.disk.rot());
        }
        put_one(&rig.store, put(1, 50_000, 1)).expect("room");
        rig.power_cut(0);
        assert_eq!(rig.store.read(id(1), 0, 50_000).expect("it is whole"), payload(1, 50_000), "seed {seed}");
    }
}

#[test]
fn epochs_of_large_shards_are_fenced_across_power_cuts() {
    let mut rig = Rig::new(1);
    put_one(&rig.store, put(1, 50_000, 5)).expect("room");
    rig.power_cut(0);
    let mut late = put(1, 50_000, 4);
    late.id.index = 9;
    assert!(matches!(put_one(&rig.store, late), Err(ShardError::StaleEpoch { .. })));
}

#[test]
fn the_reserve_is_a_twentieth_of_what_a_store_can_have() {
    let kept = |capacity| StoreConfig::for_capacity(capacity).reserve_user;
    assert_eq!(
        [kept(0), kept(1 << 30), kept(10 << 30), kept(u64::MAX)],
        [64 << 20, 64 << 20, 512 << 20, 64 << 30]
    );
}

/// An index that refuses what is written to it while its disk is full.
#[derive(Clone, Default)]
struct Filled {
    index: MemStore,
    full: Arc<AtomicBool>,
}

impl View for Filled {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, KvError> {
        self.index.get(key)
    }

    fn scan(&self, start: &[u8], end: &[u8], visit: Visit<'_>) -> Result<(), KvError> {
        self.index.scan(start, end, visit)
    }
}

impl Store for Filled {
    fn write(&self, batch: &Batch, durability: Durability) -> Result<(), KvError> {
        match self.full.load(Ordering::Relaxed) {
            true => Err(KvError::Storage("no space left".to_owned())),
            false => self.index.write(batch, durability),
        }
    }
}

#[test]
fn shards_that_could_not_be_deleted_keep_their_space() {
    let index = Filled::default();
    let (store, _) =
        ShardStore::open(SimDisk::new(1 << 40, 1), index.clone(), DEVICE, CONFIG).expect("a device");
    // More than one segment.
    for n in 0..12 {
        put_one(&store, put(n, 7 << 20, 1)).expect("room");
    }
    index.full.store(true, Ordering::Relaxed);
    for _ in 0..4 {
        assert!(store.delete(&[id(0), id(1), id(2), id(2)]).is_err());
    }
    index.full.store(false, Ordering::Relaxed);
    store.maintain().expect("the device works");
    for n in 0..12 {
        assert_eq!(store.read(id(n), 0, 7 << 20).expect("it is there"), payload(n, 7 << 20), "shard {n}");
    }
}

const LEN: usize = 50_000;

/// A store with three acknowledged records in segment 0.
fn three_records() -> Rig {
    let rig = Rig::new(1);
    for n in 0..3 {
        put_one(&rig.store, put(n, LEN, 1)).expect("room");
    }
    rig
}

fn assert_three_records<D: Disk, S: Store>(store: &ShardStore<D, S>) {
    for n in 0..3 {
        assert_eq!(store.read(id(n), 0, LEN as u32).expect("the shard was kept"), payload(n, LEN));
    }
}

/// The whole segment, then the header and the payload of the middle and the last record.
fn unreadable_ranges() -> Vec<std::ops::Range<u64>> {
    let (record, header) = (record_bytes(LEN), HEADER_BYTES as u64);
    let sectors = [record, record + header, 2 * record, 2 * record + header].map(|start| start..start + 512);
    std::iter::once(0..SEGMENT_BYTES).chain(sectors).collect()
}

#[test]
fn an_index_rebuild_keeps_what_it_cannot_read() {
    for range in unreadable_ranges() {
        let (rig, index) = (three_records(), MemStore::default());
        let rebuild = || ShardStore::rebuild(rig.disk.clone(), index.clone(), DEVICE, CONFIG);
        rig.disk.fail_reads(SegmentId(0), range);
        let error = rebuild().err().expect("the rebuild fails");
        assert!(error.to_string().contains("cannot read segment-00000000"), "{error}");
        rig.disk.restore_reads();
        assert_three_records(&rebuild().expect("the disk is readable again").0);
    }
}

#[test]
fn recovery_after_a_power_cut_keeps_what_it_cannot_read() {
    for range in unreadable_ranges() {
        let rig = three_records();
        let open = || ShardStore::open(rig.disk.clone(), rig.index.clone(), DEVICE, CONFIG);
        rig.disk.crash();
        rig.index.crash(0);
        rig.disk.fail_reads(SegmentId(0), range);
        assert!(matches!(open(), Err(ShardError::Disk(_))));
        rig.disk.restore_reads();
        assert_three_records(&open().expect("the disk is readable again").0);
    }
}

#[test]
fn a_failed_sync_stops_all_changes_until_the_store_is_reopened() {
    let rig = three_records();
    rig.disk.fail_next_sync(false);
    let error = rig.store.put(&[put(3, LEN, 1), put(4, 10, 1)]).expect_err("the whole batch fails");
    assert!(error.to_string().contains("fsync of segment-00000000 failed"), "{error}");
    assert!(rig.store.put(&[put(3, LEN, 1)]).is_err());
    assert!(rig.store.delete(&[id(0)]).is_err());
    assert!(rig.store.maintain().is_err());
    assert_eq!(rig.store.inventory(None, 10).expect("the index works").len(), 3);
    assert_three_records(&rig.store);
}

#[test]
fn reopening_after_a_failed_sync_does_not_trust_the_cache() {
    for break_down in [false, true] {
        let mut rig = three_records();
        rig.disk.fail_next_sync(break_down);
        assert!(rig.store.put(&[put(3, LEN, 1)]).is_err());
        rig.disk.reconnect();
        let opened = ShardStore::open(rig.disk.clone(), rig.index.clone(), DEVICE, CONFIG);
        let (store, recovered) = opened.expect("the disk works again");
        assert_eq!(recovered.shards, 3);
        put_one(&store, put(3, LEN, 1)).expect("room");
        rig.power_cut(0);
        assert_three_records(&rig.store);
        assert_eq!(rig.store.read(id(3), 0, LEN as u32).expect("it is durable"), payload(3, LEN));
    }
}

#[test]
fn an_unchanged_note_is_not_written() {
    let index = MemStore::default();
    let (store, _) =
        ShardStore::open(SimDisk::new(1 << 20, 1), index.clone(), DEVICE, CONFIG).expect("a fresh device");
    let before = index.buffered();
    for value in [1, 1, 2, 2] {
        store.set_note("cursor", Some(vec![value])).expect("the index works");
    }
    assert_eq!(index.buffered(), before + 2);
}

#[test]
fn the_space_of_many_deleted_shards_returns_in_bounded_steps() {
    let store = Rig::new(1).store;
    let shard = put(1, 8192, 1);
    let numbers = 0..space::HOLES_PER_CALL as u128 + 11;
    let ids: Vec<_> = numbers.map(|n| ShardId { pack: PackId(n.to_be_bytes()), index: 0 }).collect();
    store
        .put(&ids.iter().map(|&id| PutShard { id, ..shard.clone() }).collect::<Vec<_>>())
        .expect("the device works");
    store.delete(&ids[1..]).expect("the device works");
    for records in [11, 1] {
        store.maintain().expect("the device works");
        assert_eq!(store.usage().allocated, records * record_bytes(8192));
    }
    assert_eq!(store.read(ids[0], 0, 8192).expect("it is read"), shard.payload);
}
