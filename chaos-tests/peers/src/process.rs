//! Starts child processes and threads, and waits for them.

pub use holdfast_e2e::harness::process::{Daemon, output, parallel, pause, stdout_of, wait_until};

use std::{io, path::Path, process::Command};

/// User and system time of the processes together, in seconds.
pub fn cpu_s(pids: &[u32]) -> f64 {
    pids.iter().copied().map(holdfast_e2e::cpu_s).sum()
}

/// Writes back the file system of `dir`, so that a run does not pay for the dirty pages of the run before it.
pub fn flush_file_system(dir: &Path) -> io::Result<()> {
    output(Command::new("sync").arg("--file-system").arg(dir)).map(drop)
}
