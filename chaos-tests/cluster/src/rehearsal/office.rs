//! People's computers, which work in one shared space: synced folders, a mount, and Nextcloud's desktop app.

use super::report::Requests;
use crate::{
    Client,
    harness::process::{Daemon, pause, stdout_of},
    lab::{self, run, until},
    workload::{object_body, object_size},
};
use rand::{RngExt, rngs::StdRng, seq::IteratorRandom};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::{self, Write},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    thread,
    time::Duration,
};

pub const SPACE: &str = "office";
pub const PASSWORD: &str = "a rehearsal's password";

/// The pause between two changes in the office.
const PAUSE: Duration = Duration::from_secs(2);

/// Content by path.
pub type Tree = BTreeMap<String, Vec<u8>>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Kind {
    Folder,
    Mount,
    /// With the URL that has its app password.
    App(String),
}

/// Runs a command that must succeed, with [`PASSWORD`] as its input.
pub fn with_password(command: &mut Command) -> Result<String, String> {
    let name =
        format!("{} {:?}", command.get_program().display(), Vec::from_iter(command.get_args().take(3)));
    let mut run = || {
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        // A command that needs no password may have ended already.
        let _unread = child.stdin.take().map(|mut input| writeln!(input, "{PASSWORD}"));
        stdout_of(&name, &child.wait_with_output()?)
    };
    run().map_err(|error| error.to_string())
}

pub struct Computer {
    pub name: String,
    kind: Kind,
    hf: PathBuf,
    dir: PathBuf,
    daemon: Option<Daemon>,
}

impl Computer {
    pub fn new(parent: &Path, name: &str, kind: Kind, hf: &Path) -> Result<Self, String> {
        let dir = parent.join(name);
        fs::create_dir_all(dir.join("files")).map_err(|error| error.to_string())?;
        Ok(Self { name: name.to_owned(), kind, hf: hf.to_owned(), dir, daemon: None })
    }

    /// Where the space's files are. The app has a folder for each space.
    pub fn root(&self) -> PathBuf {
        let files = self.dir.join("files");
        let Kind::App(_) = self.kind else { return files };
        let mut folders = fs::read_dir(&files).into_iter().flatten().flatten();
        let folder = folders.find(|entry| entry.file_name().to_string_lossy().starts_with(SPACE));
        folder.map_or(files.join(SPACE), |entry| entry.path())
    }

    fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(&self.hf);
        command.args(args).env("HF_HOME", self.dir.join("state")).env("no_proxy", "*");
        command
    }

    pub fn hf(&self, args: &[&str]) -> Result<String, String> {
        with_password(&mut self.command(args)).map_err(|error| format!("on {}: {error}", self.name))
    }

    pub fn log_in(&self, server: &str, user: &str) -> Result<(), String> {
        self.hf(&["login", server, "--user", user, "--device", &self.name, "--password-stdin"]).map(drop)
    }

    /// Begins to sync or mount the space.
    pub fn connect(&mut self) -> Result<(), String> {
        let root = self.root().display().to_string();
        match self.kind {
            Kind::Folder => self.hf(&["sync", "add", SPACE, &root]).and_then(|_| self.start_daemon()),
            Kind::Mount => self.start_daemon().and_then(|()| self.hf(&["mount", &root, SPACE]).map(drop)),
            Kind::App(_) => {
                // The app waits for a confirmation if all of its files change, so one lies outside the space.
                fs::write(self.dir.join("files/notes.txt"), "text").map_err(|error| error.to_string())?;
                self.flush()
            }
        }
    }

    fn start_daemon(&mut self) -> Result<(), String> {
        let daemon = Daemon::spawn(&mut self.command(&["daemon"]), self.dir.join("log"));
        self.daemon = Some(daemon.map_err(|error| error.to_string())?);
        until("a daemon to answer", || self.dir.join("state/daemon.sock").exists())
    }

    pub fn upgrade(&mut self, hf: &Path) -> Result<(), String> {
        hf.clone_into(&mut self.hf);
        let Some(mut daemon) = self.daemon.take() else { return Ok(()) };
        self.hf(&["daemon", "stop"])?;
        until("the old daemon to end", || daemon.check_running().is_err())?;
        self.start_daemon()
    }

    /// Sends this computer's changes, and gets the others'. Fails if that takes more than a moment.
    pub fn flush(&self) -> Result<(), String> {
        match &self.kind {
            Kind::Folder => self.hf(&["sync", "wait", "--timeout", "10"]).map(drop),
            Kind::Mount => {
                let mounts = self.hf(&["mount", "--json"])?;
                let status: serde_json::Value = serde_json::from_str(&mounts).unwrap_or_default();
                if status[0]["pending_changes"] == 0 {
                    Ok(())
                } else {
                    Err(format!("the mount has changes: {status}"))
                }
            }
            Kind::App(url) => {
                let mut app = lab::command("timeout", None);
                app.args(["120", "nextcloudcmd"]);
                app.env("HOME", &self.dir).env("LC_ALL", "C.UTF-8").env("no_proxy", "*").stdin(Stdio::null());
                app.args(["--non-interactive", "--exclude", "/etc/Nextcloud/sync-exclude.lst"]);
                let output = app.arg(self.dir.join("files")).arg(url).output();
                let output = output.map_err(|error| error.to_string())?;
                let log = if output.status.success() { "log" } else { "failure.log" };
                let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
                fs::write(self.dir.join(log), &text).map_err(|it| it.to_string())?;
                if output.status.success() {
                    Ok(())
                } else {
                    let is_cause =
                        |line: &&str| line.contains("[ warning") && line.to_lowercase().contains("error");
                    let line = text.lines().rfind(is_cause).unwrap_or_default();
                    // Without the file's name, so that the report can count equal causes.
                    let cause = line.split_once("SyncFileItem::").or_else(|| line.split_once("]:"));
                    let cause = cause.map_or("", |(_, cause)| cause.trim());
                    Err(format!("nextcloudcmd ended with {}: {cause:.90}", output.status))
                }
            }
        }
    }

    /// The files of the space, as this computer has them.
    pub fn tree(&self) -> Result<Tree, String> {
        let (root, mut tree) = (self.root(), Tree::new());
        let mut open = vec![root.clone()];
        let mut walk = || -> io::Result<()> {
            while let Some(directory) = open.pop() {
                for entry in fs::read_dir(directory)? {
                    let path = entry?.path();
                    if path.is_dir() {
                        open.extend((!path.ends_with(".holdfast")).then_some(path));
                    } else {
                        tree.insert(
                            path.strip_prefix(&root).unwrap_or(&path).display().to_string(),
                            fs::read(&path)?,
                        );
                    }
                }
            }
            Ok(())
        };
        walk().map_err(|error| format!("reading the files of {}: {error}", self.name))?;
        Ok(tree)
    }
}

impl Drop for Computer {
    fn drop(&mut self) {
        self.daemon = None;
        if self.kind == Kind::Mount {
            let _gone = run("umount", &["-l", &self.root().display().to_string()]);
        }
    }
}

pub struct Office {
    pub computers: Vec<Computer>,
    /// An S3 client of the space's owner.
    owner: Client,
    /// What people have saved.
    saved: Tree,
    random: StdRng,
    requests: Requests,
}

impl Office {
    pub fn new(owner: Client, random: StdRng) -> Self {
        Self { computers: Vec::new(), owner, saved: Tree::new(), random, requests: Requests::default() }
    }

    pub fn position(&self, name: &str) -> Result<usize, String> {
        self.computers
            .iter()
            .position(|it| it.name == name)
            .ok_or_else(|| format!("{name} has left the office"))
    }

    /// Creates, edits or deletes a file. Each computer has a folder of its own, so the result is known.
    pub fn work(&mut self, at: usize) {
        let Computer { name, kind, .. } = &self.computers[at];
        let own = self.saved.keys().filter(|path| path.split('/').next() == Some(name));
        // The app would miss two edits within a second, so it only adds files.
        let earlier = own.choose(&mut self.random).filter(|_| !matches!(kind, Kind::App(_))).cloned();
        match (self.random.random_range(0..10), earlier) {
            (action @ 0..6, Some(path)) => self.change(at, path, action == 0),
            _ => self.add_file(at),
        }
    }

    pub fn add_file(&mut self, at: usize) {
        let path = format!("{}/{:016x}.bin", self.computers[at].name, self.random.random::<u64>());
        self.change(at, path, false);
    }

