//! The tests of the long tier: the newer client, a huge file, many files, an outage and a restore.

use super::{Desktop, Release, scenario};
use crate::{
    client::{Web, ok},
    nextcloud::{App, personal_space},
};
use holdfast_e2e::{
    Client, Server,
    backup::{self, Offsite},
    cluster::Cluster,
    devices::{PASSWORD, World, feed},
    disk_usage, eventually, files, holdfast, noise, succeeds,
};
use serde_json::json;
use std::{
    fs,
    io::Write,
    path::PathBuf,
    process::{Child, Command},
    thread,
    time::Instant,
};

const HUGE_BYTES: u64 = 2 << 30;
const BLOCK_BYTES: usize = 16 << 20;

const FILES_PER_FOLDER: usize = 100;
const S3_WRITERS: usize = 32;

/// The folders that change during an outage.
const FOLDERS: usize = 6;

/// The requests of a run up to its first folder: status, capabilities, user and the root's listing.
const OPENING_REQUESTS: usize = 4;

fn releases() -> impl Iterator<Item = Release> {
    [Release::Debian12, Release::Debian13].into_iter().filter(|release| release.is_installed())
}

/// Alice's personal space, and an app of hers.
fn sign_in(address: &str) -> (String, App) {
    let browser = Web::sign_in(address, "alice");
    (personal_space(&browser), App::new(&browser, "alice"))
}

/// Sends SIGKILL to a run once it has come as far as `has_progressed` says.
fn kill_when(desktop: &Desktop, mut run: Child, has_progressed: impl Fn() -> bool) {
    eventually("the transfer is under way", || {
        assert!(run.try_wait().expect("a status").is_none(), "the run ended early:\n{}", desktop.log_tail());
        has_progressed()
    });
    run.kill().expect("the client runs");
    run.wait().expect("the client ends");
}

#[test]
fn debian_13_syncs_beside_hf_and_s3() {
    scenario::run(Release::Debian13);
}

#[test]
fn a_huge_file_resumes_after_the_client_is_killed() {
    for release in releases() {
        let world = World::new();
        let (_, app) = sign_in(world.web());
        let [sender, receiver] =
            ["sender", "receiver"].map(|name| Desktop::new(release, &world.dir.path().join(name), &app));
        let mut file = fs::File::create(sender.disk.root.join("huge")).unwrap();
        for seed in 0..HUGE_BYTES / BLOCK_BYTES as u64 {
            file.write_all(&noise(seed, BLOCK_BYTES)).unwrap();
        }
        drop(file);

        kill_when(&sender, sender.start(), || sender.proxy.uploaded_bytes() > HUGE_BYTES / 2);
        assert!(app.names("").is_empty(), "an unfinished upload is listed");
        sender.sync();
        let resent = sender.proxy.uploaded_bytes();
        println!("{release:?} sent {resent} of {HUGE_BYTES} bytes after the kill");
        assert!(resent < HUGE_BYTES, "{:#?}", sender.proxy.requests());

        kill_when(&receiver, receiver.start(), || disk_usage(&receiver.disk.root) > HUGE_BYTES / 4);
        assert!(!receiver.disk.has("huge"));
        receiver.sync();
        assert!(succeeds("cmp", &[&sender.disk.path("huge"), &receiver.disk.path("huge")]));
    }
}

fn create_files(client: &Client, space: &str, count: usize) {
    thread::scope(|scope| {
        for writer in 0..S3_WRITERS {
            scope.spawn(move || {
                let mut connection = client.connect().expect("a connection");
                for number in (writer..count).step_by(S3_WRITERS) {
                    let path = format!("/{space}/{}/{number}", number / FILES_PER_FOLDER);
                    let response = connection.request("PUT", &path, &[], path.as_bytes()).expect("an answer");
                    assert_eq!(response.status, 200, "{}", response.text());
                }
            });
        }
    });
}

/// `HOLDFAST_SCALE` sets another number of files.
#[test]
fn a_run_with_nothing_changed_is_cheap_among_many_files() {
    let count = std::env::var("HOLDFAST_SCALE").map_or(100_000, |count| count.parse().expect("a number"));
    let world = World::new();
    let (space, app) = sign_in(world.web());
    create_files(&world.client(), &space, count);
    let desktops: Vec<Desktop> =
        releases().map(|release| Desktop::new(release, world.dir.path(), &app)).collect();
    thread::scope(|scope| {
        for desktop in &desktops {
            scope.spawn(move || {
                let start = Instant::now();
                desktop.sync();
                println!("{:?} downloaded {count} files in {:?}", desktop.release, start.elapsed());
                let is_synced = |path: &&PathBuf| path.parent() != Some(desktop.disk.root.as_path());
                assert_eq!(files(&desktop.disk.root).iter().filter(is_synced).count(), count);
                desktop.assert_idle_run_is_cheap();
            });
        }
    });

    world.client().put(&format!("/{space}/0/0"), b"edited");
    for desktop in &desktops {
        desktop.sync();
        assert_eq!(desktop.disk.read("0/0"), "edited");
        assert_eq!(desktop.proxy.count("PROPFIND "), 2, "only the root and the changed folder are listed");
    }
}

