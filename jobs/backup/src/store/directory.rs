//! A backup in a directory, such as a NAS mount or a USB disk.

use super::{FULL_ADVICE, Listed, MARKER, MARKER_TEXT, OBJECT_BYTES_MAX, Store, StoreError};
use bytes::Bytes;
use futures::{
    StreamExt,
    stream::{self, BoxStream},
};
use holdfast_meta_raft_archive::backup::COPIES;
use std::{
    fs::{self, DirBuilder, File, OpenOptions},
    io::{self, ErrorKind, Read, Write},
    ops::Range,
    os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError, Weak},
    thread,
    time::{Duration, Instant},
};
use tokio::{
    sync::{Semaphore, oneshot},
    time::timeout,
};

/// Threads that one directory can occupy, also when its mount hangs.
const CALLS_MAX: usize = 32;

/// Lets that many calls move 8 MiB each at 1 MB/s in total.
const TIMEOUT: Duration = Duration::from_secs(300);

/// The directory of files that are being written.
const TEMPORARY: &str = ".tmp";

/// A temporary file of this age is left from a crash, even if the file server's clock is off by hours.
const STALE_AGE: Duration = Duration::from_secs(24 * 60 * 60);
const SWEEP_INTERVAL: Duration = Duration::from_secs(60 * 60);

/// Attempts to move a file into a directory that deletions keep removing.
const RENAME_ATTEMPTS: u32 = 32;

/// The roots in use. Stores of one root share its limit, so opening it again adds no threads to a hung mount.
static ROOTS: Mutex<Vec<Weak<Root>>> = Mutex::new(Vec::new());

struct Root {
    path: PathBuf,
    calls: Arc<Semaphore>,
    swept: Mutex<Option<Instant>>,
}

pub(super) struct Directory(Arc<Root>);

impl Directory {
    pub(super) fn new(path: &Path) -> Self {
        let mut roots = ROOTS.lock().unwrap_or_else(PoisonError::into_inner);
        roots.retain(|root| root.strong_count() > 0);
        if let Some(root) = roots.iter().filter_map(Weak::upgrade).find(|root| root.path == path) {
            return Self(root);
        }
        let calls = Arc::new(Semaphore::new(CALLS_MAX));
        let root = Arc::new(Root { path: path.to_owned(), calls, swept: Mutex::new(None) });
        roots.push(Arc::downgrade(&root));
        Self(root)
    }

    /// Creates the root and its marker, but not the root's parent.
    pub(super) async fn create(&self) -> Result<(), StoreError> {
        self.spawn(Box::new(Root::create)).await
    }

    /// Runs `work` on a thread of its own. In the runtime's blocking pool, a hung mount would also prevent shutdown.
    async fn spawn<T: Send + 'static>(&self, work: Work<T>) -> Result<T, StoreError> {
        let root = self.0.clone();
        let running = async move {
            let permit = root.calls.clone().acquire_owned().await.map_err(io::Error::other)?;
            let (sender, receiver) = oneshot::channel();
            thread::Builder::new().name("backup-directory".to_owned()).spawn(move || {
                // The caller may have stopped waiting.
                sender.send(work(&root)).ok();
                drop(permit);
            })?;
            receiver.await.map_err(io::Error::other)
        };
        match timeout(TIMEOUT, running).await {
            Ok(Ok(result)) => result,
            Ok(Err(error)) => Err(self.0.error(&format!("cannot be accessed: {error}"))),
            Err(_) => {
                Err(self.0.error("does not answer: check the mount, and the disk or file server behind it"))
            }
        }
    }

    /// Runs `work` between two checks of the marker, so that its result is never that of an unmounted disk.
    async fn run<T: Send + 'static>(
        &self,
        name: &str,
        work: impl FnOnce(&Root, &str) -> io::Result<T> + Send + 'static,
    ) -> Result<T, StoreError> {
        if name.split('/').any(|part| ["", ".", ".."].contains(&part)) {
            return Err(self.0.error(&format!("cannot hold the name {name:?}")));
        }
        let name = name.to_owned();
        self.spawn(Box::new(move |root: &Root| {
            root.check_marker()?;
            let result = work(root, &name);
            root.check_marker()?;
            result.map_err(|error| root.explain(&name, &error))
        }))
        .await
    }

    /// `pending` is a stack of files and directories, with the smallest name on top.
    async fn next(&self, mut pending: Vec<Listed>) -> Result<Option<(Listed, Vec<Listed>)>, StoreError> {
        while let Some(entry) = pending.pop() {
            let Some(directory) = entry.name.strip_suffix('/') else { return Ok(Some((entry, pending))) };
            let entries = self.run(directory, Root::entries).await?;
            pending.extend(entries.into_iter().rev());
        }
        Ok(None)
    }
}

