//! Opens a device's index, and rebuilds it from the segments if it is damaged or keeps failing to read.
//!
//! A rebuild loses the small shards, which live only in the index. So one read error is not enough, and the old index
//! is set aside, never deleted.

mod location;

use crate::{DeviceError, FsStore};
use holdfast_core::{ids::Incarnation, kv::KvError};
use holdfast_kv::{Database, Family, Tuning, durable};
use holdfast_storage_node_store::{FsDisk, Recovered, ShardError, ShardStore, StoreConfig};
use std::{
    collections::BTreeSet,
    io,
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

const INDEX: &str = "index";

/// The smallest cache of an index.
const CACHE_MIN: usize = 8 << 20;

/// An index up to this size is verified whenever it is opened. The scrub reads a larger one.
const VERIFY_AT_OPEN_BYTES: u64 = 64 << 20;

/// Where a device's index is, and how much memory it may use.
#[derive(Debug, Clone, Default)]
pub struct IndexOptions {
    /// A directory on a faster disk. Without it, the index stays where it is.
    pub dir: Option<PathBuf>,
    pub cache_bytes: usize,
}

/// Directories of devices whose index has failed, and must be verified whatever its size.
static SUSPECTS: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

fn suspects() -> MutexGuard<'static, BTreeSet<PathBuf>> {
    SUSPECTS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// An index is rebuilt after this many read errors within [`WINDOW`], each in another attempt to use it.
const READ_ERRORS_MAX: usize = 5;
const WINDOW: Duration = Duration::from_secs(3600);

/// Recent read errors by device directory. They outlive the `Device`, which is dropped after each of them.
static READ_ERRORS: Mutex<Vec<(PathBuf, Instant)>> = Mutex::new(Vec::new());

fn recent_errors(now: Instant) -> MutexGuard<'static, Vec<(PathBuf, Instant)>> {
    let mut errors = READ_ERRORS.lock().unwrap_or_else(PoisonError::into_inner);
    errors.retain(|(_, at)| now.saturating_duration_since(*at) < WINDOW);
    errors
}

/// Whether the medium failed a read. A rebuild cannot help with a failed write, a full disk, missing permissions or too
/// many open files. RocksDB reports the operation and the cause only as text.
pub fn is_read_error(error: &KvError) -> bool {
    const READS: [&str; 4] = ["While pread", "While reading", "for random read", "for sequentially reading"];
    let KvError::Storage(text) = error else { return false };
    READS.iter().any(|read| text.contains(read)) && is_medium_error(text)
}

/// Whether a message names EIO, ENODATA, EBADMSG or EUCLEAN.
pub fn is_medium_error(text: &str) -> bool {
    const CAUSES: [&str; 4] =
        ["Input/output error", "No data available", "Bad message", "Structure needs cleaning"];
    CAUSES.iter().any(|cause| text.contains(cause))
}

/// Counts an error of the index in `dir` towards a rebuild, if it is a read error.
pub fn count_error(dir: &Path, error: &KvError, now: Instant) {
    suspects().insert(dir.to_owned());
    if is_read_error(error) {
        recent_errors(now).push((dir.to_owned(), now));
    }
}

fn keeps_failing(dir: &Path, now: Instant) -> bool {
    recent_errors(now).iter().filter(|(failed, _)| failed == dir).count() >= READ_ERRORS_MAX
}

/// Opens the index and the segments in `dir`. The caller has just written and synced the superblock, so the disk as a
/// whole works.
pub fn open_store(
    dir: &Path,
    incarnation: Incarnation,
    options: &IndexOptions,
) -> Result<(FsStore, Recovered), DeviceError> {
    let damage = if keeps_failing(dir, Instant::now()) {
        format!("{READ_ERRORS_MAX} attempts to read it failed")
    } else {
        match open(dir, incarnation, options) {
            Err(DeviceError::Index(error) | DeviceError::Store(ShardError::Index(error))) => {
                if let KvError::Storage(_) = error {
                    count_error(dir, &error, Instant::now());
                    return Err(ShardError::Index(error).into());
                }
                error.to_string()
            }
            other => return other,
        }
    };
    let aside = set_aside(dir).map_err(|source| DeviceError::Io { path: dir.to_owned(), source })?;
    recent_errors(Instant::now()).retain(|(failed, _)| failed != dir);
    tracing::error!(
        dir = %dir.display(), error = %damage, old_index = %aside.display(),
        "the device's index is damaged: rebuilding it from the segment files"
    );
    open(dir, incarnation, options)
}

/// Opens the store, and moves its index if that is not in the configured directory.
fn open(
    dir: &Path,
    incarnation: Incarnation,
    options: &IndexOptions,
) -> Result<(FsStore, Recovered), DeviceError> {
    let io = |source| DeviceError::Io { path: dir.to_owned(), source };
    location::finish_move(dir).map_err(io)?;
    options.dir.iter().try_for_each(|root| location::relink(root, dir)).map_err(io)?;
    let Some(root) = options.dir.as_ref().filter(|root| !location::is_in(root, dir)) else {
        return open_in_place(dir, incarnation, options);
    };
    let mut moved = Ok(());
    if location::has_index(dir) {
        let (mut store, _) = open_in_place(dir, incarnation, options)?;
        match store.keep_small_shards_in_segments() {
            Err(error @ ShardError::Full { .. }) => moved = Err(io::Error::other(error)),
            other => other?,
        }
    }
    match moved.and_then(|()| location::move_to(root, dir, incarnation)) {
        Ok(()) => {
            tracing::info!(dir = %dir.display(), index_dir = %root.display(), "the device's index is in index_dir")
        }
        Err(error) => {
            tracing::warn!(
                dir = %dir.display(), index_dir = %root.display(), %error,
                "cannot move the device's index: index_dir must be a writable directory"
            );
            location::finish_move(dir).map_err(io)?;
        }
    }
    open_in_place(dir, incarnation, options)
}

