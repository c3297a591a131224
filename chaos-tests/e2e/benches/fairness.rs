//! One user's latencies before and while another sends all the heavy requests that a server in a cgroup of 1 GiB allows.
//! It needs permission to create a cgroup, which root has.

#[path = "../tests/web/client.rs"]
#[allow(dead_code)]
mod client;

use client::{Web, ok, url};
use holdfast_e2e::{Client, cgroup::Cgroup, devices::World, memory_mib, noise};
use serde_json::json;
use std::{
    fs,
    io::{self, Read, Write},
    net::TcpStream,
    process::Command,
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
    thread,
    time::{Duration, Instant},
};

/// The defaults of a host with 1 GiB. The test servers would otherwise have fixed budgets.
const OPTIONS: &[&str] = &["--upload-memory", "128MiB", "--download-memory", "128MiB"];

const MEASURE_FOR: Duration = Duration::from_secs(15);

/// Clients of each kind of heavy request.
const CLIENTS: usize = 16;

/// Clients that never read their answer. Together, those would exceed the memory.
const UNREAD: usize = 700;

/// Starts a server inside the group, on half of the cores. The clients stay outside, on the other half.
fn start_in(cgroup: &Cgroup) -> World {
    let cores = thread::available_parallelism().map_or(1, usize::from);
    assert!(cores >= 2, "the server and its clients need a core each");
    let pin = |first: usize, last: usize| run_on_this_thread("taskset", &["-pc", &format!("{first}-{last}")]);
    pin(0, cores / 2 - 1);
    let world = cgroup.inside(|| World::with(OPTIONS));
    pin(cores / 2, cores - 1);
    world
}

/// Runs a program that takes a thread's ID as its last argument.
fn run_on_this_thread(program: &str, arguments: &[&str]) {
    let thread = fs::read_link("/proc/thread-self").expect("the thread's directory");
    let output =
        Command::new(program).args(arguments).args(thread.file_name()).output().expect("it is installed");
    assert!(output.status.success(), "{program}: {}", String::from_utf8_lossy(&output.stderr));
}

/// Sends a request and discards the response. Returns whether it succeeded.
fn send(address: &str, head: &str, body: &[u8]) -> io::Result<bool> {
    let mut socket = TcpStream::connect(address)?;
    socket.write_all(head.as_bytes())?;
    socket.write_all(body)?;
    let (mut status, mut buffer) = ([0; 10], vec![0; 256 << 10]);
    socket.read_exact(&mut status)?;
    while socket.read(&mut buffer)? > 0 {}
    Ok(status == *b"HTTP/1.1 2")
}

/// A grey progressive JPEG of four components: a small file that takes much memory to decode.
fn progressive_jpeg(side: u16) -> Vec<u8> {
    let segment = |marker: u8, data: &[u8]| [&[0xFF, marker, 0, data.len() as u8 + 2][..], data].concat();
    let [high, low] = side.to_be_bytes();
    [
        vec![0xFF, 0xD8],
        segment(0xDB, &[&[0_u8][..], &[1; 64][..]].concat()),
        segment(0xC2, &[8, high, low, high, low, 4, 1, 0x11, 0, 2, 0x11, 0, 3, 0x11, 0, 4, 0x11, 0]),
        segment(0xC4, &[&[0_u8, 1][..], &[0; 16][..]].concat()),
        segment(0xDA, &[4, 1, 0, 2, 0, 3, 0, 4, 0, 0, 0, 0]),
        vec![0; usize::from(side / 8).pow(2) / 2 + 1],
        vec![0xFF, 0xD9],
    ]
    .concat()
}

/// The median and the 95th percentile of each probe, in milliseconds. The probes take turns.
fn measure(probes: &[(&str, &dyn Fn()); 3]) -> [[f64; 2]; 3] {
    let (start, mut times) = (Instant::now(), [Vec::new(), Vec::new(), Vec::new()]);
    while start.elapsed() < MEASURE_FOR {
        for ((_, probe), times) in probes.iter().zip(&mut times) {
            let begun = Instant::now();
            probe();
            times.push(begun.elapsed());
            thread::sleep(Duration::from_millis(20));
        }
    }
    times.map(|mut times: Vec<Duration>| {
        times.sort();
        [50, 95].map(|percent: usize| times[times.len() * percent / 100].as_secs_f64() * 1000.0)
    })
}

