//! One host: its configuration, its server process, and the operator's commands that make it part of a cluster.

use super::{
    Result,
    process::{self, Daemon, WAIT_MAX},
};
use crate::{Client, client};
use std::{
    collections::BTreeMap,
    ffi::OsString,
    fs::{self, File},
    io::Write,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::{Duration, Instant},
};

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The output of `cluster init`, which has the root key.
const INIT_OUTPUT: &str = "init.txt";

/// A host's directory and its process, which is killed on drop. The hosts of a cluster and its `operator` share a parent directory.
pub struct Host {
    pub name: String,
    pub dir: PathBuf,
    pub program: PathBuf,
    /// The network namespace in which the server runs.
    pub namespace: Option<String>,
    /// The limit of [`Host::wait_for`].
    pub timeout: Duration,
    environment: BTreeMap<&'static str, OsString>,
    process: Option<Daemon>,
}

impl Host {
    /// The stopped host in the directory `name` below `root`.
    pub fn new(program: &Path, root: &Path, name: &str) -> Self {
        let absolute = |path: &Path| std::path::absolute(path).expect("a working directory");
        Self {
            name: name.to_owned(),
            dir: absolute(&root.join(name)),
            program: absolute(program),
            namespace: None,
            timeout: WAIT_MAX,
            environment: BTreeMap::new(),
            process: None,
        }
    }

