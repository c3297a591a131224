//! Readiness after a restart, the shutdown delay, and rolling restarts under load.

use super::{Node, start_all};
use crate::common::{
    Client, SOON,
    client::{exchange, fetch},
    eventually, free_address,
    network::{Fate, relay},
    noise,
};
use std::{
    io::{Read, Write},
    net::TcpStream,
    process::Command,
    sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    thread,
    time::{Duration, Instant},
};

const PROBE_PACE: Duration = Duration::from_millis(200);

/// The status and the body of `/health/ready`, if the host answers.
fn probe(metrics: &str) -> Option<(u16, String)> {
    let head = b"GET /health/ready HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n";
    exchange(metrics, head, b"", false).ok().map(|answer| (answer.status, answer.text()))
}

impl Node {
    fn terminate(&self) {
        let id = self.process.as_ref().expect("it runs").id();
        assert!(Command::new("kill").arg(id.to_string()).status().expect("kill runs").success());
    }

    fn until_stopped(&mut self) {
        let process = self.process.as_mut().expect("it was started");
        eventually("the host stops", || process.try_wait().expect("its state").is_some());
        assert!(process.wait().expect("its status").success(), "{}", self.read("log"));
    }

    fn is_unready_for(&self, reason: &str) -> bool {
        probe(&self.variables["METRICS"]).is_some_and(|(status, body)| status == 503 && body.contains(reason))
    }
}

#[test]
fn a_gateway_announces_its_public_sync_address_and_serves_during_the_shutdown_delay() {
    let root = tempfile::tempdir().unwrap();
    let mut node = Node::cluster(root.path(), 1, 1).remove(0);
    let disks: Vec<String> = (0..6).map(|disk| format!("{}/disks/{disk}", node.dir.display())).collect();
    node.variables.extend([
        ("DEVICES", disks.join(",")),
        ("LOG", "info".into()),
        ("SHUTDOWN_DELAY", "11m".into()),
        ("PUBLIC_SYNC_ADDRESS", "sync.example.com".into()),
    ]);
    let checked = node.command(&["config", "check", "--env"]).output().unwrap();
    let error = String::from_utf8_lossy(&checked.stderr);
    assert!(error.contains("use 0s to 10m") && error.contains("is not HOST:PORT"), "{error}");

    node.variables.insert("SHUTDOWN_DELAY", "10m".into());
    node.variables.insert("PUBLIC_SYNC_ADDRESS", "sync.example.com:443".into());
    node.start();
    node.until(Node::is_ready);
    let endpoint = fetch(&node.variables["WEB"], "/api/v1/sync");
    assert!(endpoint.contains("\"sync.example.com:443\""), "{endpoint}");

    node.terminate();
    node.until_logged("a second signal skips it");
    assert!(node.is_unready_for("shutting_down"));
    node.client().create_bucket("late");
    node.client().put("/late/key", &noise(1, 100_000));
    let mut kept = TcpStream::connect(&node.variables["S3"]).unwrap();
    kept.set_read_timeout(Some(SOON)).unwrap();
    kept.write_all(b"GET / HTTP/1.1\r\nhost: localhost\r\n\r\n").unwrap();
    let mut answer = String::new();
    kept.read_to_string(&mut answer).unwrap();
    assert!(answer.contains("connection: close"), "{answer}");
    node.terminate();
    node.until_stopped();
}

#[test]
fn a_host_that_its_peers_cannot_reach_stays_unready() {
    let root = tempfile::tempdir().unwrap();
    let mut nodes = Node::cluster(root.path(), 4, 3);
    start_all(&mut nodes);
    // A member, then a host without the role meta.
    for (number, reason) in [(2, "has not caught up"), (3, "cannot reach this host")] {
        let node = &mut nodes[number];
        node.terminate();
        node.until_stopped();
        thread::park_timeout(Duration::from_secs(2));
        // As with a stale DNS record, the others keep calling an address at which nothing listens.
        let (old, new) = (node.variables["LISTEN"].clone(), free_address());
        node.variables.extend([("ADVERTISE", old.clone()), ("LISTEN", new.clone())]);
        node.start();
        node.until(|node| node.is_unready_for(reason));
        let began = Instant::now();
        while began.elapsed() < Duration::from_secs(3) {
            assert!(!node.is_ready(), "{}", node.read("log"));
            thread::park_timeout(PROBE_PACE);
        }
        assert!(nodes[0].is_ready() && nodes[1].is_ready(), "the other hosts stay ready");
        relay(&old, &new, u64::MAX, Fate::Breaks);
        nodes[number].until(Node::is_ready);
    }
}

/// A host as the load balancer sees it.
struct Backend {
    client: Client,
    metrics: String,
    is_ready: AtomicBool,
}

/// Ends the load when it is dropped, also in a panic.
struct EndsLoad<'a>(&'a AtomicBool);

impl Drop for EndsLoad<'_> {
    fn drop(&mut self) {
        self.0.store(true, Relaxed);
    }
}

#[test]
fn a_rolling_restart_that_waits_for_readiness_fails_no_request() {
    let root = tempfile::tempdir().unwrap();
    let mut nodes = Node::cluster(root.path(), 3, 3);
    for node in &mut nodes {
        node.variables.extend([("SHUTDOWN_DELAY", "3s".into()), ("LOG", "info".into())]);
    }
    start_all(&mut nodes);
    nodes[0].client().create_bucket("load");
    let backend = |node: &Node| Backend {
        client: node.client(),
        metrics: node.variables["METRICS"].clone(),
        is_ready: AtomicBool::new(true),
    };
    let backends: Vec<Backend> = nodes.iter().map(backend).collect();
    let (done, turn) = (AtomicBool::new(false), AtomicU64::new(0));
    let pick = || {
        let ready: Vec<&Backend> = backends.iter().filter(|backend| backend.is_ready.load(Relaxed)).collect();
        assert!(!ready.is_empty(), "no gateway is ready");
        ready[turn.fetch_add(1, Relaxed) as usize % ready.len()].client.clone()
    };
    let mut handovers = 0;
    thread::scope(|scope| {
        let (_ends_load, done, pick) = (EndsLoad(&done), &done, &pick);
        for backend in &backends {
            scope.spawn(move || {
                while !done.load(Relaxed) {
                    let is_ready = probe(&backend.metrics).is_some_and(|(status, _)| status == 200);
                    backend.is_ready.store(is_ready, Relaxed);
                    thread::park_timeout(PROBE_PACE);
                }
            });
        }
        for worker in 0..2 {
            // The client does not retry, and panics if a request fails.
            scope.spawn(move || {
                for number in (0..u64::MAX).take_while(|_| !done.load(Relaxed)) {
                    let (path, body) = (format!("/load/{worker}-{number}"), noise(number, 100_000));
                    pick().put(&path, &body);
                    assert!(pick().get(&path) == body, "{path}");
                }
            });
        }
        for node in &mut nodes {
            node.terminate();
            node.until_stopped();
            handovers += node.read("log").matches("handed over the metadata leadership").count();
            node.start();
            node.until(Node::is_ready);
        }
    });
    assert!(turn.load(Relaxed) > 10, "there was load");
    assert!(handovers > 0, "the leader has handed over");
}
