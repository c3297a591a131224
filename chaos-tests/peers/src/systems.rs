//! Starts the S3 servers: Holdfast, MinIO and SeaweedFS.
//!
//! Holdfast and MinIO store 4+2 shards durably. SeaweedFS stores one copy and does not call fsync.

use crate::{
    data::{Content, MIB},
    garage,
    hdd::{Disks, device::Format, rebuild},
    hosts,
    process::{self, Daemon},
    s3::{Connection, Endpoint},
    sandbox::LOOPBACK_ALIAS,
    tls::Certificate,
};
use holdfast_e2e::{ACCESS_KEY, SECRET_KEY, Server, client};
use std::{
    collections::BTreeMap,
    fs, io,
    ops::RangeInclusive,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};
use tempfile::TempDir;

const DRIVES: usize = 6;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Topology {
    /// One process with six drives.
    Single,
    /// Holdfast: 3 metadata, 6 storage and 1 gateway process. MinIO: 6 processes.
    Cluster,
    /// Six processes that each have all roles and one drive, with TLS to clients and between them.
    Hosts,
}

/// The settings of a Holdfast server.
#[derive(Clone, Copy, PartialEq)]
pub enum Tuning {
    Uncached,
    ReadCacheMib(u64),
    /// No read cache, and the fixed budgets of the `memory` row.
    FixedBudgets,
    /// No read cache, and garbage collection after one second.
    ShortGrace,
    /// No read cache, and spare drives to rebuild onto.
    SpareDrives,
}

/// A system to start, with the directory of its programs. Rows with equal specs share one running system.
#[derive(Clone, PartialEq)]
pub enum Spec {
    Holdfast {
        bin: PathBuf,
        is_baseline: bool,
        topology: Topology,
        tuning: Tuning,
    },
    Minio {
        bin: PathBuf,
        topology: Topology,
    },
    Seaweed {
        bin: PathBuf,
    },
    Garage {
        bin: PathBuf,
    },
    /// MinIO with one drive.
    BackupTarget {
        bin: PathBuf,
    },
}

/// A running system. Dropping it kills its processes and then removes its data.
pub struct System {
    pub endpoint: Endpoint,
    pub pids: Vec<u32>,
    /// The data sets that were uploaded for read rows, by object size.
    pub data_sets: BTreeMap<u64, Vec<Content>>,
    /// The address of Holdfast's `/metrics`.
    metrics: Option<String>,
    processes: Processes,
    /// Simulated disks. They follow the processes, which must be dropped first.
    pub disks: Option<Disks>,
    dir: TempDir,
}

/// The owners of a system's processes.
#[derive(Default)]
struct Processes {
    daemons: Vec<Daemon>,
    server: Option<Server>,
    _cluster: Option<ClusterNodes>,
}

/// The nodes that `deploy/local/cluster` started in this directory.
struct ClusterNodes(PathBuf);

/// Hits and misses of Holdfast's read cache, in chunks.
#[derive(Clone, Copy)]
pub struct CacheCounters {
    hits: f64,
    misses: f64,
}

