//! Measures the CPU time of a server: while it is idle, and for each request.

use crate::{Result, host::pause};
use std::{
    collections::BTreeMap,
    fs,
    time::{Duration, Instant},
};

/// The cost of a request is the median of this many rounds. Each has an idle and a loaded period.
const ROUNDS: usize = 3;
const IDLE_PERIOD: Duration = Duration::from_millis(400);
const LOADED_PERIOD: Duration = Duration::from_millis(800);

/// A thread that uses this share of a core without any request runs a background job.
const BACKGROUND_SHARE: f64 = 0.5;

/// Percent of a core that a process uses while `work` runs.
pub fn cpu_percent(pid: u32, work: impl FnOnce() -> Result) -> Result<f64> {
    let start = Sample::take(pid);
    work()?;
    let end = Sample::take(pid);
    if end.threads.is_empty() {
        return Err("the server has ended".into());
    }
    let used_s: f64 = end.threads.keys().map(|thread| end.seconds(thread) - start.seconds(thread)).sum();
    Ok(100.0 * used_s / (end.at - start.at).as_secs_f64())
}

pub fn idle_cpu_percent(pid: u32, period: Duration) -> Result<f64> {
    cpu_percent(pid, || {
        pause(period);
        Ok(())
    })
}

/// Microseconds of server CPU for one call of `request`.
///
/// Background work is left out. A thread that is busy without requests is not counted at all, because its share drops
/// when the load competes for the cores. For the other threads, the idle rate is subtracted.
pub fn cpu_per_request_us(pid: u32, mut request: impl FnMut() -> Result) -> Result<f64> {
    let mut costs = Vec::new();
    for _ in 0..ROUNDS {
        let start = Sample::take(pid);
        pause(IDLE_PERIOD);
        let idle = Sample::take(pid);
        let mut requests = 0;
        while idle.at.elapsed() < LOADED_PERIOD {
            request()?;
            requests += 1;
        }
        let loaded = Sample::take(pid);
        let (idle_s, loaded_s) = ((idle.at - start.at).as_secs_f64(), (loaded.at - idle.at).as_secs_f64());
        let mut cost_s = 0.0;
        for thread in loaded.threads.keys() {
            let idle_share = (idle.seconds(thread) - start.seconds(thread)) / idle_s;
            if idle_share < BACKGROUND_SHARE {
                cost_s += loaded.seconds(thread) - idle.seconds(thread) - idle_share * loaded_s;
            }
        }
        costs.push(1e6 * cost_s / f64::from(requests));
    }
    Ok(percentile(&mut costs, 50))
}

/// # Panics
/// If there are no values.
pub fn percentile(values: &mut [f64], percent: usize) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() * percent / 100]
}

/// CPU seconds of each thread of a process. `schedstat` counts nanoseconds, while `stat` counts ticks of 10 ms.
struct Sample {
    at: Instant,
    threads: BTreeMap<u32, f64>,
}

impl Sample {
    fn take(pid: u32) -> Self {
        let thread = |entry: fs::DirEntry| {
            let text = fs::read_to_string(entry.path().join("schedstat")).ok()?;
            let nanoseconds: f64 = text.split(' ').next()?.parse().ok()?;
            Some((entry.file_name().to_str()?.parse().ok()?, nanoseconds / 1e9))
        };
        let entries = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
        Self { at: Instant::now(), threads: entries.filter_map(thread).collect() }
    }

    fn seconds(&self, thread: &u32) -> f64 {
        self.threads.get(thread).copied().unwrap_or(0.0)
    }
}
