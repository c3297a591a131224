//! The protection period against random histories, floods and wrong clocks.

mod limits;
mod readers;
mod verdicts;

use super::{BUCKET, DOMAIN, Machine};
use crate::{
    CLUSTER_VERSION, apply,
    audit::audit,
    command::{
        Actor, Command, Condition, ConfigChange, Demand, LogEntry, NewContent, NewObject, Outcome,
        Precondition, ProtectionChange, Rejection, Request, TreeChange,
    },
    keys::{self, Table, Tree},
    protection::{
        self, THINNING_MS,
        rewind::{self, Authors, Difference, Problem},
        unusual,
    },
    query,
    quotas::Limit,
    records::{
        AUTHOR, DirEntry, Etag, Extra, FILE, PROTECTION, Record, UNDELETES, Version, VersionName, Versioning,
    },
    trash,
};
use holdfast_core::{
    chunker::ChunkerProfile,
    ids::{NodeId, PoolId, VersionId},
    kv::{Durability, Store, scan_prefix},
};
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

const DAY_MS: u64 = 24 * 3_600_000;

/// The node, the ETag and the properties at each path.
type Snapshot = BTreeMap<String, (NodeId, Option<(Etag, Option<String>)>)>;

struct Space {
    machine: Machine,
    now_ms: u64,
    user: &'static str,
}

impl Space {
    fn new() -> Self {
        let mut space = Self { machine: Machine::new(), now_ms: 5_000_002, user: "ann" };
        space.run(Command::RaiseClusterVersion { version: CLUSTER_VERSION });
        space.configure(ConfigChange::Versioning(Versioning::Enabled));
        space.protect("30");
        space
    }

    fn entry(&mut self, requests: Vec<Request>) -> Vec<Outcome> {
        (self.machine.index, self.now_ms) = (self.machine.index + 1, self.now_ms + 10);
        let entry = LogEntry { stamp_ms: self.now_ms, elapsed_ms: 10, requests };
        let applied = apply(&self.machine.store, self.machine.index, Some(entry)).expect("the state has it");
        self.machine.store.write(&applied.batch, Durability::Buffered).expect("the state has it");
        applied.outcomes
    }

    fn run(&mut self, command: Command) -> Outcome {
        self.entry(vec![Request::idempotent(command)]).remove(0)
    }

    fn configure(&mut self, change: ConfigChange) {
        assert_eq!(self.run(Command::ConfigureBucket { bucket: BUCKET, change }), Outcome::Done);
    }

    fn protect(&mut self, period: &str) {
        self.configure(ConfigChange::Document(PROTECTION.to_owned(), Some(period.to_owned())));
    }

    fn collect(&mut self) {
        while matches!(self.run(Command::Collect { grace_ms: 0, steps: 20 }), Outcome::Collected(done) if done.steps > 0)
        {
        }
        audit(&self.machine.store).expect("the state has it").expect("the state has it");
    }

    fn pass(&mut self, ms: u64) {
        self.now_ms += ms;
        assert_eq!(self.run(Command::ConfirmTime { time_ms: self.now_ms }), Outcome::Done);
        self.collect();
    }

    fn actor(&self) -> Actor {
        Actor { author: format!("{}\nlaptop", self.user), action: None }
    }

    fn change(&mut self, change: TreeChange) -> Outcome {
        let (actor, changes) = (self.actor(), vec![change.into()]);
        self.run(Command::ChangeTreeAs { bucket: BUCKET, owner: String::new(), changes, actor })
    }

    /// Writes as S3 does. Odd contents are inline.
    fn put(&mut self, key: &str, content: u8) -> Outcome {
        let pack =
            Request::idempotent(Command::RegisterPack(self.machine.pack(PoolId::FIRST, &[(content, None)])));
        let (segment, register) = self.machine.segment(PoolId::FIRST, &[content]);
        let mut object = NewObject { etag: Etag::Md5([content; 16]), ..Machine::object(vec![segment]) };
        if content % 2 == 1 {
            (object.content, object.bytes) = (NewContent::Inline(vec![content]), 1);
        }
        let extra =
            Extra { documents: [(AUTHOR.to_owned(), self.actor().author)].into(), ..Extra::default() };
        let put = Command::PutVersion {
            bucket: BUCKET,
            key: key.into(),
            condition: Condition::Always,
            object,
            extra,
        };
        self.entry(vec![pack, register, Request::idempotent(put)]).remove(2)
    }

