//! Attacks, one named test for each class.

use crate::common;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use common::{ACCESS_KEY, SECRET_KEY, Server, client::exchange, with_secret as server, with_secret_and};
use sha2::{Digest, Sha256};

/// The path and query of a presigned URL.
fn presigned(server: &Server, operation: &str, key: &str) -> String {
    let script = "import boto3, sys\nfrom botocore.config import Config\n\
        c = boto3.client('s3', endpoint_url='http://' + sys.argv[1], region_name='us-east-1', \
        aws_access_key_id=sys.argv[2], aws_secret_access_key=sys.argv[3], config=Config(signature_version='s3v4'))\n\
        print(c.generate_presigned_url(sys.argv[4], {'Bucket': 'box', 'Key': sys.argv[5]}))";
    let output = std::process::Command::new("python3")
        .args(["-c", script, &server.s3, ACCESS_KEY, SECRET_KEY, operation, key])
        .output()
        .expect("python3 runs");
    let url = String::from_utf8(output.stdout).expect("a URL");
    url.trim().strip_prefix(&format!("http://{}", server.s3)).expect("this server's URL").to_owned()
}

fn send(server: &Server, request_line: &str, headers: &str, body: &[u8]) -> u16 {
    let head = format!(
        "{request_line} HTTP/1.1\r\nhost: {}\r\nconnection: close\r\n{headers}content-length: {}\r\n\r\n",
        server.s3,
        body.len()
    );
    exchange(&server.s3, head.as_bytes(), body, request_line.starts_with("HEAD"))
        .map_or(0, |response| response.status)
}

#[test]
fn a_copy_source_cannot_be_added_to_a_presigned_put() {
    let (_dir, server) = server();
    let url = presigned(&server, "put_object", "mine");
    let copy = "x-amz-copy-source: /box/secret\r\n";
    let claimed = "authorization: x SignedHeaders=host;x-amz-copy-source\r\n";
    let hidden = url.replace("X-Amz-SignedHeaders", "X-Amz-%53ignedHeaders");
    for (url, headers) in
        [(&url, copy.to_owned()), (&url, format!("{copy}{claimed}")), (&hidden, copy.to_owned())]
    {
        let status = send(&server, &format!("PUT {url}"), &headers, b"");
        assert!((400..500).contains(&status), "{status} for {headers}");
        assert_eq!(server.client().request("GET", "/box/mine", &[], b"").status, 404);
    }
    assert_eq!(send(&server, &format!("PUT {url}"), "", b"mine"), 200);
}

#[test]
fn forms_of_nobody_and_forms_that_are_bent_store_nothing() {
    let (_dir, server) = server();
    let headers = "content-type: multipart/form-data; boundary=b\r\n";
    let refused = |body: &[u8]| {
        let status = send(&server, "POST /box", headers, body);
        assert!((400..500).contains(&status), "{status}");
    };
    refused(&[b'x'; 100_000]);
    let field = |name: &str, value: &str| {
        format!("--b\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n")
    };
    let file =
        "--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"f\"\r\n\r\nbytes\r\n--b--\r\n";
    // Two readers of one form could take this for two forms: one with a policy, one without.
    let hidden = field("key", "new").replace("--b\r\n", "--b \r\n")
        + &field("x", "").replace("\r\n\r\n\r\n", "\r\n\r\n");
    let many = format!("{hidden}{}", field("policy", "e30=")) + &file.replace("bytes", &"x".repeat(3 << 20));
    refused(many.as_bytes());
    // What is said of a form has what it says as text.
    let signed = [
        ("key", "new"),
        ("policy", "eyJleHBpcmF0aW9uIjoiMjA5OS0wMS0wMVQwMDowMDowMFoiLCJjb25kaXRpb25zIjpbXX0="),
        ("x-amz-algorithm", "AWS4-HMAC-SHA256"),
        ("x-amz-credential", "key/20261218/us-east-1/s3/<b>"),
        ("x-amz-date", "20261218T000000Z"),
        ("x-amz-signature", "00"),
    ];
    let signed: String = signed.iter().map(|(name, value)| field(name, value)).collect::<String>() + file;
    let head = format!(
        "POST /box HTTP/1.1\r\nhost: {}\r\n{headers}content-length: {}\r\n\r\n",
        server.s3,
        signed.len()
    );
    let answer = exchange(&server.s3, head.as_bytes(), signed.as_bytes(), false).expect("an answer");
    assert!(answer.status == 400 && answer.text().contains("&lt;b&gt;"), "{}", answer.text());
    // Without a policy and a signature it is nobody's.
    refused((field("key", "new") + file).as_bytes());
    refused((field("key", "new") + &field("policy", "e30=") + file).as_bytes());
    refused(
        (field("key", "new") + &field("policy", "!") + &field("x-amz-signature", "00") + file).as_bytes(),
    );
    refused((field("key", "new") + &field("junk", &"x".repeat(1 << 20)) + file).as_bytes());
    // Few bytes may ask for many, or be many fields; and a day may be the last one that there is.
    let asks = field("key", &"${filename}".repeat(45_000));
    refused((asks + &file.replace("\"f\"", &format!("\"{}\"", "f".repeat(400_000)))).as_bytes());
    let crowd: String = (0..150).map(|n| field(&format!("x-amz-meta-{n}"), "x")).collect();
    refused((field("key", "new") + &crowd + file).as_bytes());
    let last = signed.replace("20261218", "99991231").replace("/<b>", "/aws4_request");
    refused(last.as_bytes());
    assert_eq!(server.client().list("box", ""), ["secret"]);
}

