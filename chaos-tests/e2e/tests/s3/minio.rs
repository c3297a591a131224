//! MinIO's extensions and defaults, compared with the real MinIO.

use crate::common::{
    ACCESS_KEY, Client, SECRET_KEY, Server,
    client::{Response, exchange},
    eventually, holdfast,
    hook::Hook,
    minio::{Mc, Minio, holdfast_as_minio},
    suites::{libraries, run},
};
use std::{
    io::{BufRead, BufReader},
    path::Path,
    process::{Command, Stdio},
};

const ROOT: (&str, &str) = (ACCESS_KEY, SECRET_KEY);
const FORCE: (&str, &str) = ("x-minio-force-delete", "true");
const UNPACK: (&str, &str) = ("x-amz-meta-snowball-auto-extract", "true");
const KMS_KEY: (&str, &str) = ("MINIO_KMS_SECRET_KEY", "k:MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=");

type Pairs = &'static [(&'static str, &'static str)];

enum Step {
    /// A script, with `$B` for the bucket. What it prints is compared too.
    Mc(&'static str),
    /// Method, path after the bucket, query, headers and body.
    Raw(&'static str, &'static str, Pairs, Pairs, &'static [u8]),
    /// A PUT of an archive with the files `a` and `d/b`.
    Archive(Pairs),
}

const fn put(key: &'static str, headers: Pairs) -> Step {
    Step::Raw("PUT", key, &[], headers, b"new")
}

const DEL_MARKER_RULE: &[u8] =
    b"<LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status><Filter></Filter>\
    <DelMarkerExpiration><Days>1</Days></DelMarkerExpiration></Rule></LifecycleConfiguration>";

/// Extensions that Holdfast carries out.
const CARRIED_OUT: [Step; 15] = [
    Step::Mc("mc find s/$B --tags keep=yes"),
    Step::Mc("mc find s/$B --metadata X-Amz-Meta-Team=legal"),
    Step::Mc("mc find s/$B --tags keep= --exec 'mc rm {}' >/dev/null"),
    Step::Mc("mc find s/$B --versions --tags 'note=a b' | wc -l"),
    Step::Mc("mc rm --purge --force s/$B/doc >/dev/null"),
    Step::Mc("mc rm --purge --force s/$B/dir >/dev/null"),
    Step::Mc("mc rm --purge --force s/$B/dir/ >/dev/null"),
    Step::Raw("DELETE", "", &[], &[FORCE], b""),
    Step::Raw("DELETE", "/doc", &[], &[("x-minio-force-delete", "false")], b""),
    Step::Archive(&[UNPACK]),
    Step::Archive(&[
        UNPACK,
        ("x-amz-meta-minio-snowball-prefix", "in"),
        ("x-amz-meta-minio-snowball-ignore-dirs", "true"),
    ]),
    put("//dir/new", &[]),
    Step::Raw("DELETE", "///doc", &[], &[], b""),
    Step::Mc("mc cp s/$B/doc s/$B/copy >/dev/null"),
    Step::Mc("mc ilm rule add --expire-days 3 s/$B >/dev/null"),
];

const REFUSED: [Step; 14] = [
    Step::Mc("mc version enable --excluded-prefixes tmp/ s/$B"),
    Step::Mc("mc version enable --exclude-folders s/$B"),
    Step::Mc("mc ilm rule add --expire-days 1 --expire-all-object-versions s/$B"),
    Step::Mc("mc ilm rule add --noncurrent-expire-newer 3 s/$B"),
    Step::Mc("mc ls --zip s/$B/doc.zip/"),
    Step::Mc("mc cat --zip s/$B/doc.zip/inside"),
    Step::Raw("PUT", "", &[("lifecycle", "")], &[], DEL_MARKER_RULE),
    Step::Raw("GET", "", &[("replication-metrics", "2")], &[], b""),
    Step::Raw("GET", "/doc", &[("lambdaArn", "arn:minio:s3-object-lambda::f:webhook")], &[], b""),
    Step::Raw("PUT", "", &[], &[("x-minio-force-create", "true")], b""),
    Step::Raw("DELETE", "/doc", &[], &[("x-minio-source-deletemarker", "true")], b""),
    put("/doc", &[("x-minio-source-mtime", "2020-01-01T00:00:00Z")]),
    put("/doc", &[("x-minio-source-etag", "0123456789abcdef0123456789abcdef")]),
    put("/doc", &[UNPACK]),
];

fn send(
    client: &Client,
    method: &str,
    path: &str,
    query: &[(&str, &str)],
    headers: &[(&str, &str)],
    body: &[u8],
) -> Response {
    client.try_request(method, path, query, headers, body).expect("a response")
}

fn enable_versioning(client: &Client, bucket: &str) {
    let document = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    assert_eq!(client.request("PUT", &format!("/{bucket}"), &[("versioning", "")], document).status, 200);
}

struct Store {
    client: Client,
    mc: Mc,
}

impl Store {
    fn new(s3: &str) -> Option<Self> {
        Some(Self { client: Client::with_keys(s3, ACCESS_KEY, SECRET_KEY), mc: Mc::new(s3, ROOT)? })
    }

    fn fill(&self, bucket: &str) {
        self.client.create_bucket(bucket);
        enable_versioning(&self.client, bucket);
        for (key, content) in [
            ("doc", "old"),
            ("doc", "newer"),
            ("doc2", "x"),
            ("dir/a", "1"),
            ("dir/a", "2"),
            ("dir/sub/b", "3"),
            ("dirt", "4"),
        ] {
            self.client.put(&format!("/{bucket}/{key}"), content.as_bytes());
        }
        let kept = [("x-amz-tagging", "keep=yes&note=a%20b"), ("x-amz-meta-team", "legal")];
        assert_eq!(
            self.client.with_headers("PUT", &format!("/{bucket}/contract"), &kept, b"signed").status,
            200
        );
    }

    /// Versions, contents and settings.
    fn state(&self, bucket: &str) -> String {
        let get = |name: &str| self.client.request("GET", &format!("/{bucket}"), &[(name, "")], b"");
        let (versions, versioning, lifecycle) = (get("versions"), get("versioning"), get("lifecycle"));
        if versions.status == 404 {
            return "no bucket".to_owned();
        }
        let mut keys = versions.elements("Key");
        keys.sort();
        let content = |key: &String| self.client.request("GET", &format!("/{bucket}/{key}"), &[], b"");
        let contents =
            Vec::from_iter(keys.iter().map(content).map(|found| (found.status == 200).then(|| found.text())));
        let excluded = (versioning.elements("Prefix"), versioning.text().contains(">true<"));
        format!(
            "{keys:?} {contents:?} {:?} {excluded:?} {:?}",
            versioning.elements("Status"),
            lifecycle.elements("Days")
        )
    }

    fn take(&self, step: &Step, bucket: &str) -> Result<String, String> {
        let response = match step {
            Step::Mc(script) => return self.mc.attempt(&script.replace("$B", bucket)),
            Step::Raw(method, path, query, headers, body) => {
                send(&self.client, method, &format!("/{bucket}{path}"), query, headers, body)
            }
            Step::Archive(headers) => {
                let tar = self
                    .mc
                    .shell("mkdir -p t/d; echo 1 >t/a; echo 2 >t/d/b; tar -C t -c a d")
                    .output()
                    .expect("tar runs");
                send(&self.client, "PUT", &format!("/{bucket}/all.tar"), &[], headers, &tar.stdout)
            }
        };
        if response.status < 300 { Ok(String::new()) } else { Err(response.text()) }
    }
}

#[test]
fn each_extension_does_what_it_does_in_minio_or_is_refused_and_changes_nothing() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (Some(minio), server) = (Minio::start(&[]), holdfast_as_minio(&dir.path().join("data"), &[])) else {
        return;
    };
    let (Some(theirs), Some(ours)) = (Store::new(&minio.s3), Store::new(&server.s3)) else { return };
    for (number, step) in CARRIED_OUT.iter().enumerate() {
        let bucket = format!("done-{number}");
        let [expected, got] = [&theirs, &ours].map(|store| {
            store.fill(&bucket);
            (store.take(step, &bucket), store.state(&bucket))
        });
        assert!(expected.0.is_ok(), "{bucket}: {expected:?}");
        assert_eq!(got, expected, "{bucket}");
    }
    ours.fill("refused");
    let before = ours.state("refused");
    for (number, step) in REFUSED.iter().enumerate() {
        let refusal = ours.take(step, "refused").expect_err(&format!("step {number} is refused"));
        assert!(
            ["Holdfast does not support", "NoncurrentDays", "cannot be unpacked"]
                .iter()
                .any(|text| refusal.contains(text)),
            "{number}: {refusal}"
        );
        assert_eq!(ours.state("refused"), before, "{number}");
    }
}

fn migration(source: &str, options: &[&str]) -> Command {
    let mut migrate = Command::new(holdfast());
    migrate.args(["migrate", "--from", &format!("http://{source}")]).args(options);
    for prefix in ["HOLDFAST", "HOLDFAST_SOURCE"] {
        migrate
            .env(format!("{prefix}_ACCESS_KEY"), ACCESS_KEY)
            .env(format!("{prefix}_SECRET_KEY"), SECRET_KEY);
    }
    migrate
}

fn add_user(root: &Mc, name: &str, statements: &str) {
    let policy = format!(r#"{{"Version":"2012-10-17","Statement":[{statements}]}}"#);
    root.run(&format!(
        "echo '{policy}' >policy.json; mc admin policy create s {name} policy.json; mc admin user add s {name} {name}-secret; \
         mc admin policy attach s {name} --user {name}"
    ));
}

#[test]
fn extensions_get_around_no_lock_protection_or_policy() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = holdfast_as_minio(&dir.path().join("data"), &[]);
    let Some(root) = Store::new(&server.s3) else { return };
    let allow = r#"{"Effect":"Allow","Action":["s3:*"],"Resource":["arn:aws:s3:::*"]}"#;
    let deny = r#"{"Effect":"Deny","Action":["s3:DeleteObject","s3:PutObject"],"Resource":["arn:aws:s3:::plain/dir/sub/*","arn:aws:s3:::plain/d/*"]}"#;
    let no_tags = r#"{"Effect":"Deny","Action":["s3:GetObjectTagging"],"Resource":["arn:aws:s3:::*"]}"#;
    add_user(&root.mc, "app", &[allow, deny, no_tags].join(","));
    let app = Store {
        client: Client::with_keys(&server.s3, "app", "app-secret"),
        mc: Mc::new(&server.s3, ("app", "app-secret")).expect("mc"),
    };
    root.mc.run("mc mb --with-lock s/locked; echo text | mc pipe s/locked/doc");
    ["protected", "plain"].into_iter().for_each(|bucket| root.fill(bucket));
    server.order(&["protection", "set", "protected", "--days", "7"]);
    let (purge, remove) =
        (Step::Raw("DELETE", "/doc", &[], &[FORCE], b""), Step::Raw("DELETE", "", &[], &[FORCE], b""));
    for (store, bucket, step, refusal) in [
        (&root, "locked", &purge, "Object Lock"),
        (&root, "locked", &remove, "Object Lock"),
        (&root, "protected", &purge, "protection period"),
        (&root, "protected", &remove, "protection period"),
        (&app, "plain", &Step::Raw("DELETE", "/dir", &[], &[FORCE], b""), "all that this request covers"),
        (&app, "plain", &remove, "AccessDenied"),
        (&app, "plain", &Step::Archive(&[UNPACK]), "plain/d/"),
        (&app, "plain", &Step::Archive(&[UNPACK, ("content-md5", "AAAAAAAAAAAAAAAAAAAAAA==")]), "BadDigest"),
        (&app, "plain", &put("//dir/sub/new", &[]), "plain/dir/sub/new"),
        (
            &app,
            "plain",
            &Step::Raw("GET", "", &[("list-type", "2"), ("metadata", "true")], &[], b""),
            "GetObjectTagging",
        ),
        (
            &app,
            "plain",
            &Step::Raw("GET", "", &[("events", "s3:*"), ("delimiter", "/")], &[], b""),
            "listening",
        ),
        (
            &app,
            "plain",
            &Step::Raw("PUT", "", &[], &[("x-amz-holdfast-minio-defaults", "none")], b""),
            "defaults",
        ),
        (&root, "plain", &put("//doc", &[("x-amz-replication-status", "REPLICA")]), "leading slash"),
        (&root, "plain", &Step::Raw("DELETE", "//", &[], &[("if-match", "\"0\"")], b""), "Error"),
    ] {
        let before = root.state(bucket);
        let said = store.take(step, bucket).expect_err(refusal);
        assert!(said.contains(refusal) && !said.contains("dir/sub/b"), "{refusal}: {said}");
        assert_eq!(root.state(bucket), before, "{refusal}");
    }

    // More versions of one key than one commit takes, and keys around it.
    (0..300).for_each(|_| root.client.put("/plain/dir/a", b""));
    assert_eq!(root.take(&Step::Raw("DELETE", "/dir", &[], &[FORCE], b""), "plain"), Ok(String::new()));
    let left = root.client.request("GET", "/plain", &[("versions", "")], b"").elements("Key");
    assert_eq!(left, ["contract", "dirt", "doc", "doc", "doc2"]);
}

#[test]
fn a_listing_hides_no_tags_from_a_clean_up_and_stops_no_backup() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = holdfast_as_minio(&dir.path().join("data"), &[]);
    let Some(root) = Store::new(&server.s3) else { return };
    root.fill("box");
    for (user, actions, status, shows_tags) in [
        ("editor", "Get Put Delete", 200, true),
        ("reader", "Get", 200, false),
        ("backup", "Put Delete", 200, false),
        ("cleaner", "Delete", 403, false),
    ] {
        let actions =
            Vec::from_iter(actions.split(' ').map(|verb| format!(r#""s3:{verb}Object""#))).join(",");
        let allow = format!(
            r#"{{"Effect":"Allow","Action":["s3:ListBucket",{actions}],"Resource":["arn:aws:s3:::*"]}}"#
        );
        add_user(&root.mc, user, &allow);
        let client = Client::with_keys(&server.s3, user, &format!("{user}-secret"));
        let listing = client.request("GET", "/box", &[("list-type", "2"), ("metadata", "true")], b"");
        assert_eq!(
            (listing.status, !listing.elements("UserTags").is_empty()),
            (status, shows_tags),
            "{user}"
        );
    }
}

#[test]
fn a_deny_with_a_wildcard_holds_for_admin_calls() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = holdfast_as_minio(&dir.path().join("data"), &[]);
    let Some(root) = Store::new(&server.s3) else { return };
    let statements = r#"{"Effect":"Allow","Action":["admin:*"]},{"Effect":"Deny","Action":["admin:*User"]}"#;
    add_user(&root.mc, "deputy", statements);
    let deputy = Mc::new(&server.s3, ("deputy", "deputy-secret")).expect("mc");
    deputy.run("mc admin user list s && ! mc admin user add s other other-secret");
}

#[test]
fn mc_shows_a_buckets_usage_and_a_users_own_keys() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = holdfast_as_minio(&dir.path().join("data"), &[]);
    let Some(root) = Store::new(&server.s3) else { return };
    root.mc.run("mc mb s/box; echo text | mc pipe s/box/doc; mc stat s/box | grep 'Total size: 5 B'");
    root.mc.run("mc admin user add s ann ann-secret");
    let ann = Mc::new(&server.s3, ("ann", "ann-secret")).expect("mc");
    ann.run("mc admin accesskey create s --access-key own-key --secret-key own-secret && mc admin accesskey ls s | grep own-key");

    Client::with_keys(&server.s3, "own-key", "wrong-secret").request("GET", "/box", &[], b"");
    Client::with_keys(&server.s3, "ann", "ann-secret").request("GET", "/box/-/links/docs/SECRET", &[], b"");
    assert!(server.order(&["trace", "--recent", "--user", "own-key"]).contains("SignatureDoesNotMatch"));
    let traced = server.order(&["trace", "--recent"]);
    assert!(traced.contains("-/links/") && !traced.contains("SECRET"), "{traced}");
    assert!(!crate::common::hosts::operate(&dir.path().join("data"), &["group", "members", "none"]).0);
}

#[test]
fn a_migration_from_another_product_keeps_leading_slashes() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let (source, target) =
        (Server::start(&dir.path().join("from"), &[]), holdfast_as_minio(&dir.path().join("to"), &[]));
    source.client().create_bucket("box");
    ["/box//a", "/box/a"].iter().for_each(|path| source.client().put(path, path.as_bytes()));
    run(migration(&source.s3, &["--to", &format!("http://{}", target.s3)]));
    let client = Client::with_keys(&target.s3, ACCESS_KEY, SECRET_KEY);
    ["/box//a", "/box/a"].iter().for_each(|path| assert_eq!(client.get(path), path.as_bytes()));
}

