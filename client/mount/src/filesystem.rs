//! Answers the kernel's requests. A request that may wait for the server runs as a task, so that it blocks no other.
//!
//! The file system is mounted read-only, so the kernel itself refuses every change with `EROFS`.

use crate::{
    content::{self, OpenContent},
    control::{DIRECTORY_ATTRIBUTE, STATE_ATTRIBUTE},
    indexers::is_indexer,
    store::{Entry, Invalidation, Kind, Listed, NAME_BYTES_MAX, ROOT},
    tree::{Tree, lock},
};
use bytes::Bytes;
use fuser::{
    Errno, FileAttr, FileHandle, FileType, Filesystem, FopenFlags, Generation, INodeNo, InitFlags,
    KernelConfig, LockOwner, Notifier, OpenFlags, ReplyAttr, ReplyData, ReplyDirectory, ReplyEmpty,
    ReplyEntry, ReplyOpen, ReplyStatfs, ReplyXattr, Request,
};
use holdfast_client_engine::error::Error;
use std::{
    collections::HashMap,
    ffi::OsStr,
    io,
    os::unix::ffi::OsStrExt,
    path::PathBuf,
    sync::{Arc, Mutex, mpsc::Receiver},
    time::{Duration, UNIX_EPOCH},
};
use tokio::runtime::Handle;

/// How long the kernel trusts a name or attributes. It covers the changes that are too large to invalidate one by one.
const TTL: Duration = Duration::from_secs(1);

/// Read-ahead requests that the kernel may have in flight. With its default of 12, one slow file delays all others.
const BACKGROUND_REQUESTS: u16 = 1024;

const BLOCK_BYTES: u32 = 4096;

/// The longest target of a symbolic link that Linux accepts.
const LINK_BYTES_MAX: u64 = 4095;

/// Directory offsets 1 and 2 follow `.` and `..`. A child's offset is its id plus this.
const DOTS: u64 = 2;

type Answer<T> = Result<T, Errno>;

pub struct Adapter(Arc<Inner>);

struct Inner {
    tree: Arc<Tree>,
    runtime: Handle,
    state: PathBuf,
    open: Mutex<OpenFiles>,
}

#[derive(Default)]
struct OpenFiles {
    last_handle: u64,
    handles: HashMap<u64, Arc<OpenFile>>,
    /// The entry and the number of handles. An open version keeps its attributes after the store has moved on.
    inodes: HashMap<u64, (Entry, usize)>,
}

struct OpenFile {
    content: OpenContent,
    cached_only: bool,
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
    pub fn new(tree: Arc<Tree>, state: PathBuf) -> Self {
        Self(Arc::new(Inner { tree, runtime: Handle::current(), state, open: Mutex::default() }))
    }
}

impl Inner {
    /// `ESTALE` makes the kernel look the path up again, and so find a newer version.
    fn entry(&self, inode: INodeNo) -> Answer<Entry> {
        let stored = self.tree.read(|store| store.by_inode(inode.0)).map_err(errno)?;
        stored
            .or_else(|| lock(&self.open).inodes.get(&inode.0).map(|(entry, _)| entry.clone()))
            .ok_or(Errno::ESTALE)
    }

    async fn listed_folder(&self, inode: INodeNo, caller: u32) -> Answer<Entry> {
        let folder = self.entry(inode)?;
        if folder.listed != Listed::Current && is_indexer(caller) {
            return if folder.listed == Listed::Stale { Ok(folder) } else { Err(Errno::EACCES) };
        }
        self.tree.ensure_listed(&folder).await.map_err(errno)?;
        Ok(folder)
    }

    async fn lookup(&self, parent: INodeNo, name: &[u8], caller: u32) -> Answer<Entry> {
        if name.len() > NAME_BYTES_MAX {
            return Err(Errno::ENAMETOOLONG);
        }
        let folder = self.listed_folder(parent, caller).await?;
        self.tree.read(|store| store.child(folder.id, name)).map_err(errno)?.ok_or(Errno::ENOENT)
    }

    fn content(&self, entry: &Entry, caller: u32) -> Answer<OpenFile> {
        let file = entry.file().ok_or(Errno::EISDIR)?;
        let cached_only = is_indexer(caller);
        if cached_only && !self.tree.contents.is_cached(file) {
            return Err(Errno::EACCES);
        }
        Ok(OpenFile { content: self.tree.contents.open(file, self.tree.locator(entry.id)), cached_only })
    }

