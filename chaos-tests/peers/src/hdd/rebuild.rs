//! Measures the rebuild of a lost disk on simulated hard disks, and what it does to clients' reads.
//!
//! `make bench-scale` simulates the same rebuilds, which tests the model behind its figures for large clusters.

use super::{SETTLE, device::XFS, disks_of};
use crate::{
    data::{Content, MIB},
    load::{self, Limit},
    options::Config,
    process,
    report::Outcome,
    s3::Connection,
    systems::{Spec, System},
};
use holdfast_e2e::random::Rng;
use serde_json::json;
use std::{
    io,
    path::Path,
    process::Command,
    sync::{Mutex, PoisonError},
    time::{Duration, Instant},
};

pub const DISKS: usize = 8;
const DATA_MIB: u64 = 4096;

/// Clients read for this long before each rebuild, and during it if it lasts.
const READING: Duration = Duration::from_secs(8);

/// Each of the clients reads 512 KiB about this often, which takes a third of the disks' time.
const CLIENTS: u64 = 32;
const CLIENT_INTERVAL: Duration = Duration::from_millis(140);
const READ_BYTES: u64 = 512 << 10;

const POLL: Duration = Duration::from_millis(100);

/// Objects of `object_mib` each. One disk is rebuilt alone, and then another beside clients.
pub fn measure(spec: &Spec, scratch: &Path, config: &Config, object_mib: u64) -> io::Result<Outcome> {
    let mut system = spec.start_on_hdds(scratch, XFS)?;
    // Compaction would merge the packs of small objects.
    for job in ["compaction", "scrub", "rebalance"] {
        operate(spec, &system, &["job", "pause", job])?;
    }
    let all = Limit::requests(config.scaled(DATA_MIB / object_mib));
    let objects: Vec<Content> = (0..all.requests).map(|_| Content::unique(object_mib * MIB)).collect();
    load::drive(&system, 4, &all, |connection, _, index| {
        connection.put(&load::key(objects[index]), objects[index])
    })?;

    system = lose_disk(spec, system, 0)?;
    let mb_per_s = rebuild(spec, &system, 0)?;
    system = spec.restart_cold(system)?;
    let usual = read_p99(&system, &objects, || false)?;
    system = lose_disk(spec, system, 1)?;
    let degraded = read_p99(&system, &objects, || false)?;
    system = spec.restart_cold(system)?;
    let during = std::thread::scope(|scope| {
        let rebuilding = scope.spawn(|| rebuild(spec, &system, 1));
        wait_for_rebuild(&system)?;
        let p99 = read_p99(&system, &objects, || rebuilding.is_finished());
        rebuilding.join().map_err(|_| io::Error::other("the rebuild's thread panicked"))?.and(p99)
    })?;
    disks_of(&system).set_delayed(false);
    load::drive(&system, 4, &all, |connection, _, index| {
        connection.verify(&load::key(objects[index]), objects[index], None)
    })?;
    Ok(Outcome::Note {
        text: format!(
            "one of {DISKS} disks with objects of {object_mib} MiB is rebuilt at {mb_per_s:.0} MB/s. The p99 of clients' \
             reads is {usual:.0} ms, {degraded:.0} ms without a disk, and {during:.0} ms during its rebuild."
        ),
        figures: json!({"mb_per_s": mb_per_s, "usual_p99_ms": usual, "degraded_p99_ms": degraded, "rebuilding_p99_ms": during}),
    })
}

fn operate(spec: &Spec, system: &System, arguments: &[&str]) -> io::Result<String> {
    let Spec::Holdfast { bin, .. } = spec else { return Err(io::Error::other("only Holdfast has this row")) };
    process::output(Command::new(bin.join("holdfast")).args(arguments).arg("--data").arg(system.data_dir()))
}

/// Empties a disk, and starts the system again with empty caches.
fn lose_disk(spec: &Spec, system: System, disk: u32) -> io::Result<System> {
    disks_of(&system).set_delayed(false);
    let mount = disks_of(&system).mounts().join(format!("dev-{disk}"));
    process::output(Command::new("find").arg(mount).args(["-mindepth", "1", "-delete"]))?;
    let system = spec.restart_cold(system)?;
    process::pause(SETTLE);
    disks_of(&system).set_delayed(true);
    Ok(system)
}

fn rebuilt_shards(system: &System) -> f64 {
    system.metric("holdfast_repaired_shards_total")
}

fn wait_for_rebuild(system: &System) -> io::Result<()> {
    process::wait_until("the rebuild to start", POLL, &mut [], || rebuilt_shards(system) > 0.0)
}

/// Removes a disk. Returns the MB written in a second, from then until the last rebuilt shard.
fn rebuild(spec: &Spec, system: &System, disk: u32) -> io::Result<f64> {
    let written = || system.metric("holdfast_shard_put_bytes_total");
    operate(spec, system, &["device", "remove", &disk.to_string(), "--force"])?;
    let (start, before) = (Instant::now(), written());
    wait_for_rebuild(system)?;
    let (mut end, mut shards, mut after) = (Instant::now(), 0.0, before);
    while end.elapsed() < Duration::from_secs(3) {
        process::pause(POLL);
        let now = rebuilt_shards(system);
        if now > shards {
            (end, shards, after) = (Instant::now(), now, written());
        }
    }
    Ok((after - before) / 1e6 / (end - start).as_secs_f64())
}

/// The 99th percentile of reads at random times and places, in ms.
fn read_p99(system: &System, objects: &[Content], has_ended: impl Fn() -> bool + Sync) -> io::Result<f64> {
    let latencies = Mutex::new(Vec::new());
    let read = |connection: &mut Connection, rng: &mut Rng, _| {
        process::pause(CLIENT_INTERVAL * rng.below(200) as u32 / 100);
        let object = objects[rng.below(objects.len())];
        let offset = rng.below((object.size / READ_BYTES) as usize) as u64 * READ_BYTES;
        let start = Instant::now();
        connection.get(&load::key(object), object.size, Some(offset..offset + READ_BYTES), |_| {})?;
        if !has_ended() {
            latencies.lock().unwrap_or_else(PoisonError::into_inner).push(start.elapsed());
        }
        Ok(())
    };
    load::drive(system, CLIENTS, &Limit { duration: READING, requests: u64::MAX }, read)?;
    let mut latencies = latencies.into_inner().unwrap_or_else(PoisonError::into_inner);
    latencies.sort_unstable();
    let p99 =
        latencies.get(latencies.len() * 99 / 100).ok_or_else(|| io::Error::other("no read ended in time"))?;
    Ok(p99.as_secs_f64() * 1e3)
}
