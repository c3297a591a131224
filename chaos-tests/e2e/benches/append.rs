//! Appends 4 KiB at a time to an object of 1 MiB and to one of 10 GiB, in turn, in an unversioned and a versioned bucket.
//!
//! `HOLDFAST_BENCH_APPEND_GIB` and `HOLDFAST_BENCH_APPENDS` change the size and the number of appends.

use holdfast_e2e::{
    Client, Server, cpu_s, noise,
    random::{self, Rng},
};
use std::time::Instant;

const MIB: usize = 1 << 20;
const APPENDED: usize = 4096;

/// The appends at the start and at the end that are compared.
const WINDOW: usize = 500;

/// Uploads different bytes in every part, so that the object has as many chunks as a real one.
fn upload(client: &Client, path: &str, bytes: usize) {
    const PART: usize = 64 * MIB;
    let id = client.request("POST", path, &[("uploads", "")], b"").elements("UploadId").remove(0);
    let part = |number: usize| {
        let (body, number) = (noise(number as u64, PART), number.to_string());
        let sent = client.request("PUT", path, &[("partNumber", &number), ("uploadId", &id)], &body);
        format!("<Part><PartNumber>{number}</PartNumber><ETag>{}</ETag></Part>", sent.headers["etag"])
    };
    let parts: String = (1..=bytes / PART).map(part).collect();
    let list = format!("<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>");
    assert_eq!(client.request("POST", path, &[("uploadId", &id)], list.as_bytes()).status, 200);
}

/// The costs of each append to one object, in milliseconds.
#[derive(Default)]
struct Costs {
    wall: Vec<f64>,
    cpu: Vec<f64>,
}

fn measure(server: &Server, objects: [(String, usize); 2], appends: usize, seeds: &mut Rng) -> [Costs; 2] {
    let (client, mut costs) = (server.client(), [Costs::default(), Costs::default()]);
    for done in 0..appends {
        for ((path, bytes), costs) in objects.iter().zip(&mut costs) {
            let body = noise(seeds.bits(), APPENDED);
            let (cpu, began) = (cpu_s(server.pid()), Instant::now());
            let answer = client.append(path, bytes + done * APPENDED, &[], &body);
            costs.wall.push(began.elapsed().as_secs_f64() * 1e3);
            costs.cpu.push((cpu_s(server.pid()) - cpu) * 1e3);
            assert_eq!(answer.status, 200, "{}", answer.text());
        }
    }
    costs
}

fn main() {
    let large = random::number("HOLDFAST_BENCH_APPEND_GIB", 10) as usize * 1024 * MIB;
    let appends = (random::number("HOLDFAST_BENCH_APPENDS", 10_000) as usize).max(WINDOW);
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start(&dir.path().join("data"), &[]);
    let client = server.client();
    client.create_bucket("box");
    upload(&client, "/box/large", large);
    println!("{:<48} {:>8} {:>8} {:>6} {:>6}", "milliseconds", "1 MiB", "large", "ratio", "budget");
    // No append repeats another's bytes, which would not be stored again.
    let (mut large_bytes, mut seeds) = (large, Rng::new(1));
    for bucket in ["unversioned", "versioned"] {
        if bucket == "versioned" {
            let enable = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
            assert_eq!(client.request("PUT", "/box", &[("versioning", "")], enable).status, 200);
        }
        client.put(&format!("/box/{bucket}"), &noise(0, MIB));
        let objects = [(format!("/box/{bucket}"), MIB), ("/box/large".to_owned(), large_bytes)];
        let [small, large] = measure(&server, objects, appends, &mut seeds);
        large_bytes += appends * APPENDED;
        let row = |what: &str, small: &[f64], large: &[f64]| {
            let [small, large] = [small, large].map(|costs| costs.iter().sum::<f64>() / costs.len() as f64);
            println!(
                "{:<48} {small:>8.2} {large:>8.2} {:>6.2} {:>6}",
                format!("{bucket}, {what}"),
                large / small,
                2
            );
        };
        row("the first append", &small.wall[..1], &large.wall[..1]);
        for (name, range) in [("first", 0..WINDOW), ("last", appends - WINDOW..appends)] {
            row(
                &format!("mean of the {name} {WINDOW}"),
                &small.wall[range.clone()],
                &large.wall[range.clone()],
            );
            row(&format!("server CPU, {name} {WINDOW}"), &small.cpu[range.clone()], &large.cpu[range]);
        }
    }
}
