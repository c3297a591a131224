//! The keys of a cluster of several hosts are replaced while it runs.

use super::{Node, start_all};
use crate::common::{
    Client, Server, eventually,
    hosts::{ALL_ROLES, Host, Operator, operate},
    noise,
};
use std::{fs, process::Command};

const ROTATE: [&str; 3] = ["cluster", "rotate-keys", "--yes"];

#[test]
fn a_stolen_host_stays_out_until_it_has_a_new_cluster_secret() {
    let root = tempfile::tempdir().unwrap();
    let mut nodes = Node::cluster(root.path(), 4, 3);
    start_all(&mut nodes);
    nodes[0].client().create_bucket("bucket");
    nodes[0].client().put("/bucket/key", &noise(1, 100_000));
    nodes[3].kill();
    nodes[2].until(Node::has_operator);
    let operator = nodes[2].operator();
    assert!(operator.refused(&ROTATE).contains("h3: "));
    eventually("the host is revoked", || operate(&operator.dir, &["node", "rejoin", "h3"]).0);
    let operator = Operator::new(operator.dir.clone(), &operator.order(&ROTATE));
    nodes[1].until(|node| {
        node.read("data/operator/ca.pem") == fs::read_to_string(operator.dir.join("operator/ca.pem")).unwrap()
    });
    nodes[0].until(|node| !node.dir.join("data/operator/recovery.key").exists());

    nodes[3].start();
    nodes[3].until_logged("rotate-keys");
    nodes[3].kill();
    fs::remove_dir_all(nodes[3].dir.join("data")).unwrap();
    nodes[3].start();
    nodes[3].until_logged("the cluster secret was revoked");
    for node in &mut nodes {
        node.variables.insert("CLUSTER_SECRET", "f".repeat(32));
    }
    start_all(&mut nodes);
    nodes[1].operator().until_healthy();
    let client = Client::with_keys(&nodes[3].variables["S3"], &operator.access_key, &operator.secret_key);
    assert!(client.get("/bucket/key") == noise(1, 100_000));
    assert_eq!(nodes[3].client().request("GET", "/", &[], b"").status, 403);
}

#[test]
fn an_interrupted_rotation_continues_and_hosts_restart_with_their_old_tokens() {
    let root = tempfile::tempdir().unwrap();
    let (operator, mut hosts) = Operator::of_three_hosts(root.path(), "");
    let token = operator.order(&["cluster", "token", "create", "--role", ALL_ROLES]);
    let (seed, identity) = (hosts[0].listen.clone(), hosts[0].data().join("identity.toml"));
    let mut command = Command::new(crate::common::holdfast());
    let mut rotation = command.arg("--operator").arg(&operator.dir).args(ROTATE).spawn().unwrap();
    while !fs::read_to_string(&identity).unwrap().contains("former_authorities") {
        assert!(rotation.try_wait().unwrap().is_none());
    }
    rotation.kill().unwrap();
    rotation.wait().unwrap();
    hosts[2].stop();
    let said = operator.refused(&ROTATE);
    assert!(said.contains("h3: ") && said.contains("unfinished"), "{said}");
    assert!(operate(&operator.dir, &["status", "--json"]).1.contains("key_rotation_unfinished"));

    hosts[2].spawn(&["--join", &seed, "--token", token.trim()]);
    let operator = Operator::new(operator.dir.clone(), &operator.order(&ROTATE));
    hosts[1].stop();
    hosts[1].start(&["--join", &seed, "--token", token.trim()]);
    operator.until_healthy();
    operator.client(&hosts[1]).create_bucket("bucket");
    operator.client(&hosts[1]).put("/bucket/key", &noise(1, 100_000));

    // The hash of the new authority is public.
    let fresh = operator.order(&["cluster", "token", "create", "--role", ALL_ROLES]);
    let forged =
        format!("{}.{}", fresh.rsplit_once('.').unwrap().0, token.trim().rsplit_once('.').unwrap().1);
    let mut late = Host::new(root.path(), "h4", "");
    late.spawn(&["--join", &seed, "--token", &forged]);
    eventually("the old token is refused", || late.log().contains("cannot join the cluster"));
    late.start(&["--join", &seed, "--token", fresh.trim()]);
}

#[test]
fn a_finished_rotation_outlasts_the_loss_of_the_metadata() {
    let root = tempfile::tempdir().unwrap();
    let (data, options) = (root.path().join("data"), ["--ec", "2+1", "--devices", "3"]);
    let server = Server::start(&data, &options);
    server.order(&ROTATE);
    server.kill();
    fs::remove_dir_all(data.join("meta")).unwrap();
    let (succeeded, said) =
        operate(&data, &["recover", "--from-devices", "--data", &data.display().to_string()]);
    assert!(succeeded, "{said}");
    assert_eq!(Server::start(&data, &options).client().request("GET", "/", &[], b"").status, 403);
}

#[test]
fn a_restore_with_new_keys_refuses_a_secret_from_after_its_time() {
    let root = tempfile::tempdir().unwrap();
    let (mut old, target) =
        (Node::cluster(&root.path().join("old"), 3, 3), root.path().join("target").display().to_string());
    start_all(&mut old);
    let (operator, data) = (old[0].operator(), old[0].variables["DATA"].clone());
    operator.order(&["backup", "enable", "--dir", &target, "--data", &data]);
    operator.order(&["backup", "wait"]);
    let then = humantime::format_rfc3339_millis(std::time::SystemTime::now()).to_string();
    let mut new = Node::cluster(&root.path().join("new"), 3, 3);
    for node in [&mut old[1], &mut new[0]] {
        node.variables.insert("CLUSTER_SECRET", "f".repeat(32));
    }
    start_all(&mut old[1..2]);
    operator.order(&["backup", "wait"]);
    let key = format!("{data}/operator/recovery.key");
    let restore = [
        "recover",
        "--from-backup",
        &target,
        "--key",
        &key,
        "--env",
        "--force",
        "--rotate-keys",
        "--at",
        &then,
    ];
    let output = new[0].command(&restore).output().unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("the same cluster secret"), "{output:?}");
}
