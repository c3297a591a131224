//! Linux and macOS. The system calls in which they differ are in `calls`.

#[cfg(target_os = "linux")]
#[path = "unix/linux.rs"]
pub mod calls;
#[cfg(target_os = "macos")]
#[path = "unix/macos.rs"]
pub mod calls;
pub mod files;
pub mod fs;
mod holes;
pub mod ipc;
pub mod process;
