//! Bringing back a cluster whose metadata is lost: from the archive on its devices, from one member that is left, or from its
//! backup at a second site.

mod archive;
mod backup;
mod partitions;
pub(crate) mod pools;
mod settle;
mod source;
mod survivor;
mod witnesses;

use crate::{
    cluster::{
        disk_map::{added_dirs, dirs_of},
        found::{issue_host, issue_operator},
    },
    system::{SystemError, io_at, lock, refuse},
};
use archive::{Found, Sources};
use holdfast_boxed::boxed;
use holdfast_core::{
    ids::{HostId, PartitionId},
    roles::{Role, Roles},
    text,
};
use holdfast_gateway_search::status::request_rebuild;
use holdfast_gateway_sync as sync;
use holdfast_kv::durable;
use holdfast_meta_raft_archive::RecoveryKey;
use holdfast_meta_raft_machine::{
    CLUSTER_VERSION,
    ask::AccessKeys,
    command::{Command, Request},
    query,
    records::Host,
};
use holdfast_meta_raft_server::{MemberId, Meta, MetaConfig, MetaError, MetaMetrics, MetaNode, NoPeers};
use holdfast_server_config::{
    ConfigError,
    check::Source,
    credentials,
    flags::RecoverArgs,
    host::HostConfig,
    host_identity::HostIdentity,
    identity::{Identity, RESTORING},
};
use prometheus::Registry;
use std::{
    path::{Path, PathBuf},
    sync::Arc,
};
use witnesses::Witnesses;

/// Numbers of hosts that are skipped.
const SKIPPED_HOSTS: u64 = 1000;

/// Epochs that placement groups skip: more than any group can have gone through unarchived.
const SKIPPED_EPOCHS: u64 = 1 << 20;

/// Follows a command that starts the host.
const WITH_PACKAGE: &str = "(with the Debian package: \"sudo systemctl start holdfast\")";

/// The name of a single host.
const SINGLE_HOST: &str = "local";

