//! Mounts that make random changes, against a model of the server's commits and journal.

use super::*;
use holdfast_proto::sync::{NameChange, Outcome, name_change};
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::IndexedRandom};
use std::collections::{BTreeMap, BTreeSet};

/// Each path, with a number that stands for a file's content.
type Listing = BTreeMap<String, Option<u64>>;

#[derive(Clone, Default)]
struct Server {
    nodes: BTreeMap<u64, Name>,
    /// The node as it was at each change, and whether the change removed it.
    journal: Vec<(Name, bool)>,
    last_number: u64,
}

impl Server {
    fn find(&self, path: &[u8]) -> Option<u64> {
        path.split(|byte| *byte == b'/').filter(|name| !name.is_empty()).try_fold(0, |parent, name| {
            self.nodes.values().find(|node| node.parent == parent && node.name == name).map(|node| node.node)
        })
    }

    /// The parent and the name of a path that is free.
    fn free(&self, path: &[u8], change: &NameChange) -> Option<(u64, Vec<u8>)> {
        let bare = path.strip_suffix(b"/").unwrap_or(path);
        let start = bare.iter().rposition(|byte| *byte == b'/').map_or(0, |slash| slash + 1);
        let parent = self.find(&bare[..start])?;
        let is_folder = self.nodes.get(&parent).is_none_or(|node| node.file.is_none());
        let is_meant = change.within?.node.is_none_or(|node| node == parent);
        (is_folder && is_meant && self.find(path).is_none()).then(|| (parent, bare[start..].to_vec()))
    }

    fn current(&self, path: &[u8], on: Option<sync::VersionOf>) -> Option<Name> {
        let node = self.nodes.get(&self.find(path)?)?;
        (on? == sync::VersionOf { node: node.node, version: node.file.as_ref()?.version })
            .then(|| node.clone())
    }

    fn apply(&mut self, step: &Step) -> Option<Outcome> {
        use name_change::Change as C;
        self.last_number += 1;
        let number = self.last_number;
        let new = |(parent, name)| Name { node: number, parent, name, ..Name::default() };
        let (node, is_removed) = match step.change.change.as_ref()? {
            C::MakeDirectory(make) => (new(self.free(&make.path, &step.change)?), false),
            C::Put(put) => {
                let Action::Write(snapshot) = step.action else { return None };
                let old = match put.on {
                    Some(_) => self.current(&put.path, put.on)?,
                    None => new(self.free(&put.path, &step.change)?),
                };
                let sync::Properties { mtime_ns, executable, .. } = put.properties?;
                let (bytes, content) = (snapshot.bytes, Some(snapshot.content.to_vec()));
                let file = sync::File {
                    version: number,
                    bytes,
                    content,
                    mtime_ns,
                    executable,
                    ..Default::default()
                };
                (Name { file: Some(file), ..old }, false)
            }
            C::Move(moved) => {
                let old =
                    self.nodes.get(&moved.node).filter(|_| self.find(&moved.from) == Some(moved.node))?;
                let is_inside = old.file.is_none() && moved.to.starts_with(&moved.from);
                let (parent, name) = self.free(&moved.to, &step.change).filter(|_| !is_inside)?;
                (Name { parent, name, ..old.clone() }, false)
            }
            C::Describe(describe) => {
                let mut node = self.current(&describe.path, describe.on)?;
                node.file.as_mut()?.executable = describe.properties?.executable;
                (node, false)
            }
            C::Touch(touch) => {
                let mut node = self.current(&touch.path, touch.on)?;
                node.file.as_mut()?.mtime_ns = Some(touch.mtime_ns);
                (node, false)
            }
            C::TouchDirectory(touch) => {
                let old =
                    self.nodes.get(&touch.node).filter(|_| self.find(&touch.path) == Some(touch.node))?;
                (Name { mtime_ns: Some(touch.mtime_ns), ..old.clone() }, false)
            }
            C::RemoveFile(remove) => (self.current(&remove.path, remove.on)?, true),
            C::RemoveDirectory(remove) => {
                let is_empty = self.nodes.values().all(|node| node.parent != remove.node);
                let is_there = self.find(&remove.path) == Some(remove.node);
                (self.nodes.get(&remove.node).filter(|_| is_empty && is_there)?.clone(), true)
            }
        };
        if is_removed {
            self.nodes.remove(&node.node);
        } else {
            self.nodes.insert(node.node, node.clone());
        }
        self.journal.push((node.clone(), is_removed));
        Some(Outcome { node: node.node, version: node.file.map(|file| file.version) })
    }

