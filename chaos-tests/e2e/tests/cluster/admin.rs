//! What operators order besides devices coming and going: jobs, scrubs, disks, members, and the HTTP API.

use crate::common;
use common::{
    Client,
    cluster::Cluster,
    eventually, noise,
    suites::{make_user, order},
};
use serde_json::Value;
use std::{path::Path, process::Command};

/// Where the admin API of a member is.
fn address(cluster: &Cluster) -> String {
    let config = std::fs::read_to_string(cluster.dir("meta-1").join("config.toml")).expect("a configuration");
    let address = config.lines().find_map(|line| line.strip_prefix("admin = \"")).expect("an address");
    address.trim_end_matches('"').to_owned()
}

/// The admin API of a member, as curl sees it: status and body.
pub fn curl(
    cluster: &Cluster,
    token: Option<&str>,
    method: &str,
    path: &str,
    body: Option<&str>,
) -> (u16, Value) {
    let mut command = Command::new("curl");
    command.args(["-sS", "-X", method, "-w", "\n%{http_code}", "--cacert"]);
    command.arg(cluster.operator().join("ca.pem"));
    command.args(["--connect-to", &format!("meta.role.holdfast:443:{}", address(cluster))]);
    if let Some(token) = token {
        command.args(["-H", &format!("Authorization: Bearer {token}")]);
    }
    if let Some(body) = body {
        command.args(["-H", "Content-Type: application/json", "-d", body]);
    }
    let output = command.arg(format!("https://meta.role.holdfast{path}")).output().expect("curl runs");
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let (body, status) = text.rsplit_once('\n').unwrap_or_else(|| panic!("{output:?}"));
    (status.parse().unwrap_or(0), serde_json::from_str(body).unwrap_or(Value::Null))
}

pub fn json(cluster: &Cluster, args: &[&str]) -> Value {
    serde_json::from_str(&cluster.order(&[args, &["--json"]].concat())).expect("JSON")
}

fn job(cluster: &Cluster, name: &str) -> Value {
    let jobs = json(cluster, &["job", "list"]);
    let found = jobs.as_array().and_then(|jobs| jobs.iter().find(|job| job["job"] == name).cloned());
    found.unwrap_or_else(|| panic!("no {name} in {jobs}"))
}

#[test]
fn programs_see_and_order_over_https_with_tokens() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let cluster = Cluster::up(
        &dir.path().join("c"),
        &["--meta", "1", "--storage", "3", "--gateways", "1", "--profile", "2+1"],
    );
    let token = cluster.order(&["admin", "create", "a robot"]).trim().to_owned();
    let looker = cluster.order(&["admin", "create", "a dashboard", "--read-only"]).trim().to_owned();

    let (status, api) = curl(&cluster, None, "GET", "/v1/openapi.json", None);
    assert_eq!((status, api["paths"]["/v1/status"]["get"].is_object()), (200, true), "{api}");
    for wrong in [None, Some("hfa1.00"), Some("")] {
        assert_eq!(curl(&cluster, wrong, "GET", "/v1/status", None).0, 401, "{wrong:?}");
        assert_eq!(curl(&cluster, wrong, "POST", "/v1/jobs/scrub/pause", None).0, 401, "{wrong:?}");
    }
    let (status, health) = curl(&cluster, Some(&looker), "GET", "/v1/status", None);
    assert_eq!((status, health["profile"].as_str()), (200, Some("2+1")), "{health}");
    let (status, refused) = curl(&cluster, Some(&looker), "POST", "/v1/jobs/rebuild/pause", None);
    assert_eq!(status, 403, "{refused}");
    let (_, log) = curl(&cluster, Some(&looker), "GET", "/v1/audit?actor=a%20dashboard", None);
    assert_eq!(log["entries"][0]["error"], "the token is read-only", "{log}");
    for path in [
        "/v1/devices",
        "/v1/nodes",
        "/v1/pools",
        "/v1/groups",
        "/v1/groups/0",
        "/v1/jobs",
        "/v1/members",
        "/v1/plan",
    ] {
        let (status, body) = curl(&cluster, Some(&looker), "GET", path, None);
        assert_eq!((status, body.is_null()), (200, false), "{path}: {body}");
    }

    let (status, said) = curl(&cluster, Some(&token), "POST", "/v1/jobs/rebuild/pause", None);
    assert_eq!((status, said["message"].as_str()), (200, Some("rebuild is paused")));
    assert_eq!(job(&cluster, "rebuild")["state"], "paused");
    assert_eq!(curl(&cluster, Some(&token), "POST", "/v1/jobs/nonsense/pause", None).0, 404);
    let device = health["devices"][0]["device"].as_u64().expect("a device");
    let path = format!("/v1/devices/{device}");
    let (status, said) = curl(&cluster, Some(&token), "PATCH", &path, Some("{\"duty\":\"removed\"}"));
    assert_eq!(status, 409, "{said}");
    assert!(said["error"].as_str().is_some_and(|text| text.contains("drain it first")), "{said}");
    let (status, _) = curl(&cluster, Some(&token), "PATCH", &path, Some("{\"colour\":\"red\"}"));
    assert_eq!(status, 422);
    let (status, said) = curl(&cluster, Some(&token), "PATCH", &path, Some("{\"weight\":77}"));
    assert_eq!(status, 200, "{said}");
    let devices = json(&cluster, &["device", "list"]);
    assert_eq!(devices[0]["weight"], 77, "{devices}");

    let (status, said) = curl(&cluster, Some(&token), "POST", "/v1/members/meta-1/lead", None);
    assert_eq!(status, 200, "{said}");
    let tokens = json(&cluster, &["admin", "list"]);
    let robot = tokens.as_array().and_then(|all| all.iter().find(|token| token["name"] == "a robot"));
    let id = robot.and_then(|token| token["id"].as_str()).expect("an id");
    cluster.order(&["admin", "revoke", id]);
    assert_eq!(curl(&cluster, Some(&token), "GET", "/v1/status", None).0, 401);
    assert_eq!(curl(&cluster, Some(&looker), "GET", "/v1/status", None).0, 200);
}

