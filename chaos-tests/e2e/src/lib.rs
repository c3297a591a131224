//! A real server process, and a small S3 client over a real socket.
//!
//! This library is shared by the end-to-end tests and the benchmarks. They run the built binaries and do not link the
//! server.

pub mod backup;
mod binaries;
pub mod cgroup;
pub mod cluster;
pub mod devices;
pub mod door;
pub mod forger;
pub mod hook;
pub mod hosts;
pub mod marker;
pub mod minio;
pub mod mounted;
pub mod network;
pub mod nginx;
pub mod pebble;
pub mod random;
pub mod smtp;
pub mod suites;
pub mod token_issuer;
mod wait;

pub use binaries::{binary, holdfast, workspace_root};
pub use holdfast_chaos_tests_cluster::{
    client::{self, Client},
    harness,
};
pub use wait::{SOON, eventually, promised};

use std::{
    io::{BufRead, BufReader},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

pub const ACCESS_KEY: &str = "test-access-key";
pub const SECRET_KEY: &str = "test-secret-key";

/// The ports of [`free_address`]. `deploy/local/cluster` uses those below, and the kernel assigns those above.
pub const OWN_PORTS: std::ops::Range<u32> = 20_000..32_768;

/// Ports reserved for each address, because servers derive ports: by default, sync is on the S3 port plus 2 and the
/// web app on the S3 port plus 3.
const PORTS_PER_ADDRESS: u32 = 4;

/// A loopback address that is free for UDP and TCP, as are the next three ports. They are reserved until this process
/// ends, so a server can restart on them. A port that the kernel chose could go to another socket meanwhile.
pub fn free_address() -> String {
    static NEXT: std::sync::atomic::AtomicU32 = std::sync::atomic::AtomicU32::new(0);
    let blocks = (OWN_PORTS.end - OWN_PORTS.start) / PORTS_PER_ADDRESS;
    let candidates = (0..blocks).map(|_| {
        // Concurrent processes have similar ids, so their starting points are spread out.
        let turn = NEXT.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
        let place = std::process::id().wrapping_mul(16).wrapping_add(turn);
        OWN_PORTS.start + place % blocks * PORTS_PER_ADDRESS
    });
    for first in candidates {
        if reserve(first) && (first..first + PORTS_PER_ADDRESS).all(can_bind) {
            return format!("127.0.0.1:{first}");
        }
    }
    panic!("all ports in {OWN_PORTS:?} are reserved or in use");
}

fn can_bind(port: u32) -> bool {
    let address = format!("127.0.0.1:{port}");
    std::net::TcpListener::bind(&address).is_ok() && std::net::UdpSocket::bind(&address).is_ok()
}

/// Keeps other test processes from choosing `port` until this one ends. Returns false if one has chosen it.
fn reserve(port: u32) -> bool {
    use std::os::{
        linux::net::SocketAddrExt,
        unix::net::{SocketAddr, UnixDatagram},
    };
    let name = SocketAddr::from_abstract_name(format!("holdfast-test-port-{port}"));
    name.and_then(|name| UnixDatagram::bind_addr(&name)).map(std::mem::forget).is_ok()
}

/// Lines of a log that a failed test shows.
const LOG_TAIL: usize = 60;

/// A `holdfast dev` process; killed when dropped.
pub struct Server {
    child: Child,
    pub s3: String,
    pub metrics: String,
    pub web: Option<String>,
    /// From the link that creates the first administrator.
    pub setup_token: Option<String>,
    pub data: PathBuf,
}

/// The memory settings of servers under test, so that results do not depend on the machine. The environment overrides them.
///
/// The read cache is off in the suite `cluster`, whose reads must show what is on the disks, and in the benchmark
/// `budgets`. Elsewhere it is small, so that tests also evict from it.
pub fn resource_settings() -> impl Iterator<Item = (&'static str, &'static str)> {
    let program = std::env::current_exe().expect("the path of the running executable");
    let name = program.file_name().unwrap_or_default().to_string_lossy();
    let uncached = name.starts_with("cluster-") || name.starts_with("budgets-");
    let settings = [
        ("HOLDFAST_UPLOAD_MEMORY", "256MiB"),
        ("HOLDFAST_DOWNLOAD_MEMORY", "256MiB"),
        ("HOLDFAST_METADATA_CACHE", "64MiB"),
        ("HOLDFAST_READ_CACHE", if uncached { "0" } else { "32MiB" }),
    ];
    settings.into_iter().filter(|(name, _)| std::env::var_os(name).is_none())
}

/// With `HOLDFAST_TEST_PARTITIONS=N`, grows a cluster to N partitions and closes the root, so that a suite's buckets are elsewhere.
fn leave_root_partition(order: impl Fn(&[&str]) -> String) {
    let wanted = random::number("HOLDFAST_TEST_PARTITIONS", 1) as usize;
    let present =
        || hosts::length(&serde_json::from_str(&order(&["partition", "list", "--json"])).expect("JSON"));
    while wanted > 1 && present() < wanted {
        order(&["partition", "add"]);
        order(&["partition", "close", "0"]);
    }
}

/// `holdfast dev` on ports of the system's choice.
pub fn command(data: &Path, extra: &[&str]) -> Command {
    let mut command = Command::new(holdfast());
    command.args(["dev", "--s3", "127.0.0.1:0", "--metrics", "127.0.0.1:0", "--data"]).arg(data).args(extra);
    command.env("HOLDFAST_ACCESS_KEY", ACCESS_KEY).env("HOLDFAST_SECRET_KEY", SECRET_KEY);
    command.envs(resource_settings());
    command
}

/// `plain` under strace with these options. With -D the program is the child, and ends with the test.
pub fn under_strace(plain: &Command, options: &[&str]) -> Command {
    let mut traced = Command::new("strace");
    traced.args(["-D", "-f", "-qq", "--seccomp-bpf", "-o", "/dev/null"]).args(options);
    traced.arg(plain.get_program()).args(plain.get_args());
    traced.envs(plain.get_envs().filter_map(|(name, value)| Some((name, value?))));
    traced
}

impl Server {
    pub fn start(data: &Path, extra: &[&str]) -> Self {
        Self::spawn(command(data, extra), data)
    }

    /// Waits until the process says that it serves.
    pub fn spawn(mut command: Command, data: &Path) -> Self {
        let log = std::fs::OpenOptions::new().create(true).append(true).open(data.with_extension("log"));
        command.stdout(Stdio::piped()).stderr(log.expect("a log file"));
        let mut child = command.spawn().expect("the server starts");
        let stdout = BufReader::new(child.stdout.take().expect("a pipe"));
        let mut setup_token = None;
        let ready = stdout.lines().map_while(Result::ok).find(|line| {
            setup_token =
                setup_token.take().or(line.split_once("/setup#").map(|(_, token)| token.to_owned()));
            line.starts_with("ready ")
        });
        let ready = ready.unwrap_or_else(|| panic!("the server is not ready: {}", log_of(data)));
        let address = |name: &str| {
            let part = ready.split(' ').find_map(|part| part.strip_prefix(name)).expect("an address");
            part.split_once("://").expect("a scheme").1.to_owned()
        };
        let web = ready.contains(" web=").then(|| address("web="));
        let server = Self {
            child,
            s3: address("s3="),
            metrics: address("metrics="),
            web,
            setup_token,
            data: data.to_owned(),
        };
        leave_root_partition(|args| server.order(args));
        server
    }

    pub fn client(&self) -> Client {
        Client::with_keys(&self.s3, ACCESS_KEY, SECRET_KEY)
    }

    /// Runs an operator command, which must succeed, and returns its output.
    pub fn order(&self, args: &[&str]) -> String {
        let (succeeded, text) = hosts::operate(&self.data, args);
        assert!(succeeded, "{args:?}: {text}");
        text
    }

    /// Waits until the audit log has `text`. The entries of partitions other than 0 arrive a moment late.
    pub fn until_audited(&self, text: &str) {
        eventually(&format!("the audit log has {text}"), || self.order(&["audit", "list"]).contains(text));
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Ends the process without a chance to do anything.
    pub fn kill(mut self) {
        self.child.kill().expect("the process is there");
        self.child.wait().expect("the process ends");
    }

    /// SIGTERM; the exit code.
    pub fn stop(mut self) -> Option<i32> {
        let pid = self.child.id().to_string();
        assert!(Command::new("kill").args(["-TERM", &pid]).status().expect("kill runs").success());
        self.child.wait().expect("the process ends").code()
    }

    /// Waits for the process to end by itself.
    pub fn wait(mut self) -> std::process::ExitStatus {
        self.child.wait().expect("the process ends")
    }

    pub fn metrics_page(&self) -> String {
        client::fetch(&self.metrics, "/metrics")
    }

    /// The sum of a metric's series.
    pub fn metric(&self, name: &str) -> f64 {
        let text = self.metrics_page();
        let series = text.lines().filter(|line| line.starts_with(name) && !line.starts_with('#'));
        let exact = series.filter(|line| matches!(line.as_bytes().get(name.len()), Some(b' ' | b'{')));
        exact.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum()
    }

    /// The most bytes of memory that the process has held.
    pub fn peak_memory(&self) -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.pid())).expect("it runs");
        let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("Linux says it");
        line.trim().trim_end_matches(" kB").parse::<u64>().expect("a number") << 10
    }

    pub fn log(&self) -> String {
        log_of(&self.data)
    }
}

