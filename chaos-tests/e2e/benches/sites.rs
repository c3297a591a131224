//! Measures a standby's lag and its promotion for one and ten million files, and the way back after 5 % of the data changed.
//!
//! `HOLDFAST_BENCH_FILES` changes the larger number. The arguments `promotion` and `way-back` choose one part.

use holdfast_e2e::{
    Server,
    backup::{self, Offsite, Standby},
    door::{Door, call},
    noise,
};
use holdfast_proto::sync::{Commit, MakeSpace, NameChange, Put, call::Call, name_change::Change};
use std::{
    fs,
    path::Path,
    sync::atomic::{AtomicU64, Ordering},
    thread,
    time::{Duration, Instant},
};

const LAYOUT: [&str; 4] = ["--ec", "2+1", "--devices", "3"];

/// Files in one commit, and commits that are on their way at once.
const BATCH: u64 = 500;
const COMMITS: usize = 8;

/// The load under which the lag is measured: clients that write without a pause.
const WRITERS: u64 = 8;
const WRITE_BYTES: usize = 16 << 10;
const LOAD_FOR: Duration = Duration::from_secs(60);

const OBJECTS: u64 = 200;
const OBJECT_BYTES: usize = 5 << 20;

fn wait_until(mut is_done: impl FnMut() -> bool) {
    let began = Instant::now();
    while !is_done() {
        assert!(began.elapsed() < Duration::from_secs(3600), "no progress for an hour");
        thread::park_timeout(Duration::from_millis(200));
    }
}

/// Adds empty files, in directories of a thousand.
fn fill(door: &Door, files: u64) {
    let next = AtomicU64::new(0);
    tokio::runtime::Runtime::new().expect("a runtime").block_on(async {
        let connection = door.signed_in("alice").await;
        let make = MakeSpace { name: "many".into(), versions: 1, ..MakeSpace::default() };
        call(&connection, Call::MakeSpace(make)).await.expect("it is made");
        let commit_all = async || {
            while let from = next.fetch_add(BATCH, Ordering::Relaxed)
                && from < files
            {
                let put = |number: u64| {
                    let path = format!("{:06}/{:03}", number / 1000, number % 1000).into_bytes();
                    NameChange { change: Some(Change::Put(Put { path, ..Put::default() })), within: None }
                };
                let changes = (from..files.min(from + BATCH)).map(put).collect();
                call(&connection, Call::Commit(Commit { space: "many".into(), changes, more: false }))
                    .await
                    .expect("it is committed");
            }
        };
        futures::future::join_all((0..COMMITS).map(|_| commit_all())).await;
    });
}

/// The PUTs a second, and the highest lag in seconds.
fn lag_under_load(server: &Server, standby: &Standby) -> (f64, f64) {
    let (began, puts, client) = (Instant::now(), &AtomicU64::new(0), &server.client());
    client.create_bucket("load");
    thread::scope(|scope| {
        for _ in 0..WRITERS {
            scope.spawn(move || {
                let mut connection = client.connect().expect("a connection");
                while began.elapsed() < LOAD_FOR {
                    let number = puts.fetch_add(1, Ordering::Relaxed);
                    let answer = connection.request(
                        "PUT",
                        &format!("/load/{number}"),
                        &[],
                        &noise(number, WRITE_BYTES),
                    );
                    assert_eq!(answer.expect("an answer").status, 200);
                }
            });
        }
        let mut highest = 0f64;
        wait_until(|| {
            highest = highest.max(standby.metric("holdfast_standby_lag_seconds"));
            began.elapsed() > LOAD_FOR
        });
        (puts.load(Ordering::Relaxed) as f64 / LOAD_FOR.as_secs_f64(), highest)
    })
}

/// The processor seconds of the child processes that have ended.
fn children_cpu_s() -> f64 {
    let text = fs::read_to_string("/proc/self/stat").expect("the process's figures");
    let fields = text.rsplit(") ").next().unwrap_or_default().split(' ');
    fields.skip(13).take(2).map(|ticks| ticks.parse::<f64>().expect("a number")).sum::<f64>() / 100.0
}

fn offsite_of(server: &Server, dir: &Path) -> Offsite {
    let (target, key) = (dir.join("target"), dir.join("key"));
    backup::order(server, &["enable", "--dir", &target.display().to_string()]);
    backup::order(server, &["set", "--drill-every", "off"]);
    fs::copy(server.data.join("recovery.key"), &key).expect("a recovery key");
    Offsite { url: target.display().to_string(), key }
}

