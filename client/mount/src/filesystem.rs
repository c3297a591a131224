//! Translates between the kernel's requests and [`Operations`].
//!
//! A request starts on the thread that read it. If it has to wait, it continues as a task, so that it blocks no other.

use crate::{
    attributes::{file_type, nanoseconds},
    errors::{self, is_refusal},
    operations::Operations,
    store::{Attributes, Invalidation, Kind, NAME_BYTES_MAX, ROOT, now_ns},
};
use fuser::{
    Errno, FallocateFlags, FileAttr, FileHandle, FileType, Filesystem, FopenFlags, Generation, INodeNo,
    InitFlags, IoctlFlags, KernelConfig, LockOwner, Mode, Notifier, OpenAccMode, OpenFlags, Owner,
    RenameFlags, ReplyAttr, ReplyCreate, ReplyData, ReplyDirectory, ReplyEmpty, ReplyEntry, ReplyIoctl,
    ReplyLseek, ReplyOpen, ReplyStatfs, ReplyStatx, ReplyWrite, ReplyXattr, Request, SecurityContext,
    SetAttr, StatxMask, TimeOrNow, Whence, WriteFlags, XattrFlags,
};
use futures::FutureExt;
use holdfast_client_engine::error::{Error, Result};
use std::{
    ffi::OsStr,
    io,
    os::unix::ffi::OsStrExt,
    path::Path,
    sync::{Arc, mpsc::Receiver},
    time::Duration,
};
use tokio::runtime::Handle;

/// How long the kernel trusts a name or attributes. It covers the changes that are too large to invalidate one by one.
const TTL: Duration = Duration::from_secs(1);

/// Read-ahead requests that the kernel may have in flight. With its default of 12, one slow file delays all others.
const BACKGROUND_REQUESTS: u16 = 1024;

const BLOCK_BYTES: u32 = 4096;

/// Directory offsets 1 and 2 follow `.` and `..`. A child's offset is its id plus this.
const DOTS: u64 = 2;

/// An inode's content changes only through the kernel, so its page cache stays valid.
const OPEN_FLAGS: FopenFlags = FopenFlags::FOPEN_KEEP_CACHE;

pub struct Adapter {
    operations: Arc<Operations>,
    runtime: Handle,
}

/// Passes invalidations to the kernel. It needs a thread of its own: the kernel may wait for a request's reply first.
pub fn send_invalidations(notifier: &Notifier, invalidations: Receiver<Invalidation>) {
    for invalidation in invalidations {
        let sent = match invalidation {
            Invalidation::Name { parent, name } => {
                notifier.inval_entry(INodeNo(parent), OsStr::from_bytes(&name))
            }
            Invalidation::Attributes(inode) => notifier.inval_inode(INodeNo(inode), -1, 0),
        };
        if let Err(error) = sent {
            tracing::trace!(%error, "the kernel refused an invalidation");
        }
    }
}

impl Adapter {
    pub fn new(operations: Operations) -> Self {
        Self { operations: Arc::new(operations), runtime: Handle::current() }
    }

    fn run<F: Future<Output = ()> + Send + 'static>(&self, request: impl FnOnce(Arc<Operations>) -> F) {
        let _runtime = self.runtime.enter();
        let mut request = Box::pin(request(self.operations.clone()));
        if (&mut request).now_or_never().is_none() {
            self.runtime.spawn(request);
        }
    }

    /// Like [`run`](Self::run), for a request that saves the file `handle`.
    fn run_saving<F: Future<Output = ()> + Send + 'static>(
        &self,
        handle: FileHandle,
        request: impl FnOnce(Arc<Operations>) -> F,
    ) {
        if self.operations.handle(handle.0).is_ok_and(|handle| handle.draft.is_slow_to_save()) {
            self.runtime.spawn(request(self.operations.clone()));
        } else {
            self.run(request);
        }
    }

    fn fill(&self, inode: INodeNo, offset: u64, reply: &mut ReplyDirectory) -> Result<()> {
        let folder = self.operations.entry(inode.0)?;
        let parent = INodeNo(folder.parent.max(ROOT) as u64);
        for (next, inode, name) in [(1, inode, "."), (DOTS, parent, "..")] {
            if offset < next && reply.add(inode, next, FileType::Directory, name) {
                return Ok(());
            }
        }
        let after = offset.saturating_sub(DOTS) as i64;
        for child in self.operations.tree.store.read(|store| store.children(folder.id, after))? {
            let name = OsStr::from_bytes(&child.name);
            if reply.add(INodeNo(child.inode()), child.id as u64 + DOTS, file_type(child.kind), name) {
                break;
            }
        }
        Ok(())
    }
}

