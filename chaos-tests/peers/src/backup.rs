//! The rows that measure the backup, and the commands that they share. The target is a MinIO with one drive.

pub mod folder;
pub mod puts;
pub mod restore;

use crate::{
    options::{Against, Config},
    process,
    s3::BUCKET,
    systems::{Spec, System},
};
use holdfast_e2e::{ACCESS_KEY, SECRET_KEY};
use serde_json::Value;
use std::{
    io,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

/// The backup's prefix in the target's bucket.
const PREFIX: &str = "holdfast";

const REMOTE: &str = "target";

/// Each poll starts a process, which takes CPU time from the work that is measured.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

fn start_target(scratch: &Path, config: &Config) -> io::Result<System> {
    match &config.against {
        Against::Peers(bin) => Spec::BackupTarget { bin: bin.clone() }.start(scratch),
        Against::Baseline(_) | Against::Nothing => {
            Err(io::Error::other("this row needs MinIO. Run it without --baseline and --only-holdfast"))
        }
    }
}

/// The URL of the target's S3 endpoint.
fn endpoint_url(target: &System) -> String {
    format!("http://{}", target.endpoint.addresses[0])
}

fn verdict(is_met: bool) -> &'static str {
    if is_met { "met" } else { "missed" }
}

/// Runs the operator's commands against one single-host server.
struct Operator {
    program: PathBuf,
    data: PathBuf,
}

impl Operator {
    fn new(config: &Config, server: &System) -> Self {
        Self { program: config.build.join("holdfast"), data: server.data_dir() }
    }

    fn run(&self, arguments: &[&str]) -> io::Result<String> {
        process::output(Command::new(&self.program).args(arguments).arg("--data").arg(&self.data))
    }

    fn create_remote(&self, target: &System) -> io::Result<()> {
        let url = endpoint_url(target);
        let keys = ["--access-key", ACCESS_KEY, "--secret-key", SECRET_KEY];
        self.run(&[["remote", "create", REMOTE, "--url", url.as_str()].as_slice(), keys.as_slice()].concat())
            .map(drop)
    }

    /// Enables the backup, and waits for its first recovery point.
    fn enable_backup(&self) -> io::Result<()> {
        self.run(&["backup", "enable", "--remote", REMOTE, "--bucket", BUCKET, "--prefix", PREFIX])?;
        self.wait_for("the first recovery point", |status| status["recovery_point_ms"].is_u64())
    }

    fn status(&self) -> io::Result<Value> {
        serde_json::from_str(&self.run(&["backup", "status", "--json"])?).map_err(io::Error::other)
    }

    /// Polls the backup's status until `done` accepts it.
    fn wait_for(&self, what: &str, done: impl Fn(&Value) -> bool) -> io::Result<()> {
        let mut last = Ok(Value::Null);
        let waited = process::wait_until(what, POLL_INTERVAL, &mut [], || {
            last = self.status();
            last.as_ref().ok().is_none_or(&done)
        });
        let status = last?;
        waited.map_err(|error| io::Error::other(format!("{error} (last status: {status})")))
    }
}
