//! tantivy's access to the disk. It reads with `pread`, because a truncated or unreadable mapped file raises SIGBUS.

use super::blocks::{BLOCK_BYTES, BlockReader, BlockWriter};
use super::{cancel, lock};
use crate::IndexError;
use rustix::io::Errno;
use std::collections::HashMap;
use std::fs::{self, DirBuilder, File, Permissions};
use std::io::{self, ErrorKind, Write};
use std::ops::{Deref, Range};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use tantivy::directory::error::{DeleteError, LockError, OpenReadError, OpenWriteError};
use tantivy::directory::{
    AntiCallToken, DirectoryLock, FileHandle, Lock, META_LOCK, OwnedBytes, TerminatingWrite, WatchCallback,
    WatchHandle, WritePtr,
};
use tantivy::{Directory, HasLen};

/// The list of segments. Replacing it commits.
const META: &str = "meta.json";
const META_TEMPORARY: &str = "meta.json.tmp";

/// tantivy's list of the files that it may delete. Listing the directory replaces it, which saves an fsync for each file.
const MANAGED: &str = ".managed.json";

/// Term dictionaries and columns. tantivy reads them whole after each commit, so one copy stays in memory.
const RESIDENT_EXTENSIONS: [&str; 3] = ["term", "fast", "fieldnorm"];

/// Verification reads 1 MiB at a time.
const VERIFY_BLOCKS: usize = 256;

/// Whether the name is a segment's ID, optionally a number, and one of tantivy's extensions.
fn is_segment_file(name: &str) -> bool {
    name.split_once('.').is_some_and(|(id, rest)| {
        let extension =
            rest.trim_start_matches(|character: char| character.is_ascii_digit() || character == '.');
        id.len() == 32
            && id.bytes().all(|byte| byte.is_ascii_hexdigit())
            && (RESIDENT_EXTENSIONS.contains(&extension)
                || ["idx", "pos", "store", "store.temp", "del"].contains(&extension))
    })
}

/// The errors of the disk. tantivy loses their causes on the way from its threads.
#[derive(Debug, Default)]
pub struct Faults {
    /// Stays until the index is reset.
    damage: OnceLock<String>,
    outage: Mutex<Option<String>>,
}

impl Faults {
    pub fn damage(&self) -> Option<IndexError> {
        self.damage.get().cloned().map(IndexError::Damaged)
    }

    pub fn set_damage(&self, cause: String) -> IndexError {
        IndexError::Damaged(self.damage.get_or_init(|| cause).clone())
    }

    pub fn take_outage(&self) -> Option<IndexError> {
        lock(&self.outage).take().map(IndexError::Unavailable)
    }

    fn read_failed(&self, path: &Path, error: io::Error) -> io::Error {
        let cause = format!("cannot read {}: {error}", path.display());
        if matches!(Errno::from_io_error(&error), Some(Errno::MFILE | Errno::NFILE | Errno::NOMEM)) {
            *lock(&self.outage) = Some(cause);
        } else {
            self.set_damage(cause);
        }
        error
    }

    fn write_failed(&self, path: &Path, error: io::Error) -> io::Error {
        let path = path.display();
        if error.kind() == ErrorKind::NotFound {
            self.set_damage(format!("cannot write {path}: {error}"));
        } else {
            *lock(&self.outage) =
                Some(format!("cannot write {path}: {error}. Check the disk's free space and permissions"));
        }
        error
    }
}

#[derive(Debug)]
pub struct State {
    root: PathBuf,
    pub faults: Arc<Faults>,
    open_files: Mutex<HashMap<PathBuf, Weak<ReadFile>>>,
    unfinished_files: AtomicUsize,
    is_closed: AtomicBool,
    /// Held while a name is created, replaced or removed.
    changing: Mutex<()>,
    is_meta_locked: Mutex<bool>,
    meta_unlocked: Condvar,
}

#[derive(Debug, Clone)]
pub struct IndexDirectory(Arc<State>);

impl Deref for IndexDirectory {
    type Target = State;

    fn deref(&self) -> &State {
        &self.0
    }
}