#[test]
fn forged_signatures_of_version_2_are_refused() {
    let (_dir, server) = server();
    let header = format!(
        "authorization: AWS {ACCESS_KEY}:AAAAAAAAAAAAAAAAAAAAAAAAAAA=\r\ndate: Sun, 22 Nov 2026 12:00:00 GMT\r\n"
    );
    let status = send(&server, "GET /box/secret", &header, b"");
    assert!((400..500).contains(&status), "{status}");
    let query = format!("GET /box/secret?AWSAccessKeyId={ACCESS_KEY}&Expires=4000000000&Signature=AAAA");
    let status = send(&server, &query, "content-type: x\r\n", b"");
    assert!((400..500).contains(&status), "{status}");
}

#[test]
fn queries_that_fit_no_operation_change_nothing() {
    let (_dir, server) = server();
    let client = server.client();
    let before = client.get("/box/secret");
    for (request, status) in [
        ("PUT /", 405),
        ("DELETE /", 405),
        ("PATCH /box/secret", 405),
        ("PUT /box/secret?partNumber=1", 400),
        ("PUT /box/secret?uploadId=x", 405),
        ("GET /box/secret?uploads", 400),
        ("GET /box/secret?versions", 400),
        ("POST /box/secret", 405),
        ("PUT /box/secret?restore", 405),
        ("DELETE /box/secret?restore", 405),
        ("PUT /box/secret?annotation", 501),
        ("GET /box/secret?annotation", 501),
        ("DELETE /box/secret?annotation", 501),
        ("POST /WriteGetObjectResponse", 412),
        ("PUT /box/secret?encryption", 501),
        ("PUT /box/secret?renameObject", 400),
        ("POST /box/secret?select&select-type=2", 501),
        ("GET /box/secret?torrent", 501),
        ("GET /box/secret?part", 501),
        ("GET /box?abac", 501),
        ("PUT /box?abac", 501),
        ("GET /box?default-storage-class", 501),
        ("PUT /box?default-storage-class", 501),
        ("GET /box?session", 501),
        ("GET /box?metadataConfiguration", 501),
        ("POST /box?metadataConfiguration", 501),
        ("DELETE /box?metadataConfiguration", 501),
        ("GET /box?metadataTable", 501),
        ("POST /box?metadataTable", 501),
        ("DELETE /box?metadataTable", 501),
        ("PUT /box?metadataAnnotationTable", 501),
        ("PUT /box?metadataInventoryTable", 501),
        ("PUT /box?metadataJournalTable", 501),
    ] {
        let (method, target) = request.split_once(' ').expect("a request");
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let pairs = query.split('&').filter(|pair| !pair.is_empty());
        let pairs: Vec<_> = pairs.map(|pair| pair.split_once('=').unwrap_or((pair, ""))).collect();
        assert_eq!(client.request(method, path, &pairs, b"other").status, status, "{request}");
        assert_eq!(client.get("/box/secret"), before, "{request}");
    }
}

