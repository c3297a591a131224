//! A device returns: its share ended and was renewed, or its home folder was restored from a backup. Nothing that it did
//! meanwhile reaches the server without an answer, and nothing old comes back. It is killed and loses calls as it catches up.

use super::{DEVICES, MARK, Report, TURNS_MAX, Turn, World, difference, files::Body, names, people::seen};
use holdfast_client_engine::{
    Dirty, Passed,
    disk::{Disk, INTERNAL},
    error::Error,
    question::QuestionKind,
};
use std::sync::Arc;

/// The device that stays, and the one that returns.
const OWNER: usize = 0;
const RETURNING: usize = 1;

const FOLDERS: [&str; 4] = ["a", "a/deep", "b", "c"];
const FILES: [&str; 8] = ["one", "two", "a/one", "a/two", "a/deep/one", "b/one", "b/two", "c/one"];

const NOTE: &str = "a private note";

/// Kinds of runs: three answers to a renewed share, three states of a restored folder's database, and a restore from the trash.
pub const KINDS: u64 = 7;

impl World {
    fn write_text(&self, at: usize, path: &str, text: &str) {
        let mut state = self.devices[at].files.state();
        state.sleep(3_000_000_000);
        state.write_over(&names(path), text.as_bytes()).expect("a disk writes");
    }

    /// Edits, deletes and renames some files and folders. Some steps find their file gone.
    fn tidy_up(&mut self, at: usize) {
        for step in 0..2 + self.rng.below(5) {
            let file = names(FILES[self.rng.below(FILES.len() as u64) as usize]);
            let folder = names(FOLDERS[self.rng.below(FOLDERS.len() as u64) as usize]);
            let new = format!("tidied {at} {step}");
            let mut state = self.devices[at].files.state();
            state.sleep(3_000_000_000);
            let _gone = match self.rng.below(5) {
                0 => state.write_over(&file, new.as_bytes()),
                1 => state.remove(&file),
                2 => state.move_over(&file, &names(&new)),
                3 => state.move_over(&folder, &names(&new)),
                _ => state.remove(&folder),
            };
        }
    }

    /// Runs the returning device with lost calls and kills. It is left stopped, without faults.
    fn stumble(&mut self) {
        self.cluster().loss = 5;
        for _ in 0..self.rng.below(6) {
            self.devices[RETURNING].files.state().weather.fuse = Some(self.rng.below(150));
            self.run_until_stopped();
        }
        self.devices[RETURNING].kill();
        self.end_faults();
    }

    /// Runs some passes of the returning device. Returns the error that ended them.
    fn run_until_stopped(&mut self) -> Option<Error> {
        let device = &mut self.devices[RETURNING];
        device.notify(Dirty::All);
        for _ in 0..TURNS_MAX {
            match device.turn() {
                Turn::Goes | Turn::Passed(Ok(Passed::Again)) => {}
                Turn::Killed | Turn::Passed(Ok(Passed::Done)) => break,
                Turn::Passed(Err(error)) => return Some(error),
            }
        }
        None
    }

    fn expect_server(&mut self, wanted: &[String], when: &str) {
        let tree = self.cluster().tree();
        if tree != wanted {
            self.violate(format!("{when}, the server {}", difference(&tree, wanted)));
        }
    }

    /// `sends` is the guest's answer; `None` if the guest changes nothing. With `is_off`, its device never sees a refusal.
    fn renew_share(&mut self, sends: Option<bool>, is_off: bool) {
        let guest = DEVICES[RETURNING];
        self.cluster().unshared.insert(guest.to_owned());
        self.devices[RETURNING].confirms = false;
        if is_off {
            self.devices[RETURNING].kill();
        } else if self.run_until_stopped().is_none() {
            return self.violate("the guest syncs without a share".to_owned());
        }
        if sends.is_some() {
            self.tidy_up(RETURNING);
            self.write_text(RETURNING, "note", NOTE);
        }
        if sends != Some(true) {
            self.tidy_up(OWNER);
            self.look(OWNER);
        }
        let (owners, guests) = (self.cluster().tree(), self.devices[RETURNING].tree());
        self.devices[RETURNING].kill();
        self.cluster().unshared.clear();
        self.cluster().grants.insert(guest.to_owned(), 2);
        self.stumble();
        let stopped = self.run_until_stopped();
        let asks =
            matches!(&stopped, Some(Error::Unconfirmed(asked)) if asked.kind == QuestionKind::AccessRestored);
        if asks != sends.is_some() {
            return self
                .violate(format!("the guest's answer is {sends:?}, and its pass ends with {stopped:?}"));
        }
        self.expect_server(&owners, "before any answer");
        match (sends, &mut self.devices[RETURNING].engine) {
            (Some(true), Some(engine)) => engine.confirm(),
            (Some(false), Some(engine)) => engine.undo().expect("the files move"),
            (None, _) | (_, None) => {}
        }
        self.devices[RETURNING].confirms = true;
        self.settle();
        self.expect_server(if sends == Some(true) { &guests } else { &owners }, "in the end");
        if sends.is_some() && !self.files().iter().any(|(_, bytes)| bytes == NOTE.as_bytes()) {
            self.violate("the guest's note is lost".to_owned());
        }
    }

