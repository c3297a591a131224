//! The backup in operation: healing in both directions, an absent target, paused jobs, and retention.

use crate::common::{
    ACCESS_KEY, SECRET_KEY, Server,
    backup::{self, Offsite},
    eventually, files,
    hook::Hook,
    hosts::operate,
    marker::{MARKER, found, marked},
    noise,
};
use serde_json::Value;
use std::{
    collections::BTreeSet,
    fs,
    os::unix::fs::FileExt,
    path::Path,
    process::Command,
    time::{Duration, Instant},
};

const THREE_DISKS: [&str; 4] = ["--ec", "2+1", "--devices", "3"];
const LARGE: usize = 1_000_000;

/// Large enough not to be stored in the metadata.
const SMALL: usize = 100_000;

fn shipped_bytes(status: &Value) -> usize {
    status["shipped_bytes"].as_u64().expect("a number") as usize
}

/// Damages one pack at the target and deletes another. The verification finds both, and has them uploaded again.
fn heal_the_target(server: &Server, target: &Path) {
    eventually("the first verification has ended", || backup::status(server)["verification"]["ok"] == true);
    let packs = backup::packs(target);
    backup::flip(&packs[0]);
    fs::remove_file(&packs[1]).expect("a removal");
    let (succeeded, status) = backup::attempt(server, &["verify", "--all"]);
    let faults = &status["verification"];
    assert!(!succeeded && faults["packs_missing"] == 1 && faults["packs_damaged"] == 1, "{status:#}");
    eventually("the packs are uploaded again", || backup::status(server)["queued_packs"] == 0);
    let clean = &backup::order(server, &["verify", "--all"])["verification"];
    assert!(clean["ok"] == true && clean["packs_read"] == packs.len(), "{clean:#}");
}

/// Damages both data shards of the marked object, where the parity covers one.
fn damage_the_disks(data: &Path) {
    let mut damaged = 0;
    for device in 0..3 {
        let segments = found(&data.join(format!("devices/dev-{device}")));
        for path in &segments {
            let bytes = fs::read(path).expect("a segment");
            let file = fs::OpenOptions::new().write(true).open(path).expect("a segment");
            for at in memchr::memmem::find_iter(&bytes, MARKER) {
                file.write_all_at(b"damage", at as u64).expect("a write");
            }
        }
        damaged += usize::from(!segments.is_empty());
    }
    assert!(damaged >= 2, "the object was found on {damaged} disks");
}

#[test]
fn the_disks_and_the_target_heal_each_other_and_an_absent_target_blocks_nothing() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [data, target, away] = ["data", "target", "away"].map(|name| dir.path().join(name));
    let server = Server::start(&data, &THREE_DISKS);
    // A merge would replace the damaged packs, and upload their data again.
    server.order(&["job", "pause", "compaction"]);
    let (client, object) = (server.client(), marked(1, LARGE));
    client.create_bucket("box");
    client.put("/box/marked", &object);
    client.put("/box/other", &noise(2, LARGE));
    assert!(shipped_bytes(&backup::enable(&server, &target, &[])) > LARGE);
    heal_the_target(&server, &target);

    damage_the_disks(&data);
    assert!(client.get("/box/marked") == object, "the damaged object reads wrongly");
    assert!(server.metric("holdfast_backup_fetched_packs_total") > 0.0);
    eventually("both shards are repaired", || {
        server.metric("holdfast_repaired_shards_total") >= 2.0
            && server.metric("holdfast_degraded_packs") == 0.0
    });

    // The restart empties the cache of fetched packs.
    assert_eq!(server.stop(), Some(0));
    fs::rename(&target, &away).expect("a move");
    let server = Server::start(&data, &THREE_DISKS);
    let client = server.client();
    assert!(client.get("/box/marked") == object, "the repaired object reads wrongly");

    let before = shipped_bytes(&backup::status(&server));
    client.put("/box/new", &noise(3, SMALL));
    client.put("/box/second-copy", &noise(2, LARGE));
    let warning = backup::reported_within(holdfast_e2e::promised(30), &server, "backup_failing");
    assert!(warning.contains("is the disk mounted?"), "{warning}");
    client.put("/box/newer", &noise(4, SMALL));
    assert!(!target.exists(), "the backup wrote where its disk is not mounted");
    assert_eq!(shipped_bytes(&backup::status(&server)), before);

    fs::rename(&away, &target).expect("a move");
    let shipped = shipped_bytes(&backup::wait(&server)) - before;
    assert!(
        (2 * SMALL..3 * SMALL).contains(&shipped),
        "two small objects and a copy shipped {shipped} bytes"
    );
    let drill = Offsite::of(&server, &target).recover(&dir.path().join("drill"), &["--drill", "--read-all"]);
    assert!(drill.contains("Objects:  5 ("), "{drill}");
}

