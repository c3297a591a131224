//! Hosts in network namespaces: an address, a disk and a process each.

use crate::{
    Client, Layout,
    disk::Disk,
    harness::{self, clock::Clock, process::poll},
    retention::LIFECYCLE_DAY,
};
use std::{
    fs,
    net::{SocketAddr, TcpStream},
    path::{Path, PathBuf},
    process::Command,
    thread,
    time::{Duration, Instant},
};

/// How long anything that must come about by itself may take.
const SOON: Duration = Duration::from_secs(180);

const RPC: u16 = 7400;
pub(crate) const S3: u16 = 9000;
pub(crate) const METRICS: u16 = 9001;
pub(crate) const SYNC: u16 = 9002;
pub(crate) const WEB: u16 = 9003;

/// Bytes of a storage node's disk.
const DISK_BYTES: u64 = 2 << 30;

/// Bytes of a disk for lasting faults. It has the smallest reserve, so that little data fills a pool.
const FAULTY_DISK_BYTES: u64 = 1 << 30;

/// Bytes of a disk in memory, of which only the used ones count. It has the smallest reserve, so a smaller size has the same.
pub(crate) const MEMORY_DISK_BYTES: u64 = 1 << 30;

/// How long a disk may be silent before its shards are rebuilt.
pub(crate) const OUT_AFTER: Duration = Duration::from_secs(15);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    Meta,
    Storage,
    Gateway,
    All,
}

impl Role {
    pub fn has(self, role: Self) -> bool {
        self == role || self == Self::All
    }

    /// The directory that holds its metadata or its shards.
    fn disk(self) -> &'static str {
        if self == Self::Meta { "data" } else { "disk-0" }
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Meta => "meta",
            Self::Storage => "storage",
            Self::Gateway => "gateway",
            Self::All => "meta,storage,gateway",
        }
    }
}

/// A host.
pub struct Host {
    pub name: String,
    pub role: Role,
    pub rack: usize,
    pub address: String,
    namespace: String,
    pub(crate) server: harness::Host,
    clock: Option<Clock>,
    faulty_disk: Option<Disk>,
    /// Where its disks are mounted.
    pub(crate) mounts: Vec<PathBuf>,
}

/// All hosts, and the way to them. Everything is taken down when it is dropped.
pub struct Lab {
    pub(crate) dir: PathBuf,
    /// The current version's binary.
    pub(crate) program: PathBuf,
    tag: String,
    subnet: String,
    pub hosts: Vec<Host>,
    /// The access key and the secret key of [`Lab::client`]; at first the root key.
    pub(crate) key: (String, String),
    pub(crate) layout: Layout,
    /// Servers that had died when they were to stop, or did not stop cleanly.
    bad_exits: Vec<String>,
    /// It moves when the clocks of all hosts do.
    pub(crate) operator_clock: Option<Clock>,
}

/// Whether this machine can have network namespaces, and says what is missing where it cannot.
///
/// # Errors
/// What is missing.
pub fn can_run() -> Result<(), String> {
    let name = format!("hfprobe{}", std::process::id());
    let made = run("ip", &["netns", "add", &name])
        .and_then(|_| run("ip", &["netns", "exec", &name, "nft", "add", "table", "inet", "probe"]));
    let _removed = run("ip", &["netns", "del", &name]);
    made.map_err(|error| format!("network namespaces need root, iproute2 and nftables: {error}"))?;
    run("mkfs.ext4", &["-V"]).map_err(|error| format!("disks need e2fsprogs: {error}"))?;
    if Path::new("/dev/loop-control").exists() { Ok(()) } else { Err("disks need loop devices".to_owned()) }
}

/// How nsenter names a namespace's network.
fn network_of(namespace: &str) -> String {
    format!("--net=/var/run/netns/{namespace}")
}

/// A program, found where administrators' programs are too.
pub(crate) fn command(program: &str, clock: Option<&Clock>) -> Command {
    let mut command = Command::new(program);
    let path = std::env::var("PATH").unwrap_or_default();
    command.env("PATH", format!("{path}:/usr/sbin:/sbin"));
    command.envs(clock.into_iter().flat_map(Clock::environment));
    command
}

/// Runs a program; what it printed.
pub(crate) fn run(program: &str, args: &[&str]) -> Result<String, String> {
    run_with(None, program, args)
}