impl Spec {
    pub fn label(&self) -> &'static str {
        match self {
            Self::Holdfast { is_baseline: false, .. } => "Holdfast",
            Self::Holdfast { is_baseline: true, .. } => "baseline",
            Self::Minio { .. } | Self::BackupTarget { .. } => "MinIO",
            Self::Garage { .. } => "Garage",
            Self::Seaweed { .. } => "SeaweedFS",
        }
    }

    fn drives(&self) -> usize {
        if let Self::Holdfast { tuning, .. } = self { tuning.drives() } else { DRIVES }
    }

    /// Starts the system below `scratch`, and waits until it stores objects.
    pub fn start(&self, scratch: &Path) -> io::Result<System> {
        self.start_in(tempfile::tempdir_in(scratch)?, MIB)
    }

    /// Starts a single process on new simulated disks.
    pub fn start_on_hdds(&self, scratch: &Path, format: Format) -> io::Result<System> {
        let (dir, disks) = (tempfile::tempdir_in(scratch)?, Disks::create(scratch, format, self.drives())?);
        fs::create_dir(dir.path().join("data"))?;
        // Both servers have their drives here. With a link, removing `dir` never enters the disks.
        std::os::unix::fs::symlink(disks.mounts(), dir.path().join("data/devices"))?;
        let system = self.start_in(dir, MIB)?;
        Ok(System { disks: Some(disks), ..system })
    }

    /// Stops the system cleanly, empties the caches of its simulated disks, and starts it again.
    pub fn restart_cold(&self, system: System) -> io::Result<System> {
        let System { dir, disks, data_sets, processes, .. } = system;
        let _exit_code = processes.server.map(Server::stop);
        processes.daemons.into_iter().try_for_each(|daemon| daemon.stop().map(drop))?;
        disks.iter().try_for_each(Disks::remount)?;
        // An empty probe adds no shards, and XFS preallocates no space for it.
        let system = self.start_in(dir, 0)?;
        Ok(System { disks, data_sets, ..system })
    }

    fn start_in(&self, dir: TempDir, probe_bytes: u64) -> io::Result<System> {
        let mut system = match self {
            Self::Holdfast { bin, topology: Topology::Single, tuning, .. } => holdfast(bin, *tuning, dir),
            Self::Holdfast { bin, topology: Topology::Cluster, tuning, .. } => cluster(bin, *tuning, dir)?,
            Self::Holdfast { bin, topology: Topology::Hosts, tuning, .. } => {
                hosts::start(bin, *tuning, dir).map_err(io::Error::other)?
            }
            Self::Minio { bin, topology } => minio(bin, *topology, dir)?,
            Self::Garage { bin } => garage::start(bin, dir)?,
            Self::Seaweed { bin } => seaweed(bin, dir)?,
            Self::BackupTarget { bin } => backup_target(bin, dir)?,
        };
        let mut last_error = String::new();
        let is_ready =
            || probe(&system.endpoint, probe_bytes).map_err(|error| last_error = error.to_string()).is_ok();
        process::wait_until(self.label(), POLL_INTERVAL, &mut system.processes.daemons, is_ready)
            .map_err(|error| io::Error::other(format!("{error} (last request: {last_error})")))?;
        Ok(system)
    }
}

pub const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The object that shows that a system is ready.
pub const PROBE_KEY: &str = "ready";

fn probe(endpoint: &Endpoint, size: u64) -> io::Result<()> {
    let mut connection = Connection::open(endpoint)?;
    connection.create_bucket()?;
    connection.put(PROBE_KEY, Content::unique(size))
}

impl System {
    pub fn new(addresses: Vec<String>, daemons: Vec<Daemon>, dir: TempDir) -> Self {
        Self {
            endpoint: Endpoint {
                addresses,
                access_key: ACCESS_KEY.into(),
                secret_key: SECRET_KEY.into(),
                tls: None,
            },
            pids: daemons.iter().map(Daemon::pid).collect(),
            data_sets: BTreeMap::new(),
            metrics: None,
            disks: None,
            processes: Processes { daemons, ..Processes::default() },
            dir,
        }
    }

    fn of_server(server: Server, dir: TempDir) -> Self {
        let mut system = Self::new(vec![server.s3.clone()], Vec::new(), dir);
        system.pids = vec![server.pid()];
        system.metrics = Some(server.metrics.clone());
        system.processes.server = Some(server);
        system
    }

    /// The data directory of a single Holdfast host.
    pub fn data_dir(&self) -> PathBuf {
        self.dir.path().join("data")
    }

    pub fn metric(&self, name: &str) -> f64 {
        self.metrics.as_ref().map_or(0.0, |address| sum_series(&client::fetch(address, "/metrics"), name))
    }

