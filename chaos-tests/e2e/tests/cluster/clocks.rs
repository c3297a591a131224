//! Wrong clocks delete nothing, shorten no lock and lock no host out, and health reports them.

use crate::common::{
    Client, Server, command, eventually,
    harness::clock::{Clock, DAY},
    hosts::{Host, Operator},
};
use holdfast_chaos_tests_cluster::client::exchange;
use serde_json::Value;
use std::{
    path::Path,
    sync::{Arc, atomic::AtomicI64},
};

fn at(days: i64, client: Client) -> Client {
    client.with_clock(Arc::new(AtomicI64::new(days * DAY)))
}

/// Buckets that lock and expire for 30 real days, on a server whose lifecycle day is a second.
fn create_buckets(client: &Client) {
    let made = client.with_headers("PUT", "/locked", &[("x-amz-bucket-object-lock-enabled", "true")], b"");
    assert_eq!(made.status, 200);
    client.create_bucket("nightly");
    let lock = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>\
                <Mode>COMPLIANCE</Mode><Days>30</Days></DefaultRetention></Rule></ObjectLockConfiguration>";
    let rule = |prefix: &str, when: &str| {
        format!(
            "<Rule><Filter><Prefix>{prefix}</Prefix></Filter><Status>Enabled</Status><Expiration>{when}</Expiration></Rule>"
        )
    };
    let rules = rule("file", &format!("<Days>{}</Days>", 30 * DAY))
        + &rule("marker", "<Date>2001-01-01T00:00:00Z</Date>");
    let rules = format!("<LifecycleConfiguration>{rules}</LifecycleConfiguration>");
    for (path, setting, body) in [("/locked", "object-lock", lock), ("/nightly", "lifecycle", &rules)] {
        let response = client.request("PUT", path, &[(setting, "")], body.as_bytes());
        assert_eq!(response.status, 200, "{}", response.text());
    }
}

/// Writes to both buckets, and returns the locked version.
fn write(client: &Client) -> String {
    let version =
        client.request("PUT", "/locked/ledger", &[], b"figures").headers["x-amz-version-id"].clone();
    client.put(&format!("/nightly/file-{version}"), b"today");
    version
}

/// The files that survive a lifecycle pass, and the versions that cannot be deleted.
fn survivors(client: &Client, versions: &[String]) -> (usize, usize) {
    client.put("/nightly/marker", b"");
    eventually("a lifecycle pass", || {
        // The running time advances with the log.
        client.put("/nightly/tick", b"");
        client.list("nightly", "marker").is_empty()
    });
    let is_locked =
        |id: &&String| client.request("DELETE", "/locked/ledger", &[("versionId", id)], b"").status == 403;
    (client.list("nightly", "file").len(), versions.iter().filter(is_locked).count())
}

fn reason<'a>(status: &'a Value, code: &str) -> Option<&'a Value> {
    status["health"]["reasons"].as_array()?.iter().find(|reason| reason["code"] == code)
}

#[test]
fn on_a_single_host_expiry_waits_until_the_time_is_confirmed() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (clock, data) = (Clock::new(dir.path(), "dev").unwrap(), dir.path().join("data"));
    let start = || {
        let mut dev = command(&data, &["--lifecycle-day", "1"]);
        dev.envs(clock.environment());
        Server::spawn(dev, &data)
    };
    let jump = |server: &Server| {
        let status = serde_json::from_str(&server.order(&["status", "--json"])).expect("JSON");
        reason(&status, "clock_jump")
            .or(reason(&status, "clock_gap"))
            .map(|reason| reason["advisory"] == true)
    };
    let server = start();
    server.order(&["partition", "add"]);
    server.order(&["partition", "close", "0"]);
    create_buckets(&server.client());
    let mut versions = vec![write(&server.client())];
    clock.set(-40 * DAY).unwrap();
    versions.push(write(&at(-40, server.client())));
    for days in [-40, 0, 4000] {
        clock.set(days * DAY).unwrap();
        assert_eq!(survivors(&at(days, server.client()), &versions), (2, 2), "{days} days");
    }
    eventually("a warning", || jump(&server) == Some(false));
    eventually("the jump is recorded", || data.join("clock-jump").exists());
    assert_eq!(server.stop(), Some(0));

    clock.set(31 * DAY).unwrap();
    let server = start();
    eventually("the warning outlasts the restart", || jump(&server) == Some(false));
    assert_eq!(survivors(&at(31, server.client()), &versions), (2, 2));
    server.order(&["time", "confirm"]);
    assert_eq!(survivors(&at(31, server.client()), &versions), (0, 0));
    assert_eq!(jump(&server), None);
    eventually("the jump is forgotten", || !data.join("clock-jump").exists());
    assert_eq!(server.stop(), Some(0));

    clock.set(61 * DAY).unwrap();
    let server = start();
    eventually("a stop of a month gives only advice", || jump(&server) == Some(true));
}

