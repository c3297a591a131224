//! Looking at what is on the disk: which local node each file is, and which have been made, moved, changed or deleted.
//!
//! A node is known by its place and its inode. What cannot be read is not deleted: it stays as it was known. Files are not
//! read here, only looked at. What grows with the tree is not in memory, but in the store's [`Scratch`].

use crate::{
    disk::{Disk, INTERNAL},
    engine::ITSELF,
    error::{Error, Result},
    ignored::Ignored,
    state::{Info, Local, shown},
    store::{Contested, Look, PAGE, Scratch, Store},
    system::{Class, Names, Stat},
};
use holdfast_client_sync::{Base, Id, Kind, Place, Side};
use std::{
    collections::{BTreeSet, VecDeque},
    io,
};

/// What is behind the name of what was made where a directory is not selected, before its closing bracket; and how many
/// such names are tried.
const UNSELECTED: &str = " (made here, not the one that is not selected";
const ASIDE_NAMES: u32 = 1000;

/// How long a file that was moved to such a name as editors give to what they replace is waited for: another may take its
/// place yet.
const REPLACED_NS: u64 = 3_000_000_000;

/// A file that is moved over another so soon after it was written is that one's next version.
const SAVED_NS: u64 = 60_000_000_000;

/// Why a directory is not looked into that another file system is mounted at.
pub const MOUNTED: &str = "another disk is mounted here: what is on it is not synced";

struct Scan<'a> {
    disk: &'a Disk,
    ignored: &'a Ignored,
    store: &'a Store,
    scratch: &'a Scratch<'a>,
    /// Nodes of which it will be known soon where they are, and what is to be looked at again for that.
    waited_for: BTreeSet<Id>,
    again: BTreeSet<Names>,
    /// New directories in which known ones were looked for.
    searched: BTreeSet<Names>,
    /// Nothing is deleted on the server until somebody has said that it is meant.
    is_asking: bool,
    /// The file system that is looked at. What is mounted in it is another: nothing can be moved there in one step, and what
    /// it covers is not gone.
    device: Option<u64>,
}

/// Looks at the whole directory; what has to be looked at again soon.
///
/// # Errors
/// Where the root cannot be read, or the store.
pub fn scan(disk: &Disk, ignored: &Ignored, store: &Store) -> Result<BTreeSet<Names>> {
    let scratch = store.scratch()?;
    scratch.ask(Look::Directory { id: Id::Root, deep: true })?;
    Scan::new(disk, ignored, store, &scratch)?.run()
}

/// Looks at what has these names, and at what is in `directories`.
///
/// # Errors
/// As [`scan`].
pub fn scan_some(
    disk: &Disk,
    ignored: &Ignored,
    store: &Store,
    names: &BTreeSet<Names>,
    directories: &BTreeSet<Names>,
) -> Result<BTreeSet<Names>> {
    let scratch = store.scratch()?;
    let scan = Scan::new(disk, ignored, store, &scratch)?;
    for names in names {
        scan.nearest(names)?.map_or(Ok(()), |look| scratch.ask(look))?;
    }
    for names in directories {
        scratch.ask(scan.directory(names)?)?;
    }
    scan.run()
}

