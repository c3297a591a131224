//! When a look at the directory counts. People go on while it is looked at: what is seen in the middle of a rename is taken back
//! and looked at again, and so is nothing at all while patterns are being saved.

use super::{Dirty, Engine, ITSELF};
use crate::{
    error::Result,
    ignored::{Ignored, has_patterns},
    scan::{Scanned, scan},
    system::{Class, Names},
};
use std::collections::BTreeSet;

/// Looks in a row that are taken back: people may never stop.
const TAKEN_BACK_MAX: u32 = 4;

/// How long a pattern must be gone until it counts as removed; and the same while somebody has its file open to write to it.
const REMOVED_NS: u64 = 2_000_000_000;
const WRITTEN_NS: u64 = 60_000_000_000;

/// What one look has to know of those before it.
#[derive(Default)]
pub(super) struct Looks {
    taken_back: u32,
    /// The patterns of the last one, and the hash of those of the last one at everything.
    patterns: BTreeSet<String>,
    whole: Option<u64>,
    /// The hash of patterns that lack some of those, and when they were seen first.
    fewer: Option<(u64, i64)>,
}

impl Looks {
    /// Whether `ignored` counts by now. A program that saves the file empties it first, or takes it away, and what is sent in that
    /// moment cannot be called back.
    fn accept(&mut self, ignored: &Ignored, now_ns: i64) -> bool {
        if !self.patterns.is_subset(&ignored.lines) {
            let seen = self.fewer.filter(|(hash, _)| *hash == ignored.hash);
            let (_, since_ns) = *self.fewer.insert(seen.unwrap_or((ignored.hash, now_ns)));
            if now_ns.abs_diff(since_ns) < if ignored.is_written { WRITTEN_NS } else { REMOVED_NS } {
                return false;
            }
        }
        self.fewer = None;
        self.patterns.clone_from(&ignored.lines);
        true
    }
}

impl Engine {
    /// Looks at what is dirty. Whether that counts: else it is dirty still. Only who `can_wait` has it taken back for a rename.
    pub(super) fn look(&mut self, can_wait: bool) -> Result<bool> {
        self.store.keep()?;
        let dirty = std::mem::take(&mut self.dirty);
        let looked = self.look_at(&dirty, can_wait);
        match &looked {
            Ok(true) => self.store.keep()?,
            Ok(false) => {
                self.dirty.join(dirty);
                self.store.undo()?;
            }
            Err(_) => self.dirty.join(dirty),
        }
        looked
    }

    fn look_at(&mut self, dirty: &Dirty, can_wait: bool) -> Result<bool> {
        let (disk, store) = (&self.means.disk, &self.store);
        disk.look_anew();
        // What is ignored is another by now, perhaps.
        let is_of_patterns = |names: &Names| matches!(names.as_slice(), [name] if has_patterns(name));
        let is_whole = match dirty {
            Dirty::Nothing => false,
            Dirty::Some { names, .. } => names.iter().any(is_of_patterns),
            Dirty::All => true,
        };
        let ignored = Ignored::read(disk, (!is_whole).then_some(store))?;
        if !self.looks.accept(&ignored, disk.now_ns()) {
            self.dirty = Dirty::All;
            return Ok(false);
        }
        if is_whole && self.looks.whole != Some(ignored.hash) {
            self.call_back(&ignored)?;
        }
        let Scanned { again, gone } =
            scan(disk, &ignored, store, if is_whole { &Dirty::All } else { dirty })?;
        if can_wait && self.looks.taken_back < TAKEN_BACK_MAX && self.may_be_elsewhere(&gone) {
            self.looks.taken_back += 1;
            return Ok(false);
        }
        self.looks.taken_back = 0;
        self.looks.whole = is_whole.then_some(ignored.hash).or(self.looks.whole);
        again.into_iter().for_each(|names| self.dirty.add(names));
        Ok(true)
    }

    /// Whether what is `gone` may be where something was touched that the look knew nothing of. Taken for deleted and for new, it
    /// would lose its history, its shares and its links.
    fn may_be_elsewhere(&self, gone: &BTreeSet<u64>) -> bool {
        let may_hold = |names: &Names| {
            let is_name = names.last().is_some_and(|name| name != ITSELF);
            let found = is_name.then(|| self.means.disk.glance(names)).flatten();
            found.is_some_and(|stat| stat.class == Class::Directory || gone.contains(&stat.inode))
        };
        !gone.is_empty()
            && match self.driver.touched() {
                Dirty::Nothing => false,
                Dirty::Some { names, directories } => !directories.is_empty() || names.iter().any(may_hold),
                Dirty::All => true,
            }
    }

    /// Has what was removed here while it was ignored come back, where it is not ignored any more. What could not be
    /// synced is tried again: it may have waited for that.
    fn call_back(&self, ignored: &Ignored) -> Result<()> {
        self.store.retry()?;
        self.store.each_let_gone(|id| {
            let names = self.store.remote_names(id)?;
            let is_directory = self.store.remote(id)?.is_some_and(|remote| remote.file.is_none());
            if names.is_some_and(|names| !ignored.has(&names, is_directory)) && !self.store.is_hidden(id)? {
                self.store.mark(id)?;
            }
            Ok(())
        })
    }
}
