//! A single host is restored from its backup in a directory, with everything that its users had.

use crate::client::{Web, each, ok};
use holdfast_e2e::{
    Client, Server,
    backup::{self, Offsite},
    client::exchange,
    command,
    devices::World,
    eventually, files,
    hosts::operate,
    noise,
};
use serde_json::{Value, json};
use std::{
    fs,
    path::{Path, PathBuf},
};

const ENCRYPTED: (&str, &str) = ("x-amz-server-side-encryption", "AES256");
const THREE_DISKS: [&str; 4] = ["--ec", "2+1", "--devices", "3"];
const FIVE_DISKS: [&str; 4] = ["--ec", "2+1", "--devices", "5"];

/// Large enough not to be stored in the metadata.
const SIZE: usize = 70_000;

/// Fills whole packs, which are the backup's largest and are never merged.
const LARGE: usize = 9_000_000;

/// The seeds of the objects in the bucket `plain`, before and after they are overwritten.
const ORIGINAL: u64 = 100;
const OVERWRITTEN: u64 = 200;
const OBJECTS: u64 = 6;

/// One of each kind of data. The user, the bucket and the folder in `docs` all derive from `name`.
struct Sample {
    name: &'static str,
    seed: u64,
    first_version: String,
    key: Value,
    link: String,
}

impl Sample {
    fn create(world: &World, alice: &Web, name: &'static str, seed: u64) -> Self {
        let (client, bucket) = (world.client(), format!("/{name}-bucket"));
        client.create_bucket(&bucket[1..]);
        let versioning = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
        assert_eq!(client.request("PUT", &bucket, &[("versioning", "")], versioning).status, 200);
        let first = client.request("PUT", &format!("{bucket}/report"), &[], &noise(seed, SIZE));
        client.put(&format!("{bucket}/report"), &noise(seed + 1, SIZE));
        let secret =
            client.with_headers("PUT", &format!("{bucket}/secret"), &[ENCRYPTED], &noise(seed + 2, SIZE));
        assert_eq!(secret.status, 200, "{}", secret.text());

        world.operate(&["user", "create", name, "--password-stdin"]);
        let key = world.server.as_ref().expect("it runs").order(&["key", "create", "--user", name, "--json"]);
        alice.put("docs", &format!("{name}/plan.bin"), &noise(seed + 3, SIZE));
        let deleted = format!("{name}/deleted.bin");
        alice.put("docs", &deleted, &noise(seed + 4, SIZE));
        ok(alice.json("POST", "/files/delete", json!({ "space": "docs", "paths": [deleted] })));
        let share = json!({ "space": "docs", "path": name, "user": name, "role": "viewer" });
        ok(alice.json("PUT", "/shares", share));
        let link =
            ok(alice.json("POST", "/links", json!({ "space": "docs", "path": name, "kind": "download" })));
        Self {
            name,
            seed,
            first_version: first.headers["x-amz-version-id"].clone(),
            key: serde_json::from_str(&key).expect("JSON"),
            link: link["url_path"].as_str().expect("a path").to_owned(),
        }
    }

    fn check(&self, server: &Server) {
        let (name, seed, client) = (self.name, self.seed, server.client());
        let report = format!("/{name}-bucket/report");
        let first = client.request("GET", &report, &[("versionId", &self.first_version)], b"");
        assert!(first.body == noise(seed, SIZE), "{name}: the old version, with status {}", first.status);
        assert!(client.get(&report) == noise(seed + 1, SIZE), "{name}: the current version");
        let secret = client.request("GET", &format!("/{name}-bucket/secret"), &[], b"");
        assert!(
            secret.body == noise(seed + 2, SIZE),
            "{name}: the encrypted object, with status {}",
            secret.status
        );
        assert_eq!(secret.headers[ENCRYPTED.0], ENCRYPTED.1);

        let field = |field: &str| self.key[field].as_str().expect("a text");
        let own = Client::with_keys(&server.s3, field("access_key"), field("secret_key"));
        assert_eq!(own.request("GET", "/", &[], b"").status, 200, "{name}: the user's key");
        assert_eq!(own.request("GET", &report, &[], b"").status, 403, "{name}: the key has no more rights");

        let user = Web::sign_in(web(server), name);
        // The first space is the personal one.
        let share = each(&ok(user.get("/spaces", &[])), "id").remove(1);
        let shared = user.get("/content", &[("space", &share), ("path", "plan.bin")]);
        assert!(shared.body == noise(seed + 3, SIZE), "{name}: the share, with status {}", shared.status);
        let linked = Web::stranger(web(server)).raw("GET", &format!("{}/plan.bin", self.link), b"");
        assert!(linked.body == noise(seed + 3, SIZE), "{name}: the link, with status {}", linked.status);
    }
}

