//! Linux's file systems, its clock and its threads.

use futures::{FutureExt, future::BoxFuture};
use holdfast_client_engine::system::{self, Class, Directory, Listing, Rename, Stat, System};
use rustix::{
    fs::{
        Advice, AtFlags, Dir, FileType, Mode, OFlags, RenameFlags, ResolveFlags, Stat as RawStat,
        StatxAttributes, StatxFlags, Timespec, Timestamps, UTIME_OMIT, fadvise, fchmod, fchown, fsync,
        futimens, linkat, mkdirat, openat, openat2, readlinkat, renameat, renameat_with, statat, statx,
        symlinkat, syncfs, unlinkat, utimensat,
    },
    io::Errno,
    process::Gid,
};
use std::{
    any::Any,
    collections::BTreeMap,
    fs::File,
    io::{self, Seek, SeekFrom, Write},
    num::NonZeroU64,
    os::{
        fd::{AsFd, AsRawFd, OwnedFd},
        unix::fs::FileExt,
    },
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError, atomic::AtomicU64},
    time::{SystemTime, UNIX_EPOCH},
};
use tokio::task::{JoinError, spawn_blocking};

/// Bytes of a file that the disk is given to write while more of them come: whoever waits for all has less to wait for.
const EARLY: u64 = 8 << 20;

const DIRECTORY: OFlags =
    OFlags::DIRECTORY.union(OFlags::NOFOLLOW).union(OFlags::RDONLY).union(OFlags::CLOEXEC);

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
        device: raw.st_dev,
        size: raw.st_size as u64,
        mtime_ns: ns(raw.st_mtime, raw.st_mtime_nsec as i64),
        born_ns: 0,
        ctime_ns: ns(raw.st_ctime, raw.st_ctime_nsec as i64),
        executable: class == Class::File && raw.st_mode & 0o100 != 0,
    }
}

/// A synced directory on this machine.
pub struct Linux {
    root: Arc<Opened>,
    path: PathBuf,
    promised: Arc<AtomicU64>,
}

/// What is going to be written to each file system, by its number.
static PROMISED: Mutex<BTreeMap<u64, Arc<AtomicU64>>> = Mutex::new(BTreeMap::new());

impl Linux {
    /// # Errors
    /// Where it is not there.
    pub fn open(path: &Path) -> io::Result<Self> {
        let root = rustix::fs::open(path, DIRECTORY, Mode::empty())?;
        let device = rustix::fs::fstat(&root)?.st_dev;
        let promised =
            PROMISED.lock().unwrap_or_else(PoisonError::into_inner).entry(device).or_default().clone();
        Ok(Self { root: Arc::new(Opened(root)), path: path.to_owned(), promised })
    }
}

impl System for Linux {
    fn root(&self) -> Arc<dyn Directory> {
        self.root.clone()
    }

    fn is_there(&self) -> bool {
        let found = rustix::fs::stat(&self.path);
        let same = found.and_then(|found| Ok((found, rustix::fs::fstat(&self.root.0)?)));
        same.is_ok_and(|(a, b)| (a.st_ino, a.st_dev) == (b.st_ino, b.st_dev))
    }

    fn path(&self) -> &Path {
        &self.path
    }

    fn sync(&self) -> io::Result<()> {
        Ok(syncfs(&self.root.0)?)
    }

    fn free(&self) -> io::Result<u64> {
        let room = rustix::fs::fstatvfs(&self.root.0)?;
        // Some say nothing of it.
        Ok(if room.f_blocks == 0 { u64::MAX } else { room.f_bavail.saturating_mul(room.f_frsize) })
    }

    fn now_ns(&self) -> i64 {
        SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_nanos() as i64)
    }

    fn promised(&self) -> Arc<AtomicU64> {
        self.promised.clone()
    }

    fn elsewhere(&self, work: Box<dyn FnOnce() + Send>) -> BoxFuture<'static, ()> {
        let ended = |done: Result<(), JoinError>| {
            if let Err(Ok(panic)) = done.map_err(JoinError::try_into_panic) {
                std::panic::resume_unwind(panic);
            }
        };
        spawn_blocking(work).map(ended).boxed()
    }
}

struct Opened(OwnedFd);

/// When a directory was made, in nanoseconds since 1970, or 0 where the file system does not know; and whether something is
/// mounted there.
fn origin(directory: impl AsFd, name: &[u8]) -> (i64, bool) {
    let Ok(found) = statx(directory, name, AtFlags::SYMLINK_NOFOLLOW, StatxFlags::BTIME) else {
        return (0, false);
    };
    let is_known = found.stx_mask & StatxFlags::BTIME.bits() != 0;
    let born = found.stx_btime;
    let born_ns = born.tv_sec.saturating_mul(1_000_000_000).saturating_add(born.tv_nsec.into());
    (if is_known { born_ns } else { 0 }, found.stx_attributes.contains(StatxAttributes::MOUNT_ROOT))
}