#[test]
fn the_command_line_manages_users_over_https() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let options = ["--meta", "1", "--storage", "3", "--gateways", "1", "--profile", "2+1"];
    let cluster = Cluster::up(&dir.path().join("c"), &options);
    let token = cluster.order(&["admin", "create", "a robot"]).trim().to_owned();
    let (url, ca) = (format!("https://{}", address(&cluster)), cluster.operator().join("ca.pem"));
    let ca = ca.display().to_string();
    let way = ["--admin", &url, "--ca", &ca, "--token", &token];
    let (access, secret) = make_user(&way, "carol", &[]);
    let carol = Client::with_keys(&cluster.gateways[0], &access, &secret);
    let encrypted = [
        ("x-amz-server-side-encryption", "aws:kms"),
        ("x-amz-server-side-encryption-aws-kms-key-id", "carols"),
    ];
    carol.create_bucket("carols");
    carol.put("/carols/plain", b"y");
    assert_eq!(carol.with_headers("PUT", "/carols/k", &encrypted, b"x").status, 400);
    order(&way, &["kms", "key", "create", "carols"]);
    assert_eq!(carol.with_headers("PUT", "/carols/k", &encrypted, b"x").status, 200);

    let policy = dir.path().join("policy.json");
    let reads = r#"{"Statement": {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}}"#;
    std::fs::write(&policy, reads).expect("a file");
    order(&way, &["policy", "put", "reads", &policy.display().to_string()]);
    order(&way, &["policy", "attach", "reads", "--user", "carol"]);
    eventually("the policy holds", || carol.request("PUT", "/carols/l", &[], b"").status == 403);
    assert_eq!(carol.get("/carols/plain"), b"y");
    order(&way, &["key", "delete", &access]);
    eventually("the key is of no use", || carol.request("GET", "/carols/k", &[], b"").status == 403);
    assert!(!cluster.has_logged(&secret));

    // On a member's host its data directory is enough.
    let member = cluster.dir("meta-1").join("data").display().to_string();
    assert!(order(&["--data", &member], &["user", "list"]).contains("carol"));
}

