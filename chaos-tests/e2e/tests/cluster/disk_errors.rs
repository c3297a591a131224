//! System calls fail on the files of one disk. Only a failed sync of the metadata log stops the host.

use crate::common::{Server, can, command, eventually, files, log_of, noise, succeeds};
use std::{
    path::{Path, PathBuf},
    process::Command,
};

pub fn can_inject() -> bool {
    can("injecting errors with strace", || succeeds("strace", &["-qq", "true"]))
}

/// Starts a server in which `call` fails on `paths`, as strace's `fault` says.
pub fn start_failing(
    data: &Path,
    call: &str,
    fault: &str,
    paths: impl IntoIterator<Item = PathBuf>,
) -> Server {
    let dev = command(data, &[]);
    let mut traced = Command::new("strace");
    // With -D the server itself is the child process, so that dropping it ends both.
    traced.args(["-D", "-f", "-qq", "-o"]).arg(data.with_extension("trace"));
    traced.args(["-e", &format!("trace={call}"), "-e", &format!("inject={call}:{fault}")]);
    for path in paths {
        traced.arg("-P").arg(path);
    }
    traced.arg(dev.get_program()).args(dev.get_args());
    traced.envs(dev.get_envs().filter_map(|(name, value)| Some((name, value?))));
    Server::spawn(traced, data)
}

/// A stopped server with one object.
pub fn prepared() -> (tempfile::TempDir, PathBuf) {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().canonicalize().expect("a path").join("data");
    let server = Server::start(&data, &[]);
    server.client().create_bucket("box");
    put(&server, 0);
    assert_eq!(server.stop(), Some(0));
    (dir, data)
}

pub fn put(server: &Server, n: u64) {
    server.client().put(&format!("/box/{n}"), &noise(n, 70_000));
}

pub fn check(server: &Server, objects: impl IntoIterator<Item = u64>) {
    for n in objects {
        assert!(server.client().get(&format!("/box/{n}")) == noise(n, 70_000), "object {n}");
    }
}

/// The first disk's segment files, present and future.
pub fn segments(data: &Path) -> impl Iterator<Item = PathBuf> {
    (0..32).map(move |number| data.join(format!("devices/dev-0/segments/segment-{number:08x}")))
}

fn out_of_service(data: &Path) -> Vec<String> {
    log_of(data).lines().filter(|line| line.contains("disk out of service")).map(str::to_owned).collect()
}

#[test]
fn a_failed_sync_of_a_segment_or_a_note_takes_only_that_disk_out_of_service() {
    if !can_inject() {
        return;
    }
    for call in ["fdatasync", "fsync"] {
        let (_dir, data) = prepared();
        let paths = match call {
            "fdatasync" => segments(&data).collect(),
            _ => vec![data.join("devices/dev-0/root.new"), data.join("devices/dev-0/scrub.new")],
        };
        let server = start_failing(&data, call, "error=EIO", paths);
        put(&server, 1);
        eventually("the disk leaves service", || !out_of_service(&data).is_empty());
        (2..5).for_each(|n| put(&server, n));
        check(&server, 0..5);
        assert!(out_of_service(&data).iter().all(|line| line.contains("dev-0")), "{}", log_of(&data));
        server.kill();
        check(&Server::start(&data, &[]), 0..5);
    }
}

#[test]
fn after_a_failed_metadata_sync_the_process_stops_and_forgets_nothing() {
    if !can_inject() {
        return;
    }
    let (_dir, data) = prepared();
    let log = files(&data.join("meta")).into_iter().find(|path| path.extension() == Some("log".as_ref()));
    let log = log.expect("a write-ahead log");
    let logs = (1..200).map(|number| log.with_file_name(format!("{number:06}.log")));
    let server = start_failing(&data, "fdatasync", "error=EIO:when=25+", logs);
    let client = server.client();
    let stored = |n: &u64| {
        let response = client.try_request("PUT", &format!("/box/{n}"), &[], &[], &noise(*n, 70_000));
        response.is_ok_and(|response| response.status == 200)
    };
    let acknowledged = (1..100).take_while(stored).count() as u64;
    assert!((1..25).contains(&acknowledged), "{acknowledged} writes were acknowledged");
    eventually("the process stops", || log_of(&data).contains("holdfast stops"));
    assert!(!server.wait().success());
    check(&Server::start(&data, &[]), 0..=acknowledged);
}

#[test]
fn an_index_that_stays_unreadable_is_set_aside_and_rebuilt() {
    if !can_inject() {
        return;
    }
    let (_dir, data) = prepared();
    // A restart moves the index's records from its log into a table file.
    assert_eq!(Server::start(&data, &[]).stop(), Some(0));
    let disk = data.join("devices/dev-0");
    let mut tables = files(&disk.join("index"));
    tables.retain(|path| path.extension() == Some("sst".as_ref()));
    let table = tables.first().expect("a table file").clone();
    let bytes = std::fs::read(&table).expect("the table");
    let server = start_failing(&data, "pread64", "error=EIO", tables);
    let aside = disk.join("index.damaged-1").join(table.file_name().expect("a name"));
    eventually("the index is rebuilt", || aside.exists() && server.metric("holdfast_devices_out") == 0.0);
    assert!(server.log().contains("5 attempts to read it failed"), "{}", server.log());
    assert!(std::fs::read(aside).expect("the old table") == bytes);
    assert!(!files(&disk.join("segments")).is_empty());
    put(&server, 1);
    check(&server, 0..2);
}

#[test]
fn a_disk_that_refuses_direct_writes_stays_in_service() {
    let direct = |dir: &Path| {
        succeeds(
            "dd",
            &["if=/dev/zero", &format!("of={}/probe", dir.display()), "bs=4096", "count=1", "oflag=direct"],
        )
    };
    let (dir, data) = prepared();
    if !can_inject() || !can("direct I/O in the temporary directory", || direct(dir.path())) {
        return;
    }
    let server = start_failing(&data, "pwritev", "error=EINVAL:when=1", segments(&data));
    put(&server, 1);
    eventually("the disk falls back", || server.log().contains("using buffered I/O"));
    put(&server, 2);
    check(&server, 0..3);
    assert_eq!(out_of_service(&data), [""; 0]);
}

#[test]
fn metadata_that_another_process_has_locked_is_not_called_damaged() {
    let (_dir, data) = prepared();
    let lock = std::fs::File::create(data.join("meta/db/LOCK")).expect("the lock file");
    rustix::fs::fcntl_lock(&lock, rustix::fs::FlockOperation::LockExclusive).expect("a lock");
    let output = command(&data, &[]).output().expect("the program runs");
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(said.contains("another process still has") && !said.contains("damaged"), "{said}");
}
