//! Clients that write down what they did.

use crate::{
    Client, Lab, Layout,
    client::Response,
    harness::process::parallel,
    history::{Call, Operation, Outcome, is_linearizable},
    lab::until,
    logs::{self, Logs},
    retention::Locked,
    workload::{LARGEST_OBJECT, PAUSE, Registers, object_body, object_size, request_for, stamped, value_of},
};
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::IndexedRandom};
use std::{
    collections::BTreeMap,
    convert::Infallible,
    io,
    sync::{
        Arc, LazyLock, Mutex, MutexGuard, PoisonError, RwLock,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

/// Registers and logs that clients fight over at one time; after a while they fight over others, so that no history gets long.
const REGISTERS: u64 = 6;
const LOGS: u64 = 2;
const ERA: Duration = Duration::from_secs(4);

/// How long a client waits for an answer.
const PATIENCE: Duration = Duration::from_secs(8);

/// The pause between two operations under lasting faults, which need time more than traffic.
const LONG_PAUSE: Duration = Duration::from_millis(800);

/// Clients that read the objects back at the end. One would need over a minute for a full pool.
const READERS: usize = 6;

/// Attempts to read an object during an outage. A busy machine may let one time out.
const READ_ATTEMPTS: usize = 3;

/// The two larger sizes of objects, as the remainders of the seeds that [`object_size`] gives them.
#[derive(Clone, Copy)]
pub enum Size {
    /// 200 KB
    Medium = 2,
    /// [`LARGEST_OBJECT`]
    Large = 3,
}

/// What all clients did.
#[derive(Default)]
pub struct Record {
    /// By register.
    pub histories: BTreeMap<String, Vec<Operation>>,
    /// By log.
    pub logs: BTreeMap<String, Vec<Operation<logs::Call>>>,
    /// Objects that were acknowledged, by key: the seed of their bytes.
    pub objects: BTreeMap<String, u64>,
    pub locked: Vec<Locked>,
    /// Reads of objects with other bytes than were written, and the like.
    pub violations: Vec<String>,
    pub done: u64,
    pub refused: u64,
    pub unknown: u64,
    /// Writes that got 507.
    pub no_space: u64,
}

impl Record {
    /// The appends and the renames that succeeded.
    pub fn log_changes(&self) -> [usize; 2] {
        let done = || self.logs.values().flatten().filter(|operation| operation.outcome == Outcome::Done);
        let renames = done().filter(|operation| matches!(operation.call, logs::Call::Rename { .. })).count();
        [done().count() - renames, renames]
    }

    /// Checks the histories of registers and logs, and reads all objects and locked versions. Returns the violations.
    pub fn verify(&self, lab: &Lab) -> Vec<String> {
        let client = lab.client(0);
        let mut violations: Vec<String> =
            self.locked.iter().filter_map(|version| version.check(&client).err()).collect();
        for (key, history) in self.histories.iter().filter(|(_, history)| !is_linearizable(history)) {
            violations.push(format!("{key} is not linearizable: {history:?}"));
        }
        for (log, history) in self.logs.iter().filter(|(_, history)| !is_linearizable(history)) {
            violations.push(format!("{log} is not linearizable: {history:?}"));
        }
        let read = parallel(0..READERS, |first| {
            let objects = self.objects.iter().enumerate().skip(first).step_by(READERS);
            let failed =
                objects.filter_map(|(number, (key, seed))| match read(&lab.client(number), key, *seed) {
                    Ok(true) => None,
                    Ok(false) => Some(format!("{key} cannot be read after all faults have ended")),
                    Err(violation) => Some(violation),
                });
            Ok::<Vec<String>, Infallible>(failed.collect())
        });
        let Ok(failed) = read;
        violations.extend(failed.concat());
        violations
    }
}

/// Running clients.
pub struct Load {
    record: Arc<Mutex<Record>>,
    stop: Arc<AtomicBool>,
    strict: Arc<AtomicBool>,
    partitions: Arc<AtomicU64>,
    values: Arc<AtomicU64>,
    /// Each operation holds it for reading.
    gate: Arc<RwLock<()>>,
    threads: Vec<JoinHandle<()>>,
    began: Instant,
}

pub fn lock(record: &Mutex<Record>) -> MutexGuard<'_, Record> {
    record.lock().unwrap_or_else(PoisonError::into_inner)
}

fn body(seed: u64) -> Vec<u8> {
    static NOISE: LazyLock<Vec<u8>> = LazyLock::new(|| object_body(0, LARGEST_OBJECT as usize));
    stamped(&NOISE[..object_size(seed, LARGEST_OBJECT)], seed)
}

/// Sends one PUT of an object.
fn write(client: &Client, record: &Mutex<Record>, key: &str, seed: u64) -> io::Result<Response> {
    let answer = client.try_request("PUT", key, &[], &[], &body(seed))?;
    lock(record).no_space += u64::from(answer.status == 507);
    Ok(answer)
}

struct Worker {
    client: Client,
    /// Of the other gateway, for a second try.
    other: Client,
    /// Each operation must succeed, the second time at the latest.
    strict: Arc<AtomicBool>,
    /// Each partition has a bucket of registers and one of objects.
    partitions: Arc<AtomicU64>,
    random: StdRng,
    values: Arc<AtomicU64>,
    record: Arc<Mutex<Record>>,
    began: Instant,
    registers: Registers,
    logs: Logs,
    /// On a slow machine, larger objects would use up the room of a nearly full pool.
    only_small: bool,
}

impl Worker {
    fn now(&self) -> u64 {
        self.began.elapsed().as_nanos() as u64
    }

    fn partition_of(&self, number: u64) -> u64 {
        number % self.partitions.load(Ordering::Relaxed)
    }

    fn next_value(&self) -> u64 {
        self.values.fetch_add(1, Ordering::Relaxed)
    }

    /// One operation on a register.
    fn register(&mut self) {
        let era = self.began.elapsed().as_millis() / ERA.as_millis();
        let number = self.random.random_range(0..REGISTERS);
        let key = format!("/registers-{}/{era}-{number}", self.partition_of(number));
        let (call, tag) =
            self.registers.choose(&mut self.random, &key, self.values.fetch_add(1, Ordering::Relaxed));
        let called = self.now();
        let (method, headers, body) = request_for(call, &tag);
        let answer = self.client.try_request(method, &key, &[], &headers, &body);
        if answer.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::ConnectionRefused) {
            // Never sent: it cannot have done anything.
            lock(&self.record).refused += 1;
            return;
        }
        lock(&self.record).no_space += u64::from(answer.as_ref().is_ok_and(|answer| answer.status == 507));
        let outcome =
            answer.map_or(Ok(Outcome::Unknown), |answer| self.registers.outcome(&key, call, &answer));
        let outcome = outcome.unwrap_or_else(|violation| {
            lock(&self.record).violations.push(violation);
            Outcome::Unknown
        });
        let operation = Operation { called, returned: self.now(), call, outcome };
        let mut record = lock(&self.record);
        match outcome {
            Outcome::Unknown => record.unknown += 1,
            Outcome::Found(_) | Outcome::Done | Outcome::Refused => record.done += 1,
        }
        record.histories.entry(key).or_default().push(operation);
    }

    /// One operation on a log.
    fn log(&mut self) {
        let era = self.began.elapsed().as_millis() / ERA.as_millis();
        let (number, fresh) = (self.random.random_range(0..LOGS), self.next_value());
        let log = format!("/registers-{}/logs/{era}-{number}.", self.partition_of(era as u64 + number));
        let (call, called) = (self.logs.choose(&mut self.random, &log, fresh), self.now());
        let outcome = match call.send(&self.client, &log) {
            Ok(answer) => self.logs.outcome(&log, call, &answer),
            Err(error) => Ok((error.kind() != io::ErrorKind::ConnectionRefused).then_some(Outcome::Unknown)),
        };
        let (returned, mut record) = (self.now(), lock(&self.record));
        match outcome {
            Ok(Some(outcome)) => {
                record.logs.entry(log).or_default().push(Operation { called, returned, call, outcome });
            }
            Ok(None) => {}
            Err(violation) => record.violations.push(violation),
        }
    }

    /// Writes a locked version, and tries to delete an earlier one.
    fn locked(&mut self) {
        std::mem::swap(&mut self.client, &mut self.other);
        let number = self.next_value();
        let written = Locked::write(&self.client, format!("/locked-{}/{number}", self.partition_of(number)));
        lock(&self.record).locked.extend(written);
        let earlier = lock(&self.record).locked.choose(&mut self.random).cloned();
        if let Some(deleted) = earlier.filter(|version| version.delete(&self.client)) {
            lock(&self.record).violations.push(format!("{} was deleted despite its lock", deleted.key));
        }
    }

    /// Writes an object once, and reads one that is there.
    fn object(&mut self) {
        let seed = self.next_value();
        if self.only_small && seed % 4 >= Size::Medium as u64 {
            return;
        }
        let key = format!("/objects-{}/{seed}", self.partition_of(seed));
        // What was begun in bad times may end badly.
        let strict = self.strict.load(Ordering::Relaxed);
        let mut answer = write(&self.client, &self.record, &key, seed);
        if strict && !answer.as_ref().is_ok_and(|answer| answer.status == 200) {
            let first = answer.map(|answer| answer.status);
            answer = write(&self.other, &self.record, &key, seed);
            if self.strict.load(Ordering::Relaxed)
                && !answer.as_ref().is_ok_and(|answer| answer.status == 200)
            {
                let second = answer.as_ref().map(|answer| answer.status);
                let text = format!("{key} failed twice in a rolling restart: {first:?}, then {second:?}");
                lock(&self.record).violations.push(text);
            }
        }
        match answer {
            Ok(Response { status: 200, .. }) => {
                let mut record = lock(&self.record);
                record.done += 1;
                record.objects.insert(key, seed);
            }
            Ok(Response { status: 500.., .. }) => lock(&self.record).refused += 1,
            Ok(other) => {
                lock(&self.record).violations.push(format!("{key}: {} {}", other.status, other.text()));
            }
            Err(_) => lock(&self.record).unknown += 1,
        }
        let random = {
            let record = lock(&self.record);
            let count = record.objects.len();
            let at = self.random.random_range(0..count.max(1));
            record.objects.iter().nth(at).map(|(key, seed)| (key.clone(), *seed))
        };
        if let Some((key, seed)) = random {
            let strict = self.strict.load(Ordering::Relaxed);
            let mut read = read(&self.client, &key, seed);
            if strict && read == Ok(false) {
                read = crate::load::read(&self.other, &key, seed);
                if read == Ok(false) && self.strict.load(Ordering::Relaxed) {
                    read = Err(format!("{key} could not be read twice in a rolling restart"));
                }
            }
            let mut record = lock(&self.record);
            match read {
                Ok(true) => record.done += 1,
                Ok(false) => record.refused += 1,
                Err(violation) => record.violations.push(violation),
            }
        }
    }
}