fn run_with(clock: Option<&Clock>, program: &str, args: &[&str]) -> Result<String, String> {
    let output =
        command(program, clock).args(args).output().map_err(|error| format!("{program}: {error}"))?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    if output.status.success() {
        return Ok(text);
    }
    Err(format!("{program} {args:?}: {}{text}", String::from_utf8_lossy(&output.stderr)))
}

/// Waits for something that comes about by itself.
pub(crate) fn until(what: &str, check: impl FnMut() -> bool) -> Result<(), String> {
    within(SOON, what, check)
}

pub(crate) fn within(limit: Duration, what: &str, mut check: impl FnMut() -> bool) -> Result<(), String> {
    let done = poll::<String>(Instant::now() + limit, Duration::from_millis(100), || Ok(check()))?;
    if done { Ok(()) } else { Err(format!("timed out waiting for {what}")) }
}

/// Mounts a new file system of `bytes` at `path`. Returns its disk if that is to be faulty.
fn mount_disk(path: &Path, bytes: u64, is_faulty: bool) -> Result<Option<Disk>, String> {
    let image = path.with_extension("img");
    fs::create_dir_all(path)
        .and_then(|()| fs::File::create(&image)?.set_len(bytes))
        .map_err(|error| error.to_string())?;
    let image = image.display().to_string();
    run("mkfs.ext4", &["-q", "-m", "0", &image])?;
    let covered = is_faulty.then(|| Disk::cover(&image)).transpose();
    let faulty_disk = covered.map_err(|error| format!("faulty disks need /dev/fuse: {error}"))?;
    mount_image(path)?;
    let _none = fs::remove_dir(path.join("lost+found"));
    Ok(faulty_disk)
}

fn mount_image(path: &Path) -> Result<(), String> {
    let [image, disk] = [&path.with_extension("img"), path].map(|path| path.display().to_string());
    // Another process may take the loop device that was just found free.
    let mut mounted = run("mount", &["-o", "loop", &image, &disk]);
    for _ in 0..50 {
        if mounted.is_ok() {
            break;
        }
        thread::park_timeout(Duration::from_millis(50));
        mounted = run("mount", &["-o", "loop", &image, &disk]);
    }
    mounted.map(drop)
}

/// Makes the ext4 at `path` drop all that it has not written to its disk and its journal.
///
/// # Errors
/// If it is another file system, or the caller is not root.
pub fn cut_power(path: &Path) -> Result<(), String> {
    // EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH.
    let script = "import fcntl, os, struct, sys\n\
        fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587d, struct.pack('I', 2))";
    run("python3", &["-c", script, &path.display().to_string()]).map(drop)
}

fn mount_memory_disk(path: &Path) -> Result<(), String> {
    fs::create_dir_all(path).map_err(|error| error.to_string())?;
    let size = format!("size={MEMORY_DISK_BYTES}");
    run("mount", &["-t", "tmpfs", "-o", &size, "tmpfs", &path.display().to_string()]).map(drop)
}

impl Lab {
    /// Makes and starts a cluster in `dir`, of the server `program`; or of a `previous` version's, from which hosts are
    /// upgraded later.
    ///
    /// # Errors
    /// Where the machine cannot carry it, or it does not become whole.
    pub fn up(dir: &Path, program: &Path, previous: Option<&Path>, layout: Layout) -> Result<Self, String> {
        fs::create_dir_all(dir).map_err(|error| error.to_string())?;
        let operator_clock = layout.is_lasting().then(|| Clock::new(dir, "operator")).transpose()?;
        // Creating the bridge claims its number, so that several labs can run at once.
        let claim = |step: u32| {
            let number = (std::process::id() + step) % 200;
            run("ip", &["link", "add", &format!("hf{number}"), "type", "bridge"]).map(|_| number)
        };
        let number = (1..200).find_map(|step| claim(step).ok()).map_or_else(|| claim(0), Ok)?;
        let mut lab = Self {
            dir: dir.to_owned(),
            program: std::path::absolute(program).map_err(|error| error.to_string())?,
            tag: format!("hf{number}"),
            subnet: format!("10.77.{number}"),
            hosts: Vec::new(),
            key: Default::default(),
            layout,
            bad_exits: Vec::new(),
            operator_clock,
        };
        lab.build(previous.unwrap_or(program))?;
        Ok(lab)
    }

    /// Whether its clocks and disks can have lasting faults.
    pub(crate) fn is_lasting(&self) -> bool {
        self.layout.is_lasting()
    }

    /// This machine's own address in the lab's network.
    pub(crate) fn own_address(&self) -> String {
        format!("{}.254", self.subnet)
    }

