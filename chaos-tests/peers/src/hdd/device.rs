//! A simulated disk: a FUSE file that covers a sparse image, below a loop device and a file system.
//!
//! Only child processes may access the file system. A thread of this process that waited for the disk would keep the
//! process from exiting once the FUSE thread is gone. If the process is killed, pending requests fail, the mounts end
//! with the sandbox's namespace, and the kernel frees the loop device.

use super::model::Model;
use crate::{
    data::{GIB, MIB},
    process,
};
use fuser::{
    BackgroundSession, Errno, FileAttr, FileHandle, FileType, FopenFlags, INodeNo, KernelConfig, LockOwner,
    OpenFlags, ReplyAttr, ReplyData, ReplyEmpty, ReplyOpen, ReplyWrite, Request, WriteFlags,
};
use std::{
    fs::{self, File},
    io,
    os::unix::fs::FileExt,
    path::PathBuf,
    process::Command,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant, UNIX_EPOCH},
};

/// No run comes close to filling this. Only written blocks take space.
const IMAGE_BYTES: u64 = 64 * GIB;

#[derive(Clone, Copy, Debug)]
pub struct Format {
    pub name: &'static str,
    /// `loop` makes the kernel free the loop device on unmount.
    mount_options: &'static str,
}

pub const XFS: Format = Format { name: "xfs", mount_options: "loop,noatime" };
pub const EXT4: Format = Format { name: "ext4", mount_options: "loop,noatime,noinit_itable" };

#[derive(Default)]
pub struct State {
    pub model: Model,
    /// Whether requests take their modelled time.
    pub is_delayed: bool,
}

pub struct Disk {
    image: PathBuf,
    mount_point: PathBuf,
    format: Format,
    state: Arc<Mutex<State>>,
    _fuse: BackgroundSession,
}

impl Disk {
    pub fn create(image: PathBuf, mount_point: PathBuf, format: Format) -> io::Result<Self> {
        let file = File::create_new(&image)?;
        file.set_len(IMAGE_BYTES)?;
        process::output(Command::new(format!("mkfs.{}", format.name)).arg("-q").arg(&image))?;
        fs::create_dir_all(&mount_point)?;
        let state = Arc::default();
        let platter = Platter { file, state: Arc::clone(&state), buffer: Mutex::default() };
        let _fuse = fuser::spawn_mount(platter, &image, &fuser::Config::default())
            .map_err(|error| io::Error::other(format!("cannot mount a FUSE file: {error}")))?;
        let disk = Self { image, mount_point, format, state, _fuse };
        disk.mount()?;
        Ok(disk)
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    pub fn sync(&self) -> io::Result<()> {
        process::flush_file_system(&self.mount_point)
    }

    /// Empties the page, inode and dentry caches of this file system.
    pub fn remount(&self) -> io::Result<()> {
        process::output(Command::new("umount").arg(&self.mount_point))?;
        self.mount()
    }

    fn mount(&self) -> io::Result<()> {
        let options = ["-t", self.format.name, "-o", self.format.mount_options];
        process::output(Command::new("mount").args(options).arg(&self.image).arg(&self.mount_point))?;
        let device = process::output(Command::new("mountpoint").arg("--fs-devno").arg(&self.mount_point))?;
        fs::write(format!("/sys/dev/block/{}/queue/read_ahead_kb", device.trim()), "128")
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        self.state().is_delayed = false;
        let _not_mounted = Command::new("umount").arg("--lazy").arg(&self.mount_point).output();
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The FUSE file. One thread serves it, so requests never overlap.
struct Platter {
    file: File,
    state: Arc<Mutex<State>>,
    buffer: Mutex<Vec<u8>>,
}

impl Platter {
    /// Runs `copy`, and sleeps for the rest of the modelled time.
    fn access(&self, offset: u64, bytes: usize, copy: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        let deadline = {
            let mut state = lock(&self.state);
            Instant::now() + state.model.access(offset, bytes as u64) * u32::from(state.is_delayed)
        };
        copy()?;
        process::pause(deadline.saturating_duration_since(Instant::now()));
        Ok(())
    }
}

impl fuser::Filesystem for Platter {
    fn init(&mut self, _: &Request, config: &mut KernelConfig) -> io::Result<()> {
        config
            .set_max_write(MIB as u32)
            .map(drop)
            .map_err(|_| io::Error::other("FUSE refuses 1 MiB requests"))
    }

    fn getattr(&self, _: &Request, ino: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        let attributes = FileAttr {
            ino,
            size: IMAGE_BYTES,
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
        let (mut buffer, size) = (lock(&self.buffer), size as usize);
        if buffer.len() < size {
            buffer.resize(size, 0);
        }
        match self.access(offset, size, || self.file.read_exact_at(&mut buffer[..size], offset)) {
            Ok(()) => reply.data(&buffer[..size]),
            Err(_) => reply.error(Errno::EIO),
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
        match self.access(offset, data.len(), || self.file.write_all_at(data, offset)) {
            Ok(()) => reply.written(data.len() as u32),
            Err(_) => reply.error(Errno::EIO),
        }
    }

    /// The image is not synced, because the machine's own disk must not set the pace.
    fn fsync(&self, _: &Request, _: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        lock(&self.state).model.flush();
        reply.ok();
    }
}
