//! Real hosts and their operator. Configurations use relative paths, so a copy of their directory runs as it is.

use crate::{Result, scenario::Run};
use holdfast_e2e::{Client, client, free_address, hosts::Operator};
use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

/// The longest wait for something that is not being measured.
pub const SETUP_TIMEOUT: Duration = Duration::from_secs(300);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Lines of a log that an error shows.
const LOG_TAIL_LINES: usize = 10;

/// Fixed, so that results do not depend on the machine's memory. Without a read cache, every GET reads a disk.
const MEMORY_SETTINGS: [(&str, &str); 4] = [
    ("HOLDFAST_UPLOAD_MEMORY", "256MiB"),
    ("HOLDFAST_DOWNLOAD_MEMORY", "256MiB"),
    ("HOLDFAST_METADATA_CACHE", "256MiB"),
    ("HOLDFAST_READ_CACHE", "0"),
];

/// The output of `cluster init`, which has the root key.
const INIT_OUTPUT: &str = "init.txt";

/// A host's directory and its process, which is killed on drop.
pub struct Host {
    pub dir: PathBuf,
    binary: PathBuf,
    process: Option<Child>,
}

impl Host {
    /// Writes the configuration of a new host. `roles` are separated by commas.
    pub fn create(run: &Run, name: &str, roles: &str, disks: u64, settings: &str) -> Result<Self> {
        let host = Self::open(run, name);
        fs::create_dir_all(&host.dir)?;
        let list: Vec<&str> = roles.split(',').collect();
        let mut text = format!("name = '{name}'\nroles = {list:?}\nplace = 'z/r/{name}'\ndata = 'data'\n");
        let gateway_ports = if list.contains(&"gateway") { &["s3", "sync"][..] } else { &[] };
        for key in ["listen", "metrics"].iter().chain(gateway_ports) {
            text += &format!("{key} = '{}'\n", free_address());
        }
        text += settings;
        (0..disks).for_each(|disk| text += &format!("\n[[device]]\ndir = 'disk-{disk}'"));
        fs::write(host.dir.join("config.toml"), text)?;
        Ok(host)
    }

    /// A stopped host that was created earlier.
    pub fn open(run: &Run, name: &str) -> Self {
        Self { dir: run.dir.join(name), binary: run.binary.clone(), process: None }
    }

    /// Adds a line to the configuration, for the next start.
    pub fn add_setting(&self, line: &str) -> Result {
        let path = self.dir.join("config.toml");
        Ok(fs::write(&path, format!("{line}\n{}", fs::read_to_string(&path)?))?)
    }

    /// The address that the configuration has for `key`.
    pub fn address(&self, key: &str) -> Result<String> {
        let (config, prefix) = (fs::read_to_string(self.dir.join("config.toml"))?, format!("{key} = "));
        let value = config.lines().find_map(|line| line.strip_prefix(&prefix));
        Ok(value.ok_or_else(|| format!("the host has no {key} address"))?.trim_matches('\'').to_owned())
    }

    /// `holdfast` in the host's directory, with the operator's identity.
    pub fn command(&self) -> Command {
        let mut command = Command::new(&self.binary);
        command.current_dir(&self.dir).args(["--operator", "../operator"]).stdin(Stdio::null());
        // The audit and the archive log their ends at the debug level.
        command.env(
            "HOLDFAST_LOG",
            "info,holdfast_meta_raft_server::collector=debug,holdfast_storage_node_maintenance::archive=debug",
        );
        command
    }

