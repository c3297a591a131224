//! Segment files in a directory of a file system.
//!
//! Shards are written past the page cache (direct I/O) where the file system and the buffers allow it, and read through
//! it: a hot object stays in memory, and scrubbing reads the medium itself.

use crate::disk::{Disk, SegmentId, Space};
use aligned_vec::{AVec, ConstAlign};
use lru::LruCache;
use rustix::fs::{
    Advice, FallocateFlags, IFlags, OFlags, fadvise, fallocate, fstatfs, ioctl_getflags, ioctl_setflags,
    statvfs,
};
use std::{
    fs::{self, File, OpenOptions},
    io::{self, IoSlice},
    num::{NonZeroU64, NonZeroUsize},
    os::unix::fs::{FileExt, OpenOptionsExt},
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, OnceLock, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

const PAGE: usize = 4096;

const BTRFS_SUPER_MAGIC: u32 = 0x9123_683e;
const FS_NOCOMP_FL: u32 = 0x400;

/// Open segment files of a device. Each is two descriptors; a device with more segments opens them again.
const OPEN_SEGMENTS: NonZeroUsize = NonZeroUsize::new(64).expect("not zero");

/// A segment's descriptors.
#[derive(Debug)]
struct Handles {
    /// Through the page cache.
    cached: File,
    /// Past it; none where the file system has no direct I/O.
    direct: Option<File>,
}

/// Segments as files in one directory.
#[derive(Debug)]
pub struct FsDisk {
    dir: PathBuf,
    open: Mutex<LruCache<SegmentId, Arc<Handles>>>,
    /// Counts removed segments. Changed only while `open` is locked.
    removals: AtomicU64,
    /// Why the directory could not be synced. Later reservations and syncs fail with the same message.
    dir_sync_error: OnceLock<String>,
    /// A direct read or write failed with EINVAL, so all I/O is buffered from then on.
    direct_refused: AtomicBool,
}

impl FsDisk {
    /// Segments in `dir`, which is made where it does not exist.
    ///
    /// # Errors
    /// Where it cannot be.
    pub fn open(dir: &Path) -> io::Result<Self> {
        holdfast_kv::durable::create_dir(dir)?;
        if let Err(error) = disable_copy_on_write(dir) {
            tracing::warn!(path = %dir.display(), %error, "cannot turn off copy-on-write: segments may take twice their space");
        }
        Ok(Self {
            dir: dir.to_owned(),
            open: Mutex::new(LruCache::new(OPEN_SEGMENTS)),
            removals: AtomicU64::new(0),
            dir_sync_error: OnceLock::new(),
            direct_refused: AtomicBool::new(false),
        })
    }

    fn check_dir_synced(&self) -> io::Result<()> {
        self.dir_sync_error.get().map_or(Ok(()), |message| Err(io::Error::other(message.clone())))
    }

    fn path(&self, segment: SegmentId) -> PathBuf {
        self.dir.join(format!("segment-{segment}"))
    }

    /// Opens the files without the lock, because that can take a seek and reads of other segments need not wait for it.
    fn handles(&self, segment: SegmentId) -> io::Result<Arc<Handles>> {
        let lock = || self.open.lock().unwrap_or_else(PoisonError::into_inner);
        let mut open = lock();
        loop {
            if let Some(handles) = open.get(&segment) {
                return Ok(handles.clone());
            }
            let removals = self.removals.load(Ordering::Relaxed);
            drop(open);
            let path = self.path(segment);
            let cached = OpenOptions::new().read(true).write(true).open(&path)?;
            let flags = OFlags::DIRECT.bits() as i32;
            let direct = OpenOptions::new().read(true).write(true).custom_flags(flags).open(&path).ok();
            open = lock();
            // After a removal the files may be those of an earlier segment with this number. A writer must also keep its
            // descriptors, which are the ones that report its errors.
            if self.removals.load(Ordering::Relaxed) == removals && !open.contains(&segment) {
                open.put(segment, Arc::new(Handles { cached, direct }));
            }
        }
    }

    /// Runs `operation` with direct I/O. `None` means that the caller must use buffered I/O instead.
    ///
    /// Some file systems open a file for direct I/O and then refuse 4 KiB alignment, such as ZFS with larger pages.
    fn try_direct(
        &self,
        handles: &Handles,
        operation: impl FnOnce(&File) -> io::Result<()>,
    ) -> Option<io::Result<()>> {
        let direct = handles.direct.as_ref().filter(|_| !self.direct_refused.load(Ordering::Relaxed))?;
        match operation(direct) {
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
                if !self.direct_refused.swap(true, Ordering::Relaxed) {
                    tracing::warn!(path = %self.dir.display(), %error, "direct I/O was refused: using buffered I/O");
                }
                None
            }
            result => Some(result),
        }
    }

    fn forget(&self, segment: SegmentId) {
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        self.removals.fetch_add(1, Ordering::Relaxed);
        open.pop(&segment);
    }
}

