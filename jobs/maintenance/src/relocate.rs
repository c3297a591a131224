//! Moving the packs of placement groups that were given other devices.
//!
//! A pack's epoch says where its shards are. Each shard that changes its place is copied, verified, from where it was, or
//! made anew; only then is the pack said to be in its new place. When no pack is left behind, the group is settled, and
//! what lies in the old places belongs to nobody: its device removes it.

use super::{Maintenance, PACE, disk_order::in_disk_order, refill};
use futures::future::try_join_all;
use holdfast_core::ids::{DeviceId, Epoch, PgId};
use holdfast_gateway_pipeline::{BackupMode, REFILL_AT_ONCE, engine::EngineError};
use holdfast_meta_raft_machine::{
    ask::{PackOf, Packs},
    cluster_version::{BATCHED_MOVES, EVEN_SPREAD},
    command::{Command, Outcome, Request},
    records::{Job, Pack, Pg},
};
use holdfast_meta_raft_planner::schedule::{Moving, groups_to_run, packs_per_batch};
use holdfast_net_timers::next_tick;
use holdfast_storage_node_server::DeviceAccess;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};
use tokio::{sync::watch, task::JoinSet};

/// Packs that are looked at together.
const PAGE: u32 = 500;

/// Packs of a group that are sorted together, which takes 24 MiB. A group on disks of 16 TB has up to half as many full ones.
const SORTED_MAX: usize = 1 << 20;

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
        let (shared, mut waiting) = (&self.engine.shared, Vec::new());
        let mut holders = Vec::new();
        let takes_batches = self.engine.meta().has_version(BATCHED_MOVES).await?;
        let batch = shared
            .placement
            .pool_of(id)
            .filter(|_| takes_batches)
            .map_or(1, |pool| packs_per_batch(pool.profile()));
        let paused = || [Job::Rebuild, Job::Rebalance].map(|job| self.upkeep.is_paused(job));
        let was_paused = paused();
        loop {
            let page = self.engine.meta().ask(Packs { pg: Some(id), after, limit: PAGE }).await?;
            let is_refilling = shared.backup_mode().await? == BackupMode::Refilling;
            let (in_backup, on_devices): (Vec<_>, Vec<_>) =
                page.iter().filter(|(_, pack)| is_behind(pack)).cloned().partition(|(_, pack)| {
                    is_refilling && shared.placement.are_removed(pg.devices_at(pack.epoch))
                });
            for (pack_id, pack) in &on_devices {
                if self.upkeep.is_paused(self.job_of(pack, pg)) {
                    whole = false;
                    continue;
                }
                if waiting.is_empty() {
                    holders = pg.devices_at(pack.epoch).to_vec();
                }
                waiting.push(*pack_id);
            }
            for some in in_backup.chunks(refill::STEP) {
                if !self.wait_for_turn(id, pg, &mut turns).await {
                    return Ok(false);
                }
                whole &= self.refill(some, pg).await?;
            }
            after = page.get(PAGE as usize - 1).map(|(last, _)| *last);
            if after.is_some() && waiting.len() < SORTED_MAX {
                continue;
            }
            let mut packs = std::mem::take(&mut waiting);
            if let Some(device) = self.nearest(&holders).filter(|_| packs.len() > batch) {
                packs = in_disk_order(&device, packs).await;
            }
            let mut left = packs.as_slice();
            while let Some(some) = left.chunks(batch).next() {
                if !self.wait_for_turn(id, pg, &mut turns).await || paused() != was_paused {
                    return Ok(false);
                }
                // Hours may have passed since the packs were listed.
                let records = some.iter().map(|id| self.engine.meta().ask(PackOf { id: *id }));
                let records = some.iter().zip(try_join_all(records.collect::<Vec<_>>()).await?);
                let behind = records.filter_map(|(id, pack)| Some((*id, pack.filter(is_behind)?))).collect();
                let (are_moved, next) = self.move_packs(id, pg, behind).await?;
                whole &= are_moved;
                left = &left[some.iter().position(|id| Some(*id) == next).unwrap_or(some.len())..];
            }
            if after.is_none() {
                break;
            }
        }
        if whole {
            self.settle(id, pg).await?;
        }
        Ok(true)
    }

    /// One of `devices` that is in service, and on this host if there is one.
    fn nearest(&self, devices: &[DeviceId]) -> Option<DeviceAccess> {
        let in_service =
            devices.iter().filter_map(|device| self.engine.shared.placement.devices.get(*device));
        in_service.min_by_key(|device| matches!(device, DeviceAccess::Remote(_)))
    }

    /// Waits until the group has a turn. Returns `false` if its record has changed.
    async fn wait_for_turn(&self, id: PgId, pg: &Pg, turns: &mut watch::Receiver<BTreeSet<PgId>>) -> bool {
        let is_outdated = || self.engine.shared.placement.pg(id).as_ref() != Some(pg);
        let has_ended = turns.wait_for(|turns| turns.contains(&id) || is_outdated()).await.is_err();
        !has_ended && !is_outdated()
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
