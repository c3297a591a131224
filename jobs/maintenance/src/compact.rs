//! Compaction: what is alive in packs that are partly dead moves to new ones, and the old ones are deleted.

use super::{Maintenance, PACE, queues::QueuePage};
use bytes::Bytes;
use holdfast_boxed::boxed;
use holdfast_core::{
    ids::{ChunkId, DeviceId, DomainId, Epoch, PackId},
    pack::Entry,
};
use holdfast_gateway_object::PackBuilder;
use holdfast_gateway_pipeline::{
    BackupMode,
    engine::{EngineError, Shared},
};
use holdfast_meta_raft_machine::{
    ask::{ChunksOf, HandOverNow, HeaderNow, PackOf},
    cluster_version::HAND_OVER,
    command::{Command, Request},
    queues::Queue,
    records::{Job, Pack, Pg},
};
use holdfast_meta_raft_planner::budget::Work;
use holdfast_storage_node_store::{ShardId, WriteClass};
use std::{
    collections::BTreeMap,
    sync::{Arc, PoisonError},
    time::{Duration, Instant},
};

/// Packs that are looked at together: their survivors fill new packs.
const STEP: u32 = 128;

/// How long devices are waited for that are away.
const AWAITED: Duration = Duration::from_secs(10 * 60);

/// A pack that is being filled with survivors, and where each came from.
struct Target {
    builder: PackBuilder,
    moved: BTreeMap<ChunkId, PackId>,
}

impl Maintenance {
    pub(super) async fn compact_some(self) -> Result<(), EngineError> {
        let shared = self.engine.shared.clone();
        // The cursor passes packs that cannot be moved now.
        let mut after = None;
        loop {
            if !self.may_replace_packs().await? {
                return Ok(());
            }
            let QueuePage { packs: candidates, next } = self.queued(Queue::Reclaimable, after, STEP).await?;
            let mut packs = Vec::with_capacity(candidates.len());
            for id in candidates {
                packs.extend(shared.meta.ask(PackOf { id }).await?.map(|pack| (id, pack)));
            }
            let retired = shared.placement.groups_to_rewrite();
            // A copy with more shards, or with another profile, can take more of a disk than it frees there.
            let frees_space = |(id, pack): &(PackId, Pack)| {
                let is_given_up = |device| shared.placement.is_given_up(device);
                let grows = |pg: Pg| {
                    copy_gains_shards(pack.missing, pg.devices_at(pack.epoch), &pg.devices, is_given_up)
                };
                !retired.contains(&id.pg()) && !shared.placement.pg(id.pg()).is_some_and(grows)
            };
            let (freeing, others): (Vec<_>, Vec<_>) =
                self.without_held(packs).await?.into_iter().partition(frees_space);
            for (packs, class) in [(freeing, WriteClass::Reclaim), (others, WriteClass::Maintenance)] {
                if !packs.is_empty() {
                    self.empty(packs, class).await?;
                }
            }
            let Some(next) = next else { return Ok(()) };
            after = Some(next);
        }
    }

    /// Whether packs may be replaced by others now. Nothing is deleted any more where the index was found to be wrong. And what
    /// is whole is not replaced by what lacks a shard: a device that is away is waited for, though not for ever.
    pub(super) async fn may_replace_packs(&self) -> Result<bool, EngineError> {
        // A host that has just started does not know yet which jobs are paused.
        if !self.upkeep.has_settings() {
            self.clone().follow_settings().await?;
        }
        if self.upkeep.is_paused(Job::Compaction) || self.awaits_devices() {
            return Ok(false);
        }
        let header = self.engine.meta().ask(HeaderNow {}).await?;
        // A site that hands over refuses new packs.
        let hands_over = header.as_ref().is_some_and(|header| header.cluster_version >= HAND_OVER)
            && self.engine.meta().ask(HandOverNow {}).await?.is_some();
        Ok(!hands_over && header.is_none_or(|header| header.collection_stopped.is_none()))
    }

    fn awaits_devices(&self) -> bool {
        let mut since = self.away_since.lock().unwrap_or_else(PoisonError::into_inner);
        match self.engine.shared.placement.awaits_devices() {
            true => since.get_or_insert_with(Instant::now).elapsed() < AWAITED,
            false => {
                *since = None;
                false
            }
        }
    }