/// On btrfs, new files in `dir` are overwritten in place from now on. With copy-on-write, btrfs keeps a reserved extent as
/// long as any part of it is in use, beside the copies of the other parts. Records have their own checksums.
fn disable_copy_on_write(dir: &Path) -> io::Result<()> {
    let dir = File::open(dir)?;
    if fstatfs(&dir)?.f_type as u32 == BTRFS_SUPER_MAGIC {
        // btrfs refuses the flag together with those for compression.
        let others = ioctl_getflags(&dir)? - IFlags::COMPRESSED - IFlags::from_bits_retain(FS_NOCOMP_FL);
        ioctl_setflags(&dir, others | IFlags::NOCOW)?;
    }
    Ok(())
}

fn is_aligned(part: &[u8]) -> bool {
    part.as_ptr().addr().is_multiple_of(PAGE) && part.len().is_multiple_of(PAGE)
}

fn write_all(file: &File, mut offset: u64, parts: &[&[u8]]) -> io::Result<()> {
    let total: usize = parts.iter().map(|part| part.len()).sum();
    let slices: Vec<IoSlice<'_>> = parts.iter().map(|part| IoSlice::new(part)).collect();
    let written = rustix::io::pwritev(file, &slices, offset)?;
    if written == total {
        return Ok(());
    }
    // A short write: the rest part by part.
    let mut skip = written;
    offset += written as u64;
    for part in parts {
        let rest = part.get(skip.min(part.len())..).unwrap_or_default();
        skip = skip.saturating_sub(part.len());
        file.write_all_at(rest, offset)?;
        offset += rest.len() as u64;
    }
    Ok(())
}

