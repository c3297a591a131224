//! Files, folders and buckets come back from the backup into the running site.

use crate::common::{
    Client, Server, backup, eventually, hosts::operate, noise, put_in_parts, workspace_root,
};
use sha2::{Digest, Sha256};
use std::fs;

const OPTIONS: [&str; 6] = ["--ec", "2+1", "--devices", "3", "--gc-grace", "1s"];
const SIZE: usize = 100_000;

fn keep_versions(client: &Client, bucket: &str) {
    let xml = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    client.create_bucket(bucket);
    assert_eq!(client.request("PUT", &format!("/{bucket}"), &[("versioning", "")], xml).status, 200);
}

fn versions(client: &Client, bucket: &str, prefix: &str) -> Vec<(String, String)> {
    let page = client.request("GET", &format!("/{bucket}"), &[("prefix", prefix), ("versions", "")], b"");
    assert_eq!(page.status, 200);
    page.elements("Key").into_iter().zip(page.elements("VersionId")).collect()
}

/// All that S3 shows of each version below a prefix, except its ID.
fn describe(client: &Client, bucket: &str, prefix: &str) -> Vec<String> {
    let show = |(key, id): (String, String)| {
        let mut answer = client.request("GET", &format!("/{bucket}/{key}"), &[("versionId", &id)], b"");
        answer.headers.retain(|name, _| {
            ![
                "date",
                "x-amz-request-id",
                "x-amz-id-2",
                "x-amz-version-id",
                "content-length",
                "x-amz-holdfast-import",
            ]
            .contains(&name.as_str())
        });
        let content = (answer.status == 200).then(|| Sha256::digest(&answer.body));
        format!("{} {content:?} {:?}", &key[prefix.len()..], answer.headers)
    };
    versions(client, bucket, prefix).into_iter().map(show).collect()
}

/// Deletes permanently, and waits until the cluster has only so many packs.
fn purge(server: &Server, bucket: &str, prefix: &str, packs: u64) {
    for (key, id) in versions(&server.client(), bucket, prefix) {
        assert_eq!(
            server.client().request("DELETE", &format!("/{bucket}/{key}"), &[("versionId", &id)], b"").status,
            204
        );
    }
    eventually("the data is collected", || {
        backup::order(server, &["verify"])["verification"]["packs"] == packs
    });
}

#[test]
fn the_printed_times_select_the_states_that_they_name() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start(&dir.path().join("data"), &OPTIONS);
    server.client().create_bucket("docs");
    backup::enable(&server, &dir.path().join("target"), &[]);
    let list_at = |text: &str, label: &str| {
        let time = text.split_once(label).and_then(|(_, rest)| rest.split_whitespace().next());
        server.order(&["backup", "ls", "docs", "--at", time.expect("a time")])
    };
    server.client().put("/docs/newest", b"new");
    let listing = list_at(&server.order(&["backup", "wait"]), "recovery point is");
    assert!(listing.contains("newest"), "{listing}");
    assert_eq!(list_at(&listing, "the backup at"), listing);
    assert!(!list_at(&server.order(&["backup", "status"]), "earliest time").contains("newest"));
}

