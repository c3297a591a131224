//! Starts the daemon and the tray icon when the user logs in.

#[cfg(target_os = "linux")]
#[path = "autostart/linux.rs"]
mod os;
#[cfg(target_os = "macos")]
#[path = "autostart/macos.rs"]
mod os;
#[cfg(windows)]
#[path = "autostart/windows.rs"]
mod os;

pub use os::{disable, enable, is_enabled, start_service};
use std::{
    io,
    path::{Path, PathBuf},
};

/// The `hf` that is to be started.
pub struct Program {
    pub executable: PathBuf,
    /// The state directory, if it is not the default one.
    pub state: Option<PathBuf>,
}

impl Program {
    /// The words of a command line.
    fn words(&self, arguments: &[&str]) -> io::Result<Vec<String>> {
        let text = |path: &Path| {
            let text = path.to_str().filter(|text| !text.contains(char::is_control));
            let invalid = || {
                io::Error::other(format!(
                    "the path {path:?} contains control characters or invalid Unicode: use another directory"
                ))
            };
            text.map(str::to_owned).ok_or_else(invalid)
        };
        let mut words = vec![text(&self.executable)?];
        if let Some(state) = &self.state {
            words.extend(["--home".to_owned(), text(state)?]);
        }
        words.extend(arguments.iter().map(|word| (*word).to_owned()));
        Ok(words)
    }
}

/// Writes a file and creates its directory. Errors name the file.
#[cfg(unix)]
fn write(path: &Path, text: &str) -> io::Result<()> {
    let written =
        path.parent().map_or(Ok(()), std::fs::create_dir_all).and_then(|()| std::fs::write(path, text));
    written.map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", path.display())))
}

#[cfg(unix)]
fn remove(path: &Path) -> io::Result<()> {
    match std::fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(io::Error::new(error.kind(), format!("{}: {error}", path.display())))
        }
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Runs a program without output. Returns whether it succeeded.
#[cfg(unix)]
fn succeeds(program: &str, arguments: &[&str]) -> bool {
    std::process::Command::new(program).args(arguments).output().is_ok_and(|output| output.status.success())
}