    /// Starts `holdfast trace`, which prints every request to a file.
    pub fn trace(&self, bin: &Path) -> io::Result<Daemon> {
        let server = self
            .processes
            .server
            .as_ref()
            .ok_or_else(|| io::Error::other("--trace needs a row with one process"))?;
        let mut command = Command::new(bin.join("holdfast"));
        Daemon::spawn(command.arg("trace").arg("--data").arg(&server.data), self.dir.path().join("trace.log"))
    }

    /// Both counters are zero for a peer, and for a build without a read cache.
    pub fn cache_counters(&self) -> CacheCounters {
        CacheCounters {
            hits: self.metric("holdfast_read_cache_hits_total"),
            misses: self.metric("holdfast_read_cache_misses_total"),
        }
    }
}

impl CacheCounters {
    /// `None` if the cache counted nothing since `earlier`.
    pub fn hit_ratio_since(self, earlier: Self) -> Option<f64> {
        let (hits, misses) = (self.hits - earlier.hits, self.misses - earlier.misses);
        (hits + misses > 0.0).then(|| hits / (hits + misses))
    }
}

/// The sum of a metric over all its labels.
fn sum_series(page: &str, name: &str) -> f64 {
    let series = page.lines().filter_map(|line| line.strip_prefix(name));
    let exact = series.filter(|rest| rest.starts_with([' ', '{']));
    exact.filter_map(|rest| rest.rsplit(' ').next()?.parse::<f64>().ok()).sum()
}

impl Tuning {
    fn drives(self) -> usize {
        if self == Self::SpareDrives { rebuild::DISKS } else { DRIVES }
    }

    pub fn environment(self) -> Vec<(&'static str, String)> {
        match self {
            Self::Uncached | Self::ShortGrace | Self::SpareDrives => {
                vec![("HOLDFAST_READ_CACHE", "0".into())]
            }
            Self::ReadCacheMib(mib) => vec![("HOLDFAST_READ_CACHE", format!("{mib}MiB"))],
            Self::FixedBudgets => vec![
                ("HOLDFAST_READ_CACHE", "0".into()),
                ("HOLDFAST_UPLOAD_MEMORY", "256MiB".into()),
                ("HOLDFAST_DOWNLOAD_MEMORY", "256MiB".into()),
                ("HOLDFAST_METADATA_CACHE", "64MiB".into()),
            ],
        }
    }
}

/// Starts `holdfast dev` from the directory `bin`, with its data in `dir/data`.
pub fn dev_server(bin: &Path, tuning: Tuning, dir: &Path, arguments: &[&str]) -> Server {
    let drives = tuning.drives().to_string();
    spawn_dev(bin, tuning, dir, &[["--ec", "4+2", "--devices", &drives].as_slice(), arguments].concat())
}

/// Starts `holdfast dev` with the profile and devices in `layout`. `dir/data` may hold a restored server.
pub fn single_host(bin: &Path, layout: &[&str], dir: TempDir) -> System {
    System::of_server(spawn_dev(bin, Tuning::Uncached, dir.path(), layout), dir)
}

fn spawn_dev(bin: &Path, tuning: Tuning, dir: &Path, arguments: &[&str]) -> Server {
    let data = dir.join("data");
    let mut command = Command::new(bin.join("holdfast"));
    command.args(["dev", "--s3", "127.0.0.1:0", "--metrics", "127.0.0.1:0"]);
    if tuning == Tuning::ShortGrace {
        command.args(["--gc-grace", "1s"]);
    }
    command.args(arguments).arg("--data").arg(&data);
    command.env("HOLDFAST_ACCESS_KEY", ACCESS_KEY).env("HOLDFAST_SECRET_KEY", SECRET_KEY);
    command.envs(tuning.environment());
    Server::spawn(command, &data)
}

fn holdfast(bin: &Path, tuning: Tuning, dir: TempDir) -> System {
    System::of_server(dev_server(bin, tuning, dir.path(), &[]), dir)
}

