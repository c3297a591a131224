//! Measures how deduplication scatters an image that is uploaded every night with a few changes.

use super::{SETTLE, device::XFS, disks_of};
use crate::{
    data::{KIB, MIB},
    load::{self, Limit},
    options::Config,
    process,
    report::{Outcome, median},
    s3::Connection,
    systems::{PROBE_KEY, Spec, System},
};
use holdfast_e2e::{noise, random::Rng};
use serde_json::json;
use std::{io, path::Path, process::Command, time::Duration};

const IMAGE_MIB: u64 = 32;
const NIGHTS: u64 = 30;
const NIGHTS_KEPT: u64 = 7;
const CHANGES: usize = 8;
const CHANGE_BYTES: usize = 8 * KIB as usize;

/// The pause between uploads, in which garbage collection and compaction run.
const DAY: Duration = Duration::from_millis(700);

struct Reading {
    seeks_per_mib: f64,
    mb_per_s: f64,
    disk_mib: u64,
}

pub fn measure(spec: &Spec, scratch: &Path, config: &Config) -> io::Result<Outcome> {
    let mut system = spec.start_on_hdds(scratch, XFS)?;
    Connection::open(&system.endpoint)?.delete(PROBE_KEY)?;
    let (mut rng, mut image) = (Rng::new(1), noise(2, (IMAGE_MIB * MIB) as usize));
    let (nights, mut readings) = (config.scaled(NIGHTS), Vec::new());
    for night in 1..=nights {
        for _ in 0..CHANGES {
            let offset = rng.below(image.len() / CHANGE_BYTES) * CHANGE_BYTES;
            image[offset..][..CHANGE_BYTES].copy_from_slice(&noise(rng.bits(), CHANGE_BYTES));
        }
        let mut connection = Connection::open(&system.endpoint)?;
        connection.put_bytes(&night.to_string(), &image)?;
        if night > NIGHTS_KEPT {
            connection.delete(&(night - NIGHTS_KEPT).to_string())?;
        }
        drop(connection);
        process::pause(DAY);
        if night == 1 || night == nights {
            let reading;
            (system, reading) = read_cold(spec, system, &night.to_string(), &image, config)?;
            readings.push(reading);
        }
    }
    Ok(note(&readings[0], &readings[1], nights))
}

fn read_cold(
    spec: &Spec,
    mut system: System,
    key: &str,
    image: &[u8],
    config: &Config,
) -> io::Result<(System, Reading)> {
    wait_for_compaction(&system)?;
    let (mut seeks, mut rates) = (Vec::new(), Vec::new());
    for _ in 0..config.repeats {
        system = spec.restart_cold(system)?;
        let sample = disks_of(&system).timed(|| {
            load::drive(&system, 1, &Limit::requests(1), |connection, _, _| {
                let mut rest = Some(image);
                connection.get(key, IMAGE_MIB * MIB, None, |bytes| {
                    rest = rest.and_then(|rest| rest.strip_prefix(bytes))
                })?;
                rest.map(drop)
                    .ok_or_else(|| io::Error::other(format!("GET {key} returned the wrong content")))
            })
        })?;
        seeks.extend(sample.disk_work.map(|work| work.seeks as f64 / IMAGE_MIB as f64));
        rates.push(image.len() as f64 / 1e6 / sample.seconds);
    }
    let mut du = Command::new("sh");
    du.args(["-c", r#"du -cm "$0"/*/segments | tail -n 1 | cut -f 1"#]).arg(disks_of(&system).mounts());
    let disk_mib = process::output(&mut du)?.trim().parse().map_err(io::Error::other)?;
    Ok((system, Reading { seeks_per_mib: median(seeks), mb_per_s: median(rates), disk_mib }))
}

fn wait_for_compaction(system: &System) -> io::Result<()> {
    let mut last = None;
    process::wait_until("compaction to settle", SETTLE, &mut [], || {
        let counters = ["chunks_condemned", "compacted_packs", "deleted_packs"];
        let now = counters.map(|name| system.metric(&format!("holdfast_{name}_total")));
        last.replace(now) == Some(now)
    })
}

fn note(first: &Reading, last: &Reading, nights: u64) -> Outcome {
    let text = |Reading { seeks_per_mib, mb_per_s, disk_mib }: &Reading| {
        format!(
            "{seeks_per_mib:.2} seeks per MiB at {mb_per_s:.0} MB/s, with {disk_mib} MiB of shards on disk"
        )
    };
    let figures = |Reading { seeks_per_mib, mb_per_s, disk_mib }: &Reading| json!({"seeks_per_mib": seeks_per_mib, "mb_per_s": mb_per_s, "disk_mib": disk_mib});
    let (seeks, speed) = (last.seeks_per_mib / first.seeks_per_mib, last.mb_per_s / first.mb_per_s);
    Outcome::Note {
        text: format!(
            "a cold read of night 1 takes {}. Night {nights} takes {}. That is {seeks:.2}x the seeks and {speed:.2}x \
             the speed. The image of {IMAGE_MIB} MiB gets {CHANGES} changes of 8 KiB each night, and the last \
             {NIGHTS_KEPT} nights are kept.",
            text(first),
            text(last),
        ),
        figures: json!({"first": figures(first), "last": figures(last), "seek_ratio": seeks, "speed_ratio": speed}),
    }
}
