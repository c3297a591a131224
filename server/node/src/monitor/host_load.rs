//! The machine's load average and memory, for heartbeats.

use holdfast_proto::HostLoad;
use std::{fs::read_to_string, sync::LazyLock};

/// The machine's CPUs and not a container's share, because the load average is the machine's too.
static CPUS: LazyLock<u32> = LazyLock::new(|| {
    let text = read_to_string("/proc/stat").unwrap_or_default();
    text.lines().filter(|line| line.starts_with("cpu") && !line.starts_with("cpu ")).count() as u32
});

/// `None` without `/proc`.
pub(super) fn read() -> Option<HostLoad> {
    let average: f64 = read_to_string("/proc/loadavg").ok()?.split(' ').next()?.parse().ok()?;
    let memory = read_to_string("/proc/meminfo").ok()?;
    let bytes = |name: &str| {
        let rest = memory.lines().find_map(|line| line.strip_prefix(name))?;
        rest.split_whitespace().next()?.parse::<u64>().ok()?.checked_mul(1024)
    };
    Some(HostLoad {
        load_hundredths: (average * 100.0).round() as u32,
        cpus: *CPUS,
        memory_total: bytes("MemTotal:")?,
        memory_available: bytes("MemAvailable:")?,
    })
}
