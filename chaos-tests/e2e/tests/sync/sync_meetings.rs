//! Hard cases at real daemons: what two devices do while neither hears of the other, and what happens in the middle of things.

use crate::common;
use common::{
    devices::{Device, World, agree},
    eventually,
    mounted::Mounted,
    noise, possible,
};
use std::{fs, process::Command};

/// Runs shell commands in a device's directory; `w PATH TEXT` writes a file.
fn shell(device: &Device, script: &str) {
    let script = format!(r#"w() {{ mkdir -p "$(dirname "$1")"; printf %s "$2" >"$1"; }}; {script}"#);
    let ran = Command::new("bash").args(["-ec", &script]).current_dir(&device.root).status();
    assert!(ran.expect("it runs").success(), "{script}");
}

/// Two devices that agree about what a script has made.
fn two_with(world: &World, made: &str) -> [Device; 2] {
    let [a, b] = world.devices(["laptop", "desk"]);
    shell(&a, made);
    agree(&[&a, &b]);
    [a, b]
}

/// What both have in the end, after the `first` to reach the server and the `second` did something while they were stopped.
fn met(made: &str, first: &str, second: &str) -> String {
    let world = World::new();
    let mut both = two_with(&world, made);
    both.iter_mut().for_each(Device::kill);
    for (device, script) in both.iter_mut().zip([first, second]) {
        shell(device, script);
        device.start();
        device.wait();
    }
    agree(&both.each_ref());
    shown(&both[0])
}

/// A device's tree, without the labels of conflicted copies.
fn shown(device: &Device) -> String {
    let short = |line: String| match line.find(" (conflicted copy").zip(line.find(')')) {
        Some((from, to)) => format!("{}(copy{}", &line[..from], &line[to..]),
        None => line,
    };
    device.tree().into_iter().map(short).collect::<Vec<_>>().join(" ")
}

#[test]
fn three_names_go_round_on_disks() {
    assert_eq!(
        met("w a x; w b y; w c z", "mv c t; mv b c; mv a b; mv t a", "w a edited"),
        "a=z b=edited c=y"
    );
}

#[test]
fn two_devices_move_directories_into_each_other() {
    assert_eq!(met("w a/f x; w b/g y", "mv a b", "mv b a"), "b/ b/a/ b/a/f=x b/g=y");
}

#[test]
fn two_devices_move_one_file_to_two_places() {
    assert_eq!(met("w f x; mkdir a b", "mv f b", "mv f a"), "a/ b/ b/f=x");
}

#[test]
fn two_devices_move_two_files_to_one_name() {
    assert_eq!(met("w a x; w b y", "mv b f", "mv a f"), "f(copy)=x f=y");
}

#[test]
fn one_device_moves_what_the_other_edits() {
    assert_eq!(met("w a x; w c x", "mv a b; w c z", "w a y; mv c d"), "b=y d=z");
}

#[test]
fn one_device_takes_a_file_from_a_directory_that_the_other_deletes() {
    assert_eq!(met("w d/f x; w d/g y; w stays s", "rm -r d", "mv d/f f"), "f=x stays=s");
}

#[test]
fn one_device_adds_to_a_directory_that_the_other_deletes() {
    assert_eq!(met("w d/f x; w stays s", "rm -r d", "w d/new z"), "d/ d/new=z stays=s");
}

#[test]
fn an_edit_follows_its_directory_and_not_the_one_that_got_its_name() {
    assert_eq!(met("w d/f x", "mv d e; w d/new z", "w d/f y"), "d/ d/new=z e/ e/f=y");
}

#[test]
fn an_edit_outlives_a_deletion_whichever_comes_first() {
    assert_eq!(met("w a x; w b x", "rm a; w b z", "w a y; rm b"), "a=y b=z");
}

#[test]
fn an_edit_outlives_the_deletion_of_its_directory() {
    assert_eq!(met("w a/b/f x; w a/g y; w stays s", "rm -r a", "w a/b/f z"), "a/ a/b/ a/b/f=z stays=s");
}

#[test]
fn a_move_outlives_a_deletion_whichever_comes_first() {
    assert_eq!(met("w a x; w d/f y", "rm a; mv d e", "mv a b; rm -r d"), "b=x e/ e/f=y");
}

#[test]
fn what_both_delete_is_gone_and_what_is_made_again_is_there_once() {
    assert_eq!(met("w a x; w b y", "rm a b; w b y", "rm a b; w b y"), "b=y");
}

#[test]
fn cases_change_while_a_daemon_is_stopped() {
    assert_eq!(met("w a x; w d/f y", "mv a A; mv d D", "w d/f z"), "A=x D/ D/f=z");
}

#[test]
fn a_bundle_is_replaced_in_whole() {
    assert_eq!(
        met(
            "w a.app/old x; w a.app/main x",
            "w new/main y; mv a.app gone; mv new a.app; rm -r gone",
            "w other z"
        ),
        "a.app/ a.app/main=y other=z"
    );
}

#[test]
fn forks_and_streams_that_were_copied_here_are_files_like_any() {
    assert_eq!(
        met("w f x; w ._f fork; w f:zone stream", "mv f g; mv ._f ._g", "w ._f other"),
        "._g=other f:zone=stream g=x"
    );
}

/// Has a file be on its way to the second device, slowly, until its limit is lifted.
fn begin_download([a, b]: [&Device; 2], name: &str) -> Vec<u8> {
    b.run(&["sync", "limit", "--down", "200K"]);
    let data = noise(1, 24 << 20);
    fs::write(a.root.join(name), &data).expect("it is written");
    a.wait();
    let has_begun = || fs::read_dir(b.root.join(".holdfast/tmp")).is_ok_and(|mut all| all.next().is_some());
    eventually("it comes", has_begun);
    data
}

#[test]
fn a_file_is_edited_while_its_next_version_comes() {
    let world = World::new();
    let [a, b] = two_with(&world, "w f x");
    let data = begin_download([&a, &b], "f");
    b.write("f", "meanwhile");
    b.run(&["sync", "limit", "--down", "none"]);
    agree(&[&a, &b]);
    assert!(shown(&b).starts_with("f(copy)=meanwhile f="), "{}", shown(&b));
    assert!(fs::read(b.root.join("f")).expect("it is read") == data);
}

#[test]
fn a_root_that_goes_during_a_download_or_a_pause_deletes_nothing() {
    for (pauses, going) in
        [(false, "mv ../desk ../away"), (true, "mv ../desk ../away"), (true, "rm -r ../desk")]
    {
        let world = World::new();
        let [a, b] = two_with(&world, "w d/f x; w g y");
        begin_download([&a, &b], "large");
        let before = a.tree();
        if pauses {
            b.run(&["sync", "pause"]);
            let lock = fs::File::open(b.root.join(".holdfast/lock")).expect("it is there");
            assert!(lock.try_lock().is_ok(), "who is paused has let go of the directory");
        }
        shell(&b, going);
        b.run(&["sync", "limit", "--down", "none"]);
        b.run(&["sync", "resume"]);
        b.refused(&["sync", "wait", "--timeout", "3"]);
        a.wait();
        assert_eq!(a.tree(), before, "{going}");
    }
}

#[test]
fn a_file_that_somebody_has_locked_is_synced_all_the_same() {
    let world = World::new();
    let [a, b] = two_with(&world, "w f x");
    let locked = fs::File::open(a.root.join("f")).expect("it is there");
    locked.lock().expect("nobody else has it");
    for (device, text) in [(&a, "here"), (&b, "there")] {
        device.write("f", text);
        agree(&[&a, &b]);
        assert_eq!(shown(&a), format!("f={text}"));
    }
}

#[test]
fn a_thousand_directories_deep_and_paths_beyond_all_limits_keep_nothing_else() {
    let world = World::new();
    let [a, b] = two_with(&world, "w before x");
    shell(&a, "mkdir -p $(printf 'd/%.0s' {1..1000}) $(printf '%0200d/' {1..170}); w after y");
    assert!(a.refused(&["sync", "wait", "--timeout", "200"]).contains("not synced"));
    assert!(a.run(&["sync", "status"]).contains("a path must be at most 1024 bytes"));
    b.wait();
    assert!(b.read("after") == "y" && b.has(&"d/".repeat(512)));
}

#[test]
fn what_moves_to_a_share_on_another_disk_counts_for_its_owner() {
    let world = World::new();
    let [a, b] = two_with(&world, "w stays x; head -c 100000 /dev/urandom >moves");
    let other = world.dir.path().join("other");
    fs::create_dir(&other).expect("it is made");
    let Some(_disk) = possible("mounting", Mounted::at(other.clone())) else { return };
    world.operate(&["user", "create", "bob", "--password-stdin"]);
    world.operate(&["user", "quota", "bob", "50000"]);
    let bob = world.device_of("bob", "phone");
    bob.run(&["spaces", "create", "team"]);
    bob.run(&["share", "team", "alice", "--role", "editor"]);
    a.run(&["sync", "add", "team", &other.display().to_string()]);
    shell(&a, "mv moves ../other");
    assert!(a.refused(&["sync", "wait", "--timeout", "60"]).contains("not synced"));
    world.operate(&["user", "quota", "bob", "none"]);
    agree(&[&a, &b]);
    assert_eq!(shown(&b), "stays=x");
    assert!(bob.output(&["cat", "team/moves"]).stdout == fs::read(other.join("moves")).expect("it is read"));
}

#[test]
fn a_file_that_takes_the_name_of_a_link_is_not_for_all_to_write() {
    let world = World::new();
    let [a, mut b] = two_with(&world, "w plain x; ln -s plain conf");
    b.kill();
    shell(&a, "rm conf; w conf y");
    a.wait();
    b.start();
    agree(&[&a, &b]);
    let mode = |name: &str| fs::metadata(b.root.join(name)).expect("it is there").permissions();
    assert_eq!(mode("conf"), mode("plain"));
}

#[test]
fn a_file_is_moved_over_another_name_of_itself() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    shell(&b, "w one x; ln one two");
    agree(&[&b, &a]);
    shell(&a, "mv one two");
    agree(&[&a, &b]);
    assert_eq!(shown(&b), "two=x");
}

