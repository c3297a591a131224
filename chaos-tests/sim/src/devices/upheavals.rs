//! What happens seldom, among people at work and all the usual faults: directories are unselected, the server refuses a device or
//! is put back from a backup, a device's directory is emptied.

use super::{DEVICES, Device, Report, Turn, World, cluster::Backup, files::Body, names, people::seen};
use holdfast_client_engine::{Dirty, error::Error, state::shown, system::Names};
use holdfast_proto::sync::failure::Code;
use std::collections::BTreeSet;

/// Usual events between two unusual ones, at most; and unusual ones until all settle.
const BETWEEN: u64 = 300;
const IN_A_ROW: usize = 6;

/// From so many names on it is asked whether all of them are to be deleted.
const ASKED_ABOUT: usize = 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Upheaval {
    Unselected,
    OverQuota,
    ReadOnly,
    SetBack,
    Emptied,
}

fn bytes_of((_, body): (Names, Body)) -> Option<Vec<u8>> {
    if let Body::File(bytes) = body { Some(bytes) } else { None }
}

impl World {
    fn happen(&mut self, upheaval: Upheaval, backup: &mut Backup) {
        let at = self.pick();
        match upheaval {
            Upheaval::Unselected => self.change_selection(at),
            Upheaval::OverQuota => self.refuse_or_not(at, Code::Quota),
            Upheaval::ReadOnly => self.refuse_or_not(at, Code::Denied),
            Upheaval::SetBack if self.rng.chance(50) => *backup = self.cluster().back_up(),
            Upheaval::SetBack => self.set_back(backup),
            Upheaval::Emptied if self.rng.chance(30) => self.empty(at),
            Upheaval::Emptied => {}
        }
    }

    fn befall(&mut self, who: &str, what: &str) {
        self.story.tell(who, what);
        self.report.upheavals += 1;
    }

    /// All that people see on a device.
    fn visible(&self, at: usize) -> Vec<(Names, Body)> {
        seen(&self.devices[at].files.state())
    }

    /// Has one more directory be not selected, or all be selected again.
    pub(super) fn change_selection(&mut self, at: usize) {
        // A daemon does that between two passes.
        for _ in 0..BETWEEN {
            if self.devices[at].engine.is_none() && self.devices[at].is_up {
                self.turn(at);
            }
        }
        let mut directories = self.visible(at);
        directories.retain(|(_, body)| matches!(body, Body::Directory(_)));
        if directories.is_empty() || self.rng.chance(30) {
            return self.select_all(at);
        }
        let (names, _) = directories.swap_remove(self.rng.below(directories.len() as u64) as usize);
        self.select(at, &names, false);
    }

    fn select_all(&mut self, at: usize) {
        let unselected = self.devices[at].engine.as_ref().map(|engine| engine.unselected());
        for path in unselected.transpose().expect("the database").unwrap_or_default() {
            self.select(at, &super::names(&path), true);
        }
    }

    fn select(&mut self, at: usize, names: &Names, selected: bool) {
        let select =
            |device: &mut Device| device.engine.as_mut().map(|engine| engine.select(names, selected));
        let done = self.devices[at].unless_killed(select);
        let what = format!("selects {} ({selected}): {done:?}", shown(names));
        match done {
            Some(Some(Ok(()))) => self.befall(DEVICES[at], &what),
            Some(_) | None => self.story.tell(DEVICES[at], &what),
        }
    }

    fn refuse_or_not(&mut self, at: usize, code: Code) {
        let was_refused = self.cluster().refused.remove(DEVICES[at]).is_some();
        if !was_refused {
            self.cluster().refused.insert(DEVICES[at].to_owned(), code);
        }
        self.befall(DEVICES[at], &format!("is refused with {code:?}: {}", !was_refused));
    }

    /// What only the server had since its backup is gone with it. Devices lose nothing by that.
    fn set_back(&mut self, backup: &Backup) {
        // What one has begun to replace on the server's word is beyond any engine.
        for at in 0..DEVICES.len() {
            while self.devices[at].pass.is_some() {
                self.turn(at);
            }
        }
        self.cluster().set_back(backup);
        let mut left = self.cluster().contents.clone();
        left.extend((0..DEVICES.len()).flat_map(|at| self.visible(at)).filter_map(bytes_of));
        self.people().owed.retain(|bytes| left.contains(bytes));
        self.befall("the server", "is set back");
    }

