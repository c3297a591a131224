//! Listing a bucket of very many keys: a million, or as many as `HOLDFAST_BENCH_KEYS` says.
//!
//! They are files of nothing in directories of a thousand, put there by the sync door, many to a commit.

use holdfast_e2e as common;

use common::door::{Door, call};
use holdfast_client_link::Connection;
use holdfast_proto::sync::{Commit, MakeSpace, NameChange, Put, call::Call as Asked, name_change::Change};
use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Instant,
};

const DIRECTORY: u64 = 1000;

/// Changes in one commit, and commits that are on their way at once.
const BATCH: u64 = 500;
const COMMITS: usize = 8;

/// Pages that are timed, each from somewhere else.
const PAGES: u64 = 2000;

fn key(number: u64) -> String {
    format!("{:06}/{:03}", number / DIRECTORY, number % DIRECTORY)
}

async fn fill(connection: &Connection, next: &AtomicU64, keys: u64) {
    loop {
        let from = next.fetch_add(BATCH, Ordering::Relaxed);
        if from >= keys {
            return;
        }
        let put = |number| NameChange {
            change: Some(Change::Put(Put { path: key(number).into_bytes(), ..Put::default() })),
            within: None,
        };
        let changes = (from..keys.min(from + BATCH)).map(put).collect();
        let commit = Commit { space: "many".into(), changes, more: false };
        call(connection, Asked::Commit(commit)).await.expect("it is committed");
    }
}

/// Waits until the server has sorted away what it was filled with: that takes whole cores, and is not what is measured.
fn rest(door: &Door) {
    let pid = door.server.pid();
    let second = std::time::Duration::from_secs(1);
    let (begun, mut quiet) = (Instant::now(), 0);
    while quiet < 5 && begun.elapsed() < 600 * second {
        let before = common::cpu_s(pid);
        std::thread::park_timeout(second);
        quiet = if common::cpu_s(pid) - before < 0.2 { quiet + 1 } else { 0 };
    }
}

/// Lists pages from all over the bucket; how many keys, or prefixes, a second.
fn list(door: &Door, keys: u64, delimiter: &str) -> f64 {
    let mut connection = door.server.client().connect().expect("a connection");
    let (begun, mut count) = (Instant::now(), 0);
    for page in 0..PAGES {
        let after = key(page * 7_919_999 % keys);
        let query = [("delimiter", delimiter), ("list-type", "2"), ("start-after", after.as_str())];
        let query = if delimiter.is_empty() { &query[1..] } else { &query[..] };
        let answer = connection.request("GET", "/many", query, b"").expect("an answer");
        assert_eq!(answer.status, 200);
        let item = if delimiter.is_empty() { "<Contents>" } else { "<CommonPrefixes>" };
        count += answer.text().matches(item).count();
    }
    count as f64 / begun.elapsed().as_secs_f64()
}

fn main() {
    let keys = std::env::var("HOLDFAST_BENCH_KEYS").ok().and_then(|keys| keys.parse().ok());
    let keys = keys.unwrap_or(1_000_000);
    let door = Door::open(&["alice"]);
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let begun = Instant::now();
    runtime.block_on(async {
        let connection = door.signed_in("alice").await;
        let make = MakeSpace { name: "many".into(), versions: 1, ..MakeSpace::default() };
        call(&connection, Asked::MakeSpace(make)).await.expect("it is made");
        let next = AtomicU64::new(0);
        futures::future::join_all((0..COMMITS).map(|_| fill(&connection, &next, keys))).await;
    });
    println!("{keys} keys, {:.0} a second", keys as f64 / begun.elapsed().as_secs_f64());
    println!("{:<58} {:>10} {:>9}", "", "measured", "budget");
    println!("{:<58} {:>10.0} {:>9}", "LIST, flat, while it is sorted", list(&door, keys, ""), "-");
    rest(&door);
    println!("{:<58} {:>10.0} {:>9}", "LIST, flat: keys a second", list(&door, keys, ""), 100_000);
    println!("{:<58} {:>10.0} {:>9}", "LIST, by directory: prefixes a second", list(&door, keys, "/"), "-");
}