    /// Like the real journal, it reports the present state of a node that still has the recorded name.
    fn changes(&self, cursor: usize) -> Vec<Change> {
        let report = |(then, is_removed): &(Name, bool)| {
            let now =
                self.nodes.get(&then.node).filter(|now| (now.parent, &now.name) == (then.parent, &then.name));
            match now {
                _ if *is_removed => Some(Change::Gone(then.node)),
                Some(now) => Some(Change::Is(now.clone())),
                None => then.file.is_none().then_some(Change::Passed(then.node)),
            }
        };
        self.journal[cursor..].iter().filter_map(report).collect()
    }

    /// All nodes below a folder with their paths, parents first.
    fn walk(&self, parent: u64, prefix: &str) -> Vec<(String, Name)> {
        let below = |node: &Name| {
            let path = format!("{prefix}/{}", String::from_utf8_lossy(&node.name));
            [vec![(path.clone(), node.clone())], self.walk(node.node, &path)].concat()
        };
        self.nodes.values().filter(|node| node.parent == parent).flat_map(below).collect()
    }

    fn listing(&self) -> Listing {
        self.walk(0, "").into_iter().map(|(path, node)| (path, node.file.map(|file| file.bytes))).collect()
    }
}

struct Mount {
    store: Store,
    cursor: usize,
    /// A commit that the server has made, and whose reply is on its way.
    reply: Option<(Vec<Step>, Vec<Outcome>)>,
    /// Inodes that are open for writing.
    open: Vec<u64>,
}

/// A file's size stands for its content.
#[derive(Default)]
struct Contents {
    last: u64,
    /// Those that no user has overwritten or deleted.
    wanted: BTreeSet<u64>,
}

impl Mount {
    fn new() -> Self {
        Self { store: listed(&[]), cursor: 0, reply: None, open: Vec::new() }
    }

    fn walk(&self, parent: i64, prefix: &str) -> Vec<(String, Entry)> {
        let below = |entry: Entry| {
            let path = format!("{prefix}/{}", String::from_utf8_lossy(&entry.name));
            [vec![(path.clone(), entry.clone())], self.walk(entry.id, &path)].concat()
        };
        self.store.children(parent, 0).unwrap().into_iter().flat_map(below).collect()
    }

    fn listing(&self) -> Listing {
        let content = |entry: Entry| entry.kind.has_content().then_some(entry.bytes);
        self.walk(ROOT, "").into_iter().map(|(path, entry)| (path, content(entry))).collect()
    }

    fn dump(&self) -> Vec<String> {
        let place = |parent: i64, name: &[u8]| format!("{parent}/{}", String::from_utf8_lossy(name));
        let line = |entry: &Entry| {
            let server = entry.server.as_ref().map(|server| place(server.parent, &server.name));
            format!(
                "{} {:?} {} {server:?} {}",
                entry.id,
                entry.kind,
                place(entry.parent, &entry.name),
                entry.changes
            )
        };
        self.store.all("", params![]).unwrap().iter().map(line).collect()
    }

    fn write(&mut self, inode: u64, contents: &mut Contents) {
        contents.last += 1;
        let (number, old) = (contents.last, self.store.by_inode(inode).unwrap());
        let layer = SavedLayer {
            number,
            size: number,
            kept: 0,
            written: 0,
            extents: Vec::new(),
            data: Some(Vec::new()),
        };
        // Moving a fresh file over another is a save, and moving an old one is not.
        let mtime_ns = if number.is_multiple_of(3) { number as i64 } else { now_ns() };
        if self.store.save_layer(inode, &layer, None, Some(mtime_ns)).unwrap().is_some() {
            contents.wanted.remove(&old.unwrap().bytes);
            contents.wanted.insert(number);
        }
    }

