//! The files of a synced folder on Linux and macOS.

use super::{calls, holes};
use crate::common;
use futures::future::BoxFuture;
use holdfast_client_engine::system::{self, Class, Directory, Listing, Rename, Stat, System};
use rustix::{
    fs::{
        AtFlags, Dir, FileType, Mode, OFlags, RenameFlags, Stat as RawStat, Timespec, Timestamps, UTIME_OMIT,
        XattrFlags, fchmod, fchown, fgetxattr, fgetxattr_query, flistxattr, flistxattr_query, fsetxattr,
        futimens, linkat, mkdirat, openat, readlinkat, renameat, renameat_with, statat, symlinkat, unlinkat,
        utimensat,
    },
    io::Errno,
    process::Gid,
};
use std::{
    any::Any,
    fs::File,
    io::{self, Seek, SeekFrom, Write},
    os::{fd::OwnedFd, unix::fs::FileExt},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError, atomic::AtomicU64},
};

const DIRECTORY: OFlags =
    OFlags::DIRECTORY.union(OFlags::NOFOLLOW).union(OFlags::RDONLY).union(OFlags::CLOEXEC);

/// Linux's limit for the value of an extended attribute, and for the list of their names.
const ATTRIBUTE_BYTES_MAX: usize = 64 << 10;

/// Extended attributes that vouch for a file's bytes or hold them, and so must not pass to other bytes.
const ATTRIBUTES_OF_CONTENT: [&[u8]; 5] =
    [b"security.capability", b"security.ima", b"security.evm", b"com.apple.decmpfs", b"com.apple.cs."];

/// The attributes in which Linux keeps a directory's list for new files, and a file's own list.
const DEFAULT_ACL: &str = "system.posix_acl_default";
const ACCESS_ACL: &str = "system.posix_acl_access";

fn stat_of(raw: &RawStat) -> Stat {
    let ns = |seconds: i64, nanos: i64| seconds.saturating_mul(1_000_000_000).saturating_add(nanos);
    let class = match FileType::from_raw_mode(raw.st_mode) {
        FileType::Directory => Class::Directory,
        FileType::RegularFile => Class::File,
        FileType::Symlink => Class::Link,
        FileType::Fifo
        | FileType::Socket
        | FileType::CharacterDevice
        | FileType::BlockDevice
        | FileType::Unknown => Class::Other,
    };
    Stat {
        class,
        inode: raw.st_ino,
        device: raw.st_dev as _,
        size: raw.st_size as u64,
        mtime_ns: ns(raw.st_mtime, raw.st_mtime_nsec as _),
        born_ns: 0,
        ctime_ns: ns(raw.st_ctime, raw.st_ctime_nsec as _),
        executable: class == Class::File && raw.st_mode & 0o100 != 0,
    }
}

/// A synced folder on this computer.
pub struct Folder {
    /// The open directory, and whether it is only a placeholder. See [`Folder::release`].
    root: Mutex<(Arc<Opened>, bool)>,
    /// The device and the inode of the directory.
    id: (u64, u64),
    path: PathBuf,
    promised: Arc<AtomicU64>,
    can_sync_all: bool,
    has_lasting_inodes: bool,
}

fn open_root(path: &Path) -> io::Result<(OwnedFd, (u64, u64))> {
    let root = rustix::fs::open(path, DIRECTORY.difference(OFlags::NOFOLLOW), Mode::empty())?;
    let stat = stat_of(&rustix::fs::fstat(&root)?);
    Ok((root, (stat.device, stat.inode)))
}

impl Folder {
    /// The path itself may be a link, as after the folder was moved to another disk.
    ///
    /// # Errors
    /// If it is no directory.
    pub fn open(path: &Path) -> io::Result<Self> {
        let (root, id) = open_root(path)?;
        Ok(Self {
            id,
            path: path.to_owned(),
            promised: common::reserved_on(id.0),
            can_sync_all: calls::can_sync_all(&root),
            has_lasting_inodes: calls::has_lasting_inodes(&root),
            root: Mutex::new((Arc::new(Opened(root)), false)),
        })
    }

