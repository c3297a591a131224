//! When a look at the directory counts. People go on while it is looked at: a look is taken back, and made again, that may have seen
//! the middle of a rename, or that went by other patterns than there are by now.

use crate::engine::{Dirty, Engine, ITSELF};
use crate::{
    disk::UNTIL_CLOSED,
    error::Result,
    ignored::has_patterns,
    scan::{Scanned, Seen, scan},
    system::{Class, Names},
};
use std::collections::BTreeSet;

/// Looks in a row that are taken back for renames: people may never stop.
const TAKEN_BACK_MAX: u32 = 4;

impl Engine {
    /// Looks at what is dirty. Whether that counts: else it is dirty still. Only who `can_wait` has it taken back for a rename.
    pub(in crate::engine) fn look(&mut self, can_wait: bool) -> Result<bool> {
        if may_touch_patterns(&self.dirty) && !self.follow_patterns()? {
            return Ok(false);
        }
        if self.dirty == Dirty::All {
            self.rescue_retired()?;
        }
        // Before the scan a written file is known by its old name, and after it by its new one.
        self.distrust_written()?;
        self.store.keep()?;
        if self.retries.taken_back > 0 {
            // Renames that happened while the server was asked would take this look back too.
            self.dirty.join(self.driver.touched());
        }
        let dirty = std::mem::take(&mut self.dirty);
        let looked = self.look_at(&dirty, can_wait);
        match &looked {
            Ok(true) => {
                self.distrust_written()?;
                if dirty != Dirty::Nothing {
                    // The event may have been the closing of a file.
                    self.store.retry_for(UNTIL_CLOSED)?;
                }
                self.store.keep()?;
                self.written.clear();
                self.renames.clear();
                self.has_scanned = true;
            }
            Ok(false) => {
                self.dirty.join(dirty);
                self.store.undo()?;
            }
            Err(_) => self.dirty.join(dirty),
        }
        looked
    }

    fn look_at(&mut self, dirty: &Dirty, can_wait: bool) -> Result<bool> {
        let disk = &self.means.disk;
        disk.look_anew();
        self.recently_deleted.expire(disk.now_ns());
        let Scanned { again, gone, deleted, ignore_files, git_copies } = scan(
            disk,
            &self.in_force.ignored,
            &self.recently_deleted,
            &self.store,
            dirty,
            Seen { is_first: !self.has_scanned, renames: &self.renames },
        )?;
        ignore_files.iter().for_each(|path| self.in_force.files.add(path));
        if self.in_force.others(disk)?.is_some() {
            self.dirty = Dirty::All;
            return Ok(false);
        }
        if can_wait && self.retries.taken_back < TAKEN_BACK_MAX && self.may_be_elsewhere(&gone) {
            self.retries.taken_back += 1;
            return Ok(false);
        }
        self.retries.taken_back = 0;
        self.recently_deleted.add(deleted, disk.now_ns());
        git_copies.into_iter().for_each(|path| self.rename_git_copy(path));
        again.into_iter().for_each(|names| self.dirty.add(names));
        Ok(true)
    }

    /// Whether what is `gone` may be where something was touched that the look knew nothing of. Taken for deleted and for new, it
    /// would lose its history, its shares and its links.
    fn may_be_elsewhere(&self, gone: &BTreeSet<u64>) -> bool {
        let may_hold = |names: &Names| {
            let is_name = names.last().is_some_and(|name| name != ITSELF);
            let found = is_name.then(|| self.means.disk.glance(names)).flatten();
            found.is_some_and(|stat| match stat.class {
                // Builds make such directories all the time.
                Class::Directory => !self.in_force.ignored.has(names, true),
                Class::File | Class::Link | Class::Other => gone.contains(&stat.inode),
            })
        };
        !gone.is_empty()
            && match self.driver.touched() {
                Dirty::Nothing => false,
                Dirty::Some { names, directories } => !directories.is_empty() || names.iter().any(may_hold),
                Dirty::All => true,
            }
    }
}

/// Whether what is ignored may be something else after this.
fn may_touch_patterns(dirty: &Dirty) -> bool {
    let is_of_patterns = |names: &Names| names.last().is_some_and(|name| has_patterns(name));
    match dirty {
        Dirty::Nothing => false,
        Dirty::Some { names, directories } => {
            names.iter().any(is_of_patterns) || directories.contains(&Names::new())
        }
        Dirty::All => true,
    }
}
