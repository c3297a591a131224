//! Read-only mounts, viewers, and shares that are revoked.

use super::harness::{Mount, errno, has_fuse, proxied_device, unsent};
use crate::common::{devices::World, eventually};
use rustix::io::Errno;
use std::{
    fs::{self, File, Permissions},
    io::Write,
    os::unix::fs::{MetadataExt, PermissionsExt, symlink},
    path::Path,
};

/// `folder` must have the file `plan`.
fn assert_read_only(folder: &Path) {
    let [plan, new] = ["plan", "new"].map(|name| folder.join(name));
    let changes = [
        ("overwrite", fs::write(&plan, "changed")),
        ("open", File::options().append(true).open(&plan).map(drop)),
        ("chmod", fs::set_permissions(&plan, Permissions::from_mode(0o755))),
        ("create", fs::write(&new, "new")),
        ("mkdir", fs::create_dir(&new)),
        ("symlink", symlink("plan", &new)),
        ("rename", fs::rename(&plan, &new)),
        ("unlink", fs::remove_file(&plan)),
    ];
    for (name, result) in changes {
        let error = errno(result);
        // For other users than root, the kernel checks the mode first.
        let is_denied_by_mode = error == Some(Errno::ACCESS) && !rustix::process::geteuid().is_root();
        assert!(error == Some(Errno::ROFS) || is_denied_by_mode, "{name}: {error:?}");
    }
}

#[test]
fn viewers_and_read_only_mounts_change_nothing() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    world.operate(&["user", "create", "bob", "--password-stdin"]);
    let (alice, bob) = (world.device("laptop"), world.device_of("bob", "bobs"));
    alice.run(&["spaces", "create", "docs"]);
    world.client().put("/docs/team/plan", b"text");
    alice.run(&["share", "docs/team", "bob", "--role", "viewer"]);
    let (owner, guest) = (Mount::at(&alice, "cloud"), Mount::at(&bob, "guest"));
    owner.start(&["docs", "--read-only"]);
    guest.start(&[]);

    assert_eq!(owner.status()["read_only"], true);
    assert_read_only(&owner.path("team"));
    assert_read_only(&guest.path("team"));
    assert_eq!(fs::metadata(guest.path("team/plan")).expect("the file exists").mode() & 0o777, 0o444);

    guest.shell("cat team/plan > bob/copy");
    guest.wait_until_uploaded();
    assert_eq!(bob.run(&["cat", "bob/copy"]), "text");
    assert_eq!(world.client().list("docs", ""), ["team/plan"]);
    assert_eq!(world.client().get("/docs/team/plan"), b"text");
}

#[test]
fn a_revoked_share_disappears_and_its_unsent_edits_are_saved() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    world.operate(&["user", "create", "bob", "--password-stdin"]);
    let (s3, alice) = (world.client(), world.device("laptop"));
    alice.run(&["spaces", "create", "docs"]);
    s3.put("/docs/team/kept", b"text");
    alice.run(&["share", "docs/team", "bob", "--role", "editor"]);
    let (bob, proxy) = proxied_device(&world, "bob", "bobs");
    let guest = Mount::at(&bob, "guest");
    guest.start(&[]);
    assert_eq!([guest.names("bob").len(), guest.names("team").len()], [0, 1]);
    guest.write("team/plan", "sent");
    guest.wait_until_uploaded();

    proxy.disconnect();
    guest.shell("printf ', unsent' >> team/plan; rm team/kept; printf own > bob/own");
    let mut open = File::create(guest.path("team/open")).expect("the file is created");
    open.write_all(b"still open").and_then(|()| open.sync_all()).expect("the file is written");
    alice.run(&["unshare", "docs/team", "bob"]);
    proxy.restore();

    eventually("the share disappears", || guest.names("") == ["bob"]);
    guest.wait_until_uploaded();
    assert_eq!(unsent(&bob, "plan").as_deref(), Some("sent, unsent"));
    assert_eq!(unsent(&bob, "open").as_deref(), Some("still open"));
    assert_eq!(errno(open.write_all(b"late").and_then(|()| open.sync_all())), Some(Errno::STALE));
    assert_eq!(s3.list("docs", ""), ["team/kept", "team/plan"]);
    assert_eq!(s3.get("/docs/team/plan"), b"sent");
    assert_eq!(bob.run(&["cat", "bob/own"]), "own", "edits in other spaces are uploaded");
}

#[test]
fn a_mount_does_not_follow_its_name_to_another_persons_space() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    world.operate(&["user", "create", "bob", "--password-stdin"]);
    let (alice, bob) = (world.device("laptop"), world.device_of("bob", "bobs"));
    alice.run(&["spaces", "create", "lab"]);
    let mount = Mount::at(&alice, "cloud");
    mount.start(&["lab"]);
    alice.run(&["spaces", "delete", "lab", "--with-files"]);
    bob.run(&["spaces", "create", "lab"]);
    bob.run(&["share", "lab", "alice", "--role", "editor"]);
    eventually("the mount says so", || mount.status().to_string().contains("a space of bob"));
    assert!(fs::write(mount.path("plan"), "private").is_err());

    alice.run(&["unmount", &mount.top]);
    mount.start(&["lab"]);
    mount.write("plan", "shared");
    mount.wait_until_uploaded();
    assert_eq!(bob.run(&["cat", "lab/plan"]), "shared");
}
