//! The catalog of rows: what each one measures, its peer and its target.

use crate::{
    data::{KIB, MIB, size_text},
    load::{DataSet, Load, Operation, RANGE_BYTES},
    report::Target,
    sync::SyncWork,
    systems::Topology,
};

#[derive(Clone, Debug)]
pub struct Row {
    pub name: String,
    pub title: String,
    pub work: Work,
}

#[derive(Clone, Copy, Debug)]
pub enum Work {
    S3 { load: Load, topology: Topology, cached: bool },
    Sync(SyncWork),
    Zipf,
    Memory,
    BackupPuts,
    BackupRestore,
    Disk,
}

const LARGE: DataSet = DataSet { size: 16 * MIB, objects: 32 };
const MEDIUM: DataSet = DataSet { size: MIB, objects: 256 };
const SMALL: DataSet = DataSet { size: 4 * KIB, objects: 1500 };
const LISTED: DataSet = DataSet { size: KIB, objects: 2000 };

/// Each operation with its number of connections.
const LOADS: [(Operation, u64); 11] = [
    (Operation::Put(16 * MIB), 8),
    (Operation::Put(16 * MIB), 1),
    (Operation::Put(MIB), 8),
    (Operation::Put(64 * KIB), 32),
    (Operation::Put(4 * KIB), 32),
    (Operation::Put(4 * KIB), 1),
    (Operation::Get(LARGE), 8),
    (Operation::Get(MEDIUM), 8),
    (Operation::Get(SMALL), 32),
    (Operation::Range(LARGE), 32),
    (Operation::List(LISTED), 1),
];

/// The rows that run by default against the peers, with their targets.
const PEER_ROWS: [(&str, Option<Target>); 18] = [
    ("put-16m-x8", Some(Target { ratio: 1.3, no_more_cpu: true })),
    ("put-16m-x1", at_least(1.2)),
    ("get-16m-x8", at_least(1.2)),
    ("get-16m-x8-cached", at_least(1.2)),
    ("range-4k-x32", None),
    ("range-4k-x32-cached", at_least(1.5)),
    ("cluster-put-16m-x8", at_least(1.1)),
    ("cluster-put-1m-x8", at_least(2.0)),
    ("cluster-put-4k-x32", at_least(8.0)),
    ("cluster-get-16m-x8", at_least(1.0)),
    ("cluster-get-16m-x8-cached", at_least(1.5)),
    ("cluster-get-1m-x8", at_least(2.0)),
    ("cluster-get-1m-x8-cached", at_least(2.0)),
    ("cluster-get-4k-x32", at_least(6.0)),
    ("cluster-get-4k-x32-cached", at_least(6.0)),
    ("sync-1g", at_least(1.2)),
    ("zipf", None),
    ("disk", None),
];

/// Against another build, no row may be more than 5 % slower.
pub const BASELINE_TARGET: Option<Target> = at_least(0.95);

const fn at_least(ratio: f64) -> Option<Target> {
    Some(Target { ratio, no_more_cpu: false })
}

impl Row {
    pub fn peer_target(&self) -> Option<Target> {
        PEER_ROWS.iter().find(|(name, _)| *name == self.name).and_then(|(_, target)| *target)
    }

    /// The program of the peer that this row is compared with.
    pub fn peer_program(&self) -> Option<&'static str> {
        match self.work {
            Work::S3 {
                load: Load { operation: Operation::Range(_), .. },
                topology: Topology::Single,
                ..
            } => Some("weed"),
            Work::S3 { .. } | Work::BackupPuts | Work::BackupRestore => Some("minio"),
            Work::Sync(_) => Some("syncthing"),
            Work::Zipf | Work::Memory | Work::Disk => None,
        }
    }

    pub fn holdfast_programs(&self) -> &'static [&'static str] {
        match self.work {
            Work::S3 { .. } | Work::Zipf | Work::Memory | Work::BackupPuts | Work::BackupRestore => {
                &["holdfast"]
            }
            Work::Sync(_) => &["holdfast", "hf"],
            Work::Disk => &[],
        }
    }

    fn is_default(&self, against_baseline: bool) -> bool {
        match against_baseline {
            true => matches!(self.work, Work::S3 { cached: false, .. } | Work::Sync(_) | Work::Disk),
            false => PEER_ROWS.iter().any(|(name, _)| *name == self.name),
        }
    }
}

