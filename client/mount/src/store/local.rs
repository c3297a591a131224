//! The changes that programs make to names and attributes. Each fails with the error number that POSIX prescribes.

use super::{DELETED, Entry, Kind, Listed, NAME_BYTES_MAX, PARKED, Posix, ROOT, Store, change, now_ns};
use crate::errors::refuse;
use holdfast_client_engine::{error::Result, params};
use holdfast_core::limits::KEY_BYTES_MAX;

/// The attributes that a `setattr` request changes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Attributes {
    pub mode: Option<u32>,
    pub uid: Option<u32>,
    pub gid: Option<u32>,
    pub atime_ns: Option<i64>,
    pub mtime_ns: Option<i64>,
    /// The change drops the set-user-ID and set-group-ID bits.
    pub drops_set_id: bool,
}

impl Attributes {
    pub fn apply(self, entry: &mut Entry) {
        let old = entry.posix;
        entry.posix = Posix {
            mode: self.mode.map(|mode| mode & 0o7777).or(old.mode),
            uid: self.uid.or(old.uid),
            gid: self.gid.or(old.gid),
            atime_ns: self.atime_ns.or(old.atime_ns).or(Some(entry.mtime_ns)),
            ctime_ns: Some(now_ns()),
        };
        if self.drops_set_id && entry.kind != Kind::Folder {
            // Without the group's executable bit, the set-group-ID bit grants nothing and stays.
            let bits = |mode| libc::S_ISUID | if mode & libc::S_IXGRP == 0 { 0 } else { libc::S_ISGID };
            entry.posix.mode = entry.posix.mode.map(|mode| mode & !bits(mode));
        }
        entry.mtime_ns = self.mtime_ns.unwrap_or(entry.mtime_ns);
        if let (Some(mode), Kind::File | Kind::Executable) = (self.mode, entry.kind) {
            entry.kind = if mode & 0o100 == 0 { Kind::File } else { Kind::Executable };
        }
    }
}

impl Store {
    pub fn is_read_only(&self, entry: &Entry) -> bool {
        entry.space.is_some_and(|space| self.read_only.contains(&space))
    }

    pub fn require_writable(&self, entry: &Entry) -> Result<()> {
        match entry.space {
            None => refuse(libc::EPERM),
            Some(_) if self.is_read_only(entry) => refuse(libc::EROFS),
            Some(_) => Ok(()),
        }
    }

    /// Creates a name. A file is not uploaded before its first layer is saved.
    pub fn create(&mut self, parent: i64, name: &[u8], kind: Kind, attributes: Attributes) -> Result<Entry> {
        let folder = self.destination(parent, name)?;
        if self.child(parent, name)?.is_some() {
            return refuse(libc::EEXIST);
        }
        // Without a trash folder, a file manager deletes, and the files go to the space's trash.
        if parent == ROOT && kind == Kind::Folder && is_desktop_trash(name) {
            return refuse(libc::EPERM);
        }
        let (space, name, mtime_ns) = (folder.space, name.to_vec(), now_ns());
        let mut entry =
            Entry { space, parent, name, kind, mtime_ns, listed: Listed::Current, ..Entry::default() };
        attributes.apply(&mut entry);
        if folder.posix.mode.is_some_and(|mode| mode & libc::S_ISGID != 0) {
            entry.posix.gid = folder.posix.gid;
            entry.posix.mode =
                entry.posix.mode.map(|mode| if kind == Kind::Folder { mode | libc::S_ISGID } else { mode });
        }
        entry.mark(change::PLACE, false);
        if kind.has_content() {
            (entry.changes, entry.due_ms) = (change::PLACE | change::CONTENT, PARKED);
        }
        self.touch_here(parent)?;
        self.insert(entry)
    }

    /// Deletes a file, or an empty folder. The folder must have been listed.
    pub fn remove(&mut self, parent: i64, name: &[u8], is_folder: bool) -> Result<()> {
        let Some(entry) = self.child(parent, name)? else { return refuse(libc::ENOENT) };
        if entry.is_root() {
            return refuse(libc::EPERM);
        }
        // After a role was lowered, deleting is how a user gives up a refused change.
        if self.is_read_only(&entry) && entry.has(change::CONTENT) && !is_folder && entry.server.is_some() {
            return self.revert(&entry, !0);
        }
        if entry.server.is_some() {
            self.require_writable(&entry)?;
        }
        self.unlink(&entry, is_folder)?;
        self.record_move(&entry)?;
        self.touch_here(parent)
    }

