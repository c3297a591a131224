//! Moves several packs of one placement group together.
//!
//! The disks first load the shards into their caches, in the order in which they lie. The packs are then read and verified
//! one at a time, their new shards share a flush, and one entry of the log records their new places.

use super::Maintenance;
use bytes::Bytes;
use futures::future::join_all;
use holdfast_boxed::boxed;
use holdfast_core::ids::{DeviceId, PackId, PgId};
use holdfast_gateway_pipeline::engine::EngineError;
use holdfast_meta_raft_machine::{
    command::{Command, Request},
    records::{Job, Pack, Pg},
};
use holdfast_meta_raft_planner::{
    budget::Work,
    schedule::{GATHER_MAX, WRITE_BYTES_MAX, devices_to_spare},
};
use holdfast_storage_node_server::Flush;
use holdfast_storage_node_store::{ShardError, ShardId};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Instant,
};

/// One pack on its way. The masks name shards.
struct Move {
    id: PackId,
    pack: Pack,
    /// To be copied from their old devices.
    copied: u32,
    /// To be computed from `sources`.
    rebuilt: u32,
    sources: u32,
    /// Not in their new places yet.
    unwritten: u32,
}

fn indexes(mask: u32) -> impl Iterator<Item = usize> {
    (0..u32::BITS as usize).filter(move |index| mask >> index & 1 == 1)
}

impl Move {
    fn shard(&self, index: usize) -> ShardId {
        ShardId { pack: self.id, index: index as u8 }
    }

    fn bytes(&self, shards: u32) -> u64 {
        u64::from(self.pack.shard_len) * u64::from(shards.count_ones())
    }
}

impl Maintenance {
    /// Brings the shards of the first of `packs` to the group's devices: as many as the rate limits admit within
    /// [`GATHER_MAX`]. Returns whether all of those are there now, and the first pack that is left for another call.
    #[boxed]
    pub(super) async fn move_packs(
        &self,
        group: PgId,
        pg: &Pg,
        packs: Vec<(PackId, Pack)>,
    ) -> Result<(bool, Option<PackId>), EngineError> {
        let (spared, mut whole) = (self.spared_by(group), true);
        let (mut batch, began, mut packs) = (Vec::new(), Instant::now(), packs.into_iter());
        for (id, pack) in packs.by_ref() {
            if self.upkeep.is_paused(self.job_of(&pack, pg)) {
                whole = false;
                continue;
            }
            let planned = self.plan_move(id, pack, pg, &spared);
            if planned.copied != 0 {
                self.upkeep.admit(planned.bytes(planned.copied), Work::Other).await;
            }
            self.admit_rebuild_of(&planned).await;
            batch.push(planned);
            if began.elapsed() > GATHER_MAX {
                break;
            }
        }
        Ok((self.move_batch(batch, pg, began).await? && whole, packs.next().map(|(id, _)| id)))
    }

    /// The devices that other rebuilds need more than this group's does.
    fn spared_by(&self, group: PgId) -> Vec<DeviceId> {
        let placement = &self.engine.shared.placement;
        let rebuilding = |(id, pg): &(PgId, Pg)| {
            let old = &pg.previous.as_ref()?.devices;
            let is_readable = |device: &DeviceId| placement.devices.get(*device).is_some();
            let readable: Vec<DeviceId> = old.iter().copied().filter(is_readable).collect();
            let needed = placement.pool_of(*id)?.profile().data();
            (readable.len() < old.len()).then_some((*id, readable, needed))
        };
        devices_to_spare(placement.table().iter().filter_map(rebuilding).collect())
            .remove(&group)
            .unwrap_or_default()
    }

    /// What moving a pack is: where its old places are gone, its shards are made anew.
    pub(super) fn job_of(&self, pack: &Pack, pg: &Pg) -> Job {
        let placement = &self.engine.shared.placement;
        let places = pg.devices_at(pack.epoch).iter().zip(&pg.devices).enumerate();
        let lost = |(index, (from, to)): (usize, (&DeviceId, &DeviceId))| {
            from != to && (pack.missing >> index & 1 == 1 || placement.is_given_up(*from))
        };
        if places.into_iter().any(lost) { Job::Rebuild } else { Job::Rebalance }
    }

