//! Moving the packs of placement groups that were given other devices.
//!
//! A pack's epoch says where its shards are. Each shard that changes its place is copied, verified, from where it was, or
//! made anew; only then is the pack said to be in its new place. When no pack is left behind, the group is settled, and
//! what lies in the old places belongs to nobody: its device removes it.

use super::Maintenance;
use bytes::Bytes;
use holdfast_core::ids::{DeviceId, PackId, PgId};
use holdfast_gateway_pipeline::engine::EngineError;
use holdfast_meta_raft_machine::{
    ask::Packs,
    command::{Command, Outcome, Request},
    records::{Job, Pack, Pg},
};
use holdfast_storage_node_server::DeviceAccess;
use holdfast_storage_node_store::{ShardError, ShardId};
use std::collections::BTreeSet;

/// Packs that are looked at together.
const PAGE: u32 = 500;

/// Packs that one command looks at, to settle a group.
const SETTLE_STEPS: u32 = 2000;

impl Maintenance {
    pub(super) async fn relocate_some(self) -> Result<(), EngineError> {
        let mut tried = BTreeSet::new();
        while let Some((left, id)) = self.most_endangered(&tried) {
            let Some(pg) = self.engine.shared.placement.pg(id) else { continue };
            let is_first = || self.most_endangered(&tried).is_none_or(|(other, _)| other >= left);
            if self.relocate(id, &pg, is_first).await? {
                tried.insert(id);
            }
        }
        Ok(())
    }

    /// The moving group of whose old places the fewest are left, and how many those are.
    fn most_endangered(&self, tried: &BTreeSet<PgId>) -> Option<(usize, PgId)> {
        let placement = &self.engine.shared.placement;
        let table = placement.table();
        let moving = table.iter().filter(|(id, _)| placement.is_mine(*id) && !tried.contains(id));
        let left = |(id, pg): &(PgId, Pg)| {
            let old = &pg.previous.as_ref()?.devices;
            Some((old.iter().filter(|device| placement.devices.get(**device).is_some()).count(), *id))
        };
        moving.filter_map(left).min()
    }

    /// Moves what a group has left behind, as long as it `is_first` and has the same devices; whether it came to its end.
    async fn relocate(&self, id: PgId, pg: &Pg, is_first: impl Fn() -> bool) -> Result<bool, EngineError> {
        let mut after = None;
        let mut whole = true;
        loop {
            let page = self.engine.meta().ask(Packs { pg: Some(id), after, limit: PAGE }).await?;
            for (pack_id, pack) in page.iter().filter(|(_, pack)| pg.is_behind(pack.epoch)) {
                let is_as_it_was = self.engine.shared.placement.pg(id).as_ref() == Some(pg);
                if !is_as_it_was || !is_first() {
                    return Ok(false);
                }
                if self.upkeep.is_paused(self.job_of(pack, pg)) {
                    whole = false;
                    continue;
                }
                match self.move_pack(*pack_id, pack, pg).await {
                    Ok(moved) => whole &= moved,
                    Err(error @ (EngineError::Meta(_) | EngineError::Kv(_))) => return Err(error),
                    Err(error) => {
                        whole = false;
                        tracing::warn!(pack = %pack_id, %error, "a pack could not be moved yet");
                    }
                }
            }
            match page.last() {
                Some((last, _)) if page.len() == PAGE as usize => after = Some(*last),
                Some(_) | None => break,
            }
        }
        if whole {
            self.settle(id, pg).await?;
        }
        Ok(true)
    }

    /// What moving a pack is: where its old places are gone, its shards are made anew.
    fn job_of(&self, pack: &Pack, pg: &Pg) -> Job {
        let placement = &self.engine.shared.placement;
        let places = pg.devices_at(pack.epoch).iter().zip(&pg.devices).enumerate();
        let lost = |(index, (from, to)): (usize, (&DeviceId, &DeviceId))| {
            from != to && (pack.missing >> index & 1 == 1 || placement.is_given_up(*from))
        };
        if places.into_iter().any(lost) { Job::Rebuild } else { Job::Rebalance }
    }

