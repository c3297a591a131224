//! Restores the partitions other than the root, each from its own part of the backup.
//!
//! They are restored to the root's time, so that none refers to a user or an encryption key that the root lacks.

use super::{Source, choice, failed, summary::Summary, take_over::clear_old_site};
use crate::{
    recover::partitions::{Recovered, config_of},
    system::{SystemError, refuse},
};
use holdfast_core::ids::PartitionId;
use holdfast_kv::Family;
use holdfast_meta_raft_archive::backup::OpenedKeys;
use holdfast_meta_raft_machine::{
    ask::BackupNow,
    command::BackupChange,
    partitions,
    records::BackupPhase,
    restore::{self, NewSite},
};
use holdfast_meta_raft_server::{MemberId, Meta, MetaConfig, MetaError, MetaNode, Restore};
use holdfast_server_admin::submit;

/// A partition's part of the backup.
pub struct Part {
    pub id: PartitionId,
    pub source: Source,
    pub summary: Summary,
}

/// Replays the partitions that the root's `state` lists, and adds their packs to the root's `summary`.
pub async fn replay(
    root: &Source,
    state: &Family,
    config: &MetaConfig,
    summary: &mut Summary,
) -> Result<Vec<(Part, Restore)>, SystemError> {
    let (mut parts, root_ms) = (Vec::new(), summary.time_ms);
    for (id, record) in partitions::all(state)
        .map_err(MetaError::from)?
        .into_iter()
        .skip(1)
        .filter(|(_, record)| record.is_ready())
    {
        println!("Partition {id}:");
        let source = open(root, id, record.nonce, root_ms)
            .await
            .map_err(|error| failed(format!("partition {id}: {error}")))?;
        let (state, own) = source.replay(&config_of(config, id)).await?;
        summary.time_ms = summary.time_ms.min(own.time_ms);
        summary.packs.packs += own.packs.packs;
        summary.packs.bytes += own.packs.bytes;
        summary.packs.missing += own.packs.missing;
        summary.packs.first_missing.extend(&own.packs.first_missing);
        parts.push((Part { id, source, summary: own }, state));
    }
    Ok(parts)
}

async fn open(root: &Source, id: PartitionId, nonce: u64, root_ms: u64) -> Result<Source, SystemError> {
    let keys = OpenedKeys {
        key: root.keys.key.for_partition(nonce),
        cluster: root.keys.cluster.clone(),
        keyring: root.keys.keyring.clone(),
    };
    let repository = root.repository.part(id, keys.key);
    let catalog = repository.catalog().await.map_err(failed)?;
    // Its first snapshot can be a little newer than the root's last checkpoint.
    let earliest = catalog
        .checkpoints
        .iter()
        .map(|checkpoint| checkpoint.snapshot.time_ms)
        .min()
        .filter(|_| root.at.is_none());
    let at = Some(root_ms.max(earliest.unwrap_or(0)));
    let checkpoint =
        choice::select(&catalog, root.at).and_then(|_| choice::select(&catalog, at)).map_err(failed)?.clone();
    let source = Source {
        location: root.location.clone(),
        repository,
        recovery: root.recovery.clone(),
        keys,
        catalog,
        checkpoint,
        at: root.at,
    };
    if let Some(fault) = source.check_later_generations().await? {
        return refuse(fault);
    }
    Ok(Source { at: at.filter(|at| *at < source.checkpoint.mark.time_ms), ..source })
}

/// Adapts each state to the new hardware, and makes `member` its only voter.
pub fn finish(parts: Vec<(Part, Restore)>, site: NewSite, member: MemberId) -> Result<Vec<Part>, MetaError> {
    let finish = |(part, mut state): (Part, Restore)| {
        state.records(restore::records(state.state(), site)?)?;
        state.finish(member).map(|()| part)
    };
    parts.into_iter().map(finish).collect()
}

/// Makes the partitions those of the new site, whose root has been taken over.
pub async fn take_over(parts: Vec<Part>, root: &MetaNode, config: &MetaConfig) -> Result<(), SystemError> {
    let Some(settings) = root.handle().glance(&BackupNow {})? else {
        return refuse("the restored metadata has no backup");
    };
    let (mut recovered, read_only) = (Recovered::new(root, config), settings.phase == BackupPhase::ReadOnly);
    for Part { id, source, .. } in parts {
        let meta = Meta::Local(recovered.take_over(id).await?);
        let newest = source.newest_generation(meta.ask(BackupNow {}).await?).await?;
        let generation = source.claim(settings.generation.site, newest, read_only).await?;
        let (target, access, key) = (settings.target.clone(), settings.access.clone(), source.keys.key);
        submit(&meta, BackupChange::Restored { target, access, key, generation, read_only }.into()).await?;

        clear_old_site(&meta).await?;
    }
    recovered.finish().await
}