    fn delete(&mut self, key: &str) {
        let (key, precondition, author) = (key.into(), Precondition::default(), self.actor().author);
        self.run(Command::DeleteObjectAs { bucket: BUCKET, key, precondition, owner: String::new(), author });
    }

    fn rename(&mut self, from: &str, to: &str) {
        let node = self.entries(Tree::Live)[from].node();
        self.change(TreeChange::Move { node, from: from.into(), to: to.into() });
    }

    fn versions(&self, key: &str) -> Vec<VersionId> {
        let Some((node, _)) =
            query::newest(&self.machine.store, BUCKET, key.as_bytes()).expect("the state has it")
        else {
            return Vec::new();
        };
        let found = scan_prefix(&self.machine.store, &keys::versions_of(BUCKET, node), usize::MAX)
            .expect("the state has it");
        found.iter().map(|(_, value)| Version::from_bytes(value).expect("the state has it").id).collect()
    }

    fn remove_version(&mut self, key: &str, version: VersionName) {
        let (key, precondition, author) = (key.into(), Precondition::default(), self.actor().author);
        self.run(
            ProtectionChange::DeleteVersion { key, version, precondition, bypass: false, author }.of(BUCKET),
        );
    }

    fn purge(&mut self, key: &str) {
        self.versions(key).into_iter().rev().for_each(|id| self.remove_version(key, VersionName::Id(id)));
        self.remove_version(key, VersionName::Null);
    }

    fn entries(&self, tree: Tree) -> BTreeMap<String, DirEntry> {
        let (mut all, mut open) = (BTreeMap::new(), vec![(String::new(), NodeId::ROOT)]);
        while let Some((path, node)) = open.pop() {
            for (key, value) in scan_prefix(&self.machine.store, &keys::dir(tree, BUCKET, node), usize::MAX)
                .expect("the state has it")
            {
                let (name, entry) = (
                    str::from_utf8(&key[keys::DIR_PREFIX_LEN..]).expect("the state has it"),
                    DirEntry::from_bytes(&value).expect("the state has it"),
                );
                open.extend(entry.is_directory().then(|| (format!("{path}{name}"), entry.node())));
                all.extend((!name.is_empty()).then(|| (format!("{path}{name}"), entry)));
            }
        }
        all
    }

    fn snapshot(&self) -> Snapshot {
        let (live, hidden) = (self.entries(Tree::Live), self.entries(Tree::Hidden));
        let nodes: BTreeSet<NodeId> = live.values().chain(hidden.values()).map(DirEntry::node).collect();
        assert_eq!(nodes.len(), live.len() + hidden.len(), "a node is in two places");
        assert!(
            live.keys().all(|key| key.ends_with('/') || !hidden.contains_key(key)),
            "a key is in both trees"
        );
        let file = |entry: &DirEntry| {
            let DirEntry::File { node, current } = entry else { return None };
            let inline =
                query::inline(&self.machine.store, BUCKET, *node, current.version).expect("the state has it");
            assert_eq!(
                inline.map(|bytes| Etag::Md5([bytes[0]; 16])),
                (current.bytes == 1).then_some(current.etag)
            );
            Some((
                current.etag,
                query::extra(&self.machine.store, BUCKET, *node, current.version)
                    .expect("the state has it")
                    .documents
                    .remove(FILE),
            ))
        };
        live.iter().map(|(path, entry)| (path.clone(), (entry.node(), file(entry)))).collect()
    }

    /// `PATH=CONTENT` for each file.
    fn files(&self) -> Vec<String> {
        let text = |(path, (_, file))| {
            if let Some((Etag::Md5([content, ..]), _)) = file {
                Some(format!("{path}={content}"))
            } else {
                None
            }
        };
        self.snapshot().into_iter().filter_map(text).collect()
    }

