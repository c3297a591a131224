//! The workloads. Each does the same with every client, on incompressible data, and checks the bytes that arrive.

use crate::{
    MIB, Settings,
    client::{Client, Mount},
    fixture::{Fixture, POLL, SPACE},
    report::{Figure, Target, compare},
};
use holdfast_core::chunker::ChunkerProfile;
use holdfast_e2e::{noise, random::Rng, suites};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::{
    fs::{self, File},
    io::{ErrorKind, Read},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    process::Command,
    thread::park_timeout,
    time::{Duration, Instant},
};

const BLOCK: usize = 4096;
const FOLDER_FILES: usize = 100;

/// An unpacked file has 1 to 8 KiB.
const SMALL_BYTES_MIN: usize = 1 << 10;
const SMALL_BYTES_MAX: usize = 8 << 10;

/// Read-ahead has ended when fewer bytes than this move in this time. An idle mount still sends a few packets.
const QUIET_BYTES: u64 = 32 << 10;
const QUIET: Duration = Duration::from_millis(250);
const QUIET_WAIT_MAX: Duration = Duration::from_secs(5);

/// rclone caches a listing for five minutes, which the benchmark does not wait for.
const VISIBLE_TIMEOUT: Duration = Duration::from_secs(3);
const VISIBLE_FILES: usize = 5;

pub fn sequential(settings: &Settings) {
    let (fixture, content) = (Fixture::start(), noise(1, settings.file_bytes));
    fixture.put_repeated("file", &content, 1);
    let title = format!("cold sequential read of {} MiB, s", content.len() / MIB);
    compare(settings, &Client::READERS, [Figure { title, target: Target::Ratio(1.2) }], |client, _| {
        let (mount, mut buffer) = (Mount::start(&fixture, client), vec![0; MIB]);
        let start = Instant::now();
        let mut file = File::open(mount.path("file")).expect("the file opens");
        for expected in content.chunks(MIB) {
            file.read_exact(&mut buffer).expect("the file is read");
            assert!(buffer == expected, "the mount returned wrong bytes");
        }
        [start.elapsed().as_secs_f64()]
    });
}

pub fn random(settings: &Settings) {
    assert!(
        settings.large_bytes.is_multiple_of(settings.file_bytes),
        "HOLDFAST_BENCH_LARGE_MIB must be a multiple of HOLDFAST_BENCH_FILE_MIB"
    );
    assert!(
        settings.file_bytes / settings.reads >= 2 * ChunkerProfile::V1.max(),
        "HOLDFAST_BENCH_READS must not exceed half of HOLDFAST_BENCH_FILE_MIB"
    );
    let (fixture, content) = (Fixture::start(), noise(1, settings.file_bytes));
    fixture.put_repeated("large", &content, settings.large_bytes / content.len());
    let title =
        format!("{} cold random reads of 4 KiB in {} MiB, s", settings.reads, settings.large_bytes / MIB);
    let figures = [
        Figure { title, target: Target::Ratio(3.0) },
        Figure { title: "transferred for them, both ways, MiB".to_owned(), target: Target::Ratio(10.0) },
    ];
    compare(settings, &Client::READERS, figures, |client, round| {
        let (mount, offsets) = (Mount::start(&fixture, client), random_offsets(settings, round));
        let (before, mut buffer) = (loopback_bytes_when_quiet(), [0; BLOCK]);
        let start = Instant::now();
        let file = File::open(mount.path("large")).expect("the file opens");
        for offset in offsets {
            file.read_exact_at(&mut buffer, offset as u64).expect("the block is read");
            assert!(buffer == content[offset % content.len()..][..BLOCK], "the mount returned wrong bytes");
        }
        let seconds = start.elapsed().as_secs_f64();
        drop(file);
        [seconds, (loopback_bytes_when_quiet() - before) as f64 / MIB as f64]
    });
}

/// Offsets all over the large file, in random order.
///
/// The file repeats its content, and `hf` could serve a repeated chunk from its cache. So each read has its own slot of
/// that content, in a random repetition, and the slots are a whole chunk apart.
fn random_offsets(settings: &Settings, round: usize) -> Vec<usize> {
    let (mut rng, slot_blocks) = (Rng::new(round as u64 + 1), settings.file_bytes / settings.reads / BLOCK);
    let usable_blocks = slot_blocks - ChunkerProfile::V1.max() / BLOCK;
    let mut offsets = Vec::with_capacity(settings.reads);
    for slot in 0..settings.reads {
        let repetition = rng.below(settings.large_bytes / settings.file_bytes);
        offsets
            .push(repetition * settings.file_bytes + (slot * slot_blocks + rng.below(usable_blocks)) * BLOCK);
        offsets.swap(slot, rng.below(slot + 1));
    }
    offsets
}

