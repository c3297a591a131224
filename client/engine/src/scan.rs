//! Looking at what is on the disk: which local node each file is, and which have been made, moved, changed or deleted.
//!
//! A node is known by its place and its inode. What cannot be read is not deleted: it stays as it was known. Files are only
//! looked at, unless a rename needs their contents as evidence. What grows with the tree is not in memory, but in the store's [`Scratch`].

use crate::{
    disk::{Disk, INTERNAL},
    engine::{Dirty, ITSELF},
    error::{Error, Result},
    git,
    ignored::{Ignored, has_patterns},
    state::{Info, Local, shown},
    store::{Look, Scratch, Store},
    system::{Class, Names, Stat},
};
pub(crate) use evidence::{ends_of, has_content};
use holdfast_client_sync::{Id, Place, Side, is_marked, with_suffix};
use identity::Owner;
use known::Known;
pub use replaced::RecentlyDeleted;
use std::{collections::BTreeSet, io};

mod candidates;
mod evidence;
mod identity;
mod known;
mod replaced;

/// What is behind the name of what was made where a directory is not selected, before its closing bracket; and how many
/// such names are tried.
const UNSELECTED: &str = " (made here, not the one that is not selected";
const ASIDE_NAMES: u32 = 1000;

/// Inodes that are remembered of what is gone.
const GONE_MAX: usize = 10_000;

/// Why a directory is not looked into that another file system is mounted at.
pub const MOUNTED: &str = "another disk is mounted here: its contents are not synced";

struct Scan<'a> {
    disk: &'a Disk,
    ignored: &'a Ignored,
    recently_deleted: &'a RecentlyDeleted,
    store: &'a Store,
    scratch: &'a Scratch<'a>,
    /// Nodes of which it will be known soon where they are.
    waited_for: BTreeSet<Id>,
    scanned: Scanned,
    /// New directories in which known ones were looked for.
    searched: BTreeSet<Names>,
    /// Nothing is deleted on the server until somebody has said that it is meant.
    is_asking: bool,
    /// The file system that is looked at. What is mounted in it is another: nothing can be moved there in one step, and what
    /// it covers is not gone.
    device: Option<u64>,
    seen: Seen<'a>,
}

/// The events since the last scan.
#[derive(Clone, Copy, Default)]
pub struct Seen<'a> {
    /// It is the first scan since the folder was opened, so the disk may have been mounted again.
    pub is_first: bool,
    /// The renames that the system has reported, in order.
    pub renames: &'a [(Names, Names)],
}

/// What a scan leaves to others.
#[derive(Default)]
pub struct Scanned {
    /// What has to be looked at again soon.
    pub again: BTreeSet<Names>,
    /// The inodes of what was not found, as many as are remembered.
    pub gone: BTreeSet<u64>,
    /// The places of synced files and directories that were deleted, as many as are remembered.
    pub deleted: Vec<(Place, Class)>,
    /// The ignore files that were seen.
    pub ignore_files: BTreeSet<Names>,
    /// The conflicted copies of git references that were seen.
    pub git_copies: BTreeSet<Names>,
}

/// Looks at what is `dirty`.
///
/// # Errors
/// Where the root cannot be read, or the store.
pub fn scan(
    disk: &Disk,
    ignored: &Ignored,
    recently_deleted: &RecentlyDeleted,
    store: &Store,
    dirty: &Dirty,
    seen: Seen<'_>,
) -> Result<Scanned> {
    let scratch = store.scratch()?;
    let scan = Scan { seen, ..Scan::new(disk, ignored, recently_deleted, store, &scratch)? };
    match dirty {
        Dirty::Nothing => {}
        Dirty::Some { names, directories } => {
            for names in names {
                scan.nearest(names)?.map_or(Ok(()), |look| scratch.ask(look))?;
            }
            directories.iter().try_for_each(|names| scratch.ask(scan.directory(names)?))?;
        }
        Dirty::All => scratch.ask(Look::Directory { id: Id::Root, deep: true })?,
    }
    scan.run()
}

