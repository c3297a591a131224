//! Lists the files of the built web app. The build script uses this module too.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

/// Every file below `directory` with its URL path, sorted. Of NAME and NAME.gz, only NAME.gz is listed.
pub fn list(directory: &Path) -> io::Result<Vec<(String, PathBuf)>> {
    let mut files = Vec::new();
    let mut pending = vec![(String::new(), directory.to_owned())];
    while let Some((url, path)) = pending.pop() {
        if !path.is_dir() {
            if !path.with_added_extension("gz").exists() {
                files.push((url, path));
            }
            continue;
        }
        for entry in fs::read_dir(path)? {
            let entry = entry?;
            pending.push((format!("{url}/{}", entry.file_name().display()), entry.path()));
        }
    }
    files.sort();
    Ok(files)
}
