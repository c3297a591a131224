//! boto3's suites against one process and a cluster; `programs.rs` has the programs that people use.

use crate::common;
use common::{
    ACCESS_KEY, Client, SECRET_KEY, Server,
    cluster::Cluster,
    suites::{libraries, order, run, suites},
};
use std::{path::Path, process::Command};

/// What applications rely on, with one pair of keys.
fn basics(endpoint: &str, keys: (&str, &str)) {
    let mut python = Command::new("python3");
    python.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("clients/boto3_suite.py"));
    python.envs(libraries()).env("PYTHONDONTWRITEBYTECODE", "1");
    python.args([&format!("http://{endpoint}"), keys.0, keys.1]);
    println!("{}", run(python));
}

#[test]
fn boto3_finds_what_applications_rely_on() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start(&dir.path().join("data"), &[]);
    basics(&server.s3, (ACCESS_KEY, SECRET_KEY));
}

#[test]
fn versions_locks_and_grants_hold_in_a_cluster() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let cluster = Cluster::up(&dir.path().join("c"), &["--gateways", "1", "--lifecycle-day", "1"]);
    let operator = cluster.operator().display().to_string();
    let (access, secret) = cluster.keys();
    basics(&cluster.gateways[0], (access, secret));
    suites(&["--operator", &operator], &cluster.gateways[0], (access, secret));
}

#[test]
fn versions_locks_and_grants_hold_between_users() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().join("data");
    let server = Server::start(&data, &["--lifecycle-day", "1"]);
    let way = ["--data", &data.display().to_string()];
    let [alice, bob] = suites(&way, &server.s3, (ACCESS_KEY, SECRET_KEY));
    for secret in [SECRET_KEY, &alice.1, &bob.1] {
        assert!(!server.log().contains(secret));
    }
    // A key that is taken away opens nothing from that moment on; nor do those of who is disabled.
    let order = |args: &[&str]| order(&way, args);
    let status = |(access, secret): &(String, String)| {
        Client::with_keys(&server.s3, access, secret).request("GET", "/", &[], b"").status
    };
    assert_eq!((status(&alice), status(&bob)), (200, 200));
    order(&["key", "delete", &alice.0]);
    order(&["user", "disable", "bob"]);
    assert_eq!((status(&alice), status(&bob)), (403, 403));
    order(&["user", "enable", "bob"]);
    assert_eq!(status(&bob), 200);
    // What a user's own policy denies, it may not even do with what is its own.
    let policy = dir.path().join("policy.json");
    let text = r#"{"Statement":{"Effect":"Deny","Action":"s3:ListAllMyBuckets","Resource":"*"}}"#;
    std::fs::write(&policy, text).expect("a file");
    order(&["policy", "put", "no-list", &policy.display().to_string()]);
    order(&["policy", "attach", "no-list", "--user", "bob"]);
    assert_eq!(status(&bob), 403);
    order(&["policy", "detach", "no-list", "--user", "bob"]);
    // Who has policies may do what they allow, and nothing else.
    std::fs::write(&policy, r#"{"Statement":{"Effect":"Allow","Action":"s3:GetObject","Resource":"*"}}"#)
        .expect("a file");
    order(&["policy", "put", "reader", &policy.display().to_string(), "--user", "bob"]);
    assert_eq!(status(&bob), 403);
    assert_eq!(
        Client::with_keys(&server.s3, &bob.0, &bob.1).request("PUT", "/bobs-new", &[], b"").status,
        403
    );
    order(&["policy", "delete", "reader", "--user", "bob"]);
    assert_eq!(status(&bob), 200);
    // All of it outlives the process.
    server.kill();
    let server = Server::start(&data, &[]);
    assert_eq!(Client::with_keys(&server.s3, &bob.0, &bob.1).request("GET", "/", &[], b"").status, 200);
}
