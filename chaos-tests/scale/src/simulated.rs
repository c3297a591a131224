//! Rows that come from the production code on simulated hard disks.
//!
//! No earlier binary runs here. "Before" is the same code used as the earlier build used it, which each row explains.

mod busy_disk;
mod hard_disk;
mod moves;
mod store;

use crate::{
    Result,
    row::{Kind, Row, Target, Value},
};
use moves::{Cluster, Outcome};

/// Bytes on a full disk.
const DISK_BYTES: f64 = 16e12;

/// Bytes of a shard of a full pack with the profile 8+4.
const SHARD_BYTES: usize = 512 << 10;

const DISKS_PER_HOST: usize = 12;

/// The earlier build's limit for all jobs of a host together, in bytes a second.
const EARLIER_LIMIT: u64 = 200 << 20;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Build {
    Before,
    After,
}

fn row<S: Copy>(
    name: &str,
    unit: &str,
    sizes: [(&str, S); 2],
    target: Target,
    run: impl Fn(Build, S) -> Result<f64>,
) -> Row {
    let values = |build| {
        sizes.map(|(_, size)| {
            Some(run(build, size).map_or_else(|error| Value::Failed(error.to_string()), Value::Number))
        })
    };
    let row = Row::new(name, unit, sizes.map(|(label, _)| label), Kind::Simulated, target);
    Row { before: values(Build::Before), after: values(Build::After), ..row }
}

pub fn rows() -> Vec<Row> {
    let segments = [("20,000 segments", 20_000), ("200,000 segments", 200_000)];
    let data = [("1.6 TB", DISK_BYTES / 10.0), ("16 TB", DISK_BYTES)];
    let packs = [("alone in its pack", 1), ("in a full pack", 4)];
    let mut rows = vec![
        row("Opening a hard disk", "s", segments, Target::AtMost(60.0), store::open_seconds),
        row(
            "Shortest scrub of 12 disks beside clients",
            "days",
            data,
            Target::AtMost(14.0),
            store::scrub_days,
        ),
        row("GET of 1 MB from hard disks", "seeks", packs, Target::AtMost(4.0), store::get_seeks),
    ];
    let large_uploads = |cluster| Cluster { run: 4, ..cluster };
    let slow_indexes = |cluster| Cluster { has_indexes_on_disks: true, ..cluster };
    rows.extend(move_rows("Rebuild of a 16 TB disk, a seek for each shard", 5.0, Cluster::rebuild));
    rows.extend(move_rows("Rebuild of a 16 TB disk, uploads of 16 MiB", 5.0, |c| large_uploads(c).rebuild()));
    rows.extend(move_rows("Rebuild without an SSD or a cache for the indexes", 12.0, |c| {
        slow_indexes(c).rebuild()
    }));
    rows.extend(move_rows("Filling a new host", 100.0, Cluster::add_host));
    rows.push(benchmark_row());
    rows
}

fn values(outcomes: &[Result<Outcome>; 2], figure: impl Fn(&Outcome) -> f64) -> [Option<Value>; 2] {
    outcomes.each_ref().map(|outcome| {
        Some(
            outcome
                .as_ref()
                .map_or_else(|error| Value::Failed(error.to_string()), |done| figure(done).into()),
        )
    })
}

/// The hours of a move beside clients, their bound, and what the clients notice.
fn move_rows(name: &str, hours_max: f64, run: impl Fn(Cluster) -> Result<Outcome>) -> [Row; 3] {
    let outcomes = [5, 50].map(|hosts| run(Cluster::of_full_disks(hosts)));
    let row = |name: &str, unit, target, figure: fn(&Outcome) -> f64| Row {
        after: values(&outcomes, figure),
        ..Row::new(name, unit, ["5 hosts", "50 hosts"], Kind::Simulated, target)
    };
    [
        row(name, "h", Target::AtMost(hours_max), |done| done.seconds / 3600.0),
        row(&format!("{name}: bound of disks and network"), "h", Target::None, |done| {
            done.bound_seconds / 3600.0
        }),
        row(&format!("{name}: p99 of clients' reads"), "x usual", Target::AtMost(2.0), |done| {
            done.client_slowdown
        }),
    ]
}

/// The rebuilds that the rows `hdd-rebuild-*` of `make bench-peers` run with the real server.
fn benchmark_row() -> Row {
    let disk_bytes = 4096.0 * f64::from(1 << 20) * 1.5 / 8.0;
    let host = Cluster {
        disks_per_host: 8,
        profile: (4, 2),
        groups: Some(32),
        disk_bytes,
        client_share: 0.0,
        sample: 1.0,
        ..Cluster::of_full_disks(1)
    };
    let outcomes = [host, Cluster { shard_bytes: 1 << 20, run: 4, ..host }].map(Cluster::rebuild);
    let sizes = ["objects of 2 MiB", "objects of 16 MiB"];
    Row {
        after: values(&outcomes, |done| disk_bytes / 1e6 / done.seconds),
        ..Row::new("Rebuild on one host with 8 disks", "MB/s", sizes, Kind::Simulated, Target::None)
    }
}
