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
    mount.start(&[]);
    mount.shell("cat docs/old; printf friday > docs/plan; printf new > docs/new; printf more > later/notes");
    mount.wait_until_uploaded();
    second.start(&["docs"]);
    second.write("sketch", "drawn");
    second.wait_until_uploaded();

    restore(&mut world);
    eventually("the mount shows the restored state", || {
        !mount.path("later").exists() && mount.text("docs/plan").as_deref() == Some("monday")
    });
    for (path, text) in [("docs/plan", "friday"), ("docs/new", "new"), ("later/notes", "more")] {
        assert_eq!(unsent(&known, path).as_deref(), Some(text), "{path}");
    }
    assert_eq!(common::files(&known.home.join("unsent")).len(), 3, "what the server has is not saved");

    eventually("the newer device is told", || {
        second.status()["problem"].to_string().contains("was restored")
    });
    assert_eq!(second.text("sketch").as_deref(), Some("drawn"));
    newer.login(&world.sync, "alice", "tablet");
    eventually("the new login saves the file", || unsent(&newer, "sketch").as_deref() == Some("drawn"));
}
