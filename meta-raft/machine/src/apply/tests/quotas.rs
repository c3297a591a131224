//! Bucket quotas and owners' caps.

use super::{BUCKET, DOMAIN, Machine};
use crate::{
    cluster_version::BUCKET_QUOTAS,
    command::{
        Command, Condition, ConfigChange, NamedPart, NewContent, NewObject, Outcome, Rejection, TreeChange,
    },
    quotas::{Limit, cap_status},
    records::{
        Attributes, BucketConfig, BucketQuota, CUSTOM_PROPERTIES, Caps, Etag, OwnerCounts, QUOTA, Versioning,
    },
};
use holdfast_core::{
    chunker::ChunkerProfile,
    ids::{BucketId, UploadId},
};

fn at_version(version: u32) -> Machine {
    let mut machine = Machine::new();
    machine.run(0, Command::RaiseClusterVersion { version });
    machine
}

fn configure(bucket: BucketId, change: ConfigChange) -> Command {
    Command::ConfigureBucket { bucket, change }
}

fn quota(bytes: Option<u64>, objects: Option<u64>) -> Command {
    configure(BUCKET, ConfigChange::Document(QUOTA.to_owned(), BucketQuota { bytes, objects }.document()))
}

fn make(name: &str) -> Command {
    let config = BucketConfig { owner: "ann".to_owned(), ..BucketConfig::default() };
    Command::MakeBucket { name: name.to_owned(), domain: DOMAIN, chunker: ChunkerProfile::V1, config }
}

fn put(bucket: BucketId, key: &str, bytes: usize) -> Command {
    let content = NewContent::Inline(vec![7; bytes]);
    let object = NewObject { bytes: bytes as u64, content, ..Machine::object(Vec::new()) };
    Command::PutObject { bucket, key: key.into(), condition: Condition::Always, object }
}

fn delete(bucket: BucketId, key: &str) -> Command {
    Command::DeleteObject { bucket, key: key.into(), condition: Condition::Always }
}

fn start(bucket: BucketId, id: u8) -> Command {
    Command::CreateUpload {
        bucket,
        key: b"parts".into(),
        id: UploadId([id; 16]),
        attributes: Attributes::default(),
        checksum: None,
    }
}

fn part(bucket: BucketId, number: u16, bytes: u64) -> Command {
    Command::PutPart {
        bucket,
        key: b"parts".into(),
        id: UploadId([1; 16]),
        number,
        bytes,
        md5: [0; 16],
        checksum: None,
        segments: Vec::new(),
    }
}

fn expect(machine: &mut Machine, steps: Vec<(Command, Option<Limit>)>) {
    for (step, (command, limit)) in steps.into_iter().enumerate() {
        assert_eq!(machine.run(1, command).accepted().err(), limit.map(Rejection::OverLimit), "step {step}");
    }
}

#[test]
fn a_bucket_quota_refuses_only_growth() {
    let complete = Command::CompleteUpload {
        bucket: BUCKET,
        key: b"parts".into(),
        id: UploadId([1; 16]),
        condition: Condition::Always,
        parts: vec![NamedPart { number: 1, md5: [0; 16] }],
        etag: Etag::Md5([0; 16]),
        checksum: None,
    };
    let steps = vec![
        (quota(Some(100), None), None),
        (put(BUCKET, "a", 60), None),
        (put(BUCKET, "b", 41), Some(Limit::BucketBytes(100))),
        (start(BUCKET, 1), None),
        (part(BUCKET, 1, 40), None),
        (part(BUCKET, 2, 1), Some(Limit::BucketBytes(100))),
        (put(BUCKET, "b", 1), Some(Limit::BucketBytes(100))),
        (quota(Some(10), None), None),
        (complete, None),
        (put(BUCKET, "a", 50), None),
        (put(BUCKET, "a", 51), Some(Limit::BucketBytes(10))),
        (quota(None, Some(2)), None),
        (put(BUCKET, "b", 0), Some(Limit::BucketObjects(2))),
        (put(BUCKET, "a", 500), None),
        (configure(BUCKET, ConfigChange::Versioning(Versioning::Enabled)), None),
        (put(BUCKET, "a", 1), Some(Limit::BucketObjects(2))),
        (delete(BUCKET, "a"), None),
        (delete(BUCKET, "never written"), None),
        (quota(None, Some(4)), None),
        (put(BUCKET, "b", 0), None),
        (put(BUCKET, "c", 0), Some(Limit::BucketObjects(4))),
        (quota(None, None), None),
        (put(BUCKET, "c", 1000), None),
    ];
    expect(&mut at_version(BUCKET_QUOTAS), steps);
}