    /// Nothing is deleted for a directory that is found empty, and all of it comes back where that was not meant.
    fn empty(&mut self, at: usize) {
        self.settle();
        let (before, all) = (self.cluster().tree(), self.visible(at));
        if all.len() < ASKED_ABOUT || self.report.violation.is_some() {
            return;
        }
        self.befall(DEVICES[at], "is emptied");
        let device = &mut self.devices[at];
        for (names, _) in all.iter().filter(|(names, _)| names.len() == 1) {
            device.files.state().remove(names).expect("a disk removes");
        }
        device.notify(Dirty::All);
        device.confirms = false;
        let passed = std::iter::repeat_with(|| device.turn()).find(|turn| !matches!(turn, Turn::Goes));
        device.confirms = true;
        if !matches!(passed, Some(Turn::Passed(Err(Error::Unconfirmed(_))))) {
            return self.violate(format!("{} is not asked about {} deletions", DEVICES[at], all.len()));
        }
        device.engine.as_mut().expect("it waits").unite().expect("the database");
        self.settle();
        let after = self.cluster().tree();
        if after != before {
            self.violate(format!("the server had {before:?}, and has {after:?}"));
        }
    }

    /// All is selected again, and nobody is refused.
    pub(super) fn calm_down(&mut self) {
        self.cluster().refused.clear();
        self.end_faults();
        for at in 0..DEVICES.len() {
            // Each comes to rest, also where something has no place.
            self.look(at);
            self.select_all(at);
        }
        self.settle();
    }

    /// Where conflicts leave copies, what nobody took away is in a file, and not merely in an older version.
    fn check_nothing_is_deleted(&mut self) {
        let there: BTreeSet<_> = self.visible(0).into_iter().filter_map(bytes_of).collect();
        let deleted = self.people().owed.difference(&there).next().cloned();
        if let Some(bytes) = deleted {
            self.violate(format!("nobody deleted {}, and it is gone", String::from_utf8_lossy(&bytes)));
        }
    }
}

/// Kinds of runs: one of each upheaval, and one of all.
pub const KINDS: usize = 6;

/// Runs one seed.
pub fn run(seed: u64) -> Report {
    use Upheaval::{Emptied, OverQuota, ReadOnly, SetBack, Unselected};
    let (all, kind) = ([Unselected, OverQuota, ReadOnly, SetBack, Emptied], seed as usize % KINDS);
    // A directory is emptied when all is at rest.
    let upheavals = all.get(kind..=kind).unwrap_or(&all[..4]);
    // Each kind meets every pace, which a seed's last bits choose.
    let mut world = World::new(seed / KINDS as u64 + ((kind as u64) << 32), "copy");
    if seed / KINDS as u64 % 3 == 2 {
        world.let_power_be_cut();
    }
    world.keeps_times = upheavals.contains(&ReadOnly);
    let mut backup = world.cluster().back_up();
    for _ in 0..3 {
        for _ in 0..IN_A_ROW {
            world.change_weather();
            let events = world.rng.below(BETWEEN);
            world.have_events(events);
            if world.report.violation.is_some() {
                return world.report();
            }
            let upheaval = upheavals[world.rng.below(upheavals.len() as u64) as usize];
            world.happen(upheaval, &mut backup);
        }
        world.calm_down();
        if upheavals.contains(&ReadOnly) || upheavals.contains(&SetBack) {
            // Both bring back what a file held before.
            world.cluster().again.clear();
        }
        world.check();
        if !upheavals.contains(&SetBack) {
            world.check_nothing_is_deleted();
        }
    }
    world.report()
}

/// A viewer renames a file and edits it, and the server refuses both.
///
/// # Panics
/// If the edit is lost.
pub fn edit_after_refused_rename() {
    let mut world = World::new(1, "copy");
    let files = world.devices[0].files.clone();
    let write = |path: &str, text: &str| files.state().write_over(&names(path), text.as_bytes());
    write("plan", "the owner's").expect("a disk writes");
    world.settle();
    // Without a network the device sees the rename, and then the edit.
    world.cluster().loss = 100;
    files.state().move_over(&names("plan"), &names("mine")).expect("a disk renames");
    world.devices[0].notify(Dirty::All);
    while matches!(world.devices[0].turn(), Turn::Goes) {}
    write("mine", "the viewer's").expect("a disk writes");
    // No further copy is made under this name: the rename is given up before the edit is safe.
    for day in 1..=5 {
        write(&format!("mine (conflicted copy, desk, 2026-01-0{day})"), "older").expect("a disk writes");
    }
    world.devices[0].notify(Dirty::All);
    world.cluster().refused.insert(DEVICES[0].to_owned(), Code::Denied);
    world.end_faults();
    world.look(0);
    world.look(0);
    let tree = world.devices[0].tree();
    let is_copy = |line: &String| line.starts_with("plan (conflicted") && line.ends_with("=the viewer's");
    assert!(tree.contains(&"plan=the owner's".to_owned()) && tree.iter().any(is_copy), "{tree:?}");
}
