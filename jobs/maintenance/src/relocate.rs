//! Moving the packs of placement groups that were given other devices.
//!
//! A pack's epoch says where its shards are. Each shard that changes its place is copied, verified, from where it was, or
//! made anew; only then is the pack said to be in its new place. When no pack is left behind, the group is settled, and
//! what lies in the old places belongs to nobody: its device removes it.

use super::{Maintenance, PACE, refill};
use bytes::Bytes;
use holdfast_core::ids::{DeviceId, Epoch, PackId, PgId};
use holdfast_gateway_pipeline::{BackupMode, REFILL_AT_ONCE, engine::EngineError};
use holdfast_meta_raft_machine::{
    ask::Packs,
    cluster_version::EVEN_SPREAD,
    command::{Command, Outcome, Request},
    records::{Job, Pack, Pg},
};
use holdfast_meta_raft_planner::{
    budget::Work,
    schedule::{Moving, groups_to_run},
};
use holdfast_net_timers::next_tick;
use holdfast_storage_node_server::DeviceAccess;
use holdfast_storage_node_store::{ShardError, ShardId};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};
use tokio::{sync::watch, task::JoinSet};

/// Packs that are looked at together.
const PAGE: u32 = 500;

/// Packs that one command looks at, to settle a group.
const SETTLE_STEPS: u32 = 2000;

/// A group that a pass did not settle gives way to all others for this many times as long as the pass took. If there are no
/// others, it rests as long, up to a maximum: each pass reads all of its packs.
const REST_FACTOR: u32 = 10;
const REST_MAX: Duration = Duration::from_secs(30);

impl Maintenance {
    /// Moves this host's groups, several at a time, until all are settled.
    pub(super) async fn relocate_some(self) -> Result<(), EngineError> {
        let (turns, mut tasks) = (watch::Sender::new(BTreeSet::new()), JoinSet::new());
        // When each running pass began; and when each finished one ended, with the pause that follows it.
        let (mut started, mut passed) = (BTreeMap::new(), BTreeMap::<PgId, (Instant, Duration)>::new());
        if !self.moving_groups().is_empty() {
            // A host that has just started does not know yet which jobs are paused.
            self.clone().follow_settings().await?;
        }
        loop {
            let mut moving = self.moving_groups();
            if moving.is_empty() {
                return Ok(());
            }
            // A group that was settled starts afresh if it moves again.
            passed.retain(|id, _| moving.iter().any(|moving| moving.group == *id));
            passed.retain(|_, (at, pause)| at.elapsed() < *pause);
            let others_wait = moving.iter().any(|moving| !passed.contains_key(&moving.group));
            moving.retain(|moving| {
                passed.get(&moving.group).is_none_or(|(at, _)| !others_wait && at.elapsed() > REST_MAX)
            });
            // Groups with few packs must keep all downloads of a refill busy too.
            let is_refilling = self.engine.shared.backup_mode().await? == BackupMode::Refilling;
            let at_once = self.upkeep.disks().max(if is_refilling { REFILL_AT_ONCE } else { 0 });
            let running = groups_to_run(&moving, &turns.borrow(), at_once);
            turns.send_replace(running.clone());
            for id in running {
                started.entry(id).or_insert_with(|| {
                    let (this, turns) = (self.clone(), turns.subscribe());
                    tasks.spawn(async move { (id, this.relocate(id, turns).await) });
                    Instant::now()
                });
            }
            tokio::select! {
                Some(ended) = tasks.join_next() => {
                    let (id, came_to_its_end) = ended.map_err(|_| EngineError::ShuttingDown)?;
                    let took = started.remove(&id).map_or(Duration::ZERO, |at| at.elapsed());
                    if came_to_its_end? {
                        passed.insert(id, (Instant::now(), (took * REST_FACTOR).max(PACE / 2)));
                    }
                }
                () = next_tick(PACE) => {}
            }
        }
    }

