//! `hf mount` beside `rclone mount --vfs-cache-mode full`, against the same server. It needs FUSE and GNU tar.
//!
//! `cargo bench --workspace --bench mount -- [ROW]... [CLIENT]...` runs the named rows with the named clients, or all.
//! The rows are in [`ROWS`], the clients are `hf`, `rclone` and `rclone-0s`, and [`Settings`] has the variables.
//!
//! Each row has a new server, on which the clients take turns. Each run has a new mount with an empty cache, and starts
//! with an empty page cache if the benchmark may drop it, as root may. Bytes are counted on the loopback interface, so
//! nothing else should use it.

mod client;
mod fixture;
mod report;
mod rows;

use client::Client;
use holdfast_e2e::{can, random::number, succeeds};
use std::{
    fs::File,
    time::{Duration, Instant},
};

const MIB: usize = 1 << 20;

type Row = fn(&Settings);

const ROWS: [(&str, Row); 6] = [
    ("sequential", rows::sequential),
    ("random", rows::random),
    ("unpack", rows::unpack),
    ("change", rows::change),
    ("visible", rows::visible),
    ("memory", rows::memory),
];

struct Settings {
    clients: Vec<Client>,
    /// Runs of each client in each row.
    runs: usize,
    /// A client is not run again once it has spent this long on a row. Some of rclone's runs take minutes.
    client_time: Duration,
    /// The file that is read in sequence or changed. The benchmark holds it in memory.
    file_bytes: usize,
    /// The file of the random reads. It repeats the other file's content, so the server stores only that much.
    /// Its chunk list must fit into one frame, which holds about 30 GiB.
    large_bytes: usize,
    reads: usize,
    unpacked_files: usize,
    space_files: usize,
    opened_files: usize,
}

impl Settings {
    fn new(clients: Vec<Client>) -> Self {
        let setting = |name: &str, default: u64| {
            let value = number(name, default) as usize;
            assert!(value > 0, "{name} must be at least 1");
            value
        };
        let settings = Self {
            clients,
            runs: setting("HOLDFAST_BENCH_RUNS", 3),
            client_time: Duration::from_secs(setting("HOLDFAST_BENCH_CLIENT_SECONDS", 30) as u64),
            file_bytes: setting("HOLDFAST_BENCH_FILE_MIB", 1024) * MIB,
            large_bytes: setting("HOLDFAST_BENCH_LARGE_MIB", 10_240) * MIB,
            reads: setting("HOLDFAST_BENCH_READS", 200),
            unpacked_files: setting("HOLDFAST_BENCH_UNPACKED", 10_000),
            space_files: setting("HOLDFAST_BENCH_FILES", 1_000_000),
            opened_files: setting("HOLDFAST_BENCH_OPENED", 10_000),
        };
        assert!(
            settings.opened_files <= settings.space_files,
            "HOLDFAST_BENCH_OPENED must not exceed HOLDFAST_BENCH_FILES"
        );
        settings
    }
}

/// The items whose names are among the arguments, or all of them if none is.
fn select<T: Copy>(all: &[T], name: impl Fn(T) -> &'static str, arguments: &[String]) -> Vec<T> {
    let is_named = |item: &T| arguments.iter().any(|argument| argument == name(*item));
    let named: Vec<T> = all.iter().copied().filter(is_named).collect();
    if named.is_empty() { all.to_vec() } else { named }
}

fn main() {
    // Cargo adds `--bench`.
    let arguments: Vec<String> = std::env::args().skip(1).filter(|argument| argument != "--bench").collect();
    let names = [&ROWS.map(|(name, _)| name)[..], &Client::ALL.map(Client::name)[..]].concat();
    if let Some(unknown) = arguments.iter().find(|argument| !names.contains(&argument.as_str())) {
        eprintln!("{unknown} is not a row or a client. Choose from: {}", names.join(", "));
        std::process::exit(2);
    }
    if !can("mounting with FUSE", || {
        File::options().read(true).write(true).open("/dev/fuse").is_ok() && succeeds("fusermount3", &["-V"])
    }) {
        return;
    }
    let settings = Settings::new(select(&Client::ALL, Client::name, &arguments));
    println!("hf: {}", holdfast_e2e::devices::hf().display());
    if settings.clients != [Client::Hf] {
        println!("rclone: {}. rclone-0s adds --vfs-write-back 0s", client::rclone_version());
    }
    if !client::drop_page_cache() {
        println!("The page cache cannot be dropped without root, so the server may read from memory");
    }
    for (name, row) in select(&ROWS, |(name, _)| name, &arguments) {
        println!("\n{name}");
        let start = Instant::now();
        row(&settings);
        println!("  the row took {:.0} s", start.elapsed().as_secs_f64());
    }
}