impl Filesystem for Adapter {
    fn init(&mut self, _: &Request, config: &mut KernelConfig) -> io::Result<()> {
        // Older kernels lack these, and are only slower.
        for capability in [
            InitFlags::FUSE_PARALLEL_DIROPS,
            InitFlags::FUSE_CACHE_SYMLINKS,
            InitFlags::FUSE_ATOMIC_O_TRUNC,
            // Otherwise the kernel asks for an extended attribute before every write.
            InitFlags::FUSE_HANDLE_KILLPRIV_V2,
        ] {
            config.add_capabilities(capability).ok();
        }
        config.set_max_background(BACKGROUND_REQUESTS).ok();
        Ok(())
    }

    fn lookup(&self, request: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let (name, caller) = (name.as_bytes().to_vec(), request.pid());
        self.run(|files| async move { send_entry(files.lookup(parent.0, &name, caller).await, reply) });
    }

    fn getattr(&self, _: &Request, inode: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        send_attributes(self.operations.getattr(inode.0), reply);
    }

    /// The kernel then uses `getattr`.
    fn statx(&self, _: &Request, _: INodeNo, _: Option<FileHandle>, _: StatxMask, reply: ReplyStatx) {
        reply.error(Errno::ENOSYS);
    }

    fn ioctl(
        &self,
        _: &Request,
        _: INodeNo,
        _: FileHandle,
        _: IoctlFlags,
        _: u32,
        _: &[u8],
        _: u32,
        reply: ReplyIoctl,
    ) {
        reply.error(Errno::ENOTTY);
    }

    /// The kernel then takes the whole file for data.
    fn lseek(&self, _: &Request, _: INodeNo, _: FileHandle, _: u64, _: Whence, reply: ReplyLseek) {
        reply.error(Errno::ENOSYS);
    }

    fn setattr(
        &self,
        _: &Request,
        inode: INodeNo,
        changes: SetAttr,
        handle: Option<FileHandle>,
        drops_set_id: bool,
        reply: ReplyAttr,
    ) {
        let SetAttr { mode, uid, gid, size, atime, mtime, .. } = changes;
        let (mode, now) = (mode.map(|mode| mode.bits().into()), now_ns());
        let time = |time| match time {
            TimeOrNow::SpecificTime(time) => nanoseconds(time),
            TimeOrNow::Now => now,
        };
        let attributes =
            Attributes { mode, uid, gid, atime_ns: atime.map(time), mtime_ns: mtime.map(time), drops_set_id };
        let handle = handle.map(|handle| handle.0);
        self.run(|files| async move {
            send_attributes(files.setattr(inode.0, handle, size, attributes).await, reply)
        });
    }

    fn readlink(&self, request: &Request, inode: INodeNo, reply: ReplyData) {
        let caller = request.pid();
        self.run(|files| async move { send_data(files.read_link(inode.0, caller).await, reply) });
    }

    fn mknod(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        kind: FileType,
        mode: Mode,
        _: Mode,
        _: u32,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let (name, attributes) = (name.as_bytes().to_vec(), new_attributes(mode, owner));
        self.run(|files| async move {
            let made = match kind {
                FileType::RegularFile => {
                    files.make_file((parent.0, &name), Kind::File, attributes, &[]).await
                }
                FileType::NamedPipe => files.make(parent.0, &name, Kind::Fifo, attributes).await,
                FileType::Socket => files.make(parent.0, &name, Kind::Socket, attributes).await,
                FileType::CharDevice | FileType::BlockDevice | FileType::Directory | FileType::Symlink => {
                    errors::refuse(libc::EPERM)
                }
            };
            send_entry(made, reply);
        });
    }

    fn mkdir(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: Mode,
        _: Mode,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let (name, attributes) = (name.as_bytes().to_vec(), new_attributes(mode, owner));
        self.run(|files| async move {
            send_entry(files.make(parent.0, &name, Kind::Folder, attributes).await, reply)
        });
    }

    fn symlink(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        target: &Path,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let (name, target) = (name.as_bytes().to_vec(), target.as_os_str().as_bytes().to_vec());
        let attributes = new_attributes(Mode::from_bits_retain(0o777), owner);
        self.run(|files| async move {
            send_entry(files.make_file((parent.0, &name), Kind::Link, attributes, &target).await, reply);
        });
    }

    fn link(&self, _: &Request, _: INodeNo, _: INodeNo, _: &OsStr, reply: ReplyEntry) {
        reply.error(Errno::EPERM);
    }

