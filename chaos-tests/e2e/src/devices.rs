//! People's devices: `hf` and its daemon, each with a directory of its own, against a real server.

use super::{Client, Server, eventually, harness::clock::Clock, succeeds};
use std::{
    fs,
    io::Write,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::{Child, Command, Output, Stdio},
    time::{Duration, UNIX_EPOCH},
};

pub const PASSWORD: &str = "correct horse battery";

/// The client's program lies beside the server's.
pub fn hf() -> PathBuf {
    super::binary("hf")
}

/// A system with the user alice.
pub struct World {
    pub server: Option<Server>,
    pub sync: String,
    /// The clock of the server and its operator, from the next start on.
    pub clock: Option<Clock>,
    options: &'static [&'static str],
    /// Last, so that it is removed after the processes that write to it have ended.
    pub dir: tempfile::TempDir,
}

impl Default for World {
    fn default() -> Self {
        Self::new()
    }
}

impl World {
    pub fn new() -> Self {
        Self::with(&[])
    }

    /// The same of a server with more options.
    pub fn with(options: &'static [&'static str]) -> Self {
        Self::prepared(options, |_data| {})
    }

    /// The same, once somebody has prepared the directory of the server's data.
    pub fn prepared(options: &'static [&'static str], prepare: impl FnOnce(&Path)) -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let data = dir.path().join("data");
        fs::create_dir(&data).expect("it is made");
        prepare(&data);
        // A port of its own, which it has again when it is started again.
        let sync = super::free_address();
        let mut world = Self { dir, server: None, sync, clock: None, options };
        world.start();
        world.operate(&["user", "create", "alice", "--password-stdin"]);
        world
    }

    /// What an operator does.
    pub fn operate(&self, args: &[&str]) {
        let output = self.try_operate(args);
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }

    pub fn try_operate(&self, args: &[&str]) -> Output {
        let mut command = Command::new(super::holdfast());
        command
            .args(args)
            .arg("--data")
            .arg(self.data())
            .envs(self.clock.iter().flat_map(Clock::environment));
        feed(command, PASSWORD)
    }

    pub fn data(&self) -> PathBuf {
        self.dir.path().join("data")
    }

    pub fn start(&mut self) {
        let options = [&["--ec", "2+1", "--devices", "3", "--sync", &self.sync], self.options].concat();
        let mut command = super::command(&self.data(), &options);
        command.envs(self.clock.iter().flat_map(Clock::environment));
        self.server = Some(Server::spawn(command, &self.data()));
    }

    pub fn client(&self) -> Client {
        let offset = self.clock.as_ref().map(|clock| clock.offset.clone());
        self.server.as_ref().expect("it runs").client().with_clock(offset.unwrap_or_default())
    }

    /// A time on the server's clock, in milliseconds, that is after all earlier changes and before all later ones.
    pub fn moment(&self) -> u64 {
        let now_ms = || UNIX_EPOCH.elapsed().expect("a time after 1970").as_millis() as u64;
        let moment_ms = now_ms() + 2;
        eventually("the moment passes", || now_ms() > moment_ms + 2);
        let offset =
            self.clock.as_ref().map_or(0, |clock| clock.offset.load(std::sync::atomic::Ordering::Relaxed));
        moment_ms.saturating_add_signed(offset * 1000)
    }

    /// The address of the web port.
    pub fn web(&self) -> &str {
        self.server.as_ref().and_then(|server| server.web.as_ref()).expect("it serves the web app")
    }

    pub fn device(&self, name: &str) -> Device {
        self.device_of("alice", name)
    }

    pub fn device_of(&self, user: &str, name: &str) -> Device {
        let home = self.dir.path().join(format!("home-{name}"));
        let device = Device { home, root: self.dir.path().join(name), daemon: None, transport: None };
        device.login(&self.sync, user, name);
        device
    }

    /// A device of alice's that reaches the server at another address, and only by `transport`.
    pub fn device_behind(&self, name: &str, address: &str, transport: &'static str) -> Device {
        let home = self.dir.path().join(format!("home-{name}"));
        let device =
            Device { home, root: self.dir.path().join(name), daemon: None, transport: Some(transport) };
        device.login(address, "alice", name);
        device
    }

    /// Devices that sync the space docs, whose daemons run.
    pub fn devices<const N: usize>(&self, names: [&str; N]) -> [Device; N] {
        let mut first = true;
        names.map(|name| {
            let mut device = self.device(name);
            if std::mem::take(&mut first) {
                device.run(&["spaces", "create", "docs"]);
            }
            device.run(&["sync", "add", "docs", &device.root.display().to_string()]);
            device.start();
            device
        })
    }
}

