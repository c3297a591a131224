//! `holdfast-chaos verify` against a server, and the tools' refusal to touch files that they did not create.

use crate::common::{self, ACCESS_KEY, SECRET_KEY, Server, eventually};
use serde_json::Value;
use std::{
    fs,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

fn command(endpoints: &str) -> Command {
    let mut command = Command::new(common::binary("holdfast-chaos"));
    command.args(["verify", "--endpoint", endpoints, "--clients", "2", "--max-object-size", "20KB"]);
    command.env("AWS_ACCESS_KEY_ID", ACCESS_KEY).env("AWS_SECRET_ACCESS_KEY", SECRET_KEY);
    command.env_remove("AWS_SESSION_TOKEN").env_remove("AWS_CA_BUNDLE");
    command
}

/// A running `verify`; killed when dropped.
struct Verify {
    child: Child,
    report: PathBuf,
}

impl Verify {
    fn start(command: &mut Command, dir: &Path) -> Self {
        let (report, log) = (dir.join("report.json"), dir.join("verify.log"));
        command.arg("--report").arg(&report).stdout(Stdio::null());
        let child = command
            .stderr(fs::File::create(&log).expect("the test's own setup works"))
            .spawn()
            .expect("the test's own setup works");
        let mut verify = Self { child, report };
        eventually("verify runs", || {
            let ended = verify.child.try_wait().expect("the test's own setup works").is_some();
            let log = fs::read_to_string(&log).expect("the test's own setup works");
            assert!(!ended, "{log}");
            log.contains("Running in bucket")
        });
        verify
    }

    fn stop(mut self, verdict: &str, code: i32) -> Value {
        assert!(common::succeeds("kill", &["-TERM", &self.child.id().to_string()]));
        let status = self.child.wait().expect("the test's own setup works");
        let report: Value =
            serde_json::from_slice(&fs::read(&self.report).expect("the test's own setup works"))
                .expect("the test's own setup works");
        assert_eq!((report["verdict"].as_str(), status.code()), (Some(verdict), Some(code)), "{report:#}");
        report
    }
}

impl Drop for Verify {
    fn drop(&mut self) {
        let _ended = self.child.kill().and_then(|()| self.child.wait());
    }
}

fn buckets(server: &Server) -> Vec<String> {
    server.client().request("GET", "/", &[], b"").elements("Name")
}

/// The paths of the objects of the one run that has a bucket, once there are a few.
fn objects(server: &Server) -> Vec<String> {
    let bucket = buckets(server)
        .into_iter()
        .find(|name| name.starts_with("holdfast-verify-"))
        .expect("the test's own setup works");
    eventually("objects are written", || server.client().list(&bucket, "objects/").len() >= 6);
    server.client().list(&bucket, "objects/").iter().map(|key| format!("/{bucket}/{key}")).collect()
}

fn refusal(command: &mut Command) -> String {
    let output = command.output().expect("the test's own setup works");
    assert!(!output.status.success(), "{command:?}");
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn verify_passes_a_healthy_server_and_finds_lost_and_wrong_objects() {
    let (dir, server) = common::with_secret();
    // Bound but not listening, so connections are refused.
    let down = tokio::net::TcpSocket::new_v4().expect("the test's own setup works");
    down.bind("127.0.0.1:0".parse().expect("the test's own setup works"))
        .expect("the test's own setup works");
    let endpoints =
        format!("http://{},http://{}", down.local_addr().expect("the test's own setup works"), server.s3);
    assert!(refusal(command(&endpoints).env("AWS_SECRET_ACCESS_KEY", "wrong")).contains("403"));

    let verify = Verify::start(&mut command(&endpoints), dir.path());
    objects(&server);
    let report = verify.stop("pass", 0);
    assert!(report["passed_over"].as_u64() > Some(0) && report["failed_first_try"] == 0, "{report:#}");
    assert_eq!(buckets(&server), ["box"]);

    let verify = Verify::start(command(&endpoints).arg("--keep"), dir.path());
    let written = objects(&server);
    server.client().delete(&written[0]);
    server.client().put(&written[1], b"other bytes");
    let report = verify.stop("data_error", 1);
    assert!(report["lost"] == 1 && report["wrong"] == 1, "{report:#}");
    assert_eq!(buckets(&server), ["box", report["bucket"].as_str().expect("the test's own setup works")]);
    common::is_unharmed(&server);
}

#[test]
fn verify_reports_a_crash_as_an_outage_over_https() {
    let dir = tempfile::tempdir().expect("the test's own setup works");
    let [data, cert, key, other] = ["data", "cert", "key", "other"].map(|name| dir.path().join(name));
    let make = || {
        rcgen::generate_simple_self_signed(vec!["127.0.0.1".to_owned()]).expect("the test's own setup works")
    };
    let pem = |tag: &str, der: &[u8]| pem::encode(&pem::Pem::new(tag, der));
    let made = make();
    fs::write(&cert, pem("CERTIFICATE", made.cert.der())).expect("the test's own setup works");
    fs::write(&key, pem("PRIVATE KEY", &made.signing_key.serialize_der()))
        .expect("the test's own setup works");
    fs::write(&other, pem("CERTIFICATE", make().cert.der())).expect("the test's own setup works");
    let address = common::free_address();
    let start = || {
        let mut dev = Command::new(common::holdfast());
        dev.args(["dev", "--s3", &address, "--metrics", "127.0.0.1:0", "--sync", "127.0.0.1:0"]);
        dev.arg("--data").arg(&data).arg("--tls-cert").arg(&cert).arg("--tls-key").arg(&key);
        dev.env("HOLDFAST_ACCESS_KEY", ACCESS_KEY).env("HOLDFAST_SECRET_KEY", SECRET_KEY);
        Server::spawn(dev, &data)
    };
    let (server, endpoint) = (start(), format!("https://{address}"));
    assert!(refusal(command(&endpoint).arg("--ca-bundle").arg(&other)).contains("--ca-bundle"));

    let mut trusting = command(&endpoint);
    let verify = Verify::start(trusting.args(["--retry-pause", "0"]).env("AWS_CA_BUNDLE", &cert), dir.path());
    eventually("requests arrive", || server.metric("holdfast_s3_requests_total") > 40.0);
    server.kill();
    std::thread::park_timeout(std::time::Duration::from_millis(500));
    let _server = start();
    let report = verify.stop("outage", 3);
    assert!(report["longest_outage_seconds"].as_f64() > Some(0.2), "{report:#}");
    assert!(report["objects_checked"].as_u64() > Some(0) && report["bucket_removed"] == true, "{report:#}");
}

#[test]
fn tools_refuse_directories_that_they_did_not_create() {
    let dir = tempfile::tempdir().expect("the test's own setup works");
    let (theirs, own) = (dir.path().join("theirs"), dir.path().join("own"));
    fs::create_dir_all(theirs.join("storage-1/disk-1")).expect("the test's own setup works");
    for file in ["storage-1/config.toml", "storage-1/disk-1/photo"] {
        fs::write(theirs.join(file), "keep").expect("the test's own setup works");
    }
    let before = common::files(&theirs);
    let script = |data: &Path, args: &[&str]| {
        let mut script = Command::new(common::workspace_root().join("deploy/local/cluster"));
        refusal(script.args(args).arg("--data").arg(data).env("HOLDFAST_BIN", common::holdfast()))
    };
    for args in [&["up"][..], &["wipe", "storage-1"], &["down"], &["add-storage"]] {
        assert!(script(&theirs, args).contains("not created by this script"), "{args:?}");
    }
    fs::create_dir(&own).expect("the test's own setup works");
    assert!(script(&own, &["wipe", "../theirs/storage-1"]).contains("there is no node"));
    let mut chaos = Command::new(common::binary("holdfast-chaos"));
    assert!(refusal(chaos.arg("--dir").arg(&theirs)).contains("Nothing was deleted"));
    assert_eq!(common::files(&theirs), before);
}
