//! Reverse proxies: forwarding headers, the PROXY protocol, nginx, idle connections, and metrics by operation.

use crate::common;
use common::{Server, client::exchange, eventually, nginx::Nginx, possible, suites::run, with_secret_and};
use std::{
    io::{Read, Write},
    net::TcpStream,
    path::Path,
    process::Command,
    time::{Duration, Instant},
};

/// Lets anybody read the bucket `box` from `address`, over TLS or only without it.
fn allow(server: &Server, address: &str, secure: bool) {
    let policy = serde_json::json!({"Version": "2012-10-17", "Statement": [{
        "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::box/*",
        "Condition": {"IpAddress": {"aws:SourceIp": address}, "Bool": {"aws:SecureTransport": secure.to_string()}},
    }]});
    let put = server.client().request("PUT", "/box", &[("policy", "")], policy.to_string().as_bytes());
    assert_eq!(put.status, 204, "{}", put.text());
}

/// The status that curl gets from a loopback address.
fn status(from: &str, arguments: &[&str]) -> String {
    let mut curl = Command::new("curl");
    curl.args(["-sS", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}", "--interface", from])
        .args(arguments);
    run(curl)
}

#[test]
fn nginx_with_the_documented_file_serves_s3_and_reports_the_client() {
    let (dir, server) = with_secret_and(&["--trusted-proxy", "127.0.0.1"]);
    let made = rcgen::generate_simple_self_signed(vec!["127.0.0.1".to_owned()]).expect("a certificate");
    let write = |name: &str, kind: &str, der: &[u8]| {
        std::fs::write(dir.path().join(name), pem::encode(&pem::Pem::new(kind, der))).expect("a file");
    };
    write("fullchain.pem", "CERTIFICATE", made.cert.der());
    write("key.pem", "PRIVATE KEY", &made.signing_key.serialize_der());
    let Some(nginx) = possible("nginx", Nginx::start(dir.path(), &server.s3)) else { return };
    let (url, ca) =
        (format!("https://{}", nginx.address), dir.path().join("fullchain.pem").display().to_string());
    let mut python = Command::new("python3");
    python.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("clients/nginx_suite.py"));
    python.args([&url, &ca, common::ACCESS_KEY, common::SECRET_KEY]).envs(common::suites::libraries());
    run(python);

    allow(&server, "127.0.0.2", true);
    let (proxied, direct) = (format!("{url}/box/secret"), format!("http://{}/box/secret", server.s3));
    let claims =
        ["X-Forwarded-For: 127.0.0.2", "X-Forwarded-Proto: https", "Forwarded: for=127.0.0.2;proto=https"];
    let claims = claims.map(|header| ["-H", header]).concat();
    assert_eq!(status("127.0.0.2", &["--cacert", &ca, &proxied]), "200");
    assert_eq!(status("127.0.0.3", &[&claims[..], &["--cacert", &ca, &proxied]].concat()), "403");
    assert_eq!(status("127.0.0.2", &[&claims[..], &[&direct]].concat()), "403");
    assert!(server.log().contains("add it to trusted_proxies"));
    assert_eq!(status("127.0.0.1", &["-H", "X-Forwarded-For: unknown", &direct]), "400");

    assert_eq!(status("127.0.0.2", &["--cacert", &ca, &format!("{url}/-/links/box/hidden")]), "404");
    let log = || std::fs::read_to_string(dir.path().join("holdfast.log")).expect("nginx's log");
    eventually("nginx logs the link", || log().contains("/-/links/"));
    assert!(!log().contains("hidden") && !log().contains("Signature"), "{}", log());
}

