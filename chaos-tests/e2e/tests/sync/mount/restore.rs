//! A mount whose server is restored from an older backup.

use super::harness::{Mount, has_fuse, unsent};
use crate::common::{self, devices::World, eventually, succeeds};
use std::fs;

fn path(world: &World, name: &str) -> String {
    world.dir.path().join(name).display().to_string()
}

/// Backs up a space with the files `old` and `plan`, and keeps a copy of that backup.
fn back_up(world: &mut World) {
    world.device("desk").run(&["spaces", "create", "docs"]);
    world.client().put("/docs/old", b"old");
    world.client().put("/docs/plan", b"monday");
    world.operate(&["backup", "enable", "--dir", &path(world, "backup")]);
    world.operate(&["backup", "wait", "--timeout", "5m"]);
    world.server = None;
    assert!(succeeds("cp", &["-a", &path(world, "backup"), &path(world, "night")]));
    world.start();
}

fn restore(world: &mut World) {
    world.server = None;
    fs::rename(world.data(), path(world, "lost")).expect("the data is set aside");
    let [backup, key] = ["night", "lost/recovery.key"].map(|name| path(world, name));
    world.operate(&["recover", "--from-backup", &backup, "--key", &key, "--force"]);
    world.start();
}

#[test]
fn cached_files_that_a_restored_server_lacks_are_saved() {
    if !has_fuse() {
        return;
    }
    let mut world = World::new();
    let mut known = world.device("laptop");
    back_up(&mut world);
    // The restored server does not know this device.
    let mut newer = world.device("tablet");
    (known.transport, newer.transport) = (Some("tcp"), Some("tcp"));
    known.run(&["spaces", "create", "later"]);
    let (mount, second) = (Mount::at(&known, "cloud"), Mount::at(&newer, "second"));
    world.client().put("/docs/film", &common::noise(1, 40 << 20));
    mount.start(&[]);
    mount.shell("head -c 1 docs/film");
    mount.shell("cat docs/old; printf friday > docs/plan; printf new > docs/new; printf more > later/notes");
    mount.wait_until_uploaded();
    second.start(&["docs"]);
    assert_eq!(second.text("old").as_deref(), Some("old"));
    second.write("sketch", "drawn");
    second.wait_until_uploaded();

    restore(&mut world);
    eventually("the mount shows the restored state", || {
        !mount.path("later").exists() && mount.text("docs/plan").as_deref() == Some("monday")
    });
    for (path, text) in [("docs/plan", "friday"), ("docs/new", "new"), ("later/notes", "more")] {
        assert_eq!(unsent(&known, path).as_deref(), Some(text), "{path}");
    }
    let saved = common::files(&known.home.join("unsent"));
    assert!(saved.iter().any(|path| path.ends_with("docs/film (incomplete)")), "{saved:?}");
    assert_eq!(saved.len(), 4, "what the server has is not saved");

    eventually("the newer device is told", || {
        second.status()["problem"].to_string().contains("was restored")
    });
    eventually("its cache is emptied", || second.status()["cached_bytes"] == 0);
    newer.run(&["unmount", &second.top]);
    assert_eq!(unsent(&newer, "sketch").as_deref(), Some("drawn"));
    assert_eq!(unsent(&newer, "old"), None, "a refused device keeps only its own work");
}

#[test]
fn a_rollback_of_the_servers_disks_counts_as_a_restore_and_a_failed_save_keeps_the_cache() {
    if !has_fuse() {
        return;
    }
    let mut world = World::new();
    world.device("desk").run(&["spaces", "create", "docs"]);
    world.server = None;
    assert!(succeeds("cp", &["-a", &path(&world, "data"), &path(&world, "snapshot")]));
    world.start();
    let mut laptop = world.device("laptop");
    laptop.transport = Some("tcp");
    let mount = Mount::at(&laptop, "cloud");
    mount.start(&["docs"]);
    mount.write("sketch", "drawn");
    mount.wait_until_uploaded();
    let mut tablet = world.device("tablet");
    tablet.transport = Some("tcp");
    let forced = Mount::at(&tablet, "second");
    forced.start(&["docs"]);
    forced.write("notes", "typed");
    forced.wait_until_uploaded();
    fs::write(tablet.home.join("unsent"), "").expect("a file takes the folder's name");
    let obstacle = laptop.home.join("unsent");
    fs::write(&obstacle, "").expect("a file takes the folder's name");

    world.server = None;
    fs::remove_dir_all(world.data()).expect("the data is removed");
    fs::rename(path(&world, "snapshot"), world.data()).expect("the snapshot is put back");
    world.start();
    eventually("the device is told", || mount.status()["problem"].to_string().contains("was restored"));
    assert!(laptop.refused(&["unmount", &mount.top]).contains("still saving"));
    fs::remove_file(obstacle).expect("the name is freed");
    eventually("the cache is emptied", || mount.status()["cached_bytes"] == 0);
    assert_eq!(unsent(&laptop, "sketch").as_deref(), Some("drawn"));

    assert!(tablet.refused(&["unmount", "--force", &forced.top]).contains("is kept"));
    fs::remove_file(tablet.home.join("unsent")).expect("the name is freed");
    tablet.run(&["unmount", "--force", &forced.top]);
    assert_eq!(unsent(&tablet, "notes").as_deref(), Some("typed"));
}
