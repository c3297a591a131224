//! Directories that several people have: what viewers and editors may do, and what becomes of what they did before they knew.

use crate::common;
use common::{
    devices::{Device, World, agree},
    door::{call, code, pair, sign_in},
    eventually,
};
use holdfast_client_link::Connection;
use holdfast_proto::sync::{
    ListTrash, ReadManifest, VersionOf, call::Call as Asked, failure::Code, reply::Reply,
};
use std::fs;

/// Alice with `docs/team`, and others to whom it is shared.
struct Team {
    world: World,
    alice: Device,
}

impl Team {
    fn new(files: &[(&str, &str)]) -> Self {
        let world = World::new();
        let [alice] = world.devices(["laptop"]);
        for (path, text) in files {
            alice.write(&format!("team/{path}"), text);
        }
        alice.wait();
        Self { world, alice }
    }

    fn share(&self, path: &str, user: &str, role: &str) {
        self.alice.run(&["share", &format!("docs/{path}"), user, "--role", role]);
    }

    /// A device of somebody else's that has the directory.
    fn guest(&self, user: &str, role: &str) -> Device {
        self.world.operate(&["user", "create", user, "--password-stdin"]);
        self.share("team", user, role);
        let mut device = self.world.device_of(user, user);
        device.run(&["sync", "add", "docs/team", &device.root.display().to_string()]);
        device.start();
        device.wait();
        device
    }
}

/// What a device has, its conflicted copies without their labels.
fn tree(device: &Device) -> Vec<String> {
    let plain = |line: String| match line.split_once(" (conflicted copy, ") {
        Some((name, rest)) => format!("{name} (copy){}", rest.split_once(')').map_or("", |(_, end)| end)),
        None => line,
    };
    device.tree().into_iter().map(plain).collect()
}

/// Waits until a device has done what it can.
fn settled(device: &Device, wanted: &[&str]) {
    device.output(&["sync", "wait", "--timeout", "60"]);
    assert_eq!(tree(device), wanted, "{}", device.log());
}

#[test]
fn what_a_viewer_changes_is_again_as_others_have_it() {
    let team = Team::new(&[("plan", "alice's"), ("old", "stays"), ("name", "one"), ("dir/in", "inside")]);
    let bob = team.guest("bob", "viewer");
    bob.write("plan", "bob's");
    fs::remove_file(bob.root.join("old")).expect("it is there");
    fs::remove_dir_all(bob.root.join("dir")).expect("it is there");
    fs::rename(bob.root.join("name"), bob.root.join("other")).expect("it is there");
    let all = ["dir/", "dir/in=inside", "name=one", "old=stays", "plan (copy)=bob's", "plan=alice's"];
    settled(&bob, &all);
    assert!(bob.refused(&["sync", "wait", "--timeout", "60"]).contains("not synced"));
    assert!(
        bob.run(&["sync", "status"]).contains("): you do not have permission to do that"),
        "{}",
        bob.run(&["sync", "status"])
    );
    // What others do still comes.
    team.alice.write("team/plan", "alice's next");
    team.alice.wait();
    eventually("it comes", || bob.read("plan") == "alice's next");
    assert_eq!(team.alice.tree().len(), 6);
    // Whoever may write then has the copy there, and deletes nothing that was deleted before.
    team.share("team", "bob", "editor");
    assert!(bob.refused(&["sync", "wait", "--timeout", "60"]).contains("you may now edit"));
    bob.run(&["sync", "confirm"]);
    bob.wait();
    team.alice.wait();
    let copied = team.alice.tree().into_iter().any(|line| line.contains("copy") && line.ends_with("=bob's"));
    assert!(copied && team.alice.has("team/old") && team.alice.has("team/dir/in"));
}

