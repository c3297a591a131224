//! How long a saved letter takes on a line of 2 Mbit/s while 240 MB of photos wait for that line.

use holdfast_e2e::{
    devices::{Device, World},
    eventually,
    mounted::has_fuse,
    network::Network,
    noise,
};
use std::{
    fs,
    path::Path,
    sync::atomic::Ordering,
    thread,
    time::{Duration, Instant},
};

const BYTES_PER_SECOND: u64 = 250_000;
const LETTER_BYTES: usize = 30_000;
const LETTERS: u64 = 5;

/// The time that the photos get to fill the line, and the pause between two letters.
const HEAD_START: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_secs(3);

#[derive(Clone, Copy)]
enum Case {
    Up,
    Down,
    MountUp,
    /// The mount is pinned, so it downloads the photos.
    MountDown,
}

fn write_photos(directory: &Path, (count, bytes): (u64, usize)) {
    fs::create_dir(directory).expect("it is made");
    for number in 0..count {
        fs::write(directory.join(format!("IMG_{number:04}.jpg")), noise(number, bytes))
            .expect("it is written");
    }
}

fn sync(device: &mut Device) {
    device.run(&["sync", "add", "docs", &device.path("")]);
    device.start();
    device.wait();
}

/// The seconds until each letter has arrived on the other device.
fn measure(case: Case, photos: (u64, usize)) -> Vec<f64> {
    let world = World::with(&["--search-engine", "off"]);
    let line = Network::to(&world.sync);
    let (mut slow, mut fast) = (world.device_behind("laptop", &line.address, "quic"), world.device("desk"));
    fast.run(&["spaces", "create", "docs"]);
    sync(&mut fast);
    fast.write("letter.odt", "draft");
    fast.wait();
    let (is_mount, top) = (matches!(case, Case::MountUp | Case::MountDown), slow.path(""));
    match is_mount {
        true => drop(slow.run(&["mount", &top, "docs"])),
        false => sync(&mut slow),
    }
    if matches!(case, Case::MountDown) {
        slow.run(&["pin", &top]);
    }
    assert_eq!(slow.read("letter.odt"), "draft");
    line.habits.bytes_per_second.store(BYTES_PER_SECOND, Ordering::Relaxed);
    let (from, to) = if matches!(case, Case::Up | Case::MountUp) { (&slow, &fast) } else { (&fast, &slow) };
    write_photos(&from.root.join("Holiday"), photos);
    thread::park_timeout(HEAD_START);
    let send = |number: u64| {
        thread::park_timeout(PAUSE);
        let (letter, saved) = (noise(1000 + number, LETTER_BYTES), Instant::now());
        fs::write(from.root.join("letter.odt"), &letter).expect("it is written");
        eventually("the letter arrives", || {
            fs::read(to.root.join("letter.odt")).is_ok_and(|now| now == letter)
        });
        saved.elapsed().as_secs_f64()
    };
    let seconds = (0..LETTERS).map(send).collect();
    assert!(
        line.habits.carried_bytes.load(Ordering::Relaxed) > BYTES_PER_SECOND * 10,
        "the photos did not move"
    );
    if is_mount {
        line.habits.bytes_per_second.store(0, Ordering::Relaxed);
        slow.run(&["unmount", "--force", &top]);
    }
    seconds
}

fn main() {
    println!(
        "| Seconds for a letter, median (longest) of {LETTERS} | 60 photos of 4 MB | 2,400 of 100 kB |\n|---|--:|--:|"
    );
    let mut cases = vec![("From a synced folder", Case::Up), ("To a synced folder", Case::Down)];
    if has_fuse() {
        cases.extend([("From a mount", Case::MountUp), ("To a pinned mount", Case::MountDown)]);
    }
    for (name, case) in cases {
        let [large, small] = [(60, 4_000_000), (2400, 100_000)].map(|photos| {
            let mut seconds = measure(case, photos);
            seconds.sort_by(f64::total_cmp);
            format!("{:.1} ({:.1})", seconds[seconds.len() / 2], seconds[seconds.len() - 1])
        });
        println!("| {name} | {large} | {small} |");
    }
}
