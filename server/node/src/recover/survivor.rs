//! `recover --force-survivor` and `--accept-older`: one metadata member continues alone.

use super::{
    archive::{ArchiveKeys, Found, Sources, contents_of},
    partitions::{self, Recovered},
    settle,
    source::{OnGap, Source, own_state},
    start, take_over,
    witnesses::Witnesses,
};
use crate::system::{SystemError, io_at, lock, refuse};
use holdfast_core::{ids::PartitionId, roles::Role};
use holdfast_kv::{Family, durable};
use holdfast_meta_raft_archive::{ArchiveKey, Contents, RecoveryKey};
use holdfast_meta_raft_machine::{
    ask::{HostOf, PartitionsNow, Question, TopologyNow},
    command::{Command, Request},
    partitions::Partitions,
    query,
    records::{Archive, Host},
};
use holdfast_meta_raft_server::{MemberId, MetaConfig, MetaError};
use holdfast_server_config::{flags::RecoverArgs, host_identity::HostIdentity, identity::SURVIVING};
use holdfast_storage_node_maintenance::LooseDevices;
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

/// What the recovery will use. Making a plan changes nothing.
struct Plan {
    root: Source,
    others: Vec<Source>,
    devices: LooseDevices,
    witnesses: Witnesses,
}

/// `dirs` are the host's device directories.
pub async fn run(
    data: &Path,
    dirs: &[PathBuf],
    other: Option<RecoveryKey>,
    args: &RecoverArgs,
) -> Result<(), SystemError> {
    let _lock = lock(data)?;
    let Some(identity) = HostIdentity::read(data)? else {
        return refuse("this host belongs to no cluster");
    };
    let id = identity.host();
    let meta = MetaConfig::new(data.join("meta"), MemberId(id.0), false, rand::random());
    let Plan { root, others, devices, mut witnesses } = plan(dirs, &meta, identity, other, args).await?;

    let marker = data.join(SURVIVING);
    durable::replace(&marker, b"", 0o600).map_err(io_at(&marker))?;
    root.install()?;
    let node = start(&meta)?;
    let Some(host) = node.handle().glance(&HostOf { id })? else {
        return refuse("the metadata has no record of this host");
    };
    let topology = node.handle().glance(&TopologyNow {})?;
    let removed: Vec<&str> =
        topology.members().filter(|(other, _)| *other != id).map(|(_, host)| host.name.as_str()).collect();
    let name = host.name.clone();
    let host = Host { revoked: false, roles: host.roles.with(Role::Meta), ..host };
    take_over(&node, id, host, witnesses.recoveries()).await?;
    Recovered::new(&node, &meta, witnesses.recoveries())
        .take_over_all(others, &devices, &mut witnesses)
        .await?;
    if let Err(error) = settle::compare(&node.handle(), &devices, &mut witnesses).await {
        println!(
            "Could not compare the devices with the metadata, which may lack recent data moves: {error}"
        );
    }
    // The old archive may continue another history.
    let restart = Command::NoteArchive { archive: Archive::default() };
    settle::submit(&node.handle(), vec![Request::idempotent(restart)]).await?;
    drop(node);
    std::fs::remove_file(&marker).and_then(|()| durable::sync_dir(&meta.dir)).map_err(io_at(&marker))?;

    if removed.is_empty() {
        println!("{name} is now the only metadata member. Removed members: none. Start it as before.");
    } else {
        println!("{name} is now the only metadata member. Removed members: {}.", removed.join(", "));
        println!(
            "Changes that only they had stored are lost. Start this host before them. To make one a member again, stop it, \
             remove only its DATA/meta, and run \"holdfast node rejoin NAME --meta\"."
        );
    }
    witnesses.conclude();
    Ok(())
}

fn partitions_of(state: &Family) -> Result<Partitions, MetaError> {
    Ok(PartitionsNow {}.answer(state)?)
}

async fn plan(
    dirs: &[PathBuf],
    meta: &MetaConfig,
    identity: HostIdentity,
    other: Option<RecoveryKey>,
    args: &RecoverArgs,
) -> Result<Plan, SystemError> {
    let accept_missing = args.accept_missing || args.accept_older;
    let Some(state) = own_state(meta)? else {
        return refuse(format!("{} holds no metadata: use --from-devices", meta.dir.display()));
    };
    let (mut records, known) = (partitions_of(&state)?, contents_of(&state)?);
    // Without a key of its own, only `other` can open an archive.
    let key = query::keyring(&state).map_err(MetaError::from)?.map(|keyring| keyring.archive);
    let keys = ArchiveKeys { of_root: ArchiveKey::new(key.unwrap_or_else(rand::random)), other };
    drop(state);

    let cluster = identity.cluster.clone();
    let sources = Sources::open(dirs, &[], Some(identity)).await?;
    let mut witnesses = sources.witnesses(known.as_ref(), accept_missing).await?;
    let mut devices = match &known {
        Some(known) => sources.those_there(&cluster, known).await?,
        None => LooseDevices::new(BTreeMap::new()),
    };
    let mut found = Found::of_partition(PartitionId::ROOT, &devices, &keys)
        .await
        .and_then(|found| found.ok_or_else(|| partitions::no_archive(PartitionId::ROOT)));
    // The archive can be on devices and at addresses that this host has missed.
    if let (Ok(found), Some(known)) = (&mut found, &known)
        && (found.contents.devices != known.devices || found.contents.hosts != known.hosts)
    {
        found.devices = sources.those_there(&cluster, &found.contents).await?;
        let hosts = [&known.hosts[..], &found.contents.hosts].concat();
        witnesses =
            sources.witnesses(Some(&Contents { hosts, ..found.contents.clone() }), accept_missing).await?;
    }
    let on_gap = match (accept_missing || key.is_none() || known.is_none(), records.is_empty()) {
        _ if args.accept_older => OnGap::KeepCopy,
        // A cluster without a key or a pool has no archive.
        (true, _) => OnGap::Warn,
        (false, true) => OnGap::RefuseIfUnreadable,
        // Other partitions can depend on what the root has missed, such as encryption keys.
        (false, false) => OnGap::Refuse,
    };
    let root =
        Source::choose(PartitionId::ROOT, meta.clone(), found.as_ref(), on_gap, &mut witnesses).await?;
    if let (Some(state), Ok(found)) = (root.archived(), found) {
        (records, devices) = (partitions_of(state)?, found.devices);
    }
    if let Some(next) = PartitionId::new(records.len().max(1) as u64)
        && devices.roots(next).await.is_ok_and(|roots| !roots.is_empty())
    {
        return refuse(format!(
            "this host's metadata is older than partition {next}: start all other hosts with disks, and try again. If \
             that does not help, move DATA/meta away, and use --from-devices"
        ));
    }
    let on_gap = match on_gap {
        OnGap::KeepCopy => OnGap::KeepCopy,
        OnGap::Warn if accept_missing => OnGap::Warn,
        OnGap::Warn | OnGap::Refuse | OnGap::RefuseIfUnreadable => OnGap::Refuse,
    };
    let others = partitions::choose_all(&records, meta, &devices, &keys, on_gap, &mut witnesses).await?;
    Ok(Plan { root, others, devices, witnesses })
}