impl IndexDirectory {
    pub fn new(root: PathBuf) -> Self {
        Self(Arc::new(State {
            root,
            faults: Arc::default(),
            open_files: Mutex::default(),
            unfinished_files: AtomicUsize::new(0),
            is_closed: AtomicBool::new(false),
            changing: Mutex::default(),
            is_meta_locked: Mutex::new(false),
            meta_unlocked: Condvar::new(),
        }))
    }

    /// Refuses all further changes. A merge can outlive its writer, and must not touch the next writer's files.
    pub fn close(&self) {
        let _changing = lock(&self.changing);
        self.is_closed.store(true, Ordering::Relaxed);
    }

    fn check_open(&self) -> io::Result<()> {
        if self.is_closed.load(Ordering::Relaxed) {
            Err(io::Error::other("the index is closed"))
        } else {
            Ok(())
        }
    }

    fn begin_change(&self) -> io::Result<MutexGuard<'_, ()>> {
        let changing = lock(&self.changing);
        self.check_open()?;
        Ok(changing)
    }

    pub fn is_writing(&self) -> bool {
        self.unfinished_files.load(Ordering::Relaxed) > 0
    }

    /// Creates the directory, or removes the index's files from it.
    pub fn clear(&self) -> io::Result<()> {
        let clear = || {
            if let Some(parent) = self.root.parent() {
                fs::create_dir_all(parent)?;
            }
            DirBuilder::new().recursive(true).mode(0o700).create(&self.root)?;
            fs::set_permissions(&self.root, Permissions::from_mode(0o700))?;
            self.remove_files()
        };
        clear().map_err(|error| self.faults.write_failed(&self.root, error))
    }

    /// Removes the index's files, and no others.
    pub fn remove_files(&self) -> io::Result<()> {
        for name in [META.to_owned(), META_TEMPORARY.to_owned()].into_iter().chain(self.segment_files()?) {
            match fs::remove_file(self.root.join(name)) {
                Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }

    fn segment_files(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.root)? {
            names.extend(entry?.file_name().into_string().ok().filter(|name| is_segment_file(name)));
        }
        Ok(names)
    }

    /// The size of each segment's files, by its ID.
    pub fn segment_bytes(&self) -> io::Result<HashMap<String, u64>> {
        let mut sizes = HashMap::new();
        for name in self.segment_files()? {
            // A merge may have removed the file since the listing.
            if let (Some((id, _)), Ok(metadata)) = (name.split_once('.'), fs::metadata(self.root.join(&name)))
            {
                *sizes.entry(id.to_owned()).or_default() += metadata.len();
            }
        }
        Ok(sizes)
    }

    /// Notices an index that was deleted or overwritten while its files are open.
    pub fn check_meta(&self) -> Result<(), OpenReadError> {
        self.atomic_read(Path::new(META)).map(drop)
    }

    /// Reads every file that is in use from the disk again.
    pub fn verify(&self) -> io::Result<()> {
        let files: Vec<_> = lock(&self.open_files)
            .iter()
            .filter_map(|(name, file)| Some((name.clone(), file.upgrade()?.bytes)))
            .collect();
        files.into_iter().try_for_each(|(name, bytes)| {
            self.read(&name, |reader| {
                if reader.bytes() != bytes {
                    return Err(io::Error::new(ErrorKind::InvalidData, "the size has changed"));
                }
                (0..reader.blocks())
                    .step_by(VERIFY_BLOCKS)
                    .try_for_each(|first| reader.read(first..first + VERIFY_BLOCKS).map(drop))
            })
        })
    }

    fn read<T>(&self, name: &Path, read: impl FnOnce(BlockReader) -> io::Result<T>) -> io::Result<T> {
        let path = self.root.join(name);
        File::open(&path)
            .and_then(|file| read(BlockReader::new(file, name)?))
            .map_err(|error| self.faults.read_failed(&path, error))
    }

    fn open_file(&self, name: &Path) -> io::Result<Arc<ReadFile>> {
        let known = lock(&self.open_files).get(name).and_then(Weak::upgrade);
        let file = self.read(name, |reader| {
            let bytes = reader.bytes();
            if let Some(known) = known.filter(|known| known.bytes == bytes) {
                return Ok(known);
            }
            let is_resident =
                name.extension().is_some_and(|found| RESIDENT_EXTENSIONS.iter().any(|kind| found == *kind));
            let source = if is_resident {
                Source::Memory(OwnedBytes::new(reader.read(0..reader.blocks())?))
            } else {
                Source::Disk { reader, latest: Mutex::default() }
            };
            Ok(Arc::new(ReadFile { path: self.root.join(name), bytes, source, faults: self.faults.clone() }))
        })?;
        lock(&self.open_files).insert(name.to_owned(), Arc::downgrade(&file));
        Ok(file)
    }
}