/// Whether an acknowledged object could be read now.
///
/// # Errors
/// Where it is gone, or has other bytes.
pub fn read(client: &Client, key: &str, seed: u64) -> Result<bool, String> {
    match client.try_request("GET", key, &[], &[], b"") {
        Ok(Response { status: 200, body: found, .. }) if found == body(seed) => Ok(true),
        Ok(Response { status: 200, .. }) => Err(format!("{key} returned different bytes than were written")),
        Ok(Response { status: 500.., .. }) | Err(_) => Ok(false),
        Ok(other) => Err(format!("{key} was acknowledged, but reading it returned status {}", other.status)),
    }
}

impl Load {
    pub fn start(lab: &Lab, seed: u64) -> Self {
        let (record, stop, began) =
            (Arc::<Mutex<Record>>::default(), Arc::<AtomicBool>::default(), Instant::now());
        let strict = Arc::<AtomicBool>::default();
        let values = Arc::new(AtomicU64::new(1));
        let partitions = Arc::new(AtomicU64::new(1));
        let gate = Arc::<RwLock<()>>::default();
        let (workers, pause) = match lab.layout {
            Layout::Racks => (9, PAUSE),
            Layout::FaultyRacks => (7, LONG_PAUSE),
            // Its disks must last for half an hour, and it has other clients too.
            Layout::Office => (7, 3 * LONG_PAUSE),
            Layout::EightHosts => (6, LONG_PAUSE),
            Layout::TwoSites => (6, LONG_PAUSE / 4),
        };
        let threads = (0..workers).map(|number| {
            let mut worker = Worker {
                client: lab.client(number).with_patience(PATIENCE),
                other: lab.client(number + 1).with_patience(PATIENCE),
                strict: strict.clone(),
                partitions: partitions.clone(),
                random: StdRng::seed_from_u64(seed ^ number as u64),
                values: values.clone(),
                record: record.clone(),
                began,
                registers: Registers::default(),
                logs: Logs::default(),
                only_small: lab.layout == Layout::EightHosts,
            };
            let (stop, gate, has_logs) = (stop.clone(), gate.clone(), lab.layout == Layout::Racks);
            thread::spawn(move || {
                while !stop.load(Ordering::Relaxed) {
                    let running = gate.read();
                    match number {
                        0..4 => worker.register(),
                        4..6 => worker.object(),
                        _ if has_logs => worker.log(),
                        _ => worker.locked(),
                    }
                    drop(running);
                    thread::park_timeout(pause);
                }
            })
        });
        Self { threads: threads.collect(), record, stop, strict, partitions, values, gate, began }
    }

