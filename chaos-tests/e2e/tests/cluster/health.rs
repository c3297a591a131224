//! Status, probes and metrics report each kind of failure in time. Also `ok-to-stop`, `what-if` and maintenance mode.

use crate::{
    admin::{curl, json},
    common,
    disk_errors::{prepared, put},
};
use common::{Server, cluster::Cluster, eventually, mounted::Mounted, noise};
use serde_json::Value;
use std::{
    os::unix::fs::FileExt,
    path::Path,
    process::Command,
    time::{Duration, Instant},
};

/// A failure must be visible everywhere after this time.
const DEADLINE: Duration = Duration::from_secs(15);

fn start(dir: &Path, options: &str) -> Cluster {
    let options = format!("--gateways 1 --domain node {options}");
    let cluster = Cluster::up(dir, &options.split(' ').collect::<Vec<_>>());
    cluster.until_healthy();
    eventually("the gateway is ready", || get(&cluster, "/health/cluster").0 == 200);
    cluster
}

/// A page on the gateway's metrics port: status and body.
fn get(cluster: &Cluster, path: &str) -> (u16, String) {
    let config = std::fs::read_to_string(cluster.dir("gateway-1").join("config.toml")).unwrap_or_default();
    let address = config.lines().find_map(|line| line.strip_prefix("metrics = ")).expect("an address");
    let url = format!("http://{}{path}", address.trim_matches('"'));
    let output = Command::new("curl").args(["-sS", "-w", "%{http_code}", &url]).output().expect("curl runs");
    let mut body = String::from_utf8_lossy(&output.stdout).into_owned();
    let status = body.split_off(body.len() - 3);
    (status.parse().expect("a status"), body)
}

fn metric(cluster: &Cluster, series: &str) -> Option<f64> {
    let page = get(cluster, "/metrics").1;
    page.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' ')?.parse().ok())
}

/// An operator command with `--json`: its exit code and output.
fn run(cluster: &Cluster, args: &[&str]) -> (i32, Value) {
    let mut command = Command::new(common::holdfast());
    let output = command.args(args).arg("--json").arg("--operator").arg(cluster.operator()).output();
    let output = output.expect("holdfast runs");
    (output.status.code().unwrap_or(-1), serde_json::from_slice(&output.stdout).unwrap_or_default())
}

fn reason(report: &Value, code: &str) -> Option<Value> {
    report["health"]["reasons"].as_array()?.iter().find(|reason| reason["code"] == code).cloned()
}

/// Checks that the probes, the metrics and `status --check` all report `code` in time. Returns the reason.
fn reported(cluster: &Cluster, code: &str, level: i32) -> Value {
    let began = Instant::now();
    let series = format!("holdfast_health_reasons{{code=\"{code}\"}}");
    eventually(code, || metric(cluster, &series) >= Some(1.0));
    assert_eq!(metric(cluster, "holdfast_health_level"), Some(level.into()));
    let (ready, body) = get(cluster, "/health/ready");
    assert!(reason(&serde_json::from_str(&body).expect("JSON"), code).is_some(), "{body}");
    assert_eq!(ready, if code == "no_quorum" { 503 } else { 200 }, "{body}");
    assert_eq!(get(cluster, "/health/cluster").0, if level == 2 { 503 } else { 200 }, "{body}");
    assert_eq!((get(cluster, "/health/live").0, get(cluster, "/health").0), (200, 200));
    let (exit, status) = run(cluster, &["status", "--check"]);
    assert_eq!((exit, &status["healthy"]), (level, &Value::Bool(false)), "{status}");
    assert!(began.elapsed() < DEADLINE, "{code} took {:?}", began.elapsed());
    reason(&status, code).unwrap_or_else(|| panic!("no {code} in {status}"))
}