    /// The number of its file system.
    pub fn device(&self) -> u64 {
        self.id.0
    }

    /// Closes the directory until its next use, so that its disk can be ejected. If it is gone by then, every operation fails
    /// and [`System::is_there`] is false.
    pub fn release(&self) {
        if let Ok(nothing) = File::open("/dev/null") {
            *self.root.lock().unwrap_or_else(PoisonError::into_inner) =
                (Arc::new(Opened(nothing.into())), true);
        }
    }

    /// The directory, and whether it could not be opened again.
    fn opened(&self) -> (Arc<Opened>, bool) {
        let mut root = self.root.lock().unwrap_or_else(PoisonError::into_inner);
        if root.1
            && let Ok((directory, id)) = open_root(&self.path)
            && id == self.id
        {
            *root = (Arc::new(Opened(directory)), false);
        }
        root.clone()
    }
}

impl System for Folder {
    fn root(&self) -> Arc<dyn Directory> {
        self.opened().0
    }

    fn is_there(&self) -> bool {
        let is_it = |found: Stat| (found.device, found.inode) == self.id;
        !self.opened().1 && rustix::fs::stat(&self.path).is_ok_and(|found| is_it(stat_of(&found)))
    }

    fn has_lasting_inodes(&self) -> bool {
        self.has_lasting_inodes
    }

    fn path(&self) -> &Path {
        &self.path
    }

    fn sync(&self) -> io::Result<()> {
        calls::sync_all(&self.opened().0.0)
    }

    fn can_sync_all(&self) -> bool {
        self.can_sync_all
    }

    fn free(&self) -> io::Result<u64> {
        let room = rustix::fs::fstatvfs(&self.opened().0.0)?;
        // Some say nothing of it.
        Ok(if room.f_blocks == 0 { u64::MAX } else { room.f_bavail.saturating_mul(room.f_frsize) })
    }

    fn now_ns(&self) -> i64 {
        common::now_ns()
    }

    fn promised(&self) -> Arc<AtomicU64> {
        self.promised.clone()
    }

    fn elsewhere(&self, work: Box<dyn FnOnce() + Send>) -> BoxFuture<'static, ()> {
        common::run_blocking(work)
    }
}

struct Opened(OwnedFd);

impl Opened {
    /// Renames where nothing is. Of a directory, and where there are no hard links, somebody may come in between: an empty
    /// directory is all that can be replaced by one.
    fn rename_by_link(&self, name: &[u8], to: &Self, goal: &[u8]) -> Result<(), Errno> {
        match linkat(&self.0, name, &to.0, goal, AtFlags::empty()) {
            Ok(()) if self.are_one(name, to, goal)? => return unlinkat(&self.0, name, AtFlags::empty()),
            // SSHFS counts names, not files: what is renamed stays what it is, and a second name is another.
            Ok(()) => unlinkat(&to.0, goal, AtFlags::empty())?,
            Err(Errno::EXIST) => return Err(Errno::EXIST),
            Err(_) => {}
        }
        match statat(&to.0, goal, AtFlags::SYMLINK_NOFOLLOW) {
            Err(Errno::NOENT) => renameat(&self.0, name, &to.0, goal),
            Ok(_) => Err(Errno::EXIST),
            Err(error) => Err(error),
        }
    }

    /// Whether two names are of one file.
    fn are_one(&self, name: &[u8], other: &Self, second: &[u8]) -> Result<bool, Errno> {
        let inode = |of: &Self, name| Ok::<_, Errno>(statat(&of.0, name, AtFlags::SYMLINK_NOFOLLOW)?.st_ino);
        Ok(inode(self, name)? == inode(other, second)?)
    }

    /// Exchanges a file with one that is replaced in one step, and has a second name until then. Where files have one name
    /// each, there is a moment without either.
    fn exchange_by_link(&self, name: &[u8], to: &Self, goal: &[u8]) -> Result<(), Errno> {
        let second = [name, b".old"].concat();
        match linkat(&to.0, goal, &self.0, &second, AtFlags::empty()) {
            Ok(()) if to.are_one(goal, self, &second)? => {}
            Ok(()) | Err(_) => renameat(&to.0, goal, &self.0, &second)?,
        }
        if let Err(error) = renameat(&self.0, name, &to.0, goal) {
            renameat(&self.0, &second, &to.0, goal)?;
            return Err(error);
        }
        renameat(&self.0, &second, &self.0, name)
    }
}

