//! `holdfast server DIR` in MinIO's place: its arguments, variables and probes, and the refusal of its data.

use crate::common;
use common::{
    Client, Server, client::exchange, command, eventually, free_address, holdfast, resource_settings,
};
use std::{os::unix::fs::MetadataExt, path::Path, process::Command};

fn minio_server(data: &Path) -> Command {
    let mut server = Command::new(holdfast());
    server.args(["minio", "server"]).arg(data).args(["--address", "127.0.0.1:0", "--quiet"]);
    server.env("HOLDFAST_METRICS", "127.0.0.1:0").envs(resource_settings());
    server.env_remove("HOLDFAST_ACCESS_KEY").env_remove("HOLDFAST_SECRET_KEY");
    server.env("MINIO_ROOT_USER", "admin").env("MINIO_ROOT_PASSWORD", "the-password");
    server
}

fn probe(server: &Server, method: &str, name: &str) -> u16 {
    let head =
        format!("{method} /minio/health/{name} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n");
    exchange(&server.s3, head.as_bytes(), b"", true).expect("an answer").status
}

#[test]
fn minios_command_line_starts_a_server_that_answers_its_probes() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (data, console) = (dir.path().join("data"), free_address());
    let mut start = minio_server(&data);
    start.args(["--console-address", &console]).env("MINIO_BROWSER", "on");
    let server = Server::spawn(start, &data);
    let client = Client::with_keys(&server.s3, "admin", "the-password");
    client.create_bucket("minio");
    client.put("/minio/health/live", b"an object");
    assert_eq!(client.get("/minio/health/live"), b"an object");
    for name in ["live", "ready", "cluster", "cluster/read"] {
        eventually(name, || probe(&server, "GET", name) == 200 && probe(&server, "HEAD", name) == 200);
    }
    let ready = Command::new(holdfast()).args(["ready", "--metrics", &console]).output().expect("it runs");
    assert!(ready.status.success(), "{ready:?}");
    let log = server.log();
    assert!(log.contains("MINIO_BROWSER is ignored") && !log.contains("the-password"), "{log}");
}

/// The first assessment of the health races with the first heartbeat, so the server starts several times.
#[test]
fn a_server_that_has_become_ready_passes_the_cluster_probe() {
    for _ in 0..8 {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let server = Server::spawn(minio_server(dir.path()), dir.path());
        eventually("it is ready", || probe(&server, "GET", "ready") == 200);
        assert_eq!(probe(&server, "GET", "cluster"), 200);
    }
}

#[test]
fn minios_data_is_refused_and_left_unchanged() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (old, new) = (dir.path().join("old"), dir.path().join("new"));
    std::fs::create_dir_all(old.join(".minio.sys")).expect("a directory");
    let state = || {
        let metadata = old.metadata().expect("metadata");
        (metadata.mode(), metadata.ctime(), metadata.ctime_nsec(), old.read_dir().expect("a listing").count())
    };
    let before = state();
    let mut as_device = minio_server(&new);
    as_device.env("HOLDFAST_EC", "1+1");
    as_device.env("HOLDFAST_DEVICES", format!("{},{}", old.display(), new.join("disk").display()));
    for mut start in [minio_server(&old), minio_server(dir.path()), command(&old, &[]), as_device] {
        let output = start.output().expect("the program runs");
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && error.contains("holds MinIO's data"), "{error}");
        assert_eq!(state(), before);
    }
}