fn web(server: &Server) -> &str {
    server.web.as_ref().expect("it serves the web app")
}

fn write_plain(client: &Client, seed: u64) {
    (0..OBJECTS).for_each(|n| client.put(&format!("/plain/{n}"), &noise(seed + n, SIZE)));
}

fn check_plain(client: &Client, seed: u64) {
    for n in 0..OBJECTS {
        assert!(client.get(&format!("/plain/{n}")) == noise(seed + n, SIZE), "object {n} of seed {seed}");
    }
}

fn trash(alice: &Web) -> Vec<String> {
    let mut paths = each(&ok(alice.get("/trash", &[("space", "docs")]))["items"], "path");
    paths.sort();
    paths
}

/// The audit log's entries about links.
fn audited(server: &Server) -> Vec<Value> {
    let page = server.order(&["audit", "list", "--action", "link", "--json"]);
    let page: Value = serde_json::from_str(&page).expect("JSON");
    page["entries"].as_array().expect("a list").clone()
}

fn contents(dir: &Path) -> Vec<(Vec<u8>, PathBuf)> {
    files(dir).into_iter().map(|path| (fs::read(&path).expect("a file"), path)).collect()
}

fn assert_does_not_start(data: &Path) {
    assert!(data.join("restore-unfinished").exists());
    let output = command(data, &FIVE_DISKS).output().expect("holdfast runs");
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && said.contains("has not finished"), "{said}");
}

/// Tries to restore into `data` with a wrong key, without a pack, and with damaged metadata. Undoes each fault.
fn check_refusals(offsite: &Offsite, root: &Path, data: &Path) {
    let other = Server::start(&root.join("other"), &THREE_DISKS);
    Offsite::of(&other, &offsite.url).refused(
        data,
        &["--force"],
        "the recovery key does not open this backup",
    );
    assert!(files(data).is_empty());
    other.kill();

    let (target, aside) = (Path::new(&offsite.url), root.join("pack"));
    let pack = backup::packs(target).pop().expect("a pack");
    fs::rename(&pack, &aside).expect("a move");
    offsite.refused(data, &["--force"], "packs are missing from the backup");
    assert_does_not_start(data);
    offsite.refused(&root.join("drill"), &["--drill"], "the drill failed");
    fs::rename(&aside, &pack).expect("a move");

    let piece = files(&target.join("metadata")).remove(0);
    let copies = [backup::second_copy(target, &piece), piece];
    copies.iter().for_each(|copy| backup::flip(copy));
    offsite.refused(data, &["--force"], "is damaged");
    assert_does_not_start(data);
    copies.iter().for_each(|copy| backup::flip(copy));
}

fn check_superseded(old: &Server) {
    assert!(backup::until_reported(old, "backup_superseded").contains("read-only"));
    let refused = old.client().request("PUT", "/plain/late", &[], b"late");
    assert!(refused.status == 503 && refused.text().contains("read-only"), "{}", refused.text());
    check_plain(&old.client(), OVERWRITTEN);
    let probe = b"GET /health/ready HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n";
    eventually("the old site is not ready", || {
        exchange(&old.metrics, probe, b"", false).is_ok_and(|answer| answer.status == 503)
    });
}

