//! A single host grows into a cluster under load.

use crate::common::{
    binary, eventually,
    hosts::{Host, Operator, length, operate},
    noise,
};
use serde_json::Value;
use std::{
    fs,
    process::{Child, Command},
};

/// `holdfast-chaos verify`; killed if the test fails.
struct Load(Child);

impl Drop for Load {
    fn drop(&mut self) {
        let _already_ended = self.0.kill();
        let _already_ended = self.0.wait();
    }
}

#[test]
fn one_host_grows_to_three_changes_its_pool_and_restarts_without_a_failed_request() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let mut hosts = ["h1", "h2", "h3"].map(|name| Host::new(dir.path(), name, ""));
    let seed = hosts[0].listen.clone();
    hosts[0].configure_single(&format!("ec = '1+1'\nlisten = '{seed}'"), 2);
    hosts[0].start(&[]);
    let operator = Operator::new(hosts[0].data(), &hosts[0].log());
    let client = operator.client(&hosts[0]);
    client.create_bucket("old");
    (0..6).for_each(|n| client.put(&format!("/old/{n}"), &noise(n, 200_000)));

    let report = dir.path().join("report.json");
    let mut verify = Command::new(binary("holdfast-chaos"));
    verify
        .args([
            "verify",
            "--clients",
            "2",
            "--max-object-size",
            "64KiB",
            "--write-budget",
            "4MiB",
            "--report",
        ])
        .arg(&report);
    verify.args(hosts.iter().flat_map(|host| ["--endpoint".to_owned(), format!("http://{}", host.s3)]));
    verify.env("AWS_ACCESS_KEY_ID", &operator.access_key).env("AWS_SECRET_ACCESS_KEY", &operator.secret_key);
    let mut load = Load(verify.env_remove("AWS_SESSION_TOKEN").spawn().expect("it starts"));
    eventually("the load runs", || client.request("GET", "/", &[], b"").text().contains("holdfast-verify-"));

    for host in &mut hosts[1..] {
        operator.join(host, &seed);
        host.until_logged("ready ");
    }
    operator.until("six disks and three voters", |status| {
        length(&status["devices"]) == 6 && length(&status["voters"]) == 3
    });
    operator.order(&["pool", "set", "--domain", "node", "--profile", "3+3", "--groups", "8"]);
    operator.until_shown("the change is complete", &["pool", "list"], |pools| {
        pools[0]["profile"] == "3+3" && pools[0]["domain"] == "node" && pools[0]["change"].is_null()
    });

    // The first host restarts with the file of a cluster host, which gives it a name and a place.
    hosts[0].configure("", 2);
    for (host, name) in hosts.iter_mut().zip(["local", "h2", "h3"]) {
        eventually("the host may stop", || operate(&operator.dir, &["ok-to-stop", name]).0);
        host.stop();
        host.start(&[]);
        operator.until_healthy();
    }
    let first = &operator.json(&["node", "list"])[0];
    assert_eq!((&first["name"], &first["place"]), (&"h1".into(), &"z/r/h1".into()));

    assert!(Command::new("kill").arg(load.0.id().to_string()).status().expect("kill runs").success());
    let status = load.0.wait().expect("it ends");
    let report: Value = serde_json::from_slice(&fs::read(report).expect("a report")).expect("JSON");
    assert!(status.success() && report["failed_after_retry"] == 0 && report["lost"] == 0, "{report:#}");
    assert!(
        report["endpoints"].as_array().expect("a list").iter().all(|one| one["answered"].as_u64() > Some(0))
    );

    // What the first host stored alone now survives its loss.
    hosts[0].kill();
    let client = operator.client(&hosts[1]);
    (0..6).for_each(|n| assert!(client.get(&format!("/old/{n}")) == noise(n, 200_000), "object {n}"));
}