    fn open(&self, inode: INodeNo, caller: u32) -> Answer<FileHandle> {
        let entry = self.entry(inode)?;
        let file = Arc::new(self.content(&entry, caller)?);
        let mut open = lock(&self.open);
        open.last_handle += 1;
        let handle = open.last_handle;
        open.handles.insert(handle, file);
        open.inodes.entry(inode.0).or_insert((entry, 0)).1 += 1;
        Ok(FileHandle(handle))
    }

    async fn read_link(&self, inode: INodeNo, caller: u32) -> Answer<Bytes> {
        let entry = self.entry(inode)?;
        if entry.bytes > LINK_BYTES_MAX {
            return Err(Errno::ENAMETOOLONG);
        }
        self.content(&entry, caller)?.read(0, entry.bytes as u32).await
    }

    fn fill(&self, inode: INodeNo, offset: u64, reply: &mut ReplyDirectory) -> Answer<()> {
        let folder = self.entry(inode)?;
        let parent = INodeNo(folder.parent.max(ROOT) as u64);
        for (next, inode, name) in [(1, inode, "."), (DOTS, parent, "..")] {
            if offset < next && reply.add(inode, next, FileType::Directory, name) {
                return Ok(());
            }
        }
        let after = offset.saturating_sub(DOTS) as i64;
        for child in self.tree.read(|store| store.children(folder.id, after)).map_err(errno)? {
            let name = OsStr::from_bytes(&child.name);
            if reply.add(INodeNo(child.inode()), child.id as u64 + DOTS, file_type(child.kind), name) {
                break;
            }
        }
        Ok(())
    }

    fn attribute(&self, inode: INodeNo, name: &OsStr) -> Answer<Vec<u8>> {
        if name == STATE_ATTRIBUTE {
            Ok(self.tree.state_of(&self.entry(inode)?).map_err(errno)?.to_string().into_bytes())
        } else if name == DIRECTORY_ATTRIBUTE {
            Ok(self.state.as_os_str().as_bytes().to_vec())
        } else {
            Err(Errno::NO_XATTR)
        }
    }
}

impl OpenFile {
    async fn read(&self, offset: u64, length: u32) -> Answer<Bytes> {
        if self.cached_only {
            self.content.read_cached(offset, length).await.map_err(errno)?.ok_or(Errno::EACCES)
        } else {
            self.content.read(offset, length).await.map_err(errno)
        }
    }
}

impl Filesystem for Adapter {
    fn init(&mut self, _: &Request, config: &mut KernelConfig) -> io::Result<()> {
        // Older kernels lack these, and are only slower.
        config.add_capabilities(InitFlags::FUSE_PARALLEL_DIROPS).ok();
        config.add_capabilities(InitFlags::FUSE_CACHE_SYMLINKS).ok();
        config.set_max_background(BACKGROUND_REQUESTS).ok();
        Ok(())
    }

    fn lookup(&self, request: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let (inner, name, caller) = (self.0.clone(), name.as_bytes().to_vec(), request.pid());
        self.0.runtime.spawn(async move {
            match inner.lookup(parent, &name, caller).await {
                Ok(entry) => reply.entry(&TTL, &attributes(&entry), Generation(0)),
                Err(error) => reply.error(error),
            }
        });
    }

    fn getattr(&self, _: &Request, inode: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        match self.0.entry(inode) {
            Ok(entry) => reply.attr(&TTL, &attributes(&entry)),
            Err(error) => reply.error(error),
        }
    }

    fn readlink(&self, request: &Request, inode: INodeNo, reply: ReplyData) {
        let (inner, caller) = (self.0.clone(), request.pid());
        self.0.runtime.spawn(async move { send_data(inner.read_link(inode, caller).await, reply) });
    }

    fn open(&self, request: &Request, inode: INodeNo, _: OpenFlags, _: bool, reply: ReplyOpen) {
        let _runtime = self.0.runtime.enter();
        match self.0.open(inode, request.pid()) {
            // An inode's content never changes.
            Ok(handle) => reply.opened(handle, FopenFlags::FOPEN_KEEP_CACHE),
            Err(error) => reply.error(error),
        }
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
        let Some(file) = lock(&self.0.open).handles.get(&handle.0).cloned() else {
            return reply.error(Errno::EBADF);
        };
        self.0.runtime.spawn(async move { send_data(file.read(offset, size).await, reply) });
    }

