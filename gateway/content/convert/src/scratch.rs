//! The directory of one job. A confined program writes to it, so its contents are not trusted.

use std::{
    fs::{self, Permissions},
    io,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

/// The start of the name of each job's directory.
const JOB_PREFIX: &str = "job-";

const PRIVATE: u32 = 0o700;

/// Removed on drop.
pub(crate) struct JobDirectory(PathBuf);

impl JobDirectory {
    pub fn create_in(scratch: &Path) -> io::Result<Self> {
        let mut builder = tempfile::Builder::new();
        Ok(Self(
            builder
                .prefix(JOB_PREFIX)
                .permissions(Permissions::from_mode(PRIVATE))
                .tempdir_in(scratch)?
                .keep(),
        ))
    }

    /// Removes the directories that an earlier process left.
    pub fn remove_all_in(scratch: &Path) {
        for entry in fs::read_dir(scratch).into_iter().flatten().flatten() {
            let is_directory = entry.file_type().is_ok_and(|kind| kind.is_dir());
            if is_directory && entry.file_name().to_string_lossy().starts_with(JOB_PREFIX) {
                drop(Self(entry.path()));
            }
        }
    }

    pub fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for JobDirectory {
    fn drop(&mut self) {
        if let Err(error) = remove_tree(&self.0) {
            tracing::warn!(path = %self.0.display(), %error, "cannot remove a scratch directory");
        }
    }
}

/// `fs::remove_dir_all` recurses, so a very deep tree would overflow the stack. This moves nested directories to the top.
fn remove_tree(root: &Path) -> io::Result<()> {
    fs::set_permissions(root, Permissions::from_mode(PRIVATE))?;
    let (mut pending, mut moved) = (remove_files(root)?, 0_u64);
    while let Some(directory) = pending.pop() {
        for nested in remove_files(&directory)? {
            let top = loop {
                moved += 1;
                let name = root.join(moved.to_string());
                if !name.exists() {
                    break name;
                }
            };
            fs::rename(nested, &top)?;
            pending.push(top);
        }
        fs::remove_dir(directory)?;
    }
    fs::remove_dir(root)
}

/// Removes files and symbolic links. Returns the subdirectories, which it makes writable.
fn remove_files(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut directories = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            fs::set_permissions(entry.path(), Permissions::from_mode(PRIVATE))?;
            directories.push(entry.path());
        } else {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(directories)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deep_tree_is_removed_without_following_links() {
        let scratch = tempfile::tempdir().unwrap();
        let outside = scratch.path().join("outside");
        fs::create_dir(&outside).unwrap();
        fs::write(outside.join("kept"), "text").unwrap();
        let job = JobDirectory::create_in(scratch.path()).unwrap();
        let (tree, parent) = (job.path().join("1"), job.path().join("parent"));
        fs::create_dir(&tree).unwrap();
        std::os::unix::fs::symlink(&outside, tree.join("link")).unwrap();
        for _ in 0..3000 {
            fs::create_dir(&parent).unwrap();
            fs::rename(&tree, parent.join("nested")).unwrap();
            fs::rename(&parent, &tree).unwrap();
        }
        std::thread::Builder::new().stack_size(64 << 10).spawn(move || drop(job)).unwrap().join().unwrap();
        assert_eq!(fs::read_dir(scratch.path()).unwrap().count(), 1);
        assert!(outside.join("kept").exists());
    }
}
