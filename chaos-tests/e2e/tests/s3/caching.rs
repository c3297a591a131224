//! The gateway's read cache, the headers for CDNs, and nginx as a CDN.

use crate::common;
use common::{
    Server,
    client::{Response, exchange},
    eventually, files,
    nginx::Nginx,
    noise, possible,
    suites::run,
    with_secret, with_secret_and,
};
use std::process::Command;

const HITS: &str = "holdfast_read_cache_hits_total";
const MISSES: &str = "holdfast_read_cache_misses_total";

fn anonymous(server: &Server, target: &str, headers: &str) -> Response {
    let head = format!("GET {target} HTTP/1.1\r\nhost: {}\r\n{headers}connection: close\r\n\r\n", server.s3);
    exchange(&server.s3, head.as_bytes(), b"", false).expect("an answer")
}

/// Lets anybody read the bucket `box`, under `condition` if there is one.
fn publish(server: &Server, condition: Option<serde_json::Value>) {
    let mut statement = serde_json::json!({
        "Effect": "Allow", "Principal": "*", "Action": ["s3:GetObject", "s3:GetObjectVersion"],
        "Resource": "arn:aws:s3:::box/*",
    });
    if let Some(condition) = condition {
        statement["Condition"] = condition;
    }
    let policy = serde_json::json!({"Version": "2012-10-17", "Statement": [statement]}).to_string();
    assert_eq!(server.client().request("PUT", "/box", &[("policy", "")], policy.as_bytes()).status, 204);
}

/// Turns on versioning, writes `/box/page`, and returns the version's ID.
fn put_version(server: &Server, body: &[u8]) -> String {
    let enable = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    assert_eq!(server.client().request("PUT", "/box", &[("versioning", "")], enable).status, 200);
    server.client().request("PUT", "/box/page", &[], body).headers["x-amz-version-id"].clone()
}

#[test]
fn cached_reads_follow_overwrites_deletes_and_policies() {
    let (_dir, server) = with_secret();
    let (client, first, second) = (server.client(), noise(1, 3 << 20), noise(2, 70_000));
    publish(&server, None);
    client.put("/box/a", &first);
    assert!(client.get("/box/a") == first);
    let misses = server.metric(MISSES);
    assert!(misses > 0.0 && server.metric(HITS) == 0.0);

    assert!(anonymous(&server, "/box/a", "").body == first);
    assert!(
        anonymous(&server, "/box/a", "range: bytes=999999-2500000\r\n").body == first[999_999..=2_500_000]
    );
    assert!(server.metric(HITS) > misses && server.metric(MISSES) == misses);

    client.put("/box/a", &second);
    assert!(anonymous(&server, "/box/a", "").body == second);
    assert_eq!(client.request("DELETE", "/box", &[("policy", "")], b"").status, 204);
    assert_eq!(anonymous(&server, "/box/a", "").status, 403);
    client.delete("/box/a");
    assert_eq!(client.request("GET", "/box/a", &[], b"").status, 404);
}

#[test]
fn the_cache_directory_holds_ciphertext_and_its_damage_is_a_miss() {
    let cache = tempfile::tempdir().expect("a directory");
    let cache_dir = cache.path().to_str().expect("a path");
    let (_dir, server) = with_secret_and(&["--encrypt", "--read-cache", "0", "--read-cache-dir", cache_dir]);
    let (client, body) = (server.client(), b"confidential ".repeat(5000));
    client.put("/box/a", &body);
    eventually("a read comes from the directory", || {
        client.get("/box/a") == body && server.metric(HITS) > 0.0
    });

    let stored = files(cache.path());
    assert_eq!(stored.len(), 1);
    let mut bytes = std::fs::read(&stored[0]).expect("the file");
    assert!(bytes.len() > body.len() && memchr::memmem::find(&bytes, b"confidential").is_none());
    bytes[1000] ^= 1;
    std::fs::write(&stored[0], bytes).expect("the file");
    assert!(client.get("/box/a") == body);
    assert_eq!(server.metric("holdfast_read_cache_damaged_total"), 1.0);
}

