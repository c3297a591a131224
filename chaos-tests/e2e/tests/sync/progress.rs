//! What `hf` shows during the transfer of one large file.

use crate::common::{
    devices::{Device, World, agree},
    eventually, noise,
};
use std::fs;

const BYTES: u64 = 24 << 20;

fn bytes_left(device: &Device) -> u64 {
    device.json(&["sync", "status"])[0]["bytes_left"].as_u64().expect("a number")
}

#[test]
fn the_bytes_left_fall_while_a_large_file_is_transferred() {
    let world = World::new();
    let [laptop, desktop] = world.devices(["laptop", "desktop"]);
    let limits = [(&laptop, "--up"), (&desktop, "--down")];
    for (device, direction) in limits {
        device.run(&["sync", "limit", direction, "2M"]);
    }
    let outside = world.dir.path().join("film");
    fs::write(&outside, noise(1, BYTES as usize)).expect("it is written");
    fs::rename(outside, laptop.path("film")).expect("it is moved");
    for (device, direction) in limits {
        eventually("a part of the file is left", || (1..BYTES - (2 << 20)).contains(&bytes_left(device)));
        device.run(&["sync", "limit", direction, "none"]);
    }
    agree(&[&laptop, &desktop]);
    assert_eq!((bytes_left(&laptop), bytes_left(&desktop)), (0, 0));
}
