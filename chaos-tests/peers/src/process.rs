//! Starts child processes and threads, and waits for them.

pub use holdfast_e2e::harness::process::{Daemon, output, pause, stdout_of, wait_until};

use std::{io, path::Path, process::Command};

/// Runs `work` on one thread for each input, and returns the results or the first error.
pub fn parallel<I: Send, T: Send>(
    inputs: impl IntoIterator<Item = I>,
    work: impl Fn(I) -> io::Result<T> + Sync,
) -> io::Result<Vec<T>> {
    std::thread::scope(|scope| {
        let work = &work;
        let threads: Vec<_> = inputs.into_iter().map(|input| scope.spawn(move || work(input))).collect();
        threads.into_iter().map(|thread| thread.join().expect("workers do not panic")).collect()
    })
}

/// User and system time of the processes together, in seconds.
pub fn cpu_s(pids: &[u32]) -> f64 {
    pids.iter().copied().map(holdfast_e2e::cpu_s).sum()
}

/// Writes back the file system of `dir`, so that a run does not pay for the dirty pages of the run before it.
pub fn flush_file_system(dir: &Path) -> io::Result<()> {
    output(Command::new("sync").arg("--file-system").arg(dir)).map(drop)
}
