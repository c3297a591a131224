//! Which directory holds which device of a host.
//!
//! A device says in its superblock which one it is. For a disk that is dead or not mounted, the host remembers the
//! device that was in its directory. An empty directory becomes a new device only if the operator has added it.

use crate::system::{SystemError, io_at};
use holdfast_core::ids::{DeviceId, HostId};
use holdfast_kv::durable;
use holdfast_meta_raft_machine::{
    ask::Topology,
    records::{Device, Duty},
};
use holdfast_server_config::host::HostConfig;
use holdfast_storage_node_server::{self as storage, Backing, Superblock, ask_disks};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::{Path, PathBuf},
};

/// The most devices that a host can have: its share of the device numbers.
pub const DEVICES_MAX: u32 = 256;

/// The numbers for a host's new devices.
pub fn numbers_of(host: HostId) -> impl Iterator<Item = DeviceId> {
    let base = (host.0 as u32).saturating_mul(DEVICES_MAX);
    (base..base + DEVICES_MAX).map(DeviceId)
}

fn read<T: DeserializeOwned + Default>(path: &Path) -> Result<T, SystemError> {
    match std::fs::read_to_string(path) {
        Ok(text) => toml::from_str(&text)
            .map_err(|error| SystemError::Cluster(format!("{}: {}", path.display(), error.message()))),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(T::default()),
        Err(error) => Err(io_at(path)(error)),
    }
}

fn write(path: &Path, value: &impl Serialize) -> Result<(), SystemError> {
    let text = toml::to_string(value).map_err(|error| io_at(path)(io::Error::other(error)))?;
    durable::replace(path, text.as_bytes(), 0o600).map_err(io_at(path))
}

/// The directories from `holdfast device add`.
#[derive(Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Added {
    dirs: Vec<PathBuf>,
}

impl Added {
    const FILE: &str = "devices.toml";

    pub fn insert(data: &Path, dir: &Path) -> Result<(), SystemError> {
        let mut added: Self = read(&data.join(Self::FILE))?;
        if !added.dirs.iter().any(|other| other == dir) {
            added.dirs.push(dir.to_owned());
        }
        write(&data.join(Self::FILE), &added)
    }
}

/// The directories that "holdfast device add" gave the host.
pub fn added_dirs(data: &Path) -> Result<Vec<PathBuf>, SystemError> {
    Ok(read::<Added>(&data.join(Added::FILE))?.dirs)
}

/// The device directories of the configuration, then the added ones.
pub fn dirs_of(config: &HostConfig) -> Result<Vec<PathBuf>, SystemError> {
    let added = added_dirs(&config.data)?;
    let configured: Vec<PathBuf> = config.devices.iter().map(|dir| absolute(dir)).collect();
    let added = added.into_iter().filter(|dir| !configured.contains(dir));
    Ok(config.devices.iter().cloned().chain(added).collect())
}

pub fn absolute(dir: &Path) -> PathBuf {
    std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned())
}

/// The device that each directory held last.
#[derive(Default, Clone, PartialEq, Serialize, Deserialize)]
pub struct DiskMap {
    devices: BTreeMap<String, u32>,
    /// The directories whose device was last open on another file system than the system's.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    mounted: BTreeSet<String>,
}

impl DiskMap {
    const FILE: &str = "device-paths.toml";

    pub fn read(data: &Path) -> Result<Self, SystemError> {
        read(&data.join(Self::FILE))
    }

    fn key(dir: &Path) -> String {
        absolute(dir).to_string_lossy().into_owned()
    }

    fn get(&self, dir: &Path) -> Option<DeviceId> {
        self.devices.get(&Self::key(dir)).copied().map(DeviceId)
    }

    /// Whether a directory had a disk of its own, and would now fill the system disk.
    pub fn is_unmounted(&self, data: &Path, dir: &Path) -> bool {
        let existing = absolute(dir).ancestors().find(|path| path.exists()).map(Backing::of);
        self.mounted.contains(&Self::key(dir))
            && existing.is_some_and(|backing| is_system_disk(data, &backing))
    }

    /// Adds these directories to the map in `data`, with the file systems of the `open` devices.
    pub fn record<'a>(
        data: &Path,
        dirs: &BTreeMap<DeviceId, PathBuf>,
        open: impl IntoIterator<Item = &'a storage::Device>,
    ) -> Result<(), SystemError> {
        let before = Self::read(data)?;
        let mut map = before.clone();
        map.devices.extend(dirs.iter().map(|(id, dir)| (Self::key(dir), id.0)));
        for device in open {
            let Some(key) = dirs.get(&device.slot()).map(|dir| Self::key(dir)) else { continue };
            match is_system_disk(data, device.backing()) {
                true => map.mounted.remove(&key),
                false => map.mounted.insert(key),
            };
        }
        if map == before { Ok(()) } else { write(&data.join(Self::FILE), &map) }
    }
}

fn is_system_disk(data: &Path, backing: &Backing) -> bool {
    [data, Path::new("/")].iter().any(|system| Backing::of(system).file_system == backing.file_system)
}

