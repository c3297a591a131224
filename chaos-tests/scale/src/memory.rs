//! The scenario `memory`: the cost of a commit when the metadata is in memory, and when it is ten times the memory.
//!
//! A child process runs one member with the default tuning, and commits files in random directories. At the large size, a
//! cgroup limits it, which needs root. It runs this program's code, so both builds get the same figures.

use crate::{
    Result,
    fill::{self, Metadata},
    host::{parallel, pause},
    metadata::{self, BUCKET, HOST},
    row::Target,
    scenario::{Cells, Measure, Run, Scenario},
};
use holdfast_e2e::{cgroup::Cgroup, files, harness::process, random::Rng};
use std::{
    env, fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::atomic::{AtomicU64, Ordering},
    thread,
    time::{Duration, Instant},
};

pub const SCENARIO: Scenario = Scenario {
    name: "memory",
    sizes: [320_000, 3_200_000],
    counts: "files of 2 MB",
    measures: &[SIZE, NEW_TIME, NEW_READS, OVERWRITE_TIME, OVERWRITE_READS],
    prepare: |run| metadata::prepare_files(run, FILE_CHUNKS),
    measure,
};

const SIZE: Measure = Measure("Metadata on disk", "times 192 MiB", Target::AtLeast(10.0));
const NEW_TIME: Measure = Measure("Time for each new file", "µs", Target::Growth(2.0));
const NEW_READS: Measure = Measure("Disk reads for each new file", "KiB", Target::None);
const OVERWRITE_TIME: Measure = Measure("Time for each overwritten file", "µs", Target::Growth(2.0));
const OVERWRITE_READS: Measure = Measure("Disk reads for each overwritten file", "KiB", Target::None);

/// The first argument of the child. A data directory, its number of files and the kind of work follow.
pub const CHILD_ARGUMENT: &str = "--internal-commit";
pub const OVERWRITE: &str = "overwrite";

const MEMORY_BYTES: u64 = 192 << 20;
const FILE_CHUNKS: u64 = 6;
const WRITERS: u64 = 32;

/// The caches fill during the first of these. The second is long enough for flushes and compactions.
const WARM_UP: Duration = Duration::from_secs(10);
const MEASURE_FOR: Duration = Duration::from_secs(20);

fn measure(run: &Run, cells: &mut Cells) -> Result {
    let data = run.host(HOST).path("data");
    let bytes: u64 = tables(&data).map(|path| path.metadata().map_or(0, |file| file.len())).sum();
    cells.set(&SIZE, bytes as f64 / MEMORY_BYTES as f64);
    for (work, time, reads) in [(OVERWRITE, OVERWRITE_TIME, OVERWRITE_READS), ("new", NEW_TIME, NEW_READS)] {
        let mut child = Command::new(env::current_exe()?);
        child.arg(CHILD_ARGUMENT).arg(&data).args([&run.size.to_string(), work]);
        child.stdout(Stdio::piped()).stderr(Stdio::piped());
        let output = if run.is_small {
            tables(&data).try_for_each(|path| fs::read(path).map(drop))?;
            child.output()?
        } else {
            // Pages that another process has cached would not count against the limit.
            tables(&data).try_for_each(|path| evict(&path))?;
            let cgroup = Cgroup::with_memory(MEMORY_BYTES);
            cgroup.inside(|| child.spawn())?.wait_with_output()?
        };
        let [microseconds, kib]: [f64; 2] =
            serde_json::from_str(&process::stdout_of("the member", &output)?)?;
        if !run.is_small && kib == 0.0 {
            return Err(
                "the member read nothing from a disk: give --dir a directory that is not on tmpfs".into()
            );
        }
        cells.set(&time, microseconds);
        cells.set(&reads, kib);
    }
    Ok(())
}

fn tables(data: &Path) -> impl Iterator<Item = PathBuf> {
    files(data).into_iter().filter(|path| path.extension().is_some_and(|end| end == "sst"))
}

fn evict(path: &Path) -> Result {
    let file = format!("if={}", path.display());
    process::output(Command::new("dd").args([&file, "iflag=nocache", "count=0"]))?;
    Ok(())
}

/// What this process has read from disks.
fn read_kib() -> Result<f64> {
    let counts = fs::read_to_string("/proc/self/io")?;
    let bytes =
        counts.lines().find_map(|line| line.strip_prefix("read_bytes: ")).ok_or("no I/O accounting")?;
    Ok(bytes.parse::<f64>()? / 1024.0)
}

/// The child. Prints the microseconds and the KiB read for each file.
pub fn commit(data: &Path, files: &str, overwrites: bool) -> Result {
    let (metadata, files) = (Metadata::open_with_defaults(data)?, files.parse::<u64>()?);
    let (bucket, committed, began) = (metadata.bucket(BUCKET)?, AtomicU64::new(0), Instant::now());
    let warm = thread::spawn(|| {
        pause(WARM_UP);
        read_kib()
    });
    parallel(WRITERS, |writer| {
        let mut rng = Rng::new(u64::from(std::process::id()) << 32 | writer);
        while began.elapsed() < WARM_UP + MEASURE_FOR {
            let existing = fill::key(rng.bits() % files);
            let key = if overwrites { existing } else { format!("{existing}.{}", rng.bits()) };
            metadata.add_file(&mut rng, bucket, key, FILE_CHUNKS)?;
            committed.fetch_add(u64::from(began.elapsed() >= WARM_UP), Ordering::Relaxed);
        }
        Ok(())
    })?;
    let kib = read_kib()? - warm.join().expect("no panic")?;
    let totals = [(began.elapsed() - WARM_UP).as_secs_f64() * 1e6, kib];
    println!("{}", serde_json::json!(totals.map(|total| total / committed.load(Ordering::Relaxed) as f64)));
    Ok(())
}