/// Counts both clients' protocols alike. The server's metrics count a whole S3 response, also if it is abandoned.
fn loopback_bytes_when_quiet() -> u64 {
    let read = || -> u64 {
        let text = fs::read_to_string("/sys/class/net/lo/statistics/rx_bytes").expect("the loopback counter");
        text.trim().parse().expect("a number")
    };
    let start = Instant::now();
    while start.elapsed() < QUIET_WAIT_MAX {
        let before = read();
        park_timeout(QUIET);
        let after = read();
        if after - before < QUIET_BYTES {
            return after;
        }
    }
    println!("  the loopback interface stays busy, so the byte count may be too high");
    read()
}

pub fn unpack(settings: &Settings) {
    let (fixture, mut run) = (Fixture::start(), 0_u64);
    let title =
        format!("unpack {} files of 1 to 8 KiB, until they are on the server, s", settings.unpacked_files);
    let figures = [
        Figure { title, target: Target::Ratio(3.0) },
        Figure { title: "of that, until tar ends, s".to_owned(), target: Target::None },
    ];
    compare(settings, &Client::ALL, figures, |client, _| {
        run += 1;
        let (folder, source) = (format!("run-{run}"), tempfile::tempdir().expect("a temporary directory"));
        let files = small_files(&folder, run, settings.unpacked_files);
        let archive = create_archive(source.path(), &folder, &files);
        let mount = Mount::start(&fixture, client);
        let mut tar = Command::new("tar");
        // These are tar's defaults for all users but root.
        tar.args(["--no-same-owner", "--no-same-permissions", "-xf"])
            .arg(archive)
            .arg("-C")
            .arg(mount.path(""));
        let start = Instant::now();
        suites::run(tar);
        let unpacked = start.elapsed();
        fixture.wait_for_files(&files);
        let uploaded = start.elapsed();
        for (path, content) in files.iter().step_by(FOLDER_FILES - 1) {
            assert!(fixture.get(path) == *content, "the server has wrong bytes in {path}");
        }
        [uploaded.as_secs_f64(), unpacked.as_secs_f64()]
    });
}

/// Paths and contents, sorted by path. Every run has the same sizes, but other bytes, so that none are deduplicated.
fn small_files(folder: &str, run: u64, count: usize) -> Vec<(String, Vec<u8>)> {
    let mut sizes = Rng::new(1);
    let file = |number: usize| {
        let bytes = SMALL_BYTES_MIN + sizes.below(SMALL_BYTES_MAX - SMALL_BYTES_MIN + 1);
        (
            format!("{folder}/{:06}/{number:08}", number / FOLDER_FILES),
            noise((run << 32) + number as u64, bytes),
        )
    };
    (0..count).map(file).collect()
}

fn create_archive(source: &Path, folder: &str, files: &[(String, Vec<u8>)]) -> PathBuf {
    for (path, content) in files {
        let path = source.join(path);
        fs::create_dir_all(path.parent().expect("a folder")).expect("the folder is created");
        fs::write(path, content).expect("the file is written");
    }
    let (archive, mut tar) = (source.join("files.tar"), Command::new("tar"));
    tar.args(["--sort=name", "-cf"]).arg(&archive).arg("-C").arg(source).arg(folder);
    suites::run(tar);
    archive
}

pub fn change(settings: &Settings) {
    let (fixture, content, mut run) = (Fixture::start(), noise(1, settings.file_bytes), 0_u64);
    fixture.put_repeated("original", &content, 1);
    let title = format!(
        "change 4 KiB in an uncached file of {} MiB, until it is on the server, s",
        content.len() / MIB
    );
    compare(settings, &Client::ALL, [Figure { title, target: Target::Ratio(20.0) }], |client, round| {
        run += 1;
        // An upload by rclone cuts the file differently, so each run changes a new copy.
        let (path, block) = (format!("run-{run}"), noise(1 + run, BLOCK));
        fixture.copy("original", &path);
        let old_etag = fixture.wait_for_file(&path, content.len(), |_| true);
        let offset = Rng::new(round as u64 + 1).below(content.len() / BLOCK) * BLOCK;
        let mount = Mount::start(&fixture, client);
        let start = Instant::now();
        let file = File::options().write(true).open(mount.path(&path)).expect("the file opens");
        file.write_all_at(&block, offset as u64).expect("the block is written");
        drop(file);
        fixture.wait_for_file(&path, content.len(), |head| head.headers["etag"] != old_etag);
        let seconds = start.elapsed().as_secs_f64();
        let around = offset.saturating_sub(2 * MIB)..content.len().min(offset + 2 * MIB);
        let mut expected = content[around.clone()].to_vec();
        expected[offset - around.start..][..BLOCK].copy_from_slice(&block);
        assert!(fixture.get_range(&path, &around) == expected, "the server has wrong bytes in {path}");
        [seconds]
    });
}