#[test]
fn wrong_resource_settings_stop_the_start_and_name_the_fix() {
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("file");
    std::fs::write(&file, "").expect("a file");
    for (arguments, expected) in [
        (["--upload-memory", "256"], "at least 64MiB"),
        (["--read-cache-dir", file.to_str().expect("a path")], "change `read_cache_dir`"),
    ] {
        let output = common::command(&dir.path().join("data"), &arguments).output().expect("it runs");
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && said.contains(expected), "{said}");
    }
}

#[test]
fn portable_kernels_give_the_same_etag_and_bytes() {
    let body = noise(3, 5 << 20);
    let etags = ["portable", "avx2", "auto"].map(|level| {
        let (_dir, server) = with_secret_and(&["--simd", level]);
        let put = server.client().request("PUT", "/box/a", &[], &body);
        assert!(server.client().get("/box/a") == body);
        put.headers["etag"].clone()
    });
    assert!(etags[0] == etags[1] && etags[1] == etags[2], "{etags:?}");
}

#[test]
fn only_versions_that_anybody_may_read_are_immutable() {
    let (_dir, server) = with_secret();
    publish(&server, None);
    let id = put_version(&server, b"first");
    let url = format!("/box/page?versionId={id}");
    let control = |response: Response| (response.status, response.headers.get("cache-control").cloned());
    let immutable = Some("public, max-age=86400, immutable".to_owned());

    let etag = anonymous(&server, &url, "").headers["etag"].clone();
    assert_eq!(control(anonymous(&server, &url, "")), (200, immutable.clone()));
    assert_eq!(control(anonymous(&server, &url, &format!("if-none-match: {etag}\r\n"))), (304, immutable));
    assert_eq!(control(anonymous(&server, "/box/page", "")), (200, None));
    assert_eq!(control(anonymous(&server, "/box/secret?versionId=null", "")), (200, None));
    assert_eq!(control(server.client().request("GET", "/box/page", &[("versionId", &id)], b"")), (200, None));

    publish(&server, Some(serde_json::json!({"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}})));
    assert_eq!(control(anonymous(&server, &url, "")), (200, None));
}

#[test]
fn nginx_with_the_documented_file_caches_public_objects() {
    let (dir, server) = with_secret_and(&["--trusted-proxy", "127.0.0.1"]);
    let made = rcgen::generate_simple_self_signed(vec!["127.0.0.1".to_owned()]).expect("a certificate");
    let ca = dir.path().join("fullchain.pem");
    std::fs::write(&ca, pem::encode(&pem::Pem::new("CERTIFICATE", made.cert.der().to_vec())))
        .expect("a file");
    let key = pem::Pem::new("PRIVATE KEY", made.signing_key.serialize_der());
    std::fs::write(dir.path().join("key.pem"), pem::encode(&key)).expect("a file");
    let started = Nginx::with_file(dir.path(), &server.s3, "nginx-cache.conf");
    let Some(nginx) = possible("nginx", started) else { return };
    let get = |target: &str, arguments: &[&str]| {
        let mut curl = Command::new("curl");
        curl.args(["-sS", "--noproxy", "*", "-w", " %{http_code} %header{x-cache-status}", "--cacert"])
            .arg(&ca);
        curl.args(arguments).arg(format!("https://{}{target}", nginx.address));
        run(curl)
    };
    publish(&server, None);
    let url = format!("/box/page?versionId={}", put_version(&server, b"first"));
    assert_eq!(get(&url, &[]), "first 200 MISS");
    assert_eq!(get(&url, &[]), "first 200 HIT");
    assert_eq!(get(&url, &["-r", "1-3"]), "irs 206 HIT");

    assert_eq!(get("/box/page", &[]), "first 200 MISS");
    put_version(&server, b"second");
    assert_eq!(get("/box/page", &[]), "second 200 MISS");

    server.client().with_headers("PUT", "/box/brief", &[("cache-control", "max-age=1")], b"brief");
    eventually("nginx revalidates with a 304", || get("/box/brief", &[]) == "brief 200 REVALIDATED");

    let refused = |answer: String| answer.trim_end().ends_with(" 403");
    assert!(
        refused(get("/box/page?X-Amz-Signature=0", &[])) && refused(get(&url, &["-H", "Authorization: x"]))
    );
    assert!(refused(get("/box/page", &["-X", "DELETE"])));
    let log = std::fs::read_to_string(dir.path().join("holdfast-cache.log")).expect("nginx's log");
    assert!(log.contains("/box/page") && !log.contains("Signature"), "{log}");
}
