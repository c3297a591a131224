//! The background jobs' dealings with the backup: refilling the devices after a restore, recording packs that the backup
//! lacks too, and leaving alone packs that wait for their upload.

use super::{Maintenance, PACE};
use futures::future::join_all;
use holdfast_boxed::boxed;
use holdfast_core::ids::{DeviceId, Epoch, PackId};
use holdfast_gateway_pipeline::{BackupMode, engine::EngineError};
use holdfast_meta_raft_machine::{
    ask::{BackupPackStates, PackOf},
    backup::{PACKS_MAX, PackState},
    command::{Command, Request},
    records::{Job, Pack, Pg},
};
use holdfast_storage_node_server::DeviceAccess;
use holdfast_storage_node_store::ShardId;
use std::{collections::BTreeMap, time::Instant};
use tokio::time::sleep;

/// Packs of one group that are refilled together, and placed with one entry of the log.
pub(super) const STEP: usize = 32;

/// Shards that a device lists at a time.
const INVENTORY_PAGE: u32 = 2 * STEP as u32;

/// Records that the shards in the mask `present` are on the group's devices.
fn place(id: PackId, was: &Pack, pg: &Pg, present: u32) -> Command {
    Command::PlacePack {
        pack: id,
        was: (was.epoch, was.missing),
        epoch: pg.epoch,
        missing: was.profile.mask() & !present,
    }
}

impl Maintenance {
    /// Rebuilds packs from the backup on their group's devices, unless they are there. Returns whether all of them are placed.
    #[boxed]
    pub(super) async fn refill(&self, packs: &[(PackId, Pack)], pg: &Pg) -> Result<bool, EngineError> {
        let (kept, is_whole) = self.kept_shards(packs, pg).await;
        let (mut refills, mut requests) = (Vec::new(), Vec::new());
        for ((id, pack), kept) in packs.iter().zip(kept) {
            if kept != 0 && !is_whole {
                // The other shards are probably on hosts that have not started yet.
            } else if kept.count_ones() as usize >= pack.profile.write_quorum() {
                requests.push(Request::idempotent(place(*id, pack, pg, kept)));
            } else {
                refills.push(self.refill_pack(*id, pack, pg));
            }
        }
        for result in join_all(refills).await {
            match result {
                Ok(place) => requests.extend(place.map(Request::idempotent)),
                Err(error @ (EngineError::Meta(_) | EngineError::Kv(_))) => return Err(error),
                Err(error) => tracing::debug!(%error, "cannot refill pack; will retry"),
            }
        }
        if requests.is_empty() {
            return Ok(false);
        }
        let is_complete = requests.len() == packs.len();
        let outcomes = self.engine.meta().submit(requests).await?;
        if let Some(rejection) = outcomes.into_iter().find_map(|outcome| outcome.accepted().err()) {
            tracing::debug!(%rejection, "pack refill rejected");
            self.engine.shared.placement.refresh().await?;
            return Ok(false);
        }
        Ok(is_complete)
    }

    /// The shards of each pack that the group's devices hold already, as those of a former site do. A pack's id names the same
    /// bytes at every site. Also returns whether every device has answered or was given up. `packs` are sorted.
    async fn kept_shards(&self, packs: &[(PackId, Pack)], pg: &Pg) -> (Vec<u32>, bool) {
        let placement = &self.engine.shared.placement;
        let held_by = async |device: &DeviceId| {
            let (device, mut held) = (placement.devices.get(*device)?, BTreeMap::new());
            let mut after = packs.first()?.0.before().map(|pack| ShardId { pack, index: u8::MAX });
            loop {
                let page = device.inventory(after, INVENTORY_PAGE).await.ok()?;
                held.extend(page.iter().map(|shard| (shard.id, shard.len)));
                after = page.get(INVENTORY_PAGE as usize - 1).map(|last| last.id);
                if after.is_none_or(|last| packs.last().is_none_or(|(id, _)| last.pack > *id)) {
                    return Some(held);
                }
            }
        };
        let (mut kept, mut is_whole) = (vec![0; packs.len()], true);
        let lists: Vec<_> = pg.devices.iter().map(&held_by).collect();
        for (index, held) in join_all(lists).await.into_iter().enumerate() {
            let Some(held) = held else {
                is_whole &= placement.is_given_up(pg.devices[index]);
                continue;
            };
            for (mask, (id, pack)) in kept.iter_mut().zip(packs) {
                let shard = ShardId { pack: *id, index: index as u8 };
                *mask |= u32::from(held.get(&shard) == Some(&pack.shard_len)) << index;
            }
        }
        (kept, is_whole)
    }