    fn flush(&self, _: &Request, _: INodeNo, _: FileHandle, _: LockOwner, reply: ReplyEmpty) {
        // The kernel takes this as success, and sends no more flushes.
        reply.error(Errno::ENOSYS);
    }

    fn release(
        &self,
        _: &Request,
        inode: INodeNo,
        handle: FileHandle,
        _: OpenFlags,
        _: Option<LockOwner>,
        _: bool,
        reply: ReplyEmpty,
    ) {
        let _runtime = self.0.runtime.enter();
        let mut open = lock(&self.0.open);
        open.handles.remove(&handle.0);
        if let Some((_, handles)) = open.inodes.get_mut(&inode.0) {
            *handles -= 1;
            if *handles == 0 {
                open.inodes.remove(&inode.0);
            }
        }
        reply.ok();
    }

    fn opendir(&self, request: &Request, inode: INodeNo, _: OpenFlags, reply: ReplyOpen) {
        let (inner, caller) = (self.0.clone(), request.pid());
        self.0.runtime.spawn(async move {
            match inner.listed_folder(inode, caller).await {
                Ok(_) => reply.opened(FileHandle(0), FopenFlags::empty()),
                Err(error) => reply.error(error),
            }
        });
    }

    fn readdir(&self, _: &Request, inode: INodeNo, _: FileHandle, offset: u64, mut reply: ReplyDirectory) {
        match self.0.fill(inode, offset, &mut reply) {
            Ok(()) => reply.ok(),
            Err(error) => reply.error(error),
        }
    }

    /// Shows the cache: its limit as the size, and its content as used.
    fn statfs(&self, _: &Request, _: INodeNo, reply: ReplyStatfs) {
        let usage = self.0.tree.cache.usage();
        let blocks = usage.limit / u64::from(BLOCK_BYTES);
        let free = usage.limit.saturating_sub(usage.bytes) / u64::from(BLOCK_BYTES);
        reply.statfs(blocks, free, free, 0, 0, BLOCK_BYTES, NAME_BYTES_MAX as u32, BLOCK_BYTES);
    }

    fn getxattr(&self, _: &Request, inode: INodeNo, name: &OsStr, size: u32, reply: ReplyXattr) {
        match self.0.attribute(inode, name) {
            Ok(value) if size == 0 => reply.size(value.len() as u32),
            Ok(value) if value.len() <= size as usize => reply.data(&value),
            Ok(_) => reply.error(Errno::ERANGE),
            Err(error) => reply.error(error),
        }
    }

    /// Lists nothing, so that `cp -a` does not copy the state to files outside the mount.
    fn listxattr(&self, _: &Request, _: INodeNo, size: u32, reply: ReplyXattr) {
        if size == 0 { reply.size(0) } else { reply.data(&[]) }
    }
}

fn send_data(data: Answer<Bytes>, reply: ReplyData) {
    match data {
        Ok(data) => reply.data(&data),
        Err(error) => reply.error(error),
    }
}

fn errno(error: Error) -> Errno {
    if !error.is_broken_link() {
        tracing::warn!(%error, "a file system request failed");
    }
    Errno::from_i32(content::errno(&error))
}

fn file_type(kind: Kind) -> FileType {
    match kind {
        Kind::Folder => FileType::Directory,
        Kind::File | Kind::Executable => FileType::RegularFile,
        Kind::Link => FileType::Symlink,
    }
}

fn attributes(entry: &Entry) -> FileAttr {
    let distance = Duration::from_nanos(entry.mtime_ns.unsigned_abs());
    let time = if entry.mtime_ns < 0 { UNIX_EPOCH - distance } else { UNIX_EPOCH + distance };
    FileAttr {
        ino: INodeNo(entry.inode()),
        size: entry.bytes,
        // With fewer blocks, `cp` and `tar` would take the file for a sparse one.
        blocks: entry.bytes.div_ceil(512),
        atime: time,
        mtime: time,
        ctime: time,
        crtime: time,
        kind: file_type(entry.kind),
        // Copies inherit these bits, so they include write permission.
        perm: match entry.kind {
            Kind::Folder | Kind::Executable => 0o755,
            Kind::File => 0o644,
            Kind::Link => 0o777,
        },
        // For a folder, 1 tells `find` that the number of subfolders is unknown.
        nlink: 1,
        uid: rustix::process::getuid().as_raw(),
        gid: rustix::process::getgid().as_raw(),
        rdev: 0,
        blksize: 128 << 10,
        flags: 0,
    }
}
