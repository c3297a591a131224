//! The real MinIO and its client `mc`, which `make test` installs.

use crate::{
    ACCESS_KEY, Client, SECRET_KEY, Server, eventually, free_address, holdfast, possible, resource_settings,
    suites::clients,
};
use std::{
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

fn program(name: &str) -> PathBuf {
    clients().join("minio/bin").join(name)
}

/// MinIO's command line and root key, for either server.
fn configure(command: &mut Command, data: &Path, address: &str, variables: &[(&str, &str)]) {
    command.arg("server").arg(data).args(["--address", address, "--quiet"]);
    command
        .env("MINIO_ROOT_USER", ACCESS_KEY)
        .env("MINIO_ROOT_PASSWORD", SECRET_KEY)
        .envs(variables.iter().copied());
}

/// Holdfast, started in MinIO's way.
pub fn holdfast_as_minio(data: &Path, variables: &[(&str, &str)]) -> Server {
    let mut command = Command::new(holdfast());
    configure(&mut command, data, "127.0.0.1:0", variables);
    command.env("HOLDFAST_METRICS", "127.0.0.1:0").envs(resource_settings());
    Server::spawn(command, data)
}

pub struct Minio {
    process: Child,
    pub s3: String,
    _dir: tempfile::TempDir,
}

impl Minio {
    /// `None` if it is not installed.
    pub fn start(variables: &[(&str, &str)]) -> Option<Self> {
        let (dir, s3) = (tempfile::tempdir().expect("a temporary directory"), free_address());
        let mut command = Command::new(program("minio"));
        configure(&mut command, &dir.path().join("data"), &s3, variables);
        command.env("MINIO_BROWSER", "off").env("MINIO_UPDATE", "off").env("HOME", dir.path());
        let process = possible("MinIO", command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().ok())?;
        let minio = Self { process, s3, _dir: dir };
        eventually("MinIO is ready", || {
            minio.client().try_request("GET", "/", &[], &[], b"").is_ok_and(|listed| listed.status == 200)
        });
        Some(minio)
    }

    pub fn client(&self) -> Client {
        Client::with_keys(&self.s3, ACCESS_KEY, SECRET_KEY)
    }
}

impl Drop for Minio {
    fn drop(&mut self) {
        drop(self.process.kill().and_then(|()| self.process.wait()));
    }
}

/// `mc` with one server as the alias `s`.
pub struct Mc {
    alias: String,
    home: tempfile::TempDir,
}

impl Mc {
    /// `None` if it is not installed.
    pub fn new(s3: &str, (access, secret): (&str, &str)) -> Option<Self> {
        possible("mc", program("mc").exists().then_some(()))?;
        Some(Self {
            alias: format!("http://{access}:{secret}@{s3}"),
            home: tempfile::tempdir().expect("a temporary directory"),
        })
    }

    /// A shell that runs `script`, in a directory of its own.
    pub fn shell(&self, script: &str) -> Command {
        let path = std::env::var_os("PATH").unwrap_or_default();
        let path = std::env::join_paths([program("")].into_iter().chain(std::env::split_paths(&path)))
            .expect("a path");
        let mut shell = Command::new("sh");
        shell.args(["-ec", script]).current_dir(&self.home).env("PATH", path).env("HOME", self.home.path());
        shell.env("MC_HOST_s", &self.alias).env("MC_UPDATE", "off");
        shell
    }

    /// What `script` prints, or if it fails its errors.
    pub fn attempt(&self, script: &str) -> Result<String, String> {
        let output = self.shell(script).output().expect("a shell runs");
        let [out, errors] =
            [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
        if output.status.success() { Ok(out) } else { Err(out + &errors) }
    }

    #[track_caller]
    pub fn run(&self, script: &str) -> String {
        self.attempt(script).unwrap_or_else(|errors| panic!("{script}: {errors}"))
    }
}