#[test]
fn jobs_pause_a_scrub_finds_damage_and_disks_and_members_come_and_go() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let cluster =
        Cluster::up(&dir.path().join("c"), &["--storage", "6", "--gateways", "1", "--profile", "4+2"]);
    let client = cluster.client(0);
    client.create_bucket("kept");
    for seed in 0..12 {
        client.put(&format!("/kept/{seed}"), &noise(seed, 400_000));
    }

    // A bit of one shard rots. Nobody reads it, and the scrub that is asked for finds it.
    cluster.order(&["job", "pause", "rebuild"]);
    let disk = cluster.dir("storage-3").join("disk-1/segments");
    let segment =
        common::files(&disk).into_iter().max_by_key(|file| common::disk_usage_of(file)).expect("a segment");
    let mut bytes = std::fs::read(&segment).expect("a segment");
    let at = 4096 + 100;
    bytes[at] ^= 1;
    std::fs::write(&segment, &bytes).expect("a write");
    cluster.order(&["scrub", "start"]);
    cluster.until("the damage is found", |status| status["degraded_packs"].as_u64() >= Some(1));
    assert_eq!(job(&cluster, "rebuild")["state"], "paused");
    let status = cluster.status();
    assert!(status["problems"].to_string().contains("packs lack shards"), "{status}");
    cluster.order(&["job", "resume", "rebuild"]);
    cluster.order(&["job", "resume-collection"]);
    cluster.until_healthy();

    let group = json(&cluster, &["pg", "show", "0"]);
    assert_eq!(group["shards"].as_array().map(Vec::len), Some(6), "{group}");
    assert!(cluster.refused(&["pg", "show", "9999"]).contains("no placement group"));

    // A disk is added to a node that runs, and stays after a restart.
    let fresh = dir.path().join("another-disk");
    std::fs::create_dir(&fresh).expect("a directory");
    let fresh = fresh.display().to_string();
    let said = cluster.order(&["device", "add", "storage-2", &fresh]);
    assert!(said.contains("is device"), "{said}");
    assert!(cluster.refused(&["device", "add", "storage-2", &fresh]).contains("already"));
    assert!(cluster.refused(&["device", "add", "storage-2", "not/absolute"]).contains("absolute path"));
    cluster.until("seven devices share the groups", |status| {
        let devices = status["devices"].as_array().cloned().unwrap_or_default();
        devices.len() == 7 && devices.iter().all(|device| device["groups"].as_u64() > Some(0))
    });
    cluster.until_healthy();
    cluster.script("kill", &["storage-2"]);
    cluster.script("start", &["storage-2"]);
    cluster.until_healthy();
    assert_eq!(cluster.status()["devices"].as_array().map(Vec::len), Some(7));

    // A member goes, and a new one comes.
    let text = cluster.order(&["meta", "add"]);
    assert!(text.contains("--token hf1."), "{text}");
    cluster.order(&["meta", "remove", "meta-3"]);
    cluster.until("two members", |status| status["voters"].as_array().map(Vec::len) == Some(2));
    eventually("objects are read", || client.get("/kept/3") == noise(3, 400_000));
    for seed in 0..12 {
        assert_eq!(client.get(&format!("/kept/{seed}")), noise(seed, 400_000));
    }
}

/// Runs `holdfast` in `dir` with the options of one way to the server, and returns its exit code, output and errors.
fn run_with(dir: &Path, way: &[&str], command: &str) -> (Option<i32>, String, String) {
    let output = Command::new(common::holdfast())
        .current_dir(dir)
        .args(command.split(' '))
        .args(way)
        .output()
        .expect("it runs");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (output.status.code(), text(&output.stdout), text(&output.stderr))
}

