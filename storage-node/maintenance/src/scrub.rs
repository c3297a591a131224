//! Scrubbing: every shard is read from its medium once in a period, at an even rate. Where a round is survives restarts.

use super::Maintenance;
use holdfast_core::codec;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_pipeline::engine::EngineError;
use holdfast_meta_raft_machine::{ask::PackOf, records::Job};
use holdfast_storage_node_server::{Device, ScrubProgress};
use holdfast_storage_node_store::{ShardError, ShardId};
use std::{
    collections::{BTreeMap, btree_map::Entry},
    sync::Arc,
    time::Duration,
};
use tokio::time::{MissedTickBehavior, interval};

/// How often some shards are read, at most.
const TICK: Duration = Duration::from_secs(10);

/// How often a round that an operator asked for goes on.
const ASKED_TICK: Duration = Duration::from_millis(250);

/// Shards of a device that are read at a time.
const STEP: usize = 256;

impl Maintenance {
    pub(super) async fn scrub_for_ever(self) -> Result<(), EngineError> {
        let period = self.config.scrub_period;
        let mut rounds: BTreeMap<_, ScrubProgress> = BTreeMap::new();
        let mut ticks = interval(ASKED_TICK.min(period));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut even: Option<tokio::time::Instant> = None;
        loop {
            ticks.tick().await;
            if self.upkeep.is_paused(Job::Scrub) {
                continue;
            }
            let due = even.is_none_or(|at| at.elapsed() >= TICK.min(period));
            if due {
                even = Some(tokio::time::Instant::now());
            }
            let asked = self.upkeep.settings().scrub_asked_ms;
            for device in self.engine.shared.placement.devices.in_service() {
                if let Entry::Vacant(none) = rounds.entry(device.slot()) {
                    let Ok(round) = device.blocking(|device| Ok(begin(device))).await else { continue };
                    none.insert(round);
                }
                let Some(round) = rounds.get_mut(&device.slot()) else { continue };
                if asked > round.asked_ms {
                    // What the device lacks is found by comparing, and not by reading.
                    match self.reconcile(device.clone()).await {
                        Ok(()) => {}
                        Err(EngineError::Meta(error)) if error.is_passing() => {
                            tracing::debug!(%error, "the scrub that was asked for begins later");
                            continue;
                        }
                        Err(error) => return Err(error),
                    }
                    let total = device.shards();
                    *round = ScrubProgress {
                        asked_ms: asked,
                        began_ms: unix_ms(),
                        total,
                        asked: true,
                        ..Default::default()
                    };
                    device.show_scrub(round.clone());
                }
                let count = match round.asked {
                    true => STEP,
                    false if !due => continue,
                    false => share(&device, TICK.min(period), period),
                };
                self.scrub_some(&device, round, count).await?;
            }
        }
    }

    async fn scrub_some(
        &self,
        device: &Arc<Device>,
        round: &mut ScrubProgress,
        count: usize,
    ) -> Result<(), EngineError> {
        let after = round.cursor.map(|(pack, index)| ShardId { pack, index });
        let Ok(page) = device.blocking(move |device| device.inventory(after, count)).await else {
            return Ok(());
        };
        for entry in &page {
            self.upkeep.admit(u64::from(entry.len), false).await;
            let id = entry.id;
            let verified = device.blocking(move |device| device.verify(id)).await;
            if matches!(verified, Err(ShardError::Unreachable(_))) {
                // The others do not wait for a disk that hangs. What takes it so long must not keep it from the rest for ever.
                round.cursor = Some((id.pack, id.index));
                return Ok(());
            }
            if matches!(verified, Err(ShardError::Damaged | ShardError::Disk(_))) {
                // Found where it should be, or where nobody looks for it any more.
                match self.engine.meta().ask(PackOf { id: entry.id.pack }).await {
                    Ok(Some(pack)) => {
                        let shared = &self.engine.shared;
                        let devices = shared.placement.devices_of(entry.id.pack, pack.epoch).await?;
                        let holder = devices.and_then(|all| all.get(usize::from(entry.id.index)).copied());
                        // What has moved elsewhere is removed here by and by.
                        if holder == Some(device.slot()) {
                            shared.report(entry.id.pack, pack.epoch, 1 << entry.id.index);
                        }
                    }
                    Ok(None) => {}
                    // The next round finds it again.
                    Err(error) if error.is_passing() => tracing::debug!(%error, "damage is reported later"),
                    Err(error) => return Err(error.into()),
                }
            }
            self.upkeep.count(Job::Scrub, u64::from(entry.len));
        }
        self.engine.metrics().scrubbed_shards.inc_by(page.len() as u64);
        round.done += page.len() as u64;
        round.cursor =
            page.last().map(|entry| (entry.id.pack, entry.id.index)).filter(|_| page.len() == count);
        if round.cursor.is_none() {
            // Behind the last shard, the next round begins.
            let (asked_ms, total) = (round.asked_ms, device.shards());
            let finished_ms = unix_ms();
            *round =
                ScrubProgress { asked_ms, began_ms: finished_ms, finished_ms, total, ..Default::default() };
        }
        device.show_scrub(round.clone());
        if !page.is_empty() {
            let bytes = codec::encode(round);
            if let Err(error) = device.blocking(move |device| device.keep_scrub(&bytes)).await {
                tracing::debug!(%error, "a restart would begin the scrub's round anew");
            }
        }
        Ok(())
    }
}

/// Where the device's round was, or a new one.
fn begin(device: &Device) -> ScrubProgress {
    let kept = device.kept_scrub().and_then(|bytes| codec::decode("a scrub's progress", &bytes).ok());
    let total = device.shards();
    let round = kept.unwrap_or_else(|| ScrubProgress { began_ms: unix_ms(), total, ..Default::default() });
    device.show_scrub(round.clone());
    round
}

/// Shards that are due in a tick, for all to be read in a period.
fn share(device: &Device, tick: Duration, period: Duration) -> usize {
    let share = tick.as_secs_f64() / period.as_secs_f64();
    ((device.shards() as f64 * share).ceil() as usize).clamp(1, 4096)
}