#[test]
fn a_link_that_a_program_overwrites_is_gone() {
    let world = World::new();
    let [a, b] = two_with(&world, "ln -s elsewhere page");
    assert_eq!(world.client().request("PUT", "/docs/page", &[], b"text").status, 200);
    agree(&[&a, &b]);
    assert_eq!(shown(&a), "page=text");
}

#[test]
fn what_a_program_copies_is_a_link_or_may_be_run_as_before() {
    let world = World::new();
    let [a, b] = two_with(&world, "ln -s run link; printf x > run; chmod +x run");
    for name in ["link", "run"] {
        let source = format!("/docs/{name}");
        let copied =
            world.client().with_headers("PUT", &format!("{source}2"), &[("x-amz-copy-source", &source)], b"");
        assert_eq!(copied.status, 200);
    }
    agree(&[&a, &b]);
    assert_eq!(a.tree(), ["link2>run", "link>run", "run2=x*", "run=x*"]);
}

#[test]
fn a_link_that_a_large_file_overwrites_is_gone_though_the_download_is_interrupted() {
    let world = World::new();
    let [mut a, b] = two_with(&world, "ln -s elsewhere film");
    a.run(&["sync", "limit", "--down", "1M"]);
    assert_eq!(world.client().request("PUT", "/docs/film", &[], &common::noise(1, 12 << 20)).status, 200);
    common::eventually("some of it has come", || a.traffic().1 > 500_000);
    a.kill();
    a.run(&["sync", "limit", "--down", "none"]);
    a.start();
    agree(&[&a, &b]);
    assert_eq!(world.client().list("docs", ""), ["film"]);
    assert!(a.root.join("film").symlink_metadata().expect("it is there").is_file());
}

