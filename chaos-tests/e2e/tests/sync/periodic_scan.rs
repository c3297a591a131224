//! The daemon's periodic scan. It runs every 30 seconds in a folder that cannot be watched.

use crate::common::{
    devices::{Device, World},
    eventually,
};
use std::{thread::park_timeout, time::Duration};

const NO_INOTIFY: &str = "#include <errno.h>\nint inotify_init1(int flags) { errno = EMFILE; return -1; }";

fn restart_unwatched(device: &mut Device) {
    device.restart_with_preload(NO_INOTIFY);
    device.wait();
    assert!(device.run(&["sync", "status"]).contains("a scan every 30 s"));
}

#[test]
fn a_periodic_scan_calls_the_server_only_if_it_finds_a_change() {
    let world = World::new();
    let [mut laptop, desktop] = world.devices(["laptop", "desktop"]);
    restart_unwatched(&mut laptop);
    // The subscription is opened after the first pass.
    park_timeout(Duration::from_secs(5));
    let before = laptop.traffic();
    park_timeout(Duration::from_secs(30));
    assert_eq!(laptop.traffic(), before);

    laptop.write("found", "by a scan");
    eventually("the next scan uploads the file", || desktop.has("found"));
    desktop.write("announced", "by the server");
    eventually("the laptop still follows the server", || laptop.has("announced"));
}