/// Removes a directory, if it is there.
fn remove(dir: &Path) -> Result<(), SystemError> {
    match std::fs::remove_dir_all(dir) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(io_at(dir)(error)),
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Carries out "holdfast recover".
///
/// # Errors
/// Where there is not enough to recover from. What is there is not changed then.
#[boxed(?Send)]
pub async fn run(args: RecoverArgs, operator: &Path) -> Result<(), SystemError> {
    if let Some(url) = &args.from_backup {
        return backup::run(url, &args, operator).await;
    }
    let mut other = args.other_key.as_deref().map(recovery_key).transpose()?;
    let invalid = |error: ConfigError| SystemError::Cluster(error.to_string());
    let source =
        (args.config.is_some() || args.env).then(|| Source { config: args.config.clone(), env: args.env });
    let (config, single) = match (source, &args.data) {
        (Some(source), _) if source.is_host() => (source.cluster_host().map_err(invalid)?, false),
        (Some(source), _) => (source.single_host().map_err(invalid)?.host(), true),
        (None, Some(_)) if args.force_survivor => {
            return refuse("--force-survivor needs the host's configuration file: pass --config FILE");
        }
        (None, Some(data)) if args.accept_older => {
            return survivor::run(data, &dirs_in(data, &args)?, other, &args).await;
        }
        (None, Some(data)) => {
            let mut key =
                recovery_key(&args.key.clone().unwrap_or_else(|| data.join(credentials::RECOVERY_FILE)))?;
            let _lock = lock(data)?;
            let sources = Sources::open(&dirs_in(data, &args)?, &[], None).await?;
            let found = sources.find(&mut key, &mut other).await?;
            let witnesses = sources.witnesses(Some(&found.contents), args.accept_missing).await?;
            warn_of_stale_key(&data.join(credentials::RECOVERY_FILE), &key);
            return recover_single(data, &found, witnesses, &key, other).await;
        }
        (None, None) => {
            return refuse("choose what to recover: pass --config FILE, or --data DIR for a single host");
        }
    };
    if args.force_survivor || args.accept_older {
        return survivor::run(&config.data, &dirs_of(&config)?, other, &args).await;
    }
    let places = [operator, &config.data].map(|dir| dir.join(credentials::RECOVERY_FILE));
    let kept = places.iter().find(|path| path.exists()).unwrap_or(&places[0]);
    if args.key.is_none() && !kept.exists() {
        return refuse(format!("the recovery key is not at {}: pass a copy with --key FILE", kept.display()));
    }
    let mut key = recovery_key(args.key.as_ref().unwrap_or(kept))?;
    let _lock = lock(&config.data)?;
    let dirs = [dirs_of(&config)?, args.device.clone()].concat();
    let sources =
        Sources::open(&dirs, &args.storage, HostIdentity::read(operator)?).await?.over(&config.transport);
    if args.identity_only {
        return recover_identity(&config, sources, &key);
    }
    let found = sources.find(&mut key, &mut other).await?;
    let witnesses = sources.witnesses(Some(&found.contents), args.accept_missing).await?;
    warn_of_stale_key(kept, &key);
    if single && single_host_id(&found.contents.hosts).is_some() {
        return recover_single(&config.data, &found, witnesses, &key, other).await;
    }
    recover_host(&config, &found, witnesses, operator, single, other).await?;
    if single {
        restore_single_files(&config.data, &found, &key, HostId::LOCAL)?;
    }
    Ok(())
}

/// A member's directory while its metadata is put together: what is interrupted is begun anew.
struct Recovering {
    target: PathBuf,
    meta: MetaConfig,
}

impl Recovering {
    fn begin(data: &Path) -> Result<Self, SystemError> {
        let target = data.join("meta");
        if target.join("db").exists() || target.join("partitions").exists() {
            return refuse(format!(
                "{} already holds metadata. To replace it, move that directory away first",
                target.display()
            ));
        }
        Self::beside(data)
    }

    /// The caller moves the present metadata away before the end.
    fn beside(data: &Path) -> Result<Self, SystemError> {
        let dir = data.join("meta.recovering");
        remove(&dir)?;
        let meta = MetaConfig::new(dir, MemberId(HostId::LOCAL.0), false, rand::random());
        Ok(Self { target: data.join("meta"), meta })
    }

    /// All is well: from now on it is the metadata.
    fn finish(self) -> Result<(), SystemError> {
        // What a lost database leaves behind is nothing.
        remove(&self.target)?;
        std::fs::rename(&self.meta.dir, &self.target).map_err(io_at(&self.target))?;
        let parent = self.target.parent().unwrap_or(&self.target);
        durable::sync_dir(parent).map_err(io_at(parent))?;
        let marker = parent.join(RESTORING);
        if marker.exists() {
            std::fs::remove_file(&marker).and_then(|()| durable::sync_dir(parent)).map_err(io_at(&marker))?;
        }
        Ok(())
    }
}

impl Drop for Recovering {
    /// An unfinished copy is large, and holds all secrets. The next attempt starts again anyway.
    fn drop(&mut self) {
        if let Err(error) = remove(&self.meta.dir) {
            println!("Warning: delete the unfinished metadata yourself: {error}.");
        }
    }
}

pub(crate) fn recovery_key(path: &Path) -> Result<RecoveryKey, SystemError> {
    let text = text::decode(&std::fs::read(path).map_err(io_at(path))?);
    let key = text.and_then(|text| text.parse::<RecoveryKey>().map_err(|error| error.to_string()));
    key.map_err(|error| SystemError::Cluster(format!("{}: {error}", path.display())))
}

/// A recovery undoes a replacement of the recovery key that had not reached the archive.
fn warn_of_stale_key(kept: &Path, valid: &RecoveryKey) {
    if recovery_key(kept).is_ok_and(|kept| kept != *valid) {
        println!(
            "Warning: {} is not the recovery key of the recovered metadata. Keep both keys, and run \"holdfast cluster \
             recovery-key\" after the start. If it is from \"holdfast cluster rotate-keys\", run that again instead.",
            kept.display()
        );
    }
}

/// The id of the only host, if these are the hosts of a single-host server. A restore from a backup gives it a new id.
fn single_host_id(hosts: &[(HostId, Host)]) -> Option<HostId> {
    let live: Vec<&(HostId, Host)> = hosts.iter().filter(|(_, host)| !host.revoked).collect();
    match live[..] {
        [] => Some(HostId::LOCAL),
        [(id, host)] if *id == HostId::LOCAL || host.name == SINGLE_HOST => Some(*id),
        _ => None,
    }
}

/// The record of a single host. Its next start fills in the address.
fn single_host_record() -> Result<Host, SystemError> {
    let place = "local/local/local".parse();
    Ok(Host {
        name: SINGLE_HOST.to_owned(),
        roles: [Role::Meta, Role::Storage, Role::Gateway].into_iter().collect(),
        address: String::new(),
        place: place.map_err(|_| SystemError::Cluster("internal error: invalid default place".to_owned()))?,
        revoked: false,
    })
}

/// Recovers a host that is the only one of its cluster. It keeps its number.
async fn recover_single(
    data: &Path,
    found: &Found,
    mut witnesses: Witnesses,
    key: &RecoveryKey,
    other: Option<RecoveryKey>,
) -> Result<(), SystemError> {
    check_same_cluster(data, found)?;
    let mut recovering = Recovering::begin(data)?;
    let mut restored = archive::restore(found, &recovering.meta).await?;
    witnesses.compare(PartitionId::ROOT, restored.state())?;
    restored.saw_term(witnesses.term(PartitionId::ROOT));
    let hosts = query::hosts(restored.state()).map_err(MetaError::from)?;
    let Some(id) = single_host_id(&hosts) else {
        return refuse("these devices belong to a cluster of several hosts: recover it with --config FILE");
    };
    recovering.meta.member = MemberId(id.0);
    restored.finish(recovering.meta.member)?;
    let node = start(&recovering.meta)?;
    // Version 0.1.0 kept no record of a single host. The next start fills it in.
    let unrecorded = Host { roles: Roles::NONE, ..single_host_record()? };
    let host = hosts.into_iter().find(|(known, _)| *known == id).map_or(unrecorded, |(_, host)| host);
    take_over(&node, id, host, witnesses.recoveries()).await?;
    settle::compare(&node.handle(), &found.devices, &mut witnesses).await?;
    partitions::recover(&node, &recovering.meta, found, other, &mut witnesses).await?;
    let has_root_key = restore_root_key(data, &node)?;
    drop(node);
    restore_single_files(data, found, key, id)?;
    recovering.finish()?;
    println!(
        "The metadata is recovered. Start the host as before, with \"holdfast dev --data {}\" or \
         \"holdfast server\" {WITH_PACKAGE}.",
        data.display()
    );
    if !has_root_key {
        println!(
            "This archive has no root key. Pass the old keys at the next start, or the server generates new ones."
        );
    }
    witnesses.conclude();
    Ok(())
}

/// Writes the root key from the metadata into the data directory if its file is lost. Returns whether there is a file.
fn restore_root_key(data: &Path, node: &MetaNode) -> Result<bool, SystemError> {
    if data.join(credentials::FILE).exists() {
        return Ok(true);
    }
    let Some(key) = node.handle().glance(&AccessKeys {})?.pop() else { return Ok(false) };
    let keys = credentials::Keys { access_key: key.access, secret_key: key.secret };
    credentials::save(data, &keys).map_err(io_at(data))?;
    Ok(true)
}

/// Writes the other files that a single host has in its data directory.
fn restore_single_files(
    data: &Path,
    found: &Found,
    key: &RecoveryKey,
    host: HostId,
) -> Result<(), SystemError> {
    let path = data.join(credentials::RECOVERY_FILE);
    if !path.exists() {
        durable::replace(&path, format!("{key}\n").as_bytes(), 0o600).map_err(io_at(&path))?;
    }
    let (profile, devices) = (found.contents.pool.profile, found.contents.devices.len() as u32);
    Identity::recovered(found.cluster.clone(), profile, devices, host).write(data).map_err(io_at(data))
}

/// Refuses a data directory that belongs to another cluster than the devices.
fn check_same_cluster(data: &Path, found: &Found) -> Result<(), SystemError> {
    match HostIdentity::read(data)? {
        Some(host) if host.cluster != found.cluster => refuse(format!(
            "{} belongs to cluster {}, and the devices to {}: recover into an empty data directory",
            data.display(),
            host.cluster,
            found.cluster
        )),
        Some(_) | None => Ok(()),
    }
}

/// Gives a host that lost its data directory its identity back, from the archive's root on its own disks.
fn recover_identity(config: &HostConfig, sources: Sources, key: &RecoveryKey) -> Result<(), SystemError> {
    let contents = sources.local_contents(key)?;
    // A snapshot of the data directory can be older than the host's last rejoin.
    if let Some(kept) = HostIdentity::read(&config.data)? {
        let is_replaced = contents.hosts.iter().any(|(id, host)| *id == kept.host() && host.revoked);
        if !is_replaced || config.data.join("meta").exists() {
            return refuse(format!(
                "{} already has a host identity: start the host. To replace a revoked one, move DATA/meta away first",
                config.data.display()
            ));
        }
    }
    let record = contents.hosts.iter().find(|(_, host)| host.name == config.name && !host.revoked);
    let (Some(signer), Some((id, record))) = (&contents.authority, record) else {
        return refuse(format!("the cluster of these devices has no host named {}", config.name));
    };
    let mut identity = issue_host(signer, &HostConfig { roles: record.roles, ..config.clone() }, *id)?;
    let members = contents.hosts.iter().filter(|(_, host)| host.roles.has(Role::Meta) && !host.revoked);
    identity.members = members.map(|(_, host)| host.address.clone()).collect();
    // If it was a member, it must not vote again.
    identity.started = true;
    identity.write(&config.data)?;
    println!(
        "Restored the identity of {} as host {id}. Start this host, then recover the metadata on another host.",
        config.name
    );
    Ok(())
}

/// The device directories of a single host that has no configuration file.
fn dirs_in(data: &Path, args: &RecoverArgs) -> Result<Vec<PathBuf>, SystemError> {
    let below = match devices_below(data) {
        Err(_) if !args.device.is_empty() => Vec::new(),
        below => below?,
    };
    Ok([below, added_dirs(data)?, args.device.clone()].concat())
}

fn devices_below(data: &Path) -> Result<Vec<PathBuf>, SystemError> {
    let dir = data.join("devices");
    let entries = std::fs::read_dir(&dir).map_err(io_at(&dir))?;
    let mut dirs: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    dirs.sort();
    Ok(dirs)
}

/// Makes a host the only member. `recoveries` counts this one, and the earlier ones that the state has missed.
async fn take_over(node: &MetaNode, id: HostId, host: Host, recoveries: u64) -> Result<(), SystemError> {
    take_over_without_loss(node, id, host, recoveries).await?;
    // Devices that have seen more than there is now do not take what is missing for deleted.
    let renewed = sync::renew_epoch(&Meta::Local(node.handle())).await;
    renewed.map_err(|error| SystemError::Cluster(error.to_string()))
}

/// The same for a state that has every acknowledged change. Synced folders and mounts continue as after a restart.
async fn take_over_without_loss(
    node: &MetaNode,
    id: HostId,
    host: Host,
    recoveries: u64,
) -> Result<(), SystemError> {
    // The lost members may not have agreed on the version that knows the commands.
    let raise = Command::RaiseClusterVersion { version: CLUSTER_VERSION };
    settle::submit(&node.handle(), vec![Request::idempotent(raise)]).await?;
    let skip_epochs = SKIPPED_EPOCHS.saturating_mul(recoveries);
    let commands = [Command::TakeOver { id, host, skip_epochs }, Command::RaiseEpoch { by: recoveries }];
    settle::submit(&node.handle(), commands.map(Request::idempotent).into()).await?;
    // A search index can be ahead of the recovered journals, and would skip their next records.
    if let Err(error) = request_rebuild(&Meta::Local(node.handle())).await {
        tracing::warn!(%error, "cannot reset the search index: run \"holdfast search rebuild\" after the start");
    }
    Ok(())
}

fn start(config: &MetaConfig) -> Result<MetaNode, SystemError> {
    Ok(MetaNode::start(config, Arc::new(NoPeers), MetaMetrics::new(&Registry::new())?)?)
}

/// The first metadata host of a cluster that has none left.
async fn recover_host(
    config: &HostConfig,
    found: &Found,
    mut witnesses: Witnesses,
    operator: &Path,
    single: bool,
    other: Option<RecoveryKey>,
) -> Result<(), SystemError> {
    if !config.roles.has(Role::Meta) {
        return refuse("the host to recover must have the role meta: add it to `roles`");
    }
    check_same_cluster(&config.data, found)?;
    let Some(signer) = &found.contents.authority else {
        return refuse("these devices belong to a single host: recover it with --data DIR");
    };
    // The member's number is known when the state is: it is a new one, since raft remembers the old.
    let mut recovering = Recovering::begin(&config.data)?;
    let mut restored = archive::restore(found, &recovering.meta).await?;
    witnesses.compare(PartitionId::ROOT, restored.state())?;
    restored.saw_term(witnesses.term(PartitionId::ROOT));
    let hosts = query::hosts(restored.state()).map_err(MetaError::from)?;
    // Hosts that joined behind the archive's end have certificates for the numbers that follow.
    let id = HostId(hosts.last().map_or(HostId::LOCAL.0, |(id, _)| id.0) + SKIPPED_HOSTS);
    restored.finish(MemberId(id.0))?;
    recovering.meta.member = MemberId(id.0);
    let node = start(&recovering.meta)?;
    take_over(&node, id, config.record(), witnesses.recoveries()).await?;
    settle::compare(&node.handle(), &found.devices, &mut witnesses).await?;
    partitions::recover(&node, &recovering.meta, found, other, &mut witnesses).await?;
    if single {
        restore_root_key(&config.data, &node)?;
    }
    drop(node);
    if !HostIdentity::exists(operator) {
        issue_operator(signer, config, operator)?;
        println!("Wrote a new operator identity to {}.", operator.display());
    }
    let mut identity = issue_host(signer, config, id)?;
    identity.started = true;
    // An old identity must not start with the new member's metadata.
    HostIdentity::remove(&config.data)?;
    recovering.finish()?;
    // Written last: what has an identity is whole.
    identity.write(&config.data)?;
    println!(
        "Recovered as host {id}. Start it with \"holdfast server --config FILE\" {WITH_PACKAGE}. To make \
         other hosts members again, use \"holdfast node rejoin NAME --meta\"."
    );
    println!(
        "If other hosts do not find this host, set members = [\"{}\"] in their configuration.",
        config.advertise
    );
    witnesses.conclude();
    Ok(())
}

impl Found {
    /// What the operator should know of where this begins.
    fn announce(&self) {
        println!(
            "Found the metadata archive of cluster {}: {} devices, {} hosts.",
            self.cluster,
            self.contents.devices.len(),
            self.contents.hosts.len()
        );
    }
}
