//! `hf mount` with the real kernel: reading on demand, pins, working offline, and a mount's life cycle.

use crate::common::{
    self, can,
    devices::{Device, World},
    eventually,
    network::Network,
    noise, succeeds,
};
use serde_json::{Value, json};
use std::{
    fs::{self, File},
    io::{self, BufRead, BufReader},
    os::unix::fs::{FileExt, MetadataExt},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::atomic::Ordering,
    time::{Duration, Instant},
};

const MIB: usize = 1 << 20;

fn has_fuse() -> bool {
    can("mounting with FUSE", || {
        File::options().read(true).write(true).open("/dev/fuse").is_ok() && succeeds("fusermount3", &["-V"])
    })
}

/// A mount point, which is unmounted when this is dropped.
struct Mount<'a> {
    device: &'a Device,
    top: String,
    foreground: Option<Child>,
}

impl<'a> Mount<'a> {
    /// A mount point beside the device's synced folder. Nothing is mounted yet.
    fn at(device: &'a Device, name: &str) -> Self {
        Self { device, top: device.root.with_file_name(name).display().to_string(), foreground: None }
    }

    fn start(&self, options: &[&str]) {
        let output = self.device.output(&[&["mount", self.top.as_str()], options].concat());
        let message = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && message.contains("read-only"), "{message}");
    }

    fn start_in_foreground(&mut self, space: &str) {
        let mut command = self.device.command(&["mount", &self.top, space, "--foreground"]);
        let child = self.foreground.insert(command.stdout(Stdio::piped()).spawn().expect("hf starts"));
        let first = BufReader::new(child.stdout.take().expect("a pipe")).lines().next();
        assert_eq!(first.and_then(Result::ok).as_deref(), Some("ready"));
    }

    fn kill(&mut self) {
        if let Some(mut child) = self.foreground.take() {
            let _may_have_ended = child.kill();
            let _status = child.wait();
        }
    }

    fn path(&self, path: &str) -> PathBuf {
        Path::new(&self.top).join(path)
    }

    fn text(&self, path: &str) -> Option<String> {
        fs::read_to_string(self.path(path)).ok()
    }

    fn bytes(&self, path: &str) -> Vec<u8> {
        fs::read(self.path(path)).expect("the file is read")
    }

    fn names(&self, path: &str) -> Vec<String> {
        let entries = fs::read_dir(self.path(path)).expect("the folder is listed");
        let mut names: Vec<String> = entries
            .map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned())
            .collect();
        names.sort();
        names
    }

    fn hf(&self, command: &str, path: &str) -> String {
        self.device.run(&[command, &format!("{}/{path}", self.top)])
    }

    /// The state that `hf state` prints.
    fn state(&self, path: &str) -> String {
        self.hf("state", path).split_whitespace().next().expect("a state").to_owned()
    }

    fn attribute(&self, path: &str) -> String {
        let mut value = [0_u8; 32];
        let length = rustix::fs::getxattr(self.path(path), "user.holdfast.state", &mut value[..]);
        String::from_utf8_lossy(&value[..length.expect("the attribute is read")]).into_owned()
    }

    fn status(&self) -> Value {
        self.device.json(&["mount"])[0].clone()
    }

    fn is_mounted(&self) -> bool {
        fs::read_to_string("/proc/self/mountinfo")
            .expect("the mount table")
            .contains(&format!(" {} ", self.top))
    }

    fn assert_removed(&self) {
        assert!(!self.is_mounted());
        assert_eq!(self.device.json(&["mount"]), json!([]));
        assert_eq!(common::files(&self.device.home.join("mounts")), Vec::<PathBuf>::new());
    }
}

impl Drop for Mount<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            for state in fs::read_dir(self.device.home.join("mounts")).into_iter().flatten().flatten() {
                eprintln!("{}", fs::read_to_string(state.path().join("mount.log")).unwrap_or_default());
            }
        }
        let _may_be_unmounted = self.device.command(&["unmount", "--force", &self.top]).output();
        self.kill();
        succeeds("fusermount3", &["-uz", &self.top]);
    }
}

fn read_at(file: &File, offset: usize, length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    file.read_exact_at(&mut bytes, offset as u64).expect("the range is read");
    bytes
}

