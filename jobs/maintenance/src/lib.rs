//! What goes on behind the doors: devices are watched, packs repaired and compacted, shards scrubbed and reconciled.
//!
//! Each duty is a loop of bounded steps on its own pace. Every step can be interrupted anywhere: what it did is in the
//! metadata, and the next one starts from there.

mod archive;
mod compact;
mod devices;
mod disk_order;
mod loose;
mod merge;
mod move_batch;
mod queues;
mod rebuild_timer;
mod reconcile;
mod refill;
mod relocate;
mod repair;
mod rewrite;
mod scrub;
mod upkeep;

pub use archive::Archivist;
pub use devices::OpenDevice;
pub use loose::{LooseDevices, LoosePack, LooseShard, Walk};
pub use rebuild_timer::RebuildTimer;
pub use upkeep::{Done, Upkeep};

use futures::future::join_all;
use holdfast_boxed::boxed;
use holdfast_core::ids::{DeviceId, Incarnation, PackId, PartitionId};
use holdfast_gateway_pipeline::{
    REFILL_AT_ONCE,
    engine::{Engine, EngineError},
};
use holdfast_meta_raft_machine::ask::SettingsNow;
use holdfast_meta_raft_planner::schedule::WRITE_BYTES_MAX;
use holdfast_meta_raft_server::{MetaError, in_background};
use holdfast_net_timers::{Ticker, deadline, next_tick};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};
use tokio::{
    sync::Semaphore,
    task::JoinSet,
    time::{timeout, timeout_at},
};

/// How maintenance behaves.
#[derive(Clone)]
pub struct MaintenanceConfig {
    /// Opens the device of a slot again, after it was taken out of service.
    pub open_device: OpenDevice,
    /// Every shard is read from its medium once in this time.
    pub scrub_period: Duration,
    /// How often each device compares a part of its inventory with the metadata.
    pub reconcile_every: Duration,
    /// How long a device stays replaceable while its old disk is in service.
    pub replacement_period: Duration,
}

/// The loops' pace: how soon they notice that there is something to do.
const PACE: Duration = Duration::from_secs(1);

/// How often a full device looks for shards that have moved away. That costs an index lookup for each of its groups.
const CLEAR_PACE: Duration = Duration::from_secs(5);

/// How often a host looks for devices that are replaceable though their old disk is in service.
const REPLACEMENT_PACE: Duration = Duration::from_secs(600);

/// How long a device may take to give space back until others go on without it.
const PATIENCE: Duration = Duration::from_secs(2);

/// Maintenance of one process.
#[derive(Clone)]
pub struct Maintenance {
    engine: Engine,
    config: Arc<MaintenanceConfig>,
    upkeep: Upkeep,
    /// Packs that could not be repaired, and when that is tried again.
    later: Arc<Mutex<BTreeMap<PackId, Instant>>>,
    /// Since when devices are away that may come back.
    away_since: Arc<Mutex<Option<Instant>>>,
    /// Devices that are out of service, or back and not yet compared with the metadata.
    out: Arc<Mutex<BTreeSet<DeviceId>>>,
    /// Since when this process has seen each replaceable device in service with its old disk.
    unreplaced_since: Arc<Mutex<BTreeMap<(DeviceId, Incarnation), Instant>>>,
    /// The pack after which the search for small packs continues.
    merge_cursor: Arc<Mutex<Option<PackId>>>,
    /// One permit for each pack that is being refilled from the backup.
    refill_slots: Arc<Semaphore>,
    /// One permit for each byte that moves are writing.
    move_writes: Arc<Semaphore>,
    /// The degraded packs that each partition showed last.
    degraded: Arc<Mutex<BTreeMap<PartitionId, usize>>>,
}

impl Maintenance {
    pub fn new(engine: Engine, config: MaintenanceConfig) -> Self {
        let upkeep = Upkeep::new(engine.foreground().clone());
        let (later, away_since, out, unreplaced_since, merge_cursor, degraded) = Default::default();
        let (config, refill_slots) = (Arc::new(config), Arc::new(Semaphore::new(REFILL_AT_ONCE)));
        Self {
            engine,
            config,
            upkeep,
            later,
            away_since,
            unreplaced_since,
            out,
            merge_cursor,
            refill_slots,
            move_writes: Arc::new(Semaphore::new(WRITE_BYTES_MAX as usize)),
            degraded,
        }
    }

    /// Runs all duties until the future is dropped.
    ///
    /// # Errors
    /// Where the metadata service stops, or its store is damaged.
    #[boxed]
    pub async fn run(self) -> Result<(), EngineError> {
        let mut duties = JoinSet::new();
        duties.spawn(self.clone().every(PACE, |this| async move { this.follow_settings().await }));
        duties.spawn(self.clone().device_duties());
        duties.spawn(self.clone().every(PACE, |this| async move { this.maintain_devices().await }));
        let pace = self.config.replacement_period.min(REPLACEMENT_PACE);
        duties.spawn(self.clone().every(pace, |this| async move { this.expire_replacements().await }));
        duties.spawn(self.pack_duties());
        first_to_end(duties).await
    }