    /// An address on this machine for a second site, outside the lab's network.
    pub(crate) fn standby_address(&self) -> String {
        format!("127{}.1", self.subnet.trim_start_matches("10"))
    }

    fn build(&mut self, program: &Path) -> Result<(), String> {
        let (bridge, gate) = (self.tag.clone(), format!("{}/24", self.own_address()));
        run("ip", &["addr", "add", &gate, "dev", &bridge])?;
        run("ip", &["link", "set", &bridge, "up"])?;
        for &(role, count) in self.layout.roles() {
            for number in 1..=count {
                let host = self.wire(role, number, program)?;
                self.hosts.push(host);
            }
        }
        self.found().map_err(|error| error.to_string())
    }

    /// A namespace with a cable to the bridge, and a disk where the host keeps shards.
    fn wire(&self, role: Role, number: usize, program: &Path) -> Result<Host, String> {
        let at = self.hosts.len() + 1;
        let (namespace, cable) = (format!("{}-{at}", self.tag), format!("{}v{at}", self.tag));
        let address = format!("{}.{at}", self.subnet);
        let inside = format!("{address}/24");
        run("ip", &["netns", "add", &namespace])?;
        run("ip", &["link", "add", &cable, "type", "veth", "peer", "name", "eth0", "netns", &namespace])?;
        run("ip", &["link", "set", &cable, "master", &self.tag, "up"])?;
        run("ip", &["-n", &namespace, "addr", "add", &inside, "dev", "eth0"])?;
        run("ip", &["-n", &namespace, "link", "set", "eth0", "up"])?;
        run("ip", &["-n", &namespace, "link", "set", "lo", "up"])?;
        let (name, rack) = self.layout.host(role, number, at);
        let dir = self.dir.join(&name);
        fs::create_dir_all(dir.join(role.disk())).map_err(|error| error.to_string())?;
        let clock = self.is_lasting().then(|| Clock::new(&self.dir, &name)).transpose()?;
        let mut mounts: Vec<PathBuf> =
            (0..self.layout.disks(role)).map(|disk| dir.join(format!("disk-{disk}"))).collect();
        // A power cut must reach the data directory too.
        mounts.extend(matches!(self.layout, Layout::Racks | Layout::FaultyRacks).then(|| dir.join("data")));
        let bytes = if self.is_lasting() { FAULTY_DISK_BYTES } else { DISK_BYTES };
        let mut faulty_disk = None;
        for mount in &mounts {
            if self.layout.has_outages() {
                mount_memory_disk(mount)?;
                continue;
            }
            let disk = mount_disk(mount, bytes, self.is_lasting() && faulty_disk.is_none())?;
            faulty_disk = faulty_disk.or(disk);
        }
        let mut server = harness::Host::new(program, &self.dir, &name);
        server.namespace = Some(namespace.clone());
        server.timeout = SOON;
        // A gateway's read cache would hide lost data.
        server.set_environment([("HOLDFAST_READ_CACHE", "0")]);
        server.set_environment(clock.iter().flat_map(Clock::environment));
        Ok(Host { name, role, rack, address, namespace, server, clock, faulty_disk, mounts })
    }

    fn configure(&self, host: &Host) -> harness::Result {
        let Host { role, rack, address, server, .. } = host;
        let mut text = server.membership(role.name(), &self.layout.place(*rack), &format!("{address}:{RPC}"));
        text += &format!("metrics = '{address}:{METRICS}'\nout_after = '{}s'\n", OUT_AFTER.as_secs());
        if self.is_lasting() {
            text += &format!("lifecycle_day = {LIFECYCLE_DAY}\n");
        }
        if self.layout != Layout::Racks {
            // With a shorter grace, the polling for garbage overloads a debug build.
            text += "gc_grace = '24s'\n";
        }
        if role.has(Role::Gateway) {
            text += &format!("s3 = '{address}:{S3}'\n");
        }
        if *role == Role::All && self.layout == Layout::Office {
            text += &format!("sync = '{address}:{SYNC}'\nweb = '{address}:{WEB}'\n");
            // As the manual says for gateways behind a load balancer.
            text += "shutdown_delay = '2s'\n";
        }
        server.configure(&text, &server.dir, self.layout.disks(*role))
    }

