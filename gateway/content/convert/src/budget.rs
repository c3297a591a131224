//! Keeps the memory of all running jobs within one budget. A container's processes are killed together at its limit.
//!
//! Reserving each job's own limit would let one job run at a time, although most need a small part of it. So the memory
//! in use is measured, and the largest job is stopped when the sum is too high.

use crate::Refusal;
use rustix::process::Pid;
use std::{
    collections::HashMap,
    fs,
    sync::{Mutex, PoisonError},
    time::Duration,
};

/// A process can fill about 50 MiB in this time.
pub(crate) const CHECK_EVERY: Duration = Duration::from_millis(25);

pub(crate) struct Budget {
    bytes: u64,
    /// The memory of each job, by its process group.
    used: Mutex<HashMap<Pid, u64>>,
}

impl Budget {
    pub fn new(bytes: u64) -> Self {
        Self { bytes, used: Mutex::default() }
    }

    /// Measures a job, and fails if it must stop.
    pub fn check(&self, group: Pid) -> Result<(), Refusal> {
        self.record(group, memory_of(group))
    }

    fn record(&self, group: Pid, bytes: u64) -> Result<(), Refusal> {
        let mut used = self.used.lock().unwrap_or_else(PoisonError::into_inner);
        used.insert(group, bytes);
        if used.values().sum::<u64>() <= self.bytes || used.values().any(|other| *other > bytes) {
            return Ok(());
        }
        used.remove(&group);
        Err(if bytes > self.bytes {
            Refusal::TooLarge
        } else {
            Refusal::failed("the converters are short of memory")
        })
    }

    pub fn release(&self, group: Pid) {
        self.used.lock().unwrap_or_else(PoisonError::into_inner).remove(&group);
    }
}

/// The resident memory of a process group, without mapped files, which the kernel can drop.
#[allow(unsafe_code, reason = "the safe call cannot express a kernel thread, which has no group")]
fn memory_of(group: Pid) -> u64 {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let processes = entries.filter_map(|entry| Pid::from_raw(entry.file_name().to_str()?.parse().ok()?));
    let kib = |process: Pid| {
        let status = fs::read_to_string(format!("/proc/{}/status", process.as_raw_pid())).ok()?;
        status.split_once("RssAnon:")?.1.split_whitespace().next()?.parse::<u64>().ok()
    };
    // SAFETY: the call takes only an integer.
    let is_member = |process: &Pid| unsafe { libc::getpgid(process.as_raw_pid()) } == group.as_raw_pid();
    processes.filter(is_member).filter_map(kib).sum::<u64>() << 10
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{
        io::Read,
        os::unix::process::CommandExt,
        process::{Command, Stdio},
    };

    #[test]
    fn the_largest_job_stops_and_is_blamed_only_if_it_is_too_large_alone() {
        let (budget, [one, two]) = (Budget::new(100), [1, 2].map(|id| Pid::from_raw(id).unwrap()));
        assert_eq!((budget.record(one, 60), budget.record(two, 50)), (Ok(()), Ok(())));
        assert!(matches!(budget.record(one, 60), Err(Refusal::Failed(_))));
        assert_eq!(budget.record(two, 100), Ok(()));
        budget.release(two);
        assert_eq!((budget.record(one, 60), budget.record(one, 101)), (Ok(()), Err(Refusal::TooLarge)));
    }

    #[test]
    fn the_memory_of_a_child_s_program_counts() {
        let script = "python3 -c 'held = b\"x\" * (64 << 20); print(flush=True); input()' 2>/dev/null; true";
        let mut command = Command::new("sh");
        command.args(["-c", script]).process_group(0).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().unwrap();
        child.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
        let bytes = memory_of(Pid::from_child(&child));
        child.wait().unwrap();
        assert!((64 << 20..96 << 20).contains(&bytes), "{bytes}");
    }
}
