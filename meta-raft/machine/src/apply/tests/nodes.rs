//! The node index against a walk of the tree, while S3 and tree changes race with the backfill.

use super::*;
use crate::{
    cluster_version::NODE_INDEX,
    command::{ConfigChange, Demand, Precondition, TreeChange},
    keys::{self, Table, Tree},
    nodes::{self as index, BACKFILL_STEP_MAX, Backfill, FolderStats, Totals},
    records::{DirEntry, Extra, FILE, Record, VersionName, Versioning},
};
use holdfast_core::{
    ids::NodeId,
    kv::{Batch, scan_prefix},
};
use std::collections::BTreeMap;

/// The live directory entries by key. A directory marker's key ends with a NUL, to tell it from its directory.
type Entries = BTreeMap<Vec<u8>, DirEntry>;

fn entries(store: &MemStore, bucket: BucketId) -> Entries {
    let (mut found, mut open) = (Entries::new(), vec![(NodeId::ROOT, Vec::new())]);
    while let Some((node, path)) = open.pop() {
        for (key, value) in
            scan_prefix(store, &keys::dir(Tree::Live, bucket, node), usize::MAX).expect("a read")
        {
            let name: &[u8] =
                if key.len() == keys::DIR_PREFIX_LEN { b"\0" } else { &key[keys::DIR_PREFIX_LEN..] };
            let (key, entry) =
                ([path.as_slice(), name].concat(), DirEntry::from_bytes(&value).expect("an entry"));
            if entry.is_directory() {
                open.push((entry.node(), key.clone()));
            }
            found.insert(key, entry);
        }
    }
    found
}

fn stats(store: &MemStore, bucket: BucketId, node: NodeId) -> Option<FolderStats> {
    index::stats(store, bucket, &[node]).expect("a read")?.pop().flatten()
}

fn stats_at(machine: &Machine, path: &str) -> FolderStats {
    let node = query::directory(&machine.store, Tree::Live, BUCKET, path.as_bytes()).expect("a read");
    stats(&machine.store, BUCKET, node.expect("the folder")).expect("its statistics")
}

fn records(store: &MemStore) -> usize {
    scan_prefix(store, &keys::table(Table::Node), usize::MAX).expect("a read").len()
}

pub(super) fn put(bucket: BucketId, key: &[u8], bytes: usize) -> Command {
    let content = NewContent::Inline(vec![0; bytes]);
    let object = NewObject { bytes: bytes as u64, content, ..Machine::object(Vec::new()) };
    Command::PutVersion {
        bucket,
        key: key.to_vec(),
        condition: Condition::Always,
        object,
        extra: Extra::default(),
    }
}

pub(super) fn delete(key: &[u8], version: Option<VersionName>) -> Command {
    Command::DeleteVersion {
        bucket: BUCKET,
        key: key.to_vec(),
        version,
        precondition: Precondition::default(),
        bypass: false,
        owner: String::new(),
        demand: Demand::None,
    }
}

pub(super) fn tree(change: TreeChange) -> Command {
    Command::ChangeTree { bucket: BUCKET, owner: String::new(), changes: vec![change.into()] }
}

pub(super) fn succeed(machine: &mut Machine, command: Command) {
    let outcome = machine.run(0, command);
    assert!(!matches!(outcome, Outcome::Rejected(_)), "{outcome:?}");
}

pub(super) fn machine_at(version: u32) -> Machine {
    let mut machine = Machine::new();
    succeed(&mut machine, Command::RaiseClusterVersion { version });
    machine
}