#[test]
fn what_was_done_offline_before_a_right_went_is_kept_and_goes_nowhere() {
    let team = Team::new(&[("plan", "first"), ("old", "stays")]);
    let mut bob = team.guest("bob", "editor");
    bob.kill();
    bob.write("plan", "bob's");
    fs::remove_file(bob.root.join("old")).expect("it is there");
    team.share("team", "bob", "viewer");
    bob.start();
    settled(&bob, &["old=stays", "plan (copy)=bob's", "plan=first"]);
    // The whole directory is no longer his.
    bob.kill();
    bob.write("plan", "bob's again");
    team.alice.run(&["unshare", "docs/team", "bob"]);
    bob.start();
    assert!(bob.refused(&["sync", "wait", "--timeout", "60"]).contains("no longer shared with you"));
    assert_eq!(tree(&bob), ["old=stays", "plan (copy)=bob's", "plan=bob's again"]);
    team.alice.wait();
    assert_eq!(team.alice.tree(), ["team/", "team/old=stays", "team/plan=first"]);
}

#[test]
fn who_edits_a_directory_in_one_that_is_only_looked_at_writes_there() {
    let team = Team::new(&[("plan", "text"), ("drafts/one", "text")]);
    let bob = team.guest("bob", "viewer");
    team.share("team/drafts", "bob", "editor");
    bob.write("drafts/one", "bob's");
    bob.write("drafts/two", "bob's");
    bob.wait();
    team.alice.wait();
    assert_eq!(team.alice.read("team/drafts/one"), "bob's");
    assert_eq!(team.alice.read("team/drafts/two"), "bob's");
    bob.write("beside", "not there");
    assert!(bob.refused(&["sync", "wait", "--timeout", "60"]).contains("not synced"));
    assert!(!team.alice.has("team/beside"));
    // The directory itself is in one that is not bob's to change.
    fs::remove_dir_all(bob.root.join("drafts")).expect("it is there");
    eventually("what was in it is gone", || !team.alice.has("team/drafts/one"));
    eventually("it is there again", || bob.has("drafts"));
    assert!(team.alice.has("team/drafts"));
    // Whoever may write to all of it is not kept from a part.
    team.share("team", "bob", "editor");
    let narrower = team.alice.refused(&["share", "docs/team/drafts", "bob", "--role", "viewer"]);
    assert!(narrower.contains("bob is an editor of"), "{narrower}");
}

#[test]
fn another_space_of_the_name_gets_nothing_before_that_is_meant() {
    let mut team = Team::new(&[("plan", "alice's")]);
    team.alice.kill();
    let client = team.world.client();
    client.delete("/docs/team/plan");
    assert!(team.alice.run(&["trash", "docs"]).contains("team/plan"));
    assert!(team.alice.run(&["trash", "docs", "--empty"]).starts_with("Permanently deleted 2 versions"));
    assert_eq!(team.alice.run(&["trash", "docs"]), "");
    assert_eq!(client.request("DELETE", "/docs", &[], b"").status, 204, "it is empty");
    team.world.operate(&["user", "create", "mallory", "--password-stdin"]);
    let mallory = team.world.device_of("mallory", "mallory");
    mallory.run(&["spaces", "create", "docs"]);
    mallory.run(&["share", "docs", "alice", "--role", "editor"]);
    team.alice.start();
    let said = team.alice.refused(&["sync", "wait", "--timeout", "60"]);
    assert!(said.contains("a different one now has its name"), "{said}");
    assert!(team.alice.refused(&["sync", "confirm", "--undo"]).contains("no deletion to undo"));
    assert_eq!(client.list("docs", ""), Vec::<String>::new());
    team.alice.run(&["sync", "confirm"]);
    team.alice.wait();
    assert_eq!(client.get("/docs/team/plan"), b"alice's");
}

#[test]
fn two_guests_who_edit_one_file_leave_one_copy() {
    let team = Team::new(&[("plan", "first")]);
    let (mut bob, mut carol) = (team.guest("bob", "editor"), team.guest("carol", "editor"));
    bob.kill();
    carol.kill();
    bob.write("plan", "bob's");
    carol.write("plan", "carol's");
    bob.start();
    bob.wait();
    carol.start();
    agree(&[&bob, &carol]);
    team.alice.wait();
    assert_eq!(tree(&bob), ["plan (copy)=carol's", "plan=bob's"]);
    let all: Vec<String> = bob.tree().iter().map(|line| format!("team/{line}")).collect();
    assert_eq!(team.alice.tree()[1..], all);
}

