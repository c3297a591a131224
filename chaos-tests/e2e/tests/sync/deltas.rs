//! Only the changed parts of chunks travel, and a small change passes a backlog.

use crate::common::{
    devices::{Device, World, agree},
    eventually,
    mounted::has_fuse,
    network::counting_relay,
    noise,
};
use std::{
    fs::{self, File},
    os::unix::fs::FileExt,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::SeqCst},
    },
};

const BYTES: usize = 12_000_000;

/// Edits touch every chunk, so whole chunks would be the whole file.
const STRIDE: usize = 100_000;
const WIRE_BYTES_MAX: u64 = BYTES as u64 / 8;

fn counted(world: &World, name: &str) -> (Device, Arc<AtomicU64>) {
    let (address, passed) = counting_relay(&world.sync);
    (world.device_behind(name, &address, "tcp"), passed)
}

fn edit_everywhere(path: &str, seed: u64) -> Vec<u8> {
    let file = File::options().write(true).open(path).expect("it opens");
    for offset in (0..BYTES as u64).step_by(STRIDE) {
        file.write_all_at(&noise(seed + offset, 1000), offset).expect("it is written");
    }
    fs::read(path).expect("it is read")
}

fn assert_small(counters: [&AtomicU64; 2], what: &str) {
    let passed = counters.map(|counter| counter.swap(0, SeqCst));
    assert!(
        passed.iter().all(|bytes| (1..WIRE_BYTES_MAX).contains(bytes)),
        "{what}: {passed:?} bytes up and down"
    );
}

#[test]
fn scattered_edits_travel_as_deltas_between_synced_folders_and_with_cp() {
    let world = World::new();
    let [(mut laptop, up), (mut desk, down)] = ["laptop", "desk"].map(|name| counted(&world, name));
    laptop.run(&["spaces", "create", "docs"]);
    for device in [&mut laptop, &mut desk] {
        device.run(&["sync", "add", "docs", &device.path("")]);
        device.start();
    }
    fs::write(laptop.path("data"), noise(1, BYTES)).expect("it is written");
    agree(&[&laptop, &desk]);
    [&up, &down].iter().for_each(|counter| counter.store(0, SeqCst));

    let edited = edit_everywhere(&laptop.path("data"), 2);
    agree(&[&laptop, &desk]);
    assert_small([&up, &down], "overwritten");

    let shifted: Vec<u8> = edited.chunks(STRIDE).flat_map(|piece| [piece, b"inserted"].concat()).collect();
    fs::write(laptop.path("data"), &shifted).expect("it is written");
    agree(&[&laptop, &desk]);
    assert_small([&up, &down], "inserted");

    laptop.kill();
    desk.kill();
    let copied = edit_everywhere(&laptop.path("data"), 3);
    laptop.run(&["cp", &laptop.path("data"), "docs:data"]);
    desk.run(&["cp", "docs:data", &desk.path("data")]);
    assert!(fs::read(desk.path("data")).is_ok_and(|bytes| bytes == copied));
    assert_small([&up, &down], "copied");
}

/// Unmounts when it is dropped.
struct Mounted(Device);

impl Drop for Mounted {
    fn drop(&mut self) {
        self.0.output(&["unmount", "--force", &self.0.path("")]);
    }
}

#[test]
fn scattered_edits_travel_as_deltas_between_mounts() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    let [(laptop, up), (desk, down)] = ["laptop", "desk"].map(|name| counted(&world, name));
    laptop.run(&["spaces", "create", "docs"]);
    let first = noise(1, BYTES);
    world.client().put("/docs/data", &first);
    let mounts = [laptop, desk].map(Mounted);
    let shows = |device: &Device, bytes: &[u8]| fs::read(device.path("data")).is_ok_and(|now| now == bytes);
    for Mounted(device) in &mounts {
        device.run(&["mount", &device.path(""), "docs"]);
        assert!(shows(device, &first));
    }
    [&up, &down].iter().for_each(|counter| counter.store(0, SeqCst));
    let edited = edit_everywhere(&mounts[0].0.path("data"), 2);
    mounts[0].0.wait();
    assert!(world.client().get("/docs/data") == edited, "the wait ended before the upload");
    eventually("the other mount shows the edit", || shows(&mounts[1].0, &edited));
    assert_small([&up, &down], "mounts");
}

#[test]
fn a_letter_passes_a_backlog_in_both_directions() {
    const PHOTOS: u64 = 200;
    let world = World::new();
    let [laptop] = world.devices(["laptop"]);
    laptop.run(&["sync", "limit", "--up", "200K", "--down", "200K"]);
    let s3 = world.client();
    laptop.run(&["sync", "pause"]);
    for number in 0..PHOTOS {
        fs::write(laptop.path(&format!("mine-{number}")), noise(number, 100_000)).expect("it is written");
        s3.put(&format!("/docs/hers-{number}"), &noise(PHOTOS + number, 100_000));
    }
    laptop.run(&["sync", "resume"]);
    let count = |names: Vec<String>, prefix: &str| {
        names.iter().filter(|name| name.starts_with(prefix)).count() as u64
    };
    eventually("the backlog moves", || count(s3.list("docs", ""), "mine") > 0);
    laptop.write("the letter", "text");
    s3.put("/docs/the answer", b"text");
    eventually("both arrive", || laptop.has("the answer") && count(s3.list("docs", ""), "the letter") == 1);
    assert!(count(s3.list("docs", ""), "mine") < PHOTOS / 2 && count(laptop.tree(), "hers") < PHOTOS / 2);
}
