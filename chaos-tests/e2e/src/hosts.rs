//! Hosts that each have all roles and two disks, as a small installation has them.

use super::{Client, SOON, free_address, harness, holdfast, wait::until_output};
use serde_json::Value;
use std::{
    ops::{Deref, DerefMut},
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

pub const ALL_ROLES: &str = "meta,storage,gateway";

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

/// A host of the harness, whose errors fail the test. A failed test shows its log.
pub struct Host {
    pub listen: String,
    pub s3: String,
    host: harness::Host,
}

#[track_caller]
fn check<T>(result: harness::Result<T>) -> T {
    match result {
        Ok(value) => value,
        Err(error) => panic!("{error}"),
    }
}

impl Host {
    /// Writes the configuration file of the host `name` below `root`.
    pub fn new(root: &Path, name: &str, extra: &str) -> Self {
        let mut host = harness::Host::new(Path::new(&holdfast()), root, name);
        host.set_environment(super::resource_settings());
        host.timeout = SOON;
        let host = Self { listen: free_address(), s3: free_address(), host };
        host.configure(extra, 2);
        host
    }

    /// Writes the file of a cluster host, with `extra` lines.
    pub fn configure(&self, extra: &str, disks: usize) {
        self.configure_single(&(self.membership(ALL_ROLES, "z/r", &self.listen) + extra), disks);
    }

    /// Writes the file of a single host, with `extra` lines.
    pub fn configure_single(&self, extra: &str, disks: usize) {
        let settings = format!("s3 = '{}'\nmetrics = '127.0.0.1:0'\nsync = '127.0.0.1:0'\n{extra}", self.s3);
        check(self.host.configure(&settings, &self.dir, disks));
    }

    pub fn data(&self) -> PathBuf {
        self.dir.join("data")
    }

    pub fn disk(&self, number: usize) -> PathBuf {
        self.dir.join(format!("disk-{number}"))
    }

    /// Starts the process with an empty log, and does not wait for it.
    pub fn spawn(&mut self, args: &[&str]) {
        check(self.host.spawn(args));
    }

    /// Waits until the running process has logged `text`.
    pub fn until_logged(&mut self, text: &str) {
        let is_logged = check(self.poll(Instant::now() + SOON, |host| host.log().contains(text)));
        assert!(is_logged, "{} has not logged {text:?}", self.name);
    }

    /// Starts the process and waits until it serves.
    pub fn start(&mut self, args: &[&str]) {
        self.spawn(args);
        self.until_logged("ready ");
    }

    /// Stops the process with SIGTERM.
    pub fn stop(&mut self) {
        check(self.host.stop());
    }
}

impl Deref for Host {
    type Target = harness::Host;

    fn deref(&self) -> &harness::Host {
        &self.host
    }
}

impl DerefMut for Host {
    fn deref_mut(&mut self) -> &mut harness::Host {
        &mut self.host
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        if std::thread::panicking() {
            print!("{}", self.log_tail());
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
        let (access_key, secret_key) = check(harness::root_key(output));
        Self { dir, access_key, secret_key }
    }

    /// Starts a healthy cluster of three hosts with a 2+2 pool.
    pub fn of_three_hosts(root: &Path, extra: &str) -> (Self, [Host; 3]) {
        Self::of_hosts(root, ["h1", "h2", "h3"].map(|name| Host::new(root, name, extra)))
    }

    /// The same with hosts that the caller has prepared.
    pub fn of_hosts(root: &Path, hosts: [Host; 3]) -> (Self, [Host; 3]) {
        Self::with_profile(root, hosts, "2+2")
    }

    /// The same with another erasure profile.
    pub fn with_profile(root: &Path, mut hosts: [Host; 3], profile: &str) -> (Self, [Host; 3]) {
        let [first, others @ ..] = &mut hosts;
        check(first.init_cluster());
        let (access_key, secret_key) = check(first.root_key());
        let operator = Self { dir: root.join("operator"), access_key, secret_key };
        others.iter_mut().for_each(|host| operator.join(host, &first.listen));
        operator.until("six disks and three voters", |status| {
            length(&status["devices"]) == 6 && length(&status["voters"]) == 3
        });
        operator.order(&["pool", "create", "--profile", profile, "--domain", "node", "--groups", "4"]);
        hosts.iter_mut().for_each(|host| host.until_logged("ready "));
        operator.until_healthy();
        (operator, hosts)
    }

    /// Starts `host` with a new join token.
    pub fn join(&self, host: &mut Host, seed: &str) {
        let token = self.order(&["cluster", "token", "create", "--role", ALL_ROLES]);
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
        self.shown_within(SOON, what, args, wanted);
    }

    fn shown_within(&self, limit: Duration, what: &str, args: &[&str], wanted: impl Fn(&Value) -> bool) {
        let run = || operate(&self.dir, &[args, &["--json"]].concat());
        until_output(limit, run, wanted).unwrap_or_else(|error| panic!("{what}: {error}"));
    }

    /// Waits until the status is as `wanted`.
    pub fn until(&self, what: &str, wanted: impl Fn(&Value) -> bool) {
        self.within(SOON, what, wanted);
    }

    pub fn within(&self, limit: Duration, what: &str, wanted: impl Fn(&Value) -> bool) {
        self.shown_within(limit, what, &["status"], wanted);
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
