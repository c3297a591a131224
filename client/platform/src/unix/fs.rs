//! Files outside synced folders, on Linux and macOS: private state and downloads.

use rustix::{
    fs::{Mode, OFlags},
    io::Errno,
};
use std::{
    fs::{DirBuilder, File, Permissions},
    io,
    os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt},
    path::Path,
};

/// Creates a directory and its parents, for this user alone.
///
/// # Errors
/// Here and below: the system's.
pub fn create_private_directory(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// Creates or empties a file that only this user can read.
pub fn create_private_file(path: &Path) -> io::Result<File> {
    File::options().write(true).create(true).truncate(true).mode(0o600).open(path)
}

/// The permissions of a temporary directory for this user alone.
pub fn private_permissions() -> Option<Permissions> {
    Some(Permissions::from_mode(0o700))
}

/// The permissions of a downloaded file, before the user's mask.
pub fn download_permissions(executable: bool) -> Option<Permissions> {
    Some(Permissions::from_mode(if executable { 0o777 } else { 0o666 }))
}

/// Makes the names in a directory durable.
pub fn sync_directory(path: &Path) -> io::Result<()> {
    match File::open(path) {
        // A user may write to a directory without permission to read it.
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Ok(()),
        opened => super::calls::sync(opened?),
    }
}

pub fn create_link(target: &[u8], path: &Path) -> io::Result<()> {
    std::os::unix::fs::symlink(crate::paths::from_bytes(target), path)
}

/// Opens or creates the partial file of a download, for this process alone.
pub fn open_partial(path: &Path, executable: bool) -> io::Result<File> {
    let flags = OFlags::RDWR | OFlags::CREATE | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let mode = Mode::from_raw_mode(if executable { 0o777 } else { 0o666 });
    let (file, is_new) = match rustix::fs::open(path, flags | OFlags::EXCL, mode) {
        Err(Errno::EXIST) => (rustix::fs::open(path, flags, mode)?, false),
        made => (made?, true),
    };
    let file = File::from(file);
    let found = file.metadata()?;
    // Its name can be guessed, and other users may write to the directory.
    let is_ours = found.is_file() && found.nlink() == 1 && found.uid() == rustix::process::geteuid().as_raw();
    if !is_new && !is_ours {
        return Err(io::Error::other(
            "the download needs this name for a temporary file: remove the existing item",
        ));
    }
    // The process that had the lock may have finished the file and renamed it.
    match file.try_lock().is_ok() && path.symlink_metadata().is_ok_and(|now| now.ino() == found.ino()) {
        true => Ok(file),
        false => Err(io::Error::other("another hf process is downloading the same file")),
    }
}

/// Whether other hosts change a directory's file system, so that watching misses changes.
pub(crate) fn is_shared(directory: &Path) -> bool {
    super::calls::is_shared(directory)
}
