//! Automatic HTTPS against a real ACME server.

use crate::common::{
    Server, command, eventually, free_address,
    hosts::{Host, Operator, operate},
    pebble::{BINDING, LIFETIME, Pebble},
    possible,
};
use serde_json::Value;
use std::{
    fs,
    io::{self, BufRead, BufReader, Read, Write},
    net::{Shutdown, TcpListener, TcpStream},
    path::Path,
    process::{Command, Stdio},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    thread,
};

const DOMAIN: &str = "files.holdfast.test";

/// A load balancer that gives each connection to the next of `targets`. Returns its address and its count of connections.
fn balancer(targets: Vec<String>) -> (String, Arc<AtomicUsize>) {
    let (address, count) = (free_address(), Arc::new(AtomicUsize::new(0)));
    let (listener, turn) = (TcpListener::bind(&address).expect("a free port"), count.clone());
    thread::spawn(move || {
        for client in listener.incoming().map_while(Result::ok) {
            let target = &targets[turn.fetch_add(1, Ordering::Relaxed) % targets.len()];
            let Ok(server) = TcpStream::connect(target) else { continue };
            let back = (server.try_clone().expect("a socket"), client.try_clone().expect("a socket"));
            for (mut from, mut to) in [(client, server), back] {
                thread::spawn(move || {
                    let _either = io::copy(&mut from, &mut to);
                    let _either = to.shutdown(Shutdown::Write);
                });
            }
        }
    });
    (address, count)
}

fn port(address: &str) -> &str {
    address.rsplit(':').next().expect("a port")
}

/// Runs curl for `path` under the domain, on the port of `address`.
fn curl(scheme: &str, address: &str, path: &str, args: &[&str]) -> Result<String, String> {
    let host = format!("{DOMAIN}:{}", port(address));
    let mut command = Command::new("curl");
    command.args(["-sS", "--max-time", "30", "--noproxy", "*", "--resolve", &format!("{host}:127.0.0.1")]);
    let output = command.args(args).arg(format!("{scheme}://{host}{path}")).output().expect("curl runs");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
}

/// Sends a request that must succeed and verifies the chain against `root`. Returns the certificate's serial number.
fn verified(root: &Path, address: &str, path: &str, args: &[&str]) -> Result<String, String> {
    let root = root.display().to_string();
    let own = ["-f", "-o", "/dev/null", "-w", "%{certs}", "--cacert", root.as_str()];
    let certificates = curl("https", address, path, &[&own[..], args].concat())?;
    let serial = certificates.lines().find_map(|line| line.strip_prefix("Serial Number:"));
    Ok(serial.unwrap_or_else(|| panic!("no serial number in {certificates}")).to_owned())
}

/// An address in the host's `ready` line.
fn announced(host: &Host, prefix: &str) -> String {
    let log = host.log();
    log.split_whitespace().find_map(|word| word.strip_prefix(prefix)).expect("an address").to_owned()
}

/// The message of the first health reason whose code begins with `code`.
fn reason(status: &Value, code: &str) -> Option<String> {
    let reasons = status["health"]["reasons"].as_array().expect("the reasons");
    let found =
        reasons.iter().find(|reason| reason["code"].as_str().is_some_and(|name| name.starts_with(code)));
    found.map(|reason| reason["message"].to_string())
}

fn status(server: &Server) -> Value {
    let (_, text) = operate(&server.data, &["status", "--json"]);
    let first = serde_json::Deserializer::from_str(&text).into_iter::<Value>().next();
    first.and_then(Result::ok).unwrap_or_else(|| panic!("the status is not JSON: {text}"))
}

fn until_failing(server: &Server, cause: &str) -> String {
    let mut message = String::new();
    eventually(cause, || {
        message = reason(&status(server), "acme_failing").unwrap_or_default();
        message.contains(cause)
    });
    message
}

fn start_server(dir: &Path, pebble: &Pebble, more: &[&str]) -> Server {
    let (directory, ca) = (pebble.directory(), pebble.ca_file().display().to_string());
    let acme =
        ["--acme-domain", DOMAIN, "--acme-directory", directory.as_str(), "--acme-ca-cert", ca.as_str()];
    Server::start(&dir.join("data"), &[&acme[..], &["--acme-http-listen", "127.0.0.1:0"][..], more].concat())
}

