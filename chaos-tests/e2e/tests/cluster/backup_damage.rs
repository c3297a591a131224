//! A target that is damaged, emptied or full: the cluster says so, and the step that it names works.

use crate::common::{
    Server,
    backup::{self, Offsite},
    command, eventually, files,
    harness::clock::Clock,
    hosts::operate,
    mounted::Mounted,
    noise, possible,
};
use std::{
    fs,
    path::{Path, PathBuf},
};

const OPTIONS: [&str; 6] = ["--ec", "2+1", "--devices", "3", "--gc-grace", "1s"];
const SIZE: usize = 100_000;

/// A server with one object and a backup.
fn backed_up(root: &Path, target: &Path) -> Server {
    let server = Server::start(&root.join("data"), &OPTIONS);
    server.client().create_bucket("box");
    server.client().put("/box/first", &noise(1, SIZE));
    backup::enable(&server, target, &[]);
    backup::until_drilled(&server);
    server
}

fn sorted(dir: &Path) -> Vec<PathBuf> {
    let mut all = files(dir);
    all.sort();
    all
}

fn flip_both(part: &Path, object: &Path) {
    backup::flip(object);
    backup::flip(&backup::second_copy(part, object));
}

#[test]
fn each_kind_of_object_survives_the_loss_of_one_copy_and_is_repaired() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [target, drill] = ["target", "drill"].map(|name| dir.path().join(name));
    let server = backed_up(dir.path(), &target);
    server.client().put("/box/second", &noise(2, SIZE));
    backup::wait(&server);
    let offsite = Offsite::of(&server, &target);
    server.kill();
    let is_whole = || offsite.recover(&drill, &["--drill", "--read-all"]).contains("Objects:  2 (");
    let mut objects = ["keys", "generations", "metadata"].map(|kind| sorted(&target.join(kind))).concat();
    objects.extend(sorted(&target.join("checkpoints")).pop());
    objects.push(target.join("holdfast-backup"));
    for object in &objects {
        backup::flip(object);
        assert!(is_whole(), "{object:?} is damaged");
        fs::rename(object, dir.path().join("aside")).expect("a move");
        assert!(is_whole(), "{object:?} is missing");
        fs::rename(dir.path().join("aside"), object).expect("a move");
    }

    // All first copies are damaged now. After their repair they suffice, as in a backup of an older release.
    let server = Server::start(&dir.path().join("data"), &OPTIONS);
    let status = backup::order(&server, &["verify", "--all"]);
    assert!(
        status["verification"]["first_fault"].to_string().contains("repaired")
            && status["history_lost"].is_null(),
        "{status:#}"
    );
    server.kill();
    fs::remove_dir_all(target.join("copies")).expect("a removal");
    assert!(is_whole());
}

#[test]
fn a_restore_names_the_point_that_works_or_the_buckets_that_are_lost() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [target, data] = ["target", "restored"].map(|name| dir.path().join(name));
    let server = backed_up(dir.path(), &target);
    backup::add_partition(&server, 0);
    server.client().create_bucket("other");
    server.client().put("/other/kept", &noise(2, SIZE));
    backup::wait(&server);
    let part =
        fs::read_dir(target.join("partitions")).expect("partitions").flatten().next().expect("one").path();
    let earlier = sorted(&part.join("metadata"));
    server.client().put("/other/lost", &noise(3, SIZE));
    server.client().put("/box/second", &noise(4, SIZE));
    backup::wait(&server);
    let offsite = Offsite::of(&server, &target);
    server.kill();

    flip_both(
        &part,
        sorted(&part.join("metadata")).iter().find(|piece| !earlier.contains(piece)).expect("a new piece"),
    );
    let (succeeded, said) = offsite.run(&data, &["--force"]);
    assert!(!succeeded && said.contains("partition 1 lacks the changes after"), "{said}");
    let point = said.split("pass --point ").nth(1).expect("a point").trim();
    assert!(
        offsite.recover(&dir.path().join("drill"), &["--drill", "--point", point]).contains("Objects:  3 (")
    );

    earlier.iter().for_each(|piece| flip_both(&part, piece));
    offsite.refused(&data, &["--force"], "Its buckets: other");
    offsite.refused(&data, &["--force", "--accept-missing", "--keep-disks"], "may have its last copy");
    assert!(offsite.recover(&data, &["--force", "--accept-missing"]).contains("Lost: partition 1"));
    let restored = Server::start(&data, &OPTIONS);
    let client = restored.client();
    assert!(client.get("/box/second") == noise(4, SIZE));
    client.create_bucket("other");
    eventually("the empty partition takes writes", || {
        client.request("PUT", "/other/new", &[], &noise(5, SIZE)).status == 200
    });
    backup::wait(&restored);
    assert!(offsite.recover(&dir.path().join("drill"), &["--drill"]).contains("Objects:  3 ("));
}

