//! The backup of a single host: its commands, restores from it, and the files of a directory target.

use super::{
    ACCESS_KEY, SECRET_KEY, SOON, Server, client::exchange, eventually, files, holdfast, hosts::operate,
    resource_settings, wait::until_output,
};
use serde_json::Value;
use std::{
    ffi::OsStr,
    fs,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, UNIX_EPOCH},
};

/// Runs `holdfast backup` with `--json`. Returns whether it succeeded, and its result.
pub fn attempt(server: &Server, args: &[&str]) -> (bool, Value) {
    let mut command = Command::new(holdfast());
    command.arg("backup").args(args).arg("--json").arg("--data").arg(&server.data);
    let output = command.output().expect("holdfast runs");
    let Ok(result) = serde_json::from_slice(&output.stdout) else {
        panic!("backup {args:?}: {}", String::from_utf8_lossy(&output.stderr));
    };
    (output.status.success(), result)
}

/// Runs a `holdfast backup` command that must succeed.
pub fn order(server: &Server, args: &[&str]) -> Value {
    let (succeeded, result) = attempt(server, args);
    assert!(succeeded, "backup {args:?}: {result:#}");
    result
}

pub fn status(server: &Server) -> Value {
    order(server, &["status"])
}

/// Waits until everything written so far is in the backup, and returns the status.
pub fn wait(server: &Server) -> Value {
    order(server, &["wait", "--timeout", "3m"])
}

/// Enables the backup to a directory, and waits for its first recovery point.
pub fn enable(server: &Server, target: &Path, more: &[&str]) -> Value {
    order(server, &[&["enable", "--dir", &target.display().to_string()], more].concat());
    wait(server)
}

/// The server's time, as `--at` takes it.
pub fn now(server: &Server) -> String {
    let now_ms = status(server)["now_ms"].as_u64().expect("a time");
    humantime::format_rfc3339_millis(UNIX_EPOCH + Duration::from_millis(now_ms)).to_string()
}

/// Waits until a restored server has every pack on its own disks.
pub fn until_refilled(server: &Server) {
    eventually("the disks are refilled", || status(server)["refill"].is_null());
}

/// Waits until the health has a reason with this code, and returns its message.
pub fn until_reported(server: &Server, code: &str) -> String {
    reported_within(SOON, server, code)
}

pub fn reported_within(limit: Duration, server: &Server, code: &str) -> String {
    let message = |status: &Value| {
        let mut reasons = status["health"]["reasons"].as_array().into_iter().flatten();
        reasons.find(|reason| reason["code"] == code).map(|reason| reason["message"].to_string())
    };
    let run = || operate(&server.data, &["status", "--json"]);
    let status = until_output(limit, run, |status| message(status).is_some());
    message(&status.unwrap_or_else(|error| panic!("{code}: {error}"))).unwrap_or_default()
}

/// The two things that an operator keeps off site. An S3 target has the root key of all test servers.
pub struct Offsite {
    pub url: String,
    pub key: PathBuf,
}

impl Offsite {
    /// The backup of `server` at `url`, which may be a directory.
    pub fn of(server: &Server, url: impl AsRef<OsStr>) -> Self {
        Self { url: url.as_ref().to_string_lossy().into_owned(), key: server.data.join("recovery.key") }
    }

    /// `holdfast recover --from-backup`, still without a destination.
    pub fn command(&self) -> Command {
        let mut command = Command::new(holdfast());
        command
            .args(["recover", "--from-backup", &self.url, "--key"])
            .arg(&self.key)
            .envs(resource_settings());
        command.env("AWS_ACCESS_KEY_ID", ACCESS_KEY).env("AWS_SECRET_ACCESS_KEY", SECRET_KEY);
        command.env("AWS_REGION", "us-east-1").env_remove("AWS_SESSION_TOKEN");
        command
    }