    pub fn record(&self) -> MutexGuard<'_, Record> {
        lock(&self.record)
    }

    pub fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }

    /// Runs `work` while no operation is in progress.
    pub fn paused<T>(&self, work: impl FnOnce() -> T) -> T {
        let _paused = self.gate.write();
        work()
    }

    /// Writes a new object. Returns its key and its seed if it is acknowledged.
    fn write_new(&self, client: &Client, partition: u32, size: Size) -> Option<(String, u64)> {
        // The seed selects the size, so it is one of four unused seeds.
        let first = self.values.fetch_add(4, Ordering::Relaxed);
        let seed = (first..first + 4).find(|seed| seed % 4 == size as u64)?;
        let key = format!("/objects-{partition}/{seed}");
        write(client, &self.record, &key, seed).ok().filter(|answer| answer.status == 200)?;
        self.record().objects.insert(key.clone(), seed);
        Some((key, seed))
    }

    /// Writes `count` objects. Each gateway gets one at a time, so that they do not share packs.
    pub fn write_objects(&self, lab: &Lab, count: usize, size: Size) -> Result<(), String> {
        let gateways = lab.gateways().len();
        let written = parallel(0..gateways, |gateway| {
            let client = lab.client(gateway);
            (gateway..count).step_by(gateways).try_for_each(|number| {
                until("a write", || {
                    self.write_new(&client, number as u32 % self.partitions(), size).is_some()
                })
            })
        });
        written.map(drop)
    }

    /// Reads all acknowledged objects, each through one of `gateways`. Returns their number.
    pub fn read_objects(&self, lab: &Lab, gateways: &[usize]) -> Result<usize, String> {
        let objects = self.record().objects.clone();
        let read = parallel(gateways.iter().enumerate(), |(first, gateway)| {
            let client = lab.client(*gateway).with_patience(PATIENCE);
            for (key, seed) in objects.iter().skip(first).step_by(gateways.len()) {
                let mut attempts = (0..READ_ATTEMPTS).map(|_| read(&client, key, *seed));
                let answer = attempts.find(|answer| *answer != Ok(false));
                answer.ok_or_else(|| format!("{key} was acknowledged, but cannot be read"))??;
            }
            Ok(())
        });
        read.map(|_| objects.len())
    }

    /// Whether a gateway stores an object with shards in each partition, and reads it. Under lasting faults it must also
    /// store a locked version.
    pub fn probe(&self, lab: &Lab, gateway: usize) -> bool {
        let client = lab.client(gateway).with_patience(2 * PATIENCE);
        (0..self.partitions()).all(|partition| {
            let Some((key, seed)) = self.write_new(&client, partition, Size::Medium) else { return false };
            if lab.is_lasting() {
                let Some(locked) = Locked::write(&client, format!("/locked-{partition}/{seed}")) else {
                    return false;
                };
                self.record().locked.push(locked);
            }
            read(&client, &key, seed).map_err(|violation| self.record().violations.push(violation))
                == Ok(true)
        })
    }

    pub fn partitions(&self) -> u32 {
        self.partitions.load(Ordering::Relaxed) as u32
    }

    /// Sends a share of the requests to the buckets of the next partition.
    pub fn add_partition(&self) {
        self.partitions.fetch_add(1, Ordering::Relaxed);
    }

    /// From now on each write of an object must succeed, at the second try at the latest.
    pub fn expect_little(&self, much: bool) {
        self.strict.store(much, Ordering::Relaxed);
    }

    /// Operations that were answered so far.
    pub fn done(&self) -> u64 {
        lock(&self.record).done
    }

    pub fn stop(self) -> Record {
        self.stop.store(true, Ordering::Relaxed);
        for thread in self.threads {
            if thread.join().is_err() {
                lock(&self.record).violations.push("a client panicked".to_owned());
            }
        }
        std::mem::take(&mut *lock(&self.record))
    }

    /// Stops, and reads every register and log once more, so that what was lost is seen.
    pub fn finish(self, lab: &Lab) -> Record {
        let (began, mut record) = (self.began, self.stop());
        let client = lab.client(0).with_patience(PATIENCE);
        for (key, history) in &mut record.histories {
            let called = began.elapsed().as_nanos() as u64;
            let outcome = match client.try_request("GET", key, &[], &[], b"") {
                Ok(Response { status: 200, body, .. }) => Outcome::Found(value_of(&body)),
                Ok(Response { status: 404, .. }) => Outcome::Found(None),
                Ok(_) | Err(_) => {
                    record.violations.push(format!("{key} cannot be read after all faults have ended"));
                    continue;
                }
            };
            let returned = began.elapsed().as_nanos() as u64;
            history.push(Operation { called, returned, call: Call::Read, outcome });
        }
        for (log, history) in &mut record.logs {
            for call in logs::KEYS.map(logs::Call::Read) {
                let called = began.elapsed().as_nanos() as u64;
                let answer = call.send(&client, log).map_err(|error| error.to_string());
                match answer.and_then(|answer| Logs::default().outcome(log, call, &answer)) {
                    Ok(Some(outcome @ Outcome::Found(_))) => {
                        let returned = began.elapsed().as_nanos() as u64;
                        history.push(Operation { called, returned, call, outcome });
                    }
                    other => record.violations.push(format!("{log} cannot be read at the end: {other:?}")),
                }
            }
        }
        record
    }
}