#[test]
fn operator_commands_work_with_data_operator_and_admin() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let options = ["--meta", "3", "--storage", "4", "--gateways", "1", "--profile", "2+1"];
    let cluster = Cluster::up(&dir.path().join("c"), &options);
    cluster.until_healthy();
    let token = cluster.order(&["admin", "create", "robot"]).trim().to_owned();
    let [data, operator, ca] =
        [cluster.dir("meta-1").join("data"), cluster.operator(), cluster.operator().join("ca.pem")]
            .map(|path| path.display().to_string());
    let url = format!("https://{}", address(&cluster));
    let ways: [&[&str]; 3] =
        [&["--data", &data], &["--operator", &operator], &["--admin", &url, "--ca", &ca, "--token", &token]];
    let run = |way: &[&str], command: &str| run_with(dir.path(), way, command);
    std::fs::write(dir.path().join("state.toml"), "[[group]]\nname = 'team'\n[[bucket]]\nname = 'assets'")
        .expect("a file");

    // Each command, its exit code, and a part of its output. The output is the same for every way.
    for (command, code, expected) in [
        ("node list", 0, "storage-4"),
        ("pool list", 0, "2+1"),
        ("pool set --profile 2+1", 0, "already"),
        ("pg list", 0, "clean"),
        ("repair plan", 0, "no placement changes"),
        ("what-if --lose storage-1,storage-2", 0, "reads     fail"),
        ("ok-to-stop gateway-1", 1, "NOT ok"),
        ("object damaged", 0, "no damaged objects"),
        ("job pause scrub", 0, "scrub is paused"),
        ("job resume scrub --json", 0, "{\"message\":\"scrub is resumed\"}"),
        ("job limit 50MB", 0, "50000000"),
        ("job resume-collection", 0, "resumed"),
        ("maintenance start storage-1 --for 90m", 0, "1h 30m"),
        ("maintenance list", 0, "storage-1"),
        ("maintenance stop storage-1", 0, "not in maintenance"),
        ("apply -f state.toml --dry-run", 0, "create bucket assets"),
        ("device drain 99999", 1, "there is no device 99999"),
        ("node rejoin storage-1", 1, "stop it first"),
        ("meta remove storage-1", 1, "not a metadata member"),
        ("user delete nobody", 1, "user"),
        ("audit retention", 0, "365d"),
    ] {
        let results = ways.map(|way| run(way, command));
        let (found, output, errors) = &results[0];
        assert!(
            *found == Some(code) && format!("{output}{errors}").contains(expected),
            "{command}: {results:?}"
        );
        assert!(results.iter().all(|result| *result == results[0]), "{command}: {results:?}");
    }

    // Commands whose output differs from run to run.
    for (number, way) in ways.into_iter().enumerate() {
        std::fs::create_dir(dir.path().join(format!("disk-{number}"))).expect("a directory");
        let state = format!("[[bucket]]\nname = 'bucket-{number}'");
        std::fs::write(dir.path().join("state.toml"), state).expect("a file");
        for (command, expected) in [
            ("status", "pool      2+1"),
            ("status --json", "\"profile\": \"2+1\""),
            ("node list --json", "\"name\": \"storage-4\""),
            ("device list", "storage-4"),
            ("meta members", "meta-3"),
            ("job list", "rebuild"),
            ("pg show 0", "SHARD"),
            ("durability --what-if profile=3+1", "nines"),
            ("apply -f state.toml", "Changes made: 1"),
            ("usage", &format!("bucket-{number}")),
            ("cluster token create --role storage --ttl 10m", "hf1."),
            ("meta add", "--token hf1."),
            (&format!("device add storage-2 {}/disk-{number}", dir.path().display()), "is device"),
        ] {
            let result = run(way, command);
            assert!(result.0 == Some(0) && result.1.contains(expected), "{command} {way:?}: {result:?}");
        }
    }
    let log = json(&cluster, &["audit", "list", "--action", "device"]);
    let added = log["entries"].as_array().expect("entries").iter().filter(|entry| entry["result"] == "ok");
    let actors = added.map(|entry| entry["actor"].as_str().and_then(|actor| actor.split(':').next()));
    assert_eq!(Vec::from_iter(actors.flatten()), ["token", "operator", "uid"], "{log}");

    // The recovery key belongs beside the operator identity, which this member does not have.
    for (command, with_data) in [("admin list", 0), ("admin create another", 0), ("cluster recovery-key", 1)]
    {
        let [by_data, by_operator, by_admin] = ways.map(|way| run(way, command));
        assert_eq!(
            [by_data.0, by_operator.0, by_admin.0],
            [Some(with_data), Some(0), Some(1)],
            "{command}: {by_data:?}"
        );
        assert!(by_admin.2.contains("an admin token cannot run"), "{by_admin:?}");
    }

    assert!(!Path::new(&data).join("recovery.key").exists());

    cluster.script("kill", &["storage-1"]);
    eventually("the stopped host may rejoin", || run(ways[2], "node rejoin storage-1").0 == Some(0));
    for way in ways {
        assert!(run(way, "node rejoin storage-1").1.contains("--token hf1."), "{way:?}");
    }

    cluster.script("kill", &["meta-2"]);
    cluster.script("kill", &["meta-3"]);
    for way in ways {
        let (code, output, errors) = run(way, "status --check");
        assert!(
            code == Some(2) && output.contains("health    critical"),
            "{way:?}: {code:?} {output}{errors}"
        );
    }
}