    /// Starts a standby in `data`.
    pub fn follow(&self, data: &Path, args: &[&str]) -> Standby {
        let (mut command, metrics) = (self.command(), super::free_address());
        command.args(["--follow", "--metrics", &metrics, "--data"]).arg(data).args(args);
        Standby { process: command.stdout(Stdio::null()).spawn().expect("holdfast runs"), metrics }
    }

    /// Runs `holdfast recover --from-backup`. Returns whether it succeeded, and its output.
    pub fn run(&self, data: &Path, args: &[&str]) -> (bool, String) {
        let output = self.command().arg("--data").arg(data).args(args).output().expect("holdfast runs");
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        (output.status.success(), text)
    }

    /// Runs `holdfast recover --from-backup`, which must succeed, and returns its output.
    #[track_caller]
    pub fn recover(&self, data: &Path, args: &[&str]) -> String {
        let (succeeded, text) = self.run(data, args);
        assert!(succeeded, "recover {args:?}: {text}");
        text
    }

    /// Runs `holdfast recover --from-backup`, which must fail and name `cause`.
    #[track_caller]
    pub fn refused(&self, data: &Path, args: &[&str], cause: &str) {
        let (succeeded, text) = self.run(data, args);
        assert!(!succeeded && text.contains(cause), "recover {args:?} must fail with {cause:?}: {text}");
    }
}

/// A running `holdfast recover --follow`. Dropping it kills the process.
pub struct Standby {
    process: Child,
    metrics: String,
}

impl Standby {
    fn get(&self, path: &str) -> Option<String> {
        let head = format!("GET {path} HTTP/1.1\r\nHost: standby\r\nConnection: close\r\n\r\n");
        exchange(&self.metrics, head.as_bytes(), b"", false).ok().map(|response| response.text())
    }

    /// Its answer at `/health/ready`; null until it listens.
    pub fn readiness(&self) -> Value {
        self.get("/health/ready").and_then(|text| serde_json::from_str(&text).ok()).unwrap_or_default()
    }

    pub fn metric(&self, name: &str) -> f64 {
        let page = self.get("/metrics").expect("the standby answers");
        page.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok()).expect("it has the metric")
    }

    /// Whether it is ready, and has the recovery point of a backup's status.
    pub fn has(&self, status: &Value) -> bool {
        let answer = self.readiness();
        answer["ready"] == true
            && answer["standby"]["time_ms"].as_u64() >= status["recovery_point_ms"].as_u64()
    }
}

impl Drop for Standby {
    fn drop(&mut self) {
        let _ended_before = self.process.kill();
        let _reaped = self.process.wait();
    }
}

/// The packs in a directory target, with the largest last.
pub fn packs(target: &Path) -> Vec<PathBuf> {
    let partitions =
        fs::read_dir(target.join("partitions")).into_iter().flatten().flatten().map(|entry| entry.path());
    let mut packs: Vec<PathBuf> =
        partitions.chain([target.to_owned()]).flat_map(|dir| files(&dir.join("packs"))).collect();
    packs.sort_by_cached_key(|path| fs::metadata(path).map_or(0, |found| found.len()));
    packs
}

/// Inverts the middle byte of a file. A second call undoes it.
pub fn flip(path: &Path) {
    let mut bytes = fs::read(path).expect("a file");
    let middle = bytes.len() / 2;
    bytes[middle] = !bytes[middle];
    fs::write(path, bytes).expect("a write");
}

/// The second copy of an object in a directory target, or in a partition's part of it.
pub fn second_copy(part: &Path, object: &Path) -> PathBuf {
    part.join("copies").join(object.strip_prefix(part).expect("an object of this part"))
}

/// Adds a partition after the one numbered `last`, and sends new buckets there.
pub fn add_partition(server: &Server, last: usize) {
    server.order(&["partition", "add"]);
    eventually("the partition opens", || operate(&server.data, &["partition", "close", &last.to_string()]).0);
}

/// Waits until no verification or drill is about to start by itself.
pub fn until_drilled(server: &Server) {
    eventually("the first drill has ended", || {
        let status = status(server);
        status["drill"].is_object() && status["verification"].is_object()
    });
}
