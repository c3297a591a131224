//! `cluster.toml`: the cluster, profile and number of devices that a single host first started with.
//!
//! The identity is written before anything else is made, and again when the system has been set up. From then on a
//! missing metadata store is a loss to be reported, and never a reason to begin anew over devices that hold data.

use crate::{Config, host_identity::HostIdentity};
use holdfast_core::{ids::HostId, profile::Profile};
use holdfast_kv::durable;
use holdfast_storage_node_server::Superblock;
use serde::{Deserialize, Serialize};
use std::{io, path::Path};
use thiserror::Error;

const FILE: &str = "cluster.toml";
const FORMAT: u32 = 1;

/// The operator's identity, in the data directory of a host that started alone.
pub const OPERATOR_DIR: &str = "operator";

/// Exists in the data directory from the start of a restore from a backup until it has finished.
pub const RESTORING: &str = "restore-unfinished";

/// The state of a standby, in the data directory of the host that it can become.
pub const STANDBY_DIR: &str = "standby";

/// Exists in the data directory while `recover --force-survivor` changes the metadata. It is removed with the metadata.
pub const SURVIVING: &str = "meta/recovery-unfinished";

#[derive(Debug, Clone, Serialize, Deserialize, PartialEq, Eq)]
#[serde(deny_unknown_fields)]
pub struct Identity {
    format: u32,
    pub cluster: String,
    pub profile: String,
    pub devices: u32,
    /// The system has been set up; until then nothing in it can be data.
    pub ready: bool,
    /// The host's id, if a restore from a backup has given it a new one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    host: Option<u64>,
}

#[derive(Debug, Error)]
pub enum IdentityError {
    #[error("{0}: {1}")]
    Io(String, io::Error),
    #[error("{0} is damaged. Restore it from a backup: it names the cluster that the devices belong to")]
    Damaged(String),
    #[error(
        "the metadata is missing: {0} does not exist, but this host was set up before. Recover it with \
         \"holdfast recover --from-devices --data DIR\" (add --device DIR for each [[device]] in the \
         configuration file). Nothing was changed"
    )]
    MetadataGone(String),
    #[error(
        "{0} is a device with data, and {1} is not the data directory it belongs to. Nothing was changed. If that \
             directory is lost, see \"holdfast recover --from-devices\""
    )]
    StrayDevice(String, String),
    #[error(
        "{0} is the data directory of a cluster host: start it with its configuration file, which has the key \
         `roles`. Nothing was changed"
    )]
    ClusterHost(String),
    #[error(
        "{0} holds metadata, but no {FILE}: restore that file, or choose an empty directory. Nothing was changed"
    )]
    StrayMetadata(String),
    #[error(
        "a restore into {0} has not finished: run \"holdfast recover --from-backup\" again. To start without it, empty that \
         directory"
    )]
    Restoring(String),
    #[error("a recovery in {0} has not finished: run \"holdfast recover --force-survivor\" again")]
    Surviving(String),
    #[error(
        "{0} belongs to a standby, and a start would create an empty system. Promote it with \"holdfast recover --from-backup\", \
         or delete {0}/standby"
    )]
    Standby(String),
}

impl Identity {
    /// Whether `data` is the data directory of a host that started alone.
    pub fn exists(data: &Path) -> bool {
        data.join(FILE).exists()
    }

    /// The id of the single host whose data directory is `data`.
    pub fn host_in(data: &Path) -> HostId {
        let text = std::fs::read_to_string(data.join(FILE)).unwrap_or_default();
        toml::from_str::<Self>(&text).map_or(HostId::LOCAL, |identity| identity.host())
    }

    pub fn host(&self) -> HostId {
        self.host.map_or(HostId::LOCAL, HostId)
    }

    /// # Errors
    /// If the file exists and cannot be removed.
    pub fn remove(data: &Path) -> io::Result<()> {
        if Self::exists(data) { std::fs::remove_file(data.join(FILE)) } else { Ok(()) }
    }

    /// Reads the identity of a data directory, or gives it one.
    ///
    /// # Errors
    /// Where it does not fit what is there, or what was asked for.
    pub fn read_or_make(config: &Config) -> Result<Self, IdentityError> {
        check_not_restoring(&config.data)?;
        let path = config.data.join(FILE);
        let shown = path.display().to_string();
        let text = match std::fs::read_to_string(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                no_strays(config)?;
                let fresh = Self::fresh(config);
                fresh.write(&config.data).map_err(|error| IdentityError::Io(shown, error))?;
                return Ok(fresh);
            }
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                return Err(IdentityError::Damaged(shown));
            }
            Err(error) => return Err(IdentityError::Io(shown, error)),
            Ok(text) => text,
        };
        let found: Self = toml::from_str(&text).map_err(|_| IdentityError::Damaged(shown.clone()))?;
        if found.format != FORMAT {
            return Err(IdentityError::Damaged(shown));
        }
        // A host with other members can serve without metadata of its own.
        let has_peers =
            HostIdentity::read(&config.data).ok().flatten().is_some_and(|host| host.members.len() > 1);
        if found.ready && !has_metadata(&config.data) && !has_peers {
            return Err(IdentityError::MetadataGone(config.data.join("meta").display().to_string()));
        }
        if !found.ready {
            return Ok(Self { cluster: found.cluster, ..Self::fresh(config) });
        }
        Ok(found)
    }

    /// The identity of a system whose metadata was recovered from its devices.
    pub fn recovered(cluster: String, profile: Profile, devices: u32, host: HostId) -> Self {
        let host = (host != HostId::LOCAL).then_some(host.0);
        Self { format: FORMAT, cluster, profile: profile.to_string(), devices, ready: true, host }
    }

    fn fresh(config: &Config) -> Self {
        Self {
            format: FORMAT,
            cluster: hex::encode(rand::random::<[u8; 16]>()),
            profile: config.profile.to_string(),
            devices: config.devices.len() as u32,
            ready: false,
            host: None,
        }
    }

    /// # Errors
    /// Where the file cannot be written.
    pub fn write(&self, data: &Path) -> io::Result<()> {
        let text = toml::to_string(self).map_err(io::Error::other)?;
        durable::replace(&data.join(FILE), text.as_bytes(), 0o600)
    }
}

/// Whether a data directory holds the metadata of a member.
pub fn has_metadata(data: &std::path::Path) -> bool {
    data.join("meta/db/CURRENT").exists()
}

/// Keeps a host from starting empty, or half restored, where the operator expects the restored data.
///
/// # Errors
/// If a restore or a recovery in `data` has begun and not finished, or `data` has only a standby.
pub fn check_not_restoring(data: &Path) -> Result<(), IdentityError> {
    if data.join(RESTORING).exists() {
        Err(IdentityError::Restoring(data.display().to_string()))
    } else if data.join(SURVIVING).exists() {
        Err(IdentityError::Surviving(data.display().to_string()))
    } else if data.join(STANDBY_DIR).exists() && !Identity::exists(data) && !HostIdentity::exists(data) {
        Err(IdentityError::Standby(data.display().to_string()))
    } else {
        Ok(())
    }
}

/// A system is set up over fresh devices only.
fn no_strays(config: &Config) -> Result<(), IdentityError> {
    let data = config.data.display().to_string();
    if HostIdentity::exists(&config.data) {
        return Err(IdentityError::ClusterHost(data));
    }
    if has_metadata(&config.data) {
        return Err(IdentityError::StrayMetadata(data));
    }
    for device in &config.devices {
        if let Ok(Some(_)) = Superblock::read(&device.dir) {
            return Err(IdentityError::StrayDevice(device.dir.display().to_string(), data));
        }
    }
    Ok(())
}