#[test]
fn a_dead_disk_a_dead_host_and_a_lost_quorum_are_reported() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let cluster = start(&dir.path().join("c"), "--meta 3 --storage 4 --profile 2+2 --out-after 1h");
    let client = cluster.client(0);
    client.create_bucket("box");
    client.put("/box/a", &noise(1, 100_000));
    assert_eq!(run(&cluster, &["ok-to-stop", "storage-2"]).0, 0);
    assert_eq!(run(&cluster, &["ok-to-stop", "gateway-1"]).0, 1, "it is the only gateway");

    let disk = cluster.dir("storage-1").join("disk-1");
    std::fs::rename(&disk, dir.path().join("unplugged")).expect("a rename");
    let dead = reported(&cluster, "device_down", 1);
    assert_eq!((dead["host"].as_str(), dead["path"].as_str()), (Some("storage-1"), disk.to_str()));
    // At first the device may only fail to report its free space.
    let replace = format!("holdfast device replace {}", dead["device"]);
    eventually(&replace, || reported(&cluster, "device_down", 1)["action"].to_string().contains(&replace));
    let (exit, impact) = run(&cluster, &["ok-to-stop", "storage-2"]);
    assert_eq!((exit, impact["reads"].as_bool(), impact["writes"].as_bool()), (1, Some(true), Some(false)));

    cluster.script("kill", &["meta-2"]);
    assert_eq!(reported(&cluster, "host_down", 1)["host"], "meta-2");
    assert_eq!(metric(&cluster, "holdfast_cluster_hosts{state=\"down\"}"), Some(1.0));
    assert_eq!(run(&cluster, &["ok-to-stop", "meta-3"]).1["quorum"], false);

    cluster.script("kill", &["meta-3"]);
    let message = reported(&cluster, "no_quorum", 2)["message"].to_string();
    assert!(
        message.contains("meta-2") && message.contains("meta-3") && !message.contains("meta-1"),
        "{message}"
    );
    assert_eq!(metric(&cluster, "holdfast_cluster_quorum"), Some(0.0));
    cluster.script("start", &["meta-3"]);
    eventually("the gateway is ready again", || get(&cluster, "/health/ready").0 == 200);
}

#[test]
fn a_missing_disk_is_one_message_and_leaves_the_capacity_alone() {
    let (dir, data) = prepared();
    let status =
        |server: &Server| serde_json::from_str::<Value>(&server.order(&["status", "--json"])).expect("JSON");
    let total = |status: &Value| status["capacity"]["pools"][0]["usable_total"].as_u64().expect("a size");
    let mut server = Server::start(&data, &[]);
    eventually("all disks report", || status(&server)["healthy"] == true);
    let before = total(&status(&server));
    let disk = data.join("devices/dev-1");
    std::fs::rename(&disk, dir.path().join("unplugged")).expect("a rename");
    // After a restart, nothing is known about the disk.
    for restarts in [false, true] {
        if restarts {
            server.kill();
            server = Server::start(&data, &[]);
        }
        let title = format!("Disk {} on host local has failed or is missing.", disk.display());
        eventually("the disk is named", || {
            let text = server.order(&["status"]);
            text.contains(&title) && text.contains("holdfast device replace 1")
        });
        put(&server, 1 + u64::from(restarts));
        eventually("the new data lacks the disk", || reason(&status(&server), "packs_degraded").is_some());
        let output = server.order(&["status"]);
        let (text, _tables) = output.split_once("\n\n").expect("a summary");
        // The test machine's disk may be nearly full.
        let messages = text.lines().filter(|line| line.contains("[warning") && !line.contains("nearly_full"));
        assert_eq!(messages.count(), 1, "{text}");
        assert!(
            text.contains("uploads work") && !text.contains("shards") && !text.contains("nines"),
            "{text}"
        );
        assert!(server.order(&["status", "--details"]).contains("packs lack shards"));
        let after = total(&status(&server));
        assert!(before > 0 && after.abs_diff(before) < before / 100, "{before} before, {after} after");
    }
}

#[test]
fn a_full_disk_is_reported() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let disk = dir.path().join("c/storage-1/disk-1");
    std::fs::create_dir_all(&disk).expect("a directory");
    std::fs::write(dir.path().join("c/.holdfast-local-cluster"), "").expect("the script's marker");
    let Some(_mounted) = common::possible("a small file system", Mounted::small(disk.clone(), 100)) else {
        return;
    };
    let cluster = start(&dir.path().join("c"), "--meta 1 --storage 3 --profile 2+1");
    std::fs::write(disk.join("ballast"), vec![1; 40 << 20]).expect("a write");
    assert_eq!(reported(&cluster, "device_full", 2)["path"].as_str(), disk.to_str());
    assert!(reported(&cluster, "writes_refused", 2)["message"].to_string().contains("storage-1"));
    // The other two devices share a file system.
    let shared = rustix::fs::statvfs(dir.path()).expect("a file system");
    let capacity = &cluster.status()["capacity"];
    assert_eq!(capacity["raw_total"], shared.f_blocks * shared.f_frsize + (100 << 20));
    assert_eq!(capacity["pools"][0]["usable_free"], 0);
}

