//! A device whose disk does not tell upper from lower case, nor one form of an accented letter from another, among others that
//! do: what is called so much alike elsewhere is not
//! mixed up there, and a name that is spelled otherwise is spelled so everywhere.

use super::{DEVICES, Report, World, names};
use std::fmt::Debug;

/// The device with that disk, and one that tells all names apart.
const FOLDS: usize = 0;
const TELLS: usize = 1;

/// So often all devices look, until all of them have what they can have.
const ROUNDS: usize = 4;

impl World {
    fn put(&mut self, at: usize, path: &str, text: &str) {
        self.devices[at].files.state().write_over(&names(path), text.as_bytes()).expect("a disk writes");
    }

    fn spell(&mut self, at: usize, from: &str, to: &str) {
        self.devices[at].files.state().move_over(&names(from), &names(to)).expect("a disk renames");
    }

    /// What all agree about, and what the one device has of it.
    fn compare<Line: Debug>(&mut self, server: &[Line], here: &[Line])
    where
        String: PartialEq<Line>,
    {
        // Whoever cannot have something tries again each time: that it comes to rest is not what is waited for.
        for at in (0..ROUNDS).flat_map(|_| 0..DEVICES.len()) {
            self.look(at);
        }
        let there = self.cluster().tree();
        if there != server || self.devices[TELLS].tree() != server {
            self.violate(format!("the server has {there:?}, and not {server:?}"));
        }
        let found = self.devices[FOLDS].tree();
        if found != here {
            self.violate(format!("{} has {found:?}, and not {here:?}", DEVICES[FOLDS]));
        }
    }

    fn spell_all(&mut self) {
        self.devices[TELLS].files.state().add_directory(&names("d")).expect("a disk makes it");
        self.put(TELLS, "Plan", "first");
        self.put(TELLS, "d/in", "inside");
        self.compare(&["Plan=first", "d/", "d/in=inside"], &["Plan=first", "d/", "d/in=inside"]);
        // Twins, of a file and of a directory.
        self.put(TELLS, "plan", "second");
        self.devices[TELLS].files.state().add_directory(&names("D")).expect("a disk makes it");
        self.put(TELLS, "D/in", "of the other");
        let all = ["D/", "D/in=of the other", "Plan=first", "d/", "d/in=inside", "plan=second"];
        self.compare(&all, &["Plan=first", "d/", "d/in=inside"]);
        self.put(FOLDS, "Plan", "third");
        let all = ["D/", "D/in=of the other", "Plan=third", "d/", "d/in=inside", "plan=second"];
        self.compare(&all, &["Plan=third", "d/", "d/in=inside"]);
        // What has no place is fetched once to find that out, and not each time that it is tried.
        let fetched = self.cluster().fetched.get(b"D/in".as_slice()).copied();
        if fetched.is_none_or(|times| times >= DEVICES.len()) {
            self.violate(format!("a file without a place was fetched: {fetched:?}"));
        }
        // When one goes, the other has room.
        self.devices[TELLS].files.state().remove(&names("Plan")).expect("a disk removes");
        self.devices[TELLS].files.state().remove(&names("D")).expect("a disk removes");
        let all = ["d/", "d/in=inside", "plan=second"];
        self.compare(&all, &all);
        // A letter whose capital is two, or another in Turkey, does not hide that the rest is folded.
        for [first, twin] in [
            ["Stra\u{df}e", "stra\u{df}e"],
            ["10\u{b5}M", "10\u{b5}m"],
            ["\u{130}z", "\u{130}Z"],
            ["\u{131}Z", "\u{131}z"],
        ] {
            let with = |names: &[&str]| {
                let mut all: Vec<String> = all.iter().map(|line| (*line).to_owned()).collect();
                all.extend(names.iter().map(|name| format!("{name}={name}")));
                all.sort();
                all
            };
            self.put(TELLS, first, first);
            self.compare(&with(&[first]), &with(&[first]));
            self.put(TELLS, twin, twin);
            self.compare(&with(&[first, twin]), &with(&[first]));
            self.devices[TELLS].files.state().remove(&names(twin)).expect("a disk removes");
            self.compare(&with(&[first]), &with(&[first]));
            self.spell(FOLDS, first, twin);
            self.put(FOLDS, twin, twin);
            self.compare(&with(&[twin]), &with(&[twin]));
            self.devices[TELLS].files.state().remove(&names(twin)).expect("a disk removes");
        }
        self.compare(&all, &all);
        // An accented letter, and a letter and its accent.
        self.put(TELLS, "\u{e9}t\u{e9}", "one");
        let all = ["d/", "d/in=inside", "plan=second", "\u{e9}t\u{e9}=one"];
        self.compare(&all, &all);
        self.put(TELLS, "e\u{301}te\u{301}", "other");
        let both = ["d/", "d/in=inside", "e\u{301}te\u{301}=other", "plan=second", "\u{e9}t\u{e9}=one"];
        self.compare(&both, &all);
        for name in ["\u{e9}t\u{e9}", "e\u{301}te\u{301}"] {
            self.devices[TELLS].files.state().remove(&names(name)).expect("a disk removes");
        }
        self.compare(&["d/", "d/in=inside", "plan=second"], &["d/", "d/in=inside", "plan=second"]);
        for (at, file, directory) in [(TELLS, "PLAN", "D"), (FOLDS, "Plan", "d")] {
            let (before, above) = if at == TELLS { ("plan", "d") } else { ("PLAN", "D") };
            self.spell(at, before, file);
            self.spell(at, above, directory);
            let mut all =
                [format!("{directory}/"), format!("{directory}/in=inside"), format!("{file}=second")];
            all.sort();
            let all = all.each_ref().map(String::as_str);
            self.compare(&all, &all);
        }
    }
}

/// Runs one seed.
pub fn run(seed: u64) -> Report {
    let mut world = World::new(seed, "copy");
    world.devices[FOLDS].files.state().folds = true;
    world.spell_all();
    world.report()
}