#[test]
fn a_migration_carries_event_targets_and_rules_on_request() {
    let (dir, hook) = (tempfile::tempdir().expect("a temporary directory"), Hook::start("127.0.0.1:0"));
    let url = format!("http://{}", hook.address);
    let variables = [("ENABLE", "on"), ("ENDPOINT", &url), ("AUTH_TOKEN", "the-token")];
    let variables = variables.map(|(name, value)| (format!("MINIO_NOTIFY_WEBHOOK_{name}_APP"), value));
    let Some(source) = Minio::start(&variables.each_ref().map(|(name, value)| (name.as_str(), *value)))
    else {
        return;
    };
    let mc = Mc::new(&source.s3, ROOT).expect("mc");
    mc.run("mc mb s/box && echo text | mc pipe s/box/old && mc event add s/box arn:minio:sqs::APP:webhook");
    let server = Server::start(&dir.path().join("data"), &[]);
    let options =
        ["--to", &format!("http://{}", server.s3), "--data", &server.data.display().to_string(), "--events"];
    run(migration(&source.s3, &options));
    // MinIO has reported the reads of the migration.
    drop(source);
    hook.taken.lock().expect("a lock").clear();
    server.client().put("/box/new", b"text");
    eventually("the event arrives", || !hook.events().is_empty());
    let (token, event) = hook.taken.lock().expect("a lock")[0].clone();
    assert_eq!((token.as_str(), event["Key"].as_str()), ("Bearer the-token", Some("box/new")));
}

