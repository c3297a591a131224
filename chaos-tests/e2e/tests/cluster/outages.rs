//! What clients get while disks or the metadata cannot be reached.

use crate::{
    common::{
        cluster::Cluster,
        devices::{PASSWORD, feed},
        door, eventually, holdfast, noise, succeeds,
    },
    released_data::browse,
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use holdfast_client_link::Connection;
use holdfast_proto::sync::{ListDevices, call::Call, failure::Code};
use std::{
    process::Command,
    thread,
    time::{Duration, Instant},
};

/// Far below the 20 s for which a metadata call is retried, with room for a busy machine.
const AT_ONCE: Duration = Duration::from_secs(2);

fn within<T>(limit: Duration, what: &str, work: impl FnOnce() -> T) -> T {
    let began = Instant::now();
    let result = work();
    println!("{what}: {:?}", began.elapsed());
    assert!(began.elapsed() < limit, "{what} took {:?}", began.elapsed());
    result
}

#[test]
fn requests_fail_at_once_without_a_quorum_and_never_during_an_election() {
    let dir = tempfile::tempdir().unwrap();
    let options = ["--meta", "3", "--storage", "2", "--gateways", "1", "--profile", "1+1"];
    let cluster = Cluster::up(&dir.path().join("c"), &options);
    cluster.until_healthy();
    let mut create = Command::new(holdfast());
    create.args(["user", "create", "alice", "--password-stdin", "--operator"]).arg(cluster.operator());
    assert!(feed(create, PASSWORD).status.success());
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let device = runtime.block_on(async {
        let connection = Connection::open(&cluster.sync("gateway-1"), None, None).await.unwrap();
        door::sign_in(&connection, door::pair(&connection, "alice").await).await;
        connection
    });
    let sync = || {
        runtime
            .block_on(door::call(&device, Call::ListDevices(ListDevices {})))
            .err()
            .map(|error| error.code())
    };
    let basic = format!("authorization: Basic {}\r\n", BASE64_STANDARD.encode(format!("alice:{PASSWORD}")));
    let web = cluster.web("gateway-1");
    let login = serde_json::json!({ "user": "alice", "password": PASSWORD }).to_string();
    let sign_in = || browse(&web, "POST /api/v1/session", "x-holdfast-csrf: 1\r\n", &login).status;
    let s3 = |method: &str, body: &[u8]| cluster.client(0).request(method, "/box/a", &[], body).status;
    cluster.client(0).create_bucket("box");

    thread::scope(|scope| {
        let restart = scope.spawn(|| {
            let leader = cluster.leader();
            cluster.script("kill", &[&leader]);
            cluster.script("start", &[&leader]);
            cluster.until_healthy();
        });
        while !restart.is_finished() {
            assert_eq!((s3("PUT", b"before"), s3("GET", b"")), (200, 200));
        }
    });

    // One member hangs, and stays so when the quorum returns.
    assert!(succeeds("kill", &["-STOP", &cluster.pid("meta-1")]));
    cluster.script("kill", &["meta-2"]);
    assert_eq!(within(Duration::from_secs(15), "a waiting request", || s3("GET", b"")), 503);
    within(AT_ONCE, "new requests", || {
        assert_eq!((s3("GET", b""), s3("PUT", b"refused")), (503, 503));
        assert_eq!((sign_in(), browse(&web, "GET /dav/alice/a", &basic, "").status), (503, 503));
        assert_eq!(sync(), Some(Some(Code::Busy)));
    });

    cluster.script("start", &["meta-2"]);
    // This includes the election.
    within(Duration::from_secs(8), "the return", || eventually("S3 serves", || s3("GET", b"") == 200));
    assert_eq!(cluster.client(0).get("/box/a"), b"before");
    assert_eq!((s3("PUT", b"after"), sign_in(), sync()), (200, 200, None));
    assert!(succeeds("kill", &["-CONT", &cluster.pid("meta-1")]));
    cluster.until_healthy();
}

#[test]
fn data_on_unreachable_hosts_is_unavailable_and_not_lost() {
    let dir = tempfile::tempdir().unwrap();
    let options =
        ["--meta", "1", "--storage", "3", "--gateways", "1", "--profile", "2+1", "--out-after", "1h"];
    let cluster = Cluster::up(&dir.path().join("c"), &options);
    cluster.until_healthy();
    // It is read at once. A larger one could begin on the last host, and break off after its status line.
    let (client, data) = (cluster.client(0), noise(1, 600_000));
    client.create_bucket("box");
    client.put("/box/object", &data);
    for host in ["storage-1", "storage-2", "storage-3"] {
        cluster.script("kill", &[host]);
        if host != "storage-1" {
            let answer = client.request("GET", "/box/object", &[], b"");
            assert!(answer.status == 503 && answer.text().contains("cannot be reached"), "{}", answer.text());
        }
    }
    cluster.script("start", &["storage-1"]);
    cluster.script("start", &["storage-2"]);
    eventually("the object is served", || client.request("GET", "/box/object", &[], b"").body == data);
    assert!(!cluster.has_logged("shards are lost") && !cluster.has_logged("damaged"), "{}", cluster.logs());
}