    fn change(&mut self, random: &mut StdRng, contents: &mut Contents) {
        let entries: Vec<Entry> = self.walk(ROOT, "").into_iter().map(|(_, entry)| entry).collect();
        let folders: Vec<i64> =
            entries.iter().filter(|entry| entry.kind == Kind::Folder).map(|entry| entry.id).collect();
        let folder = *[&folders[..], &[ROOT]].concat().choose(random).unwrap();
        let (name, picked) =
            (["a", "b", "c", "a~"][random.random_range(0..4)].as_bytes(), entries.choose(random));
        let replaced = self.store.child(folder, name).unwrap();
        match (random.random_range(0..12), picked) {
            (0, _) => drop(self.store.create(folder, name, Kind::Folder, Attributes::default())),
            (1 | 2, _) | (_, None) => {
                if let Ok(entry) = self.store.create(folder, name, Kind::File, Attributes::default()) {
                    self.write(entry.inode(), contents);
                }
            }
            (3 | 4, Some(entry)) if entry.kind.has_content() => self.write(entry.inode(), contents),
            (5, Some(entry)) => {
                if self.store.remove(entry.parent, &entry.name, entry.kind == Kind::Folder).is_ok() {
                    contents.wanted.remove(&entry.bytes);
                }
            }
            (6, Some(entry)) => {
                let mode = [None, Some(0o644), Some(0o755)][random.random_range(0..3)];
                let attributes =
                    Attributes { mode, mtime_ns: Some(random.random_range(0..9)), ..Attributes::default() };
                self.store.set_attributes(entry, attributes).unwrap();
            }
            (7, Some(entry)) => match self.open.pop() {
                Some(inode) => {
                    if random.random() {
                        self.write(inode, contents);
                    }
                    self.store.remove_writer(Entry::id_of(inode)).unwrap();
                }
                None if entry.kind.has_content() => {
                    self.store.add_writer(entry.id);
                    self.open.push(entry.inode());
                }
                None => {}
            },
            (_, Some(entry)) => {
                let renamed = self.store.rename((entry.parent, &entry.name), (folder, name), true);
                if let (Ok(()), Some(old)) = (renamed, replaced.filter(|old| old.id != entry.id)) {
                    contents.wanted.remove(&old.bytes);
                }
            }
        }
    }

    fn catch_up(&mut self, server: &Server) {
        apply(&mut self.store, server.changes(self.cursor));
        self.cursor = server.journal.len();
        let names: Vec<Name> = server.walk(0, "").into_iter().map(|(_, node)| node).collect();
        if self.store.has_misplaced_work(SPACE).unwrap() {
            self.store.add_tree_page(SPACE, &names).unwrap();
        }
        self.store.sweep(SPACE).unwrap();
        // The user opens every folder.
        for parent in names.iter().filter(|name| name.file.is_none()) {
            let Some(folder) = self.store.by_node(SPACE, parent.node).unwrap() else { continue };
            if folder.listed != Listed::Current {
                let page: Vec<Name> =
                    names.iter().filter(|name| name.parent == parent.node).cloned().collect();
                let started = self.store.tick().unwrap();
                self.store.add_page(SPACE, folder.id, &page).unwrap();
                self.store.finish_listing(folder.id, started).unwrap();
            }
        }
        self.store.sweep(SPACE).unwrap();
    }

