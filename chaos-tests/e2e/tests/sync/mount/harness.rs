//! A mount under test, and comparisons of it with S3 and with a synced folder.

use super::proxy::Proxy;
use crate::common::{
    self, Client,
    devices::{Device, World},
    eventually, succeeds,
};
use rustix::{io::Errno, process::Pid};
use serde_json::{Value, json};
use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, BufRead, BufReader},
    os::unix::{ffi::OsStringExt, fs::FileExt},
    path::{Path, PathBuf},
    process::{Child, ExitStatus, Stdio},
};

pub use crate::common::mounted::has_fuse;

pub const MIB: usize = 1 << 20;

/// The bytes of each file and the target of each link, by path. A folder has `None`.
pub type Contents = BTreeMap<String, Option<Vec<u8>>>;

/// A mount point, which is unmounted when this is dropped.
pub struct Mount<'a> {
    device: &'a Device,
    pub top: String,
    foreground: Option<Child>,
}

impl<'a> Mount<'a> {
    /// A mount point beside the device's synced folder. Nothing is mounted yet.
    pub fn at(device: &'a Device, name: &str) -> Self {
        Self { device, top: device.root.with_file_name(name).display().to_string(), foreground: None }
    }

    pub fn start(&self, options: &[&str]) {
        self.device.run(&[&["mount", self.top.as_str()], options].concat());
    }

    /// Returns the ID of the mount's process.
    pub fn start_in_foreground(&mut self, options: &[&str]) -> Pid {
        let mut command = self.device.command(&["mount", &self.top, "--foreground"]);
        command.args(options).stdout(Stdio::piped());
        let child = self.foreground.insert(command.spawn().expect("hf starts"));
        let first = BufReader::new(child.stdout.take().expect("a pipe")).lines().next();
        assert_eq!(first.and_then(Result::ok).as_deref(), Some("ready"));
        Pid::from_child(child)
    }

    /// Kills the process that runs in the foreground, if there is one.
    pub fn kill(&mut self) -> Option<ExitStatus> {
        let mut child = self.foreground.take()?;
        let _may_have_ended = child.kill();
        child.wait().ok()
    }

    pub fn path(&self, path: &str) -> PathBuf {
        Path::new(&self.top).join(path)
    }

    pub fn text(&self, path: &str) -> Option<String> {
        fs::read_to_string(self.path(path)).ok()
    }

    pub fn bytes(&self, path: &str) -> Vec<u8> {
        fs::read(self.path(path)).expect("the file is read")
    }

    pub fn write(&self, path: &str, text: &str) {
        fs::write(self.path(path), text).unwrap_or_else(|error| panic!("cannot write {path}: {error}"));
    }

    pub fn rename(&self, from: &str, to: &str) {
        fs::rename(self.path(from), self.path(to))
            .unwrap_or_else(|error| panic!("cannot rename {from} to {to}: {error}"));
    }

    pub fn names(&self, path: &str) -> Vec<String> {
        let entries = fs::read_dir(self.path(path)).expect("the folder is listed");
        let mut names: Vec<String> = entries
            .map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned())
            .collect();
        names.sort();
        names
    }

    /// Runs a shell script in the top folder, and returns its output.
    pub fn shell(&self, script: &str) -> String {
        with_root(self.device, self.path("")).shell(script)
    }

    /// The same lines as [`Device::tree`].
    pub fn tree(&self) -> Vec<String> {
        with_root(self.device, self.path("")).tree()
    }

    pub fn hf(&self, command: &str, path: &str) -> String {
        self.device.run(&[command, &format!("{}/{path}", self.top)])
    }

    /// The state that `hf state` prints.
    pub fn state(&self, path: &str) -> String {
        self.hf("state", path).split_whitespace().next().expect("a state").to_owned()
    }

    pub fn attribute(&self, path: &str) -> String {
        let mut value = [0_u8; 32];
        let length = rustix::fs::getxattr(self.path(path), "user.holdfast.state", &mut value[..]);
        String::from_utf8_lossy(&value[..length.expect("the attribute is read")]).into_owned()
    }

    /// The row in `hf mount --json`. The device must have no other mount.
    pub fn status(&self) -> Value {
        self.device.json(&["mount"])[0].clone()
    }

    pub fn wait_until_pinned(&self) {
        eventually("the pinned files are downloaded", || self.status()["pending_pins"] == 0);
    }

    pub fn wait_until_uploaded(&self) {
        eventually("the mount uploads its changes", || {
            let status = self.status();
            assert_ne!(status["state"], "stopped", "{status}");
            status["pending_changes"] == 0
        });
    }

    /// Waits for the uploads. Then this mount of `docs`, the synced folder of `other` and S3 must show the same.
    pub fn assert_replicated(&self, world: &World, other: &Device) {
        self.wait_until_uploaded();
        other.wait();
        assert_eq!(other.tree(), self.tree(), "the synced folder differs from the mount");
        assert_in_s3(&world.client(), &contents(&self.path("")).expect("the mount is read"));
    }

    pub fn is_mounted(&self) -> bool {
        fs::read_to_string("/proc/self/mountinfo")
            .expect("the mount table")
            .contains(&format!(" {} ", self.top))
    }

    pub fn assert_removed(&self) {
        assert!(!self.is_mounted());
        assert_eq!(self.device.json(&["mount"]), json!([]));
        assert_eq!(common::files(&self.device.home.join("mounts")), Vec::<PathBuf>::new());
    }
}