impl<'a> Scan<'a> {
    fn new(
        disk: &'a Disk,
        ignored: &'a Ignored,
        recently_deleted: &'a RecentlyDeleted,
        store: &'a Store,
        scratch: &'a Scratch<'a>,
    ) -> Result<Self> {
        let own = disk.stat(&[INTERNAL.to_vec()]).ok().flatten();
        Ok(Self {
            disk,
            ignored,
            recently_deleted,
            store,
            device: own.map(|stat| stat.device),
            seen: Seen::default(),
            scratch,
            waited_for: BTreeSet::new(),
            scanned: Scanned::default(),
            searched: BTreeSet::new(),
            is_asking: store.brake(Side::Remote)?.holds,
        })
    }

    /// What of a path is to be looked at: all that is in the directory, or else the first place on the way to it where no
    /// directory is known.
    fn directory(&self, names: &[Vec<u8>]) -> Result<Look> {
        let mut at = Id::Root;
        for name in names {
            let place = Place { parent: at, name: name.clone() };
            match self.store.local_at(&place)? {
                Some((id, local)) if local.class == Class::Directory => at = id,
                Some(_) | None => return Ok(Look::Name(place)),
            }
        }
        Ok(Look::Directory { id: at, deep: false })
    }

    /// The same of what has a name, whatever it is; `None` of the root.
    fn nearest(&self, names: &[Vec<u8>]) -> Result<Option<Look>> {
        let Some((name, above)) = names.split_last() else { return Ok(None) };
        Ok(Some(match self.directory(above)? {
            Look::Directory { id, .. } => Look::Name(Place { parent: id, name: name.clone() }),
            missing @ Look::Name(_) => missing,
        }))
    }

    fn run(mut self) -> Result<Scanned> {
        // Nobody says when something changes that is aside, and somebody may have done something in it on its way there.
        for (id, local) in self.store.aside()? {
            if local.class == Class::Directory {
                self.scratch.ask(Look::Directory { id, deep: true })?;
            }
            self.scratch.ask(Look::Name(local.place))?;
        }
        loop {
            while let Some(look) = self.scratch.take_look()? {
                let (Look::Name(Place { parent: id, .. }) | Look::Directory { id, .. }) = look;
                match look {
                    // It was found to be gone since that was asked for, and has no path any more.
                    _ if id != Id::Root && self.store.local(id)?.is_none() => {}
                    Look::Name(place) => self.name(place)?,
                    Look::Directory { id, deep } => self.list(id, deep)?,
                }
            }
            if !self.settle()? && !self.bury()? {
                return self.scratch.clear().map(|()| self.scanned);
            }
        }
    }

    /// Looks at what has a name.
    fn name(&mut self, place: Place) -> Result<()> {
        if place.parent == Id::Root && place.name == INTERNAL {
            return Ok(());
        }
        let path = self.store.path(&place)?;
        let above = self.disk.glance(&path[..path.len() - 1]);
        let known = self.store.local(place.parent)?;
        let is_another = |above: Stat| {
            self.is_elsewhere(&above) || known.as_ref().is_some_and(|known| !is_same(known, &above))
        };
        let is_link = |end| self.disk.glance(&path[..end]).is_some_and(|stat| stat.class == Class::Link);
        let is_behind_link = above.is_none() && (1..path.len() - 1).any(is_link);
        if above.is_some_and(is_another) || is_behind_link || self.disk.is_covered(&path) {
            // First it is to be known which directory that is. Where something is mounted, it is said why.
            return known.map_or(Ok(()), |known| self.scratch.ask(Look::Name(known.place)));
        }
        // Editors and builds make and remove such names all the time: the next look at everything is soon enough for that.
        if place.name == ITSELF || !self.ignored.has(&path, false) {
            self.notice_time(place.parent, &path[..path.len() - 1], above)?;
        }
        if place.name == ITSELF {
            return Ok(());
        }
        match self.disk.stat(&path) {
            // Of a directory that came, nobody was told what happened in it until it was watched.
            Ok(Some(stat)) => self.found(place, &path, stat, true),
            Ok(None) => {
                self.store.unskip(&place)?;
                self.store.local_at(&place)?.map_or(Ok(()), |(id, _)| self.scratch.note_missing(id, None))
            }
            Err(error) => self.store.skip(&place, &format!("cannot be accessed: {error}")),
        }
    }