    /// Takes the reply to the last commit, or makes one. Only a share of the changes is ready for it.
    fn upload(&mut self, server: &mut Server, random: &mut StdRng, share: f64) {
        if let Some((steps, outcomes)) = self.reply.take() {
            if random.random_bool(share) {
                steps
                    .iter()
                    .zip(&outcomes)
                    .for_each(|(step, outcome)| self.store.record(SPACE, step, outcome).unwrap());
            }
            return;
        }
        self.catch_up(server);
        for entry in self.store.unsent(SPACE).unwrap() {
            if !random.random_bool(share) {
                self.store.rename_instead_of_copy(entry.id).unwrap();
            }
        }
        let mut ready = self.store.unsent(SPACE).unwrap();
        ready.retain(|entry| entry.changes != 0 && random.random_bool(share));
        let snapshot = |entry: &Entry| {
            let layer = self.store.layer_numbers(entry.id).unwrap().into_iter().max().unwrap_or(0);
            let content = holdfast_core::ids::ChunkId::of(&entry.bytes.to_le_bytes()).0;
            (entry.id, Snapshot { inode: entry.inode(), layer, bytes: entry.bytes, content })
        };
        let planning = Planning {
            space: &self.store.space(SPACE).unwrap().unwrap(),
            snapshots: &ready.iter().filter(|entry| entry.has(change::CONTENT)).map(snapshot).collect(),
            refused: &HashSet::new(),
            label: "ann",
            steps_max: random.random_range(1..20),
            hurried_ns: if share < 1.0 { 0 } else { i64::MAX },
        };
        let steps = self
            .store
            .plan(&planning, &ready.iter().map(|entry| entry.id).collect::<Vec<_>>())
            .unwrap()
            .steps;
        let mut after = server.clone();
        let refused = |step: &Step| panic!("{step:?} was refused, in {steps:#?} on {:?}", server.listing());
        let outcomes = steps.iter().map(|step| after.apply(step).unwrap_or_else(|| refused(step))).collect();
        // The commit itself may be lost, too.
        if random.random_bool(share) {
            (*server, self.reply) = (after, Some((steps, outcomes)));
        }
    }
}

fn simulate(seed: u64, count: usize) {
    let (mut random, mut server, mut contents) =
        (StdRng::seed_from_u64(seed), Server::default(), Contents::default());
    let mut mounts: Vec<Mount> = (0..count).map(|_| Mount::new()).collect();
    let uploads = random.random_range(0.05..0.5);
    for _ in 0..150 {
        let mount = &mut mounts[random.random_range(0..count)];
        if random.random_bool(uploads) {
            let before = mount.listing();
            mount.upload(&mut server, &mut random, 0.8);
            assert!(
                count > 1 || mount.listing() == before,
                "seed {seed}: {before:?} became {:?}",
                mount.listing()
            );
        } else {
            mount.change(&mut random, &mut contents);
        }
    }
    let alone = mounts[0].listing();
    for round in 0.. {
        assert!(round < 200, "seed {seed}: {:#?}", mounts.iter().map(Mount::dump).collect::<Vec<_>>());
        for mount in &mut mounts {
            mount.open.drain(..).for_each(|inode| mount.store.remove_writer(Entry::id_of(inode)).unwrap());
            mount.upload(&mut server, &mut random, 1.0);
        }
        if mounts.iter().all(|mount| mount.store.pending().unwrap().0 == 0) {
            break;
        }
    }
    for mount in &mut mounts {
        mount.catch_up(&server);
        assert_eq!(mount.listing(), server.listing(), "seed {seed}");
    }
    assert!(count > 1 || alone == server.listing(), "seed {seed}: {alone:?} became {:?}", server.listing());
    let stored: BTreeSet<u64> = server.listing().into_values().flatten().collect();
    assert!(
        contents.wanted.is_subset(&stored),
        "seed {seed}: {:?} were lost",
        contents.wanted.difference(&stored)
    );
}

fn seeds() -> std::ops::Range<u64> {
    let setting = |name, default| std::env::var(name).map_or(default, |number| number.parse().unwrap());
    let start = setting("HOLDFAST_MOUNT_START", 0);
    start..start + setting("HOLDFAST_MOUNT_SEEDS", 20)
}

#[test]
fn the_server_gets_the_tree_of_a_single_mount_although_replies_are_lost() {
    seeds().for_each(|seed| simulate(seed, 1));
}

#[test]
fn mounts_that_conflict_converge_and_lose_no_edit() {
    seeds().for_each(|seed| simulate(seed, 3));
}