#[test]
fn a_purged_folder_comes_back_with_its_versions_and_nothing_is_overwritten() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let server = Server::start(&dir.path().join("data"), &OPTIONS);
    backup::add_partition(&server, 0);
    let client = server.client();
    keep_versions(&client, "docs");
    client.put("/docs/plans-other", &noise(1, 3_000_000));
    let described =
        [("content-type", "text/x-plan"), ("x-amz-meta-colour", "blue"), ("x-amz-tagging", "a=b")];
    for (seed, size) in [(2, SIZE), (3, 0), (4, 10)] {
        assert_eq!(
            client.with_headers("PUT", "/docs/plans/a.txt", &described, &noise(seed, size)).status,
            200
        );
        let encrypted = [("x-amz-server-side-encryption", "AES256")];
        assert_eq!(
            client.with_headers("PUT", "/docs/plans/deep/secret", &encrypted, &noise(seed, size)).status,
            200
        );
    }
    put_in_parts(&client, "/docs/plans/parts", &[], &[noise(5, 5 << 20), noise(6, 100)]);
    client.put("/docs/plans/deleted", &noise(7, SIZE));
    client.delete("/docs/plans/deleted");
    backup::enable(&server, &dir.path().join("target"), &[]);
    let (original, then) = (describe(&client, "docs", "plans/"), backup::now(&server));
    purge(&server, "docs", "plans/", 1);
    backup::wait(&server);

    let manual =
        fs::read_to_string(workspace_root().join("docs/operations/restore-files.md")).expect("the manual");
    let commands =
        manual.lines().filter_map(|line| Some(line.strip_prefix("holdfast ")?.replace("2d", &then)));
    let said = Vec::from_iter(commands.map(|line| server.order(&Vec::from_iter(line.split(' ')))));
    assert!(
        said[0].contains("docs/") && said[1].contains("deep/") && said[2].contains("done: 4 of 4 files"),
        "{said:#?}"
    );
    assert_eq!(describe(&client, "docs", "plans/"), original);
    let fetched = backup::order(&server, &["restores"])[0]["fetched_bytes"].as_u64().expect("a number");
    assert!((5_000_000..7_000_000).contains(&fetched), "{fetched}");
    let audited = server.order(&["audit", "list", "--json"]);
    assert!(
        ["backup.browse", "restore.create", "restore.end"].iter().all(|action| audited.contains(action)),
        "{audited}"
    );

    let restore = |args: &[&str]| backup::attempt(&server, &[&["restore", "--at", &then], args].concat());
    client.put("/docs/plans/a.txt", b"edited");
    let (_, beside) = restore(&["docs/plans"]);
    assert_eq!(describe(&client, "docs", beside["to_path"].as_str().expect("a path")), original);
    assert!(beside["notes"].to_string().contains("the files get a new one"), "{beside:#}");
    let to = format!("docs/{}", beside["to_path"].as_str().expect("a path"));
    assert_eq!(restore(&["docs/plans", "--to", &to]).1["versions"], 0, "a repetition writes nothing");
    let (succeeded, job) = restore(&["docs/plans", "--to", "docs/plans"]);
    assert!(!succeeded && job["files_failed"] == 1 && job["failures"][0]["path"] == "plans/a.txt", "{job:#}");
    assert_eq!(client.get("/docs/plans/a.txt"), b"edited");
    assert_eq!(restore(&["docs/plans/a.txt", "--overwrite"]).1["versions"], 1);
    assert_eq!(
        (client.get("/docs/plans/a.txt"), versions(&client, "docs", "plans/a.txt").len()),
        (noise(4, 10), 5)
    );
    let (_, whole) = restore(&["docs"]);
    assert_eq!(describe(&client, whole["to_bucket"].as_str().expect("a name"), "plans/"), original);

    for path in ["docs/plans", "docs"] {
        let (succeeded, said) = operate(&server.data, &["backup", "restore", "--at", &then, path]);
        assert!(!succeeded && said.contains("exists, and other people"), "{said}");
    }

    // The same bytes under another key are another file, and so is a later state of a restored one.
    client.put("/docs/plans/deep/secret", &noise(4, 10));
    assert_eq!(restore(&["docs/plans/deep", "--overwrite"]).1["versions"], 1);
    client.put("/docs/plans-other", b"later");
    client.put("/docs/plans", b"");
    backup::wait(&server);
    assert!(
        !backup::attempt(
            &server,
            &["restore", "docs/plans-other", "--to", whole["to_bucket"].as_str().expect("a name")]
        )
        .0
    );
    assert_eq!(backup::order(&server, &["restore", "docs/plans", "--to", "elsewhere"])["files"], 4);

    // A file and a folder never get one name.
    assert_eq!(restore(&["docs/plans/a.txt", "--to", "elsewhere/deep"]).1["to_path"], "deep/a.txt");
    assert_eq!(restore(&["docs/plans/deep", "--to", "elsewhere/a.txt"]).1["files_failed"], 1);
    client.put("/elsewhere/new/secret/inner", b"");
    assert_eq!(restore(&["docs/plans/deep", "--to", "elsewhere/new", "--overwrite"]).1["files_failed"], 1);

    let lock =
        b"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>\
        <Mode>COMPLIANCE</Mode><Days>9</Days></DefaultRetention></Rule></ObjectLockConfiguration>";
    assert_eq!(client.request("PUT", "/elsewhere", &[("object-lock", "")], lock).status, 200);
    assert!(restore(&["docs/plans/a.txt", "--to", "elsewhere/locked"]).0);
    assert_eq!(
        client.request("HEAD", "/elsewhere/locked", &[], b"").headers["x-amz-object-lock-mode"],
        "COMPLIANCE"
    );

    let policy = br#"{"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "NotResource": "arn:aws:s3:::docs/plans/*"}]}"#;
    let rule = b"<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><Expiration><Days>9</Days></Expiration></Rule>\
        </LifecycleConfiguration>";
    for (setting, document) in [("policy", &policy[..]), ("lifecycle", rule)] {
        assert!(client.request("PUT", "/docs", &[(setting, "")], document).status < 300, "{setting}");
        let (succeeded, said) = operate(&server.data, &["backup", "restore", "docs/plans/"]);
        assert!(!succeeded && said.contains(setting), "{said}");
    }

    client.create_bucket("plain");
    for (args, cause) in [
        ("docs/plan", "has no file or folder"),
        ("nothing", "has no bucket"),
        (".archive", "has no bucket"),
        ("docs/plans --to .archive", "cannot create"),
        ("docs/plans --to docs/../up", "BUCKET/FOLDER"),
        ("docs/plans --to plain --overwrite", "enable versioning"),
    ] {
        let (succeeded, said) = operate(
            &server.data,
            &Vec::from_iter(["backup", "restore", "--at", &then].into_iter().chain(args.split(' '))),
        );
        assert!(!succeeded && said.contains(cause), "{args}: {said}");
    }
}

