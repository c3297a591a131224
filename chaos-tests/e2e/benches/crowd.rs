//! 10,000 S3 uploads of 1.1 MB at once, each spread over three minutes, beside another user's HEADs and listings.
//! `HOLDFAST_BENCH_UPLOADS` changes their number. It needs 25 GB of temporary space, and 16,000 open files.

use holdfast_e2e::{Server, cpu_s, memory_mib, noise, random};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::{
    io,
    net::SocketAddr,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpSocket,
    task::JoinSet,
    time::interval_at,
};

const PIECES: u32 = 20;
const PIECE_BYTES: usize = 55_000;
const DURATION: Duration = Duration::from_secs(180);

/// Whether the upload was stored. Every piece has the upload's number, so that nothing is deduplicated.
async fn upload(to: SocketAddr, number: u32, start: Instant, content: Arc<Vec<u8>>) -> io::Result<bool> {
    let mut ticks = interval_at(start.into(), DURATION / PIECES);
    ticks.tick().await;
    let socket = TcpSocket::new_v4()?;
    socket.bind(([127, 0, 0, 2 + (number % 200) as u8], 0).into())?;
    let mut stream = socket.connect(to).await?;
    let head =
        format!("PUT /crowd/{number} HTTP/1.1\r\nhost: {to}\r\ncontent-length: {}\r\n\r\n", content.len());
    stream.write_all(head.as_bytes()).await?;
    for piece in content.chunks(PIECE_BYTES) {
        ticks.tick().await;
        stream.write_all(&[&number.to_le_bytes(), &piece[4..]].concat()).await?;
    }
    let mut status = [0; 12];
    stream.read_exact(&mut status).await.map(|_| &status == b"HTTP/1.1 200")
}

/// All have begun after half of the duration. Returns how many were stored.
#[tokio::main(flavor = "current_thread")]
async fn crowd(to: SocketAddr, count: u32) -> usize {
    let (content, now) = (Arc::new(noise(1, PIECES as usize * PIECE_BYTES)), Instant::now());
    let all =
        (0..count).map(|number| upload(to, number, now + DURATION / 2 * number / count, content.clone()));
    JoinSet::from_iter(all).join_all().await.into_iter().filter(|stored| matches!(stored, Ok(true))).count()
}

fn main() {
    let files = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: files.maximum, ..files }).expect("the limit is raised");
    let (dir, count) =
        (tempfile::tempdir().expect("a directory"), random::number("HOLDFAST_BENCH_UPLOADS", 10_000));
    let server = Server::start(&dir.path().join("data"), &[]);
    let (client, pid, to) = (server.client(), server.pid(), server.s3.parse().expect("an address"));
    assert_eq!(client.with_headers("PUT", "/crowd", &[("x-amz-acl", "public-read-write")], b"").status, 200);
    client.create_bucket("other");
    (0..200).for_each(|number| client.put(&format!("/other/{number}"), b"text"));
    let (idle_mib, cpu_before, started) = (memory_mib(pid, "VmRSS"), cpu_s(pid), Instant::now());
    let uploads = thread::spawn(move || crowd(to, count as u32));
    let mut probes = [("HEAD", "/other/7", Vec::new()), ("GET", "/other", Vec::new())];
    while !uploads.is_finished() {
        for (method, path, times) in &mut probes {
            let asked = Instant::now();
            assert_eq!(client.request(method, path, &[], b"").status, 200);
            times.push(asked.elapsed());
        }
        thread::park_timeout(Duration::from_millis(100));
    }
    let (stored, seconds) = (uploads.join().expect("no panic"), started.elapsed().as_secs());
    let (cpu, peak_mib) = (cpu_s(pid) - cpu_before, memory_mib(pid, "VmHWM"));
    println!(
        "{stored} of {count} stored in {seconds} s, {cpu:.0} s of CPU, memory from {idle_mib:.0} to at most {peak_mib:.0} MiB"
    );
    for (method, path, mut times) in probes {
        times.sort();
        println!(
            "{method} {path}: median {:.1?}, p99 {:.1?}",
            times[times.len() / 2],
            times[times.len() * 99 / 100]
        );
    }
    assert_eq!([stored, client.list("crowd", "").len()], [count as usize; 2]);
}