/// Another device creates, replaces and deletes files. Each time includes its `hf` command, from the start of the process.
pub fn visible(settings: &Settings) {
    let (fixture, mut run) = (Fixture::start(), 0_u64);
    let local = fixture.world.dir.path().join("upload").display().to_string();
    let title = format!(
        "another device's change is visible, slowest of {}, s (timeout: {})",
        3 * VISIBLE_FILES,
        VISIBLE_TIMEOUT.as_secs()
    );
    compare(settings, &Client::READERS, [Figure { title, target: Target::Below(1.0) }], |client, _| {
        run += 1;
        let (mount, mut slowest) = (Mount::start(&fixture, client), Duration::ZERO);
        for number in 0..VISIBLE_FILES {
            let name = format!("run-{run}-{number}");
            let (path, remote) = (mount.path(&name), format!("{SPACE}:{name}"));
            // The mount and the kernel may now cache that the file does not exist.
            assert!(content_of(&path).is_none());
            let version = |step: u64| Some(noise((run << 32) + 2 * number as u64 + step, BLOCK));
            for expected in [version(0), version(1), None] {
                let command = match &expected {
                    Some(content) => {
                        fs::write(&local, content).expect("the file is written");
                        vec!["cp", &local, &remote]
                    }
                    None => vec!["rm", &remote],
                };
                let start = Instant::now();
                fixture.other_device.run(&command);
                while content_of(&path) != expected {
                    if start.elapsed() > VISIBLE_TIMEOUT {
                        return [f64::INFINITY];
                    }
                    park_timeout(POLL);
                }
                slowest = slowest.max(start.elapsed());
            }
        }
        [slowest.as_secs_f64()]
    });
}

/// `None` if the file does not exist.
fn content_of(path: &Path) -> Option<Vec<u8>> {
    match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        result => Some(result.expect("the file is read")),
    }
}

/// The opened files are spread evenly, so with the default sizes a client visits every folder. They have 4 KiB, are read,
/// and all stay open. The other files are empty, so that the fill is quick.
pub fn memory(settings: &Settings) {
    let (files, opened) = (settings.space_files, settings.opened_files);
    let step = files / opened;
    let path = |number: usize| {
        let folder = number / FOLDER_FILES;
        format!("Project {}/Folder {folder}/Document {number:07}.pdf", folder / FOLDER_FILES)
    };
    let content =
        |number: usize| noise(number as u64 + 1, if number.is_multiple_of(step) { BLOCK } else { 0 });
    let (fixture, start) = (Fixture::start(), Instant::now());
    fixture.put_many(files, |number| (path(number), content(number)));
    println!("  filled in {:.0} s", start.elapsed().as_secs_f64());
    let title = format!("peak resident memory with {files} files in the space and {opened} open, MiB");
    let figures = [
        Figure { title, target: Target::Below(200.0) },
        Figure { title: "opening and reading them, s".to_owned(), target: Target::None },
    ];
    compare(settings, &Client::READERS, figures, |client, _| {
        let mount = Mount::start(&fixture, client);
        // Raised only now, so that the client has the limit that a user's would have.
        let limit = getrlimit(Resource::Nofile);
        setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit }).expect("the limit is raised");
        let open = |number: usize| {
            let mut file = File::open(mount.path(&path(number))).expect("the file opens");
            let mut buffer = vec![0; BLOCK];
            file.read_exact(&mut buffer).expect("the file is read");
            assert!(buffer == content(number), "the mount returned wrong bytes");
            file
        };
        let start = Instant::now();
        let open_files: Vec<File> = (0..files).step_by(step).take(opened).map(open).collect();
        let values = [mount.peak_memory_mib(), start.elapsed().as_secs_f64()];
        drop(open_files);
        setrlimit(Resource::Nofile, limit).expect("the limit is restored");
        values
    });
}