#[test]
fn more_names_than_one_commit_has_are_replaced_and_exchanged_at_once() {
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    shell(
        &a,
        "for d in old new files staged ring gone; do mkdir $d; for n in {1..600}; do echo $d $n >$d/$n; done; done",
    );
    shell(&a, "touch -d yesterday */*; mkdir stays; touch stays/{1..2000}");
    agree(&[&a, &b]);
    a.kill();
    shell(&a, "rm -r old; mv new old; mv staged/* files; rm -r gone; w gone file");
    shell(&a, "cd ring; mv 1 first; for n in {2..600}; do mv $n $((n - 1)); done; mv first 600");
    let wanted = a.tree();
    a.start();
    agree(&[&a, &b]);
    assert_eq!(b.tree(), wanted);
}

#[test]
fn what_is_put_back_while_its_deletion_is_asked_about_is_what_it_was() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    shell(&a, "w stays x; for n in {1..80}; do w d/e/$n $n; done");
    agree(&[&a, &b]);
    a.run(&["link", "create", "docs/d"]);
    shell(&a, "mv d ../away");
    assert!(a.refused(&["sync", "wait"]).contains("hf sync confirm"));
    shell(&a, "mv ../away d");
    agree(&[&a, &b]);
    assert_eq!(a.run(&["trash", "docs"]), "");
    assert_eq!(a.run(&["versions", "docs/d/e/1"]).lines().count(), 1);
    assert!(a.run(&["link", "list", "docs"]).contains("d/"));
}

