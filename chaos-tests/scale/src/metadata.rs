//! The scenario `metadata`: one host whose metadata has millions of files.
//!
//! The synthetic files are not in the metadata archive yet. So the first start writes a whole state and audits the
//! references at the same time. The second start shows whether a new leader writes the state again.

use crate::{
    Result,
    cost::{cpu_per_request_us, percentile},
    fill::{self, DIRECTORY_FILES, Metadata},
    host::{Host, SETUP_TIMEOUT, parallel, pause, request},
    row::{Target, Value},
    scenario::{Cells, Measure, Run, Scenario},
};
use holdfast_e2e::{Client, memory_mib, noise, random::Rng};
use std::{
    fs,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

pub const SCENARIO: Scenario = Scenario {
    name: "metadata",
    sizes: [1_000_000, 10_000_000],
    counts: "files",
    measures: &[GET, PUT, LIST, READ_P99, AUDIT, MEMORY, COLLECTION, WHOLE_STATE, REWRITTEN, RECOVERY],
    prepare: |run| prepare_files(run, 1),
    measure,
};

const GET: Measure = Measure("Server CPU per GET of 4 KiB", "µs", Target::Growth(1.5));
const PUT: Measure = Measure("Server CPU per PUT of 4 KiB", "µs", Target::Growth(1.5));
const LIST: Measure = Measure("Server CPU per LIST page of 1,000 keys", "µs", Target::Growth(1.5));
const READ_P99: Measure = Measure("HEAD during the audit and the archiving, p99", "ms", Target::AtMost(10.0));
const AUDIT: Measure = Measure("Start until the reference audit ends", "s", Target::None);
const MEMORY: Measure = Measure("Peak memory during the audit and the archiving", "MiB", Target::None);
const COLLECTION: Measure =
    Measure("Start until garbage collection frees a chunk", "s", Target::AtMost(10.0));
const WHOLE_STATE: Measure = Measure("Start until a whole state is archived", "s", Target::None);
const REWRITTEN: Measure =
    Measure("Archive writes after a restart and 5 MB of log", "MiB", Target::Growth(1.5));
const RECOVERY: Measure = Measure("Recovery from the archive, at the small size only", "s", Target::None);

pub const HOST: &str = "host";
pub const BUCKET: &str = "files";
const DISKS: u64 = 6;

/// The absent disks must never be declared out. The short grace period makes the collector run every second.
const SETTINGS: &str = "out_after = '365d'\ngc_grace = '8s'";

const OBJECT_BYTES: usize = 4096;

/// The pause between two HEAD requests, and between two looks at the background jobs.
const READ_INTERVAL: Duration = Duration::from_millis(5);
const WATCH_INTERVAL: Duration = Duration::from_millis(200);

/// Objects of this size are stored inside the raft log. Together they pass the 4 MiB after which a state may be archived.
const INLINE_BYTES: usize = 1000;
const INLINE_OBJECTS: u64 = 5000;
const WRITERS: u64 = 8;

/// The archive is up to date when it has written nothing for this long. A rewrite is not awaited beyond the timeout.
const ARCHIVE_QUIET: Duration = Duration::from_secs(3);
const REWRITE_TIMEOUT: Duration = Duration::from_secs(15);

/// Creates a stopped host whose files have `file_chunks` chunks each.
pub fn prepare_files(run: &Run, file_chunks: u64) -> Result {
    let mut host = run.create_host(HOST, "meta,storage,gateway", DISKS, SETTINGS)?;
    host.init_cluster()?;
    host.create_pool(DISKS, &["--profile", "4+2", "--domain", "device"])?;
    host.wait_until_ready()?;
    host.client()?.create_bucket(BUCKET);
    host.stop()?;
    let metadata = Metadata::open(&host)?;
    metadata.add_files(metadata.bucket(BUCKET)?, run.size, file_chunks)?;
    drop(metadata);
    // Opening the database again moves its write-ahead log into tables.
    Metadata::open(&host)?.wait_until_idle();
    Ok(())
}

fn measure(run: &Run, cells: &mut Cells) -> Result {
    let mut host = run.host(HOST);
    let is_archived = first_start(run, &mut host, cells)?;
    request_costs(run, &host, cells)?;
    if !is_archived {
        return Err("no whole state was archived in time".into());
    }
    // A stop would wait for the audit.
    host.kill();
    cells.record(&REWRITTEN, archive_writes_after_restart(&mut host));
    host.kill();
    if run.is_small {
        cells.record(&RECOVERY, recover(&host));
    }
    Ok(())
}

/// Watches the background jobs while a client reads. Returns whether a whole state was archived.
fn first_start(run: &Run, host: &mut Host, cells: &mut Cells) -> Result<bool> {
    let start = Instant::now();
    host.start()?;
    let (client, stop) = (host.client()?, AtomicBool::new(false));
    let (ends, latencies) = thread::scope(|scope| {
        let reader = scope.spawn(|| read_latencies_ms(&client, run.size, &stop));
        let ends = watch_jobs(run, host, start);
        stop.store(true, Ordering::Relaxed);
        (ends, reader.join().expect("the reader does not panic"))
    });
    let ends = ends?;
    let waited = start.elapsed().as_secs_f64();
    for (measure, end) in [&AUDIT, &COLLECTION, &WHOLE_STATE].into_iter().zip(ends) {
        cells.set(measure, end.map_or(Value::Over(waited), Value::Number));
    }
    cells.set(&MEMORY, memory_mib(host.pid(), "VmHWM"));
    cells.record(&READ_P99, latencies.map(|mut latencies| percentile(&mut latencies, 99)));
    let [_, _, archived] = ends;
    Ok(archived.is_some())
}

/// Seconds from `start` to the end of the audit, to the first freed chunk, and to the archived state.
fn watch_jobs(run: &Run, host: &mut Host, start: Instant) -> Result<[Option<f64>; 3]> {
    let mut ends = [None; 3];
    // The later rows need the archived state, so it gets more time than the audit.
    host.poll(start + run.wait.max(2 * SETUP_TIMEOUT), |host| {
        pause(WATCH_INTERVAL);
        let log = host.log();
        let ended = [
            log.contains("reference audit passed"),
            host.metric("holdfast_chunks_condemned_total").is_ok_and(|chunks| chunks > 0.0),
            log.contains("metadata snapshot archived"),
        ];
        for (end, _) in ends.iter_mut().zip(ended).filter(|(_, ended)| *ended) {
            end.get_or_insert(start.elapsed().as_secs_f64());
        }
        let [audited, collected, archived] = ended;
        archived && (audited && collected || start.elapsed() > run.wait)
    })?;
    Ok(ends)
}

fn read_latencies_ms(client: &Client, files: u64, stop: &AtomicBool) -> Result<Vec<f64>> {
    let (mut connection, mut rng, mut latencies) = (client.connect()?, Rng::new(1), Vec::new());
    loop {
        let path = format!("/{BUCKET}/{}", fill::key(rng.bits() % files));
        let start = Instant::now();
        request(&mut connection, "HEAD", &path, &[], b"")?;
        latencies.push(start.elapsed().as_secs_f64() * 1000.0);
        if stop.load(Ordering::Relaxed) {
            return Ok(latencies);
        }
        pause(READ_INTERVAL);
    }
}

/// The synthetic files have no bytes, so the GETs read what the PUTs wrote into the same directories.
fn request_costs(run: &Run, host: &Host, cells: &mut Cells) -> Result {
    let (mut connection, mut rng, pid) = (host.client()?.connect()?, Rng::new(2), host.pid());
    let list = || {
        let prefix = fill::directory(rng.bits() % run.size);
        let page = request(
            &mut connection,
            "GET",
            &format!("/{BUCKET}"),
            &[("list-type", "2"), ("prefix", &prefix)],
            b"",
        )?;
        match page.text().matches("<Key>").count() as u64 {
            DIRECTORY_FILES => Ok(()),
            keys => Err(format!("LIST returned {keys} keys").into()),
        }
    };
    cells.record(&LIST, cpu_per_request_us(pid, list));
    let mut paths = Vec::new();
    let put = || {
        let path = format!("/{BUCKET}/{}.{}", fill::key(rng.bits() % run.size), paths.len());
        request(&mut connection, "PUT", &path, &[], &noise(rng.bits(), OBJECT_BYTES))?;
        paths.push(path);
        Ok(())
    };
    cells.record(&PUT, cpu_per_request_us(pid, put));
    let get = || {
        let path = rng.pick(&paths).ok_or("no object was written")?;
        request(&mut connection, "GET", path, &[], b"").map(drop)
    };
    cells.record(&GET, cpu_per_request_us(pid, get));
    Ok(())
}

/// MiB of shards. Only the archive writes shards here, because the new objects are inline.
fn archive_writes_after_restart(host: &mut Host) -> Result<Value> {
    host.start()?;
    let client = host.client()?;
    let write = |writer: u64| -> Result {
        let mut connection = client.connect()?;
        (writer..INLINE_OBJECTS).step_by(WRITERS as usize).try_for_each(|number| {
            let path = format!("/{BUCKET}/inline/{number}");
            request(&mut connection, "PUT", &path, &[], &noise(number, INLINE_BYTES)).map(drop)
        })
    };
    parallel(WRITERS, write)?;
    let (start, mut changed, mut written) = (Instant::now(), Instant::now(), 0.0);
    while start.elapsed() < REWRITE_TIMEOUT {
        let now = host.metric("holdfast_shard_put_bytes_total")? / f64::from(1 << 20);
        if now > written {
            (changed, written) = (Instant::now(), now);
        } else if changed.elapsed() > ARCHIVE_QUIET {
            return Ok(Value::Number(written));
        }
        pause(WATCH_INTERVAL);
    }
    Ok(Value::Over(written))
}

/// Seconds that it takes to restore the metadata after its directory was lost.
fn recover(host: &Host) -> Result<f64> {
    fs::remove_dir_all(host.path("data"))?;
    let disks: Vec<String> = (0..DISKS).map(|disk| format!("--device=disk-{disk}")).collect();
    let mut args = vec!["recover", "--from-devices", "--config", "config.toml"];
    args.extend(disks.iter().map(String::as_str));
    let start = Instant::now();
    host.operate(&args)?;
    Ok(start.elapsed().as_secs_f64())
}
