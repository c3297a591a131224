//! Directories that are not selected: what is in them is taken off the disk, and put back when they are selected again.

use crate::engine::{Dirty, Engine};
use crate::{
    disk::{ALONE, Disk},
    error::{Error, Result, at, plain},
    look::Looked,
    state::{Local, Unselected, names_in, shown},
    store::{Doing, Store},
    system::{Class, Names},
};
use holdfast_client_sync::{Id, Side};
use holdfast_core::ids::NodeId;
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    io,
};

/// Why something stays that is where nothing is selected.
const UNSYNCED: &str = "changed inside an unselected folder: run \"hf sync select\" with that folder's current \
    name, or move this item out of it";

/// Whether a directory is among others: it may have got another name since, or have become another node of the server's.
fn is_among(others: &Unselected, path: &[u8], node: Option<NodeId>) -> bool {
    others.contains_key(path) || node.is_some() && others.values().any(|other| *other == node)
}

/// Has the database know what is not selected, as the directory says it: one that is put back from a backup may be wrong, and
/// would take for deleted what is not to be here.
pub(in crate::engine) fn reconcile(disk: &Disk, store: &Store) -> Result<()> {
    let known = store.unselected()?;
    match disk.unselected().map_err(at(disk.path()))? {
        Some(kept) => {
            for (path, node) in &kept {
                // The database would take what it has there for made here, and so for selected.
                let is_another = node.is_some() && !known.values().any(|known| known == node);
                if is_among(&known, path, *node)
                    && !(is_another && store.local_named(&names_in(path))?.is_some())
                {
                    continue;
                }
                tracing::warn!(path = %String::from_utf8_lossy(path), "selective sync setting missing from the sync database: marking the folder as not selected again");
                store.unselect_unseen(path, *node)?;
            }
            for (path, _) in known.iter().filter(|(path, node)| !is_among(&kept, path, **node)) {
                if let Err(error) = store.select(&names_in(path), true) {
                    tracing::warn!(%error, "cannot record a selected folder in the sync database");
                }
            }
            Ok(())
        }
        None if known.is_empty() => Ok(()),
        None => disk.keep_unselected(&known).map_err(at(disk.path())),
    }
}

impl Engine {
    /// Has a directory of the space be kept here, or not.
    ///
    /// # Errors
    /// Where the space has no such directory, and where there is something in it that the server does not have yet.
    pub fn select(&mut self, names: &[Vec<u8>], selected: bool) -> Result<()> {
        if !selected {
            // What happened there until now counts.
            self.dirty = Dirty::All;
            if !self.look(false)? {
                return plain(".hfignore is being changed: try again in a moment");
            }
            if self.has_unsent_deletion(names)? {
                return plain(
                    "a deletion in this folder has not been synced yet: run \"hf sync wait\", then try again",
                );
            }
        }
        let path = names.join(&b'/');
        let mut unselected = self.store.unselected()?;
        if selected {
            let is_above = |above: &&Vec<u8>| path.starts_with(&[above.as_slice(), b"/"].concat());
            if let (None, Some(above)) = (unselected.remove(&path), unselected.keys().find(is_above)) {
                let above = shown(&names_in(above));
                return plain(format!(
                    "the parent folder {above} is not selected: select it, then unselect the subfolders that you do not want"
                ));
            }
        } else {
            unselected.entry(path).or_default();
        }
        // First here: what the database does not know yet is told to it.
        self.means.disk.keep_unselected(&unselected).map_err(at(self.means.disk.path()))?;
        let done = self.store.select(names, selected);
        // And now with the node.
        self.keep_unselected()?;
        done
    }

    /// Has the directory say what the database says.
    pub(in crate::engine) fn keep_unselected(&self) -> Result<()> {
        self.means.disk.keep_unselected(&self.store.unselected()?).map_err(at(self.means.disk.path()))
    }

