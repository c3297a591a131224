//! Daemons on real disks of their own: a memory card, and one that loses power.

use crate::common;
use common::{
    devices::{Device, World, agree},
    eventually,
    mounted::{Image, Mounted},
    possible,
    random::{Rng, number},
};
use std::{
    fs::{self, File, Permissions},
    io::Write,
    os::unix::fs::PermissionsExt,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

/// A device whose directory is on an exFAT. It ends before that is unmounted.
struct Camera {
    device: Device,
    mounted: Option<Mounted>,
    card: Image,
}

impl Camera {
    fn new(world: &World) -> Option<Self> {
        let card = possible("making an exFAT", Image::exfat(world.dir.path().join("card"), 64))?;
        let mounted = Some(possible("mounting an exFAT", card.mount())?);
        let mut device = world.device("camera");
        device.root = card.path.join("docs");
        device.run(&["sync", "add", "docs", &device.root.display().to_string()]);
        device.start();
        Some(Self { device, mounted, card })
    }

    /// Takes the card out, has something be done with it elsewhere, and puts it back: its inodes are others then.
    fn lend(&mut self, meanwhile: impl FnOnce(&Device)) {
        self.device.kill();
        meanwhile(&self.device);
        self.mounted = None;
        self.mounted = Some(self.card.mount().expect("it is mounted again"));
        self.device.start();
    }
}

/// What a device has, whoever may run it: on a card everybody may.
fn contents(device: &Device) -> Vec<String> {
    device.tree().into_iter().map(|line| line.trim_end_matches('*').to_owned()).collect()
}

fn agree_but_in_modes(a: &Device, camera: &Device) {
    [a, camera, a, camera].iter().for_each(|device| device.wait());
    assert_eq!(contents(a), contents(camera), "{}", camera.log());
}

fn modified(device: &Device, path: &str) -> SystemTime {
    fs::metadata(device.root.join(path)).and_then(|found| found.modified()).expect("it is there")
}

fn set_modified(device: &Device, path: &str, time: SystemTime) {
    File::open(device.root.join(path)).and_then(|file| file.set_modified(time)).expect("it is there");
}

#[test]
fn a_memory_cards_times_modes_and_inodes_change_nothing_for_others() {
    let world = World::new();
    let [a] = world.devices(["laptop"]);
    let taken = UNIX_EPOCH + Duration::new(1_700_000_001, 234_567_891);
    let files = ["roll/one", "roll/two", "run"];
    for path in files {
        a.write(path, path);
        set_modified(&a, path, taken);
    }
    fs::set_permissions(a.root.join("run"), Permissions::from_mode(0o755)).expect("it is there");
    a.wait();
    let Some(mut camera) = Camera::new(&world) else { return };
    let before = a.tree();
    let check = |camera: &Camera| {
        agree_but_in_modes(&a, &camera.device);
        assert_eq!(a.tree(), before);
        for path in files {
            assert_eq!(modified(&a, path), taken, "{path}");
            assert_eq!(a.run(&["versions", &format!("docs/{path}")]).lines().count(), 1, "{path}");
        }
    };
    check(&camera);
    assert!(modified(&camera.device, "run") != taken, "the card keeps less of a time");
    camera.lend(|_| {});
    check(&camera);
    // As when it is read in another time zone.
    let hour = Duration::from_secs(3600);
    camera.lend(|card| files.iter().for_each(|path| set_modified(card, path, modified(card, path) + hour)));
    check(&camera);
}

#[test]
fn edits_within_one_tick_of_a_memory_cards_clock_all_arrive() {
    let world = World::new();
    let [a] = world.devices(["laptop"]);
    let Some(mut camera) = Camera::new(&world) else { return };
    for round in 0..10 {
        // As long as the one before, and mostly of the same second.
        let text = format!("round {round}");
        camera.device.write("note", &text);
        eventually("it arrives", || a.has("note") && a.read("note") == text);
    }
    camera.lend(|card| card.write("note", "round X"));
    agree_but_in_modes(&a, &camera.device);
    assert_eq!(a.tree(), ["note=round X"]);
}

#[test]
fn names_that_a_memory_card_does_not_tell_apart_are_not_mixed_up() {
    let world = World::new();
    let [a] = world.devices(["laptop"]);
    let Some(camera) = Camera::new(&world) else { return };
    let card = &camera.device;
    a.write("Plan", "first");
    a.write("roll/in", "inside");
    agree_but_in_modes(&a, card);
    a.write("plan", "second");
    a.write("ROLL/in", "of the other");
    a.write("what?", "no card has such a name");
    a.wait();
    assert!(card.refused(&["sync", "wait", "--timeout", "60"]).contains("not synced"));
    let status = card.run(&["sync", "status"]);
    assert!(
        status.contains("plan: ") && status.contains("only in case") && status.contains("valid on Windows"),
        "{status}"
    );
    card.write("Plan", "third");
    eventually("the one that it has is synced", || a.read("Plan") == "third");
    // A file that is deleted before the daemon has recorded its download is downloaded again.
    a.wait();
    assert_eq!(contents(card), ["Plan=third", "roll/", "roll/in=inside"]);
    assert_eq!((a.read("plan"), a.read("ROLL/in")), ("second".to_owned(), "of the other".to_owned()));
    // When one goes, the other has room.
    fs::remove_dir_all(a.root.join("roll")).expect("it is there");
    for path in ["Plan", "what?"] {
        fs::remove_file(a.root.join(path)).expect("it is there");
    }
    a.wait();
    // For a second after a removal, the kernel's cache may still find the other spelling on FUSE. A later attempt succeeds.
    eventually("the other spelling has room", || card.output(&["sync", "wait"]).status.success());
    agree_but_in_modes(&a, card);
    assert_eq!(a.tree(), ["ROLL/", "ROLL/in=of the other", "plan=second"]);
    for (device, names) in
        [(&a, [("plan", "PLAN"), ("ROLL", "Roll")]), (card, [("PLAN", "Plan"), ("Roll", "ROLL")])]
    {
        for (from, to) in names {
            fs::rename(device.root.join(from), device.root.join(to)).expect("it is there");
        }
        agree_but_in_modes(&a, card);
        let [(_, file), (_, directory)] = names;
        assert_eq!(
            a.tree(),
            [format!("{file}=second"), format!("{directory}/"), format!("{directory}/in=of the other")]
        );
    }
}

#[test]
fn a_name_of_more_than_255_bytes_is_synced_on_a_memory_card() {
    let world = World::new();
    let [a] = world.devices(["laptop"]);
    let Some(camera) = Camera::new(&world) else { return };
    let (card, long) = (&camera.device, "漢".repeat(90));
    let on_server = format!("docs:{long}");
    for text in ["first", "edited on the card"] {
        card.write(&long, text);
        card.wait();
        assert_eq!(a.run(&["cat", &on_server]), text);
    }
    let source = world.dir.path().join("source");
    fs::write(&source, "edited on the server").expect("it is written");
    a.run(&["cp", &source.display().to_string(), &on_server]);
    card.wait();
    assert_eq!(card.read(&long), "edited on the server");
}

/// Files that each device writes between two power cuts.
const WRITTEN: usize = 40;

/// Some pages, of which each says whose it is.
fn text_of(path: &str, round: u64) -> String {
    format!("{path} in round {round}\n").repeat(1000)
}

/// Saves a file as a careful editor does.
fn save(device: &Device, path: &str, text: &str) {
    let (path, part) = (device.root.join(path), device.root.join("saved.part"));
    let mut file = File::create(&part).expect("it is made");
    file.write_all(text.as_bytes()).and_then(|()| file.sync_all()).expect("it is written");
    fs::rename(&part, &path).expect("it is there");
    File::open(&device.root).and_then(|root| root.sync_all()).expect("it is durable");
}

#[test]
fn a_device_that_loses_power_in_the_middle_of_syncing_loses_nothing_else() {
    let world = World::new();
    let [a] = world.devices(["desk"]);
    let Some(disk) = possible("making a disk", Image::ext4(world.dir.path().join("disk"), 512)) else {
        return;
    };
    let Some(mut mounted) = possible("mounting a disk", disk.mount()) else { return };
    let (home, root) = (disk.path.join("home"), disk.path.join("docs"));
    let mut b = Device { home, root, daemon: None, transport: None };
    b.login(&world.sync, "alice", "laptop");
    b.run(&["sync", "add", "docs", &b.root.display().to_string()]);
    b.start();
    let [theirs, ours] =
        ["theirs", "ours"].map(|whose| (0..WRITTEN).map(|n| format!("{whose} {n}")).collect::<Vec<_>>());
    let mut rng = Rng::new(1);
    for round in 0..number("HOLDFAST_CRASH_ROUNDS", 8) {
        b.run(&["sync", "pause"]);
        theirs.iter().for_each(|path| a.write(path, &text_of(path, round)));
        ours.iter().for_each(|path| save(&b, path, &text_of(path, round)));
        a.wait();
        // The power goes as soon as one of them has come or gone: there is no time for polite waiting.
        let (device, path) = [(&b, &theirs), (&a, &ours)].map(|(to, paths)| (to, &paths[rng.below(WRITTEN)]))
            [round as usize % 2];
        b.run(&["sync", "resume"]);
        let has_it =
            || fs::read_to_string(device.root.join(path)).is_ok_and(|text| text == text_of(path, round));
        eventually("one of them is synced", || (0..2000).any(|_| has_it()));
        assert!(mounted.cut_power());
        b.kill();
        drop(mounted);
        mounted = disk.mount().expect("it is mounted again");
        for path in theirs.iter().filter(|path| b.has(path)) {
            assert!(
                (round.saturating_sub(1)..=round).any(|round| b.read(path) == text_of(path, round)),
                "{path} is torn"
            );
        }
        let _left = fs::remove_file(b.home.join("daemon.sock"));
        b.start();
        agree(&[&a, &b]);
        assert_eq!(a.tree().len(), 2 * WRITTEN, "round {round} left copies: {:?}", a.tree());
        assert!(theirs.iter().chain(&ours).all(|path| a.read(path) == text_of(path, round)), "round {round}");
    }
    b.kill();
}
