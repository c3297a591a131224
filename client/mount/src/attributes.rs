//! The attributes of an entry, as the kernel takes them.

use crate::store::{Entry, Kind};
use fuser::{FileAttr, FileType, INodeNo};
use std::{
    sync::LazyLock,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

/// The user and the group of the entries that have no owner of their own.
static OWNER: LazyLock<(u32, u32)> =
    LazyLock::new(|| (rustix::process::getuid().as_raw(), rustix::process::getgid().as_raw()));

pub fn file_type(kind: Kind) -> FileType {
    match kind {
        Kind::Folder => FileType::Directory,
        Kind::File | Kind::Executable => FileType::RegularFile,
        Kind::Link => FileType::Symlink,
        Kind::Fifo => FileType::NamedPipe,
        Kind::Socket => FileType::Socket,
    }
}

pub fn attributes(entry: &Entry, exists: bool, is_read_only: bool) -> FileAttr {
    let (posix, mtime) = (entry.posix, time_of(entry.mtime_ns));
    FileAttr {
        ino: INodeNo(entry.inode()),
        size: entry.bytes,
        // With fewer blocks, `cp` and `tar` would take the file for a sparse one.
        blocks: entry.bytes.div_ceil(512),
        atime: posix.atime_ns.map_or(mtime, time_of),
        mtime,
        ctime: posix.ctime_ns.map_or(mtime, time_of),
        crtime: mtime,
        kind: file_type(entry.kind),
        perm: permissions(entry, is_read_only) as u16,
        // For a folder, 1 tells `find` that the number of subfolders is unknown.
        nlink: exists.into(),
        uid: posix.uid.unwrap_or(OWNER.0),
        gid: posix.gid.unwrap_or(OWNER.1),
        rdev: 0,
        blksize: 128 << 10,
        flags: 0,
    }
}

fn permissions(entry: &Entry, is_read_only: bool) -> u32 {
    // Another device may have changed the executable bit since the mode was set here.
    let mode = match (entry.kind, entry.posix.mode) {
        (Kind::Link, _) => return 0o777,
        (Kind::Folder, mode) => return mode.unwrap_or(0o755),
        (Kind::File, Some(mode)) if mode & 0o100 != 0 => mode & !0o111,
        (Kind::Executable, Some(mode)) if mode & 0o100 == 0 => mode | 0o100 | (mode & 0o044) >> 2,
        (Kind::Executable, mode) => mode.unwrap_or(0o755),
        (Kind::File | Kind::Fifo | Kind::Socket, mode) => mode.unwrap_or(0o644),
    };
    if is_read_only { mode & !0o222 } else { mode }
}

fn time_of(ns: i64) -> SystemTime {
    let distance = Duration::from_nanos(ns.unsigned_abs());
    if ns < 0 { UNIX_EPOCH - distance } else { UNIX_EPOCH + distance }
}

/// Nanoseconds since 1970, limited to the years 1677 to 2262.
pub fn nanoseconds(time: SystemTime) -> i64 {
    let count = |distance: Duration| i64::try_from(distance.as_nanos()).unwrap_or(i64::MAX);
    time.duration_since(UNIX_EPOCH).map_or_else(|before| -count(before.duration()), count)
}