    fn plan_move(&self, id: PackId, pack: Pack, pg: &Pg, spared: &[DeviceId]) -> Move {
        let (shared, old) = (&self.engine.shared, pg.devices_at(pack.epoch));
        let serves = |device: &DeviceId| shared.placement.devices.get(*device).is_some();
        let (mut copied, mut rebuilt, mut unwritten) = (0, 0, 0);
        for (index, (from, to)) in
            old.iter().zip(&pg.devices).enumerate().filter(|(_, (from, to))| from != to)
        {
            unwritten |= 1 << index;
            match (serves(to), serves(from) && pack.missing >> index & 1 == 0) {
                (true, true) => copied |= 1 << index,
                (true, false) => rebuilt |= 1 << index,
                (false, _) => {}
            }
        }
        let sources = if rebuilt == 0 { 0 } else { shared.choose_sources(&pack, old, spared) };
        Move { id, pack, copied, rebuilt, sources, unwritten }
    }

    async fn admit_rebuild_of(&self, planned: &Move) {
        let Move { pack, rebuilt, .. } = planned;
        if *rebuilt != 0 {
            let bytes = u64::from(pack.shard_len) * pack.profile.data() as u64 + planned.bytes(*rebuilt);
            let left = pack.present() - (rebuilt & !pack.missing).count_ones() as usize;
            self.upkeep.admit_rebuild(bytes, left.saturating_sub(pack.profile.data())).await;
        }
    }

    async fn move_batch(&self, batch: Vec<Move>, pg: &Pg, began: Instant) -> Result<bool, EngineError> {
        let (shared, count) = (&self.engine.shared, batch.len());
        self.preload(&batch, pg).await;
        let (mut moves, mut shards) = (Vec::new(), Vec::new());
        for mut planned in batch {
            match self.new_shards(&mut planned, pg).await {
                Ok(made) => {
                    shards.extend(made.into_iter().map(|(index, bytes)| (moves.len(), index, bytes)));
                    moves.push(planned);
                }
                Err(error @ (EngineError::Meta(_) | EngineError::Kv(_))) => return Err(error),
                Err(error) => tracing::warn!(pack = %planned.id, %error, "cannot move pack; will retry"),
            }
        }
        self.write_shards(&mut moves, shards, pg).await;

        let (mut requests, mut rebuilt_bytes) = (Vec::new(), 0);
        for planned in &moves {
            let Move { id, pack, copied, rebuilt, unwritten, .. } = planned;
            self.engine.metrics().moved_shards.inc_by(u64::from((copied & !unwritten).count_ones()));
            self.engine.metrics().repaired_shards.inc_by(u64::from((rebuilt & !unwritten).count_ones()));
            self.upkeep.count(Job::Rebalance, planned.bytes(*copied));
            rebuilt_bytes += planned.bytes(rebuilt & !unwritten);
            // A shard that cannot be written in its new place still counts in the old one.
            if !self.may_wait(pg.devices_at(pack.epoch), pg, unwritten & !pack.missing) {
                let (was, missing) =
                    ((pack.epoch, pack.missing), pack.missing & !(copied | rebuilt) | unwritten);
                requests.push(Request::idempotent(Command::PlacePack {
                    pack: *id,
                    was,
                    epoch: pg.epoch,
                    missing,
                }));
            }
        }
        self.upkeep.count_rebuild(rebuilt_bytes, began);
        let is_complete = requests.len() == count;
        if requests.is_empty() {
            return Ok(is_complete);
        }
        let outcomes = self.engine.meta().submit(requests).await?;
        let Some(rejection) = outcomes.into_iter().find_map(|outcome| outcome.accepted().err()) else {
            return Ok(is_complete);
        };
        tracing::debug!(%rejection, "pack move rejected");
        shared.placement.refresh().await?;
        Ok(false)
    }

