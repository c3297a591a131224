//! PutObject with a write offset.

use crate::{
    common::{
        ACCESS_KEY, Client, SECRET_KEY, Server,
        client::Response,
        devices::{World, agree},
        eventually,
        marker::{found, marked},
        noise, put_in_parts,
        random::Rng,
        suites::{clients, make_user, run},
        with_secret, with_secret_and, workspace_root,
    },
    encryption::{CUSTOMER, SYSTEM},
    replication::keep_versions,
};
use std::{fs, path::PathBuf, process::Command};

/// The status, and the error's code if there is one.
pub fn said(response: &Response) -> String {
    [vec![response.status.to_string()], response.elements("Code")].concat().join(" ")
}

/// A client of a new user, who has the rights that the statements of the policy of `box` give.
pub fn user_with(server: &Server, data: &std::path::Path, statements: &[serde_json::Value]) -> Client {
    let (access, secret) = make_user(&["--data", &data.display().to_string()], "worker", &[]);
    let mut statements = statements.to_vec();
    statements.iter_mut().for_each(|statement| statement["Principal"] = serde_json::json!({"AWS": "*"}));
    let policy = serde_json::json!({"Version": "2012-10-17", "Statement": statements}).to_string();
    let blocked = server.client().request("DELETE", "/box", &[("publicAccessBlock", "")], b"");
    assert_eq!(said(&blocked), "204");
    assert_eq!(said(&server.client().request("PUT", "/box", &[("policy", "")], policy.as_bytes())), "204");
    Client::with_keys(&server.s3, &access, &secret)
}

/// Appends to `path`, which has `content`.
fn grow(
    client: &Client,
    path: &str,
    headers: &[(&str, &str)],
    content: &mut Vec<u8>,
    more: &[u8],
) -> Response {
    let response = client.append(path, content.len(), headers, more);
    assert_eq!(said(&response), "200", "{}", response.text());
    content.extend(more);
    assert_eq!(response.headers["x-amz-object-size"], content.len().to_string());
    response
}

#[test]
fn appends_of_any_size_outlast_the_earlier_versions_and_a_kill() {
    let options = ["--gc-grace", "1s"];
    let (dir, server) = with_secret_and(&options);
    let (client, mut rng) = (server.client(), Rng::new(3));
    let parts = [noise(1, 5 << 20), noise(2, 70_000)];
    put_in_parts(&client, "/box/parts", &[], &parts);
    client.put("/box/empty", b"");
    let mut objects = [("/box/new", Vec::new()), ("/box/empty", Vec::new()), ("/box/parts", parts.concat())];
    for (path, content) in &mut objects {
        for round in 0..90 {
            let largest = if round < 10 {
                300
            } else if round % 30 == 29 {
                3 << 20
            } else {
                20_000
            };
            grow(&client, path, &[], content, &noise(rng.bits(), 1 + rng.below(largest)));
            let (first, last) = (content.len().saturating_sub(30_000), content.len() - 1);
            let tail = client.with_headers("GET", path, &[("range", &format!("bytes={first}-{last}"))], b"");
            assert!(tail.body == content[first..], "{path} after append {round}");
        }
    }
    // A copy shares the segments, and must not see what is appended to its source.
    assert_eq!(
        said(&client.with_headers("PUT", "/box/copy", &[("x-amz-copy-source", "/box/new")], b"")),
        "200"
    );
    let copy = objects[0].1.clone();
    grow(&client, "/box/new", &[], &mut objects[0].1, b"more");
    server.kill();
    let server = Server::start(&dir.path().join("data"), &options);
    for (path, content) in objects.iter().chain([&("/box/copy", copy)]) {
        assert!(server.client().get(path) == *content, "{path}");
        server.client().delete(path);
    }
}

#[test]
fn an_append_keeps_the_attributes_and_refuses_what_it_cannot_do() {
    let (_dir, server) = with_secret();
    let client = server.client();
    let attributes =
        [("content-type", "text/csv"), ("x-amz-meta-source", "till"), ("x-amz-tagging", "year=2027")];
    let crc = ("x-amz-checksum-crc32", "y/Q5Jg==");
    let first = client.with_headers("PUT", "/box/log", &[&attributes[..], &[crc]].concat(), b"123456789");
    for (offset, headers, body, refusal) in [
        (8, vec![], "x", "400 InvalidWriteOffset"),
        (10, vec![], "x", "400 InvalidWriteOffset"),
        (0, vec![], "x", "400 InvalidWriteOffset"),
        (9, vec![], "", "400 InvalidArgument"),
        (9, vec![("x-amz-meta-source", "web")], "x", "400 InvalidRequest"),
        (9, vec![("if-match", "\"0123\"")], "x", "412 PreconditionFailed"),
        (9, vec![crc], "x", "400 BadDigest"),
        (9, SYSTEM.to_vec(), "x", "400 EncryptionTypeMismatch"),
    ] {
        assert_eq!(
            said(&client.append("/box/log", offset, &headers, body.as_bytes())),
            refusal,
            "{headers:?}"
        );
    }
    assert_eq!(said(&client.append("/box/missing", 1, &[], b"x")), "404 NoSuchKey");
    let appended = client.append("/box/log", 9, &[("if-match", &first.headers["etag"]), crc], b"123456789");
    let read = client.with_headers("GET", "/box/log", &[("x-amz-checksum-mode", "ENABLED")], b"");
    assert_eq!(read.text(), "123456789123456789");
    assert!(read.headers["etag"] == appended.headers["etag"] && read.headers["etag"].ends_with("-2\""));
    let kept =
        ["content-type", "x-amz-meta-source", "x-amz-tagging-count", crc.0].map(|name| &read.headers[name]);
    assert_eq!(kept, ["text/csv", "till", "1", "S4N65A=="]);
}

