//! `holdfast-chaos verify`: runs the workload and the history check against an operator's own cluster.
//!
//! The operator injects the faults. Every request goes to one new bucket with a random name.

mod balancer;
mod bucket;
mod clients;
mod options;
mod report;

pub use options::{AFTER_HELP, Options};

use crate::paths;
use balancer::Balancer;
use clients::Run;
use report::Report;
use std::{
    io::{self, Write},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::{Duration, Instant},
};
use tokio::signal::unix::{SignalKind, signal};

/// The exit code when the check could not be made.
const CANNOT_RUN: u8 = 2;

/// Runs the command and returns its exit code.
pub fn main(options: &Options) -> u8 {
    verify(options).unwrap_or_else(|error| {
        note(&format!("holdfast-chaos: {error}"));
        CANNOT_RUN
    })
}

/// Prints progress. A closed pipe, as after Ctrl-C in `verify | tee`, must not stop the cleanup.
fn note(line: &str) {
    let _closed = writeln!(io::stderr(), "{line}");
}

fn verify(options: &Options) -> Result<u8, String> {
    let balancer = Balancer::new(options)?;
    if let Some(path) = &options.report {
        paths::check_report(path, report::JSON_PREFIX)?;
    }
    let bucket = format!("holdfast-verify-{:016x}", rand::random::<u64>());
    let stop = stop_on_signal(&bucket).map_err(|error| format!("cannot handle signals: {error}"))?;
    bucket::create(&balancer, &bucket, Duration::from_secs(options.timeout))?;
    let until = options.seconds.map_or("until Ctrl-C".to_owned(), |seconds| format!("for {seconds} s"));
    note(&format!("Running in bucket {bucket} {until}. Inject your faults now."));

    let run = Run::new(&balancer, &bucket, options);
    let mut report = run.load(&stop);
    note("Reading everything back. Bring back any host that is still down.");
    let settle = Duration::from_secs(options.settle);
    run.check(settle, &mut report);
    let _closed = write!(io::stdout(), "{}", report.text());
    // Saved before the cleanup too, which may be slow or interrupted. A pipe gets only the final report.
    if options.report.as_ref().is_some_and(|path| path.is_file() || !path.exists()) {
        let _reported_below = save(options, &report);
    }

    if options.keep {
        note(&format!("Kept bucket {bucket}."));
    } else {
        match bucket::remove(&balancer, &bucket, options.clients.into(), settle) {
            Ok(()) => report.bucket_removed = true,
            Err(error) => note(&format!("Cannot delete the bucket: {error}. {}", removal_hint(&bucket))),
        }
    }
    match save(options, &report) {
        Err(error) if report.exit_code == 0 => return Err(error),
        Err(error) => note(&format!("holdfast-chaos: {error}")),
        Ok(()) => {}
    }
    Ok(report.exit_code)
}

fn save(options: &Options, report: &Report) -> Result<(), String> {
    let Some(path) = &options.report else { return Ok(()) };
    let json = serde_json::to_string_pretty(report).map_err(|error| error.to_string())?;
    std::fs::write(path, json + "\n").map_err(|error| format!("cannot write {}: {error}", path.display()))
}

fn removal_hint(bucket: &str) -> String {
    format!("Delete it with `aws s3 rb --force s3://{bucket}`")
}

/// Returns a flag that the first SIGINT or SIGTERM sets. A later one ends the process.
fn stop_on_signal(bucket: &str) -> io::Result<Arc<AtomicBool>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let (mut interrupt, mut terminate) = {
        let _context = runtime.enter();
        (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?)
    };
    let stop = Arc::<AtomicBool>::default();
    let (flag, hint) = (stop.clone(), removal_hint(bucket));
    thread::spawn(move || {
        let mut wait = || {
            runtime.block_on(async {
                tokio::select! { _ = interrupt.recv() => {}, _ = terminate.recv() => {} }
            });
        };
        wait();
        flag.store(true, Ordering::Relaxed);
        note("Stopping. Press Ctrl-C again to quit without the check and the cleanup.");
        // `timeout` sends its signal twice: to the process and to the process group.
        let first = Instant::now();
        while first.elapsed() < Duration::from_millis(500) {
            wait();
        }
        note(&format!("Interrupted. The bucket may be left. {hint}"));
        std::process::exit(CANNOT_RUN.into());
    });
    Ok(stop)
}

/// Calls `work` for every item, on `threads` threads.
fn in_parallel<T: Sync>(items: &[T], threads: usize, work: impl Fn(usize, &T) + Sync) {
    thread::scope(|scope| {
        for first in 0..threads {
            let work = &work;
            scope.spawn(move || {
                items.iter().enumerate().skip(first).step_by(threads).for_each(|(at, item)| work(at, item));
            });
        }
    });
}
