//! Saved totals, scrub order, and small shards outside the index.

use super::*;

/// The totals say what the index says, and no pending hole covers a live record.
pub(super) fn assert_match_index(store: &ShardStore<SimDisk, MemStore>) {
    let mut live: BTreeMap<SegmentId, u64> = BTreeMap::new();
    let allocator = store.allocator();
    for located in store.scan_shards(None, usize::MAX, |_, located| located).expect("the index works") {
        let Place::Segment { segment, offset, .. } = located.place else { continue };
        let (room, end) =
            (allocator.totals.get(segment).expect("totals"), offset + record_bytes(located.len as usize));
        assert!(
            end <= room.end && room.holes.iter().all(|(at, len)| at + len <= offset || end <= *at),
            "{room:?}"
        );
        *live.entry(segment).or_default() += end - offset;
    }
    let counted = allocator.totals.iter().filter(|(_, room)| room.live > 0);
    assert_eq!(counted.map(|(segment, room)| (segment, room.live)).collect::<BTreeMap<_, _>>(), live);
    assert_eq!(allocator.totals.live(), live.values().sum::<u64>());
}

fn reopen(rig: &mut Rig) -> Recovered {
    let (store, recovered) =
        ShardStore::open(rig.disk.clone(), rig.index.clone(), DEVICE, CONFIG).expect("it opens");
    rig.store = store;
    assert_match_index(&rig.store);
    recovered
}

#[test]
fn a_restart_uses_the_saved_totals_and_punches_the_pending_holes() {
    let mut rig = three_records();
    assert!(!reopen(&mut rig).recounted);
    rig.store.delete(&[id(1)]).expect("the index works");
    assert_eq!(reopen(&mut rig), Recovered { shards: 2, reindexed: 0, recounted: false });
    rig.store.maintain().expect("the device works");
    let bytes = 2 * record_bytes(LEN);
    assert_eq!(rig.store.usage(), Usage { live: bytes, allocated: bytes, shards: 2 });
}

#[test]
fn a_deleted_shard_that_recovery_finds_again_keeps_its_bytes() {
    let mut rig = three_records();
    rig.store.delete(&[id(1)]).expect("the index works");
    assert_eq!(reopen(&mut rig).reindexed, 1);
    rig.store.maintain().expect("the device works");
    assert_three_records(&rig.store);
}

#[test]
fn an_index_that_the_earlier_release_changed_is_recounted() {
    let mut rig = three_records();
    reopen(&mut rig);
    rig.store.set_note("cursor", Some(vec![1])).expect("the index works");
    // That release seals every active segment, and deletes shards without touching the totals.
    let mut batch = Batch::default();
    batch
        .put(segment_key(SegmentId(u32::MAX)), encode_segment(SegmentState { generation: 0, active: false }));
    batch.delete(shard_key(id(0)));
    rig.index.write(&batch, Durability::Synced).expect("memory writes");
    assert_eq!(reopen(&mut rig), Recovered { shards: 2, reindexed: 0, recounted: true });
    assert_eq!(rig.store.note("cursor").expect("the index works"), None);
    assert!(!reopen(&mut rig).recounted);
}

#[test]
fn a_scrub_reads_every_shard_once_in_disk_order_and_finds_damage() {
    let rig = Rig::new(2);
    // Nine of these fill a segment.
    let written = [7, 3, 9, 1, 12, 5, 8, 2, 11, 4, 10];
    written.iter().for_each(|n| put_one(&rig.store, put(*n, 7 << 20, 1)).expect("room"));
    put_one(&rig.store, put(6, 100, 1)).expect("room");
    let index = rig.store.scrub_entries(None, usize::MAX).expect("the index works");
    let mut round: Vec<ScrubEntry> = Vec::new();
    loop {
        let mut window = ScrubWindow::with_limit(round.last().copied(), 5);
        index.chunks(4).for_each(|page| window.add(page));
        let (entries, is_last) = window.finish();
        round.extend(entries);
        if is_last {
            break;
        }
    }
    let order: Vec<ShardId> = round.iter().map(ScrubEntry::id).collect();
    assert_eq!(order, [6, 4, 10, 7, 3, 9, 1, 12, 5, 8, 2, 11].map(id));
    assert!(round.iter().all(|entry| rig.store.scrub(entry).is_ok()));
    // A header, a payload, and a shard that was deleted after the scan.
    rig.disk.punch(SegmentId(0), 0, 4096).expect("the disk works");
    rig.disk.punch(SegmentId(1), 8192, 4096).expect("the disk works");
    rig.store.delete(&[id(3)]).expect("the index works");
    rig.store.maintain().expect("the device works");
    let damaged = round.iter().filter(|entry| matches!(rig.store.scrub(entry), Err(ShardError::Damaged)));
    assert_eq!(damaged.map(ScrubEntry::id).collect::<Vec<_>>(), [id(4), id(7)]);
}

#[test]
fn small_shards_that_left_the_index_survive_its_loss() {
    let mut rig = Rig::new(4);
    put_one(&rig.store, put(1, 100, 3)).expect("room");
    rig.store.keep_small_shards_in_segments().expect("room");
    put_one(&rig.store, put(2, 200, 1)).expect("room");
    assert_match_index(&rig.store);
    rig.disk.crash();
    let (store, _) =
        ShardStore::rebuild(rig.disk.clone(), MemStore::default(), DEVICE, CONFIG).expect("a rebuild");
    assert_eq!(store.read(id(1), 0, 100).expect("it was moved"), payload(1, 100));
    assert_eq!(store.read(id(2), 0, 200).expect("it is in a segment"), payload(2, 200));
}