    async fn preload(&self, batch: &[Move], pg: &Pg) {
        let mut wanted: BTreeMap<DeviceId, Vec<ShardId>> = BTreeMap::new();
        for planned in batch {
            let old = pg.devices_at(planned.pack.epoch);
            for index in indexes(planned.copied | planned.sources) {
                wanted.entry(old[index]).or_default().push(planned.shard(index));
            }
        }
        let devices = &self.engine.shared.placement.devices;
        let loads = wanted.into_iter().filter_map(|(device, shards)| {
            let device = devices.get(device)?;
            Some(async move { device.preload(shards).await })
        });
        join_all(loads.collect::<Vec<_>>()).await;
    }

    /// The shards to write, by index. One that cannot be copied is rebuilt.
    async fn new_shards(&self, planned: &mut Move, pg: &Pg) -> Result<BTreeMap<usize, Bytes>, EngineError> {
        let (shared, old) = (&self.engine.shared, pg.devices_at(planned.pack.epoch));
        let (mut shards, was_admitted) = (BTreeMap::new(), planned.rebuilt != 0);
        for index in indexes(planned.copied) {
            let copy = match shared.placement.devices.get(old[index]) {
                Some(source) => source.read(planned.shard(index), 0, planned.pack.shard_len).await.ok(),
                None => None,
            };
            if let Some(bytes) = copy {
                shards.insert(index, bytes);
            } else {
                planned.copied &= !(1 << index);
                planned.rebuilt |= 1 << index;
            }
        }
        if planned.rebuilt == 0 {
            return Ok(shards);
        }
        if !was_admitted {
            planned.sources = planned.pack.profile.mask();
            self.admit_rebuild_of(planned).await;
        }
        let Move { id, pack, rebuilt, sources, .. } = &*planned;
        match shared.compute_shards(*id, pack, *rebuilt, *sources).await {
            Ok(made) => shards.extend(made),
            // Too little of it can be read, wherever it is: what there is moves, so that the others can.
            Err(EngineError::Unreadable(_)) if self.is_gone(*id, pack, old).await => {}
            // Once it is recorded as lost, the next pass moves it.
            Err(error @ EngineError::Unreadable(_)) => {
                self.record_loss(*id, pack.epoch).await?;
                return Err(error);
            }
            Err(error) => return Err(error),
        }
        Ok(shards)
    }

    /// Writes shards, each given with the position of its pack in `moves` and its index, and notes those that are durable.
    async fn write_shards(&self, moves: &mut [Move], shards: Vec<(usize, usize, Bytes)>, pg: &Pg) {
        let bytes: usize = shards.iter().map(|(_, _, bytes)| bytes.len()).sum();
        let _room = self.move_writes.acquire_many(bytes.min(WRITE_BYTES_MAX as usize) as u32).await;
        let (shared, mut writes, mut has_last) = (&self.engine.shared, Vec::new(), BTreeSet::new());
        for (at, index, bytes) in shards.into_iter().rev() {
            let Some(target) = shared.placement.devices.get(pg.devices[index]) else { continue };
            let flush = if has_last.insert(index) { Flush::Now } else { Flush::Deferred };
            let write = shared.rewrite(target, moves[at].shard(index), pg.epoch, bytes, flush);
            writes.push(async move { (at, u32::from(write.await) << index) });
        }
        for (at, durable) in join_all(writes.into_iter().rev()).await {
            moves[at].unwritten &= !durable;
        }
    }

    /// Whether a pack is lost for good: what it lacks is not on the devices that should have it, or these never come back. One that
    /// only fails now may have what the others need.
    async fn is_gone(&self, id: PackId, pack: &Pack, places: &[DeviceId]) -> bool {
        if !pack.is_lost() {
            return false;
        }
        // A new metadata archive replaces it, so no device is worth waiting for.
        if pack.domain == holdfast_meta_raft_archive::DOMAIN {
            return true;
        }
        let placement = &self.engine.shared.placement;
        let missing = places.iter().enumerate().filter(|(index, _)| pack.missing >> index & 1 == 1);
        for (index, device) in missing.filter(|(_, device)| !placement.is_removed(**device)) {
            let Some(device) = placement.devices.get(*device) else {
                tracing::warn!(pack = %id, %device, "cannot move pack while a device is down: bring the device back, or run \"holdfast device \
                 remove\" if it is lost");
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
}
