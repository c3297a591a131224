//! Everything in the client that differs between Linux, macOS and Windows. Each system provides the same modules.

pub mod autostart;
mod common;
pub mod paths;
pub mod process;
pub mod sqlite;
#[cfg(unix)]
mod unix;
pub mod upgrade;
pub mod watching;
#[cfg(windows)]
mod windows;

#[cfg(unix)]
use unix as os;
#[cfg(windows)]
use windows as os;

pub use os::{
    files::{Folder, OpenFile},
    fs, ipc,
};