#[test]
fn a_share_that_comes_to_a_directory_with_files_is_merged_with_them() {
    let team = Team::new(&[("plan", "alice's"), ("same", "text")]);
    team.world.operate(&["user", "create", "bob", "--password-stdin"]);
    team.share("team", "bob", "editor");
    let mut bob = team.world.device_of("bob", "desk");
    bob.write("plan", "bob's");
    bob.write("same", "text");
    bob.write("mine", "bob's");
    bob.run(&["sync", "add", "docs/team", &bob.root.display().to_string()]);
    bob.start();
    bob.wait();
    assert_eq!(tree(&bob), ["mine=bob's", "plan (copy)=bob's", "plan=alice's", "same=text"]);
    team.alice.wait();
    assert_eq!(team.alice.read("team/mine"), "bob's");
}

#[test]
fn who_only_looks_restores_nothing_and_what_editors_write_is_the_owners() {
    let team = Team::new(&[("plan", "first")]);
    team.alice.write("team/plan", "second");
    team.alice.wait();
    let (viewer, editor) = (team.guest("bob", "viewer"), team.guest("carol", "editor"));
    let versions = viewer.run(&["versions", "docs/team:plan"]);
    let eldest = versions.lines().last().and_then(|line| line.split_whitespace().next()).expect("a version");
    assert!(
        viewer
            .refused(&["restore", "docs/team:plan", "--version", eldest])
            .contains("do not have permission")
    );
    assert_eq!(viewer.read("plan"), "second");
    team.world.operate(&["user", "quota", "alice", "100000"]);
    fs::write(editor.root.join("large"), common::noise(1, 300_000)).expect("it is written");
    assert!(editor.refused(&["sync", "wait", "--timeout", "60"]).contains("not synced"));
    let status = editor.run(&["sync", "status"]);
    assert!(status.contains("the owner of the space has reached the storage quota"), "{status}");
    assert!(!team.alice.has("team/large"));
}

#[test]
fn shares_stop_with_their_owner_and_guests_keep_their_files() {
    let team = Team::new(&[("plan", "alice's")]);
    let bob = team.guest("bob", "editor");
    let is_stopped = |device: &Device| !device.output(&["sync", "wait", "--timeout", "1"]).status.success();
    team.world.operate(&["user", "disable", "alice"]);
    bob.write("plan", "bob's");
    eventually("both are told", || is_stopped(&team.alice) && is_stopped(&bob));
    assert_eq!(team.world.client().get("/docs/team/plan"), b"alice's");
    team.world.operate(&["user", "enable", "alice"]);
    eventually("the guest is asked", || bob.run(&["sync", "status"]).contains("hf sync confirm"));
    bob.run(&["sync", "confirm", &bob.root.display().to_string()]);
    eventually("the guest's edit arrives", || team.alice.read("team/plan") == "bob's");

    team.world.operate(&["user", "delete", "alice"]);
    bob.write("new", "unsent");
    eventually("both are told", || is_stopped(&team.alice) && is_stopped(&bob));
    assert_eq!(team.alice.tree(), ["team/", "team/plan=bob's"]);
    assert_eq!(bob.tree(), ["new=unsent", "plan=bob's"]);
    assert_eq!(team.world.client().list("docs", "team/"), ["team/plan"]);
}

#[test]
fn shares_in_a_circle_end_where_they_begin() {
    let team = Team::new(&[("plan", "x")]);
    let bob = team.guest("bob", "editor");
    bob.run(&["spaces", "create", "bobs"]);
    bob.run(&["share", "bobs", "alice", "--role", "editor"]);
    // Each would be in the other, had anybody a directory for both.
    let inside = |device: &Device| device.root.join("inside").display().to_string();
    assert!(team.alice.refused(&["sync", "add", "bobs", &inside(&team.alice)]).contains("synced"));
    assert!(bob.refused(&["sync", "add", "bobs", &inside(&bob)]).contains("synced"));
    // Nor does a guest share what is not theirs.
    assert!(bob.output(&["share", "docs/team", "alice", "--role", "viewer"]).status.code() != Some(0));
    team.alice.wait();
    bob.wait();
    assert_eq!(bob.tree(), ["plan=x"]);
}