    /// Whether something was deleted in a directory that the server still has.
    fn has_unsent_deletion(&self, names: &[Vec<u8>]) -> Result<bool> {
        for id in self.store.due(self.store.life()?.pass + 1, usize::MAX >> 1)? {
            let is_deleted = self.store.local(id)?.is_none() && self.store.base(id)?.is_some();
            if is_deleted && self.store.remote_names(id)?.is_some_and(|there| there.starts_with(names)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// What is not selected, as people read it.
    ///
    /// # Errors
    /// Where the database cannot be read.
    pub fn unselected(&self) -> Result<Vec<String>> {
        Ok(self.store.unselected()?.keys().map(|path| shown(&names_in(path))).collect())
    }

    /// Takes what is not selected off the disk, as far as it is what the server has. The rest stays, and is listed.
    pub(in crate::engine) fn withdraw(&mut self) -> Result<()> {
        let open: BTreeSet<Id> = self.store.hidden()?.into_iter().collect();
        if open.is_empty() {
            return Ok(());
        }
        // What is in a directory here is hidden with it, wherever the server has it.
        for id in &open {
            if self.store.local(*id)?.is_some_and(|local| !open.contains(&local.place.parent)) {
                self.store.mark_inside(Side::Local, *id)?;
            }
        }
        let mut hidden = self.store.hidden()?;
        for id in &hidden {
            if self.has_crossed(*id)? {
                self.make_anew(*id)?;
            }
        }
        hidden.retain(|id| self.store.is_hidden(*id).unwrap_or(true));
        // Files go first, and then directories from the innermost on.
        let mut ordered = Vec::with_capacity(hidden.len());
        for id in hidden {
            match self.store.local(id)?.map(|local| local.class) {
                Some(Class::Directory) => ordered.push((Reverse(self.store.disk_names(id)?.len()), id)),
                Some(_) => ordered.push((Reverse(usize::MAX), id)),
                None => self.forget(id)?,
            }
        }
        ordered.sort_unstable();
        for some in ordered.chunks(self.pace.part) {
            self.withdraw_some(&some.iter().map(|(_, id)| *id).collect::<Vec<_>>())?;
        }
        self.store.keep()
    }

    fn withdraw_some(&mut self, hidden: &[Id]) -> Result<()> {
        // Whoever is stopped from here on finds less on the disk than is known: it must not be taken for deleted when it is
        // selected again. What is still there keeps its base, and so goes if the server deletes it.
        for id in hidden {
            self.store.stir(Side::Local, self.store.local(*id)?.map(|local| local.place.parent))?;
        }
        self.store.begin(&hidden.iter().map(|id| Doing::removal(*id)).collect::<Vec<_>>())?;
        self.store.keep_durably()?;
        self.means.disk.together(hidden.len() > ALONE);
        let done = hidden.iter().try_for_each(|&id| match self.store.local(id)? {
            Some(local) if local.class == Class::Directory => self.withdraw_directory(id),
            Some(local) => self.withdraw_file(id, local),
            None => Ok(()),
        });
        self.means.disk.together(false);
        // What is written down as gone is so after a power cut, too.
        self.means.disk.settle().map_err(at(self.means.disk.path()))?;
        done.and_then(|()| self.store.end()).and_then(|()| self.store.keep())
    }

    fn withdraw_directory(&mut self, id: Id) -> Result<()> {
        let (is_empty, is_wanted) = (!self.store.has_inside(Side::Local, id)?, self.is_wanted(id)?);
        let was_synced = self.store.base(id)?.is_some_and(|base| base.kind.is_some());
        let goes = is_empty && (was_synced || self.store.remote(id)?.is_some());
        let removed =
            if goes { self.means.disk.remove_directory(&self.store.disk_names(id)?) } else { Ok(()) };
        match removed {
            Ok(()) if goes => self.withdrawn(id),
            Err(error) if error.kind() == io::ErrorKind::NotFound => self.withdrawn(id),
            // What the server has in it needs a directory that merges see. By its base, this one goes when it is empty.
            Ok(()) | Err(_) if is_wanted => {
                let (base, fresh) = (self.store.base(id)?, self.renumber(id)?);
                self.store.set_base(fresh, base.as_ref())?;
                self.store.close(fresh)
            }
            // The server does not have it there, and nothing in it would bring it up again.
            Ok(()) if is_empty => self.store.leave(id, self.store.life()?.pass, false, Some(UNSYNCED)),
            // It goes when what is in it has gone.
            Ok(()) | Err(_) => self.store.close(id),
        }
    }

    /// Whether the server has a node where it is selected. Here it may be where nothing is: others have taken it out of a
    /// directory that went there. It is taken off the disk then like all else, and comes anew.
    fn is_wanted(&self, id: Id) -> Result<bool> {
        Ok(self.store.remote(id)?.is_some() && !self.store.unselected_above(id)?.0)
    }

    /// Whether a directory holds, however deep, what has stayed where nothing is selected: no merge sees that.
    pub(in crate::engine) fn has_leftovers(&self, directory: Id) -> Result<bool> {
        for id in self.store.inside(Side::Local, directory, b"")? {
            if self.store.is_hidden(id)? || self.has_leftovers(id)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether somebody has moved a node here, which the server does not know yet.
    fn is_moved(&self, id: Id, local: &Local) -> Result<bool> {
        let was = self.store.base(id)?.and_then(|base| base.place);
        Ok(!local.place.is_aside() && was.is_some_and(|place| place != local.place))
    }

    /// Whether that has taken it out of where nothing is selected, or a directory into there.
    fn has_crossed(&self, id: Id) -> Result<bool> {
        let Some(local) = self.store.local(id)? else { return Ok(false) };
        let has_crossed = match self.store.unselected_above(id)? {
            (true, false) => true,
            (false, true) => local.class == Class::Directory && self.is_wanted(id)?,
            (true, true) | (false, false) => false,
        };
        Ok(has_crossed && self.is_moved(id, &local)?)
    }

    /// Has something be new where it is, with what is in it: what the server has stays where it is.
    fn make_anew(&self, id: Id) -> Result<()> {
        let is_wanted = self.is_wanted(id)?;
        for inside in self.store.inside(Side::Local, self.renumber(id)?, b"")? {
            match self.store.remote(inside)?.is_some() && self.is_wanted(inside)? == is_wanted {
                true => self.make_anew(inside)?,
                // It came from elsewhere.
                false => self.store.mark(inside)?,
            }
        }
        Ok(())
    }

    /// Has a local node be another than the server's. What it is called now.
    fn renumber(&self, id: Id) -> Result<Id> {
        let fresh = self.store.fresh()?;
        self.store.call(id, fresh)?;
        self.forget(id).map(|()| fresh)
    }

    /// Takes a file off the disk that is what the server has where nothing is selected, or what both had when they last agreed.
    fn withdraw_file(&mut self, id: Id, mut local: Local) -> Result<()> {
        let names = self.store.disk_names(id)?;
        let there = self.store.remote(id)?.and_then(|remote| remote.file?.content);
        let base = self.store.base(id)?.and_then(|base| Some(base.kind?.content()?.0));
        // Who has put it here is to say what becomes of it.
        let may_go = there.or(base).is_some() && !(self.is_wanted(id)? && self.is_moved(id, &local)?);
        if may_go && local.unread && !self.read_hidden(id, &mut local)? {
            self.pass.late.insert(id);
            return Ok(());
        }
        if !may_go || local.unread || local.content.is_none() || ![there, base].contains(&local.content) {
            return self.store.leave(id, self.store.life()?.pass, false, Some(UNSYNCED));
        }
        match self.take_off(&names, &local, there == local.content || self.is_kept_by_server(local.content)) {
            Ok(true) => self.withdrawn(id),
            // It is looked at again, and then it is known what it is.
            Ok(false) => {
                self.dirty.add(names);
                self.store.leave(id, self.store.life()?.pass, false, Some(UNSYNCED))
            }
            Err(error) => {
                let why = Error::File(shown(&names), error).to_string();
                self.store.leave(id, self.store.life()?.pass, false, Some(&why))
            }
        }
    }

    /// Reads a file that no merge will: it may only have been touched. Whether that has ended, well or not.
    fn read_hidden(&self, id: Id, local: &mut Local) -> Result<bool> {
        let beside = (&*self.transfers, self.pace.slow_bytes);
        let looked =
            Looked::new(&self.store, &self.means.disk, BTreeMap::new(), &self.retries.others, beside);
        looked.read(id, local)?;
        Ok(looked.coming.into_inner().is_empty())
    }

    /// Removes a file if it is what it was, to the trash unless the server `keeps` it. Whether it was.
    fn take_off(&self, names: &Names, local: &Local, keeps: bool) -> io::Result<bool> {
        let disk = &self.means.disk;
        if disk.stat(names)?.is_none() {
            return Ok(true);
        }
        disk.remove_file(names, &local.info, keeps && !self.hides_a_write(names, local.content))
    }

    /// Takes note that something is off the disk. The directory above it has its turn, where that was all.
    fn withdrawn(&self, id: Id) -> Result<()> {
        let above = self.store.local(id)?.map_or(Id::Root, |local| local.place.parent);
        self.forget(id)?;
        let goes = self.store.is_hidden(above)? && !self.store.has_inside(Side::Local, above)?;
        if goes { self.store.mark(above) } else { Ok(()) }
    }

    /// What is not on the disk is not deleted by that: nothing is known of it, and it comes if it is wanted.
    fn forget(&self, id: Id) -> Result<()> {
        self.store.remove_local(id)?;
        self.store.set_base(id, None)?;
        self.store.answered(id)?;
        if self.is_wanted(id)? { self.store.mark(id) } else { self.store.close(id) }
    }
}
