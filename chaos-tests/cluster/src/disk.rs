//! A disk that can be slow, hung or unreadable: a FUSE file that covers a disk image, below the loop device and ext4.

use fuser::{
    Config, Errno, FileAttr, FileHandle, FileType, Filesystem, FopenFlags, INodeNo, LockOwner, OpenFlags,
    ReplyAttr, ReplyData, ReplyEmpty, ReplyOpen, ReplyWrite, Request, WriteFlags,
};
use std::{
    fs::File,
    io,
    os::unix::fs::FileExt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    thread,
    time::{Duration, UNIX_EPOCH},
};

/// What a read or a cache flush takes on a slow disk: a dying hard disk that retries its seeks.
const DELAY: Duration = Duration::from_millis(600);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskFault {
    Slow,
    Hung,
    /// Reads fail, and writes succeed.
    Unreadable,
}

#[derive(Default)]
struct State {
    fault: Option<DiskFault>,
    was_hit: bool,
}

#[derive(Clone)]
pub struct Disk {
    image: Arc<File>,
    size: u64,
    state: Arc<Mutex<State>>,
}

impl Disk {
    /// Mounts itself over `path`, and serves until that is unmounted.
    pub fn cover(path: &str) -> io::Result<Self> {
        let image = File::options().read(true).write(true).open(path)?;
        let disk = Self { size: image.metadata()?.len(), image: Arc::new(image), state: Arc::default() };
        // Dropping the session would wait for every mount namespace that has copied the mount.
        std::mem::forget(fuser::spawn_mount(disk.clone(), path, &Config::default())?);
        Ok(disk)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn set(&self, fault: Option<DiskFault>) {
        *self.state() = State { fault, was_hit: false };
    }

    /// Whether the current fault has delayed or failed a request.
    pub fn was_hit(&self) -> bool {
        self.state().was_hit
    }

    fn hits(&self, fault: DiskFault) -> bool {
        let mut state = self.state();
        let is_set = state.fault == Some(fault);
        state.was_hit |= is_set;
        is_set
    }

    fn wait(&self, seeks: bool) {
        while self.hits(DiskFault::Hung) {
            thread::park_timeout(DELAY);
        }
        if seeks && self.hits(DiskFault::Slow) {
            thread::park_timeout(DELAY);
        }
    }
}

impl Filesystem for Disk {
    fn getattr(&self, _: &Request, ino: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        let attributes = FileAttr {
            ino,
            size: self.size,
            blocks: 0,
            atime: UNIX_EPOCH,
            mtime: UNIX_EPOCH,
            ctime: UNIX_EPOCH,
            crtime: UNIX_EPOCH,
            kind: FileType::RegularFile,
            perm: 0o600,
            nlink: 1,
            uid: 0,
            gid: 0,
            rdev: 0,
            flags: 0,
            blksize: 4096,
        };
        reply.attr(&Duration::from_secs(3600), &attributes);
    }

    fn open(&self, _: &Request, _: INodeNo, _: OpenFlags, _: bool, reply: ReplyOpen) {
        reply.opened(FileHandle(0), FopenFlags::FOPEN_DIRECT_IO);
    }

    fn read(
        &self,
        _: &Request,
        _: INodeNo,
        _: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        self.wait(true);
        let mut data = vec![0; size as usize];
        match self.image.read_at(&mut data, offset) {
            Ok(read) if !self.hits(DiskFault::Unreadable) => reply.data(&data[..read]),
            Ok(_) | Err(_) => reply.error(Errno::EIO),
        }
    }

    fn write(
        &self,
        _: &Request,
        _: INodeNo,
        _: FileHandle,
        offset: u64,
        data: &[u8],
        _: WriteFlags,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        self.wait(false);
        match self.image.write_all_at(data, offset) {
            Ok(()) => reply.written(data.len() as u32),
            Err(_) => reply.error(Errno::EIO),
        }
    }

    /// The image is not synced, because no fault cuts this machine's power.
    fn fsync(&self, _: &Request, _: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        self.wait(true);
        reply.ok();
    }
}
