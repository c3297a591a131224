//! The scenario `topology`: an idle cluster of real hosts with 12 empty disks each, and one metadata member.
//!
//! Every start begins a round of background jobs. The idle figures are therefore the lowest of several periods.

use crate::{
    Result,
    cost::idle_cpu_percent,
    host::Host,
    row::Target,
    scenario::{Cells, Measure, Run, Scenario},
};
use std::{
    process::Command,
    time::{Duration, Instant},
};

pub const SCENARIO: Scenario = Scenario {
    name: "topology",
    sizes: [5 * HOST_DISKS, 50 * HOST_DISKS],
    counts: "disks",
    measures: &[CPU, CPU_PER_HOST, TRAFFIC, TRAFFIC_PER_HOST, START_TRAFFIC],
    prepare,
    measure,
};

const CPU: Measure = Measure("Idle CPU of the leader", "% of a core", Target::None);
const CPU_PER_HOST: Measure = Measure("Idle CPU of the leader, per host", "% of a core", Target::Growth(1.5));
const TRAFFIC: Measure = Measure("Idle traffic of the leader", "kB/s", Target::None);
const TRAFFIC_PER_HOST: Measure =
    Measure("Idle traffic of the leader, per host", "kB/s", Target::Growth(1.5));
const START_TRAFFIC: Measure =
    Measure("Traffic of the leader until 20 s after all hosts serve", "MB", Target::None);

const HOST_DISKS: u64 = 12;
const PERIODS: usize = 5;
const PERIOD: Duration = Duration::from_secs(4);

fn host_count(run: &Run) -> u64 {
    run.size.div_ceil(HOST_DISKS)
}

/// Host 0 is the leader.
fn name(host: u64) -> String {
    format!("host-{host}")
}

fn prepare(run: &Run) -> Result {
    let mut leader = run.create_host(&name(0), "meta,storage", HOST_DISKS, "")?;
    leader.init_cluster()?;
    let mut others = Vec::new();
    for number in 1..host_count(run) {
        let mut host = run.create_host(&name(number), "storage", HOST_DISKS, "")?;
        host.join(&leader, "storage")?;
        others.push(host);
    }
    // Five hosts are too few for 8+4 over hosts, and both sizes must have the same profile.
    leader.create_pool(host_count(run) * HOST_DISKS, &["--profile", "8+4", "--domain", "device"])?;
    leader.wait_for("the metadata archive", |host| host.log().contains("metadata snapshot archived"))?;
    others.iter_mut().try_for_each(Host::wait_until_ready)?;
    leader.stop()
}

fn measure(run: &Run, cells: &mut Cells) -> Result {
    let mut hosts: Vec<Host> = (0..host_count(run)).map(|number| run.host(&name(number))).collect();
    hosts.iter_mut().try_for_each(|host| host.spawn(&[]))?;
    hosts.iter_mut().try_for_each(Host::wait_until_ready)?;
    let (leader, count) = (hosts[0].pid(), hosts.len() as f64);
    let (mut cpu, mut traffic) = (f64::INFINITY, f64::INFINITY);
    let (mut bytes, mut at) = (tcp_bytes(leader)?, Instant::now());
    for _ in 0..PERIODS {
        cpu = cpu.min(idle_cpu_percent(leader, PERIOD)?);
        let now = tcp_bytes(leader)?;
        // A connection that was closed takes its counters with it.
        if now >= bytes {
            traffic = traffic.min((now - bytes) / 1000.0 / at.elapsed().as_secs_f64());
        }
        (bytes, at) = (now, Instant::now());
    }
    if hosts[0].disks_up() != host_count(run) * HOST_DISKS || traffic.is_infinite() {
        return Err("not all hosts stayed connected".into());
    }
    cells.set(&CPU, cpu);
    cells.set(&CPU_PER_HOST, cpu / count);
    cells.set(&TRAFFIC, traffic);
    cells.set(&TRAFFIC_PER_HOST, traffic / count);
    cells.set(&START_TRAFFIC, bytes / 1e6);
    Ok(())
}

/// Bytes that a process has sent and received on its open TCP connections.
fn tcp_bytes(pid: u32) -> Result<f64> {
    let options = ["--tcp", "--info", "--numeric", "--processes", "--oneline"];
    let output = Command::new("ss").args(options).output().map_err(|error| format!("ss: {error}"))?;
    if !output.status.success() {
        return Err(format!("ss: {}", String::from_utf8_lossy(&output.stderr)).into());
    }
    let (text, owner) = (String::from_utf8_lossy(&output.stdout), format!("pid={pid},"));
    let fields = text.lines().filter(|line| line.contains(&owner)).flat_map(str::split_whitespace);
    let counters = fields
        .filter_map(|field| field.strip_prefix("bytes_sent:").or(field.strip_prefix("bytes_received:")));
    Ok(counters.filter_map(|counter| counter.parse::<f64>().ok()).sum())
}