#[test]
fn more_than_five_gib_are_refused_before_they_come() {
    let (_dir, server) = server();
    let put = common::forger::Forgery::new(&server, "PUT", "/box/new").with("content-length", "5368709121");
    let (status, text) = put.unsigned("expect", "100-continue").by_header(|signature| signature).0.send();
    assert!(status == 400 && text.contains("<Code>EntityTooLarge</Code>"), "{status} {text}");
    common::is_unharmed(&server);
}

#[test]
fn a_version_that_is_named_twice_is_judged_by_none_of_them() {
    let (_dir, server) = server();
    for named in [["", "0000000000000001"], ["0000000000000001", ""], ["null", "null"]] {
        let query = named.map(|version| ("versionId", version));
        let answer = server.client().request("DELETE", "/box/secret", &query, b"");
        assert_eq!(answer.status, 400, "{named:?}: {}", answer.text());
    }
    common::is_unharmed(&server);
}

#[test]
fn a_completion_of_nobody_is_refused_before_its_document_comes() {
    let (_dir, server) = server();
    let head = format!(
        "POST /box/secret?uploadId=01 HTTP/1.1\r\nhost: {}\r\ncontent-length: 1000000\r\n\r\n",
        server.s3
    );
    let answer = exchange(&server.s3, head.as_bytes(), b"", false).expect("an answer");
    assert_eq!(answer.status, 403, "{}", answer.text());
}

#[test]
fn bodies_that_nobody_signed_are_what_they_say_or_nothing() {
    let (_dir, server) = server();
    let client = server.client();
    let open = br#"{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":["arn:aws:s3:::box","arn:aws:s3:::box/*"]}}"#;
    assert_eq!(client.request("PUT", "/box", &[("policy", "")], open).status, 204);
    // They were stored with their framing.
    let chunked = b"5\r\nhello\r\n0\r\n\r\n";
    for kind in ["STREAMING-UNSIGNED-PAYLOAD-TRAILER", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"] {
        let headers = format!("x-amz-content-sha256: {kind}\r\nx-amz-decoded-content-length: 5\r\n");
        assert_eq!(send(&server, "PUT /box/new", &headers, chunked), 400);
    }
    let digest = |body: &[u8]| format!("x-amz-content-sha256: {}\r\n", hex::encode(Sha256::digest(body)));
    assert_eq!(send(&server, "PUT /box/new", &digest(b"other"), b"hello"), 400);
    assert_eq!(client.request("GET", "/box/new", &[], b"").status, 404);
    assert_eq!(send(&server, "PUT /box/new", &digest(b"hello"), b"hello"), 200);
    assert_eq!(client.get("/box/new"), b"hello");
    // Whoever may do all may yet have no say in who may do what, and changes nothing but objects.
    for request in ["GET /box?policy", "PUT /box?policy", "DELETE /box?policy"] {
        assert_eq!(send(&server, request, "", open), 405, "{request}");
    }
    for request in ["POST /box/new?uploads", "PUT /box?acl", "PUT /box?versioning", "DELETE /box"] {
        assert_eq!(send(&server, request, "x-amz-acl: private\r\n", b""), 403, "{request}");
    }
}

#[test]
fn nobody_is_let_in_without_a_signature() {
    let (_dir, server) = server();
    for request in [
        "GET /",
        "GET /box",
        "GET /box/secret",
        "HEAD /box/secret",
        "PUT /box/x",
        "DELETE /box/secret",
        "POST /box?delete",
        "POST /box/x?uploads",
        "PUT /new",
        "DELETE /box",
        "GET /box?uploads",
        "GET /box?location",
    ] {
        let status = send(&server, request, "", b"");
        assert!((400..500).contains(&status), "{status} for {request}");
    }
    let status = server.client().impostor().request("GET", "/box/secret", &[], b"").status;
    assert_eq!(status, 403);
    assert_eq!(server.client().get("/box/secret"), b"secret");
}

