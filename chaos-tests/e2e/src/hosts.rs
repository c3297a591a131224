//! Hosts that each have all roles and two disks, as a small installation has them.

use super::{Client, SOON, free_address, holdfast};
use serde_json::Value;
use std::{
    fs,
    path::{Path, PathBuf},
    process::{Child, Command},
    time::{Duration, Instant},
};

/// Runs `holdfast` with an operator directory. Returns whether it succeeded, and its output.
pub fn operate(operator: &Path, args: &[&str]) -> (bool, String) {
    let output =
        Command::new(holdfast()).arg("--operator").arg(operator).args(args).output().expect("it runs");
    let mut text = String::from_utf8_lossy(&output.stdout).into_owned();
    if !output.status.success() {
        text += &String::from_utf8_lossy(&output.stderr);
    }
    (output.status.success(), text)
}

/// One host. Its process is killed when it is dropped.
pub struct Host {
    pub name: String,
    pub dir: PathBuf,
    pub listen: String,
    pub s3: String,
    /// Variables for the next start.
    pub environment: Vec<(&'static str, PathBuf)>,
    process: Option<Child>,
}

impl Host {
    /// Writes the configuration file of the host `name` below `root`.
    pub fn new(root: &Path, name: &str, extra: &str) -> Self {
        let dir = root.join(name);
        fs::create_dir_all(&dir).expect("a directory");
        let host = Self {
            name: name.to_owned(),
            dir,
            listen: free_address(),
            s3: free_address(),
            environment: Vec::new(),
            process: None,
        };
        host.configure(extra, 2);
        host
    }

    /// Writes the file of a cluster host, with `extra` lines.
    pub fn configure(&self, extra: &str, disks: usize) {
        let name = &self.name;
        let keys = format!("name = '{name}'\nroles = ['meta', 'storage', 'gateway']\nplace = 'z/r/{name}'\n");
        self.configure_single(&format!("{keys}listen = '{}'\n{extra}", self.listen), disks);
    }

    /// Writes the file of a single host, with `extra` lines.
    pub fn configure_single(&self, extra: &str, disks: usize) {
        let (data, s3) = (self.data(), &self.s3);
        let mut text = format!(
            "data = '{}'\ns3 = '{s3}'\nmetrics = '127.0.0.1:0'\nsync = '127.0.0.1:0'\n{extra}\n",
            data.display()
        );
        (0..disks).for_each(|disk| text += &format!("[[device]]\ndir = '{}'\n", self.disk(disk).display()));
        fs::write(self.config(), text).expect("a file");
    }

    pub fn config(&self) -> String {
        self.dir.join("config.toml").display().to_string()
    }

    pub fn data(&self) -> PathBuf {
        self.dir.join("data")
    }

    pub fn disk(&self, number: usize) -> PathBuf {
        self.dir.join(format!("disk-{number}"))
    }

    pub fn log(&self) -> String {
        fs::read_to_string(self.dir.join("log")).unwrap_or_default()
    }

    /// Starts the process with an empty log, and does not wait for it.
    pub fn spawn(&mut self, args: &[&str]) {
        let log = fs::File::create(self.dir.join("log")).expect("a log");
        let mut command = Command::new(holdfast());
        command.args(["server", "--config", &self.config()]).args(args).envs(super::resource_settings());
        command.envs(self.environment.clone());
        command.stdout(log.try_clone().expect("a log")).stderr(log);
        self.process = Some(command.spawn().expect("it starts"));
    }

    /// Waits until the running process has logged `text`.
    pub fn until_logged(&mut self, text: &str) {
        let start = Instant::now();
        while !self.log().contains(text) {
            let ended =
                self.process.as_mut().expect("it was started").try_wait().expect("its state").is_some();
            assert!(
                !ended && start.elapsed() < SOON,
                "{} has not logged {text:?}:\n{}",
                self.name,
                self.log()
            );
            std::thread::park_timeout(Duration::from_millis(50));
        }
    }

    /// Starts the process and waits until it serves.
    pub fn start(&mut self, args: &[&str]) {
        self.spawn(args);
        self.until_logged("ready ");
    }

    /// Stops the process with SIGTERM.
    pub fn stop(&mut self) {
        let mut process = self.process.take().expect("it runs");
        assert!(Command::new("kill").arg(process.id().to_string()).status().expect("kill runs").success());
        assert!(process.wait().expect("it ends").success(), "{}", self.log());
    }

