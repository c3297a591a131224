//! Commands that must stay safe when they run at the same time, or one right after the other.

use crate::{
    common::{
        eventually,
        hosts::{Operator, length, operate},
    },
    hosts::{check, device_in, fill},
};

/// Runs two commands at once, and returns how many succeeded.
fn race(operator: &Operator, commands: [String; 2]) -> usize {
    std::thread::scope(|scope| {
        let running = commands.map(|command| {
            scope.spawn(move || operate(&operator.dir, &Vec::from_iter(command.split(' '))).0)
        });
        running.into_iter().map(|thread| usize::from(thread.join().expect("the command ends"))).sum()
    })
}

#[test]
fn simultaneous_changes_see_each_other_and_members_leave_down_to_one() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (operator, mut hosts) = Operator::of_three_hosts(dir.path(), "");
    let client = operator.client(&hosts[0]);
    fill(&client);

    for round in 1..=8_u64 {
        let changes = [format!("--size {round}GB"), format!("--objects {round}000")];
        assert_eq!(race(&operator, changes.map(|change| format!("quota bucket box {change}"))), 2);
        let quota = operator.json(&["quota", "bucket", "box"]);
        assert_eq!(quota[0]["limit"], round * 1_000_000_000);
        assert_eq!(quota[1]["limit"], round * 1000);
    }

    // The last step needs the vote of the member that leaves.
    operator.order(&["meta", "remove", "h2"]);
    operator.order(&["meta", "remove", "h3"]);
    assert_eq!(length(&operator.json(&["status"])["voters"]), 1);
    check(&client);

    // One host can go, but the other then has the last copies.
    operator.order(&["job", "pause", "rebuild"]);
    assert_eq!(race(&operator, ["h2", "h3"].map(|name| format!("node remove {name} --force"))), 1);
    let nodes = operator.json(&["node", "list"]);
    for (host, node) in hosts.iter_mut().zip(nodes.as_array().expect("a list")) {
        if node["state"] == "revoked" {
            host.kill();
        }
    }
    check(&client);
}

#[test]
fn a_cluster_shrinks_to_one_host_and_takes_a_removed_disk_back() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (operator, mut hosts) = Operator::of_three_hosts(dir.path(), "");
    let (disk, id) = (hosts[0].disk(1), device_in(&hosts[0].disk(1)));
    operator.order(&["device", "remove", &id, "--force", "--skip-checks"]);
    hosts[0].stop();
    hosts[0].configure("", 1);
    hosts[0].start(&[]);
    eventually("the disk is added", || {
        operate(&operator.dir, &["device", "add", "h1", &disk.display().to_string()]).0
    });
    let devices = operator.json(&["device", "list"]);
    assert!(
        devices.as_array().expect("a list").iter().all(|device| device["duty"] == "serving"),
        "{devices}"
    );

    operator.until_healthy();
    for host in &mut hosts[1..] {
        operator.order(&["node", "remove", &host.name, "--force", "--skip-checks"]);
        host.kill();
    }
    operator.order(&["user", "create", "ada"]);
}