/// Copies extended attributes, such as tags and ACLs. One that cannot be copied does not fail the download.
fn copy_attributes(from: &OwnedFd, to: &OwnedFd) {
    if !flistxattr_query(from).is_ok_and(|length| length > 0) {
        return;
    }
    let mut names = vec![0u8; ATTRIBUTE_BYTES_MAX];
    let length = flistxattr(from, &mut names[..]).unwrap_or_default();
    let is_copied =
        |name: &&[u8]| !name.is_empty() && !ATTRIBUTES_OF_CONTENT.iter().any(|of| name.starts_with(of));
    for name in names[..length].split(|byte| *byte == 0).filter(is_copied) {
        let copied = fgetxattr_query(from, name).and_then(|length| {
            let mut value = vec![0u8; length];
            let length = fgetxattr(from, name, &mut value[..])?;
            fsetxattr(to, name, &value[..length.min(value.len())], XattrFlags::empty())
        });
        if let Err(error) = copied {
            tracing::debug!(%error, name = %String::from_utf8_lossy(name), "extended attribute not kept");
        }
    }
}

fn times_at(ns: i64) -> Timestamps {
    let time = Timespec { tv_sec: ns.div_euclid(1_000_000_000), tv_nsec: ns.rem_euclid(1_000_000_000) as _ };
    Timestamps { last_access: time, last_modification: time }
}

impl Directory for Opened {
    fn enter(&self, name: &[u8]) -> io::Result<Arc<dyn Directory>> {
        Ok(Arc::new(Self(calls::enter(&self.0, name, DIRECTORY)?)))
    }

    fn names(&self) -> io::Result<Listing> {
        let names = Dir::read_from(&self.0)?.map(|entry| Ok(entry?.file_name().to_bytes().to_vec()));
        calls::normalized(
            &self.0,
            Box::new(names.filter(|name| !matches!(name.as_deref(), Ok(b"." | b"..")))),
        )
    }

    fn stat(&self, name: &[u8]) -> io::Result<Stat> {
        let stat = stat_of(&statat(&self.0, name, AtFlags::SYMLINK_NOFOLLOW)?);
        Ok(match stat.class {
            Class::Directory => {
                let (born_ns, is_mounted) = calls::origin(&self.0, name);
                // What is mounted is elsewhere, though it be of the same file system.
                let device = if is_mounted { !stat.device } else { stat.device };
                Stat { born_ns, device, ..stat }
            }
            Class::File | Class::Link | Class::Other => stat,
        })
    }

    fn born_ns(&self, name: &[u8]) -> Option<i64> {
        calls::born_ns(&self.0, name)
    }

    fn open(&self, name: &[u8]) -> io::Result<Box<dyn system::File>> {
        let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
        Ok(Box::new(OpenFile(File::from(openat(&self.0, name, flags, Mode::empty())?))))
    }

    fn create(&self, name: &[u8]) -> io::Result<Box<dyn system::File>> {
        let flags = OFlags::RDWR | OFlags::CREATE | OFlags::EXCL | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        Ok(Box::new(OpenFile(File::from(openat(&self.0, name, flags, Mode::from_raw_mode(0o666))?))))
    }

    fn extend(&self, name: &[u8], bytes: u64) -> io::Result<Box<dyn system::File>> {
        let flags = OFlags::RDWR | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let mut file = File::from(openat(&self.0, name, flags, Mode::empty())?);
        file.set_len(bytes)?;
        file.seek(SeekFrom::Start(bytes))?;
        Ok(Box::new(OpenFile(file)))
    }

    fn read_link(&self, name: &[u8]) -> io::Result<Vec<u8>> {
        Ok(readlinkat(&self.0, name, Vec::new())?.into_bytes())
    }

