//! Hand-overs, standbys, and the way back with the old disks.

use crate::common::{
    self, Server,
    backup::{self, Offsite},
    eventually, files, free_address,
    hosts::{Operator, operate},
    noise,
};
use std::fs;

const THREE_DISKS: [&str; 4] = ["--ec", "2+1", "--devices", "3"];
const LARGE: usize = 500_000;

#[test]
fn a_hand_over_stops_all_changes_until_it_is_cancelled_or_taken() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [data, target, away, older, new] =
        ["data", "target", "away", "older", "new"].map(|name| dir.path().join(name));
    let server = Server::start(&data, &THREE_DISKS);
    let refused = |args: &[&str], cause: &str| {
        let (succeeded, text) = operate(&data, args);
        assert!(!succeeded && text.contains(cause), "{args:?}: {text}");
    };
    refused(&["backup", "hand-over"], "writes no backup");
    server.client().create_bucket("box");
    server.client().put("/box/kept", &noise(1, LARGE));
    server.order(&["user", "create", "bob"]);
    backup::enable(&server, &target, &[]);
    let offsite = Offsite::of(&server, &target);
    backup::until_drilled(&server);
    assert!(common::succeeds("cp", &["-a", &offsite.url, &older.display().to_string()]));
    assert_eq!(backup::order(&server, &["hand-over"])["hand_over"]["stage"], "ready");

    server.kill();
    let server = Server::start(&data, &THREE_DISKS);
    assert!(server.client().get("/box/kept") == noise(1, LARGE), "reads continue");
    for (method, path) in [("PUT", "/box/new"), ("DELETE", "/box/kept"), ("PUT", "/other")] {
        assert_eq!(server.client().request(method, path, &[], b"").status, 503, "{method} {path}");
    }
    refused(&["user", "disable", "bob"], "handing over");
    refused(&["job", "pause", "compaction"], "handing over");
    refused(&["backup", "disable"], "--cancel");
    backup::until_reported(&server, "backup_hand_over");

    // Without the target, the site cannot know whether the other has taken over.
    fs::rename(&target, &away).expect("a move");
    refused(&["backup", "hand-over", "--cancel", "--timeout", "2s"], "still refuses changes");
    // A restore there would still report that nothing was lost.
    refused(&["backup", "disable", "--force"], "Run the command again in");
    assert_eq!(server.client().request("PUT", "/box/new", &[], b"").status, 503);
    // An older copy of the target would not show that either.
    fs::rename(&older, &target).expect("a move");
    eventually("the copy is refused", || {
        backup::status(&server)["problem"]["text"]
            .as_str()
            .is_some_and(|text| text.contains("not the one on which"))
    });
    assert_eq!(server.client().request("PUT", "/box/new", &[], b"").status, 503);
    fs::rename(&target, &older).and_then(|()| fs::rename(&away, &target)).expect("two moves");
    backup::order(&server, &["hand-over", "--cancel"]);
    server.client().put("/box/new", b"after the cancellation");
    offsite.refused(&new, &[], "seems to be running");
    assert!(!new.exists(), "the refusal comes before the replay");

    backup::order(&server, &["hand-over"]);
    backup::order(&server, &["disable", "--force"]);
    server.client().put("/box/new", b"after the forced end");
    offsite.refused(&new, &[], "seems to be running");
    backup::enable(&server, &target, &[]);

    backup::order(&server, &["hand-over"]);
    assert!(offsite.recover(&new, &[]).contains("no change was lost"));
    refused(&["backup", "hand-over", "--cancel"], "another site has taken over");
    assert_eq!(server.client().request("PUT", "/box/late", &[], b"").status, 503);
    offsite.refused(&away, &[], "seems to be running");
    let restored = Server::start(&new, &THREE_DISKS);
    restored.client().put("/box/there", b"text");
    assert_eq!(restored.client().list("box", ""), ["kept", "new", "there"]);
}

