//! The bytes on the wire for small edits of a large file, beside rsync's.

use crate::{data::Content, process};
use holdfast_e2e::{devices::World, network::counting_relay, random::Rng};
use std::{
    collections::BTreeSet,
    fs::{self, File},
    io,
    os::unix::fs::FileExt,
    path::Path,
    process::Command,
    sync::atomic::Ordering,
};

/// Each case changes one hundredth of the file: its name, the number of places, and the bytes at each place.
const CASES: [(&str, u64, u64); 3] =
    [("in one place", 1, 2_000_000), ("in 100 places", 100, 20_000), ("in 488 pages of 4 KiB", 488, 4096)];
const FILE_BYTES: u64 = 200_000_000;

/// Prints the table. Holdfast's bytes are those of both directions of a device's TCP connections, with TLS.
pub fn run() -> io::Result<()> {
    let world = World::with(&["--search-engine", "off"]);
    let devices = ["source", "destination"].map(|name| {
        let (address, passed) = counting_relay(&world.sync);
        let mut device = world.device_behind(name, &address, "tcp");
        if name == "source" {
            device.run(&["spaces", "create", "docs"]);
        }
        device.run(&["sync", "add", "docs", &device.path("")]);
        device.start();
        (device, passed)
    });
    let [file, arrived] = devices.each_ref().map(|(device, _)| device.root.join("data"));
    let copy = world.dir.path().join("rsync's copy");
    let arrive = || {
        devices.iter().for_each(|(device, _)| device.wait());
        if fs::read(&file)? == fs::read(&arrived)? {
            Ok(())
        } else {
            Err(io::Error::other("the devices differ"))
        }
    };
    fs::write(&copy, Content::unique(FILE_BYTES).to_vec())?;
    fs::copy(&copy, &file)?;
    arrive()?;
    println!("| 1 % of 200 MB changed, MB on the wire | up | down | rsync |\n|---|--:|--:|--:|");
    let (mut rng, counts) =
        (Rng::new(1), || devices.each_ref().map(|(_, passed)| passed.load(Ordering::Relaxed)));
    for (name, count, bytes) in CASES {
        let (before, mut places) = (counts(), BTreeSet::new());
        while (places.len() as u64) < count {
            places.insert(rng.below((FILE_BYTES / bytes) as usize) as u64 * bytes);
        }
        let edited = File::options().write(true).open(&file)?;
        places
            .iter()
            .try_for_each(|offset| edited.write_all_at(&Content::unique(bytes).to_vec(), *offset))?;
        drop(edited);
        arrive()?;
        let after = counts();
        let [up, down, rsync] = [after[0] - before[0], after[1] - before[1], rsync_bytes(&file, &copy)?]
            .map(|bytes| bytes as f64 / 1e6);
        println!("| {name} | {up:.1} | {down:.1} | {rsync:.1} |");
    }
    println!();
    Ok(())
}

/// Updates `copy` with rsync's delta algorithm, and returns the bytes that it reports as sent and received.
fn rsync_bytes(file: &Path, copy: &Path) -> io::Result<u64> {
    let options = ["--no-whole-file", "--ignore-times", "--stats", "--no-human-readable"];
    let report = process::output(Command::new("rsync").args(options).arg(file).arg(copy))?;
    let totals = report.lines().filter(|line| line.starts_with("Total bytes "));
    totals
        .map(|line| line.rsplit(' ').next().unwrap_or_default().parse::<u64>().map_err(io::Error::other))
        .sum()
}