#[test]
fn lost_data_is_reported_and_listed_by_name() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let cluster = start(&dir.path().join("c"), "--meta 1 --storage 3 --profile 2+1");
    let client = cluster.client(0);
    ["one", "two"].iter().for_each(|bucket| client.create_bucket(bucket));
    for (seed, path) in ["/one/a", "/one/dir/b", "/two/c"].iter().enumerate() {
        client.put(path, &noise(seed as u64, 200_000));
    }
    client.put("/one/inline", b"small");
    assert_eq!(json(&cluster, &["object", "damaged"])["objects"], serde_json::json!([]));
    for node in ["storage-1", "storage-2"] {
        for path in common::files(&cluster.dir(node).join("disk-1/segments")) {
            let bytes = std::fs::read(&path).expect("a segment");
            let file = std::fs::OpenOptions::new().write(true).open(&path).expect("a segment");
            let used = bytes.iter().rposition(|byte| *byte != 0).unwrap_or(0);
            for at in (20_011..used).step_by(30_000) {
                file.write_all_at(&[!bytes[at]], at as u64).expect("a write");
            }
        }
    }
    client.put("/two/later", &noise(9, 200_000));
    cluster.order(&["scrub", "start"]);
    reported(&cluster, "data_lost", 2);

    let listed = || {
        let (mut names, mut after) = (Vec::new(), None::<String>);
        loop {
            let mut args = vec!["object", "damaged", "--limit", "1"];
            args.extend(after.iter().flat_map(|after| ["--after", after.as_str()]));
            let page = json(&cluster, &args);
            for object in page["objects"].as_array().expect("a list") {
                assert_eq!(object["state"], "lost");
                names.push(format!("{}/{}", object["bucket"], object["key"]).replace('"', ""));
            }
            after = page["next"].as_str().map(str::to_owned);
            if after.is_none() {
                return names;
            }
        }
    };
    eventually("exactly the damaged objects are listed", || listed() == ["one/a", "one/dir/b", "two/c"]);
    assert!(cluster.refused(&["object", "damaged", "--after", "zz"]).contains("previous page"));

    let token = cluster.order(&["admin", "create", "dashboard", "--read-only"]);
    let api = |path| curl(&cluster, Some(token.trim()), "GET", path, None).1;
    assert_eq!(api("/v1/status")["health"]["level"], "critical");
    let page = api("/v1/objects/damaged?bucket=one");
    assert_eq!((page["objects"].as_array().map(Vec::len), &page["next"]), (Some(2), &Value::Null), "{page}");
    let first = api("/v1/usage?limit=1");
    assert_eq!((first["buckets"][0]["size"].as_u64(), first["next"].as_str()), (Some(400_005), Some("one")));
    let second = json(&cluster, &["usage", "--after", "one"]);
    assert_eq!((second["buckets"][0]["bucket"].as_str(), &second["next"]), (Some("two"), &Value::Null));
    assert_eq!(api("/v1/what-if?lose=rack-2")["hosts"], serde_json::json!(["storage-2"]));
    assert!(api("/v1/nodes")[0]["version"].is_string());
    assert!(
        metric(&cluster, "holdfast_certificate_expiry_timestamp_seconds{certificate=\"host\"}") > Some(1e9)
    );
}

#[test]
fn maintenance_keeps_a_stopped_host_in_until_it_expires() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let cluster = start(&dir.path().join("c"), "--meta 1 --storage 4 --profile 2+2 --out-after 3s");
    let is_out = |status: &Value| status["devices"][0]["duty"] == "out";
    assert!(cluster.refused(&["maintenance", "start", "storage-1", "--for", "8d"]).contains("7d"));
    assert!(cluster.refused(&["what-if", "--lose", "nowhere"]).contains("is not a host"));
    cluster.order(&["maintenance", "start", "storage-1", "--reason", "new kernel"]);
    assert_eq!(json(&cluster, &["maintenance", "list"])[0]["reason"], "new kernel");
    assert_eq!(run(&cluster, &["ok-to-stop", "storage-2"]).0, 1, "storage-1 may stop at any moment");
    cluster.order(&["maintenance", "stop", "storage-1"]);
    assert_eq!(run(&cluster, &["ok-to-stop", "storage-2"]).0, 0);

    let token = cluster.order(&["admin", "create", "robot"]);
    let body = Some(r#"{"duration": "1h"}"#);
    assert_eq!(curl(&cluster, Some(token.trim()), "PUT", "/v1/maintenance/storage-1", body).0, 200);
    cluster.script("kill", &["storage-1"]);
    // A host is down after five seconds, which is later than out_after.
    cluster.within(holdfast_e2e::promised(5), "the host is down", |status| {
        reason(status, "host_down").is_some()
    });
    let status = cluster.status();
    assert!(!is_out(&status) && reason(&status, "maintenance").is_some(), "{status}");
    cluster.order(&["maintenance", "start", "storage-1", "--for", "1s"]);
    cluster.until("the device is out", is_out);
    assert_eq!(json(&cluster, &["maintenance", "list"]), serde_json::json!([]));
}
