//! Windows.

pub mod files;
pub mod fs;
pub mod ipc;
pub mod process;
mod win32;