    /// Runs a rewind, and sends each page twice.
    fn rewind(&mut self, request: &rewind::Request) -> Option<Vec<Difference>> {
        let mut next = Some(
            rewind::start(&self.machine.store, BUCKET, request, self.now_ms).expect("the state has it")?,
        );
        let mut differences = Vec::new();
        while let Some(cursor) = next {
            let page = rewind::page(&self.machine.store, BUCKET, &cursor).expect("the state has it")?;
            let step = |planned: rewind::Planned| ProtectionChange::Rewind {
                actor: self.actor(),
                step: Box::new(planned.step),
                undoes: request.authors.clone(),
                is_privileged: self.user == "admin",
            };
            let requests: Vec<Request> =
                page.steps.into_iter().map(|it| Request::idempotent(step(it).of(BUCKET))).collect();
            let has_rejections = self.entry(requests.clone()).iter().any(|outcome| *outcome != Outcome::Done);
            self.entry(requests);
            differences.extend(page.differences);
            next = page.next;
            next.iter_mut().for_each(|next| next.has_rejections |= has_rejections);
        }
        Some(differences)
    }

    fn problems(&mut self, request: &rewind::Request) -> Vec<Option<Problem>> {
        self.rewind(request)
            .expect("the state has it")
            .into_iter()
            .map(|difference| difference.problem)
            .collect()
    }

    fn act(&mut self, (kind, one, other): (u8, usize, usize)) {
        const PATHS: [&str; 9] = ["a", "b", "c", "a/a", "a/b", "b/a", "b/b", "a/a/a", "b/a/b"];
        let pick = |all: BTreeMap<String, DirEntry>| all.clone().into_iter().nth(one % all.len().max(1));
        let (path, live, hidden) =
            (PATHS[other % PATHS.len()], pick(self.entries(Tree::Live)), pick(self.entries(Tree::Hidden)));
        match (kind, live, hidden) {
            (0, ..) => drop(self.change(TreeChange::MakeDirectory { path: format!("{path}/").into() })),
            (1, ..) => drop(self.put(&format!("{path}{}", ["/", "//..", "/."][one % 3]), 1)),
            (2..=5, Some((from, entry)), _) => {
                self.rename(&from, &format!("{path}{}", if entry.is_directory() { "/" } else { "" }))
            }
            (6, Some((key, _)), _) => self.delete(&key),
            (7 | 8, Some((top, _)), _) => {
                for (key, entry) in
                    self.entries(Tree::Live).into_iter().rev().filter(|(key, _)| key.starts_with(&top))
                {
                    let (path, node) = (key.into_bytes(), entry.node());
                    self.change(if let DirEntry::File { current, .. } = entry {
                        TreeChange::RemoveFile { path, on: (node, current.version) }
                    } else {
                        TreeChange::RemoveDirectory { node, path }
                    });
                }
            }
            (9, Some((key, _)), _) | (10, _, Some((key, _))) => self.purge(&key),
            (11, Some((key, DirEntry::File { current, .. })), _)
            | (11, _, Some((key, DirEntry::File { current, .. }))) => {
                self.remove_version(&key, VersionName::Id(current.version));
            }
            (12, Some((key, DirEntry::File { node, current })), _) => {
                let (name, text) = (FILE.to_owned(), Some(other.to_string()));
                self.change(TreeChange::Describe {
                    path: key.into(),
                    on: (node, current.version),
                    name,
                    text,
                });
            }
            (13 | 14, _, Some(_)) => {
                let all =
                    trash::entries(&self.machine.store, BUCKET, b"", b"").expect("the state has it").entries;
                let Some(entry) = all.get(one % all.len().max(1)) else { return };
                let (path, node) = (entry.key.clone(), entry.node);
                self.change(match (entry.marker, other % 3) {
                    (Some(_), _) => TreeChange::Undelete { path, node },
                    (None, 0) => TreeChange::PurgeDirectory { path, node },
                    (None, _) => TreeChange::RestoreDirectory { path, node },
                });
            }
            (15, ..) => self.configure(ConfigChange::Versioning(if one % 4 == 0 {
                Versioning::Suspended
            } else {
                Versioning::Enabled
            })),
            (16, ..) => self.pass(DAY_MS / 4),
            _ => drop(self.put(path, one as u8)),
        }
    }

    fn alerts(&self) -> Vec<u64> {
        unusual::find(&self.machine.store, BUCKET, None, self.now_ms)
            .expect("the state has it")
            .bursts
            .iter()
            .filter(|burst| !burst.is_rewind)
            .map(|burst| burst.files)
            .collect()
    }
}

fn to(at_ms: u64) -> rewind::Request {
    rewind::Request { at_ms, ..Default::default() }
}

