//! Files on demand: a read-only FUSE file system that fetches chunks when they are read.
//!
//! `filesystem` answers the kernel from two layers: names (`tree`, kept in `store`) and content (`content`, kept in
//! `cache`). Background tasks keep them current: `spaces`, `follow` and `pins`.

#![cfg(target_os = "linux")]

pub mod cache;
pub mod content;
mod control;
mod filesystem;
mod follow;
mod indexers;
mod mount_point;
mod pins;
mod spaces;
mod store;
mod tree;

pub use control::{FileState, Status, set_pinned, state_of, status};
pub use mount_point::{is_mounted, unmount};

use cache::ChunkCache;
use filesystem::Adapter;
use holdfast_client_api::Api;
use holdfast_client_engine::error::{Error, Result, at, plain};
use std::{
    fs::{self, File, Permissions, TryLockError},
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    pin::pin,
    sync::{Arc, mpsc},
    thread,
    time::{Duration, Instant},
};
use store::{INVALIDATIONS_MAX, Store};
use tokio::{sync::oneshot, task::JoinSet};
use tree::Tree;

/// How long a mount that was just unmounted may take to end.
const EXIT_WAIT: Duration = Duration::from_secs(2);

#[derive(Debug, Clone)]
pub struct Options {
    /// The mount point. It is created if it is missing.
    pub directory: PathBuf,
    /// `SPACE` or `SPACE/FOLDER`. Without it, the top folder has a folder for each space and share.
    pub space: Option<String>,
    /// The directory for this mount's names, pins and cache.
    pub state: PathBuf,
    pub cache_bytes: u64,
}

/// Mounts, calls `ready` once the mount answers, and serves until it is unmounted or `stop` ends.
///
/// # Errors
/// If FUSE is unavailable, the directory or the state is in use, or the space is unknown. The first run also needs the server.
pub async fn run(
    api: Api,
    options: Options,
    ready: impl FnOnce() + Send,
    stop: impl Future<Output = ()> + Send,
) -> Result<()> {
    let Options { directory, space, state, cache_bytes } = options;
    let selection = space.map(|space| space.trim_matches('/').to_owned());
    let (invalidate, invalidations) = mpsc::sync_channel(INVALIDATIONS_MAX);
    let (directory, state, _lock, tree) = blocking(move || {
        let directory = mount_point::prepare(&directory)?;
        let (state, lock) = lock_state(&state)?;
        let store = Store::open(&state.join("names.db"))?;
        let cache = state.join("cache");
        // Without the database, nothing would notice that this content was revoked or that the server was restored.
        if store.spaces()?.is_empty() && cache.exists() {
            fs::remove_dir_all(&cache).map_err(at(&cache))?;
        }
        let cache = ChunkCache::open(&cache, cache_bytes)?;
        Ok((directory, state, lock, Arc::new(Tree::new(api, store, cache, invalidate))))
    })
    .await?;
    let mut stop = pin!(stop);
    tokio::select! {
        started = spaces::start(&tree, selection.as_deref()) => started?,
        () = &mut stop => return Ok(()),
    }
    let mut tasks = spawn_tasks(&tree, selection, &state)?;

    let (adapter, path) = (Adapter::new(tree, state), directory.clone());
    let session = blocking(move || mount_point::mount(adapter, &path)).await?;
    let notifier = session.notifier();
    let (end, mut ended) = oneshot::channel();
    thread::spawn(move || filesystem::send_invalidations(&notifier, invalidations));
    thread::spawn(move || end.send(session.run()).is_ok());

    let path = directory.clone();
    let mut result = blocking(move || fs::metadata(&path).map(drop).map_err(at(&path))).await;
    if result.is_ok() {
        ready();
        result = tokio::select! {
            outcome = &mut ended => return match outcome {
                Ok(outcome) => outcome.map_err(at(&directory)),
                Err(_) => plain("the file system stopped unexpectedly: mount it again"),
            },
            _ = tasks.join_next() => plain("a background task of the mount failed: mount it again"),
            () = &mut stop => Ok(()),
        };
    }
    blocking(move || unmount(&directory, true)).await?;
    // Files that are still open keep the session alive.
    tokio::time::timeout(EXIT_WAIT / 2, ended).await.ok();
    result
}

/// The tasks end when the set is dropped.
fn spawn_tasks(tree: &Arc<Tree>, selection: Option<String>, state: &Path) -> Result<JoinSet<()>> {
    let listener = control::listen(state)?;
    let mut tasks = JoinSet::new();
    let shared = tree.clone();
    tasks.spawn(async move { control::serve(&shared, listener).await });
    let shared = tree.clone();
    tasks.spawn(async move { spaces::run(&shared, selection.as_deref()).await });
    let shared = tree.clone();
    tasks.spawn(async move { follow::run(&shared).await });
    let shared = tree.clone();
    tasks.spawn(async move { pins::run(&shared).await });
    Ok(tasks)
}

/// Creates the state directory for this user alone. Returns its real path, and the lock that keeps other processes out.
fn lock_state(state: &Path) -> Result<(PathBuf, File)> {
    fs::create_dir_all(state).map_err(at(state))?;
    fs::set_permissions(state, Permissions::from_mode(0o700)).map_err(at(state))?;
    let path = state.join("lock");
    let lock = File::create(&path).map_err(at(&path))?;
    let started = Instant::now();
    loop {
        match lock.try_lock() {
            Ok(()) => return Ok((fs::canonicalize(state).map_err(at(state))?, lock)),
            Err(TryLockError::WouldBlock) if started.elapsed() < EXIT_WAIT => thread::sleep(EXIT_WAIT / 40),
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

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> Result<T> + Send + 'static) -> Result<T> {
    tokio::task::spawn_blocking(work).await.map_err(|error| Error::Plain(error.to_string()))?
}