#[test]
fn a_restore_outlasts_a_quota_and_a_restart_and_names_a_damaged_file() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [data, target] = ["data", "target"].map(|name| dir.path().join(name));
    let server = Server::start(&data, &OPTIONS);
    server.client().create_bucket("box");
    (0..10).for_each(|n| server.client().put(&format!("/box/{n}"), &noise(n, SIZE)));
    server.client().put("/box/large", &noise(10, 3_000_000));
    backup::enable(&server, &target, &[]);
    let then = backup::now(&server);
    purge(&server, "box", "", 0);
    backup::flip(&backup::packs(&target).pop().expect("the largest pack"));

    server.order(&["quota", "bucket", "box", "--size", "450kB"]);
    let (succeeded, job) = backup::attempt(&server, &["restore", "box", "--at", &then]);
    assert!(
        !succeeded && job["state"] == "stopped" && job["problem"].to_string().contains("quota"),
        "{job:#}"
    );
    server.kill();
    let server = Server::start(&data, &OPTIONS);
    server.order(&["quota", "bucket", "box", "--size", "1GB"]);
    let (succeeded, job) = backup::attempt(&server, &["restores", "--resume", "1"]);
    assert!(
        !succeeded
            && job["state"] == "incomplete"
            && job["files_failed"] == 1
            && job["failures"][0]["path"] == "large",
        "{job:#}"
    );
    backup::until_reported(&server, "backup_history_lost");
    assert!((0..10).all(|n| server.client().get(&format!("/box/{n}")) == noise(n, SIZE)));
}

#[test]
fn restores_name_the_versions_and_the_later_locks_that_they_leave_out() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [data, target, new] = ["data", "target", "new"].map(|name| dir.path().join(name));
    let server = Server::start(&data, &OPTIONS);
    let client = server.client();
    for bucket in ["/box", "/calm"] {
        assert_eq!(
            client.with_headers("PUT", bucket, &[("x-amz-bucket-object-lock-enabled", "true")], b"").status,
            200
        );
        for (key, text) in [("kept", "1"), ("kept", "2"), ("purged", "1"), ("purged", "2")] {
            client.put(&format!("{bucket}/{key}"), text.as_bytes());
        }
    }
    backup::enable(&server, &target, &[]);
    let then = backup::now(&server);
    let (_, oldest) = versions(&client, "box", "purged").pop().expect("a version");
    assert_eq!(client.request("DELETE", "/box/purged", &[("versionId", &oldest)], b"").status, 204);
    let hold = b"<LegalHold><Status>ON</Status></LegalHold>";
    assert_eq!(client.request("PUT", "/box/kept", &[("legal-hold", "")], hold).status, 200);
    backup::wait(&server);

    let restore = |to: &str| {
        backup::order(&server, &["restore", "box", "--at", &then, "--to", to])["notes"].to_string()
    };
    let said = restore("box");
    assert!(said.contains("Earlier versions of some files were left out"), "{said}");
    for _ in ["first", "repeated"] {
        assert!(!restore("fresh").contains("left out"));
    }
    assert_eq!(versions(&client, "fresh", "").len(), 4);

    let said = backup::Offsite::of(&server, &target).recover(&new, &["--drill", "--at", &then]);
    assert!(
        said.contains("objects in bucket box got a legal hold") && !said.contains("bucket calm"),
        "{said}"
    );
}