    /// Runs an operator command, which must succeed, and returns its output.
    pub fn operate(&self, args: &[&str]) -> Result<String> {
        let output = self.command().args(args).output()?;
        if !output.status.success() {
            return Err(
                format!("holdfast {}: {}", args[0], String::from_utf8_lossy(&output.stderr).trim()).into()
            );
        }
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    pub fn json(&self, args: &[&str]) -> Result<serde_json::Value> {
        Ok(serde_json::from_str(&self.operate(&[args, &["--json"]].concat())?)?)
    }

    /// Creates a cluster with this host as its first member, and starts the host.
    pub fn init_cluster(&mut self) -> Result {
        let output = self.operate(&["cluster", "init", "--config", "config.toml"])?;
        fs::write(self.dir.with_file_name(INIT_OUTPUT), output)?;
        self.spawn(&[])?;
        self.wait_for_status("the first member", |_| true)
    }

    /// Starts the host for the first time, with a join token.
    pub fn join(&mut self, member: &Self, roles: &str) -> Result {
        let token = member.operate(&["cluster", "token", "create", "--role", roles])?;
        self.spawn(&["--join", &member.address("listen")?, "--token", token.trim()])
    }

    pub fn wait_for_disks(&mut self, disks: u64) -> Result {
        self.wait_for("all disks", |host| host.disks_up() == disks)
    }

    /// How many of the cluster's disks are in service; 0 if no member answers.
    pub fn disks_up(&self) -> u64 {
        let disks = self.json(&["device", "list"]).unwrap_or_default();
        disks.as_array().into_iter().flatten().filter(|disk| disk["up"] == true).count() as u64
    }

    /// Waits until the cluster has this many disks, and creates its first pool.
    pub fn create_pool(&mut self, disks: u64, options: &[&str]) -> Result {
        self.wait_for_disks(disks)?;
        self.operate(&[&["pool", "create"], options].concat()).map(drop)
    }

    /// Starts the process with an empty log, and does not wait for it.
    pub fn spawn(&mut self, args: &[&str]) -> Result {
        let log = File::create(self.dir.join("log"))?;
        let mut command = self.command();
        command.args(["server", "--config", "config.toml"]).args(args).envs(MEMORY_SETTINGS);
        self.process = Some(command.stdout(log.try_clone()?).stderr(log).spawn()?);
        Ok(())
    }

    /// Starts the process and waits until it serves.
    pub fn start(&mut self) -> Result {
        self.spawn(&[])?;
        self.wait_until_ready()
    }

    pub fn is_ready(&self) -> bool {
        self.log().lines().any(|line| line.starts_with("ready "))
    }

    pub fn wait_until_ready(&mut self) -> Result {
        self.wait_for("the start of a host", Self::is_ready)
    }

    pub fn wait_for_status(&mut self, what: &str, wanted: impl Fn(&serde_json::Value) -> bool) -> Result {
        self.wait_for(what, |host| host.json(&["status"]).is_ok_and(|status| wanted(&status)))
    }

    /// Polls until `done` is true. Fails after [`SETUP_TIMEOUT`].
    pub fn wait_for(&mut self, what: &str, done: impl FnMut(&Self) -> bool) -> Result {
        match self.poll(Instant::now() + SETUP_TIMEOUT, done)? {
            true => Ok(()),
            false => Err(format!("timed out waiting for {what}\n{}", self.log_tail()).into()),
        }
    }

    /// Whether `done` became true before the deadline. Fails if the process exits.
    pub fn poll(&mut self, deadline: Instant, mut done: impl FnMut(&Self) -> bool) -> Result<bool> {
        loop {
            if let Some(status) = self.process.as_mut().map(Child::try_wait).transpose()?.flatten() {
                return Err(format!("a host ended with {status}\n{}", self.log_tail()).into());
            }
            if done(self) {
                return Ok(true);
            }
            if Instant::now() >= deadline {
                return Ok(false);
            }
            pause(POLL_INTERVAL);
        }
    }

    /// Stops the process with SIGTERM, and waits for it.
    pub fn stop(&mut self) -> Result {
        Command::new("kill").arg(self.pid().to_string()).status()?;
        self.process.take().expect("the host runs").wait()?;
        Ok(())
    }

    pub fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            let _already_ended = process.kill();
            let _already_ended = process.wait();
        }
    }

    /// # Panics
    /// If the host was not started.
    pub fn pid(&self) -> u32 {
        self.process.as_ref().expect("the host runs").id()
    }

    pub fn log(&self) -> String {
        fs::read_to_string(self.dir.join("log")).unwrap_or_default()
    }

    fn log_tail(&self) -> String {
        let log = self.log();
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(LOG_TAIL_LINES)..].join("\n")
    }

    /// The sum of a metric's series.
    pub fn metric(&self, name: &str) -> Result<f64> {
        let page = client::fetch(&self.address("metrics")?, "/metrics");
        let series = page
            .lines()
            .filter_map(|line| line.strip_prefix(name))
            .filter(|rest| rest.starts_with([' ', '{']));
        let values = series.filter_map(|rest| rest.rsplit(' ').next()?.parse::<f64>().ok());
        Ok(values.reduce(|sum, value| sum + value).ok_or_else(|| format!("the metric {name} is missing"))?)
    }

    /// An S3 client with the root key.
    pub fn client(&self) -> Result<Client> {
        let output = fs::read_to_string(self.dir.with_file_name(INIT_OUTPUT))?;
        let operator = Operator::new(self.dir.with_file_name("operator"), &output);
        Ok(Client::with_keys(&self.address("s3")?, &operator.access_key, &operator.secret_key))
    }

    pub fn path(&self, relative: impl AsRef<Path>) -> PathBuf {
        self.dir.join(relative)
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Sends a request on a kept connection. Any status but 200 is an error.
pub fn request(
    connection: &mut client::Connection,
    method: &str,
    path: &str,
    query: &[(&str, &str)],
    body: &[u8],
) -> Result<client::Response> {
    match connection.request(method, path, query, body)? {
        response if response.status == 200 => Ok(response),
        response => Err(format!("{method} {path} returned {}: {}", response.status, response.text()).into()),
    }
}

/// Runs `work` on `count` threads, each with its number, and returns the first error.
pub fn parallel(count: u64, work: impl Fn(u64) -> Result + Sync) -> Result {
    std::thread::scope(|scope| {
        let work = &work;
        let threads: Vec<_> = (0..count).map(|number| scope.spawn(move || work(number))).collect();
        threads.into_iter().try_for_each(|thread| thread.join().expect("workers do not panic"))
    })
}

pub fn pause(duration: Duration) {
    let end = Instant::now() + duration;
    while let Some(left) = end.checked_duration_since(Instant::now()) {
        std::thread::park_timeout(left);
    }
}