#[test]
fn an_editor_gives_a_directory_another_time_and_a_viewer_does_not() {
    let team = Team::new(&[("dir/file", "text")]);
    let (bob, carol) = (team.guest("bob", "viewer"), team.guest("carol", "editor"));
    let open = |device: &Device, path: &str| fs::File::open(device.root.join(path)).expect("it is there");
    let time = |device, path| open(device, path).metadata().and_then(|it| it.modified()).expect("it has one");
    let long_ago = std::time::UNIX_EPOCH + std::time::Duration::from_secs(1_000_000_000);
    let made = time(&team.alice, "team/dir");
    for (guest, then) in [(&bob, made), (&carol, long_ago)] {
        assert_eq!(time(guest, "dir"), made);
        open(guest, "dir").set_modified(long_ago).expect("it is touched");
        guest.wait();
        team.alice.wait();
        assert_eq!(time(&team.alice, "team/dir"), then);
    }
}

/// The numbers of a file's versions that a device is shown, from the newest on.
fn versions(device: &Device, place: &str) -> Vec<u64> {
    let number = |line: &str| line.split_whitespace().next().and_then(|first| first.parse().ok());
    device.run(&["versions", place]).lines().filter_map(number).collect()
}

#[tokio::test]
async fn what_is_moved_into_a_share_comes_without_its_past_and_its_owner_keeps_that() {
    let team = Team::new(&[("plan", "stays")]);
    let (alice, bob) = (&team.alice, team.guest("bob", "editor"));
    let save = |device: &Device, path, text| {
        device.write(path, text);
        device.wait();
    };
    save(alice, "own/offer", "what we would take");
    save(alice, "own/salaries", "deleted before");
    save(alice, "own/notes", "replaced before");
    // The server hears of all that at once.
    alice.run(&["sync", "pause"]);
    fs::remove_file(alice.root.join("own/salaries")).expect("it is there");
    fs::remove_file(alice.root.join("own/notes")).expect("it is there");
    alice.write("own/notes/public", "x");
    alice.write("own/offer", "what we ask");
    fs::rename(alice.root.join("own"), alice.root.join("team/deal")).expect("it is moved");
    alice.run(&["sync", "resume"]);
    alice.wait();
    bob.wait();
    save(&bob, "deal/offer", "what bob makes of it");
    let all = versions(alice, "docs/team/deal/offer");
    let [_, came, private] = all[..] else { panic!("{all:?}") };
    assert_eq!(versions(&bob, "docs/team:deal/offer"), all[..2]);
    assert!(alice.run(&["trash", "docs"]).contains("team/deal/salaries"));
    assert_eq!(bob.run(&["trash", "docs/team"]), "");
    let number = private.to_string();
    for (refused, why) in [
        (&["restore", "docs/team:deal/offer", "--version", &number][..], "has no version"),
        (&["versions", "docs/team:deal/offer", "--version", &number, "--name", "mine"], "no such"),
        (&["restore", "docs/team:deal/salaries"], "docs/team/deal/salaries was not found"),
        (&["versions", "docs/team:deal/salaries"], "no such"),
    ] {
        let said = bob.refused(refused);
        assert!(said.contains(why), "{refused:?}: {said}");
    }
    // Nor by its number, of whoever has a client of their own.
    let connection = Connection::open(&team.world.sync, None, None).await.expect("it answers");
    sign_in(&connection, pair(&connection, "bob").await).await;
    let read =
        |of| Asked::ReadManifest(ReadManifest { space: "docs/team".into(), path: "deal/offer".into(), of });
    let Ok(Some(Reply::Manifest(now))) = call(&connection, read(None)).await else { panic!("bob reads it") };
    let of = |version| now.node.map(|node| VersionOf { node, version });
    assert!(call(&connection, read(of(came))).await.is_ok());
    assert_eq!(code(&connection, read(of(private))).await, Some(Code::NotFound));
    // What is done in the share is for all to take back.
    fs::remove_file(bob.root.join("deal/offer")).expect("it is there");
    bob.wait();
    assert!(bob.run(&["trash", "docs/team"]).contains("deal/offer"));
    bob.run(&["restore", "docs/team:deal/offer", "--version", &came.to_string()]);
    bob.wait();
    assert_eq!(bob.read("deal/offer"), "what we ask");
}

