//! Kills the mount and cuts its network at random while files are changed. Nothing that was acknowledged may be lost.
//!
//! A seed fixes the random choices but not the timing, so a failure may need several runs to come back.

mod workload;

use super::{
    harness::{Contents, MIB, Mount, assert_in_s3, contents, device_via, has_fuse},
    proxy::{Direction, Proxy},
};
use crate::common::{devices::World, eventually, network::Network, noise, random::Rng};
use rustix::process::{Pid, Signal, kill_process};
use std::{
    os::unix::process::ExitStatusExt,
    sync::{
        Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::{Duration, Instant},
};
use workload::Workload;

/// A little more than the interval at which an offline mount tries the server.
const RECONNECT_MS: usize = 2500;

/// The events that a failed run prints.
const LOG_TAIL: usize = 500;

#[test]
fn acknowledged_changes_survive_kills_and_network_cuts() {
    if has_fuse() {
        run(1, 3);
        run(2, 3);
    }
}

pub fn run(seed: u64, kills: usize) {
    let (log, mut rng) = (Log { seed, events: Mutex::default() }, Rng::new(seed));
    let world = World::new();
    let link = if seed.is_multiple_of(4) {
        Link::Quic(Network::to(&world.sync))
    } else {
        Link::Tcp(Proxy::to(&world.sync))
    };
    let laptop = match &link {
        Link::Quic(network) => device_via(&world, "alice", "laptop", &network.address, "quic"),
        Link::Tcp(proxy) => device_via(&world, "alice", "laptop", &proxy.address, "tcp"),
    };
    laptop.run(&["spaces", "create", "docs"]);
    let mut found = Contents::new();
    // A file of more than 4 MiB is not downloaded when it is changed.
    for (name, length) in [("large", 5 * MIB), ("small", 100_000)] {
        let bytes = noise(rng.bits(), length);
        world.client().put(&format!("/docs/{name}"), &bytes);
        found.insert(name.to_owned(), Some(bytes));
    }
    let mut mount = Mount::at(&laptop, "cloud");
    let mut process = mount.start_in_foreground(&["docs"]);
    assert_eq!(mount.names(""), ["large", "small"]);

    for _ in 0..kills {
        let mut workload = Workload::new(mount.path(""), &found, rng.bits(), &log);
        let round = Round { process, is_killed: AtomicBool::new(false), link: &link, log: &log };
        round.run(&mut workload, &mut rng);
        let signal = mount.kill().and_then(|status| status.signal());
        assert_eq!(signal, Some(Signal::KILL.as_raw()), "the mount ended by itself");
        let expected = workload.finish();

        let is_online = rng.below(4) > 0;
        log.add(format!("restart, online: {is_online}"));
        link.set_online(is_online);
        process = mount.start_in_foreground(&["docs"]);
        found = read_back(&mount, &link);
        expected.check(&found);
    }

    link.set_online(true);
    mount.wait_until_uploaded();
    assert_in_s3(&world.client(), &found);
    assert!(read_back(&mount, &link) == found, "the upload changed the mount");
    // S3 does not show empty folders.
    let (desk, copy) = (world.device("desk"), world.dir.path().join("copy"));
    desk.run(&["cp", "-r", "docs:", &copy.display().to_string()]);
    let downloaded = contents(&copy).expect("the copy is read");
    assert_eq!(downloaded.keys().collect::<Vec<_>>(), found.keys().collect::<Vec<_>>());
    assert!(!laptop.home.join("unsent").exists(), "edits were set aside instead of uploaded");
}

/// Reads the whole mount. It goes online only if a file is not cached.
fn read_back(mount: &Mount<'_>, link: &Link) -> Contents {
    let mut found = contents(&mount.path(""));
    if let Err(error) = &found {
        assert_eq!(error.kind(), std::io::ErrorKind::NetworkDown, "cannot read the mount: {error}");
        link.set_online(true);
        eventually("the mount can be read", || {
            found = contents(&mount.path(""));
            found.is_ok()
        });
    }
    found.expect("the mount is read")
}

/// The time from one start of the mount until it is killed.
struct Round<'a> {
    process: Pid,
    is_killed: AtomicBool,
    link: &'a Link,
    log: &'a Log,
}