/// Opens the store, and builds its index if there is none.
fn open_in_place(
    dir: &Path,
    incarnation: Incarnation,
    options: &IndexOptions,
) -> Result<(FsStore, Recovered), DeviceError> {
    let io = |source| DeviceError::Io { path: dir.to_owned(), source };
    let (path, target) = (dir.join(INDEX), location::target(dir));
    if let Some(target) = target.clone().filter(|_| !path.exists()) {
        return Err(DeviceError::IndexMissing { link: path, target });
    }
    let disk = FsDisk::open(&dir.join("segments")).map_err(io)?;
    let block_cache_bytes = options.cache_bytes.max(CACHE_MIN);
    let tuning = Tuning { block_cache_bytes, memtable_bytes: 2 << 20, open_files: 64, background_jobs: 1 };
    let database = Database::open(&path, &tuning, &[INDEX])?;
    if database.table_bytes() <= VERIFY_AT_OPEN_BYTES || suspects().contains(dir) {
        database.verify()?;
        suspects().remove(dir);
    }
    let (index, config) = (database.family(INDEX), StoreConfig::for_capacity(0));
    let (mut store, recovered) = match ShardStore::<FsDisk, Family>::is_built(&index)? {
        true => ShardStore::open(disk, index, incarnation, config)?,
        false => ShardStore::rebuild(disk, index, incarnation, config)?,
    };
    store.set_config(StoreConfig::for_capacity(store.usage().allocated + store.space().map_err(io)?.free));
    match target {
        Some(_) => store.keep_small_shards_in_segments()?,
        None => store.keep_small_shards_in_index()?,
    }
    Ok((store, recovered))
}

/// Renames the index to a free name, and returns that.
fn set_aside(dir: &Path) -> io::Result<PathBuf> {
    let aside = (1..u32::MAX)
        .map(|number| dir.join(format!("index.damaged-{number}")))
        .find(|path| path.symlink_metadata().is_err());
    let aside = aside.ok_or_else(|| io::Error::other("no unused directory name for the damaged index"))?;
    std::fs::rename(dir.join(INDEX), &aside)?;
    durable::sync_dir(dir)?;
    Ok(aside)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_index_moves_to_another_disk_whose_loss_costs_no_shard() {
        use holdfast_core::ids::{Epoch, PackId};
        use holdfast_storage_node_store::{PutShard, ShardId, WriteClass};
        let temporary = tempfile::tempdir().expect("a temporary directory");
        let [disk, first, second] = ["disk", "ssd-1", "ssd-2"].map(|name| temporary.path().join(name));
        let open = |root: Option<&PathBuf>| {
            let options = IndexOptions { dir: root.cloned(), cache_bytes: 0 };
            open_store(&disk, Incarnation([1; 16]), &options).map(|(store, _)| store)
        };
        let id = ShardId { pack: PackId([1; 16]), index: 0 };
        let check = |root| assert_eq!(open(root).expect("it opens").read(id, 0, 5).expect("a read"), "small");
        let put =
            PutShard { id, epoch: Epoch(1), class: WriteClass::User, now_ms: 1, payload: "small".into() };
        assert!(open(None).expect("it opens").put(&[put]).expect("it works")[0].is_ok());

        check(Some(&first));
        assert!(!first.exists(), "the disk may not be mounted");
        [&first, &second].into_iter().for_each(|root| std::fs::create_dir(root).expect("a directory"));

        // A move that was interrupted before the link was made.
        std::fs::rename(disk.join(INDEX), disk.join("index.moved")).expect("a rename");
        check(Some(&first));
        assert!(location::is_in(&first, &disk) && !disk.join("index.moved").exists());
        check(None);
        check(Some(&second));
        assert_eq!(std::fs::read_dir(&first).expect("a listing").count(), 0);

        // The same disk at another path.
        for (from, to) in [(&second, &first), (&first, &second)] {
            std::fs::rename(from, to).expect("a rename");
            check(Some(to));
        }

        std::fs::remove_dir_all(&second).expect("a removal");
        let error = open(Some(&second)).err().expect("the disk may only be unmounted").to_string();
        assert!(error.contains("remove the link"), "{error}");
        std::fs::remove_file(disk.join(INDEX)).expect("a removal");
        std::fs::create_dir(&second).expect("a directory");
        check(Some(&second));
        assert!(location::is_in(&second, &disk));
    }

    #[test]
    fn only_repeated_recent_read_errors_lead_to_a_rebuild() {
        let (dir, now) = (Path::new("/disk"), Instant::now());
        let fail = |text: &str| count_error(dir, &KvError::Storage(text.to_owned()), now);
        for _ in 0..READ_ERRORS_MAX {
            assert!(!keeps_failing(dir, now));
            fail("IO error: While fdatasync: /disk/index/000004.log: Input/output error");
            fail("IO error: While open a file for random read: /disk/index/000008.sst: Too many open files");
            fail("IO error: While pread offset 0 len 53: /disk/index/000008.sst: Input/output error");
        }
        assert!(keeps_failing(dir, now));
        assert!(!keeps_failing(Path::new("/other"), now));
        assert!(!keeps_failing(dir, now + WINDOW));
    }
}
