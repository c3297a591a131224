//! Colleagues who sync one folder: a viewer's files, the names of conflicted copies, and a folder that is renamed.

use crate::common::devices::{Device, World, agree};
use std::{fs, os::unix::fs::PermissionsExt};

fn is_read_only(device: &Device, path: &str) -> bool {
    fs::metadata(device.root.join(path)).expect("the file exists").permissions().readonly()
}

/// A device called `laptop` that syncs `docs/team`.
fn laptop(world: &World, user: &str, directory: &str) -> Device {
    let (home, root) = (world.dir.path().join(format!("home-{directory}")), world.dir.path().join(directory));
    let mut device = Device { home, root, daemon: None, transport: None };
    device.login(&world.sync, user, "laptop");
    device.run(&["sync", "add", "docs/team", &device.root.display().to_string()]);
    device.start();
    device.wait();
    device
}

#[test]
fn a_shared_folder_follows_roles_and_renames_and_copies_name_their_author() {
    let world = World::new();
    let [desk] = world.devices(["desk"]);
    desk.write("outside", "the space is never emptied");
    for name in ["plan", "final", "old", ".dropbox.cache/deleted"] {
        desk.write(&format!("team/{name}"), "first");
    }
    desk.wait();
    assert!(!world.client().list("docs", "team/").iter().any(|key| key.contains("dropbox")));
    fs::remove_dir_all(desk.root.join("team/.dropbox.cache")).expect("the cache is removed");
    world.operate(&["user", "create", "bob", "--password-stdin"]);
    let share = |role: &str| desk.run(&["share", "docs/team", "bob", "--role", role]);
    share("viewer");
    let (mut alice, mut bob) = (laptop(&world, "alice", "alices"), laptop(&world, "bob", "bobs"));
    assert!(is_read_only(&bob, "plan") && !is_read_only(&alice, "plan"));

    // Read-only files are replaced, moved and deleted like others.
    alice.write("plan", "second");
    alice.shell("mv old moved");
    agree(&[&alice, &bob]);
    assert!(is_read_only(&bob, "plan") && is_read_only(&bob, "moved"));
    alice.shell("rm moved");
    agree(&[&alice, &bob]);
    assert_eq!(bob.tree(), ["final=first", "plan=second"]);

    // What an editor made read-only stays so through changes of role.
    share("editor");
    bob.wait();
    assert!(!is_read_only(&bob, "plan") && !is_read_only(&bob, "final"));
    fs::set_permissions(bob.root.join("final"), fs::Permissions::from_mode(0o444)).expect("the mode is set");
    for (role, expected) in [("viewer", true), ("editor", false)] {
        share(role);
        bob.wait();
        assert_eq!((is_read_only(&bob, "plan"), is_read_only(&bob, "final")), (expected, true), "{role}");
    }

    bob.kill();
    alice.write("plan", "alice's");
    bob.write("plan", "bob's");
    alice.wait();
    bob.start();
    agree(&[&bob, &alice]);
    let tree = alice.tree();
    assert!(tree.iter().any(|line| line.starts_with("plan (conflicted copy, bob on laptop ")), "{tree:?}");
    let refusal = alice.refused(&["conflicts", "resolve", &alice.path("plan"), "--keep", "mine"]);
    assert!(refusal.contains("made by another device"), "{refusal}");
    bob.run(&["conflicts", "resolve", &bob.path("plan"), "--keep", "mine"]);
    agree(&[&bob, &alice]);
    assert_eq!(alice.read("plan"), "bob's");

    // The folder is followed, although another one has its old name.
    alice.kill();
    desk.wait();
    desk.run(&["mv", "docs/team", "docs/crew"]);
    world.client().put("/docs/team/other", b"other");
    alice.write("new", "text");
    alice.start();
    agree(&[&alice, &bob]);
    assert_eq!(world.client().get("/docs/crew/new"), b"text");
    assert!(!alice.has("other"));
    for device in [&alice, &bob] {
        assert_eq!(device.json(&["sync", "status"])[0]["space"], "docs/crew");
    }

    // A deleted folder is not confused with the next one of its name.
    alice.kill();
    desk.wait();
    desk.shell("rm -r crew");
    desk.wait();
    world.client().put("/docs/crew/other", b"other");
    alice.start();
    let question = alice.refused(&["sync", "wait", "--timeout", "60"]);
    assert!(question.contains("a different one now has its name"), "{question}");
    assert_eq!(alice.read("new"), "text");
}
