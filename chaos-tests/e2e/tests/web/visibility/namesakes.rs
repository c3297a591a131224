//! A folder that takes the name of another gets neither its readers nor its unsent work.

use super::{delete, files, restricted::try_restrict, share};
use crate::client::{Web, ok};
use holdfast_e2e::{
    devices::{World, agree},
    eventually,
    mounted::has_fuse,
};
use serde_json::json;

/// Deletes `client`, and shares a new folder of that name with bob.
fn replace_with_shared(alice: &Web) {
    delete(alice, "docs", "client");
    ok(alice.json("POST", "/files/folder", json!({ "space": "docs", "path": "client" })));
    share(alice, "docs", "client", "bob", "viewer");
}

fn share_count(alice: &Web) -> usize {
    let shares = ok(alice.get("/shares", &[("space", "docs")]));
    shares.as_array().expect("a list").iter().filter(|share| share["suspended"] == false).count()
}

#[test]
fn a_device_asks_before_its_edit_enters_a_new_shared_folder() {
    let world = World::new();
    let [mut laptop] = world.devices(["laptop"]);
    let (alice, _bob) = (Web::sign_in(world.web(), "alice"), Web::new_user(&world, "bob"));
    laptop.shell("mkdir -p client/sub build; echo old | tee client/sub/offer build/log a b c d e");
    laptop.wait();
    laptop.kill();
    laptop.shell("echo secret | tee client/sub/offer build/log");
    replace_with_shared(&alice);
    // Nobody else reads this one, so it needs no question.
    delete(&alice, "docs", "build");
    alice.put("docs", "build/new", b"new");
    laptop.start();
    let question = laptop.refused(&["sync", "wait"]);
    assert!(question.contains("\"client\", which was deleted on the server"), "{question}");
    assert!(files(&alice, "docs", "client").is_empty());
    laptop.run(&["sync", "confirm"]);
    laptop.wait();
    let present = files(&alice, "docs", "");
    assert_eq!([&present["client/sub/offer"], &present["build/log"]], ["secret\n"; 2]);
}

#[test]
fn a_mount_keeps_an_edit_out_of_a_new_shared_folder_and_a_restricted_folder_in_its_space() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    let (alice, laptop, _bob) = (Web::alice(&world), world.device("laptop"), Web::new_user(&world, "bob"));
    laptop.run(&["spaces", "create", "other"]);
    for path in ["client/offer", "office/HR/pay", "open/menu"] {
        alice.put("docs", path, b"old");
    }
    ok(try_restrict(&alice, "docs", "office/HR", &[]));
    laptop.run(&["mount", &laptop.path("")]);
    laptop.shell("! mv docs/office other/ && mv docs/open other/");
    assert_eq!(laptop.shell("ls other docs/office"), "docs/office:\nHR\n\nother:\nopen\n");

    laptop.run(&["sync", "pause"]);
    laptop.shell("echo secret >docs/client/offer");
    replace_with_shared(&alice);
    laptop.run(&["sync", "resume"]);
    eventually("the mount says why", || laptop.json(&["mount"]).to_string().contains("a new shared folder"));
    assert!(files(&alice, "docs", "client").is_empty());
    laptop.shell("mv docs/client/offer docs/offer");
    laptop.run(&["unmount", &laptop.path("")]);
    assert_eq!(files(&alice, "docs", "")["offer"], "secret\n");
    assert!(files(&alice, "docs", "client").is_empty());
}

#[test]
fn a_folder_that_is_created_again_offline_keeps_its_share_only_with_some_of_its_names() {
    let world = World::new();
    let [mut laptop] = world.devices(["laptop"]);
    let (alice, _bob) = (Web::sign_in(world.web(), "alice"), Web::new_user(&world, "bob"));
    laptop.shell("mkdir site; touch site/index site/old a b c d e");
    laptop.wait();
    share(&alice, "docs", "site", "bob", "viewer");
    for (names, shares) in [("index new", 1), ("private", 0)] {
        laptop.kill();
        laptop.shell(&format!("rm -r site; mkdir site; cd site; touch {names}"));
        laptop.start();
        laptop.wait();
        assert_eq!(share_count(&alice), shares, "{names}");
        assert_eq!(alice.names("docs", "site").join(" "), names);
    }
}

#[test]
fn an_offline_edit_of_a_replaced_bundle_becomes_a_conflicted_copy_that_stays_restricted() {
    let world = World::new();
    let [mut laptop, mut desk] = world.devices(["laptop", "desk"]);
    let alice = Web::sign_in(world.web(), "alice");
    laptop.shell("mkdir plan.pages; echo old | tee plan.pages/text plan.pages/image a b c d e f g h");
    agree(&[&laptop, &desk]);
    ok(try_restrict(&alice, "docs", "plan.pages", &[]));
    desk.kill();
    desk.shell("echo offline >plan.pages/image");
    let mut save = || {
        laptop.kill();
        laptop.shell("rm -rf plan.pages~; cp -r plan.pages new; echo saved >>new/text; mv plan.pages plan.pages~; mv new plan.pages");
        laptop.start();
        laptop.wait();
    };
    save();
    desk.start();
    desk.wait();
    save();
    agree(&[&laptop, &desk]);
    let present = files(&alice, "docs", "");
    let (path, _) = present.iter().find(|(_, text)| *text == "offline\n").expect("the edit is kept");
    let copy = path.strip_suffix("/image").expect("its name");
    assert!(copy.starts_with("plan.pages (conflicted copy"), "{present:?}");
    assert_eq!(
        [&present[&format!("{copy}/text")], &present["plan.pages/text"]],
        ["old\n", "old\nsaved\nsaved\n"]
    );
    assert_eq!(ok(alice.get("/files/entry", &[("space", "docs"), ("path", copy)]))["restricted"], "editor");
}
