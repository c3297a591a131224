//! Puts a device's index into a directory on another disk.
//!
//! The device's `index` is then a symbolic link, so every program finds the index without a setting. Each link gets a new
//! target, so an index that was left behind is never used again.

use super::INDEX;
use holdfast_core::ids::Incarnation;
use holdfast_kv::durable;
use std::{
    fs::{self, File},
    io,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    time::UNIX_EPOCH,
};

/// The name of the old index during a move.
const MOVED: &str = "index.moved";

/// The directory that the index of `device` links to, if it is a link.
pub fn target(device: &Path) -> Option<PathBuf> {
    fs::read_link(device.join(INDEX)).ok()
}

pub fn has_index(device: &Path) -> bool {
    device.join(INDEX).symlink_metadata().is_ok()
}

pub fn is_in(root: &Path, device: &Path) -> bool {
    let parent = target(device).and_then(|target| target.parent()?.canonicalize().ok());
    parent.is_some() && parent == root.canonicalize().ok()
}

/// Points a dangling link at the index of the same name in `root`, whose disk is then mounted at a new path.
pub fn relink(root: &Path, device: &Path) -> io::Result<()> {
    let lost = target(device).filter(|_| device.join(INDEX).try_exists().is_ok_and(|exists| !exists));
    let found = lost.and_then(|lost| root.join(lost.file_name()?).canonicalize().ok());
    let Some(found) = found else { return Ok(()) };
    let new = device.join("index.new");
    let _left_by_a_crash = fs::remove_file(&new);
    symlink(found, &new)?;
    fs::rename(new, device.join(INDEX))?;
    durable::sync_dir(device)
}

/// Moves the closed index of `device` into `root`, or makes an empty one there.
pub fn move_to(root: &Path, device: &Path, incarnation: Incarnation) -> io::Result<()> {
    let now = UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos();
    // It is not created: it is missing if its disk is not mounted.
    let new = root.canonicalize()?.join(format!("index-{incarnation}-{now}"));
    fs::create_dir(&new)?;
    let link = || {
        let index = device.join(INDEX);
        if has_index(device) {
            copy_files(&index, &new)?;
            fs::rename(&index, device.join(MOVED))?;
        }
        durable::sync_dir(root)?;
        symlink(&new, &index)
    };
    if let Err(error) = link() {
        let _best_effort = fs::remove_dir_all(&new);
        return Err(error);
    }
    durable::sync_dir(device)?;
    finish_move(device)
}

fn copy_files(from: &Path, to: &Path) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let copy = to.join(entry.file_name());
        fs::copy(entry.path(), &copy)?;
        File::open(copy)?.sync_all()?;
    }
    durable::sync_dir(to)
}

/// Removes the old index after a move, or puts it back if the move was interrupted before the link was made.
pub fn finish_move(device: &Path) -> io::Result<()> {
    let moved = device.join(MOVED);
    if moved.symlink_metadata().is_err() {
        return Ok(());
    }
    if has_index(device) {
        if let Ok(old) = fs::read_link(&moved) {
            let _best_effort = fs::remove_dir_all(old);
        }
        fs::remove_dir_all(&moved)?;
    } else {
        fs::rename(&moved, device.join(INDEX))?;
    }
    durable::sync_dir(device)
}
