//! Scrubbing: each device reads all of its shards once in a period, at an even rate and in the order in which they lie on
//! the disk. A round continues after a restart.

use super::{Maintenance, reconcile::Extent};
use holdfast_core::{codec, ids::DeviceId};
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_pipeline::engine::EngineError;
use holdfast_meta_raft_machine::{ask::PackOf, records::Job};
use holdfast_meta_raft_planner::budget::Work;
use holdfast_net_timers::Ticker;
use holdfast_storage_node_server::{Device, ScrubProgress};
use holdfast_storage_node_store::{ScrubEntry, ScrubWindow, ShardError, ShardId};
use std::{
    collections::VecDeque,
    sync::{Arc, Weak},
    time::Duration,
};
use tokio::time::{Instant, sleep};

/// How often some shards are read, at most.
const TICK: Duration = Duration::from_secs(10);

/// How often the position is saved, so that an idle disk is rarely written to. A restart repeats at most this much.
const SAVE_EVERY: Duration = Duration::from_secs(3600);

/// A round that fell behind makes up for at most this much time in one tick.
const CATCH_UP_MAX: Duration = Duration::from_secs(60);

/// How often a round that an operator asked for goes on, and with how many shards.
const ASKED_TICK: Duration = Duration::from_millis(250);
const ASKED_STEP: usize = 1024;

/// Bytes and shards that are read in a row: 20 ms of a hard disk, which pay for the seek to them.
const RUN_BYTES: u64 = 4 << 20;
const RUN_SHARDS: usize = 256;

/// Index records that are read at a time.
const INDEX_PAGE: usize = 16_384;

/// The scrub of one device.
struct Round {
    /// A device that was reopened or replaced starts from its own saved state.
    device: Weak<Device>,
    progress: ScrubProgress,
    /// The last shard that was read.
    position: Option<ScrubEntry>,
    /// The next shards, and whether the round ends with them.
    window: VecDeque<ScrubEntry>,
    is_last_window: bool,
}

impl Round {
    fn new(device: &Arc<Device>, progress: ScrubProgress, position: Option<ScrubEntry>) -> Self {
        device.show_scrub(progress.clone());
        Self {
            device: Arc::downgrade(device),
            progress,
            position,
            window: VecDeque::new(),
            is_last_window: false,
        }
    }

    /// Where the device's round was, or a new one.
    async fn resume(device: &Arc<Device>) -> Result<Self, ShardError> {
        let saved = device.blocking(|device| Ok(device.kept_scrub())).await?.unwrap_or_default();
        let fresh = ScrubProgress { began_ms: unix_ms(), total: device.shards(), ..ScrubProgress::default() };
        let (progress, position) = codec::decode("a scrub's progress", &saved).unwrap_or_else(|_| {
            // A round of release 0.1.0 has another order, and begins anew.
            let old: ScrubProgress = codec::decode("a scrub's progress", &saved).unwrap_or_default();
            (
                ScrubProgress {
                    finished_ms: old.finished_ms,
                    asked_ms: old.asked_ms,
                    asked: old.asked,
                    ..fresh
                },
                None,
            )
        });
        Ok(Self::new(device, progress, position))
    }

    /// Scans the index for the next shards, and pauses for as long as it works.
    async fn fill_window(&mut self, device: &Arc<Device>) -> Result<(), ShardError> {
        let (mut window, mut after) = (ScrubWindow::new(self.position, device.shards()), None);
        loop {
            let began = Instant::now();
            let page = device.blocking(move |device| device.scrub_entries(after, INDEX_PAGE)).await?;
            window.add(&page);
            if page.len() < INDEX_PAGE {
                break;
            }
            after = page.last().map(ScrubEntry::id);
            sleep(began.elapsed()).await;
        }
        let (entries, is_last) = window.finish();
        (self.window, self.is_last_window) = (entries.into(), is_last);
        Ok(())
    }

    /// Takes the next shards from the window, at most `count`.
    fn next_run(&mut self, count: usize) -> Vec<ScrubEntry> {
        let (mut run, mut bytes) = (Vec::new(), 0);
        while run.len() < count.min(RUN_SHARDS)
            && bytes < RUN_BYTES
            && let Some(entry) = self.window.pop_front()
        {
            bytes += u64::from(entry.len);
            self.position = Some(entry);
            run.push(entry);
        }
        run
    }
}

