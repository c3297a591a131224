//! Files outside synced folders, on Windows: private state and downloads. They inherit the access control list of their
//! directory, which under the user's profile admits only that user and administrators.

pub use super::files::sync_directory;
use std::{
    fs::{self, File, Permissions},
    io,
    os::windows::fs::OpenOptionsExt,
    path::Path,
};
use windows_sys::Win32::Storage::FileSystem::{FILE_FLAG_OPEN_REPARSE_POINT, FILE_SHARE_DELETE};

/// # Errors
/// Here and below: the system's.
pub fn create_private_directory(path: &Path) -> io::Result<()> {
    fs::create_dir_all(path)
}

pub fn create_private_file(path: &Path) -> io::Result<File> {
    File::create(path)
}

pub fn private_permissions() -> Option<Permissions> {
    None
}

pub fn download_permissions(_executable: bool) -> Option<Permissions> {
    None
}

pub(super) fn no_links() -> io::Error {
    io::Error::new(io::ErrorKind::Unsupported, "hf does not copy symbolic links on Windows")
}

pub fn create_link(_target: &[u8], _path: &Path) -> io::Result<()> {
    Err(no_links())
}

/// Opens or creates the partial file of a download, for this process alone.
pub fn open_partial(path: &Path, _executable: bool) -> io::Result<File> {
    let mut options = File::options();
    options.read(true).write(true).create(true).truncate(false);
    let file = options.share_mode(FILE_SHARE_DELETE).custom_flags(FILE_FLAG_OPEN_REPARSE_POINT).open(path)?;
    match file.metadata()?.is_file() {
        true => Ok(file),
        false => Err(io::Error::other(
            "the download needs this name for a temporary file: remove the existing item",
        )),
    }
}

/// Whether a directory is on a network drive, where watching misses changes.
pub(crate) fn is_shared(directory: &Path) -> bool {
    directory.ancestors().last().is_some_and(super::win32::is_network_drive)
}