#[test]
fn who_is_killed_in_a_ring_of_renames_leaves_no_name_of_its_own() {
    let world = World::new();
    let [mut a, mut b] = world.devices(["laptop", "desk"]);
    shell(&a, "mkdir ring; cd ring; for n in {1..1500}; do echo $n >$n; done; touch -d yesterday *");
    agree(&[&a, &b]);
    a.kill();
    b.kill();
    shell(&a, "cd ring; mv 1 first; for n in {2..1500}; do mv $n $((n - 1)); done; mv first 1500");
    let (wanted, client) = (a.tree(), world.client());
    // The middle of the ring comes in neither the first commit nor the last, and is far from both ends of the steps on a disk.
    a.start();
    eventually("the middle is there", || client.request("GET", "/docs/ring/750", &[], b"").body == b"751\n");
    a.kill();
    a.start();
    a.wait();
    b.start();
    eventually("the middle is here", || {
        fs::read(b.root.join("ring/750")).is_ok_and(|bytes| bytes == b"751\n")
    });
    b.kill();
    b.start();
    agree(&[&a, &b]);
    assert_eq!(b.tree(), wanted);
}

#[test]
fn directories_of_long_names_change_places_though_names_with_dots_are_ignored() {
    let world = World::new();
    let [a, b] = world.devices(["laptop", "desk"]);
    let names = "long=$(printf %0240d 0); one=a$long; two=b$long";
    shell(&a, &format!("{names}; w .hfignore $'.*\\n!.hfignore\\n/build/\\n'; w $one/file 1; w $two/file 2"));
    agree(&[&a, &b]);
    a.run(&["sync", "pause"]);
    shell(&a, &format!("{names}; mv $one between; mv $two $one; mv between $two"));
    a.run(&["sync", "resume"]);
    agree(&[&a, &b]);
    // Nothing stays hidden where nobody syncs any more.
    b.run(&["sync", "pause"]);
    b.write(".holdfast/aside/-1-plan", "on its way");
    b.run(&["sync", "remove", &b.root.display().to_string()]);
    assert_eq!(b.read("recovered-1-plan"), "on its way");
}