#[test]
fn a_standby_checks_the_backup_and_outlasts_a_failed_promotion() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [data, target, new, fresh, aside] =
        ["data", "target", "new", "fresh", "aside"].map(|name| dir.path().join(name));
    let server = Server::start(&data, &THREE_DISKS);
    server.order(&["job", "pause", "compaction"]);
    server.client().create_bucket("box");
    let (status, offsite) = (backup::enable(&server, &target, &[]), Offsite::of(&server, &target));
    backup::until_drilled(&server);
    let before = files(&target).len();
    let standby = offsite.follow(&new, &["--report", "west"]);
    eventually("the standby catches up", || standby.has(&status));
    offsite.refused(&new, &["--force"], "a standby runs");
    let started = common::command(&new, &THREE_DISKS).output().expect("holdfast runs");
    assert!(String::from_utf8_lossy(&started.stderr).contains("belongs to a standby"), "{started:?}");
    eventually("the standby reports", || target.join("standbys").exists() && files(&target).len() > before);
    drop(standby);

    // A start makes the leader look at the target at once.
    server.kill();
    let server = Server::start(&data, &THREE_DISKS);
    eventually("the main site shows the standby", || {
        backup::status(&server)["standbys"][0]["name"] == "west"
    });
    server.client().put("/box/file", &noise(1, LARGE));
    backup::wait(&server);
    server.kill();
    let pack = backup::packs(&target).pop().expect("a pack");
    fs::rename(&pack, &aside).expect("a move");
    let standby = offsite.follow(&new, &[]);
    eventually("the pack is missed", || {
        standby.readiness()["reason"]["message"] == "1 packs are missing from the backup"
    });
    assert_eq!(standby.metric("holdfast_standby_loads_total"), 0.0, "it continues from its state");
    drop(standby);
    offsite.refused(&new, &["--force"], "packs are missing");

    fs::rename(&aside, &pack).expect("a move");

    // A pack that vanishes after the standby has seen it is missed too.
    let standby = offsite.follow(&fresh, &[]);
    eventually("the standby is ready", || standby.readiness()["ready"] == true);
    drop(standby);
    fs::rename(&pack, &aside).expect("a move");
    offsite.refused(&fresh, &["--force"], "packs are missing");
    fs::rename(&aside, &pack).expect("a move");

    // Only the standby's state can replace the snapshot.
    for part in [&target, &target.join("copies")] {
        fs::remove_dir_all(part.join("metadata")).expect("a removal");
    }
    offsite.recover(&new, &["--force"]);
    assert!(!new.join("standby").exists());
    assert!(Server::start(&new, &THREE_DISKS).client().get("/box/file") == noise(1, LARGE));
}

