//! Processes on Windows.

pub use super::win32::{memory_bytes, open};
use std::{io, os::windows::process::CommandExt, process::Command};
use tokio::signal::windows::{ctrl_c, ctrl_close, ctrl_shutdown};
use windows_sys::Win32::System::Threading::{CREATE_NEW_PROCESS_GROUP, DETACHED_PROCESS};

pub fn host_name() -> String {
    std::env::var("COMPUTERNAME").unwrap_or_else(|_| "Windows".to_owned())
}

/// A future that ends when the process is asked to stop.
///
/// # Errors
/// If the handlers cannot be installed.
pub fn stop_signal() -> io::Result<impl Future<Output = ()>> {
    let (mut interrupt, mut close, mut shutdown) = (ctrl_c()?, ctrl_close()?, ctrl_shutdown()?);
    Ok(async move {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = close.recv() => {}
            _ = shutdown.recv() => {}
        }
    })
}

/// Makes a program run without a console window, and outlive the terminal from which it is started.
pub fn detach(command: &mut Command) -> &mut Command {
    // A script that reads this process's output would otherwise wait for the child's end.
    super::win32::hide_standard_streams();
    command.creation_flags(DETACHED_PROCESS | CREATE_NEW_PROCESS_GROUP)
}

/// Not checked on Windows, where other users cannot read the secret from the browser's command line.
pub fn is_own_connection(_client_port: u16, _server_port: u16) -> bool {
    true
}

/// Registers the name under which Windows shows this program's notifications, and returns its id.
///
/// # Errors
/// If the registry cannot be written.
pub fn register_for_notifications() -> io::Result<&'static str> {
    const APP: &str = "Holdfast.hf";
    let key = windows_registry::CURRENT_USER.create(format!(r"Software\Classes\AppUserModelId\{APP}"))?;
    key.set_string("DisplayName", "Holdfast")?;
    Ok(APP)
}

/// Windows has no limit on open files.
pub fn raise_file_limit() {}
