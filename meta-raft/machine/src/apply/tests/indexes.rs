//! The indexes by owner and by guest, the audit's findings, and what entries are reported to have changed.

use super::*;
use crate::{
    buckets,
    changes::Touched,
    cluster_version::BUCKET_INDEXES,
    command::ConfigChange,
    keys, people,
    records::{BucketConfig, Chunk, Pack, Record, SegmentUse},
};
use holdfast_core::kv::{Batch, scan_prefix};

fn make(machine: &mut Machine, name: &str, owner: &str) -> BucketId {
    let config = BucketConfig { owner: owner.to_owned(), ..BucketConfig::default() };
    let make =
        Command::MakeBucket { name: name.to_owned(), domain: DOMAIN, chunker: ChunkerProfile::V1, config };
    let Outcome::Bucket(id) = machine.run(0, make) else { panic!("{name} was not created") };
    id
}

fn put(machine: &mut Machine, bucket: BucketId, key: &str, chunk: u8) {
    let pack = machine.pack(PoolId::FIRST, &[(chunk, None)]);
    let (segment, register) = machine.segment(PoolId::FIRST, &[chunk]);
    let object = Machine::object(vec![segment]);
    let put = Command::PutObject { bucket, key: key.into(), condition: Condition::Always, object };
    let requests = vec![Request::idempotent(Command::RegisterPack(pack)), register, Request::idempotent(put)];
    assert!(machine.entry(0, requests).into_iter().all(|outcome| outcome.accepted().is_ok()));
}

fn names((page, _): buckets::BucketPage) -> Vec<String> {
    page.into_iter().map(|(bucket, _)| bucket.name).collect()
}

#[test]
fn indexes_are_built_at_their_version_and_follow_changes() {
    let mut machine = Machine::new();
    let run = |machine: &mut Machine, command| assert_eq!(machine.run(0, command), Outcome::Done);
    run(&mut machine, Command::RaiseClusterVersion { version: BUCKET_INDEXES - 1 });
    let (old, other) = (make(&mut machine, "old", "al"), make(&mut machine, "other", "alice"));
    put(&mut machine, old, "f", 1);
    let share = |bucket, writes| Command::Share { bucket, path: Vec::new(), user: "bo".into(), writes };
    let policy = |bucket, text| Command::ConfigureBucket {
        bucket,
        change: ConfigChange::Document("policy".into(), text),
    };
    run(&mut machine, share(old, Some(true)));
    run(
        &mut machine,
        Command::ShareFile { bucket: old, path: "f".into(), user: "bo".into(), writes: Some(false) },
    );
    run(&mut machine, policy(other, Some("{}".into())));
    let owned =
        |machine: &Machine, owner| names(buckets::page(&machine.store, Some(owner), "").expect("a read"));
    let granting = |machine: &Machine| names(buckets::granting(&machine.store, "").expect("a read"));
    let shared = |machine: &Machine| {
        let folders = people::shares(&machine.store, None, Some("bo")).expect("a read");
        let files = people::file_shares(&machine.store, None, Some("bo")).expect("a read");
        (folders.iter().map(|share| share.0).collect::<Vec<_>>(), files.len())
    };
    let before = (owned(&machine, "al"), owned(&machine, ""), shared(&machine));
    assert_eq!(before, (vec!["old".to_owned()], vec!["b".to_owned()], (vec![old], 1)));
    assert!(
        scan_prefix(&machine.store, &keys::table(keys::Table::OwnedBucket), 1).expect("a read").is_empty()
    );

    run(&mut machine, Command::RaiseClusterVersion { version: BUCKET_INDEXES });
    assert_eq!((owned(&machine, "al"), owned(&machine, ""), shared(&machine)), before);
    assert_eq!(granting(&machine), ["other"]);

    let new = make(&mut machine, "new", "al");
    run(&mut machine, share(new, Some(false)));
    run(&mut machine, policy(new, Some("{}".into())));
    run(&mut machine, policy(other, None));
    run(&mut machine, Command::ConfigureBucket { bucket: old, change: ConfigChange::Owner("alice".into()) });
    assert_eq!((owned(&machine, "al"), shared(&machine)), (vec!["new".to_owned()], (vec![old, new], 1)));
    assert_eq!(owned(&machine, "alice"), ["old", "other"]);
    assert_eq!(granting(&machine), ["new"]);
    run(&mut machine, Command::SetQuota { owner: "alice".into(), bytes: Some(1 << 30) });
    let account = people::account(&machine.store, "alice").expect("a read").expect("a quota");
    assert_eq!(account.used, u64::from(STORED));

    machine.run(0, Command::DeleteObject { bucket: old, key: "f".into(), condition: Condition::Always });
    [old, new].into_iter().for_each(|bucket| run(&mut machine, Command::RemoveBucket { bucket }));
    for (table, left) in
        [(keys::Table::OwnedBucket, 2), (keys::Table::GrantingBucket, 0), (keys::Table::GuestShare, 0)]
    {
        assert_eq!(
            scan_prefix(&machine.store, &keys::table(table), 9).expect("a read").len(),
            left,
            "{table:?}"
        );
    }
}