#[test]
fn lost_history_is_a_warning_until_it_is_acknowledged() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let target = dir.path().join("target");
    let server = backed_up(dir.path(), &target);
    let pack = backup::packs(&target).remove(0);
    server.client().delete("/box/first");
    eventually("only the backup has the pack", || {
        backup::order(&server, &["verify"])["verification"]["packs"] == 0
    });
    backup::wait(&server);
    backup::flip(&pack);
    let (succeeded, status) = backup::attempt(&server, &["verify", "--all"]);
    assert!(!succeeded && status["verification"]["history_damaged"] == 1, "{status:#}");
    assert!(backup::until_reported(&server, "backup_history_lost").contains("is damaged"));
    backup::order(&server, &["acknowledge"]);
    assert!(
        backup::attempt(&server, &["verify", "--all"]).1["history_lost"].is_null(),
        "the same fault warns once"
    );

    server.kill();
    for object in files(&target).iter().filter(|path| !path.ends_with("holdfast-backup")) {
        fs::remove_file(object).expect("a removal");
    }
    let server = Server::start(&dir.path().join("data"), &OPTIONS);
    backup::wait(&server);
    assert!(
        backup::order(&server, &["verify", "--all"])["history_lost"]
            .to_string()
            .contains("deleted from the target")
    );

    files(&target.join("metadata")).iter().for_each(|piece| flip_both(&target, piece));
    assert!(!backup::attempt(&server, &["verify", "--all"]).0);
    backup::until_reported(&server, "backup_drill_failed");
}

#[test]
fn a_site_with_a_slow_clock_still_counts_as_running() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [data, target] = ["data", "target"].map(|name| dir.path().join(name));
    let (clock, mut command) = (Clock::new(dir.path(), "host").expect("a clock"), command(&data, &OPTIONS));
    clock.set(-600).expect("the clock is set");
    command.envs(clock.environment());
    let server = Server::spawn(command, &data);
    backup::enable(&server, &target, &[]);
    Offsite::of(&server, &target).refused(&dir.path().join("restored"), &[], "seems to be running");
}

/// Fills a target of 8 MiB with 5 MB that were deleted and 4 MB that are wanted. `free` gets the time before the deletion.
fn with_full_target(free: impl FnOnce(&Server, &Offsite, &str)) {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [volume, target] = ["volume", "volume/target"].map(|name| dir.path().join(name));
    fs::create_dir(&volume).expect("a directory");
    let Some(_volume) = possible("mounting a file system", Mounted::small(volume, 8)) else { return };
    let server = backed_up(dir.path(), &target);
    assert!(
        operate(&server.data, &["backup", "clear-history", "--force"]).1.contains("not reported as full")
    );
    server.client().put("/box/junk", &noise(2, 5_000_000));
    let before = backup::now(&server);
    backup::wait(&server);
    server.client().delete("/box/junk");
    eventually("only the backup has the junk", || {
        backup::order(&server, &["verify"])["verification"]["packs"] == 1
            && server.metric("holdfast_deleted_packs_total") >= 2.0
    });
    backup::wait(&server);
    server.client().put("/box/wanted", &noise(3, 4_000_000));
    eventually("the target is full", || {
        backup::status(&server)["problem"].to_string().contains("clear-history")
    });
    let offsite = Offsite::of(&server, &target);
    free(&server, &offsite, &before);
    assert!(backup::wait(&server)["history_lost"].is_null());
    assert!(offsite.recover(&dir.path().join("drill"), &["--drill", "--read-all"]).contains("Objects:  2 ("));
    offsite.refused(&dir.path().join("drill"), &["--drill", "--at", &before], "before the oldest time");
    backup::order(&server, &["verify", "--all"]);
}