/// A linear congruential generator.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % bound
    }

    fn path(&mut self, is_folder: bool) -> Vec<u8> {
        let mut path: Vec<u8> = (0..self.below(4)).flat_map(|_| [b"abc"[self.below(3)], b'/']).collect();
        path.push(b"abcxy"[self.below(5)]);
        path.extend(is_folder.then_some(b'/'));
        path
    }

    /// Some of these are rejected, which must leave the index alone.
    fn command(&mut self, now: &Entries, markers: &mut Vec<(Vec<u8>, VersionName)>) -> Command {
        let picked = now.iter().nth(self.below(now.len().max(1)));
        let Some((key, entry)) = picked else { return put(BUCKET, &self.path(false), 1) };
        let (path, node) = (key.strip_suffix(b"\0").unwrap_or(key).to_vec(), entry.node());
        match (self.below(12), entry) {
            (0..=2, _) => put(BUCKET, &self.path(false), self.below(50)),
            (3, _) => put(BUCKET, &path, self.below(50)),
            (4, _) => tree(TreeChange::MakeDirectory { path: self.path(true) }),
            (5..=7, _) => tree(TreeChange::Move { node, from: path, to: self.path(entry.is_directory()) }),
            (8, DirEntry::File { current, .. }) => delete(&path, Some(VersionName::Id(current.version))),
            (8 | 9, _) if entry.is_directory() => tree(TreeChange::RemoveDirectory { node, path }),
            (9 | 10, _) => delete(&path, None),
            _ => match markers.pop() {
                Some((key, marker)) => delete(&key, Some(marker)),
                None => tree(TreeChange::TouchDirectory { node, path, mtime_ns: self.below(9) as i64 }),
            },
        }
    }
}

/// The `changed_index` of each folder, and the entries below it by relative path.
type Seen = BTreeMap<NodeId, (u64, Entries)>;

/// Compares the index with a walk, and with what the last check saw.
fn check(store: &MemStore, before: &Seen, seed: u64) -> Seen {
    let (all, mut seen) = (entries(store, BUCKET), Seen::new());
    let folders = all.iter().filter(|(_, entry)| entry.is_directory());
    let folders = folders.map(|(key, entry)| (key.clone(), entry.node()));
    for (path, node) in folders.chain([(Vec::new(), NodeId::ROOT)]) {
        let (mut totals, mut below) = (Totals::default(), Entries::new());
        for (key, entry) in all.iter().filter(|(key, _)| key.starts_with(&path) && **key != path) {
            below.insert(key[path.len()..].to_vec(), entry.clone());
            if let DirEntry::File { current, .. } = entry {
                let count = u64::from(!key.ends_with(b"\0"));
                totals.files += count;
                totals.bytes += count * current.bytes;
            } else {
                totals.folders += 1;
            }
        }
        let found = stats(store, BUCKET, node).expect("the folder is indexed");
        assert_eq!(found.totals, totals, "seed {seed}, folder {node}");
        if let Some((changed_index, was)) = before.get(&node) {
            assert!(*was == below || found.changed_index > *changed_index, "seed {seed}, folder {node}");
        }
        seen.insert(node, (found.changed_index, below));
    }
    let named: Vec<_> = all.iter().filter(|(key, _)| !key.ends_with(b"\0")).collect();
    for (key, entry) in &named {
        let found = index::key_of(store, entry.node()).expect("a read");
        assert_eq!(found, Some((BUCKET, key.to_vec())), "seed {seed}");
    }
    // The only other records are the root's and the backfill's progress.
    let root = index::folder(store, BUCKET, NodeId::ROOT).expect("a read");
    assert_eq!(records(store), named.len() + usize::from(root.is_some()) + 1, "seed {seed}");
    seen
}

#[test]
fn totals_places_and_tags_follow_random_changes_during_and_after_the_backfill() {
    for seed in 0..24 {
        let (mut machine, mut random) = (machine_at(NODE_INDEX - 1), Random(seed));
        if seed % 2 == 0 {
            let change = ConfigChange::Versioning(Versioning::Enabled);
            succeed(&mut machine, Command::ConfigureBucket { bucket: BUCKET, change });
        }
        let (mut markers, mut seen) = (Vec::new(), Seen::new());
        for round in 0..100 {
            if round == 20 {
                assert_eq!(records(&machine.store), 0);
                // A state this small would otherwise be indexed at once.
                let mut batch = Batch::default();
                batch.put(index::backfill_key(), Backfill::start().to_bytes());
                machine.store.write(&batch, Durability::Buffered).expect("memory writes");
                succeed(&mut machine, Command::RaiseClusterVersion { version: NODE_INDEX });
            }
            let now = entries(&machine.store, BUCKET);
            let mut commands: Vec<_> =
                (0..=random.below(3)).map(|_| random.command(&now, &mut markers)).collect();
            let limit = if round < 70 { random.below(4) as u32 } else { BACKFILL_STEP_MAX };
            commands.insert(random.below(commands.len()), Command::BackfillNodes(limit));
            let outcomes = machine.entry(0, commands.iter().cloned().map(Request::idempotent).collect());
            for (command, outcome) in commands.into_iter().zip(outcomes) {
                if let (Command::DeleteVersion { key, version: None, .. }, Outcome::Removed(removed)) =
                    (command, outcome)
                {
                    markers.extend(removed.version.map(|marker| (key, marker)));
                }
            }
            if index::is_complete(&machine.store).expect("a read") {
                seen = check(&machine.store, &seen, seed);
            } else {
                assert!(round < 70 && stats(&machine.store, BUCKET, NodeId::ROOT).is_none());
            }
        }
    }
}

