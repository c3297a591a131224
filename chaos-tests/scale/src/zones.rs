//! Counts the round trips that requests take between three zones, from one without the metadata leader. It runs the later binary.
//!
//! Each host is reached through a relay, which delays the connections that come from a process in another zone.

use crate::{
    Result,
    cost::percentile,
    host::{Host, pause},
    row::{Kind, Row, Target},
    scenario::Run,
};
use holdfast_e2e::{free_address, noise};
use std::{
    fs,
    io::{self, Read, Write},
    net::{Shutdown, TcpListener, TcpStream},
    path::Path,
    process::Command,
    sync::mpsc,
    thread,
    time::{Duration, Instant},
};

pub const NAME: &str = "zones";

const ROUND_TRIP: Duration = Duration::from_millis(50);
const REQUESTS: u64 = 21;

/// The first letter of a host's name is its zone. The first host leads, and the last two are measured.
const HOSTS: [(&str, &str, usize); 4] = [
    ("a1", "meta,storage", 2),
    ("c1", "meta,storage", 2),
    ("b1", "meta,storage,gateway", 2),
    ("b2", "gateway", 0),
];

/// Each request's name, method and most round trips.
const MEASURES: [(&str, &str, f64); 5] = [
    ("PUT of 4 KiB", "PUT", 4.0),
    ("HEAD", "HEAD", 2.0),
    ("GET of 4 KiB", "GET", 3.0),
    ("LIST", "GET", 2.0),
    ("DELETE", "DELETE", 3.0),
];

pub fn rows(binary: &Path) -> Result<Vec<Row>> {
    let dir = tempfile::tempdir()?;
    let run = Run {
        binary: binary.to_owned(),
        dir: dir.path().to_owned(),
        size: 0,
        is_small: true,
        wait: Duration::ZERO,
    };
    let hosts = start_cluster(&run)?;
    let mut rows = Vec::new();
    for (name, method, most) in MEASURES {
        let times = [median_ms(&hosts[2], name, method)?, median_ms(&hosts[3], name, method)?];
        let sizes = ["on a member's host", "on another host"];
        let row = |unit, target, values: [f64; 2]| Row {
            after: values.map(|value| Some(value.into())),
            ..Row::new(&format!("{name} from another zone, in {unit}"), unit, sizes, Kind::Measured, target)
        };
        // The rest is the work itself.
        let trips = times.map(|ms| (ms / ROUND_TRIP.as_millis() as f64).floor());
        rows.extend([row("round trips", Target::AtMost(most), trips), row("ms", Target::None, times)]);
    }
    if !is_first_leading(&hosts[0]) {
        return Err("the leader moved during the measurement".into());
    }
    Ok(rows)
}

/// The first host has the number 1.
fn is_first_leading(host: &Host) -> bool {
    host.metric("holdfast_cluster_leader").is_ok_and(|leader| leader == 1.0)
}

fn start_cluster(run: &Run) -> Result<Vec<Host>> {
    let mut hosts: Vec<Host> = Vec::new();
    for (name, roles, disks) in HOSTS {
        let (mut host, listen) = (run.host(name), free_address());
        let mut settings = host.membership(roles, &format!("{}/r", &name[..1]), &listen);
        settings += &format!("advertise = '{}'\n", start_relay(name, listen)?);
        let ports = if roles.contains("gateway") { &["metrics", "s3", "sync"][..] } else { &["metrics"] };
        ports.iter().for_each(|key| settings += &format!("{key} = '{}'\n", free_address()));
        host.configure(&settings, Path::new(""), disks)?;
        match hosts.first() {
            Some(first) => host.join(first, roles)?,
            None => host.init_cluster()?,
        }
        hosts.push(host);
    }
    hosts[0].create_pool(6, &["--profile", "3+3", "--domain", "zone"])?;
    hosts.iter_mut().try_for_each(Host::wait_until_ready)?;
    hosts[0].wait_for("three voters", |host| {
        host.metric("holdfast_cluster_voters").is_ok_and(|voters| voters == 3.0)
    })?;
    hosts[2].client()?.create_bucket("zones");
    // A member cannot answer while it joins, and its zone then reads from the leader for 30 s.
    pause(Duration::from_secs(35));
    Ok(hosts)
}

fn median_ms(host: &Host, name: &str, method: &str) -> Result<f64> {
    let mut connection = host.client()?.connect()?;
    let mut times = Vec::new();
    for number in 0..REQUESTS {
        let object = format!("/zones/{}-{number}", host.name);
        let (path, query) =
            if name == "LIST" { ("/zones", &[("list-type", "2")][..]) } else { (&*object, &[][..]) };
        let body =
            if method == "PUT" { noise(u64::from(host.pid()) << 8 | number, 4096) } else { Vec::new() };
        let start = Instant::now();
        let response = connection.request(method, path, query, &body)?;
        times.push(start.elapsed().as_secs_f64() * 1e3);
        if response.status >= 300 {
            return Err(format!("{name} returned {}: {}", response.status, response.text()).into());
        }
    }
    Ok(percentile(&mut times, 50))
}

/// Returns the relay's address. It runs until the process ends.
fn start_relay(name: &'static str, target: String) -> Result<String> {
    let listener = TcpListener::bind(free_address())?;
    let address = listener.local_addr()?.to_string();
    thread::spawn(move || {
        for caller in listener.incoming().flatten() {
            let _host_is_down = relay(name, caller, &target);
        }
    });
    Ok(address)
}

fn relay(name: &str, caller: TcpStream, target: &str) -> io::Result<()> {
    let is_near = caller_name(&caller).is_some_and(|caller| caller.get(..1) == name.get(..1));
    let delay = if is_near { Duration::ZERO } else { ROUND_TRIP / 2 };
    let host = TcpStream::connect(target)?;
    carry(caller.try_clone()?, host.try_clone()?, delay)?;
    carry(host, caller, delay)
}

/// A host runs in a directory of its name.
fn caller_name(caller: &TcpStream) -> Option<String> {
    let source = caller.peer_addr().ok()?.to_string();
    let sockets =
        Command::new("ss").args(["--tcp", "--numeric", "--processes", "src", &source]).output().ok()?;
    let sockets = String::from_utf8(sockets.stdout).ok()?;
    let pid = sockets.split("pid=").nth(1)?.split(',').next()?;
    Some(fs::read_link(format!("/proc/{pid}/cwd")).ok()?.file_name()?.to_str()?.to_owned())
}

fn carry(mut from: TcpStream, mut to: TcpStream, delay: Duration) -> io::Result<()> {
    to.set_nodelay(true)?;
    let (sender, arriving) = mpsc::channel();
    thread::spawn(move || {
        let mut buffer = vec![0; 1 << 16];
        while let Ok(count @ 1..) = from.read(&mut buffer) {
            if sender.send((Instant::now() + delay, buffer[..count].to_vec())).is_err() {
                return;
            }
        }
    });
    thread::spawn(move || {
        let _closed = arriving.iter().try_for_each(|(due, bytes): (Instant, Vec<u8>)| {
            pause(due.saturating_duration_since(Instant::now()));
            to.write_all(&bytes)
        });
        to.shutdown(Shutdown::Both)
    });
    Ok(())
}