    /// Takes note of when a directory was modified.
    fn notice_time(&self, id: Id, names: &[Vec<u8>], stat: Option<Stat>) -> Result<()> {
        let is_aside = names.first().is_some_and(|first| first == INTERNAL);
        let is_synced =
            |stat: &Stat| stat.class == Class::Directory && !is_aside && !self.ignored.has(names, true);
        stat.filter(is_synced)
            .map_or(Ok(()), |stat| self.store.notice_directory_time(id, Some(stat.mtime_ns)))
    }

    fn list(&mut self, directory: Id, deep: bool) -> Result<()> {
        let names = self.store.disk_names(directory)?;
        let (known, stat) = (self.store.local(directory)?, self.disk.glance(&names));
        let is_another = known.as_ref().zip(stat).is_some_and(|(known, stat)| !is_same(known, &stat));
        let place = known.map(|known| known.place);
        if let Some(place) = &place
            && stat.is_some_and(|stat| self.is_elsewhere(&stat))
        {
            return self.store.skip(place, MOUNTED);
        }
        // Who looks deep has looked at its name.
        if let Some(place) = place.clone().filter(|_| is_another && !deep) {
            return self.scratch.ask(Look::Name(place));
        }
        self.notice_time(directory, &names, stat)?;
        let Err(error) = self.compare(directory, &names, deep)? else {
            return place.map_or(Ok(()), |place| self.store.unskip(&place));
        };
        self.scratch.distrust(directory)?;
        match place {
            None => Err(Error::File(self.disk.path().display().to_string(), error)),
            // It is gone, or another.
            Some(place)
                if [io::ErrorKind::NotFound, io::ErrorKind::NotADirectory].contains(&error.kind()) =>
            {
                self.scratch.ask(Look::Name(place))
            }
            Some(place) => self.store.skip(&place, &format!("cannot be read: {error}")),
        }
    }

    /// Holds what is in a directory against what is known there, name by name. In it: why it cannot be read.
    fn compare(&mut self, directory: Id, names: &Names, deep: bool) -> Result<io::Result<()>> {
        self.disk.look_anew();
        let (listing, look) = match self.disk.names(names) {
            Ok(opened) => opened,
            Err(error) => return Ok(Err(error)),
        };
        let (scratch, mut known) = (self.scratch, None);
        scratch.sort(listing, |page, is_last| {
            let entries: Vec<(Vec<u8>, Stat)> = match page.into_iter().filter_map(&look).collect() {
                Ok(entries) => entries,
                Err(error) => return Ok(Err(error)),
            };
            if known.is_none() {
                self.store.unskip_all(directory)?;
            }
            let known = known.get_or_insert_with(|| Known::new(self.store, scratch, directory));
            for (name, stat) in entries {
                let before = known.pass_to(Some(&name))?;
                self.listed(Place { parent: directory, name }, names, (before, stat), deep)?;
            }
            if is_last {
                known.pass_to(None)?;
            }
            Ok(Ok(()))
        })
    }

    /// Takes note of what is listed at a place in the directory of these names, and of what was known there before.
    fn listed(
        &mut self,
        place: Place,
        names: &Names,
        (before, stat): (Option<(Id, Local)>, Stat),
        deep: bool,
    ) -> Result<()> {
        let path = || [names.as_slice(), std::slice::from_ref(&place.name)].concat();
        if has_patterns(&place.name) || is_marked(&place.name) {
            self.note_special(&path());
        }
        match before {
            Some((id, local)) if self.may_be_swapped(&local, path)? => {
                self.store.put_local(id, &Local { unread: true, ..local })?;
                self.store.mark(id)?;
                self.found(place.clone(), &path(), stat, deep)
            }
            // Most of them, for which this is all.
            Some((id, local)) if self.is_as_known(&local, &stat) && !self.is_elsewhere(&stat) => {
                let goes_on = deep && stat.class == Class::Directory && !self.ignored.has(&path(), true);
                if goes_on { self.scratch.ask(Look::Directory { id, deep }) } else { Ok(()) }
            }
            Some(_) | None => self.found(place.clone(), &path(), stat, deep),
        }
    }

