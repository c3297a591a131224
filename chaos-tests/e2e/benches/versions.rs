//! Deletes 10,000 and then 100,000 versions of one key, in both orders, while another bucket takes PUTs.
//!
//! `HOLDFAST_BENCH_VERSIONS` changes the larger number.

use holdfast_e2e::{Client, Server, cpu_s, random};
use std::{
    thread,
    time::{Duration, Instant},
};

/// Connections that write the versions.
const WRITERS: usize = 50;

/// Versions in one DeleteObjects request: the most that S3 allows.
const BATCH: usize = 1000;

/// The pause between the other bucket's PUTs.
const PAUSE: Duration = Duration::from_millis(20);

/// Writes the versions, and returns their ids, the newest first.
fn fill(client: &Client, count: usize) -> Vec<String> {
    client.create_bucket("many");
    let enable = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    assert_eq!(client.request("PUT", "/many", &[("versioning", "")], enable).status, 200);
    thread::scope(|scope| {
        for writer in 0..WRITERS {
            scope.spawn(move || {
                let mut connection = client.connect().expect("a connection");
                for _ in (writer..count).step_by(WRITERS) {
                    assert_eq!(
                        connection.request("PUT", "/many/key", &[], b"x").expect("an answer").status,
                        200
                    );
                }
            });
        }
    });
    let mut ids: Vec<String> = Vec::new();
    while ids.len() < count {
        let mut query = ids
            .last()
            .map_or(Vec::new(), |id| vec![("key-marker", "key"), ("version-id-marker", id.as_str())]);
        query.push(("versions", ""));
        let page = client.request("GET", "/many", &query, b"").elements("VersionId");
        assert!(!page.is_empty(), "only {} versions are listed", ids.len());
        ids.extend(page);
    }
    ids
}

fn delete(client: &Client, ids: &[String]) {
    let object = |id| format!("<Object><Key>key</Key><VersionId>{id}</VersionId></Object>");
    let body = format!("<Delete>{}</Delete>", ids.iter().map(object).collect::<String>());
    let answer = client.request("POST", "/many", &[("delete", "")], body.as_bytes());
    assert_eq!(answer.elements("Deleted").len(), ids.len(), "{}", answer.text());
}

/// The server's CPU microseconds for each deleted version, and the other bucket's p99 in milliseconds.
fn measure(count: usize, oldest_first: bool) -> (f64, f64) {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start(&dir.path().join("data"), &[]);
    let client = server.client();
    client.create_bucket("other");
    let mut ids = fill(&client, count);
    if oldest_first {
        ids.reverse();
    }
    let (before, mut waits) = (cpu_s(server.pid()), Vec::new());
    thread::scope(|scope| {
        let deleting = scope.spawn(|| ids.chunks(BATCH).for_each(|ids| delete(&client, ids)));
        while waits.is_empty() || !deleting.is_finished() {
            let began = Instant::now();
            client.put(&format!("/other/{}", waits.len()), b"x");
            waits.push(began.elapsed());
            thread::park_timeout(PAUSE);
        }
    });
    waits.sort();
    ((cpu_s(server.pid()) - before) * 1e6 / count as f64, waits[waits.len() * 99 / 100].as_secs_f64() * 1e3)
}

fn main() {
    let many = random::number("HOLDFAST_BENCH_VERSIONS", 100_000) as usize;
    println!("{:<58} {:>10} {:>9}", "", "measured", "budget");
    for (order, oldest_first) in [("newest first", false), ("oldest first", true)] {
        let row =
            |what: &str, value: f64, budget: &str| println!("{order}, {what:<44} {value:>10.2} {budget:>9}");
        let [small, large] = [many / 10, many].map(|count| {
            let (cpu_us, p99_ms) = measure(count, oldest_first);
            row(&format!("{count}: CPU microseconds a version"), cpu_us, "-");
            row(&format!("{count}: another bucket's PUT, p99 in ms"), p99_ms, "200");
            cpu_us
        });
        row("growth of the cost of a version", large / small, "1.5");
    }
}
