//! Paths: their bytes, their canonical form, and the standard directories.

use holdfast_client_engine::system::Names;
use std::{
    ffi::{OsStr, OsString},
    io,
    path::{Path, PathBuf},
};

/// The bytes of a name or path: UTF-8 if it is text.
pub fn to_bytes(name: &(impl AsRef<OsStr> + ?Sized)) -> &[u8] {
    name.as_ref().as_encoded_bytes()
}

/// The reverse of [`to_bytes`]. On Windows, bytes that are not UTF-8 are replaced.
pub fn from_bytes(bytes: &[u8]) -> OsString {
    #[cfg(unix)]
    return <OsString as std::os::unix::ffi::OsStringExt>::from_vec(bytes.to_vec());
    #[cfg(windows)]
    return String::from_utf8_lossy(bytes).into_owned().into();
}

/// The names of a relative path.
pub fn names(relative: &Path) -> Names {
    relative.iter().map(|name| to_bytes(name).to_vec()).collect()
}

/// A path below a directory, from names that `/` separates.
pub fn below(directory: &Path, path: &str) -> PathBuf {
    path.split('/').filter(|name| !name.is_empty()).fold(directory.to_owned(), |above, name| above.join(name))
}

/// The absolute path without links. On Windows it has the form that people write, without `\\?\`.
///
/// # Errors
/// If the path does not exist.
pub fn canonical(path: &Path) -> io::Result<PathBuf> {
    let real = path.canonicalize()?;
    let Some(rest) = real.to_str().and_then(|text| text.strip_prefix(r"\\?\")).filter(|_| cfg!(windows))
    else {
        return Ok(real);
    };
    Ok(match rest.strip_prefix(r"UNC\") {
        Some(share) => format!(r"\\{share}").into(),
        None if rest.get(1..2) == Some(":") => rest.into(),
        None => real,
    })
}

pub(crate) fn from_environment(name: &str) -> Option<PathBuf> {
    std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from)
}

/// The user's home directory.
pub fn home() -> Option<PathBuf> {
    if cfg!(windows) { std::env::home_dir() } else { from_environment("HOME") }
}

/// The default directory for credentials and sync state.
pub fn default_state() -> Option<PathBuf> {
    let data = if cfg!(windows) {
        from_environment("LOCALAPPDATA")?
    } else if cfg!(target_os = "macos") {
        home()?.join("Library/Application Support")
    } else {
        from_environment("XDG_DATA_HOME").or_else(|| Some(home()?.join(".local/share")))?
    };
    Some(data.join("hf"))
}

/// A directory for large temporary files. On Linux, `/tmp` is often in memory.
pub fn large_temporary() -> PathBuf {
    match cfg!(target_os = "linux") {
        true => from_environment("TMPDIR").unwrap_or_else(|| "/var/tmp".into()),
        false => std::env::temp_dir(),
    }
}
