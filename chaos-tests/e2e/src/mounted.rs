//! Other file systems in directories of tests.

use super::{can, succeeds};
use std::{
    fs::File,
    path::{Path, PathBuf},
    time::Duration,
};

pub fn has_fuse() -> bool {
    can("mounting with FUSE", || {
        File::options().read(true).write(true).open("/dev/fuse").is_ok() && succeeds("fusermount3", &["-V"])
    })
}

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

    /// Cuts the power of an ext4: what was not written to the disk and its journal is gone.
    pub fn cut_power(&self) -> bool {
        holdfast_chaos_tests_cluster::cut_power(&self.0).is_ok()
    }
}

impl Drop for Mounted {
    fn drop(&mut self) {
        let path = self.0.display().to_string();
        let _gone = succeeds("umount", &[&path]) || succeeds("umount", &["-l", &path]);
    }
}

/// A disk in a file, and where it is mounted.
pub struct Image {
    file: PathBuf,
    /// Its file system, as `mount` calls it.
    kind: &'static str,
    pub path: PathBuf,
}

impl Image {
    pub fn ext4(path: PathBuf, mib: u64) -> Option<Self> {
        Self::make(path, mib, ("mkfs.ext4", "ext4"))
    }

    pub fn btrfs(path: PathBuf, mib: u64) -> Option<Self> {
        Self::make(path, mib, ("mkfs.btrfs", "btrfs"))
    }

    /// As memory cards have it: coarse times, no modes, no inodes, and one name for upper and lower case.
    pub fn exfat(path: PathBuf, mib: u64) -> Option<Self> {
        Self::make(path, mib, ("mkfs.exfat", "exfat-fuse"))
    }

    fn make(path: PathBuf, mib: u64, (maker, kind): (&str, &'static str)) -> Option<Self> {
        let file = path.with_extension("image");
        std::fs::create_dir_all(&path).ok()?;
        File::create(&file).and_then(|file| file.set_len(mib << 20)).ok()?;
        succeeds(maker, &[file.to_str()?]).then_some(Self { file, kind, path })
    }

    pub fn mount(&self) -> Option<Mounted> {
        let (file, path) = (self.file.to_str()?, self.path.to_str()?);
        // Another test may take the loop device that was just found free.
        let mounted = (0..50).any(|_| {
            let mounted = succeeds("mount", &["-t", self.kind, "-o", "loop", file, path]);
            if !mounted {
                std::thread::park_timeout(Duration::from_millis(50));
            }
            mounted
        });
        mounted.then(|| Mounted(self.path.clone()))
    }
}
