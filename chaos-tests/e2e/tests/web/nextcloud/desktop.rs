//! `nextcloudcmd`, which has the desktop app's sync engine, in the versions of Debian 12 and Debian 13.

mod long;
mod scenario;

use super::{App, encode, proxy::Proxy};
use holdfast_e2e::{can, devices::Device, files, succeeds, suites::clients};
use std::{
    fs,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

/// The most requests that a run may make when nothing has changed.
const IDLE_REQUESTS_MAX: usize = 5;

/// Lines of the client's log that a failure shows.
const LOG_TAIL: usize = 40;

#[derive(Clone, Copy, Debug)]
enum Release {
    /// Version 3.7.
    Debian12,
    /// Version 3.16.
    Debian13,
}

impl Release {
    /// The directory that the package is installed or unpacked in.
    fn prefix(self) -> PathBuf {
        match self {
            Self::Debian12 => PathBuf::from("/"),
            Self::Debian13 => clients().join("nextcloudcmd-debian-13"),
        }
    }

    fn program(self) -> String {
        match self {
            Self::Debian12 => "nextcloudcmd".to_owned(),
            Self::Debian13 => self.prefix().join("nextcloudcmd").display().to_string(),
        }
    }

    fn is_installed(self) -> bool {
        can(&format!("nextcloudcmd of {self:?}"), || succeeds(&self.program(), &["--version"]))
    }
}

/// A folder that `nextcloudcmd` syncs through a proxy.
struct Desktop {
    release: Release,
    /// Only its file helpers are used. It runs no `hf`.
    disk: Device,
    proxy: Proxy,
    url: String,
    /// Replaces the client's own chunk size, which starts at 10 MB or 100 MiB and grows.
    chunk_bytes: Option<usize>,
}

impl Desktop {
    /// A client with an empty folder in `parent`, and the credentials of `app`.
    fn new(release: Release, parent: &Path, app: &App) -> Self {
        let dir = parent.join(format!("{release:?}"));
        let disk = Device { home: dir.join("home"), root: dir.join("files"), daemon: None, transport: None };
        for folder in [&disk.home, &disk.root] {
            fs::create_dir_all(folder).expect("a directory");
        }
        let proxy = Proxy::to(&app.web.address);
        let url = format!("http://{}:{}@{}", app.user, encode(&app.password), proxy.address);
        Self { release, disk, proxy, url, chunk_bytes: None }
    }

    /// Starts one run. The proxy counts from here.
    fn start(&self) -> Child {
        self.proxy.reset();
        let log = fs::File::create(self.disk.home.join("log")).expect("a log");
        let mut command = Command::new(self.release.program());
        // The user's own settings, such as a proxy, must not apply.
        command
            .env_clear()
            .env("PATH", "/usr/bin:/bin")
            .env("HOME", &self.disk.home)
            .env("LC_ALL", "C.UTF-8");
        if let Some(bytes) = self.chunk_bytes {
            command.env("OWNCLOUD_CHUNK_SIZE", bytes.to_string());
            command.env("OWNCLOUD_TARGET_CHUNK_UPLOAD_DURATION", "0");
        }
        command.args(["--non-interactive", "--exclude"]);
        command.arg(self.release.prefix().join("etc/Nextcloud/sync-exclude.lst"));
        command.arg(&self.disk.root).arg(&self.url);
        command.stdin(Stdio::null()).stdout(log.try_clone().expect("a log")).stderr(log);
        command.spawn().expect("nextcloudcmd starts")
    }

    /// Waits for a run that must succeed.
    #[track_caller]
    fn finish(&self, mut run: Child) {
        let status = run.wait().expect("the run ends");
        assert!(status.success(), "{:?} failed with {status}:\n{}", self.release, self.log_tail());
    }

    #[track_caller]
    fn sync(&self) {
        self.finish(self.start());
    }

    /// One run that may fail. Returns whether it succeeded.
    fn try_sync(&self) -> bool {
        self.start().wait().expect("the run ends").success()
    }

    fn log_tail(&self) -> String {
        let log = self.disk.log();
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(LOG_TAIL)..].join("\n")
    }

    /// As [`Device::tree`], without the client's database.
    fn tree(&self) -> Vec<String> {
        self.disk.tree().into_iter().filter(|line| !line.starts_with(".sync_")).collect()
    }

    /// The local file with this content, under any name.
    #[track_caller]
    fn file_with(&self, content: &str) -> PathBuf {
        let has_content = |path: &PathBuf| fs::read(path).is_ok_and(|bytes| bytes == content.as_bytes());
        let Some(path) = files(&self.disk.root).into_iter().find(has_content) else {
            panic!("{:?} lost {content:?}: {:#?}\n{}", self.release, self.tree(), self.log_tail());
        };
        path
    }

    #[track_caller]
    fn assert_idle_run_is_cheap(&self) {
        // The client's own uploads change folder tags, which it reads in the next run.
        self.sync();
        self.sync();
        let requests = self.proxy.requests();
        assert!((1..=IDLE_REQUESTS_MAX).contains(&requests.len()), "{:?}: {requests:#?}", self.release);
    }
}

#[test]
fn debian_12_syncs_beside_hf_and_s3() {
    scenario::run(Release::Debian12);
}
