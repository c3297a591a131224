//! The clients of `verify`, what they record, and the final check of that record.

use super::{
    Options,
    balancer::{Balancer, Failure, Request},
    in_parallel, note,
    report::{Kind, Outages, Problem, Report},
};
use crate::{
    client::Response,
    history::{Call, Operation, Outcome, is_linearizable},
    workload::{PAUSE, Registers, object_body, object_size, request_for},
};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use std::{
    collections::BTreeMap,
    sync::{
        Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    thread,
    time::{Duration, Instant},
};

/// A register is replaced after so many operations, or so many writes with an unknown outcome. The history check takes
/// time exponential in the latter.
const MAX_OPERATIONS: usize = 200;
const MAX_UNKNOWN: usize = 4;

/// Objects up to this size are stored in the metadata, so they can be written while disks are missing.
const INLINE: usize = 1024;

/// The largest object once the write budget is spent. It still goes to the disks.
const OVER_BUDGET: u64 = 2_000;

const PROGRESS_EVERY: Duration = Duration::from_secs(10);

#[derive(Clone, Copy)]
struct Object {
    seed: u64,
    size: usize,
}

#[derive(Default)]
struct Record {
    /// The registers that are in use.
    active: Vec<u64>,
    histories: BTreeMap<u64, Vec<Operation>>,
    /// Acknowledged objects.
    objects: Vec<Object>,
    /// The first problem of each key.
    problems: BTreeMap<String, (Problem, String)>,
    outages: Outages,
    report: Report,
}

pub struct Run<'a> {
    balancer: &'a Balancer,
    bucket: &'a str,
    options: &'a Options,
    began: Instant,
    /// Source of unique values, seeds and register numbers. It starts at random, so runs do not deduplicate.
    next: AtomicU64,
    record: Mutex<Record>,
}

impl<'a> Run<'a> {
    pub fn new(balancer: &'a Balancer, bucket: &'a str, options: &'a Options) -> Self {
        let next = AtomicU64::new(rand::random::<u64>() >> 16);
        let active = (0..options.clients).map(|_| next.fetch_add(1, Relaxed)).collect();
        let record = Mutex::new(Record { active, ..Record::default() });
        Self { balancer, bucket, options, began: Instant::now(), next, record }
    }

    fn record(&self) -> MutexGuard<'_, Record> {
        self.record.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn now(&self) -> u64 {
        self.began.elapsed().as_nanos() as u64
    }

    fn path(&self, folder: &str, number: u64) -> String {
        format!("/{}/{folder}/{number}", self.bucket)
    }

    fn problem(&self, path: &str, problem: Problem, detail: String) {
        self.record().problems.entry(path.to_owned()).or_insert((problem, detail));
    }

    /// Runs the clients until `stop` is set or the time is over.
    pub fn load(&self, stop: &AtomicBool) -> Report {
        let limit = self.options.seconds.map_or(Duration::MAX, Duration::from_secs);
        let running = || !stop.load(Relaxed) && self.began.elapsed() < limit;
        self.balancer.take_counts();
        thread::scope(|scope| {
            for number in 0..usize::from(self.options.clients) {
                scope.spawn(move || self.client(number, running));
            }
            let mut next = PROGRESS_EVERY;
            while running() {
                thread::park_timeout(Duration::from_millis(50));
                if self.began.elapsed() >= next {
                    let record = self.record();
                    let line = record.report.progress(next, record.problems.len());
                    drop(record);
                    note(&line);
                    next += PROGRESS_EVERY;
                }
            }
        });
        let mut record = self.record();
        let mut report = std::mem::take(&mut record.report);
        let outages = std::mem::take(&mut record.outages);
        report.end_load(self.bucket, self.began.elapsed(), outages, self.balancer.take_counts());
        report
    }

    fn client(&self, mut cursor: usize, running: impl Fn() -> bool) {
        let (mut random, mut registers) = (StdRng::seed_from_u64(rand::random()), Registers::default());
        for step in cursor.. {
            if !running() {
                return;
            }
            match step % 4 {
                0 => self.write_object(&mut cursor, &mut random),
                2 => self.read_object(&mut cursor, &mut random),
                _ => self.register(&mut cursor, &mut random, &mut registers),
            }
            // A random start sends every kind of request to every endpoint.
            cursor = random.random_range(0..self.balancer.count());
            thread::park_timeout(PAUSE);
        }
    }

    /// Makes one request with at most one retry, and counts it.
    fn request(&self, kind: Kind, mut attempt: impl FnMut() -> Result<(), Failure>) {
        let began = self.began.elapsed();
        let first = attempt().err();
        let second = first.as_ref().and_then(|_| {
            thread::park_timeout(self.balancer.retry_pause);
            attempt().err()
        });
        let mut record = self.record();
        let ended = self.began.elapsed();
        record.outages.observe(kind, began, ended, second.is_none());
        record.report.count(ended - began, first.map(|one| one.reason), second.map(|one| one.reason));
    }

