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

    /// `None` if the process runs, or a signal has ended it.
    pub(super) fn exit_code(&mut self) -> Option<i32> {
        self.child.try_wait().ok()??.code()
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
    let check = || {
        if done() { Ok(true) } else { daemons.iter_mut().try_for_each(Daemon::check_running).map(|()| false) }
    };
    match poll(Instant::now() + WAIT_MAX, interval, check)? {
        true => Ok(()),
        false => Err(io::Error::other(format!("timed out waiting for {what}"))),
    }
}

/// Whether `done` became true before the deadline. Its first error ends the wait.
pub fn poll<E>(
    deadline: Instant,
    interval: Duration,
    mut done: impl FnMut() -> Result<bool, E>,
) -> Result<bool, E> {
    while !done()? {
        if Instant::now() >= deadline {
            return Ok(false);
        }
        pause(interval);
    }
    Ok(true)
}

/// Runs `work` on one thread for each input, and returns the results or the first error.
pub fn parallel<I: Send, T: Send, E: Send>(
    inputs: impl IntoIterator<Item = I>,
    work: impl Fn(I) -> Result<T, E> + Sync,
) -> Result<Vec<T>, E> {
    std::thread::scope(|scope| {
        let work = &work;
        let threads: Vec<_> = inputs.into_iter().map(|input| scope.spawn(move || work(input))).collect();
        threads.into_iter().map(|thread| thread.join().expect("workers do not panic")).collect()
    })
}

pub fn pause(duration: Duration) {
    let end = Instant::now() + duration;
    while let Some(left) = end.checked_duration_since(Instant::now()) {
        std::thread::park_timeout(left);
    }
}