    /// Both folders must have been listed, and so must a folder that is replaced.
    pub fn rename(
        &mut self,
        (parent, name): (i64, &[u8]),
        to: (i64, &[u8]),
        may_replace: bool,
    ) -> Result<()> {
        let Some(entry) = self.child(parent, name)? else { return refuse(libc::ENOENT) };
        if entry.is_root() {
            return refuse(libc::EPERM);
        }
        if self.destination(to.0, to.1)?.space != entry.space {
            return refuse(libc::EXDEV);
        }
        let is_folder = entry.kind == Kind::Folder;
        if is_folder && self.ancestry(to.0)?.iter().any(|above| above.id == entry.id) {
            return refuse(libc::EINVAL);
        }
        let replaced = self.child(to.0, to.1)?;
        match &replaced {
            Some(other) if other.id == entry.id => return Ok(()),
            Some(_) if !may_replace => return refuse(libc::EEXIST),
            Some(other) => self.unlink(other, is_folder)?,
            None => {}
        }
        let is_being_written = self.is_being_written(entry.id);
        self.update(&entry, |entry| {
            (entry.parent, entry.name, entry.posix.ctime_ns) = (to.0, to.1.to_vec(), Some(now_ns()));
            entry.pinned |= replaced.is_some_and(|other| other.pinned);
            entry.mark(change::PLACE, is_being_written);
        })?;
        self.touch_here(parent)?;
        self.touch_here(to.0)
    }

    pub fn set_attributes(&mut self, entry: &Entry, attributes: Attributes) -> Result<Entry> {
        self.require_writable(entry)?;
        let is_being_written = self.is_being_written(entry.id);
        self.update(entry, |entry| {
            let (kind, mtime_ns) = (entry.kind, entry.mtime_ns);
            attributes.apply(entry);
            let changes = if entry.kind == kind { 0 } else { change::EXECUTABLE }
                | if entry.mtime_ns == mtime_ns { 0 } else { change::TIME };
            if changes != 0 && !entry.is_root() && !entry.is_deleted() {
                entry.mark(changes, is_being_written);
            }
        })
    }

    /// The folder `parent`, if `name` can be added to it.
    fn destination(&self, parent: i64, name: &[u8]) -> Result<Entry> {
        let chain = self.ancestry(parent)?;
        let Some(folder) = chain.first().filter(|folder| !folder.is_deleted()) else {
            return refuse(libc::ENOENT);
        };
        self.require_writable(folder)?;
        let above: usize =
            chain.iter().filter(|entry| !entry.is_root()).map(|entry| entry.name.len() + 1).sum();
        // A folder's key ends with a slash.
        if name.len() > NAME_BYTES_MAX || above + name.len() >= KEY_BYTES_MAX {
            return refuse(libc::ENAMETOOLONG);
        }
        Ok(folder.clone())
    }

    fn unlink(&mut self, entry: &Entry, is_folder: bool) -> Result<()> {
        match (entry.kind == Kind::Folder, is_folder) {
            (true, false) => return refuse(libc::EISDIR),
            (false, true) => return refuse(libc::ENOTDIR),
            (true, true) if self.first("WHERE parent = ?", params![entry.id])?.is_some() => {
                return refuse(libc::ENOTEMPTY);
            }
            (true, true) | (false, false) => {}
        }
        // A commit may be creating it right now.
        if entry.server.is_none() && entry.sent.is_none() {
            return self.delete(entry);
        }
        self.drop_layers(entry.id, |_| true)?;
        let deleted = self.update(entry, |entry| {
            (entry.parent, entry.changes) = (DELETED, 0);
            entry.mark(change::PLACE, false);
        });
        deleted.map(drop)
    }

    /// A folder that gains or loses a name has the present time, also if a program had set another.
    fn touch_here(&self, folder: i64) -> Result<()> {
        self.db.execute(
            "UPDATE entries SET mtime_ns = ?, ctime_ns = NULL WHERE id = ?",
            params![now_ns(), folder],
        )?;
        self.db
            .execute(
                "UPDATE entries SET changes = changes & ~8 WHERE id = ? AND changes & 8",
                params![folder],
            )
            .map(drop)
    }
}

/// Whether it is `.Trash-UID`, which desktops create at the top of a file system.
fn is_desktop_trash(name: &[u8]) -> bool {
    name.strip_prefix(b".Trash-").is_some_and(|uid| !uid.is_empty() && uid.iter().all(u8::is_ascii_digit))
}