fn without(user: &str, at_ms: u64) -> rewind::Request {
    rewind::Request { authors: Some(Authors { user: user.to_owned(), device: None }), ..to(at_ms) }
}

fn actions(max: usize) -> impl Strategy<Value = Vec<(u8, usize, usize)>> {
    proptest::collection::vec((0u8..24, 0usize..250, 0usize..90), 0..max)
}

proptest! {
    #[test]
    fn a_rewind_gives_the_recorded_tree_and_all_expires(earlier in actions(15), history in actions(50)) {
        let mut space = Space::new();
        space.protect("0");
        space.collect();
        earlier.into_iter().for_each(|action| space.act(action));
        space.protect("30");
        let mut moments = vec![(space.now_ms, space.snapshot())];
        for action in history.into_iter().chain([(23, 0, 0)]) {
            if action.0 < 21 {
                space.act(action);
            } else {
                let (at_ms, tree) = &moments[action.1 % moments.len()];
                let preview = space.rewind(&rewind::Request { is_preview: true, ..to(*at_ms) }).expect("the state has it");
                prop_assert_eq!(preview.is_empty(), space.snapshot() == *tree);
                for _twice in 0..2 {
                    prop_assert_eq!(space.rewind(&to(*at_ms)), Some(Vec::new()));
                    prop_assert_eq!(&space.snapshot(), tree);
                }
            }
            moments.push((space.now_ms, space.snapshot()));
        }
        space.pass(31 * DAY_MS);
        prop_assert_eq!(protection::status(&space.machine.store, BUCKET, 0).expect("the state has it").expect("the state has it").state.bytes, 0);
        space.protect("0");
        space.collect();
        prop_assert_eq!(scan_prefix(&space.machine.store, &keys::table(Table::Protection), 9).expect("the state has it"), []);
    }

    #[test]
    fn undoing_the_only_author_at_times_in_any_order_gives_the_recorded_tree(
        earlier in actions(15), first in actions(15), second in actions(15),
    ) {
        let (mut space, mut moments) = (Space::new(), Vec::new());
        earlier.into_iter().for_each(|action| space.act(action));
        space.user = "eve";
        for history in [first, second] {
            moments.push((space.now_ms, space.snapshot()));
            history.into_iter().for_each(|action| space.act(action));
        }
        space.user = "bob";
        for (at_ms, tree) in [&moments[1], &moments[0], &moments[0], &moments[1]] {
            prop_assert_eq!(space.rewind(&without("eve", *at_ms)), Some(Vec::new()));
            prop_assert_eq!(&space.snapshot(), tree);
        }
    }
}

#[test]
fn undoing_one_author_keeps_the_work_of_colleagues() {
    let mut space = Space::new();
    let names = ["d/plain", "edited", "moved", "tidied", "retaken", "first"];
    names.iter().for_each(|name| drop(space.put(name, 1)));
    let then = space.now_ms;
    space.put("first", 3);
    space.user = "eve";
    for name in names {
        space.put(name, 66);
        space.rename(name, &format!("{name}.locked"));
    }
    space.put("pay/note", 66);
    space.user = "bob";
    space.rename("d/", "e/");
    space.rename("moved.locked", "e/moved");
    space.delete("tidied.locked");
    ["edited.locked", "retaken", "pay/new"].iter().for_each(|name| drop(space.put(name, 2)));
    let retaken = format!("retaken (restored {})=1", space.snapshot()["retaken.locked"].0.0);
    assert_eq!(
        space.problems(&without("eve", then)),
        [Some(Problem::EditedByOthers), Some(Problem::NameTaken)]
    );
    assert_eq!(
        space.files(),
        ["e/moved=1", "e/plain=1", "edited=2", "first=3", "pay/new=2", "retaken=2", &retaken, "tidied=1"]
    );
}

#[test]
fn a_folder_is_rewound_without_the_rest() {
    let mut space = Space::new();
    ["d/stays", "d/leaves", "comes", "outside"].iter().for_each(|name| drop(space.put(name, 1)));
    let then = space.now_ms;
    ["d/stays", "d/leaves", "comes", "outside", "d/new", "new"]
        .iter()
        .for_each(|name| drop(space.put(name, 2)));
    [("d/leaves", "left"), ("comes", "d/came"), ("d/", "e/")]
        .iter()
        .for_each(|(from, to)| space.rename(from, to));
    assert_eq!(space.problems(&rewind::Request { path: b"e".to_vec(), ..to(then) }), []);
    assert_eq!(space.files(), ["comes=2", "e/leaves=1", "e/stays=1", "new=2", "outside=2"]);
}

