//! Finds a synced folder that was renamed or moved on its disk, and follows it.
//!
//! A folder is recognized by its mark and by the birth time and the device of its `.holdfast`, so a copy or a backup is never taken for it.
//! Hidden directories are not searched, which leaves out the desktop's trash.

use crate::{Daemon, Worker, database::Root, mounts};
use holdfast_client_engine::{disk::Disk, error::Result, store::Store};
use holdfast_client_platform::{Folder, paths, sqlite};
use std::{
    collections::{HashMap, HashSet, VecDeque},
    fs,
    io::ErrorKind,
    path::{Path, PathBuf},
    sync::Arc,
};
use tokio::task::{JoinHandle, spawn_blocking};

/// The limits of one search: levels below its starting points, and directory entries.
const DEPTH_MAX: u32 = 4;
const ENTRIES_MAX: usize = 50_000;

/// The first search waits for this many checks, because a folder may be away for a moment only.
const FIRST_SEARCH: u32 = 2;

/// Searches become rarer, down to one in this many checks.
const SEARCH_INTERVAL_MAX: u32 = 128;

/// The stopped folders, by their marks.
#[derive(Default)]
pub struct Finder(HashMap<String, Missing>);

#[derive(Default)]
struct Missing {
    checks: u32,
    search: Option<JoinHandle<Option<PathBuf>>>,
}

impl Daemon {
    pub(super) async fn follow_moved_folders(&mut self, finder: &mut Finder) -> Result<()> {
        for root in self.database.roots()? {
            let is_stopped = |worker: &Worker| worker.shown.borrow().state == "stopped";
            if !self.workers.get(&root.directory).is_some_and(is_stopped) {
                finder.0.remove(&root.synced.mark);
                continue;
            }
            let missing = finder.0.entry(root.synced.mark.clone()).or_default();
            missing.checks += 1;
            let is_due = missing.checks >= FIRST_SEARCH && missing.checks.is_power_of_two()
                || missing.checks.is_multiple_of(SEARCH_INTERVAL_MAX);
            if let Some(search) = missing.search.take_if(|search| search.is_finished()) {
                if let Ok(Some(found)) = search.await {
                    tracing::warn!(from = %root.directory.display(), to = %found.display(), "following a moved folder");
                    self.database.set_directory(&root, &found)?;
                    let _ends_by_itself = self.reload()?;
                }
            } else if is_due && missing.search.is_none() {
                let mounts = mounts::list(&self.home)?.into_iter().map(|mount| mount.directory).collect();
                missing.search = Some(spawn_blocking(move || search(&root, mounts)));
            }
        }
        Ok(())
    }
}

/// If the folder is missing, searches near its old place, and in the home directory. It does not enter `mounts`, where
/// each listing is a call to the server.
fn search(root: &Root, mounts: HashSet<PathBuf>) -> Option<PathBuf> {
    root.directory.symlink_metadata().err().filter(|error| error.kind() == ErrorKind::NotFound)?;
    let origin =
        sqlite::open(&root.trees).and_then(Store::folder_origin).ok().filter(|(born_ns, _)| *born_ns != 0)?;
    let is_it = |path: &Path| {
        path.join(".holdfast").exists()
            && Folder::open(path).is_ok_and(|folder| {
                let disk = Disk::new(Arc::new(folder));
                disk.is_marked(&root.synced.mark)
                    && disk.born_ns().ok().zip(disk.device().ok()) == Some(origin)
            })
    };
    let near = root.directory.ancestors().skip(1).filter(|above| above.is_dir()).take(1).map(Path::to_owned);
    let mut queue: VecDeque<(PathBuf, u32)> = near.chain(paths::home()).map(|start| (start, 0)).collect();
    let (mut seen, mut entries) = (mounts, 0);
    while let Some((directory, depth)) = queue.pop_front() {
        if is_it(&directory) {
            return paths::canonical(&directory).ok();
        }
        if depth == DEPTH_MAX || !seen.insert(directory.clone()) {
            continue;
        }
        for entry in fs::read_dir(&directory).into_iter().flatten().flatten().take(ENTRIES_MAX - entries) {
            entries += 1;
            let is_hidden = matches!(paths::to_bytes(&entry.file_name()).first(), Some(b'.' | b'$'));
            if !is_hidden && entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                queue.push_back((entry.path(), depth + 1));
            }
        }
    }
    None
}