/// All rows. Rows that share systems are neighbors, so that few systems run at a time.
fn all() -> Vec<Row> {
    let mut rows = Vec::new();
    for topology in [Topology::Single, Topology::Cluster] {
        for (operation, connections) in LOADS {
            let load = Load { operation, connections };
            rows.push(s3_row(load, topology, false));
            if matches!(operation, Operation::Get(_) | Operation::Range(_)) {
                rows.push(s3_row(load, topology, true));
            }
        }
    }
    let others = [
        ("sync-save", "Sync one saved file", Work::Sync(SyncWork::Save)),
        ("sync-files", "Sync 10,000 files of 4 KiB", Work::Sync(SyncWork::ManyFiles)),
        ("sync-1g", "Sync a 1 GiB file", Work::Sync(SyncWork::LargeFile)),
        ("zipf", "Read cache on a Zipf workload", Work::Zipf),
        ("memory", "Memory with 64 uploads of 1 GiB at once", Work::Memory),
        ("backup-put", "PUTs during a backup", Work::BackupPuts),
        ("backup-restore", "Backup and restore", Work::BackupRestore),
        ("disk", "Disk alone", Work::Disk),
    ];
    rows.extend(others.map(|(name, title, work)| Row { name: name.into(), title: title.into(), work }));
    rows
}

fn s3_row(load: Load, topology: Topology, cached: bool) -> Row {
    let short = |size| size_text(size).replace(' ', "").replace("iB", "").to_lowercase();
    let (name, title) = match load.operation {
        Operation::Put(size) => (format!("put-{}", short(size)), format!("PUT {}", size_text(size))),
        Operation::Get(set) => (format!("get-{}", short(set.size)), format!("GET {}", size_text(set.size))),
        Operation::Range(set) => (
            format!("range-{}", short(RANGE_BYTES)),
            format!("{} ranges of {}", size_text(RANGE_BYTES), size_text(set.size)),
        ),
        Operation::List(_) => ("list".to_owned(), "LIST pages of 1,000 keys".to_owned()),
    };
    let (prefix, place) = match topology {
        Topology::Single => ("", "one process"),
        Topology::Cluster => ("cluster-", "cluster"),
    };
    let (suffix, cache) = match load.operation {
        Operation::Put(_) | Operation::List(_) => ("", ""),
        Operation::Get(_) | Operation::Range(_) if cached => ("-cached", ", cached"),
        Operation::Get(_) | Operation::Range(_) => ("", ", uncached"),
    };
    Row {
        name: format!("{prefix}{name}-x{}{suffix}", load.connections),
        title: format!("{title} x{}, {place}{cache}", load.connections),
        work: Work::S3 { load, topology, cached },
    }
}

/// The rows with these names in catalog order, or the default rows if there are no names.
pub fn select(names: &[String], against_baseline: bool) -> Result<Vec<Row>, String> {
    let mut rows = all();
    if let Some(unknown) = names.iter().find(|name| !rows.iter().any(|row| row.name == **name)) {
        return Err(format!("there is no row `{unknown}`. Use --list to see the rows"));
    }
    rows.retain(
        |row| if names.is_empty() { row.is_default(against_baseline) } else { names.contains(&row.name) },
    );
    Ok(rows)
}

/// The text of `--list`.
pub fn list() -> String {
    let line = |name: &str, default: &str, title: &str| format!("{name:<29} {default:<16} {title}\n");
    let describe = |row: &Row| {
        let modes = [(false, "peers"), (true, "baseline")].into_iter();
        let modes: Vec<_> = modes.filter(|(mode, _)| row.is_default(*mode)).map(|(_, name)| name).collect();
        line(&row.name, &modes.join(", "), &row.title)
    };
    line("ROW", "DEFAULT AGAINST", "WORK") + &all().iter().map(describe).collect::<String>()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_target_belongs_to_a_row() {
        assert_eq!(select(&[], false).unwrap().len(), PEER_ROWS.len());
    }

    #[test]
    fn an_unknown_row_is_an_error() {
        assert!(select(&["disk".into(), "dusk".into()], false).unwrap_err().contains("`dusk`"));
    }
}