/// Fills `into`, with zeros beyond the end of the file.
fn read_whole(file: &File, offset: u64, into: &mut [u8]) -> io::Result<()> {
    let mut done = 0;
    while done < into.len() {
        match file.read_at(&mut into[done..], offset + done as u64) {
            Ok(0) => {
                into[done..].fill(0);
                break;
            }
            Ok(read) => done += read,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Reads from the medium without direct I/O, by evicting the file from the page cache first. The kernel keeps pages
/// that are only partly in the given range, so the range is the whole file.
fn read_evicted(file: &File, offset: u64, into: &mut [u8]) -> io::Result<()> {
    fadvise(file, 0, None, Advice::DontNeed)?;
    read_whole(file, offset, into)
}

impl Disk for FsDisk {
    fn segments(&self) -> io::Result<Vec<SegmentId>> {
        let mut segments = Vec::new();
        for entry in fs::read_dir(&self.dir)? {
            let name = entry?.file_name();
            let number = name.to_str().and_then(|name| name.strip_prefix("segment-"));
            segments.extend(number.and_then(|number| u32::from_str_radix(number, 16).ok()).map(SegmentId));
        }
        segments.sort();
        Ok(segments)
    }

    fn reserve(&self, segment: SegmentId, from: u64, to: u64) -> io::Result<()> {
        self.check_dir_synced()?;
        let path = self.path(segment);
        if !path.exists() {
            OpenOptions::new().write(true).create_new(true).mode(0o600).open(&path)?;
            if let Err(error) = holdfast_kv::durable::sync_dir(&self.dir) {
                let message = self
                    .dir_sync_error
                    .get_or_init(|| format!("fsync of the segment directory failed: {error}"));
                return Err(io::Error::other(message.clone()));
            }
        }
        let handles = self.handles(segment)?;
        match fallocate(&handles.cached, FallocateFlags::empty(), from, to - from) {
            // Without it the write itself finds out whether there is room.
            Ok(()) | Err(rustix::io::Errno::OPNOTSUPP) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    fn write(&self, segment: SegmentId, offset: u64, parts: &[&[u8]]) -> io::Result<()> {
        let handles = self.handles(segment)?;
        let written = self.try_direct(&handles, |direct| {
            if parts.iter().all(|part| is_aligned(part)) {
                return write_all(direct, offset, parts);
            }
            let mut copy: AVec<u8, ConstAlign<PAGE>> = AVec::new(PAGE);
            parts.iter().for_each(|part| copy.extend_from_slice(part));
            copy.resize(copy.len().next_multiple_of(PAGE), 0);
            write_all(direct, offset, &[&copy])
        });
        written.unwrap_or_else(|| write_all(&handles.cached, offset, parts))
    }

    fn sync(&self, segment: SegmentId) -> io::Result<()> {
        self.check_dir_synced()?;
        self.handles(segment)?.cached.sync_data()
    }

    fn read(&self, segment: SegmentId, offset: u64, into: &mut [u8]) -> io::Result<()> {
        read_whole(&self.handles(segment)?.cached, offset, into)
    }

    fn prefetch(&self, segment: SegmentId, offset: u64, len: u64) {
        if let (Ok(handles), Some(len)) = (self.handles(segment), NonZeroU64::new(len)) {
            let _only_advice = fadvise(&handles.cached, offset, Some(len), Advice::WillNeed);
        }
    }

    fn read_medium(&self, segment: SegmentId, offset: u64, into: &mut [u8]) -> io::Result<()> {
        let handles = self.handles(segment)?;
        let read = self.try_direct(&handles, |direct| {
            let start = offset / PAGE as u64 * PAGE as u64;
            let skip = (offset - start) as usize;
            let mut copy: AVec<u8, ConstAlign<PAGE>> = AVec::new(PAGE);
            copy.resize((skip + into.len()).next_multiple_of(PAGE), 0);
            read_whole(direct, start, &mut copy)?;
            into.copy_from_slice(&copy[skip..skip + into.len()]);
            Ok(())
        });
        read.unwrap_or_else(|| read_evicted(&handles.cached, offset, into))
    }

    fn punch(&self, segment: SegmentId, offset: u64, len: u64) -> io::Result<()> {
        let flags = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
        match fallocate(&self.handles(segment)?.cached, flags, offset, len) {
            // The space comes back with the whole segment then.
            Ok(()) | Err(rustix::io::Errno::OPNOTSUPP) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    fn truncate(&self, segment: SegmentId, len: u64) -> io::Result<()> {
        self.handles(segment)?.cached.set_len(len)
    }

    fn remove(&self, segment: SegmentId) -> io::Result<()> {
        let removed = fs::remove_file(self.path(segment));
        // Afterwards: a reader in between would keep the old file open under a number that is used again.
        self.forget(segment);
        match removed {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            other => other,
        }
    }

    fn space(&self) -> io::Result<Space> {
        let stat = statvfs(&self.dir)?;
        Ok(Space { total: stat.f_blocks * stat.f_frsize, free: stat.f_bavail * stat.f_frsize })
    }
}