#[test]
fn three_gateways_get_and_renew_a_certificate_without_a_failed_request() {
    let Some(mut pebble) = possible("pebble", Pebble::prepare()) else { return };
    let dir = tempfile::tempdir().expect("a temporary directory");
    let keys = format!(
        "web = '127.0.0.1:0'\nacme_domains = ['{DOMAIN}']\nacme_email = 'admin@example.org'\nacme_directory = '{}'\n\
         acme_ca_cert = '{}'\nacme_http_listen = '127.0.0.1:0'\nacme_renew_before = '{}s'",
        pebble.directory(),
        pebble.ca_file().display(),
        LIFETIME - 5
    );
    let (operator, hosts) = Operator::of_three_hosts(dir.path(), &keys);
    let http: Vec<String> = hosts.iter().map(|host| announced(host, "acme=http://")).collect();
    let web: Vec<String> = hosts.iter().map(|host| announced(host, "web=https://")).collect();
    // Pebble validates a challenge three times and requires every answer, so each gateway has to give one.
    let (balanced, validations) = balancer(http.clone());
    pebble.start(&balanced, &free_address(), false);

    let (root, user) = (pebble.root_file(), format!("{}:{}", operator.access_key, operator.secret_key));
    let signed = [
        "--aws-sigv4",
        "aws:amz:us-east-1:s3",
        "--user",
        user.as_str(),
        "-H",
        "x-amz-content-sha256: UNSIGNED-PAYLOAD",
    ];
    let request_all = || -> Result<Vec<String>, String> {
        let s3 = hosts.iter().map(|host| verified(&root, &host.s3, "/", &signed));
        s3.chain(web.iter().map(|address| verified(&root, address, "/", &[]))).collect()
    };
    eventually("every port has a trusted certificate", || request_all().is_ok());
    assert!(validations.load(Ordering::Relaxed) >= 3);

    let mut client = Command::new("openssl");
    client.args(["s_client", "-quiet", "-connect", &web[0]]).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut client = client.stderr(Stdio::null()).spawn().expect("openssl runs");
    let mut requests = client.stdin.take().expect("a pipe");
    let mut responses = BufReader::new(client.stdout.take().expect("a pipe"));
    write!(requests, "GET / HTTP/1.1\r\nHost: {DOMAIN}\r\n\r\n").expect("a request");
    responses.read_line(&mut String::new()).expect("a response");

    let before = request_all().expect("no request fails");
    eventually("every port has a renewed certificate", || {
        let serials = request_all().expect("no request fails");
        serials.iter().all(|serial| *serial == serials[0] && !before.contains(serial))
    });

    write!(requests, "GET /health/ready HTTP/1.1\r\nHost: {DOMAIN}\r\nConnection: close\r\n\r\n")
        .expect("a request");
    let mut rest = Vec::new();
    responses.read_to_end(&mut rest).expect("a response");
    client.wait().expect("openssl ends");
    assert!(String::from_utf8_lossy(&rest).contains("\"ready\":"), "the open connection was closed");

    let head = curl("http", &http[0], "/a?b", &["-i", "-H", "Host: other.test"]).expect("a response");
    assert!(head.contains(&format!("location: https://{DOMAIN}:{}/a?b", port(&web[0]))), "{head}");
    let unknown = curl("http", &http[0], "/.well-known/acme-challenge/x", &["-i"]).expect("a response");
    assert!(unknown.starts_with("HTTP/1.1 404"), "{unknown}");
}

#[test]
fn one_host_falls_back_to_tls_alpn_and_keeps_its_certificate_without_the_ca() {
    let Some(mut pebble) = possible("pebble", Pebble::prepare()) else { return };
    let dir = tempfile::tempdir().expect("a temporary directory");
    let secret = dir.path().join("secret").display().to_string();
    fs::write(&secret, BINDING.1).expect("a file");
    let binding = ["--acme-eab-key-id", BINDING.0, "--acme-eab-secret-file", secret.as_str()];
    let server = start_server(dir.path(), &pebble, &binding);
    // Nothing listens where the CA sends HTTP challenges.
    pebble.start(&free_address(), &balancer(vec![server.s3.clone()]).0, true);
    let root = pebble.root_file();
    let request = |server: &Server| verified(&root, &server.s3, "/minio/health/live", &[]);
    eventually("a trusted certificate", || request(&server).is_ok());
    eventually("no warning", || reason(&status(&server), "acme_").is_none());
    assert!(server.metrics_page().contains("expiry_timestamp_seconds{certificate=\"acme\"}"));
    let serial = request(&server);
    assert!(serial.is_ok(), "{serial:?}");

    pebble.stop();
    server.kill();
    let server = start_server(dir.path(), &pebble, &binding);
    assert_eq!(request(&server), serial);

    server.kill();
    let server = start_server(dir.path(), &pebble, &["--acme-domain", "new.holdfast.test"]);
    assert_eq!(request(&server), serial);
    let message = until_failing(&server, "cannot reach the CA");
    assert!(message.contains("new.holdfast.test") && message.contains("valid until"), "{message}");
}

#[test]
fn a_failed_order_is_a_warning_with_its_cause_and_backs_off_across_a_restart() {
    let Some(mut pebble) = possible("pebble", Pebble::prepare()) else { return };
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = start_server(dir.path(), &pebble, &[]);
    assert!(until_failing(&server, "cannot reach the CA").contains("self-signed"));
    curl("https", &server.s3, "/minio/health/live", &["-f", "--insecure"]).expect("a temporary certificate");

    pebble.start(&free_address(), &free_address(), false);
    until_failing(&server, "could not validate");
    let message = until_failing(&server, "The next attempt");
    assert!(message.contains("HTTP-01") && message.contains("TLS-ALPN-01"), "{message}");
    assert!(message.contains("(connection)"), "{message}");
    assert_eq!(status(&server)["health"]["level"], "warning");

    server.kill();
    let server = start_server(dir.path(), &pebble, &[]);
    assert_eq!(until_failing(&server, "The next attempt"), message);

    server.kill();
    let server = Server::start(&dir.path().join("data"), &[]);
    eventually("the warning ends without ACME", || reason(&status(&server), "acme_").is_none());
}

#[test]
fn the_ca_is_reached_through_https_proxy() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (data, proxy) = (dir.path().join("data"), TcpListener::bind("127.0.0.1:0").expect("a port"));
    let ca = ["--acme-directory", "https://ca.holdfast.test/dir"];
    let own = ["--acme-domain", DOMAIN, "--acme-http-listen", "127.0.0.1:0"];
    let mut start = command(&data, &[&ca[..], &own[..]].concat());
    start.env("HTTPS_PROXY", format!("http://{}", proxy.local_addr().expect("an address")));
    start.env_remove("NO_PROXY").env_remove("no_proxy");
    let _server = Server::spawn(start, &data);
    let first_line = thread::spawn(move || {
        let mut line = String::new();
        BufReader::new(proxy.accept().expect("a connection").0).read_line(&mut line).expect("a request");
        line
    });
    eventually("the proxy gets a request", || first_line.is_finished());
    assert_eq!(first_line.join().expect("a line"), "CONNECT ca.holdfast.test:443 HTTP/1.1\r\n");
}