    /// Moves what is alive in packs to new ones, and deletes those in which nothing is left.
    #[boxed]
    pub(super) async fn empty(
        &self,
        packs: Vec<(PackId, Pack)>,
        class: WriteClass,
    ) -> Result<(), EngineError> {
        let shared = &self.engine.shared;
        let mut targets: BTreeMap<DomainId, Target> = BTreeMap::new();
        let mut unread = Vec::new();
        // Pools in which a write found no space. Deleting the packs that were copied until then makes room for the next pass.
        let mut full = Vec::new();
        let (mode, retired) = (shared.backup_mode().await?, shared.placement.groups_to_rewrite());
        for (id, pack) in &packs {
            let is_in_backup = mode != BackupMode::Off && pack.needs_backup();
            if pack.entries == 0 || (pack.is_lost() && !is_in_backup) || full.contains(&pack.domain.pool()) {
                continue;
            }
            let is_on_removed = |pg: Pg| shared.placement.are_removed(pg.devices_at(pack.epoch));
            if mode == BackupMode::Refilling && shared.placement.pg(id.pg()).is_some_and(is_on_removed) {
                // The refill may find its shards on the disks of a former site, and then nothing is downloaded.
                if !retired.contains(&id.pg()) {
                    continue;
                }
                self.upkeep.admit_refill(pack.live).await;
            } else {
                self.upkeep.admit(pack.live, Work::Other).await;
            }
            self.upkeep.count(Job::Compaction, pack.live);
            match move_out(shared, *id, pack, class, &mut targets).await {
                Ok(()) => self.engine.metrics().compacted_packs.inc(),
                Err(error @ (EngineError::Meta(_) | EngineError::Kv(_))) => return Err(error),
                // Health reports it, and the backup may have it again later.
                Err(EngineError::Unreadable(_)) if pack.is_lost() => unread.push(*id),
                Err(EngineError::Full) => full.push(pack.domain.pool()),
                Err(EngineError::BackupUnavailable) => tokio::time::sleep(PACE).await,
                Err(error) => {
                    let is_lost = matches!(error, EngineError::Unreadable(_))
                        && self.record_loss(*id, pack.epoch).await?.is_some();
                    if !is_lost {
                        tracing::warn!(pack = %id, %error, "cannot compact pack; will retry");
                    }
                }
            }
        }
        // One pool that takes nothing keeps no other from getting its room back.
        let mut failed = None;
        for (domain, target) in targets {
            match write(shared, domain, target, class).await {
                Ok(()) | Err(EngineError::Full) => {}
                Err(error @ (EngineError::Meta(_) | EngineError::Kv(_) | EngineError::ShuttingDown)) => {
                    failed = Some(error);
                }
                Err(error) => tracing::warn!(%domain, %error, "cannot compact packs; will retry"),
            }
        }
        let emptied: BTreeMap<PackId, Epoch> = packs
            .into_iter()
            .filter(|(id, _)| !unread.contains(id))
            .map(|(id, pack)| (id, pack.epoch))
            .collect();
        self.delete_empty(&emptied).await?;
        failed.map_or(Ok(()), Err)
    }

    /// Deletes those of `packs` in which nothing is left.
    async fn delete_empty(&self, packs: &BTreeMap<PackId, Epoch>) -> Result<(), EngineError> {
        if packs.is_empty() {
            return Ok(());
        }
        let shared = &self.engine.shared;
        let delete = |id: &PackId| Request::idempotent(Command::DeletePacks { packs: vec![*id] });
        let outcomes = shared.meta.submit(packs.keys().map(delete).collect()).await?;
        let mut deleted = 0;
        let mut by_device: BTreeMap<_, Vec<ShardId>> = BTreeMap::new();
        for ((id, epoch), outcome) in packs.iter().zip(outcomes) {
            if let Err(rejection) = outcome.accepted() {
                tracing::debug!(pack = %id, %rejection, "pack deletion rejected");
                continue;
            }
            deleted += 1;
            let devices = shared.placement.devices_of(*id, *epoch).await?.unwrap_or_default();
            for (index, device) in devices.into_iter().enumerate() {
                by_device.entry(device).or_default().push(ShardId { pack: *id, index: index as u8 });
            }
        }
        self.engine.metrics().deleted_packs.inc_by(deleted as u64);
        for (slot, shards) in by_device {
            // A device that is away finds them when its inventory is compared.
            let Some(device) = shared.placement.devices.get(slot) else { continue };
            if let Err(error) = device.delete(shards).await {
                tracing::warn!(device = %slot, %error, "cannot delete shards; will retry");
            }
        }
        Ok(())
    }
}

