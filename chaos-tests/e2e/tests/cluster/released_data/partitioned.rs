//! Partitions, comments, the backup and a mount with unsent changes, as `fixtures/partitioned.py` wrote them.

use super::{Fixture, browse, check_single, set_field, sha256, teams::json_of};
use crate::common::{
    self,
    backup::{self, Offsite},
    devices::Device,
    eventually,
    mounted::has_fuse,
};
use holdfast_core::ids::ChunkId;
use serde::Deserialize;
use serde_json::Value;
use std::{collections::BTreeMap, fs};

/// The space that the fixture's mount shows.
const MOUNTED: &str = "cloud";

#[derive(Deserialize)]
pub struct Partitioned {
    /// The partition of each bucket.
    partitions: BTreeMap<String, u64>,
    /// The comments that Alice gets from each URL.
    comments: BTreeMap<String, Vec<BTreeMap<String, Value>>>,
    /// The SHA-256 of each file in the mount, with the unsent changes.
    mounted_files: BTreeMap<String, String>,
}

impl Fixture {
    pub(super) fn check_partitions_and_comments(
        &self,
        order: impl Fn(&[&str]) -> String,
        web: impl FnOnce() -> String,
    ) {
        let Some(expected) = &self.manifest.partitioned else { return };
        for (bucket, partition) in &expected.partitions {
            let listed = order(&["partition", "list", "--bucket", bucket, "--json"]);
            let listed: Value = serde_json::from_str(&listed).expect("JSON");
            assert_eq!(listed[0]["partition"], *partition, "{bucket}");
        }
        let web = web();
        let cookie = self.sign_in(&web, "alice");
        for (url, comments) in &expected.comments {
            let listed = json_of(&browse(&web, &format!("GET {url}"), &cookie, ""));
            assert_eq!(common::hosts::length(&listed), comments.len(), "{url}");
            for (index, comment) in comments.iter().enumerate() {
                for (field, value) in comment {
                    assert_eq!(&listed[index][field], value, "{field} in {url}");
                }
            }
        }
    }

    /// Restores the backup into `data`, after the directory `site` is lost. `key` is the recovery key's path in it.
    fn restore(&self, site: &str, key: &str) {
        let offsite =
            Offsite { url: self.path("backup").display().to_string(), key: self.path("recovery.key") };
        fs::copy(self.path(site).join(key), &offsite.key).expect("the key is copied");
        fs::remove_dir_all(self.path(site)).expect("the site is removed");
        offsite.recover(&self.path("data"), &["--force"]);
    }
}

/// Defines the tests of one released cluster version.
macro_rules! release {
    ($module:ident, $version:literal) => {
        mod $module {
            #[test]
            fn the_backup_of_a_released_cluster_restores_everything() {
                super::check_restored_cluster($version);
            }

            #[test]
            fn a_released_backup_continues_and_restores_old_and_new_data() {
                super::check_continued_backup($version);
            }

            #[test]
            fn a_released_mount_uploads_its_unsent_changes() {
                super::check_mount($version);
            }
        }
    };
}

release!(version_28, 28);
release!(version_29, 29);

fn check_restored_cluster(version: u32) {
    let fixture = Fixture::unpack(version, "cluster");
    fixture.restore("cluster", "operator/recovery.key");
    check_single(&fixture);
}

fn check_continued_backup(version: u32) {
    let fixture = Fixture::unpack(version, "single");
    let server = fixture.start_single(&common::free_address());
    // The target has another path after unpacking.
    backup::enable(&server, &fixture.path("backup"), &[]);
    fixture.write_new_objects(&server.s3);
    backup::wait(&server);
    backup::order(&server, &["verify", "--all"]);
    server.kill();

    fixture.restore("data", "recovery.key");
    let server = fixture.start_single(&common::free_address());
    fixture.check_contents(&server.s3);
    fixture.check_new_objects(&server.s3);
}

fn check_mount(version: u32) {
    if !has_fuse() {
        return;
    }
    let fixture = Fixture::unpack(version, "single");
    let expected = &fixture.manifest.partitioned.as_ref().expect("a mount").mounted_files;
    let (tablet, sync) = (fixture.device("tablet"), common::free_address());
    set_field(&tablet.home.join("account.json"), "server", &sync);
    let mount = Mount::resume(&tablet);
    let read = |path: &str| sha256(&fs::read(tablet.root.join(path)).expect("the file is read"));
    for path in ["pinned", "edited", "folder/new"] {
        assert_eq!(read(path), expected[path], "{path} without a server");
    }
    assert!(tablet.run(&["state", &format!("{}/pinned", mount.top)]).starts_with("pinned"));

    let server = fixture.start_single(&sync);
    eventually("the mount uploads its changes", || tablet.json(&["mount"])[0]["pending_changes"] == 0);
    let alice = fixture.client(&server.s3, "alice");
    assert_eq!(alice.list(MOUNTED, ""), expected.keys().cloned().collect::<Vec<_>>());
    for (path, hash) in expected {
        assert_eq!(&sha256(&alice.get(&format!("/{MOUNTED}/{path}"))), hash, "{path} on the server");
        assert_eq!(&read(path), hash, "{path} in the mount");
    }
}

/// A running mount, which is removed when this is dropped.
struct Mount<'a> {
    device: &'a Device,
    top: String,
}

impl<'a> Mount<'a> {
    /// Moves the unpacked mount to the device's folder, and starts it. This edits the formats of the release.
    fn resume(device: &'a Device) -> Self {
        let (top, mounts) = (device.root.display().to_string(), device.home.join("mounts"));
        let unpacked = fs::read_dir(&mounts).expect("a directory").flatten().next().expect("a mount");
        let state = mounts.join(hex::encode(&ChunkId::of(top.as_bytes()).0[..8]));
        fs::rename(unpacked.path(), &state).expect("the state is moved");
        set_field(&state.join("mount.json"), "directory", &top);
        device.run(&["mount", &top, MOUNTED]);
        Self { device, top }
    }
}

impl Drop for Mount<'_> {
    fn drop(&mut self) {
        self.device.output(&["unmount", "--force", &self.top]);
    }
}