    /// Reports an ignore file, or a conflicted copy of a git reference.
    fn note_special(&mut self, path: &[Vec<u8>]) {
        if path.last().is_some_and(|name| has_patterns(name)) {
            self.scanned.ignore_files.insert(path.to_vec());
        } else if git::is_copy_of_reference(path) && !self.ignored.has(path, false) {
            self.scanned.git_copies.insert(path.to_vec());
        }
    }

    /// Gives another name to what was made where the server has a directory that is not selected here. Whether it was.
    fn steps_aside(&mut self, place: &Place, path: &[Vec<u8>], stat: &Stat) -> Result<bool> {
        if self.store.hidden_at(place)?.is_none() || self.store.is_hidden(place.parent)? {
            return Ok(false);
        }
        // What has stayed of that directory keeps its name, and so does what had it first.
        if let Some((id, local)) = self.store.local_at(place)?
            && (is_same(&local, stat) || !self.store.is_hidden(id)?)
        {
            return Ok(false);
        }
        for number in 1..ASIDE_NAMES {
            let again = if number > 1 { format!(" {number}") } else { String::new() };
            let name = with_suffix(&place.name, &format!("{UNSELECTED}{again})"));
            let goal: Names = path[..path.len() - 1].iter().cloned().chain([name.clone()]).collect();
            match self.disk.relocate(path, &goal) {
                Ok(_) => {
                    self.scratch.ask(Look::Name(Place { parent: place.parent, name }))?;
                    self.scratch.ask_again(place.clone())?;
                    return Ok(true);
                }
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                Err(error) => {
                    let why = format!(
                        "an unselected folder has the same name, and this item cannot be renamed: {error}"
                    );
                    self.store.skip(place, &why)?;
                    return Ok(true);
                }
            }
        }
        self.store.skip(place, "an unselected folder has the same name: rename this item")?;
        Ok(true)
    }

    /// Whether a directory is on another file system. Of files, some systems say so that are not.
    fn is_elsewhere(&self, stat: &Stat) -> bool {
        stat.class == Class::Directory && self.device.is_some_and(|device| device != stat.device)
    }

    /// Takes note of what is at a place.
    fn found(&mut self, place: Place, path: &[Vec<u8>], stat: Stat, deep: bool) -> Result<()> {
        if stat.class == Class::Other {
            // What was synced before is not deleted by that.
            return self.store.skip(&place, "not a regular file or folder, and cannot be synced");
        }
        if self.is_elsewhere(&stat) {
            return self.store.skip(&place, MOUNTED);
        }
        self.store.unskip(&place)?;
        self.note_special(path);
        if self.ignored.has(path, stat.class == Class::Directory) {
            return Ok(());
        }
        if self.steps_aside(&place, path, &stat)? {
            return Ok(());
        }
        let Some((id, local)) = self.store.local_at(&place)? else {
            return match self.owner(&stat, path)? {
                // The deleted file's history and links go on. The temporary file is deleted.
                Owner::Moved(id, local) if self.is_saved_after_deletion(&local.place, &place, &stat) => {
                    self.scratch.note_missing(id, None)?;
                    self.made(place, &stat)
                }
                Owner::Moved(id, local) => {
                    // Something else may have its old name, and by chance its made-up number too.
                    if !self.disk.has_lasting_inodes() {
                        self.scratch.ask_again(local.place.clone())?;
                    }
                    self.moved(id, local, place, &stat)
                }
                Owner::Nobody if self.is_link_to_deleted_directory(&place, path, &stat) => {
                    self.store.skip(&place, replaced::LINK_AFTER_DELETION)
                }
                Owner::Nobody => self.made(place, &stat),
                Owner::Unsure => Ok(()),
            };
        };
        if !is_same(&local, &stat) {
            return self.scratch.contest(&place, &stat);
        }
        if stat.class == Class::Directory {
            if deep {
                self.scratch.ask(Look::Directory { id, deep })?;
            }
            return Ok(());
        }
        self.touched(id, local, &stat)
    }