    /// Sets variables for the server's next start.
    pub fn set_environment(
        &mut self,
        variables: impl IntoIterator<Item = (&'static str, impl Into<OsString>)>,
    ) {
        self.environment.extend(variables.into_iter().map(|(name, value)| (name, value.into())));
    }

    /// The settings that make a host part of a cluster. `roles` are separated by commas, and `rack` is `ZONE/RACK`.
    pub fn membership(&self, roles: &str, rack: &str, listen: &str) -> String {
        let (name, roles) = (&self.name, Vec::from_iter(roles.split(',')));
        format!("name = '{name}'\nroles = {roles:?}\nplace = '{rack}/{name}'\nlisten = '{listen}'\n")
    }

    /// Writes the configuration, with the directories `data`, `disk-0`, `disk-1` and so on below `base`.
    pub fn configure(&self, settings: &str, base: &Path, disks: usize) -> Result {
        let mut text = format!("data = '{}'\n{settings}\n", base.join("data").display());
        for disk in 0..disks {
            text += &format!("[[device]]\ndir = '{}'\n", base.join(format!("disk-{disk}")).display());
        }
        fs::create_dir_all(&self.dir)?;
        Ok(fs::write(self.config(), text)?)
    }

    /// The path of the configuration file.
    pub fn config(&self) -> String {
        self.path("config.toml").display().to_string()
    }

    /// Adds a line to the configuration, for the next start.
    pub fn add_setting(&self, line: &str) -> Result {
        let path = self.config();
        Ok(fs::write(&path, format!("{line}\n{}", fs::read_to_string(&path)?))?)
    }

    /// The address that the configuration has for `key`.
    pub fn address(&self, key: &str) -> Result<String> {
        let (config, prefix) = (fs::read_to_string(self.config())?, format!("{key} = "));
        let value = config.lines().find_map(|line| line.strip_prefix(&prefix));
        Ok(value.ok_or_else(|| format!("the host has no {key} address"))?.trim_matches('\'').to_owned())
    }

    /// `holdfast` in the host's directory, with the operator's identity.
    pub fn command(&self) -> Command {
        let mut command = Command::new(&self.program);
        command.current_dir(&self.dir).args(["--operator", "../operator"]).stdin(Stdio::null());
        command
    }

    /// Runs an operator command, which must succeed, and returns its output.
    pub fn operate(&self, args: &[&str]) -> Result<String> {
        Ok(process::output(self.command().args(args))?)
    }

    pub fn json(&self, args: &[&str]) -> Result<serde_json::Value> {
        Ok(serde_json::from_str(&self.operate(&[args, &["--json"]].concat())?)?)
    }

    /// Creates a cluster with this host as its first member, and starts the host.
    pub fn init_cluster(&mut self) -> Result {
        let output = self.operate(&["cluster", "init", "--config", &self.config()])?;
        fs::write(self.dir.with_file_name(INIT_OUTPUT), output)?;
        self.spawn(&[])?;
        self.wait_for("the first member", |host| host.json(&["device", "list"]).is_ok())
    }

    /// Starts the host for the first time, with a join token.
    pub fn join(&mut self, member: &Self, roles: &str) -> Result {
        let mut token = String::new();
        self.wait_for("a join token", |_| {
            token = member.operate(&["cluster", "token", "create", "--role", roles]).unwrap_or_default();
            !token.is_empty()
        })?;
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

    /// Starts the process, and does not wait for it. The last run's log moves to the end of `earlier.log`.
    pub fn spawn(&mut self, args: &[&str]) -> Result {
        File::options()
            .create(true)
            .append(true)
            .open(self.path("earlier.log"))?
            .write_all(self.log().as_bytes())?;
        let mut command = Command::new(&self.program);
        if let Some(namespace) = &self.namespace {
            // "ip netns exec" would also keep every file system mounted that is mounted now.
            command = Command::new("nsenter");
            command.arg(format!("--net=/var/run/netns/{namespace}")).arg(&self.program);
        }
        command.args(["server", "--config", &self.config()]).args(args);
        command.current_dir(&self.dir).envs(&self.environment);
        self.process = Some(Daemon::spawn(&mut command, self.path("log"))?);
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

    /// Polls until `done` is true. Fails after the timeout.
    pub fn wait_for(&mut self, what: &str, done: impl FnMut(&Self) -> bool) -> Result {
        match self.poll(Instant::now() + self.timeout, done)? {
            true => Ok(()),
            false => Err(format!("timed out waiting for {what}\n{}", self.log_tail()).into()),
        }
    }

    /// Whether `done` became true before the deadline. Fails if the process exits first.
    pub fn poll(&mut self, deadline: Instant, mut done: impl FnMut(&Self) -> bool) -> Result<bool> {
        process::poll(deadline, POLL_INTERVAL, || {
            let running = self.process.iter_mut().try_for_each(Daemon::check_running);
            if done(self) { Ok(true) } else { Ok(running.map(|()| false)?) }
        })
    }

    /// Stops the process with SIGTERM. Fails unless it exits cleanly.
    pub fn stop(&mut self) -> Result {
        match self.process.take().ok_or("the host does not run")?.stop()? {
            status if status.success() => Ok(()),
            status => Err(format!("a host ended with {status}\n{}", self.log_tail()).into()),
        }
    }

    /// Forgets a server that has exited by itself with status 1 and `error`. [`Self::stop`] reports any other exit.
    pub fn accept_exit_with_error(&mut self, error: &str) {
        let is_logged = self.log_tail().contains(error);
        self.process.take_if(|process| is_logged && process.exit_code() == Some(1));
    }

    pub fn kill(&mut self) {
        self.process = None;
    }

    /// The server, from its start until it is stopped or killed.
    pub fn process(&self) -> Option<&Daemon> {
        self.process.as_ref()
    }

    pub fn into_process(self) -> Option<Daemon> {
        self.process
    }

    /// # Panics
    /// If the host was not started.
    pub fn pid(&self) -> u32 {
        self.process.as_ref().expect("the host runs").pid()
    }

    pub fn log(&self) -> String {
        fs::read_to_string(self.dir.join("log")).unwrap_or_default()
    }

    /// The end of the log, under the host's name.
    pub fn log_tail(&self) -> String {
        format!("== {}\n{}\n", self.name, process::log_tail(&self.path("log")))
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

    /// The access key and the secret key of a cluster from [`Host::init_cluster`].
    pub fn root_key(&self) -> Result<(String, String)> {
        root_key(&fs::read_to_string(self.dir.with_file_name(INIT_OUTPUT))?)
    }

    /// An S3 client with the root key.
    pub fn client(&self) -> Result<Client> {
        let (access_key, secret_key) = self.root_key()?;
        Ok(Client::with_keys(&self.address("s3")?, &access_key, &secret_key))
    }

    pub fn path(&self, relative: impl AsRef<Path>) -> PathBuf {
        self.dir.join(relative)
    }
}

/// The access key and the secret key that `cluster init` or a first start printed.
pub fn root_key(output: &str) -> Result<(String, String)> {
    let value = |prefix: &str| {
        let found = output.lines().find_map(|line| line.trim().strip_prefix(prefix));
        found.map(str::to_owned).ok_or_else(|| format!("{prefix} is missing in {output}"))
    };
    Ok((value("export AWS_ACCESS_KEY_ID=")?, value("export AWS_SECRET_ACCESS_KEY=")?))
}