    fn unlink(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        let name = name.as_bytes().to_vec();
        self.run(|files| async move { send_done(files.remove(parent.0, &name, false).await, reply) });
    }

    fn rmdir(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        let name = name.as_bytes().to_vec();
        self.run(|files| async move { send_done(files.remove(parent.0, &name, true).await, reply) });
    }

    fn rename(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        new_parent: INodeNo,
        new_name: &OsStr,
        flags: RenameFlags,
        _: Option<Owner>,
        reply: ReplyEmpty,
    ) {
        if !RenameFlags::RENAME_NOREPLACE.contains(flags) {
            return reply.error(Errno::EINVAL);
        }
        let (name, new_name) = (name.as_bytes().to_vec(), new_name.as_bytes().to_vec());
        self.run(|files| async move {
            send_done(
                files.rename((parent.0, &name), (new_parent.0, &new_name), flags.is_empty()).await,
                reply,
            );
        });
    }

    fn create(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: Mode,
        _: Mode,
        flags: OpenFlags,
        _: bool,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyCreate,
    ) {
        let (name, attributes) = (name.as_bytes().to_vec(), new_attributes(mode, owner));
        self.run(|files| async move {
            match files.create(parent.0, &name, Kind::File, attributes).await.map_err(errno) {
                Ok((created, handle)) => {
                    reply.created(&TTL, &created, Generation(0), FileHandle(handle), OPEN_FLAGS)
                }
                // Another device has just created it. The kernel then looks it up, and opens it.
                Err(Errno::EEXIST) if flags.0 & libc::O_EXCL == 0 => reply.error(Errno::ESTALE),
                Err(error) => reply.error(error),
            }
        });
    }

    fn open(
        &self,
        request: &Request,
        inode: INodeNo,
        flags: OpenFlags,
        drops_set_id: bool,
        reply: ReplyOpen,
    ) {
        let (is_writer, truncates) =
            (flags.acc_mode() != OpenAccMode::O_RDONLY, flags.0 & libc::O_TRUNC != 0);
        let caller = request.pid();
        if !is_writer && self.operations.is_sniffing(inode.0, flags.0, caller) {
            return reply.error(Errno::EACCES);
        }
        let open_flags =
            if is_writer || truncates { OPEN_FLAGS } else { OPEN_FLAGS | FopenFlags::FOPEN_NOFLUSH };
        self.run(|files| async move {
            match files.open(inode.0, is_writer, truncates, caller).await {
                Ok(handle) => {
                    // The mount is `nosuid`, so the bits are harmless if this fails.
                    if drops_set_id && let Err(error) = files.drop_set_id(handle).await {
                        tracing::debug!(%error, "cannot drop the set-ID bits");
                    }
                    reply.opened(FileHandle(handle), open_flags);
                }
                Err(error) => reply.error(errno(error)),
            }
        });
    }

    fn read(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        self.run(|files| async move {
            let read = async { files.read(&*files.handle(handle.0)?, offset, size).await };
            send_data(read.await, reply);
        });
    }

    fn write(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        offset: u64,
        data: &[u8],
        flags: WriteFlags,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        let data = data.to_vec();
        self.run(|files| async move {
            let written = async {
                if flags.contains(WriteFlags::FUSE_WRITE_KILL_SUIDGID) {
                    files.drop_set_id(handle.0).await?;
                }
                files.write(handle.0, offset, &data).await
            };
            match written.await {
                Ok(()) => reply.written(data.len() as u32),
                Err(error) => reply.error(errno(error)),
            }
        });
    }

    fn fallocate(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        offset: u64,
        length: u64,
        mode: FallocateFlags,
        reply: ReplyEmpty,
    ) {
        self.run(|files| async move {
            let allocated = async {
                match mode.bits() {
                    0 => files.resize(&*files.handle(handle.0)?, offset.saturating_add(length), true).await,
                    libc::FALLOC_FL_KEEP_SIZE => Ok(()),
                    _ => errors::refuse(libc::EOPNOTSUPP),
                }
            };
            send_done(allocated.await, reply);
        });
    }

    fn flush(&self, _: &Request, _: INodeNo, handle: FileHandle, _: LockOwner, reply: ReplyEmpty) {
        self.run_saving(handle, |files| async move {
            let saved = match files.handle(handle.0) {
                Ok(handle) if handle.is_writer => {
                    handle.draft.save(&files.tree.drafts, false).await.map(drop)
                }
                other => other.map(drop),
            };
            send_done(saved, reply);
        });
    }