#[test]
fn a_path_returns_into_a_new_folder_of_the_same_name_or_the_old_folder_is_named() {
    for (path, is_renamed, newer, is_there) in [
        ("d/s/f", false, "d/s/f", true),
        ("d/s/f", false, "d/new", true),
        ("d/s", false, "d/new", true),
        ("d/s/f", false, "d", false),
        ("d/s/f", true, "d/s/f", false),
    ] {
        let mut space = Space::new();
        space.put("d/s/f", 1);
        let then = space.now_ms;
        if is_renamed {
            space.rename("d/", "e/")
        } else {
            space.purge("d/s/f")
        }
        space.put(newer, 2);
        let problems = space.problems(&rewind::Request { path: path.into(), ..to(then) });
        assert_eq!(
            problems,
            Vec::from_iter((!is_there).then_some(Some(Problem::NameTaken))),
            "{path} {newer}"
        );
        assert_eq!(space.files().contains(&"d/s/f=1".to_owned()), is_there, "{path} {newer}");
    }
}

#[test]
fn what_stops_the_rewind_of_a_member_does_not_stop_an_administrator() {
    let obstacles: [fn(&mut Space); 3] = [
        |space| space.configure(ConfigChange::ObjectLock),
        |space| space.delete(&format!("d/{}", "x".repeat(1022))),
        |space| space.protect("30 100"),
    ];
    for obstacle in obstacles {
        let mut space = Space::new();
        ["c", "d/f"].iter().for_each(|name| drop(space.put(name, 1)));
        let (then, tree) = (space.now_ms, space.snapshot());
        space.rename("d/", "e/");
        space.purge("c");
        space.put("c", 66);
        obstacle(&mut space);
        assert_ne!(space.problems(&to(then)), []);
        space.user = "admin";
        assert_eq!((space.problems(&to(then)), space.snapshot()), (vec![], tree));
    }
}

#[test]
fn a_flood_is_refused_and_pushes_nothing_out() {
    let mut space = Space::new();
    space.protect("30 5000");
    space.put("work", 2);
    let then = space.now_ms;
    let refusal = (0..50).find_map(|_| {
        space.purge("flood");
        space.put("flood", 4).accepted().err()
    });
    assert_eq!(refusal, Some(Rejection::OverLimit(Limit::ProtectedBytes(5000))));
    space.purge("work");
    assert_eq!(
        query::usage(&space.machine.store, BUCKET)
            .expect("the state has it")
            .expect("the state has it")
            .bytes,
        0,
        "the quota is free"
    );
    space.pass(29 * DAY_MS);
    assert_eq!((space.problems(&to(then)), space.files()), (vec![], vec!["work=2".to_owned()]));
    space.pass(2 * DAY_MS);
    assert_eq!(space.rewind(&to(then)), None);
    assert!(space.put("more", 4).accepted().is_ok());
}

#[test]
fn quick_saves_are_thinned_only_by_rules_and_erased_files_are_named() {
    let mut space = Space::new();
    space.put("notes", 1);
    space.put("secret/plan", 2);
    space.pass(THINNING_MS);
    space.put("notes", 3);
    let then = space.now_ms;
    space.put("notes", 5);
    for id in space.versions("notes").into_iter().skip(1) {
        let (key, version, demand) = (b"notes".to_vec(), Some(VersionName::Id(id)), Demand::Noncurrent(id));
        let (precondition, owner) = (Precondition::default(), String::new());
        space.run(Command::DeleteVersion {
            bucket: BUCKET,
            key,
            version,
            precondition,
            bypass: false,
            owner,
            demand,
        });
    }
    space.purge("secret/plan");
    let (held, _) = protection::held(&space.machine.store, BUCKET, b"secret", &(0..u64::MAX), b"")
        .expect("the state has it");
    space
        .run(ProtectionChange::Erase(held.iter().map(|held| (held.node, held.version)).collect()).of(BUCKET));
    space.collect();
    assert_eq!(space.problems(&to(then)), [Some(Problem::Thinned), Some(Problem::Erased)]);
    assert_eq!(space.files(), ["notes=1"]);
}