    /// The moving groups that this host looks after.
    fn moving_groups(&self) -> Vec<Moving> {
        let placement = &self.engine.shared.placement;
        let moving = |(id, pg): &(PgId, Pg)| {
            let old = &pg.previous.as_ref().filter(|_| placement.is_mine(*id))?.devices;
            let lost = match placement.are_removed(pg.devices_at(Epoch(0))) {
                true => old.len(),
                false => old.iter().filter(|device| placement.devices.get(**device).is_none()).count(),
            };
            Some(Moving { lost, group: *id })
        };
        placement.table().iter().filter_map(moving).collect()
    }

    /// Moves what a group has left behind, while it has a turn, for as long as it has the same devices. Returns whether it
    /// came to its end.
    async fn relocate(
        &self,
        id: PgId,
        mut turns: watch::Receiver<BTreeSet<PgId>>,
    ) -> Result<bool, EngineError> {
        let Some(pg) = &self.engine.shared.placement.pg(id) else { return Ok(true) };
        let mut after = None;
        let mut whole = true;
        // Older clusters settle a group only when all packs have its latest epoch, even those that are in their place.
        let compares_devices = self.engine.meta().has_version(EVEN_SPREAD).await?;
        let is_behind = |pack: &Pack| match &pg.previous {
            Some(previous) if !compares_devices => pack.epoch < previous.since,
            _ => pg.is_behind(pack.epoch),
        };
        loop {
            let page = self.engine.meta().ask(Packs { pg: Some(id), after, limit: PAGE }).await?;
            let shared = &self.engine.shared;
            let is_refilling = shared.backup_mode().await? == BackupMode::Refilling;
            let (in_backup, on_devices): (Vec<_>, Vec<_>) =
                page.iter().filter(|(_, pack)| is_behind(pack)).cloned().partition(|(_, pack)| {
                    is_refilling && shared.placement.are_removed(pg.devices_at(pack.epoch))
                });
            for (pack_id, pack) in &on_devices {
                if !self.wait_for_turn(id, pg, &mut turns).await {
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
                        tracing::warn!(pack = %pack_id, %error, "cannot move pack; will retry");
                    }
                }
            }
            for some in in_backup.chunks(refill::STEP) {
                if !self.wait_for_turn(id, pg, &mut turns).await {
                    return Ok(false);
                }
                whole &= self.refill(some, pg).await?;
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

    /// Waits until the group has a turn. Returns `false` if its record has changed.
    async fn wait_for_turn(&self, id: PgId, pg: &Pg, turns: &mut watch::Receiver<BTreeSet<PgId>>) -> bool {
        let is_outdated = || self.engine.shared.placement.pg(id).as_ref() != Some(pg);
        let has_ended = turns.wait_for(|turns| turns.contains(&id) || is_outdated()).await.is_err();
        !has_ended && !is_outdated()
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
        let (shared, began) = (&self.engine.shared, Instant::now());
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
                self.upkeep.admit(u64::from(pack.shard_len), Work::Other).await;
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
            self.upkeep.admit_rebuild(bytes, left.saturating_sub(pack.profile.data())).await;
            let made = match shared.rebuild(id, pack, rebuild, pg.epoch).await {
                Ok(made) => made,
                // Too little of it can be read, wherever it is: what there is moves, so that the others can.
                Err(EngineError::Unreadable(_)) if self.is_gone(id, pack, old).await => 0,
                // Once it is recorded as lost, the next pass moves it.
                Err(error @ EngineError::Unreadable(_)) => {
                    self.record_loss(id, pack.epoch).await?;
                    return Err(error);
                }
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
                tracing::debug!(pack = %id, %rejection, "pack move rejected");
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

    async fn settle(&self, id: PgId, pg: &Pg) -> Result<(), EngineError> {
        let mut after = None;
        loop {
            let settle = Command::SettlePg { pg: id, epoch: pg.epoch, after, steps: SETTLE_STEPS };
            match self.engine.meta().request(Request::idempotent(settle)).await?.accepted() {
                Ok(Outcome::Settling { after: Some(seen) }) => after = Some(seen),
                Ok(_) => {
                    tracing::info!(pg = %id, "placement group finished moving");
                    break;
                }
                Err(rejection) => {
                    tracing::debug!(pg = %id, %rejection, "placement group cannot finish moving yet");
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