fn cluster_with_clocks(dir: &Path) -> (Operator, [Host; 3], [Clock; 3]) {
    let mut hosts = ["h1", "h2", "h3"].map(|name| Host::new(dir, name, "lifecycle_day = 1"));
    let clocks = hosts.each_ref().map(|host| Clock::new(&host.dir, &host.name).expect("a clock"));
    hosts.iter_mut().zip(&clocks).for_each(|(host, clock)| host.set_environment(clock.environment()));
    let (operator, hosts) = Operator::of_hosts(dir, hosts);
    (operator, hosts, clocks)
}

fn is_ready(host: &Host) -> bool {
    let probe = "GET /minio/health/ready HTTP/1.1\r\nhost: s3\r\nconnection: close\r\n\r\n";
    exchange(&host.s3, probe.as_bytes(), b"", false).expect("an answer").status == 200
}

#[test]
fn a_gateway_with_a_wrong_clock_asks_for_a_retry() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (operator, hosts, clocks) = cluster_with_clocks(dir.path());
    eventually("all hosts are ready", || hosts.iter().all(is_ready));
    let list = |days| at(days, operator.client(&hosts[2])).request("GET", "/", &[], b"");
    assert_eq!(list(1).status, 403, "the client's clock is the wrong one");
    clocks[2].set(40 * DAY).unwrap();
    let answer = list(0);
    assert!(answer.status == 503 && answer.text().contains("clock"), "{}", answer.text());
}

#[test]
fn a_jump_of_all_clocks_leaves_a_gateway_ready() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (operator, hosts, clocks) = cluster_with_clocks(dir.path());
    eventually("all hosts are ready", || hosts.iter().all(is_ready));
    clocks.iter().for_each(|clock| clock.set(40 * DAY).unwrap());
    operator.within(holdfast_e2e::promised(5), "a warning", |status| {
        assert!(hosts.iter().any(is_ready));
        reason(status, "clock_jump").is_some()
    });
}

#[test]
fn a_leader_with_a_wrong_clock_hands_over_and_a_jump_of_all_clocks_leaves_no_trace() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (operator, mut hosts, clocks) = cluster_with_clocks(dir.path());
    let client = operator.client(&hosts[1]);
    create_buckets(&client);
    eventually("h1 leads", || {
        operator.order(&["meta", "transfer-leader", "h1"]);
        operator.json(&["status"])["leader"] == 1
    });
    let mut versions = vec![write(&client)];
    clocks[0].set(40 * DAY).unwrap();
    versions.push(write(&client));
    assert_eq!(survivors(&client, &versions), (2, 2));
    operator.within(holdfast_e2e::promised(5), "another leader", |status| {
        status["leader"].as_u64() > Some(1) && reason(status, "clock_skew").is_some()
    });
    assert!(operator.refused(&["meta", "transfer-leader", "h1"]).contains("clock"));
    eventually("only the host with the wrong clock is unready", || {
        hosts.each_ref().map(is_ready) == [false, true, true]
    });
    // A leader that stops would choose h1 first.
    for host in &mut hosts[1..] {
        host.stop();
        assert!(!host.log().contains("handed over the metadata leadership successor=1"));
        host.start(&[]);
        operator.within(holdfast_e2e::promised(5), "another leader", |status| {
            status["leader"].as_u64() > Some(1)
        });
    }

    // A wrong majority must not take the one host out of service that accepts right signatures.
    clocks.iter().zip([0, 3600, 3600]).for_each(|(clock, seconds)| clock.set(seconds).unwrap());
    operator.within(holdfast_e2e::promised(5), "a warning", |status| reason(status, "clock_jump").is_some());
    eventually("the host with the right clock is ready", || is_ready(&hosts[0]));

    clocks.iter().for_each(|clock| clock.set(100 * DAY).unwrap());
    hosts.iter_mut().for_each(|host| host.until_logged("host certificate renewed"));
    operator.within(holdfast_e2e::promised(5), "a warning", |status| reason(status, "clock_jump").is_some());
    assert_eq!(survivors(&at(100, client.clone()), &versions), (2, 2));
    hosts.iter_mut().for_each(|host| host.kill());
    clocks.iter().for_each(|clock| clock.set(0).unwrap());
    hosts.iter_mut().for_each(|host| host.spawn(&[]));
    hosts.iter_mut().for_each(|host| host.until_logged("ready "));
    operator.until("health", |status| status["healthy"] == true && reason(status, "clock_jump").is_none());
    assert_eq!(survivors(&client, &versions), (2, 2));
}