/// A server with one object, which attackers want: `secret` in the bucket `box`.
pub fn with_secret() -> (tempfile::TempDir, Server) {
    with_secret_and(&[])
}

/// [`with_secret`], with more command line arguments.
pub fn with_secret_and(arguments: &[&str]) -> (tempfile::TempDir, Server) {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start(&dir.path().join("data"), arguments);
    server.client().create_bucket("box");
    server.client().put("/box/secret", b"secret");
    (dir, server)
}

/// The object is there as it was, and nothing beside it.
pub fn is_unharmed(server: &Server) {
    assert_eq!(server.client().list("box", ""), ["secret"]);
    assert_eq!(server.client().get("/box/secret"), b"secret");
}

impl Drop for Server {
    fn drop(&mut self) {
        // By a program that cannot panic.
        let counted = match std::thread::panicking() {
            true => counted(&self.metrics),
            false => String::new(),
        };
        let _gone = self.child.kill();
        let _gone = self.child.wait();
        if std::thread::panicking() {
            let log = self.log();
            let lines: Vec<&str> = log.lines().collect();
            let tail = &lines[lines.len().saturating_sub(LOG_TAIL)..];
            // On stderr, so that the panic's message comes first.
            eprintln!("the server's last words:\n{}", tail.join("\n"));
            eprintln!("and what it had counted:\n{counted}");
        } else {
            let log = self.log();
            assert!(!log.contains(SECRET_KEY) && !log.contains(devices::PASSWORD), "its log has a secret");
        }
    }
}