    fn fsync(&self, _: &Request, _: INodeNo, handle: FileHandle, _: bool, reply: ReplyEmpty) {
        self.run_saving(handle, |files| async move {
            let synced = async { files.fsync(&*files.handle(handle.0)?).await };
            send_done(synced.await, reply);
        });
    }

    fn release(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        _: OpenFlags,
        _: Option<LockOwner>,
        _: bool,
        reply: ReplyEmpty,
    ) {
        self.run_saving(handle, |files| async move { send_done(files.release(handle.0).await, reply) });
    }

    fn opendir(&self, request: &Request, inode: INodeNo, _: OpenFlags, reply: ReplyOpen) {
        let caller = request.pid();
        self.run(|files| async move {
            match files.listed_folder(inode.0, caller).await {
                Ok(_) => reply.opened(FileHandle(0), FopenFlags::empty()),
                Err(error) => reply.error(errno(error)),
            }
        });
    }

    fn readdir(&self, _: &Request, inode: INodeNo, _: FileHandle, offset: u64, mut reply: ReplyDirectory) {
        match self.fill(inode, offset, &mut reply) {
            Ok(()) => reply.ok(),
            Err(error) => reply.error(errno(error)),
        }
    }

    fn fsyncdir(&self, _: &Request, inode: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        self.run(|files| async move { send_done(files.fsync_folder(inode.0).await, reply) });
    }

    /// Shows the disk that takes writes until they are uploaded. Cached data would give way.
    fn statfs(&self, _: &Request, _: INodeNo, reply: ReplyStatfs) {
        let tree = &self.operations.tree;
        let disk = match rustix::fs::statvfs(&tree.drafts.directory) {
            Ok(disk) => disk,
            Err(error) => return reply.error(Errno::from_i32(error.raw_os_error())),
        };
        let (usage, block) = (tree.cache.usage(), u64::from(BLOCK_BYTES));
        let blocks = disk.f_blocks.saturating_mul(disk.f_frsize) / block;
        let free = (disk.f_bavail.saturating_mul(disk.f_frsize)
            + usage.bytes.saturating_sub(usage.pinned_bytes))
            / block;
        reply.statfs(blocks, free, free, 0, 0, BLOCK_BYTES, NAME_BYTES_MAX as u32, BLOCK_BYTES);
    }

    fn getxattr(&self, _: &Request, inode: INodeNo, name: &OsStr, size: u32, reply: ReplyXattr) {
        match self.operations.attribute(inode.0, name) {
            Ok(value) if size == 0 => reply.size(value.len() as u32),
            Ok(value) if value.len() <= size as usize => reply.data(&value),
            Ok(_) => reply.error(Errno::ERANGE),
            Err(error) => reply.error(errno(error)),
        }
    }

    /// Lists nothing, so that `cp -a` does not copy the state to files outside the mount.
    fn listxattr(&self, _: &Request, _: INodeNo, size: u32, reply: ReplyXattr) {
        if size == 0 { reply.size(0) } else { reply.data(&[]) }
    }

    /// The kernel turns this into `EOPNOTSUPP`, and asks no more.
    fn setxattr(
        &self,
        _: &Request,
        _: INodeNo,
        _: &OsStr,
        _: &[u8],
        _: XattrFlags,
        _: u32,
        _: bool,
        reply: ReplyEmpty,
    ) {
        reply.error(Errno::ENOSYS);
    }
}

/// The kernel has applied the umask.
fn new_attributes(mode: Mode, owner: Owner) -> Attributes {
    Attributes {
        mode: Some(mode.bits().into()),
        uid: Some(owner.uid),
        gid: Some(owner.gid),
        ..Attributes::default()
    }
}

fn send_entry(result: Result<FileAttr>, reply: ReplyEntry) {
    match result {
        Ok(attributes) => reply.entry(&TTL, &attributes, Generation(0)),
        Err(error) => reply.error(errno(error)),
    }
}

fn send_attributes(result: Result<FileAttr>, reply: ReplyAttr) {
    match result {
        Ok(attributes) => reply.attr(&TTL, &attributes),
        Err(error) => reply.error(errno(error)),
    }
}

fn send_data(result: Result<bytes::Bytes>, reply: ReplyData) {
    match result {
        Ok(data) => reply.data(&data),
        Err(error) => reply.error(errno(error)),
    }
}

fn send_done(result: Result<()>, reply: ReplyEmpty) {
    match result {
        Ok(()) => reply.ok(),
        Err(error) => reply.error(errno(error)),
    }
}

fn errno(error: Error) -> Errno {
    if !error.is_broken_link() && !is_refusal(&error) {
        tracing::warn!(%error, "a file system request failed");
    }
    Errno::from_i32(errors::errno(&error))
}
