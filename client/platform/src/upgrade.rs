//! Lets a background process continue as the new version after its program file was replaced. Only Linux tells that. The
//! installer for Windows restarts the programs itself.

use crate::paths;
use std::{
    io,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

/// The path of this program, and whether another file, or none, is there now.
///
/// # Errors
/// If the system does not tell.
pub fn executable() -> io::Result<(PathBuf, bool)> {
    let path = std::env::current_exe()?;
    let original = paths::to_bytes(&path).strip_suffix(b" (deleted)").map(paths::from_bytes);
    Ok(original.map_or((path, false), |original| (original.into(), true)))
}

/// The program that has replaced this one, once it is complete and runs. Blocks.
pub fn successor() -> Option<PathBuf> {
    let (path, _) = executable().ok().filter(|(_, is_replaced)| *is_replaced)?;
    let ran = Command::new(&path).arg("--version").stdin(Stdio::null()).output();
    ran.is_ok_and(|output| output.status.success()).then_some(path)
}

/// Replaces this process with `program`, which keeps its process ID for a service manager. Returns only if that fails.
pub fn become_successor(
    program: &Path,
    arguments: impl IntoIterator<Item = std::ffi::OsString>,
) -> io::Error {
    let mut command = Command::new(program);
    command.args(arguments);
    #[cfg(unix)]
    return std::os::unix::process::CommandExt::exec(&mut command);
    #[cfg(not(unix))]
    io::ErrorKind::Unsupported.into()
}