impl Maintenance {
    pub(super) async fn scrub_for_ever(self, slot: DeviceId) -> Result<(), EngineError> {
        let period = self.config.scrub_period;
        let mut ticks = Ticker::new(ASKED_TICK.min(period));
        let (mut known, mut last_step): (Option<Round>, Option<Instant>) = (None, None);
        let mut saved_at = Instant::now();
        loop {
            ticks.tick().await;
            let device = self.engine.devices().local(slot).filter(|_| !self.upkeep.is_paused(Job::Scrub));
            let Some(device) = device else { continue };
            if known.as_ref().is_none_or(|round| round.device.as_ptr() != Arc::as_ptr(&device)) {
                known = Round::resume(&device).await.ok();
            }
            let Some(round) = &mut known else { continue };
            let asked_ms = self.upkeep.settings().scrub_asked_ms;
            if asked_ms > round.progress.asked_ms {
                // What the device lacks is found by comparing, and not by reading.
                match self.reconcile(&device, Extent::Whole).await {
                    Ok(()) => {}
                    Err(EngineError::Meta(error)) if error.is_passing() => {
                        tracing::debug!(%error, "cannot start the requested scrub; will retry");
                        continue;
                    }
                    Err(error) => return Err(error),
                }
                let (began_ms, total) = (unix_ms(), device.shards());
                let progress =
                    ScrubProgress { asked_ms, began_ms, total, asked: true, ..ScrubProgress::default() };
                *round = Round::new(&device, progress, None);
            }
            let passed = last_step.map_or(TICK, |at| at.elapsed());
            let count = match round.progress.asked {
                true => ASKED_STEP,
                false if passed < TICK.min(period) => continue,
                false => share(device.shards().max(round.progress.total), passed.min(CATCH_UP_MAX), period),
            };
            last_step = Some(Instant::now());
            let is_save_due = round.progress.asked || saved_at.elapsed() >= SAVE_EVERY.min(period);
            self.scrub_some(&device, round, count).await?;
            if is_save_due {
                saved_at = Instant::now();
                let bytes = codec::encode(&(&round.progress, round.position));
                if let Err(error) = device.blocking(move |device| device.keep_scrub(&bytes)).await {
                    tracing::debug!(%error, "cannot save the scrub's progress");
                }
            }
        }
    }

    async fn scrub_some(
        &self,
        device: &Arc<Device>,
        round: &mut Round,
        count: usize,
    ) -> Result<(), EngineError> {
        let mut read = 0;
        while read < count && !self.upkeep.is_paused(Job::Scrub) {
            if round.window.is_empty() && round.fill_window(device).await.is_err() {
                return Ok(());
            }
            let run = round.next_run(count - read);
            read += run.len();
            round.progress.done += run.len() as u64;
            let answers = self.scrub_run(device, run).await?;
            if round.window.is_empty() && round.is_last_window {
                let (asked_ms, total, now) = (round.progress.asked_ms, device.shards(), unix_ms());
                let next = ScrubProgress {
                    asked_ms,
                    began_ms: now,
                    finished_ms: now,
                    total,
                    ..ScrubProgress::default()
                };
                *round = Round::new(device, next, None);
                break;
            }
            if !answers {
                break;
            }
        }
        device.show_scrub(round.progress.clone());
        Ok(())
    }

    /// Verifies shards and reports the damaged ones. Returns whether the disk answers. Shards on which it hangs are passed
    /// over, or they would keep the round from all others.
    async fn scrub_run(&self, device: &Arc<Device>, run: Vec<ScrubEntry>) -> Result<bool, EngineError> {
        let (shards, bytes) = (run.len() as u64, run.iter().map(|entry| u64::from(entry.len)).sum());
        self.upkeep.admit(bytes, Work::Scrub(device.backing().first_disk())).await;
        let mut run = VecDeque::from(run);
        while !run.is_empty() {
            let Ok((rest, damaged)) =
                device.blocking(move |device| Ok(verify_until_damage(device, run))).await
            else {
                return Ok(false);
            };
            run = rest;
            let Some(shard) = damaged else { continue };
            match self.report_damage(device.slot(), shard).await {
                // The next round finds it again.
                Err(EngineError::Meta(error)) if error.is_passing() => {
                    tracing::debug!(%error, "cannot report a damaged shard: the next scrub pass will find it again")
                }
                other => other?,
            }
        }
        self.upkeep.count(Job::Scrub, bytes);
        self.engine.metrics().scrubbed_shards.inc_by(shards);
        Ok(true)
    }

    /// Reports a damaged shard, unless it has moved elsewhere or its pack is gone.
    async fn report_damage(&self, device: DeviceId, shard: ShardId) -> Result<(), EngineError> {
        let shared = self.engine.in_partition(shard.pack.partition()).shared;
        let Some(pack) = shared.meta.ask(PackOf { id: shard.pack }).await? else { return Ok(()) };
        let devices = shared.placement.devices_of(shard.pack, pack.epoch).await?;
        if devices.is_some_and(|all| all.get(usize::from(shard.index)) == Some(&device)) {
            shared.report(shard.pack, pack.epoch, 1 << shard.index);
        }
        Ok(())
    }
}

/// Verifies shards up to the first damaged one, or for a second. Returns the rest, and that shard. Reads in a bad region of a
/// disk are slow, and several of them together would look like a disk that hangs.
fn verify_until_damage(
    device: &Device,
    mut run: VecDeque<ScrubEntry>,
) -> (VecDeque<ScrubEntry>, Option<ShardId>) {
    let began = Instant::now();
    while began.elapsed() < Duration::from_secs(1)
        && let Some(entry) = run.pop_front()
    {
        if matches!(device.verify(&entry), Err(ShardError::Damaged | ShardError::Disk(_))) {
            return (run, Some(entry.id()));
        }
    }
    (run, None)
}

/// Shards that are due after `passed`, for all to be read in a period.
fn share(shards: u64, passed: Duration, period: Duration) -> usize {
    ((shards as f64 * passed.as_secs_f64() / period.as_secs_f64()).ceil() as usize).max(1)
}