impl Drop for Mount<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            if let Ok(output) = self.device.command(&["mount", "--json"]).output() {
                eprintln!("{}", String::from_utf8_lossy(&output.stdout));
            }
            for state in fs::read_dir(self.device.home.join("mounts")).into_iter().flatten().flatten() {
                eprintln!("{}", fs::read_to_string(state.path().join("mount.log")).unwrap_or_default());
            }
        }
        let _may_be_unmounted = self.device.command(&["unmount", "--force", &self.top]).output();
        self.kill();
        succeeds("fusermount3", &["-uz", &self.top]);
    }
}

/// Calls `work` with a mount of `docs` and a device that syncs it.
pub fn in_mount(options: &[&str], work: impl FnOnce(&World, &Mount<'_>, &Device)) {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    let [desk] = world.devices(["desk"]);
    let laptop = world.device("laptop");
    let mount = Mount::at(&laptop, "cloud");
    mount.start(&[&["docs"], options].concat());
    work(&world, &mount, &desk);
}

/// The same device without its daemon, whose helpers work on another folder.
pub fn with_root(device: &Device, root: PathBuf) -> Device {
    Device { home: device.home.clone(), root, daemon: None, transport: device.transport }
}

/// A device that reaches the server only at `address`, and only with one transport.
pub fn device_via(world: &World, user: &str, name: &str, address: &str, transport: &'static str) -> Device {
    let [home, root] = [format!("home-{name}"), name.to_owned()].map(|name| world.dir.path().join(name));
    let device = Device { home, root, daemon: None, transport: Some(transport) };
    device.login(address, user, name);
    device
}

/// A device that can be taken offline.
pub fn proxied_device(world: &World, user: &str, name: &str) -> (Device, Proxy) {
    let proxy = Proxy::to(&world.sync);
    (device_via(world, user, name, &proxy.address, "tcp"), proxy)
}

/// Reads everything below a mount or a synced folder.
pub fn contents(top: &Path) -> io::Result<Contents> {
    let (mut found, mut folders) = (Contents::new(), vec![String::new()]);
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(top.join(&folder))? {
            let entry = entry?;
            let path = format!("{folder}{}", entry.file_name().to_string_lossy());
            if path == ".holdfast" {
                continue;
            }
            let kind = entry.file_type()?;
            let content = if kind.is_dir() {
                folders.push(format!("{path}/"));
                None
            } else if kind.is_symlink() {
                Some(fs::read_link(entry.path())?.into_os_string().into_vec())
            } else {
                Some(fs::read(entry.path())?)
            };
            found.insert(path, content);
        }
    }
    Ok(found)
}

/// The bucket `docs` must have exactly these files. S3 lists no folders.
pub fn assert_in_s3(s3: &Client, expected: &Contents) {
    let files = || expected.iter().filter_map(|(path, bytes)| Some((path.as_str(), bytes.as_ref()?)));
    assert_eq!(s3.list("docs", ""), files().map(|(path, _)| path).collect::<Vec<_>>(), "the keys in S3");
    for (path, bytes) in files() {
        assert!(s3.get(&format!("/docs/{path}")) == *bytes, "{path} has other content in S3");
    }
}

/// The text of the file below `HF_HOME/unsent` whose path ends with `path`.
pub fn unsent(device: &Device, path: &str) -> Option<String> {
    let saved = common::files(&device.home.join("unsent"));
    fs::read_to_string(saved.iter().find(|file| file.ends_with(path))?).ok()
}

pub fn read_at(file: &File, offset: usize, length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    file.read_exact_at(&mut bytes, offset as u64).expect("the range is read");
    bytes
}

pub fn errno<T>(result: io::Result<T>) -> Option<Errno> {
    Errno::from_io_error(&result.err()?)
}