    /// Whether a node is what it was when it was looked at last.
    fn is_as_known(&self, local: &Local, stat: &Stat) -> bool {
        is_same(local, stat)
            && (stat.class == Class::Directory
                || (local.executable == self.disk.executable(stat, local.executable)
                    && (local.info.is(stat) || (local.unread && Info::of(stat) == local.info))))
    }

    /// Takes note of what a file looks like now.
    fn touched(&mut self, id: Id, local: Local, stat: &Stat) -> Result<()> {
        if self.is_as_known(&local, stat) {
            return Ok(());
        }
        // Of a file with several names, the system may have told of one.
        let mut others =
            self.store.by_inode(stat.inode, stat.device)?.into_iter().filter(|(other, _)| *other != id);
        others.try_for_each(|(_, other)| self.scratch.ask(Look::Name(other.place)))?;
        let unread = local.unread || !local.info.is(stat);
        let executable = self.disk.executable(stat, local.executable);
        let now = Local { info: Info::of(stat), executable, unread, ..local };
        self.store.put_local(id, &now)?;
        self.store.mark(id)
    }

    /// Takes note that a node's inode was found nowhere.
    fn note_gone(&mut self, id: Id) -> Result<()> {
        if self.scanned.gone.len() < GONE_MAX {
            self.scanned.gone.extend(self.store.local(id)?.map(|local| local.info.inode));
        }
        Ok(())
    }

    /// Forgets a node that was found nowhere, and what was in it: any of that may have been moved out before.
    fn lose(&mut self, id: Id) -> Result<()> {
        let store = self.store;
        store.prune(id, |id| self.note_gone(id).and_then(|()| store.mark(id)))
    }

    /// Forgets what is gone, after one more look. Whether that look has found anything.
    fn bury(&mut self) -> Result<bool> {
        let (scratch, store) = (self.scratch, self.store);
        scratch.take_missing(|id| {
            let local = self.store.local(id)?.filter(|_| !self.waited_for.contains(&id));
            let Some(local) = local else { return Ok(()) };
            let names = self.store.disk_names(id)?;
            match self.disk.stat(&names) {
                // What is not synced is not missed, and comes back when somebody changes it.
                Ok(None) if self.ignored.has(&names, local.class == Class::Directory) => {
                    self.store.let_go(id)
                }
                Ok(None) => {
                    tracing::debug!(path = shown(&names), "gone");
                    if matches!(id, Id::Known(_)) && self.scanned.deleted.len() < GONE_MAX {
                        self.scanned.deleted.push((local.place, local.class));
                    }
                    self.lose(id)
                }
                // It is somewhere else by now, or came back.
                Ok(Some(_)) => self.scratch.ask_again(local.place),
                Err(error) => self.store.skip(&local.place, &format!("cannot be accessed: {error}")),
            }
        })?;
        if !self.scratch.has_looks() {
            store.each_detached(|id| self.lose(id))?;
        }
        Ok(self.scratch.has_looks())
    }
}

/// Whether it is the file that was looked at last, changed perhaps. A directory that is made anew often gets the inode of the one
/// before: when it was made tells them apart, and is what it is known by once it is moved.
pub(crate) fn is_same(local: &Local, stat: &Stat) -> bool {
    let is_as_old = stat.class != Class::Directory || local.info.mtime_ns == stat.born_ns;
    (local.info.inode, local.info.device) == (stat.inode, stat.device)
        && local.class == stat.class
        && is_as_old
}