#[test]
fn a_lost_metadata_archive_is_written_again_and_is_no_lost_data() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [data, target] = ["data", "target"].map(|name| dir.path().join(name));
    let status = |server: &Server| -> Value {
        serde_json::from_str(&operate(&server.data, &["status", "--json"]).1).unwrap_or_default()
    };
    let until_archived = |server: &Server| {
        let now_ms = backup::status(server)["now_ms"].as_u64();
        eventually("the metadata is archived", || status(server)["archived_until_ms"].as_u64() > now_ms);
    };
    let server = Server::start(&data, &THREE_DISKS);
    server.client().create_bucket("box");
    server.client().put("/box/kept", &noise(1, SMALL));
    backup::enable(&server, &target, &[]);
    until_archived(&server);
    assert_eq!(server.stop(), Some(0));

    for device in ["devices/dev-1", "devices/dev-2"] {
        fs::remove_dir_all(data.join(device)).expect("a removal");
    }
    let server = Server::start(&data, &[&THREE_DISKS[..], &["--accept-lost"]].concat());
    eventually("the loss is noticed", || server.log().contains("part of the metadata archive is lost"));
    eventually("the object heals, and nothing counts as lost", || {
        server.metric("holdfast_repaired_shards_total") >= 2.0
            && status(&server)["health"]["level"].as_str().is_some_and(|level| level != "critical")
    });
    assert!(!server.order(&["object", "damaged", "--json"]).contains(".archive"));
    until_archived(&server);
    server.kill();

    fs::remove_dir_all(data.join("meta")).expect("a removal");
    let mut recover = Command::new(crate::common::holdfast());
    let output = recover.args(["recover", "--from-devices", "--data"]).arg(&data).output().expect("it runs");
    assert!(output.status.success(), "{output:?}");
    let server = Server::start(&data, &THREE_DISKS);
    assert!(server.client().get("/box/kept") == noise(1, SMALL), "the recovered object reads wrongly");
}

#[test]
fn a_reverted_host_needs_a_decision_and_leaves_another_clusters_backup_alone() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [data, saved, target, own, foreign] =
        ["data", "saved", "target", "own", "foreign"].map(|name| dir.path().join(name));
    let server = Server::start(&data, &THREE_DISKS);
    server.client().create_bucket("box");
    backup::enable(&server, &target, &[]);
    assert_eq!(server.stop(), Some(0));
    assert!(Command::new("cp").arg("-a").args([&data, &saved]).status().expect("cp runs").success());

    // The abandoned history reaches a higher log index than the reverted host will.
    let server = Server::start(&data, &THREE_DISKS);
    let client = server.client();
    (0..200).for_each(|n| client.put(&format!("/box/abandoned-{n}"), b"small"));
    backup::wait(&server);
    server.kill();
    fs::remove_dir_all(&data).expect("a removal");
    fs::rename(&saved, &data).expect("a move");
    let server = Server::start(&data, &THREE_DISKS);
    server.client().put("/box/first", &noise(1, SMALL));
    assert!(backup::until_reported(&server, "backup_diverged").contains("reverted to a snapshot"));
    assert!(!operate(&data, &["backup", "wait"]).0, "a change was confirmed");
    let (enabled, text) = operate(&data, &["backup", "enable", "--dir", &target.display().to_string()]);
    assert!(!enabled && text.contains("backup disable"), "{text}");
    let drill = Offsite::of(&server, &target).recover(&dir.path().join("drill"), &["--drill"]);
    assert!(drill.contains("Objects:  200 ("), "{drill}");

    // The operator decides for this site's state.
    server.order(&["backup", "disable"]);
    backup::enable(&server, &target, &[]);
    let drill = Offsite::of(&server, &target).recover(&dir.path().join("drill"), &["--drill"]);
    assert!(drill.contains("Objects:  1 ("), "{drill}");

    // Another cluster's disk is mounted in place of the target.
    let other = Server::start(&dir.path().join("other"), &THREE_DISKS);
    backup::enable(&other, &foreign, &[]);
    other.kill();
    let before = BTreeSet::from_iter(files(&foreign));
    assert_eq!(server.stop(), Some(0));
    let mount = |from: &Path, away: &Path| {
        fs::rename(&target, away).and_then(|()| fs::rename(from, &target)).expect("two moves");
    };
    mount(&foreign, &own);
    let server = Server::start(&data, &THREE_DISKS);
    eventually("the other cluster's backup is reported", || {
        backup::status(&server)["problem"]["text"]
            .as_str()
            .is_some_and(|text| text.contains("another cluster"))
    });
    server.client().put("/box/second", &noise(2, SMALL));
    mount(&own, &foreign);
    // A pack may arrive there before the leader has noticed the exchange.
    let mut after = BTreeSet::from_iter(files(&foreign));
    after.retain(|path| before.contains(path) || !path.starts_with(foreign.join("packs")));
    assert_eq!(after, before);

    // A stray marker stops neither the backup nor a restore.
    fs::write(target.join("generations/ffffffff-0000000000000000"), b"stray").expect("a write");
    backup::wait(&server);
    let offsite = Offsite::of(&server, &target);
    server.kill();
    let restored = offsite.recover(&dir.path().join("restored"), &["--force"]);
    assert!(restored.contains("Objects:  2 ("), "{restored}");
}