#[test]
fn pages_of_buckets_continue_without_a_gap() {
    let mut machine = Machine::new();
    machine.run(0, Command::RaiseClusterVersion { version: BUCKET_INDEXES - 1 });
    let all: Vec<String> = (0..2100).map(|number| format!("n{number:04}")).collect();
    all.iter().zip(["x", "y"].iter().cycle()).for_each(|(name, owner)| {
        make(&mut machine, name, owner);
    });
    for version in [BUCKET_INDEXES - 1, BUCKET_INDEXES] {
        machine.run(0, Command::RaiseClusterVersion { version });
        let first = buckets::page(&machine.store, Some("x"), "").expect("a read");
        let rest = buckets::page(&machine.store, Some("x"), &first.0[999].0.name).expect("a read");
        assert!(first.1 && !rest.1);
        assert_eq!([names(first), names(rest)].concat(), all.iter().step_by(2).cloned().collect::<Vec<_>>());
    }
}

#[test]
fn the_audit_names_each_kind_of_wrong_counter() {
    use keys::Table;
    type Damage = fn(&[u8]) -> Option<Vec<u8>>;
    fn read<R: Record>(bytes: &[u8]) -> R {
        R::from_bytes(bytes).expect("a record")
    }
    let cases: [(Table, Damage, &str); 10] = [
        (
            Table::Chunk,
            |bytes| Some(Chunk { refs: 2, ..read(bytes) }.to_bytes()),
            "2 references recorded and 1 found",
        ),
        (Table::Chunk, |bytes| Some(Chunk { zero_since_ms: Some(1), ..read(bytes) }.to_bytes()), "is queued"),
        (
            Table::SegmentUse,
            |bytes| Some(SegmentUse { refs: 0, ..read(bytes) }.to_bytes()),
            "0 references recorded",
        ),
        (
            Table::Pack,
            |bytes| Some(Pack { entries: 0, ..read(bytes) }.to_bytes()),
            "0 chunks recorded and 1 found",
        ),
        (Table::Pack, |bytes| Some(Pack { live: 1, ..read(bytes) }.to_bytes()), "1 live bytes recorded"),
        (
            Table::SegmentUse,
            |bytes| Some(SegmentUse { zero_since_ms: Some(1), ..read(bytes) }.to_bytes()),
            "is queued",
        ),
        (Table::Pack, |_| None, "does not exist"),
        (Table::SegmentUse, |_| None, "1 references and does not exist"),
        (Table::Segment, |_| None, "1 references recorded and 0 found"),
        (Table::Version, |_| None, "1 references recorded and 0 found"),
    ];
    for (table, damage, expected) in cases {
        let mut machine = Machine::new();
        (1..20).for_each(|chunk| put(&mut machine, BucketId(1), &format!("key-{chunk}"), chunk));
        let audited = audit(&machine.store).expect("a read").expect("no mismatch");
        assert_eq!((audited.segments, audited.chunks, audited.packs), (19, 19, 19));
        let (key, value) =
            scan_prefix(&machine.store, &keys::table(table), 7).expect("a read").pop().expect("a record");
        let mut batch = Batch::default();
        match damage(&value) {
            Some(value) => batch.put(key, value),
            None => batch.delete(key),
        }
        machine.store.write(&batch, Durability::Buffered).expect("memory writes");
        let found = audit(&machine.store).expect("a read").expect_err(expected).0;
        assert!(found.contains(expected), "{found}");
    }
}

#[test]
fn an_entry_reports_the_buckets_that_it_changed() {
    let mut machine = Machine::new();
    machine.run(0, Command::RaiseClusterVersion { version: BUCKET_INDEXES });
    let bucket = make(&mut machine, "second", "al");
    put(&mut machine, bucket, "f", 1);
    let touched = |command| {
        let entry = LogEntry { stamp_ms: 1, elapsed_ms: 0, requests: vec![Request::idempotent(command)] };
        let applied = apply(&machine.store, machine.index + 1, Some(entry)).expect("memory reads");
        let Touched { topology, configured, changed } = Touched::by(&applied.batch);
        (topology, Vec::from_iter(configured), Vec::from_iter(changed))
    };
    let delete = Command::DeleteObject { bucket, key: "f".into(), condition: Condition::Always };
    assert_eq!(touched(delete), (false, vec![], vec![bucket]));
    let configure = Command::ConfigureBucket { bucket, change: ConfigChange::Owner("bo".into()) };
    assert_eq!(touched(configure), (false, vec![bucket], vec![bucket]));
    assert_eq!(touched(Command::Collect { grace_ms: 1, steps: 10 }), (false, vec![], vec![]));
}