/// Prints a row, and returns the seconds of the promotion.
fn promotion(files: u64) -> f64 {
    let (door, dir) = (Door::open(&["alice"]), tempfile::tempdir().expect("a temporary directory"));
    fill(&door, files);
    let (offsite, new) = (offsite_of(&door.server, dir.path()), dir.path().join("new"));
    backup::order(&door.server, &["wait", "--timeout", "1h"]);
    let (began, standby) = (Instant::now(), offsite.follow(&new, &[]));
    wait_until(|| standby.readiness()["ready"] == true);
    let (loaded_s, status) = (began.elapsed().as_secs_f64(), backup::wait(&door.server));
    wait_until(|| standby.has(&status));
    let (rate, lag_s) = lag_under_load(&door.server, &standby);
    let status = backup::order(&door.server, &["hand-over"]);
    wait_until(|| standby.has(&status));
    drop(standby);
    // The other site would not share the cores.
    door.server.kill();

    let (began, cpu_before) = (Instant::now(), children_cpu_s());
    assert!(offsite.recover(&new, &[]).contains("used for 1 of 1"));
    let (promoted_s, cpu_s) = (began.elapsed().as_secs_f64(), children_cpu_s() - cpu_before);
    let server = Server::start(&new, &LAYOUT);
    wait_until(|| server.client().request("PUT", "/load/new", &[], &noise(0, WRITE_BYTES)).status == 200);
    let written_s = began.elapsed().as_secs_f64();
    println!(
        "| {files} | {loaded_s:.0} s | {rate:.0} | {lag_s:.0} s | {promoted_s:.2} s | {cpu_s:.2} s | {written_s:.1} s |"
    );
    promoted_s
}

fn way_back() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [home, away] = ["home", "away"].map(|name| dir.path().join(name));
    let put = |server: &Server, number: u64, seed: u64| {
        server.client().put(&format!("/box/{number}"), &noise(seed, OBJECT_BYTES))
    };
    let move_to = |server: Server, offsite: &Offsite, data: &Path, args: &[&str]| {
        backup::order(&server, &["hand-over"]);
        offsite.recover(data, args);
        server.kill();
        let server = Server::start(data, &LAYOUT);
        wait_until(|| backup::status(&server)["refill"].is_null());
        (server.metric("holdfast_backup_fetched_bytes_total"), server)
    };
    let server = Server::start(&home, &LAYOUT);
    server.client().create_bucket("box");
    (0..OBJECTS).for_each(|number| put(&server, number, number));
    let offsite = offsite_of(&server, dir.path());
    let (there, server) = move_to(server, &offsite, &away, &[]);
    let is_changed = |number: &u64| number.is_multiple_of(20);
    (0..OBJECTS).filter(is_changed).for_each(|number| put(&server, number, OBJECTS + number));
    let (back, server) = move_to(server, &offsite, &home, &["--keep-disks"]);
    fs::rename(&offsite.url, dir.path().join("gone")).expect("a move");
    for number in 0..OBJECTS {
        let seed = if is_changed(&number) { OBJECTS + number } else { number };
        assert!(
            server.client().get(&format!("/box/{number}")) == noise(seed, OBJECT_BYTES),
            "object {number} is wrong"
        );
    }
    let [there, back] = [there, back].map(|bytes| 100.0 * bytes / (OBJECTS as f64 * OBJECT_BYTES as f64));
    println!(
        "Downloaded, of the data: {there:.1} % onto empty disks, and {back:.1} % on the way back (target: 10 %)"
    );
}

fn main() {
    let chosen = Vec::from_iter(std::env::args().skip(1).filter(|argument| !argument.starts_with('-')));
    let is_chosen = |part: &str| chosen.is_empty() || chosen.iter().any(|name| name == part);
    if is_chosen("way-back") {
        way_back();
    }
    if is_chosen("promotion") {
        let files = std::env::var("HOLDFAST_BENCH_FILES")
            .ok()
            .and_then(|files| files.parse().ok())
            .unwrap_or(10_000_000);
        println!(
            "| Files | First load | PUTs a second | Highest lag | Promotion | Its CPU time | Until the first write |"
        );
        let [few, many] = [files / 10, files].map(promotion);
        println!("Ten times the files take {:.2} times as long to promote (target: 2)", many / few);
    }
}
