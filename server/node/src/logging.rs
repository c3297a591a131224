//! Sets up the log on standard error, as text or as JSON.

use holdfast_server_config::host::HostConfig;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use std::{
    io::{self, IsTerminal, Write},
    os::fd::AsFd,
    sync::atomic::{AtomicBool, Ordering},
};
use tracing_subscriber::EnvFilter;

/// These crates log whole requests and frames, with signatures and keys.
const QUIET: &str =
    "s3s=off,tungstenite=info,tokio_tungstenite=info,async_nats=warn,rskafka=off,lapin=off,rumqttc=off";

/// How long a line waits for the log's reader. After that, lines are dropped at once until it reads again.
const READER_WAIT: Timespec = Timespec { tv_sec: 1, tv_nsec: 0 };

/// A pipe that has room takes this many bytes without blocking.
const PIPE_BUF: usize = 4096;

static IS_STALLED: AtomicBool = AtomicBool::new(false);

/// Drops what a full disk or a stalled reader does not take. The log must never stop the server.
fn write_or_drop(mut stream: impl Write + AsFd, bytes: &[u8]) {
    for piece in bytes.chunks(PIPE_BUF) {
        let wait = if IS_STALLED.load(Ordering::Relaxed) { Timespec::default() } else { READER_WAIT };
        let ready =
            rustix::io::retry_on_intr(|| poll(&mut [PollFd::new(&stream, PollFlags::OUT)], Some(&wait)));
        IS_STALLED.store(ready == Ok(0), Ordering::Relaxed);
        if ready == Ok(0) || stream.write_all(piece).is_err() {
            return;
        }
    }
}

struct Log;

impl Write for Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        write_or_drop(io::stderr().lock(), bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

pub(crate) fn print_line(line: &str) {
    write_or_drop(io::stdout().lock(), format!("{line}\n").as_bytes());
}

/// `println!` for a server, whose standard output is often its log.
macro_rules! announce {
    ($($argument:tt)*) => { $crate::logging::print_line(&format!($($argument)*)) };
}
pub(crate) use announce;

pub fn init() {
    let wanted = std::env::var("HOLDFAST_LOG")
        .ok()
        .filter(|text| !text.is_empty() && EnvFilter::try_new(text).is_ok());
    let filter = EnvFilter::new(format!("{},{QUIET}", wanted.as_deref().unwrap_or("info")));
    let log = tracing_subscriber::fmt().with_env_filter(filter).with_writer(|| Log).with_target(false);
    let format = std::env::var("HOLDFAST_LOG_FORMAT").unwrap_or_default().trim().to_ascii_lowercase();
    if format == "json" {
        return log.json().flatten_event(true).with_span_list(false).init();
    }
    log.with_ansi(std::io::stderr().is_terminal()).init();
    if !["", "text"].contains(&format.as_str()) {
        tracing::warn!("HOLDFAST_LOG_FORMAT is {format:?}, which is ignored: use text or json");
    }
}

/// Whether standard output ends up in a log, and so must show no secret: in a container, or in systemd's journal.
pub fn output_is_logged(config: &HostConfig) -> bool {
    let is_journal = |stream: String| {
        rustix::fs::fstat(std::io::stdout())
            .is_ok_and(|out| stream == format!("{}:{}", out.st_dev, out.st_ino))
    };
    config.from_environment || std::env::var("JOURNAL_STREAM").is_ok_and(is_journal)
}
