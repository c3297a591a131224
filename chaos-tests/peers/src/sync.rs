//! The sync workloads. Each one is timed from a change in one folder until the other folder has it.

use crate::{
    data::{Content, KIB},
    link,
    options::Config,
    process,
    report::{Sample, Unit, median},
    sync_systems::SyncPair,
};
use std::{
    fs::{self, File},
    io::{self, Write},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

const SAVES_PER_RUN: u64 = 5;

/// The pause before each save, so that the devices are idle when it happens.
const SAVE_INTERVAL: Duration = Duration::from_millis(500);

const FILES: u64 = 10_000;
const FILES_PER_DIRECTORY: u64 = 100;

const POLL_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Clone, Copy, Debug)]
pub enum SyncWork {
    Save,
    ManyFiles,
    /// One file of this size.
    LargeFile(u64),
}

impl SyncWork {
    pub fn unit(self) -> Unit {
        match self {
            Self::Save => Unit::Latency,
            Self::ManyFiles => Unit::Files,
            Self::LargeFile(_) => Unit::Throughput,
        }
    }

    /// Only a run on the slow link has a `time_limit`.
    pub fn run(
        self,
        pair: &mut SyncPair,
        config: &Config,
        time_limit: Option<Duration>,
    ) -> io::Result<Sample> {
        match self {
            Self::Save => saves(pair, config.scaled(SAVES_PER_RUN)),
            Self::ManyFiles => move_in(pair, config.scaled(FILES), 4 * KIB, time_limit),
            Self::LargeFile(size) => move_in(pair, 1, config.scaled(size), time_limit),
        }
    }
}

/// Returns one operation that took the median time and the mean CPU time.
fn saves(pair: &mut SyncPair, count: u64) -> io::Result<Sample> {
    process::flush_file_system(&pair.source())?;
    let cpu_before = process::cpu_s(&pair.pids());
    let mut times = Vec::new();
    for _ in 0..count {
        process::pause(SAVE_INTERVAL);
        let content = Content::unique(KIB);
        let name = PathBuf::from(format!("note-{}", content.id));
        write_file(&pair.source().join(&name), content)?;
        let start = Instant::now();
        pair.wait_for(&name, Duration::from_millis(1))?;
        times.push(start.elapsed().as_secs_f64());
        content.verify(File::open(pair.destination().join(name))?)?;
    }
    let cpu_s = (process::cpu_s(&pair.pids()) - cpu_before) / count as f64;
    Ok(Sample { operations: 1, bytes: KIB, seconds: median(times), cpu_s, timed_out: false, disk_work: None })
}

/// Writes a tree of files outside the synced folder, then moves it in with one rename.
///
/// After the time limit, the progress is the number of complete files. For a single file it is the bytes that crossed
/// the link, because a system may write nothing at the destination until the upload ends.
fn move_in(pair: &mut SyncPair, count: u64, size: u64, time_limit: Option<Duration>) -> io::Result<Sample> {
    let contents: Vec<_> = (0..count).map(|_| Content::unique(size)).collect();
    let tree = PathBuf::from(format!("tree-{}", contents[0].id));
    let mut files = Vec::new();
    for (index, content) in (0..).zip(contents) {
        let directory = tree.join((index / FILES_PER_DIRECTORY).to_string());
        fs::create_dir_all(pair.staging().join(&directory))?;
        let file = directory.join(format!("file-{index}"));
        write_file(&pair.staging().join(&file), content)?;
        files.push((file, content));
    }
    process::flush_file_system(&pair.staging())?;

    let link_before = time_limit.map(|_| link::delivered_bytes()).transpose()?;
    let (cpu_before, start) = (process::cpu_s(&pair.pids()), Instant::now());
    fs::rename(pair.staging().join(&tree), pair.source().join(&tree))?;
    files.iter().try_for_each(|(file, _)| match time_limit {
        Some(limit) => pair.wait_at_most(file, POLL_INTERVAL, start + limit),
        None => pair.wait_for(file, POLL_INTERVAL),
    })?;
    let (seconds, cpu_s) = (start.elapsed().as_secs_f64(), process::cpu_s(&pair.pids()) - cpu_before);
    let crossed =
        link_before.map(|before| link::delivered_bytes().map(|after| after - before)).transpose()?;
    files.retain(|(file, _)| pair.destination().join(file).exists());

    let arrived = files.len() as u64;
    for (file, content) in files {
        content.verify(File::open(pair.destination().join(file))?)?;
    }
    let timed_out = arrived < count;
    let bytes = match crossed {
        Some(crossed) if crossed < arrived * size / 2 => {
            return Err(io::Error::other("the files did not cross the slow link"));
        }
        Some(crossed) if timed_out && count == 1 => crossed.min(size),
        Some(_) | None => arrived * size,
    };
    if bytes == 0 {
        return Err(io::Error::other("nothing arrived within the time limit. Raise --link-seconds"));
    }
    Ok(Sample { operations: arrived, bytes, seconds, cpu_s, timed_out, disk_work: None })
}

fn write_file(path: &Path, content: Content) -> io::Result<()> {
    let mut file = File::create(path)?;
    content.stream(&mut content.buffer(), |block| file.write_all(block))
}