    /// Writes a pack's shards, and returns the command that records their new place. `None` means: try again later.
    #[boxed]
    async fn refill_pack(&self, id: PackId, pack: &Pack, pg: &Pg) -> Result<Option<Command>, EngineError> {
        let shared = &self.engine.shared;
        let _slot = self.refill_slots.acquire().await.map_err(|_| EngineError::ShuttingDown)?;
        let targets: Vec<(usize, DeviceAccess)> = (0..pg.devices.len())
            .filter_map(|index| Some((index, shared.placement.devices.get(pg.devices[index])?)))
            .filter(|(_, device)| !device.nearly_full())
            .collect();
        let quorum = pack.profile.write_quorum();
        // Downloads can cost money, so nothing is fetched that could not be stored.
        if targets.len() < quorum
            || self.upkeep.is_paused(Job::Rebuild)
            || shared.placement.pg(id.pg()).is_none_or(|now| now.epoch != pg.epoch)
        {
            return Ok(None);
        }
        let (began, shard_len) = (Instant::now(), u64::from(pack.shard_len));
        self.upkeep.admit_refill(shard_len * targets.len() as u64).await;
        match shared.rebuild(id, pack, targets, pg.epoch).await {
            Ok(made) => {
                self.engine.metrics().repaired_shards.inc_by(u64::from(made.count_ones()));
                self.upkeep.count_rebuild(shard_len * u64::from(made.count_ones()), began);
                Ok((made.count_ones() as usize >= quorum).then(|| place(id, pack, pg, made)))
            }
            Err(EngineError::Unreadable(_)) => {
                Ok(self.record_loss(id, pack.epoch).await?.map(|lost| place(id, &lost, pg, 0)))
            }
            Err(error) => {
                // A target that fails at once would otherwise be asked for every pack in a moment.
                sleep(PACE).await;
                Err(error)
            }
        }
    }

    /// Called for a pack that neither the devices nor the backup can supply. If its shards on removed devices make it
    /// lost, this records them as missing and returns the new record.
    pub(super) async fn record_loss(&self, id: PackId, epoch: Epoch) -> Result<Option<Pack>, EngineError> {
        let shared = &self.engine.shared;
        // It may have been moved, emptied or deleted meanwhile.
        let pack = shared.meta.ask(PackOf { id }).await?;
        let Some(pack) = pack.filter(|pack| pack.epoch == epoch) else { return Ok(None) };
        // A lost piece of the metadata archive is replaced, with or without a backup.
        if pack.domain != holdfast_meta_raft_archive::DOMAIN && shared.backup_mode().await? == BackupMode::Off
        {
            return Ok(None);
        }
        let places = shared.placement.devices_of(id, pack.epoch).await?.unwrap_or_default();
        let lost = Pack { missing: pack.missing | shared.placement.removed(&places), ..pack };
        if !lost.is_lost() {
            return Ok(None);
        }
        if lost.missing != pack.missing {
            if pack.needs_backup() {
                tracing::error!(pack = %id, "pack is lost: its devices were removed, and the backup has no intact copy. \"holdfast object damaged\" lists the affected objects");
            }
            let report = Command::ReportMissing { shards: vec![(id, pack.epoch, lost.missing)] };
            shared.meta.request(Request::idempotent(report)).await?.accepted()?;
        }
        Ok(Some(lost))
    }

    /// Leaves out the packs that cannot be deleted before their upload to the backup.
    pub(super) async fn without_held(
        &self,
        mut packs: Vec<(PackId, Pack)>,
    ) -> Result<Vec<(PackId, Pack)>, EngineError> {
        if packs.is_empty() || self.engine.shared.backup_mode().await? == BackupMode::Off {
            return Ok(packs);
        }
        let mut states = Vec::with_capacity(packs.len());
        for some in packs.chunks(PACKS_MAX) {
            let ids: Vec<PackId> = some.iter().map(|(id, _)| *id).collect();
            states.extend(self.engine.meta().ask(BackupPackStates { ids }).await?);
        }
        let mut states = states.into_iter();
        packs.retain(|_| states.next() != Some(PackState::Held));
        Ok(packs)
    }
}