#[test]
fn a_mount_shows_spaces_and_shares_and_follows_their_changes() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    world.operate(&["user", "create", "bob", "--password-stdin"]);
    let [laptop] = world.devices(["laptop"]);
    laptop.write("team/plan", "from a device");
    laptop.age("team/plan");
    laptop.write("private", "not shared");
    laptop.shell("ln -s plan team/link; cp /bin/echo team/echo");
    laptop.wait();
    let (s3, old, new) = (world.client(), noise(1, 3 * MIB), noise(2, 2 * MIB));
    s3.put("/docs/team/object", &old);
    laptop.run(&["spaces", "create", "music"]);
    let mount = Mount::at(&laptop, "cloud");
    mount.start(&[]);

    assert_eq!(mount.names(""), ["docs", "music"]);
    assert_eq!(mount.names("docs/team"), ["echo", "link", "object", "plan"]);
    assert_eq!(mount.text("docs/team/link").as_deref(), Some("from a device"));
    assert_eq!(fs::read_link(mount.path("docs/team/link")).expect("a link"), Path::new("plan"));
    let plan = fs::metadata(mount.path("docs/team/plan")).expect("the file exists");
    assert_eq!((plan.len(), plan.mtime(), plan.mode() & 0o111), (13, 1_000_000_000, 0));
    // Running a program maps it into memory.
    let echoed = Command::new(mount.path("docs/team/echo")).arg("mapped").output().expect("it is executable");
    assert_eq!(echoed.stdout, b"mapped\n");

    let changes: [io::Result<()>; 5] = [
        fs::write(mount.path("docs/team/plan"), "changed"),
        fs::write(mount.path("docs/new"), "new"),
        fs::create_dir(mount.path("docs/folder")),
        fs::remove_file(mount.path("docs/private")),
        fs::rename(mount.path("docs/private"), mount.path("docs/other")),
    ];
    for change in changes {
        assert_eq!(change.map_err(|error| error.kind()), Err(io::ErrorKind::ReadOnlyFilesystem));
    }

    let open = File::open(mount.path("docs/team/object")).expect("the file opens");
    assert!(read_at(&open, 0, 4096) == old[..4096]);
    s3.put("/docs/team/object", &new);
    eventually("the new version appears", || {
        fs::read(mount.path("docs/team/object")).is_ok_and(|now| now == new)
    });
    assert!(read_at(&open, 0, old.len()) == old, "an open file keeps its version");
    drop(open);
    laptop.run(&["mv", "docs/private", "docs/renamed"]);
    eventually("the rename appears", || mount.names("docs") == ["renamed", "team"]);
    assert_eq!(mount.text("docs/renamed").as_deref(), Some("not shared"));
    s3.delete("/docs/renamed");
    eventually("the deletion appears", || !mount.path("docs/renamed").exists());

    laptop.run(&["share", "docs/team", "bob", "--role", "viewer"]);
    let bob = world.device_of("bob", "bobs");
    let guest = Mount::at(&bob, "guest");
    guest.start(&[]);
    assert_eq!(guest.names(""), ["bob", "team"]);
    assert_eq!(guest.text("team/plan").as_deref(), Some("from a device"));
    laptop.run(&["unshare", "docs/team", "bob"]);
    eventually("the share disappears", || guest.names("") == ["bob"] && guest.text("team/plan").is_none());

    bob.run(&["logout"]);
    guest.assert_removed();
    laptop.run(&["unmount", &mount.top]);
    mount.assert_removed();
}

#[test]
fn reads_fetch_only_the_needed_chunks_into_a_bounded_cache() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    let (device, network) = (world.device("laptop"), Network::to(&world.sync));
    device.login(&network.address, "alice", "laptop");
    device.run(&["spaces", "create", "docs"]);
    let large = noise(3, 32 * MIB);
    world.client().put("/docs/large", &large);
    let carried = || network.habits.carried_bytes.load(Ordering::Relaxed);
    let before = carried();
    let mount = Mount::at(&device, "cloud");
    mount.start(&["docs", "--cache-size", "16MiB"]);
    assert_eq!((mount.names(""), mount.state("large")), (vec!["large".to_owned()], "online".to_owned()));
    assert!(carried() - before < 256 << 10, "a listing fetches no content");

    let file = File::open(mount.path("large")).expect("the file opens");
    assert!(read_at(&file, 21 * MIB, 4096) == large[21 * MIB..][..4096]);
    let fetched = carried() - before;
    assert!((4096..5 << 20).contains(&fetched), "{fetched} bytes for a read of 4 KiB");

    assert!(mount.bytes("large") == large);
    let cached = mount.status()["cached_bytes"].as_u64().expect("a number");
    assert!((1..=16 << 20).contains(&cached), "{cached} bytes are cached");
    assert!(common::disk_usage(&device.home.join("mounts")) < 24 << 20);

    device.refused(&["unmount", &mount.top]);
    assert!(mount.is_mounted(), "a busy mount stays");
    device.run(&["unmount", "--force", &mount.top]);
    mount.assert_removed();
}