#[tokio::test]
async fn neither_a_restore_to_a_moment_nor_the_end_of_a_page_tells_a_guest_of_what_was_elsewhere() {
    let team = Team::new(&[("plan", "stays")]);
    let (alice, bob, client) = (&team.alice, team.guest("bob", "editor"), team.world.client());
    let key = |number: usize| format!("/docs/own/secret {number}");
    (0..501).for_each(|number| client.put(&key(number), b"x"));
    client.put("/docs/own/offer", b"what we would take");
    alice.write("own/secret plan/x", "x");
    alice.wait();
    let then = std::time::SystemTime::now();
    fs::remove_dir_all(alice.root.join("own/secret plan")).expect("it is there");
    alice.wait();
    (0..501).for_each(|number| client.delete(&key(number)));
    client.put("/docs/own/offer", b"what we ask");
    alice.run(&["mv", "docs/own", "docs/team/deal"]);
    let connection = Connection::open(&team.world.sync, None, None).await.expect("it answers");
    sign_in(&connection, pair(&connection, "bob").await).await;
    let mut after = Some(Vec::new());
    while let Some(behind) = after {
        assert!(!String::from_utf8_lossy(&behind).contains("secret"));
        let page =
            call(&connection, Asked::ListTrash(ListTrash { space: "docs/team".into(), after: behind }));
        let Ok(Some(Reply::Trash(page))) = page.await else { panic!("bob lists it") };
        assert_eq!(page.deleted, []);
        after = page.after;
    }
    let then = humantime::format_rfc3339_millis(then).to_string();
    for place in ["docs/team", "docs/team:deal"] {
        let said = bob.refused(&["restore", place, "--at", &then]);
        assert!(said.contains("1 file could not be restored"), "{said}");
    }
    bob.wait();
    assert_eq!(bob.tree(), ["deal/", "deal/offer=what we ask", "plan=stays"]);
}

#[test]
fn a_share_goes_with_its_directory_into_one_that_takes_its_name() {
    let mut team = Team::new(&[("plan", "for bob")]);
    let (bob, mut place) = (team.guest("bob", "viewer"), "team".to_owned());
    for is_stopped in [false, true] {
        if is_stopped {
            team.alice.kill();
        }
        let at = |path: &str| team.alice.root.join(path);
        team.alice.write("new/in/salaries", "not for bob");
        fs::rename(at(&place), at("new/in/public")).expect("it is moved");
        fs::rename(at("new"), at(&place)).expect("it is moved");
        place += "/in/public";
        if is_stopped {
            team.alice.start();
        }
        team.alice.wait();
        bob.wait();
        assert_eq!(bob.tree(), ["plan=for bob"]);
        assert!(team.alice.run(&["shares", "docs"]).contains(&format!("docs/{place}/")));
    }
    // As its owner would write it.
    assert_eq!(bob.run(&["cat", &format!("docs:{place}/plan")]), "for bob");
}

#[test]
fn one_share_too_many_is_refused_in_plain_words() {
    let team = Team::new(&[("plan", "the plan")]);
    team.world.operate(&["user", "create", "bob", "--password-stdin"]);
    for number in 0..=100 {
        team.alice.write(&format!("team/{number}/file"), "text");
    }
    team.alice.wait();
    (0..100).for_each(|number| team.share(&format!("team/{number}"), "bob", "viewer"));
    let said = team.alice.refused(&["share", "docs/team/100", "bob", "--role", "viewer"]);
    assert!(said.contains("at most 100 shares") && said.contains("hf unshare"), "{said}");
    team.alice.run(&["unshare", "docs/team/0", "bob"]);
    team.share("team/100", "bob", "viewer");
}