#[test]
fn what_a_write_demands_and_cannot_have_is_refused() {
    let (_dir, server) = server();
    for (header, status) in [
        ("x-amz-object-lock-mode", 400),
        ("x-amz-object-lock-legal-hold", 400),
        ("x-amz-server-side-encryption-customer-algorithm", 400),
        ("x-amz-server-side-encryption", 400),
        ("x-amz-write-offset-bytes", 400),
        ("x-amz-object-lock-event-hold", 501),
    ] {
        let response = server.client().with_headers("PUT", "/box/secret", &[(header, "1")], b"other");
        assert_eq!(response.status, status, "{header}");
    }
    let hold = b"<Retention><EventHold><Status>ON</Status></EventHold></Retention>";
    let response = server.client().request("PUT", "/box/secret", &[("retention", "")], hold);
    assert_eq!(response.status, 501, "{}", response.text());
    // A subresource that is not known must not become the operation below it.
    assert_eq!(server.client().request("PUT", "/box/secret", &[("renameObject", "")], b"").status, 400);
    assert_eq!(server.client().request("DELETE", "/box/secret", &[("versionId", "abc")], b"").status, 400);
    let body = b"<Delete><Object><Key>secret</Key><VersionId>abc</VersionId></Object></Delete>";
    let response = server.client().request("POST", "/box", &[("delete", "")], body);
    assert!(response.text().contains("NoSuchVersion"), "{}", response.text());
    assert_eq!(server.client().get("/box/secret"), b"secret");
}

#[test]
fn keys_are_never_file_names() {
    let (dir, server) = server();
    let client = server.client();
    for key in ["../../escape", "..", "a/../../b", "/etc/passwd", "a//b", "%2e%2e/x", "nul%00"] {
        client.put(&format!("/box/{key}"), key.as_bytes());
        assert_eq!(client.get(&format!("/box/{key}")), key.as_bytes(), "{key}");
    }
    let strangers = common::files(dir.path()).into_iter().filter(|path| {
        path.file_name()
            .and_then(|name| name.to_str())
            .is_some_and(|name| name.contains("escape") || name.contains("passwd"))
    });
    assert_eq!(strangers.count(), 0);
}

#[test]
fn malformed_requests_get_an_answer_and_harm_nobody() {
    let (_dir, server) = server();
    let long = format!("GET /box/{}", "k".repeat(5000));
    for request in [
        "GET /box/%ff%fe",
        "GET /box/%zz",
        "GARBAGE",
        "GET",
        "PUT /BAD_BUCKET",
        "GET /box?list-type=2&max-keys=-1",
        "GET /box?list-type=2&continuation-token=%21",
        long.as_str(),
    ] {
        let status = send(&server, request, "", b"");
        assert!(status == 0 || (400..500).contains(&status), "{status} for {request}");
    }
    let client = server.client();
    assert_eq!(client.request("GET", "/box", &[("list-type", "2"), ("max-keys", "-1")], b"").status, 400);
    assert_eq!(
        client.request("GET", "/box", &[("continuation-token", "!"), ("list-type", "2")], b"").status,
        400
    );
    assert_eq!(client.request("POST", "/box", &[("delete", "")], b"<Delete>").status, 400);
    assert_eq!(client.request("PUT", &format!("/box/{}", "k".repeat(1025)), &[], b"").status, 400);
    assert_eq!(client.get("/box/secret"), b"secret");
}

