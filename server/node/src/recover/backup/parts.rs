//! Brings the restored partitions other than the root into service.

use super::{
    access::Access,
    claim,
    former_site::Return,
    newest_generation,
    take_over::{clear_old_site, end_hand_over},
};
use crate::{
    recover::{
        partitions::{Recovered, config_of},
        remove,
    },
    system::{SystemError, refuse},
};
use holdfast_core::ids::PartitionId;
use holdfast_gateway_backup::{LostPart, Origin, Part};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_meta_raft_machine::{
    CLUSTER_VERSION,
    ask::{BackupNow, PartitionsNow},
    command::{BackupChange, DirectoryChange},
    records::{BackupPhase, Partition},
    restore::{self, NewSite},
};
use holdfast_meta_raft_server::{MemberId, Meta, MetaConfig, MetaError, MetaNode, Restore, found_partition};
use holdfast_server_admin::submit;

/// Adapts a state to the new hardware, and remembers the old.
pub fn adapt(state: &mut Restore, site: NewSite, is_handed_over: bool) -> Result<(), MetaError> {
    let records =
        [restore::records(state.state(), site)?, restore::remember_site(state.state(), is_handed_over)?];
    state.records(records.concat())
}

/// Adapts each state, and makes `member` its only voter.
pub fn finish(
    parts: Vec<Part>,
    site: NewSite,
    is_handed_over: bool,
    member: MemberId,
) -> Result<Vec<Origin>, MetaError> {
    let finish = |Part { origin, mut state }| {
        adapt(&mut state, site, is_handed_over)?;
        state.finish(member).map(|()| origin)
    };
    parts.into_iter().map(finish).collect()
}

/// Creates a lost partition again, empty. Its new nonce gives it another directory, so what is left of its backup stays.
async fn replace(id: PartitionId, root: &MetaNode, config: &MetaConfig) -> Result<(), SystemError> {
    remove(&config.dir)?;
    found_partition(config, id, CLUSTER_VERSION, unix_ms())?;
    let was = root.handle().glance(&PartitionsNow {})?.remove(&id).unwrap_or_default();
    let now = Partition { nonce: rand::random(), full: false, ..was.clone() };
    Ok(submit(&Meta::Local(root.handle()), DirectoryChange::Update { id, was, now }.into()).await?)
}

/// Makes the partitions those of the new site, whose root has been taken over.
pub async fn take_over(
    parts: Vec<Origin>,
    lost: &[LostPart],
    (root, config): (&MetaNode, &MetaConfig),
    restrictions: &mut Access,
    returning: &Return,
) -> Result<(), SystemError> {
    let Some(settings) = root.handle().glance(&BackupNow {})? else {
        return refuse("the restored metadata has no backup");
    };
    let (mut recovered, read_only) =
        (Recovered::new(root, config, returning.recoveries()), settings.phase == BackupPhase::ReadOnly);
    for LostPart { id, .. } in lost {
        replace(*id, root, &config_of(config, *id)).await?;
        recovered.take_over(*id).await?;
    }
    for origin in parts {
        let meta = Meta::Local(recovered.take_over(origin.id).await?);
        end_hand_over(&meta).await?;
        let newest = newest_generation(&origin, meta.ask(BackupNow {}).await?).await?;
        let generation = claim(&origin, settings.generation.site, newest, read_only).await?;
        let (target, access, key) =
            (settings.target.clone(), settings.access.clone(), origin.repository.key());
        submit(&meta, BackupChange::Restored { target, access, key, generation, read_only }.into()).await?;

        clear_old_site(&meta).await?;
        returning.reassign_groups(origin.id, &meta).await?;
        restrictions.restrict(origin.id, &meta).await?;
    }
    recovered.finish().await
}