    pub fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            let _already_ended = process.kill();
            let _already_ended = process.wait();
        }
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.kill();
        if std::thread::panicking() {
            let log = self.log();
            let lines: Vec<&str> = log.lines().collect();
            println!("== {}\n{}", self.name, lines[lines.len().saturating_sub(25)..].join("\n"));
        }
    }
}

/// The operator of such hosts, with the root key.
pub struct Operator {
    pub dir: PathBuf,
    pub access_key: String,
    pub secret_key: String,
}

impl Operator {
    /// The operator with the identity in `dir`, and the root key that was printed in `output`.
    pub fn new(dir: PathBuf, output: &str) -> Self {
        let value = |name: &str| {
            let found = output.lines().find_map(|line| line.trim().strip_prefix(name));
            found.unwrap_or_else(|| panic!("{name} is missing in {output}")).to_owned()
        };
        Self {
            dir,
            access_key: value("export AWS_ACCESS_KEY_ID="),
            secret_key: value("export AWS_SECRET_ACCESS_KEY="),
        }
    }

    /// Starts a healthy cluster of three hosts with a 2+2 pool.
    pub fn of_three_hosts(root: &Path, extra: &str) -> (Self, [Host; 3]) {
        Self::of_hosts(root, ["h1", "h2", "h3"].map(|name| Host::new(root, name, extra)))
    }

    /// The same with hosts that the caller has prepared.
    pub fn of_hosts(root: &Path, mut hosts: [Host; 3]) -> (Self, [Host; 3]) {
        let dir = root.join("operator");
        let (succeeded, text) = operate(&dir, &["cluster", "init", "--config", &hosts[0].config()]);
        assert!(succeeded, "{text}");
        let operator = Self::new(dir, &text);
        let [first, others @ ..] = &mut hosts;
        first.spawn(&[]);
        others.iter_mut().for_each(|host| operator.join(host, &first.listen));
        operator.until("six disks and three voters", |status| {
            length(&status["devices"]) == 6 && length(&status["voters"]) == 3
        });
        operator.order(&["pool", "create", "--profile", "2+2", "--domain", "node", "--groups", "4"]);
        hosts.iter_mut().for_each(|host| host.until_logged("ready "));
        operator.until_healthy();
        (operator, hosts)
    }

    /// Starts `host` with a new join token.
    pub fn join(&self, host: &mut Host, seed: &str) {
        let token = self.order(&["cluster", "token", "create", "--role", "meta,storage,gateway"]);
        host.spawn(&["--join", seed, "--token", token.trim()]);
    }

    /// Runs a command that must succeed.
    pub fn order(&self, args: &[&str]) -> String {
        let (succeeded, text) = operate(&self.dir, args);
        assert!(succeeded, "{args:?}: {text}");
        text
    }

    /// Runs a command that must fail.
    pub fn refused(&self, args: &[&str]) -> String {
        let (succeeded, text) = operate(&self.dir, args);
        assert!(!succeeded, "{args:?} was not refused: {text}");
        text
    }

    pub fn json(&self, args: &[&str]) -> Value {
        serde_json::from_str(&self.order(&[args, &["--json"]].concat())).expect("JSON")
    }

    /// Waits until the JSON output of a command is as `wanted`.
    pub fn until_shown(&self, what: &str, args: &[&str], wanted: impl Fn(&Value) -> bool) {
        let start = Instant::now();
        loop {
            let (_, text) = operate(&self.dir, &[args, &["--json"]].concat());
            if serde_json::from_str(&text).is_ok_and(|shown| wanted(&shown)) {
                return;
            }
            assert!(start.elapsed() < SOON, "it did not come about: {what}\n{text}");
            std::thread::park_timeout(Duration::from_millis(200));
        }
    }

    /// Waits until the status is as `wanted`.
    pub fn until(&self, what: &str, wanted: impl Fn(&Value) -> bool) {
        self.until_shown(what, &["status"], wanted);
    }

    pub fn until_healthy(&self) {
        self.until("health", |status| status["healthy"] == true);
    }

    pub fn client(&self, host: &Host) -> Client {
        Client::with_keys(&host.s3, &self.access_key, &self.secret_key)
    }
}

/// The length of a JSON array; 0 for any other value.
pub fn length(array: &Value) -> usize {
    array.as_array().map_or(0, Vec::len)
}