#[test]
fn listeners_and_traces_end_with_their_key_and_do_not_delay_a_stop() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = holdfast_as_minio(&dir.path().join("data"), &[]);
    let Some(root) = Store::new(&server.s3) else { return };
    root.fill("box");
    root.mc.run("mc admin user add s boss boss-secret; mc admin policy attach s consoleAdmin --user boss");
    let boss = Client::with_keys(&server.s3, "boss", "boss-secret");
    let listen = |client: &Client| {
        client.request("GET", "/box", &[("events", "s3:ObjectCreated:*"), ("ping", "1")], b"")
    };
    let trace = Mc::new(&server.s3, ("boss", "boss-secret")).expect("mc");
    let mut tracing =
        trace.shell("exec mc admin trace s -v").stdout(Stdio::piped()).spawn().expect("mc starts");
    let mut lines = BufReader::new(tracing.stdout.take().expect("a pipe")).lines().map_while(Result::ok);
    std::thread::scope(|scope| {
        let (of_boss, traced) =
            (scope.spawn(|| listen(&boss)), scope.spawn(|| lines.any(|line| line.contains("PUT /box/new"))));
        eventually("mc shows the request", || {
            root.client.put("/box/new", b"text");
            traced.is_finished()
        });
        assert!(traced.join().expect("it ends"));
        assert!(!of_boss.is_finished());
        root.mc.run("mc admin user disable s boss");
        assert!([200, 403].contains(&of_boss.join().expect("the response ends").status));
    });
    lines.for_each(drop);
    tracing.wait().expect("mc ends");

    let mut watching =
        root.mc.shell("exec mc watch s/box").stdout(Stdio::piped()).spawn().expect("mc starts");
    let mut lines = BufReader::new(watching.stdout.take().expect("a pipe")).lines().map_while(Result::ok);
    std::thread::scope(|scope| {
        let heard =
            scope.spawn(|| lines.any(|line| line.contains("ObjectRemoved") && line.contains("box/gone")));
        eventually("mc shows the event", || {
            root.client.delete("/box/gone");
            heard.is_finished()
        });
        assert!(heard.join().expect("it ends"));
    });
    assert_eq!(server.stop(), Some(0));
    assert!(!crate::common::log_of(&dir.path().join("data")).contains("shutdown timed out"));
    drop(watching.kill().and_then(|()| watching.wait()));
}

