//! Finds the space and the disks below a directory.
//!
//! The two differ. Subvolumes and datasets share their free space, and partitions do not, but all of them fail with their
//! disk. Only `/proc` and `/sys` are read, because a service or a container may have no device files.

use procfs_core::process::MountInfo;
use rustix::fs::{major, makedev, minor};
use std::{
    collections::BTreeSet,
    fs::{self, File},
    os::{fd::AsRawFd, unix::fs::MetadataExt},
    path::{Path, PathBuf},
};

/// Keeps the id of a ZFS pool apart from the kernel's device numbers.
const ZFS_POOL: u64 = 1 << 63;

/// What a directory is stored on. The ids hold for this machine until it restarts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Backing {
    /// Equal for directories that share their free space.
    pub file_system: Option<u64>,
    /// The file system's size leaves out what others on the same space have stored, as that of a ZFS dataset does.
    pub is_dataset: bool,
    /// The disks that hold the file system. It is empty if they are unknown.
    pub disks: BTreeSet<u64>,
}

impl Backing {
    pub fn of(dir: &Path) -> Self {
        let Ok(metadata) = fs::metadata(dir) else { return Self::default() };
        Self::find(Path::new("/sys"), metadata.dev(), mount_of(dir).as_ref())
    }

    /// One id for the disks, by which background jobs share a budget.
    pub fn first_disk(&self) -> u64 {
        self.disks.first().copied().or(self.file_system).unwrap_or_default()
    }

    /// `device` is the directory's `st_dev`.
    fn find(sys: &Path, device: u64, mount: Option<&MountInfo>) -> Self {
        let source = mount.and_then(|mount| mount.mount_source.as_deref()).unwrap_or_default();
        let kind = mount.map_or("", |mount| &mount.fs_type);
        let (file_system, disks) = match kind {
            // Each subvolume has its own `st_dev`, but all mounts show the number of the whole file system.
            "btrfs" => {
                let whole = mount.and_then(|mount| device_number(&mount.majmin));
                (whole.unwrap_or(device), btrfs_members(sys, source).and_then(|all| disks_below(&all)))
            }
            "zfs" => {
                let name = source.split('/').next().unwrap_or_default();
                let pool = ZFS_POOL | crc_fast::checksum(crc_fast::CrcAlgorithm::Crc32Iscsi, name.as_bytes());
                (pool, Some([pool].into()))
            }
            "tmpfs" => (device, Some([device].into())),
            _ => (device, disks_below(&[sys.join(format!("dev/block/{}:{}", major(device), minor(device)))])),
        };
        Self { file_system: Some(file_system), is_dataset: kind == "zfs", disks: disks.unwrap_or_default() }
    }
}

/// The mount is found by its id, because a path can be covered by several.
fn mount_of(dir: &Path) -> Option<MountInfo> {
    let open = File::open(dir).ok()?;
    let info = fs::read_to_string(format!("/proc/self/fdinfo/{}", open.as_raw_fd())).ok()?;
    let id: i32 = info.lines().find_map(|line| line.strip_prefix("mnt_id:"))?.trim().parse().ok()?;
    let mounts = fs::read("/proc/self/mountinfo").ok()?;
    let mounts = String::from_utf8_lossy(&mounts);
    mounts.lines().filter_map(|line| MountInfo::from_line(line).ok()).find(|mount| mount.mnt_id == id)
}

/// The block devices of the btrfs that was mounted from `source`, such as `/dev/sda1` or `/dev/mapper/data`.
fn btrfs_members(sys: &Path, source: &str) -> Option<Vec<PathBuf>> {
    let source = fs::canonicalize(source).unwrap_or_else(|_| source.into());
    let name = source.file_name()?;
    let is_source = |member: &PathBuf| {
        member.ends_with(name)
            || fs::read_to_string(member.join("dm/name")).is_ok_and(|mapped| name == mapped.trim_end())
    };
    let mut all = entries(&sys.join("fs/btrfs")).into_iter().map(|btrfs| entries(&btrfs.join("devices")));
    all.find(|members| members.iter().any(is_source))
}