/// The name of the other host in which a disk belongs.
pub fn owner_elsewhere(host: HostId, topology: &Topology, disk: &Superblock) -> Option<String> {
    let (_, device) = topology
        .devices
        .iter()
        .find(|(id, device)| *id == disk.slot && device.incarnation == disk.incarnation)?;
    let owner = topology.host(device.host).filter(|owner| device.host != host && !owner.revoked)?;
    (device.duty != Duty::Removed).then(|| owner.name.clone())
}

/// The devices of `host`, and those of a removed host with the same name: the same machine, reinstalled.
pub fn owned_by(host: HostId, topology: &Topology) -> impl Iterator<Item = (DeviceId, Duty)> {
    let name = topology.host(host).map(|record| &record.name);
    let is_own =
        move |id| id == host || topology.host(id).is_some_and(|old| old.revoked && Some(&old.name) == name);
    topology
        .devices
        .iter()
        .filter(move |(_, device)| is_own(device.host))
        .map(|(id, device)| (*id, device.duty))
}

/// Finds the device for each directory. A directory that cannot be used is left out, and never stops the host.
pub fn assign(
    config: &HostConfig,
    cluster: &str,
    host: HostId,
    topology: &Topology,
) -> Result<BTreeMap<DeviceId, PathBuf>, SystemError> {
    let map = DiskMap::read(&config.data)?;
    let mut assigned = BTreeMap::new();
    // Directories without a device of this cluster, and whether they are empty.
    let mut others = Vec::new();
    let dirs = dirs_of(config)?;
    for (answer, dir) in ask_disks(&dirs, Superblock::read).into_iter().zip(dirs) {
        let Some(superblock) = answer else {
            tracing::error!(path = %dir.display(), "disk does not answer");
            others.push((dir, false));
            continue;
        };
        match superblock {
            Ok(Some(found)) if let Some(owner) = owner_elsewhere(host, topology, &found) => {
                tracing::error!(device = %found.slot, path = %dir.display(), owner, "ignoring a disk of another host: move it back");
                others.push((dir, false));
            }
            Ok(Some(found)) if found.cluster == cluster => {
                let known =
                    |(id, device): &(_, Device)| *id == found.slot && device.incarnation == found.incarnation;
                let is_current = topology.devices.iter().any(known);
                let is_better = |other: &PathBuf| {
                    let twin = Superblock::read(other).is_ok_and(|other| other.as_ref() == Some(&found));
                    if twin {
                        map.get(&dir) == Some(found.slot) && map.get(other).is_none()
                    } else {
                        is_current
                    }
                };
                let left_out = match assigned.get(&found.slot).is_none_or(is_better) {
                    true => assigned.insert(found.slot, dir),
                    false => Some(dir),
                };
                if let Some(dir) = left_out {
                    tracing::error!(device = %found.slot, path = %dir.display(), "ignoring a second copy of a device");
                }
            }
            Ok(Some(found)) => {
                tracing::error!(path = %dir.display(), cluster = found.cluster, "ignoring a disk of another cluster");
                others.push((dir, false));
            }
            Ok(None) => others.push((dir, true)),
            Err(error) => {
                tracing::error!(path = %dir.display(), %error, "ignoring a disk that cannot be read");
                others.push((dir, false));
            }
        }
    }
    let mine: BTreeMap<DeviceId, Duty> = owned_by(host, topology).collect();
    let mut unknown = Vec::new();
    for (dir, empty) in others {
        match map.get(&dir).and_then(|id| Some((id, *mine.get(&id)?))) {
            Some((id, Duty::Removed)) => {
                tracing::info!(device = %id, path = %dir.display(), "ignoring the directory of a removed device");
            }
            Some((id, _)) if !assigned.contains_key(&id) => drop(assigned.insert(id, dir)),
            Some((id, _)) => {
                tracing::warn!(device = %id, path = %dir.display(), "device moved to another directory: ignoring its old directory");
            }
            None => unknown.push((dir, empty)),
        }
    }
    let missing = mine.iter().filter(|(id, duty)| **duty != Duty::Removed && !assigned.contains_key(id));
    let missing: Vec<DeviceId> = missing.map(|(id, _)| *id).collect();
    if missing.is_empty() {
        let taken = |id: &DeviceId| {
            assigned.contains_key(id) || topology.devices.iter().any(|(known, _)| known == id)
        };
        let free: Vec<DeviceId> = numbers_of(host).filter(|id| !taken(id)).collect();
        // `device add` has formatted its directories. If one is empty now, its disk is gone.
        let new = unknown.into_iter().filter(|(dir, empty)| *empty && config.devices.contains(dir));
        assigned.extend(free.into_iter().zip(new.map(|(dir, _)| dir)));
    } else {
        if unknown.len() > missing.len() {
            // A new disk cannot be told from the mount point of a missing one.
            tracing::error!(
                "ignoring empty device directories while a known disk of this host is missing: mount that \
                 disk, or run \"holdfast device remove\" for it"
            );
        }
        assigned.extend(missing.into_iter().zip(unknown.into_iter().map(|(dir, _)| dir)));
    }
    Ok(assigned)
}
