//! Recovers the partitions other than the root. The recovering host becomes the only member of each.

use super::{
    SKIPPED_EPOCHS,
    archive::{ArchiveKeys, Found, MORE_DEVICES},
    settle,
    source::{OnGap, Source, own_state},
    witnesses::Witnesses,
};
use crate::system::{SystemError, refuse};
use holdfast_core::ids::{HostId, PartitionId};
use holdfast_meta_raft_archive::RecoveryKey;
use holdfast_meta_raft_machine::{
    CLUSTER_VERSION,
    ask::{HostOf, MirrorNow, PartitionsNow},
    command::{Command, DirectoryChange, PartitionChange},
    partitions::Partitions,
    records::{Archive, Partition, PartitionPhase},
};
use holdfast_meta_raft_router::Repair;
use holdfast_meta_raft_server::{
    Meta, MetaConfig, MetaHandle, MetaNode, NoPeers, PartitionMembers, partition_dir,
};
use holdfast_server_admin::submit;
use holdfast_storage_node_maintenance::LooseDevices;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The settings of a partition's member on the host whose root has `root`.
pub fn config_of(root: &MetaConfig, id: PartitionId) -> MetaConfig {
    MetaConfig { dir: partition_dir(&root.dir, id), ..root.clone() }
}

/// The recovered partitions of a root that has been taken over.
pub struct Recovered {
    root: MetaHandle,
    config: MetaConfig,
    skip_epochs: u64,
    nodes: BTreeMap<PartitionId, MetaNode>,
}

impl Recovered {
    /// `recoveries` is the number by which the root's epoch was raised.
    pub fn new(root: &MetaNode, config: &MetaConfig, recoveries: u64) -> Self {
        let skip_epochs = SKIPPED_EPOCHS.saturating_mul(recoveries);
        Self { root: root.handle(), config: config.clone(), skip_epochs, nodes: BTreeMap::new() }
    }

    /// Starts a partition whose state has this host as its only voter. It skips ids and epochs as the root has, and gets the
    /// root's devices.
    pub async fn take_over(&mut self, partition: PartitionId) -> Result<MetaHandle, SystemError> {
        let node = MetaNode::start_partition(
            &config_of(&self.config, partition),
            Arc::new(NoPeers),
            partition,
            &self.root,
        )?;
        let (member, id) =
            (self.nodes.entry(partition).or_insert(node).handle(), HostId(self.config.member.0));
        let Some(host) = self.root.glance(&HostOf { id })? else {
            return refuse("the metadata has no record of this host");
        };
        let ((revision, _), (_, mirror)) = (member.glance(&MirrorNow {})?, self.root.glance(&MirrorNow {})?);
        for command in [
            Command::RaiseClusterVersion { version: CLUSTER_VERSION },
            Command::TakeOver { id, host, skip_epochs: self.skip_epochs },
            PartitionChange::Mirror { revision, mirror }.into(),
            // The old archive may continue another history.
            Command::NoteArchive { archive: Archive::default() },
        ] {
            submit(&Meta::Local(member.clone()), command).await?;
        }
        Ok(member)
    }

    /// Takes over the partitions that [`choose_all`] has found, and compares them with the devices.
    pub async fn take_over_all(
        mut self,
        sources: Vec<Source>,
        devices: &LooseDevices,
        witnesses: &mut Witnesses,
    ) -> Result<(), SystemError> {
        for source in sources {
            let id = source.partition;
            source.install()?;
            println!("Checking partition {id}.");
            settle::compare(&self.take_over(id).await?, devices, witnesses).await?;
        }
        self.finish().await
    }

    /// Makes the root's directory agree with the partitions. One that was not recovered had no buckets, and is abandoned.
    pub async fn finish(self) -> Result<(), SystemError> {
        let (meta, members) = (Meta::Local(self.root.clone()), PartitionMembers::default());
        let alone = BTreeSet::from([HostId(self.config.member.0)]);
        for (id, was) in self.root.glance(&PartitionsNow {})?.into_iter().filter(|(id, _)| !id.is_root()) {
            let now = match self.nodes.contains_key(&id) {
                true => Partition {
                    phase: PartitionPhase::Ready,
                    members: alone.clone(),
                    enrolled: alone.clone(),
                    ..was.clone()
                },
                false => was.abandoned(),
            };
            submit(&meta, DirectoryChange::Update { id, was, now }.into()).await?;
            members.set(id, self.nodes.get(&id).map(MetaNode::handle));
        }
        if self.nodes.is_empty() {
            return Ok(());
        }
        members.set(PartitionId::ROOT, Some(self.root.clone()));
        let identities = holdfast_gateway_identity::current(&meta).await?;
        let exists =
            |subject: &str| identities.is_subject(subject) || identities.records.was_deleted(subject);
        for repair in members.rebuild_directory(&exists).await? {
            match repair {
                Repair::Renamed { from, to } => {
                    println!("Two buckets were named {from}. The older one is now {to}.")
                }
                Repair::Orphaned { bucket, owner } => println!(
                    "The bucket {bucket} now belongs to the root account, because its owner {owner:?} was not recovered."
                ),
                Repair::Unshared { bucket, guest } => {
                    println!("Removed a share of {bucket} with {guest:?}, who does not exist.")
                }
            }
        }
        Ok(())
    }
}

/// Chooses a source for each partition that exists. It changes nothing, so that a refusal is harmless.
///
/// # Errors
/// As [`Source::choose`].
pub async fn choose_all(
    records: &Partitions,
    root: &MetaConfig,
    devices: &LooseDevices,
    keys: &ArchiveKeys,
    on_gap: OnGap,
    witnesses: &mut Witnesses,
) -> Result<Vec<Source>, SystemError> {
    let mut sources = Vec::new();
    for (id, record) in
        records.iter().filter(|(id, record)| !id.is_root() && record.phase != PartitionPhase::Abandoned)
    {
        println!("Recovering partition {id}.");
        let (config, found) = (config_of(root, *id), Found::of_partition(*id, devices, keys).await);
        // A partition that is still being created has no buckets, and may have no archive yet.
        let is_new = !record.is_ready() && matches!(found, Ok(None));
        if is_new && own_state(&config)?.is_none() {
            continue;
        }
        let found = found.and_then(|found| found.ok_or_else(|| no_archive(*id)));
        let on_gap = if is_new { OnGap::Warn } else { on_gap };
        sources.push(Source::choose(*id, config, found.as_ref(), on_gap, witnesses).await?);
    }
    Ok(sources)
}

pub fn no_archive(id: PartitionId) -> SystemError {
    SystemError::Cluster(format!("the metadata archive of partition {id} was not found{MORE_DEVICES}"))
}

/// Recovers the other partitions of a root that was recovered from its archive.
pub async fn recover(
    root: &MetaNode,
    config: &MetaConfig,
    found: &Found,
    other: Option<RecoveryKey>,
    witnesses: &mut Witnesses,
) -> Result<(), SystemError> {
    let keys = ArchiveKeys { of_root: found.key.clone(), other };
    let records = root.handle().glance(&PartitionsNow {})?;
    let sources = choose_all(&records, config, &found.devices, &keys, OnGap::Refuse, witnesses).await?;
    Recovered::new(root, config, witnesses.recoveries())
        .take_over_all(sources, &found.devices, witnesses)
        .await
}