    fn make_link(&self, target: &[u8], name: &[u8], mtime_ns: i64) -> io::Result<()> {
        symlinkat(target, &self.0, name)?;
        let _keeps_none = utimensat(&self.0, name, &times_at(mtime_ns), AtFlags::SYMLINK_NOFOLLOW);
        Ok(())
    }

    fn make_directory(&self, name: &[u8], private: bool) -> io::Result<()> {
        Ok(mkdirat(&self.0, name, Mode::from_raw_mode(if private { 0o700 } else { 0o777 }))?)
    }

    fn rename(&self, name: &[u8], to: &dyn Directory, goal: &[u8], how: Rename) -> io::Result<()> {
        let to = (to as &dyn Any).downcast_ref::<Self>().ok_or(Errno::XDEV)?;
        let flags = match how {
            Rename::Alone => RenameFlags::NOREPLACE,
            Rename::Exchange => RenameFlags::EXCHANGE,
        };
        match renameat_with(&self.0, name, &to.0, goal, flags) {
            // NFS, SSHFS and others take no flags.
            Err(error) if [Errno::INVAL, Errno::NOSYS, Errno::OPNOTSUPP, Errno::NOTSUP].contains(&error) => {
                let done = match how {
                    Rename::Alone => self.rename_by_link(name, to, goal),
                    Rename::Exchange => self.exchange_by_link(name, to, goal),
                };
                Ok(done?)
            }
            done => Ok(done?),
        }
    }

    fn admit_as(&self, name: &[u8], of: &dyn Directory, other: &[u8]) -> io::Result<()> {
        let of = (of as &dyn Any).downcast_ref::<Self>().ok_or(Errno::XDEV)?;
        let old = statat(&of.0, other, AtFlags::SYMLINK_NOFOLLOW)?;
        // A link admits everybody.
        if FileType::from_raw_mode(old.st_mode) != FileType::RegularFile {
            return Ok(());
        }
        let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
        let file = openat(&self.0, name, flags, Mode::empty())?;
        // Before the mode changes: writing an attribute needs write permission.
        if let Ok(replaced) = openat(&of.0, other, flags, Mode::empty()) {
            copy_attributes(&replaced, &file);
        }
        let same_group = fchown(&file, None, Some(Gid::from_raw(old.st_gid))).is_ok();
        // What the old one's group may do is not for another group.
        let wanted = old.st_mode & if same_group { 0o666 } else { 0o606 };
        let runs = rustix::fs::fstat(&file)?.st_mode & 0o100 != 0;
        let mode = if runs { wanted | (wanted & 0o444) >> 2 } else { wanted };
        Ok(fchmod(&file, Mode::from_raw_mode(mode))?)
    }

    fn inherit_from(&self, name: &[u8], goal: &dyn Directory) -> io::Result<()> {
        let goal = (goal as &dyn Any).downcast_ref::<Self>().ok_or(Errno::XDEV)?;
        let directory = rustix::fs::fstat(&goal.0)?;
        let passes_group = directory.st_mode & 0o2000 != 0;
        let list_bytes = fgetxattr_query(&goal.0, DEFAULT_ACL).unwrap_or_default();
        if !passes_group && list_bytes == 0 {
            return Ok(());
        }
        let file = openat(&self.0, name, OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::CLOEXEC, Mode::empty())?;
        if passes_group {
            let _not_a_member = fchown(&file, None, Some(Gid::from_raw(directory.st_gid)));
        }
        if list_bytes > 0 {
            let runs = rustix::fs::fstat(&file)?.st_mode & 0o100 != 0;
            let mut list = vec![0u8; list_bytes];
            let length = fgetxattr(&goal.0, DEFAULT_ACL, &mut list[..])?;
            fsetxattr(&file, ACCESS_ACL, &list[..length.min(list_bytes)], XattrFlags::empty())?;
            // The list has set the mode. As for any new file, only an executable one keeps the execute bits.
            let mode = rustix::fs::fstat(&file)?.st_mode & 0o777;
            fchmod(&file, Mode::from_raw_mode(if runs { mode | 0o100 } else { mode & 0o666 }))?;
        }
        Ok(())
    }

