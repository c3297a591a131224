//! A mount's state directory, which one process at a time uses.
//!
//! | Name | Content |
//! |---|---|
//! | `mount.db` | The [`Store`], with the drafts of small files |
//! | `drafts/` | The data of larger drafts, in one sparse file for each layer |
//! | `cache/` | The [`ChunkCache`] |
//! | `writable` | Exists while the directory may hold the only copy of a user's work |

use crate::{
    EXIT_WAIT, blocking,
    cache::ChunkCache,
    draft::Drafts,
    restore,
    shared_store::SharedStore,
    store::{Invalidation, Store},
    unsent,
};
use holdfast_client_engine::error::{Result, at, plain};
use holdfast_client_platform::fs::sync_directory;
use std::{
    fs::{self, File, Permissions, TryLockError},
    io::ErrorKind,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    sync::{Arc, mpsc::SyncSender},
    thread,
    time::Instant,
};

const DATABASE: &str = "mount.db";
const DRAFTS: &str = "drafts";
const WRITABLE: &str = "writable";

pub struct State {
    /// The real path.
    pub path: PathBuf,
    _lock: File,
}

impl State {
    /// Creates the directory for this user alone, and keeps other processes out.
    pub fn lock(state: &Path) -> Result<Self> {
        fs::create_dir_all(state).map_err(at(state))?;
        fs::set_permissions(state, Permissions::from_mode(0o700)).map_err(at(state))?;
        let path = state.join("lock");
        let lock = File::create(&path).map_err(at(&path))?;
        let started = Instant::now();
        loop {
            match lock.try_lock() {
                Ok(()) => return Ok(Self { path: fs::canonicalize(state).map_err(at(state))?, _lock: lock }),
                Err(TryLockError::WouldBlock) if started.elapsed() < EXIT_WAIT => {
                    thread::sleep(EXIT_WAIT / 40)
                }
                Err(TryLockError::WouldBlock) => {
                    return plain(format!(
                        "another \"hf mount\" process uses {}: unmount it, and close the files that are still open in it",
                        state.display()
                    ));
                }
                Err(TryLockError::Error(error)) => return Err(at(&path)(error)),
            }
        }
    }

    /// Opens the store, the cache and the drafts. A damaged store is moved with its drafts to a folder below `unsent`,
    /// which is returned.
    pub fn open(
        &self,
        cache_bytes: u64,
        unsent: &Path,
        kernel: Option<SyncSender<Invalidation>>,
    ) -> Result<(Drafts, Option<PathBuf>)> {
        let mut damaged = None;
        let database = self.path.join(DATABASE);
        let store = match SharedStore::open(&database, kernel.clone()) {
            Err(error) if error.is_of_damaged_database() => {
                tracing::warn!(%error, "the mount's database is damaged; starting again");
                damaged = Some(self.set_aside(unsent)?);
                SharedStore::open(&database, kernel)?
            }
            opened => opened?,
        };
        let cache = self.path.join("cache");
        // Without the database, nothing would notice that this content was revoked or that the server was restored.
        if store.read(Store::spaces)?.is_empty() && cache.exists() {
            fs::remove_dir_all(&cache).map_err(at(&cache))?;
        }
        let drafts =
            Drafts::open(self.path.join(DRAFTS), Arc::new(store), ChunkCache::open(&cache, cache_bytes)?)?;
        sync_directory(&self.path).map_err(at(&self.path))?;
        Ok((drafts, damaged))
    }

    pub fn mark_writable(&self) -> Result<()> {
        File::create(self.path.join(WRITABLE))
            .and_then(|_| sync_directory(&self.path))
            .map_err(at(&self.path))
    }

    fn set_aside(&self, unsent: &Path) -> Result<PathBuf> {
        let folder = unsent::new_folder(unsent)?.join("damaged state of a mount");
        fs::create_dir(&folder).map_err(at(&folder))?;
        for name in [DRAFTS.to_owned(), format!("{DATABASE}-wal"), DATABASE.to_owned()] {
            match fs::rename(self.path.join(&name), folder.join(&name)) {
                Err(error) if error.kind() != ErrorKind::NotFound => return Err(at(&folder)(error)),
                Ok(()) | Err(_) => {}
            }
        }
        folder.ancestors().take(2).try_for_each(sync_directory).map_err(at(&folder))?;
        Ok(folder)
    }
}

/// How many changes a mount whose process has ended did not upload. Blocks.
///
/// # Errors
/// If its process is still running, or its state cannot be read.
pub fn pending_changes(state: &Path) -> Result<u64> {
    if !state.join(DATABASE).exists() {
        return Ok(0);
    }
    let state = State::lock(state)?;
    Ok(Store::open(&state.path.join(DATABASE))?.pending()?.0)
}

/// Copies the files with unsent content of a mount whose process has ended into a new folder below `unsent`, and returns
/// that folder. Afterwards the state directory can be removed.
///
/// # Errors
/// If its process is still running, or a file cannot be copied.
pub async fn save_unsent(state: &Path, unsent: &Path) -> Result<Option<PathBuf>> {
    let mut folder = None;
    if state.join(DATABASE).exists() {
        let (path, target) = (state.to_owned(), unsent.to_owned());
        let (_state, (drafts, damaged)) = blocking(move || {
            let state = State::lock(&path)?;
            state.open(u64::MAX, &target, None).map(|drafts| (state, drafts))
        })
        .await?;
        // The server cannot be asked any more, so an interrupted save after a restore takes all cached files.
        let has_lost_files = restore::has_lost_files(&drafts)?;
        let (mut entries, mut cached) = (Vec::new(), Vec::new());
        for space in drafts.store.read(Store::spaces)? {
            entries.extend(drafts.store.read(|store| store.unsent(space.id))?);
            if has_lost_files {
                cached.extend(restore::cached_files(&drafts, space.id)?);
            }
        }
        let lost = unsent::save(&drafts, &cached, unsent::Which::All, unsent).await?;
        folder = unsent::save(&drafts, &entries, unsent::Which::Edited, unsent).await?.or(lost).or(damaged);
    }
    match fs::remove_file(state.join(WRITABLE)) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(at(state)(error)),
        Ok(()) | Err(_) => Ok(folder),
    }
}
