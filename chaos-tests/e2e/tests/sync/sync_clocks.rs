//! Daemons whose clocks are wrong, and are set while they work.

use crate::common;
use common::{
    devices::{Device, World, agree},
    harness::clock::Clock,
};
use std::time::UNIX_EPOCH;

const HOUR: i64 = 3600;
const YEAR: i64 = 365 * 24 * HOUR;

/// Restarts a device's daemon with a clock that is `ahead` seconds fast.
fn restart_with_clock(device: &mut Device, ahead: i64) -> Clock {
    let clock = Clock::new(&device.home, "daemon").expect("a clock");
    clock.set(ahead).expect("the offset is written");
    device.kill();
    device.start_as(device.command(&["daemon"]).envs(clock.environment()));
    clock
}

#[test]
fn clocks_that_are_decades_apart_decide_nothing() {
    let world = World::new();
    let [mut early, mut late] = world.devices(["laptop", "desk"]);
    let _clocks = [restart_with_clock(&mut early, -10 * YEAR), restart_with_clock(&mut late, 30 * YEAR)];
    for round in 0..2 {
        for (writer, reader) in [(&late, &early), (&early, &late)] {
            let text = format!("{round} {}", writer.root.ends_with("desk"));
            writer.write("file", &text);
            agree(&[writer, reader]);
            assert_eq!(reader.tree(), [format!("file={text}")]);
        }
    }
    // A conflicted copy has the date of the device that made it: its clock was wrong indeed.
    late.run(&["sync", "pause"]);
    late.write("file", "second");
    early.write("file", "first");
    early.wait();
    late.run(&["sync", "resume"]);
    agree(&[&late, &early]);
    let year = 1970 + UNIX_EPOCH.elapsed().expect("it is later").as_secs() as i64 / YEAR;
    let is_dated = |line: &String| {
        (year + 28..year + 32).any(|year| line.contains("on desk ") && line.contains(&format!(", {year}-")))
    };
    assert_eq!((early.read("file").as_str(), early.tree().iter().any(is_dated)), ("first", true));
}

#[test]
fn a_clock_that_jumps_while_files_are_synced_loses_no_edit() {
    let world = World::new();
    let [mut a, b] = world.devices(["laptop", "desk"]);
    let clock = restart_with_clock(&mut a, 0);
    for (round, ahead) in [-7 * HOUR, 9 * HOUR, -YEAR, 0].into_iter().enumerate() {
        for number in 0..200 {
            // Each is as long as the one before.
            a.write(&format!("from a/{number}"), &format!("round {round}"));
            b.write(&format!("from b/{number}"), &format!("round {round}"));
            if number == 100 {
                clock.set(ahead).unwrap();
            }
        }
        agree(&[&a, &b]);
        let tree = b.tree();
        let current = tree.iter().filter(|line| line.ends_with(&format!("=round {round}")));
        assert_eq!((current.count(), tree.len()), (400, 402));
    }
}
