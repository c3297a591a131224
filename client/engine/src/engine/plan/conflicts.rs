//! Conflicts that no merge decides: those that wait for somebody, and those that are too large.

use crate::engine::Engine;
use crate::{
    error::{Error, Result, plain},
    git,
    state::shown,
    system::Names,
};
use holdfast_client_sync::{Base, Id, Side, conflicted};
use serde::{Deserialize, Serialize};
use std::io::ErrorKind;

/// Why a file is not synced that both sides changed. Released versions of `hf` compare this text, so it must not change.
pub const HELD: &str = "both sides changed it: \"hf conflicts resolve\"";

/// Names that are tried for a copy.
const NAMES_TRIED: u32 = 1000;

/// Whose bytes a file is to have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Keep {
    /// This device's: the server's become an older version.
    Mine,
    /// The server's: this device's go to the local trash.
    Theirs,
    /// The server's, and beside it this device's as a conflicted copy.
    Both,
}

impl Engine {
    /// Files that both sides changed, and that somebody has to decide about.
    ///
    /// # Errors
    /// Where the database cannot be read.
    pub fn conflicts(&self) -> Result<Vec<String>> {
        let held = self.store.left()?.into_iter().filter(|(_, why)| why == HELD);
        held.map(|(id, _)| self.called(id)).collect()
    }

    /// Conflicted copies, as far as lists go.
    ///
    /// # Errors
    /// Where the database cannot be read.
    pub fn copies(&self) -> Result<Vec<String>> {
        self.store.copies()
    }

    /// Decides about a file that both sides changed.
    ///
    /// # Errors
    /// Where there is no such conflict, and where a copy cannot be made.
    pub fn resolve(&mut self, names: &[Vec<u8>], keep: Keep) -> Result<()> {
        let Some(at) = self.store.local_named(names)? else {
            return plain(format!("{} was not found in the synced folder", shown(names)));
        };
        if self.store.why(at)?.as_deref() != Some(HELD) {
            return plain(format!(
                "{} has no conflict: \"hf conflicts\" lists the files that have one",
                shown(names)
            ));
        }
        let (here, there) = (self.store.local(at)?, self.store.seen(at)?.unwrap_or_default());
        let (Some(here), Some(there)) = (here.and_then(|local| local.node()), there) else {
            return plain(format!("{} has just changed: check it and try again", shown(names)));
        };
        self.set_aside(names, keep)?;
        // What both are said to have had is what the one has that gives way.
        let kind = if keep == Keep::Mine { there.kind } else { here.kind };
        let base = self.store.base(at)?.unwrap_or_default();
        self.store.set_base(at, Some(&Base { kind: Some(kind), ..base }))?;
        self.store.mark(at)?;
        self.store.keep()
    }

    /// Makes a copy of what is about to be replaced.
    fn set_aside(&mut self, names: &[Vec<u8>], keep: Keep) -> Result<()> {
        let failed = |error| Error::File(shown(names), error);
        match keep {
            Keep::Mine => Ok(()),
            Keep::Theirs => self.means.disk.copy_to_trash(names).map_err(failed),
            Keep::Both => self.make_copy(names).map(drop),
        }
    }

    /// Makes a conflicted copy of a file, and returns its path.
    pub(in crate::engine) fn make_copy(&mut self, names: &[Vec<u8>]) -> Result<Names> {
        let free = self.place_for_copy(names, false)?;
        self.means.disk.copy(names, &free).map_err(|error| Error::File(shown(names), error))?;
        self.dirty.add(free.clone());
        Ok(free)
    }

    /// Has a large new directory be a conflicted copy that would become one with a directory that got its name elsewhere: to join
    /// them takes all that is in it into one merge. Whether there was one.
    pub(in crate::engine) fn keep_apart(&mut self) -> Result<bool> {
        for moved in self.store.moved_there()? {
            let Some(names) = self.store.remote_names(moved)? else { continue };
            let Some(rival @ Id::Fresh(_)) = self.store.local_named(&names)? else { continue };
            let mut size = 0;
            self.store.each_lacking(Side::Local, rival, |_| {
                size += 1;
                Ok(())
            })?;
            let free = self.place_for_copy(&names, true)?;
            if size <= self.pace.part || self.would_show(&names, &free) {
                continue;
            }
            match self.means.disk.relocate(&names, &free) {
                // Somebody else may have been there meanwhile.
                Err(error) if ![ErrorKind::NotFound, ErrorKind::AlreadyExists].contains(&error.kind()) => {
                    tracing::warn!(%error, path = shown(&names), "cannot rename a folder to a conflicted copy");
                }
                Ok(_) | Err(_) => {
                    self.dirty.add(names);
                    self.dirty.add(free);
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Gives the conflicted copy of a git reference a name that git accepts. Each path is tried once, because the server may
    /// refuse the rename, which takes it back.
    pub(in crate::engine) fn rename_git_copy(&mut self, path: Names) {
        let Some((name, above)) = path.split_last() else { return };
        let goal = |number| [above, &[git::reference_name(name, number)]].concat();
        let free = (1..NAMES_TRIED).map(goal).find(|goal| !self.means.disk.is_taken(goal));
        let tried = (path.clone(), free.clone());
        let Some(goal) = free.filter(|_| self.retries.renamed_git_copies.insert(tried)) else { return };
        match self.means.disk.relocate(&path, &goal) {
            Ok(_) => [path, goal].into_iter().for_each(|names| self.dirty.add(names)),
            Err(error) => {
                tracing::warn!(%error, path = shown(&path), "cannot rename the copy of a git reference")
            }
        }
    }

    /// Where nothing is, and a conflicted copy of something may be.
    pub(in crate::engine) fn place_for_copy(&self, names: &[Vec<u8>], is_directory: bool) -> Result<Names> {
        let Some((name, above)) = names.split_last() else {
            return plain("the synced folder itself cannot have a conflicted copy");
        };
        let label = self.label();
        let place = |number| -> Names {
            above.iter().cloned().chain([conflicted(name, is_directory, &label, number)]).collect()
        };
        let free = (1..NAMES_TRIED).map(place).find(|place| matches!(self.means.disk.stat(place), Ok(None)));
        free.map_or_else(|| plain("the file has too many conflicted copies: delete some of them"), Ok)
    }

    /// What the names of conflicted copies say of who made them.
    pub(in crate::engine) fn label(&self) -> String {
        format!("{}, {}", self.means.api.copy_author(), self.means.disk.today())
    }
}