    fn register(&self, cursor: &mut usize, random: &mut StdRng, registers: &mut Registers) {
        let slot = random.random_range(0..usize::from(self.options.clients));
        let register = self.record().active[slot];
        let path = self.path("registers", register);
        let (call, tag) = registers.choose(random, &path, self.next.fetch_add(1, Relaxed));
        let (method, headers, body) = request_for(call, &tag);
        let request = Request { headers: &headers, body: &body, ..Request::new(method, &path) };
        // Each attempt is an operation of its own: one that failed may still take effect, even after its retry.
        self.request(if call == Call::Read { Kind::SmallRead } else { Kind::SmallWrite }, || {
            let called = self.now();
            let answer = self.balancer.send(cursor, &request);
            let outcome = match &answer {
                Ok(response) => self.outcome(registers, &path, call, response),
                Err(failure) if failure.sent && call != Call::Read => Outcome::Unknown,
                Err(_) => return answer.map(drop),
            };
            let operation = Operation { called, returned: self.now(), call, outcome };
            let mut record = self.record();
            let history = record.histories.entry(register).or_default();
            history.push(operation);
            let unknown = history.iter().filter(|one| one.outcome == Outcome::Unknown).count();
            if (history.len() >= MAX_OPERATIONS || unknown >= MAX_UNKNOWN) && record.active[slot] == register
            {
                record.active[slot] = self.next.fetch_add(1, Relaxed);
            }
            answer.map(drop)
        });
    }

    fn outcome(&self, registers: &mut Registers, path: &str, call: Call, response: &Response) -> Outcome {
        registers.outcome(path, call, response).unwrap_or_else(|detail| {
            self.problem(path, Problem::Wrong, detail);
            Outcome::Unknown
        })
    }

    fn write_object(&self, cursor: &mut usize, random: &mut StdRng) {
        let mut largest = self.options.max_object_size;
        if self.record().report.bytes_written >= self.options.write_budget {
            largest = largest.min(OVER_BUDGET);
        }
        let object =
            Object { seed: self.next.fetch_add(1, Relaxed), size: object_size(random.random(), largest) };
        let (path, body) = (self.path("objects", object.seed), object_body(object.seed, object.size));
        self.request(if object.size <= INLINE { Kind::SmallWrite } else { Kind::Write }, || {
            let status =
                self.balancer.send(cursor, &Request { body: &body, ..Request::new("PUT", &path) })?.status;
            if status == 200 {
                let mut record = self.record();
                record.objects.push(object);
                record.report.bytes_written += object.size as u64;
            } else {
                self.problem(&path, Problem::Wrong, format!("a write was answered with status {status}"));
            }
            Ok(())
        });
    }

    fn read_object(&self, cursor: &mut usize, random: &mut StdRng) {
        let object = {
            let record = self.record();
            record.objects.get(random.random_range(0..record.objects.len().max(1))).copied()
        };
        let Some(object) = object else { return };
        let path = self.path("objects", object.seed);
        self.request(if object.size <= INLINE { Kind::SmallRead } else { Kind::Read }, || {
            let response = self.balancer.send(cursor, &Request::new("GET", &path))?;
            self.compare(&path, object, &response);
            Ok(())
        });
    }

    fn compare(&self, path: &str, object: Object, response: &Response) {
        if response.status == 404 {
            self.problem(path, Problem::Lost, "the write was acknowledged, but the object is missing".into());
        } else if response.body != object_body(object.seed, object.size) {
            let detail =
                format!("read {} bytes that differ from the {} written", response.body.len(), object.size);
            self.problem(path, Problem::Wrong, detail);
        }
    }

    /// Reads every object and register, checks the histories, and completes the report.
    pub fn check(&self, settle: Duration, report: &mut Report) {
        let objects = std::mem::take(&mut self.record().objects);
        let histories: Vec<_> = std::mem::take(&mut self.record().histories).into_iter().collect();
        // The wait starts at the first failure, so that a long read-back does not use it up.
        let deadline = std::sync::OnceLock::new();
        let read = |mut cursor: usize, path: &str| {
            let request = Request::new("GET", path);
            let answer = self.balancer.send(&mut cursor, &request).or_else(|_| {
                self.balancer.send_until(*deadline.get_or_init(|| Instant::now() + settle), cursor, &request)
            });
            answer.map_err(|reason| self.problem(path, Problem::Unreadable, reason)).ok()
        };
        let threads = self.options.clients.into();
        in_parallel(&objects, threads, |at, object| {
            let path = self.path("objects", object.seed);
            if let Some(response) = read(at, &path) {
                self.compare(&path, *object, &response);
            }
        });
        in_parallel(&histories, threads, |at, (register, history)| {
            let (path, called, mut history) =
                (self.path("registers", *register), self.now(), history.clone());
            if let Some(response) = read(at, &path) {
                let outcome = self.outcome(&mut Registers::default(), &path, Call::Read, &response);
                history.push(Operation { called, returned: self.now(), call: Call::Read, outcome });
            }
            if !is_linearizable(&history) {
                let detail = format!("a stale read or a lost update; times in ns: {history:?}");
                self.record().problems.insert(path, (Problem::NotLinearizable, detail));
            }
        });
        report.conclude(objects.len(), histories.len(), std::mem::take(&mut self.record().problems));
    }
}
