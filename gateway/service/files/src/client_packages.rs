//! Lists the installers that the operator has put on this gateway.

use std::{fs, io, path::PathBuf};

/// The names and sizes of the files in `directory`, sorted. Symbolic links are left out, because the folder lies beside the
/// host's keys.
///
/// # Errors
/// If the folder exists and cannot be read.
pub async fn list_client_packages(directory: PathBuf) -> io::Result<Vec<(String, u64)>> {
    let package = |entry: fs::DirEntry| {
        let name = entry.file_name().into_string().ok().filter(|name| !name.starts_with('.'))?;
        Some((name, entry.metadata().ok().filter(fs::Metadata::is_file)?.len()))
    };
    let read = move || fs::read_dir(directory).map(|entries| entries.flatten().filter_map(package).collect());
    let mut packages: Vec<_> = match tokio::task::spawn_blocking(read).await? {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        listed => listed?,
    };
    packages.sort();
    Ok(packages)
}
