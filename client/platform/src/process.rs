//! This process and others: signals, background programs, the browser, and facts about the computer.

#[cfg(windows)]
pub use crate::os::process::register_for_notifications;
pub use crate::os::process::{
    detach, host_name, is_own_connection, memory_bytes, open, raise_file_limit, stop_signal,
};
use std::{
    ffi::OsStr,
    io,
    process::{Command, Stdio},
};

/// Opens a web page in the browser that `BROWSER` names, or in the default one.
///
/// # Errors
/// If no program can be started.
pub fn open_browser(url: &str) -> io::Result<()> {
    match crate::paths::from_environment("BROWSER") {
        Some(browser) => start_quietly(Command::new(browser).arg(url)),
        None => open(OsStr::new(url)),
    }
}

/// Starts a program without input or output, and collects its exit status in the background.
///
/// # Errors
/// If it cannot be started.
pub fn start_quietly(command: &mut Command) -> io::Result<()> {
    let mut child = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
    std::thread::Builder::new().spawn(move || child.wait()).map(drop)
}
