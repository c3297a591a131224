//! The timed S3 workloads, and the data sets that the read workloads need.

use crate::{
    data::{Content, KIB, MIB},
    hdd::Disks,
    options::Config,
    process::{self, parallel},
    report::{Sample, Unit},
    s3::{Connection, PAGE_KEYS},
    systems::System,
};
use holdfast_e2e::random::Rng;
use std::{
    io,
    ops::Range,
    sync::{
        OnceLock,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

/// A PUT run ends early after this many bytes for each second of its length. This bounds the disk space.
pub const PUT_BYTES_PER_SECOND_MAX: u64 = 320 * MIB;

/// The same bound for workloads that are slower than eight streams of the largest objects.
const SLOW_PUT_BYTES_PER_SECOND_MAX: u64 = 192 * MIB;

/// The untimed run before the reads. It lets caches and connection pools fill.
const WARM_UP: Duration = Duration::from_millis(500);

pub const RANGE_BYTES: u64 = 4 * KIB;

/// Objects of one size that are uploaded once and then read.
#[derive(Clone, Copy, Debug)]
pub struct DataSet {
    pub size: u64,
    pub objects: u64,
}

#[derive(Clone, Copy, Debug)]
pub enum Operation {
    /// Uploads new objects of this size.
    Put(u64),
    Get(DataSet),
    /// Reads [`RANGE_BYTES`] at random offsets.
    Range(DataSet),
    List(DataSet),
}

#[derive(Clone, Copy, Debug)]
pub struct Load {
    pub operation: Operation,
    pub connections: u64,
}

/// A run ends at whichever limit it reaches first. Requests in flight finish and count.
pub struct Limit {
    pub duration: Duration,
    pub requests: u64,
}

impl Limit {
    pub fn requests(requests: u64) -> Self {
        Self { duration: Duration::MAX, requests }
    }
}

impl Load {
    /// Bytes of object data in one request.
    pub fn request_bytes(self) -> u64 {
        match self.operation {
            Operation::Put(size) | Operation::Get(DataSet { size, .. }) => size,
            Operation::Range(_) => RANGE_BYTES,
            Operation::List(_) => 0,
        }
    }

    pub fn unit(self) -> Unit {
        if self.request_bytes() >= MIB { Unit::Throughput } else { Unit::Requests }
    }

    /// Uploads and verifies the data set of a read workload, and warms the system up.
    pub fn prepare(self, system: &mut System, config: &Config) -> io::Result<()> {
        let (Operation::Get(set) | Operation::Range(set) | Operation::List(set)) = self.operation else {
            return Ok(());
        };
        let objects = set.upload(system, config)?;
        if let Operation::Range(_) = self.operation {
            let range = random_range(set.size, &mut Rng::new(0));
            Connection::open(&system.endpoint)?.verify(&key(objects[0]), objects[0], Some(range))?;
        }
        self.run(system, WARM_UP).map(drop)
    }

    pub fn run(self, system: &System, duration: Duration) -> io::Result<Sample> {
        let limit = Limit { duration, requests: u64::MAX };
        let objects = |set: DataSet| &system.data_sets[&set.size];
        let pick = |set, rng: &mut Rng| *rng.pick(objects(set)).expect("a data set has objects");
        let sample = match self.operation {
            Operation::Put(size) => self.put(system, size, duration),
            Operation::Get(set) => drive(system, self.connections, &limit, |connection, rng, _| {
                connection.get(&key(pick(set, rng)), set.size, None, |_| {})
            }),
            Operation::Range(set) => drive(system, self.connections, &limit, |connection, rng, _| {
                connection.get(&key(pick(set, rng)), set.size, Some(random_range(set.size, rng)), |_| {})
            }),
            Operation::List(set) => drive(system, self.connections, &limit, |connection, _, _| {
                connection.list(&directory(set.size), PAGE_KEYS.min(objects(set).len() as u64))
            }),
        }?;
        Ok(Sample { bytes: sample.operations * self.request_bytes(), ..sample })
    }

    /// Reads the first object back after the timed part.
    fn put(self, system: &System, size: u64, duration: Duration) -> io::Result<Sample> {
        let is_fast = size > MIB && self.connections > 1;
        let rate_max = if is_fast { PUT_BYTES_PER_SECOND_MAX } else { SLOW_PUT_BYTES_PER_SECOND_MAX };
        let limit = Limit { duration, requests: rate_max * duration.as_secs() / size };
        let put_key = |content| format!("put/{}", key(content));
        let first = OnceLock::new();
        let sample = drive(system, self.connections, &limit, |connection, _, _| {
            let content = Content::unique(size);
            first.get_or_init(|| content);
            connection.put(&put_key(content), content)
        })?;
        let first = *first.get().ok_or_else(|| io::Error::other("no upload started"))?;
        Connection::open(&system.endpoint)?.verify(&put_key(first), first, None)?;
        Ok(sample)
    }
}

impl DataSet {
    /// Uploads the objects and compares all their bytes, unless the system has them already.
    pub fn upload(self, system: &mut System, config: &Config) -> io::Result<Vec<Content>> {
        if let Some(objects) = system.data_sets.get(&self.size) {
            return Ok(objects.clone());
        }
        let all = Limit::requests(config.scaled(self.objects));
        let objects: Vec<_> = (0..all.requests).map(|_| Content::unique(self.size)).collect();
        let connections = if self.size < MIB { 32 } else { 4 };
        drive(system, connections, &all, |connection, _, index| {
            connection.put(&key(objects[index]), objects[index])
        })?;
        drive(system, connections, &all, |connection, _, index| {
            connection.verify(&key(objects[index]), objects[index], None)
        })?;
        system.data_sets.insert(self.size, objects.clone());
        Ok(objects)
    }
}

pub fn key(content: Content) -> String {
    format!("{}/{:010}", directory(content.size), content.id)
}

fn directory(size: u64) -> String {
    format!("size-{size}")
}

fn random_range(size: u64, rng: &mut Rng) -> Range<u64> {
    let start = rng.below((size / RANGE_BYTES) as usize) as u64 * RANGE_BYTES;
    start..start + RANGE_BYTES
}

/// Calls `request` in a closed loop on each connection. Its last argument numbers the requests from zero.
pub fn drive(
    system: &System,
    connections: u64,
    limit: &Limit,
    request: impl Fn(&mut Connection, &mut Rng, usize) -> io::Result<()> + Sync,
) -> io::Result<Sample> {
    // Each connection of each run makes different random choices.
    static NEXT_SEED: AtomicU64 = AtomicU64::new(1);
    let endpoint = &system.endpoint;
    let connections = (0..connections).map(|_| Connection::open(endpoint)).collect::<io::Result<Vec<_>>>()?;
    let next = AtomicU64::new(0);
    let take_disk_work = || system.disks.as_ref().map(Disks::take_work);
    let _before_the_run = take_disk_work();
    let (cpu_before, start) = (process::cpu_s(&system.pids), Instant::now());
    let counts = parallel(connections, |mut connection| {
        let mut rng = Rng::new(NEXT_SEED.fetch_add(1, Ordering::Relaxed));
        let mut count = 0;
        while start.elapsed() < limit.duration {
            let index = next.fetch_add(1, Ordering::Relaxed);
            if index >= limit.requests {
                break;
            }
            request(&mut connection, &mut rng, index as usize)?;
            count += 1;
        }
        io::Result::Ok(count)
    })?;
    Ok(Sample {
        operations: counts.iter().sum(),
        bytes: 0,
        seconds: start.elapsed().as_secs_f64(),
        cpu_s: process::cpu_s(&system.pids) - cpu_before,
        timed_out: false,
        disk_work: take_disk_work(),
    })
}
