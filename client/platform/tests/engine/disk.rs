//! What is done in a directory on a disk.

use holdfast_client_engine::{disk::Disk, state::Info, system::System};
use holdfast_client_platform::Folder;
use std::{io, sync::Arc};

#[test]
fn who_begins_anew_meets_no_name_of_before() {
    let root = tempfile::tempdir().expect("a temporary directory");
    for _ in 0..2 {
        let disk = Disk::new(Arc::new(Folder::open(root.path()).expect("a directory")));
        disk.prepare("mark").expect("it is ours");
        std::fs::write(root.path().join("a"), "text").expect("it is written");
        let expected = Info::of(&disk.glance(&[b"a".to_vec()]).expect("it is there"));
        assert!(disk.remove_file(&[b"a".to_vec()], &expected, false).expect("it goes to the trash"));
    }
    let days = std::fs::read_dir(root.path().join(".holdfast/trash")).expect("it is listed");
    let day = days.flatten().next().expect("there is one").path();
    assert_eq!(std::fs::read_dir(day).expect("it is listed").count(), 2);
}

#[test]
fn a_file_that_was_begun_goes_on_behind_what_is_right() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let disk = Disk::new(Arc::new(Folder::open(root.path()).expect("a directory")));
    disk.prepare("mark").expect("it is ours");
    let begun = disk.go_on(b"partial-1-2", |_| panic!("nothing is there")).expect("it is made");
    begun.append(b"right, wrong").expect("it is written");
    let on = disk.go_on(b"partial-1-2", |there| there.stat().expect("it is there").size - 5);
    let on = on.expect("it is there");
    on.append(b"and all").expect("it is written");
    let written = disk.finish(b"partial-1-2", &*on, 0, false, true).expect("it is written");
    disk.place(&written, &[b"file".to_vec()]).expect("nothing is there");
    assert_eq!(std::fs::read(root.path().join("file")).expect("it is there"), b"right, and all");
}

#[test]
fn what_does_not_fit_beside_what_others_write_is_not_begun() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let open = || Disk::new(Arc::new(Folder::open(root.path()).expect("a directory")));
    let (disk, other) = (open(), open());
    let free = Folder::open(root.path()).and_then(|linux| linux.free()).expect("it is known");
    let mut most = disk.reserve(free / 4 * 3).expect("there is room");
    for disk in [&disk, &other] {
        let error = disk.reserve(free / 2).err().expect("it does not fit");
        assert_eq!(error.kind(), io::ErrorKind::StorageFull);
    }
    most.fill(free / 2);
    drop(disk.reserve(free / 2).expect("what is written is not counted twice"));
    drop(most);
    drop(other.reserve(free / 4 * 3).expect("there is room again"));
}

#[test]
fn only_the_servers_clock_empties_the_trash() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let disk = Disk::new(Arc::new(Folder::open(root.path()).expect("a directory")));
    disk.prepare("mark").expect("it is ours");
    let days = root.path().join(".holdfast/trash");
    for day in ["2026-01-01", "2026-03-01", "no day"] {
        std::fs::create_dir(days.join(day)).expect("it is made");
        std::fs::write(days.join(day).join("file"), "text").expect("it is written");
    }
    let left = || std::fs::read_dir(&days).expect("it is listed").count();
    disk.empty_trash(30);
    assert_eq!(left(), 3, "this device's clock is years ahead, perhaps");
    // The fifth of March 2026.
    assert!(disk.hear_time(1_772_668_800_000) && !disk.hear_time(1_772_668_900_000));
    disk.empty_trash(30);
    assert_eq!(left(), 2);
    // It is no earlier than that, whatever this device says.
    assert!(disk.today().to_string().as_str() >= "2026-03-05");
}