#[test]
fn a_lost_cluster_comes_back_with_its_disks_after_it_has_named_its_unsaved_files() {
    const FILES: u64 = 12;
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [target, key, other, later] = ["target", "key", "other", "later"].map(|name| dir.path().join(name));
    let (operator, mut hosts) = Operator::of_three_hosts(dir.path(), "");
    let (client, first_data) = (operator.client(&hosts[0]), hosts[0].data().display().to_string());
    operator.order(&["job", "pause", "compaction"]);
    client.create_bucket("box");
    (0..FILES).for_each(|number| client.put(&format!("/box/{number}"), &noise(number, LARGE)));
    fs::create_dir(&target).expect("a directory");
    fs::copy(operator.dir.join("recovery.key"), &key).expect("a recovery key");
    let offsite = Offsite { url: target.display().to_string(), key };
    operator.order(&["backup", "enable", "--dir", &offsite.url, "--data", &first_data]);
    operator.order(&["backup", "wait"]);
    fs::rename(&target, &later).expect("a move");
    client.put("/box/unsaved", &noise(FILES, LARGE));
    client.put("/box/copied", b"text");
    hosts.iter_mut().for_each(|host| host.kill());
    fs::rename(&later, &target).expect("a move");

    offsite.recover(&other, &["--force"]);
    let server = Server::start(&other, &["--ec", "2+2", "--devices", "4"]);
    backup::until_refilled(&server);
    let there = common::Client::with_keys(&server.s3, common::ACCESS_KEY, common::SECRET_KEY);
    there.put("/box/0", &noise(FILES + 1, LARGE));
    there.create_bucket("rescued");
    there.put("/rescued/box/copied", b"text");
    backup::wait(&server);

    let come_back = |args: &[&str]| {
        let mut command = offsite.command();
        command
            .args(["--config", &hosts[0].config(), "--domain", "node", "--operator"])
            .arg(&operator.dir)
            .args(args);
        let output = command.output().expect("holdfast runs");
        (
            output.status.success(),
            String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(),
        )
    };
    for (args, cause) in [(&["--force"], "pass --keep-disks"), (&["--keep-disks"], "box/unsaved")] {
        let (succeeded, text) = come_back(args);
        assert!(!succeeded && text.contains(cause), "{text}");
    }
    assert_eq!(
        fs::read_to_string(hosts[0].data().join("unsaved-files.txt")).expect("a list"),
        "box/unsaved\n"
    );
    assert!(!hosts[0].data().join("meta.recovering").exists(), "a refusal leaves no metadata behind");
    backup::order(&server, &["hand-over"]);
    let (succeeded, text) = come_back(&["--keep-disks", "--discard-unsaved"]);
    assert!(succeeded, "{text}");
    server.kill();
    for host in &hosts {
        let (config, metrics) =
            (fs::read_to_string(host.config()).expect("a file"), format!("metrics = '{}'", free_address()));
        fs::write(host.config(), config.replace("metrics = '127.0.0.1:0'", &metrics)).expect("a write");
    }
    let [first, others @ ..] = &mut hosts;
    first.start(&[]);
    operator.until_shown("the advice for the absent hosts", &["status"], |status| {
        status.to_string().contains("join with its old name")
    });
    for host in others {
        fs::remove_dir_all(host.data().join("meta"))
            .and_then(|()| fs::remove_file(host.data().join("identity.toml")))
            .expect("two removals");
        operator.join(host, &first.listen);
        host.until_logged("ready ");
    }
    operator.until_shown("the refill", &["backup", "status"], |status| status["refill"].is_null());
    let fetched: f64 =
        hosts.iter().map(|host| host.metric("holdfast_backup_fetched_bytes_total").expect("a metric")).sum();
    assert!(
        (LARGE as f64..2.0 * LARGE as f64).contains(&fetched),
        "one file has changed, and {fetched} bytes were downloaded"
    );

    fs::rename(&target, &later).expect("a move");
    let client = common::Client::with_keys(&hosts[1].s3, common::ACCESS_KEY, common::SECRET_KEY);
    assert_eq!(client.list("box", "").len(), FILES as usize);
    for number in 0..FILES {
        let seed = if number == 0 { FILES + 1 } else { number };
        assert!(client.get(&format!("/box/{number}")) == noise(seed, LARGE), "file {number} is wrong");
    }
}

mod long {
    use super::*;
    use std::{thread, time::Duration};

    #[test]
    fn after_a_forced_end_without_the_target_no_restore_claims_to_be_whole() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let [data, target, away, new] = ["data", "target", "away", "new"].map(|name| dir.path().join(name));
        let server = Server::start(&data, &THREE_DISKS);
        server.client().create_bucket("box");
        backup::enable(&server, &target, &[]);
        let offsite = Offsite::of(&server, &target);
        backup::order(&server, &["hand-over"]);
        fs::rename(&target, &away).expect("a move");
        while let (false, text) = operate(&data, &["backup", "disable", "--force"]) {
            assert!(text.contains("Run the command again in"), "{text}");
            thread::park_timeout(Duration::from_secs(1));
        }
        server.client().put("/box/lost", b"text");
        fs::rename(&away, &target).expect("a move");
        let restored = offsite.recover(&new, &["--force"]);
        assert!(
            restored.contains("Changes are lost only if") && !restored.contains("no change was lost"),
            "{restored}"
        );
    }
}
