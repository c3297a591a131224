//! Measures the peak memory of one server during many large uploads.
//!
//! The disk need not hold all uploads: the client aborts them after a fixed volume or time.

use crate::{
    data::{Content, GIB, MIB, size_text},
    load,
    options::Config,
    process,
    report::Outcome,
    s3::Connection,
    systems::System,
};
use std::{
    io,
    net::Shutdown,
    sync::atomic::{AtomicU64, Ordering},
    time::{Duration, Instant},
};

const UPLOADS: usize = 64;
const TOTAL_BYTES_MAX: u64 = 8 * GIB;
const DURATION_MAX: Duration = Duration::from_secs(120);
const TARGET_MIB: f64 = 1024.0;

pub fn measure(system: &System, config: &Config) -> io::Result<Outcome> {
    let open = |_| Connection::open(&system.endpoint);
    let connections = (0..UPLOADS).map(open).collect::<io::Result<Vec<_>>>()?;
    let sockets = connections.iter().map(Connection::socket).collect::<io::Result<Vec<_>>>()?;
    let bytes_max = config.scaled(TOTAL_BYTES_MAX);
    let sent = AtomicU64::new(0);
    let upload = |mut connection: Connection| {
        let content = Content::unique(GIB);
        connection.put_with_progress(&load::key(content), content, |bytes| {
            sent.fetch_add(bytes, Ordering::Relaxed);
        })
    };
    let start = Instant::now();
    let (peak_mib, seconds) = std::thread::scope(|scope| {
        let spawn = |connection| scope.spawn(|| upload(connection));
        let uploads: Vec<_> = connections.into_iter().map(spawn).collect();
        while sent.load(Ordering::Relaxed) < bytes_max && start.elapsed() < DURATION_MAX {
            process::pause(Duration::from_millis(50));
        }
        let result = (holdfast_e2e::memory_mib(system.pids[0], "VmHWM"), start.elapsed().as_secs_f64());
        // Only an upload that ended before the abort can report a failure of the server.
        let ended: Vec<_> = uploads.into_iter().filter(|upload| upload.is_finished()).collect();
        for socket in &sockets {
            let _already_closed = socket.shutdown(Shutdown::Both);
        }
        ended.into_iter().try_for_each(|upload| upload.join().expect("uploads do not panic")).map(|()| result)
    })?;
    let sent = sent.into_inner();
    Ok(Outcome::Note {
        text: format!(
            "peak RSS {peak_mib:.0} MiB (target: {TARGET_MIB} MiB, {}). The uploads were aborted after {} MiB in \
             total and {seconds:.0} s; the limits are {} and {} s. The read cache was off, the upload and download \
             budgets were 256 MiB each, and the metadata cache was 64 MiB.",
            if peak_mib <= TARGET_MIB { "met" } else { "missed" },
            sent / MIB,
            size_text(bytes_max),
            DURATION_MAX.as_secs(),
        ),
        figures: serde_json::json!({"peak_rss_mib": peak_mib, "sent_bytes": sent, "seconds": seconds}),
    })
}