#[test]
fn a_large_state_is_indexed_in_steps_one_bucket_after_another() {
    let (mut machine, second) = (machine_at(NODE_INDEX - 1), BucketId(2));
    succeed(
        &mut machine,
        Command::CreateBucket { name: "c".into(), domain: DOMAIN, chunker: ChunkerProfile::V1 },
    );
    succeed(&mut machine, put(BUCKET, b"d/f", 3));
    let written_ms =
        query::entry(&machine.store, BUCKET, b"d/f").expect("a read").expect("a file").1.modified_ms;
    let many = (0..BACKFILL_STEP_MAX).map(|number| put(second, number.to_string().as_bytes(), 2));
    machine.entry(0, many.map(Request::idempotent).collect());
    let step = Command::BackfillNodes(u32::MAX);
    assert_eq!(machine.run(0, step.clone()), Outcome::Rejected(Rejection::NeedsClusterVersion(NODE_INDEX)));

    succeed(&mut machine, Command::RaiseClusterVersion { version: NODE_INDEX });
    let root = stats_at(&machine, "");
    assert_eq!((root.totals, root.changed_ms), (Totals { bytes: 3, files: 1, folders: 1 }, written_ms));
    assert_eq!(stats(&machine.store, second, NodeId::ROOT), None);

    succeed(&mut machine, step);
    let files = u64::from(BACKFILL_STEP_MAX);
    let totals = stats(&machine.store, second, NodeId::ROOT).map(|root| root.totals);
    assert_eq!(totals, Some(Totals { bytes: 2 * files, files, folders: 0 }));
    assert_eq!(stats_at(&machine, ""), root);
}

#[test]
fn attributes_change_the_tags_above_a_file_and_nothing_else() {
    let mut machine = machine_at(NODE_INDEX);
    succeed(&mut machine, put(BUCKET, b"a/b/f", 1));
    succeed(&mut machine, put(BUCKET, b"other/f", 1));
    let paths = ["", "a/", "a/b/", "other/"];
    let before = paths.map(|path| stats_at(&machine, path));
    let (node, current) = query::entry(&machine.store, BUCKET, b"a/b/f").expect("a read").expect("a file");
    let (on, text) = ((node, current.version), Some("text".to_owned()));
    succeed(
        &mut machine,
        tree(TreeChange::Describe { path: "a/b/f".into(), on, name: FILE.to_owned(), text }),
    );
    for (path, before) in paths.into_iter().zip(before) {
        let changed_index = if path == "other/" { before.changed_index } else { machine.index };
        assert_eq!(stats_at(&machine, path), FolderStats { changed_index, ..before }, "{path}");
    }
}

#[test]
fn the_deepest_path_and_a_deleted_bucket_leave_nothing_behind() {
    let mut machine = machine_at(NODE_INDEX);
    let deep = format!("{}f", "d/".repeat(500));
    succeed(&mut machine, put(BUCKET, deep.as_bytes(), 7));
    assert_eq!(stats_at(&machine, "").totals, Totals { bytes: 7, files: 1, folders: 500 });
    succeed(&mut machine, delete(deep.as_bytes(), None));
    succeed(&mut machine, tree(TreeChange::MakeDirectory { path: "empty/inside/".into() }));
    assert_eq!(stats_at(&machine, "").totals, Totals { bytes: 0, files: 0, folders: 2 });
    succeed(&mut machine, Command::RemoveBucket { bucket: BUCKET });
    assert_eq!(records(&machine.store), 1, "only the backfill's progress remains");
}
