//! Opens a device's index, and rebuilds it from the segments if it is damaged or keeps failing to read.
//!
//! A rebuild loses the small shards, which live only in the index. So one read error is not enough, and the old index
//! is set aside, never deleted.

use crate::{DeviceError, FsStore};
use holdfast_core::{ids::Incarnation, kv::KvError};
use holdfast_kv::{Database, Family, Tuning, durable};
use holdfast_storage_node_store::{FsDisk, Recovered, ShardError, ShardStore, StoreConfig};
use std::{
    io,
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

const INDEX: &str = "index";

/// Memory and files of a device's index. Records are small, and lookups few beside the shards' own I/O.
const INDEX_TUNING: Tuning =
    Tuning { block_cache_bytes: 8 << 20, memtable_bytes: 2 << 20, open_files: 64, background_jobs: 1 };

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
fn is_read_error(error: &KvError) -> bool {
    const READS: [&str; 4] = ["While pread", "While reading", "for random read", "for sequentially reading"];
    // EIO, ENODATA, EBADMSG and EUCLEAN.
    const CAUSES: [&str; 4] =
        ["Input/output error", "No data available", "Bad message", "Structure needs cleaning"];
    let KvError::Storage(text) = error else { return false };
    READS.iter().any(|read| text.contains(read)) && CAUSES.iter().any(|cause| text.contains(cause))
}

/// Counts an error of the index in `dir` towards a rebuild, if it is a read error.
pub fn count_error(dir: &Path, error: &KvError, now: Instant) {
    if is_read_error(error) {
        recent_errors(now).push((dir.to_owned(), now));
    }
}

fn keeps_failing(dir: &Path, now: Instant) -> bool {
    recent_errors(now).iter().filter(|(failed, _)| failed == dir).count() >= READ_ERRORS_MAX
}

/// Opens the index and the segments in `dir`. The caller has just written and synced the superblock, so the disk as a
/// whole works.
pub fn open_store(dir: &Path, incarnation: Incarnation) -> Result<(FsStore, Recovered), DeviceError> {
    let damage = if keeps_failing(dir, Instant::now()) {
        format!("{READ_ERRORS_MAX} attempts to read it failed")
    } else {
        match open(dir, incarnation) {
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
        "the device's index is damaged: making it anew from the segments"
    );
    open(dir, incarnation)
}

/// Opens the store, and builds its index if there is none.
fn open(dir: &Path, incarnation: Incarnation) -> Result<(FsStore, Recovered), DeviceError> {
    let io = |source| DeviceError::Io { path: dir.to_owned(), source };
    let disk = FsDisk::open(&dir.join("segments")).map_err(io)?;
    let config = StoreConfig::for_capacity(disk.capacity().map_err(io)?);
    let database = Database::open(&dir.join(INDEX), &INDEX_TUNING, &[INDEX])?;
    database.verify()?;
    let index = database.family(INDEX);
    if ShardStore::<FsDisk, Family>::is_built(&index)? {
        Ok(ShardStore::open(disk, index, incarnation, config)?)
    } else {
        Ok(ShardStore::rebuild(disk, index, incarnation, config)?)
    }
}

/// Renames the index to a free name, and returns that.
fn set_aside(dir: &Path) -> io::Result<PathBuf> {
    let aside =
        (1..u32::MAX).map(|number| dir.join(format!("index.damaged-{number}"))).find(|path| !path.exists());
    let aside = aside.ok_or_else(|| io::Error::other("no name is free for the damaged index"))?;
    std::fs::rename(dir.join(INDEX), &aside)?;
    durable::sync_dir(dir)?;
    Ok(aside)
}

#[cfg(test)]
mod tests {
    use super::*;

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
