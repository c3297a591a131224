//! Starts child processes, and waits for them.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Output, Stdio},
    time::{Duration, Instant},
};

/// The longest wait for a server to start or for a file to arrive, on a slow machine.
pub const WAIT_MAX: Duration = Duration::from_secs(300);

/// Lines of a log that an error message shows.
const LOG_TAIL_LINES: usize = 25;

/// A child process that is killed when it is dropped.
pub struct Daemon {
    child: Child,
    log: PathBuf,
}

impl Daemon {
    pub fn spawn(command: &mut Command, log: PathBuf) -> io::Result<Self> {
        let file = File::create(&log)?;
        let child = command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file).spawn()?;
        Ok(Self { child, log })
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Sends a signal, such as `STOP`.
    pub fn signal(&self, name: &str) -> io::Result<()> {
        output(Command::new("kill").arg(format!("-{name}")).arg(self.pid().to_string())).map(drop)
    }

    /// Sends SIGTERM, and waits for the exit.
    pub fn stop(mut self) -> io::Result<ExitStatus> {
        self.check_running()?;
        self.signal("TERM")?;
        self.child.wait()
    }

    /// Waits until the process has printed a line that starts with `ready`.
    pub fn wait_until_ready(&mut self) -> io::Result<()> {
        let log = self.log.clone();
        let is_ready =
            || fs::read_to_string(&log).is_ok_and(|text| text.lines().any(|line| line.starts_with("ready")));
        wait_until("a process to be ready", Duration::from_millis(50), std::slice::from_mut(self), is_ready)
    }

    /// Fails with the end of the log if the process has exited.
    pub fn check_running(&mut self) -> io::Result<()> {
        let Some(status) = self.child.try_wait()? else { return Ok(()) };
        let tail = log_tail(&self.log);
        Err(io::Error::other(format!("a process ended with {status}:\n{tail}")))
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        let _gone = self.child.kill();
        let _gone = self.child.wait();
    }
}

pub(super) fn log_tail(log: &Path) -> String {
    let log = fs::read_to_string(log).unwrap_or_default();
    let lines: Vec<_> = log.lines().collect();
    lines[lines.len().saturating_sub(LOG_TAIL_LINES)..].join("\n")
}

/// Runs a command that must succeed, and returns its stdout.
pub fn output(command: &mut Command) -> io::Result<String> {
    let program = command.get_program().display().to_string();
    let result = command.output().map_err(|error| io::Error::other(format!("{program}: {error}")))?;
    stdout_of(&program, &result)
}

/// The stdout of a command, or its stderr as an error if it failed.
pub fn stdout_of(program: &str, output: &Output) -> io::Result<String> {
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr);
        return Err(io::Error::other(format!("{program} failed: {}", stderr.trim())));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Polls until `done` is true. Fails after a timeout, or when one of `daemons` exits.
pub fn wait_until(
    what: &str,
    interval: Duration,
    daemons: &mut [Daemon],
    mut done: impl FnMut() -> bool,
) -> io::Result<()> {
    let start = Instant::now();
    while !done() {
        daemons.iter_mut().try_for_each(Daemon::check_running)?;
        if start.elapsed() > WAIT_MAX {
            return Err(io::Error::other(format!("timed out waiting for {what}")));
        }
        pause(interval);
    }
    Ok(())
}

pub fn pause(duration: Duration) {
    let end = Instant::now() + duration;
    while let Some(left) = end.checked_duration_since(Instant::now()) {
        std::thread::park_timeout(left);
    }
}