#[test]
fn appended_bytes_get_the_objects_encryption() {
    let (dir, server) = with_secret();
    let client = server.client();
    for (path, created, given) in
        [("/box/system", &SYSTEM[..], &[][..]), ("/box/customer", &CUSTOMER, &CUSTOMER)]
    {
        let mut content = Vec::new();
        grow(&client, path, created, &mut content, &marked(0, 100));
        for bytes in [100, 5000, 2 << 20, 100] {
            grow(&client, path, given, &mut content, &marked(bytes as u64, bytes));
        }
        assert!(client.with_headers("GET", path, given, b"").body == content, "{path}");
        assert_eq!(client.append("/box/customer", content.len(), &[], b"x").status / 100, 4);
    }
    assert_eq!(found(&dir.path().join("data")), Vec::<PathBuf>::new());
}

#[test]
fn locks_quotas_and_policies_hold_for_appends() {
    let (dir, server) = with_secret();
    let client = server.client();
    client.with_headers("PUT", "/vault", &[("x-amz-bucket-object-lock-enabled", "true")], b"");
    let held = [("x-amz-object-lock-legal-hold", "ON"), ("x-amz-checksum-crc32", "y/Q5Jg==")];
    let first = client.with_headers("PUT", "/vault/log", &held, b"123456789");
    assert_eq!(said(&client.append("/vault/log", 9, &[], b"0")), "200");
    let version = [("versionId", first.headers["x-amz-version-id"].as_str())];
    assert_eq!(client.request("DELETE", "/vault/log", &version, b"").status, 403);
    assert_eq!(client.request("GET", "/vault/log", &version, b"").text(), "123456789");

    server.order(&["quota", "bucket", "box", "--size", "100kB"]);
    let mut content = Vec::new();
    grow(&client, "/box/log", &[], &mut content, &noise(1, 60_000));
    grow(&client, "/box/log", &[], &mut content, &noise(2, 30_000));
    assert!(client.append("/box/log", 90_000, &[], &noise(3, 30_000)).text().contains("uota"));
    assert!(client.get("/box/log") == content);

    let allow =
        serde_json::json!({"Effect": "Allow", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::box/*"});
    let read = serde_json::json!({"Effect": "Allow", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::box/scanned"});
    let writer = user_with(&server, &dir.path().join("data"), &[allow, read]);
    client.put("/box/scanned", b"a");
    assert_eq!(said(&writer.append("/box/scanned", 1, &[], b"b")), "200");
    client.with_headers("PUT", "/box/scanned", &[("x-amz-tagging", "scan=clean")], b"a");
    assert_eq!(said(&writer.append("/box/scanned", 1, &[], b"b")), "403 AccessDenied");
    for offset in [5, 6] {
        assert_eq!(said(&writer.append("/box/secret", offset, &[], b"x")), "403 AccessDenied");
    }
    assert_eq!(said(&writer.append("/box/new", 0, &[], b"x")), "200");
}

#[test]
fn synced_folders_get_appends_and_do_not_send_them_back() {
    let world = World::new();
    let ([laptop, desktop], client) = (world.devices(["laptop", "desktop"]), world.client());
    let versions = || client.request("GET", "/docs", &[("versions", "")], b"").elements("VersionId").len();
    let (mut content, mut appends) = (Vec::new(), 0);
    for (count, bytes) in [(3, 100), (4, 40_000), (40, 4096), (2, 1 << 20)] {
        for _ in 0..count {
            appends += 1;
            grow(&client, "/docs/log", &[], &mut content, &noise(appends, bytes));
        }
        eventually("the laptop has the appends", || {
            fs::read(laptop.path("log")).is_ok_and(|read| read == content)
        });
        laptop.wait();
        let etag = client.request("HEAD", "/docs/log", &[], b"").headers["etag"].clone();
        // A scan reads the file again, because its change time is new.
        laptop.shell("chmod 600 log; chmod 644 log");
        laptop.wait();
        assert_eq!(client.request("HEAD", "/docs/log", &[], b"").headers["etag"], etag);
    }
    assert_eq!(versions() as u64, appends);
    laptop.shell("printf end >>log");
    content.extend(b"end");
    eventually("the edit is uploaded", || client.get("/docs/log") == content);
    grow(&client, "/docs/log", &[], &mut content, b"more");
    agree(&[&laptop, &desktop]);
    assert!(fs::read(desktop.path("log")).expect("the file") == content);
    assert_eq!(laptop.tree().len(), 1, "{:?}", laptop.tree());
}

#[test]
fn the_manuals_commands_append_and_rename() {
    let (dir, server) = with_secret();
    keep_versions(&server.client(), "box");
    let page =
        fs::read_to_string(workspace_root().join("docs/reference/append-and-rename.md")).expect("the page");
    let script = page.split("```sh\n").nth(1).and_then(|rest| rest.split("```").next()).expect("commands");
    let cli = clients().join("awscli");
    let mut shell = Command::new("sh");
    shell.args(["-ec", &script.replace("127.0.0.1:9000", &server.s3)]).current_dir(&dir);
    shell.env("PATH", format!("{}/bin:{}", cli.display(), std::env::var("PATH").expect("a search path")));
    shell
        .env("PYTHONPATH", cli)
        .env("AWS_ACCESS_KEY_ID", ACCESS_KEY)
        .env("AWS_SECRET_ACCESS_KEY", SECRET_KEY);
    shell.env("AWS_DEFAULT_REGION", "us-east-1").env("AWS_EC2_METADATA_DISABLED", "true");
    run(shell);
    assert_eq!(server.client().list("box", ""), ["logs/monday.log", "secret"]);
    assert_eq!(server.client().get("/box/logs/monday.log"), b"one\ntwo\n");
}
