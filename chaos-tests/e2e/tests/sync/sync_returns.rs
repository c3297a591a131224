//! Folders that meet the server again: after a renewed share, as an old copy, and after a mass deletion was undone.

use crate::common;
use common::{
    devices::{Device, World, agree},
    eventually,
};
use std::fs;

const WAIT: [&str; 4] = ["sync", "wait", "--timeout", "60"];

/// What `hf sync status` prints, whatever its exit code.
fn status(device: &Device) -> String {
    String::from_utf8_lossy(&device.output(&["sync", "status"]).stdout).into_owned()
}

#[test]
fn a_renewed_share_asks_before_it_sends_local_changes() {
    let world = World::new();
    let [alice] = world.devices(["laptop"]);
    for name in ["deleted", "edited", "renamed"] {
        alice.write(&format!("team/{name}"), name);
    }
    alice.wait();
    let before = alice.tree();
    world.operate(&["user", "create", "bob", "--password-stdin"]);
    let share = || alice.run(&["share", "docs/team", "bob", "--role", "editor"]);
    share();
    let mut bob = world.device_of("bob", "desk");
    bob.run(&["sync", "add", "docs/team", &bob.root.display().to_string()]);
    bob.start();
    bob.wait();
    let while_unshared = |bob: &mut Device, script: &str| {
        alice.run(&["unshare", "docs/team", "bob"]);
        assert!(bob.refused(&WAIT).contains("no longer shared with you"));
        bob.kill();
        bob.shell(script);
        share();
        bob.start();
    };

    while_unshared(&mut bob, "true");
    bob.wait();

    while_unshared(&mut bob, "rm deleted; printf mine > edited; mv renamed other; printf private > note");
    let said = bob.refused(&WAIT);
    assert!(said.contains("1 new, 2 changed, 1 deleted"), "{said}");
    bob.run(&["sync", "confirm", "--undo"]);
    bob.wait();
    alice.wait();
    assert_eq!(alice.tree(), before);
    assert_eq!(bob.tree(), ["deleted=deleted", "edited=edited", "renamed=renamed"]);
    assert_eq!(bob.shell("cat .holdfast/unsent/*/edited .holdfast/unsent/*/note"), "mineprivate");

    while_unshared(&mut bob, "rm deleted; printf public > note");
    assert!(bob.refused(&WAIT).contains("hf sync confirm"));
    bob.run(&["sync", "confirm"]);
    bob.wait();
    alice.wait();
    assert_eq!(alice.tree(), ["team/", "team/edited=edited", "team/note=public", "team/renamed=renamed"]);

    let before = alice.tree();
    bob.run(&["sync", "pause"]);
    alice.run(&["unshare", "docs/team", "bob"]);
    eventually("the paused daemon notices", || bob.log().contains("a paused folder has lost its access"));
    bob.shell("rm edited; printf private > diary");
    share();
    bob.run(&["sync", "resume"]);
    let said = bob.refused(&WAIT);
    assert!(said.contains("1 new, 0 changed, 1 deleted"), "{said}");
    bob.run(&["sync", "confirm", "--undo"]);
    bob.wait();

    alice.run(&["share", "docs/team", "bob", "--role", "viewer"]);
    bob.wait();
    bob.write("remarks", "a viewer's");
    assert!(bob.refused(&WAIT).contains("not synced"));
    share();
    let said = bob.refused(&WAIT);
    assert!(said.contains("you may now edit") && said.contains("1 new"), "{said}");
    alice.wait();
    assert_eq!(alice.tree(), before);
    bob.run(&["sync", "confirm"]);
    bob.wait();
    alice.wait();
    assert_eq!(alice.read("team/remarks"), "a viewer's");
}