#[test]
fn a_clock_that_was_a_year_ahead_expires_nothing_and_misdates_nothing() {
    let mut space = Space::new();
    space.put("file", 2);
    let before = space.now_ms;
    space.purge("file");
    space.now_ms += 365 * DAY_MS;
    space.put("during", 4);
    space.collect();
    space.now_ms -= 365 * DAY_MS;
    let corrected = space.now_ms;
    space.put("after", 6);
    space.pass(DAY_MS);
    for (at_ms, file) in [(corrected, "during=4"), (before, "file=2")] {
        assert_eq!((space.problems(&to(at_ms)), space.files()), (vec![], vec![file.to_owned()]));
    }
}

#[test]
fn a_deleted_space_returns_once() {
    let mut space = Space::new();
    space.put("folder/file", 2);
    space.change(TreeChange::MakeDirectory { path: b"empty/".to_vec() });
    let (then, tree, mut config) = (
        space.now_ms,
        space.snapshot(),
        query::bucket_config(&space.machine.store, BUCKET).expect("the state has it"),
    );
    space.purge("folder/file");
    assert_eq!(space.run(Command::RemoveBucket { bucket: BUCKET }), Outcome::Done);
    space.pass(DAY_MS);
    config.documents.insert(UNDELETES.to_owned(), BUCKET.0.to_string());
    for (name, outcome) in
        [("back", Outcome::Bucket(BUCKET)), ("again", Outcome::Rejected(Rejection::NoSuchBucket))]
    {
        let (name, config) = (name.to_owned(), config.clone());
        assert_eq!(
            space.run(Command::MakeBucket { name, domain: DOMAIN, chunker: ChunkerProfile::V1, config }),
            outcome
        );
    }
    assert_eq!((space.problems(&to(then)), space.snapshot()), (vec![], tree));
}

#[test]
fn only_damage_to_many_files_is_unusual() {
    type Work = fn(&mut Space, &str);
    let rewrite: Work = |space, name| drop(space.put(name, 66));
    let lock: Work = |space, name| space.rename(name, &format!("{name}.locked"));
    fn write_and_delete(space: &mut Space, name: &str) {
        space.put(name, 1);
        space.delete(name);
    }
    let move_and_delete: Work = |space, name| {
        space.put(&format!("old/{name}"), 1);
        space.delete(name);
        space.delete(&format!("old/{name}"));
    };
    let cases: [(&str, usize, Work, bool); 11] = [
        ("readme", 60, move_and_delete, true),
        ("readme", 60, |space, name| write_and_delete(space, &format!("temporary/{name}")), false),
        ("readme", 60, rewrite, true),
        ("readme", 40, rewrite, false),
        ("readme", 60, lock, true),
        ("readme", 60, |space, name| space.purge(name), true),
        ("readme", 60, |space, name| space.rename(name, &format!("moved/{name}")), false),
        (
            "readme",
            60,
            |space, name| {
                space.put(&format!("copied/{name}"), 1);
                space.delete(name);
            },
            false,
        ),
        (".git/HEAD", 60, rewrite, false),
        (".git/HEAD", 60, lock, true),
        (
            "readme",
            60,
            |space, name| [".git/HEAD", name].iter().for_each(|name| drop(space.put(name, 66))),
            true,
        ),
    ];
    for (number, (marker, files, work, is_unusual)) in cases.into_iter().enumerate() {
        let mut space = Space::new();
        space.put(marker, 1);
        (0..100).for_each(|n| drop(space.put(&format!("src/{n}"), 1)));
        let then = space.now_ms;
        space.user = "eve";
        (0..files).for_each(|n| work(&mut space, &format!("src/{n}")));
        assert_eq!(space.alerts(), Vec::from_iter(is_unusual.then_some(60)), "case {number}");
        space.user = "bob";
        space.rewind(&to(then));
        assert_eq!(space.alerts().len(), usize::from(is_unusual), "a rewind after case {number}");
    }
}

#[test]
fn a_working_tree_does_not_cover_damage_to_documents() {
    let mut space = Space::new();
    space.put(".gitignore", 1);
    for (user, content) in [("ada", 1), ("eve", 66)] {
        space.user = user;
        (0..60).for_each(|n| drop(space.put(&format!("offers/{n}.DOCX"), content)));
    }
    assert_eq!(space.alerts(), [60]);
}