fn main() {
    let cgroup = Cgroup::with_memory(1 << 30);
    let world = start_in(&cgroup);
    let server = world.server.as_ref().expect("it runs");
    let (alice, bob) = (Web::alice(&world), Web::new_user(&world, "bob"));
    // Repeated sign-ins end a user's oldest sessions, so they need a user of their own.
    Web::new_user(&world, "carol");
    ok(bob.json("POST", "/spaces", json!({ "name": "quiet" })));
    for number in 0..200 {
        alice.put("docs", &format!("many/file-{number}"), b"x");
        bob.put("quiet", &format!("file-{number}"), b"x");
    }
    let comment = json!({ "space": "docs", "path": "many/file-0", "text": "\u{1F600}".repeat(4000) });
    (0..100).for_each(|_| drop(ok(alice.json("POST", "/comments", comment.clone()))));
    let large = noise(1, 16 << 20);
    alice.put("docs", "large/file", &large);
    alice.put("docs", "fits.jpg", &progressive_jpeg(4400));
    alice.put("docs", "huge.jpg", &progressive_jpeg(8160));
    bob.put("quiet", "object", &noise(2, 256 << 10));
    let key = ok(bob.send("POST", "/account/keys", b""));
    let text = |name: &str| key[name].as_str().expect("a key");
    let s3 = Client::with_keys(&server.s3, text("access_key"), text("secret_key"));
    let (list, sign_in, get) = (
        || drop(bob.names("quiet", "")),
        || drop(Web::sign_in(&bob.address, "carol")),
        || drop(s3.get("/quiet/object")),
    );
    let probes: [(&str, &dyn Fn()); 3] = [("listing", &list), ("sign-in", &sign_in), ("S3 GET", &get)];
    let before = measure(&probes);

    let dav = alice.program("alice");
    let at = |route: &str, name: &str, value: &str| {
        url(&format!("/api/v1{route}"), &[("space", "docs"), (name, value)])
    };
    let link = json!({ "space": "docs", "path": "large", "password": "a link's password" }).to_string();
    let heavy: [(&Web, &str, String, &[u8]); 9] = [
        (&alice, "GET", at("/thumbnail", "path", "fits.jpg"), b""),
        (&alice, "GET", at("/thumbnail", "path", "huge.jpg"), b""),
        (&alice, "GET", at("/search", "q", "missing"), b""),
        (&alice, "GET", at("/files", "path", "many"), b""),
        (&alice, "GET", at("/zip", "path", "large"), b""),
        (&alice, "GET", at("/content", "path", "large/file"), b""),
        (&alice, "POST", "/api/v1/links".to_owned(), link.as_bytes()),
        (&dav, "PROPFIND", "/dav/docs/many/".to_owned(), b""),
        (&dav, "PUT", "/dav/docs/upload".to_owned(), &large),
    ];
    let (stop, deadline) = (AtomicBool::new(false), Instant::now() + 3 * MEASURE_FOR);
    let served = AtomicU64::new(0);
    let during = thread::scope(|scope| {
        let spaces = vec![b' '; (1 << 20) - 1];
        let unfinished: Vec<TcpStream> = (0..400)
            .map(|_| {
                let mut socket = TcpStream::connect(&alice.address).expect("a connection");
                let head = alice.head("POST", "/api/v1/files/folder", 1 << 20);
                socket.write_all(head.as_bytes()).expect("the head is sent");
                socket.set_nonblocking(true).expect("a socket option");
                // The server does not read a body that waits for its budget.
                let _sent = socket.write_all(&spaces);
                socket
            })
            .collect();
        // Each answer has 1.6 MB, and is never read.
        let comments = alice.head("GET", &at("/comments", "path", "many/file-0"), 0);
        let unread: Vec<TcpStream> = (0..UNREAD)
            .map(|_| {
                let mut socket = TcpStream::connect(&alice.address).expect("a connection");
                socket.write_all(comments.as_bytes()).expect("the request is sent");
                socket
            })
            .collect();
        for (web, method, target, body) in heavy.iter().flat_map(|request| [request; CLIENTS]) {
            let (stop, served) = (&stop, &served);
            scope.spawn(move || {
                // On another machine, these clients would not delay the probes.
                run_on_this_thread("renice", &["-n", "19", "-p"]);
                let head = web.head(method, target, body.len());
                while !stop.load(Ordering::Relaxed) && Instant::now() < deadline {
                    match send(&web.address, &head, body) {
                        Ok(true) => drop(served.fetch_add(1, Ordering::Relaxed)),
                        Ok(false) | Err(_) => thread::sleep(Duration::from_secs(1)),
                    }
                }
            });
        }
        // The unfinished requests hold the user's share of memory, so they end before the decoding is measured.
        thread::sleep(Duration::from_secs(3));
        drop(unfinished);
        let during = measure(&probes);
        stop.store(true, Ordering::Relaxed);
        drop(unread);
        during
    });

    println!("{:<10} {:>26} {:>26}", "ms", "median before/during/ratio", "p95 before/during/ratio");
    for (((name, _), before), during) in probes.iter().zip(before).zip(during) {
        let column =
            |at: usize| format!("{:>8.1} {:>8.1} {:>8.1}", before[at], during[at], during[at] / before[at]);
        println!("{name:<10} {} {}", column(0), column(1));
    }
    println!("heavy requests served: {}", served.into_inner());
    println!("goal: ratios of at most 3; peak memory: {:.0} MiB of 1024", memory_mib(server.pid(), "VmHWM"));
}
