//! Processes on Linux and macOS.

pub use super::calls::{is_own_connection, memory_bytes};
use std::{ffi::OsStr, io, os::unix::process::CommandExt, process::Command};
use tokio::signal::unix::{SignalKind, signal};

pub fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

/// A future that ends when the process is asked to stop.
///
/// # Errors
/// If the handlers cannot be installed.
pub fn stop_signal() -> io::Result<impl Future<Output = ()>> {
    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    Ok(async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    })
}

/// Makes a program outlive the terminal from which it is started.
pub fn detach(command: &mut Command) -> &mut Command {
    command.process_group(0)
}

/// Opens a folder or a web page with the user's default program.
///
/// # Errors
/// If the opener cannot be started.
pub fn open(target: &OsStr) -> io::Result<()> {
    let opener = if cfg!(target_os = "macos") { "open" } else { "xdg-open" };
    crate::process::start_quietly(Command::new(opener).arg(target))
}

/// Allows this process as many open files as the system does. The usual soft limit of 1,024 exists for `select`.
pub fn raise_file_limit() {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    /// macOS reports no hard limit, and refuses more than this.
    const OPEN_MAX: u64 = 10_240;
    let limit = getrlimit(Resource::Nofile);
    let raise = |current| setrlimit(Resource::Nofile, Rlimit { current, ..limit });
    if raise(limit.maximum).is_err() && limit.current.is_some_and(|current| current < OPEN_MAX) {
        let _stays_as_it_was = raise(Some(OPEN_MAX));
    }
}
