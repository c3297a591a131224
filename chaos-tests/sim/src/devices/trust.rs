//! Disks that cannot be trusted, and files that stay open.
//!
//! Shares, links and history belong to a node on the server. So a node must never come to hold another person's document,
//! and a document that is only renamed must keep its node. Every byte that a program writes must reach the server.

pub use super::files::Lie;
use super::{Report, World, files::Files, names};
use holdfast_core::ids::NodeId;
use std::collections::BTreeMap;

const LAPTOP: usize = 0;
const DESK: usize = 1;
const DEEDS: usize = 12;
const CLIENTS: usize = 4;

/// All documents are unpacked from archives, with the same size and this time.
const UNPACKED_NS: i64 = 1_700_000_000_000_000_000;

/// The flaw of the laptop's disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    ReusedNumbers,
    UnstableNumbers,
    NoChangeTimes,
    OpenFiles,
}

struct Run {
    world: World,
    laptop: Files,
    /// The folder of each client, who has one document in it. The document begins with the client's number.
    folders: Vec<(String, u32)>,
    /// The client to whom each node belongs.
    owners: BTreeMap<NodeId, u32>,
    /// The last text of each document, and every row of a log.
    owed: BTreeMap<String, String>,
    next: u32,
}

impl Run {
    fn number(&mut self) -> u32 {
        self.next += 1;
        self.next
    }

    fn document(&self, at: usize) -> String {
        format!("{}/contract", self.folders[at].0)
    }

    /// Writes a client's document without a trace in its size or time.
    fn write(&mut self, at: usize, is_new: bool) {
        let (path, client) = (names(&self.document(at)), self.folders[at].1);
        let text = format!("{client:03}-{:03}", self.number());
        let mut disk = self.laptop.state();
        let written = if is_new {
            disk.write_over(&path, text.as_bytes())
        } else {
            disk.write_into(&path, text.as_bytes(), false)
        };
        written.and_then(|()| disk.set_time_to(&path, UNPACKED_NS)).expect("a disk writes");
        if let Some(engine) = &mut self.world.devices[LAPTOP].engine {
            engine.written.extend(engine.needs_reported_writes().then_some(path));
        }
        self.owed.insert(format!("client {client}"), text);
    }

    fn add_client(&mut self) {
        let client = self.number();
        self.folders.push((format!("folder{client}"), client));
        self.laptop.state().add_directory(&names(&format!("folder{client}"))).expect("a disk writes");
        // Every client's folder begins as a copy of the same template.
        let template = names(&format!("folder{client}/template"));
        let has_change_times = self.laptop.state().has_change_times;
        if has_change_times {
            self.laptop.state().write_over(&template, b"template").expect("a disk writes");
            self.laptop.state().set_time_to(&template, UNPACKED_NS).expect("a disk writes");
        }
        self.write(self.folders.len() - 1, true);
    }

    /// The new client's folder and document get the inode numbers of the deleted ones.
    fn replace_client(&mut self, at: usize) {
        let (folder, client) = self.folders.remove(at);
        self.laptop.state().remove(&names(&folder)).expect("a disk removes");
        self.owed.remove(&format!("client {client}"));
        self.add_client();
    }

    fn rename_folder(&mut self, at: usize) {
        let name = format!("renamed{}", self.number());
        let (before, node) = (self.folders[at].0.clone(), self.node_of(&self.folders[at].0));
        self.laptop.state().move_over(&names(&before), &names(&name)).expect("a disk renames");
        self.world.settle();
        if self.node_of(&name) != node {
            self.world.violate(format!("{before} has lost its node by a rename"));
        }
        self.folders[at].0 = name;
    }

    fn node_of(&self, folder: &str) -> Option<NodeId> {
        let nodes = self.world.cluster().nodes();
        nodes.get(folder).or(nodes.get(&format!("{folder}/"))).copied()
    }

    fn remount(&mut self) {
        self.world.devices[LAPTOP].kill();
        self.laptop.state().numbering = Some(self.world.rng.below(8));
    }

    /// A colleague replaces or deletes a file on the desk.
    fn interfere(&mut self, path: &str) {
        let (desk, text) = (self.world.devices[DESK].files.clone(), format!("{}", self.number()));
        let done = match self.world.rng.chance(50) {
            true => desk.state().write_over(&names(path), text.as_bytes()),
            false => desk.state().remove(&names(path)),
        };
        done.expect("the desk has the file");
        self.world.look(DESK);
    }

