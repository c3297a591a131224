//! This process and others: signals, background programs, the browser, and facts about the computer.

#[cfg(windows)]
pub use crate::os::process::register_for_notifications;
pub use crate::os::process::{detach, host_name, memory_bytes, open, raise_file_limit, stop_signal};
use std::{
    ffi::OsStr,
    io,
    net::{Ipv4Addr, SocketAddr},
    process::{Command, Stdio},
};

/// Whether a connection to a port of 127.0.0.1 comes from this user, as far as the system tells.
pub fn is_own_connection(peer: SocketAddr, server_port: u16) -> bool {
    // Another user could take the same port on another loopback address.
    peer.ip() == Ipv4Addr::LOCALHOST && crate::os::process::is_own_connection(peer.port(), server_port)
}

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