fn create(path: &Path, name: &Path) -> io::Result<BlockWriter> {
    let file = File::options().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    Ok(BlockWriter::new(file, name))
}

impl Directory for IndexDirectory {
    fn get_file_handle(&self, name: &Path) -> Result<Arc<dyn FileHandle>, OpenReadError> {
        Ok(self.open_file(name).map_err(|error| OpenReadError::wrap_io_error(error, name.to_owned()))?)
    }

    fn delete(&self, name: &Path) -> Result<(), DeleteError> {
        lock(&self.open_files).remove(name);
        self.begin_change().and_then(|_changing| fs::remove_file(self.root.join(name))).map_err(|error| {
            if error.kind() == ErrorKind::NotFound {
                DeleteError::FileDoesNotExist(name.to_owned())
            } else {
                DeleteError::IoError { io_error: Arc::new(error), filepath: name.to_owned() }
            }
        })
    }

    fn exists(&self, name: &Path) -> Result<bool, OpenReadError> {
        self.root
            .join(name)
            .try_exists()
            .map_err(|error| OpenReadError::wrap_io_error(error, name.to_owned()))
    }

    fn open_write(&self, name: &Path) -> Result<WritePtr, OpenWriteError> {
        let path = self.root.join(name);
        let writer = self.begin_change().and_then(|_changing| create(&path, name)).map_err(|error| {
            OpenWriteError::wrap_io_error(self.faults.write_failed(&path, error), name.to_owned())
        })?;
        self.unfinished_files.fetch_add(1, Ordering::Relaxed);
        Ok(WritePtr::new(Box::new(WriteFile { directory: self.clone(), path, writer: Some(writer) })))
    }

    fn atomic_read(&self, name: &Path) -> Result<Vec<u8>, OpenReadError> {
        let content = if name == Path::new(MANAGED) {
            self.segment_files()
                .and_then(|names| Ok(serde_json::to_vec(&names)?))
                .map_err(|error| self.faults.read_failed(&self.root, error))
        } else {
            self.read(name, |reader| match reader.blocks() {
                0 => Err(ErrorKind::UnexpectedEof.into()),
                blocks => reader.read(0..blocks),
            })
        };
        content.map_err(|error| OpenReadError::wrap_io_error(error, name.to_owned()))
    }

    fn atomic_write(&self, name: &Path, content: &[u8]) -> io::Result<()> {
        if name == Path::new(MANAGED) {
            return Ok(());
        }
        let _changing = self.begin_change()?;
        let temporary = self.root.join(META_TEMPORARY);
        let replace = || {
            let mut writer = create(&temporary, name)?;
            writer.append(content)?;
            writer.finish()?;
            fs::rename(&temporary, self.root.join(name))
        };
        replace().map_err(|error| {
            let _may_not_exist = fs::remove_file(&temporary);
            self.faults.write_failed(&temporary, error)
        })?;
        self.sync_directory()
    }

    fn sync_directory(&self) -> io::Result<()> {
        if let Some(damage) = self.faults.damage() {
            return Err(io::Error::other(damage));
        }
        let directory =
            File::open(&self.root).map_err(|error| self.faults.write_failed(&self.root, error))?;
        // After a failed fsync it is unknown which names are durable, so the index must be rebuilt.
        directory.sync_all().inspect_err(|error| {
            self.faults.set_damage(format!("cannot sync {}: {error}", self.root.display()));
        })
    }