    /// A stopped second instance of a host, in the same network namespace and with other ports. Its directories are empty.
    pub(crate) fn twin(&self, at: usize) -> Result<harness::Host, String> {
        let Host { name, namespace, server, .. } = &self.hosts[at];
        let mut twin = harness::Host::new(&server.program, &self.dir.join("twins"), name);
        (twin.namespace, twin.timeout) = (Some(namespace.clone()), SOON);
        let [from, to] = [&server.dir, &twin.dir].map(|dir| dir.display().to_string());
        let mut config =
            fs::read_to_string(server.config()).map_err(|it| it.to_string())?.replace(&from, &to);
        for port in [RPC, S3, METRICS, SYNC, WEB] {
            config = config.replace(&format!(":{port}'"), &format!(":{}'", port + 100));
        }
        let written = fs::create_dir_all(&twin.dir).and_then(|()| fs::write(twin.config(), config));
        written.map(|()| twin).map_err(|error| error.to_string())
    }

    fn found(&mut self) -> harness::Result {
        self.hosts.iter().try_for_each(|host| self.configure(host))?;
        self.hosts[0].server.init_cluster()?;
        self.key = self.hosts[0].server.root_key()?;
        (1..self.hosts.len()).try_for_each(|at| self.join(at))?;
        let disks: usize = self.hosts.iter().map(|host| self.layout.disks(host.role)).sum();
        self.hosts[0].server.create_pool(disks as u64, self.layout.pool())?;
        // Releases before 0.3.0 are healthy before the last member votes, but could not lose their leader then.
        let members = self.hosts.iter().filter(|host| host.role.has(Role::Meta)).count();
        until("all members to vote", || {
            self.status().is_some_and(|status| status["voters"].as_array().map(Vec::len) == Some(members))
        })?;
        self.until_healthy()?;
        Ok((0..self.hosts.len()).try_for_each(|at| self.until_serving(at))?)
    }

    /// Starts a host that has an empty data directory, with a join token from the first host.
    pub(crate) fn join(&mut self, at: usize) -> Result<(), String> {
        let (earlier, rest) = self.hosts.split_at_mut(at);
        let Host { server, role, .. } = &mut rest[0];
        server
            .join(&earlier[0].server, role.name())
            .and_then(|()| server.wait_for("a host to join", |host| host.path("data/identity.toml").exists()))
            .map_err(|error| error.to_string())
    }

    /// Adds a storage node, and returns its position.
    pub(crate) fn add_host(&mut self) -> Result<usize, String> {
        let at = self.hosts.len();
        self.hosts.push(self.wire(Role::Storage, at + 1, &self.program)?);
        self.configure(&self.hosts[at]).map_err(|error| error.to_string())?;
        self.join(at).map(|()| at)
    }

    fn operator(&self) -> String {
        self.dir.join("operator").display().to_string()
    }

    /// An operator's command.
    ///
    /// # Errors
    /// Where it fails.
    pub fn order(&self, args: &[&str]) -> Result<String, String> {
        self.command(&[args, &["--operator", &self.operator()]].concat())
    }

    /// Runs an operator's command, and parses its JSON.
    pub(crate) fn order_json(&self, args: &[&str]) -> Result<serde_json::Value, String> {
        let text = self.order(&[args, &["--json"]].concat())?;
        serde_json::from_str(&text).map_err(|error| format!("{args:?} printed no JSON: {error}"))
    }

    /// Runs `holdfast` without selecting a server. The operator has the first host's release.
    pub(crate) fn command(&self, args: &[&str]) -> Result<String, String> {
        run_with(self.operator_clock.as_ref(), &self.hosts[0].server.program.display().to_string(), args)
    }

    /// Where S3 is served.
    pub fn gateways(&self) -> Vec<String> {
        let gateways = self.hosts.iter().filter(|host| host.role.has(Role::Gateway));
        gateways.map(|host| format!("{}:{S3}", host.address)).collect()
    }

    /// The gateways among some hosts, numbered as for [`Lab::client`].
    pub(crate) fn gateways_on(&self, wanted: impl Fn(&Host) -> bool) -> Vec<usize> {
        let gateways = self.hosts.iter().filter(|host| host.role.has(Role::Gateway));
        gateways.enumerate().filter(|(_, host)| wanted(host)).map(|(gateway, _)| gateway).collect()
    }

    /// A client whose clock follows its gateway's.
    pub fn client(&self, gateway: usize) -> Client {
        let gateways: Vec<&Host> = self.hosts.iter().filter(|host| host.role.has(Role::Gateway)).collect();
        let host = gateways[gateway % gateways.len()];
        Client::with_keys(&format!("{}:{S3}", host.address), &self.key.0, &self.key.1)
            .with_clock(host.clock.as_ref().map(|clock| clock.offset.clone()).unwrap_or_default())
    }

