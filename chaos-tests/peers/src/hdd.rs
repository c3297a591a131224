//! The rows on simulated hard disks. Each row gets new disks, which are slow only while objects are written or read.

pub mod device;
pub mod model;
pub mod nightly;
pub mod rebuild;

use crate::{
    load::{self, Limit, Load, Operation},
    options::Config,
    process,
    report::Sample,
    systems::{Spec, System},
};
use device::{Disk, Format};
use holdfast_e2e::random::Rng;
use model::DiskWork;
use std::{
    io, mem,
    path::{Path, PathBuf},
    time::Duration,
};
use tempfile::TempDir;

pub const METHOD: &str = "A simulated HDD has one head, 8 ms per seek and 200 MB/s, and does not reorder requests. \
    One process has six of them at 4+2. They hold all of MinIO's data, and Holdfast's shards and shard indexes; \
    Holdfast's metadata is on the machine's own disk. A cold run follows a remount and a restart, and reads each \
    object once. Seeks and flushes are sums over the six disks.";

/// Time for a server to finish the disk work of its start.
const SETTLE: Duration = Duration::from_secs(3);

/// The disks of one system.
pub struct Disks {
    disks: Vec<Disk>,
    dir: TempDir,
}

impl Disks {
    pub fn create(scratch: &Path, format: Format, count: usize) -> io::Result<Self> {
        let mut this = Self { disks: Vec::new(), dir: tempfile::tempdir_in(scratch)? };
        for name in (0..count).map(|index| format!("dev-{index}")) {
            this.disks.push(Disk::create(this.dir.path().join(&name), this.mounts().join(&name), format)?);
        }
        Ok(this)
    }

    /// The directory of the mount points.
    pub fn mounts(&self) -> PathBuf {
        self.dir.path().join("mounts")
    }

    pub fn remount(&self) -> io::Result<()> {
        self.disks.iter().try_for_each(Disk::remount)
    }

    /// The work of all disks since the last call.
    pub fn take_work(&self) -> DiskWork {
        let each = self.disks.iter().map(|disk| mem::take(&mut disk.state().model.work));
        each.fold(DiskWork::default(), |sum, work| DiskWork {
            seeks: sum.seeks + work.seeks,
            flushes: sum.flushes + work.flushes,
            bytes: sum.bytes + work.bytes,
        })
    }

    /// On a large disk in use, the head is rarely near the next object.
    fn park(&self) {
        self.disks.iter().for_each(|disk| disk.state().model.park());
    }

    fn set_delayed(&self, is_on: bool) {
        self.disks.iter().for_each(|disk| disk.state().is_delayed = is_on);
    }

    /// Writes back what earlier work left, and calls `run` with the delays on.
    fn timed(&self, run: impl FnOnce() -> io::Result<Sample>) -> io::Result<Sample> {
        process::pause(SETTLE);
        self.disks.iter().try_for_each(Disk::sync)?;
        process::flush_file_system(self.dir.path())?;
        self.park();
        self.set_delayed(true);
        let sample = run();
        self.set_delayed(false);
        sample
    }
}

fn disks_of(system: &System) -> &Disks {
    system.disks.as_ref().expect("the system was started on simulated disks")
}

/// One timed run. Returns the system too, because a GET run restarts it.
pub fn run(load: Load, spec: &Spec, mut system: System, config: &Config) -> io::Result<(System, Sample)> {
    let Operation::Get(set) = load.operation else {
        let sample = disks_of(&system).timed(|| load.run(&system, config.duration))?;
        return Ok((system, sample));
    };
    // The layout on the disks depends on their speed.
    disks_of(&system).set_delayed(true);
    let mut objects = set.upload(&mut system, config)?;
    disks_of(&system).set_delayed(false);
    // Both systems get the same order.
    let mut rng = Rng::new(1);
    objects.sort_by_cached_key(|_| rng.bits());
    let system = spec.restart_cold(system)?;
    let (disks, all) = (disks_of(&system), Limit::requests(objects.len() as u64));
    let sample = disks.timed(|| {
        load::drive(&system, load.connections, &all, |connection, _, index| {
            if load.connections == 1 {
                disks.park();
            }
            connection.get(&load::key(objects[index]), set.size, None, |_| {})
        })
    })?;
    Ok((system, Sample { bytes: sample.operations * set.size, ..sample }))
}