    /// A deleted folder returns with the same nodes, while the device has applied none, some or all of the deletion.
    fn restore_from_trash(&mut self) {
        let before = self.cluster().tree();
        let nodes = self.cluster().nodes();
        self.devices[OWNER].files.state().remove(&names("a")).expect("a disk removes");
        self.look(OWNER);
        self.stumble();
        for path in FILES.into_iter().filter(|path| path.starts_with("a/")) {
            let is_back = self.cluster().undelete(path, nodes[path]);
            if !is_back {
                return self.violate(format!("{path} cannot be restored"));
            }
        }
        self.stumble();
        self.settle();
        self.expect_server(&before, "after the restore from the trash");
    }

    /// Restores the folder with new inodes. Its database stays current (0), is restored too (1), or is lost (2).
    fn restore_home(&mut self, database: u64) {
        let mut backup = seen(&self.devices[RETURNING].files.state());
        backup.sort_by_key(|(names, _)| names.len());
        self.devices[RETURNING].remember();
        self.tidy_up(OWNER);
        self.settle();
        let device = &mut self.devices[RETURNING];
        device.kill();
        if database > 0 {
            for path in device.database().into_iter().chain([device.trees.with_extension("db-shm")]) {
                let _absent = std::fs::remove_file(path);
            }
        }
        for (path, bytes) in device.older.iter().filter(|_| database == 1) {
            std::fs::write(path, bytes).expect("it is written");
        }
        let files = device.files.clone();
        let present = seen(&files.state());
        for (names, _) in present.iter().filter(|(names, _)| names.len() == 1) {
            files.state().remove(names).expect("a disk removes");
        }
        files.state().remove(&[INTERNAL.to_vec()]).expect("a disk removes");
        files.state().sleep(7_000_000_000);
        Disk::new(Arc::new(files.clone())).prepare(MARK).expect("a disk");
        for (names, body) in backup {
            let written = match body {
                Body::Directory(_) => files.state().add_directory(&names),
                Body::File(bytes) => files.state().write_over(&names, &bytes),
                Body::Link(target) => files.state().add_link(&names, &target),
            };
            written.expect("a disk writes");
        }
        self.write_text(RETURNING, "note", NOTE);
        files.state().sleep(7_000_000_000);
        let mut wanted = self.cluster().tree();
        wanted.push(format!("note={NOTE}"));
        wanted.sort();
        self.stumble();
        self.settle();
        self.expect_server(&wanted, "after the restore");
        // A file that is copied in later is meant to be there, whatever the history holds.
        let first = FILES[0];
        self.write_text(RETURNING, first, first);
        self.settle();
        self.cluster().again.clear();
        if !self.cluster().tree().contains(&format!("{first}={first}")) {
            self.violate("a file that was put back on purpose is not on the server".to_owned());
        }
    }
}

/// Runs one seed.
pub fn run(seed: u64) -> Report {
    // Each kind meets every pace, which a seed's last bits choose.
    let mut world = World::new(seed / KINDS, "copy");
    // Without birth times, a renamed folder is not always recognized, and then the history has no rename.
    world.devices.iter().for_each(|device| device.files.state().knows_births = true);
    for folder in FOLDERS {
        world.devices[OWNER].files.state().add_directory(&names(folder)).expect("a disk writes");
    }
    FILES.into_iter().for_each(|file| world.write_text(OWNER, file, file));
    world.cluster().grants.insert(DEVICES[RETURNING].to_owned(), 1);
    world.settle();
    let is_off = (seed / KINDS).is_multiple_of(3);
    match seed % KINDS {
        0 => world.renew_share(None, is_off),
        1 => world.renew_share(Some(false), is_off),
        2 => world.renew_share(Some(true), is_off),
        3 => world.restore_from_trash(),
        kind => world.restore_home(kind - 4),
    }
    if world.report.violation.is_none() {
        world.check();
    }
    world.report()
}