/// Sets the signal by which a lease's holder is told that it ends (`asm-generic/fcntl.h`): `libc` lacks it.
const F_SETSIG: libc::c_int = 10;

/// Whether a file is open for writing somewhere: a read lease is given only where it is not (fcntl(2)). Where the file system
/// has no leases, or the file is another user's, nobody knows, and it counts as closed.
#[expect(unsafe_code, reason = "no library has leases; these calls touch no memory")]
fn has_writers(file: &File) -> bool {
    let file = file.as_raw_fd();
    // SAFETY: the descriptor is open for as long as the file is borrowed, and integers are all that is given.
    unsafe {
        // Whoever opens it for writing in between is told of to us, by a signal that ends no process.
        libc::fcntl(file, F_SETSIG, libc::SIGURG);
        if libc::fcntl(file, libc::F_SETLEASE, libc::F_RDLCK) != 0 {
            return io::Error::last_os_error().kind() == io::ErrorKind::WouldBlock;
        }
        libc::fcntl(file, libc::F_SETLEASE, libc::F_UNLCK);
        false
    }
}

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

fn times_at(ns: i64) -> Timestamps {
    let time = Timespec { tv_sec: ns.div_euclid(1_000_000_000), tv_nsec: ns.rem_euclid(1_000_000_000) as _ };
    Timestamps { last_access: time, last_modification: time }
}

impl Directory for Opened {
    fn enter(&self, name: &[u8]) -> io::Result<Arc<dyn Directory>> {
        let opened = match openat2(&self.0, name, DIRECTORY, Mode::empty(), ResolveFlags::NO_XDEV) {
            // An older kernel, or a guard that does not know it.
            Err(Errno::NOSYS | Errno::PERM) => openat(&self.0, name, DIRECTORY, Mode::empty()),
            opened => opened,
        };
        Ok(Arc::new(Self(opened?)))
    }

    fn names(&self) -> io::Result<Listing> {
        let names = Dir::read_from(&self.0)?.map(|entry| Ok(entry?.file_name().to_bytes().to_vec()));
        Ok(Box::new(names.filter(|name| !matches!(name.as_deref(), Ok(b"." | b"..")))))
    }

    fn stat(&self, name: &[u8]) -> io::Result<Stat> {
        let stat = stat_of(&statat(&self.0, name, AtFlags::SYMLINK_NOFOLLOW)?);
        Ok(match stat.class {
            Class::Directory => {
                let (born_ns, is_mounted) = origin(&self.0, name);
                // What is mounted is elsewhere, though it be of the same file system.
                let device = if is_mounted { !stat.device } else { stat.device };
                Stat { born_ns, device, ..stat }
            }
            Class::File | Class::Link | Class::Other => stat,
        })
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
            Err(Errno::INVAL | Errno::NOSYS | Errno::OPNOTSUPP) => {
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
        let same_group = fchown(&file, None, Some(Gid::from_raw(old.st_gid))).is_ok();
        // What the old one's group may do is not for another group.
        let wanted = old.st_mode & if same_group { 0o666 } else { 0o606 };
        let runs = rustix::fs::fstat(&file)?.st_mode & 0o100 != 0;
        let mode = if runs { wanted | (wanted & 0o444) >> 2 } else { wanted };
        Ok(fchmod(&file, Mode::from_raw_mode(mode))?)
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
        Ok(fsync(&self.0)?)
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
        let end = match rustix::fs::seek(&self.0, rustix::fs::SeekFrom::Data(offset)) {
            Ok(data) => data,
            // No data follows.
            Err(Errno::NXIO) => self.0.metadata().map_or(0, |found| found.len()),
            Err(_) => 0,
        };
        end.saturating_sub(offset)
    }

    fn append(&self, bytes: &[u8]) -> io::Result<()> {
        let mut file = &self.0;
        file.write_all(bytes)?;
        let end = file.stream_position()?;
        let (from, to) = ((end - bytes.len() as u64) / EARLY * EARLY, end / EARLY * EARLY);
        // It is a hint: the system begins to write what is not needed in memory.
        let _may_fail =
            NonZeroU64::new(to - from).map(|length| fadvise(&self.0, from, Some(length), Advice::DontNeed));
        Ok(())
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
        has_writers(&self.0)
    }

    fn sync(&self) -> io::Result<()> {
        Ok(fsync(&self.0)?)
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
