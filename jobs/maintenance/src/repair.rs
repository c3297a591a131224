//! Writing missing shards again, the most endangered packs first.

use super::{Maintenance, queues::QueuePage};
use futures::TryStreamExt;
use holdfast_core::ids::PackId;
use holdfast_gateway_pipeline::engine::EngineError;
use holdfast_meta_raft_machine::{
    ask::{DegradedPacks, PackOf},
    command::{Command, Outcome, Rejection, Request},
    queues::Queue,
    records::Job,
};
use holdfast_storage_node_server::DeviceAccess;
use std::{
    collections::BTreeMap,
    sync::{MutexGuard, PoisonError},
    time::{Duration, Instant},
};

/// Packs that are looked at together.
const STEP: u32 = 256;

/// How often it is looked again which packs are the most endangered.
const LOOK_AGAIN: Duration = Duration::from_secs(2);

/// Packs that are remembered as tried in vain.
const LATER_MAX: usize = 100_000;

/// Packs that are repaired at once.
const AT_ONCE: usize = 4;

/// After a vain try, a pack waits for so long.
const LATER: Duration = Duration::from_secs(5);

impl Maintenance {
    pub(super) async fn repair_some(self) -> Result<(), EngineError> {
        self.later().retain(|_, at| *at > Instant::now());
        let (mut after, mut looked) = (None, Instant::now());
        while let Some(last) = self.repair_after(after).await? {
            after = Some(last);
            if looked.elapsed() > LOOK_AGAIN {
                // What became more endangered meanwhile is before all that is left. Those there that cannot be repaired
                // keep no others from their turn.
                self.repair_after(None).await?;
                looked = Instant::now();
            }
        }
        Ok(())
    }

    /// Repairs the most endangered packs behind one; the last of them, where there are more.
    async fn repair_after(&self, after: Option<(u8, PackId)>) -> Result<Option<(u8, PackId)>, EngineError> {
        if after.is_none() {
            let of_all_hosts = self.engine.meta().ask(DegradedPacks { after, limit: STEP }).await?;
            let mut counts = self.degraded.lock().unwrap_or_else(PoisonError::into_inner);
            counts.insert(self.engine.partition(), of_all_hosts.len());
            self.engine.metrics().degraded_packs.set(counts.values().sum::<usize>() as i64);
            if of_all_hosts.is_empty() {
                return Ok(None);
            }
        }
        let QueuePage { mut packs, next } = self.queued(Queue::Degraded, after, STEP).await?;
        if !packs.is_empty() {
            // What was paused before any of these was found is known here, whichever host found it.
            self.clone().follow_settings().await?;
        }
        packs.retain(|pack| self.is_due(*pack));
        let repaired = futures::stream::iter(packs.into_iter().map(Ok));
        repaired.try_for_each_concurrent(AT_ONCE, async |pack| self.repair_or_later(pack).await).await?;
        Ok(next.filter(|_| !self.upkeep.is_paused(Job::Rebuild)))
    }

    /// Whether this process repairs a pack, and has not just tried in vain.
    fn is_due(&self, pack: PackId) -> bool {
        let waits = || self.later().get(&pack).is_some_and(|at| *at > Instant::now());
        self.engine.shared.placement.is_mine(pack.pg()) && !waits()
    }

    /// Repairs a pack; one that cannot be is left alone for a while.
    async fn repair_or_later(&self, pack: PackId) -> Result<(), EngineError> {
        if self.upkeep.is_paused(Job::Rebuild) {
            return Ok(());
        }
        let in_vain = match self.repair(pack).await {
            Ok(in_vain) => in_vain,
            Err(error @ (EngineError::Meta(_) | EngineError::Kv(_))) => return Err(error),
            Err(error) => {
                tracing::warn!(%pack, %error, "cannot rebuild pack; will retry");
                true
            }
        };
        let mut later = self.later();
        if in_vain && later.len() < LATER_MAX {
            later.insert(pack, Instant::now() + LATER);
        }
        Ok(())
    }

    fn later(&self) -> MutexGuard<'_, BTreeMap<PackId, Instant>> {
        self.later.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Rebuilds what a pack misses on the devices that are in service; whether it still lacks some, though it was tried.
    async fn repair(&self, id: PackId) -> Result<bool, EngineError> {
        let (shared, began) = (&self.engine.shared, Instant::now());
        let Some(pack) = self.engine.meta().ask(PackOf { id }).await? else { return Ok(false) };
        let Some(pg) = shared.placement.pg(id.pg()) else { return Ok(false) };
        // Shards that are about to move are made on the way.
        let stays = |index: &usize| pg.devices_at(pack.epoch)[*index] == pg.devices[*index];
        let targets: Vec<(usize, DeviceAccess)> = (0..pack.profile.total())
            .filter(|index| pack.missing >> index & 1 == 1)
            .filter(stays)
            .filter_map(|index| Some((index, shared.placement.devices.get(pg.devices[index])?)))
            .collect();
        let wanted = targets.iter().fold(0, |mask, (index, _)| mask | 1 << index);
        if targets.is_empty() {
            return Ok(true);
        }
        let bytes = u64::from(pack.shard_len) * (pack.profile.data() + targets.len()) as u64;
        self.upkeep.admit_rebuild(bytes, pack.present().saturating_sub(pack.profile.data())).await;
        let mask = shared.rebuild(id, &pack, targets, pg.epoch).await?;
        if mask == 0 {
            return Ok(true);
        }
        // What is found missing from now on may be what was just written: then it is not taken for whole.
        let was = (pack.epoch, pack.missing);
        let command = Command::RestoreShards { pack: id, was, epoch: pg.epoch, mask };
        let mut outcome = shared.meta.request(Request::idempotent(command)).await?;
        if matches!(outcome, Outcome::Rejected(Rejection::NeedsClusterVersion(_))) {
            // Members of the version before take part.
            let command = Command::RepairShards { pack: id, epoch: pg.epoch, mask };
            outcome = shared.meta.request(Request::idempotent(command)).await?;
        }
        if let Err(rejection) = outcome.accepted() {
            tracing::debug!(pack = %id, %rejection, "pack rebuild rejected");
            shared.placement.refresh().await?;
            return Ok(false);
        }
        self.engine.metrics().repaired_shards.inc_by(u64::from(mask.count_ones()));
        self.upkeep.count_rebuild(u64::from(pack.shard_len) * u64::from(mask.count_ones()), began);
        Ok(mask != wanted)
    }
}
