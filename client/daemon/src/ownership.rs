//! Keeps a folder to one account: two that sync it would undo each other's work, and pass its files to each other's servers.
//!
//! A lock keeps out a second daemon while one is at work. The file `.holdfast/owner` also covers the time in between. It holds
//! the state directory and the folder's path, separated by a zero byte.

use crate::{database::Database, home::Home, mounts::overlap};
use holdfast_client_engine::error::{Result, at, plain};
use holdfast_client_platform::{Folder, paths};
use std::{
    collections::VecDeque,
    fs::{self, File, TryLockError},
    path::{Path, PathBuf},
    sync::Arc,
};

const INTERNAL: &str = ".holdfast";
const OWNER: &str = "owner";

/// The directory entries that are searched for synced folders inside a new one.
const ENTRIES_MAX: usize = 50_000;

/// Has a directory for this program alone, until the file is dropped. `None` of one that nobody syncs, or whose disk is not there.
///
/// # Errors
/// Where another one has it.
pub fn hold(directory: &Path) -> Result<Option<File>> {
    let internal = directory.join(INTERNAL);
    if !internal.exists() {
        return Ok(None);
    }
    let path = internal.join("lock");
    let file = File::options().create(true).truncate(false).write(true).open(&path).map_err(at(&path))?;
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => plain(format!(
            "another hf daemon is syncing {}: stop that daemon, which may use another HF_HOME",
            directory.display()
        )),
        Err(TryLockError::Error(error)) => Err(at(&path)(error)),
    }
}

/// Records that `home` syncs a folder. A full or read-only disk only loses the safeguard.
pub(crate) fn claim(home: &Home, directory: &Path) {
    let real = paths::canonical(directory).unwrap_or_else(|_| directory.to_owned());
    let text = [paths::to_bytes(home.path()), paths::to_bytes(&real)].join(&0);
    let path = directory.join(INTERNAL).join(OWNER);
    if fs::read(&path).ok().is_none_or(|known| known != text)
        && let Err(error) = fs::write(&path, text)
    {
        tracing::debug!(%error, "cannot record the owner of a synced folder");
    }
}

/// The state directory that syncs a folder. A copy of the folder has none, nor has one that was removed there.
fn owner(directory: &Path) -> Option<PathBuf> {
    let text = fs::read(directory.join(INTERNAL).join(OWNER)).ok()?;
    let (state, folder) = text.split_at(text.iter().position(|byte| *byte == 0)?);
    let mark = fs::read_to_string(directory.join(INTERNAL).join("mark")).ok()?;
    let state = PathBuf::from(paths::from_bytes(state));
    (folder[1..] == *paths::to_bytes(directory) && state.join("trees").join(format!("{mark}.db")).exists())
        .then_some(state)
}

/// # Errors
/// If another account or state directory syncs `directory`, a folder above it, or one inside it.
pub(crate) fn refuse_foreign(home: &Home, directory: &Path) -> Result<()> {
    let mut owned = Vec::new();
    for account in home.all() {
        let folders = Database::open(&account)?.roots()?.into_iter().map(|root| root.real_directory());
        let near = folders.filter(|folder| overlap(folder, directory).is_some());
        owned.extend(near.map(|folder| (folder, account.path().to_owned())));
    }
    // The folders of other state directories are known only by what they say themselves.
    let mut candidates: Vec<PathBuf> = directory.ancestors().map(Path::to_owned).collect();
    let (mut queue, mut entries) = (VecDeque::from([directory.to_owned()]), 0);
    while let Some(inside) = queue.pop_front() {
        for entry in fs::read_dir(&inside).into_iter().flatten().flatten().take(ENTRIES_MAX - entries) {
            entries += 1;
            if entry.file_name() == INTERNAL {
                candidates.push(inside.clone());
            } else if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                queue.push_back(entry.path());
            }
        }
    }
    owned.extend(candidates.into_iter().filter_map(|folder| owner(&folder).map(|state| (folder, state))));
    let is_other = |state: &PathBuf| paths::canonical(state).ok() != paths::canonical(home.path()).ok();
    let Some((folder, state)) = owned.iter().find(|(_, state)| is_other(state)) else { return Ok(()) };
    // Among the accounts of one state directory, the folder's path chooses the account.
    let is_near = home.all().iter().any(|account| account.path() == state);
    let option = if is_near { String::new() } else { format!(" --home '{}'", state.display()) };
    plain(format!(
        "cannot sync {}: another account already syncs {}. Choose another folder, or first run \"hf{option} sync remove '{1}'\"",
        directory.display(),
        folder.display()
    ))
}

/// A worker's hold on its folder. It lets go of a removable disk while there is nothing to do, so that the disk can be ejected.
pub(crate) struct Grip {
    folder: Arc<Folder>,
    directory: PathBuf,
    lock: Option<File>,
    is_removable: bool,
}

impl Grip {
    pub fn new(home: &Home, directory: &Path, folder: Arc<Folder>) -> Result<Self> {
        let is_removable = Folder::open(home.path()).is_ok_and(|state| state.device() != folder.device());
        Ok(Self { folder, directory: directory.to_owned(), lock: hold(directory)?, is_removable })
    }

    pub fn take(&mut self) -> Result<()> {
        if self.lock.is_none() {
            self.lock = hold(&self.directory)?;
        }
        Ok(())
    }

    pub fn release(&mut self) {
        if self.is_removable {
            self.folder.release();
            self.lock = None;
        }
    }
}