#[test]
fn minio_py_administers_listens_and_unpacks() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start(&dir.path().join("data"), &[]);
    let mut python = Command::new("python3");
    python.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/minio_sdk.py"));
    python.args([&server.s3, ACCESS_KEY, SECRET_KEY]).envs(libraries());
    run(python);
}

/// Whether a browser may upload from `origin`, whether `/key` is `key`, and whether new objects are encrypted.
fn defaults_of(server: &Server, bucket: &str, origin: &str) -> [bool; 3] {
    let client = Client::with_keys(&server.s3, ACCESS_KEY, SECRET_KEY);
    let head = format!(
        "OPTIONS /{bucket}/k HTTP/1.1\r\nhost: localhost\r\norigin: {origin}\r\naccess-control-request-method: PUT\r\nconnection: close\r\n\r\n"
    );
    let preflight = exchange(&server.s3, head.as_bytes(), b"", false).expect("a response");
    let stored = client.request("PUT", &format!("/{bucket}//probe"), &[], b"text");
    let trims = client.request("HEAD", &format!("/{bucket}/probe"), &[], b"").status == 200;
    client.delete(&format!("/{bucket}//probe"));
    [preflight.status == 200, trims, stored.headers.contains_key("x-amz-server-side-encryption")]
}

#[test]
fn only_buckets_that_are_created_in_minios_way_get_its_defaults() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let data = dir.path().join("data");
    let server = holdfast_as_minio(&data, &[]);
    server.order(&["bucket", "create", "older"]);
    server.kill();
    std::fs::create_dir(data.join("avatars")).expect("a directory");
    let variables = [("MINIO_KMS_AUTO_ENCRYPTION", "on"), ("HOLDFAST_LIFECYCLE_DAY", "1")];
    let server = holdfast_as_minio(&data, &variables);
    let client = Client::with_keys(&server.s3, ACCESS_KEY, SECRET_KEY);
    client.create_bucket("newer");
    assert_eq!(client.request("GET", "/", &[], b"").elements("Name"), ["avatars", "newer", "older"]);
    for (bucket, has_them) in [("older", false), ("avatars", true), ("newer", true)] {
        assert_eq!(defaults_of(&server, bucket, "https://app.example.org"), [has_them; 3], "{bucket}");
        assert_eq!(client.request("POST", &format!("/{bucket}/big"), &[("uploads", "")], b"").status, 200);
    }
    let uploads = |bucket: &str| {
        client.request("GET", &format!("/{bucket}"), &[("uploads", "")], b"").elements("UploadId").len()
    };
    eventually("the uploads expire", || uploads("avatars") + uploads("newer") == 0);
    assert_eq!(uploads("older"), 1);

    client.put("/older//slash", b"text");
    let (succeeded, said) =
        crate::common::hosts::operate(&data, &["bucket", "minio-defaults", "older", "on"]);
    assert!(!succeeded && said.contains("begin with a slash"), "{said}");
    server.order(&["bucket", "minio-defaults", "newer", "off"]);
    assert_eq!(defaults_of(&server, "newer", "https://app.example.org"), [false; 3]);
    server.order(&["bucket", "delete", "avatars"]);
    server.kill();
    assert!(!holdfast_as_minio(&data, &variables).order(&["bucket", "list"]).contains("avatars"));
}

