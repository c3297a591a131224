//! What a synced directory says of itself, in `.holdfast`: which one it is, how old, and what of it is not selected.

use super::{ASIDE, Disk, INTERNAL, TMP, TRASH, ensure};
use crate::{
    state::Unselected,
    system::{Directory, Reading, Rename, Stat},
};
use holdfast_core::ids::NodeId;
use std::{
    io::{self, Read},
    sync::atomic::Ordering,
};

/// By what the directory is known again.
const MARK: &[u8] = b"mark";

/// A file that grows by a byte now and then, while the directory is synced.
const AGE: &[u8] = b"age";

/// Which directories are not selected: of each the server's node, or 0, a slash, its path and a zero.
const UNSELECTED: &[u8] = b"unselected";

/// A time in 2001, which every file system can store.
const LONG_AGO_NS: i64 = 1_000_000_000 * 1_000_000_000;

/// Removes a file that may be there.
fn remove(directory: &dyn Directory, name: &[u8]) -> io::Result<()> {
    match directory.remove_file(name) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Writes a small file anew, durably. Where there is no room, or whoever does it is stopped, the old one stays.
fn write(directory: &dyn Directory, name: &[u8], text: &[u8]) -> io::Result<()> {
    let next = [name, b".next"].concat();
    remove(directory, &next)?;
    let file = directory.create(&next)?;
    file.append(text)?;
    file.sync()?;
    let how = if directory.stat(name).is_ok() { Rename::Exchange } else { Rename::Alone };
    directory.rename(&next, directory, name, how)?;
    remove(directory, &next)?;
    directory.sync()
}

impl Disk {
    /// Finds out whether the file system keeps which files may be executed, and whether it has change times.
    ///
    /// # Errors
    /// Where the directory's mark cannot be opened.
    pub fn probe(&self) -> io::Result<()> {
        // It is there though the disk be full.
        let file = self.system.root().enter(INTERNAL)?.open(MARK)?;
        let keeps = |executable| {
            file.mark(executable).is_ok() && file.stat().is_ok_and(|stat| stat.executable == executable)
        };
        let has_modes = keeps(true) && keeps(false);
        self.modeless.store(!has_modes, Ordering::Relaxed);
        // Without a change time, the system reports the modification time in its place. FAT has one only until the file
        // leaves the cache.
        let stays_ahead = file.set_modified(LONG_AGO_NS).is_ok()
            && file.stat().is_ok_and(|stat| stat.ctime_ns > stat.mtime_ns);
        let is_fat = !has_modes && !self.has_lasting_inodes();
        self.has_change_times.store(stays_ahead && !is_fat, Ordering::Relaxed);
        Ok(())
    }

    /// Whether a file that looks unchanged is unchanged. Otherwise a program can hide a write by setting the time back.
    pub fn has_change_times(&self) -> bool {
        self.has_change_times.load(Ordering::Relaxed)
    }

    /// Whether a file may be executed: where the file system does not say so, what was `known` of it stands.
    pub fn executable(&self, stat: &Stat, known: bool) -> bool {
        if self.modeless.load(Ordering::Relaxed) { known } else { stat.executable }
    }

    /// Makes what `hf` keeps here for itself, with a mark by which the directory is known again.
    ///
    /// # Errors
    /// Where it cannot be made.
    pub fn prepare(&self, mark: &str) -> io::Result<()> {
        let root = self.system.root();
        ensure(&*root, INTERNAL)?;
        let internal = root.enter(INTERNAL)?;
        for name in [TMP, ASIDE, TRASH] {
            ensure(&*internal, name)?;
        }
        remove(&*internal, UNSELECTED)?;
        write(&*internal, MARK, mark.as_bytes())?;
        root.sync()
    }

    /// The directories that are not selected, as they were written down here: a database that is put back from a backup may
    /// not know them. `None` where nothing is written down.
    ///
    /// # Errors
    /// Where that cannot be read.
    pub fn unselected(&self) -> io::Result<Option<Unselected>> {
        let file = match self.system.root().enter(INTERNAL)?.open(UNSELECTED) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            file => file?,
        };
        let mut text = Vec::new();
        Reading::new(&*file).read_to_end(&mut text)?;
        let entry = |entry: &[u8]| {
            let slash = entry.iter().position(|byte| *byte == b'/')?;
            let node: u64 = std::str::from_utf8(&entry[..slash]).ok()?.parse().ok()?;
            Some((entry[slash + 1..].to_vec(), (node != 0).then_some(NodeId(node))))
        };
        Ok(Some(text.split(|byte| *byte == 0).filter_map(entry).collect()))
    }

    /// Writes them down, durably.
    ///
    /// # Errors
    /// Where that fails.
    pub fn keep_unselected(&self, unselected: &Unselected) -> io::Result<()> {
        // A full disk has no room for what it says already.
        if self.unselected()?.unwrap_or_default() == *unselected {
            return Ok(());
        }
        let mut text = Vec::new();
        for (path, node) in unselected {
            text.extend_from_slice(format!("{}/", node.map_or(0, |node| node.0)).as_bytes());
            text.extend_from_slice(path);
            text.push(0);
        }
        write(&*self.system.root().enter(INTERNAL)?, UNSELECTED, &text)
    }

    /// Whether it is the directory that was marked so, and still has its name.
    pub fn is_marked(&self, mark: &str) -> bool {
        let text = || {
            let file = self.system.root().enter(INTERNAL)?.open(MARK)?;
            io::read_to_string(Reading::new(&*file))
        };
        self.system.is_there() && text().is_ok_and(|text| text == mark)
    }

    /// When the directory with the mark was made, by which it is told from a copy: both have the same mark. 0 where nobody
    /// knows.
    ///
    /// # Errors
    /// Where it cannot be looked at.
    pub fn born_ns(&self) -> io::Result<i64> {
        Ok(self.own()?.born_ns)
    }

    /// How old the directory is, as far as `hf` has counted. One that was put back as it was, with all that its file system says
    /// of it, is not as old as it had been.
    ///
    /// # Errors
    /// Where it cannot be looked at.
    pub fn age(&self) -> io::Result<u64> {
        match self.system.root().enter(INTERNAL)?.stat(AGE) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(0),
            stat => Ok(stat?.size),
        }
    }

    /// Has it be older than before, durably. How old it is then.
    ///
    /// # Errors
    /// Where that cannot be written.
    pub fn grow(&self) -> io::Result<u64> {
        let (internal, age) = (self.system.root().enter(INTERNAL)?, self.age()?);
        let file = match internal.extend(AGE, age) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => internal.create(AGE)?,
            file => file?,
        };
        file.append(b".")?;
        file.sync()?;
        internal.sync()?;
        Ok(age + 1)
    }

    /// The number of the file system that it is on, which is another one after each start of some systems.
    ///
    /// # Errors
    /// As [`Disk::born_ns`].
    pub fn device(&self) -> io::Result<u64> {
        Ok(self.own()?.device)
    }

    fn own(&self) -> io::Result<Stat> {
        self.system.root().stat(INTERNAL)
    }
}