#[test]
fn a_restore_gives_everything_back_and_replaces_the_old_site() {
    let mut world = World::new();
    let root = world.dir.path().to_owned();
    let (target, data) = (root.join("target"), root.join("restored"));
    let (alice, client) = (Web::alice(&world), world.client());
    client.create_bucket("plain");
    client.put("/plain/large", &noise(1, LARGE));
    let before = Sample::create(&world, &alice, "before", 10);
    backup::enable(world.server.as_ref().expect("it runs"), &target, &[]);
    let samples = [before, Sample::create(&world, &alice, "after", 20)];
    let old = world.server.take().expect("it runs");
    write_plain(&client, ORIGINAL);
    let before_overwrite = backup::now(&old);
    write_plain(&client, OVERWRITTEN);
    // The entries of other partitions arrive a moment later.
    eventually("each link is in the audit log", || audited(&old).len() == samples.len());
    let audit_log = audited(&old);
    backup::wait(&old);
    let offsite = Offsite::of(&old, &target);
    old.kill();

    // Only a real restore writes to the target.
    let untouched = contents(&target);
    offsite.refused(&data, &[], "the old site seems to be running");
    assert!(offsite.recover(&root.join("drill"), &["--drill", "--read-all"]).contains("The drill passed."));
    assert!(files(&root.join("drill")).is_empty(), "the drill left files behind");
    check_refusals(&offsite, &root, &data);
    offsite.recover(&root.join("copy"), &["--copy", "--at", &before_overwrite]);
    let copy = Server::start(&root.join("copy"), &THREE_DISKS);
    check_plain(&copy.client(), ORIGINAL);
    assert_eq!(backup::status(&copy)["state"], "read_only");
    let (resumed, said) = operate(&copy.data, &["backup", "resume-jobs"]);
    assert!(!resumed && said.contains("this site is a copy"), "{said}");
    assert_eq!(backup::order(&copy, &["resume-jobs", "--force"])["jobs_paused"], false);
    copy.kill();
    assert!(contents(&target) == untouched, "the target was changed");

    assert!(offsite.recover(&data, &["--force"]).contains("Restored to "));
    let restored = Server::start(&data, &FIVE_DISKS);
    assert_eq!(audited(&restored), audit_log);
    assert!(restored.order(&["audit", "list", "--action", "backup", "--json"]).contains("backup.restore"));
    samples.iter().for_each(|sample| sample.check(&restored));
    check_plain(&restored.client(), OVERWRITTEN);
    // The session is the old site's.
    let alice = Web { address: web(&restored).to_owned(), ..alice };
    assert_eq!(trash(&alice), ["after/deleted.bin", "before/deleted.bin"]);
    check_superseded(&Server::start(&world.data(), &THREE_DISKS));

    backup::until_refilled(&restored);
    restored.client().put("/plain/new", &noise(2, SIZE));
    assert_eq!(backup::wait(&restored)["state"], "following");
    restored.kill();
    offsite.recover(&root.join("next"), &["--copy"]);
    let next = Server::start(&root.join("next"), &THREE_DISKS);
    assert!(next.client().get("/plain/new") == noise(2, SIZE), "the backup went on after the restore");
    next.kill();

    // Without the new site's checkpoints, the old site's time must not pass for the newest.
    let newest = files(&target.join("checkpoints")).into_iter().max().expect("a checkpoint");
    for copy in [backup::second_copy(&target, &newest), newest] {
        fs::remove_dir_all(copy.parent().expect("a generation")).expect("a removal");
    }
    offsite.refused(&root.join("older"), &["--force"], "pass --point ");
    offsite.refused(&root.join("drill"), &["--drill"], "no readable checkpoint");

    // The refilled disks need no backup.
    fs::rename(&target, root.join("away")).expect("a move");
    let restored = Server::start(&data, &FIVE_DISKS);
    samples.iter().for_each(|sample| sample.check(&restored));
    assert!(restored.client().get("/plain/large") == noise(1, LARGE), "the large object");
}

#[test]
fn a_restored_file_does_not_enter_another_folder_of_the_same_name() {
    let world = World::new();
    let (alice, server) = (Web::alice(&world), world.server.as_ref().expect("it runs"));
    let make = |path: &str| ok(alice.json("POST", "/files/folder", json!({ "space": "docs", "path": path })));
    alice.put("docs", "private/salary", b"secret");
    make("private/empty");
    ok(alice.json("POST", "/links", json!({ "space": "docs", "path": "private/empty", "kind": "download" })));
    backup::enable(server, &world.dir.path().join("target"), &[]);
    let then = backup::now(server);
    ok(alice.json("POST", "/files/delete", json!({ "space": "docs", "paths": ["private"] })));
    for path in ["docs", "docs/private", "docs/private/salary"] {
        let (succeeded, said) =
            operate(&server.data, &["backup", "restore", "--at", &then, path, "--overwrite"]);
        assert!(!succeeded && said.contains("is in the trash with shares or links"), "{said}");
    }
    ok(alice.json("POST", "/trash/empty", json!({ "space": "docs" })));
    make("private");

    for args in [&["docs/private/salary"][..], &["docs/private", "--overwrite"]] {
        let (succeeded, said) =
            operate(&server.data, &[&["backup", "restore", "--at", &then], args].concat());
        assert!(!succeeded && said.contains("is now another folder"), "{said}");
    }
    let job = backup::order(server, &["restore", "docs/private", "--at", &then]);
    let names =
        |path: &str| each(&ok(alice.get("/files", &[("space", "docs"), ("path", path)]))["entries"], "name");
    assert_eq!(names(job["to_path"].as_str().expect("a path").trim_end_matches('/')), ["empty", "salary"]);
    assert!(names("private").is_empty());
}
