//! How a directory is told from a copy of it that was put back in its place: by when it was made, and by an age that is counted
//! in it.

use crate::engine::Engine;
use crate::{
    disk::Disk,
    error::{Result, at},
    store::Store,
};
use holdfast_client_sync::Id;

/// How long a directory is synced before it counts as older.
const GROWS_NS: u64 = 60 * 1_000_000_000;

impl Engine {
    /// Has the directory be older than any copy of it that somebody may put back.
    pub(in crate::engine) fn grow(&mut self) -> Result<()> {
        let now_ns = self.means.disk.now_ns();
        self.is_young |= self.store.is_open()?;
        if self.is_young && now_ns.abs_diff(self.grown_ns) >= GROWS_NS {
            (self.grown_ns, self.is_young) = (now_ns, false);
            match self.means.disk.grow() {
                Ok(age) => self.store.grow(age)?,
                // It is as old as it was.
                Err(error) => {
                    tracing::debug!(%error, "cannot update the synced folder's bookkeeping file .holdfast/age")
                }
            }
        }
        Ok(())
    }
}

/// Finds out whether a directory is the one that is known, and not a copy that was put back in its place, of which nothing is
/// known. Whether it is another one.
pub(in crate::engine) fn recognize(disk: &Disk, store: &Store) -> Result<bool> {
    let born_ns = disk.born_ns().map_err(at(disk.path()))?;
    let age = disk.age().map_err(at(disk.path()))?;
    let is_another = store.is_of_another(born_ns, age)?;
    if is_another {
        // What it lacks was not deleted, and what is old in it is not the newest.
        tracing::warn!(path = %disk.path().display(), "folder was restored from a backup; merging it with the server");
        store.forget()?;
        store.compare_after(Id::Root)?;
        store.grow(age)?;
    }
    store.know(born_ns, disk.device().map_err(at(disk.path()))?)?;
    Ok(is_another)
}