type Work<T> = Box<dyn FnOnce(&Root) -> Result<T, StoreError> + Send>;

#[async_trait::async_trait]
impl Store for Directory {
    async fn put(&self, name: &str, bytes: Bytes) -> Result<(), StoreError> {
        self.run(name, move |root, name| root.write(name, &bytes)).await
    }

    async fn get(&self, name: &str) -> Result<Option<Bytes>, StoreError> {
        self.run(name, Root::read).await
    }

    async fn get_range(&self, name: &str, range: Range<u64>) -> Result<Bytes, StoreError> {
        self.run(name, move |root, name| {
            let mut bytes = vec![0; (range.end - range.start) as usize];
            File::open(root.path.join(name))?.read_exact_at(&mut bytes, range.start).map(|()| bytes.into())
        })
        .await
    }

    async fn size(&self, name: &str) -> Result<Option<u64>, StoreError> {
        self.run(name, Root::size).await
    }

    async fn age(&self, name: &str) -> Option<Duration> {
        self.run(name, Root::age).await.ok()
    }

    fn list<'a>(&'a self, prefix: &str) -> BoxStream<'a, Result<Listed, StoreError>> {
        let top = Listed { name: format!("{}/", prefix.trim_end_matches('/')), bytes: 0 };
        stream::try_unfold(vec![top], move |pending| self.next(pending)).boxed()
    }

    async fn delete(&self, name: &str) -> Result<(), StoreError> {
        self.run(name, Root::delete).await
    }
}

impl Root {
    fn error(&self, problem: &str) -> StoreError {
        StoreError(format!("the backup directory {} {problem}", self.path.display()))
    }

    fn explain(&self, name: &str, error: &io::Error) -> StoreError {
        let problem = if [ErrorKind::StorageFull, ErrorKind::QuotaExceeded].contains(&error.kind()) {
            &format!("has no space left, because the disk is full or over its quota: {FULL_ADVICE}")
        } else if error.kind() == ErrorKind::PermissionDenied {
            "denies access: give it to the user that runs Holdfast, with the same user ID on every host"
        } else if error.kind() == ErrorKind::ReadOnlyFilesystem {
            "is read-only: check the disk, and mount it for writing"
        } else {
            "has failed: check the disk and its mount"
        };
        self.error(&format!("{problem} ({name}: {error})"))
    }

    /// Opens the marker, because an NFS client may answer a `stat` from its cache.
    fn check_marker(&self) -> Result<(), StoreError> {
        let copy = |error| File::open(self.path.join(COPIES).join(MARKER)).map_err(|_| error);
        match File::open(self.path.join(MARKER)).or_else(copy) {
            Ok(_) => Ok(()),
            Err(error) if [ErrorKind::NotFound, ErrorKind::NotADirectory].contains(&error.kind()) => {
                Err(StoreError(format!(
                    "no Holdfast backup in {}: is the disk mounted? The file {MARKER} is missing there",
                    self.path.display()
                )))
            }
            Err(error) => Err(self.explain(MARKER, &error)),
        }
    }