    /// Locks are in memory, so that a crash leaves none behind and a full disk can be searched. The writer needs none,
    /// because one thread owns it.
    fn acquire_lock(&self, wanted: &Lock) -> Result<DirectoryLock, LockError> {
        if wanted.filepath != META_LOCK.filepath {
            return Ok(Box::new(()).into());
        }
        let waited = self.meta_unlocked.wait_while(lock(&self.is_meta_locked), |is_locked| *is_locked);
        *waited.unwrap_or_else(PoisonError::into_inner) = true;
        Ok(Box::new(MetaGuard(self.clone())).into())
    }

    fn watch(&self, _callback: WatchCallback) -> tantivy::Result<WatchHandle> {
        Ok(WatchHandle::empty())
    }
}

struct MetaGuard(IndexDirectory);

impl Drop for MetaGuard {
    fn drop(&mut self) {
        *lock(&self.0.is_meta_locked) = false;
        self.0.meta_unlocked.notify_one();
    }
}

#[derive(Debug)]
enum Source {
    Memory(OwnedBytes),
    /// `latest` is the last single block that was read. Prefix queries and merges read many small neighbouring ranges.
    Disk {
        reader: BlockReader,
        latest: Mutex<Option<(usize, OwnedBytes)>>,
    },
}

#[derive(Debug)]
struct ReadFile {
    path: PathBuf,
    bytes: usize,
    source: Source,
    faults: Arc<Faults>,
}

impl HasLen for ReadFile {
    fn len(&self) -> usize {
        self.bytes
    }
}

impl FileHandle for ReadFile {
    fn read_bytes(&self, range: Range<usize>) -> io::Result<OwnedBytes> {
        if range.is_empty() {
            return Ok(OwnedBytes::empty());
        }
        if range.end > self.bytes {
            return Err(self.faults.read_failed(&self.path, ErrorKind::UnexpectedEof.into()));
        }
        let (reader, latest) = match &self.source {
            Source::Memory(content) => return Ok(content.slice(range)),
            Source::Disk { reader, latest } => (reader, latest),
        };
        cancel::checkpoint();
        let (first, end) = (range.start / BLOCK_BYTES, range.end.div_ceil(BLOCK_BYTES));
        let within = range.start - first * BLOCK_BYTES..range.end - first * BLOCK_BYTES;
        let is_single = end == first + 1;
        // `try_lock`, so that a search never waits for a merge thread of low priority.
        if is_single
            && let Ok(latest) = latest.try_lock()
            && let Some((number, block)) = &*latest
            && *number == first
        {
            return Ok(block.slice(within));
        }
        let blocks = reader.read(first..end).map_err(|error| self.faults.read_failed(&self.path, error))?;
        let blocks = OwnedBytes::new(blocks);
        if is_single && let Ok(mut latest) = latest.try_lock() {
            *latest = Some((first, blocks.clone()));
        }
        Ok(blocks.slice(within))
    }
}

struct WriteFile {
    directory: IndexDirectory,
    path: PathBuf,
    /// `None` once the file is finished or has failed.
    writer: Option<BlockWriter>,
}

impl WriteFile {
    fn take_writer(&mut self) -> io::Result<BlockWriter> {
        self.directory.check_open()?;
        self.writer.take().ok_or_else(|| io::Error::other("the file is closed"))
    }
}

impl Write for WriteFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut writer = self.take_writer()?;
        writer.append(bytes).map_err(|error| self.directory.faults.write_failed(&self.path, error))?;
        self.writer = Some(writer);
        Ok(bytes.len())
    }

    /// Only the last block may be short, and tantivy reads no file before it has terminated it.
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl TerminatingWrite for WriteFile {
    fn terminate_ref(&mut self, _token: AntiCallToken) -> io::Result<()> {
        self.take_writer()?.finish().map_err(|error| self.directory.faults.write_failed(&self.path, error))
    }
}

impl Drop for WriteFile {
    fn drop(&mut self) {
        self.directory.unfinished_files.fetch_sub(1, Ordering::Relaxed);
    }
}