#[test]
fn clearing_the_history_frees_a_full_target() {
    with_full_target(|server, _, _| {
        let (cleared, said) = operate(&server.data, &["backup", "clear-history"]);
        assert!(!cleared && said.contains("pass --force"), "{said}");
        backup::order(server, &["clear-history", "--force"]);
    });
}

#[test]
fn an_order_to_clear_a_full_disk_does_not_reach_the_next_one() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [small, good, mount] = ["small", "good", "mount"].map(|name| dir.path().join(name));
    [&small, &good].iter().for_each(|disk| fs::create_dir(disk).expect("a directory"));
    let Some(_small) = possible("mounting a file system", Mounted::small(small.clone(), 2)) else { return };
    let plug = |disk: &Path| {
        let link = dir.path().join("link");
        std::os::unix::fs::symlink(disk, &link).and_then(|()| fs::rename(&link, &mount)).expect("a link");
    };
    plug(&good);
    let server = backed_up(dir.path(), &mount.join("target"));
    let then = backup::now(&server);
    plug(&small);
    backup::enable(&server, &mount.join("target"), &["--force"]);
    server.client().put("/box/large", &noise(2, 3_000_000));
    eventually("the target is full", || {
        backup::status(&server)["problem"].to_string().contains("clear-history")
    });
    backup::order(&server, &["clear-history", "--force"]);
    server.kill();
    plug(&good);
    let server = Server::start(&dir.path().join("data"), &OPTIONS);
    backup::wait(&server);
    Offsite::of(&server, good.join("target")).recover(&dir.path().join("drill"), &["--drill", "--at", &then]);
}

mod long {
    use super::*;

    #[test]
    fn a_shorter_retention_can_be_taken_back_and_frees_a_full_target() {
        with_full_target(|server, offsite, before| {
            eventually("the history is a minute old", || {
                backup::status(server)["recovery_point_age_s"].as_u64() > Some(62)
            });
            let said = server.order(&["backup", "set", "--retention", "1m"]);
            assert!(said.contains("are deleted in") && said.contains("--retention 14d"), "{said}");
            eventually("a deletion was due", || {
                backup::status(server)["retention_hold"]["ends_in_s"].as_u64() < Some(45)
            });
            assert!(backup::order(server, &["set", "--retention", "14d"])["retention_hold"].is_null());
            offsite.recover(&server.data.with_file_name("drill"), &["--drill", "--at", before]);
            backup::order(server, &["set", "--retention", "1m", "--now"]);
        });
    }

    #[test]
    fn a_damaged_floor_is_repaired_and_leaves_the_restore_whole() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let [target, drill] = ["target", "drill"].map(|name| dir.path().join(name));
        let server = backed_up(dir.path(), &target);
        server.order(&["backup", "set", "--retention", "1m", "--now"]);
        let floors = target.join("floors");
        eventually("the first positions expire", || {
            backup::wait(&server);
            target.join("copies/floors").exists() && floors.exists()
        });
        // No further expiry may replace the floor.
        server.order(&["backup", "set", "--retention", "14d"]);
        backup::wait(&server);
        let (floor, offsite) = (sorted(&floors).remove(0), Offsite::of(&server, &target));
        backup::flip(&floor);
        let status = backup::order(&server, &["verify", "--all"]);
        assert!(status["verification"]["first_fault"].to_string().contains("repaired"), "{status:#}");
        server.kill();
        flip_both(&target, &floor);
        assert!(offsite.recover(&drill, &["--drill", "--read-all"]).contains("Objects:  1 ("));
    }
}