    /// Sets the offset of some hosts' clocks, and waits until each has read its clock. The operator's moves with all hosts.
    pub(crate) fn set_clocks(&self, hosts: &[usize], seconds: i64) -> Result<(), String> {
        let clocks = || hosts.iter().filter_map(|at| self.hosts[*at].clock.as_ref());
        let operator = self.operator_clock.as_ref().filter(|_| hosts.len() == self.hosts.len());
        clocks().chain(operator).try_for_each(|clock| clock.set(seconds))?;
        until("the hosts to read their new time, which needs a dynamically linked binary", || {
            clocks().filter(|clock| clock.was_read()).count() == hosts.len()
        })
    }

    pub(crate) fn faulty_disk(&self, at: usize) -> Result<Disk, String> {
        self.hosts[at].faulty_disk.clone().ok_or_else(|| "the host has no faulty disk".to_owned())
    }

    /// Starts a host's process, where it does not run.
    ///
    /// # Errors
    /// Where it cannot be started.
    pub fn start(&mut self, at: usize) -> Result<(), String> {
        let server = &mut self.hosts[at].server;
        if server.process().is_some() { Ok(()) } else { server.spawn(&[]).map_err(|error| error.to_string()) }
    }

    /// Stops a host, starts it again, and waits until it serves and all is well.
    ///
    /// # Errors
    /// Where it cannot be started, or the cluster does not become well.
    pub fn restart(&mut self, at: usize) -> Result<(), String> {
        self.stop(at);
        self.start(at)?;
        self.until_serving(at)?;
        self.until_healthy()
    }

    /// Waits until a host's clients can reach it.
    pub(crate) fn until_serving(&self, at: usize) -> Result<(), String> {
        let host = &self.hosts[at];
        let port = if host.role.has(Role::Gateway) { S3 } else { RPC };
        let address: SocketAddr = format!("{}:{port}", host.address)
            .parse()
            .map_err(|error: std::net::AddrParseError| error.to_string())?;
        until("a host to accept connections", || {
            TcpStream::connect_timeout(&address, Duration::from_secs(1)).is_ok()
        })
    }

    /// Ends a host's process without a chance to do anything.
    pub fn kill(&mut self, at: usize) {
        self.hosts[at].server.kill();
    }

    /// Kills the hosts of a rack, or all, and drops what their disks have not flushed.
    pub(crate) fn cut_power(&mut self, rack: Option<usize>) -> Result<(), String> {
        let hosts = Vec::from_iter(
            (0..self.hosts.len()).filter(|at| rack.is_none_or(|rack| self.hosts[*at].rack == rack)),
        );
        // The hosts stop together, so that none reacts to the loss of another.
        hosts.iter().for_each(|at| self.signal(*at, "STOP"));
        hosts.iter().for_each(|at| self.kill(*at));
        let mounts = || hosts.iter().flat_map(|at| &self.hosts[*at].mounts);
        mounts().try_for_each(|mount| cut_power(mount))?;
        mounts().try_for_each(|mount| {
            until("a disk to be unmounted", || run("umount", &[&mount.display().to_string()]).is_ok())?;
            mount_image(mount)
        })
    }

    /// Whether a host runs an older version.
    pub fn is_old(&self, at: usize) -> bool {
        self.hosts[at].server.program != self.program
    }

    /// Stops a host, and starts it with the current version.
    ///
    /// # Errors
    /// Where it cannot be started, or the cluster does not become well.
    pub fn upgrade(&mut self, at: usize) -> Result<(), String> {
        self.hosts[at].server.program = self.program.clone();
        self.restart(at)
    }

    /// SIGTERM, and waits.
    pub fn stop(&mut self, at: usize) {
        let server = &mut self.hosts[at].server;
        self.bad_exits.extend(
            server.process().is_some().then(|| server.stop().err()).flatten().map(|it| it.to_string()),
        );
    }

    /// Sends a signal to a host's process.
    pub fn signal(&self, at: usize, signal: &str) {
        let _gone = self.hosts[at].server.process().map(|process| process.signal(signal));
    }

    fn nft(&self, at: usize, rule: &[&str]) -> Result<(), String> {
        let namespace = &self.hosts[at].namespace;
        run("nsenter", &[&[network_of(namespace).as_str(), "nft"], rule].concat()).map(|_| ())
    }