    /// The colleague's change arrives before the close of the laptop's hidden write is reported.
    fn write_unreported(&mut self) {
        let (path, text) = (format!("vault{}", self.number()), format!("late{:03}", self.number()));
        self.laptop.state().write_over(&names(&path), b"earlier").expect("a disk writes");
        self.laptop.state().set_time_to(&names(&path), UNPACKED_NS).expect("a disk writes");
        self.world.settle();
        self.laptop.state().write_into(&names(&path), text.as_bytes(), false).expect("a disk writes");
        self.laptop.state().set_time_to(&names(&path), UNPACKED_NS).expect("a disk writes");
        self.interfere(&path);
        self.owed.insert(path, text);
    }

    fn keep_log(&mut self) {
        let path = format!("log{}", self.number());
        self.laptop.state().write_over(&names(&path), b"rows").expect("a disk writes");
        let handle = self.laptop.state().open_to_write(&names(&path)).expect("it is there");
        self.world.settle_with_patience();
        self.interfere(&path);
        for _ in 0..=self.world.rng.below(3) {
            self.world.settle_with_patience();
            if self.world.rng.chance(30) {
                self.world.devices[LAPTOP].kill();
            }
            let row = format!("row{:03}", self.number());
            self.laptop.state().append_to(handle, row.as_bytes()).expect("a disk writes");
            self.owed.insert(row.clone(), row);
        }
        self.laptop.state().close(handle).expect("it is open");
    }

    fn check(&mut self) {
        self.world.settle();
        let tree = self.world.cluster().tree();
        for (at, (folder, client)) in self.folders.clone().into_iter().enumerate() {
            for path in [folder, self.document(at)] {
                let Some(node) = self.node_of(&path) else {
                    return self.world.violate(format!("lost: the server lacks {path}"));
                };
                let owner = *self.owners.entry(node).or_insert(client);
                if owner != client {
                    self.world.violate(format!("mistaken: {path} has the node of client {owner}"));
                }
            }
        }
        if let Some(lost) = self.owed.values().find(|text| !tree.iter().any(|line| line.contains(*text))) {
            self.world.violate(format!("lost: {lost} is not in {tree:?}"));
        }
    }
}

impl World {
    /// A file that was written to a moment ago, and is open, is read only after a while.
    fn settle_with_patience(&mut self) {
        self.devices[LAPTOP].files.state().sleep(20_000_000_000);
        self.settle();
    }
}

/// Runs one seed. With `plants`, the disk also tells the lie that hides its fault.
pub fn run(seed: u64, fault: Fault, plants: bool) -> Report {
    let mut world = World::new(seed, "copy");
    let laptop = world.devices[LAPTOP].files.clone();
    let (knows_writers, lie) = match fault {
        Fault::ReusedNumbers => (true, Lie::NumbersAreUnique),
        Fault::UnstableNumbers => (true, Lie::NumbersLast),
        Fault::NoChangeTimes => (true, Lie::HasChangeTimes),
        Fault::OpenFiles => (plants || world.rng.chance(50), Lie::NobodyWrites),
    };
    let mut disk = laptop.state();
    (disk.knows_writers, disk.lie) = (knows_writers, plants.then_some(lie));
    disk.has_change_times = fault != Fault::NoChangeTimes;
    disk.numbering = (fault == Fault::UnstableNumbers).then_some(0);
    drop(disk);
    let mut run =
        Run { world, laptop, folders: Vec::new(), owners: BTreeMap::new(), owed: BTreeMap::new(), next: 0 };
    (0..CLIENTS).for_each(|_| run.add_client());
    run.check();
    for _ in 0..DEEDS {
        let at = run.world.rng.below(CLIENTS as u64) as usize;
        match (run.world.rng.below(6), fault) {
            (0, _) => run.rename_folder(at),
            (1, _) => run.write(at, false),
            (2, _) | (_, Fault::ReusedNumbers) => run.replace_client(at),
            (_, Fault::UnstableNumbers) => run.remount(),
            (_, Fault::NoChangeTimes) => run.write_unreported(),
            (_, Fault::OpenFiles) => run.keep_log(),
        }
        run.check();
        if run.world.report.violation.is_some() {
            break;
        }
    }
    run.world.report()
}