/// Changes every folder on both sides, and stops two of three metadata members after `requests` requests of a run.
fn lose_quorum_during_a_run(cluster: &Cluster, app: &App, desktop: &Desktop, requests: usize) {
    let name = |side: &str, folder: usize| format!("{folder}/{side} {:?} {requests}", desktop.release);
    for folder in 0..FOLDERS {
        app.put(&name("remote", folder), b"remote");
        desktop.disk.write(&name("local", folder), "local");
    }
    let before = desktop.tree();
    let assert_nothing_lost = || {
        let now = desktop.tree();
        let lost: Vec<&String> = before.iter().filter(|line| !now.contains(line)).collect();
        assert!(lost.is_empty(), "{:?} lost {lost:#?}\n{}", desktop.release, desktop.log_tail());
    };

    desktop.proxy.hold_after(requests);
    let mut run = desktop.start();
    desktop.proxy.until_holding();
    let members = ["meta-2", "meta-3"];
    for member in members {
        cluster.script("kill", &[member]);
    }
    desktop.proxy.release();
    run.wait().expect("the run ends");
    assert_nothing_lost();
    for _ in 0..2 {
        assert!(!desktop.try_sync(), "a run succeeded without a quorum");
        assert_nothing_lost();
    }

    for member in members {
        cluster.script("start", &[member]);
    }
    // The client waits 25 seconds before it retries a file that has failed.
    eventually("a run succeeds", || {
        let succeeded = desktop.try_sync();
        assert_nothing_lost();
        succeeded
    });
    desktop.sync();
    assert_nothing_lost();
    for folder in 0..FOLDERS {
        assert_eq!(desktop.disk.read(&name("remote", folder)), "remote");
        assert_eq!(app.read(&name("local", folder)), b"local");
    }
}

#[test]
fn losing_the_metadata_quorum_deletes_no_local_file() {
    let dir = tempfile::tempdir().unwrap();
    let options = ["--meta", "3", "--storage", "3", "--profile", "2+1", "--gateways", "1"];
    let cluster = Cluster::up(&dir.path().join("cluster"), &options);
    let mut create = Command::new(holdfast());
    create.args(["user", "create", "alice", "--password-stdin", "--operator"]).arg(cluster.operator());
    assert!(feed(create, PASSWORD).status.success());
    let (space, app) = sign_in(&cluster.web("gateway-1"));
    for folder in 0..FOLDERS {
        cluster.client(0).put(&format!("/{space}/{folder}/synced"), b"synced");
    }
    // The folder of another space must not vanish from the root either.
    let browser = Web::sign_in(&app.web.address, "alice");
    ok(browser.json("POST", "/spaces", json!({ "name": "photos" })));
    browser.put("photos", "synced", b"synced");

    for release in releases() {
        let desktop = Desktop::new(release, dir.path(), &app);
        desktop.sync();
        assert_eq!(desktop.disk.read("photos (space)/synced"), "synced");
        // Before the root's listing, among the folders' listings, and among the transfers.
        for requests in [OPENING_REQUESTS - 1, OPENING_REQUESTS + 2, OPENING_REQUESTS + FOLDERS + 3] {
            lose_quorum_during_a_run(&cluster, &app, &desktop, requests);
        }
    }
}

#[test]
fn files_newer_than_a_restored_backup_are_uploaded_again() {
    for release in releases() {
        let mut world = World::new();
        let (space, app) = sign_in(world.web());
        let (target, data) = (world.dir.path().join("target"), world.dir.path().join("restored"));
        let desktop = Desktop::new(release, world.dir.path(), &app);
        desktop.disk.write("notes/kept", "unchanged");
        desktop.disk.write("notes/edited", "before");
        desktop.sync();
        let old = world.server.take().expect("it runs");
        backup::enable(&old, &target, &[]);
        let restore_point = backup::now(&old);

        let newer = ["newer", "notes/newer", "newer folder/deep/file"];
        for path in newer {
            desktop.disk.write(path, path);
        }
        desktop.disk.write("notes/edited", "after the restore point");
        desktop.sync();
        desktop.sync();
        backup::wait(&old);
        let offsite = Offsite::of(&old, &target);
        old.kill();

        offsite.recover(&data, &["--force", "--at", &restore_point]);
        let restored = Server::start(&data, &["--ec", "2+1", "--devices", "3"]);
        backup::until_refilled(&restored);
        let read = |path: &str| restored.client().get(&format!("/{space}/{path}"));
        assert_eq!(read("notes/edited"), b"before");
        // These files may get the ids that the client knows for its newer ones.
        for number in 0..10 {
            restored.client().put(&format!("/{space}/other/{number}"), b"other");
        }
        desktop.proxy.redirect(restored.web.as_ref().expect("it serves the web app"));
        desktop.sync();
        desktop.sync();
        desktop.assert_idle_run_is_cheap();

        for path in newer {
            assert_eq!(desktop.disk.read(path), path);
            assert_eq!(read(path), path.as_bytes());
        }
        assert_eq!(desktop.disk.read("notes/kept"), "unchanged");
        assert_eq!(desktop.disk.read("other/9"), "other");
        let copy = desktop.file_with("after the restore point");
        let copy = copy.strip_prefix(&desktop.disk.root).expect("a synced file").display().to_string();
        assert_eq!(read(&copy), b"after the restore point");
    }
}