impl Round<'_> {
    fn run(&self, workload: &mut Workload<'_>, rng: &mut Rng) {
        let mut faults = Rng::new(rng.bits());
        // Pauses let the mount upload. Without them, the kill is likely to interrupt a system call.
        let has_pauses = rng.below(3) > 0;
        // Some rounds end at the moment when an operation has returned.
        let steps = if rng.below(4) == 0 { 20 + rng.below(100) } else { usize::MAX };
        thread::scope(|scope| {
            scope.spawn(|| {
                self.cut_network(&mut faults);
                self.kill();
            });
            for _ in (0..steps).take_while(|_| !self.is_over()) {
                if has_pauses && rng.below(10) == 0 {
                    self.pause(rng.below(250));
                }
                if let Err(error) = workload.step() {
                    self.log.add(format!("failed: {error}"));
                    assert!(self.is_over(), "an operation failed before the kill: {error}");
                }
            }
            self.kill();
        });
    }

    fn cut_network(&self, rng: &mut Rng) {
        for _ in 0..=rng.below(3) {
            self.pause(rng.below(500));
            self.log.add(self.link.cut(rng));
            self.pause(rng.below(400));
            if rng.below(3) == 0 {
                return;
            }
            self.log.add("network restored".to_owned());
            self.link.set_online(true);
            self.pause(if rng.below(4) == 0 { RECONNECT_MS } else { rng.below(300) });
        }
    }

    fn kill(&self) {
        if !self.is_killed.swap(true, Ordering::SeqCst) {
            kill_process(self.process, Signal::KILL).expect("the process is not reaped yet");
            self.log.add("killed".to_owned());
        }
    }

    fn is_over(&self) -> bool {
        self.is_killed.load(Ordering::SeqCst)
    }

    fn pause(&self, milliseconds: usize) {
        let end = Instant::now() + Duration::from_millis(milliseconds as u64);
        while Instant::now() < end && !self.is_over() {
            thread::sleep(Duration::from_millis(2));
        }
    }
}

enum Link {
    Tcp(Proxy),
    Quic(Network),
}

impl Link {
    fn set_online(&self, is_online: bool) {
        match self {
            Self::Tcp(proxy) if is_online => proxy.restore(),
            Self::Tcp(proxy) => proxy.disconnect(),
            Self::Quic(network) => network.habits.dark.store(!is_online, Ordering::Relaxed),
        }
    }

    /// Returns a description of the cut.
    fn cut(&self, rng: &mut Rng) -> String {
        // An upload takes a few messages, so some of these cuts drop a commit or its reply.
        let (kind, message) = (rng.below(4), 1 + rng.below(8));
        let (Self::Tcp(proxy), 1..) = (self, kind) else {
            self.set_online(false);
            return "network down".to_owned();
        };
        let direction = if kind == 1 { Direction::Requests } else { Direction::Replies };
        proxy.lose(direction, message);
        format!("{direction:?} are lost from message {message} on")
    }
}

/// The operations and faults of one run. It prints them with the seed if the run fails.
struct Log {
    seed: u64,
    events: Mutex<Vec<String>>,
}

impl Log {
    fn add(&self, event: String) {
        self.events.lock().unwrap_or_else(PoisonError::into_inner).push(event);
    }
}

impl Drop for Log {
    fn drop(&mut self) {
        if thread::panicking() {
            let events = self.events.get_mut().unwrap_or_else(PoisonError::into_inner);
            eprintln!("{}", events[events.len().saturating_sub(LOG_TAIL)..].join("\n"));
            let seed = self.seed;
            eprintln!(
                "seed {seed} failed. To repeat it: HOLDFAST_MOUNT_START={seed} HOLDFAST_MOUNT_SEEDS=1 \
                make test SUITE=sync FILTER='test(mount::long::many_seeds)'"
            );
        }
    }
}