    fn create(&self) -> Result<(), StoreError> {
        if self.check_marker().is_ok() {
            return Ok(());
        }
        match create_directory(&self.path) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                Err(self.error("cannot be created, because its parent does not exist: is the disk mounted?"))
            }
            created => created
                .and_then(|()| self.path.parent().map_or(Ok(()), sync_parent_of_root))
                .and_then(|()| self.write(MARKER, MARKER_TEXT))
                .map_err(|error| self.explain(MARKER, &error)),
        }
    }

    /// The directories between the root and an object, outermost first.
    fn parents(&self, name: &str) -> Vec<PathBuf> {
        name.match_indices('/').map(|(end, _)| self.path.join(&name[..end])).collect()
    }

    fn write(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        let directory = self.path.join(TEMPORARY);
        create_directory(&directory)?;
        self.sweep(&directory);
        let temporary = directory.join(format!("{:032x}", rand::random::<u128>()));
        let parents = self.parents(name);
        let written =
            write_new(&temporary, bytes).and_then(|()| rename(&temporary, &self.path.join(name), &parents));
        if written.is_err() {
            // The sweep removes the file if this fails too.
            fs::remove_file(&temporary).ok();
        }
        written?;
        // Every parent is synced: another writer may have created one and not synced it yet.
        parents.iter().rev().chain([&self.path]).try_for_each(|parent| sync_directory(parent))
    }

    /// Removes stale temporary files now and then. A failure leaves them for the next time.
    fn sweep(&self, directory: &Path) {
        {
            let mut swept = self.swept.lock().unwrap_or_else(PoisonError::into_inner);
            if swept.is_some_and(|at| at.elapsed() < SWEEP_INTERVAL) {
                return;
            }
            *swept = Some(Instant::now());
        }
        for entry in fs::read_dir(directory).into_iter().flatten().map_while(Result::ok) {
            let modified = entry.metadata().and_then(|metadata| metadata.modified());
            if modified.is_ok_and(|at| at.elapsed().is_ok_and(|age| age > STALE_AGE)) {
                fs::remove_file(entry.path()).ok();
            }
        }
    }

    fn size(&self, name: &str) -> io::Result<Option<u64>> {
        let metadata = found(fs::metadata(self.path.join(name)))?;
        Ok(metadata.filter(fs::Metadata::is_file).map(|metadata| metadata.len()))
    }

    /// A new file shows the file server's clock.
    fn age(&self, name: &str) -> io::Result<Duration> {
        let directory = self.path.join(TEMPORARY);
        create_directory(&directory)?;
        let probe = directory.join(format!("{:032x}", rand::random::<u128>()));
        let now = File::create_new(&probe)?.metadata()?.modified();
        fs::remove_file(&probe)?;
        Ok(now?.duration_since(fs::metadata(self.path.join(name))?.modified()?).unwrap_or_default())
    }

    fn read(&self, name: &str) -> io::Result<Option<Bytes>> {
        let Some(file) = found(File::open(self.path.join(name)))? else { return Ok(None) };
        let size = file.metadata()?.len();
        if size > OBJECT_BYTES_MAX {
            return Err(io::Error::other(format!("{size} bytes are too large for a part of a backup")));
        }
        let mut bytes = Vec::with_capacity(size as usize);
        file.take(size).read_to_end(&mut bytes)?;
        Ok(Some(bytes.into()))
    }

    /// A directory's entries in ascending order. Names of directories end in `/`, so they sort as their files do.
    fn entries(&self, directory: &str) -> io::Result<Vec<Listed>> {
        let mut entries = Vec::new();
        for entry in found(fs::read_dir(self.path.join(directory)))?.into_iter().flatten() {
            let entry = entry?;
            let Ok(name) = entry.file_name().into_string() else { continue };
            let Some(metadata) = found(fs::metadata(entry.path()))? else { continue };
            if metadata.is_dir() {
                entries.push(Listed { name: format!("{directory}/{name}/"), bytes: 0 });
            } else if metadata.is_file() {
                entries.push(Listed { name: format!("{directory}/{name}"), bytes: metadata.len() });
            }
        }
        entries.sort_unstable_by(|entry, other| entry.name.cmp(&other.name));
        Ok(entries)
    }

    fn delete(&self, name: &str) -> io::Result<()> {
        found(fs::remove_file(self.path.join(name)))?;
        let parents = self.parents(name);
        // A checkpoint must not come back after a crash when the objects that it needs are gone.
        found(sync_directory(parents.last().unwrap_or(&self.path)))?;
        // Only an empty directory can be removed. A writer that loses its directory creates it again.
        for parent in parents.iter().rev() {
            if found(fs::remove_dir(parent)).is_err() {
                break;
            }
        }
        Ok(())
    }
}

fn found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

fn create_directory(path: &Path) -> io::Result<()> {
    match DirBuilder::new().mode(0o700).create(path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        result => result,
    }
}

/// A failed fsync is final: a second one can succeed although the data is lost.
fn write_new(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
    file.write_all(bytes)?;
    file.sync_all()
}

/// Renames a file, and creates the `parents` of its new name if they are missing.
fn rename(from: &Path, to: &Path, parents: &[PathBuf]) -> io::Result<()> {
    let mut result = fs::rename(from, to);
    for _ in 0..RENAME_ATTEMPTS {
        let kind = result.as_ref().err().map(io::Error::kind);
        if !matches!(kind, Some(ErrorKind::NotFound | ErrorKind::StaleNetworkFileHandle)) {
            break;
        }
        result = parents
            .iter()
            .try_for_each(|parent| create_directory(parent))
            .and_then(|()| fs::rename(from, to));
    }
    result
}

fn sync_directory(path: &Path) -> io::Result<()> {
    match File::open(path)?.sync_all() {
        // Some SMB and FUSE mounts have no fsync for directories.
        Err(error) if [ErrorKind::InvalidInput, ErrorKind::Unsupported].contains(&error.kind()) => Ok(()),
        result => result,
    }
}

/// An administrator may have created the root in a directory that Holdfast cannot read.
fn sync_parent_of_root(path: &Path) -> io::Result<()> {
    match sync_directory(path) {
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Ok(()),
        result => result,
    }
}