/// The whole disks below block devices, which are given by their sysfs directories. `None` if any is unknown.
fn disks_below(devices: &[PathBuf]) -> Option<BTreeSet<u64>> {
    let mut disks = BTreeSet::new();
    for device in devices {
        let mut device = fs::canonicalize(device).ok()?;
        if device.join("partition").exists() {
            device.pop();
        }
        let members = entries(&device.join("slaves"));
        if !members.is_empty() {
            disks.extend(disks_below(&members)?);
        } else if device.parent()?.ends_with("virtual/block") && !device.join("loop").exists() {
            // Such as a ZFS volume or a network block device, which do not name their disks.
            return None;
        } else {
            disks.insert(device_number(&fs::read_to_string(device.join("dev")).ok()?)?);
        }
    }
    Some(disks)
}

fn entries(dir: &Path) -> Vec<PathBuf> {
    fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}

fn device_number(text: &str) -> Option<u64> {
    let (major, minor) = text.trim_end().split_once(':')?;
    Some(makedev(major.parse().ok()?, minor.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    /// Two disks with partitions, a RAID of both with a logical volume, a btrfs on that and a loop device, and a ZFS volume.
    fn sysfs() -> tempfile::TempDir {
        let sys = tempfile::tempdir().unwrap();
        let at = |path: &str| {
            let path = sys.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            path
        };
        let link = |from: &str, device: &str| symlink(at(&format!("devices/{device}")), at(from)).unwrap();
        for (device, number, attribute) in [
            ("pci/block/sda", "8:0", "size"),
            ("pci/block/sda/sda1", "8:1", "partition"),
            ("pci/block/sda/sda2", "8:2", "partition"),
            ("pci/block/sdb", "8:16", "size"),
            ("virtual/block/md0", "9:0", "size"),
            ("virtual/block/dm-0", "253:0", "dm/name"),
            ("virtual/block/loop0", "7:0", "loop/backing_file"),
            ("virtual/block/zd0", "230:0", "size"),
        ] {
            fs::write(at(&format!("devices/{device}/dev")), format!("{number}\n")).unwrap();
            fs::write(at(&format!("devices/{device}/{attribute}")), "group-volume\n").unwrap();
            link(&format!("dev/block/{number}"), device);
        }
        link("devices/virtual/block/md0/slaves/sda2", "pci/block/sda/sda2");
        link("devices/virtual/block/md0/slaves/sdb", "pci/block/sdb");
        link("devices/virtual/block/dm-0/slaves/md0", "virtual/block/md0");
        link("fs/btrfs/uuid/devices/dm-0", "virtual/block/dm-0");
        link("fs/btrfs/uuid/devices/loop0", "virtual/block/loop0");
        sys
    }

    fn find(st_dev: &str, mounted: &str, kind_and_source: &str) -> Backing {
        let mount = MountInfo::from_line(&format!("2 1 {mounted} / /mnt rw - {kind_and_source} rw")).unwrap();
        Backing::find(sysfs().path(), device_number(st_dev).unwrap(), Some(&mount))
    }

    #[test]
    fn each_kind_of_mount_leads_to_its_space_and_its_disks() {
        for (st_dev, mounted, kind_and_source, disks) in [
            ("8:1", "8:1", "ext4 /dev/sda1", &["8:0"][..]),
            ("8:2", "8:2", "xfs /dev/sda2", &["8:0"]),
            ("253:0", "253:0", "xfs /dev/mapper/group-volume", &["8:0", "8:16"]),
            ("7:0", "7:0", "ext4 /dev/loop0", &["7:0"]),
            ("0:51", "0:50", "btrfs /dev/loop0", &["7:0", "8:0", "8:16"]),
            ("0:52", "0:50", "btrfs /dev/mapper/group-volume", &["7:0", "8:0", "8:16"]),
            ("0:52", "0:50", "btrfs /dev/renamed", &[]),
            ("0:60", "0:60", "tmpfs tmpfs", &["0:60"]),
            ("0:61", "0:61", "nfs4 server:/export", &[]),
            ("230:0", "230:0", "ext4 /dev/zd0", &[]),
        ] {
            let disks = disks.iter().filter_map(|disk| device_number(disk)).collect();
            let expected = Backing { file_system: device_number(mounted), is_dataset: false, disks };
            assert_eq!(find(st_dev, mounted, kind_and_source), expected, "{kind_and_source}");
        }
    }

    #[test]
    fn the_datasets_of_a_pool_are_one() {
        let pool = find("0:70", "0:70", "zfs tank");
        assert_eq!(find("0:71", "0:71", "zfs tank/a/b"), pool);
        let other = find("0:72", "0:72", "zfs tank2/a");
        assert!(pool.is_dataset && other.file_system != pool.file_system && other.disks != pool.disks);
    }
}