#[test]
fn an_encrypting_minio_migrates_with_its_settings_and_without_false_alarms() {
    let variables = [KMS_KEY, ("MINIO_KMS_AUTO_ENCRYPTION", "on")];
    let (Some(minio), dir) = (Minio::start(&variables), tempfile::tempdir().expect("a temporary directory"))
    else {
        return;
    };
    let (Some(source), server) = (Store::new(&minio.s3), Server::start(&dir.path().join("data"), &[])) else {
        return;
    };
    source.mc.run("mc admin config set s api cors_allow_origin=https://app.example.org; mc mb s/auto s/sse-s3; mc encrypt set sse-s3 s/sse-s3");
    let files = [("folder/", ""), ("empty", ""), ("a", "first"), ("b", "second")];
    for bucket in ["auto", "sse-s3"] {
        files
            .iter()
            .for_each(|(key, content)| source.client.put(&format!("/{bucket}/{key}"), content.as_bytes()));
    }
    source.mc.run("mc mb s/uploading");
    let upload = source
        .client
        .request("POST", "/uploading/big", &[("uploads", "")], b"")
        .elements("UploadId")
        .remove(0);
    let checked = migration(&minio.s3, &["--check"]).output().expect("it runs");
    let said = String::from_utf8_lossy(&[checked.stdout, checked.stderr].concat()).into_owned();
    let reported = Vec::from_iter(said.lines().filter(|line| line.contains("that of big")));
    assert!(!reported.is_empty() && reported.iter().all(|line| line.contains("uploading")), "{said}");
    source.client.request("DELETE", "/uploading/big", &[("uploadId", &upload)], b"");
    let to = format!("http://{}", server.s3);
    for options in [&["--check"][..], &["--to", &to], &["--to", &to], &["--to", &to, "--verify"]] {
        let said = run(migration(&minio.s3, options));
        assert!(said.contains("the ETags change") && !said.contains("auto/a"), "{options:?}: {said}");
        assert!(options != ["--check"] || said.contains("CORS from https://app.example.org"), "{said}");
    }
    for bucket in ["auto", "sse-s3"] {
        files.iter().for_each(|(key, content)| {
            assert_eq!(server.client().get(&format!("/{bucket}/{key}")), content.as_bytes())
        });
        assert_eq!(defaults_of(&server, bucket, "https://app.example.org"), [true; 3]);
        assert!(!defaults_of(&server, bucket, "https://other.example.org")[0]);
    }
}