fn cluster(bin: &Path, tuning: Tuning, dir: TempDir) -> io::Result<System> {
    let nodes = ClusterNodes(dir.path().join("cluster"));
    let mut command = Command::new(holdfast_e2e::workspace_root().join("deploy/local/cluster"));
    command.args(["up", "--meta", "3", "--storage", "6", "--gateways", "1", "--profile", "4+2"]);
    command.arg("--data").arg(&nodes.0).env("HOLDFAST_BIN", bin.join("holdfast"));
    command.envs(tuning.environment());
    let printed = process::output(&mut command)?;
    let gateway = fs::read_to_string(nodes.0.join("gateway-1/config.toml"))?;
    let mut system = System::new(vec![value_after(&printed, "S3_ENDPOINTS=")?], Vec::new(), dir);
    system.endpoint.access_key = value_after(&printed, "ACCESS_KEY=")?;
    system.endpoint.secret_key = value_after(&printed, "SECRET_KEY=")?;
    system.metrics = Some(value_after(&gateway, "metrics = ")?);
    system.pids = nodes.pids();
    system.processes._cluster = Some(nodes);
    Ok(system)
}

fn value_after(text: &str, prefix: &str) -> io::Result<String> {
    let value = text.lines().find_map(|line| line.strip_prefix(prefix));
    let value =
        value.ok_or_else(|| io::Error::other(format!("the cluster script did not write `{prefix}`")))?;
    Ok(value.trim_matches('"').to_owned())
}

impl ClusterNodes {
    fn pids(&self) -> Vec<u32> {
        let nodes = fs::read_dir(&self.0).into_iter().flatten().flatten();
        nodes
            .filter_map(|node| fs::read_to_string(node.path().join("pid")).ok()?.trim().parse().ok())
            .collect()
    }
}

impl Drop for ClusterNodes {
    fn drop(&mut self) {
        let pids = self.pids();
        let _gone = Command::new("kill").arg("-KILL").args(pids.iter().map(u32::to_string)).output();
        let are_gone = || !pids.iter().any(|pid| Path::new(&format!("/proc/{pid}")).exists());
        let _gone = process::wait_until("the cluster to stop", POLL_INTERVAL, &mut [], are_gone);
    }
}

/// The peers' ports are fixed, because the sandbox has its own network. Holdfast's clusters use ports from 10000 up.
fn minio(bin: &Path, topology: Topology, dir: TempDir) -> io::Result<System> {
    let root = dir.path().display();
    let drives = |scheme: &str, ports: RangeInclusive<u16>| -> Vec<String> {
        ports.map(|port| format!("{scheme}://{LOOPBACK_ALIAS}:{port}{root}/drive{port}")).collect()
    };
    let (ports, drives) = match topology {
        Topology::Single => (7000..=7000, vec![format!("{root}/data/devices/dev-{{0...5}}")]),
        Topology::Cluster => (7001..=7006, drives("http", 7001..=7006)),
        Topology::Hosts => (7031..=7036, drives("https", 7031..=7036)),
    };
    let certificate = (topology == Topology::Hosts).then(|| Certificate::create(dir.path())).transpose()?;
    let addresses: Vec<_> = ports.map(|port| format!("{LOOPBACK_ALIAS}:{port}")).collect();
    let system = start_minio(bin, addresses, &drives, Some("EC:2"), certificate, dir)?;
    // The health check needs only a quorum. The other drives connect within this time.
    process::pause(Duration::from_secs(3));
    Ok(system)
}

fn backup_target(bin: &Path, dir: TempDir) -> io::Result<System> {
    let drive = format!("{}/drive", dir.path().display());
    start_minio(bin, vec!["127.0.0.1:7007".to_owned()], &[drive], None, None, dir)
}