/// What a server says of itself in numbers, but for how they are spread.
fn counted(metrics: &str) -> String {
    let page = Command::new("curl").args(["-s", "-m", "5", &format!("http://{metrics}/metrics")]).output();
    let page = page.map(|page| String::from_utf8_lossy(&page.stdout).into_owned()).unwrap_or_default();
    let lines = page.lines().filter(|line| !line.starts_with('#') && !line.contains("_bucket{"));
    lines.collect::<Vec<_>>().join("\n")
}

pub fn log_of(data: &Path) -> String {
    std::fs::read_to_string(data.with_extension("log")).unwrap_or_default()
}

/// User and system time of a process, in seconds.
pub fn cpu_s(pid: u32) -> f64 {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    let fields: Vec<&str> = stat.rsplit(") ").next().unwrap_or_default().split(' ').collect();
    let ticks: f64 = [11, 12].iter().filter_map(|&at| fields.get(at)?.parse::<f64>().ok()).sum();
    ticks / 100.0
}

/// A figure of `/proc/PID/status`, in MiB.
pub fn memory_mib(pid: u32, name: &str) -> f64 {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix(name));
    line.and_then(|line| line.trim_matches([':', '\t', ' ', 'k', 'B']).trim().parse::<f64>().ok())
        .unwrap_or(0.0)
        / 1024.0
}