    fn change(&mut self, at: usize, path: String, deletes: bool) {
        let (computer, seed) = (&self.computers[at], self.random.random::<u64>());
        let file = computer.root().join(&path);
        let result = if deletes {
            fs::remove_file(&file).map(|()| self.saved.remove(&path))
        } else {
            let body = object_body(seed, object_size(seed, 40_000));
            fs::create_dir_all(computer.root().join(&computer.name))
                .and_then(|()| fs::write(&file, &body))
                .map(|()| self.saved.insert(path, body))
        };
        let result = result.map(drop).map_err(|error| format!("saving on {}: {error}", computer.name));
        match computer.kind {
            Kind::Folder if result.is_ok() => {}
            Kind::Folder | Kind::Mount => self.requests.count(result),
            Kind::App(_) => self.requests.count(result.and_then(|()| computer.flush())),
        }
    }

    /// The saves on the mount and the runs of the app since the last call.
    pub fn take_requests(&mut self) -> Requests {
        std::mem::take(&mut self.requests)
    }

    fn compare(&self, place: &str, found: &Tree) -> Result<(), String> {
        let paths: BTreeSet<&String> = self.saved.keys().chain(found.keys()).collect();
        let size = |tree: &Tree, path: &String| tree.get(path).map(Vec::len);
        let wrong: Vec<String> = paths
            .into_iter()
            .filter(|path| self.saved.get(*path) != found.get(*path))
            .map(|path| {
                format!("{path} has {:?} bytes instead of {:?}", size(found, path), size(&self.saved, path))
            })
            .collect();
        match wrong.len() {
            0 => Ok(()),
            count => Err(format!("{count} files differ on {place}: {}", wrong[..count.min(5)].join("; "))),
        }
    }

    /// The files of the space, as S3 has them.
    fn stored(&self) -> Result<Tree, String> {
        let get =
            |path: &str, query: &[(&str, &str)]| match self.owner.try_request("GET", path, query, &[], b"") {
                Ok(response) if response.status == 200 => Ok(response),
                other => Err(format!("GET {path}: {:?}", other.map(|response| response.text()))),
            };
        let (mut tree, mut after) = (Tree::new(), String::new());
        loop {
            let keys =
                get(&format!("/{SPACE}"), &[("list-type", "2"), ("start-after", &after)])?.elements("Key");
            let Some(last) = keys.last() else { return Ok(tree) };
            after.clone_from(last);
            for key in keys.into_iter().filter(|key| !key.ends_with('/')) {
                let body = get(&format!("/{SPACE}/{key}"), &[])?.body;
                tree.insert(key, body);
            }
        }
    }

    /// Waits until every computer and S3 have exactly the files that were saved. Returns their number.
    pub fn settle(&self) -> Result<usize, String> {
        retry(|| self.computers.iter().try_for_each(Computer::flush))?;
        for computer in &self.computers {
            let compare = || self.compare(&computer.name, &computer.tree()?);
            retry(|| compare().or_else(|_| computer.flush().and_then(|()| compare())))?;
        }
        retry(|| self.compare("the server", &self.stored()?))?;
        Ok(self.saved.len())
    }
}

/// Repeats `work` until it succeeds. After the time that a cluster has to recover, returns its last error.
pub fn retry(mut work: impl FnMut() -> Result<(), String>) -> Result<(), String> {
    let mut last = Ok(());
    let _timed_out = until("success", || {
        last = work().inspect_err(|_| pause(Duration::from_secs(1)));
        last.is_ok()
    });
    last
}

/// An office in which people work, except while it is locked.
pub struct SharedOffice(Arc<Mutex<Office>>);

impl SharedOffice {
    pub fn start(office: Office) -> Self {
        let office = Arc::new(Mutex::new(office));
        let shared = Arc::downgrade(&office);
        thread::spawn(move || {
            while let Some(office) = shared.upgrade() {
                let mut office = office.lock().unwrap_or_else(PoisonError::into_inner);
                if let Some(at) = (0..office.computers.len()).choose(&mut office.random) {
                    office.work(at);
                }
                drop(office);
                pause(PAUSE);
            }
        });
        Self(office)
    }

    pub fn lock(&self) -> MutexGuard<'_, Office> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for SharedOffice {
    fn drop(&mut self) {
        self.lock().computers.clear();
    }
}
