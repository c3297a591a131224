//! Clients that write down what they did.

use crate::{
    Client, Lab,
    client::Response,
    history::{Call, Operation, Outcome, is_linearizable},
    lab::Layout,
    retention::Locked,
    workload::{LARGEST_OBJECT, PAUSE, Registers, object_body, object_size, request_for, value_of},
};
use rand::{Rng, SeedableRng, rngs::StdRng, seq::IndexedRandom};
use std::{
    collections::BTreeMap,
    io,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError, RwLock,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

/// Registers that clients fight over at one time; after a while they fight over others, so that no history gets long.
const REGISTERS: u64 = 6;
const ERA: Duration = Duration::from_secs(4);

/// How long a client waits for an answer.
const PATIENCE: Duration = Duration::from_secs(8);

/// The pause between two operations under lasting faults, which need time more than traffic.
const LONG_PAUSE: Duration = Duration::from_millis(800);

/// What all clients did.
#[derive(Default)]
pub struct Record {
    /// By register.
    pub histories: BTreeMap<String, Vec<Operation>>,
    /// Objects that were acknowledged, by key: the seed of their bytes.
    pub objects: BTreeMap<String, u64>,
    pub locked: Vec<Locked>,
    /// Reads of objects with other bytes than were written, and the like.
    pub violations: Vec<String>,
    pub done: u64,
    pub refused: u64,
    pub unknown: u64,
}

impl Record {
    /// Checks the registers' histories, and reads all objects and locked versions. Returns the violations.
    pub fn verify(&self, lab: &Lab) -> Vec<String> {
        let client = lab.client(0);
        let mut violations: Vec<String> =
            self.locked.iter().filter_map(|version| version.check(&client).err()).collect();
        for (key, history) in self.histories.iter().filter(|(_, history)| !is_linearizable(history)) {
            violations.push(format!("{key} is not linearizable: {history:?}"));
        }
        for (number, (key, seed)) in self.objects.iter().enumerate() {
            match read(&lab.client(number), key, *seed) {
                Ok(true) => {}
                Ok(false) => violations.push(format!("{key} cannot be read after all faults have ended")),
                Err(violation) => violations.push(violation),
            }
        }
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
    object_body(seed, object_size(seed, LARGEST_OBJECT))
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
        let key = format!("/objects-{}/{seed}", self.partition_of(seed));
        // What was begun in bad times may end badly.
        let strict = self.strict.load(Ordering::Relaxed);
        let mut answer = self.client.try_request("PUT", &key, &[], &[], &body(seed));
        if strict && !answer.as_ref().is_ok_and(|answer| answer.status == 200) {
            let first = answer.map(|answer| answer.status);
            answer = self.other.try_request("PUT", &key, &[], &[], &body(seed));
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
            Layout::Racks => (6, PAUSE),
            Layout::FaultyRacks => (7, LONG_PAUSE),
            // Its disks must last for half an hour, and it has other clients too.
            Layout::Office => (7, 3 * LONG_PAUSE),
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
            };
            let (stop, gate) = (stop.clone(), gate.clone());
            thread::spawn(move || {
                while !stop.load(Ordering::Relaxed) {
                    let running = gate.read();
                    match number {
                        0..4 => worker.register(),
                        4..6 => worker.object(),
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

    /// Whether a gateway stores an object with shards and a locked version in each partition, and reads the object.
    pub fn probe(&self, lab: &Lab, gateway: usize) -> bool {
        let client = lab.client(gateway).with_patience(2 * PATIENCE);
        (0..self.partitions()).all(|partition| {
            // The seed selects the size. This is one of four unused seeds, and gives 200 KB.
            let seed = (self.values.fetch_add(4, Ordering::Relaxed) + 1) / 4 * 4 + 2;
            let key = format!("/objects-{partition}/{seed}");
            if !client
                .try_request("PUT", &key, &[], &[], &body(seed))
                .is_ok_and(|answer| answer.status == 200)
            {
                return false;
            }
            self.record().objects.insert(key.clone(), seed);
            let Some(locked) = Locked::write(&client, format!("/locked-{partition}/{seed}")) else {
                return false;
            };
            self.record().locked.push(locked);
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

    /// Stops, and reads every register once more, so that what was lost is seen.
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
        record
    }
}