impl<'a> Scan<'a> {
    fn new(disk: &'a Disk, ignored: &'a Ignored, store: &'a Store, scratch: &'a Scratch<'a>) -> Result<Self> {
        let own = disk.stat(&[INTERNAL.to_vec()]).ok().flatten();
        Ok(Self {
            disk,
            ignored,
            store,
            device: own.map(|stat| stat.device),
            scratch,
            waited_for: BTreeSet::new(),
            again: BTreeSet::new(),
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

    fn run(mut self) -> Result<BTreeSet<Names>> {
        // Nobody says when something changes that is aside, and somebody may have done something in it on its way there.
        for (id, local) in self.store.aside()? {
            if local.class == Class::Directory {
                self.scratch.ask(Look::Directory { id, deep: true })?;
            }
            self.scratch.ask(Look::Name(local.place))?;
        }
        loop {
            while let Some(look) = self.scratch.take_look()? {
                match look {
                    Look::Name(place) => self.name(place)?,
                    Look::Directory { id, deep } => self.list(id, deep)?,
                }
            }
            if !self.settle()? && !self.bury()? {
                return self.scratch.clear().map(|()| self.again);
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
        if above.is_some_and(is_another) || self.disk.is_covered(&path) {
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
            Err(error) => self.store.skip(&place, &format!("it cannot be looked at: {error}")),
        }
    }

    /// Takes note of when a directory was modified.
    fn notice_time(&self, id: Id, names: &[Vec<u8>], stat: Option<Stat>) -> Result<()> {
        let is_synced = |stat: &Stat| stat.class == Class::Directory && !self.ignored.has(names, true);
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
            Some(place) => self.store.skip(&place, &format!("it cannot be read: {error}")),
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
        match before {
            // Most of them, for which this is all.
            Some((id, local)) if self.is_as_known(&local, &stat) && !self.is_elsewhere(&stat) => {
                let goes_on = deep && stat.class == Class::Directory && !self.ignored.has(&path(), true);
                if goes_on { self.scratch.ask(Look::Directory { id, deep }) } else { Ok(()) }
            }
            Some(_) | None => self.found(place.clone(), &path(), stat, deep),
        }
    }

    /// Gives another name to what was made where the server has a directory that is not selected here. Whether it was.
    fn steps_aside(&mut self, place: &Place, path: &[Vec<u8>]) -> Result<bool> {
        let is_known = self.store.local_at(place)?.is_some() || self.store.is_hidden(place.parent)?;
        if is_known || self.store.hidden_at(place)?.is_none() {
            return Ok(false);
        }
        for number in 1..ASIDE_NAMES {
            let again = if number > 1 { format!(" {number}") } else { String::new() };
            let room = 255 - UNSELECTED.len() - again.len() - 1;
            let stem = &place.name[..place.name.len().min(room)];
            let name = [stem, UNSELECTED.as_bytes(), again.as_bytes(), b")"].concat();
            let goal: Names = path[..path.len() - 1].iter().cloned().chain([name.clone()]).collect();
            match self.disk.relocate(path, &goal) {
                Ok(_) => {
                    self.scratch.ask(Look::Name(Place { parent: place.parent, name }))?;
                    return Ok(true);
                }
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                Err(error) => {
                    let why = format!(
                        "a directory that is not selected has its name, and it cannot be renamed: {error}"
                    );
                    self.store.skip(place, &why)?;
                    return Ok(true);
                }
            }
        }
        self.store.skip(place, "a directory that is not selected has its name")?;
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
            return self.store.skip(&place, "it is no file, directory or link");
        }
        if self.is_elsewhere(&stat) {
            return self.store.skip(&place, MOUNTED);
        }
        self.store.unskip(&place)?;
        if self.ignored.has(path, stat.class == Class::Directory) {
            return Ok(());
        }
        if self.steps_aside(&place, path)? {
            return Ok(());
        }
        let Some((id, local)) = self.store.local_at(&place)? else {
            return match self.owner(&stat, path)? {
                Owner::Moved(id, local) => self.moved(id, local, place, &stat),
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

    /// The node that was moved to where this is, it seems: it has the same inode, looks the same, and is not where it was.
    fn owner(&mut self, stat: &Stat, path: &[Vec<u8>]) -> Result<Owner> {
        for (id, local) in self.store.by_inode(stat.inode, stat.device)? {
            // An inode is used again, soon perhaps: only a file that looks the same was moved, and a directory that was made
            // when that one was.
            let same = local.class == stat.class
                && match stat.class {
                    // Where nobody knows when, something must still be in it.
                    Class::Directory if stat.born_ns == 0 => self.is_around(id, path)?,
                    Class::Directory => local.info.mtime_ns == stat.born_ns,
                    Class::File | Class::Link | Class::Other => local.info.is_but_moved(stat),
                };
            if !same {
                continue;
            }
            let before = self.store.disk_names(id)?;
            let there = self.disk.stat(&before).ok().flatten();
            // It is where it was, though it may have been given another inode: one that is no other file's.
            let stays = match &there {
                Some(there) if (there.inode, there.device) == (stat.inode, stat.device) => true,
                Some(there) if there.class == local.class && local.info.looks_like(there) => {
                    let holders = self.store.by_inode(there.inode, there.device)?;
                    !holders.iter().any(|(other, known)| *other != id && known.info.is_but_moved(there))
                }
                Some(_) | None => false,
            };
            if stays {
                continue;
            }
            let is_replaced = stat.class == Class::File
                && !local.place.is_aside()
                && path.last().is_some_and(|name| is_of_replaced(name));
            match there {
                // Editors keep what they replace, for a while or for good. The file with its history is the new one.
                Some(_) if is_replaced => {}
                None if is_replaced && self.disk.now_ns().abs_diff(stat.ctime_ns) < REPLACED_NS => {
                    self.waited_for.insert(id);
                    self.again.extend([before, path.to_vec()]);
                    return Ok(Owner::Unsure);
                }
                Some(_) | None => return Ok(Owner::Moved(id, local)),
            }
        }
        Ok(Owner::Nobody)
    }

    /// Whether anything in a directory is what was in a node.
    fn is_around(&self, id: Id, path: &[Vec<u8>]) -> Result<bool> {
        for (name, stat) in self.disk.entries(path).into_iter().flatten().map_while(io::Result::ok) {
            let known = self.store.local_at(&Place { parent: id, name })?;
            if known.is_some_and(|(_, local)| is_same(&local, &stat)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn moved(&mut self, id: Id, local: Local, place: Place, stat: &Stat) -> Result<()> {
        if self.store.is_in(place.parent, id)? {
            // What is above it was moved as well, and is found where it is now by and by.
            return self.made(place, stat);
        }
        // The same inode, time and length prove nothing: somebody may have written to it, and file systems without inodes make
        // them up anew whenever they are mounted. It is read again, but for what is in a directory that was moved.
        let unread = local.unread || stat.class != Class::Directory;
        let (info, executable) = (Info::of(stat), self.disk.executable(stat, local.executable));
        self.store.put_local(id, &Local { place, info, executable, unread, ..local })?;
        self.store.mark(id)?;
        if stat.class == Class::Directory {
            // Whatever happened in it while nobody knew where it was.
            self.scratch.ask(Look::Directory { id, deep: true })?;
        }
        Ok(())
    }

    fn made(&mut self, place: Place, stat: &Stat) -> Result<()> {
        let (id, base) = match self.put_back(&place, stat.class)? {
            Some(known) => known,
            None => (self.store.fresh()?, Base::default()),
        };
        let content = base.kind.and_then(|kind| kind.content()).map(|content| content.0);
        let executable = self.disk.executable(stat, base.executable.unwrap_or_default());
        self.store.put_local(id, &Local { content, executable, ..Local::found(place, stat) })?;
        self.store.mark(id)?;
        if stat.class == Class::Directory {
            self.scratch.ask(Look::Directory { id, deep: true })?;
        }
        Ok(())
    }

    /// The node that was at a place, and what it was, while it is asked whether its deletion is meant: who puts it back says no.
    fn put_back(&self, place: &Place, class: Class) -> Result<Option<(Id, Base)>> {
        let found = if self.is_asking { self.store.remote_at(place)? } else { None };
        let Some(id) = found else { return Ok(None) };
        let base = self.store.base(id)?.unwrap_or_default();
        let is_alike = matches!(
            (&base.kind, class),
            (Some(Kind::Directory), Class::Directory)
                | (Some(Kind::File { .. }), Class::File)
                | (Some(Kind::Link { .. }), Class::Link)
        );
        Ok((is_alike && base.place.as_ref() == Some(place) && self.store.local(id)?.is_none())
            .then_some((id, base)))
    }

    /// Says of what has the names of other nodes which nodes it is: first those that were moved there, so that names can be
    /// exchanged; what is left was written anew. Whether there was any.
    fn settle(&mut self) -> Result<bool> {
        let (scratch, store) = (self.scratch, self.store);
        scratch.each_contested(|one| match self.owner(&one.stat, &store.path(&one.place)?)? {
            Owner::Moved(id, _) => scratch.award(&one, id),
            Owner::Nobody => Ok(()),
            Owner::Unsure => scratch.let_be(&one),
        })?;
        scratch.each_contested(|one| if self.is_save(&one)? { scratch.disown(&one) } else { Ok(()) })?;
        scratch.each_contested(|one| if one.owner.is_none() { self.find_enclosed(&one) } else { Ok(()) })?;
        scratch.each_contested(|one| one.owner.map_or(Ok(()), |id| store.detach(id)))?;
        scratch.each_contested(|Contested { place, stat, owner, .. }| {
            let Some(id) = owner else { return Ok(()) };
            if let Some((before, _)) = store.local_at(&place)? {
                store.detach(before)?;
            }
            store.local(id)?.map_or(Ok(()), |local| self.moved(id, local, place, &stat))
        })?;
        scratch.each_contested(|one| match one.owner {
            Some(_) => Ok(()),
            None => self.written_anew(one.place, &one.stat),
        })?;
        scratch.end_contests()
    }

    /// Whether a file was written to be moved over one of the server's, it seems. That it was seen by its first name is chance:
    /// the node that has the history and the links stays, and this one's is deleted.
    fn is_save(&self, Contested { place, stat, owner, .. }: &Contested) -> Result<bool> {
        if owner.is_none() || stat.class != Class::File || stat.ctime_ns.abs_diff(stat.mtime_ns) >= SAVED_NS {
            return Ok(false);
        }
        match self.store.local_at(place)? {
            Some((id @ Id::Known(_), old)) if old.class == Class::File => Ok(!self.scratch.is_awarded(id)?),
            Some(_) | None => Ok(false),
        }
    }

    /// Takes known directories from their places that are somewhere in a new one, before that is taken for the one whose name it
    /// has: `mv team new/public; mv new team`. They are found there by and by, and keep their shares and links.
    fn find_enclosed(&mut self, Contested { place, stat, .. }: &Contested) -> Result<()> {
        if stat.class != Class::Directory {
            return Ok(());
        }
        let path = self.store.path(place)?;
        // Some disks make inodes up.
        let is_new = self.store.local_at(place)?.is_none_or(|(_, known)| !known.info.looks_like(stat));
        if !is_new || (1..path.len()).any(|end| self.searched.contains(&path[..end])) {
            return Ok(());
        }
        self.searched.insert(path.clone());
        let mut open: Vec<_> = self.disk.entries(&path).map(|entries| (path, entries)).into_iter().collect();
        while let Some((names, entries)) = open.last_mut() {
            let Some(Ok((name, stat))) = entries.next() else {
                open.pop();
                continue;
            };
            if stat.class != Class::Directory || self.is_elsewhere(&stat) {
                continue;
            }
            let path = [names.as_slice(), &[name]].concat();
            if self.ignored.has(&path, true) {
                continue;
            }
            match self.owner(&stat, &path)? {
                Owner::Moved(id, _) => self.store.detach(id)?,
                Owner::Nobody | Owner::Unsure => {
                    open.extend(self.disk.entries(&path).map(|entries| (path, entries)))
                }
            }
        }
        Ok(())
    }

    /// Takes note of something that has a node's place, and is no node that was elsewhere.
    fn written_anew(&mut self, place: Place, stat: &Stat) -> Result<()> {
        match self.store.local_at(&place)? {
            // Editors write another file in its place.
            Some((id, local)) if local.class == stat.class => {
                let unread = stat.class != Class::Directory;
                let executable = self.disk.executable(stat, local.executable);
                self.store.put_local(id, &Local { info: Info::of(stat), executable, unread, ..local })?;
                self.store.mark(id)?;
                if unread { Ok(()) } else { self.scratch.ask(Look::Directory { id, deep: true }) }
            }
            Some((before, _)) => {
                self.store.detach(before)?;
                self.made(place, stat)
            }
            None => self.made(place, stat),
        }
    }

    /// Forgets what is gone, after one more look. Whether that look has found anything.
    fn bury(&mut self) -> Result<bool> {
        self.scratch.take_missing(|id| {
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
                    self.store.prune_local(id)
                }
                // It is somewhere else by now, or came back.
                Ok(Some(_)) => self.scratch.ask_again(local.place),
                Err(error) => self.store.skip(&local.place, &format!("it cannot be looked at: {error}")),
            }
        })?;
        if !self.scratch.has_looks() {
            self.store.each_detached(|id| self.store.prune_local(id))?;
        }
        Ok(self.scratch.has_looks())
    }
}

/// What is known in a directory, gone through by name beside what is listed there.
struct Known<'a> {
    store: &'a Store,
    scratch: &'a Scratch<'a>,
    directory: Id,
    page: VecDeque<(Id, Local)>,
    /// The last name that was read; `None` when there are no more.
    after: Option<Vec<u8>>,
}

impl<'a> Known<'a> {
    fn new(store: &'a Store, scratch: &'a Scratch<'a>, directory: Id) -> Self {
        Self { store, scratch, directory, page: VecDeque::new(), after: Some(Vec::new()) }
    }

    /// Goes on to a name that is listed, or to the end, and misses all that is before it. What has that name.
    fn pass_to(&mut self, name: Option<&Vec<u8>>) -> Result<Option<(Id, Local)>> {
        loop {
            if self.page.is_empty()
                && let Some(after) = &self.after
            {
                self.page = self.store.local_behind(self.directory, after)?.into();
                self.after = self.page.get(PAGE - 1).map(|(_, last)| last.place.name.clone());
            }
            let is_due = |(_, local): &mut (Id, Local)| name.is_none_or(|name| local.place.name <= *name);
            let Some((id, local)) = self.page.pop_front_if(is_due) else { return Ok(None) };
            if name == Some(&local.place.name) {
                return Ok(Some((id, local)));
            }
            // What is aside is elsewhere on the disk, and looked at each time.
            if !local.place.is_aside() {
                self.scratch.note_missing(id, Some(self.directory))?;
            }
        }
    }
}

/// Which node something is that has a name which none had, or another.
enum Owner {
    Moved(Id, Local),
    Nobody,
    /// That is seen in a moment.
    Unsure,
}

/// Whether a name is such as editors give to what they replace: `~name`, `name~`, `name.bak`, `~WRL0001.tmp`.
fn is_of_replaced(name: &[u8]) -> bool {
    let ends =
        |end: &[u8]| name.len() > end.len() && name[name.len() - end.len()..].eq_ignore_ascii_case(end);
    name.starts_with(b"~") || [&b"~"[..], b".bak", b".tmp"].into_iter().any(ends)
}

/// Whether it is the file that was looked at last, changed perhaps.
fn is_same(local: &Local, stat: &Stat) -> bool {
    (local.info.inode, local.info.device) == (stat.inode, stat.device) && local.class == stat.class
}
