//! Other file systems in directories of tests.

use super::succeeds;
use std::path::{Path, PathBuf};

/// Another file system in a directory, until this is dropped.
pub struct Mounted(PathBuf);

impl Mounted {
    pub fn at(path: PathBuf) -> Option<Self> {
        Self::small(path, 0)
    }

    /// One of so many MiB; of 0 it has as many as there are.
    pub fn small(path: PathBuf, mib: u64) -> Option<Self> {
        let size = format!("size={mib}m");
        succeeds("mount", &["-t", "tmpfs", "-o", &size, "tmpfs", &path.display().to_string()])
            .then_some(Self(path))
    }

    /// A directory of the same file system, at another place.
    pub fn as_well(directory: &Path, path: PathBuf) -> Option<Self> {
        let [from, to] = [directory, &path].map(|path| path.display().to_string());
        succeeds("mount", &["--bind", &from, &to]).then_some(Self(path))
    }

    /// The same through FUSE: of what happens in `directory` itself the kernel tells nobody who watches `path`.
    pub fn from_afar(directory: &Path, path: PathBuf) -> Option<Self> {
        let [from, to] = [directory, &path].map(|path| path.display().to_string());
        succeeds("bindfs", &[&from, &to]).then_some(Self(path))
    }
}

impl Drop for Mounted {
    fn drop(&mut self) {
        let _gone = succeeds("umount", &["-l", &self.0.display().to_string()]);
    }
}