    fn is_read_only(&self, name: &[u8]) -> io::Result<bool> {
        Ok(statat(&self.0, name, AtFlags::SYMLINK_NOFOLLOW)?.st_mode & 0o200 == 0)
    }

    fn set_read_only(&self, name: &[u8], is_read_only: bool) -> io::Result<()> {
        let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
        let file = openat(&self.0, name, flags, Mode::empty())?;
        let mode = rustix::fs::fstat(&file)?.st_mode & 0o7777;
        Ok(fchmod(&file, Mode::from_raw_mode(if is_read_only { mode & !0o222 } else { mode | 0o200 }))?)
    }

    fn remove_file(&self, name: &[u8]) -> io::Result<()> {
        Ok(unlinkat(&self.0, name, AtFlags::empty())?)
    }

    fn remove_directory(&self, name: &[u8]) -> io::Result<()> {
        Ok(unlinkat(&self.0, name, AtFlags::REMOVEDIR)?)
    }

    fn set_modified(&self, mtime_ns: i64) -> io::Result<()> {
        let last_access = Timespec { tv_sec: 0, tv_nsec: UTIME_OMIT };
        Ok(futimens(&self.0, &Timestamps { last_access, ..times_at(mtime_ns) })?)
    }

    fn sync(&self) -> io::Result<()> {
        calls::sync(&self.0)
    }
}

/// A file that is open, as an engine reads and writes it.
pub struct OpenFile(pub File);

impl system::File for OpenFile {
    fn stat(&self) -> io::Result<Stat> {
        Ok(stat_of(&rustix::fs::fstat(&self.0)?))
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        FileExt::read_at(&self.0, buffer, offset)
    }

    fn hole_at(&self, offset: u64) -> u64 {
        holes::length_at(&self.0, offset)
    }

    fn append(&self, bytes: &[u8]) -> io::Result<()> {
        let mut file = &self.0;
        file.write_all(bytes)?;
        calls::start_writeback(file, bytes.len() as u64)
    }

    fn skip(&self, bytes: u64) -> io::Result<()> {
        let mut file = &self.0;
        let end = file.seek(SeekFrom::Current(bytes.cast_signed()))?;
        file.set_len(end)
    }

    fn set_modified(&self, mtime_ns: i64) -> io::Result<()> {
        Ok(futimens(&self.0, &times_at(mtime_ns))?)
    }

    fn mark(&self, executable: bool) -> io::Result<()> {
        let mode = rustix::fs::fstat(&self.0)?.st_mode & 0o7777;
        let mode = if executable { mode | (mode & 0o444) >> 2 } else { mode & !0o111 };
        Ok(fchmod(&self.0, Mode::from_raw_mode(mode))?)
    }

    fn has_writers(&self) -> bool {
        calls::has_writers(&self.0)
    }

    fn knows_writers(&self) -> bool {
        calls::knows_writers(&self.0)
    }

    fn sync(&self) -> io::Result<()> {
        calls::sync(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn names_are_exchanged_and_given_without_flags() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let opened = Opened(rustix::fs::open(root.path(), DIRECTORY, Mode::empty()).expect("it is there"));
        let text = |name: &str| fs::read_to_string(root.path().join(name)).ok();
        fs::write(root.path().join("new"), "new").expect("it is written");
        fs::write(root.path().join("old"), "old").expect("it is written");
        assert_eq!(opened.rename_by_link(b"new", &opened, b"old"), Err(Errno::EXIST));
        opened.exchange_by_link(b"new", &opened, b"old").expect("they are exchanged");
        assert_eq!((text("new").as_deref(), text("old").as_deref()), (Some("old"), Some("new")));
        opened.rename_by_link(b"new", &opened, b"else").expect("nothing is there");
        fs::create_dir(root.path().join("directory")).expect("it is made");
        assert_eq!(opened.rename_by_link(b"directory", &opened, b"else"), Err(Errno::EXIST));
        opened.rename_by_link(b"directory", &opened, b"moved").expect("nothing is there");
        let mut names = opened.list().expect("it is listed");
        names.sort();
        assert_eq!(names, [b"else".as_slice(), b"moved", b"old"]);
    }
}