#[test]
fn pinned_and_cached_files_open_offline_also_after_a_kill() {
    if !has_fuse() {
        return;
    }
    let mut world = World::new();
    let mut device = world.device("laptop");
    // A TCP connection ends at once when the server is killed.
    device.transport = Some("tcp");
    device.run(&["spaces", "create", "docs"]);
    let files = [("trip/day/map", noise(4, MIB)), ("read", noise(5, MIB)), ("unread", noise(6, MIB))];
    files.iter().for_each(|(path, bytes)| world.client().put(&format!("/docs/{path}"), bytes));
    let mut mount = Mount::at(&device, "cloud");
    mount.start_in_foreground("docs");
    assert_eq!(mount.names(""), ["read", "trip", "unread"]);
    assert!(mount.bytes("read") == files[1].1);
    mount.hf("pin", "trip");
    eventually("the pinned folder is downloaded", || {
        let status = mount.status();
        status["pending_pins"] == 0 && status["pinned_bytes"].as_u64() >= Some(1 << 20)
    });
    for ((path, _), state) in files.iter().zip(["pinned", "cached", "online"]) {
        assert_eq!([mount.state(path), mount.attribute(path)], [state; 2], "{path}");
    }

    let check_offline = |mount: &Mount<'_>| {
        eventually("the mount is offline", || mount.status()["state"] == "offline");
        assert!(files[..2].iter().all(|(path, bytes)| mount.bytes(path) == *bytes));
        let start = Instant::now();
        assert!(fs::read(mount.path("unread")).is_err());
        assert!(start.elapsed() < Duration::from_secs(15), "an offline read fails quickly");
    };
    world.server.take().expect("the server runs").kill();
    check_offline(&mount);
    mount.kill();
    assert_eq!(mount.status()["state"], "stopped");
    mount.start(&["docs"]);
    check_offline(&mount);
    assert_eq!(mount.state("trip/day/map"), "pinned");

    world.start();
    eventually("the mount reconnects", || fs::read(mount.path("unread")).is_ok_and(|now| now == files[2].1));
    mount.hf("unpin", "trip");
    eventually("the pin is released", || mount.state("trip/day/map") == "cached");
}

#[test]
fn mounts_stay_apart_from_synced_folders_and_end_with_the_account() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    world.operate(&["user", "create", "bob", "--password-stdin"]);
    let mut device = world.device("laptop");
    device.run(&["spaces", "create", "docs"]);
    device.run(&["sync", "add", "docs", &device.path("")]);
    world.client().put("/docs/plan", b"text");
    fs::create_dir_all(world.dir.path().join("full/folder")).expect("the folder is made");
    for (place, space, reason) in [
        ("laptop/inside", "docs", "is inside the synced folder"),
        ("laptop", "docs", "is the synced folder"),
        ("home-laptop", "docs", "HF_HOME"),
        ("home-laptop/inside", "docs", "HF_HOME"),
        ("full", "docs", "not empty"),
        ("empty", "missing", "missing"),
    ] {
        let mount = Mount::at(&device, place);
        let message = device.refused(&["mount", &mount.top, space]);
        assert!(message.contains(reason), "{place}: {message}");
        mount.assert_removed();
    }
    assert!(device.refused(&["mount", &device.path("x"), "--cache-size", "1MiB"]).contains("at least 16MiB"));
    assert!(device.refused(&["unmount", &device.path("")]).contains("is not a mount"));
    device.refused(&["pin", &device.path("")]);

    // A second handle on the same state directory, because starting the daemon borrows the device.
    let same = Device { home: device.home.clone(), root: device.root.clone(), daemon: None, transport: None };
    let mut mount = Mount::at(&same, "outer/cloud");
    mount.start_in_foreground("docs");
    let status: Value = serde_json::from_slice(&device.output(&["status", "--json"]).stdout).expect("JSON");
    assert_eq!((&status["daemon"], &status["mounts"][0]["directory"]), (&json!(false), &json!(mount.top)));
    assert!(String::from_utf8_lossy(&device.output(&["status"]).stdout).contains("cloud -> docs mount"));
    mount.kill();
    let (inside, outer) = (format!("{}/new", mount.top), mount.top.trim_end_matches("/cloud"));
    assert!(device.refused(&["sync", "add", "docs", outer]).contains("contains the mount"));
    assert!(device.refused(&["sync", "move", &device.path(""), &inside]).contains("is inside the mount"));

    device.start();
    eventually("the daemon restores the mount", || mount.text("plan").as_deref() == Some("text"));
    assert!(device.refused(&["sync", "add", "docs", &inside]).contains("is inside the mount"));
    assert!(device.refused(&["mount", &mount.top]).contains("is the mount of docs"));
    mount.start(&["docs"]);

    device.kill();
    device.login(&world.sync, "bob", "laptop");
    mount.assert_removed();
}