    /// Brings a pack's shards to where they belong; whether it is there now.
    async fn move_pack(&self, id: PackId, pack: &Pack, pg: &Pg) -> Result<bool, EngineError> {
        let (shared, began) = (&self.engine.shared, std::time::Instant::now());
        let old = pg.devices_at(pack.epoch);
        let mut missing = pack.missing;
        let mut rebuild: Vec<(usize, DeviceAccess)> = Vec::new();
        // Shards that are not in their new places.
        let mut unwritten = 0u32;
        let places = old.iter().copied().zip(pg.devices.iter().copied()).enumerate();
        for (index, (from, to)) in places.filter(|(_, (from, to))| from != to) {
            let Some(target) = shared.placement.devices.get(to) else {
                unwritten |= 1 << index;
                continue;
            };
            let shard = ShardId { pack: id, index: index as u8 };
            let source = shared.placement.devices.get(from).filter(|_| missing >> index & 1 == 0);
            if source.is_some() {
                self.upkeep.admit(u64::from(pack.shard_len), false).await;
                self.upkeep.count(Job::Rebalance, u64::from(pack.shard_len));
            }
            let copied = match copy(source, shard, pack.shard_len).await {
                Some(bytes) => shared.rewrite(target.clone(), shard, pg.epoch, bytes).await,
                None => false,
            };
            if copied {
                missing &= !(1 << index);
                self.engine.metrics().moved_shards.inc();
            } else {
                rebuild.push((index, target));
            }
        }
        if !rebuild.is_empty() {
            let wanted = rebuild.iter().fold(0u32, |mask, (index, _)| mask | 1 << index);
            let bytes = u64::from(pack.shard_len) * (pack.profile.data() + rebuild.len()) as u64;
            // Those that are at hand, wherever they are.
            let left = pack.present() - (wanted & !pack.missing).count_ones() as usize;
            self.upkeep.admit(bytes, left <= pack.profile.data()).await;
            let made = match shared.rebuild(id, pack, rebuild, pg.epoch).await {
                Ok(made) => made,
                // Too little of it can be read, wherever it is: what there is moves, so that the others can.
                Err(EngineError::Unreadable(_)) if self.is_gone(id, pack, old).await => 0,
                Err(error) => return Err(error),
            };
            unwritten |= wanted & !made;
            missing &= !made;
            self.engine.metrics().repaired_shards.inc_by(u64::from(made.count_ones()));
            self.upkeep.count_rebuild(u64::from(pack.shard_len) * u64::from(made.count_ones()), began);
        }
        // A shard that cannot be written in its new place still counts in the old one.
        if self.may_wait(old, pg, unwritten & !pack.missing) {
            return Ok(false);
        }
        missing |= unwritten;
        let was = (pack.epoch, pack.missing);
        let place = Command::PlacePack { pack: id, was, epoch: pg.epoch, missing };
        match self.engine.meta().request(Request::idempotent(place)).await?.accepted() {
            Ok(_) => Ok(true),
            Err(rejection) => {
                tracing::debug!(pack = %id, %rejection, "a move came too late");
                shared.placement.refresh().await?;
                Ok(false)
            }
        }
    }

    /// Whether a pack is lost for good: what it lacks is not on the devices that should have it, or these never come back. One that
    /// only fails now may have what the others need.
    async fn is_gone(&self, id: PackId, pack: &Pack, places: &[DeviceId]) -> bool {
        if !pack.is_lost() {
            return false;
        }
        let placement = &self.engine.shared.placement;
        let missing = places.iter().enumerate().filter(|(index, _)| pack.missing >> index & 1 == 1);
        for (index, device) in missing.filter(|(_, device)| !placement.is_removed(**device)) {
            let Some(device) = placement.devices.get(*device) else {
                tracing::warn!(pack = %id, %device, "a pack waits for a device that is away: should it never come back, remove it");
                return false;
            };
            let read = device.read(ShardId { pack: id, index: index as u8 }, 0, pack.shard_len).await;
            if !matches!(read, Err(ShardError::NotFound | ShardError::Damaged)) {
                return false;
            }
        }
        true
    }

    /// Whether shards that are not in their new places still count in the old ones. A new place that was given up is
    /// replaced by the leader; an old one that only cannot be reached now may come back.
    fn may_wait(&self, before: &[DeviceId], pg: &Pg, unwritten: u32) -> bool {
        let placement = &self.engine.shared.placement;
        let counts = |index: usize| {
            let (old, new) = (before[index], pg.devices[index]);
            old != new && !placement.is_given_up(old)
        };
        (0..before.len()).any(|index| unwritten >> index & 1 == 1 && counts(index))
    }

    async fn settle(&self, id: PgId, pg: &Pg) -> Result<(), EngineError> {
        let mut after = None;
        loop {
            let settle = Command::SettlePg { pg: id, epoch: pg.epoch, after, steps: SETTLE_STEPS };
            match self.engine.meta().request(Request::idempotent(settle)).await?.accepted() {
                Ok(Outcome::Settling { after: Some(seen) }) => after = Some(seen),
                Ok(_) => {
                    tracing::info!(pg = %id, "a placement group is settled on its new devices");
                    break;
                }
                Err(rejection) => {
                    tracing::debug!(pg = %id, %rejection, "the group cannot be settled yet");
                    break;
                }
            }
        }
        Ok(self.engine.shared.placement.refresh().await?)
    }
}

/// A whole shard, verified, from where it is.
async fn copy(source: Option<DeviceAccess>, shard: ShardId, len: u32) -> Option<Bytes> {
    source?.read(shard, 0, len).await.ok()
}
