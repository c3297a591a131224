//! When directories were modified: what people do to that travels, and what syncing does is undone.

use crate::common;
use common::{
    devices::{Device, World, agree},
    eventually,
};
use std::{
    fs::{self, File},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

/// A moment long ago.
fn day(number: u64) -> SystemTime {
    UNIX_EPOCH + Duration::new(1_000_000_000 + number * 86_400, 123_456_789)
}

fn touch(device: &Device, path: &str, time: SystemTime) {
    File::open(device.root.join(path)).and_then(|it| it.set_modified(time)).expect("it is touched");
}

fn time(device: &Device, path: &str) -> SystemTime {
    fs::metadata(device.root.join(path)).and_then(|it| it.modified()).expect("it is there")
}

/// Two devices that agree about `outer`, of day 1, with `inner`, of day 2, and `empty`, of day 3.
fn with_old_tree(world: &World) -> [Device; 2] {
    let [mut a, b] = world.devices(["laptop", "desk"]);
    a.kill();
    a.write("outer/inner/file", "text");
    fs::create_dir(a.root.join("outer/empty")).expect("it is made");
    PATHS.iter().zip(1..).for_each(|(path, number)| touch(&a, path, day(number)));
    a.start();
    agree(&[&a, &b]);
    [a, b]
}

const PATHS: [&str; 3] = ["outer", "outer/inner", "outer/empty"];

fn is_old(device: &Device) -> bool {
    PATHS.map(|path| time(device, path)) == [1, 2, 3].map(day)
}

#[test]
fn directories_come_with_their_times_and_keep_them_through_edits_and_renames() {
    let world = World::new();
    let [a, b] = with_old_tree(&world);
    assert!(is_old(&a) && is_old(&b));
    // Here it is written in place, there another file takes its place.
    a.write("outer/inner/file", "edited");
    for (from, to) in [("outer", "moved"), ("moved", "outer")] {
        agree(&[&a, &b]);
        fs::rename(a.root.join(from), a.root.join(to)).expect("it is renamed");
    }
    let mut late = world.device("phone");
    late.run(&["sync", "add", "docs", &late.root.display().to_string()]);
    late.start();
    agree(&[&a, &b, &late]);
    assert!(is_old(&a) && is_old(&b) && is_old(&late));
    late.run(&["sync", "unselect", &late.root.join("outer/inner").display().to_string()]);
    for device in [&late, &a] {
        device.wait();
        assert_eq!(time(device, "outer"), day(1));
    }
}

#[test]
fn a_directory_that_is_touched_or_gets_a_name_has_that_time_everywhere() {
    let world = World::new();
    let [a, b] = with_old_tree(&world);
    touch(&b, "outer/empty", day(9));
    eventually("it is heard of", || time(&a, "outer/empty") == day(9));
    b.write("outer/new", "text");
    let made = time(&b, "outer");
    eventually("that as well", || a.has("outer/new") && time(&a, "outer") == made);
    agree(&[&a, &b]);
    assert_eq!([time(&a, "outer"), time(&b, "outer"), time(&a, "outer/inner")], [made, made, day(2)]);
}

#[test]
fn a_directory_that_s3_puts_a_file_in_does_not_look_as_before() {
    let world = World::new();
    let [a, b] = with_old_tree(&world);
    assert_eq!(world.client().request("PUT", "/docs/outer/new", &[], b"text").status, 200);
    agree(&[&a, &b]);
    for device in [&a, &b] {
        assert!(time(device, "outer") > day(1000), "programs that look at it would miss the file");
        assert_eq!(time(device, "outer/inner"), day(2));
    }
}

#[test]
fn who_is_killed_while_a_directory_comes_gives_nobody_the_time_of_that() {
    let world = World::new();
    let [mut a, mut b] = world.devices(["laptop", "desk"]);
    a.kill();
    b.kill();
    (0..1500).for_each(|number| a.write(&format!("many/{number}"), "text"));
    touch(&a, "many", day(1));
    a.start();
    a.wait();
    b.start();
    eventually("some have come", || {
        fs::read_dir(b.root.join("many")).is_ok_and(|mut in_it| in_it.next().is_some())
    });
    b.kill();
    b.start();
    agree(&[&b, &a]);
    assert_eq!([time(&a, "many"), time(&b, "many")], [day(1); 2]);
}