    /// Looks after the packs of a partition other than the root, until the future is dropped. The rate limits are shared.
    ///
    /// # Errors
    /// As [`Self::run`].
    #[boxed]
    pub async fn run_partition(self, id: PartitionId) -> Result<(), EngineError> {
        let (later, away_since, merge_cursor) = Default::default();
        let this = Self { engine: self.engine.in_partition(id), later, away_since, merge_cursor, ..self };
        let (mut duties, mut known) = (JoinSet::new(), BTreeSet::new());
        duties.spawn(this.clone().pack_duties());
        loop {
            for slot in this.engine.devices().ids().into_iter().filter(|slot| known.insert(*slot)) {
                duties.spawn(this.clone().reconcile_for_ever(slot));
            }
            if let Ok(Some(ended)) =
                timeout_at(deadline(tokio::time::Instant::now(), PACE), duties.join_next()).await
            {
                return ended.unwrap_or(Err(EngineError::ShuttingDown));
            }
        }
    }

    async fn pack_duties(self) -> Result<(), EngineError> {
        let mut duties = JoinSet::new();
        duties.spawn(self.clone().every(PACE, |this| async move { this.repair_some().await }));
        duties.spawn(self.clone().every(PACE, |this| async move { this.relocate_some().await }));
        duties.spawn(self.clone().every(PACE, |this| async move { this.rewrite_some().await }));
        duties.spawn(self.clone().every(CLEAR_PACE, |this| async move { this.clear_full_devices().await }));
        let grace = self.config().gc_grace;
        let compaction = (grace / 8).clamp(Duration::from_millis(250), Duration::from_secs(30));
        duties.spawn(self.clone().every(compaction, |this| async move { this.compact_some().await }));
        duties.spawn(self.clone().every(grace.max(PACE), |this| async move { this.merge_some().await }));

        first_to_end(duties).await
    }

    /// Runs the duties of each device on their own, so that a slow disk holds up no other.
    async fn device_duties(self) -> Result<(), EngineError> {
        let (mut duties, mut known) = (JoinSet::new(), BTreeSet::new());
        loop {
            for slot in self.engine.devices().ids().into_iter().filter(|slot| known.insert(*slot)) {
                duties.spawn(
                    self.clone().every(PACE, move |this| async move { this.watch_device(slot).await }),
                );
                let pace = self.config.reconcile_every;
                duties.spawn(
                    self.clone().every(pace, move |this| async move { this.reconcile_some(slot).await }),
                );
                duties.spawn(self.clone().scrub_for_ever(slot));
            }
            tokio::select! {
                Some(ended) = duties.join_next() => return ended.unwrap_or(Err(EngineError::ShuttingDown)),
                () = next_tick(PACE) => {}
            }
        }
    }

    fn config(&self) -> &holdfast_gateway_pipeline::engine::EngineConfig {
        self.engine.config()
    }

    /// Does one thing again and again. What fails in passing is said, and tried again.
    async fn every<F>(self, pace: Duration, mut step: impl FnMut(Self) -> F + Send) -> Result<(), EngineError>
    where
        F: Future<Output = Result<(), EngineError>> + Send,
    {
        let mut ticks = Ticker::new(pace);
        loop {
            ticks.tick().await;
            match in_background(step(self.clone())).await {
                Ok(()) => {}
                Err(EngineError::Meta(error)) if error.is_passing() => {
                    tracing::debug!(%error, "background job is waiting for the metadata service");
                }
                Err(error @ (EngineError::Meta(_) | EngineError::Kv(_) | EngineError::ShuttingDown)) => {
                    return Err(error);
                }
                Err(error) => tracing::warn!(%error, "background job failed; will retry"),
            }
        }
    }

    /// What this process has done of each job, and may do.
    pub fn upkeep(&self) -> &Upkeep {
        &self.upkeep
    }

    async fn follow_settings(self) -> Result<(), EngineError> {
        match self.engine.meta().ask(SettingsNow {}).await {
            Ok(settings) => self.upkeep.set(settings),
            // A member of the version before knows of none.
            Err(MetaError::Refused(_)) => {}
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }

    /// Lets the devices give space back.
    async fn maintain_devices(self) -> Result<(), EngineError> {
        let devices = self.engine.shared.placement.devices.in_service();
        let disks: BTreeSet<_> = devices.iter().map(|device| device.backing().first_disk()).collect();
        self.upkeep.set_disks(disks.len());
        // Side by side: one that hangs keeps no other from it.
        join_all(devices.into_iter().map(|device| async move {
            let slot = device.slot();
            let result = timeout(PATIENCE, tokio::task::spawn_blocking(move || device.maintain())).await;
            if let Ok(Ok(Err(error))) = result {
                tracing::warn!(device = %slot, %error, "cannot reclaim space on device");
            }
        }))
        .await;
        if self.engine.metrics().in_flight.get() == 0 {
            self.engine.shared.buffers.trim();
        }
        Ok(())
    }
}

async fn first_to_end(mut duties: JoinSet<Result<(), EngineError>>) -> Result<(), EngineError> {
    match duties.join_next().await {
        Some(Ok(result)) => result,
        Some(Err(_)) | None => Err(EngineError::ShuttingDown),
    }
}
