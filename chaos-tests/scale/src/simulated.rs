//! Rows that come from the production code on simulated hard disks.
//!
//! No earlier binary runs here. "Before" is the same code used as the earlier build used it, which each row explains.

mod hard_disk;
mod moves;
mod store;

use crate::{
    Result,
    row::{Kind, Row, Target, Value},
};
use moves::Indexes;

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
    let clusters = [5, 50].map(moves::Cluster::new);
    let clusters = [("5 hosts", &clusters[0]), ("50 hosts", &clusters[1])];
    let rebuild = |name, indexes| {
        row(name, "h", clusters, Target::AtMost(12.0), |build, cluster| {
            moves::rebuild_hours(build, cluster, indexes)
        })
    };
    vec![
        row("Opening a hard disk", "s", segments, Target::AtMost(60.0), store::open_seconds),
        row(
            "Shortest scrub of 12 disks beside clients",
            "days",
            data,
            Target::AtMost(14.0),
            store::scrub_days,
        ),
        row("GET of 1 MB from hard disks", "seeks", packs, Target::AtMost(4.0), store::get_seeks),
        rebuild("Rebuild of a 16 TB disk beside clients", Indexes::OnSsd),
        rebuild("The same without an SSD or a cache for the indexes", Indexes::OnDisk),
        row("Filling a new host beside clients", "h", clusters, Target::None, moves::rebalance_hours),
    ]
}
