//! The scenario `memory`: the cost of a commit when the metadata fits a member's memory, and when it is ten times as large.
//!
//! A child process runs one member with the default tuning in a cgroup, and commits files in random directories.
//! It runs this program's code, so both builds get the same figures. The cgroup needs root.

use crate::{
    Result,
    fill::Metadata,
    host::parallel,
    metadata::{self, BUCKET, HOST},
    row::Target,
    scenario::{Cells, Measure, Run, Scenario},
};
use holdfast_e2e::{cgroup::Cgroup, files, random::Rng};
use std::{
    env,
    path::Path,
    process::{Child, Command, ExitStatus, Stdio},
    sync::atomic::{AtomicU64, Ordering},
    time::{Duration, Instant},
};

pub const SCENARIO: Scenario = Scenario {
    name: "memory",
    sizes: [100_000, 3_200_000],
    counts: "files of 2 MB",
    measures: &[SIZE, LIMITED, UNLIMITED],
    prepare: |run| metadata::prepare_files(run, FILE_CHUNKS),
    measure,
};

const SIZE: Measure = Measure("Metadata on disk", "times the memory", Target::AtLeast(10.0));
const LIMITED: Measure =
    Measure("Time per committed file, with 200 MiB of memory", "µs", Target::Growth(2.0));
const UNLIMITED: Measure =
    Measure("Time per committed file, with all tables in the page cache", "µs", Target::None);

/// The first argument of the child. A data directory and its number of files follow.
pub const CHILD_ARGUMENT: &str = "--internal-commit";

const MEMORY_BYTES: u64 = 200 << 20;
const FILE_CHUNKS: u64 = 6;
const WRITERS: u64 = 32;

/// The caches fill during the first of these. The second is long enough for flushes and compactions.
const WARM_UP: Duration = Duration::from_secs(10);
const MEASURE_FOR: Duration = Duration::from_secs(20);

fn measure(run: &Run, cells: &mut Cells) -> Result {
    let data = run.host(HOST).path("data");
    let tables = || files(&data).into_iter().filter(|path| path.extension().is_some_and(|end| end == "sst"));
    let bytes: u64 = tables().map(|path| path.metadata().map_or(0, |file| file.len())).sum();
    cells.set(&SIZE, bytes as f64 / MEMORY_BYTES as f64);

    // Pages that another process has cached would not count against the limit.
    for path in tables() {
        let file = format!("if={}", path.display());
        check(Command::new("dd").args([&file, "iflag=nocache", "count=0", "status=none"]).status()?)?;
    }
    let mut child = Command::new(env::current_exe()?);
    child.arg(CHILD_ARGUMENT).arg(&data).arg(run.size.to_string()).stdout(Stdio::piped());
    let result = |child: Child| -> Result<f64> {
        let output = child.wait_with_output()?;
        check(output.status)?;
        Ok(String::from_utf8(output.stdout)?.trim().parse()?)
    };
    let cgroup = Cgroup::with_memory(MEMORY_BYTES);
    cells.record(&LIMITED, result(cgroup.inside(|| child.spawn())?));

    tables().try_for_each(|path| std::fs::read(path).map(drop))?;
    cells.record(&UNLIMITED, result(child.spawn()?));
    Ok(())
}

fn check(status: ExitStatus) -> Result {
    if status.success() { Ok(()) } else { Err(format!("a child process ended with {status}").into()) }
}

/// The child. Prints the microseconds for each file.
pub fn commit(data: &Path, files: &str) -> Result {
    let (metadata, files) = (Metadata::open_with_defaults(data)?, files.parse()?);
    let (bucket, committed) = (metadata.bucket(BUCKET)?, AtomicU64::new(0));
    let began = Instant::now();
    parallel(WRITERS, |writer| {
        let mut rng = Rng::new(u64::from(std::process::id()) << 32 | writer);
        while began.elapsed() < WARM_UP + MEASURE_FOR {
            metadata.add_file_among(&mut rng, bucket, files, FILE_CHUNKS)?;
            committed.fetch_add(u64::from(began.elapsed() >= WARM_UP), Ordering::Relaxed);
        }
        Ok(())
    })?;
    println!("{}", (began.elapsed() - WARM_UP).as_secs_f64() * 1e6 / committed.into_inner() as f64);
    Ok(())
}
