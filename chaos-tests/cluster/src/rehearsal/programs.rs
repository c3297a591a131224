//! S3 applications that use boto3. Their requests give the share that succeeds with default retries.

use super::report::Requests;
use crate::{
    Lab,
    harness::process::Daemon,
    lab::{S3, command},
    retention::put,
};
use std::{fs, path::PathBuf};

const BUCKET: &str = "programs";
const PROCESSES: usize = 3;

struct Program {
    process: Daemon,
    log: PathBuf,
    /// Lines of the log that are counted.
    counted: usize,
}

#[derive(Default)]
pub struct Programs {
    running: Vec<Program>,
    /// Processes so far. Each has a prefix of its own.
    started: usize,
    requests: Requests,
    violations: Vec<String>,
}

impl Programs {
    pub fn start(lab: &Lab) -> Result<Self, String> {
        put(&lab.client(0), &format!("/{BUCKET}"), &[], &[], b"")?;
        let mut programs = Self::default();
        programs.resume(lab).map(|()| programs)
    }

    /// Starts new processes, which expect nothing that earlier ones wrote.
    pub fn resume(&mut self, lab: &Lab) -> Result<(), String> {
        for _ in 0..PROCESSES {
            self.started += 1;
            let name = format!("program-{}", self.started);
            let (endpoint, log) =
                (format!("http://{}:{S3}", lab.own_address()), lab.dir.join(format!("{name}.log")));
            let mut python = command("python3", lab.operator_clock.as_ref());
            python.args(["-c", include_str!("program.py"), &endpoint, BUCKET, &name]);
            // The user's own settings, such as retries or a proxy, must not apply.
            python.env("AWS_CONFIG_FILE", "/dev/null").env("no_proxy", "*");
            for name in ["AWS_PROFILE", "AWS_SESSION_TOKEN", "AWS_MAX_ATTEMPTS", "AWS_RETRY_MODE"] {
                python.env_remove(name);
            }
            python.env("AWS_ACCESS_KEY_ID", &lab.key.0).env("AWS_SECRET_ACCESS_KEY", &lab.key.1);
            let process =
                Daemon::spawn(&mut python, log.clone()).map_err(|error| format!("python3: {error}"))?;
            self.running.push(Program { process, log, counted: 0 });
        }
        Ok(())
    }

    pub fn stop(&mut self) {
        self.count();
        self.running.clear();
    }

    fn count(&mut self) {
        for Program { process, log, counted } in &mut self.running {
            self.violations.extend(process.check_running().err().map(|error| error.to_string()));
            let text = fs::read_to_string(log).unwrap_or_default();
            // A last line without a newline is still being written, so the next call counts it.
            for line in text.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n')).skip(*counted) {
                *counted += 1;
                match line.split_once(' ').unwrap_or((line, "")) {
                    ("ok", _) => self.requests.count(Ok(())),
                    ("failed", reason) => self.requests.count(Err(reason.to_owned())),
                    ("violation", what) => self.violations.push(what.to_owned()),
                    // A warning of Python's.
                    _ => {}
                }
            }
        }
    }

    /// The requests and the violations since the last call.
    pub fn take_requests(&mut self) -> (Requests, Vec<String>) {
        self.count();
        (std::mem::take(&mut self.requests), std::mem::take(&mut self.violations))
    }
}