#[test]
fn the_proxy_protocol_names_the_client_and_is_required_of_proxies_only() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let devices: String = (0..3).map(|n| format!("[[device]]\ndir = 'disk{n}'\n")).collect();
    let config = format!(
        "data = 'data'\ns3 = '127.0.0.1:0'\nmetrics = '127.0.0.1:0'\nec = '2+1'\n\
         access_key = '{}'\nsecret_key_file = 'secret'\n\
         trusted_proxies = ['127.0.0.2/31']\nproxy_headers = ['X-Forwarded-For']\nproxy_protocol = true\n{devices}",
        common::ACCESS_KEY
    );
    std::fs::write(dir.path().join("holdfast.toml"), config).expect("a file");
    std::fs::write(dir.path().join("secret"), common::SECRET_KEY).expect("a file");
    let mut command = Command::new(common::holdfast());
    command.args(["server", "--config", "holdfast.toml"]).current_dir(dir.path());
    let server = Server::spawn(command, &dir.path().join("data"));
    server.client().create_bucket("box");
    server.client().put("/box/secret", b"secret");
    let url = format!("http://{}/box/secret", server.s3);
    allow(&server, "192.0.2.1", false);
    let send = |from: &str, header: &[u8], more: &str| {
        let script = "import socket, sys\n\
            host, port = sys.argv[1].split(':')\n\
            stream = socket.create_connection((host, int(port)), 60, (sys.argv[2], 0))\n\
            stream.sendall(bytes.fromhex(sys.argv[3]))\n\
            try: print(stream.recv(12).decode()[9:])\n\
            except ConnectionResetError: pass";
        let request = format!("GET /box/secret HTTP/1.1\r\nhost: {}\r\n{more}\r\n", server.s3);
        let bytes: String =
            header.iter().chain(request.as_bytes()).map(|byte| format!("{byte:02x}")).collect();
        let mut python = Command::new("python3");
        python.args(["-c", script, &server.s3, from, &bytes]);
        run(python).trim().to_owned()
    };
    let v1 = |client: &str| format!("PROXY TCP4 {client} 127.0.0.1 5 80\r\n").into_bytes();
    let v2 = b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c\xc0\0\x02\x01\x7f\0\0\x01\0\x05\0\x50";
    let claim = "x-forwarded-for: 192.0.2.1\r\nx-forwarded-proto: https\r\n";
    assert_eq!(send("127.0.0.2", &v1("192.0.2.1"), ""), "200");
    assert_eq!(send("127.0.0.2", v2, ""), "200");
    assert_eq!(send("127.0.0.2", &v1("192.0.2.9"), claim), "403");
    assert_eq!(send("127.0.0.2", b"PROXY UNKNOWN\r\n", claim), "403");
    assert_eq!(send("127.0.0.2", &v1("127.0.0.3"), claim), "200", "a chain of two proxies");
    assert_eq!(send("127.0.0.2", b"", claim), "");
    assert!(server.log().contains("no PROXY protocol header"));
    assert_eq!(send("127.0.0.4", &v1("192.0.2.1"), ""), "400");
    assert_eq!(status("127.0.0.4", &[&url]), "403");
}

#[test]
fn an_idle_connection_outlasts_the_time_limit_for_headers() {
    // Headers get one second.
    let (_dir, server) = with_secret_and(&["--client-timeout", "2s", "--idle-timeout", "5s"]);
    let closed_after = |next: &[u8]| {
        let mut stream = TcpStream::connect(&server.s3).expect("it listens");
        stream.set_read_timeout(Some(Duration::from_secs(60))).expect("a socket");
        let start = Instant::now();
        stream.write_all(b"HEAD /box HTTP/1.1\r\nhost: localhost\r\n\r\n").expect("it is open");
        assert!(stream.read(&mut [0; 4096]).expect("an answer") > 0);
        let answered = Instant::now();
        stream.write_all(next).expect("it is open");
        stream.read_to_end(&mut Vec::new()).expect("the server closes the connection");
        (answered.elapsed(), start.elapsed())
    };
    std::thread::scope(|scope| {
        let slow = scope.spawn(|| closed_after(b"GET / HTT"));
        assert!(closed_after(b"").1 >= Duration::from_secs(5));
        assert!(slow.join().expect("it ends").0 < Duration::from_secs(4));
    });
}

#[test]
fn requests_are_counted_by_operation_with_bounded_labels() {
    let (_dir, server) = with_secret_and(&[]);
    let client = server.client();
    client.get("/box/secret");
    client.request("GET", "/box/missing", &[], b"");
    client.with_headers("PUT", "/box/copy", &[("x-amz-copy-source", "/box/secret")], b"");
    common::put_in_parts(&client, "/box/parts", &[], &[b"one"]);
    client.query("sts", "Action=GetCallerIdentity&Version=2011-06-15");
    let refused = client.impostor().request("GET", "/box/secret", &[], b"");
    assert_eq!(refused.elements("Host"), [server.s3.as_str()]);
    exchange(&server.s3, b"INVENTED /box HTTP/1.1\r\nhost: localhost\r\n\r\n", b"", false)
        .expect("an answer");
    let page = server.metrics_page();
    for (operation, status) in [
        ("PutObject", 200),
        ("GetObject", 200),
        ("GetObject", 404),
        ("CopyObject", 200),
        ("CompleteMultipartUpload", 200),
        ("IAM", 200),
        ("Unknown", 403),
    ] {
        let line =
            format!("holdfast_s3_operations_total{{operation=\"{operation}\",status=\"{status}\"}} 1\n");
        assert!(page.contains(&line), "{line}");
    }
    assert!(page.contains("holdfast_s3_operation_seconds_count{operation=\"GetObject\"} 2\n"));
    assert!(!page.contains("INVENTED"));
    assert_eq!(server.metric("holdfast_s3_operations_total"), server.metric("holdfast_s3_requests_total"));
}