fn start_minio(
    bin: &Path,
    addresses: Vec<String>,
    drives: &[String],
    parity: Option<&str>,
    certificate: Option<Certificate>,
    dir: TempDir,
) -> io::Result<System> {
    let spawn = |address: &String| {
        let mut command = Command::new(bin.join("minio"));
        command.args(["server", "--quiet", "--address", address]);
        if let Some(certificate) = &certificate {
            command.arg("--certs-dir").arg(&certificate.dir);
        }
        command.args(drives);
        command.envs(parity.map(|parity| ("MINIO_STORAGE_CLASS_STANDARD", parity)));
        command.env("HOME", dir.path()).envs([
            ("MINIO_ROOT_USER", ACCESS_KEY),
            ("MINIO_ROOT_PASSWORD", SECRET_KEY),
            // Allows drives on the root file system.
            ("MINIO_CI_CD", "1"),
            ("MINIO_API_REQUESTS_MAX", "1000"),
            ("MINIO_UPDATE", "off"),
            ("MINIO_BROWSER", "off"),
            ("MINIO_CALLHOME_ENABLE", "off"),
        ]);
        Daemon::spawn(&mut command, dir.path().join(format!("{address}.log")))
    };
    let daemons = addresses.iter().map(spawn).collect::<io::Result<Vec<_>>>()?;
    let mut system = System::new(addresses, daemons, dir);
    system.endpoint.tls = certificate.map(|certificate| certificate.client);
    let endpoint = &system.endpoint;
    let is_healthy = |address: &String| {
        Connection::open_at(endpoint, address)
            .and_then(|mut connection| connection.check_health("/minio/health/cluster"))
            .is_ok()
    };
    let are_healthy = || endpoint.addresses.iter().all(is_healthy);
    process::wait_until("MinIO", POLL_INTERVAL, &mut system.processes.daemons, are_healthy)?;
    Ok(system)
}

/// SeaweedFS always creates these sockets in `/tmp`, one for each gRPC port, and leaves them behind.
pub const SEAWEED_SOCKETS: &str = "/tmp/seaweedfs-*-grpc-701[1357].sock";

fn seaweed(bin: &Path, dir: TempDir) -> io::Result<System> {
    let identity = serde_json::json!({"identities": [{
        "name": "bench",
        "credentials": [{"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}],
        "actions": ["Admin", "Read", "Write", "List"],
    }]});
    fs::write(dir.path().join("s3.json"), identity.to_string())?;
    let mut command = Command::new(bin.join("weed"));
    command.current_dir(dir.path()).env("HOME", dir.path()).env("TMPDIR", dir.path());
    command.args(["server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false"]);
    for (service, port) in [("master", 7010), ("volume", 7012), ("filer", 7014), ("s3", 7016)] {
        command.args([format!("-{service}.port={port}"), format!("-{service}.port.grpc={}", port + 1)]);
    }
    command.args(["-volume.max=200", "-master.volumeSizeLimitMB=4000", "-filer.localSocket=filer.sock"]);
    command.args(["-s3", "-s3.config=s3.json", "-s3.port.iceberg=0", "-s3.localSocket=s3.sock"]);
    let daemon = Daemon::spawn(&mut command, dir.path().join("weed.log"))?;
    let mut system = System::new(vec!["127.0.0.1:7016".to_owned()], vec![daemon], dir);
    // Soon after its start, SeaweedFS closes an internal connection, which fails concurrent uploads once.
    let upload = |_| probe(&system.endpoint, 16 * MIB);
    let is_ready = || process::parallel(vec![(); 4], upload).is_ok();
    process::wait_until("SeaweedFS", POLL_INTERVAL, &mut system.processes.daemons, is_ready)?;
    Ok(system)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_metric_is_summed_over_its_labels_only() {
        let page =
            "# HELP hits 9\nhits{tier=\"memory\"} 3\nhits{tier=\"disk\"} 4\nhits_bytes 100\nmisses 2\n";
        assert_eq!((sum_series(page, "hits"), sum_series(page, "misses")), (7.0, 2.0));
    }
}