#[test]
fn a_daemon_that_was_stopped_while_its_share_was_gone_asks_too() {
    let world = World::new();
    let [alice] = world.devices(["laptop"]);
    alice.write("team/plan", "first");
    alice.write("team/old", "stays");
    alice.wait();
    world.operate(&["user", "create", "bob", "--password-stdin"]);
    let share = |place: &str| alice.run(&["share", place, "bob", "--role", "editor"]);
    share("docs/team");
    let mut bob = world.device_of("bob", "desk");
    bob.run(&["sync", "add", "docs/team", &bob.root.display().to_string()]);
    bob.start();
    bob.wait();

    // A share that continues causes no question, although it is renamed and gets a second one beside it.
    bob.kill();
    bob.write("plan", "second");
    alice.shell("mv team crew");
    alice.wait();
    share("docs/crew");
    share("docs");
    bob.start();
    bob.wait();
    alice.wait();
    let before = alice.tree();
    assert_eq!(before, ["crew/", "crew/old=stays", "crew/plan=second"]);

    bob.kill();
    for place in ["docs", "docs/crew"] {
        alice.run(&["unshare", place, "bob"]);
    }
    bob.shell("rm old; printf private > note");
    share("docs/crew");
    bob.start();
    let said = bob.refused(&WAIT);
    assert!(said.contains("you have access again") && said.contains("1 new, 0 changed, 1 deleted"), "{said}");
    bob.run(&["sync", "confirm", "--undo"]);
    bob.wait();
    alice.wait();
    assert_eq!(alice.tree(), before);
    assert_eq!(bob.tree(), ["old=stays", "plan=second"]);
}

#[test]
fn matched_files_go_to_the_local_trash_although_the_server_has_purged_them() {
    let world = World::new();
    let [mut a] = world.devices(["laptop"]);
    for path in ["scans/one", "scans/two", "scans/three"] {
        a.write(path, "scan;");
    }
    a.wait();
    a.kill();
    let root = a.root.display().to_string();
    a.run(&["sync", "remove", &root]);
    a.run(&["rm", "-r", "docs/scans"]);
    a.run(&["sync", "add", "docs", &root]);
    a.start();
    assert!(a.refused(&WAIT).contains("would be deleted on this computer"));
    a.run(&["trash", "docs", "--empty"]);
    a.kill();
    a.start();
    assert!(a.refused(&WAIT).contains("would be deleted on this computer"));
    a.run(&["sync", "confirm"]);
    a.wait();
    assert!(!a.has("scans"));
    assert_eq!(a.shell("find .holdfast/trash -type f -exec cat {} +"), "scan;scan;scan;");
}

#[test]
fn an_old_folder_catches_up_and_sends_only_the_users_own_changes() {
    let world = World::new();
    let [a, mut b] = world.devices(["laptop", "desk"]);
    for path in ["plan", "offer", "name", "drafts/one", "drafts/deep/two", "trip/photo"] {
        a.write(path, path);
    }
    agree(&[&a, &b]);
    b.kill();
    b.shell("cp -a . ../backup");
    a.shell("printf second > plan; rm -r offer trip; mv name title; mv drafts final");
    a.wait();
    let mut wanted = a.tree();
    let root = b.root.display().to_string();

    b.run(&["sync", "remove", &root]);
    b.write("drafts/mine", "new");
    b.run(&["sync", "add", "docs", &root]);
    b.start();
    agree(&[&a, &b]);
    wanted.push("final/mine=new".to_owned());
    wanted.sort();
    assert_eq!(a.tree(), wanted);

    // The backup is restored under the current database.
    b.kill();
    b.shell("cp .holdfast/mark ../backup/.holdfast/mark");
    fs::remove_dir_all(&b.root).expect("it is removed");
    fs::rename(b.root.with_file_name("backup"), &b.root).expect("it is restored");
    b.start();
    agree(&[&a, &b]);
    assert_eq!(a.tree(), wanted);

    b.write("offer", "offer");
    agree(&[&a, &b]);
    assert_eq!(a.read("offer"), "offer", "a file that is copied in later is sent");
}

#[test]
fn a_mass_deletion_question_names_the_folder_and_clears_when_another_device_undoes_it() {
    let world = World::new();
    let [mut a, b, c] = world.devices(["laptop", "desk", "phone"]);
    a.write("readme", "text");
    for n in 0..60 {
        a.write(&format!("old/{n}"), &n.to_string());
    }
    agree(&[&a, &b, &c]);
    let before = a.tree();
    a.kill();
    a.shell("rm -r old");
    a.start();
    assert!(a.refused(&WAIT).contains("including the folder \"old\""));
    a.run(&["sync", "confirm"]);
    a.wait();
    for device in [&b, &c] {
        assert!(device.refused(&WAIT).contains("including the folder \"old\""));
    }
    b.run(&["sync", "confirm", "--undo"]);
    b.wait();
    eventually("the question clears", || !status(&c).contains("would be deleted"));
    agree(&[&a, &b, &c]);
    assert_eq!(c.tree(), before);
}
