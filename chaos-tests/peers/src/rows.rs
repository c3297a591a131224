//! The catalog of rows: what each one measures, its peer and its target.

use crate::{
    data::{KIB, MIB, size_text},
    hdd::device::{EXT4, Format, XFS},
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
    S3 {
        load: Load,
        topology: Topology,
        cached: bool,
    },
    /// One process on simulated hard disks.
    Hdd {
        load: Load,
        format: Format,
    },
    HddNightly,
    HddRebuild {
        object_mib: u64,
    },
    Sync(SyncWork),
    /// Sync over the emulated link.
    SlowSync(SyncWork),
    Zipf,
    Memory,
    BackupPuts,
    BackupRestore,
    BackupFolder,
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

const HDD_LOADS: [(Operation, u64); 5] = [
    (Operation::Put(16 * MIB), 1),
    (Operation::Put(16 * MIB), 8),
    (Operation::Put(64 * KIB), 1),
    (Operation::Get(LARGE), 1),
    (Operation::Get(LARGE), 8),
];

/// Begins the names of the rows that compare one process with Garage.
const GARAGE: &str = "garage-";

/// The rows that run by default against the peers, with their targets.
const PEER_ROWS: [(&str, Option<Target>); 44] = [
    ("put-16m-x8", Some(Target { ratio: 1.5, no_more_cpu: true })),
    ("put-16m-x1", at_least(1.2)),
    ("put-4k-x1", at_least(2.5)),
    ("get-16m-x8", at_least(1.2)),
    ("get-16m-x8-cached", at_least(1.2)),
    ("range-4k-x32", None),
    ("range-4k-x32-cached", at_least(1.5)),
    ("garage-put-16m-x8", None),
    ("garage-put-1m-x8", None),
    ("garage-put-4k-x32", None),
    ("garage-put-4k-x1", None),
    ("garage-get-16m-x8", None),
    ("garage-get-1m-x8", None),
    ("garage-get-4k-x32", None),
    ("cluster-put-16m-x8", at_least(1.1)),
    ("cluster-put-1m-x8", at_least(2.0)),
    ("cluster-put-4k-x32", at_least(8.0)),
    ("cluster-put-4k-x1", at_least(2.0)),
    ("cluster-get-16m-x8", at_least(0.8)),
    ("cluster-get-16m-x8-cached", at_least(1.5)),
    ("cluster-get-1m-x8", at_least(2.0)),
    ("cluster-get-1m-x8-cached", at_least(2.0)),
    ("cluster-get-4k-x32", at_least(6.0)),
    ("cluster-get-4k-x32-cached", at_least(6.0)),
    ("hosts-put-16m-x8", at_least(1.2)),
    ("hosts-get-16m-x8", at_least(1.2)),
    ("hdd-xfs-put-16m-x1", at_least(1.3)),
    ("hdd-xfs-put-16m-x8", at_least(1.3)),
    ("hdd-xfs-put-64k-x1", at_least(1.5)),
    ("hdd-xfs-get-16m-x1", at_least(1.2)),
    ("hdd-xfs-get-16m-x8", at_least(1.2)),
    ("hdd-ext4-put-16m-x1", at_least(1.3)),
    ("hdd-ext4-put-16m-x8", at_least(1.3)),
    ("hdd-ext4-put-64k-x1", at_least(1.5)),
    ("hdd-ext4-get-16m-x1", at_least(1.2)),
    ("hdd-ext4-get-16m-x8", at_least(1.2)),
    ("sync-1g", at_least(1.5)),
    ("link-sync-files", at_least(10.0)),
    ("link-sync-1g", at_least(1.5)),
    ("hdd-nightly", None),
    ("hdd-rebuild-2m", None),
    ("hdd-rebuild-16m", None),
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
            Work::S3 { .. } if self.name.starts_with(GARAGE) => Some("garage"),
            Work::S3 {
                load: Load { operation: Operation::Range(_), .. },
                topology: Topology::Single,
                ..
            } => Some("weed"),
            Work::S3 { .. } | Work::Hdd { .. } | Work::BackupPuts | Work::BackupRestore => Some("minio"),
            Work::Sync(_) | Work::SlowSync(_) => Some("syncthing"),
            Work::HddNightly
            | Work::HddRebuild { .. }
            | Work::Zipf
            | Work::Memory
            | Work::Disk
            | Work::BackupFolder => None,
        }
    }

    pub fn holdfast_programs(&self) -> &'static [&'static str] {
        match self.work {
            Work::S3 { .. }
            | Work::Hdd { .. }
            | Work::HddNightly
            | Work::HddRebuild { .. }
            | Work::Zipf
            | Work::Memory
            | Work::BackupPuts
            | Work::BackupRestore
            | Work::BackupFolder => &["holdfast"],
            Work::Sync(_) | Work::SlowSync(_) => &["holdfast", "hf"],
            Work::Disk => &[],
        }
    }

    pub fn uses_hdds(&self) -> bool {
        matches!(self.work, Work::Hdd { .. } | Work::HddNightly | Work::HddRebuild { .. })
    }

    fn is_default(&self, against_baseline: bool) -> bool {
        match against_baseline {
            // The backup rows compare with restic and with a server without a backup, and need MinIO.
            true if self.name.starts_with(GARAGE) => false,
            true => !matches!(self.work, Work::BackupPuts | Work::BackupRestore | Work::BackupFolder),
            false => PEER_ROWS.iter().any(|(name, _)| *name == self.name),
        }
    }
}