pub fn feed(mut command: Command, line: &str) -> Output {
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("it starts");
    writeln!(child.stdin.take().expect("it reads"), "{line}").expect("it reads");
    child.wait_with_output().expect("it ends")
}

/// A device, its directory and its daemon.
pub struct Device {
    pub home: PathBuf,
    pub root: PathBuf,
    pub daemon: Option<Child>,
    /// What it goes over, where that is not its choice.
    pub transport: Option<&'static str>,
}

impl Drop for Device {
    fn drop(&mut self) {
        self.kill();
    }
}

impl Device {
    pub fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(hf());
        self.at_home(command.args(args));
        command
    }

    fn at_home<'a>(&self, command: &'a mut Command) -> &'a mut Command {
        if let Some(transport) = self.transport {
            command.env("HF_TRANSPORT", transport);
        }
        command.env("HF_HOME", &self.home)
    }

    pub fn login(&self, address: &str, user: &str, name: &str) {
        let login = ["login", address, "--user", user, "--device", name, "--password-stdin"];
        let output = feed(self.command(&login), PASSWORD);
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }

    pub fn output(&self, args: &[&str]) -> Output {
        self.command(args).output().expect("it ends")
    }

    pub fn run(&self, args: &[&str]) -> String {
        let output = self.output(args);
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "hf {args:?}: {said}{}", self.log());
        String::from_utf8(output.stdout).expect("text")
    }

    pub fn refused(&self, args: &[&str]) -> String {
        let output = self.output(args);
        assert!(!output.status.success(), "hf {args:?} succeeds");
        String::from_utf8(output.stderr).expect("text")
    }

    pub fn log(&self) -> String {
        fs::read_to_string(self.home.join("log")).unwrap_or_default()
    }

    pub fn start(&mut self) {
        self.start_as(Command::new(hf()).arg("daemon"));
    }

    /// Starts the daemon by another command than its own.
    pub fn start_as(&mut self, daemon: &mut Command) {
        let log =
            fs::OpenOptions::new().create(true).append(true).open(self.home.join("log")).expect("a log");
        let level = std::env::var("HOLDFAST_HF_LOG").unwrap_or_else(|_| "info".to_owned());
        let daemon = self.at_home(daemon).env("HF_LOG", level).stdout(Stdio::null()).stderr(log).spawn();
        self.daemon = Some(daemon.expect("it starts"));
        eventually("the daemon answers", || self.home.join("daemon.sock").exists());
    }

    /// Restarts the daemon with a preloaded library, which is compiled from the C source `code`.
    pub fn restart_with_preload(&mut self, code: &str) {
        let [source, library] =
            ["preload.c", "preload.so"].map(|name| self.home.join(name).display().to_string());
        fs::write(&source, code).expect("it is written");
        assert!(succeeds("clang", &["-shared", "-fPIC", "-o", &library, &source]));
        self.kill();
        let mut daemon = self.command(&["daemon"]);
        self.start_as(daemon.env("LD_PRELOAD", library));
    }

    pub fn kill(&mut self) {
        if let Some(mut daemon) = self.daemon.take() {
            daemon.kill().expect("it runs");
            daemon.wait().expect("it ends");
            let _gone = fs::remove_file(self.home.join("daemon.sock"));
        }
    }

    pub fn wait(&self) {
        let output = self.output(&["sync", "wait", "--timeout", "60"]);
        if !output.status.success() {
            let (said, status) = (String::from_utf8_lossy(&output.stderr), self.run(&["sync", "status"]));
            panic!("it is not synced: {said}{status}{}", self.log());
        }
    }

    /// Bytes that it has sent and received since its daemon began.
    pub fn traffic(&self) -> (u64, u64) {
        let status: serde_json::Value =
            serde_json::from_str(&self.run(&["sync", "status", "--json"])).expect("JSON");
        let of = |name: &str| status[0][name].as_u64().expect("a number");
        (of("sent"), of("received"))
    }

    pub fn write(&self, path: &str, text: &str) {
        let path = self.root.join(path);
        fs::create_dir_all(path.parent().expect("a directory")).expect("it is made");
        // A viewer's files are read-only. The user overrides that, as some editors offer to.
        let protected =
            fs::metadata(&path).ok().map(|found| found.permissions()).filter(fs::Permissions::readonly);
        if let Some(mode) = &protected {
            fs::set_permissions(&path, fs::Permissions::from_mode(mode.mode() | 0o200))
                .expect("the mode is set");
        }
        let mut file = fs::File::create(&path).expect("it is opened");
        if let Some(mode) = protected {
            file.set_permissions(mode).expect("the mode is set");
        }
        file.write_all(text.as_bytes()).expect("it is written");
    }

    /// Makes a file one of long ago: moved over another, it is no save of that.
    pub fn age(&self, path: &str) {
        let file = fs::File::open(self.root.join(path)).expect("it is there");
        file.set_modified(UNIX_EPOCH + Duration::from_secs(1_000_000_000)).expect("it is set");
    }

    pub fn read(&self, path: &str) -> String {
        fs::read_to_string(self.root.join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
    }

    /// Runs a shell script in the synced folder, and returns its output.
    pub fn shell(&self, script: &str) -> String {
        let output =
            Command::new("bash").args(["-ec", script]).current_dir(&self.root).output().expect("it runs");
        assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// The absolute path of a file in the synced folder.
    pub fn path(&self, path: &str) -> String {
        self.root.join(path).display().to_string()
    }

    /// The output of a command with `--json`.
    pub fn json(&self, args: &[&str]) -> serde_json::Value {
        serde_json::from_str(&self.run(&[args, &["--json"]].concat())).expect("JSON")
    }

    pub fn has(&self, path: &str) -> bool {
        self.root.join(path).symlink_metadata().is_ok()
    }

    /// All that is in the directory: each path with what is there.
    pub fn tree(&self) -> Vec<String> {
        let mut lines = Vec::new();
        let mut open = vec![self.root.clone()];
        while let Some(directory) = open.pop() {
            for entry in fs::read_dir(&directory).expect("it is read") {
                let path = entry.expect("it is read").path();
                let name = path.strip_prefix(&self.root).expect("it is inside").display().to_string();
                let metadata = path.symlink_metadata().expect("it is there");
                if name == ".holdfast" {
                } else if metadata.is_dir() {
                    lines.push(format!("{name}/"));
                    open.push(path);
                } else if metadata.is_symlink() {
                    lines.push(format!("{name}>{}", fs::read_link(&path).expect("a link").display()));
                } else {
                    let run = if metadata.permissions().mode() & 0o100 != 0 { "*" } else { "" };
                    lines.push(format!("{name}={}{run}", blake(&path)));
                }
            }
        }
        lines.sort();
        lines
    }
}

pub fn blake(path: &Path) -> String {
    let bytes = fs::read(path).expect("it is read");
    match std::str::from_utf8(&bytes) {
        Ok(text) if text.len() < 40 => text.to_owned(),
        _ => holdfast_core::ids::ChunkId::of(&bytes).to_string(),
    }
}

/// Waits until all devices are in sync with the server, and so with each other.
pub fn agree(devices: &[&Device]) {
    devices.iter().for_each(|device| device.wait());
    devices.iter().for_each(|device| device.wait());
    let first = devices[0].tree();
    for device in devices {
        assert_eq!(device.tree(), first, "{}", device.log());
    }
}
