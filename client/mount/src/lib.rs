//! Files on demand: a FUSE file system that fetches chunks when they are read, and uploads changes in the background.
//!
//! `filesystem` passes the kernel's requests to `operations`, which answers from three layers: names (`tree`, kept in
//! `store`), the server's content (`content`, kept in `cache`) and unsent content (`draft`). Background tasks keep them
//! current: `spaces`, `follow`, `pins` and `upload`.

#![cfg(target_os = "linux")]

mod attributes;
mod browsing;
pub mod cache;
pub mod content;
mod control;
mod draft;
mod errors;
mod filesystem;
mod follow;
mod indexers;
mod mount_point;
mod operations;
mod pause;
mod pins;
mod restore;
mod shared_store;
mod spaces;
mod state;
mod store;
mod thumbnails;
mod tree;
mod unsent;
mod upload;

pub use browsing::Child;
pub use control::{
    FileState, PendingChange, Status, children, free_space, hand_over, hurry, on_server, revision,
    set_pinned, state_of, status, upload_now,
};
pub use mount_point::{is_mounted, unmount};
pub use pause::Pause;
pub use state::{pending_changes, save_unsent};

use filesystem::Adapter;
use holdfast_client_api::Api;
use holdfast_client_engine::error::{Error, Result, at, plain};
use operations::Operations;
use state::State;
use std::{
    fs,
    path::{Path, PathBuf},
    pin::pin,
    sync::{Arc, atomic::Ordering, mpsc},
    thread,
    time::Duration,
};
use store::INVALIDATIONS_MAX;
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
    /// The directory for this mount's names, pins, cache and unsent changes.
    pub state: PathBuf,
    pub cache_bytes: u64,
    pub read_only: bool,
    /// Lets other users of the computer in, as far as the permissions allow.
    pub allow_other: bool,
    /// Makes `fsync` wait until the server has the changes.
    pub fsync_to_server: bool,
    /// Where files go whose changes can no longer be uploaded.
    pub unsent: PathBuf,
    pub pause: Pause,
}

/// Mounts, calls `ready` once the mount answers, and serves until `stop` ends, or until it is unmounted and has uploaded
/// its changes.
///
/// # Errors
/// If FUSE is unavailable, the directory or the state is in use, or the space is unknown. The first run also needs the server.
pub async fn run(
    api: Api,
    options: Options,
    ready: impl FnOnce() + Send,
    stop: impl Future<Output = ()> + Send,
) -> Result<()> {
    let selection = options.space.as_ref().map(|space| space.trim_matches('/').to_owned());
    let (invalidate, invalidations) = mpsc::sync_channel(INVALIDATIONS_MAX);
    let settings = options.clone();
    let (directory, state, tree) = blocking(move || {
        let directory = mount_point::prepare(&settings.directory)?;
        let state = State::lock(&settings.state)?;
        let (drafts, damaged) = state.open(settings.cache_bytes, &settings.unsent, Some(invalidate))?;
        if !settings.read_only {
            state.mark_writable()?;
        }
        let tree = Tree::new(api, drafts, &settings);
        if let Some(folder) = damaged {
            tree.uploads.report(format!(
                "the mount's database was damaged, and was moved to {} with any unsent data",
                folder.display()
            ));
        }
        Ok((directory, state, Arc::new(tree)))
    })
    .await?;
    // Every large file that is open for writing, or being uploaded, takes a descriptor.
    holdfast_client_platform::process::raise_file_limit();
    let mut stop = pin!(stop);
    tokio::select! {
        started = spaces::start(&tree, selection.as_deref()) => started?,
        () = &mut stop => return Ok(()),
    }
    let mut tasks = spawn_tasks(&tree, selection, &state.path)?;
    tasks.spawn(thumbnails::run(tree.clone(), directory.clone()));

    let adapter = Adapter::new(Operations::new(tree.clone(), state.path.clone()));
    let path = directory.clone();
    let session = blocking(move || mount_point::mount(adapter, &path, &options)).await?;
    let notifier = session.notifier();
    let (end, mut ended) = oneshot::channel();
    thread::spawn(move || filesystem::send_invalidations(&notifier, invalidations));
    thread::spawn(move || end.send(session.run()).is_ok());

    let path = directory.clone();
    let mut result = blocking(move || fs::metadata(&path).map(drop).map_err(at(&path))).await;
    if result.is_ok() {
        ready();
        result = tokio::select! {
            outcome = &mut ended => {
                tree.drafts.close_all().await;
                tokio::select! {
                    () = finish_uploads(&tree) => {}
                    _ = tasks.join_next() => {}
                    () = &mut stop => {}
                }
                return match outcome {
                    Ok(outcome) => outcome.map_err(at(&directory)),
                    Err(_) => plain("the file system stopped unexpectedly: mount it again"),
                };
            }
            _ = tasks.join_next() => plain("a background task of the mount failed: mount it again"),
            () = &mut stop => Ok(()),
        };
    }
    let unmounted = blocking(move || unmount(&directory, true)).await;
    // Files that are still open keep the session alive.
    tokio::time::timeout(EXIT_WAIT / 2, ended).await.ok();
    tree.drafts.close_all().await;
    unmounted.and(result)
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
    tasks.spawn(upload::run(tree.clone()));
    Ok(tasks)
}

/// Keeps the uploader running after the folder was unmounted by other means than `hf unmount`, such as a file manager's Eject.
async fn finish_uploads(tree: &Tree) {
    tree.is_unmounted.store(true, Ordering::Relaxed);
    let is_done = || tree.store.read(|store| store.first_pending(1)).ok().is_none_or(|ids| ids.is_empty());
    pause::until(|| is_done() || tree.is_handed_over.load(Ordering::Relaxed)).await;
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> Result<T> + Send + 'static) -> Result<T> {
    tokio::task::spawn_blocking(work).await.map_err(|error| Error::Plain(error.to_string()))?
}
