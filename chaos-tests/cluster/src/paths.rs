//! Checks that keep the tool from deleting or overwriting files that it did not create.

use std::{
    fs,
    io::{self, ErrorKind, Read},
    path::Path,
};

/// The file that marks a directory as created by this tool.
const MARKER: &str = ".holdfast-chaos";

/// Empties `dir` for a run, once it is clear that the run can start and can write a report with this `title`.
///
/// # Errors
/// With what is in the way.
pub fn prepare_run(dir: &Path, report: &Path, title: &str) -> Result<(), String> {
    check_dir(dir)?;
    check_report(report, title)?;
    crate::can_run()?;
    reset_dir(dir)
}

/// Checks that `dir` is missing, empty, or left by an earlier run.
///
/// # Errors
/// If it holds other files or cannot be read.
pub fn check_dir(dir: &Path) -> Result<(), String> {
    let shown = dir.display();
    match fs::read_dir(dir).map(|mut entries| entries.next().is_none()) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Err(error) => Err(format!("cannot use {shown} for --dir: {error}")),
        Ok(empty) if empty || dir.join(MARKER).is_file() => Ok(()),
        Ok(_) => Err(format!(
            "{shown} is not empty and has no {MARKER} file from an earlier run. Nothing was deleted. \
             Give --dir a new or empty directory"
        )),
    }
}

/// Creates and marks `dir`, and deletes what an earlier run left in it.
///
/// # Errors
/// As [`check_dir`], or if it cannot be written.
pub fn reset_dir(dir: &Path) -> Result<(), String> {
    check_dir(dir)?;
    let reset = || -> io::Result<()> {
        fs::create_dir_all(dir)?;
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                fs::remove_dir_all(entry.path())?;
            } else if entry.file_name() != MARKER {
                fs::remove_file(entry.path())?;
            }
        }
        fs::write(dir.join(MARKER), "The next run of holdfast-chaos deletes everything in this directory.\n")
    };
    reset().map_err(|error| format!("cannot prepare {}: {error}", dir.display()))
}

/// Checks that a report can be written to `path`, and would replace only an earlier one, which starts with `prefix`.
///
/// # Errors
/// If the file holds something else or cannot be written.
pub fn check_report(path: &Path, prefix: &str) -> Result<(), String> {
    let failed = |error: io::Error| format!("cannot write the report to {}: {error}", path.display());
    match fs::metadata(path) {
        Err(_) => fs::File::create_new(path).and_then(|_| fs::remove_file(path)).map_err(failed),
        // A terminal, a pipe or /dev/null.
        Ok(found) if !found.is_file() && !found.is_dir() && !is_block_device(&found) => Ok(()),
        Ok(_) => {
            let file = fs::OpenOptions::new().read(true).write(true).open(path).map_err(failed)?;
            let mut start = Vec::new();
            file.take(prefix.len() as u64).read_to_end(&mut start).map_err(failed)?;
            if start.is_empty() || start == prefix.as_bytes() {
                return Ok(());
            }
            Err(format!("{} exists and is not an earlier report. Give --report another path", path.display()))
        }
    }
}

fn is_block_device(metadata: &fs::Metadata) -> bool {
    std::os::unix::fs::FileTypeExt::is_block_device(&metadata.file_type())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_marked_directory_is_emptied() {
        let root = tempfile::tempdir().unwrap();
        let (own, photo) = (root.path().join("own"), root.path().join("photo"));
        fs::write(&photo, "keep").unwrap();
        assert!(reset_dir(root.path()).unwrap_err().contains("Nothing was deleted"));
        assert!(reset_dir(&photo).is_err());

        reset_dir(&own).unwrap();
        fs::create_dir_all(own.join("meta-1/data")).unwrap();
        std::os::unix::fs::symlink(root.path(), own.join("link")).unwrap();
        reset_dir(&own).unwrap();
        assert_eq!(fs::read_dir(&own).unwrap().count(), 1);
        assert_eq!(fs::read_to_string(&photo).unwrap(), "keep");
    }

    #[test]
    fn only_a_report_is_overwritten() {
        let root = tempfile::tempdir().unwrap();
        let path = root.path().join("report");
        check_report(&path, "# Chaos").unwrap();
        assert!(!path.exists());
        fs::write(&path, "# Chaos, seed 1").unwrap();
        check_report(&path, "# Chaos").unwrap();
        fs::write(&path, "# Notes").unwrap();
        assert!(check_report(&path, "# Chaos").is_err());
        assert!(check_report(root.path(), "# Chaos").is_err());
        assert!(check_report(&root.path().join("missing/report"), "# Chaos").is_err());
    }
}
