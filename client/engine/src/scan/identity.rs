//! Decides whether an unexpected file or directory is a node that was moved there, one that was written anew, or a new one.

use super::{Scan, replaced};
use crate::{
    error::Result,
    state::{Info, Local},
    store::{Contested, Look},
    system::{Class, Names, Stat},
};
use holdfast_client_sync::{Base, Id, Kind, Place};
use holdfast_core::file_changes::is_save_over;
use holdfast_core::file_names::{SAVE_WITHIN_MS, is_temporary};

/// How long a file that was moved to such a name as editors give to what they replace is waited for: another may take its
/// place yet. A save of a large document takes several seconds.
const REPLACED_NS: u64 = 10_000_000_000;

/// A file that is moved over another so soon after it was written is that one's next version.
pub(super) const SAVED_NS: u64 = SAVE_WITHIN_MS * 1_000_000;

/// Which node something is that has a name which none had, or another.
pub(super) enum Owner {
    Moved(Id, Local),
    Nobody,
    /// That is seen in a moment.
    Unsure,
}

impl Scan<'_> {
    /// The node that was moved to where this is. Its inode number only suggests a node: numbers are reused, and some file
    /// systems make them up. Shares, links and history follow a node, so the move needs evidence.
    pub(super) fn owner(&mut self, stat: &Stat, path: &[Vec<u8>]) -> Result<Owner> {
        for (id, local) in self.candidates(stat, path)? {
            let is_alike = local.class == stat.class
                && (stat.class != Class::Directory
                    || stat.born_ns == 0
                    || local.info.mtime_ns == stat.born_ns);
            // Passing a node over loses no data: what is here is uploaded as new, and the node's versions stay in the trash.
            if !is_alike {
                continue;
            }
            let before = self.store.disk_names(id)?;
            let there = self.disk.stat(&before).ok().flatten();
            // It is where it was, though it may have been given another inode: one that is no other file's.
            let stays = match &there {
                Some(there) if (there.inode, there.device) == (stat.inode, stat.device) => true,
                Some(there) if there.class == local.class && local.info.looks_like(there) => {
                    let holders = self.store.by_inode(there.inode, there.device)?;
                    !self.disk.has_lasting_inodes()
                        || !holders
                            .iter()
                            .any(|(other, known)| *other != id && known.info.is_but_moved(there))
                }
                Some(_) | None => false,
            };
            if stays || !self.was_moved((id, &local), &before, (path, stat))? {
                continue;
            }
            let is_replaced = stat.class == Class::File
                && !local.place.is_aside()
                && path.last().is_some_and(|name| is_temporary(name));
            match there {
                // Editors keep what they replace, for a while or for good. The file with its history is the new one.
                Some(_) if is_replaced => {}
                None if is_replaced && self.disk.now_ns().abs_diff(stat.ctime_ns) < REPLACED_NS => {
                    self.waited_for.insert(id);
                    self.scanned.again.extend([before, path.to_vec()]);
                    return Ok(Owner::Unsure);
                }
                Some(_) | None => return Ok(Owner::Moved(id, local)),
            }
        }
        Ok(Owner::Nobody)
    }

    pub(super) fn moved(&mut self, id: Id, local: Local, place: Place, stat: &Stat) -> Result<()> {
        if self.store.is_in(place.parent, id)? {
            // What is above it was moved as well, and is found where it is now by and by.
            return self.made(place, stat);
        }
        // A rename changes the change time, which could hide a write. So a file is read again, but not what is in a directory.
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

    pub(super) fn made(&mut self, place: Place, stat: &Stat) -> Result<()> {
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
    pub(super) fn settle(&mut self) -> Result<bool> {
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
        // Those that had the other names may be found yet, in what was moved.
        if scratch.end_awarded()? {
            return Ok(true);
        }
        scratch.each_contested(|one| self.written_anew(one.place, &one.stat))?;
        scratch.end_contests()
    }

    /// Whether a file was written to be moved over one of the server's, it seems. That it was seen by its first name is chance:
    /// the node that has the history and the links stays, and this one's is deleted.
    fn is_save(&self, Contested { place, stat, owner, .. }: &Contested) -> Result<bool> {
        let Some(owner) = owner.filter(|_| stat.class == Class::File) else { return Ok(false) };
        let from = self.store.local(owner)?.map(|local| local.place.name).filter(|name| *name != place.name);
        let is_fresh = stat.ctime_ns.abs_diff(stat.mtime_ns) < SAVED_NS;
        if !is_save_over(&from.unwrap_or_default(), &place.name, is_fresh) {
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
        if !is_new || (1..=path.len()).any(|end| self.searched.contains(&path[..end])) {
            return Ok(());
        }
        self.searched.insert(path.clone());
        let enter = |path: Names, id| self.disk.entries(&path).map(|entries| (path, id, entries));
        let mut open: Vec<_> = enter(path, None).into_iter().collect();
        while let Some((names, above, entries)) = open.last_mut() {
            let Some(Ok((name, stat))) = entries.next() else {
                open.pop();
                continue;
            };
            let (path, above) = ([names.as_slice(), std::slice::from_ref(&name)].concat(), *above);
            if stat.class != Class::Directory || self.is_elsewhere(&stat) || self.ignored.has(&path, true) {
                continue;
            }
            let Owner::Moved(id, local) = self.owner(&stat, &path)? else {
                open.extend(enter(path, None));
                continue;
            };
            // Most have only gone along with the one that they are in.
            if above.is_none_or(|parent| local.place != Place { parent, name }) {
                self.store.detach(id)?;
            }
            open.extend(enter(path, Some(id)));
        }
        Ok(())
    }

    /// Whether a file differs from its record only in the number that a new mount of its disk has given it.
    fn is_renumbered(&self, local: &Local, stat: &Stat) -> bool {
        self.seen.is_first
            && !self.disk.has_lasting_inodes()
            && !local.unread
            && Info { inode: stat.inode, ..local.info }.is(stat)
    }

    /// Takes note of something that has a node's place, and is no node that was elsewhere.
    fn written_anew(&mut self, place: Place, stat: &Stat) -> Result<()> {
        match self.store.local_at(&place)? {
            Some((id, local)) if local.class == Class::File && self.is_renumbered(&local, stat) => {
                let local = Local { info: Info::of(stat), ..local };
                self.store.put_local(id, &local)?;
                self.touched(id, local, stat)
            }
            Some((before, local)) if self.is_another_directory(before, &local, stat)? => {
                self.store.detach(before)?;
                self.made(place, stat)
            }
            // Editors write another file in its place.
            Some((id, local)) if local.class == stat.class => {
                let unread = stat.class != Class::Directory;
                if !unread {
                    self.note_gone(id)?;
                }
                let executable = self.disk.executable(stat, local.executable);
                self.store.put_local(id, &Local { info: Info::of(stat), executable, unread, ..local })?;
                self.store.mark(id)?;
                if unread { Ok(()) } else { self.scratch.ask(Look::Directory { id, deep: true }) }
            }
            Some((before, local)) if self.is_link_for_directory(before, &local, stat)? => {
                self.store.skip(&place, replaced::LINK_FOR_DIRECTORY)
            }
            Some((before, _)) => {
                self.store.detach(before)?;
                self.made(place, stat)
            }
            None => self.made(place, stat),
        }
    }
}