/// All rows. Rows that share systems are neighbors, so that few systems run at a time.
fn all(file_bytes: u64) -> Vec<Row> {
    let mut rows = Vec::new();
    for topology in [Topology::Single, Topology::Cluster] {
        for (operation, connections) in LOADS {
            let load = Load { operation, connections };
            rows.push(s3_row(load, topology, false));
            if matches!(operation, Operation::Get(_) | Operation::Range(_)) {
                rows.push(s3_row(load, topology, true));
            }
        }
        if topology == Topology::Single {
            let renamed =
                rows.iter().map(|row: &Row| Row { name: format!("{GARAGE}{}", row.name), ..row.clone() });
            let against_garage: Vec<Row> = renamed.filter(|row| row.is_default(false)).collect();
            rows.extend(against_garage);
        }
    }
    for operation in [Operation::Put(16 * MIB), Operation::Get(LARGE)] {
        rows.push(s3_row(Load { operation, connections: 8 }, Topology::Hosts, false));
    }
    for format in [XFS, EXT4] {
        rows.extend(
            HDD_LOADS.map(|(operation, connections)| hdd_row(Load { operation, connections }, format)),
        );
    }
    let large_file = SyncWork::LargeFile(file_bytes);
    let large_title = format!("Sync a {} file", size_text(file_bytes));
    let slow_title = format!("{large_title}, slow link");
    let others = [
        ("sync-save", "Sync one saved file", Work::Sync(SyncWork::Save)),
        ("sync-files", "Sync 10,000 files of 4 KiB", Work::Sync(SyncWork::ManyFiles)),
        ("sync-1g", large_title.as_str(), Work::Sync(large_file)),
        ("link-sync-files", "Sync 10,000 files of 4 KiB, slow link", Work::SlowSync(SyncWork::ManyFiles)),
        ("link-sync-1g", slow_title.as_str(), Work::SlowSync(large_file)),
        ("hdd-nightly", "Nightly image, simulated HDDs, xfs", Work::HddNightly),
        (
            "hdd-rebuild-2m",
            "Rebuild, objects of 2 MiB, simulated HDDs, xfs",
            Work::HddRebuild { object_mib: 2 },
        ),
        (
            "hdd-rebuild-16m",
            "Rebuild, objects of 16 MiB, simulated HDDs, xfs",
            Work::HddRebuild { object_mib: 16 },
        ),
        ("zipf", "Read cache on a Zipf workload", Work::Zipf),
        ("memory", "Memory with 64 uploads of 1 GiB at once", Work::Memory),
        ("backup-put", "PUTs during a backup", Work::BackupPuts),
        ("backup-restore", "Backup and restore", Work::BackupRestore),
        ("backup-folder", "One folder from the backup", Work::BackupFolder),
        ("disk", "Disk alone", Work::Disk),
    ];
    rows.extend(others.map(|(name, title, work)| Row { name: name.into(), title: title.into(), work }));
    rows
}