#[test]
fn one_chunk_as_large_as_the_body_is_taken_in_pieces() {
    let (_dir, server) = server();
    let client = server.client();
    let body = common::noise(7, 128 << 20);
    let mut framed = format!("{:x}\r\n", body.len()).into_bytes();
    framed.extend_from_slice(&body);
    let sum = BASE64_STANDARD.encode(Sha256::digest(&body));
    framed.extend_from_slice(format!("\r\n0\r\nx-amz-checksum-sha256:{sum}\r\n\r\n").as_bytes());
    let length = body.len().to_string();
    let headers = [
        ("content-encoding", "aws-chunked"),
        ("x-amz-content-sha256", "STREAMING-UNSIGNED-PAYLOAD-TRAILER"),
        ("x-amz-decoded-content-length", length.as_str()),
        ("x-amz-trailer", "x-amz-checksum-sha256"),
    ];
    let before = server.peak_memory();
    let response = client.with_headers("PUT", "/box/one-chunk", &headers, &framed);
    assert_eq!(response.status, 200, "{}", response.text());
    let grown = server.peak_memory() - before;
    assert!(grown < 96 << 20, "one upload's chunk took {grown} bytes of memory");
    assert!(client.get("/box/one-chunk") == body);
    let signed = [
        ("content-encoding", "aws-chunked"),
        ("x-amz-content-sha256", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"),
        ("x-amz-decoded-content-length", length.as_str()),
    ];
    let head = format!("{:x};chunk-signature={}\r\n", body.len(), "0".repeat(64));
    let framed = [head.as_bytes(), &body, b"\r\n"].concat();
    let refused = client.try_request("PUT", "/box/signed", &[], &signed, &framed);
    assert!(refused.map_or(true, |response| (400..500).contains(&response.status)));
    assert_eq!(client.request("GET", "/box/signed", &[], b"").status, 404);
}

#[test]
fn a_list_of_deletions_that_was_changed_on_its_way_deletes_nothing() {
    let (_dir, server) = server();
    let client = server.client();
    let body = b"<Delete><Object><Key>secret</Key></Object></Delete>";
    let send = |name: &str, value: &str| {
        let response = client.try_request("POST", "/box", &[("delete", "")], &[(name, value)], body);
        response.expect("the server answers")
    };
    for (name, value, code) in [
        ("content-md5", "1B2M2Y8AsgTpgAmY7PhCfg==", "BadDigest"),
        ("content-md5", "?", "InvalidDigest"),
        ("x-amz-checksum-crc32", "AAAAAA==", "BadDigest"),
        ("x-amz-checksum-sha256", "47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=", "BadDigest"),
    ] {
        let response = send(name, value);
        assert_eq!(response.status, 400, "{name}");
        assert!(response.text().contains(code), "{}", response.text());
    }
    assert_eq!(client.get("/box/secret"), b"secret");
    assert_eq!(send("content-md5", "RJX0cX/h65cUga2kpwL0Vw==").status, 200);
    assert_eq!(client.request("GET", "/box/secret", &[], b"").status, 404);
}

#[test]
fn connections_that_say_nothing_are_closed() {
    use std::io::{Read, Write};
    let (_dir, server) = with_secret_and(&["--client-timeout", "4s"]);
    let connect = |begun: &[u8]| {
        let mut stream = std::net::TcpStream::connect(&server.s3).expect("it listens");
        stream.set_read_timeout(Some(std::time::Duration::from_secs(90))).expect("a socket");
        stream.write_all(begun).expect("it is open");
        stream
    };
    for mut stream in [&b""[..], b"P", b"GET / HTT"].map(connect) {
        let mut rest = Vec::new();
        // Closed, whether with a word or without; a time-out of ours would be an error.
        stream.read_to_end(&mut rest).expect("the server closes the connection");
    }
}

#[test]
fn whoever_holds_many_connections_keeps_no_others_out() {
    let (_dir, server) = with_secret_and(&["--http-connections", "4096"]);
    let script = "import resource, socket, sys\n\
        resource.setrlimit(resource.RLIMIT_NOFILE, (8192, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))\n\
        host, port = sys.argv[1].split(':')\n\
        held = [socket.create_connection((host, int(port))) for _ in range(4200)]\n\
        other = socket.create_connection((host, int(port)), 20, ('127.0.0.2', 0))\n\
        other.sendall(b'GET / HTTP/1.1\\r\\nhost: x\\r\\n\\r\\n')\n\
        print(other.recv(100).decode())";
    let output = std::process::Command::new("python3").args(["-c", script, &server.s3]).output();
    let output = output.expect("python3 runs");
    let (said, failed) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(said.starts_with("HTTP/1.1 403"), "{said}{failed}");
}

#[test]
fn clients_that_stop_in_the_middle_are_given_up() {
    use std::io::{Read, Write};
    let (_dir, server) = with_secret_and(&["--client-timeout", "4s"]);
    let large = common::noise(1, 64 << 20);
    assert_eq!(server.client().request("PUT", "/box/large", &[], &large).status, 200);
    let begin = |request: &str, length: usize, body: &[u8]| {
        let head = format!("{request} HTTP/1.1\r\nhost: {}\r\ncontent-length: {length}\r\n\r\n", server.s3);
        let mut stream = std::net::TcpStream::connect(&server.s3).expect("it listens");
        stream.set_read_timeout(Some(std::time::Duration::from_secs(150))).expect("a socket");
        stream.write_all(head.as_bytes()).and_then(|()| stream.write_all(body)).expect("it is open");
        stream
    };
    let mut sender = begin(&format!("PUT {}", presigned(&server, "put_object", "half")), 100, b"half of it");
    let mut reader = begin(&format!("GET {}", presigned(&server, "get_object", "large")), 0, b"");
    // Whoever sends no more is told so, and nothing was stored.
    let mut answer = Vec::new();
    sender.read_to_end(&mut answer).expect("the server ends the connection");
    assert!(
        String::from_utf8_lossy(&answer).contains("RequestTimeout"),
        "{}",
        String::from_utf8_lossy(&answer)
    );
    assert_eq!(server.client().request("GET", "/box/half", &[], b"").status, 404);
    // Whoever reads no more finds what was on its way, and then the end. Nobody says when the server gave it up.
    common::eventually("the connection is closed", || {
        let sockets = std::fs::read_to_string("/proc/net/tcp").expect("Linux says it");
        let port = format!(":{:04X} ", reader.local_addr().expect("an address").port());
        // The server's end, which names this one as the other, is established (01) for as long as it is served.
        !sockets.lines().any(|line| {
            let mut fields = line.split_whitespace().skip(2);
            fields.next().is_some_and(|other| format!("{other} ").ends_with(&port))
                && fields.next() == Some("01")
        })
    });
    let mut rest = Vec::new();
    let _reset = reader.read_to_end(&mut rest);
    assert!(rest.len() < large.len(), "it was served to the end");
}

#[test]
fn a_body_that_nobody_read_leaves_its_connection_good() {
    use std::io::{BufRead, BufReader, Read, Write};
    let (_dir, server) = server();
    let stream = std::net::TcpStream::connect(&server.s3).expect("it listens");
    stream.set_read_timeout(Some(common::SOON)).expect("a socket");
    let mut answers = BufReader::new(stream.try_clone().expect("it is open"));
    let mut answer = |bytes: usize| {
        let mut stream = &stream;
        let head = format!("PUT /box/key HTTP/1.1\r\nHost: h\r\nContent-Length: {bytes}\r\n\r\n");
        stream.write_all(head.as_bytes()).expect("it is open");
        let mut said = String::new();
        // It is answered before any of the body is there, which comes all the same.
        while !said.ends_with("\r\n\r\n") {
            assert_ne!(answers.read_line(&mut said).expect("it answers"), 0, "it is closed: {said}");
        }
        let length = said.to_lowercase().split("content-length: ").nth(1).expect("a length").to_owned();
        let length = length.lines().next().and_then(|length| length.parse().ok()).expect("a number");
        answers.read_exact(&mut vec![0; length]).expect("it answers");
        let _closed = stream.write_all(&vec![b'x'; bytes.min(9 << 20)]);
        said
    };
    for bytes in [100, 8 << 20, 1] {
        let said = answer(bytes);
        assert!(
            said.starts_with("HTTP/1.1 403") && !said.to_lowercase().contains("connection: close"),
            "{said}"
        );
    }
    // More than is taken for nothing: it is said that the connection ends.
    assert!(answer(5 << 30).to_lowercase().contains("connection: close"));
}

#[test]
fn a_body_that_was_never_asked_for_cannot_pass_for_a_request() {
    use std::io::{Read, Write};
    let (_dir, server) = server();
    for length in ["0", "1", "60"] {
        let mut stream = std::net::TcpStream::connect(&server.s3).expect("it listens");
        stream.set_read_timeout(Some(std::time::Duration::from_secs(90))).expect("a socket");
        // A client that was refused before it sent the body goes on with its next request, though that is the body's place.
        let refused = format!(
            "PUT /box/key HTTP/1.1\r\nHost: h\r\nContent-Length: {length}\r\nExpect: 100-continue\r\n\r\n\
             GET /box/next HTTP/1.1\r\nHost: h\r\n\r\n"
        );
        stream.write_all(refused.as_bytes()).expect("it is open");
        let mut answers = Vec::new();
        // The end may be a reset: what was sent after the head is thrown away unread.
        let _closed = stream.read_to_end(&mut answers);
        let answers = String::from_utf8_lossy(&answers).to_lowercase();
        assert!(answers.starts_with("http/1.1 403"), "{length}: {answers}");
        assert!(answers.contains("connection: close"), "{length}: {answers}");
        assert_eq!(answers.matches("http/1.1").count(), 1, "{length}: {answers}");
    }
}