/// Whether a pack on the devices `old` lacks a shard for which its group, now on `new`, has a device.
fn copy_gains_shards(
    missing: u32,
    old: &[DeviceId],
    new: &[DeviceId],
    is_given_up: impl Fn(DeviceId) -> bool,
) -> bool {
    let mut slots = old.iter().zip(new).enumerate();
    slots.any(|(index, (old, new))| (missing >> index & 1 == 1 || is_given_up(*old)) && !is_given_up(*new))
}

/// Adds what the index still finds in a pack to the target of its domain.
async fn move_out(
    shared: &Arc<Shared>,
    id: PackId,
    pack: &Pack,
    class: WriteClass,
    targets: &mut BTreeMap<DomainId, Target>,
) -> Result<(), EngineError> {
    let (data, contents) = shared.read_pack(id, pack).await?;
    let ids = contents.entries.iter().map(|entry| entry.chunk).collect();
    let places = shared.meta.ask(ChunksOf { domain: pack.domain, ids }).await?;
    let alive =
        contents.entries.iter().zip(places).filter(|(entry, place)| {
            place.is_some_and(|place| place.pack == id && place.offset == entry.offset)
        });
    for (entry, _) in alive {
        let stored = data.slice(entry.offset as usize..(entry.offset + entry.stored) as usize);
        add(shared, pack.domain, id, entry, &stored, class, targets).await?;
    }
    Ok(())
}

async fn add(
    shared: &Arc<Shared>,
    domain: DomainId,
    from: PackId,
    entry: &Entry,
    stored: &Bytes,
    class: WriteClass,
    targets: &mut BTreeMap<DomainId, Target>,
) -> Result<(), EngineError> {
    let fresh = || Target { builder: PackBuilder::new(shared.buffers.take()), moved: BTreeMap::new() };
    let target = targets.entry(domain).or_insert_with(fresh);
    if !target.builder.fits(stored.len()) {
        let full = std::mem::replace(target, fresh());
        write(shared, domain, full, class).await?;
    }
    let target = targets.entry(domain).or_insert_with(fresh);
    target.builder.add_stored(entry, stored);
    target.moved.insert(entry.chunk, from);
    Ok(())
}

/// Writes a target and lets the index find the chunks there, unless they moved or died meanwhile.
async fn write(
    shared: &Arc<Shared>,
    domain: DomainId,
    target: Target,
    class: WriteClass,
) -> Result<(), EngineError> {
    if target.builder.is_empty() {
        return Ok(());
    }
    let written = shared.write_pack(target.builder, domain, class).await?;
    if written.is_old() {
        // The next pass does it again.
        return Ok(());
    }
    let mut pack = written.registration();
    for chunk in &mut pack.chunks {
        chunk.moved_from = target.moved.get(&chunk.entry.chunk).copied();
    }
    shared.meta.request(Request::idempotent(Command::RegisterPack(pack))).await?.accepted()?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_gains_only_shards_that_have_a_device() {
        let gains = |missing, old: [u32; 3], new: [u32; 3]| {
            copy_gains_shards(missing, &old.map(DeviceId), &new.map(DeviceId), |device| device.0 == 9)
        };
        assert!(!gains(0, [1, 2, 3], [1, 2, 4]));
        assert!(gains(0b100, [1, 2, 3], [1, 2, 3]));
        assert!(gains(0, [1, 2, 9], [1, 2, 3]));
        assert!(!gains(0b100, [1, 2, 9], [1, 2, 9]));
    }
}