    /// Drops what comes in at a host, as `rule` says.
    ///
    /// # Errors
    /// Where nftables refuse.
    pub fn drop_incoming(&self, at: usize, rule: &[&str]) -> Result<(), String> {
        self.nft(at, &["add", "table", "inet", "chaos"])?;
        self.nft(at, &["add", "chain", "inet", "chaos", "input", "{ type filter hook input priority 0; }"])?;
        self.nft(at, &[&["add", "rule", "inet", "chaos", "input"], rule].concat())
    }

    /// Lets everything in again.
    pub fn heal_network(&self) {
        for at in 0..self.hosts.len() {
            let _none = self.nft(at, &["delete", "table", "inet", "chaos"]);
        }
    }

    /// Where a host's disk is mounted.
    pub fn disk(&self, at: usize) -> PathBuf {
        self.hosts[at].server.dir.join(self.hosts[at].role.disk())
    }

    /// Gives all disks, which must be in memory, another size.
    pub(crate) fn resize_disks(&self, bytes: u64) -> Result<(), String> {
        let options = format!("remount,size={bytes}");
        let mut mounts = self.hosts.iter().flat_map(|host| &host.mounts);
        mounts.try_for_each(|mount| run("mount", &["-o", &options, &mount.display().to_string()]).map(drop))
    }

    /// A storage node's devices, as `device list` shows them.
    pub fn devices(&self, at: usize) -> Vec<serde_json::Value> {
        let devices = self.order_json(&["device", "list"]).unwrap_or_default();
        let devices: Vec<serde_json::Value> = serde_json::from_value(devices).unwrap_or_default();
        devices
            .into_iter()
            .filter(|it| it["host"] == self.hosts[at].name.as_str() && it["duty"] != "removed")
            .collect()
    }

    /// The device on [`Lab::disk`].
    pub fn device(&self, at: usize) -> Option<serde_json::Value> {
        let (devices, path) = (self.devices(at), self.disk(at).display().to_string());
        devices.iter().find(|device| device["path"] == path.as_str()).or(devices.first()).cloned()
    }

    pub fn status(&self) -> Option<serde_json::Value> {
        self.order_json(&["status"]).ok()
    }

    pub fn is_healthy(&self) -> bool {
        self.status().is_some_and(|status| status["healthy"] == true)
    }

    /// Waits until the cluster is well.
    ///
    /// # Errors
    /// With what is wrong, where it is not well in time.
    pub fn until_healthy(&self) -> Result<(), String> {
        until("health", || self.is_healthy()).map_err(|error| {
            let problems = self.status().map(|status| status["problems"].to_string());
            format!("{error}: {}", problems.unwrap_or_default())
        })
    }

    /// The bad exits, and the panics in the logs of all hosts and other computers.
    pub(crate) fn crashes(&self) -> Vec<String> {
        [self.bad_exits.clone(), self.logged("panicked at")].concat()
    }

    /// From each log that has `words`, the first such line and the next.
    pub(crate) fn logged(&self, words: &str) -> Vec<String> {
        let computers = fs::read_dir(&self.dir).into_iter().flatten().flatten();
        let logs = computers.flat_map(|entry| ["log", "earlier.log"].map(|name| entry.path().join(name)));
        logs.filter_map(|log| {
            let text = fs::read_to_string(&log).ok()?;
            let lines = Vec::from_iter(text.lines().skip_while(|line| !line.contains(words)).take(2));
            (!lines.is_empty()).then(|| format!("{}: {}", log.display(), lines.join(" ")))
        })
        .collect()
    }

    /// The ends of all logs.
    pub fn logs(&self) -> String {
        self.hosts.iter().map(|host| host.server.log_tail()).collect()
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        // A process cannot end while its disk hangs.
        self.hosts.iter().flat_map(|host| &host.faulty_disk).for_each(|disk| disk.set(None));
        for at in 0..self.hosts.len() {
            self.kill(at);
            for mount in &self.hosts[at].mounts {
                // Only a faulty disk's image is a mount too.
                let [disk, image] =
                    [mount.clone(), mount.with_extension("img")].map(|it| it.display().to_string());
                let _gone = run("umount", &["-l", &disk, &image]);
            }
            let _gone = run("ip", &["netns", "del", &self.hosts[at].namespace]);
        }
        let _gone = run("ip", &["link", "del", &self.tag]);
    }
}