fn name_and_title(operation: Operation) -> (String, String) {
    let short = |size| size_text(size).replace(' ', "").replace("iB", "").to_lowercase();
    match operation {
        Operation::Put(size) => (format!("put-{}", short(size)), format!("PUT {}", size_text(size))),
        Operation::Get(set) => (format!("get-{}", short(set.size)), format!("GET {}", size_text(set.size))),
        Operation::Range(set) => (
            format!("range-{}", short(RANGE_BYTES)),
            format!("{} ranges of {}", size_text(RANGE_BYTES), size_text(set.size)),
        ),
        Operation::List(_) => ("list".to_owned(), "LIST pages of 1,000 keys".to_owned()),
    }
}

fn hdd_row(load: Load, format: Format) -> Row {
    let (name, title) = name_and_title(load.operation);
    let cold = if matches!(load.operation, Operation::Get(_)) { ", cold" } else { "" };
    Row {
        name: format!("hdd-{}-{name}-x{}", format.name, load.connections),
        title: format!("{title} x{}, simulated HDDs, {}{cold}", load.connections, format.name),
        work: Work::Hdd { load, format },
    }
}

fn s3_row(load: Load, topology: Topology, cached: bool) -> Row {
    let (name, title) = name_and_title(load.operation);
    let (prefix, place) = match topology {
        Topology::Single => ("", "one process"),
        Topology::Cluster => ("cluster-", "cluster"),
        Topology::Hosts => ("hosts-", "six hosts with TLS"),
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
pub fn select(
    names: &[String],
    against_baseline: bool,
    is_root: bool,
    file_bytes: u64,
) -> Result<Vec<Row>, String> {
    let mut rows = all(file_bytes);
    if let Some(unknown) = names.iter().find(|name| !rows.iter().any(|row| row.name == **name)) {
        return Err(format!("there is no row `{unknown}`. Use --list to see the rows"));
    }
    rows.retain(
        |row| if names.is_empty() { row.is_default(against_baseline) } else { names.contains(&row.name) },
    );
    if !is_root {
        if let Some(row) = rows.iter().find(|row| row.uses_hdds() && names.contains(&row.name)) {
            return Err(format!("row `{}` needs root, because it mounts loop devices", row.name));
        }
        rows.retain(|row| !row.uses_hdds());
    }
    Ok(rows)
}

/// The text of `--list`.
pub fn list(file_bytes: u64) -> String {
    let line = |name: &str, default: &str, title: &str| format!("{name:<29} {default:<16} {title}\n");
    let describe = |row: &Row| {
        let modes = [(false, "peers"), (true, "baseline")].into_iter();
        let modes: Vec<_> = modes.filter(|(mode, _)| row.is_default(*mode)).map(|(_, name)| name).collect();
        line(&row.name, &modes.join(", "), &row.title)
    };
    line("ROW", "DEFAULT AGAINST", "WORK") + &all(file_bytes).iter().map(describe).collect::<String>()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_target_belongs_to_a_row() {
        assert_eq!(select(&[], false, true, MIB).unwrap().len(), PEER_ROWS.len());
    }

    #[test]
    fn a_baseline_covers_all_rows_but_the_backup() {
        let covered = select(&[], true, true, MIB).unwrap();
        let mut left_out = all(MIB);
        left_out.retain(|row| {
            !row.name.starts_with(GARAGE) && !covered.iter().any(|other| other.name == row.name)
        });
        assert_eq!(
            left_out.iter().map(|row| row.name.as_str()).collect::<Vec<_>>(),
            ["backup-put", "backup-restore", "backup-folder"]
        );
    }

    #[test]
    fn simulated_disks_need_root() {
        assert!(!select(&[], false, false, MIB).unwrap().iter().any(Row::uses_hdds));
        assert!(select(&["hdd-nightly".into()], false, false, MIB).unwrap_err().contains("needs root"));
    }

    #[test]
    fn an_unknown_row_is_an_error() {
        assert!(select(&["disk".into(), "dusk".into()], false, true, MIB).unwrap_err().contains("`dusk`"));
    }
}
