//! The first start of a single host, and the migration of a data directory from version 0.1.0.
//!
//! Every step can be repeated. The host's identity is written last, so an interrupted run starts again.

use super::{start_member, submit};
use crate::{
    cluster::{
        disk_map::DiskMap,
        found::{self, issue_host, issue_operator},
    },
    system::{SystemError, io_at},
};
use holdfast_core::{
    ids::{DeviceId, HostId, Incarnation, PoolId},
    profile::Profile,
    topology::FailureDomain,
};
use holdfast_kv::durable;
use holdfast_meta_raft_machine::{
    CLUSTER_VERSION,
    ask::{AuthorityNow, KeyringNow},
    command::Command,
    records::{AccessKey, DeviceSpec, Pool, PoolSpec},
};
use holdfast_meta_raft_server::Meta;
use holdfast_server_admin::pools::groups_of;
use holdfast_server_config::{
    Config,
    credentials::{self, Keys},
    identity::{Identity, OPERATOR_DIR},
};
use holdfast_storage_node_server::{Device, DeviceError, Superblock};
use std::{collections::BTreeMap, path::Path};

/// Few placement groups, so that few sets of devices can lose data together, but enough to spread the load.
const PG_COUNT: u32 = 32;

/// A pool on one host, whose failure domain is the device.
pub fn pool_of(profile: Profile) -> Pool {
    Pool { profile, pg_count: PG_COUNT, domain: FailureDomain::Device }
}

/// Makes the data directory a cluster of one host.
pub async fn make_cluster(config: &Config, identity: &mut Identity, keys: &Keys) -> Result<(), SystemError> {
    let node = start_member(&config.data, identity.host())?;
    let meta = Meta::Local(node.handle());
    submit(&meta, Command::RaiseClusterVersion { version: CLUSTER_VERSION }).await?;
    if meta.ask(KeyringNow {}).await?.is_none() {
        let path = config.data.join(credentials::RECOVERY_FILE);
        let keyring = credentials::make_recovery(&path).map_err(io_at(&path))?;
        submit(&meta, Command::SetKeyring { keyring }).await?;
    }
    if !identity.ready {
        if meta.topology().await?.pool.is_none() {
            create_pool(config, &identity.cluster, &meta).await?;
        }
        identity.ready = true;
        identity.write(&config.data).map_err(io_at(&config.data))?;
    }
    if identity.host() != HostId::LOCAL {
        // The first start after a restore. The pool keeps its old profile on purpose, so later starts must not warn about it.
        identity.profile = config.profile.to_string();
        identity.write(&config.data).map_err(io_at(&config.data))?;
    }
    let host = config.host();
    let authority = match meta.ask(AuthorityNow {}).await? {
        Some(authority) => authority,
        None => {
            adopt_devices(config, identity, &meta).await?;
            let authority = found::make_authority(&identity.cluster)?;
            let key = AccessKey { access: keys.access_key.clone(), secret: keys.secret_key.clone() };
            submit(&meta, Command::FoundCluster { authority: authority.clone(), host: host.record(), key })
                .await?;
            authority
        }
    };
    drop(node);
    issue_operator(&authority, &host, &config.data.join(OPERATOR_DIR))?;
    let mut host_identity = issue_host(&authority, &host, identity.host())?;
    host_identity.started = true;
    Ok(host_identity.write(&config.data)?)
}

/// Formats the devices and creates the first pool on them.
async fn create_pool(config: &Config, cluster: &str, meta: &Meta) -> Result<(), SystemError> {
    let mut records = BTreeMap::new();
    for (id, device) in (0..).map(DeviceId).zip(&config.devices) {
        durable::create_dir(&device.dir).map_err(io_at(&device.dir))?;
        let superblock = Superblock::open_or_format(&device.dir, cluster, id, Incarnation(rand::random()));
        let incarnation = superblock.map_err(DeviceError::from)?.incarnation;
        let spec = DeviceSpec { incarnation, place: device.place.clone(), weight: 1 };
        records.insert(id, spec.clone().on(HostId::LOCAL));
        submit(meta, Command::PutDevice { id, device: spec }).await?;
    }
    let pgs = groups_of(PoolId::FIRST, &pool_of(config.profile), &records)?;
    submit(meta, Command::CreatePool { pool: PoolSpec { profile: config.profile, pg_count: PG_COUNT }, pgs })
        .await?;
    Ok(())
}

/// Records the directory of each device, and weighs it in GiB as the devices of other hosts will be.
async fn adopt_devices(config: &Config, identity: &Identity, meta: &Meta) -> Result<(), SystemError> {
    // So far, a device's number was its position in the configuration.
    let dirs = config.devices.iter().map(|device| device.dir.clone());
    let dirs: BTreeMap<_, _> = (0..identity.devices).map(DeviceId).zip(dirs).collect();
    DiskMap::record(&config.data, &dirs, [])?;
    let sizes: BTreeMap<DeviceId, u64> =
        dirs.iter().filter_map(|(id, dir)| Some((*id, gibibytes(dir)?))).collect();
    let smallest = sizes.values().copied().min().unwrap_or(1);
    for (id, _) in meta.topology().await?.devices {
        submit(meta, Command::Reweigh { id, weight: sizes.get(&id).copied().unwrap_or(smallest) }).await?;
    }
    Ok(())
}

/// The size of a device's file system; `None` if its disk is not there.
fn gibibytes(dir: &Path) -> Option<u64> {
    let stat = rustix::fs::statvfs(dir).ok().filter(|_| Device::is_there(dir))?;
    Some((stat.f_blocks.saturating_mul(stat.f_frsize) >> 30).max(1))
}
