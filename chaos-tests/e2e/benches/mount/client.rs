//! Mounts the benchmark's space with `hf` or rclone.

use crate::fixture::{Fixture, SPACE};
use holdfast_e2e::{ACCESS_KEY, SECRET_KEY, devices::Device, eventually, memory_mib, succeeds, suites};
use std::{
    fs::{self, File},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};
use tempfile::TempDir;

/// The cache limit of both clients. With the default sizes neither reaches it.
const CACHE_SIZE: &str = "4GiB";

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Client {
    Hf,
    Rclone,
    /// rclone without its delay of 5 s before an upload.
    RcloneNoDelay,
}

impl Client {
    pub const ALL: [Self; 3] = [Self::Hf, Self::Rclone, Self::RcloneNoDelay];

    /// For rows that write nothing, where the delay has no effect.
    pub const READERS: [Self; 2] = [Self::Hf, Self::Rclone];

    pub fn name(self) -> &'static str {
        match self {
            Self::Hf => "hf",
            Self::Rclone => "rclone",
            Self::RcloneNoDelay => "rclone-0s",
        }
    }
}

/// `HOLDFAST_BENCH_RCLONE`, or else the current rclone that `make test-all` installs, or else the system's.
fn rclone() -> Command {
    let current = Some(suites::clients().join("rclone/bin/rclone")).filter(|path| path.is_file());
    let chosen = std::env::var_os("HOLDFAST_BENCH_RCLONE").map(PathBuf::from).or(current);
    let mut command = Command::new(chosen.unwrap_or_else(|| "rclone".into()));
    // rclone 1.60 does not start with AWS_CA_BUNDLE set, and this server has no TLS.
    command.env("RCLONE_CONFIG", "/dev/null").env_remove("AWS_CA_BUNDLE");
    command
}

pub fn rclone_version() -> String {
    let mut command = rclone();
    command.arg("version");
    suites::run(command).lines().next().unwrap_or_default().to_owned()
}

fn rclone_mount(fixture: &Fixture, state: &Path, top: &str, options: &[&str]) -> Command {
    let mut command = rclone();
    command.args(["mount", &format!(":s3:{SPACE}"), top, "--vfs-cache-mode", "full"]).args(options);
    command.args(["--vfs-cache-max-size", CACHE_SIZE, "--cache-dir"]).arg(state);
    command.args(["--s3-provider", "Other", "--s3-endpoint", &format!("http://{}", fixture.server().s3)]);
    // rclone 1.60 always sends an ACL, and a space accepts only this one.
    command.args(["--s3-acl", "bucket-owner-full-control"]);
    command.env("RCLONE_S3_ACCESS_KEY_ID", ACCESS_KEY).env("RCLONE_S3_SECRET_ACCESS_KEY", SECRET_KEY);
    command
}

fn hf_mount(fixture: &Fixture, state: &Path, top: &str) -> Command {
    let device = Device { home: state.to_owned(), root: top.into(), daemon: None, transport: None };
    device.login(&fixture.world.sync, "alice", "laptop");
    device.command(&["mount", top, SPACE, "--foreground", "--cache-size", CACHE_SIZE])
}

/// Returns whether it was permitted. Dirty pages are written first, so a run does not pay for the one before it.
pub fn drop_page_cache() -> bool {
    rustix::fs::sync();
    fs::write("/proc/sys/vm/drop_caches", "1").is_ok()
}

/// A running mount. Dropping it ends the process and removes its state and cache.
pub struct Mount {
    process: Child,
    top: String,
    dir: TempDir,
}

impl Mount {
    /// Mounts with cold caches. The top folder is listed once, so that neither client connects on the clock.
    pub fn start(fixture: &Fixture, client: Client) -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let (state, top) = (dir.path().join("state"), dir.path().join("mount").display().to_string());
        fs::create_dir(&top).expect("the mount point is created");
        let device_number = || fs::metadata(&top).expect("the mount point exists").dev();
        let unmounted = device_number();
        let mut command = match client {
            Client::Hf => hf_mount(fixture, &state, &top),
            Client::Rclone => rclone_mount(fixture, &state, &top, &[]),
            Client::RcloneNoDelay => rclone_mount(fixture, &state, &top, &["--vfs-write-back", "0s"]),
        };
        drop_page_cache();
        let log = File::create(dir.path().join("log")).expect("a log file");
        let process = command.stdout(Stdio::null()).stderr(log).spawn().expect("the client starts");
        let mut mount = Self { process, top: top.clone(), dir };
        eventually("the mount appears", || {
            let status = mount.process.try_wait().expect("the client's status");
            assert!(status.is_none(), "{} has ended: {status:?}", client.name());
            device_number() != unmounted
        });
        for entry in fs::read_dir(&top).expect("the top folder opens") {
            entry.expect("the top folder is listed");
        }
        mount
    }

    pub fn path(&self, path: &str) -> PathBuf {
        Path::new(&self.top).join(path)
    }

    pub fn peak_memory_mib(&self) -> f64 {
        let peak = memory_mib(self.process.id(), "VmHWM");
        assert!(peak > 0.0, "the client has ended");
        peak
    }
}

impl Drop for Mount {
    fn drop(&mut self) {
        let _may_have_ended = self.process.kill();
        let _status = self.process.wait();
        succeeds("fusermount3", &["-uz", &self.top]);
        if std::thread::panicking() {
            let log = fs::read_to_string(self.dir.path().join("log")).unwrap_or_default();
            eprintln!("the client's log:\n{log}");
        }
    }
}
