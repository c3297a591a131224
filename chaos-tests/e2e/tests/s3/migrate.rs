//! `holdfast migrate` between two Holdfast servers, with a faulty network. `deploy/tests/integrations` uses a real MinIO.

use crate::common::{
    ACCESS_KEY, Client, SECRET_KEY, Server, holdfast, noise, put_in_parts, suites::make_user,
};
use serde_json::Value;
use std::{
    io::{BufRead, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
    process::Command,
};

const VERSIONING: &str = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const CORS: &str = "<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod>\
    <AllowedOrigin>*</AllowedOrigin></CORSRule></CORSConfiguration>";

fn two_servers() -> (tempfile::TempDir, Server, Server) {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [source, target] = ["source", "target"].map(|name| Server::start(&dir.path().join(name), &[]));
    (dir, source, target)
}

/// The exit code, and all output.
fn migrate(from: &str, to: &str, options: &[&str]) -> (i32, String) {
    let mut command = Command::new(holdfast());
    command
        .args(["migrate", "--from", &format!("http://{from}"), "--to", &format!("http://{to}")])
        .args(options);
    for prefix in ["HOLDFAST", "HOLDFAST_SOURCE"] {
        command
            .env(format!("{prefix}_ACCESS_KEY"), ACCESS_KEY)
            .env(format!("{prefix}_SECRET_KEY"), SECRET_KEY);
    }
    let output = command.output().expect("it starts");
    (
        output.status.code().expect("no signal"),
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(),
    )
}

fn summary(from: &str, to: &str, options: &[&str]) -> Value {
    let (code, output) = migrate(from, to, &[options, &["--json"]].concat());
    assert_eq!(code, 0, "{output}");
    serde_json::from_str::<Value>(output.lines().next().expect("a line")).expect("JSON")["summary"].take()
}

fn listing(client: &Client, bucket: &str) -> [Vec<String>; 5] {
    let listed = client.request("GET", &format!("/{bucket}"), &[("versions", "")], b"");
    ["Key", "IsLatest", "LastModified", "ETag", "Size"].map(|name| listed.elements(name))
}

/// A proxy that answers some requests with each fault that a store may show. It fails the test on any write.
fn faulty_proxy(upstream: &str) -> String {
    const ERROR: &str = "<?xml version=\"1.0\"?>\n<Error><Code>InternalError</Code></Error>";
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let (address, upstream) = (listener.local_addr().expect("an address").to_string(), upstream.to_owned());
    std::thread::spawn(move || {
        for (number, mut client) in listener.incoming().flatten().enumerate() {
            let lines = BufReader::new(&client).lines().map_while(Result::ok);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            let Some(request) = head.first() else { continue };
            assert!(
                request.starts_with("GET ") || request.starts_with("HEAD "),
                "the source is written: {request}"
            );
            let mut response = Vec::new();
            let mut server = TcpStream::connect(&upstream).expect("the source runs");
            write!(server, "{}\r\nconnection: close\r\n\r\n", head.join("\r\n")).expect("it is sent");
            server.read_to_end(&mut response).expect("a response");
            let canned = |status, body: &str| {
                format!(
                    "HTTP/1.1 {status} X\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
                    body.len()
                )
                .into_bytes()
            };
            let is_listing = request.contains("max-keys");
            let is_content = request.starts_with("GET ") && response.len() > 2000 && !is_listing;
            match number % 11 {
                0 => response = canned(503, "<Error><Code>SlowDown</Code></Error>"),
                1..4 if is_listing => {
                    response = canned(200, if number % 2 == 0 { ERROR } else { "<ListVersionsResult>" })
                }
                4 => response.truncate(response.len() - 1),
                7 if is_content => *response.last_mut().expect("a body") ^= 1,
                _ => {}
            }
            let _gone = client.write_all(&response);
        }
    });
    address
}

#[test]
fn versions_arrive_whole_through_throttling_broken_listings_and_damaged_transfers() {
    let (_dir, source, target) = two_servers();
    let (from, to) = (source.client(), target.client());
    from.create_bucket("docs");
    from.put("/docs/k0", b"a null version");
    for (name, document) in [("versioning", VERSIONING), ("cors", CORS)] {
        assert_eq!(from.request("PUT", "/docs", &[(name, "")], document.as_bytes()).status, 200);
    }
    for round in 0..24 {
        let path = format!("/docs/k{}", round % 4);
        if round % 5 == 4 { from.delete(&path) } else { from.put(&path, &noise(round, 5000)) }
    }
    let headers = [("x-amz-tagging", "a=b%20c"), ("x-amz-meta-note", "text"), ("content-type", "text/x")];
    put_in_parts(&from, "/docs/a b+ü", &headers, &[noise(1, 6 << 20), noise(2, 9)]);
    let proxy = faulty_proxy(&source.s3);

    assert_eq!(summary(&proxy, &target.s3, &["--dry-run"])["copied"], 26);
    assert_eq!(to.request("HEAD", "/docs", &[], b"").status, 404);
    assert_eq!(summary(&proxy, &target.s3, &["--transfers", "1"])["copied"], 26);
    assert_eq!(listing(&to, "docs"), listing(&from, "docs"));
    let head = to.request("HEAD", "/docs/a b+ü", &[], b"").headers;
    assert_eq!(
        [&head["x-amz-meta-note"], &head["content-type"], &head["x-amz-tagging-count"]],
        ["text", "text/x", "1"]
    );
    assert_eq!(to.request("GET", "/docs", &[("cors", "")], b"").elements("AllowedOrigin"), ["*"]);
    assert_eq!(summary(&source.s3, &target.s3, &["--verify"])["present"], 26);
    assert_eq!(summary(&source.s3, &target.s3, &[])["copied"], 0);
}

#[test]
fn a_later_run_catches_up_and_spares_what_clients_wrote() {
    let (_dir, source, target) = two_servers();
    let (from, to) = (source.client(), target.client());
    from.create_bucket("plain");
    ["changed", "deleted", "both"].iter().for_each(|key| from.put(&format!("/plain/{key}"), b"old"));
    summary(&source.s3, &target.s3, &[]);
    ["changed", "added", "both"].iter().for_each(|key| from.put(&format!("/plain/{key}"), b"new"));
    from.delete("/plain/deleted");
    ["both", "own"].iter().for_each(|key| to.put(&format!("/plain/{key}"), b"a client's"));

    let (code, output) = migrate(&source.s3, &target.s3, &["--verify"]);
    assert!(code == 3 && output.contains("plain/added: the version is missing"), "{output}");
    let (code, output) = migrate(&source.s3, &target.s3, &["--quick"]);
    assert!(
        code == 3 && output.contains("plain/deleted: this version was deleted at the source"),
        "{output}"
    );
    assert_eq!(to.list("plain", ""), ["added", "both", "changed", "deleted", "own"]);
    let (code, output) = migrate(&source.s3, &target.s3, &["--mirror"]);
    assert!(code == 3 && output.contains("plain/both: a client has written this key"), "{output}");
    assert_eq!(to.list("plain", ""), ["added", "both", "changed", "own"]);
    assert_eq!([to.get("/plain/changed"), to.get("/plain/both")], [b"new".to_vec(), b"a client's".to_vec()]);
}

#[test]
fn a_check_lists_what_stays_behind_and_a_renamed_bucket_keeps_its_checksums() {
    const SHA256_OF_X: &str = "LXEWQrcmsEQBYnyp+6wy9chTD7GQPMTbAiWHF5IaSIE=";
    let (_dir, source, target) = two_servers();
    let (from, to) = (source.client(), target.client());
    from.create_bucket("old");
    assert_eq!(
        from.with_headers("PUT", "/old/k", &[("x-amz-checksum-sha256", SHA256_OF_X)], b"x").status,
        200
    );
    assert_eq!(summary(&source.s3, &target.s3, &["--check"])["copied"], 1);
    for options in [&["--rename", "old=new"][..], &["--rename", "old=new", "--verify"]] {
        assert_eq!(summary(&source.s3, &target.s3, options)["buckets"], 1);
    }
    let head = to.with_headers("HEAD", "/new/k", &[("x-amz-checksum-mode", "ENABLED")], b"");
    assert_eq!(head.headers["x-amz-checksum-sha256"], SHA256_OF_X);

    assert_eq!(
        from.with_headers("PUT", "/old/cold", &[("x-amz-storage-class", "GLACIER")], b"x").status,
        200
    );
    assert_eq!(from.request("POST", "/old/open", &[("uploads", "")], b"").status, 200);
    let (code, output) = migrate(&source.s3, &target.s3, &["--check", "--rename", "old=xn--new"]);
    for line in
        ["old/cold: the version is archived", "tier GLACIER", "unfinished uploads", "--rename old=NEW"]
    {
        assert!(code == 3 && output.contains(line), "{line}: {output}");
    }
    assert_eq!(to.request("HEAD", "/old", &[], b"").status, 404);
}

#[test]
fn later_runs_spare_other_buckets_and_the_operators_settings() {
    let (_dir, source, target) = two_servers();
    let (from, to) = (source.client(), target.client());
    let set = |client: &Client, path: &str, name: &str, document: &str| {
        assert!(client.request("PUT", path, &[(name, "")], document.as_bytes()).status < 300);
    };
    let lifecycle = |ids: &[&str]| {
        let rule = |id: &&str| {
            format!(
                "<Rule><ID>{id}</ID><Status>Enabled</Status><Filter><Prefix>{id}/</Prefix></Filter>\
                 <Expiration><Days>30</Days></Expiration></Rule>"
            )
        };
        format!(
            "<LifecycleConfiguration>{}</LifecycleConfiguration>",
            ids.iter().map(rule).collect::<String>()
        )
    };
    let policy = |bucket: &str| {
        let resource = format!("arn:aws:s3:::{bucket}/secret/*");
        serde_json::json!({"Statement": {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": resource}})
            .to_string()
    };
    from.create_bucket("aaa");
    from.create_bucket("bbb");
    from.put("/bbb/k", b"x");
    set(&from, "/aaa", "policy", &policy("aaa"));
    set(&from, "/bbb", "lifecycle", &lifecycle(&["tmp", "old"]));
    assert_eq!(migrate(&source.s3, &target.s3, &["--rename", "aaa=new"]).0, 3);
    set(&to, "/new", "policy", &policy("new"));
    set(&to, "/bbb", "lifecycle", &lifecycle(&["tmp"]));

    for (options, expected, hint) in [
        (&["--bucket", "aaa", "--rename", "aaa=bbb", "--mirror"][..], 1, "would both be named"),
        (&["--bucket", "aaa", "--rename", "typo=new", "--mirror"][..], 1, "which the source does not have"),
        (&["--bucket", "aaa", "--rename", "aaa=new", "--mirror"][..], 3, "policy in Holdfast is kept"),
        (&["--bucket", "bbb"][..], 3, "missing rules: old"),
    ] {
        let (code, output) = migrate(&source.s3, &target.s3, options);
        assert!(code == expected && output.contains(hint), "{options:?}: {output}");
    }
    assert_eq!(to.get("/bbb/k"), b"x");
    assert_eq!(to.request("GET", "/new", &[("policy", "")], b"").status, 200);
    assert_eq!(to.request("GET", "/bbb", &[("lifecycle", "")], b"").elements("ID"), ["tmp"]);
}

#[test]
fn old_version_ids_name_their_imported_versions() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start(&dir.path().join("data"), &[]);
    let client = server.client();
    client.create_bucket("docs");
    assert_eq!(client.request("PUT", "/docs", &[("versioning", "")], VERSIONING.as_bytes()).status, 200);
    let old = |number: u8| format!("3bf8aca3-3e32-4215-86d9-8760b31190{number:02}");
    // More versions than the first page of the search holds.
    for number in 0..20 {
        let after = if number == 0 { String::new() } else { format!(" k-s-{}", old(number - 1)) };
        let import = format!("1000 named k-s-{}{after}", old(number));
        let headers = [("x-amz-holdfast-import", import.as_str())];
        assert_eq!(client.with_headers("PUT", "/docs/k", &headers, &[number]).status, 200);
    }
    let send =
        |method: &str, number: u8| client.request(method, "/docs/k", &[("versionId", &old(number))], b"");
    for number in [0, 3, 4, 19] {
        let read = send("GET", number);
        assert_eq!((read.headers["x-amz-version-id"].len(), &read.body[..]), (16, &[number][..]));
    }
    let copy_source = format!("/docs/k?versionId={}", old(1));
    assert_eq!(
        client.with_headers("PUT", "/docs/copy", &[("x-amz-copy-source", &copy_source)], b"").status,
        200
    );
    assert_eq!(client.get("/docs/copy"), [1]);
    let tags = b"<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>";
    assert_eq!(
        client.request("PUT", "/docs/k", &[("tagging", ""), ("versionId", &old(2))], tags).status,
        200
    );
    assert_eq!(send("HEAD", 2).headers["x-amz-tagging-count"], "1");
    let statuses = ["DELETE", "GET", "DELETE"].map(|method| send(method, 0).status);
    assert_eq!((statuses, send("GET", 1).status), ([204, 404, 204], 200));

    let (access, secret) = make_user(&["--data", &server.data.display().to_string()], "guest", &[]);
    let guest = Client::with_keys(&server.s3, &access, &secret);
    for (method, number) in [("GET", 0), ("GET", 1), ("DELETE", 1)] {
        assert_eq!(guest.request(method, "/docs/k", &[("versionId", &old(number))], b"").status, 403);
    }
}

#[test]
fn wrong_arguments_name_their_fix() {
    let (dir, source, target) = two_servers();
    let not_zip = dir.path().join("source.log").display().to_string();
    for (from, options, hint) in [
        (&target.s3, vec![], "the same server"),
        (&format!("{}/bucket", source.s3), vec![], "--bucket"),
        (&source.s3, vec!["--source-secret-key", "wrong"], "check its access key and secret key"),
        (&source.s3, vec!["--bucket", "absent"], "NoSuchBucket"),
        (&source.s3, vec!["--rename", "absent=new"], "which the source does not have"),
        (&source.s3, vec!["--bucket", "aaa,bbb", "--rename", "aaa=bbb"], "would both be named"),
        (&source.s3, vec!["--users"], "cannot download MinIO's users"),
        (&source.s3, vec!["--users", &not_zip], "mc admin cluster iam export"),
    ] {
        let (code, output) = migrate(from, &target.s3, &options);
        assert!(code != 0 && output.contains(hint), "{options:?}: {output}");
    }
}

#[test]
fn only_the_owner_of_a_bucket_can_backdate_a_version() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start(&dir.path().join("data"), &[]);
    let (access, secret) = make_user(&["--data", &server.data.display().to_string()], "guest", &[]);
    let (owner, guest) = (server.client(), Client::with_keys(&server.s3, &access, &secret));
    owner.create_bucket("open");
    let policy = r#"{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::open/*"}}"#;
    assert!(owner.request("PUT", "/open", &[("policy", "")], policy.as_bytes()).status < 300);
    let import = |client: &Client, method, value| {
        client.with_headers(method, "/open/k", &[("x-amz-holdfast-import", value)], b"").status
    };
    assert_eq!([import(&guest, "PUT", "1000 null a"), import(&guest, "DELETE", "1000 null a")], [403, 403]);
    assert_eq!([import(&owner, "PUT", "yesterday"), import(&owner, "PUT", "1000 null a")], [400, 200]);
    assert_eq!(
        guest.request("HEAD", "/open/k", &[], b"").headers["last-modified"],
        "Thu, 01 Jan 1970 00:00:01 GMT"
    );
}