#[test]
fn the_remote_cannot_be_deleted_and_events_wait_after_a_restore() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [far, old] = ["far", "old"].map(|name| Server::start(&dir.path().join(name), &THREE_DISKS));
    far.client().create_bucket("offsite");
    let (url, hook) = (format!("http://{}", far.s3), Hook::start("127.0.0.1:0"));
    old.order(&[
        "remote",
        "create",
        "far",
        "--url",
        &url,
        "--access-key",
        ACCESS_KEY,
        "--secret-key",
        SECRET_KEY,
    ]);
    old.order(&["webhook", "create", "hook", &format!("http://{}", hook.address)]);
    let client = old.client();
    client.create_bucket("box");
    client.put("/box/old", &noise(1, SMALL));
    let rule = b"<NotificationConfiguration><QueueConfiguration><Id>all</Id>\
        <Queue>arn:aws:sqs:us-east-1:000000000000:hook</Queue><Event>s3:ObjectCreated:*</Event>\
        </QueueConfiguration></NotificationConfiguration>";
    assert_eq!(client.request("PUT", "/box", &[("notification", "")], rule).status, 200);
    backup::order(&old, &["enable", "--remote", "far", "--bucket", "offsite", "--prefix", "site/one"]);
    backup::wait(&old);
    let (deleted, text) = operate(&old.data, &["remote", "delete", "far"]);
    assert!(!deleted && text.contains("the backup uses the remote far"), "{text}");
    let keys = ["--access-key", ACCESS_KEY, "--secret-key", SECRET_KEY];
    let elsewhere = format!("http://{}", hook.address);
    let (moved, text) =
        operate(&old.data, &[&["remote", "create", "far", "--url", &elsewhere][..], &keys].concat());
    assert!(!moved && text.contains("its URL cannot change"), "{text}");
    let offsite = Offsite::of(&old, format!("{url}/offsite/site/one"));
    old.kill();

    let data = dir.path().join("restored");
    offsite.recover(&data, &["--force"]);
    let restored = Server::start(&data, &THREE_DISKS);
    let client = restored.client();
    assert!(client.get("/box/old") == noise(1, SMALL), "the restored object reads wrongly");
    client.put("/box/new", b"new");
    // The refill and a restart give a running worker time to deliver.
    backup::until_refilled(&restored);
    assert_eq!(restored.stop(), Some(0));
    let restored = Server::start(&data, &THREE_DISKS);
    backup::until_reported(&restored, "backup_jobs_paused");
    let is_delivered = || {
        hook.taken
            .lock()
            .expect("a lock")
            .iter()
            .any(|(_, event)| event["Records"][0]["s3"]["object"]["key"] == "new")
    };
    assert!(!is_delivered(), "an event was delivered while the jobs were paused");
    assert_eq!(backup::order(&restored, &["resume-jobs"])["jobs_paused"], false);
    eventually("the event is delivered", is_delivered);
}

#[test]
fn deleted_data_leaves_the_target_after_the_retention() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [data, target, new] = ["data", "target", "restored"].map(|name| dir.path().join(name));
    let server = Server::start(&data, &[&THREE_DISKS[..], &["--gc-grace", "1s"]].concat());
    let client = server.client();
    client.create_bucket("box");
    client.put("/box/deleted", &noise(1, LARGE));
    backup::enable(&server, &target, &["--retention", "1m"]);
    let (packs, before_deletion, began) = (backup::packs(&target), backup::now(&server), Instant::now());
    assert!(!packs.is_empty());
    client.delete("/box/deleted");
    client.put("/box/kept", &noise(2, LARGE));
    eventually("the deleted object's packs leave the target", || !packs.iter().any(|pack| pack.exists()));
    assert!(began.elapsed() >= Duration::from_secs(60), "the packs left within the retention");
    backup::wait(&server);
    let offsite = Offsite::of(&server, &target);
    server.kill();

    offsite.refused(&new, &["--force", "--at", &before_deletion], "is before the oldest time in the backup");
    offsite.recover(&new, &["--force"]);
    let restored = Server::start(&new, &THREE_DISKS);
    assert_eq!(restored.client().list("box", ""), ["kept"]);
    assert!(restored.client().get("/box/kept") == noise(2, LARGE), "the kept object reads wrongly");
}