#[test]
fn caps_include_older_records_and_follow_a_bucket_to_its_new_owner() {
    let (mut machine, own) = (at_version(BUCKET_QUOTAS - 1), BucketId(2));
    expect(&mut machine, vec![(make("one"), None), (start(own, 1), None), (part(own, 1, 5), None)]);
    let file = machine.run(1, put(own, "a", 0));
    let Outcome::Committed(file) = file else { panic!("{file:?}") };
    let too_early = Outcome::Rejected(Rejection::NeedsClusterVersion(BUCKET_QUOTAS));
    assert_eq!(machine.run(1, quota(Some(1), None)), too_early);
    let describe = |bytes: usize| {
        let (name, text) = (CUSTOM_PROPERTIES.to_owned(), Some("x".repeat(bytes)));
        let change = TreeChange::Describe { path: b"a".into(), on: (file.node, file.version), name, text };
        Command::ChangeTree { bucket: own, owner: String::new(), changes: vec![change.into()] }
    };
    let caps = Caps { buckets: Some(2), uploads: Some(1), objects: Some(3), property_bytes: Some(10) };
    let steps = vec![
        (Command::RaiseClusterVersion { version: BUCKET_QUOTAS }, None),
        (Command::SetCaps { owner: "ann".to_owned(), caps }, None),
        (make("two"), None),
        (make("three"), Some(Limit::Buckets(2))),
        (start(BucketId(3), 2), Some(Limit::Uploads(1))),
        (put(own, "b", 0), None),
        (put(BucketId(3), "c", 0), Some(Limit::Objects(3))),
        (part(own, 2, 0), Some(Limit::Objects(3))),
        (describe(10), None),
        (describe(11), Some(Limit::PropertyBytes(10))),
        (configure(own, ConfigChange::Owner("bob".to_owned())), None),
    ];
    expect(&mut machine, steps);
    let used = |machine: &Machine, owner: &str| cap_status(&machine.store, owner).expect("memory reads").used;
    assert_eq!(used(&machine, "ann"), OwnerCounts { buckets: 1, ..OwnerCounts::default() });
    assert_eq!(used(&machine, "bob"), OwnerCounts { buckets: 1, uploads: 1, objects: 3, property_bytes: 10 });
    let remove = Command::RemoveBucket { bucket: own };
    expect(&mut machine, vec![(delete(own, "a"), None), (delete(own, "b"), None), (remove, None)]);
    assert_eq!(used(&machine, "bob"), OwnerCounts::default());
}

#[test]
fn default_caps_grow_with_the_quota() {
    let mut machine = at_version(BUCKET_QUOTAS);
    for (bytes, expected) in
        [(Some(1000), (1000, 1000)), (Some(1 << 30), (2024, 1_049_576)), (None, (100_000, u64::MAX))]
    {
        machine.run(1, Command::SetQuota { owner: "ann".to_owned(), bytes });
        let caps = cap_status(&machine.store, "ann").expect("memory reads").caps;
        assert_eq!((caps.uploads, caps.objects), expected, "{bytes:?}");
    }
}

#[test]
fn the_upgrade_stores_the_counters_before_any_write() {
    use crate::{quotas::owner_counts_key, records::Record};
    use holdfast_core::kv::View;
    let (mut machine, own) = (at_version(BUCKET_QUOTAS - 1), BucketId(2));
    let raise = Command::RaiseClusterVersion { version: BUCKET_QUOTAS };
    let steps = [make("own"), put(own, "a", 1), start(own, 1), part(own, 1, 40), raise];
    expect(&mut machine, steps.into_iter().map(|command| (command, None)).collect());
    let stored = machine.store.get(&owner_counts_key("ann")).expect("memory reads").expect("a counter");
    let expected = OwnerCounts { buckets: 1, uploads: 1, objects: 2, property_bytes: 0 };
    assert_eq!(OwnerCounts::from_bytes(&stored).expect("a record"), expected);
}