/// Bytes that no compressor shrinks and that differ for every seed.
pub fn noise(seed: u64, len: usize) -> Vec<u8> {
    let (mut rng, mut bytes) = (random::Rng::new(seed), Vec::with_capacity(len + 8));
    while bytes.len() < len {
        bytes.extend_from_slice(&rng.bits().to_le_bytes());
    }
    bytes.truncate(len);
    bytes
}

/// Uploads an object in parts; `headers` begin the upload.
pub fn put_in_parts(client: &Client, path: &str, headers: &[(&str, &str)], parts: &[impl AsRef<[u8]>]) {
    let begun = client.try_request("POST", path, &[("uploads", "")], headers, b"").expect("it answers");
    let id = begun.elements("UploadId").remove(0);
    let part = |(at, bytes): (usize, &_)| {
        let (number, bytes) = ((at + 1).to_string(), AsRef::<[u8]>::as_ref(bytes));
        let sent = client.request("PUT", path, &[("partNumber", &number), ("uploadId", &id)], bytes);
        let etag = &sent.headers["etag"];
        format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>")
    };
    let parts: String = parts.iter().enumerate().map(part).collect();
    let all = format!("<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>");
    assert_eq!(client.request("POST", path, &[("uploadId", &id)], all.as_bytes()).status, 200);
}

/// Bytes that the files below `dir` occupy, as `du` counts them.
pub fn disk_usage(dir: &Path) -> u64 {
    use std::os::unix::fs::MetadataExt;
    let entries =
        std::fs::read_dir(dir).map(|entries| entries.flatten().collect::<Vec<_>>()).unwrap_or_default();
    entries
        .iter()
        .map(|entry| match entry.metadata() {
            Ok(metadata) if metadata.is_dir() => disk_usage(&entry.path()),
            Ok(metadata) => metadata.blocks() * 512,
            Err(_) => 0,
        })
        .sum()
}

/// Bytes that a file occupies.
pub fn disk_usage_of(file: &Path) -> u64 {
    use std::os::unix::fs::MetadataExt;
    std::fs::metadata(file).map_or(0, |metadata| metadata.blocks() * 512)
}

/// Regular files below `dir`.
pub fn files(dir: &Path) -> Vec<PathBuf> {
    let entries =
        std::fs::read_dir(dir).map(|entries| entries.flatten().collect::<Vec<_>>()).unwrap_or_default();
    let mut found = Vec::new();
    for entry in entries {
        let path = entry.path();
        if path.is_dir() { found.extend(files(&path)) } else { found.push(path) }
    }
    found.sort();
    found
}

/// Whether a program is there and ends well.
pub fn succeeds(program: &str, args: &[&str]) -> bool {
    Command::new(program).args(args).output().is_ok_and(|output| output.status.success())
}

/// What was made for a test, where this machine lets it be made. Where CI is set, it must.
pub fn possible<T>(what: &str, made: Option<T>) -> Option<T> {
    can(what, || made.is_some());
    made
}

/// Whether something that needs root and this kernel can be tested. Where CI is set, it must be.
pub fn can(what: &str, check: impl FnOnce() -> bool) -> bool {
    if check() {
        return true;
    }
    assert!(std::env::var_os("CI").is_none(), "{what} is required where CI is set");
    eprintln!(
        "SKIPPED: {what} is not possible on this machine (it needs root, or a package in deploy/packages.sh)"
    );
    false
}
